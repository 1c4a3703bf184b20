//! Reads the global settings that [`protocol::rules::session_defaults`] judges.

use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::rules::session_defaults::{BrokenDefault, SESSION_DEFAULTS, breaks_sessions};

use super::LossyUtf8Column;

/// The errors for an unknown column, wrong syntax, a missing table, an unknown variable and a missing function.
const STATEMENT_ERRORS: [u16; 5] = [1054, 1064, 1146, 1193, 1305];

/// Returns the global settings that keep new application sessions from writing.
pub fn query_broken_defaults(connection: &mut Conn) -> mysql::Result<Vec<BrokenDefault>> {
    let variables = || SESSION_DEFAULTS.into_iter().chain(["autocommit"]);
    let columns: Vec<String> = variables().map(|name| format!("@@global.{name}")).collect();
    let row: Option<mysql::Row> = connection.query_first(format!("SELECT {}", columns.join(", ")))?;
    let mut broken = Vec::new();
    for (index, variable) in variables().enumerate() {
        let column = row.as_ref().and_then(|row| row.get_opt::<LossyUtf8Column, _>(index)?.ok());
        let value = column.unwrap_or_default().0;
        let is_broken = breaks_sessions(variable, &value)
            || match variable {
                "init_connect" => has_invalid_statement(connection, &value)?,
                // Applications that do not expect it lose every write when they disconnect.
                "autocommit" => value == "0" && is_set_by_sql(connection, variable)?,
                _ => false,
            };
        if is_broken {
            // The statements could contain a secret.
            let value = if variable == "init_connect" { "invalid, or makes them read-only".into() } else { value };
            broken.push(BrokenDefault { variable: variable.into(), value });
        }
    }
    Ok(broken)
}

/// Returns whether the server rejects one of `statements` without running it. Administrators skip `init_connect`, and
/// running it for a test would have side effects.
fn has_invalid_statement(connection: &mut Conn, statements: &str) -> mysql::Result<bool> {
    let statements = statements.trim_end_matches(|c: char| c == ';' || c.is_whitespace());
    let words = statements.to_ascii_lowercase();
    // Only the server's parser could tell which of the semicolons end a statement.
    let may_nest = ["'", "\"", "`", "#", "--", "/*", "end"].iter().any(|mark| words.contains(mark));
    if statements.is_empty() || (may_nest && statements.contains(';')) {
        return Ok(false);
    }
    connection.query_drop("SET SESSION sql_mode = DEFAULT, lock_wait_timeout = 0")?;
    let is_invalid = statements.split(';').any(|statement| {
        #[expect(clippy::disallowed_methods, reason = "the limit on prepared statements is not among the errors")]
        let result = connection.prep(statement).and_then(|prepared| connection.close(prepared));
        matches!(result, Err(mysql::Error::MySqlError(error)) if STATEMENT_ERRORS.contains(&error.code))
    });
    connection.query_drop("SET SESSION sql_mode = 0, lock_wait_timeout = DEFAULT")?;
    Ok(is_invalid)
}

/// Returns whether the value comes from `SET GLOBAL`, and not from the manifest.
fn is_set_by_sql(connection: &mut Conn, variable: &str) -> mysql::Result<bool> {
    let origin: Option<String> = connection.query_first(format!(
        "SELECT GLOBAL_VALUE_ORIGIN FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME = '{variable}'"
    ))?;
    Ok(origin.as_deref() == Some("SQL"))
}
