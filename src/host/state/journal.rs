//! The member's event journal: an append-only JSON Lines file on the persistent disk.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use galera::timestamp::Timestamp;
use protocol::types::crash_stats::CrashStats;
use serde_json::{Value, json};

use crate::files::{read_tail, rename_durably};
use crate::log;

/// Size at which the journal is rotated to `journal.jsonl.1`, replacing the previous rotated file.
const ROTATE_AT_BYTES: u64 = 10 * 1024 * 1024;

/// A member's append-only event journal, with one JSON object per line.
#[derive(Debug, Clone)]
pub struct Journal {
    path: PathBuf,
}

impl Journal {
    /// Returns the member's main journal, `journal.jsonl`.
    pub fn in_dir(state_dir: &Path) -> Journal {
        Journal { path: state_dir.join("journal.jsonl") }
    }

    /// Returns the agent's own journal, `diagnosis.jsonl`, which the supervisor neither writes nor rotates.
    pub fn for_agent(state_dir: &Path) -> Journal {
        Journal { path: state_dir.join("diagnosis.jsonl") }
    }

    /// Appends an event to the journal and fsyncs it. A failure is logged and otherwise ignored.
    pub fn record_event(&self, event: &str, details: Value) {
        if let Err(e) = self.append(event, &details) {
            log::warn("journal.failed", &[("event", &event), ("reason", &format!("{e:#}"))]);
        }
    }

    /// Returns `mariadbd` crash statistics and the time of each crash, computed from the tail of the journal.
    pub fn crash_history(&self, now: Timestamp) -> (CrashStats, Vec<Timestamp>) {
        const HOUR: Duration = Duration::from_hours(1);
        let (mut crash_stats, mut crash_times) = (CrashStats::default(), Vec::new());
        let is_relevant =
            |line: &&str| ["\"mariadbd.crashed\"", "\"view.changed\"", "\"leave\""].iter().any(|e| line.contains(e));
        for line in self.read_last_events().unwrap_or_default().lines().filter(is_relevant) {
            let Ok(event) = serde_json::from_str::<Value>(line) else { continue };
            match event.get("event").and_then(Value::as_str) {
                Some("mariadbd.crashed") => {
                    let last_was_sigkill = event.pointer("/details/killed") == Some(&Value::Bool(true));
                    crash_stats = CrashStats {
                        consecutive: crash_stats.consecutive + 1,
                        last_exit: describe_crash(&event),
                        last_was_sigkill,
                        ..crash_stats
                    };
                    crash_times.extend(event.get("at").and_then(Value::as_str).and_then(Timestamp::parse));
                }
                // A requested stop resets the count, because an operator or BOSH has intervened.
                Some("leave") => crash_stats.consecutive = 0,
                Some("view.changed") if event.pointer("/details/state").is_some_and(|s| s == "Synced") => {
                    crash_stats.consecutive = 0;
                }
                _ => {}
            }
        }
        let recent: Vec<Timestamp> = crash_times.iter().copied().filter(|at| *at >= now.saturating_sub(HOUR)).collect();
        crash_stats.last_hour_count = u32::try_from(recent.len()).unwrap_or(u32::MAX);
        crash_stats.secs_since_last = crash_times.last().map_or(0, |last| now.millis_since(*last) / 1000);
        (crash_stats, crash_times)
    }

    /// Returns the duration of the supervisor's last graceful shutdown, if the journal's tail contains one.
    pub fn last_shutdown_duration(&self) -> Option<Duration> {
        let (mut leave_started_at, mut duration) = (None, None);
        let is_relevant = |line: &&str| ["\"mariadbd.stopped\"", "\"leave\""].iter().any(|e| line.contains(e));
        for line in self.read_last_events().unwrap_or_default().lines().filter(is_relevant) {
            let Ok(event) = serde_json::from_str::<Value>(line) else { continue };
            let at = event.get("at").and_then(Value::as_str).and_then(Timestamp::parse);
            match event.get("event").and_then(Value::as_str) {
                Some("leave") => leave_started_at = at,
                Some("mariadbd.stopped") => {
                    let pair = leave_started_at.take().zip(at);
                    duration = pair
                        .map(|(leave_started_at, at)| Duration::from_millis(at.millis_since(leave_started_at)))
                        .or(duration);
                }
                _ => {}
            }
        }
        duration
    }

    /// Reads the last 1 MiB of journal events, continuing into the rotated file if necessary.
    pub fn read_recent_events(&self) -> String {
        const MAX_BYTES: u64 = 1024 * 1024;
        let newer = read_tail(&self.path, 0, MAX_BYTES).unwrap_or_default();
        let older = read_tail(&self.path.with_added_extension("1"), 0, MAX_BYTES.saturating_sub(newer.len() as u64));
        older.unwrap_or_default() + &newer
    }

    fn read_last_events(&self) -> std::io::Result<String> {
        /// Size of the journal tail to read, enough for a few hundred events. Crash counts are capped at what fits in
        /// it.
        const MAX_BYTES: u64 = 64 * 1024;
        read_tail(&self.path, 0, MAX_BYTES)
    }

