//! The timers of a stall: when it is published, when the member may leave, and when it returns.

use std::time::Duration;

use galera::wsrep::{WsrepLocalState, WsrepStatus};

use super::backoff::RemovalBackoff;
use super::dropouts::{DropoutCounter, Presence};
use crate::timers::{DISK_DETECTION_DELAY, DISK_HANG_TIMEOUT, STALL_PUBLISH_DELAY};
use crate::types::stall::{Removal, RemovalRefused, StallCause, WriteStall, WriterFault};

/// Time for which DDL may run on a full disk. It usually fails sooner, and the vote then removes the member. Galera takes
/// seconds to notice an isolation, and a member that votes meanwhile wins alone and returns with the old table.
const FULL_DISK_DDL_DELAY: Duration = Duration::from_secs(60);
/// Time without progress after which a removed server is restarted. Its sessions have been killed, so it is deadlocked.
const RESTART_DELAY: Duration = Duration::from_secs(60);

/// One measurement of the local server.
#[derive(Debug, Clone, Default)]
pub struct StallSample {
    /// `None` if the server does not answer.
    pub wsrep: Option<WsrepStatus>,
    /// Whether the server may accept application writes.
    pub is_writer: bool,
    /// Whether the deployment has a single writer, and this server is closed.
    pub is_standby: bool,
    /// Whether the server has committed since the last sample.
    pub has_committed: bool,
    /// What the next commit waits for; `None` if no write is waiting.
    pub obstacle: Option<StallCause>,
    /// See [`HandoverDeadline`](crate::rules::writer::handover::HandoverDeadline).
    pub overdue_handover: Option<WriterFault>,
    pub is_ddl_in_progress: bool,
    /// See [`would_restart_make_room`](crate::rules::disk_reserve::would_restart_make_room).
    pub would_restart_make_room: bool,
    /// See [`super::is_vote_needed`].
    pub is_needed: bool,
    /// See [`super::is_unreachable_for_peers`].
    pub is_unreachable: bool,
    /// Whether the member's own records put it in maintenance mode, or its peers' copies if those are unreadable.
    pub in_maintenance: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StallDecision {
    /// Publish the stall, poll the peers, and pass the result of [`super::check_removal`] to the tracker.
    CheckRemoval,
    /// End the application sessions of a standby, one of which probably holds the lock that its appliers wait for.
    EndReaderSessions,
    /// Cut the Galera connections of a member that has lost quorum. The stall is already published as removed.
    StayOut,
    Rejoin,
    RestartServer,
    RestartToFreeDisk,
}

/// The stall of the local member over time. All times are offsets from the same starting instant.
#[derive(Debug, Default)]
pub struct StallTracker {
    /// `None` if the member never leaves.
    timeout: Option<Duration>,
    current: Option<TrackedStall>,
    committed_at: Duration,
    backoff: RemovalBackoff,
    dropouts: DropoutCounter,
}

#[derive(Debug)]
struct TrackedStall {
    started_at: Duration,
    progressed_at: Duration,
    cause: StallCause,
    removal: Removal,
    has_ended_sessions: bool,
}

impl TrackedStall {
    fn new(started_at: Duration, cause: StallCause) -> TrackedStall {
        let removal = Removal::Pending;
        TrackedStall { started_at, progressed_at: started_at, cause, removal, has_ended_sessions: false }
    }
}

impl StallTracker {
    pub fn new(timeout: Option<Duration>) -> StallTracker {
        StallTracker { timeout, ..StallTracker::default() }
    }

    /// Returns the stall to publish.
    pub fn stall(&self, now: Duration) -> Option<WriteStall> {
        let TrackedStall { started_at, progressed_at, cause, removal, .. } = self.current.as_ref()?;
        let is_due = match cause {
            _ if *removal == Removal::Done => true,
            StallCause::DiskFull | StallCause::Handover(_) => true,
            StallCause::LongStatement(_) => now >= *started_at + STALL_PUBLISH_DELAY,
            _ => now >= *progressed_at + STALL_PUBLISH_DELAY,
        };
        let stalled_secs = now.saturating_sub(*started_at).as_secs();
        is_due.then(|| WriteStall { stalled_secs, cause: cause.clone(), removal: removal.clone() })
    }

