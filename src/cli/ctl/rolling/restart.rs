//! `galera-ctl restart`: a rolling restart of `mariadbd` on all members, or on one.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Args;
use host::agent_api::coordinator_commands;
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::find_member;
use protocol::coordinator::MemberCommand;
use protocol::exit_codes::ProgramExit;
use protocol::format::format_names;
use protocol::rules::switchover::current_writer;
use protocol::timers::FENCE_LEASE;
use protocol::types::observation::PeerStatus;

use super::{POLL_INTERVAL, RollingMemberOperation};
use crate::ctl::switchover::{DrainGraceArgs, poll_members, print_refusal};

/// Options of `galera-ctl restart`.
#[derive(Debug, Clone, Args)]
pub struct RollingRestartArgs {
    /// The member to restart; defaults to all members
    member: Option<String>,
    /// Check the cluster and show the restart order, without restarting anything
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    grace: DrainGraceArgs,
}

impl RollingRestartArgs {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let only = self.member.as_deref().map(|name| find_member(&config.cluster, name)).transpose()?;
        let mut operations = config
            .cluster
            .members
            .iter()
            .filter(|member| only.is_none_or(|only| only == *member))
            .map(|m| RollingMemberOperation::new(m, config))
            .collect::<Result<Vec<_>>>()?;
        let peers = poll_members(config);
        if let Err(blocker) = operations.iter().try_for_each(|operation| operation.check_preconditions(&peers)) {
            return Ok(print_refusal(&blocker));
        }
        // Restart the writer last, so that its clients move only once.
        operations.sort_by_key(|operation| current_writer(&peers) == Some(operation.member));
        let mut remaining: Vec<String> = operations.iter().map(|operation| operation.member.name.clone()).collect();
        print_line!("Restart order: {}.", format_names(&remaining));
        if self.dry_run {
            return Ok(ProgramExit::Done);
        }
        for (number, operation) in (1..).zip(&operations) {
            print_line!("[{number}/{}] Restarting {}.", operations.len(), operation.member.name);
            remaining.retain(|name| *name != operation.member.name);
            // Once the fence is released, the supervisor restarts mariadbd under the normal join rule.
            let result = operation
                .run_fenced_and_drained(self.grace, || stop_member(operation))
                .and_then(|()| operation.wait_until_healthy());
            result.with_context(|| restart_aborted_message(&operation.member.name, &remaining))?;
        }
        match only {
            Some(member) => print_line!("{} was restarted.", member.name),
            None => print_line!("All members were restarted."),
        }
        Ok(ProgramExit::Done)
    }
}

fn restart_aborted_message(member: &str, remaining: &[String]) -> String {
    match remaining {
        [] => format!("rolling restart aborted at {member}, the last member"),
        _ => format!("rolling restart aborted at {member} (not restarted: {})", format_names(remaining)),
    }
}

pub(super) fn stop_member(operation: &RollingMemberOperation) -> Result<()> {
    let (started_at, name) = (Instant::now(), &operation.member.name);
    print_line!("Stopping {name}.");
    coordinator_commands::send_member_command(
        &operation.client,
        operation.operation_id,
        operation.member,
        &MemberCommand::Stop,
    )?;
    while !operation
        .client
        .poll_members(&[operation.member])
        .iter()
        .filter_map(PeerStatus::observation)
        .any(|observation| observation.process.is_none())
    {
        ensure!(
            started_at.elapsed() < operation.config.timeouts.stop + FENCE_LEASE,
            "{name} did not stop in time. Read galera-start.log there"
        );
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
