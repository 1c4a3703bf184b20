//! `galera-smoke`: the errand that tries the cluster as a client would.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use host::prepare::{self, RequiredPaths};
use host::{cli, config};
use protocol::exit::ProgramExit;

use crate::smoke;
use crate::smoke::config::SmokeConfig;

/// Writes through every proxy (without proxies, through every member), reads each write on every member, and
/// leaves nothing behind. It can be run at any time, and on several instances at once.
///
/// Exit codes: 0 everything worked; 1 something did not, and which; 2 wrong arguments or configuration.
#[derive(Parser)]
#[command(version)]
struct Args {
    /// The errand's configuration, galera-smoke.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Only read the configuration
    #[arg(long)]
    check_config: bool,
}

pub fn main() -> ExitCode {
    cli::run_main("galera-smoke", |arguments: Args| run(&arguments))
}

fn run(arguments: &Args) -> anyhow::Result<ProgramExit> {
    let config: SmokeConfig = config::load(&arguments.config)?;
    if arguments.check_config {
        return Ok(ProgramExit::Done);
    }
    let required_paths = RequiredPaths {
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.config],
        ..RequiredPaths::default()
    };
    prepare::prepare_and_drop_privileges(&config.run_as_user, &[required_paths])?;
    smoke::run_smoke_test(&config)
}
