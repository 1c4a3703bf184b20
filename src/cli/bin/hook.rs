//! `galera-hook`: the BOSH lifecycle hooks of the `mariadb` job, except drain (see `galera-drain`).

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::{Parser, Subcommand};
use host::agent_api::client::AgentClient;
use host::config::{self, MemberConfig, SeedConfig};
use host::mariadbd::{CancellableJobProgress, upgrade};
use host::program::command_line;
use host::program::startup_setup::{self, PathsToPrepare};
use host::program::unconfigured_job::UnconfiguredJob;
use host::state::bosh_delete_intent::BoshDeleteIntent;
use host::state::state_store::StateStore;
use host::{log, print_line};
use protocol::exit_codes::ProgramExit;
use supervisor::bosh_hooks::leave_gate::LeaveGate;
use supervisor::bosh_hooks::{leave_refusal, post_deploy, post_start, post_stop, unconfigured};
use supervisor::deploy_checks::cluster_name_check::check_cluster_name;
use supervisor::deploy_checks::existing_data_check::ensure_no_predecessor_data;
use supervisor::deploy_checks::group_name_check::ensure_group_not_renamed;
use supervisor::deploy_checks::option_check;
use supervisor::deploy_checks::option_values::ensure_options_in_effect;
use supervisor::deploy_checks::release_check::{OLDEST_COMPATIBLE_RELEASE, ensure_peers_compatible};
use supervisor::deploy_checks::versioned_tables_check::ensure_upgrade_damages_no_table;
use supervisor::writer_fence;

/// Runs a BOSH lifecycle hook of the mariadb job.
///
/// Exit codes: 0 success; 1 failed, which fails the deployment; 2 invalid arguments or configuration, nothing was
/// changed; 3 refused, the member must not leave the cluster now. The last line on stderr gives the reason.
#[derive(Parser)]
#[command(version)]
struct Args {
    /// Path to this member's configuration file, member.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    #[command(subcommand)]
    hook: BoshHook,
}

#[derive(Subcommand)]
enum BoshHook {
    /// Check the configuration, create directories and initialize an empty data directory; never waits for the cluster
    PreStart,
    /// Wait until this member can serve clients, for as long as its startup makes progress
    PostStart,
    /// Wait until all members can serve clients, then check that a write replicates to each
    PostDeploy,
    /// Check whether this member may leave the cluster; stops nothing, because monit is still monitoring it
    PreStop,
    /// Verify that all of this member's processes have exited
    PostStop,
    /// Keep a former writer from rejoining while it accepts writes; run by mariadbd, not by BOSH
    QuorumLost,
}

pub fn main() -> ExitCode {
    command_line::run_main("galera-hook", |arguments: Args| run(&arguments))
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let enter_job = |error| UnconfiguredJob::enter(&arguments.config, None, error);
    let config: MemberConfig = match (config::load(&arguments.config), &arguments.hook) {
        (Err(error), BoshHook::PreStop) => return unconfigured::ensure_may_leave(&enter_job(error)?),
        (Err(error), BoshHook::PostStop) => return unconfigured::run_post_stop(&enter_job(error)?),
        (loaded, _) => loaded?,
    };
    let required_paths = match arguments.hook {
        BoshHook::PreStart => {
            config::load::<SeedConfig>(&config.paths.seed_file)?;
            vec![startup_setup::member_paths_to_prepare(&config, &[&arguments.config])?]
        }
        // A reboot removes the run directory, and a start that fails early does not create it again.
        BoshHook::PreStop => {
            vec![PathsToPrepare { directories: vec![&config.paths.run_dir], ..PathsToPrepare::default() }]
        }
        _ => Vec::new(),
    };
    if matches!(arguments.hook, BoshHook::PreStart) {
        host::mariadbd::sizing::write_option_file(&config.mariadb)?;
    }
    startup_setup::prepare_and_drop_privileges(&config.mariadb.user, &required_paths)?;
    match arguments.hook {
        BoshHook::PreStart => {
            StateStore::in_dir(&config.paths.state_dir).ensure_formats_known()?;
            upgrade::ensure_no_downgrade(&config)?;
            option_check::ensure_options_accepted(&config)?;
            ensure_group_not_renamed(&config)?;
            let peers = AgentClient::poll_peers(&config, false);
            ensure_peers_compatible(OLDEST_COMPATIBLE_RELEASE, &peers)?;
            ensure_upgrade_damages_no_table(&config, &peers)?;
            if let Err(refusal) = check_cluster_name(&config.cluster.name, &peers) {
                bail!("{refusal}");
            }
            if let Some(disk) = &config.paths.persistent_disk {
                ensure_no_predecessor_data(disk, &config.mariadb.data_dir)?;
            }
            startup_setup::ensure_space_for_new_datadir(&config)?;
            startup_setup::initialize_datadir_if_empty(&config, &CancellableJobProgress::default())?;
            supervisor::daemon::write_bosh_start_marker(&config.paths.run_dir)?;
            Ok(ProgramExit::Done)
        }
        BoshHook::PostStart => {
            let exit = post_start::run_post_start(&config)?;
            ensure_options_in_effect(&config).map(|()| exit)
        }
        BoshHook::PostDeploy => post_deploy::run_post_deploy(&config),
        BoshHook::PreStop => run_pre_stop(&config),
        BoshHook::PostStop => post_stop::run_post_stop(&config),
        BoshHook::QuorumLost => writer_fence::ensure_server_closed(&config).map(|()| ProgramExit::Done),
    }
}

fn run_pre_stop(config: &MemberConfig) -> Result<ProgramExit> {
    let next = BoshDeleteIntent::from_env();
    next.save_for_drain(&config.paths)?;
    let report = |message: &str| print_line!("{} {} {message}", log::now_rfc3339(), config.instance);
    match LeaveGate::new(config, next.leave_intent()).wait_until_allowed(report)? {
        Ok(allowed) => {
            print_line!("{} may leave: {allowed}", config.instance);
            Ok(ProgramExit::Done)
        }
        Err(refusal) => {
            BoshDeleteIntent::remove_saved(&config.paths);
            bail!("{}", leave_refusal::leave_refusal_message(&config.instance, &refusal))
        }
    }
}
