//! The backup daemon, which monit runs on each member. It starts scheduled tasks, archives binlogs, and writes a status
//! file for the agent.
//!
//! Each of these duties has its own thread, because both the repository and the server may hang.

pub(crate) mod binlog_archive;
mod contents;
mod scheduler;
mod segment_cache;

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::state::backup_status_file;
use host::{clock, log};
use protocol::backup_status::member_status::{
    BackupSummary, BackupTask, BackupTaskFailure, BinlogArchiveState, MemberBackupStatus,
};
use protocol::backup_status::recovery_window::RecoveryWindow;
use protocol::backup_status::repository_contents::RepositoryContents;
use protocol::coordinator::is_synced;
use protocol::exit_codes::ProgramExit;
use protocol::types::observation::PeerStatus;

use crate::context::BackupContext;
use crate::repository::manifest::StoredBackup;
use crate::rules::binlog_chain::BinlogSegment;
use crate::rules::retention::is_in_future;
use crate::rules::task_assignment::should_archive_binlogs;
use crate::rules::task_failures;
use crate::storage::config::StorageConfig;

/// Number of recent backups included in the member's status, in addition to the newest verified one and the one
/// that ends the recovery window.
const MAX_REPORTED_BACKUPS: usize = 5;

struct BackupDaemon<'a> {
    context: &'a BackupContext,
    started_at: Instant,
    state: Mutex<BackupDaemonState>,
}

#[derive(Default)]
struct BackupDaemonState {
    /// Result of the last successful listing of the repository; `None` until there is one.
    backups: Option<Vec<StoredBackup>>,
    recovery_window: Option<RecoveryWindow>,
    contents: Option<RepositoryContents>,
    /// Segments that this member has archived since the last poll of the repository.
    new_segments: Vec<BinlogSegment>,
    /// Whether the last archived segment has been deleted, so that archiving must resume from an earlier commit.
    is_chain_end_lost: bool,
    server_version: Option<String>,
    /// Error from the last attempt to list the repository; `None` if it succeeded.
    list_failure: Option<BackupTaskFailure>,
    /// Describes the files that failed authentication in the last listing.
    authentication_failure: Option<BackupTaskFailure>,
    /// Describes a backup of the last listing that is unusable and may be the newest.
    unusable_newest_backup: Option<BackupTaskFailure>,
    archive_state: BinlogArchiveState,
    /// The instant before which all committed transactions have been archived.
    archived_until: Option<Instant>,
    /// Scheduled tasks that failed, each with the earliest time of its next attempt.
    backoff_until: Vec<(BackupTask, Instant)>,
}

/// Runs the backup daemon until it is killed. `config` is the configuration file passed to the task processes, which
/// exit with the daemon.
pub fn run_daemon(context: &BackupContext, config: &Path) -> Result<ProgramExit> {
    let archive_state =
        if context.config.archive_binlogs { BinlogArchiveState::Standby } else { BinlogArchiveState::Off };
    let daemon = BackupDaemon {
        context,
        started_at: Instant::now(),
        state: Mutex::new(BackupDaemonState { archive_state, ..BackupDaemonState::default() }),
    };
    std::thread::scope(|threads| {
        threads.spawn(|| daemon.run_schedule_loop(config));
        if context.config.archive_binlogs {
            threads.spawn(|| daemon.run_archive_loop());
        }
        let mut last_write_ok = true;
        loop {
            let written =
                backup_status_file::write_backup_status(&context.member.paths.run_dir, &daemon.build_status());
            if let (Err(e), true) = (&written, last_write_ok) {
                log::warn("backup.status_write_failed", &[("reason", &format!("{e:#}"))]);
            }
            last_write_ok = written.is_ok();
            sleep(backup_status_file::STATUS_WRITE_INTERVAL);
        }
    })
}

fn log_archive_state(state: &BinlogArchiveState) {
    let log_paused = |reason: &str| log::warn("binlog_archive.paused", &[("reason", &reason)]);
    match state {
        BinlogArchiveState::Archiving => log::info("binlog_archive.active", &[]),
        BinlogArchiveState::Off | BinlogArchiveState::Standby => log::info("binlog_archive.standby", &[]),
        BinlogArchiveState::NoBackup => log_paused("waiting for the first full backup"),
        BinlogArchiveState::BinlogGap { .. } => log_paused("this member's binlog lacks the next transactions"),
        BinlogArchiveState::LocalSchemaChange { .. } => log_paused("RSU schema change; waiting for a new full backup"),
        BinlogArchiveState::Failed { reason } => log::error("binlog_archive.failed", &[("reason", reason)]),
    }
}

