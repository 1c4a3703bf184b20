//! Parses a MariaDB error log into timestamped events for the timeline: starts, views, state transfers and errors.
//!
//! [`galera::log_markers`] extracts evidence about the current state, whereas this module keeps the whole history. The
//! patterns cover Galera 3 and 4 and MariaDB since 10.1, including their misspellings (`safe_to_bootsrap` in Galera
//! 3.20).

use galera::timestamp::Timestamp;

use super::log_node_ids::{LoggedNodeIds, parse_short_uuid};

/// The kind of event that a line of the MariaDB error log reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ErrorLogEvent {
    /// `mariadbd` started, with its PID if the line has one.
    ServerStarted(Option<u32>),
    /// A `--wsrep-recover` run started.
    PositionRecoveryStarted,
    /// Position recovery found this position in the storage engine.
    PositionRecovered(String),
    /// Galera loaded this state from `grastate.dat`.
    GrastateLoaded(String),
    /// Galera loaded `gvwstate.dat`, and waits for exactly the members of that view.
    GvwstateLoaded,
    /// The server bootstrapped a new group (`--wsrep-new-cluster`).
    Bootstrapped,
    /// A gcomm view change. Members are identified by their abbreviated UUIDs.
    View {
        is_primary: bool,
        representative: String,
        seq: String,
        members: Vec<String>,
    },
    /// A `New COMPONENT` line: a view change as reported to the server.
    Component {
        is_primary: bool,
        member_count: u32,
    },
    /// The server connected to a primary component at this position.
    ConnectedToCluster(String),
    Synced,
    ReadyForConnections,
    Stopping,
    /// The server completed a clean shutdown.
    Stopped,
    /// The server crashed with this signal number.
    Crashed(String),
    StateTransfer,
    Problem,
    Note,
    /// A line that only adds detail to an earlier event.
    Continuation,
}

/// An event parsed from one or more lines of the MariaDB error log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ErrorLogEntry {
    pub timestamp: Timestamp,
    pub event: ErrorLogEvent,
    /// Human-readable summary of the event. Member UUIDs appear as Galera logged them.
    pub description: String,
    /// One-based number of the event's first line in the log.
    pub line_number: usize,
    /// The event's first log line, truncated to 300 characters.
    pub raw_line: String,
}

const MAX_LINE_CHARS: usize = 300;

