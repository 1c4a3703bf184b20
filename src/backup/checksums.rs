//! Sums of some small tables, which a restored backup must have too.
//!
//! Nobody is held up for them. They are read before and after the copy, and only those count that nobody changed.

use anyhow::Result;
use host::sql::{LossyText, quote_identifier, quote_literal};
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::backup::manifest::TableChecksum;

/// The largest of those with up to 1000 pages. From InnoDB's statistics, which name no view: a look at a view runs a
/// client's functions with our rights.
const SAMPLE_TABLES_QUERY: &str = "SELECT database_name, table_name FROM mysql.innodb_table_stats WHERE clustered_index_size <= \
    1000 AND database_name NOT IN ('mysql', 'mariadb_galera') ORDER BY clustered_index_size DESC LIMIT 20";

/// Tables, each with the times of its last changes.
pub(crate) struct ChecksumSample(Vec<(TableChecksum, String)>);

impl ChecksumSample {
    pub fn collect_before_backup(server: &mut Conn) -> Result<ChecksumSample> {
        let tables: Vec<(LossyText, LossyText)> = server.query(SAMPLE_TABLES_QUERY)?;
        let read = |(LossyText(database), LossyText(table)): &(LossyText, LossyText)| {
            let changed = table_change_times(server, database, table)?;
            Some((checksum_table(server, database, table).ok()??, changed))
        };
        Ok(ChecksumSample(tables.iter().filter_map(read).collect()))
    }

    /// The same sum alone proves nothing: a queue is empty before and after.
    pub fn into_unchanged(self, server: &mut Conn) -> Vec<TableChecksum> {
        let same = |(checksum, changed): &(TableChecksum, String)| {
            checksum_table(server, &checksum.database, &checksum.table).ok().flatten().as_ref() == Some(checksum)
                && table_change_times(server, &checksum.database, &checksum.table).as_ref() == Some(changed)
        };
        self.0.into_iter().filter(same).map(|(checksum, _)| checksum).collect()
    }
}

/// None where that is so short ago that another change could have the same second.
fn table_change_times(server: &mut Conn, database: &str, table: &str) -> Option<String> {
    let found = server.query_first(format!(
        "SET STATEMENT max_statement_time = 10 FOR SELECT CONCAT_WS(' ', CREATE_TIME, UPDATE_TIME) FROM \
         information_schema.TABLES WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {} AND TABLE_TYPE = 'BASE TABLE' \
         AND COALESCE(UPDATE_TIME, CREATE_TIME) < NOW() - INTERVAL 1 SECOND",
        quote_literal(database),
        quote_literal(table)
    ));
    found.ok()?
}

/// None where there is no such table.
pub(crate) fn checksum_table(server: &mut Conn, database: &str, table: &str) -> Result<Option<TableChecksum>> {
    let name = format!("{}.{}", quote_identifier(database), quote_identifier(table));
    // Should it have become a view meanwhile, its functions can write nothing.
    let mut transaction =
        server.start_transaction(mysql::TxOpts::default().set_access_mode(Some(mysql::AccessMode::ReadOnly)))?;
    let summed: Option<(Vec<u8>, Option<u64>)> = transaction.query_first(format!("CHECKSUM TABLE {name}"))?;
    let Some((_, Some(checksum))) = summed else { return Ok(None) };
    let rows = transaction.query_first(format!("SELECT COUNT(*) FROM {name}"))?;
    Ok(rows.map(|rows| TableChecksum { database: database.to_owned(), table: table.to_owned(), rows, checksum }))
}
