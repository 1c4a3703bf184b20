//! Flushes the data received by an SST to disk. The SST scripts do not fsync the files they write, and the storage
//! engine syncs only its own. A VM crash soon after an SST could otherwise leave torn table definitions, and the
//! cluster would evict the member as inconsistent.

use std::time::{Duration, Instant};

use galera::log_markers::has_received_sst;

use super::command::{AfterEffects, SupervisorCommand};
use super::event::LocalSnapshot;
use super::{Supervisor, SupervisorStage};
use crate::exit_codes::ProgramExit;
use crate::log_event::LogEvent;
use crate::state::{MemberState, UnsyncedSst};

/// Maximum wait for the fsync of SST data during a shutdown. The shutdown's own deadline can shorten it.
const FINAL_FSYNC_TIMEOUT: Duration = Duration::from_secs(30);
/// Delay before retrying after the member state could not be saved.
const RETRY_DELAY: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum FsyncProgress {
    #[default]
    Idle,
    Running,
    /// The running fsync began before the latest join. Its success proves nothing about the new data, but it may
    /// receive that data's write error.
    Outdated,
    /// An fsync has failed since the latest join. The kernel reports a write error only once and then treats the pages
    /// as clean, so a later successful fsync would prove nothing.
    Failed,
}

/// Tracks the fsync of the data from the most recent SST. At most one fsync runs at a time.
#[derive(Debug, Default)]
pub(super) struct SstFsyncTracker {
    progress: FsyncProgress,
    /// Earliest time for the next attempt, set if a result could not be saved.
    retry_at: Option<Instant>,
}

impl SstFsyncTracker {
    pub(super) fn on_join_started(&mut self) {
        let progress = match self.progress {
            FsyncProgress::Running | FsyncProgress::Outdated => FsyncProgress::Outdated,
            FsyncProgress::Idle | FsyncProgress::Failed => FsyncProgress::Idle,
        };
        *self = SstFsyncTracker { progress, retry_at: None };
    }

    pub(super) fn delay_retry(&mut self, now: Instant) {
        self.retry_at = Some(now + RETRY_DELAY);
    }
}

impl Supervisor {
    /// Returns the member state record that marks SST data written now as not yet flushed to disk.
    pub(super) fn current_sst(&self) -> UnsyncedSst {
        UnsyncedSst::written_in(self.settings.boot_id.filter(|_| self.sst_fsync.progress != FsyncProgress::Failed))
    }

    /// Returns the record of unflushed SST data if a join is pending and the error log shows a received SST. This
    /// catches an SST that was too quick to be seen in progress.
    pub(super) fn logged_sst(&self, local: &LocalSnapshot) -> Option<UnsyncedSst> {
        (self.member_state.join.pending.is_some() && has_received_sst(&local.error_log)).then(|| self.current_sst())
    }

    /// Returns whether an SST completed during this boot, its data is not flushed yet, and no retry delay applies.
    fn is_sst_fsync_due(&self) -> bool {
        self.member_state.data.unsynced_sst.is_some()
            && self.member_state.join.pending.is_none()
            && !self.member_state.sst_data_may_be_torn(self.settings.boot_id)
            && self.sst_fsync.retry_at.is_none_or(|at| self.now >= at)
    }

    /// Starts the fsync once an SST is complete, or records that it failed. Runs on every tick, in any stage.
    pub(super) fn start_sst_fsync_if_needed(&mut self) {
        if !self.is_sst_fsync_due() {
            return;
        }
        match self.sst_fsync.progress {
            FsyncProgress::Running | FsyncProgress::Outdated => {}
            FsyncProgress::Idle => {
                self.sst_fsync.progress = FsyncProgress::Running;
                self.commands.push(SupervisorCommand::FsyncDatadir);
            }
            FsyncProgress::Failed => {
                self.update_state(MemberState::record_sst_fsync_failure, AfterEffects::FinishSstFsync);
            }
        }
    }

    pub(super) fn on_sst_fsync_finished(&mut self, result: Result<Duration, String>) {
        match (result, std::mem::take(&mut self.sst_fsync.progress)) {
            (Ok(took), FsyncProgress::Running) => {
                self.log(LogEvent::info("data.fsynced", &[("after_ms", &took.as_millis())]));
                self.update_state(MemberState::clear_unsynced_sst, AfterEffects::FinishSstFsync);
            }
            (Ok(_), _) => {}
            (Err(reason), _) => {
                self.log(LogEvent::error("data.fsync_failed", &[("reason", &reason)]));
                self.sst_fsync.progress = FsyncProgress::Failed;
            }
        }
    }

    /// Makes the supervisor exit once pending SST data is flushed. BOSH may be about to move the disk to another VM,
    /// and the cluster may later be bootstrapped from this member.
    pub(super) fn enter_exiting_stage(&mut self, deadline: Instant) {
        self.sst_fsync.retry_at = None;
        self.set_stage(SupervisorStage::Exiting { deadline: deadline.min(self.now + FINAL_FSYNC_TIMEOUT) });
    }

    pub(super) fn exit_once_flushed(&mut self, deadline: Instant) {
        if self.is_sst_fsync_due() {
            if self.now < deadline {
                return;
            }
            let reason = "the fsync of the SST data did not finish in time";
            self.log(LogEvent::error("data.fsync_failed", &[("reason", &reason)]));
        }
        self.commands.push(SupervisorCommand::Exit(ProgramExit::Done));
    }
}
