//! The coordinator steps after the bootstrap command: wait for the primary component, schedule the joiners, and verify
//! the resulting membership.

use std::time::Duration;

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;

use super::abort_joint_bootstrap::JointBootstrapAbortTracker;
use super::await_joiners::{
    BootstrapRetryReason, JoinFailure, JoinTracker, JointBootstrapFailure, StartupProgressTracker, is_synced,
    is_synced_or_donor,
};
use super::{AttemptOutcome, AttemptStep, BootstrapFailure, CoordinatorContext, failed_step, find_peer};
use crate::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use crate::rules::bootstrap::{BootstrapMethod, BootstrapProof};
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};

/// The cluster that a coordinator has bootstrapped: its proof, its members so far, and those still to join.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BootstrappedCluster {
    pub proof: BootstrapProof,
    /// The index of each member that did not join, with the reason.
    pub join_failures: Vec<(usize, JoinFailure)>,
    /// Members in the new cluster. Initially only the bootstrapped member.
    pub(super) joined: Vec<usize>,
    /// The other participants of a joint bootstrap.
    pub(super) joint_members: Vec<usize>,
    /// The gcomm UUIDs of the joint bootstrap's synthetic view; empty if there is no such view.
    pub(super) joint_gcomm_uuids: Vec<Uuid>,
    /// Batches of members still to join, in reverse order. The members of one batch join concurrently.
    pub(super) join_batches: Vec<Vec<usize>>,
}

/// Time after which the coordinator abandons a `pc.bootstrap` that Galera keeps dropping, and starts a new attempt.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(60);
/// Time without startup progress on any member after which a joint bootstrap is aborted. The view normally forms within
/// two seconds after the members have read their gcache.
const JOINT_VIEW_STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// Time allowed for the new cluster to settle after the last join: for donors to return to Synced, and for all members
/// to report the same primary component.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(60);

impl BootstrappedCluster {
    pub(super) fn with_single_member(proof: BootstrapProof, bootstrap_member: usize) -> BootstrappedCluster {
        let (join_failures, joint_members, join_batches) = (Vec::new(), Vec::new(), Vec::new());
        BootstrappedCluster {
            proof,
            join_failures,
            joined: vec![bootstrap_member],
            joint_members,
            joint_gcomm_uuids: Vec::new(),
            join_batches,
        }
    }

    pub(super) fn joined_and_joint_members(&self) -> Vec<usize> {
        self.joined.iter().chain(&self.joint_members).copied().collect()
    }

    /// Returns whether Galera has saved a primary view with one of the joint bootstrap's UUIDs on any participant.
    /// Always `true` if the bootstrap uses no synthetic view.
    pub(super) fn has_joint_view_formed(&self, peers: &[PeerStatus], context: &CoordinatorContext) -> bool {
        let saved = |i: usize| find_peer(context.cluster, peers, i)?.observation()?.disk.saved_view.content();
        let is_joint_view = |view: &SavedView| self.joint_gcomm_uuids.iter().any(|uuid| view.contains_member(*uuid));
        self.joint_gcomm_uuids.is_empty()
            || self.joined_and_joint_members().into_iter().filter_map(saved).any(is_joint_view)
    }

