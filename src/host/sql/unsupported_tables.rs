//! Finds tables that Galera replicates poorly or not at all. No table is opened, because that would block behind a DDL.

use std::fs;
use std::io::Read;
use std::path::Path;

use crate::sql;
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::types::unsupported_tables::{TableCountWithExamples, UnsupportedTables};

use super::LossyUtf8Column;
use crate::mariadbd::datadir::DataDir;

/// SQL query that lists InnoDB tables without a primary key or usable unique key, for which InnoDB creates
/// `GEN_CLUST_INDEX`. Sequences have that index too, and are excluded by `DICT_TF_MASK_NO_ROLLBACK`. A `#` starts a
/// partition suffix.
const TABLES_WITHOUT_PK_QUERY: &str = "SET STATEMENT max_statement_time = 300 FOR \
    SELECT DISTINCT SUBSTRING_INDEX(name, '#', 1) FROM ( \
      SELECT MAX(name) AS name FROM ( \
        SELECT TABLE_ID, NAME AS name FROM information_schema.INNODB_SYS_TABLES WHERE FLAG & 12288 <> 12288 \
        UNION ALL SELECT TABLE_ID, NULL FROM information_schema.INNODB_SYS_INDEXES WHERE NAME = 'GEN_CLUST_INDEX' \
      ) AS of_tables GROUP BY TABLE_ID HAVING COUNT(*) = 2 \
    ) AS all_tables WHERE name LIKE '%/%' AND BINARY name NOT RLIKE '^(mysql|sys)/|/#sql'";

/// Finds the user tables that have no primary key or do not use InnoDB.
pub fn find_unsupported_tables(connection: &mut Conn, data_dir: &Path) -> anyhow::Result<UnsupportedTables> {
    let without_pk = TableCountWithExamples::from_names(
        connection.query_map(TABLES_WITHOUT_PK_QUERY, |LossyUtf8Column(name)| name).map_err(sql::to_readable_error)?,
    );
    Ok(UnsupportedTables {
        without_pk,
        not_innodb: TableCountWithExamples::from_names(find_non_innodb_tables(data_dir)?),
    })
}

/// Lists the user tables that do not use InnoDB, as `schema/table` in the encoding of file names.
pub fn find_non_innodb_tables(data_dir: &Path) -> std::io::Result<Vec<String>> {
    let mut found = Vec::new();
    let is_user_database = |name: &String| !["mysql", "sys", "performance_schema"].contains(&name.as_str());
    for database in DataDir::new(data_dir).list_databases()?.into_iter().filter(is_user_database) {
        for entry in fs::read_dir(data_dir.join(&database))? {
            let path = entry?.path();
            let table = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".frm"));
            let table = table.filter(|name| !name.starts_with('#') && is_non_innodb_frm(&path));
            found.extend(table.map(|name| format!("{database}/{name}")));
        }
    }
    Ok(found)
}

/// Returns whether a `.frm` file defines a table with an engine other than InnoDB. The engine is in byte 3, or in byte
/// 61 for a partitioned table (sql/table.cc). A view's `.frm` is text and returns `false`.
fn is_non_innodb_frm(frm_path: &Path) -> bool {
    const DB_TYPE_INNODB: u8 = 12;
    const DB_TYPE_PARTITIONED: u8 = 20;
    let mut head = [0; 62];
    let read = fs::File::open(frm_path).and_then(|mut file| file.read_exact(&mut head));
    match head {
        [0xfe, 0x01, _, DB_TYPE_PARTITIONED, .., engine] | [0xfe, 0x01, _, engine, ..] => {
            read.is_ok() && engine != DB_TYPE_INNODB
        }
        _ => false,
    }
}
