//! Derives a member's states over time from its journal.
//!
//! Nothing is journaled when a VM loses power. The last state of a running server therefore counts only if a later
//! event records its end, or if the same process still runs. Otherwise it is unknown from the last event on.

use diagnostics::journal_event::JournalEvent;
use galera::timestamp::Timestamp;

/// Maximum error of a process's start time, which is computed from an uptime in whole seconds.
const START_TOLERANCE_MS: u64 = 3000;

/// State of a member's `mariadbd`. The numbers are the size of its component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerState {
    Down,
    Starting,
    /// In the primary component, but not yet Synced.
    Joining,
    /// In the primary component, and Synced or a donor.
    Primary(u64),
    NonPrimary(u64),
    Stopping,
    Unknown,
}

impl ServerState {
    fn is_running(self) -> bool {
        !matches!(self, ServerState::Down | ServerState::Unknown)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StateInterval {
    pub(super) from: Timestamp,
    pub(super) to: Timestamp,
    pub(super) state: ServerState,
}

/// A `mariadbd` process that ended without a recorded shutdown or crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
#[displaydoc("mariadbd had ended without a shutdown, as in a power loss, some time after {after}")]
pub(super) struct UncleanExit {
    after: Timestamp,
    pub(super) before: Timestamp,
}

#[derive(Debug, Default)]
pub(super) struct MemberHistory {
    /// Each state with the time at which it began, in order.
    changes: Vec<(Timestamp, ServerState)>,
    pub(super) unclean_exits: Vec<UncleanExit>,
}

impl MemberHistory {
    /// Replays `events`, which must be sorted by time. `running_since` is the start time of the current server, if any.
    pub(super) fn from_events(events: &[JournalEvent], running_since: Option<Timestamp>) -> MemberHistory {
        let mut history = MemberHistory::default();
        let mut alive_at = Timestamp(0);
        for event in events {
            let current = history.current_state();
            let state = match event.name.as_str() {
                "position.found" | "mariadbd.stopped" | "mariadbd.crashed" => ServerState::Down,
                "mariadbd.started" => ServerState::Starting,
                "mariadbd.stopping" => ServerState::Stopping,
                // A stopping server passes through a non-primary view. That is not a loss of quorum.
                "view.changed" if current != ServerState::Stopping => state_in_view(event),
                "view.changed" | "synced" | "mariadbd.adopted" => current,
                _ => continue,
            };
            let implies_no_server = matches!(event.name.as_str(), "position.found" | "mariadbd.started");
            if implies_no_server && current.is_running() {
                history.unclean_exits.push(UncleanExit { after: alive_at, before: event.at });
                history.enter_unknown_state(alive_at, event.at);
            }
            if state != history.current_state() {
                history.changes.push((event.at, state));
            }
            alive_at = event.at;
        }
        let is_same_process = running_since.is_some_and(|since| since.millis_since(alive_at) <= START_TOLERANCE_MS);
        if history.current_state().is_running() && !is_same_process {
            history.enter_unknown_state(alive_at, Timestamp(u64::MAX));
        }
        history
    }

    fn current_state(&self) -> ServerState {
        self.changes.last().map_or(ServerState::Unknown, |(_, state)| *state)
    }

    /// Ends the current state a second after the server's last sign of life, so that the chart still shows it.
    fn enter_unknown_state(&mut self, alive_at: Timestamp, latest: Timestamp) {
        self.changes.push((Timestamp(alive_at.0.saturating_add(1000)).min(latest), ServerState::Unknown));
    }

    /// Returns consecutive intervals that cover `from..to`.
    pub(super) fn intervals_within(&self, from: Timestamp, to: Timestamp) -> Vec<StateInterval> {
        let starts = std::iter::once((from, ServerState::Unknown)).chain(self.changes.iter().copied());
        let ends = self.changes.iter().map(|(at, _)| *at).chain([to]);
        let clip = |((start, state), end): ((Timestamp, _), Timestamp)| StateInterval {
            from: start.max(from),
            to: end.min(to),
            state,
        };
        starts.zip(ends).map(clip).filter(|interval| interval.from < interval.to).collect()
    }
}

fn state_in_view(view: &JournalEvent) -> ServerState {
    let size = view.field("/size").parse().unwrap_or_default();
    match (view.field("/primary").as_str(), view.field("/state").as_str()) {
        ("true", "Synced" | "Donor/Desynced") => ServerState::Primary(size),
        ("true", _) => ServerState::Joining,
        _ => ServerState::NonPrimary(size),
    }
}
