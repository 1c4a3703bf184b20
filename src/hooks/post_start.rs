//! `post-start`: BOSH goes on to the next instance when it ends.

use std::time::Instant;

use anyhow::Result;

use super::{Headway, LOOK_EVERY, Teller};
use crate::cluster::observation::MemberView;
use crate::cluster::started::{Started, progress, started};
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::host::observe;
use crate::peers::client::Client;
use crate::say;
use crate::words::hooks::{Ended, Told};

/// Waits until this member serves, as long as there is progress.
pub fn run(config: &MemberConfig) -> Result<Exit> {
    let (begun, mut teller) = (Instant::now(), Teller::new());
    // This member may wait for one that has an hour of log to recover, or for the copy that another one receives before
    // it.
    let (mut seen, mut changed, mut headway) = (None, Instant::now(), Headway::new());
    loop {
        let own = observe::own(config)?;
        let others = Client::ask_others(config, false);
        headway.look(others.iter().filter_map(MemberView::seen).chain([&own]));
        let now = Some(progress(&own, headway.last()));
        if seen != now {
            (seen, changed) = (now, Instant::now());
        }
        let name = &config.instance;
        match started(&own, &others, changed.elapsed(), config.timeouts.join_stall) {
            Started::Ready => {
                say!("{} {}", crate::log::now(), Told::Serves(name, begun.elapsed()));
                return Ok(Exit::Done);
            }
            Started::ColdStart(away, waits) => {
                say!("{} {}", crate::log::now(), Ended::NotServingYet(name, &away, &waits));
                return Ok(Exit::Done);
            }
            Started::Cannot(why) => anyhow::bail!("{}", Ended::CannotStart(name, &why)),
            Started::Wait(what) if begun.elapsed() >= config.timeouts.post_start => {
                anyhow::bail!("{}", Ended::TooSlow(name, config.timeouts.post_start, &what))
            }
            Started::Wait(what) => teller.tell(name, Told::Waits(&what)),
        }
        std::thread::sleep(LOOK_EVERY);
    }
}
