//! The coordinator: a pure state machine that takes a cluster without a primary component through a bootstrap.
//!
//! The caller executes [`Coordinator::next_command`] and passes the result to [`Coordinator::on_result`], until a
//! [`CoordinatorOutcome`] is reached. The bootstrap errand, a restore, automatic recovery and the model checker all
//! drive this machine, each in its own [`CoordinatorMode`].
//!
//! | Step | Action | Next |
//! |---|---|---|
//! | `Poll` | Poll all members, and wait while any of them is busy | Any of the following, or finish |
//! | `Follow` | Wait for the coordinator that has fenced the members | Finish with its result, or `Poll` |
//! | `AwaitJoiners` | Wait for the members that are joining an existing primary component | `Poll` |
//! | `GrantOverrides` | Let the members accept commands in maintenance mode | `Attempt` |
//! | `Attempt` | Run one [`BootstrapAttempt`], then unfence the members | Finish, `Follow`, or `Poll` to retry |
//!
//! BOSH runs the errand on all instances at once, and a supervisor may start an automatic bootstrap at the same time.
//! The run that fences the first member makes the attempt, and the others follow it. If that run dies, its fences
//! expire and the first follower to notice takes over.
//!
//! The safety of a bootstrap rests on the attempt alone, which evaluates the proof again under its own fences. The
//! retry loop adds two invariants:
//!
//! - **A run makes at most [`MAX_ATTEMPTS`] attempts.**
//! - **An operator's consent to lose data ends once a primary component has existed** ([`ForcedBootstrapExpiry`]).

mod attempt;
mod outcome;
mod retry_loop;
#[cfg(test)]
mod tests;

use std::time::Duration;

use galera::uuid::Uuid;

pub use self::attempt::{
    AttemptOutcome, BootstrapAttempt, BootstrapFailure, BootstrapRetryReason, BootstrapSequence, BootstrappedCluster,
    JoinFailure, JoinStall, JoinTracker, StartupProgressTracker, is_synced, is_synced_or_donor,
};
pub use self::outcome::{CoordinatorEvent, CoordinatorOutcome, RetryCause};
use self::retry_loop::PollReason;
pub use self::retry_loop::{MAX_ATTEMPTS, fencing_coordinator};
use crate::rules::bootstrap::{BootstrapProof, ForcedBootstrap, ForcedBootstrapExpiry};
use crate::state::BootstrapIntent;
use crate::types::cluster_topology::ClusterTopology;
use crate::types::fence::BootstrapRequest;
use crate::types::observation::PeerStatus;

/// Delay between polls while the coordinator waits for members. Short, because the cluster is down in the meantime.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// State machine for one bootstrap run, across all of its attempts. Members are identified by their index in
/// [`ClusterTopology::members`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Coordinator {
    mode: CoordinatorMode,
    force: Option<ForcedBootstrap>,
    force_expiry: ForcedBootstrapExpiry,
    /// The number of failed attempts, and the cause of the last failure.
    failures: Option<(u32, RetryCause)>,
    /// Start of the current wait in the `Poll` step.
    waiting_since: Duration,
    /// Highest sum seen of the members' position recovery progress counters.
    recovery_progress: u64,
    step: CoordinatorStep,
}

/// The caller that a [`Coordinator`] runs for, which determines the steps that it takes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum CoordinatorMode {
    /// A run that an operator started: the errand, `galera-ctl bootstrap` or a restore. Runs all steps and retries.
    /// `during_maintenance` allows a forced bootstrap in maintenance mode.
    Operator { during_maintenance: bool },
    /// Polls once, and reports what an operator's run would do.
    DryRun,
    /// Only waits for the members that are joining an existing primary component.
    AwaitJoiners,
    /// A supervisor's automatic recovery. Makes one attempt, because the supervisor's next poll determines which member
    /// should bootstrap then.
    Automatic,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum CoordinatorStep {
    Poll(PollReason),
    Follow(CoordinatorIdentity),
    AwaitJoiners { tracker: JoinTracker, to_poll: Vec<usize> },
    GrantOverrides { members: Vec<usize>, reason: String, to_fence: Vec<usize> },
    Attempt { attempt: Box<BootstrapAttempt>, started_at: Duration },
    Finished(CoordinatorOutcome),
}

/// The configuration, time and random values that the caller supplies so that the coordinator stays deterministic.
#[derive(Debug, Clone)]
pub struct CoordinatorContext<'a> {
    pub cluster: &'a ClusterTopology,
    pub timeouts: CoordinatorTimeouts,
    /// Time elapsed since the coordinator started.
    pub now: Duration,
    /// An unused operation ID, under which the next attempt fences the members.
    pub operation_id: Uuid,
    /// An unused ID for the epoch that a bootstrap would start.
    pub epoch_id: Uuid,
}

