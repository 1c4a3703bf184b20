//! Looking at the whole cluster from here: every ten seconds the other agents are asked, and the diagnosis of
//! what they and this member say is kept for metrics. A change that two looks agree on goes into a journal and
//! to the hooks. One thing only is done to the database: see [`forgotten_lock`].

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;
use diagnostics::diagnosis::{ClusterCode, Diagnosis, diagnose};
use diagnostics::forecast::{FailureForecast, ForecastUnavailable, forecast_failures};
use host::agent_api::client::AgentClient;
use host::agent_api::error_messages::AgentPollFailure;
use host::config::MemberConfig;
use host::journal::Journal;
use host::operator_hooks::{self, OperatorHookKind};
use host::{log, sql};
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::health::{HealthPolicy, is_healthy_and_unimpaired};
use protocol::rules::lock_holder_kill;
use protocol::types::observation::{PeerStatus, PollResult};
use serde_json::json;

use super::server::ObservationSnapshot;

/// Pause between two looks.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The same where the last look said something new: a verdict needs two that agree.
const CONFIRMATION_INTERVAL: Duration = Duration::from_secs(5);
/// For so long after the agent began nothing is called a change: its own first looks say little.
const STARTUP_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// What the last look found.
#[derive(Debug)]
pub(super) struct ClusterPoll {
    pub(super) diagnosis: Diagnosis,
    pub(super) forecast: Result<FailureForecast, ForecastUnavailable>,
    pub(super) peers: Vec<PeerStatus>,
    pub(super) wall_time: SystemTime,
    pub(super) polled_at: Instant,
    /// When the look began, if another member serves clients and nothing hinders it.
    pub(super) peer_served_at: Option<Instant>,
    /// Members whose agents answered, this one too.
    pub(super) reachable_count: usize,
    pub(super) diagnosis_changes: u64,
    pub(super) hook_failures: u64,
    /// How long the last orderly end of `galera-start` took.
    pub(super) last_leave_duration: Option<Duration>,
}

/// What all look at.
pub(super) type SharedClusterPoll = Arc<Mutex<Option<Arc<ClusterPoll>>>>;

/// What the last look found, once there was one.
pub(super) fn latest_poll(shared: &SharedClusterPoll) -> Option<Arc<ClusterPoll>> {
    shared.lock().ok()?.clone()
}

/// Watches until the process ends.
pub(super) fn spawn_cluster_poller(
    config: MemberConfig,
    health_policy: HealthPolicy,
    own: impl Fn() -> Option<Arc<ObservationSnapshot>> + Send + 'static,
) -> Result<SharedClusterPoll> {
    let shared = SharedClusterPoll::default();
    let thread_shared = Arc::clone(&shared);
    std::thread::Builder::new().name("watcher".into()).spawn(move || {
        let mut poller = ClusterPoller {
            journal: Journal::for_agent(&config.paths.state_dir),
            config,
            health_policy,
            confirmed_code: None,
            previous_code: None,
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
    /// What two looks agreed on.
    confirmed_code: Option<ClusterCode>,
    previous_code: Option<ClusterCode>,
    diagnosis_changes: u64,
    hook_failures: Arc<AtomicU64>,
    started_at: Instant,
}

impl ClusterPoller {
    fn poll_cluster(
        &mut self,
        shared: &SharedClusterPoll,
        own: &impl Fn() -> Option<Arc<ObservationSnapshot>>,
    ) -> Duration {
        let Ok((me, others)) = self.config.self_and_peers() else { return POLL_INTERVAL };
        let (agents, timeout) = (&self.config.agents, self.config.timeouts.agent);
        let started_at = Instant::now();
        let mut peers = AgentClient::new(agents, timeout, self.config.mariadb.galera_port).poll_members_cached(&others);
        let serves =
            |peer: &PeerStatus| peer.observation().is_some_and(|o| is_healthy_and_unimpaired(o, self.health_policy));
        let peer_served_at = peers.iter().any(serves).then_some(started_at);
        let own = own();
        peers.push(match &own {
            Some(own) => PeerStatus::from_observation(me, own.observation.clone()),
            None => {
                let reason = AgentPollFailure::StaleObservation.to_string();
                PeerStatus::from_poll_result(me, PollResult::InvalidResponse(reason))
            }
        });
        // In the order of the configuration.
        let config_index =
            |peer: &PeerStatus| self.config.cluster.members.iter().position(|m| m.name == peer.member.name);
        peers.sort_by_key(config_index);
        let diagnosis = diagnose(&self.config.cluster, &peers);
        let code = diagnosis.code;
        let agreed = self.previous_code == Some(code) && self.started_at.elapsed() > STARTUP_GRACE_PERIOD;
        if agreed && self.confirmed_code != Some(code) {
            self.on_diagnosis_changed(&diagnosis);
        }
        self.previous_code = Some(code);
        let in_maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation))
            .active_for_member(&self.config.instance)
            .is_some();
        let poll = ClusterPoll {
            peer_served_at,
            forecast: forecast_failures(&self.config.cluster, &peers),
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
        if let Some(session) = own
            .as_ref()
            .and_then(|own| lock_holder_kill::lock_holder_to_kill(&own.observation, own.position_age(), in_maintenance))
        {
            self.kill_idle_session(session);
        }
        if self.confirmed_code == Some(code) { POLL_INTERVAL } else { CONFIRMATION_INTERVAL }
    }

    /// Where this fails, the next look finds the session again.
    fn kill_idle_session(&self, session: u64) {
        let server = &self.config.mariadb;
        match sql::kill_session_if_idle(
            &server.socket,
            &server.admin_user,
            session,
            lock_holder_kill::IDLE_LOCK_TIMEOUT,
        ) {
            Ok(Some(user)) => {
                log::warn("session.ended", &[("session", &session), ("user", &user)]);
                self.journal.record_event("session.ended", json!({"session": session, "user": user}));
            }
            Ok(None) => {}
            Err(e) => log::warn("session.not_ended", &[("session", &session), ("why", &sql::to_readable_error(e))]),
        }
    }

    fn on_diagnosis_changed(&mut self, diagnosis: &Diagnosis) {
        let previous_code = self.confirmed_code.replace(diagnosis.code).map(|code| code.to_string());
        self.diagnosis_changes += 1;
        let (code, message) = (diagnosis.code.to_string(), diagnosis.finding.to_string());
        log::info("diagnosis.changed", &[("code", &code), ("why", &message)]);
        let details = json!({
            "code": code,
            "before": previous_code,
            "sentence": message,
            "action": diagnosis.advice.first_steps_text(),
            "never": diagnosis.advice.forbidden_action_text(),
            "confidence": diagnosis.confidence,
            "instance": self.config.instance,
            "cluster": self.config.cluster.name,
            "members": diagnosis.members.iter().map(|m| json!({"name": m.name, "code": m.code})).collect::<Vec<_>>(),
        });
        self.journal.record_event("diagnosis.changed", details.clone());
        let Some(hooks_config) = self.config.hooks.clone() else { return };
        let failures = Arc::clone(&self.hook_failures);
        // A hook may take its time; the next look does not wait for it.
        let spawned = std::thread::Builder::new().name("hooks".into()).spawn(move || {
            let results = operator_hooks::run_hooks(&hooks_config, OperatorHookKind::OnDiagnosis, &details, &mut || ());
            let failed = results.iter().filter(|r| !r.succeeded()).count();
            failures.fetch_add(u64::try_from(failed).unwrap_or_default(), Ordering::Relaxed);
        });
        if let Err(e) = spawned {
            log::warn("hook.not_run", &[("why", &e)]);
        }
    }
}
