//! What `galera-ctl maintenance` says.

pub mod lists;

use std::fmt;

use protocol::maintenance::COOLDOWN_POLLS;
use protocol::types::maintenance::{MaintenanceRecord, MaintenanceScope, UnfinishedOperation};

/// What a switch found, or did.
pub enum MaintenanceMessage<'a> {
    /// This would be left half done.
    OperationsInProgress(&'a [UnfinishedOperation]),
    /// This was left half done.
    OperationsLeftUnfinished(&'a [UnfinishedOperation]),
    /// It is not on for this scope: its last notice, and another that is on.
    NotEnabled(&'a MaintenanceScope, Option<&'a MaintenanceRecord>, Option<&'a MaintenanceRecord>),
    /// It has ended.
    RecoveryResumes,
    /// This member needs no permit, because it runs.
    AlreadyRunning(&'a str),
    /// This member needs no permit, because maintenance is off.
    OverrideNotNeeded(&'a str),
    /// A member may start, and said this.
    OverrideGranted(&'a str),
    /// These are not seen, and are tried for so many seconds.
    RetryingUnreachable(&'a str, u64),
}

impl fmt::Display for MaintenanceMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OperationsInProgress(operations) => {
                write!(f, "Under way at this moment:\n{}", lists::render_unfinished_operations(operations))
            }
            Self::OperationsLeftUnfinished(operations) => write!(
                f,
                "Left undone, and now yours; status shows it until the member is well:\n{}",
                lists::render_unfinished_operations(operations)
            ),
            Self::NotEnabled(scope, record, other) => {
                let state = record.map_or(format!("maintenance of {scope} was never on"), MaintenanceRecord::to_string);
                let other = other.map_or(String::new(), |n| format!(" {n}: `{}` ends that.", n.scope.end_command()));
                write!(f, "{state}: nothing to end.{other}")
            }
            Self::RecoveryResumes => {
                write!(f, "Automatic recovery resumes after {COOLDOWN_POLLS} more checks on each member.")
            }
            Self::AlreadyRunning(name) => write!(f, "{name} runs; there is nothing to permit."),
            Self::OverrideNotNeeded(name) => write!(
                f,
                "Maintenance is not on: it does not keep {name} from starting. What does is in its galera-start.log."
            ),
            Self::OverrideGranted(reply) => {
                write!(f, "{reply}. What it does is in its galera-start.log; `galera-ctl status` tells too.")
            }
            Self::RetryingUnreachable(members, timeout_secs) => {
                write!(f, "not reachable: {members}; told again and again, for up to {timeout_secs} s ...")
            }
        }
    }
}

/// Why nothing is switched.
pub enum MaintenanceChangeRefused<'a> {
    /// Something is under way.
    OperationInProgress,
    /// It is too soon to end it; why.
    NotReady(&'a dyn fmt::Display),
    /// Why each member is not reachable.
    NoAgentReachable(&'a [String]),
    /// Another owner has switched it on.
    OwnedByOther(&'a MaintenanceRecord),
    /// The notices of this member cannot be read; why.
    RecordsUnreadable(&'a str, &'a str),
}

impl fmt::Display for MaintenanceChangeRefused<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OperationInProgress => {
                write!(f, "maintenance would leave that half done. Wait for its end, or leave it to yourself: --force")
            }
            Self::NotReady(reason) => write!(
                f,
                "not all is well, or something would be started or recovered automatically ({reason}). To end it all the \
                 same: --force"
            ),
            Self::NoAgentReachable(unreachable) => write!(f, "no agent is reachable ({})", unreachable.join("; ")),
            Self::OwnedByOther(other) => write!(f, "{other}. To put yours in its place: --replace"),
            Self::RecordsUnreadable(name, reason) => write!(
                f,
                "what {name} knows of maintenance cannot be read ({reason}), which counts as on. To set that aside: \
                 --replace"
            ),
        }
    }
}
