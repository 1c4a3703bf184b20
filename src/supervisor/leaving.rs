//! Stopping `mariadbd`, and what its end means.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use nix::sys::signal::Signal;
use serde_json::json;

use super::hands::not_kept;
use super::withdrawing::{self, LastLook};
use super::{Event, Stage, Stopping, Supervising, child};
use crate::cluster::machine::ending::{Ended, Farewell, LastSeen, Left, StopReason};
use crate::cluster::memory::CleanStop;
use crate::cluster::observation::Sql;
use crate::cluster::waiting;
use crate::exit::Exit;
use crate::galera::log_lines::{LogKind, evidence};
use crate::galera::wsrep::Wsrep;
use crate::host::{mariadbd, processes};
use crate::log;
use crate::peers::api::{self, DepartedBody};
use crate::peers::client::Client;
use crate::words::gloss::Gloss;

/// Pause between two looks at the clients of a leaving member.
const CLIENTS_EVERY: Duration = Duration::from_millis(200);

/// How long the last look before a stop is waited for; a server that hangs is stopped all the same.
const LAST_LOOK: Duration = Duration::from_secs(3);

/// A stop that waits for the last look.
#[derive(Debug, Clone)]
pub(super) struct Stop {
    pub(super) why: StopReason,
    /// SIGKILL so long after SIGTERM.
    limit: Duration,
    since: Instant,
    /// How long another member may take to answer.
    ask: Duration,
    farewell: Arc<withdrawing::Farewell>,
}

impl Stop {
    /// Whether the last look takes too long.
    fn is_late(&self) -> bool {
        self.since.elapsed() > LAST_LOOK + self.farewell.more_time(self.ask)
    }
}

/// A stop that waits for clients to go.
#[derive(Debug, Clone)]
pub(super) struct Leaving {
    /// SIGKILL so long after SIGTERM.
    limit: Duration,
    pub(super) reason: String,
}

impl Supervising {
    /// Stops `mariadbd` and ends. Returns whether there is nothing to wait for.
    pub(super) fn leave(&mut self, limit: Duration, reason: &str) -> Result<bool> {
        self.work.give_up();
        log::info("leave", &[("why", &reason)]);
        self.journal.record("leave", json!({ "why": reason, "phase": self.phase() }));
        match &mut self.stage {
            Stage::Running(running)
                if running.life.last().is_some_and(Wsrep::is_primary) && running.leaving.is_none() =>
            {
                let reason = reason.to_owned();
                running.leaving = Some(Leaving { limit, reason });
                self.since = Instant::now();
                self.let_clients_go();
                Ok(false)
            }
            // Nobody is served, or whoever asks a second time means now.
            Stage::Running(_) => {
                self.stop(StopReason::Leave(reason.to_owned()), limit)?;
                Ok(false)
            }
            Stage::Stopping(stopping) => {
                stopping.why = StopReason::Leave(reason.to_owned());
                stopping.descent.deadline = stopping.descent.deadline.min(Instant::now() + limit);
                Ok(false)
            }
            Stage::Waiting { .. } => {
                self.bring_to_disk_at_the_end(Instant::now() + limit);
                Ok(true)
            }
            // Their children end first: nothing of ours may be left on the data directory.
            Stage::Preparing | Stage::Recovering => Ok(false),
        }
    }

    /// From now on health says that this member leaves; proxies move their clients meanwhile.
    fn let_clients_go(&self) {
        self.beside(|config, looks| {
            let until = Instant::now() + config.timeouts.leave_grace;
            let left = loop {
                match looks.clients(&config.mariadb.socket, &config.mariadb.admin_user) {
                    Ok(0) => break Some(0),
                    Ok(left) if Instant::now() >= until => break Some(left),
                    // It cannot be asked: then nobody waits for it either.
                    Err(_) => break None,
                    Ok(_) => std::thread::sleep(CLIENTS_EVERY),
                }
            };
            Event::ClientsGone { left }
        });
    }

    /// The clients of a leaving member are gone, or had their time.
    pub(super) fn clients_gone(&mut self, left: Option<u64>) -> Result<()> {
        let Stage::Running(running) = &self.stage else {
            return Ok(());
        };
        let Some(leaving) = running.leaving.clone() else {
            return Ok(());
        };
        if let Some(left) = left.filter(|left| *left > 0) {
            log::warn(
                "leave.clients_cut",
                &[("connections", &left), ("after_s", &self.config.timeouts.leave_grace.as_secs())],
            );
        }
        self.stop(StopReason::Leave(leaving.reason), leaving.limit)
    }

