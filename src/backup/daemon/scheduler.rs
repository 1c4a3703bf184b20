//! Polls the repository and starts a backup or verification when one is due and assigned to this member. The repository
//! is the only record of when a task last ran.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context, Result};
use galera::timestamp::Timestamp;
use host::processes::child_command::own_program_command;
use host::processes::tool_process::KillOnDropChild;
use host::{clock, log, sql};
use protocol::backup_status::member_status::{BackupTask, BackupTaskFailure};
use protocol::backup_status::recovery_window::{RecoveryWindow, WindowBreak};
use protocol::exit_codes::ProgramExit;

use super::BackupDaemon;
use super::contents::summarize_repository;
use super::segment_cache::SegmentCache;
use crate::config::CronSchedule;
use crate::io_guards::command_killed_with_parent;
use crate::output::format_authentication_warning;
use crate::rebuild::prepared_datadir;
use crate::rebuild::server_settings::query_server_settings;
use crate::repository::ForeignRepository;
use crate::repository::manifest::StoredBackup;
use crate::rules::coverage::BackupCoverage;
use crate::rules::schedule::{DueTask, DueTaskInputs, due_tasks};
use crate::sandbox::Sandbox;

/// Number of consecutive polls in which a task must be due before it starts, because peer status is a few seconds old.
const CONFIRMATION_POLLS: u32 = 4;
/// Number of consecutive polls in which a task must be due before a member other than the last one starts it. The
/// longer wait allows for BOSH updating the last member.
const STANDBY_CONFIRMATION_POLLS: u32 = 30;
/// After a task fails, the member retries it only after this many poll intervals plus four times the task's duration.
const FAILURE_BACKOFF_INTERVALS: u32 = 60;

