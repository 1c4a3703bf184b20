//! How long may a `mariadbd` take to end? A kill costs a crash recovery, and nothing that was committed.

use std::time::{Duration, Instant};

use super::Life;
use crate::cluster::machine::ending::StopReason;

/// How long one that serves nobody may take.
const UNSERVED: Duration = Duration::from_secs(5);
/// What a server still has to do it does on its disk. But Galera waits for whoever it gives an incremental transfer,
/// also for a joiner whose VM is gone without a word, as long as TCP does: a quarter of an hour (T8).
const STANDS_STILL: Duration = Duration::from_secs(60);

/// Why SIGKILL follows SIGTERM.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overdue {
    /// Its time is over.
    Late,
    /// It has read and written nothing for so long.
    StandsStill(Duration),
}

/// A `mariadbd` that has got its signal.
#[derive(Debug, Clone, Copy)]
pub struct Descent {
    /// SIGKILL then.
    pub deadline: Instant,
    /// Whether it has got that.
    pub killed: bool,
    /// What it had read and written when it was last seen to go on, and when that was.
    moved: (u64, Instant),
}

impl Life {
    /// It gets its signal now. It was to end within `limit`, `since` then: whoever waits for that counts from there.
    pub fn descends(&self, why: &StopReason, limit: Duration, since: Instant, now: Instant) -> Descent {
        // Who has served nobody in this life often hears no SIGTERM after a transfer that failed, nor who is in no
        // group any more: it is asked to leave, which the others notice at once, and not waited for.
        let unserved = matches!(why, StopReason::GivenUp(_)) && (!self.served || self.disconnected.is_some());
        let soon = now + limit.min(UNSERVED);
        let deadline = if unserved { soon } else { soon.max(since + limit) };
        Descent { deadline, killed: !self.sql_was_open, moved: (0, now) }
    }
}

impl Descent {
    /// It has read and written so many bytes by now: why it is killed, once. What cannot be read, of a server that
    /// somebody started as root, is 0, and says nothing.
    pub fn step(&mut self, moved: u64, now: Instant) -> Option<Overdue> {
        if moved != self.moved.0 {
            self.moved = (moved, now);
        }
        let still = now.saturating_duration_since(self.moved.1);
        let stands = (moved > 0 && still >= STANDS_STILL).then_some(Overdue::StandsStill(still));
        let overdue = (now >= self.deadline).then_some(Overdue::Late).or(stands)?;
        (!std::mem::replace(&mut self.killed, true)).then_some(overdue)
    }
}
