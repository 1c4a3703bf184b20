//! For how long a member may be away and still get an IST, and how long an SST takes.

use protocol::types::capacity::WriteRate;
use protocol::types::journal_stats::SstMeasurement;

use super::baseline::ForecastBaseline;

/// Bytes a second: mariabackup over 500 Mbit/s (`docs/measured.md`).
pub const SST_BYTES_PER_SEC: u64 = 50 << 20;
/// Seconds, whatever the size: the donor's script sleeps for ten, and the server starts.
const SST_OVERHEAD_SECS: u64 = 15;
/// A smaller copy is mostly that, and tells no pace.
const MIN_SST_SAMPLE_BYTES: u64 = 1 << 30;

/// What that is told by. Each is none while no member has measured it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateTransferEstimate {
    /// The smallest gcache: any member may be the only donor.
    pub gcache_bytes: Option<u64>,
    /// By the member that has counted for the longest time: all get the same write-sets.
    pub write_volume: Option<WriteRate>,
    /// The largest copy.
    pub data_bytes: Option<u64>,
    /// The last SST that any member received.
    pub last_sst: Option<SstMeasurement>,
    /// Seconds for which a member was away, at most, within the last 30 days.
    pub longest_downtime_secs: Option<u64>,
}

impl StateTransferEstimate {
    pub(super) fn from_baseline(baseline: &ForecastBaseline) -> StateTransferEstimate {
        let capacities = || baseline.voting_members().map(|o| &o.capacity);
        StateTransferEstimate {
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

    /// The IST window; none also where nothing is written.
    pub fn ist_window_secs(&self) -> Option<u64> {
        self.write_volume?.secs_to_fill_gcache(self.gcache_bytes?)
    }

    /// About how long an SST takes.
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
