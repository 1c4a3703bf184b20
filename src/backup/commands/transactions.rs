//! The `transactions` command, with which an operator finds a mistake and its transaction ID.

use anyhow::Result;
use galera::timestamp::Timestamp;
use host::print_line;
use protocol::exit_codes::ProgramExit;
use protocol::shell_commands::BACKUP_COMMAND;

use crate::args::TransactionsArgs;
use crate::binlog::archived_transaction::ArchivedTransaction;
use crate::context::BackupContext;
use crate::output::json::transaction_to_json;
use crate::output::print_wrapped;
use crate::rebuild::restore_point::{RestorePoint, archive_gap, select_backup};
use crate::rules::recovery_target::{RecoveryTarget, backups_beyond, chain_of, earliest_recovery_time};

/// Prints the archived transactions that follow a backup and match the filters in `args`.
pub fn list_transactions(context: &BackupContext, args: &TransactionsArgs) -> Result<ProgramExit> {
    let start = args.since.map(|since| Timestamp(since.0.saturating_sub(1))).or(args.until);
    let start = start.map_or(RecoveryTarget::EndOfLogs, RecoveryTarget::Time);
    let stored = select_backup(&context.repository, args.backup.as_deref(), start)?;
    // With `--json`, stdout holds only the transactions.
    let print_note = |note: &str| if args.json { eprintln!("{note}") } else { print_wrapped(note) };
    print_note(&format!("Transactions after backup {}. Times are in UTC.", stored.manifest.name));
    if !args.json {
        print_line!("{:<12}  {:<19}  {:<15}  CHANGE", "ID", "TIME", "GTID");
    }
    // Read past `--until`: a statement that started in time may have committed much later.
    let listed =
        RestorePoint::resolve(&context.repository, stored.clone(), RecoveryTarget::EndOfLogs, None, |transaction| {
            if matches_filters(args, transaction) {
                print_line!("{}", format_transaction(transaction, args.json));
            }
        });
    let backups = context.repository.inventory()?.backups;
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
    listed.map(|_| ProgramExit::Done)
}

fn matches_filters(args: &TransactionsArgs, transaction: &ArchivedTransaction) -> bool {
    // A transaction's time is rounded down to the second, so `--since` must be too.
    args.since.is_none_or(|since| since.0 / 1000 <= transaction.time.0 / 1000)
        && args.until.is_none_or(|until| transaction.time <= until)
        && args.table.as_ref().is_none_or(|table| transaction.changes_table(table))
}

fn format_transaction(transaction: &ArchivedTransaction, json: bool) -> String {
    if json {
        return transaction_to_json(transaction).to_string();
    }
    let ArchivedTransaction { id, time, gtid, .. } = transaction;
    format!("{id:<12}  {time}  {:<15}  {}", gtid.to_string(), transaction.summary())
}
