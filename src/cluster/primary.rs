//! Which primary components the observations show.

use std::collections::BTreeSet;

use super::lineage::{Lineage, one_past};
use super::memory::Announced;
use super::observation::{MemberView, Observation};
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::{LocalState, Wsrep};

/// A primary component, put together from what its members' agents report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Primary {
    /// The names of the members that report it.
    pub members: Vec<String>,
    /// Those of them that are Synced and let statements through.
    pub synced: Vec<String>,
    /// Whether one of them has all that the component has: it is Synced, or gives its state to another one.
    pub whole: bool,
    /// How many members with data Galera counts in it.
    pub size: u32,
    /// How many arbitrators vote in it besides.
    pub arbitrators: u32,
    /// Its history; none if the members do not agree on one, or it is nil.
    pub history: Option<Uuid>,
    /// The highest position that any of its members reports: what is applied there. It may have received more.
    pub seqno: u64,
    /// Whether one of its members reports a lower one.
    pub one_behind: bool,
    /// The highest position of a member that had applied all that the group had delivered by then; none where none was
    /// asked.
    pub applied: Option<u64>,
    /// The past that its members remember.
    pub lineage: Lineage,
    /// The members of it that remember pasts of which none goes on from the other, or that report different views and
    /// different pasts: they may be in one component no more. None mostly.
    pub branches: Vec<String>,
    /// Whether its members report different views: it is just changing, or is two components by now.
    pub changing: bool,
    /// A member that does not know how the component came about: begun by hand, behind the back of its supervisor.
    pub unrecorded: Option<String>,
    /// Whether none of its members remembers any incarnation yet, and one will: whoever joined now could not
    /// tell later what its data is part of.
    pub unsettled: bool,
}

impl Primary {
    /// The component that is to come of a beginning that was announced, as it will be in its first moment. None where
    /// it begins a new history, which nobody's data is of.
    pub fn to_be(beginning: &Announced) -> Option<Primary> {
        let newest = beginning.lineage.newest().filter(|i| !i.history.is_nil())?;
        Some(Primary {
            members: vec![beginning.by.name.clone()],
            synced: vec![beginning.by.name.clone()],
            whole: true,
            size: 1,
            arbitrators: 0,
            history: Some(newest.history),
            seqno: newest.began_at,
            one_behind: false,
            applied: Some(newest.began_at),
            lineage: beginning.lineage.clone(),
            branches: Vec::new(),
            changing: false,
            unrecorded: None,
            unsettled: false,
        })
    }

    /// Whether a member at this position would get no certification index, and might need one.
    ///
    /// At the group's very seqno it needs no IST, and only an IST brings the index (`reset_index_if_needed` in
    /// `galera/src/replicator_smm.cpp`). With an empty one it commits what the others refuse as a conflict, and nothing
    /// tells. The conflicting write comes from a member that is behind, or that waits in flow control for one that is
    /// counted and does not report. Usually that is this member, which has just died: the view without it takes a
    /// seqno, and comes within `evs.suspect_timeout`. A copy of another member's disk stands there too.
    pub fn would_send_no_index_to(&self, position: Position) -> bool {
        self.seqno == position.seqno() && (self.one_behind || self.size as usize > self.members.len())
    }

    /// Whether this component is about to lose its quorum: Galera needs `evs.suspect_timeout` (5 s) to
    /// notice that members died, and so long the survivors report a component that is gone already. Whoever
    /// runs, or is not seen, may be part of it.
    ///
    /// In the middle of a scale-out others may expect members that this configuration (`is_member`) has not.
    pub fn about_to_fall(&self, views: &[MemberView], is_member: impl Fn(&str) -> bool) -> Option<AboutToFall> {
        let expected = views.iter().filter_map(MemberView::seen).flat_map(|o| &o.member.expects);
        let strangers: BTreeSet<&String> = expected.filter(|name| !is_member(name)).collect();
        let configured = views.iter().filter(|v| v.seen().is_none_or(may_be_in_it)).count();
        let alive = configured + strangers.len();
        let (size, arbitrators) = (self.size as usize, self.arbitrators as usize);
        // An arbitrator votes as long as Galera counts it; one that died with the members is the rarer case, and
        // then the component falls all the same, and the join into it with it.
        (2 * (alive + arbitrators) <= size + arbitrators)
            .then(|| AboutToFall { members: self.members.clone(), counted: self.size })
    }
}

