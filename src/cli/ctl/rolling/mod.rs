//! Rolling operations, which work on one member at a time: [`restart`] and [`repair`].
//!
//! The fence and the client drain are both leases. If the command dies, they expire and the member starts and takes
//! clients under the normal rules.

pub mod repair;
pub mod restart;

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, FenceBody, UnfenceBody};
use host::agent_api::switchover::with_lease_renewal;
use host::config::MemberConfig;
use host::print_line;
use host::random::random_uuid;
use protocol::coordinator::StartupProgressTracker;
use protocol::rules::health::HealthState;
use protocol::rules::rolling_work::{RollingWorkRefused, check_rolling_work};
use protocol::rules::switchover::SwitchoverRefused;
use protocol::timers::FENCE_LEASE;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::PeerStatus;
use terminal::wrap_indented;

use super::switchover::{DrainGraceArgs, poll_members};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// One member's step in a rolling restart or a repair.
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

    /// Runs `work` while the member is fenced and its clients are drained.
    fn run_fenced_and_drained<T>(&self, grace: DrainGraceArgs, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let recheck = || self.check_preconditions(&poll_members(self.config)).map_err(|blocker| anyhow!("{blocker}"));
        let while_fenced = || {
            recheck()?;
            grace.with_clients_drained(self.config, self.member, None, || {
                // Draining takes seconds, so confirm that the fence and the preconditions still hold.
                self.fence_member(true)?;
                recheck()?;
                work()
            })
        };
        self.run_fenced(while_fenced)
    }

    /// Runs `work` while the member is fenced.
    fn run_fenced<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let result = self.fence_member(false).and_then(|()| with_lease_renewal(|| drop(self.fence_member(true)), work));
        // Ignore errors: an unreleased fence expires.
        let _ = self.client.send_durable_command(
            self.member,
            routes::UNFENCE,
            &UnfenceBody { operation_id: self.operation_id, outcome: None },
        );
        result
    }

    fn fence_member(&self, is_renewal: bool) -> Result<()> {
        let body = FenceBody {
            operation_id: self.operation_id,
            owner: format!("galera-ctl on {}", self.config.instance),
            is_coordinator: false,
            reason: "planned work on one member".into(),
            lease_secs: FENCE_LEASE.as_secs(),
            is_renewal,
        };
        self.client.send_durable_command(self.member, routes::FENCE, &body).map(drop)
    }

    /// Waits until the preconditions for rolling work hold again. Fails if the member crashes or makes no progress for
    /// `timeouts.join_stall`.
    fn wait_until_healthy(&self) -> Result<()> {
        let (started_at, name) = (Instant::now(), &self.member.name);
        let (mut progress, mut initial_crashes, mut last_reported) =
            (StartupProgressTracker::new(Duration::ZERO), None, None);
        loop {
            let peers = poll_members(self.config);
            if let Some(observation) =
                peers.iter().find(|peer| peer.member == *self.member).and_then(PeerStatus::observation)
            {
                ensure!(
                    observation.monitoring.crashes.total
                        <= *initial_crashes.get_or_insert(observation.monitoring.crashes.total),
                    "mariadbd crashed on {name}. Read mariadb.err.log there"
                );
                // Once this member is Synced, the wait is for another member, so its own activity is not progress.
                if !observation.wsrep.as_ref().is_some_and(|w| w.is_synced()) {
                    progress = progress.on_observation(observation, started_at.elapsed());
                }
            }
            let Err(blocker) = self.check_preconditions(&peers) else {
                print_line!("{name} is Synced again.");
                return Ok(());
            };
            ensure!(
                started_at.elapsed().saturating_sub(progress.last_progress_at()) < self.config.timeouts.join_stall,
                "{blocker}"
            );
            if last_reported.as_ref() != Some(&blocker) {
                print_line!("{}", wrap_indented("", &waiting_message(&blocker)));
                last_reported = Some(blocker);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

fn waiting_message(blocker: &RollingWorkRefused) -> String {
    match blocker {
        // Every restarted server passes through this state. The usual text would suggest that the cluster has no
        // primary component.
        RollingWorkRefused::SwitchoverRefused(SwitchoverRefused::Unhealthy(name, HealthState::WaitingForPrimary)) => {
            format!("Waiting: {name} has started, and has not joined the others yet.")
        }
        _ => format!("Waiting: {blocker}."),
    }
}
