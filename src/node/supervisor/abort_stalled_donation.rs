//! Monitors an SST that this member donates. [`protocol::supervisor::running::donor_watchdog`] decides when the
//! transfer has stalled.

use std::sync::Arc;
use std::time::Instant;

use galera::wsrep::WsrepLocalState;
use host::{log, processes};
use protocol::maintenance::{MaintenanceGatedAction, maintenance_block_reason};
use protocol::supervisor::activity_text::SupervisorActivity;
use serde_json::json;

use super::{SupervisorRuntime, SupervisorStage};

impl SupervisorRuntime {
    /// Samples the progress of an outgoing SST, and kills the donor scripts if it has stalled, unless maintenance mode
    /// forbids that.
    pub(super) fn abort_donation_if_stalled(&mut self) {
        let (timeout, now) = (self.startup_timeouts().donor_stall_timeout(), Instant::now());
        let SupervisorStage::Running(running) = &mut self.stage else { return };
        let pid = running.child.pid();
        let sample = if running.state.has_local_state(WsrepLocalState::Donor) {
            processes::donor_sst_progress(pid)
        } else {
            None
        };
        running.state.record_donor_sample(sample.is_some(), || self.datadir.inspect(), now);
        if sample.is_none() {
            running.donated_sst_bytes = Arc::default();
        }
        if running.state.donor_watchdog.record_sample(sample, now) {
            // Measure the SST size in the background: the data directory can have very many files.
            let (size, datadir) = (Arc::clone(&running.donated_sst_bytes), self.datadir.clone());
            std::thread::spawn(move || datadir.estimate_sst_size_bytes().map(|bytes| size.set(bytes)));
        }
        if !running.state.donor_watchdog.has_timed_out(timeout, now)
            || maintenance_block_reason(MaintenanceGatedAction::AbortStart, &self.observe_stopped_self(), &[]).is_some()
        {
            return;
        }
        let (scripts, reason) =
            (processes::kill_donor_scripts(pid), SupervisorActivity::AbortingStalledDonation(timeout).to_string());
        log::warn("sst.aborted", &[("scripts", &scripts), ("reason", &reason)]);
        self.journal.record_event("sst.aborted", json!({ "reason": reason }));
        if let SupervisorStage::Running(running) = &mut self.stage {
            (running.state.donor_watchdog, running.donated_sst_bytes) = Default::default();
        }
    }
}
