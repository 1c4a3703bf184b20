//! The command that `mariadbd` runs when it is outside the primary component (`wsrep_notify_cmd`).
//!
//! A writer that loses quorum rejoins by itself, by which time another member may be the writer. The server processes no
//! further view until this command has exited, so the command keeps it from rejoining while it is open.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::config::MemberConfig;
use host::log;
use host::processes::find_mariadbd;
use host::state::server_marker::ServerMarker;
use nix::sys::signal::Signal;

/// Time that the agent gets to close the server. It usually takes a fraction of a second.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The log disk may be what keeps the agent from working, so the kill waits no longer than this for its log line.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Waits until the agent has closed the server, and kills the server if it does not. A server starts closed.
pub fn ensure_server_closed(config: &MemberConfig) -> Result<()> {
    let (marker, started_at) = (ServerMarker::writer(&config.paths.run_dir), Instant::now());
    while marker.is_set() {
        if started_at.elapsed() >= CLOSE_TIMEOUT {
            log_kill();
            let server = find_mariadbd(&config.mariadb.defaults_file);
            return server.map_or(Ok(()), |(server, _)| server.send_signal(Signal::SIGKILL));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Must precede the kill: this process is a child of the server, and the supervisor kills those once the server has exited.
fn log_kill() {
    let (running, ended) = mpsc::channel::<()>();
    // The kill goes ahead without a thread, too. Either way, dropping `running` ends the wait.
    let _ = std::thread::Builder::new().spawn(move || {
        log::error("writer.killed", &[("after_seconds", &CLOSE_TIMEOUT.as_secs())]);
        drop(running);
    });
    let _ = ended.recv_timeout(LOG_TIMEOUT);
}
