use galera::position::Position;
use serde::{Deserialize, Serialize};

/// A running `mariadbd`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerProcess {
    /// Process id.
    pub pid: i32,
    /// When it was started, in the kernel's clock ticks since boot.
    pub start_ticks: u64,
    /// Whether it has `--wsrep-new-cluster`.
    pub has_new_cluster_flag: bool,
    /// Whether it only works on data at rest (`--wsrep-recover`, `--bootstrap`), and joins no group.
    pub is_offline_run: bool,
    /// `--wsrep_start_position`, if it has one with a known position.
    pub start_position: Option<Position>,
    /// The name of its group (`--wsrep-cluster-name`), where it was given one.
    #[serde(default)]
    pub group_name: Option<String>,
    /// Whether a state transfer script runs under it.
    pub has_sst_script: bool,
}

/// How `mariadbd` ended lately, from the journal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashStats {
    /// How often it died by itself since it was last Synced, or stopped by somebody.
    pub consecutive: u32,
    /// How it last ended, in words.
    pub last_exit: Option<String>,
    /// Whether its last death was by SIGKILL.
    #[serde(default)]
    pub last_was_sigkill: bool,
    /// How often it died within the last hour, also where it was Synced in between.
    #[serde(default)]
    pub last_hour_count: u32,
    /// How many seconds lie between the first and the last of these.
    #[serde(default)]
    pub last_hour_span_secs: u64,
    /// How often it died since the agent began.
    #[serde(default)]
    pub total: u64,
}

impl CrashStats {
    /// Whether these are no accident: it dies at each start, which is tried more and more rarely from now on.
    pub fn is_crash_loop(&self) -> bool {
        self.consecutive > 2
    }
}

/// What tells one process from any other on its VM.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProcessId {
    /// Process id.
    pub pid: i32,
    /// When it was started, in the kernel's clock ticks since boot.
    pub start_ticks: u64,
}

impl ServerProcess {
    /// What tells this process from any other.
    pub fn id(&self) -> ProcessId {
        ProcessId { pid: self.pid, start_ticks: self.start_ticks }
    }
}
