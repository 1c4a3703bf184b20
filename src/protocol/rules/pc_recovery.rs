//! Decides whether stopped members may restart from their saved view (`gvwstate.dat`) instead of being bootstrapped.
//!
//! # Invariant
//!
//! PC recovery starts only if it can complete, and if the resulting primary component has every commit. It continues
//! the current epoch, under the same group name.
//!
//! # The rule, and why it is safe
//!
//! - **No stale node exists.** Galera would merge a node that kept running through the outage, and could continue from
//!   its position. Every configured member and arbitrator must therefore be reachable and stopped. Among nodes that
//!   have all just started, Galera picks the highest seqno.
//! - **That seqno is the one that a [bootstrap proof](super::bootstrap) picks.** Galera does not check whether a view
//!   is out of date.
//! - **The view can form.** Galera makes a saved view primary only when exactly its members have connected with the
//!   same view, and otherwise waits forever. So each of them must have that view, and be ready to start.

use std::fmt;

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;

use super::bootstrap::{
    BootstrapEvidence, FenceCheck, find_automatic_proof, find_members_missing_from_config, is_in_latest_epoch,
};
use crate::format::format_names;
use crate::maintenance::{ActiveMaintenanceReason, ClusterMaintenance, check_maintenance_allows_start};
use crate::types::cluster_topology::ClusterTopology;
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};
use crate::types::position_status::PositionStatus;

/// The outcome of the PC recovery check for a stopped member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PcRecoveryDecision {
    /// All members of the saved view are back and agree, so they can start from it.
    Ready {
        members: Vec<String>,
    },
    Blocked(PcRecoveryBlocked),
    NoSavedView,
}

/// Reason why PC recovery cannot start now. A leading `String` field is the name of the member concerned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PcRecoveryBlocked {
    /// The listed members or arbitrators are unreachable or running.
    NotKnownToBeStopped(Vec<String>),
    /// Too few members have an epoch history. Holds their number and the number of all members, of which they must be a
    /// majority.
    NoMajority(usize, usize),
    /// A member is fenced. Holds its name and the fence's owner.
    Fenced(String, String),
    /// The saved view stems from a manual `pc.bootstrap` that has no epoch yet.
    UnrecordedManualPromotion,
    /// Not all members of the saved view still have the view.
    MembersMissing {
        view_size: usize,
        present: usize,
    },
    /// The listed members claim the same gcomm UUID in the saved view.
    DuplicateGcommUuid(Vec<String>),
    /// The named member has a different saved view. The flag is true if its view is newer.
    ViewMismatch(String, bool),
    NoSupervisor(String),
    /// The named member crashed on this many consecutive starts, while some other member of the view did not.
    CrashLoop(String, u32),
    InMaintenance(String, Box<ActiveMaintenanceReason>),
    PositionUnknown(String, PositionStatus),
    /// A member's supervisor is not ready to start `mariadbd`. Holds the member's name and its status message.
    NotReady(String, String),
    /// No bootstrap proof shows that the members of the saved view have every commit of the latest epoch.
    MayLackCommits,
}

