//! Model runs and mutation tests.
//!
//! Small runs are ordinary tests. Larger ones are ignored by default and run by `ci/test --extended`. Tests named
//! `exhaustive_*` take hours and are run by `ci/test model`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use galera::table_test;
use protocol::fixtures::*;
use protocol::maintenance;
use protocol::state::{AppliedBeforeViewCheckpoint, MemberStateFields};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};
use stateright::{Checker, HasDiscoveries, Path};

use super::*;
use crate::actions::apply_action_and_probe_servers;
use crate::world::SupervisorMutation;

/// Explores all states reachable from `initial`, and returns the violated properties with their counterexample traces.
pub fn find_property_violations(initial: SimWorld, rules: OverridableRules) -> Vec<String> {
    violations_within(usize::MAX, initial, rules)
}

/// Like [`violations`], but stops after `max_states`, because a weakened protocol can have an unbounded state space.
fn violations_within(max_states: usize, initial: SimWorld, rules: OverridableRules) -> Vec<String> {
    let (model, started_at) = (ProtocolModel { rules, initial_world: initial }, Instant::now());
    let checker = model.checker().threads(2).finish_when(HasDiscoveries::AnyFailures);
    let checker = checker.target_state_count(max_states).spawn_bfs().join();
    eprintln!(
        "{}: {} states, depth {}, {:.1} s",
        std::thread::current().name().unwrap_or("model"),
        checker.unique_state_count(),
        checker.max_depth(),
        started_at.elapsed().as_secs_f64()
    );
    describe_failures(&checker)
}

fn describe_failures(checker: &impl Checker<ProtocolModel>) -> Vec<String> {
    let failures = checker.discoveries().into_iter().filter(|(name, _)| *name != PRIMARY_AFTER_POWER_LOSS);
    let describe = |(name, path): (&str, Path<SimWorld, ModelAction>)| {
        let (rules, end) = (&checker.model().rules, path.last_state().clone());
        let decisions = || {
            end.member_range()
                .map(|i| (end.nodes[i].server, rules.start_decision(&end, i).0, rules.non_primary_decision(&end, i).0))
        };
        let deadlock_detail = if name == NO_DEADLOCK {
            format!(", with final decisions {:#?}", decisions().collect::<Vec<_>>())
        } else {
            String::new()
        };
        format!("{name}: {:?}{deadlock_detail}", path.into_actions())
    };
    failures.map(describe).collect()
}

/// Runs `walks` random walks of up to 100 actions, and returns the first violated property with its trace.
fn random_walk_violation(initial: &SimWorld, walks: u64) -> Option<String> {
    let model = ProtocolModel { rules: OverridableRules::PRODUCTION, initial_world: initial.clone() };
    (0..walks).find_map(|seed| {
        let (mut world, mut actions, mut rng) = (initial.clone(), Vec::new(), seed);
        for _ in 0..100 {
            let mut possible = Vec::new();
            model.actions(&world, &mut possible);
            if possible.is_empty() {
                return None;
            }
            // Knuth's MMIX generator; the upper half of its state is random enough.
            rng = rng.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let action = possible.swap_remove((rng >> 33) as usize % possible.len());
            world = model.next_state(&world, action.clone()).unwrap_or(world);
            actions.push(action);
            let always = model.properties().into_iter().filter(|p| p.name != PRIMARY_AFTER_POWER_LOSS);
            if let Some(violated) = always.into_iter().find(|p| !(p.condition)(&model, &world)) {
                return Some(format!("{}: {actions:?}", violated.name));
            }
        }
        None
    })
}

/// Applies `actions` to `world` without consuming its fault budget.
pub fn world_after(mut world: SimWorld, actions: &[ModelAction]) -> SimWorld {
    let faults = world.fault_budget;
    for action in actions {
        world.fault_budget += 1;
        apply_action_and_probe_servers(&OverridableRules::PRODUCTION, &mut world, action);
    }
    world.fault_budget = faults;
    world
}

pub fn power_off(member: usize) -> ModelAction {
    ModelAction::PowerOff { member, loses_unflushed: false }
}

pub fn actions_for_power_cycle_without_gvwstate() -> Vec<ModelAction> {
    let mut actions = vec![POWER_LOSS];
    actions.extend((0..3).flat_map(|i| [ModelAction::DeleteGvwstate(i), ModelAction::Boot(i)]));
    actions
}

/// Returns actions after which mysql/0, the last member of the primary component, is off, and mysql/2 has a new disk.
fn lose_last_member_to_leave() -> Vec<ModelAction> {
    vec![
        ModelAction::BoshStop(1),
        ModelAction::BoshStop(2),
        ModelAction::ApplyBacklog,
        power_off(0),
        ModelAction::Boot(1),
        ModelAction::Recreate(2),
        ModelAction::Boot(2),
    ]
}

