//! `restart`: `mariadbd` of each member, one after the other.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Args;

use super::{LOOK_EVERY, Turn};
use crate::cluster::leading::{LEASE, Message};
use crate::cluster::moves::writer;
use crate::cluster::observation::MemberView;
use crate::config::MemberConfig;
use crate::ctl::moves::{Grace, look, refuse};
use crate::exit::Exit;
use crate::peers::client::Client;
use crate::peers::{handover, messages};
use crate::say;
use crate::words::rolling::Told;

/// How all members are restarted.
#[derive(Debug, Clone, Copy, Args)]
pub struct Restart {
    /// Check the cluster and show the order; change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    grace: Grace,
}

impl Restart {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<Exit> {
        let mut turns = config.cluster.members.iter().map(|m| Turn::of(m, config)).collect::<Result<Vec<_>>>()?;
        let views = look(config);
        if let Err(doubt) = turns.iter().try_for_each(|turn| turn.may(&views)) {
            return Ok(refuse(&doubt));
        }
        // The writer last, so that its clients move once.
        let writer = writer(&handover::proxies(&Client::of(config), config.split()?.0)?);
        turns.sort_by_key(|turn| writer == Ok(Some(turn.member.index)));
        let mut rest: Vec<String> = turns.iter().map(|turn| turn.member.name.clone()).collect();
        say!("{}", Told::Plan(&rest));
        if self.dry_run {
            return Ok(Exit::Done);
        }
        for turn in &turns {
            rest.retain(|name| *name != turn.member.name);
            // Once it is released it starts by itself, by the rule for joining.
            let done = turn.take(self.grace, |_| stop(turn)).and_then(|()| turn.await_calm());
            done.with_context(|| Told::Ends(&turn.member.name, &rest).to_string())?;
        }
        say!("{}", Told::Restarted);
        Ok(Exit::Done)
    }
}

fn stop(turn: &Turn) -> Result<()> {
    let (begun, name) = (Instant::now(), &turn.member.name);
    say!("{}", Told::Stopping(name));
    messages::tell(&turn.client, turn.order, turn.member, &Message::Stop)?;
    while !turn.client.observe(&[turn.member]).iter().filter_map(MemberView::seen).any(|o| o.process.is_none()) {
        ensure!(begun.elapsed() < turn.config.timeouts.stop + LEASE, "{}", Told::NotStopped(name));
        std::thread::sleep(LOOK_EVERY);
    }
    Ok(())
}