impl fmt::Display for PcRecoveryBlocked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PcRecoveryBlocked::NotKnownToBeStopped(names) => {
                write!(f, "no PC recovery while Galera may be running on {}", format_names(names))
            }
            PcRecoveryBlocked::NoMajority(with_history, total) => {
                write!(f, "only {with_history} of {total} members have an epoch history, which is not a majority")
            }
            PcRecoveryBlocked::Fenced(name, owner) => write!(f, "{name} is fenced by {owner}"),
            PcRecoveryBlocked::UnrecordedManualPromotion => {
                f.write_str("the saved view was made primary manually, and no epoch was recorded for it")
            }
            PcRecoveryBlocked::MembersMissing { view_size, present } => {
                write!(f, "the saved view has {view_size} members, but only {present} of them are back with that view")
            }
            PcRecoveryBlocked::DuplicateGcommUuid(members) => {
                write!(f, "{} claim the same UUID in the saved view", format_names(members))
            }
            PcRecoveryBlocked::ViewMismatch(name, newer) => {
                let which = if *newer { "a newer" } else { "a different" };
                write!(f, "{name} has {which} saved view than this member")
            }
            PcRecoveryBlocked::NoSupervisor(name) => write!(f, "galera-start is not running on {name}"),
            PcRecoveryBlocked::CrashLoop(name, times) => {
                write!(f, "mariadbd on {name} crashed on each of its last {times} starts")
            }
            PcRecoveryBlocked::InMaintenance(name, reason) => {
                write!(f, "{name} does not start automatically: {reason}")
            }
            PcRecoveryBlocked::PositionUnknown(name, position) => write!(f, "the position of {name} is {position}"),
            PcRecoveryBlocked::NotReady(name, detail) => write!(f, "{name} is not ready: {detail}"),
            PcRecoveryBlocked::MayLackCommits => {
                f.write_str("the members of the saved view are not known to have every commit")
            }
        }
    }
}

/// Decides whether the member `own` may start from its saved view. `peers` must cover all other configured members. The
/// module documentation lists the conditions.
pub fn check_pc_recovery(cluster: &ClusterTopology, own: &Observation, peers: &[PeerStatus]) -> PcRecoveryDecision {
    let (Some(view), Some(me)) = (own.disk.saved_view.content(), cluster.member(&own.member.name)) else {
        return PcRecoveryDecision::NoSavedView;
    };
    if own.member_state.stems_from_unrecorded_bootstrap(view) {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::UnrecordedManualPromotion);
    }
    let others = peers.iter().filter(|peer| peer.member.name != me.name).cloned();
    let all: Vec<PeerStatus> = others.chain([PeerStatus::from_observation(me, own.clone())]).collect();
    match find_members_ready_to_form(view, cluster, &all) {
        Ok(members) => PcRecoveryDecision::Ready { members },
        Err(reason) => PcRecoveryDecision::Blocked(reason),
    }
}

fn find_members_ready_to_form(
    view: &SavedView,
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
) -> Result<Vec<String>, PcRecoveryBlocked> {
    let observations: Vec<&Observation> = peers.iter().filter_map(PeerStatus::observation).collect();
    let may_be_running = find_nodes_that_may_be_running(cluster, &observations);
    if !may_be_running.is_empty() {
        return Err(PcRecoveryBlocked::NotKnownToBeStopped(may_be_running));
    }
    let with_history = observations.iter().filter(|o| o.member_state.has_reliable_epoch_history()).count();
    if 2 * with_history <= observations.len() {
        return Err(PcRecoveryBlocked::NoMajority(with_history, observations.len()));
    }
    // A fence means that a bootstrap may be imminent.
    if let Some((o, fence)) = observations.iter().find_map(|o| Some((o, o.supervisor.status()?.fence.as_ref()?))) {
        return Err(PcRecoveryBlocked::Fenced(o.member.name.clone(), fence.owner.clone()));
    }
    let members = find_view_members(view, &observations)?;
    let maintenance = ClusterMaintenance::from_observations(observations.iter().copied());
    if let Some(reason) = members.iter().find_map(|o| member_blocker(o, &maintenance)) {
        return Err(reason);
    }
    // If every member of the view is in a crash loop, there is no better option than to retry.
    let crashing = members.iter().find(|o| o.process.is_none() && o.monitoring.crashes.is_crash_loop());
    if let Some(o) = crashing.filter(|_| members.iter().any(|o| !o.monitoring.crashes.is_crash_loop())) {
        return Err(PcRecoveryBlocked::CrashLoop(o.member.name.clone(), o.monitoring.crashes.consecutive));
    }
    let highest = members.iter().filter_map(|o| o.position_status.position()).max_by_key(|p| p.seqno());
    let proof = find_automatic_proof(&BootstrapEvidence::new(cluster, peers, FenceCheck::AssumeFenced));
    // A view that predates a bootstrap without its members must not become primary again.
    let has_every_commit = proof.is_ok_and(|proof| {
        proof.position() == highest && members.iter().all(|o| is_in_latest_epoch(o, proof.epoch_history()))
    });
    if !has_every_commit {
        return Err(PcRecoveryBlocked::MayLackCommits);
    }
    Ok(members.iter().map(|o| o.member.name.clone()).collect())
}

