//! Masks client-controlled text in the MariaDB error log.
//!
//! The server logs clients' statements, identifiers and error messages verbatim, including line breaks. A client could
//! therefore forge any Galera log line, and with it the evidence that the rules rely on.
//!
//! On the first line of such a message, the client's text stays readable but its spaces are replaced. That is enough
//! because every log marker used in a decision contains a space. Following lines that may come from the client are
//! masked completely.
//!
//! No list of such messages is complete. The lines from which starts, bootstraps and state transfers are recorded
//! therefore count only where no client can have written: see [`mask_forged_startup_evidence`].

use crate::log_markers::{is_startup_evidence, parse_startup_pid};

/// Prefixes of log messages that contain client text: a failed DDL (logged by Galera and by the applier), both sides of
/// a conflict (`wsrep_log_conflicts`), and a failed scheduled event.
const CLIENT_ECHO_PREFIXES: [&str; 5] = [
    "WSREP: Ignoring error '",
    "Slave SQL: ",
    "WSREP: Winning thread: ",
    "WSREP: Victim thread: ",
    "Event Scheduler: [",
];
/// Length at which the server truncates a log message: a 1024-byte buffer less the terminator (measured on 10.11).
const MAX_MESSAGE_BYTES: usize = 1023;
/// Labels of the error code that ends a failed-DDL message, unless the message was truncated.
const ERROR_CODE_LABELS: [&str; 2] = ["Error_code: ", "error code: "];
/// Start of the client statement in a crash report, which runs up to [`CRASH_QUERY_END`]. A client that can crash the
/// server can forge that end marker too.
const CRASH_QUERY_START: &str = "Query (";
const CRASH_QUERY_END: &str = "\nConnection ID (thread ID)";
const MAX_CRASH_QUERY_BYTES: usize = 65_536;

/// Number of extra bytes to read before a log offset, so that masking sees the start of a message that spans it.
pub const MASK_LOOKBEHIND_BYTES: u64 = 1200;

/// Replacement for masked bytes: the ASCII unit separator, which does not occur in log text.
const MASK_BYTE: u8 = 0x1f;

/// Masks client-controlled text in an error log, in place. The length and all byte offsets are preserved.
pub fn mask_client_text(log: &mut [u8]) {
    let (mut offset, mut untrusted_end) = (0, 0);
    while let Some(rest) = log.get(offset..).filter(|rest| !rest.is_empty()) {
        let length = find_bytes(rest, b"\n").map_or(rest.len(), |end| end + 1);
        let client_text = rest.get(..length).and_then(find_client_echo);
        if let Some((message, _)) = client_text {
            untrusted_end =
                untrusted_end.max(offset + message + max_message_length(rest.get(message..).unwrap_or_default()));
        } else if offset >= untrusted_end && rest.starts_with(CRASH_QUERY_START.as_bytes()) {
            let window = rest.get(..MAX_CRASH_QUERY_BYTES + length + CRASH_QUERY_END.len()).unwrap_or(rest);
            untrusted_end = offset + find_bytes(window, CRASH_QUERY_END.as_bytes()).unwrap_or(length);
        }
        let is_untrusted = offset < untrusted_end;
        let line = log.get_mut(offset..offset + length).unwrap_or_default();
        match client_text {
            // Keep `FAILED_QUERY_MARKER` intact, because `strip_client_query` cuts the line there.
            Some((_, client_text)) => {
                let statement = find_bytes(line, FAILED_QUERY_MARKER.as_bytes()).unwrap_or(line.len()).max(client_text);
                let (before, after) = line.split_at_mut(statement);
                before.iter_mut().skip(client_text).for_each(|byte| mask_if_equal(byte, b' '));
                after.iter_mut().skip(FAILED_QUERY_MARKER.len()).for_each(|byte| mask_if_equal(byte, b' '));
            }
            None if is_untrusted => line.iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = MASK_BYTE),
            None => {}
        }
        offset += length;
    }
}

/// Masks startup evidence outside a startup, in place.
///
/// A startup begins at a line with `start_token`, a secret that the supervisor logs before each start. It ends when
/// InnoDB opens or another member's error message arrives, which is before any client text can reach the log.
/// `has_manual_start` must not come from the log, and makes the server's own first line begin a startup too.
pub fn mask_forged_startup_evidence(log: &mut [u8], start_token: Option<&str>, has_manual_start: bool) {
    let mut is_startup = false;
    for line in log.split_mut(|byte| *byte == b'\n') {
        let text = String::from_utf8_lossy(line);
        let has_token = start_token.is_some_and(|token| text.contains(token));
        let is_manual_start = has_manual_start && parse_startup_pid(&text).is_some();
        let ends_startup = text.contains("] InnoDB: ") || text.contains(" vote on ");
        is_startup = (is_startup || has_token || is_manual_start) && !ends_startup;
        if !is_startup && is_startup_evidence(&text) {
            line.iter_mut().for_each(|byte| mask_if_equal(byte, b' '));
        }
    }
}

/// The text that precedes the client's statement in the log message for a failed DDL.
pub const FAILED_QUERY_MARKER: &str = " Query: '";