impl BackupDaemon<'_> {
    pub(super) fn run_schedule_loop(&self, config: &Path) {
        let (mut run, mut consecutive_polls, mut version) = (None::<(BackupTask, KillOnDropChild, Instant)>, 0, None);
        let mut due_before = None;
        let mut segments = SegmentCache::default();
        loop {
            run = run.and_then(|(task, mut child, started_at)| match child.0.try_wait() {
                Ok(None) => Some((task, child, started_at)),
                exit => {
                    self.on_task_exit(
                        task,
                        started_at,
                        exit.is_ok_and(|status| status.is_some_and(|exit_status| exit_status.success())),
                    );
                    None
                }
            });
            let idle = run.is_none() && self.context.running_task().is_none();
            if idle && prepared_datadir::has_leftover_staging_dir(self.context) {
                let cleared = self.context.run_exclusively(BackupTask::Verify, || {
                    prepared_datadir::remove_scratch_server_and_staging_dir(self.context).map(|()| ProgramExit::Done)
                });
                log::info("backup.leftovers_removed", &[("removed", &cleared.is_ok())]);
            }
            version = version.or_else(|| prepared_datadir::installed_server_version(self.context).ok());
            self.lock_state().server_version.clone_from(&version);
            let task = self
                .poll_repository(&mut segments)
                .filter(|_| idle)
                .and_then(|backups| self.next_due_task(&backups, version.as_deref()));
            consecutive_polls = if task.is_some() && task == due_before { consecutive_polls + 1 } else { 1 };
            due_before = task;
            if let Some(task) = task.filter(|_| {
                consecutive_polls
                    >= if self.context.is_last_configured_member() {
                        CONFIRMATION_POLLS
                    } else {
                        STANDBY_CONFIRMATION_POLLS
                    }
            }) {
                log::info("backup.due", &[("task", &format!("{task:?}"))]);
                match spawn_task(config, task, self.context.sandbox.as_ref()) {
                    Ok(child) => run = Some((task.task(), child, Instant::now())),
                    Err(e) => log::error("backup.spawn_failed", &[("reason", &format!("{e:#}"))]),
                }
                consecutive_polls = 0;
            }
            std::thread::sleep(self.context.config.interval);
        }
    }

    /// Updates the backups, the recovery window and the recorded failures. Returns the backups, or `None` if the
    /// repository could not be listed.
    fn poll_repository(&self, cache: &mut SegmentCache) -> Option<Vec<StoredBackup>> {
        let failures =
            [BackupTask::Take, BackupTask::Verify, BackupTask::Prune].map(|task| self.context.last_failure(task));
        let known_breaks = breaks_of(&self.lock_state().recovery_window).to_vec();
        let known_gap_end = gap_end_of(&self.lock_state().recovery_window);
        let new_gap_end =
            |window: &Option<RecoveryWindow>| gap_end_of(window).filter(|end| Some(*end) != known_gap_end);
        let is_listing_due = cache.count_poll();
        let listed = self.list_repository(cache, is_listing_due).and_then(|(backups, window)| {
            // Confirm a new break or gap. The cache lacks what other members archive, and a listing can miss a file
            // that is written while it runs.
            match breaks_of(&window).iter().all(|found| known_breaks.contains(found)) && new_gap_end(&window).is_none()
            {
                true => Ok((backups, window)),
                false => self.list_repository(cache, true),
            }
        });
        let (backups, window) = listed.inspect_err(|e| self.on_list_failure(e)).ok()?;
        for found in breaks_of(&window).iter().filter(|found| !known_breaks.contains(found)) {
            log::warn("backup.window_broken", &[("reason", found)]);
        }
        if let Some(from) = new_gap_end(&window) {
            log::warn("backup.window_starts_after_gap", &[("from", &from)]);
        }
        for failure in failures.into_iter().flatten() {
            if let Err(e) = self.context.update_failure(failure, &backups) {
                log::warn("backup.status_write_failed", &[("reason", &format!("{e:#}"))]);
            }
        }
        let mut state = self.lock_state();
        let newest_name = |backups: &[StoredBackup]| backups.last().map(|newest| newest.manifest.name.clone());
        // A failure to verify one backup must not delay the verification of its replacement.
        if state.backups.as_deref().and_then(newest_name) != newest_name(&backups) {
            state.backoff_until.retain(|(task, _)| *task != BackupTask::Verify);
        }
        state.list_failure = None;
        state.recovery_window = window;
        Some(state.backups.insert(backups).clone())
    }

    /// Lists the backups, and computes the recovery window from them and the cached or newly listed segments.
    fn list_repository(
        &self,
        cache: &mut SegmentCache,
        list_segments: bool,
    ) -> Result<(Vec<StoredBackup>, Option<RecoveryWindow>)> {
        let repository = &self.context.repository;
        cache.segments.append(&mut self.lock_state().new_segments);
        // List segments before backups. A new chain's backup is written first, so no segment is seen without it.
        let listed = list_segments.then(|| repository.segment_inventory(None)).transpose()?;
        let inventory = repository.inventory_for_writing()?;
        let segments = listed.as_ref().map_or(&cache.segments, |listed| &listed.segments);
        self.lock_state().contents = Some(summarize_repository(&inventory, segments));
        // Files that fail authentication have their own report.
        self.lock_state().unusable_newest_backup = match inventory.backups_up_to_newest() {
            Err(error) if !inventory.unreadable.is_empty() => Some(BackupTaskFailure {
                task: BackupTask::Verify,
                failed_at: clock::now(),
                reason: format!("{error:#}"),
                last_success: None,
            }),
            _ => None,
        };
        let (backups, unauthenticated) = (inventory.backups_ignoring_unusable().to_vec(), inventory.unauthenticated);
        let chain = backups.last().and_then(|newest| Some(&*newest.manifest.chain_position.as_ref()?.chain));
        if let Some(listed) = listed {
            self.on_authentication_result(
                repository.describe_unauthenticated(&[unauthenticated, listed.unauthenticated].concat()),
            );
            if cache.replace(listed.segments, chain) {
                self.lock_state().is_chain_end_lost = true;
            }
        }
        let window = BackupCoverage::new(&backups, &cache.segments).with_epochs(&self.context.epoch_history()).window;
        Ok((backups, window))
    }

    /// Reports the files that fail authentication, or clears the report if there is no `problem`.
    fn on_authentication_result(&self, problem: Option<String>) {
        let mut state = self.lock_state();
        if let (Some(reason), None) = (&problem, &state.authentication_failure) {
            log::warn("backup.authentication_failed", &[("reason", reason)]);
        }
        state.authentication_failure = problem.map(|reason| BackupTaskFailure {
            task: BackupTask::Authenticate,
            failed_at: clock::now(),
            reason: format_authentication_warning(&reason),
            last_success: None,
        });
    }

    fn on_list_failure(&self, error: &anyhow::Error) {
        let reason = format!("{error:#}");
        let mut state = self.lock_state();
        if error.is::<ForeignRepository>() {
            // Without a list of backups, this member does not archive binlogs either.
            state.backups = None;
            state.recovery_window = None;
        }
        if state.list_failure.is_none() {
            log::warn("backup.list_failed", &[("reason", &reason)]);
        }
        state.list_failure =
            Some(BackupTaskFailure { task: BackupTask::List, failed_at: clock::now(), reason, last_success: None });
    }

    fn next_due_task(&self, backups: &[StoredBackup], server_version: Option<&str>) -> Option<DueTask> {
        let (config, now) = (&self.context.config, clock::now());
        let slot = |schedule: &Option<CronSchedule>| schedule.as_ref()?.previous_occurrence(now);
        let (last_backup_slot, last_verify_slot) = (slot(&config.schedule), slot(&config.verify_schedule));
        if last_backup_slot.or(last_verify_slot).is_none() && !config.archive_binlogs {
            return None;
        }
        let is_window_broken = !breaks_of(&self.lock_state().recovery_window).is_empty();
        let server_settings = config.archive_binlogs.then(|| self.poll_server_settings()).flatten();
        let schedule_state = DueTaskInputs {
            now,
            last_backup_slot,
            last_verify_slot,
            archive_binlogs: config.archive_binlogs,
            is_window_broken,
            server_version,
            server_settings: server_settings.as_ref(),
        };
        let backing_off = self.tasks_in_backoff();
        due_tasks(&schedule_state, backups, &self.poll_members(), &self.context.member.instance)
            .into_iter()
            .find(|task| !backing_off.contains(&task.task()))
    }

    /// Returns the local server's values of the settings that a manifest records; `None` if it does not respond.
    fn poll_server_settings(&self) -> Option<BTreeMap<String, String>> {
        let mariadb = &self.context.member.mariadb;
        query_server_settings(&mut sql::connect(&mariadb.socket, &mariadb.admin_user).ok()?).ok()
    }

    fn on_task_exit(&self, task: BackupTask, started_at: Instant, succeeded: bool) {
        if succeeded {
            return log::info("backup.done", &[("task", &format!("{task:?}"))]);
        }
        let reason = self.context.last_failure(task).map(|failure| failure.to_string()).unwrap_or_default();
        log::error("backup.failed", &[("task", &format!("{task:?}")), ("reason", &reason)]);
        self.lock_state().backoff_until.push((
            task,
            Instant::now() + FAILURE_BACKOFF_INTERVALS * self.context.config.interval + 4 * started_at.elapsed(),
        ));
    }
}

