//! `post-start`: BOSH goes on to the next instance when it ends.

use std::time::Instant;

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::{log, observe, say};
use protocol::exit::ProgramExit;
use protocol::rules::post_start::{PostStartDecision, check_post_start, progress_marker};
use protocol::types::observation::PeerStatus;

use super::output::{HookExitMessage, HookProgressMessage};
use super::{ClusterProgress, POLL_INTERVAL, WaitLogger};

/// Waits until this member serves, as long as there is progress.
pub fn run_post_start(config: &MemberConfig) -> Result<ProgramExit> {
    let (started_at, mut logger) = (Instant::now(), WaitLogger::new());
    // This member may wait for one that has an hour of log to recover, or for the copy that another one receives before
    // it.
    let (mut last_marker, mut changed_at, mut cluster_progress) = (None, Instant::now(), ClusterProgress::new());
    loop {
        let own = observe::observe_local_member(config)?;
        let others = AgentClient::poll_peers(config, false);
        cluster_progress.on_poll(others.iter().filter_map(PeerStatus::observation).chain([&own]));
        let marker = Some(progress_marker(&own, cluster_progress.last_progress_at()));
        if last_marker != marker {
            (last_marker, changed_at) = (marker, Instant::now());
        }
        let name = &config.instance;
        match check_post_start(&own, &others, changed_at.elapsed(), config.timeouts.join_stall) {
            PostStartDecision::Ready => {
                say!("{} {}", log::now_rfc3339(), HookProgressMessage::Serving(name, started_at.elapsed()));
                return Ok(ProgramExit::Done);
            }
            PostStartDecision::ColdStart(absent, wait_reason) => {
                say!("{} {}", log::now_rfc3339(), HookExitMessage::NotServingYet(name, &absent, &wait_reason));
                return Ok(ProgramExit::Done);
            }
            PostStartDecision::Fail(reason) => anyhow::bail!("{}", HookExitMessage::CannotStart(name, &reason)),
            PostStartDecision::Wait(reason) if started_at.elapsed() >= config.timeouts.post_start => {
                anyhow::bail!("{}", HookExitMessage::StartTimedOut(name, config.timeouts.post_start, &reason))
            }
            PostStartDecision::Wait(reason) => logger.log_throttled(name, HookProgressMessage::Waiting(&reason)),
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
