//! Decides how long a stop waits for a joiner to leave its group gracefully.
//!
//! A joiner has a vote from the moment it enters the view, but it blocks SIGTERM until it opens SQL. After SIGKILL,
//! Galera counts it as failed: writes pause for `evs.suspect_timeout`, and a single remaining member loses quorum.
//!
//! If its SST script fails, a joiner leaves the group gracefully and aborts (`request_state_transfer` in
//! `galera/src/replicator_str.cpp`). The supervisor therefore kills the script and waits. That has no effect until a
//! donor is assigned. Once the script has finished, the supervisor has to wait for SQL to open and send SIGTERM.

use std::time::Duration;

/// Time allowed for Galera to leave the group after the SST script was killed. It normally takes milliseconds.
const TRANSFER_ABORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns whether the other members of a primary view lose quorum if one member fails. `view_size` includes
/// arbitrators.
pub fn is_every_vote_needed(view_size: usize) -> bool {
    view_size == 2
}

/// Returns how long to delay SIGKILL for a `mariadbd` that has not opened SQL. `view_size` is the size of its primary
/// view, or 0 if it is in none. `stop_timeout` is the time allowed for the whole stop.
pub fn joiner_leave_timeout(view_size: usize, sst_script_killed: bool, stop_timeout: Duration) -> Duration {
    if is_every_vote_needed(view_size) {
        stop_timeout
    } else if view_size > 1 && sst_script_killed {
        stop_timeout.min(TRANSFER_ABORT_TIMEOUT)
    } else {
        Duration::ZERO
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn sigkill_waits_longest_for_a_joiner_whose_vote_is_needed() {
        let rows = [
            (0, true, 0, "in no primary view"),
            (1, true, 0, "alone"),
            (2, true, 240, "the donor would lose quorum"),
            (2, false, 240, "the transfer is over, and InnoDB is starting"),
            (3, true, 10, "the others keep quorum, but writes would pause"),
            (3, false, 0, "there is no transfer to abort"),
        ];
        check_all_rows(rows, |(view_size, sst_script_killed, seconds, case)| {
            let timeout = joiner_leave_timeout(view_size, sst_script_killed, Duration::from_secs(240));
            assert_eq!(timeout.as_secs(), seconds, "{case}");
        });
    }
}
