//! Estimates the duration of a restore from the verifications of any backups.

use std::fmt;

use protocol::format::format_approx_duration;

use crate::repository::manifest::StoredBackup;

/// The time of a shorter step is mostly that of starting and stopping a server, and cannot be extrapolated.
const MIN_EXTRAPOLATED_SECS: u64 = 10;

/// The estimated seconds of each step in the staging directory; `None` if no verification has measured it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestoreDuration {
    pub unpack_secs: Option<u64>,
    pub replay_secs: Option<u64>,
}

impl RestoreDuration {
    /// Estimates a restore of `backup` that replays `transactions`. `backups` must be sorted oldest first.
    pub fn estimate(backups: &[StoredBackup], backup: &StoredBackup, transactions: u64) -> RestoreDuration {
        let unpack_secs = std::iter::once(backup).chain(backups.iter().rev()).find_map(|verified| {
            scale(verified.verified_restore_secs()?, verified.manifest.data_bytes, backup.manifest.data_bytes)
        });
        let longest =
            backups.iter().filter_map(|stored| stored.replay()?.timing).max_by_key(|timing| timing.transactions);
        let replay_secs = match transactions {
            0 => Some(0),
            _ => longest.and_then(|timing| scale(timing.secs, timing.transactions, transactions)),
        };
        RestoreDuration { unpack_secs, replay_secs }
    }
}

/// Returns the seconds for the amount `wanted`, given that `measured` took `secs`.
fn scale(secs: u64, measured: u64, wanted: u64) -> Option<u64> {
    let is_reliable = secs >= MIN_EXTRAPOLATED_SECS || wanted <= measured.saturating_mul(2);
    Some(secs.saturating_mul(wanted).checked_div(measured).filter(|_| is_reliable)?.max(1))
}

impl fmt::Display for RestoreDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(unpack_secs) = self.unpack_secs else { return f.write_str("The duration has not been measured.") };
        let total = unpack_secs.saturating_add(self.replay_secs.unwrap_or_default());
        write!(f, "At the speed of past verifications, this takes about {}", format_approx_duration(total))?;
        match self.replay_secs {
            Some(0) => f.write_str("."),
            Some(secs) => write!(f, ", including {} for the binlogs.", format_approx_duration(secs)),
            None => f.write_str(", plus the replay of the binlogs, which has not been measured."),
        }
    }
}
