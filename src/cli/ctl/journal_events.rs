//! `galera-ctl events`: prints the events in this member's supervisor and diagnosis journals.

use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom, Write, stdout};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use diagnostics::journal_event::JournalEvent;
use galera::timestamp::Timestamp;
use host::config::MemberConfig;
use protocol::exit_codes::ProgramExit;
use terminal::wrap_after_prefix;

/// Interval at which `--follow` checks the journals for new lines.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Options of `galera-ctl events`.
#[derive(Debug, Clone, Args)]
pub struct EventsArgs {
    /// Keep printing new events until interrupted
    #[arg(long)]
    follow: bool,
    /// Show only events since this time, such as 2026-11-21T08:30 (UTC), or within this duration, such as 2h
    #[arg(long, value_name = "TIME", value_parser = parse_since)]
    since: Option<Timestamp>,
    /// Print one JSON object per event
    #[arg(long)]
    json: bool,
}

fn parse_since(text: &str) -> Result<Timestamp, String> {
    let ago = humantime::parse_duration(text).ok();
    let timestamp = ago
        .map(|ago| Timestamp::from(std::time::SystemTime::now()).saturating_sub(ago))
        .or_else(|| Timestamp::parse(text));
    timestamp.ok_or_else(|| "expected a time in UTC such as 2026-11-21T08:30, or a duration such as 2h".into())
}

/// Incremental reader of a journal file.
struct JournalTail {
    path: PathBuf,
    offset: u64,
}

impl EventsArgs {
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let names = ["journal.jsonl.1", "journal.jsonl", "diagnosis.jsonl.1", "diagnosis.jsonl"];
        let mut journals: Vec<JournalTail> =
            names.map(|name| JournalTail { path: config.paths.state_dir.join(name), offset: 0 }).into();
        self.print_new_events(&mut journals)?;
        // Rotated journals do not grow, so stop reading them.
        journals.retain(|j| j.path.extension().is_some_and(|e| e == "jsonl"));
        if !self.follow {
            return Ok(ProgramExit::Done);
        }
        loop {
            std::thread::sleep(POLL_INTERVAL);
            self.print_new_events(&mut journals)?;
        }
    }

    fn print_new_events(&self, journals: &mut [JournalTail]) -> Result<()> {
        let mut events: Vec<(Timestamp, String)> = Vec::new();
        for journal in journals {
            let lines =
                journal.read_new_lines().with_context(|| format!("could not read {}", journal.path.display()))?;
            for line in lines {
                let Some(event) = JournalEvent::parse(&line).filter(|e| self.since.is_none_or(|since| e.at >= since))
                else {
                    continue;
                };
                let rendered = if self.json {
                    line
                } else {
                    wrap_after_prefix(&format!("{}  {:9}  ", event.at, event.kind().label()), &event.describe())
                };
                events.push((event.at, rendered));
            }
        }
        events.sort_by_key(|(at, _)| *at);
        let mut out = stdout().lock();
        for (_, line) in events {
            // The reader has closed the pipe, as with `| head`.
            if writeln!(out, "{line}").is_err() {
                std::process::exit(0);
            }
        }
        let _ = out.flush();
        Ok(())
    }
}

impl JournalTail {
    /// Returns the complete lines appended since the last call. Restarts from the beginning if the file has shrunk,
    /// which means that it was rotated.
    fn read_new_lines(&mut self) -> std::io::Result<Vec<String>> {
        let mut file = match File::open(&self.path) {
            Ok(file) => file,
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(e) => return Err(e),
        };
        if file.metadata()?.len() < self.offset {
            self.offset = 0;
        }
        file.seek(SeekFrom::Start(self.offset))?;
        let mut reader = BufReader::new(file);
        let mut lines = Vec::new();
        loop {
            let mut line = Vec::new();
            let read = reader.read_until(b'\n', &mut line)?;
            if line.pop() != Some(b'\n') {
                return Ok(lines);
            }
            self.offset += u64::try_from(read).unwrap_or_default();
            lines.push(String::from_utf8_lossy(&line).into_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: S21
    #[test]
    fn only_complete_new_lines_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("journal.jsonl");
        let mut journal = JournalTail { path: path.clone(), offset: 0 };
        assert!(journal.read_new_lines().unwrap().is_empty());
        std::fs::write(&path, "one\ntw").unwrap();
        assert_eq!(journal.read_new_lines().unwrap(), ["one"]);
        std::fs::write(&path, "one\ntwo\n").unwrap();
        assert_eq!(journal.read_new_lines().unwrap(), ["two"]);
        std::fs::write(&path, "new\n").unwrap();
        assert_eq!(journal.read_new_lines().unwrap(), ["new"], "a rotated journal is read from the start");
    }
}
