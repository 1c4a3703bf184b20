//! Renders a timeline as plain text.

use std::fmt::Write as _;

use protocol::terminal_text::{sanitize_for_terminal, wrap_after_prefix, wrap_indented};

use super::captions::NO_EVENTS;
use super::{BRIEF_OUTAGE_COUNT, Timeline, TimelineEvent, TimelineEventKind};

/// Maximum number of events in the short form of a timeline.
const BRIEF_EVENT_COUNT: usize = 10;

impl Timeline {
    /// Renders the summary, diagnosis, notes and all events as text wrapped at 80 columns.
    pub fn render_text(&self) -> String {
        self.render_preamble(usize::MAX) + &self.render_events_text()
    }

    /// Renders the same as [`Timeline::render_text`], but only the longest outages and the last key events.
    pub fn render_brief_text(&self) -> String {
        let preamble = self.render_preamble(BRIEF_OUTAGE_COUNT);
        if self.events.len() <= BRIEF_EVENT_COUNT {
            return preamble + &self.render_events_text();
        }
        let last: Vec<&TimelineEvent> = self.events.iter().rev().filter(|e| e.is_key).take(BRIEF_EVENT_COUNT).collect();
        let (shown, total) = (last.len(), self.events.len());
        let events = self.render_event_lines(last.into_iter().rev());
        format!("{preamble}The last {shown} key events (--all lists all {total} events):\n{events}")
    }

    fn render_preamble(&self, max_outages: usize) -> String {
        let mut out = self.render_summary_text(max_outages) + "\n";
        if let Some(diagnosis) = &self.diagnosis {
            let summary =
                if self.diagnosed_from_agents { diagnosis.to_string() } else { diagnosis.render_without_advice() };
            let _ = writeln!(out, "{}\n{summary}\n", wrap_indented("", &format!("{}:", self.diagnosis_basis())));
        }
        for note in &self.notes {
            let _ = writeln!(out, "{}", wrap_indented("", &format!("note: {note}")));
        }
        if self.events.is_empty() {
            let _ = writeln!(out, "{NO_EVENTS}");
        }
        sanitize_for_terminal(&out)
    }

    /// Renders only the events, grouped under a heading for each day.
    pub fn render_events_text(&self) -> String {
        self.render_event_lines(self.events.iter())
    }

    fn render_event_lines<'a>(&self, events: impl Iterator<Item = &'a TimelineEvent>) -> String {
        let mut out = String::new();
        let lane_width = self.lanes.iter().map(|l| l.chars().count()).max().unwrap_or_default();
        let mut day = String::new();
        for event in events {
            let when = event.at.to_string();
            let (date, clock) = when.split_once(' ').unwrap_or_default();
            if day != date {
                date.clone_into(&mut day);
                let _ = writeln!(out, "{date} (UTC, by each member's clock)");
            }
            let lane = self.lane_name(event.lane);
            let more = event.evidence.len().saturating_sub(1);
            let times = if more > 1 { format!(" (and {more} more lines)") } else { String::new() };
            let prefix = format!("  {clock}  {lane:lane_width$}  {} ", event.kind.symbol());
            let _ = writeln!(out, "{}", wrap_after_prefix(&prefix, &format!("{}{times}", strip_newlines(&event.text))));
        }
        sanitize_for_terminal(&out)
    }
}

/// Replaces line breaks with spaces, so that untrusted log text cannot forge output lines.
fn strip_newlines(text: &str) -> String {
    text.replace(['\n', '\r'], " ")
}

impl TimelineEventKind {
    /// Returns the character that marks this event kind in the text timeline.
    pub fn symbol(self) -> char {
        match self {
            TimelineEventKind::Start => '>',
            TimelineEventKind::Stop => '|',
            TimelineEventKind::Crash => 'X',
            TimelineEventKind::View { primary: true } => '+',
            TimelineEventKind::View { primary: false } => '-',
            TimelineEventKind::StateTransfer => '~',
            TimelineEventKind::Decision => '*',
            TimelineEventKind::Diagnosis => '=',
            TimelineEventKind::Problem => '!',
            TimelineEventKind::Note => ' ',
        }
    }

    /// Returns the name of this event kind in the HTML legend, which also serves as its CSS class.
    pub fn label(self) -> &'static str {
        match self {
            TimelineEventKind::Start => "start",
            TimelineEventKind::Stop => "stop",
            TimelineEventKind::Crash => "crash",
            TimelineEventKind::View { primary: true } => "view",
            TimelineEventKind::View { primary: false } => "no quorum",
            TimelineEventKind::StateTransfer => "transfer",
            TimelineEventKind::Decision => "decision",
            TimelineEventKind::Diagnosis => "diagnosis",
            TimelineEventKind::Problem => "problem",
            TimelineEventKind::Note => "note",
        }
    }
}