/// Log substrings, each with its event and description. The first match wins.
const EVENT_PATTERNS: &[(&str, ErrorLogEvent, &str)] = &[
    (
        "restore pc from disk successfully",
        ErrorLogEvent::GvwstateLoaded,
        "loaded gvwstate.dat, waiting for exactly its members",
    ),
    ("bootstrapping new group", ErrorLogEvent::Bootstrapped, "bootstraps a new group"),
    ("clear restored view", ErrorLogEvent::Note, "cleared the saved view"),
    ("promote to primary component", ErrorLogEvent::Note, "the saved view is complete: promoted to primary component"),
    (
        "are still in unknown state, unable to rebootstrap",
        ErrorLogEvent::Problem,
        "cannot become primary: members are in an unknown state",
    ),
    (
        "Found more than one re-merged primary component candidate",
        ErrorLogEvent::Problem,
        "cannot re-form the primary component: there are several candidates",
    ),
    ("No node with complete state", ErrorLogEvent::Problem, "no member of this component has the complete state"),
    (
        "no nodes coming from prim view",
        ErrorLogEvent::Problem,
        "no member comes from a primary view: no quorum possible",
    ),
    (
        "No nodes coming from primary view",
        ErrorLogEvent::Problem,
        "no member comes from a primary view: no quorum possible",
    ),
    ("is inconsistent to restored view", ErrorLogEvent::Problem, "a peer has a different saved view"),
    ("failed to reach primary view", ErrorLogEvent::Problem, "found no primary component in time"),
    ("gcomm backend connection: 110", ErrorLogEvent::Problem, "found no primary component in time"),
    ("It may not be safe to bootstrap", ErrorLogEvent::Problem, "Galera refuses to bootstrap: safe_to_bootstrap is 0"),
    (
        "Reversing history:",
        ErrorLogEvent::Problem,
        "this member has transactions that the cluster lacks; Galera aborts",
    ),
    (
        "is greater than group seqno",
        ErrorLogEvent::Problem,
        "this member has transactions that the cluster lacks; Galera aborts",
    ),
    ("inconsistent with group. Leaving", ErrorLogEvent::Problem, "data is inconsistent with the cluster: voted out"),
    ("Inconsistent by consensus", ErrorLogEvent::Problem, "data is inconsistent with the cluster: voted out"),
    ("initiates vote on", ErrorLogEvent::Problem, "an inconsistency vote started"),
    ("Votes over", ErrorLogEvent::Note, "the inconsistency vote ended"),
    ("evicted out of the cluster", ErrorLogEvent::Problem, "evicted by the others"),
    ("evicted permanently from cluster", ErrorLogEvent::Problem, "evicted by the others"),
    ("same UUID already exists", ErrorLogEvent::Problem, "another member has the same UUID"),
    ("my group:", ErrorLogEvent::Problem, "a peer has a different cluster name"),
    ("certificate verify failed", ErrorLogEvent::Problem, "TLS between members fails"),
    ("No space left on device", ErrorLogEvent::Problem, "the disk is full"),
    ("Disk full (", ErrorLogEvent::Problem, "the disk is full"),
    ("free some space", ErrorLogEvent::Problem, "the disk is full"),
    ("Too many connections", ErrorLogEvent::Problem, "too many client connections"),
    ("Out of memory", ErrorLogEvent::Problem, "out of memory"),
    ("Will never receive state", ErrorLogEvent::Problem, "will never receive state"),
    ("node restart required", ErrorLogEvent::Problem, "a state transfer failed; mariadbd must be restarted"),
    // Galera's "SST" messages refer to the transfer script, which also runs before an IST.
    ("SST failed", ErrorLogEvent::Problem, "a state transfer failed"),
    ("impossible to select State Transfer donor", ErrorLogEvent::StateTransfer, "no donor is available"),
    ("requested state transfer", ErrorLogEvent::StateTransfer, "requests a state transfer"),
    ("State transfer to ", ErrorLogEvent::StateTransfer, "a state transfer ended"),
    ("State transfer from ", ErrorLogEvent::StateTransfer, "a state transfer ended"),
    ("Waiting for SST to complete", ErrorLogEvent::StateTransfer, "waits for a state transfer"),
    ("SST received:", ErrorLogEvent::StateTransfer, "the state transfer script finished"),
    ("SST succeeded for position", ErrorLogEvent::Continuation, ""),
    ("Receiving IST: ", ErrorLogEvent::StateTransfer, "is receiving an IST"),
    ("desyncs itself from group", ErrorLogEvent::Note, "is desynced"),
    ("resyncs itself to group", ErrorLogEvent::Note, "is no longer desynced"),
    ("suspecting node:", ErrorLogEvent::Note, "suspects a peer"),
    ("forgetting ", ErrorLogEvent::Note, "forgets a peer"),
    ("Synchronized with group", ErrorLogEvent::Synced, "Synced"),
    (": ready for connections", ErrorLogEvent::ReadyForConnections, "ready for connections"),
    ("Received shutdown signal", ErrorLogEvent::Stopping, "is stopping"),
    ("Normal shutdown", ErrorLogEvent::Stopping, "is stopping"),
    ("(initiated by:", ErrorLogEvent::Stopping, "is stopping"),
    ("Shutdown complete", ErrorLogEvent::Stopped, "shut down cleanly"),
    ("Received NON-PRIMARY", ErrorLogEvent::Continuation, ""),
    ("view# -1: non-Primary", ErrorLogEvent::Continuation, ""),
    ("State transfer required", ErrorLogEvent::Continuation, ""),
    ("Assertion", ErrorLogEvent::Problem, "an assertion failed"),
];

