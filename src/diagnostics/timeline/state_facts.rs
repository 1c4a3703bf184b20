//! Reduces error logs, journals and live observations to *signals*: the facts from which states and outages are derived.

use galera::timestamp::Timestamp;
use serde_json::Value;

use super::journal_text::json_value_to_text;
use super::log_events::{ErrorLogEntry, ErrorLogEvent};
use super::{LiveServerState, LiveServerStatus};

/// Maximum time between two members' log entries for the same view change. It also covers a small clock skew.
const VIEW_CHANGE_TOLERANCE_MS: u64 = 10_000;
/// Maximum time by which a live observation can be older than its timestamp.
const OBSERVATION_TOLERANCE_MS: u64 = 5000;

/// A fact about a member's `mariadbd`, such as a start or a view change, read from a log, journal or live observation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Signal {
    /// The supervisor started the server. The error log normally records the same start a moment later.
    Spawned,
    /// The error log records that `mariadbd` started.
    Started,
    PositionRecoveryStarted,
    PositionRecoveryEnded,
    /// The error log records that the member entered a new Galera component, primary or non-primary.
    Component {
        is_primary: bool,
        size: u32,
    },
    /// The supervisor polled a new wsrep state. It lags behind the error log, but survives log rotation.
    PolledView {
        is_primary: bool,
        is_synced: bool,
        size: u32,
    },
    Synced,
    SqlOpen,
    Stopping,
    Stopped,
    /// The server crashed with this signal or exit status.
    Crashed(String),
    /// The server was found not to be running.
    NotRunning,
    /// A sign of life: `mariadbd` was running at this time, in an unknown state.
    Alive,
    /// The agent saw the server running when the report was collected, with the component size if it was serving.
    Observed {
        serving_size: Option<u32>,
    },
    /// A peer logged a change of the primary component while this member logged nothing. If the peer lost quorum,
    /// `left_size` is the size of the component that it left.
    MissedViewChange {
        left_size: Option<u32>,
    },
    /// The agent's diagnosis changed. `stall` describes the diagnosis if it says that the primary component takes no
    /// writes.
    Diagnosis {
        stall: Option<String>,
    },
    Recovery(RecoveryAction),
}

/// An action that can end an outage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RecoveryAction {
    FirstDeploy,
    /// A coordinator with this description fenced the member.
    Fenced(String),
    /// The supervisor bootstrapped the member with the proof of this name.
    Bootstrap(String),
    ManualBootstrap,
    /// The backup with this name was restored.
    Restore(String),
    PcRecovery,
    /// The error log records a bootstrap. The journal has more detail, if it is available.
    LoggedBootstrap,
    /// The error log records PC recovery, which is also how a joint bootstrap appears in that log.
    LoggedPcRecovery,
    SessionKilled,
}

/// The timestamped signals of one member, from which its lane of the timeline is derived.
pub(super) type LaneSignals = Vec<(Timestamp, Signal)>;

/// Returns the signals in an error log. `entries` must have been parsed from `text`.
pub(super) fn read_error_log(text: &str, entries: &[ErrorLogEntry]) -> LaneSignals {
    let from_entry = |entry: &ErrorLogEntry| {
        let signal = match &entry.event {
            ErrorLogEvent::ServerStarted(_) => Signal::Started,
            ErrorLogEvent::PositionRecoveryStarted => Signal::PositionRecoveryStarted,
            ErrorLogEvent::PositionRecovered(_) => Signal::PositionRecoveryEnded,
            ErrorLogEvent::Component { is_primary, member_count } => {
                Signal::Component { is_primary: *is_primary, size: *member_count }
            }
            ErrorLogEvent::Synced => Signal::Synced,
            ErrorLogEvent::ReadyForConnections => Signal::SqlOpen,
            ErrorLogEvent::Stopping => Signal::Stopping,
            ErrorLogEvent::Stopped => Signal::Stopped,
            ErrorLogEvent::Crashed(number) => Signal::Crashed(format!("signal {number}")),
            ErrorLogEvent::Bootstrapped => Signal::Recovery(RecoveryAction::LoggedBootstrap),
            _ if entry.raw_line.contains("promote to primary component") => {
                Signal::Recovery(RecoveryAction::LoggedPcRecovery)
            }
            _ => return None,
        };
        Some((entry.timestamp, signal))
    };
    // Only Galera's lines show that a server is alive. A new process logs warnings before its start line, and those
    // must not be credited to the previous process.
    let is_from_galera =
        |line: &&str| (line.contains("] WSREP: ") || line.contains("[Galera]")) && !line.contains("Recovered position");
    let mut alive: Vec<Timestamp> =
        text.lines().filter(is_from_galera).filter_map(|line| Some(Timestamp::parse_log_prefix(line)?.0)).collect();
    alive.dedup();
    entries.iter().filter_map(from_entry).chain(alive.into_iter().map(|at| (at, Signal::Alive))).collect()
}

/// Returns the signals in a journal. Malformed lines are skipped.
pub(super) fn read_journal(text: &str) -> LaneSignals {
    let read_line = |line: &str| {
        let entry: Value = serde_json::from_str(line).ok()?;
        let at = Timestamp::parse(entry.get("at")?.as_str()?)?;
        let signals = journal_event_signals(entry.get("event")?.as_str()?, entry.get("details")?);
        Some(signals.into_iter().map(move |signal| (at, signal)))
    };
    text.lines().filter_map(read_line).flatten().collect()
}

