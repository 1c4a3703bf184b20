//! One bootstrap attempt of the [`super::Coordinator`]: fence the members, bootstrap one of them and join the rest.
//!
//! Between any two commands, a message may be lost, a fence may expire or the coordinator may crash.
//!
//! # Sequence
//!
//! | Step | Action |
//! |---|---|
//! | `Fence` | Fence the reachable members one at a time, in the same order for every coordinator |
//! | `Precheck` | Poll all members, and finish if a primary component exists or no proof holds |
//! | `PreBootstrap` | Save an incident report, run the operator's hooks (which can veto), and renew the fences |
//! | `Repoll`, `StopMembers` | If the proof still holds, stop `mariadbd` and wait for position recovery |
//! | `Decide` | Evaluate the proof again, on observations of the fenced members |
//! | `Bootstrap` | Persist the intent on the other members, then bootstrap ([`BootstrapSequence`]) |
//! | `AwaitPrimary` | Wait until the bootstrapped member is Synced |
//! | `AwaitJoiners` | Join the remaining members ([`JoinTracker`]) |
//! | `Verify`, `CheckWrite` | Check that there is one primary component, and that a write reaches its Synced members |
//!
//! # Fencing
//!
//! A fence is a lease on one member, identified by the coordinator's operation ID. While it lasts, the member's
//! supervisor starts `mariadbd` only on that coordinator's commands. A fence survives a restart of the supervisor or
//! the VM, and expires after [`FENCE_LEASE`] unless renewed, so a crashed coordinator cannot block the cluster.
//!
//! # Invariants
//!
//! - **At most one coordinator controls a member.** A member grants one fence at a time. All coordinators fence in the
//!   same order and give way at the first conflict, so the one that fences the first member gets them all.
//! - **The proof is still true at the bootstrap.** The deciding poll happens after the members that the proof needs are
//!   fenced and stopped, so no position can advance. Members accept commands only under an unexpired fence, and an
//!   expired fence cannot be renewed. A coordinator that was paused for too long is therefore refused, and must start
//!   again with a new proof.
//! - **An operation bootstraps a member at most once.** The member marks its fence as consumed on disk before it starts
//!   `mariadbd`, so a duplicate command has no effect.
//! - **No bootstrap goes unrecorded.** Every other fenced member, except a bystander, persists the bootstrap intent
//!   first. If the bootstrapped member commits alone and is then lost, the intent blocks any later automatic proof.
//! - **A primary component is not stopped.** Stop commands follow a poll, and the coordinator finishes if that poll
//!   shows a primary component.
//! - **Observations count, not replies.** A command or its reply may be lost. Stop and join commands are resent when a
//!   poll shows that they had no effect. If the effect of a bootstrap command is unknown, the coordinator never resends
//!   it, but finishes with [`AttemptOutcome::Retry`].
//! - **Every wait is bounded**, by a fixed timeout or by a timeout since the last progress.

mod await_joiners;
mod bootstrap;
mod bootstrapped_cluster;
mod stop_members;
#[cfg(test)]
pub(super) mod tests;

use std::time::Duration;

use galera::uuid::Uuid;

pub use self::await_joiners::{
    BootstrapRetryReason, JoinFailure, JoinStall, JoinTracker, StartupProgressTracker, is_synced, is_synced_or_donor,
};
use self::bootstrap::BootstrapAction;
pub use self::bootstrap::BootstrapSequence;
pub use self::bootstrapped_cluster::BootstrappedCluster;
use self::stop_members::MemberStopTracker;
use super::{CommandResult, CoordinatorCommand, CoordinatorContext, CoordinatorIdentity, MemberCommand, PollTargets};
use crate::rules::bootstrap::{
    BootstrapEvidence, BootstrapProof, BootstrapRefused, FenceCheck, ForcedBootstrap, check_bootstrap,
};
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::timers::FENCE_RENEWAL_INTERVAL;
use crate::types::cluster_topology::ClusterTopology;
use crate::types::observation::PeerStatus;
use crate::types::position_status::PositionStatus;

