//! Closes idle SQL sessions: those of drained clients, and those whose lock blocks replication.

use std::path::Path;
use std::time::{Duration, Instant};

use host::config::MariaDbConfig;
use host::sql::{self, LossyUtf8Column, connect};
use mysql::prelude::Queryable;

/// Lists TCP client sessions (only their `HOST` has a port) and whether each is idle outside a transaction. Replicas
/// are excluded: they are never idle and do not write. So are the administrator's sessions on the administrative port.
/// InnoDB refreshes `INNODB_TRX` only after 100 ms without a read.
const CLIENT_SESSIONS_QUERY: &str = "SELECT ID, COMMAND = 'Sleep' \
    AND ID NOT IN (SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX), QUERY_ID \
    FROM information_schema.PROCESSLIST WHERE HOST LIKE '%:%' AND COMMAND <> 'Binlog Dump' \
    AND USER <> SUBSTRING_INDEX(USER(), '@', 1)";
/// Time limit for closing sessions in one request. Each kill scans the process list and the caller's timeout is short,
/// so the remaining sessions are left for the next request.
const CLOSE_TIME_BUDGET: Duration = Duration::from_secs(1);
/// MariaDB's error for a `KILL` of a session that has already ended.
const ER_NO_SUCH_THREAD: u16 = 1094;

/// Kills the client sessions with IDs up to `max_session_id` that are idle outside a transaction.
///
/// Returns the IDs of all client sessions, including those just killed, because a session has only ended once it is no
/// longer listed. Measured on 10.11.19: of 373 sessions killed while committing row after row, 64 continued to write.
pub fn close_idle_sessions(server: &MariaDbConfig, max_session_id: u64) -> mysql::Result<Vec<u64>> {
    let mut connection = sql::connect(&server.socket, &server.admin_user)?;
    let sessions: Vec<(u64, bool, u64)> = connection.query(CLIENT_SESSIONS_QUERY)?;
    let started_at = Instant::now();
    let closable = sessions.iter().filter(|(id, idle, _)| *idle && *id <= max_session_id);
    for (id, _, query) in closable.take_while(|_| started_at.elapsed() < CLOSE_TIME_BUDGET) {
        // MariaDB has no conditional KILL. Rechecking inside the server minimizes the race window.
        let close = format!(
            "BEGIN NOT ATOMIC IF EXISTS (SELECT 1 FROM information_schema.PROCESSLIST \
             WHERE ID = {id} AND QUERY_ID = {query} AND COMMAND = 'Sleep') \
             THEN KILL SOFT CONNECTION {id}; END IF; END"
        );
        match connection.query_drop(close) {
            Err(mysql::Error::MySqlError(e)) if e.code == ER_NO_SUCH_THREAD => {}
            other => other?,
        }
    }
    Ok(sessions.into_iter().map(|(id, ..)| id).collect())
}

/// Kills a session if it has been idle for at least `min_idle`. Returns its user name, or `None` if it was not killed.
pub fn kill_session_if_idle(
    socket: &Path,
    user: &str,
    session: u64,
    min_idle: Duration,
) -> mysql::Result<Option<String>> {
    let mut connection = connect(socket, user)?;
    // Avoid a prepared statement, because any client can exhaust `max_prepared_stmt_count`.
    let owner: Option<LossyUtf8Column> = connection.query_first(format!(
        "SELECT USER FROM information_schema.PROCESSLIST WHERE ID = {session} AND COMMAND = 'Sleep' AND TIME >= {}",
        min_idle.as_secs()
    ))?;
    if owner.is_some() {
        connection.query_drop(format!("KILL CONNECTION {session}"))?;
    }
    Ok(owner.map(|LossyUtf8Column(name)| name))
}
