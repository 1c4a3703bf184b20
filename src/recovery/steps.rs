//! Carries out what a leader does ([`crate::cluster::leading`]), deed by deed.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::hold::Holder;
use super::{Errand, Led};
use crate::cluster::leading::{Came, Circumstances, Deed, Leading, Message, Patience, Whom};
use crate::cluster::machine::Fresh;
use crate::cluster::member::Member;
use crate::galera::uuid::Uuid;
use crate::host::random::random_uuid;
use crate::log;
use crate::peers::api::{self, CheckAnswer, CheckBody};
use crate::peers::client::Client;
use crate::peers::messages::tell;
use crate::words::failure::Failure;
use crate::words::recovery::{Step, doing};
use crate::words::table;

/// Pause between two looks.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How long one write or read on all members may take.
const CHECK_LIMIT: Duration = Duration::from_secs(10);

impl Errand {
    /// Leads, given the members that answer. Whatever happens, the members are released and told how it ended. `again`:
    /// an attempt before this one did not come about.
    pub(super) fn lead(&mut self, answer: &[Member], again: bool) -> Result<Led> {
        let is_seen = |i: &usize| self.cluster.members.get(*i).is_some_and(|m| answer.contains(m));
        let places: Vec<usize> = (0..self.cluster.members.len()).filter(is_seen).collect();
        let leading = Leading::new(random_uuid()?, self.force.clone(), &places);
        let mut leading = if again { leading.one_by_one() } else { leading };
        let (cluster, patience, id) = (self.cluster.clone(), self.patience(), random_uuid()?);
        let uuids =
            cluster.members.iter().map(|_| Ok(random_uuid()?.of_a_new_member())).collect::<Result<Vec<Uuid>>>()?;
        let begun = Instant::now();
        let of = || {
            let fresh = Fresh { id, at: log::now() };
            Circumstances { cluster: &cluster, patience, now: begun.elapsed(), fresh, uuids: &uuids }
        };
        loop {
            let deed = match leading.next() {
                Ok(deed) => deed,
                Err(ending) => {
                    let ending = ending.clone();
                    return Ok(self.ended(&leading, ending));
                }
            };
            self.tell_step(&leading, &deed);
            let looked = matches!(deed, Deed::Look(_));
            let came = self.carry_out(&leading, &deed);
            self.keep_views(&came);
            // Some of that is got over, and then no verdict tells it.
            if let (Deed::Renew | Deed::Tell(..), Came::Refused(why)) = (&deed, &came) {
                self.progress.line(why);
            }
            let together = leading.parted().is_none();
            leading.came(came, &of());
            if let Some(why) = leading.parted().filter(|_| together) {
                self.progress.line(Step::Parted(&self.told().parted(why)));
            }
            let waits_for = leading.waits_for();
            if looked && !waits_for.is_empty() {
                self.tell_waiting(&waits_for);
                std::thread::sleep(LOOK_EVERY);
            }
        }
    }

    fn carry_out(&mut self, leading: &Leading, deed: &Deed) -> Came {
        let member = |i: &usize| self.cluster.members.get(*i).context("no such member");
        let done = match deed {
            Deed::Hold(i) => return member(i).map_or_else(refused, |member| self.holder(leading).take(member)),
            Deed::Prepare(proof) => return self.prepare(leading, proof),
            Deed::Renew => self.holder(leading).renew(&self.named(leading.held())),
            Deed::Write(members) => write_is_seen(&self.client, &self.named(members)),
            Deed::Tell(i, message) => member(i).and_then(|to| tell(&self.client, leading.order(), to, message)),
            Deed::Look(Whom::All) => return Came::Seen(self.look()),
            Deed::Look(Whom::These(members)) => return Came::Seen(self.client.observe(&self.named(members))),
        };
        done.map_or_else(refused, |()| Came::Done)
    }

    pub(super) fn holder(&self, leading: &Leading) -> Holder<'_> {
        let by_a_person = self.journal.is_none();
        Holder { client: &self.client, order: leading.order(), owner: &self.owner, by_a_person }
    }

    /// The members at these places of the configuration.
    pub(super) fn named(&self, places: &[usize]) -> Vec<&Member> {
        places.iter().filter_map(|i| self.cluster.members.get(*i)).collect()
    }

    pub(super) fn patience(&self) -> Patience {
        let timeouts = &self.timeouts;
        Patience { stop: timeouts.stop, start: timeouts.start, join_stall: timeouts.join_stall }
    }

    /// The latest that was seen of each member, for whoever is told of it.
    fn keep_views(&mut self, came: &Came) {
        let Came::Seen(views) = came else { return };
        for view in views {
            match self.seen.iter_mut().find(|known| known.member == view.member) {
                Some(known) => known.clone_from(view),
                None => self.seen.push(view.clone()),
            }
        }
    }

    fn tell_step(&mut self, leading: &Leading, deed: &Deed) {
        let (step, what) = match deed {
            Deed::Hold(_) => (2, Step::Holding),
            Deed::Tell(_, Message::Stop) => (3, Step::Stopping),
            Deed::Tell(_, Message::Begin(way, begin)) => {
                self.progress.show(&table::of(&self.seen));
                (4, Step::Beginning(*way, &begin.proof))
            }
            // Those that begin together wait for the one that begins.
            Deed::Tell(_, Message::Join) if leading.beginning().is_some() => return,
            Deed::Tell(_, Message::Join) => (5, Step::Joining),
            Deed::Write(_) => (6, Step::Verifying),
            Deed::Prepare(_) | Deed::Renew | Deed::Look(_) | Deed::Tell(_, Message::Announce(_) | Message::Part) => {
                return;
            }
        };
        self.progress.reach(step, what);
    }

    fn tell_waiting(&mut self, members: &[usize]) {
        let names = self.named(members);
        let waited_for = self.seen.iter().filter(|view| names.contains(&&view.member)).map(doing);
        self.progress.line(Step::WaitsFor(&waited_for.collect::<Vec<_>>()));
    }
}

fn refused(e: anyhow::Error) -> Came {
    Came::Refused(format!("{e:#}"))
}

/// Writes on the first of these members, and reads it on each. Not once only: while members become Synced, hooks on
/// two instances may each take another one for the first, and write to the one row at the same time.
pub fn write_is_seen(client: &Client, members: &[&Member]) -> Result<()> {
    const TRIES: u32 = 5;
    let mut tried = 1;
    loop {
        match write_and_read(client, members) {
            Err(_) if tried < TRIES => std::thread::sleep(LOOK_EVERY * tried),
            last => return last,
        }
        tried += 1;
    }
}

fn write_and_read(client: &Client, members: &[&Member]) -> Result<()> {
    let token = random_uuid()?;
    let writer = members.first().context("no member is Synced")?;
    for (member, write) in std::iter::once((writer, true)).chain(members.iter().map(|m| (m, false))) {
        let answer: CheckAnswer = client.post_within(member, api::CHECK, &CheckBody { token, write }, CHECK_LIMIT)?;
        if !answer.there {
            bail!("{}", Failure::WriteUnseen(&writer.name, &member.name));
        }
    }
    Ok(())
}
