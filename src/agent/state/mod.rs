//! The state that the agent's threads and handlers share. It depends on none of the threads that use it.

pub(crate) mod proxy_clients;
pub(crate) mod stall_status;
pub(crate) mod writer_handle;
pub(crate) mod writer_requests;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Instant;

use anyhow::{Context, Result};
use consistency::definitions::DefinitionMonitor;
use consistency::store::ConsistencyStore;
use host::config::MemberConfig;
use host::net::control_socket;
use host::state::journal::Journal;
use host::{log, sql};
use protocol::log_event::LogEvent;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::health::MemberHealth;
use protocol::rules::stall::must_suspend_writes;
use protocol::timers::FRESH_OBSERVATION_TIMEOUT;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::observation::SqlProbe;
use tokio::sync::watch;
use tokio::time::timeout;

use self::proxy_clients::ProxyClients;
use self::stall_status::StallStatus;
use self::writer_handle::WriterHandle;
use crate::causal_read::CausalReader;
use crate::cluster_poller::{DiagnosedClusterPoll, SharedClusterPoll, latest_poll};
use crate::http::credentials::BasicAuthCredentials;
use crate::maintenance::MaintenanceManager;
use crate::serving_peer_monitors::ServingPeerMonitor;
use crate::settings_monitor::SettingsMonitor;
use crate::snapshot::{MAX_OBSERVATION_AGE, OBSERVATION_INTERVAL, ObservationSnapshot};
use crate::workload_monitor::WorkloadSamples;

#[derive(Debug)]
pub(crate) struct AgentState {
    pub(crate) member_config: MemberConfig,
    pub(crate) config_dirs: Vec<PathBuf>,
    pub(crate) maintenance: Arc<MaintenanceManager>,
    pub(crate) writer: WriterHandle,
    pub(crate) stall: watch::Receiver<StallStatus>,
    pub(crate) consistency: Arc<ConsistencyStore>,
    pub(crate) definitions: Arc<DefinitionMonitor>,
    pub(crate) serving_peer: ServingPeerMonitor,
    pub(crate) causal_reader: CausalReader,
    pub(crate) instance_id: String,
    pub(crate) credentials: BasicAuthCredentials,
    pub(crate) wake_observer: SyncSender<()>,
    pub(crate) snapshot: watch::Receiver<Option<Arc<ObservationSnapshot>>>,
    pub(crate) cluster_poll: SharedClusterPoll,
    pub(crate) proxy_clients: ProxyClients,
    pub(crate) settings: Arc<SettingsMonitor>,
    pub(crate) workload: WorkloadSamples,
}

impl AgentState {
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
    pub(crate) fn report(&self, event: LogEvent) {
        let journal = Journal::for_agent(&self.member_config.paths.state_dir);
        let record = move || {
            log::write(&event);
            if let Some(details) = event.journal_details {
                journal.record_event(event.name, details);
            }
        };
        let _ = std::thread::Builder::new().name("report".into()).spawn(record);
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
        health.unhealthy_if_diverged(self.serving_peer.is_better_peer_serving(), may_be_writer)
    }

    /// Returns whether this member's own records put it in maintenance mode or, if they are unreadable, its peers' do.
    pub(crate) fn is_in_maintenance(&self) -> bool {
        let Some(snapshot) = self.snapshot_of_any_age() else { return false };
        let own = &snapshot.observation;
        let poll = if own.maintenance.read_error.is_some() { self.latest_cluster_poll() } else { None };
        let peers = poll.iter().flat_map(|poll| &poll.peers).filter_map(|peer| peer.observation());
        ClusterMaintenance::from_observations(peers.chain([own])).active_for_member(&own.member.name).is_some()
    }

    /// Sends a request to the supervisor's control socket, on a blocking thread.
    pub(crate) async fn send_to_supervisor(&self, request: ControlRequest) -> Result<ControlReply> {
        let run_dir = self.member_config.paths.run_dir.clone();
        tokio::task::spawn_blocking(move || control_socket::send_request(&run_dir, &request))
            .await
            .context("could not send a request to galera-start")?
    }
}