/// State machine for one attempt to fence the members, bootstrap one of them and join the rest. Members are identified
/// by their index in [`ClusterTopology::members`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BootstrapAttempt {
    operation_id: Uuid,
    force: Option<ForcedBootstrap>,
    /// Members that were sent a fence request. Any of them may be fenced, because a reply can be lost.
    fence_requested: Vec<usize>,
    /// Members that confirmed the fence.
    fenced: Vec<usize>,
    /// Members that refused the fence, with the reason. The attempt continues only if the proof does not need them.
    fence_refusals: Vec<(usize, String)>,
    /// The [bystanders](BootstrapProof::bystanders) of the proof on the running members. They are not stopped.
    bystanders: Vec<usize>,
    /// Time of the last attempt to renew the fences, successful or not.
    renewal_attempted_at: Duration,
    /// Whether the fences must be renewed before the next command of `step`.
    renewal_due: bool,
    step: AttemptStep,
}

/// The final result of one bootstrap attempt.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum AttemptOutcome {
    /// Another coordinator already holds a fence. Nothing was changed.
    OtherCoordinator(CoordinatorIdentity),
    /// The member with this index could not be fenced, for the given reason. Nothing was changed.
    FenceFailed(usize, String),
    /// The listed members formed a primary component in the meantime, so no bootstrap is needed.
    AlreadyPrimary(Vec<String>),
    NoProof(BootstrapRefused),
    /// A fence could not be renewed while the pre-bootstrap hooks ran. Nothing was changed.
    FenceLost(String),
    /// A pre-bootstrap hook vetoed the bootstrap. Nothing was changed.
    Vetoed(String),
    Failed(BootstrapFailure),
    /// The attempt was interrupted or its result is unknown. The caller should poll again and start a new attempt.
    Retry(BootstrapRetryReason),
    Bootstrapped(Box<BootstrappedCluster>),
}

/// The reason why a coordinated bootstrap failed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum BootstrapFailure {
    /// A test write after the bootstrap failed or did not reach every Synced member.
    WriteCheckFailed(String),
    /// Members did not stop and recover their positions in time. Holds the timeout, their indexes, and the last refusal
    /// of a stop command, if any.
    StopTimedOut(Duration, Vec<usize>, Option<String>),
    /// The member with this index did not persist the bootstrap intent in time.
    IntentNotPersisted(usize),
    /// The coordinator cannot act on the proof: it is `FirstDeploy`, or names a member that is not fenced.
    UnusableProof,
    /// The bootstrapped member, given by its index, stopped making progress before it was Synced.
    StartStalled(usize, JoinStall),
    /// Verification after the bootstrap found no primary component, or more than one.
    NoSinglePrimary,
    /// Verification after the bootstrap found different state UUIDs within the primary component.
    StateUuidMismatch,
    /// Verification after the bootstrap found too few Synced members. Holds the Synced and the configured count.
    NotAllSynced(usize, usize),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum AttemptStep {
    Fence(MemberQueue),
    Precheck,
    PreBootstrap(Box<BootstrapProof>),
    Repoll,
    StopMembers(MemberStopTracker),
    Decide,
    Bootstrap(Box<BootstrapSequence>, Box<BootstrappedCluster>),
    AwaitPrimary(StartupProgressTracker, Box<BootstrappedCluster>),
    AwaitJoiners(JoinTracker, Box<BootstrappedCluster>),
    Verify { since: Duration, unsynced: Vec<usize>, new_cluster: Box<BootstrappedCluster> },
    CheckWrite(Vec<usize>, Box<BootstrappedCluster>),
    Finished(AttemptOutcome),
}

/// Minimum time before a command that shows no effect is resent. Allows for observations that are up to a second old.
const RESEND_INTERVAL: Duration = Duration::from_secs(5);

/// A non-empty queue of member indexes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct MemberQueue {
    head: usize,
    tail: Vec<usize>,
}