    /// Processes a poll while waiting for a bootstrapped member to become Synced, and returns the next step.
    pub(super) fn await_primary(
        self: Box<Self>,
        progress: Vec<StartupProgressTracker>,
        started_at: Duration,
        operation_id: Uuid,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> AttemptStep {
        let Some(member) = self.joined.first().copied() else { return failed_step(BootstrapFailure::UnusableProof) };
        let is_up = |i: usize| find_peer(context.cluster, peers, i).is_some_and(is_synced_or_donor);
        if self.joined_and_joint_members().into_iter().any(is_up) {
            return self.start_next_join_batch(operation_id, context.now);
        }
        let per_member = progress.into_iter().zip(self.joined_and_joint_members());
        let progress: Vec<StartupProgressTracker> = per_member
            .map(|(member_progress, i)| member_progress.on_poll(find_peer(context.cluster, peers, i), context.now))
            .collect();
        // Count a stall only if every member is stalled: the others sit idle while one runs a long recovery.
        let stalled = |timeout| {
            progress
                .iter()
                .map(|member_progress| member_progress.detect_stall(context.now, timeout))
                .collect::<Option<Vec<_>>>()
        };
        if let Some(stalled) = stalled(context.timeouts.bootstrap_stall).and_then(|all| all.first().copied()) {
            return failed_step(BootstrapFailure::StartStalled(member, stalled));
        }
        let peer = find_peer(context.cluster, peers, member);
        // Galera either promotes at once or drops the request on a view change, in which case the supervisor repeats
        // it.
        let primary = peer.and_then(|v| v.observation()?.wsrep.as_ref()).is_some_and(|w| w.is_primary());
        let elapsed = context.now.saturating_sub(started_at);
        let view_formed = self.has_joint_view_formed(peers, context);
        // The bootstrapped member stopped as the view formed, or crashed before it donated. The others may be waiting
        // for its state.
        let is_down = |o: &Observation| o.process.as_ref().is_none_or(|p| p.is_offline_run);
        if !self.joint_gcomm_uuids.is_empty()
            && view_formed
            && peer.and_then(PeerStatus::observation).is_some_and(is_down)
        {
            return AttemptStep::Finished(AttemptOutcome::Retry(BootstrapRetryReason::JointBootstrapFailed(
                JointBootstrapFailure::BootstrapMemberStopped,
            )));
        }
        // The bootstrap command is single-use. A supervisor that is back in Waiting will not start mariadbd for it
        // again.
        let is_waiting =
            |o: &Observation| is_down(o) && o.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Waiting);
        if self.joint_gcomm_uuids.is_empty() && peer.and_then(PeerStatus::observation).is_some_and(is_waiting) {
            return AttemptStep::Finished(AttemptOutcome::Retry(BootstrapRetryReason::ServerExited(member)));
        }
        if stalled(JOINT_VIEW_STALL_TIMEOUT).is_some() && !view_formed {
            return AttemptStep::AbortJoint(JointBootstrapAbortTracker::new(
                self,
                JointBootstrapFailure::ViewNotFormed(elapsed),
                context.now,
                (progress, started_at),
            ));
        }
        if self.proof.method() == BootstrapMethod::Promote && !primary && elapsed > PROMOTION_TIMEOUT {
            return AttemptStep::Finished(AttemptOutcome::Retry(BootstrapRetryReason::PromotionTimedOut(
                member, elapsed,
            )));
        }
        AttemptStep::AwaitPrimary { progress, since: started_at, new_cluster: self }
    }

    pub(super) fn initial_progress(&self, now: Duration) -> Vec<StartupProgressTracker> {
        self.joined_and_joint_members().iter().map(|_| StartupProgressTracker::new(now)).collect()
    }

    pub(super) fn start_next_join_batch(mut self: Box<Self>, operation_id: Uuid, now: Duration) -> AttemptStep {
        if !self.joint_members.is_empty() {
            // Track all participants as joiners, including the bootstrapped member: it may have crashed since.
            let joiners = self.joined_and_joint_members();
            (self.joined, self.joint_members) = (Vec::new(), Vec::new());
            return AttemptStep::AwaitJoiners(JoinTracker::for_operation(operation_id, &joiners, now), self);
        }
        match self.join_batches.pop() {
            Some(batch) => AttemptStep::AwaitJoiners(JoinTracker::with_join_commands(operation_id, &batch, now), self),
            None => AttemptStep::Verify { since: now, unsynced: Vec::new(), new_cluster: self },
        }
    }

    /// Checks for one primary component with one state UUID that contains every member not known to have failed to
    /// join. Keeps polling for up to [`VERIFY_TIMEOUT`].
    pub(super) fn verify_membership(
        mut self: Box<Self>,
        since: Duration,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> AttemptStep {
        let all = || 0..context.cluster.members.len();
        let is_synced = |member: &usize| find_peer(context.cluster, peers, *member).is_some_and(is_synced);
        // A member recorded as failed may have joined on its own since.
        self.join_failures.retain(|(member, _)| !is_synced(member));
        let is_missing = |member: &usize| self.join_failures.iter().any(|(missing, _)| missing == member);
        let failure = match find_primary_components(peers.iter().filter_map(PeerStatus::observation)) {
            PrimaryComponents::One(primary) if primary.state_uuid.is_none() => BootstrapFailure::StateUuidMismatch,
            PrimaryComponents::One(_) => {
                let is_healthy = matches!(plan_bootstrap(context.cluster, peers), BootstrapPlan::Healthy(_));
                let is_accounted_for = |member: &usize| {
                    find_peer(context.cluster, peers, *member).is_some_and(is_synced_or_donor) || is_missing(member)
                };
                let is_partially_healthy = !self.join_failures.is_empty()
                    && all().any(|i| is_synced(&i))
                    && all().all(|i| is_accounted_for(&i));
                if is_healthy || is_partially_healthy {
                    return AttemptStep::CheckWrite(all().filter(is_synced).collect(), self);
                }
                BootstrapFailure::NotAllSynced(all().filter(is_synced).count(), all().len())
            }
            _ => BootstrapFailure::NoSinglePrimary,
        };
        if context.now.saturating_sub(since) > VERIFY_TIMEOUT {
            return failed_step(failure);
        }
        let unsynced = all().filter(|member| !is_synced(member) && !is_missing(member)).collect();
        AttemptStep::Verify { since, unsynced, new_cluster: self }
    }
}
