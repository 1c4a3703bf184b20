//! Decides whether BOSH's `post-start` hook passes, fails or keeps waiting for a member to come up.
//!
//! BOSH starts instances one at a time and waits for each. A member that needs peers which BOSH has not started yet
//! would deadlock the deploy, so the hook reports such a cold start and passes.
//!
//! Passing lets BOSH stop the next member. It is therefore wrong if the peers are in fact serving, and this member only
//! cannot reach them: because the deploy changes their IP addresses, or because of a network fault.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use protocol::format::format_names;
use protocol::rules::full_disks::find_full_disks_that_delay_start;
use protocol::rules::leave::is_primary_with_complete_data;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::supervisor::activity_text::SEEDING_FAILED_PREFIX;
use protocol::timers::COLD_START_DELAY_UNREACHABLE;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::{Observation, PeerStatus, PollResult, SupervisorPhase};

/// Time that a member waits before assuming a cold start, if the missing peers' VMs respond but run nothing.
const COLD_START_DELAY: Duration = Duration::from_secs(5);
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
    /// The member has disk space and waits for the listed peers, whose disks are full, so the deploy may continue.
    DisksFull(Vec<String>),
    Fail(NotReadyReason),
    Wait(NotReadyReason),
}

/// Reason why a member is not ready yet during `post-start`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotReadyReason {
    NoSupervisor,
    /// The join rule refused the member, and an operator must decide. Holds the refusal message.
    JoinRefused(String),
    /// Seeding has failed, and a retry cannot fix that. Holds the error.
    SeedingFailed(String),
    /// `mariadbd` keeps crashing. Holds the number of consecutive crashes and a description of the last exit.
    CrashLoop(u32, Option<String>),
    /// The listed peers still serve at the addresses that they had before this deploy.
    PeersAtPreviousAddress(Vec<String>),
    /// The listed peers were serving when this member left, and their VMs do not respond now.
    PeersUnreachable(Vec<String>),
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
            NotReadyReason::SeedingFailed(reason) => write!(f, "{reason}. The member serves clients meanwhile"),
            NotReadyReason::CrashLoop(times, last_exit) => {
                write!(f, "mariadbd crashed {times} times in a row")?;
                last_exit.as_ref().map_or(Ok(()), |last_exit| write!(f, "; last: {last_exit}"))
            }
            NotReadyReason::PeersAtPreviousAddress(peers) => write!(
                f,
                "the cluster ({}) still serves at the IP addresses that it had before this deploy, and continuing \
                 would stop it. Undo the change of network, static IPs or vm_strategy, and deploy with \
                 features.use_dns_addresses: true. Then make the change in a second deploy",
                format_names(peers)
            ),
            NotReadyReason::PeersUnreachable(peers) => write!(
                f,
                "it cannot reach {}, which may still be serving, so BOSH must not stop another member. Repair the \
                 network and try again. If those VMs were deleted, start all instances with `bosh start`",
                format_names(peers)
            ),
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

/// Returns the unreachable peers whose address has changed since this member last saw them, each with its previous
/// address.
pub fn peers_at_previous_address(own: &Observation, others: &[PeerStatus]) -> Vec<Member> {
    let previous = |peer: &PeerStatus| {
        let known = own.member_state.known_member(&peer.member).filter(|known| known.address != peer.member.address)?;
        Some(Member { address: known.address.clone(), ..peer.member.clone() })
    };
    others.iter().filter(|peer| peer.observation().is_none()).filter_map(previous).collect()
}