    /// Tells the others that this member left in order, so that none of them takes it for lost when it is
    /// asked whether it may leave too. Whoever is not reached takes it for lost: that errs on the safe side, but
    /// then `bosh stop` of all is refused at the last of them; hence a second try.
    fn say_goodbye(&self) {
        let client = Client::of(&self.config);
        let body = DepartedBody { member: self.me.name.clone() };
        std::thread::scope(|scope| {
            for other in self.config.cluster.members.iter().filter(|m| m.name != self.me.name) {
                let (client, body) = (&client, &body);
                scope.spawn(move || {
                    let told =
                        client.tell(other, api::DEPARTED, body).or_else(|_| client.tell(other, api::DEPARTED, body));
                    if let Err(e) = told {
                        log::info("goodbye.not_told", &[("to", &other.name), ("why", &format!("{e:#}"))]);
                    }
                });
            }
        });
    }

    /// The same, unless its clients have a moment to go elsewhere, after which it is stopped anyway.
    pub(super) fn stop_unless_leaving(&mut self, why: StopReason) -> Result<()> {
        match &self.stage {
            Stage::Running(running) if running.leaving.is_some() => Ok(()),
            _ => self.stop(why, self.config.timeouts.stop),
        }
    }

    /// Begins to stop `mariadbd`: SIGTERM where it is heard, SIGKILL where it would be ignored.
    ///
    /// Before SQL is open, SIGTERM is blocked in `mariadbd`; if a primary component comes later, the node
    /// is Synced, answers nobody, and cannot be stopped any more. Nobody was served yet, so SIGKILL loses
    /// nothing there; the whole process group, because transfer scripts live on otherwise.
    ///
    /// SQL may have been opened since the last look, or quorum lost, and what is done rests on both: so it is looked at
    /// once more, on a thread that may block.
    pub(super) fn stop(&mut self, why: StopReason, limit: Duration) -> Result<()> {
        let Stage::Running(running) = &mut self.stage else {
            return Ok(());
        };
        let before = running.stop.as_ref().map(|stop| (stop.since, Arc::clone(&stop.farewell)));
        let asks = before.is_none();
        let (since, farewell) = before.unwrap_or_else(|| (Instant::now(), Arc::default()));
        let ask = self.config.timeouts.ask;
        running.stop = Some(Stop { why, limit, since, ask, farewell: Arc::clone(&farewell) });
        if asks {
            let process = running.child.process().mark();
            let (config, looks) = (Arc::clone(&self.config), Arc::clone(&running.looks));
            let before = running.life.last().cloned();
            let last_look = LastLook { config, looks, process, log_since: running.log_since, before, farewell };
            self.since = Instant::now();
            self.beside(move |_, _| {
                let (met, seen) = last_look.take();
                Event::LastLook(met, seen.map(Box::new))
            });
        }
        Ok(())
    }

    /// What the last look before a stop met.
    pub(super) fn last_looked(&mut self, met: &Sql, fresh: Option<Wsrep>) -> Result<()> {
        let Stage::Running(running) = &mut self.stage else {
            return Ok(());
        };
        let opened = met.is_open() && !running.life.sql_was_open;
        // One that has left the others for it must end, wherever it got.
        let taken_back = |stop: &Stop| matches!(stop.why, StopReason::GivenUp(_)) && !stop.farewell.has_left();
        if opened && running.stop.as_ref().is_some_and(taken_back) {
            // It got there after all, as the next look tells.
            running.stop = None;
            return Ok(());
        }
        running.life.sql_was_open |= opened;
        self.stop_after(fresh)
    }

    /// Goes on without the last look where it takes too long.
    pub(super) fn press_last_look(&mut self) -> Result<()> {
        match &self.stage {
            Stage::Running(running) if running.stop.as_ref().is_some_and(Stop::is_late) => self.stop_after(None),
            _ => Ok(()),
        }
    }

    /// Sends the signal, knowing as much as can be known.
    pub(super) fn stop_after(&mut self, fresh: Option<Wsrep>) -> Result<()> {
        let found_nobody = self.has_found_nobody();
        let Stage::Running(running) = &mut self.stage else {
            return Ok(());
        };
        let Some(Stop { why, limit, since, farewell, .. }) = running.stop.take() else {
            return Ok(());
        };
        farewell.is_over();
        if why == StopReason::Part && !found_nobody && !farewell.has_left() {
            log::info("stop.taken_back", &[("why", &Gloss::FoundThem)]);
            return Ok(());
        }
        let (child, mode, log_since) = (running.child.clone(), running.life.mode, running.log_since);
        let heard = running.life.sql_was_open;
        let component = fresh.as_ref().or(running.life.last()).map(|w| (w.cluster_status, w.cluster_size));
        let life = running.life.clone();
        let disk = self.datadir.look();
        let glance = fresh.as_ref().map(|wsrep| self.glance(wsrep, &disk, log_since));
        let last = LastSeen { why: &why, heard, component, glance, saved: disk.saved_view.present() };
        let Farewell { first, left, keeps_view } = self.machine().ends(&last);
        // Whatever cannot be written down, on a full disk say, is concluded from a clean stop later; the stop itself
        // must not wait for it.
        self.carry_out(first).unwrap_or_else(not_kept);
        let view = if keeps_view { self.datadir.copy_view() } else { Ok(None) }.unwrap_or_else(|e| {
            not_kept(e);
            None
        });
        let signal = if heard { Signal::SIGTERM } else { Signal::SIGKILL };
        log::info("mariadbd.stopping", &[("signal", &signal), ("why", &why)]);
        self.journal.record("mariadbd.stopping", json!({ "signal": signal.as_str(), "why": why.to_string() }));
        let sent = if heard { child.process().signal(signal) } else { child.process().signal_group(signal) };
        if let Err(e) = sent {
            // It is gone, and that is told next; or SIGKILL follows.
            log::warn("signal.not_sent", &[("why", &format!("{e:#}"))]);
        }
        let descent = life.descends(&why, limit, since, Instant::now());
        self.enter(Stage::Stopping(Box::new(Stopping { child, mode, log_since, why, descent, view, left })));
        Ok(())
    }

