//! The state that the agent's handlers share, and the start of the threads that keep it current.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use consistency::definitions::DefinitionMonitor;
use consistency::store::ConsistencyStore;
use host::config::MemberConfig;
use host::net::control_socket;
use host::sql;
use host::state::journal::Journal;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::data_rank::data_rank;
use protocol::rules::health::{HealthPolicy, MemberHealth};
use protocol::rules::stall::must_suspend_writes;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::observation::SqlProbe;
use tokio::sync::watch;
use tokio::time::timeout;

use super::causal_read::CausalReader;
use super::cluster_poller::{self, DiagnosedClusterPoll, SharedClusterPoll, latest_poll};
use super::config::AgentConfig;
use super::maintenance::MaintenanceManager;
use super::serving_peer_monitors::{BetterPeerMonitor, ServingPeerMonitor};
use crate::http::credentials::BasicAuthCredentials;
use crate::observation_loop::{OBSERVATION_INTERVAL, ObservationLoop};
use crate::observer::MemberObserver;
use crate::snapshot::{MAX_OBSERVATION_AGE, ObservationSnapshot};
use crate::stall::{self, StallStatus};
use crate::writer::{self, WriterHandle};

/// Maximum wait for a fresh observation. Must be shorter than the request timeout of the agent's clients.
const FRESH_OBSERVATION_TIMEOUT: Duration = Duration::from_millis(2500);

/// State shared by the agent's HTTP handlers.
#[derive(Debug)]
pub(crate) struct AgentState {
    pub(crate) member_config: MemberConfig,
    pub(crate) deployment: String,
    pub(crate) config_dirs: Vec<PathBuf>,
    pub(crate) maintenance: Arc<MaintenanceManager>,
    pub(crate) writer: WriterHandle,
    pub(crate) stall: watch::Receiver<StallStatus>,
    pub(crate) consistency: Arc<ConsistencyStore>,
    pub(crate) definitions: Arc<DefinitionMonitor>,
    better_peer: BetterPeerMonitor,
    causal_reader: CausalReader,
    pub(crate) instance_id: String,
    pub(crate) credentials: BasicAuthCredentials,
    wake_observer: SyncSender<()>,
    snapshot: watch::Receiver<Option<Arc<ObservationSnapshot>>>,
    pub(crate) cluster_poll: SharedClusterPoll,
}

impl AgentState {
    pub(crate) fn start(
        config: &AgentConfig,
        member_config: MemberConfig,
        config_dirs: Vec<PathBuf>,
    ) -> Result<Arc<AgentState>> {
        let instance_id = member_config.self_and_peers()?.0.id.clone();
        let observer = MemberObserver::from_config(member_config.clone())?;
        let maintenance = MaintenanceManager::spawn(&member_config)?;
        let (wake_observer, wakeups) = sync_channel::<()>(1);
        let (publish, snapshot) = watch::channel(None);
        let policy = HealthPolicy {
            available_when_donor: config.available_when_donor,
            available_when_read_only: config.available_when_read_only,
        };
        let own = snapshot.clone();
        let recent = move || own.borrow().clone().filter(|s: &Arc<ObservationSnapshot>| s.age() < MAX_OBSERVATION_AGE);
        let cluster_poll = cluster_poller::spawn_cluster_poller(member_config.clone(), policy, recent.clone())?;
        let own = recent.clone();
        let own_rank = move || own().map(|s| data_rank(&s.observation));
        let better_peer = BetterPeerMonitor::spawn(member_config.clone(), policy, own_rank)?;
        let is_refusing_clients =
            move || recent().is_some_and(|s| s.observation.out_of_rotation || s.health.state.is_write_impaired());
        let serving_peer =
            ServingPeerMonitor::spawn(member_config.clone(), policy, is_refusing_clients, wake_observer.clone())?;
        let (writer, writer_channels) = WriterHandle::new();
        crate::scheduled_events::spawn_event_reconciler(&member_config, writer.status.clone())?;
        let ((publish_stall, stall), disk_probe) =
            (watch::channel(StallStatus::default()), Arc::clone(&observer.store_probe));
        let observation_loop = ObservationLoop {
            observer,
            policy,
            stall: stall.clone(),
            serving_peer,
            cluster_poll: Arc::clone(&cluster_poll),
            writer: writer.status.clone(),
        };
        std::thread::Builder::new().name("observer".into()).spawn(move || observation_loop.run(&publish, &wakeups))?;
        let credentials =
            BasicAuthCredentials::new(&config.username, &config.password, config.previous_password.as_ref())
                .with_monitoring(config.monitoring_password.as_ref());
        let consistency = Arc::new(ConsistencyStore::open(&member_config.paths.state_dir));
        let definitions = DefinitionMonitor::spawn(member_config.clone(), Arc::clone(&consistency))?;
        let agent = Arc::new(AgentState {
            causal_reader: CausalReader::spawn(&member_config)?,
            member_config,
            deployment: config.deployment.clone(),
            config_dirs,
            maintenance,
            writer,
            stall,
            consistency,
            definitions,
            better_peer,
            instance_id,
            credentials,
            wake_observer,
            snapshot,
            cluster_poll,
        });
        writer::spawn(&agent, writer_channels)?;
        stall::spawn(&agent, disk_probe, publish_stall)?;
        Ok(agent)
    }

