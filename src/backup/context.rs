//! The configuration, repository and tools that all `galera-backup` commands share.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::Arc;

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::mariadbd::sizing::VmMemory;
use host::mariadbd::{CancellableJobProgress, wait_with_stall_timeout};
use host::processes::child_command::external_command;
use host::processes::tool_process::KillOnDropChild;
use host::sql;
use host::state::state_store::StateStore;
use mysql::Conn;
use protocol::types::epoch::EpochHistory;
use protocol::types::observation::PeerStatus;

use crate::config::BackupConfig;
use crate::io_guards::command_killed_with_parent;
use crate::repository::{BackupRepository, RepositoryAccess};
use crate::sandbox::Sandbox;
use crate::storage::config::StorageConfig;
use crate::storage::{Bucket, CloudStorage, DirectoryStorage, ObjectStorage};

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
    /// Returns the buffer pool size for `mariadb-backup --prepare` or a scratch server that starts now.
    pub(crate) fn scratch_pool_mib(&self) -> Result<u64> {
        Ok(self.member.mariadb.sizing.scratch_pool_mib(VmMemory::read()?))
    }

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
}