/// Returns the members and arbitrators that are not known to be stopped. That includes a member which was removed from
/// the deployment without leaving, but not one that has only begun this PC recovery.
fn find_nodes_that_may_be_running(cluster: &ClusterTopology, observations: &[&Observation]) -> Vec<String> {
    let is_stopped = |o: &Observation| o.process.as_ref().is_none_or(|process| process.is_offline_run);
    let is_member_stopped =
        |name: &String| observations.iter().any(|o| o.member.name == *name && (is_stopped(o) || awaits_saved_view(o)));
    let is_arbitrator_stopped = |name: &String| {
        let polls = observations.iter().flat_map(|o| &o.arbitrators);
        let mut statuses =
            polls.filter_map(|poll| poll.status.as_ref()).filter(|status| status.name == *name).peekable();
        statuses.peek().is_some() && statuses.all(|status| status.group_name.is_none())
    };
    let configured: Vec<(&str, &str)> = cluster.members.iter().map(|m| (&*m.name, &*m.id)).collect();
    let removed = find_members_missing_from_config(observations, &configured).into_iter().map(|(name, _)| name);
    let members = cluster.members.iter().map(|m| m.name.clone()).filter(|name| !is_member_stopped(name));
    let arbitrators = cluster.arbitrators.iter().map(|a| a.name.clone()).filter(|name| !is_arbitrator_stopped(name));
    members.chain(removed).chain(arbitrators).collect()
}

/// Returns whether the member's server was started for PC recovery and has not entered a primary view since. Galera
/// would have replaced `gvwstate.dat`, of which the member state has the copy from before the start.
fn awaits_saved_view(observation: &Observation) -> bool {
    let (state, saved_view) = (&observation.member_state, observation.disk.saved_view.content());
    state.is_pc_recovery_in_progress()
        && !observation.may_have_been_primary_since_start()
        && saved_view.zip(state.last_view.view.as_ref()).is_some_and(|(saved, copy)| saved.is_same_view(copy))
}

/// Returns the members of `view`, provided that each has it as its saved view.
fn find_view_members<'a>(
    view: &SavedView,
    observations: &[&'a Observation],
) -> Result<Vec<&'a Observation>, PcRecoveryBlocked> {
    let saved_views = || observations.iter().filter_map(|o| Some((*o, o.disk.saved_view.content()?)));
    let find_member = |uuid: &Uuid| {
        let owners: Vec<_> = saved_views().filter(|(_, saved)| saved.my_uuid.is_same_member(*uuid)).collect();
        match owners.as_slice() {
            [(member, saved)] if saved.is_same_view(view) => Ok(*member),
            // View numbers grow within one group, but they do not show whether two views belong to the same group.
            [(member, saved)] => Err(PcRecoveryBlocked::ViewMismatch(member.member.name.clone(), saved.seq > view.seq)),
            [] => Err(PcRecoveryBlocked::MembersMissing {
                view_size: view.members.len(),
                present: saved_views().filter(|(_, saved)| view.contains_member(saved.my_uuid)).count(),
            }),
            _ => {
                Err(PcRecoveryBlocked::DuplicateGcommUuid(owners.iter().map(|(o, _)| o.member.name.clone()).collect()))
            }
        }
    };
    view.members.iter().map(find_member).collect()
}

/// Returns the reason to abort a PC recovery that `own` has started but that cannot complete. Galera itself would wait
/// forever for the members of the saved view.
pub fn pc_recovery_abort_reason(
    cluster: &ClusterTopology,
    own: &Observation,
    others: &[PeerStatus],
) -> Option<PcRecoveryBlocked> {
    match check_pc_recovery(cluster, own, others) {
        // Every member answers, so a member without the view has aborted its own attempt, or lost the file.
        PcRecoveryDecision::Blocked(
            reason @ (PcRecoveryBlocked::MembersMissing { .. } | PcRecoveryBlocked::CrashLoop(..)),
        ) => Some(reason),
        _ => None,
    }
}

