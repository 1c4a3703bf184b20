//! Measures tables by their files. That opens no table, so it neither waits for DDL nor fills the server's caches.

use std::collections::BTreeMap;
use std::{fs, io};

use super::DataDir;

impl DataDir {
    /// Returns the bytes of each table by database, with the names in the encoding of file names. A table includes its
    /// partitions, its indexes, and its free pages.
    pub fn measure_tables(&self) -> io::Result<BTreeMap<String, BTreeMap<String, u64>>> {
        let mut databases = BTreeMap::new();
        for database in self.list_databases()? {
            // DDL can remove any file meanwhile.
            let Ok(entries) = fs::read_dir(self.path.join(&database)) else { continue };
            let tables: &mut BTreeMap<String, u64> = databases.entry(database).or_default();
            for entry in entries.flatten() {
                let file = entry.file_name().to_string_lossy().into_owned();
                let Some((name, "ibd" | "MYD" | "MYI" | "MAD" | "MAI")) = file.rsplit_once('.') else { continue };
                // A `#` starts a partition suffix, or the name of a table that DDL is building.
                let table = name.split('#').next().unwrap_or_default();
                *tables.entry(table.to_owned()).or_default() += entry.metadata().map_or(0, |it| it.len());
            }
        }
        Ok(databases)
    }
}
