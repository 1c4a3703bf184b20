//! Computes the [`JournalStats`] that a member publishes from its event journal.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use galera::timestamp::Timestamp;
use protocol::types::journal_stats::{JournalStats, OOM_KILLED_EVENT, ParsedJournalLine, SST_MEASURED_EVENT};
use serde_json::Value;

const DAY: Duration = Duration::from_hours(24);
/// The journal events that are published in observations, each with the details to keep. Those details are short and
/// contain no text from clients or operators.
const PUBLISHED_EVENTS: [(&str, &[&str]); 7] = [
    ("mariadbd.started", &["mode"]),
    ("mariadbd.crashed", &["status"]),
    ("mariadbd.stopped", &["status", "grastate"]),
    ("view.changed", &["state", "size", "primary"]),
    ("writer.opened", &["previous"]),
    (SST_MEASURED_EVENT, &["seconds"]),
    (OOM_KILLED_EVENT, &[]),
];
/// Limit on published journal events, kept small because an observation is sent every second.
const MAX_RECENT_EVENTS: usize = 6;

fn into_published(mut entry: ParsedJournalLine) -> Option<ParsedJournalLine> {
    let (_, details) = PUBLISHED_EVENTS.iter().find(|(event, _)| *event == entry.event)?;
    entry.details.as_object_mut()?.retain(|name, _| details.contains(&name.as_str()));
    Some(entry)
}

/// Computes the statistics from the text of the journals. Truncated or malformed lines are skipped.
pub fn compute_journal_stats(journal: &str, now: Timestamp) -> JournalStats {
    let (mut stats, mut absences) = (JournalStats::default(), AbsenceTracker::default());
    for entry in journal.lines().filter_map(|line| serde_json::from_str::<ParsedJournalLine>(line).ok()) {
        let Some(at) = Timestamp::parse(&entry.at) else { continue };
        let within = |window| at >= now.saturating_sub(window);
        match entry.event.as_str() {
            OOM_KILLED_EVENT => stats.oom_kills_last_day += usize::from(within(DAY)),
            "mariadbd.crashed" => stats.crashes_last_day += usize::from(within(DAY)),
            // View changes while this member was down are unknown, so start over.
            "mariadbd.started" | "mariadbd.adopted" => absences = AbsenceTracker::default(),
            "view.changed" => {
                let absence = absences.on_view_change(at, &entry.details).filter(|_| within(30 * DAY));
                stats.longest_peer_absence_secs = stats.longest_peer_absence_secs.max(absence);
            }
            _ => {}
        }
        stats.recent_events.extend(into_published(entry));
    }
    stats.recent_events.sort_by(|a, b| a.at.cmp(&b.at));
    JournalStats { recent_events: stats.recent_events.into_iter().rev().take(MAX_RECENT_EVENTS).collect(), ..stats }
}

/// Measures peer absences from view changes, by address. The remaining members must measure them, because a member that
/// loses power logs nothing.
#[derive(Default)]
struct AbsenceTracker {
    present: BTreeSet<String>,
    left_at: BTreeMap<String, Timestamp>,
}

impl AbsenceTracker {
    /// Returns the longest absence, in seconds, that ends with this view. A non-primary view resets the tracker,
    /// because absent members miss no writes while there is no quorum.
    fn on_view_change(&mut self, at: Timestamp, view: &Value) -> Option<u64> {
        if view.get("primary") != Some(&Value::Bool(true)) {
            *self = AbsenceTracker::default();
            return None;
        }
        // Skip arbitrators, which have no address in the member list.
        let present = view
            .get("members")?
            .as_str()?
            .split(',')
            .filter(|address| address.contains(':'))
            .map(String::from)
            .collect();
        self.left_at.extend(self.present.difference(&present).map(|address| (address.clone(), at)));
        self.present = present;
        self.present
            .iter()
            .filter_map(|address| self.left_at.remove(address))
            .map(|left_at| at.millis_since(left_at) / 1000)
            .max()
    }
}
