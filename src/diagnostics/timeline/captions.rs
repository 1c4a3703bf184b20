//! The prose of a timeline, as text and as a page. Markup and escaping are left to `timeline`.

use std::fmt;

use galera::timestamp::Timestamp;

/// What is concluded from logs, and what they leave open.
pub enum LogInferenceText {
    /// Two starts follow each other.
    UncleanShutdown,
    /// Why a member is not seen.
    NoLog,
    /// Why its position is unknown.
    NoPosition,
    /// Why its galera-start is not seen.
    NoSupervisor,
    /// Why its SQL is closed.
    SqlNotOpen,
    /// The verdict rests on observations.
    BasedOnAgents,
    /// The verdict rests on logs.
    BasedOnLogs,
}

impl fmt::Display for LogInferenceText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UncleanShutdown => write!(f, "ended uncleanly before this: a start follows, and no shutdown"),
            Self::NoLog => write!(f, "there is no log of it"),
            Self::NoPosition => write!(f, "its log does not tell"),
            Self::NoSupervisor => write!(f, "only its log is there"),
            Self::SqlNotOpen => write!(f, "not opened yet"),
            Self::BasedOnAgents => write!(f, "what the agents and processes showed when this was collected"),
            Self::BasedOnLogs => write!(
                f,
                "what the logs alone say of the members at their end (one without a log counts as not reachable)"
            ),
        }
    }
}

/// What stands around the events.
pub enum TimelineCaption<'a> {
    /// There are no events.
    NoEvents,
    /// The heading of the notes.
    NotesHeading,
    /// The heading of the picture.
    ChartHeading,
    /// The picture, for one who cannot see it.
    ChartAltText,
    /// A lane has no events.
    EmptyLane,
    /// How the picture is read.
    Legend,
    /// The events of this day follow.
    DayHeading(&'a str),
    /// So many do not fit on the page.
    MoreEvents(usize),
    /// So many lines of an event do not fit on the page.
    MoreEvidence(usize),
    /// So many further lines say the same.
    MoreLines(usize),
}

impl fmt::Display for TimelineCaption<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoEvents => write!(f, "Nothing happened in this time that the logs tell of."),
            Self::NotesHeading => write!(f, "To be known"),
            Self::ChartHeading => write!(f, "What each member was at"),
            Self::ChartAltText => write!(f, "A lane for each member, from left to right in time"),
            Self::EmptyLane => write!(f, "nothing of this member is known in this time"),
            Self::Legend => write!(f, "A grey gap: a long silence, cut short. A sign leads to its row."),
            Self::DayHeading(date) => write!(f, "{date} (UTC, by each member's clock)"),
            Self::MoreEvents(more) => {
                write!(f, "{more} later events are left out here; the timeline as text has them.")
            }
            Self::MoreEvidence(more) => write!(f, "and {more} lines more like these"),
            Self::MoreLines(more) => write!(f, " (and {more} lines more)"),
        }
    }
}

/// The title of the page. Logs alone do not name their `cluster`.
pub fn timeline_title(cluster: &str) -> String {
    if cluster.is_empty() { "Timeline".to_owned() } else { format!("Timeline of cluster {cluster}") }
}

/// What the page covers.
pub fn describe_time_window(from: Timestamp, to: Timestamp, members: usize, events: usize) -> String {
    let members = if members == 1 { "one member".to_owned() } else { format!("{members} members") };
    format!("{from} to {to} UTC, {members}, {events} events. Times are by each member's clock.")
}

/// A view that a log tells of.
pub fn describe_view(primary: bool, seq: impl fmt::Display, representative: &str, members: &[String]) -> String {
    let member_list = if members.is_empty() { String::new() } else { format!(": {}", members.join(", ")) };
    let kind = if primary { "primary" } else { "non-primary" };
    format!("{kind} view {seq} of {representative}{member_list}")
}
