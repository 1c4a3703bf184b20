//! Who is on the way to Synced, and how far each has come. What is waited for is progress, and never a time alone.

use std::time::Duration;

use super::{TOLD_AGAIN, view};
use crate::cluster::member::Cluster;
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::primary::{Primaries, primaries};
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::LocalState;

/// So often a start of `mariadbd` counts as progress; what is begun again and again leads nowhere.
const STARTS: u32 = 3;
/// For so long a member is told to join that does not take the order.
const TOLD_WITHIN: Duration = Duration::from_secs(20);
/// For so long nobody is seen to be primary, and the component counts as fallen: a joiner's view change hides it for
/// less.
const FALLEN: Duration = Duration::from_secs(10);

/// How far a member has come on its way to Synced, and since when.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Climb {
    /// What its look at data at rest has done.
    looked: u64,
    pid: Option<i32>,
    work: u64,
    starts: u32,
    since: Duration,
}

/// A climb that has come no further.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Stalled {
    /// For so long.
    pub time: Duration,
    /// How often `mariadbd` was started, where that was too often.
    pub starts: Option<u32>,
}

impl Climb {
    /// Before the first look.
    pub fn new(now: Duration) -> Climb {
        Climb { looked: 0, pid: None, work: 0, starts: 0, since: now }
    }

    /// After another look at the member.
    pub(super) fn seen(self, view: Option<&MemberView>, now: Duration) -> Climb {
        view.and_then(MemberView::seen).map_or(self, |seen| self.shown(seen, now))
    }

    /// After a look that shows this.
    pub fn shown(self, seen: &Observation, now: Duration) -> Climb {
        let child = seen.supervisor.present().and_then(|s| s.child.as_ref());
        self.after(seen.looked(), child.map(|child| (child.pid, child.work)), now)
    }

    /// When it last came further.
    pub fn since(&self) -> Duration {
        self.since
    }

    /// After another look at what was done at rest, and at its `mariadbd` (process and work), if there is one.
    fn after(self, looked: u64, child: Option<(i32, u64)>, now: Duration) -> Climb {
        let (pid, work) = child.map_or((self.pid, self.work), |(pid, work)| (Some(pid), work));
        let begins = self.pid != pid;
        let starts = self.starts + u32::from(begins);
        let further = starts <= STARTS && (begins || work != self.work || looked > self.looked);
        // A galera-start that dies counts from 0 again, and what it did once is no progress a second time.
        Climb { looked: looked.max(self.looked), pid, work, starts, since: if further { now } else { self.since } }
    }

    /// That nothing has come of it for longer than this, if so.
    pub(super) fn stalled(&self, now: Duration, limit: Duration) -> Option<Stalled> {
        let starts = Some(self.starts).filter(|starts| *starts > STARTS);
        (now.saturating_sub(self.since) > limit).then_some(Stalled { time: limit, starts })
    }
}

/// Why a recovery is begun anew: what it made, or found, does not stand any more, or it is not known whether it does.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Fell {
    /// A member did not do what it was told, or its answer was lost; or it is not held any more.
    Refused(String),
    /// For so long no member has been primary.
    NobodyPrimary(Duration),
    /// This member was to begin, and its `mariadbd` has ended.
    Ended(usize),
    /// This member was not primary so long after it was promoted.
    NotPromoted(usize, Duration),
    /// Members that were to begin together are stopped again; why.
    NotTogether(Parted),
}

/// Why members did not begin together.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Parted {
    /// One of them did not do what it was told, and said this.
    Refused(String),
    /// So long after their start they had not found each other.
    NotFound(Duration),
    /// They have, and the one that begins was stopped in that moment.
    Stopped,
}

/// Why a member is not in the cluster that came back.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum NotJoined {
    /// It does not answer.
    Unseen,
    /// A person left it out, and it could not be held: it decides by itself.
    LeftOut,
    /// It refuses, and why.
    Refused(String),
    /// Nothing comes of its join.
    Stalled(Stalled),
    /// Its `mariadbd` died at each of so many starts in a row, and not that of the member that began: it goes on trying
    /// by itself, more and more rarely, and nobody is held for it.
    Dies(u32),
}