    pub fn on_sample(&mut self, sample: &StallSample, now: Duration) -> Option<StallDecision> {
        // The commits of a server that does not answer are inferred from its peers, and may be ten seconds old.
        if sample.has_committed && sample.wsrep.is_some() {
            self.committed_at = now;
        }
        match sample.wsrep.as_ref().map(|wsrep| wsrep.is_self_isolated) {
            Some(false) if self.is_removed() => self.current = None,
            // The agent has been restarted since it removed the member.
            Some(true) if !self.is_removed() => {
                let cause = sample.obstacle.clone().unwrap_or_default();
                self.current = Some(TrackedStall { removal: Removal::Done, ..TrackedStall::new(now, cause) });
                self.backoff.removed_at = now;
            }
            _ => {}
        }
        let is_flapping = match &sample.wsrep {
            Some(wsrep) => self.dropouts.on_sample(Presence::of_member(wsrep), now),
            None => false,
        };
        if is_flapping && self.timeout.is_some() && !sample.in_maintenance {
            self.current =
                Some(TrackedStall { removal: Removal::Done, ..TrackedStall::new(now, StallCause::Flapping) });
            self.backoff.on_flapping(now);
            return Some(StallDecision::StayOut);
        }
        let command = if self.is_removed() {
            self.on_sample_while_removed(sample, now)
        } else {
            self.on_sample_while_member(sample, now)
        };
        // The check of a removal publishes its own refusal, and a member may always return.
        let is_allowed_in_maintenance = matches!(command, Some(StallDecision::CheckRemoval | StallDecision::Rejoin));
        if sample.in_maintenance && !is_allowed_in_maintenance { None } else { command }
    }

    fn is_removed(&self) -> bool {
        self.current.as_ref().is_some_and(|stall| stall.removal == Removal::Done)
    }

    fn on_sample_while_member(&mut self, sample: &StallSample, now: Duration) -> Option<StallDecision> {
        let previous = self.current.take();
        // A successor could not open during a schema change either.
        let handover = if sample.is_ddl_in_progress { None } else { sample.overdue_handover.map(StallCause::Handover) };
        let cause = sample.obstacle.clone().filter(|cause| can_block_cluster(sample, cause)).or(handover)?;
        let started_at = match cause {
            StallCause::DiskFault(_) => {
                now.saturating_sub(DISK_HANG_TIMEOUT + DISK_DETECTION_DELAY).max(self.committed_at)
            }
            _ => now,
        };
        let new = TrackedStall::new(started_at, cause.clone());
        // A member still commits with these causes, so their time does not count for another.
        let has_own_timer = |cause: &StallCause| matches!(cause, StallCause::DiskFull | StallCause::Handover(_));
        let previous =
            previous.filter(|stall| stall.cause == cause || !(has_own_timer(&stall.cause) || has_own_timer(&cause)));
        let stall = self.current.insert(previous.unwrap_or(new));
        stall.progressed_at = stall.progressed_at.min(started_at);
        if matches!(cause, StallCause::LongStatement(_)) {
            (stall.cause, stall.progressed_at) = (cause, now);
            stall.removal = Removal::Refused(RemovalRefused::Progressing);
            return None;
        }
        if matches!(stall.cause, StallCause::LongStatement(_)) {
            // A statement can pause for a moment, for example for an fsync.
            if now < stall.progressed_at + STALL_PUBLISH_DELAY {
                return None;
            }
            (stall.started_at, stall.removal) = (stall.progressed_at, Removal::Pending);
        }
        stall.cause = cause;
        let Some(timeout) = self.timeout else {
            stall.removal = Removal::Refused(RemovalRefused::Disabled);
            return None;
        };
        // Even without flow control, the lock freezes what all its readers see, and keeps it from taking over.
        let may_blame_reader = sample.is_standby && matches!(stall.cause, StallCause::Lock(_));
        if may_blame_reader && !stall.has_ended_sessions && now >= stall.progressed_at + STALL_PUBLISH_DELAY {
            stall.has_ended_sessions = true;
            return Some(StallDecision::EndReaderSessions);
        }
        let timeout = match stall.cause {
            StallCause::Handover(_) => Duration::ZERO,
            StallCause::DiskFull if sample.is_ddl_in_progress => FULL_DISK_DDL_DELAY,
            StallCause::DiskFull => STALL_PUBLISH_DELAY,
            _ => timeout.max(STALL_PUBLISH_DELAY),
        };
        (now >= stall.progressed_at + timeout).then_some(StallDecision::CheckRemoval)
    }

