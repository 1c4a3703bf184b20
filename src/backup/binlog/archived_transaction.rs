//! Transactions in the binlog archive, as an operator sees them: with an ID and a description of their changes.

use std::io::Read;

use anyhow::{Result, ensure};
use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, Gtid, TransactionId};

use crate::binlog::reader::BinlogReader;
use crate::binlog::row_changes::{RowChangeCounter, TableChange};
use crate::binlog::{BinlogEventRole, TransactionCounter};
use crate::rules::binlog_chain::BinlogSegment;

/// A transaction or DDL statement read from an archived binlog segment. Never holds column values.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
#[displaydoc("transaction {id} at {time} UTC (GTID {gtid})")]
pub struct ArchivedTransaction {
    pub id: TransactionId,
    pub gtid: Gtid,
    /// Start time of the last statement, with one-second resolution.
    pub time: Timestamp,
    /// The start of a DDL statement; empty if there is none.
    pub statement: String,
    /// Whether the DDL statement continues after `statement`.
    pub is_truncated: bool,
    /// The database that `USE` had selected for a DDL statement; empty if there was none.
    pub default_database: String,
    pub changes: Vec<TableChange>,
}

impl ArchivedTransaction {
    /// Returns the ID of this commit; `None` if the binlog has no seqno for it.
    pub fn commit_id(&self) -> Option<BinlogCommitId> {
        (self.id.index == 0).then_some(BinlogCommitId { seqno: self.id.seqno, time: self.time })
    }

    /// Returns the DDL statement and the row changes. `CREATE TABLE ... AS SELECT` can have both.
    pub fn summary(&self) -> String {
        let statement = (!self.statement.is_empty()).then(|| self.statement_with_default_database());
        statement.into_iter().chain(self.changes.iter().map(TableChange::to_string)).collect::<Vec<_>>().join(", ")
    }

    fn statement_with_default_database(&self) -> String {
        // For a statement on a database, the binlog records that database instead of the default one.
        let object = self.statement.split_whitespace().nth(1).unwrap_or_default().to_uppercase();
        if self.default_database.is_empty() || ["DATABASE", "SCHEMA"].contains(&object.as_str()) {
            return self.statement.clone();
        }
        format!("{} (default database {})", self.statement, self.default_database)
    }

    /// Returns whether the transaction changes the table `name`, which is `TABLE` or `DATABASE.TABLE`.
    ///
    /// DDL is not parsed. A statement matches if it has the table's name as a word and may change the table's
    /// database, or if it drops that database.
    pub fn changes_table(&self, name: &str) -> bool {
        let (database, table) = name.split_once('.').map_or((None, name), |(database, table)| (Some(database), table));
        let changes_rows =
            |change: &TableChange| change.table == table && database.is_none_or(|name| name == change.database);
        let drops_a_database =
            ["DROP DATABASE", "DROP SCHEMA"].iter().any(|start| self.statement.to_uppercase().starts_with(start));
        self.changes.iter().any(changes_rows)
            || contains_word(&self.statement, table) && database.is_none_or(|name| self.may_change_database(name))
            || drops_a_database && database.is_none_or(|name| contains_word(&self.statement, name))
    }

    /// Returns false only if the DDL statement cannot change a table in `database`. Case is ignored, because of
    /// `lower_case_table_names`.
    fn may_change_database(&self, database: &str) -> bool {
        let statement = self.statement.to_lowercase();
        let database = database.to_lowercase();
        // `CREATE` names its table first. Other statements can go on to name more, as in `ALTER ... RENAME TO`.
        let may_name_more_tables = self.is_truncated && !statement.starts_with("create");
        may_name_more_tables || self.default_database.to_lowercase() == database || contains_word(&statement, &database)
    }
}

fn contains_word(text: &str, word: &str) -> bool {
    let is_word_character = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
    text.match_indices(word).any(|(start, _)| {
        let before = text.get(..start).unwrap_or_default();
        let after = text.get(start + word.len()..).unwrap_or_default();
        !before.ends_with(is_word_character) && !after.starts_with(is_word_character)
    })
}

/// Formats the transaction for a sentence: `transaction 12.1 at 2026-11-21 14:00:03 UTC (GTID 0-1-9)`.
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
    let mut last_commit = None;
    while let Some(event) =
        events.inspect_next_event(|header, body| rows.push_event(header.event_type, body, header.body_bytes))?
    {
        if let BinlogEventRole::TransactionEnd(transaction) = event {
            last_commit = transaction.commit_id();
            on_transaction(ArchivedTransaction {
                id: ids.next_id(&transaction),
                gtid: transaction.gtid,
                time: transaction.time,
                statement: transaction.summary,
                is_truncated: transaction.is_truncated,
                default_database: transaction.default_database,
                changes: std::mem::take(&mut rows).changes,
            })?;
        }
    }
    ensure!(last_commit == Some(segment.last), "the binlog segment's last commit does not match its file name");
    Ok(())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::binlog::row_changes::ChangeKind;

    fn ddl(statement: &str) -> ArchivedTransaction {
        ArchivedTransaction {
            id: TransactionId { seqno: 1, index: 1 },
            gtid: Gtid { domain_id: 0, server_id: 1, sequence: 1 },
            time: Timestamp(0),
            statement: statement.trim_end_matches("...").into(),
            is_truncated: statement.ends_with("..."),
            default_database: "shop".into(),
            changes: Vec::new(),
        }
    }

    #[test]
    fn summary_has_the_statement_and_the_row_changes() {
        let insert =
            TableChange { kind: ChangeKind::Insert, database: "shop".into(), table: "t".into(), rows: Some(3) };
        let transaction = ArchivedTransaction { changes: vec![insert], ..ddl("CREATE TABLE t...") };
        assert_eq!(transaction.summary(), "CREATE TABLE t (default database shop), INSERT shop.t (3 rows)");
        assert_eq!(ArchivedTransaction { statement: String::new(), ..transaction }.summary(), "INSERT shop.t (3 rows)");
    }

    #[test]
    fn table_filter_matches_row_changes_and_ddl() {
        let in_scratch = |statement| ArchivedTransaction { default_database: "scratch".into(), ..ddl(statement) };
        let delete = |database: &str, table: &str| ArchivedTransaction {
            changes: vec![TableChange {
                kind: ChangeKind::Delete,
                database: database.into(),
                table: table.into(),
                rows: None,
            }],
            ..ddl("")
        };
        let rows = [
            (delete("shop", "orders"), [true, true]),
            (delete("wiki", "orders"), [true, false]),
            (delete("shop", "orders_old"), [false, false]),
            (ddl("DROP TABLE `a`,`orders`"), [true, true]),
            (in_scratch("CREATE TABLE `orders`..."), [true, false]),
            (in_scratch("DROP TABLE `orders`"), [true, false]),
            (in_scratch("DROP TABLE `shop`.`orders`"), [true, true]),
            (in_scratch("RENAME TABLE orders TO SHOP.orders"), [true, true]),
            (in_scratch("ALTER TABLE orders ADD note CHAR..."), [true, true]),
            (ddl("TRUNCATE old_orders"), [false, false]),
            (ddl("drop database shop"), [true, true]),
            (ddl("DROP DATABASE wiki"), [true, false]),
        ];
        check_all_rows(rows, |(transaction, expected)| {
            assert_eq!(["orders", "shop.orders"].map(|name| transaction.changes_table(name)), expected);
        });
    }
}
