//! What the lines of a journal mean, in words for a person. `galera-ctl events` prints these.

use protocol::types::journal_stats::{OOM_KILLED_EVENT, SST_MEASURED_EVENT};
use protocol::types::maintenance::MaintenanceRecord;
use serde_json::Value;

/// The sentence of an event. One that this version does not know is shown as it is.
pub fn describe_journal_event(event: &str, details: &Value) -> String {
    let field = |pointer: &str| json_value_to_text(details.pointer(pointer));
    match event {
        "position.found" => format!("stands at {}", describe_position_status(details.get("standing"))),
        "start.decided" => format!("decided: {}", field("/decision")),
        "mariadbd.started" => format!("starts mariadbd: {}", field("/mode").replace('_', " ")),
        "mariadbd.adopted" => format!("takes over mariadbd, process {}", field("/process/pid")),
        "mariadbd.died" => {
            let errors = field("/errors");
            let errors_suffix = if errors.is_empty() { String::new() } else { format!("; its last errors: {errors}") };
            let status = field("/status");
            format!("mariadbd died: {status}{errors_suffix}")
        }
        "mariadbd.stopping" => format!("stops mariadbd ({}): {}", field("/signal"), field("/why")),
        "mariadbd.stopped" => format!("mariadbd is down: {}, at {}", field("/status"), field("/grastate")),
        "view.changed" => {
            let primary = details.get("primary").and_then(Value::as_bool).unwrap_or_default();
            let quorum = if primary { "primary" } else { "without quorum" };
            format!("SQL says: {}, component of {}, {quorum}", field("/state"), field("/size"))
        }
        "synced" => format!("Synced in a component of {}, at {}", field("/size"), field("/position")),
        "mariadbd.kept" => format!("mariadbd is left as it is: {}", field("/why")),
        "member.departed" => format!("hears that {} left in order", field("/member")),
        "maintenance.on" | "maintenance.off" => describe_maintenance_record(details),
        "maintenance.expired" => format!("its time is over: {}", describe_maintenance_record(details)),
        "maintenance.permit" => {
            format!("may start once during maintenance, by {}: {}", field("/by"), field("/reason"))
        }
        "leave" => format!("leaves: {}", field("/why")),
        "hold.granted" => format!("is held by {}: {}", field("/hold/owner"), field("/hold/reason")),
        "hold.released" => {
            let outcome = field("/outcome/text");
            let suffix = if outcome.is_empty() { String::new() } else { format!(": {outcome}") };
            format!("is let go{suffix}")
        }
        "hold.ended" => format!("the hold of {} ended unreleased", field("/hold/owner")),
        "bootstrap.begun" => {
            let (proof, by) = (field("/incarnation/proof"), field("/proof"));
            format!("begins a new incarnation: {proof}{by}")
        }
        "bootstrap.announced" => {
            format!("hears that {} is about to begin a new incarnation", field("/beginning/by/name"))
        }
        "bootstrap.by_hand" => {
            format!("was bootstrapped by hand: {}", field("/incarnation/proof"))
        }
        "recovery.begun" => format!("brings the cluster back: {}", field("/proof")),
        "recovery.ended" => format!("the recovery ended ({}): {}", field("/exit"), field("/text")),
        "data.abandoned" => format!("its data was given up, and moved to data.{}", field("/as")),
        "data.restored" => format!("was brought back to backup {}", field("/as/restored")),
        "diagnosis.changed" => {
            let before = field("/before");
            let before = if before.is_empty() { String::new() } else { format!(" (before: {before})") };
            format!("{}: {}{before}", field("/code"), field("/sentence"))
        }
        "session.ended" => {
            format!(
                "ended the idle session {} of {}: all members waited for its lock",
                field("/session"),
                field("/user")
            )
        }
        SST_MEASURED_EVENT => format!("its SST took {} s", field("/seconds")),
        OOM_KILLED_EVENT => "mariadbd was killed when the kernel ran out of memory".into(),
        "incident.kept" => format!("an incident report was kept in {}", field("/directory")),
        other => format!("{other} {}", truncated_json(details)),
    }
}

fn describe_position_status(status: Option<&Value>) -> String {
    let field = |key: &str| json_value_to_text(status.and_then(|s| s.get(key)));
    match field("is").as_str() {
        "at" => format!("{} ({})", field("position"), field("from").replace('_', " ")),
        "empty" => "no data".into(),
        _ => format!("unknown: {}", field("detail")),
    }
}

fn describe_maintenance_record(details: &Value) -> String {
    let parsed = details.get("notice").and_then(|n| serde_json::from_value::<MaintenanceRecord>(n.clone()).ok());
    parsed.map_or_else(|| truncated_json(details), |record| record.to_string())
}

/// A detail as text; one that is missing is empty.
pub fn json_value_to_text(value: Option<&Value>) -> String {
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