fn breaks_of(window: &Option<RecoveryWindow>) -> &[WindowBreak] {
    window.as_ref().map_or(&[], |window| &window.breaks)
}

/// Returns the start of the window if a gap precedes it.
fn gap_end_of(window: &Option<RecoveryWindow>) -> Option<Timestamp> {
    window.as_ref().filter(|window| window.starts_after_gap).map(|window| window.from)
}

/// Starts a backup or verification in a child process, so that hung threads and memory are released when it exits.
fn spawn_task(config: &Path, task: DueTask, sandbox: Option<&Sandbox>) -> Result<KillOnDropChild> {
    let program = std::env::args_os().next().context("could not determine the path of this program")?;
    let mut run = command_killed_with_parent(Path::new(&program), own_program_command);
    run.arg("--config").arg(config);
    match task {
        DueTask::Take(trigger) => run.arg("take-triggered").arg(serde_json::to_string(&trigger)?),
        DueTask::Verify => run.arg("verify"),
    };
    if let Some(sandbox) = sandbox.filter(|_| matches!(task, DueTask::Verify)) {
        sandbox.pass_to_child(&mut run);
    }
    KillOnDropChild::spawn(run.env_remove("MALLOC_ARENA_MAX").stdout(Stdio::null()).stderr(Stdio::null()))
}