impl MemberQueue {
    fn from_slice(members: &[usize]) -> Option<MemberQueue> {
        let (next, others) = members.split_first()?;
        Some(MemberQueue { head: *next, tail: others.to_vec() })
    }

    fn advance(&self) -> Option<MemberQueue> {
        MemberQueue::from_slice(&self.tail)
    }
}

impl BootstrapAttempt {
    /// Creates an attempt that starts by fencing the `reachable` members, in the given order. All coordinators must
    /// use the same order.
    pub fn new(operation_id: Uuid, force: Option<ForcedBootstrap>, reachable: &[usize]) -> BootstrapAttempt {
        let step = MemberQueue::from_slice(reachable).map_or(AttemptStep::Precheck, AttemptStep::Fence);
        let (fence_requested, fenced) = (Vec::new(), Vec::new());
        BootstrapAttempt {
            operation_id,
            force,
            fence_requested,
            fenced,
            fence_refusals: Vec::new(),
            bystanders: Vec::new(),
            renewal_attempted_at: Duration::ZERO,
            renewal_due: false,
            step,
        }
    }

    /// Creates an attempt that skips fencing and starts with the bootstrap commands, so that the model checker can show
    /// that fences are necessary. Returns `None` if the proof names a member that is not in `fenced`.
    #[cfg(any(test, feature = "testing"))]
    pub fn from_proof(
        operation_id: Uuid,
        proof: BootstrapProof,
        fenced: &[usize],
        cluster: &ClusterTopology,
        epoch_id: Uuid,
    ) -> Option<BootstrapAttempt> {
        let sequence = Box::new(BootstrapSequence::from_proof(&proof, fenced, cluster, epoch_id)?);
        let new_cluster = Box::new(BootstrappedCluster::with_single_member(proof, sequence.bootstrap_member()));
        Some(BootstrapAttempt {
            step: AttemptStep::Bootstrap(sequence, new_cluster),
            ..BootstrapAttempt::new(operation_id, None, &[])
        })
    }

    /// Returns whether the next poll feeds a bootstrap proof, as opposed to only tracking progress.
    #[cfg(any(test, feature = "testing"))]
    pub fn is_evaluating_proof(&self) -> bool {
        matches!(self.step, AttemptStep::Precheck | AttemptStep::Repoll | AttemptStep::Decide)
    }

    pub fn operation_id(&self) -> Uuid {
        self.operation_id
    }

    pub fn forced_bootstrap(&self) -> Option<&ForcedBootstrap> {
        self.force.as_ref()
    }

    pub fn fenced_members(&self) -> &[usize] {
        &self.fenced
    }

    /// Returns the members that were sent a fence request. The caller must release all of them when it finishes.
    pub fn fence_requested_members(&self) -> &[usize] {
        &self.fence_requested
    }

    /// Returns the bootstrap sequence in progress, between the decision and the bootstrap command.
    pub fn bootstrap_sequence(&self) -> Option<&BootstrapSequence> {
        match &self.step {
            AttemptStep::Bootstrap(sequence, _) => Some(sequence),
            _ => None,
        }
    }

    /// Returns whether the current step can outlast a fence lease. Fences are deliberately not renewed between the
    /// decision and the bootstrap command, so that an expired fence cannot go unnoticed.
    fn needs_fence_renewal(&self) -> bool {
        matches!(
            self.step,
            AttemptStep::StopMembers(_)
                | AttemptStep::AwaitPrimary(..)
                | AttemptStep::AwaitJoiners(..)
                | AttemptStep::Verify { .. }
        )
    }

    /// Returns the members that the coordinator is polling for progress. Empty if the next command needs no wait.
    pub fn awaited_members(&self) -> Vec<usize> {
        match &self.step {
            AttemptStep::Bootstrap(sequence, _) => sequence.awaited_members().to_vec(),
            AttemptStep::StopMembers(stopping) => stopping.pending_members().to_vec(),
            AttemptStep::AwaitPrimary(_, new_cluster) => new_cluster.joined.clone(),
            AttemptStep::AwaitJoiners(tracker, _) => tracker.pending_members().collect(),
            AttemptStep::Verify { unsynced, .. } => unsynced.clone(),
            _ => Vec::new(),
        }
    }

