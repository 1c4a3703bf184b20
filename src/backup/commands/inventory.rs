//! The `list` and `remove` commands, with which an operator manages the repository.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use host::print_line;
use host::program::command_line;
use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::exit_codes::ProgramExit;
use protocol::rules::restore::current_state_uuid_candidates;
use protocol::shell_commands::BACKUP_COMMAND;
use protocol::types::observation::PeerStatus;
use serde_json::json;

use crate::commands::restore::print_refusal;
use crate::context::BackupContext;
use crate::output::json::{backup_to_json, recovery_window_to_json};
use crate::output::{
    format_authentication_warning, print_backup_removed, print_wrapped, render_backup_details, render_backup_entry,
    render_recovery_window,
};
use crate::repository::manifest::StoredBackup;
use crate::rules::coverage::BackupCoverage;
use crate::rules::removal::removal_risk;

/// Warns on stderr if another member reports a backup that this member cannot read. By default, each member stores
/// backups on its own disk.
pub(crate) fn warn_about_backups_on_other_members(context: &BackupContext) -> Result<()> {
    let (local, mut peers) =
        (context.repository.inventory()?.backups_ignoring_unusable().to_vec(), context.poll_members());
    peers.retain(|peer| peer.member.name != context.member.instance);
    let elsewhere = ClusterBackupStatus::from_observations(peers.iter().filter_map(PeerStatus::observation))
        .and_then(|status| status.newest_matching(|backup| local.iter().all(|own| own.manifest.name != backup.name)));
    if let Some((member, backup)) = elsewhere {
        command_line::print_error(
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

/// Warns on stderr about the files that a command does not use: those that fail authentication, and the backups of
/// other clusters.
pub(crate) fn warn_about_ignored_files(context: &BackupContext) -> Result<()> {
    let repository = &context.repository;
    let inventory = repository.inventory()?;
    let unauthenticated = [inventory.unauthenticated, repository.segment_inventory(None)?.unauthenticated].concat();
    if let Some(problem) = repository.describe_unauthenticated(&unauthenticated) {
        command_line::print_error("warning", format_authentication_warning(&problem));
    }
    let clusters: BTreeSet<&str> = inventory.foreign.iter().map(|stored| stored.manifest.cluster.as_str()).collect();
    for cluster in clusters {
        command_line::print_error(
            "warning",
            format!("{repository} has backups of cluster {cluster}. To use them, add `--from-cluster {cluster}`"),
        );
    }
    Ok(())
}

/// Prints the recovery window and all backups in the repository, newest first.
pub fn list_backups(context: &BackupContext, json: bool) -> Result<ProgramExit> {
    let (inventory, segments) = context.repository.inventory_with_segments()?;
    let coverage =
        BackupCoverage::new(inventory.backups_ignoring_unusable(), &segments).with_epochs(&context.epoch_history());
    let reach = |stored: &StoredBackup| coverage.reach_of(&stored.manifest.name);
    if json {
        let backups: Vec<_> = inventory
            .backups_ignoring_unusable()
            .iter()
            .rev()
            .map(|stored| backup_to_json(stored, reach(stored)))
            .collect();
        let repository = context.repository.location();
        let window = coverage.window.as_ref().map(recovery_window_to_json);
        print_line!(
            "{:#}",
            json!({
                "repository": repository,
                "recovery_window": window,
                "backups": backups,
                "unreadable": inventory.unreadable,
            })
        );
        return Ok(ProgramExit::Done);
    }
    print_wrapped(&format!(
        "Backups in {}: {}. Times are in UTC.",
        context.repository,
        inventory.backups_ignoring_unusable().len()
    ));
    let current_uuids =
        current_state_uuid_candidates(context.poll_members().iter().filter_map(PeerStatus::observation));
    if let Some(window) = &coverage.window {
        print_line!("{}", render_recovery_window(window, &current_uuids));
    }
    for stored in inventory.backups_ignoring_unusable().iter().rev() {
        print_line!("\n{}", render_backup_entry(stored, reach(stored), &current_uuids));
    }
    for (name, reason) in &inventory.unreadable {
        print_line!("");
        print_wrapped(&format!(
            "{name} is unusable: {reason}. No binlogs are pruned until it is usable or removed. If the storage has \
             archived it, or its permissions are wrong, correct that. Only if it is not needed, run \
             `{BACKUP_COMMAND} remove {name}`"
        ));
    }
    Ok(ProgramExit::Done)
}

/// Deletes the named backup and any binlogs that only it needed. Intended for backups that retention never deletes: the
/// last one of an earlier state UUID, or an unreadable one. Those need a `confirmation`.
pub fn remove_backup(context: &BackupContext, name: &str, confirmation: Option<&str>) -> Result<ProgramExit> {
    let (inventory, cluster) = (context.repository.inventory_for_writing()?, &context.member.cluster);
    ensure!(inventory.has_manifest(name), "there is no backup {name} in {}", context.repository);
    if let Some(Err(refusal)) = confirmation.map(|given| cluster.check_confirmation(given)) {
        return Ok(print_refusal(&refusal));
    }
    if confirmation.is_none()
        && let Some(risk) = removal_risk(inventory.backups_ignoring_unusable(), name)
    {
        if let Some(stored) = inventory.backups_ignoring_unusable().iter().find(|stored| stored.manifest.name == name) {
            print_line!("{name}\n{}\n", render_backup_details(stored).join("\n"));
        }
        let exit = print_refusal(&format!("backup {name} may be the last copy of its data: {risk}"));
        print_line!(
            "To delete it for good, with the binlogs that only it needs:\n  \
             {BACKUP_COMMAND} remove {name} \\\n    --confirm-data-loss {}",
            cluster.deployment
        );
        return Ok(exit);
    }
    context.repository.remove_backup(name)?;
    print_backup_removed(name);
    if let Err(error) = context.repository.prune_binlogs() {
        command_line::print_error("warning", format!("{error:#}"));
    }
    Ok(ProgramExit::Done)
}