fn journal_event_signals(event: &str, details: &Value) -> Vec<Signal> {
    let field = |pointer: &str| json_value_to_text(details.pointer(pointer));
    let recovery = |action| vec![Signal::Recovery(action)];
    match event {
        "mariadbd.started" if field("/mode") == "pc_recovery" => {
            vec![Signal::Spawned, Signal::Recovery(RecoveryAction::PcRecovery)]
        }
        "mariadbd.started" => vec![Signal::Spawned],
        "mariadbd.stopped" => vec![Signal::Stopped],
        "mariadbd.crashed" => vec![Signal::Crashed(field("/status"))],
        "position.found" => vec![Signal::NotRunning],
        "synced" | "mariadbd.adopted" => vec![Signal::Alive],
        "view.changed" => vec![Signal::PolledView {
            is_primary: field("/primary") == "true",
            is_synced: matches!(field("/state").as_str(), "Synced" | "Donor/Desynced"),
            size: field("/size").parse().unwrap_or_default(),
        }],
        "diagnosis.changed" => match field("/code").as_str() {
            "Healthy" | "MembersDiffer" => vec![Signal::Alive, Signal::Diagnosis { stall: None }],
            code @ ("PrimaryWritesStalled" | "ApplierDeadlock" | "PrimaryNoUsableMember") => {
                vec![Signal::Diagnosis { stall: Some(format!("{code}: {}", field("/message"))) }]
            }
            _ => vec![Signal::Diagnosis { stall: None }],
        },
        "fence.granted" => recovery(RecoveryAction::Fenced(field("/fence/owner"))),
        "bootstrap.started" => match (field("/epoch/proof") + &field("/proof")).split(':').next().unwrap_or_default() {
            "FirstDeploy" => recovery(RecoveryAction::FirstDeploy),
            proof => recovery(RecoveryAction::Bootstrap(proof.to_owned())),
        },
        "bootstrap.manual" => recovery(RecoveryAction::ManualBootstrap),
        "data.restored" => recovery(RecoveryAction::Restore(field("/epoch/restore/backup_name"))),
        "session.killed" => recovery(RecoveryAction::SessionKilled),
        _ => Vec::new(),
    }
}

/// Adds a live observation to the member's signals.
pub(super) fn add_observation(signals: &mut LaneSignals, live: &LiveServerStatus) {
    let signal = match live.state {
        LiveServerState::Serving { component_size } => Signal::Observed { serving_size: Some(component_size) },
        LiveServerState::NotServing => Signal::Observed { serving_size: None },
        // The server may have started between the observation and its timestamp.
        LiveServerState::NotRunning
            if signals.iter().any(|(at, _)| live.at.millis_since(*at) < OBSERVATION_TOLERANCE_MS) =>
        {
            return;
        }
        LiveServerState::NotRunning => Signal::NotRunning,
    };
    signals.push((live.at, signal));
}

/// Puts each member's signals in the order in which they happened, and adds [`Signal::MissedViewChange`].
pub(super) fn order_and_correlate(lanes: &mut [LaneSignals]) {
    lanes.iter_mut().for_each(sort_signals);
    let changes: Vec<(Timestamp, Option<u32>)> = lanes.iter().flat_map(primary_view_changes).collect();
    for signals in lanes {
        let is_sign_of_life = |signal: &Signal| matches!(signal, Signal::Alive | Signal::PolledView { .. });
        let alive: Vec<Timestamp> = signals.iter().filter(|(_, s)| is_sign_of_life(s)).map(|(at, _)| *at).collect();
        let is_silent_at = |at: Timestamp| {
            let next = alive.partition_point(|other| at.millis_since(*other) > VIEW_CHANGE_TOLERANCE_MS);
            alive.get(next).is_none_or(|other| other.millis_since(at) > VIEW_CHANGE_TOLERANCE_MS)
        };
        let missed = changes.iter().filter(|(at, _)| is_silent_at(*at));
        signals.extend(missed.map(|(at, left_size)| (*at, Signal::MissedViewChange { left_size: *left_size })));
        signals.sort_by_key(|(at, _)| *at);
    }
}

/// Sorts one member's signals into the order in which they happened. The error log has whole seconds and the journal
/// has milliseconds, so a plain sort would put the journal entries that lead up to a start after it.
fn sort_signals(signals: &mut LaneSignals) {
    let mut starts: Vec<Timestamp> = signals.iter().filter(|(_, s)| *s == Signal::Started).map(|(at, _)| *at).collect();
    starts.sort();
    for (at, signal) in signals.iter_mut() {
        let second = Timestamp(at.0 - at.0 % 1000);
        if matches!(signal, Signal::Spawned | Signal::Stopped | Signal::NotRunning)
            && starts.binary_search(&second).is_ok()
        {
            *at = second;
        }
    }
    // The sort is stable, so lines of the same second otherwise keep their order.
    signals.sort_by_key(|(at, signal)| match signal {
        Signal::Spawned => (*at, 1),
        Signal::Stopping | Signal::Stopped | Signal::NotRunning if starts.binary_search(at).is_ok() => (*at, 0),
        _ => (*at, 2),
    });
}

/// Returns the times at which a member logged a new primary component, or lost quorum. For a loss of quorum, the
/// second value is the size of the component that the member left.
fn primary_view_changes(signals: &LaneSignals) -> Vec<(Timestamp, Option<u32>)> {
    let (mut changes, mut primary_size) = (Vec::new(), None);
    for (at, signal) in signals {
        match signal {
            Signal::Started => primary_size = None,
            Signal::Component { is_primary: true, size } => {
                changes.push((*at, None));
                primary_size = Some(*size);
            }
            Signal::PolledView { is_primary: true, size, .. } => primary_size = Some(*size),
            Signal::Component { is_primary: false, .. } => {
                changes.extend(primary_size.take().map(|size| (*at, Some(size))));
            }
            _ => {}
        }
    }
    changes
}
