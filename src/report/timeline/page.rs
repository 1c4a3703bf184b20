//! Renders a timeline as a self-contained HTML page without scripts, which can be mailed and printed.

use std::fmt::Write as _;

use diagnostics::journal_event::EventKind;

use super::chart::marker_shape;
use super::{NO_EVENTS, Timeline, date_of};

const STYLE: &str = include_str!("page.css");

impl Timeline {
    /// Renders the page. `state` describes the cluster when the report was collected, and `notes` are caveats such
    /// as missing journals.
    pub fn render_html(&self, cluster: &str, state: &str, notes: &[String]) -> String {
        let (cluster, from, to) = (escape_html(cluster), self.from, self.to);
        let state = escape_html(state);
        let notes: String = notes.iter().map(|note| format!("<li>{}</li>\n", escape_html(note))).collect();
        let (chart, legend, events) = (self.render_chart(), render_legend(), self.render_event_table());
        format!(
            r#"<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Timeline of cluster {cluster}</title>
<style>
{STYLE}</style>
</head>
<body>
<h1>Timeline of cluster {cluster}</h1>
<p class="window">{from} to {to} UTC. Times are by each member's clock.</p>
<p><b>State when collected:</b> {state}.</p>
<ul class="notes">
{notes}</ul>
<div class="chart">
{chart}</div>
{legend}<h2>Events</h2>
{events}</body>
</html>
"#
        )
    }

    fn render_event_table(&self) -> String {
        if self.events.is_empty() {
            return format!("<p>{NO_EVENTS}</p>\n");
        }
        let (mut table, mut day) = (String::from("<table class=\"events\">\n"), String::new());
        for (index, event) in self.events.iter().enumerate() {
            if day != date_of(event.at) {
                day = date_of(event.at);
                let _ = writeln!(table, r#"<tr><th colspan="4">{day}</th></tr>"#);
            }
            let (class, time) = (event.kind.label().replace(' ', "-"), event.at.time_of_day());
            let (member, text, marker) =
                (escape_html(&event.member), escape_html(&event.text), render_marker(event.kind));
            let _ = writeln!(
                table,
                r#"<tr id="e{index}" class="{class}"><td class="clock">{time}</td><td class="lane">{member}</td><td>{marker}</td><td>{text}</td></tr>"#
            );
        }
        table + "</table>\n"
    }
}

fn render_marker(kind: EventKind) -> String {
    let (class, shape) = (kind.label().replace(' ', "-"), marker_shape(kind, 0.0, 0.0));
    format!(r#"<svg class="key marker {class}" viewBox="-7 -7 14 14">{shape}</svg>"#)
}

fn render_legend() -> String {
    let mut out = String::from("<p class=\"legend\">");
    for (class, label) in [
        ("primary", "primary"),
        ("nonprimary", "no quorum"),
        ("starting", "starting, joining or stopping"),
        ("down", "down"),
        ("unknown", "unknown"),
    ] {
        let _ = write!(
            out,
            "<span><svg class=\"key band {class}\" viewBox=\"0 0 22 12\"><rect x=\".5\" y=\".5\" width=\"21\" \
             height=\"11\"/></svg>{label}</span>"
        );
    }
    for kind in [
        EventKind::Start,
        EventKind::Stop,
        EventKind::Crash,
        EventKind::StateTransfer,
        EventKind::Decision,
        EventKind::Diagnosis,
        EventKind::Problem,
    ] {
        let _ = write!(out, "<span>{}{}</span>", render_marker(kind), kind.label());
    }
    out.push_str(
        "<span>Dashed gaps are shortened idle periods.</span><span>Each marker links to its event.</span></p>\n",
    );
    out
}

/// Escapes untrusted text for HTML content and attributes. Control characters and bidirectional text marks are
/// replaced with U+FFFD.
pub(super) fn escape_html(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            '\t' => out.push(' '),
            '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => out.push('\u{fffd}'),
            c if c.is_control() => out.push('\u{fffd}'),
            c => out.push(c),
        }
    }
    out
}
