//! A running `mariadbd`: does what [`crate::cluster::life`] says, and tells that what came of it.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use anyhow::Result;
use serde_json::json;

use super::hands::not_kept;
use super::leaving::{Leaving, Stop};
use super::{ChildHandle, Event, Stage, Supervising};
use crate::cluster::doing::Doing;
use crate::cluster::life::ascent::Patience;
use crate::cluster::life::{self, Around, Duty, Life, Told};
use crate::cluster::machine::Restored;
use crate::cluster::machine::ending::StopReason;
use crate::cluster::maintenance::{Act, keeps_from};
use crate::cluster::observation::{MemberView, Sql, StartMode};
use crate::cluster::standing::{Detail, Provenance, Standing, Unknown};
use crate::cluster::start::{ByItself, without_primary};
use crate::cluster::waiting;
use crate::config::MemberConfig;
use crate::galera::wsrep::Wsrep;
use crate::host::mariadbd;
use crate::host::sql::{self, Looks};
use crate::log;
use crate::words::gloss::Gloss;

/// A `mariadbd` under watch.
pub(super) struct Running {
    pub(super) life: Life,
    pub(super) child: ChildHandle,
    /// Where the error log's lines of this life begin.
    pub(super) log_since: u64,
    pub(super) looks: Arc<Looks>,
    /// Whether nobody listened on its socket at the last look.
    pub(super) socket_closed: bool,
    /// How its data was, where it restores its view and has not asked for its state.
    pub(super) restored: Option<Restored>,
    /// How often the upgrade step was seen to have come further.
    pub(super) upgrade_steps: Arc<AtomicU64>,
    /// How many bytes the full copy has that it gives, once they are counted.
    pub(super) gives: Arc<OnceLock<u64>>,
    /// It is to be stopped once its clients are gone.
    pub(super) leaving: Option<Leaving>,
    /// It is to be stopped once it was looked at for the last time.
    pub(super) stop: Option<Stop>,
    /// Why nothing is done about a lost quorum yet.
    waits: Option<String>,
    /// Why it is kept although it leads nowhere.
    kept: Option<String>,
}

impl Running {
    pub(super) fn new(child: ChildHandle, mode: StartMode, log_since: u64) -> Running {
        Running {
            life: Life::begin(mode, Instant::now()),
            child,
            log_since,
            looks: Arc::default(),
            socket_closed: false,
            restored: None,
            upgrade_steps: Arc::default(),
            gives: Arc::default(),
            leaving: None,
            stop: None,
            waits: None,
            kept: None,
        }
    }

    pub(super) fn detail(&self) -> String {
        let doing = match (&self.stop, &self.leaving) {
            (Some(stop), _) => Doing::Stops(stop.why.clone()),
            (None, Some(leaving)) => Doing::LetsClientsGo(leaving.reason.clone()),
            (None, None) => Doing::Runs(self.life.doing(self.waits.clone(), Instant::now())),
        };
        let kept = self.kept.as_ref().filter(|_| matches!(doing, Doing::Runs(_)));
        format!("{doing}{}", kept.map(|why| format!("; {why}")).unwrap_or_default())
    }
}

impl Supervising {
    pub(super) fn running(&self) -> Option<&Running> {
        match &self.stage {
            Stage::Running(running) => Some(running),
            _ => None,
        }
    }

    pub(super) fn patience(&self) -> Patience {
        Patience { restore: self.config.timeouts.restore, stall: self.config.timeouts.join_stall }
    }