/// Returns the names of the members that can start PC recovery together, or `None` if no saved view qualifies.
pub fn members_ready_for_pc_recovery(cluster: &ClusterTopology, peers: &[PeerStatus]) -> Option<Vec<String>> {
    peers.iter().filter_map(PeerStatus::observation).find_map(|own| match check_pc_recovery(cluster, own, peers) {
        PcRecoveryDecision::Ready { members } => Some(members),
        PcRecoveryDecision::Blocked(_) | PcRecoveryDecision::NoSavedView => None,
    })
}

/// Returns the reason why a member of the saved view cannot take part in PC recovery now, if any.
fn member_blocker(view_member: &Observation, maintenance: &ClusterMaintenance) -> Option<PcRecoveryBlocked> {
    let name = || view_member.member.name.clone();
    let Some(supervisor) = view_member.supervisor.status() else {
        return Some(PcRecoveryBlocked::NoSupervisor(name()));
    };
    if view_member.process.is_none()
        && let Err(reason) = check_maintenance_allows_start(view_member, maintenance)
    {
        return Some(PcRecoveryBlocked::InMaintenance(name(), Box::new(reason)));
    }
    if !matches!(view_member.position_status, PositionStatus::Known { .. }) {
        return Some(PcRecoveryBlocked::PositionUnknown(name(), view_member.position_status.clone()));
    }
    match supervisor.phase {
        SupervisorPhase::Waiting | SupervisorPhase::Starting | SupervisorPhase::Serving => None,
        SupervisorPhase::Preparing
        | SupervisorPhase::RecoveringPosition
        | SupervisorPhase::Fenced
        | SupervisorPhase::Stopping => Some(PcRecoveryBlocked::NotReady(name(), supervisor.detail.clone())),
    }
}

#[cfg(test)]
mod tests {
    use galera::grastate::Grastate;
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;
    use crate::rules::position::discard_outdated_start_position;
    use crate::types::arbitrator::{ArbitratorPollResult, ArbitratorStatus};
    use crate::types::cluster_topology::Arbitrator;
    use crate::types::datadir::FileState;
    use crate::types::position_status::{PositionSource, UnknownPositionReason};

    /// Returns a stopped member whose saved view has all three members.
    fn of_three(n: u32) -> Observation {
        down_member(n, 9).with_saved_view(saved_view(n, 6, &[0, 1, 2]))
    }

    /// Returns a stopped member whose saved view follows that of [`of_three`], without `mysql/2`.
    fn of_pair(n: u32) -> Observation {
        down_member(n, 9).with_saved_view(saved_view(n, 7, &[0, 1]))
    }

    /// Returns `stopped` after its supervisor has started the server for PC recovery.
    fn started(stopped: Observation) -> Observation {
        let view = stopped.disk.saved_view.clone();
        running(0, 9).with_saved_view(view.clone()).with(|o| {
            o.member = stopped.member;
            o.member_state.last_view.view = view.content().cloned();
            o.member_state.record_upcoming_server_start(true);
        })
    }

    fn crashing(member: Observation) -> Observation {
        member.with(|o| o.monitoring.crashes.consecutive = 3)
    }

    fn decide(cluster: &ClusterTopology, own: &Observation, peers: &[PeerStatus]) -> String {
        match check_pc_recovery(cluster, own, peers) {
            PcRecoveryDecision::Ready { members } => format!("ready: {}", members.join("+")),
            PcRecoveryDecision::Blocked(reason) => reason.to_string(),
            PcRecoveryDecision::NoSavedView => "no view".into(),
        }
    }

