//! How long does a member wait before it tries again what led nowhere? Longer each time, and never for ever.

use std::time::Duration;

/// How long a member waits before it starts `mariadbd` by itself, which died so often in a row without ever
/// being Synced. monit restarts without any limit; a server that cannot live costs the others a donor each time.
pub fn back_off(deaths_in_a_row: u32) -> Duration {
    const FREE: u32 = 2;
    match deaths_in_a_row.checked_sub(FREE + 1) {
        None => Duration::ZERO,
        Some(more) => Duration::from_secs((10 << more.min(5)).min(300)),
    }
}

/// Before a position that could not be found so often in a row is looked for once more. Most of what prevents it is
/// over within seconds (a full disk, a kill), and meanwhile a page may tell how to go on without this member.
pub fn position_again(unfound: u32) -> Duration {
    Duration::from_secs(2 << unfound.min(4)).min(Duration::from_secs(30))
}

/// Before a recovery of the cluster that did not come about is tried again, where it has ended in the same way so often
/// since: each attempt holds all members. Where a hook of the operator prevented it, whoever wrote that wants to look
/// first.
pub fn recovery_again(alike: u32, vetoed: bool) -> Duration {
    let longest = Duration::from_secs(60);
    if vetoed { longest } else { Duration::from_secs(5 << alike.min(4)).min(longest) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_cannot_live_is_tried_more_and_more_rarely() {
        let seconds: Vec<u64> = (0..9).chain([99]).map(|deaths| back_off(deaths).as_secs()).collect();
        assert_eq!(seconds, [0, 0, 0, 10, 20, 40, 80, 160, 300, 300]);
    }

    #[test]
    fn s3_a_position_that_was_not_found_is_looked_for_again_soon_and_then_more_rarely() {
        let pauses: Vec<u64> = [1, 2, 3, 4, 99].into_iter().map(|n| position_again(n).as_secs()).collect();
        assert_eq!(pauses, [4, 8, 16, 30, 30]);
    }

    #[test]
    // B10: each attempt holds every member, and writes that into every journal.
    fn b10_what_fails_in_the_same_way_is_tried_more_and_more_rarely() {
        let seconds = |alike, vetoed| recovery_again(alike, vetoed).as_secs();
        assert_eq!([0, 1, 2, 3, 4, 99].map(|alike| seconds(alike, false)), [5, 10, 20, 40, 60, 60]);
        assert_eq!(seconds(0, true), 60);
    }
}