    fn needs_rotation(&self) -> bool {
        std::fs::metadata(&self.path).is_ok_and(|m| m.len() > ROTATE_AT_BYTES)
    }

    /// Rotates the journal under a lock. The supervisor and the agent both write to it, and a second concurrent
    /// rotation would overwrite the rotated file with a nearly empty one.
    fn rotate(&self) -> Result<()> {
        let path = self.path.with_extension("lock");
        let file = OpenOptions::new()
            .create(true)
            .append(true)
            .mode(0o640)
            .open(path)
            .context("could not open the journal's lock")?;
        file.lock().context("could not lock the journal")?;
        if self.needs_rotation() { rename_durably(&self.path, &self.path.with_added_extension("1")) } else { Ok(()) }
    }

    fn append(&self, event: &str, details: &Value) -> Result<()> {
        if self.needs_rotation() {
            self.rotate()?;
        }
        let mut line = json!({ "at": log::now_rfc3339(), "event": event, "details": details }).to_string();
        line.push('\n');
        let mut file = OpenOptions::new()
            .create(true)
            .append(true)
            .mode(0o640)
            .open(&self.path)
            .context("could not open the journal")?;
        file.write_all(line.as_bytes()).and_then(|()| file.sync_data()).context("could not write to the journal")
    }
}

/// Describes a `mariadbd.crashed` event by its exit status and, for a failed start, the error that caused it.
fn describe_crash(event: &Value) -> Option<String> {
    let status = event.pointer("/details/status")?.as_str()?;
    Some(match event.pointer("/details/first_error").and_then(Value::as_str) {
        Some(error) => format!("{status} (first error: {error})"),
        None => status.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    // Covers: S21
    #[test]
    fn event_is_one_json_line() {
        let dir = tempfile::tempdir().unwrap();
        let journal = Journal::in_dir(dir.path());
        journal.record_event("x.y", json!({ "reason": "two\nlines" }));
        journal.record_event("x.z", json!({}));
        let text = std::fs::read_to_string(dir.path().join("journal.jsonl")).unwrap();
        let events: Vec<Value> = text.lines().map(|l| serde_json::from_str(l).unwrap()).collect();
        assert_eq!((events.len(), &events[0]["event"]), (2, &json!("x.y")));
    }

    #[test]
    fn consecutive_crashes_reset_on_synced_or_stop() {
        let dir = tempfile::tempdir().unwrap();
        let journal = Journal::in_dir(dir.path());
        let crash_stats = || journal.crash_history(clock::now()).0;
        assert_eq!(crash_stats(), CrashStats::default());
        std::fs::write(dir.path().join("journal.jsonl"), "torn\n").unwrap();
        let record_crash = || journal.record_event("mariadbd.crashed", json!({ "status": "signal 6" }));
        let view = |state: &str| journal.record_event("view.changed", json!({ "state": state }));
        record_crash();
        view("Synced");
        record_crash();
        view("Initialized");
        record_crash();
        assert_eq!(crash_stats().consecutive, 2);
        assert_eq!(crash_stats().last_exit, Some("signal 6".into()));
        journal.record_event("leave", json!({}));
        journal.record_event("mariadbd.stopped", json!({ "status": "exit status: 0" }));
        assert_eq!((crash_stats().consecutive, crash_stats().last_was_sigkill), (0, false));
        assert_eq!(crash_stats().last_exit, Some("signal 6".into()), "a clean stop is not the last crash");
        journal.record_event("mariadbd.crashed", json!({ "killed": true }));
        assert!(crash_stats().last_was_sigkill);
    }

    // Covers: T12
    #[test]
    fn crashes_in_last_hour_are_counted_across_resets() {
        let dir = tempfile::tempdir().unwrap();
        let line = |at: &str, event: &str| {
            format!("{{\"at\":\"{at}\",\"event\":\"{event}\",\"details\":{{\"state\":\"Synced\"}}}}\n")
        };
        let text: String = [
            line("2026-11-21T08:00:00.000Z", "mariadbd.crashed"),
            line("2026-11-21T09:10:00.000Z", "mariadbd.crashed"),
            line("2026-11-21T09:10:09.000Z", "view.changed"),
            line("2026-11-21T09:11:00.000Z", "mariadbd.crashed"),
            line("2026-11-21T09:12:30.000Z", "leave"),
        ]
        .concat();
        std::fs::write(dir.path().join("journal.jsonl"), text).unwrap();
        let journal = Journal::in_dir(dir.path());
        let (crash_stats, crash_times) = journal.crash_history(Timestamp::parse("2026-11-21T09:30:00Z").unwrap());
        assert_eq!(
            (crash_stats.consecutive, crash_stats.last_hour_count, crash_stats.secs_since_last, crash_times.len()),
            (0, 2, 19 * 60, 3)
        );
        let (later, _) = journal.crash_history(Timestamp::parse("2026-11-21T11:30:00Z").unwrap());
        assert_eq!(later.last_hour_count, 0);
    }
}
