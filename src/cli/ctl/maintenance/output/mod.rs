//! Messages of `galera-ctl maintenance`. The per-member lists are in [`member_lists`].

pub mod member_lists;

use std::fmt;

use protocol::types::maintenance::{MaintenanceRecord, MaintenanceScope};

/// Explains that `maintenance off` has nothing to end. `record` is the last record for `scope`, and `other` an active
/// record for a different scope, which the operator may have meant.
pub fn maintenance_already_off_message(
    scope: &MaintenanceScope,
    record: Option<&MaintenanceRecord>,
    other: Option<&MaintenanceRecord>,
) -> String {
    let state = record.map_or(format!("maintenance of {scope} was never on"), MaintenanceRecord::to_string);
    let other = other.map_or(String::new(), |n| format!(" {n}: `{}` ends that.", n.scope.maintenance_off_command()));
    format!("{state}: nothing to end.{other}")
}

/// The reason why maintenance mode is not turned on or off.
pub enum MaintenanceChangeRefused<'a> {
    /// Turning maintenance mode on would interrupt an operation.
    OperationInProgress,
    /// Ending maintenance mode is not safe yet, for the given reason.
    NotReady(&'a dyn fmt::Display),
    /// No member's agent is reachable. Holds the poll error of each member.
    NoAgentReachable(&'a [String]),
    OwnedByOther(&'a MaintenanceRecord),
    /// A member's maintenance records are unreadable. Fields: the member, and the read error.
    RecordsUnreadable(&'a str, &'a str),
}

impl fmt::Display for MaintenanceChangeRefused<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OperationInProgress => {
                write!(
                    f,
                    "maintenance would interrupt an operation. Wait for it, or use --force and finish it manually"
                )
            }
            Self::NotReady(reason) => write!(
                f,
                "the cluster is not healthy, or a start or recovery would follow automatically ({reason}). To end \
                 maintenance anyway: --force"
            ),
            Self::NoAgentReachable(unreachable) => write!(f, "no agent is reachable ({})", unreachable.join("; ")),
            Self::OwnedByOther(other) => write!(f, "{other}. To replace it with yours: --replace"),
            Self::RecordsUnreadable(name, reason) => {
                write!(f, "the maintenance records of {name} are unreadable ({reason}). To replace them: --replace")
            }
        }
    }
}
