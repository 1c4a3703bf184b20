//! The stop hooks and the stop program of a member whose `member.yml` cannot be loaded.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use host::mariadbd::wait_for_exit;
use host::processes::{ProcessHandle, find_mariadbd};
use host::program::unconfigured_job::UnconfiguredJob;
use host::state::bosh_delete_intent::BoshDeleteIntent;
use nix::sys::signal::Signal;
use protocol::exit_codes::ProgramExit;
use protocol::rules::leave_with_unreadable_config::{UnconfiguredMember, check_unconfigured_leave};

use super::post_stop::wait_until_stopped;

const SUPERVISOR: &str = "galera-start";
const DEFAULTS_FILE: &str = "my.cnf";
/// Time allowed for a stop. Just below the 280 s that monit allows the stop program.
const STOP_TIMEOUT: Duration = Duration::from_secs(270);

/// Implements `pre-stop` and drain: fails unless the member may be stopped without asking its peers. Only `pre-stop`
/// learns that the instance is being deleted, and BOSH does not run drain after it has failed.
pub fn ensure_may_leave(job: &UnconfiguredJob) -> Result<ProgramExit> {
    let intent = BoshDeleteIntent::from_env().leave_intent();
    let member = UnconfiguredMember {
        is_running: job.daemon(SUPERVISOR).find_running_process().is_some() || find_server(job).is_some(),
        has_datadir: job.store_dir().join("data").try_exists().unwrap_or(true),
        is_being_deleted: intent.instance_deleted && !intent.deployment_deleted,
    };
    match check_unconfigured_leave(member) {
        Ok(()) => Ok(ProgramExit::Done),
        Err(refusal) => bail!("{}. {refusal}", job.error),
    }
}

/// Stops the member gracefully. A running supervisor still has the configuration that it was started with. Without one,
/// `mariadbd` is signaled directly, because no new supervisor can start and adopt it.
pub fn stop_member(job: &UnconfiguredJob) -> Result<ProgramExit> {
    let started_at = Instant::now();
    job.stop_daemon(SUPERVISOR, STOP_TIMEOUT)?;
    if let Some(server) = find_server(job) {
        server.send_signal(Signal::SIGTERM)?;
        wait_for_exit(server, STOP_TIMEOUT.saturating_sub(started_at.elapsed())).context("could not stop mariadbd")?;
    }
    Ok(ProgramExit::Done)
}

/// Implements `post-stop`: fails if the supervisor or `mariadbd` does not exit.
pub fn run_post_stop(job: &UnconfiguredJob) -> Result<ProgramExit> {
    wait_until_stopped("this VM", &job.daemon(SUPERVISOR), &job.config_file(DEFAULTS_FILE))
}

fn find_server(job: &UnconfiguredJob) -> Option<ProcessHandle> {
    find_mariadbd(&job.config_file(DEFAULTS_FILE)).map(|(handle, _)| handle)
}
