//! What `mariadb-backup` says while it copies data, and while it makes a copy whole.

use super::position::Position;

/// What one run of it told.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Told {
    /// Where the copied data stands.
    pub position: Option<Position>,
    /// The file of the binary log, and the offset in it, at which that is.
    pub binlog: Option<(String, u64)>,
    /// Whether it did all that it was to do. It says so last, and nothing else proves that.
    pub completed: bool,
    /// The last error that it names.
    pub error: Option<String>,
}

/// Reads the output of a run. A copy tells `Writing Galera info succeeded with uuid:seqno domain`, and its preparation
/// `Recovered WSREP position: uuid:seqno domain_id: domain`; the last such line counts.
pub fn told(output: &str) -> Told {
    const POSITION: [&str; 2] = ["Writing Galera info succeeded with ", "Recovered WSREP position: "];
    let mut told = Told::default();
    for line in output.lines() {
        let place = POSITION.iter().find_map(|mark| line.split_once(mark)).map(|(_, after)| after);
        if let Some(position) = place.and_then(|after| after.split_whitespace().next()?.parse().ok()) {
            told.position = Some(position);
        } else if let Some((_, after)) = line.split_once("binlog position: filename '") {
            let mut quoted = after.split('\'').step_by(2);
            told.binlog = quoted.next().map(str::to_owned).zip(quoted.next().and_then(|offset| offset.parse().ok()));
        } else if line.contains("[ERROR]") || line.contains(" Error") || line.contains("error:") {
            told.error = Some(line.trim().to_owned());
        }
        told.completed = line.ends_with("completed OK!");
    }
    told
}

/// Whether the server's log of the time of a backup says that it went on committing. A donor of an SST does.
/// The position that is told is then later than the data (measured: by 14).
pub fn did_not_pause(error_log: &str) -> bool {
    error_log.contains("Server not desynched from group") && !error_log.contains("Server desynched from group")
}

/// The tables, as `schema/table`, whose files the preparation of a copy has missed. It goes on without them.
pub fn left_out(output: &str) -> impl Iterator<Item = &str> {
    let tables =
        output.lines().filter_map(|line| line.split_once(" was not found at ./")?.1.split_once(".ibd when restoring"));
    tables.map(|(table, _)| table).filter(|table| !table.contains("/#sql"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const AT: &str = "1af88741-fd81-11f1-a040-96319953beef:7";

    #[test]
    fn a_copy_and_its_preparation_tell_where_the_data_stands() {
        let copied = format!(
            "[00] 2026-12-21 20:57:21 Writing Galera info succeeded with {AT} 0\n[00] 2026-12-21 20:57:21 completed OK!\n"
        );
        let prepared = format!(
            "[00] 2026-12-21 20:57:28 mariabackup: Recovered WSREP position: {AT} domain_id: 0\n\n[00] x completed OK!\n"
        );
        for output in [copied, prepared] {
            let expected = Told { position: AT.parse().ok(), completed: true, ..Told::default() };
            assert_eq!(told(&output), expected);
        }
        let logged =
            "MySQL binlog position: filename 'mysql-bin.000005', position '401', GTID of the last change '0-1-9'";
        assert_eq!(told(logged).binlog, Some(("mysql-bin.000005".into(), 401)));
    }

    #[test]
    fn what_broke_off_is_not_complete_and_says_why() {
        let output = "[00] 2026-12-21 20:57:20 Connecting to server\n[00] 2026-12-21 20:57:20 Failed to connect to server: Error\n";
        let found = told(output);
        assert_eq!((found.completed, found.position), (false, None));
        assert!(found.error.is_some_and(|why| why.contains("Failed to connect")));
        assert!(!told("completed OK!\n[00] 2026 more\n").completed, "that was another run");
    }

    #[test]
    fn a_donor_does_not_pause_for_a_backup() {
        let donor = "WSREP: Server not desynched from group at BLOCK_DDL because mariabackup is used.";
        let usual = "WSREP: Server desynched from group during BACKUP STAGE BLOCK_DDL.";
        let later = "WSREP: Server not desynched from group at BLOCK_DDL because WSREP_MODE_BF_MARIABACKUP is used.\n\
                     WSREP: Server desynched from group during BACKUP STAGE BLOCK_COMMIT.";
        assert_eq!([donor, usual, later].map(did_not_pause), [true, false, false]);
    }

    #[test]
    fn a_preparation_names_the_tables_that_it_misses() {
        let output = "[Note] InnoDB: At LSN: 2: unable to open file ./a/dropped.ibd for tablespace 10\n\
            [Warning] InnoDB: Tablespace 12 was not found at ./a/t.ibd when restoring a (partial?) backup.\n\
            [Warning] InnoDB: Tablespace 13 was not found at ./a/#sql-ib9.ibd when restoring a (partial?) backup.";
        assert_eq!(left_out(output).collect::<Vec<_>>(), ["a/t"]);
    }

    proptest! {
        #[test]
        fn whatever_it_says_is_read(output in "\\PC*") {
            let _ = (told(&output), left_out(&output).count());
        }
    }
}
