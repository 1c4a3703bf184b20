//! SQL access to the local server over its Unix socket, or over the [`admin_port`] while clients hold all connections.
//! Each operation opens a new connection and has a timeout.

pub mod admin_port;
pub mod gtid_counter;
pub mod heartbeat;
mod privileges;
pub mod seed;
pub mod session_defaults;
pub mod table_argument;
pub mod unsupported_tables;
pub mod view_guard;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use galera::processlist::{ProcesslistSession, StatementProgress};
use galera::wsrep::WsrepStatus;
use mysql::prelude::{FromValue, Queryable};
use mysql::{Conn, OptsBuilder};
use protocol::rules::health::LOGIN_TIMEOUT;
use protocol::types::observation::SqlProbe;

use crate::state::server_marker::ServerMarker;

/// Timeout for each read or write on a SQL connection.
pub const SQL_IO_TIMEOUT: Duration = Duration::from_secs(2);
/// Total timeout for establishing a SQL connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
// A late response of the server is still received.
protocol::assert_shorter!(SQL_IO_TIMEOUT < CONNECT_TIMEOUT);
/// MariaDB's error "Too many connections".
const ER_CON_COUNT_ERROR: u16 = 1040;

/// Makes a session independent of the defaults that an operator has chosen for applications. A global
/// `wsrep_sync_wait`, for example, would make every query wait for the appliers, even a query about a stall.
const SESSION_SETTINGS: &str = "SET NAMES utf8mb4, SESSION sql_mode = 0, wsrep_sync_wait = 0, autocommit = 1, \
    completion_type = 0, tx_isolation = 'REPEATABLE-READ', tx_read_only = 0, sql_safe_updates = 0, sql_big_selects = 1, \
    sql_select_limit = 18446744073709551615, sql_quote_show_create = 1, max_statement_time = 0, wait_timeout = 86400, \
    idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0, idle_write_transaction_timeout = 0, \
    max_session_mem_used = 9223372036854775807";

/// A text column with client-controlled content, decoded lossily. MariaDB's UTF-8 allows surrogates, and the `mysql`
/// crate panics when it converts those to a `String`.
#[derive(Debug, Default)]
pub struct LossyUtf8Column(pub String);

impl From<Vec<u8>> for LossyUtf8Column {
    fn from(bytes: Vec<u8>) -> LossyUtf8Column {
        LossyUtf8Column(String::from_utf8_lossy_owned(bytes))
    }
}

impl FromValue for LossyUtf8Column {
    type Intermediate = Vec<u8>;
}

/// Connects as the local administrator, with a timeout. Uses the administrative port if the socket returns error 1040.
///
/// The `mysql` crate sets its timeouts only after connecting, so it would block forever on the full accept queue of a
/// stopped, frozen or core-dumping `mariadbd`. The connect therefore runs on a thread, which is abandoned on timeout.
/// While that thread hangs, further connects to the socket fail immediately.
pub fn connect(socket: &Path, user: &str) -> mysql::Result<Conn> {
    connect_with_read_timeout(socket, user, SQL_IO_TIMEOUT).map(|(connection, _)| connection)
}

/// Connects as the local administrator like [`connect`], with a custom `read_timeout` for slow statements.
pub fn connect_with_timeout(socket: &Path, user: &str, read_timeout: Duration) -> mysql::Result<Conn> {
    connect_with_read_timeout(socket, user, read_timeout).map(|(connection, _)| connection)
}

/// Connects with a 24-hour read timeout, for statements that can block, such as `CREATE USER` behind a long `ALTER
/// TABLE`. With a short timeout, each retry would leave another session waiting on the server.
pub fn connect_for_long_statements(socket: &Path, user: &str) -> mysql::Result<Conn> {
    connect_long_lived(socket, user, Duration::from_hours(24))
}

/// Opens a connection that the caller keeps, and whose statements may each take up to `read_timeout`.
pub fn connect_long_lived(socket: &Path, user: &str, read_timeout: Duration) -> mysql::Result<Conn> {
    // Detect a hung server within seconds, before using the long timeout.
    let (mut first, route) = connect_with_read_timeout(socket, user, SQL_IO_TIMEOUT)?;
    // Do not occupy the one connection that MariaDB reserves for administrators on the socket.
    let at_limit = route == Route::AdminPort || query_wsrep_status(&mut first).is_ok_and(|(_, at_limit)| at_limit);
    drop(first);
    if at_limit && let Some(connection) = connect_to_admin_port(socket, read_timeout) {
        return Ok(connection);
    }
    connect_with_read_timeout(socket, user, read_timeout).map(|(connection, _)| connection)
}

