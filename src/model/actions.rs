//! The transitions of the model: faults, which consume the fault budget, and the steps of supervisors, coordinators,
//! the operator and Galera.

use galera::uuid::Uuid;
use protocol::coordinator::{BootstrapAttempt, CommandResult, Coordinator, CoordinatorCommand, MemberCommand};
use protocol::rules::bootstrap::{BootstrapEvidence, FenceCheck, find_automatic_proof};
use protocol::rules::start_decision::NonPrimaryDecision;
use protocol::state::{FailedDdl, MemberState};
use protocol::supervisor::running::startup_watchdog::RestartReason;
use protocol::supervisor::transitions::StartOptions;
use protocol::supervisor::transitions::stop::StopReason;
use protocol::types::observation::StartMode;

use crate::coordinator::{execute_coordinator_command, feed_result_to_coordinator, run_next_coordinator_command};
use crate::world::{
    EffectInterruption, SimCoordinator, SimGrastate, SimNode, SimServerState, SimVmState, SimWorld, member_indices,
    to_bitset,
};
use crate::{OverridableRules, observe, operator};

/// One step of the model. A bare `usize` is a member index, or a coordinator index in the coordinator actions.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ModelAction {
    Commit,
    /// A VM loses power. With `loses_unflushed`, it loses its last commit if another member acknowledged that commit.
    PowerOff {
        member: usize,
        loses_unflushed: bool,
    },
    PowerLoss {
        loses_unflushed: bool,
    },
    /// A DDL statement fails on every member, and a network fault ends the vote. Galera removes the `writer`, which still
    /// commits a transaction that had queued behind the statement, and the standbys too if `removes_all`. Only
    /// used to build a first state.
    InterruptVote {
        writer: usize,
        removes_all: bool,
    },
    BoshStop(usize),
    /// Two members stop simultaneously, so neither sees a view without the other.
    BoshStopBoth(usize, usize),
    Boot(usize),
    /// The member gets a new VM with an empty disk.
    Recreate(usize),
    DeleteGvwstate(usize),
    /// The server gets SIGTERM without its supervisor, as when its VM shuts down.
    Terminate(usize),
    FinishStop(usize),
    Isolate(usize),
    /// The partition between the sides of these two nodes heals.
    Reconnect(usize, usize),
    HealNetwork,
    /// The partition heals for Galera, but not yet for the agents.
    HealGaleraLinkOnly,
    DecideStart(usize),
    RunArbitrator(usize),
    /// A running joiner applies its IST, but is not Joined yet.
    ReceiveIst(usize),
    CompleteTransfer(usize),
    /// No donor can serve this joiner by IST, so an SST starts to overwrite its data.
    FallBackToSst(usize),
    /// The supervisor of a running member without quorum decides what to do.
    DecideNonPrimary(usize),
    AbortStart(usize),
    RecordOrigin(usize),
    ApplyBacklog,
    StepCoordinator(usize),
    CrashCoordinator(usize),
    /// A coordinator's request is lost or, if `delivered`, its reply is lost.
    LoseMessage {
        coordinator: usize,
        delivered: bool,
    },
    ExpireFence(usize),
    /// The operator runs the bootstrap errand on this member.
    RunErrand(usize),
    ForceBootstrap(usize),
    RetryForcedBootstrap,
    /// The operator's `rejoin --abandon-data` runs its check. `DeliverAbandon` delivers the resulting request.
    CheckAbandon(usize),
    DeliverAbandon,
    RestoreBackup(usize),
    /// The operator bootstraps this member's server manually, bypassing its supervisor.
    ManualBootstrap(usize),
    /// A manual bootstrap while no supervisor runs. A client commits, and the server stops or crashes before the
    /// supervisor starts.
    UnsupervisedBootstrap {
        member: usize,
        crashes: bool,
    },
    /// Galera on this member detects that other members were lost.
    DetectMemberLoss(usize),
    /// This coordinator's next poll returns observations from before the fence.
    DeliverStalePoll(usize),
    /// The member's state file becomes corrupt. The flag is true if the previous copy is still readable.
    CorruptState(usize, bool),
    CorruptGvwstate(usize),
    FailAgent(usize),
    RecoverAgent,
    /// The supervisor of a starting member crashes, and its successor adopts the running server.
    RestartSupervisor(usize),
    /// Two actions in such quick succession that no supervisor observes the state between them.
    BackToBack(Box<[ModelAction; 2]>),
    /// `action` is interrupted on `member` after `after_effects` effects: by a power loss if `power_off`, otherwise by
    /// a disk error.
    Interrupted {
        action: Box<ModelAction>,
        member: usize,
        after_effects: u8,
        power_off: bool,
    },
}

