//! Has this member come up, as far as a deployment may wait for it? The gate of BOSH's `post-start`.
//!
//! BOSH starts one instance after the other and waits for each. A member that must wait for members that BOSH
//! has not started yet would keep them from being started, so such a cold start is let pass, and told.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use super::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::observation::{Observation, PeerStatus, PollResult, SupervisorPhase};

/// For how long a member must have waited before it is concluded that BOSH starts the others only after it, where
/// their VMs answer and nothing runs on them.
const COLD_START_DELAY: Duration = Duration::from_secs(5);
/// The same where they do not answer: more than Galera takes to give a lost member up (15 s).
const COLD_START_DELAY_UNREACHABLE: Duration = Duration::from_secs(30);
/// For how long no supervisor may be there: monit starts it again within two of its cycles.
const SUPERVISOR_ABSENT_TIMEOUT: Duration = Duration::from_secs(60);

/// What `post-start` concludes from a look.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PostStartDecision {
    /// It serves.
    Ready,
    /// It waits for members that are not started, as its `galera-start` says. The deployment may go on.
    ColdStart(Vec<String>, String),
    /// It does not come up, and why.
    Fail(NotReadyReason),
    /// It is under way.
    Wait(NotReadyReason),
}

/// What a member lacks to be up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotReadyReason {
    /// Its `galera-start` does not run.
    NoSupervisor,
    /// A person must decide: its `galera-start` says why.
    JoinRefused(String),
    /// `mariadbd` died so many times in a row, at last with this.
    CrashLoop(u32, Option<String>),
    /// Nothing has changed for so many seconds.
    Stalled {
        /// For how long.
        stalled_secs: u64,
        /// What its `galera-start` is at.
        detail: String,
        /// What is not done, where it serves.
        pending_post_sync: Option<String>,
    },
    /// It serves, and this is not done.
    PostSyncPending(String),
    /// What its `galera-start` is at.
    SupervisorActivity(String),
}

impl fmt::Display for NotReadyReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotReadyReason::NoSupervisor => {
                f.write_str("galera-start does not run; galera-start.log and mariadb.err.log tell how it ended")
            }
            NotReadyReason::JoinRefused(reason) | NotReadyReason::SupervisorActivity(reason) => f.write_str(reason),
            NotReadyReason::CrashLoop(times, last_exit) => {
                write!(f, "mariadbd died {times} times in a row")?;
                last_exit.as_ref().map_or(Ok(()), |last_exit| write!(f, "; last: {last_exit}"))
            }
            NotReadyReason::Stalled { stalled_secs, detail, pending_post_sync } => {
                write!(f, "no progress for {stalled_secs} s: {detail}")?;
                pending_post_sync.as_ref().map_or(Ok(()), |step| write!(f, "; not done: {step}"))
            }
            NotReadyReason::PostSyncPending(missing) => write!(f, "it serves; not done yet: {missing}"),
        }
    }
}

/// What a look shows of the way up; as long as it changes there is progress. `last`: when a member last came further.
pub fn progress_marker(own: &Observation, last_progress: Duration) -> impl PartialEq + use<> {
    let supervisor = own.supervisor.status();
    (
        supervisor.map(|s| (s.phase, s.pending_post_sync.is_none(), s.child.as_ref().map(|c| c.pid))),
        last_progress,
        own.wsrep.as_ref().map(|w| (w.local_state, w.cluster_size)),
    )
}

/// Has this member come up? `idle`: for how long nothing of [`progress_marker`] has changed; `stall`: for how long
/// that may be.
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
    // An order ends by itself, and whoever gave it tells of its progress.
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
    // Beside a cluster that serves, or may serve, one that does not is no cold start: the next stop would be one too
    // many.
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

/// Whether BOSH may be yet to start this member. An agent that answers with an error is up.
fn is_not_started(peer: &PeerStatus) -> bool {
    match &peer.poll_result {
        PollResult::ConnectionRefused | PollResult::NoResponse(_) => true,
        PollResult::Ok(observation) => observation.supervisor.status().is_none() && observation.process.is_none(),
        PollResult::WrongInstance(_) | PollResult::InvalidResponse(_) => false,
    }
}

