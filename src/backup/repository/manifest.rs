//! Backup metadata and verification records.

use std::collections::BTreeMap;

use galera::position::Position;
use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, Gtid, TransactionId};
use galera::uuid::Uuid;
use protocol::backup_status::recovery_window::WindowBreak;
use protocol::compatibility::FileFormat;
use serde::{Deserialize, Serialize};

/// The format of `backup.json`. Its version also covers the backup's data file and binlog segments. Every version that
/// was ever released must stay readable.
pub(crate) const MANIFEST_FORMAT: FileFormat = FileFormat::FIRST;
pub(crate) const VERIFICATION_FORMAT: FileFormat = FileFormat::FIRST;

/// Metadata recorded when a backup is taken, stored next to its data as `backup.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupManifest {
    /// Name of the backup and of its directory in the repository.
    pub name: String,
    /// The number that orders the backups. Higher than that of every existing backup, even if a clock is wrong.
    pub sequence_number: u64,
    pub cluster: String,
    /// Name of the member from which the backup was taken.
    pub taken_from: String,
    pub finished_at: Timestamp,
    pub trigger: BackupTrigger,
    /// Galera position of the last transaction in the backup.
    pub position: Position,
    /// Lowest seqno that InnoDB may report for the restored data. Never above the seqno of the backup's last InnoDB
    /// commit.
    pub min_innodb_seqno: u64,
    /// The source member's epoch when the backup was taken; `None` if the member had not recorded one.
    pub epoch_id: Option<Uuid>,
    /// Position of the backup in its binlog chain; `None` if `binlog.gtid_mode` was off or the position was not found.
    pub chain_position: Option<BackupChainPosition>,
    /// Version of the MariaDB server, and therefore of `mariadb-backup`.
    pub server_version: String,
    /// The source server's values of the variables that change the meaning of a statement or an index, by name.
    pub server_settings: BTreeMap<String, String>,
    /// Names of the databases in the backup, excluding system databases.
    pub databases: Vec<String>,
    /// User tables that do not use InnoDB, as `database/table` in the encoding of file names. Galera does not replicate
    /// their rows, so the backup has only those that were written on the source member.
    pub non_innodb_tables: Vec<String>,
    /// Checksums of a sample of tables that did not change while the backup was taken.
    pub table_checksums: Vec<TableChecksum>,
    /// The age public keys to which the backup is encrypted, or `authentication.key` for the derived key; empty if it is
    /// not encrypted.
    pub recipients: Vec<String>,
    /// Size of the uncompressed `mariadb-backup` stream.
    pub data_bytes: u64,
    /// Size of the backup in the repository, after compression and encryption.
    pub stored_bytes: u64,
    /// SHA-256 of the stored (compressed and encrypted) data file, in hex.
    pub sha256: String,
}

/// The reason why a backup was taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BackupTrigger {
    /// An operator requested the backup, with a command, an errand or BOSH Backup and Restore.
    Operator,
    Schedule,
    /// No usable backup of the current data existed, or binlog archiving could not continue from the newest one.
    NoUsableBackup,
    /// The recovery window had a break.
    WindowBreak,
    /// A server setting that binlog replay depends on differed from the newest backup.
    SettingsChange,
}

impl BackupTrigger {
    /// Returns whether the job took the backup outside its schedule.
    pub fn is_automatic(self) -> bool {
        !matches!(self, BackupTrigger::Operator | BackupTrigger::Schedule)
    }
}

impl BackupManifest {
    /// Returns whether a MariaDB server of `version` can restore this backup. The release series (such as 10.11) must
    /// match, because the redo log format differs between series.
    pub fn matches_server_series(&self, version: &str) -> bool {
        self.server_version.split('.').take(2).eq(version.split('.').take(2))
    }

    /// Returns whether the position that InnoDB reports for the restored data matches this backup.
    ///
    /// InnoDB's seqno may be lower than Galera's: fetching a value from a `SEQUENCE` consumes a seqno, but InnoDB
    /// records only the seqnos of transactions that have an undo log.
    pub fn accepts_recovered_position(&self, recovered: Position) -> bool {
        recovered.state_uuid() == self.position.state_uuid()
            && (self.min_innodb_seqno..=self.position.seqno()).contains(&recovered.seqno())
    }
}

/// Row count and checksum of one table, used to compare a restored backup with its source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableChecksum {
    pub database: String,
    pub table: String,
    pub rows: u64,
    /// Result of `CHECKSUM TABLE`.
    pub checksum: u64,
}

