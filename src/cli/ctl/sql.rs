//! `galera-ctl sql`: runs the MariaDB client as the administrator, on the writer or on the local member.

use std::os::unix::process::ExitStatusExt;

use anyhow::{Context, Result, ensure};
use clap::Args;
use host::agent_api::switchover::{fetch_statuses, find_writer};
use host::config::MemberConfig;
use host::processes::child_command::external_command;
use host::program::command_line::print_error;
use host::program::signals;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use protocol::exit_codes::ProgramExit;

use super::sql_socket::{SqlSocket, SqlTarget};

/// Arguments of `galera-ctl sql`.
#[derive(Debug, Clone, Args)]
pub struct SqlArgs {
    /// Default database of the session
    database: Option<String>,
    /// Run this statement and exit
    #[arg(short, long, value_name = "STATEMENT")]
    execute: Option<String>,
    /// Connect to the server on this VM; the session is read-only on a standby
    #[arg(long)]
    local: bool,
    /// Omit the column names
    #[arg(short = 'N', long)]
    skip_column_names: bool,
    /// Print tab-separated values, even on a terminal
    #[arg(short = 'B', long)]
    batch: bool,
}

impl SqlArgs {
    /// Returns the command without its statement, which can contain a password.
    pub fn describe(&self) -> String {
        let words = ["galera-ctl sql"].into_iter().chain(self.local.then_some("--local"));
        let words = words.chain(self.execute.as_ref().map(|_| "-e ...")).chain(self.database.as_deref());
        Vec::from_iter(words).join(" ")
    }

    /// Returns the client's exit code. The caller must have dropped root privileges, because the MariaDB user controls
    /// the socket.
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let (server, target) = (&config.mariadb, self.choose_target(config));
        // A global `wsrep_sync_wait` would block the queries that show why a member is stalled. A global
        // `max_statement_time` would end an import.
        let mut settings = "SET SESSION wsrep_sync_wait = 0, max_statement_time = 0".to_owned();
        let prompt = match &target {
            SqlTarget::Writer(writer) => format!("{} (writer)", writer.name),
            _ => {
                ensure!(server.socket.exists(), "mariadbd is not running on {}", config.instance);
                // An administrator could otherwise write on a standby, which knows none of the writer's locks.
                settings.extend(config.single_writer.then_some(", tx_read_only = @@global.read_only"));
                config.instance.clone()
            }
        };
        let socket = SqlSocket::open(config, target)?;
        let client = server.install_program.with_file_name("mariadb");
        let terminal_variables = ["TERM", "LANG", "LC_ALL", "LC_CTYPE"];
        let mut child = external_command(&client)
            .envs(terminal_variables.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))))
            // Statements can contain passwords.
            .env("MYSQL_HISTFILE", "/dev/null")
            // After a reconnect, the rest of a transaction would commit without its start.
            .args(["--no-defaults", "--default-character-set=utf8mb4", "--skip-ssl", "--skip-reconnect"])
            // The client would strip the comments of routines, refuse rows over 16 MB, and go on after an error in `source`.
            .args(["--comments", "--max-allowed-packet=1G", "--abort-source-on-error"])
            .arg(format!("--init-command={settings}"))
            .arg(format!("--socket={}", socket.path().display()))
            .arg(format!("--user={}", server.admin_user))
            .arg(format!("--prompt={prompt} [\\d]> "))
            .args(self.skip_column_names.then_some("--skip-column-names"))
            .args(self.batch.then_some("--batch"))
            .args(self.database.iter().map(|name| format!("--database={name}")))
            .args(self.execute.iter().map(|statement| format!("--execute={statement}")))
            .spawn()
            .with_context(|| format!("could not run {}", client.display()))?;
        // The terminal sends Ctrl-C to the client too, which ends only its statement.
        let pid = Pid::from_raw(child.id().cast_signed());
        signals::on_signals(move |signal| signal == Signal::SIGINT || kill(pid, signal).is_ok())?;
        let status = child.wait()?;
        let code = status.code().or(status.signal().map(|signal| 128 + signal));
        Ok(ProgramExit::ChildStatus(code.and_then(|code| code.try_into().ok()).unwrap_or(1)))
    }

    fn choose_target(&self, config: &MemberConfig) -> SqlTarget {
        if !config.single_writer {
            return SqlTarget::Local;
        }
        if self.local {
            return SqlTarget::LocalWhileWriter;
        }
        match find_writer(config) {
            // A writer keeps its role while its agent is down.
            Some(writer) if writer.name == config.instance && fetch_statuses(config, &[writer]).is_empty() => {
                SqlTarget::LocalWhileWriter
            }
            Some(writer) => SqlTarget::Writer(writer.clone()),
            None => {
                print_error(
                    "galera-ctl",
                    format!("no writer was found, so this session is on {}, as with --local", config.instance),
                );
                SqlTarget::LocalWhileWriter
            }
        }
    }
}
