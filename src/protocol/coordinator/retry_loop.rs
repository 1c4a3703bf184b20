//! The coordinator's steps between attempts: whether to wait, follow another coordinator, make an attempt or finish.

use std::time::Duration;

use super::{
    AttemptOutcome, BootstrapAttempt, Coordinator, CoordinatorContext, CoordinatorEvent, CoordinatorIdentity,
    CoordinatorMode, CoordinatorOutcome, CoordinatorStep, JoinTracker, RetryCause, is_synced, is_synced_or_donor,
};
use crate::maintenance::{
    ActionInitiator, ClusterMaintenance, MaintenanceGatedAction, check_maintenance_allows_action,
};
use crate::rules::bootstrap::plan::{BootstrapPlan, expected_joiners, plan_bootstrap};
use crate::rules::bootstrap::{BootstrapEvidence, BootstrapRefused, FenceCheck, check_bootstrap};
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::cluster_topology::ClusterTopology;
use crate::types::observation::PeerStatus;
use crate::types::observation::peer_status::total_position_recovery_progress;

/// Maximum number of attempts in one run.
pub const MAX_ATTEMPTS: u32 = 3;
/// Time allowed for a newly started supervisor or agent to begin answering.
const SUPERVISOR_STARTUP_GRACE: Duration = Duration::from_secs(10);

/// The reason why the coordinator is in its `Poll` step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum PollReason {
    Start,
    /// The previous poll showed an activity that must end first.
    Waiting,
    /// The run polls again after a member failed to join. It does not wait for joiners again, as that would never end.
    JoinFailed,
}

/// Returns the coordinator that has fenced `peer`, if any.
pub fn fencing_coordinator(peer: &PeerStatus) -> Option<CoordinatorIdentity> {
    let fence = peer.supervisor_status()?.fence.as_ref().filter(|fence| fence.is_coordinator)?;
    Some(CoordinatorIdentity { operation_id: fence.operation_id, owner: fence.owner.clone() })
}

