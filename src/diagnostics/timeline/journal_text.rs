//! Human-readable descriptions of journal events, as shown by `galera-ctl events` and in timelines.

use protocol::types::journal_stats::{OOM_KILLED_EVENT, SST_MEASURED_EVENT};
use protocol::types::maintenance::MaintenanceRecord;
use serde_json::Value;

/// Describes a journal event in one line. An unknown event is shown as its name followed by its raw details.
pub fn describe_journal_event(event: &str, details: &Value) -> String {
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
        "session.killed" => {
            format!(
                "killed idle session {} of {}: its lock was blocking all members",
                field("/session"),
                field("/user")
            )
        }
        SST_MEASURED_EVENT => format!("the SST took {} s", field("/seconds")),
        OOM_KILLED_EVENT => "mariadbd was killed when the kernel ran out of memory".into(),
        "binlog.purged_unarchived" => {
            format!("purged unarchived binary logs before {}: {}", field("/before"), field("/reason"))
        }
        "incident.saved" => format!("incident report saved in {}", field("/directory")),
        other => format!("{other} {}", truncated_json(details)),
    }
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
