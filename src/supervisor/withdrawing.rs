//! Whoever alone has the state of its component leaves the others first, and ends then.
//!
//! Galera lets those that were still to receive their state go on as a primary component without any ("No node with
//! complete state"). The first older member that reaches them lends them its own, and serves clients behind all that
//! was committed here ("Partial re-merge", `gcs/src/gcs_state_msg.cpp`). So this member outweighs them before it cuts
//! itself off: it stays primary, alone, and they do not. An arbitrator's state does not count: it has no data, and may
//! leave at the same moment.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::cluster::leave::withdraws_first;
use crate::cluster::observation::{ProcessMark, Sql};
use crate::config::MemberConfig;
use crate::galera::log_lines::{has_the_only_state, last_had_its_state};
use crate::galera::wsrep::Wsrep;
use crate::host::files::{remove_durably, write_atomically};
use crate::host::mariadbd;
use crate::host::sql::Looks;
use crate::log;
use crate::peers::client::Client;
use crate::words::gloss::Gloss;

/// How long the others may take to notice: Galera suspects a silent member after 5 s, and gives it up after 15 s.
const NOTICED_WITHIN: Duration = Duration::from_secs(20);
/// Pause between two looks at that.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// More than all others together: the most that one member can count in a quorum.
const OUTWEIGHS_ALL: &str = "pc.weight=255";
/// What each member counts otherwise; no property sets it.
const AS_EVER: &str = "pc.weight=1";

/// How far the last look before a stop has come, for whoever waits for it.
#[derive(Debug, Default)]
pub(super) struct Farewell {
    /// It asks the other members.
    asks: AtomicBool,
    /// The log says that it has to leave them first.
    matters: AtomicBool,
    /// It leaves them first.
    withdraws: AtomicBool,
    /// Nobody waits for it any more.
    over: AtomicBool,
}

impl Farewell {
    /// How long it may take more than a look at the own server, where a member is asked for `ask` at most.
    pub(super) fn more_time(&self, ask: Duration) -> Duration {
        let asks = if self.asks.load(Ordering::Relaxed) { 2 * ask } else { Duration::ZERO };
        let waited_for = u32::from(self.matters.load(Ordering::Relaxed)) + u32::from(self.has_left());
        asks + waited_for * NOTICED_WITHIN
    }

    /// Whether it has left the others, or is about to.
    pub(super) fn has_left(&self) -> bool {
        self.withdraws.load(Ordering::Relaxed)
    }

    /// It is waited for no longer: SIGTERM is sent.
    pub(super) fn is_over(&self) {
        self.over.store(true, Ordering::Relaxed);
    }
}

/// The last look before a stop.
pub(super) struct LastLook {
    pub(super) config: Arc<MemberConfig>,
    pub(super) looks: Arc<Looks>,
    pub(super) process: ProcessMark,
    /// Where the error log's lines of this life begin.
    pub(super) log_since: u64,
    /// What it said at the look before: for a log whose last shift is rotated away, and a server that is slow now.
    pub(super) before: Option<Wsrep>,
    pub(super) farewell: Arc<Farewell>,
}

