//! `galera-bootstrap`: the errand that recovers a cluster that has no primary component.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use host::cli;
use host::config::{self, BootstrapConfig, ConfigError};
use host::startup_setup::{self, PathsToPrepare};
use node::coordinator;
use protocol::exit_codes::ProgramExit;
use protocol::rules::bootstrap::ForcedBootstrap;
use report::pre_bootstrap_recorder::FullReportRecorder;

/// Recovers a cluster that has no primary component: collects every member's position, bootstraps the most advanced
/// member if that provably loses no commits, joins the others, and verifies the result.
///
/// Does nothing on a healthy cluster. Refuses, without changing anything, if a primary component exists or if commits
/// could be lost. It then lists the operator's options for forcing a bootstrap with --node, --accept-missing,
/// --accept-alive and --new-state-uuid. Safe to rerun at any time, and to run on all instances at once: one becomes the
/// coordinator, and the others exit with its result.
///
/// Exit codes: 0 done, or nothing to do; 1 failed; 2 invalid arguments or configuration; 3 refused.
#[derive(Parser)]
#[command(version)]
pub struct Args {
    /// Path to the errand's configuration file, galera-bootstrap.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Show what would be done, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Force a bootstrap from this member when there is no proof that it has all commits
    #[arg(long, value_name = "INSTANCE")]
    node: Option<String>,
    /// Accept that commits that exist only on this member may be lost; repeat for each such member
    #[arg(long, value_name = "INSTANCE", requires = "node")]
    accept_missing: Vec<String>,
    /// Accept that this unreachable member may still be running and serving clients (risk of split brain)
    #[arg(long, value_name = "INSTANCE", requires = "node")]
    accept_alive: Vec<String>,
    /// Bootstrap with a new state UUID because the data on --node has no Galera position, as after restoring a backup
    #[arg(long, requires = "node")]
    new_state_uuid: bool,
    /// Force the bootstrap even though maintenance mode is on
    #[arg(long, requires = "node")]
    during_maintenance: bool,
    /// Validate the configuration file and exit
    #[arg(long)]
    check_config: bool,
}

pub fn main() -> ExitCode {
    cli::run_main("galera-bootstrap", |arguments: Args| run(&arguments))
}

fn run(arguments: &Args) -> anyhow::Result<ProgramExit> {
    let config: BootstrapConfig = config::load(&arguments.config)?;
    if arguments.check_config {
        return Ok(ProgramExit::Done);
    }
    let force = arguments.node.clone().map(|node| ForcedBootstrap {
        node,
        accept_missing: arguments.accept_missing.clone(),
        accept_alive: arguments.accept_alive.clone(),
        new_state_uuid: arguments.new_state_uuid,
        ..ForcedBootstrap::default()
    });
    if let Some(reason) = force.as_ref().and_then(|force| force.find_member_name_error(&config.cluster)) {
        return Err(ConfigError::new(reason.to_string()).into());
    }
    // BOSH runs errands as root, but this one writes to directories that the unprivileged user can modify.
    let required_paths = PathsToPrepare {
        directories: vec![&config.log_dir],
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.config],
    };
    startup_setup::prepare_and_drop_privileges(&config.user, &[required_paths])?;
    coordinator::run_bootstrap_errand(
        config,
        arguments.dry_run,
        force,
        arguments.during_maintenance,
        &FullReportRecorder,
    )
}
