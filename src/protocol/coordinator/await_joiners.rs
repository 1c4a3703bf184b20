//! Who is on the way to Synced, and how far each has come. What is waited for is progress, and never a time alone.

use std::time::Duration;

use galera::uuid::Uuid;
use galera::wsrep::WsrepLocalState;

use super::{RESEND_INTERVAL, find_peer};
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::member::ClusterTopology;
use crate::types::observation::{Observation, PeerStatus};

/// So often a start of `mariadbd` counts as progress; what is begun again and again leads nowhere.
const MAX_STARTS_AS_PROGRESS: u32 = 3;
/// For so long a member is told to join that does not take the order.
const JOIN_COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
/// For so long nobody is seen to be primary, and the component counts as fallen: a joiner's view change hides it for
/// less.
const PRIMARY_LOST_TIMEOUT: Duration = Duration::from_secs(10);

/// How far a member has come on its way to Synced, and since when.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct JoinProgress {
    /// What its look at data at rest has done.
    recovery_progress: u64,
    pid: Option<i32>,
    server_progress: u64,
    start_count: u32,
    last_progress_at: Duration,
}

/// A climb that has come no further.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct JoinStall {
    /// For so long.
    pub duration: Duration,
    /// How often `mariadbd` was started, where that was too often.
    pub excessive_starts: Option<u32>,
}

impl JoinProgress {
    /// Before the first look.
    pub fn new(now: Duration) -> JoinProgress {
        JoinProgress { recovery_progress: 0, pid: None, server_progress: 0, start_count: 0, last_progress_at: now }
    }

    /// After another look at the member.
    pub(super) fn on_poll(self, peer: Option<&PeerStatus>, now: Duration) -> JoinProgress {
        peer.and_then(PeerStatus::observation).map_or(self, |observation| self.on_observation(observation, now))
    }

    /// After a look that shows this.
    pub fn on_observation(self, observation: &Observation, now: Duration) -> JoinProgress {
        let child = observation.supervisor.status().and_then(|s| s.child.as_ref());
        self.advance(
            observation.position_recovery_progress(),
            child.map(|child| (child.pid, child.startup_progress)),
            now,
        )
    }

    /// When it last came further.
    pub fn last_progress_at(&self) -> Duration {
        self.last_progress_at
    }

    /// After another look at what was done at rest, and at its `mariadbd` (process and work), if there is one.
    fn advance(self, recovery_progress: u64, child: Option<(i32, u64)>, now: Duration) -> JoinProgress {
        let (pid, server_progress) =
            child.map_or((self.pid, self.server_progress), |(pid, server_progress)| (Some(pid), server_progress));
        let restarted = self.pid != pid;
        let start_count = self.start_count + u32::from(restarted);
        let progressed = start_count <= MAX_STARTS_AS_PROGRESS
            && (restarted || server_progress != self.server_progress || recovery_progress > self.recovery_progress);
        // A galera-start that dies counts from 0 again, and what it did once is no progress a second time.
        JoinProgress {
            recovery_progress: recovery_progress.max(self.recovery_progress),
            pid,
            server_progress,
            start_count,
            last_progress_at: if progressed { now } else { self.last_progress_at },
        }
    }

    /// That nothing has come of it for longer than this, if so.
    pub(super) fn detect_stall(&self, now: Duration, timeout: Duration) -> Option<JoinStall> {
        let excessive_starts = Some(self.start_count).filter(|starts| *starts > MAX_STARTS_AS_PROGRESS);
        (now.saturating_sub(self.last_progress_at) > timeout)
            .then_some(JoinStall { duration: timeout, excessive_starts })
    }
}

/// Why a recovery is begun anew: what it made, or found, does not stand any more, or it is not known whether it does.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum BootstrapRetryReason {
    /// A member did not do what it was told, or its answer was lost; or it is not held any more.
    CommandFailed(String),
    /// For so long no member has been primary.
    PrimaryLost(Duration),
    /// This member was to begin, and its `mariadbd` has ended.
    ServerExited(usize),
    /// This member was not primary so long after it was promoted.
    PromotionTimedOut(usize, Duration),
    /// Members that were to begin together are stopped again; why.
    JointBootstrapFailed(JointBootstrapFailure),
}

/// Why members did not begin together.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum JointBootstrapFailure {
    /// One of them did not do what it was told, and said this.
    CommandFailed(String),
    /// So long after their start they had not found each other.
    ViewNotFormed(Duration),
    /// They have, and the one that begins was stopped in that moment.
    BootstrapMemberStopped,
}

/// Why a member is not in the cluster that came back.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum JoinFailure {
    /// It does not answer.
    Unreachable,
    /// A person left it out, and it could not be held: it decides by itself.
    Excluded,
    /// It refuses, and why.
    Refused(String),
    /// Nothing comes of its join.
    Stalled(JoinStall),
    /// Its `mariadbd` died at each of so many starts in a row, and not that of the member that began: it goes on trying
    /// by itself, more and more rarely, and nobody is held for it.
    RepeatedCrashes(u32),
}

