//! Finds the holder of each lock that a session waits for.

use std::collections::{BTreeMap, BTreeSet};

use host::sql::LossyUtf8Column;
use host::sql::table_argument::{format_name, split_qualified_name};
use mysql::Conn;
use mysql::prelude::Queryable;

/// A session that waits for another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LockWait {
    pub waiter: u64,
    pub holder: u64,
    /// Describes the locked object.
    pub lock: String,
    /// Whether the lock is one of `GET_LOCK`, for which applications wait by design.
    pub is_advisory: bool,
}

#[derive(Debug)]
pub(crate) struct InnodbTransaction {
    pub session: u64,
    /// 0 for every transaction that has only read.
    pub id: u64,
    /// `ID:OBJECT`, if the transaction waits.
    pub requested_lock: Option<String>,
    pub rows_locked: u64,
}

/// A row of `INNODB_LOCKS`, which has the locks that are requested or that block a request.
#[derive(Debug)]
struct RowLock {
    id: String,
    is_on_row: bool,
    table: String,
}

#[derive(Debug)]
struct MetadataLock {
    session: u64,
    /// The kind, the database and the name.
    object: [String; 3],
    mode: String,
    is_granted: bool,
}

/// `INNODB_LOCK_WAITS` is not used, because it has a row for each pair of sessions that wait for the same row.
pub(crate) fn query_row_waits(
    connection: &mut Conn,
    transactions: &[InnodbTransaction],
) -> mysql::Result<Vec<LockWait>> {
    if transactions.iter().all(|it| it.requested_lock.is_none()) {
        return Ok(Vec::new());
    }
    let locks = connection.query_map(
        "SELECT lock_id, lock_type = 'RECORD', lock_table FROM information_schema.INNODB_LOCKS",
        |(id, is_on_row, LossyUtf8Column(table))| RowLock { id, is_on_row, table: format_innodb_name(&table) },
    )?;
    let users = connection.query_map(
        "SELECT THREAD_ID, CONCAT('`', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', REPLACE(TABLE_NAME, '`', '``'), '`') \
         FROM information_schema.METADATA_LOCK_INFO WHERE LOCK_TYPE = 'Table metadata lock'",
        |(session, LossyUtf8Column(table))| (session, format_innodb_name(&table)),
    )?;
    Ok(find_row_waits(transactions, &locks, &users.into_iter().collect()))
}

/// Converts `` `DB`.`TABLE` ``, which a comment with the partition can follow.
fn format_innodb_name(quoted: &str) -> String {
    let name = quoted.rsplit_once(" /* Partition").map_or(quoted, |(name, _)| name);
    let parts = split_qualified_name(name).unwrap_or_default();
    Vec::from_iter(parts.iter().map(|part| format_name(part))).join(".")
}

/// `table_users` has each session with each table that its transaction has used.
fn find_row_waits(
    transactions: &[InnodbTransaction],
    locks: &[RowLock],
    table_users: &BTreeSet<(u64, String)>,
) -> Vec<LockWait> {
    let mut holders: BTreeMap<&str, (&RowLock, BTreeSet<u64>)> = BTreeMap::new();
    for lock in locks {
        let Some((Ok(owner), object)) = lock.id.split_once(':').map(|(id, object)| (id.parse::<u64>(), object)) else {
            continue;
        };
        let may_hold = |it: &&InnodbTransaction| {
            // The readers share one ID, so only the table tells them apart.
            let is_reader_of_table = || it.rows_locked > 0 && table_users.contains(&(it.session, lock.table.clone()));
            it.id == owner && it.requested_lock.as_ref() != Some(&lock.id) && (owner != 0 || is_reader_of_table())
        };
        let (_, sessions) = holders.entry(object).or_insert((lock, BTreeSet::new()));
        sessions.extend(transactions.iter().filter(may_hold).map(|it| it.session));
    }
    let mut waits = Vec::new();
    for waiter in transactions {
        let object = waiter.requested_lock.as_deref().and_then(|id| Some(id.split_once(':')?.1));
        let Some((lock, sessions)) = object.and_then(|object| holders.get(object)) else { continue };
        let lock = format!("{} {}", if lock.is_on_row { "a row of" } else { "table" }, lock.table);
        // A reader that is only a candidate counts if the holder is not known.
        let is_reader = |session: &&u64| transactions.iter().any(|it| it.session == **session && it.id == 0);
        let are_all_readers = sessions.iter().all(|session| is_reader(&session));
        let blockers = sessions.iter().filter(|session| are_all_readers || !is_reader(session));
        let wait_for =
            |holder: &u64| LockWait { waiter: waiter.session, holder: *holder, lock: lock.clone(), is_advisory: false };
        waits.extend(blockers.filter(|holder| **holder != waiter.session).map(wait_for));
    }
    waits
}

