//! Finds missing tablespaces in the output of `mariadb-backup --prepare`.

/// Returns the tables, as `schema/table`, whose files `mariadb-backup --prepare` did not find and skipped.
pub fn missing_tablespaces(output: &str) -> impl Iterator<Item = &str> {
    let tables =
        output.lines().filter_map(|line| line.split_once(" was not found at ./")?.1.split_once(".ibd when restoring"));
    tables.map(|(table, _)| table).filter(|table| !table.contains("/#sql"))
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn missing_tablespaces_are_parsed_from_prepare_output() {
        let output = "[Note] InnoDB: At LSN: 2: unable to open file ./a/dropped.ibd for tablespace 10\n\
            [Warning] InnoDB: Tablespace 12 was not found at ./a/t.ibd when restoring a (partial?) backup.\n\
            [Warning] InnoDB: Tablespace 13 was not found at ./a/#sql-ib9.ibd when restoring a (partial?) backup.";
        assert_eq!(missing_tablespaces(output).collect::<Vec<_>>(), ["a/t"]);
    }
}
