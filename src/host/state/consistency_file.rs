//! The file in which the agent persists its [`ConsistencyStatus`], so that the supervisor and `galera-ctl` can read it
//! while the agent is down.

use std::path::Path;

use anyhow::Result;
use protocol::types::consistency::ConsistencyStatus;

use crate::files::write_atomically;

const FILE_NAME: &str = "consistency.json";

pub fn write_consistency_status(state_dir: &Path, status: &ConsistencyStatus) -> Result<()> {
    write_atomically(&state_dir.join(FILE_NAME), &serde_json::to_vec(status)?, 0o640)
}

/// Reads the agent's persisted [`ConsistencyStatus`]. A missing or unreadable file means that no difference between
/// members is known.
pub fn read_consistency_status(state_dir: &Path) -> ConsistencyStatus {
    let content = std::fs::read(state_dir.join(FILE_NAME)).unwrap_or_default();
    serde_json::from_slice(&content).unwrap_or_default()
}
