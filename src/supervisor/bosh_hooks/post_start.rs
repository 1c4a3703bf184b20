//! BOSH's `post-start` hook: keeps a deploy from moving on to the next instance until this member serves clients.

use std::time::{Duration, Instant};

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::{log, observe, print_line};
use protocol::exit_codes::ProgramExit;
use protocol::supervisor::activity_text::PendingPostSyncStep;
use protocol::types::observation::{Observation, PeerStatus};

use super::{ClusterJoinProgressTracker, POLL_INTERVAL, ThrottledWaitLogger};
use crate::deploy_checks::readiness::{
    PostStartDecision, check_post_start, peers_at_previous_address, startup_progress_marker,
};

/// Initial period in which `post-start` polls at `FAST_POLL_INTERVAL`. A rejoin by IST usually ends within it.
const FAST_POLL_WINDOW: Duration = Duration::from_secs(10);
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits until this member serves clients. Succeeds early if it is waiting for members that BOSH has not started yet.
/// Fails if the start is impossible, stalls, or exceeds `timeouts.post_start`.
pub fn run_post_start(config: &MemberConfig) -> Result<ProgramExit> {
    let (started_at, mut logger) = (Instant::now(), ThrottledWaitLogger::new());
    // Count the peers' progress too: this member may be waiting for a peer's long InnoDB recovery, or for an SST to
    // another joiner.
    let (mut last_marker, mut changed_at, mut cluster_progress) =
        (None, Instant::now(), ClusterJoinProgressTracker::new());
    loop {
        let own = observe::observe_local_member(config)?;
        let others = AgentClient::poll_peers(config, false);
        cluster_progress.on_poll(others.iter().filter_map(PeerStatus::observation).chain([&own]));
        let marker = Some(startup_progress_marker(&own, cluster_progress.last_progress_at()));
        if last_marker != marker {
            (last_marker, changed_at) = (marker, Instant::now());
        }
        let moved = peers_at_previous_address(&own, &others);
        let moved = AgentClient::from_config(config).poll_members(&moved.iter().collect::<Vec<_>>());
        let name = &config.instance;
        match check_post_start(&own, &others, &moved, changed_at.elapsed(), stall_timeout(config, &own)) {
            PostStartDecision::Ready => {
                print_line!(
                    "{} {name} is serving after {:.1} s",
                    log::now_rfc3339(),
                    started_at.elapsed().as_secs_f64()
                );
                return Ok(ProgramExit::Done);
            }
            PostStartDecision::ColdStart(absent, wait_reason) => {
                print_line!(
                    "{} {name} is NOT SERVING YET: it waits for members that BOSH has not started ({}). The deployment \
                     continues so that BOSH can start them; post-deploy checks the cluster. Status: {wait_reason}",
                    log::now_rfc3339(),
                    absent.join(", ")
                );
                return Ok(ProgramExit::Done);
            }
            PostStartDecision::DisksFull(full) => {
                print_line!(
                    "{} {name} is NOT SERVING YET: it waits for members whose persistent disk is full ({}). The \
                     deployment continues so that BOSH can enlarge their disks; post-deploy checks the cluster.",
                    log::now_rfc3339(),
                    full.join(", ")
                );
                return Ok(ProgramExit::Done);
            }
            PostStartDecision::Fail(reason) => anyhow::bail!("{name} cannot start: {reason}"),
            PostStartDecision::Wait(reason) if started_at.elapsed() >= config.timeouts.post_start => {
                anyhow::bail!(
                    "{name} did not start serving within {} s: {reason}",
                    config.timeouts.post_start.as_secs()
                )
            }
            PostStartDecision::Wait(reason) => logger.log_throttled(name, format!("waiting: {reason}")),
        }
        std::thread::sleep(if started_at.elapsed() < FAST_POLL_WINDOW { FAST_POLL_INTERVAL } else { POLL_INTERVAL });
    }
}

/// Returns the stall timeout of the work that `post-start` is waiting for.
fn stall_timeout(config: &MemberConfig, own: &Observation) -> Duration {
    let pending_step = own.supervisor.status().and_then(|status| status.pending_post_sync.as_ref());
    if pending_step == Some(&PendingPostSyncStep::UpgradeSystemTables.to_string()) {
        config.timeouts.upgrade_stall
    } else {
        config.timeouts.join_stall
    }
}
