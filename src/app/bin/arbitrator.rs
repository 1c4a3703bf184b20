//! `galera-arbitrator`: owns this VM's `garbd`. Run by monit; see `--help`.

use std::process::ExitCode;
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Parser;
use host::cli::{self, DaemonArgs};
use host::config::{self, ConfigError};
use host::daemon::Daemon;
use host::prepare::{self, RequiredPaths};
use host::{log, signals};
use protocol::exit::ProgramExit;
use protocol::types::arbitrator::ArbitratorStatus;

use crate::arbitrator::config::ArbitratorConfig;
use crate::arbitrator::status_message::ArbitratorStatusMessage;
use crate::arbitrator::{api, supervisor};

/// Votes in a Galera cluster without having data, so that an even number of members survives the loss of one.
///
/// It joins a primary component that members made, under the group name that it has now, and never makes one;
/// it goes when all members have left.
///
/// Exit codes: 0 done; 1 failed; 2 wrong arguments or configuration, nothing was changed.
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
    /// The same as BOSH's drain hook; prints 0
    #[arg(long, group = "what")]
    drain: bool,
    /// What BOSH's hooks are given
    #[arg(hide = true, trailing_var_arg = true)]
    hook_args: Vec<String>,
}

pub fn main() -> ExitCode {
    cli::run_daemon_main("galera-arbitrator", |arguments: &Args| &arguments.daemon, run)
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let config: ArbitratorConfig = config::load(&arguments.daemon.config)?;
    if !arguments.drain && !arguments.hook_args.is_empty() {
        return Err(ConfigError::in_config_file(format!("not understood: {}", arguments.hook_args.join(" "))).into());
    }
    if arguments.daemon.check_config {
        return Ok(ProgramExit::Done);
    }
    log::set_instance(&config.instance);
    let daemon = Daemon::new("galera-arbitrator", &config.run_dir, &config.log_dir);
    if arguments.daemon.stop || arguments.drain {
        // The lock, which says whom to stop, lies in a folder of that user's.
        prepare::drop_privileges(&config.user)?;
        // A round of questions may be under way; then garbd has its own bound.
        daemon.stop(config.agent_timeout + config.stop_timeout + Duration::from_secs(15))?;
        if arguments.drain {
            println!("0");
        }
        return Ok(ProgramExit::Done);
    }
    Daemon::reset_priority_and_session();
    let required_paths = RequiredPaths {
        directories: vec![&config.run_dir, &config.log_dir],
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.daemon.config],
    };
    prepare::prepare_and_drop_privileges(&config.user, &[required_paths])?;
    if arguments.daemon.detach {
        daemon.spawn_detached()?;
        return Ok(ProgramExit::Done);
    }
    daemon.run_exclusively("arbitrator", || run_arbitrator(config).map(|()| ProgramExit::Done))
}

fn run_arbitrator(config: ArbitratorConfig) -> Result<()> {
    let (stop, stopped) = channel();
    signals::on_termination_signal(move || stop.send(()).is_ok())?;
    let me = config.own_arbitrator().context("instance is none of cluster.arbitrators")?;
    let status = Arc::new(Mutex::new(ArbitratorStatus {
        name: me.name.clone(),
        id: me.id.clone(),
        component: None,
        group_name: None,
        detail: ArbitratorStatusMessage::Starting.to_string(),
    }));
    let (api_config, api_status) = (config.clone(), Arc::clone(&status));
    std::thread::Builder::new().name("agent".into()).spawn(move || {
        // Its vote counts more than its voice: without a port it goes on, and says so.
        if let Err(e) = api::serve(&api_config, api_status) {
            log::error("agent.failed", &[("why", &format!("{e:#}"))]);
        }
    })?;
    supervisor::supervise_garbd(config, status, &stopped)
}
