//! Decides whether BOSH's `post-start` hook passes, fails or keeps waiting for a member to come up.
//!
//! BOSH starts instances one at a time and waits for each. A member that needs peers which BOSH has not started yet
//! would deadlock the deploy, so the hook reports such a cold start and passes.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use super::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::observation::{Observation, PeerStatus, PollResult, SupervisorPhase};

/// Time that a member waits before assuming a cold start, if the missing peers' VMs respond but run nothing.
const COLD_START_DELAY: Duration = Duration::from_secs(5);
/// Time that a member waits before assuming a cold start, if a peer's VM does not respond. Exceeds the 15 s that Galera
/// takes to evict a lost member.
const COLD_START_DELAY_UNREACHABLE: Duration = Duration::from_secs(30);
/// Time without a supervisor after which `post-start` fails. Monit restarts the supervisor within two of its cycles.
const SUPERVISOR_ABSENT_TIMEOUT: Duration = Duration::from_secs(60);

/// The verdict of `post-start` after one poll.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PostStartDecision {
    /// The member is Synced and its post-sync steps are complete.
    Ready,
    /// The member needs the listed peers, which BOSH has not started yet, so the deploy may continue. The second field
    /// is the supervisor's status message.
    ColdStart(Vec<String>, String),
    Fail(NotReadyReason),
    Wait(NotReadyReason),
}

/// Reason why a member is not ready yet during `post-start`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotReadyReason {
    NoSupervisor,
    /// The join rule refused the member, and an operator must decide. Holds the refusal message.
    JoinRefused(String),
    /// `mariadbd` keeps crashing. Holds the number of consecutive crashes and a description of the last exit.
    CrashLoop(u32, Option<String>),
    /// Startup has made no progress within the stall timeout.
    Stalled {
        stalled_secs: u64,
        /// The supervisor's status message.
        detail: String,
        /// The post-sync step that is still pending, if any.
        pending_post_sync: Option<String>,
    },
    /// The member is Synced, but the named post-sync step (such as seeding users) is still pending.
    PostSyncPending(String),
    /// Startup is in progress. Holds the supervisor's status message.
    SupervisorActivity(String),
}

impl fmt::Display for NotReadyReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotReadyReason::NoSupervisor => {
                f.write_str("galera-start is not running; see galera-start.log and mariadb.err.log for the cause")
            }
            NotReadyReason::JoinRefused(reason) | NotReadyReason::SupervisorActivity(reason) => f.write_str(reason),
            NotReadyReason::CrashLoop(times, last_exit) => {
                write!(f, "mariadbd crashed {times} times in a row")?;
                last_exit.as_ref().map_or(Ok(()), |last_exit| write!(f, "; last: {last_exit}"))
            }
            NotReadyReason::Stalled { stalled_secs, detail, pending_post_sync } => {
                write!(f, "no progress for {stalled_secs} s: {detail}")?;
                pending_post_sync.as_ref().map_or(Ok(()), |step| write!(f, "; pending: {step}"))
            }
            NotReadyReason::PostSyncPending(missing) => write!(f, "Synced; still pending: {missing}"),
        }
    }
}

/// Returns an opaque value that changes whenever startup makes progress. `last_progress` is the time at which any
/// member last made progress.
pub fn startup_progress_marker(own: &Observation, last_progress: Duration) -> impl PartialEq + use<> {
    let supervisor = own.supervisor.status();
    (
        supervisor.map(|s| (s.phase, s.pending_post_sync.is_none(), s.child.as_ref().map(|c| c.pid))),
        last_progress,
        own.wsrep.as_ref().map(|w| (w.local_state, w.cluster_size)),
    )
}