/// Appends every action that is possible in `world` to `actions`.
pub fn enabled_actions(world: &SimWorld, actions: &mut Vec<ModelAction>) {
    let up = |i: usize| world.nodes[i].vm == SimVmState::Up;
    let operation_ids: Vec<Uuid> = world.coordinators.iter().filter_map(SimCoordinator::operation_id).collect();
    if world.write_budget > 0 && !world.primary_components().is_empty() {
        actions.push(ModelAction::Commit);
    }
    if world.is_partitioned() {
        actions.push(ModelAction::HealNetwork);
        actions.extend(
            (world.galera_may_heal_first && !world.galera_link_healed).then_some(ModelAction::HealGaleraLinkOnly),
        );
        let sides: Vec<usize> = world.network_sides.iter().map(|side| side.trailing_zeros() as usize).collect();
        let pairs = sides.iter().flat_map(|i| sides.iter().filter(move |j| i < j).map(|j| (*i, *j)));
        actions.extend(pairs.filter(|_| sides.len() > 2).map(|(i, j)| ModelAction::Reconnect(i, j)));
    }
    actions.extend(
        world
            .pending_force_retry
            .iter()
            .filter(|retry| up(retry.host) && world.coordinators.is_empty())
            .map(|_| ModelAction::RetryForcedBootstrap),
    );
    actions.extend(world.pending_abandon.filter(|(i, _)| up(*i)).map(|_| ModelAction::DeliverAbandon));
    if world.failed_agent.is_some() {
        actions.push(ModelAction::RecoverAgent);
    }
    let applies = |n: &SimNode| {
        has_apply_backlog(n)
            && (!n.last_commit_flushed || matches!(n.server, SimServerState::Live { origin_recorded: true, .. }))
    };
    if world.members().any(applies) {
        actions.push(ModelAction::ApplyBacklog);
    }
    actions.extend((0..world.coordinators.len()).map(ModelAction::StepCoordinator));
    let is_polling =
        |index: &usize| matches!(world.coordinators[*index].machine.next_command(), Ok(CoordinatorCommand::Poll(_)));
    let answers_late = (0..world.coordinators.len()).filter(|_| world.stale_answers);
    actions.extend(
        answers_late
            .filter(is_polling)
            .filter(|index| world.coordinators[*index].is_evaluating_proof())
            .map(ModelAction::DeliverStalePoll),
    );
    actions
        .extend(world.arbitrator().map(|i| if up(i) { ModelAction::RunArbitrator(i) } else { ModelAction::Boot(i) }));
    for i in world.member_range() {
        let node = &world.nodes[i];
        match node.server {
            _ if !up(i) => actions.push(ModelAction::Boot(i)),
            SimServerState::Down if node.fence.as_ref().is_none_or(|f| f.start_allowed) => {
                actions.push(ModelAction::DecideStart(i))
            }
            SimServerState::Down => {}
            SimServerState::Stopping(_) => actions.push(ModelAction::FinishStop(i)),
            SimServerState::Joining { has_served, .. } if world.find_donor(i).is_some() => {
                actions.push(ModelAction::CompleteTransfer(i));
                actions.extend(has_served.then_some(ModelAction::ReceiveIst(i)));
            }
            SimServerState::PcRecovering | SimServerState::Joining { .. } => actions.push(ModelAction::AbortStart(i)),
            SimServerState::Live { .. } if node.stale_view.is_some() => actions.push(ModelAction::DetectMemberLoss(i)),
            SimServerState::Live { primary: false, .. } => actions.push(ModelAction::DecideNonPrimary(i)),
            SimServerState::Live { origin_recorded: false, .. } => actions.push(ModelAction::RecordOrigin(i)),
            SimServerState::Live { .. } => {}
        }
        if node.fence.as_ref().is_some_and(|f| !operation_ids.contains(&f.operation_id)) {
            actions.push(ModelAction::ExpireFence(i));
        }
        if world.errand_budget > 0 && up(i) && world.primary_components().is_empty() {
            actions.push(ModelAction::RunErrand(i));
        }
        if world.may_force && up(i) && node.commits.is_some() && world.coordinators.is_empty() {
            actions.push(ModelAction::ForceBootstrap(i));
        }
        actions.extend(
            (world.may_abandon && up(i) && node.server == SimServerState::Down).then_some(ModelAction::CheckAbandon(i)),
        );
        actions.extend((world.may_restore_backup && up(i)).then_some(ModelAction::RestoreBackup(i)));
        let idle = node.server == SimServerState::Down && node.commits.is_some() && node.fence.is_none();
        // Galera would merge a manual bootstrap with a running or starting server, regardless of their data.
        let quiet = world.members().all(|n| n.server == SimServerState::Down)
            && world.coordinators.iter().all(|c| c.bootstrap_sequence().is_none());
        if world.may_bootstrap_manually && (up(i) || node.vm == SimVmState::Stopped) && idle && quiet {
            actions.push(ModelAction::ManualBootstrap(i));
            if !up(i) && world.write_budget > 0 {
                actions.extend([true, false].map(|crashes| ModelAction::UnsupervisedBootstrap { member: i, crashes }));
            }
        }
    }
    if world.fault_budget == 0 {
        return;
    }
    if world.only_interruption_faults {
        return add_interrupted_variants(world, actions);
    }
    if world.network_may_fail && (world.only_partition_faults || !world.is_partitioned()) {
        actions.extend(
            world.node_range().filter(|i| up(*i) && world.network_side_of(*i) != 1 << i).map(ModelAction::Isolate),
        );
    }
    if world.only_partition_faults {
        return;
    }
    actions.extend(
        world.arbitrator().filter(|i| up(*i)).map(|member| ModelAction::PowerOff { member, loses_unflushed: false }),
    );
    if world.member_range().any(up) {
        actions.extend([
            ModelAction::PowerLoss { loses_unflushed: false },
            ModelAction::PowerLoss { loses_unflushed: true },
        ]);
    }
    for (coordinator, simulated) in world.coordinators.iter().enumerate() {
        actions.push(ModelAction::CrashCoordinator(coordinator));
        if matches!(simulated.machine.next_command(), Ok(CoordinatorCommand::Fence(_) | CoordinatorCommand::Send(..))) {
            actions.extend([true, false].map(|delivered| ModelAction::LoseMessage { coordinator, delivered }));
        }
    }
    for i in world.member_range() {
        let node = &world.nodes[i];
        if up(i) {
            actions.extend([ModelAction::PowerOff { member: i, loses_unflushed: false }, ModelAction::BoshStop(i)]);
            if !node.last_commit_flushed {
                actions.push(ModelAction::PowerOff { member: i, loses_unflushed: true });
            }
            actions.extend((world.slow_stops && node.is_primary()).then_some(ModelAction::Terminate(i)));
            if world.agents_may_fail && world.failed_agent.is_none() {
                actions.push(ModelAction::FailAgent(i));
            }
            if world.agents_may_fail
                && matches!(
                    node.server,
                    SimServerState::PcRecovering | SimServerState::Joining { has_served: false, .. }
                )
            {
                actions.push(ModelAction::RestartSupervisor(i));
            }
            if matches!(node.server, SimServerState::Joining { .. }) {
                actions.push(ModelAction::PowerOff { member: i, loses_unflushed: true });
                if node.last_run.is_ist && !node.accepts_sql() {
                    actions.push(ModelAction::FallBackToSst(i));
                }
            }
        } else {
            actions.push(ModelAction::Recreate(i));
            if node.saved_view.is_some() {
                actions.push(ModelAction::DeleteGvwstate(i));
                actions.extend(world.files_may_corrupt.then_some(ModelAction::CorruptGvwstate(i)));
            }
            if world.files_may_corrupt && node.member_state.read_error().is_none() {
                actions.extend([true, false].map(|has_previous_copy| ModelAction::CorruptState(i, has_previous_copy)));
            }
        }
        if node.fence.as_ref().is_some_and(|f| operation_ids.contains(&f.operation_id)) {
            actions.push(ModelAction::ExpireFence(i));
        }
    }
    if world.effects_may_be_interrupted {
        add_interrupted_variants(world, actions);
    }
    if world.back_to_back_faults && world.fault_budget > 1 {
        let is_power_off =
            |action: &ModelAction| matches!(action, ModelAction::PowerOff { .. } | ModelAction::PowerLoss { .. });
        let changes_a_view = |action: &ModelAction| {
            is_power_off(action)
                || matches!(action, ModelAction::BoshStop(_) | ModelAction::Isolate(_) | ModelAction::DecideStart(_))
        };
        let up: Vec<usize> = world.member_range().filter(|i| up(*i)).collect();
        let mut pairs: Vec<ModelAction> = up
            .iter()
            .flat_map(|i| up.iter().filter(move |j| i < j).map(|j| ModelAction::BoshStopBoth(*i, *j)))
            .collect();
        for first in actions.iter().filter(|action| changes_a_view(action)) {
            let second = actions.iter().filter(|second| is_power_off(second) && *second != first);
            pairs.extend(second.map(|second| ModelAction::BackToBack(Box::new([first.clone(), second.clone()]))));
        }
        actions.extend(pairs);
    }
}

