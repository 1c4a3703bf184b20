//! Measures the rate at which write sets fill the gcache.

use std::collections::VecDeque;
use std::time::Instant;

use protocol::types::capacity::{TARGET_IST_WINDOW, WriteRate};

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
    use protocol::fixtures::instant_at_secs;

    use super::*;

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
