//! From a stopped `mariadbd` to the decision how to start it.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use serde_json::json;

use super::hands::fresh;
use super::running::Running;
use super::withdrawing::has_withdrawn;
use super::{ChildHandle, Event, Stage, Supervising};
use crate::cluster::doing::Doing;
use crate::cluster::join::MayNotJoin;
use crate::cluster::last_resort::{LastResort, last_resort};
use crate::cluster::life::LOOK_EVERY;
use crate::cluster::machine::Ground;
use crate::cluster::maintenance::KeptFrom;
use crate::cluster::observation::{FellBack, MemberView, Observation, Process, StartMode};
use crate::cluster::standing::{Detail, Found, Standing, Unknown, fell_back};
use crate::cluster::start::{Start, Wait, decide};
use crate::cluster::waiting::{Around, Duty, Event as Waited};
use crate::galera::log_lines::asks_for_state;
use crate::host::clock::boot;
use crate::host::processes::{Handle, end_orphaned_transfers, find_mariadbd};
use crate::host::{mariadbd, prepare, resting};
use crate::log;
use crate::peers::client::Client;
use crate::words::gloss::Gloss;

impl Supervising {
    /// A `mariadbd` that runs already is taken over as it is (H17): this process may be a successor. How it came to its
    /// component is asked once it is Synced, and again until that is known.
    pub(super) fn adopt(&mut self, process: Handle, seen: &Process) -> Result<()> {
        if seen.new_cluster {
            self.carry_out(self.machine().adopts_a_first())?;
        }
        log::info("mariadbd.adopted", &[("pid", &process.pid)]);
        self.journal.record("mariadbd.adopted", json!({ "process": seen }));
        // What an earlier life said of its own transfer is not true of this one.
        let log_since = mariadbd::life_begins(&self.config, process.pid);
        let child = ChildHandle::adopted(process, self.events.clone())?;
        let mut running = Running::new(child, StartMode::Adopted, log_since);
        running.life.withdrawn = has_withdrawn(&self.config.paths.run_dir, process.mark());
        let asks = asks_for_state(&mariadbd::error_log_since(&self.config, log_since));
        running.restored = self.machine().adopts(seen.start_position, asks);
        self.enter(Stage::Running(Box::new(running)));
        Ok(())
    }

    /// Whether somebody acted on the data behind the back of a supervisor that waits: what runs is taken over,
    /// what has changed is looked at again. A position that is not true any more must not be told to anybody.
    fn overtaken(&mut self) -> Result<bool> {
        if let Some((process, seen)) = find_mariadbd(&self.config.mariadb.defaults_file).filter(|(_, p)| !p.recovering)
        {
            self.adopt(process, &seen)?;
            return Ok(true);
        }
        let changed = self.datadir.look().grastate != self.rested;
        if changed {
            log::warn("data.changed", &[("why", &Gloss::GrastateChanged)]);
            self.recover();
        }
        Ok(changed)
    }

    /// Its data was set aside: what was found of that is told no more. Where the same data is looked at again, that
    /// stays told, or the others would wait for each look that fails like the last one.
    pub(super) fn prepare_anew(&mut self) {
        self.standing = Standing::unknown(Unknown::NotLookedYet, Detail::NotRecovered);
        log::set_position(None);
        self.prepare();
    }

    /// Makes the data directory if there is none.
    pub(super) fn prepare(&mut self) {
        self.enter(Stage::Preparing);
        let (config, events, work) = (Arc::clone(&self.config), self.events.clone(), Arc::clone(&self.work));
        std::thread::spawn(move || {
            let made = prepare::data_directory(&config, &work).map(|made| {
                if made {
                    log::info("datadir.initialised", &[("path", &config.mariadb.data_dir.display())]);
                }
            });
            let _ = events.send(Event::Prepared(made));
        });
    }

    /// Finds where the member stands, `mariadbd` being down.
    pub(super) fn recover(&mut self) {
        self.enter(Stage::Recovering);
        self.end_orphaned_transfers();
        let (config, events, work) = (Arc::clone(&self.config), self.events.clone(), Arc::clone(&self.work));
        let (disk, memory) = (self.datadir.look(), self.memory.clone());
        self.rested = disk.grastate.clone();
        std::thread::spawn(move || {
            let _ = events.send(Event::Recovered(resting::find(&config, &disk, &memory, &work)));
        });
    }

    pub(super) fn recovered(&mut self, mut found: Found) -> Result<()> {
        self.lacks_tables = std::mem::take(&mut found.lacks_tables);
        let effects = self.machine().rests(&found, &self.datadir.look().saved_view, fresh()?);
        self.carry_out(effects)?;
        let standing = found.standing;
        // What Galera's file claims this member had counts too, whatever its disk kept of that.
        self.fell_back = fell_back(&standing, &self.rested, &self.memory);
        if let Some(FellBack { had, .. }) = self.fell_back {
            log::warn("position.fell_back", &[("had", &had), ("found", &standing)]);
            self.journal.record("position.fell_back", json!({ "had": had, "found": standing }));
        }
        self.stands(standing);
        log::info("position.found", &[("standing", &self.standing)]);
        self.journal.record("position.found", json!({ "standing": self.standing }));
        self.wait(&Doing::Asks);
        Ok(())
    }