    // Covers: K1, K12, K17
    #[test]
    fn pc_recovery_requires_all_view_members_and_no_newer_data() {
        const ALL: &str = "ready: mysql/0+mysql/1+mysql/2";
        const PAIR: &str = "ready: mysql/0+mysql/1";
        const LACKS_COMMITS: &str = "not known to have every commit";
        let bootstrapped_later = down_member(2, 9).with_member_state(state_with_epochs(&[(1, 0), (2, 5)]));
        let rows = [
            ([of_three(0), of_three(1), of_three(2)], ALL, "all are back and agree"),
            ([of_three(0), started(of_three(1)), of_three(2)], ALL, "one member has already started"),
            ([of_pair(0), of_pair(1), of_three(2)], PAIR, "the two members of the newest view"),
            ([of_three(2), of_pair(0), of_pair(1)], "mysql/0 has a newer saved view", "this member's view is stale"),
            ([of_pair(0), of_pair(1).caught_up_with_view(), down_member(2, 10)], LACKS_COMMITS, "the third is ahead"),
            ([of_pair(0), of_pair(1), bootstrapped_later], LACKS_COMMITS, "the view predates a bootstrap"),
            ([of_three(0), of_three(1), down_member(2, 9)], "2 of them are back", "one has lost its saved view"),
            ([of_three(0), of_three(1).fenced(), of_three(2)], "mysql/1 is fenced", "a bootstrap may be imminent"),
            ([of_three(0), crashing(of_three(1)), of_three(2)], "mysql/1 crashed on each", "the others would wait"),
            ([0, 1, 2].map(|n| crashing(of_three(n))), ALL, "all members are in a crash loop"),
            (
                [of_three(0), of_three(1).with_unknown_position(UnknownPositionReason::NoPosition), of_three(2)],
                "the position of mysql/1",
                "crash during DDL: nil state UUID",
            ),
            ([of_three(0), of_three(1).with_state_uuid(5), of_three(2)], LACKS_COMMITS, "another state UUID"),
            (
                [of_three(0).with_saved_view(FileState::Corrupt("empty".into())), of_three(1), of_three(2)],
                "no view",
                "an empty file is not a saved view",
            ),
            (
                [of_pair(0), of_pair(1), down_member(2, 9).with_saved_view(saved_view(2, 9, &[0, 1, 2]))],
                PAIR,
                "a higher view number from an earlier group",
            ),
            (
                [down_member(0, 9).with_saved_view(saved_view(0, 8, &[0])), empty_member(1), empty_member(2)],
                "not a majority",
                "the others may have lost later commits with their disks",
            ),
        ];
        check_all_rows(rows, |([own, second, third], expected, case)| {
            let actual = decide(&cluster_of_size(3), &own, &[reachable(second), reachable(third)]);
            assert!(actual.contains(expected), "{case}: {actual}");
        });
    }

    // Covers: T2
    #[test]
    fn pc_recovery_requires_that_no_stale_member_can_exist() {
        let in_later_view = started(of_three(2)).with_saved_view(saved_view(2, 7, &[2]));
        let rows = [
            (unreachable_peer(2), "it may be partitioned"),
            (refusing_peer(2), "only its agent is known to be down"),
            (reachable(non_primary_member(2, 8, 1)), "it is behind"),
            (reachable(non_primary_member(2, 9, 1)), "it has the same position"),
            (reachable(running(2, 9)), "it was started to join"),
            (reachable(in_later_view), "its own PC recovery has formed a view"),
        ];
        check_all_rows(rows, |(third, case)| {
            let actual =
                decide(&cluster_of_size(3), &of_pair(0), &[reachable(of_pair(1).caught_up_with_view()), third]);
            assert_eq!(actual, "no PC recovery while Galera may be running on mysql/2", "{case}");
        });
    }

