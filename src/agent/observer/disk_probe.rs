//! Checks that a directory is writable, and measures its write latency, by writing a test file.

use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use protocol::timers::DISK_HANG_TIMEOUT;

/// Checks that a directory is writable by periodically writing a small file. The write runs on a background thread,
/// which can safely hang with the disk.
///
/// Galera does not detect a frozen or very slow disk, which stalls the whole cluster. A full disk fails statements that
/// need a temporary file.
#[derive(Debug, Default)]
pub struct DiskWriteProbe {
    /// Whether the probe file is fsynced, as a commit would be.
    fsync: bool,
    state: Mutex<DiskProbeState>,
}

#[derive(Debug, Default)]
struct DiskProbeState {
    write_started_at: Option<Instant>,
    /// Completion time and latency in milliseconds of the last write, if it succeeded.
    last_success: Option<(Instant, u64)>,
    last_error: Option<String>,
    /// Start of the current run of failed or hanging writes.
    failing_since: Option<Instant>,
}

/// Latest result of a [`DiskWriteProbe`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskProbeResult {
    /// Latency of the last test write; `None` if it failed or the current one is hanging.
    pub write_latency_ms: Option<u64>,
    /// The directory and a description of its write failure; `None` if it is writable.
    pub error: Option<String>,
    /// Seconds for which writes have been failing or hanging.
    pub failing_secs: u64,
}

impl DiskWriteProbe {
    /// Interval between test writes. An fsync every second would add noticeable load.
    const PROBE_INTERVAL: Duration = Duration::from_secs(3);

    pub fn with_fsync() -> DiskWriteProbe {
        DiskWriteProbe { fsync: true, state: Mutex::default() }
    }

    /// Returns the latest result without blocking, and starts another test write if one is due.
    pub fn poll(self: &Arc<DiskWriteProbe>, dir: &Path) -> DiskProbeResult {
        let Ok(mut state) = self.state.lock() else { return DiskProbeResult::default() };
        let due = state.last_success.is_none_or(|(at, _)| at.elapsed() > DiskWriteProbe::PROBE_INTERVAL);
        if due && state.write_started_at.is_none() {
            let (probe, dir) = (Arc::clone(self), dir.to_owned());
            let spawned = std::thread::Builder::new().name("disk".into()).spawn(move || probe.write_probe_file(&dir));
            state.write_started_at = spawned.is_ok().then(Instant::now);
        }
        let stale = state.last_success.is_some_and(|(at, _)| at.elapsed() > 5 * DiskWriteProbe::PROBE_INTERVAL);
        let hung_for =
            state.write_started_at.map(|since| since.elapsed()).filter(|elapsed| *elapsed > DISK_HANG_TIMEOUT);
        let fault = hung_for.map(|elapsed| format!("a test write has been hanging for {} s", elapsed.as_secs()));
        let error = fault.or_else(|| state.last_error.clone()).map(|message| format!("{}: {message}", dir.display()));
        state.failing_since = error.as_ref().map(|_| state.failing_since.unwrap_or_else(Instant::now));
        DiskProbeResult {
            write_latency_ms: state.last_success.filter(|_| !stale).map(|(_, latency_ms)| latency_ms),
            error,
            failing_secs: state.failing_since.map_or(0, |since| since.elapsed().as_secs()),
        }
    }

    fn write_probe_file(&self, dir: &Path) {
        /// Contents of the test file. Large enough to fail on a full file system, which may still accept a very small
        /// file.
        const PROBE_DATA: [u8; 16 * 1024] = [0x70; 16 * 1024];
        let started_at = Instant::now();
        let sync = |file: &std::fs::File| if self.fsync { file.sync_all() } else { Ok(()) };
        let written = tempfile::tempfile_in(dir).and_then(|mut f| f.write_all(&PROBE_DATA).and_then(|()| sync(&f)));
        if let Ok(mut state) = self.state.lock() {
            state.write_started_at = None;
            let latency_ms = u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
            state.last_error = written.as_ref().err().map(|e| format!("a test write failed: {e}"));
            state.last_success = written.ok().map(|()| (Instant::now(), latency_ms));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: S19, T13
    #[test]
    fn unwritable_directory_is_reported_with_its_path() {
        let nowhere = Path::new("/nowhere/at/all");
        let probe = Arc::new(DiskWriteProbe::default());
        probe.write_probe_file(nowhere);
        let result = probe.poll(nowhere);
        assert_eq!(result.write_latency_ms, None);
        assert!(result.error.is_some_and(|f| f.starts_with("/nowhere/at/all: a test write failed")));
        let dir = tempfile::tempdir().unwrap();
        let probe = Arc::new(DiskWriteProbe::with_fsync());
        probe.write_probe_file(dir.path());
        let result = probe.poll(dir.path());
        assert!(result.write_latency_ms.is_some() && result.error.is_none());
    }
}
