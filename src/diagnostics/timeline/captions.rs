//! Captions shared by the text and HTML forms of a timeline. Callers add markup and escaping.

use std::fmt;

use galera::timestamp::Timestamp;

pub(super) const NO_EVENTS: &str = "The logs contain no events in this time range.";

/// Returns the page title. `cluster` is empty if the timeline was built from logs alone.
pub fn timeline_title(cluster: &str) -> String {
    if cluster.is_empty() { "Timeline".to_owned() } else { format!("Timeline of cluster {cluster}") }
}

/// Returns the subtitle with the time range and the number of members and events.
pub fn timeline_subtitle(from: Timestamp, to: Timestamp, members: usize, events: usize) -> String {
    let members = if members == 1 { "one member".to_owned() } else { format!("{members} members") };
    format!("{from} to {to} UTC, {members}, {events} events. Times are by each member's clock.")
}

/// Describes a Galera view from the error log by its kind, sequence number, representative and members.
pub fn describe_view(primary: bool, seq: impl fmt::Display, representative: &str, members: &[String]) -> String {
    let member_list = if members.is_empty() { String::new() } else { format!(": {}", members.join(", ")) };
    let kind = if primary { "primary" } else { "non-primary" };
    format!("{kind} view {seq} of {representative}{member_list}")
}
