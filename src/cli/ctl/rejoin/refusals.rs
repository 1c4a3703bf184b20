//! Refusal messages of `galera-ctl rejoin`.

use std::fmt;

use protocol::shell_commands::ABANDON_DATA_COMMAND;

/// The reason why `galera-ctl rejoin` refuses to abandon a member's data.
pub enum RejoinRefused<'a> {
    /// `--abandon-data` names a position other than the member's. Fields: member, actual position, given position.
    PositionMismatch(&'a str, &'a str, &'a str),
    /// The disk cannot hold both the quarantined data and an SST. Holds the member's position.
    NoSpaceToQuarantine(&'a str),
}

impl fmt::Display for RejoinRefused<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PositionMismatch(name, position, given) => {
                write!(f, "{name} is at {position}, not {given}; is this command meant for another member?")
            }
            Self::NoSpaceToQuarantine(position) => write!(
                f,
                "not enough disk space to quarantine the data; free some space, or delete it: \
                 `{ABANDON_DATA_COMMAND}={position} --delete`"
            ),
        }
    }
}