/// Adds a variant of each action in `actions` for every point at which it can be interrupted.
fn add_interrupted_variants(world: &SimWorld, actions: &mut Vec<ModelAction>) {
    let interrupted: Vec<ModelAction> = actions
        .iter()
        .filter_map(|action| Some((action, acting_member_and_max_effects(world, action)?)))
        .flat_map(interruptions_of)
        .collect();
    actions.extend(interrupted);
}

/// Returns the member whose disk `action` writes to and an upper bound on its effects; `None` if the action is not
/// interruptible.
fn acting_member_and_max_effects(world: &SimWorld, action: &ModelAction) -> Option<(usize, u8)> {
    match action {
        ModelAction::DecideStart(i) => Some((*i, 6)),
        ModelAction::StepCoordinator(index) => match world.coordinators[*index].machine.next_command() {
            Ok(CoordinatorCommand::Send(i, MemberCommand::Bootstrap(..))) => Some((i, 8)),
            Ok(CoordinatorCommand::Send(i, MemberCommand::Stop)) => Some((i, 3)),
            _ => None,
        },
        ModelAction::Boot(i) | ModelAction::AbortStart(i) | ModelAction::BoshStop(i) => Some((*i, 3)),
        ModelAction::RecordOrigin(i) => Some((*i, 1)),
        ModelAction::DeliverAbandon => world.pending_abandon.map(|(i, _)| (i, 2)),
        ModelAction::RestoreBackup(i) => Some((*i, 8)),
        _ => None,
    }
}

