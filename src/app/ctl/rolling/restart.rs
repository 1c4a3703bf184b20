//! `restart`: `mariadbd` of each member, one after the other.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Args;
use host::agent_api::client::AgentClient;
use host::agent_api::{commands, proxy_drain};
use host::config::MemberConfig;
use host::say;
use protocol::coordinator::{FENCE_LEASE, MemberCommand};
use protocol::exit::ProgramExit;
use protocol::rules::switchover::agreed_writer_index;
use protocol::types::observation::PeerStatus;

use super::output::RollingMessage;
use super::{POLL_INTERVAL, RollingMemberOperation};
use crate::ctl::switchover::{DrainGraceArgs, poll_members, print_refusal};

/// How all members are restarted.
#[derive(Debug, Clone, Copy, Args)]
pub struct RollingRestartArgs {
    /// Check the cluster and show the order; change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    grace: DrainGraceArgs,
}

impl RollingRestartArgs {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let mut operations = config
            .cluster
            .members
            .iter()
            .map(|m| RollingMemberOperation::new(m, config))
            .collect::<Result<Vec<_>>>()?;
        let peers = poll_members(config);
        if let Err(blocker) = operations.iter().try_for_each(|operation| operation.check_preconditions(&peers)) {
            return Ok(print_refusal(&blocker));
        }
        // The writer last, so that its clients move once.
        let writer = agreed_writer_index(&proxy_drain::fetch_proxy_statuses(
            &AgentClient::from_config(config),
            config.self_and_peers()?.0,
        )?);
        operations.sort_by_key(|operation| writer == Ok(Some(operation.member.index)));
        let mut remaining: Vec<String> = operations.iter().map(|operation| operation.member.name.clone()).collect();
        say!("{}", RollingMessage::RestartOrder(&remaining));
        if self.dry_run {
            return Ok(ProgramExit::Done);
        }
        for operation in &operations {
            remaining.retain(|name| *name != operation.member.name);
            // Once it is released it starts by itself, by the rule for joining.
            let result = operation
                .run_fenced_and_drained(self.grace, |_| stop_member(operation))
                .and_then(|()| operation.wait_until_healthy());
            result.with_context(|| RollingMessage::RestartAborted(&operation.member.name, &remaining).to_string())?;
        }
        say!("{}", RollingMessage::AllRestarted);
        Ok(ProgramExit::Done)
    }
}

fn stop_member(operation: &RollingMemberOperation) -> Result<()> {
    let (started_at, name) = (Instant::now(), &operation.member.name);
    say!("{}", RollingMessage::Stopping(name));
    commands::send_member_command(&operation.client, operation.operation_id, operation.member, &MemberCommand::Stop)?;
    while !operation
        .client
        .poll_members(&[operation.member])
        .iter()
        .filter_map(PeerStatus::observation)
        .any(|observation| observation.process.is_none())
    {
        ensure!(
            started_at.elapsed() < operation.config.timeouts.stop + FENCE_LEASE,
            "{}",
            RollingMessage::StopTimedOut(name)
        );
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
