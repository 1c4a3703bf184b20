//! What a member has met lately, by its journal. That tells what may come again; no decision of a member rests on it.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use galera::timestamp::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The event of an [`SstMeasurement`].
pub const SST_MEASURED_EVENT: &str = "sst.measured";
/// The event of [`DetectedEvent::OutOfMemory`].
pub const OOM_KILLED_EVENT: &str = "oom.killed";

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The events that others are told, with those details that are short and hold no text of a client or a person.
const PUBLISHED_EVENTS: [(&str, &[&str]); 6] = [
    ("mariadbd.started", &["mode"]),
    ("mariadbd.died", &["status"]),
    ("mariadbd.stopped", &["status", "grastate"]),
    ("view.changed", &["state", "size", "primary"]),
    (SST_MEASURED_EVENT, &["seconds"]),
    (OOM_KILLED_EVENT, &[]),
];
/// So many of them: an observation is sent each second.
const MAX_RECENT_EVENTS: usize = 6;

/// What the journal tells.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JournalStats {
    /// The last full copy that it received.
    pub last_sst: Option<SstMeasurement>,
    /// How often its `mariadbd` died within the last day.
    pub crashes_last_day: usize,
    /// How often the kernel ran out of memory then.
    pub oom_kills_last_day: usize,
    /// The longest time in seconds for which it served without a member that came back, within the last 30 days.
    pub longest_peer_absence_secs: Option<u64>,
    /// Its last events, the newest first.
    pub recent_events: Vec<JournalStatsEntry>,
}

/// A full copy, from its first bytes until the server had it open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SstMeasurement {
    /// When it ended.
    pub at: Timestamp,
    /// The size of the data then.
    pub bytes: u64,
    /// How long it took.
    pub seconds: u64,
}

/// A line of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalStatsEntry {
    /// When.
    pub at: String,
    /// What.
    pub event: String,
    /// More of that.
    pub details: Value,
}

impl JournalStatsEntry {
    fn into_published(mut self) -> Option<JournalStatsEntry> {
        let (_, details) = PUBLISHED_EVENTS.iter().find(|(event, _)| *event == self.event)?;
        self.details.as_object_mut()?.retain(|name, _| details.contains(&name.as_str()));
        Some(self)
    }
}

impl JournalStats {
    /// From the text of a journal. A line that is torn is left out.
    pub fn from_journal(journal: &str, now: Timestamp) -> JournalStats {
        let (mut stats, mut absences) = (JournalStats::default(), AbsenceTracker::default());
        for entry in journal.lines().filter_map(|line| serde_json::from_str::<JournalStatsEntry>(line).ok()) {
            let Some(at) = Timestamp::parse(&entry.at) else { continue };
            let within = |window| at >= now.saturating_sub(window);
            match entry.event.as_str() {
                SST_MEASURED_EVENT => stats.last_sst = SstMeasurement::deserialize(&entry.details).ok(),
                OOM_KILLED_EVENT => stats.oom_kills_last_day += usize::from(within(DAY)),
                "mariadbd.died" => stats.crashes_last_day += usize::from(within(DAY)),
                // Who came and went meanwhile is not known.
                "mariadbd.started" | "mariadbd.adopted" => absences = AbsenceTracker::default(),
                "view.changed" => {
                    let absence = absences.on_view_change(at, &entry.details).filter(|_| within(30 * DAY));
                    stats.longest_peer_absence_secs = stats.longest_peer_absence_secs.max(absence);
                }
                _ => {}
            }
            stats.recent_events.extend(entry.into_published());
        }
        JournalStats { recent_events: stats.recent_events.into_iter().rev().take(MAX_RECENT_EVENTS).collect(), ..stats }
    }
}

/// Members by their addresses. Absences are told by who stays: a member that loses power writes nothing.
#[derive(Default)]
struct AbsenceTracker {
    present: BTreeSet<String>,
    left_at: BTreeMap<String, Timestamp>,
}

impl AbsenceTracker {
    /// The longest absence that ends with this view. Without a quorum nothing is written, and nothing is missed.
    fn on_view_change(&mut self, at: Timestamp, view: &Value) -> Option<u64> {
        if view.get("primary") != Some(&Value::Bool(true)) {
            *self = AbsenceTracker::default();
            return None;
        }
        // An arbitrator has no address.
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
