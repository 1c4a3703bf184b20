//! The periodic check of a running `mariadbd`. It feeds the watchdogs, persists a state transfer in progress, and
//! aborts a stuck server or transfer unless maintenance mode forbids that.

use galera::log_markers::{
    detect_transfer_kind, has_received_sst, is_donor_selected, is_in_primary_component, is_state_transfer_required,
    is_synced_but_not_accepting_clients, is_waiting_for_donor, logged_progress_counter, sst_script_reports_ist,
};
use galera::wsrep::WsrepLocalState;
use serde_json::json;

use super::donor_watchdog::{DonorWatchdog, OutgoingTransferSample};
use super::startup_watchdog::StartupSample;
use crate::log_event::LogEvent;
use crate::maintenance::{MaintenanceGatedAction, maintenance_block_reason};
use crate::supervisor::command::{AfterEffects, SupervisorCommand};
use crate::supervisor::event::{LocalSnapshot, PollSnapshot, ServerSample};
use crate::supervisor::transitions::JoinProgressSample;
use crate::supervisor::transitions::stop::StopReason;
use crate::supervisor::{Supervisor, SupervisorStage};
use crate::types::observation::StartMode;

/// The smallest amount of disk I/O that counts as progress. The kernel counts log writes in whole pages.
const PROGRESS_UNIT_BYTES: u64 = 256 * 1024;

