//! `member out`, `member in` and `writer move`.

use std::fmt::Display;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use host::agent_api::client::AgentClient;
use host::agent_api::proxy_drain::{
    drain_sessions, fetch_proxy_statuses, wait_for_proxies_until, wait_for_proxy_statuses, with_members_draining,
};
use host::agent_api::switchover_message::SwitchoverMessage;
use host::cli::{parse_duration, print_error};
use host::config::MemberConfig;
use host::{client_drain, say};
use protocol::exit::ProgramExit;
use protocol::format;
use protocol::rules::switchover::{self, ProxyStatus, SwitchoverRefused};
use protocol::types::member::Member;
use protocol::types::observation::PeerStatus;

/// How long transactions have.
#[derive(Debug, Clone, Copy, Args)]
pub struct DrainGraceArgs {
    /// How long running transactions may take; drain.grace if not given
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    wait: Option<Duration>,
}

impl DrainGraceArgs {
    /// Lets the clients of a member go that stands aside. Returns how many are still at work.
    pub(super) fn drain_clients(self, config: &MemberConfig, member: &Member) -> Result<usize> {
        say!("{}", SwitchoverMessage::DrainingClients(&member.name));
        let active_sessions = drain_sessions(
            &AgentClient::from_config(config),
            member,
            self.wait.unwrap_or(config.timeouts.drain_grace),
        )?;
        say!("{}", SwitchoverMessage::ClientsDrained(active_sessions));
        Ok(active_sessions)
    }
}

/// Whether this member is to have clients.
#[derive(Debug, Clone, Copy, Subcommand)]
pub enum MemberSubcommand {
    /// Move this member's clients away, and give it no new ones
    Out(DrainGraceArgs),
    /// Let this member have clients again
    In,
}

impl MemberSubcommand {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let (local, client) = (config.self_and_peers()?.0, AgentClient::from_config(config));
        let set_out = |out| {
            client_drain::set_out_of_rotation(&config.paths.state_dir, out)?;
            // Health is answered from the last observation, and this has a new one taken.
            client.poll_members(&[local]);
            anyhow::Ok(())
        };
        let MemberSubcommand::Out(grace) = self else {
            set_out(false)?;
            say!("{}", SwitchoverMessage::InService(&local.name));
            return Ok(ProgramExit::Done);
        };
        let peers = poll_members(config);
        if let Err(reason) = switchover::choose_switchover_target(&local.name, &peers) {
            return Ok(print_refusal(&reason));
        }
        let sql_is_open = peers.iter().any(|peer| {
            peer.member == *local && peer.observation().is_some_and(|observation| observation.wsrep.is_some())
        });
        // Without a proxy of ours, a client whose session is closed would only come back.
        if sql_is_open
            && !client_drain::is_out_of_rotation(&config.paths.state_dir)
            && !fetch_proxy_statuses(&client, local)?.is_empty()
        {
            with_members_draining(&client, &[local], || {
                grace.drain_clients(config, local).and_then(|_| set_out(true))
            })?;
        } else {
            set_out(true)?;
        }
        say!("{}", SwitchoverMessage::OutOfService(&local.name));
        Ok(ProgramExit::Done)
    }
}

/// What is done with the writer.
#[derive(Debug, Clone, Subcommand)]
pub enum WriterSubcommand {
    /// Make another member the writer; running transactions may end first
    Move {
        /// The new writer, such as mysql/1; the first that is fit if not given
        #[arg(long, value_name = "MEMBER")]
        to: Option<String>,
        /// How long transactions have.
        #[command(flatten)]
        grace: DrainGraceArgs,
    },
}

impl WriterSubcommand {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let WriterSubcommand::Move { to, grace } = self;
        let (client, peers) = (AgentClient::from_config(config), poll_members(config));
        let (from, to) = match resolve_old_and_new_writer(
            &wait_for_proxy_statuses(&client, config.self_and_peers()?.0)?,
            to.as_deref(),
            &peers,
        ) {
            Ok(writers) => writers,
            Err(reason @ SwitchoverRefused::UnknownMember(_)) => {
                print_error("galera-ctl", reason);
                return Ok(ProgramExit::Usage);
            }
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        if from != Some(to) {
            // Proxies take the first member that is left. So all others stand aside before the writer does.
            let reachable = peers.iter().filter(|peer| peer.observation().is_some()).map(|peer| &peer.member);
            let others: Vec<&Member> = reachable.filter(|m| *m != to && Some(*m) != from).collect();
            with_members_draining(&client, &others, || {
                others.iter().try_for_each(|m| {
                    wait_for_proxies_until(&client, m, |proxy_statuses| {
                        switchover::all_proxies_drained(m, proxy_statuses)
                    })
                })?;
                // Asked only now: of two moves at once at least one sees the other, and leaves the writer alone.
                wait_for_proxies_until(&client, to, |proxy_statuses| !switchover::any_proxy_draining(proxy_statuses))
                    .with_context(|| SwitchoverMessage::TargetDraining(&to.name).to_string())?;
                with_members_draining(&client, from.as_slice(), || {
                    from.map_or(Ok(0), |from| grace.drain_clients(config, from))?;
                    wait_for_proxies_until(&client, to, |proxy_statuses| {
                        switchover::agreed_writer_index(proxy_statuses) == Ok(Some(to.index))
                    })
                })
            })?;
        }
        say!("{}", SwitchoverMessage::CurrentWriter(&to.name));
        Ok(ProgramExit::Done)
    }
}

/// From which member to which.
fn resolve_old_and_new_writer<'a>(
    proxy_statuses: &[ProxyStatus],
    to: Option<&str>,
    peers: &'a [PeerStatus],
) -> Result<(Option<&'a Member>, &'a Member), SwitchoverRefused> {
    let writer = switchover::agreed_writer_index(proxy_statuses)?;
    let from = peers.iter().map(|peer| &peer.member).find(|member| Some(member.index) == writer);
    let to = match to {
        Some(name) => switchover::check_switchover_target(name, peers)?,
        None => switchover::choose_switchover_target(&from.ok_or(SwitchoverRefused::NoWriter)?.name, peers)?,
    };
    Ok((from, to))
}

pub(super) fn poll_members(config: &MemberConfig) -> Vec<PeerStatus> {
    AgentClient::from_config(config).poll_members(&config.cluster.members.iter().collect::<Vec<_>>())
}

pub(super) fn print_refusal(reason: &impl Display) -> ProgramExit {
    say!("{}", format::refusal_message(reason));
    ProgramExit::Refused
}