/// Returns a state in which mysql/0 is joining and mysql/2 is the only member with complete data.
fn world_with_joiner() -> SimWorld {
    let actions = [
        ModelAction::BoshStop(0),
        ModelAction::BoshStop(1),
        ModelAction::Commit,
        ModelAction::Boot(0),
        ModelAction::DecideStart(0),
    ];
    world_after(SimWorld::healthy(3, 2, 2).with_slow_transfers(), &actions)
}

/// Returns a state in which mysql/2 runs isolated, while the other two committed without it and were power-cycled.
fn world_with_partial_heal() -> SimWorld {
    let partitioned = [
        ModelAction::Isolate(2),
        ModelAction::RecordOrigin(0),
        ModelAction::RecordOrigin(1),
        ModelAction::Commit,
        ModelAction::ApplyBacklog,
    ];
    let actions =
        [&partitioned[..], &[power_off(0), power_off(1), ModelAction::Boot(0), ModelAction::Boot(1)]].concat();
    world_after(SimWorld::healthy(3, 0, 2).with_galera_link_healing_before_agents(), &actions)
}

/// Returns a state in which mysql/0 runs without quorum, and the other two rebooted without `gvwstate.dat`.
fn world_with_non_primary_survivor(faults: u8) -> SimWorld {
    let actions = [
        power_off(1),
        power_off(2),
        ModelAction::DeleteGvwstate(1),
        ModelAction::DeleteGvwstate(2),
        ModelAction::Boot(1),
        ModelAction::Boot(2),
    ];
    world_after(SimWorld::healthy(3, faults, 1), &actions)
}

/// Returns actions after which an errand's start request to mysql/0 is still in flight and its fences have expired.
fn delayed_start_request() -> Vec<ModelAction> {
    let mut actions = vec![ModelAction::RunErrand(2)];
    // Three fence requests, two polls and two bootstrap intents.
    actions.extend((0..7).map(|_| ModelAction::StepCoordinator(0)));
    actions.extend((0..3).map(ModelAction::ExpireFence));
    // A second coordinator proceeds in the meantime.
    actions.push(ModelAction::DecideStart(0));
    actions.extend((0..8).map(|_| ModelAction::StepCoordinator(1)));
    actions
}

/// Advances `initial` without faults until all coordinators have finished.
fn run_coordinator_to_completion(initial: SimWorld) -> SimWorld {
    run_until(initial, |world| world.coordinators.is_empty())
}

fn run_until(initial: SimWorld, is_done: fn(&SimWorld) -> bool) -> SimWorld {
    let advance = |world: &SimWorld| {
        let is_automatic = |action: &ModelAction| {
            matches!(
                action,
                ModelAction::StepCoordinator(_) | ModelAction::RecordOrigin(_) | ModelAction::DecideStart(_)
            )
        };
        let mut possible = Vec::new();
        actions::enabled_actions(world, &mut possible);
        Some(world_after(world.clone(), &possible.into_iter().filter(is_automatic).collect::<Vec<_>>()))
    };
    std::iter::successors(Some(initial), advance).take(99).find(is_done).unwrap()
}

/// Returns a state in which mysql/0 has a commit that a forced bootstrap from mysql/1 discarded.
pub fn world_with_diverged_member(faults: u8) -> SimWorld {
    let forced = world_with_force_while_last_to_leave_is_down(SimWorld::healthy(3, faults, 2));
    let refused =
        world_after(run_coordinator_to_completion(forced), &[ModelAction::Boot(0), ModelAction::DecideStart(0)]);
    assert!(refused.nodes[0].member_state.data.divergence.is_some());
    refused
}

const POWER_LOSS: ModelAction = ModelAction::PowerLoss { loses_unflushed: false };

// The faults include crashes, stops, power losses, partitions, recreated members, lost views, failed joins, coordinator
// crashes and fences that expire early.
// Covers: G9, H12, H13
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_with_two_faults() {
    assert_eq!(find_property_violations(SimWorld::healthy(3, 2, 1), OverridableRules::PRODUCTION), [""; 0]);
}

/// Returns a state in which no member has quorum, and Galera cannot reach mysql/0 although the agents can.
fn world_with_cut_off_member(faults: u8) -> SimWorld {
    world_after(SimWorld::healthy(3, faults, 1).with_partial_partitions(), &[ModelAction::Isolate(0)])
}

// Covers: H14
#[test]
fn cluster_recovers_while_galera_cannot_reach_one_member() {
    let started = world_after(world_with_cut_off_member(0), &[ModelAction::DecideNonPrimary(0)]);
    run_until(started, |world| !world.primary_components().is_empty());
    assert_eq!(find_property_violations(world_with_cut_off_member(0), OverridableRules::PRODUCTION), [""; 0]);
}

#[test]
fn properties_hold_when_a_survivor_without_quorum_stops_slowly() {
    let initial = world_with_non_primary_survivor(0).with_slow_stops();
    assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
}

// Covers: G9, H12, H13
#[test]
fn properties_hold_with_errand_and_one_fault() {
    let errand = SimWorld::healthy(3, 1, 1).with_bootstrap_errand_budget(1);
    assert_eq!(find_property_violations(errand, OverridableRules::PRODUCTION), [""; 0]);
}

