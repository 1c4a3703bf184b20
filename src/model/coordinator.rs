//! Whoever recovers the cluster in the model: production's [`Leading`], whose deeds are carried out here, one a step.

use std::time::Duration;

use galera::uuid::Uuid;
use protocol::coordinator::{
    CommandResult, Coordinator, CoordinatorCommand, CoordinatorContext, CoordinatorIdentity, CoordinatorTimeouts,
    FENCE_RENEWAL_INTERVAL, MemberCommand,
};
use protocol::rules::bootstrap::{BootstrapMethod, ForcedBootstrap};
use protocol::supervisor::transitions::requests::RequestContext;
use protocol::supervisor::transitions::{Effect, StartOptions, Transitions};
use protocol::types::fence::{Fence, FenceRefused, RequestedStartMode, grant_fence, renew_fence};
use protocol::types::position_status::{PositionSource, PositionStatus};

use crate::actions::record_operator_decision;
use crate::world::{
    MemberBitset, SimCoordinator, SimNode, SimServerState, SimVmState, SimWorld, member_indices, node_gcomm_uuid,
};
use crate::{ModelRules, observe};

/// An order that nobody has, nor remembers.
pub fn unused_operation_id(world: &SimWorld) -> Uuid {
    let references = |node: &SimNode, operation_id: Uuid| {
        let mut joint_bootstraps =
            node.member_state.bootstrap_intents.iter().filter_map(|a| a.joint_bootstrap.as_ref());
        let promoted_by = node.promotion.is_some_and(|promotion| promotion.operation_id == operation_id);
        promoted_by
            || node.fence.as_ref().is_some_and(|h| h.operation_id == operation_id)
            || joint_bootstraps.any(|joint| joint.operation_id == operation_id)
    };
    let known = |operation_id: &Uuid| {
        world.coordinators.iter().any(|l| l.machine.operation_id() == *operation_id)
            || world.nodes.iter().any(|n| references(n, *operation_id))
    };
    (1000..).map(Uuid::from_u128).find(|operation_id| !known(operation_id)).unwrap()
}

impl SimWorld {
    /// A member, or an errand on it, begins to bring the cluster back.
    pub fn start_coordinator(&mut self, host: usize, force: Option<ForcedBootstrap>) {
        let to_fence: Vec<usize> = self.member_range().filter(|j| can_reach(self, host, *j)).collect();
        let machine = Coordinator::new(unused_operation_id(self), force, &to_fence);
        let machine = if self.joint_bootstrap_disabled { machine.without_joint_bootstrap() } else { machine };
        let nodes_before_fence = if self.stale_answers { self.nodes.clone() } else { Vec::new() };
        self.coordinators.push(SimCoordinator { host, machine, clock: Duration::ZERO, nodes_before_fence });
    }
}

pub fn can_reach(world: &SimWorld, host: usize, i: usize) -> bool {
    world.is_agent_reachable(host, i) && world.nodes[i].vm == SimVmState::Up
}

/// The leader's next message, or its next look.
pub fn step_coordinator(rules: &ModelRules, world: &mut SimWorld, index: usize) {
    let coordinator = world.coordinators[index].clone();
    let Ok(command) = coordinator.machine.next_command() else { return };
    let result = execute_coordinator_command(rules, world, &coordinator, &command);
    advance_coordinator(rules, world, &coordinator, result);
}

/// How long a leader waits is of no matter here, but that it looks after its holds and orders meanwhile, and does not
/// wait for ever.
const TIMEOUTS: CoordinatorTimeouts =
    CoordinatorTimeouts { stop: LONG_TIMEOUT, bootstrap_stall: LONG_TIMEOUT, join_stall: LONG_TIMEOUT };
const LONG_TIMEOUT: Duration = Duration::from_secs(600);

