//! Shell commands that messages suggest to the operator. `galera-ctl` is on the `PATH` of every VM, and needs root.

/// The command that bootstraps the cluster. Followed by a `ForcedBootstrap`, it forces the bootstrap.
pub const BOOTSTRAP_COMMAND: &str = "galera-ctl bootstrap";

/// The command that shows how a member that refuses to join can rejoin, and which data that would discard.
pub const REJOIN_COMMAND: &str = "galera-ctl rejoin";

/// The command that abandons a member's data, so that the member rejoins by SST.
pub const ABANDON_DATA_COMMAND: &str = "galera-ctl rejoin --abandon-data";

/// The command that shows what the backups have beyond the cluster's data, and how to continue without it.
pub const ACCEPT_DATA_COMMAND: &str = "galera-ctl accept-data";

/// The command that opens the SQL client on the local member.
pub const SQL_CLIENT_COMMAND: &str = "galera-ctl sql --local";

/// Returns the command that ends a session. An ID means another session on each member.
pub fn kill_command(member: &str, session_id: u64) -> String {
    format!("galera-ctl kill {session_id} --member {member}")
}

/// The command that manages backups. Needs a subcommand.
pub const BACKUP_COMMAND: &str = "galera-ctl backup";

/// The command that manages maintenance mode. Needs a subcommand.
pub const MAINTENANCE_COMMAND: &str = "galera-ctl maintenance";

/// A shell command suggested to the operator, and the VM on which to run it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShellCommand {
    /// The member on whose VM to run the command; `None` if any VM will do, or for a `bosh` CLI command.
    pub member: Option<String>,
    pub command_line: String,
}

/// Returns the command that runs `errand` on `instance`, which must be running. Without `--instance`, the director
/// contacts every instance of the deployment, and fails if one is stopped or its VM is gone.
pub fn errand_command(errand: &str, instance: &str) -> String {
    format!("bosh run-errand {errand} --instance {instance}")
}