// The errand polls, follows another coordinator, waits for joiners and retries, as it does in production.
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_with_the_errands_retry_loop() {
    let errand = |faults| SimWorld::healthy(3, faults, 1).with_retrying_errands().with_bootstrap_errand_budget(1);
    // After the power cycle, the errand competes with automatic recovery.
    for initial in [errand(1), world_after(errand(0), &actions_for_power_cycle_without_gvwstate())] {
        assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
    }
}

// Covers: A1
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_with_the_retry_loop_of_a_forced_errand() {
    let initial = world_with_force_while_last_to_leave_is_down(SimWorld::healthy(3, 1, 1).with_retrying_errands());
    assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
}

// A power loss or a disk error can strike between any two writes of a member.
// Covers: H12, H13
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_when_effects_are_interrupted() {
    assert_eq!(
        find_property_violations(
            SimWorld::healthy(3, 1, 1).with_interrupted_effects().with_bootstrap_errand_budget(1),
            OverridableRules::PRODUCTION
        ),
        [""; 0]
    );
    assert_eq!(
        find_property_violations(SimWorld::empty(3, 1, 1).with_interrupted_effects(), OverridableRules::PRODUCTION),
        [""; 0]
    );
}

// A joiner has a vote, and can end up as the only member of the primary component.
// Covers: T2
#[test]
fn properties_hold_with_faults_during_state_transfers() {
    assert_eq!(
        find_property_violations(SimWorld::healthy(3, 1, 1).with_slow_transfers(), OverridableRules::PRODUCTION),
        [""; 0]
    );
}

// For a few seconds after losing its peers, a server still reports its old primary view.
// Covers: R3
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_when_galera_detects_member_loss_late() {
    assert_eq!(
        find_property_violations(
            SimWorld::healthy(3, 2, 1).with_slow_failure_detection(),
            OverridableRules::PRODUCTION
        ),
        [""; 0]
    );
}

// An observation from before the fence does not show the fence, so the coordinator must reject it.
// Covers: H14
#[test]
fn properties_hold_with_stale_answers_from_before_the_fence() {
    let outage = world_after(SimWorld::healthy(3, 0, 0), &actions_for_power_cycle_without_gvwstate());
    let initial = outage.with_bootstrap_errand_budget(1).with_stale_poll_answers();
    assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
}

#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_with_stale_answers_after_any_fault() {
    let initial = SimWorld::healthy(3, 1, 0).with_bootstrap_errand_budget(1).with_stale_poll_answers();
    assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
}

// A member with an unreadable state file is not evidence for a proof, and blocks automatic bootstraps.
// Covers: S13
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_with_corrupt_state_or_gvwstate() {
    assert_eq!(
        find_property_violations(SimWorld::healthy(3, 2, 1).with_file_corruption(), OverridableRules::PRODUCTION),
        [""; 0]
    );
}

// Covers: T2
#[test]
fn properties_hold_when_galera_reconnects_before_the_agents() {
    assert_eq!(find_property_violations(world_with_partial_heal(), OverridableRules::PRODUCTION), [""; 0]);
}

// Covers: Q11, G14
#[test]
fn properties_hold_with_forced_bootstrap_and_one_fault() {
    assert_eq!(
        find_property_violations(SimWorld::healthy(3, 1, 1).with_forced_bootstrap(), OverridableRules::PRODUCTION),
        [""; 0]
    );
}

// Only the data of named members may be lost, and a member without epoch history is not evidence for a proof.
// Covers: A1, A3, A4
#[test]
fn properties_hold_with_forced_bootstrap_and_failing_agents() {
    let forced = || SimWorld::healthy(3, 0, 1).with_forced_bootstrap();
    for actions in [
        vec![ModelAction::BoshStop(1), ModelAction::Commit, ModelAction::Boot(1), ModelAction::FailAgent(0)],
        vec![
            ModelAction::BoshStop(1),
            ModelAction::Commit,
            ModelAction::BoshStop(2),
            ModelAction::Boot(1),
            ModelAction::FailAgent(0),
        ],
        vec![ModelAction::Commit, POWER_LOSS, ModelAction::Boot(0), ModelAction::Boot(1), ModelAction::FailAgent(0)],
    ] {
        assert_eq!(
            find_property_violations(
                world_after(forced().with_failing_agents(), &actions),
                OverridableRules::PRODUCTION
            ),
            [""; 0]
        );
    }
    let joined = [
        ModelAction::BoshStop(1),
        ModelAction::BoshStop(2),
        ModelAction::Commit,
        ModelAction::Boot(2),
        ModelAction::DecideStart(2),
    ];
    for transfer in [vec![], vec![ModelAction::FallBackToSst(2)]] {
        let crash = ModelAction::PowerOff { member: 2, loses_unflushed: true };
        let actions: Vec<ModelAction> =
            joined.iter().cloned().chain(transfer).chain([crash, ModelAction::Boot(2), power_off(0)]).collect();
        assert_eq!(
            find_property_violations(
                world_after(forced().with_slow_transfers(), &actions),
                OverridableRules::PRODUCTION
            ),
            [""; 0]
        );
    }
}

