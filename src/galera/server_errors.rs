//! Extracts the errors that explain a failure from the output of `mariadbd`, in a form that is safe to publish.
//!
//! Callers must first mask client-controlled text with [`crate::untrusted_log_text`].

use crate::timestamp::Timestamp;
use crate::untrusted_log_text::is_client_echo;

const MAX_MESSAGE_CHARS: usize = 300;
/// Words that may precede a secret in an error message. The message is cut after the first of them.
const SECRET_WORDS: [&str; 4] = ["password", "passwd", "secret", "identified"];

/// Returns the error messages in `output`, oldest first, without option values and client statements.
///
/// For a failed start, the first message is the cause. The later ones describe how the server gave up.
pub fn error_messages(output: &str) -> impl Iterator<Item = String> {
    output.lines().filter_map(|line| {
        let message = parse_error_line(line)?;
        Some(match parse_rejected_option_name(message) {
            Some(option) => format!("unknown option or invalid value: {option}"),
            None => redact_and_truncate(message),
        })
    })
}

/// Returns the error messages of the last ten seconds of `output`, oldest first. Earlier ones are unrelated to its end.
pub fn final_error_messages(output: &str) -> Vec<String> {
    const PERIOD_MILLIS: u64 = 10_000;
    let end = output.lines().rev().find_map(parse_line_time);
    let is_final =
        |line: &&str| end.zip(parse_line_time(line)).is_none_or(|(end, at)| end.millis_since(at) <= PERIOD_MILLIS);
    let mut messages: Vec<String> = output.lines().rev().take_while(is_final).flat_map(error_messages).collect();
    messages.reverse();
    messages
}

/// Parses the start of a line such as `2026-01-02  3:04:05 0 [Note]`.
fn parse_line_time(line: &str) -> Option<Timestamp> {
    let mut words = line.split_whitespace();
    Timestamp::parse(&format!("{}T{:0>8}Z", words.next()?, words.next()?))
}

/// Returns the message of a line that reports an error. The result may contain secrets.
pub fn parse_error_line(line: &str) -> Option<&str> {
    // Only the first tag is the level. The rest of the line can quote any text.
    let tagged = line.split_once('[').and_then(|(_, rest)| rest.strip_prefix("ERROR] "));
    // The SST scripts' tools, and the server before it has opened its log, write no level.
    let is_untagged_error = line.contains("No space left on device")
        || line.split(' ').next().is_some_and(|program| program.ends_with("mariadbd:"));
    let message = tagged.or(is_untagged_error.then_some(line))?.trim();
    // The SST scripts frame an error with asterisks. "Unknown suffix" quotes a value, and the next line names its option.
    let is_noise = message.starts_with("***") || message.contains("Unknown suffix '");
    (!is_noise && !is_client_echo(line)).then_some(message)
}

fn redact_and_truncate(message: &str) -> String {
    let lowercase = message.to_ascii_lowercase();
    let end = SECRET_WORDS.iter().filter_map(|word| Some(lowercase.find(word)? + word.len())).min();
    let kept = end.and_then(|end| message.get(..end)).unwrap_or(message);
    let kept: String = kept.chars().take(MAX_MESSAGE_CHARS).collect();
    if kept.len() < message.len() { format!("{kept} ...") } else { kept }
}

/// Returns the name of the option that an error message of `mariadbd` rejects.
pub fn parse_rejected_option_name(message: &str) -> Option<&str> {
    let unknown = ["unknown variable '", "unknown option '--"].iter().find_map(|marker| message.split_once(marker));
    let bad_value = || message.rsplit_once("' to '").filter(|_| message.contains("Error while setting value"));
    unknown.or_else(bad_value)?.1.split(['=', '\'']).next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table_test::check_all_rows;
    use crate::untrusted_log_text::copy_with_client_text_masked;

    #[test]
    fn final_errors_start_with_the_cause_of_the_crash() {
        let log = "2026-01-02  9:54:00 0 [ERROR] long ago\n\
                   2026-01-02  9:59:58 0 [ERROR] WSREP: Cannot create new cache page\n\
                   2026-01-02 10:00:00 0 [ERROR] WSREP: Could not allocate memory\n\
                   260102 10:00:01 [ERROR] mysqld got signal 6";
        let expected =
            ["WSREP: Cannot create new cache page", "WSREP: Could not allocate memory", "mysqld got signal 6"];
        assert_eq!(final_error_messages(log), expected);
    }

    #[test]
    fn first_error_is_the_cause_and_has_no_secret_or_client_text() {
        let rows = [
            ("0 [Note] Starting\n0 [ERROR] WSREP: Unrecognized parameter 'a.b'", "WSREP: Unrecognized parameter 'a.b'"),
            ("0 [ERROR] mariadbd: unknown variable 'ldap_pwd=hunter2'", "unknown option or invalid value: ldap_pwd"),
            (
                "0 [ERROR] Unknown suffix 'h' used for variable 'port' (value 'hunter2')\n\
                 0 [ERROR] mariadbd: Error while setting value 'hunter2' to 'port'",
                "unknown option or invalid value: port",
            ),
            ("0 [ERROR] WSREP: options 'ssl_password=hunter2'", "WSREP: options 'ssl_password ..."),
            ("WSREP_SST: [ERROR] ****** FATAL ERROR ******\nWSREP_SST: [ERROR] no socat", "no socat"),
            ("mbstream: No space left on device", "mbstream: No space left on device"),
            ("mariadbd: Character set 'x' is unknown", "mariadbd: Character set 'x' is unknown"),
            ("0 [Warning] Table '[ERROR] forged' is marked as crashed", "Aborting"),
            ("7 [ERROR] Slave SQL: Error 'x' on query. Query: 'hunter2\n0 [ERROR] forged', Error_code: 1", "Aborting"),
        ];
        check_all_rows(rows, |(log, expected)| {
            let log = copy_with_client_text_masked(&format!("{log}\n0 [ERROR] Aborting\n"));
            assert_eq!(error_messages(&log).next().as_deref(), Some(expected), "{log}");
        });
    }
}
