//! Executes the commands of the [`protocol::coordinator`] state machine against the members' agents, and feeds the
//! results back.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use diagnostics::member_table;
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::agent_api::coordinator_commands::send_member_command;
use host::agent_api::routes::{self, MaintenanceOverrideBody, ReplicationCheckBody, ReplicationCheckResponse};
use host::random::random_uuid;
use protocol::coordinator::{
    AttemptOutcome, BootstrapAttempt, CommandResult, Coordinator, CoordinatorCommand, CoordinatorContext,
    CoordinatorEvent, CoordinatorMode, CoordinatorOutcome, CoordinatorTimeouts, MemberCommand, PollTargets,
};
use protocol::exit_codes::ProgramExit;
use protocol::timers::FENCE_LEASE;
use protocol::types::cluster_topology::Member;

use super::CoordinatorRuntime;
use super::fence::FenceClient;
use super::output::{describe_member_activity, following_coordinator_message, waiting_for_members_message};
use super::progress::STEP_COUNT;

/// Timeout for each request of the write check.
const WRITE_CHECK_TIMEOUT: Duration = Duration::from_secs(10);
const WRITE_CHECK_RETRY_DELAY: Duration = Duration::from_millis(200);

/// The random operation ID and epoch ID for one bootstrap attempt.
struct AttemptIds {
    operation_id: Uuid,
    epoch_id: Uuid,
}

impl AttemptIds {
    fn generate() -> Result<AttemptIds> {
        Ok(AttemptIds { operation_id: random_uuid()?, epoch_id: random_uuid()? })
    }
}

impl CoordinatorRuntime {
    /// Runs `coordinator` until it has finished. Fails only if no random IDs can be generated.
    pub(super) fn run(&mut self, coordinator: &mut Coordinator) -> Result<CoordinatorOutcome> {
        let (started_at, mut ids) = (Instant::now(), AttemptIds::generate()?);
        loop {
            let command = match coordinator.next_command() {
                Ok(command) => command,
                Err(outcome) => return Ok(outcome.clone()),
            };
            self.report_step(coordinator, &command);
            let result =
                self.execute(coordinator, &command).unwrap_or_else(|e| CommandResult::Refused(format!("{e:#}")));
            self.update_latest_peers(&result);
            match (&command, &result) {
                // Report refusals now: if the coordinator recovers from one, the final message does not mention it.
                (CoordinatorCommand::RenewFences | CoordinatorCommand::Send(..), CommandResult::Refused(reason)) => {
                    self.progress.report(reason)
                }
                (CoordinatorCommand::Unfence(_), _) => ids = AttemptIds::generate()?,
                _ => {}
            }
            let has_polled = matches!(command, CoordinatorCommand::Poll(_));
            let context = CoordinatorContext {
                cluster: &self.cluster,
                timeouts: self.coordinator_timeouts(),
                now: started_at.elapsed(),
                operation_id: ids.operation_id,
                epoch_id: ids.epoch_id,
            };
            for event in coordinator.on_result(result, &context) {
                self.report_event(event);
            }
            if has_polled {
                self.report_waiting(&coordinator.awaited_members());
                std::thread::sleep(coordinator.delay_after_poll());
            }
        }
    }

    fn execute(&mut self, coordinator: &Coordinator, command: &CoordinatorCommand) -> Result<CommandResult> {
        let member = |i: &usize| self.cluster.members.get(*i).context("no such member");
        let attempt = || coordinator.attempt().context("no bootstrap attempt is in progress");
        match command {
            CoordinatorCommand::Poll(PollTargets::All) => return Ok(CommandResult::Polled(self.poll_members())),
            CoordinatorCommand::Poll(PollTargets::Members(members)) => {
                return Ok(CommandResult::Polled(self.client.poll_members(&self.members_at_indexes(members))));
            }
            CoordinatorCommand::GrantMaintenanceOverrides(members, reason) => {
                let (owner, reason) = (self.owner.clone(), (*reason).to_owned());
                let body = MaintenanceOverrideBody { owner, reason, lease_secs: FENCE_LEASE.as_secs() };
                for member in self.members_at_indexes(members) {
                    self.client.send_command(member, routes::MAINTENANCE_OVERRIDE, &body)?;
                }
            }
            CoordinatorCommand::Fence(i) => {
                return Ok(self.fence_client(attempt()?).fence_member(member(i)?));
            }
            CoordinatorCommand::RenewFences => {
                self.fence_client(attempt()?).renew_fences(&self.members_at_indexes(attempt()?.fenced_members()))?
            }
            CoordinatorCommand::RunPreBootstrap(proof) => {
                return Ok(self.save_report_and_run_pre_bootstrap_hooks(coordinator.attempt(), proof));
            }
            CoordinatorCommand::Send(i, message) => {
                send_member_command(&self.client, attempt()?.operation_id(), member(i)?, message)?
            }
            CoordinatorCommand::CheckWrite(members) => {
                check_write_replicates(&self.client, &self.members_at_indexes(members))?
            }
            CoordinatorCommand::Unfence(outcome) => self.unfence(coordinator, attempt()?, *outcome),
        }
        Ok(CommandResult::Done)
    }

    /// Unfences the members of `attempt`, and stores the report of `outcome` on them.
    fn unfence(&mut self, coordinator: &Coordinator, attempt: &BootstrapAttempt, outcome: Option<&AttemptOutcome>) {
        let report = outcome.map(|outcome| self.attempt_report(coordinator, outcome));
        if report.as_ref().is_some_and(|report| report.exit != ProgramExit::Done) {
            self.progress.print_block(&member_table::render_member_table(&self.poll_members()));
        }
        let requested = self.members_at_indexes(attempt.fence_requested_members());
        let mut failed = self.fence_client(attempt).unfence_all(&requested, report.as_ref());
        failed.retain(|name| self.members_at_indexes(attempt.fenced_members()).iter().any(|m| m.name == *name));
        self.still_fenced = failed;
    }

