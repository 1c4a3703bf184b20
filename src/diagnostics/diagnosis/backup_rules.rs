//! Rules that raise warnings about backups and binlog archiving.

use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::backup_status::member_status::{BackupTask, BackupTaskFailure};

use super::cluster_snapshot::ClusterSnapshot;
use super::restore_wait::find_restore_wait;
use super::warning::ClusterWarning;
use crate::backup_summary::members_with_unknown_backups;

/// Returns backup warnings. Empty if no member has the `backup` job, since another tool may take the backups.
pub(super) fn backup_warnings(snapshot: &ClusterSnapshot) -> Vec<ClusterWarning> {
    let stopped = snapshot.member_names_where(|o| o.monitoring.host.is_backup_job_stopped());
    let stopped = (!stopped.is_empty()).then_some(ClusterWarning::BackupJobStopped(stopped));
    let recorded = snapshot.observations.iter().find_map(|o| o.monitoring.lost_data.record.ahead.clone());
    let recorded = recorded.map(ClusterWarning::BackupOfUnknownDataAhead);
    let purged = snapshot.member_names_where(|o| o.monitoring.host.unarchived_purge_age_secs.is_some());
    let purged = (!purged.is_empty()).then_some(ClusterWarning::UnarchivedBinlogsPurged(purged));
    let Some(status) = ClusterBackupStatus::from_observations(snapshot.observations.iter().copied()) else {
        return [recorded, stopped, purged].into_iter().flatten().collect();
    };
    let failures = failures_of(&status, |task| !matches!(task, BackupTask::Authenticate | BackupTask::Prune));
    let broken_window = status.recovery_window().filter(|window| !window.breaks.is_empty());
    let is_local = status.members.iter().any(|(_, member)| member.is_local_repository);
    // The diagnosis names the data that an empty cluster lacks, and nothing in it needs a backup.
    let is_in_use = find_restore_wait(snapshot).is_none();
    let warnings = [
        recorded.or_else(|| is_in_use.then(|| check_unknown_data(snapshot, &status))?),
        stopped,
        purged,
        broken_window.cloned().map(ClusterWarning::RecoveryWindowBroken),
        is_in_use.then(|| check_verified_backup(snapshot, &status)).flatten(),
        failures.map(ClusterWarning::BackupFailing),
        failures_of(&status, |task| task == BackupTask::Authenticate).map(ClusterWarning::BackupAuthenticationFailing),
        is_in_use.then(|| check_archiving(&status)).flatten(),
        check_broken_tables(&status),
        failures_of(&status, |task| task == BackupTask::Prune).map(ClusterWarning::BackupCleanupFailing),
        is_local.then_some(ClusterWarning::BackupsOnLocalDisk),
    ];
    warnings.into_iter().flatten().collect()
}

/// Returns every failure of the included tasks, each with its member's name; `None` if there are none.
fn failures_of(
    status: &ClusterBackupStatus,
    includes: impl Fn(BackupTask) -> bool,
) -> Option<Vec<(String, BackupTaskFailure)>> {
    let mut failures = Vec::new();
    for (name, member) in &status.members {
        let included = member.failures.iter().filter(|failure| includes(failure.task));
        failures.extend(included.map(|failure| ((*name).to_owned(), failure.clone())));
    }
    (!failures.is_empty()).then_some(failures)
}

fn check_unknown_data(snapshot: &ClusterSnapshot, status: &ClusterBackupStatus) -> Option<ClusterWarning> {
    let unknown =
        snapshot.primary_component().and_then(|primary| status.newest_backup_with_unknown_state_uuid(&primary.epochs));
    match unknown {
        Some(backup) => Some(ClusterWarning::BackupOfUnknownData(backup.name.clone())),
        None => {
            Some(ClusterWarning::BackupOfUnknownDataAhead(format!("backup {}", status.backup_ahead_of_cluster()?.name)))
        }
    }
}

/// Warns if there is no recent verified backup. Applies only if all backups are known and a new one could be taken,
/// which needs a primary component.
fn check_verified_backup(snapshot: &ClusterSnapshot, status: &ClusterBackupStatus) -> Option<ClusterWarning> {
    if status.has_recent_verified_backup()
        || snapshot.primary_component().is_none()
        || !members_with_unknown_backups(snapshot.peers, status).is_empty()
    {
        return None;
    }
    // The last healthy member is the usual backup source.
    let names = status.members.iter().map(|(name, _)| *name);
    let errand_member =
        names.max_by_key(|name| super::member_diagnosis::is_member_healthy(&snapshot.member_diagnoses, name))?;
    Some(ClusterWarning::NoVerifiedBackup(status.verified_backup_age_secs(), errand_member.to_owned()))
}

fn check_archiving(status: &ClusterBackupStatus) -> Option<ClusterWarning> {
    let seconds = status.archive_age_secs_if_overdue()?;
    let states = status.members.iter().map(|(name, member)| ((*name).to_owned(), member.archive_state.clone()));
    Some(ClusterWarning::BinlogArchivingBehind(seconds, states.collect()))
}

fn check_broken_tables(status: &ClusterBackupStatus) -> Option<ClusterWarning> {
    let (_, backup) = status.newest_matching(|backup| backup.verified && !status.has_foreign_state_uuid(backup))?;
    (!backup.broken_tables.is_empty()).then(|| ClusterWarning::BackupHasBrokenTables {
        backup: backup.name.clone(),
        tables: backup.broken_tables.clone(),
    })
}