    #[test]
    fn pc_recovery_requires_that_the_arbitrator_is_stopped() {
        let arbitrator =
            Arbitrator { name: "arbitrator/0".into(), id: "id-3".into(), az: None, address: "10.0.0.3".into() };
        let cluster = ClusterTopology { arbitrators: vec![arbitrator], ..cluster_of_size(2) };
        let status = |group_name: Option<&str>| ArbitratorStatus {
            name: "arbitrator/0".into(),
            id: "id-3".into(),
            component: None,
            group_name: group_name.map(String::from),
            detail: String::new(),
        };
        let rows = [(Some(status(None)), true), (Some(status(Some("group"))), false), (None, false)];
        check_all_rows(rows, |(status, is_ready)| {
            let poll = ArbitratorPollResult { name: "arbitrator/0".into(), status, unreachable_reason: None };
            let member = |n| of_pair(n).with_configured_cluster_size(2);
            let own = member(0).with(|o| o.arbitrators.push(poll));
            let actual = decide(&cluster, &own, &[reachable(member(1))]);
            assert_eq!(actual.starts_with("ready"), is_ready, "{actual}");
        });
    }

    // A joiner is left alone in the last view when its donor gets SIGTERM.
    #[test]
    fn pc_recovery_waits_for_the_position_of_a_server_that_is_shutting_down() {
        let started_at_7 = |phase| {
            running(2, 7).with_phase(phase).with(|o| {
                let (position, source) = (position_at(7), PositionSource::StartArgument);
                o.position_status = PositionStatus::Known { position, source };
            })
        };
        let clean_at_20 = Grastate { version: "2.1".into(), uuid: STATE_UUID, seqno: 20, safe_to_bootstrap: false };
        let unsupervised = started_at_7(SupervisorPhase::Serving).without_supervisor();
        let rows = [
            (down_member(2, 7), true),
            (started_at_7(SupervisorPhase::Serving), false),
            (started_at_7(SupervisorPhase::Stopping), false),
            (unsupervised.with(|o| o.disk.grastate = FileState::Present(clean_at_20)), false),
        ];
        check_all_rows(rows, |(donor, is_ready)| {
            let joiner = down_member(0, 9).with_saved_view(saved_view(0, 7, &[0]));
            let others = [reachable(down_member(1, 8)), reachable(discard_outdated_start_position(donor))];
            assert_eq!(decide(&cluster_of_size(3), &joiner, &others).starts_with("ready"), is_ready);
        });
    }

    #[test]
    fn pc_recovery_is_aborted_when_it_cannot_complete() {
        let rows = [
            (reachable(started(of_pair(1))), false, "the other member is waiting too"),
            (reachable(of_pair(1)), false, "the other member is about to start"),
            (reachable(crashing(of_pair(1))), true, "the other member is in a crash loop"),
            (reachable(down_member(1, 9)), true, "the other member has aborted its attempt"),
            (reachable(running(1, 9)), false, "Galera is rewriting the other member's file"),
            (unreachable_peer(1), false, "the other member is unreachable"),
        ];
        check_all_rows(rows, |(second, expected, case)| {
            let others = [second, reachable(down_member(2, 8))];
            let actual = pc_recovery_abort_reason(&cluster_of_size(3), &started(of_pair(0)), &others);
            assert_eq!(actual.is_some(), expected, "{case}: {actual:?}");
        });
    }

    #[test]
    fn other_view_is_newer_only_with_higher_sequence_number() {
        check_all_rows([(6, false), (7, false), (8, true)], |(seq, newer)| {
            let others = [down_member(1, 9).with_saved_view(saved_view(1, seq, &[1, 2])), down_member(2, 9)];
            let actual = check_pc_recovery(&cluster_of_size(3), &of_pair(0), &others.map(reachable));
            let expected = PcRecoveryBlocked::ViewMismatch("mysql/1".into(), newer);
            assert_eq!(actual, PcRecoveryDecision::Blocked(expected), "{seq}");
        });
    }

    #[test]
    fn half_of_the_members_having_an_epoch_history_is_not_enough() {
        let own = down_member_in_cluster(2, 0, 9).with_saved_view(saved_view(0, 8, &[0]));
        let emptied = reachable(empty_member(1).with_configured_cluster_size(2));
        assert_eq!(decide(&cluster_of_size(2), &own, &[emptied]), PcRecoveryBlocked::NoMajority(1, 2).to_string());
    }
}
