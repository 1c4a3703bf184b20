//! The retention rule for full backups.

use std::time::Duration;

use galera::timestamp::Timestamp;

use crate::repository::manifest::StoredBackup;

/// Returns whether `time` is so far ahead of `now` that one of the two clocks must be wrong.
pub fn is_in_future(time: Timestamp, now: Timestamp) -> bool {
    const MAX_CLOCK_SKEW: Duration = Duration::from_secs(300);
    time.saturating_sub(MAX_CLOCK_SKEW) > now
}

/// Returns the backups that retention may delete: those that have at least `keep` newer backups not known to be
/// corrupt, one of which is old enough to cover `keep_for`. `backups` must be sorted oldest first.
///
/// The newest backup and the newest verified backup of each state UUID are always kept. After the loss of all disks the
/// members bootstrap an empty cluster, whose backups must not displace the last backups of the real data.
pub fn expired_backups(
    backups: &[StoredBackup],
    keep: usize,
    keep_for: Duration,
    now: Timestamp,
) -> Vec<&StoredBackup> {
    let is_expired = |(index, backup): &(usize, &StoredBackup)| {
        let newer = || backups.iter().skip(index + 1).filter(|newer| !newer.is_corrupt());
        let replaces = |newer: &StoredBackup| {
            newer.manifest.position.state_uuid() == backup.manifest.position.state_uuid()
                && (backup.verified_restore_secs().is_none() || newer.verified_restore_secs().is_some())
        };
        let is_old = |backup: &StoredBackup| backup.manifest.finished_at <= now.saturating_sub(keep_for);
        newer().count() >= keep && is_old(backup) && newer().any(is_old) && newer().any(replaces)
    };
    backups.iter().enumerate().filter(is_expired).map(|(_, backup)| backup).collect()
}

/// Estimates the size of a new backup.
///
/// Assumes that data compresses as in the previous backup, and any additional data to half its size. Adds 10%.
pub fn estimate_stored_bytes(previous: Option<&StoredBackup>, data_bytes: u64) -> u64 {
    let (known, stored) = previous.map_or((0, 0), |backup| (backup.manifest.data_bytes, backup.manifest.stored_bytes));
    let bytes = match data_bytes.checked_sub(known) {
        Some(added) => stored.saturating_add(added / 2),
        None => (stored as f64 * data_bytes as f64 / known as f64) as u64,
    };
    bytes.saturating_add(bytes / 10)
}
