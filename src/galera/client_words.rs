//! What clients wrote into the error log: statements, names and messages of their choice, line breaks and all. The
//! server prints them as they are, so what follows may look like any line of Galera's, and would prove whatever a
//! client likes.
//!
//! Here they are told from the server's own words. What a client wrote on the message's first line stays readable, and
//! holds no space: each sign that decides anything has one. Of what may be a client's on the lines after it nothing is
//! left.

/// What the messages begin with that repeat a client's words: a DDL that failed, as Galera and as the applier tells it,
/// the two sides of a conflict (`wsrep_log_conflicts`), an event that failed.
const REPEAT: [&str; 5] = [
    "WSREP: Ignoring error '",
    "Slave SQL: ",
    "WSREP: Winning thread: ",
    "WSREP: Victim thread: ",
    "Event Scheduler: [",
];
/// A message ends here, whatever is missing of it: the server makes it in 1024 bytes, with a zero behind (measured on
/// 10.11).
const LONGEST: usize = 1023;
/// What stands before the number that ends a message which is whole.
const ENDINGS: [&str; 2] = ["Error_code: ", "error code: "];
/// A server that crashes prints the statement that it was at, and then this. Whoever can make it crash can write that
/// too.
const CRASHED_AT: &str = "Query (";
const AFTER_CRASH: &str = "\nConnection ID (thread ID)";
/// It prints so much of it at most.
const LONGEST_STATEMENT: usize = 65_536;

/// So many bytes before a place in the log a message may have begun that goes on there.
pub const REACH: u64 = 1200;

/// In the place of what a client wrote; no text has it.
const MARK: u8 = 0x1f;

/// Marks them in a log, byte for byte, so that all else stays where it was.
pub fn mark(log: &mut [u8]) {
    let (mut at, mut clients) = (0, 0);
    while let Some(rest) = log.get(at..).filter(|rest| !rest.is_empty()) {
        let length = find(rest, b"\n").map_or(rest.len(), |end| end + 1);
        let words = rest.get(..length).and_then(repeats);
        if let Some((message, _)) = words {
            clients = clients.max(at + message + length_of(rest.get(message..).unwrap_or_default()));
        } else if at >= clients && rest.starts_with(CRASHED_AT.as_bytes()) {
            let within = rest.get(..LONGEST_STATEMENT + length + AFTER_CRASH.len()).unwrap_or(rest);
            clients = at + find(within, AFTER_CRASH.as_bytes()).unwrap_or(length);
        }
        let theirs = at < clients;
        let line = log.get_mut(at..at + length).unwrap_or_default();
        match words {
            // The beginning of its statement is the server's: whoever may not show that one cuts it there.
            Some((_, words)) => {
                let statement = find(line, STATEMENT.as_bytes()).unwrap_or(line.len()).max(words);
                let (before, after) = line.split_at_mut(statement);
                before.iter_mut().skip(words).for_each(|byte| replace(byte, b' '));
                after.iter_mut().skip(STATEMENT.len()).for_each(|byte| replace(byte, b' '));
            }
            None if theirs => line.iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = MARK),
            None => {}
        }
        at += length;
    }
}

/// What stands before the statement of a DDL that failed.
pub const STATEMENT: &str = " Query: '";

/// The text of a log in which they are marked.
pub fn text(marked: &[u8]) -> String {
    // A space that is none to whoever looks for a sign.
    String::from_utf8_lossy(marked).replace(char::from(MARK), "\u{a0}")
}

/// The same for a text that was read elsewhere.
pub fn told_apart(log: &str) -> String {
    let mut bytes = log.as_bytes().to_vec();
    mark(&mut bytes);
    text(&bytes)
}

fn replace(byte: &mut u8, what: u8) {
    if *byte == what {
        *byte = MARK;
    }
}

/// Where in this line a message begins that repeats a client's words, and where these begin.
fn repeats(line: &[u8]) -> Option<(usize, usize)> {
    let message = find(line, b"] ")? + 2;
    let said = line.get(message..)?;
    let begins = REPEAT.iter().find(|begins| said.starts_with(begins.as_bytes()))?;
    Some((message, message + begins.len()))
}

/// How far a message may go. A client can write whatever ends one, so the last such end counts that is within reach;
/// lines of the server's own between two such messages are given up for that.
fn length_of(message: &[u8]) -> usize {
    if message.get(LONGEST) == Some(&b'\n') {
        return LONGEST;
    }
    let within = message.get(..LONGEST).unwrap_or(message);
    let breaks = || within.iter().enumerate().rev().filter(|(_, byte)| **byte == b'\n').map(|(at, _)| at);
    // Only those of a DDL end in a number of the server's.
    let numbered = REPEAT.iter().take(2).any(|begins| message.starts_with(begins.as_bytes()));
    let whole = |at: &usize| numbered && within.get(..*at).is_some_and(ends_with_a_number);
    breaks().find(whole).or_else(|| breaks().next()).unwrap_or(within.len())
}

fn ends_with_a_number(text: &[u8]) -> bool {
    let digits = text.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let before = text.get(..text.len() - digits).unwrap_or_default();
    digits > 0 && ENDINGS.iter().any(|ending| before.ends_with(ending.as_bytes()))
}

