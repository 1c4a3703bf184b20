//! Runs one bootstrap attempt: executes the commands of the [`protocol::coordinator`] state machine against the
//! members' agents, and feeds the results back.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::agent_api::coordinator_commands::send_member_command;
use host::agent_api::routes::{self, ReplicationCheckBody, ReplicationCheckResponse};
use host::log;
use host::random::random_uuid;
use protocol::coordinator::{
    CommandResult, Coordinator, CoordinatorCommand, CoordinatorContext, CoordinatorTimeouts, MemberCommand, PollTargets,
};
use protocol::member_table;
use protocol::rules::bootstrap::BootstrapMethod;
use protocol::supervisor::transitions::EpochStamp;
use protocol::types::cluster_topology::Member;

use super::fence::FenceClient;
use super::output::{describe_member_activity, waiting_for_members_message};
use super::{AttemptOutcome, CoordinatorRuntime, FENCING_MESSAGE};

/// Delay between polls while the coordinator waits for members.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Timeout for each request of the write check.
const WRITE_CHECK_TIMEOUT: Duration = Duration::from_secs(10);

impl CoordinatorRuntime {
    /// Coordinates one bootstrap attempt among the `reachable` members, and unfences them afterwards whatever the
    /// outcome. If `is_retry` is set, an earlier attempt failed and no joint bootstrap is tried.
    pub(super) fn coordinate(&mut self, reachable: &[Member], is_retry: bool) -> Result<AttemptOutcome> {
        let is_reachable = |i: &usize| self.cluster.members.get(*i).is_some_and(|m| reachable.contains(m));
        let indexes: Vec<usize> = (0..self.cluster.members.len()).filter(is_reachable).collect();
        let coordinator = Coordinator::new(random_uuid()?, self.force.clone(), &indexes);
        let mut coordinator = if is_retry { coordinator.without_joint_bootstrap() } else { coordinator };
        let (cluster, timeouts, epoch_id) = (self.cluster.clone(), self.coordinator_timeouts(), random_uuid()?);
        let uuids =
            cluster.members.iter().map(|_| Ok(random_uuid()?.without_incarnation())).collect::<Result<Vec<Uuid>>>()?;
        let started_at = Instant::now();
        let context = || {
            let stamp = EpochStamp { epoch_id, created_at: log::now_rfc3339() };
            CoordinatorContext {
                cluster: &cluster,
                timeouts,
                now: started_at.elapsed(),
                epoch_stamp: stamp,
                gcomm_uuids: &uuids,
            }
        };
        loop {
            let command = match coordinator.next_command() {
                Ok(command) => command,
                Err(outcome) => {
                    let outcome = outcome.clone();
                    return Ok(self.unfence_and_finish_attempt(&coordinator, outcome));
                }
            };
            self.report_step(&coordinator, &command);
            let polled = matches!(command, CoordinatorCommand::Poll(_));
            let result = self.execute(&coordinator, &command);
            self.update_latest_peers(&result);
            // Report refusals now: if the coordinator recovers from one, the final message does not mention it.
            if let (CoordinatorCommand::RenewFences | CoordinatorCommand::Send(..), CommandResult::Refused(reason)) =
                (&command, &result)
            {
                self.progress.report(reason);
            }
            let joint_was_intact = coordinator.joint_abort_reason().is_none();
            coordinator.on_result(result, &context());
            if let Some(reason) = coordinator.joint_abort_reason().filter(|_| joint_was_intact) {
                let reason = self.member_formatter().joint_bootstrap_failure_message(reason);
                self.progress.report(format!("{reason}; stopping the members and bootstrapping only one"));
            }
            let awaited = coordinator.awaited_members();
            if polled && !awaited.is_empty() {
                self.report_waiting(&awaited);
                std::thread::sleep(POLL_INTERVAL);
            }
        }
    }

