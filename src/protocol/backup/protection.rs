use galera::position::Position;
use galera::uuid::Uuid;

use super::restore_rules::current_state_uuids;
use super::status::{BackupSummary, BinlogArchiveState, MemberBackupStatus};
use crate::types::epoch::EpochHistory;
use crate::types::observation::Observation;

/// The same of all members together.
#[derive(Debug, Clone)]
pub struct ClusterBackupStatus<'a> {
    /// What each says, by its name.
    pub members: Vec<(&'a str, &'a MemberBackupStatus)>,
    /// Where a member stands that serves.
    pub primary_position: Option<Position>,
    /// Where the furthest one stands that is Synced.
    max_synced_seqno: Option<u64>,
    /// Those that may be the cluster's.
    state_uuids: Vec<Uuid>,
}

impl<'a> ClusterBackupStatus<'a> {
    /// None where job `backup` runs on none of these.
    pub fn from_observations(
        observations: impl Iterator<Item = &'a Observation> + Clone,
    ) -> Option<ClusterBackupStatus<'a>> {
        let members: Vec<_> = observations
            .clone()
            .filter_map(|observation| Some((&*observation.member.name, observation.host.backup_status.as_deref()?)))
            .collect();
        let mut serving = observations
            .clone()
            .filter(|observation| observation.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_primary()));
        let primary_position = serving.find_map(|observation| observation.position_status.position());
        let synced = observations
            .clone()
            .filter(|observation| observation.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_synced()));
        let max_synced_seqno =
            synced.filter_map(|observation| Some(observation.position_status.position()?.seqno())).max();
        (!members.is_empty()).then_some(ClusterBackupStatus {
            members,
            primary_position,
            max_synced_seqno,
            state_uuids: current_state_uuids(observations),
        })
    }

    /// The newest backup of this kind, and a member that sees it.
    pub fn newest_matching(&self, predicate: impl Fn(&BackupSummary) -> bool) -> Option<(&'a str, &'a BackupSummary)> {
        let newest_of_member = |(name, entry): &(&'a str, &'a MemberBackupStatus)| {
            Some((*name, entry.backups.iter().rfind(|entry| predicate(entry))?))
        };
        self.members.iter().filter_map(newest_of_member).min_by_key(|(_, entry)| entry.age_secs)
    }

    /// The one to restore: of the cluster's history before any other, proven before not proven, and the newest.
    pub fn best_restore_candidate(&self) -> Option<(&'a str, &'a BackupSummary)> {
        let kinds = [(false, true), (false, false), (true, true), (true, false)];
        kinds.into_iter().find_map(|kind| {
            self.newest_matching(|backup| (self.has_foreign_state_uuid(backup), backup.verified) == kind)
        })
    }

    /// Whether this is of other data than the cluster has.
    pub fn has_foreign_state_uuid(&self, backup: &BackupSummary) -> bool {
        !self.state_uuids.is_empty() && !self.state_uuids.contains(&backup.position.state_uuid())
    }

    /// The newest backup of data that a cluster of this past never had, until a person has restored any. Where all
    /// disks were lost the members begin empty, and only the store knows that there was more.
    pub fn backup_of_unknown_cluster(&self, epoch_history: &EpochHistory) -> Option<&'a BackupSummary> {
        let epochs = epoch_history.epochs();
        let unknown = |backup: &BackupSummary| {
            epochs
                .iter()
                .all(|epoch| epoch.restored_backup.is_none() && epoch.state_uuid != backup.position.state_uuid())
        };
        self.newest_matching(|backup| self.has_foreign_state_uuid(backup) && unknown(backup)).map(|(_, backup)| backup)
    }

    /// The newest backup of this history that is further than all Synced members. Where all disks went back to
    /// snapshots, the members agree, and only the store knows that there was more. The lineage does not tell: where a
    /// cluster was begun by hand, it has only a seqno before which that was not.
    pub fn backup_ahead_of_cluster(&self) -> Option<&'a BackupSummary> {
        /// So old it is, in seconds, when each look at the members is later than it.
        const MIN_AGE_SECS: u64 = 15;
        let synced_at = self.max_synced_seqno?;
        self.newest_matching(|backup| {
            backup.age_secs >= MIN_AGE_SECS
                && !self.has_foreign_state_uuid(backup)
                && backup.position.seqno() > synced_at
        })
        .map(|(_, backup)| backup)
    }

    /// How many seconds old the newest proven backup is, if that is of the cluster's data.
    pub fn verified_backup_age_secs(&self) -> Option<u64> {
        self.newest_matching(|backup| backup.verified && !self.has_foreign_state_uuid(backup))
            .map(|(_, backup)| backup.age_secs)
    }

    /// Whether that is young enough.
    pub fn has_recent_verified_backup(&self) -> bool {
        self.verified_backup_age_secs()
            .is_some_and(|seconds| self.members.iter().any(|(_, status)| seconds <= status.verified_within_secs))
    }

    /// How many seconds ago all that was committed had been shipped.
    pub fn archive_age_secs(&self) -> Option<u64> {
        self.members.iter().filter_map(|(_, status)| status.archive_age_secs).min()
    }

    /// For how many seconds at least no logs were shipped, if that is too long. While nobody serves there are none.
    pub fn overdue_archive_secs(&self) -> Option<u64> {
        let archivers = || {
            self.members
                .iter()
                .map(|(_, status)| status)
                .filter(|status| status.archive_state != BinlogArchiveState::Off)
        };
        let seconds = self.archive_age_secs().or_else(|| archivers().map(|status| status.uptime_secs).max())?;
        (self.primary_position.is_some() && archivers().any(|status| seconds > status.archived_within_secs))
            .then_some(seconds)
    }
}