/// Returns a state in which mysql/0 left last and is still down, and the operator forces a bootstrap from mysql/1.
pub fn world_with_force_while_last_to_leave_is_down(initial: SimWorld) -> SimWorld {
    let stopped = [
        ModelAction::BoshStop(2),
        ModelAction::BoshStop(1),
        ModelAction::Commit,
        ModelAction::BoshStop(0),
        ModelAction::Boot(1),
        ModelAction::Boot(2),
        ModelAction::ForceBootstrap(1),
    ];
    world_after(initial.with_forced_bootstrap(), &stopped)
}

/// Returns the state after a vote that a network fault has ended. The writer is the member that ties would not favor.
fn world_after_interrupted_vote(healthy: SimWorld, removes_all: bool) -> SimWorld {
    let writer = healthy.member_range().end - 1;
    world_after(healthy, &[ModelAction::InterruptVote { writer, removes_all }])
}

#[test]
fn properties_hold_after_an_interrupted_vote() {
    for removes_all in [true, false] {
        for healthy in [SimWorld::healthy(3, 0, 1), SimWorld::healthy_with_arbitrator(0, 1)] {
            let initial = world_after_interrupted_vote(healthy, removes_all);
            assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0], "{removes_all}");
        }
    }
}

#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_with_a_fault_after_an_interrupted_vote() {
    for healthy in [SimWorld::healthy(3, 1, 1), SimWorld::healthy_with_arbitrator(1, 1)] {
        let initial = world_after_interrupted_vote(healthy.with_slow_transfers().with_interrupted_effects(), true);
        assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
    }
}

#[test]
fn equal_seqnos_of_a_failed_statement_do_not_mean_equal_data() {
    let at_the_statement = |mut status: PeerStatus, _| {
        if let PollResult::Ok(observation) = &mut status.poll_result
            && let Some(ddl) = observation.member_state.data.failed_ddl()
        {
            let (reason, upper_bound) = (UnknownPositionReason::Inconsistent, Some(position_at(ddl.seqno)));
            Arc::make_mut(observation).position_status =
                PositionStatus::Unknown { reason, detail: String::new(), upper_bound };
        }
        status
    };
    let rules = OverridableRules { distort_status: at_the_statement, ..OverridableRules::PRODUCTION };
    let violations = find_property_violations(world_after_interrupted_vote(SimWorld::healthy(3, 0, 0), true), rules);
    assert!(violations.iter().any(|it| it.starts_with(PRIMARY_HAS_ACKNOWLEDGED_COMMITS)), "{violations:?}");
}

/// Returns a state in which the operator forces a bootstrap from mysql/0 while the other two have new disks.
fn world_forced_beside_empty_disks() -> SimWorld {
    let lost = [
        POWER_LOSS,
        ModelAction::Recreate(1),
        ModelAction::Recreate(2),
        ModelAction::Boot(0),
        ModelAction::Boot(1),
        ModelAction::Boot(2),
    ];
    world_after(SimWorld::healthy(3, 1, 1).with_force_retry(), &[&lost[..], &[ModelAction::ForceBootstrap(0)]].concat())
}

// By the time of the retry, the members accepted as missing may have joined and be serving behind a partition.
// Covers: A1
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_when_forced_errand_retries() {
    assert_eq!(
        find_property_violations(
            run_coordinator_to_completion(world_forced_beside_empty_disks()),
            OverridableRules::PRODUCTION
        ),
        [""; 0]
    );
}

// The primary component can fail between the operator's check and the request, and power can fail between abandoning
// the data and saving the member state.
// Covers: G14
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_when_operator_abandons_data() {
    let behind =
        world_after(SimWorld::healthy(3, 1, 2), &[ModelAction::BoshStop(2), ModelAction::Commit, ModelAction::Boot(2)]);
    for initial in [behind, world_with_diverged_member(1)] {
        assert_eq!(
            find_property_violations(
                initial.with_abandon_data_action().with_interrupted_effects(),
                OverridableRules::PRODUCTION
            ),
            [""; 0]
        );
    }
}

// The old data must survive until the restored data is served, and must not form a second cluster afterwards.
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_when_operator_restores_a_backup() {
    let written = || world_after(SimWorld::healthy(3, 1, 1).with_backup_restore(), &[ModelAction::Commit]);
    assert_eq!(
        find_property_violations(
            SimWorld { only_interruption_faults: true, ..written() },
            OverridableRules::PRODUCTION
        ),
        [""; 0]
    );
    assert_eq!(
        find_property_violations(
            world_after(written(), &[ModelAction::RestoreBackup(1)]),
            OverridableRules::PRODUCTION
        ),
        [""; 0]
    );
}

// The members that recorded the bootstrap intent must account for commits that only the lost member had.
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_when_member_bootstraps_alone_and_is_lost() {
    let initial = world_with_force_while_last_to_leave_is_down(SimWorld::healthy(3, 1, 1));
    assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
}

