//! `post-stop`: the last moment before the director takes the disk away. It goes on when a stop has timed out, and
//! only a failure here keeps it from doing so under a server that lives.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::{LOOK_EVERY, Teller};
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::host::detach::Daemon;
use crate::host::processes::find_mariadbd;
use crate::words::hooks::{Ended, Told};

/// How long what is ending may take.
const LIMIT: Duration = Duration::from_secs(60);

/// Makes sure that nothing of ours runs.
pub fn run(config: &MemberConfig) -> Result<Exit> {
    let (begun, mut teller) = (Instant::now(), Teller::new());
    let daemon = Daemon::named("galera-start", &config.paths.run_dir, &config.paths.log_dir);
    loop {
        let supervisor = daemon.running().map(|p| format!("galera-start (process {})", p.pid));
        let server = find_mariadbd(&config.mariadb.defaults_file).map(|(p, _)| format!("mariadbd (process {})", p.pid));
        let alive: Vec<String> = supervisor.into_iter().chain(server).collect();
        if alive.is_empty() {
            return Ok(Exit::Done);
        }
        let alive = alive.join(" and ");
        if begun.elapsed() >= LIMIT {
            bail!("{}", Ended::StillRuns(&alive, &config.instance));
        }
        teller.tell(&config.instance, Told::WaitsForEnd(&alive));
        std::thread::sleep(LOOK_EVERY);
    }
}
