//! `galera-ctl switchover`, and the draining of clients that other planned work shares with it.

use std::fmt::Display;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use host::agent_api::client::AgentClient;
use host::agent_api::switchover::{ClientDrain, is_writer};
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::{find_member, parse_duration};
use protocol::exit_codes::ProgramExit;
use protocol::rules::switchover::{self, OtherColumns, SwitchoverRefused, find_observation};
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
    #[command(flatten)]
    grace: DrainGraceArgs,
}

impl SwitchoverArgs {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let SwitchoverArgs { member: to, grace } = self;
        to.as_deref().map(|name| find_member(&config.cluster, name)).transpose()?;
        let peers = poll_members(config);
        let (from, to) = match resolve_old_and_new_writer(config, to.as_deref(), &peers) {
            Ok(writers) => writers,
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        if from == to {
            print_line!("The writer is {}.", to.name);
            return Ok(ProgramExit::Done);
        }
        let observations = find_observation(&to.name, &peers).zip(find_observation(&from.name, &peers));
        if let Some(obstacle) = observations.and_then(|(to, from)| OtherColumns::find(to, from)) {
            let warning = format!(
                "Warning: {obstacle}. Applications may read wrong rows there, and new rows will be wrong on the members that differ from it."
            );
            print_line!("{}", terminal::wrap_indented("", &warning));
        }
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

/// Returns the current writer and the switchover target.
fn resolve_old_and_new_writer<'a>(
    config: &MemberConfig,
    to: Option<&str>,
    peers: &'a [PeerStatus],
) -> Result<(&'a Member, &'a Member), SwitchoverRefused> {
    if !config.single_writer {
        return Err(SwitchoverRefused::NoProxy);
    }
    let from = switchover::current_writer(peers).ok_or(SwitchoverRefused::NoWriter)?;
    if peers.iter().any(|peer| peer.member == *from && peer.observation().is_none()) {
        return Err(SwitchoverRefused::Unreachable(from.name.clone()));
    }
    // The best other member may still have a worse data rank than the writer.
    let name = match to {
        Some(name) => name,
        None => &switchover::choose_switchover_target(&from.name, peers)?.name,
    };
    Ok((from, switchover::check_switchover_target(name, peers)?))
}

pub(super) fn poll_members(config: &MemberConfig) -> Vec<PeerStatus> {
    AgentClient::from_config(config).poll_members(&config.cluster.members.iter().collect::<Vec<_>>())
}

pub(super) fn print_refusal(reason: &impl Display) -> ProgramExit {
    print_line!("{}", terminal::refusal_message(reason));
    ProgramExit::Refused
}
