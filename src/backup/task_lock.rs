//! The lock that allows one task per VM, and the record of how each task ended.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::clock;
use host::files::{remove_durably, write_atomically};
use host::program::daemon::Daemon;
use protocol::backup_status::member_status::{BackupTask, BackupTaskFailure, FinishedBackupTask};
use protocol::exit_codes::ProgramExit;

use crate::context::BackupContext;
use crate::output::print_wrapped;
use crate::repository::manifest::StoredBackup;
use crate::rules::task_failures;

const FINISHED_TASK_FILE: &str = "finished.json";

impl BackupContext {
    fn run_lock(&self) -> Daemon {
        Daemon::new("run", &self.config.run_dir, &self.config.log_dir)
    }

    /// Runs `work` while holding the VM's backup task lock. Refuses if another task holds the lock.
    pub(crate) fn run_exclusively(
        &self,
        task: BackupTask,
        work: impl FnOnce() -> Result<ProgramExit>,
    ) -> Result<ProgramExit> {
        let Some(_lock) = self.run_lock().try_lock()? else {
            let detail = self.running_task().map(|task| format!(" (task: {task})")).unwrap_or_default();
            print_wrapped(&format!(
                "Refused: galera-backup is already running on this VM{detail}. Nothing was changed."
            ));
            return Ok(ProgramExit::Refused);
        };
        write_atomically(&self.config.run_dir.join("run.json"), &serde_json::to_vec(&task)?, 0o640)?;
        work()
    }

    /// Runs `work` like [`Self::run_exclusively`], and records a failure so that `galera-ctl status` reports it.
    pub(crate) fn run_and_record_failure(
        &self,
        task: BackupTask,
        work: impl FnOnce() -> Result<()>,
    ) -> Result<ProgramExit> {
        self.run_exclusively(task, || {
            if self.last_failure(task).is_none() {
                self.record_failure(task, String::new())?;
            }
            let result = match work() {
                Ok(()) => self.clear_failure(task).map(|()| ProgramExit::Done),
                Err(e) => self.record_failure(task, format!("{e:#}")).and(Err(e)),
            };
            // Written last, so that the daemon never reports it without the task's result.
            let finished = serde_json::to_vec(&FinishedBackupTask { task, finished_at: clock::now() })?;
            let written = write_atomically(&self.config.run_dir.join(FINISHED_TASK_FILE), &finished, 0o640);
            result.and_then(|exit| written.map(|()| exit))
        })
    }

    pub(crate) fn last_finished_task(&self) -> Option<FinishedBackupTask> {
        serde_json::from_slice(&fs::read(self.config.run_dir.join(FINISHED_TASK_FILE)).ok()?).ok()
    }

    /// Persists a failure of `task`. Callers record one with an empty `reason` before they start, because a killed
    /// process cannot record anything.
    pub(crate) fn record_failure(&self, task: BackupTask, reason: String) -> Result<()> {
        let failure = BackupTaskFailure { task, failed_at: clock::now(), reason, last_success: None };
        write_atomically(&self.failure_file(task), &serde_json::to_vec(&failure)?, 0o640)
    }

    /// Compares a recorded failure with `backups`, which must have been listed after the failure was read. The first
    /// call notes the task's last success, and a later call deletes the record once any member has had another.
    pub(crate) fn update_failure(&self, failure: BackupTaskFailure, backups: &[StoredBackup]) -> Result<()> {
        let file = self.failure_file(failure.task);
        if self.running_task().is_some() || self.last_failure(failure.task).as_ref() != Some(&failure) {
            Ok(())
        } else if failure.last_success.is_none() {
            let failure =
                BackupTaskFailure { last_success: Some(task_failures::last_success(failure.task, backups)), ..failure };
            write_atomically(&file, &serde_json::to_vec(&failure)?, 0o640)
        } else if task_failures::is_unresolved(&failure, backups) {
            Ok(())
        } else {
            remove_durably(&file)
        }
    }

    pub(crate) fn clear_failure(&self, task: BackupTask) -> Result<()> {
        remove_durably(&self.failure_file(task))
    }

    fn failure_file(&self, task: BackupTask) -> PathBuf {
        self.config.run_dir.join(format!("{task:?}.failed").to_lowercase())
    }

    /// Returns the recorded failure of `task`. An empty reason means that the task is still running or was killed.
    pub(crate) fn last_failure(&self, task: BackupTask) -> Option<BackupTaskFailure> {
        serde_json::from_slice(&fs::read(self.failure_file(task)).ok()?).ok()
    }

    pub(crate) fn running_task(&self) -> Option<BackupTask> {
        self.run_lock().find_running_process()?;
        serde_json::from_slice(&fs::read(self.config.run_dir.join("run.json")).ok()?).ok()
    }

    /// Implements BOSH's `pre-stop`: waits up to `stop_timeout` for a running backup or restore, but not for a
    /// verification.
    pub fn wait_for_backup_or_restore(&self) -> ProgramExit {
        let (started_at, timeout) = (Instant::now(), self.config.stop_timeout);
        let blocking_task = || self.running_task().filter(|task| *task != BackupTask::Verify);
        if let Some(task) = blocking_task() {
            print_wrapped(&format!(
                "galera-backup is running on this VM (task: {task}). Waiting up to {} s before stopping.",
                timeout.as_secs()
            ));
        }
        while blocking_task().is_some() && started_at.elapsed() < timeout {
            std::thread::sleep(Duration::from_millis(200));
        }
        ProgramExit::Done
    }
}
