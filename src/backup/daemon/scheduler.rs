//! Polls the repository and starts a backup or verification when one is due and assigned to this member. The repository
//! is the only record of when a task last ran.

use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context, Result};
use host::agent_api::proxy_drain::is_local_member_proxy_writer;
use host::child_command::own_program_command;
use host::{clock, log};
use protocol::backup::manifest_and_retention::StoredBackup;
use protocol::backup::member_status::{BackupTask, BackupTaskFailure};
use protocol::exit_codes::ProgramExit;

use super::BackupDaemon;
use crate::config::CronSchedule;
use crate::io_guards_and_hashing::{KillOnDropChild, command_killed_with_parent};
use crate::rules::task_assignment_and_schedule::{DueTaskInputs, due_tasks};
use crate::unpack_and_prepare;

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
            if idle && unpack_and_prepare::has_leftover_staging_dir(self.context) {
                let cleared = self.context.run_exclusively(BackupTask::Verify, || {
                    unpack_and_prepare::remove_scratch_server_and_staging_dir(self.context).map(|()| ProgramExit::Done)
                });
                log::info("backup.leftovers_removed", &[("removed", &cleared.is_ok())]);
            }
            version = version.or_else(|| unpack_and_prepare::installed_server_version(self.context).ok());
            self.lock_state().server_version.clone_from(&version);
            let writer = is_local_member_proxy_writer(&self.context.member);
            self.lock_state().is_writer = writer;
            let task = self
                .refresh_backup_list()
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
                match spawn_task(config, task) {
                    Ok(child) => run = Some((task, child, Instant::now())),
                    Err(e) => log::error("backup.spawn_failed", &[("reason", &format!("{e:#}"))]),
                }
                consecutive_polls = 0;
            }
            std::thread::sleep(self.context.config.interval);
        }
    }

    fn refresh_backup_list(&self) -> Option<Vec<StoredBackup>> {
        let listed = self.context.repository.inventory();
        let mut state = self.lock_state();
        let failure = listed.as_ref().err().map(|e| BackupTaskFailure {
            task: BackupTask::List,
            failed_at: clock::now(),
            reason: format!("{e:#}"),
        });
        if let (Some(failure), None) = (&failure, &state.list_failure) {
            log::warn("backup.list_failed", &[("reason", &failure.reason)]);
        }
        state.list_failure = failure;
        Some(state.backups.insert(listed.ok()?.backups).clone())
    }

    fn next_due_task(&self, backups: &[StoredBackup], server_version: Option<&str>) -> Option<BackupTask> {
        let (config, now) = (&self.context.config, clock::now());
        let slot = |schedule: &Option<CronSchedule>| schedule.as_ref()?.previous_occurrence(now);
        let (last_backup_slot, last_verify_slot) = (slot(&config.schedule), slot(&config.verify_schedule));
        if last_backup_slot.or(last_verify_slot).is_none() && !config.archive_binlogs {
            return None;
        }
        let schedule_state = DueTaskInputs {
            now,
            last_backup_slot,
            last_verify_slot,
            archive_binlogs: config.archive_binlogs,
            server_version,
        };
        let backing_off = self.tasks_in_backoff();
        due_tasks(&schedule_state, backups, &self.poll_members(), &self.context.member.instance)
            .into_iter()
            .find(|task| !backing_off.contains(task))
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

/// Starts a backup or verification in a child process, so that hung threads and memory are released when it exits.
fn spawn_task(config: &Path, task: BackupTask) -> Result<KillOnDropChild> {
    let program = std::env::args_os().next().context("could not determine the path of this program")?;
    let mut run = command_killed_with_parent(Path::new(&program), own_program_command);
    run.arg("--config").arg(config).arg(if task == BackupTask::Take { "take" } else { "verify" });
    KillOnDropChild::spawn(run.env_remove("MALLOC_ARENA_MAX").stdout(Stdio::null()).stderr(Stdio::null()))
}
