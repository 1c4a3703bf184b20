//! What follows Synced, one after the other: how the component came about, databases and users, the system tables. What
//! fails is tried again, and the member serves meanwhile.

use std::time::{Duration, Instant};

use super::pending::Pending;
use super::{Duty, Told};
use crate::cluster::doing::ToDo;
use crate::cluster::memory::Memory;
use crate::galera::position::Position;
use crate::galera::wsrep::{ClusterStatus, Wsrep};

/// How often it is done again in an unchanged view: a peer's agent may have been away.
const SETTLE_EVERY: Duration = Duration::from_secs(60);
/// The same where not all members of the component were seen to be in it.
const SETTLE_SOON: Duration = Duration::from_secs(10);
/// Pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(3);
/// How often the last position is remembered.
const REMEMBER_EVERY: Duration = Duration::from_secs(10);
/// What was committed so long ago is on disk: InnoDB syncs its log once a second, also for what is no transaction.
const ON_DISK_AFTER: Duration = Duration::from_secs(4);

/// What came of a duty.
#[derive(Debug, Clone)]
pub enum Ended {
    /// How the component came about is remembered.
    Settled {
        /// In the view of this `wsrep_cluster_conf_id`.
        conf_id: Option<u64>,
        /// Whether all of its members were seen, and all from before it is applied.
        whole: bool,
    },
    /// What was found out is about a view that is over.
    Outdated,
    /// It cannot be told, or not be remembered; why.
    NotSettled(String),
    /// Which databases and users changed, or why they were not made.
    Seeded(Result<Vec<String>, String>),
    /// Whether the system tables are of the server's version.
    Upgraded(Result<(), String>),
}

/// What is done once in a life. While a deployment changes a password, members that have the old one would otherwise
/// undo it again and again.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Made {
    Nothing,
    Seeding,
    Seeded,
    Upgrading,
    NotUpgraded { why: String, again: Instant },
    All,
}

/// How far it has come.
#[derive(Debug, Clone)]
pub struct Settling {
    /// Where this member stood when it last had no quorum, until it is settled again.
    pub stood_without_quorum: Option<Position>,
    /// The view in which it was done, and until when that is good.
    settled_in: Option<(Option<u64>, Instant)>,
    inquiry: Pending,
    /// Why it failed last, and when it is tried again.
    failed: Option<(String, Instant)>,
    made: Made,
    /// Where it stood, and when: kept once it is old enough to be on disk.
    stood: Option<(Position, Instant)>,
}

impl Settling {
    pub(super) fn begin(now: Instant) -> Settling {
        let (inquiry, made) = (Pending::from(now), Made::Nothing);
        Settling { stood_without_quorum: None, settled_in: None, inquiry, failed: None, made, stood: None }
    }

    /// After a look by SQL.
    pub(super) fn sees(&mut self, wsrep: &Wsrep, memory: &Memory, now: Instant) -> Vec<Duty> {
        if wsrep.cluster_status == ClusterStatus::NonPrimary {
            self.stood_without_quorum = wsrep.position();
        }
        let good_until = self.settled_in.filter(|(view, _)| *view == wsrep.cluster_conf_id).map(|(_, until)| until);
        let done = good_until.is_some_and(|until| now < until) && self.made != Made::Nothing;
        let pauses = self.failed.as_ref().is_some_and(|(_, again)| now < *again);
        let settles = wsrep.is_synced() && !done && !pauses && self.inquiry.begin(now, Duration::ZERO);
        // How the component came about must be known before what it commits is taken for part of what was before.
        let on_disk = self.on_disk(good_until.and(wsrep.position()), memory, now);
        settles.then_some(Duty::Settle).into_iter().chain(on_disk.map(Duty::KeepPosition)).collect()
    }

    /// Now and then, the lower bound that nothing may fall behind. Not what is committed at this moment, but what was
    /// some seconds ago.
    fn on_disk(&mut self, stands: Option<Position>, memory: &Memory, now: Instant) -> Option<Position> {
        let after = if memory.last_position.is_none() { ON_DISK_AFTER } else { REMEMBER_EVERY };
        let old = self.stood.take_if(|(_, at)| now >= *at + after);
        self.stood = stands.map(|stands| self.stood.unwrap_or((stands, now)));
        stands.and(old).map(|(stood, _)| stood)
    }

    pub(super) fn ended(&mut self, ended: Ended, synced: bool, now: Instant) -> Vec<Duty> {
        if !matches!(ended, Ended::Seeded(_) | Ended::Upgraded(_)) {
            self.inquiry.end();
        }
        match ended {
            Ended::Settled { conf_id, whole } => self.settled(conf_id, whole, now),
            Ended::Outdated => Vec::new(),
            Ended::NotSettled(why) => self.fails(why, now),
            Ended::Seeded(Ok(changed)) => {
                (self.made, self.failed) = (Made::Seeded, None);
                if synced {
                    return [Duty::Tell(Told::Synced(changed))].into_iter().chain(self.upgrade(now)).collect();
                }
                // Told, and upgraded, once it is seen to be Synced again.
                self.settled_in = None;
                vec![Duty::Tell(Told::Seeded(changed))]
            }
            Ended::Seeded(Err(why)) => {
                self.made = Made::Nothing;
                self.fails(why, now)
            }
            Ended::Upgraded(Ok(())) => {
                self.made = Made::All;
                Vec::new()
            }
            Ended::Upgraded(Err(why)) => {
                self.made = Made::NotUpgraded { why: why.clone(), again: now + SETTLE_EVERY };
                vec![Duty::Tell(Told::NotUpgraded(why))]
            }
        }
    }

    fn settled(&mut self, conf_id: Option<u64>, whole: bool, now: Instant) -> Vec<Duty> {
        let new = self.settled_in.is_none_or(|(view, _)| view != conf_id);
        self.settled_in = Some((conf_id, now + if whole { SETTLE_EVERY } else { SETTLE_SOON }));
        self.stood_without_quorum = None;
        match self.made {
            // Only now: whoever joins waits for the lineage, and not for a user.
            Made::Nothing => {
                self.made = Made::Seeding;
                vec![Duty::Seed]
            }
            Made::Seeding => Vec::new(),
            _ => {
                self.failed = None;
                new.then(|| Duty::Tell(Told::Synced(Vec::new()))).into_iter().chain(self.upgrade(now)).collect()
            }
        }
    }

    fn upgrade(&mut self, now: Instant) -> Option<Duty> {
        let due = self.made == Made::Seeded || matches!(self.made, Made::NotUpgraded { again, .. } if now >= again);
        due.then(|| {
            self.made = Made::Upgrading;
            Duty::Upgrade
        })
    }

    /// The same again is not told again.
    fn fails(&mut self, why: String, now: Instant) -> Vec<Duty> {
        let before = self.failed.replace((why.clone(), now + RETRY_AFTER));
        if before.is_some_and(|(told, _)| told == why) { Vec::new() } else { vec![Duty::Tell(Told::NotSettled(why))] }
    }

    /// What is not done yet.
    pub fn to_do(&self) -> Option<ToDo> {
        let failed = self.failed.as_ref().map(|(why, _)| ToDo::Failed(why.clone()));
        match &self.made {
            _ if self.settled_in.is_none() => failed.or(Some(ToDo::Everything)),
            Made::Nothing | Made::All => failed,
            Made::Seeding => Some(ToDo::DatabasesAndUsers),
            Made::Seeded | Made::Upgrading => failed.or(Some(ToDo::SystemTables)),
            Made::NotUpgraded { why, .. } => Some(ToDo::Failed(why.clone())),
        }
    }
}
