//! Kills a daemon that hangs, so that monit restarts it. The daemon's children keep running.
//!
//! monit sees only whether a process exists. The watchdog is a process of its own, so that it also notices a daemon that is
//! stopped or deadlocked as a whole. It counts its own ticks instead of reading a clock, so a pause of the VM does not count.

use std::collections::BTreeMap;
use std::io::{ErrorKind, PipeWriter, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, Result};
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::Signal;

use crate::log;
use crate::processes::ProcessHandle;
use crate::processes::child_command::own_program_command;

/// The first argument with which the multi-call executable runs [`watch_parent`].
pub const SUBCOMMAND: &str = "watchdog";
const TICK_MILLIS: u16 = 1000;

/// Each heartbeat is a line with the loop's name and its timeout in seconds.
static PIPE: OnceLock<PipeWriter> = OnceLock::new();

/// Starts the watchdog of this process. It ends when this process does.
pub fn spawn(instance: &str) -> Result<()> {
    let (reader, writer) = std::io::pipe().context("could not create a pipe for the watchdog")?;
    fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    fcntl(&writer, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    let mut command = own_program_command("/proc/self/exe");
    command.arg0("mariadb-galera").args([SUBCOMMAND, instance]).stdin(reader);
    command.spawn().context("could not start the watchdog")?;
    PIPE.get_or_init(|| writer);
    Ok(())
}

/// Reports that the loop `name` has begun another round, and will begin the next within `timeout`. Never blocks, and does
/// nothing in a process without a watchdog.
pub fn heartbeat(name: &str, timeout: Duration) {
    if let Some(mut pipe) = PIPE.get() {
        // This fails only if the watchdog has been stopped or killed, and then nothing waits for the heartbeat.
        let _ = pipe.write(format!("{name} {}\n", timeout.as_secs()).as_bytes());
    }
}

/// The ticks that each loop has left for its next heartbeat.
#[derive(Debug, Default)]
struct Countdowns(BTreeMap<String, u64>);

impl Countdowns {
    /// Returns a loop whose time is up. No time passes while the daemon waits for a disk, which a restart would need too.
    fn on_tick(&mut self, heartbeats: &str, is_waiting_for_disk: impl FnOnce() -> bool) -> Option<&str> {
        let parse =
            |line: &str| line.split_once(' ').and_then(|(name, secs)| Some((name.to_owned(), secs.parse().ok()?)));
        let renewed: BTreeMap<String, u64> = heartbeats.lines().filter_map(parse).collect();
        if self.0.keys().any(|name| !renewed.contains_key(name)) && !is_waiting_for_disk() {
            self.0.values_mut().for_each(|ticks| *ticks = ticks.saturating_sub(1));
        }
        self.0.extend(renewed);
        self.0.iter().find(|(_, ticks)| **ticks == 0).map(|(name, _)| name.as_str())
    }
}

/// The watchdog's main function. Reads the parent's heartbeats from stdin.
pub fn watch_parent(instance: &str) -> Result<()> {
    log::set_instance(instance);
    nix::sys::prctl::set_name(c"galera-watchdog")?;
    let daemon = ProcessHandle::from_pid(nix::unistd::getppid().as_raw()).context("the daemon has exited")?;
    let mut countdowns = Countdowns::default();
    loop {
        let mut heartbeats = Vec::new();
        match std::io::stdin().read_to_end(&mut heartbeats) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            result => return result.map(drop).context("could not read the heartbeats"),
        }
        if let Some(name) = countdowns.on_tick(&String::from_utf8_lossy(&heartbeats), || daemon.is_waiting_for_disk()) {
            let result = daemon.send_signal(Signal::SIGKILL);
            log::error("watchdog.killed", &[("pid", &daemon.pid), ("thread", &name)]);
            return result;
        }
        // Without requested events, only the daemon's exit ends the wait early.
        poll(&mut [PollFd::new(std::io::stdin().as_fd(), PollFlags::empty())], TICK_MILLIS)?;
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    // Covers: H17
    #[test]
    fn daemon_is_killed_when_any_loop_misses_its_timeout() {
        let rows = [
            ("http 10\nwriter 90\n", false, None, "all loops run"),
            ("", false, Some((10, "http")), "the process is stopped"),
            ("http 10\n", false, Some((90, "writer")), "one thread hangs"),
            ("", true, None, "a disk hangs"),
        ];
        check_all_rows(rows, |(heartbeats, is_waiting_for_disk, expected, case)| {
            let mut countdowns = Countdowns::default();
            countdowns.on_tick("http 10\nwriter 90\n", || false);
            let hung =
                (1..200).find_map(|at| Some((at, countdowns.on_tick(heartbeats, || is_waiting_for_disk)?.to_owned())));
            assert_eq!(hung, expected.map(|(at, name)| (at, name.to_owned())), "{case}");
        });
    }
}
