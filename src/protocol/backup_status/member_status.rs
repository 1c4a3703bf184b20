//! Status that the `backup` job publishes on each member: recent backups, failures and the state of binlog archiving.

use std::fmt::{self, Display};

use galera::position::Position;
use galera::timestamp::Timestamp;
use serde::{Deserialize, Deserializer, Serialize};

use super::recovery_window::RecoveryWindow;
use super::repository_contents::RepositoryContents;
use crate::compatibility::or_default;

/// Status of the `backup` job on one member. Ages are measured with that member's clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberBackupStatus {
    #[serde(deserialize_with = "unknown_task_as_restore")]
    pub running_task: Option<BackupTask>,
    /// The last backup or verification that ended on this member, whether or not it succeeded.
    #[serde(deserialize_with = "or_default")]
    pub last_finished_task: Option<FinishedBackupTask>,
    /// Tasks that recently failed on this member, which it leaves to other members for now.
    #[serde(deserialize_with = "or_default")]
    pub tasks_in_backoff: Vec<BackupTask>,
    /// The most recent usable backups in the repository, oldest first.
    #[serde(deserialize_with = "or_default")]
    pub backups: Vec<BackupSummary>,
    /// The repository's recovery window as this member last listed it; `None` without a usable backup.
    #[serde(deserialize_with = "or_default")]
    pub recovery_window: Option<RecoveryWindow>,
    /// `None` until the daemon has listed the repository.
    #[serde(deserialize_with = "or_default")]
    pub contents: Option<RepositoryContents>,
    /// Whether the repository is on this member's own disk.
    pub is_local_repository: bool,
    /// Tasks that failed on this member and have not succeeded on any member since.
    #[serde(deserialize_with = "or_default")]
    pub failures: Vec<BackupTaskFailure>,
    #[serde(deserialize_with = "or_default")]
    pub archive_state: BinlogArchiveState,
    /// Seconds since this member last had all commits archived; `None` if it has not since the daemon started.
    pub archive_age_secs: Option<u64>,
    /// Seconds since the backup daemon started.
    pub uptime_secs: u64,
    /// Configured length of the recovery window.
    pub keep_for_secs: u64,
    /// Configured maximum age of the newest verified backup.
    pub verified_within_secs: u64,
    /// Configured maximum delay of binlog archiving.
    pub archived_within_secs: u64,
}

/// A task that only a later release knows may be reading a backup. Like a restore, it must keep others from pruning.
fn unknown_task_as_restore<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<BackupTask>, D::Error> {
    Ok(Option::deserialize(&serde_json::Value::deserialize(deserializer)?).unwrap_or(Some(BackupTask::Restore)))
}

/// An operation that the `backup` job performs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, displaydoc::Display)]
#[serde(rename_all = "snake_case")]
pub enum BackupTask {
    #[displaydoc("take the backup")]
    Take,
    /// Restore a backup into a scratch directory to test it.
    #[displaydoc("verify the backup")]
    Verify,
    /// Restore a backup at an operator's request. Includes the `dump` and `unpack` commands.
    #[displaydoc("restore a backup")]
    Restore,
    /// List the backups in the repository.
    #[displaydoc("list the backups")]
    List,
    /// Check the MACs of the listed files. Files that fail are ignored, so other tasks continue.
    #[displaydoc("authenticate the repository")]
    Authenticate,
    /// Delete expired backups, unfinished backups and unneeded binlogs. Part of `take`, which does not fail with it.
    #[displaydoc("remove old backups and binlogs")]
    Prune,
}

/// Identifies one run of a task by the time at which it ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishedBackupTask {
    pub task: BackupTask,
    pub finished_at: Timestamp,
}

/// The facts about one backup that a member includes in its status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSummary {
    pub name: String,
    /// Galera position of the last transaction in the backup.
    pub position: Position,
    pub age_secs: u64,
    /// Whether this member's clock is well before the backup's time, so that `age_secs` means nothing.
    pub is_dated_in_future: bool,
    /// Whether the backup passed a test restore, and its binlogs have not failed one.
    pub verified: bool,
    /// Tables that the test restore could not read because they were already broken in the cluster.
    pub broken_tables: Vec<String>,
    /// Whether the backup has a binlog position, so that archived binlogs can be applied to it.
    pub has_chain_position: bool,
}

/// A failed attempt to take, verify or list backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupTaskFailure {
    pub task: BackupTask,
    pub failed_at: Timestamp,
    /// Error message; empty if the process was killed before it could record one.
    pub reason: String,
    /// The sequence number of the task's last success, in the first listing of the repository after the failure.
    /// `None` until the daemon has made that listing.
    pub last_success: Option<u64>,
}

impl Display for BackupTaskFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = if self.reason.is_empty() { "the process was killed" } else { &self.reason };
        write!(f, "failed to {}: {reason}", self.task)
    }
}

/// State of binlog archiving on one member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, displaydoc::Display)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum BinlogArchiveState {
    /// Binlog archiving is disabled.
    #[default]
    #[displaydoc("archive_binlogs is off")]
    Off,
    /// Another member is archiving, or this member is not Synced.
    #[displaydoc("binlog archiving is on standby, or waiting for mariadbd or the repository")]
    Standby,
    /// This member recently archived all committed transactions.
    #[displaydoc("archiving")]
    Archiving,
    /// Archiving cannot start because the repository has no full backup.
    #[displaydoc("waiting for the first full backup")]
    NoBackup,
    /// This member's binlog lacks the transactions that must be archived next.
    #[displaydoc("its binary log lacks transactions after backup {backup}")]
    BinlogGap {
        /// Name of the newest backup when the gap was found.
        backup: String,
    },
    /// This member made a non-replicated schema change, which the archived binlogs do not contain.
    #[displaydoc("waiting for a new backup: a local schema change was made after backup {backup}")]
    LocalSchemaChange {
        /// Name of the newest backup when the schema change was found.
        backup: String,
    },
    #[displaydoc("{reason}")]
    Failed { reason: String },
}

impl BinlogArchiveState {
    /// Returns whether the member made a local schema change after the newest backup, and so waits for a new one.
    pub fn awaits_backup_after_schema_change(&self, newest_name: &str) -> bool {
        matches!(self, BinlogArchiveState::LocalSchemaChange { backup } if *backup == newest_name)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unknown_values_of_a_later_release_do_not_hide_a_running_task() {
        let later = json!({ "running_task": "export", "archive_state": { "type": "paused" }, "uptime_secs": 5 });
        let status: MemberBackupStatus = serde_json::from_value(later).unwrap();
        assert_eq!((status.running_task, status.uptime_secs), (Some(BackupTask::Restore), 5));
    }
}
