use galera::table_test::check_all_rows;

use super::HandoverReason::{Requested, Stopping, Unhealthy, Unreached};
use super::WriterAction::{Close, StayClosed, StayOpen};
use super::*;
use crate::fixtures::{view_node, writer_status};
use crate::rules::data_rank::DataRank;
use crate::types::writer::WriterRecord;

const CLAIM: WriterAction = WriterAction::Claim { previous_term: 7 };
const OUTRANKED: Candidacy = Candidacy { is_outranked: true, ..Candidacy::BEST };

/// Returns a view of these members in which `holder` made the claim of term 7.
fn view(holder: u32, members: &[u32]) -> WriterView {
    let record = Some(WriterRecord { term: 7, holder: view_node(holder), is_read_only: false });
    WriterView { record, nodes: members.iter().copied().map(view_node).collect() }
}

fn closed(index: u32) -> WriterStatus {
    writer_status(index, None)
}

fn closed_with(index: u32, candidacy: Candidacy) -> WriterStatus {
    WriterStatus { candidacy: Some(candidacy), ..closed(index) }
}

fn in_phase(index: u32, phase: WriterPhase) -> WriterStatus {
    WriterStatus { phase, ..closed(index) }
}

/// Returns the facts of a healthy, closed `mysql/1`.
fn standby<'a>(view: &'a WriterView, peers: &'a [WriterStatus]) -> WriterFacts<'a> {
    WriterFacts {
        me: "mysql/1",
        has_marker: false,
        is_server_open: false,
        view: Some(view),
        peers,
        candidacy: Some(Candidacy::BEST),
        handover_reason: None,
        fault: None,
        requested_successor: None,
        in_maintenance: false,
        awaits_read_only: false,
        vacant_for: Duration::ZERO,
        lost_writer_delay: Duration::ZERO,
        is_lost_holder_closed: false,
    }
}

// Covers: H12, H14
#[test]
fn role_is_claimed_only_from_a_holder_that_is_closed_or_gone() {
    let mut restarted = view(0, &[0, 1]);
    restarted.nodes[0].uuid = "another".into();
    let without_record = WriterView { record: None, ..view(0, &[0, 1, 2]) };
    let first_claim = WriterAction::Claim { previous_term: 0 };
    let rows = [
        (view(0, &[0, 1]), vec![in_phase(0, WriterPhase::Open)], StayClosed, "the holder is open"),
        (view(0, &[0, 1]), vec![in_phase(0, WriterPhase::Opening)], StayClosed, "the holder is opening"),
        (view(0, &[0, 1]), vec![in_phase(0, WriterPhase::Closing)], StayClosed, "the holder is closing"),
        (view(0, &[0, 1]), vec![], StayClosed, "the holder's agent is silent"),
        (view(0, &[0, 1]), vec![closed(0)], CLAIM, "the holder is closed"),
        (view(0, &[1, 2]), vec![], CLAIM, "the holder has left"),
        (view(0, &[1, 2]), vec![in_phase(0, WriterPhase::Open)], CLAIM, "the holder has not noticed that it left"),
        (restarted, vec![], CLAIM, "the holder's server was restarted"),
        (view(1, &[1]), vec![], CLAIM, "the only member has closed"),
        (view(1, &[0, 1]), vec![in_phase(0, WriterPhase::Open)], StayClosed, "an old record was loaded"),
        (without_record.clone(), vec![closed(0), closed(2)], first_claim, "the first election"),
        (without_record, vec![closed(0)], StayClosed, "no record, and a silent member"),
    ];
    check_all_rows(rows, |(view, peers, expected, case)| {
        let facts = WriterFacts { vacant_for: Duration::from_secs(60), ..standby(&view, &peers) };
        assert_eq!(decide_writer_action(&facts), expected, "{case}");
    });
}

