//! Parses the output of `mariadb-backup --backup` and `mariadb-backup --prepare`.

use galera::position::Position;

/// The results reported by one run of `mariadb-backup`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MariabackupSummary {
    /// The Galera position of the backed-up data.
    pub position: Option<Position>,
    /// The binlog file name and offset that correspond to the backup.
    pub binlog_coordinates: Option<(String, u64)>,
    /// Whether the last line of the output is "completed OK!", which is the only proof of success.
    pub completed: bool,
    /// The first error in the output. Later errors are its consequences.
    pub first_error: Option<String>,
    /// Whether the server overwrote part of its redo log before `mariadb-backup` had copied that part.
    pub is_redo_log_overwritten: bool,
}

/// Parses the output of a `mariadb-backup` run.
///
/// A backup logs its position as `Writing Galera info succeeded with uuid:seqno domain`, and a prepare as `Recovered
/// WSREP position: uuid:seqno domain_id: domain`. The last such line wins.
pub fn parse_summary(output: &str) -> MariabackupSummary {
    const POSITION_MARKERS: [&str; 2] = ["Writing Galera info succeeded with ", "Recovered WSREP position: "];
    let mut summary = MariabackupSummary::default();
    for line in output.lines() {
        let position_text = POSITION_MARKERS.iter().find_map(|marker| line.split_once(marker)).map(|(_, after)| after);
        if let Some(position) = position_text.and_then(|after| after.split_whitespace().next()?.parse().ok()) {
            summary.position = Some(position);
        } else if let Some((_, after)) = line.split_once("binlog position: filename '") {
            let mut quoted = after.split('\'').step_by(2);
            summary.binlog_coordinates =
                quoted.next().map(str::to_owned).zip(quoted.next().and_then(|offset| offset.parse().ok()));
        } else if summary.first_error.is_none() && is_error_line(line) {
            summary.first_error = Some(line.trim().to_owned());
        }
        summary.is_redo_log_overwritten |= line.contains("ry increasing") && line.contains("innodb_log_file_size");
        summary.completed = line.ends_with("completed OK!");
    }
    summary
}

/// Returns whether a line reports an error. `mariadb-backup` gives most of its own messages no log level.
fn is_error_line(line: &str) -> bool {
    const ERROR_MARKERS: [&str; 8] =
        ["ERROR", " Error", "error:", "Errcode:", "Failed to ", " failed to ", " failed.", "Was only able to copy log"];
    // These lines name files, and a table may be called anything.
    const OTHER_MARKERS: [&str; 3] = [" ./", "[Note]", "[Warning]"];
    let first_match = |markers: &[&str]| markers.iter().filter_map(|marker| line.find(marker)).min();
    first_match(&ERROR_MARKERS).is_some_and(|error| first_match(&OTHER_MARKERS).is_none_or(|other| error < other))
}

/// Returns whether the server's error log shows that it kept committing during a backup, as an SST donor does.
/// The reported backup position is then ahead of the data (by 14 commits in one measurement).
pub fn backup_ran_without_desync(error_log: &str) -> bool {
    error_log.contains("Server not desynched from group") && !error_log.contains("Server desynched from group")
}

#[cfg(test)]
mod tests {
    use galera::prepare_log::missing_tablespaces;
    use proptest::prelude::*;

    use super::*;

    const POSITION: &str = "1af88741-fd81-11f1-a040-96319953beef:7";

    #[test]
    fn position_is_parsed_from_backup_and_prepare_output() {
        let backup_output = format!(
            "[00] 2026-12-21 20:57:21 Writing Galera info succeeded with {POSITION} 0\n[00] 2026-12-21 20:57:21 completed OK!\n"
        );
        let prepare_output = format!(
            "[00] 2026-12-21 20:57:28 mariabackup: Recovered WSREP position: {POSITION} domain_id: 0\n\n[00] x completed OK!\n"
        );
        for output in [backup_output, prepare_output] {
            let expected = MariabackupSummary {
                position: POSITION.parse().ok(),
                completed: true,
                ..MariabackupSummary::default()
            };
            assert_eq!(parse_summary(&output), expected);
        }
        let logged =
            "MySQL binlog position: filename 'mysql-bin.000005', position '401', GTID of the last change '0-1-9'";
        assert_eq!(parse_summary(logged).binlog_coordinates, Some(("mysql-bin.000005".into(), 401)));
    }

