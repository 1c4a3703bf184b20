//! Merges the event journals of all members into one timeline: a list of events, and each member's states over time.

mod chart;
mod page;
mod states;
#[cfg(test)]
mod tests;

use std::fmt::Write as _;

use diagnostics::journal_event::{EventKind, JournalEvent};
use galera::timestamp::Timestamp;
use serde_json::{Value, json};
use terminal::wrap_after_prefix;

use self::states::{MemberHistory, StateInterval};

const NO_EVENTS: &str = "The journals contain no events in this time range.";
/// Number of events in the short form of the list.
const BRIEF_EVENT_COUNT: usize = 10;

/// What an incident report has collected from one member for the timeline.
#[derive(Debug, Clone)]
pub struct MemberJournal {
    pub member: String,
    /// The journals of the supervisor and the agent, as JSON Lines. Empty if they could not be collected.
    pub text: String,
    /// Start time of the `mariadbd` that was running when the report was collected, if any.
    pub running_since: Option<Timestamp>,
}

#[derive(Debug, Clone)]
struct TimelineEvent {
    /// Time of the event according to the member's own clock.
    at: Timestamp,
    member: String,
    kind: EventKind,
    text: String,
}

/// One member's row in the chart.
#[derive(Debug, Clone)]
struct Lane {
    member: String,
    intervals: Vec<StateInterval>,
}

/// The events and states of all members within a time range.
#[derive(Debug, Clone)]
pub struct Timeline {
    from: Timestamp,
    to: Timestamp,
    lanes: Vec<Lane>,
    /// Sorted by time.
    events: Vec<TimelineEvent>,
}

impl Timeline {
    /// Builds the timeline of `from..=to`. Earlier events are not listed, but determine the states at `from`. Malformed
    /// lines are skipped, because a crash may have truncated one.
    pub fn from_journals(journals: &[MemberJournal], from: Timestamp, to: Timestamp) -> Timeline {
        let (mut lanes, mut events) = (Vec::new(), Vec::new());
        for MemberJournal { member, text, running_since } in journals {
            let mut journal: Vec<JournalEvent> = text.lines().filter_map(JournalEvent::parse).collect();
            journal.sort_by_key(|event| event.at);
            let history = MemberHistory::from_events(&journal, *running_since);
            lanes.push(Lane { member: member.clone(), intervals: history.intervals_within(from, to) });

            let recorded = journal.iter().map(|event| (event.at, event.kind(), event.describe()));
            let unrecorded = history.unclean_exits.iter().map(|exit| (exit.before, EventKind::Crash, exit.to_string()));
            let in_range = unrecorded.chain(recorded).filter(|(at, ..)| (from..=to).contains(at));
            events.extend(in_range.map(|(at, kind, text)| TimelineEvent { at, member: member.clone(), kind, text }));
        }
        events.sort_by_key(|event| event.at);
        Timeline { from, to, lanes, events }
    }

    /// Renders all events as text wrapped at 80 columns, under a heading for each day.
    pub fn render_events(&self) -> String {
        self.render_event_lines(&self.events.iter().collect::<Vec<_>>())
    }

    /// Renders the last few events, without routine steps.
    pub fn render_last_events(&self) -> String {
        let notable: Vec<&TimelineEvent> = self.events.iter().filter(|event| event.kind != EventKind::Note).collect();
        self.render_event_lines(notable.get(notable.len().saturating_sub(BRIEF_EVENT_COUNT)..).unwrap_or_default())
    }

    fn render_event_lines(&self, events: &[&TimelineEvent]) -> String {
        if events.is_empty() {
            return format!("{NO_EVENTS}\n");
        }
        let width = self.lanes.iter().map(|lane| lane.member.chars().count()).max().unwrap_or_default();
        let mut out = String::new();
        for day in events.chunk_by(|a, b| date_of(a.at) == date_of(b.at)) {
            let date = day.first().map(|event| date_of(event.at)).unwrap_or_default();
            let _ = writeln!(out, "{date} (UTC, by each member's clock)");
            for TimelineEvent { at, member, kind, text } in day {
                let prefix = format!("  {}  {member:width$}  {:9}  ", at.time_of_day(), kind.label());
                let _ = writeln!(out, "{}", wrap_after_prefix(&prefix, text));
            }
        }
        out
    }

    /// Returns all events as a JSON array, with times in RFC 3339.
    pub fn events_json(&self) -> Value {
        let to_json = |TimelineEvent { at, member, kind, text }: &TimelineEvent| json!({ "at": at.to_rfc3339(), "member": member, "kind": kind.label(), "text": text });
        self.events.iter().map(to_json).collect()
    }
}

fn date_of(at: Timestamp) -> String {
    at.to_rfc3339().chars().take_while(|c| *c != 'T').collect()
}
