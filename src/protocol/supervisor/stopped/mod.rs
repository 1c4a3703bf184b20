//! The supervisor's state machine while `mariadbd` is down. [`StoppedState::on_event`] takes an event and the current
//! time, and returns a command. [`StoppedState::next_wakeup`] returns the next deadline. The state persists across runs
//! of `mariadbd`, so it can count failed starts.
//!
//! [`backoff`] defines the retry delays, and [`bootstrap_retry`] paces automatic bootstrap attempts.

pub mod backoff;
pub mod bootstrap_retry;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::{Duration, Instant};

use self::backoff::{position_recovery_backoff, restart_backoff};
use super::running::poll_timer::RecurringTaskTimer;
use super::running::startup_watchdog::StartupAbortReason;
use super::running::{FAST_POLL_INTERVAL, POLL_INTERVAL};
use crate::rules::startup::StartDecision;

/// Delay before retrying after a local failure, such as a failed disk write or process start.
pub const LOCAL_FAILURE_RETRY_DELAY: Duration = Duration::from_secs(30);
/// Period of fast peer polling at the start of a wait. Members that restart together recover their positions within
/// this time of each other.
const FAST_POLL_WINDOW: Duration = Duration::from_secs(1);

/// An input to the supervisor's state machine while `mariadbd` is down.
#[derive(Debug, Clone)]
pub enum StoppedEvent {
    Tick,
    PositionRecoveryFinished {
        /// Whether position recovery failed for a reason that may be temporary.
        should_retry: bool,
    },
    /// The supervisor starts waiting for a start decision.
    WaitStarted,
    /// The supervisor starts waiting after a disk write failed or a program could not be started.
    LocalFailure,
    /// A poll of the peers' agents finished or timed out.
    PeersPolled,
    StartAborted(StartupAbortReason),
    /// The member reached Synced, which resets the count of aborted starts.
    Synced,
}

/// An action that the supervisor performs while `mariadbd` is down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoppedCommand {
    /// Start over with data directory preparation. A full disk or a wrong option may have been fixed in the meantime.
    PrepareDatadir,
    /// Recover the position again, which resolves a pending epoch whose start failed. Until then that epoch blocks
    /// other bootstraps.
    RecoverPosition,
    PollPeers,
}

/// The facts about the member that [`StoppedState`] needs to schedule retries.
#[derive(Debug, Clone, Copy, Default)]
pub struct StoppedContext {
    /// Whether the member is fenced and the fence's owner has not allowed it to start.
    pub fenced: bool,
    pub has_pending_epoch: bool,
}

/// A delay before restarting `mariadbd` after repeated failures. Each failed start ties up a donor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestartBackoff {
    /// Number of consecutive starts that did not reach Synced.
    pub failed_starts: u32,
    /// The reason why the last start was aborted; `None` if `mariadbd` crashed.
    pub abort_reason: Option<StartupAbortReason>,
    started_at: Instant,
}

impl RestartBackoff {
    /// Returns the total length of the delay, not the time remaining.
    pub fn duration(&self) -> Duration {
        restart_backoff(self.failed_starts)
    }
}

impl RestartBackoff {
    /// Returns the status message that explains why `decision` is delayed. `error_log` is the path of MariaDB's error
    /// log.
    pub fn describe_wait(&self, decision: &StartDecision, error_log: &Path) -> String {
        let reason = match (&self.abort_reason, self.failed_starts) {
            (Some(reason), times) => format!("{times} starts in a row were aborted, the last because {reason}"),
            (None, times) => {
                format!("mariadbd crashed {times} times in a row before reaching Synced, see {}", error_log.display())
            }
        };
        format!("wait {:?}: {reason}; then {decision}", self.duration())
    }
}

