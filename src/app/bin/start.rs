//! `galera-start`: owns this VM's `mariadbd` from start to stop. Run by monit; see `--help`.

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use host::cli::{self, DaemonArgs};
use host::config::{self, MemberConfig, SeedConfig};
use host::daemon::Daemon;
use host::{log, open_files, prepare};
use node::supervisor;
use protocol::exit::ProgramExit;
use report::recorder::FullReportRecorder;

/// Starts this VM's mariadbd the way that loses nothing, watches it, and stops it.
///
/// It finds the position, asks the other members' agents, and then joins the primary component, restores
/// the saved view together with the others, begins the very first cluster, or waits and says for whom.
///
/// Exit codes: 0 done; 1 failed; 2 wrong arguments or configuration, nothing was changed; in the
/// foreground the status of mariadbd if that died by itself (128 + number for a signal, never 0).
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
}

pub fn main() -> ExitCode {
    cli::run_daemon_main("galera-start", |arguments: &Args| &arguments.daemon, run)
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let config: MemberConfig = config::load(&arguments.daemon.config)?;
    config::load::<SeedConfig>(&config.paths.seed_file)?;
    if arguments.daemon.check_config {
        return Ok(ProgramExit::Done);
    }
    log::set_instance(&config.instance);
    let daemon = Daemon::new("galera-start", &config.paths.run_dir, &config.paths.log_dir);
    if arguments.daemon.stop {
        // The lock, which says whom to stop, lies in a folder of that user's.
        prepare::drop_privileges(&config.mariadb.user)?;
        // The supervisor's own bounds, and a little for what comes before and after.
        daemon.stop(config.timeouts.drain_grace + config.timeouts.stop + std::time::Duration::from_secs(15))?;
        return Ok(ProgramExit::Done);
    }
    Daemon::reset_priority_and_session();
    open_files::raise_limit_or_warn(config.max_open_files)?;
    prepare::prepare_and_drop_privileges(
        &config.mariadb.user,
        &[prepare::member_required_paths(&config, &[&arguments.daemon.config])?],
    )?;
    if arguments.daemon.detach {
        daemon.spawn_detached()?;
        return Ok(ProgramExit::Done);
    }
    daemon.run_exclusively("start", || supervisor::run(config, &FullReportRecorder))
}
