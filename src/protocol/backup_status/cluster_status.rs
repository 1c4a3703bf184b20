//! Combines the members' backup status to determine how well the cluster's data is protected.

use galera::position::Position;
use galera::uuid::Uuid;

use super::member_status::{BackupSummary, BinlogArchiveState, MemberBackupStatus};
use super::recovery_window::RecoveryWindow;
use crate::rules::restore::current_state_uuid_candidates;
use crate::types::epoch::EpochHistory;
use crate::types::observation::Observation;

/// Backup status of the whole cluster, combined from the reports of all reachable members.
#[derive(Debug, Clone)]
pub struct ClusterBackupStatus<'a> {
    /// Name and backup status of each member that runs the `backup` job.
    pub members: Vec<(&'a str, &'a MemberBackupStatus)>,
    /// Position of a member of the primary component; `None` if no such member reports one.
    pub primary_position: Option<Position>,
    /// Highest seqno among the Synced members.
    max_synced_seqno: Option<u64>,
    /// Candidates for the cluster's current state UUID; see [`current_state_uuid_candidates`].
    state_uuids: Vec<Uuid>,
    /// Seconds since an operator last accepted the cluster's data.
    accepted_secs_ago: Option<u64>,
}

impl<'a> ClusterBackupStatus<'a> {
    /// Combines the members' backup status. Returns `None` if none of them runs the `backup` job.
    pub fn from_observations(
        observations: impl Iterator<Item = &'a Observation> + Clone,
    ) -> Option<ClusterBackupStatus<'a>> {
        let members: Vec<_> = observations
            .clone()
            .filter_map(|observation| {
                Some((&*observation.member.name, observation.monitoring.host.backup_status.as_deref()?))
            })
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
        let secs_since_acceptance = |observation: &Observation| {
            let accepted_at = observation.monitoring.lost_data.record.accepted_at?;
            Some(observation.monitoring.host.clock_unix_secs?.saturating_sub(accepted_at.0 / 1000))
        };
        let accepted_secs_ago = observations.clone().filter_map(secs_since_acceptance).min();
        (!members.is_empty()).then_some(ClusterBackupStatus {
            members,
            primary_position,
            max_synced_seqno,
            accepted_secs_ago,
            state_uuids: current_state_uuid_candidates(observations),
        })
    }

    /// Returns the newest backup that satisfies `predicate`, with the name of a member that reports it.
    pub fn newest_matching(&self, predicate: impl Fn(&BackupSummary) -> bool) -> Option<(&'a str, &'a BackupSummary)> {
        let newest_of_member = |(name, entry): &(&'a str, &'a MemberBackupStatus)| {
            Some((*name, entry.backups.iter().rfind(|entry| predicate(entry))?))
        };
        self.members.iter().filter_map(newest_of_member).min_by_key(|(_, entry)| entry.age_secs)
    }

    /// Returns the recovery window of the cluster's current data; `None` if no member reports one for its state UUID.
    pub fn recovery_window(&self) -> Option<&'a RecoveryWindow> {
        self.member_with_best_window()?.1.recovery_window.as_ref()
    }

    /// Returns the member that reports the best recovery window for the current data. Prefers the archiving member,
    /// whose listing includes the segments that it has just written, and otherwise the window that ends last.
    fn member_with_best_window(&self) -> Option<(&'a str, &'a MemberBackupStatus)> {
        let rank = |status: &MemberBackupStatus| {
            let window = status.recovery_window.as_ref()?;
            let is_current = self.state_uuids.is_empty() || self.state_uuids.contains(&window.state_uuid);
            let is_archiving = status.archive_state == BinlogArchiveState::Archiving;
            is_current.then_some((is_archiving, window.to, window.breaks.len(), window.verified_to))
        };
        self.members.iter().copied().filter(|(_, status)| rank(status).is_some()).max_by_key(|(_, status)| rank(status))
    }

    /// Returns the best backup to restore, with the name of a member that reports it. That is the backup that reaches
    /// the end of the recovery window. Without a window, prefers the cluster's state UUID, then verified backups, then
    /// the newest.
    pub fn best_restore_candidate(&self) -> Option<(&'a str, &'a BackupSummary)> {
        if let Some((member, status)) = self.member_with_best_window()
            && let Some(window) = &status.recovery_window
            && let Some(backup) = status.backups.iter().find(|backup| backup.name == window.backup)
        {
            return Some((member, backup));
        }
        let kinds = [(false, true), (false, false), (true, true), (true, false)];
        kinds.into_iter().find_map(|kind| {
            self.newest_matching(|backup| (self.has_foreign_state_uuid(backup), backup.verified) == kind)
        })
    }

    /// Returns whether the backup's state UUID differs from the cluster's. Returns `false` if the cluster's is unknown.
    pub fn has_foreign_state_uuid(&self, backup: &BackupSummary) -> bool {
        !self.state_uuids.is_empty() && !self.state_uuids.contains(&backup.position.state_uuid())
    }

    /// Returns whether an operator has accepted the cluster's data since the backup was taken.
    fn is_given_up(&self, backup: &BackupSummary) -> bool {
        // Each of the ages is up to two seconds old.
        self.accepted_secs_ago.is_some_and(|secs| backup.age_secs.saturating_add(2) >= secs)
    }

    /// Returns the newest backup whose state UUID appears nowhere in `epoch_history`, unless an operator has restored a
    /// backup. After the loss of all disks the members bootstrap an empty cluster, and such a backup is the only
    /// evidence of the lost data.
    pub fn newest_backup_with_unknown_state_uuid(&self, epoch_history: &EpochHistory) -> Option<&'a BackupSummary> {
        let epochs = epoch_history.epochs();
        let unknown = |backup: &BackupSummary| {
            epochs.iter().all(|epoch| epoch.restore.is_none() && epoch.state_uuid != backup.position.state_uuid())
        };
        self.newest_matching(|backup| {
            self.has_foreign_state_uuid(backup) && unknown(backup) && !self.is_given_up(backup)
        })
        .map(|(_, backup)| backup)
    }

    /// Returns the newest backup that has the cluster's state UUID but a higher seqno than every Synced member.
    ///
    /// If all disks were rolled back to snapshots, the members agree with each other, and such a backup is the only
    /// evidence of the lost commits. The epoch history cannot be used for this check, because it records only a lower
    /// bound for the seqno of a manual bootstrap.
    pub fn backup_ahead_of_cluster(&self) -> Option<&'a BackupSummary> {
        /// Minimum backup age, which guarantees that every member's position was polled after the backup finished.
        const MIN_AGE_SECS: u64 = 15;
        let synced_at = self.max_synced_seqno?;
        self.newest_matching(|backup| {
            backup.age_secs >= MIN_AGE_SECS
                && !self.has_foreign_state_uuid(backup)
                && !self.is_given_up(backup)
                && backup.position.seqno() > synced_at
        })
        .map(|(_, backup)| backup)
    }

    /// Returns the age of the newest verified backup that has the cluster's state UUID.
    ///
    /// A wrong clock must not make a backup look recent. Backups dated in the future are therefore ignored, and the
    /// highest age that any member reports counts.
    pub fn verified_backup_age_secs(&self) -> Option<u64> {
        let (_, newest) = self.newest_matching(|backup| {
            backup.verified && !backup.is_dated_in_future && !self.has_foreign_state_uuid(backup)
        })?;
        let reports = self.members.iter().flat_map(|(_, status)| &status.backups);
        reports.filter(|backup| backup.name == newest.name).map(|backup| backup.age_secs).max()
    }

    /// Returns whether the cluster's newest verified backup is within the `verified_within` limit.
    pub fn has_recent_verified_backup(&self) -> bool {
        self.verified_backup_age_secs()
            .is_some_and(|seconds| self.members.iter().any(|(_, status)| seconds <= status.verified_within_secs))
    }

    /// Returns the seconds since the binlog archive was last up to date; `None` if no member reports that it ever was.
    pub fn archive_age_secs(&self) -> Option<u64> {
        self.members.iter().filter_map(|(_, status)| status.archive_age_secs).min()
    }

    /// Returns a lower bound for the seconds since binlogs were last archived, if it exceeds `archived_within`. Returns
    /// `None` without a primary component, because nothing is committed then.
    pub fn archive_age_secs_if_overdue(&self) -> Option<u64> {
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