fn interruptions_of((action, (member, effects)): (&ModelAction, (usize, u8))) -> impl Iterator<Item = ModelAction> {
    // Disk errors are injected only while a member prepares to start. A power loss can occur in any action.
    let starts = matches!(
        action,
        ModelAction::DecideStart(_)
            | ModelAction::StepCoordinator(_)
            | ModelAction::DeliverAbandon
            | ModelAction::RestoreBackup(_)
    );
    let power_off_options = if starts { &[true, false][..] } else { &[true] };
    (0..=effects).flat_map(|after| power_off_options.iter().map(move |power_off| (after, *power_off))).map(
        move |(after_effects, power_off)| ModelAction::Interrupted {
            action: Box::new(action.clone()),
            member,
            after_effects,
            power_off,
        },
    )
}

/// Returns whether a member of a primary component has an unflushed commit or lacks a checkpoint for its view.
fn has_apply_backlog(node: &SimNode) -> bool {
    let checkpointed =
        node.member_state.last_view.apply_checkpoint.map(|c| c.view) == node.saved_view.as_ref().map(|v| v.id());
    matches!(node.server, SimServerState::Live { primary: true, .. }) && !(node.last_commit_flushed && checkpointed)
}

fn bootstrap_manually(world: &mut SimWorld, i: usize) {
    world.may_bootstrap_manually = false;
    record_operator_accepted_loss(world, i, &[]);
    // A manual bootstrap bypasses the protocol. The only remaining guarantee is that no data gets overwritten.
    world.operator_caused_split_brain = true;
    let node = &mut world.nodes[i];
    // Even if `gvwstate.dat` supplies the gcomm UUID, Galera changes its incarnation number, which the model omits.
    node.member_state.origin.recorded_gcomm_uuid = Some(Uuid::NIL);
    (node.vm, node.grastate.has_state_uuid, node.grastate.safe_to_bootstrap) = (SimVmState::Up, true, true);
    let position = node.data_position();
    let options = StartOptions {
        mode: StartMode::Bootstrap,
        position,
        group_name: None,
        donors: Vec::new(),
        datadir_fingerprint: None,
    };
    world.start_server(i, &options);
}

fn spend_fault(world: &mut SimWorld) {
    world.fault_budget = world.fault_budget.saturating_sub(1);
}

