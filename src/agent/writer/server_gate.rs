//! The SQL with which the agent claims the writer role, and opens and closes the local server.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use galera::node_name::instance_of;
use galera::processlist::ProcesslistSession;
use host::config::MemberConfig;
use host::mariadbd::datadir::DataDir;
use host::processes::find_mariadbd;
use host::sql::{self, LossyUtf8Column, quote_literal, to_readable_error};
use mysql::Conn;
use mysql::prelude::{FromRow, Queryable};
use protocol::compatibility::{RELEASE, UnknownFormat};
use protocol::rules::writer::grace::{MetadataLock, OpenTransaction, SAMPLE_INTERVAL, SessionSample};
use protocol::timers::CLOSE_TIMEOUT;
use protocol::types::observation::SqlProbe;
use protocol::types::server_process::ProcessId;
use protocol::types::writer::{ViewNode, WriterRecord, WriterView};

/// Galera's error for a statement on a server that is outside the primary component, or rejects queries.
const ER_UNKNOWN_COM_ERROR: u16 = 1047;
const ER_NO_SUCH_THREAD: u16 = 1094;
const ER_KILL_DENIED_ERROR: u16 = 1095;
const ER_UNKNOWN_TABLE: u16 = 1109;
const ER_NO_SUCH_TABLE: u16 = 1146;
const ER_LOCK_WAIT_TIMEOUT: u16 = 1205;
/// A claim waits for flow control and schema changes, like any commit.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which a thread that uses a gate counts as hung. A statement that times out ends the work of its round.
pub(crate) const HANG_TIMEOUT: Duration = STATEMENT_TIMEOUT.saturating_mul(2);
const KILL_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// See [`SAMPLE_INTERVAL`].
const ROLLBACK_CHECK_INTERVAL: Duration = Duration::from_millis(150);
/// Time for which a dropped record table stays missing. A dump that is being loaded creates the table itself and then
/// locks it, which would deadlock with a concurrent `CREATE TABLE`.
const RECREATE_DELAY: Duration = Duration::from_secs(10);

/// Version of the record and of the election rule. A member that finds another version claims no term.
const RECORD_VERSION: u32 = 1;

/// An arbitrator is the only node without an address for clients.
const VIEW_QUERY: &str = "SELECT m.node_name, m.node_uuid, w.term, w.member, w.node_uuid, w.version, w.written_by, \
    w.is_read_only FROM mysql.wsrep_cluster_members m LEFT JOIN mariadb_galera.writer w ON w.id = 1 \
    WHERE m.node_incoming_address <> ''";

/// One connection to one `mariadbd` process.
///
/// With `single_writer`, a closed server has `read_only` set. Otherwise the role only decides where scheduled events
/// run, and a closed server has its event scheduler off.
pub(crate) struct ServerGate {
    connection: Conn,
    process: ProcessId,
    datadir: DataDir,
    admin_user: String,
    single_writer: bool,
    manages_events: bool,
    is_scheduler_on: bool,
    /// Whether the server is read-only although it counts as open.
    is_suspended: bool,
    /// When the record table was last read; `None` if it never was.
    record_read_at: Option<Instant>,
    /// The last list of open transactions, and when it was read.
    transactions: Option<(Instant, Vec<OpenTransaction>)>,
    is_broken: bool,
}

impl ServerGate {
    /// Returns `None` if the server does not accept connections yet.
    pub(crate) fn connect(config: &MemberConfig) -> Result<Option<ServerGate>> {
        let server = &config.mariadb;
        let connection = match sql::connect_long_lived(&server.socket, &server.admin_user, STATEMENT_TIMEOUT) {
            Err(error) if matches!(sql::classify_error(&error), SqlProbe::Closed { .. }) => return Ok(None),
            result => result.map_err(to_readable_error).context("could not connect to mariadbd")?,
        };
        // If the server has been restarted since the connect, the next statement fails.
        let Some((process, _)) = find_mariadbd(&server.defaults_file) else { return Ok(None) };
        let mut gate = ServerGate {
            connection,
            process: process.process_id(),
            datadir: DataDir::new(&server.data_dir),
            admin_user: server.admin_user.clone(),
            single_writer: config.single_writer,
            manages_events: config.event_scheduler,
            is_scheduler_on: false,
            is_suspended: false,
            record_read_at: None,
            transactions: None,
            is_broken: false,
        };
        gate.execute("SET SESSION lock_wait_timeout = 1, innodb_lock_wait_timeout = 1, wsrep_dirty_reads = OFF")?;
        Ok(Some(gate))
    }