/// Whether it expects other members than this one does. Nothing is bootstrapped until BOSH has come to it too.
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
    use crate::types::observation::SupervisorPoll;

    const STALL_TIMEOUT: Duration = Duration::from_secs(600);

    // Covers: K2, K10
    #[test]
    fn post_start_passes_when_synced_or_on_cold_start() {
        let waiting_for = |seconds| {
            down_member(0, 9).with(|o| {
                if let SupervisorPoll::Present(s) = &mut o.supervisor {
                    s.phase_elapsed_secs = seconds
                }
            })
        };
        let refusing = down_member(0, 9).with(|o| {
            if let SupervisorPoll::Present(s) = &mut o.supervisor {
                s.join_refusal = Some("AheadOfCluster".into());
            }
        });
        let crashing = down_member(0, 9).with(|o| {
            o.crashes.consecutive = 3;
            o.crashes.last_exit = Some("exit status 1".into());
        });
        let post_sync_pending = primary_member(0, 9, &[0, 1, 2]).with(|o| {
            if let SupervisorPoll::Present(s) = &mut o.supervisor {
                s.pending_post_sync = Some("seed user x".into());
            }
        });
        let joining = |state| primary_member(0, 9, &[0, 1, 2]).with_wsrep_state(Primary, state);
        let serving_peer = || reachable(primary_member(1, 9, &[0, 1, 2]));
        let unusable = PeerStatus { poll_result: PollResult::InvalidResponse("401".into()), ..unreachable_peer(1) };
        let rows = [
            (primary_member(0, 9, &[0]), vec![unreachable_peer(1), unreachable_peer(2)], 0, "Ready", "it serves"),
            (post_sync_pending.clone(), vec![serving_peer()], 9, "Wait", "its users are not seeded yet"),
            (post_sync_pending, vec![serving_peer()], 600, "Cannot", "its users cannot be seeded"),
            (joining(Joining), vec![serving_peer()], 0, "Wait", "it joins"),
            (joining(Joined), vec![serving_peer()], 599, "Wait", "it catches up"),
            (joining(Joining), vec![serving_peer()], 600, "Cannot", "a transfer that stands still"),
            (waiting_for(4), vec![refusing_peer(1), refusing_peer(2)], 4, "Wait", "too soon to tell"),
            (waiting_for(5), vec![refusing_peer(1), refusing_peer(2)], 5, "ColdStart", "bosh start, the first"),
            (
                waiting_for(29),
                vec![refusing_peer(1), unreachable_peer(2)],
                29,
                "Wait",
                "silence may be a network that is slow",
            ),
            (
                waiting_for(30),
                vec![reachable(down_member(1, 9)), unreachable_peer(2)],
                30,
                "ColdStart",
                "bosh start, the second",
            ),
            (
                waiting_for(30),
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 9).without_supervisor())],
                30,
                "ColdStart",
                "its agent is up first",
            ),
            (
                waiting_for(30),
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 9))],
                30,
                "Wait",
                "all are up, and bring the cluster back",
            ),
            (
                waiting_for(600),
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 9))],
                600,
                "Cannot",
                "all are up, and nothing comes of it",
            ),
            (
                waiting_for(5),
                vec![reachable(down_member(1, 9).with_expected_members(4))],
                5,
                "ColdStart",
                "in an outage, a scale-out is taken back",
            ),
            (waiting_for(30), vec![serving_peer(), unreachable_peer(2)], 30, "Wait", "there is a cluster to join"),
            (waiting_for(30), vec![unusable.clone(), unusable], 30, "Wait", "a wrong password is no cold start"),
            (
                waiting_for(30).with_phase(SupervisorPhase::RecoveringPosition),
                vec![refusing_peer(1)],
                30,
                "Wait",
                "its own recovery may yet fail",
            ),
            (refusing, vec![serving_peer()], 0, "Cannot", "a person must decide"),
            (crashing, vec![serving_peer()], 0, "Cannot", "it dies again and again"),
            (down_member(0, 9).without_supervisor(), vec![serving_peer()], 59, "Wait", "monit starts it again"),
            (down_member(0, 9).without_supervisor(), vec![serving_peer()], 60, "Cannot", "it does not run"),
            (
                down_member(0, 9).fenced(),
                vec![reachable(down_member(1, 9).fenced())],
                900,
                "Wait",
                "an errand is at work",
            ),
        ];
        check_all_rows(rows, |(own, others, idle, expected, case)| {
            let actual = format!("{:?}", check_post_start(&own, &others, Duration::from_secs(idle), STALL_TIMEOUT));
            assert!(actual.starts_with(expected), "{case}: {actual}");
        });
    }
}