/// Applies `action`, then lets each running supervisor probe its server.
pub fn apply_action_and_probe_servers(rules: &OverridableRules, world: &mut SimWorld, action: &ModelAction) {
    if let ModelAction::Interrupted { action, member, after_effects, power_off: power } = action {
        let before = world.clone();
        world.interruption =
            Some(EffectInterruption { member: *member, effects_remaining: *after_effects, triggered: false });
        apply_action(rules, world, action);
        if !world.interruption.take().is_some_and(|interruption| interruption.triggered) {
            *world = before;
            return;
        }
        spend_fault(world);
        if *power {
            power_off_vm(world, *member, false);
        } else {
            world.recover_position(*member);
        }
    } else {
        apply_action(rules, world, action);
    }
    let may_retry_force = world.pending_force_retry.is_some()
        || world.errands_retry && world.coordinators.iter().any(|c| c.machine.forced_bootstrap().is_some());
    world.primary_since_force |= may_retry_force && world.operator_intervened && !world.primary_components().is_empty();
    for i in world.member_range() {
        if world.nodes[i].vm == SimVmState::Up && world.nodes[i].stale_view.is_none() {
            world.probe_server(i);
        }
        world.nodes[i].canonicalize_pids();
    }
}

fn apply_action(rules: &OverridableRules, world: &mut SimWorld, action: &ModelAction) {
    match *action {
        ModelAction::BackToBack(ref actions) => actions.iter().for_each(|action| apply_action(rules, world, action)),
        ModelAction::Commit => commit_write(world),
        ModelAction::PowerOff { member, loses_unflushed } => {
            spend_fault(world);
            power_off_vm(world, member, loses_unflushed);
        }
        ModelAction::PowerLoss { loses_unflushed } => {
            spend_fault(world);
            world.power_lost = true;
            // All members fail simultaneously, so no intermediate view forms.
            for node in &mut world.nodes {
                node.group.has_quorum = false;
                if let SimServerState::Live { primary, .. } = &mut node.server {
                    *primary = false;
                }
            }
            world
                .node_range()
                .filter(|i| world.nodes[*i].vm == SimVmState::Up)
                .collect::<Vec<_>>()
                .into_iter()
                .for_each(|i| power_off_vm(world, i, loses_unflushed));
        }
        ModelAction::InterruptVote { writer, removes_all } => {
            spend_fault(world);
            interrupt_vote(world, writer, removes_all);
        }
        ModelAction::BoshStop(i) => {
            spend_fault(world);
            world.coordinators.retain(|c| c.host != i);
            world.stop_server(i, &StopReason::Leave(String::new()));
            world.nodes[i].vm = SimVmState::Stopped;
        }
        ModelAction::BoshStopBoth(i, j) => {
            let view = world.nodes[j].saved_view.clone();
            apply_action(rules, world, &ModelAction::BoshStop(i));
            world.nodes[j].saved_view = view;
            apply_action(rules, world, &ModelAction::BoshStop(j));
        }
        ModelAction::Boot(i) => {
            world.nodes[i].vm = SimVmState::Up;
            if !world.is_arbitrator(i) {
                world.recover_position(i);
            }
        }
        ModelAction::Recreate(i) => {
            spend_fault(world);
            let node = &mut world.nodes[i];
            world.disk_lost |= node.commits.is_some();
            (node.commits, node.saved_view, node.member_state, node.fence) = (None, None, MemberState::default(), None);
            (node.grastate, node.last_run, node.partial_sst, node.previous_member_state) =
                (SimGrastate::default(), Default::default(), false, None);
            node.gvwstate_corrupt = false;
            if world.members().all(|n| n.commits.is_none()) {
                // The last copy of the data is gone, and with it all evidence that the commits existed.
                world.acknowledged_commits.clear();
            }
        }
        ModelAction::DeleteGvwstate(i) => {
            spend_fault(world);
            world.nodes[i].saved_view = None;
            // If a member is empty, the saved view was the only evidence of what that member had.
            let is_one_empty = world.members().any(|n| n.commits.is_none());
            world.disk_lost |= is_one_empty;
        }
        ModelAction::CorruptGvwstate(i) => {
            apply_action(rules, world, &ModelAction::DeleteGvwstate(i));
            world.nodes[i].gvwstate_corrupt = true;
        }
        ModelAction::Terminate(i) => {
            spend_fault(world);
            world.terminate_server(i);
        }
        ModelAction::FinishStop(i) => world.finish_stop(i),
        ModelAction::Reconnect(i, j) => {
            world.set_network_side(world.network_side_of(i) | world.network_side_of(j));
            world.on_network_change();
        }
        ModelAction::Isolate(i) => {
            spend_fault(world);
            world.set_network_side(1 << i);
            if world.partitions_are_partial {
                world.split_into_single_members(i);
            }
            world.on_network_change();
        }
        ModelAction::HealGaleraLinkOnly => {
            world.galera_link_healed = true;
            world.on_network_change();
        }
        ModelAction::HealNetwork => {
            world.set_network_side(to_bitset(world.node_range()));
            world.on_network_change();
        }
        ModelAction::DecideStart(i) => {
            let (decision, peers) = rules.start_decision(world, i);
            world.auto_started_in_maintenance |= world.maintenance_on && !decision.is_noop();
            let effects = world.transitions(i).on_start_decision(&decision, &world.start_inputs(i), &peers);
            world.execute_effects_and_recover(i, effects);
        }
        ModelAction::RunArbitrator(i) => world.run_arbitrator(i),
        ModelAction::ReceiveIst(i) => {
            world.find_donor(i).into_iter().for_each(|donor| world.copy_data_from_donor(donor, i))
        }
        ModelAction::CompleteTransfer(i) => world.complete_transfer(i),
        ModelAction::FallBackToSst(i) => {
            spend_fault(world);
            let node = &mut world.nodes[i];
            (node.last_run.is_ist, node.last_run.is_sst) = (false, true);
            (node.commits, node.partial_sst) = (Some(Vec::new()), true);
        }
        ModelAction::DecideNonPrimary(i) => {
            let (decision, peers) = rules.non_primary_decision(world, i);
            world.auto_started_in_maintenance |=
                world.maintenance_on && !matches!(decision, NonPrimaryDecision::Wait(_));
            let effects = world.transitions(i).on_non_primary_decision(&decision, &peers);
            world.execute_effects(i, effects);
        }
        // The model has no clock, so a start can be aborted at any time. The reason does not matter.
        ModelAction::AbortStart(i) => world.stop_server(i, &StopReason::Aborted(RestartReason::NoPrimaryToJoin)),
        ModelAction::RecordOrigin(i) => world.record_epoch_history_after_sync(i),
        ModelAction::ApplyBacklog => {
            let lagging: Vec<usize> = world.member_range().filter(|i| has_apply_backlog(&world.nodes[*i])).collect();
            for i in lagging {
                world.nodes[i].last_commit_flushed = true;
                // A member that has recorded its component's origin also records each later view of that component.
                if matches!(world.nodes[i].server, SimServerState::Live { origin_recorded: true, .. }) {
                    world.record_epoch_history_after_sync(i);
                }
            }
        }
        ModelAction::StepCoordinator(index) => run_next_coordinator_command(rules, world, index),
        ModelAction::CrashCoordinator(index) => {
            spend_fault(world);
            world.coordinators.remove(index);
        }
        // The coordinator aborts and releases the fences that it knows about.
        ModelAction::LoseMessage { coordinator: index, delivered } => {
            spend_fault(world);
            let coordinator = world.coordinators[index].clone();
            if delivered && let Ok(command) = coordinator.machine.next_command() {
                execute_coordinator_command(rules, world, &coordinator, &command);
            }
            feed_result_to_coordinator(rules, world, &coordinator, CommandResult::Refused(String::new()));
        }
        ModelAction::ExpireFence(i) => {
            if world
                .coordinators
                .iter()
                .any(|c| world.nodes[i].fence.as_ref().is_some_and(|f| Some(f.operation_id) == c.operation_id()))
            {
                spend_fault(world);
            }
            world.nodes[i].fence = None;
        }
        ModelAction::RunErrand(i) => {
            world.errand_budget -= 1;
            world.start_errand(i, None);
        }
        ModelAction::ForceBootstrap(i) => operator::force_bootstrap(rules, world, i),
        ModelAction::RetryForcedBootstrap => operator::retry_forced_bootstrap(world),
        ModelAction::CheckAbandon(i) => operator::precheck_abandon_data(world, i),
        ModelAction::DeliverAbandon => operator::deliver_abandon_request(world),
        ModelAction::RestoreBackup(i) => operator::restore_backup(rules, world, i),
        ModelAction::ManualBootstrap(i) => bootstrap_manually(world, i),
        ModelAction::UnsupervisedBootstrap { member: i, crashes } => {
            bootstrap_manually(world, i);
            commit_write(world);
            if crashes || !world.stop_server_gracefully(i) {
                world.crash_server(i, false);
            }
            world.nodes[i].vm = SimVmState::Stopped;
        }
        ModelAction::DetectMemberLoss(i) => world.nodes[i].stale_view = None,
        ModelAction::DeliverStalePoll(index) => {
            let coordinator = world.coordinators[index].clone();
            let before = SimWorld { nodes: coordinator.nodes_before_fence.clone(), ..world.clone() };
            feed_result_to_coordinator(
                rules,
                world,
                &coordinator,
                CommandResult::Polled(rules.coordinator_poll(&before, &coordinator)),
            );
            let operation_id = coordinator.operation_id().unwrap();
            let bootstraps = world
                .coordinators
                .iter()
                .any(|other| other.operation_id() == Some(operation_id) && other.bootstrap_sequence().is_some());
            let was_fenced =
                |i: &usize| before.nodes[*i].fence.as_ref().is_some_and(|fence| fence.operation_id == operation_id);
            world.decided_on_unfenced_data |= bootstraps && !coordinator.fenced_members().iter().all(was_fenced);
        }
        ModelAction::CorruptState(i, has_previous_copy) => {
            spend_fault(world);
            let node = &mut world.nodes[i];
            let before = std::mem::replace(&mut node.member_state, MemberState::unreadable(String::new()));
            node.previous_member_state = has_previous_copy.then_some(before);
        }
        ModelAction::FailAgent(i) => {
            spend_fault(world);
            world.failed_agent = Some(i);
        }
        ModelAction::RestartSupervisor(i) => {
            spend_fault(world);
            world.coordinators.retain(|coordinator| coordinator.host != i);
            let node = &world.nodes[i];
            let from =
                node.member_state.join.pending.as_ref().map_or(node.data_position(), |joining| joining.start_position);
            world.nodes[i].pc_recovery_baseline =
                world.transitions(i).pc_recovery_baseline_on_adopt(from, node.server != SimServerState::PcRecovering);
        }
        ModelAction::RecoverAgent => world.failed_agent = None,
        ModelAction::Interrupted { .. } => {}
    }
    if !rules.fence_before_bootstrap {
        // Weakened rule: the coordinator skips fencing and bootstraps immediately.
        for index in 0..world.coordinators.len() {
            let coordinator = world.coordinators[index].clone();
            if let Ok(CoordinatorCommand::Fence(_)) = coordinator.machine.next_command() {
                let cluster = OverridableRules::cluster_for(world);
                let statuses = rules
                    .distort_statuses(observe::poll_all_members(world, coordinator.host), FenceCheck::AssumeFenced);
                let unfenced =
                    find_automatic_proof(&BootstrapEvidence::new(cluster, &statuses, FenceCheck::AssumeFenced))
                        .ok()
                        .and_then(|proof| {
                            let member = cluster.members.iter().position(|m| m.name == proof.member())?;
                            let (operation_id, epoch_id) = (coordinator.operation_id()?, world.unused_epoch_id());
                            BootstrapAttempt::from_proof(operation_id, proof, &[member], cluster, epoch_id)
                        });
                world.coordinators[index].machine =
                    unfenced.map_or(coordinator.machine, Coordinator::for_single_attempt);
            }
        }
    }
}

