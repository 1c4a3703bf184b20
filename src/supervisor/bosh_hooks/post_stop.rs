//! BOSH's `post-stop` hook: the last check before the director may detach the persistent disk. The director continues
//! even after a stop has timed out, so only a failure here keeps it from detaching the disk under a running server.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use host::config::MemberConfig;
use host::processes::find_mariadbd;
use host::program::daemon::Daemon;
use protocol::exit_codes::ProgramExit;

use super::{POLL_INTERVAL, ThrottledWaitLogger};

/// Time allowed for the supervisor and `mariadbd` to finish exiting.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until neither the supervisor nor `mariadbd` is running, and fails if one still is after the timeout.
pub fn run_post_stop(config: &MemberConfig) -> Result<ProgramExit> {
    let daemon = Daemon::new("galera-start", &config.paths.run_dir, &config.paths.log_dir);
    wait_until_stopped(&config.instance, &daemon, &config.mariadb.defaults_file)
}

pub(super) fn wait_until_stopped(instance: &str, daemon: &Daemon, defaults_file: &Path) -> Result<ProgramExit> {
    let (started_at, mut logger) = (Instant::now(), ThrottledWaitLogger::new());
    loop {
        let supervisor = daemon.find_running_process().map(|p| format!("galera-start (process {})", p.pid));
        let server = find_mariadbd(defaults_file).map(|(p, _)| format!("mariadbd (process {})", p.pid));
        let alive: Vec<String> = supervisor.into_iter().chain(server).collect();
        if alive.is_empty() {
            return Ok(ProgramExit::Done);
        }
        let alive = alive.join(" and ");
        if started_at.elapsed() >= EXIT_TIMEOUT {
            bail!(
                "still running on {instance}: {alive}. The disk must not be detached yet. See galera-start.log, and \
                 stop the processes"
            );
        }
        logger.log_throttled(instance, format!("waiting for {alive} to exit"));
        std::thread::sleep(POLL_INTERVAL);
    }
}
