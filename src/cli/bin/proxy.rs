//! `galera-proxy`: supervises this VM's HAProxy. Run by monit and by the BOSH hooks of the `proxy` job.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;
use clap::Parser;
use host::processes::find_top_level_process;
use host::program::command_line::{self, DaemonArgs};
use host::program::daemon::Daemon;
use host::program::open_file_limit;
use host::program::startup_setup::{self, PathsToPrepare};
use host::program::unconfigured_job::UnconfiguredJob;
use host::program::watchdog;
use host::{config, log};
use protocol::exit_codes::ProgramExit;
use proxy::config::ProxyConfig;
use proxy::{haproxy, lifecycle, supervisor};

/// Time allowed for `--stop`. Covers stopping HAProxy, including the escalation to SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// Runs HAProxy, and makes it send all clients to the member that the cluster has chosen as its writer.
///
/// If galera-proxy is killed with SIGKILL, HAProxy keeps running and is adopted at the next start.
///
/// Exit codes: 0 done; 1 failed, or HAProxy exited; 2 invalid arguments or configuration, nothing was changed.
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
    /// Create directories, set ownership, validate HAProxy's configuration, and exit
    #[arg(long, group = "action")]
    prepare: bool,
    /// Act as the BOSH drain hook: refuse new clients, give connected ones drain.timeout, stop HAProxy and print 0
    #[arg(long, group = "action")]
    drain: bool,
    /// Reload HAProxy's configuration; existing connections are closed after drain.timeout
    #[arg(long, group = "action")]
    reload: bool,
    /// Wait until the proxy's health port answers, then for the startup delay that lets a load balancer notice
    #[arg(long, group = "action")]
    await_start: bool,
    /// Exit 0 if this proxy reaches the writer, or is waiting for a handover, otherwise 1; used by BOSH DNS
    #[arg(long, group = "action")]
    healthy: bool,
    /// Arguments that the BOSH agent passes to drain hooks; only logged
    #[arg(hide = true, requires = "drain")]
    hook_args: Vec<String>,
}

pub fn main() -> ExitCode {
    command_line::run_daemon_main("galera-proxy", |arguments: &Args| &arguments.daemon, run)
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let config: ProxyConfig = match config::load(&arguments.daemon.config) {
        Err(error) if arguments.daemon.stop || arguments.drain => {
            return stop_unconfigured(arguments, &arguments.daemon.enter_unconfigured_job(error)?);
        }
        loaded => loaded?,
    };
    if arguments.daemon.check_config {
        return Ok(ProgramExit::Done);
    }
    log::set_instance(&config.instance);
    if arguments.await_start || arguments.healthy || arguments.daemon.stop {
        // Drop root first: the lock file that names the process to stop is in a directory that this user can modify.
        startup_setup::drop_privileges(&config.user)?;
    }
    if arguments.healthy {
        return Ok(if lifecycle::is_healthy(&config) { ProgramExit::Done } else { ProgramExit::Failed });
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
    open_file_limit::raise_limit_or_warn(config.open_files)?;
    let required_paths = PathsToPrepare {
        directories: vec![&config.run_dir, &config.log_dir],
        private_files: &config.private_files,
        root_owned_config_files: vec![&arguments.daemon.config],
    };
    startup_setup::prepare_and_drop_privileges(&config.user, &[required_paths])?;
    if arguments.drain {
        return drain(&config, &arguments.hook_args);
    }
    if arguments.reload {
        println!("{}", lifecycle::reload(&config)?);
        return Ok(ProgramExit::Done);
    }
    if arguments.prepare {
        haproxy::validate_config(&config)?;
        return Ok(ProgramExit::Done);
    }
    if arguments.daemon.detach {
        daemon.spawn_detached()?;
        return Ok(ProgramExit::Done);
    }
    daemon.run_exclusively("proxy", || {
        watchdog::spawn(&config.instance)?;
        supervisor::supervise_haproxy(&config)
    })
}

/// Stops the `galera-proxy` daemon, and then HAProxy if it is still running as an orphan.
fn stop(config: &ProxyConfig, daemon: &Daemon) -> Result<ProgramExit> {
    daemon.stop(STOP_TIMEOUT)?;
    match haproxy::find_master_process(config) {
        Some(master) => supervisor::stop_haproxy(master),
        None => Ok(ProgramExit::Done),
    }
}

/// Stops `galera-proxy` and HAProxy when the configuration cannot be loaded. Even a drain stops them at once, because
/// the drain timeouts are in that configuration.
fn stop_unconfigured(arguments: &Args, job: &UnconfiguredJob) -> Result<ProgramExit> {
    job.stop_daemon("galera-proxy", STOP_TIMEOUT)?;
    if let Some(master) = find_top_level_process("haproxy", &job.config_file("haproxy.cfg")) {
        supervisor::stop_haproxy(master)?;
    }
    if arguments.drain {
        println!("0");
    }
    Ok(ProgramExit::Done)
}

fn drain(config: &ProxyConfig, hook_args: &[String]) -> Result<ProgramExit> {
    lifecycle::write_drain_log(config, format!("drain started ({})", hook_args.join(" ")));
    let result = lifecycle::drain(config);
    match &result {
        Ok(message) => lifecycle::write_drain_log(config, message),
        Err(e) => lifecycle::write_drain_log(config, format!("drain failed: {e:#}")),
    }
    result?;
    // The BOSH agent treats a single integer on stdout as success, whatever the exit code.
    println!("0");
    Ok(ProgramExit::Done)
}
