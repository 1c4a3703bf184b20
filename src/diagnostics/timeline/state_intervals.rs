//! Derives each member's state over time from its signals.
//!
//! Invariant: a state of a running server extends only to the last sign of life of that process. `mariadbd` logs
//! nothing when it loses power, so a quiet log counts as "unchanged" only if the same process is heard from later.

use galera::timestamp::Timestamp;
use serde::Serialize;

use super::state_facts::{LaneSignals, Signal};

/// Maximum gap between a member's last known state and the end of the timeline that is drawn as that state. Members are
/// observed, and their logs are copied, at slightly different times.
const END_TOLERANCE_MS: u64 = 3000;

/// State of a member's `mariadbd` during one interval of the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MariadbdIntervalState {
    Down,
    /// `mariadbd` was down after a recorded crash.
    Crashed,
    /// `mariadbd` was running only to recover its position (`--wsrep-recover`).
    RecoveringPosition,
    /// `mariadbd` was running but had not joined a component yet.
    Starting,
    /// The member was in the primary component, but not yet Synced or not yet open for SQL.
    Joining,
    /// The member was in the primary component and open for SQL, after having been Synced. Includes donors.
    Primary,
    NonPrimary,
    Stopping,
    /// The server ended or froze at an unknown time. The log continues afterwards, so it lacks no view change.
    Unknown,
    /// No log shows the member's state.
    NoLog,
}

/// A period during which one member's state and component size did not change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateInterval {
    pub from: Timestamp,
    pub to: Timestamp,
    pub state: MariadbdIntervalState,
    /// Number of members in the component; 0 if the member was in none, or if the size is not logged.
    pub component_size: u32,
}

/// A `mariadbd` process that ended without a recorded shutdown or crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct UncleanExit {
    pub(super) after: Timestamp,
    pub(super) before: Timestamp,
}

/// One member's signals, state intervals and unclean exits over the whole span of the logs.
#[derive(Debug)]
pub(super) struct MemberHistory {
    pub(super) signals: LaneSignals,
    /// The member's states over time, as consecutive intervals without gaps.
    pub(super) intervals: Vec<StateInterval>,
    pub(super) unclean_exits: Vec<UncleanExit>,
    /// True if the log ends before a view change that the member would have logged.
    pub(super) is_log_stale: bool,
}

impl MemberHistory {
    /// Builds the history for `start..end`, which must include the times of all `signals`.
    pub(super) fn from_signals(signals: LaneSignals, start: Timestamp, end: Timestamp) -> MemberHistory {
        let first = StateInterval { from: start, to: end, state: MariadbdIntervalState::NoLog, component_size: 0 };
        let mut builder = HistoryBuilder {
            intervals: vec![first],
            unclean_exits: Vec::new(),
            process: None,
            is_recovering: false,
            alive_until: start,
            end,
        };
        for (at, signal) in &signals {
            builder.on_signal(*at, signal);
        }
        let is_log_stale = builder.state() == MariadbdIntervalState::Unknown;
        let is_running = builder.process.is_some() || builder.state() == MariadbdIntervalState::RecoveringPosition;
        if is_log_stale || (is_running && end.millis_since(builder.alive_until) > END_TOLERANCE_MS) {
            builder.enter(builder.alive_until, MariadbdIntervalState::NoLog, 0);
        }
        MemberHistory { signals, intervals: builder.intervals, unclean_exits: builder.unclean_exits, is_log_stale }
    }

    /// Returns the intervals up to and including the one that contains `at`.
    pub(super) fn intervals_until(&self, at: Timestamp) -> &[StateInterval] {
        self.intervals.get(..self.intervals.partition_point(|interval| interval.from <= at)).unwrap_or_default()
    }

    pub(super) fn state_at(&self, at: Timestamp) -> MariadbdIntervalState {
        self.intervals_until(at).last().map_or(MariadbdIntervalState::NoLog, |interval| interval.state)
    }
}

/// Returns the start of the next second. A log line supports its state for the second in which it was written.
pub(super) fn end_of_second(at: Timestamp) -> Timestamp {
    Timestamp((at.0 - at.0 % 1000).saturating_add(1000))
}

/// Startup progress of the current `mariadbd` process, tracked while a member's signals are replayed.
#[derive(Debug, Clone, Copy, Default)]
struct TrackedProcess {
    is_synced: bool,
    is_sql_open: bool,
    /// True between the journal's and the error log's record of the same start.
    awaits_start_line: bool,
    /// True once the error log has shown a component. The journal's views are then ignored, because they lag.
    has_logged_component: bool,
}

struct HistoryBuilder {
    intervals: Vec<StateInterval>,
    unclean_exits: Vec<UncleanExit>,
    process: Option<TrackedProcess>,
    /// True during a `--wsrep-recover` run, which logs a start but no shutdown.
    is_recovering: bool,
    alive_until: Timestamp,
    end: Timestamp,
}

