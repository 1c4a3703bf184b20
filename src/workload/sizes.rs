//! The sizes of databases and tables on disk.

use std::cmp::Reverse;
use std::path::Path;

use anyhow::{Context, Result};
use host::mariadbd::datadir::DataDir;
use host::sql::unsupported_tables::decode_file_name;
use mysql::Conn;
use serde::{Deserialize, Serialize};

const SYSTEM_DATABASES: [&str; 4] = ["mariadb_galera", "mysql", "performance_schema", "sys"];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Size {
    pub database: String,
    /// `None` for a whole database.
    pub table: Option<String>,
    pub bytes: u64,
}

/// Returns the largest databases and the largest tables of applications. The server only decodes their names.
pub fn measure(
    connection: &mut Conn,
    data_dir: &Path,
    max_databases: usize,
    max_tables: usize,
) -> Result<(Vec<Size>, Vec<Size>)> {
    let (mut databases, mut tables) = (Vec::new(), Vec::new());
    let files = DataDir::new(data_dir).measure_tables().context("could not measure the data directory")?;
    for (database, sizes) in files.into_iter().filter(|(name, _)| !SYSTEM_DATABASES.contains(&name.as_str())) {
        databases.push(Size { database: database.clone(), table: None, bytes: sizes.values().sum() });
        // The other files belong to running DDL and to full-text indexes.
        let named = sizes.into_iter().filter(|(table, _)| !table.is_empty() && !table.starts_with("FTS_0"));
        tables.extend(named.map(|(table, bytes)| Size { database: database.clone(), table: Some(table), bytes }));
    }
    for (sizes, limit) in [(&mut databases, max_databases), (&mut tables, max_tables)] {
        sizes.sort_by_key(|size| Reverse(size.bytes));
        sizes.truncate(limit);
        for name in sizes.iter_mut().flat_map(|size| [&mut size.database].into_iter().chain(&mut size.table)) {
            *name = decode_file_name(connection, name)?;
        }
    }
    Ok((databases, tables))
}
