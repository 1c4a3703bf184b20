//! Turns the log of a MariaDB tool that has failed into an error message that names the cause.

use std::path::Path;

use galera::{server_errors, untrusted_log_text};
use host::processes::tool_process::{NO_ERROR_LOGGED, read_log_start};

use crate::rebuild::mariabackup_log::MariabackupSummary;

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

#[cfg(test)]
mod tests {
    use super::*;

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