/// Returns the option file for the administrative port, if logging in there works. MariaDB's tools use that port
/// whenever they can, because they open several connections over time and fail if one is refused.
pub fn usable_admin_option_file(socket: &Path) -> Option<PathBuf> {
    connect_to_admin_port(socket, SQL_IO_TIMEOUT).map(|_| admin_port::option_file_path(socket))
}

/// How a connection reached the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Route {
    Socket,
    /// The connection uses the administrative port, because the socket returned error 1040 (too many connections).
    AdminPort,
}

fn connect_with_read_timeout(socket: &Path, user: &str, read_timeout: Duration) -> mysql::Result<(Conn, Route)> {
    let timed_out = || mysql::Error::IoError(ErrorKind::TimedOut.into());
    if hung_sockets().iter().any(|path| path == socket) {
        return Err(timed_out());
    }
    let (sender, connected) = sync_channel(1);
    let (path, user, caller_waiting) = (socket.to_owned(), user.to_owned(), Arc::new(AtomicBool::new(true)));
    let still_awaited = Arc::clone(&caller_waiting);
    std::thread::Builder::new().name("connect".into()).spawn(move || {
        let _ = sender.send(connect_blocking(&path, &user, read_timeout));
        let mut hung = hung_sockets();
        if !still_awaited.load(Ordering::Relaxed)
            && let Some(index) = hung.iter().position(|other| *other == path)
        {
            hung.swap_remove(index);
        }
    })?;
    connected.recv_timeout(CONNECT_TIMEOUT).unwrap_or_else(|_| {
        // With the lock held, the thread has either delivered its result or will remove the entry when it finishes.
        let mut hung = hung_sockets();
        match connected.try_recv() {
            Ok(connected) => connected,
            // The server may have accepted this connection, and then left only this login unanswered. Marking the socket
            // would keep the whole process away from a healthy server until the long timeout expires.
            Err(_) if read_timeout > SQL_IO_TIMEOUT => Err(timed_out()),
            Err(_) => {
                caller_waiting.store(false, Ordering::Relaxed);
                hung.push(socket.to_owned());
                Err(timed_out())
            }
        }
    })
}

/// Locks the list of socket paths on which a connect is currently hanging.
fn hung_sockets() -> MutexGuard<'static, Vec<PathBuf>> {
    static HUNG_SOCKETS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
    HUNG_SOCKETS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn connect_blocking(socket: &Path, user: &str, read_timeout: Duration) -> mysql::Result<(Conn, Route)> {
    match open_connection(OptsBuilder::new().socket(Some(socket.to_string_lossy())).user(Some(user)), read_timeout) {
        Ok(connection) => Ok((connection, Route::Socket)),
        Err(error) if classify_error(&error) == SqlProbe::TooManyConnections => {
            connect_to_admin_port(socket, read_timeout).map(|connection| (connection, Route::AdminPort)).ok_or(error)
        }
        Err(error) => Err(error),
    }
}

fn connect_to_admin_port(socket: &Path, read_timeout: Duration) -> Option<Conn> {
    let options = admin_port::read_connection_options(socket)?.tcp_connect_timeout(Some(SQL_IO_TIMEOUT));
    open_connection(options, read_timeout).ok()
}

fn open_connection(options: OptsBuilder, read_timeout: Duration) -> mysql::Result<Conn> {
    let options = options
        .read_timeout(Some(read_timeout))
        .write_timeout(Some(SQL_IO_TIMEOUT))
        // Set explicitly, so that the client does not query the server for it. The process list has whole statements.
        .max_allowed_packet(Some(1 << 30))
        .prefer_socket(false)
        .init(vec![SESSION_SETTINGS]);
    Conn::new(options).inspect(|_| *last_login() = Some(Instant::now()))
}