/// Returns whether healthy, connected members can make progress.
///
/// Waiting is legitimate after an operator's intervention or a lost disk, in maintenance mode, and while a VM is down,
/// a member is isolated or a fence has not expired.
pub fn is_deadlock_free(rules: &OverridableRules, world: &SimWorld) -> bool {
    // If no member reached a checkpoint in the newest view, there is no bound on what an empty member had.
    let is_checkpointed = |n: &SimNode| n.member_state.last_view.apply_checkpoint.map(|c| c.view) == world.newest_view;
    let is_empty_member_unbounded = world.members().any(|n| n.commits.is_none())
        && world.newest_view.is_some()
        && !world.members().any(is_checkpointed);
    let primary = !world.primary_components().is_empty();
    let excused = world.operator_intervened
        || world.failed_agent.is_some()
        || world.members().any(|n| has_apply_backlog(n) && !n.last_commit_flushed || n.stale_view.is_some())
        // Checkpoints matter for a bootstrap, but not for a join.
        || !primary && is_empty_member_unbounded
        // An unreadable state file blocks any bootstrap until the operator decides.
        || world.nodes.iter().any(|n| n.member_state.read_error().is_some())
        || world.maintenance_on
        || world.disk_lost
        || world.is_partitioned()
        || world.arbitrator().is_some_and(|i| is_arbitrator_busy(world, i))
        || !world.coordinators.is_empty()
        || world.members().any(|n| {
            let recording_origin = matches!(n.server, SimServerState::Live { primary: true, origin_recorded: false, .. });
            let progresses = matches!(n.server, SimServerState::PcRecovering | SimServerState::Joining { .. } | SimServerState::Stopping(_));
            n.vm != SimVmState::Up || n.fence.is_some() || progresses || recording_origin || n.member_state.pending_epoch().is_some()
        });
    if excused {
        return true;
    }
    let mut outside_primary =
        world.member_range().filter(|i| !matches!(world.nodes[*i].server, SimServerState::Live { primary: true, .. }));
    let progresses = |i: usize| match world.nodes[i].server {
        SimServerState::Live { .. } => !matches!(rules.non_primary_decision(world, i).0, NonPrimaryDecision::Wait(_)),
        _ => !rules.start_decision(world, i).0.is_noop(),
    };
    if primary { outside_primary.all(progresses) } else { outside_primary.any(progresses) }
}

