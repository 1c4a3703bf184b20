//! Work that is done again and again, one at a time, and whose end comes as an event.

use std::time::{Duration, Instant};

/// All such work is bounded by deadlines of its own, which together are shorter than this. One that has not ended by
/// then never will: its thread is lost, and the work is begun anew.
const LOST_TASK_TIMEOUT: Duration = Duration::from_secs(90);

/// When such work is next begun.
#[derive(Debug, Clone, Copy)]
pub struct PollTimer {
    next_start: Instant,
    running_since: Option<Instant>,
}

impl PollTimer {
    /// Nothing is under way, and nothing begins before this moment.
    pub fn starting_at(next_start: Instant) -> PollTimer {
        PollTimer { next_start, running_since: None }
    }

    /// From when on it may begin.
    pub fn due_at(&self) -> Instant {
        self.running_since.map_or(self.next_start, |since| since + LOST_TASK_TIMEOUT)
    }

    /// Whether it begins now. The pause counts from here, and not from its end: a peer that is off takes a second each
    /// time.
    pub fn start_if_due(&mut self, now: Instant, interval: Duration) -> bool {
        let due = now >= self.due_at();
        if due {
            *self = PollTimer { next_start: now + interval, running_since: Some(now) };
        }
        due
    }

    /// It has ended.
    pub fn finish(&mut self) {
        self.running_since = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    // B9: a thread that never comes back does not end all asking.
    // Covers: B9
    fn task_that_never_finishes_is_restarted() {
        let (start, interval) = (Instant::now(), Duration::from_secs(5));
        let at = |second| start + Duration::from_secs(second);
        let mut timer = PollTimer::starting_at(at(1));
        assert_eq!(
            [0, 1, 9, 90, 91].map(|second| timer.start_if_due(at(second), interval)),
            [false, true, false, false, true]
        );
        timer.finish();
        assert_eq!([95, 96].map(|second| timer.start_if_due(at(second), interval)), [false, true]);
    }
}
