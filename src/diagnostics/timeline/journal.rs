//! The lines of a journal as events of a timeline. `words::journal` has their sentences.

use galera::log_events::ErrorLogEvent;
use galera::timestamp::Timestamp;
use serde_json::Value;

use super::journal_text::{describe_journal_event, json_value_to_text};
use super::{EvidenceLine, LogSource, TimelineEvent, TimelineEventKind};

/// All events of a journal. A line that is torn is left out: a crash may have cut the last one.
pub fn parse_journal(source: &LogSource) -> Vec<TimelineEvent> {
    let lines = source.text.lines().enumerate();
    lines
        .filter_map(|(at, line)| {
            let (at, number) = (parse_journal_line(line)?, at.saturating_add(1));
            Some(TimelineEvent { evidence: vec![EvidenceLine::new(&source.file, number, line)], ..at })
        })
        .collect()
}

/// One line of a journal, if it is one.
pub fn parse_journal_line(line: &str) -> Option<TimelineEvent> {
    let entry: Value = serde_json::from_str(line).ok()?;
    let at = Timestamp::parse(entry.get("at")?.as_str()?)?;
    let (event, details) = (entry.get("event")?.as_str()?, entry.get("details").unwrap_or(&Value::Null));
    let (kind, log_event) = classify_journal_event(event, details);
    Some(TimelineEvent {
        at,
        lane: 0,
        kind,
        text: describe_journal_event(event, details),
        evidence: Vec::new(),
        log_event,
    })
}

fn classify_journal_event(event: &str, details: &Value) -> (TimelineEventKind, Option<ErrorLogEvent>) {
    match event {
        "mariadbd.started" => (TimelineEventKind::Start, Some(ErrorLogEvent::ServerStarted(None))),
        "mariadbd.died" => {
            (TimelineEventKind::Crash, Some(ErrorLogEvent::Crashed(json_value_to_text(details.get("status")))))
        }
        "mariadbd.stopped" => (TimelineEventKind::Stop, Some(ErrorLogEvent::Stopped)),
        "view.changed" => (
            TimelineEventKind::View { primary: details.get("primary").and_then(Value::as_bool).unwrap_or_default() },
            None,
        ),
        "start.decided" | "mariadbd.stopping" | "maintenance.on" | "maintenance.off" | "maintenance.permit"
        | "leave" | "hold.granted" | "hold.released" | "bootstrap.begun" | "recovery.begun" | "recovery.ended"
        | "data.abandoned" | "data.restored" | "session.ended" => (TimelineEventKind::Decision, None),
        "mariadbd.kept" | "maintenance.expired" | "hold.ended" | "bootstrap.by_hand" => {
            (TimelineEventKind::Problem, None)
        }
        "diagnosis.changed" => (TimelineEventKind::Diagnosis, None),
        _ => (TimelineEventKind::Note, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: S21
    #[test]
    fn journal_events_are_rendered_as_text() {
        for (event, details, expected) in [
            ("member.departed", r#"{"member":"mysql/2"}"#, "hears that mysql/2 left in order"),
            (
                "maintenance.on",
                r#"{"from":"a person","notice":{"epoch":3,"is":"on","owner":"ada","reason":"new disks","since":0,"until":60,"scope":"cluster","undone":[]}}"#,
                "maintenance of the whole cluster is on, by ada: new disks (since 1970-01-01T00:00:00Z, until 1970-01-01T00:01:00Z)",
            ),
            ("maintenance.off", r#"{"notice":7}"#, r#"{"notice":7}"#),
            ("x.unknown", r#"{"a":1}"#, r#"x.unknown {"a":1}"#),
        ] {
            let line = format!(r#"{{"at":"2026-11-21T10:03:00Z","event":"{event}","details":{details}}}"#);
            assert_eq!(parse_journal_line(&line).map(|e| e.text).as_deref(), Some(expected), "{event}");
        }
    }
}
