//! What was begun: how it comes up, who joins it after, and whether the cluster is whole then.

use std::time::Duration;

use super::parting::Parting;
use super::{
    Arrivals, Circumstances, Climb, Ending, Failure, Fell, NotJoined, Parted, Step, arrived, failed, synced, view,
};
use crate::cluster::bootstrap::{Proof, Way};
use crate::cluster::observation::{MemberView, Observation, Phase};
use crate::cluster::primary::{Primaries, primaries};
use crate::cluster::recovery::{Recovery, recovery};
use crate::galera::gvwstate::SavedView;
use crate::galera::uuid::Uuid;

/// What was begun, and who is in it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Begun {
    /// Why that was allowed.
    pub proof: Proof,
    /// Who did not join, and why.
    pub unjoined: Vec<(usize, NotJoined)>,
    /// Who is in it.
    pub(super) inside: Vec<usize>,
    /// Who is to be primary with it from the first moment, and the UUIDs that they all have then in their group.
    pub(super) company: Vec<usize>,
    pub(super) seats: Vec<Uuid>,
    /// Who is to join, the last first; those together that can do so at once.
    pub(super) groups: Vec<Vec<usize>>,
}

/// A promotion that Galera keeps dropping for so long is given up, and the recovery looks anew.
const PROMOTED_WITHIN: Duration = Duration::from_secs(60);
/// Members that are to begin together find each other within a second or two, once they have read Galera's cache. Where
/// nothing more comes of their start for so long, they are stopped.
const FOUND_WITHIN: Duration = Duration::from_secs(20);
/// A donor is Synced again moments after its joiner, and one primary component is seen as one by all.
const VERIFIED_WITHIN: Duration = Duration::from_secs(60);

impl Begun {
    pub(super) fn alone(proof: Proof, by: usize) -> Begun {
        let (unjoined, company, groups) = (Vec::new(), Vec::new(), Vec::new());
        Begun { proof, unjoined, inside: vec![by], company, seats: Vec::new(), groups }
    }

    /// Who is in it, or is to be from the first moment.
    pub(super) fn all(&self) -> Vec<usize> {
        self.inside.iter().chain(&self.company).copied().collect()
    }

    /// Whether Galera has written down a view in which they found each other, or what is left of that.
    pub(super) fn found(&self, views: &[MemberView], of: &Circumstances) -> bool {
        let saved = |i: usize| view(of.cluster, views, i)?.seen()?.disk.saved_view.present();
        let came_of_it = |view: &SavedView| self.seats.iter().any(|uuid| view.has(*uuid));
        self.seats.is_empty() || self.all().into_iter().filter_map(saved).any(came_of_it)
    }

    /// The member that begins is on its way to Synced.
    pub(super) fn rises(
        self: Box<Self>,
        climbs: Vec<Climb>,
        begun: Duration,
        order: Uuid,
        views: &[MemberView],
        of: &Circumstances,
    ) -> Step {
        let Some(member) = self.inside.first().copied() else { return failed(Failure::NotOrdered) };
        let is_up = |i: usize| view(of.cluster, views, i).is_some_and(arrived);
        if self.all().into_iter().any(is_up) {
            return self.next_group(order, of.now);
        }
        let of_all = climbs.into_iter().zip(self.all());
        let climbs: Vec<Climb> = of_all.map(|(it, i)| it.seen(view(of.cluster, views, i), of.now)).collect();
        // One that has much to read is waited for by the others, of whom nothing comes meanwhile.
        let stalled = |limit| climbs.iter().map(|climb| climb.stalled(of.now, limit)).collect::<Option<Vec<_>>>();
        if let Some(stalled) = stalled(of.patience.start).and_then(|all| all.first().copied()) {
            return failed(Failure::NotUp(member, stalled));
        }
        let view = view(of.cluster, views, member);
        // Galera promotes within moments, or drops it because the view changes; its supervisor asks again meanwhile.
        let primary = view.and_then(|v| v.seen()?.wsrep.as_ref()).is_some_and(|w| w.is_primary());
        let time = of.now.saturating_sub(begun);
        let found = self.found(views, of);
        // Stopped in the moment in which they did, or lost before it gave its state: it may have what they wait for.
        let is_down = |o: &Observation| o.process.as_ref().is_none_or(|p| p.recovering);
        if !self.seats.is_empty() && found && view.and_then(MemberView::seen).is_some_and(is_down) {
            return Step::Over(Ending::Fell(Fell::NotTogether(Parted::Stopped)));
        }
        // An order is carried out once: its supervisor, which was held before, decides by itself now, and waits for
        // somebody.
        let waits = |o: &Observation| is_down(o) && o.supervisor.present().is_some_and(|s| s.phase == Phase::Waiting);
        if self.seats.is_empty() && view.and_then(MemberView::seen).is_some_and(waits) {
            return Step::Over(Ending::Fell(Fell::Ended(member)));
        }
        if stalled(FOUND_WITHIN).is_some() && !found {
            return Step::Part(Parting::new(self, Parted::NotFound(time), of.now, (climbs, begun)));
        }
        if self.proof.way() == Way::Promote && !primary && time > PROMOTED_WITHIN {
            return Step::Over(Ending::Fell(Fell::NotPromoted(member, time)));
        }
        Step::Rise { climbs, since: begun, begun: self }
    }

    /// How far each of them has come, before the first look.
    pub(super) fn climbs(&self, now: Duration) -> Vec<Climb> {
        self.all().iter().map(|_| Climb::new(now)).collect()
    }

    pub(super) fn next_group(mut self: Box<Self>, order: Uuid, now: Duration) -> Step {
        if !self.company.is_empty() {
            // Whichever of them is up first: the one that begins may have been lost since.
            let coming = self.all();
            (self.inside, self.company) = (Vec::new(), Vec::new());
            return Step::Arrive(Arrivals::under(order, &coming, now), self);
        }
        match self.groups.pop() {
            Some(group) => Step::Arrive(Arrivals::ordered(order, &group, now), self),
            None => Step::Verify { since: now, late: Vec::new(), begun: self },
        }
    }

    /// Size, one history, and all Synced that are not known to be missing.
    pub(super) fn verify(mut self: Box<Self>, since: Duration, views: &[MemberView], of: &Circumstances) -> Step {
        let all = || 0..of.cluster.members.len();
        let is_synced = |member: &usize| view(of.cluster, views, *member).is_some_and(synced);
        // It came by itself meanwhile.
        self.unjoined.retain(|(member, _)| !is_synced(member));
        let is_missing = |member: &usize| self.unjoined.iter().any(|(missing, _)| missing == member);
        let not = match primaries(views.iter().filter_map(MemberView::seen)) {
            Primaries::One(primary) if primary.history.is_none() => Failure::NoHistory,
            Primaries::One(_) => {
                let whole = matches!(recovery(of.cluster, views), Recovery::Healthy(_));
                let is_there =
                    |member: &usize| view(of.cluster, views, *member).is_some_and(arrived) || is_missing(member);
                let in_part = !self.unjoined.is_empty() && all().any(|i| is_synced(&i)) && all().all(|i| is_there(&i));
                if whole || in_part {
                    return Step::Write(all().filter(is_synced).collect(), self);
                }
                Failure::NotAll(all().filter(is_synced).count(), all().len())
            }
            _ => Failure::NotOne,
        };
        if of.now.saturating_sub(since) > VERIFIED_WITHIN {
            return failed(not);
        }
        let late = all().filter(|member| !is_synced(member) && !is_missing(member)).collect();
        Step::Verify { since, late, begun: self }
    }
}