/// Decides whether `post-start` passes, fails or keeps waiting. `idle` is the time since [`startup_progress_marker`]
/// last changed, and `stall_timeout` is the limit for it.
pub fn check_post_start(
    own: &Observation,
    others: &[PeerStatus],
    idle: Duration,
    stall_timeout: Duration,
) -> PostStartDecision {
    let is_synced = own.wsrep.as_ref().is_some_and(|w| w.is_synced());
    if is_synced && own.supervisor.status().is_some_and(|s| s.pending_post_sync.is_none()) {
        return PostStartDecision::Ready;
    }
    let Some(supervisor) = own.supervisor.status() else {
        let decision =
            if idle >= SUPERVISOR_ABSENT_TIMEOUT { PostStartDecision::Fail } else { PostStartDecision::Wait };
        return decision(NotReadyReason::NoSupervisor);
    };
    if let Some(refused) = &supervisor.join_refusal {
        return PostStartDecision::Fail(NotReadyReason::JoinRefused(refused.clone()));
    }
    if own.crashes.is_crash_loop() {
        return PostStartDecision::Fail(NotReadyReason::CrashLoop(
            own.crashes.consecutive,
            own.crashes.last_exit.clone(),
        ));
    }
    // A fence expires on its own, and its owner reports the operation's progress.
    if idle >= stall_timeout && supervisor.fence.is_none() {
        let (detail, pending_post_sync) = (supervisor.detail.clone(), supervisor.pending_post_sync.clone());
        return PostStartDecision::Fail(NotReadyReason::Stalled {
            stalled_secs: idle.as_secs(),
            detail,
            pending_post_sync,
        });
    }
    if is_synced {
        return PostStartDecision::Wait(NotReadyReason::PostSyncPending(
            supervisor.pending_post_sync.clone().unwrap_or_default(),
        ));
    }
    let is_waiting =
        matches!(supervisor.phase, SupervisorPhase::Waiting | SupervisorPhase::Starting) && own.wsrep.is_none();
    // If a cluster is or may be serving, this is not a cold start: passing would let BOSH stop a second member.
    let no_primary =
        matches!(find_primary_components(others.iter().filter_map(PeerStatus::observation)), PrimaryComponents::None)
            && others.iter().all(|v| v.sign_of_life().is_none());
    let pending_peers: Vec<&PeerStatus> =
        others.iter().filter(|v| is_not_started(v) || has_different_member_list(v, own)).collect();
    let any_unreachable = pending_peers.iter().any(|v| v.observation().is_none() && !v.all_ports_refused());
    let delay = if any_unreachable { COLD_START_DELAY_UNREACHABLE } else { COLD_START_DELAY };
    if is_waiting && no_primary && !pending_peers.is_empty() && supervisor.phase_elapsed_secs >= delay.as_secs() {
        let pending_peers = pending_peers.iter().map(|v| v.member.name.clone()).collect();
        return PostStartDecision::ColdStart(pending_peers, supervisor.detail.clone());
    }
    PostStartDecision::Wait(NotReadyReason::SupervisorActivity(supervisor.detail.clone()))
}

/// Returns true if BOSH may not have started this peer yet. An agent that responds with an error has been started.
fn is_not_started(peer: &PeerStatus) -> bool {
    match &peer.poll_result {
        PollResult::ConnectionRefused | PollResult::NoResponse(_) => true,
        PollResult::Ok(observation) => observation.supervisor.status().is_none() && observation.process.is_none(),
        PollResult::WrongInstance(_) | PollResult::InvalidResponse(_) => false,
    }
}

