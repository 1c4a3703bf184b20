//! Chooses how to recover a cluster that has no primary component.
//!
//! The options are tried from least to most disruptive: PC recovery, waiting for busy members or for Galera to merge
//! components, and finally a bootstrap. Supervisors, the errand and the status commands all use [`plan_bootstrap`].

use std::fmt;

use super::evidence::{BootstrapEvidence, FenceCheck};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, find_automatic_proof};
use crate::format::format_names;
use crate::maintenance::{ClusterMaintenance, check_maintenance_allows_start};
use crate::rules::pc_recovery::members_ready_for_pc_recovery;
use crate::rules::primary_component::{PrimaryComponent, PrimaryComponents, QuorumAtRisk, find_primary_components};
use crate::timers::{MERGE_TIME, STABLE_VIEW_TIME};
use crate::types::cluster_topology::ClusterTopology;
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};
use crate::types::position_status::PositionStatus;

/// The action, if any, that the cluster needs in order to have a primary component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BootstrapPlan {
    /// All configured members are Synced in one primary component.
    Healthy(PrimaryComponent),
    /// A primary component exists, so no bootstrap is needed, but its membership is incomplete or unexpected.
    PrimaryExists { primary: PrimaryComponent, unsynced_members: Vec<String> },
    /// Wait for a transient condition to end before deciding on a bootstrap.
    Wait(BootstrapWaitReason),
    /// Bootstrap the member named in the proof, and let the others join it.
    Bootstrap(BootstrapProof),
    /// An automatic bootstrap is unsafe or cannot be proven safe.
    Refuse(BootstrapRefused),
}

/// A transient condition that postpones the bootstrap decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BootstrapWaitReason {
    /// A primary component is about to lose its quorum.
    QuorumAtRisk(QuorumAtRisk),
    /// The listed members report one primary component but have forked epoch histories: the component has split, and
    /// one side has not noticed yet.
    ForkedHistory(Vec<String>),
    /// The listed members are re-forming their last primary view with PC recovery.
    PcRecovery(Vec<String>),
    MembersBusy(Vec<BusyMemberActivity>),
}

impl fmt::Display for BootstrapWaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BootstrapWaitReason::QuorumAtRisk(at_risk) => at_risk.fmt(f),
            BootstrapWaitReason::ForkedHistory(members) => {
                write!(f, "{} report one primary component but have different epoch histories", format_names(members))
            }
            BootstrapWaitReason::PcRecovery(members) => {
                write!(f, "{} are in PC recovery", format_names(members))
            }
            BootstrapWaitReason::MembersBusy(all) => {
                let all: Vec<String> = all.iter().map(BusyMemberActivity::to_string).collect();
                f.write_str(&all.join("; "))
            }
        }
    }
}

/// An activity of a member that postpones the bootstrap decision. The first field is the member's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BusyMemberActivity {
    /// Position recovery failed on the member and is about to be retried.
    RetryingPositionRecovery(String, PositionStatus),
    /// The member's supervisor is busy with the activity described in the second field.
    SupervisorBusy(String, String),
    /// The member's `mariadbd` was serving but does not respond to SQL, so it may still be primary.
    Unresponsive(String),
    /// The member has just lost quorum, and Galera may still merge it automatically.
    RecentlyLostQuorum(String),
    /// The member has lost quorum, but is still applying earlier write sets. A stop could interrupt DDL, or lose them.
    StillApplying(String),
}

impl fmt::Display for BusyMemberActivity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BusyMemberActivity::RetryingPositionRecovery(name, failure) => {
                write!(f, "position recovery failed on {name} and will be retried: {failure}")
            }
            BusyMemberActivity::SupervisorBusy(name, operation) => write!(f, "{name}: {operation}"),
            BusyMemberActivity::Unresponsive(name) => {
                write!(f, "mariadbd on {name} was serving but does not respond to SQL: it may be primary")
            }
            BusyMemberActivity::StillApplying(name) => write!(
                f,
                "{name} has lost its quorum, but is still applying earlier writes, or waits for a lock or a vote"
            ),
            BusyMemberActivity::RecentlyLostQuorum(name) => {
                write!(f, "{name} has just lost its quorum, and Galera may merge automatically")
            }
        }
    }
}

