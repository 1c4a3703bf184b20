//! Keeps the release from opening views.
//!
//! Preparing a view can run a `SQL SECURITY INVOKER` function, which any database user can write, with the
//! administrator's privileges. `SHOW CREATE TABLE` and most columns of `information_schema` prepare views.

use mysql::prelude::Queryable;

use super::quote_identifier;

/// Takes a metadata lock until the current transaction ends, so that no client can swap the table for a view. Fails on
/// a view without preparing it, because a view accepts no index hint.
pub fn lock_base_table(connection: &mut impl Queryable, database: &str, table: &str) -> mysql::Result<()> {
    let (database, table) = (quote_identifier(database), quote_identifier(table));
    connection.query_drop(format!("SELECT 1 FROM {database}.{table} USE INDEX () LIMIT 0"))
}
