//! What a recovery is at, and how it ended.

mod incident;
mod members;
mod progress;

use std::fmt;

pub use self::incident::IncidentReportMessage;
pub use self::members::{MemberMessageFormatter, describe_member_activity};
pub use self::progress::{AttemptAbortReason, BootstrapProgressMessage, FenceLabel};
use protocol::coordinator::{CoordinatorIdentity, FENCE_LEASE};
use protocol::format::format_names;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::bootstrap::plan::BootstrapWaitReason;
use protocol::rules::bootstrap::{BootstrapMethod, BootstrapProof, BootstrapRefused, ForcedBootstrap};
use protocol::rules::force_advice::ForceAdvice;
use protocol::types::observation::PeerStatus;

/// The last sentence of a recovery.
pub enum BootstrapResultMessage<'a> {
    /// All of so many members are Synced.
    AlreadyHealthy(u32),
    /// Members became primary before anything was done; which.
    PrimaryFormedMeanwhile(&'a str),
    /// A dry run found something under way.
    WouldWait(&'a BootstrapWaitReason),
    /// A dry run found a proof.
    WouldBootstrap(&'a BootstrapProof),
    /// A member leaves the recovery to this leader.
    DeferredToCoordinator(&'a CoordinatorIdentity),
    /// An operator's choice must wait for this leader.
    OtherCoordinatorActive(&'a CoordinatorIdentity),
    /// Maintenance forbids it: why, where it is on, and the operator's choice.
    BlockedByMaintenance(&'a dyn fmt::Display, &'a ClusterMaintenance, Option<&'a ForcedBootstrap>),
    /// These are primary, and those are not Synced with them.
    PrimaryExists(&'a [String], &'a [&'a PeerStatus]),
    /// Nothing is proven: why, what may be decided, and whether the jobs of a VM are stopped.
    NoProof(&'a BootstrapRefused, Option<&'a ForceAdvice>, bool),
    /// The proof did not hold once all members were held.
    ProofLost(&'a BootstrapRefused),
    /// A hook prevented it, and said this.
    VetoedByHook(&'a str),
    /// A hold ended while the hooks ran; why.
    FenceLost(&'a str),
    /// This member cannot be held; why.
    FenceFailed(&'a str, &'a str),
    /// A step failed: why, and whether the errand is to be run again.
    Failed(&'a str, bool),
    /// Why the last of so many attempts broke off.
    AttemptsExhausted(&'a str, u32),
    /// For so many seconds this has not come further.
    WaitTimedOut(u64, &'a BootstrapWaitReason),
    /// This leader ended, and said that.
    OtherCoordinatorFinished(&'a CoordinatorIdentity, &'a str),
    /// It ended with this sentence, and those members are still held.
    UnfenceFailed(&'a str, &'a [String]),
}

impl fmt::Display for BootstrapResultMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlreadyHealthy(size) => {
                write!(f, "No action: all {size} members are Synced in one primary component.")
            }
            Self::PrimaryFormedMeanwhile(reason) => write!(f, "No action: {reason}; the others join it."),
            Self::WouldWait(operation) => write!(f, "Would wait, because something is under way: {operation}."),
            Self::WouldBootstrap(proof) => {
                let method = match proof.method() {
                    BootstrapMethod::Promote => format!("promote {} in place", proof.member()),
                    BootstrapMethod::Bootstrap => format!("stop what runs, bootstrap {}", proof.member()),
                };
                write!(f, "Would hold all reachable members, {method}, and join the others. {proof}.")
            }
            Self::DeferredToCoordinator(coordinator) => write!(f, "{} leads", coordinator.owner),
            Self::OtherCoordinatorActive(coordinator) => {
                write!(
                    f,
                    "Refused: {} leads a recovery (order {}). Nothing was changed.",
                    coordinator.owner, coordinator.operation_id
                )
            }
            Self::BlockedByMaintenance(reason, mode, force) => {
                let choice = force.map_or("--node INSTANCE".to_owned(), ForcedBootstrap::to_string);
                let end_commands: Vec<String> =
                    mode.active_scopes().iter().map(|scope| format!("`{}`", scope.end_command())).collect();
                write!(
                    f,
                    "Refused: {reason}, so nothing is bootstrapped. Nothing was changed. End it with {}, or go on all the \
                     same: `/var/vcap/jobs/bootstrap/bin/run {choice} --during-maintenance`.",
                    end_commands.join(" and ")
                )
            }
            Self::PrimaryExists(primary, not_synced) => {
                let not_synced: Vec<String> = not_synced.iter().copied().map(describe_member_activity).collect();
                write!(
                    f,
                    "Refused: a primary component exists ({}), so nothing is bootstrapped. Not Synced in it: {}. A \
                     member joins it automatically once its galera-start runs (monit start mariadb) and reaches the \
                     others; what it waits for is in its galera-start.log.",
                    format_names(primary),
                    not_synced.join("; ")
                )
            }
            Self::NoProof(refusal, last_resort, stopped) => {
                let last_resort = last_resort.map_or(String::new(), |last_resort| format!(" {last_resort}."));
                let start =
                    if *stopped { " Where only the jobs of a VM are stopped, start them: `bosh start`." } else { "" };
                write!(f, "Refused: {refusal}. Nothing was changed.{start}{last_resort}")
            }
            Self::ProofLost(refusal) => write!(f, "Refused: {refusal}. All data is as it was."),
            Self::VetoedByHook(message) => write!(
                f,
                "Refused by a pre-bootstrap hook: {message}. Nothing was changed. Fix what the hook reports, or remove \
                 the hook."
            ),
            Self::FenceLost(reason) => write!(f, "Refused: while the hooks ran, {reason}. Nothing was changed."),
            Self::FenceFailed(name, reason) => {
                write!(f, "Failed: {}. Nothing was changed.", AttemptAbortReason::FenceFailed(name, reason))
            }
            Self::Failed(reason, errand) => {
                let again = if *errand { " Fix that, and run the errand again: that is safe." } else { "" };
                write!(f, "Failed: {reason}.{again}")
            }
            Self::AttemptsExhausted(reason, attempts) => write!(
                f,
                "Failed: {reason}. That was attempt {attempts} of {attempts}. mariadb.err.log and galera-start.log of the \
                 members tell why. Run the errand again: that is safe."
            ),
            Self::WaitTimedOut(timeout_secs, operation) => write!(
                f,
                "Failed: for {timeout_secs} s nothing has come further, and this is still under way: {operation}. Nothing was \
                 changed."
            ),
            Self::OtherCoordinatorFinished(coordinator, message) => write!(f, "{} ended: {message}", coordinator.owner),
            Self::UnfenceFailed(message, fenced) => write!(
                f,
                "{message} Could not release {}; that hold ends automatically within {} s.",
                fenced.join(", "),
                FENCE_LEASE.as_secs()
            ),
        }
    }
}
