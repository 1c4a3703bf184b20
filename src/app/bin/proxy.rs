//! `galera-proxy`: looks after this VM's HAProxy. Run by monit and BOSH's hooks; see `--help`.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;
use clap::Parser;
use host::cli::{self, DaemonArgs};
use host::daemon::Daemon;
use host::prepare::{self, RequiredPaths};
use host::{config, log, open_files};
use protocol::exit::ProgramExit;

use crate::proxy::config::ProxyConfig;
use crate::proxy::output::ProxyMessage;
use crate::proxy::peer_acl::PeerAcl;
use crate::proxy::{haproxy, lifecycle, supervisor};

/// How long a stop may take: HAProxy's own end, by SIGKILL at last.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// Runs HAProxy, which sends all clients to one member, the writer, and to another one when that is unfit.
///
/// It remembers the writer over restarts, asks the other proxies for theirs, and cuts clients that are on another
/// member. Its own end by SIGKILL does not touch HAProxy; the next start adopts it.
///
/// Exit codes: 0 done; 1 failed, or HAProxy ended; 2 wrong arguments or configuration, nothing was changed.
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
    /// Only make directories and ownership, and have HAProxy check its configuration
    #[arg(long, group = "what")]
    prepare: bool,
    /// Take no new clients, let those that are connected go on for a while, then stop; prints 0
    #[arg(long, group = "what")]
    drain: bool,
    /// Have HAProxy read its configuration anew; clients that are connected are cut after drain.timeout
    #[arg(long, group = "what")]
    reload: bool,
    /// Wait until the proxy answers, and for the time that a load balancer needs
    #[arg(long, group = "what")]
    await_start: bool,
    /// End with 0 where this proxy has a member that is fit for clients, else with 1. BOSH DNS asks this
    #[arg(long, group = "what")]
    healthy: bool,
    /// What BOSH's agent gives to drain scripts; it is only logged
    #[arg(hide = true, requires = "drain")]
    hook_args: Vec<String>,
}

pub fn main() -> ExitCode {
    cli::run_daemon_main("galera-proxy", |arguments: &Args| &arguments.daemon, run)
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let config: ProxyConfig = config::load(&arguments.daemon.config)?;
    if arguments.daemon.check_config {
        return Ok(ProgramExit::Done);
    }
    log::set_instance(&config.instance);
    if arguments.await_start || arguments.healthy || arguments.daemon.stop {
        // The lock, which says whom to stop, lies in a folder of that user's.
        prepare::drop_privileges(&config.user)?;
    }
    if arguments.healthy {
        return Ok(if lifecycle::is_serving(&config) { ProgramExit::Done } else { ProgramExit::Failed });
    }
    if arguments.await_start {
        println!("{}", lifecycle::wait_for_startup(&config)?);
        return Ok(ProgramExit::Done);
    }
    let daemon = Daemon::new("galera-proxy", &config.run_dir, &config.log_dir);
    if arguments.daemon.stop {
        return stop(&config, &daemon);
    }
    Daemon::reset_priority_and_session();
    open_files::raise_limit_or_warn(config.open_files)?;
    let required_paths = RequiredPaths {
        directories: vec![&config.run_dir, &config.log_dir, &config.data_dir],
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.daemon.config],
    };
    prepare::prepare_and_drop_privileges(&config.user, &[required_paths])?;
    if arguments.drain {
        return drain(&config, &arguments.hook_args);
    }
    if arguments.reload {
        println!("{}", lifecycle::reload(&config)?);
        return Ok(ProgramExit::Done);
    }
    // HAProxy does not start without these files.
    if !config.writer_map_path().exists() {
        supervisor::save_writer(&config, None)?;
    }
    if arguments.prepare {
        PeerAcl::resolve_and_write(&config)?;
        haproxy::validate_config(&config)?;
        return Ok(ProgramExit::Done);
    }
    if arguments.daemon.detach {
        daemon.spawn_detached()?;
        return Ok(ProgramExit::Done);
    }
    daemon.run_exclusively("proxy", || supervisor::supervise_haproxy(&config))
}

/// Also an HAProxy that has lost its `galera-proxy`.
fn stop(config: &ProxyConfig, daemon: &Daemon) -> Result<ProgramExit> {
    daemon.stop(STOP_TIMEOUT)?;
    match haproxy::find_master_process(config) {
        Some(master) => supervisor::stop_haproxy(master),
        None => Ok(ProgramExit::Done),
    }
}

fn drain(config: &ProxyConfig, hook_args: &[String]) -> Result<ProgramExit> {
    lifecycle::write_drain_log(config, ProxyMessage::DrainStarted(&hook_args.join(" ")));
    let result = lifecycle::drain(config);
    match &result {
        Ok(message) => lifecycle::write_drain_log(config, message),
        Err(e) => lifecycle::write_drain_log(config, ProxyMessage::DrainFailed(&e)),
    }
    result?;
    // BOSH's agent takes exactly one integer for success, whatever the exit status is.
    println!("0");
    Ok(ProgramExit::Done)
}
