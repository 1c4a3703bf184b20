//! The costliest kinds of statements, from `performance_schema`.

use galera::statement_text::mask_values;
use host::sql::LossyUtf8Column;
use mysql::Conn;
use mysql::prelude::Queryable;
use serde::{Deserialize, Serialize};

const DIGESTS: &str = "performance_schema.events_statements_summary_by_digest";
/// The last column tells prepared statements, whose text can have values, from those that the server has normalized.
const QUERY: &str = "SELECT SCHEMA_NAME, DIGEST_TEXT, COUNT_STAR, SUM_TIMER_WAIT DIV 1000000 AS micros, \
    SUM_ROWS_EXAMINED, FALSE FROM performance_schema.events_statements_summary_by_digest \
    UNION ALL SELECT NULL, LEFT(SQL_TEXT, 1024) AS text, SUM(COUNT_EXECUTE), SUM(SUM_TIMER_EXECUTE) DIV 1000000, \
    SUM(SUM_ROWS_EXAMINED), TRUE FROM performance_schema.prepared_statements_instances \
    WHERE STATEMENT_NAME IS NULL AND COUNT_EXECUTE > 0 GROUP BY BINARY LEFT(SQL_TEXT, 1024) ORDER BY micros DESC";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StatementKinds {
    /// The time for which the server has been counting.
    pub period_secs: u64,
    /// From the kind with the most total time.
    pub kinds: Vec<StatementKind>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StatementKind {
    /// The session's default database.
    pub database: Option<String>,
    /// Without values. `None` for the sum of all kinds for which the server had no room.
    pub statement: Option<String>,
    pub count: u64,
    pub total_micros: u64,
    pub rows_examined: u64,
}

/// Returns `None` if `performance_schema` is off. The server counts a statement that a driver has prepared only until the
/// driver closes it.
pub(crate) fn query(connection: &mut Conn, limit: usize) -> mysql::Result<Option<StatementKinds>> {
    let period = format!(
        "SELECT @@performance_schema, \
         (SELECT COALESCE(GREATEST(0, UNIX_TIMESTAMP() - UNIX_TIMESTAMP(MIN(FIRST_SEEN))), 0) DIV 1 FROM {DIGESTS})"
    );
    let Some((true, period_secs)) = connection.query_first(period)? else { return Ok(None) };
    type Text = Option<LossyUtf8Column>;
    let to_kind = |(database, text, count, total_micros, rows_examined, has_values): (Text, Text, _, _, _, bool)| {
        let statement = text.map(|text| if has_values { mask_values(&text.0) } else { text.0.trim_end().to_owned() });
        StatementKind { database: database.map(|name| name.0), statement, count, total_micros, rows_examined }
    };
    Ok(Some(StatementKinds { period_secs, kinds: connection.query_map(format!("{QUERY} LIMIT {limit}"), to_kind)? }))
}

/// Starts the counts again if the server has had no room for further kinds for an hour.
pub fn make_room(connection: &mut Conn) -> mysql::Result<()> {
    let query = format!("SELECT 1 FROM {DIGESTS} WHERE DIGEST IS NULL AND FIRST_SEEN < NOW() - INTERVAL 1 HOUR");
    if connection.query_first::<u8, _>(query)?.is_some() {
        connection.query_drop("SET SESSION sql_log_bin = OFF")?;
        connection.query_drop(format!("TRUNCATE {DIGESTS}"))?;
    }
    Ok(())
}
