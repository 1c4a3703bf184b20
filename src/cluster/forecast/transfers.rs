//! For how long a member may be away and still get an IST, and how long an SST takes.

use super::today::Today;
use crate::cluster::past::Sst;
use crate::cluster::reserves::Written;

/// Bytes a second: mariabackup over 500 Mbit/s (`docs/measured.md`).
pub const SST_PACE: u64 = 50 << 20;
/// Seconds, whatever the size: the donor's script sleeps for ten, and the server starts.
const SST_BESIDES: u64 = 15;
/// A smaller copy is mostly that, and tells no pace.
const TELLS_PACE: u64 = 1 << 30;

/// What that is told by. Each is none while no member has measured it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfers {
    /// The smallest gcache: any member may be the only donor.
    pub gcache_bytes: Option<u64>,
    /// By the member that has counted for the longest time: all get the same write-sets.
    pub written: Option<Written>,
    /// The largest copy.
    pub data_bytes: Option<u64>,
    /// The last SST that any member received.
    pub last_sst: Option<Sst>,
    /// Seconds for which a member was away, at most, within the last 30 days.
    pub longest_absence: Option<u64>,
}

impl Transfers {
    pub(super) fn of(today: &Today) -> Transfers {
        let all = || today.serving().map(|o| &o.reserves);
        Transfers {
            gcache_bytes: all().filter_map(|it| it.gcache_bytes).min(),
            written: all().filter_map(|it| it.written).max_by_key(|it| it.seconds),
            data_bytes: all().filter_map(|it| it.data_bytes).max(),
            last_sst: today.serving().filter_map(|o| o.past.last_sst).max_by_key(|it| it.at),
            longest_absence: today.serving().filter_map(|o| o.past.longest_absence).max(),
        }
    }

    /// The IST window; none also where nothing is written.
    pub fn ist_seconds(&self) -> Option<u64> {
        self.written?.fills(self.gcache_bytes?)
    }

    /// About how long an SST takes.
    pub fn sst_seconds(&self) -> Option<u64> {
        let bytes = self.data_bytes?;
        Some(match self.last_sst {
            None => SST_BESIDES + bytes / SST_PACE,
            Some(last) if last.bytes < TELLS_PACE => {
                last.seconds.saturating_add(bytes.saturating_sub(last.bytes) / SST_PACE)
            }
            Some(last) => {
                let besides = SST_BESIDES.min(last.seconds / 2);
                besides + (last.seconds - besides).saturating_mul(bytes) / last.bytes
            }
        })
    }
}
