//! Parses, classifies and describes the events in the journals of the supervisor and the agent.

use galera::timestamp::Timestamp;
use protocol::types::journal_stats::{OOM_KILLED_EVENT, ParsedJournalLine, SST_MEASURED_EVENT};
use protocol::types::maintenance::MaintenanceRecord;
use serde_json::Value;

/// One journal line with a valid time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalEvent {
    pub at: Timestamp,
    pub name: String,
    details: Value,
}

/// Category of a journal event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    Start,
    /// `mariadbd` shut down cleanly.
    Stop,
    Crash,
    View {
        primary: bool,
    },
    StateTransfer,
    /// An operator or a supervisor made a decision, such as a start, stop, fence or bootstrap.
    Decision,
    /// The cluster diagnosis changed.
    Diagnosis,
    Problem,
    Note,
}

impl EventKind {
    pub fn label(self) -> &'static str {
        match self {
            EventKind::Start => "start",
            EventKind::Stop => "stop",
            EventKind::Crash => "crash",
            EventKind::View { primary: true } => "view",
            EventKind::View { primary: false } => "no quorum",
            EventKind::StateTransfer => "transfer",
            EventKind::Decision => "decision",
            EventKind::Diagnosis => "diagnosis",
            EventKind::Problem => "problem",
            EventKind::Note => "note",
        }
    }
}

impl JournalEvent {
    /// Returns `None` if the line is malformed.
    pub fn parse(line: &str) -> Option<JournalEvent> {
        JournalEvent::from_entry(serde_json::from_str(line).ok()?)
    }

    /// Returns `None` if the entry's time is malformed.
    pub fn from_entry(entry: ParsedJournalLine) -> Option<JournalEvent> {
        Some(JournalEvent { at: Timestamp::parse(&entry.at)?, name: entry.event, details: entry.details })
    }

    /// Returns the detail at a JSON pointer as text, or an empty string if there is none.
    pub fn field(&self, pointer: &str) -> String {
        json_value_to_text(self.details.pointer(pointer))
    }

    pub fn kind(&self) -> EventKind {
        match self.name.as_str() {
            "mariadbd.started" => EventKind::Start,
            "mariadbd.crashed" | OOM_KILLED_EVENT => EventKind::Crash,
            "mariadbd.stopped" => EventKind::Stop,
            "view.changed" if is_joiner_view(&self.details) => EventKind::StateTransfer,
            "view.changed" => EventKind::View { primary: self.field("/primary") == "true" },
            SST_MEASURED_EVENT => EventKind::StateTransfer,
            "start.decided"
            | "mariadbd.stopping"
            | "maintenance.on"
            | "maintenance.off"
            | "maintenance.override"
            | "command.run"
            | "access.expired"
            | "leave"
            | "fence.granted"
            | "fence.released"
            | "bootstrap.started"
            | "auto_bootstrap.started"
            | "auto_bootstrap.finished"
            | "data.abandoned"
            | "data.restored"
            | "stall.removed"
            | "stall.ended"
            | "stall.server_killed" => EventKind::Decision,
            "mariadbd.left_running" | "maintenance.expired" | "fence.expired" | "bootstrap.manual" => {
                EventKind::Problem
            }
            "diagnosis.changed" => EventKind::Diagnosis,
            _ => EventKind::Note,
        }
    }

    /// Describes the event in one line. Control characters are replaced, because details can quote a client.
    pub fn describe(&self) -> String {
        describe_event(&self.name, &self.details).replace(char::is_control, " ")
    }
}