    fn on_sample_while_removed(&mut self, sample: &StallSample, now: Duration) -> Option<StallDecision> {
        let stall = self.current.as_mut()?;
        let has_disk_fault = sample.obstacle.as_ref().is_some_and(StallCause::is_disk);
        let is_progressing = sample.has_committed || matches!(sample.obstacle, Some(StallCause::LongStatement(_)));
        // The loss of quorum is the last event in the queue, and clears `wsrep_ready`.
        let has_applied_all = sample.wsrep.as_ref().is_some_and(|wsrep| !wsrep.ready && wsrep.local_recv_queue == 0);
        let can_rejoin = has_applied_all && !sample.is_writer && sample.obstacle.is_none();
        // A restart does not repair a disk, unless temporary tables have filled it.
        if has_disk_fault || is_progressing || can_rejoin {
            stall.progressed_at = now;
        }
        let may_return = sample.is_needed || (self.backoff.has_passed(now) && !sample.is_unreachable);
        if sample.wsrep.as_ref().is_some_and(WsrepStatus::is_primary) {
            // If this lasts, an agent has died between changing its marker file and `gmcast.isolate`. Clear both.
            (now >= self.backoff.removed_at + RESTART_DELAY).then_some(StallDecision::Rejoin)
        } else if can_rejoin {
            may_return.then_some(StallDecision::Rejoin)
        } else if sample.obstacle == Some(StallCause::DiskFull) && sample.would_restart_make_room {
            may_return.then_some(StallDecision::RestartToFreeDisk)
        } else {
            (now >= stall.progressed_at + RESTART_DELAY).then_some(StallDecision::RestartServer)
        }
    }

    /// Returns whether the member leaves now. A peer may have begun to stop because this member published `Refused`, so
    /// the member then publishes `Pending` and polls again before it leaves.
    pub fn on_removal_checked(&mut self, result: Result<(), RemovalRefused>, now: Duration) -> bool {
        let Some(stall) = &mut self.current else { return false };
        stall.removal = match (result, &stall.removal) {
            (Err(reason), _) => Removal::Refused(reason),
            (Ok(()), Removal::Refused(_)) => Removal::Pending,
            (Ok(()), _) => Removal::Done,
        };
        if stall.removal != Removal::Done {
            return false;
        }
        stall.progressed_at = now;
        self.backoff.on_stall(now);
        true
    }

    /// Forgets the stall of a server that has exited. The supervisor has its own backoff for restarts.
    pub fn on_server_down(&mut self, now: Duration) {
        (self.current, self.committed_at, self.dropouts) = (None, now, DropoutCounter::default());
    }
}

/// Returns whether clients can come to wait for the member. A joiner or a desynced member sends no flow control.
fn can_block_cluster(sample: &StallSample, cause: &StallCause) -> bool {
    let is_awaited = |wsrep: &WsrepStatus| match wsrep.local_state {
        _ if !wsrep.is_primary() => false,
        WsrepLocalState::Synced | WsrepLocalState::Joined => true,
        WsrepLocalState::Donor => sample.is_writer || cause.is_disk() || wsrep.flow_control_requested,
        _ => false,
    };
    let is_stalled = *cause == StallCause::DiskFull || !sample.has_committed;
    is_stalled && sample.wsrep.as_ref().is_none_or(is_awaited)
}
