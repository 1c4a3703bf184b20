//! Log lines and journal entries as values, so that a pure state machine can return them.

use std::fmt::Display;

use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogLevel {
    Info,
    /// Something unexpected happened, and the program continues.
    Warn,
    /// A failure that needs an operator's attention.
    Error,
}

/// An event for the program's log, for the journal on the persistent disk, or for both.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct LogEvent {
    /// A fixed, searchable identifier such as `mariadbd.crashed`.
    pub name: &'static str,
    /// Severity of the event's log line; `None` if it has no log line.
    pub level: Option<LogLevel>,
    pub fields: Vec<(&'static str, String)>,
    /// Details of the journal entry; `None` if the event has none.
    pub journal_details: Option<Value>,
}

impl LogEvent {
    pub fn new(level: LogLevel, name: &'static str, fields: &[(&'static str, &dyn Display)]) -> LogEvent {
        let fields = fields.iter().map(|(key, value)| (*key, value.to_string())).collect();
        LogEvent { name, level: Some(level), fields, journal_details: None }
    }

    pub fn info(name: &'static str, fields: &[(&'static str, &dyn Display)]) -> LogEvent {
        Self::new(LogLevel::Info, name, fields)
    }

    pub fn warn(name: &'static str, fields: &[(&'static str, &dyn Display)]) -> LogEvent {
        Self::new(LogLevel::Warn, name, fields)
    }

    pub fn error(name: &'static str, fields: &[(&'static str, &dyn Display)]) -> LogEvent {
        Self::new(LogLevel::Error, name, fields)
    }

    pub fn journal_only(name: &'static str, details: Value) -> LogEvent {
        LogEvent { name, level: None, fields: Vec::new(), journal_details: Some(details) }
    }

    /// Adds a journal entry with the same name as the log line.
    pub fn with_journal(self, details: Value) -> LogEvent {
        LogEvent { journal_details: Some(details), ..self }
    }
}
