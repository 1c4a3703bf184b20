//! Finds the InnoDB tables that have lost their tablespace file.

use std::fs;
use std::io::Read;
use std::path::Path;

use galera::prepare_log::missing_tablespaces;

use super::DataDir;

impl DataDir {
    /// Returns whether `table` (`schema/table`) has a `.frm` file but no tablespace file.
    pub fn is_tablespace_missing(&self, table: &str) -> bool {
        let Some((schema, name)) = table.split_once('/').filter(|(schema, name)| {
            [schema, name].iter().all(|part| !part.is_empty() && !part.contains('/') && !part.starts_with('.'))
        }) else {
            return false;
        };
        let exists = |name: &str, kind: &str| self.path.join(schema).join(format!("{name}.{kind}")).exists();
        // A partition has its own tablespace but shares the table's `.frm` file.
        let defined = name.split_once("#P#").or_else(|| name.split_once("#p#")).map_or(name, |(table, _)| table);
        exists(defined, "frm") && !exists(name, "ibd") && !exists(name, "isl")
    }

    /// Returns up to 20 tables that the last SST failed to copy, in cases that [`galera::mbstream_repair`]
    /// does not repair. If their `.frm` files are missing too, the server does not notice the loss.
    pub fn tables_missing_from_sst(&self) -> Vec<String> {
        let text = fs::read(self.path.join("mariabackup.prepare.log")).unwrap_or_default();
        let still_missing = |table: &&str| {
            let file = self.path.join(format!("{table}.ibd"));
            !file.exists() && file.parent().is_some_and(Path::exists)
        };
        missing_tablespaces(&String::from_utf8_lossy(&text)).filter(still_missing).take(20).map(str::to_owned).collect()
    }

    /// Returns up to 20 InnoDB tables whose tablespace file is missing, as `schema/table`.
    pub fn tables_missing_tablespace(&self) -> std::io::Result<Vec<String>> {
        const MAX_TABLES: usize = 20;
        let mut found = self.tables_missing_from_sst();
        for schema in self.list_databases()? {
            for entry in fs::read_dir(self.path.join(&schema))? {
                let path = entry?.path();
                let Some(name) = path.file_stem().and_then(|n| n.to_str()).filter(|n| !n.starts_with('#')) else {
                    continue;
                };
                let table = format!("{schema}/{name}");
                let definition = path.extension().is_some_and(|e| e == "frm");
                if definition && self.is_tablespace_missing(&table) && is_innodb_frm(&path).unwrap_or(false) {
                    found.push(table);
                }
            }
        }
        found.sort();
        found.truncate(MAX_TABLES);
        Ok(found)
    }
}

/// Returns whether a `.frm` file defines an InnoDB table with its own tablespace. `false` for views and partitioned
/// tables.
fn is_innodb_frm(frm_path: &Path) -> std::io::Result<bool> {
    /// InnoDB's engine code in a `.frm` file, stored after the two magic bytes and the version byte.
    const DB_TYPE_INNODB: u8 = 12;
    let mut head = [0; 4];
    fs::File::open(frm_path)?.read_exact(&mut head)?;
    Ok(matches!(head, [0xfe, 0x01, _, DB_TYPE_INNODB]))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: T14
    #[test]
    fn missing_tablespace_is_detected_from_frm_file() {
        let dir = tempfile::tempdir().unwrap();
        let schema = dir.path().join("ledger");
        fs::create_dir(&schema).unwrap();
        let (innodb, aria) = ([0xfe, 0x01, 0x0a, 12, 0], [0xfe, 0x01, 0x0a, 42, 0]);
        for (name, bytes) in [
            ("entries.frm", &innodb[..]),
            ("whole.frm", &innodb),
            ("whole.ibd", b"x"),
            ("elsewhere.frm", &innodb),
            ("elsewhere.isl", b"x"),
            ("other.frm", &aria),
            ("view.frm", b"TYPE=VIEW"),
            ("#sql-1.frm", &innodb),
        ] {
            fs::write(schema.join(name), bytes).unwrap();
        }
        let data = DataDir::new(dir.path());
        assert_eq!(data.tables_missing_tablespace().unwrap(), ["ledger/entries"]);
        for (table, is_missing) in [
            ("ledger/entries", true),
            ("ledger/entries#P#p0", true),
            ("ledger/whole", false),
            ("ledger/dropped", false),
            ("../etc", false),
            ("entries", false),
        ] {
            assert_eq!(data.is_tablespace_missing(table), is_missing, "{table}");
        }
    }
}
