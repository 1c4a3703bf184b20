//! Writes the rows of a table as `INSERT` statements.

use std::io::Write;

use anyhow::Result;
use host::sql::quote_identifier;
use mysql::prelude::Queryable;
use mysql::{Conn, Value};

use super::columns::{DumpedColumn, ValueSource};
use super::literal::ValueFormat;

/// Size after which an `INSERT` ends. Each is a transaction, and so a write set.
const STATEMENT_BYTES: usize = 1 << 20;

/// Writes all rows of a table with these `columns`. `with_history` includes the old rows of a system-versioned table.
pub(super) fn write_rows(
    server: &mut Conn,
    table: &str,
    columns: &[DumpedColumn],
    with_history: bool,
    output: &mut impl Write,
) -> Result<()> {
    let table = quote_identifier(table);
    let needs_names = columns.iter().any(|column| column.is_invisible || column.source != ValueSource::Inserted);
    let is_written = |column: &&DumpedColumn| match column.source {
        ValueSource::Inserted => true,
        ValueSource::Generated => false,
        ValueSource::SystemTime => with_history,
    };
    let columns: Vec<_> = columns.iter().filter(is_written).collect();
    let names: Vec<_> = columns.iter().map(|column| column.quoted_name.as_str()).collect();
    let values: Vec<_> = columns.iter().map(|column| column.format.select_expression(&column.quoted_name)).collect();
    // A table can have only generated columns.
    let values = if values.is_empty() { "NULL".into() } else { values.join(", ") };
    let period = if with_history { " FOR SYSTEM_TIME ALL" } else { "" };
    let names = if needs_names { format!(" ({})", names.join(", ")) } else { String::new() };
    let insert = format!("INSERT INTO {table}{names} VALUES\n");
    let mut statement = Vec::new();
    for row in server.query_iter(format!("SELECT {values} FROM {table}{period}"))? {
        let row = row?;
        let mut has_variables = false;
        statement.extend_from_slice(if statement.is_empty() { insert.as_bytes() } else { b",\n" });
        statement.push(b'(');
        for (index, column) in columns.iter().enumerate() {
            statement.extend((index > 0).then_some(b','));
            match row.as_ref(index) {
                Some(Value::Bytes(value)) if value.len() > STATEMENT_BYTES => {
                    statement.extend(write_large_value(value, index, output)?.bytes());
                    has_variables = true;
                }
                Some(Value::Bytes(value)) => column.format.write(value, &mut statement),
                // The text protocol has no other values.
                _ => statement.extend_from_slice(b"NULL"),
            }
        }
        statement.push(b')');
        if has_variables || statement.len() >= STATEMENT_BYTES {
            end_statement(&mut statement, output)?;
        }
    }
    end_statement(&mut statement, output)
}

fn end_statement(statement: &mut Vec<u8>, output: &mut impl Write) -> Result<()> {
    if !statement.is_empty() {
        statement.extend_from_slice(b";\n");
        output.write_all(statement)?;
        statement.clear();
    }
    Ok(())
}

/// Writes statements that put the pieces of `value` into variables, and returns the expression that joins them. As one
/// literal, the value could exceed `max_allowed_packet` although the column does not.
fn write_large_value(value: &[u8], column_index: usize, output: &mut impl Write) -> Result<String> {
    // Above that limit, CONCAT returns NULL with only a warning.
    let bytes = value.len();
    writeln!(
        output,
        "EXECUTE IMMEDIATE IF(@@max_allowed_packet >= {bytes}, 'DO 0', \
         'SIGNAL SQLSTATE ''22001'' SET MESSAGE_TEXT = ''this dump needs max_allowed_packet >= {bytes}''');"
    )?;
    let mut variables = Vec::new();
    for (index, piece) in value.chunks(STATEMENT_BYTES).enumerate() {
        let variable = format!("@column_{column_index}_piece_{index}");
        let mut statement = format!("SET {variable} = ").into_bytes();
        ValueFormat::Bytes.write(piece, &mut statement);
        end_statement(&mut statement, output)?;
        variables.push(variable);
    }
    Ok(format!("CONCAT({})", variables.join(",")))
}
