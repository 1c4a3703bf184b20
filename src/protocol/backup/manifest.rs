//! What is known of a backup, and which may be removed.

use std::time::Duration;

use galera::position::Position;
use galera::timestamp::Timestamp;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

use super::binlog_chain::ChainPosition;

/// What was known of a backup when it was taken: `backup.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupManifest {
    /// Its name, which is that of its folder.
    pub name: String,
    /// One more than any before it had. Clocks do not say which is the newest.
    pub sequence_number: u64,
    /// The cluster's name.
    pub cluster: String,
    /// The member that it was taken from.
    pub taken_from: String,
    /// When that ended.
    pub finished_at: Timestamp,
    /// The last transaction that it has.
    pub position: Position,
    /// The lowest seqno that InnoDB may tell of its data: at most that of a commit which it has.
    /// 0 where none is stated.
    #[serde(default)]
    pub min_innodb_seqno: u64,
    /// The incarnation of the cluster that this was committed in, where the member remembers one.
    pub epoch_id: Option<Uuid>,
    /// Where it stands in the binary log, if one was written.
    pub chain_position: Option<ChainPosition>,
    /// The version of the server, and of its `mariadb-backup`.
    pub server_version: String,
    /// The version of this program.
    pub tool_version: String,
    /// The server's setting, without which tables are not found by their names.
    pub lower_case_table_names: u8,
    /// Its databases, without MariaDB's own.
    pub databases: Vec<String>,
    /// Tables that nobody changed while it was taken.
    pub table_checksums: Vec<TableChecksum>,
    /// The public keys that it is encrypted to.
    pub recipients: Vec<String>,
    /// The size of the data, in bytes.
    pub data_bytes: u64,
    /// The size of what is stored, in bytes.
    pub stored_bytes: u64,
    /// Its SHA-256.
    pub sha256: String,
}

impl BackupManifest {
    /// Whether a server of this version can restore it: the redo log differs between series.
    pub fn matches_server_series(&self, version: &str) -> bool {
        self.server_version.split('.').take(2).eq(version.split('.').take(2))
    }

    /// Whether its data is whole by the position that InnoDB tells of it. That may be an earlier one than Galera's:
    /// what draws from a sequence takes a seqno, and InnoDB notes only those of transactions with an undo log.
    pub fn accepts_recovered_position(&self, recovered: Position) -> bool {
        recovered.state_uuid() == self.position.state_uuid()
            && (self.min_innodb_seqno..=self.position.seqno()).contains(&recovered.seqno())
    }
}

/// What a table has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableChecksum {
    /// Its database.
    pub database: String,
    /// Its name.
    pub table: String,
    /// How many rows.
    pub rows: u64,
    /// By `CHECKSUM TABLE`.
    pub checksum: u64,
}

/// That a backup was restored for a test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerificationRecord {
    /// When.
    pub verified_at: Timestamp,
    /// On which instance.
    pub member: String,
    /// What was found.
    pub result: VerificationResult,
}

/// What came of restoring a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum VerificationResult {
    /// All is whole.
    Passed {
        /// How many tables were checked.
        tables: usize,
        /// How many seconds it took until a server ran on it.
        restore_secs: u64,
    },
    /// The backup itself is at fault.
    Corrupt {
        /// How.
        reason: String,
    },
}

/// A backup that is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBackup {
    /// What is known of it.
    pub manifest: BackupManifest,
    /// What its last test found.
    pub verification: Option<VerificationRecord>,
}

impl StoredBackup {
    /// How many seconds its restore took, if it is proven.
    pub fn verified_restore_secs(&self) -> Option<u64> {
        match self.verification.as_ref()?.result {
            VerificationResult::Passed { restore_secs, .. } => Some(restore_secs),
            VerificationResult::Corrupt { .. } => None,
        }
    }

    /// Whether it is known to be of no use.
    pub fn is_corrupt(&self) -> bool {
        self.verification.is_some() && self.verified_restore_secs().is_none()
    }
}

/// Those of `all`, oldest first, that may go: older than `keep_for`, with `keep` newer ones that are not damaged.
///
/// Each history keeps its newest backup and its newest proven one. Where all disks are lost, the members begin an
/// empty cluster, and its backups must not push out the last ones of the real data.
pub fn expired_backups(
    backups: &[StoredBackup],
    keep: usize,
    keep_for: Duration,
    now: Timestamp,
) -> Vec<&StoredBackup> {
    let is_expired = |(index, backup): &(usize, &StoredBackup)| {
        let newer = || backups.iter().skip(index + 1).filter(|newer| !newer.is_corrupt());
        let replaces = |newer: &StoredBackup| {
            newer.manifest.position.state_uuid() == backup.manifest.position.state_uuid()
                && (backup.verified_restore_secs().is_none() || newer.verified_restore_secs().is_some())
        };
        newer().count() >= keep && backup.manifest.finished_at <= now.saturating_sub(keep_for) && newer().any(replaces)
    };
    backups.iter().enumerate().filter(is_expired).map(|(_, backup)| backup).collect()
}
