//! What the command lines of all programs share: how they are read, and how errors are told.

use std::fmt::Display;
use std::io::{IsTerminal, stderr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Parser};
use galera::timestamp::Timestamp;
use protocol::exit::ProgramExit;
use protocol::text::{sanitize_for_terminal, wrap_indented, wrap_long_lines};

use crate::config::ConfigError;
use crate::daemon::Daemon;
use crate::early_log;

/// `println!` for what people read: whoever reads may have gone away (`| head`), which must neither end in a panic nor
/// break off what is under way.
#[macro_export]
macro_rules! say {
    ($($words:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(std::io::stdout(), "{}", ::protocol::text::sanitize_for_terminal(&format!($($words)*)));
    }};
}

/// What all executables have that run in the background under monit.
#[derive(Debug, Args)]
pub struct DaemonArgs {
    /// Its configuration, a file of BOSH's or one's own
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// Its log, where what fails before that is open is told too; monit hides what is said otherwise
    #[arg(long, value_name = "FILE")]
    pub log: Option<PathBuf>,
    /// Start in the background and return once the pid file is there; running already is fine
    #[arg(long, group = "what")]
    pub detach: bool,
    /// Stop what runs in the background, with all that it runs, bounded
    #[arg(long, group = "what")]
    pub stop: bool,
    /// Only read the configuration
    #[arg(long, group = "what")]
    pub check_config: bool,
}

/// The whole of an executable's `main`.
pub fn run_main<A: Parser>(program: &str, run: impl FnOnce(A) -> anyhow::Result<ProgramExit>) -> ExitCode {
    match parse_args() {
        Ok(arguments) => report_exit(program, run(arguments)),
        Err(code) => code,
    }
}

/// The same of one that runs in the background.
pub fn run_daemon_main<A: Parser>(
    program: &str,
    daemon_args: impl FnOnce(&A) -> &DaemonArgs,
    run: impl FnOnce(&A) -> anyhow::Result<ProgramExit>,
) -> ExitCode {
    run_main(program, |arguments: A| {
        let log = daemon_args(&arguments).log.clone();
        run(&arguments).inspect_err(|error| {
            // What was detached has its log for stderr.
            if let Some(log) = log.filter(|_| !Daemon::is_detached()) {
                early_log::log_startup_failure(program, &log, &format!("{error:#}"));
            }
        })
    })
}

/// Parses the arguments; `--help` and `--version` end with 0, anything wrong with 2.
pub fn parse_args<A: Parser>() -> Result<A, ExitCode> {
    A::try_parse().map_err(|error| {
        let message = wrap_long_lines(&error.to_string());
        if error.use_stderr() {
            eprint!("{message}");
            return ExitCode::from(ProgramExit::Usage.code());
        }
        say!("{}", message.trim_end());
        ExitCode::SUCCESS
    })
}

/// An argument that is a duration.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text).map_err(|_| "expected a duration such as 30m or 2h".into())
}

/// An argument that is a time.
pub fn parse_timestamp(text: &str) -> Result<Timestamp, String> {
    Timestamp::parse(text).ok_or_else(|| "expected a time in UTC such as 2026-11-21T08:30".into())
}

/// Ends the program: on an error one line on stderr, with what led to it.
pub fn report_exit(program: &str, result: anyhow::Result<ProgramExit>) -> ExitCode {
    match result {
        Ok(exit) => ExitCode::from(exit.code()),
        Err(error) => {
            let exit = if error.is::<ConfigError>() { ProgramExit::Usage } else { ProgramExit::Failed };
            print_error(program, format!("{error:#}"));
            ExitCode::from(exit.code())
        }
    }
}

/// One line on stderr; on a terminal wrapped between words.
pub fn print_error(program: &str, message: impl Display) {
    let line = sanitize_for_terminal(&format!("{program}: {message}"));
    eprintln!("{}", if stderr().is_terminal() { wrap_indented("", &line) } else { line });
}
