//! Tracks joining members until they are Synced or have failed.
//!
//! A state transfer can take hours, so the timeout runs from a member's last progress, not from its start. Restarts
//! count as progress only a few times, which keeps the wait bounded in a crash loop.

use std::time::Duration;

use galera::uuid::Uuid;
use galera::wsrep::WsrepLocalState;

use super::{RESEND_INTERVAL, find_peer};
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::cluster_topology::ClusterTopology;
use crate::types::observation::{Observation, PeerStatus};

/// Number of `mariadbd` starts after which a joiner's activity no longer counts as progress, so that a restart loop
/// times out.
const MAX_STARTS_AS_PROGRESS: u32 = 3;
/// Time for which the coordinator keeps resending a join command that a member refuses or does not answer.
const JOIN_COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
/// Time without any primary member after which the primary component counts as lost. The view change caused by a joiner
/// is shorter than this.
const PRIMARY_LOST_TIMEOUT: Duration = Duration::from_secs(10);

/// A member's startup progress counters, and the time at which they last advanced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct StartupProgressTracker {
    /// Highest value seen of the member's position recovery progress counter.
    recovery_progress: u64,
    pid: Option<i32>,
    server_progress: u64,
    start_count: u32,
    last_progress_at: Duration,
}

/// Describes a start or join that has stopped making progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct JoinStall {
    /// The timeout that elapsed without progress.
    pub duration: Duration,
    /// Number of `mariadbd` starts, if the member is in a restart loop.
    pub excessive_starts: Option<u32>,
}

impl StartupProgressTracker {
    pub fn new(now: Duration) -> StartupProgressTracker {
        StartupProgressTracker {
            recovery_progress: 0,
            pid: None,
            server_progress: 0,
            start_count: 0,
            last_progress_at: now,
        }
    }

    pub(super) fn on_poll(self, peer: Option<&PeerStatus>, now: Duration) -> StartupProgressTracker {
        peer.and_then(PeerStatus::observation).map_or(self, |observation| self.on_observation(observation, now))
    }

    pub fn on_observation(self, observation: &Observation, now: Duration) -> StartupProgressTracker {
        let child = observation.supervisor.status().and_then(|s| s.child.as_ref());
        self.advance(
            observation.position_recovery_progress(),
            child.map(|child| (child.pid, child.startup_progress)),
            now,
        )
    }

    pub fn last_progress_at(&self) -> Duration {
        self.last_progress_at
    }

    /// Updates the progress counters, and the time of the last progress if they advanced. `child` is the PID and
    /// startup progress counter of the member's `mariadbd`, if it is running.
    fn advance(self, recovery_progress: u64, child: Option<(i32, u64)>, now: Duration) -> StartupProgressTracker {
        let (pid, server_progress) =
            child.map_or((self.pid, self.server_progress), |(pid, server_progress)| (Some(pid), server_progress));
        let restarted = self.pid != pid;
        let start_count = self.start_count + u32::from(restarted);
        let progressed = start_count <= MAX_STARTS_AS_PROGRESS
            && (restarted || server_progress != self.server_progress || recovery_progress > self.recovery_progress);
        // A restarted supervisor counts from 0 again. Keep the maximum, so that repeated work is not progress.
        StartupProgressTracker {
            recovery_progress: recovery_progress.max(self.recovery_progress),
            pid,
            server_progress,
            start_count,
            last_progress_at: if progressed { now } else { self.last_progress_at },
        }
    }

    /// Returns a stall if the member has made no progress for longer than `timeout`.
    pub(super) fn detect_stall(&self, now: Duration, timeout: Duration) -> Option<JoinStall> {
        let excessive_starts = Some(self.start_count).filter(|starts| *starts > MAX_STARTS_AS_PROGRESS);
        (now.saturating_sub(self.last_progress_at) > timeout)
            .then_some(JoinStall { duration: timeout, excessive_starts })
    }
}

/// The reason why a bootstrap attempt must be restarted from a fresh poll.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum BootstrapRetryReason {
    /// A member refused a command, its reply was lost, or its fence could not be renewed.
    CommandFailed(String),
    /// No member has been primary for the given time.
    PrimaryLost(Duration),
    /// The `mariadbd` of the bootstrapped member, given by its index, has exited.
    ServerExited(usize),
}

/// The reason why a member did not join the bootstrapped cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum JoinFailure {
    Unreachable,
    /// The member is a bystander, or the operator excluded it and it could not be fenced. Its supervisor decides on its
    /// own whether to join.
    Excluded,
    Refused(String),
    Stalled(JoinStall),
    /// The member's `mariadbd` crashed on this many consecutive starts. The coordinator does not wait for it; its
    /// supervisor keeps retrying with backoff.
    /// Not used if the bootstrapped member was crashing too.
    RepeatedCrashes(u32),
}

