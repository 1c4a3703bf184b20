//! Compares the rows of all members while the cluster serves writes.
//!
//! A coordinator ([`run_data_check`]) sends reads to every member's agent, and compares the responses:
//!
//! 1. It divides each table into chunks by a unique key, and compares the chunks' checksums (`compare`, `pacing`). A
//!    table without a usable key is read in one pass instead (`keyless_scan`), and many small tables
//!    share one request (`small_tables`).
//! 2. It narrows a mismatching chunk down to rows, and rereads those to rule out concurrent writes (`confirmation`).
//! 3. It stores the result on every member (`apply_result`).
//!
//! The agents build the SQL themselves (`reader`, `hash_sql`). [`api`] defines the messages.

pub mod api;
mod apply_result;
mod compare;
mod confirmation;
mod hash_sql;
mod keyless_scan;
mod pacing;
mod reader;
mod report;
mod scope;
mod session;
mod small_tables;
mod table_name;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::time::Duration;

use anyhow::Result;
use host::config::MemberConfig;
use protocol::types::consistency::{DataCheckSummary, Difference, DifferenceKind};

use self::api::{ListedTable, Read, TableComparison};
pub use self::apply_result::{apply_result, tables_with_differences};
use self::compare::compare_table;
pub use self::reader::run_read;
use self::report::CheckTotals;
pub use self::report::{CheckReport, CheckResult, Checkpoint, MemberFailure, Progress, TableOutcome, TableReport};
pub use self::scope::resolve_scope;
use self::session::CheckSession;
use self::small_tables::SmallTables;
pub use self::table_name::TableName;

pub const DEFAULT_ROWS_PER_SECOND: u64 = 10_000;

const SYSTEM_DATABASES: [&str; 4] = ["mysql", "sys", "information_schema", "performance_schema"];
/// The storage engines whose tables are compared. Others keep their rows in memory, in other tables or on other
/// servers.
const COMPARED_ENGINES: [&str; 3] = ["InnoDB", "MyISAM", "Aria"];
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// What to check, and how fast. Without `databases` and `tables`, all user tables are checked.
#[derive(Debug, Clone, Default)]
pub struct CheckOptions {
    pub databases: Vec<String>,
    pub tables: Vec<TableName>,
    /// The rate limit for reading rows; `None` means unlimited.
    pub rows_per_second: Option<NonZeroU64>,
    pub trigger: CheckTrigger,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum CheckTrigger {
    #[default]
    Operator,
    /// The scheduled check, which starts at this checkpoint, and fails as soon as any member cannot be read.
    Schedule(Checkpoint),
    /// A recheck of tables that were altered or are known to differ. It leaves `last_data_check` unchanged.
    Recheck,
}

impl CheckOptions {
    fn checkpoint(&self) -> Option<&Checkpoint> {
        match &self.trigger {
            CheckTrigger::Schedule(checkpoint) => Some(checkpoint),
            CheckTrigger::Operator | CheckTrigger::Recheck => None,
        }
    }

    /// Returns a test for whether a table is in the scope. A recheck after a migration names thousands.
    fn scope_filter(&self) -> impl Fn(&TableName) -> bool {
        let is_unlimited = self.databases.is_empty() && self.tables.is_empty();
        let tables = BTreeSet::from_iter(&self.tables);
        move |name| is_unlimited || self.databases.contains(&name.database) || tables.contains(name)
    }

