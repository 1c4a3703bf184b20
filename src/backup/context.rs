//! Job `backup` on this VM: what it is told, its store, and that one run at a time does something.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::daemon::Daemon;
use host::files::{remove_durably, write_atomically};
use host::{clock, say, sql};
use mysql::Conn;
use protocol::backup::status::{BackupTask, BackupTaskFailure};
use protocol::exit::ProgramExit;
use protocol::types::observation::PeerStatus;

use crate::codec::EncryptionKeys;
use crate::config::BackupConfig;
use crate::output::BackupMessage;
use crate::repository::BackupRepository;
use crate::stall_watchdog::command_killed_with_parent;
use crate::storage::{DirectoryStorage, ObjectStorage, S3Storage};

/// All that a run needs.
#[derive(Clone)]
pub struct BackupContext {
    pub(crate) config: BackupConfig,
    pub(crate) member: MemberConfig,
    pub(crate) repository: BackupRepository,
}

impl BackupContext {
    /// With the configured store, or with the folder of an `artifact` in its place.
    pub fn new(
        config: BackupConfig,
        member: MemberConfig,
        keys: EncryptionKeys,
        artifact: Option<&Path>,
    ) -> Result<BackupContext> {
        let (timeout, member_dir) = (config.store_timeout, member.paths.state_dir.clone());
        let storage: Arc<dyn ObjectStorage> = match (artifact, &config.s3) {
            (Some(root), _) => {
                Arc::new(DirectoryStorage { root: root.to_owned(), mount_point: None, member_dir, timeout })
            }
            (None, Some(s3)) => Arc::new(S3Storage::new(s3, &config.deployment, timeout)?),
            (None, None) => {
                let (root, mount_point) = (config.directory.join(&config.deployment), Some(config.mounted_at.clone()));
                Arc::new(DirectoryStorage { root, mount_point, member_dir, timeout })
            }
        };
        Ok(BackupContext { config, member, repository: BackupRepository::new(storage, keys) })
    }

    /// Whether this is the last member of the configuration.
    pub(crate) fn is_last_member(&self) -> bool {
        self.member.cluster.members.last().is_some_and(|last| last.name == self.member.instance)
    }

    /// All ask the same agents, the own one too.
    pub(crate) fn poll_members(&self) -> Vec<PeerStatus> {
        AgentClient::from_config(&self.member).poll_members(&self.member.cluster.members.iter().collect::<Vec<_>>())
    }

    /// The member's server. A write waits there for a DDL, however long that takes.
    pub(crate) fn connect_to_server(&self) -> Result<Conn> {
        sql::connect_for_long_statements(&self.member.mariadb.socket, &self.member.mariadb.admin_user)
            .map_err(sql::to_readable_error)
    }

    /// A program of the server's package.
    pub(crate) fn mariadb_tool_command(&self, name: &str) -> Command {
        command_killed_with_parent(&self.member.mariadb.program.with_file_name(name))
    }

    /// An empty log for a program. Not with the backup: that may lie where everything hangs.
    pub(crate) fn create_tool_log(&self, name: &str) -> Result<(File, PathBuf)> {
        let path = self.config.log_dir.join(format!("{name}.log"));
        let file = OpenOptions::new().create(true).append(true).mode(0o640).open(&path);
        let file = file.and_then(|file| file.set_len(0).map(|()| file));
        Ok((file.with_context(|| format!("make {}", path.display()))?, path))
    }

    fn run_lock(&self) -> Daemon {
        Daemon::new("run", &self.config.run_dir, &self.config.log_dir)
    }

    /// Does this as the only run on this VM.
    pub(crate) fn run_exclusively(
        &self,
        task: BackupTask,
        work: impl FnOnce() -> Result<ProgramExit>,
    ) -> Result<ProgramExit> {
        let Some(_lock) = self.run_lock().try_lock()? else {
            say!("{}", BackupMessage::AnotherRunActive(self.running_task()));
            return Ok(ProgramExit::Refused);
        };
        write_atomically(&self.config.run_dir.join("run.json"), &serde_json::to_vec(&task)?, 0o640)?;
        work()
    }

    /// The same, and `galera-ctl status` tells if it fails.
    pub(crate) fn run_and_record_failure(
        &self,
        task: BackupTask,
        work: impl FnOnce() -> Result<()>,
    ) -> Result<ProgramExit> {
        self.run_exclusively(task, || {
            if self.last_failure(task).is_none() {
                self.record_failure(task, String::new())?;
            }
            match work() {
                Ok(()) => remove_durably(&self.failure_file(task)).map(|()| ProgramExit::Done),
                Err(e) => self.record_failure(task, format!("{e:#}")).and(Err(e)),
            }
        })
    }

    /// Without a reason it is written beforehand: a run that is killed says nothing any more.
    pub(crate) fn record_failure(&self, task: BackupTask, reason: String) -> Result<()> {
        let failure = BackupTaskFailure { task, failed_at: clock::now(), reason };
        write_atomically(&self.failure_file(task), &serde_json::to_vec(&failure)?, 0o640)
    }

    fn failure_file(&self, task: BackupTask) -> PathBuf {
        self.config.run_dir.join(format!("{task:?}.failed").to_lowercase())
    }

    /// How the last run failed. One that has not said why is at work, or was killed.
    pub(crate) fn last_failure(&self, task: BackupTask) -> Option<BackupTaskFailure> {
        serde_json::from_slice(&fs::read(self.failure_file(task)).ok()?).ok()
    }

    pub(crate) fn running_task(&self) -> Option<BackupTask> {
        self.run_lock().find_running_process()?;
        serde_json::from_slice(&fs::read(self.config.run_dir.join("run.json")).ok()?).ok()
    }

    /// BOSH's pre-stop: the member stays while a backup is taken from it, for `stop_timeout` at most.
    pub fn wait_for_running_task(&self) -> ProgramExit {
        let (started_at, timeout) = (Instant::now(), self.config.stop_timeout);
        let blocking_task = || self.running_task().filter(|task| *task != BackupTask::Verify);
        if let Some(task) = blocking_task() {
            say!("{}", BackupMessage::StopWaitingForRun(task, timeout));
        }
        while blocking_task().is_some() && started_at.elapsed() < timeout {
            std::thread::sleep(Duration::from_millis(200));
        }
        ProgramExit::Done
    }
}
