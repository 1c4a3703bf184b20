//! How one leader brings the cluster back: what it does next, one message or one look at a time, and what follows from
//! the answer.
//!
//! A recovery carries the deeds out on real members. The model of the protocol carries out the same ones in its small
//! world, where a message or its answer is lost, a hold ends, and the leader dies, between any two of them.
//!
//! | step | |
//! |---|---|
//! | hold | the members one after the other, in an order that is the same for all leaders: who gets the first gets them all |
//! | check | is it still called for? |
//! | prepare | evidence is kept, the operator's hooks may object, and the holds are renewed |
//! | rest | what runs is stopped, unless it is promoted in place ([`Rest`]) |
//! | decide | by what was seen after all were held: it cannot change any more |
//! | begin | the others write down what is to begin; then the member begins, and with it those that may ([`Beginning`]) |
//! | part | where no component comes of that, they are stopped, and one begins alone (`Parting`) |
//! | join | the others join ([`Arrivals`]) |
//! | verify | one primary component, in which a write is seen on each member |
//!
//! A message or its answer may be lost. Whoever is waited for, and is seen not to have heard, is told again; holds are
//! renewed meanwhile.

mod abort_joint;
mod await_joiners;
mod await_primary;
mod bootstrap;
mod stop_members;
#[cfg(test)]
mod tests;

use std::time::Duration;

use galera::uuid::Uuid;

use self::abort_joint::{AbortJoint, AbortJointProgress};
pub use self::await_joiners::{
    BootstrapRetryReason, JoinFailure, JoinProgress, JoinStall, JoinTracker, JointBootstrapFailure, is_synced,
    is_synced_or_donor,
};
pub use self::await_primary::NewCluster;
pub use self::bootstrap::{BootstrapAction, BootstrapSequence};
use self::stop_members::StopMembers;
use crate::rules::bootstrap::{
    BootstrapEvidence, BootstrapMethod, BootstrapProof, BootstrapRefused, FenceCheck, ForcedBootstrap, check_bootstrap,
};
use crate::rules::joint_bootstrap::all_arbitrators_stopped;
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::state::BootstrapIntent;
use crate::supervisor::transitions::EpochStamp;
use crate::types::fence::BootstrapRequest;
use crate::types::member::ClusterTopology;
use crate::types::observation::PeerStatus;
use crate::types::position_status::PositionStatus;

/// A leader. Members are named by their places in the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Coordinator {
    operation_id: Uuid,
    force: Option<ForcedBootstrap>,
    /// Whether members may begin together.
    allow_joint: bool,
    /// Whom it asked to be held: the answer may be lost.
    fence_requested: Vec<usize>,
    /// Who said so.
    fenced: Vec<usize>,
    /// When all holds were to be renewed last, and when all of them were.
    renewal_attempted_at: Duration,
    fences_renewed_at: Duration,
    /// Whether they are to be renewed before anything else.
    renewal_due: bool,
    step: CoordinatorStep,
}

/// What a leader acts in, besides what it sees.
#[derive(Debug, Clone)]
pub struct CoordinatorContext<'a> {
    /// The configuration.
    pub cluster: &'a ClusterTopology,
    /// How long it waits.
    pub timeouts: CoordinatorTimeouts,
    /// The time since it began.
    pub now: Duration,
    /// For what it begins.
    pub epoch_stamp: EpochStamp,
    /// For the members in their group, in which nobody has had them: one for each of the configuration.
    pub gcomm_uuids: &'a [Uuid],
}

/// How long a leader waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CoordinatorTimeouts {
    /// For all members to be down, with their positions found, without progress.
    pub stop: Duration,
    /// For the member that begins, without progress.
    pub bootstrap_stall: Duration,
    /// For a joiner, without progress.
    pub join_stall: Duration,
}