impl Supervisor {
    pub(super) fn start_progress_check(&mut self) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        if server.client_drain.is_some() {
            return;
        }
        // A non-primary member polls its peers, and each poll already updates the maintenance gate.
        if server.non_primary_wsrep().is_none() {
            self.commands.push(SupervisorCommand::LoadMaintenance);
        }
        // Watch a transfer until its script exits, even if the member no longer reports Donor. A busy donor can miss an
        // SQL probe. A view change can also make it Synced early, because Galera may repeat the JOIN message of the
        // member's own earlier transfer (`need_to_join` in `gcs/src/gcs.cpp`). Stop watching without quorum, because
        // killing the script would leave the member stuck in Donor.
        let is_donor = server.has_local_state(WsrepLocalState::Donor)
            || server.donor_watchdog.has_transfer() && server.non_primary_wsrep().is_none();
        let is_catching_up = server.is_starting() || server.has_local_state(WsrepLocalState::Joined);
        if !is_catching_up {
            server.startup_watchdog.reset(self.now);
        }
        // A sample reads the error log and `/proc`, so take none from a server that no watchdog applies to.
        let may_be_aborted = server.disconnected_since.is_some()
            || server.isolated_for_shutdown
            || server.has_local_state(WsrepLocalState::Inconsistent);
        if is_donor || is_catching_up || may_be_aborted {
            // Listing the ports makes the kernel walk all its connections, and matters only for an adopted server.
            let check_client_port = server.process.start_mode == StartMode::Adopted && server.is_socket_closed;
            self.commands.push(SupervisorCommand::SampleServer { is_donor, check_client_port });
        } else {
            server.donor_watchdog = DonorWatchdog::default();
            server.donor_without_transfer_since = None;
            server.abort_blocked_reason = None;
        }
    }

    pub(crate) fn on_server_sampled(&mut self, sample: ServerSample) {
        self.record_startup_progress(&sample);
        self.abort_donation_if_stalled(sample.donation, &sample.local);
        self.abort_server_if_stuck(&sample.local);
    }

    fn record_startup_progress(&mut self, sample: &ServerSample) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        // Count disk I/O too: applying one statement can take hours without advancing the seqno.
        let applied = server.last_wsrep().and_then(|w| w.last_committed).unwrap_or_default();
        let work_done = applied.wrapping_add(sample.disk_io_bytes / PROGRESS_UNIT_BYTES);
        if server.is_starting() {
            let (log, received_bytes) = (&sample.local.error_log, sample.received_bytes);
            let startup_sample = StartupSample {
                logged_primary: is_in_primary_component(log),
                received_bytes,
                has_donor: received_bytes.is_some() && is_donor_selected(log),
                transfer_kind: detect_transfer_kind(log, received_bytes.unwrap_or_default()),
                waiting_for_donor: is_waiting_for_donor(log),
                sql_reports_joining: server.has_local_state(WsrepLocalState::Joining),
                ist_port_open: sample.is_ist_port_open,
                client_port_closed: sample.is_client_port_closed,
                synced_but_not_ready: is_synced_but_not_accepting_clients(log),
                work_done: work_done.wrapping_add(logged_progress_counter(log)),
            };
            server.startup_watchdog.record_sample(startup_sample, self.now);
            self.persist_incoming_transfer(&sample.local);
        } else if server.has_local_state(WsrepLocalState::Joined) {
            server.startup_watchdog.record_applied_seqno(work_done, self.now);
        }
    }

    fn persist_incoming_transfer(&mut self, local: &LocalSnapshot) {
        let (Some(server), log) = (self.running_server(), &local.error_log) else { return };
        let is_sst = server.startup_watchdog.is_sst_overwriting_data() || has_received_sst(log);
        let transfer_after_pc_recovery = server.pc_recovery_baseline.filter(|_| is_state_transfer_required(log));
        let is_new_join = transfer_after_pc_recovery.is_some();
        if is_new_join {
            self.sst_fsync.on_join_started();
        }
        // Flush the error log before recording an IST. Otherwise, after a crash, the log could end with an earlier run,
        // which would look like a start outside the supervisor.
        let is_ist = sst_script_reports_ist(log);
        if is_ist && (is_new_join || self.member_state.join.pending.as_ref().is_some_and(|join| !join.is_ist)) {
            self.commands.push(SupervisorCommand::FsyncErrorLog);
        }
        let effects = self.transitions().on_join_sample(&JoinProgressSample {
            transfer_after_pc_recovery,
            boot_id: self.settings.boot_id,
            sst: is_sst.then(|| self.current_sst()),
            is_ist,
            saved_view: local.saved_view(),
        });
        // Clear the baseline only once the transfer is persisted, so that a failed write is retried.
        let next = if is_new_join { AfterEffects::ClearPcRecoveryBaseline } else { AfterEffects::RetryOnFailure };
        self.apply(effects, next);
    }

    fn abort_donation_if_stalled(&mut self, donation: Option<OutgoingTransferSample>, local: &LocalSnapshot) {
        let may_abort = self.local_maintenance_block(MaintenanceGatedAction::AbortStart, local).is_none();
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        server.record_donor_sample(donation.is_some(), &local.disk, self.now);
        if server.donor_watchdog.record_sample(donation, self.now) {
            self.commands.push(SupervisorCommand::MeasureDonation);
        }
        let timeout = self.settings.startup_timeouts.donor_stall_timeout();
        if may_abort && server.donor_watchdog.has_timed_out(timeout, self.now) {
            server.donor_watchdog = DonorWatchdog::default();
            self.commands.push(SupervisorCommand::KillDonorScripts);
            let reason =
                format!("the state transfer has sent no data for {} s; the joiner is gone or hung", timeout.as_secs());
            self.log(LogEvent::warn("sst.aborted", &[("reason", &reason)]).with_journal(json!({ "reason": reason })));
        }
    }

    pub(crate) fn on_donation_measured(&mut self, bytes: u64) {
        if let SupervisorStage::Running(server) = &mut self.stage {
            server.donor_watchdog.total_bytes = Some(bytes);
        }
    }

    fn abort_server_if_stuck(&mut self, local: &LocalSnapshot) {
        let blocked = self.local_maintenance_block(MaintenanceGatedAction::AbortStart, local);
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        let timeouts = self.settings.startup_timeouts;
        let lost_vote = server.lost_vote_abort_reason(&self.member_state, local);
        match (lost_vote.or_else(|| server.abort_reason(&local.error_log, timeouts, self.now)), blocked) {
            (None, _) => server.abort_blocked_reason = None,
            (Some(reason), None) => self.begin_stop(StopReason::Aborted(reason), self.settings.stop_timeout),
            (Some(reason), Some(blocked)) => {
                let message = reason.describe_blocked_by_maintenance(&blocked);
                // Log only the first message: it contains a duration that changes with every check.
                if server.abort_blocked_reason.replace(message.clone()).is_none() {
                    let event = LogEvent::warn("mariadbd.left_running", &[("reason", &message)]);
                    self.log(event.with_journal(json!({ "reason": message })));
                }
            }
        }
    }

    /// Aborts a starting `mariadbd` if the peers show that its start cannot succeed.
    pub(crate) fn on_poll_while_starting(&mut self, poll: &PollSnapshot) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        let PollSnapshot { own, peers, error_log, .. } = poll;
        server.update_watchdog_from_peers(peers, &self.member_state, self.now);
        // Do not replace the reason of a pending stop: it determines what happens after the stop.
        if server.pending_stop.is_some() || self.is_shutting_down {
            return;
        }
        if let Some(reason) =
            server.abort_reason_from_peers(&self.settings.cluster, own, peers, error_log, self.fence.is_some())
            && maintenance_block_reason(MaintenanceGatedAction::AbortStart, own, peers).is_none()
        {
            self.begin_stop(StopReason::Aborted(reason), self.settings.stop_timeout);
        }
    }
}
