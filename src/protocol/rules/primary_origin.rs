//! Determines how a member's primary component was formed, in order to detect and record manual bootstraps.
//!
//! There are several ways to bootstrap Galera manually, so no single command-line option is a reliable sign. Instead, a
//! component counts as manually bootstrapped if none of its members has a record of its origin. Exactly one member then
//! records the new epoch, so that the epoch history does not fork.

use super::primary_component::{
    PrimaryComponent, PrimaryComponents, count_members_and_arbitrators, find_primary_components,
};
use crate::state::MemberNameAndInstanceId;
use crate::types::epoch::{EpochHistory, merge_epoch_histories};
use crate::types::observation::Observation;

/// The origin of a member's primary component, as determined by polling its peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrimaryOrigin {
    /// This member knows the component's origin. Holds the merged epoch history of its peers.
    KnownLocally(EpochHistory),
    /// Only the peers know the component's origin, so this member was added manually. Holds their epoch history.
    KnownToPeers(EpochHistory),
    /// No member knows the component's origin, so it was bootstrapped manually. This member must record the epoch.
    ManualBootstrap(ManualBootstrapSign),
    Unknown(OriginUnknownReason),
}

/// The evidence that a primary component was bootstrapped manually.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
pub enum ManualBootstrapSign {
    #[displaydoc("made primary with pc.bootstrap")]
    PcBootstrap,
    /// `mariadbd` is running with `--wsrep-new-cluster`.
    #[displaydoc("found running with --wsrep-new-cluster")]
    NewClusterFlag,
    /// `wsrep_cluster_address` was changed at runtime, so the server left its group and started a new one.
    #[displaydoc("it left its group and started a new one (wsrep_cluster_address)")]
    ClusterAddressChanged,
    /// The server is in a component that descends from no recorded view, and there is no more specific sign.
    #[displaydoc("found running in a component of its own, which descends from no recorded view")]
    UnexplainedComponent,
}

/// Reason why the origin of a primary component cannot be determined yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
pub enum OriginUnknownReason {
    #[displaydoc("this member is no longer in a primary component")]
    NoPrimary,
    /// The peers have conflicting epoch histories.
    #[displaydoc("the other members have conflicting epoch histories")]
    ForkedHistory,
    /// This member does not know the origin, and an unreachable member of the component might.
    #[displaydoc("this member does not know how its component was formed, and not all of its members are reachable")]
    NotAllReachable,
    /// The component was bootstrapped manually, and the view's representative has not recorded the epoch yet.
    #[displaydoc("this component was bootstrapped manually, and its representative has not recorded the epoch yet")]
    NotYetRecorded,
}

/// Returns the primary component that contains the member `own_name`, if any.
fn own_component(own_name: &str, observations: &[&Observation]) -> Option<PrimaryComponent> {
    let is_mine = |p: &PrimaryComponent| p.members.iter().any(|m| m == own_name);
    match find_primary_components(observations.iter().copied()) {
        PrimaryComponents::None => None,
        PrimaryComponents::One(primary) => Some(primary).filter(is_mine),
        PrimaryComponents::Split(sides) => sides.into_iter().find(is_mine),
    }
}

/// Returns the observation of `own_name` and those of the other members in exactly the same primary view.
///
/// Overlapping views are not enough: partitioned members keep reporting the old view for a few seconds, although their
/// epoch history now belongs to another component.
fn members_in_same_view<'a>(
    own_name: &str,
    observations: &[&'a Observation],
) -> Option<(&'a Observation, Vec<&'a Observation>)> {
    let own = observations.iter().find(|o| o.member.name == own_name).copied()?;
    own.wsrep.as_ref().filter(|w| w.is_primary())?;
    let same_view = |o: &&&Observation| o.wsrep.as_ref().is_some_and(|w| w.is_primary()) && o.is_in_same_view(own);
    Some((own, observations.iter().filter(|o| o.member.name != own_name).filter(same_view).copied().collect()))
}

