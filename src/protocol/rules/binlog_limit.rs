//! Limits the total size and the age of a member's binary logs. MariaDB's own limits would not wait for the archive.
//!
//! The oldest files are purged first, and even below the limit if the disk is about to fill. Files that the `backup` job
//! may not have archived are kept beyond both limits, until the disk is about to fill. They are then purged too: a gap in
//! the binlog archive ends with the next full backup, which the job takes automatically, whereas full disks stop all
//! writes.

use crate::backup_status::cluster_status::ClusterBackupStatus;
use crate::backup_status::member_status::BinlogArchiveState;
use crate::types::observation::{HostStatus, Observation};

/// Upper bound for the age of a backup status that was polled from an agent.
const STATUS_DELAY_SECS: u64 = 20;

/// One of the member's binary log files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BinlogFile {
    pub name: String,
    pub bytes: u64,
    /// Seconds since the last write to the file.
    pub age_secs: u64,
}

/// The action for binary logs that exceed the limit. A `String` names the oldest file to keep.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BinlogPurge {
    Purge(String),
    /// Purge the binary logs before the named file because of their age. The disk has room for them.
    Expire(String),
    /// Purge the binary logs before the named file, although the archive lacks some of them.
    PurgeUnarchived(String),
    /// Keep all files, because the oldest one has not been archived.
    AwaitArchive,
}

/// Returns the seconds for which transactions may not have been archived; `None` if no member archives binlogs.
///
/// While no `backup` job reports, nothing counts as archived, unless the local one `was_off` when it last ran.
pub fn unarchived_secs(observations: &[&Observation], was_off: bool) -> Option<u64> {
    let Some(status) = ClusterBackupStatus::from_observations(observations.iter().copied()) else {
        let may_have_job = observations.is_empty() || observations.iter().any(|o| o.monitoring.host.has_backup_job);
        return (may_have_job && !was_off).then_some(u64::MAX);
    };
    let is_enabled = status.members.iter().any(|(_, member)| member.archive_state != BinlogArchiveState::Off);
    is_enabled.then(|| status.archive_age_secs().unwrap_or(u64::MAX).saturating_add(STATUS_DELAY_SECS))
}

/// Returns how many of the `closed` files the archive can spare. The archiver resumes by finding the last archived
/// commit in the local files, so the newest archived file stays.
fn count_archived(closed: &[BinlogFile], unarchived_secs: Option<u64>) -> usize {
    unarchived_secs
        .map_or(closed.len(), |secs| closed.iter().take_while(|file| file.age_secs > secs).count().saturating_sub(1))
}

/// Decides which of `files`, oldest first, to purge because they are archived and older than `max_age_secs`, where 0
/// means no limit.
pub fn plan_binlog_expiry(
    files: &[BinlogFile],
    max_age_secs: u64,
    unarchived_secs: Option<u64>,
) -> Option<BinlogPurge> {
    let (_, closed) = files.split_last()?;
    let old = closed.iter().take_while(|file| max_age_secs > 0 && file.age_secs > max_age_secs).count();
    match old.min(count_archived(closed, unarchived_secs)) {
        0 => None,
        expired => files.get(expired).map(|file| BinlogPurge::Expire(file.name.clone())),
    }
}