fn last_login() -> MutexGuard<'static, Option<Instant>> {
    static LAST_LOGIN: Mutex<Option<Instant>> = Mutex::new(None);
    LAST_LOGIN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the time since this process last logged in to the server; `None` if it never has.
pub fn time_since_last_login() -> Option<Duration> {
    last_login().map(|at| at.elapsed())
}

/// Probes the server with a new connection. Returns the outcome, and the wsrep status if the server responded.
pub fn probe_server(socket: &Path, user: &str) -> (SqlProbe, Option<WsrepStatus>) {
    SqlProberWithFallbackConnection::default().probe_server(socket, user)
}

/// Runs recurring queries, and keeps the connection of the last successful probe open as a fallback. If the server
/// rejects new connections (error 1045, or error 1040 without a working administrative port), monitoring and
/// administrative statements continue on that connection. They also do while logins are slow, until none has succeeded
/// for [`LOGIN_TIMEOUT`].
#[derive(Debug, Default)]
pub struct SqlProberWithFallbackConnection {
    fallback_connection: Mutex<Option<Conn>>,
    /// A login that waits for its turn among those of the clients, after an ordinary one has timed out.
    slow_login: Mutex<Option<JoinHandle<()>>>,
}

impl SqlProberWithFallbackConnection {
    /// Probes the server and returns the outcome and wsrep status. Unlike [`probe_server`], it can still read the
    /// status if the server rejects new connections.
    pub fn probe_server(&self, socket: &Path, user: &str) -> (SqlProbe, Option<WsrepStatus>) {
        let started_at = Instant::now();
        // A connection that was opened at the limit is the one that MariaDB reserves for administrators.
        let (result, rejection) = self.run_and_keep(socket, user, query_wsrep_status, |(_, at_limit)| !at_limit);
        let sql = match (rejection, &result) {
            (Some(probe), _) => probe,
            (None, Ok((_, true))) => SqlProbe::TooManyConnections,
            (None, Ok(_)) => {
                SqlProbe::Open { latency_ms: u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX) }
            }
            (None, Err(error)) => classify_error(error),
        };
        let is_isolated = socket.parent().is_some_and(|run_dir| ServerMarker::isolation(run_dir).is_set());
        (sql, result.ok().and_then(|(wsrep, _)| wsrep).map(|wsrep| wsrep.with_self_isolation(is_isolated)))
    }

    /// Lists all other sessions from the process list.
    pub fn list_sessions(&self, socket: &Path, user: &str) -> mysql::Result<Vec<ProcesslistSession>> {
        self.run_query(socket, user, query_sessions)
    }

    /// Sets a Galera provider option, given as `NAME=VALUE`. The option is in effect when this returns.
    pub fn set_provider_option(&self, socket: &Path, user: &str, option: &str) -> mysql::Result<()> {
        let statement = format!("SET GLOBAL wsrep_provider_options='{option}'");
        self.run_query(socket, user, |connection| connection.query_drop(statement))
    }

    /// Counts client connections, excluding those of the administrator `user` and the server's own threads. Connections
    /// that have not logged in are excluded too, because each of our own probes is briefly in that state.
    pub fn count_client_connections(&self, socket: &Path, user: &str) -> mysql::Result<u64> {
        let statement = format!(
            "SELECT COUNT(*) FROM information_schema.PROCESSLIST \
             WHERE USER NOT IN ({}, 'system user', 'event_scheduler', 'unauthenticated user')",
            quote_literal(user)
        );
        self.run_query(socket, user, |connection| connection.query_first(statement)).map(Option::unwrap_or_default)
    }

    /// Runs `query` on a new connection, or on the fallback connection if the server rejects new ones.
    pub fn run_query<T>(
        &self,
        socket: &Path,
        user: &str,
        query: impl FnOnce(&mut Conn) -> mysql::Result<T>,
    ) -> mysql::Result<T> {
        self.run_and_keep(socket, user, query, |_| false).0
    }

    /// Runs `query` on a new connection, or on the fallback connection if the server rejects the new one. The second
    /// value is the login's outcome, if the query ran nevertheless. A new socket connection becomes the fallback if
    /// `should_keep` accepts the result.
    fn run_and_keep<T>(
        &self,
        socket: &Path,
        user: &str,
        query: impl FnOnce(&mut Conn) -> mysql::Result<T>,
        should_keep: impl FnOnce(&T) -> bool,
    ) -> (mysql::Result<T>, Option<SqlProbe>) {
        let mut fallback = self.fallback_connection.lock().unwrap_or_else(PoisonError::into_inner);
        let error = match self.connect_unless_slow(socket, user, fallback.is_some()) {
            Ok((mut connection, Route::AdminPort)) => {
                return (query(&mut connection), Some(SqlProbe::TooManyConnections));
            }
            Ok((mut connection, Route::Socket)) => {
                let result = query(&mut connection);
                if result.as_ref().is_ok_and(should_keep) {
                    *fallback = Some(connection);
                }
                return (result, None);
            }
            Err(error) => error,
        };
        let outcome = match classify_error(&error) {
            // Access is denied on all members at once if our account is dropped, or a dump is loaded over it.
            rejection @ (SqlProbe::TooManyConnections | SqlProbe::AccessDenied) => Some(rejection),
            SqlProbe::TimedOut => time_since_last_login()
                .filter(|waited| *waited < LOGIN_TIMEOUT)
                .map(|waited| SqlProbe::Open { latency_ms: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX) }),
            _ => None,
        };
        let Some((mut connection, outcome)) = fallback.take().zip(outcome) else { return (Err(error), None) };
        let result = query(&mut connection);
        *fallback = result.is_ok().then_some(connection);
        let is_silent = result.is_err() && matches!(outcome, SqlProbe::Open { .. });
        (result, Some(if is_silent { SqlProbe::TimedOut } else { outcome }))
    }

    /// Opens a new connection, or times out at once if a slow login is still waiting and `has_fallback` is set.
    fn connect_unless_slow(&self, socket: &Path, user: &str, has_fallback: bool) -> mysql::Result<(Conn, Route)> {
        let mut slow_login = self.slow_login.lock().unwrap_or_else(PoisonError::into_inner);
        slow_login.take_if(|login| login.is_finished());
        if slow_login.is_some() && has_fallback {
            return Err(mysql::Error::IoError(ErrorKind::TimedOut.into()));
        }
        let result = connect_with_read_timeout(socket, user, SQL_IO_TIMEOUT);
        if has_fallback && result.as_ref().is_err_and(|error| classify_error(error) == SqlProbe::TimedOut) {
            let (socket, user) = (socket.to_owned(), user.to_owned());
            let log_in = move || drop(connect_blocking(&socket, &user, LOGIN_TIMEOUT));
            *slow_login = Some(std::thread::Builder::new().name("slow-login".into()).spawn(log_in)?);
        }
        result
    }
}

