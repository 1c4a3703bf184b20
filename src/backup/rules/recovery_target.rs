//! Decides which archived transactions a restore applies to a backup. A restore either stops exactly at the requested
//! recovery target or is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::ops::RangeInclusive;

use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, TransactionId};
use protocol::backup_status::recovery_window::RecoveryWindow;

use super::binlog_chain::BinlogSegment;
use super::coverage::BackupCoverage;
use crate::binlog::archived_transaction::ArchivedTransaction;
use crate::repository::manifest::{BackupChainPosition, BackupManifest, StoredBackup};

/// The point in time at which a restore stops applying binlogs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoveryTarget {
    /// Restore the full backup without applying any binlogs.
    Backup,
    /// Apply all archived binlogs.
    EndOfLogs,
    /// Stop before the first transaction with a later timestamp.
    Time(Timestamp),
    /// Stop after applying this transaction.
    Transaction(TransactionId),
    /// Stop just before this transaction.
    BeforeTransaction(TransactionId),
}

impl RecoveryTarget {
    fn transaction_id(self) -> Option<TransactionId> {
        match self {
            RecoveryTarget::Transaction(id) | RecoveryTarget::BeforeTransaction(id) => Some(id),
            RecoveryTarget::Backup | RecoveryTarget::EndOfLogs | RecoveryTarget::Time(_) => None,
        }
    }
}

/// A recovery target, with the transactions to leave out on the way to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryRequest {
    pub target: RecoveryTarget,
    pub skip: BTreeSet<TransactionId>,
}

impl From<RecoveryTarget> for RecoveryRequest {
    fn from(target: RecoveryTarget) -> RecoveryRequest {
        RecoveryRequest { target, skip: BTreeSet::new() }
    }
}

/// The last archived transaction that binlog replay can reach from a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveEnd {
    pub backup: String,
    pub id: TransactionId,
    pub time: Timestamp,
}

/// The reason why a recovery target cannot be reached from a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TargetUnreachable {
    /// The backup has no binlog position, for example because `binlog.gtid_mode` was off.
    NoBinlogs,
    /// The backup is newer than the target. Holds the ID and time of the backup's last transaction.
    BeforeBackup(TransactionId, Timestamp),
    /// The target lies beyond the binlog archive.
    BeyondArchive(ArchiveEnd),
    /// A binlog segment is missing from the archive.
    ArchiveGap(ArchiveEnd),
    /// The archived binlogs do not contain the transactions with which the backup ends.
    DivergedChain,
    /// The archived binlogs pass the target's ID without containing it.
    NoSuchTransaction(TransactionId),
    /// A transaction to skip is not among those between the backup and the target.
    NothingToSkip(TransactionId),
    /// Overlapping segments disagree about the transaction with this ID.
    SegmentsDisagree(TransactionId),
}

impl Display for TargetUnreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoBinlogs => f.write_str("this backup has no binlog position. Restore it without a recovery target"),
            Self::BeforeBackup(id, time) => {
                write!(f, "this backup is newer than the recovery target: it ends with transaction {id} at {time} UTC")
            }
            Self::BeyondArchive(ArchiveEnd { backup, id, time }) => write!(
                f,
                "the recovery target is beyond the archived binlogs, which end with transaction {id} at {time} UTC. To \
                 restore up to there, specify `{backup} --to-transaction {id}`"
            ),
            Self::ArchiveGap(ArchiveEnd { backup, id, time }) => write!(
                f,
                "a binlog segment is missing from the repository after transaction {id} at {time} UTC. To restore up \
                 to there, specify `{backup} --to-transaction {id}`"
            ),
            Self::DivergedChain => {
                f.write_str("the archived binlogs do not continue from this backup. Try the previous backup")
            }
            Self::NoSuchTransaction(id) => write!(
                f,
                "the archived binlogs have no transaction {id}. Use an ID that `galera-ctl backup transactions` lists"
            ),
            Self::NothingToSkip(id) => write!(
                f,
                "cannot skip transaction {id}, because it is not among the transactions between this backup and the \
                 recovery target"
            ),
            Self::SegmentsDisagree(id) => write!(
                f,
                "the ID {id} is ambiguous, because two members archived different transactions around it. Use \
                 `--to-time`, or the ID of an earlier transaction"
            ),
        }
    }
}

