//! Computes the reach of each backup, and the recovery window, from a listing of the repository.
//!
//! Status, `list`, restore plans, metrics and the choice of a default backup all come from [`BackupCoverage`]. It
//! orders backups and verifications by sequence number, and commits by seqno. Times are only displayed.

use std::collections::BTreeMap;

use galera::transaction_id::{BinlogCommitId, TransactionId};
use protocol::backup_status::recovery_window::{RecoveryWindow, WindowBreak};
use protocol::types::epoch::EpochHistory;

use super::abandoned_branch::AbandonedBranch;
use super::binlog_chain::BinlogSegment;
use crate::repository::manifest::{ReplayFailure, ReplayRecord, StoredBackup};

/// How far one backup can be restored with the archived binlogs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupReach<'a> {
    pub backup: &'a StoredBackup,
    /// Last commit that can be recovered. This is the backup's own last commit if no binlogs can be applied.
    pub end: BinlogCommitId,
    /// Last commit of the gapless segments that follow the backup, even if a verification has failed before it.
    pub archived_end: BinlogCommitId,
    /// The reason why later transactions of the backup's chain cannot be recovered from this backup.
    pub stopped_by: Option<WindowBreak>,
}

impl BackupReach<'_> {
    /// Returns the last commit that can be recovered from binlogs; `None` if the backup reaches only its own position.
    pub fn last_binlog_commit(&self) -> Option<BinlogCommitId> {
        (self.end.seqno > start_of(self.backup).seqno).then_some(self.end)
    }

    /// Returns the last commit that a test restore has reached; `None` if the backup is not verified.
    fn verified_end(&self) -> Option<BinlogCommitId> {
        self.backup.verified_restore_secs()?;
        let start = start_of(self.backup);
        Some(self.backup.replay().map_or(start, |replay| replay.replayed_to.min(self.end).max(start)))
    }

    /// Returns whether `end` includes everything in the `later` backup of the same chain.
    fn connects_to(&self, later: &StoredBackup) -> bool {
        share_chain(self.backup, later) && self.end.seqno >= start_of(later).seqno
    }
}

/// What can be restored from a repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupCoverage<'a> {
    /// The reach of each backup that is not known to be corrupt, oldest first.
    pub reaches: Vec<BackupReach<'a>>,
    /// The most recent recovery window; `None` if every backup is corrupt, or there is none.
    pub window: Option<RecoveryWindow>,
}

impl<'a> BackupCoverage<'a> {
    /// Computes the coverage from all `backups`, oldest first, and the `segments` of all chains.
    ///
    /// The window ignores backups whose state UUID or MariaDB series differs from that of the newest usable backup.
    pub fn new(backups: &'a [StoredBackup], segments: &[BinlogSegment]) -> BackupCoverage<'a> {
        let chains = index_chains(segments);
        let reaches: Vec<BackupReach> = backups
            .iter()
            .filter(|backup| !backup.is_corrupt())
            .map(|backup| find_reach(backup, backups, chain_of(backup).and_then(|name| chains.get(name))))
            .collect();
        let window = find_window(&current_reaches(&reaches), &reaches, &chains);
        BackupCoverage { reaches, window }
    }

    /// Adds a break to the window if the cluster's `epochs` show that it ends on an abandoned branch.
    pub fn with_epochs(mut self, epochs: &EpochHistory) -> BackupCoverage<'a> {
        let reach = self.window.as_ref().and_then(|window| self.reach_of(&window.backup));
        let branch =
            reach.and_then(|reach| AbandonedBranch::find(epochs, &reach.backup.manifest, reach.last_binlog_commit()));
        if let (Some(window), Some(AbandonedBranch { diverged_at, is_certain: true })) = (&mut self.window, branch) {
            window.breaks.push(WindowBreak::AbandonedBranch { diverged_at });
        }
        self
    }

