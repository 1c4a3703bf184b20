//! What is in the store, for a person.

use anyhow::{Result, ensure};
use galera::timestamp::Timestamp;
use host::say;
use protocol::backup::binlog_chain::segments_to_replay;
use protocol::backup::manifest::StoredBackup;
use protocol::backup::restore_rules::current_state_uuids;
use protocol::exit::ProgramExit;
use protocol::types::observation::PeerStatus;

use crate::context::BackupContext;
use crate::output::{BackupMessage, render_backup_entry};
use crate::restore_point::{RestorePoint, select_backup};
use crate::rules::recovery_target::RecoveryTarget;

/// The backups, the newest first.
pub fn list_backups(context: &BackupContext) -> Result<ProgramExit> {
    let (inventory, segments) = (context.repository.inventory()?, context.repository.list_segments(None)?);
    say!("{}", BackupMessage::BackupCount(inventory.backups.len(), &context.repository));
    let current_uuids = current_state_uuids(context.poll_members().iter().filter_map(PeerStatus::observation));
    for stored in inventory.backups.iter().rev() {
        let last_archived = stored
            .manifest
            .chain_position
            .as_ref()
            .and_then(|point| Some(segments_to_replay(point, &segments).last()?.last));
        say!("\n{}", render_backup_entry(stored, last_archived, &current_uuids));
    }
    inventory.unreadable.iter().for_each(|name| say!("\n{}", BackupMessage::BackupUnreadable(name)));
    Ok(ProgramExit::Done)
}

/// The transactions that follow a backup; with `since`, those from then on.
pub fn list_transactions(
    context: &BackupContext,
    backup: Option<&str>,
    since: Option<Timestamp>,
) -> Result<ProgramExit> {
    let stored = select_backup(
        &context.repository,
        backup,
        since.map_or(RecoveryTarget::EndOfLogs, |since| RecoveryTarget::Time(Timestamp(since.0.saturating_sub(1)))),
    )?;
    say!("{}", BackupMessage::TransactionListHeader(&stored.manifest.name));
    let RestorePoint { stored, replay, .. } =
        RestorePoint::resolve(&context.repository, stored, RecoveryTarget::EndOfLogs, |entry| {
            if Some(entry.time) >= since {
                say!("{entry}");
            }
        })?;
    let chain_of = |entry: &StoredBackup| entry.manifest.chain_position.as_ref().map(|point| point.chain.clone());
    let backups = context.repository.inventory()?.backups;
    let next = backups.iter().find(|entry| {
        entry.manifest.sequence_number > stored.manifest.sequence_number && chain_of(entry) != chain_of(&stored)
    });
    let end = replay.last_applied.map_or(stored.manifest.finished_at, |last| last.time);
    say!("{}", BackupMessage::BinlogChainEnd(end, next.map(|entry| entry.manifest.name.as_str())));
    Ok(ProgramExit::Done)
}

/// Removes one that no rule removes: the last of an earlier history, or one that is not whole.
pub fn remove_backup(context: &BackupContext, name: &str) -> Result<ProgramExit> {
    let inventory = context.repository.inventory()?;
    let mut names = inventory.backups.iter().map(|stored| &stored.manifest.name).chain(&inventory.unreadable);
    ensure!(names.any(|candidate| candidate == name), "there is no backup {name} in {}", context.repository);
    context.repository.remove_backup(name)?;
    context.repository.prune_binlogs()?;
    say!("{}", BackupMessage::BackupRemoved(name));
    Ok(ProgramExit::Done)
}