/// Members that are on their way into a primary component.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Arrivals {
    /// Under which they are let join; none where they come by themselves.
    order: Option<Uuid>,
    coming: Vec<Coming>,
    /// Since when nobody is seen to be primary.
    fallen: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Coming {
    member: usize,
    climb: Climb,
    /// Whether it is to be told to join, and when it was.
    to_tell: bool,
    told: Duration,
    /// Since when it does not take the order, and why.
    in_vain: Option<(Duration, String)>,
    awaited: bool,
}

impl Arrivals {
    /// From now on these are waited for, who come by themselves.
    pub fn new(members: &[usize], now: Duration) -> Arrivals {
        let comes = |member: &usize| Coming {
            member: *member,
            climb: Climb::new(now),
            to_tell: false,
            told: now,
            in_vain: None,
            awaited: true,
        };
        Arrivals { order: None, coming: members.iter().map(comes).collect(), fallen: None }
    }

    /// The same, under the order that holds them: who is seen not to have heard it is told to join.
    pub(super) fn under(order: Uuid, members: &[usize], now: Duration) -> Arrivals {
        Arrivals { order: Some(order), ..Arrivals::new(members, now) }
    }

    /// These are told to join under the order that holds them, and waited for.
    pub(super) fn ordered(order: Uuid, members: &[usize], now: Duration) -> Arrivals {
        let mut arrivals = Arrivals::under(order, members, now);
        arrivals.coming.iter_mut().for_each(|coming| coming.to_tell = true);
        arrivals
    }

    /// All of them.
    pub(super) fn members(&self) -> impl Iterator<Item = usize> {
        self.coming.iter().map(|coming| coming.member)
    }

    /// Who is still on its way.
    pub fn awaited(&self) -> impl Iterator<Item = usize> {
        self.coming.iter().filter(|coming| coming.awaited).map(|coming| coming.member)
    }

    /// Who is told to join next.
    pub(super) fn to_tell(&self) -> Option<usize> {
        Some(self.coming.iter().find(|coming| coming.to_tell)?.member)
    }

    /// After that one was told, and why it did not take the order, where it is not known to have.
    pub(super) fn told(mut self, now: Duration, refused: Option<String>) -> Arrivals {
        if let Some(coming) = self.coming.iter_mut().find(|coming| coming.to_tell) {
            (coming.to_tell, coming.told) = (false, now);
            let since = coming.in_vain.as_ref().map_or(now, |(since, _)| *since);
            coming.in_vain = refused.map(|why| (since, why));
        }
        self
    }

    /// After another look at them, and at whom they join: who did not join, and why, once none of them is on its way
    /// any more.
    pub fn look(
        &mut self,
        cluster: &Cluster,
        views: &[MemberView],
        now: Duration,
        stall: Duration,
    ) -> Result<Option<Vec<(usize, NotJoined)>>, Fell> {
        self.stands(views, now)?;
        let mut unjoined = Vec::new();
        for coming in &mut self.coming {
            let view = view(cluster, views, coming.member);
            let not_joined = coming.seen(view, self.order, now, stall);
            coming.awaited = not_joined.is_none() && !view.is_some_and(arrived);
            unjoined.extend(not_joined.map(|why| (coming.member, why)));
        }
        Ok(self.awaited().next().is_none().then_some(unjoined))
    }

    fn stands(&mut self, views: &[MemberView], now: Duration) -> Result<(), Fell> {
        if primaries(views.iter().filter_map(MemberView::seen)) != Primaries::None {
            self.fallen = None;
            return Ok(());
        }
        let time = now.saturating_sub(*self.fallen.get_or_insert(now));
        if time < FALLEN { Ok(()) } else { Err(Fell::NobodyPrimary(time)) }
    }
}