/// Decides whether `post-start` passes, fails or keeps waiting.
///
/// `moved` holds the results of polling [`peers_at_previous_address`]. `idle` is the time since
/// [`startup_progress_marker`] last changed, and `stall_timeout` is the limit for it.
pub fn check_post_start(
    own: &Observation,
    others: &[PeerStatus],
    moved: &[PeerStatus],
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
    if let Some(reason) = &supervisor.pending_post_sync
        && reason.starts_with(SEEDING_FAILED_PREFIX)
    {
        return PostStartDecision::Fail(NotReadyReason::SeedingFailed(reason.clone()));
    }
    if own.monitoring.crashes.is_crash_loop() {
        return PostStartDecision::Fail(NotReadyReason::CrashLoop(
            own.monitoring.crashes.consecutive,
            own.monitoring.crashes.last_exit.clone(),
        ));
    }
    if supervisor.phase_elapsed_secs >= COLD_START_DELAY.as_secs()
        && let Some(full) = find_full_disks_that_delay_start(own, others)
    {
        return PostStartDecision::DisksFull(full);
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
    let serving_elsewhere = member_names(moved.iter().filter(|peer| is_primary_with_complete_data(peer)));
    if is_waiting && no_primary && !serving_elsewhere.is_empty() {
        return PostStartDecision::Fail(NotReadyReason::PeersAtPreviousAddress(serving_elsewhere));
    }
    let pending_peers: Vec<&PeerStatus> =
        others.iter().filter(|v| is_not_started(v) || has_different_member_list(v, own)).collect();
    let delay = if others.iter().any(is_silent) { COLD_START_DELAY_UNREACHABLE } else { COLD_START_DELAY };
    if is_waiting && no_primary && !pending_peers.is_empty() && supervisor.phase_elapsed_secs >= delay.as_secs() {
        let may_be_serving = member_names(others.iter().filter(|v| is_silent(v) && was_serving_at_own_stop(v, own)));
        if !may_be_serving.is_empty() {
            return PostStartDecision::Fail(NotReadyReason::PeersUnreachable(may_be_serving));
        }
        return PostStartDecision::ColdStart(member_names(pending_peers), supervisor.detail.clone());
    }
    PostStartDecision::Wait(NotReadyReason::SupervisorActivity(supervisor.detail.clone()))
}

fn member_names<'a>(peers: impl IntoIterator<Item = &'a PeerStatus>) -> Vec<String> {
    peers.into_iter().map(|peer| peer.member.name.clone()).collect()
}

/// Returns true if the poll does not show whether anything runs on the peer's VM.
fn is_silent(peer: &PeerStatus) -> bool {
    peer.observation().is_none() && !peer.all_ports_refused()
}

/// Returns true if `own` left gracefully while the peer stayed in the cluster. That peer then sees nothing wrong with
/// this member's absence, and would let BOSH stop it too. After a crash, the peer's own drain refuses.
fn was_serving_at_own_stop(peer: &PeerStatus, own: &Observation) -> bool {
    let state = &own.member_state;
    let left_last = state.last_view.last_to_leave_position.is_some()
        && state.last_view.last_to_leave_position == own.position_status.position();
    state.last_view.left_gracefully
        && !left_last
        && state.known_member(&peer.member).is_some()
        && !state.peers.gracefully_departed.contains(&peer.member.name)
}