/// Members that are on their way into a primary component.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct JoinTracker {
    /// Under which they are let join; none where they come by themselves.
    operation_id: Option<Uuid>,
    joiners: Vec<TrackedJoiner>,
    /// Since when nobody is seen to be primary.
    no_primary_since: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct TrackedJoiner {
    member: usize,
    progress: JoinProgress,
    /// Whether it is to be told to join, and when it was.
    needs_command: bool,
    command_sent_at: Duration,
    /// Since when it does not take the order, and why.
    failing_since: Option<(Duration, String)>,
    awaited: bool,
}

impl JoinTracker {
    /// From now on these are waited for, who come by themselves.
    pub fn new(members: &[usize], now: Duration) -> JoinTracker {
        let new_joiner = |member: &usize| TrackedJoiner {
            member: *member,
            progress: JoinProgress::new(now),
            needs_command: false,
            command_sent_at: now,
            failing_since: None,
            awaited: true,
        };
        JoinTracker { operation_id: None, joiners: members.iter().map(new_joiner).collect(), no_primary_since: None }
    }

    /// The same, under the order that holds them: who is seen not to have heard it is told to join.
    pub(super) fn for_operation(operation_id: Uuid, members: &[usize], now: Duration) -> JoinTracker {
        JoinTracker { operation_id: Some(operation_id), ..JoinTracker::new(members, now) }
    }

    /// These are told to join under the order that holds them, and waited for.
    pub(super) fn with_join_commands(operation_id: Uuid, members: &[usize], now: Duration) -> JoinTracker {
        let mut tracker = JoinTracker::for_operation(operation_id, members, now);
        tracker.joiners.iter_mut().for_each(|joiner| joiner.needs_command = true);
        tracker
    }

    /// All of them.
    pub(super) fn members(&self) -> impl Iterator<Item = usize> {
        self.joiners.iter().map(|joiner| joiner.member)
    }

    /// Who is still on its way.
    pub fn pending_members(&self) -> impl Iterator<Item = usize> {
        self.joiners.iter().filter(|joiner| joiner.awaited).map(|joiner| joiner.member)
    }

    /// Who is told to join next.
    pub(super) fn next_recipient(&self) -> Option<usize> {
        Some(self.joiners.iter().find(|joiner| joiner.needs_command)?.member)
    }

    /// After that one was told, and why it did not take the order, where it is not known to have.
    pub(super) fn on_command_sent(mut self, now: Duration, refusal: Option<String>) -> JoinTracker {
        if let Some(joiner) = self.joiners.iter_mut().find(|joiner| joiner.needs_command) {
            (joiner.needs_command, joiner.command_sent_at) = (false, now);
            let since = joiner.failing_since.as_ref().map_or(now, |(since, _)| *since);
            joiner.failing_since = refusal.map(|reason| (since, reason));
        }
        self
    }

    /// After another look at them, and at whom they join: who did not join, and why, once none of them is on its way
    /// any more.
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
    /// After another look: why it does not join, where that is known.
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
        // Its answer was lost, or the order was, or the hold had ended under which it joined.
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

/// Whether this member is held by the order, which has not let it start.
fn is_awaiting_start_command(observation: &Observation, operation_id: Uuid) -> bool {
    let fence = observation.supervisor.status().and_then(|s| s.fence.as_ref());
    observation.process.is_none()
        && fence.is_some_and(|fence| fence.operation_id == operation_id && !fence.start_allowed)
}

/// Whether this member is seen to be Synced, or to give its state to others by now.
pub fn is_synced_or_donor(peer: &PeerStatus) -> bool {
    let wsrep = peer.observation().and_then(|o| o.wsrep.as_ref());
    is_synced(peer) || wsrep.is_some_and(|w| w.is_primary() && w.local_state == WsrepLocalState::Donor)
}

/// Whether this member is seen to be Synced.
pub fn is_synced(peer: &PeerStatus) -> bool {
    peer.observation().and_then(|o: &Observation| o.wsrep.as_ref()).is_some_and(|w| w.is_synced())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{cluster_of_size, down_member, primary_member, reachable};

    #[test]
    // Promise 2: nothing is waited for without end, however busy it looks.
    fn repeated_restarts_do_not_count_as_join_progress() {
        let at = Duration::from_secs;
        let mut progress = JoinProgress::new(at(0));
        for (second, recovery_progress, child, since, case) in [
            (0, 0, None, 0, "it waits"),
            (5, 8, None, 5, "its storage engine recovers"),
            (10, 8, Some((7, 0)), 10, "it was started"),
            (20, 8, Some((7, 0)), 10, "it stands still"),
            (30, 8, Some((7, 5)), 30, "it wrote"),
            (40, 8, None, 30, "it is gone"),
            (50, 9, Some((8, 0)), 50, "begun again"),
            (60, 9, Some((9, 0)), 60, "and again"),
            (70, 9, Some((10, 3)), 60, "once too often"),
            (80, 10, Some((10, 9)), 60, "what it does then is not counted any more"),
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

    #[test]
    // R2: what a recovery made is looked at in each round, and a moment without it is not its end.
    // Covers: R2
    fn lost_primary_component_is_detected() {
        let cluster = cluster_of_size(3);
        let rows = [
            (vec![(0, true), (60, true)], false, "it stands"),
            (vec![(0, true), (1, false), (9, false), (10, true), (19, false)], false, "a view changed"),
            (vec![(0, true), (1, false), (11, false)], true, "it fell"),
            (vec![(0, false), (10, false)], true, "it never was"),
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