#[test]
fn claim_waits_only_for_a_lost_holder_that_may_still_answer() {
    let mut restarted = view(0, &[0, 1]);
    restarted.nodes[0].uuid = "another".into();
    let rows = [
        (view(0, &[1, 2]), vec![], false, 499, StayClosed, "a partition"),
        (view(0, &[1, 2]), vec![], false, 500, CLAIM, "the delay has passed"),
        (view(0, &[1, 2]), vec![], true, 0, CLAIM, "a crash"),
        (view(0, &[0, 1]), vec![closed(0)], false, 0, CLAIM, "a switchover"),
        (restarted, vec![], false, 0, CLAIM, "a restart"),
    ];
    check_all_rows(rows, |(view, peers, is_lost_holder_closed, millis, expected, case)| {
        let peers: Vec<_> = peers.into_iter().map(|peer| WriterStatus { candidacy: None, ..peer }).collect();
        let (vacant_for, lost_writer_delay) = (Duration::from_millis(millis), Duration::from_millis(500));
        let facts = WriterFacts { vacant_for, lost_writer_delay, is_lost_holder_closed, ..standby(&view, &peers) };
        assert_eq!(decide_writer_action(&facts), expected, "{case}");
    });
}

#[test]
fn server_that_may_be_open_without_the_role_is_closed() {
    let (mine, other) = (view(1, &[0, 1]), view(0, &[0, 1]));
    let rows = [
        (Some(&mine), true, true, StayOpen, "the writer, also after a restart of its agent"),
        (None, true, true, Close, "the writer has lost quorum"),
        (Some(&mine), true, false, Close, "the agent died during a claim or a handover"),
        (Some(&other), true, false, Close, "the claim was lost"),
        (Some(&other), false, true, Close, "an administrator opened a standby"),
        (Some(&mine), false, true, Close, "an administrator opened the last writer"),
        (None, false, false, StayClosed, "a standby has lost quorum"),
    ];
    check_all_rows(rows, |(view, has_marker, is_server_open, expected, case)| {
        let facts = WriterFacts { view, has_marker, is_server_open, ..standby(&mine, &[]) };
        assert_eq!(decide_writer_action(&facts), expected, "{case}");
    });
}

// Covers: H7, H13
#[test]
fn best_candidate_claims_first() {
    let naming = |name: &str| WriterStatus { successor: Some(name.into()), candidacy: None, ..closed(0) };
    let donor = Candidacy { is_donor: true, ..Candidacy::BEST };
    let differing = Candidacy { data_rank: DataRank::Differs, ..Candidacy::BEST };
    let rows = [
        (view(0, &[1, 2]), vec![closed(2)], Some(Candidacy::BEST), Some(0), "the first by name"),
        (view(2, &[0, 1]), vec![closed(0)], Some(Candidacy::BEST), Some(1), "the second by name"),
        (view(2, &[1, 3]), vec![closed(0)], Some(Candidacy::BEST), Some(0), "the first is outside the view"),
        (view(2, &[0, 1]), vec![closed_with(0, donor)], Some(Candidacy::BEST), Some(0), "the first is a donor"),
        (view(0, &[1, 2]), vec![closed(2)], Some(differing), Some(1), "its data differs"),
        (view(1, &[0, 1]), vec![closed(0)], Some(Candidacy::BEST), Some(0), "the last holder"),
        (view(0, &[0, 1, 2]), vec![naming("mysql/2"), closed(2)], Some(Candidacy::BEST), Some(1), "another is named"),
        (view(0, &[0, 1, 2]), vec![naming("mysql/1"), closed(2)], Some(donor), Some(0), "it is named"),
        (view(0, &[1, 2]), vec![closed(2)], Some(OUTRANKED), None, "a better member is serving"),
        (view(0, &[0, 1, 2]), vec![naming("mysql/1"), closed(2)], Some(OUTRANKED), Some(0), "outranked, but named"),
        (view(0, &[1, 2]), vec![], None, None, "it is unhealthy"),
    ];
    check_all_rows(rows, |(view, peers, candidacy, expected, case)| {
        let claims_after = |ranks: &u32| {
            let facts = WriterFacts { candidacy, vacant_for: CLAIM_DELAY_PER_RANK * *ranks, ..standby(&view, &peers) };
            decide_writer_action(&facts) == CLAIM
        };
        assert_eq!((0..5).find(claims_after), expected, "{case}");
    });
}

