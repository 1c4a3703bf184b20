//! Finds out whether a writer that has left the view has closed, so that its successor need not wait for it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, WriterStatusResponse};
use host::config::MemberConfig;
use host::mariadbd::eviction::is_crash_recorded;
use protocol::rules::writer::election::FAST_POLL_INTERVAL;
use protocol::types::writer::{ViewNode, WriterPhase};

use crate::failure_log::FailureLog;

pub(super) struct LostHolder {
    pub(super) node: ViewNode,
    is_closed: Arc<AtomicBool>,
}

impl LostHolder {
    /// Asks the holder's agent in the background, because that agent is probably unreachable.
    pub(super) fn watch(config: &MemberConfig, client: &AgentClient, node: &ViewNode) -> Result<LostHolder> {
        let has_crashed = node.uuid.parse().map_or(Ok(false), |uuid| is_crash_recorded(config, uuid));
        // Without the record of a crash, the successor only waits for longer.
        let is_closed = Arc::new(AtomicBool::new(FailureLog::of_writer().check(has_crashed) == Some(true)));
        let (shared, client, started_at) = (Arc::clone(&is_closed), client.clone(), Instant::now());
        if let Some((member, delay)) = config.cluster.member(&node.name).cloned().zip(config.timeouts.lost_writer) {
            let poll = move || {
                while !shared.load(Ordering::Relaxed) && started_at.elapsed() < delay {
                    let responses = client.get_from_all::<WriterStatusResponse>(&[&member], routes::WRITER);
                    let mut statuses = responses.into_iter().flatten().map(|response| response.status);
                    let is_closed = statuses.any(|it| it.member == member.name && it.phase == WriterPhase::Closed);
                    shared.store(is_closed, Ordering::Relaxed);
                    std::thread::sleep(FAST_POLL_INTERVAL);
                }
            };
            std::thread::Builder::new().name("lost-holder".into()).spawn(poll).context("could not start a thread")?;
        }
        Ok(LostHolder { node: node.clone(), is_closed })
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }
}