/// Parses an error log into its events, in order, and the node IDs that it mentions. A line without a timestamp
/// inherits the previous one.
pub fn parse_error_log(text: &str) -> (Vec<ErrorLogEntry>, LoggedNodeIds) {
    let (mut entries, mut identities): (Vec<ErrorLogEntry>, LoggedNodeIds) = (Vec::new(), LoggedNodeIds::default());
    let (mut current_time, mut in_view) = (None, false);
    for (number, line) in text.lines().enumerate() {
        let number = number.saturating_add(1);
        identities.update_from_line(line);
        let rest = match Timestamp::parse_log_prefix(line) {
            Some((at, rest)) => {
                (current_time, in_view) = (Some(at), false);
                rest
            }
            None if in_view => {
                in_view = append_view_member(&mut entries, line);
                continue;
            }
            None => line.trim_start(),
        };
        let (Some(timestamp), Some((event, description))) = (current_time, classify_line(rest)) else { continue };
        in_view = matches!(event, ErrorLogEvent::View { .. });
        let raw_line: String = line.chars().take(MAX_LINE_CHARS).collect();
        entries.push(ErrorLogEntry { timestamp, event, description, line_number: number, raw_line });
    }
    (entries, identities)
}

/// Adds the member on a line inside `view(... memb {` to the last entry. Returns false once the member list has ended.
fn append_view_member(entries: &mut [ErrorLogEntry], line: &str) -> bool {
    let Some(ErrorLogEntry { event: ErrorLogEvent::View { members, .. }, .. }) = entries.last_mut() else {
        return false;
    };
    match parse_short_uuid(line.trim()) {
        Some(id) => members.push(id.to_owned()),
        None => return false,
    }
    true
}

fn classify_line(line: &str) -> Option<(ErrorLogEvent, String)> {
    let owned = |text: &str| text.to_owned();
    if line.contains("as process ") && (line.contains("tarting MariaDB") || line.contains(") starting as process")) {
        let pid = word_after(line, "as process ").and_then(|p| p.trim_end_matches('.').parse().ok());
        let pid_suffix = pid.map(|p: u32| format!(" as process {p}")).unwrap_or_default();
        return Some((ErrorLogEvent::ServerStarted(pid), format!("mariadbd started{pid_suffix}")));
    }
    if line.contains("Running position recovery") {
        return Some((ErrorLogEvent::PositionRecoveryStarted, owned("position recovery started")));
    }
    if let Some(position) = word_after(line, "Recovered position").filter(|_| line.contains("WSREP")) {
        let is_position = position.contains(':') && position.contains('-');
        return is_position
            .then(|| (ErrorLogEvent::PositionRecovered(owned(position)), format!("recovered position {position}")));
    }
    if let Some(position) =
        word_after(line, "connected to cluster at position ").or_else(|| parse_galera3_primary_position(line))
    {
        return Some((ErrorLogEvent::ConnectedToCluster(owned(position)), format!("is in the cluster at {position}")));
    }
    if let Some(state) = line.split_once("Found saved state: ").map(|(_, state)| state.trim()) {
        return Some((ErrorLogEvent::GrastateLoaded(owned(state)), format!("grastate.dat contains {state}")));
    }
    if let Some((_, view)) = line.split_once("view(view_id(") {
        return parse_view_line(view);
    }
    if let Some((_, component)) = line.split_once("New COMPONENT: primary = ") {
        let is_primary = component.starts_with("yes");
        let member_count = word_after(component, "memb_num = ").and_then(|n| n.parse().ok()).unwrap_or_default();
        let quorum = if is_primary { "primary" } else { "without quorum" };
        return Some((
            ErrorLogEvent::Component { is_primary, member_count },
            format!("component of {member_count}, {quorum}"),
        ));
    }
    if let Some(signal) = word_after(line, " got signal ").filter(|_| line.contains("[ERROR]")) {
        return Some((ErrorLogEvent::Crashed(owned(signal)), format!("crashed with signal {signal}")));
    }
    if let Some((_, event, text)) = EVENT_PATTERNS.iter().find(|(phrase, _, _)| line.contains(phrase)) {
        return Some((event.clone(), append_line_details(text, line)));
    }
    let error = line.split_once("[ERROR]").map(|(_, message)| message.trim().chars().take(160).collect());
    error.map(|message| (ErrorLogEvent::Problem, message))
}

