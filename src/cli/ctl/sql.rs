//! `galera-ctl sql`: runs the MariaDB client on the local member's Unix socket, as the administrator.

use std::os::unix::process::CommandExt;

use anyhow::{Context, Result};
use clap::Args;
use host::config::MemberConfig;
use host::processes::child_command::external_command;
use protocol::exit_codes::ProgramExit;

/// Arguments of `galera-ctl sql`.
#[derive(Debug, Clone, Args)]
pub struct SqlArgs {
    /// Default database of the session
    database: Option<String>,
    /// Run this statement and exit
    #[arg(short, long, value_name = "STATEMENT")]
    execute: Option<String>,
    /// Omit the column names
    #[arg(short = 'N', long)]
    skip_column_names: bool,
    /// Print tab-separated values, even on a terminal
    #[arg(short = 'B', long)]
    batch: bool,
}

impl SqlArgs {
    /// Replaces this process with the `mariadb` client, and so returns only errors. The caller must have dropped root
    /// privileges, because the MariaDB user controls the socket.
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let server = &config.mariadb;
        let client = server.install_program.with_file_name("mariadb");
        let terminal_variables = ["TERM", "LANG", "LC_ALL", "LC_CTYPE"];
        let error = external_command(&client)
            .envs(terminal_variables.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))))
            // Statements can contain passwords.
            .env("MYSQL_HISTFILE", "/dev/null")
            .args(["--no-defaults", "--default-character-set=utf8mb4"])
            // A global `wsrep_sync_wait` would block the queries that show why a member is stalled. A global
            // `max_statement_time` would end an import.
            .arg("--init-command=SET SESSION wsrep_sync_wait = 0, max_statement_time = 0")
            .arg(format!("--socket={}", server.socket.display()))
            .arg(format!("--user={}", server.admin_user))
            .arg(format!("--prompt={} [\\d]> ", config.instance))
            .args(self.skip_column_names.then_some("--skip-column-names"))
            .args(self.batch.then_some("--batch"))
            .args(self.database.iter().map(|name| format!("--database={name}")))
            .args(self.execute.iter().map(|statement| format!("--execute={statement}")))
            .exec();
        Err(error).with_context(|| format!("could not run {}", client.display()))
    }
}
