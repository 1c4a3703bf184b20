//! `post-stop`: the last moment before the director takes the disk away. It goes on when a stop has timed out, and
//! only a failure here keeps it from doing so under a server that lives.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use host::config::MemberConfig;
use host::daemon::Daemon;
use host::processes::find_mariadbd;
use protocol::exit::ProgramExit;

use super::output::{HookExitMessage, HookProgressMessage};
use super::{POLL_INTERVAL, WaitLogger};

/// How long what is ending may take.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Makes sure that nothing of ours runs.
pub fn run_post_stop(config: &MemberConfig) -> Result<ProgramExit> {
    let (started_at, mut logger) = (Instant::now(), WaitLogger::new());
    let daemon = Daemon::new("galera-start", &config.paths.run_dir, &config.paths.log_dir);
    loop {
        let supervisor = daemon.find_running_process().map(|p| format!("galera-start (process {})", p.pid));
        let server = find_mariadbd(&config.mariadb.defaults_file).map(|(p, _)| format!("mariadbd (process {})", p.pid));
        let alive: Vec<String> = supervisor.into_iter().chain(server).collect();
        if alive.is_empty() {
            return Ok(ProgramExit::Done);
        }
        let alive = alive.join(" and ");
        if started_at.elapsed() >= EXIT_TIMEOUT {
            bail!("{}", HookExitMessage::StillRunning(&alive, &config.instance));
        }
        logger.log_throttled(&config.instance, HookProgressMessage::WaitingForExit(&alive));
        std::thread::sleep(POLL_INTERVAL);
    }
}