    /// Looks after a stop under way.
    pub(super) fn press_stop(&mut self) -> Result<()> {
        let Stage::Stopping(stopping) = &mut self.stage else {
            return Ok(());
        };
        if let Some(why) = stopping.descent.step(processes::moved(stopping.child.pid()), Instant::now()) {
            log::warn("mariadbd.killed", &[("why", &why)]);
            stopping.child.process().signal_group(Signal::SIGKILL)?;
        }
        Ok(())
    }

    /// `mariadbd` is gone: asked for, or by itself.
    pub(super) fn ended(&mut self, ended: &child::Ended) -> Result<Option<Exit>> {
        match std::mem::replace(&mut self.stage, Stage::Preparing) {
            Stage::Stopping(stopping) => self.stopped(&stopping, ended),
            Stage::Running(running) => {
                let errors = mariadbd::last_errors(&self.config, running.log_since).join(" | ");
                let mode = format!("{:?}", running.life.mode);
                log::error("mariadbd.died", &[("status", &ended.text), ("mode", &mode), ("errors", &errors)]);
                self.journal.record(
                    "mariadbd.died",
                    json!({ "status": ended.text, "killed": ended.killed(), "mode": running.life.mode, "errors": errors }),
                );
                self.end_orphaned_transfers();
                // Galera zeroes grastate.dat where it was ahead, as an interrupted transfer does; the next start must
                // not take it for one.
                let log = evidence(&mariadbd::error_log_since(&self.config, running.log_since));
                let refused = log.iter().any(|line| line.kind == LogKind::ReversingHistory);
                let copied = self.copy_came_since(running.log_since);
                let end = Ended { why: None, mode: running.life.mode, copied, refused, stop: None, saved: None };
                self.carry_out(self.machine().ended(&end)).unwrap_or_else(not_kept);
                // Not started again from here: monit decides, and `monit unmonitor` keeps it down (Q19).
                Ok(Some(Exit::Status(ended.code)))
            }
            other => {
                self.stage = other;
                Ok(None)
            }
        }
    }

    fn stopped(&mut self, stopping: &Stopping, ended: &child::Ended) -> Result<Option<Exit>> {
        self.end_orphaned_transfers();
        if let Some(view) = &stopping.view {
            self.datadir.put_view(view).unwrap_or_else(not_kept);
        }
        let clean = self.datadir.look().grastate.present().and_then(|g| g.clean_position());
        let position = clean.map_or_else(|| "not clean".to_owned(), |p| p.to_string());
        log::info("mariadbd.stopped", &[("status", &ended.text), ("grastate", &position)]);
        self.journal.record("mariadbd.stopped", json!({ "status": ended.text, "grastate": position }));
        let in_order = ended.code == 0 && !stopping.descent.killed;
        let stop = clean.map(|position| CleanStop { position, alone: stopping.left == Left::Nobody, in_order });
        let disk = self.datadir.look();
        let end = Ended {
            why: Some(&stopping.why),
            mode: stopping.mode,
            copied: self.copy_came_since(stopping.log_since),
            refused: false,
            stop,
            saved: disk.saved_view.present(),
        };
        self.carry_out(self.machine().ended(&end)).unwrap_or_else(not_kept);
        match &stopping.why {
            StopReason::Leave(_) => {
                // Whoever leaves without quorum may have what nobody else has, and must be missed.
                if clean.is_some() && stopping.left == Left::Others {
                    self.say_goodbye();
                }
                self.bring_to_disk_at_the_end(stopping.descent.deadline);
                return Ok(Some(Exit::Done));
            }
            StopReason::GivenUp(why) => {
                self.waited(waiting::Event::GaveUp(why.clone()));
            }
            StopReason::Order(_) | StopReason::Part | StopReason::DataGivenUp => {}
        }
        self.recover();
        Ok(None)
    }
}
