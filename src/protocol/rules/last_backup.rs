//! The part of the [leave rule](super::leave) that keeps BOSH from deleting the disk with the last good backup.
//!
//! A member may be deleted if the members that stay have a backup that is no older than its newest one, and a verified
//! backup that is no older than its newest verified one. Of members that are deleted together, the one with the newest
//! backup therefore refuses.

use super::leave::{BoshStopIntent, LeaveRefused};
use crate::types::observation::PeerStatus;

/// A complete backup on the member's persistent disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalBackup {
    /// Starts with the time of the backup, so that names sort by age.
    pub name: String,
    /// Whether the backup has had a test restore.
    pub is_verified: bool,
}

/// Refuses the stop if it would delete one of `local` for which the members that stay have no replacement.
pub fn check_last_backup(
    local: &[LocalBackup],
    others: &[PeerStatus],
    intent: BoshStopIntent,
) -> Result<(), LeaveRefused> {
    if !intent.instance_deleted || intent.deployment_deleted {
        return Ok(());
    }
    let staying = others.iter().filter_map(PeerStatus::observation).filter(|peer| !peer.being_deleted);
    let remaining = staying.flat_map(|peer| &peer.monitoring.host.backup_status).flat_map(|status| &status.backups);
    let is_replaced = |own: &LocalBackup| {
        remaining.clone().any(|other| other.name >= own.name && (other.verified || !own.is_verified))
    };
    match local.iter().filter(|own| !is_replaced(own)).map(|own| &own.name).max() {
        Some(name) => Err(LeaveRefused::LastBackup(name.clone())),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::backup_status::member_status::{BackupSummary, MemberBackupStatus};
    use crate::fixtures::{primary_of_three, reachable, unreachable_peer};

    fn peer(backups: &[(&str, bool)], being_deleted: bool) -> PeerStatus {
        let peer = primary_of_three(1);
        let summarize = |&(name, verified): &(&str, bool)| BackupSummary {
            name: name.into(),
            position: peer.position_status.position().unwrap(),
            age_secs: 0,
            is_dated_in_future: false,
            verified,
            broken_tables: Vec::new(),
            has_chain_position: false,
        };
        let status = MemberBackupStatus { backups: backups.iter().map(summarize).collect(), ..Default::default() };
        reachable(
            peer.with(|o| (o.being_deleted, o.monitoring.host.backup_status) = (being_deleted, Some(Box::new(status)))),
        )
    }

    #[test]
    fn disk_is_deleted_only_if_a_member_that_stays_has_backups_that_are_as_good() {
        let local =
            [("2", true), ("4", false)].map(|(name, is_verified)| LocalBackup { name: name.into(), is_verified });
        let update = BoshStopIntent::default();
        let delete = BoshStopIntent { instance_deleted: true, ..update };
        let rows = [
            (peer(&[], false), delete, Some("4"), "the only backups"),
            (unreachable_peer(1), delete, Some("4"), "unknown backups"),
            (peer(&[("3", true)], false), delete, Some("4"), "an older backup"),
            (peer(&[("1", true), ("5", false)], false), delete, Some("2"), "a newer backup that is not verified"),
            (peer(&[("3", true), ("5", false)], false), delete, None, "newer backups of both kinds"),
            (peer(&[("2", true), ("4", false)], false), delete, None, "copies"),
            (peer(&[("5", true)], true), delete, Some("4"), "that member is deleted too"),
            (peer(&[], false), update, None, "the disk stays"),
            (peer(&[], false), BoshStopIntent { deployment_deleted: true, ..delete }, None, "delete-deployment"),
        ];
        check_all_rows(rows, |(peer, intent, expected, case)| {
            let expected = expected.map(|name| LeaveRefused::LastBackup(name.into()));
            assert_eq!(check_last_backup(&local, &[peer], intent).err(), expected, "{case}");
        });
    }
}