impl HistoryBuilder {
    fn on_signal(&mut self, at: Timestamp, signal: &Signal) {
        use MariadbdIntervalState as State;
        let (state, size) = (self.state(), self.intervals.last().map_or(0, |interval| interval.component_size));
        match *signal {
            Signal::Started if self.is_recovering && self.process.is_none() => {
                // The next start line belongs to the real server.
                self.is_recovering = false;
                self.alive_until = end_of_second(at);
            }
            Signal::Started if self.process.is_some_and(|process| process.awaits_start_line) => {
                self.process = Some(TrackedProcess::default());
            }
            Signal::Started | Signal::Spawned => {
                self.on_process_missing(at);
                let awaits_start_line = *signal == Signal::Spawned;
                self.process = Some(TrackedProcess { awaits_start_line, ..TrackedProcess::default() });
                self.enter(at, State::Starting, 0);
            }
            Signal::PositionRecoveryStarted => {
                self.on_process_missing(at);
                (self.is_recovering, self.alive_until) = (true, end_of_second(at));
                self.enter(at, State::RecoveringPosition, 0);
            }
            Signal::PositionRecoveryEnded if state == State::RecoveringPosition => self.on_exit(at, State::Down),
            Signal::NotRunning if state != State::Crashed => {
                self.on_process_missing(at);
                self.enter(at, State::Down, 0);
            }
            Signal::Stopped => self.on_exit(at, State::Down),
            Signal::Crashed(_) => self.on_exit(at, State::Crashed),
            Signal::Stopping => {
                self.running_process();
                self.enter(at, State::Stopping, 0);
            }
            // A stopping server logs a non-primary component when it leaves. That is not a loss of quorum.
            Signal::Component { .. } | Signal::PolledView { .. } | Signal::Synced if state == State::Stopping => {}
            Signal::Component { is_primary, size } => {
                self.running_process().has_logged_component = true;
                self.on_component(at, is_primary, size);
            }
            Signal::PolledView { is_primary, is_synced, size } => {
                let is_first_signal = self.process.is_none();
                let process = self.running_process();
                if !process.has_logged_component || state == State::Unknown {
                    process.is_synced = is_synced || (process.is_synced && !is_first_signal);
                    (process.is_sql_open, process.awaits_start_line) = (true, false);
                    self.on_component(at, is_primary, size);
                }
            }
            Signal::Synced => {
                self.running_process().is_synced = true;
                self.on_component(at, true, size);
            }
            Signal::SqlOpen if self.process.is_some() => {
                self.running_process().is_sql_open = true;
                if state == State::Joining {
                    self.on_component(at, true, size);
                }
            }
            Signal::Observed { serving_size: Some(size) } if matches!(state, State::NoLog | State::Unknown) => {
                self.process = None;
                self.running_process();
                self.on_component(at, true, size);
            }
            // The observation contradicts the logs, so it does not support their last state.
            Signal::Observed { serving_size } if serving_size.is_some() != (state == State::Primary) => return,
            Signal::MissedViewChange { left_size } => {
                if matches!(state, State::Primary | State::Joining) && left_size.is_none_or(|left| left == size) {
                    self.enter(self.alive_until.min(at), State::Unknown, 0);
                }
                return;
            }
            Signal::Diagnosis { .. } | Signal::Recovery(_) | Signal::PositionRecoveryEnded => return,
            _ => {}
        }
        if self.process.is_some() {
            self.alive_until = end_of_second(at);
        }
    }

    /// Returns the current process. If its start is not in the logs, which is normal after log rotation, the process
    /// is taken to have completed its startup.
    fn running_process(&mut self) -> &mut TrackedProcess {
        self.process.get_or_insert(TrackedProcess { is_synced: true, is_sql_open: true, ..TrackedProcess::default() })
    }

    fn on_component(&mut self, at: Timestamp, is_primary: bool, size: u32) {
        let process = self.running_process();
        process.is_synced &= is_primary;
        let state = match (is_primary, process.is_synced && process.is_sql_open) {
            (true, true) => MariadbdIntervalState::Primary,
            (true, false) => MariadbdIntervalState::Joining,
            (false, _) => MariadbdIntervalState::NonPrimary,
        };
        self.enter(at, state, size);
    }

    fn on_exit(&mut self, at: Timestamp, state: MariadbdIntervalState) {
        (self.process, self.is_recovering) = (None, false);
        self.enter(at, state, 0);
    }

    /// Records an unclean exit if a process is still tracked, given proof that none was running at `at`.
    fn on_process_missing(&mut self, at: Timestamp) {
        self.is_recovering = false;
        if self.process.take().is_some() {
            let after = self.alive_until.min(at);
            self.unclean_exits.push(UncleanExit { after, before: at });
            self.enter(after, MariadbdIntervalState::Unknown, 0);
        }
    }

    fn state(&self) -> MariadbdIntervalState {
        self.intervals.last().map_or(MariadbdIntervalState::NoLog, |interval| interval.state)
    }

    /// Ends the current interval at `at` and starts a new one. An interval without a duration is dropped.
    fn enter(&mut self, at: Timestamp, state: MariadbdIntervalState, component_size: u32) {
        let at = self.intervals.last().map_or(at, |last| at.max(last.from));
        self.intervals.pop_if(|last| last.from == at);
        if let Some(last) = self.intervals.last_mut() {
            let is_unchanged = (last.state, last.component_size) == (state, component_size);
            last.to = if is_unchanged { self.end } else { at };
            if is_unchanged {
                return;
            }
        }
        self.intervals.push(StateInterval { from: at, to: self.end, state, component_size });
    }
}
