//! Parses the supervisor's and agent's JSON journals into timeline events. `journal_text` provides the descriptions.

use galera::timestamp::Timestamp;
use serde_json::Value;

use super::journal_text::describe_journal_event;
use super::{LogSource, SupportingLogLine, TimelineEvent, TimelineEventKind};

/// Parses all events of a journal. Malformed lines are skipped, because a crash may have truncated the last one.
pub fn parse_journal(source: &LogSource) -> Vec<TimelineEvent> {
    let lines = source.text.lines().enumerate();
    lines
        .filter_map(|(index, line)| {
            let (event, number) = (parse_journal_line(line)?, index.saturating_add(1));
            Some(TimelineEvent { evidence: vec![SupportingLogLine::new(&source.file, number, line)], ..event })
        })
        .collect()
}

/// Parses one journal line into an event in lane 0. Returns `None` if the line is malformed.
pub fn parse_journal_line(line: &str) -> Option<TimelineEvent> {
    let entry: Value = serde_json::from_str(line).ok()?;
    let at = Timestamp::parse(entry.get("at")?.as_str()?)?;
    let (event, details) = (entry.get("event")?.as_str()?, entry.get("details").unwrap_or(&Value::Null));
    let kind = classify_journal_event(event, details);
    // The error log has the starts, stops and views, and these decisions are only steps on the way to them.
    let is_step = matches!(event, "start.decided" | "fence.granted" | "fence.released" | "mariadbd.stopping");
    let is_key = matches!(kind, TimelineEventKind::Crash | TimelineEventKind::Problem | TimelineEventKind::Diagnosis)
        || (kind == TimelineEventKind::Decision && !is_step);
    Some(TimelineEvent {
        at,
        lane: 0,
        kind,
        text: describe_journal_event(event, details),
        evidence: Vec::new(),
        is_key,
    })
}

fn classify_journal_event(event: &str, details: &Value) -> TimelineEventKind {
    match event {
        "mariadbd.started" => TimelineEventKind::Start,
        "mariadbd.crashed" => TimelineEventKind::Crash,
        "mariadbd.stopped" => TimelineEventKind::Stop,
        "view.changed" => {
            TimelineEventKind::View { primary: details.get("primary").and_then(Value::as_bool).unwrap_or_default() }
        }
        "start.decided"
        | "mariadbd.stopping"
        | "maintenance.on"
        | "maintenance.off"
        | "maintenance.override"
        | "leave"
        | "fence.granted"
        | "fence.released"
        | "bootstrap.started"
        | "auto_bootstrap.started"
        | "auto_bootstrap.finished"
        | "data.abandoned"
        | "data.restored"
        | "session.killed" => TimelineEventKind::Decision,
        "mariadbd.left_running" | "maintenance.expired" | "fence.expired" | "bootstrap.manual" => {
            TimelineEventKind::Problem
        }
        "diagnosis.changed" => TimelineEventKind::Diagnosis,
        _ => TimelineEventKind::Note,
    }
}

impl SupportingLogLine {
    /// Creates the evidence for line `number` of `file`, truncating the text to 400 characters.
    fn new(file: &str, number: usize, text: &str) -> SupportingLogLine {
        SupportingLogLine { location: format!("{file}:{number}"), text: text.chars().take(400).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: S21
    #[test]
    fn journal_events_are_rendered_as_text() {
        for (event, details, expected) in [
            ("member.departed", r#"{"member":"mysql/2"}"#, "notified that mysql/2 left gracefully"),
            (
                "maintenance.on",
                r#"{"from":"an operator","record":{"revision":3,"type":"on","owner":"ada","reason":"new disks","since":0,"until":60,"scope":"cluster","unfinished":[]}}"#,
                "maintenance of the whole cluster is on, by ada: new disks (since 1970-01-01T00:00:00Z, until \
                 1970-01-01T00:01:00Z)",
            ),
            ("maintenance.off", r#"{"record":7}"#, r#"{"record":7}"#),
            ("x.unknown", r#"{"a":1}"#, r#"x.unknown {"a":1}"#),
        ] {
            let line = format!(r#"{{"at":"2026-11-21T10:03:00Z","event":"{event}","details":{details}}}"#);
            assert_eq!(parse_journal_line(&line).map(|e| e.text).as_deref(), Some(expected), "{event}");
        }
    }
}
