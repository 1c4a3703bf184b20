//! Simulated coordinator: drives the production [`Coordinator`] and executes one of its commands per model step.

use std::time::Duration;

use galera::uuid::Uuid;
use protocol::coordinator::{
    BootstrapAttempt, BootstrapSequence, CommandResult, Coordinator, CoordinatorCommand, CoordinatorContext,
    CoordinatorIdentity, CoordinatorMode, CoordinatorTimeouts, MemberCommand,
};
use protocol::rules::bootstrap::ForcedBootstrap;
use protocol::supervisor::transitions::Transitions;
use protocol::supervisor::transitions::fence_owner_requests::RequestContext;
use protocol::timers::FENCE_RENEWAL_INTERVAL;
use protocol::types::fence::{Fence, FenceRefused, RequestedStartMode, grant_fence, renew_fence};

use crate::actions::record_operator_accepted_loss;
use crate::world::{MemberBitset, SimCoordinator, SimNode, SimServerState, SimVmState, SimWorld, member_indices};
use crate::{OverridableRules, observe};

/// Returns an operation ID that no member or coordinator refers to.
pub fn unused_operation_id(world: &SimWorld) -> Uuid {
    let references = |node: &SimNode, id: Uuid| node.fence.as_ref().is_some_and(|fence| fence.operation_id == id);
    let known = |operation_id: &Uuid| {
        world.coordinators.iter().any(|c| c.operation_id() == Some(*operation_id))
            || world.nodes.iter().any(|n| references(n, *operation_id))
    };
    (1000..).map(Uuid::from_u128).find(|operation_id| !known(operation_id)).unwrap()
}

impl SimCoordinator {
    /// Returns the ID of the attempt in progress.
    pub fn operation_id(&self) -> Option<Uuid> {
        self.machine.attempt().map(BootstrapAttempt::operation_id)
    }

    pub fn fenced_members(&self) -> &[usize] {
        self.machine.attempt().map_or(&[], BootstrapAttempt::fenced_members)
    }

    pub fn bootstrap_sequence(&self) -> Option<&BootstrapSequence> {
        self.machine.attempt()?.bootstrap_sequence()
    }

    pub fn is_evaluating_proof(&self) -> bool {
        self.machine.attempt().is_some_and(BootstrapAttempt::is_evaluating_proof)
    }
}

impl SimWorld {
    /// Starts the bootstrap errand on the VM of member `host`. It has its retry loop only if `errands_retry` is set.
    pub fn start_errand(&mut self, host: usize, force: Option<ForcedBootstrap>) {
        if !self.errands_retry {
            return self.start_coordinator(host, force);
        }
        let machine = Coordinator::new(CoordinatorMode::Operator { during_maintenance: false }, force);
        self.coordinators.push(SimCoordinator { host, machine, clock: Duration::ZERO, nodes_before_fence: Vec::new() });
    }

    /// Starts a coordinator that makes one attempt, on the VM of member `host`.
    pub fn start_coordinator(&mut self, host: usize, force: Option<ForcedBootstrap>) {
        let to_fence: Vec<usize> = self.member_range().filter(|j| can_reach_agent(self, host, *j)).collect();
        let attempt = BootstrapAttempt::new(unused_operation_id(self), force, &to_fence);
        let machine = Coordinator::for_single_attempt(attempt);
        let nodes_before_fence = if self.stale_answers { self.nodes.clone() } else { Vec::new() };
        self.coordinators.push(SimCoordinator { host, machine, clock: Duration::ZERO, nodes_before_fence });
    }
}

pub fn can_reach_agent(world: &SimWorld, host: usize, i: usize) -> bool {
    world.is_agent_reachable(host, i) && world.nodes[i].vm == SimVmState::Up
}