/// Returns the wsrep status, and whether clients have exhausted `max_connections`. MariaDB reserves one extra
/// connection for administrators, so a successful admin connection does not show that clients can connect.
pub fn query_wsrep_status(connection: &mut Conn) -> mysql::Result<(Option<WsrepStatus>, bool)> {
    // SHOW statements and a SELECT without a table work without quorum, whereas a table query fails with error 1047.
    let rows: Vec<(String, String)> = connection
        .query("SHOW GLOBAL STATUS WHERE Variable_name LIKE 'wsrep%' OR Variable_name = 'Threads_connected'")?;
    let variables = query_probed_variables(connection)?;
    // If a name is both a variable and a status value, the status value wins.
    let rows: BTreeMap<String, String> = variables.into_iter().chain(rows).collect();
    let number = |name: &str| rows.get(name).and_then(|n| n.parse::<u64>().ok());
    // `Threads_connected` includes this connection.
    let at_connection_limit = number("Threads_connected")
        .zip(number("max_connections"))
        .is_some_and(|(connected, max_connections)| connected > max_connections);
    let read_only = rows.get("read_only").is_some_and(|value| value == "ON");
    Ok((WsrepStatus::from_rows(&rows, read_only), at_connection_limit))
}

/// Returns the global variables that a probe needs, with the names and values of `SHOW GLOBAL VARIABLES`. That statement
/// sorts all variables, and takes ten times the CPU time.
fn query_probed_variables(connection: &mut Conn) -> mysql::Result<Vec<(String, String)>> {
    let statement = "SELECT \
        IF(@@global.read_only, 'ON', 'OFF') AS read_only, \
        IF(@@global.wsrep_on, 'ON', 'OFF') AS wsrep_on, \
        IF(@@global.wsrep_desync, 'ON', 'OFF') AS wsrep_desync, \
        @@global.wsrep_reject_queries AS wsrep_reject_queries, \
        @@global.wsrep_provider_options AS wsrep_provider_options, \
        @@global.max_connections AS max_connections, \
        @@global.version AS version LIMIT 1";
    let row: Option<mysql::Row> = connection.query_first(statement)?;
    let row = row.ok_or_else(|| mysql::Error::IoError(ErrorKind::UnexpectedEof.into()))?;
    let to_pair =
        |(index, column): (usize, &mysql::Column)| Some((column.name_str().into_owned(), row.get_opt(index)?.ok()?));
    Ok(row.columns_ref().iter().enumerate().filter_map(to_pair).collect())
}

