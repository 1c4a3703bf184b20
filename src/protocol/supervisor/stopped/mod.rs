//! When does a supervisor do what while its `mariadbd` is down? [`Waiting::step`] takes what happened and the time, and
//! returns what is to be done; [`Waiting::due`] is when it next wants to be told the time. It outlasts each
//! [`super::life`], and counts those that led nowhere.
//!
//! | | |
//! |---|---|
//! | how long the pauses are | [`again`] |
//! | when it leads another recovery of the cluster | [`attempts`] |

pub mod backoff;
pub mod bootstrap_retry;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::{Duration, Instant};

use self::backoff::{position_recovery_backoff, restart_backoff};
use super::running::poll_timer::PollTimer;
use super::running::startup_watchdog::AbortReason;
use super::running::{FAST_POLL_INTERVAL, POLL_INTERVAL};
use crate::rules::startup::StartDecision;

/// Pause after something that could not be done on this VM.
pub const LOCAL_FAILURE_RETRY_DELAY: Duration = Duration::from_secs(30);
/// Members that come back together find their positions within so long of each other.
const FAST_POLL_WINDOW: Duration = Duration::from_secs(1);

/// What happens to a member that waits.
#[derive(Debug, Clone)]
pub enum StoppedEvent {
    /// Time has passed.
    Tick,
    /// Its position was looked for; whether that is to be done again.
    PositionRecoveryFinished {
        /// Nothing was found, for a reason that may pass.
        should_retry: bool,
    },
    /// It begins to wait.
    WaitStarted,
    /// The same, after a write that the disk did not take, or a program that did not start.
    LocalFailure,
    /// The others have answered, or had their time.
    PeersPolled,
    /// A start was given up.
    StartAborted(AbortReason),
    /// It is Synced: what failed before was another outage.
    Synced,
}

/// What the supervisor is to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoppedCommand {
    /// Begin with the data directory again: a full disk, or a wrong option, may have been mended meanwhile.
    PrepareDatadir,
    /// Look at the data again: what was to begin here could not be started, and so long nobody else begins.
    RecoverPosition,
    /// Ask the agents of the others.
    PollPeers,
}

/// What is so of the member.
#[derive(Debug, Clone, Copy, Default)]
pub struct StoppedContext {
    /// Whether an order holds it, and has not let it start.
    pub fenced: bool,
    /// Whether it remembers an incarnation that is to begin here.
    pub has_pending_epoch: bool,
}

/// Why it does not start `mariadbd` at once: each start that leads nowhere costs the others a donor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestartBackoff {
    /// How many starts in a row led nowhere.
    pub failed_starts: u32,
    /// Why the last one was given up; none where `mariadbd` died.
    pub abort_reason: Option<AbortReason>,
    started_at: Instant,
}

impl RestartBackoff {
    /// How long it is in all.
    pub fn duration(&self) -> Duration {
        restart_backoff(self.failed_starts)
    }
}

impl RestartBackoff {
    /// Why this is not carried out yet; `error_log` is the server's.
    pub fn describe_wait(&self, decision: &StartDecision, error_log: &Path) -> String {
        let reason = match (&self.abort_reason, self.failed_starts) {
            (Some(reason), times) => format!("{times} starts in a row were given up, the last because {reason}"),
            (None, times) => {
                format!("mariadbd died {times} times in a row before it was Synced, see {}", error_log.display())
            }
        };
        format!("wait {:?}: {reason}; then {decision}", self.duration())
    }
}

/// A supervisor between the lives of its `mariadbd`.
#[derive(Debug, Clone)]
pub struct StoppedState {
    waiting_since: Instant,
    peer_poll_timer: PollTimer,
    /// How often in a row the position could not be found.
    position_recovery_failures: u32,
    /// How often in a row a start was given up.
    aborted_starts: u32,
    backoff: RestartBackoff,
}

impl StoppedState {
    /// Of a supervisor that begins after `mariadbd` died so often in a row. The pause counts from now, and not from the
    /// death: monit restarts at once, and clocks jump.
    pub fn new(crashes: u32, now: Instant) -> StoppedState {
        let backoff = RestartBackoff { failed_starts: crashes, abort_reason: None, started_at: now };
        StoppedState {
            waiting_since: now,
            peer_poll_timer: PollTimer::starting_at(now),
            position_recovery_failures: 0,
            aborted_starts: 0,
            backoff,
        }
    }

    /// What is to be done after this.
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
                (self.waiting_since, self.peer_poll_timer) = (now, PollTimer::starting_at(now))
            }
            StoppedEvent::LocalFailure => {
                (self.waiting_since, self.peer_poll_timer) =
                    (now, PollTimer::starting_at(now + LOCAL_FAILURE_RETRY_DELAY))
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

    /// When [`StoppedEvent::Tick`] next has something to do, if nothing else happens.
    pub fn next_wakeup(&self, context: StoppedContext) -> Instant {
        self.scheduled_retries(context).map(|(at, _)| at).fold(self.peer_poll_timer.due_at(), Instant::min)
    }

    /// Whoever holds it counts on the position that it told.
    fn scheduled_retries(&self, context: StoppedContext) -> impl Iterator<Item = (Instant, StoppedCommand)> {
        let prepare = (self.position_recovery_failures > 0 && !context.fenced)
            .then_some((self.position_recovery_failures, StoppedCommand::PrepareDatadir));
        let recover = context.has_pending_epoch.then_some((1, StoppedCommand::RecoverPosition));
        prepare
            .into_iter()
            .chain(recover)
            .map(|(failures, command)| (self.waiting_since + position_recovery_backoff(failures), command))
    }

    /// What keeps it from carrying this out now. Nothing does where it was `ordered` to.
    pub fn active_backoff(&self, decision: &StartDecision, requested: bool, now: Instant) -> Option<&RestartBackoff> {
        Some(&self.backoff)
            .filter(|backoff| !decision.is_noop() && !requested && now < backoff.started_at + backoff.duration())
    }

    /// How often in a row the position could not be found.
    pub fn position_recovery_failures(&self) -> u32 {
        self.position_recovery_failures
    }
}
