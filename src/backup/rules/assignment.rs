//! Who takes a backup, who verifies it, who ships logs? All that ask find the same member, so that one does.

use std::time::Duration;

use galera::timestamp::Timestamp;
use galera::wsrep::WsrepLocalState;
use protocol::backup::manifest::{BackupManifest, StoredBackup};
use protocol::backup::restore_rules::{cluster_state_uuid, required_disk_bytes};
use protocol::backup::status::{BackupTask, BinlogArchiveState, MemberBackupStatus};
use protocol::rules::health::has_write_impairment;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::types::observation::{Observation, PeerStatus};

/// Why nobody takes a backup now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoBackupSource {
    /// There is no primary component: what a member has may not be what the cluster has committed.
    NoPrimary,
    /// There are two.
    SplitBrain,
    /// None of these members of it serves without hindrance.
    NoHealthyMember(Vec<String>),
}

/// Whether it has the cluster's data, and its disks take writes. At the end of a backup the server desyncs itself,
/// and then catches up.
fn is_usable_source(observation: &Observation) -> bool {
    let state = observation.wsrep.as_ref().filter(|wsrep| wsrep.is_primary()).map(|wsrep| wsrep.local_state);
    matches!(state, Some(WsrepLocalState::Synced | WsrepLocalState::Donor | WsrepLocalState::Joined))
        && !has_write_impairment(observation)
}

/// Whoever is at it; or else the last of the configuration whose job runs, has not just failed at it, gives no SST, and
/// is not the writer. Balancers prefer the first that is fit, so this one is missed least.
fn select_member<'a>(candidates: impl Iterator<Item = &'a Observation>, task: BackupTask) -> Option<&'a str> {
    let rank =
        |status: &MemberBackupStatus| (status.running_task == Some(task), !status.tasks_in_backoff.contains(&task));
    let is_donor = |observation: &Observation| observation.process.as_ref().is_some_and(|status| status.has_sst_script);
    let is_writer =
        |observation: &Observation| observation.host.backup_status.as_ref().is_some_and(|status| status.is_writer);
    candidates
        .max_by_key(|observation| {
            (observation.host.backup_status.as_deref().map(rank), !is_donor(observation), !is_writer(observation))
        })
        .map(|observation| observation.member.name.as_str())
}

/// The member that takes the backup. `views` are in the order of the configuration.
pub fn select_backup_source(peers: &[PeerStatus]) -> Result<&str, NoBackupSource> {
    let observations = || peers.iter().filter_map(PeerStatus::observation);
    match find_primary_components(observations()) {
        PrimaryComponents::One(primary) => {
            let serving = || observations().filter(|observation| is_usable_source(observation));
            select_member(serving().filter(|observation| observation.missing_tables.is_empty()), BackupTask::Take)
                .or_else(|| select_member(serving(), BackupTask::Take))
                .ok_or(NoBackupSource::NoHealthyMember(primary.members))
        }
        PrimaryComponents::None => Err(NoBackupSource::NoPrimary),
        PrimaryComponents::Split(_) => Err(NoBackupSource::SplitBrain),
    }
}

/// The member that verifies a backup of so many bytes: one with room. Where none has any, one is to say so.
pub fn select_verifier(peers: &[PeerStatus], bytes: u64) -> Option<&str> {
    let observations = || peers.iter().filter_map(PeerStatus::observation);
    let has_space = |observation: &&Observation| {
        let is_verifying = observation
            .host
            .backup_status
            .as_ref()
            .is_some_and(|status| status.running_task == Some(BackupTask::Verify));
        is_verifying || observation.host.free_bytes.is_some_and(|free| free > required_disk_bytes(bytes))
    };
    select_member(observations().filter(has_space), BackupTask::Verify)
        .or_else(|| select_member(observations(), BackupTask::Verify))
}

/// Whether a member restores something: then nothing is removed from the store.
pub fn is_restore_running(peers: &[PeerStatus]) -> bool {
    peers.iter().any(|peer| {
        peer.observation().and_then(|observation| observation.host.backup_status.as_ref()?.running_task)
            == Some(BackupTask::Restore)
    })
}

