//! How well the cluster is protected: what job `backup` says on each member, and what that is together.

use serde::{Deserialize, Serialize};

use super::going_back::present_histories;
use super::kept::{Backup, Found, Kept, Verified};
use crate::cluster::lineage::Lineage;
use crate::cluster::observation::Observation;
use crate::galera::moment::Moment;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// What job `backup` says of itself. Ages are by the clock of its own VM.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backups {
    /// What a run does on this VM.
    pub at_work: Option<Task>,
    /// What it failed at a moment ago, and leaves to others.
    pub resting: Vec<Task>,
    /// Whether a proxy sends its clients to this member.
    #[serde(default)]
    pub writer: bool,
    /// The newest backups that it sees, the oldest first.
    pub kept: Vec<Brief>,
    /// What has failed here, and has not succeeded anywhere since.
    pub failures: Vec<Failure>,
    /// What it does about binary logs.
    pub shipping: Shipping,
    /// How many seconds ago it had shipped all that was committed, if ever.
    pub shipped_seconds: Option<u64>,
    /// For how many seconds it has run.
    pub up_seconds: u64,
    /// A proven backup is to be no older than so many seconds.
    pub proven_within: u64,
    /// Logs are to be shipped within so many seconds.
    pub shipped_within: u64,
}

/// What job `backup` does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    /// It takes a backup.
    Take,
    /// It restores one for a test.
    Verify,
    /// It restores one for a person.
    Restore,
    /// It looks which there are.
    List,
}

/// A backup, in short.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brief {
    /// Its name.
    pub name: String,
    /// The last transaction that it has.
    pub position: Position,
    /// How many seconds ago it was taken.
    pub seconds: u64,
    /// Whether it was restored for a test.
    pub proven: bool,
    /// Whether logs can follow it.
    pub has_point: bool,
}

/// Something that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// What.
    pub task: Task,
    /// When.
    pub at: Moment,
    /// Why; nothing where the run was killed.
    pub why: String,
}

impl Failure {
    /// That the newest backup was found damaged, by this member.
    pub fn of_newest(kept: &[Kept], me: &str) -> Option<Failure> {
        let Verified { at, on, found: Found::Damaged { why } } = kept.last()?.verified.as_ref()? else { return None };
        (on == me).then(|| Failure { task: Task::Verify, at: *at, why: why.clone() })
    }

    /// Whether no member has done it since.
    pub fn stands(&self, kept: &[Kept]) -> bool {
        let done = |it: &Kept| match self.task {
            Task::Take => Some(it.backup.at),
            _ => it.proven().and(it.verified.as_ref()).map(|verified| verified.at),
        };
        kept.iter().rev().find_map(done) <= Some(self.at)
    }
}

/// What a member does about binary logs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum Shipping {
    /// None are to be shipped.
    #[default]
    Off,
    /// Another one ships, or this one is not Synced.
    StandsBy,
    /// It has shipped all, a moment ago.
    Ships,
    /// There is no backup that logs could follow.
    NoBackup,
    /// Its binary log does not have what is to be shipped next.
    Lacks {
        /// The newest backup.
        backup: String,
    },
    /// It has changed a definition alone, which is in no log that is shipped.
    Altered {
        /// The newest backup.
        backup: String,
    },
    /// It cannot.
    Fails {
        /// Why.
        why: String,
    },
}

impl Shipping {
    /// Whether it waits for a newer backup than this.
    pub fn is_altered_since(&self, newest: &Backup) -> bool {
        matches!(self, Shipping::Altered { backup } if *backup == newest.name)
    }
}

/// The same of all members together.
#[derive(Debug, Clone)]
pub struct Protection<'a> {
    /// What each says, by its name.
    pub said: Vec<(&'a str, &'a Backups)>,
    /// Where a member stands that serves.
    pub serves_at: Option<Position>,
    /// Where the furthest one stands that is Synced.
    synced_at: Option<u64>,
    /// Those that may be the cluster's.
    histories: Vec<Uuid>,
}