    /// Returns the window that contains the backup called `name`, which may be an earlier one than [`Self::window`].
    /// Returns `None` if that backup is corrupt or does not exist.
    pub fn window_of(&self, name: &str, segments: &[BinlogSegment]) -> Option<RecoveryWindow> {
        let chosen = self.reach_of(name)?.backup;
        let mut connected: Vec<&BackupReach> = Vec::new();
        for reach in self.reaches.iter().filter(|reach| chain_of(reach.backup) == chain_of(chosen)) {
            let is_connected = reach.backup.manifest.sequence_number <= chosen.manifest.sequence_number
                || chain_of(chosen).is_none()
                || connected.iter().any(|earlier| earlier.connects_to(reach.backup));
            if is_connected && reach.backup.manifest.position.state_uuid() == chosen.manifest.position.state_uuid() {
                connected.push(reach);
            }
        }
        find_window(&connected, &self.reaches, &index_chains(segments))
    }

    /// Returns the reach of the backup called `name`; `None` if that backup is corrupt or does not exist.
    pub fn reach_of(&self, name: &str) -> Option<&BackupReach<'a>> {
        self.reaches.iter().find(|reach| reach.backup.manifest.name == name)
    }

    /// Returns the backups whose binlogs no verification has replayed up to the next backup, oldest first. The newest
    /// backup is left out, because its binlogs keep growing.
    pub fn backups_with_unverified_binlogs(&self) -> Vec<&BackupReach<'a>> {
        let current = current_reaches(&self.reaches);
        let is_pending = |reach: &BackupReach, next: &BackupReach| {
            let needed = match share_chain(reach.backup, next.backup) {
                true => reach.end.seqno.min(start_of(next.backup).seqno),
                false => reach.end.seqno,
            };
            let has_replayed = |other: &&BackupReach| {
                is_same_or_older_in_chain(other.backup, reach.backup)
                    && other.verified_end().is_some_and(|end| end.seqno >= needed)
            };
            needed > start_of(reach.backup).seqno && !current.iter().any(has_replayed)
        };
        let pairs = current.iter().zip(current.iter().skip(1));
        pairs.filter(|(reach, next)| is_pending(reach, next)).map(|(reach, _)| *reach).collect()
    }

    /// Returns the commit up to which `reach` must be replayed to meet the binlogs that are already verified.
    pub fn end_of_unverified_binlogs(&self, reach: &BackupReach) -> BinlogCommitId {
        let later = self.reaches.iter().map(|other| other.backup).filter(|other| {
            share_chain(reach.backup, other)
                && !is_same_or_older_in_chain(other, reach.backup)
                && other.replay().is_some()
        });
        let starts = later.filter_map(|other| Some(other.manifest.chain_position.as_ref()?.last_commit));
        starts.fold(reach.archived_end, BinlogCommitId::min)
    }
}

fn index_chains(segments: &[BinlogSegment]) -> BTreeMap<&str, ChainIndex<'_>> {
    let mut by_chain: BTreeMap<&str, Vec<&BinlogSegment>> = BTreeMap::new();
    for segment in segments.iter().filter(|segment| segment.after.seqno < segment.last.seqno) {
        by_chain.entry(&segment.chain).or_default().push(segment);
    }
    by_chain.into_iter().map(|(name, segments)| (name, ChainIndex::new(segments))).collect()
}

/// The segments of one chain, indexed so that the reach of many backups is cheap to find.
struct ChainIndex<'a> {
    segments: Vec<&'a BinlogSegment>,
    /// For each commit that a segment follows, the furthest commit that gapless segments reach from there.
    furthest_from: BTreeMap<BinlogCommitId, BinlogCommitId>,
    last_commit: Option<BinlogCommitId>,
}

