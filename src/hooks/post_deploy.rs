//! `post-deploy`: whether the whole cluster is well. It runs on all instances at once.

use anyhow::{Context, Result, bail};

use super::{Headway, LOOK_EVERY, Teller};
use crate::cluster::diagnosis::diagnose;
use crate::cluster::leave::Others;
use crate::cluster::observation::MemberView;
use crate::cluster::primary::{Primaries, primaries};
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::galera::wsrep::Wsrep;
use crate::host::observe;
use crate::peers::client::Client;
use crate::recovery::write_is_seen;
use crate::say;
use crate::words::hooks::{Ended, Told};
use crate::words::table;

/// Waits until every member serves, but for those that were stopped in order; then one writes, and all
/// must show it.
pub fn run(config: &MemberConfig) -> Result<Exit> {
    let (mut headway, mut teller) = (Headway::new(), Teller::new());
    let client = Client::of(config);
    loop {
        let own = observe::own(config)?;
        let others = Client::ask_others(config, false);
        let company = Others::seen_by(&own, &others);
        let serves = own.wsrep.as_ref().is_some_and(Wsrep::serves);
        let me = config.split()?.0;
        let views: Vec<MemberView> = std::iter::once(MemberView::own(me, own)).chain(others).collect();
        if serves && company.well() {
            verify(config, &client, &views)?;
            say!("{} {}", crate::log::now(), Told::AllServe(&config.instance, &company));
            return Ok(Exit::Done);
        }
        headway.look(views.iter().filter_map(MemberView::seen));
        if headway.still() >= config.timeouts.post_deploy {
            let diagnosis = diagnose(&config.cluster, &views);
            say!("{}\n{diagnosis}", table::of(&views));
            bail!("{}", Ended::NotWhole(config.timeouts.post_deploy, diagnosis.code))
        }
        teller.tell(&config.instance, Told::NotAllServe(serves, &company));
        std::thread::sleep(LOOK_EVERY);
    }
}

/// One primary component of one history; and the first of its members writes what all must show.
fn verify(config: &MemberConfig, client: &Client, views: &[MemberView]) -> Result<()> {
    let Primaries::One(primary) = primaries(views.iter().filter_map(MemberView::seen)) else {
        bail!("{}", Ended::NotOnePrimary);
    };
    primary.history.context(Ended::NoHistory.to_string())?;
    // They would overwrite each other's.
    if primary.synced.first() == Some(&config.instance) {
        let members: Vec<_> = primary.synced.iter().filter_map(|name| config.cluster.member(name)).collect();
        write_is_seen(client, &members)?;
        say!("{} {}", crate::log::now(), Told::WriteSeen(&config.instance, &primary.synced));
    }
    Ok(())
}