/// Decides whether to bootstrap, wait or do nothing. `peers` must cover all configured members, including the caller.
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
            // The component may have split without one side having noticed yet.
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
    if let Some(members) = members_ready_for_pc_recovery(cluster, peers) {
        return BootstrapPlan::Wait(BootstrapWaitReason::PcRecovery(members));
    }
    let stable_view_secs = match observations().filter(|o| o.is_non_primary()).count() {
        // A single running member has no reachable peer to merge with.
        1 => 0,
        // Every member has reported that it lacks quorum, so only a merge remains to be waited for.
        count if count == cluster.members.len() => MERGE_TIME.as_secs(),
        _ => STABLE_VIEW_TIME.as_secs(),
    };
    let proof = find_automatic_proof(&BootstrapEvidence::new(cluster, peers, FenceCheck::AssumeFenced));
    let is_bystander =
        |o: &&Observation| proof.iter().flat_map(BootstrapProof::bystanders).any(|name| name == o.member.name);
    let merge_secs = |o: &Observation| if has_lost_a_member_of_its_view(o, peers) { 0 } else { stable_view_secs };
    let busy: Vec<BusyMemberActivity> =
        observations().filter(|o| !is_bystander(o)).filter_map(|o| busy_reason(o, merge_secs(o))).collect();
    if !busy.is_empty() {
        return BootstrapPlan::Wait(BootstrapWaitReason::MembersBusy(busy));
    }
    proof.map_or_else(BootstrapPlan::Refuse, BootstrapPlan::Bootstrap)
}

/// Returns whether a member of the last primary view of `survivor` has stopped. Galera makes a component without quorum
/// primary again only when all of those members have reconnected, so waiting for that is pointless.
fn has_lost_a_member_of_its_view(survivor: &Observation, peers: &[PeerStatus]) -> bool {
    let stopped = peers.iter().filter_map(PeerStatus::observation).filter(|o| o.process.is_none());
    let mut stopped_uuids = stopped.filter_map(|o| Some(o.member_state.last_view.view.as_ref()?.my_uuid));
    survivor.last_primary_view().is_some_and(|view| stopped_uuids.any(|uuid| view.contains_member(uuid)))
}

fn busy_reason(observation: &Observation, stable_view_secs: u64) -> Option<BusyMemberActivity> {
    let supervisor = observation.supervisor.status()?;
    let name = || observation.member.name.clone();
    if observation.retries_position_recovery_soon() {
        return Some(BusyMemberActivity::RetryingPositionRecovery(name(), observation.position_status.clone()));
    }
    match supervisor.phase {
        SupervisorPhase::RecoveringPosition if observation.is_position_recovery_stuck() => None,
        SupervisorPhase::Preparing
        | SupervisorPhase::RecoveringPosition
        | SupervisorPhase::Starting
        | SupervisorPhase::Stopping => Some(BusyMemberActivity::SupervisorBusy(name(), supervisor.detail.clone())),
        SupervisorPhase::Serving if observation.wsrep.is_none() => Some(BusyMemberActivity::Unresponsive(name())),
        SupervisorPhase::Serving
            if observation.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_behind_loss_of_quorum()) =>
        {
            Some(BusyMemberActivity::StillApplying(name()))
        }
        SupervisorPhase::Serving if supervisor.view_age_secs.unwrap_or(0) < stable_view_secs => {
            Some(BusyMemberActivity::RecentlyLostQuorum(name()))
        }
        SupervisorPhase::Serving | SupervisorPhase::Waiting | SupervisorPhase::Fenced => None,
    }
}

