//! `galera-hook`: BOSH's lifecycle hooks of job `mariadb`, except drain, which has an executable of its own.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::{Parser, Subcommand};
use host::bosh_next_state::BoshNextState;
use host::config::{self, MemberConfig, SeedConfig};
use host::mariadbd::ProgressCounter;
use host::{cli, log, prepare, say, upgrade};
use node::bosh_hooks::leave_gate::LeaveGate;
use node::bosh_hooks::output::{self, HookProgressMessage};
use node::bosh_hooks::{post_start, post_stop};
use node::supervisor;
use protocol::exit::ProgramExit;

use crate::post_deploy;

/// What BOSH runs before and after starts, stops and deployments of a member.
///
/// Exit codes: 0 go on; 1 failed, and the deployment with it; 2 wrong arguments or configuration, nothing
/// was changed; 3 refused: the member must not leave now. The last line on stderr says why.
#[derive(Parser)]
#[command(version)]
struct Args {
    /// This member's configuration, member.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    #[command(subcommand)]
    hook: BoshHook,
}

#[derive(Subcommand)]
enum BoshHook {
    /// Make directories, ownership and the empty data directory; never waits for the cluster
    PreStart,
    /// Wait until this member serves, as long as there is progress
    PostStart,
    /// Wait until the whole cluster serves, and a write is seen on each member
    PostDeploy,
    /// Say whether this member may leave; stops nothing, for monit still watches
    PreStop,
    /// Make sure that nothing of this member runs any more
    PostStop,
}

pub fn main() -> ExitCode {
    cli::run_main("galera-hook", |arguments: Args| run(&arguments))
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let config: MemberConfig = config::load(&arguments.config)?;
    let required_paths = match arguments.hook {
        BoshHook::PreStart => {
            config::load::<SeedConfig>(&config.paths.seed_file)?;
            vec![prepare::member_required_paths(&config, &[&arguments.config])?]
        }
        _ => Vec::new(),
    };
    prepare::prepare_and_drop_privileges(&config.mariadb.user, &required_paths)?;
    match arguments.hook {
        BoshHook::PreStart => {
            prepare::ensure_sst_programs_installed(&config)?;
            upgrade::ensure_no_downgrade(&config)?;
            upgrade::ensure_options_supported(&config)?;
            prepare::ensure_space_for_new_datadir(&config)?;
            prepare::initialize_datadir_if_empty(&config, &ProgressCounter::default())?;
            supervisor::write_bosh_start_marker(&config.paths.run_dir)?;
            Ok(ProgramExit::Done)
        }
        BoshHook::PostStart => post_start::run_post_start(&config),
        BoshHook::PostDeploy => post_deploy::run_post_deploy(&config),
        BoshHook::PreStop => run_pre_stop(&config),
        BoshHook::PostStop => post_stop::run_post_stop(&config),
    }
}

fn run_pre_stop(config: &MemberConfig) -> Result<ProgramExit> {
    let next = BoshNextState::from_env();
    next.save_for_drain(&config.paths)?;
    let report = |message: &str| say!("{} {} {message}", log::now_rfc3339(), config.instance);
    match LeaveGate::new(config, next.leave_intent()).wait_until_allowed(report)? {
        Ok(allowed) => {
            say!("{} {}", config.instance, HookProgressMessage::LeaveAllowed(&allowed));
            Ok(ProgramExit::Done)
        }
        Err(refusal) => {
            BoshNextState::remove_saved(&config.paths);
            bail!("{}", output::leave_refusal_message(&config.instance, &refusal))
        }
    }
}
