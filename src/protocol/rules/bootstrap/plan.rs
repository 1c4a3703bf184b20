//! What brings a cluster back that has no primary component, given what is seen: the same answer for the
//! members themselves, the errand, and whoever only asks. Cheapest first.

use std::fmt;

use super::evidence::{BootstrapEvidence, FenceCheck};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, find_proof};
use crate::format::format_names;
use crate::maintenance::{ClusterMaintenance, check_start_allowed};
use crate::rules::pc_recovery::pc_recovery_members;
use crate::rules::primary_component::{PrimaryComponent, PrimaryComponents, QuorumAtRisk, find_primary_components};
use crate::types::member::ClusterTopology;
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};
use crate::types::position_status::PositionStatus;

/// So many seconds Galera's view must have been the same before several live members count as left without
/// quorum: longer than `evs.inactive_timeout` (Q15), and Galera merges what can be merged within 10 s by itself.
/// A survivor alone has nobody to merge with.
pub const STABLE_VIEW_SECS: u64 = 20;

/// What brings the cluster back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BootstrapPlan {
    /// All expected members are Synced in one primary component.
    Healthy(PrimaryComponent),
    /// A primary component exists: nothing is bootstrapped.
    PrimaryExists {
        /// The component.
        primary: PrimaryComponent,
        /// The members that are not Synced in it.
        unsynced_members: Vec<String>,
    },
    /// Something is under way that ends by itself.
    Wait(BootstrapWaitReason),
    /// This member may become primary, and the others join it.
    Bootstrap(BootstrapProof),
    /// Not by itself: it would not be safe, or cannot be known to be safe.
    Refuse(BootstrapRefused),
}

/// What ends by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BootstrapWaitReason {
    /// A primary component is about to lose its quorum.
    QuorumAtRisk(QuorumAtRisk),
    /// These report one primary component, and remember different incarnations: it is two by now, of which one has not
    /// noticed.
    ForkedHistory(Vec<String>),
    /// These restore their saved view together.
    PcRecovery(Vec<String>),
    /// Members are busy.
    MembersBusy(Vec<BusyMember>),
}

impl fmt::Display for BootstrapWaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BootstrapWaitReason::QuorumAtRisk(at_risk) => at_risk.fmt(f),
            BootstrapWaitReason::ForkedHistory(members) => {
                write!(f, "{} report one primary component, and remember different incarnations", format_names(members))
            }
            BootstrapWaitReason::PcRecovery(members) => {
                write!(f, "{} restore their saved view together", format_names(members))
            }
            BootstrapWaitReason::MembersBusy(all) => {
                let all: Vec<String> = all.iter().map(BusyMember::to_string).collect();
                f.write_str(&all.join("; "))
            }
        }
    }
}

/// What a member is at, where that ends by itself within a bound.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BusyMember {
    /// Its position was not found, and is looked for again.
    RetryingPositionRecovery(String, PositionStatus),
    /// Its supervisor is at this.
    SupervisorBusy(String, String),
    /// Its server serves or served, and its SQL does not answer: it may be primary.
    Unresponsive(String),
    /// It lost its quorum less than [`STABLE_VIEW_SECS`] ago, and Galera may merge by itself.
    RecentlyLostQuorum(String),
}

impl fmt::Display for BusyMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BusyMember::RetryingPositionRecovery(name, position) => {
                write!(f, "the position of {name} was not found, and is looked for again: {position}")
            }
            BusyMember::SupervisorBusy(name, operation) => write!(f, "{name}: {operation}"),
            BusyMember::Unresponsive(name) => {
                write!(f, "mariadbd of {name} serves or served, and its SQL does not answer: it may be primary")
            }
            BusyMember::RecentlyLostQuorum(name) => {
                write!(
                    f,
                    "{name} lost its quorum less than {STABLE_VIEW_SECS} s ago, and Galera may merge automatically"
                )
            }
        }
    }
}

