//! Merges the error logs and journals of all members into one timeline of events.
//!
//! Used for incident reports and for analyzing a directory of collected logs.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`journal`], [`journal_text`] | Parsing and describing journal events |
//! | [`log_events`], [`log_node_ids`] | Parsing the error log |
//! | `syslog_prefixes` | Removing journald and syslog prefixes |
//! | `member_names` | Member names for Galera node UUIDs and addresses |
//! | `state_facts`, `state_intervals` | Each member's state over time |
//! | `write_availability`, `outages` | When the cluster accepted writes, and why it did not |
//! | `log_diagnosis` | Diagnosis from the end of the logs |
//! | `summary`, `text`, `json`, [`html`], `svg`, [`captions`], `assets` | Rendering |

mod assets;
pub mod captions;
pub mod html;
pub mod journal;
pub mod journal_text;
mod json;
mod log_diagnosis;
pub mod log_events;
pub mod log_node_ids;
mod member_names;
#[cfg(test)]
mod outage_tests;
mod outages;
mod state_facts;
mod state_intervals;
mod summary;
mod svg;
mod syslog_prefixes;
#[cfg(test)]
mod tests;
mod text;
mod write_availability;

use galera::timestamp::Timestamp;
use galera::untrusted_log_text::copy_with_client_text_masked;
use protocol::types::cluster_topology::ClusterTopology;

use self::captions::describe_view;
use self::log_events::{ErrorLogEntry, ErrorLogEvent, parse_error_log};
use self::log_node_ids::LoggedNodeIds;
use self::member_names::MemberNameIndex;
use self::outages::{Outage, OutageFinder};
use self::state_facts::LaneSignals;
use self::state_intervals::{MemberHistory, StateInterval};
pub use self::summary::BRIEF_OUTAGE_COUNT;
use self::write_availability::WriteInterval;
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
    /// True for the events that outline an incident. The others are shown only on request.
    pub is_key: bool,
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
    /// The states of each member, in the order of `lanes`.
    pub intervals: Vec<Vec<StateInterval>>,
    /// Whether the cluster accepted writes, as consecutive intervals.
    pub writes: Vec<WriteInterval>,
    /// The outages that overlap the time range, in chronological order.
    pub outages: Vec<Outage>,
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
    /// The state of each `mariadbd` as its agent observed it when the logs were collected. A quiet log alone does not
    /// show that a server still runs.
    pub live: Vec<LiveServerStatus>,
}

/// An agent's observation of its member's `mariadbd`.
#[derive(Debug, Clone)]
pub struct LiveServerStatus {
    pub member: String,
    /// Time of the observation according to the member's own clock.
    pub at: Timestamp,
    pub state: LiveServerState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LiveServerState {
    NotRunning,
    NotServing,
    /// The server has complete data and is in a primary component.
    Serving {
        component_size: u32,
    },
}

struct ParsedErrorLog<'a> {
    source: &'a LogSource,
    /// The log without journald prefixes, and with client text masked.
    text: String,
    events: Vec<ErrorLogEntry>,
    identities: LoggedNodeIds,
}

impl<'a> ParsedErrorLog<'a> {
    fn from_source(source: &'a LogSource) -> ParsedErrorLog<'a> {
        // After a power loss or a rotation with `copytruncate`, NUL bytes can precede a line.
        let text =
            copy_with_client_text_masked(&syslog_prefixes::strip_journald_prefixes(&source.text)).replace('\0', "");
        let (events, identities) = parse_error_log(&text);
        ParsedErrorLog { source, text, events, identities }
    }
}

impl TimelineContext {
    fn includes(&self, at: Timestamp) -> bool {
        self.from.is_none_or(|from| at >= from) && self.to.is_none_or(|to| at <= to)
    }

