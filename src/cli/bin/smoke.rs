//! `galera-smoke`: the smoke test errand, which uses the cluster as a SQL client would.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use host::config;
use host::program::command_line;
use host::program::startup_setup::{self, PathsToPrepare};
use protocol::exit_codes::ProgramExit;

use crate::smoke;
use crate::smoke::config::SmokeConfig;

/// Smoke test: writes a row through every proxy (or every member, if there are no proxies), reads it on every member,
/// and drops the test table. Safe to run at any time, and on several instances at once.
///
/// Exit codes: 0 all checks passed; 1 a check failed; 2 invalid arguments or configuration.
#[derive(Parser)]
#[command(version)]
struct Args {
    /// Path to the errand's configuration file, galera-smoke.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Validate the configuration file and exit
    #[arg(long)]
    check_config: bool,
}

pub fn main() -> ExitCode {
    command_line::run_main("galera-smoke", |arguments: Args| run(&arguments))
}

fn run(arguments: &Args) -> anyhow::Result<ProgramExit> {
    let config: SmokeConfig = config::load(&arguments.config)?;
    if arguments.check_config {
        return Ok(ProgramExit::Done);
    }
    let required_paths = PathsToPrepare {
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.config],
        ..PathsToPrepare::default()
    };
    startup_setup::prepare_and_drop_privileges(&config.run_as_user, &[required_paths])?;
    smoke::run_smoke_test(&config)
}