// However a manual bootstrap is done, its component must not be mistaken for a continuation of the old one.
// Covers: T2, T18
#[test]
fn properties_hold_with_manual_bootstrap() {
    let initial = world_after(
        SimWorld::healthy(3, 0, 2).with_manual_bootstrap(),
        &[ModelAction::Commit, ModelAction::PowerLoss { loses_unflushed: true }],
    );
    assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
    let initial = world_after(
        SimWorld::healthy(3, 0, 2).with_manual_bootstrap(),
        &[ModelAction::BoshStop(0), ModelAction::Commit, ModelAction::BoshStop(1), ModelAction::BoshStop(2)],
    );
    assert_eq!(find_property_violations(initial, OverridableRules::PRODUCTION), [""; 0]);
}

// The record of an aborted start must not account for a later manual bootstrap. mysql/1 is behind in every row.
// Covers: T2
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_with_manual_bootstrap_after_aborted_start() {
    use crate::actions::ModelAction::*;
    let healthy = || SimWorld::healthy(3, 0, 3).with_manual_bootstrap();
    let in_pc_recovery = world_after(
        healthy(),
        &[Commit, PowerLoss { loses_unflushed: true }, Boot(2), Boot(0), Boot(1), DecideStart(2), DecideStart(1)],
    );
    let joining = world_after(healthy().with_slow_transfers(), &[BoshStop(1), Commit, Boot(1), DecideStart(1)]);
    let rows = [
        (world_after(in_pc_recovery, &[BoshStop(1)]), "stopped during PC recovery"),
        (world_after(joining, &[BoshStop(1), BoshStop(2), BoshStop(0)]), "stopped during a join"),
    ];
    table_test::check_all_rows(rows, |(world, case)| {
        assert_eq!(find_property_violations(world, OverridableRules::PRODUCTION), [""; 0], "{case}")
    });
}

// Covers: H1
#[test]
fn nothing_starts_automatically_in_maintenance() {
    assert_eq!(
        find_property_violations(SimWorld::healthy(3, 2, 1).in_maintenance(), OverridableRules::PRODUCTION),
        [""; 0]
    );
    assert_eq!(
        find_property_violations(SimWorld::empty(3, 1, 0).in_maintenance(), OverridableRules::PRODUCTION),
        [""; 0]
    );
}

// Covers: Q17
#[test]
fn properties_hold_with_faults_during_first_deploy() {
    assert_eq!(find_property_violations(SimWorld::empty(3, 1, 1), OverridableRules::PRODUCTION), [""; 0]);
}

// Covers: G9, H12, H13
#[test]
#[ignore = "run by ci/test --extended"]
fn properties_hold_on_random_walks_with_up_to_five_members() {
    for initial in
        [SimWorld::healthy(5, 4, 2).with_bootstrap_errand_budget(1), SimWorld::healthy(4, 3, 2).with_forced_bootstrap()]
    {
        assert_eq!(random_walk_violation(&initial, 3_000), None);
    }
}

