//! State shared by all `galera-backup` commands, the lock that allows one task per VM, and the record of failed tasks.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::files::{remove_durably, write_atomically};
use host::mariadbd::{CancellableJobProgress, wait_with_stall_timeout};
use host::processes::child_command::external_command;
use host::program::daemon::Daemon;
use host::state::state_store::StateStore;
use host::{clock, sql};
use mysql::Conn;
use protocol::backup_status::member_status::{BackupTask, BackupTaskFailure, FinishedBackupTask};
use protocol::exit_codes::ProgramExit;
use protocol::types::epoch::EpochHistory;
use protocol::types::observation::PeerStatus;

use crate::config::BackupConfig;
use crate::io_guards_and_hashing::{KillOnDropChild, command_killed_with_parent};
use crate::manifest::StoredBackup;
use crate::output::print_wrapped;
use crate::repository::{BackupRepository, RepositoryAccess};
use crate::rules::task_failures;
use crate::sandbox::Sandbox;
use crate::storage::config::StorageConfig;
use crate::storage::{Bucket, CloudStorage, DirectoryStorage, ObjectStorage};

const FINISHED_TASK_FILE: &str = "finished.json";

/// The configuration and backup repository that every `galera-backup` command uses.
#[derive(Clone)]
pub struct BackupContext {
    pub(crate) config: BackupConfig,
    pub(crate) member: MemberConfig,
    pub(crate) repository: BackupRepository,
    /// The sandbox in which all MariaDB tools run. Set only in the daemon and in `verify`.
    pub(crate) sandbox: Option<Sandbox>,
}

impl BackupContext {
    /// Creates a context that uses the configured storage, or the BBR `artifact` directory if one is given.
    pub fn new(
        config: BackupConfig,
        member: MemberConfig,
        access: RepositoryAccess,
        artifact: Option<&Path>,
    ) -> Result<BackupContext> {
        let (timeout, member_dir) = (config.store_timeout, member.paths.state_dir.clone());
        let in_cloud = |bucket| CloudStorage::new(bucket, &config.deployment, timeout).map(Arc::new);
        let storage: Arc<dyn ObjectStorage> = match (artifact, &config.storage) {
            (Some(root), _) => {
                Arc::new(DirectoryStorage { root: root.to_owned(), mount_point: None, member_dir, timeout })
            }
            (None, StorageConfig::S3(s3)) => in_cloud(Bucket::s3(s3, timeout)?)?,
            (None, StorageConfig::Azure(azure)) => in_cloud(Bucket::azure(azure, timeout)?)?,
            (None, StorageConfig::Directory(directory)) => {
                let (root, mount_point) = (directory.path.join(&config.deployment), Some(directory.mounted_at.clone()));
                Arc::new(DirectoryStorage { root, mount_point, member_dir, timeout })
            }
        };
        Ok(BackupContext { config, member, repository: BackupRepository::new(storage, access), sandbox: None })
    }

    /// Returns a directory on the member's persistent disk, in which binlogs are spooled for a replay.
    pub(crate) fn spool_dir(&self) -> &Path {
        &self.member.paths.state_dir
    }

    /// Returns whether the local member is the last one in the cluster configuration.
    pub(crate) fn is_last_configured_member(&self) -> bool {
        self.member.cluster.members.last().is_some_and(|last| last.name == self.member.instance)
    }

    /// Returns the cluster's epochs as this member knows them.
    pub(crate) fn epoch_history(&self) -> EpochHistory {
        StateStore::in_dir(&self.member.paths.state_dir).load_member_state().epoch_history.clone()
    }

    /// Polls every member's agent, including the local one, so that all members decide on the same information.
    pub(crate) fn poll_members(&self) -> Vec<PeerStatus> {
        AgentClient::from_config(&self.member).poll_members(&self.member.cluster.members.iter().collect::<Vec<_>>())
    }

    /// Connects to the local member's server. Statements have no timeout, because a write may wait for a long DDL
    /// statement.
    pub(crate) fn connect_to_server(&self) -> Result<Conn> {
        sql::connect_for_long_statements(&self.member.mariadb.socket, &self.member.mariadb.admin_user)
            .map_err(sql::to_readable_error)
    }

    /// Builds a command for a tool that is installed next to `mariadbd`. The tool is killed if the calling thread
    /// exits.
    pub(crate) fn mariadb_tool_command(&self, name: &str) -> Command {
        self.tool_command(&self.member.mariadb.program.with_file_name(name))
    }

    /// Builds a command for `program`, which runs in the sandbox if there is one and is killed if the calling thread
    /// exits.
    pub(crate) fn tool_command(&self, program: &Path) -> Command {
        match &self.sandbox {
            Some(sandbox) => sandbox.command(program),
            None => command_killed_with_parent(program, external_command),
        }
    }

    /// Runs `work` with the file permissions of the user that runs the tools. Needed for any access to the staging
    /// directory, the scratch server's socket, or a tool's entries in `/proc`.
    pub(crate) fn with_tool_file_access<T: Send>(&self, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        match &self.sandbox {
            Some(sandbox) => sandbox.run_with_file_permissions(work),
            None => work(),
        }
    }

    /// Waits for a tool to exit. Kills it and fails if its I/O stalls.
    pub(crate) fn wait_for_tool(&self, tool: &mut KillOnDropChild, description: &str) -> Result<ExitStatus> {
        let stall_timeout = self.config.stall_timeout;
        self.with_tool_file_access(|| {
            wait_with_stall_timeout(&mut tool.0, description, stall_timeout, &CancellableJobProgress::default())
        })
    }

    /// Creates or truncates the log file for a MariaDB tool. The file is in the job's log directory, because the backup
    /// storage may hang.
    pub(crate) fn create_tool_log(&self, name: &str) -> Result<(File, PathBuf)> {
        let path = self.config.log_dir.join(format!("{name}.log"));
        let file = OpenOptions::new().create(true).append(true).mode(0o640).open(&path);
        let file = file.and_then(|file| file.set_len(0).map(|()| file));
        Ok((file.with_context(|| format!("could not create {}", path.display()))?, path))
    }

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
