//! `galera-bootstrap`: the errand that recovers a cluster that has no primary component.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use host::config::{self, BootstrapConfig};
use host::program::command_line;
use host::program::startup_setup::{self, PathsToPrepare};
use protocol::exit_codes::ProgramExit;

use crate::ctl::bootstrap::BootstrapArgs;

/// Runs the bootstrap errand, which does the same as `galera-ctl bootstrap` but needs no member on its VM.
///
/// Safe to run on all instances at once: one becomes the coordinator, and the others exit with its result.
///
/// Exit codes: 0 done, or nothing to do; 1 failed; 2 invalid arguments or configuration; 3 refused.
#[derive(Parser)]
#[command(version)]
struct Args {
    /// Path to the errand's configuration file, galera-bootstrap.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Validate the configuration file and exit
    #[arg(long)]
    check_config: bool,
}

pub fn main() -> ExitCode {
    command_line::run_main("galera-bootstrap", run)
}

fn run(arguments: Args) -> anyhow::Result<ProgramExit> {
    let config: BootstrapConfig = config::load(&arguments.config)?;
    if arguments.check_config {
        return Ok(ProgramExit::Done);
    }
    // BOSH runs errands as root, but this one writes to directories that the unprivileged user can modify.
    let required_paths = PathsToPrepare {
        directories: vec![&config.log_dir],
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.config],
    };
    startup_setup::prepare_and_drop_privileges(&config.user, &[required_paths])?;
    arguments.bootstrap.run(config, "bootstrap errand")
}
