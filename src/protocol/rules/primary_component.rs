//! Groups the members' observations into primary components, and detects a split brain or an imminent loss of quorum.

use std::collections::BTreeSet;
use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepLocalState, WsrepStatus};

use crate::format::format_names;
use crate::timers::{SUSPECT_TIMEOUT, VIEW_AGREEMENT_TIME};
use crate::types::epoch::{EpochHistory, merge_epoch_histories};
use crate::types::observation::{Observation, PeerStatus};

/// A Galera primary component, assembled from the observations of its reachable members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrimaryComponent {
    /// Names of the reachable members that report being in this component.
    pub members: Vec<String>,
    /// Names of the members that are Synced and have `wsrep_ready` ON.
    pub synced_members: Vec<String>,
    /// True if some member is Synced or Donor, and therefore has complete data.
    pub has_donor: bool,
    /// Number of data members in Galera's view, including those whose agent is unreachable.
    pub data_member_count: u32,
    pub arbitrator_count: u32,
    /// The component's state UUID; `None` if it is nil or the members disagree.
    pub state_uuid: Option<Uuid>,
    /// The highest `wsrep_last_committed` of any member. Later transactions may still be in a receive queue.
    pub max_seqno: u64,
    /// True if some member reports a seqno below `max_seqno`.
    pub has_lagging_member: bool,
    /// The highest seqno of a member that had drained its receive queue, as confirmed by a causal read. `None` if no
    /// member confirmed that.
    pub fully_applied_seqno: Option<u64>,
    /// The seqnos of the latest write sets that failed on some member. `None` if a member might not show a failure,
    /// because its agent is unreachable or its disk is full or unreadable.
    pub failed_seqnos: Option<BTreeSet<u64>>,
    /// The merged epoch history of the members; empty if their histories conflict.
    pub epochs: EpochHistory,
    /// Members whose epoch histories conflict, or that differ in both view and history and so may no longer be one
    /// component. Normally empty.
    pub forked_members: Vec<String>,
    /// True if the members report different views: a view change is in progress, or the component has just split.
    pub is_view_changing: bool,
    /// A member that cannot explain the component's origin, which indicates a manual bootstrap that bypassed its
    /// supervisor.
    pub unrecorded_member: Option<String>,
    /// True if no member has an epoch history yet, but a supervisor is about to record one. A member that joined now
    /// could not later determine which epoch its data belongs to.
    pub awaits_first_epoch: bool,
}

impl PrimaryComponent {
    /// Returns true if a member joining at `position` would get no certification index but might need one.
    ///
    /// A joiner at exactly the group's seqno needs no IST, and only an IST transfers the index (`reset_index_if_needed`
    /// in `galera/src/replicator_smm.cpp`). With an empty index it silently commits write sets that the others reject
    /// as conflicts.
    ///
    /// Such a write set can come from a lagging member, or from one that flow control holds back for a node that is
    /// still in the view but does not report. That node is usually the joiner itself, just after a crash; the view
    /// change that removes it consumes a seqno and happens within `evs.suspect_timeout`. A copy of another member's
    /// disk can also be at the group's seqno.
    pub fn would_skip_cert_index(&self, position: Position) -> bool {
        self.max_seqno == position.seqno()
            && (self.has_lagging_member || self.data_member_count as usize > self.members.len())
    }

    /// Detects that this component has lost its majority but Galera has not noticed yet.
    ///
    /// Survivors keep reporting Primary for `evs.suspect_timeout` (5 s) after their peers crash. Every running or
    /// unreachable peer is assumed to be in the component. So is any member that peers expect but for which `is_member`
    /// is false, which happens during a scale-out.
    pub fn quorum_at_risk(&self, peers: &[PeerStatus], is_member: impl Fn(&str) -> bool) -> Option<QuorumAtRisk> {
        let expected = peers.iter().filter_map(PeerStatus::observation).flat_map(|o| &o.member.expected_members);
        let unconfigured: BTreeSet<&String> = expected.filter(|name| !is_member(name)).collect();
        let configured = peers.iter().filter(|v| v.observation().is_none_or(may_be_counted_in_view)).count();
        let alive = configured + unconfigured.len();
        let (size, arbitrators) = (self.data_member_count as usize, self.arbitrator_count as usize);
        // Assume that the arbitrators in the view are alive. In the rare case that one crashed too, the component loses
        // quorum anyway and the join fails.
        (2 * (alive + arbitrators) <= size + arbitrators)
            .then(|| QuorumAtRisk { members: self.members.clone(), counted_members: self.data_member_count })
    }
}

/// Returns true if this member's process may be in Galera's current view. A position recovery run is not, and a server
/// that has just started enters only after the next view change.
fn may_be_counted_in_view(observation: &Observation) -> bool {
    let is_offline_run = observation.process.as_ref().is_some_and(|p| p.is_offline_run);
    let just_started = observation.is_server_starting()
        && observation
            .process_uptime_secs
            .is_some_and(|seconds| seconds < (SUSPECT_TIMEOUT + VIEW_AGREEMENT_TIME).as_secs());
    observation.is_running_and_not_inconsistent() && !is_offline_run && !just_started
}

/// A primary component that will lose quorum once Galera notices which members are down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumAtRisk {
    /// Names of the members that still report the component as Primary.
    pub members: Vec<String>,
    /// Number of data members in their current view.
    pub counted_members: u32,
}

impl fmt::Display for QuorumAtRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} still counts {} members, but most of them are down: quorum will be lost once Galera notices",
            format_names(&self.members),
            self.counted_members
        )
    }
}

/// The primary components found among the reachable members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrimaryComponents {
    None,
    One(PrimaryComponent),
    /// Split brain: two or more primary components with no member in common.
    Split(Vec<PrimaryComponent>),
}

