//! `galera-agent`: the HTTP(S) API of this VM's member. Run by monit.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use agent::config::AgentConfig;
use agent::server;
use anyhow::Result;
use clap::Parser;
use host::config::{self, MemberConfig};
use host::log;
use host::program::command_line::{self, DaemonArgs};
use host::program::daemon::Daemon;
use host::program::startup_setup::{self, PathsToPrepare};
use host::program::watchdog;
use protocol::exit_codes::ProgramExit;

/// Time allowed for `--stop`. Short, because the agent has no work to finish.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the status, health checks and metrics of this VM's member over HTTP(S), and forwards commands to
/// galera-start.
///
/// The agent never modifies the data directory. Stopping or restarting it does not affect mariadbd.
///
/// Exit codes: 0 done; 1 failed; 2 invalid arguments or configuration, nothing was changed.
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
}

pub fn main() -> ExitCode {
    command_line::run_daemon_main("galera-agent", |arguments: &Args| &arguments.daemon, run)
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let config: AgentConfig = match config::load(&arguments.daemon.config) {
        Err(error) if arguments.daemon.stop => {
            arguments.daemon.enter_unconfigured_job(error)?.stop_daemon("galera-agent", STOP_TIMEOUT)?;
            return Ok(ProgramExit::Done);
        }
        loaded => loaded?,
    };
    if !arguments.daemon.stop {
        consistency::schedule::parse_schedule(&config.data_check)?;
    }
    if arguments.daemon.check_config {
        return Ok(ProgramExit::Done);
    }
    let daemon = Daemon::new("galera-agent", &config.run_dir, &config.log_dir).with_single_malloc_arena();
    if arguments.daemon.stop {
        // Drop root first: the lock file that names the process to stop is in a directory that this user can modify.
        startup_setup::drop_privileges(&config.user)?;
        daemon.stop(STOP_TIMEOUT)?;
        return Ok(ProgramExit::Done);
    }
    let member: MemberConfig = config::load(&config.member)?;
    log::set_instance(&member.instance);
    Daemon::reset_priority_and_session();
    let configuration: [&Path; 2] = [&arguments.daemon.config, &config.member];
    let agent_paths = PathsToPrepare {
        directories: vec![&config.run_dir, &config.log_dir],
        private_files: &config.private_files,
        root_owned_config_files: configuration.to_vec(),
    };
    // The agent reads the same private files as the supervisor, and may start before it after a reboot.
    let member_paths = startup_setup::member_paths_to_prepare(&member, &configuration)?;
    startup_setup::prepare_and_drop_privileges(&config.user, &[agent_paths, member_paths])?;
    if arguments.daemon.detach {
        daemon.spawn_detached()?;
        return Ok(ProgramExit::Done);
    }
    let config_dirs = arguments.daemon.config.parent().map(Path::to_path_buf).into_iter().collect();
    daemon.run_exclusively("agent", || {
        watchdog::spawn(&member.instance)?;
        server::serve(&config, member, config_dirs).map(|()| ProgramExit::Done)
    })
}
