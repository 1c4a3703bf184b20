//! Final probe before a stop. If this member is the only one in its component with complete state, it isolates itself
//! from the joiners before it shuts down.
//!
//! Otherwise Galera lets the joiners continue as a primary component without any data ("No node with complete state").
//! The first outdated member that reaches them then donates its state, and serves clients without the transactions that
//! were committed here ("Partial re-merge", `gcs/src/gcs_state_msg.cpp`). To prevent that, this member raises its
//! `pc.weight` above theirs and then sets `gmcast.isolate`: it stays primary on its own, and the joiners become
//! non-primary. An arbitrator does not count as having state: it has no data, and may be leaving at the same time.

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
use host::sql::SqlProberWithFallbackConnection;
use host::{log, mariadbd};
use protocol::rules::leave::should_isolate_before_stop;
use protocol::types::observation::SqlProbe;
use protocol::types::process_and_crashes::ProcessId;

/// Time allowed for the isolation to take effect. Galera suspects a silent member after 5 s and evicts it after 15 s.
const ISOLATION_TIMEOUT: Duration = Duration::from_secs(20);
const ISOLATION_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Galera's maximum quorum weight, which outweighs all other members together.
const MAX_PC_WEIGHT: &str = "pc.weight=255";
/// Galera's default quorum weight. No job property overrides it.
const DEFAULT_PC_WEIGHT: &str = "pc.weight=1";

/// Flags shared between the thread that runs the final probe before a stop and the event loop that waits for it.
#[derive(Debug, Default)]
pub(super) struct PreStopProbeFlags {
    polling_peers: AtomicBool,
    /// The error log indicates that this member will have to isolate itself.
    isolation_expected: AtomicBool,
    isolating: AtomicBool,
    /// The event loop has stopped waiting for the probe.
    cancelled: AtomicBool,
}

impl PreStopProbeFlags {
    /// Returns the time to add to the final probe's timeout for the peer polling and isolation it has started or
    /// expects. `agent_timeout` is the timeout of one request to a peer's agent.
    pub(super) fn extra_timeout(&self, agent_timeout: Duration) -> Duration {
        let poll_time = if self.polling_peers.load(Ordering::Relaxed) { 2 * agent_timeout } else { Duration::ZERO };
        let isolation_waits =
            u32::from(self.isolation_expected.load(Ordering::Relaxed)) + u32::from(self.is_isolating());
        poll_time + isolation_waits * ISOLATION_TIMEOUT
    }

    /// Returns true if this member has isolated itself from its peers, or is about to.
    pub(super) fn is_isolating(&self) -> bool {
        self.isolating.load(Ordering::Relaxed)
    }

    /// Tells the probe thread not to start an isolation, because the stop signal is being sent.
    pub(super) fn cancel(&self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }
}

/// The last wsrep probe before `mariadbd` is stopped, including the isolation from joiners if that is needed.
pub(super) struct PreStopProbeAndIsolation {
    pub(super) config: Arc<MemberConfig>,
    pub(super) sql_prober: Arc<SqlProberWithFallbackConnection>,
    pub(super) process: ProcessId,
    /// Byte offset in the error log at which this `mariadbd` run starts.
    pub(super) log_offset: u64,
    /// Result of the previous wsrep probe. Used if the last state shift was rotated out of the error log, or if the
    /// server is now too slow to answer.
    pub(super) previous_wsrep: Option<WsrepStatus>,
    pub(super) progress: Arc<PreStopProbeFlags>,
}

impl PreStopProbeAndIsolation {
    /// Probes `mariadbd`, isolates it if only joiners would remain in its component, and returns the last probe result.
    pub(super) fn run(&self) -> (SqlProbe, Option<WsrepStatus>) {
        // Consult the error log too, so that the isolation is not skipped just because SQL is slow to answer.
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
        let reason = "the other members are still joining, and would stay primary without complete data";
        log::info("leave.isolated", &[("reason", &reason)]);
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

    /// Retries the isolation until `deadline`, and returns whether the member was isolated. Galera refuses the settings
    /// during a view change, and answers slowly while a member is unresponsive.
    fn isolate_with_retries(&self, deadline: Instant, arbitrators: u32) -> bool {
        let mut last_logged = String::new();
        loop {
            let reason = match self.try_isolate(arbitrators) {
                Ok(isolated) => return isolated,
                Err(e) => e.to_string(),
            };
            if Instant::now() >= deadline {
                log::error("leave.isolate_failed", &[("reason", &reason)]);
                return false;
            }
            if last_logged != reason {
                log::warn("leave.retried", &[("reason", &reason)]);
                last_logged = reason;
            }
            std::thread::sleep(ISOLATION_POLL_INTERVAL);
        }
    }

    /// Raises `pc.weight` and sets `gmcast.isolate`. Returns false, with the weight restored, if another member has
    /// received its state in the meantime.
    fn try_isolate(&self, arbitrators: u32) -> mysql::Result<bool> {
        let marker = isolation_marker_path(&self.config.paths.run_dir);
        // A failure is not fatal: the marker only matters to a later supervisor that adopts this process.
        let warn_on_error = |result: Result<()>| {
            result.unwrap_or_else(|e| log::warn("leave.marker_write_failed", &[("reason", &format!("{e:#}"))]))
        };
        warn_on_error(
            serde_json::to_vec(&self.process)
                .map_err(Into::into)
                .and_then(|json| write_atomically(&marker, &json, 0o640)),
        );
        self.set_provider_option(MAX_PC_WEIGHT)?;
        // Check again: a joiner may have completed its state transfer in the meantime.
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

/// Returns the number of arbitrators in the current view, or 0 if that is unknown.
fn arbitrator_count(wsrep: Option<&WsrepStatus>) -> u32 {
    wsrep.filter(|w| w.is_address_list_current()).map_or(0, WsrepStatus::arbitrator_count)
}

/// Returns true if a previous supervisor isolated this `mariadbd` for a shutdown and died before stopping it.
pub(super) fn was_isolated_for_shutdown(run_dir: &Path, process: ProcessId) -> bool {
    let contents = std::fs::read(isolation_marker_path(run_dir)).ok();
    contents.and_then(|marker| serde_json::from_slice::<ProcessId>(&marker).ok()) == Some(process)
}

fn isolation_marker_path(run_dir: &Path) -> PathBuf {
    run_dir.join("isolate-before-stop")
}
