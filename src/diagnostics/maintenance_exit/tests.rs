//! Tests of ending maintenance mode, and of pruning unfinished operations.

use galera::table_test::check_all_rows;
use protocol::fixtures::*;
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::maintenance::MaintenanceScope;
use protocol::types::observation::{Observation, PeerStatus, SupervisorPhase};

use super::{
    DeferredAction, DeferredMemberAction, check_maintenance_exit, predict_deferred_actions, prune_unfinished_operations,
};
use crate::diagnosis::diagnose;

// Covers: H9
#[test]
fn maintenance_ends_unforced_only_if_no_action_would_follow() {
    let pair = |n: u32| primary_member(n, 9, &[0, 1]).in_maintenance();
    let known = |n, seqno| down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0)])).in_maintenance();
    let only_2 = |o: Observation| o.with_maintenance_records(&[maintenance_on_record(member_maintenance_scope(2), 1)]);
    let cluster_wide = MaintenanceScope::Cluster;
    let rows = [
        (
            vec![primary_of_three(0).in_maintenance(), primary_of_three(1), primary_of_three(2)],
            &cluster_wide,
            "",
            true,
            "healthy cluster",
        ),
        (
            vec![pair(0), pair(1), down_member(2, 9)],
            &cluster_wide,
            "mysql/2: join mysql/0, mysql/1",
            false,
            "one is down",
        ),
        (
            vec![pair(0), pair(1), down_member(2, 9).without_supervisor()],
            &cluster_wide,
            "",
            false,
            "one is down, and nothing would start it",
        ),
        (
            vec![known(0, 9), known(1, 10), known(2, 9)],
            &cluster_wide,
            "mysql/1: bootstrap: EveryMemberSeen",
            false,
            "all are down",
        ),
        (
            vec![only_2(primary_of_three(0)), primary_of_three(1), primary_of_three(2)],
            &member_maintenance_scope(2),
            "",
            true,
            "maintenance of one healthy member",
        ),
        (
            vec![primary_member(0, 9, &[0, 1]), primary_member(1, 9, &[0, 1]), only_2(down_member(2, 9))],
            &member_maintenance_scope(2),
            "mysql/2: join",
            false,
            "maintenance of one member that is down",
        ),
        (
            vec![
                primary_member(0, 9, &[0, 1]),
                primary_member(1, 9, &[0, 1]),
                down_member(2, 9).with_maintenance_records(&[
                    maintenance_on_record(cluster_wide.clone(), 1),
                    maintenance_on_record(member_maintenance_scope(2), 1),
                ]),
            ],
            &member_maintenance_scope(2),
            "",
            false,
            "cluster-wide maintenance continues, so no action is pending, but the member is unhealthy",
        ),
    ];
    check_all_rows(rows, |(peers, scope, planned, ready, case)| {
        let peers: Vec<PeerStatus> = peers.into_iter().map(reachable).collect();
        let plan = predict_deferred_actions(&cluster_of_size(3), AutoRecovery::Provable, &peers, scope);
        let messages: Vec<String> = plan.iter().map(|p| format!("{}: {}", p.member, p.action)).collect();
        assert!(
            messages.join("; ").contains(planned) && messages.is_empty() == planned.is_empty(),
            "{case}: {messages:?}"
        );
        let result = check_maintenance_exit(scope, &diagnose(&cluster_of_size(3), &peers), &plan);
        assert_eq!(result.is_ok(), ready, "{case}: {result:?}");
    });
}

// Covers: H5
#[test]
fn unfinished_operation_is_kept_until_its_member_is_healthy() {
    let prune = |third: PeerStatus| {
        let first = primary_of_three(0).with_maintenance_records(&[forced_maintenance_record(1)]);
        let peers = [reachable(first), reachable(primary_of_three(1)), third];
        let records = prune_unfinished_operations(&cluster_of_size(3), &peers)?;
        records.for_scope(&MaintenanceScope::Cluster).map(|it| (it.is_on(), it.unfinished.len(), it.revision))
    };
    assert_eq!(prune(reachable(primary_of_three(2))), Some((true, 0, 2)));
    assert_eq!(prune(unreachable_peer(2)), None);
}

// Covers: H9
#[test]
fn exit_plan_reports_that_a_survivor_would_be_bootstrapped() {
    let survivor = non_primary_member(2, 10, 1).with_phase(SupervisorPhase::Serving).with_view_age(60).in_maintenance();
    let peers = [down_member(0, 9), down_member(1, 9), survivor].map(reachable);
    let plan =
        predict_deferred_actions(&cluster_of_size(3), AutoRecovery::Provable, &peers, &MaintenanceScope::Cluster);
    assert!(
        matches!(&plan[..], [DeferredMemberAction { member, action: DeferredAction::Bootstrap(_) }] if member == "mysql/2"),
        "{plan:?}"
    );
}
