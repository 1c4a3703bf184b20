//! Lists and ends the sessions of the local server.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use galera::processlist::ProcesslistSession;
use host::sql::{self, to_readable_error};
use protocol::timers::CLOSE_TIMEOUT;

use super::ServerGate;

pub(super) const KILL_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// See [`SAMPLE_INTERVAL`](protocol::rules::writer::grace::SAMPLE_INTERVAL).
const ROLLBACK_CHECK_INTERVAL: Duration = Duration::from_millis(150);

/// Time after which the disk counts as hung.
const DISK_READ_TIMEOUT: Duration = Duration::from_millis(250);

impl ServerGate {
    /// Ends the sessions that may hold the lock which blocks a removed server. That includes the administrator's, except
    /// for those with which the release polls the server.
    pub(crate) fn release_locks(mut self) -> Result<()> {
        let may_hold_lock = |session: &ProcesslistSession, admin: &str| {
            session.is_application(admin) || (session.is_local_administrator(admin) && session.seconds >= 5)
        };
        self.without_wsrep(|gate| gate.end_sessions(may_hold_lock))
    }

    /// Ends the sessions that a handover would end. The process list does not show which of them holds a lock.
    pub(crate) fn end_application_sessions(&mut self) -> Result<()> {
        self.without_wsrep(|gate| gate.end_sessions(ProcesslistSession::is_application))
    }

    /// Ends the application sessions that have used the writer record or the heartbeat in their transaction, or have
    /// locked one of those tables. If the server does not list its locks, that can be any.
    pub(super) fn end_sessions_that_lock_record(&mut self) -> Result<()> {
        let holders = self.try_query::<u64>(
            "SELECT THREAD_ID FROM information_schema.METADATA_LOCK_INFO \
             WHERE TABLE_SCHEMA = 'mariadb_galera' AND TABLE_NAME IN ('writer', 'heartbeat')",
        );
        let may_hold_lock = |id| holders.as_ref().map_or(true, |holders| holders.contains(&id));
        self.without_wsrep(|gate| gate.end_sessions(|it, admin| it.is_application(admin) && may_hold_lock(it.id)))
    }

    /// Kills the sessions that match `filter` now, and waits until none of them can commit. A statement in total
    /// order finishes first. The filter also gets the name of the local administrator.
    ///
    /// A killed session still commits if its write set is waiting to be sent, as it does under flow control. So each
    /// session must have ended or be rolling back. A kill can also be lost. Measured on 10.11.19: of 373 sessions killed
    /// while committing row after row, 64 continued to write. So it is repeated for each session that is not listed as
    /// killed.
    pub(super) fn end_sessions(&mut self, filter: impl Fn(&ProcesslistSession, &str) -> bool) -> Result<()> {
        let (started_at, mut last_id) = (Instant::now(), u64::MAX);
        let (mut rolling_back, mut rollbacks_checked_at) = (Vec::<u64>::new(), started_at);
        loop {
            let (mut sessions, is_ddl_in_progress) = self.list_sessions()?;
            sessions.retain(|session| session.id <= last_id && filter(session, &self.admin_user));
            sessions.retain(|session| !(session.is_killed() && rolling_back.contains(&session.id)));
            let Some(newest) = sessions.iter().map(|session| session.id).max() else { return Ok(()) };
            ensure!(
                started_at.elapsed() < CLOSE_TIMEOUT,
                "session {newest} is still committing or changing the schema"
            );
            last_id = newest;
            let killable = sessions
                .iter()
                .filter(|session| !session.is_killed() && !session.may_be_in_total_order(is_ddl_in_progress));
            self.kill_sessions(killable.map(|session| session.id))?;
            std::thread::sleep(KILL_POLL_INTERVAL);
            if rollbacks_checked_at.elapsed() >= ROLLBACK_CHECK_INTERVAL {
                rolling_back = self.query(
                    "SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX WHERE trx_state = 'ROLLING BACK'",
                )?;
                rollbacks_checked_at = Instant::now();
            }
        }
    }

    /// Sends a kill to each session.
    pub(crate) fn kill_sessions(&mut self, ids: impl IntoIterator<Item = u64>) -> Result<()> {
        for id in ids {
            let result = self.run(|connection| sql::kill_session(connection, id));
            result.map_err(to_readable_error).with_context(|| format!("could not kill session {id}"))?;
        }
        Ok(())
    }

    /// Also returns whether a statement in total order is running. The disk is read only for a session that looks like
    /// one.
    pub(super) fn list_sessions(&mut self) -> Result<(Vec<ProcesslistSession>, bool)> {
        let list = |gate: &mut ServerGate| {
            gate.run(sql::show_sessions).map_err(to_readable_error).context("could not list the sessions")
        };
        let sessions = list(self)?;
        if sessions.iter().all(|session| session.may_be_in_total_order(true) == session.may_be_in_total_order(false)) {
            return Ok((sessions, false));
        }
        let is_ddl_in_progress = self.is_ddl_marked_on_disk()?;
        // The statement may have ended before the file was read.
        Ok((list(self)?, is_ddl_in_progress))
    }

    /// Returns `false` if the disk hangs or fails. That is safe, because the server refuses to kill a session whose
    /// statement has been replicated.
    fn is_ddl_marked_on_disk(&mut self) -> Result<bool> {
        let read = match self.pending_disk_read.take() {
            Some(read) => read,
            None => {
                let ((result, read), datadir) = (channel(), self.datadir.clone());
                let inspect = move || result.send(datadir.inspect().is_ddl_in_progress());
                std::thread::Builder::new().name("ddl-mark".into()).spawn(inspect)?;
                read
            }
        };
        let result = read.recv_timeout(DISK_READ_TIMEOUT);
        self.pending_disk_read = (result == Err(RecvTimeoutError::Timeout)).then_some(read);
        Ok(result == Ok(true))
    }
}
