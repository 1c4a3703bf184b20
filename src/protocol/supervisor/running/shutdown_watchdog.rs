//! How long may a `mariadbd` take to end? A kill costs a crash recovery, and nothing that was committed.

use std::fmt;
use std::time::{Duration, Instant};

use super::RunningState;
use crate::supervisor::transitions::stop::StopReason;

/// How long one that serves nobody may take.
const NEVER_SERVED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// What a server still has to do it does on its disk. But Galera waits for whoever it gives an incremental transfer,
/// also for a joiner whose VM is gone without a word, as long as TCP does: a quarter of an hour (T8).
const SHUTDOWN_STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Why SIGKILL follows SIGTERM.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KillReason {
    /// Its time is over.
    DeadlineExceeded,
    /// It has read and written nothing for so long.
    IoStalled(Duration),
}

impl fmt::Display for KillReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KillReason::DeadlineExceeded => f.write_str("it did not end in time after SIGTERM")?,
            KillReason::IoStalled(elapsed) => {
                write!(f, "after SIGTERM it has read and written nothing for {} s", elapsed.as_secs())?;
            }
        }
        f.write_str("; committed data is recovered at the next start")
    }
}

/// A `mariadbd` that has got its signal.
#[derive(Debug, Clone, Copy)]
pub struct ShutdownWatchdog {
    /// SIGKILL then.
    pub deadline: Instant,
    /// Whether it has got that.
    pub killed: bool,
    /// What it had read and written when it was last seen to go on, and when that was.
    last_io: (u64, Instant),
}

impl RunningState {
    /// It gets its signal now. It was to end within `limit`, `since` then: whoever waits for that counts from there.
    pub fn shutdown_watchdog(
        &self,
        reason: &StopReason,
        timeout: Duration,
        requested_at: Instant,
        now: Instant,
    ) -> ShutdownWatchdog {
        // Who has served nobody in this life often hears no SIGTERM after a transfer that failed, nor who is in no
        // group any more: it is asked to leave, which the others notice at once, and not waited for.
        let never_served =
            matches!(reason, StopReason::Aborted(_)) && (!self.may_have_served || self.disconnected_since.is_some());
        let short_deadline = now + timeout.min(NEVER_SERVED_SHUTDOWN_TIMEOUT);
        let deadline = if never_served { short_deadline } else { short_deadline.max(requested_at + timeout) };
        ShutdownWatchdog { deadline, killed: !self.sql_was_open, last_io: (0, now) }
    }
}

impl ShutdownWatchdog {
    /// It has read and written so many bytes by now: why it is killed, once. What cannot be read, of a server that
    /// somebody started as root, is 0, and says nothing.
    pub fn check_for_kill(&mut self, io_bytes: u64, now: Instant) -> Option<KillReason> {
        if io_bytes != self.last_io.0 {
            self.last_io = (io_bytes, now);
        }
        let idle = now.saturating_duration_since(self.last_io.1);
        let stalled = (io_bytes > 0 && idle >= SHUTDOWN_STALL_TIMEOUT).then_some(KillReason::IoStalled(idle));
        let kill_reason = (now >= self.deadline).then_some(KillReason::DeadlineExceeded).or(stalled)?;
        (!std::mem::replace(&mut self.killed, true)).then_some(kill_reason)
    }
}
