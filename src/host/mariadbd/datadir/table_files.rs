//! Finds tables by their `.frm` files. That needs no server and opens no table, so it never waits for DDL.

use std::fs;
use std::io::{self, Read};
use std::path::Path;

use super::DataDir;

/// The length of the fixed header of a `.frm` file.
const HEADER_BYTES: usize = 64;

impl DataDir {
    /// Lists the user tables that do not use InnoDB, as `schema/table` in the encoding of file names.
    pub fn find_non_innodb_tables(&self) -> io::Result<Vec<String>> {
        self.find_tables(is_non_innodb)
    }

    /// Lists the user tables `WITH SYSTEM VERSIONING`, as `schema/table` in the encoding of file names.
    pub fn find_system_versioned_tables(&self) -> io::Result<Vec<String>> {
        self.find_tables(is_system_versioned)
    }

    fn find_tables(&self, matches: fn(&[u8]) -> bool) -> io::Result<Vec<String>> {
        let mut found = Vec::new();
        let is_user_database = |name: &String| !["mysql", "sys", "performance_schema"].contains(&name.as_str());
        for database in self.list_databases()?.into_iter().filter(is_user_database) {
            for entry in fs::read_dir(self.path.join(&database))? {
                let path = entry?.path();
                let table = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".frm"));
                let table =
                    table.filter(|name| !name.starts_with('#') && read_head(&path).is_ok_and(|it| matches(&it)));
                found.extend(table.map(|name| format!("{database}/{name}")));
            }
        }
        Ok(found)
    }
}

/// Reads the header of a table's `.frm` file, and the "extra2" segment after it. Fails for a view, whose file is text.
fn read_head(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut header) = (fs::File::open(path)?, [0; HEADER_BYTES]);
    file.read_exact(&mut header)?;
    let [0xfe, 0x01, _, _, low, high, ..] = header else { return Err(io::ErrorKind::InvalidData.into()) };
    let mut head = header.to_vec();
    file.take(u16::from_le_bytes([low, high]).into()).read_to_end(&mut head)?;
    Ok(head)
}

/// The engine is in byte 3, or in byte 61 for a partitioned table (sql/table.cc).
fn is_non_innodb(head: &[u8]) -> bool {
    const DB_TYPE_INNODB: u8 = 12;
    const DB_TYPE_PARTITIONED: u8 = 20;
    let engine = if head.get(3) == Some(&DB_TYPE_PARTITIONED) { head.get(61) } else { head.get(3) };
    engine != Some(&DB_TYPE_INNODB)
}

/// Each entry of "extra2" has a type, a length and a value. A length of 0 precedes one of two bytes (sql/unireg.h).
fn is_system_versioned(head: &[u8]) -> bool {
    const EXTRA2_PERIOD_FOR_SYSTEM_TIME: u8 = 4;
    let mut entries = head.get(HEADER_BYTES..);
    loop {
        entries = match entries {
            Some([EXTRA2_PERIOD_FOR_SYSTEM_TIME, ..]) => return true,
            Some([_, 0, low, high, rest @ ..]) => rest.get(usize::from(u16::from_le_bytes([*low, *high]))..),
            Some([_, length, rest @ ..]) => rest.get(usize::from(*length)..),
            _ => return false,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versioning_is_found_only_as_the_type_of_an_entry() {
        let long_entry = [&[2, 0, 0, 1][..], &[4; 256]].concat();
        for (extra2, expected) in [
            (vec![0, 2, 4, 4], false),
            (vec![0, 2, 9, 9, 4, 1, 9], true),
            (long_entry.clone(), false),
            ([&long_entry[..], &[4, 1, 9]].concat(), true),
            (vec![0, 200, 4], false),
        ] {
            assert_eq!(is_system_versioned(&[&[0; HEADER_BYTES][..], &extra2].concat()), expected, "{extra2:?}");
        }
    }
}