// Covers: H1, H8
#[test]
fn writer_hands_over_only_to_a_member_that_ends_the_reason() {
    let hand_over = |reason, name: Option<&str>| WriterAction::HandOver { reason, successor: name.map(Into::into) };
    let contact = |index, proxy_contact| WriterStatus { proxy_contact, ..closed(index) };
    let draining = |index| closed_with(index, Candidacy { is_draining: true, ..Candidacy::BEST });
    let unhealthy = |index| WriterStatus { candidacy: None, ..closed(index) };
    let both = || vec![closed(0), closed(2)];
    let rows = [
        (None, None, false, both(), StayOpen),
        (Some(Requested), None, false, both(), hand_over(Requested, Some("mysql/0"))),
        (Some(Requested), Some("mysql/2"), true, both(), hand_over(Requested, Some("mysql/2"))),
        (Some(Requested), Some("mysql/2"), false, vec![closed(0), unhealthy(2)], StayOpen),
        (Some(Requested), None, false, vec![draining(0), unhealthy(2)], StayOpen),
        (Some(Unhealthy), None, false, vec![unhealthy(0), closed(2)], hand_over(Unhealthy, Some("mysql/2"))),
        (Some(Requested), None, false, vec![closed_with(0, OUTRANKED)], StayOpen),
        (
            Some(Requested),
            Some("mysql/0"),
            false,
            vec![closed_with(0, OUTRANKED)],
            hand_over(Requested, Some("mysql/0")),
        ),
        (Some(Unhealthy), None, false, vec![unhealthy(0)], StayOpen),
        (Some(Unhealthy), None, true, both(), StayOpen),
        (
            Some(Unreached),
            None,
            false,
            vec![contact(0, ProxyContact::New), closed(2)],
            hand_over(Unreached, Some("mysql/2")),
        ),
        (Some(Unreached), None, false, vec![contact(0, ProxyContact::LastinglyLost)], StayOpen),
        (Some(Unreached), None, true, both(), StayOpen),
        (Some(Stopping), None, true, vec![], hand_over(Stopping, None)),
    ];
    let view = view(1, &[0, 1, 2]);
    check_all_rows(rows, |(handover_reason, requested_successor, in_maintenance, peers, expected)| {
        let writer = WriterFacts { has_marker: true, is_server_open: true, ..standby(&view, &peers) };
        let facts = WriterFacts { handover_reason, requested_successor, in_maintenance, ..writer };
        assert_eq!(decide_writer_action(&facts), expected, "{facts:?}");
    });
}

#[test]
fn writer_closes_for_read_only_mode_unless_it_hands_over_anyway() {
    use HandoverReason::{ReadOnly, Requested, Unreached};
    let hand_over = |reason, name: Option<&str>| WriterAction::HandOver { reason, successor: name.map(str::to_owned) };
    let rows = [
        (Some(ReadOnly), true, false, hand_over(ReadOnly, None), "the role stays"),
        (Some(ReadOnly), true, true, hand_over(ReadOnly, None), "maintenance mode"),
        (Some(Requested), true, false, hand_over(Requested, Some("mysql/0")), "a switchover"),
        (Some(Unreached), true, true, hand_over(ReadOnly, None), "a refused handover"),
        (Some(ReadOnly), false, false, WriterAction::StayOpen, "a withdrawn request"),
        (None, true, false, WriterAction::StayOpen, "the delay after a failed attempt"),
    ];
    let (view, peers) = (view(1, &[0, 1]), [closed(0)]);
    check_all_rows(rows, |(handover_reason, awaits_read_only, in_maintenance, expected, case)| {
        let writer = WriterFacts { has_marker: true, is_server_open: true, ..standby(&view, &peers) };
        let facts = WriterFacts { handover_reason, awaits_read_only, in_maintenance, ..writer };
        assert_eq!(decide_writer_action(&facts), expected, "{case}");
    });
}

