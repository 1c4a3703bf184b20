//! The clients of this member: whether it is to have any, and their sessions.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use mysql::prelude::Queryable;

use super::files::{remove_durably, write_atomically};
use super::sql;
use crate::config::MariaDb;

/// In the state directory, while an operator has taken the member out.
const OUT: &str = "out";
/// Only a session over TCP has a port. A replica is never idle, and writes nothing. InnoDB renews its list only where
/// nobody has read that for 100 ms.
const SESSIONS: &str = "SELECT ID, COMMAND = 'Sleep' \
    AND ID NOT IN (SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX), QUERY_ID \
    FROM information_schema.PROCESSLIST WHERE HOST LIKE '%:%' AND COMMAND <> 'Binlog Dump'";
/// Each close reads all sessions, and whoever asks waits for seconds only. The rest is closed when it asks again.
const CLOSE_FOR: Duration = Duration::from_secs(1);
/// The session has ended by itself.
const NO_SUCH_SESSION: u16 = 1094;

/// Whether an operator has taken this member out.
pub fn is_out(state_dir: &Path) -> bool {
    state_dir.join(OUT).exists()
}

/// Takes it out, or in.
pub fn set_out(state_dir: &Path, out: bool) -> Result<()> {
    let path = state_dir.join(OUT);
    if out { write_atomically(&path, b"", 0o640) } else { remove_durably(&path) }
}

/// Closes the sessions up to this number that are between two transactions. Returns the numbers of all sessions, these
/// too: one has ended only when it is listed no more. Measured with 10.11.19: of 373 sessions that were
/// killed while they committed one row after the other, 64 wrote on.
pub fn close_idle(server: &MariaDb, up_to: u64) -> mysql::Result<Vec<u64>> {
    let mut connection = sql::connect(&server.socket, &server.admin_user)?;
    let sessions: Vec<(u64, bool, u64)> = connection.query(SESSIONS)?;
    let begun = Instant::now();
    let due = sessions.iter().filter(|(id, idle, _)| *idle && *id <= up_to);
    for (id, _, query) in due.take_while(|_| begun.elapsed() < CLOSE_FOR) {
        // MariaDB has no KILL with a condition. Looking again within the server keeps the gap as small as it can be.
        let close = format!(
            "BEGIN NOT ATOMIC IF EXISTS (SELECT 1 FROM information_schema.PROCESSLIST \
             WHERE ID = {id} AND QUERY_ID = {query} AND COMMAND = 'Sleep') \
             THEN KILL SOFT CONNECTION {id}; END IF; END"
        );
        match connection.query_drop(close) {
            Err(mysql::Error::MySqlError(e)) if e.code == NO_SUCH_SESSION => {}
            other => other?,
        }
    }
    Ok(sessions.into_iter().map(|(id, ..)| id).collect())
}