    fn describe_scope(&self) -> Option<String> {
        let names: Vec<_> = self.databases.iter().cloned().chain(self.tables.iter().map(ToString::to_string)).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }
}

/// Compares the members' rows, and stores the result on each member that took part.
///
/// A member that cannot be read is left out, which makes the check incomplete. Fails if fewer than two members can be
/// read at the start. Names that an operator typed must come from [`resolve_scope`].
pub fn run_data_check(
    config: &MemberConfig,
    options: &CheckOptions,
    on_progress: &mut dyn FnMut(&Progress),
) -> Result<CheckReport> {
    let mut session = CheckSession::new(config, options, on_progress);
    session.exclude_unavailable_members()?;
    let (mut listed, known_differences) = list_tables(&session, options)?;
    let known_tables: BTreeSet<_> =
        known_differences.iter().filter_map(apply_result::table_with_differing_rows).collect();

    listed.retain(|name, _| Some(name) >= session.progress.checkpoint.table.as_ref());
    session.progress.total_tables = listed.len();
    let mut remaining_rows: u64 = listed.values().map(|table| table.estimated_rows).sum();
    let (listed, mut tables, mut small) = (Vec::from_iter(listed.into_values()), Vec::new(), SmallTables::default());
    let mut remaining = listed.as_slice();
    while let [table, later @ ..] = remaining {
        session.progress.estimated_rows = session.progress.checked_rows + remaining_rows;
        remaining_rows -= table.estimated_rows;
        let checkpoint = &mut session.progress.checkpoint;
        let is_resumed = checkpoint.table.replace(table.name.clone()).as_ref() == Some(&table.name);
        // Only a comparison of all rows may clear a known difference.
        if !is_resumed || known_tables.contains(&table.name) {
            checkpoint.identical_prefix = None;
        }
        let is_eligible =
            |it: &ListedTable| COMPARED_ENGINES.contains(&&*it.engine) && !known_tables.contains(&it.name);
        let report = match small.next_identical(&mut session, remaining, is_eligible) {
            Some(rows) => {
                session.progress.checked_rows += rows;
                TableReport { name: table.name.clone(), rows, outcome: TableOutcome::Identical }
            }
            None => check_table(&mut session, table.clone()),
        };
        remaining = later;
        session.ensure_not_interrupted()?;
        let report = store_table_result(&mut session, report, &known_tables);
        session.progress.checkpoint.totals.add(&report);
        tables.push(report);
        session.progress.finished_tables += 1;
    }
    let totals = std::mem::take(&mut session.progress.checkpoint).totals;
    session.report_progress();

    let summary = summarize(totals, options);
    if options.trigger != CheckTrigger::Recheck {
        session.store(None, Some(summary.clone()));
    }
    // Definitions can change during a long check. If the members cannot be asked again, the first answer stands.
    let known_differences = list_tables(&session, options).map_or(known_differences, |(_, current)| current);
    Ok(CheckReport {
        summary,
        members: session.participants.names(),
        absent_members: session.absent_members,
        store_failures: session.store_failures,
        tables,
        definition_differences: known_differences
            .into_iter()
            .filter(|d| d.kind == DifferenceKind::Definition)
            .collect(),
    })
}

/// Returns the tables in the scope that any member has, and the differences that any member knows.
fn list_tables(
    session: &CheckSession,
    options: &CheckOptions,
) -> Result<(BTreeMap<TableName, ListedTable>, Vec<Difference>)> {
    let (mut tables, mut differences) = (BTreeMap::new(), BTreeMap::new());
    let is_in_scope = options.scope_filter();
    for response in session.participants.read_all(&Read::ListTables)? {
        for table in response.tables.into_iter().filter(|table| is_in_scope(&table.name)) {
            tables.entry(table.name.clone()).or_insert(table);
        }
        differences.extend(response.known_differences.into_iter().map(|d| ((d.kind, d.object.clone()), d)));
    }
    Ok((tables, differences.into_values().collect()))
}

/// Compares a table. Retries once, because DDL or a member that stops can interrupt the comparison.
fn check_table(session: &mut CheckSession, table: ListedTable) -> TableReport {
    let ListedTable { name, engine, .. } = table;
    // A table that the server cannot open has no engine. Its comparison reports the reason.
    if !engine.is_empty() && !COMPARED_ENGINES.contains(&engine.as_str()) {
        let reason = format!("{engine} tables are not replicated");
        return TableReport { name, rows: 0, outcome: TableOutcome::Skipped { reason } };
    }
    if session.participants.members.len() < 2 && !session.absent_members.is_empty() {
        let reason = "fewer than two members can be read".to_owned();
        return TableReport { name, rows: 0, outcome: TableOutcome::Incomplete { reason } };
    }
    let rows_before = session.progress.checked_rows;
    let result = compare_table(session, &name).or_else(|_| {
        std::thread::sleep(RETRY_DELAY);
        session.progress.checked_rows = rows_before;
        session.exclude_unavailable_members()?;
        // A member that was only beginning to stop may have passed the first probe.
        compare_table(session, &name).or_else(|error| session.exclude_unavailable_members().and(Err(error)))
    });
    let outcome = result.unwrap_or_else(|error| TableOutcome::Incomplete { reason: format!("{error:#}") });
    TableReport { name, rows: session.progress.checked_rows - rows_before, outcome }
}

/// Stores a table's result at once, so that an interrupted check keeps its findings. Returns the final report, in which
/// a table is identical only if every member was compared.
fn store_table_result(session: &mut CheckSession, report: TableReport, known: &BTreeSet<TableName>) -> TableReport {
    let comparison = match &report.outcome {
        TableOutcome::RowsDiffer { groups, detail, .. } => Some((groups.clone(), detail.clone())),
        // A table that is gone may have been renamed, which only the comparison of definitions can tell.
        TableOutcome::Identical | TableOutcome::Skipped { .. } if known.contains(&report.name) => {
            Some((vec![session.participants.names()], String::new()))
        }
        _ => None,
    };
    if let Some((groups, detail)) = comparison {
        session.store(Some(TableComparison { table: report.name.clone(), groups, detail }), None);
    }
    if report.outcome != TableOutcome::Identical || session.absent_members.is_empty() {
        return report;
    }
    let reason = format!("compared only on {}, which agree", session.participants.names().join(", "));
    TableReport { outcome: TableOutcome::Incomplete { reason }, ..report }
}

fn summarize(totals: CheckTotals, options: &CheckOptions) -> DataCheckSummary {
    let CheckTotals { checked_tables, checked_rows, differing_tables, incomplete_tables, duration } = totals;
    DataCheckSummary {
        finished_at: host::clock::now(),
        duration_secs: duration.as_secs(),
        scope: options.describe_scope(),
        checked_tables,
        checked_rows,
        differing_tables,
        incomplete_tables,
    }
}
