//! Detects stalled writes from the process list.
//!
//! Galera reports a member as healthy even if every write is queued behind a DDL that waits for a lock. A test write
//! cannot be used to detect this: once it is replicated, neither a timeout nor `KILL` ends it
//! (docs/development/testing.md).

mod lock_holders;

use std::collections::HashMap;
use std::time::{Duration, Instant};

use host::sql::LossyUtf8Column;
use host::sql::processlist::{ISOLATION_WAIT_STATE, METADATA_LOCK_WAIT_STATE, ProcesslistSession};
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::types::observation::WriteStall;

pub use self::lock_holders::MetadataLock;

/// Time that a statement must be blocked before a write stall is reported. A commit normally waits for milliseconds,
/// but a statement in total order waits for everything ahead of it.
pub const STALL_THRESHOLD: Duration = Duration::from_secs(30);

/// Time after which a wait for a table lock is reported. Unlike a slow statement, such a wait may never end.
const LOCK_WAIT_THRESHOLD: Duration = Duration::from_secs(5);

/// Process list states of a statement that waits for its turn in Galera's total order.
const TOTAL_ORDER_WAIT_STATES: [&str; 3] = ["Waiting for certification", ISOLATION_WAIT_STATE, "Waiting for TOI DDL"];

/// Maximum number of lock holders named in a write stall report.
const MAX_REPORTED_SESSIONS: usize = 3;

/// Server state, other than the process list, that write stall detection needs.
#[derive(Debug, Clone, Copy)]
pub struct WriteStallContext<'a> {
    /// Whether a TOI DDL is currently executing.
    pub ddl_in_progress: bool,
    /// Whether this member is requesting flow control.
    pub flow_control_requested: bool,
    /// Name of the local MariaDB administrator account.
    pub admin_user: &'a str,
}

/// Detects write stalls by tracking how long each statement has been blocked across polls.
#[derive(Debug, Default)]
pub struct WriteStallDetector {
    /// Time at which each statement was first seen blocked, keyed by connection ID and query ID.
    blocked_since: HashMap<(u64, u64), Instant>,
}

impl WriteStallDetector {
    /// Processes a new process list sample, and returns a stall if a statement has been blocked for at least
    /// [`STALL_THRESHOLD`], or has waited for a table lock for 5 s. `locks` is called only in those cases.
    pub fn detect_stall(
        &mut self,
        sessions: &[ProcesslistSession],
        context: WriteStallContext,
        locks: impl FnOnce() -> Vec<MetadataLock>,
        now: Instant,
    ) -> Option<WriteStall> {
        let blocked: Vec<&ProcesslistSession> =
            sessions.iter().filter(|s| is_blocked_in_total_order(s, context)).collect();
        let before = std::mem::take(&mut self.blocked_since);
        self.blocked_since = blocked
            .iter()
            .map(|s| {
                let key = (s.id, s.query_id);
                (key, before.get(&key).copied().unwrap_or(now))
            })
            .collect();
        let waited = |s: &ProcesslistSession| {
            let since = self.blocked_since.get(&(s.id, s.query_id)).copied().unwrap_or(now);
            now.saturating_duration_since(since)
        };
        let waits_for_lock =
            blocked.iter().any(|s| s.state == METADATA_LOCK_WAIT_STATE && waited(s) >= LOCK_WAIT_THRESHOLD);
        let longest =
            blocked.iter().map(|s| waited(s)).max().filter(|long| waits_for_lock || *long >= STALL_THRESHOLD)?;
        // Find the statement that all others are queued behind. Prefer an applier's, which is certainly in total order.
        // A client's DDL may run outside it, with `wsrep_on=OFF`.
        let applier_ddl = blocked.iter().find(|s| s.is_applier() && s.is_ddl());
        let blocked_applier = sessions.iter().find(|s| s.is_applier() && s.is_waiting_for_lock());
        let head = blocked_applier
            .as_ref()
            .or(applier_ddl)
            .or_else(|| blocked.iter().find(|s| s.is_ddl() && s.is_waiting_for_lock()))
            .or_else(|| blocked.iter().find(|s| s.is_ddl()))
            .or_else(|| blocked.iter().max_by_key(|s| waited(s)))?;
        // Only one TOI DDL runs at a time. If it is an applier's, any client DDL must be outside the total order.
        let client_ddl_is_running = context.ddl_in_progress && !blocked_applier.is_some_and(ProcesslistSession::is_ddl);
        let behind =
            sessions.iter().find(|s| s.is_executing_replicated_work() && (s.is_applier() || client_ddl_is_running));
        let holders = lock_holders::find_lock_holders(
            head,
            sessions,
            &if behind.is_some() { Vec::new() } else { locks() },
            context.admin_user,
        );
        let lock_holders = match (behind, holders.sessions.as_slice()) {
            (None, []) => likely_lock_holders(sessions, head, context.admin_user),
            (_, holding) => holding.iter().take(MAX_REPORTED_SESSIONS).map(|s| s.describe_connection()).collect(),
        };
        Some(WriteStall {
            stalled_secs: longest.as_secs(),
            blocked_statement: format!("{} is \"{}\"", head.describe_statement(), head.state),
            running_statement: behind.map(ProcesslistSession::describe_statement),
            lock_holders,
            lock_holders_confirmed: holders.is_certain,
            idle_lock_session_id: holders.idle_holder_id,
        })
    }
}