/// Runs a statement that returns name and value columns, such as `SHOW STATUS`.
pub fn query_name_value_pairs(connection: &mut Conn, statement: &str) -> mysql::Result<Vec<(String, String)>> {
    connection.query(statement)
}

/// Lists all other sessions without using the temporary directory, which any query on `information_schema.PROCESSLIST`
/// needs. The sessions have no query ID, thread ID or progress.
pub fn show_sessions(connection: &mut Conn) -> mysql::Result<Vec<ProcesslistSession>> {
    /// Leaves room for the comments that tools put before a statement.
    const MAX_STATEMENT_CHARS: usize = 8192;
    let (own_id, mut sessions) = (u64::from(connection.connection_id()), Vec::new());
    for row in connection.query_iter("SHOW FULL PROCESSLIST")? {
        // `old_mode` decides whether a column with the progress follows.
        let row = row?;
        let id = read_column(&row, "Id")?;
        let text = |name| read_column::<Option<LossyUtf8Column>>(&row, name).map(|text| text.map(|text| text.0));
        let session = ProcesslistSession {
            id,
            user: text("User")?.unwrap_or_default(),
            host: text("Host")?.unwrap_or_default(),
            command: text("Command")?.unwrap_or_default(),
            seconds: read_column::<Option<i64>>(&row, "Time")?.unwrap_or_default().try_into().unwrap_or_default(),
            state: text("State")?.unwrap_or_default(),
            statement_prefix: text("Info")?.unwrap_or_default().chars().take(MAX_STATEMENT_CHARS).collect(),
            database: text("db")?,
            ..ProcesslistSession::default()
        };
        sessions.extend((id != own_id).then(|| session.with_corrected_state()));
    }
    Ok(sessions)
}

/// Sends a kill to a session. The server's refusal for one that has ended or is replicating is not an error.
pub fn kill_session(connection: &mut Conn, id: u64) -> mysql::Result<()> {
    const ER_NO_SUCH_THREAD: u16 = 1094;
    const ER_KILL_DENIED_ERROR: u16 = 1095;
    match connection.query_drop(format!("KILL CONNECTION {id}")) {
        Err(mysql::Error::MySqlError(error)) if matches!(error.code, ER_NO_SUCH_THREAD | ER_KILL_DENIED_ERROR) => {
            Ok(())
        }
        result => result,
    }
}

fn read_column<T: FromValue>(row: &mysql::Row, name: &str) -> mysql::Result<T> {
    Ok(row.get_opt(name).ok_or_else(|| mysql::Error::FromRowError(row.clone()))??)
}

/// Lists all other sessions, with their IDs and progress but without their hosts and times. If the temporary directory is
/// full, returns what [`show_sessions`] does.
pub fn query_sessions(connection: &mut Conn) -> mysql::Result<Vec<ProcesslistSession>> {
    type Text = Option<LossyUtf8Column>;
    type SessionRow = (u64, u64, LossyUtf8Column, String, u64, Text, Text, Text, u32, u32, u32);
    // The length leaves room for all the settings that the server can put before DDL.
    let statement = "SELECT ID, QUERY_ID, USER, COMMAND, TID, STATE, LEFT(INFO, 2048), DB, STAGE, MAX_STAGE, FLOOR(PROGRESS) \
        FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID()";
    let rows: Vec<SessionRow> = match connection.query(statement) {
        Err(mysql::Error::MySqlError(_)) => return show_sessions(connection),
        result => result?,
    };
    let session = |row: SessionRow| {
        let (id, query_id, user, command, os_thread_id, state, statement, database, stage, stage_count, percent) = row;
        ProcesslistSession {
            id,
            query_id,
            user: user.0,
            command,
            os_thread_id,
            state: state.unwrap_or_default().0,
            statement_prefix: statement.unwrap_or_default().0,
            database: database.map(|name| name.0),
            progress: (stage_count > 0).then_some(StatementProgress { stage, stage_count, percent_of_stage: percent }),
            ..ProcesslistSession::default()
        }
        .with_corrected_state()
    };
    Ok(rows.into_iter().map(session).collect())
}

