//! Tests for the start decision without a primary component: fences and wait reasons.

use galera::table_test::check_all_rows;
use galera::uuid::Uuid;

use crate::fixtures::{
    STATE_UUID, cluster_of_size, down_member, empty_member, member, non_primary_member, primary_member, reachable,
    removed_over_ddl, saved_view, unreachable_peer,
};
use crate::rules::bootstrap::BootstrapRefused;
use crate::rules::pc_recovery::PcRecoveryBlocked;
use crate::rules::start_decision::{
    NonPrimaryDecision, RejectedStartOption, StartDecision, WaitReason, decide_start, decide_without_primary,
};
use crate::types::auto_recovery_property::AutoRecovery;
use crate::types::epoch::Epoch;
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};

/// Returns the start decision of `mysql/0` in a three-member cluster.
fn decide_for_first_member(own: &Observation, others: &[PeerStatus]) -> StartDecision {
    decide_start(&cluster_of_size(3), AutoRecovery::Provable, &member(0), own, others)
}

#[test]
fn fenced_member_never_bootstraps_automatically() {
    let saved = |n| down_member(n, 9).with_saved_view(saved_view(n, 6, &[0, 1, 2]));
    let rows = [
        (down_member(0, 9), [unreachable_peer(1), unreachable_peer(2)], true, "may wait"),
        (down_member(0, 9), [reachable(primary_member(1, 9, &[1])), unreachable_peer(2)], true, "may join"),
        (
            down_member(0, 9),
            [down_member(1, 8), down_member(2, 8)].map(reachable),
            false,
            "may not coordinate a bootstrap",
        ),
        (saved(0), [saved(1), saved(2)].map(reachable), false, "may not start PC recovery"),
        (empty_member(0), [empty_member(1), empty_member(2)].map(reachable), false, "may not bootstrap a new cluster"),
    ];
    check_all_rows(rows, |(own, others, allowed_when_fenced, case)| {
        let start = decide_for_first_member(&own, &others);
        assert_eq!(
            (start.is_allowed_by_fence(true), start.is_allowed_by_fence(false)),
            (allowed_when_fenced, true),
            "{case}: {start:?}"
        );
    });
}

#[test]
fn wait_reason_names_the_rejected_start_option() {
    let not_first = RejectedStartOption::FirstDeploy(BootstrapRefused::HasData("mysql/1".into()));
    let may_be_running = RejectedStartOption::PcRecovery(PcRecoveryBlocked::NotKnownToBeStopped(vec![
        "mysql/1".into(),
        "mysql/2".into(),
    ]));
    let rows = [
        (empty_member(0), reachable(down_member(1, 9)), Some(not_first), "a new disk"),
        (empty_member(0), unreachable_peer(1), None, "the same reason is not reported twice"),
        (
            down_member(0, 9).with_saved_view(saved_view(0, 6, &[0, 1])),
            unreachable_peer(1),
            Some(may_be_running),
            "it has a saved view",
        ),
        (down_member(0, 9), unreachable_peer(1), None, "no saved view"),
    ];
    check_all_rows(rows, |(own, second, expected, case)| {
        let StartDecision::Wait(WaitReason::NoPrimary(no_primary)) =
            decide_for_first_member(&own, &[second, unreachable_peer(2)])
        else {
            panic!("{case}")
        };
        assert_eq!(no_primary.rejected_option, expected, "{case}");
    });
}

#[test]
fn maintenance_wait_still_exposes_bootstrap_refusal() {
    let actual =
        decide_for_first_member(&down_member(0, 9).in_maintenance(), &[unreachable_peer(1), unreachable_peer(2)]);
    let StartDecision::Wait(wait @ WaitReason::Maintenance { .. }) = actual else { panic!("{actual:?}") };
    assert!(matches!(wait.bootstrap_refusal(), Some(BootstrapRefused::Unreachable(_))), "{wait:?}");
}

