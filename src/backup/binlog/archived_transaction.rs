//! Transactions in the binlog archive, as an operator sees them: with an ID and a description of their changes.

use std::io::Read;

use anyhow::{Result, ensure};
use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, Gtid, TransactionId};

use crate::binlog::query_event::QueryEvent;
use crate::binlog::reader::BinlogReader;
use crate::binlog::row_changes::{RowChangeCounter, TableChange};
use crate::binlog::{BinlogEventRole, BinlogTransaction, TransactionCounter};
use crate::rules::binlog_chain::BinlogSegment;
use host::sql::table_argument::format_name;

/// A transaction or DDL statement read from an archived binlog segment.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
#[displaydoc("transaction {id} at {time} UTC (GTID {gtid})")]
pub struct ArchivedTransaction {
    pub id: TransactionId,
    pub gtid: Gtid,
    /// Start time of the last statement, with one-second resolution.
    pub time: Timestamp,
    /// The start of a DDL statement; empty if there is none.
    pub statement: String,
    /// The whole statements, for [`TableFilter`](super::table_filter::TableFilter).
    pub queries: Vec<QueryEvent>,
    pub changes: Vec<TableChange>,
    /// The database and name of each table that the transaction opened for writing, whether or not it logged rows.
    pub opened_tables: Vec<(String, String)>,
    /// Whether an event is of an unknown type, or has rows of an unknown table.
    pub has_unreadable_event: bool,
}

impl ArchivedTransaction {
    /// Creates a transaction without whole statements and row changes.
    pub fn new(id: TransactionId, transaction: BinlogTransaction) -> ArchivedTransaction {
        let BinlogTransaction { gtid, time, summary: statement, .. } = transaction;
        let (queries, changes, opened_tables) = Default::default();
        ArchivedTransaction { id, gtid, time, statement, queries, changes, opened_tables, has_unreadable_event: false }
    }

    /// Returns false if the transaction may do more than [`Self::summary`] and its statements show.
    pub fn is_fully_read(&self) -> bool {
        !self.has_unreadable_event && self.queries.iter().all(|query| query.is_complete)
    }

    /// Returns the ID of this commit; `None` if the binlog has no seqno for it.
    pub fn commit_id(&self) -> Option<BinlogCommitId> {
        (self.id.index == 0).then_some(BinlogCommitId { seqno: self.id.seqno, time: self.time })
    }

    /// Returns the DDL statement and the row changes. `CREATE TABLE ... AS SELECT` can have both. Never includes
    /// column values.
    pub fn summary(&self) -> String {
        let statement = (!self.statement.is_empty()).then(|| self.statement_with_default_database());
        let unreadable = (!self.is_fully_read()).then(|| "UNREADABLE events".to_owned());
        let changes = self.changes.iter().map(TableChange::to_string);
        statement.into_iter().chain(changes).chain(unreadable).collect::<Vec<_>>().join(", ")
    }

    fn statement_with_default_database(&self) -> String {
        // For a statement on a database, the binlog records that database instead of the default one.
        let object = self.statement.split_whitespace().nth(1).unwrap_or_default().to_uppercase();
        let database = self.queries.last().map_or("", |query| &query.default_database);
        if database.is_empty() || ["DATABASE", "SCHEMA"].contains(&object.as_str()) {
            return self.statement.clone();
        }
        format!("{} (default database {})", self.statement, format_name(database))
    }
}

/// Calls `on_transaction` for each transaction in `binlog`, which is the decrypted and decompressed content of
/// `segment`. Fails if the content does not end with the commit in the segment's name.
pub(crate) fn read_transactions(
    binlog: impl Read,
    segment: &BinlogSegment,
    mut on_transaction: impl FnMut(ArchivedTransaction) -> Result<()>,
) -> Result<()> {
    let mut events = BinlogReader::from_start(binlog)?;
    let mut ids = TransactionCounter::new(segment.after);
    let mut rows = RowChangeCounter::default();
    let (mut queries, mut last_commit) = (Vec::new(), None);
    while let Some(event) = events.inspect_next_event(|header, body| match QueryEvent::read(header, &mut *body)? {
        Some(query) => {
            queries.extend((!query.is_transaction_control()).then_some(query));
            Ok(())
        }
        None => rows.push_event(header.event_type, body, header.body_bytes),
    })? {
        if let BinlogEventRole::TransactionEnd(transaction) = event {
            last_commit = transaction.commit_id();
            let rows = std::mem::take(&mut rows);
            on_transaction(ArchivedTransaction {
                queries: std::mem::take(&mut queries),
                opened_tables: rows.opened_tables(),
                has_unreadable_event: rows.has_unreadable_event,
                changes: rows.changes,
                ..ArchivedTransaction::new(ids.next_id(&transaction), transaction)
            })?;
        }
    }
    ensure!(last_commit == Some(segment.last), "the binlog segment's last commit does not match its file name");
    Ok(())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::binlog::redacted_prefix;
    use crate::binlog::row_changes::ChangeKind;

    pub fn ddl(default_database: &str, text: &str) -> ArchivedTransaction {
        let start = BinlogTransaction::new(Gtid { domain_id: 0, server_id: 1, sequence: 1 }, Timestamp(0));
        ArchivedTransaction {
            statement: redacted_prefix(text),
            queries: vec![QueryEvent {
                default_database: default_database.into(),
                text: text.into(),
                is_complete: true,
            }],
            ..ArchivedTransaction::new(TransactionId { seqno: 1, index: 1 }, start)
        }
    }

    pub fn change(kind: ChangeKind, database: &str, table: &str) -> TableChange {
        TableChange { kind, database: database.into(), table: table.into(), rows: Some(3) }
    }

    #[test]
    fn summary_has_the_statement_the_row_changes_and_what_was_not_read() {
        let changes = vec![change(ChangeKind::Insert, "my.db", "t")];
        let transaction = ArchivedTransaction { changes, ..ddl("shop", "CREATE TABLE t (i INT)") };
        assert_eq!(transaction.summary(), "CREATE TABLE t (default database shop), INSERT `my.db`.t (3 rows)");
        let unreadable = ArchivedTransaction { statement: String::new(), queries: vec![<_>::default()], ..transaction };
        assert_eq!(unreadable.summary(), "INSERT `my.db`.t (3 rows), UNREADABLE events");
    }
}