/// Returns whether the session is waiting for its turn in total order, or has its turn and is waiting for a lock.
///
/// A TOI DDL is recognized because Galera zeroes the position in `grastate.dat` while it runs. An applier's row
/// changes that wait for a lock count only under flow control, so a dump that delays a few rows is ignored.
fn is_blocked_in_total_order(session: &ProcesslistSession, context: WriteStallContext) -> bool {
    TOTAL_ORDER_WAIT_STATES.contains(&session.state.as_str())
        || (context.ddl_in_progress && session.is_waiting() && session.is_ddl())
        || (context.flow_control_requested && session.is_applier() && session.state == METADATA_LOCK_WAIT_STATE)
}

/// Counts the sessions that belong neither to the server itself nor to `admin_user`.
pub fn count_client_sessions(sessions: &[ProcesslistSession], admin_user: &str) -> u64 {
    let clients = sessions.iter().filter(|s| s.is_client(admin_user));
    u64::try_from(clients.count()).unwrap_or(u64::MAX)
}

/// Guesses which sessions hold the lock that `waiter` needs: first DDLs that are themselves waiting for a lock, then
/// active sessions. Sessions that connected after a client `waiter` cannot block it. Appliers predate all clients, so
/// that filter does not apply to them. The release's own sessions are never guessed.
fn likely_lock_holders(sessions: &[ProcesslistSession], waiter: &ProcesslistSession, admin_user: &str) -> Vec<String> {
    let earlier = |s: &ProcesslistSession| waiter.is_applier() || s.id < waiter.id;
    let client = |s: &&ProcesslistSession| {
        s.is_client(admin_user) && earlier(s) && !TOTAL_ORDER_WAIT_STATES.contains(&s.state.as_str())
    };
    let mut found: Vec<&ProcesslistSession> = sessions.iter().filter(client).collect();
    found.sort_by_key(|s| (!(s.is_ddl() && s.is_waiting_for_lock()), s.command == "Sleep", -s.elapsed_secs));
    found.iter().take(MAX_REPORTED_SESSIONS).map(|s| s.describe_connection()).collect()
}