/// Determines the origin of the primary component of `own_name`. `observations` must include that member's own.
pub fn determine_primary_origin(own_name: &str, observations: &[&Observation]) -> PrimaryOrigin {
    let Some((own, others)) = members_in_same_view(own_name, observations) else {
        return PrimaryOrigin::Unknown(OriginUnknownReason::NoPrimary);
    };
    let in_component = || others.iter().chain([&own]);
    let histories: Vec<EpochHistory> = others
        .iter()
        .filter(|o| !o.is_primary_with_unknown_origin())
        .map(|o| o.member_state.epoch_history_with_pending())
        .filter(|history| !history.is_empty())
        .collect();
    let Ok(peer_epochs) = merge_epoch_histories(&histories) else {
        return PrimaryOrigin::Unknown(OriginUnknownReason::ForkedHistory);
    };
    let no_epochs_known = in_component().all(|o| o.member_state.epoch_history_with_pending().is_empty());
    // A cluster that predates this release has no epoch history at all, which is not a manual bootstrap.
    if !own.is_primary_with_unknown_origin() || no_epochs_known {
        return PrimaryOrigin::KnownLocally(peer_epochs);
    }
    if !peer_epochs.is_empty() {
        return PrimaryOrigin::KnownToPeers(peer_epochs);
    }
    let (size, _) = count_members_and_arbitrators(in_component().filter_map(|o| o.wsrep.as_ref()));
    let size = usize::try_from(size).unwrap_or(usize::MAX);
    if in_component().count() < size {
        return PrimaryOrigin::Unknown(OriginUnknownReason::NotAllReachable);
    }
    // Only the view's representative records the epoch. The other members copy it from there.
    let view = own.disk.saved_view.content();
    if size > 1 && !view.is_some_and(|v| v.is_local_member_view_representative()) {
        return PrimaryOrigin::Unknown(OriginUnknownReason::NotYetRecorded);
    }
    PrimaryOrigin::ManualBootstrap(manual_bootstrap_sign(own))
}

/// Returns the most specific evidence of how the member was bootstrapped manually.
fn manual_bootstrap_sign(own: &Observation) -> ManualBootstrapSign {
    let started_here = own.process.as_ref().is_some_and(|p| own.member_state.is_started_by_supervisor(p));
    let promoted = own.disk.saved_view.content().is_some_and(|v| v.bootstrap);
    match &own.process {
        _ if promoted => ManualBootstrapSign::PcBootstrap,
        Some(process) if process.has_new_cluster_flag => ManualBootstrapSign::NewClusterFlag,
        Some(_) if started_here => ManualBootstrapSign::ClusterAddressChanged,
        _ => ManualBootstrapSign::UnexplainedComponent,
    }
}

