//! Checksums of a sample of small tables, which verification compares with the restored backup.
//!
//! Sampling does not block clients. The checksums are computed before and after the backup, and only tables that did
//! not change in between are kept.

use anyhow::Result;
use host::sql::view_guard::lock_base_table;
use host::sql::{LossyUtf8Column, quote_identifier, quote_literal};
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::repository::manifest::TableChecksum;

/// Selects the 20 largest tables of at most 1000 pages. Uses InnoDB's statistics because they list no views: inspecting
/// a view could run a client's stored functions with administrator privileges.
const SAMPLE_TABLES_QUERY: &str = "SELECT database_name, table_name FROM mysql.innodb_table_stats \
    WHERE clustered_index_size <= 1000 AND database_name NOT IN ('mysql', 'mariadb_galera') \
    ORDER BY clustered_index_size DESC LIMIT 20";

/// Table checksums from before a backup, each with the table's `CREATE_TIME` and `UPDATE_TIME`.
pub(crate) struct TableChecksumSample(Vec<(TableChecksum, String)>);

impl TableChecksumSample {
    pub fn collect_before_backup(server: &mut Conn) -> Result<TableChecksumSample> {
        let tables: Vec<(LossyUtf8Column, LossyUtf8Column)> = server.query(SAMPLE_TABLES_QUERY)?;
        let read = |(LossyUtf8Column(database), LossyUtf8Column(table)): &(LossyUtf8Column, LossyUtf8Column)| {
            let changed = table_change_times(server, database, table)?;
            Some((checksum_table(server, database, table).ok()??, changed))
        };
        Ok(TableChecksumSample(tables.iter().filter_map(read).collect()))
    }

    /// Returns the checksums of the tables that have not changed since the sample was collected. Also compares the
    /// change times, because equal checksums are not enough: a queue table may be empty both before and after the
    /// backup.
    pub fn into_checksums_of_unchanged_tables(self, server: &mut Conn) -> Vec<TableChecksum> {
        let same = |(checksum, changed): &(TableChecksum, String)| {
            checksum_table(server, &checksum.database, &checksum.table).ok().flatten().as_ref() == Some(checksum)
                && table_change_times(server, &checksum.database, &checksum.table).as_ref() == Some(changed)
        };
        self.0.into_iter().filter(same).map(|(checksum, _)| checksum).collect()
    }
}

/// Returns a table's `CREATE_TIME` and `UPDATE_TIME` as one string. Returns `None` if the query fails, or if the table
/// changed so recently that another change could get the same one-second timestamp.
fn table_change_times(server: &mut Conn, database: &str, table: &str) -> Option<String> {
    let mut transaction = server.start_transaction(mysql::TxOpts::default()).ok()?;
    lock_base_table(&mut transaction, database, table).ok()?;
    let found = transaction.query_first(format!(
        "SET STATEMENT max_statement_time = 10 FOR SELECT CONCAT_WS(' ', CREATE_TIME, UPDATE_TIME) FROM \
         information_schema.TABLES WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {} AND TABLE_TYPE = 'BASE TABLE' \
         AND COALESCE(UPDATE_TIME, CREATE_TIME) < NOW() - INTERVAL 1 SECOND",
        quote_literal(database),
        quote_literal(table)
    ));
    found.ok()?
}

/// Returns a table's row count and checksum, or `None` if there is no such base table.
pub(crate) fn checksum_table(server: &mut Conn, database: &str, table: &str) -> Result<Option<TableChecksum>> {
    let name = format!("{}.{}", quote_identifier(database), quote_identifier(table));
    let mut transaction =
        server.start_transaction(mysql::TxOpts::default().set_access_mode(Some(mysql::AccessMode::ReadOnly)))?;
    match lock_base_table(&mut transaction, database, table) {
        Err(mysql::Error::MySqlError(_)) => return Ok(None),
        other => other?,
    }
    let summed: Option<(Vec<u8>, Option<u64>)> = transaction.query_first(format!("CHECKSUM TABLE {name}"))?;
    let Some((_, Some(checksum))) = summed else { return Ok(None) };
    let rows = transaction.query_first(format!("SELECT COUNT(*) FROM {name}"))?;
    Ok(rows.map(|rows| TableChecksum { database: database.to_owned(), table: table.to_owned(), rows, checksum }))
}
