//! `galera-arbitrator`: supervises this VM's `garbd`. Run by monit.

use std::process::ExitCode;
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Parser;
use host::config::{self, ConfigError};
use host::log;
use host::program::command_line::{self, DaemonArgs};
use host::program::daemon::Daemon;
use host::program::signals;
use host::program::startup_setup::{self, PathsToPrepare};
use protocol::exit_codes::ProgramExit;
use protocol::types::arbitrator::ArbitratorStatus;

use crate::arbitrator::config::ArbitratorConfig;
use crate::arbitrator::{api, supervisor};

/// Time allowed for a stop if the configured timeouts are unavailable. Just below the 60 s that monit allows.
const UNCONFIGURED_STOP_TIMEOUT: Duration = Duration::from_secs(55);

/// Runs garbd, which votes in a Galera cluster without storing data, so that a cluster with an even number of members
/// keeps quorum when it loses one.
///
/// The arbitrator joins an existing primary component under its current group name, and never bootstraps one. It stops
/// garbd when all members have left.
///
/// Exit codes: 0 done; 1 failed; 2 invalid arguments or configuration, nothing was changed.
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
    /// Act as the BOSH drain hook: stop the arbitrator like --stop, then print 0
    #[arg(long, group = "action")]
    drain: bool,
    /// Arguments that the BOSH agent passes to drain hooks; ignored
    #[arg(hide = true, trailing_var_arg = true)]
    hook_args: Vec<String>,
}

pub fn main() -> ExitCode {
    command_line::run_daemon_main("galera-arbitrator", |arguments: &Args| &arguments.daemon, run)
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let config: ArbitratorConfig = match config::load(&arguments.daemon.config) {
        Err(error) if arguments.daemon.stop || arguments.drain => {
            let job = arguments.daemon.enter_unconfigured_job(error)?;
            return stop(arguments, &job.daemon("galera-arbitrator"), UNCONFIGURED_STOP_TIMEOUT);
        }
        loaded => loaded?,
    };
    if !arguments.drain && !arguments.hook_args.is_empty() {
        return Err(
            ConfigError::in_config_file(format!("unexpected arguments: {}", arguments.hook_args.join(" "))).into()
        );
    }
    if arguments.daemon.check_config {
        return Ok(ProgramExit::Done);
    }
    log::set_instance(&config.instance);
    let daemon = Daemon::new("galera-arbitrator", &config.run_dir, &config.log_dir);
    if arguments.daemon.stop || arguments.drain {
        // Drop root first: the lock file that names the process to stop is in a directory that this user can modify.
        startup_setup::drop_privileges(&config.user)?;
        // Allow for a member poll in progress, followed by garbd's own stop timeout.
        let timeout = config.agent_timeout + supervisor::GARBD_STOP_TIMEOUT + Duration::from_secs(15);
        return stop(arguments, &daemon, timeout);
    }
    Daemon::reset_priority_and_session();
    let required_paths = PathsToPrepare {
        directories: vec![&config.run_dir, &config.log_dir],
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.daemon.config],
    };
    startup_setup::prepare_and_drop_privileges(&config.user, &[required_paths])?;
    if arguments.daemon.detach {
        daemon.spawn_detached()?;
        return Ok(ProgramExit::Done);
    }
    daemon.run_exclusively("arbitrator", || run_arbitrator(config).map(|()| ProgramExit::Done))
}

fn stop(arguments: &Args, daemon: &Daemon, timeout: Duration) -> Result<ProgramExit> {
    daemon.stop(timeout)?;
    if arguments.drain {
        println!("0");
    }
    Ok(ProgramExit::Done)
}

fn run_arbitrator(config: ArbitratorConfig) -> Result<()> {
    let (stop, stopped) = channel();
    signals::on_termination_signal(move || stop.send(()).is_ok())?;
    let me = config.own_arbitrator().context("instance is not listed in cluster.arbitrators")?;
    let status = Arc::new(Mutex::new(ArbitratorStatus {
        name: me.name.clone(),
        id: me.id.clone(),
        component: None,
        group_name: None,
        detail: "the arbitrator is starting".into(),
    }));
    let (api_config, api_status) = (config.clone(), Arc::clone(&status));
    std::thread::Builder::new().name("agent".into()).spawn(move || {
        // The vote matters more than the status API, so log the failure and keep running.
        if let Err(e) = api::serve(&api_config, api_status) {
            log::error("arbitrator.api_failed", &[("reason", &format!("{e:#}"))]);
        }
    })?;
    supervisor::supervise_garbd(config, status, &stopped)
}
