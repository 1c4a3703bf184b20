//! Identifies the sessions that hold the metadata lock for which a statement is waiting.
//!
//! The `metadata_lock_info` plugin lists held locks but not requested ones, so a holder is certain only if no other
//! explanation remains.

use host::sql::processlist::{METADATA_LOCK_WAIT_STATE, ProcesslistSession};

use crate::lock_holder_kill::IDLE_LOCK_TIMEOUT;

/// Metadata lock modes taken by `LOCK TABLES ... READ` and `LOCK TABLES ... WRITE`.
const LOCK_TABLES_MODES: [&str; 2] = ["MDL_SHARED_READ_ONLY", "MDL_SHARED_NO_READ_WRITE"];
/// Other metadata lock modes that block row writes, taken by `FLUSH TABLES ... FOR EXPORT` or by a DDL.
const WRITE_BLOCKING_MODES: [&str; 2] = ["MDL_SHARED_NO_WRITE", "MDL_EXCLUSIVE"];
/// Metadata lock mode that `ALTER TABLE` holds while it waits for exclusive access to the table.
const ALTER_TABLE_MODE: &str = "MDL_SHARED_UPGRADABLE";

/// Statements that never request a metadata lock that blocks other writers.
const DML_KEYWORDS: [&str; 5] = ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE"];

/// A metadata lock that a session holds on a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetadataLock {
    pub session_id: u64,
    /// MariaDB's name for the lock mode, such as `MDL_EXCLUSIVE`.
    pub mode: String,
    /// The locked table, as schema name and table name.
    pub table: (String, String),
}

/// The sessions whose metadata locks may be blocking a waiting statement.
#[derive(Debug, Default)]
pub(super) struct LockHolders<'a> {
    pub(super) sessions: Vec<&'a ProcesslistSession>,
    /// Whether every listed session is known to block the statement.
    pub(super) is_certain: bool,
    /// ID of a blocking session that ran `LOCK TABLES` and then stayed idle.
    pub(super) idle_holder_id: Option<u64>,
}

/// Finds the sessions that block `waiter`. Sessions of `admin_user` belong to this release or an operator, and are
/// never reported as idle holders.
pub(super) fn find_lock_holders<'a>(
    waiter: &ProcesslistSession,
    all_sessions: &'a [ProcesslistSession],
    locks: &[MetadataLock],
    admin_user: &str,
) -> LockHolders<'a> {
    if waiter.state != METADATA_LOCK_WAIT_STATE {
        return LockHolders::default();
    }
    let locks_held_by = |id: u64| locks.iter().filter(move |lock| lock.session_id == id);
    let clients = || all_sessions.iter().filter(|s| !s.is_applier() && s.id != waiter.id);
    let holding = |predicate: &dyn Fn(&MetadataLock) -> bool| {
        clients().filter(|s| locks_held_by(s.id).any(predicate)).collect::<Vec<_>>()
    };
    let is_lock_tables = |lock: &MetadataLock| LOCK_TABLES_MODES.contains(&lock.mode.as_str());
    let same_table_holders =
        holding(&|lock| locks_held_by(waiter.id).any(|own| own.mode == ALTER_TABLE_MODE && own.table == lock.table));
    let (sessions, is_certain) = if same_table_holders.is_empty() {
        let found = holding(&|lock| {
            waiter.is_ddl() || is_lock_tables(lock) || WRITE_BLOCKING_MODES.contains(&lock.mode.as_str())
        });
        // A pending request for a strong lock also blocks writes, and any waiting non-DML statement could be one.
        let may_request_strong_lock =
            |s: &ProcesslistSession| !DML_KEYWORDS.iter().any(|word| s.leading_keywords(2).starts_with(word));
        let is_certain = found.len() == 1 && !clients().any(|s| s.is_waiting_for_lock() && may_request_strong_lock(s));
        // The release's own sessions are named only if they are known to hold the lock.
        (found.into_iter().filter(|s| is_certain || s.is_client(admin_user)).collect(), is_certain)
    } else {
        (same_table_holders, true)
    };
    let idle = |s: &ProcesslistSession| {
        s.command == "Sleep" && u64::try_from(s.elapsed_secs).is_ok_and(|s| s >= IDLE_LOCK_TIMEOUT.as_secs())
    };
    // A dump can lock in one session and read in others, so all of the user's sessions must be idle or waiting.
    let user_is_idle =
        |user: &str| user != admin_user && clients().all(|s| s.user != user || idle(s) || s.is_waiting());
    let idle_holder = sessions
        .iter()
        .find(|s| is_certain && idle(s) && user_is_idle(&s.user) && locks_held_by(s.id).any(is_lock_tables));
    LockHolders { idle_holder_id: idle_holder.map(|s| s.id), sessions, is_certain }
}