/// Executes the next request or poll of coordinator `index`.
pub fn run_next_coordinator_command(rules: &OverridableRules, world: &mut SimWorld, index: usize) {
    let coordinator = world.coordinators[index].clone();
    let Ok(command) = coordinator.machine.next_command() else { return };
    let result = execute_coordinator_command(rules, world, &coordinator, &command);
    feed_result_to_coordinator(rules, world, &coordinator, result);
}

/// Coordinator timeouts. The values are arbitrary: they only have to be finite and long enough for the coordinator to
/// renew its fences and repeat its requests while it waits.
const TIMEOUTS: CoordinatorTimeouts =
    CoordinatorTimeouts { stop: LONG_TIMEOUT, bootstrap_stall: LONG_TIMEOUT, join_stall: LONG_TIMEOUT };
const LONG_TIMEOUT: Duration = Duration::from_secs(600);

/// Passes `result` to the coordinator and runs it up to the next command whose timing can affect the outcome.
pub fn feed_result_to_coordinator(
    rules: &OverridableRules,
    world: &mut SimWorld,
    coordinator: &SimCoordinator,
    mut result: CommandResult,
) {
    let cluster = OverridableRules::cluster_for(world);
    let Some(index) = world.coordinators.iter().position(|c| c == coordinator) else {
        // The coordinator's own VM went down in the meantime.
        return;
    };
    let operation_id = coordinator.operation_id().unwrap_or_else(|| unused_operation_id(world));
    let (mut machine, mut now, mut idle_rounds) = (coordinator.machine.clone(), coordinator.clock, 0);
    loop {
        let before = machine.clone();
        machine.on_result(
            result.clone(),
            &CoordinatorContext { cluster, timeouts: TIMEOUTS, now, operation_id, epoch_id: world.unused_epoch_id() },
        );
        if machine == before {
            let awaited =
                if machine.is_planning() { world.member_range().collect() } else { machine.awaited_members() };
            // A follower waits for fences, which are released or expire in other steps.
            let is_following = machine.attempt().is_none() && awaited.is_empty();
            if is_following || awaited.iter().any(|i| can_make_progress(rules, world, *i)) {
                break;
            }
            // None of the awaited members can make progress, so advance the clock.
            assert!(idle_rounds < 2, "the coordinator never times out: {machine:?}");
            now += if idle_rounds == 0 { FENCE_RENEWAL_INTERVAL } else { LONG_TIMEOUT };
            idle_rounds += 1;
            continue;
        }
        idle_rounds = 0;
        let [old_sequence, sequence] = [&before, &machine].map(|m| m.attempt()?.bootstrap_sequence());
        if let (None, Some(step), Some(_)) = (old_sequence, sequence, machine.forced_bootstrap()) {
            // A split brain is excused only if the existing primary component is unreachable. A member with open ports
            // is detectable even if its agent has failed.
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
            Ok(CoordinatorCommand::Unfence(_)) => {
                release_fences(world, coordinator.host, machine.attempt().unwrap());
                CommandResult::Done
            }
            Ok(CoordinatorCommand::Poll(_))
                if machine.attempt().is_some_and(|attempt| !attempt.is_evaluating_proof()) =>
            {
                CommandResult::Polled(rules.coordinator_poll(world, coordinator))
            }
            Ok(_) => break,
            Err(_) => return drop(world.coordinators.remove(index)),
        };
    }
    (world.coordinators[index].machine, world.coordinators[index].clock) = (machine, now);
}

/// Returns whether member `i` can make progress without a further command from the coordinator.
fn can_make_progress(rules: &OverridableRules, world: &SimWorld, i: usize) -> bool {
    let node = &world.nodes[i];
    match node.server {
        _ if node.vm != SimVmState::Up || node.stale_view.is_some() => true,
        // PC recovery either completed when the server started, or waits for a member that will not come.
        SimServerState::PcRecovering => false,
        SimServerState::Joining { .. } | SimServerState::Stopping(_) => true,
        SimServerState::Live { primary: true, origin_recorded: false, .. } => true,
        SimServerState::Live { .. } => false,
        SimServerState::Down => {
            let (decision, _) = rules.start_decision(world, i);
            !decision.is_noop() && decision.is_allowed_by_fence(node.fence.is_some())
        }
    }
}