/// Error for a transaction ID that occurs in more than one binlog chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AmbiguousTransactionId {
    /// The name of one backup from each chain, oldest first.
    pub backups: Vec<String>,
}

impl Display for AmbiguousTransactionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the transaction ID is ambiguous, because a restore or a forced bootstrap reuses seqnos. Specify the \
             backup that the transaction follows: {}. `galera-ctl backup transactions` prints that name above its list",
            self.backups.join(" or ")
        )
    }
}

impl RecoveryRequest {
    /// Returns the IDs that the operator has named: the target's and those to skip.
    pub fn transaction_ids(&self) -> impl Iterator<Item = TransactionId> {
        self.target.transaction_id().into_iter().chain(self.skip.iter().copied())
    }

    /// Returns the position in the binlog chain at which replay starts, or `None` if no binlogs are wanted. Fails if
    /// the backup has no binlog position, is newer than the target or contains a transaction to skip.
    pub fn replay_start<'a>(
        &self,
        backup: &'a BackupManifest,
    ) -> Result<Option<&'a BackupChainPosition>, TargetUnreachable> {
        if self.target == RecoveryTarget::Backup {
            return Ok(None);
        }
        let point = backup.chain_position.as_ref().ok_or(TargetUnreachable::NoBinlogs)?;
        let backup_end = last_id_in_backup(point);
        let passed = match self.target {
            RecoveryTarget::Backup | RecoveryTarget::EndOfLogs => false,
            RecoveryTarget::Time(time) => time < point.time,
            RecoveryTarget::Transaction(id) => id < backup_end,
            RecoveryTarget::BeforeTransaction(id) => id <= backup_end,
        };
        match self.skip.first() {
            _ if passed => Err(TargetUnreachable::BeforeBackup(backup_end, point.time)),
            Some(id) if *id <= backup_end => Err(TargetUnreachable::NothingToSkip(*id)),
            _ => Ok(Some(point)),
        }
    }

    /// Selects the backup to restore: the newest one that precedes the target and is not known to be corrupt. If there
    /// is none, returns the oldest, preferably with a binlog position, so that planning reports the reason.
    ///
    /// Transaction IDs restrict the choice to the binlog chain that has them. Fails if several chains do. For the end
    /// of the binlogs, the backup that reaches the end of the recovery window is preferred.
    pub fn select_backup<'a>(
        &self,
        backups: &'a [StoredBackup],
        segments: &[BinlogSegment],
    ) -> Result<Option<&'a StoredBackup>, AmbiguousTransactionId> {
        let window = BackupCoverage::new(backups, segments).window.filter(|_| self.target == RecoveryTarget::EndOfLogs);
        let select = |candidates: Vec<&'a StoredBackup>| {
            let usable =
                candidates.iter().filter(|stored| !stored.is_corrupt() && self.replay_start(&stored.manifest).is_ok());
            // Among equal keys, `max_by_key` returns the last, which is the newest backup.
            let best =
                usable.max_by_key(|stored| window.as_ref().is_some_and(|window| window.backup == stored.manifest.name));
            let oldest = candidates.iter().min_by_key(|stored| chain_of(stored).is_none());
            best.or(oldest).copied()
        };
        let mut selected: Vec<&StoredBackup> = chain_id_ranges(backups, segments)
            .into_iter()
            .filter(|(_, range)| self.transaction_ids().any(|id| range.contains(&id)))
            .filter_map(|(chain, _)| select(backups.iter().filter(|stored| chain_of(stored) == Some(chain)).collect()))
            .collect();
        selected.sort_by_key(|stored| stored.manifest.sequence_number);
        match selected.as_slice() {
            [] => Ok(select(backups.iter().collect())),
            [only] => Ok(Some(only)),
            several => Err(AmbiguousTransactionId {
                backups: several.iter().map(|stored| stored.manifest.name.clone()).collect(),
            }),
        }
    }
}

