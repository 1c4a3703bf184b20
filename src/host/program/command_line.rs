//! Argument parsing, error reporting and exit codes shared by all executables.

use std::fmt::Display;
use std::io::{IsTerminal, stderr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Parser};
use galera::timestamp::Timestamp;
use protocol::exit_codes::ProgramExit;
use protocol::types::cluster_topology::{ClusterTopology, Member, join_names};
use terminal::{sanitize_for_terminal, wrap_indented, wrap_long_lines};

use super::daemon::Daemon;
use super::member_argument::resolve_member_name;
use super::refusal::Refusal;
use super::startup_failure_log;
use super::unconfigured_job::UnconfiguredJob;
use crate::config::ConfigError;
use crate::print_line;

/// Command-line options shared by all daemons that run under monit.
#[derive(Debug, Args)]
pub struct DaemonArgs {
    /// Configuration file, rendered by BOSH or written manually
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// Log file; also receives early startup errors, because monit discards stderr
    #[arg(long, value_name = "FILE")]
    pub log: Option<PathBuf>,
    /// Start in the background and return once the pid file exists; succeeds if already running
    #[arg(long, group = "action")]
    pub detach: bool,
    /// Stop the background process and its children, with a timeout
    #[arg(long, group = "action")]
    pub stop: bool,
    /// Validate the configuration and exit
    #[arg(long, group = "action")]
    pub check_config: bool,
}

impl DaemonArgs {
    /// Prepares to stop the daemon although its configuration failed to load. See [`UnconfiguredJob::enter`].
    pub fn enter_unconfigured_job(&self, error: ConfigError) -> anyhow::Result<UnconfiguredJob> {
        UnconfiguredJob::enter(&self.config, self.log.as_deref(), error)
    }
}

/// Implements `main`: parses the arguments, calls `run`, and converts its result to an exit code.
pub fn run_main<A: Parser>(program: &str, run: impl FnOnce(A) -> anyhow::Result<ProgramExit>) -> ExitCode {
    match parse_args() {
        Ok(arguments) => print_error_and_get_exit_code(program, run(arguments)),
        Err(code) => code,
    }
}

/// Implements `main` for a daemon: like [`run_main`], but also writes a fatal error to the `--log` file.
pub fn run_daemon_main<A: Parser>(
    program: &str,
    daemon_args: impl FnOnce(&A) -> &DaemonArgs,
    run: impl FnOnce(&A) -> anyhow::Result<ProgramExit>,
) -> ExitCode {
    run_main(program, |arguments: A| {
        let log = daemon_args(&arguments).log.clone();
        run(&arguments).inspect_err(|error| {
            // A detached process already has its stderr redirected to the log.
            if let Some(log) = log.filter(|_| !Daemon::is_detached()) {
                startup_failure_log::log_startup_failure(program, &log, &format!("{error:#}"));
            }
        })
    })
}

/// Parses the command line. `Err` holds the exit code: 0 after `--help` or `--version`, 2 after a usage error.
pub fn parse_args<A: Parser>() -> Result<A, ExitCode> {
    A::try_parse().map_err(|error| {
        let message = wrap_long_lines(&error.to_string());
        if error.use_stderr() {
            eprint!("{message}");
            return ExitCode::from(ProgramExit::Usage.code());
        }
        print_line!("{}", message.trim_end());
        ExitCode::SUCCESS
    })
}

/// Parses a duration argument such as `30m` or `2h`.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text).map_err(|_| "expected a duration such as 30m or 2h".into())
}

/// Parses a timestamp argument. A time without an offset is in UTC.
pub fn parse_timestamp(text: &str) -> Result<Timestamp, String> {
    Timestamp::parse(text)
        .ok_or_else(|| "expected a time such as 2026-11-21T08:30 (UTC) or 2026-11-21T10:30:00+02:00".into())
}

/// Resolves a `MEMBER` argument. The error lists the members.
pub fn find_member<'a>(cluster: &'a ClusterTopology, typed: &str) -> Result<&'a Member, ConfigError> {
    cluster.member(&resolve_member_name(cluster, typed)).ok_or_else(|| {
        let members = join_names(cluster.members.iter().map(|member| member.name.as_str()));
        ConfigError::new(format!("{} is not a member; members are {members}", typed.trim().escape_debug()))
    })
}

/// Formats the examples at the end of a help text, each a description and a command line.
pub fn examples(examples: &[(&str, &str)]) -> String {
    let blocks: Vec<String> = examples.iter().map(|(purpose, command)| format!("  # {purpose}\n  {command}")).collect();
    format!("Examples:\n{}", blocks.join("\n\n"))
}

/// Converts a program's result to its exit code. An error is printed to stderr with its causes.
pub fn print_error_and_get_exit_code(program: &str, result: anyhow::Result<ProgramExit>) -> ExitCode {
    match result {
        Ok(exit) => ExitCode::from(exit.code()),
        Err(error) => {
            if let Some(refusal) = error.downcast_ref::<Refusal>() {
                print_line!("{}", terminal::refusal_message(refusal));
                return ExitCode::from(ProgramExit::Refused.code());
            }
            let exit = if error.is::<ConfigError>() { ProgramExit::Usage } else { ProgramExit::Failed };
            print_error(program, format!("{error:#}"));
            ExitCode::from(exit.code())
        }
    }
}

/// Prints `program: message` to stderr, word-wrapped if stderr is a terminal.
pub fn print_error(program: &str, message: impl Display) {
    let line = sanitize_for_terminal(&format!("{program}: {message}"));
    eprintln!("{}", if stderr().is_terminal() { wrap_indented("", &line) } else { line });
}