/// What follows for the leader, up to the next thing that may come too late, or see something else.
pub fn advance_coordinator(
    rules: &ModelRules,
    world: &mut SimWorld,
    coordinator: &SimCoordinator,
    mut result: CommandResult,
) {
    let cluster = ModelRules::cluster_for(world);
    let Some(index) =
        world.coordinators.iter().position(|l| l.machine.operation_id() == coordinator.machine.operation_id())
    else {
        // Its own VM is off since.
        return;
    };
    // Nobody waits for a member of that name.
    let is_free = |name: &Uuid| {
        let knows = |node: &SimNode| {
            node.gcomm_uuid.is_same_member(*name)
                || node.saved_view.as_ref().is_some_and(|view| view.contains_member(*name))
        };
        !world.nodes.iter().any(|node| knows(node))
    };
    let free = |i: usize| (0..).map(|n| node_gcomm_uuid(i + 8 * n)).find(is_free).unwrap();
    let uuids: Vec<Uuid> = world.member_range().map(free).collect();
    let (mut machine, mut now, mut idle_rounds) = (coordinator.machine.clone(), coordinator.clock, 0);
    loop {
        let before = machine.clone();
        machine.result(
            result.clone(),
            &CoordinatorContext {
                cluster,
                timeouts: TIMEOUTS,
                now,
                epoch_stamp: world.epoch_stamp(),
                gcomm_uuids: &uuids,
            },
        );
        if machine == before {
            if machine.awaited_members().iter().any(|i| can_make_progress(rules, world, *i)) {
                break;
            }
            // It waits for members of whom none gets any further.
            assert!(idle_rounds < 2, "it waits for ever: {machine:?}");
            let unpromoted = |i: &usize| {
                world.nodes[*i].promotion.is_some_and(|promotion| promotion.operation_id == machine.operation_id())
            };
            world.promotion_never_retried |= machine.awaited_members().iter().any(unpromoted);
            now += if idle_rounds == 0 { FENCE_RENEWAL_INTERVAL } else { LONG_TIMEOUT };
            idle_rounds += 1;
            continue;
        }
        idle_rounds = 0;
        if let (None, Some(step), Some(_)) =
            (before.bootstrap_sequence(), machine.bootstrap_sequence(), machine.forced_bootstrap())
        {
            // One that lives where nobody can look is nobody's fault; one whose ports are open is seen, whatever its
            // agent does.
            let is_unreachable =
                |group: &MemberBitset| member_indices(*group).all(|j| !world.are_connected(step.bootstrap_member(), j));
            world.operator_caused_split_brain |=
                !world.primary_since_force && world.primary_components().iter().any(is_unreachable);
        }
        result = match machine.next_command() {
            Ok(
                command @ (CoordinatorCommand::RunPreBootstrap(_)
                | CoordinatorCommand::RenewFences
                | CoordinatorCommand::CheckWrite(_)),
            ) => execute_coordinator_command(rules, world, coordinator, &command),
            Ok(CoordinatorCommand::Poll(_)) if !machine.is_evaluating_proof() => {
                CommandResult::Polled(rules.coordinator_poll(world, coordinator))
            }
            Ok(_) => break,
            Err(_) => return release_fences(world, index, machine.fence_requested_members()),
        };
    }
    (world.coordinators[index].machine, world.coordinators[index].clock) = (machine, now);
}

/// Whether this member gets any further by itself, under its hold.
fn can_make_progress(rules: &ModelRules, world: &SimWorld, i: usize) -> bool {
    let node = &world.nodes[i];
    match node.server {
        _ if node.vm != SimVmState::Up || node.stale_view.is_some() => true,
        // Whoever it waits for is there, or does not come.
        SimServerState::PcRecovering => false,
        SimServerState::Joining { .. } | SimServerState::Live { primary: true, origin_recorded: false, .. } => true,
        SimServerState::Live { primary: true, .. } => false,
        SimServerState::Live { .. } => node.is_being_promoted() || world.next_promotion_command(i).is_some(),
        SimServerState::Down => {
            let (decision, _) = rules.start_decision(world, i);
            !decision.is_noop() && decision.is_allowed_by_fence(node.fence.is_some())
        }
    }
}

/// What comes of what a leader does.
pub fn execute_coordinator_command(
    rules: &ModelRules,
    world: &mut SimWorld,
    coordinator: &SimCoordinator,
    command: &CoordinatorCommand,
) -> CommandResult {
    let done = match command {
        CoordinatorCommand::Fence(i) => return request_fence(world, coordinator, *i, grant_fence),
        CoordinatorCommand::RenewFences => {
            coordinator
                .machine
                .fenced_members()
                .iter()
                .filter(|i| request_fence(world, coordinator, **i, renew_fence) != CommandResult::Done)
                .count()
                == 0
        }
        CoordinatorCommand::Poll(_) => return CommandResult::Polled(rules.coordinator_poll(world, coordinator)),
        CoordinatorCommand::Send(i, message) => {
            can_reach(world, coordinator.host, *i) && deliver_message(rules, world, coordinator, *i, message)
        }
        CoordinatorCommand::RunPreBootstrap(_) | CoordinatorCommand::CheckWrite(_) => true,
    };
    if done { CommandResult::Done } else { CommandResult::Refused(String::new()) }
}