/// Converts a log that [`mask_client_text`] has processed to a string, with no-break spaces for the masked bytes.
pub fn masked_to_string(masked: &[u8]) -> String {
    // A no-break space looks like a space, but does not match any log marker.
    String::from_utf8_lossy(masked).replace(char::from(MASK_BYTE), "\u{a0}")
}

/// Returns a copy of an error log with all client-controlled text masked.
pub fn copy_with_client_text_masked(log: &str) -> String {
    let mut bytes = log.as_bytes().to_vec();
    mask_client_text(&mut bytes);
    masked_to_string(&bytes)
}

/// Returns whether `line` starts a log message that contains client text.
pub(crate) fn is_client_echo(line: &str) -> bool {
    find_client_echo(line.as_bytes()).is_some()
}

fn mask_if_equal(byte: &mut u8, needle: u8) {
    if *byte == needle {
        *byte = MASK_BYTE;
    }
}

/// Returns the offsets of the message and of the client's text within `line`, if the message contains client text.
fn find_client_echo(line: &[u8]) -> Option<(usize, usize)> {
    let message = find_bytes(line, b"] ")? + 2;
    let text = line.get(message..)?;
    let prefix = CLIENT_ECHO_PREFIXES.iter().find(|prefix| text.starts_with(prefix.as_bytes()))?;
    Some((message, message + prefix.len()))
}

/// Returns the greatest length that a message containing client text can have.
///
/// A client can forge the end of a message, so the last possible end within the size limit is used. As a result,
/// genuine server lines between two such messages can be masked too.
fn max_message_length(message: &[u8]) -> usize {
    if message.get(MAX_MESSAGE_BYTES) == Some(&b'\n') {
        return MAX_MESSAGE_BYTES;
    }
    let window = message.get(..MAX_MESSAGE_BYTES).unwrap_or(message);
    let breaks = || window.iter().enumerate().rev().filter(|(_, byte)| **byte == b'\n').map(|(offset, _)| offset);
    // Only the two messages for a failed DDL end with an error code.
    let numbered = CLIENT_ECHO_PREFIXES.iter().take(2).any(|prefix| message.starts_with(prefix.as_bytes()));
    let is_complete = |offset: &usize| numbered && window.get(..*offset).is_some_and(ends_with_error_code);
    breaks().find(is_complete).or_else(|| breaks().next()).unwrap_or(window.len())
}

fn ends_with_error_code(text: &[u8]) -> bool {
    let digits = text.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let before = text.get(..text.len() - digits).unwrap_or_default();
    digits > 0 && ERROR_CODE_LABELS.iter().any(|label| before.ends_with(label.as_bytes()))
}