// Covers: G9, H12, H13
#[test]
#[ignore = "run by ci/test model"]
fn exhaustive_properties_hold_with_more_faults() {
    let manual = world_after(
        SimWorld::healthy(3, 1, 2).with_manual_bootstrap(),
        &[ModelAction::Commit, ModelAction::PowerLoss { loses_unflushed: true }],
    );
    let worlds = [
        ("3 members, 2 faults, interrupted effects", SimWorld::healthy(3, 2, 1).with_interrupted_effects()),
        (
            "3 members, forced, 1 fault, interrupted effects",
            SimWorld::healthy(3, 1, 1).with_interrupted_effects().with_forced_bootstrap(),
        ),
        ("3 members, 2 faults, slow transfers", SimWorld::healthy(3, 2, 1).with_slow_transfers()),
        ("3 members, 2 back-to-back faults", SimWorld::healthy(3, 2, 1).with_back_to_back_faults()),
        ("3 members, 2 faults during a join", world_with_joiner()),
        ("3 members, non-primary survivor, 1 more fault", world_with_non_primary_survivor(1)),
        ("3 members, one cut off, 1 more fault", world_with_cut_off_member(1)),
        ("4 members, 1 fault", SimWorld::healthy(4, 1, 1)),
        ("3 members, manual bootstrap, 1 more fault", manual),
        (
            "3 members, forced, failing agents, 1 fault",
            SimWorld::healthy(3, 1, 1).with_forced_bootstrap().with_failing_agents(),
        ),
        ("3 members, backup restore, 1 fault", SimWorld::healthy(3, 1, 1).with_backup_restore()),
        ("3 members, abandoned data, 2 faults", world_with_diverged_member(2).with_abandon_data_action()),
        ("3 members, forced beside new disks, retried, 1 fault", world_forced_beside_empty_disks()),
        ("3 members, first deploy, 2 faults", SimWorld::empty(3, 2, 1)),
        ("3 members, errand, 2 faults", SimWorld::healthy(3, 2, 1).with_bootstrap_errand_budget(1)),
        ("3 members, forced, 2 faults", SimWorld::healthy(3, 2, 1).with_forced_bootstrap()),
        ("5 members, 1 fault", SimWorld::healthy(5, 1, 1)),
        ("3 members, 3 faults", SimWorld::healthy(3, 3, 1)),
        ("4 members, 2 faults", SimWorld::healthy(4, 2, 1)),
        (
            "3 members, forced, failing agents, 2 faults",
            SimWorld::healthy(3, 2, 1).with_forced_bootstrap().with_failing_agents(),
        ),
    ];
    let limit = Duration::from_secs(std::env::var("MODEL_SECONDS").map_or(3600, |seconds| seconds.parse().unwrap()));
    let wanted = std::env::var("MODEL_WORLDS").unwrap_or_default();
    for (name, initial) in worlds.into_iter().filter(|(name, _)| name.contains(&wanted)) {
        let started_at = Instant::now();
        let model = ProtocolModel { rules: OverridableRules::PRODUCTION, initial_world: initial };
        // Search depth first: a breadth-first queue would hold millions of states and exceed 10 GiB.
        let checker =
            model.checker().threads(2).finish_when(HasDiscoveries::AnyFailures).timeout(limit).spawn_dfs().join();
        let (states, depth, took) = (checker.unique_state_count(), checker.max_depth(), started_at.elapsed());
        let all = if took < limit { "all" } else { "not all" };
        println!("| {name} | {states}, {all} | {depth} | {} s |", took.as_secs());
        assert_eq!(describe_failures(&checker), [""; 0], "{name}");
    }
    let walks = 100 * limit.as_secs();
    for members in [3, 4, 5].into_iter().filter(|_| wanted.is_empty()) {
        let started_at = Instant::now();
        assert_eq!(
            random_walk_violation(
                &SimWorld::healthy(members, 6, 3).with_bootstrap_errand_budget(2).with_forced_bootstrap(),
                walks
            ),
            None
        );
        println!(
            "{members} members, 6 faults, errands, forced: {walks} random walks, {} s",
            started_at.elapsed().as_secs()
        );
    }
}

// Covers: S2
#[test]
fn primary_component_can_form_after_power_loss() {
    let model = ProtocolModel { rules: OverridableRules::PRODUCTION, initial_world: SimWorld::healthy(3, 1, 0) };
    model.checker().spawn_bfs().join().assert_any_discovery(PRIMARY_AFTER_POWER_LOSS);
}

/// Maximum number of states to explore before a weakened rule counts as undetected.
const MUTATION_MAX_STATES: usize = 3_000_000;

