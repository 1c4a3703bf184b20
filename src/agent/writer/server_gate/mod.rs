//! The connection with which the agent opens and closes the local server.

mod quiet_sessions;
mod record;
mod sampling;
mod sessions;

use std::collections::BTreeMap;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use galera::processlist::ProcesslistSession;
use host::config::MemberConfig;
use host::mariadbd::datadir::DataDir;
use host::processes::find_mariadbd;
use host::sql::{self, to_readable_error};
use mysql::Conn;
use mysql::prelude::{FromRow, Queryable};
use protocol::rules::writer::grace::OpenTransaction;
use protocol::types::observation::SqlProbe;
use protocol::types::server_process::ProcessId;

use self::quiet_sessions::SessionThread;
pub(crate) use self::record::ClaimOutcome;
pub use self::record::store_read_only_mode;

/// A claim waits for flow control and schema changes, like any commit.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which a thread that uses a gate counts as hung. A statement that times out ends the work of its round.
pub(crate) const HANG_TIMEOUT: Duration = STATEMENT_TIMEOUT.saturating_mul(2);

/// One connection to one `mariadbd` process.
///
/// With `single_writer`, a closed server has `read_only` set. Otherwise the role only decides where scheduled events
/// run, and a closed server has its event scheduler off.
pub(crate) struct ServerGate {
    connection: Conn,
    process: ProcessId,
    datadir: DataDir,
    /// A read of the data directory that has not ended yet. Its result is whether DDL is in progress.
    pending_disk_read: Option<Receiver<bool>>,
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
    /// The threads of the sessions that were idle at the last sample, by session ID.
    idle_threads: BTreeMap<u64, SessionThread>,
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
            pending_disk_read: None,
            admin_user: server.admin_user.clone(),
            single_writer: config.single_writer,
            manages_events: config.event_scheduler,
            is_scheduler_on: false,
            is_suspended: false,
            record_read_at: None,
            transactions: None,
            idle_threads: BTreeMap::new(),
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
}

fn server_error_code(error: &mysql::Error) -> Option<u16> {
    match error {
        mysql::Error::MySqlError(error) => Some(error.code),
        _ => None,
    }
}
