//! Who holds the lock that a statement waits for? The plugin `metadata_lock_info` lists the locks that are held, not
//! those that are asked for. So it is sure only where no other answer is left.

use super::{Session, TABLE_LOCK};
use crate::cluster::forgotten_lock::BOUND;

/// What `LOCK TABLES` takes, to read and to write.
const LOCK_TABLES: [&str; 2] = ["MDL_SHARED_READ_ONLY", "MDL_SHARED_NO_READ_WRITE"];
/// What else keeps rows from being written: `FLUSH TABLES ... FOR EXPORT` while files are copied, or a DDL.
const NO_WRITES: [&str; 2] = ["MDL_SHARED_NO_WRITE", "MDL_EXCLUSIVE"];
/// What an `ALTER TABLE` holds while it waits to have the table alone.
const ALTERS: &str = "MDL_SHARED_UPGRADABLE";

/// The statements that ask for no lock which keeps others from writing.
const WEAK: [&str; 5] = ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE"];

/// A lock that a session holds on a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lock {
    /// The session's number.
    pub session: u64,
    /// The server's word for its kind.
    pub mode: String,
    /// Schema and table.
    pub table: (String, String),
}

/// The sessions whose locks may be in the way.
#[derive(Debug, Default)]
pub(super) struct Holders<'a> {
    pub(super) sessions: Vec<&'a Session>,
    /// Each of them is.
    pub(super) sure: bool,
    /// One of them that has locked tables, and left it at that.
    pub(super) forgotten: Option<u64>,
}

/// Those in the way of `waiter`. Sessions of `admin` are ours or an operator's, and never count as forgotten.
pub(super) fn of<'a>(waiter: &Session, all: &'a [Session], locks: &[Lock], admin: &str) -> Holders<'a> {
    if waiter.state != TABLE_LOCK {
        return Holders::default();
    }
    let held = |id: u64| locks.iter().filter(move |lock| lock.session == id);
    let clients = || all.iter().filter(|s| !s.applies() && s.id != waiter.id);
    let holding = |such: &dyn Fn(&Lock) -> bool| clients().filter(|s| held(s.id).any(such)).collect::<Vec<_>>();
    let locks_tables = |lock: &Lock| LOCK_TABLES.contains(&lock.mode.as_str());
    let sharing = holding(&|lock| held(waiter.id).any(|own| own.mode == ALTERS && own.table == lock.table));
    let (sessions, sure) = if sharing.is_empty() {
        let found = holding(&|lock| waiter.is_ddl() || locks_tables(lock) || NO_WRITES.contains(&lock.mode.as_str()));
        // A strong lock that is only asked for holds writes up too. Any statement may be that, which is not known.
        let strong = |s: &Session| !WEAK.iter().any(|word| s.words(2).starts_with(word));
        let sure = found.len() == 1 && !clients().any(|s| s.waits_for_a_lock() && strong(s));
        (found, sure)
    } else {
        (sharing, true)
    };
    let idle = |s: &Session| s.command == "Sleep" && u64::try_from(s.seconds).is_ok_and(|s| s >= BOUND.as_secs());
    // A dump may lock in one session, and read in others.
    let rests = |user: &str| user != admin && clients().all(|s| s.user != user || idle(s) || s.waits());
    let forgotten = sessions.iter().find(|s| sure && idle(s) && rests(&s.user) && held(s.id).any(locks_tables));
    Holders { forgotten: forgotten.map(|s| s.id), sessions, sure }
}

#[cfg(test)]
mod tests {
    use super::super::tests::session;
    use super::*;

    #[test]
    fn t6_a_holder_is_sure_where_no_other_is_left_and_forgotten_where_it_does_nothing() {
        let lock = |session, mode: &str, t: &str| Lock { session, mode: mode.into(), table: ("x".into(), t.into()) };
        let idle = |id, user| Session { seconds: 60, ..session(id, user, "Sleep", "", "") };
        let reads = |id, user| session(id, user, "Query", "Sending data", "SELECT a");
        let waits = |statement| session(8, "app", "Query", TABLE_LOCK, statement);
        let (app, read) = (|| idle(7, "app"), |id, table| lock(id, "MDL_SHARED_READ_ONLY", table));
        let (one, two) = (|| vec![read(7, "t")], || vec![read(7, "t"), read(8, "u")]);
        let report = || vec![read(7, "t"), lock(8, "MDL_SHARED_READ", "u")];
        let altered = [two(), vec![lock(2, ALTERS, "u")]].concat();
        let rows = [
            ("INSERT", vec![app()], one(), (vec![7], true, Some(7)), "the only one"),
            ("INSERT", vec![app()], vec![], (vec![], false, None), "no plugin"),
            ("INSERT", vec![app(), idle(8, "app")], two(), (vec![7, 8], false, None), "which table is not known"),
            ("ALTER", vec![app(), idle(8, "app")], altered, (vec![8], true, Some(8)), "it is known"),
            ("INSERT", vec![app(), reads(8, "bi")], report(), (vec![7], true, Some(7)), "a report stops no row"),
            ("DROP", vec![app(), reads(8, "bi")], report(), (vec![7, 8], false, None), "it may stop a DDL"),
            ("INSERT", vec![app(), waits("LOCK TABLES")], one(), (vec![7], false, None), "another lock is asked for"),
            ("INSERT", vec![app(), waits("-- x\nLOCK TABLES")], one(), (vec![7], false, None), "or may be"),
            ("INSERT", vec![app(), waits("UPDATE t")], one(), (vec![7], true, Some(7)), "another victim"),
            ("INSERT", vec![reads(7, "app")], one(), (vec![7], true, None), "a dump"),
            ("INSERT", vec![Session { seconds: 59, ..app() }], one(), (vec![7], true, None), "a pause"),
            ("INSERT", vec![app(), reads(8, "app")], one(), (vec![7], true, None), "a dump in several sessions"),
            ("INSERT", vec![app()], vec![lock(7, "MDL_SHARED_NO_WRITE", "t")], (vec![7], true, None), "an export"),
            ("INSERT", vec![idle(7, "vcap")], one(), (vec![7], true, None), "an operator"),
        ];
        crate::rows::every(rows, |(statement, sessions, locks, expected, why)| {
            let found = of(&session(2, "system user", "Sleep", TABLE_LOCK, statement), &sessions, &locks, "vcap");
            let ids: Vec<u64> = found.sessions.iter().map(|s| s.id).collect();
            assert_eq!((ids, found.sure, found.forgotten), expected, "{why}");
        });
    }
}
