//! The lines of a journal as events of a timeline. `words::journal` has their sentences.

use serde_json::Value;

use super::{Event, Line, Mark, Source};
use crate::galera::log_events::Happening;
use crate::galera::moment::Moment;
use crate::words::journal::{shown, told};

/// All events of a journal. A line that is torn is left out: a crash may have cut the last one.
pub fn events(source: &Source) -> Vec<Event> {
    let lines = source.text.lines().enumerate();
    lines
        .filter_map(|(at, line)| {
            let (at, number) = (entry(line)?, at.saturating_add(1));
            Some(Event { evidence: vec![Line::of(&source.file, number, line)], ..at })
        })
        .collect()
}

/// One line of a journal, if it is one.
pub fn entry(line: &str) -> Option<Event> {
    let entry: Value = serde_json::from_str(line).ok()?;
    let at = Moment::parse(entry.get("at")?.as_str()?)?;
    let (event, details) = (entry.get("event")?.as_str()?, entry.get("details").unwrap_or(&Value::Null));
    let (mark, what) = marked(event, details);
    Some(Event { at, lane: 0, mark, text: told(event, details), evidence: Vec::new(), what })
}

fn marked(event: &str, details: &Value) -> (Mark, Option<Happening>) {
    match event {
        "mariadbd.started" => (Mark::Start, Some(Happening::Started(None))),
        "mariadbd.died" => (Mark::Crash, Some(Happening::Crashed(shown(details.get("status"))))),
        "mariadbd.stopped" => (Mark::Stop, Some(Happening::Stopped)),
        "view.changed" => {
            (Mark::View { primary: details.get("primary").and_then(Value::as_bool).unwrap_or_default() }, None)
        }
        "start.decided" | "mariadbd.stopping" | "maintenance.on" | "maintenance.off" | "maintenance.permit"
        | "leave" | "hold.granted" | "hold.released" | "bootstrap.begun" | "recovery.begun" | "recovery.ended"
        | "data.abandoned" | "data.restored" | "session.ended" => (Mark::Order, None),
        "mariadbd.kept" | "maintenance.expired" | "hold.ended" | "bootstrap.by_hand" => (Mark::Trouble, None),
        "diagnosis.changed" => (Mark::Verdict, None),
        _ => (Mark::Note, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s21_events_are_told_in_words() {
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
            assert_eq!(entry(&line).map(|e| e.text).as_deref(), Some(expected), "{event}");
        }
    }
}