/// The coordinator's configurable timeouts. Each is measured from the last observed progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CoordinatorTimeouts {
    /// Maximum time without progress while members stop and recover their positions.
    pub stop: Duration,
    /// Maximum time without progress while the bootstrapped member starts.
    pub bootstrap_stall: Duration,
    /// Maximum time without progress while a member joins.
    pub join_stall: Duration,
}

/// The next action that the caller must execute for the coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CoordinatorCommand<'a> {
    /// Ask the member with this index to grant a fence to the coordinator's operation ID.
    Fence(usize),
    /// Save an incident report and run the operator's pre-bootstrap hooks, which can veto the bootstrap.
    RunPreBootstrap(&'a BootstrapProof),
    RenewFences,
    Poll(PollTargets),
    /// Send a command to the member with this index.
    Send(usize, MemberCommand<'a>),
    /// Write on the first of these members, and check that the write is replicated to all of them.
    CheckWrite(&'a [usize]),
    /// Let these members accept commands although maintenance mode is on for the given reason. An override lasts as
    /// long as the member's fence, or one lease if no fence follows.
    GrantMaintenanceOverrides(&'a [usize], &'a str),
    /// Release the fences of the attempt that has ended, and leave this outcome on the members for the runs that follow
    /// it. A fence that cannot be released expires.
    Unfence(Option<&'a AttemptOutcome>),
}

/// A command from the coordinator to the supervisor of a fenced member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberCommand<'a> {
    Stop,
    /// Persist the fact that another member is about to be bootstrapped.
    RecordIntent(&'a BootstrapIntent),
    Bootstrap(&'a BootstrapRequest),
    Join,
}

/// The members that the coordinator wants polled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PollTargets {
    All,
    /// Only the members with these indexes, so that the poll is not delayed by others that may be powered off.
    Members(Vec<usize>),
}

/// The result of executing a [`CoordinatorCommand`].
#[derive(Debug, Clone, PartialEq)]
pub enum CommandResult {
    /// The command was accepted. Its work may still be in progress.
    Done,
    /// The command was refused or got no reply, for the given reason. Without a reply it may still have taken effect.
    Refused(String),
    /// Another coordinator has already fenced the member.
    FencedByOther(CoordinatorIdentity),
    Polled(Vec<PeerStatus>),
    /// A fence could not be renewed while the pre-bootstrap hooks ran, for the given reason.
    FenceLost(String),
}

/// Identifies the coordinator that holds a fence.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct CoordinatorIdentity {
    pub operation_id: Uuid,
    /// Human-readable name of the coordinator, such as `bootstrap errand on mysql/1`.
    pub owner: String,
}

impl Coordinator {
    /// Creates a coordinator that starts by polling the members. `force` is an operator's choice of member, which
    /// replaces a proof.
    pub fn new(mode: CoordinatorMode, force: Option<ForcedBootstrap>) -> Coordinator {
        Coordinator {
            mode,
            force,
            force_expiry: ForcedBootstrapExpiry::default(),
            failures: None,
            waiting_since: Duration::ZERO,
            recovery_progress: 0,
            step: CoordinatorStep::Poll(PollReason::Start),
        }
    }

    /// Creates a coordinator in [`CoordinatorMode::Automatic`], for a caller that has just polled the members.
    pub fn for_single_attempt(attempt: BootstrapAttempt) -> Coordinator {
        let force = attempt.forced_bootstrap().cloned();
        let step = CoordinatorStep::Attempt { attempt: Box::new(attempt), started_at: Duration::ZERO };
        Coordinator { step, ..Coordinator::new(CoordinatorMode::Automatic, force) }
    }

    /// Returns a coordinator for a further run, in which a forced bootstrap that has expired stays expired.
    pub fn restarted(&self) -> Coordinator {
        Coordinator {
            force_expiry: self.force_expiry.clone(),
            ..Coordinator::new(self.mode.clone(), self.force.clone())
        }
    }

    pub fn mode(&self) -> &CoordinatorMode {
        &self.mode
    }

    /// Returns the operator's forced bootstrap, as far as it has not expired.
    pub fn forced_bootstrap(&self) -> Option<&ForcedBootstrap> {
        self.force.as_ref()
    }

    /// Returns the attempt in progress.
    pub fn attempt(&self) -> Option<&BootstrapAttempt> {
        match &self.step {
            CoordinatorStep::Attempt { attempt, .. } => Some(attempt),
            _ => None,
        }
    }

    /// Returns whether the next poll decides what the run does next, as opposed to tracking an operation.
    pub fn is_planning(&self) -> bool {
        matches!(self.step, CoordinatorStep::Poll(_))
    }

    /// Returns the members that the coordinator is polling for progress.
    pub fn awaited_members(&self) -> Vec<usize> {
        match &self.step {
            CoordinatorStep::AwaitJoiners { tracker, .. } => tracker.pending_members().collect(),
            CoordinatorStep::Attempt { attempt, .. } => attempt.awaited_members(),
            _ => Vec::new(),
        }
    }

    /// Returns the time that the caller must let pass after a poll, before it executes the next command.
    pub fn delay_after_poll(&self) -> Duration {
        let is_waiting = matches!(self.step, CoordinatorStep::Poll(PollReason::Waiting) | CoordinatorStep::Follow(_));
        if is_waiting || !self.awaited_members().is_empty() { POLL_INTERVAL } else { Duration::ZERO }
    }

    /// Returns the next command to execute, or `Err` with the outcome once the run has finished.
    pub fn next_command(&self) -> Result<CoordinatorCommand<'_>, &CoordinatorOutcome> {
        Ok(match &self.step {
            CoordinatorStep::Poll(_) | CoordinatorStep::Follow(_) => CoordinatorCommand::Poll(PollTargets::All),
            CoordinatorStep::AwaitJoiners { to_poll, .. } => {
                CoordinatorCommand::Poll(PollTargets::Members(to_poll.clone()))
            }
            CoordinatorStep::GrantOverrides { members, reason, .. } => {
                CoordinatorCommand::GrantMaintenanceOverrides(members, reason)
            }
            CoordinatorStep::Attempt { attempt, .. } => attempt.next_command().unwrap_or_else(|outcome| {
                CoordinatorCommand::Unfence(Some(outcome).filter(|outcome| self.is_result_for_followers(outcome)))
            }),
            CoordinatorStep::Finished(outcome) => return Err(outcome),
        })
    }

    /// Advances the state machine with the result of the command last returned by [`Self::next_command`]. Returns the
    /// events to report.
    pub fn on_result(&mut self, result: CommandResult, context: &CoordinatorContext) -> Vec<CoordinatorEvent> {
        let mut events = Vec::new();
        let step = std::mem::replace(&mut self.step, CoordinatorStep::Poll(PollReason::Start));
        let next = match (step, result) {
            (CoordinatorStep::Poll(reason), CommandResult::Polled(peers)) => {
                self.plan_next_step(reason, &peers, context, &mut events)
            }
            (CoordinatorStep::Follow(other), CommandResult::Polled(peers)) => {
                self.on_follower_poll(other, &peers, context, &mut events)
            }
            (CoordinatorStep::AwaitJoiners { tracker, to_poll }, CommandResult::Polled(peers)) => {
                self.on_joiner_poll(tracker, to_poll, &peers, context, &mut events)
            }
            (CoordinatorStep::GrantOverrides { .. }, CommandResult::Refused(reason)) => {
                CoordinatorStep::Finished(CoordinatorOutcome::OverrideFailed(reason))
            }
            (CoordinatorStep::GrantOverrides { to_fence, .. }, _) => self.start_attempt(&to_fence, context),
            (CoordinatorStep::Attempt { attempt, started_at }, result) => {
                self.advance_attempt(attempt, started_at, result, context, &mut events)
            }
            (step, _) => step,
        };
        self.step = self.prefer_last_failure(next);
        events
    }

    /// Passes `result` to the attempt or, if the attempt has ended and its members are unfenced, acts on its outcome.
    fn advance_attempt(
        &mut self,
        mut attempt: Box<BootstrapAttempt>,
        started_at: Duration,
        result: CommandResult,
        context: &CoordinatorContext,
        events: &mut Vec<CoordinatorEvent>,
    ) -> CoordinatorStep {
        if let Err(outcome) = attempt.next_command() {
            return self.on_attempt_finished(outcome.clone(), context, events);
        }
        // Record this poll now, because the one after the attempt may not reach a member that was seen as primary.
        if let (CommandResult::Polled(peers), Some(force), CoordinatorMode::Operator { .. }) =
            (&result, &self.force, &self.mode)
        {
            self.force_expiry.update_and_get_valid_force(force.clone(), peers);
        }
        attempt
            .on_result(result, &CoordinatorContext { now: context.now.saturating_sub(started_at), ..context.clone() });
        CoordinatorStep::Attempt { attempt, started_at }
    }
}
