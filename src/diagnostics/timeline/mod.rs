//! Merges the error logs and journals of all members into one timeline of events.
//!
//! Used for incident reports and for analyzing a directory of collected logs.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`journal`], [`journal_text`] | Parsing and describing journal events |
//! | `member_names` | Member names for Galera node UUIDs and addresses |
//! | `state_intervals` | Each member's state over time |
//! | `log_diagnosis` | Diagnosis from the end of the logs |
//! | `text`, [`html`], `svg`, [`captions`], `assets` | Rendering |

mod assets;
pub mod captions;
pub mod html;
pub mod journal;
pub mod journal_text;
mod log_diagnosis;
mod member_names;
mod state_intervals;
mod svg;
#[cfg(test)]
mod tests;
mod text;

use galera::log_events::{ErrorLogEntry, ErrorLogEvent, parse_error_log};
use galera::log_node_ids::LoggedNodeIds;
use galera::timestamp::Timestamp;
use galera::untrusted_log_text::copy_with_client_text_masked;
use protocol::types::cluster_topology::ClusterTopology;

use self::captions::describe_view;
use self::member_names::MemberNameIndex;
use self::state_intervals::StateInterval;
use crate::diagnosis::Diagnosis;

/// Contents of one error log or journal file, and the member that wrote it.
#[derive(Debug, Clone)]
pub struct LogSource {
    /// Member name derived from the file's path. A node name inside an error log can override it.
    pub member: String,
    /// File name, cited in the evidence for each event.
    pub file: String,
    pub kind: LogSourceKind,
    pub text: String,
}

/// Format of a log file that feeds the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogSourceKind {
    /// MariaDB's error log.
    ErrorLog,
    /// The JSON Lines journal of the supervisor or the agent.
    Journal,
}

/// Category of a timeline event, which selects its marker and color.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimelineEventKind {
    Start,
    /// `mariadbd` shut down cleanly.
    Stop,
    Crash,
    /// Galera installed a new view, primary or non-primary.
    View {
        primary: bool,
    },
    StateTransfer,
    /// An operator or a supervisor made a decision, such as a start, stop, fence or bootstrap.
    Decision,
    /// The cluster diagnosis changed.
    Diagnosis,
    Problem,
    Note,
}

/// A raw log or journal line that supports a timeline event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SupportingLogLine {
    /// Source of the line, as `file:line`.
    pub location: String,
    pub text: String,
}

/// One event on one member, derived from its error log or journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelineEvent {
    /// Time of the event according to the member's own clock.
    pub at: Timestamp,
    /// Index of the member in [`Timeline::lanes`].
    pub lane: usize,
    pub kind: TimelineEventKind,
    /// Description of the event, with Galera node UUIDs replaced by member names.
    pub text: String,
    pub evidence: Vec<SupportingLogLine>,
    /// The equivalent error log event, used to derive state intervals; `None` if there is none.
    log_event: Option<ErrorLogEvent>,
}

/// Merged, chronological record of events on all members, with state intervals and a diagnosis.
#[derive(Debug, Clone)]
pub struct Timeline {
    /// Name of the cluster; empty if unknown.
    pub cluster: String,
    /// Member names, one per horizontal lane of the chart.
    pub lanes: Vec<String>,
    /// All events, sorted by time.
    pub events: Vec<TimelineEvent>,
    pub intervals: Vec<StateInterval>,
    /// Caveats for the reader, such as clock skew or missing and truncated logs.
    pub notes: Vec<String>,
    pub diagnosis: Option<Diagnosis>,
    /// True if the diagnosis is based on live agent polls. Logs alone do not show what is running, so no advice is
    /// rendered otherwise.
    pub diagnosed_from_agents: bool,
}

/// Optional information for building a timeline, in addition to the log files.
#[derive(Debug, Clone, Default)]
pub struct TimelineContext {
    /// The configured members; `None` if only logs are available.
    pub cluster: Option<ClusterTopology>,
    /// Pairs of member name and Galera node UUID, taken from the agents and from `gvwstate.dat`.
    pub gcomm_uuids: Vec<(String, String)>,
    /// Events before this time are omitted.
    pub from: Option<Timestamp>,
    /// Events after this time are omitted.
    pub to: Option<Timestamp>,
    /// Caveats to show with the timeline, such as missing logs.
    pub notes: Vec<String>,
    /// Diagnosis from live agent polls. If `None`, the diagnosis is derived from the logs.
    pub diagnosis: Option<Diagnosis>,
}

struct ParsedErrorLog<'a> {
    source: &'a LogSource,
    events: Vec<ErrorLogEntry>,
    identities: LoggedNodeIds,
}