/// Returns the members expected to join the existing primary component on their own: their supervisor runs, they are
/// not fenced, and neither the join rule nor maintenance mode blocks them.
pub fn expected_joiners(cluster: &ClusterTopology, peers: &[PeerStatus]) -> Vec<String> {
    let BootstrapPlan::PrimaryExists { unsynced_members: unsynced, .. } = plan_bootstrap(cluster, peers) else {
        return Vec::new();
    };
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let joining = |name: &String| {
        let observation = peers.iter().find(|v| v.member.name == *name)?.observation()?;
        let supervisor = observation.supervisor.status()?;
        let may_run =
            observation.process.is_some() || check_maintenance_allows_start(observation, &maintenance).is_ok();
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
            BootstrapPlan::Wait(reason) => format!("wait: {reason}"),
            BootstrapPlan::Refuse(refusal) => refusal.to_string(),
            BootstrapPlan::Bootstrap(proof) => format!("bootstrap {}", proof.member()),
        }
    }

    // Covers: S1, S3, S5, S9, S11, S17, H6, H11, T1
    #[test]
    fn plan_chooses_cheapest_safe_way_to_a_primary_component() {
        let three = |n| primary_member(n, 9, &[0, 1, 2]);
        let pair = |n| primary_member(n, 9, &[0, 1]);
        let recovery_stuck =
            |n| down_member(n, 9).with_position_recovery_failures(4).with_phase(SupervisorPhase::RecoveringPosition);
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
            (all_non_primary(5), "wait: mysql/0 has just lost its quorum", "Galera merges the view's members"),
            (all_non_primary(20), "bootstrap mysql/0", "Galera has not merged them"),
            (
                vec![
                    reachable(saved(0)),
                    reachable(alive(1, 20).with_saved_view(saved_view(1, 6, &[0, 1]))),
                    reachable(down_member(2, 9)),
                ],
                "bootstrap mysql/1",
                "a running member rules out PC recovery",
            ),
            (
                vec![
                    reachable(saved(0).with(|o| o.monitoring.crashes.consecutive = 3)),
                    reachable(saved(1)),
                    reachable(down_member(2, 9)),
                ],
                "bootstrap mysql/1",
                "a crash-looping member cannot take part in PC recovery",
            ),
            (
                [0, 1, 2].map(|n| reachable(primary_member(n, 9, &[0, 1, 2, 3]))).to_vec(),
                "primary, out",
                "the component includes an unknown member",
            ),
            (
                vec![
                    reachable(three(0)),
                    reachable(three(1)),
                    reachable(three(2).with_wsrep(|w| w.cluster_conf_id = Some(4))),
                ],
                "healthy",
                "an ordinary view change",
            ),
            (vec![reachable(three(0)), reachable(three(1)), reachable(three(2))], "healthy", "all members are Synced"),
            (
                vec![reachable(pair(0)), reachable(pair(1)), reachable(down_member(2, 9))],
                "primary, out: mysql/2",
                "one member is down",
            ),
            (
                vec![
                    reachable(three(0)),
                    reachable(three(1)),
                    reachable(primary_member(2, 12, &[2]).with_member_state(state_with_epochs(&[(1, 0), (9, 9)]))),
                ],
                "wait: mysql/0, mysql/1, mysql/2 report one",
                "U9: one member was just promoted separately, and the others have not noticed",
            ),
            (
                vec![reachable(pair(0)), reachable(pair(1)), unreachable_peer(2)],
                "primary, out: mysql/2",
                "an unreachable member does not require a bootstrap",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), reachable(down_member(2, 10))],
                "bootstrap mysql/1",
                "all down",
            ),
            (
                vec![reachable(saved(0)), reachable(saved(1)), reachable(down_member(2, 9))],
                "wait: mysql/0, mysql/1 are in PC recovery",
                "PC recovery is preferred because it needs no new epoch",
            ),
            (
                vec![reachable(saved(0)), reachable(saved(1)), reachable(down_member(2, 11))],
                "bootstrap mysql/2",
                "no PC recovery if a member outside the view is ahead",
            ),
            (
                vec![reachable(running(0, 9)), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
                "wait: mysql/0",
                "one member is starting",
            ),
            (
                vec![reachable(recovering(0)), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
                "wait: mysql/0",
                "one member is in position recovery",
            ),
            (
                vec![
                    reachable(down_member(0, 9).with_position_recovery_failures(3)),
                    reachable(down_member(1, 8)),
                    reachable(down_member(2, 7)),
                ],
                "wait: position recovery failed on mysql/0",
                "S5: the failure may be transient",
            ),
            (
                vec![reachable(recovery_stuck(0)), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
                "unknown position: mysql/0",
                "T1: a repeatedly failing position recovery is not awaited",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(two(1, 5)), reachable(two(2, 5))],
                "wait: mysql/1 has just lost its quorum",
                "Galera may still regain quorum",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(two(1, 20)), reachable(two(2, 20))],
                "bootstrap mysql/1",
                "Galera did not regain quorum",
            ),
            (
                vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(alive(2, 0))],
                "bootstrap mysql/2",
                "a sole survivor has no peer to merge with",
            ),
            (
                vec![reachable(down_member(0, 9)), unreachable_peer(1), reachable(down_member(2, 9))],
                "MembersUnreachable",
                "one member is unreachable",
            ),
            (
                vec![
                    reachable(down_member(0, 9)),
                    reachable(running(1, 3).with_phase(SupervisorPhase::Serving)),
                    reachable(down_member(2, 9)),
                ],
                "wait: mariadbd on mysql/1 was serving",
                "S9: a briefly unresponsive primary is not stopped",
            ),
            (
                vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)],
                "MembersUnreachable",
                "all members are unreachable: the caller may be the isolated one",
            ),
            (
                vec![
                    reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                    reachable(down_member(1, 9)),
                    reachable(down_member(2, 9)),
                ],
                "unknown position",
                "one position cannot be recovered",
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
    fn bootstrap_waits_less_once_every_member_has_lost_quorum() {
        check_all_rows([(3, 9, true), (3, 10, false), (2, 10, true), (2, 20, false)], |(running, age, waits)| {
            let peers = [0, 1, 2].map(|n| match n < running {
                true => reachable(non_primary_member(n, 9, 2).with_phase(SupervisorPhase::Serving).with_view_age(age)),
                false => reachable(down_member(n, 9)),
            });
            let plan = plan_bootstrap(&cluster_of_size(3), &peers);
            assert_eq!(matches!(plan, BootstrapPlan::Wait(BootstrapWaitReason::MembersBusy(_))), waits, "{plan:?}");
        });
    }

    #[test]
    fn bootstrap_does_not_wait_for_a_merge_that_needs_a_stopped_member() {
        let survivor = |n| {
            let member = non_primary_member(n, 9, 2).with_saved_view(saved_view(n, 6, &[0, 1, 2]));
            member.with_phase(SupervisorPhase::Serving).with_view_age(1)
        };
        let stopped =
            down_member(0, 9).with(|o| o.member_state.last_view.view = saved_view(0, 6, &[0, 1, 2]).content().cloned());
        let plan = plan_bootstrap(&cluster_of_size(3), &[stopped, survivor(1), survivor(2)].map(reachable));
        assert_eq!(label(plan), "bootstrap mysql/1");
    }

    #[test]
    fn bootstrap_does_not_wait_for_a_busy_bystander() {
        let in_view = |n| down_member(n, 9).with_saved_view(saved_view(n, 7, &[0, 1])).caught_up_with_view().fenced();
        let stopping = down_member(2, 4).with_phase(SupervisorPhase::Stopping);
        let plan = plan_bootstrap(&cluster_of_size(3), &[in_view(0), in_view(1), stopping].map(reachable));
        assert_eq!(label(plan), "bootstrap mysql/0");
    }
}
