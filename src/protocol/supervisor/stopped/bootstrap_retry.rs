//! When does a member lead another recovery of the cluster? One at a time, and more rarely while they fail alike.

use std::time::Instant;

use super::backoff::bootstrap_retry_backoff;

/// The recoveries that a member has led in this outage.
#[derive(Debug, Clone, Default)]
pub struct AutoBootstrapAttempts {
    in_progress: bool,
    last_failure: Option<FailedBootstrapAttempt>,
}

#[derive(Debug, Clone)]
struct FailedBootstrapAttempt {
    reason: String,
    /// How often it has ended like this since.
    repeat_count: u32,
    retry_at: Instant,
}

impl AutoBootstrapAttempts {
    /// Whether one begins now.
    pub fn try_start(&mut self, now: Instant) -> bool {
        let can_start = !self.in_progress && self.last_failure.as_ref().is_none_or(|failed| now >= failed.retry_at);
        self.in_progress |= can_start;
        can_start
    }

    /// It has ended, with this `failure` if not well. Whether that is news: the same again is not told again.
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

    /// Whether the last one failed.
    pub fn last_attempt_failed(&self) -> bool {
        self.last_failure.is_some()
    }

    /// The member is Synced: what failed before was another outage.
    pub fn clear_failure(&mut self) {
        self.last_failure = None;
    }
}
