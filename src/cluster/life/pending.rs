//! Work that is done again and again, one at a time, and whose end comes as an event.

use std::time::{Duration, Instant};

/// All such work is bounded by deadlines of its own, which together are shorter than this. One that has not ended by
/// then never will: its thread is lost, and the work is begun anew.
const LOST_AFTER: Duration = Duration::from_secs(90);

/// When such work is next begun.
#[derive(Debug, Clone, Copy)]
pub struct Pending {
    next: Instant,
    under_way_since: Option<Instant>,
}

impl Pending {
    /// Nothing is under way, and nothing begins before this moment.
    pub fn from(next: Instant) -> Pending {
        Pending { next, under_way_since: None }
    }

    /// From when on it may begin.
    pub fn due(&self) -> Instant {
        self.under_way_since.map_or(self.next, |since| since + LOST_AFTER)
    }

    /// Whether it begins now. The pause counts from here, and not from its end: a peer that is off takes a second each
    /// time.
    pub fn begin(&mut self, now: Instant, pause: Duration) -> bool {
        let due = now >= self.due();
        if due {
            *self = Pending { next: now + pause, under_way_since: Some(now) };
        }
        due
    }

    /// It has ended.
    pub fn end(&mut self) {
        self.under_way_since = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    // B9: a thread that never comes back does not end all asking.
    fn b9_work_that_never_ends_is_begun_anew() {
        let (begun, pause) = (Instant::now(), Duration::from_secs(5));
        let at = |second| begun + Duration::from_secs(second);
        let mut pending = Pending::from(at(1));
        assert_eq!([0, 1, 9, 90, 91].map(|second| pending.begin(at(second), pause)), [false, true, false, false, true]);
        pending.end();
        assert_eq!([95, 96].map(|second| pending.begin(at(second), pause)), [false, true]);
    }
}
