//! The results of a bootstrap run, and the events that the coordinator reports on the way.

use super::{AttemptOutcome, BootstrapRetryReason, CoordinatorIdentity};
use crate::rules::bootstrap::{BootstrapProof, BootstrapRefused};

/// The final result of a bootstrap run.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum CoordinatorOutcome {
    /// All configured members are Synced in one primary component. Holds their number.
    Healthy(u32),
    /// A primary component exists, so nothing is bootstrapped, but some members have not joined it.
    PrimaryExists { primary: Vec<String>, unsynced: Vec<String> },
    /// The run timed out (stop timeout) while waiting for the described activity. The activity may be recent: a failed
    /// join does not restart the timeout, or a joiner in a crash loop could prolong the run forever.
    WaitTimedOut(String),
    /// Dry run: the run would wait for the described activity.
    WouldWait(String),
    /// Dry run: the run would bootstrap with this proof.
    WouldBootstrap(Box<BootstrapProof>),
    /// The bootstrap was refused because no proof shows a member to be safe to bootstrap. No member was fenced.
    NoProof(BootstrapRefused),
    /// The bootstrap was refused because maintenance mode is on, for the given reason.
    BlockedByMaintenance(String),
    /// A member did not accept the maintenance override, for the given reason.
    OverrideFailed(String),
    /// Another coordinator is active. A forced bootstrap does not follow it, because it may choose differently.
    OtherCoordinator(CoordinatorIdentity),
    /// The coordinator that this run followed has finished with this result.
    Followed { owner: String, exit_code: u8, message: String },
    /// The run made its own bootstrap attempt, which ended with this outcome.
    Attempted(AttemptOutcome),
    /// All attempts failed. Holds the cause of the last failure.
    AttemptsExhausted(RetryCause),
    /// A run in [`super::CoordinatorMode::AwaitJoiners`] has finished waiting for the joining members.
    JoinersAwaited,
}

/// A failure that counts as one of a run's attempts, after which the run starts again with a poll.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum RetryCause {
    /// The attempt was interrupted, or the primary component that members were joining was lost.
    Interrupted(BootstrapRetryReason),
    /// A member came back after the others were fenced. The next attempt fences it too.
    MemberNotFenced(BootstrapRefused),
    /// The member with this index could not be fenced, for the given reason. It may have gone down since the poll.
    FenceFailed(usize, String),
    /// The listed members became primary. The next poll shows whether the others join them.
    AlreadyPrimary(Vec<String>),
    /// The named coordinator's fences are gone and it left no result: it died, or changed nothing.
    CoordinatorGone(String),
}

/// A progress event of a bootstrap run, to report to the operator. Covers what the run's commands do not show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CoordinatorEvent {
    /// The operator's consent to exclude members has expired, because the cluster may have served clients since.
    ForceExpired,
    Following(CoordinatorIdentity),
    /// The run waits for the described activity before it decides.
    Waiting(String),
    /// The run waits for the listed members, which are in the primary component but are donating or are desynced for a
    /// backup.
    WaitingForDonors(Vec<String>),
    /// A primary component exists, and the listed members are joining it.
    WaitingForJoiners(Vec<String>),
    /// The run has found a bootstrap proof, and starts an attempt next.
    AttemptPlanned,
    /// An attempt failed. The last one is followed by one more poll, because its command may have succeeded with only
    /// the reply lost.
    AttemptFailed {
        cause: RetryCause,
        is_last: bool,
    },
}