    pub(super) fn process(&self) -> ProcessId {
        self.process
    }

    /// Returns whether the connection has failed, and must be replaced.
    pub(super) fn is_broken(&self) -> bool {
        self.is_broken
    }

    fn run<T>(&mut self, run: impl FnOnce(&mut Conn) -> mysql::Result<T>) -> mysql::Result<T> {
        let result = run(&mut self.connection);
        self.is_broken |= result.as_ref().is_err_and(|error| server_error_code(error).is_none());
        result
    }

    fn try_query<T: FromRow>(&mut self, statement: &str) -> mysql::Result<Vec<T>> {
        self.run(|connection| connection.query_opt(statement)?.into_iter().map(|row| Ok(row?)).collect())
    }

    fn query<T: FromRow>(&mut self, statement: &str) -> Result<Vec<T>> {
        self.try_query(statement).map_err(to_readable_error)
    }

    fn execute(&mut self, statement: &str) -> Result<()> {
        self.query::<mysql::Row>(statement).map(drop).with_context(|| format!("could not run {statement:.40}"))
    }

    pub(super) fn is_open(&mut self) -> Result<bool> {
        let row = self.query::<(bool, bool)>("SELECT @@global.read_only, @@global.event_scheduler = 'ON'")?.pop();
        let (is_read_only, is_scheduler_on) = row.context("the server returned no variables")?;
        self.is_scheduler_on = is_scheduler_on;
        self.is_suspended &= is_read_only;
        Ok(if self.single_writer { !is_read_only || self.is_suspended } else { is_scheduler_on })
    }

    /// Reads the record as far as this server has applied it, and creates its table if that is missing. Returns `None`
    /// outside the primary component.
    pub(super) fn read_view(&mut self) -> Result<Option<WriterView>> {
        match self.try_query(VIEW_QUERY) {
            Ok(rows) => {
                self.record_read_at = Some(Instant::now());
                parse_view(rows).map(Some)
            }
            Err(error) if server_error_code(&error) == Some(ER_UNKNOWN_COM_ERROR) => Ok(None),
            Err(error) if server_error_code(&error) == Some(ER_NO_SUCH_TABLE) => {
                ensure!(
                    self.record_read_at.is_none_or(|at| at.elapsed() >= RECREATE_DELAY),
                    "the table mariadb_galera.writer has been dropped"
                );
                self.execute("CREATE DATABASE IF NOT EXISTS mariadb_galera")?;
                self.execute(
                    "CREATE TABLE IF NOT EXISTS mariadb_galera.writer (id INT PRIMARY KEY, term BIGINT UNSIGNED NOT NULL, \
                     member VARCHAR(255) NOT NULL, node_uuid CHAR(36) NOT NULL, version INT UNSIGNED NOT NULL, \
                     written_by VARCHAR(255) NOT NULL, is_read_only BOOL NOT NULL DEFAULT 0) ENGINE=InnoDB",
                )?;
                parse_view(self.query(VIEW_QUERY)?).map(Some)
            }
            Err(error) => Err(to_readable_error(error).context("could not read the writer record")),
        }
    }

    /// Reads the record after this server has applied every commit so far.
    pub(super) fn read_current_view(&mut self) -> Result<WriterView> {
        parse_view(self.query(&format!("SET STATEMENT wsrep_sync_wait = 1 FOR {VIEW_QUERY}"))?)
    }