/// Returns whether the arbitrator on node `i` is about to start or stop `garbd`.
fn is_arbitrator_busy(world: &SimWorld, i: usize) -> bool {
    let mut after = world.clone();
    after.run_arbitrator(i);
    world.nodes[i].vm == SimVmState::Up && after.nodes[i].server != world.nodes[i].server
}

fn commit_write(world: &mut SimWorld) {
    let Some(members) = world.primary_components().first().copied() else { return };
    world.write_budget -= 1;
    let id = world.next_commit_id;
    world.next_commit_id += 1;
    world.acknowledged_commits.push(id);
    let serving: Vec<usize> = member_indices(members).filter(|i| world.nodes[*i].is_primary()).collect();
    for (index, i) in serving.into_iter().enumerate() {
        let is_arbitrator = world.is_arbitrator(i);
        let node = &mut world.nodes[i];
        node.commits.get_or_insert_default().push(id);
        // Only the member that acknowledged the commit has flushed it.
        node.last_commit_flushed = index == 0 || is_arbitrator;
    }
}

fn interrupt_vote(world: &mut SimWorld, writer: usize, removes_all: bool) {
    let (statement, queued) = (world.next_commit_id, world.next_commit_id + 1);
    world.next_commit_id += 2;
    world.acknowledged_commits.push(queued);
    world.split_into_single_members(writer);
    for i in world.node_range() {
        let is_removed = !world.is_arbitrator(i) && (removes_all || i == writer);
        let node = &mut world.nodes[i];
        let commits = node.commits.get_or_insert_default();
        commits.push(statement);
        let ddl = FailedDdl { seqno: commits.len() as u64, error: None };
        // A standby applies nothing more once it has been removed.
        commits.extend((i == writer || !is_removed).then_some(queued));
        node.last_commit_flushed = true;
        if is_removed {
            world.update_state(i, |state| state.mark_ddl_failed(ddl));
            world.stop_server_gracefully(i);
            world.nodes[i].grastate = SimGrastate::default();
            world.recover_position(i);
        }
    }
    world.merge_components();
}

