//! The reserve: a file on the persistent disk that the supervisor deletes when the disk fills.
//!
//! Without free space MariaDB can neither purge binary logs nor shut down, and a failed write can make the member
//! inconsistent. A member that has released its reserve counts as full, and the [stall rule](super::stall) keeps
//! further writes away from it.

use crate::types::observation::HostStatus;

/// Size of the files to which Galera spills a write set of more than 4 MiB (`gu::Allocator`), in the data directory.
const SPILL_FILE_BYTES: u64 = 64 << 20;
/// The smallest amount of space that is worth reserving or freeing.
const MIN_RESERVE_BYTES: u64 = 32 << 20;

/// Free space below which the next large write fails or blocks.
///
/// A write set spills its keys and its rows to separate files. If the one for the rows does not fit, the commit
/// fails. Without `02-incomplete-write-set.patch`, MariaDB commits the transaction but replicates only a part of it.
pub const MIN_FREE_BYTES: u64 = 2 * SPILL_FILE_BYTES + MIN_RESERVE_BYTES;

/// Returns the size of the reserve for a file system of `total_bytes`.
pub fn reserve_bytes(total_bytes: u64) -> u64 {
    (total_bytes / 50).clamp(MIN_RESERVE_BYTES, 4 << 30)
}

/// Returns whether the disk has room for the reserve, which `is_allocated` or not. A released reserve comes back only
/// once there is more space than when it was released.
pub fn has_room_for_reserve(is_allocated: bool, free_bytes: u64, total_bytes: u64) -> bool {
    let reserve = reserve_bytes(total_bytes);
    let (margin, hysteresis) = (MIN_FREE_BYTES.max(reserve / 4), MIN_RESERVE_BYTES.max(reserve / 4));
    free_bytes >= if is_allocated { margin } else { reserve + margin + hysteresis }
}

/// Returns whether a restart of the server would free enough of a full disk to allocate the reserve again.
pub fn would_restart_make_room(host: &HostStatus) -> bool {
    let freed = host.disk_usage.map_or(0, |usage| usage.bytes_freed_by_restart());
    let has_room = |(free, total): (u64, u64)| has_room_for_reserve(false, free.saturating_add(freed), total);
    freed >= MIN_RESERVE_BYTES && host.free_bytes.zip(host.total_bytes).is_some_and(has_room)
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::types::disk_usage::DiskUsage;

    #[test]
    fn restart_helps_only_if_temporary_tables_fill_the_disk() {
        check_all_rows(
            [(40, 3000, false), (500, 2000, false), (1500, 2000, true)],
            |(ibtmp1, free, expected): (u64, u64, _)| {
                let host = HostStatus {
                    free_bytes: Some(free << 20),
                    total_bytes: Some(100_000 << 20),
                    disk_usage: Some(DiskUsage { temporary_table_bytes: ibtmp1 << 20, ..DiskUsage::default() }),
                    ..HostStatus::default()
                };
                assert_eq!(would_restart_make_room(&host), expected);
            },
        );
    }

    #[test]
    fn releasing_the_reserve_does_not_make_room_for_it() {
        let large = [(true, 500, true), (true, 499, false), (false, 2999, false), (false, 3000, true)];
        let small = [(true, 160, true), (true, 159, false), (false, 223, false), (false, 224, true)];
        for (total_mib, rows) in [(100_000_u64, large), (1000, small)] {
            check_all_rows(rows, |(is_allocated, free_mib, expected): (_, u64, _)| {
                assert_eq!(has_room_for_reserve(is_allocated, free_mib << 20, total_mib << 20), expected);
            });
        }
    }
}
