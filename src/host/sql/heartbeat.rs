//! The heartbeat table, through which a write can be followed to the other members and into the binlog.

use mysql::Conn;
use mysql::prelude::Queryable;

/// This release's own database. Its `heartbeat` table is used to check that writes replicate to every member.
pub(crate) const HEARTBEAT_DATABASE: &str = "mariadb_galera";

/// Writes a token to the heartbeat table, for the other members to read back as a replication check.
pub fn write_heartbeat_token(connection: &mut Conn, token: &str) -> mysql::Result<()> {
    let token = super::quote_literal(token);
    connection.query_drop(format!("REPLACE INTO {HEARTBEAT_DATABASE}.heartbeat (id, token) VALUES (1, {token})"))
}

/// Commits a dummy transaction, so that InnoDB and the binlog of every member record a seqno. Uses `UUID()` because an
/// unchanged row is not logged.
pub fn commit_marker_transaction(connection: &mut Conn) -> mysql::Result<()> {
    connection.query_drop(format!("REPLACE INTO {HEARTBEAT_DATABASE}.heartbeat (id, token) VALUES (2, UUID())"))
}

/// Commits a row together with its deletion, which leaves nothing behind if the commit is not replicated. Returns `false`
/// without a commit if the server is read-only. After an error, the connection must be closed.
pub fn commit_without_effect(connection: &mut Conn) -> mysql::Result<bool> {
    let table = format!("{HEARTBEAT_DATABASE}.heartbeat");
    connection.query_drop("START TRANSACTION")?;
    connection.query_drop(format!("INSERT INTO {table} (id, token) VALUES (3, '')"))?;
    connection.query_drop(format!("DELETE FROM {table} WHERE id = 3"))?;
    let is_writable = connection.query_first("SELECT @@read_only")? == Some(false);
    connection.query_drop(if is_writable { "COMMIT" } else { "ROLLBACK" })?;
    Ok(is_writable)
}

/// Reads the heartbeat token, after waiting for this member to apply all earlier cluster commits.
pub fn read_heartbeat_token(connection: &mut Conn) -> mysql::Result<Option<String>> {
    connection.query_drop("SET SESSION wsrep_sync_wait = 1")?;
    connection.query_first(format!("SELECT token FROM {HEARTBEAT_DATABASE}.heartbeat WHERE id = 1"))
}