/// Returns the target that loses the least: the end of the binlogs, unless the backup has no binlog position. The
/// backup is the one called `name`, or else the one that reaches furthest.
pub fn default_target(backups: &[StoredBackup], segments: &[BinlogSegment], name: Option<&str>) -> RecoveryTarget {
    let furthest = BackupCoverage::new(backups, segments).window.map(|window| window.backup);
    let name = name.or(furthest.as_deref());
    match backups.iter().find(|stored| Some(stored.manifest.name.as_str()) == name).and_then(chain_of) {
        Some(_) => RecoveryTarget::EndOfLogs,
        None => RecoveryTarget::Backup,
    }
}

/// Returns the name of the backup's binlog chain; `None` if the backup has no binlog position.
pub fn chain_of(stored: &StoredBackup) -> Option<&str> {
    stored.manifest.chain_position.as_ref().map(|point| point.chain.as_str())
}

/// Returns the backups, oldest first, that have transactions which the binlogs of `stored` do not reach: those of later
/// chains, and those after `gap` in its own chain.
pub fn backups_beyond<'a>(
    backups: &'a [StoredBackup],
    stored: &'a StoredBackup,
    gap: Option<&'a ArchiveEnd>,
) -> impl Iterator<Item = &'a StoredBackup> {
    backups.iter().filter(move |other| {
        let last_id = other.manifest.chain_position.as_ref().map(last_id_in_backup);
        other.manifest.sequence_number > stored.manifest.sequence_number
            && (chain_of(other) != chain_of(stored) || gap.is_some_and(|gap| last_id > Some(gap.id)))
    })
}

/// Returns the recovery window of `backups` if the archived binlogs of `stored` do not lead to its end.
pub fn window_beyond_binlogs(
    backups: &[StoredBackup],
    segments: &[BinlogSegment],
    stored: &StoredBackup,
) -> Option<RecoveryWindow> {
    let coverage = BackupCoverage::new(backups, segments);
    let furthest = coverage.reach_of(&coverage.window.as_ref()?.backup)?;
    // `archived_end` ignores failed verifications, because the operator may skip the transaction that failed.
    let is_reached = chain_of(stored) == chain_of(furthest.backup)
        && coverage.reach_of(&stored.manifest.name)?.archived_end.seqno >= furthest.end.seqno;
    coverage.window.filter(|_| !is_reached)
}

/// Returns the latest window with the state UUID of `stored` if it ends later than a restore to `target` does, unless
/// the operator has chosen the earlier point with a time or a transaction.
pub fn window_that_reaches_further(
    backups: &[StoredBackup],
    segments: &[BinlogSegment],
    stored: &StoredBackup,
    target: RecoveryTarget,
) -> Option<RecoveryWindow> {
    let manifest = &stored.manifest;
    let mut same_uuid = backups.to_vec();
    same_uuid.retain(|other| other.manifest.position.state_uuid() == manifest.position.state_uuid());
    let backup_time = manifest.chain_position.as_ref().map_or(manifest.finished_at, |point| point.time);
    match target {
        RecoveryTarget::Backup => {
            BackupCoverage::new(&same_uuid, segments).window.filter(|window| window.to > backup_time)
        }
        RecoveryTarget::EndOfLogs => window_beyond_binlogs(&same_uuid, segments, stored),
        RecoveryTarget::Time(_) | RecoveryTarget::Transaction(_) | RecoveryTarget::BeforeTransaction(_) => None,
    }
}

/// Returns the ID of the last transaction in the backup at `point`.
pub fn last_id_in_backup(point: &BackupChainPosition) -> TransactionId {
    let index = u32::try_from(point.transactions_after_commit).unwrap_or(u32::MAX);
    TransactionId { seqno: point.last_commit.seqno, index }
}

/// Returns the IDs that each binlog chain spans, from its oldest backup to its end. Corrupt backups and gaps do not
/// shorten a range, because the operator may have listed an ID before the damage occurred.
fn chain_id_ranges<'a>(
    backups: &'a [StoredBackup],
    segments: &[BinlogSegment],
) -> BTreeMap<&'a str, RangeInclusive<TransactionId>> {
    let mut ranges = BTreeMap::new();
    for point in backups.iter().filter_map(|stored| stored.manifest.chain_position.as_ref()) {
        let id = last_id_in_backup(point);
        let range = ranges.entry(point.chain.as_str()).or_insert(id..=id);
        *range = id.min(*range.start())..=id.max(*range.end());
    }
    for segment in segments {
        if let Some(range) = ranges.get_mut(segment.chain.as_str()) {
            *range = *range.start()..=TransactionId::from(segment.last).max(*range.end());
        }
    }
    ranges
}