/// Only `performance_schema` lists the requests, and only the plugin lists the locks of the administrator's sessions.
pub(crate) fn query_metadata_waits(connection: &mut Conn) -> mysql::Result<Vec<LockWait>> {
    let query = "SELECT THREAD_ID, SUBSTRING_INDEX(REPLACE(LOWER(LOCK_TYPE), 'stored ', ''), ' ', 1), TABLE_SCHEMA, \
        TABLE_NAME, SUBSTRING(LOCK_MODE, 5), TRUE FROM information_schema.METADATA_LOCK_INFO \
        UNION ALL SELECT PROCESSLIST_ID, SUBSTRING_INDEX(LOWER(OBJECT_TYPE), ' ', 1), OBJECT_SCHEMA, OBJECT_NAME, LOCK_TYPE, \
        FALSE FROM performance_schema.metadata_locks JOIN performance_schema.threads ON THREAD_ID = OWNER_THREAD_ID \
        WHERE LOCK_STATUS = 'PENDING' AND PROCESSLIST_ID IS NOT NULL";
    type Text = Option<LossyUtf8Column>;
    let locks = connection.query_map(
        query,
        |(session, kind, database, name, mode, is_granted): (_, Text, Text, Text, Text, _)| {
            let [kind, database, name, mode] = [kind, database, name, mode].map(|it| it.unwrap_or_default().0);
            // The two lists have the name of a user lock in different columns.
            let object = if kind == "user" { [kind, String::new(), database + &name] } else { [kind, database, name] };
            MetadataLock { session, object, mode, is_granted }
        },
    )?;
    Ok(find_metadata_waits(&locks))
}

fn find_metadata_waits(locks: &[MetadataLock]) -> Vec<LockWait> {
    let mut by_object: BTreeMap<&[String; 3], Vec<&MetadataLock>> = BTreeMap::new();
    locks.iter().for_each(|lock| by_object.entry(&lock.object).or_default().push(lock));
    let mut waits = Vec::new();
    for ([kind, database, name], locks) in by_object {
        let names = Vec::from_iter([database, name].into_iter().filter(|it| !it.is_empty()).map(|it| format_name(it)));
        let lock = match kind.as_str() {
            "backup" => "the global read lock".to_owned(),
            // The name is a value of the application's.
            "user" => "a user lock".to_owned(),
            _ => format!("{kind} {}", names.join(".")),
        };
        for request in locks.iter().filter(|it| !it.is_granted) {
            let conflicting = |is_granted: bool| -> BTreeSet<u64> {
                let others = locks.iter().filter(|it| it.is_granted == is_granted && it.session != request.session);
                others.filter(|it| conflicts(&request.mode, &it.mode)).map(|it| it.session).collect()
            };
            // Without a conflicting lock, the request waits in the queue, behind one for a stronger lock.
            let holders = Some(conflicting(true)).filter(|it| !it.is_empty()).unwrap_or_else(|| conflicting(false));
            let (waiter, is_advisory) = (request.session, kind == "user");
            waits.extend(holders.into_iter().map(|holder| LockWait {
                waiter,
                holder,
                lock: lock.clone(),
                is_advisory,
            }));
        }
    }
    waits
}

/// The compatibility of metadata locks (`sql/mdl.cc`). Of the backup locks, only those that stop writes count as strong.
fn conflicts(a: &str, b: &str) -> bool {
    let blocks = |strong: &str, other: &str| match strong {
        "EXCLUSIVE" => true,
        "SHARED_NO_READ_WRITE" => !matches!(other, "SHARED" | "SHARED_HIGH_PRIO"),
        "SHARED_NO_WRITE" => matches!(other, "SHARED_WRITE" | "SHARED_UPGRADABLE" | "SHARED_NO_WRITE"),
        "SHARED_READ_ONLY" => other == "SHARED_WRITE",
        "SHARED_UPGRADABLE" => other == "SHARED_UPGRADABLE",
        _ => strong.starts_with("BACKUP_FTWRL") || strong.starts_with("BACKUP_WAIT"),
    };
    blocks(a, b) || blocks(b, a)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(waits: &[LockWait]) -> Vec<(u64, u64)> {
        waits.iter().map(|wait| (wait.waiter, wait.holder)).collect()
    }

    #[test]
    fn waiters_for_one_row_wait_for_its_holder_and_not_for_each_other() {
        let transaction = |session, id, requested: Option<&str>| InnodbTransaction {
            session,
            id,
            requested_lock: requested.map(Into::into),
            rows_locked: 1,
        };
        let lock = |id: &str| RowLock { id: id.into(), is_on_row: true, table: "shop.orders".into() };
        let transactions = [
            transaction(1, 10, None),
            transaction(2, 20, Some("20:5:3:2")),
            transaction(3, 0, Some("0:5:3:2")),
            transaction(4, 0, None),
            transaction(5, 0, None),
            transaction(6, 60, Some("60:5:3:9")),
        ];
        let locks = ["10:5:3:2", "20:5:3:2", "0:5:3:2", "0:5:3:9", "60:5:3:9"].map(lock);
        let users = [(4, "shop.orders".into()), (5, "shop.items".into())].into();
        assert_eq!(pairs(&find_row_waits(&transactions, &locks, &users)), [(2, 1), (3, 1), (6, 4)]);
    }

    #[test]
    fn reader_waits_behind_the_request_for_a_table_lock() {
        let lock = |session, mode: &str, is_granted| MetadataLock {
            session,
            object: ["table", "shop", "orders"].map(Into::into),
            mode: mode.into(),
            is_granted,
        };
        let locks =
            [lock(1, "SHARED_WRITE", true), lock(2, "SHARED_NO_READ_WRITE", false), lock(3, "SHARED_READ", false)];
        assert_eq!(pairs(&find_metadata_waits(&locks)), [(2, 1), (3, 2)]);
    }
}
