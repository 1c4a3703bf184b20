//! How did the primary component that a member is in come about? By what it did, not by one option of a command line:
//! a component that nobody of it can explain was begun by hand.

use std::fmt;

use super::primary_component::{
    PrimaryComponent, PrimaryComponents, count_members_and_arbitrators, find_primary_components,
};
use crate::state::MemberId;
use crate::types::epoch::{EpochHistory, merge_epoch_histories};
use crate::types::observation::Observation;

/// Where a component came from, as one member of it finds by asking the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrimaryOrigin {
    /// This member knows, and this is what the others remember besides.
    KnownLocally(EpochHistory),
    /// This member does not, and the others do: it was put among them by somebody's hand.
    KnownToPeers(EpochHistory),
    /// Nobody in it does: somebody began it, as this shows; this member records it.
    ManualBootstrap(ManualBootstrapSign),
    /// That cannot be told yet, and why.
    Unknown(OriginUnknown),
}

/// What shows that somebody began a component by hand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ManualBootstrapSign {
    /// It was made primary with `pc.bootstrap`.
    PcBootstrap,
    /// It runs with `--wsrep-new-cluster`.
    NewClusterFlag,
    /// It left its group and began another one (`wsrep_cluster_address`).
    ClusterAddressChanged,
    /// It runs in a component of its own, which grew out of none that is remembered.
    UnexplainedComponent,
}

impl fmt::Display for ManualBootstrapSign {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ManualBootstrapSign::PcBootstrap => "made primary with pc.bootstrap",
            ManualBootstrapSign::NewClusterFlag => "found running with --wsrep-new-cluster",
            ManualBootstrapSign::ClusterAddressChanged => {
                "it left its group and began another one (wsrep_cluster_address)"
            }
            ManualBootstrapSign::UnexplainedComponent => {
                "found running in a component of its own, which grew out of none that is remembered"
            }
        })
    }
}

/// Why it cannot be told yet how a component came about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OriginUnknown {
    /// This member is in no primary component any more.
    NoPrimary,
    /// The others remember different pasts.
    ForkedHistory,
    /// This member does not know, and not all members of it are seen to tell.
    NotAllReachable,
    /// It was begun by hand, and the member that represents it has not recorded that.
    NotYetRecorded,
}

impl fmt::Display for OriginUnknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            OriginUnknown::NoPrimary => "this member is in no primary component any more",
            OriginUnknown::ForkedHistory => "the others remember different lineages of this cluster",
            OriginUnknown::NotAllReachable => {
                "this member does not know how its component came about, and not all members of it are reachable to \
                 tell"
            }
            OriginUnknown::NotYetRecorded => {
                "this component was bootstrapped by hand, and the member that represents it has not recorded that"
            }
        })
    }
}

/// The primary component that this member is in, of all that are seen, by the members that it and the others list.
fn own_component(own_name: &str, observations: &[&Observation]) -> Option<PrimaryComponent> {
    let is_mine = |p: &PrimaryComponent| p.members.iter().any(|m| m == own_name);
    match find_primary_components(observations.iter().copied()) {
        PrimaryComponents::None => None,
        PrimaryComponents::One(primary) => Some(primary).filter(is_mine),
        PrimaryComponents::Split(sides) => sides.into_iter().find(is_mine),
    }
}

/// The member `me`, and those that are in the very view that it is in. For some seconds members that were cut off go on
/// to report the view before, which has this one among them: what they remember is of another component by then.
fn members_in_same_view<'a>(
    own_name: &str,
    observations: &[&'a Observation],
) -> Option<(&'a Observation, Vec<&'a Observation>)> {
    let own = observations.iter().find(|o| o.member.name == own_name).copied()?;
    own.wsrep.as_ref().filter(|w| w.is_primary())?;
    let same_view = |o: &&&Observation| o.wsrep.as_ref().is_some_and(|w| w.is_primary()) && o.is_in_same_view(own);
    Some((own, observations.iter().filter(|o| o.member.name != own_name).filter(same_view).copied().collect()))
}

