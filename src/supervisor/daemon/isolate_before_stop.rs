//! Final probe before a stop. If this member is the only one in its component with complete state, it isolates itself
//! from the joiners before it shuts down.
//!
//! Otherwise Galera lets the joiners continue as a primary component without any data ("No node with complete state").
//! The first outdated member that reaches them then donates its state, and serves clients without the transactions that
//! were committed here ("Partial re-merge", `gcs/src/gcs_state_msg.cpp`). To prevent that, this member raises its
//! `pc.weight` above theirs and then sets `gmcast.isolate`: it stays primary on its own, and the joiners become
//! non-primary. An arbitrator does not count as having state: it has no data, and may be leaving at the same time.

use std::time::{Duration, Instant};

use anyhow::Result;
use galera::log_markers::{is_only_member_with_state, last_shift_has_complete_state};
use galera::wsrep::WsrepStatus;
use host::agent_api::client::AgentClient;
use host::log;
use host::state::server_marker::ServerMarker;
use protocol::rules::leave::should_isolate_before_stop;
use protocol::supervisor::event::{FinalProbeStep, ServerEvent};
use protocol::supervisor::stopping::ISOLATION_TIMEOUT;
use protocol::types::observation::SqlProbe;

use super::server_handle::ServerHandle;

const ISOLATION_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Galera's maximum quorum weight, which outweighs all other members together.
const MAX_PC_WEIGHT: &str = "pc.weight=255";
/// Galera's default quorum weight. No job property overrides it.
const DEFAULT_PC_WEIGHT: &str = "pc.weight=1";

/// Probes `mariadbd`, and checks whether only joiners would remain in its component. `previous_wsrep` is used if the
/// last state shift was rotated out of the error log, or if the server is now too slow to answer.
pub(super) fn run_final_probe(server: &ServerHandle, previous_wsrep: Option<&WsrepStatus>) -> ServerEvent {
    // Consult the error log too, so that the isolation is not skipped just because SQL is slow to answer.
    let log = server.read_error_log();
    let had_state = previous_wsrep.is_some_and(|w| w.local_state.has_complete_state());
    let only_copy = last_shift_has_complete_state(&log).unwrap_or(had_state)
        && is_only_member_with_state(&log, arbitrator_count(previous_wsrep)) == Some(true);
    if only_copy {
        server.send_event(ServerEvent::FinalProbeProgressed(FinalProbeStep::IsolationExpected));
    }
    let (probe, wsrep) = server.probe_sql();
    let has_state = |w: &WsrepStatus| w.is_primary() && w.cluster_size > 1 && w.local_state.has_complete_state();
    let arbitrators = arbitrator_count(wsrep.as_deref().or(previous_wsrep));
    if wsrep.as_deref().map_or(only_copy && !matches!(probe, SqlProbe::Closed { .. }), has_state)
        && should_isolate(server, is_only_member_with_state(&server.read_error_log(), arbitrators))
    {
        return ServerEvent::FinalProbeProgressed(FinalProbeStep::IsolationNeeded { arbitrators });
    }
    ServerEvent::FinalProbeFinished(probe, wsrep)
}

/// Isolates `mariadbd` from the joiners, waits until they have left its view, and returns the last probe.
pub(super) fn isolate(server: &ServerHandle, arbitrators: u32) -> ServerEvent {
    let deadline = Instant::now() + ISOLATION_TIMEOUT;
    let isolated = isolate_with_retries(server, deadline, arbitrators);
    loop {
        let (probe, wsrep) = server.probe_sql();
        let has_peers = wsrep.as_ref().is_some_and(|w| w.is_primary() && w.cluster_size > 1);
        if !isolated || !has_peers || Instant::now() >= deadline {
            return ServerEvent::FinalProbeFinished(probe, wsrep);
        }
        std::thread::sleep(ISOLATION_POLL_INTERVAL);
    }
}

/// Retries the isolation until `deadline`, and returns whether the member was isolated. Galera refuses the settings
/// during a view change, and answers slowly while a member is unresponsive.
fn isolate_with_retries(server: &ServerHandle, deadline: Instant, arbitrators: u32) -> bool {
    let mut last_logged = String::new();
    loop {
        let reason = match try_isolate(server, arbitrators) {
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
fn try_isolate(server: &ServerHandle, arbitrators: u32) -> mysql::Result<bool> {
    let marker = ServerMarker::isolation_before_stop(&server.config.paths.run_dir);
    // A failure is not fatal: the marker only matters to a later supervisor that adopts this process.
    let warn_on_error = |result: Result<()>| {
        result.unwrap_or_else(|e| log::warn("leave.marker_write_failed", &[("reason", &format!("{e:#}"))]))
    };
    warn_on_error(marker.set(server.process.process_id()));
    server.set_provider_option(MAX_PC_WEIGHT)?;
    // Check again: a joiner may have completed its state transfer in the meantime.
    let only_copy = is_only_member_with_state(&server.read_error_log(), arbitrators);
    if only_copy.unwrap_or_else(|| should_isolate(server, only_copy)) {
        server.set_provider_option("gmcast.isolate=1")?;
        return Ok(true);
    }
    server.set_provider_option(DEFAULT_PC_WEIGHT)?;
    warn_on_error(marker.remove());
    Ok(false)
}

fn should_isolate(server: &ServerHandle, only_copy: Option<bool>) -> bool {
    should_isolate_before_stop(only_copy, || {
        server.send_event(ServerEvent::FinalProbeProgressed(FinalProbeStep::PollingPeers));
        AgentClient::poll_peers(&server.config, false)
    })
}

/// Returns the number of arbitrators in the current view, or 0 if that is unknown.
fn arbitrator_count(wsrep: Option<&WsrepStatus>) -> u32 {
    wsrep.filter(|w| w.is_address_list_current()).map_or(0, WsrepStatus::arbitrator_count)
}
