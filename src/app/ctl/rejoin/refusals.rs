//! Refusal messages of `galera-ctl rejoin`.

use std::fmt;

use protocol::shell_commands::ABANDON_DATA_COMMAND;

/// The reason why `galera-ctl rejoin` refuses to abandon a member's data.
pub enum RejoinRefused<'a> {
    /// `--abandon-data` names a different position. Fields: member, actual position, given position.
    PositionMismatch(&'a str, &'a str, &'a str),
    /// The manifest's `rejoin.abandon_data` is out of date. Fields: member, actual position, given position.
    StaleDecision(&'a str, &'a str, &'a str),
    /// The errand will not delete data that has no identifier beyond `unknown`, the value of this field.
    UnidentifiedData(&'a str),
    /// The disk cannot hold both the quarantined data and an SST. Fields: position, and whether run as an errand.
    NoSpaceToQuarantine(&'a str, bool),
}

impl fmt::Display for RejoinRefused<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PositionMismatch(name, position, given) => {
                write!(f, "{name} is at {position}, not {given}; is this command meant for another member?")
            }
            Self::StaleDecision(name, position, given) => write!(
                f,
                "rejoin.abandon_data is {given}, but {name} is now at {position}; review its data and decide \
                 again"
            ),
            Self::UnidentifiedData(position) => write!(
                f,
                "this data has no known position, so the decision in the manifest may be stale. Delete the data on \
                 the member's VM: `{ABANDON_DATA_COMMAND}={position} --delete`"
            ),
            Self::NoSpaceToQuarantine(position, errand) => {
                let remedy = if *errand {
                    "rejoin.delete: true".into()
                } else {
                    format!("`{ABANDON_DATA_COMMAND}={position} --delete`")
                };
                write!(f, "not enough disk space to quarantine the data; free some space, or delete it: {remedy}")
            }
        }
    }
}
