//! Which transactions a restore applies to a backup. It ends exactly where it was asked to, or it is refused.

use std::fmt::{self, Display};

use galera::binlog::{BinlogTransaction, CommitId, Gtid};
use galera::timestamp::Timestamp;
use protocol::backup::binlog_chain::ChainPosition;
use protocol::backup::manifest::{BackupManifest, StoredBackup};

/// How far a restore goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoveryTarget {
    /// To the backup itself.
    Backup,
    /// As far as the logs go.
    EndOfLogs,
    /// Until the first transaction that is later than this.
    Time(Timestamp),
    /// With this transaction.
    Gtid(Gtid),
    /// Until just before this one.
    BeforeGtid(Gtid),
}

/// Why a target is not reached from a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TargetUnreachable {
    /// No binary log was written when it was taken.
    NoBinlogs,
    /// The backup has more: all up to this transaction, of this time.
    BeforeBackup(Gtid, Timestamp),
    /// The logs end with this transaction, of this time.
    BeyondArchive(Gtid, Timestamp),
    /// The same, and the store has later ones: a segment is gone.
    ArchiveGap(Gtid, Timestamp),
    /// The logs do not have the transactions that the backup ends with.
    DivergedChain,
}

impl Display for TargetUnreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoBinlogs => f.write_str("no binary logs follow this backup. It can be restored only as it is"),
            Self::BeforeBackup(gtid, time) => {
                write!(f, "this backup is too new: it has all up to GTID {gtid} of {time} UTC")
            }
            Self::BeyondArchive(gtid, time) => {
                write!(
                    f,
                    "its logs do not reach that: they end with GTID {gtid} of {time} UTC. To go that far: `--to-end`"
                )
            }
            Self::ArchiveGap(gtid, time) => write!(
                f,
                "a file of its logs is missing in the store, after GTID {gtid} of {time} UTC. To go that far: \
                 `--to-gtid {gtid}`"
            ),
            Self::DivergedChain => f.write_str("the logs do not go on from this backup. Try the backup before it"),
        }
    }
}

impl RecoveryTarget {
    /// The point from which logs lead here; none where none are needed.
    pub fn replay_start(self, backup: &BackupManifest) -> Result<Option<&ChainPosition>, TargetUnreachable> {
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

    /// The newest backup that lies before it, and is not known to be damaged.
    pub fn best_backup(self, backups: &[StoredBackup]) -> Option<&StoredBackup> {
        backups.iter().rfind(|stored| self.is_reachable_from(stored))
    }

    /// A backup of another history than the best one, in which this GTID may name another transaction.
    pub fn ambiguous_backup(self, backups: &[StoredBackup]) -> Option<&StoredBackup> {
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

/// What is applied, of the transactions of a path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplayPlan {
    /// So many at its beginning are in the backup.
    pub skipped: u64,
    /// So many follow, and are applied.
    pub applied: u64,
    /// The last of these.
    pub last_applied: Option<BinlogTransaction>,
    /// The last seqno that one of these tells.
    pub last_seqno: Option<u64>,
    /// The first that is not applied.
    pub first_discarded: Option<BinlogTransaction>,
}

/// Finds that out, one transaction after the other.
#[derive(Debug)]
pub struct ReplayPlanner<'a> {
    start: &'a ChainPosition,
    target: RecoveryTarget,
    /// How many more are in the backup, once its mark is passed.
    remaining_in_backup: Option<u64>,
    plan: ReplayPlan,
}

impl<'a> ReplayPlanner<'a> {
    /// For a path that begins `after` this commit.
    pub fn new(start: &'a ChainPosition, after: CommitId, target: RecoveryTarget) -> ReplayPlanner<'a> {
        ReplayPlanner {
            start,
            target,
            remaining_in_backup: (after == start.last_commit).then_some(start.transactions_after_commit),
            plan: ReplayPlan::default(),
        }
    }

    /// Takes the next one; whether it is applied.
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

    /// Whether nothing more need be read.
    pub fn is_target_reached(&self) -> bool {
        self.plan.first_discarded.is_some()
            || self
                .plan
                .last_applied
                .as_ref()
                .is_some_and(|transaction| self.target == RecoveryTarget::Gtid(transaction.gtid))
    }

    /// The logs have ended. A time beyond them is refused: what was committed until then may not have been shipped.
    /// Their end is refused where the store has `more`, to which they do not lead.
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