    fn execute(&mut self, coordinator: &Coordinator, command: &CoordinatorCommand) -> CommandResult {
        let member = |i: &usize| self.cluster.members.get(*i).context("no such member");
        let done = match command {
            CoordinatorCommand::Fence(i) => {
                return member(i)
                    .map_or_else(error_to_refusal, |member| self.fence_client(coordinator).fence_member(member));
            }
            CoordinatorCommand::RunPreBootstrap(proof) => {
                return self.save_report_and_run_pre_bootstrap_hooks(coordinator, proof);
            }
            CoordinatorCommand::RenewFences => {
                self.fence_client(coordinator).renew_fences(&self.members_at_indexes(coordinator.fenced_members()))
            }
            CoordinatorCommand::CheckWrite(members) => {
                check_write_replicates(&self.client, &self.members_at_indexes(members))
            }
            CoordinatorCommand::Send(i, message) => {
                member(i).and_then(|to| send_member_command(&self.client, coordinator.operation_id(), to, message))
            }
            CoordinatorCommand::Poll(PollTargets::All) => return CommandResult::Polled(self.poll_members()),
            CoordinatorCommand::Poll(PollTargets::Members(members)) => {
                return CommandResult::Polled(self.client.poll_members(&self.members_at_indexes(members)));
            }
        };
        done.map_or_else(error_to_refusal, |()| CommandResult::Done)
    }

    pub(super) fn fence_client(&self, coordinator: &Coordinator) -> FenceClient<'_> {
        let run_by_operator = self.journal.is_none();
        FenceClient {
            client: &self.client,
            operation_id: coordinator.operation_id(),
            owner: &self.owner,
            run_by_operator,
        }
    }

    /// Returns the members at the given indexes of the configured member list.
    pub(super) fn members_at_indexes(&self, indexes: &[usize]) -> Vec<&Member> {
        indexes.iter().filter_map(|i| self.cluster.members.get(*i)).collect()
    }

    pub(super) fn coordinator_timeouts(&self) -> CoordinatorTimeouts {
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
            CoordinatorCommand::Fence(_) => (2, FENCING_MESSAGE.to_owned()),
            CoordinatorCommand::Send(_, MemberCommand::Stop) => {
                (3, "stopping servers, recovering positions".to_owned())
            }
            CoordinatorCommand::Send(_, MemberCommand::Bootstrap(method, request)) => {
                self.progress.print_block(&member_table::render_member_table(&self.latest_peers));
                let action = if *method == BootstrapMethod::Promote { "promoting in place" } else { "bootstrapping" };
                (4, format!("{action}: {}", request.proof))
            }
            // In a joint bootstrap the other members start early, and wait for the bootstrap member.
            CoordinatorCommand::Send(_, MemberCommand::Join) if coordinator.bootstrap_sequence().is_some() => return,
            CoordinatorCommand::Send(_, MemberCommand::Join) => (5, "joining the others".to_owned()),
            CoordinatorCommand::CheckWrite(_) => (6, "verifying".to_owned()),
            CoordinatorCommand::RunPreBootstrap(_)
            | CoordinatorCommand::RenewFences
            | CoordinatorCommand::Poll(_)
            | CoordinatorCommand::Send(_, MemberCommand::RecordIntent(_) | MemberCommand::StopIfNonPrimary) => {
                return;
            }
        };
        self.progress.advance_to_step(step, message);
    }

    fn report_waiting(&mut self, members: &[usize]) {
        let names = self.members_at_indexes(members);
        let activities =
            self.latest_peers.iter().filter(|peer| names.contains(&&peer.member)).map(describe_member_activity);
        self.progress.report_waiting(waiting_for_members_message(activities));
    }
}

fn error_to_refusal(e: anyhow::Error) -> CommandResult {
    CommandResult::Refused(format!("{e:#}"))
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
            Err(_) if attempt < MAX_ATTEMPTS => std::thread::sleep(POLL_INTERVAL * attempt),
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
