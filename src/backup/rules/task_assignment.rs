//! Selects the member that takes a backup, verifies it or archives binlogs. Every member evaluates these rules on the
//! same observations, so all select the same member without a lock.

use std::cmp::Reverse;
use std::time::Duration;

use galera::wsrep::WsrepLocalState;
use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::backup_status::member_status::{
    BackupTask, BackupTaskFailure, BinlogArchiveState, FinishedBackupTask, MemberBackupStatus,
};
use protocol::rules::data_rank::{DataRank, data_rank};
use protocol::rules::health::has_write_impairment;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::rules::restore::disk_bytes_for_restore;
use protocol::types::observation::{Observation, PeerStatus};

/// The reason why no member can take a backup at the moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoBackupSourceReason {
    /// There is no primary component, so a member's data may differ from what the cluster has committed.
    NoPrimary,
    /// There is more than one primary component.
    SplitBrain,
    /// None of the listed members of the primary component is a usable backup source.
    NoHealthyMember(Vec<String>),
    /// The data of every usable member is known to differ.
    MembersDiffer,
}

/// Returns whether a member is in the primary component, has the cluster's data and can write to its disks. Donor and
/// Joined are accepted because the server desyncs at the end of a backup and then catches up.
fn is_usable_source(observation: &Observation) -> bool {
    let state = observation.wsrep.as_ref().filter(|wsrep| wsrep.is_primary()).map(|wsrep| wsrep.local_state);
    matches!(state, Some(WsrepLocalState::Synced | WsrepLocalState::Donor | WsrepLocalState::Joined))
        && !has_write_impairment(observation)
        && observation.monitoring.lost_data.restore_wait.is_none()
}

/// Selects the member to run `task`. In order of priority, it prefers a member that runs the `backup` job, is already
/// running the task, is not busy with another task, is not backing off after a
/// failure, is not an SST donor, and is not the writer. Ties go to the last member in the configuration, because load
/// balancers prefer the first healthy one.
fn select_member<'a>(candidates: impl Iterator<Item = &'a Observation>, task: BackupTask) -> Option<&'a str> {
    let rank = |status: &MemberBackupStatus| {
        // A verification waits for a running backup, so that it tests the new one. A member with a local repository
        // stays the backup source, because another member would find its own repository empty and take extra backups.
        let is_busy = task == BackupTask::Take && status.running_task.is_some() && !status.is_local_repository;
        (status.running_task == Some(task), !is_busy, !status.tasks_in_backoff.contains(&task))
    };
    let is_donor = |observation: &Observation| observation.process.as_ref().is_some_and(|status| status.has_sst_script);
    candidates
        .max_by_key(|observation| {
            let status = observation.monitoring.host.backup_status.as_deref();
            (status.map(rank), !is_donor(observation), !observation.is_writer())
        })
        .map(|observation| observation.member.name.as_str())
}

/// Returns the name of the member that should take the backup. `peers` must be in configuration order.
pub fn select_backup_source(peers: &[PeerStatus]) -> Result<&str, NoBackupSourceReason> {
    let observations = || peers.iter().filter_map(PeerStatus::observation);
    match find_primary_components(observations()) {
        PrimaryComponents::One(primary) => {
            let usable = || observations().filter(|observation| is_usable_source(observation));
            let serving = || usable().filter(|observation| data_rank(observation) == DataRank::Agrees);
            select_member(serving().filter(|observation| observation.missing_tables.is_empty()), BackupTask::Take)
                .or_else(|| select_member(serving(), BackupTask::Take))
                .ok_or_else(|| match usable().next() {
                    Some(_) => NoBackupSourceReason::MembersDiffer,
                    None => NoBackupSourceReason::NoHealthyMember(primary.members),
                })
        }
        PrimaryComponents::None => Err(NoBackupSourceReason::NoPrimary),
        PrimaryComponents::Split(_) => Err(NoBackupSourceReason::SplitBrain),
    }
}