impl LastLook {
    /// What is met, once the others are left that have to be left first.
    pub(super) fn take(&self) -> (Sql, Option<Wsrep>) {
        // Where the log tells so, a server that is slow to answer is no reason to leave the joiners behind.
        let log = mariadbd::error_log_since(&self.config, self.log_since);
        let had_state = self.before.as_ref().is_some_and(|w| w.local_state.has_data());
        let told = last_had_its_state(&log).unwrap_or(had_state)
            && has_the_only_state(&log, arbitrators_of(self.before.as_ref())) == Some(true);
        self.farewell.matters.store(told, Ordering::Relaxed);
        let (met, seen) = self.look();
        let has_state = |w: &Wsrep| w.is_primary() && w.cluster_size > 1 && w.local_state.has_data();
        let arbitrators = arbitrators_of(seen.as_ref().or(self.before.as_ref()));
        if !seen.as_ref().map_or(told && !matches!(met, Sql::Closed { .. }), has_state)
            || !self.withdraws_first(self.has_the_only_state(arbitrators))
            || self.farewell.over.load(Ordering::Relaxed)
        {
            return (met, seen);
        }
        self.farewell.withdraws.store(true, Ordering::Relaxed);
        log::info("leave.alone", &[("why", &Gloss::JoinersOnly)]);
        let until = Instant::now() + NOTICED_WITHIN;
        let left = self.withdraw_by(until, arbitrators);
        loop {
            let (met, seen) = self.look();
            let in_company = seen.as_ref().is_some_and(|w| w.is_primary() && w.cluster_size > 1);
            if !left || !in_company || Instant::now() >= until {
                return (met, seen);
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }

    /// Tries until the others are left: Galera refuses it while its view changes, and answers late while a member is
    /// silent.
    fn withdraw_by(&self, until: Instant, arbitrators: u32) -> bool {
        let mut told = String::new();
        loop {
            let why = match self.withdraw(arbitrators) {
                Ok(left) => return left,
                Err(e) => e.to_string(),
            };
            if Instant::now() >= until {
                log::error("leave.not_alone", &[("why", &why)]);
                return false;
            }
            if told != why {
                log::warn("leave.tried_again", &[("why", &why)]);
                told = why;
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }

    /// Whether the others are left; not where one of them has got its state meanwhile.
    fn withdraw(&self, arbitrators: u32) -> mysql::Result<bool> {
        let mark = mark_in(&self.config.paths.run_dir);
        // Only a supervisor that comes after this one needs it.
        let kept =
            |what: Result<()>| what.unwrap_or_else(|e| log::warn("leave.not_kept", &[("why", &format!("{e:#}"))]));
        kept(serde_json::to_vec(&self.process).map_err(Into::into).and_then(|it| write_atomically(&mark, &it, 0o640)));
        self.set(OUTWEIGHS_ALL)?;
        // One of them may have got its state meanwhile.
        let told = self.has_the_only_state(arbitrators);
        if told.unwrap_or_else(|| self.withdraws_first(told)) {
            self.set("gmcast.isolate=1")?;
            return Ok(true);
        }
        self.set(AS_EVER)?;
        kept(remove_durably(&mark));
        Ok(false)
    }

    fn withdraws_first(&self, told: Option<bool>) -> bool {
        withdraws_first(told, || {
            self.farewell.asks.store(true, Ordering::Relaxed);
            Client::ask_others(&self.config, false)
        })
    }

    fn has_the_only_state(&self, arbitrators: u32) -> Option<bool> {
        has_the_only_state(&mariadbd::error_log_since(&self.config, self.log_since), arbitrators)
    }

    fn look(&self) -> (Sql, Option<Wsrep>) {
        self.looks.look(&self.config.mariadb.socket, &self.config.mariadb.admin_user)
    }

    fn set(&self, option: &str) -> mysql::Result<()> {
        self.looks.set_option(&self.config.mariadb.socket, &self.config.mariadb.admin_user, option)
    }
}

/// How many arbitrators are known to be in its view.
fn arbitrators_of(seen: Option<&Wsrep>) -> u32 {
    seen.filter(|w| w.lists_all()).map_or(0, Wsrep::arbitrators)
}

/// Whether this process has left the others in order to end, and its supervisor died before it did.
pub(super) fn has_withdrawn(run_dir: &Path, process: ProcessMark) -> bool {
    let kept = std::fs::read(mark_in(run_dir)).ok();
    kept.and_then(|mark| serde_json::from_slice::<ProcessMark>(&mark).ok()) == Some(process)
}

fn mark_in(run_dir: &Path) -> PathBuf {
    run_dir.join("leaves-alone")
}