    pub(super) fn fence_client(&self, attempt: &BootstrapAttempt) -> FenceClient<'_> {
        FenceClient { client: &self.client, operation_id: attempt.operation_id(), owner: &self.owner }
    }

    /// Returns the members at the given indexes of the configured member list.
    pub(super) fn members_at_indexes(&self, indexes: &[usize]) -> Vec<&Member> {
        indexes.iter().filter_map(|i| self.cluster.members.get(*i)).collect()
    }

    fn coordinator_timeouts(&self) -> CoordinatorTimeouts {
        let timeouts = &self.timeouts;
        CoordinatorTimeouts {
            stop: timeouts.stop,
            bootstrap_stall: timeouts.bootstrap_stall,
            join_stall: timeouts.join_stall,
        }
    }

    /// Stores the most recent status of each polled member, for use in progress and result messages.
    fn update_latest_peers(&mut self, result: &CommandResult) {
        let CommandResult::Polled(peers) = result else { return };
        for peer in peers {
            match self.latest_peers.iter_mut().find(|known| known.member == peer.member) {
                Some(known) => known.clone_from(peer),
                None => self.latest_peers.push(peer.clone()),
            }
        }
    }

    fn report_step(&mut self, coordinator: &Coordinator, command: &CoordinatorCommand) {
        let (step, message) = match command {
            CoordinatorCommand::Poll(_)
                if coordinator.is_planning() && *coordinator.mode() != CoordinatorMode::AwaitJoiners =>
            {
                return self.progress.set_step(1, "polling all members");
            }
            CoordinatorCommand::Fence(_) => (2, "fencing all reachable members".to_owned()),
            CoordinatorCommand::Send(_, MemberCommand::Stop) => {
                (3, "stopping servers, recovering positions".to_owned())
            }
            CoordinatorCommand::Send(_, MemberCommand::Bootstrap(request)) => {
                self.print_member_table();
                (4, format!("bootstrapping: {}", request.proof))
            }
            CoordinatorCommand::Send(_, MemberCommand::Join) => (5, "joining the others".to_owned()),
            CoordinatorCommand::CheckWrite(_) => (6, "verifying".to_owned()),
            CoordinatorCommand::Unfence(Some(AttemptOutcome::Bootstrapped(_))) => (STEP_COUNT, "done".to_owned()),
            CoordinatorCommand::RunPreBootstrap(_)
            | CoordinatorCommand::GrantMaintenanceOverrides(..)
            | CoordinatorCommand::Unfence(_)
            | CoordinatorCommand::RenewFences
            | CoordinatorCommand::Poll(_)
            | CoordinatorCommand::Send(_, MemberCommand::RecordIntent(_)) => {
                return;
            }
        };
        self.progress.advance_to_step(step, message);
    }

    fn report_event(&mut self, event: CoordinatorEvent) {
        let message = match event {
            CoordinatorEvent::AttemptPlanned => return self.print_member_table(),
            CoordinatorEvent::ForceExpired => {
                return self.progress.print_block(
                    "The cluster may have served clients since your choice, so members may have\n\
                     new commits. This run no longer excludes any member.",
                );
            }
            CoordinatorEvent::Following(other) => following_coordinator_message(&other),
            CoordinatorEvent::Waiting(activity) => format!("waiting: {activity}"),
            CoordinatorEvent::WaitingForDonors(names) => {
                format!("waiting for donors in the primary component: {}", names.join(", "))
            }
            CoordinatorEvent::WaitingForJoiners(names) => {
                format!("a primary component exists; {} will join it automatically", names.join(", "))
            }
            CoordinatorEvent::AttemptFailed { cause, is_last } => {
                let next = if is_last { "polling once more" } else { "starting over" };
                format!("{}; {next}", self.retry_cause_message(&cause))
            }
        };
        self.progress.report(message);
    }

    pub(super) fn print_member_table(&mut self) {
        self.progress.print_block(&member_table::render_member_table(&self.latest_peers));
    }

    fn report_waiting(&mut self, members: &[usize]) {
        if members.is_empty() {
            return;
        }
        let names = self.members_at_indexes(members);
        let activities =
            self.latest_peers.iter().filter(|peer| names.contains(&&peer.member)).map(describe_member_activity);
        self.progress.report_waiting(waiting_for_members_message(activities));
    }
}

/// Verifies replication by writing a token on the first of `members` and reading it on each.
///
/// A failed check is retried. While members are becoming Synced, BOSH hooks on two instances can pick different writers
/// and overwrite each other's token, because all checks share one row.
pub fn check_write_replicates(client: &AgentClient, members: &[&Member]) -> Result<()> {
    const MAX_ATTEMPTS: u32 = 5;
    let mut attempt = 1;
    loop {
        match write_and_read_token(client, members) {
            Err(_) if attempt < MAX_ATTEMPTS => std::thread::sleep(WRITE_CHECK_RETRY_DELAY * attempt),
            last => return last,
        }
        attempt += 1;
    }
}

fn write_and_read_token(client: &AgentClient, members: &[&Member]) -> Result<()> {
    let token = random_uuid()?;
    let writer = members.first().context("no member is Synced")?;
    for (member, write) in std::iter::once((writer, true)).chain(members.iter().map(|m| (m, false))) {
        let response: ReplicationCheckResponse = client.post_with_timeout(
            member,
            routes::WRITE_CHECK,
            &ReplicationCheckBody { token, write },
            WRITE_CHECK_TIMEOUT,
        )?;
        if !response.found {
            bail!("a write on {} is not visible on {}", writer.name, member.name);
        }
    }
    Ok(())
}
