//! Keeps the tables of a live server still for a dump, without stalling the cluster.
//!
//! The dump reads from one InnoDB snapshot, and holds a shared metadata lock on each of its tables. Replicated DDL does
//! not wait for such a lock, but aborts the transaction. So a dump is either consistent or fails.

use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Result, ensure};
use host::sql::{kill_session, quote_identifier, show_sessions};
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::DumpSelection;
use crate::tables::{DumpedObject, ObjectKind, select_objects};

pub const SCHEMA_CHANGED: &str = "a schema change has interrupted the dump, which is incomplete. Repeat it";
const WATCH_INTERVAL: Duration = Duration::from_millis(100);

/// Starts the transaction, which includes every commit so far, and returns the objects that `selection` names.
pub fn begin_snapshot(server: &mut Conn, selection: &DumpSelection) -> Result<Vec<DumpedObject>> {
    server.query_drop("SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1")?;
    let objects = select_objects(server, selection)?;
    server.query_drop("START TRANSACTION READ ONLY")?;
    // Lock first, so that no table is renamed or rebuilt after the snapshot. These statements read no row.
    for object in objects.iter().filter(|object| object.kind != ObjectKind::View) {
        server.query_drop(format!("SELECT 1 FROM {} LIMIT 0", quote_identifier(&object.name)))?;
    }
    server.query_drop("SELECT COUNT(*) FROM mariadb_galera.heartbeat")?;
    ensure!(select_objects(server, selection)? == objects, SCHEMA_CHANGED);
    Ok(objects)
}

/// Fails if the transaction has been aborted since it began.
pub fn end_snapshot(server: &mut Conn) -> Result<()> {
    ensure!(server.query_first("SELECT @@in_transaction")? == Some(true), SCHEMA_CHANGED);
    Ok(server.query_drop("COMMIT")?)
}

/// Ends the dump's session once DDL has aborted it, and returns `true`. The server does not notice the abort while it
/// waits to send rows to a slow reader, and the DDL would wait as long. Returns `false` when `finished` is closed.
pub fn end_session_when_aborted(watcher: &mut Conn, session_id: u64, finished: &Receiver<()>) -> mysql::Result<bool> {
    while finished.recv_timeout(WATCH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let sessions = show_sessions(watcher)?;
        let is_applier_waiting = sessions.iter().any(|it| it.is_applier() && it.is_waiting_for_lock());
        if is_applier_waiting && sessions.iter().any(|it| it.id == session_id && it.is_killed()) {
            watcher.query_drop("SET SESSION wsrep_on = OFF")?;
            kill_session(watcher, session_id)?;
            return Ok(true);
        }
    }
    Ok(false)
}