impl Coming {
    /// After another look: why it does not join, where that is known.
    fn seen(
        &mut self,
        view: Option<&MemberView>,
        order: Option<Uuid>,
        now: Duration,
        stall: Duration,
    ) -> Option<NotJoined> {
        self.climb = self.climb.seen(view, now);
        if view.is_some_and(arrived) {
            return None;
        }
        let seen = view.and_then(MemberView::seen);
        // Its answer was lost, or the order was, or the hold had ended under which it joined.
        let has_not_heard = seen.is_some_and(|o| order.is_some_and(|order| waits_for_order(o, order)));
        if seen.is_some() && !has_not_heard {
            self.in_vain = None;
        }
        if let Some(why) = seen.and_then(|o| o.supervisor.present()?.refused.clone()) {
            return Some(NotJoined::Refused(why));
        }
        let in_vain = self.in_vain.as_ref().filter(|(since, _)| now.saturating_sub(*since) > TOLD_WITHIN);
        if let Some((_, why)) = in_vain {
            return Some(NotJoined::Refused(why.clone()));
        }
        self.to_tell = has_not_heard && now.saturating_sub(self.told) >= TOLD_AGAIN;
        self.climb.stalled(now, stall).map(NotJoined::Stalled)
    }
}

/// Whether this member is held by the order, which has not let it start.
fn waits_for_order(of: &Observation, order: Uuid) -> bool {
    let hold = of.supervisor.present().and_then(|s| s.hold.as_ref());
    of.process.is_none() && hold.is_some_and(|hold| hold.order == order && !hold.started)
}

/// Whether this member is seen to be Synced, or to give its state to others by now.
pub fn arrived(view: &MemberView) -> bool {
    let wsrep = view.seen().and_then(|o| o.wsrep.as_ref());
    synced(view) || wsrep.is_some_and(|w| w.is_primary() && w.local_state == LocalState::Donor)
}

/// Whether this member is seen to be Synced.
pub fn synced(view: &MemberView) -> bool {
    view.seen().and_then(|o: &Observation| o.wsrep.as_ref()).is_some_and(|w| w.is_synced())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::{cluster, down, primary, seen};
    use crate::rows::every;

    #[test]
    // Promise 2: nothing is waited for without end, however busy it looks.
    fn a_joiner_that_is_begun_again_and_again_makes_no_progress() {
        let at = Duration::from_secs;
        let mut climb = Climb::new(at(0));
        for (second, looked, child, since, why) in [
            (0, 0, None, 0, "it waits"),
            (5, 8, None, 5, "its storage engine recovers"),
            (10, 8, Some((7, 0)), 10, "it was started"),
            (20, 8, Some((7, 0)), 10, "it stands still"),
            (30, 8, Some((7, 5)), 30, "it wrote"),
            (40, 8, None, 30, "it is gone"),
            (50, 9, Some((8, 0)), 50, "begun again"),
            (60, 9, Some((9, 0)), 60, "and again"),
            (70, 9, Some((10, 3)), 60, "once too often"),
            (80, 10, Some((10, 9)), 60, "what it does then is not counted any more"),
        ] {
            climb = climb.after(looked, child, at(second));
            assert_eq!(climb.since(), at(since), "{why}");
            let too_often = climb.stalled(at(999), at(30)).and_then(|stalled| stalled.starts);
            assert_eq!(too_often.is_some(), second >= 70, "{why}");
        }
        assert_eq!(climb.stalled(at(91), at(30)), Some(Stalled { time: at(30), starts: Some(4) }));
    }

    #[test]
    // R2: what a recovery made is looked at in each round, and a moment without it is not its end.
    fn r2_a_component_that_fell_is_noticed() {
        let cluster = cluster(3);
        let rows = [
            (vec![(0, true), (60, true)], false, "it stands"),
            (vec![(0, true), (1, false), (9, false), (10, true), (19, false)], false, "a view changed"),
            (vec![(0, true), (1, false), (11, false)], true, "it fell"),
            (vec![(0, false), (10, false)], true, "it never was"),
        ];
        every(rows, |(looks, falls, why)| {
            let mut arrivals = Arrivals::new(&[1], Duration::ZERO);
            let fell = looks.iter().any(|(second, stands)| {
                let first = if *stands { primary(0, 9, &[0]) } else { down(0, 9) };
                let (views, now) = ([seen(first), seen(down(1, 9))], Duration::from_secs(*second));
                arrivals.look(&cluster, &views, now, Duration::from_secs(600)).is_err()
            });
            assert_eq!(fell, falls, "{why}");
        });
    }
}
