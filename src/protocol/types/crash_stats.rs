//! The recent crashes of a member's `mariadbd`.

use serde::{Deserialize, Serialize};

/// Recent crashes of `mariadbd`, counted from the supervisor's journal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CrashStats {
    /// Number of crashes since the member was last Synced or deliberately stopped.
    pub consecutive: u32,
    /// Human-readable description of the last crash: the exit status and its first error.
    pub last_exit: Option<String>,
    pub last_was_sigkill: bool,
    /// Number of crashes in the last hour, even if the member was Synced between them.
    pub last_hour_count: u32,
    /// Seconds since the last crash; 0 if there was none.
    pub secs_since_last: u64,
    /// Number of crashes since the agent started.
    pub total: u64,
}

impl CrashStats {
    /// Returns whether `mariadbd` has crashed three or more times in a row, the point at which restart backoff begins.
    pub fn is_crash_loop(&self) -> bool {
        self.consecutive > 2
    }
}
