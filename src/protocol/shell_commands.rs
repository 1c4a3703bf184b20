//! How a step of the advice is spelled for a shell.

/// What a person runs on the member to give its data up.
pub const ABANDON_DATA_COMMAND: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin --abandon-data";
/// A command, as a shell takes it, and where it is given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShellCommand {
    /// The member on whose VM it is given; none where any will do, or where `bosh` is.
    pub member: Option<String>,
    /// The command.
    pub command_line: String,
}

/// What shows how a member that keeps its own data joins all the same, and what that loses.
pub const REJOIN_COMMAND: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin";

/// The program, as a person calls it.
pub const BACKUP_COMMAND: &str = "/var/vcap/jobs/backup/bin/run";
