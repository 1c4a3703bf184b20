//! A line: the transactions that follow a backup, without a gap, in segments.
//!
//! Each segment names the commit that it follows and the one that it ends with. A member adds to a line only what
//! follows the line's end in its own binary log. So no lock is needed: two members that ship at once store some
//! transactions twice, and a restore takes one way through them.

use std::collections::BTreeMap;

use galera::binlog::{BinlogTransaction, CommitId, Gtid, LOCAL_GTID_DOMAIN_ID};
use galera::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

use super::manifest::StoredBackup;

/// Where a backup stands in a line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainPosition {
    /// The line, which has the name of the backup that began it.
    pub chain: String,
    /// The last commit in the backup that has a mark.
    pub last_commit: CommitId,
    /// How many transactions without one it has after that.
    pub transactions_after_commit: u64,
    /// Its last transaction.
    pub last_gtid: Gtid,
    /// The latest time of its last transactions.
    pub time: Timestamp,
}

/// A stored piece of a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BinlogSegment {
    /// The line.
    pub chain: String,
    /// The commit before its first transaction.
    pub after: CommitId,
    /// Its last one.
    pub last: CommitId,
    /// Whether it is encrypted.
    pub encrypted: bool,
}

/// The first commit of a line that a backup needs.
fn oldest_needed_commit(chain: &str, backups: &[StoredBackup]) -> Option<CommitId> {
    let points = backups.iter().filter_map(|stored| stored.manifest.chain_position.as_ref());
    points.filter(|point| point.chain == chain).map(|point| point.last_commit).min()
}

/// From where a line is to be continued.
pub fn chain_end(chain: &str, backups: &[StoredBackup], segments: &[BinlogSegment]) -> Option<CommitId> {
    segments
        .iter()
        .filter(|segment| segment.chain == chain)
        .map(|segment| segment.last)
        .chain(oldest_needed_commit(chain, backups))
        .max()
}

/// The segments that lead furthest from this point, in their order.
pub fn segments_to_replay<'a>(from: &ChainPosition, segments: &'a [BinlogSegment]) -> Vec<&'a BinlogSegment> {
    let mut later: Vec<&BinlogSegment> = segments
        .iter()
        .filter(|segment| segment.chain == from.chain && segment.last.seqno > from.last_commit.seqno)
        .collect();
    // In this order nothing goes on from a segment whose name leads back.
    later.sort_by_key(|segment| segment.after);
    let mut reached: BTreeMap<CommitId, &BinlogSegment> = BTreeMap::new();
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

/// Whether none of these backups needs this segment.
pub fn is_segment_expired(backups: &[StoredBackup], segment: &BinlogSegment) -> bool {
    oldest_needed_commit(&segment.chain, backups).is_none_or(|first| segment.last.seqno <= first.seqno)
}

/// Why a line cannot go on from a member's binary log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChainBreak {
    /// That lacks something, has something twice, or cannot be read. Another member's may do.
    Gap,
    /// The member changed a definition alone. Only a new backup has that.
    LocalSchemaChange,
}

/// Goes through one member's binary log, and finds where that lacks something or has something twice.
#[derive(Debug, Default)]
pub struct ContinuityChecker {
    last_gtid: Option<Gtid>,
    last_seqno: Option<u64>,
}

impl ContinuityChecker {
    /// What lies between this and the one before. Within a file a GTID may be missing: a DDL failed. Between files the
    /// server may have been down, and have got what is missing by an SST.
    pub fn check_next(&mut self, next: &BinlogTransaction, first_of_file: bool) -> Option<ChainBreak> {
        if next.gtid.domain_id == LOCAL_GTID_DOMAIN_ID {
            return Some(ChainBreak::LocalSchemaChange);
        }
        let numbered = self.last_gtid.is_none_or(|before| {
            let step =
                next.gtid.sequence.checked_sub(before.sequence).filter(|_| before.domain_id == next.gtid.domain_id);
            !first_of_file || step == Some(1)
        });
        let ordered = next.seqno.is_none() || next.seqno > self.last_seqno;
        (self.last_gtid, self.last_seqno) = (Some(next.gtid), next.seqno.or(self.last_seqno));
        (!numbered || !ordered).then_some(ChainBreak::Gap)
    }
}