impl<'a> ChainIndex<'a> {
    fn new(mut segments: Vec<&'a BinlogSegment>) -> ChainIndex<'a> {
        segments.sort_by_key(|segment| segment.after);
        let mut furthest_from: BTreeMap<BinlogCommitId, BinlogCommitId> = BTreeMap::new();
        for segment in segments.iter().rev() {
            let end = furthest_from.get(&segment.last).copied().unwrap_or(segment.last);
            let furthest = furthest_from.entry(segment.after).or_insert(end);
            *furthest = end.max(*furthest);
        }
        let last_commit = segments.iter().map(|segment| segment.last).max();
        ChainIndex { segments, furthest_from, last_commit }
    }

    /// Returns the furthest commit that gapless segments reach from `start`. This is the last commit of
    /// [`segments_to_replay`](super::binlog_chain::segments_to_replay).
    fn gapless_end(&self, start: BinlogCommitId) -> Option<BinlogCommitId> {
        self.segments
            .iter()
            .filter(|segment| segment.last.seqno > start.seqno)
            .filter(|segment| segment.after.seqno < start.seqno || segment.after == start)
            .map(|segment| self.furthest_from.get(&segment.last).copied().unwrap_or(segment.last))
            .max()
    }

    fn contains(&self, after: BinlogCommitId, last: BinlogCommitId) -> bool {
        self.segments.iter().any(|segment| segment.after == after && segment.last == last)
    }
}

/// Returns the seqno and time of the last commit in the backup itself.
fn start_of(backup: &StoredBackup) -> BinlogCommitId {
    match &backup.manifest.chain_position {
        Some(point) => BinlogCommitId { seqno: point.last_commit.seqno, time: point.time },
        None => BinlogCommitId { seqno: backup.manifest.position.seqno(), time: backup.manifest.finished_at },
    }
}

fn chain_of(backup: &StoredBackup) -> Option<&str> {
    Some(&backup.manifest.chain_position.as_ref()?.chain)
}

fn share_chain(a: &StoredBackup, b: &StoredBackup) -> bool {
    chain_of(a).is_some() && chain_of(a) == chain_of(b)
}

fn is_same_or_older_in_chain(backup: &StoredBackup, other: &StoredBackup) -> bool {
    share_chain(backup, other) && start_of(backup).seqno <= start_of(other).seqno
}

fn find_reach<'a>(backup: &'a StoredBackup, all: &[StoredBackup], chain: Option<&ChainIndex>) -> BackupReach<'a> {
    let start = start_of(backup);
    let mut reach = BackupReach { backup, end: start, archived_end: start, stopped_by: None };
    let (Some(point), Some(chain)) = (&backup.manifest.chain_position, chain) else { return reach };
    reach.archived_end = chain.gapless_end(point.last_commit).unwrap_or(start);
    reach.end = reach.archived_end;
    if chain.last_commit.is_some_and(|last| last.seqno > reach.end.seqno) {
        reach.stopped_by = Some(WindowBreak::MissingSegment { after: reach.end });
    }
    let replays =
        || all.iter().filter(|other| share_chain(backup, other)).filter_map(|other| Some((other, other.replay()?)));
    for (tested, replay) in replays() {
        let Some(failure) = &replay.failure else { continue };
        let (applies, last_good) = match failure {
            // A newer backup may succeed: it has the cluster's own rows, which the replay failed to reproduce.
            ReplayFailure::Transaction { .. } => (is_same_or_older_in_chain(backup, tested), replay.replayed_to),
            ReplayFailure::Segment { after, last, .. } => {
                (start.seqno < last.seqno && chain.contains(*after, *last), *after)
            }
        };
        let is_disproved = || replays().any(|(other, later)| disproves(other, later, tested, replay));
        if applies && last_good.seqno < reach.end.seqno && !is_disproved() {
            reach.end = last_good.max(start);
            reach.stopped_by = Some(failure.into());
        }
    }
    reach
}

/// Returns whether the replay `later` of backup `other` has succeeded where the replay `failed` of `tested` did not.
fn disproves(other: &StoredBackup, later: &ReplayRecord, tested: &StoredBackup, failed: &ReplayRecord) -> bool {
    later.sequence_number > failed.sequence_number
        && match &failed.failure {
            Some(ReplayFailure::Transaction { id, .. }) => {
                is_same_or_older_in_chain(other, tested) && TransactionId::from(later.replayed_to) >= *id
            }
            Some(ReplayFailure::Segment { last, .. }) => {
                start_of(other).seqno < last.seqno && later.replayed_to.seqno >= last.seqno
            }
            None => false,
        }
}

