//! Checks `galera-ctl forecast` against the model. A forecast is made for a serving cluster. Each failure is then
//! injected and repaired, and every ordering of the automatic actions must end as forecast.

use std::collections::HashSet;

use diagnostics::forecast::{FailureImpact, FailureKind, RejoinMethod, ScenarioForecast, forecast_failures};
use galera::table_test::check_all_rows;
use protocol::fixtures::{member, reachable};

use crate::actions::{ModelAction, apply_action_and_probe_servers, enabled_actions};
use crate::tests::world_after;
use crate::world::{SimServerState, SimWorld, member_indices};
use crate::{OverridableRules, observe};

fn member_index(name: &String) -> usize {
    (0..8).position(|n| member(n).name == *name).unwrap()
}

/// Returns the forecast for `world`, assuming one AZ per member and a log flush at every commit.
fn forecast_cases(world: &SimWorld) -> Vec<ScenarioForecast> {
    let mut cluster = OverridableRules::cluster_for(world).clone();
    cluster.members.iter_mut().for_each(|m| m.az = Some(m.name.clone()));
    let mut statuses = observe::poll_all_members(world, 0);
    for status in &mut statuses {
        if let Some(observation) = status.observation().cloned() {
            *status =
                reachable(observation.with(|observation| observation.capacity.flushes_log_at_commit = Some(true)));
        }
    }
    // The model isolates at most one member. With one member per AZ, an AZ power loss equals a VM failure.
    let is_modeled =
        |case: &ScenarioForecast| ![FailureKind::FullPartition, FailureKind::AzPowerLoss].contains(&case.failure.kind);
    forecast_failures(&cluster, &statuses).unwrap().cases.into_iter().filter(is_modeled).collect()
}

/// Returns the state during the failure and the actions that repair it. Members that were already down stay down.
fn apply_failure(baseline: &SimWorld, case: &ScenarioForecast, loses_unflushed: bool) -> (SimWorld, Vec<ModelAction>) {
    if case.failure.kind == FailureKind::AzPartition {
        return (
            world_after(baseline.clone(), &[ModelAction::Isolate(member_index(&case.failure.targets[0]))]),
            vec![ModelAction::HealNetwork],
        );
    }
    let off: Vec<usize> =
        case.failure.powered_off.iter().map(member_index).filter(|i| baseline.nodes[*i].accepts_sql()).collect();
    let mut world = baseline.clone();
    // Simultaneous failures leave no time for an intermediate view. A single failure needs no special handling.
    if off.len() > 1 && 2 * off.len() >= member_indices(baseline.primary_components()[0]).count() {
        for node in &mut world.nodes {
            if let SimServerState::Live { primary, .. } = &mut node.server {
                *primary = false;
            }
        }
    }
    let emptied = case.failure.lost_disks.iter().map(member_index).map(ModelAction::Recreate);
    let actions: Vec<ModelAction> =
        off.iter().map(|i| ModelAction::PowerOff { member: *i, loses_unflushed }).chain(emptied).collect();
    (world_after(world, &actions), off.into_iter().map(ModelAction::Boot).collect())
}

/// Returns the states reachable from `initial` in which nothing further happens without an operator.
fn quiescent_worlds(initial: SimWorld) -> Vec<SimWorld> {
    let (mut visited, mut frontier, mut quiescent) = (HashSet::from([initial.clone()]), vec![initial], Vec::new());
    while let Some(world) = frontier.pop() {
        let (mut actions, mut is_quiescent) = (Vec::new(), true);
        enabled_actions(&world, &mut actions);
        for action in actions.iter().filter(|action| !matches!(action, ModelAction::Boot(_) | ModelAction::HealNetwork))
        {
            let mut next = world.clone();
            apply_action_and_probe_servers(&OverridableRules::PRODUCTION, &mut next, action);
            is_quiescent &= next == world;
            frontier.extend(visited.insert(next.clone()).then_some(next));
        }
        quiescent.extend(is_quiescent.then_some(world));
        assert!(visited.len() < 20_000, "too many reachable states");
    }
    assert!(!quiescent.is_empty(), "no quiescent state is reachable");
    quiescent
}

fn assert_forecast_matches_model(baseline: &SimWorld, case: &ScenarioForecast, loses_unflushed: bool) {
    let serves = |world: &SimWorld| !world.primary_components().is_empty();
    let predicts_service = |impact: &FailureImpact| !matches!(impact, FailureImpact::StaysDown(_));
    let (world, repair) = apply_failure(baseline, case, loses_unflushed);
    assert_eq!(
        serves(&world),
        case.during_failure == FailureImpact::KeepsQuorum,
        "immediately after the failure: {case:?}"
    );
    for during_failure in quiescent_worlds(world) {
        assert_eq!(serves(&during_failure), predicts_service(&case.during_failure), "during the failure: {case:?}");
        for end in quiescent_worlds(world_after(during_failure, &repair)) {
            assert_eq!(serves(&end), predicts_service(&case.after_repair), "after the repair: {case:?}");
            let survives =
                |commit| end.nodes.iter().any(|node| node.commits.iter().flatten().any(|stored| stored == commit));
            assert!(
                case.commit_loss.is_some() || baseline.acknowledged_commits.iter().all(survives),
                "unexpected commit loss: {case:?}"
            );
            for (name, method) in &case.rejoins {
                let joined = matches!(end.nodes[member_index(name)].server, SimServerState::Live { primary: true, .. });
                assert_eq!(joined, !matches!(method, RejoinMethod::Blocked(_)), "{name}: {case:?}");
            }
        }
    }
}

#[test]
fn forecast_matches_model_behavior() {
    let healthy = |members| SimWorld::healthy(members, 0, 1);
    let one_out = [
        ModelAction::PowerOff { member: 2, loses_unflushed: false },
        ModelAction::RecordOrigin(0),
        ModelAction::RecordOrigin(1),
        ModelAction::ApplyBacklog,
    ];
    let worlds = [healthy(1), healthy(2), healthy(3), healthy(3).in_maintenance(), world_after(healthy(3), &one_out)];
    check_all_rows(worlds, |world| {
        // One member has flushed this commit. The others have it only in memory.
        let baseline = world_after(world, &[ModelAction::Commit]);
        check_all_rows(forecast_cases(&baseline), |case| {
            [false, true]
                .into_iter()
                .for_each(|loses_unflushed| assert_forecast_matches_model(&baseline, &case, loses_unflushed))
        });
    });
}
