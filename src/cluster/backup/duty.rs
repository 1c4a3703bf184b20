//! Who takes a backup, who verifies it, who ships logs? All that ask find the same member, so that one does.

use std::time::Duration;

use super::going_back::{history, room_for};
use super::kept::{Backup, Kept};
use super::protection::{Backups, Shipping, Task};
use crate::cluster::health::hindrance_begins;
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::primary::{Primaries, primaries};
use crate::galera::moment::Moment;
use crate::galera::wsrep::LocalState;

/// Why nobody takes a backup now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NobodyTakes {
    /// There is no primary component: what a member has may not be what the cluster has committed.
    NoPrimary,
    /// There are two.
    SplitBrain,
    /// None of these members of it serves without hindrance.
    NobodyWhole(Vec<String>),
}

/// Whether it has the cluster's data, and its disks take writes. At the end of a backup the server desyncs itself,
/// and then catches up.
fn is_whole(of: &Observation) -> bool {
    let state = of.wsrep.as_ref().filter(|wsrep| wsrep.is_primary()).map(|wsrep| wsrep.local_state);
    matches!(state, Some(LocalState::Synced | LocalState::Donor | LocalState::Joined)) && !hindrance_begins(of)
}

/// Whoever is at it; or else the last of the configuration whose job runs, has not just failed at it, gives no SST, and
/// is not the writer. Balancers prefer the first that is fit, so this one is missed least.
fn chosen<'a>(among: impl Iterator<Item = &'a Observation>, task: Task) -> Option<&'a str> {
    let rank = |it: &Backups| (it.at_work == Some(task), !it.resting.contains(&task));
    let gives = |o: &Observation| o.process.as_ref().is_some_and(|it| it.state_transfer);
    let writes = |o: &Observation| o.host.backups.as_ref().is_some_and(|it| it.writer);
    among.max_by_key(|o| (o.host.backups.as_deref().map(rank), !gives(o), !writes(o))).map(|o| o.member.name.as_str())
}

/// The member that takes the backup. `views` are in the order of the configuration.
pub fn taker(views: &[MemberView]) -> Result<&str, NobodyTakes> {
    let seen = || views.iter().filter_map(MemberView::seen);
    match primaries(seen()) {
        Primaries::One(primary) => {
            let serving = || seen().filter(|o| is_whole(o));
            chosen(serving().filter(|o| o.missing_tables.is_empty()), Task::Take)
                .or_else(|| chosen(serving(), Task::Take))
                .ok_or(NobodyTakes::NobodyWhole(primary.members))
        }
        Primaries::None => Err(NobodyTakes::NoPrimary),
        Primaries::Split(_) => Err(NobodyTakes::SplitBrain),
    }
}

/// The member that verifies a backup of so many bytes: one with room. Where none has any, one is to say so.
pub fn verifier(views: &[MemberView], bytes: u64) -> Option<&str> {
    let seen = || views.iter().filter_map(MemberView::seen);
    let able = |o: &&Observation| {
        let at_it = o.host.backups.as_ref().is_some_and(|it| it.at_work == Some(Task::Verify));
        at_it || o.host.free_bytes.is_some_and(|free| free > room_for(bytes))
    };
    chosen(seen().filter(able), Task::Verify).or_else(|| chosen(seen(), Task::Verify))
}

/// Whether a member restores something: then nothing is removed from the store.
pub fn is_read(views: &[MemberView]) -> bool {
    views.iter().any(|view| view.seen().and_then(|o| o.host.backups.as_ref()?.at_work) == Some(Task::Restore))
}

fn shipping(view: &MemberView) -> Option<&Shipping> {
    Some(&view.seen().filter(|o| is_whole(o))?.host.backups.as_ref()?.shipping)
}

/// Whether this member is to ship logs, or to try: no later one says that it does.
pub fn ships(views: &[MemberView], me: &str) -> bool {
    let mut from_here = views.iter().skip_while(|view| view.member.name != me);
    from_here.next().and_then(MemberView::seen).is_some_and(is_whole)
        && !from_here.any(|later| shipping(later) == Some(&Shipping::Ships))
}

/// Whether the logs cannot go on from this backup: all have tried, and one says that it lacks what follows.
fn line_is_broken(views: &[MemberView], newest: &Backup) -> bool {
    let said = || views.iter().filter_map(shipping);
    let lacks = |it: &Shipping| matches!(it, Shipping::Lacks { backup } if *backup == newest.name);
    said().any(|it| it.is_altered_since(newest))
        || said().any(lacks) && !said().any(|it| matches!(it, Shipping::Ships | Shipping::StandsBy))
}

/// Whether something is to be done that was `last` done then, and is scheduled for `slot` at the latest. What was
/// missed is made up for, once. A clock that was far ahead does not end the schedule.
fn is_due(last: Option<Moment>, slot: Moment, now: Moment) -> bool {
    const AHEAD: Duration = Duration::from_secs(24 * 3600);
    last.is_none_or(|last| last < slot || last.before(AHEAD) > now)
}

/// What is asked of a member.
#[derive(Debug, Clone, Copy)]
pub struct Timetable<'a> {
    /// By its clock.
    pub now: Moment,
    /// The last time of the schedule of backups that has come.
    pub take: Option<Moment>,
    /// The same for verifying.
    pub verify: Option<Moment>,
    /// Whether logs are shipped, which need a backup to follow.
    pub ship_logs: bool,
    /// The version of its server.
    pub version: Option<&'a str>,
}

/// What this member is to begin now, the most urgent first. Backups of before a restore or upgrade do not count.
pub fn due(table: &Timetable, kept: &[Kept], views: &[MemberView], me: &str) -> Vec<Task> {
    let counts = |it: &&Kept| {
        it.backup.position.history() == history(views) && table.version.is_none_or(|now| it.backup.is_of_series(now))
    };
    // Once: where the member's own data is at fault, each one is damaged.
    let to_replace = kept.iter().rev().take_while(|it| it.is_damaged()).count() == 1;
    let newest = kept.last().filter(counts).filter(|_| !to_replace).map(|it| &it.backup);
    let take = table.take.is_some_and(|slot| is_due(newest.map(|it| it.at), slot, table.now))
        || table.ship_logs && newest.is_none_or(|it| line_is_broken(views, it));
    let verified =
        kept.iter().rev().filter(counts).filter(|it| !it.is_damaged()).find_map(|it| Some(it.verified.as_ref()?.at));
    let verify = table.verify.is_some_and(|slot| is_due(verified, slot, table.now))
        && kept.last().is_some_and(|it| !it.is_damaged())
        && newest.is_some_and(|it| verifier(views, it.data_bytes) == Some(me));
    // A recovery needs the disks more.
    let Ok(taker) = taker(views) else { return Vec::new() };
    (take && taker == me).then_some(Task::Take).into_iter().chain(verify.then_some(Task::Verify)).collect()
}