fn find_bytes(text: &[u8], needle: &[u8]) -> Option<usize> {
    text.windows(needle.len()).position(|window| window == needle)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_markers::{LogMarkerKind, last_bootstrap_position, log_markers_of_last_run};
    use crate::table_test::check_all_rows;

    const FORGED_LINES: &str = "2026-12-21  2:20:48 0 [Note] Starting MariaDB x as process 1\n\
        2026-12-21  2:20:48 0 [Note] WSREP: start_prim is enabled\n\
        2026-12-21  2:20:48 0 [Note] WSREP: New COMPONENT: primary = yes, bootstrap = yes, my_idx = 0, memb_num = 1\n\
        2026-12-21  2:20:48 0 [Note] WSREP: Quorum results:\n\tact_id     = 1,\n\
        \tgroup UUID = 2088869b-e590-11f1-a003-dfbcc1687dda\n\
        2026-12-21  2:20:48 0 [ERROR] WSREP: Inconsistent by consensus\n";
    const SERVER_LINE: &str =
        "2026-12-21  2:21:00 0 [Note] WSREP: New COMPONENT: primary = no, my_idx = 0, memb_num = 1\n";

    fn ignored_error_line(error: &str, statement: &str) -> String {
        format!(
            "2026-12-21  2:20:59 6 [Warning] WSREP: Ignoring error '{error}' on query. Default database: ''. Query: '{statement}', Error_code: 1060\n"
        )
    }

    fn applier_error_line(statement: &str) -> String {
        ignored_error_line("x", statement)
            .replace("Warning] WSREP: Ignoring error", "ERROR] Slave SQL: Error")
            .replace("Error_code", "Internal MariaDB error code")
    }

    /// Truncates an overlong message the way the server does.
    fn truncated(message: &str) -> String {
        let start = message.find("] ").unwrap() + 2;
        format!("{}\n", &message[..start + MAX_MESSAGE_BYTES])
    }

    // Without masking, any client that can run DDL could make the members reject each other permanently.
    // Covers: C4
    #[test]
    fn client_text_cannot_forge_server_log_lines() {
        use crate::log_markers::LogMarkerKind::DdlErrorIgnored;
        use crate::log_markers::LogMarkerKind::NonPrimaryComponent;
        let fake_ending = format!("x', Error_code: 1060\n{FORGED_LINES}");
        let long = format!("{FORGED_LINES}{}", "y".repeat(1024));
        let conflict = "2026-12-21  2:22:07 6 [Note] WSREP: Victim thread: \n   THD: 38, mode: local\n   SQL: SELECT '";
        let fake_crash = format!("Query (x\n', Error_code: 1\n{SERVER_LINE}Connection ID (thread ID): 1");
        let event = "2026-12-21  2:22:02 70 [ERROR] Event Scheduler: [a@%][app.e] ";
        let ddl = "2026-12-21  2:22:02 7 [ERROR] Slave SQL: ";
        let crash = "261221  2:22:02 [ERROR] mysqld got signal 11 ;\nQuery (0x7f0): SELECT '\n";
        let rows = [
            (
                ignored_error_line("x", FORGED_LINES) + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "in a statement",
            ),
            (
                ignored_error_line("x", &fake_ending) + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "after a forged end of message",
            ),
            (
                ignored_error_line(FORGED_LINES, "x") + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "in a name",
            ),
            (
                ignored_error_line("x New COMPONENT: primary = yes, bootstrap = yes", "x"),
                vec![DdlErrorIgnored],
                "in one line",
            ),
            (
                truncated(&ignored_error_line("x", &long)) + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "in a truncated statement",
            ),
            (
                applier_error_line(FORGED_LINES) + &ignored_error_line("x", FORGED_LINES) + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "logged twice",
            ),
            (format!("{conflict}{FORGED_LINES}'\n"), vec![], "in a conflict"),
            (
                format!("{ddl}Error_code: 12 x\n{FORGED_LINES}'\n"),
                vec![],
                "an error code in mid-line does not end a message",
            ),
            (format!("{ddl}Error_code: \n{FORGED_LINES}'\n"), vec![], "a label without a code does not end a message"),
            (format!("{event}{FORGED_LINES}"), vec![], "in an event's message"),
            (format!("{event}Error_code: 1\n{FORGED_LINES}"), vec![], "an error code does not end an event's message"),
            (
                format!("{crash}{FORGED_LINES}'\nConnection ID (thread ID): 7\n{SERVER_LINE}"),
                vec![LogMarkerKind::Crashed, NonPrimaryComponent],
                "in the statement of a crash report",
            ),
            (
                ignored_error_line("x", &fake_crash) + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "a forged crash report hides no server line",
            ),
            (
                format!("{crash}{FORGED_LINES:y<65534}{CRASH_QUERY_END}\n{SERVER_LINE}"),
                vec![LogMarkerKind::Crashed, NonPrimaryComponent],
                "in the longest statement that a crash prints",
            ),
            (
                format!("{crash}{SERVER_LINE}{}{CRASH_QUERY_END}", "y".repeat(MAX_CRASH_QUERY_BYTES)),
                vec![LogMarkerKind::Crashed, NonPrimaryComponent],
                "a truncated crash report does not extend to a much later end marker",
            ),
            (SERVER_LINE.to_owned(), vec![NonPrimaryComponent], "genuine server line"),
        ];
        check_all_rows(rows, |(log, kinds, case)| {
            let sanitized = copy_with_client_text_masked(&log);
            assert_eq!(
                log_markers_of_last_run(&sanitized).iter().map(|e| e.kind).collect::<Vec<_>>(),
                kinds,
                "{case}: {sanitized}"
            );
            assert_eq!(last_bootstrap_position(&sanitized), None, "{case}: {sanitized}");
        });
        assert!(
            last_bootstrap_position(&copy_with_client_text_masked(FORGED_LINES)).is_some(),
            "the same lines count if genuine"
        );
    }

    #[test]
    fn masking_keeps_text_readable_and_offsets_unchanged() {
        let log = ignored_error_line("Duplicate column name 'id'", "ALTER TABLE t") + SERVER_LINE;
        let sanitized = copy_with_client_text_masked(&log);
        assert!(sanitized.contains("Ignoring error 'Duplicate\u{a0}column\u{a0}name\u{a0}'id''"), "{sanitized}");
        assert!(sanitized.ends_with(SERVER_LINE), "{sanitized}");
        let mut masked = log.clone().into_bytes();
        mask_client_text(&mut masked);
        assert_eq!(masked.len(), log.len());
    }

    #[test]
    fn startup_evidence_counts_only_before_clients_can_write() {
        let bootstrap = "Starting MariaDB as process 8\nWSREP: start_prim is enabled\n";
        let rows = [
            ("secret\n", false, true),
            ("secret\n[Note] InnoDB: started\nan unknown message '\n", false, false),
            ("secret\nMember 1 initiates vote on x: '\n", false, false),
            ("the log was rotated\n", false, false),
            ("secret\n[Note] InnoDB: started\n", true, true),
        ];
        for (before, has_manual_start, counts) in rows {
            let mut log = format!("{before}{bootstrap}").into_bytes();
            mask_forged_startup_evidence(&mut log, Some("secret"), has_manual_start);
            assert_eq!(log_markers_of_last_run(&masked_to_string(&log)).len(), if counts { 2 } else { 0 }, "{before}");
        }
    }
}