    /// Returns the part of `from..to` that lies in the time range, if any.
    fn clip(&self, from: Timestamp, to: Timestamp) -> Option<(Timestamp, Timestamp)> {
        let (from, to) = (self.from.map_or(from, |limit| limit.max(from)), self.to.map_or(to, |limit| limit.min(to)));
        (from < to).then_some((from, to))
    }
}

impl Timeline {
    /// Builds a timeline by parsing and merging error logs and journals. Lines outside the time range are not listed,
    /// but they still determine the states within it.
    pub fn from_sources(sources: &[LogSource], context: TimelineContext) -> Timeline {
        let mut logs: Vec<ParsedErrorLog> =
            sources.iter().filter(|s| s.kind == LogSourceKind::ErrorLog).map(ParsedErrorLog::from_source).collect();
        // Other text files, such as the server status in a report bundle, must not count as members without a log.
        logs.retain(|log| !log.events.is_empty() || log.text.contains("] WSREP: "));
        // Rotated files come first.
        logs.sort_by_key(|log| log.events.first().map(|entry| entry.timestamp));
        let names = MemberNameIndex::from_logs(&logs, &context);
        let journals = sources.iter().filter(|s| s.kind == LogSourceKind::Journal);
        let lanes = names.lane_names(logs.iter().map(|log| log.source).chain(journals));
        let (mut events, signals) = read_sources(sources, &logs, &names, &lanes, &context);
        let members = build_histories(signals, &events, &context);
        add_unclean_exits(&mut events, &members, &context);
        // The sort is stable, so a member's events within one second keep their log order.
        events.sort_by_key(|e| e.at);
        merge_duplicate_transfers(&mut events);
        demote_repeated_diagnoses(&mut events);

        let diagnosis = context.diagnosis.clone().or_else(|| {
            let histories = lanes.iter().map(String::as_str).zip(&members).collect();
            log_diagnosis::diagnose_from_logs(&logs, &names, &histories, context.cluster.as_ref())
        });
        let cluster_size = match &context.cluster {
            Some(cluster) => cluster.members.len(),
            None => infer_cluster_size(&members, diagnosis.as_ref()),
        };
        let end = members.iter().filter_map(|member| Some(member.intervals.last()?.to)).max().unwrap_or(Timestamp(0));
        let writes = write_availability::build_write_intervals(&members, cluster_size, end);
        let finder =
            OutageFinder { names: &lanes, members: &members, has_unlogged_members: cluster_size > lanes.len() };
        let mut outages = finder.find_outages(&writes);
        outages.retain(|o| context.clip(o.earliest_start.unwrap_or(o.start), o.end.unwrap_or(end)).is_some());

        let clip_state =
            |i: &StateInterval| context.clip(i.from, i.to).map(|(from, to)| StateInterval { from, to, ..*i });
        let clip_write =
            |i: &WriteInterval| context.clip(i.from, i.to).map(|(from, to)| WriteInterval { from, to, ..*i });
        Timeline {
            intervals: members.iter().map(|member| member.intervals.iter().filter_map(clip_state).collect()).collect(),
            writes: writes.iter().filter_map(clip_write).collect(),
            diagnosed_from_agents: context.diagnosis.is_some(),
            cluster: context.cluster.map(|c| c.name).unwrap_or_default(),
            notes: context.notes,
            lanes,
            events,
            outages,
            diagnosis,
        }
    }