fn power_off_vm(world: &mut SimWorld, i: usize, loses_unflushed: bool) {
    world.coordinators.retain(|c| c.host != i);
    world.crash_server(i, loses_unflushed);
    world.nodes[i].vm = SimVmState::Off;
}

/// Records that the operator bootstraps from member `i`, accepting the loss of commits that only the `accepted` members
/// have.
pub fn record_operator_accepted_loss(world: &mut SimWorld, i: usize, accepted: &[String]) {
    if world.primary_since_force {
        return;
    }
    world.operator_intervened = true;
    // An excluded majority does not learn of the bootstrap, and may form its own primary component.
    let named = |j: usize| accepted.contains(&format!("mysql/{j}"));
    let is_left_out = |j: usize| world.excluded_from_restore.map_or(named(j), |missing| missing & 1 << j != 0);
    let left_out = world.member_range().filter(|j| is_left_out(*j) && world.nodes[*j].commits.is_some());
    let majority = 2 * left_out.count() > world.member_range().len();
    world.operator_caused_split_brain |= majority;
    let kept = world.nodes[i].commits.clone().unwrap_or_default();
    let discarded: Vec<u8> = world.acknowledged_commits.iter().filter(|c| !kept.contains(c)).copied().collect();
    let has = |j: usize, c: &u8| world.nodes[j].commits.as_ref().is_some_and(|d| d.contains(c));
    let unnamed = |c: &u8| world.member_range().any(|j| j != i && has(j, c) && !named(j));
    // A backup restore discards the data of all members, named or not.
    world.unnamed_data_discarded |=
        !accepted.is_empty() && world.excluded_from_restore.is_none() && discarded.iter().any(unnamed);
    world.acknowledged_commits.retain(|c| kept.contains(c));
}
