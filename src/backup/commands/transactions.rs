//! The `transactions` command, with which an operator finds a mistake and its transaction ID.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use galera::timestamp::Timestamp;
use host::config::ConfigError;
use host::print_line;
use host::sql::{self, LossyUtf8Column};
use mysql::prelude::Queryable;
use protocol::exit_codes::ProgramExit;
use protocol::shell_commands::BACKUP_COMMAND;

use crate::args::TransactionsArgs;
use crate::binlog::archived_transaction::ArchivedTransaction;
use crate::binlog::table_filter::{TableFilter, TableMatch};
use crate::context::BackupContext;
use crate::output::json::transaction_to_json;
use crate::output::print_wrapped;
use crate::rebuild::restore_point::{RestorePoint, archive_gap, select_backup};
use crate::rules::recovery_target::{RecoveryTarget, backups_beyond, chain_of, earliest_recovery_time};
use host::sql::table_argument::{TableArgument, format_name};

/// Prints the archived transactions that follow a backup and match the filters in `args`.
pub fn list_transactions(context: &BackupContext, args: &TransactionsArgs) -> Result<ProgramExit> {
    let table = args.table.as_deref().map(str::parse::<TableArgument>).transpose().map_err(ConfigError::new)?;
    let start = args.since.map(|since| Timestamp(since.0.saturating_sub(1))).or(args.until);
    let start = start.map_or(RecoveryTarget::EndOfLogs, RecoveryTarget::Time);
    let stored = select_backup(&context.repository, args.backup.as_deref(), start)?;
    // With `--json`, stdout holds only the transactions.
    let print_note = |note: &str| if args.json { eprintln!("{note}") } else { print_wrapped(note) };
    print_note(&format!("Transactions after backup {}. Times are in UTC.", stored.manifest.name));
    if !args.json {
        print_line!("{:<12}  {:<19}  {:<20}  CHANGE", "ID", "TIME", "GTID");
    }
    let ignores_case = stored.manifest.server_settings.get("lower_case_table_names").is_some_and(|value| value != "0");
    let filter = table.as_ref().map(|table| TableFilter::new(table, ignores_case));
    let (mut best_match, mut listed_matches) = (None, BTreeSet::new());
    // Read past `--until`: a statement that started in time may have committed much later.
    let listed =
        RestorePoint::resolve(&context.repository, stored.clone(), RecoveryTarget::EndOfLogs, None, |transaction| {
            let found = filter.as_ref().map_or(Some(TableMatch::Named), |filter| filter.match_transaction(transaction));
            best_match = best_match.max(found);
            if found.is_some() && is_in_period(args, transaction) {
                listed_matches.extend(found);
                print_line!("{}", format_transaction(transaction, args.json));
            }
        });
    listed_matches.into_iter().filter_map(explain_match).for_each(print_note);
    if let (Some(since), Some(point)) = (args.since, &stored.manifest.chain_position)
        && since.0 / 1000 < point.time.0 / 1000
    {
        print_note(&format!("This list starts at {}, because the backup has all earlier transactions.", point.time));
    }
    let backups = context.repository.inventory()?.backups_ignoring_unusable().to_vec();
    let older: Vec<_> =
        backups.iter().take_while(|other| other.manifest.name != stored.manifest.name).cloned().collect();
    if args.backup.is_none()
        && args.since.is_none()
        && let Some(earliest) = earliest_recovery_time(&older)
    {
        let since = earliest.to_string().replace(' ', "T");
        print_note(&format!(
            "Earlier transactions, back to {earliest}, are not shown. To list them, add `--since {since}`."
        ));
    }
    let gap = listed.as_ref().err().and_then(archive_gap);
    let end = match &listed {
        Ok(point) => Some(point.replay.last_applied.as_ref().map_or(stored.manifest.finished_at, |last| last.time)),
        Err(_) => gap.map(|gap| gap.time),
    };
    match (end, backups_beyond(&backups, &stored, gap).find(|next| chain_of(next).is_some())) {
        (Some(end), Some(next)) => print_note(&format!(
            "These binlogs end at {end}, followed by a restore or a gap. To list later transactions: \
             `{BACKUP_COMMAND} transactions {}`",
            next.manifest.name
        )),
        (Some(end), None) if gap.is_none() => {
            print_note(&format!("These binlogs end at {end}. Nothing later has been archived yet."));
        }
        _ => {}
    }
    listed?;
    if let Some((table, filter)) = table.zip(filter)
        && best_match < Some(TableMatch::MayCascade)
    {
        let problem = format!("no transaction after backup {} names a table {table}", stored.manifest.name);
        match ensure_table_exists(context, &table, &filter, &problem) {
            // The table may have been dropped with its database.
            Err(error) if best_match.is_some() => print_note(&format!("Warning: {error:#}.")),
            result => result?,
        }
    }
    Ok(ProgramExit::Done)
}

/// Fails unless the cluster has the table, so that a typing error cannot look like a table that nobody has changed.
fn ensure_table_exists(
    context: &BackupContext,
    table: &TableArgument,
    filter: &TableFilter,
    problem: &str,
) -> Result<()> {
    let tables: Vec<(LossyUtf8Column, LossyUtf8Column)> = context
        .connect_to_server()
        .and_then(|mut server| {
            // Any other column would make the server open every table.
            server
                .query("SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES")
                .map_err(sql::to_readable_error)
        })
        .with_context(|| format!("{problem}, and this member's server cannot say whether it exists"))?;
    let find =
        |filter: &TableFilter| tables.iter().find(|(database, table)| filter.matches_table(&database.0, &table.0));
    if find(filter).is_some() {
        return Ok(());
    }
    let advice = match find(&TableFilter::new(table, true)) {
        Some((database, table)) => format!("It has {}.{}", format_name(&database.0), format_name(&table.0)),
        None => "Check the name. If the table was dropped before that backup, set --since to an earlier time".into(),
    };
    Err(ConfigError::new(format!("{problem}, and the cluster has no such table. {advice}")).into())
}

/// Returns the note for transactions that are listed although their summary does not name the table.
fn explain_match(reason: TableMatch) -> Option<&'static str> {
    match reason {
        TableMatch::Unreadable => Some("Some transactions could not be read fully, and may not concern this table."),
        TableMatch::MayCascade => Some("Changes to other tables are listed if they may have cascaded to this one."),
        TableMatch::DropsDatabase | TableMatch::Named => None,
    }
}

fn is_in_period(args: &TransactionsArgs, transaction: &ArchivedTransaction) -> bool {
    // A transaction's time is rounded down to the second, so `--since` must be too.
    args.since.is_none_or(|since| since.0 / 1000 <= transaction.time.0 / 1000)
        && args.until.is_none_or(|until| transaction.time <= until)
}

fn format_transaction(transaction: &ArchivedTransaction, json: bool) -> String {
    if json {
        return transaction_to_json(transaction).to_string();
    }
    let ArchivedTransaction { id, time, gtid, .. } = transaction;
    format!("{id:<12}  {time}  {:<20}  {}", gtid.to_string(), transaction.summary())
}
