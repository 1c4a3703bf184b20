//! Measurements for forecasting the cost of a member's next failure, such as whether IST will be possible. The agent
//! collects them for diagnostics only; no join, leave or bootstrap decision uses them.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

/// The downtime that a member should survive without needing an SST. BOSH recreates a VM in less. Also the window over
/// which the write rate is measured.
pub const TARGET_IST_WINDOW: Duration = Duration::from_secs(30 * 60);

/// A member's durability setting, gcache size, write rate and data size. Each field is `None` until it has been
/// measured.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ForecastMeasurements {
    /// Whether commits are flushed before they are acknowledged, according to the current
    /// `innodb_flush_log_at_trx_commit`.
    pub flushes_log_at_commit: Option<bool>,
    pub gcache_bytes: Option<u64>,
    pub write_rate: Option<WriteRate>,
    /// Size of the data directory, which is the amount that an SST must transfer.
    pub datadir_bytes: Option<u64>,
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

/// Computes the write rate from samples of the server's write set byte counters over the last [`TARGET_IST_WINDOW`].
#[derive(Debug, Default)]
pub struct WriteRateMeter(VecDeque<(Instant, u64)>);

impl WriteRateMeter {
    /// Adds a sample and returns the current rate, or `None` until the samples span a second. A lower count than before
    /// (after a restart or `FLUSH STATUS`) restarts the measurement.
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
            (0, 100, None, "one sample gives no rate"),
            (10, 150, Some((50, 10)), "two samples give a rate"),
            (1800, 900, Some((800, 1800)), "half an hour"),
            (1801, 900, Some((750, 1791)), "older samples are dropped"),
            (1810, 200, None, "the counter was reset"),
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
