//! The `list`, `transactions` and `remove` commands, with which an operator manages the repository.

use anyhow::{Result, ensure};
use galera::timestamp::Timestamp;
use host::{cli, print_line};
use protocol::backup::binlog_chain::segments_to_replay;
use protocol::backup::cluster_status::ClusterBackupStatus;
use protocol::backup::manifest_and_retention::StoredBackup;
use protocol::backup::restore_rules::current_state_uuid_candidates;
use protocol::exit_codes::ProgramExit;
use protocol::shell_commands::BACKUP_COMMAND;
use protocol::types::observation::PeerStatus;
use serde_json::json;

use crate::context_and_task_lock::BackupContext;
use crate::output::json::{backup_to_json, transaction_to_json};
use crate::output::{print_backup_removed, print_wrapped, render_backup_entry};
use crate::restore_point::{RestorePoint, select_backup};
use crate::rules::recovery_target::RecoveryTarget;

/// Warns on stderr if another member reports a backup that this member cannot read. By default, each member stores
/// backups on its own disk.
pub(crate) fn warn_about_backups_on_other_members(context: &BackupContext) -> Result<()> {
    let (local, mut peers) = (context.repository.inventory()?.backups, context.poll_members());
    peers.retain(|peer| peer.member.name != context.member.instance);
    let elsewhere = ClusterBackupStatus::from_observations(peers.iter().filter_map(PeerStatus::observation))
        .and_then(|status| status.newest_matching(|backup| local.iter().all(|own| own.manifest.name != backup.name)));
    if let Some((member, backup)) = elsewhere {
        cli::print_error(
            "warning",
            format!(
                "{member} has backup {}, which is not in {} on this VM. To use it, run this command there: \
                 `bosh ssh {member}`",
                backup.name, context.repository
            ),
        );
    }
    Ok(())
}

/// Prints all backups in the repository, newest first.
pub fn list_backups(context: &BackupContext, json: bool) -> Result<ProgramExit> {
    let (inventory, segments) = (context.repository.inventory()?, context.repository.list_segments(None)?);
    let last_archived = |stored: &StoredBackup| {
        Some(segments_to_replay(stored.manifest.chain_position.as_ref()?, &segments).last()?.last)
    };
    if json {
        let backups: Vec<_> =
            inventory.backups.iter().rev().map(|stored| backup_to_json(stored, last_archived(stored))).collect();
        let repository = context.repository.to_string();
        print_line!(
            "{:#}",
            json!({ "repository": repository, "backups": backups, "unreadable": inventory.unreadable })
        );
        return Ok(ProgramExit::Done);
    }
    print_wrapped(&format!("Backups in {}: {}. Times are in UTC.", context.repository, inventory.backups.len()));
    let current_uuids =
        current_state_uuid_candidates(context.poll_members().iter().filter_map(PeerStatus::observation));
    for stored in inventory.backups.iter().rev() {
        print_line!("\n{}", render_backup_entry(stored, last_archived(stored), &current_uuids));
    }
    for name in &inventory.unreadable {
        print_line!("");
        print_wrapped(&format!(
            "{name} lacks its data file, or its backup.json is unreadable. No binlogs are pruned until it is \
             removed: `{BACKUP_COMMAND} remove {name}`"
        ));
    }
    Ok(ProgramExit::Done)
}

/// Prints the archived transactions that follow a backup, omitting those before `since`.
pub fn list_transactions(
    context: &BackupContext,
    backup: Option<&str>,
    since: Option<Timestamp>,
    json: bool,
) -> Result<ProgramExit> {
    let stored = select_backup(
        &context.repository,
        backup,
        since.map_or(RecoveryTarget::EndOfLogs, |since| RecoveryTarget::Time(Timestamp(since.0.saturating_sub(1)))),
    )?;
    // With `--json`, stdout holds only the transactions.
    let print_note = |note: &str| if json { eprintln!("{note}") } else { print_wrapped(note) };
    print_note(&format!("Transactions after backup {}. Times are in UTC.", stored.manifest.name));
    let RestorePoint { stored, replay, .. } =
        RestorePoint::resolve(&context.repository, stored, RecoveryTarget::EndOfLogs, |entry| {
            if Some(entry.time) >= since {
                print_line!("{}", if json { transaction_to_json(entry).to_string() } else { entry.to_string() });
            }
        })?;
    let chain_of = |entry: &StoredBackup| entry.manifest.chain_position.as_ref().map(|point| point.chain.clone());
    let backups = context.repository.inventory()?.backups;
    let next = backups.iter().find(|entry| {
        entry.manifest.sequence_number > stored.manifest.sequence_number && chain_of(entry) != chain_of(&stored)
    });
    let end = replay.last_applied.map_or(stored.manifest.finished_at, |last| last.time);
    print_note(&match next {
        None => format!("These binlogs end at {end}. Nothing later has been archived yet."),
        Some(next) => format!(
            "These binlogs end at {end}, followed by a restore or a gap. To list later transactions: \
             `{BACKUP_COMMAND} transactions {}`",
            next.manifest.name
        ),
    });
    Ok(ProgramExit::Done)
}

/// Deletes the named backup and any binlogs that only it needed. Intended for backups that retention never deletes: the
/// last one of an earlier state UUID, or an unreadable one.
pub fn remove_backup(context: &BackupContext, name: &str) -> Result<ProgramExit> {
    let inventory = context.repository.inventory()?;
    let mut names = inventory.backups.iter().map(|stored| &stored.manifest.name).chain(&inventory.unreadable);
    ensure!(names.any(|candidate| candidate == name), "there is no backup {name} in {}", context.repository);
    context.repository.remove_backup(name)?;
    context.repository.prune_binlogs()?;
    print_backup_removed(name);
    Ok(ProgramExit::Done)
}