/// Decides which of `files`, oldest first, to purge so that the rest use at most `max_disk_percent` of the disk. Returns
/// `None` if there is nothing to purge.
pub fn plan_binlog_purge(
    files: &[BinlogFile],
    host: &HostStatus,
    max_disk_percent: u8,
    unarchived_secs: Option<u64>,
) -> Option<BinlogPurge> {
    let limit = host.total_bytes? / 100 * u64::from(max_disk_percent);
    // The server writes to the last file, so that one always stays.
    let (_, closed) = files.split_last()?;
    let mut remaining: u64 = files.iter().map(|file| file.bytes).sum();
    let mut excess = 0;
    for file in closed {
        if remaining > limit {
            (remaining, excess) = (remaining - file.bytes, excess + 1);
        }
    }
    if excess == 0 && !host.is_disk_about_to_fill() {
        return None;
    }
    let archived = count_archived(closed, unarchived_secs);
    let name = |index: usize| files.get(index).map(|file| file.name.clone());
    match archived {
        // One file at a time, until the disk has room again.
        0 if excess == 0 => name(1).map(BinlogPurge::PurgeUnarchived),
        _ if excess == 0 => name(1).map(BinlogPurge::Purge),
        _ if archived >= excess => name(excess).map(BinlogPurge::Purge),
        0 if host.is_disk_about_to_fill() => name(excess).map(BinlogPurge::PurgeUnarchived),
        0 => Some(BinlogPurge::AwaitArchive),
        _ => name(archived).map(BinlogPurge::Purge),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::BinlogPurge::{AwaitArchive, Expire, Purge, PurgeUnarchived};
    use super::*;
    use crate::backup_status::member_status::MemberBackupStatus;
    use crate::fixtures::primary_of_three;

    #[test]
    fn oldest_files_are_purged_unless_the_archive_needs_them() {
        // Files 0 to 5 have 1 % of the disk each, and were last written 500, 400, ... 0 s ago.
        let file = |n: u64| BinlogFile { name: n.to_string(), bytes: 1 << 30, age_secs: 500 - 100 * n };
        let files: Vec<BinlogFile> = (0..6).map(file).collect();
        let rows = [
            (6, None, 50, None, "at the limit"),
            (3, None, 50, Some(Purge("3".into())), "no archiving"),
            (0, None, 50, Some(Purge("5".into())), "the active file stays"),
            (3, Some(20), 50, Some(Purge("3".into())), "the archive is current"),
            (3, Some(350), 50, Some(Purge("1".into())), "the newest archived file stays"),
            (3, Some(400), 50, Some(AwaitArchive), "a file from the same second may not be archived"),
            (3, Some(350), 4, Some(Purge("1".into())), "archived files go first"),
            (3, Some(450), 5, Some(AwaitArchive), "the archive is behind"),
            (3, Some(u64::MAX), 5, Some(AwaitArchive), "nothing has been archived"),
            (3, Some(450), 4, Some(PurgeUnarchived("3".into())), "the disk is about to fill"),
            (
                6,
                Some(450),
                0,
                Some(PurgeUnarchived("1".into())),
                "other files fill the disk, and the archive is behind",
            ),
            (6, Some(350), 4, Some(Purge("1".into())), "other files fill the disk, and the archive has the oldest"),
            (6, None, 4, Some(Purge("1".into())), "other files fill the disk, and there is no archive"),
        ];
        check_all_rows(rows, |(percent, unarchived, free_gib, expected, case)| {
            let host =
                HostStatus { total_bytes: Some(100 << 30), free_bytes: Some(free_gib << 30), ..HostStatus::default() };
            assert_eq!(plan_binlog_purge(&files, &host, percent, unarchived), expected, "{case}");
        });
    }

    #[test]
    fn everything_is_unarchived_until_an_archiver_reports_otherwise() {
        let rows = [
            (BinlogArchiveState::Off, None, None),
            (BinlogArchiveState::NoBackup, None, Some(u64::MAX)),
            (BinlogArchiveState::Archiving, Some(5), Some(5 + STATUS_DELAY_SECS)),
        ];
        check_all_rows(rows, |(archive_state, archive_age_secs, expected)| {
            let status = MemberBackupStatus { archive_state, archive_age_secs, ..MemberBackupStatus::default() };
            let member = primary_of_three(0).with(|o| o.monitoring.host.backup_status = Some(Box::new(status)));
            assert_eq!(unarchived_secs(&[&member], false), expected);
        });
    }

    #[test]
    fn everything_is_unarchived_while_the_backup_job_is_stopped() {
        let (without_job, stopped) =
            (primary_of_three(0), primary_of_three(1).with(|o| o.monitoring.host.has_backup_job = true));
        let rows = [
            (vec![&stopped], false, Some(u64::MAX), "the job is stopped"),
            (vec![], false, Some(u64::MAX), "no agent answers"),
            (vec![&stopped], true, None, "the job did not archive"),
            (vec![&without_job], false, None, "there is no job"),
        ];
        check_all_rows(rows, |(observations, was_off, expected, case)| {
            assert_eq!(unarchived_secs(&observations, was_off), expected, "{case}");
        });
    }

    #[test]
    fn old_files_expire_only_once_they_are_archived() {
        let files: Vec<BinlogFile> =
            (0..6).map(|n| BinlogFile { name: n.to_string(), bytes: 1, age_secs: 500 - 100 * n }).collect();
        let rows = [
            (0, None, None),
            (500, None, None),
            (250, None, Some(Expire("3".into()))),
            (250, Some(20), Some(Expire("3".into()))),
            (250, Some(350), Some(Expire("1".into()))),
            (250, Some(u64::MAX), None),
        ];
        check_all_rows(rows, |(max_age_secs, unarchived, expected)| {
            assert_eq!(plan_binlog_expiry(&files, max_age_secs, unarchived), expected, "{max_age_secs} {unarchived:?}");
        });
    }
}