    /// Starts a new observation, without waiting for it.
    pub(crate) fn observe_soon(&self) {
        // If the channel is full, a wakeup is already pending.
        let _ = self.wake_observer.try_send(());
    }

    /// Returns the result of the latest poll of all members, or `None` before the first poll completes.
    pub(crate) fn latest_cluster_poll(&self) -> Option<Arc<DiagnosedClusterPoll>> {
        latest_poll(&self.cluster_poll)
    }

    /// Returns the latest observation, or `None` if there is none younger than `MAX_OBSERVATION_AGE`.
    pub(crate) fn latest_snapshot(&self) -> Option<Arc<ObservationSnapshot>> {
        self.snapshot_of_any_age().filter(|s| s.started_at.elapsed() < MAX_OBSERVATION_AGE)
    }

    pub(crate) fn snapshot_of_any_age(&self) -> Option<Arc<ObservationSnapshot>> {
        self.snapshot.borrow().clone()
    }

    /// Returns whether a member's full disk forbids application writes.
    pub(crate) fn must_suspend_writes(&self) -> bool {
        let (own, poll) = (self.stall.borrow().current.clone(), self.latest_cluster_poll());
        let peers =
            poll.iter().flat_map(|poll| &poll.peers).filter(|peer| peer.member.name != self.member_config.instance);
        must_suspend_writes(peers.filter_map(|peer| peer.observation()?.write_stall.as_ref()).chain(&own))
    }

    /// Logs and journals an event on another thread, so that a hung disk cannot block the caller.
    pub(crate) fn report(&self, record: impl FnOnce(Journal) + Send + 'static) {
        let journal = Journal::for_agent(&self.member_config.paths.state_dir);
        let _ = std::thread::Builder::new().name("report".into()).spawn(move || record(journal));
    }

    /// Waits for an observation that starts after this call.
    ///
    /// On timeout, falls back to one that finished after the call: if something on the VM hangs and slows every
    /// observation, that one reports the hang. Returns `None` if there is neither.
    pub(crate) async fn await_fresh_snapshot(&self) -> Option<Arc<ObservationSnapshot>> {
        let requested_at = Instant::now();
        let mut snapshots = self.snapshot.clone();
        let wait = async {
            loop {
                self.observe_soon();
                if let Ok(result) = timeout(
                    OBSERVATION_INTERVAL,
                    snapshots.wait_for(|s| s.as_ref().is_some_and(|s| s.started_at >= requested_at)),
                )
                .await
                {
                    return result.ok().and_then(|s| s.clone());
                }
            }
        };
        match timeout(FRESH_OBSERVATION_TIMEOUT, wait).await {
            Ok(fresh) => fresh,
            Err(_) => self.latest_snapshot().filter(|s| s.finished_at >= requested_at),
        }
    }

    /// Waits briefly until this member has applied all write sets delivered so far. Returns `false` on timeout or
    /// error.
    pub(crate) async fn await_all_applied(&self) -> bool {
        let server = self.member_config.mariadb.clone();
        let waited = tokio::task::spawn_blocking(move || {
            sql::wait_until_applied(&server.socket, &server.admin_user, sql::SQL_IO_TIMEOUT)
        });
        matches!(timeout(FRESH_OBSERVATION_TIMEOUT / 2, waited).await, Ok(Ok(Ok(()))))
    }

    /// Waits briefly until this member has applied every commit acknowledged so far. The error is a health code.
    pub(crate) async fn check_caught_up(&self) -> Result<(), &'static str> {
        match self.causal_reader.wait_until_applied().await {
            Ok(()) => Ok(()),
            Err(SqlProbe::Closed { .. }) => {
                // Make the regular health check fail too.
                self.observe_soon();
                Err("stopped")
            }
            // Without a login, the best evidence is the receive queue, which the observer reads on an older connection.
            Err(SqlProbe::AccessDenied | SqlProbe::TooManyConnections) => {
                let snapshot = self.await_fresh_snapshot().await;
                let queue = snapshot.and_then(|s| Some(s.observation.wsrep.as_ref()?.local_recv_queue));
                if queue == Some(0) { Ok(()) } else { Err("behind") }
            }
            Err(_) => Err("behind"),
        }
    }

    pub(crate) fn health(&self) -> MemberHealth {
        let health = self.latest_snapshot().map_or(MemberHealth::UNREACHABLE, |snapshot| snapshot.health.clone());
        let may_be_writer = !self.member_config.single_writer || self.writer.may_be_open();
        health.unhealthy_if_diverged(self.better_peer.is_better_peer_serving(), may_be_writer)
    }

    /// Returns whether this member's own records put it in maintenance mode.
    pub(crate) fn is_in_maintenance(&self) -> bool {
        self.snapshot_of_any_age().is_some_and(|s| {
            ClusterMaintenance::from_observations([&s.observation])
                .active_for_member(&self.member_config.instance)
                .is_some()
        })
    }

    /// Sends a request to the supervisor's control socket, on a blocking thread.
    pub(crate) async fn send_to_supervisor(&self, request: ControlRequest) -> Result<ControlReply> {
        let run_dir = self.member_config.paths.run_dir.clone();
        tokio::task::spawn_blocking(move || control_socket::send_request(&run_dir, &request))
            .await
            .context("could not send a request to galera-start")?
    }
}
