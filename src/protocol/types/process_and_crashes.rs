//! Facts about the `mariadbd` process: its identity, its command line and its recent crashes.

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

/// Recent crashes of `mariadbd`, counted from the supervisor's journal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashStats {
    /// Number of crashes since the member was last Synced or deliberately stopped.
    pub consecutive: u32,
    /// Human-readable description of the last crash: the exit status and, for a failed start, its first error.
    pub last_exit: Option<String>,
    pub last_was_sigkill: bool,
    /// Number of crashes in the last hour, even if the member was Synced between them.
    pub last_hour_count: u32,
    /// Seconds between the first and the last crash of the last hour.
    pub last_hour_span_secs: u64,
    /// Number of crashes since the agent started.
    pub total: u64,
}

impl CrashStats {
    /// Returns whether `mariadbd` has crashed three or more times in a row, the point at which restart backoff begins.
    pub fn is_crash_loop(&self) -> bool {
        self.consecutive > 2
    }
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
