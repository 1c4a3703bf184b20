//! Whether a directory takes a write, found out by one.

use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// Writes a small file from time to time, on a thread that may hang with the disk: a frozen or very slow disk is
/// invisible to Galera, and stalls the whole cluster; a full one lets statements fail that need a file.
#[derive(Debug, Default)]
pub struct DiskWriteProbe {
    /// Whether what is written is synced too, as each commit is.
    fsync: bool,
    state: Mutex<DiskProbeState>,
}

#[derive(Debug, Default)]
struct DiskProbeState {
    write_started_at: Option<Instant>,
    last_success: Option<(Instant, u64)>,
    last_error: Option<String>,
    /// Since when something has been wrong.
    failing_since: Option<Instant>,
}

/// What came of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskProbeResult {
    /// How long the last write took; none while one hangs.
    pub write_latency_ms: Option<u64>,
    /// What is wrong, and where, in words.
    pub error: Option<String>,
    /// For how many seconds.
    pub failing_secs: u64,
}

impl DiskWriteProbe {
    /// Every so often; a sync each second would be load of our own making.
    const PROBE_INTERVAL: Duration = Duration::from_secs(5);

    /// One that syncs what it writes.
    pub fn with_fsync() -> DiskWriteProbe {
        DiskWriteProbe { fsync: true, state: Mutex::default() }
    }

    /// What is known, and another write where one is due.
    pub fn poll(self: &Arc<DiskWriteProbe>, dir: &Path) -> DiskProbeResult {
        let Ok(mut state) = self.state.lock() else { return DiskProbeResult::default() };
        let due = state.last_success.is_none_or(|(at, _)| at.elapsed() > DiskWriteProbe::PROBE_INTERVAL);
        if due && state.write_started_at.is_none() {
            let (probe, dir) = (Arc::clone(self), dir.to_owned());
            let spawned = std::thread::Builder::new().name("disk".into()).spawn(move || probe.write_probe_file(&dir));
            state.write_started_at = spawned.is_ok().then(Instant::now);
        }
        let stale = state.last_success.is_some_and(|(at, _)| at.elapsed() > 3 * DiskWriteProbe::PROBE_INTERVAL);
        let hung_for = state
            .write_started_at
            .map(|since| since.elapsed())
            .filter(|elapsed| *elapsed > 2 * DiskWriteProbe::PROBE_INTERVAL);
        let fault = hung_for.map(|elapsed| format!("a small write has been hanging for {} s", elapsed.as_secs()));
        let error = fault.or_else(|| state.last_error.clone()).map(|message| format!("{}: {message}", dir.display()));
        state.failing_since = error.as_ref().map(|_| state.failing_since.unwrap_or_else(Instant::now));
        DiskProbeResult {
            write_latency_ms: state.last_success.filter(|_| !stale).map(|(_, latency_ms)| latency_ms),
            error,
            failing_secs: state.failing_since.map_or(0, |since| since.elapsed().as_secs()),
        }
    }

    fn write_probe_file(&self, dir: &Path) {
        /// More than what a file system that is full finds room for all the same.
        const PROBE_DATA: [u8; 16 * 1024] = [0x70; 16 * 1024];
        let started_at = Instant::now();
        let sync = |file: &std::fs::File| if self.fsync { file.sync_all() } else { Ok(()) };
        let written = tempfile::tempfile_in(dir).and_then(|mut f| f.write_all(&PROBE_DATA).and_then(|()| sync(&f)));
        if let Ok(mut state) = self.state.lock() {
            state.write_started_at = None;
            let latency_ms = u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
            state.last_error = written.as_ref().err().map(|e| format!("a small write fails: {e}"));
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
        assert!(result.error.is_some_and(|f| f.starts_with("/nowhere/at/all: a small write fails")));
        let dir = tempfile::tempdir().unwrap();
        let probe = Arc::new(DiskWriteProbe::with_fsync());
        probe.write_probe_file(dir.path());
        let result = probe.poll(dir.path());
        assert!(result.write_latency_ms.is_some() && result.error.is_none());
    }
}
