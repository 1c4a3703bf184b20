//! The steps with which an operator ends a deadlock of Galera's appliers.

use std::fmt;

use protocol::shell_commands::{SQL_CLIENT_COMMAND, ShellCommand};

/// One step that ends an applier deadlock. Each variant holds the member on which the step runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeadlockStep {
    RaiseWeight(String),
    KillServer(String),
    ResetWeight(String),
}

impl DeadlockStep {
    pub(super) fn shell_command(&self) -> ShellCommand {
        let set_weight =
            |weight: u8| format!("{SQL_CLIENT_COMMAND} -e \"SET GLOBAL wsrep_provider_options='pc.weight={weight}'\"");
        let (member, command_line) = match self {
            DeadlockStep::RaiseWeight(member) => (member, set_weight(100)),
            DeadlockStep::KillServer(member) => (member, "pkill -KILL -x mariadbd".into()),
            DeadlockStep::ResetWeight(member) => (member, set_weight(1)),
        };
        ShellCommand { member: Some(member.clone()), command_line }
    }
}

impl fmt::Display for DeadlockStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DeadlockStep::RaiseWeight(member) => write!(f, "on {member}, which is not deadlocked, secure quorum"),
            DeadlockStep::KillServer(member) => write!(f, "on {member}, kill mariadbd. It then rejoins by SST"),
            DeadlockStep::ResetWeight(member) => write!(f, "on {member}, reset the weight once all members are Synced"),
        }
    }
}
