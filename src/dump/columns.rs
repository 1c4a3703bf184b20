//! The columns of a table that is dumped.

use anyhow::{Context, Result};
use host::sql::{LossyUtf8Column, quote_identifier, quote_literal};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::literal::ValueFormat;

/// A row of `information_schema.COLUMNS`.
pub(super) struct DumpedColumn {
    pub quoted_name: String,
    pub column_type: String,
    pub character_set: Option<String>,
    /// The default as the server prints it: a quoted string, a number or an expression.
    pub default: Option<String>,
    pub is_invisible: bool,
    pub source: ValueSource,
    pub format: ValueFormat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ValueSource {
    Inserted,
    Generated,
    /// The start or end of a row's version in a system-versioned table.
    SystemTime,
}

impl DumpedColumn {
    /// Returns the columns that a system-versioned table has if its definition names none for the period.
    pub fn implicit_system_time() -> [DumpedColumn; 2] {
        ["row_start", "row_end"].map(|name| DumpedColumn {
            quoted_name: quote_identifier(name),
            column_type: "timestamp(6)".into(),
            character_set: None,
            default: None,
            is_invisible: true,
            source: ValueSource::SystemTime,
            format: ValueFormat::Text,
        })
    }
}

/// Returns all columns of a table in the session's database, including the invisible ones.
pub(super) fn query_columns(server: &mut Conn, table: &str) -> Result<Vec<DumpedColumn>> {
    type Text = LossyUtf8Column;
    type ColumnRow = (Text, Text, Option<String>, Option<Text>, bool, String, Option<Text>);
    let rows: Vec<ColumnRow> = server.query(format!(
        "SELECT COLUMN_NAME, COLUMN_TYPE, CHARACTER_SET_NAME, COLUMN_DEFAULT, EXTRA LIKE '%INVISIBLE%', \
         IS_GENERATED, GENERATION_EXPRESSION \
         FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = {} ORDER BY ORDINAL_POSITION",
        quote_literal(table)
    ))?;
    let mut columns = Vec::new();
    for (name, LossyUtf8Column(column_type), character_set, default, is_invisible, is_generated, expression) in rows {
        let quoted_name = quote_identifier(&name.0);
        let format = ValueFormat::of_column(&column_type, character_set.as_deref())
            .with_context(|| format!("column {quoted_name} has the unknown type {column_type}"))?;
        let source = match expression.unwrap_or_default().0.as_str() {
            _ if is_generated == "NEVER" => ValueSource::Inserted,
            "ROW START" | "ROW END" => ValueSource::SystemTime,
            _ => ValueSource::Generated,
        };
        let default = default.map(|text| text.0);
        columns.push(DumpedColumn { quoted_name, column_type, character_set, default, is_invisible, source, format });
    }
    Ok(columns)
}
