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
use galera::log_markers::{is_only_member_with_state, last_shift_has_complete_state};
use galera::wsrep::WsrepStatus;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::files::{remove_durably, write_atomically};
use host::log_reason::LogReason;
use host::sql::SqlProber;
use host::{log, mariadbd};
use protocol::rules::leave::should_isolate_before_stop;
use protocol::types::observation::SqlProbe;
use protocol::types::process::ProcessId;

/// How long the others may take to notice: Galera suspects a silent member after 5 s, and gives it up after 15 s.
const ISOLATION_TIMEOUT: Duration = Duration::from_secs(20);
/// Pause between two looks at that.
const ISOLATION_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// More than all others together: the most that one member can count in a quorum.
const MAX_PC_WEIGHT: &str = "pc.weight=255";
/// What each member counts otherwise; no property sets it.
const DEFAULT_PC_WEIGHT: &str = "pc.weight=1";

/// How far the last look before a stop has come, for whoever waits for it.
#[derive(Debug, Default)]
pub(super) struct FinalProbeProgress {
    /// It asks the other members.
    polling_peers: AtomicBool,
    /// The log says that it has to leave them first.
    isolation_expected: AtomicBool,
    /// It leaves them first.
    isolating: AtomicBool,
    /// Nobody waits for it any more.
    cancelled: AtomicBool,
}

impl FinalProbeProgress {
    /// How long it may take more than a look at the own server, where a member is asked for `ask` at most.
    pub(super) fn extra_timeout(&self, agent_timeout: Duration) -> Duration {
        let poll_time = if self.polling_peers.load(Ordering::Relaxed) { 2 * agent_timeout } else { Duration::ZERO };
        let isolation_waits =
            u32::from(self.isolation_expected.load(Ordering::Relaxed)) + u32::from(self.is_isolating());
        poll_time + isolation_waits * ISOLATION_TIMEOUT
    }

    /// Whether it has left the others, or is about to.
    pub(super) fn is_isolating(&self) -> bool {
        self.isolating.load(Ordering::Relaxed)
    }

    /// It is waited for no longer: SIGTERM is sent.
    pub(super) fn cancel(&self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }
}

/// The last look before a stop.
pub(super) struct FinalProbe {
    pub(super) config: Arc<MemberConfig>,
    pub(super) sql_prober: Arc<SqlProber>,
    pub(super) process: ProcessId,
    /// Where the error log's lines of this life begin.
    pub(super) log_offset: u64,
    /// What it said at the look before: for a log whose last shift is rotated away, and a server that is slow now.
    pub(super) previous_wsrep: Option<WsrepStatus>,
    pub(super) progress: Arc<FinalProbeProgress>,
}

impl FinalProbe {
    /// What is met, once the others are left that have to be left first.
    pub(super) fn run(&self) -> (SqlProbe, Option<WsrepStatus>) {
        // Where the log tells so, a server that is slow to answer is no reason to leave the joiners behind.
        let log = mariadbd::read_error_log_from(&self.config, self.log_offset);
        let had_state = self.previous_wsrep.as_ref().is_some_and(|w| w.local_state.has_complete_state());
        let only_copy = last_shift_has_complete_state(&log).unwrap_or(had_state)
            && is_only_member_with_state(&log, arbitrator_count(self.previous_wsrep.as_ref())) == Some(true);
        self.progress.isolation_expected.store(only_copy, Ordering::Relaxed);
        let (probe, wsrep) = self.probe_sql();
        let has_state = |w: &WsrepStatus| w.is_primary() && w.cluster_size > 1 && w.local_state.has_complete_state();
        let arbitrators = arbitrator_count(wsrep.as_ref().or(self.previous_wsrep.as_ref()));
        if !wsrep.as_ref().map_or(only_copy && !matches!(probe, SqlProbe::Closed { .. }), has_state)
            || !self.should_isolate(self.log_shows_only_complete_state(arbitrators))
            || self.progress.cancelled.load(Ordering::Relaxed)
        {
            return (probe, wsrep);
        }
        self.progress.isolating.store(true, Ordering::Relaxed);
        log::info("leave.alone", &[("why", &LogReason::OnlyJoinersRemain)]);
        let deadline = Instant::now() + ISOLATION_TIMEOUT;
        let isolated = self.isolate_with_retries(deadline, arbitrators);
        loop {
            let (probe, wsrep) = self.probe_sql();
            let has_peers = wsrep.as_ref().is_some_and(|w| w.is_primary() && w.cluster_size > 1);
            if !isolated || !has_peers || Instant::now() >= deadline {
                return (probe, wsrep);
            }
            std::thread::sleep(ISOLATION_POLL_INTERVAL);
        }
    }