/// Whether this member may be one of those that Galera counts. One that looks for its position is not, nor one that has
/// just been started: it comes in once Galera has counted anew.
fn may_be_in_it(of: &Observation) -> bool {
    /// `evs.suspect_timeout`, and the second in which the new view is agreed on.
    const COUNTED_ANEW: u64 = 6;
    let looks = of.process.as_ref().is_some_and(|p| p.recovering);
    let is_new = of.comes_up() && of.process_seconds.is_some_and(|seconds| seconds < COUNTED_ANEW);
    of.takes_part() && !looks && !is_new
}

/// A component that loses its quorum once Galera notices who is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AboutToFall {
    /// Who reports it.
    pub members: Vec<String>,
    /// How many members they still count.
    pub counted: u32,
}

/// What there is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Primaries {
    /// No observed member is primary.
    None,
    /// One primary component.
    One(Primary),
    /// Two or more that have no member in common: two writers.
    Split(Vec<Primary>),
}

/// Finds the primary components. Two members are in one component when the memberships that Galera
/// lists to them overlap; equal history UUIDs prove nothing, a double bootstrap has the same on both.
pub fn primaries<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> Primaries {
    let primary_ones = observations.into_iter().filter(|o| o.wsrep.as_ref().is_some_and(Wsrep::is_primary));
    // With wsrep_on = OFF a server goes on as a member, and lists nobody: it would look like a component of its own.
    let (on, off): (Vec<_>, Vec<_>) = primary_ones.partition(|o| o.wsrep.as_ref().is_some_and(|w| w.on));
    let mut found: Vec<Primary> = components(if on.is_empty() { off } else { on }).into_iter().map(primary).collect();
    match found.len() {
        0 => Primaries::None,
        1 => found.pop().map_or(Primaries::None, Primaries::One),
        _ => Primaries::Split(found),
    }
}

/// Whether these members are all in one component, primary or not: each has a view, and the views overlap.
pub fn one_component(of: &[&Observation]) -> bool {
    of.iter().all(|o| o.wsrep.is_some()) && components(of.iter().copied()).len() == 1
}

/// The members that see each other, by the memberships that Galera lists to them.
fn components<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> Vec<Vec<&'a Observation>> {
    let mut components: Vec<(BTreeSet<&str>, Vec<&Observation>)> = Vec::new();
    for observation in observations {
        let Some(wsrep) = &observation.wsrep else { continue };
        let mut addresses: BTreeSet<&str> =
            wsrep.incoming_addresses.split(',').map(str::trim).filter(|a| !a.is_empty() && *a != "AUTO").collect();
        // The member itself is one of them, whatever its address looks like to Galera.
        addresses.insert(&observation.member.name);
        let mut members = vec![observation];
        components.retain_mut(|(known, of)| {
            let apart = known.is_disjoint(&addresses);
            if !apart {
                addresses.append(known);
                members.append(of);
            }
            apart
        });
        components.push((addresses, members));
    }
    components.into_iter().map(|(_, members)| members).collect()
}

/// How many members with data, and how many arbitrators, Galera counts in the component of these. Whoever lists all of
/// its view tells the one from the other.
pub fn members_and_arbitrators<'a>(of: impl Iterator<Item = &'a Wsrep> + Clone) -> (u32, u32) {
    let any_lists_all = of.clone().any(Wsrep::lists_all);
    let sized = of.filter(|w| w.lists_all() || !any_lists_all);
    let most = |count: fn(&Wsrep) -> u32| sized.clone().map(count).max().unwrap_or_default();
    (most(Wsrep::members_with_data), most(Wsrep::arbitrators))
}

