//! What was begun: how it comes up, who joins it after, and whether the cluster is whole then.

use std::time::Duration;

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;

use super::abort_joint::AbortJoint;
use super::await_joiners::{
    BootstrapRetryReason, JoinFailure, JoinProgress, JoinTracker, JointBootstrapFailure, is_synced, is_synced_or_donor,
};
use super::{BootstrapFailure, CoordinatorContext, CoordinatorOutcome, CoordinatorStep, failed_step, find_peer};
use crate::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use crate::rules::bootstrap::{BootstrapMethod, BootstrapProof};
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};

/// What was begun, and who is in it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct NewCluster {
    /// Why that was allowed.
    pub proof: BootstrapProof,
    /// Who did not join, and why.
    pub join_failures: Vec<(usize, JoinFailure)>,
    /// Who is in it.
    pub(super) joined: Vec<usize>,
    /// Who is to be primary with it from the first moment, and the UUIDs that they all have then in their group.
    pub(super) joint_members: Vec<usize>,
    pub(super) joint_gcomm_uuids: Vec<Uuid>,
    /// Who is to join, the last first; those together that can do so at once.
    pub(super) join_batches: Vec<Vec<usize>>,
}

/// A promotion that Galera keeps dropping for so long is given up, and the recovery looks anew.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(60);
/// Members that are to begin together find each other within a second or two, once they have read Galera's cache. Where
/// nothing more comes of their start for so long, they are stopped.
const JOINT_VIEW_STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// A donor is Synced again moments after its joiner, and one primary component is seen as one by all.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(60);

impl NewCluster {
    pub(super) fn with_single_member(proof: BootstrapProof, bootstrap_member: usize) -> NewCluster {
        let (join_failures, joint_members, join_batches) = (Vec::new(), Vec::new(), Vec::new());
        NewCluster {
            proof,
            join_failures,
            joined: vec![bootstrap_member],
            joint_members,
            joint_gcomm_uuids: Vec::new(),
            join_batches,
        }
    }

    /// Who is in it, or is to be from the first moment.
    pub(super) fn joined_and_joint_members(&self) -> Vec<usize> {
        self.joined.iter().chain(&self.joint_members).copied().collect()
    }

    /// Whether Galera has written down a view in which they found each other, or what is left of that.
    pub(super) fn has_joint_view_formed(&self, peers: &[PeerStatus], context: &CoordinatorContext) -> bool {
        let saved = |i: usize| find_peer(context.cluster, peers, i)?.observation()?.disk.saved_view.content();
        let is_joint_view = |view: &SavedView| self.joint_gcomm_uuids.iter().any(|uuid| view.contains_member(*uuid));
        self.joint_gcomm_uuids.is_empty()
            || self.joined_and_joint_members().into_iter().filter_map(saved).any(is_joint_view)
    }