    pub(super) fn wait(&mut self, doing: &Doing) {
        self.enter(Stage::Waiting { printed: None, detail: doing.to_string(), refused: None });
        self.waited(Waited::Waits);
    }

    pub(super) fn at_rest(&self) -> Around {
        Around { held: self.holding(), begins: self.memory.beginning.is_some() }
    }

    pub(super) fn waited(&mut self, event: Waited) -> Option<Duty> {
        self.waiting.step(event, self.at_rest(), Instant::now())
    }

    /// Does what is due for a member that waits.
    pub(super) fn wait_on(&mut self) -> Result<()> {
        match self.waited(Waited::Time) {
            Some(Duty::Prepare) => self.prepare(),
            Some(Duty::FindPosition) => self.recover(),
            Some(Duty::AskOthers) if !self.overtaken()? => self.ask_others(),
            Some(Duty::AskOthers) | None => {}
        }
        Ok(())
    }

    /// Asks the agents of all others; what they say comes as an event.
    pub(super) fn ask_others(&self) {
        let (config, events, applied) = (Arc::clone(&self.config), self.events.clone(), self.ask_applied);
        std::thread::spawn(move || {
            let _ = events.send(Event::Peers(Client::ask_others(&config, applied)));
        });
    }

    pub(super) fn peers_answered(&mut self, views: &[MemberView]) -> Result<()> {
        if let Stage::Running(_) = &self.stage {
            return self.peers_answered_while_running(views);
        }
        let Stage::Waiting { printed, .. } = &mut self.stage else {
            // The answer came late; whatever goes on now was decided without it.
            return Ok(());
        };
        let printed = printed.take();
        self.waited(Waited::Answered);
        self.attend(views);
        if self.holding() || self.stop_asked() {
            return Ok(());
        }
        let auto = self.config.auto_recovery;
        let own = self.own_observation();
        let decision = decide(&self.config.cluster, auto, &self.me, &own, views);
        // Whether the cluster lacks what this member has, or only lags, is asked of it in the next round.
        self.ask_applied = matches!(&decision, Start::NotYet(MayNotJoin::NotAppliedYet { .. }));
        if let Some(pause) = self.waiting.pauses(&decision, self.hold.is_some(), Instant::now()) {
            let told = pause.before(&decision, &self.config.mariadb.error_log);
            self.tell(&told, &told);
            return Ok(());
        }
        // Whoever is shown that this member waits need not read it twice.
        let waits = match &decision {
            Start::Wait(wait) => Some(self.in_words(wait, own, views)),
            Start::NotYet(why) => Some(why.to_string()),
            _ => None,
        };
        match waits {
            Some(why) => self.tell(&format!("wait: {why}"), &why),
            None => self.tell(&decision.to_string(), &decision.to_string()),
        }
        if let Stage::Waiting { refused, .. } = &mut self.stage {
            *refused = match &decision {
                Start::Refuse(why) => Some(why.to_string()),
                _ => None,
            };
        }
        let decided = Instant::now();
        let print = decision.is_start().then(|| printed.or_else(|| self.datadir.print().ok())).flatten();
        // With many files that takes long, and nothing is started on an old look: the others are asked once more.
        if let Stage::Waiting { printed, .. } = &mut self.stage
            && print.is_some()
            && decided.elapsed() > LOOK_EVERY
        {
            *printed = print;
            return Ok(());
        }
        let disk = self.datadir.look();
        let ground = Ground { print, boot: boot(), ..self.ground(&disk) };
        self.begin(self.machine().starts(&decision, &ground, views))
    }

    /// For what this member waits, and what a person may decide about it, which comes last.
    pub(super) fn in_words(&self, wait: &Wait, own: Observation, others: &[MemberView]) -> String {
        let Some(no) = wait.no_proof() else { return wait.to_string() };
        let views: Vec<MemberView> = others.iter().cloned().chain([MemberView::own(&self.me, own)]).collect();
        let last = last_resort(&self.config.cluster, &views, no);
        let maintained = matches!(wait, Wait::Maintenance { notice: KeptFrom::InForce(_), .. });
        let last = if maintained { last.map(LastResort::in_maintenance) } else { last };
        format!("{wait}{}", last.map_or(String::new(), |last| format!(". {last}")))
    }

    /// Logs a decision when it changes; a repeated one is no event.
    fn tell(&mut self, decision: &str, shown: &str) {
        if let Stage::Waiting { detail, .. } = &mut self.stage
            && detail != shown
        {
            *detail = shown.to_owned();
            log::info("start.decided", &[("decision", &decision)]);
            self.journal.record("start.decided", json!({ "decision": decision }));
        }
    }

    /// What transfers left behind is in the way of the next one, and may still write.
    pub(super) fn end_orphaned_transfers(&self) {
        let server = &self.config.mariadb;
        let Some(ended) = end_orphaned_transfers(&server.defaults_file, &server.data_dir) else { return };
        if ended > 0 {
            let why = "their mariadbd is gone; they are killed";
            log::warn("transfer.orphaned", &[("processes", &ended), ("why", &why)]);
        }
        if let Err(e) = self.datadir.forget_transfers() {
            log::error("transfer.not_forgotten", &[("why", &format!("{e:#}"))]);
        }
    }
}
