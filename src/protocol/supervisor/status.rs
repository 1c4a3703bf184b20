//! The status that the supervisor publishes over its control socket.

use galera::position::Position;

use super::activity_text::SupervisorActivity;
use super::event::PollSnapshot;
use super::running::{RunningServer, SupervisedProcess};
use super::{Supervisor, SupervisorStage};
use crate::maintenance::BlockedByMaintenance;
use crate::rules::force_advice::{ForcedBootstrapAdvice, advise_forced_bootstrap};
use crate::rules::start_decision::WaitReason;
use crate::types::fence::Fence;
use crate::types::observation::{PeerStatus, SupervisedServerStatus, SupervisorPhase, SupervisorStatus};

impl Supervisor {
    /// Returns the status at the time of the last event. The executor adds the last operation's outcome and the
    /// progress counters of its background tasks.
    pub fn status(&self) -> SupervisorStatus {
        let server = self.running_server();
        SupervisorStatus {
            phase: self.phase(),
            phase_elapsed_secs: self.now.saturating_duration_since(self.phase_started_at).as_secs(),
            detail: self.activity_text(),
            offline_position: self.recovered.position_status.clone(),
            fence: self.current_fence(),
            last_outcome: None,
            join_refusal: match &self.stage {
                SupervisorStage::Waiting(wait) => wait.join_refusal.clone(),
                _ => None,
            },
            child: match &self.stage {
                SupervisorStage::Running(server) => Some(self.running_server_status(server)),
                SupervisorStage::Stopping(server) => Some(self.process_status(server.process)),
                _ => None,
            },
            view_age_secs: server.and_then(|server| server.view_age_secs(self.now)),
            pending_post_sync: server.and_then(|server| server.post_sync.pending_step()).map(|step| step.to_string()),
            maintenance_gate: self.maintenance_gate.status(self.now),
            position_regression: self.recovered.regression,
            tables_without_files: self.recovered.tables_without_files.clone(),
            position_recovery_failures: self.recovered.failures,
            position_recovery_progress: 0,
            rollback_rows: None,
        }
    }

    /// Returns the position from the last position recovery or SQL probe, which every log line shows.
    pub fn last_known_position(&self) -> Option<Position> {
        self.last_known_position
    }

    pub(super) fn phase(&self) -> SupervisorPhase {
        match &self.stage {
            SupervisorStage::Preparing => SupervisorPhase::Preparing,
            SupervisorStage::RecoveringPosition => SupervisorPhase::RecoveringPosition,
            SupervisorStage::Waiting(_) if self.is_start_fenced() => SupervisorPhase::Fenced,
            SupervisorStage::Waiting(_) => SupervisorPhase::Waiting,
            SupervisorStage::Running(server) if server.client_drain.is_some() || server.pending_stop.is_some() => {
                SupervisorPhase::Stopping
            }
            SupervisorStage::Running(server) if server.sql_was_open => SupervisorPhase::Serving,
            SupervisorStage::Running(_) => SupervisorPhase::Starting,
            SupervisorStage::Stopping(_) | SupervisorStage::Exiting { .. } => SupervisorPhase::Stopping,
        }
    }

    pub(super) fn activity_text(&self) -> String {
        let activity = match &self.stage {
            SupervisorStage::Preparing => SupervisorActivity::PreparingDatadir,
            SupervisorStage::RecoveringPosition => SupervisorActivity::RecoveringPosition,
            SupervisorStage::Waiting(wait) => match self.current_fence().filter(|_| self.is_start_fenced()) {
                Some(Fence { owner, ttl_secs: remaining_secs, reason, .. }) => {
                    SupervisorActivity::Fenced { owner, remaining_secs, reason }
                }
                None => return wait.detail.clone(),
            },
            SupervisorStage::Running(server) => match (&server.pending_stop, &server.client_drain) {
                (Some(stop), _) => SupervisorActivity::Stopping(stop.reason.clone()),
                (None, Some(drain)) => SupervisorActivity::DrainingClients(drain.reason.clone()),
                (None, None) => return server.activity_text(self.now),
            },
            SupervisorStage::Stopping(server) => SupervisorActivity::Stopping(server.reason.clone()),
            SupervisorStage::Exiting { .. } => SupervisorActivity::FlushingBeforeExit,
        };
        activity.to_string()
    }

    /// Describes what this member is waiting for, followed by advice on forcing a bootstrap if that is an option.
    pub(super) fn describe_wait(&self, wait: &WaitReason, poll: &PollSnapshot) -> String {
        let Some(refusal) = wait.bootstrap_refusal() else { return wait.to_string() };
        let own = PeerStatus::from_observation(&self.settings.local_member, poll.own.clone());
        let statuses: Vec<PeerStatus> = poll.peers.iter().cloned().chain([own]).collect();
        let advice = advise_forced_bootstrap(&self.settings.cluster, &statuses, refusal);
        let in_maintenance =
            matches!(wait, WaitReason::Maintenance { blocked_by: BlockedByMaintenance::Active(_), .. });
        let advice =
            if in_maintenance { advice.map(ForcedBootstrapAdvice::with_during_maintenance_flag) } else { advice };
        format!("{wait}{}", advice.map_or(String::new(), |advice| format!(". {advice}")))
    }

    fn process_status(&self, process: SupervisedProcess) -> SupervisedServerStatus {
        SupervisedServerStatus::new(process.pid, process.start_mode, process.age(self.now).as_secs())
    }

    fn running_server_status(&self, server: &RunningServer) -> SupervisedServerStatus {
        let timeouts = self.settings.startup_timeouts;
        SupervisedServerStatus {
            startup_progress: server.startup_watchdog.progress_count,
            donor_stall: server.donor_watchdog.transfer_stall(timeouts.donor_stall_timeout(), self.now),
            donor_sst_bytes: server.donor_watchdog.total_bytes,
            joiner_stall: server.startup_watchdog.transfer_stall(timeouts, self.now),
            sst_progress: server.startup_watchdog.sst_progress(self.now),
            ..self.process_status(server.process)
        }
    }
}