/// What a leader does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CoordinatorCommand<'a> {
    /// This member is asked to be held by the order.
    Fence(usize),
    /// Evidence is kept, and the operator's hooks are asked.
    RunPreBootstrap(&'a BootstrapProof),
    /// All holds are renewed.
    RenewFences,
    /// These are looked at.
    Poll(PollTargets),
    /// This member is told this.
    Send(usize, MemberCommand<'a>),
    /// A write on the first of these is looked for on each.
    CheckWrite(&'a [usize]),
}

/// What a member is told that is held.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberCommand<'a> {
    /// It is to stop its `mariadbd`.
    Stop,
    /// The same, unless that has found those with which it was to begin.
    StopIfNonPrimary,
    /// Another one is about to begin this.
    RecordIntent(&'a BootstrapIntent),
    /// It is to begin.
    Bootstrap(BootstrapMethod, &'a BootstrapRequest),
    /// It is to join.
    Join,
}

/// At whom a leader looks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PollTargets {
    /// All members of the configuration.
    All,
    /// These. Nothing is waited for on others, which may be off and take their time.
    Members(Vec<usize>),
}

/// What came of a deed.
#[derive(Debug, Clone, PartialEq)]
pub enum CommandResult {
    /// It is done, or under way.
    Done,
    /// It was refused, or nobody answered; why.
    Refused(String),
    /// Another leader was first.
    FencedByOther(CoordinatorIdentity),
    /// What was seen.
    Polled(Vec<PeerStatus>),
    /// While it prepared, a hold could not be renewed; why.
    FenceLost(String),
}

/// Who leads.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct CoordinatorIdentity {
    /// The order under which it holds members.
    pub operation_id: Uuid,
    /// Who it is, in words.
    pub owner: String,
}

/// How it ended.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum CoordinatorOutcome {
    /// Another one leads, and nothing was changed.
    OtherCoordinator(CoordinatorIdentity),
    /// This member could not be held, and nothing was changed.
    FenceFailed(usize, String),
    /// These members became primary meanwhile.
    AlreadyPrimary(Vec<String>),
    /// It may not be done.
    NoProof(BootstrapRefused),
    /// A hold could not be renewed while the operator's hooks were asked, and nothing was changed.
    FenceLost(String),
    /// A hook of the operator objects, and nothing was changed.
    Vetoed(String),
    /// It did not come about.
    Failed(BootstrapFailure),
    /// What it made fell.
    Retry(BootstrapRetryReason),
    /// The cluster is back.
    Bootstrapped(Box<NewCluster>),
}

/// Why a recovery did not come about.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum BootstrapFailure {
    /// A write is not seen on each member: why.
    WriteCheckFailed(String),
    /// After this time these members are not down with their positions found; and what the last one said that did not
    /// obey.
    StopTimedOut(Duration, Vec<usize>, Option<String>),
    /// This member has not written down what is to begin.
    IntentNotPersisted(usize),
    /// The proof is none for an order.
    UnusableProof,
    /// This member began, and does not become Synced.
    StartStalled(usize, JoinStall),
    /// Afterwards there is not exactly one primary component.
    NoSinglePrimary,
    /// Afterwards its members do not agree on one history.
    StateUuidMismatch,
    /// Afterwards only so many are Synced, of so many.
    NotAllSynced(usize, usize),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum CoordinatorStep {
    Fence(MemberQueue),
    Precheck,
    PreBootstrap(Box<BootstrapProof>),
    Repoll {
        is_promotion: bool,
    },
    StopMembers(StopMembers),
    Decide,
    Bootstrap(Box<BootstrapSequence>, Box<NewCluster>),
    AwaitPrimary {
        progress: Vec<JoinProgress>,
        since: Duration,
        new_cluster: Box<NewCluster>,
    },
    AbortJoint(AbortJoint),
    /// One begins alone, as was proven before.
    BootstrapAlone(Box<BootstrapProof>),
    AwaitJoiners(JoinTracker, Box<NewCluster>),
    /// And who is not Synced yet.
    Verify {
        since: Duration,
        unsynced: Vec<usize>,
        new_cluster: Box<NewCluster>,
    },
    CheckWrite(Vec<usize>, Box<NewCluster>),
    Finished(CoordinatorOutcome),
}

