//! Decides when to send SIGKILL to a `mariadbd` that is shutting down. A kill costs a crash recovery, but loses no
//! committed data.

use std::fmt;
use std::time::{Duration, Instant};

use crate::supervisor::running::RunningServer;
use crate::supervisor::running::startup_watchdog::RestartReason;
use crate::supervisor::transitions::stop::StopReason;

/// Shutdown timeout for an aborted `mariadbd` that is not serving clients.
const NEVER_SERVED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// Time without I/O after which a shutdown counts as hung. A normal shutdown keeps using the disk. But an IST donor
/// waits for its joiner, and if that VM has disappeared TCP takes about 15 minutes to notice.
const SHUTDOWN_STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The reason for sending SIGKILL to a `mariadbd` that has not exited after SIGTERM.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KillReason {
    DeadlineExceeded,
    /// The process has done no I/O for this long.
    IoStalled(Duration),
}

impl fmt::Display for KillReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KillReason::DeadlineExceeded => f.write_str("mariadbd did not exit in time after SIGTERM")?,
            KillReason::IoStalled(elapsed) => {
                write!(f, "mariadbd has done no I/O for {} s after SIGTERM", elapsed.as_secs())?;
            }
        }
        f.write_str("; committed data is recovered at the next start")
    }
}

/// Tracks a `mariadbd` that has been signaled to stop.
#[derive(Debug, Clone, Copy)]
pub struct ShutdownWatchdog {
    /// The time at which SIGKILL is sent.
    pub deadline: Instant,
    /// Whether SIGKILL has been sent. True from the start for a process that never accepted SQL, because it ignores
    /// SIGTERM.
    pub killed: bool,
    /// The process's I/O byte count, and the time at which it last changed.
    last_io: (u64, Instant),
}

impl RunningServer {
    /// Creates the watchdog for a `mariadbd` that is signaled at `now`. `timeout` counts from `requested_at`, as it
    /// does for the caller that requested the stop.
    pub fn shutdown_watchdog(
        &self,
        reason: &StopReason,
        timeout: Duration,
        requested_at: Instant,
        now: Instant,
    ) -> ShutdownWatchdog {
        // SIGTERM is sent even to a process that may ignore it, so that the peers notice the leave at once.
        let waits_briefly = match reason {
            // A shutdown does not end the wait for a vote.
            StopReason::Aborted(RestartReason::CannotMerge(why)) if why.ends_wait_for_votes() => true,
            StopReason::Aborted(_) => self.may_ignore_sigterm(),
            _ => false,
        };
        let short_deadline = now + timeout.min(NEVER_SERVED_SHUTDOWN_TIMEOUT);
        let deadline = if waits_briefly { short_deadline } else { short_deadline.max(requested_at + timeout) };
        ShutdownWatchdog { deadline, killed: !self.sql_was_open, last_io: (0, now) }
    }
}

impl ShutdownWatchdog {
    /// Returns a reason to send SIGKILL, at most once: the deadline has passed, or `io_bytes` (from `/proc/PID/io`) has
    /// not changed for 60 s.
    ///
    /// An `io_bytes` of 0 means unreadable, as for a server started by root, and never counts as a stall.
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