/// What a leader asks for.
pub fn coordinator_fence(operation_id: Uuid) -> Fence {
    Fence {
        operation_id,
        owner: String::new(),
        is_coordinator: true,
        reason: String::new(),
        ttl_secs: 30,
        bootstrap_consumed: false,
        start_allowed: false,
    }
}

fn request_fence(
    world: &mut SimWorld,
    coordinator: &SimCoordinator,
    i: usize,
    grant: fn(Option<&Fence>, Fence) -> Result<Fence, FenceRefused>,
) -> CommandResult {
    match grant(world.nodes[i].fence.as_ref(), coordinator_fence(coordinator.machine.operation_id())) {
        _ if !can_reach(world, coordinator.host, i) => CommandResult::Refused(String::new()),
        Err(FenceRefused::FencedByOther(fence)) => {
            CommandResult::FencedByOther(CoordinatorIdentity { operation_id: fence.operation_id, owner: fence.owner })
        }
        Err(reason) => CommandResult::Refused(reason.to_string()),
        Ok(fence) => {
            world.nodes[i].fence = Some(fence);
            CommandResult::Done
        }
    }
}

/// A message arrives, however late: whether it is obeyed.
fn deliver_message(
    rules: &ModelRules,
    world: &mut SimWorld,
    coordinator: &SimCoordinator,
    i: usize,
    message: &MemberCommand,
) -> bool {
    let operation_id = coordinator.machine.operation_id();
    let (node, inputs) = (&world.nodes[i], world.start_inputs(i));
    let position_status = match node.data_position() {
        Some(position) if node.is_live() => PositionStatus::Known { position, source: PositionSource::LiveSql },
        _ => node.position_status.clone(),
    };
    let context = RequestContext {
        operation_id,
        phase: observe::supervisor_phase(node),
        server_running: node.server != SimServerState::Down,
        is_non_primary: matches!(node.server, SimServerState::Live { primary: false, .. }),
        position_status: &position_status,
        awaiting_joint_view: node.is_awaiting_joint_view(),
        blocking_maintenance: None,
    };
    let transitions = world.transitions(i);
    let transitions =
        Transitions { fence: (rules.effective_fence)(transitions.fence.as_ref(), operation_id), ..transitions };
    let start = |start, request| transitions.on_start_request(&context, start, request, &inputs, String::new());
    let result = match message {
        MemberCommand::Stop => transitions.on_stop_request(&context, false),
        MemberCommand::StopIfNonPrimary => transitions.on_stop_request(&context, true),
        MemberCommand::RecordIntent(intent) => transitions.on_bootstrap_intent(operation_id, intent),
        MemberCommand::Join => start(RequestedStartMode::Join, None),
        MemberCommand::Bootstrap(BootstrapMethod::Promote, request) => {
            start(RequestedStartMode::Promote, Some(request))
        }
        MemberCommand::Bootstrap(BootstrapMethod::Bootstrap, request) => {
            start(RequestedStartMode::Bootstrap, Some(request))
        }
    };
    let Ok(effects) = result else { return false };
    if let (MemberCommand::Bootstrap(_, request), Some(force)) = (message, coordinator.machine.forced_bootstrap()) {
        // Members that begin together have begun nothing before they have found each other.
        match request.joint_bootstrap {
            Some(_) => world.pending_joint_force = Some((i, force.accept_missing.clone())),
            None => record_operator_decision(world, i, &force.accept_missing),
        }
    }
    let own_group = |effect| match effect {
        Effect::StartServer(options) if !rules.new_group_on_force => {
            Effect::StartServer(StartOptions { group_name: None, ..options })
        }
        other => other,
    };
    world.execute_effects_and_recover(i, effects.into_iter().map(own_group).collect());
    true
}

/// Gives back what can be reached; the rest ends by itself.
fn release_fences(world: &mut SimWorld, index: usize, fenced: &[usize]) {
    let coordinator = world.coordinators.remove(index);
    for i in fenced {
        let ours = world.nodes[*i].fence.as_ref().is_some_and(|h| h.operation_id == coordinator.machine.operation_id());
        if ours && can_reach(world, coordinator.host, *i) {
            world.nodes[*i].fence = None;
        }
    }
}
