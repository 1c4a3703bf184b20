//! Limits the total size of a member's binary logs. MariaDB 10.11 deletes them only by age.
//!
//! The oldest files are purged first, and even below the limit if the disk is about to fill. Files that the `backup` job has not archived yet are kept beyond the limit, until
//! the disk is about to fill. They are then purged too: a gap in the binlog archive ends with the next full backup,
//! which the job takes automatically, whereas full disks stop all writes.

use crate::backup_status::cluster_status::ClusterBackupStatus;
use crate::backup_status::member_status::BinlogArchiveState;
use crate::types::observation::HostStatus;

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
    /// Purge the binary logs before the named file, although the archive lacks some of them.
    PurgeUnarchived(String),
    /// Keep all files, because the oldest one has not been archived.
    AwaitArchive,
}

/// Returns the seconds for which transactions may not have been archived; `None` if no member archives binlogs.
pub fn unarchived_secs(status: &ClusterBackupStatus) -> Option<u64> {
    let is_enabled = status.members.iter().any(|(_, member)| member.archive_state != BinlogArchiveState::Off);
    is_enabled.then(|| status.archive_age_secs().unwrap_or(u64::MAX).saturating_add(STATUS_DELAY_SECS))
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
    // The archiver resumes by finding the last archived commit in the local files, so the newest archived file stays.
    let archived = unarchived_secs
        .map_or(closed.len(), |secs| closed.iter().take_while(|file| file.age_secs > secs).count().saturating_sub(1));
    let name = |index: usize| files.get(index).map(|file| file.name.clone());
    match archived {
        0 if excess == 0 => None,
        // One file at a time, until the disk has room again.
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

    use super::BinlogPurge::{AwaitArchive, Purge, PurgeUnarchived};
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
            (6, Some(450), 0, None, "other files fill the disk, and the archive is behind"),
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
            assert_eq!(
                unarchived_secs(&ClusterBackupStatus::from_observations([&member].into_iter()).unwrap()),
                expected
            );
        });
    }
}
