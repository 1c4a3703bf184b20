//! What a full copy brought is brought to disk. Its scripts write files that nobody syncs, but the storage engine its
//! own: a VM that goes down soon after would leave torn definitions of tables, with which a member is voted out.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use galera::log_markers::has_received_sst;
use galera::uuid::Uuid;
use host::clock::boot_uuid;
use host::files::sync_filesystem;
use host::{log, mariadbd};
use protocol::state::MemberState;

use super::executor::log_persist_failure;
use super::{SupervisorEvent, SupervisorRuntime};

/// How long a member that leaves waits for the disk, beside what is left of its own limit.
const FINAL_FSYNC_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause after something that could not be written.
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// The copies that this supervisor saw, and whether the disk has them.
#[derive(Debug, Default)]
pub(super) struct SstFsyncTracker {
    /// How many. What becomes of a sync that was begun before the last one says nothing of that.
    sst_generation: u64,
    /// Whether a sync is under way: one at a time.
    fsync_running: bool,
    /// Whether a sync failed since the last copy began. The kernel tells that once, and counts what it could not write
    /// as written from then on: no later sync proves anything. Set by the thread that hears it, before anybody else can
    /// sync.
    fsync_failed: Arc<AtomicBool>,
    /// Nothing is tried before.
    retry_at: Option<Instant>,
}

/// What is remembered once a sync has ended.
fn state_update_after_fsync(failed_before: bool, result: &Result<Duration>) -> fn(&mut MemberState) {
    if failed_before || result.is_err() {
        MemberState::record_sst_fsync_failure
    } else {
        MemberState::clear_unsynced_sst
    }
}

impl SupervisorRuntime {
    /// A join begins: what it copies is another copy. A sync of the one before that still goes on may be the one that
    /// hears of a failure of this one.
    pub(super) fn start_sst_generation(&mut self) {
        let fsync_failed =
            if self.sst_fsync.fsync_running { Arc::clone(&self.sst_fsync.fsync_failed) } else { Arc::default() };
        self.sst_fsync = SstFsyncTracker {
            sst_generation: self.sst_fsync.sst_generation + 1,
            fsync_failed,
            ..SstFsyncTracker::default()
        };
    }

    /// The boot in which a copy that is seen now wrote; nil, which no boot is, where the disk failed to take it.
    pub(super) fn sst_boot_id(&self) -> Uuid {
        let failed = self.sst_fsync.fsync_failed.load(Ordering::Relaxed);
        boot_uuid().filter(|_| !failed).unwrap_or(Uuid::NIL)
    }

    /// The same of a copy that the log tells of, from here on: it may have been too quick to be seen to write.
    pub(super) fn logged_sst_boot_id(&self, log_offset: u64) -> Option<Uuid> {
        let is_joining = self.member_state.pending_join.is_some();
        (is_joining && has_received_sst(&mariadbd::read_error_log_from(&self.config, log_offset)))
            .then(|| self.sst_boot_id())
    }

    /// Whether what a copy brought in this boot is complete, and not known to be on disk.
    fn needs_sst_fsync(&self) -> bool {
        let member_state = &self.member_state;
        member_state.unsynced_sst_boot_id.is_some()
            && member_state.pending_join.is_none()
            && !member_state.sst_data_may_be_torn(boot_uuid())
    }

    /// Syncs the disk once a copy is complete, whatever goes on meanwhile. It may take as long as the disk does, so
    /// nobody waits for it.
    pub(super) fn start_sst_fsync_if_needed(&mut self) {
        let backing_off = self.sst_fsync.retry_at.is_some_and(|at| Instant::now() < at);
        if self.sst_fsync.fsync_running || backing_off || !self.needs_sst_fsync() {
            return;
        }
        if self.sst_fsync.fsync_failed.load(Ordering::Relaxed) {
            // It could not be written down so far.
            self.save_fsync_state(MemberState::record_sst_fsync_failure);
            return;
        }
        self.sst_fsync.fsync_running = true;
        let (generation, failed) = (self.sst_fsync.sst_generation, Arc::clone(&self.sst_fsync.fsync_failed));
        let (data_dir, events) = (self.config.mariadb.data_dir.clone(), self.events.clone());
        std::thread::spawn(move || {
            let started_at = Instant::now();
            let result = sync_filesystem(&data_dir).map(|()| started_at.elapsed());
            failed.fetch_or(result.is_err(), Ordering::Relaxed);
            let _ = events.send(SupervisorEvent::SstFsyncFinished { generation, result });
        });
    }

    /// A sync has ended, whatever the member is at by now.
    pub(super) fn on_sst_fsync_finished(&mut self, generation: u64, result: &Result<Duration>) {
        if self.sst_fsync.sst_generation == generation {
            self.sst_fsync.fsync_running = false;
            self.record_fsync_result(result);
        }
    }

    fn record_fsync_result(&mut self, result: &Result<Duration>) {
        match result {
            Ok(took) => log::info("data.on_disk", &[("after_ms", &took.as_millis())]),
            Err(e) => log::error("data.not_on_disk", &[("why", &format!("{e:#}"))]),
        }
        self.save_fsync_state(state_update_after_fsync(self.sst_fsync.fsync_failed.load(Ordering::Relaxed), result));
    }

    fn save_fsync_state(&mut self, update: fn(&mut MemberState)) {
        if let Err(e) = self.update_state(update) {
            log_persist_failure(e);
            self.sst_fsync.retry_at = Some(Instant::now() + RETRY_DELAY);
        }
    }

    /// A member that leaves may be on a disk that is taken to another VM in a moment, and be the one to go on from.
    pub(super) fn fsync_sst_before_exit(&mut self, deadline: Instant) {
        if !self.needs_sst_fsync() {
            return;
        }
        let timeout = deadline.saturating_duration_since(Instant::now()).min(FINAL_FSYNC_TIMEOUT);
        let (data_dir, started_at) = (self.config.mariadb.data_dir.clone(), Instant::now());
        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || {
            let _ = sender.send(sync_filesystem(&data_dir));
        });
        match receiver.recv_timeout(timeout).context("it has not ended in time") {
            Ok(result) => self.record_fsync_result(&result.map(|()| started_at.elapsed())),
            // It goes on, and nobody hears how it ends.
            Err(e) => log::error("data.not_on_disk", &[("why", &format!("{e:#}"))]),
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::state::MemberStateFields;

    use super::*;

    #[test]
    fn later_fsync_does_not_clear_an_earlier_failure() {
        let boot_id = Uuid::from_u128(1);
        let failed = || Err(anyhow::anyhow!("EIO"));
        let succeeded = || Ok(Duration::ZERO);
        for (failed_before, result, sst_boot_id) in
            [(false, succeeded(), None), (false, failed(), Some(Uuid::NIL)), (true, succeeded(), Some(Uuid::NIL))]
        {
            let mut member_state: MemberState =
                MemberStateFields { unsynced_sst_boot_id: Some(boot_id), ..MemberStateFields::default() }.into();
            state_update_after_fsync(failed_before, &result)(&mut member_state);
            assert_eq!(member_state.unsynced_sst_boot_id, sst_boot_id, "{failed_before} {result:?}");
            assert_eq!(member_state.sst_data_may_be_torn(Some(boot_id)), sst_boot_id.is_some());
        }
    }
}
