//! JSON form of a timeline. Times are RFC 3339 in UTC, and a value that the logs do not show is `null`.

use galera::timestamp::Timestamp;
use serde_json::{Value, json};

use super::outages::Outage;
use super::state_intervals::StateInterval;
use super::write_availability::WriteInterval;
use super::{Timeline, TimelineEvent};

impl Timeline {
    /// Returns the timeline's summary as JSON: the headline, time span, outages, diagnosis and notes.
    pub fn summary_json(&self) -> Value {
        let outage = |outage: &Outage| {
            json!({
                "confirmed": outage.is_confirmed(),
                "earliest_start": outage.earliest_start.map(Timestamp::to_rfc3339),
                "start": outage.start.to_rfc3339(),
                "end": outage.end.map(Timestamp::to_rfc3339),
                "min_duration_ms": outage.min_duration_ms,
                "max_duration_ms": outage.max_duration_ms(),
                "causes": outage.causes,
                "ended_by": outage.ended_by,
            })
        };
        json!({
            "headline": self.headline(),
            "from": self.span().map(|(from, _)| from.to_rfc3339()),
            "to": self.span().map(|(_, to)| to.to_rfc3339()),
            "outages": self.outages.iter().map(outage).collect::<Value>(),
            "diagnosis": self.diagnosis.as_ref().map(|d| json!({ "code": d.code, "message": d.finding.to_string() })),
            "notes": self.notes,
        })
    }

    /// Returns the whole timeline as JSON: the summary, write availability, each member's states and all events.
    pub fn to_json(&self) -> Value {
        let write =
            |i: &WriteInterval| json!({ "from": i.from.to_rfc3339(), "to": i.to.to_rfc3339(), "state": i.state });
        let state = |i: &StateInterval| {
            let (from, to) = (i.from.to_rfc3339(), i.to.to_rfc3339());
            json!({ "from": from, "to": to, "state": i.state, "component_size": i.component_size })
        };
        let member = |(name, intervals): (&String, &Vec<StateInterval>)| {
            let states: Value = intervals.iter().map(state).collect();
            json!({ "name": name, "states": states })
        };
        let event = |event: &TimelineEvent| {
            json!({
                "at": event.at.to_rfc3339(),
                "member": self.lane_name(event.lane),
                "kind": event.kind.label(),
                "text": event.text,
                "sources": event.evidence.iter().map(|line| line.location.as_str()).collect::<Value>(),
            })
        };
        json!({
            "summary": self.summary_json(),
            "writes": self.writes.iter().map(write).collect::<Value>(),
            "members": self.lanes.iter().zip(&self.intervals).map(member).collect::<Value>(),
            "events": self.events.iter().map(event).collect::<Value>(),
        })
    }
}