#[test]
fn non_primary_server_restarts_only_if_group_name_changed() {
    let rows = [
        (non_primary_member(0, 9, 1), Some("apart"), true, "the primary component has a new group name"),
        (non_primary_member(0, 9, 1), None, false, "Galera merges under the same group name"),
        (
            non_primary_member(0, 9, 1).with_wsrep(|w| w.is_self_isolated = true),
            Some("apart"),
            false,
            "it would stall the others again",
        ),
        (down_member(0, 9), Some("apart"), false, "mariadbd is already stopped"),
    ];
    check_all_rows(rows, |(own, group, restarts, case)| {
        let next = own.member_state.epoch_history.next_epoch(Uuid::from_u128(2), STATE_UUID, 9, "mysql/1");
        let next = Epoch { group_name: group.map(str::to_owned), ..next };
        let others = [
            reachable(primary_member(1, 9, &[1]).with(|o| o.member_state.record_manual_bootstrap(next, None, None))),
            unreachable_peer(2),
        ];
        let actual = decide_without_primary(&cluster_of_size(3), AutoRecovery::Provable, &member(0), &own, &others);
        assert_eq!(matches!(actual, NonPrimaryDecision::Restart(_)), restarts, "{case}: {actual:?}");
    });
}

/// Returns a running member at seqno 9 that lost quorum a minute ago.
fn survivor(index: u32, is_applying: bool) -> Observation {
    let member = non_primary_member(index, 9, 1).with_phase(SupervisorPhase::Serving).with_view_age(60);
    member.with_wsrep(|w| (w.ready, w.local_index, w.cluster_weight) = (is_applying, Some(0), Some(0)))
}

#[test]
fn server_is_stopped_if_a_peer_has_left_the_vote_that_it_waits_for() {
    let left = || reachable(removed_over_ddl(1, 10, 12));
    let voting = |index| survivor(index, true);
    let cut_off = reachable(down_member(1, 9).with(|o| o.member_state.mark_inconsistent()));
    let rows = [
        (voting(0), [left(), reachable(voting(2))], true, "the statement is this member's next write set"),
        (voting(0), [cut_off, reachable(voting(2))], true, "mysql/1 could not vote"),
        (voting(0), [left(), unreachable_peer(2)], false, "mysql/2 may still restore quorum"),
        (survivor(0, false), [left(), reachable(voting(2))], false, "the statement has ended here"),
        (voting(0).in_maintenance(), [left(), reachable(voting(2))], false, "maintenance mode"),
        (down_member(0, 9), [left(), reachable(voting(2))], false, "mariadbd is already stopped"),
    ];
    check_all_rows(rows, |(own, others, restarts, case)| {
        let actual = decide_without_primary(&cluster_of_size(3), AutoRecovery::Provable, &member(0), &own, &others);
        assert_eq!(matches!(actual, NonPrimaryDecision::Restart(_)), restarts, "{case}: {actual:?}");
    });
}

// Found by chaos seed 3 of `--votes`.
#[test]
fn server_is_stopped_if_galera_has_closed_its_connection_during_a_vote() {
    let closed = |is_applying| survivor(0, is_applying).with_wsrep(|w| w.cluster_weight = None);
    let primary = |seqno| [1, 2].map(|index| reachable(primary_member(index, seqno, &[1, 2])));
    let removed = [1, 2].map(|index| reachable(removed_over_ddl(index, 10, 12)));
    let rows = [
        (closed(true), primary(10), Some("closed its connection to mysql/1, mysql/2"), "the others continue"),
        (closed(true), primary(9), None, "the others may still be removed"),
        (closed(true), removed, Some("mysql/1 has left it"), "the others were removed"),
        (survivor(0, true), primary(10), None, "it learns the result once it reconnects"),
        (closed(false), primary(10), None, "it is about to report Disconnected"),
    ];
    check_all_rows(rows, |(own, others, expected, case)| {
        match decide_without_primary(&cluster_of_size(3), AutoRecovery::Provable, &member(0), &own, &others) {
            NonPrimaryDecision::Restart(why) => {
                assert!(why.ends_wait_for_votes(), "{case}");
                assert!(expected.is_some_and(|text| why.to_string().ends_with(text)), "{case}: {why}");
            }
            other => assert_eq!(expected, None, "{case}: {other:?}"),
        }
    });
}

#[test]
fn no_recovery_stops_a_survivor_that_is_still_applying() {
    for (is_applying, bootstraps) in [(true, false), (false, true)] {
        let own = survivor(0, is_applying);
        let others = [1, 2].map(|index| reachable(down_member(index, 8)));
        let actual = decide_without_primary(&cluster_of_size(3), AutoRecovery::Provable, &member(0), &own, &others);
        assert_eq!(matches!(actual, NonPrimaryDecision::Bootstrap(_)), bootstraps, "{actual:?}");
    }
}
