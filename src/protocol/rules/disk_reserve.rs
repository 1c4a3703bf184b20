//! The reserve: a file on the persistent disk that the supervisor deletes when the disk fills.
//!
//! Without free space MariaDB can neither purge binary logs nor shut down, and a failed write can make the member
//! inconsistent. A member that has released its reserve counts as full, and the [stall rule](super::stall) keeps
//! further writes away from it.

/// Free space below which the next large write fails or blocks.
pub const MIN_FREE_BYTES: u64 = 32 << 20;

/// Returns the size of the reserve for a file system of `total_bytes`.
pub fn reserve_bytes(total_bytes: u64) -> u64 {
    (total_bytes / 50).clamp(MIN_FREE_BYTES, 4 << 30)
}

/// Returns whether the disk has room for the reserve, which `is_allocated` or not. A released reserve comes back only
/// once there is more space than when it was released.
pub fn has_room_for_reserve(is_allocated: bool, free_bytes: u64, total_bytes: u64) -> bool {
    let reserve = reserve_bytes(total_bytes);
    let margin = MIN_FREE_BYTES.max(reserve / 4);
    free_bytes >= if is_allocated { margin } else { reserve + 2 * margin }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn releasing_the_reserve_does_not_make_room_for_it() {
        let rows = [(true, 500, true), (true, 499, false), (false, 2499, false), (false, 3000, true)];
        check_all_rows(rows, |(is_allocated, free_mib, expected): (_, u64, _)| {
            assert_eq!(has_room_for_reserve(is_allocated, free_mib << 20, 100_000 << 20), expected);
        });
    }
}
