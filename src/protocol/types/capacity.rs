//! A server's sizes and load, for the status and its warnings. No join, leave or bootstrap decision uses them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The downtime that a member should survive without needing an SST. BOSH recreates a VM in less. Also the window over
/// which the write rate is measured.
pub const TARGET_IST_WINDOW: Duration = Duration::from_mins(30);

/// A member's durability setting, sizes and write load. A field is `None` until it has been measured.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Capacity {
    /// Whether commits are flushed before they are acknowledged, according to the current
    /// `innodb_flush_log_at_trx_commit` and `sync_binlog`.
    pub flushes_log_at_commit: Option<bool>,
    pub gcache_bytes: Option<u64>,
    pub sizes: Option<ServerSizes>,
    pub write_rate: Option<WriteRate>,
    /// Share of the last two minutes for which the cluster waited for this member's appliers.
    pub throttled_percent: u8,
}

impl Capacity {
    /// Returns the seconds of writes that the gcache holds, if that is less than `absence`.
    pub fn ist_window_shorter_than(&self, absence: Duration) -> Option<u64> {
        /// Right after a start, the rate is that of the member's own IST.
        const MIN_MEASURED_SECS: u64 = 60;
        let gcache_bytes = self.gcache_bytes?;
        let rate = self.write_rate.filter(|rate| rate.window_secs >= MIN_MEASURED_SECS || rate.bytes > gcache_bytes)?;
        rate.secs_to_fill_gcache(gcache_bytes).filter(|secs| *secs < absence.as_secs())
    }
}

/// The settings of a running server whose defaults follow the VM's memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerSizes {
    pub buffer_pool_bytes: u64,
    pub redo_log_bytes: u64,
    pub max_connections: u64,
    pub table_open_cache: u64,
    pub table_definition_cache: u64,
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

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn short_ist_window_is_reported_once_the_rate_is_reliable() {
        let rows = [
            (100, 60, Some(600), "a minute of measurements"),
            (100, 180, None, "the gcache just lasts"),
            (1000, 59, None, "perhaps the member's own IST"),
            (2000, 10, Some(5), "the writes have already overrun the gcache"),
        ];
        check_all_rows(rows, |(bytes, window_secs, expected, case)| {
            let write_rate = Some(WriteRate { bytes, window_secs });
            let capacity = Capacity { gcache_bytes: Some(1000), write_rate, ..Capacity::default() };
            assert_eq!(capacity.ist_window_shorter_than(TARGET_IST_WINDOW), expected, "{case}");
        });
    }
}
