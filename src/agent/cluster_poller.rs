//! Background thread that polls all agents every ten seconds and diagnoses the cluster, for metrics and the status
//! page. A diagnosis change that two consecutive polls confirm is journaled and passed to the operator's hooks.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;
use diagnostics::diagnosis::{ClusterCode, ClusterFinding, Diagnosis, Verdict, diagnose, diagnose_again};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::log;
use host::processes::operator_hooks::{self, OperatorHookKind};
use host::state::journal::Journal;
use protocol::log_event::LogLevel;
use protocol::rules::health::{HealthPolicy, is_healthy_and_unimpaired};
use protocol::types::last_known_good::LastKnownGood;
use protocol::types::lost_data::RestoreWait;
use protocol::types::observation::{PeerStatus, PollResult};
use serde_json::json;

use crate::last_known_good::LastKnownGoodStore;
use crate::snapshot::ObservationSnapshot;

const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Shorter poll interval, used while a new diagnosis awaits confirmation by a second poll.
const CONFIRMATION_INTERVAL: Duration = Duration::from_secs(5);
/// Time after the agent starts during which no diagnosis change is reported, because the first polls are unreliable.
const STARTUP_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// The result of one poll of all members.
#[derive(Debug)]
pub(crate) struct DiagnosedClusterPoll {
    pub(crate) diagnosis: Diagnosis,
    pub(crate) peers: Vec<PeerStatus>,
    pub(crate) wall_time: SystemTime,
    pub(crate) polled_at: Instant,
    pub(crate) last_known_good: LastKnownGood,
    /// Whether another member is healthy and able to write.
    pub(crate) is_peer_serving: bool,
    /// Number of members whose agent answered, including this one.
    pub(crate) reachable_count: usize,
    pub(crate) diagnosis_changes: u64,
    pub(crate) hook_failures: u64,
    /// Duration of the supervisor's last graceful shutdown.
    pub(crate) last_leave_duration: Option<Duration>,
}

/// The latest cluster poll, shared between threads. `None` until the first poll completes.
pub(crate) type SharedClusterPoll = Arc<Mutex<Option<Arc<DiagnosedClusterPoll>>>>;

pub(crate) fn latest_poll(shared: &SharedClusterPoll) -> Option<Arc<DiagnosedClusterPoll>> {
    shared.lock().ok()?.clone()
}

/// Starts the cluster polling thread. `own` supplies the local member's latest observation.
pub(crate) fn spawn_cluster_poller(
    config: MemberConfig,
    health_policy: HealthPolicy,
    own: impl Fn() -> Option<Arc<ObservationSnapshot>> + Send + 'static,
) -> Result<SharedClusterPoll> {
    let shared = SharedClusterPoll::default();
    let last_known_good = LastKnownGoodStore::open(&config.paths.state_dir)?;
    let thread_shared = Arc::clone(&shared);
    std::thread::Builder::new().name("cluster-poller".into()).spawn(move || {
        let mut poller = ClusterPoller {
            journal: Journal::for_agent(&config.paths.state_dir),
            config,
            health_policy,
            last_known_good,
            confirmed: None,
            previous: None,
            diagnosis_changes: 0,
            hook_failures: Arc::default(),
            started_at: Instant::now(),
        };
        loop {
            let pause = poller.poll_cluster(&thread_shared, &own);
            std::thread::sleep(pause);
        }
    })?;
    Ok(shared)
}

struct ClusterPoller {
    config: MemberConfig,
    health_policy: HealthPolicy,
    journal: Journal,
    last_known_good: LastKnownGoodStore,
    /// The last diagnosis on which two consecutive polls agreed.
    confirmed: Option<(ClusterCode, Verdict)>,
    previous: Option<(ClusterCode, Verdict)>,
    diagnosis_changes: u64,
    hook_failures: Arc<AtomicU64>,
    started_at: Instant,
}