/// Tracks a set of members until each has joined the primary component or failed to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct JoinTracker {
    /// The operation under which join commands are sent; `None` if the members join on their own.
    operation_id: Option<Uuid>,
    joiners: Vec<TrackedJoiner>,
    no_primary_since: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct TrackedJoiner {
    member: usize,
    progress: StartupProgressTracker,
    needs_command: bool,
    command_sent_at: Duration,
    /// Time of the first of the consecutive failed join commands, and the latest error.
    failing_since: Option<(Duration, String)>,
    awaited: bool,
}

impl JoinTracker {
    /// Creates a tracker for members that join on their own, without join commands.
    pub fn new(members: &[usize], now: Duration) -> JoinTracker {
        let new_joiner = |member: &usize| TrackedJoiner {
            member: *member,
            progress: StartupProgressTracker::new(now),
            needs_command: false,
            command_sent_at: now,
            failing_since: None,
            awaited: true,
        };
        JoinTracker { operation_id: None, joiners: members.iter().map(new_joiner).collect(), no_primary_since: None }
    }

    /// Creates a tracker that first sends a join command to each of the fenced `members`.
    pub(super) fn with_join_commands(operation_id: Uuid, members: &[usize], now: Duration) -> JoinTracker {
        let mut tracker = JoinTracker { operation_id: Some(operation_id), ..JoinTracker::new(members, now) };
        tracker.joiners.iter_mut().for_each(|joiner| joiner.needs_command = true);
        tracker
    }

    pub(super) fn members(&self) -> impl Iterator<Item = usize> {
        self.joiners.iter().map(|joiner| joiner.member)
    }

    pub fn pending_members(&self) -> impl Iterator<Item = usize> {
        self.joiners.iter().filter(|joiner| joiner.awaited).map(|joiner| joiner.member)
    }

    pub(super) fn next_recipient(&self) -> Option<usize> {
        Some(self.joiners.iter().find(|joiner| joiner.needs_command)?.member)
    }

    /// Records that a join command was sent to the next recipient. `refusal` is the error if it was refused or got no
    /// reply.
    pub(super) fn on_command_sent(mut self, now: Duration, refusal: Option<String>) -> JoinTracker {
        if let Some(joiner) = self.joiners.iter_mut().find(|joiner| joiner.needs_command) {
            (joiner.needs_command, joiner.command_sent_at) = (false, now);
            let since = joiner.failing_since.as_ref().map_or(now, |(since, _)| *since);
            joiner.failing_since = refusal.map(|reason| (since, reason));
        }
        self
    }

    /// Processes a poll of the joiners and the members they join. Returns `Ok(None)` while any joiner is pending, then
    /// the members that failed to join. Returns an error if the primary component is lost.
    pub fn on_poll(
        &mut self,
        cluster: &ClusterTopology,
        peers: &[PeerStatus],
        now: Duration,
        stall_timeout: Duration,
    ) -> Result<Option<Vec<(usize, JoinFailure)>>, BootstrapRetryReason> {
        self.check_primary_exists(peers, now)?;
        let mut failures = Vec::new();
        for joiner in &mut self.joiners {
            let peer = find_peer(cluster, peers, joiner.member);
            let failure = joiner.on_poll(peer, self.operation_id, now, stall_timeout);
            joiner.awaited = failure.is_none() && !peer.is_some_and(is_synced_or_donor);
            failures.extend(failure.map(|reason| (joiner.member, reason)));
        }
        Ok(self.pending_members().next().is_none().then_some(failures))
    }

    fn check_primary_exists(&mut self, peers: &[PeerStatus], now: Duration) -> Result<(), BootstrapRetryReason> {
        if find_primary_components(peers.iter().filter_map(PeerStatus::observation)) != PrimaryComponents::None {
            self.no_primary_since = None;
            return Ok(());
        }
        let elapsed = now.saturating_sub(*self.no_primary_since.get_or_insert(now));
        if elapsed < PRIMARY_LOST_TIMEOUT { Ok(()) } else { Err(BootstrapRetryReason::PrimaryLost(elapsed)) }
    }
}