    /// Replaces the record in `view` with the next term, held by this member. Fails if the record has changed.
    pub(super) fn claim(&mut self, view: &WriterView, config: &MemberConfig) -> Result<()> {
        let node = view.node(&config.instance).context("this member is not in its own view")?;
        let (name, uuid, term) = (quote_literal(&node.name), quote_literal(&node.uuid), view.term());
        self.execute("USE mariadb_galera")?;
        // Without `wsrep_on`, the claim would not be replicated.
        let statement = match view.record {
            None => format!(
                "INSERT INTO writer (id, term, member, node_uuid, version, written_by) \
                 SELECT 1, 1, {name}, {uuid}, {RECORD_VERSION}, '{RELEASE}' FROM DUAL WHERE @@wsrep_on"
            ),
            Some(_) => format!(
                "UPDATE writer SET term = term + 1, member = {name}, node_uuid = {uuid}, version = {RECORD_VERSION}, \
                 written_by = '{RELEASE}' WHERE id = 1 AND term = {term} AND @@wsrep_on"
            ),
        };
        let mut result = self.try_query::<mysql::Row>(&statement);
        // Any account that can read the record can lock it, also on a read-only server.
        if result.as_ref().is_err_and(|error| server_error_code(error) == Some(ER_LOCK_WAIT_TIMEOUT)) {
            let mut other = ServerGate::connect(config)?.context("mariadbd accepts no connections")?;
            // While the statement waits, a client that reconnects queues behind it, and cannot lock the record again.
            result = std::thread::scope(|scope| {
                let retry = std::thread::Builder::new().spawn_scoped(scope, || self.try_query(&statement))?;
                while !retry.is_finished() {
                    other.end_application_sessions().context("could not end the sessions that lock the record")?;
                    std::thread::sleep(KILL_POLL_INTERVAL);
                }
                retry.join().map_err(|_| anyhow!("the claim ended unexpectedly"))
            })?;
        }
        result.map_err(to_readable_error).context("could not claim the role")?;
        ensure!(self.connection.affected_rows() == 1, "another member claimed the role first");
        Ok(())
    }

    pub(super) fn open(&mut self) -> Result<()> {
        if self.single_writer {
            self.execute("SET GLOBAL read_only = OFF")?;
        }
        self.set_event_scheduler(true)
    }

    /// Makes a closed server count as open and [suspended](Self::suspend).
    pub(super) fn open_for_reads(&mut self) {
        self.is_suspended = true;
    }

    /// Turns the scheduler on or off, unless it was so at the last [`Self::is_open`]. `mariadb-upgrade` turns it off.
    pub(super) fn set_event_scheduler(&mut self, on: bool) -> Result<()> {
        if self.manages_events && self.is_scheduler_on != on {
            self.execute(&format!("SET GLOBAL event_scheduler = {}", u8::from(on)))?;
            self.is_scheduler_on = on;
        }
        Ok(())
    }

    /// Ends the application sessions and scheduled events, and makes the server refuse writes. Without `single_writer`,
    /// only turns the scheduler off.
    pub(super) fn close(&mut self) -> Result<()> {
        self.is_suspended = false;
        self.without_wsrep(ServerGate::close_locally)
    }

    /// With `wsrep_on`, KILL fails without quorum, and setting `read_only` desyncs the member.
    fn without_wsrep(&mut self, run: impl FnOnce(&mut ServerGate) -> Result<()>) -> Result<()> {
        self.execute("SET SESSION wsrep_on = OFF")?;
        let result = run(self);
        let restored = self.execute("SET SESSION wsrep_on = DEFAULT");
        self.is_broken |= restored.is_err();
        result
    }

    /// Makes the writer refuse writes until [`Self::open`]. It keeps its role, so that clients can still read.
    pub(super) fn suspend(&mut self) -> Result<()> {
        self.set_event_scheduler(false)?;
        // A long statement blocks `read_only`, and may be what fills the disk.
        self.without_wsrep(|gate| gate.execute("SET GLOBAL read_only = ON").or_else(|_| gate.close_locally()))?;
        self.is_suspended = true;
        Ok(())
    }