impl ClusterPoller {
    /// Polls all members once and publishes the result. Returns the delay until the next poll.
    fn poll_cluster(
        &mut self,
        shared: &SharedClusterPoll,
        own: &impl Fn() -> Option<Arc<ObservationSnapshot>>,
    ) -> Duration {
        let Ok((me, others)) = self.config.self_and_peers() else { return POLL_INTERVAL };
        let started_at = host::clock::now();
        let (agents, timeout) = (&self.config.agents, self.config.timeouts.agent);
        let mut peers =
            AgentClient::new(agents, timeout, self.config.mariadb.galera_port).poll_cached_observations(&others);
        let serves =
            |peer: &PeerStatus| peer.observation().is_some_and(|o| is_healthy_and_unimpaired(o, self.health_policy));
        let is_peer_serving = peers.iter().any(serves);
        let own = own();
        peers.push(match &own {
            Some(own) => PeerStatus::from_observation(me, own.observation.clone()),
            None => {
                let reason = "the local agent has no recent observation of this member".to_owned();
                PeerStatus::from_poll_result(me, PollResult::InvalidResponse(reason))
            }
        });
        let config_index =
            |peer: &PeerStatus| self.config.cluster.members.iter().position(|m| m.name == peer.member.name);
        peers.sort_by_key(config_index);
        let cluster = &self.config.cluster;
        let diagnosis = match (diagnose(cluster, &peers), latest_poll(shared)) {
            (diagnosis, Some(last)) if diagnosis.needs_second_poll => {
                diagnose_again(cluster, (&last.diagnosis, &last.peers), &peers, last.polled_at.elapsed().as_secs())
            }
            (diagnosis, _) => diagnosis,
        };
        let verdict = diagnosis.class.verdict();
        let current = Some((diagnosis.code, verdict));
        let agreed = self.previous == current && self.started_at.elapsed() > STARTUP_GRACE_PERIOD;
        if agreed && self.confirmed != current {
            self.on_diagnosis_changed(&diagnosis);
        }
        self.previous = current;
        let poll = DiagnosedClusterPoll {
            last_known_good: self.last_known_good.on_poll(verdict, started_at),
            is_peer_serving,
            wall_time: SystemTime::now(),
            reachable_count: peers.iter().filter(|v| v.observation().is_some()).count(),
            polled_at: Instant::now(),
            diagnosis_changes: self.diagnosis_changes,
            hook_failures: self.hook_failures.load(Ordering::Relaxed),
            last_leave_duration: Journal::in_dir(&self.config.paths.state_dir).last_shutdown_duration(),
            diagnosis,
            peers,
        };
        if let Ok(mut shared) = shared.lock() {
            *shared = Some(Arc::new(poll));
        }
        if self.confirmed == current { POLL_INTERVAL } else { CONFIRMATION_INTERVAL }
    }

    fn on_diagnosis_changed(&mut self, diagnosis: &Diagnosis) {
        let verdict = diagnosis.class.verdict();
        let previous_code = self.confirmed.replace((diagnosis.code, verdict)).map(|(code, _)| code.to_string());
        self.diagnosis_changes += 1;
        let (code, message) = (diagnosis.code.to_string(), diagnosis.finding.to_string());
        let level = diagnosis_level(&diagnosis.finding, verdict);
        log::event(level, "diagnosis.changed", &[("code", &code), ("reason", &message)]);
        let details = json!({
            "verdict": verdict,
            "code": code,
            "previous_code": previous_code,
            "message": message,
            "action": diagnosis.advice.first_steps_text(),
            "forbidden_action": diagnosis.advice.caution_text(),
            "confidence": diagnosis.confidence,
            "instance": self.config.instance,
            "cluster": self.config.cluster.name,
            "members": diagnosis.members.iter().map(|m| json!({"name": m.name, "code": m.code})).collect::<Vec<_>>(),
        });
        self.journal.record_event("diagnosis.changed", details.clone());
        let Some(hooks_config) = self.config.hooks.clone() else { return };
        let failures = Arc::clone(&self.hook_failures);
        // Hooks can be slow and must not delay the next poll.
        let spawned = std::thread::Builder::new().name("hooks".into()).spawn(move || {
            let results = operator_hooks::run_hooks(&hooks_config, OperatorHookKind::OnDiagnosis, &details, &mut || ());
            let failed = results.iter().filter(|r| !r.succeeded()).count();
            failures.fetch_add(u64::try_from(failed).unwrap_or_default(), Ordering::Relaxed);
        });
        if let Err(e) = spawned {
            log::warn("hook.spawn_failed", &[("reason", &e)]);
        }
    }
}

/// Returns the level of `diagnosis.changed`: `Error` if clients cannot write and no recovery is under way.
fn diagnosis_level(finding: &ClusterFinding, verdict: Verdict) -> LogLevel {
    match (finding, verdict) {
        (ClusterFinding::FirstDeploy(_) | ClusterFinding::AwaitingRestore(RestoreWait::NotListed), _)
        | (_, Verdict::Healthy) => LogLevel::Info,
        _ if verdict == Verdict::Degraded || finding.code() == ClusterCode::ClusterStarting => LogLevel::Warn,
        _ => LogLevel::Error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outage_is_logged_as_an_error() {
        for (finding, verdict, level) in [
            (ClusterFinding::Healthy { member_count: 3 }, Verdict::Healthy, LogLevel::Info),
            (ClusterFinding::FirstDeploy(None), Verdict::Down, LogLevel::Info),
            (ClusterFinding::DegradedToOne(Vec::new()), Verdict::Degraded, LogLevel::Warn),
            (ClusterFinding::RecoveryInProgressFenced, Verdict::Down, LogLevel::Warn),
            (ClusterFinding::PrimaryWithoutWriter(None), Verdict::Down, LogLevel::Error),
        ] {
            assert_eq!(diagnosis_level(&finding, verdict), level, "{finding}");
        }
    }
}
