//! Derives from the events the intervals during which each member was down, starting, primary or non-primary.

use galera::log_events::ErrorLogEvent;
use galera::timestamp::Timestamp;

use super::{SupportingLogLine, TimelineEvent, TimelineEventKind};

/// State of a member's `mariadbd` during one interval of the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MariadbdIntervalState {
    Down,
    /// `mariadbd` was running only to recover its position (`--wsrep-recover`).
    RecoveringPosition,
    /// `mariadbd` was running but had not joined a component yet.
    Starting,
    Primary,
    NonPrimary,
}

/// A period during which one member's state and component size did not change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateInterval {
    /// Index of the member in `Timeline::lanes`.
    pub lane: usize,
    pub from: Timestamp,
    pub to: Timestamp,
    pub state: MariadbdIntervalState,
    /// Number of members in the component; 0 unless the state is `Primary` or `NonPrimary`.
    pub component_size: u32,
}

/// Maximum difference between the journal's and the error log's timestamps for the same `mariadbd` start.
const SAME_START_TOLERANCE_MS: u64 = 5000;

/// Inserts a crash event wherever `mariadbd` started again without a logged stop or crash.
pub(super) fn insert_inferred_crashes(events: &mut Vec<TimelineEvent>, lane_count: usize) {
    for lane in 0..lane_count {
        let mut crashes = Vec::new();
        // Start time of the current run, and whether it came from the error log rather than the journal.
        let mut running_since: Option<(Timestamp, bool)> = None;
        let mut recovery: Option<()> = None;
        for (index, event) in events.iter().enumerate().filter(|(_, e)| e.lane == lane) {
            match &event.log_event {
                Some(ErrorLogEvent::PositionRecoveryStarted) => recovery = Some(()),
                // A `--wsrep-recover` run exits without logging a shutdown.
                Some(ErrorLogEvent::ServerStarted(_)) if recovery.take().is_some() => {}
                Some(ErrorLogEvent::ServerStarted(pid)) => {
                    // The journal and the error log both record each start, with slightly different timestamps.
                    let same_start = running_since.is_some_and(|(since, from_log)| {
                        from_log != pid.is_some() && event.at.millis_since(since) < SAME_START_TOLERANCE_MS
                    });
                    if running_since.is_some() && !same_start {
                        crashes.push((index, event.at, event.evidence.clone()));
                    }
                    running_since = Some((event.at, pid.is_some()));
                }
                Some(ErrorLogEvent::Stopped | ErrorLogEvent::Crashed(_)) => running_since = None,
                _ => {}
            }
        }
        for (index, when, evidence) in crashes.into_iter().rev() {
            let text = "unclean exit before this time: mariadbd starts with no shutdown logged".to_owned();
            let log_event = Some(ErrorLogEvent::Crashed(String::new()));
            events.insert(
                index,
                TimelineEvent { at: when, lane, kind: TimelineEventKind::Crash, text, evidence, log_event },
            );
        }
    }
}

/// Builds the state intervals of all members up to `end`. A member has no interval before its first state event.
pub(super) fn build_intervals(events: &[TimelineEvent], lane_count: usize, end: Timestamp) -> Vec<StateInterval> {
    let mut intervals = Vec::new();
    for lane in 0..lane_count {
        let mut current: Option<(Timestamp, MariadbdIntervalState, u32)> = None;
        let mut recovering = false;
        for event in events.iter().filter(|e| e.lane == lane) {
            let Some(log_event) = &event.log_event else { continue };
            let next = match log_event {
                ErrorLogEvent::PositionRecoveryStarted => {
                    recovering = true;
                    Some((MariadbdIntervalState::RecoveringPosition, 0))
                }
                ErrorLogEvent::ServerStarted(_) if recovering => {
                    recovering = false;
                    Some((MariadbdIntervalState::RecoveringPosition, 0))
                }
                ErrorLogEvent::ServerStarted(_) => Some((MariadbdIntervalState::Starting, 0)),
                ErrorLogEvent::Component { is_primary: true, member_count } => {
                    Some((MariadbdIntervalState::Primary, *member_count))
                }
                ErrorLogEvent::Component { is_primary: false, member_count } => {
                    Some((MariadbdIntervalState::NonPrimary, *member_count))
                }
                ErrorLogEvent::Stopped | ErrorLogEvent::Crashed(_) => Some((MariadbdIntervalState::Down, 0)),
                _ => None,
            };
            let Some((state, members)) = next else { continue };
            if current.is_some_and(|(_, s, m)| (s, m) == (state, members)) {
                continue;
            }
            if let Some((from, state, component_size)) = current.filter(|(from, _, _)| event.at > *from) {
                intervals.push(StateInterval { lane, from, to: event.at, state, component_size });
            }
            current = Some((event.at, state, members));
        }
        if let Some((from, state, component_size)) = current {
            intervals.push(StateInterval { lane, from, to: end.max(from), state, component_size });
        }
    }
    intervals
}

impl SupportingLogLine {
    /// Creates the evidence for line `number` of `file`, truncating the text to 400 characters.
    pub(super) fn new(file: &str, number: usize, text: &str) -> SupportingLogLine {
        SupportingLogLine { location: format!("{file}:{number}"), text: text.chars().take(400).collect() }
    }
}
