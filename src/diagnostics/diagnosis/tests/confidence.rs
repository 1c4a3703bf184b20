//! Tests of a diagnosis's confidence, and of when it needs a second poll.

use protocol::types::writer::{Candidacy, ProxyContact, WriterPhase, WriterStatus};

use super::*;

// Covers: S15, S23
#[test]
fn confidence_depends_on_reachable_members() {
    use crate::diagnosis::codes::DiagnosisConfidence::Certain;
    use crate::diagnosis::codes::DiagnosisConfidence::Unconfirmed;
    let busy = primary_of_three(1).with_wsrep(|w| (w.flow_control_active, w.flow_control_requested) = (true, true));
    let rows = [
        (two_primaries_and(unreachable_peer(2)), Certain, "two members agree"),
        (
            vec![reachable(primary_of_three(0)), unreachable_peer(1), unreachable_peer(2)],
            Unconfirmed,
            "only one member is reachable",
        ),
        (
            all_reachable([primary_of_three(0), busy, primary_of_three(2)]),
            Unconfirmed,
            "flow control seen in a single poll",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            DiagnosisConfidence::Unknown,
            "an unreachable member may be primary",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)],
            DiagnosisConfidence::Unknown,
            "no member is reachable",
        ),
        (
            all_reachable([down_member(0, 9), down_member(1, 9), down_member(2, 9)]),
            Certain,
            "all members are reachable",
        ),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        assert_eq!(diagnose(&cluster_of_size(3), &peers).confidence, expected, "{description}");
    });
}

#[test]
fn missing_writer_is_unconfirmed_after_one_poll() {
    let holder = || writer_status(2, Some(2));
    let rows = [
        (
            WriterStatus { phase: WriterPhase::Opening, ..holder() },
            ClusterFinding::PrimaryWithoutWriter(Some("mysql/2".into())),
        ),
        (
            WriterStatus { proxy_contact: ProxyContact::Lost, ..holder() },
            ClusterFinding::WriterUnreached("mysql/2".into()),
        ),
    ];
    check_all_rows(rows, |(holder, finding)| {
        let standby = |n| primary_of_three(n).with(|o| o.writer = Some(writer_status(n, Some(2))));
        let peers = all_reachable([standby(0), standby(1), primary_of_three(2).with(|o| o.writer = Some(holder))]);
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_eq!((diagnosis.finding, diagnosis.confidence), (finding, DiagnosisConfidence::Unconfirmed));
    });
}

#[test]
fn missing_writer_is_explained_if_every_candidate_differs() {
    let candidacy = Some(Candidacy { is_outranked: true, ..Candidacy::BEST });
    let standby = |n| primary_of_two(n).with(|o| o.writer = Some(WriterStatus { candidacy, ..writer_status(n, None) }));
    let peers = vec![reachable(standby(0)), reachable(standby(1)), unreachable_peer(2)];
    let expected = ClusterFinding::OnlyDifferingCandidates(vec!["mysql/0".into(), "mysql/1".into()]);
    assert_eq!(diagnose(&cluster_of_size(3), &peers).finding, expected);
}

#[test]
fn member_fault_that_may_be_brief_needs_second_poll() {
    let failing = |sql| {
        let third = primary_of_three(2).with(|o| (o.wsrep, o.sql) = (None, sql));
        all_reachable([primary_of_three(0), primary_of_three(1), third])
    };
    let lost_since = |secs| {
        let survivor = |n| reachable(cut_off_from(primary_of_two(n), &[2]).with_view_age(secs));
        vec![survivor(0), survivor(1), unreachable_peer(2)]
    };
    let rows = [
        (failing(SqlProbe::TimedOut), true, "a query timed out"),
        (failing(SqlProbe::Failed { reason: "x".into() }), true, "a query failed"),
        (failing(SqlProbe::AccessDenied), false, "a missing account does not come back"),
        (lost_since(4), true, "the view has just changed"),
        (lost_since(5), false, "the view is stable"),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        assert_eq!(diagnose(&cluster_of_size(3), &peers).needs_second_poll, expected, "{description}");
    });
}

// Covers: D9
#[test]
fn healthy_with_mismatched_views_needs_second_poll() {
    let healthy =
        diagnose(&cluster_of_size(3), &all_reachable([primary_of_three(0), primary_of_three(1), primary_of_three(2)]));
    assert_eq!((healthy.confidence, healthy.needs_second_poll), (DiagnosisConfidence::Certain, false));
    let later = |change: fn(&mut WsrepStatus)| {
        all_reachable([primary_of_three(0), primary_of_three(1), primary_of_three(2).with_wsrep(change)])
    };
    for peers in [
        later(|w| w.cluster_conf_id = Some(9)),
        later(|w| w.incoming_addresses = "10.0.0.0:3306,10.0.0.1:3306,10.0.0.9:3306".into()),
    ] {
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_eq!(diagnosis.code, Healthy, "{diagnosis}");
        assert_eq!(
            (diagnosis.confidence, diagnosis.needs_second_poll),
            (DiagnosisConfidence::Unconfirmed, true),
            "{diagnosis}"
        );
    }
    let mut swapped = primary_of_three(2);
    swapped.wsrep.as_mut().unwrap().incoming_addresses = "10.0.0.2:3306,10.0.0.0:3306,10.0.0.1:3306".into();
    assert!(
        !diagnose(&cluster_of_size(3), &all_reachable([primary_of_three(0), primary_of_three(1), swapped]))
            .needs_second_poll,
        "the order of the addresses is irrelevant"
    );
    // Observed on a real cluster: a member that receives an SST during a view change lists the previous view's
    // addresses.
    for peers in [
        all_reachable([
            primary_of_three(0),
            primary_of_three(1),
            primary_of_three(2).with_wsrep(|w| w.incoming_addresses = "10.0.0.0:3306,10.0.0.1:3306".into()),
        ]),
        all_reachable([
            primary_of_three(0).with_wsrep(|w| w.incoming_addresses = "10.0.0.1:3306".into()),
            primary_of_three(1),
            primary_of_three(2),
        ]),
    ] {
        assert!(
            !diagnose(&cluster_of_size(3), &peers).needs_second_poll,
            "an address list of a different size is outdated and ignored"
        );
    }
}