/// Returns the member that should verify the newest backup, which has `bytes` of data. Only members that report this
/// backup qualify, because the repository may be each member's own disk. Among them it prefers one with enough disk
/// space. If none has enough, one is still selected so that it reports the error.
pub fn select_verifier(peers: &[PeerStatus], bytes: u64) -> Option<&str> {
    let newest = ClusterBackupStatus::from_observations(peers.iter().filter_map(PeerStatus::observation))
        .and_then(|status| status.newest_matching(|_| true));
    let has_newest = |observation: &&Observation| {
        let mut reported = observation.monitoring.host.backup_status.iter().flat_map(|status| &status.backups);
        newest.is_none_or(|(_, newest)| reported.any(|backup| backup.name == newest.name))
    };
    let observations = || peers.iter().filter_map(PeerStatus::observation).filter(has_newest);
    let has_space = |observation: &&Observation| {
        let is_verifying = observation
            .monitoring
            .host
            .backup_status
            .as_ref()
            .is_some_and(|status| status.running_task == Some(BackupTask::Verify));
        is_verifying || observation.monitoring.host.free_bytes.is_some_and(|free| free > disk_bytes_for_restore(bytes))
    };
    select_member(observations().filter(has_space), BackupTask::Verify)
        .or_else(|| select_member(observations(), BackupTask::Verify))
}

/// How long an errand waits for a sign that the assigned member runs the task. BOSH starts an errand on all instances
/// within a few seconds.
const ASSIGNED_TASK_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an errand waits for the status of a member that has started the task. The task loads that member's disk,
/// which can delay its status.
const STARTED_TASK_TIMEOUT: Duration = Duration::from_secs(60);

/// The state of a task that is assigned to another member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AssignedTaskProgress<'a> {
    /// The task may still start, or the member's status is briefly missing.
    Unknown,
    Running,
    Succeeded,
    Failed(&'a BackupTaskFailure),
    /// The member has not started the task in time, or has stopped reporting.
    NotRunning,
}

/// Derives the state of `task` from the assigned member's `status`.
///
/// `finished_before` is that member's last finished task when the errand started. A change proves that a task has run,
/// even if it was too short for any poll to see. `has_started` says whether an earlier poll found the task running, and
/// `idle_for` is the time since that poll, or else since the errand started.
pub fn assigned_task_progress(
    task: BackupTask,
    status: Option<&MemberBackupStatus>,
    finished_before: Option<FinishedBackupTask>,
    has_started: bool,
    idle_for: Duration,
) -> AssignedTaskProgress<'_> {
    if let Some(status) = status {
        let has_finished =
            status.last_finished_task.is_some_and(|last| last.task == task && Some(last) != finished_before);
        match status.failures.iter().find(|failure| failure.task == task) {
            _ if status.running_task == Some(task) => return AssignedTaskProgress::Running,
            // A task that was killed has a failure, but has not finished.
            Some(failure) if has_finished || has_started => return AssignedTaskProgress::Failed(failure),
            None if has_finished => return AssignedTaskProgress::Succeeded,
            _ => {}
        }
    }
    let timeout = if has_started { STARTED_TASK_TIMEOUT } else { ASSIGNED_TASK_TIMEOUT };
    if idle_for < timeout { AssignedTaskProgress::Unknown } else { AssignedTaskProgress::NotRunning }
}

/// Returns whether any member is restoring a backup. Expired backups are not deleted during a restore.
pub fn is_restore_running(peers: &[PeerStatus]) -> bool {
    peers.iter().any(|peer| {
        peer.observation().and_then(|observation| observation.monitoring.host.backup_status.as_ref()?.running_task)
            == Some(BackupTask::Restore)
    })
}

pub(super) fn archive_state(peer: &PeerStatus) -> Option<&BinlogArchiveState> {
    Some(
        &peer
            .observation()
            .filter(|observation| is_usable_source(observation))?
            .monitoring
            .host
            .backup_status
            .as_ref()?
            .archive_state,
    )
}

/// Returns whether the local member should try to archive binlogs: it is a usable source, and no preferred member reports
/// that it is archiving. A better data rank is preferred, and then a later place in the configuration.
///
/// A differing member thus continues until a better one has taken over. With local repositories, that one first needs a
/// backup of its own.
pub fn should_archive_binlogs(peers: &[PeerStatus], local_name: &str) -> bool {
    let preference = |(place, peer): (usize, &PeerStatus)| (peer.observation().map(|o| Reverse(data_rank(o))), place);
    let members = || peers.iter().enumerate();
    members().find(|(_, peer)| peer.member.name == local_name).is_some_and(|local| {
        local.1.observation().is_some_and(is_usable_source)
            && !members().any(|other| {
                preference(other) > preference(local) && archive_state(other.1) == Some(&BinlogArchiveState::Archiving)
            })
    })
}
