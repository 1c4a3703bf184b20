//! Selects the archived transactions that concern one table. DDL is not parsed, so the filter lists too much rather
//! than too little.

use galera::statement_text::strip_prefixes;

use crate::binlog::archived_transaction::ArchivedTransaction;
use crate::binlog::query_event::QueryEvent;
use crate::binlog::row_changes::ChangeKind;
use host::sql::table_argument::{TableArgument, comparable_name};

/// The reason why a transaction may have changed a table, from the least to the most certain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableMatch {
    /// A part of the transaction could not be read.
    Unreadable,
    DropsDatabase,
    /// The transaction updates or deletes rows, and has opened the table for writing. Cascades log no rows.
    MayCascade,
    /// The transaction changes rows of the table, or has a statement with its name.
    Named,
}

pub struct TableFilter {
    /// The databases and tables that the operator's argument can mean, as comparable names.
    readings: Vec<(Option<String>, String)>,
    ignores_case: bool,
}

impl TableFilter {
    pub fn new(argument: &TableArgument, ignores_case: bool) -> TableFilter {
        let comparable = |name: String| comparable_name(&name, ignores_case);
        let readings = argument.readings().map(|(database, table)| (database.map(comparable), comparable(table)));
        TableFilter { readings: readings.collect(), ignores_case }
    }

    pub fn matches_table(&self, database: &str, table: &str) -> bool {
        let [database, table] = [database, table].map(|name| comparable_name(name, self.ignores_case));
        self.readings.iter().any(|wanted| wanted.1 == table && wanted.0.as_ref().is_none_or(|name| *name == database))
    }

    /// Returns `None` only if the transaction cannot have changed the table.
    pub fn match_transaction(&self, transaction: &ArchivedTransaction) -> Option<TableMatch> {
        let ArchivedTransaction { changes, opened_tables, queries, .. } = transaction;
        let changes_rows = changes.iter().any(|change| self.matches_table(&change.database, &change.table));
        let may_cascade = changes.iter().any(|change| change.kind != ChangeKind::Insert)
            && opened_tables.iter().any(|(database, table)| self.matches_table(database, table));
        let reasons = [
            changes_rows.then_some(TableMatch::Named),
            may_cascade.then_some(TableMatch::MayCascade),
            (!transaction.is_fully_read()).then_some(TableMatch::Unreadable),
        ];
        reasons.into_iter().chain(queries.iter().map(|query| self.match_statement(query))).max().flatten()
    }

    fn match_statement(&self, query: &QueryEvent) -> Option<TableMatch> {
        let statement = strip_prefixes(&query.text);
        let text = comparable_name(part_with_changed_tables(statement), self.ignores_case);
        let default_database = comparable_name(&query.default_database, self.ignores_case);
        let has_other_character_set = text.contains(char::REPLACEMENT_CHARACTER);
        let names = |name: &str| contains_name(&text, name);
        let may_name = |name: &str| names(name) || (has_other_character_set && !name.is_ascii());
        let drops_a_database = drops_a_database(statement);
        let match_reading = |(database, table): &(Option<String>, String)| {
            if !database.as_ref().is_none_or(|name| *name == default_database || may_name(name)) {
                None
            } else if drops_a_database {
                // `shop.orders` can also be a table's whole name, but not so likely that every database counts.
                (database.is_some() || self.readings.len() == 1).then_some(TableMatch::DropsDatabase)
            } else if names(table) {
                Some(TableMatch::Named)
            } else {
                may_name(table).then_some(TableMatch::Unreadable)
            }
        };
        self.readings.iter().filter_map(match_reading).max()
    }
}

/// Removes the definitions from a `CREATE` statement, which names its table before them. Other statements can name
/// one anywhere, as in `ALTER TABLE ... RENAME TO`.
fn part_with_changed_tables(statement: &str) -> &str {
    let Some((start, _)) = statement.split_once('(') else { return statement };
    let is_in_name = ['`', '"'].iter().any(|quote| start.matches(*quote).count() % 2 == 1);
    let may_be_in_comment = ["/*", "--", "#"].iter().any(|opening| start.contains(opening));
    let is_create = strip_keywords(start, &["CREATE"]).is_some();
    if is_create && !is_in_name && !may_be_in_comment { start } else { statement }
}

fn drops_a_database(statement: &str) -> bool {
    let object =
        strip_keywords(statement, &["DROP"]).or_else(|| strip_keywords(statement, &["CREATE", "OR", "REPLACE"]));
    object.is_some_and(|object| ["DATABASE", "SCHEMA"].iter().any(|word| strip_keywords(object, &[word]).is_some()))
}

