//! The leave check of `pre-stop` and drain: waits until this member may leave the cluster, or returns why it may not.

use std::time::Instant;

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::agent_api::switchover::fetch_statuses;
use host::config::MemberConfig;
use host::observe;
use protocol::rules::last_backup::check_last_backup;
use protocol::rules::leave::{BoshStopIntent, LeaveAllowed, LeaveRefused, check_leave};
use protocol::types::observation::PeerStatus;

use super::local_backups::find_local_backups;
use super::{ClusterJoinProgressTracker, POLL_INTERVAL};

/// Polls the cluster until this member may leave. All calls on one gate share a single stall timeout, `timeouts.drain`.
pub struct LeaveGate<'a> {
    config: &'a MemberConfig,
    intent: BoshStopIntent,
    progress: ClusterJoinProgressTracker,
}

impl<'a> LeaveGate<'a> {
    /// Creates the gate and starts its stall timer.
    pub fn new(config: &'a MemberConfig, intent: BoshStopIntent) -> LeaveGate<'a> {
        LeaveGate { config, intent, progress: ClusterJoinProgressTracker::new() }
    }

    /// Polls all members once, and returns whether this member may leave now.
    pub(super) fn check_may_leave_now(&mut self) -> Result<Result<LeaveAllowed, LeaveRefused>> {
        let mut own = observe::observe_local_member(self.config)?;
        // Only the agent knows whether this member is the writer.
        if self.config.single_writer {
            own.writer = fetch_statuses(self.config, &[self.config.self_and_peers()?.0]).pop();
        }
        let others = AgentClient::poll_peers(self.config, false);
        self.progress.on_poll(others.iter().filter_map(PeerStatus::observation).chain([&own]));
        let backups = match &self.config.paths.persistent_disk {
            Some(disk) if self.intent.instance_deleted => find_local_backups(disk, &self.config.mariadb.data_dir),
            _ => Vec::new(),
        };
        Ok(match check_leave(&own, &others, self.intent) {
            Ok(allowed) => check_last_backup(&backups, &others, self.intent).map(|()| allowed),
            refusal => refusal,
        })
    }

    /// Waits until this member may leave, and passes each new reason for waiting to `report`.
    ///
    /// A transient refusal, such as a running state transfer, becomes final after `timeouts.drain` without progress.
    /// Any other refusal becomes final after `timeouts.drain_unhealthy_peer`, which is longer than Galera takes to
    /// detect a failed member.
    pub fn wait_until_allowed(&mut self, mut report: impl FnMut(&str)) -> Result<Result<LeaveAllowed, LeaveRefused>> {
        let (timeouts, mut blocked_since, mut last_reported) = (&self.config.timeouts, None::<Instant>, None);
        loop {
            let refusal = match self.check_may_leave_now()? {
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
                report(&format!("waiting, because {refusal}"));
                last_reported = Some(refusal);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