/// Record of a test restore of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerificationRecord {
    /// The number that orders verifications without relying on clocks: one more than the highest among the records of
    /// all backups.
    pub sequence_number: u64,
    pub verified_at: Timestamp,
    /// Name of the member that ran the verification.
    pub member: String,
    pub result: VerificationResult,
    /// Outcome of the last replay of this backup's binlogs that reached a verdict, which may be from an earlier
    /// verification. `None` if there was none.
    pub replay: Option<ReplayRecord>,
}

/// Outcome of replaying archived binlogs on a restored backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplayRecord {
    /// Sequence number of the verification record that first reported this outcome.
    pub sequence_number: u64,
    /// Last commit that was applied, or the backup's own last commit if none was.
    pub replayed_to: BinlogCommitId,
    pub failure: Option<ReplayFailure>,
    /// `None` unless the replay reached its end.
    pub timing: Option<ReplayTiming>,
}

/// The time that downloading and applying some transactions took.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplayTiming {
    pub transactions: u64,
    pub secs: u64,
}

/// A fault in the archived binlogs. Failures of the repository, the keys or the VM are not recorded as such.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum ReplayFailure {
    /// The server could not apply a transaction.
    Transaction { id: TransactionId, time: Timestamp, reason: String },
    /// The segment between these commits is corrupt, truncated or not authentic.
    Segment { after: BinlogCommitId, last: BinlogCommitId, reason: String },
}

/// Outcome of a test restore of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum VerificationResult {
    Passed {
        /// Number of tables checked.
        tables: usize,
        /// Seconds from the start of the restore until a server was running on the data.
        restore_secs: u64,
        /// Tables that cannot be restored because they were already broken in the cluster, as `database.table`.
        broken_tables: Vec<String>,
    },
    /// The backup itself is damaged. Failures of the repository, the keys or the VM are not recorded as corruption.
    Corrupt { reason: String },
}

/// A backup in the repository, with the result of its most recent verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBackup {
    pub manifest: BackupManifest,
    pub verification: Option<VerificationRecord>,
}

impl StoredBackup {
    /// Returns the duration of the test restore in seconds; `None` unless the last verification passed.
    pub fn verified_restore_secs(&self) -> Option<u64> {
        match self.verification.as_ref()?.result {
            VerificationResult::Passed { restore_secs, .. } => Some(restore_secs),
            VerificationResult::Corrupt { .. } => None,
        }
    }

    /// Returns the tables that the last verification left out because they were already broken in the cluster.
    pub fn broken_tables(&self) -> &[String] {
        match self.verification.as_ref().map(|record| &record.result) {
            Some(VerificationResult::Passed { broken_tables, .. }) => broken_tables,
            _ => &[],
        }
    }

    /// Returns the outcome of the last replay of this backup's binlogs.
    pub fn replay(&self) -> Option<&ReplayRecord> {
        self.verification.as_ref()?.replay.as_ref()
    }

    /// Returns whether the backup passed a test restore, and its binlogs have not failed one.
    pub fn is_fully_verified(&self) -> bool {
        self.verified_restore_secs().is_some() && self.replay().is_none_or(|replay| replay.failure.is_none())
    }

    /// Returns whether the last verification found the backup to be corrupt.
    pub fn is_corrupt(&self) -> bool {
        self.verification.is_some() && self.verified_restore_secs().is_none()
    }
}

/// The position of a full backup within a chain of archived binlogs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupChainPosition {
    /// Name of the binlog chain, which is the name of the backup that started it.
    pub chain: String,
    /// Last commit in the backup for which the binlog records a seqno.
    pub last_commit: BinlogCommitId,
    /// Number of transactions without a seqno (such as DDL) that the backup contains after `last_commit`.
    pub transactions_after_commit: u64,
    /// GTID of the last transaction in the backup.
    pub last_gtid: Gtid,
    /// Latest timestamp among the transactions logged while the backup was taken.
    pub time: Timestamp,
}

impl From<&ReplayFailure> for WindowBreak {
    fn from(failure: &ReplayFailure) -> WindowBreak {
        match failure.clone() {
            ReplayFailure::Transaction { id, time, reason } => Self::ReplayFailed { transaction: id, time, reason },
            ReplayFailure::Segment { after, reason, .. } => Self::UnreadableSegment { after, reason },
        }
    }
}