/// Removes `keywords` and the comments between them; `None` if `text` starts differently.
fn strip_keywords<'a>(text: &'a str, keywords: &[&str]) -> Option<&'a str> {
    keywords.iter().try_fold(text, |text, keyword| {
        let (word, rest) = text.split_at_checked(keyword.len())?;
        word.eq_ignore_ascii_case(keyword).then(|| strip_prefixes(rest))
    })
}

/// Returns whether `text` has `name` as a word, in any way of quoting it.
fn contains_name(text: &str, name: &str) -> bool {
    let is_word_character = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
    [name.replace('`', "``"), name.replace('"', "\"\"")].iter().any(|word| {
        text.match_indices(word).any(|(start, _)| {
            let before = text.get(..start).unwrap_or_default();
            let after = text.get(start + word.len()..).unwrap_or_default();
            !before.ends_with(is_word_character) && !after.starts_with(is_word_character)
        })
    })
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::TableMatch::*;
    use super::*;
    use crate::binlog::archived_transaction::tests::{change, ddl};

    fn find(name: &str, ignores_case: bool, transaction: &ArchivedTransaction) -> Option<TableMatch> {
        TableFilter::new(&name.parse().unwrap(), ignores_case).match_transaction(transaction)
    }

    #[test]
    fn no_transaction_that_may_change_the_table_is_left_out() {
        let rows_of =
            |kind, database, table| ArchivedTransaction { changes: vec![change(kind, database, table)], ..ddl("", "") };
        let delete = |database, table| rows_of(ChangeKind::Delete, database, table);
        let with_child = |kind| ArchivedTransaction {
            opened_tables: vec![("shop".into(), "orders".into())],
            ..rows_of(kind, "shop", "customers")
        };
        let long_list = format!("DROP TABLE {}`orders`", "`other`,".repeat(1000));
        let (named, nothing) = ([Some(Named); 2], [None; 2]);
        let rows = [
            (delete("shop", "orders"), named),
            (delete("wiki", "orders"), [Some(Named), None]),
            (delete("shop", "orders_old"), nothing),
            (delete("shop", "Orders"), nothing),
            (with_child(ChangeKind::Delete), [Some(MayCascade); 2]),
            (with_child(ChangeKind::Insert), nothing),
            (ArchivedTransaction { has_unreadable_event: true, ..ddl("", "") }, [Some(Unreadable); 2]),
            (ddl("shop", &long_list), named),
            (ddl("shop", "TRUNCATE \"orders\""), named),
            (ddl("shop", "ALTER TABLE t ADD c CHAR(1) DEFAULT 'a', RENAME TO orders"), named),
            (ddl("shop", "CREATE OR REPLACE /* :( */ TABLE orders (i INT)"), named),
            (ddl("shop", "CREATE TABLE items (i INT REFERENCES orders (id))"), nothing),
            (ddl("shop", "TRUNCATE old_orders"), nothing),
            (ddl("scratch", "DROP TABLE `orders`"), [Some(Named), None]),
            (ddl("scratch", "DROP TABLE `shop`.`orders`"), named),
            (ddl("shop", "/*!40000 drop /* all */ database shop*/"), [Some(DropsDatabase); 2]),
            (ddl("shop", "CREATE OR REPLACE SCHEMA shop"), [Some(DropsDatabase); 2]),
            (ddl("wiki", "DROP DATABASE wiki"), [Some(DropsDatabase), None]),
        ];
        check_all_rows(rows, |(transaction, expected)| {
            assert_eq!(["orders", "shop.orders"].map(|name| find(name, false, &transaction)), expected);
        });
    }

    #[test]
    fn names_match_in_any_spelling() {
        let rows = [
            ("`my.db`.crème", false, "TRUNCATE `my.db`.crème", Some(Named)),
            ("my.db.crème", false, "TRUNCATE `my.db`.crème", Some(Named)),
            ("shop.crème", false, "TRUNCATE cr\u{fffd}me", Some(Unreadable)),
            ("`a``b`", false, "TRUNCATE `a``b`", Some(Named)),
            (r"two\nlines", false, "TRUNCATE `two\nlines`", Some(Named)),
            ("Shop.Orders", true, "TRUNCATE ORDERS", Some(Named)),
            ("shop.Orders", false, "TRUNCATE orders", None),
        ];
        check_all_rows(rows, |(name, ignores_case, statement, expected)| {
            assert_eq!(find(name, ignores_case, &ddl("shop", statement)), expected, "{name}");
        });
    }
}
