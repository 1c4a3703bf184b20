//! Model runs in which a node that lacks commits keeps running, or reports an old position. Each starts a few steps
//! before a loss of commits that was seen on a real cluster.

use protocol::types::observation::SupervisorPhase;

use crate::actions::ModelAction::{self, *};
use crate::actions::enabled_actions;
use crate::tests::{find_property_violations, map_observation, power_off, world_after};
use crate::world::{SimWorld, SupervisorMutation};
use crate::{OverridableRules, PRIMARY_HAS_ACKNOWLEDGED_COMMITS};

/// Runs the supervisors, the coordinators and the arbitrator until nothing changes. The network stays as it is.
fn settle(mut world: SimWorld) -> SimWorld {
    for _ in 0..200 {
        let mut possible = Vec::new();
        enabled_actions(&SimWorld { fault_budget: 0, write_budget: 0, ..world.clone() }, &mut possible);
        possible.retain(|action| !matches!(action, HealNetwork | Reconnect(..)));
        // A start is aborted only after a timeout.
        possible.sort_by_key(|action| matches!(action, AbortStart(_)));
        let mut successors = possible.into_iter().map(|action| world_after(world.clone(), &[action]));
        match successors.find(|after| *after != world) {
            Some(after) => world = after,
            None => return world,
        }
    }
    panic!("the cluster does not settle: {world:#?}")
}

fn settle_after(world: SimWorld, actions: &[ModelAction]) -> SimWorld {
    settle(world_after(world, actions))
}

/// Returns a state in which node 2 runs behind a partition, while the other two have crashed, recovered and committed.
fn world_with_stale_node(healthy: SimWorld) -> SimWorld {
    // Each partition raises the configuration number that node 2 takes with it.
    let aged = (0..3).fold(healthy, |world, _| settle_after(world, &[Isolate(2), HealNetwork]));
    let crash = BackToBack(Box::new([power_off(0), power_off(1)]));
    let recovered = settle_after(settle_after(aged, &[Isolate(2)]), &[crash]);
    assert_eq!(recovered.primary_components(), [0b011]);
    // Each split raises the others' view number by two, but their configuration number only by one. Galera makes a view
    // primary by the first, and then chooses the data by the second.
    let flapped = (0..4).fold(recovered, |world, _| settle_after(world, &[Isolate(0), Reconnect(0, 1)]));
    settle_after(flapped, &[Commit]).with_only_partition_faults()
}

/// Returns a state in which mysql/1 has the last commit, but lost quorum as a running joiner. The writer, mysql/0, has
/// restarted, and mysql/2 runs behind a partition without that commit.
fn world_with_former_joiner() -> SimWorld {
    let joining = world_after(SimWorld::healthy(3, 0, 2).with_slow_transfers(), &[Isolate(1), Commit, HealNetwork]);
    world_after(joining, &[Isolate(2), Commit, ReceiveIst(1), ApplyBacklog, power_off(0), Boot(0)])
}

/// Returns a state in which the donor, mysql/2, is shutting down, and has left its joiner alone in the last view.
fn world_with_stopping_donor() -> SimWorld {
    let healthy = SimWorld::healthy(3, 0, 1).with_slow_transfers().with_slow_stops();
    let restarted = settle_after(healthy, &[BoshStop(2)]);
    let alone = world_after(restarted, &[BoshStop(0), BoshStop(1), Commit, Boot(0), Boot(1)]);
    world_after(alone, &[DecideStart(0), Terminate(2)])
}

fn assert_loses_commits(world: SimWorld, rules: OverridableRules) {
    let violations = find_property_violations(world, rules);
    assert!(violations.iter().any(|text| text.starts_with(PRIMARY_HAS_ACKNOWLEDGED_COMMITS)), "{violations:?}");
}

fn assert_no_violation(world: SimWorld) {
    assert_eq!(find_property_violations(world, OverridableRules::PRODUCTION), [""; 0]);
}

#[test]
fn properties_hold_when_a_stale_member_returns() {
    assert_no_violation(world_with_stale_node(SimWorld::healthy(3, 2, 1)));
}

#[test]
fn properties_hold_when_a_stale_arbitrator_returns() {
    assert_no_violation(world_with_stale_node(SimWorld::healthy_with_arbitrator(2, 1)));
}

#[test]
fn stale_node_rolls_the_cluster_back_without_a_new_group_name() {
    for healthy in [SimWorld::healthy(3, 2, 1), SimWorld::healthy_with_arbitrator(2, 1)] {
        let world = world_with_stale_node(healthy.with_mutation(SupervisorMutation::KeepGroupName));
        assert_loses_commits(world, OverridableRules::PRODUCTION);
    }
}

// Galera prefers a member that was Joined to a more advanced joiner.
#[test]
fn properties_hold_when_a_former_joiner_meets_a_stale_member() {
    assert_no_violation(world_with_former_joiner());
}

#[test]
fn position_of_a_stopping_server_is_not_its_start_position() {
    assert_no_violation(world_with_stopping_donor());
    // A wrong position does no harm by itself, because only the positions of stopped servers decide.
    let trusting = world_with_stopping_donor().with_mutation(SupervisorMutation::TrustStartPosition);
    assert_no_violation(trusting.clone());
    let takes_silent_server_for_stopped = OverridableRules {
        distort_status: |status, _| {
            map_observation(status, |o| {
                if o.wsrep.is_none() && o.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Serving) {
                    *o = o.clone().with_phase(SupervisorPhase::Waiting).with(|o| o.process = None);
                }
            })
        },
        ..OverridableRules::PRODUCTION
    };
    assert_loses_commits(trusting, takes_silent_server_for_stopped);
}

// The last three steps come between two probes of mysql/1, which therefore records neither view.
// Covers: T2
#[test]
fn view_after_an_unobserved_pc_recovery_stays_explained() {
    let pair = world_after(SimWorld::healthy(3, 0, 0), &[BoshStop(2)]);
    let crash = BackToBack(Box::new([power_off(0), power_off(1)]));
    let recovering = world_after(pair, &[crash, Boot(0), Boot(1), Boot(2), DecideStart(0)]);
    let unobserved = BackToBack(Box::new([DecideStart(1), BackToBack(Box::new([BoshStop(0), power_off(1)]))]));
    let restarted = world_after(recovering, &[unobserved, Boot(1)]);
    assert_eq!(restarted.nodes[1].saved_view.as_ref().map(|view| view.members.len()), Some(1));
    assert_no_violation(restarted);
}
