//! The coordinator steps after the bootstrap command: wait for the primary component, schedule the joiners, and verify
//! the resulting membership.

use std::time::Duration;

use galera::uuid::Uuid;

use super::await_joiners::{
    BootstrapRetryReason, JoinFailure, JoinTracker, StartupProgressTracker, is_synced, is_synced_or_donor,
};
use super::{AttemptOutcome, AttemptStep, BootstrapFailure, CoordinatorContext, failed_step, find_peer};
use crate::rules::bootstrap::BootstrapProof;
use crate::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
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
    /// Batches of members still to join, in reverse order. The members of one batch join concurrently.
    pub(super) join_batches: Vec<Vec<usize>>,
}

/// Time allowed for the new cluster to settle after the last join: for donors to return to Synced, and for all members
/// to report the same primary component.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(60);

impl BootstrappedCluster {
    pub(super) fn with_single_member(proof: BootstrapProof, bootstrap_member: usize) -> BootstrappedCluster {
        BootstrappedCluster {
            proof,
            join_failures: Vec::new(),
            joined: vec![bootstrap_member],
            join_batches: Vec::new(),
        }
    }

    /// Processes a poll while waiting for the bootstrapped member to become Synced, and returns the next step.
    pub(super) fn await_primary(
        self: Box<Self>,
        progress: StartupProgressTracker,
        operation_id: Uuid,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> AttemptStep {
        let Some(member) = self.joined.first().copied() else { return failed_step(BootstrapFailure::UnusableProof) };
        let peer = find_peer(context.cluster, peers, member);
        if peer.is_some_and(is_synced_or_donor) {
            return self.start_next_join_batch(operation_id, context.now);
        }
        let progress = progress.on_poll(peer, context.now);
        if let Some(stall) = progress.detect_stall(context.now, context.timeouts.bootstrap_stall) {
            return failed_step(BootstrapFailure::StartStalled(member, stall));
        }
        // The bootstrap command is single-use. A supervisor that is back in Waiting will not start mariadbd for it
        // again.
        let is_waiting = |o: &Observation| {
            o.process.as_ref().is_none_or(|p| p.is_offline_run)
                && o.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Waiting)
        };
        if peer.and_then(PeerStatus::observation).is_some_and(is_waiting) {
            return AttemptStep::Finished(AttemptOutcome::Retry(BootstrapRetryReason::ServerExited(member)));
        }
        AttemptStep::AwaitPrimary(progress, self)
    }

    pub(super) fn start_next_join_batch(mut self: Box<Self>, operation_id: Uuid, now: Duration) -> AttemptStep {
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
