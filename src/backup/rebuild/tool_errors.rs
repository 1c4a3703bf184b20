//! Turns the log of a MariaDB tool that has failed into an error message that names the cause.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::process::ExitStatus;

use anyhow::{Result, ensure};
use galera::{server_errors, untrusted_log_text};

use crate::rebuild::mariabackup_log::MariabackupSummary;

const NO_ERROR_LOGGED: &str = "no error was logged";
/// Maximum number of bytes read from the start of a tool's log. The cause of a failure is near the start.
const MAX_LOG_BYTES: u64 = 1 << 20;

/// Fails with the first line of the tool's log unless `status` is a success. For tools that log nothing but errors,
/// such as `mbstream` and `mariadb-dump`.
pub(crate) fn ensure_tool_succeeded(tool: &str, status: ExitStatus, log_path: &Path) -> Result<()> {
    ensure!(status.success(), "{tool} ended with {status}: {}", logged_tool_error(tool, log_path));
    Ok(())
}

/// Returns the first error in the log of a tool that logs nothing but errors.
pub(crate) fn logged_tool_error(tool: &str, log_path: &Path) -> String {
    first_tool_error(tool, &String::from_utf8_lossy(&read_log_start(log_path))).to_owned()
}

fn first_tool_error<'a>(tool: &str, log: &'a str) -> &'a str {
    let line = log.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or(NO_ERROR_LOGGED);
    line.split_once(&format!("{tool}: ")).map_or(line, |(_, message)| message)
}

/// Returns why `mariadb-backup` has failed, with the remedy if there is a known one.
pub(crate) fn mariabackup_failure_cause(summary: &MariabackupSummary) -> String {
    let error = summary.first_error.as_deref().unwrap_or(NO_ERROR_LOGGED);
    if !summary.is_redo_log_overwritten {
        return error.to_owned();
    }
    format!(
        "the server overwrote its redo log before the backup had copied it ({error}). Raise innodb_log_file_size, \
         raise or remove speed_limit, or take the backup when the cluster has fewer writes"
    )
}

/// Returns the first error in the log of a `mariadbd` that has failed to start, without secrets or client data.
pub(crate) fn server_startup_error(log_path: &Path) -> Option<String> {
    let mut log = read_log_start(log_path);
    untrusted_log_text::mask_client_text(&mut log);
    server_errors::error_messages(&untrusted_log_text::masked_to_string(&log)).next()
}

/// Reads up to [`MAX_LOG_BYTES`] from the start of a log. Ignores read errors, because an unreadable log must not hide
/// the failure that is being reported.
fn read_log_start(path: &Path) -> Vec<u8> {
    let mut log = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(MAX_LOG_BYTES).read_to_end(&mut log));
    log
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The logs are from MariaDB 10.11.19.
    #[test]
    fn first_line_of_a_quiet_tool_is_the_cause() {
        let rows = [
            (
                "mbstream",
                "mbstream: Can't create/write to file './aria_log_control' (Errcode: 17 \"File exists\")\n\
                 [00] 2026-12-27 11:19:54 mbstream: failed to create file.\n",
                "Can't create/write to file './aria_log_control' (Errcode: 17 \"File exists\")",
            ),
            ("mariadb-dump", "mariadb-dump: Couldn't find table: \"nope\"\n", "Couldn't find table: \"nope\""),
            ("mariadb-dump", "", NO_ERROR_LOGGED),
        ];
        for (tool, log, cause) in rows {
            assert_eq!(first_tool_error(tool, log), cause);
        }
    }

    #[test]
    fn first_error_of_a_failed_startup_is_the_cause() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let text = "2026-12-27 11:20:00 0 [Note] InnoDB: Buffered log writes (block size=4096 bytes)\n\
            2026-12-27 11:20:00 0 [ERROR] InnoDB: Invalid log header checksum\n\
            2026-12-27 11:20:00 0 [ERROR] Unknown/unsupported storage engine: InnoDB\n\
            2026-12-27 11:20:00 0 [ERROR] Aborting\n";
        std::fs::write(log.path(), text).unwrap();
        assert_eq!(server_startup_error(log.path()).as_deref(), Some("InnoDB: Invalid log header checksum"));
    }
}
