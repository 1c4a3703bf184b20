//! Counts the connections of each user against its limit.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use galera::processlist::SYSTEM_USER;
use host::sql::LossyUtf8Column;
use mysql::Conn;
use mysql::prelude::Queryable;
use serde::{Deserialize, Serialize};

use crate::activity::Activity;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Connections {
    pub count: usize,
    /// `max_connections`.
    pub limit: u64,
    /// From the user with the most connections.
    pub accounts: Vec<AccountConnections>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AccountConnections {
    pub user: String,
    pub count: usize,
    /// Those that are running a statement.
    pub active: usize,
    /// `None` if only `max_connections` limits the user.
    pub limit: Option<u64>,
}

impl Connections {
    pub(crate) fn query(connection: &mut Conn, activity: &Activity, max_accounts: usize) -> mysql::Result<Connections> {
        let (limit, default_limit): (u64, i64) = connection
            .query_first("SELECT @@global.max_connections, @@global.max_user_connections")?
            .unwrap_or_default();
        // An account statement that waits for its turn can hold this table. The other figures matter more then.
        let own_limits = connection.query_map(
            "SELECT User, MAX(CAST(JSON_VALUE(Priv, '$.max_user_connections') AS SIGNED)) AS most \
             FROM mysql.global_priv GROUP BY User HAVING most > 0",
            |(LossyUtf8Column(user), limit): (_, i64)| (user, limit),
        );
        let own_limits: BTreeMap<String, i64> = own_limits.into_iter().flatten().collect();
        let mut by_user: BTreeMap<&String, (usize, usize)> = BTreeMap::new();
        for session in activity.sessions.values().filter(|it| ![SYSTEM_USER, "event_scheduler"].contains(&&*it.user)) {
            let (count, active) = by_user.entry(&session.user).or_default();
            *count += 1;
            *active += usize::from(session.command != "Sleep");
        }
        let to_account = |(user, (count, active)): (&String, (usize, usize))| {
            let limit = u64::try_from(*own_limits.get(user).unwrap_or(&default_limit)).ok().filter(|limit| *limit > 0);
            AccountConnections { user: user.clone(), count, active, limit }
        };
        let mut accounts: Vec<_> = by_user.into_iter().map(to_account).collect();
        let count = accounts.iter().map(|account| account.count).sum();
        accounts.sort_by_key(|account| Reverse(account.count));
        accounts.truncate(max_accounts);
        Ok(Connections { count, limit, accounts })
    }
}