    /// Tries until the others are left: Galera refuses it while its view changes, and answers late while a member is
    /// silent.
    fn isolate_with_retries(&self, deadline: Instant, arbitrators: u32) -> bool {
        let mut last_logged = String::new();
        loop {
            let reason = match self.try_isolate(arbitrators) {
                Ok(isolated) => return isolated,
                Err(e) => e.to_string(),
            };
            if Instant::now() >= deadline {
                log::error("leave.not_alone", &[("why", &reason)]);
                return false;
            }
            if last_logged != reason {
                log::warn("leave.tried_again", &[("why", &reason)]);
                last_logged = reason;
            }
            std::thread::sleep(ISOLATION_POLL_INTERVAL);
        }
    }

    /// Whether the others are left; not where one of them has got its state meanwhile.
    fn try_isolate(&self, arbitrators: u32) -> mysql::Result<bool> {
        let marker = isolation_marker_path(&self.config.paths.run_dir);
        // Only a supervisor that comes after this one needs it.
        let warn_on_error =
            |result: Result<()>| result.unwrap_or_else(|e| log::warn("leave.not_kept", &[("why", &format!("{e:#}"))]));
        warn_on_error(
            serde_json::to_vec(&self.process)
                .map_err(Into::into)
                .and_then(|json| write_atomically(&marker, &json, 0o640)),
        );
        self.set_provider_option(MAX_PC_WEIGHT)?;
        // One of them may have got its state meanwhile.
        let only_copy = self.log_shows_only_complete_state(arbitrators);
        if only_copy.unwrap_or_else(|| self.should_isolate(only_copy)) {
            self.set_provider_option("gmcast.isolate=1")?;
            return Ok(true);
        }
        self.set_provider_option(DEFAULT_PC_WEIGHT)?;
        warn_on_error(remove_durably(&marker));
        Ok(false)
    }

    fn should_isolate(&self, only_copy: Option<bool>) -> bool {
        should_isolate_before_stop(only_copy, || {
            self.progress.polling_peers.store(true, Ordering::Relaxed);
            AgentClient::poll_peers(&self.config, false)
        })
    }

    fn log_shows_only_complete_state(&self, arbitrators: u32) -> Option<bool> {
        is_only_member_with_state(&mariadbd::read_error_log_from(&self.config, self.log_offset), arbitrators)
    }

    fn probe_sql(&self) -> (SqlProbe, Option<WsrepStatus>) {
        self.sql_prober.probe_server(&self.config.mariadb.socket, &self.config.mariadb.admin_user)
    }

    fn set_provider_option(&self, option: &str) -> mysql::Result<()> {
        self.sql_prober.set_provider_option(&self.config.mariadb.socket, &self.config.mariadb.admin_user, option)
    }
}

/// How many arbitrators are known to be in its view.
fn arbitrator_count(wsrep: Option<&WsrepStatus>) -> u32 {
    wsrep.filter(|w| w.is_address_list_current()).map_or(0, WsrepStatus::arbitrator_count)
}

/// Whether this process has left the others in order to end, and its supervisor died before it did.
pub(super) fn was_isolated_for_shutdown(run_dir: &Path, process: ProcessId) -> bool {
    let contents = std::fs::read(isolation_marker_path(run_dir)).ok();
    contents.and_then(|marker| serde_json::from_slice::<ProcessId>(&marker).ok()) == Some(process)
}

fn isolation_marker_path(run_dir: &Path) -> PathBuf {
    run_dir.join("leaves-alone")
}
