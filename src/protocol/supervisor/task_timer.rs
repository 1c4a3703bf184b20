//! A timer for recurring background tasks that must not overlap and that report their completion as an event.

use std::time::{Duration, Instant};

/// Time after which an unfinished background task is considered lost and is started again. Longer than the sum of any
/// task's own timeouts.
const LOST_TASK_TIMEOUT: Duration = Duration::from_secs(90);

/// Schedules a recurring background task, with at most one run in progress.
#[derive(Debug, Clone, Copy)]
pub struct RecurringTaskTimer {
    next_start: Instant,
    running_since: Option<Instant>,
}

impl RecurringTaskTimer {
    /// Creates an idle timer that is first due at `next_start`.
    pub fn starting_at(next_start: Instant) -> RecurringTaskTimer {
        RecurringTaskTimer { next_start, running_since: None }
    }

    /// Returns the earliest time at which the next run may start.
    pub fn due_at(&self) -> Instant {
        self.running_since.map_or(self.next_start, |since| since + LOST_TASK_TIMEOUT)
    }

    /// Marks a run as started and returns `true` if one is due. `interval` counts from the start of the run, not its
    /// end, because an unreachable peer adds a second to every poll.
    pub fn start_if_due(&mut self, now: Instant, interval: Duration) -> bool {
        let due = now >= self.due_at();
        if due {
            *self = RecurringTaskTimer { next_start: now + interval, running_since: Some(now) };
        }
        due
    }

    /// Marks the current run as finished.
    pub fn finish(&mut self) {
        self.running_since = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A hung thread must not stop polling forever.
    // Covers: B9
    #[test]
    fn task_that_never_finishes_is_restarted() {
        let (start, interval) = (Instant::now(), Duration::from_secs(5));
        let at = |second| start + Duration::from_secs(second);
        let mut timer = RecurringTaskTimer::starting_at(at(1));
        assert_eq!(
            [0, 1, 9, 90, 91].map(|second| timer.start_if_due(at(second), interval)),
            [false, true, false, false, true]
        );
        timer.finish();
        assert_eq!([95, 96].map(|second| timer.start_if_due(at(second), interval)), [false, true]);
    }
}