impl BackupDaemon<'_> {
    fn lock_state(&self) -> MutexGuard<'_, BackupDaemonState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn poll_members(&self) -> Vec<PeerStatus> {
        AgentClient::from_config(&self.context.member)
            .poll_cached_observations(&self.context.member.cluster.members.iter().collect::<Vec<_>>())
    }

    fn run_archive_loop(&self) {
        let (local_name, mut cursor) = (&self.context.member.instance, None);
        loop {
            let (started_at, peers, backups) = (Instant::now(), self.poll_members(), self.lock_state().backups.clone());
            let before = self.lock_state().archive_state.clone();
            if std::mem::take(&mut self.lock_state().is_chain_end_lost) {
                cursor = None;
            }
            // After a local schema change, other members keep archiving. This member must not continue from their
            // segments, because its rows match the altered tables.
            let altered = backups
                .iter()
                .flatten()
                .last()
                .is_some_and(|newest| before.awaits_backup_after_schema_change(&newest.manifest.name));
            let result = match backups.filter(|_| should_archive_binlogs(&peers, local_name)) {
                _ if altered => Ok(before),
                Some(backups) => {
                    binlog_archive::archive_pending_binlogs(self.context, &backups, &mut cursor, |segment| {
                        self.lock_state().new_segments.push(segment);
                    })
                }
                None => {
                    cursor = None;
                    Ok(BinlogArchiveState::Standby)
                }
            };
            let new_state = result.unwrap_or_else(|e| BinlogArchiveState::Failed { reason: format!("{e:#}") });
            let mut state = self.lock_state();
            // Only a Synced member is up to date: a donor may have applied nothing for hours.
            if new_state == BinlogArchiveState::Archiving
                && peers.iter().any(|peer| peer.member.name == *local_name && is_synced(peer))
            {
                state.archived_until = Some(started_at);
            }
            if std::mem::discriminant(&new_state) != std::mem::discriminant(&state.archive_state) {
                log_archive_state(&new_state);
            }
            state.archive_state = new_state;
            drop(state);
            sleep(self.context.config.interval);
        }
    }

    fn tasks_in_backoff(&self) -> Vec<BackupTask> {
        let mut state = self.lock_state();
        state.backoff_until.retain(|(_, until)| Instant::now() < *until);
        state.backoff_until.iter().map(|(task, _)| *task).collect()
    }

    fn build_status(&self) -> MemberBackupStatus {
        let (config, now, mut backing_off) = (&self.context.config, clock::now(), self.tasks_in_backoff());
        let last_finished_task = self.context.last_finished_task();
        // Check for a running task before and after reading the failures, so that a task that starts or ends in between
        // is not reported as killed.
        let (before, failures) = (
            self.context.running_task(),
            [BackupTask::Take, BackupTask::Verify, BackupTask::Prune].map(|task| self.context.last_failure(task)),
        );
        let running_task = self.context.running_task().or(before);
        let state = self.lock_state();
        let backups = state.backups.as_deref().unwrap_or_default();
        let is_unresolved = |entry: &BackupTaskFailure| {
            !(entry.reason.is_empty() && running_task.is_some()) && task_failures::is_unresolved(entry, backups)
        };
        let [take, verify, prune] = failures.map(|failure| failure.filter(is_unresolved));
        let verify = verify
            .or_else(|| state.unusable_newest_backup.clone())
            .or_else(|| task_failures::corrupt_newest_backup(backups, &self.context.member.instance));
        let failures = [state.list_failure.clone(), state.authentication_failure.clone(), take, verify, prune]
            .into_iter()
            .flatten()
            .collect();
        if state.list_failure.is_some() {
            backing_off = vec![BackupTask::Take, BackupTask::Verify];
        }
        let usable = |entry: &StoredBackup| {
            !entry.is_corrupt()
                && state.server_version.as_ref().is_none_or(|now| entry.manifest.matches_server_series(now))
        };
        let newest_verified = backups.iter().rposition(StoredBackup::is_fully_verified);
        let window = state.recovery_window.as_ref();
        let ends_window = |entry: &StoredBackup| window.is_some_and(|window| window.backup == entry.manifest.name);
        let is_reported = |(index, entry): &(usize, &StoredBackup)| {
            let is_recent = index + MAX_REPORTED_BACKUPS >= backups.len();
            usable(entry) && (is_recent || newest_verified == Some(*index) || ends_window(entry))
        };
        let summarize = |(_, entry): (usize, &StoredBackup)| BackupSummary {
            name: entry.manifest.name.clone(),
            position: entry.manifest.position,
            age_secs: now.millis_since(entry.manifest.finished_at) / 1000,
            is_dated_in_future: is_in_future(entry.manifest.finished_at, now),
            verified: entry.is_fully_verified(),
            broken_tables: entry.broken_tables().to_vec(),
            has_chain_position: entry.manifest.chain_position.is_some(),
        };
        // If archiving hangs or lags here, report standby so that another member takes over.
        let late =
            state.archived_until.is_none_or(|when| when.elapsed() > 3 * config.interval + Duration::from_secs(3));
        MemberBackupStatus {
            running_task,
            last_finished_task,
            tasks_in_backoff: backing_off,
            backups: backups.iter().enumerate().filter(is_reported).map(summarize).collect(),
            recovery_window: window
                .filter(|_| backups.iter().any(|entry| ends_window(entry) && usable(entry)))
                .cloned(),
            contents: state.contents.clone(),
            is_local_repository: match &config.storage {
                StorageConfig::Directory(dir) => self.context.member.paths.state_dir.starts_with(&dir.mounted_at),
                _ => false,
            },
            failures,
            archive_state: if state.archive_state == BinlogArchiveState::Archiving && late {
                BinlogArchiveState::Standby
            } else {
                state.archive_state.clone()
            },
            archive_age_secs: state.archived_until.map(|when| when.elapsed().as_secs()),
            uptime_secs: self.started_at.elapsed().as_secs(),
            keep_for_secs: config.keep_for.as_secs(),
            verified_within_secs: config.verified_within.as_secs(),
            archived_within_secs: config.archived_within.as_secs(),
        }
    }
}