/// The supervisor's timers and failure counts for the periods in which `mariadbd` is down.
#[derive(Debug, Clone)]
pub struct StoppedState {
    waiting_since: Instant,
    peer_poll_timer: RecurringTaskTimer,
    /// Number of consecutive failed position recoveries.
    position_recovery_failures: u32,
    /// Number of consecutive aborted starts.
    aborted_starts: u32,
    backoff: RestartBackoff,
}

impl StoppedState {
    /// Creates the state for a supervisor that starts after `crashes` consecutive `mariadbd` crashes. The backoff
    /// counts from `now`, not from the crash, because monit restarts immediately and wall clocks can jump.
    pub fn new(crashes: u32, now: Instant) -> StoppedState {
        let backoff = RestartBackoff { failed_starts: crashes, abort_reason: None, started_at: now };
        StoppedState {
            waiting_since: now,
            peer_poll_timer: RecurringTaskTimer::starting_at(now),
            position_recovery_failures: 0,
            aborted_starts: 0,
            backoff,
        }
    }

    pub fn on_event(&mut self, event: StoppedEvent, context: StoppedContext, now: Instant) -> Option<StoppedCommand> {
        match event {
            StoppedEvent::Tick => {
                let retry = self.scheduled_retries(context).find(|(at, _)| now >= *at).map(|(_, command)| command);
                let interval =
                    if now < self.waiting_since + FAST_POLL_WINDOW { FAST_POLL_INTERVAL } else { POLL_INTERVAL };
                return retry
                    .or_else(|| self.peer_poll_timer.start_if_due(now, interval).then_some(StoppedCommand::PollPeers));
            }
            StoppedEvent::PositionRecoveryFinished { should_retry } => {
                self.position_recovery_failures =
                    if should_retry { self.position_recovery_failures.saturating_add(1) } else { 0 }
            }
            StoppedEvent::WaitStarted => {
                (self.waiting_since, self.peer_poll_timer) = (now, RecurringTaskTimer::starting_at(now))
            }
            StoppedEvent::LocalFailure => {
                (self.waiting_since, self.peer_poll_timer) =
                    (now, RecurringTaskTimer::starting_at(now + LOCAL_FAILURE_RETRY_DELAY))
            }
            StoppedEvent::PeersPolled => self.peer_poll_timer.finish(),
            StoppedEvent::StartAborted(reason) => {
                self.aborted_starts = self.aborted_starts.saturating_add(1);
                self.backoff =
                    RestartBackoff { failed_starts: self.aborted_starts, abort_reason: Some(reason), started_at: now };
            }
            StoppedEvent::Synced => self.aborted_starts = 0,
        }
        None
    }

    /// Returns the time at which the next [`StoppedEvent::Tick`] is due.
    pub fn next_wakeup(&self, context: StoppedContext) -> Instant {
        self.scheduled_retries(context).map(|(at, _)| at).fold(self.peer_poll_timer.due_at(), Instant::min)
    }

    /// Returns the pending retries with their due times. A fenced member does not retry a failed position recovery,
    /// because the coordinator relies on the position status that it reported.
    fn scheduled_retries(&self, context: StoppedContext) -> impl Iterator<Item = (Instant, StoppedCommand)> {
        let prepare = (self.position_recovery_failures > 0 && !context.fenced)
            .then_some((self.position_recovery_failures, StoppedCommand::PrepareDatadir));
        let recover = context.has_pending_epoch.then_some((1, StoppedCommand::RecoverPosition));
        prepare
            .into_iter()
            .chain(recover)
            .map(|(failures, command)| (self.waiting_since + position_recovery_backoff(failures), command))
    }

    /// Returns the backoff that currently delays `decision`, if any. A start `requested` by the fence's owner is never
    /// delayed.
    pub fn active_backoff(&self, decision: &StartDecision, requested: bool, now: Instant) -> Option<&RestartBackoff> {
        Some(&self.backoff)
            .filter(|backoff| !decision.is_noop() && !requested && now < backoff.started_at + backoff.duration())
    }

    pub fn position_recovery_failures(&self) -> u32 {
        self.position_recovery_failures
    }
}