pub fn execute_coordinator_command(
    rules: &OverridableRules,
    world: &mut SimWorld,
    coordinator: &SimCoordinator,
    command: &CoordinatorCommand,
) -> CommandResult {
    let done = match command {
        CoordinatorCommand::Fence(i) => return request_fence(world, coordinator, *i, grant_fence),
        CoordinatorCommand::RenewFences => {
            coordinator
                .fenced_members()
                .iter()
                .filter(|i| request_fence(world, coordinator, **i, renew_fence) != CommandResult::Done)
                .count()
                == 0
        }
        CoordinatorCommand::Poll(_) => return CommandResult::Polled(rules.coordinator_poll(world, coordinator)),
        CoordinatorCommand::Send(i, message) => {
            can_reach_agent(world, coordinator.host, *i) && deliver_message(rules, world, coordinator, *i, message)
        }
        CoordinatorCommand::RunPreBootstrap(_) | CoordinatorCommand::CheckWrite(_) => true,
        CoordinatorCommand::GrantMaintenanceOverrides(..) | CoordinatorCommand::Unfence(_) => {
            unreachable!("{command:?}")
        }
    };
    if done { CommandResult::Done } else { CommandResult::Refused(String::new()) }
}

/// Returns the fence that a simulated coordinator requests.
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
    match grant(world.nodes[i].fence.as_ref(), coordinator_fence(coordinator.operation_id().unwrap())) {
        _ if !can_reach_agent(world, coordinator.host, i) => CommandResult::Refused(String::new()),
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

/// Delivers a possibly delayed command to member `i`. Returns whether the member accepted it.
fn deliver_message(
    rules: &OverridableRules,
    world: &mut SimWorld,
    coordinator: &SimCoordinator,
    i: usize,
    message: &MemberCommand,
) -> bool {
    let operation_id = coordinator.operation_id().unwrap();
    let (node, inputs) = (&world.nodes[i], world.start_inputs(i));
    let context = RequestContext {
        operation_id,
        phase: observe::supervisor_phase(node),
        server_running: !matches!(node.server, SimServerState::Down | SimServerState::Stopping(_)),
        position_status: &node.position_status,
        blocking_maintenance: None,
    };
    let transitions = world.transitions(i);
    let transitions =
        Transitions { fence: (rules.effective_fence)(transitions.fence.as_ref(), operation_id), ..transitions };
    let start = |start, request| transitions.on_start_request(&context, start, request, &inputs, String::new());
    let result = match message {
        MemberCommand::Stop => transitions.on_stop_request(&context),
        MemberCommand::RecordIntent(intent) => transitions.on_bootstrap_intent(operation_id, intent),
        MemberCommand::Join => start(RequestedStartMode::Join, None),
        MemberCommand::Bootstrap(request) => start(RequestedStartMode::Bootstrap, Some(request)),
    };
    let Ok(effects) = result else { return false };
    if let (MemberCommand::Bootstrap(_), Some(force)) = (message, coordinator.machine.forced_bootstrap()) {
        record_operator_accepted_loss(world, i, &force.accept_missing);
    }
    world.execute_effects_and_recover(i, effects);
    true
}

/// Releases the fences of `attempt` on the members that `host` can reach. The other fences expire later.
fn release_fences(world: &mut SimWorld, host: usize, attempt: &BootstrapAttempt) {
    for i in attempt.fence_requested_members() {
        let ours = world.nodes[*i].fence.as_ref().is_some_and(|f| f.operation_id == attempt.operation_id());
        if ours && can_reach_agent(world, host, *i) {
            world.nodes[*i].fence = None;
        }
    }
}