impl TrackedJoiner {
    /// Processes a poll of this joiner, and returns the failure if its join was refused or has stalled.
    fn on_poll(
        &mut self,
        peer: Option<&PeerStatus>,
        operation_id: Option<Uuid>,
        now: Duration,
        stall_timeout: Duration,
    ) -> Option<JoinFailure> {
        self.progress = self.progress.on_poll(peer, now);
        if peer.is_some_and(is_synced_or_donor) {
            return None;
        }
        let observation = peer.and_then(PeerStatus::observation);
        // The join command was lost, or the fence under which the member was joining has expired and been replaced.
        let missed_command = observation
            .is_some_and(|o| operation_id.is_some_and(|operation_id| is_awaiting_start_command(o, operation_id)));
        if observation.is_some() && !missed_command {
            self.failing_since = None;
        }
        if let Some(reason) = observation.and_then(|o| o.supervisor.status()?.join_refusal.clone()) {
            return Some(JoinFailure::Refused(reason));
        }
        let timed_out =
            self.failing_since.as_ref().filter(|(since, _)| now.saturating_sub(*since) > JOIN_COMMAND_TIMEOUT);
        if let Some((_, reason)) = timed_out {
            return Some(JoinFailure::Refused(reason.clone()));
        }
        self.needs_command = missed_command && now.saturating_sub(self.command_sent_at) >= RESEND_INTERVAL;
        self.progress.detect_stall(now, stall_timeout).map(JoinFailure::Stalled)
    }
}

/// Returns whether the member is stopped and fenced by `operation_id`, and has not received a start command.
fn is_awaiting_start_command(observation: &Observation, operation_id: Uuid) -> bool {
    let fence = observation.supervisor.status().and_then(|s| s.fence.as_ref());
    observation.process.is_none()
        && fence.is_some_and(|fence| fence.operation_id == operation_id && !fence.start_allowed)
}

pub fn is_synced_or_donor(peer: &PeerStatus) -> bool {
    let wsrep = peer.observation().and_then(|o| o.wsrep.as_ref());
    is_synced(peer) || wsrep.is_some_and(|w| w.is_primary() && w.local_state == WsrepLocalState::Donor)
}

pub fn is_synced(peer: &PeerStatus) -> bool {
    peer.observation().and_then(|o: &Observation| o.wsrep.as_ref()).is_some_and(|w| w.is_synced())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{cluster_of_size, down_member, primary_member, reachable};

    // Guarantee 2: every wait is bounded, even if the member looks busy.
    #[test]
    fn repeated_restarts_do_not_count_as_join_progress() {
        let at = Duration::from_secs;
        let mut progress = StartupProgressTracker::new(at(0));
        for (second, recovery_progress, child, since, case) in [
            (0, 0, None, 0, "waiting"),
            (5, 8, None, 5, "position recovery advances"),
            (10, 8, Some((7, 0)), 10, "first start"),
            (20, 8, Some((7, 0)), 10, "no progress"),
            (30, 8, Some((7, 5)), 30, "startup advances"),
            (40, 8, None, 30, "mariadbd exited"),
            (50, 9, Some((8, 0)), 50, "second start"),
            (60, 9, Some((9, 0)), 60, "third start"),
            (70, 9, Some((10, 3)), 60, "fourth start exceeds the limit"),
            (80, 10, Some((10, 9)), 60, "later progress is ignored"),
        ] {
            progress = progress.advance(recovery_progress, child, at(second));
            assert_eq!(progress.last_progress_at(), at(since), "{case}");
            let too_often = progress.detect_stall(at(999), at(30)).and_then(|stalled| stalled.excessive_starts);
            assert_eq!(too_often.is_some(), second >= 70, "{case}");
        }
        assert_eq!(
            progress.detect_stall(at(91), at(30)),
            Some(JoinStall { duration: at(30), excessive_starts: Some(4) })
        );
    }

    // Every poll checks for the primary component, and a brief gap does not count as its loss.
    // Covers: R2
    #[test]
    fn lost_primary_component_is_detected() {
        let cluster = cluster_of_size(3);
        let rows = [
            (vec![(0, true), (60, true)], false, "stays primary"),
            (vec![(0, true), (1, false), (9, false), (10, true), (19, false)], false, "brief gap during a view change"),
            (vec![(0, true), (1, false), (11, false)], true, "primary component lost"),
            (vec![(0, false), (10, false)], true, "never primary"),
        ];
        check_all_rows(rows, |(polls, expect_lost, case)| {
            let mut tracker = JoinTracker::new(&[1], Duration::ZERO);
            let lost = polls.iter().any(|(second, has_primary)| {
                let first = if *has_primary { primary_member(0, 9, &[0]) } else { down_member(0, 9) };
                let (peers, now) = ([reachable(first), reachable(down_member(1, 9))], Duration::from_secs(*second));
                tracker.on_poll(&cluster, &peers, now, Duration::from_secs(600)).is_err()
            });
            assert_eq!(lost, expect_lost, "{case}");
        });
    }
}