/// An unknown event is described by its name followed by its raw details.
fn describe_event(event: &str, details: &Value) -> String {
    let field = |pointer: &str| json_value_to_text(details.pointer(pointer));
    match event {
        "position.found" => format!("position: {}", describe_position_status(details.get("position_status"))),
        "start.decided" => format!("decided: {}", field("/decision")),
        "mariadbd.started" => format!("started mariadbd: {}", field("/mode").replace('_', " ")),
        "mariadbd.adopted" => format!("adopted the running mariadbd, process {}", field("/process/pid")),
        "mariadbd.crashed" => {
            let errors = field("/errors");
            let errors_suffix = if errors.is_empty() { String::new() } else { format!("; its last errors: {errors}") };
            let status = field("/status");
            format!("mariadbd crashed: {status}{errors_suffix}")
        }
        "mariadbd.stopping" => format!("stopping mariadbd ({}): {}", field("/signal"), field("/reason")),
        "mariadbd.stopped" => format!("mariadbd is down: {}, at {}", field("/status"), field("/grastate")),
        "view.changed" if is_joiner_view(details) => "receiving a state transfer".into(),
        "view.changed" => {
            let primary = details.get("primary").and_then(Value::as_bool).unwrap_or_default();
            let quorum = if primary { "primary" } else { "without quorum" };
            format!("wsrep state: {}, component of {}, {quorum}", field("/state"), field("/size"))
        }
        "synced" => format!("Synced in a component of {}, at {}", field("/size"), field("/position")),
        "mariadbd.left_running" => format!("left mariadbd running: {}", field("/reason")),
        "member.departed" => format!("notified that {} left gracefully", field("/member")),
        "maintenance.on" | "maintenance.off" => describe_maintenance_record(details),
        "maintenance.expired" => format!("past its planned end: {}", describe_maintenance_record(details)),
        "maintenance.override" => {
            format!("maintenance override for one start, granted by {}: {}", field("/owner"), field("/reason"))
        }
        "leave" => format!("leaving the cluster: {}", field("/reason")),
        "fence.granted" => format!("fenced by {}: {}", field("/fence/owner"), field("/fence/reason")),
        "fence.released" => {
            let outcome = field("/outcome/message");
            let suffix = if outcome.is_empty() { String::new() } else { format!(": {outcome}") };
            format!("fence released{suffix}")
        }
        "fence.expired" => format!("the fence set by {} expired without being released", field("/fence/owner")),
        "bootstrap.started" => {
            let (proof, by) = (field("/epoch/proof"), field("/proof"));
            format!("bootstrapping a new epoch: {proof}{by}")
        }
        "bootstrap.intent_recorded" => {
            format!("notified that {} is about to bootstrap a new epoch", field("/intent/bootstrap_member/name"))
        }
        "bootstrap.manual" => {
            format!("bootstrapped manually: {}", field("/epoch/proof"))
        }
        "auto_bootstrap.started" => format!("automatic recovery started: {}", field("/proof")),
        "auto_bootstrap.finished" => {
            format!("automatic recovery finished ({}): {}", field("/exit_code"), field("/message"))
        }
        "data.abandoned" => format!("data abandoned and moved to data.{}", field("/name")),
        "data.restored" => format!("restored from backup {}", field("/epoch/restore/backup_name")),
        "diagnosis.changed" => {
            let before = field("/previous_code");
            let before = if before.is_empty() { String::new() } else { format!(" (before: {before})") };
            format!("{}: {}{before}", field("/code"), field("/message"))
        }
        "stall.removed" => format!("left the cluster because it blocked writes: {}", field("/reason")),
        "stall.ended" => "can apply writes again, and rejoins".into(),
        "stall.server_killed" => format!("killed its mariadbd: {}", field("/reason")),
        "writer.opened" => format!("became the writer (before: {})", field("/previous")),
        "writer.unreplicated" => "killed its mariadbd, which committed without replicating".into(),
        "writer.closed" => format!("is no longer the writer: {}", field("/reason")),
        SST_MEASURED_EVENT => format!("the SST took {} s", field("/seconds")),
        OOM_KILLED_EVENT => "mariadbd was killed when the kernel ran out of memory".into(),
        "binlog.purged_unarchived" => {
            format!("purged unarchived binary logs before {}: {}", field("/before"), field("/reason"))
        }
        "binlog.reader_disconnected" => {
            format!("disconnected the replica {} in order to purge {}", field("/reader"), field("/file"))
        }
        "lost_data.accepted" => format!("an operator accepted the cluster's data, although {}", field("/reason")),
        "command.run" => format!("{} ran `{}` on {}", field("/operator"), field("/command"), field("/member")),
        "access.expired" => format!("dropped the temporary account {} at the end of its lifetime", field("/user")),
        "settings.superseded" => format!("removed the override of {}, which the manifest has changed", field("/name")),
        "incident.saved" => format!("incident report saved in {}", field("/directory")),
        other => format!("{other} {}", truncated_json(details)),
    }
}

/// Until a joiner has applied its IST, Galera reports an outdated view without quorum.
fn is_joiner_view(details: &Value) -> bool {
    json_value_to_text(details.get("state")).starts_with("Joining")
}

fn describe_position_status(status: Option<&Value>) -> String {
    let field = |key: &str| json_value_to_text(status.and_then(|s| s.get(key)));
    match field("type").as_str() {
        "known" => format!("{} ({})", field("position"), field("source").replace('_', " ")),
        "empty" => "no data".into(),
        _ => format!("unknown: {}", field("detail")),
    }
}

fn describe_maintenance_record(details: &Value) -> String {
    let parsed = details.get("record").and_then(|n| serde_json::from_value::<MaintenanceRecord>(n.clone()).ok());
    parsed.map_or_else(|| truncated_json(details), |record| record.to_string())
}

/// Formats a JSON value for display: strings without quotes, and a missing or null value as an empty string.
fn json_value_to_text(value: Option<&Value>) -> String {
    match value {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    }
}

fn truncated_json(details: &Value) -> String {
    let text = if details.is_null() { String::new() } else { details.to_string() };
    text.chars().take(200).collect()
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
            assert_eq!(JournalEvent::parse(&line).map(|e| e.describe()).as_deref(), Some(expected), "{event}");
        }
    }
}