fn parse_view_line(view: &str) -> Option<(ErrorLogEvent, String)> {
    let mut parts = view.split([',', ')']).map(str::trim);
    let (kind, representative, seq) = (parts.next()?, parts.next()?, parts.next()?);
    let is_primary = matches!(kind, "PRIM" | "V_PRIM");
    // Transitional views add no information.
    (is_primary || matches!(kind, "NON_PRIM" | "V_NON_PRIM")).then_some(())?;
    let event =
        ErrorLogEvent::View { is_primary, representative: representative.into(), seq: seq.into(), members: Vec::new() };
    Some((event, format!("{} view {seq} of {representative}", if is_primary { "primary" } else { "non-primary" })))
}

/// Extracts the position from the line that Galera 3 logs for a new primary view.
fn parse_galera3_primary_position(line: &str) -> Option<&str> {
    let (_, state) = line.split_once("New cluster view: global state: ")?;
    state.contains(": Primary, ").then(|| state.split(',').next())?
}

/// Appends the log message to the description `text` if the message contains member names or seqnos.
fn append_line_details(text: &str, line: &str) -> String {
    let message = line.split_once("WSREP: ").map_or(line, |(_, message)| message).trim();
    let names =
        ["requested state transfer", "State transfer", "desyncs", "resyncs", "suspecting", "forgetting", "vote"];
    let numbers =
        ["Reversing history", "greater than group", "Receiving IST:", "SST received:", "impossible to select"];
    if names.iter().chain(&numbers).any(|word| message.contains(word)) {
        let message: String = message.chars().take(200).collect();
        return format!("{text}: {message}");
    }
    text.to_owned()
}

