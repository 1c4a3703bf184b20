//! What a member has in store for the next failure. Its agent measures that; no decision of a member rests on it.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

/// A member should be able to be away for so long without an SST: BOSH recreates a VM in less. Writes are counted over
/// the same time.
pub const ABSENCE: Duration = Duration::from_secs(30 * 60);

/// Each is none while it is not known.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reserves {
    /// Whether a commit is on disk before it is acknowledged, by `innodb_flush_log_at_trx_commit` as it is now.
    pub syncs_commits: Option<bool>,
    /// The size of the cache from which an IST is given.
    pub gcache_bytes: Option<u64>,
    /// What went into that cache lately.
    pub written: Option<Written>,
    /// The size of a full copy.
    pub data_bytes: Option<u64>,
}

/// Write-sets of all members, as one member has counted them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// So many bytes.
    pub bytes: u64,
    /// Within so many seconds.
    pub seconds: u64,
}

impl Written {
    /// Whether it was counted for long enough to tell of hours.
    pub fn is_steady(self) -> bool {
        self.seconds >= ABSENCE.as_secs() * 5 / 6
    }

    /// For how many seconds a cache of this size lasts at that pace; none where nothing was written.
    pub fn fills(self, gcache_bytes: u64) -> Option<u64> {
        gcache_bytes.saturating_mul(self.seconds).checked_div(self.bytes)
    }
}

/// Readings of the server's count of bytes, over the last [`ABSENCE`].
#[derive(Debug, Default)]
pub struct Meter(VecDeque<(Instant, u64)>);

impl Meter {
    /// Takes one more. A count that fell began anew (a restart, `FLUSH STATUS`), and so does the measuring.
    pub fn read(&mut self, now: Instant, count: u64) -> Option<Written> {
        self.0.retain(|(at, _)| now.duration_since(*at) <= ABSENCE);
        if self.0.back().is_some_and(|(_, last)| *last > count) {
            self.0.clear();
        }
        self.0.push_back((now, count));
        let (since, first) = self.0.front()?;
        Some(Written { bytes: count - first, seconds: now.duration_since(*since).as_secs() }).filter(|w| w.seconds > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::second;

    #[test]
    fn writes_are_counted_over_half_an_hour() {
        let mut meter = Meter::default();
        for (at, count, expected, why) in [
            (0, 100, None, "one reading tells no pace"),
            (10, 150, Some((50, 10)), "two do"),
            (1800, 900, Some((800, 1800)), "half an hour"),
            (1801, 900, Some((750, 1791)), "what is older is forgotten"),
            (1810, 200, None, "the count began anew"),
            (1820, 200, Some((0, 10)), "nothing was written"),
        ] {
            assert_eq!(meter.read(second(at), count).map(|w| (w.bytes, w.seconds)), expected, "{why}");
        }
    }
}