    /// Returns the next command to execute, or `Err` with the outcome once the attempt has finished.
    pub fn next_command(&self) -> Result<CoordinatorCommand<'_>, &AttemptOutcome> {
        let poll_fenced = || CoordinatorCommand::Poll(PollTargets::Members(self.fenced.clone()));
        Ok(match &self.step {
            _ if self.renewal_due => CoordinatorCommand::RenewFences,
            AttemptStep::Fence(queue) => CoordinatorCommand::Fence(queue.head),
            AttemptStep::PreBootstrap(proof) => CoordinatorCommand::RunPreBootstrap(proof),
            AttemptStep::Precheck | AttemptStep::Repoll | AttemptStep::Decide | AttemptStep::Verify { .. } => {
                CoordinatorCommand::Poll(PollTargets::All)
            }
            AttemptStep::StopMembers(stopping) => {
                stopping.next_recipient().map_or_else(poll_fenced, |i| CoordinatorCommand::Send(i, MemberCommand::Stop))
            }
            AttemptStep::Bootstrap(sequence, _) => match sequence.next_action() {
                BootstrapAction::Send(member, message) => CoordinatorCommand::Send(member, message),
                BootstrapAction::Poll(others) => CoordinatorCommand::Poll(PollTargets::Members(others.to_vec())),
            },
            AttemptStep::AwaitPrimary(_, new_cluster) => {
                CoordinatorCommand::Poll(PollTargets::Members(new_cluster.joined.clone()))
            }
            AttemptStep::AwaitJoiners(tracker, new_cluster) => match tracker.next_recipient() {
                Some(member) => CoordinatorCommand::Send(member, MemberCommand::Join),
                None => CoordinatorCommand::Poll(PollTargets::Members(
                    new_cluster.joined.iter().copied().chain(tracker.members()).collect(),
                )),
            },
            AttemptStep::CheckWrite(members, _) => CoordinatorCommand::CheckWrite(members),
            AttemptStep::Finished(outcome) => return Err(outcome),
        })
    }

    /// Advances the state machine with the result of the command last returned by [`Self::next_command`].
    pub fn on_result(&mut self, result: CommandResult, context: &CoordinatorContext) {
        if std::mem::take(&mut self.renewal_due) {
            self.renewal_attempted_at = context.now;
            // Once a primary component exists, a lost member merely fails to join.
            let has_primary = matches!(self.step, AttemptStep::AwaitJoiners(..) | AttemptStep::Verify { .. });
            if let (CommandResult::Refused(reason), false) = (result, has_primary) {
                self.step = AttemptStep::Finished(AttemptOutcome::Retry(BootstrapRetryReason::CommandFailed(reason)));
            }
            return;
        }
        let step = std::mem::replace(&mut self.step, AttemptStep::Precheck);
        self.step = match result {
            CommandResult::Polled(peers) => self.on_poll(step, &peers, context),
            CommandResult::Done => self.on_done(step, context),
            CommandResult::FencedByOther(other) => AttemptStep::Finished(AttemptOutcome::OtherCoordinator(other)),
            CommandResult::Refused(reason) => self.on_refusal(step, reason, context),
            CommandResult::FenceLost(reason) => AttemptStep::Finished(AttemptOutcome::FenceLost(reason)),
        };
        self.renewal_due |= self.needs_fence_renewal()
            && context.now.saturating_sub(self.renewal_attempted_at) >= FENCE_RENEWAL_INTERVAL;
    }

    fn on_done(&mut self, step: AttemptStep, context: &CoordinatorContext) -> AttemptStep {
        match step {
            AttemptStep::Fence(queue) => {
                self.fence_requested.push(queue.head);
                self.fenced.push(queue.head);
                queue.advance().map_or(AttemptStep::Precheck, AttemptStep::Fence)
            }
            AttemptStep::PreBootstrap(_) => {
                self.renewal_due = true;
                AttemptStep::Repoll
            }
            AttemptStep::StopMembers(stopping) => AttemptStep::StopMembers(stopping.on_command_sent(None)),
            AttemptStep::Bootstrap(sequence, new_cluster) => match sequence.on_command_sent(context.now) {
                Some(sequence) => AttemptStep::Bootstrap(Box::new(sequence), new_cluster),
                None => AttemptStep::AwaitPrimary(StartupProgressTracker::new(context.now), new_cluster),
            },
            AttemptStep::AwaitJoiners(tracker, new_cluster) => {
                AttemptStep::AwaitJoiners(tracker.on_command_sent(context.now, None), new_cluster)
            }
            AttemptStep::CheckWrite(_, new_cluster) => AttemptStep::Finished(AttemptOutcome::Bootstrapped(new_cluster)),
            other => other,
        }
    }

    fn on_refusal(&mut self, step: AttemptStep, reason: String, context: &CoordinatorContext) -> AttemptStep {
        match step {
            AttemptStep::Fence(queue) => {
                self.fence_requested.push(queue.head);
                if !self.is_excluded(queue.head, context) {
                    self.fence_refusals.push((queue.head, reason));
                }
                queue.advance().map_or(AttemptStep::Precheck, AttemptStep::Fence)
            }
            AttemptStep::PreBootstrap(_) => AttemptStep::Finished(AttemptOutcome::Vetoed(reason)),
            AttemptStep::StopMembers(stopping) => AttemptStep::StopMembers(stopping.on_command_sent(Some(reason))),
            AttemptStep::AwaitJoiners(tracker, new_cluster) => {
                AttemptStep::AwaitJoiners(tracker.on_command_sent(context.now, Some(reason)), new_cluster)
            }
            AttemptStep::CheckWrite(..) => failed_step(BootstrapFailure::WriteCheckFailed(reason)),
            // The bootstrap may have happened with only the reply lost. A new attempt polls first and finds out.
            _ => AttemptStep::Finished(AttemptOutcome::Retry(BootstrapRetryReason::CommandFailed(reason))),
        }
    }

    fn on_poll(&mut self, step: AttemptStep, peers: &[PeerStatus], context: &CoordinatorContext) -> AttemptStep {
        match step {
            AttemptStep::Precheck => self.precheck(peers, context),
            // A primary component may have formed while this coordinator was paused or slow. It serves clients and must
            // not be stopped.
            AttemptStep::StopMembers(_) if has_primary_component(peers) => self.precheck(peers, context),
            // The hooks may have taken long, and no server is stopped without a proof.
            AttemptStep::Repoll => match self.precheck(peers, context) {
                AttemptStep::PreBootstrap(proof) => {
                    self.bystanders = bystander_indexes(&proof, context.cluster);
                    MemberStopTracker::new(&self.members_to_stop(peers, context), peers, context)
                        .map_or_else(|| self.decide_bootstrap(peers, context), AttemptStep::StopMembers)
                }
                finished => finished,
            },
            // A member that is slow to stop becomes a bystander, if the proof holds without it.
            AttemptStep::StopMembers(stopping)
                if stopping.is_overdue(context.now)
                    && self.evaluate_proof(peers, FenceCheck::RequireFencedBy(self.operation_id), context).is_ok() =>
            {
                AttemptStep::Decide
            }
            AttemptStep::StopMembers(stopping) => {
                match stopping.on_poll(&self.members_to_stop(peers, context), peers, context) {
                    Ok(Some(stopping)) => AttemptStep::StopMembers(stopping),
                    // Decide on a fresh poll, taken after all members have stopped.
                    Ok(None) => AttemptStep::Decide,
                    Err(failure) => failed_step(failure),
                }
            }
            AttemptStep::Decide => self.decide_bootstrap(peers, context),
            AttemptStep::Bootstrap(sequence, new_cluster) => {
                match sequence.on_poll(context.cluster, peers, context.now) {
                    Ok(sequence) => AttemptStep::Bootstrap(Box::new(sequence), new_cluster),
                    Err(other) => failed_step(BootstrapFailure::IntentNotPersisted(other)),
                }
            }
            AttemptStep::AwaitPrimary(progress, new_cluster) => {
                new_cluster.await_primary(progress, self.operation_id, peers, context)
            }
            AttemptStep::AwaitJoiners(mut tracker, mut new_cluster) => {
                match tracker.on_poll(context.cluster, peers, context.now, context.timeouts.join_stall) {
                    Err(reason) => AttemptStep::Finished(AttemptOutcome::Retry(reason)),
                    Ok(None) => AttemptStep::AwaitJoiners(tracker, new_cluster),
                    Ok(Some(join_failures)) => {
                        let joined = tracker
                            .members()
                            .filter(|member| join_failures.iter().all(|(failed_member, _)| failed_member != member));
                        new_cluster.joined.extend(joined);
                        new_cluster.join_failures.extend(join_failures);
                        new_cluster.start_next_join_batch(self.operation_id, context.now)
                    }
                }
            }
            AttemptStep::Verify { since, new_cluster, .. } => new_cluster.verify_membership(since, peers, context),
            other => other,
        }
    }

    /// Checks that a bootstrap is still needed and provable. A member may have become primary between the caller's poll
    /// and the fence.
    fn precheck(&self, peers: &[PeerStatus], context: &CoordinatorContext) -> AttemptStep {
        if let Some(members) = primary_member_names(peers) {
            return AttemptStep::Finished(AttemptOutcome::AlreadyPrimary(members));
        }
        let proof = self.evaluate_proof(peers, FenceCheck::AssumeFenced, context);
        let bystanders = proof.as_ref().map(|proof| bystander_indexes(proof, context.cluster)).unwrap_or_default();
        match (self.fence_refusals.iter().find(|(member, _)| !bystanders.contains(member)), proof) {
            (Some((member, reason)), _) => AttemptStep::Finished(AttemptOutcome::FenceFailed(*member, reason.clone())),
            (None, Ok(proof)) => AttemptStep::PreBootstrap(Box::new(proof)),
            (None, Err(refusal)) => AttemptStep::Finished(AttemptOutcome::NoProof(refusal)),
        }
    }

    fn decide_bootstrap(&mut self, peers: &[PeerStatus], context: &CoordinatorContext) -> AttemptStep {
        let proof = match self.evaluate_proof(peers, FenceCheck::RequireFencedBy(self.operation_id), context) {
            Ok(proof) => proof,
            Err(refusal) => return AttemptStep::Finished(AttemptOutcome::NoProof(refusal)),
        };
        // A bystander may be unable to persist the intent, or to renew its fence.
        let bystanders = bystander_indexes(&proof, context.cluster);
        self.fenced.retain(|member| !bystanders.contains(member));
        match BootstrapSequence::from_proof(&proof, &self.fenced, context.cluster, context.epoch_id) {
            Some(sequence) => {
                let new_cluster = self.plan_new_cluster(proof, sequence.bootstrap_member(), peers, context);
                AttemptStep::Bootstrap(Box::new(sequence), Box::new(new_cluster))
            }
            None => failed_step(BootstrapFailure::UnusableProof),
        }
    }

    fn evaluate_proof(
        &self,
        peers: &[PeerStatus],
        fence_check: FenceCheck,
        context: &CoordinatorContext,
    ) -> Result<BootstrapProof, BootstrapRefused> {
        let refused = self.fence_refusals.iter().filter_map(|(member, _)| context.cluster.members.get(*member));
        let evidence = BootstrapEvidence::new(context.cluster, peers, fence_check)
            .with_unfenceable(refused.map(|member| member.name.clone()).collect());
        check_bootstrap(&evidence, self.force.as_ref())
    }

    /// Plans the join order. Members with data join concurrently, because they can use IST. Members that need an SST
    /// follow one at a time.
    fn plan_new_cluster(
        &self,
        proof: BootstrapProof,
        bootstrap_member: usize,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> BootstrappedCluster {
        let others = (0..context.cluster.members.len()).filter(|member| *member != bootstrap_member);
        let (mut join_failures, mut with_data, mut empty) = (Vec::new(), Vec::new(), Vec::new());
        let bootstrap_member_is_stable = find_peer(context.cluster, peers, bootstrap_member)
            .and_then(PeerStatus::observation)
            .is_some_and(|o| !o.monitoring.crashes.is_crash_loop());
        for member in others {
            match find_peer(context.cluster, peers, member).and_then(PeerStatus::observation) {
                None => join_failures.push((member, JoinFailure::Unreachable)),
                Some(_) if !self.fenced.contains(&member) => join_failures.push((member, JoinFailure::Excluded)),
                Some(observation) if bootstrap_member_is_stable && observation.monitoring.crashes.is_crash_loop() => {
                    join_failures
                        .push((member, JoinFailure::RepeatedCrashes(observation.monitoring.crashes.consecutive)))
                }
                Some(observation) if matches!(observation.position_status, PositionStatus::Known { .. }) => {
                    with_data.push(member)
                }
                Some(_) => empty.push(vec![member]),
            }
        }
        let join_batches = [with_data].into_iter().filter(|group| !group.is_empty()).chain(empty);
        BootstrappedCluster {
            join_failures,
            join_batches: join_batches.rev().collect(),
            ..BootstrappedCluster::with_single_member(proof, bootstrap_member)
        }
    }

    /// Returns the fenced members that must stop and recover their position. An excluded member only has to stop,
    /// because its position is irrelevant and may take long to recover.
    fn members_to_stop(&self, peers: &[PeerStatus], context: &CoordinatorContext) -> Vec<usize> {
        let is_running = |member: usize| {
            let observation = find_peer(context.cluster, peers, member).and_then(PeerStatus::observation);
            observation.is_none_or(|o| o.process.as_ref().is_some_and(|p| !p.is_offline_run))
        };
        self.fenced
            .iter()
            .copied()
            .filter(|member| !self.bystanders.contains(member))
            .filter(|member| !self.is_excluded(*member, context) || is_running(*member))
            .collect()
    }

    fn is_excluded(&self, member: usize, context: &CoordinatorContext) -> bool {
        let name = context.cluster.members.get(member).map(|m| m.name.as_str());
        self.force.as_ref().zip(name).is_some_and(|(force, name)| force.accepts_loss_of(name))
    }
}

