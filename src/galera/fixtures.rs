//! Fixtures for the tests of this crate and of the crates that depend on it.
#![allow(clippy::unwrap_used)]

use crate::wsrep::WsrepStatus;

/// Returns the wsrep status of a Synced member in a three-member primary component.
pub fn synced_wsrep_status(state_uuid: &str, seqno: u64) -> WsrepStatus {
    let rows = [
        ("wsrep_cluster_status", "Primary"),
        ("wsrep_cluster_state_uuid", state_uuid),
        ("wsrep_local_state_uuid", state_uuid),
        ("wsrep_cluster_size", "3"),
        ("wsrep_cluster_weight", "3"),
        ("wsrep_cluster_conf_id", "3"),
        ("wsrep_local_state", "4"),
        ("wsrep_local_state_comment", "Synced"),
        ("wsrep_local_index", "0"),
        ("wsrep_ready", "ON"),
        ("wsrep_connected", "ON"),
        ("wsrep_last_committed", &seqno.to_string()),
    ]
    .into_iter()
    .map(|(k, v)| (k.to_owned(), v.to_owned()))
    .collect();
    // Tests change the size, and a greater weight would be a custom one.
    WsrepStatus { cluster_weight: None, ..WsrepStatus::from_rows(&rows, false).unwrap() }
}