/// Waits until the server has applied every write set delivered so far (`wsrep_sync_wait`). Fails on timeout.
pub fn wait_until_applied(socket: &Path, user: &str, timeout: Duration) -> mysql::Result<()> {
    let mut connection = connect_with_timeout(socket, user, timeout)?;
    connection.query_drop("SET SESSION wsrep_sync_wait = 1")?;
    connection.query_drop("SELECT 1")
}

/// Whether the general query log and the slow query log are enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueryLogSettings {
    general_log: bool,
    slow_query_log: bool,
}

pub fn get_query_log_settings(socket: &Path, user: &str) -> mysql::Result<QueryLogSettings> {
    let row: Option<(bool, bool)> =
        connect(socket, user)?.query_first("SELECT @@global.general_log, @@global.slow_query_log")?;
    row.map(|(general_log, slow_query_log)| QueryLogSettings { general_log, slow_query_log })
        .ok_or_else(|| mysql::Error::IoError(ErrorKind::UnexpectedEof.into()))
}

pub fn set_query_log_settings(
    socket: &Path,
    user: &str,
    QueryLogSettings { general_log, slow_query_log }: QueryLogSettings,
) -> mysql::Result<()> {
    connect(socket, user)?
        .query_drop(format!("SET GLOBAL general_log = {general_log}, GLOBAL slow_query_log = {slow_query_log}"))
}

/// Returns those of the given tables in the `mysql` database that fail `CHECK TABLE`.
pub fn find_corrupt_system_tables<'a>(socket: &Path, user: &str, tables: &[&'a str]) -> mysql::Result<Vec<&'a str>> {
    let mut connection = connect(socket, user)?;
    let mut found = Vec::new();
    for table in tables {
        let check_rows: Vec<(String, String, String, String)> =
            connection.query(format!("CHECK TABLE mysql.{table} QUICK"))?;
        if check_rows.iter().any(|(_, _, kind, _)| kind.eq_ignore_ascii_case("error")) {
            found.push(*table);
        }
    }
    Ok(found)
}

/// Drops tables of the `mysql` database on this member only, without replication or binary logging.
pub fn drop_system_tables_locally(socket: &Path, user: &str, tables: &[&str]) -> mysql::Result<()> {
    let mut connection = connect(socket, user)?;
    connection.query_drop("SET SESSION wsrep_on = OFF, SESSION sql_log_bin = OFF")?;
    for table in tables {
        let statement = format!("DROP TABLE IF EXISTS mysql.{table}");
        // With a corrupt index, the first DROP removes data and index but fails with error 130. The second removes the
        // rest.
        let _ = connection.query_drop(&statement);
        connection.query_drop(&statement)?;
    }
    Ok(())
}

/// Converts a `mysql` error to the server's or the OS's message, without the crate's variant name.
pub fn to_readable_error(error: mysql::Error) -> anyhow::Error {
    match error {
        mysql::Error::MySqlError(e) => anyhow::anyhow!("error {}: {}", e.code, e.message),
        mysql::Error::DriverError(e) => anyhow::anyhow!("{e}"),
        mysql::Error::IoError(e) => anyhow::anyhow!("{e}"),
        mysql::Error::CodecError(e) => anyhow::anyhow!("connection lost: {e}"),
        other => other.into(),
    }
}

