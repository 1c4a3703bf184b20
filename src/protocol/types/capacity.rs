//! What a member has in store for the next failure. Its agent measures that; no decision of a member rests on it.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

/// A member should be able to be away for so long without an SST: BOSH recreates a VM in less. Writes are counted over
/// the same time.
pub const TARGET_IST_WINDOW: Duration = Duration::from_secs(30 * 60);

/// Each is none while it is not known.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Capacity {
    /// Whether a commit is on disk before it is acknowledged, by `innodb_flush_log_at_trx_commit` as it is now.
    pub flushes_log_at_commit: Option<bool>,
    /// The size of the cache from which an IST is given.
    pub gcache_bytes: Option<u64>,
    /// What went into that cache lately.
    pub write_rate: Option<WriteRate>,
    /// The size of a full copy.
    pub datadir_bytes: Option<u64>,
}

/// Write-sets of all members, as one member has counted them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteRate {
    /// So many bytes.
    pub bytes: u64,
    /// Within so many seconds.
    pub window_secs: u64,
}

impl WriteRate {
    /// Whether it was counted for long enough to tell of hours.
    pub fn has_full_window(self) -> bool {
        self.window_secs >= TARGET_IST_WINDOW.as_secs() * 5 / 6
    }

    /// For how many seconds a cache of this size lasts at that pace; none where nothing was written.
    pub fn secs_to_fill_gcache(self, gcache_bytes: u64) -> Option<u64> {
        gcache_bytes.saturating_mul(self.window_secs).checked_div(self.bytes)
    }
}

/// Readings of the server's count of bytes, over the last [`TARGET_IST_WINDOW`].
#[derive(Debug, Default)]
pub struct WriteRateMeter(VecDeque<(Instant, u64)>);

impl WriteRateMeter {
    /// Takes one more. A count that fell began anew (a restart, `FLUSH STATUS`), and so does the measuring.
    pub fn record_sample(&mut self, now: Instant, total_bytes: u64) -> Option<WriteRate> {
        self.0.retain(|(at, _)| now.duration_since(*at) <= TARGET_IST_WINDOW);
        if self.0.back().is_some_and(|(_, last)| *last > total_bytes) {
            self.0.clear();
        }
        self.0.push_back((now, total_bytes));
        let (window_start, first) = self.0.front()?;
        Some(WriteRate { bytes: total_bytes - first, window_secs: now.duration_since(*window_start).as_secs() })
            .filter(|w| w.window_secs > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::instant_at_secs;

    #[test]
    fn write_rate_is_measured_over_half_an_hour() {
        let mut meter = WriteRateMeter::default();
        for (at, count, expected, case) in [
            (0, 100, None, "one reading tells no pace"),
            (10, 150, Some((50, 10)), "two do"),
            (1800, 900, Some((800, 1800)), "half an hour"),
            (1801, 900, Some((750, 1791)), "what is older is forgotten"),
            (1810, 200, None, "the count began anew"),
            (1820, 200, Some((0, 10)), "nothing was written"),
        ] {
            assert_eq!(
                meter.record_sample(instant_at_secs(at), count).map(|w| (w.bytes, w.window_secs)),
                expected,
                "{case}"
            );
        }
    }
}