/// Holds are renewed after this time; they last for several times as long.
pub const FENCE_RENEWAL_INTERVAL: Duration = Duration::from_secs(8);
/// A hold ends by itself after this time.
pub const FENCE_LEASE: Duration = Duration::from_secs(30);
/// So long after all were held, one may still be told to begin: until it does, all disks are waited for.
const MAX_FENCE_AGE_FOR_BOOTSTRAP: Duration = Duration::from_secs(15);
/// Whoever seems not to have heard is told again after this time: observations may be a second old.
const RESEND_INTERVAL: Duration = Duration::from_secs(5);

/// Members, of which the first is next.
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

impl Coordinator {
    /// Who is to hold these members first, each of which answers.
    pub fn new(operation_id: Uuid, force: Option<ForcedBootstrap>, reachable: &[usize]) -> Coordinator {
        let step = MemberQueue::from_slice(reachable).map_or(CoordinatorStep::Precheck, CoordinatorStep::Fence);
        let (fence_requested, fenced) = (Vec::new(), Vec::new());
        Coordinator {
            operation_id,
            force,
            allow_joint: true,
            fence_requested,
            fenced,
            renewal_attempted_at: Duration::ZERO,
            fences_renewed_at: Duration::ZERO,
            renewal_due: false,
            step,
        }
    }

    /// The same, and one member begins alone: what is tried again is tried in the way that needs nobody else.
    pub fn without_joint_bootstrap(self) -> Coordinator {
        Coordinator { allow_joint: false, ..self }
    }

    /// One that asks nobody first, and looks only once.
    #[cfg(any(test, feature = "testing"))]
    pub fn new_unfenced(
        operation_id: Uuid,
        proof: BootstrapProof,
        peers: &[PeerStatus],
        cluster: &ClusterTopology,
        stamp: EpochStamp,
    ) -> Option<Coordinator> {
        let bootstrap_member = cluster.members.iter().position(|m| m.name == proof.member())?;
        let sequence =
            Box::new(BootstrapSequence::from_proof(&proof, &[bootstrap_member], peers, cluster, stamp, None)?);
        let new_cluster = Box::new(NewCluster::with_single_member(proof, bootstrap_member));
        Some(Coordinator {
            step: CoordinatorStep::Bootstrap(sequence, new_cluster),
            ..Coordinator::new(operation_id, None, &[])
        })
    }

    /// Whether it looks next to weigh evidence, and not only to see how far members are.
    #[cfg(any(test, feature = "testing"))]
    pub fn is_evaluating_proof(&self) -> bool {
        matches!(self.step, CoordinatorStep::Precheck | CoordinatorStep::Repoll { .. } | CoordinatorStep::Decide)
    }

    /// The order under which it holds members.
    pub fn operation_id(&self) -> Uuid {
        self.operation_id
    }

    /// What a person decided.
    pub fn forced_bootstrap(&self) -> Option<&ForcedBootstrap> {
        self.force.as_ref()
    }

    /// Whom it holds.
    pub fn fenced_members(&self) -> &[usize] {
        &self.fenced
    }

    /// Why members that were to begin together are stopped, while they are.
    pub fn joint_failure(&self) -> Option<&JointBootstrapFailure> {
        match &self.step {
            CoordinatorStep::AbortJoint(abort) => Some(abort.reason()),
            _ => None,
        }
    }

    /// Who may be held by it.
    pub fn fence_requested_members(&self) -> &[usize] {
        &self.fence_requested
    }

    /// What it is about to begin, once that is decided.
    pub fn bootstrap_sequence(&self) -> Option<&BootstrapSequence> {
        match &self.step {
            CoordinatorStep::Bootstrap(sequence, _) => Some(sequence),
            _ => None,
        }
    }

