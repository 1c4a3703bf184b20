//! What clients wrote into the error log: statements, names and messages of their choice, line breaks and all. The
//! server prints them as they are, so what follows may look like any line of Galera's, and would prove whatever a
//! client likes.
//!
//! Here they are told from the server's own words. What a client wrote on the message's first line stays readable, and
//! holds no space: each sign that decides anything has one. Of what may be a client's on the lines after it nothing is
//! left.

/// What the messages begin with that repeat a client's words: a DDL that failed, as Galera and as the applier tells it,
/// the two sides of a conflict (`wsrep_log_conflicts`), an event that failed.
const CLIENT_ECHO_PREFIXES: [&str; 5] = [
    "WSREP: Ignoring error '",
    "Slave SQL: ",
    "WSREP: Winning thread: ",
    "WSREP: Victim thread: ",
    "Event Scheduler: [",
];
/// A message ends here, whatever is missing of it: the server makes it in 1024 bytes, with a zero behind (measured on
/// 10.11).
const MAX_MESSAGE_BYTES: usize = 1023;
/// What stands before the number that ends a message which is whole.
const ERROR_CODE_LABELS: [&str; 2] = ["Error_code: ", "error code: "];
/// A server that crashes prints the statement that it was at, and then this. Whoever can make it crash can write that
/// too.
const CRASH_QUERY_START: &str = "Query (";
const CRASH_QUERY_END: &str = "\nConnection ID (thread ID)";
/// It prints so much of it at most.
const MAX_CRASH_QUERY_BYTES: usize = 65_536;

/// So many bytes before a place in the log a message may have begun that goes on there.
pub const MASK_LOOKBEHIND_BYTES: u64 = 1200;

/// In the place of what a client wrote; no text has it.
const MASK_BYTE: u8 = 0x1f;

/// Marks them in a log, byte for byte, so that all else stays where it was.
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
            // The beginning of its statement is the server's: whoever may not show that one cuts it there.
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

/// What stands before the statement of a DDL that failed.
pub const FAILED_QUERY_MARKER: &str = " Query: '";

/// The text of a log in which they are marked.
pub fn masked_to_string(masked: &[u8]) -> String {
    // A space that is none to whoever looks for a sign.
    String::from_utf8_lossy(masked).replace(char::from(MASK_BYTE), "\u{a0}")
}

/// The same for a text that was read elsewhere.
pub fn sanitize_log(log: &str) -> String {
    let mut bytes = log.as_bytes().to_vec();
    mask_client_text(&mut bytes);
    masked_to_string(&bytes)
}

fn mask_if_equal(byte: &mut u8, needle: u8) {
    if *byte == needle {
        *byte = MASK_BYTE;
    }
}

/// Where in this line a message begins that repeats a client's words, and where these begin.
fn find_client_echo(line: &[u8]) -> Option<(usize, usize)> {
    let message = find_bytes(line, b"] ")? + 2;
    let text = line.get(message..)?;
    let prefix = CLIENT_ECHO_PREFIXES.iter().find(|prefix| text.starts_with(prefix.as_bytes()))?;
    Some((message, message + prefix.len()))
}

/// How far a message may go. A client can write whatever ends one, so the last such end counts that is within reach;
/// lines of the server's own between two such messages are given up for that.
fn max_message_length(message: &[u8]) -> usize {
    if message.get(MAX_MESSAGE_BYTES) == Some(&b'\n') {
        return MAX_MESSAGE_BYTES;
    }
    let window = message.get(..MAX_MESSAGE_BYTES).unwrap_or(message);
    let breaks = || window.iter().enumerate().rev().filter(|(_, byte)| **byte == b'\n').map(|(offset, _)| offset);
    // Only those of a DDL end in a number of the server's.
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
    use crate::log_markers::{LogMarkerKind, last_bootstrap_position, scan_last_run};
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

    /// As the server cuts a message that is too long.
    fn truncated(message: &str) -> String {
        let start = message.find("] ").unwrap() + 2;
        format!("{}\n", &message[..start + MAX_MESSAGE_BYTES])
    }

    #[test]
    // Whoever may run a DDL could make each member of the cluster refuse the others, for good.
    // Covers: C4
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
                "after what looks like its end",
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
                "in a long one, which is cut",
            ),
            (
                applier_error_line(FORGED_LINES) + &ignored_error_line("x", FORGED_LINES) + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "told twice",
            ),
            (format!("{conflict}{FORGED_LINES}'\n"), vec![], "in a conflict"),
            (format!("{ddl}Error_code: 12 x\n{FORGED_LINES}'\n"), vec![], "no message ends in the middle of a line"),
            (format!("{ddl}Error_code: \n{FORGED_LINES}'\n"), vec![], "nor without its number"),
            (format!("{event}{FORGED_LINES}"), vec![], "in an event's message"),
            (format!("{event}Error_code: 1\n{FORGED_LINES}"), vec![], "which no number ends"),
            (
                format!("{crash}{FORGED_LINES}'\nConnection ID (thread ID): 7\n{SERVER_LINE}"),
                vec![LogMarkerKind::Crashed, NonPrimaryComponent],
                "in what a crash was at",
            ),
            (
                ignored_error_line("x", &fake_crash) + SERVER_LINE,
                vec![DdlErrorIgnored, NonPrimaryComponent],
                "what looks like a crash hides nothing",
            ),
            (
                format!("{crash}{FORGED_LINES:y<65534}{CRASH_QUERY_END}\n{SERVER_LINE}"),
                vec![LogMarkerKind::Crashed, NonPrimaryComponent],
                "in the longest statement that a crash prints",
            ),
            (
                format!("{crash}{SERVER_LINE}{}{CRASH_QUERY_END}", "y".repeat(MAX_CRASH_QUERY_BYTES)),
                vec![LogMarkerKind::Crashed, NonPrimaryComponent],
                "a report that broke off does not go on to the end of a much later one",
            ),
            (SERVER_LINE.to_owned(), vec![NonPrimaryComponent], "the server's own"),
        ];
        check_all_rows(rows, |(log, kinds, case)| {
            let sanitized = sanitize_log(&log);
            assert_eq!(
                scan_last_run(&sanitized).iter().map(|e| e.kind).collect::<Vec<_>>(),
                kinds,
                "{case}: {sanitized}"
            );
            assert_eq!(last_bootstrap_position(&sanitized), None, "{case}: {sanitized}");
        });
        assert!(last_bootstrap_position(&sanitize_log(FORGED_LINES)).is_some(), "it would count if the server said it");
    }

    #[test]
    fn masking_keeps_text_readable_and_offsets_unchanged() {
        let log = ignored_error_line("Duplicate column name 'id'", "ALTER TABLE t") + SERVER_LINE;
        let sanitized = sanitize_log(&log);
        assert!(sanitized.contains("Ignoring error 'Duplicate\u{a0}column\u{a0}name\u{a0}'id''"), "{sanitized}");
        assert!(sanitized.ends_with(SERVER_LINE), "{sanitized}");
        let mut masked = log.clone().into_bytes();
        mask_client_text(&mut masked);
        assert_eq!(masked.len(), log.len());
    }
}
