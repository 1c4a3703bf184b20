//! `galera-ctl switchover`, and the draining of clients that other planned work shares with it.

use std::fmt::Display;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use host::agent_api::client::AgentClient;
use host::agent_api::switchover::{ClientDrain, confirm_writer, is_writer};
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::{find_member, parse_duration};
use protocol::exit_codes::ProgramExit;
use protocol::rules::switchover::{self, SwitchoverRefused};
use protocol::types::cluster_topology::Member;
use protocol::types::observation::PeerStatus;

/// The `--wait` option of the subcommands that drain clients.
#[derive(Debug, Clone, Copy, Args)]
pub struct DrainGraceArgs {
    /// How long to wait for running transactions to finish; defaults to the drain.grace property
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    wait: Option<Duration>,
}

impl DrainGraceArgs {
    /// Runs `work` while `member` is not the writer. If it is, it hands over the role to `successor` first.
    pub(super) fn with_clients_drained<T>(
        self,
        config: &MemberConfig,
        member: &Member,
        successor: Option<&Member>,
        work: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        let grace = self.wait.unwrap_or(config.timeouts.drain_grace);
        ClientDrain { config, member, successor, grace }.run(|message| print_line!("{message}"), work)
    }
}

/// Arguments of `galera-ctl switchover`.
#[derive(Debug, Clone, Args)]
pub struct SwitchoverArgs {
    /// The new writer; defaults to the first other healthy member
    member: Option<String>,
    /// Confirm that MEMBER has the correct data, although it differs from other members
    #[arg(long, requires = "member")]
    accept_differences: bool,
    #[command(flatten)]
    grace: DrainGraceArgs,
}

impl SwitchoverArgs {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let SwitchoverArgs { member: to, accept_differences, grace } = self;
        let to = to.map(|typed| find_member(&config.cluster, &typed)).transpose()?.map(|member| member.name.as_str());
        let peers = poll_members(config);
        let (from, to) = match resolve_old_and_new_writer(config, to, accept_differences, &peers) {
            Ok(writers) => writers,
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        if from.is_none() {
            confirm_writer(config, to)?;
        }
        let Some(from) = from.filter(|from| *from != to) else {
            print_line!("The writer is {}.", to.name);
            return Ok(ProgramExit::Done);
        };
        grace.with_clients_drained(config, from, Some(to), || {
            ensure!(
                is_writer(config, to),
                "{} did not become the writer. It lagged, or another switchover ran",
                to.name
            );
            Ok(ProgramExit::Done)
        })
    }
}

/// Returns the current writer and the switchover target. Only a confirmed target needs no current writer.
fn resolve_old_and_new_writer<'a>(
    config: &MemberConfig,
    to: Option<&str>,
    is_confirmed: bool,
    peers: &'a [PeerStatus],
) -> Result<(Option<&'a Member>, &'a Member), SwitchoverRefused> {
    if !config.single_writer {
        return Err(SwitchoverRefused::NoProxy);
    }
    let Some(from) = switchover::current_writer(peers) else {
        let to = switchover::check_switchover_target(to.ok_or(SwitchoverRefused::NoWriter)?, is_confirmed, peers)?;
        return if is_confirmed { Ok((None, to)) } else { Err(SwitchoverRefused::NoWriter) };
    };
    if peers.iter().any(|peer| peer.member == *from && peer.observation().is_none()) {
        return Err(SwitchoverRefused::Unreachable(from.name.clone()));
    }
    let name = match to {
        Some(name) => name,
        None => &switchover::choose_switchover_target(&from.name, peers)?.name,
    };
    Ok((Some(from), switchover::check_switchover_target(name, is_confirmed, peers)?))
}

pub(super) fn poll_members(config: &MemberConfig) -> Vec<PeerStatus> {
    AgentClient::from_config(config).poll_members(&config.cluster.members.iter().collect::<Vec<_>>())
}

pub(super) fn print_refusal(reason: &impl Display) -> ProgramExit {
    print_line!("{}", terminal::refusal_message(reason));
    ProgramExit::Refused
}
