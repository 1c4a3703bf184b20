//! What each member was at, from when to when.

use galera::log_events::ErrorLogEvent;
use galera::timestamp::Timestamp;

use super::captions::LogInferenceText;
use super::{EvidenceLine, TimelineEvent, TimelineEventKind};

/// What a member was at.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IntervalState {
    /// `mariadbd` did not run.
    Down,
    /// It only looked for its position.
    RecoveringPosition,
    /// It ran, and was in no component yet.
    Starting,
    /// In a component with quorum.
    Primary,
    /// In a component without.
    NonPrimary,
}

/// A stretch of time in which a member was at one thing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateInterval {
    /// The member's lane.
    pub lane: usize,
    /// From when.
    pub from: Timestamp,
    /// Until when.
    pub to: Timestamp,
    /// What it was at.
    pub state: IntervalState,
    /// How many members its component had.
    pub component_size: u32,
}

/// How far apart journal and error log tell of one start, at most, in milliseconds.
const SAME_START_TOLERANCE_MS: u64 = 5000;

/// A life that ended without a word: a start that follows no end tells of it.
pub(super) fn insert_inferred_crashes(events: &mut Vec<TimelineEvent>, lane_count: usize) {
    for lane in 0..lane_count {
        let mut crashes = Vec::new();
        // Since when it lives, and whether its log says so.
        let mut running_since: Option<(Timestamp, bool)> = None;
        let mut recovery: Option<()> = None;
        for (index, event) in events.iter().enumerate().filter(|(_, e)| e.lane == lane) {
            match &event.log_event {
                Some(ErrorLogEvent::PositionRecoveryStarted) => recovery = Some(()),
                // A run that only finds the position ends by itself, and says nothing about it.
                Some(ErrorLogEvent::ServerStarted(_)) if recovery.take().is_some() => {}
                Some(ErrorLogEvent::ServerStarted(pid)) => {
                    // Journal and error log tell of the same start, each by its own clock.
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
            let text = LogInferenceText::UncleanShutdown.to_string();
            let log_event = Some(ErrorLogEvent::Crashed(String::new()));
            events.insert(
                index,
                TimelineEvent { at: when, lane, kind: TimelineEventKind::Crash, text, evidence, log_event },
            );
        }
    }
}

/// The bands of all lanes. Before the first word of a member nothing is known of it.
pub(super) fn build_intervals(events: &[TimelineEvent], lane_count: usize, end: Timestamp) -> Vec<StateInterval> {
    let mut intervals = Vec::new();
    for lane in 0..lane_count {
        let mut current: Option<(Timestamp, IntervalState, u32)> = None;
        let mut recovering = false;
        for event in events.iter().filter(|e| e.lane == lane) {
            let Some(log_event) = &event.log_event else { continue };
            let next = match log_event {
                ErrorLogEvent::PositionRecoveryStarted => {
                    recovering = true;
                    Some((IntervalState::RecoveringPosition, 0))
                }
                ErrorLogEvent::ServerStarted(_) if recovering => {
                    recovering = false;
                    Some((IntervalState::RecoveringPosition, 0))
                }
                ErrorLogEvent::ServerStarted(_) => Some((IntervalState::Starting, 0)),
                ErrorLogEvent::Component { is_primary: true, member_count } => {
                    Some((IntervalState::Primary, *member_count))
                }
                ErrorLogEvent::Component { is_primary: false, member_count } => {
                    Some((IntervalState::NonPrimary, *member_count))
                }
                ErrorLogEvent::Stopped | ErrorLogEvent::Crashed(_) => Some((IntervalState::Down, 0)),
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

impl EvidenceLine {
    /// One that was written in this file, at this number.
    pub(super) fn new(file: &str, number: usize, text: &str) -> EvidenceLine {
        EvidenceLine { location: format!("{file}:{number}"), text: text.chars().take(400).collect() }
    }
}
