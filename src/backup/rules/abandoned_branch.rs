//! Detects backups and archived binlogs with commits that the cluster lost in a later bootstrap.
//!
//! The archiving member can archive commits that no other member has. If another member is then bootstrapped, the
//! cluster uses the same seqnos for different transactions, and the archive ends on an abandoned branch.

use std::fmt::{self, Display};

use galera::timestamp::Timestamp;
use galera::transaction_id::BinlogCommitId;
use protocol::types::epoch::{Epoch, EpochHistory};

use crate::repository::manifest::BackupManifest;

/// Restored data that ends, or may end, with commits that the cluster does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbandonedBranch {
    /// The last seqno that the restored data and the cluster are known to have in common.
    pub diverged_at: u64,
    /// Whether the abandonment is certain: the last restored commit is older than the bootstrap that left it out.
    pub is_certain: bool,
}

impl AbandonedBranch {
    /// Detects whether restoring `backup`, with binlogs replayed up to the commit `replayed`, may bring back commits
    /// that a bootstrap in `epochs` left out.
    ///
    /// Segments do not record their epoch, so times decide whether the chain has continued across a bootstrap. After a
    /// forced bootstrap a later commit proves nothing, because an excluded member may still have been running.
    pub fn find(epochs: &EpochHistory, backup: &BackupManifest, replayed: Option<BinlogCommitId>) -> Option<Self> {
        /// The resolution of binlog timestamps, which are rounded down to whole seconds.
        const BINLOG_TIME_RESOLUTION_MS: u64 = 1000;
        let last = replayed.unwrap_or(BinlogCommitId { seqno: backup.position.seqno(), time: backup.finished_at });
        let began_after_last = |epoch: &Epoch| {
            Timestamp::parse(&epoch.created_at)
                .is_some_and(|time| time.millis_since(last.time) >= BINLOG_TIME_RESOLUTION_MS)
        };
        let later = epochs.epochs().iter().rev().take_while(|epoch| Some(epoch.id) != backup.epoch_id);
        let mut forks = later
            .filter(|epoch| epoch.state_uuid == backup.position.state_uuid() && epoch.start_seqno < last.seqno)
            .filter(|epoch| began_after_last(epoch) || !epoch.excluded.is_empty());
        let diverged_at = forks.clone().map(|epoch| epoch.start_seqno).min()?;
        Some(AbandonedBranch { diverged_at, is_certain: forks.any(began_after_last) })
    }
}

impl Display for AbandonedBranch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.is_certain { "ends" } else { "may end" };
        write!(
            f,
            "the restored data {verb} on a branch that the cluster abandoned in a bootstrap at seqno {}. Such data \
             has commits that the cluster lost, and lacks everything that the cluster has committed since.",
            self.diverged_at
        )
    }
}
