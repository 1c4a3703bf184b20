//! Remembers the tables in which InnoDB has met a corrupt page. It logs a page only once, and that line soon leaves the
//! part of the error log that the observer scans.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

/// A file's inode and creation time. An inode alone is reused when a table is dropped and created again.
type FileIdentity = (u64, Option<SystemTime>);

/// Each table, as `schema/table`, with the identity that its file had when the log first named it.
#[derive(Debug, Default)]
pub(super) struct CorruptTables(BTreeMap<String, Option<FileIdentity>>);

impl CorruptTables {
    /// Adds the `logged` tables, and returns all whose corrupt file has not been replaced or removed.
    pub(super) fn update(&mut self, data_dir: &Path, logged: &[String]) -> Vec<String> {
        let identify = |table: &str| {
            let file = data_dir.join(format!("./{table}.ibd")).metadata().ok()?;
            Some((file.ino(), file.created().ok()))
        };
        for table in logged {
            self.0.entry(table.clone()).or_insert_with(|| identify(table));
        }
        let is_unchanged = |(table, known): &(&String, &Option<_>)| known.is_some() && **known == identify(table);
        let corrupt: Vec<String> = self.0.iter().filter(is_unchanged).map(|(table, _)| table.clone()).collect();
        self.0.retain(|table, _| corrupt.contains(table) || logged.contains(table));
        corrupt
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn table_is_reported_for_as_long_as_its_file_stays() {
        let (dir, mut tables) = (tempfile::tempdir().unwrap(), CorruptTables::default());
        let (file, logged) = (dir.path().join("docs.ibd"), ["docs".to_owned(), "forged".to_owned()]);
        fs::write(&file, "damaged").unwrap();
        assert_eq!(tables.update(dir.path(), &logged), ["docs"]);
        assert_eq!(tables.update(dir.path(), &[]), ["docs"], "the line has left the scanned part of the log");
        fs::rename(&file, dir.path().join("old")).unwrap();
        fs::write(&file, "rebuilt").unwrap();
        for _ in 0..2 {
            assert!(tables.update(dir.path(), &logged).is_empty());
        }
    }
}
