//! Decides whether `backup remove` needs a confirmation.

use std::time::Duration;

use galera::timestamp::Timestamp;

use super::retention::expired_backups;
use crate::repository::manifest::StoredBackup;

/// The reason why deleting a backup may lose the last copy of some data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
pub enum RemovalRisk {
    /// no other good backup has its state UUID
    OnlyBackup,
    /// no newer good backup has its state UUID
    NewestBackup,
    /// no newer backup with its state UUID has been verified
    NewestVerifiedBackup,
    /// this cluster cannot use it, and so cannot tell whether another backup has its data
    UnknownContent,
}

/// Returns the risk of deleting the backup called `name`; `None` if another one replaces it. `backups` are the usable
/// ones, oldest first. The backups at risk are those that retention keeps whatever their age and number.
pub fn removal_risk(backups: &[StoredBackup], name: &str) -> Option<RemovalRisk> {
    let Some(backup) = backups.iter().find(|stored| stored.manifest.name == name) else {
        return Some(RemovalRisk::UnknownContent);
    };
    let state_uuid = backup.manifest.position.state_uuid();
    let is_good_alternative = |other: &&StoredBackup| {
        other.manifest.name != name && !other.is_corrupt() && other.manifest.position.state_uuid() == state_uuid
    };
    let Some(newest_alternative) = backups.iter().rfind(is_good_alternative) else {
        return Some(RemovalRisk::OnlyBackup);
    };
    if backup.is_corrupt() || expired_backups(backups, 1, Duration::ZERO, Timestamp(u64::MAX)).contains(&backup) {
        None
    } else if newest_alternative.manifest.sequence_number < backup.manifest.sequence_number {
        Some(RemovalRisk::NewestBackup)
    } else {
        Some(RemovalRisk::NewestVerifiedBackup)
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::RemovalRisk::*;
    use super::*;
    use crate::rules::tests::stored_backups;

    #[test]
    fn last_good_backup_of_each_state_uuid_needs_a_confirmation() {
        let rows = [
            ("1*", "1", Some(OnlyBackup)),
            ("1* 2h* 3h*", "1", Some(OnlyBackup)),
            ("1 2!", "1", Some(OnlyBackup)),
            ("1!", "1", Some(OnlyBackup)),
            ("1* 2*", "2", Some(NewestBackup)),
            ("1* 2* 3!", "2", Some(NewestBackup)),
            ("1* 2", "1", Some(NewestVerifiedBackup)),
            ("1*", "unreadable", Some(UnknownContent)),
            ("1* 2*", "1", None),
            ("1 2", "1", None),
            ("1* 2!", "2", None),
        ];
        check_all_rows(rows, |(all, name, risk)| assert_eq!(removal_risk(&stored_backups(all), name), risk, "{all}"));
    }
}