/// Asks for the member `me`, which is one of those that are seen.
pub fn determine_primary_origin(own_name: &str, observations: &[&Observation]) -> PrimaryOrigin {
    let Some((own, others)) = members_in_same_view(own_name, observations) else {
        return PrimaryOrigin::Unknown(OriginUnknown::NoPrimary);
    };
    let in_component = || others.iter().chain([&own]);
    let histories: Vec<EpochHistory> = others
        .iter()
        .filter(|o| !o.is_in_unrecorded_component())
        .map(|o| o.member_state.epoch_history_with_pending())
        .filter(|history| !history.is_empty())
        .collect();
    let Ok(peer_epochs) = merge_epoch_histories(&histories) else {
        return PrimaryOrigin::Unknown(OriginUnknown::ForkedHistory);
    };
    let no_epochs_known = in_component().all(|o| o.member_state.epoch_history_with_pending().is_empty());
    // A cluster that ran before this release looked after it has no past that anybody wrote down.
    if !own.is_in_unrecorded_component() || no_epochs_known {
        return PrimaryOrigin::KnownLocally(peer_epochs);
    }
    if !peer_epochs.is_empty() {
        return PrimaryOrigin::KnownToPeers(peer_epochs);
    }
    let (size, _) = count_members_and_arbitrators(in_component().filter_map(|o| o.wsrep.as_ref()));
    let size = usize::try_from(size).unwrap_or(usize::MAX);
    if in_component().count() < size {
        return PrimaryOrigin::Unknown(OriginUnknown::NotAllReachable);
    }
    // One records it, the others take it from there.
    let view = own.disk.saved_view.content();
    if size > 1 && !view.is_some_and(|v| v.is_own_member_representative()) {
        return PrimaryOrigin::Unknown(OriginUnknown::NotYetRecorded);
    }
    PrimaryOrigin::ManualBootstrap(manual_bootstrap_sign(own))
}

/// What shows that it was begun by hand.
fn manual_bootstrap_sign(own: &Observation) -> ManualBootstrapSign {
    let started_here = own.process.as_ref().is_some_and(|p| own.member_state.supervisor_started(p));
    let promoted = own.disk.saved_view.content().is_some_and(|v| v.bootstrap);
    match &own.process {
        _ if promoted => ManualBootstrapSign::PcBootstrap,
        Some(process) if process.has_new_cluster_flag => ManualBootstrapSign::NewClusterFlag,
        Some(_) if started_here => ManualBootstrapSign::ClusterAddressChanged,
        _ => ManualBootstrapSign::UnexplainedComponent,
    }
}

