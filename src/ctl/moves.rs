//! `member out`, `member in` and `writer move`.

use std::fmt::Display;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};

use crate::cli::complain;
use crate::cli::duration;
use crate::cluster::member::Member;
use crate::cluster::moves::{self, ProxyWord, Stays};
use crate::cluster::observation::MemberView;
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::host::clients;
use crate::peers::client::Client;
use crate::peers::handover::{aside, await_proxies, expected_proxies, let_go, proxies};
use crate::words::moves::Told;
use crate::{say, words};

/// How long transactions have.
#[derive(Debug, Clone, Copy, Args)]
pub struct Grace {
    /// How long running transactions may take; drain.grace if not given
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    wait: Option<Duration>,
}

impl Grace {
    /// Lets the clients of a member go that stands aside. Returns how many are still at work.
    pub(super) fn let_go(self, config: &MemberConfig, member: &Member) -> Result<usize> {
        say!("{}", Told::Moving(&member.name));
        let busy = let_go(&Client::of(config), member, self.wait.unwrap_or(config.timeouts.leave_grace))?;
        say!("{}", Told::Moved(busy));
        Ok(busy)
    }
}

/// Whether this member is to have clients.
#[derive(Debug, Clone, Copy, Subcommand)]
pub enum Service {
    /// Move this member's clients away, and give it no new ones
    Out(Grace),
    /// Let this member have clients again
    In,
}

impl Service {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<Exit> {
        let (me, client) = (config.split()?.0, Client::of(config));
        let set_out = |out| {
            clients::set_out(&config.paths.state_dir, out)?;
            // Health is answered from the last observation, and this has a new one taken.
            client.observe(&[me]);
            anyhow::Ok(())
        };
        let Service::Out(grace) = self else {
            set_out(false)?;
            say!("{}", Told::In(&me.name));
            return Ok(Exit::Done);
        };
        let views = look(config);
        if let Err(why) = moves::successor(&me.name, &views) {
            return Ok(refuse(&why));
        }
        let answers = views.iter().any(|view| view.member == *me && view.seen().is_some_and(|o| o.wsrep.is_some()));
        // Without a proxy of ours, a client whose session is closed would only come back.
        if answers && !clients::is_out(&config.paths.state_dir) && !proxies(&client, me)?.is_empty() {
            aside(&client, &[me], || grace.let_go(config, me).and_then(|_| set_out(true)))?;
        } else {
            set_out(true)?;
        }
        say!("{}", Told::Out(&me.name));
        Ok(Exit::Done)
    }
}

/// What is done with the writer.
#[derive(Debug, Clone, Subcommand)]
pub enum Writer {
    /// Make another member the writer; running transactions may end first
    Move {
        /// The new writer, such as mysql/1; the first that is fit if not given
        #[arg(long, value_name = "MEMBER")]
        to: Option<String>,
        /// How long transactions have.
        #[command(flatten)]
        grace: Grace,
    },
}

impl Writer {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<Exit> {
        let Writer::Move { to, grace } = self;
        let (client, views) = (Client::of(config), look(config));
        let (from, to) = match ends(&expected_proxies(&client, config.split()?.0)?, to.as_deref(), &views) {
            Ok(ends) => ends,
            Err(why @ Stays::Stranger(_)) => {
                complain("galera-ctl", why);
                return Ok(Exit::Usage);
            }
            Err(why) => return Ok(refuse(&why)),
        };
        if from != Some(to) {
            // Proxies take the first member that is left. So all others stand aside before the writer does.
            let seen = views.iter().filter(|view| view.seen().is_some()).map(|view| &view.member);
            let others: Vec<&Member> = seen.filter(|m| *m != to && Some(*m) != from).collect();
            aside(&client, &others, || {
                others.iter().try_for_each(|m| await_proxies(&client, m, |said| moves::all_have_left(m, said)))?;
                // Asked only now: of two moves at once at least one sees the other, and leaves the writer alone.
                await_proxies(&client, to, |said| !moves::avoided(said))
                    .with_context(|| Told::Avoided(&to.name).to_string())?;
                aside(&client, from.as_slice(), || {
                    from.map_or(Ok(0), |from| grace.let_go(config, from))?;
                    await_proxies(&client, to, |said| moves::writer(said) == Ok(Some(to.index)))
                })
            })?;
        }
        say!("{}", Told::Writer(&to.name));
        Ok(Exit::Done)
    }
}

/// From which member to which.
fn ends<'a>(
    said: &[ProxyWord],
    to: Option<&str>,
    views: &'a [MemberView],
) -> Result<(Option<&'a Member>, &'a Member), Stays> {
    let writer = moves::writer(said)?;
    let from = views.iter().map(|view| &view.member).find(|member| Some(member.index) == writer);
    let to = match to {
        Some(name) => moves::wanted(name, views)?,
        None => moves::successor(&from.ok_or(Stays::NoWriter)?.name, views)?,
    };
    Ok((from, to))
}

pub(super) fn look(config: &MemberConfig) -> Vec<MemberView> {
    Client::of(config).observe(&config.cluster.members.iter().collect::<Vec<_>>())
}

pub(super) fn refuse(why: &impl Display) -> Exit {
    say!("{}", words::refused(why));
    Exit::Refused
}