/// Returns whether `id` lies within `segment`.
pub fn segment_spans(segment: &BinlogSegment, id: TransactionId) -> bool {
    TransactionId::from(segment.after) < id && id <= TransactionId::from(segment.last)
}

/// A fingerprint of one binlog segment's transactions at and around a transaction ID. The ID is unambiguous if all
/// segments that span it have equal fingerprints.
///
/// Segments from different members can overlap. Members do not always log the same number of transactions without a
/// seqno between two commits, which shifts IDs such as `1234.2`. After a forced bootstrap, even commits can differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionsAroundId {
    id: TransactionId,
    /// First word of each statement between the commit `id.seqno` and `next_commit`. The rest of the text can differ
    /// between members.
    keywords: Vec<String>,
    /// The first commit at or after `id`.
    next_commit: Option<BinlogCommitId>,
}

impl TransactionsAroundId {
    pub fn new(id: TransactionId) -> TransactionsAroundId {
        TransactionsAroundId { id, keywords: Vec::new(), next_commit: None }
    }

    /// Adds the segment's next transaction.
    pub fn push_transaction(&mut self, next: &ArchivedTransaction) {
        if self.next_commit.is_some() || next.id.seqno < self.id.seqno {
            return;
        }
        match next.commit_id() {
            Some(commit) => self.next_commit = (next.id >= self.id).then_some(commit),
            None => self.keywords.push(next.statement.split_whitespace().next().unwrap_or_default().to_uppercase()),
        }
    }
}

/// Returns the earliest time to which any of `backups` can be restored; `None` if none has a binlog position.
pub fn earliest_recovery_time(backups: &[StoredBackup]) -> Option<Timestamp> {
    backups.iter().filter_map(|stored| Some(stored.manifest.chain_position.as_ref()?.time)).min()
}

/// The archived transactions that a restore applies to reach its recovery target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplayPlan {
    /// Number of transactions to apply.
    pub applied: u64,
    pub first_applied: Option<TransactionId>,
    pub last_applied: Option<ArchivedTransaction>,
    /// Highest seqno among the applied transactions; `None` if the binlog records a seqno for none of them.
    pub last_seqno: Option<u64>,
    /// The transactions that the operator leaves out with `--skip-transaction`.
    pub skipped: Vec<ArchivedTransaction>,
    /// First transaction after the recovery target, if one was read.
    pub first_discarded: Option<ArchivedTransaction>,
}

impl ReplayPlan {
    /// Returns the highest applied seqno, with the time of the last applied transaction.
    pub fn last_commit(&self) -> Option<BinlogCommitId> {
        Some(BinlogCommitId { seqno: self.last_seqno?, time: self.last_applied.as_ref()?.time })
    }
}

impl ReplayPlan {
    /// Returns whether the restore applies the transaction `id`.
    pub fn applies(&self, id: TransactionId) -> bool {
        self.first_applied.is_some_and(|first| first <= id)
            && self.last_applied.as_ref().is_some_and(|last| id <= last.id)
            && self.skipped.iter().all(|skipped| skipped.id != id)
    }
}

/// Builds a [`ReplayPlan`] from archived transactions, which the caller passes in binlog order.
#[derive(Debug)]
pub struct ReplayPlanner<'a> {
    start: &'a BackupChainPosition,
    request: &'a RecoveryRequest,
    /// Number of upcoming transactions that the backup already contains; `None` until `start.last_commit` is reached.
    remaining_in_backup: Option<u64>,
    /// ID and time of the last transaction that is in the backup, applied or skipped.
    reached: (TransactionId, Timestamp),
    plan: ReplayPlan,
}

impl<'a> ReplayPlanner<'a> {
    /// Creates a planner for a backup at `start`. `after` is the commit that precedes the first segment to be read.
    pub fn new(start: &'a BackupChainPosition, after: BinlogCommitId, request: &'a RecoveryRequest) -> Self {
        ReplayPlanner {
            start,
            request,
            remaining_in_backup: (after == start.last_commit).then_some(start.transactions_after_commit),
            reached: (last_id_in_backup(start), start.time),
            plan: ReplayPlan::default(),
        }
    }