/// Who is in this member's component, as far as they are seen, or was a moment ago: whoever was with it once must not
/// pass for one that never was.
pub fn component_member_ids(own_name: &str, observations: &[&Observation]) -> Vec<MemberId> {
    let listed = own_component(own_name, observations).map(|p| p.members).unwrap_or_default();
    let same_view = members_in_same_view(own_name, observations).map(|(_, others)| others).unwrap_or_default();
    let is_in_component =
        |o: &&&Observation| listed.contains(&o.member.name) || same_view.iter().any(|s| s.member == o.member);
    let in_component = observations.iter().filter(is_in_component);
    in_component.map(|o| MemberId { name: o.member.name.clone(), instance_id: o.member.id.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;
    use crate::types::datadir::FileState;
    use crate::types::process::ProcessId;

    fn label(origin: &PrimaryOrigin) -> String {
        match origin {
            PrimaryOrigin::KnownLocally(peer_epochs) => format!("explained, {}", peer_epochs.epochs().len()),
            PrimaryOrigin::KnownToPeers(peer_epochs) => format!("theirs, {}", peer_epochs.epochs().len()),
            PrimaryOrigin::ManualBootstrap(sign) => format!("by hand: {sign}"),
            PrimaryOrigin::Unknown(reason) => format!("unknown: {reason}"),
        }
    }

    #[test]
    // T2, T18, A6, A8: a beginning is known by what it did.
    // Covers: T2, T18, A6, A8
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
            (first_epoch(0, &[0, 1]), vec![second_epoch(1, &[0, 1])], "explained, 2", "an ordinary member"),
            (first_epoch(0, &[0]), vec![], "explained, 0", "alone, and it knows why"),
            (no_epochs(0, &[0, 1]), vec![no_epochs(1, &[0, 1])], "explained, 0", "new to all of this"),
            (no_epochs(0, &[0]).in_unrecorded_component(), vec![], "explained, 0", "new to all of this, and alone"),
            (unrecorded(0, &[0]), vec![], "by hand: found running in a component", "T2: begun with an empty address"),
            (unrecorded(0, &[0]), vec![second_epoch(1, &[1])], "by hand: found", "T2: beside another one"),
            (
                unrecorded(0, &[0]).with(|o| o.process.iter_mut().for_each(|p| p.has_new_cluster_flag = true)),
                vec![],
                "by hand: found running with --wsrep-new-cluster",
                "T18: begun with the option",
            ),
            (
                unrecorded(0, &[0]).with(|o| o.member_state.set_started_process(ProcessId { pid: 9, start_ticks: 1 })),
                vec![],
                "by hand: it left its group",
                "T2: told another address while it ran",
            ),
            (unrecorded(0, &[0, 1]), vec![second_epoch(1, &[0, 1])], "theirs, 2", "A8: put among the others by hand"),
            (unrecorded(0, &[0, 1]), vec![], "unknown: this member does not know", "the other's agent is not seen"),
            (
                unrecorded(0, &[0, 1]).with_saved_view(saved_view(0, 3, &[0, 1])),
                vec![unrecorded(1, &[0, 1])],
                "by hand: found",
                "all by hand: it represents the view",
            ),
            (
                unrecorded(1, &[0, 1]).with_saved_view(saved_view(1, 3, &[0, 1])),
                vec![unrecorded(0, &[0, 1])],
                "unknown: this component was bootstrapped by hand",
                "all by hand: the other one records it",
            ),
            (promoted(first_epoch(0, &[0]), 0, &[0]), vec![], "by hand: made primary with pc.bootstrap", "promoted"),
            (
                promoted(first_epoch(2, &[2]), 2, &[2]),
                vec![second_epoch(0, &[0, 1, 2]), second_epoch(1, &[0, 1, 2])],
                "by hand: made primary with pc.bootstrap",
                "A6: promoted before the others have noticed that it is cut off",
            ),
            (
                first_epoch(0, &[0, 1, 2]),
                vec![first_epoch(1, &[0, 1, 2]), second_epoch(2, &[2])],
                "explained, 1",
                "nor is what that one remembers any past of theirs",
            ),
            (
                promoted(first_epoch(1, &[0, 1]), 1, &[0, 1]),
                vec![promoted(first_epoch(0, &[0, 1]), 0, &[0, 1])],
                "unknown: this component was bootstrapped by hand",
                "A6: whoever is in it knows that nobody told of it",
            ),
        ];
        check_all_rows(rows, |(own, others, expected, case)| {
            let own_name = own.member.name.clone();
            let observations: Vec<&Observation> = others.iter().chain([&own]).collect();
            let actual = label(&determine_primary_origin(&own_name, &observations));
            assert!(actual.starts_with(expected), "{case}: {actual}");
        });
    }

    #[test]
    // One view by the file that Galera writes of it, while SQL of both still lists the view before.
    fn component_members_exclude_other_components() {
        let in_view =
            |n, members: &[u32], seq| primary_member(n, 50, members).with_saved_view(saved_view(n, seq, members));
        let late = |n: u32| in_view(n, &[n], 9).with_saved_view(saved_view(n, 9, &[0, 1]));
        let (a, b, c) = (late(0), late(1), in_view(2, &[2], 5));
        for (own_name, expected) in [("mysql/0", vec!["mysql/0", "mysql/1"]), ("mysql/2", vec!["mysql/2"])] {
            let actual = component_member_ids(own_name, &[&a, &b, &c]);
            let names: Vec<&str> = actual.iter().map(|member_id| member_id.name.as_str()).collect();
            assert_eq!(names, expected, "{own_name}");
        }
    }
}