/// Classifies a failed connection or statement as a [`SqlProbe`] outcome, such as timed out or access denied.
pub fn classify_error(error: &mysql::Error) -> SqlProbe {
    let io = |kind: ErrorKind, reason: String| match kind {
        ErrorKind::TimedOut | ErrorKind::WouldBlock => SqlProbe::TimedOut,
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => SqlProbe::Closed { reason },
        _ => SqlProbe::Failed { reason },
    };
    match error {
        mysql::Error::MySqlError(e) if e.code == ER_CON_COUNT_ERROR => SqlProbe::TooManyConnections,
        mysql::Error::MySqlError(e) if e.code == 1045 || e.code == 1698 => SqlProbe::AccessDenied,
        mysql::Error::DriverError(mysql::DriverError::CouldNotConnect(Some((_, reason, kind)))) => {
            io(*kind, reason.clone())
        }
        mysql::Error::CodecError(mysql::mysql_common::proto::codec::error::PacketCodecError::Io(e)) => {
            io(e.kind(), e.to_string())
        }
        mysql::Error::IoError(e) => io(e.kind(), e.to_string()),
        other => {
            let mut causes = std::iter::successors(Some(other as &dyn std::error::Error), |e| e.source());
            match causes.find_map(|e| e.downcast_ref::<std::io::Error>()) {
                Some(e) => io(e.kind(), e.to_string()),
                None => SqlProbe::Failed { reason: other.to_string() },
            }
        }
    }
}

/// Quotes text as a SQL string literal. The sessions of this module do not use `NO_BACKSLASH_ESCAPES`.
pub fn quote_literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

pub fn quote_identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Returns `wsrep_last_committed`, the seqno of the last applied transaction, or `None` if it cannot be read.
pub fn query_last_committed(connection: &mut Conn) -> Option<u64> {
    let (_, seqno): (String, String) =
        connection.query_first("SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'").ok()??;
    seqno.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: K4
    #[test]
    fn socket_without_server_probes_as_closed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mysqld.sock");
        assert!(matches!(probe_server(&path, "x").0, SqlProbe::Closed { .. }));
        // A crashed server leaves its socket file behind.
        drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
        assert!(path.exists());
        assert!(matches!(probe_server(&path, "x").0, SqlProbe::Closed { .. }));
    }

    // Covers: S9
    #[test]
    fn silent_server_probes_as_timed_out() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mysqld.sock");
        let _silent = std::os::unix::net::UnixListener::bind(&path).unwrap();
        assert_eq!(probe_server(&path, "x").0, SqlProbe::TimedOut);
    }

    // The accept queue of a hung server fills up.
    // Covers: B1
    #[test]
    fn full_backlog_times_out_and_later_probes_fail_fast() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mysqld.sock");
        let listener = crate::net::unix_connect::tests::listener_with_full_backlog(&path);
        let started_at = Instant::now();
        assert_eq!(probe_server(&path, "x").0, SqlProbe::TimedOut);
        assert!(started_at.elapsed() < 2 * CONNECT_TIMEOUT, "{:?}", started_at.elapsed());
        let started_at = Instant::now();
        assert_eq!(probe_server(&path, "x").0, SqlProbe::TimedOut);
        assert!(started_at.elapsed() < CONNECT_TIMEOUT, "must not wait for a second connect while the first hangs");
        // Once the server is gone, the hung connect ends and probes reach the socket again.
        drop(listener);
        while probe_server(&path, "x").0 == SqlProbe::TimedOut {
            std::thread::yield_now();
        }
        assert!(matches!(probe_server(&path, "x").0, SqlProbe::Closed { .. }));
    }

    #[test]
    fn unanswered_login_does_not_block_later_connections() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mysqld.sock");
        let listener = std::os::unix::net::UnixListener::bind(&path).unwrap();
        let error = connect_with_timeout(&path, "x", Duration::from_hours(1)).unwrap_err();
        assert_eq!(classify_error(&error), SqlProbe::TimedOut);
        let _unanswered = listener.accept().unwrap();

        probe_server(&path, "x");
        listener.set_nonblocking(true).unwrap();
        assert!(listener.accept().is_ok(), "the probe must reach the server");
    }

    #[test]
    fn quoting_escapes_hostile_names() {
        assert_eq!(quote_literal(r"a'b\"), r"'a''b\\'");
        assert_eq!(quote_identifier("a`b"), "`a``b`");
    }
}