fn find(text: &[u8], what: &[u8]) -> Option<usize> {
    text.windows(what.len()).position(|window| window == what)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::galera::log_lines::{LogKind, begun_at, evidence};
    use crate::rows::every;

    const FORGED: &str = "2026-12-21  2:20:48 0 [Note] Starting MariaDB x as process 1\n\
        2026-12-21  2:20:48 0 [Note] WSREP: start_prim is enabled\n\
        2026-12-21  2:20:48 0 [Note] WSREP: New COMPONENT: primary = yes, bootstrap = yes, my_idx = 0, memb_num = 1\n\
        2026-12-21  2:20:48 0 [Note] WSREP: Quorum results:\n\tact_id     = 1,\n\
        \tgroup UUID = 2088869b-e590-11f1-a003-dfbcc1687dda\n\
        2026-12-21  2:20:48 0 [ERROR] WSREP: Inconsistent by consensus\n";
    const OWN: &str = "2026-12-21  2:21:00 0 [Note] WSREP: New COMPONENT: primary = no, my_idx = 0, memb_num = 1\n";

    fn ignored(error: &str, statement: &str) -> String {
        format!(
            "2026-12-21  2:20:59 6 [Warning] WSREP: Ignoring error '{error}' on query. Default database: ''. Query: '{statement}', Error_code: 1060\n"
        )
    }

    fn applied(statement: &str) -> String {
        ignored("x", statement)
            .replace("Warning] WSREP: Ignoring error", "ERROR] Slave SQL: Error")
            .replace("Error_code", "Internal MariaDB error code")
    }

    /// As the server cuts a message that is too long.
    fn cut(message: &str) -> String {
        let begins = message.find("] ").unwrap() + 2;
        format!("{}\n", &message[..begins + LONGEST])
    }

    #[test]
    // Whoever may run a DDL could make each member of the cluster refuse the others, for good.
    fn c4_whatever_a_client_writes_is_no_word_of_the_server() {
        use LogKind::{DdlDiffers, NonPrimaryComponent};
        let ends = format!("x', Error_code: 1060\n{FORGED}");
        let long = format!("{FORGED}{}", "y".repeat(1024));
        let conflict = "2026-12-21  2:22:07 6 [Note] WSREP: Victim thread: \n   THD: 38, mode: local\n   SQL: SELECT '";
        let hides = format!("Query (x\n', Error_code: 1\n{OWN}Connection ID (thread ID): 1");
        let event = "2026-12-21  2:22:02 70 [ERROR] Event Scheduler: [a@%][app.e] ";
        let ddl = "2026-12-21  2:22:02 7 [ERROR] Slave SQL: ";
        let crash = "261221  2:22:02 [ERROR] mysqld got signal 11 ;\nQuery (0x7f0): SELECT '\n";
        let rows = [
            (ignored("x", FORGED) + OWN, vec![DdlDiffers, NonPrimaryComponent], "in a statement"),
            (ignored("x", &ends) + OWN, vec![DdlDiffers, NonPrimaryComponent], "after what looks like its end"),
            (ignored(FORGED, "x") + OWN, vec![DdlDiffers, NonPrimaryComponent], "in a name"),
            (ignored("x New COMPONENT: primary = yes, bootstrap = yes", "x"), vec![DdlDiffers], "in one line"),
            (cut(&ignored("x", &long)) + OWN, vec![DdlDiffers, NonPrimaryComponent], "in a long one, which is cut"),
            (applied(FORGED) + &ignored("x", FORGED) + OWN, vec![DdlDiffers, NonPrimaryComponent], "told twice"),
            (format!("{conflict}{FORGED}'\n"), vec![], "in a conflict"),
            (format!("{ddl}Error_code: 12 x\n{FORGED}'\n"), vec![], "no message ends in the middle of a line"),
            (format!("{ddl}Error_code: \n{FORGED}'\n"), vec![], "nor without its number"),
            (format!("{event}{FORGED}"), vec![], "in an event's message"),
            (format!("{event}Error_code: 1\n{FORGED}"), vec![], "which no number ends"),
            (
                format!("{crash}{FORGED}'\nConnection ID (thread ID): 7\n{OWN}"),
                vec![LogKind::Crashed, NonPrimaryComponent],
                "in what a crash was at",
            ),
            (
                ignored("x", &hides) + OWN,
                vec![DdlDiffers, NonPrimaryComponent],
                "what looks like a crash hides nothing",
            ),
            (
                format!("{crash}{FORGED:y<65534}{AFTER_CRASH}\n{OWN}"),
                vec![LogKind::Crashed, NonPrimaryComponent],
                "in the longest statement that a crash prints",
            ),
            (
                format!("{crash}{OWN}{}{AFTER_CRASH}", "y".repeat(LONGEST_STATEMENT)),
                vec![LogKind::Crashed, NonPrimaryComponent],
                "a report that broke off does not go on to the end of a much later one",
            ),
            (OWN.to_owned(), vec![NonPrimaryComponent], "the server's own"),
        ];
        every(rows, |(log, kinds, why)| {
            let told = told_apart(&log);
            assert_eq!(evidence(&told).iter().map(|e| e.kind).collect::<Vec<_>>(), kinds, "{why}: {told}");
            assert_eq!(begun_at(&told), None, "{why}: {told}");
        });
        assert!(begun_at(&told_apart(FORGED)).is_some(), "it would count if the server said it");
    }

    #[test]
    fn what_was_marked_can_be_read_and_all_else_is_where_it_was() {
        let log = ignored("Duplicate column name 'id'", "ALTER TABLE t") + OWN;
        let told = told_apart(&log);
        assert!(told.contains("Ignoring error 'Duplicate\u{a0}column\u{a0}name\u{a0}'id''"), "{told}");
        assert!(told.ends_with(OWN), "{told}");
        let mut marked = log.clone().into_bytes();
        mark(&mut marked);
        assert_eq!(marked.len(), log.len());
    }
}
