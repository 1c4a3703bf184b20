//! `galera-ctl switchover`, and the draining of clients that other planned work shares with it.

use std::fmt::Display;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use host::agent_api::client::AgentClient;
use host::agent_api::proxy_drain::{
    drain_finished_message, drain_started_message, wait_for_proxies_and_close_sessions, wait_for_proxies_until,
    wait_for_proxy_statuses, wait_for_successor, with_members_draining,
};
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::{find_member, parse_duration};
use protocol::exit_codes::ProgramExit;
use protocol::rules::switchover::{self, ProxyStatus, SwitchoverRefused};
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
    /// Closes the sessions of a draining member as they become idle.
    pub(super) fn drain_clients(self, config: &MemberConfig, member: &Member) -> Result<()> {
        wait_for_successor(config, member, None, |message| print_line!("{message}"))?;
        print_line!("{}", drain_started_message(&member.name));
        let active_sessions = wait_for_proxies_and_close_sessions(
            &AgentClient::from_config(config),
            member,
            self.wait.unwrap_or(config.timeouts.drain_grace),
        )?;
        print_line!("{}", drain_finished_message(active_sessions));
        Ok(())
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
        let (client, peers) = (AgentClient::from_config(config), poll_members(config));
        let (from, to) = match resolve_old_and_new_writer(
            &wait_for_proxy_statuses(&client, config.self_and_peers()?.0)?,
            to.as_deref(),
            &peers,
        ) {
            Ok(writers) => writers,
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        if from != Some(to) {
            if let Some(from) = from {
                wait_for_successor(config, from, Some(to), |message| print_line!("{message}"))?;
            }
            // Proxies can pick any member that is not draining, so drain all other candidates before the old writer.
            let reachable = peers.iter().filter(|peer| peer.observation().is_some()).map(|peer| &peer.member);
            let others: Vec<&Member> = reachable.filter(|m| *m != to && Some(*m) != from).collect();
            with_members_draining(&client, &others, || {
                others.iter().try_for_each(|m| {
                    wait_for_proxies_until(&client, m, |proxy_statuses| {
                        switchover::all_proxies_drained(m, proxy_statuses)
                    })
                })?;
                // Check the target only now, so that of two concurrent switchovers at least one sees the other and
                // aborts.
                wait_for_proxies_until(&client, to, |proxy_statuses| !switchover::any_proxy_draining(proxy_statuses))
                    .with_context(|| {
                    format!("{} accepts no new clients. Another switchover, restart or drain may be running", to.name)
                })?;
                with_members_draining(&client, from.as_slice(), || {
                    from.map_or(Ok(()), |from| grace.drain_clients(config, from))?;
                    wait_for_proxies_until(&client, to, |proxy_statuses| {
                        switchover::agreed_writer_index(proxy_statuses) == Ok(Some(to.index))
                    })
                })
            })?;
        }
        print_line!("The writer is {}.", to.name);
        Ok(ProgramExit::Done)
    }
}

/// Returns the current writer (`None` if the proxies have none yet) and the switchover target.
fn resolve_old_and_new_writer<'a>(
    proxy_statuses: &[ProxyStatus],
    to: Option<&str>,
    peers: &'a [PeerStatus],
) -> Result<(Option<&'a Member>, &'a Member), SwitchoverRefused> {
    let writer = switchover::agreed_writer_index(proxy_statuses)?;
    let from = peers.iter().map(|peer| &peer.member).find(|member| Some(member.index) == writer);
    let to = match to {
        Some(name) => switchover::check_switchover_target(name, peers)?,
        None => {
            let best = switchover::choose_switchover_target(&from.ok_or(SwitchoverRefused::NoWriter)?.name, peers)?;
            // The best other member may still have a worse data rank than the writer.
            switchover::check_switchover_target(&best.name, peers)?
        }
    };
    Ok((from, to))
}

pub(super) fn poll_members(config: &MemberConfig) -> Vec<PeerStatus> {
    AgentClient::from_config(config).poll_members(&config.cluster.members.iter().collect::<Vec<_>>())
}

pub(super) fn print_refusal(reason: &impl Display) -> ProgramExit {
    print_line!("{}", terminal::refusal_message(reason));
    ProgramExit::Refused
}
