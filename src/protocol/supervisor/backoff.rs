//! Retry delays for restarts, position recovery and automatic bootstraps.

use std::path::Path;
use std::time::{Duration, Instant};

use super::running::startup_watchdog::RestartReason;
use crate::rules::start_decision::StartDecision;

/// Delay before retrying after a local failure, such as a failed disk write or process start.
pub(super) const LOCAL_FAILURE_RETRY_DELAY: Duration = Duration::from_secs(30);

/// Delays the next start of `mariadbd` after repeated crashes or aborted starts.
#[derive(Debug)]
pub(super) struct RestartBackoff {
    /// Number of consecutive starts that did not reach Synced.
    failed_starts: u32,
    /// The reason why the last start was aborted; `None` if `mariadbd` crashed.
    abort_reason: Option<RestartReason>,
    started_at: Instant,
}

impl RestartBackoff {
    /// Creates the backoff for a supervisor that starts after this many consecutive crashes. It counts from `now`, not
    /// from the crash, because monit restarts immediately and wall clocks can jump.
    pub(super) fn after_crashes(crashes: u32, now: Instant) -> RestartBackoff {
        RestartBackoff { failed_starts: crashes, abort_reason: None, started_at: now }
    }

    pub(super) fn on_start_aborted(&mut self, reason: RestartReason, now: Instant) {
        let earlier_aborts = if self.abort_reason.is_some() { self.failed_starts } else { 0 };
        let failed_starts = earlier_aborts.saturating_add(1);
        *self = RestartBackoff { failed_starts, abort_reason: Some(reason), started_at: now };
    }

    pub(super) fn on_synced(&mut self) {
        self.failed_starts = 0;
    }

    pub(super) fn is_active(&self, now: Instant) -> bool {
        now < self.started_at + restart_backoff(self.failed_starts)
    }

    /// Returns the status message that explains why `decision` is delayed.
    pub(super) fn describe_wait(&self, decision: &StartDecision, error_log: &Path) -> String {
        let reason = match (&self.abort_reason, self.failed_starts) {
            (Some(reason), times) => format!("{times} starts in a row were aborted, the last because {reason}"),
            (None, times) => {
                format!("mariadbd crashed {times} times in a row before reaching Synced, see {}", error_log.display())
            }
        };
        format!("wait {:?}: {reason}; then {decision}", restart_backoff(self.failed_starts))
    }
}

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