fn bystander_indexes(proof: &BootstrapProof, cluster: &ClusterTopology) -> Vec<usize> {
    proof.bystanders().filter_map(|name| cluster.members.iter().position(|member| member.name == name)).collect()
}

/// Returns whether any member is primary, also in a split brain.
fn has_primary_component(peers: &[PeerStatus]) -> bool {
    !matches!(find_primary_components(peers.iter().filter_map(PeerStatus::observation)), PrimaryComponents::None)
}

/// Returns the members of the primary component, if exactly one exists.
fn primary_member_names(peers: &[PeerStatus]) -> Option<Vec<String>> {
    match find_primary_components(peers.iter().filter_map(PeerStatus::observation)) {
        PrimaryComponents::One(primary) => Some(primary.members),
        PrimaryComponents::None | PrimaryComponents::Split(_) => None,
    }
}

/// Returns the poll result for the member with the given configuration index.
fn find_peer<'a>(cluster: &ClusterTopology, peers: &'a [PeerStatus], member: usize) -> Option<&'a PeerStatus> {
    let name = &cluster.members.get(member)?.name;
    peers.iter().find(|peer| peer.member.name == *name)
}

fn failed_step(failure: BootstrapFailure) -> AttemptStep {
    AttemptStep::Finished(AttemptOutcome::Failed(failure))
}
