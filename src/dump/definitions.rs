//! The statements that create a table or a sequence.
//!
//! `SHOW CREATE TABLE` rounds the default of a `FLOAT`. It also converts defaults and the labels of `ENUM` and `SET` to
//! utf8mb3, in which an emoji becomes `?`. Those parts are replaced with the values that the server has stored.

use anyhow::{Context, Result};
use host::sql::quote_identifier;
use mysql::Conn;
use mysql::prelude::Queryable;

use super::columns::DumpedColumn;
use super::literal::ValueFormat;

/// `sequences` are those in the same dump.
pub(super) fn create_table_sql(
    server: &mut Conn,
    table: &str,
    columns: &[DumpedColumn],
    sequences: &[&str],
) -> Result<Vec<u8>> {
    let table = quote_identifier(table);
    let mut sql = show_create(server, "TABLE", &table)?;
    for column in columns {
        let DumpedColumn { quoted_name, column_type, default, .. } = column;
        if let Some(printed) = default
            && let Some(exact) = query_exact_default(server, &table, column, printed)?
        {
            replace_in_column(
                &mut sql,
                quoted_name,
                &format!(" DEFAULT {printed}"),
                &[b" DEFAULT ", &*exact].concat(),
            )?;
        }
        if let Some(printed) = default.as_ref().filter(|it| !it.starts_with('\'') && it.contains("val(`")) {
            unqualify_sequences(server, &mut sql, quoted_name, printed, sequences)?;
        }
        if column.format == ValueFormat::Bits && may_be_converted(column_type) {
            let exact = query_exact_labels(server, &table, column)?;
            replace_in_column(&mut sql, quoted_name, &format!(" {column_type}"), &[b" ", &*exact].concat())?;
        }
    }
    Ok(sql)
}

/// Removes the database from a default such as `nextval(shop.ids)`, so that a copy under another name uses its own sequence.
fn unqualify_sequences(
    server: &mut Conn,
    sql: &mut Vec<u8>,
    quoted_name: &str,
    default: &str,
    sequences: &[&str],
) -> Result<()> {
    let database: String = server.query_first("SELECT DATABASE()")?.context("no database is selected")?;
    for sequence in sequences.iter().map(|name| quote_identifier(name)) {
        let qualified = format!("val({}.{sequence}", quote_identifier(&database));
        for _ in default.matches(&qualified) {
            replace_in_column(sql, quoted_name, &qualified, format!("val({sequence}").as_bytes())?;
        }
    }
    Ok(())
}

/// Returns the statements that create a sequence and set its next value.
pub(super) fn create_sequence_sql(server: &mut Conn, sequence: &str) -> Result<Vec<u8>> {
    let sequence = quote_identifier(sequence);
    let mut sql = show_create(server, "SEQUENCE", &sequence)?;
    let position = server.query_first(format!(
        "SELECT next_not_cached_value, cycle_count, \
         IF(increment < 0, next_not_cached_value > start_value, next_not_cached_value < start_value) FROM {sequence}"
    ))?;
    let (next, round, precedes_start): (String, u64, bool) = position.context("the sequence has no row")?;
    // SETVAL never moves a sequence back.
    if precedes_start {
        sql.extend(format!("ALTER SEQUENCE {sequence} RESTART WITH {next};\n").bytes());
    }
    let round = if round > 0 { format!(", {round}") } else { String::new() };
    sql.extend(format!("DO SETVAL({sequence}, {next}, 0{round});\n").bytes());
    Ok(sql)
}

fn show_create(server: &mut Conn, kind: &str, quoted_name: &str) -> Result<Vec<u8>> {
    let row: Option<(Vec<u8>, Vec<u8>)> = server.query_first(format!("SHOW CREATE {kind} {quoted_name}"))?;
    Ok([&*row.context("the server returned no definition")?.1, b";\n"].concat())
}

fn may_be_converted(printed: &str) -> bool {
    printed.contains('?') || !printed.is_ascii()
}

/// Returns the literal for a constant default; `None` if `printed` is exact.
fn query_exact_default(
    server: &mut Conn,
    table: &str,
    column: &DumpedColumn,
    printed: &str,
) -> Result<Option<Vec<u8>>> {
    let format = match column.column_type.split(['(', ' ']).next() {
        Some("float") if printed.parse::<f64>().is_ok() => column.format,
        Some("char" | "varchar" | "enum" | "set") if printed.starts_with('\'') && may_be_converted(printed) => {
            ValueFormat::of_text(column.character_set.as_deref())
        }
        _ => return Ok(None),
    };
    // The join yields a row even if the table has none. In that row, DEFAULT() is NULL for a NOT NULL column, but a
    // derived table inherits the default.
    let value: Option<Option<Vec<u8>>> = server.query_first(format!(
        "SELECT {} FROM (SELECT t.{} AS v FROM (SELECT 1) AS one LEFT JOIN {table} AS t ON FALSE LIMIT 1) AS derived",
        format.select_expression("DEFAULT(v)"),
        column.quoted_name
    ))?;
    let value = value.flatten().with_context(|| format!("could not read the default of {}", column.quoted_name))?;
    let mut literal = Vec::new();
    format.write(&value, &mut literal);
    Ok(Some(literal))
}

/// Returns the type of an `ENUM` or `SET` column. Each label is read from a variable of that type.
fn query_exact_labels(server: &mut Conn, table: &str, column: &DumpedColumn) -> Result<Vec<u8>> {
    let (keyword, number) = if column.column_type.starts_with("set") { ("set", "1 << (n - 1)") } else { ("enum", "n") };
    // A quote within a label is doubled, so every other piece is outside the labels.
    let count = 1 + column.column_type.split('\'').step_by(2).filter(|piece| *piece == ",").count();
    let list: Option<Option<String>> = server.query_first(format!(
        "BEGIN NOT ATOMIC \
           DECLARE label TYPE OF {table}.{}; \
           DECLARE list LONGBLOB; \
           FOR n IN 1..{count} DO SET label = {number}; SET list = CONCAT_WS(',', list, HEX(label)); END FOR; \
           SELECT list; \
         END",
        column.quoted_name
    ))?;
    let mut sql = format!("{keyword}(").into_bytes();
    for label in list.flatten().context("the server returned no labels")?.split(',') {
        let label = base16ct::upper::decode_vec(label).ok().context("the server returned a malformed label")?;
        ValueFormat::of_text(column.character_set.as_deref()).write(&label, &mut sql);
        sql.push(b',');
    }
    sql.pop();
    sql.push(b')');
    Ok(sql)
}

/// Replaces the first `printed` after the name in a column's definition.
fn replace_in_column(sql: &mut Vec<u8>, quoted_name: &str, printed: &str, exact: &[u8]) -> Result<()> {
    let find = |text: &str, from: usize| {
        Some(from + sql.get(from..)?.windows(text.len()).position(|window| window == text.as_bytes())?)
    };
    let line = format!("\n  {quoted_name} ");
    let start = find(&line, 0).and_then(|at| find(printed, at + line.len() - 1));
    let start = start.with_context(|| format!("could not find the definition of column {quoted_name}"))?;
    sql.splice(start..start + printed.len(), exact.iter().copied());
    Ok(())
}
