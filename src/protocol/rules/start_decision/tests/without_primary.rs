//! Tests for the start decision without a primary component: fences, joint bootstraps and wait reasons.

use galera::table_test::check_all_rows;
use galera::uuid::Uuid;

use crate::fixtures::{
    OPERATION_ID, STATE_UUID, cluster_of_size, down_member, empty_member, epoch_history, member, non_primary_member,
    primary_member, reachable, saved_view, unreachable_peer,
};
use crate::rules::bootstrap::BootstrapRefused;
use crate::rules::pc_recovery::PcRecoveryBlocked;
use crate::rules::start_decision::{
    NonPrimaryDecision, RejectedStartOption, StartDecision, WaitReason, decide_start, decide_without_primary,
};
use crate::state::{BootstrapIntent, JointParticipation, MemberNameAndInstanceId};
use crate::types::auto_recovery_property::AutoRecovery;
use crate::types::epoch::Epoch;
use crate::types::fence::Fence;
use crate::types::joint_bootstrap_plan::JointBootstrap;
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
fn joint_bootstrap_requires_same_operation_and_no_data_loss() {
    let rows = [
        (down_member(0, 8), OPERATION_ID, true, true, "behind, and the fence allows a start"),
        (down_member(0, 8), OPERATION_ID, false, false, "the fence does not allow a start yet"),
        (down_member(0, 8), Uuid::from_u128(8), true, false, "announced by another operation"),
        (down_member(0, 10), OPERATION_ID, true, false, "ahead of the bootstrap position"),
        (empty_member(0), OPERATION_ID, true, false, "needs an SST"),
    ];
    check_all_rows(rows, |(own, operation_id, start_allowed, expected, case)| {
        let intent = BootstrapIntent {
            epoch_id: Uuid::from_u128(2),
            bootstrap_member: MemberNameAndInstanceId { name: member(1).name, instance_id: member(1).id },
            promoted_gcomm_uuid: None,
            epoch_history: epoch_history(&[(1, 0), (2, 9)]),
            participation: JointParticipation::Offered(JointBootstrap {
                operation_id,
                decided_at: String::new(),
                view_members: Vec::new(),
            }),
        };
        let own = own.fenced().with(|o| o.member_state.record_bootstrap_intent(intent));
        let fence = Fence { start_allowed, ..own.supervisor.status().unwrap().fence.clone().unwrap() };
        let actual = decide_for_first_member(
            &own.with_fence(fence, SupervisorPhase::Fenced),
            &[reachable(down_member(1, 9)), reachable(down_member(2, 9))],
        );
        assert_eq!(matches!(actual, StartDecision::JoinJointBootstrap(_)), expected, "{case}: {actual:?}");
    });
}

#[test]
fn wait_reason_names_the_rejected_start_option() {
    let not_first = RejectedStartOption::FirstDeploy(BootstrapRefused::HasData("mysql/1".into()));
    let too_few = RejectedStartOption::PcRecovery(PcRecoveryBlocked::NoMajority(1, 3));
    let rows = [
        (empty_member(0), reachable(down_member(1, 9)), Some(not_first), "a new disk"),
        (empty_member(0), unreachable_peer(1), None, "the same reason is not reported twice"),
        (
            down_member(0, 9).with_saved_view(saved_view(0, 6, &[0, 1])),
            unreachable_peer(1),
            Some(too_few),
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