impl Coordinator {
    /// Chooses the next step from a poll of all members.
    pub(super) fn plan_next_step(
        &mut self,
        reason: PollReason,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> CoordinatorStep {
        if self.mode == CoordinatorMode::AwaitJoiners {
            let step = self.await_joiners(peers, context, events);
            return step
                .filter(|step| matches!(step, CoordinatorStep::AwaitJoiners { .. }))
                .unwrap_or(CoordinatorStep::Finished(CoordinatorOutcome::JoinersAwaited));
        }
        self.update_force_expiry(peers, events);
        // Restart the timeout on progress: InnoDB crash recovery can take an hour.
        if total_position_recovery_progress(peers) > self.recovery_progress {
            (self.recovery_progress, self.waiting_since) = (total_position_recovery_progress(peers), context.now);
        }
        let participants: Vec<PeerStatus> = peers.iter().filter(|peer| !self.is_skipped(peer)).cloned().collect();
        let plan = plan_bootstrap(context.cluster, &participants);
        if self.mode != CoordinatorMode::DryRun {
            if let Some(other) = peers.iter().find_map(fencing_coordinator) {
                return self.follow(other, events);
            }
            if let Some(reason) = maintenance_refusal(peers, self.initiator())
                && !matches!(plan_bootstrap(context.cluster, peers), BootstrapPlan::Healthy(_))
            {
                return CoordinatorStep::Finished(CoordinatorOutcome::BlockedByMaintenance(reason));
            }
            if reason != PollReason::JoinFailed
                && let Some(step) = self.await_joiners(peers, context, events)
            {
                return step;
            }
            if let Some(activity) = self.activity_to_wait_for(&plan, peers, context) {
                events.push(CoordinatorEvent::Waiting(activity));
                return CoordinatorStep::Poll(PollReason::Waiting);
            }
        }
        match self.outcome_without_attempt(plan, peers, context.cluster) {
            Some(outcome) => CoordinatorStep::Finished(outcome),
            None => self.prepare_attempt(peers, context, events),
        }
    }

    fn update_force_expiry(&mut self, peers: &[PeerStatus], events: &mut Vec<CoordinatorEvent>) {
        let remaining = self.force.clone().and_then(|force| self.force_expiry.update_and_get_valid_force(force, peers));
        if std::mem::replace(&mut self.force, remaining) != self.force {
            events.push(CoordinatorEvent::ForceExpired);
        }
    }

    /// Returns whether the operator excluded `peer`, and it either cannot be fenced or reports no position.
    fn is_skipped(&self, peer: &PeerStatus) -> bool {
        self.force.as_ref().is_some_and(|force| force.is_excluded_and_unfenceable(peer))
    }

    /// Returns the initiator for the maintenance check. Only a forced bootstrap with `--during-maintenance` counts as
    /// the operator's.
    fn initiator(&self) -> ActionInitiator {
        match (&self.mode, &self.force) {
            (CoordinatorMode::Operator { during_maintenance: true }, Some(_)) => ActionInitiator::Operator,
            _ => ActionInitiator::Automatic,
        }
    }

    fn has_waited_less_than(&self, timeout: Duration, context: &CoordinatorContext) -> bool {
        context.now.saturating_sub(self.waiting_since) < timeout
    }

    /// Describes the activity that postpones the decision, unless its timeout has expired.
    fn activity_to_wait_for(
        &self,
        plan: &BootstrapPlan,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> Option<String> {
        let is_chosen = |peer: &&PeerStatus| self.force.as_ref().is_some_and(|force| force.node == peer.member.name);
        match plan {
            BootstrapPlan::Wait(activity) if self.has_waited_less_than(context.timeouts.stop, context) => {
                Some(activity.to_string())
            }
            _ if !self.has_waited_less_than(SUPERVISOR_STARTUP_GRACE, context) => None,
            BootstrapPlan::Refuse(refusal @ BootstrapRefused::NoSupervisor(_)) => Some(refusal.to_string()),
            _ if peers.iter().find(is_chosen).is_some_and(|peer| peer.observation().is_none()) => {
                Some("the chosen member's agent is not answering yet".to_owned())
            }
            BootstrapPlan::Refuse(_) => {
                let is_needed = |peer: &&PeerStatus| {
                    self.force.as_ref().is_none_or(|force| !force.accepts_loss_of(&peer.member.name))
                };
                let starting = peers.iter().filter(is_needed).find(|peer| peer.may_have_starting_agent())?;
                Some(format!("the agent of {} is not answering yet", starting.member.name))
            }
            _ => None,
        }
    }

    /// Returns the outcome of a run that ends without a bootstrap attempt: the cluster has a primary component or is
    /// busy, there is no proof, or this is a dry run.
    fn outcome_without_attempt(
        &self,
        plan: BootstrapPlan,
        peers: &[PeerStatus],
        cluster: &ClusterTopology,
    ) -> Option<CoordinatorOutcome> {
        let is_dry_run = self.mode == CoordinatorMode::DryRun;
        Some(match plan {
            BootstrapPlan::Healthy(primary) => CoordinatorOutcome::Healthy(primary.data_member_count),
            BootstrapPlan::PrimaryExists { primary, unsynced_members } => {
                CoordinatorOutcome::PrimaryExists { primary: primary.members, unsynced: unsynced_members }
            }
            BootstrapPlan::Wait(activity) if is_dry_run => CoordinatorOutcome::WouldWait(activity.to_string()),
            BootstrapPlan::Wait(activity) => CoordinatorOutcome::WaitTimedOut(activity.to_string()),
            // The plan considers only automatic proofs, and a forced bootstrap can override its refusal.
            BootstrapPlan::Bootstrap(_) | BootstrapPlan::Refuse(_) => {
                let evidence = BootstrapEvidence::new(cluster, peers, FenceCheck::AssumeFenced);
                match check_bootstrap(&evidence, self.force.as_ref()) {
                    Err(refusal) => CoordinatorOutcome::NoProof(refusal),
                    Ok(proof) if is_dry_run => CoordinatorOutcome::WouldBootstrap(Box::new(proof)),
                    Ok(_) => return None,
                }
            }
        })
    }

    /// Selects the members to fence, and grants them a maintenance override first if they need one.
    fn prepare_attempt(
        &self,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> CoordinatorStep {
        if let Some(outcome) = self.exhausted_outcome() {
            return CoordinatorStep::Finished(outcome);
        }
        events.push(CoordinatorEvent::AttemptPlanned);
        // An excluded member whose server is starting could form a primary component with others, so it is stopped too.
        let needs_fence =
            |peer: &PeerStatus| peer.observation().is_some_and(|o| !self.is_skipped(peer) || o.is_server_starting());
        let to_fence = member_indexes(context.cluster, peers, needs_fence);
        let Some(reason) = maintenance_refusal(peers, ActionInitiator::Automatic) else {
            return self.start_attempt(&to_fence, context);
        };
        let needs_override = |peer: &PeerStatus| {
            needs_fence(peer)
                && peer.supervisor_status().is_some_and(|status| status.maintenance_gate.override_owner.is_none())
                && !is_synced(peer)
        };
        let members = member_indexes(context.cluster, peers, needs_override);
        CoordinatorStep::GrantOverrides { members, reason, to_fence }
    }

    pub(super) fn start_attempt(&self, to_fence: &[usize], context: &CoordinatorContext) -> CoordinatorStep {
        let attempt = BootstrapAttempt::new(context.operation_id, self.force.clone(), to_fence);
        CoordinatorStep::Attempt { attempt: Box::new(attempt), started_at: context.now }
    }

    /// Returns the cause to retry for, or `None` if `outcome` is not a failure that this run retries.
    fn retry_cause(&self, outcome: &AttemptOutcome) -> Option<RetryCause> {
        match outcome.clone() {
            _ if self.mode == CoordinatorMode::Automatic => None,
            AttemptOutcome::Retry(reason) => Some(RetryCause::Interrupted(reason)),
            AttemptOutcome::NoProof(refusal @ (BootstrapRefused::NotFenced(_) | BootstrapRefused::NoSupervisor(_))) => {
                Some(RetryCause::MemberNotFenced(refusal))
            }
            AttemptOutcome::FenceFailed(member, reason) => Some(RetryCause::FenceFailed(member, reason)),
            AttemptOutcome::AlreadyPrimary(members) => Some(RetryCause::AlreadyPrimary(members)),
            _ => None,
        }
    }

    /// Returns whether the runs that follow this one should finish with `outcome` too. Otherwise they poll again and
    /// can make their own attempts.
    pub(super) fn is_result_for_followers(&self, outcome: &AttemptOutcome) -> bool {
        match outcome {
            AttemptOutcome::Bootstrapped(_) | AttemptOutcome::Failed(_) | AttemptOutcome::Vetoed(_) => true,
            AttemptOutcome::NoProof(_) => self.retry_cause(outcome).is_none(),
            AttemptOutcome::OtherCoordinator(_)
            | AttemptOutcome::FenceFailed(..)
            | AttemptOutcome::FenceLost(_)
            | AttemptOutcome::AlreadyPrimary(_)
            | AttemptOutcome::Retry(_) => false,
        }
    }

    pub(super) fn on_attempt_finished(
        &mut self,
        outcome: AttemptOutcome,
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> CoordinatorStep {
        match (self.retry_cause(&outcome), outcome) {
            (Some(cause), _) => self.retry(cause, context, events),
            (None, AttemptOutcome::OtherCoordinator(other)) if self.mode != CoordinatorMode::Automatic => {
                self.follow(other, events)
            }
            (None, outcome) => CoordinatorStep::Finished(CoordinatorOutcome::Attempted(outcome)),
        }
    }

    /// Counts a failed attempt, and starts again with a poll unless the poll after the last attempt has been made.
    fn retry(
        &mut self,
        cause: RetryCause,
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> CoordinatorStep {
        if let Some(outcome) = self.exhausted_outcome() {
            return CoordinatorStep::Finished(outcome);
        }
        let count = self.failures.as_ref().map_or(0, |(count, _)| *count) + 1;
        events.push(CoordinatorEvent::AttemptFailed { cause: cause.clone(), is_last: count >= MAX_ATTEMPTS });
        (self.failures, self.waiting_since) = (Some((count, cause)), context.now);
        CoordinatorStep::Poll(PollReason::Start)
    }

    fn exhausted_outcome(&self) -> Option<CoordinatorOutcome> {
        let (_, cause) = self.failures.as_ref().filter(|(count, _)| *count >= MAX_ATTEMPTS)?;
        Some(CoordinatorOutcome::AttemptsExhausted(cause.clone()))
    }

    /// Replaces an unsuccessful outcome with the last attempt's failure, once all attempts are used. The final poll
    /// only explains why nothing more was tried.
    pub(super) fn prefer_last_failure(&self, step: CoordinatorStep) -> CoordinatorStep {
        match step {
            CoordinatorStep::Finished(
                CoordinatorOutcome::Healthy(_) | CoordinatorOutcome::Followed { exit_code: 0, .. },
            ) => step,
            CoordinatorStep::Finished(outcome) => {
                CoordinatorStep::Finished(self.exhausted_outcome().unwrap_or(outcome))
            }
            _ => step,
        }
    }

    fn follow(&self, other: CoordinatorIdentity, events: &mut Vec<CoordinatorEvent>) -> CoordinatorStep {
        if self.force.is_some() {
            return CoordinatorStep::Finished(CoordinatorOutcome::OtherCoordinator(other));
        }
        events.push(CoordinatorEvent::Following(other.clone()));
        CoordinatorStep::Follow(other)
    }

    /// Waits until `other` has no fences left. Needs no timeout, because fences expire unless they are renewed.
    pub(super) fn on_follower_poll(
        &mut self,
        other: CoordinatorIdentity,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> CoordinatorStep {
        if peers.iter().filter_map(fencing_coordinator).any(|fencer| fencer == other) {
            return CoordinatorStep::Follow(other);
        }
        let mut results = peers.iter().filter_map(|peer| peer.supervisor_status()?.last_outcome.as_ref());
        match results.find(|result| result.operation_id == other.operation_id) {
            Some(result) => CoordinatorStep::Finished(CoordinatorOutcome::Followed {
                owner: other.owner,
                exit_code: result.exit_code,
                message: result.message.clone(),
            }),
            None => self.retry(RetryCause::CoordinatorGone(other.owner), context, events),
        }
    }

    /// Returns the step that waits for the members joining an existing primary component, or `None` if there are none.
    fn await_joiners(
        &self,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> Option<CoordinatorStep> {
        let names = Some(expected_joiners(context.cluster, peers)).filter(|names| !names.is_empty())?;
        let PrimaryComponents::One(primary) = find_primary_components(peers.iter().filter_map(PeerStatus::observation))
        else {
            return None;
        };
        let is_joining = |peer: &PeerStatus| names.contains(&peer.member.name);
        if peers.iter().filter(|peer| is_joining(peer)).all(is_synced_or_donor) {
            events.push(CoordinatorEvent::WaitingForDonors(names));
            let keeps_waiting = self.has_waited_less_than(context.timeouts.stop, context);
            return keeps_waiting.then_some(CoordinatorStep::Poll(PollReason::Waiting));
        }
        let tracker = JoinTracker::new(&member_indexes(context.cluster, peers, is_joining), context.now);
        let to_poll = member_indexes(context.cluster, peers, |peer| {
            is_joining(peer) || primary.members.contains(&peer.member.name)
        });
        events.push(CoordinatorEvent::WaitingForJoiners(names));
        Some(CoordinatorStep::AwaitJoiners { tracker, to_poll })
    }

    pub(super) fn on_joiner_poll(
        &mut self,
        mut tracker: JoinTracker,
        to_poll: Vec<usize>,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> CoordinatorStep {
        match tracker.on_poll(context.cluster, peers, context.now, context.timeouts.join_stall) {
            Ok(None) => CoordinatorStep::AwaitJoiners { tracker, to_poll },
            _ if self.mode == CoordinatorMode::AwaitJoiners => {
                CoordinatorStep::Finished(CoordinatorOutcome::JoinersAwaited)
            }
            Ok(Some(failures)) if failures.is_empty() => {
                self.waiting_since = context.now;
                CoordinatorStep::Poll(PollReason::Start)
            }
            Ok(Some(_)) => CoordinatorStep::Poll(PollReason::JoinFailed),
            Err(reason) => self.retry(RetryCause::Interrupted(reason), context, events),
        }
    }
}

/// Returns the reason why maintenance mode forbids a bootstrap by `initiator`, if it does.
pub(super) fn maintenance_refusal(peers: &[PeerStatus], initiator: ActionInitiator) -> Option<String> {
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let refusal = check_maintenance_allows_action(MaintenanceGatedAction::Bootstrap, initiator, "", &maintenance);
    refusal.err().map(|reason| reason.to_string())
}

/// Returns the indexes of the polled members that satisfy `is_selected`, in configuration order.
pub(super) fn member_indexes(
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
    is_selected: impl Fn(&PeerStatus) -> bool,
) -> Vec<usize> {
    let is_member_selected = |name: &str| peers.iter().any(|peer| peer.member.name == name && is_selected(peer));
    cluster.members.iter().enumerate().filter(|(_, member)| is_member_selected(&member.name)).map(|(i, _)| i).collect()
}
