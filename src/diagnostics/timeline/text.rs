//! A timeline as text.

use std::fmt::Write as _;

use protocol::text::{sanitize_for_terminal, wrap_after_prefix, wrap_indented};

use super::captions::TimelineCaption;
use super::{Timeline, TimelineEventKind};

impl Timeline {
    /// As text, on 80 columns: the verdict, then the events.
    pub fn render_text(&self) -> String {
        let mut out = String::new();
        if let Some(diagnosis) = &self.diagnosis {
            let summary =
                if self.diagnosed_from_agents { diagnosis.to_string() } else { diagnosis.render_without_advice() };
            let _ = writeln!(out, "{}\n{summary}\n", wrap_indented("", &format!("By {}:", self.diagnosis_basis())));
        }
        for note in &self.notes {
            let _ = writeln!(out, "{}", wrap_indented("", &format!("note: {note}")));
        }
        if self.events.is_empty() {
            let _ = writeln!(out, "{}", TimelineCaption::NoEvents);
        }
        sanitize_for_terminal(&out) + &self.render_events_text()
    }

    /// The events alone, under their days.
    pub fn render_events_text(&self) -> String {
        let mut out = String::new();
        let lane_width = self.lanes.iter().map(|l| l.chars().count()).max().unwrap_or_default();
        let mut day = String::new();
        for event in &self.events {
            let when = event.at.to_string();
            let (date, clock) = when.split_once(' ').unwrap_or_default();
            if day != date {
                date.clone_into(&mut day);
                let _ = writeln!(out, "{}", TimelineCaption::DayHeading(date));
            }
            let lane = self.lane_name(event.lane);
            let more = event.evidence.len().saturating_sub(1);
            let times = if more > 1 { TimelineCaption::MoreLines(more).to_string() } else { String::new() };
            let prefix = format!("  {clock}  {lane:lane_width$}  {} ", event.kind.symbol());
            let _ = writeln!(out, "{}", wrap_after_prefix(&prefix, &format!("{}{times}", strip_newlines(&event.text))));
        }
        sanitize_for_terminal(&out)
    }
}

/// What comes from logs stays on its line.
fn strip_newlines(text: &str) -> String {
    text.replace(['\n', '\r'], " ")
}

impl TimelineEventKind {
    /// One character for text.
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

    /// What it stands for.
    pub fn label(self) -> &'static str {
        match self {
            TimelineEventKind::Start => "start",
            TimelineEventKind::Stop => "stop",
            TimelineEventKind::Crash => "crash",
            TimelineEventKind::View { primary: true } => "view",
            TimelineEventKind::View { primary: false } => "no quorum",
            TimelineEventKind::StateTransfer => "transfer",
            TimelineEventKind::Decision => "order",
            TimelineEventKind::Diagnosis => "verdict",
            TimelineEventKind::Problem => "trouble",
            TimelineEventKind::Note => "note",
        }
    }
}
