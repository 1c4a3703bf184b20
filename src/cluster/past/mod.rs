//! What a member has met lately, by its journal. That tells what may come again; no decision of a member rests on it.

#[cfg(test)]
mod tests;
mod witness;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::witness::{Met, Witness};
use crate::galera::moment::Moment;

/// The event of an [`Sst`].
pub const SST_MEASURED: &str = "sst.measured";
/// The event of [`Met::OutOfMemory`].
pub const OOM_KILLED: &str = "oom.killed";

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The events that others are told, with those details that are short and hold no text of a client or a person.
const TOLD: [(&str, &[&str]); 6] = [
    ("mariadbd.started", &["mode"]),
    ("mariadbd.died", &["status"]),
    ("mariadbd.stopped", &["status", "grastate"]),
    ("view.changed", &["state", "size", "primary"]),
    (SST_MEASURED, &["seconds"]),
    (OOM_KILLED, &[]),
];
/// So many of them: an observation is sent each second.
const LAST: usize = 6;

/// What the journal tells.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Past {
    /// The last full copy that it received.
    pub last_sst: Option<Sst>,
    /// How often its `mariadbd` died within the last day.
    pub deaths: usize,
    /// How often the kernel ran out of memory then.
    pub oom_kills: usize,
    /// The longest time in seconds for which it served without a member that came back, within the last 30 days.
    pub longest_absence: Option<u64>,
    /// Its last events, the newest first.
    pub events: Vec<Entry>,
}

/// A full copy, from its first bytes until the server had it open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sst {
    /// When it ended.
    pub at: Moment,
    /// The size of the data then.
    pub bytes: u64,
    /// How long it took.
    pub seconds: u64,
}

/// A line of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// When.
    pub at: String,
    /// What.
    pub event: String,
    /// More of that.
    pub details: Value,
}

impl Entry {
    fn for_others(mut self) -> Option<Entry> {
        let (_, details) = TOLD.iter().find(|(event, _)| *event == self.event)?;
        self.details.as_object_mut()?.retain(|name, _| details.contains(&name.as_str()));
        Some(self)
    }
}

impl Past {
    /// From the text of a journal. A line that is torn is left out.
    pub fn of(journal: &str, now: Moment) -> Past {
        let (mut past, mut company) = (Past::default(), Company::default());
        for entry in journal.lines().filter_map(|line| serde_json::from_str::<Entry>(line).ok()) {
            let Some(at) = Moment::parse(&entry.at) else { continue };
            let within = |time| at >= now.before(time);
            match entry.event.as_str() {
                SST_MEASURED => past.last_sst = Sst::deserialize(&entry.details).ok(),
                OOM_KILLED => past.oom_kills += usize::from(within(DAY)),
                "mariadbd.died" => past.deaths += usize::from(within(DAY)),
                // Who came and went meanwhile is not known.
                "mariadbd.started" | "mariadbd.adopted" => company = Company::default(),
                "view.changed" => {
                    let absence = company.changes(at, &entry.details).filter(|_| within(30 * DAY));
                    past.longest_absence = past.longest_absence.max(absence);
                }
                _ => {}
            }
            past.events.extend(entry.for_others());
        }
        Past { events: past.events.into_iter().rev().take(LAST).collect(), ..past }
    }
}

/// Members by their addresses. Absences are told by who stays: a member that loses power writes nothing.
#[derive(Default)]
struct Company {
    here: BTreeSet<String>,
    left: BTreeMap<String, Moment>,
}

impl Company {
    /// The longest absence that ends with this view. Without a quorum nothing is written, and nothing is missed.
    fn changes(&mut self, at: Moment, view: &Value) -> Option<u64> {
        if view.get("primary") != Some(&Value::Bool(true)) {
            *self = Company::default();
            return None;
        }
        // An arbitrator has no address.
        let here = view.get("members")?.as_str()?.split(',').filter(|it| it.contains(':')).map(String::from).collect();
        self.left.extend(self.here.difference(&here).map(|who| (who.clone(), at)));
        self.here = here;
        self.here.iter().filter_map(|who| self.left.remove(who)).map(|left| at.since(left) / 1000).max()
    }
}
