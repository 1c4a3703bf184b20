//! Shell commands that messages suggest to the operator.

/// The command that an operator runs on a member to abandon its data and rejoin the cluster.
pub const ABANDON_DATA_COMMAND: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin --abandon-data";

/// A shell command suggested to the operator, and the VM on which to run it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShellCommand {
    /// The member on whose VM to run the command; `None` if any VM will do, or for a `bosh` CLI command.
    pub member: Option<String>,
    pub command_line: String,
}

/// The command that shows how a member that refuses to join can rejoin, and which data that would discard.
pub const REJOIN_COMMAND: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin";

/// The SQL client for root on a member's VM.
pub const SQL_CLIENT_COMMAND: &str = "/var/vcap/packages/mariadb/bin/mariadb -S /var/vcap/sys/run/mariadb/mysqld.sock";

/// The path at which an operator runs the backup tool on a VM.
pub const BACKUP_COMMAND: &str = "/var/vcap/jobs/backup/bin/run";

/// The command that turns maintenance mode on or off, given a subcommand.
pub const MAINTENANCE_COMMAND: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl maintenance";

/// Returns the command that runs `errand` on `instance`, which must be running. Without `--instance`, the director
/// contacts every instance of the deployment, and fails if one is stopped or its VM is gone.
pub fn errand_command(errand: &str, instance: &str) -> String {
    format!("bosh run-errand {errand} --instance {instance}")
}
