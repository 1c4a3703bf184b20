//! The thread that observes the local member. Requests are answered from its latest result, so a hung `mariadbd`
//! cannot block a health check.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::Result;
use galera::position::Position;
use host::log;
use host::mariadbd::eviction::clear_completed_eviction;
use host::program::watchdog;
use protocol::log_event::LogLevel;
use protocol::rules::health::{HealthPolicy, HealthState, MemberHealth, evaluate_health};
use protocol::types::lost_data::RestoreWait;
use protocol::types::writer::WriterStatus;
use tokio::sync::watch;

use super::cluster_poller::{SharedClusterPoll, latest_poll};
use super::serving_peer_monitors::ServingPeerMonitor;
use crate::lost_data::LostDataMonitor;
use crate::observer::MemberObserver;
use crate::settings_monitor::SettingsMonitor;
use crate::snapshot::{OBSERVATION_INTERVAL, ObservationSnapshot};
use crate::state::stall_status::StallStatus;
use crate::workload_monitor::WorkloadSamples;

/// Time after which an observation counts as hung. Each of its queries and requests has a timeout of a few seconds.
const HANG_TIMEOUT: Duration = Duration::from_secs(60);

/// Observes the local member every second, or sooner on request, and publishes the result with the member's health.
pub(crate) struct ObservationLoop {
    pub(crate) observer: MemberObserver,
    pub(crate) policy: HealthPolicy,
    pub(crate) settings: Arc<SettingsMonitor>,
    pub(crate) workload: WorkloadSamples,
    pub(crate) lost_data: LostDataMonitor,
    pub(crate) stall: watch::Receiver<StallStatus>,
    pub(crate) serving_peer: ServingPeerMonitor,
    pub(crate) cluster_poll: SharedClusterPoll,
    pub(crate) writer: watch::Receiver<Option<WriterStatus>>,
}

impl ObservationLoop {
    /// Runs until either channel is closed.
    pub(crate) fn run(self, publish: &watch::Sender<Option<Arc<ObservationSnapshot>>>, wakeups: &Receiver<()>) {
        let mut previous_health = None;
        let mut position: (Option<Position>, Instant) = (None, Instant::now());
        loop {
            watchdog::heartbeat("observer", HANG_TIMEOUT);
            let started_at = Instant::now();
            let mut observation = self.observer.observe();
            // A joiner polls its peers first, so it finds their evict lists already cleared.
            let cleanup = observation.wsrep.as_mut().map(|w| clear_completed_eviction(self.observer.config(), w));
            if self.observer.config().single_writer {
                let before_first_poll =
                    || WriterStatus { member: observation.member.name.clone(), ..WriterStatus::default() };
                observation.writer = Some(self.writer.borrow().clone().unwrap_or_else(before_first_poll));
            }
            observation.monitoring.lost_data = self.lost_data.status_for(&observation, self.observer.config());
            if observation.wsrep.is_some() {
                observation.monitoring.workload = self.workload.borrow().as_ref().map(|it| it.summary.clone());
                observation.monitoring.settings = self.settings.summary();
            }
            observation.write_stall = self.stall.borrow().current.clone();
            observation.monitoring.last_known_good =
                latest_poll(&self.cluster_poll).map(|poll| poll.last_known_good).unwrap_or_default();
            let is_peer_serving = self
                .serving_peer
                .is_another_member_serving(&observation)
                .unwrap_or_else(|| latest_poll(&self.cluster_poll).is_some_and(|poll| poll.is_peer_serving));
            let health = evaluate_health(&observation, self.policy)
                .with_donor_grace(previous_health.as_ref())
                .with_last_member_fallback(is_peer_serving);
            if position.0 != observation.position_status.position() {
                position = (observation.position_status.position(), started_at);
            }
            let snapshot = ObservationSnapshot {
                started_at,
                finished_at: Instant::now(),
                position_changed_at: position.1,
                health: health.clone(),
                observation,
                global_status: self.observer.last_global_status_sample(),
            };
            if publish.send(Some(Arc::new(snapshot))).is_err() {
                return;
            }
            // Log only after publishing, because the log disk may be the one that hangs.
            log_health_change(&mut previous_health, health);
            cleanup.iter().for_each(log_cleanup);
            let remaining = OBSERVATION_INTERVAL.saturating_sub(started_at.elapsed());
            if let Err(RecvTimeoutError::Disconnected) = wakeups.recv_timeout(remaining) {
                return;
            }
        }
    }
}

/// Logs `health.changed` if the health code, the healthy flag or the level differs from `last`, and updates `last`.
fn log_health_change(last: &mut Option<MemberHealth>, current: MemberHealth) {
    let summary = |health: &MemberHealth| (health.state.code(), health.healthy, summarize_health(&health.state).0);
    if last.as_ref().map(summary) != Some(summary(&current)) {
        let (level, reason) = summarize_health(&current.state);
        log::event(
            level,
            "health.changed",
            &[("code", &current.state.code()), ("healthy", &current.healthy), ("reason", &reason)],
        );
        *last = Some(current);
    }
}

/// Returns the level and the reason with which `health.changed` logs a state. The states of a normal start or stop are
/// `Info`.
fn summarize_health(state: &HealthState) -> (LogLevel, String) {
    let level = match state {
        // The supervisor's status is long and can advise a forced bootstrap. The supervisor logs its own reason.
        HealthState::ServerStopped(_) => return (LogLevel::Info, "mariadbd is not running".to_owned()),
        HealthState::AwaitingRestore(RestoreWait::NotListed) => LogLevel::Info,
        HealthState::Inconsistent
        | HealthState::AwaitingRestore(_)
        | HealthState::WsrepOff
        | HealthState::NilStateUuid
        | HealthState::NonPrimary(_)
        | HealthState::DiskFault(_)
        | HealthState::Misconfigured(_)
        | HealthState::WritesStalled(_)
        | HealthState::AccessDenied => LogLevel::Error,
        HealthState::Disconnected
        | HealthState::NotReady
        | HealthState::ReadOnly
        | HealthState::RejectingQueries
        | HealthState::Unresponsive
        | HealthState::TooManyConnections
        | HealthState::SqlError(_)
        | HealthState::NoWsrepStatus
        | HealthState::Unreachable => LogLevel::Warn,
        _ => LogLevel::Info,
    };
    (level, state.to_string())
}

/// Logs the result of [`eviction::clear_completed_eviction`].
fn log_cleanup(result: &Result<bool>) {
    match result {
        Ok(false) => {}
        Ok(true) => log::info("eviction.cleared", &[]),
        Err(e) => log::warn("eviction.clear_failed", &[("reason", &format!("{e:#}"))]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_changes_are_logged_by_severity_and_without_advice() {
        let states = [HealthState::Joining, HealthState::Unresponsive, HealthState::Inconsistent];
        assert_eq!(states.map(|state| summarize_health(&state).0), [LogLevel::Info, LogLevel::Warn, LogLevel::Error]);
        let waiting = HealthState::ServerStopped("to force a bootstrap, add --accept-missing mysql/2".into());
        assert_eq!(summarize_health(&waiting).1, "mariadbd is not running");
    }
}