/// Decides. `views` has all expected members, the one that asks included.
pub fn plan_bootstrap(cluster: &ClusterTopology, peers: &[PeerStatus]) -> BootstrapPlan {
    let observations = || peers.iter().filter_map(PeerStatus::observation);
    match find_primary_components(observations()) {
        PrimaryComponents::Split(sides) => {
            return BootstrapPlan::Refuse(BootstrapRefused::SplitBrain(sides.into_iter().map(|p| p.members).collect()));
        }
        PrimaryComponents::One(primary) => {
            if let Some(at_risk) = primary.quorum_at_risk(peers, |name| cluster.member(name).is_some()) {
                return BootstrapPlan::Wait(BootstrapWaitReason::QuorumAtRisk(at_risk));
            }
            // Or in two, of which one has not noticed yet.
            if primary.is_view_changing && !primary.forked_members.is_empty() {
                return BootstrapPlan::Wait(BootstrapWaitReason::ForkedHistory(primary.forked_members));
            }
            let names = peers.iter().map(|v| &v.member.name);
            let unsynced: Vec<String> = names.filter(|name| !primary.synced_members.contains(name)).cloned().collect();
            let complete = unsynced.is_empty()
                && usize::try_from(primary.data_member_count).is_ok_and(|n| n == cluster.members.len());
            return if complete {
                BootstrapPlan::Healthy(primary)
            } else {
                BootstrapPlan::PrimaryExists { primary, unsynced_members: unsynced }
            };
        }
        PrimaryComponents::None => {}
    }
    if let Some(members) = pc_recovery_members(peers).filter(|members| !is_pc_recovery_stuck(peers, members)) {
        return BootstrapPlan::Wait(BootstrapWaitReason::PcRecovery(members));
    }
    let is_sole_survivor = observations().filter(|o| o.is_non_primary()).count() == 1;
    let busy: Vec<BusyMember> = observations().filter_map(|o| busy_reason(o, is_sole_survivor)).collect();
    if !busy.is_empty() {
        return BootstrapPlan::Wait(BootstrapWaitReason::MembersBusy(busy));
    }
    match find_proof(&BootstrapEvidence::new(cluster, peers, FenceCheck::AssumeFenced)) {
        Ok(proof) => BootstrapPlan::Bootstrap(proof),
        Err(refusal) => BootstrapPlan::Refuse(refusal),
    }
}

/// Whether the members of a saved view have been together without quorum for so long that Galera will not restore it:
/// an arbitrator was in that view too, say, and is another one by now.
fn is_pc_recovery_stuck(peers: &[PeerStatus], members: &[String]) -> bool {
    let observation_of =
        |name: &String| peers.iter().find(|v| v.member.name == *name).and_then(PeerStatus::observation);
    members.iter().all(|name| {
        observation_of(name).is_some_and(|o| {
            let seconds = o.supervisor.status().and_then(|s| s.view_age_secs);
            o.is_non_primary() && seconds.is_some_and(|s| s >= STABLE_VIEW_SECS)
        })
    })
}

/// What this member is at, where that ends by itself within a bound.
fn busy_reason(observation: &Observation, is_sole_survivor: bool) -> Option<BusyMember> {
    let supervisor = observation.supervisor.status()?;
    let name = || observation.member.name.clone();
    if observation.retries_position_recovery_soon() {
        return Some(BusyMember::RetryingPositionRecovery(name(), observation.position_status.clone()));
    }
    match supervisor.phase {
        SupervisorPhase::RecoveringPosition if observation.is_position_recovery_stuck() => None,
        SupervisorPhase::Preparing
        | SupervisorPhase::RecoveringPosition
        | SupervisorPhase::Starting
        | SupervisorPhase::Stopping => Some(BusyMember::SupervisorBusy(name(), supervisor.detail.clone())),
        SupervisorPhase::Serving if observation.wsrep.is_none() => Some(BusyMember::Unresponsive(name())),
        SupervisorPhase::Serving
            if !is_sole_survivor && supervisor.view_age_secs.is_none_or(|s| s < STABLE_VIEW_SECS) =>
        {
            Some(BusyMember::RecentlyLostQuorum(name()))
        }
        SupervisorPhase::Serving | SupervisorPhase::Waiting | SupervisorPhase::Fenced => None,
    }
}

