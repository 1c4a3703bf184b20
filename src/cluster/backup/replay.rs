//! Which transactions a restore applies to a backup. It ends exactly where it was asked to, or it is refused.

use super::kept::{Backup, Kept};
use super::line::Point;
use crate::galera::binlog::{Gtid, Mark, Transaction};
use crate::galera::moment::Moment;

/// How far a restore goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// To the backup itself.
    Backup,
    /// As far as the logs go.
    End,
    /// Until the first transaction that is later than this.
    Time(Moment),
    /// With this transaction.
    Gtid(Gtid),
    /// Until just before this one.
    BeforeGtid(Gtid),
}

/// Why a target is not reached from a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unreached {
    /// No binary log was written when it was taken.
    NoLogs,
    /// The backup has more: all up to this transaction, of this time.
    InBackup(Gtid, Moment),
    /// The logs end with this transaction, of this time.
    BeyondLogs(Gtid, Moment),
    /// The same, and the store has later ones: a segment is gone.
    Gap(Gtid, Moment),
    /// The logs do not have the transactions that the backup ends with.
    OtherBranch,
}

impl Target {
    /// The point from which logs lead here; none where none are needed.
    pub fn starts_at(self, backup: &Backup) -> Result<Option<&Point>, Unreached> {
        if self == Target::Backup {
            return Ok(None);
        }
        let point = backup.point.as_ref().ok_or(Unreached::NoLogs)?;
        let passed = match self {
            Target::Gtid(gtid) if gtid == point.gtid => return Ok(None),
            Target::Backup | Target::End => false,
            Target::Time(time) => time < point.time,
            Target::Gtid(gtid) | Target::BeforeGtid(gtid) => {
                gtid.domain == point.gtid.domain && gtid.sequence <= point.gtid.sequence
            }
        };
        if passed { Err(Unreached::InBackup(point.gtid, point.time)) } else { Ok(Some(point)) }
    }

    /// The newest backup that lies before it, and is not known to be damaged.
    pub fn best_of(self, all: &[Kept]) -> Option<&Kept> {
        all.iter().rfind(|kept| self.may_follow(kept))
    }

    /// A backup of another history than the best one, in which this GTID may name another transaction.
    pub fn rival_in(self, all: &[Kept]) -> Option<&Kept> {
        let history = self.best_of(all)?.backup.position.history();
        let rival = all.iter().rfind(|kept| self.may_follow(kept) && kept.backup.position.history() != history);
        rival.filter(|_| matches!(self, Target::Gtid(_) | Target::BeforeGtid(_)))
    }

    fn may_follow(self, kept: &Kept) -> bool {
        !kept.is_damaged() && self.starts_at(&kept.backup).is_ok()
    }
}

/// What is applied, of the transactions of a path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Replay {
    /// So many at its beginning are in the backup.
    pub skipped: u64,
    /// So many follow, and are applied.
    pub applied: u64,
    /// The last of these.
    pub last: Option<Transaction>,
    /// The last seqno that one of these tells.
    pub seqno: Option<u64>,
    /// The first that is not applied.
    pub next: Option<Transaction>,
}

/// Finds that out, one transaction after the other.
#[derive(Debug)]
pub struct Sifting<'a> {
    point: &'a Point,
    target: Target,
    /// How many more are in the backup, once its mark is passed.
    beyond: Option<u64>,
    replay: Replay,
}

impl<'a> Sifting<'a> {
    /// For a path that begins `after` this commit.
    pub fn new(point: &'a Point, after: Mark, target: Target) -> Sifting<'a> {
        Sifting { point, target, beyond: (after == point.mark).then_some(point.beyond), replay: Replay::default() }
    }

    /// Takes the next one; whether it is applied.
    pub fn take(&mut self, next: &Transaction) -> Result<bool, Unreached> {
        self.beyond = match self.beyond {
            Some(0) => return Ok(self.after_backup(next)),
            None if next.mark() == Some(self.point.mark) => Some(self.point.beyond),
            None if next.seqno < Some(self.point.mark.seqno) => None,
            Some(left) if next.seqno.is_none() && (left > 1 || next.gtid == self.point.gtid) => Some(left - 1),
            None | Some(_) => return Err(Unreached::OtherBranch),
        };
        self.replay.skipped += 1;
        Ok(false)
    }

    fn after_backup(&mut self, next: &Transaction) -> bool {
        let stops = self.is_there()
            || self.target == Target::BeforeGtid(next.gtid)
            || matches!(self.target, Target::Time(time) if next.time > time);
        let replay = &mut self.replay;
        if stops {
            replay.next.get_or_insert_with(|| next.clone());
        } else {
            replay.applied += 1;
            (replay.last, replay.seqno) = (Some(next.clone()), next.seqno.or(replay.seqno));
        }
        !stops
    }

    /// Whether nothing more need be read.
    pub fn is_there(&self) -> bool {
        self.replay.next.is_some() || self.replay.last.as_ref().is_some_and(|it| self.target == Target::Gtid(it.gtid))
    }

    /// The logs have ended. A time beyond them is refused: what was committed until then may not have been shipped.
    /// Their end is refused where the store has `more`, to which they do not lead.
    pub fn end(self, more: bool) -> Result<Replay, Unreached> {
        if self.is_there() || self.target == Target::End && !more {
            return Ok(self.replay);
        }
        let (gtid, time) = self.replay.last.map_or((self.point.gtid, self.point.time), |it| (it.gtid, it.time));
        Err(if more { Unreached::Gap(gtid, time) } else { Unreached::BeyondLogs(gtid, time) })
    }
}