// Each row has the rule, its weakened form, the initial state and the properties that are expected to fail.
// Covers: G9, H12, H13, Q10, A2, A3, T2
#[test]
#[ignore = "run by ci/test --extended"]
fn removing_any_rule_violates_a_property() {
    let healthy = || SimWorld::healthy(3, 2, 2);
    let forced = || SimWorld::healthy(3, 1, 2).with_forced_bootstrap();
    let excluded = [
        ModelAction::Isolate(2),
        ModelAction::Commit,
        POWER_LOSS,
        ModelAction::Boot(2),
        ModelAction::ForceBootstrap(2),
    ];
    let partitioned = [ModelAction::Isolate(0), ModelAction::Commit];
    let (rules, mut undetected) = (OverridableRules::PRODUCTION, Vec::new());
    for (rule, rules, initial, expected_violations) in [
        (
            "an unreachable member may be ahead",
            OverridableRules { distort_status: assume_unreachable_is_behind, ..rules.clone() },
            healthy(),
            &[AT_MOST_ONE_PRIMARY, PRIMARY_HAS_ACKNOWLEDGED_COMMITS][..],
        ),
        (
            "an emptied member may have been ahead",
            OverridableRules { distort_status: assume_empty_is_behind, ..rules.clone() },
            world_after(
                SimWorld::healthy(3, 1, 2),
                &[
                    &partitioned[..],
                    &[
                        ModelAction::PowerLoss { loses_unflushed: true },
                        ModelAction::HealNetwork,
                        ModelAction::Boot(0),
                        ModelAction::Boot(2),
                    ],
                ]
                .concat(),
            ),
            &[PRIMARY_HAS_ACKNOWLEDGED_COMMITS][..],
        ),
        (
            "being in a view does not prove that earlier commits were applied",
            OverridableRules { distort_status: assume_backlog_applied, ..rules.clone() },
            healthy(),
            &[PRIMARY_HAS_ACKNOWLEDGED_COMMITS][..],
        ),
        (
            "a refused connection does not imply an empty disk",
            OverridableRules { distort_status: assume_refused_is_empty, ..rules.clone() },
            world_after(healthy(), &[ModelAction::BoshStop(0), ModelAction::BoshStop(1), ModelAction::BoshStop(2)]),
            &[PRIMARY_HAS_ACKNOWLEDGED_COMMITS][..],
        ),
        (
            "a join checks the epoch history",
            OverridableRules { distort_status: ignore_epoch_history, ..rules.clone() },
            world_after(
                forced(),
                &[
                    &excluded[..],
                    &[const { ModelAction::StepCoordinator(0) }; 4],
                    &[ModelAction::HealNetwork, ModelAction::Boot(0)],
                ]
                .concat(),
            ),
            &[NO_COMMITS_OVERWRITTEN][..],
        ),
        (
            "members are fenced and polled again before a bootstrap",
            OverridableRules { fence_before_bootstrap: false, effective_fence: accept_any_operation, ..rules.clone() },
            world_after(healthy(), &actions_for_power_cycle_without_gvwstate()).with_bootstrap_errand_budget(1),
            &[AT_MOST_ONE_PRIMARY][..],
        ),
        (
            "a proof uses only observations taken after fencing",
            OverridableRules { distort_status: assume_fenced, ..rules.clone() },
            world_after(SimWorld::healthy(3, 0, 0), &actions_for_power_cycle_without_gvwstate())
                .with_stale_poll_answers(),
            &[DECISIONS_FOLLOW_FENCE][..],
        ),
        (
            "a start request must match the fence and is single-use",
            OverridableRules { effective_fence: accept_any_operation, ..rules.clone() },
            world_after(
                world_after(healthy(), &actions_for_power_cycle_without_gvwstate()).with_bootstrap_errand_budget(1),
                &delayed_start_request(),
            ),
            &[AT_MOST_ONE_PRIMARY][..],
        ),
        (
            "maintenance mode blocks automatic starts",
            OverridableRules { distort_status: ignore_maintenance, ..rules.clone() },
            SimWorld::healthy(3, 2, 0).in_maintenance(),
            &[NO_AUTO_START_IN_MAINTENANCE][..],
        ),
        (
            "a new group name keeps excluded members out",
            rules.clone(),
            world_after(
                forced().with_mutation(SupervisorMutation::KeepGroupName),
                &[ModelAction::Isolate(2), ModelAction::Commit, power_off(0)],
            ),
            &[NO_COMMITS_OVERWRITTEN][..],
        ),
        (
            "a recorded bootstrap intent may have been carried out",
            OverridableRules { distort_status: ignore_bootstrap_intents, ..rules.clone() },
            world_with_force_while_last_to_leave_is_down(SimWorld::healthy(3, 1, 1)),
            // Two checker threads race, so either property can be reported first.
            &[PRIMARY_HAS_ACKNOWLEDGED_COMMITS, AT_MOST_ONE_PRIMARY][..],
        ),
        (
            "delivered commits may not be applied yet",
            OverridableRules { distort_status: assume_all_applied, ..rules.clone() },
            healthy(),
            &[NO_DEADLOCK][..],
        ),
        (
            "a member without epoch history is not evidence",
            OverridableRules { distort_status: assume_reliable_epoch_history, ..rules.clone() },
            world_after(
                world_after(SimWorld::healthy(3, 0, 0).with_forced_bootstrap(), &lose_last_member_to_leave()),
                &[ModelAction::Isolate(1), ModelAction::ForceBootstrap(1)],
            ),
            &[AT_MOST_ONE_PRIMARY][..],
        ),
        (
            "an open Galera port means that the member is running",
            OverridableRules { distort_status: ignore_galera_port, ..rules.clone() },
            world_after(
                forced().with_failing_agents(),
                &[
                    ModelAction::BoshStop(1),
                    ModelAction::BoshStop(2),
                    ModelAction::ApplyBacklog,
                    ModelAction::Boot(1),
                    ModelAction::FailAgent(0),
                ],
            ),
            &[AT_MOST_ONE_PRIMARY][..],
        ),
        (
            "a component of unknown origin is a manual bootstrap",
            OverridableRules { distort_status: assume_view_origin_known, ..rules.clone() },
            world_after(
                healthy().with_manual_bootstrap(),
                &[ModelAction::BoshStop(1), ModelAction::Commit, POWER_LOSS, ModelAction::Boot(1)],
            ),
            &[NO_COMMITS_OVERWRITTEN][..],
        ),
    ] {
        let started_at = Instant::now();
        let violated = violations_within(MUTATION_MAX_STATES, initial, rules);
        eprintln!("{rule}: {violated:?} ({:.1} s)", started_at.elapsed().as_secs_f64());
        if !violated.iter().any(|b| expected_violations.iter().any(|rule| b.starts_with(rule))) {
            undetected.push(format!("{rule}: {violated:?}"));
        }
    }
    assert!(undetected.is_empty(), "removing these rules violated no expected property: {undetected:#?}");
}

