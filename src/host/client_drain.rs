//! The clients of this member: whether it is to have any, and their sessions.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use mysql::prelude::Queryable;

use crate::config::MariaDbConfig;
use crate::files::{remove_durably, write_atomically};
use crate::sql;

/// In the state directory, while an operator has taken the member out.
const OUT_OF_ROTATION_FILE: &str = "out";
/// Only a session over TCP has a port. A replica is never idle, and writes nothing. InnoDB renews its list only where
/// nobody has read that for 100 ms.
const CLIENT_SESSIONS_QUERY: &str = "SELECT ID, COMMAND = 'Sleep' \
    AND ID NOT IN (SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX), QUERY_ID \
    FROM information_schema.PROCESSLIST WHERE HOST LIKE '%:%' AND COMMAND <> 'Binlog Dump'";
/// Each close reads all sessions, and whoever asks waits for seconds only. The rest is closed when it asks again.
const CLOSE_TIME_BUDGET: Duration = Duration::from_secs(1);
/// The session has ended by itself.
const ER_NO_SUCH_THREAD: u16 = 1094;

/// Whether an operator has taken this member out.
pub fn is_out_of_rotation(state_dir: &Path) -> bool {
    state_dir.join(OUT_OF_ROTATION_FILE).exists()
}

/// Takes it out, or in.
pub fn set_out_of_rotation(state_dir: &Path, out: bool) -> Result<()> {
    let path = state_dir.join(OUT_OF_ROTATION_FILE);
    if out { write_atomically(&path, b"", 0o640) } else { remove_durably(&path) }
}

/// Closes the sessions up to this number that are between two transactions. Returns the numbers of all sessions, these
/// too: one has ended only when it is listed no more. Measured with 10.11.19: of 373 sessions that were
/// killed while they committed one row after the other, 64 wrote on.
pub fn close_idle_sessions(server: &MariaDbConfig, max_session_id: u64) -> mysql::Result<Vec<u64>> {
    let mut connection = sql::connect(&server.socket, &server.admin_user)?;
    let sessions: Vec<(u64, bool, u64)> = connection.query(CLIENT_SESSIONS_QUERY)?;
    let started_at = Instant::now();
    let closable = sessions.iter().filter(|(id, idle, _)| *idle && *id <= max_session_id);
    for (id, _, query) in closable.take_while(|_| started_at.elapsed() < CLOSE_TIME_BUDGET) {
        // MariaDB has no KILL with a condition. Looking again within the server keeps the gap as small as it can be.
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