    fn around(&self) -> Around<'_> {
        Around {
            memory: &self.memory,
            order: self.hold.as_ref().map(|held| held.hold.order),
            patience: self.patience(),
        }
    }

    /// Tells the life that there is what has happened, and does all that follows; the first failure is returned.
    pub(super) fn live(&mut self, event: life::Event) -> Result<()> {
        let Around { order, patience, .. } = self.around();
        let Stage::Running(running) = &mut self.stage else { return Ok(()) };
        let duties = running.life.step(event, &Around { memory: &self.memory, order, patience }, Instant::now());
        let done: Vec<Result<()>> = duties.into_iter().map(|duty| self.fulfil(duty)).collect();
        done.into_iter().collect()
    }

    fn fulfil(&mut self, duty: Duty) -> Result<()> {
        match duty {
            Duty::Probe => self.beside(|config, looks| {
                let (met, wsrep) = looks.look(&config.mariadb.socket, &config.mariadb.admin_user);
                Event::Probed(met, wsrep.map(Box::new))
            }),
            Duty::Promote => self.beside(|config, looks| {
                let asked = looks.promote(&config.mariadb.socket, &config.mariadb.admin_user);
                Event::Life(life::Event::PromotionAsked(asked.map_err(|e| format!("{:#}", sql::in_words(e)))))
            }),
            Duty::AskOthers => self.ask_others(),
            Duty::Examine => self.examine()?,
            Duty::EndPromotion => {
                self.carry_out(self.machine().is_promoted_no_more(self.datadir.look().saved_view.present()))?
            }
            Duty::KeepView => self.keep_view().unwrap_or_else(not_kept),
            Duty::KeepPosition(position) => self.keep(|memory| memory.stood(position)).unwrap_or_else(not_kept),
            Duty::ForgetFailures => {
                self.maintained.lapse();
                self.waited(waiting::Event::Synced);
                self.attempts.are_over();
            }
            Duty::Settle => self.settle(),
            Duty::Seed => self.seed(),
            Duty::Upgrade => self.upgrade(),
            Duty::Tell(told) => self.tell_of_life(&told),
        }
        Ok(())
    }

    /// Work that may block. What comes of it is about this life, and says nothing of the next one.
    pub(super) fn beside(&self, work: impl FnOnce(&MemberConfig, &Looks) -> Event + Send + 'static) {
        let Some(running) = self.running() else { return };
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        let (pid, looks) = (running.child.pid(), Arc::clone(&running.looks));
        std::thread::spawn(move || {
            let _ = events.send(Event::Of(pid, Box::new(work(&config, &looks))));
        });
    }

    pub(super) fn probed(&mut self, met: &Sql, wsrep: Option<Box<Wsrep>>) -> Result<()> {
        if let Stage::Running(running) = &mut self.stage {
            running.socket_closed = matches!(met, Sql::Closed { .. });
        }
        if let Some(position) = wsrep.as_ref().and_then(|w| w.position()) {
            log::set_position(Some(&position));
        }
        self.live(life::Event::Probed(met.is_open(), wsrep))
    }

    /// Ends a life that leads nowhere, unless maintenance keeps it.
    fn examine(&mut self) -> Result<()> {
        let Some(running) = self.running().filter(|running| running.leaving.is_none()) else { return Ok(()) };
        let log_since = running.log_since;
        // Without quorum it asks the others, and each of their answers is a look.
        if running.life.without_quorum().is_none() {
            self.attend(&[]);
        }
        // A disk that takes no write is no reason to keep what leads nowhere.
        let looked = self.look_at_start();
        self.look_at_giving();
        let log = || mariadbd::error_log_since(&self.config, log_since);
        let doubt = self.running().and_then(|running| running.life.leads_nowhere(log, &self.around(), Instant::now()));
        let kept = doubt.as_ref().and_then(|_| keeps_from(Act::GiveUp, &self.own_observation(), &[]));
        match (doubt, kept) {
            (Some(why), None) => self.stop(StopReason::GivenUp(why), self.config.timeouts.stop)?,
            (why, kept) => self.is_kept(why.zip(kept).map(|(why, kept)| why.kept_by(&kept))),
        }
        looked
    }

    fn is_kept(&mut self, kept: Option<String>) {
        let Stage::Running(running) = &mut self.stage else { return };
        // Once: the seconds in it change at each look.
        if let Some(told) = kept.as_ref().filter(|_| running.kept.is_none()) {
            log::warn("mariadbd.kept", &[("why", told)]);
            self.journal.record("mariadbd.kept", json!({ "why": told }));
        }
        running.kept = kept;
    }

    /// Keeps which primary view this member is in, and what Galera itself forgets.
    fn keep_view(&mut self) -> Result<()> {
        let Some((wsrep, log_since)) = self.running().and_then(|it| Some((it.life.last()?, it.log_since))) else {
            return Ok(());
        };
        let (begins, disk) = (self.memory.beginning.is_some(), self.datadir.look());
        let effects = self.machine().sees(&self.glance(wsrep, &disk, log_since));
        self.carry_out(effects)?;
        if begins && self.memory.beginning.is_none() { self.live(life::Event::Began) } else { Ok(()) }
    }

    /// The others were asked while this member is on its way up, or lives without quorum.
    pub(super) fn peers_answered_while_running(&mut self, views: &[MemberView]) -> Result<()> {
        self.live(life::Event::Answered)?;
        let Stage::Running(running) = &mut self.stage else { return Ok(()) };
        if running.life.ascends() {
            running.life.hears(views, &self.memory, Instant::now());
            return self.end_in_vain(views);
        }
        let Some(wsrep) = running.life.without_quorum().cloned() else { return Ok(()) };
        self.attend(views);
        if self.holding() || self.stop_asked() {
            return Ok(());
        }
        let own = self.observation_with((Sql::Open { milliseconds: 0 }, Some(wsrep)));
        let decision = without_primary(&self.config.cluster, self.config.auto_recovery, &self.me, &own, views);
        if let ByItself::Wait(wait) = &decision {
            let why = self.in_words(wait, own, views);
            if let Stage::Running(running) = &mut self.stage
                && running.waits.as_ref() != Some(&why)
            {
                log::info("quorum.lost", &[("decision", &why)]);
                running.waits = Some(why);
            }
        }
        self.carry_out(self.machine().lives_on(&decision, views))
    }

    fn end_in_vain(&mut self, views: &[MemberView]) -> Result<()> {
        let (own, stop_asked) = (self.own_observation(), self.stop_asked());
        let Stage::Running(running) = &mut self.stage else { return Ok(()) };
        // A stop under way keeps its own reason: by that it is known what follows.
        if running.stop.is_some() || stop_asked {
            return Ok(());
        }
        let log = mariadbd::error_log_since(&self.config, running.log_since);
        match running.life.waits_in_vain(&own, views, &log, self.hold.is_some()) {
            Some(why) if keeps_from(Act::GiveUp, &own, views).is_none() => {
                self.stop(StopReason::GivenUp(why), self.config.timeouts.stop)
            }
            _ => Ok(()),
        }
    }

    /// Where this member stands at this moment.
    pub(super) fn standing_now(&self) -> Standing {
        match self.running().map(|running| running.life.last().and_then(Wsrep::position)) {
            Some(Some(position)) => Standing::At { position, from: Provenance::LiveSql },
            Some(None) => Standing::unknown(Unknown::NoPosition, Detail::TellsNone),
            None => self.standing.clone(),
        }
    }

    fn tell_of_life(&mut self, told: &Told) {
        let Stage::Running(running) = &mut self.stage else { return };
        match (told, running.life.last()) {
            (Told::SqlOpen, _) => {
                self.since = Instant::now();
                log::info("sql.open", &[("after_ms", &running.child.age().as_millis())]);
            }
            (Told::ViewChanged, Some(now)) => {
                let (state, primary, size) = (&now.local_state_comment, now.is_primary(), now.cluster_size);
                log::info("view.changed", &[("state", state), ("primary", &primary), ("size", &size)]);
                // K15: what the cluster looked like, when, kept on disk.
                let (conf_id, members) = (now.cluster_conf_id, &now.incoming_addresses);
                let view =
                    json!({ "state": state, "primary": primary, "size": size, "conf_id": conf_id, "members": members });
                self.journal.record("view.changed", view);
                running.waits = None;
            }
            (Told::Synced(seeded), Some(now)) => {
                log::info("synced", &[("size", &now.cluster_size), ("seeded", &seeded.join(", "))]);
                self.journal.record(
                    "synced",
                    json!({ "position": now.position(), "size": now.cluster_size, "seeded": seeded }),
                );
            }
            (Told::ViewChanged | Told::Synced(_), None) => {}
            (Told::Promoted, _) => log::info("promoted", &[]),
            (Told::PromotionRefused(why), _) => {
                log::warn("promotion.refused", &[("why", why), ("then", &Gloss::AskedAgain)]);
            }
            (Told::PromotionGivenUp(why), _) => {
                log::warn(
                    "promotion.given_up",
                    &[("why", &why.clone().unwrap_or_else(|| Gloss::NotAskedAgain.to_string()))],
                );
            }
            (Told::Seeded(seeded), _) => log::info("seeded", &[("seeded", &seeded.join(", "))]),
            (Told::NotSettled(why), _) => log::error("settle.failed", &[("why", why)]),
            (Told::NotUpgraded(why), _) => log::error("upgrade.failed", &[("why", why)]),
        }
    }
}