/// Returns true if the peer is configured with a different member list, which blocks a bootstrap until BOSH updates it.
fn has_different_member_list(peer: &PeerStatus, own: &Observation) -> bool {
    peer.observation().is_some_and(|o| {
        BTreeSet::from_iter(&o.member.expected_members) != BTreeSet::from_iter(&own.member.expected_members)
    })
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::WsrepClusterStatus::Primary;
    use galera::wsrep::WsrepLocalState::{Joined, Joining};

    use super::*;
    use crate::fixtures::*;
    use crate::types::observation::SupervisorPollResult;

    const STALL_TIMEOUT: Duration = Duration::from_secs(600);

    // Covers: K2, K10
    #[test]
    fn post_start_passes_when_synced_or_on_cold_start() {
        let waiting_for = |seconds| {
            down_member(0, 9).with(|o| {
                if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                    s.phase_elapsed_secs = seconds
                }
            })
        };
        let refusing = down_member(0, 9).with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.join_refusal = Some("AheadOfCluster".into());
            }
        });
        let crashing = down_member(0, 9).with(|o| {
            o.crashes.consecutive = 3;
            o.crashes.last_exit = Some("exit status 1".into());
        });
        let post_sync_pending = primary_member(0, 9, &[0, 1, 2]).with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.pending_post_sync = Some("seed user x".into());
            }
        });
        let joining = |state| primary_member(0, 9, &[0, 1, 2]).with_wsrep_state(Primary, state);
        let serving_peer = || reachable(primary_member(1, 9, &[0, 1, 2]));
        let unusable = PeerStatus { poll_result: PollResult::InvalidResponse("401".into()), ..unreachable_peer(1) };
        let rows = [
            (primary_member(0, 9, &[0]), vec![unreachable_peer(1), unreachable_peer(2)], 0, "Ready", "Synced"),
            (post_sync_pending.clone(), vec![serving_peer()], 9, "Wait", "its users are not seeded yet"),
            (post_sync_pending, vec![serving_peer()], 600, "Fail", "its users cannot be seeded"),
            (joining(Joining), vec![serving_peer()], 0, "Wait", "joining"),
            (joining(Joined), vec![serving_peer()], 599, "Wait", "catching up"),
            (joining(Joining), vec![serving_peer()], 600, "Fail", "a stalled state transfer"),
            (waiting_for(4), vec![refusing_peer(1), refusing_peer(2)], 4, "Wait", "too soon to tell"),
            (waiting_for(5), vec![refusing_peer(1), refusing_peer(2)], 5, "ColdStart", "bosh start, first member"),
            (
                waiting_for(29),
                vec![refusing_peer(1), unreachable_peer(2)],
                29,
                "Wait",
                "no response may only mean a slow network",
            ),
            (
                waiting_for(30),
                vec![reachable(down_member(1, 9)), unreachable_peer(2)],
                30,
                "ColdStart",
                "bosh start, second member",
            ),
            (
                waiting_for(30),
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 9).without_supervisor())],
                30,
                "ColdStart",
                "a peer's agent starts before its supervisor",
            ),
            (
                waiting_for(30),
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 9))],
                30,
                "Wait",
                "all members are up and recovering the cluster",
            ),
            (
                waiting_for(600),
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 9))],
                600,
                "Fail",
                "all members are up, but recovery makes no progress",
            ),
            (
                waiting_for(5),
                vec![reachable(down_member(1, 9).with_configured_cluster_size(4))],
                5,
                "ColdStart",
                "a scale-out is rolled back during an outage",
            ),
            (waiting_for(30), vec![serving_peer(), unreachable_peer(2)], 30, "Wait", "there is a cluster to join"),
            (waiting_for(30), vec![unusable.clone(), unusable], 30, "Wait", "a wrong password is not a cold start"),
            (
                waiting_for(30).with_phase(SupervisorPhase::RecoveringPosition),
                vec![refusing_peer(1)],
                30,
                "Wait",
                "its own recovery may yet fail",
            ),
            (refusing, vec![serving_peer()], 0, "Fail", "an operator must decide"),
            (crashing, vec![serving_peer()], 0, "Fail", "crash loop"),
            (
                down_member(0, 9).without_supervisor(),
                vec![serving_peer()],
                59,
                "Wait",
                "monit will restart the supervisor",
            ),
            (down_member(0, 9).without_supervisor(), vec![serving_peer()], 60, "Fail", "the supervisor stays down"),
            (
                down_member(0, 9).fenced(),
                vec![reachable(down_member(1, 9).fenced())],
                900,
                "Wait",
                "an errand is running",
            ),
        ];
        check_all_rows(rows, |(own, others, idle, expected, case)| {
            let actual = format!("{:?}", check_post_start(&own, &others, Duration::from_secs(idle), STALL_TIMEOUT));
            assert!(actual.starts_with(expected), "{case}: {actual}");
        });
    }
}