    /// Whether it waits in a step that may take longer than a hold lasts. Not between the decision and the beginning:
    /// that a hold has ended then must not pass unnoticed.
    fn needs_fence_renewal(&self) -> bool {
        matches!(
            self.step,
            CoordinatorStep::StopMembers(_)
                | CoordinatorStep::AwaitPrimary { .. }
                | CoordinatorStep::AbortJoint(_)
                | CoordinatorStep::AwaitJoiners(..)
                | CoordinatorStep::Verify { .. }
        )
    }

    /// For whom it waits, looking again and again; nobody where it goes on at once.
    pub fn awaited_members(&self) -> Vec<usize> {
        match &self.step {
            CoordinatorStep::Bootstrap(sequence, _) => sequence.awaited_members().to_vec(),
            CoordinatorStep::StopMembers(stopping) => stopping.pending_members().to_vec(),
            CoordinatorStep::AwaitPrimary { new_cluster, .. } => new_cluster.joined_and_joint_members(),
            CoordinatorStep::AbortJoint(abort) => abort.members(),
            CoordinatorStep::AwaitJoiners(tracker, _) => tracker.pending_members().collect(),
            CoordinatorStep::Verify { unsynced, .. } => unsynced.clone(),
            _ => Vec::new(),
        }
    }

    /// What it does next; or how it ended.
    pub fn next_command(&self) -> Result<CoordinatorCommand<'_>, &CoordinatorOutcome> {
        let poll_fenced = || CoordinatorCommand::Poll(PollTargets::Members(self.fenced.clone()));
        Ok(match &self.step {
            _ if self.renewal_due => CoordinatorCommand::RenewFences,
            CoordinatorStep::Fence(queue) => CoordinatorCommand::Fence(queue.head),
            CoordinatorStep::PreBootstrap(proof) => CoordinatorCommand::RunPreBootstrap(proof),
            CoordinatorStep::Precheck
            | CoordinatorStep::Repoll { .. }
            | CoordinatorStep::Decide
            | CoordinatorStep::Verify { .. } => CoordinatorCommand::Poll(PollTargets::All),
            CoordinatorStep::StopMembers(stopping) => {
                stopping.next_recipient().map_or_else(poll_fenced, |i| CoordinatorCommand::Send(i, MemberCommand::Stop))
            }
            CoordinatorStep::Bootstrap(sequence, _) => match sequence.next_action() {
                BootstrapAction::Send(member, message) => CoordinatorCommand::Send(member, message),
                BootstrapAction::Poll(others) => CoordinatorCommand::Poll(PollTargets::Members(others.to_vec())),
            },
            CoordinatorStep::AwaitPrimary { new_cluster, .. } => {
                CoordinatorCommand::Poll(PollTargets::Members(new_cluster.joined_and_joint_members()))
            }
            CoordinatorStep::AbortJoint(abort) => match abort.next_command() {
                Some((member, message)) => CoordinatorCommand::Send(member, message),
                None => CoordinatorCommand::Poll(PollTargets::Members(abort.members())),
            },
            CoordinatorStep::BootstrapAlone(_) => CoordinatorCommand::Poll(PollTargets::All),
            CoordinatorStep::AwaitJoiners(tracker, new_cluster) => match tracker.next_recipient() {
                Some(member) => CoordinatorCommand::Send(member, MemberCommand::Join),
                None => CoordinatorCommand::Poll(PollTargets::Members(
                    new_cluster.joined.iter().copied().chain(tracker.members()).collect(),
                )),
            },
            CoordinatorStep::CheckWrite(members, _) => CoordinatorCommand::CheckWrite(members),
            CoordinatorStep::Finished(outcome) => return Err(outcome),
        })
    }

    /// Goes on after what came of that.
    pub fn result(&mut self, came: CommandResult, context: &CoordinatorContext) {
        if std::mem::take(&mut self.renewal_due) {
            self.renewal_attempted_at = context.now;
            let CommandResult::Refused(reason) = came else {
                self.fences_renewed_at = context.now;
                return;
            };
            self.step = match std::mem::replace(&mut self.step, CoordinatorStep::Precheck) {
                // Once the cluster is primary, a member that is gone only cannot join.
                step @ (CoordinatorStep::AwaitJoiners(..)
                | CoordinatorStep::Verify { .. }
                | CoordinatorStep::AbortJoint(_)) => step,
                // One that lives on is promoted also where another one is not held any more. Should Galera drop the
                // promotion for that, its supervisor asks again.
                CoordinatorStep::AwaitPrimary { new_cluster, progress, since }
                    if new_cluster.proof.method() == BootstrapMethod::Promote =>
                {
                    CoordinatorStep::AwaitPrimary { new_cluster, progress, since }
                }
                // Without that one they do not find each other.
                CoordinatorStep::AwaitPrimary { new_cluster, progress, since }
                    if !new_cluster.joint_gcomm_uuids.is_empty() =>
                {
                    CoordinatorStep::AbortJoint(AbortJoint::new(
                        new_cluster,
                        JointBootstrapFailure::CommandFailed(reason),
                        context.now,
                        (progress, since),
                    ))
                }
                _ => CoordinatorStep::Finished(CoordinatorOutcome::Retry(BootstrapRetryReason::CommandFailed(reason))),
            };
            return;
        }
        let step = std::mem::replace(&mut self.step, CoordinatorStep::Precheck);
        self.step = match came {
            CommandResult::Polled(peers) => self.on_poll(step, &peers, context),
            CommandResult::Done => self.on_done(step, context),
            CommandResult::FencedByOther(other) => {
                CoordinatorStep::Finished(CoordinatorOutcome::OtherCoordinator(other))
            }
            CommandResult::Refused(reason) => self.on_refusal(step, reason, context),
            CommandResult::FenceLost(reason) => CoordinatorStep::Finished(CoordinatorOutcome::FenceLost(reason)),
        };
        self.renewal_due |= self.needs_fence_renewal()
            && context.now.saturating_sub(self.renewal_attempted_at) >= FENCE_RENEWAL_INTERVAL;
    }

    fn on_done(&mut self, step: CoordinatorStep, context: &CoordinatorContext) -> CoordinatorStep {
        match step {
            CoordinatorStep::Fence(queue) => {
                self.fence_requested.push(queue.head);
                self.fenced.push(queue.head);
                queue.advance().map_or(CoordinatorStep::Precheck, CoordinatorStep::Fence)
            }
            CoordinatorStep::PreBootstrap(proof) => {
                self.renewal_due = true;
                CoordinatorStep::Repoll { is_promotion: proof.method() == BootstrapMethod::Promote }
            }
            CoordinatorStep::StopMembers(stopping) => CoordinatorStep::StopMembers(stopping.on_command_sent(None)),
            CoordinatorStep::Bootstrap(sequence, new_cluster) => match sequence.on_command_sent(context.now) {
                Some(sequence) => CoordinatorStep::Bootstrap(Box::new(sequence), new_cluster),
                None => CoordinatorStep::AwaitPrimary {
                    progress: new_cluster.initial_progress(context.now),
                    since: context.now,
                    new_cluster,
                },
            },
            CoordinatorStep::AbortJoint(abort) => CoordinatorStep::AbortJoint(abort.on_command_sent(None)),
            CoordinatorStep::AwaitJoiners(tracker, new_cluster) => {
                CoordinatorStep::AwaitJoiners(tracker.on_command_sent(context.now, None), new_cluster)
            }
            CoordinatorStep::CheckWrite(_, new_cluster) => {
                CoordinatorStep::Finished(CoordinatorOutcome::Bootstrapped(new_cluster))
            }
            other => other,
        }
    }

    fn on_refusal(&mut self, step: CoordinatorStep, reason: String, context: &CoordinatorContext) -> CoordinatorStep {
        match step {
            CoordinatorStep::Fence(queue) => {
                self.fence_requested.push(queue.head);
                // Whom a person left out it goes without, where that one cannot be held: its disk takes no write, say.
                match self.is_excluded(queue.head, context) {
                    true => queue.advance().map_or(CoordinatorStep::Precheck, CoordinatorStep::Fence),
                    false => CoordinatorStep::Finished(CoordinatorOutcome::FenceFailed(queue.head, reason)),
                }
            }
            CoordinatorStep::PreBootstrap(_) => CoordinatorStep::Finished(CoordinatorOutcome::Vetoed(reason)),
            CoordinatorStep::StopMembers(stopping) => {
                CoordinatorStep::StopMembers(stopping.on_command_sent(Some(reason)))
            }
            CoordinatorStep::AwaitJoiners(tracker, new_cluster) => {
                CoordinatorStep::AwaitJoiners(tracker.on_command_sent(context.now, Some(reason)), new_cluster)
            }
            // Whoever lives on is promoted also without this one, which may have heard, and is looked at again.
            CoordinatorStep::Bootstrap(sequence, new_cluster) if sequence.can_skip_recipient() => {
                self.on_done(CoordinatorStep::Bootstrap(sequence, new_cluster), context)
            }
            CoordinatorStep::Bootstrap(sequence, new_cluster) if sequence.joint_members_may_be_running() => {
                let progress = new_cluster.initial_progress(context.now);
                CoordinatorStep::AbortJoint(AbortJoint::new(
                    new_cluster,
                    JointBootstrapFailure::CommandFailed(reason),
                    context.now,
                    (progress, context.now),
                ))
            }
            CoordinatorStep::AbortJoint(abort) => CoordinatorStep::AbortJoint(abort.on_command_sent(Some(reason))),
            CoordinatorStep::CheckWrite(..) => failed_step(BootstrapFailure::WriteCheckFailed(reason)),
            // It may have begun all the same, and only the answer was lost: whoever looks anew finds out.
            _ => CoordinatorStep::Finished(CoordinatorOutcome::Retry(BootstrapRetryReason::CommandFailed(reason))),
        }
    }

    fn on_poll(
        &mut self,
        step: CoordinatorStep,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> CoordinatorStep {
        match step {
            CoordinatorStep::Precheck => self.precheck(peers, context),
            // Where a live member is promoted, nothing is stopped.
            CoordinatorStep::Repoll { is_promotion: true } => self.decide_bootstrap(peers, context),
            // Whoever came up while this leader was away, or slow, serves clients: that is not stopped.
            CoordinatorStep::Repoll { .. }
            | CoordinatorStep::StopMembers(_)
            | CoordinatorStep::AbortJoint(_)
            | CoordinatorStep::BootstrapAlone(_)
                if primary_member_names(peers).is_some() =>
            {
                self.precheck(peers, context)
            }
            CoordinatorStep::Repoll { is_promotion: false } => {
                StopMembers::new(&self.members_to_stop(peers, context), peers, context)
                    .map_or_else(|| self.decide_bootstrap(peers, context), CoordinatorStep::StopMembers)
            }
            CoordinatorStep::StopMembers(stopping) => {
                match stopping.on_poll(&self.members_to_stop(peers, context), peers, context) {
                    Ok(Some(stopping)) => CoordinatorStep::StopMembers(stopping),
                    // What it decides by was seen after that.
                    Ok(None) => CoordinatorStep::Decide,
                    Err(failure) => failed_step(failure),
                }
            }
            CoordinatorStep::Decide => self.decide_bootstrap(peers, context),
            CoordinatorStep::Bootstrap(sequence, new_cluster) => {
                match sequence.on_poll(context.cluster, peers, context.now) {
                    Ok(sequence) => CoordinatorStep::Bootstrap(Box::new(sequence), new_cluster),
                    Err(other) => failed_step(BootstrapFailure::IntentNotPersisted(other)),
                }
            }
            CoordinatorStep::AwaitPrimary { progress, since, new_cluster } => {
                new_cluster.await_primary(progress, since, self.operation_id, peers, context)
            }
            CoordinatorStep::AbortJoint(abort) => match abort.on_poll(peers, context) {
                AbortJointProgress::ViewFormed(new_cluster, progress, since) => {
                    CoordinatorStep::AwaitPrimary { progress, since, new_cluster }
                }
                AbortJointProgress::Aborted(new_cluster) => {
                    self.fall_back_to_single_bootstrap(new_cluster.proof, context)
                }
                AbortJointProgress::Failed(reason) => CoordinatorStep::Finished(CoordinatorOutcome::Retry(
                    BootstrapRetryReason::JointBootstrapFailed(reason),
                )),
                AbortJointProgress::Pending(abort) => CoordinatorStep::AbortJoint(abort),
            },
            CoordinatorStep::BootstrapAlone(proof) => {
                // Whoever is gone since was held, and down.
                self.fenced
                    .retain(|i| find_peer(context.cluster, peers, *i).is_some_and(|v| v.observation().is_some()));
                self.start_bootstrap(*proof, peers, context)
            }
            CoordinatorStep::AwaitJoiners(mut tracker, mut new_cluster) => {
                match tracker.on_poll(context.cluster, peers, context.now, context.timeouts.join_stall) {
                    Err(reason) => CoordinatorStep::Finished(CoordinatorOutcome::Retry(reason)),
                    Ok(None) => CoordinatorStep::AwaitJoiners(tracker, new_cluster),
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
            CoordinatorStep::Verify { since, new_cluster, .. } => new_cluster.verify_membership(since, peers, context),
            other => other,
        }
    }

    /// Between the first look and the hold a member may have come up by itself.
    fn precheck(&self, peers: &[PeerStatus], context: &CoordinatorContext) -> CoordinatorStep {
        if let Some(members) = primary_member_names(peers) {
            return CoordinatorStep::Finished(CoordinatorOutcome::AlreadyPrimary(members));
        }
        match self.evaluate_proof(peers, FenceCheck::AssumeFenced, context) {
            Ok(proof) => CoordinatorStep::PreBootstrap(Box::new(proof)),
            Err(refusal) => CoordinatorStep::Finished(CoordinatorOutcome::NoProof(refusal)),
        }
    }

    fn decide_bootstrap(&self, peers: &[PeerStatus], context: &CoordinatorContext) -> CoordinatorStep {
        let proof = match self.evaluate_proof(peers, FenceCheck::RequireFencedBy(self.operation_id), context) {
            Ok(proof) => proof,
            Err(refusal) => return CoordinatorStep::Finished(CoordinatorOutcome::NoProof(refusal)),
        };
        self.start_bootstrap(proof, peers, context)
    }

    /// What was proven still holds while nobody whom that saw can have acted since.
    fn fall_back_to_single_bootstrap(
        &mut self,
        proof: BootstrapProof,
        context: &CoordinatorContext,
    ) -> CoordinatorStep {
        self.allow_joint = false;
        if context.now.saturating_sub(self.fences_renewed_at) < MAX_FENCE_AGE_FOR_BOOTSTRAP {
            CoordinatorStep::BootstrapAlone(Box::new(proof))
        } else {
            CoordinatorStep::Decide
        }
    }

    fn start_bootstrap(
        &self,
        proof: BootstrapProof,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> CoordinatorStep {
        let joint = (self.allow_joint && all_arbitrators_stopped(context.cluster, peers))
            .then_some((self.operation_id, context.gcomm_uuids));
        match BootstrapSequence::from_proof(
            &proof,
            &self.fenced,
            peers,
            context.cluster,
            context.epoch_stamp.clone(),
            joint,
        ) {
            Some(sequence) => {
                let new_cluster = self.plan_new_cluster(proof, &sequence, peers, context);
                CoordinatorStep::Bootstrap(Box::new(sequence), Box::new(new_cluster))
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
        check_bootstrap(&BootstrapEvidence::new(context.cluster, peers, fence_check), self.force.as_ref())
    }

    /// Who is to join by whom: those with data at once, for they can use IST; those without one after the other,
    /// because each takes a full copy.
    fn plan_new_cluster(
        &self,
        proof: BootstrapProof,
        sequence: &BootstrapSequence,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> NewCluster {
        let (bootstrap_member, joint_members) = (sequence.bootstrap_member(), sequence.joint_members());
        let others = (0..context.cluster.members.len())
            .filter(|member| *member != bootstrap_member && !joint_members.contains(member));
        let (mut join_failures, mut with_data, mut empty) = (Vec::new(), Vec::new(), Vec::new());
        let bootstrap_member_is_stable = find_peer(context.cluster, peers, bootstrap_member)
            .and_then(PeerStatus::observation)
            .is_some_and(|o| !o.crashes.is_crash_loop());
        for member in others {
            match find_peer(context.cluster, peers, member).and_then(PeerStatus::observation) {
                None => join_failures.push((member, JoinFailure::Unreachable)),
                Some(_) if !self.fenced.contains(&member) => join_failures.push((member, JoinFailure::Excluded)),
                Some(observation) if bootstrap_member_is_stable && observation.crashes.is_crash_loop() => {
                    join_failures.push((member, JoinFailure::RepeatedCrashes(observation.crashes.consecutive)))
                }
                Some(observation) if matches!(observation.position_status, PositionStatus::Known { .. }) => {
                    with_data.push(member)
                }
                Some(_) => empty.push(vec![member]),
            }
        }
        let join_batches = [with_data].into_iter().filter(|group| !group.is_empty()).chain(empty);
        let (joint_members, join_batches) = (joint_members.to_vec(), join_batches.rev().collect());
        NewCluster {
            join_failures,
            joint_members,
            joint_gcomm_uuids: sequence.joint_gcomm_uuids(),
            join_batches,
            ..NewCluster::with_single_member(proof, bootstrap_member)
        }
    }

    /// Who is to be at rest. Whom a person left out need only be down: where it stands may take long to find out, and
    /// was given up.
    fn members_to_stop(&self, peers: &[PeerStatus], context: &CoordinatorContext) -> Vec<usize> {
        let is_running = |member: usize| {
            let observation = find_peer(context.cluster, peers, member).and_then(PeerStatus::observation);
            observation.is_none_or(|o| o.process.as_ref().is_some_and(|p| !p.is_offline_run))
        };
        self.fenced
            .iter()
            .copied()
            .filter(|member| !self.is_excluded(*member, context) || is_running(*member))
            .collect()
    }

    fn is_excluded(&self, member: usize, context: &CoordinatorContext) -> bool {
        let name = context.cluster.members.get(member).map(|m| m.name.as_str());
        self.force.as_ref().zip(name).is_some_and(|(force, name)| force.accepts_loss_of(name))
    }
}

/// Who is primary, where there is one component.
fn primary_member_names(peers: &[PeerStatus]) -> Option<Vec<String>> {
    match find_primary_components(peers.iter().filter_map(PeerStatus::observation)) {
        PrimaryComponents::One(primary) => Some(primary.members),
        PrimaryComponents::None | PrimaryComponents::Split(_) => None,
    }
}

/// What was seen of this member.
fn find_peer<'a>(cluster: &ClusterTopology, peers: &'a [PeerStatus], member: usize) -> Option<&'a PeerStatus> {
    let name = &cluster.members.get(member)?.name;
    peers.iter().find(|peer| peer.member.name == *name)
}

fn failed_step(failure: BootstrapFailure) -> CoordinatorStep {
    CoordinatorStep::Finished(CoordinatorOutcome::Failed(failure))
}
