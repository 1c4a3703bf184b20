//! `galera-drain`: BOSH's drain hook.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use host::config::{self, MemberConfig};
use host::log;
use host::program::startup_setup::{self, PathsToPrepare};
use host::program::unconfigured_job::UnconfiguredJob;
use host::program::{command_line, startup_failure_log};
use protocol::exit_codes::ProgramExit;
use supervisor::bosh_hooks::{drain, unconfigured};
use supervisor::deploy_checks::versioned_tables_check;

/// BOSH drain hook: checks that the cluster can do without this member, asks galera-start to stop mariadbd gracefully,
/// and waits until it has exited.
///
/// On success, stdout contains only "0". On refusal or failure stdout is empty, because the BOSH agent treats any
/// integer as success and ignores the exit code. The reason is logged in drain.log.
///
/// Exit codes: 0 done; 1 failed; 2 invalid arguments or configuration, nothing was changed; 3 refused, nothing was
/// changed.
#[derive(Parser)]
#[command(version)]
struct Args {
    /// Path to this member's configuration file, member.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Log file for errors that occur before the configuration is loaded (BOSH does not keep the hook's output)
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// Arguments passed by the BOSH agent: job_shutdown or job_changed, hash_..., updated packages
    #[arg(value_name = "HOOK_ARGUMENT")]
    hook_args: Vec<String>,
}

pub fn main() -> ExitCode {
    let arguments = match command_line::parse_args::<Args>() {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    let log_failure = |error: &anyhow::Error| {
        if let Some(log) = &arguments.log {
            startup_failure_log::log_startup_failure("galera-drain", log, &format!("{error:#}"));
        }
    };
    let result = match config::load(&arguments.config) {
        Ok(config) => {
            drop_root(&config).inspect_err(log_failure).and_then(|()| check_and_drain(&config, &arguments.hook_args))
        }
        Err(error) => UnconfiguredJob::enter(&arguments.config, arguments.log.as_deref(), error)
            .and_then(|job| unconfigured::ensure_may_leave(&job))
            .inspect_err(log_failure),
    };
    if let Ok(ProgramExit::Done) = result {
        // Print this last, and only on success: BOSH treats an integer on stdout as success, whatever the exit code.
        println!("0");
    }
    command_line::print_error_and_get_exit_code("galera-drain", result)
}

fn check_and_drain(config: &MemberConfig, hook_args: &[String]) -> Result<ProgramExit> {
    let Some(refusal) = versioned_tables_check::find_drain_refusal(config, hook_args)? else {
        return drain::run_drain(config, hook_args);
    };
    log::write_drain_log(&config.paths.log_dir, &config.instance, format!("refused: {refusal}"));
    Ok(ProgramExit::Refused)
}

fn drop_root(config: &MemberConfig) -> Result<()> {
    log::set_instance(&config.instance);
    // Run as the MariaDB user: the admin account uses unix_socket authentication, and that user owns the log directory.
    let required_paths =
        PathsToPrepare { directories: vec![&config.paths.log_dir, &config.paths.run_dir], ..PathsToPrepare::default() };
    startup_setup::prepare_and_drop_privileges(&config.mariadb.user, &[required_paths])
}