/// Returns the reaches whose backups have the state UUID and MariaDB series of the newest one.
fn current_reaches<'r, 'a>(reaches: &'r [BackupReach<'a>]) -> Vec<&'r BackupReach<'a>> {
    let Some(newest) = reaches.last().map(|reach| &reach.backup.manifest) else { return Vec::new() };
    let is_current = |reach: &&BackupReach| {
        reach.backup.manifest.position.state_uuid() == newest.position.state_uuid()
            && reach.backup.manifest.matches_server_series(&newest.server_version)
    };
    reaches.iter().filter(is_current).collect()
}

/// Returns the reach with the latest end, preferring newer backups. A forced bootstrap reuses seqnos, so they are
/// compared only within one chain or one epoch. Reverted disks reuse them too, so another chain must also end later.
fn furthest_reach<'r, 'a>(current: &[&'r BackupReach<'a>]) -> Option<&'r BackupReach<'a>> {
    let newest = current.last()?.backup;
    let is_comparable = |reach: &&BackupReach| {
        let continues_epoch =
            reach.backup.manifest.epoch_id == newest.manifest.epoch_id && reach.end.time >= start_of(newest).time;
        share_chain(reach.backup, newest) || continues_epoch
    };
    current.iter().copied().filter(is_comparable).max_by_key(|reach| reach.end.seqno)
}

/// Returns the most recent window of the backups in `current`, which are a subset of `reaches`.
fn find_window(
    current: &[&BackupReach],
    reaches: &[BackupReach],
    chains: &BTreeMap<&str, ChainIndex>,
) -> Option<RecoveryWindow> {
    let best = furthest_reach(current)?;
    let has_binlogs = chain_of(best.backup).is_some() && !chains.is_empty();
    let mut oldest = best;
    for reach in current.iter().rev() {
        let is_older = reach.backup.manifest.sequence_number < oldest.backup.manifest.sequence_number;
        if is_older && (!has_binlogs || reach.connects_to(oldest.backup)) {
            oldest = reach;
        }
    }
    let starts_after_gap = current.iter().any(|reach| {
        // An unbroken chain that ends before a new backup has no gap: the archiver has not caught up yet.
        reach.backup.manifest.sequence_number < oldest.backup.manifest.sequence_number
            && (reach.stopped_by.is_some() || !share_chain(reach.backup, oldest.backup))
    });
    let in_window = current.iter().filter(|reach| {
        reach.backup.manifest.sequence_number >= oldest.backup.manifest.sequence_number
            && (!has_binlogs || share_chain(reach.backup, best.backup))
    });
    let mut verified_to: Option<BinlogCommitId> = None;
    for reach in in_window {
        if !has_binlogs || verified_to.is_none_or(|end| start_of(reach.backup).seqno <= end.seqno) {
            verified_to = verified_to.max(reach.verified_end());
        }
    }
    let without_backup = chains.iter().filter(|(name, chain)| {
        // Nothing records the state UUID of these binlogs, so their seqnos alone do not show that they are newer.
        chain.last_commit.is_some_and(|last| last.seqno > best.end.seqno && last.time >= best.end.time)
            && !reaches.iter().any(|reach| chain_of(reach.backup) == Some(name))
    });
    let without_backup = without_backup.map(|(name, _)| WindowBreak::BinlogsWithoutBackup { chain: (*name).into() });
    let to = best.end.time.max(start_of(best.backup).time);
    let from = start_of(oldest.backup).time.min(to);
    Some(RecoveryWindow {
        from,
        to,
        verified_to: verified_to.map(|end| end.time.max(from).min(to)),
        backup: best.backup.manifest.name.clone(),
        state_uuid: best.backup.manifest.position.state_uuid(),
        has_binlogs,
        starts_after_gap,
        breaks: best.stopped_by.iter().cloned().chain(without_backup).collect(),
    })
}
