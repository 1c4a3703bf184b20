//! Renders a timeline as a self-contained HTML page that can be mailed, printed and read without JavaScript.

use std::fmt::Write as _;

use super::assets::{SCRIPT, STYLE};
use super::captions::{NO_EVENTS, timeline_subtitle, timeline_title};
use super::summary::{outage_rows, outage_title};
use super::svg::{NARROW_CHART, SVG_PATTERN_DEFS, WIDE_CHART, marker_shape};
use super::{Timeline, TimelineEvent, TimelineEventKind};

/// Maximum number of events in the HTML table. The text form lists all of them.
const MAX_TABLE_ROWS: usize = 4000;
/// Maximum number of log lines shown for one event; the rest are only counted.
const MAX_EVIDENCE_LINES: usize = 12;

impl Timeline {
    pub fn render_html(&self) -> String {
        let title = timeline_title(&escape_html(&self.cluster));
        let mut page = format!(
            "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<meta name=\"viewport\" \
             content=\"width=device-width, initial-scale=1\">\n\
             <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'; \
             script-src 'unsafe-inline'\">\n\
             <title>{title}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>\n<header>\n<h1>{title}</h1>\n<p \
             class=\"window\">{}</p>\n</header>\n",
            self.time_range_caption()
        );
        self.write_summary(&mut page);
        let (wide, narrow) = (self.render_svg(&WIDE_CHART), self.render_svg(&NARROW_CHART));
        let _ = write!(
            page,
            "<section>\n<h2>Timeline</h2>\n{SVG_PATTERN_DEFS}<div class=\"chart wide\">\n{wide}</div>\n<div \
             class=\"chart narrow\">\n{narrow}</div>\n{}</section>\n",
            render_legend()
        );
        self.write_diagnosis(&mut page);
        if !self.notes.is_empty() {
            page.push_str("<section class=\"notes\">\n<h2>Notes</h2>\n<ul>\n");
            for note in &self.notes {
                let _ = writeln!(page, "<li>{}</li>", escape_html(note));
            }
            page.push_str("</ul>\n</section>\n");
        }
        self.write_table(&mut page);
        let _ = write!(page, "<script>\n{SCRIPT}</script>\n</body>\n</html>\n");
        page
    }

    fn time_range_caption(&self) -> String {
        match self.span() {
            Some((from, to)) => timeline_subtitle(from, to, self.lanes.len(), self.events.len()),
            None => NO_EVENTS.to_owned(),
        }
    }

    fn write_summary(&self, page: &mut String) {
        let class = if self.outages.is_empty() { "summary" } else { "summary outage" };
        let _ = writeln!(page, "<section class=\"{class}\">\n<h2>{}</h2>", escape_html(&self.headline()));
        for (number, outage) in (1..).zip(&self.outages) {
            let _ = writeln!(page, "<h3>{}</h3>\n<dl>", escape_html(&outage_title(number, outage)));
            for (label, text) in outage_rows(outage) {
                let _ = writeln!(page, "<dt>{label}</dt><dd>{}</dd>", escape_html(&text));
            }
            page.push_str("</dl>\n");
        }
        let _ = writeln!(page, "<p class=\"small\">{}</p>\n</section>", escape_html(&self.summary_limits()));
    }

    fn write_diagnosis(&self, page: &mut String) {
        let Some(diagnosis) = &self.diagnosis else { return };
        let _ = write!(
            page,
            "<section class=\"diagnosis\">\n<h2>Final state: {}</h2>\n<p><b>{}.</b></p>\n{}<p class=\"small\">{}. Confidence: \
             {}.</p>\n",
            diagnosis.code,
            escape_html(&diagnosis.finding.to_string()),
            if self.diagnosed_from_agents {
                format!("<p>{}.</p>\n", escape_html(&diagnosis.advice.to_string()))
            } else {
                String::new()
            },
            escape_html(self.diagnosis_basis()),
            diagnosis.confidence
        );
        page.push_str("<table class=\"members\">\n");
        for member in &diagnosis.members {
            let _ = writeln!(
                page,
                "<tr><th>{}</th><td>{}</td><td>{}</td></tr>",
                escape_html(&member.name),
                member.code,
                escape_html(&member.message())
            );
        }
        page.push_str("</table>\n</section>\n");
    }

