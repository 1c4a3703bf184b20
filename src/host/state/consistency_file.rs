//! The files in which the agent persists the known differences between members.

use std::path::Path;

use protocol::types::consistency::{ConsistencyRecord, ConsistencyStatus};

use super::migrations::{CONSISTENCY_RECORD_FORMAT, CONSISTENCY_STATUS_FORMAT};
use super::state_file::StateFile;

pub const CONSISTENCY_RECORD: StateFile<ConsistencyRecord> =
    StateFile::safety_data("differences.json", CONSISTENCY_RECORD_FORMAT);
/// A summary of [`CONSISTENCY_RECORD`], which the supervisor and `galera-ctl` read even while the agent is down.
pub const CONSISTENCY_STATUS: StateFile<ConsistencyStatus> =
    StateFile::safety_data("consistency.json", CONSISTENCY_STATUS_FORMAT);

/// Reads the agent's persisted [`ConsistencyStatus`]. A missing or corrupt file means that no difference between
/// members is known.
pub fn read_consistency_status(state_dir: &Path) -> ConsistencyStatus {
    CONSISTENCY_STATUS.load(state_dir).ok().flatten().unwrap_or_default()
}
