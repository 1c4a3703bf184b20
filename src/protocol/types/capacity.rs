//! Measurements behind the warnings about unflushed commits and a small gcache. No join, leave or bootstrap decision
//! uses them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The downtime that a member should survive without needing an SST. BOSH recreates a VM in less. Also the window over
/// which the write rate is measured.
pub const TARGET_IST_WINDOW: Duration = Duration::from_secs(30 * 60);

/// A member's durability setting, gcache size and write rate. Each field is `None` until it has been measured.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// Whether commits are flushed before they are acknowledged, according to the current
    /// `innodb_flush_log_at_trx_commit`.
    pub flushes_log_at_commit: Option<bool>,
    pub gcache_bytes: Option<u64>,
    pub write_rate: Option<WriteRate>,
}

/// The bytes of write sets, local and received, that a member counted during a time window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteRate {
    pub bytes: u64,
    pub window_secs: u64,
}

impl WriteRate {
    /// Returns whether the measurement is long enough (25 minutes) to extrapolate to hours.
    pub fn is_long_enough_to_extrapolate(self) -> bool {
        self.window_secs >= TARGET_IST_WINDOW.as_secs() * 5 / 6
    }

    /// Returns the seconds of writes that a gcache of this size holds at this rate; `None` if nothing was written.
    pub fn secs_to_fill_gcache(self, gcache_bytes: u64) -> Option<u64> {
        gcache_bytes.saturating_mul(self.window_secs).checked_div(self.bytes)
    }
}
