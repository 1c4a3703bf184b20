//! The coordinator step that stops the fenced members and waits for their position recovery, so that the bootstrap
//! decision compares final positions.

use std::time::Duration;

use super::{BootstrapFailure, CoordinatorContext, MemberQueue, RESEND_INTERVAL, find_peer};
use crate::rules::bootstrap::BYSTANDER_GRACE_SECS;
use crate::types::observation::peer_status::total_position_recovery_progress;
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};

/// Tracks the members that the coordinator is waiting on to stop and recover their positions.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct MemberStopTracker {
    started_at: Duration,
    last_progress_at: Duration,
    /// Highest total of the members' position recovery progress counters seen so far.
    recovery_progress: u64,
    pending: Vec<usize>,
    /// Members still to be sent a stop command in the current round.
    recipients: Option<MemberQueue>,
    last_sent_at: Duration,
    last_refusal: Option<String>,
}

impl MemberStopTracker {
    /// Starts stopping the `fenced` members. Returns `None` if all are already stopped.
    pub(super) fn new(
        fenced: &[usize],
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> Option<MemberStopTracker> {
        let pending = members_not_stopped(fenced, peers, context);
        let recipients = Some(MemberQueue::from_slice(&pending)?);
        let recovery_progress = total_position_recovery_progress(peers);
        Some(MemberStopTracker {
            started_at: context.now,
            last_progress_at: context.now,
            recovery_progress,
            pending,
            recipients,
            last_sent_at: context.now,
            last_refusal: None,
        })
    }

    /// Returns whether the coordinator has waited long enough for members that the proof does not need.
    pub(super) fn is_overdue(&self, now: Duration) -> bool {
        now.saturating_sub(self.started_at).as_secs() >= BYSTANDER_GRACE_SECS
    }

    pub(super) fn pending_members(&self) -> &[usize] {
        &self.pending
    }

    pub(super) fn next_recipient(&self) -> Option<usize> {
        Some(self.recipients.as_ref()?.head)
    }

    /// Records that a stop command was sent, and advances to the next member. `refusal` is the error if it failed.
    pub(super) fn on_command_sent(self, refusal: Option<String>) -> MemberStopTracker {
        MemberStopTracker {
            recipients: self.recipients.as_ref().and_then(MemberQueue::advance),
            last_refusal: refusal.or(self.last_refusal),
            ..self
        }
    }

    /// Updates the members still to stop from a poll. Returns `Ok(None)` once all are stopped, and an error if they
    /// make no progress within the stop timeout.
    pub(super) fn on_poll(
        self,
        fenced: &[usize],
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> Result<Option<MemberStopTracker>, BootstrapFailure> {
        let pending = members_not_stopped(fenced, peers, context);
        if pending.is_empty() {
            return Ok(None);
        }
        let recovery_progress = total_position_recovery_progress(peers).max(self.recovery_progress);
        let last_progress_at =
            if recovery_progress == self.recovery_progress { self.last_progress_at } else { context.now };
        if context.now.saturating_sub(last_progress_at) > context.timeouts.stop {
            return Err(BootstrapFailure::StopTimedOut(context.timeouts.stop, pending, self.last_refusal));
        }
        // Resend to members that still run: the command was lost, or the member restarted after its fence expired.
        let is_still_running = |member: &usize| {
            let observation = find_peer(context.cluster, peers, *member).and_then(PeerStatus::observation);
            observation.is_some_and(|o| o.process.is_some() && supervisor_phase(o) != Some(SupervisorPhase::Stopping))
        };
        let resend_due = context.now.saturating_sub(self.last_sent_at) >= RESEND_INTERVAL;
        let still_running: Vec<usize> =
            pending.iter().copied().filter(|member| resend_due && is_still_running(member)).collect();
        let last_sent_at = if still_running.is_empty() { self.last_sent_at } else { context.now };
        Ok(Some(MemberStopTracker {
            last_progress_at,
            recovery_progress,
            pending,
            recipients: MemberQueue::from_slice(&still_running),
            last_sent_at,
            ..self
        }))
    }
}

fn members_not_stopped(fenced: &[usize], peers: &[PeerStatus], context: &CoordinatorContext) -> Vec<usize> {
    let is_pending =
        |member: &&usize| !is_fenced_and_stopped_after_position_recovery(find_peer(context.cluster, peers, **member));
    fenced.iter().filter(is_pending).copied().collect()
}

/// Returns whether the member is reachable, fenced and stopped, and has finished position recovery.
fn is_fenced_and_stopped_after_position_recovery(peer: Option<&PeerStatus>) -> bool {
    peer.and_then(PeerStatus::observation)
        .is_some_and(|o| o.process.is_none() && supervisor_phase(o) == Some(SupervisorPhase::Fenced))
}

fn supervisor_phase(observation: &Observation) -> Option<SupervisorPhase> {
    Some(observation.supervisor.status()?.phase)
}