    /// Returns the start and end of the time that the logs cover within the time range.
    fn span(&self) -> Option<(Timestamp, Timestamp)> {
        Some((self.writes.first()?.from, self.writes.last()?.to))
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

/// Collects the timeline events within the time range, and all state signals of each member, from the error logs,
/// journals and live observations.
fn read_sources(
    sources: &[LogSource],
    logs: &[ParsedErrorLog],
    names: &MemberNameIndex,
    lanes: &[String],
    context: &TimelineContext,
) -> (Vec<TimelineEvent>, Vec<LaneSignals>) {
    let (mut events, mut all_signals) = (Vec::new(), Vec::new());
    for (lane, name) in lanes.iter().enumerate() {
        let mut lane_signals = LaneSignals::new();
        for log in logs.iter().filter(|log| names.lane_for_source(log.source) == *name) {
            let in_range = log.events.iter().filter(|e| context.includes(e.timestamp));
            append_log_events(&mut events, in_range, lane, &log.source.file, names);
            lane_signals.extend(state_facts::read_error_log(&log.text, &log.events));
        }
        for source in sources.iter().filter(|s| s.kind == LogSourceKind::Journal && names.lane_for_source(s) == *name) {
            let in_range = journal::parse_journal(source).into_iter().filter(|e| context.includes(e.at));
            events.extend(in_range.map(|e| TimelineEvent {
                lane,
                text: names.replace_node_uuids_with_names(&e.text),
                ..e
            }));
            lane_signals.extend(state_facts::read_journal(&source.text));
        }
        for live in context.live.iter().filter(|live| live.member == *name) {
            state_facts::add_observation(&mut lane_signals, live);
        }
        all_signals.push(lane_signals);
    }
    state_facts::order_and_correlate(&mut all_signals);
    (events, all_signals)
}

/// Builds each member's state history. All histories span from the earliest to the latest record of any member.
fn build_histories(
    signals: Vec<LaneSignals>,
    events: &[TimelineEvent],
    context: &TimelineContext,
) -> Vec<MemberHistory> {
    let signal_times = signals.iter().flatten().map(|(at, _)| *at);
    let times = signal_times.chain(events.iter().map(|e| e.at)).chain(context.live.iter().map(|live| live.at));
    let start = times.clone().min().unwrap_or(Timestamp(0));
    let end = times.max().map_or(start, state_intervals::end_of_second);
    signals.into_iter().map(|lane| MemberHistory::from_signals(lane, start, end)).collect()
}

/// Returns the number of members that the logs mention, which can exceed the number of members that wrote them.
fn infer_cluster_size(members: &[MemberHistory], diagnosis: Option<&Diagnosis>) -> usize {
    let sizes = members.iter().flat_map(|member| &member.intervals).map(|interval| interval.component_size);
    let largest_component = usize::try_from(sizes.max().unwrap_or_default()).unwrap_or_default();
    largest_component.max(members.len()).max(diagnosis.map_or(0, |diagnosis| diagnosis.members.len()))
}

/// Adds a crash event at the last sign of life of each process that ended without a record.
fn add_unclean_exits(events: &mut Vec<TimelineEvent>, members: &[MemberHistory], context: &TimelineContext) {
    for (lane, member) in members.iter().enumerate() {
        for exit in &member.unclean_exits {
            let Some((at, _)) = context.clip(exit.after, state_intervals::end_of_second(exit.before)) else { continue };
            let [after, before] = [exit.after, exit.before].map(|time| outages::format_time_near(time, at));
            let text = format!("mariadbd ended without a shutdown at an unknown time between {after} and {before}");
            let kind = TimelineEventKind::Crash;
            events.push(TimelineEvent { at, lane, kind, text, evidence: Vec::new(), is_key: true });
        }
    }
}

/// Marks only the first of repeated diagnosis events as a key event, because every agent journals the same change.
fn demote_repeated_diagnoses(events: &mut [TimelineEvent]) {
    let mut previous_code = String::new();
    for event in events.iter_mut().filter(|event| event.kind == TimelineEventKind::Diagnosis) {
        let code = event.text.split(':').next().unwrap_or_default().to_owned();
        event.is_key = code != previous_code;
        previous_code = code;
    }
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
        let is_state_change = matches!(
            log.event,
            ErrorLogEvent::ServerStarted(_)
                | ErrorLogEvent::Component { .. }
                | ErrorLogEvent::Synced
                | ErrorLogEvent::Stopped
                | ErrorLogEvent::Crashed(_)
        );
        // A return to an earlier state is a new event, not a repetition.
        let lookback = if is_state_change { 1 } else { 4 };
        let repeated = events.get_mut(first..).unwrap_or_default().iter_mut().rev().take(lookback);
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
            is_key: is_state_change
                || matches!(kind, TimelineEventKind::Problem | TimelineEventKind::Decision)
                || log.raw_line.contains("requested state transfer"),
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
