//! What happened, when, on which member: error logs and journals of all members merged into one timeline.
//!
//! Pure: texts in, events out. It serves the incident report, and a folder of logs that somebody sent.
//!
//! | question | answered in |
//! |---|---|
//! | what does a journal's line mean in words? | [`journal`] |
//! | which member does an identifier of Galera name? | [`names`] |
//! | what was each member at, from when to when? | [`bands`] |
//! | what can be said of the members at the end of the logs? | [`from_logs`] |
//! | how is it shown? | [`text`], [`html`], [`picture`] |

mod assets;
pub mod captions;
pub mod html;
mod intervals;
pub mod journal;
pub mod journal_text;
mod log_diagnosis;
mod member_names;
mod svg;
#[cfg(test)]
mod tests;
mod text;

use galera::log_events::{ErrorLogEntry, ErrorLogEvent, parse_error_log};
use galera::log_node_ids::LoggedNodeIds;
use galera::timestamp::Timestamp;
use galera::untrusted_log_text::sanitize_log;
use protocol::types::member::ClusterTopology;

use self::captions::{LogInferenceText, describe_view};
use self::intervals::StateInterval;
use self::member_names::MemberNameIndex;
use crate::diagnosis::Diagnosis;

/// A text that tells of one member.
#[derive(Debug, Clone)]
pub struct LogSource {
    /// The member that wrote it, as far as its file tells; an error log may know better.
    pub member: String,
    /// The file, for evidence.
    pub file: String,
    /// What kind of text it is.
    pub kind: LogSourceKind,
    /// The text.
    pub text: String,
}

/// Kinds of text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogSourceKind {
    /// MariaDB's error log.
    ErrorLog,
    /// Our journal, or our agent's.
    Journal,
}

/// How an event is to be seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimelineEventKind {
    /// `mariadbd` began.
    Start,
    /// It ended in order.
    Stop,
    /// It ended otherwise.
    Crash,
    /// A view, with quorum or without.
    View {
        /// With quorum.
        primary: bool,
    },
    /// A state transfer.
    StateTransfer,
    /// Somebody, or a member by itself, decided something.
    Decision,
    /// A diagnosis.
    Diagnosis,
    /// Something is wrong.
    Problem,
    /// Something worth knowing.
    Note,
}

/// A line that an event rests on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EvidenceLine {
    /// Its file, and number.
    pub location: String,
    /// The line as it was written.
    pub text: String,
}

/// Something that happened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelineEvent {
    /// When, by the member's clock.
    pub at: Timestamp,
    /// The number of the member's lane.
    pub lane: usize,
    /// How it is to be seen.
    pub kind: TimelineEventKind,
    /// In words, with members by their names.
    pub text: String,
    /// What it rests on.
    pub evidence: Vec<EvidenceLine>,
    /// What it says of the member's state, if anything.
    log_event: Option<ErrorLogEvent>,
}

/// The timeline of a cluster.
#[derive(Debug, Clone)]
pub struct Timeline {
    /// The cluster's name, where it is known.
    pub cluster: String,
    /// The members, one lane each.
    pub lanes: Vec<String>,
    /// In order of time.
    pub events: Vec<TimelineEvent>,
    /// What each member was at.
    pub intervals: Vec<StateInterval>,
    /// What must be known to read it: clocks that differ, texts that are missing or cut.
    pub notes: Vec<String>,
    /// What it all means.
    pub diagnosis: Option<Diagnosis>,
    /// Whether agents were asked for the verdict. Logs alone do not tell what runs, so no advice follows from them.
    pub diagnosed_from_agents: bool,
}

/// What is known besides the texts.
#[derive(Debug, Clone, Default)]
pub struct TimelineContext {
    /// The members that are expected, where there is a configuration.
    pub cluster: Option<ClusterTopology>,
    /// Identifiers of members in the group, by name: what agents and saved views tell.
    pub gcomm_uuids: Vec<(String, String)>,
    /// From when.
    pub from: Option<Timestamp>,
    /// Until when.
    pub to: Option<Timestamp>,
    /// Notes for the reader.
    pub notes: Vec<String>,
    /// A diagnosis that rests on more than logs.
    pub diagnosis: Option<Diagnosis>,
}

struct ParsedErrorLog<'a> {
    source: &'a LogSource,
    events: Vec<ErrorLogEntry>,
    identities: LoggedNodeIds,
}

impl Timeline {
    /// Merges these texts.
    pub fn from_sources(sources: &[LogSource], context: TimelineContext) -> Timeline {
        let logs: Vec<ParsedErrorLog> = sources
            .iter()
            .filter(|s| s.kind == LogSourceKind::ErrorLog)
            .map(|source| {
                let (events, identities) = parse_error_log(&sanitize_log(&source.text));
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
            events.extend(in_range.map(|e| TimelineEvent { lane, text: names.replace_ids_with_names(&e.text), ..e }));
        }
        // Stable: what one member wrote in one second stays in the order in which it wrote it.
        events.sort_by_key(|e| e.at);
        merge_duplicate_transfers(&mut events);
        intervals::insert_inferred_crashes(&mut events, lanes.len());
        let intervals = intervals::build_intervals(&events, lanes.len(), display_end_time(&events, context.to));
        let diagnosed_from_agents = context.diagnosis.is_some();
        let diagnosis =
            context.diagnosis.or_else(|| log_diagnosis::diagnose_from_logs(&logs, &names, context.cluster.as_ref()));
        let cluster = context.cluster.map(|c| c.name).unwrap_or_default();
        Timeline { cluster, lanes, events, intervals, notes: context.notes, diagnosis, diagnosed_from_agents }
    }

    /// What the verdict rests on.
    fn diagnosis_basis(&self) -> LogInferenceText {
        if self.diagnosed_from_agents { LogInferenceText::BasedOnAgents } else { LogInferenceText::BasedOnLogs }
    }

    /// The name of a lane.
    pub fn lane_name(&self, number: usize) -> &str {
        self.lanes.get(number).map(String::as_str).unwrap_or_default()
    }
}

/// Some time after the last event, so that what it led to is seen.
fn display_end_time(events: &[TimelineEvent], to: Option<Timestamp>) -> Timestamp {
    let (first, last) = (events.first().map(|e| e.at), events.last().map(|e| e.at).unwrap_or(Timestamp(0)));
    let margin_ms = first.map_or(0, |first| (last.millis_since(first) / 12).clamp(1000, 60_000));
    let end = Timestamp(last.0.saturating_add(margin_ms));
    to.map_or(end, |to| end.min(to.max(last)))
}

/// The events of one error log. What only says the same again becomes evidence of what it repeats.
fn append_log_events<'a>(
    events: &mut Vec<TimelineEvent>,
    in_range: impl Iterator<Item = &'a ErrorLogEntry>,
    lane: usize,
    file: &str,
    names: &MemberNameIndex,
) {
    let first = events.len();
    for log in in_range {
        let line = EvidenceLine { location: format!("{file}:{}", log.line_number), text: log.raw_line.clone() };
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
                let member_names: Vec<String> = members.iter().map(|m| names.replace_ids_with_names(m)).collect();
                describe_view(*is_primary, seq, &names.replace_ids_with_names(representative), &member_names)
            }
            _ => names.replace_ids_with_names(&log.description),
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

/// Every member logs who asks whom for state: told once, with the lines of all.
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
