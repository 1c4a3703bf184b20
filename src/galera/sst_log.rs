//! Finds out why the last state transfer failed. Both sides log a failure, but only one logs its cause.

use serde::{Deserialize, Serialize};

/// Parts of the messages that only show that the SST script, `mariadb-backup` or the other side was stopped.
const CONSEQUENCES: [&str; 14] = [
    " started on ",
    "data from",
    "data to joiner",
    "without creating magic file",
    "checkpoints missing",
    "Cleanup after exit",
    "Parent mysqld process",
    "due to signal",
    "still running",
    "Failed to get current position",
    "socat",
    "Broken pipe",
    "xb_stream_write",
    "Error writing file 'UNKNOWN'",
];
const MAX_ERROR_CHARS: usize = 240;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SstRole {
    Donor,
    Joiner,
}

/// A member's part in a failed state transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SstFailure {
    pub role: SstRole,
    /// The SST script's local time of the failure, which tells one failure from the next.
    pub logged_at: String,
    /// The member's own error; `None` if it only noticed that the transfer had ended.
    pub error: Option<String>,
}

/// Returns the last failure in MariaDB's error log, unless a transfer has completed since. `read_tool_log` returns the
/// text of a file in the data directory.
pub fn last_sst_failure(error_log: &str, read_tool_log: impl FnOnce(&str) -> String) -> Option<SstFailure> {
    let (mut running, mut failure) = (None, None);
    let mut has_connect_timed_out = false;
    for line in error_log.lines() {
        // socat 1.7 logs this as an error, and 1.8 as a warning.
        has_connect_timed_out |= line.contains(" connect(") && line.ends_with("Connection timed out");
        let Some(message) = line.strip_prefix("WSREP_SST: ") else { continue };
        if message.contains(" started on ") {
            // A joiner that learns of its donor's failure aborts, which can kill the script before it logs anything.
            if running == Some(SstRole::Joiner) {
                failure = Some((SstRole::Joiner, message));
            }
            has_connect_timed_out = false;
            running = Some(if message.contains(" on donor") { SstRole::Donor } else { SstRole::Joiner });
        } else if message.contains(" completed on ") {
            (running, failure) = (None, None);
        } else if let Some(error) = message.strip_prefix("[ERROR] ") {
            failure = running.take().map(|role| (role, error)).or(failure);
        }
    }
    let (role, script_error) = failure?;
    let (script_error, time) = script_error.rsplit_once(" (").unwrap_or((script_error, ""));
    let logged_at = time.trim_end_matches(')').chars().take(MAX_ERROR_CHARS).collect();
    let tool_logs = ["mariabackup.backup.log", "mariabackup.prepare.log"];
    let tool_log = tool_logs.into_iter().find(|name| script_error.contains(name)).map(read_tool_log);
    let error = tool_log.as_deref().map_or(Some(script_error), |log| log.lines().find(|line| is_tool_error(line)));
    let own_error = error.filter(|error| !CONSEQUENCES.iter().any(|part| error.contains(part)));
    let own_error = own_error.or(has_connect_timed_out.then_some("the connection to the joiner's port 4444 timed out"));
    Some(SstFailure {
        role,
        logged_at,
        error: own_error.map(|error| error.trim().chars().take(MAX_ERROR_CHARS).collect()),
    })
}

/// Does not match "failed", which `mariadb-backup` also logs for problems that it ignores.
fn is_tool_error(line: &str) -> bool {
    let line = line.to_lowercase();
    ["[error]", " error:", " error ", " can't "].iter().any(|word| line.contains(word))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::table_test::check_all_rows;

    #[test]
    fn only_a_members_own_error_is_reported() {
        let (donor, joiner) = ("[INFO] mariabackup SST started on donor", "[INFO] mariabackup SST started on joiner");
        let tool_failed = "[ERROR] mariadb-backup finished with error: 1. Check syslog or 'mariabackup.backup.log'";
        let (cleanup, corrupt) = ("[ERROR] Cleanup after exit with status: 22", "[01] Error: failed to read page");
        let rows = [
            (vec![donor, tool_failed, cleanup], corrupt, Some((SstRole::Donor, Some(corrupt)))),
            (vec![donor, tool_failed], "[01] Error: xb_stream_write_data() failed", Some((SstRole::Donor, None))),
            (vec![joiner, "[ERROR] xtrabackup_checkpoints missing", joiner], "", Some((SstRole::Joiner, None))),
            (vec![joiner], "", None),
            (vec![joiner, joiner], "", Some((SstRole::Joiner, None))),
            (vec![joiner, "[ERROR] Move failed", cleanup], "", Some((SstRole::Joiner, Some("Move failed")))),
            (vec![joiner, cleanup, joiner, "[INFO] mariabackup SST completed on joiner"], "", None),
        ];
        check_all_rows(rows, |(lines, tool_log, expected)| {
            let log: String = lines.iter().map(|line| format!("WSREP_SST: {line}\n")).collect();
            let failure = last_sst_failure(&log, |_| {
                format!("[00] setrlimit failed 22\n[01] Streaming ./shop/error.ibd\n{tool_log}")
            });
            assert_eq!(failure.as_ref().map(|failure| (failure.role, failure.error.as_deref())), expected);
        });
    }

    #[test]
    fn blocked_port_is_reported_by_the_donor() {
        let log = "WSREP_SST: [INFO] mariabackup SST started on donor\n\
                   2026/01/02 03:04:05 socat[7865] E connect(7, AF=2 10.0.0.3:4444, 16): Connection timed out\n\
                   WSREP_SST: [ERROR] Error while sending data to joiner node: exit codes: 0 1";
        let refused = last_sst_failure(&log.replace("timed out", "refused"), |_| String::new());
        assert_eq!(refused.unwrap().error, None);
        for log in [log, &log.replace(" E ", " W ")] {
            assert!(last_sst_failure(log, |_| String::new()).unwrap().error.unwrap().contains("port 4444"));
        }
    }

    proptest! {
        #[test]
        fn error_is_bounded(text in "\\PC{0,400}") {
            let log = format!("WSREP_SST: [INFO] SST started on donor\nWSREP_SST: [ERROR] {text}");
            let error = last_sst_failure(&log, |_| text.clone()).and_then(|failure| failure.error);
            prop_assert!(error.unwrap_or_default().chars().count() <= MAX_ERROR_CHARS);
        }
    }
}
