//! Members that were to begin together, and of whom it is not seen that they found each other: they are stopped, and
//! one begins alone.
//!
//! Galera makes them primary only where all of them are there. The one that begins may be stopped in that very moment,
//! before it has written the view down. So it begins alone only where of all others so many are seen at rest, with no
//! such view either, that the rest has no quorum.

use std::time::Duration;

use super::await_joiners::{JoinProgress, JointBootstrapFailure};
use super::await_primary::NewCluster;
use super::stop_members::{StopMembers, is_stopped_and_fenced};
use super::{CoordinatorContext, MemberCommand, find_peer};
use crate::types::observation::PeerStatus;

/// So long one that is gone is waited for, where one cannot begin without it.
const MEMBER_RETURN_TIMEOUT: Duration = Duration::from_secs(20);

/// Who is stopped, and why.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct AbortJoint {
    new_cluster: Box<NewCluster>,
    /// How far they had come: that goes on where they have found each other.
    progress: Vec<JoinProgress>,
    bootstrap_started_at: Duration,
    abort_started_at: Duration,
    /// None before the first look: they may have found each other all the same.
    stopping: Option<StopMembers>,
    reason: JointBootstrapFailure,
}

/// After another look at them.
pub(super) enum AbortJointProgress {
    /// They have found each other, and are as far as this since then.
    ViewFormed(Box<NewCluster>, Vec<JoinProgress>, Duration),
    /// One of them can begin alone.
    Aborted(Box<NewCluster>),
    /// They do not come to rest, or too many of them are gone.
    Failed(JointBootstrapFailure),
    /// They are on their way.
    Pending(AbortJoint),
}

impl AbortJoint {
    /// After they were started at this time, and have come so far.
    pub(super) fn new(
        new_cluster: Box<NewCluster>,
        reason: JointBootstrapFailure,
        now: Duration,
        (progress, bootstrap_started_at): (Vec<JoinProgress>, Duration),
    ) -> AbortJoint {
        AbortJoint { new_cluster, progress, bootstrap_started_at, abort_started_at: now, stopping: None, reason }
    }

    /// Who is stopped.
    pub(super) fn members(&self) -> Vec<usize> {
        self.new_cluster.joined_and_joint_members()
    }

    pub(super) fn reason(&self) -> &JointBootstrapFailure {
        &self.reason
    }

    /// Who is told what next.
    pub(super) fn next_command(&self) -> Option<(usize, MemberCommand<'_>)> {
        Some((self.stopping.as_ref()?.next_recipient()?, MemberCommand::StopIfNonPrimary))
    }

    /// After one was told, and what it said where it did not obey: it is told again.
    pub(super) fn on_command_sent(self, refusal: Option<String>) -> AbortJoint {
        AbortJoint { stopping: self.stopping.map(|stopping| stopping.on_command_sent(refusal)), ..self }
    }

    pub(super) fn on_poll(self, peers: &[PeerStatus], context: &CoordinatorContext) -> AbortJointProgress {
        if self.new_cluster.has_joint_view_formed(peers, context) {
            return AbortJointProgress::ViewFormed(self.new_cluster, self.progress, self.bootstrap_started_at);
        }
        let members = self.members();
        let stopping = match self.stopping {
            None => StopMembers::new(&members, peers, context),
            Some(stopping) => match stopping.on_poll(&members, peers, context) {
                Ok(stopping) => stopping,
                Err(_) => return AbortJointProgress::Failed(self.reason),
            },
        };
        let Some(stopping) = stopping else { return AbortJointProgress::Aborted(self.new_cluster) };
        let is_reachable =
            |i: &usize| find_peer(context.cluster, peers, *i).and_then(PeerStatus::observation).is_some();
        let (joined, joint_members) = (&self.new_cluster.joined, &self.new_cluster.joint_members);
        let missing_lack_quorum = 2 * joint_members.iter().filter(|i| !is_reachable(i)).count() <= members.len();
        let can_bootstrap = missing_lack_quorum && joined.iter().all(is_reachable);
        let ready = joined.iter().all(|i| is_stopped_and_fenced(find_peer(context.cluster, peers, *i)));
        if can_bootstrap && ready && stopping.pending_members().iter().all(|i| !is_reachable(i)) {
            return AbortJointProgress::Aborted(self.new_cluster);
        }
        match !can_bootstrap && context.now.saturating_sub(self.abort_started_at) > MEMBER_RETURN_TIMEOUT {
            true => AbortJointProgress::Failed(self.reason),
            false => AbortJointProgress::Pending(AbortJoint { stopping: Some(stopping), ..self }),
        }
    }
}
