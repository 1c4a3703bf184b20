//! The summary that opens a timeline: when clients could not write, for how long, why, and what ended it.

use std::cmp::Reverse;
use std::fmt::Write as _;

use galera::timestamp::{Timestamp, format_duration_ms};
use protocol::terminal_text::{sanitize_for_terminal, wrap_after_prefix};

use super::Timeline;
use super::outages::{Outage, format_time_near};
use super::write_availability::WriteAvailability;

/// Number of outages in the short form of the summary.
pub const BRIEF_OUTAGE_COUNT: usize = 3;
/// Minimum total time of unknown write availability that the summary mentions.
const MIN_UNKNOWN_MS: u64 = 5000;

impl Timeline {
    /// Returns the summary's headline: one or two sentences on whether clients could write.
    pub fn headline(&self) -> String {
        let (confirmed, possible): (Vec<&Outage>, Vec<&Outage>) = self.outages.iter().partition(|o| o.is_confirmed());
        let total = format_duration_ms(confirmed.iter().map(|outage| outage.min_duration_ms).sum());
        let bound = if confirmed.iter().all(|outage| has_exact_duration(outage)) { "" } else { "at least " };
        let mut sentences = match confirmed.len() {
            0 => Vec::new(),
            1 => vec![format!("Clients could not write for {bound}{total}.")],
            count => vec![format!("Clients could not write {count} times, for {bound}{total} in total.")],
        };
        match possible.len() {
            0 => {}
            1 => sentences.push("One possible outage cannot be confirmed, because logs are missing.".to_owned()),
            count => sentences.push(format!("{count} possible outages cannot be confirmed, because logs are missing.")),
        }
        match self.outages.last() {
            Some(last) if last.end.is_none() => sentences.push("The logs end before writes resume.".to_owned()),
            Some(_) => {}
            None if self.writes.iter().any(|interval| interval.state == WriteAvailability::Accepted) => {
                sentences.push("The logs show no outage.".to_owned());
            }
            None => sentences.push("The logs do not show whether clients could write.".to_owned()),
        }
        sentences.join(" ")
    }

    /// Returns the sentences that say what the summary is based on, and what it cannot show.
    pub(super) fn summary_limits(&self) -> String {
        let Some((from, to)) = self.span() else { return String::new() };
        let is_outage = |at: Timestamp| {
            self.outages.iter().any(|o| o.earliest_start.is_none_or(|s| s <= at) && o.end.is_none_or(|end| at < end))
        };
        let unknown = self.writes.iter().filter(|i| i.state == WriteAvailability::Unknown && !is_outage(i.from));
        let unknown_ms: u64 = unknown.map(|interval| interval.to.millis_since(interval.from)).sum();
        let mut text = format!("The logs cover {from} to {} UTC.", format_time_near(to, from));
        if unknown_ms >= MIN_UNKNOWN_MS {
            let duration = format_duration_ms(unknown_ms);
            let _ = write!(text, " For {duration} of that time, they do not show whether clients could write.");
        }
        text + " They do not show proxy failures, or the seconds for which commits wait until Galera detects a failure."
    }

    /// Renders the summary for a terminal, with only the `max_outages` longest outages.
    pub fn render_summary_text(&self, max_outages: usize) -> String {
        let mut shown: Vec<(usize, &Outage)> = (1..).zip(&self.outages).collect();
        shown.sort_by_key(|(_, outage)| (outage.end.is_some(), Reverse(outage.min_duration_ms)));
        shown.truncate(max_outages);
        shown.sort_by_key(|(number, _)| *number);
        let mut out = wrap_after_prefix("", &self.headline()) + "\n";
        for (number, outage) in &shown {
            let _ = writeln!(out, "\n{}", outage_title(*number, outage));
            for (label, text) in outage_rows(outage) {
                let _ = writeln!(out, "{}", wrap_after_prefix(&format!("  {label:10}"), &text));
            }
        }
        if shown.len() < self.outages.len() {
            let _ = writeln!(out, "\nShorter outages that are not shown: {}.", self.outages.len() - shown.len());
        }
        if !self.writes.is_empty() {
            let _ = writeln!(out, "\n{}", wrap_after_prefix("", &self.summary_limits()));
        }
        sanitize_for_terminal(&out)
    }
}

fn has_exact_duration(outage: &Outage) -> bool {
    outage.max_duration_ms().is_some_and(|max| max.saturating_sub(outage.min_duration_ms) < 1000)
}

/// Returns the heading of an outage, with its duration.
pub(super) fn outage_title(number: usize, outage: &Outage) -> String {
    let min = format_duration_ms(outage.min_duration_ms);
    match (outage.is_confirmed(), outage.max_duration_ms().map(format_duration_ms)) {
        (true, _) if has_exact_duration(outage) => format!("Outage {number}: {min}"),
        (true, Some(max)) => format!("Outage {number}: at least {min}, at most {max}"),
        (true, None) => format!("Outage {number}: at least {min}"),
        (false, Some(max)) => format!("Outage {number} (not confirmed): at most {max}"),
        (false, None) => format!("Outage {number} (not confirmed)"),
    }
}

/// Returns the details of an outage, as pairs of label and text.
pub(super) fn outage_rows(outage: &Outage) -> Vec<(&'static str, String)> {
    let began = match outage.earliest_start {
        Some(earliest) if outage.start.millis_since(earliest) < 1000 => format!("{} UTC", outage.start),
        Some(earliest) => format!("between {earliest} and {} UTC", format_time_near(outage.start, earliest)),
        None => format!("{} UTC or earlier", outage.start),
    };
    let ended = outage.end.map_or_else(|| "not within these logs".to_owned(), |end| format!("{end} UTC"));
    let mut rows = vec![("Began", began), ("Ended", ended), ("Cause", outage.causes.join(" "))];
    rows.extend(outage.ended_by.clone().map(|text| ("Ended by", text)));
    rows
}