fn archive_state(peer: &PeerStatus) -> Option<&BinlogArchiveState> {
    Some(
        &peer
            .observation()
            .filter(|observation| is_usable_source(observation))?
            .host
            .backup_status
            .as_ref()?
            .archive_state,
    )
}

/// Whether this member is to ship logs, or to try: no later one says that it does.
pub fn should_archive_binlogs(peers: &[PeerStatus], local_name: &str) -> bool {
    let mut from_here = peers.iter().skip_while(|peer| peer.member.name != local_name);
    from_here.next().and_then(PeerStatus::observation).is_some_and(is_usable_source)
        && !from_here.any(|later| archive_state(later) == Some(&BinlogArchiveState::Archiving))
}

/// Whether the logs cannot go on from this backup: all have tried, and one says that it lacks what follows.
fn is_chain_broken(peers: &[PeerStatus], newest: &BackupManifest) -> bool {
    let states = || peers.iter().filter_map(archive_state);
    let lacks = |state: &BinlogArchiveState| matches!(state, BinlogArchiveState::BinlogGap { backup } if *backup == newest.name);
    states().any(|state| state.has_schema_change_since(newest))
        || states().any(lacks)
            && !states().any(|state| matches!(state, BinlogArchiveState::Archiving | BinlogArchiveState::Standby))
}

/// Whether something is to be done that was `last` done then, and is scheduled for `slot` at the latest. What was
/// missed is made up for, once. A clock that was far ahead does not end the schedule.
fn is_due(last: Option<Timestamp>, slot: Timestamp, now: Timestamp) -> bool {
    const MAX_CLOCK_SKEW: Duration = Duration::from_secs(24 * 3600);
    last.is_none_or(|last| last < slot || last.saturating_sub(MAX_CLOCK_SKEW) > now)
}

/// What is asked of a member.
#[derive(Debug, Clone, Copy)]
pub struct ScheduleState<'a> {
    /// By its clock.
    pub now: Timestamp,
    /// The last time of the schedule of backups that has come.
    pub last_backup_slot: Option<Timestamp>,
    /// The same for verifying.
    pub last_verify_slot: Option<Timestamp>,
    /// Whether logs are shipped, which need a backup to follow.
    pub archive_binlogs: bool,
    /// The version of its server.
    pub server_version: Option<&'a str>,
}

/// What this member is to begin now, the most urgent first. Backups of before a restore or upgrade do not count.
pub fn due_tasks(
    schedule: &ScheduleState,
    backups: &[StoredBackup],
    peers: &[PeerStatus],
    local_name: &str,
) -> Vec<BackupTask> {
    let is_current = |backup: &&StoredBackup| {
        backup.manifest.position.state_uuid() == cluster_state_uuid(peers)
            && schedule.server_version.is_none_or(|version| backup.manifest.matches_server_series(version))
    };
    // Once: where the member's own data is at fault, each one is damaged.
    let to_replace = backups.iter().rev().take_while(|backup| backup.is_corrupt()).count() == 1;
    let newest = backups.last().filter(is_current).filter(|_| !to_replace).map(|backup| &backup.manifest);
    let take = schedule
        .last_backup_slot
        .is_some_and(|slot| is_due(newest.map(|backup| backup.finished_at), slot, schedule.now))
        || schedule.archive_binlogs && newest.is_none_or(|backup| is_chain_broken(peers, backup));
    let verified = backups
        .iter()
        .rev()
        .filter(is_current)
        .filter(|backup| !backup.is_corrupt())
        .find_map(|backup| Some(backup.verification.as_ref()?.verified_at));
    let verify = schedule.last_verify_slot.is_some_and(|slot| is_due(verified, slot, schedule.now))
        && backups.last().is_some_and(|backup| !backup.is_corrupt())
        && newest.is_some_and(|backup| select_verifier(peers, backup.data_bytes) == Some(local_name));
    // A recovery needs the disks more.
    let Ok(source) = select_backup_source(peers) else { return Vec::new() };
    (take && source == local_name)
        .then_some(BackupTask::Take)
        .into_iter()
        .chain(verify.then_some(BackupTask::Verify))
        .collect()
}
