//! Checks the tables of a restored backup, and separates damage to the backup from tables that clients have broken.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, bail};
use host::program::progress_meter::{ProgressMeter, WorkUnit};
use host::sql::LossyUtf8Column;
use mysql::prelude::Queryable;
use mysql::{Conn, Row};

use crate::repository::CorruptBackupError;
use crate::repository::manifest::BackupManifest;
use crate::tables::checksums::checksum_table;

/// MariaDB's error for a table after `ALTER TABLE ... DISCARD TABLESPACE`. A missing file gives another error.
const ER_TABLESPACE_DISCARDED: u16 = 1814;
/// MariaDB's error for a `MERGE` table whose underlying table was dropped or altered. Such a table has no rows of its
/// own, and its underlying tables are checked separately.
const ER_WRONG_MRG_TABLE: u16 = 1168;
const MAX_TABLES_IN_MESSAGE: usize = 5;

/// Lists each table's display name and quoted name. The latter is hex-encoded, because it may not be valid UTF-8.
const LIST_TABLES_QUERY: &str = "SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name, \
    HEX(CONCAT('`', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', REPLACE(TABLE_NAME, '`', '``'), '`')) \
    FROM information_schema.TABLES WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') \
    AND TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema') ORDER BY name";

/// Result of checking the tables of a backup that is not corrupt.
pub(crate) struct CheckedTables {
    /// Number of tables checked, including the broken ones.
    pub count: usize,
    /// Tables that were already unusable in the cluster, as `database.table`.
    pub broken: Vec<String>,
}

impl CheckedTables {
    /// Describes the result in one sentence.
    pub fn summary(&self) -> String {
        if self.broken.is_empty() {
            return format!("All {} tables are intact.", self.count);
        }
        format!(
            "{} of {} tables are intact. The others were already broken in the cluster: {}.",
            self.count - self.broken.len(),
            self.count,
            format_table_list(&self.broken)
        )
    }
}

/// Formats the first few of `tables` as a comma-separated list, followed by the number of the rest.
pub(crate) fn format_table_list(tables: &[String]) -> String {
    match tables.split_at_checked(MAX_TABLES_IN_MESSAGE) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => tables.join(", "),
    }
}

/// Runs `CHECK TABLE` on every table, as `mariadb-check` does, and compares the sampled checksums. Fails with a
/// [`CorruptBackupError`] if a table is damaged.
pub(crate) fn check_tables(server: &mut Conn, backup: &BackupManifest) -> Result<CheckedTables> {
    let tables: Vec<(LossyUtf8Column, LossyUtf8Column)> =
        server.query(LIST_TABLES_QUERY).context("could not list the tables")?;
    let mut problems = Vec::new();
    let mut broken = Vec::new();
    let checked = Arc::new(AtomicU64::new(0));
    let _meter = ProgressMeter::with_estimate("Checking", WorkUnit::Items("tables"), &checked, tables.len() as u64);
    for (LossyUtf8Column(name), LossyUtf8Column(hex_name)) in &tables {
        if let Some(error) = first_check_error(server, hex_name)? {
            if was_broken_by_client(server, hex_name)? {
                broken.push(name.clone());
            } else {
                problems.push(format!("{name}: {error}"));
            }
        }
        checked.fetch_add(1, Ordering::Relaxed);
    }
    // The result of `CHECKSUM TABLE` may differ between server versions.
    let same_version = server
        .query_first::<LossyUtf8Column, _>("SELECT VERSION()")?
        .is_some_and(|LossyUtf8Column(version)| version.split('-').next() == backup.server_version.split('-').next());
    for expected in &backup.table_checksums {
        let actual = checksum_table(server, &expected.database, &expected.table)?;
        if !actual.is_some_and(|actual| {
            actual.rows == expected.rows && (actual.checksum == expected.checksum || !same_version)
        }) {
            problems
                .push(format!("{}.{} differs from the table on the source member", expected.database, expected.table));
        }
    }
    if !problems.is_empty() {
        problems.truncate(MAX_TABLES_IN_MESSAGE);
        bail!(CorruptBackupError(format!("{} has corrupt tables: {}", backup.name, problems.join("; "))));
    }
    Ok(CheckedTables { count: tables.len(), broken })
}

/// Builds a statement from `start`, a hex-encoded table name and `end`.
fn statement_on_table(start: &str, hex_name: &str, end: &str) -> String {
    format!("EXECUTE IMMEDIATE CONCAT('{start} ', _utf8mb4 X'{hex_name}', ' {end}')")
}

fn first_check_error(server: &mut Conn, hex_name: &str) -> Result<Option<String>> {
    let rows: Vec<(LossyUtf8Column, LossyUtf8Column, LossyUtf8Column, LossyUtf8Column)> =
        server.query(statement_on_table("CHECK TABLE", hex_name, "")).context("could not check a table")?;
    let error = rows.into_iter().find(|(_, _, LossyUtf8Column(kind), _)| kind.eq_ignore_ascii_case("error"));
    Ok(error.map(|(_, _, _, LossyUtf8Column(text))| text))
}

/// Returns whether a DDL statement has made a table unusable. The backup is then a correct copy of its source member.
/// Damaged files do not count even if the source member has them too, because they put its other data in doubt.
fn was_broken_by_client(server: &mut Conn, hex_name: &str) -> Result<bool> {
    // Unlike `CHECK TABLE`, a `SELECT` reports the error number. `query_drop` would miss an error that follows the
    // column definitions.
    match server.query::<Row, _>(statement_on_table("SELECT 1 FROM", hex_name, "LIMIT 1")) {
        Ok(_) => Ok(false),
        Err(mysql::Error::MySqlError(e)) => Ok([ER_TABLESPACE_DISCARDED, ER_WRONG_MRG_TABLE].contains(&e.code)),
        Err(e) => Err(e).context("could not read a table"),
    }
}
