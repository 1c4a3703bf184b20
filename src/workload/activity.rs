//! One sample of a server's sessions, their transactions and their lock waits.

use std::collections::BTreeMap;

use galera::processlist::{ProcesslistSession, SYSTEM_USER};
use host::sql::show_sessions;
use mysql::Conn;
use mysql::prelude::Queryable;
use serde::{Deserialize, Serialize};

use crate::locks::{self, InnodbTransaction, LockWait};

/// An open InnoDB transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    pub seconds: u64,
    pub rows_locked: u64,
    pub rows_modified: u64,
}

#[derive(Debug)]
pub struct Activity {
    pub(crate) sessions: BTreeMap<u64, ProcesslistSession>,
    /// By the ID of their session.
    pub(crate) transactions: BTreeMap<u64, Transaction>,
    pub(crate) waits: Vec<LockWait>,
}

impl Activity {
    /// Reads the lists of locks only if a session waits.
    pub fn read(connection: &mut Conn) -> mysql::Result<Activity> {
        let sessions: BTreeMap<_, _> = show_sessions(connection)?.into_iter().map(|it| (it.id, it)).collect();
        let (mut transactions, mut innodb) = (BTreeMap::new(), Vec::new());
        let rows = connection.query(
            "SELECT trx_mysql_thread_id, trx_id, trx_requested_lock_id, trx_rows_locked, trx_rows_modified, \
             GREATEST(0, UNIX_TIMESTAMP() - UNIX_TIMESTAMP(CONVERT_TZ(trx_started, 'SYSTEM', @@time_zone))) DIV 1 \
             FROM information_schema.INNODB_TRX WHERE trx_mysql_thread_id <> 0",
        )?;
        for (session, id, requested_lock, rows_locked, rows_modified, seconds) in rows {
            transactions.insert(session, Transaction { seconds, rows_locked, rows_modified });
            innodb.push(InnodbTransaction { session, id, requested_lock, rows_locked });
        }
        let mut waits = locks::query_row_waits(connection, &innodb)?;
        if sessions.values().any(|it| it.is_waiting_for_lock() || it.state == "User lock") {
            waits.extend(locks::query_metadata_waits(connection)?);
        }
        Ok(Activity { sessions, transactions, waits })
    }

    /// Returns whether the session is more than one of the server's idle threads, or the release's polling.
    pub(crate) fn is_of_interest(&self, session: &ProcesslistSession, admin_user: &str) -> bool {
        let is_brief = session.seconds == 0 && self.transactions.get(&session.id).is_none_or(|it| it.seconds <= 1);
        if session.user == SYSTEM_USER {
            return session.is_ddl() || (self.transactions.get(&session.id).is_some_and(|it| it.seconds > 1));
        }
        !(is_brief && session.is_local_administrator(admin_user))
    }
}