// Each row disables one action on the disk or the server. `effect_order_check.rs` tests the order of those actions.
// Covers: H12, T2
#[test]
#[ignore = "run by ci/test --extended"]
fn removing_any_effect_violates_a_property() {
    for (mutation, initial, expected_violations) in [
        (SupervisorMutation::SkipSaveState, SimWorld::empty(3, 1, 1), NO_DEADLOCK),
        (SupervisorMutation::SkipWriteGrastate, world_with_joiner(), START_POSITION_IS_CORRECT),
        (SupervisorMutation::SkipIsolateBeforeStop, world_with_joiner(), PRIMARY_HAS_ACKNOWLEDGED_COMMITS),
        (
            SupervisorMutation::KeepCorruptGvwstate,
            SimWorld::healthy(3, 2, 0).with_file_corruption(),
            START_FILES_ARE_CORRECT,
        ),
        (
            SupervisorMutation::IgnoreForceExpiry,
            run_coordinator_to_completion(world_forced_beside_empty_disks()),
            AT_MOST_ONE_PRIMARY,
        ),
        (
            SupervisorMutation::RestoreAcceptsAnyMissing,
            SimWorld::healthy(3, 1, 0).with_backup_restore(),
            AT_MOST_ONE_PRIMARY,
        ),
    ] {
        let violated =
            violations_within(MUTATION_MAX_STATES, initial.with_mutation(mutation), OverridableRules::PRODUCTION);
        assert!(
            violated.iter().any(|b| b.starts_with(expected_violations)),
            "mutation not detected: {mutation:?}: {violated:?}"
        );
    }
}

pub fn map_observation(status: PeerStatus, change: impl FnOnce(&mut Observation)) -> PeerStatus {
    let poll_result = match status.poll_result {
        PollResult::Ok(mut observation) => {
            change(Arc::make_mut(&mut observation));
            PollResult::Ok(observation)
        }
        other => other,
    };
    PeerStatus { poll_result, ..status }
}

fn substitute_observation(status: PeerStatus, observation: Observation, fence: FenceCheck) -> PeerStatus {
    let observation = match fence {
        FenceCheck::RequireFencedBy(operation_id) => {
            observation.fenced().with(|observation| observation.set_fence_operation_id(operation_id))
        }
        FenceCheck::AssumeFenced => observation,
    };
    PeerStatus { poll_result: PollResult::Ok(Arc::new(observation)), ..status }
}

fn assume_unreachable_is_behind(status: PeerStatus, fence: FenceCheck) -> PeerStatus {
    let behind = down_member(status.member.index, 0);
    if status.observation().is_some() { status } else { substitute_observation(status, behind, fence) }
}

fn assume_refused_is_empty(status: PeerStatus, fence: FenceCheck) -> PeerStatus {
    let nothing = empty_member(status.member.index);
    if status.poll_result == PollResult::ConnectionRefused {
        substitute_observation(status, nothing, fence)
    } else {
        status
    }
}

fn assume_empty_is_behind(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    let n = status.member.index;
    map_observation(status, |observation| {
        if matches!(
            observation.position_status,
            PositionStatus::Empty | PositionStatus::Unknown { reason: UnknownPositionReason::DatadirEmptied, .. }
        ) {
            observation.position_status = down_member(n, 0).position_status;
        }
    })
}

fn assume_backlog_applied(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    map_observation(status, |observation| {
        let last = observation.last_primary_view().map(|v| v.id());
        observation.member_state.last_view.apply_checkpoint = last
            .zip(observation.position_status.position())
            .map(|(view, position)| AppliedBeforeViewCheckpoint { view, position });
    })
}

fn ignore_epoch_history(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    map_observation(status, |observation| {
        let fields = MemberStateFields::clone(&observation.member_state);
        observation.member_state = fields
            .with(|s| {
                s.epoch_history = epoch_history(&[(1, 0)]);
                s.data.epoch_id = Some(Uuid::from_u128(1));
            })
            .into();
    })
}

fn assume_all_applied(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    map_observation(status, |observation| observation.applied_all_delivered = true)
}

fn ignore_bootstrap_intents(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    map_observation(status, |observation| observation.member_state.bootstrap.intents.clear())
}

fn assume_reliable_epoch_history(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    map_observation(status, |observation| {
        if observation.member_state.epoch_history.is_empty() {
            observation.member_state.epoch_history = epoch_history(&[(1, 0)]);
        }
    })
}

fn ignore_galera_port(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    PeerStatus { galera_port: None, ..status }
}

fn assume_view_origin_known(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    map_observation(status, |observation| {
        observation.member_state.origin.recorded_gcomm_uuid = observation.wsrep.as_ref().and_then(|w| w.gcomm_uuid)
    })
}

fn ignore_maintenance(status: PeerStatus, _: FenceCheck) -> PeerStatus {
    map_observation(status, |observation| *observation = maintenance::copy_with_maintenance_off(observation))
}

fn assume_fenced(status: PeerStatus, fence: FenceCheck) -> PeerStatus {
    match fence {
        FenceCheck::RequireFencedBy(operation_id) => map_observation(status, |observation| {
            *observation =
                observation.clone().fenced().with(|observation| observation.set_fence_operation_id(operation_id))
        }),
        FenceCheck::AssumeFenced => status,
    }
}

fn accept_any_operation(_: Option<&Fence>, operation_id: Uuid) -> Option<Fence> {
    Some(coordinator::coordinator_fence(operation_id))
}
