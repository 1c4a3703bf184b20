//! Retry delays for restarts, position recovery and automatic bootstraps. All grow exponentially up to a limit.

use std::time::Duration;

/// Returns the delay before restarting a `mariadbd` that crashed `consecutive_crashes` times without reaching Synced.
/// monit restarts without limit, and each attempt ties up a donor.
pub fn restart_backoff(consecutive_crashes: u32) -> Duration {
    const CRASHES_WITHOUT_BACKOFF: u32 = 2;
    match consecutive_crashes.checked_sub(CRASHES_WITHOUT_BACKOFF + 1) {
        None => Duration::ZERO,
        Some(exponent) => Duration::from_secs((10 << exponent.min(5)).min(300)),
    }
}

/// Returns the delay before retrying a failed position recovery. It starts short: most causes (a full disk, a kill)
/// clear within seconds, and until then the diagnosis may advise continuing without this member.
pub fn position_recovery_backoff(consecutive_failures: u32) -> Duration {
    Duration::from_secs(2 << consecutive_failures.min(4)).min(Duration::from_secs(30))
}

/// Returns the delay before retrying an automatic bootstrap. It grows with identical failures, because each attempt
/// fences all members. A veto from an operator's hook gets the maximum, so that the operator has time to investigate.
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

    // Each attempt fences every member and adds entries to every journal.
    // Covers: B10
    #[test]
    fn bootstrap_retry_backoff_grows_with_identical_failures() {
        let seconds = |identical_failures, vetoed| bootstrap_retry_backoff(identical_failures, vetoed).as_secs();
        assert_eq!(
            [0, 1, 2, 3, 4, 99].map(|identical_failures| seconds(identical_failures, false)),
            [5, 10, 20, 40, 60, 60]
        );
        assert_eq!(seconds(0, true), 60);
    }
}
