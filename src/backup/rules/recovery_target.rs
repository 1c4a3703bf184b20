//! Decides which archived transactions a restore applies to a backup. A restore either stops exactly at the requested
//! recovery target or is refused.

use std::fmt::{self, Display};

use galera::binlog::{BinlogCommitId, BinlogTransaction, Gtid};
use galera::timestamp::Timestamp;
use protocol::backup::binlog_chain::BackupChainPosition;
use protocol::backup::manifest_and_retention::{BackupManifest, StoredBackup};

/// The point in time at which a restore stops applying binlogs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoveryTarget {
    /// Restore the full backup without applying any binlogs.
    Backup,
    /// Apply all archived binlogs.
    EndOfLogs,
    /// Stop before the first transaction with a later timestamp.
    Time(Timestamp),
    /// Stop after applying the transaction with this GTID.
    Gtid(Gtid),
    /// Stop just before the transaction with this GTID.
    BeforeGtid(Gtid),
}

/// The reason why a recovery target cannot be reached from a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TargetUnreachable {
    /// The backup has no binlog position, for example because binary logging was off.
    NoBinlogs,
    /// The backup is newer than the target. Holds the GTID and time of the backup's last transaction.
    BeforeBackup(Gtid, Timestamp),
    /// The target lies beyond the binlog archive. Holds the GTID and time of the last archived transaction.
    BeyondArchive(Gtid, Timestamp),
    /// A binlog segment is missing from the archive. Holds the GTID and time of the last transaction before the gap.
    ArchiveGap(Gtid, Timestamp),
    /// The archived binlogs do not contain the transactions with which the backup ends.
    DivergedChain,
}

impl Display for TargetUnreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoBinlogs => f.write_str("this backup has no binlog position. Restore it without a recovery target"),
            Self::BeforeBackup(gtid, time) => {
                write!(f, "this backup is newer than the recovery target: it ends with GTID {gtid} at {time} UTC")
            }
            Self::BeyondArchive(gtid, time) => {
                write!(
                    f,
                    "the recovery target is beyond the archived binlogs, which end with GTID {gtid} at {time} UTC. To \
                     restore up to there, use `--to-end`"
                )
            }
            Self::ArchiveGap(gtid, time) => write!(
                f,
                "a binlog segment is missing from the repository after GTID {gtid} at {time} UTC. To restore up to \
                 there, use `--to-gtid {gtid}`"
            ),
            Self::DivergedChain => {
                f.write_str("the archived binlogs do not continue from this backup. Try the previous backup")
            }
        }
    }
}

impl RecoveryTarget {
    /// Returns the position in the binlog chain at which replay starts, or `None` if the backup alone reaches this
    /// target. Fails if the backup has no binlog position or is newer than the target.
    pub fn replay_start(self, backup: &BackupManifest) -> Result<Option<&BackupChainPosition>, TargetUnreachable> {
        if self == RecoveryTarget::Backup {
            return Ok(None);
        }
        let point = backup.chain_position.as_ref().ok_or(TargetUnreachable::NoBinlogs)?;
        let passed = match self {
            RecoveryTarget::Gtid(gtid) if gtid == point.last_gtid => return Ok(None),
            RecoveryTarget::Backup | RecoveryTarget::EndOfLogs => false,
            RecoveryTarget::Time(time) => time < point.time,
            RecoveryTarget::Gtid(gtid) | RecoveryTarget::BeforeGtid(gtid) => {
                gtid.domain_id == point.last_gtid.domain_id && gtid.sequence <= point.last_gtid.sequence
            }
        };
        if passed { Err(TargetUnreachable::BeforeBackup(point.last_gtid, point.time)) } else { Ok(Some(point)) }
    }

    /// Returns the newest backup that precedes this recovery target and is not known to be corrupt.
    pub fn best_backup(self, backups: &[StoredBackup]) -> Option<&StoredBackup> {
        backups.iter().rfind(|stored| self.is_reachable_from(stored))
    }

    /// For a GTID target, returns a second candidate backup whose state UUID differs from that of
    /// [`Self::best_backup`]. The same GTID may identify a different transaction there.
    pub fn rival_backup_with_other_state_uuid(self, backups: &[StoredBackup]) -> Option<&StoredBackup> {
        let state_uuid = self.best_backup(backups)?.manifest.position.state_uuid();
        let rival = backups
            .iter()
            .rfind(|stored| self.is_reachable_from(stored) && stored.manifest.position.state_uuid() != state_uuid);
        rival.filter(|_| matches!(self, RecoveryTarget::Gtid(_) | RecoveryTarget::BeforeGtid(_)))
    }

