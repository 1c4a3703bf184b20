//! Compares many small tables with one request. A table that is larger, or that may differ, is left to `compare`.

use std::collections::VecDeque;

use super::TableName;
use super::api::{ListedTable, Read};
use super::confirmation::all_equal;
use super::pacing::limit_chunk_rows;
use super::session::CheckSession;

/// A table with more rows is not small.
pub(super) const MAX_ROWS: u64 = 1000;
const TABLES_PER_REQUEST: usize = 100;

/// The results for the next tables of the check: the number of rows if all members have the same.
#[derive(Default)]
pub(super) struct SmallTables(VecDeque<Option<u64>>);

impl SmallTables {
    /// Returns the number of rows of the first of `remaining`, if it is small and identical on all members. Call it once
    /// for each table, in their order.
    pub fn next_identical(
        &mut self,
        session: &mut CheckSession,
        remaining: &[ListedTable],
        is_eligible: impl Fn(&ListedTable) -> bool,
    ) -> Option<u64> {
        if self.0.is_empty() {
            let small = remaining.iter().take_while(|table| table.estimated_rows <= MAX_ROWS && is_eligible(table));
            let tables: Vec<TableName> = small.take(TABLES_PER_REQUEST).map(|table| table.name.clone()).collect();
            if !tables.is_empty() {
                self.0 = compare(session, tables);
            }
        }
        self.0.pop_front().flatten()
    }
}

/// Returns results for the first tables. The comparison of a single table reports any error.
fn compare(session: &mut CheckSession, tables: Vec<TableName>) -> VecDeque<Option<u64>> {
    let max_rows = limit_chunk_rows(u64::MAX, session.rows_per_second);
    let Ok(responses) = session.participants.read_all(&Read::SmallTables { tables, max_rows }) else {
        return VecDeque::new();
    };
    let of_all_members = |at| responses.iter().map(|it| it.small_tables.get(at)).collect::<Option<Vec<_>>>();
    let results: VecDeque<_> = (0..)
        .map_while(of_all_members)
        .map(|read| Some(read.first().copied().filter(|_| all_equal(&read))?.as_ref()?.checksum.rows))
        .collect();
    session.throttle(results.iter().flatten().sum(), &responses);
    results
}
