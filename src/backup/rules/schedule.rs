//! Decides which backup tasks are due.

use std::collections::BTreeMap;
use std::time::Duration;

use galera::timestamp::Timestamp;
use protocol::backup_status::member_status::{BackupTask, BinlogArchiveState};
use protocol::rules::restore::cluster_state_uuid;
use protocol::types::observation::PeerStatus;

use super::retention::is_in_future;
use super::task_assignment::{archive_state, select_backup_source, select_verifier};
use crate::repository::manifest::{BackupManifest, BackupTrigger, StoredBackup};

/// Returns whether binlog archiving needs a new backup. That is the case if a member made a local schema change after
/// the `newest` backup, or if all members have tried to continue the chain and at least one reports a gap.
fn is_chain_broken(peers: &[PeerStatus], newest: &BackupManifest) -> bool {
    let states = || peers.iter().filter_map(archive_state);
    let has_gap = |state: &BinlogArchiveState| match state {
        BinlogArchiveState::BinlogGap { backup } => *backup == newest.name,
        _ => false,
    };
    states().any(|state| state.awaits_backup_after_schema_change(&newest.name))
        || states().any(has_gap)
            && !states().any(|state| matches!(state, BinlogArchiveState::Archiving | BinlogArchiveState::Standby))
}

/// Returns whether a task that last ran at `last` is due, given its most recent scheduled time `slot`. Missed slots
/// cause a single catch-up run. A `last` in the future is ignored, so that a wrong clock cannot suspend the schedule.
fn is_due(last: Option<Timestamp>, slot: Timestamp, now: Timestamp) -> bool {
    last.is_none_or(|last| last < slot || is_in_future(last, now))
}

/// The schedules and local facts that determine which backup tasks are due.
#[derive(Debug, Clone, Copy)]
pub struct DueTaskInputs<'a> {
    pub now: Timestamp,
    /// Most recent scheduled backup time; `None` without a backup schedule.
    pub last_backup_slot: Option<Timestamp>,
    /// Most recent scheduled verification time; `None` without a verification schedule.
    pub last_verify_slot: Option<Timestamp>,
    /// Whether binlog archiving is enabled. Archiving needs a full backup to start from.
    pub archive_binlogs: bool,
    /// Whether the recovery window has a break.
    pub is_window_broken: bool,
    /// Version of the installed MariaDB server; `None` if it is not known yet.
    pub server_version: Option<&'a str>,
    /// The local server's current values of the settings that a manifest records; `None` if they are not known.
    pub server_settings: Option<&'a BTreeMap<String, String>>,
}

/// A backup or verification that is due, for the daemon to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DueTask {
    Take(BackupTrigger),
    Verify,
}

impl DueTask {
    pub fn task(self) -> BackupTask {
        match self {
            DueTask::Take(_) => BackupTask::Take,
            DueTask::Verify => BackupTask::Verify,
        }
    }
}

/// How long an automatic backup is kept in use if it has the fault that it was meant to fix. The cause, such as a
/// statement that cannot be replayed, may recur after every backup.
const REPEATED_FAULT_DELAY: Duration = Duration::from_hours(24);

/// Returns why a backup is due, if one is. `newest` is the newest backup of the cluster's current data.
fn due_backup_trigger(
    schedule: &DueTaskInputs,
    newest: Option<&BackupManifest>,
    peers: &[PeerStatus],
) -> Option<BackupTrigger> {
    let Some(newest) = newest else {
        let is_enabled = schedule.last_backup_slot.is_some() || schedule.archive_binlogs;
        return is_enabled.then_some(BackupTrigger::NoUsableBackup);
    };
    let is_recent = !is_due(Some(newest.finished_at), schedule.now.saturating_sub(REPEATED_FAULT_DELAY), schedule.now);
    let is_broken_again = is_recent && newest.trigger == BackupTrigger::WindowBreak;
    let lacks_position_again = is_recent && newest.trigger.is_automatic() && newest.chain_position.is_none();
    // Binlogs are replayed with the settings in the manifest. Only the backup source acts on its own settings, so
    // members with different values do not cause repeated backups.
    let has_outdated_settings = schedule.server_settings.is_some_and(|current| *current != newest.server_settings);
    if schedule.is_window_broken && !is_broken_again {
        Some(BackupTrigger::WindowBreak)
    } else if schedule.archive_binlogs && is_chain_broken(peers, newest) && !lacks_position_again {
        Some(BackupTrigger::NoUsableBackup)
    } else if schedule.archive_binlogs && has_outdated_settings {
        Some(BackupTrigger::SettingsChange)
    } else {
        let is_scheduled =
            schedule.last_backup_slot.is_some_and(|slot| is_due(Some(newest.finished_at), slot, schedule.now));
        is_scheduled.then_some(BackupTrigger::Schedule)
    }
}

/// Returns the tasks that the local member should start now, most urgent first. Backups from before a restore or an
/// upgrade to another MariaDB series are ignored. An automatic backup is verified at once, because no other backup
/// covers the present.
pub fn due_tasks(
    schedule: &DueTaskInputs,
    backups: &[StoredBackup],
    peers: &[PeerStatus],
    local_name: &str,
) -> Vec<DueTask> {
    // Start nothing during an outage: cluster recovery needs the disks more.
    let Ok(source) = select_backup_source(peers) else { return Vec::new() };
    let is_current = |backup: &&StoredBackup| {
        backup.manifest.position.state_uuid() == cluster_state_uuid(peers)
            && schedule.server_version.is_none_or(|version| backup.manifest.matches_server_series(version))
    };
    // Replace a corrupt backup only once: if the member's own data is corrupt, every backup will be.
    let to_replace = backups.iter().rev().take_while(|backup| backup.is_corrupt()).count() == 1;
    let newest = backups.last().filter(is_current).filter(|_| !to_replace);
    let trigger = due_backup_trigger(schedule, newest.map(|backup| &backup.manifest), peers);
    let verified_at = backups
        .iter()
        .rev()
        .filter(is_current)
        .filter(|backup| !backup.is_corrupt())
        .find_map(|backup| Some(backup.verification.as_ref()?.verified_at));
    let verify = schedule.last_verify_slot.zip(newest).is_some_and(|(slot, newest)| {
        let is_urgent = newest.manifest.trigger.is_automatic() && newest.verification.is_none();
        (is_urgent || is_due(verified_at, slot, schedule.now))
            && !newest.is_corrupt()
            && select_verifier(peers, newest.manifest.data_bytes) == Some(local_name)
    });
    let take = trigger.filter(|_| source == local_name).map(DueTask::Take);
    take.into_iter().chain(verify.then_some(DueTask::Verify)).collect()
}
