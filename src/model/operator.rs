//! Simulated operator actions: forcing a bootstrap, abandoning a member's data and restoring a backup.

use galera::position::Position;
use protocol::rules::bootstrap::{FenceCheck, ForcedBootstrap, ForcedBootstrapExpiry};
use protocol::rules::join::{self, AbandonDataLoss};
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::rules::restore::{
    RestoreConsent, check_restore, forced_bootstrap_for_restore, plan_restore_epoch, uncontrollable_members,
};
use protocol::supervisor::transitions::replace_data::{AbandonOptions, InstallBackupParams};
use protocol::supervisor::transitions::stop::StopReason;
use protocol::types::observation::PeerStatus;

use crate::coordinator::{can_reach_agent, coordinator_fence, unused_operation_id};
use crate::world::{BACKUP_COMMITS, BACKUP_STATE_UUID, ForcedErrandRetry, MemberBitset, SimWorld, SupervisorMutation};
use crate::{OverridableRules, observe};

/// Runs the bootstrap errand on member `i` with the force options that the diagnosis would suggest.
pub fn force_bootstrap(rules: &OverridableRules, world: &mut SimWorld, i: usize) {
    world.may_force = false;
    let (Some(force), mut expiry) = (rules.suggested_forced_bootstrap(world, i), ForcedBootstrapExpiry::default())
    else {
        return;
    };
    expiry.update_and_get_valid_force(force.clone(), &observe::poll_all_members(world, i));
    world.pending_force_retry =
        world.may_retry_force.then(|| ForcedErrandRetry { host: i, force: force.clone(), expiry });
    world.start_errand(i, Some(force));
}

/// Starts the second attempt of a forced bootstrap errand, regardless of how the first one ended.
pub fn retry_forced_bootstrap(world: &mut SimWorld) {
    let Some(ForcedErrandRetry { host, force, mut expiry }) = world.pending_force_retry.take() else { return };
    let statuses = observe::poll_all_members(world, host);
    let still_valid = match world.mutation {
        Some(SupervisorMutation::IgnoreForceExpiry) => Some(force),
        _ => expiry.update_and_get_valid_force(force, &statuses),
    };
    // While a primary component exists, the errand only waits for joiners. It retries if that component fails.
    match (find_primary_components(statuses.iter().filter_map(PeerStatus::observation)), still_valid) {
        (PrimaryComponents::None, still_valid) => world.start_coordinator(host, still_valid),
        (_, still_valid) => {
            world.pending_force_retry = still_valid.map(|force| ForcedErrandRetry { host, force, expiry })
        }
    }
}

/// Runs the check of `galera-ctl rejoin --abandon-data`. Any action can occur before the request is delivered.
pub fn precheck_abandon_data(world: &mut SimWorld, i: usize) {
    let statuses = observe::poll_all_members(world, i);
    let peers = statuses.iter().filter(|peer| peer.member.index as usize != i).filter_map(PeerStatus::observation);
    let own = observe::cached_observation(world, i);
    if join::check_abandon_data(&own, &find_primary_components(peers)).is_ok_and(|loss| loss != AbandonDataLoss::NoData)
    {
        (world.may_abandon, world.pending_abandon) = (false, Some((i, own.position_status.upper_bound())));
    }
}

pub fn deliver_abandon_request(world: &mut SimWorld) {
    let Some((i, expected_position)) = world.pending_abandon.take() else { return };
    let node = &world.nodes[i];
    if let Ok(effects) = world.transitions(i).on_abandon_request(
        observe::supervisor_phase(node),
        &node.position_status,
        expected_position,
        AbandonOptions::default(),
    ) {
        world.execute_effects_and_recover(i, effects);
    }
}

/// Runs `galera-ctl backup restore` on member `i`, accepting all unreachable members as missing.
///
/// Fencing and stopping the members is a single step, because it uses the same requests as a recovery. Installing the
/// backup can be interrupted, and the bootstrap that follows uses an ordinary coordinator.
pub fn restore_backup(rules: &OverridableRules, world: &mut SimWorld, i: usize) {
    let (statuses, local_member) =
        (observe::poll_all_members(world, i), &OverridableRules::cluster_for(world).members[i].name);
    let consent = RestoreConsent { stop_cluster: true, accept_missing: uncontrollable_members(&statuses) };
    let mut fenced: Vec<usize> = world.member_range().filter(|j| can_reach_agent(world, i, *j)).collect();
    if check_restore(&statuses, local_member, &consent, 0).is_err()
        || fenced.iter().any(|j| world.nodes[*j].fence.is_some())
    {
        return;
    }
    // A split brain is excused if the existing primary component is unreachable.
    let reached = fenced.iter().fold(0, |set: MemberBitset, j| set | 1 << j);
    world.operator_caused_split_brain |= world.primary_components().iter().any(|group| group & reached == 0);
    (world.may_restore_backup, world.excluded_from_restore) = (false, Some(!reached));

    let operation_id = unused_operation_id(world);
    fenced.sort_by_key(|j| *j != i);
    for j in &fenced {
        world.nodes[*j].fence = Some(coordinator_fence(operation_id));
        world.stop_server(*j, &StopReason::FenceOwnerRequest(String::new()));
    }
    let stopped_statuses = |world: &SimWorld| -> Vec<PeerStatus> {
        rules
            .distort_statuses(observe::poll_all_members(world, i), FenceCheck::AssumeFenced)
            .into_iter()
            .filter(|status| status.observation().is_some())
            .collect()
    };
    let restored = Position::new(BACKUP_STATE_UUID, BACKUP_COMMITS.len() as u64).unwrap();
    let (history, next) =
        plan_restore_epoch(&stopped_statuses(world), local_member, world.unused_epoch_id(), restored, "");
    let epoch_history = history.with_epoch(next);
    let node = &world.nodes[i];
    let params = InstallBackupParams {
        operation_id,
        epoch_history,
        staged_state_uuid: Some(BACKUP_STATE_UUID),
        last_logged_pid: Some(node.last_run.pid),
    };
    let Ok(effects) =
        world.transitions(i).on_install_backup_request(observe::supervisor_phase(node), params, String::new())
    else {
        return;
    };
    world.execute_effects_and_recover(i, effects);
    // An interrupted restore leaves its fences to expire.
    if world.nodes[i].position_status.position() != Some(restored)
        || world.interruption.is_some_and(|interruption| interruption.triggered)
    {
        return;
    }
    let force = forced_bootstrap_for_restore(
        OverridableRules::cluster_for(world),
        &stopped_statuses(world),
        local_member,
        &consent,
    );
    let force = match world.mutation {
        Some(SupervisorMutation::RestoreAcceptsAnyMissing) => {
            let accept_missing = [force.accept_missing, force.replaced_by_restore].concat();
            ForcedBootstrap { node: force.node, accept_missing, ..ForcedBootstrap::default() }
        }
        _ => force,
    };
    fenced.iter().for_each(|j| world.nodes[*j].fence = None);
    world.start_coordinator(i, Some(force));
}
