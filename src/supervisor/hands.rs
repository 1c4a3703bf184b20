//! Carries out on this VM what [`crate::cluster::machine`] says.

use std::time::Instant;

use anyhow::{Context, Result, bail};
use serde_json::json;

use super::running::Running;
use super::{ChildHandle, Stage, Supervising};
use crate::cluster::doing::Doing;
use crate::cluster::donors::Donors;
use crate::cluster::hold::Hold;
use crate::cluster::life;
use crate::cluster::machine::{Effect, Fresh, Glance, Ground, Launch, Machine, News, Restored};
use crate::cluster::member::listed;
use crate::cluster::memory::Memory;
use crate::cluster::observation::Disk;
use crate::galera::wsrep::Wsrep;
use crate::host::mariadbd;
use crate::host::processes::find_mariadbd;
use crate::host::random::random_uuid;
use crate::log;
use crate::words::failure::Failure;
use crate::words::gloss::Gloss;

/// What no past tells.
pub(super) fn fresh() -> Result<Fresh> {
    Ok(Fresh { id: random_uuid()?, at: log::now() })
}

impl Supervising {
    /// This member, what it remembers, and who holds it.
    pub(super) fn machine(&self) -> Machine<'_> {
        Machine {
            member: &self.me.name,
            cluster: &self.config.cluster.name,
            memory: &self.memory,
            earlier: self.earlier.as_ref(),
            hold: self.current_hold(),
        }
    }

    /// The hold that there is, with the seconds that it has left. One whose time is over, and that the next tick drops,
    /// is none.
    pub(super) fn current_hold(&self) -> Option<Hold> {
        self.hold.as_ref()?.at(Instant::now())
    }

    /// What it has, `mariadbd` being down.
    pub(super) fn ground<'a>(&self, disk: &'a Disk) -> Ground<'a> {
        Ground {
            position: self.standing.position(),
            had: self.fell_back.map(|fell| fell.had),
            saved: disk.saved_view.present(),
            series: self.config.mariadb.series,
            ..Ground::default()
        }
    }

    /// What it shows, `mariadbd` being up.
    pub(super) fn glance<'a>(&self, wsrep: &Wsrep, disk: &'a Disk, log_since: u64) -> Glance<'a> {
        Glance {
            state: wsrep.local_state,
            primary: wsrep.is_primary(),
            known_as: wsrep.gcomm_uuid,
            saved: disk.saved_view.present(),
            copied: self.copy_came_since(log_since),
        }
    }

    /// One after the other, and none after one that failed.
    pub(super) fn carry_out(&mut self, effects: Vec<Effect>) -> Result<()> {
        effects.into_iter().try_for_each(|effect| match effect {
            Effect::KeepHold(hold) => self.keep_hold(hold),
            Effect::Remember(memory) => self.remember_all(*memory),
            Effect::ConfirmHistory(position) => self.datadir.confirm_history(position, self.store.dir()),
            Effect::WithdrawClaim => self.datadir.withdraw_claim(self.store.dir()),
            Effect::ForgetHistory => self.datadir.forget_history(self.store.dir()),
            Effect::AllowBootstrap => self.datadir.allow_bootstrap(),
            Effect::SetViewAside => self.datadir.set_view_aside(self.store.dir()),
            Effect::OfferView(view) => self.datadir.put_view(&view.render()),
            Effect::RestoreView { view, renamed } => self.datadir.restore_view(&view, renamed),
            Effect::SetDataAside => {
                self.keep_data_aside();
                Ok(())
            }
            Effect::GiveUpData(aside) => self.give_up_data(&aside),
            Effect::CopyMemoryToData => self.store.copy_memory(&self.config.mariadb.data_dir),
            Effect::TakeRestored => self.take_restored(),
            Effect::Start(launch) => self.start(&launch),
            Effect::Stop(why) => self.stop_unless_leaving(why),
            Effect::Promote(order) => self.live(life::Event::ToBePromoted(order)),
            Effect::DecideAnew => {
                self.wait(&Doing::AsksByOrder);
                Ok(())
            }
            Effect::Lead(proof, seen) => {
                self.recover_cluster(&proof, &seen);
                Ok(())
            }
            Effect::Tell(news) => {
                self.tell_news(&news);
                Ok(())
            }
        })
    }

    /// The same where that may end in a start: nothing is touched under a `mariadbd` that somebody else started.
    pub(super) fn begin(&mut self, effects: Vec<Effect>) -> Result<()> {
        if effects.iter().any(Effect::touches_data)
            && let Some((process, _)) = find_mariadbd(&self.config.mariadb.defaults_file)
        {
            bail!("{}", Failure::RunsAlready(process.pid));
        }
        self.carry_out(effects)
    }

    /// Remembers what has happened, on disk before it goes on.
    pub(super) fn keep(&mut self, verb: impl FnOnce(&mut Memory)) -> Result<()> {
        self.carry_out(self.machine().notes(verb))
    }

    fn remember_all(&mut self, memory: Memory) -> Result<()> {
        self.store.keep_memory(&memory).context("keep what this member remembers")?;
        self.memory = memory;
        Ok(())
    }

    fn start(&mut self, launch: &Launch) -> Result<()> {
        if self.memory.joining.is_some() {
            self.copies_anew();
        }
        self.end_orphaned_transfers();
        let log_since = mariadbd::error_log_length(&self.config);
        let child = mariadbd::start(&self.config, launch)?;
        let (pid, mode) = (child.id(), format!("{:?}", launch.mode));
        log::info("mariadbd.started", &[("pid", &pid), ("mode", &mode)]);
        self.journal.record("mariadbd.started", json!({ "mode": launch.mode, "position": launch.position }));
        // Watched from the first moment, whatever fails from here on.
        let child = ChildHandle::owned(child, self.events.clone()).inspect_err(|_| mariadbd::kill(pid))?;
        let mark = child.process().mark();
        let mut running = Running::new(child, launch.mode, log_since);
        running.restored = self.memory.restores().then_some(Restored { from: launch.position, print: launch.print });
        self.enter(Stage::Running(Box::new(running)));
        self.keep(|memory| memory.runs(mark)).unwrap_or_else(not_kept);
        Ok(())
    }

    fn tell_news(&self, news: &News) {
        match news {
            News::Founds(proof) => {
                self.journal.record("bootstrap.begun", json!({ "proof": proof.to_string() }));
            }
            News::DataToBeKept(because) => log::warn("data.to_be_kept", &[("why", because)]),
            News::Donors(donors) => self.tell_donors(donors),
            News::MemoryMended { damage, from_earlier } => {
                log::warn("memory.mended", &[("damage", damage), ("from_earlier", from_earlier)]);
                self.journal.record("memory.mended", json!({ "damage": damage, "from_earlier": from_earlier }));
            }
            News::Announced(order, beginning) => {
                self.journal.record("bootstrap.announced", json!({ "order": order, "beginning": beginning }));
            }
            News::Begins(incarnation) => self.journal.record("bootstrap.begun", json!({ "incarnation": incarnation })),
            News::BegunByHand(incarnation) => {
                let told: [(&str, &dyn std::fmt::Display); 2] =
                    [("began_at", &incarnation.began_at), ("how", &incarnation.proof)];
                log::warn("bootstrap.by_hand", &told);
                self.journal.record("bootstrap.by_hand", json!({ "incarnation": incarnation }));
            }
            News::PastGivenUp { own, theirs } => {
                log::warn("lineage.given_up", &[("why", &Gloss::OtherPast)]);
                self.journal.record("lineage.given_up", json!({ "own": own, "theirs": theirs }));
            }
        }
    }

    fn tell_donors(&self, donors: &Donors) {
        let from = |names: &[String]| listed(names.iter().map(String::as_str));
        match donors {
            Donors::Any => {}
            Donors::First(names) => log::info("donor.preferred", &[("from", &from(names))]),
            Donors::Only(names) => log::warn("donor.chosen", &[("from", &from(names))]),
            Donors::NoneWhole(lacking) => {
                let of = |(member, tables): &(String, Vec<String>)| format!("{member} misses {}", tables.join(", "));
                let why = lacking.iter().map(of).collect::<Vec<_>>().join("; ");
                log::warn("donor.not_whole", &[("why", &why)]);
                self.journal.record("donor.not_whole", json!({ "why": why }));
            }
        }
    }
}

/// What cannot be written down is concluded at the next start; nothing waits for it.
pub(super) fn not_kept(e: anyhow::Error) {
    log::error("memory.not_kept", &[("why", &format!("{e:#}"))]);
}