    pub(super) fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    /// Ends the sessions that may hold the lock which blocks a removed server. That includes the administrator's, except
    /// for those with which the release polls the server.
    pub(crate) fn release_locks(mut self) -> Result<()> {
        let may_hold_lock: SessionFilter = |session, admin| {
            session.is_application(admin) || (session.is_local_administrator(admin) && session.seconds >= 5)
        };
        self.without_wsrep(|gate| gate.end_sessions(may_hold_lock))
    }

    /// Ends the sessions that a handover would end. The process list does not show which of them holds a lock.
    pub(crate) fn end_application_sessions(&mut self) -> Result<()> {
        self.without_wsrep(|gate| gate.end_sessions(ProcesslistSession::is_application))
    }

    fn close_locally(&mut self) -> Result<()> {
        // An earlier connection of this gate could still execute a statement that opens the server.
        self.end_sessions(|session, admin| {
            session.user == admin && session.database.as_deref() == Some("mariadb_galera")
        })?;
        self.is_open()?;
        self.set_event_scheduler(false)?;
        if !self.single_writer {
            return Ok(());
        }
        let was_accepting = self.query::<bool>("SELECT @@global.wsrep_reject_queries = 'NONE'")? == [true];
        // Otherwise a session could start a schema change between being listed and being killed.
        self.execute("SET GLOBAL wsrep_reject_queries = ALL")?;
        // The sessions' locks would block `read_only`. The second round ends the sessions that have connected since.
        let result = self
            .end_sessions(ProcesslistSession::is_application)
            .and_then(|()| self.execute("SET GLOBAL read_only = ON"))
            .and_then(|()| self.end_sessions(ProcesslistSession::is_application));
        if was_accepting {
            self.accept_queries()?;
        }
        result
    }

    /// Undoes the rejection of queries, which a [`Self::close`] leaves behind if it is interrupted.
    pub(super) fn accept_queries(&mut self) -> Result<()> {
        self.execute("SET GLOBAL wsrep_reject_queries = NONE")
    }

