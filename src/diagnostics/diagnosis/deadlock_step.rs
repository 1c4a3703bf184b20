//! The steps with which an operator ends a deadlock of Galera's appliers.

use protocol::shell_commands::{SQL_CLIENT_COMMAND, ShellCommand};

/// One step that ends an applier deadlock. Each variant holds the member on which the step runs.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum DeadlockStep {
    #[displaydoc("on {0}, which is not deadlocked, secure quorum")]
    RaiseWeight(String),
    #[displaydoc("on {0}, kill mariadbd. It then rejoins by SST")]
    KillServer(String),
    #[displaydoc("on {0}, reset the weight once all members are Synced")]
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