/// The members that are on their way into an existing primary component: their supervisors run, nobody
/// holds them, and neither their data nor maintenance forbids their join.
pub fn expected_joiners(cluster: &ClusterTopology, peers: &[PeerStatus]) -> Vec<String> {
    let BootstrapPlan::PrimaryExists { unsynced_members: unsynced, .. } = plan_bootstrap(cluster, peers) else {
        return Vec::new();
    };
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let joining = |name: &String| {
        let observation = peers.iter().find(|v| v.member.name == *name)?.observation()?;
        let supervisor = observation.supervisor.status()?;
        let may_run = observation.process.is_some() || check_start_allowed(observation, &maintenance).is_ok();
        (supervisor.fence.is_none() && supervisor.join_refusal.is_none() && may_run).then_some(())
    };
    unsynced.into_iter().filter(|name| joining(name).is_some()).collect()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

    use super::*;
    use crate::fixtures::*;
    use crate::types::position_status::UnknownPositionReason;

    fn label(plan: BootstrapPlan) -> String {
        match plan {
            BootstrapPlan::Healthy(_) => "healthy".into(),
            BootstrapPlan::PrimaryExists { unsynced_members: unsynced, .. } => {
                format!("primary, out: {}", unsynced.join(" "))
            }
            BootstrapPlan::Wait(reason) => format!("under way: {reason}"),
            BootstrapPlan::Refuse(refusal) => refusal.to_string(),
            BootstrapPlan::Bootstrap(proof) => format!("begin {} ({:?})", proof.member(), proof.method()),
        }
    }

    // Covers: S1, S3, S11, S17, H6, H11
    #[test]
    fn plan_chooses_cheapest_safe_way_to_a_primary_component() {
        let three = |n| primary_member(n, 9, &[0, 1, 2]);
        let pair = |n| primary_member(n, 9, &[0, 1]);
        let recovery_stuck =
            |n| down_member(n, 9).with_recovery_failures(4).with_phase(SupervisorPhase::RecoveringPosition);
        let recovering = |n| {
            down_member(n, 9)
                .with_unknown_position(UnknownPositionReason::NotRecoveredYet)
                .with_phase(SupervisorPhase::RecoveringPosition)
        };
        let saved = |n| down_member(n, 9).with_saved_view(saved_view(n, 6, &[0, 1]));
        let alive = |n, seconds| {
            let o = primary_member(n, 9, &[n])
                .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized);
            o.with_phase(SupervisorPhase::Serving).with_view_age(seconds)
        };
        let two = |n, seconds| {
            let o = primary_member(n, 9, &[1, 2])
                .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized);
            o.with_phase(SupervisorPhase::Serving).with_view_age(seconds)
        };
        let all_non_primary = |seconds| -> Vec<PeerStatus> {
            let member_in_view = |n| {
                let o = three(n)
                    .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)
                    .with_saved_view(saved_view(n, 6, &[0, 1, 2]));
                reachable(o.with_phase(SupervisorPhase::Serving).with_view_age(seconds))
            };
            vec![member_in_view(0), member_in_view(1), member_in_view(2)]
        };
        let rows = [
            (all_non_primary(5), "under way: mysql/0, mysql/1, mysql/2 restore", "Galera merges the members of a view"),
            (all_non_primary(20), "begin mysql/0 (Promote)", "and where it does not, nobody waits for ever"),
            (
                vec![
                    reachable(alive(0, 20).with_saved_view(saved_view(0, 6, &[0, 1]))),
                    reachable(saved(1)),
                    reachable(down_member(2, 9)),
                ],
                "under way: mysql/0, mysql/1 restore",
                "one lives, and the other one comes back",
            ),
            (
                vec![
                    reachable(alive(0, 20).with_saved_view(saved_view(0, 6, &[0, 1]))),
                    reachable(saved(1).with(|o| o.crashes.consecutive = 3)),
                    reachable(down_member(2, 9)),
                ],
                "begin mysql/0 (Promote)",
                "whoever dies at each start does not come back",
            ),
            (
                [0, 1, 2].map(|n| reachable(primary_member(n, 9, &[0, 1, 2, 3]))).to_vec(),
                "primary, out",
                "a stranger is in it",
            ),
            (vec![reachable(three(0)), reachable(three(1)), reachable(three(2))], "healthy", "all well"),
            (
                vec![reachable(pair(0)), reachable(pair(1)), reachable(down_member(2, 9))],
                "primary, out: mysql/2",
                "one is out",
            ),
            (
                vec![
                    reachable(three(0)),
                    reachable(three(1)),
                    reachable(primary_member(2, 12, &[2]).with_member_state(state_with_epochs(&[(1, 0), (9, 9)]))),
                ],
                "under way: mysql/0, mysql/1, mysql/2 report one",
                "u9: one was promoted apart a moment ago, and the others have not noticed",
            ),
            (
                vec![reachable(pair(0)), reachable(pair(1)), unreachable_peer(2)],
                "primary, out: mysql/2",
                "one is not reachable: not our business",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), reachable(down_member(2, 10))],
                "begin mysql/1 (Bootstrap)",
                "all down",
            ),
            (
                vec![reachable(saved(0)), reachable(saved(1)), reachable(down_member(2, 9))],
                "under way: mysql/0, mysql/1 restore",
                "the saved view needs no new incarnation, so it comes first",
            ),
            (
                vec![reachable(saved(0)), reachable(saved(1)), reachable(down_member(2, 11))],
                "begin mysql/2 (Bootstrap)",
                "unless another member is ahead of all of that view",
            ),
            (
                vec![reachable(running(0, 9)), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
                "under way: mysql/0",
                "one waits before SQL",
            ),
            (
                vec![reachable(recovering(0)), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
                "under way: mysql/0",
                "one is still recovering",
            ),
            (
                vec![
                    reachable(down_member(0, 9).with_recovery_failures(3)),
                    reachable(down_member(1, 8)),
                    reachable(down_member(2, 7)),
                ],
                "under way: the position of mysql/0",
                "s5: what prevented it may be over in a moment",
            ),
            (
                vec![reachable(recovery_stuck(0)), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
                "unknown position: mysql/0",
                "t1: it tries again what failed before, and nobody waits for that",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(two(1, 5)), reachable(two(2, 5))],
                "under way: mysql/1 lost its quorum",
                "Galera may mend it by itself",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(two(1, 20)), reachable(two(2, 20))],
                "begin mysql/1 (Promote)",
                "it did not",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(alive(2, 0))],
                "begin mysql/2 (Promote)",
                "nobody to merge with",
            ),
            (
                vec![reachable(down_member(0, 9)), unreachable_peer(1), reachable(down_member(2, 9))],
                "PartialKnowledge",
                "one is not seen",
            ),
            (
                vec![
                    reachable(down_member(0, 9)),
                    reachable(running(1, 3).with_phase(SupervisorPhase::Serving)),
                    reachable(down_member(2, 9)),
                ],
                "under way: mariadbd of mysql/1 serves or served",
                "s9: a primary whose SQL is silent for a moment is not stopped",
            ),
            (
                vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)],
                "PartialKnowledge",
                "nobody is seen: maybe it is us",
            ),
            (
                vec![
                    reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                    reachable(down_member(1, 9)),
                    reachable(down_member(2, 9)),
                ],
                "unknown position",
                "cannot become known",
            ),
            (
                vec![
                    reachable(primary_member(0, 9, &[0])),
                    reachable(primary_member(1, 9, &[1])),
                    reachable(down_member(2, 9)),
                ],
                "SplitBrain",
                "two writers",
            ),
        ];
        check_all_rows(rows, |(peers, expected, case)| {
            let actual = label(plan_bootstrap(&cluster_of_size(3), &peers));
            assert!(actual.contains(expected), "{case}: {actual}");
        });
    }

    #[test]
    fn expected_joiners_exclude_fenced_and_unreachable_members() {
        let pair = |n| primary_member(n, 9, &[0, 1]);
        let joining = |third: Observation| {
            expected_joiners(&cluster_of_size(3), &[reachable(pair(0)), reachable(pair(1)), reachable(third)])
        };
        assert_eq!(joining(down_member(2, 9)), ["mysql/2"]);
        assert!(joining(down_member(2, 9).fenced()).is_empty());
        assert!(
            expected_joiners(&cluster_of_size(3), &[reachable(pair(0)), reachable(pair(1)), unreachable_peer(2)])
                .is_empty()
        );
    }

    #[test]
    fn pc_recovery_is_abandoned_only_after_all_members_waited() {
        let member_in_view = |n| {
            non_primary_member(n, 9, 3)
                .with_saved_view(saved_view(n, 6, &[0, 1, 2]))
                .with_phase(SupervisorPhase::Serving)
        };
        check_all_rows(0..3, |late| {
            let peers = [0, 1, 2]
                .map(|n| reachable(member_in_view(n).with_view_age(if n == late { 5 } else { STABLE_VIEW_SECS })));
            let actual = plan_bootstrap(&cluster_of_size(3), &peers);
            assert!(matches!(actual, BootstrapPlan::Wait(BootstrapWaitReason::PcRecovery(_))), "{late}: {actual:?}");
        });
    }
}