#[test]
fn read_only_mode_stays_in_force_only_while_the_server_stays_read_only() {
    use crate::types::writer::ReadOnlyMode::{InForce, Off, Requested};
    let rows = [
        (Off, true, true, Requested, "a writer that a full disk has suspended"),
        (Requested, true, true, Requested, "no claim yet"),
        (InForce, true, true, InForce, "no change"),
        (InForce, true, false, Requested, "read_only was turned off manually"),
        (InForce, false, true, Off, "the request was withdrawn"),
    ];
    check_all_rows(rows, |(mode, is_read_only, has_stayed_read_only, expected, case)| {
        let record = Some(WriterRecord { term: 7, holder: view_node(1), is_read_only });
        assert_eq!(
            mode.next(Some(&WriterView { record, nodes: Vec::new() }), has_stayed_read_only),
            expected,
            "{case}"
        );
    });
}

#[test]
fn marker_is_set_for_as_long_as_the_server_may_be_open() {
    use WriterStep::*;
    assert_eq!(CLAIM.steps(), [CheckLag, SetMarker, CompareAndSet, ConfirmClaim, OpenServer]);
    assert_eq!(Close.steps(), [CloseServer, RemoveMarker]);
}

// The time for which the role has been vacant must not run while the holder is still closing.
#[test]
fn own_role_is_vacant_only_once_the_marker_is_gone_and_the_server_closed() {
    let view = view(1, &[0, 1]);
    check_all_rows(
        [(true, false, false), (false, true, false), (false, false, true)],
        |(has_marker, is_server_open, expected)| {
            assert_eq!(is_vacant(&WriterFacts { has_marker, is_server_open, ..standby(&view, &[]) }), expected);
        },
    );
}

#[test]
fn last_holder_lets_the_successor_that_it_named_claim_first() {
    let (view, peers) = (view(1, &[0, 1]), [closed(0)]);
    let facts = WriterFacts { requested_successor: Some("mysql/0"), ..standby(&view, &peers) };
    assert_eq!(decide_writer_action(&facts), StayClosed);
    assert_eq!(decide_writer_action(&WriterFacts { vacant_for: CLAIM_DELAY_PER_RANK, ..facts }), CLAIM);
}

#[test]
fn contact_with_the_proxies_counts_as_lasting_after_a_delay() {
    use ProxyContact::*;
    let rows = [(true, 14, New), (true, 15, Lasting), (false, 14, Lost), (false, 15, LastinglyLost)];
    check_all_rows(rows, |(is_reached, seconds, expected)| {
        assert_eq!(proxy_contact(is_reached, Duration::from_secs(seconds)), expected);
    });
}

#[test]
fn request_does_not_keep_a_faulty_writer() {
    let (view, healthy) = (view(1, &[0, 1, 2]), [closed(0), closed(2)]);
    let named_is_down = [closed(0), WriterStatus { candidacy: None, ..closed(2) }];
    let hand_over = |reason, name: &str| WriterAction::HandOver { reason, successor: Some(name.into()) };
    let rows = [
        (&healthy, false, hand_over(Unhealthy, "mysql/2")),
        (&named_is_down, false, hand_over(Unhealthy, "mysql/0")),
        (&healthy, true, hand_over(Requested, "mysql/2")),
        (&named_is_down, true, StayOpen),
    ];
    check_all_rows(rows, |(peers, in_maintenance, expected)| {
        let writer = WriterFacts { has_marker: true, is_server_open: true, in_maintenance, ..standby(&view, peers) };
        let request = WriterFacts { handover_reason: Some(Requested), requested_successor: Some("mysql/2"), ..writer };
        assert_eq!(decide_writer_action(&WriterFacts { fault: Some(Unhealthy), ..request }), expected);
    });
}
