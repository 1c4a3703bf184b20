//! Which primary components the observations show.

use std::collections::BTreeSet;
use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepLocalState, WsrepStatus};

use crate::format::format_names;
use crate::state::BootstrapIntent;
use crate::types::epoch::{EpochHistory, merge_epoch_histories};
use crate::types::observation::{Observation, PeerStatus};

/// A primary component, put together from what its members' agents report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrimaryComponent {
    /// The names of the members that report it.
    pub members: Vec<String>,
    /// Those of them that are Synced and let statements through.
    pub synced_members: Vec<String>,
    /// Whether one of them has all that the component has: it is Synced, or gives its state to another one.
    pub has_donor: bool,
    /// How many members with data Galera counts in it.
    pub data_member_count: u32,
    /// How many arbitrators vote in it besides.
    pub arbitrator_count: u32,
    /// Its history; none if the members do not agree on one, or it is nil.
    pub state_uuid: Option<Uuid>,
    /// The highest position that any of its members reports: what is applied there. It may have received more.
    pub max_seqno: u64,
    /// Whether one of its members reports a lower one.
    pub has_lagging_member: bool,
    /// The highest position of a member that had applied all that the group had delivered by then; none where none was
    /// asked.
    pub fully_applied_seqno: Option<u64>,
    /// The past that its members remember.
    pub epochs: EpochHistory,
    /// The members of it that remember pasts of which none goes on from the other, or that report different views and
    /// different pasts: they may be in one component no more. None mostly.
    pub forked_members: Vec<String>,
    /// Whether its members report different views: it is just changing, or is two components by now.
    pub is_view_changing: bool,
    /// A member that does not know how the component came about: begun by hand, behind the back of its supervisor.
    pub unrecorded_member: Option<String>,
    /// Whether none of its members remembers any incarnation yet, and one will: whoever joined now could not
    /// tell later what its data is part of.
    pub awaits_first_epoch: bool,
}

impl PrimaryComponent {
    /// The component that is to come of a beginning that was announced, as it will be in its first moment. None where
    /// it begins a new history, which nobody's data is of.
    pub fn from_bootstrap_intent(intent: &BootstrapIntent) -> Option<PrimaryComponent> {
        let epoch = intent.epoch_history.latest().filter(|i| !i.state_uuid.is_nil())?;
        Some(PrimaryComponent {
            members: vec![intent.bootstrap_member.name.clone()],
            synced_members: vec![intent.bootstrap_member.name.clone()],
            has_donor: true,
            data_member_count: 1,
            arbitrator_count: 0,
            state_uuid: Some(epoch.state_uuid),
            max_seqno: epoch.start_seqno,
            has_lagging_member: false,
            fully_applied_seqno: Some(epoch.start_seqno),
            epochs: intent.epoch_history.clone(),
            forked_members: Vec::new(),
            is_view_changing: false,
            unrecorded_member: None,
            awaits_first_epoch: false,
        })
    }

    /// Whether a member at this position would get no certification index, and might need one.
    ///
    /// At the group's very seqno it needs no IST, and only an IST brings the index (`reset_index_if_needed` in
    /// `galera/src/replicator_smm.cpp`). With an empty one it commits what the others refuse as a conflict, and nothing
    /// tells. The conflicting write comes from a member that is behind, or that waits in flow control for one that is
    /// counted and does not report. Usually that is this member, which has just died: the view without it takes a
    /// seqno, and comes within `evs.suspect_timeout`. A copy of another member's disk stands there too.
    pub fn would_skip_cert_index(&self, position: Position) -> bool {
        self.max_seqno == position.seqno()
            && (self.has_lagging_member || self.data_member_count as usize > self.members.len())
    }

    /// Whether this component is about to lose its quorum: Galera needs `evs.suspect_timeout` (5 s) to
    /// notice that members died, and so long the survivors report a component that is gone already. Whoever
    /// runs, or is not seen, may be part of it.
    ///
    /// In the middle of a scale-out others may expect members that this configuration (`is_member`) has not.
    pub fn quorum_at_risk(&self, peers: &[PeerStatus], is_member: impl Fn(&str) -> bool) -> Option<QuorumAtRisk> {
        let expected = peers.iter().filter_map(PeerStatus::observation).flat_map(|o| &o.member.expected_members);
        let unconfigured: BTreeSet<&String> = expected.filter(|name| !is_member(name)).collect();
        let configured = peers.iter().filter(|v| v.observation().is_none_or(may_be_counted_in_view)).count();
        let alive = configured + unconfigured.len();
        let (size, arbitrators) = (self.data_member_count as usize, self.arbitrator_count as usize);
        // An arbitrator votes as long as Galera counts it; one that died with the members is the rarer case, and
        // then the component falls all the same, and the join into it with it.
        (2 * (alive + arbitrators) <= size + arbitrators)
            .then(|| QuorumAtRisk { members: self.members.clone(), counted_members: self.data_member_count })
    }
}

