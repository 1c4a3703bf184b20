//! Recovers a MariaDB error log from the output of `journalctl` or from a syslog file.

use std::borrow::Cow;

use galera::timestamp::Timestamp;
use serde_json::Value;

/// Removes the prefix that journald or syslog put before each line, and keeps the line numbers. Any other log is
/// returned unchanged. The first line decides, so that a client cannot select the format through text that it gets
/// logged.
///
/// MariaDB logs local time without a zone. If the prefix has a complete timestamp, it replaces MariaDB's.
pub(super) fn strip_journald_prefixes(log: &str) -> Cow<'_, str> {
    // journalctl starts lines of its own, such as `-- Boot ...`, with two dashes.
    let first_line = log.lines().find(|line| !line.is_empty() && !line.starts_with("-- "));
    if first_line.and_then(split_entry).is_none() {
        return Cow::Borrowed(log);
    }
    let strip = |line: &str| match split_entry(line) {
        Some((Some(at), message)) => match Timestamp::parse_log_prefix(&message) {
            // Keep MariaDB's resolution of one second, on which the order of signals depends.
            Some((_, rest)) => format!("{at} {rest}\n"),
            None => message + "\n",
        },
        Some((None, message)) => message + "\n",
        None => format!("{line}\n"),
    };
    Cow::Owned(log.lines().map(strip).collect())
}

/// Splits a line such as `Mar 01 10:00:00 db1 mariadbd[100]: message`, or a line of `journalctl -o json`, into its time
/// and message. The time is `None` unless the prefix has a numeric date.
fn split_entry(line: &str) -> Option<(Option<Timestamp>, String)> {
    if line.starts_with('{') {
        let entry: Value = serde_json::from_str(line).ok()?;
        let micros: u64 = entry.get("__REALTIME_TIMESTAMP")?.as_str()?.parse().ok()?;
        let message = entry.get("MESSAGE").and_then(Value::as_str).unwrap_or_default();
        return Some((Some(Timestamp(micros / 1000)), message.replace('\n', " ")));
    }
    let (prefix, message) = line.split_once("]: ")?;
    let (time_and_program, pid) = prefix.split_once('[')?;
    let is_prefix = time_and_program.contains(':') && !pid.is_empty() && pid.bytes().all(|b| b.is_ascii_digit());
    is_prefix.then(|| (Timestamp::parse_log_prefix(prefix).map(|(at, _)| at), message.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_are_removed_and_their_time_zone_is_applied() {
        let message = "2026-03-01 12:00:00 0 [Note] x[1]: y";
        let json = format!(r#"{{"__REALTIME_TIMESTAMP":"1772359200250000","MESSAGE":"{message}"}}"#);
        for (log, expected) in [
            (format!("Mar 01 12:00:00 db1 mariadbd[100]: {message}"), "2026-03-01 12:00:00 0 [Note] x[1]: y\n"),
            (
                format!("2026-03-01T12:00:00+0200 db1 mariadbd[100]: {message}"),
                "2026-03-01 10:00:00 0 [Note] x[1]: y\n",
            ),
            (json, "2026-03-01 10:00:00 0 [Note] x[1]: y\n"),
            (
                "-- Boot 1 --\nMar 01 12:00:00 db1 mariadbd[100]: \t0a0a0a0a-1111,0".into(),
                "-- Boot 1 --\n\t0a0a0a0a-1111,0\n",
            ),
            (message.to_owned(), message),
        ] {
            assert_eq!(strip_journald_prefixes(&log), expected);
        }
    }
}