fn primary(mut members: Vec<&Observation>) -> Primary {
    members.sort_by(|a, b| a.member.name.cmp(&b.member.name));
    let wsreps = || members.iter().filter_map(|o| o.wsrep.as_ref());
    let histories: BTreeSet<Uuid> = wsreps().filter_map(|w| w.cluster_state_uuid).collect();
    let name = |o: &&Observation| o.member.name.clone();
    let remembers = |o: &&Observation| !o.memory.lineage_as_primary().is_empty();
    // A member that somebody put there by hand remembers what it was part of before.
    let explained: Vec<&Observation> = members.iter().filter(|o| !o.beginning_unrecorded()).copied().collect();
    let telling = if explained.iter().any(&remembers) { &explained } else { &members };
    let pasts: Vec<Lineage> = telling.iter().map(|o| o.memory.lineage_as_primary()).collect();
    let past = one_past(&pasts);
    let (size, arbitrators) = members_and_arbitrators(wsreps());
    let views_differ = members.iter().any(|o| !members.iter().all(|other| o.shares_view(other)));
    let mut known = pasts.iter().filter(|past| !past.is_empty());
    // By their ids: of one incarnation each member may have noted by itself when it was.
    let differ = |a: &Lineage, b: &Lineage| !(a.extends(b) && b.extends(a));
    let pasts_differ = known.next().is_some_and(|first| known.any(|past| differ(past, first)));
    let seqnos = || wsreps().filter_map(|w| w.last_committed);
    let applied = members.iter().filter(|o| o.applied_all).filter_map(|o| o.wsrep.as_ref()?.last_committed);
    Primary {
        unsettled: !members.iter().any(remembers) && members.iter().any(|o| o.supervisor.present().is_some()),
        synced: members.iter().filter(|o| o.wsrep.as_ref().is_some_and(|w| w.is_synced())).map(name).collect(),
        whole: wsreps().any(|w| matches!(w.local_state, LocalState::Synced | LocalState::Donor)),
        size,
        arbitrators,
        history: histories.first().filter(|_| histories.len() == 1).copied(),
        seqno: seqnos().max().unwrap_or_default(),
        one_behind: seqnos().min() < seqnos().max(),
        applied: applied.max(),
        branches: if past.is_err() || (views_differ && pasts_differ) {
            telling.iter().map(name).collect()
        } else {
            Vec::new()
        },
        lineage: past.unwrap_or_default(),
        changing: views_differ,
        unrecorded: members.iter().find(|o| remembers(o) && o.beginning_unrecorded()).map(name),
        members: members.iter().map(name).collect(),
    }
}

#[cfg(test)]
mod tests {
    use crate::cluster::situation::*;
    use crate::rows::every;

    #[test]
    fn a_component_falls_unless_most_of_its_votes_may_be_alive() {
        let started = |seconds| running(1, 9).with(|o| o.process_seconds = Some(seconds));
        let rows = [
            (down(1, 9), 0, true, "one of three"),
            (down(1, 9), 1, true, "two of four, with an arbitrator"),
            (down(1, 9).of(4), 0, false, "a member that only others know of yet may be in it"),
            (started(5), 0, true, "Galera still counts the life before this one"),
            (started(6), 0, false, "it has counted anew"),
        ];
        every(rows, |(second, arbitrators, falls, why)| {
            let first = primary(0, 9, &[0, 1, 2]);
            let component = super::Primary { arbitrators, ..super::primary(vec![&first]) };
            let views = [first, second, down(2, 9)].map(seen);
            let found = component.about_to_fall(&views, |name| cluster(3).member(name).is_some());
            assert_eq!(found.is_some(), falls, "{why}");
        });
    }

    #[test]
    fn who_was_put_there_by_hand_does_not_tell_the_past_of_a_component() {
        let of = |n, incarnation| primary(n, 9, &[0, 1]).remembers(remembering(&[(1, 0), (incarnation, 5)]));
        assert_eq!(super::primary(vec![&of(0, 2), &of(1, 3).unexplained()]).lineage, lineage(&[(1, 0), (2, 5)]));
    }
}
