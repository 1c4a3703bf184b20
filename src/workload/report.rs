//! The workload of one server.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use anyhow::{Context, Result};
use galera::processlist::ProcesslistSession;
use galera::statement_text::mask_values;
use host::config::MemberConfig;
use host::sql::to_readable_error;
use serde::{Deserialize, Serialize};

pub use crate::accounts::{AccountConnections, Connections};
use crate::activity::{Activity, Transaction};
use crate::blockers::{self, find_blockers};
use crate::sizes::{self, Size};
use crate::statement_kinds::{self, StatementKinds};

/// The most entries that a request can ask for. It keeps the report below the size limit of a response.
pub const MAX_LIMIT: u16 = 500;
/// Limit on the blockers, and on the waiters of each.
const MAX_BLOCKING_ENTRIES: usize = 20;
const MAX_STATEMENT_CHARS: usize = 1024;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct WorkloadRequest {
    /// Whether statements keep their values.
    pub with_values: bool,
    /// The most entries in each list.
    pub limit: u16,
}

/// The client of each connection that comes from a proxy, and that proxy's name, by the address that the server sees.
pub type ProxiedClients = BTreeMap<String, (String, String)>;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Workload {
    pub member: String,
    pub is_writer: bool,
    /// In RFC 3339 format.
    pub sampled_at: String,
    /// Those that wait for no other session come first.
    pub blockers: Vec<Blocker>,
    /// The sessions with the oldest transactions.
    pub transactions: Vec<Session>,
    /// The sessions whose statements have run longest.
    pub statements: Vec<Session>,
    /// `None` if `performance_schema` is off.
    pub statement_kinds: Option<StatementKinds>,
    pub connections: Connections,
    pub databases: Vec<Size>,
    pub tables: Vec<Size>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Session {
    pub id: u64,
    pub user: String,
    /// The client's address and port, or `localhost` for the socket.
    pub client: String,
    /// The proxy through which the client is connected.
    pub proxy: Option<String>,
    pub database: Option<String>,
    /// What the session is doing, or `idle`.
    pub state: String,
    /// Time for which it has run its statement, or has been idle.
    pub seconds: u64,
    pub statement: Option<String>,
    pub transaction: Option<Transaction>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Blocker {
    pub session: Session,
    /// Whether the session waits for another one itself.
    pub is_waiting: bool,
    /// Includes the sessions that wait for one of its waiters.
    pub waiter_count: usize,
    /// The sessions that wait for this one directly, from the longest wait.
    pub waiters: Vec<Waiter>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Waiter {
    pub session: Session,
    /// What the session waits for, such as `a row of shop.orders`.
    pub lock: String,
}

/// Collects the workload of the local server. `find_clients` is called after the sessions are listed, so that it knows them.
pub fn collect_workload(
    config: &MemberConfig,
    request: WorkloadRequest,
    is_writer: bool,
    find_clients: impl FnOnce() -> ProxiedClients,
) -> Result<Workload> {
    let (server, limit) = (&config.mariadb, usize::from(request.limit.min(MAX_LIMIT)));
    let mut connection = crate::connect(server)?;
    let activity = Activity::read(&mut connection).map_err(to_readable_error).context("could not list the sessions")?;
    let view = SessionView { activity: &activity, clients: find_clients(), with_values: request.with_values };
    let top = |mut sessions: Vec<&ProcesslistSession>, age: &dyn Fn(&ProcesslistSession) -> u64| {
        sessions.sort_by_key(|session| (Reverse(age(session)), session.id));
        sessions.into_iter().take(limit).map(|session| view.describe(session)).collect()
    };
    let transaction_age = |session: &ProcesslistSession| activity.transactions.get(&session.id).map(|it| it.seconds);
    let sessions = || activity.sessions.values().filter(|session| activity.is_of_interest(session, &server.admin_user));
    let blocking_limit = limit.min(MAX_BLOCKING_ENTRIES);
    let blockers = find_blockers(&activity.waits).into_iter().take(blocking_limit);
    let (databases, tables) = sizes::measure(&mut connection, &server.data_dir, limit, limit)?;
    Ok(Workload {
        member: config.instance.clone(),
        is_writer,
        sampled_at: host::clock::now().to_rfc3339(),
        blockers: blockers.filter_map(|blocker| view.describe_blocker(&blocker, blocking_limit)).collect(),
        transactions: top(sessions().filter(|it| transaction_age(it).is_some()).collect(), &|it| {
            transaction_age(it).unwrap_or_default()
        }),
        statements: top(sessions().filter(|it| !it.statement_prefix.is_empty()).collect(), &|it| it.seconds),
        statement_kinds: statement_kinds::query(&mut connection, limit).map_err(to_readable_error)?,
        connections: Connections::query(&mut connection, &activity, limit).map_err(to_readable_error)?,
        databases,
        tables,
    })
}

struct SessionView<'a> {
    activity: &'a Activity,
    clients: ProxiedClients,
    with_values: bool,
}

impl SessionView<'_> {
    fn describe(&self, session: &ProcesslistSession) -> Session {
        let (client, proxy) = self.clients.get(&session.host).cloned().unzip();
        let text = &session.statement_prefix;
        let text = if self.with_values { text.clone() } else { mask_values(text) };
        Session {
            id: session.id,
            user: session.user.clone(),
            client: client.unwrap_or_else(|| session.host.clone()),
            proxy,
            database: session.database.clone(),
            state: match (session.command.as_str(), session.state.as_str()) {
                ("Sleep", _) => "idle".into(),
                (command @ "Killed", _) | (command, "") => command.into(),
                (_, state) => state.into(),
            },
            seconds: session.seconds,
            statement: (!text.is_empty()).then(|| text.chars().take(MAX_STATEMENT_CHARS).collect()),
            transaction: self.activity.transactions.get(&session.id).copied(),
        }
    }

    fn describe_blocker(&self, blocker: &blockers::Blocker, limit: usize) -> Option<Blocker> {
        let session = |id| self.activity.sessions.get(&id);
        let mut waits: Vec<_> =
            blocker.waits.iter().filter_map(|wait| Some((session(wait.waiter)?, &wait.lock))).collect();
        waits.sort_by_key(|(waiter, _)| (Reverse(waiter.seconds), waiter.id));
        let waiters = waits.into_iter().take(limit);
        Some(Blocker {
            session: self.describe(session(blocker.id)?),
            is_waiting: blocker.is_waiting,
            waiter_count: blocker.waiter_count,
            waiters: waiters.map(|(it, lock)| Waiter { session: self.describe(it), lock: lock.clone() }).collect(),
        })
    }
}
