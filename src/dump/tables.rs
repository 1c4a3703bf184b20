//! Dumps the tables and sequences of one database through a connection to any server.
//!
//! `mariadb-dump` is not used for them, because it rounds `FLOAT` values and converts all text to one character set.
//! Nothing here writes to the server, locks a table or ends a transaction, so a caller can dump from a snapshot.

use std::io::Write;

use anyhow::{Context, Result, bail, ensure};
use host::sql::{LossyUtf8Column, quote_identifier};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::DumpSelection;
use super::columns::{DumpedColumn, ValueSource, query_columns};
use super::definitions::{create_sequence_sql, create_table_sql};
use super::literal::ValueFormat;
use super::rows::write_rows;
use host::sql::table_argument::{comparable_name, format_name};

/// Returns each value in its column's character set, and `TIMESTAMP` values in a time zone without ambiguous hours.
const READER_SETTINGS: &str = "SET character_set_results = binary, time_zone = '+00:00', sql_mode = '', \
    system_versioning_asof = DEFAULT, net_write_timeout = 86400";
/// The first line keeps the `mariadb` client from running shell commands that a definition contains. The settings
/// accept every value that a table can hold, such as an invalid date, or a row that predates a constraint.
const HEADER: &str = "/*M!999999\\- enable the sandbox mode */\n\
    SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', autocommit = 1,\n  \
    foreign_key_checks = 0, check_constraint_checks = 0, explicit_defaults_for_timestamp = 1;\n";
/// Setting the time needs the same privilege as inserting history, so a load without it fails before it creates anything.
const HISTORY_HEADER: &str = "SET timestamp = 0, system_versioning_insert_history = 1;\n";

/// The kinds of objects that share the name space of tables, in the order in which a dump creates them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectKind {
    Sequence,
    Table,
    VersionedTable,
    View,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DumpedObject {
    pub kind: ObjectKind,
    pub name: String,
}

/// Prepares the session for [`write_tables`], and returns the objects that `selection` names. Fails if one is unknown.
pub fn select_objects(server: &mut Conn, selection: &DumpSelection) -> Result<Vec<DumpedObject>> {
    server.query_drop(format!("USE {}", quote_identifier(&selection.database)))?;
    server.query_drop(READER_SETTINGS)?;
    let mut objects = server.query_map(
        "SELECT TABLE_NAME, TABLE_TYPE FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()",
        |(LossyUtf8Column(name), kind): (_, String)| {
            let kind = match kind.as_str() {
                "SEQUENCE" => ObjectKind::Sequence,
                "SYSTEM VERSIONED" => ObjectKind::VersionedTable,
                "VIEW" => ObjectKind::View,
                _ => ObjectKind::Table,
            };
            DumpedObject { kind, name }
        },
    )?;
    objects.sort();
    if selection.tables.is_empty() {
        return Ok(objects);
    }
    let ignores_case = server.query_first("SELECT @@lower_case_table_names <> 0")? == Some(true);
    let is_same = |a: &str, b: &str| comparable_name(a, ignores_case) == comparable_name(b, ignores_case);
    let mut selected = Vec::new();
    for argument in &selection.tables {
        let mut readings = argument.readings();
        let found = readings.find_map(|(database, table)| {
            let is_in_database = database.is_none_or(|name| is_same(&name, &selection.database));
            let exact = objects.iter().find(|object| object.name == table);
            exact.or_else(|| objects.iter().find(|object| is_same(&object.name, &table))).filter(|_| is_in_database)
        });
        let Some(object) = found else {
            bail!("database {} has no table {argument}", format_name(&selection.database))
        };
        selected.push(object.clone());
    }
    selected.sort();
    selected.dedup();
    Ok(selected)
}

/// Writes the definitions and rows of the tables and sequences among `objects`, which [`select_objects`] has returned
/// for the same connection.
pub fn write_tables(
    server: &mut Conn,
    objects: &[DumpedObject],
    with_history: bool,
    output: &mut impl Write,
) -> Result<()> {
    let has_history = |object: &DumpedObject| with_history && object.kind == ObjectKind::VersionedTable;
    output.write_all(HEADER.as_bytes())?;
    if objects.iter().any(has_history) {
        output.write_all(HISTORY_HEADER.as_bytes())?;
    }
    let sequences = Vec::from_iter(objects.iter().filter(|it| it.kind == ObjectKind::Sequence).map(|it| &*it.name));
    for object in objects {
        let written = match object.kind {
            ObjectKind::View => continue,
            ObjectKind::Sequence => {
                create_sequence_sql(server, &object.name).and_then(|sql| Ok(output.write_all(&sql)?))
            }
            _ => write_table(server, &object.name, &sequences, has_history(object), output),
        };
        written.with_context(|| format!("could not dump {}", format_name(&object.name)))?;
    }
    Ok(output.flush()?)
}

fn write_table(
    server: &mut Conn,
    table: &str,
    sequences: &[&str],
    with_history: bool,
    output: &mut impl Write,
) -> Result<()> {
    let mut columns = query_columns(server, table)?;
    output.write_all(b"\n")?;
    output.write_all(&create_table_sql(server, table, &columns, sequences)?)?;
    // `information_schema` lists no columns for a table that it cannot open.
    ensure!(!columns.is_empty(), "the server returned no columns");
    if with_history {
        match columns.iter().find(|column| column.source == ValueSource::SystemTime) {
            None => columns.extend(DumpedColumn::implicit_system_time()),
            Some(column) => ensure!(
                column.format != ValueFormat::Number,
                "history that is versioned by transaction ID cannot be loaded. To leave it out, add --skip-history"
            ),
        }
    }
    write_rows(server, table, &columns, with_history, output)
}
