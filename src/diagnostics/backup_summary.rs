//! Short summary of the cluster's backups, for the status output and for confirmation prompts.

use galera::timestamp::format_duration_ms;
use protocol::backup::cluster_status::ClusterBackupStatus;
use protocol::backup::member_status::{BackupSummary, BinlogArchiveState};
use protocol::shell_commands::BACKUP_COMMAND;
use protocol::types::observation::PeerStatus;

use crate::diagnosis::ClusterCode::{
    self, DivergentHistories, MinorityOnly, NoPrimaryReachable, NoRecoverablePosition,
};

pub(crate) fn format_age(seconds: u64) -> String {
    format_duration_ms(seconds.max(1).saturating_mul(1000))
}

fn cluster_backup_status(peers: &[PeerStatus]) -> Option<ClusterBackupStatus<'_>> {
    ClusterBackupStatus::from_observations(peers.iter().filter_map(PeerStatus::observation))
}

fn describe_backup(status: &ClusterBackupStatus, backup: &BackupSummary) -> String {
    let other = if status.has_foreign_state_uuid(backup) { ", different state UUID" } else { "" };
    format!("{} ({} old, seqno {}{other})", backup.name, format_age(backup.age_secs), backup.position.seqno())
}

fn best_backup_message(status: &ClusterBackupStatus) -> String {
    match status.best_restore_candidate().map(|(_, backup)| backup) {
        Some(backup) if status.has_foreign_state_uuid(backup) => {
            format!(
                "No backup contains the cluster's current data. The repository has {}.",
                describe_backup(status, backup)
            )
        }
        Some(backup) if backup.verified => {
            format!("The newest verified backup is {}.", describe_backup(status, backup))
        }
        Some(backup) => {
            format!("No backup of the cluster's data is verified. The newest is {}.", describe_backup(status, backup))
        }
        None => "No member reports a backup.".into(),
    }
}

fn restore_hint(status: &ClusterBackupStatus) -> Option<String> {
    let (member, backup) = status.best_restore_candidate()?;
    // Do not suggest `--to-end` for a backup with another state UUID: its binlogs end with the mistake that made an
    // operator restore.
    if status.has_foreign_state_uuid(backup) {
        return Some(format!(
            "Choose carefully before you restore. List the backups on {member}: `{BACKUP_COMMAND} list`"
        ));
    }
    let logs = if backup.has_chain_position
        && status.members.iter().any(|(_, backup)| backup.archive_state != BinlogArchiveState::Off)
    {
        " --to-end"
    } else {
        ""
    };
    Some(format!(
        "Restore this backup only if no member has usable data. Show the plan on {member}: `{BACKUP_COMMAND} restore \
         {}{logs}`",
        backup.name
    ))
}

/// Returns the backup line of the status screen.
pub(crate) fn render_backup_line(peers: &[PeerStatus]) -> String {
    let all_reachable = peers.iter().all(|peer| peer.observation().is_some());
    let status = cluster_backup_status(peers);
    let Some((status, (_, backup))) =
        status.as_ref().and_then(|status| Some((status, status.best_restore_candidate()?)))
    else {
        return match (status.is_some(), all_reachable) {
            (_, false) => "no reachable member reports a backup",
            (true, true) => "none taken yet",
            (false, true) => "not configured (no member runs the backup job)",
        }
        .into();
    };
    if status.has_foreign_state_uuid(backup) {
        return "no backup contains the cluster's current data".into();
    }
    let age = format_age(backup.age_secs);
    let newest = if backup.verified {
        format!("last verified backup {age} ago")
    } else {
        format!("last backup {age} ago, not verified")
    };
    match status.archive_age_secs() {
        Some(seconds) => format!("{newest}; binlogs archived {} ago", format_age(seconds)),
        None => newest,
    }
}

/// Describes the newest verified backup and the age of the binlog archive. Adds the restore command if `code` indicates
/// possible data loss. Returns `None` if no member runs the `backup` job.
pub fn render_backup_summary_and_restore_hint(peers: &[PeerStatus], code: ClusterCode) -> Option<String> {
    let status = cluster_backup_status(peers)?;
    let archive_age_secs = status
        .archive_age_secs()
        .filter(|_| status.best_restore_candidate().is_some_and(|(_, backup)| !status.has_foreign_state_uuid(backup)));
    let logs = archive_age_secs.map(|seconds| format!("Binlogs were archived {} ago.", format_age(seconds)));
    let hint = restore_hint(&status)
        .filter(|_| matches!(code, NoRecoverablePosition | DivergentHistories | MinorityOnly | NoPrimaryReachable));
    Some([Some(best_backup_message(&status)), logs, hint].into_iter().flatten().collect::<Vec<_>>().join(" "))
}

/// Returns the backup summary followed by one line per recent backup, newest first.
pub fn render_backup_section(peers: &[PeerStatus], code: ClusterCode) -> Vec<String> {
    let Some(status) = cluster_backup_status(peers) else { return Vec::new() };
    let mut backups: Vec<&BackupSummary> = status.members.iter().flat_map(|(_, backup)| &backup.backups).collect();
    backups.sort_by(|a, b| b.name.cmp(&a.name));
    backups.dedup_by_key(|backup| &backup.name);
    let row = |backup: &BackupSummary| {
        format!("- {}: {}", describe_backup(&status, backup), if backup.verified { "verified" } else { "not verified" })
    };
    render_backup_summary_and_restore_hint(peers, code).into_iter().chain(backups.into_iter().map(row)).collect()
}

/// Returns the backup summary shown to an operator who is about to abandon a member's data.
pub fn backup_summary_before_abandon(peers: &[PeerStatus]) -> String {
    render_backup_summary_and_restore_hint(peers, DivergentHistories)
        .unwrap_or_else(|| "No backup is known: no member runs the backup job.".into())
}
