//! Logs: one line per event, `time level event instance=... position=... key=value ...`.
//!
//! Times are UTC with milliseconds. Secrets are never passed in.

use std::fmt::{Display, Write as _};
use std::io::Write as _;
use std::sync::{Mutex, OnceLock};
use std::time::SystemTime;

static INSTANCE: OnceLock<String> = OnceLock::new();
static POSITION: Mutex<Option<String>> = Mutex::new(None);

/// Says once on which instance this process runs.
pub fn set_instance(name: &str) {
    let _ = INSTANCE.set(name.to_owned());
}

/// Says where the instance stands; every later line shows it.
pub fn set_position(position: Option<&dyn Display>) {
    if let Ok(mut current) = POSITION.lock() {
        *current = position.map(|p| p.to_string());
    }
}

/// The present moment as logs and records write it.
pub fn now_rfc3339() -> String {
    humantime::format_rfc3339_millis(SystemTime::now()).to_string()
}

/// How bad it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogLevel {
    /// What happened.
    Info,
    /// Something is not as it should be, and we went on.
    Warn,
    /// A person must look.
    Error,
}

/// Logs an event: a fixed name to search for, and pairs.
pub fn event(level: LogLevel, name: &str, fields: &[(&str, &dyn Display)]) {
    let line = format_line_now(level, name, fields);
    // Nothing can be done where stderr is gone.
    let _ = std::io::stderr().lock().write_all(line.as_bytes());
}

/// An event as a line of a log, for where stderr is not the log.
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
        // Debug quoting keeps a line a line, whatever the value holds.
        let _ = if plain { write!(line, " {key}={value}") } else { write!(line, " {key}={value:?}") };
    }
    line.push('\n');
    line
}

/// Logs what happened.
pub fn info(name: &str, fields: &[(&str, &dyn Display)]) {
    event(LogLevel::Info, name, fields);
}

/// Logs what is not as it should be.
pub fn warn(name: &str, fields: &[(&str, &dyn Display)]) {
    event(LogLevel::Warn, name, fields);
}

/// Logs what a person must look at.
pub fn error(name: &str, fields: &[(&str, &dyn Display)]) {
    event(LogLevel::Error, name, fields);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_is_one_line_for_any_value() {
        let line = format_line("T", LogLevel::Warn, "x.y", &[("a", &1), ("why", &"it\nsaid \"no\""), ("none", &"")]);
        assert_eq!(line, "T WARN x.y instance=- position=- a=1 why=\"it\\nsaid \\\"no\\\"\" none=\"\"\n");
    }
}
