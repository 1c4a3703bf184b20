//! How long does a member wait before it tries again what led nowhere? Longer each time, and never for ever.

use std::time::Duration;

/// How long a member waits before it starts `mariadbd` by itself, which died so often in a row without ever
/// being Synced. monit restarts without any limit; a server that cannot live costs the others a donor each time.
pub fn restart_backoff(consecutive_crashes: u32) -> Duration {
    const CRASHES_WITHOUT_BACKOFF: u32 = 2;
    match consecutive_crashes.checked_sub(CRASHES_WITHOUT_BACKOFF + 1) {
        None => Duration::ZERO,
        Some(exponent) => Duration::from_secs((10 << exponent.min(5)).min(300)),
    }
}

/// Before a position that could not be found so often in a row is looked for once more. Most of what prevents it is
/// over within seconds (a full disk, a kill), and meanwhile a page may tell how to go on without this member.
pub fn position_recovery_backoff(consecutive_failures: u32) -> Duration {
    Duration::from_secs(2 << consecutive_failures.min(4)).min(Duration::from_secs(30))
}

/// Before a recovery of the cluster that did not come about is tried again, where it has ended in the same way so often
/// since: each attempt holds all members. Where a hook of the operator prevented it, whoever wrote that wants to look
/// first.
pub fn bootstrap_retry_backoff(identical_failures: u32, vetoed: bool) -> Duration {
    let max_backoff = Duration::from_secs(60);
    if vetoed { max_backoff } else { Duration::from_secs(5 << identical_failures.min(4)).min(max_backoff) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_backoff_grows_with_consecutive_crashes() {
        let seconds: Vec<u64> = (0..9).chain([99]).map(|crashes| restart_backoff(crashes).as_secs()).collect();
        assert_eq!(seconds, [0, 0, 0, 10, 20, 40, 80, 160, 300, 300]);
    }

    // Covers: S3
    #[test]
    fn position_recovery_backoff_starts_short_and_grows() {
        let pauses: Vec<u64> = [1, 2, 3, 4, 99].into_iter().map(|n| position_recovery_backoff(n).as_secs()).collect();
        assert_eq!(pauses, [4, 8, 16, 30, 30]);
    }

    #[test]
    // B10: each attempt holds every member, and writes that into every journal.
    // Covers: B10
    fn bootstrap_retry_backoff_grows_with_identical_failures() {
        let seconds = |identical_failures, vetoed| bootstrap_retry_backoff(identical_failures, vetoed).as_secs();
        assert_eq!(
            [0, 1, 2, 3, 4, 99].map(|identical_failures| seconds(identical_failures, false)),
            [5, 10, 20, 40, 60, 60]
        );
        assert_eq!(seconds(0, true), 60);
    }
}
