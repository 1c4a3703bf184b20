//! Aborts a joint bootstrap whose view has not formed, so that the chosen member can be bootstrapped alone.
//!
//! **Invariant: the fallback never creates a second primary component.** The view can still form at the very moment of
//! the abort, before the chosen member has saved it, and the other participants could then remain primary without that
//! member. The fallback is therefore allowed only if:
//!
//! - No reachable participant has saved the joint view. If one has, the abort is cancelled.
//! - The chosen member and all other reachable participants are stopped and fenced.
//! - The unreachable participants are at most half of the view, so they cannot have quorum.

use std::time::Duration;

use super::await_joiners::{JointBootstrapFailure, StartupProgressTracker};
use super::bootstrapped_cluster::BootstrappedCluster;
use super::stop_members::{MemberStopTracker, is_fenced_and_stopped_after_position_recovery};
use super::{CoordinatorContext, MemberCommand, find_peer};
use crate::types::observation::PeerStatus;

/// Time to wait for unreachable participants when the fallback to a single bootstrap is unsafe without them.
const MEMBER_RETURN_TIMEOUT: Duration = Duration::from_secs(20);

/// The state of a joint bootstrap whose members the coordinator is stopping.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct JointBootstrapAbortTracker {
    new_cluster: Box<BootstrappedCluster>,
    /// The members' startup progress, kept so that the wait can resume if the view forms after all.
    progress: Vec<StartupProgressTracker>,
    bootstrap_started_at: Duration,
    abort_started_at: Duration,
    /// Progress in stopping the participants. `None` until the first poll, which checks whether the view has formed
    /// before any member is stopped.
    stopping: Option<MemberStopTracker>,
    reason: JointBootstrapFailure,
}

/// The result of a poll while a joint bootstrap is being aborted.
pub(super) enum JointAbortPollResult {
    /// The joint view formed after all. Holds the members' progress and the bootstrap's start time, to resume waiting.
    ViewFormed(Box<BootstrappedCluster>, Vec<StartupProgressTracker>, Duration),
    /// The participants have stopped, and the chosen member can safely be bootstrapped alone.
    Aborted(Box<BootstrappedCluster>),
    /// The participants did not stop in time, or too many are unreachable for a safe fallback.
    Failed(JointBootstrapFailure),
    Pending(JointBootstrapAbortTracker),
}

impl JointBootstrapAbortTracker {
    pub(super) fn new(
        new_cluster: Box<BootstrappedCluster>,
        reason: JointBootstrapFailure,
        now: Duration,
        (progress, bootstrap_started_at): (Vec<StartupProgressTracker>, Duration),
    ) -> JointBootstrapAbortTracker {
        JointBootstrapAbortTracker {
            new_cluster,
            progress,
            bootstrap_started_at,
            abort_started_at: now,
            stopping: None,
            reason,
        }
    }

    pub(super) fn members(&self) -> Vec<usize> {
        self.new_cluster.joined_and_joint_members()
    }

    pub(super) fn reason(&self) -> &JointBootstrapFailure {
        &self.reason
    }

    pub(super) fn next_command(&self) -> Option<(usize, MemberCommand<'_>)> {
        Some((self.stopping.as_ref()?.next_recipient()?, MemberCommand::StopIfNonPrimary))
    }

    /// Records that a stop command was sent, and advances to the next member. `refusal` is the error if the command
    /// failed; it is resent later.
    pub(super) fn on_command_sent(self, refusal: Option<String>) -> JointBootstrapAbortTracker {
        JointBootstrapAbortTracker { stopping: self.stopping.map(|stopping| stopping.on_command_sent(refusal)), ..self }
    }

    pub(super) fn on_poll(self, peers: &[PeerStatus], context: &CoordinatorContext) -> JointAbortPollResult {
        if self.new_cluster.has_joint_view_formed(peers, context) {
            return JointAbortPollResult::ViewFormed(self.new_cluster, self.progress, self.bootstrap_started_at);
        }
        let members = self.members();
        let stopping = match self.stopping {
            None => MemberStopTracker::new(&members, peers, context),
            Some(stopping) => match stopping.on_poll(&members, peers, context) {
                Ok(stopping) => stopping,
                Err(_) => return JointAbortPollResult::Failed(self.reason),
            },
        };
        let Some(stopping) = stopping else { return JointAbortPollResult::Aborted(self.new_cluster) };
        let is_reachable =
            |i: &usize| find_peer(context.cluster, peers, *i).and_then(PeerStatus::observation).is_some();
        let (joined, joint_members) = (&self.new_cluster.joined, &self.new_cluster.joint_members);
        let missing_lack_quorum = 2 * joint_members.iter().filter(|i| !is_reachable(i)).count() <= members.len();
        let can_bootstrap = missing_lack_quorum && joined.iter().all(is_reachable);
        let ready =
            joined.iter().all(|i| is_fenced_and_stopped_after_position_recovery(find_peer(context.cluster, peers, *i)));
        if can_bootstrap && ready && stopping.pending_members().iter().all(|i| !is_reachable(i)) {
            return JointAbortPollResult::Aborted(self.new_cluster);
        }
        match !can_bootstrap && context.now.saturating_sub(self.abort_started_at) > MEMBER_RETURN_TIMEOUT {
            true => JointAbortPollResult::Failed(self.reason),
            false => JointAbortPollResult::Pending(JointBootstrapAbortTracker { stopping: Some(stopping), ..self }),
        }
    }
}