    /// Kills the sessions that match `filter` now, and waits until none of them can commit. A statement in total
    /// order finishes first.
    ///
    /// A killed session still commits if its write set is waiting to be sent, as it does under flow control. So each
    /// session must have ended or be rolling back. A kill can also be lost. Measured on 10.11.19: of 373 sessions killed
    /// while committing row after row, 64 continued to write. So it is repeated for each session that is not listed as
    /// killed.
    fn end_sessions(&mut self, filter: SessionFilter) -> Result<()> {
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

    /// Sends a kill to each session. The server's refusal for one that has ended or is replicating is not an error.
    pub(super) fn kill_sessions(&mut self, ids: impl IntoIterator<Item = u64>) -> Result<()> {
        for id in ids {
            match self.try_query::<mysql::Row>(&format!("KILL CONNECTION {id}")) {
                Err(error) if matches!(server_error_code(&error), Some(ER_NO_SUCH_THREAD | ER_KILL_DENIED_ERROR)) => {}
                result => {
                    drop(result.map_err(to_readable_error).with_context(|| format!("could not kill session {id}"))?)
                }
            }
        }
        Ok(())
    }

    /// Also returns whether a statement in total order is running. The disk may hang, so it is read only for a session
    /// that looks like one.
    fn list_sessions(&mut self) -> Result<(Vec<ProcesslistSession>, bool)> {
        let list = |gate: &mut ServerGate| {
            gate.run(sql::show_sessions).map_err(to_readable_error).context("could not list the sessions")
        };
        let sessions = list(self)?;
        if sessions.iter().all(|session| session.may_be_in_total_order(true) == session.may_be_in_total_order(false)) {
            return Ok((sessions, false));
        }
        let disk = self.datadir.inspect();
        // The statement may have ended before the file was read.
        Ok((list(self)?, disk.is_ddl_in_progress() || disk.grastate.content().is_none()))
    }

    /// Returns what a handover waits for. None of the queries uses the temporary directory.
    pub(super) fn sample_sessions(&mut self) -> Result<SessionSample> {
        if !self.single_writer {
            return Ok(SessionSample::default());
        }
        let (transactions, schema_change_count) = (self.list_transactions()?, self.count_schema_changes()?);
        let (sessions, is_ddl_in_progress) = self.list_sessions()?;
        // The locks come last, so that a session is killed as soon as possible after it was seen without one.
        let (locks, admin_user) = (self.list_locks()?, self.admin_user.clone());
        Ok(SessionSample { admin_user, sessions, is_ddl_in_progress, transactions, locks, schema_change_count })
    }

    /// Returns a list that is at most [`SAMPLE_INTERVAL`] old.
    fn list_transactions(&mut self) -> Result<Vec<OpenTransaction>> {
        if let Some((_, known)) = self.transactions.as_ref().filter(|(at, _)| at.elapsed() < SAMPLE_INTERVAL) {
            return Ok(known.clone());
        }
        let read_at = Instant::now();
        let rows: Vec<(u64, u64, LossyUtf8Column, bool, u64)> = self.query(
            "SELECT trx_mysql_thread_id, trx_id, CAST(trx_started AS CHAR), trx_started < NOW() - INTERVAL 1 SECOND, \
             trx_rows_modified FROM information_schema.INNODB_TRX",
        )?;
        let to_transaction = |(session_id, id, LossyUtf8Column(started_at), is_old, changed_rows)| OpenTransaction {
            session_id,
            id,
            started_at,
            is_old,
            changed_rows,
        };
        let transactions: Vec<_> = rows.into_iter().map(to_transaction).collect();
        self.transactions = Some((read_at, transactions.clone()));
        Ok(transactions)
    }

    fn count_schema_changes(&mut self) -> Result<u64> {
        let counters: Vec<(String, u64)> = self.query(
            "SHOW GLOBAL STATUS WHERE Variable_name RLIKE \
             '^Com_(alter|create|drop|rename|truncate|grant|revoke|optimize|analyze|repair)(?!_temporary)'",
        )?;
        Ok(counters.iter().map(|(_, count)| count).sum())
    }

    fn list_locks(&mut self) -> Result<Option<Vec<MetadataLock>>> {
        let query =
            "SELECT THREAD_ID, LOCK_MODE = 'MDL_SHARED_NO_READ_WRITE' FROM information_schema.METADATA_LOCK_INFO";
        let to_lock = |(session_id, blocks): (u64, Option<bool>)| MetadataLock {
            session_id,
            blocks_read_only: blocks == Some(true),
        };
        match self.try_query(query) {
            // An operator's `plugin_load` unloads the plugin. A table lock then fails the closing instead of delaying it.
            Err(error) if server_error_code(&error) == Some(ER_UNKNOWN_TABLE) => Ok(None),
            result => Ok(Some(result.map_err(to_readable_error)?.into_iter().map(to_lock).collect())),
        }
    }
}

/// Selects sessions, given the name of the local administrator.
type SessionFilter = fn(&ProcesslistSession, &str) -> bool;

fn server_error_code(error: &mysql::Error) -> Option<u16> {
    match error {
        mysql::Error::MySqlError(error) => Some(error.code),
        _ => None,
    }
}

/// A row of [`VIEW_QUERY`]. The columns of the record are null before the first election.
type ViewRow = (String, String, Option<u64>, Option<String>, Option<String>, Option<u32>, Option<String>, Option<bool>);

fn parse_view(rows: Vec<ViewRow>) -> Result<WriterView> {
    let mut view = WriterView { record: None, nodes: Vec::new() };
    for (name, uuid, term, holder_name, holder_uuid, version, written_by, is_read_only) in rows {
        if let Some((version, release)) = version.filter(|version| *version != RECORD_VERSION).zip(written_by) {
            let detail = format!("version {version} of the writer record instead of {RECORD_VERSION}");
            return Err(UnknownFormat { release, detail }.into());
        }
        view.nodes.push(ViewNode { name: instance_of(&name), uuid });
        let holder = holder_name.zip(holder_uuid).map(|(name, uuid)| ViewNode { name, uuid });
        view.record = term.zip(holder).map(|(term, holder)| WriterRecord {
            term,
            holder,
            is_read_only: is_read_only == Some(true),
        });
    }
    Ok(view)
}
