//! Sums of some small tables, which a restored backup must have too.
//!
//! Nobody is held up for them. They are read before and after the copy, and only those count that nobody changed.

use anyhow::Result;
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::cluster::backup::kept::TableSum;
use crate::host::sql::{Text, identifier, quoted};

/// The largest of those with up to 1000 pages. From InnoDB's statistics, which name no view: a look at a view runs a
/// client's functions with our rights.
const TABLES: &str = "SELECT database_name, table_name FROM mysql.innodb_table_stats WHERE clustered_index_size <= \
    1000 AND database_name NOT IN ('mysql', 'mariadb_galera') ORDER BY clustered_index_size DESC LIMIT 20";

/// Tables, each with the times of its last changes.
pub(super) struct Sample(Vec<(TableSum, String)>);

impl Sample {
    pub fn before(server: &mut Conn) -> Result<Sample> {
        let tables: Vec<(Text, Text)> = server.query(TABLES)?;
        let read = |(Text(database), Text(table)): &(Text, Text)| {
            let changed = last_changed(server, database, table)?;
            Some((sum_of(server, database, table).ok()??, changed))
        };
        Ok(Sample(tables.iter().filter_map(read).collect()))
    }

    /// The same sum alone proves nothing: a queue is empty before and after.
    pub fn unchanged(self, server: &mut Conn) -> Vec<TableSum> {
        let same = |(it, changed): &(TableSum, String)| {
            sum_of(server, &it.database, &it.table).ok().flatten().as_ref() == Some(it)
                && last_changed(server, &it.database, &it.table).as_ref() == Some(changed)
        };
        self.0.into_iter().filter(same).map(|(it, _)| it).collect()
    }
}

/// None where that is so short ago that another change could have the same second.
fn last_changed(server: &mut Conn, database: &str, table: &str) -> Option<String> {
    let found = server.query_first(format!(
        "SET STATEMENT max_statement_time = 10 FOR SELECT CONCAT_WS(' ', CREATE_TIME, UPDATE_TIME) FROM \
         information_schema.TABLES WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {} AND TABLE_TYPE = 'BASE TABLE' \
         AND COALESCE(UPDATE_TIME, CREATE_TIME) < NOW() - INTERVAL 1 SECOND",
        quoted(database),
        quoted(table)
    ));
    found.ok()?
}

/// None where there is no such table.
pub(super) fn sum_of(server: &mut Conn, database: &str, table: &str) -> Result<Option<TableSum>> {
    let name = format!("{}.{}", identifier(database), identifier(table));
    // Should it have become a view meanwhile, its functions can write nothing.
    let mut look =
        server.start_transaction(mysql::TxOpts::default().set_access_mode(Some(mysql::AccessMode::ReadOnly)))?;
    let summed: Option<(Vec<u8>, Option<u64>)> = look.query_first(format!("CHECKSUM TABLE {name}"))?;
    let Some((_, Some(checksum))) = summed else { return Ok(None) };
    let rows = look.query_first(format!("SELECT COUNT(*) FROM {name}"))?;
    Ok(rows.map(|rows| TableSum { database: database.to_owned(), table: table.to_owned(), rows, checksum }))
}