/// Whether this member may be one of those that Galera counts. One that looks for its position is not, nor one that has
/// just been started: it comes in once Galera has counted anew.
fn may_be_counted_in_view(observation: &Observation) -> bool {
    /// `evs.suspect_timeout`, and the second in which the new view is agreed on.
    const VIEW_CHANGE_SECS: u64 = 6;
    let is_offline_run = observation.process.as_ref().is_some_and(|p| p.is_offline_run);
    let just_started = observation.is_server_starting()
        && observation.process_uptime_secs.is_some_and(|seconds| seconds < VIEW_CHANGE_SECS);
    observation.may_be_in_group() && !is_offline_run && !just_started
}

/// A component that loses its quorum once Galera notices who is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumAtRisk {
    /// Who reports it.
    pub members: Vec<String>,
    /// How many members they still count.
    pub counted_members: u32,
}

impl fmt::Display for QuorumAtRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} still counts {} members, and most of them are down: its quorum is lost once Galera notices",
            format_names(&self.members),
            self.counted_members
        )
    }
}

/// What there is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrimaryComponents {
    /// No observed member is primary.
    None,
    /// One primary component.
    One(PrimaryComponent),
    /// Two or more that have no member in common: two writers.
    Split(Vec<PrimaryComponent>),
}

/// Finds the primary components. Two members are in one component when the memberships that Galera
/// lists to them overlap; equal history UUIDs prove nothing, a double bootstrap has the same on both.
pub fn find_primary_components<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> PrimaryComponents {
    let primary_members = observations.into_iter().filter(|o| o.wsrep.as_ref().is_some_and(WsrepStatus::is_primary));
    // With wsrep_on = OFF a server goes on as a member, and lists nobody: it would look like a component of its own.
    let (on, off): (Vec<_>, Vec<_>) = primary_members.partition(|o| o.wsrep.as_ref().is_some_and(|w| w.wsrep_on));
    let mut primaries: Vec<PrimaryComponent> =
        group_by_component(if on.is_empty() { off } else { on }).into_iter().map(build_primary_component).collect();
    match primaries.len() {
        0 => PrimaryComponents::None,
        1 => primaries.pop().map_or(PrimaryComponents::None, PrimaryComponents::One),
        _ => PrimaryComponents::Split(primaries),
    }
}

/// Whether these members are all in one component, primary or not: each has a view, and the views overlap.
pub fn all_in_one_component(observations: &[&Observation]) -> bool {
    observations.iter().all(|o| o.wsrep.is_some()) && group_by_component(observations.iter().copied()).len() == 1
}

/// The members that see each other, by the memberships that Galera lists to them.
fn group_by_component<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> Vec<Vec<&'a Observation>> {
    let mut components: Vec<(BTreeSet<&str>, Vec<&Observation>)> = Vec::new();
    for observation in observations {
        let Some(wsrep) = &observation.wsrep else { continue };
        let mut addresses: BTreeSet<&str> =
            wsrep.incoming_addresses.split(',').map(str::trim).filter(|a| !a.is_empty() && *a != "AUTO").collect();
        // The member itself is one of them, whatever its address looks like to Galera.
        addresses.insert(&observation.member.name);
        let mut members = vec![observation];
        components.retain_mut(|(known, component_members)| {
            let disjoint = known.is_disjoint(&addresses);
            if !disjoint {
                addresses.append(known);
                members.append(component_members);
            }
            disjoint
        });
        components.push((addresses, members));
    }
    components.into_iter().map(|(_, members)| members).collect()
}

/// How many members with data, and how many arbitrators, Galera counts in the component of these. Whoever lists all of
/// its view tells the one from the other.
pub fn count_members_and_arbitrators<'a>(statuses: impl Iterator<Item = &'a WsrepStatus> + Clone) -> (u32, u32) {
    let any_lists_all = statuses.clone().any(WsrepStatus::is_address_list_current);
    let sized = statuses.filter(|w| w.is_address_list_current() || !any_lists_all);
    let max_count = |count: fn(&WsrepStatus) -> u32| sized.clone().map(count).max().unwrap_or_default();
    (max_count(WsrepStatus::data_member_count), max_count(WsrepStatus::arbitrator_count))
}

