//! Planned work on one member at a time. It rests on leases alone: where the command ends early, the member starts and
//! takes clients by the usual rules.

pub mod restart;
pub mod schema;

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};

use super::moves::{Grace, look};
use crate::cluster::leading::{Climb, LEASE};
use crate::cluster::member::Member;
use crate::cluster::observation::MemberView;
use crate::cluster::rolling::{Doubt, may_work_on};
use crate::config::MemberConfig;
use crate::galera::uuid::Uuid;
use crate::host::random::random_uuid;
use crate::peers::api::{self, HoldBody, ReleaseBody};
use crate::peers::client::Client;
use crate::peers::handover::{aside, renewing};
use crate::say;
use crate::text::wrapped;
use crate::words::rolling::{REASON, Told};

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The turn of one member.
struct Turn<'a> {
    config: &'a MemberConfig,
    client: Client,
    member: &'a Member,
    order: Uuid,
}

impl<'a> Turn<'a> {
    fn of(member: &'a Member, config: &'a MemberConfig) -> Result<Turn<'a>> {
        Ok(Turn { config, client: Client::of(config), member, order: random_uuid()? })
    }

    fn may(&self, views: &[MemberView]) -> Result<(), Doubt> {
        may_work_on(&self.member.name, self.order, views, self.config.cluster.arbitrators.len())
    }

    /// Does the work while the member is held, and its clients are elsewhere, but for so many sessions.
    fn take<T>(&self, grace: Grace, work: impl FnOnce(usize) -> Result<T>) -> Result<T> {
        let sure = || self.may(&look(self.config)).map_err(|doubt| anyhow!("{doubt}"));
        let held = || {
            sure()?;
            aside(&self.client, &[self.member], || {
                let busy = grace.let_go(self.config, self.member)?;
                // That took seconds.
                self.hold(true)?;
                sure()?;
                work(busy)
            })
        };
        let done = self.hold(false).and_then(|()| renewing(|| drop(self.hold(true)), held));
        // A hold that is not released ends by itself.
        let _ = self.client.order(self.member, api::RELEASE, &ReleaseBody { order: self.order, outcome: None });
        done
    }

    fn hold(&self, renews: bool) -> Result<()> {
        let (owner, reason) = (Told::Owner(&self.config.instance).to_string(), REASON.into());
        let body = HoldBody { order: self.order, owner, leads: false, reason, seconds: LEASE.as_secs(), renews };
        self.client.order(self.member, api::HOLD, &body).map(drop)
    }

    /// Waits until no doubt is left, for as long as the member comes further.
    fn await_calm(&self) -> Result<()> {
        let (begun, name) = (Instant::now(), &self.member.name);
        let (mut climb, mut deaths, mut told) = (Climb::new(Duration::ZERO), None, None);
        loop {
            let views = look(self.config);
            if let Some(seen) = views.iter().find(|view| view.member == *self.member).and_then(MemberView::seen) {
                ensure!(seen.deaths.counted <= *deaths.get_or_insert(seen.deaths.counted), "{}", Told::Died(name));
                // The work of one that is Synced is no progress: another member is waited for then.
                if !seen.wsrep.as_ref().is_some_and(|w| w.is_synced()) {
                    climb = climb.shown(seen, begun.elapsed());
                }
            }
            let Err(doubt) = self.may(&views) else {
                say!("{}", Told::Back(name));
                return Ok(());
            };
            ensure!(begun.elapsed().saturating_sub(climb.since()) < self.config.timeouts.drain, "{doubt}");
            if told.as_ref() != Some(&doubt) {
                say!("{}", wrapped("", &Told::Waiting(&doubt).to_string()));
                told = Some(doubt);
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }
}
