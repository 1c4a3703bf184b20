//! How well the cluster is protected: what job `backup` says on each member, and what that is together.

use std::fmt::{self, Display};

use galera::position::Position;
use galera::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

use super::manifest::{BackupManifest, StoredBackup, VerificationRecord, VerificationResult};

/// What job `backup` says of itself. Ages are by the clock of its own VM.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberBackupStatus {
    /// What a run does on this VM.
    pub running_task: Option<BackupTask>,
    /// What it failed at a moment ago, and leaves to others.
    pub tasks_in_backoff: Vec<BackupTask>,
    /// Whether a proxy sends its clients to this member.
    #[serde(default)]
    pub is_writer: bool,
    /// The newest backups that it sees, the oldest first.
    pub backups: Vec<BackupSummary>,
    /// What has failed here, and has not succeeded anywhere since.
    pub failures: Vec<BackupTaskFailure>,
    /// What it does about binary logs.
    pub archive_state: BinlogArchiveState,
    /// How many seconds ago it had shipped all that was committed, if ever.
    pub archive_age_secs: Option<u64>,
    /// For how many seconds it has run.
    pub uptime_secs: u64,
    /// A proven backup is to be no older than so many seconds.
    pub verified_within_secs: u64,
    /// Logs are to be shipped within so many seconds.
    pub archived_within_secs: u64,
}

/// What job `backup` does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BackupTask {
    /// It takes a backup.
    Take,
    /// It restores one for a test.
    Verify,
    /// It restores one for a person.
    Restore,
    /// It looks which there are.
    List,
}

impl Display for BackupTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            BackupTask::Take => "take the backup",
            BackupTask::Verify => "verify the backup",
            BackupTask::Restore => "restore a backup",
            BackupTask::List => "list the backups",
        })
    }
}

/// A backup, in short.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSummary {
    /// Its name.
    pub name: String,
    /// The last transaction that it has.
    pub position: Position,
    /// How many seconds ago it was taken.
    pub age_secs: u64,
    /// Whether it was restored for a test.
    pub verified: bool,
    /// Whether logs can follow it.
    pub has_chain_position: bool,
}

/// Something that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupTaskFailure {
    /// What.
    pub task: BackupTask,
    /// When.
    pub failed_at: Timestamp,
    /// Why; nothing where the run was killed.
    pub reason: String,
}

impl BackupTaskFailure {
    /// That the newest backup was found damaged, by this member.
    pub fn from_corrupt_newest_backup(backups: &[StoredBackup], local_name: &str) -> Option<BackupTaskFailure> {
        let VerificationRecord { verified_at, member, result: VerificationResult::Corrupt { reason } } =
            backups.last()?.verification.as_ref()?
        else {
            return None;
        };
        (member == local_name).then(|| BackupTaskFailure {
            task: BackupTask::Verify,
            failed_at: *verified_at,
            reason: reason.clone(),
        })
    }

    /// Whether no member has done it since.
    pub fn is_unresolved(&self, backups: &[StoredBackup]) -> bool {
        let done = |backup: &StoredBackup| match self.task {
            BackupTask::Take => Some(backup.manifest.finished_at),
            _ => backup.verified_restore_secs().and(backup.verification.as_ref()).map(|verified| verified.verified_at),
        };
        backups.iter().rev().find_map(done) <= Some(self.failed_at)
    }
}

impl Display for BackupTaskFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = if self.reason.is_empty() { "the run was killed" } else { &self.reason };
        write!(f, "failed to {}: {reason}", self.task)
    }
}

/// What a member does about binary logs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum BinlogArchiveState {
    /// None are to be shipped.
    #[default]
    Off,
    /// Another one ships, or this one is not Synced.
    Standby,
    /// It has shipped all, a moment ago.
    Archiving,
    /// There is no backup that logs could follow.
    NoBackup,
    /// Its binary log does not have what is to be shipped next.
    BinlogGap {
        /// The newest backup.
        backup: String,
    },
    /// It has changed a definition alone, which is in no log that is shipped.
    LocalSchemaChange {
        /// The newest backup.
        backup: String,
    },
    /// It cannot.
    Failed {
        /// Why.
        reason: String,
    },
}

impl BinlogArchiveState {
    /// Whether it waits for a newer backup than this.
    pub fn has_schema_change_since(&self, newest: &BackupManifest) -> bool {
        matches!(self, BinlogArchiveState::LocalSchemaChange { backup } if *backup == newest.name)
    }
}

impl Display for BinlogArchiveState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("ship_logs is off"),
            Self::Standby => f.write_str("stands by, or waits for its server or the store"),
            Self::Archiving => f.write_str("ships"),
            Self::NoBackup => f.write_str("there is no backup yet that logs could follow"),
            Self::BinlogGap { backup } => write!(f, "its binary log lacks transactions after backup {backup}"),
            Self::LocalSchemaChange { backup } => {
                write!(f, "it has changed a table alone after backup {backup}, and waits for a new one")
            }
            Self::Failed { reason } => f.write_str(reason),
        }
    }
}