/// Groups the members that report Primary into components.
///
/// Two members are in the same component if their `wsrep_incoming_addresses` overlap. Equal state UUIDs prove nothing,
/// because both sides of a double bootstrap share one.
pub fn find_primary_components<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> PrimaryComponents {
    let primary_members = observations.into_iter().filter(|o| o.wsrep.as_ref().is_some_and(WsrepStatus::is_primary));
    // A server with wsrep_on = OFF stays a member but lists no addresses, so it would look like a separate component.
    let (on, off): (Vec<_>, Vec<_>) = primary_members.partition(|o| o.wsrep.as_ref().is_some_and(|w| w.wsrep_on));
    let mut primaries: Vec<PrimaryComponent> =
        group_by_component(if on.is_empty() { off } else { on }).into_iter().map(build_primary_component).collect();
    match primaries.len() {
        0 => PrimaryComponents::None,
        1 => primaries.pop().map_or(PrimaryComponents::None, PrimaryComponents::One),
        _ => PrimaryComponents::Split(primaries),
    }
}

/// Groups members whose `wsrep_incoming_addresses` overlap. Skips members without wsrep status.
fn group_by_component<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> Vec<Vec<&'a Observation>> {
    let mut components: Vec<(BTreeSet<&str>, Vec<&Observation>)> = Vec::new();
    for observation in observations {
        let Some(wsrep) = &observation.wsrep else { continue };
        let mut addresses: BTreeSet<&str> =
            wsrep.incoming_addresses.split(',').map(str::trim).filter(|a| !a.is_empty() && *a != "AUTO").collect();
        // Always include the member itself, whatever address Galera shows for it.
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

/// Returns the number of data members and of arbitrators in a component. Prefers statuses whose address list is
/// current, because only that list distinguishes the two.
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
    // A member that was added manually still has the epoch history of its previous component, so prefer the others.
    let explained: Vec<&Observation> =
        members.iter().filter(|o| !o.is_primary_with_unknown_origin()).copied().collect();
    let sources = if explained.iter().any(&has_epochs) { &explained } else { &members };
    let epoch_histories: Vec<EpochHistory> =
        sources.iter().map(|o| o.member_state.epoch_history_with_pending()).collect();
    let history = merge_epoch_histories(&epoch_histories);
    let (data_member_count, arbitrator_count) = count_members_and_arbitrators(wsreps());
    let views_differ = members.iter().any(|o| !members.iter().all(|other| o.is_in_same_view(other)));
    let mut known = epoch_histories.iter().filter(|history| !history.is_empty());
    // Compare epochs by ID, because each member may have recorded its own timestamp for the same epoch.
    let differ = |a: &EpochHistory, b: &EpochHistory| !(a.extends(b) && b.extends(a));
    let histories_differ = known.next().is_some_and(|first| known.any(|history| differ(history, first)));
    let seqnos = || wsreps().filter_map(|w| w.last_committed);
    let applied = members.iter().filter(|o| o.applied_all_delivered).filter_map(|o| o.wsrep.as_ref()?.last_committed);
    let hides_failures = |o: &&Observation| o.disk.read_error.is_some() || o.monitoring.host.is_disk_full();
    let shows_failures = members.len() >= data_member_count as usize && !members.iter().any(hides_failures);
    PrimaryComponent {
        failed_seqnos: shows_failures.then(|| members.iter().flat_map(|o| &o.disk.failed_seqnos).copied().collect()),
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
        unrecorded_member: members.iter().find(|o| has_epochs(o) && o.is_primary_with_unknown_origin()).map(name),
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
                down_member(1, 9).with_configured_cluster_size(4),
                0,
                false,
                "a member that only the peers are configured with may be alive",
            ),
            (started(5), 0, true, "Galera still counts the previous process"),
            (started(6), 0, false, "Galera has installed a new view"),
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

    #[test]
    fn outdated_address_list_does_not_turn_an_arbitrator_into_a_member() {
        let listing = |n, addresses: &str| primary_of_three(n).with_wsrep(|w| w.incoming_addresses = addresses.into());
        let component = build_primary_component(vec![&listing(0, "a:3306,b:3306,"), &listing(1, "a:3306,b:3306")]);
        assert_eq!((component.data_member_count, component.arbitrator_count), (2, 1));
    }

    #[test]
    fn members_are_forked_only_if_both_view_and_history_differ() {
        let (first, later) = (&[(1, 0)][..], &[(1, 0), (2, 5)][..]);
        check_all_rows([(3, later, false), (4, first, false), (4, later, true)], |(view, epochs, expected)| {
            let second = primary_of_three(1).with_member_state(state_with_epochs(epochs));
            let second = second.with_wsrep(|w| w.cluster_conf_id = Some(view));
            let component = build_primary_component(vec![&primary_of_three(0), &second]);
            assert_eq!(!component.forked_members.is_empty(), expected, "{view} {epochs:?}");
        });
    }

    #[test]
    fn failed_write_sets_are_known_only_if_every_member_can_show_them() {
        let member = |n| primary_member(n, 9, &[0, 1]);
        let rows = [
            (Some(member(1).with(|o| o.disk.failed_seqnos = vec![7])), Some([7].into()), "both report"),
            (None, None, "an agent is unreachable"),
            (Some(member(1).with(|o| o.disk.read_error = Some("I/O error".into()))), None, "a disk is unreadable"),
            (Some(member(1).with(|o| o.monitoring.host.needs_reserve = true)), None, "a disk is full"),
        ];
        check_all_rows(rows, |(second, expected, case)| {
            let first = member(0);
            let component = build_primary_component([&first].into_iter().chain(&second).collect());
            assert_eq!(component.failed_seqnos, expected, "{case}");
        });
    }
}