    fn write_table(&self, page: &mut String) {
        let _ = writeln!(
            page,
            "<section>\n<h2>Events</h2>\n<input type=\"checkbox\" id=\"all\"> <label for=\"all\">Show all {} \
             events, not only the {} key events</label>",
            self.events.len(),
            self.events.iter().filter(|event| event.is_key).count()
        );
        page.push_str("<table class=\"events\">\n<thead><tr><th>Time</th><th>Member</th><th></th><th>What happened</th></tr></thead>\n<tbody>\n");
        let mut day = String::new();
        for (index, event) in self.events.iter().enumerate().take(MAX_TABLE_ROWS) {
            let when = event.at.to_string();
            let (date, _) = when.split_once(' ').unwrap_or_default();
            if day != date {
                date.clone_into(&mut day);
                let _ = writeln!(page, "<tr class=\"day\"><th colspan=\"4\">{date}</th></tr>");
            }
            self.write_row(page, index, event);
        }
        page.push_str("</tbody>\n</table>\n");
        if let Some(more) = self.events.len().checked_sub(MAX_TABLE_ROWS).filter(|more| *more > 0) {
            let _ = writeln!(page, "<p>{more} later events are omitted; the text timeline lists them.</p>");
        }
        page.push_str("</section>\n");
    }

    fn write_row(&self, page: &mut String, index: usize, event: &TimelineEvent) {
        let class = event.kind.label().replace(' ', "-");
        let detail = if event.is_key { "" } else { " detail" };
        let clock = event.at.to_rfc3339();
        let shown = clock.get(11..19).unwrap_or_default();
        let marker = format!(
            "<svg class=\"key marker {class}\" viewBox=\"-7 -7 14 14\">{}</svg>",
            marker_shape(event.kind, 0.0, 0.0)
        );
        let _ = write!(
            page,
            "<tr id=\"e{index}\" class=\"{class}{detail}\"><td class=\"clock\"><time \
             datetime=\"{clock}\">{shown}</time></td><td class=\"lane\">{}</td><td>{marker}</td><td>",
            escape_html(self.lane_name(event.lane))
        );
        if event.evidence.is_empty() {
            let _ = writeln!(page, "{}</td></tr>", escape_html(&event.text));
            return;
        }
        let _ = write!(page, "<details><summary>{}</summary><pre>", escape_html(&event.text));
        for line in event.evidence.iter().take(MAX_EVIDENCE_LINES) {
            let _ = writeln!(page, "<i>{}</i> {}", escape_html(&line.location), escape_html(&line.text));
        }
        if let Some(more) = event.evidence.len().checked_sub(MAX_EVIDENCE_LINES).filter(|more| *more > 0) {
            let _ = writeln!(page, "and {more} more similar lines");
        }
        page.push_str("</pre></details></td></tr>\n");
    }
}

fn render_legend() -> String {
    let mut out = String::from("<p class=\"legend\">");
    for (class, label) in [
        ("primary", "accepts writes"),
        ("refused", "no writes"),
        ("nonprimary", "no quorum"),
        ("starting", "starting, joining or stopping"),
        ("recovering", "recovering position"),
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
        TimelineEventKind::Start,
        TimelineEventKind::Stop,
        TimelineEventKind::Crash,
        TimelineEventKind::StateTransfer,
        TimelineEventKind::Decision,
        TimelineEventKind::Diagnosis,
        TimelineEventKind::Problem,
    ] {
        let label = kind.label();
        let _ = write!(
            out,
            "<span class=\"wide\"><svg class=\"key marker {label}\" viewBox=\"-7 -7 14 14\">{}</svg>{label}</span>",
            marker_shape(kind, 0.0, 0.0)
        );
    }
    out.push_str("<span>Dashed gaps are shortened idle periods.</span><span class=\"wide\">Each marker links to its event.</span></p>\n");
    out
}

/// Escapes untrusted log text for HTML content and attributes. Control characters and bidirectional text marks are
/// replaced with U+FFFD.
pub fn escape_html(text: &str) -> String {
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
