//! Paces the automatic bootstraps that a member coordinates: one at a time, with a growing delay while they fail in the
//! same way.

use std::time::Instant;

use super::backoff::bootstrap_retry_backoff;

/// Tracks the automatic bootstrap attempts that this member has coordinated during the current outage.
#[derive(Debug, Clone, Default)]
pub struct AutoBootstrapAttempts {
    in_progress: bool,
    last_failure: Option<FailedBootstrapAttempt>,
}

#[derive(Debug, Clone)]
struct FailedBootstrapAttempt {
    reason: String,
    /// Number of consecutive repeats of this failure; 0 for its first occurrence.
    repeat_count: u32,
    retry_at: Instant,
}

impl AutoBootstrapAttempts {
    /// Marks an attempt as started and returns `true`, unless one is running or the retry delay has not passed.
    pub fn try_start(&mut self, now: Instant) -> bool {
        let can_start = !self.in_progress && self.last_failure.as_ref().is_none_or(|failed| now >= failed.retry_at);
        self.in_progress |= can_start;
        can_start
    }

    /// Records the end of an attempt; `failure` is `None` on success. Returns whether to log the result, which is
    /// `false` for a repeat of the previous failure.
    pub fn record_result(&mut self, failure: Option<&str>, vetoed: bool, now: Instant) -> bool {
        let same = self.last_failure.take().filter(|previous| Some(previous.reason.as_str()) == failure);
        let repeat_count = same.map_or(0, |previous| previous.repeat_count.saturating_add(1));
        let last_failure = failure.map(|reason| FailedBootstrapAttempt {
            reason: reason.into(),
            repeat_count,
            retry_at: now + bootstrap_retry_backoff(repeat_count, vetoed),
        });
        *self = AutoBootstrapAttempts { in_progress: false, last_failure };
        repeat_count == 0
    }

    pub fn last_attempt_failed(&self) -> bool {
        self.last_failure.is_some()
    }

    /// Forgets the last failure. Called when the member is Synced, which ends the outage.
    pub fn clear_failure(&mut self) {
        self.last_failure = None;
    }
}
