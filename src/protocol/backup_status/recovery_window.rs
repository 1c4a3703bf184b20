//! The recovery window: the period to which the cluster can be restored. `backup::rules::coverage` computes it.

use std::fmt::{self, Display};

use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, TransactionId};
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// The most recent period without a gap to which the cluster can be restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryWindow {
    pub from: Timestamp,
    /// Time of the last commit that can be recovered. It does not advance while the cluster is idle.
    pub to: Timestamp,
    /// End of the gapless period that test restores have covered, starting at the window's oldest verified backup.
    /// `None` if no backup in the window is verified.
    pub verified_to: Option<Timestamp>,
    /// Name of the backup that reaches `to`.
    pub backup: String,
    pub state_uuid: Uuid,
    /// Whether any binlogs have been archived. If not, only the full backups between `from` and `to` can be restored.
    pub has_binlogs: bool,
    /// Whether the same data has older backups whose binlogs do not lead to `from`. This is what remains of a break
    /// once a newer backup exists.
    pub starts_after_gap: bool,
    /// The reasons why commits after `to` cannot be recovered. A new backup clears them and starts a new window.
    pub breaks: Vec<WindowBreak>,
}

impl Display for RecoveryWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scope = if self.has_binlogs { "" } else { " (no archived binlogs)" };
        write!(f, "recoverable from {} to {}{scope}, ", self.from, self.to)?;
        match self.verified_to {
            Some(time) => write!(f, "verified up to {time}"),
            None => f.write_str("not verified"),
        }
    }
}

/// The reason why archived transactions cannot be recovered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum WindowBreak {
    /// The chain has later segments, but none that follows the commit `after`.
    MissingSegment { after: BinlogCommitId },
    /// A verification could not read the segment that follows the commit `after`.
    UnreadableSegment { after: BinlogCommitId, reason: String },
    /// A verification could not apply this transaction.
    ReplayFailed { transaction: TransactionId, time: Timestamp, reason: String },
    /// The newest binlogs belong to a chain whose backups are all deleted or corrupt.
    BinlogsWithoutBackup { chain: String },
    /// The window ends with commits after seqno `diverged_at` that a later bootstrap left out.
    AbandonedBranch { diverged_at: u64 },
}

impl Display for WindowBreak {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MissingSegment { after } => {
                write!(f, "a binlog segment is missing after transaction {} at {}", after.seqno, after.time)
            }
            Self::UnreadableSegment { after, reason } => {
                write!(
                    f,
                    "the binlog segment after transaction {} at {} is unreadable: {reason}",
                    after.seqno, after.time
                )
            }
            Self::ReplayFailed { transaction, time, reason } => {
                write!(f, "transaction {transaction} at {time} cannot be replayed: {reason}")
            }
            Self::BinlogsWithoutBackup { chain } => {
                write!(f, "the newest binlogs follow backup {chain}, which is missing or corrupt")
            }
            Self::AbandonedBranch { diverged_at } => {
                write!(
                    f,
                    "the window ends on a branch that the cluster abandoned in a bootstrap at seqno {diverged_at}"
                )
            }
        }
    }
}
