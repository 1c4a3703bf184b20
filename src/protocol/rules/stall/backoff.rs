//! The time for which a node stays out of the cluster. It doubles with each removal, because each one pauses writes.

use std::time::Duration;

const FIRST_BACKOFF: Duration = Duration::from_secs(10);
/// The first backoff of a node whose link flaps, which no sample shows to be repaired.
const FIRST_FLAPPING_BACKOFF: Duration = Duration::from_secs(60);
const MAX_BACKOFF: Duration = Duration::from_secs(600);
/// Time without a removal after which the backoff starts again at its first value.
const BACKOFF_RESET: Duration = Duration::from_hours(1);

/// All times are offsets from the same starting instant.
#[derive(Debug, Default)]
pub(crate) struct RemovalBackoff {
    pub(crate) removed_at: Duration,
    pub(crate) delay: Duration,
}

impl RemovalBackoff {
    pub(crate) fn on_stall(&mut self, now: Duration) {
        self.start(FIRST_BACKOFF, now);
    }

    pub(crate) fn on_flapping(&mut self, now: Duration) {
        self.start(FIRST_FLAPPING_BACKOFF, now);
    }

    pub(crate) fn has_passed(&self, now: Duration) -> bool {
        now >= self.removed_at + self.delay
    }

    fn start(&mut self, first: Duration, now: Duration) {
        let previous = if now < self.removed_at + BACKOFF_RESET { self.delay } else { Duration::ZERO };
        (self.delay, self.removed_at) = ((2 * previous).clamp(first, MAX_BACKOFF), now);
    }
}