/// Lists the held table metadata locks. Empty if the `metadata_lock_info` plugin is not installed.
pub fn query_metadata_locks(connection: &mut Conn) -> mysql::Result<Vec<MetadataLock>> {
    const ER_UNKNOWN_TABLE: u16 = 1109;
    let statement = "SELECT THREAD_ID, LOCK_MODE, TABLE_SCHEMA, TABLE_NAME FROM information_schema.METADATA_LOCK_INFO \
                     WHERE LOCK_TYPE = 'Table metadata lock'";
    let lock = |row| {
        let (session_id, mode, LossyUtf8Column(schema), LossyUtf8Column(table)) = mysql::from_row_opt(row).ok()?;
        Some(MetadataLock { session_id, mode, table: (schema, table) })
    };
    match connection.query_map(statement, lock) {
        // The plugin is not installed. Returning an error would discard the fallback connection.
        Err(mysql::Error::MySqlError(e)) if e.code == ER_UNKNOWN_TABLE => Ok(Vec::new()),
        // Return all locks or none: a partial list could make the wrong session look like the only holder.
        result => Ok(result?.into_iter().collect::<Option<_>>().unwrap_or_default()),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use host::sql::processlist::SYSTEM_USER;

    use super::*;

    pub(super) fn session(id: u64, user: &str, command: &str, state: &str, statement: &str) -> ProcesslistSession {
        let (user, command, state) = (user.into(), command.into(), state.into());
        ProcesslistSession {
            id,
            query_id: id * 10,
            user,
            command,
            elapsed_secs: 40,
            state,
            statement_prefix: statement.into(),
        }
    }

    /// Process list captured on a member whose ALTER waits for a session that holds LOCK TABLES.
    fn sessions_blocked_by_lock_tables() -> Vec<ProcesslistSession> {
        vec![
            session(126, "vcap", "Query", "Filling schema table", "SELECT ID FROM information_schema.PROCESSLIST"),
            session(121, "app", "Query", "Waiting for certification", "INSERT INTO shop.u (b) VALUES (1)"),
            session(118, "app", "Query", "Waiting for table metadata lock", "ALTER TABLE shop.t ADD c INT"),
            session(115, "app", "Query", "User sleep", "SELECT SLEEP(40)"),
            session(90, "app", "Sleep", "", ""),
            session(8, "system user", "Sleep", "wsrep applier idle", ""),
            session(1, "system user", "Sleep", "Waiting for certification", ""),
        ]
    }

    /// Feeds the samples to a detector and returns its last result. Each sample has its time in seconds since the
    /// first.
    fn stall_after_polls(polls: &[(u64, Vec<ProcesslistSession>)], ddl_in_progress: bool) -> Option<WriteStall> {
        let (started_at, mut detector) = (Instant::now(), WriteStallDetector::default());
        let context = WriteStallContext { ddl_in_progress, flow_control_requested: false, admin_user: "vcap" };
        let results = polls
            .iter()
            .map(|(s, now)| detector.detect_stall(now, context, Vec::new, started_at + Duration::from_secs(*s)));
        results.last().flatten().filter(|stall| stall.stalled_secs >= STALL_THRESHOLD.as_secs())
    }

    #[test]
    fn only_a_lock_wait_is_reported_before_the_stall_threshold() {
        let queued = vec![session(121, "app", "Query", "Waiting for certification", "INSERT INTO t")];
        let rows = [
            (sessions_blocked_by_lock_tables(), 4, None),
            (sessions_blocked_by_lock_tables(), 5, Some(5)),
            (queued, 29, None),
        ];
        check_all_rows(rows, |(sessions, seconds, expected)| {
            let (started_at, mut detector) = (Instant::now(), WriteStallDetector::default());
            let context =
                WriteStallContext { ddl_in_progress: true, flow_control_requested: false, admin_user: "vcap" };
            detector.detect_stall(&sessions, context, Vec::new, started_at);
            let found = detector.detect_stall(&sessions, context, Vec::new, started_at + Duration::from_secs(seconds));
            assert_eq!(found.map(|stall| stall.stalled_secs), expected);
        });
    }

    #[test]
    fn server_threads_and_the_administrator_are_not_clients() {
        assert_eq!(count_client_sessions(&sessions_blocked_by_lock_tables(), "vcap"), 4);
    }

    // Covers: T6
    #[test]
    fn stall_behind_ddl_reports_the_ddl_session() {
        let found = stall_after_polls(
            &[
                (0, sessions_blocked_by_lock_tables()),
                (15, sessions_blocked_by_lock_tables()),
                (31, sessions_blocked_by_lock_tables()),
            ],
            true,
        )
        .unwrap();
        assert_eq!(found.blocked_statement, "session 118 (ALTER TABLE) is \"Waiting for table metadata lock\"");
        assert_eq!(found.lock_holders, ["115 of app, Query for 40 s", "90 of app, Sleep for 40 s"]);
        assert_eq!((found.stalled_secs, found.running_statement), (31, None));
        // The stall is detected even if no write is queued behind the DDL.
        let alone: Vec<ProcesslistSession> = sessions_blocked_by_lock_tables()
            .into_iter()
            .filter(|s| !TOTAL_ORDER_WAIT_STATES.contains(&s.state.as_str()))
            .collect();
        assert!(stall_after_polls(&[(0, alone.clone()), (31, alone)], true).is_some());
    }

    // Covers: T6
    #[test]
    fn applier_lock_wait_is_a_stall_only_under_flow_control() {
        let sessions = [session(2, SYSTEM_USER, "Sleep", METADATA_LOCK_WAIT_STATE, "INSERT INTO t")];
        check_all_rows([true, false], |flow_control_requested| {
            let (started_at, mut detector) = (Instant::now(), WriteStallDetector::default());
            let context = WriteStallContext { ddl_in_progress: false, flow_control_requested, admin_user: "vcap" };
            assert_eq!(
                detector.detect_stall(
                    &sessions,
                    context,
                    || unreachable!("locks must not be queried before a stall"),
                    started_at
                ),
                None
            );
            assert_eq!(
                detector.detect_stall(&sessions, context, Vec::new, started_at + STALL_THRESHOLD).is_some(),
                flow_control_requested
            );
        });
    }

    // Covers: T6
    #[test]
    fn non_replicated_statement_does_not_explain_a_stall() {
        let beside_applier = || {
            [sessions_deadlocked_with_upgrade(), vec![session(7, "app", "Query", "User sleep", "CREATE TABLE a")]]
                .concat()
        };
        assert_eq!(
            stall_after_polls(&[(0, beside_applier()), (31, beside_applier())], true).unwrap().running_statement,
            None
        );
        let rows = [
            ("ANALYZE SELECT a", true, false),
            ("ANALYZE UPDATE a", true, false),
            ("ANALYZE FORMAT=JSON SELECT a", true, false),
            ("CREATE OR REPLACE TEMPORARY TABLE a", true, false),
            ("DROP TEMPORARY TABLE a", true, false),
            ("CREATE TABLE a", false, false),
            ("CREATE TABLE a", true, true),
            ("ANALYZE TABLES a", true, true),
        ];
        check_all_rows(rows, |(statement, ddl_in_progress, expected)| {
            let all = || {
                [sessions_blocked_by_lock_tables(), vec![session(7, "app", "Query", "User sleep", statement)]].concat()
            };
            assert_eq!(
                stall_after_polls(&[(0, all()), (31, all())], ddl_in_progress).unwrap().running_statement.is_some(),
                expected,
                "{statement}"
            );
        });
    }

    /// Process list captured during a deadlock between `mariadb-upgrade` and a replicated DROP DATABASE.
    fn sessions_deadlocked_with_upgrade() -> Vec<ProcesslistSession> {
        let altering = "ALTER TABLE proc MODIFY comment text collate utf8mb3_bin NOT NULL";
        vec![
            session(1208, "vcap", "Query", "Filling schema table", "SELECT ID FROM information_schema.PROCESSLIST"),
            session(1078, "vcap", "Query", "Waiting for table metadata lock", altering),
            session(8, "system user", "Sleep", "After apply log event", ""),
            session(2, "system user", "Sleep", "Waiting for table level lock", "DROP DATABASE IF EXISTS shop"),
        ]
    }

    #[test]
    fn own_sessions_are_never_guessed_as_lock_holders() {
        let found = stall_after_polls(
            &[(0, sessions_deadlocked_with_upgrade()), (31, sessions_deadlocked_with_upgrade())],
            true,
        )
        .unwrap();
        assert_eq!(found.blocked_statement, "session 2 (DROP DATABASE) is \"Waiting for table level lock\"");
        assert_eq!(found.lock_holders, Vec::<String>::new());
    }

    // Covers: T6
    #[test]
    fn short_waits_and_running_ddl_are_not_stalls() {
        let another = |mut sessions: Vec<ProcesslistSession>| {
            sessions.iter_mut().for_each(|s| s.query_id += 1);
            sessions
        };
        let quiet = vec![session(7, "app", "Query", "Waiting for table metadata lock", "LOCK TABLES shop.t READ")];
        let waits = |state: &str| vec![session(7, "app", "Query", state, "ALTER TABLE shop.t ADD c INT")];
        let rows = [
            (
                vec![(0, sessions_blocked_by_lock_tables()), (29, sessions_blocked_by_lock_tables())],
                true,
                "not long enough",
            ),
            (
                vec![(0, sessions_blocked_by_lock_tables()), (31, another(sessions_blocked_by_lock_tables()))],
                true,
                "different statements in the second poll",
            ),
            (vec![(0, quiet.clone()), (60, quiet)], true, "lock wait outside the total order"),
            (
                vec![(0, waits("Waiting for table metadata lock")), (60, waits("Waiting for table metadata lock"))],
                false,
                "DDL lock wait while no TOI DDL is in progress",
            ),
            (vec![(0, waits("copy to tmp table")), (600, waits("copy to tmp table"))], true, "the DDL is running"),
        ];
        check_all_rows(rows, |(polls, ddl_in_progress, case)| {
            assert_eq!(stall_after_polls(&polls, ddl_in_progress), None, "{case}");
        });
        let copying = |mut sessions: Vec<ProcesslistSession>| {
            sessions.push(session(
                2,
                "system user",
                "Query",
                "copy to tmp table",
                "/* x */ alter table shop.v ADD c INT",
            ));
            sessions
        };
        let found = stall_after_polls(
            &[(0, copying(sessions_blocked_by_lock_tables())), (60, copying(sessions_blocked_by_lock_tables()))],
            true,
        )
        .unwrap();
        assert_eq!(found.running_statement.as_deref(), Some("session 2 (ALTER TABLE)"), "the running DDL is reported");
    }
}