impl<'a> Protection<'a> {
    /// None where job `backup` runs on none of these.
    pub fn of(seen: impl Iterator<Item = &'a Observation> + Clone) -> Option<Protection<'a>> {
        let said: Vec<_> = seen.clone().filter_map(|o| Some((&*o.member.name, o.host.backups.as_deref()?))).collect();
        let mut serving = seen.clone().filter(|o| o.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_primary()));
        let serves_at = serving.find_map(|o| o.position.position());
        let synced = seen.clone().filter(|o| o.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_synced()));
        let synced_at = synced.filter_map(|o| Some(o.position.position()?.seqno())).max();
        (!said.is_empty()).then_some(Protection { said, serves_at, synced_at, histories: present_histories(seen) })
    }

    /// The newest backup of this kind, and a member that sees it.
    pub fn newest(&self, wanted: impl Fn(&Brief) -> bool) -> Option<(&'a str, &'a Brief)> {
        let of = |(name, it): &(&'a str, &'a Backups)| Some((*name, it.kept.iter().rfind(|it| wanted(it))?));
        self.said.iter().filter_map(of).min_by_key(|(_, it)| it.seconds)
    }

    /// The one to restore: of the cluster's history before any other, proven before not proven, and the newest.
    pub fn best(&self) -> Option<(&'a str, &'a Brief)> {
        let kinds = [(false, true), (false, false), (true, true), (true, false)];
        kinds.into_iter().find_map(|kind| self.newest(|it| (self.is_of_other_history(it), it.proven) == kind))
    }

    /// Whether this is of other data than the cluster has.
    pub fn is_of_other_history(&self, backup: &Brief) -> bool {
        !self.histories.is_empty() && !self.histories.contains(&backup.position.history())
    }

    /// The newest backup of data that a cluster of this past never had, until a person has restored any. Where all
    /// disks were lost the members begin empty, and only the store knows that there was more.
    pub fn of_unknown_past(&self, lineage: &Lineage) -> Option<&'a Brief> {
        let past = lineage.incarnations();
        let unknown =
            |it: &Brief| past.iter().all(|had| had.restored.is_none() && had.history != it.position.history());
        self.newest(|it| self.is_of_other_history(it) && unknown(it)).map(|(_, it)| it)
    }

    /// The newest backup of this history that is further than all Synced members. Where all disks went back to
    /// snapshots, the members agree, and only the store knows that there was more. The lineage does not tell: where a
    /// cluster was begun by hand, it has only a seqno before which that was not.
    pub fn ahead(&self) -> Option<&'a Brief> {
        /// So old it is, in seconds, when each look at the members is later than it.
        const SETTLED: u64 = 15;
        let synced_at = self.synced_at?;
        self.newest(|it| it.seconds >= SETTLED && !self.is_of_other_history(it) && it.position.seqno() > synced_at)
            .map(|(_, it)| it)
    }

    /// How many seconds old the newest proven backup is, if that is of the cluster's data.
    pub fn proven_seconds(&self) -> Option<u64> {
        self.newest(|it| it.proven && !self.is_of_other_history(it)).map(|(_, it)| it.seconds)
    }

    /// Whether that is young enough.
    pub fn is_proven(&self) -> bool {
        self.proven_seconds().is_some_and(|seconds| self.said.iter().any(|(_, it)| seconds <= it.proven_within))
    }

    /// How many seconds ago all that was committed had been shipped.
    pub fn shipped_seconds(&self) -> Option<u64> {
        self.said.iter().filter_map(|(_, it)| it.shipped_seconds).min()
    }

    /// For how many seconds at least no logs were shipped, if that is too long. While nobody serves there are none.
    pub fn logs_behind(&self) -> Option<u64> {
        let shippers = || self.said.iter().map(|(_, it)| it).filter(|it| it.shipping != Shipping::Off);
        let seconds = self.shipped_seconds().or_else(|| shippers().map(|it| it.up_seconds).max())?;
        (self.serves_at.is_some() && shippers().any(|it| seconds > it.shipped_within)).then_some(seconds)
    }
}