fn build_primary_component(mut members: Vec<&Observation>) -> PrimaryComponent {
    members.sort_by(|a, b| a.member.name.cmp(&b.member.name));
    let wsreps = || members.iter().filter_map(|o| o.wsrep.as_ref());
    let state_uuids: BTreeSet<Uuid> = wsreps().filter_map(|w| w.cluster_state_uuid).collect();
    let name = |o: &&Observation| o.member.name.clone();
    let has_epochs = |o: &&Observation| !o.member_state.epoch_history_with_pending().is_empty();
    // A member that somebody put there by hand remembers what it was part of before.
    let explained: Vec<&Observation> = members.iter().filter(|o| !o.is_in_unrecorded_component()).copied().collect();
    let sources = if explained.iter().any(&has_epochs) { &explained } else { &members };
    let epoch_histories: Vec<EpochHistory> =
        sources.iter().map(|o| o.member_state.epoch_history_with_pending()).collect();
    let history = merge_epoch_histories(&epoch_histories);
    let (data_member_count, arbitrator_count) = count_members_and_arbitrators(wsreps());
    let views_differ = members.iter().any(|o| !members.iter().all(|other| o.is_in_same_view(other)));
    let mut known = epoch_histories.iter().filter(|history| !history.is_empty());
    // By their ids: of one incarnation each member may have noted by itself when it was.
    let differ = |a: &EpochHistory, b: &EpochHistory| !(a.extends(b) && b.extends(a));
    let histories_differ = known.next().is_some_and(|first| known.any(|history| differ(history, first)));
    let seqnos = || wsreps().filter_map(|w| w.last_committed);
    let applied = members.iter().filter(|o| o.applied_all_delivered).filter_map(|o| o.wsrep.as_ref()?.last_committed);
    PrimaryComponent {
        awaits_first_epoch: !members.iter().any(has_epochs) && members.iter().any(|o| o.supervisor.status().is_some()),
        synced_members: members.iter().filter(|o| o.wsrep.as_ref().is_some_and(|w| w.is_synced())).map(name).collect(),
        has_donor: wsreps().any(|w| matches!(w.local_state, WsrepLocalState::Synced | WsrepLocalState::Donor)),
        data_member_count,
        arbitrator_count,
        state_uuid: state_uuids.first().filter(|_| state_uuids.len() == 1).copied(),
        max_seqno: seqnos().max().unwrap_or_default(),
        has_lagging_member: seqnos().min() < seqnos().max(),
        fully_applied_seqno: applied.max(),
        forked_members: if history.is_err() || (views_differ && histories_differ) {
            sources.iter().map(name).collect()
        } else {
            Vec::new()
        },
        epochs: history.unwrap_or_default(),
        is_view_changing: views_differ,
        unrecorded_member: members.iter().find(|o| has_epochs(o) && o.is_in_unrecorded_component()).map(name),
        members: members.iter().map(name).collect(),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::{PrimaryComponent, build_primary_component};
    use crate::fixtures::*;

    #[test]
    fn quorum_is_at_risk_unless_majority_may_be_alive() {
        let started = |seconds| running(1, 9).with(|o| o.process_uptime_secs = Some(seconds));
        let rows = [
            (down_member(1, 9), 0, true, "one of three"),
            (down_member(1, 9), 1, true, "two of four, with an arbitrator"),
            (
                down_member(1, 9).with_expected_members(4),
                0,
                false,
                "a member that only others know of yet may be in it",
            ),
            (started(5), 0, true, "Galera still counts the life before this one"),
            (started(6), 0, false, "it has counted anew"),
        ];
        check_all_rows(rows, |(second, arbitrator_count, at_risk, case)| {
            let first = primary_member(0, 9, &[0, 1, 2]);
            let component = PrimaryComponent { arbitrator_count, ..build_primary_component(vec![&first]) };
            let peers = [first, second, down_member(2, 9)].map(reachable);
            let actual = component.quorum_at_risk(&peers, |name| cluster_of_size(3).member(name).is_some());
            assert_eq!(actual.is_some(), at_risk, "{case}");
        });
    }

    #[test]
    fn manually_added_member_does_not_supply_epoch_history() {
        let member_in_epoch =
            |n, epoch_id| primary_member(n, 9, &[0, 1]).with_member_state(state_with_epochs(&[(1, 0), (epoch_id, 5)]));
        assert_eq!(
            build_primary_component(vec![&member_in_epoch(0, 2), &member_in_epoch(1, 3).in_unrecorded_component()])
                .epochs,
            epoch_history(&[(1, 0), (2, 5)])
        );
    }
}
