//! Estimates how long a member can be down and still rejoin by IST, and how long an SST takes.

use protocol::types::gcache_and_write_rate::WriteRate;
use protocol::types::journal_stats::SstMeasurement;

use super::baseline::ForecastBaseline;

/// Assumed SST throughput, measured with mariabackup over a 500 Mbit/s link (`docs/src/explanation/performance.md`).
pub const SST_BYTES_PER_SEC: u64 = 50 << 20;
/// Fixed cost of an SST of any size: the donor's script sleeps for ten seconds, and the server has to start.
const SST_OVERHEAD_SECS: u64 = 15;
/// Smallest SST from which throughput is derived. The duration of a smaller one is mostly fixed overhead.
const MIN_SST_SAMPLE_BYTES: u64 = 1 << 30;

/// Measurements from which the IST window and SST duration are estimated. A field is `None` until a member reports it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateTransferMeasurements {
    /// Size of the smallest gcache, because any member may be the only available donor.
    pub gcache_bytes: Option<u64>,
    /// Write volume from the member with the longest measurement window. All members receive the same write-sets.
    pub write_volume: Option<WriteRate>,
    /// Size of the largest data directory.
    pub data_bytes: Option<u64>,
    /// The most recent SST that any member received.
    pub last_sst: Option<SstMeasurement>,
    /// Longest outage of any member within the last 30 days.
    pub longest_downtime_secs: Option<u64>,
}

impl StateTransferMeasurements {
    pub(super) fn from_baseline(baseline: &ForecastBaseline) -> StateTransferMeasurements {
        let capacities = || baseline.voting_members().map(|o| &o.capacity);
        StateTransferMeasurements {
            gcache_bytes: capacities().filter_map(|sample| sample.gcache_bytes).min(),
            write_volume: capacities().filter_map(|sample| sample.write_rate).max_by_key(|sample| sample.window_secs),
            data_bytes: capacities().filter_map(|sample| sample.datadir_bytes).max(),
            last_sst: baseline.voting_members().filter_map(|o| o.journal_stats.last_sst).max_by_key(|sample| sample.at),
            longest_downtime_secs: baseline
                .voting_members()
                .filter_map(|o| o.journal_stats.longest_peer_absence_secs)
                .max(),
        }
    }

    /// Returns how long a member can be down and still rejoin by IST. `None` if not measured or if there are no writes.
    pub fn ist_window_secs(&self) -> Option<u64> {
        self.write_volume?.secs_to_fill_gcache(self.gcache_bytes?)
    }

    /// Estimates the duration of an SST from the data size and the last measured SST. `None` if the size is unknown.
    pub fn sst_duration_secs(&self) -> Option<u64> {
        let bytes = self.data_bytes?;
        Some(match self.last_sst {
            None => SST_OVERHEAD_SECS + bytes / SST_BYTES_PER_SEC,
            Some(last) if last.bytes < MIN_SST_SAMPLE_BYTES => {
                last.seconds.saturating_add(bytes.saturating_sub(last.bytes) / SST_BYTES_PER_SEC)
            }
            Some(last) => {
                let overhead_secs = SST_OVERHEAD_SECS.min(last.seconds / 2);
                overhead_secs + (last.seconds - overhead_secs).saturating_mul(bytes) / last.bytes
            }
        })
    }
}
