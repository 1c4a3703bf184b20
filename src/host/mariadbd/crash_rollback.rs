//! Finishes InnoDB's rollback of a large uncommitted transaction before the member joins.
//!
//! InnoDB rolls back in the background and keeps the rows locked. The first replicated write to one of them would block
//! the applier, and then the cluster. A recovery of the whole cluster does not wait for the rollback, because that would
//! prolong the outage; [`protocol::rules::stall`] covers that case.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use galera::wsrep_recover::parse_rows_to_roll_back;
use protocol::rules::leave::is_primary_with_complete_data;

use super::{CancellableJobProgress, server_command, wait_with_stall_timeout};
use crate::agent_api::client::AgentClient;
use crate::config::MemberConfig;
use crate::files::{read_tail, remove_durably};
use crate::log;

/// A smaller rollback ends sooner than another run of the server.
const MIN_ROWS: u64 = 10_000;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Number of consecutive polls without a primary component after which the cluster needs this member's position.
const MAX_POLLS_WITHOUT_PRIMARY: u32 = 5;
const LOG_TAIL_BYTES: u64 = 64 * 1024;

/// Waits for the rollback that `recovery_output` reports, for as long as other members are serving. A rollback does not
/// change the position, and the server resumes one that was interrupted, so a failure is only logged.
pub(super) fn finish_before_join(config: &MemberConfig, recovery_output: &str, progress: &CancellableJobProgress) {
    let is_needed = |rows: &u64| *rows >= MIN_ROWS && is_cluster_serving(config);
    let Some(rows) = parse_rows_to_roll_back(recovery_output).filter(is_needed) else { return };
    log::info("rollback.started", &[("rows", &rows)]);
    progress.rollback_rows.store(rows, Ordering::Relaxed);
    if let Err(e) = roll_back(config, progress) {
        log::warn("rollback.interrupted", &[("reason", &format!("{e:#}"))]);
    }
    progress.rollback_rows.store(0, Ordering::Relaxed);
}

fn is_cluster_serving(config: &MemberConfig) -> bool {
    AgentClient::poll_peers(config, false).iter().any(is_primary_with_complete_data)
}

/// Repeats the position recovery with a slow shutdown, which waits for the rollback.
fn roll_back(config: &MemberConfig, progress: &CancellableJobProgress) -> Result<()> {
    let log_path = config.paths.state_dir.join("rollback.log");
    remove_durably(&log_path)?;
    let mut child = server_command(config)?
        .args(["--wsrep-recover", "--innodb-fast-shutdown=0"])
        .arg(format!("--log-error={}", log_path.display()))
        .spawn()
        .context("could not start mariadbd")?;
    let (job, timeout) = (CancellableJobProgress::default(), config.timeouts.wsrep_recover_stall);
    let status = std::thread::scope(|scope| {
        let waiter = scope.spawn(|| wait_with_stall_timeout(&mut child, "the rollback", timeout, &job));
        let mut polls_without_primary = 0;
        while !waiter.is_finished() {
            polls_without_primary = if is_cluster_serving(config) { 0 } else { polls_without_primary + 1 };
            if progress.is_cancelled() || polls_without_primary >= MAX_POLLS_WITHOUT_PRIMARY {
                job.cancel();
            }
            progress.progress_count.fetch_add(job.progress_count.swap(0, Ordering::Relaxed), Ordering::Relaxed);
            if let Some(rows) = parse_rows_to_roll_back(&read_tail(&log_path, 0, LOG_TAIL_BYTES).unwrap_or_default()) {
                progress.rollback_rows.store(rows, Ordering::Relaxed);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        waiter.join().map_err(|_| anyhow!("the wait for the rollback ended unexpectedly"))?
    })?;
    ensure!(status.success(), "mariadbd ended with {status}; see {}", log_path.display());
    Ok(())
}