    /// The member that begins is on its way to Synced.
    pub(super) fn await_primary(
        self: Box<Self>,
        progress: Vec<JoinProgress>,
        started_at: Duration,
        operation_id: Uuid,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> CoordinatorStep {
        let Some(member) = self.joined.first().copied() else { return failed_step(BootstrapFailure::UnusableProof) };
        let is_up = |i: usize| find_peer(context.cluster, peers, i).is_some_and(is_synced_or_donor);
        if self.joined_and_joint_members().into_iter().any(is_up) {
            return self.start_next_join_batch(operation_id, context.now);
        }
        let per_member = progress.into_iter().zip(self.joined_and_joint_members());
        let progress: Vec<JoinProgress> = per_member
            .map(|(member_progress, i)| member_progress.on_poll(find_peer(context.cluster, peers, i), context.now))
            .collect();
        // One that has much to read is waited for by the others, of whom nothing comes meanwhile.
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
        // Galera promotes within moments, or drops it because the view changes; its supervisor asks again meanwhile.
        let primary = peer.and_then(|v| v.observation()?.wsrep.as_ref()).is_some_and(|w| w.is_primary());
        let elapsed = context.now.saturating_sub(started_at);
        let view_formed = self.has_joint_view_formed(peers, context);
        // Stopped in the moment in which they did, or lost before it gave its state: it may have what they wait for.
        let is_down = |o: &Observation| o.process.as_ref().is_none_or(|p| p.is_offline_run);
        if !self.joint_gcomm_uuids.is_empty()
            && view_formed
            && peer.and_then(PeerStatus::observation).is_some_and(is_down)
        {
            return CoordinatorStep::Finished(CoordinatorOutcome::Retry(BootstrapRetryReason::JointBootstrapFailed(
                JointBootstrapFailure::BootstrapMemberStopped,
            )));
        }
        // An order is carried out once: its supervisor, which was held before, decides by itself now, and waits for
        // somebody.
        let is_waiting =
            |o: &Observation| is_down(o) && o.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Waiting);
        if self.joint_gcomm_uuids.is_empty() && peer.and_then(PeerStatus::observation).is_some_and(is_waiting) {
            return CoordinatorStep::Finished(CoordinatorOutcome::Retry(BootstrapRetryReason::ServerExited(member)));
        }
        if stalled(JOINT_VIEW_STALL_TIMEOUT).is_some() && !view_formed {
            return CoordinatorStep::AbortJoint(AbortJoint::new(
                self,
                JointBootstrapFailure::ViewNotFormed(elapsed),
                context.now,
                (progress, started_at),
            ));
        }
        if self.proof.method() == BootstrapMethod::Promote && !primary && elapsed > PROMOTION_TIMEOUT {
            return CoordinatorStep::Finished(CoordinatorOutcome::Retry(BootstrapRetryReason::PromotionTimedOut(
                member, elapsed,
            )));
        }
        CoordinatorStep::AwaitPrimary { progress, since: started_at, new_cluster: self }
    }

    /// How far each of them has come, before the first look.
    pub(super) fn initial_progress(&self, now: Duration) -> Vec<JoinProgress> {
        self.joined_and_joint_members().iter().map(|_| JoinProgress::new(now)).collect()
    }

    pub(super) fn start_next_join_batch(mut self: Box<Self>, operation_id: Uuid, now: Duration) -> CoordinatorStep {
        if !self.joint_members.is_empty() {
            // Whichever of them is up first: the one that begins may have been lost since.
            let joiners = self.joined_and_joint_members();
            (self.joined, self.joint_members) = (Vec::new(), Vec::new());
            return CoordinatorStep::AwaitJoiners(JoinTracker::for_operation(operation_id, &joiners, now), self);
        }
        match self.join_batches.pop() {
            Some(batch) => {
                CoordinatorStep::AwaitJoiners(JoinTracker::with_join_commands(operation_id, &batch, now), self)
            }
            None => CoordinatorStep::Verify { since: now, unsynced: Vec::new(), new_cluster: self },
        }
    }

    /// Size, one history, and all Synced that are not known to be missing.
    pub(super) fn verify_membership(
        mut self: Box<Self>,
        since: Duration,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> CoordinatorStep {
        let all = || 0..context.cluster.members.len();
        let is_synced = |member: &usize| find_peer(context.cluster, peers, *member).is_some_and(is_synced);
        // It came by itself meanwhile.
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
                    return CoordinatorStep::CheckWrite(all().filter(is_synced).collect(), self);
                }
                BootstrapFailure::NotAllSynced(all().filter(is_synced).count(), all().len())
            }
            _ => BootstrapFailure::NoSinglePrimary,
        };
        if context.now.saturating_sub(since) > VERIFY_TIMEOUT {
            return failed_step(failure);
        }
        let unsynced = all().filter(|member| !is_synced(member) && !is_missing(member)).collect();
        CoordinatorStep::Verify { since, unsynced, new_cluster: self }
    }
}
