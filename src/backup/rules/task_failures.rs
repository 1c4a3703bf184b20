//! Decides from the repository's contents whether a failed task is still a problem.

use protocol::backup_status::member_status::{BackupTask, BackupTaskFailure};

use crate::repository::manifest::{StoredBackup, VerificationRecord, VerificationResult};

/// Returns the sequence number that marks the task's last success: that of the newest backup, or for a verification
/// that of the newest record of a passed one. Returns 0 if there is none.
pub fn last_success(task: BackupTask, backups: &[StoredBackup]) -> u64 {
    let sequence_number = |backup: &StoredBackup| match task {
        BackupTask::Verify => {
            backup.verification.as_ref().filter(|_| backup.is_fully_verified()).map(|record| record.sequence_number)
        }
        _ => Some(backup.manifest.sequence_number),
    };
    backups.iter().filter_map(sequence_number).max().unwrap_or(0)
}

/// Returns whether the failed task has not succeeded on any member since the failure.
pub fn is_unresolved(failure: &BackupTaskFailure, backups: &[StoredBackup]) -> bool {
    failure.last_success.is_none_or(|before| last_success(failure.task, backups) <= before)
}

/// Returns a verification failure if member `local_name` found the newest backup to be corrupt.
pub fn corrupt_newest_backup(backups: &[StoredBackup], local_name: &str) -> Option<BackupTaskFailure> {
    let VerificationRecord { verified_at, member, result: VerificationResult::Corrupt { reason }, .. } =
        backups.last()?.verification.as_ref()?
    else {
        return None;
    };
    (member == local_name).then(|| BackupTaskFailure {
        task: BackupTask::Verify,
        failed_at: *verified_at,
        reason: reason.clone(),
        last_success: None,
    })
}
