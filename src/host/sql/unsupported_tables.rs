//! Finds tables that Galera replicates poorly or not at all. No table is opened, because that would block behind a DDL.

use std::path::Path;

use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::types::unsupported_tables::{TableCountWithExamples, UnsupportedTables};
use terminal::escape_control_characters;

use super::{LossyUtf8Column, quote_identifier, quote_literal, to_readable_error};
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
    let without_pk =
        connection.query_map(TABLES_WITHOUT_PK_QUERY, |LossyUtf8Column(name)| name).map_err(to_readable_error)?;
    let not_innodb = find_non_innodb_tables(data_dir)?;
    let mut summarize = |files| summarize_table_files(connection, files).map_err(to_readable_error);
    Ok(UnsupportedTables { without_pk: summarize(without_pk)?, not_innodb: summarize(not_innodb)? })
}

/// Lists the user tables that do not use InnoDB, as `schema/table` in the encoding of file names.
pub fn find_non_innodb_tables(data_dir: &Path) -> std::io::Result<Vec<String>> {
    DataDir::new(data_dir).find_non_innodb_tables()
}

/// Counts `files`, which are `schema/table` in the encoding of file names, and names the first as users write them.
pub fn summarize_table_files(connection: &mut Conn, files: Vec<String>) -> mysql::Result<TableCountWithExamples> {
    let mut tables = TableCountWithExamples::from_names(files);
    for name in &mut tables.first_names {
        let Some((database, table)) = name.split_once('/') else { continue };
        let (database, table) = (decode_file_name(connection, database)?, decode_file_name(connection, table)?);
        *name = escape_control_characters(&format_table_name(&database, &table));
    }
    Ok(tables)
}

/// Formats a name as `DB.TABLE`. A part that contains a dot or a backtick is quoted with backticks.
pub fn format_table_name(database: &str, table: &str) -> String {
    let quote = |name: &str| if name.contains(['.', '`']) { quote_identifier(name) } else { name.to_owned() };
    format!("{}.{}", quote(database), quote(table))
}

/// Converts a name from MariaDB's file name encoding, in which `a-b` is `a@002db`.
pub fn decode_file_name(connection: &mut Conn, name: &str) -> mysql::Result<String> {
    if !name.contains('@') {
        return Ok(name.to_owned());
    }
    let literal = quote_literal(name.trim_end_matches("@@@"));
    let query = format!("SELECT CONVERT(CONVERT(BINARY {literal} USING filename) USING utf8mb4)");
    let decoded: Option<Option<LossyUtf8Column>> = connection.query_first(query)?;
    Ok(decoded.flatten().map_or_else(|| name.to_owned(), |column| column.0))
}