    /// Adds the next archived transaction to the plan, and returns whether the restore applies it. Fails if the binlogs
    /// do not match the end of the backup, or pass the target's ID.
    pub fn push_transaction(&mut self, next: &ArchivedTransaction) -> Result<bool, TargetUnreachable> {
        let commit = next.commit_id();
        self.remaining_in_backup = match self.remaining_in_backup {
            Some(0) => return self.push_after_backup(next),
            None if commit == Some(self.start.last_commit) => Some(self.start.transactions_after_commit),
            None if next.id.seqno < self.start.last_commit.seqno => None,
            // The GTID shows that the archiving member counted as many transactions as the backup's source did.
            Some(left) if commit.is_none() && (left > 1 || next.gtid == self.start.last_gtid) => Some(left - 1),
            None | Some(_) => return Err(TargetUnreachable::DivergedChain),
        };
        Ok(false)
    }

    fn push_after_backup(&mut self, next: &ArchivedTransaction) -> Result<bool, TargetUnreachable> {
        let is_after_target = match self.request.target {
            _ if self.is_target_reached() => true,
            RecoveryTarget::Transaction(id) | RecoveryTarget::BeforeTransaction(id) if next.id > id => {
                return Err(TargetUnreachable::NoSuchTransaction(id));
            }
            RecoveryTarget::BeforeTransaction(id) => next.id == id,
            RecoveryTarget::Time(time) => next.time > time,
            RecoveryTarget::Backup => true,
            RecoveryTarget::Transaction(_) | RecoveryTarget::EndOfLogs => false,
        };
        if is_after_target {
            self.plan.first_discarded.get_or_insert_with(|| next.clone());
            return Ok(false);
        }
        self.reached = (next.id, next.time);
        if self.request.skip.contains(&next.id) {
            self.plan.skipped.push(next.clone());
            return Ok(false);
        }
        self.plan.applied += 1;
        self.plan.first_applied.get_or_insert(next.id);
        self.plan.last_applied = Some(next.clone());
        self.plan.last_seqno = next.commit_id().map(|commit| commit.seqno).or(self.plan.last_seqno);
        Ok(true)
    }

    /// Returns whether the recovery target has been reached, so that no further transactions are applied.
    pub fn is_target_reached(&self) -> bool {
        self.has_passed_target() || self.request.target == RecoveryTarget::Transaction(self.reached.0)
    }

    /// Returns whether the first transaction after the recovery target has been read, which completes the plan.
    pub fn has_passed_target(&self) -> bool {
        self.plan.first_discarded.is_some()
    }

    /// Returns the plan once the binlogs of the backup called `backup` have been read. Fails if the recovery target was
    /// not reached, or if a transaction to skip was not found.
    ///
    /// A time after the second of the last archived transaction is refused, because commits before that time may not
    /// have been archived. That second itself and [`RecoveryTarget::EndOfLogs`] are refused if `has_later_segments`,
    /// which means that the archive has a gap.
    pub fn finish(self, backup: &str, has_later_segments: bool) -> Result<ReplayPlan, TargetUnreachable> {
        let may_stop_at_end = match self.request.target {
            RecoveryTarget::Time(time) => time.0 / 1000 <= self.reached.1.max(self.start.time).0 / 1000,
            target => target == RecoveryTarget::EndOfLogs,
        };
        let is_at_end = may_stop_at_end && !has_later_segments;
        if !self.is_target_reached() && !is_at_end {
            let (id, time) = self.reached;
            let end = ArchiveEnd { backup: backup.to_owned(), id, time };
            return Err(if has_later_segments {
                TargetUnreachable::ArchiveGap(end)
            } else {
                TargetUnreachable::BeyondArchive(end)
            });
        }
        match self.request.skip.iter().find(|id| self.plan.skipped.iter().all(|skipped| skipped.id != **id)) {
            Some(id) => Err(TargetUnreachable::NothingToSkip(*id)),
            None => Ok(self.plan),
        }
    }
}
