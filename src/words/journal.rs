//! What the lines of a journal mean, in words for a person. `galera-ctl events` prints these.

use serde_json::Value;

use crate::cluster::maintenance::Notice;
use crate::cluster::past::{OOM_KILLED, SST_MEASURED};

/// The sentence of an event. One that this version does not know is shown as it is.
pub fn told(event: &str, details: &Value) -> String {
    let word = |pointer: &str| shown(details.pointer(pointer));
    match event {
        "position.found" => format!("stands at {}", standing(details.get("standing"))),
        "start.decided" => format!("decided: {}", word("/decision")),
        "mariadbd.started" => format!("starts mariadbd: {}", word("/mode").replace('_', " ")),
        "mariadbd.adopted" => format!("takes over mariadbd, process {}", word("/process/pid")),
        "mariadbd.died" => {
            let errors = word("/errors");
            let said = if errors.is_empty() { String::new() } else { format!("; its last errors: {errors}") };
            let status = word("/status");
            format!("mariadbd died: {status}{said}")
        }
        "mariadbd.stopping" => format!("stops mariadbd ({}): {}", word("/signal"), word("/why")),
        "mariadbd.stopped" => format!("mariadbd is down: {}, at {}", word("/status"), word("/grastate")),
        "view.changed" => {
            let primary = details.get("primary").and_then(Value::as_bool).unwrap_or_default();
            let quorum = if primary { "primary" } else { "without quorum" };
            format!("SQL says: {}, component of {}, {quorum}", word("/state"), word("/size"))
        }
        "synced" => format!("Synced in a component of {}, at {}", word("/size"), word("/position")),
        "mariadbd.kept" => format!("mariadbd is left as it is: {}", word("/why")),
        "member.departed" => format!("hears that {} left in order", word("/member")),
        "maintenance.on" | "maintenance.off" => notice(details),
        "maintenance.expired" => format!("its time is over: {}", notice(details)),
        "maintenance.permit" => {
            format!("may start once during maintenance, by {}: {}", word("/by"), word("/reason"))
        }
        "leave" => format!("leaves: {}", word("/why")),
        "hold.granted" => format!("is held by {}: {}", word("/hold/owner"), word("/hold/reason")),
        "hold.released" => {
            let outcome = word("/outcome/text");
            let how = if outcome.is_empty() { String::new() } else { format!(": {outcome}") };
            format!("is let go{how}")
        }
        "hold.ended" => format!("the hold of {} ended unreleased", word("/hold/owner")),
        "bootstrap.begun" => {
            let (proof, by) = (word("/incarnation/proof"), word("/proof"));
            format!("begins a new incarnation: {proof}{by}")
        }
        "bootstrap.announced" => {
            format!("hears that {} is about to begin a new incarnation", word("/beginning/by/name"))
        }
        "bootstrap.by_hand" => {
            format!("was bootstrapped by hand: {}", word("/incarnation/proof"))
        }
        "recovery.begun" => format!("brings the cluster back: {}", word("/proof")),
        "recovery.ended" => format!("the recovery ended ({}): {}", word("/exit"), word("/text")),
        "data.abandoned" => format!("its data was given up, and moved to data.{}", word("/as")),
        "data.restored" => format!("was brought back to backup {}", word("/as/restored")),
        "diagnosis.changed" => {
            let before = word("/before");
            let before = if before.is_empty() { String::new() } else { format!(" (before: {before})") };
            format!("{}: {}{before}", word("/code"), word("/sentence"))
        }
        "session.ended" => {
            format!("ended the idle session {} of {}: all members waited for its lock", word("/session"), word("/user"))
        }
        SST_MEASURED => format!("its SST took {} s", word("/seconds")),
        OOM_KILLED => "mariadbd was killed when the kernel ran out of memory".into(),
        "incident.kept" => format!("an incident report was kept in {}", word("/directory")),
        other => format!("{other} {}", compact(details)),
    }
}

fn standing(standing: Option<&Value>) -> String {
    let word = |key: &str| shown(standing.and_then(|s| s.get(key)));
    match word("is").as_str() {
        "at" => format!("{} ({})", word("position"), word("from").replace('_', " ")),
        "empty" => "no data".into(),
        _ => format!("unknown: {}", word("detail")),
    }
}

fn notice(details: &Value) -> String {
    let known = details.get("notice").and_then(|n| serde_json::from_value::<Notice>(n.clone()).ok());
    known.map_or_else(|| compact(details), |notice| notice.to_string())
}

/// A detail as text; one that is missing is empty.
pub fn shown(value: Option<&Value>) -> String {
    match value {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    }
}

fn compact(details: &Value) -> String {
    let text = if details.is_null() { String::new() } else { details.to_string() };
    text.chars().take(200).collect()
}