#[cfg(test)]
mod tests {
    use galera::table_test;

    use super::*;
    use crate::observer::write_stalls::tests::session;

    // Covers: T6
    #[test]
    fn holder_is_certain_when_sole_candidate_and_flagged_when_idle() {
        let lock = |session_id, mode: &str, t: &str| MetadataLock {
            session_id,
            mode: mode.into(),
            table: ("x".into(), t.into()),
        };
        let idle = |id, user| ProcesslistSession { elapsed_secs: 60, ..session(id, user, "Sleep", "", "") };
        let reads = |id, user| session(id, user, "Query", "Sending data", "SELECT a");
        let waits = |statement| session(8, "app", "Query", METADATA_LOCK_WAIT_STATE, statement);
        let (app, read) = (|| idle(7, "app"), |id, table| lock(id, "MDL_SHARED_READ_ONLY", table));
        let (one_lock, two_locks) = (|| vec![read(7, "t")], || vec![read(7, "t"), read(8, "u")]);
        let report = || vec![read(7, "t"), lock(8, "MDL_SHARED_READ", "u")];
        let altered = [two_locks(), vec![lock(2, ALTER_TABLE_MODE, "u")]].concat();
        let rows = [
            ("INSERT", vec![app()], one_lock(), (vec![7], true, Some(7)), "a single lock holder"),
            ("INSERT", vec![app()], vec![], (vec![], false, None), "no plugin"),
            (
                "INSERT",
                vec![app(), idle(8, "app")],
                two_locks(),
                (vec![7, 8], false, None),
                "the awaited table is unknown",
            ),
            ("ALTER", vec![app(), idle(8, "app")], altered, (vec![8], true, Some(8)), "the awaited table is known"),
            (
                "INSERT",
                vec![app(), reads(8, "bi")],
                report(),
                (vec![7], true, Some(7)),
                "a SELECT does not block row writes",
            ),
            ("DROP", vec![app(), reads(8, "bi")], report(), (vec![7, 8], false, None), "a SELECT can block a DDL"),
            (
                "INSERT",
                vec![app(), waits("LOCK TABLES")],
                one_lock(),
                (vec![7], false, None),
                "another strong lock is pending",
            ),
            (
                "INSERT",
                vec![app(), waits("-- x\nLOCK TABLES")],
                one_lock(),
                (vec![7], false, None),
                "an unrecognized statement may be requesting a lock",
            ),
            ("INSERT", vec![app(), waits("UPDATE t")], one_lock(), (vec![7], true, Some(7)), "another blocked writer"),
            ("INSERT", vec![reads(7, "app")], one_lock(), (vec![7], true, None), "a dump"),
            (
                "INSERT",
                vec![ProcesslistSession { elapsed_secs: 59, ..app() }],
                one_lock(),
                (vec![7], true, None),
                "idle for less than the timeout",
            ),
            ("INSERT", vec![app(), reads(8, "app")], one_lock(), (vec![7], true, None), "a dump in several sessions"),
            ("INSERT", vec![app()], vec![lock(7, "MDL_SHARED_NO_WRITE", "t")], (vec![7], true, None), "an export"),
            ("INSERT", vec![idle(7, "vcap")], one_lock(), (vec![7], true, None), "an operator"),
        ];
        table_test::check_all_rows(rows, |(statement, sessions, locks, expected, case)| {
            let found = find_lock_holders(
                &session(2, "system user", "Sleep", METADATA_LOCK_WAIT_STATE, statement),
                &sessions,
                &locks,
                "vcap",
            );
            let ids: Vec<u64> = found.sessions.iter().map(|s| s.id).collect();
            assert_eq!((ids, found.is_certain, found.idle_holder_id), expected, "{case}");
        });
    }
}
