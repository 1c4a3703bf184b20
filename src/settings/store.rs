//! The table of overrides.

use galera::timestamp::Timestamp;
use host::sql::{LossyUtf8Column, quote_literal};
use mysql::Conn;
use mysql::prelude::Queryable;
use serde::{Deserialize, Serialize};

const TABLE: &str = "mariadb_galera.settings";

/// The last change of an option.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    pub name: String,
    /// `None` after the override was unset. The row stays, so that each member goes back to its manifest's value.
    pub value: Option<String>,
    /// What the manifest had for the option at that time.
    pub manifest_value: Option<String>,
    /// New for each change.
    pub token: String,
    pub set_by: String,
    /// In RFC 3339 format.
    pub set_at: String,
}

pub fn read_overrides(connection: &mut Conn) -> mysql::Result<Vec<Override>> {
    type Text = LossyUtf8Column;
    let query = format!(
        "SET STATEMENT lock_wait_timeout = 1 FOR \
         SELECT name, value, manifest_value, token, set_by, set_at FROM {TABLE} ORDER BY set_at, name"
    );
    connection.query_map(query, |row: (Text, Option<Text>, Option<Text>, String, Text, u64)| Override {
        name: row.0.0,
        value: row.1.map(|text| text.0),
        manifest_value: row.2.map(|text| text.0),
        token: row.3,
        set_by: row.4.0,
        set_at: Timestamp(row.5.saturating_mul(1000)).to_rfc3339(),
    })
}

pub(crate) fn write_override(
    connection: &mut Conn,
    name: &str,
    value: Option<&str>,
    manifest_value: Option<&str>,
    operator: &str,
) -> mysql::Result<()> {
    let values = [Some(name), value, manifest_value, Some(operator)].map(|it| it.map_or("NULL".into(), quote_literal));
    connection.query_drop(format!(
        "REPLACE INTO {TABLE} (name, value, manifest_value, set_by, token, set_at) \
         VALUES ({}, UUID(), UNIX_TIMESTAMP())",
        values.join(", ")
    ))
}

pub(crate) fn delete_override(connection: &mut Conn, row: &Override) -> mysql::Result<()> {
    let [name, token] = [&row.name, &row.token].map(|text| quote_literal(text));
    connection.query_drop(format!("DELETE FROM {TABLE} WHERE name = {name} AND token = {token}"))
}

/// Formats the overrides as properties of the job `mariadb`.
pub fn format_as_properties(overrides: &[Override]) -> String {
    let line = |row: &Override| {
        // A JSON string is also a YAML string, which no parser converts.
        let value = serde_json::Value::from(row.value.as_deref()?);
        let is_named_zone = row.name == "default_time_zone"
            && row.value.as_ref().is_some_and(|zone| zone.starts_with(char::is_alphabetic) && zone != "SYSTEM");
        let (prefix, at) = (if is_named_zone { "loose_" } else { "" }, Timestamp::parse(&row.set_at)?);
        let by = row.set_by.replace(char::is_control, " ");
        Some(format!("\n    {prefix}{}: {value} # set by {by} at {at} UTC", row.name))
    };
    match overrides.iter().filter_map(line).collect::<String>() {
        lines if lines.is_empty() => "# No overrides.".into(),
        lines => format!("additional_my_cnf:\n  mysqld:{lines}"),
    }
}
