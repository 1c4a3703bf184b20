//! A line: the transactions that follow a backup, without a gap, in segments.
//!
//! Each segment names the commit that it follows and the one that it ends with. A member adds to a line only what
//! follows the line's end in its own binary log. So no lock is needed: two members that ship at once store some
//! transactions twice, and a restore takes one way through them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::kept::Kept;
use crate::galera::binlog::{Gtid, LOCAL_DOMAIN, Mark, Transaction};
use crate::galera::moment::Moment;

/// Where a backup stands in a line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// The line, which has the name of the backup that began it.
    pub line: String,
    /// The last commit in the backup that has a mark.
    pub mark: Mark,
    /// How many transactions without one it has after that.
    pub beyond: u64,
    /// Its last transaction.
    pub gtid: Gtid,
    /// The latest time of its last transactions.
    pub time: Moment,
}

/// A stored piece of a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Segment {
    /// The line.
    pub line: String,
    /// The commit before its first transaction.
    pub after: Mark,
    /// Its last one.
    pub last: Mark,
    /// Whether it is encrypted.
    pub sealed: bool,
}

/// The first commit of a line that a backup needs.
fn origin(line: &str, backups: &[Kept]) -> Option<Mark> {
    let points = backups.iter().filter_map(|kept| kept.backup.point.as_ref());
    points.filter(|point| point.line == line).map(|point| point.mark).min()
}

/// From where a line is to be continued.
pub fn end_of(line: &str, backups: &[Kept], segments: &[Segment]) -> Option<Mark> {
    segments.iter().filter(|it| it.line == line).map(|it| it.last).chain(origin(line, backups)).max()
}

/// The segments that lead furthest from this point, in their order.
pub fn path<'a>(from: &Point, segments: &'a [Segment]) -> Vec<&'a Segment> {
    let mut later: Vec<&Segment> =
        segments.iter().filter(|it| it.line == from.line && it.last.seqno > from.mark.seqno).collect();
    // In this order nothing goes on from a segment whose name leads back.
    later.sort_by_key(|it| it.after);
    let mut reached: BTreeMap<Mark, &Segment> = BTreeMap::new();
    for segment in later {
        let spans = segment.after.seqno < from.mark.seqno || segment.after == from.mark;
        if spans || reached.contains_key(&segment.after) {
            reached.entry(segment.last).or_insert(segment);
        }
    }
    let furthest = reached.values().next_back().copied();
    let mut path: Vec<&Segment> = std::iter::successors(furthest, |it| reached.get(&it.after).copied()).collect();
    path.reverse();
    path
}

/// Whether none of these backups needs this segment.
pub fn unneeded(backups: &[Kept], segment: &Segment) -> bool {
    origin(&segment.line, backups).is_none_or(|first| segment.last.seqno <= first.seqno)
}

/// Why a line cannot go on from a member's binary log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Break {
    /// That lacks something, has something twice, or cannot be read. Another member's may do.
    Gap,
    /// The member changed a definition alone. Only a new backup has that.
    Altered,
}

/// Goes through one member's binary log, and finds where that lacks something or has something twice.
#[derive(Debug, Default)]
pub struct Continuity {
    gtid: Option<Gtid>,
    seqno: Option<u64>,
}

impl Continuity {
    /// What lies between this and the one before. Within a file a GTID may be missing: a DDL failed. Between files the
    /// server may have been down, and have got what is missing by an SST.
    pub fn before(&mut self, next: &Transaction, first_of_file: bool) -> Option<Break> {
        if next.gtid.domain == LOCAL_DOMAIN {
            return Some(Break::Altered);
        }
        let numbered = self.gtid.is_none_or(|before| {
            let step = next.gtid.sequence.checked_sub(before.sequence).filter(|_| before.domain == next.gtid.domain);
            !first_of_file || step == Some(1)
        });
        let ordered = next.seqno.is_none() || next.seqno > self.seqno;
        (self.gtid, self.seqno) = (Some(next.gtid), next.seqno.or(self.seqno));
        (!numbered || !ordered).then_some(Break::Gap)
    }
}