    #[test]
    fn aborted_run_is_incomplete_and_reports_its_error() {
        let output = "[00] 2026-12-21 20:57:20 Connecting to server\n[00] 2026-12-21 20:57:20 Failed to connect to server: Error\n";
        let summary = parse_summary(output);
        assert_eq!((summary.completed, summary.position), (false, None));
        assert!(summary.first_error.is_some_and(|message| message.contains("Failed to connect")));
        assert!(!parse_summary("completed OK!\n[00] 2026 more\n").completed, "the success line must be the last line");
    }

    /// The logs in this test and the next are from MariaDB 10.11.19.
    #[test]
    fn overwritten_redo_log_is_recognized() {
        let summary = parse_summary(
            "[00] 2026-12-27 11:19:47 Waiting for log copy thread to read lsn 34188927\n\
             [00] 2026-12-27 11:19:52 Retrying read of log at LSN=3234931\n\
             [00] 2026-12-27 11:19:52 Was only able to copy log from 726686 to 3234931, not 34188927\n\
             [00] 2026-12-27 11:19:52 mariabackup: Try increasing the innodb_log_file_size.\n\
             mariabackup: Stopping log copying thread.\n\
             2026-12-27 11:19:52 0 [Note] InnoDB: Starting shutdown...\n",
        );
        assert!(summary.is_redo_log_overwritten);
        assert!(summary.first_error.is_some_and(|error| error.ends_with("from 726686 to 3234931, not 34188927")));
    }

    #[test]
    fn first_error_is_the_cause_and_not_a_consequence() {
        let rows = [
            (
                "[00] 2026-12-27 11:19:53 Failed to connect to MariaDB server: Access denied for user 'a'@'localhost'.",
                "Access denied",
            ),
            (
                "[01] 2026-12-27 11:19:53 Streaming ./shop/ERROR_LOG.ibd\n\
                 mariadb-backup: Error writing file 'UNKNOWN' (errno: 28 \"No space left on device\")\n\
                 [00] FATAL ERROR: 2026-12-27 11:19:53 mariabackup: Error: failed to copy datafile.",
                "No space left on device",
            ),
            (
                "2026-12-27 11:19:54 0 [ERROR] InnoDB: Invalid log header checksum\n\
                 [00] 2026-12-27 11:19:54 mariadb-backup: srv_start() returned 37 (Data structure corruption).\n\n\
                 Error in my_thread_global_end(): 1 threads didn't exit",
                "Invalid log header checksum",
            ),
        ];
        for (output, cause) in rows {
            let summary = parse_summary(output);
            assert!(summary.first_error.is_some_and(|error| error.contains(cause)), "{output}");
            assert!(!summary.is_redo_log_overwritten);
        }
    }

    #[test]
    fn donor_skips_desync_during_backup() {
        let donor = "WSREP: Server not desynched from group at BLOCK_DDL because mariabackup is used.";
        let usual = "WSREP: Server desynched from group during BACKUP STAGE BLOCK_DDL.";
        let later = "WSREP: Server not desynched from group at BLOCK_DDL because WSREP_MODE_BF_MARIABACKUP is used.\n\
                     WSREP: Server desynched from group during BACKUP STAGE BLOCK_COMMIT.";
        assert_eq!([donor, usual, later].map(backup_ran_without_desync), [true, false, false]);
    }

    proptest! {
        #[test]
        fn arbitrary_output_does_not_panic(output in "\\PC*") {
            let _ = (parse_summary(&output), missing_tablespaces(&output).count());
        }
    }
}
