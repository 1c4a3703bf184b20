//! Binlog chains. A chain is the gapless sequence of transactions that follows a backup, archived in segments.
//!
//! Each segment's name identifies the commit that precedes the segment and the commit that ends it. A member extends a
//! chain only with transactions that follow the chain's end in its own binlog. No lock is therefore needed: if two
//! members archive concurrently, some transactions are stored twice, and a restore picks one path through the segments.

use std::collections::BTreeMap;

use galera::transaction_id::{BinlogCommitId, Gtid};

use crate::binlog::{BinlogTransaction, LOCAL_GTID_DOMAIN_ID};
use crate::repository::manifest::{BackupChainPosition, StoredBackup};

/// One archived binlog file, which holds a contiguous range of a chain's transactions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BinlogSegment {
    pub chain: String,
    /// The commit that precedes the segment's first transaction.
    pub after: BinlogCommitId,
    /// The last commit in the segment.
    pub last: BinlogCommitId,
    pub encrypted: bool,
    /// The MAC that authenticates the other fields in the segment's file name, in hex.
    pub name_mac: String,
}

/// Returns the last commit of the oldest backup in `chain`. No restore needs binlogs from before that commit.
fn oldest_needed_commit(chain: &str, backups: &[StoredBackup]) -> Option<BinlogCommitId> {
    let points = backups.iter().filter_map(|stored| stored.manifest.chain_position.as_ref());
    points.filter(|point| point.chain == chain).map(|point| point.last_commit).min()
}

/// Returns the commit after which archiving of `chain` continues; `None` if the chain has no segment and no backup.
pub fn last_commit_in_chain(
    chain: &str,
    backups: &[StoredBackup],
    segments: &[BinlogSegment],
) -> Option<BinlogCommitId> {
    segments
        .iter()
        .filter(|segment| segment.chain == chain)
        .map(|segment| segment.last)
        .chain(oldest_needed_commit(chain, backups))
        .max()
}

/// Returns the gapless sequence of binlog segments that reaches furthest from the backup position `from`, in replay
/// order.
pub fn segments_to_replay<'a>(from: &BackupChainPosition, segments: &'a [BinlogSegment]) -> Vec<&'a BinlogSegment> {
    let mut later: Vec<&BinlogSegment> = segments
        .iter()
        .filter(|segment| segment.chain == from.chain && segment.last.seqno > from.last_commit.seqno)
        .collect();
    // Sorting by start commit ensures that a malformed segment, which ends before it starts, is never extended.
    later.sort_by_key(|segment| segment.after);
    let mut reached: BTreeMap<BinlogCommitId, &BinlogSegment> = BTreeMap::new();
    for segment in later {
        let spans = segment.after.seqno < from.last_commit.seqno || segment.after == from.last_commit;
        if spans || reached.contains_key(&segment.after) {
            reached.entry(segment.last).or_insert(segment);
        }
    }
    let furthest = reached.values().next_back().copied();
    let mut path: Vec<&BinlogSegment> =
        std::iter::successors(furthest, |segment| reached.get(&segment.after).copied()).collect();
    path.reverse();
    path
}

/// Returns whether a binlog segment can be deleted because none of `backups` needs it.
pub fn is_segment_expired(backups: &[StoredBackup], segment: &BinlogSegment) -> bool {
    oldest_needed_commit(&segment.chain, backups).is_none_or(|first| segment.last.seqno <= first.seqno)
}

/// The reason why archiving cannot continue a binlog chain from a member's local binlog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BinlogChainBreak {
    /// The local binlog lacks or repeats a transaction, or is unreadable. Another member's binlog may still be usable.
    Gap,
    /// The member made a schema change that was not replicated (for example with RSU). Only a new backup captures it.
    LocalSchemaChange,
}

/// Detects missing or repeated transactions while a member's binlog is read in order.
#[derive(Debug, Default)]
pub struct BinlogContinuityChecker {
    last_gtid: Option<Gtid>,
    last_seqno: Option<u64>,
}

impl BinlogContinuityChecker {
    /// Checks that `next` directly follows the previous transaction, and returns the break if it does not.
    ///
    /// A GTID may be skipped, because DDL that fails or has no effect consumes one. A skip is a gap only if
    /// `may_follow_loss`, which means that the binlog's files can lack transactions at this place, as after a crash.
    pub fn check_next(&mut self, next: &BinlogTransaction, may_follow_loss: bool) -> Option<BinlogChainBreak> {
        if next.gtid.domain_id == LOCAL_GTID_DOMAIN_ID {
            return Some(BinlogChainBreak::LocalSchemaChange);
        }
        let numbered = self.last_gtid.is_none_or(|before| {
            let step =
                next.gtid.sequence.checked_sub(before.sequence).filter(|_| before.domain_id == next.gtid.domain_id);
            !may_follow_loss || step == Some(1)
        });
        let ordered = next.seqno.is_none() || next.seqno > self.last_seqno;
        (self.last_gtid, self.last_seqno) = (Some(next.gtid), next.seqno.or(self.last_seqno));
        (!numbered || !ordered).then_some(BinlogChainBreak::Gap)
    }
}
