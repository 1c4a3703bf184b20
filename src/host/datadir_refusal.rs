//! Errors that stop a member from modifying its data directory, with advice for the operator.

use std::fmt;

use protocol::shell_commands::ABANDON_DATA_COMMAND;

/// A reason why the supervisor refuses to modify the data directory.
#[derive(Debug, Clone)]
pub enum DatadirRefusal {
    /// The disk cannot hold both the quarantined data directory and an incoming SST.
    NoSpaceToQuarantine { data_bytes: u64, free_bytes: u64 },
}

impl fmt::Display for DatadirRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DatadirRefusal::NoSpaceToQuarantine { data_bytes, free_bytes } => write!(
                f,
                "this member's data must be quarantined before an SST, because the cluster may lack some of its \
                 commits. The data takes {} MiB, and {} MiB are free. Free disk space, or discard the \
                 data: `{ABANDON_DATA_COMMAND} --delete`",
                data_bytes >> 20,
                free_bytes >> 20
            ),
        }
    }
}