/// Returns the reachable members that are, or just were, in the component of `own_name`. Errs on the side of inclusion,
/// because a former member must not be mistaken for one that never joined.
pub fn bosh_identities_in_own_component(own_name: &str, observations: &[&Observation]) -> Vec<MemberNameAndInstanceId> {
    let listed = own_component(own_name, observations).map(|p| p.members).unwrap_or_default();
    let same_view = members_in_same_view(own_name, observations).map(|(_, others)| others).unwrap_or_default();
    let is_in_component =
        |o: &&&Observation| listed.contains(&o.member.name) || same_view.iter().any(|s| s.member == o.member);
    let in_component = observations.iter().filter(is_in_component);
    in_component
        .map(|o| MemberNameAndInstanceId { name: o.member.name.clone(), instance_id: o.member.id.clone() })
        .collect()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;
    use crate::types::datadir::FileState;
    use crate::types::server_process::ProcessId;

    fn label(origin: &PrimaryOrigin) -> String {
        match origin {
            PrimaryOrigin::KnownLocally(peer_epochs) => format!("known locally, {}", peer_epochs.epochs().len()),
            PrimaryOrigin::KnownToPeers(peer_epochs) => format!("known to peers, {}", peer_epochs.epochs().len()),
            PrimaryOrigin::ManualBootstrap(sign) => format!("manual: {sign}"),
            PrimaryOrigin::Unknown(reason) => format!("unknown: {reason}"),
        }
    }

    // Covers: T2, T18, A6, A8
    #[test]
    fn origin_distinguishes_recorded_and_manual_bootstraps() {
        let first_epoch =
            |n, members: &[u32]| primary_member(n, 50, members).with_member_state(state_with_epochs(&[(1, 0)]));
        let second_epoch = |n, members: &[u32]| {
            primary_member(n, 50, members).with_member_state(state_with_epochs(&[(1, 0), (2, 20)]))
        };
        let no_epochs = |n, members: &[u32]| primary_member(n, 50, members).with_member_state(Default::default());
        let unrecorded = |n, members: &[u32]| first_epoch(n, members).in_unrecorded_component();
        let promoted = |o: Observation, n, members: &[u32]| {
            o.with_saved_view(saved_view(n, 9, members)).with(|o| {
                if let FileState::Present(view) = &mut o.disk.saved_view {
                    view.bootstrap = true;
                }
            })
        };
        let rows = [
            (first_epoch(0, &[0, 1]), vec![second_epoch(1, &[0, 1])], "known locally, 2", "an ordinary member"),
            (first_epoch(0, &[0]), vec![], "known locally, 0", "alone, with a known origin"),
            (no_epochs(0, &[0, 1]), vec![no_epochs(1, &[0, 1])], "known locally, 0", "new to this release"),
            (
                no_epochs(0, &[0]).in_unrecorded_component(),
                vec![],
                "known locally, 0",
                "new to this release, and alone",
            ),
            (
                unrecorded(0, &[0]),
                vec![],
                "manual: found running in a component",
                "T2: started with an empty cluster address",
            ),
            (unrecorded(0, &[0]), vec![second_epoch(1, &[1])], "manual: found", "T2: next to another component"),
            (
                unrecorded(0, &[0]).with(|o| o.process.iter_mut().for_each(|p| p.has_new_cluster_flag = true)),
                vec![],
                "manual: found running with --wsrep-new-cluster",
                "T18: started with --wsrep-new-cluster",
            ),
            (
                unrecorded(0, &[0]).with(|o| o.member_state.set_started_process(ProcessId { pid: 9, start_ticks: 1 })),
                vec![],
                "manual: it left its group",
                "T2: cluster address changed at runtime",
            ),
            (
                unrecorded(0, &[0, 1]),
                vec![second_epoch(1, &[0, 1])],
                "known to peers, 2",
                "A8: added to the cluster manually",
            ),
            (unrecorded(0, &[0, 1]), vec![], "unknown: this member does not know", "the peer's agent is unreachable"),
            (
                unrecorded(0, &[0, 1]).with_saved_view(saved_view(0, 3, &[0, 1])),
                vec![unrecorded(1, &[0, 1])],
                "manual: found",
                "all started manually: this member is the representative",
            ),
            (
                unrecorded(1, &[0, 1]).with_saved_view(saved_view(1, 3, &[0, 1])),
                vec![unrecorded(0, &[0, 1])],
                "unknown: this component was bootstrapped manually",
                "all started manually: the peer records the epoch",
            ),
            (promoted(first_epoch(0, &[0]), 0, &[0]), vec![], "manual: made primary with pc.bootstrap", "promoted"),
            (
                promoted(first_epoch(2, &[2]), 2, &[2]),
                vec![second_epoch(0, &[0, 1, 2]), second_epoch(1, &[0, 1, 2])],
                "manual: made primary with pc.bootstrap",
                "A6: promoted before the others noticed the partition",
            ),
            (
                first_epoch(0, &[0, 1, 2]),
                vec![first_epoch(1, &[0, 1, 2]), second_epoch(2, &[2])],
                "known locally, 1",
                "the others ignore the promoted member's epoch history",
            ),
            (
                promoted(first_epoch(1, &[0, 1]), 1, &[0, 1]),
                vec![promoted(first_epoch(0, &[0, 1]), 0, &[0, 1])],
                "unknown: this component was bootstrapped manually",
                "A6: every member of a promoted view detects the unannounced bootstrap",
            ),
        ];
        check_all_rows(rows, |(own, others, expected, case)| {
            let own_name = own.member.name.clone();
            let observations: Vec<&Observation> = others.iter().chain([&own]).collect();
            let actual = label(&determine_primary_origin(&own_name, &observations));
            assert!(actual.starts_with(expected), "{case}: {actual}");
        });
    }

    // Two members share a view according to gvwstate.dat, while SQL on both still lists the previous view.
    #[test]
    fn component_members_exclude_other_components() {
        let in_view =
            |n, members: &[u32], seq| primary_member(n, 50, members).with_saved_view(saved_view(n, seq, members));
        let late = |n: u32| in_view(n, &[n], 9).with_saved_view(saved_view(n, 9, &[0, 1]));
        let (a, b, c) = (late(0), late(1), in_view(2, &[2], 5));
        for (own_name, expected) in [("mysql/0", vec!["mysql/0", "mysql/1"]), ("mysql/2", vec!["mysql/2"])] {
            let actual = bosh_identities_in_own_component(own_name, &[&a, &b, &c]);
            let names: Vec<&str> = actual.iter().map(|member_id| member_id.name.as_str()).collect();
            assert_eq!(names, expected, "{own_name}");
        }
    }
}