fn word_after<'a>(line: &'a str, marker: &str) -> Option<&'a str> {
    let (_, rest) = line.split_once(marker)?;
    rest.trim_start_matches([':', ' ']).split([' ', ';']).next().filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const OUTAGE_LOG: &str = include_str!("../diagnosis/fixtures/seed_000_error_log.txt");

    // Covers: K8, K13
    #[test]
    fn real_outage_log_is_parsed_into_events() {
        let (events, identities) = parse_error_log(OUTAGE_LOG);
        let descriptions: Vec<(String, &str)> = events
            .iter()
            .filter(|e| e.event != ErrorLogEvent::Continuation)
            .map(|e| (e.timestamp.time_of_day(), e.description.as_str()))
            .collect();
        let at = |clock: &str, text: &'static str| (clock.to_owned(), text);
        assert_eq!(
            descriptions.iter().take(7).cloned().collect::<Vec<_>>(),
            [
                at("21:56:54", "position recovery started"),
                at("21:56:55", "mariadbd started as process 1822"),
                at("21:57:32", "recovered position 746e46f3-8f76-11e7-9c1c-a220eabab4ba:20626756"),
                at("21:57:32", "mariadbd started as process 1890"),
                at("21:57:33", "grastate.dat contains 746e46f3-8f76-11e7-9c1c-a220eabab4ba:-1, safe_to_bootsrap: 0"),
                at("21:57:33", "loaded gvwstate.dat, waiting for exactly its members"),
                at("21:57:36", "no member comes from a primary view: no quorum possible"),
            ]
        );
        assert_eq!(descriptions.last().unwrap().1, "component of 3, without quorum");
        assert_eq!(identities.current_own_id.as_deref(), Some("069ddd4c"));
        assert_eq!(identities.address_by_id["26d54452"], "10.62.154.13");
    }

    #[test]
    fn galera_4_view_lists_its_members() {
        let text = "2026-11-21  8:39:16 0 [Note] WSREP: view(view_id(PRIM,08bc8243-a737,2) memb {\n\t08bc8243-a737,0\n\t09271dee-9209,0\n} joined {\n} left {\n\t0984f5ba-b0dc,0\n})\n2026-11-21  8:39:16 0 [Note] WSREP: view(view_id(REG,08bc8243-a737,2) memb {\n\t1,0\n})\n";
        let (events, _) = parse_error_log(text);
        assert_eq!(events.len(), 1);
        let ErrorLogEvent::View { is_primary, representative, seq, members } = &events[0].event else {
            panic!("{events:?}")
        };
        assert_eq!((*is_primary, representative.as_str(), seq.as_str()), (true, "08bc8243-a737", "2"));
        assert_eq!(members, &["08bc8243-a737", "09271dee-9209"], "members that left are excluded");
    }

    // Covers: K8, Q10
    #[test]
    fn galera_3_and_4_lines_are_classified() {
        for (line, expected) in [
            (
                "[Note] Starting MariaDB 10.11.19-MariaDB source revision x server_uid y= as process 170",
                ErrorLogEvent::ServerStarted(Some(170)),
            ),
            (
                "[Note] /usr/sbin/mysqld (mysqld 10.1.24-MariaDB) starting as process 1890 ...",
                ErrorLogEvent::ServerStarted(Some(1890)),
            ),
            ("[Note] /usr/sbin/mariadbd: Shutdown complete", ErrorLogEvent::Stopped),
            ("[Note] /usr/sbin/mariadbd (initiated by: unknown): Normal shutdown", ErrorLogEvent::Stopping),
            ("[ERROR] mysqld got signal 6 ;", ErrorLogEvent::Crashed("6".into())),
            (
                "[Note] WSREP: Recovered position: 746e46f3-8f76-11e7-9c1c-a220eabab4ba:9,0-1-9",
                ErrorLogEvent::PositionRecovered("746e46f3-8f76-11e7-9c1c-a220eabab4ba:9,0-1-9".into()),
            ),
            ("[Note] WSREP: Synchronized with group, ready for connections", ErrorLogEvent::Synced),
            (
                "[ERROR] WSREP: Local state seqno (37) is greater than group seqno (34): states diverged.",
                ErrorLogEvent::Problem,
            ),
            (
                "[Note] WSREP: Member 2.0 (mysql/2) requested state transfer from '*any*'. Selected 0.0 (mysql/0)(SYNCED) as donor.",
                ErrorLogEvent::StateTransfer,
            ),
            ("[Warning] WSREP: Member 1.0 (x) initiates vote on 7:8,deadbeef:  x;", ErrorLogEvent::Problem),
            (
                "[Note] WSREP: New cluster view: global state: 746e46f3-8f76:9, view# 3: Primary, number of nodes: 3",
                ErrorLogEvent::ConnectedToCluster("746e46f3-8f76:9".into()),
            ),
            ("[ERROR] whatever else", ErrorLogEvent::Problem),
        ] {
            let (events, _) = parse_error_log(&format!("2026-11-21  8:39:16 0 {line}"));
            assert_eq!(events.first().map(|e| &e.event), Some(&expected), "{line}");
        }
        for line in ["Service thread queue flushed.", "a script runs as process 7", "Recovered position: 746e46f3-8f"] {
            assert_eq!(parse_error_log(&format!("2026-11-21  8:39:16 0 [Note] WSREP: {line}")).0, [], "{line}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_text_does_not_panic(text in "(2026-11-21  8:39:16 |view\\(view_id\\(|PRIM,|New COMPONENT: primary = |memb_num = |Recovered position|as process |tarting MariaDB|\\PC|\n){0,30}") {
            let _ = parse_error_log(&text);
        }
    }
}