/// Returns true if BOSH may not have started this peer yet. An agent that responds with an error has been started.
fn is_not_started(peer: &PeerStatus) -> bool {
    match &peer.poll_result {
        PollResult::ConnectionRefused | PollResult::NoResponse(_) => true,
        PollResult::Ok(observation) => observation.supervisor.status().is_none() && observation.process.is_none(),
        PollResult::WrongInstance(_) | PollResult::InvalidResponse(_) | PollResult::UnknownFormat(_) => false,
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
    use protocol::fixtures::*;
    use protocol::types::observation::SupervisorPollResult;

    use super::*;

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
            o.monitoring.crashes.consecutive = 3;
            o.monitoring.crashes.last_exit = Some("exit status 1".into());
        });
        let post_sync_pending = primary_member(0, 9, &[0, 1, 2]).with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.pending_post_sync = Some("seed user x".into());
            }
        });
        let unseedable = post_sync_pending.clone().with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.pending_post_sync = Some(format!("{SEEDING_FAILED_PREFIX}could not create database x"));
            }
        });
        let joining = |state| primary_member(0, 9, &[0, 1, 2]).with_wsrep_state(Primary, state);
        let serving_peer = || reachable(primary_member(1, 9, &[0, 1, 2]));
        let unusable = PeerStatus { poll_result: PollResult::InvalidResponse("401".into()), ..unreachable_peer(1) };
        let rows = [
            (primary_member(0, 9, &[0]), vec![unreachable_peer(1), unreachable_peer(2)], 0, "Ready", "Synced"),
            (post_sync_pending.clone(), vec![serving_peer()], 9, "Wait", "its users are not seeded yet"),
            (post_sync_pending, vec![serving_peer()], 600, "Fail", "its users cannot be seeded"),
            (unseedable, vec![serving_peer()], 0, "Fail(SeedingFailed", "a retry cannot fix the error"),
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
            let actual =
                format!("{:?}", check_post_start(&own, &others, &[], Duration::from_secs(idle), STALL_TIMEOUT));
            assert!(actual.starts_with(expected), "{case}: {actual}");
        });
    }

    #[test]
    fn post_start_fails_if_the_unreachable_peers_may_be_serving() {
        let left = || {
            down_member(0, 9).stopped_cleanly().with(|o| {
                o.member_state.peers.known_members = known_members(&[0, 1, 2]);
                o.member_state.last_view.left_gracefully = true;
                o.member_state.last_view.last_to_leave_position = None;
            })
        };
        let left_second = left().with(|o| o.member_state.record_peer_departure("mysql/2", false));
        let once_left_last = left().with(|o| o.member_state.last_view.last_to_leave_position = Some(position_at(5)));
        let crashed = left().with(|o| o.member_state.last_view.left_gracefully = false);
        let serving = reachable(primary_member(1, 9, &[1, 2]));
        let rows = [
            (left(), refusing_peer(2), vec![], "ColdStart", "bosh start"),
            (left(), refusing_peer(2), vec![serving], "Fail(PeersAtPreviousAddress", "create-swap-delete"),
            (left(), refusing_peer(2), vec![unreachable_peer(1)], "ColdStart", "addresses changed while stopped"),
            (left(), unreachable_peer(2), vec![], "Fail(PeersUnreachable", "a network fault during a deploy"),
            (left_second, unreachable_peer(2), vec![], "ColdStart", "the peer was stopped first"),
            (left().safe_to_bootstrap(), unreachable_peer(2), vec![], "ColdStart", "this member left last"),
            (once_left_last, unreachable_peer(2), vec![], "Fail(PeersUnreachable", "it left last at an earlier stop"),
            (crashed, unreachable_peer(2), vec![], "ColdStart", "bosh cck recreates one VM at a time"),
        ];
        check_all_rows(rows, |(own, second_peer, moved, expected, case)| {
            let decision =
                check_post_start(&own, &[refusing_peer(1), second_peer], &moved, Duration::ZERO, STALL_TIMEOUT);
            assert!(format!("{decision:?}").starts_with(expected), "{case}: {decision:?}");
        });
    }

    #[test]
    fn only_unreachable_peers_with_a_new_address_are_polled_at_the_previous_one() {
        let own = down_member(0, 9).with(|o| o.member_state.peers.known_members = known_members(&[0, 1, 2, 3]));
        let moved = |peer: PeerStatus| PeerStatus { member: Member { address: "new".into(), ..peer.member }, ..peer };
        let others =
            [moved(refusing_peer(1)), refusing_peer(2), moved(reachable(down_member(3, 9))), moved(refusing_peer(4))];
        assert_eq!(peers_at_previous_address(&own, &others), [member(1)]);
    }

    fn serving(n: u32) -> Observation {
        primary_member(n, 9, &[1, 2])
    }

    fn full(observation: Observation) -> Observation {
        observation.with(|o| {
            (o.monitoring.host.free_bytes, o.monitoring.host.datadir_write_error) = (Some(0), Some("no space".into()))
        })
    }

    fn waiting(n: u32) -> Observation {
        down_member(n, 9).with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.phase_elapsed_secs = 5;
            }
        })
    }

    #[test]
    fn post_start_passes_if_only_full_disks_keep_the_member_waiting() {
        let full_peer = |n| reachable(full(serving(n)));
        let rows = [
            (waiting(0), [full_peer(1), full_peer(2)], true, "the first member"),
            (waiting(0), [reachable(waiting(1)), full_peer(2)], true, "the second member"),
            (waiting(0), [reachable(waiting(1)), reachable(full(waiting(2)))], true, "the full member is down"),
            (waiting(0), [reachable(waiting(1)), reachable(waiting(2))], false, "the last member"),
            (full(waiting(0)), [full_peer(1), full_peer(2)], false, "the deploy freed no space"),
            (waiting(0), [reachable(serving(1)), full_peer(2)], false, "a donor has space"),
            (waiting(0), [unreachable_peer(1), full_peer(2)], false, "no bootstrap could be proven"),
        ];
        check_all_rows(rows, |(own, others, expected, case)| {
            let decision = check_post_start(&own, &others, &[], Duration::ZERO, Duration::from_secs(600));
            assert_eq!(matches!(decision, PostStartDecision::DisksFull(_)), expected, "{case}: {decision:?}");
        });
    }
}
