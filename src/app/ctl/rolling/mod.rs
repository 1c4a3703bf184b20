//! Planned work on one member at a time. It rests on leases alone: where the command ends early, the member starts and
//! takes clients by the usual rules.

pub mod output;
pub mod restart;
pub mod schema;

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::agent_api::proxy_drain::{with_lease_renewal, with_members_draining};
use host::agent_api::routes::{self, FenceBody, UnfenceBody};
use host::config::MemberConfig;
use host::random::random_uuid;
use host::say;
use protocol::coordinator::{FENCE_LEASE, JoinProgress};
use protocol::rules::rolling_precheck::{RollingWorkRefused, check_rolling_work};
use protocol::text::wrap_indented;
use protocol::types::member::Member;
use protocol::types::observation::PeerStatus;

use self::output::{ROLLING_FENCE_REASON, RollingMessage};
use super::switchover::{DrainGraceArgs, poll_members};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The turn of one member.
struct RollingMemberOperation<'a> {
    config: &'a MemberConfig,
    client: AgentClient,
    member: &'a Member,
    operation_id: Uuid,
}

impl<'a> RollingMemberOperation<'a> {
    fn new(member: &'a Member, config: &'a MemberConfig) -> Result<RollingMemberOperation<'a>> {
        Ok(RollingMemberOperation {
            config,
            client: AgentClient::from_config(config),
            member,
            operation_id: random_uuid()?,
        })
    }

    fn check_preconditions(&self, peers: &[PeerStatus]) -> Result<(), RollingWorkRefused> {
        check_rolling_work(&self.member.name, self.operation_id, peers, self.config.cluster.arbitrators.len())
    }

    /// Does the work while the member is held, and its clients are elsewhere, but for so many sessions.
    fn run_fenced_and_drained<T>(&self, grace: DrainGraceArgs, work: impl FnOnce(usize) -> Result<T>) -> Result<T> {
        let recheck = || self.check_preconditions(&poll_members(self.config)).map_err(|blocker| anyhow!("{blocker}"));
        let while_fenced = || {
            recheck()?;
            with_members_draining(&self.client, &[self.member], || {
                let active_sessions = grace.drain_clients(self.config, self.member)?;
                // That took seconds.
                self.fence_member(true)?;
                recheck()?;
                work(active_sessions)
            })
        };
        let result =
            self.fence_member(false).and_then(|()| with_lease_renewal(|| drop(self.fence_member(true)), while_fenced));
        // A hold that is not released ends by itself.
        let _ = self.client.send_durable_command(
            self.member,
            routes::UNFENCE,
            &UnfenceBody { operation_id: self.operation_id, outcome: None },
        );
        result
    }

    fn fence_member(&self, is_renewal: bool) -> Result<()> {
        let (owner, reason) =
            (RollingMessage::FenceOwner(&self.config.instance).to_string(), ROLLING_FENCE_REASON.into());
        let body = FenceBody {
            operation_id: self.operation_id,
            owner,
            is_coordinator: false,
            reason,
            lease_secs: FENCE_LEASE.as_secs(),
            is_renewal,
        };
        self.client.send_durable_command(self.member, routes::FENCE, &body).map(drop)
    }

    /// Waits until no doubt is left, for as long as the member comes further.
    fn wait_until_healthy(&self) -> Result<()> {
        let (started_at, name) = (Instant::now(), &self.member.name);
        let (mut progress, mut initial_crashes, mut last_reported) = (JoinProgress::new(Duration::ZERO), None, None);
        loop {
            let peers = poll_members(self.config);
            if let Some(observation) =
                peers.iter().find(|peer| peer.member == *self.member).and_then(PeerStatus::observation)
            {
                ensure!(
                    observation.crashes.total <= *initial_crashes.get_or_insert(observation.crashes.total),
                    "{}",
                    RollingMessage::Crashed(name)
                );
                // The work of one that is Synced is no progress: another member is waited for then.
                if !observation.wsrep.as_ref().is_some_and(|w| w.is_synced()) {
                    progress = progress.on_observation(observation, started_at.elapsed());
                }
            }
            let Err(blocker) = self.check_preconditions(&peers) else {
                say!("{}", RollingMessage::SyncedAgain(name));
                return Ok(());
            };
            ensure!(
                started_at.elapsed().saturating_sub(progress.last_progress_at()) < self.config.timeouts.drain,
                "{blocker}"
            );
            if last_reported.as_ref() != Some(&blocker) {
                say!("{}", wrap_indented("", &RollingMessage::Waiting(&blocker).to_string()));
                last_reported = Some(blocker);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