impl Timeline {
    /// Builds a timeline by parsing and merging error logs and journals.
    pub fn from_sources(sources: &[LogSource], context: TimelineContext) -> Timeline {
        let logs: Vec<ParsedErrorLog> = sources
            .iter()
            .filter(|s| s.kind == LogSourceKind::ErrorLog)
            .map(|source| {
                let (events, identities) = parse_error_log(&copy_with_client_text_masked(&source.text));
                ParsedErrorLog { source, events, identities }
            })
            .collect();
        let names = MemberNameIndex::from_logs(&logs, &context);
        let lanes = names.lane_names(sources);
        let lane_of = |member: &str| lanes.iter().position(|lane| lane == member).unwrap_or_default();
        let is_in_range = |at: Timestamp| context.from.is_none_or(|f| at >= f) && context.to.is_none_or(|t| at <= t);
        let mut events: Vec<TimelineEvent> = Vec::new();
        for log in &logs {
            let lane = lane_of(&names.lane_for_source(log.source));
            let in_range = log.events.iter().filter(|e| is_in_range(e.timestamp));
            append_log_events(&mut events, in_range, lane, &log.source.file, &names);
        }
        for source in sources.iter().filter(|s| s.kind == LogSourceKind::Journal) {
            let lane = lane_of(&names.lane_for_source(source));
            let in_range = journal::parse_journal(source).into_iter().filter(|e| is_in_range(e.at));
            events.extend(in_range.map(|e| TimelineEvent {
                lane,
                text: names.replace_node_uuids_with_names(&e.text),
                ..e
            }));
        }
        // The sort is stable, so a member's events within one second keep their log order.
        events.sort_by_key(|e| e.at);
        merge_duplicate_transfers(&mut events);
        state_intervals::insert_inferred_crashes(&mut events, lanes.len());
        let intervals = state_intervals::build_intervals(&events, lanes.len(), display_end_time(&events, context.to));
        let diagnosed_from_agents = context.diagnosis.is_some();
        let diagnosis =
            context.diagnosis.or_else(|| log_diagnosis::diagnose_from_logs(&logs, &names, context.cluster.as_ref()));
        let cluster = context.cluster.map(|c| c.name).unwrap_or_default();
        Timeline { cluster, lanes, events, intervals, notes: context.notes, diagnosis, diagnosed_from_agents }
    }

    /// Returns a sentence that names the source of the diagnosis, without final punctuation.
    fn diagnosis_basis(&self) -> &'static str {
        if self.diagnosed_from_agents {
            "Based on the state of the members' agents and processes at collection time"
        } else {
            "Based on the end of the logs alone (a member without a log counts as not reachable)"
        }
    }

    /// Returns true if the timeline has no events.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Returns the name of the member in lane `number`, or an empty string if there is no such lane.
    pub fn lane_name(&self, number: usize) -> &str {
        self.lanes.get(number).map(String::as_str).unwrap_or_default()
    }
}

/// Returns the end of the chart, slightly after the last event so that the resulting state is visible.
fn display_end_time(events: &[TimelineEvent], to: Option<Timestamp>) -> Timestamp {
    let (first, last) = (events.first().map(|e| e.at), events.last().map(|e| e.at).unwrap_or(Timestamp(0)));
    let margin_ms = first.map_or(0, |first| (last.millis_since(first) / 12).clamp(1000, 60_000));
    let end = Timestamp(last.0.saturating_add(margin_ms));
    to.map_or(end, |to| end.min(to.max(last)))
}

/// Appends the events of one error log. Continuation lines and repeated messages become evidence of the earlier event.
fn append_log_events<'a>(
    events: &mut Vec<TimelineEvent>,
    in_range: impl Iterator<Item = &'a ErrorLogEntry>,
    lane: usize,
    file: &str,
    names: &MemberNameIndex,
) {
    let first = events.len();
    for log in in_range {
        let line = SupportingLogLine { location: format!("{file}:{}", log.line_number), text: log.raw_line.clone() };
        let continued = events.last_mut().filter(|_| log.event == ErrorLogEvent::Continuation);
        if let Some(before) = continued {
            before.evidence.push(line);
            continue;
        }
        if log.event == ErrorLogEvent::Continuation {
            continue;
        }
        let text = match &log.event {
            ErrorLogEvent::View { is_primary, representative, seq, members } => {
                let member_names: Vec<String> =
                    members.iter().map(|m| names.replace_node_uuids_with_names(m)).collect();
                describe_view(*is_primary, seq, &names.replace_node_uuids_with_names(representative), &member_names)
            }
            _ => names.replace_node_uuids_with_names(&log.description),
        };
        let repeated = events.get_mut(first..).unwrap_or_default().iter_mut().rev().take(4);
        if let Some(before) = repeated.into_iter().find(|e| e.text == text && log.timestamp.millis_since(e.at) < 60_000)
        {
            before.evidence.push(line);
            continue;
        }
        let kind = event_kind(&log.event);
        events.push(TimelineEvent {
            at: log.timestamp,
            lane,
            kind,
            text,
            evidence: vec![line],
            log_event: Some(log.event.clone()),
        });
    }
}

fn event_kind(log_event: &ErrorLogEvent) -> TimelineEventKind {
    match log_event {
        ErrorLogEvent::ServerStarted(_) => TimelineEventKind::Start,
        ErrorLogEvent::Stopped => TimelineEventKind::Stop,
        ErrorLogEvent::Crashed(_) => TimelineEventKind::Crash,
        ErrorLogEvent::View { is_primary, .. } | ErrorLogEvent::Component { is_primary, .. } => {
            TimelineEventKind::View { primary: *is_primary }
        }
        ErrorLogEvent::StateTransfer => TimelineEventKind::StateTransfer,
        ErrorLogEvent::Problem => TimelineEventKind::Problem,
        ErrorLogEvent::Bootstrapped => TimelineEventKind::Decision,
        _ => TimelineEventKind::Note,
    }
}

/// Merges the state transfer messages that every member logs into one event with all members' lines as evidence.
fn merge_duplicate_transfers(events: &mut Vec<TimelineEvent>) {
    const DUPLICATE_WINDOW_MS: u64 = 3000;
    let mut index = 0;
    while let Some(event) = events.get(index).cloned() {
        let before = events.get_mut(..index).unwrap_or_default().iter_mut().rev();
        let mut recent = before.take_while(|e| {
            event.kind == TimelineEventKind::StateTransfer && event.at.millis_since(e.at) < DUPLICATE_WINDOW_MS
        });
        match recent.find(|e| e.text == event.text && e.lane != event.lane) {
            Some(first) => {
                first.evidence.extend(event.evidence);
                events.remove(index);
            }
            None => index += 1,
        }
    }
}
