//! Files that record a fact about the running `mariadbd`. They outlast the agent, but not the server.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Result;
use protocol::types::server_process::ProcessId;

use crate::files::{remove_durably, write_atomically};
use crate::processes::ProcessHandle;

/// The file holds the server's PID and start time.
pub struct ServerMarker(PathBuf);

impl ServerMarker {
    /// Set while the server may be cut off by [`protocol::rules::stall`]. Galera does not report `gmcast.isolate`.
    pub fn isolation(run_dir: &Path) -> ServerMarker {
        ServerMarker(run_dir.join("isolated"))
    }

    /// Set once a supervisor may have cut the server off from its joiners, in order to stop it.
    pub fn isolation_before_stop(run_dir: &Path) -> ServerMarker {
        ServerMarker(run_dir.join("isolate-before-stop"))
    }

    /// Set while the server may accept writes. [`protocol::rules::writer`] explains its purpose.
    pub fn writer(run_dir: &Path) -> ServerMarker {
        ServerMarker(run_dir.join("writer"))
    }

    /// Set while the server may be read-only because the cluster [awaits a restore](protocol::rules::lost_data).
    pub fn awaiting_restore(run_dir: &Path) -> ServerMarker {
        ServerMarker(run_dir.join("awaiting-restore"))
    }

    /// Returns whether the marker names a running process. A marker that cannot be read counts as set.
    pub fn is_set(&self) -> bool {
        match std::fs::read_to_string(&self.0) {
            Ok(text) => parse_process(&text).is_none_or(|process| ProcessHandle::from(process).is_alive()),
            Err(error) => error.kind() != ErrorKind::NotFound,
        }
    }

    /// Returns whether the marker can be read, and names `server`.
    pub fn names(&self, server: ProcessId) -> bool {
        std::fs::read_to_string(&self.0).is_ok_and(|text| parse_process(&text) == Some(server))
    }

    pub fn set(&self, server: ProcessId) -> Result<()> {
        write_atomically(&self.0, format!("{} {}\n", server.pid, server.start_ticks).as_bytes(), 0o640)
    }

    pub fn remove(&self) -> Result<()> {
        remove_durably(&self.0)
    }
}

fn parse_process(text: &str) -> Option<ProcessId> {
    let (pid, start_ticks) = text.trim().split_once(' ')?;
    Some(ProcessId { pid: pid.parse().ok()?, start_ticks: start_ticks.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marker_ends_with_its_process() {
        let dir = tempfile::tempdir().unwrap();
        let marker = ServerMarker::writer(dir.path());
        let running = ProcessHandle::from_pid(std::process::id().try_into().unwrap()).unwrap().process_id();
        assert!(!marker.is_set());
        marker.set(running).unwrap();
        assert!(marker.is_set());
        marker.set(ProcessId { start_ticks: running.start_ticks + 1, ..running }).unwrap();
        assert!(!marker.is_set(), "the PID was reused");
        std::fs::write(dir.path().join("writer"), "rubbish").unwrap();
        assert!(marker.is_set());
        marker.remove().unwrap();
        assert!(!marker.is_set());
    }
}
