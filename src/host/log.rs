//! Structured logging to stderr, one line per event: `time level event instance=... position=... key=value ...`.
//!
//! Times are in UTC with milliseconds. Callers must never pass secrets.

use std::fmt::{Display, Write as _};
use std::io::Write as _;
use std::path::Path;
use std::sync::{Mutex, OnceLock};
use std::time::SystemTime;

use protocol::log_event::{LogEvent, LogLevel};

use crate::files::open_log_file;

static INSTANCE: OnceLock<String> = OnceLock::new();
static POSITION: Mutex<Option<String>> = Mutex::new(None);

/// Sets the instance name shown in every log line. Only the first call has an effect.
pub fn set_instance(name: &str) {
    let _ = INSTANCE.set(name.to_owned());
}

/// Sets the Galera position shown in subsequent log lines.
pub fn set_position(position: Option<&dyn Display>) {
    if let Ok(mut current) = POSITION.lock() {
        *current = position.map(|p| p.to_string());
    }
}

/// Returns the current UTC time in RFC 3339 format with milliseconds, as used in logs and persisted records.
pub fn now_rfc3339() -> String {
    humantime::format_rfc3339_millis(SystemTime::now()).to_string()
}

/// Logs an event to stderr. `name` is a fixed, searchable identifier such as `mariadbd.crashed`.
pub fn event(level: LogLevel, name: &str, fields: &[(&str, &dyn Display)]) {
    let line = format_line_now(level, name, fields);
    // A failed write to stderr cannot be reported anywhere.
    let _ = std::io::stderr().lock().write_all(line.as_bytes());
}

/// Logs an event that a state machine returned, unless it is only for the journal.
pub fn write(log_event: &LogEvent) {
    let Some(level) = log_event.level else { return };
    let fields: Vec<_> = log_event.fields.iter().map(|(key, value)| (*key, value as &dyn Display)).collect();
    event(level, log_event.name, &fields);
}

/// Writes a line to `drain.log` in `log_dir`, and to stderr. BOSH keeps a drain script's output only in its agent's log.
pub fn write_drain_log(log_dir: &Path, instance: &str, message: impl Display) {
    let (path, line) = (log_dir.join("drain.log"), format!("{} {instance} {message}\n", now_rfc3339()));
    eprint!("{line}");
    if let Err(error) = open_log_file(&path).and_then(|mut file| Ok(file.write_all(line.as_bytes())?)) {
        eprintln!("could not write {}: {error:#}", path.display());
    }
}

/// Formats an event as a log line with the current time, for writing somewhere other than stderr.
pub fn format_line_now(level: LogLevel, name: &str, fields: &[(&str, &dyn Display)]) -> String {
    format_line(&now_rfc3339(), level, name, fields)
}

fn format_line(time: &str, level: LogLevel, name: &str, fields: &[(&str, &dyn Display)]) -> String {
    let label = match level {
        LogLevel::Info => "INFO",
        LogLevel::Warn => "WARN",
        LogLevel::Error => "ERROR",
    };
    let mut line = format!("{time} {label} {name}");
    let instance = INSTANCE.get().map(String::as_str).unwrap_or("-");
    let position = POSITION.lock().ok().and_then(|p| p.clone()).unwrap_or_else(|| "-".into());
    let common: [(&str, &dyn Display); 2] = [("instance", &instance), ("position", &position)];
    for (key, value) in common.iter().chain(fields) {
        let value = value.to_string();
        let plain = !value.is_empty() && value.chars().all(|c| c.is_ascii_graphic() && c != '"' && c != '=');
        // Debug quoting escapes newlines, which keeps the event on one line.
        let _ = if plain { write!(line, " {key}={value}") } else { write!(line, " {key}={value:?}") };
    }
    line.push('\n');
    line
}

pub fn info(name: &str, fields: &[(&str, &dyn Display)]) {
    event(LogLevel::Info, name, fields);
}

pub fn warn(name: &str, fields: &[(&str, &dyn Display)]) {
    event(LogLevel::Warn, name, fields);
}

pub fn error(name: &str, fields: &[(&str, &dyn Display)]) {
    event(LogLevel::Error, name, fields);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_is_one_line_for_any_value() {
        let line = format_line("T", LogLevel::Warn, "x.y", &[("a", &1), ("reason", &"it\nsaid \"no\""), ("none", &"")]);
        assert_eq!(line, "T WARN x.y instance=- position=- a=1 reason=\"it\\nsaid \\\"no\\\"\" none=\"\"\n");
    }
}
