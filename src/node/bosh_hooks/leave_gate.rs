//! The gate of `pre-stop` and of drain: waits until this member may leave, or says why it may not.

use std::time::Instant;

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::observe;
use protocol::rules::leave::{LeaveAllowed, LeaveIntent, LeaveRefused, check_leave};
use protocol::types::observation::PeerStatus;

use super::output::HookProgressMessage;
use super::{ClusterProgress, POLL_INTERVAL};

/// However often it is asked, it has one bound: `timeouts.drain`.
pub struct LeaveGate<'a> {
    config: &'a MemberConfig,
    intent: LeaveIntent,
    progress: ClusterProgress,
}

impl<'a> LeaveGate<'a> {
    /// Its time runs from now.
    pub fn new(config: &'a MemberConfig, intent: LeaveIntent) -> LeaveGate<'a> {
        LeaveGate { config, intent, progress: ClusterProgress::new() }
    }

    /// Whether this member may leave at this moment.
    pub(super) fn check_once(&mut self) -> Result<Result<LeaveAllowed, LeaveRefused>> {
        let own = observe::observe_local_member(self.config)?;
        let others = AgentClient::poll_peers(self.config, false);
        self.progress.on_poll(others.iter().filter_map(PeerStatus::observation));
        Ok(check_leave(&own, &others, self.intent))
    }

    /// Waits until it may. A state transfer is waited for until nothing has come of it for the bound. Anything else is
    /// looked at for `timeouts.gate`, longer than Galera takes to notice that a member is gone, and refused then.
    pub fn wait_until_allowed(&mut self, mut report: impl FnMut(&str)) -> Result<Result<LeaveAllowed, LeaveRefused>> {
        let (timeouts, mut blocked_since, mut last_reported) = (&self.config.timeouts, None::<Instant>, None);
        loop {
            let refusal = match self.check_once()? {
                Ok(allowed) => return Ok(Ok(allowed)),
                Err(refusal) => refusal,
            };
            blocked_since =
                if refusal.is_transient() { None } else { Some(blocked_since.unwrap_or_else(Instant::now)) };
            if self.progress.stalled_for() >= timeouts.drain
                || blocked_since.is_some_and(|at| at.elapsed() >= timeouts.drain_unhealthy_peer)
            {
                return Ok(Err(refusal));
            }
            if last_reported.as_ref() != Some(&refusal) {
                report(&HookProgressMessage::LeaveRefused(&refusal).to_string());
                last_reported = Some(refusal);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