    fn is_reachable_from(self, stored: &StoredBackup) -> bool {
        !stored.is_corrupt() && self.replay_start(&stored.manifest).is_ok()
    }
}

/// Returns the earliest time to which any of `backups` can be restored; `None` if none has a binlog position.
pub fn earliest_recovery_time(backups: &[StoredBackup]) -> Option<Timestamp> {
    backups.iter().filter_map(|stored| Some(stored.manifest.chain_position.as_ref()?.time)).min()
}

/// The archived transactions that a restore skips and applies to reach its recovery target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplayPlan {
    /// Number of leading transactions that are skipped because the backup already contains them.
    pub skipped: u64,
    /// Number of transactions to apply after the skipped ones.
    pub applied: u64,
    pub last_applied: Option<BinlogTransaction>,
    /// Highest seqno among the applied transactions; `None` if the binlog records a seqno for none of them.
    pub last_seqno: Option<u64>,
    /// First transaction after the recovery target, if one was read.
    pub first_discarded: Option<BinlogTransaction>,
}

/// Builds a [`ReplayPlan`] from archived transactions, which the caller passes in binlog order.
#[derive(Debug)]
pub struct ReplayPlanner<'a> {
    start: &'a BackupChainPosition,
    target: RecoveryTarget,
    /// Number of upcoming transactions that the backup already contains; `None` until `start.last_commit` is reached.
    remaining_in_backup: Option<u64>,
    plan: ReplayPlan,
}

impl<'a> ReplayPlanner<'a> {
    /// Creates a planner for a backup at `start`. `after` is the commit that precedes the first segment to be read.
    pub fn new(start: &'a BackupChainPosition, after: BinlogCommitId, target: RecoveryTarget) -> ReplayPlanner<'a> {
        ReplayPlanner {
            start,
            target,
            remaining_in_backup: (after == start.last_commit).then_some(start.transactions_after_commit),
            plan: ReplayPlan::default(),
        }
    }

    /// Adds the next archived transaction to the plan, and returns whether the restore applies it. Fails if the binlogs
    /// do not match the end of the backup.
    pub fn push_transaction(&mut self, next: &BinlogTransaction) -> Result<bool, TargetUnreachable> {
        self.remaining_in_backup = match self.remaining_in_backup {
            Some(0) => return Ok(self.push_after_backup(next)),
            None if next.commit_id() == Some(self.start.last_commit) => Some(self.start.transactions_after_commit),
            None if next.seqno < Some(self.start.last_commit.seqno) => None,
            Some(left) if next.seqno.is_none() && (left > 1 || next.gtid == self.start.last_gtid) => Some(left - 1),
            None | Some(_) => return Err(TargetUnreachable::DivergedChain),
        };
        self.plan.skipped += 1;
        Ok(false)
    }

    fn push_after_backup(&mut self, next: &BinlogTransaction) -> bool {
        let stops = self.is_target_reached()
            || self.target == RecoveryTarget::BeforeGtid(next.gtid)
            || matches!(self.target, RecoveryTarget::Time(time) if next.time > time);
        let replay = &mut self.plan;
        if stops {
            replay.first_discarded.get_or_insert_with(|| next.clone());
        } else {
            replay.applied += 1;
            (replay.last_applied, replay.last_seqno) = (Some(next.clone()), next.seqno.or(replay.last_seqno));
        }
        !stops
    }

    /// Returns whether the recovery target has been reached, so that no further transactions need to be read.
    pub fn is_target_reached(&self) -> bool {
        self.plan.first_discarded.is_some()
            || self
                .plan
                .last_applied
                .as_ref()
                .is_some_and(|transaction| self.target == RecoveryTarget::Gtid(transaction.gtid))
    }

    /// Returns the plan once the binlogs have been read, or fails if the recovery target was not reached.
    ///
    /// A time beyond the last archived transaction is refused, because commits before that time may not have been
    /// archived. [`RecoveryTarget::EndOfLogs`] is refused if `has_later_segments`, which means that the archive has a
    /// gap.
    pub fn finish(self, has_later_segments: bool) -> Result<ReplayPlan, TargetUnreachable> {
        if self.is_target_reached() || self.target == RecoveryTarget::EndOfLogs && !has_later_segments {
            return Ok(self.plan);
        }
        let (gtid, time) = self
            .plan
            .last_applied
            .map_or((self.start.last_gtid, self.start.time), |transaction| (transaction.gtid, transaction.time));
        Err(if has_later_segments {
            TargetUnreachable::ArchiveGap(gtid, time)
        } else {
            TargetUnreachable::BeyondArchive(gtid, time)
        })
    }
}
