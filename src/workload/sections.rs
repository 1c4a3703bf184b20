//! Lays a workload out as tables of plain text, for the terminal and the dashboard.

use galera::timestamp::format_duration_ms;
use host::sql::table_argument::format_name;
use protocol::format::format_bytes;
use protocol::shell_commands::kill_command;
use terminal::escape_control_characters;

use crate::report::{AccountConnections, Blocker, Session, Waiter, Workload};
use crate::sizes::Size;
use crate::statement_kinds::{StatementKind, StatementKinds};

#[derive(Debug)]
pub struct Section {
    pub title: String,
    pub columns: &'static [&'static str],
    /// No cell has a control character.
    pub rows: Vec<Vec<String>>,
    /// A command that ends the problem which the table shows.
    pub command: Option<String>,
}

impl Section {
    fn new<const N: usize>(
        title: impl Into<String>,
        columns: &'static [&'static str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) -> Section {
        let rows = rows.into_iter().map(|row| row.iter().map(|cell| escape_control_characters(cell)).collect());
        Section { title: escape_control_characters(&title.into()), columns, rows: rows.collect(), command: None }
    }
}

impl Workload {
    pub fn sections(&self) -> Vec<Section> {
        let mut sections: Vec<Section> = self.blockers.iter().map(|it| blocker_section(&self.member, it)).collect();
        if sections.is_empty() {
            sections.push(Section::new("Lock waits", &[], []));
        }
        let (connections, size) = (&self.connections, |it: &Size| [size_name(it), format_bytes(it.bytes)]);
        sections.extend([
            Section::new(
                "Oldest transactions",
                &["Session", "User", "Client", "Age", "Locked", "Changed", "Statement"],
                self.transactions.iter().filter_map(transaction_row),
            ),
            Section::new(
                "Running statements",
                &["Session", "User", "Client", "Time", "State", "Statement"],
                self.statements.iter().map(|it| {
                    let [id, user, client] = identity(it);
                    [id, user, client, seconds(it.seconds), it.state.clone(), activity(it)]
                }),
            ),
            kinds_section(self.statement_kinds.as_ref()),
            Section::new(
                format!("Connections: {} of {}", connections.count, connections.limit),
                &["User", "Connections", "Active", "Limit"],
                connections.accounts.iter().map(account_row),
            ),
            Section::new("Largest databases", &["Database", "Size"], self.databases.iter().map(size)),
            Section::new("Largest tables", &["Table", "Size"], self.tables.iter().map(size)),
        ]);
        sections
    }
}

fn blocker_section(member: &str, blocker: &Blocker) -> Section {
    let (session, count) = (&blocker.session, blocker.waiter_count);
    let [id, user, client] = identity(session);
    let holder = [id, user, client, seconds(session.seconds), "holds the lock".into(), activity(session)];
    let waiter = |Waiter { session, lock }: &Waiter| {
        let [id, user, client] = identity(session);
        [id, user, client, seconds(session.seconds), format!("waits for {lock}"), activity(session)]
    };
    let others = if count == 1 { "1 session".into() } else { format!("{count} sessions") };
    let also = if blocker.is_waiting { ", and waits itself" } else { "" };
    let section = Section::new(
        format!("Lock waits: session {} from {} blocks {others}{also}", session.id, session.client),
        &["Session", "User", "Client", "Time", "Lock", "Statement"],
        [holder].into_iter().chain(blocker.waiters.iter().map(waiter)),
    );
    Section { command: (!blocker.is_waiting).then(|| kill_command(member, session.id)), ..section }
}

fn kinds_section(kinds: Option<&StatementKinds>) -> Section {
    let Some(StatementKinds { period_secs, kinds }) = kinds else {
        return Section::new("Costliest statements (performance_schema is off)", &[], []);
    };
    let row = |kind: &StatementKind| {
        [
            format_duration_ms(kind.total_micros / 1000),
            kind.count.to_string(),
            format!("{:.1} ms", kind.total_micros as f64 / 1000.0 / kind.count.max(1) as f64),
            (kind.rows_examined / kind.count.max(1)).to_string(),
            kind.database.clone().unwrap_or_else(|| "-".into()),
            kind.statement.clone().unwrap_or_else(|| "(all other kinds)".into()),
        ]
    };
    let title = format!("Costliest statements of the last {}", seconds(*period_secs));
    Section::new(title, &["Total", "Runs", "Mean", "Rows read", "Database", "Statement"], kinds.iter().map(row))
}

fn transaction_row(session: &Session) -> Option<[String; 7]> {
    let (transaction, [id, user, client]) = (session.transaction?, identity(session));
    let [locked, modified] = [transaction.rows_locked, transaction.rows_modified].map(|rows| rows.to_string());
    Some([id, user, client, seconds(transaction.seconds), locked, modified, activity(session)])
}

fn account_row(account: &AccountConnections) -> [String; 4] {
    let limit = account.limit.map_or("-".into(), |limit| limit.to_string());
    [account.user.clone(), account.count.to_string(), account.active.to_string(), limit]
}

fn identity(session: &Session) -> [String; 3] {
    [session.id.to_string(), session.user.clone(), session.client.clone()]
}

fn activity(session: &Session) -> String {
    session.statement.clone().unwrap_or_else(|| format!("({})", session.state))
}

fn size_name(size: &Size) -> String {
    Vec::from_iter([&size.database].into_iter().chain(&size.table).map(|name| format_name(name))).join(".")
}

fn seconds(seconds: u64) -> String {
    if seconds == 0 { "0 s".into() } else { format_duration_ms(seconds.saturating_mul(1000)) }
}
