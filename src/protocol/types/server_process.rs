//! The identity and command line of a `mariadbd` process.

use galera::position::Position;
use serde::{Deserialize, Serialize};

/// A running `mariadbd`, as found in `/proc`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerProcess {
    pub pid: i32,
    /// Process start time, in clock ticks since boot.
    pub start_ticks: u64,
    /// Whether the command line contains `--wsrep-new-cluster`.
    pub has_new_cluster_flag: bool,
    /// Whether the process only works on the local data (`--wsrep-recover`, `--bootstrap`) and joins no cluster.
    pub is_offline_run: bool,
    /// The `--wsrep_start_position` argument; `None` if it is absent or not a valid position.
    pub start_position: Option<Position>,
    /// The `--wsrep-cluster-name` argument, if present.
    pub group_name: Option<String>,
    /// Whether a state transfer script is running as a descendant of this process.
    pub has_sst_script: bool,
}

/// Identifies a process on one VM. The start time guards against PID reuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProcessId {
    pub pid: i32,
    /// Process start time, in clock ticks since boot.
    pub start_ticks: u64,
}

impl ServerProcess {
    pub fn id(&self) -> ProcessId {
        ProcessId { pid: self.pid, start_ticks: self.start_ticks }
    }
}
