//! The agent's HTTP server. One thread serves requests while another observes the member, so a hung `mariadbd` cannot
//! block a health check: it is answered from the latest observation, provided that is recent enough.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use axum::extract::rejection::JsonRejection;
use axum::extract::{DefaultBodyLimit, RawQuery, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use consistency::definitions::{self, DefinitionMonitor};
use consistency::errand_election;
use consistency::schedule::spawn_scheduler;
use consistency::store::ConsistencyStore;
use galera::position::Position;
use host::agent_api::routes::{
    self, AcceptedResponse, BootstrapIntentBody, FenceBody, PeerDepartedBody, ReplicationCheckBody,
    ReplicationCheckResponse, StartBody, StopBody, UnfenceBody,
};
use host::config::MemberConfig;
use host::log;
use host::mariadbd::eviction::clear_completed_eviction;
use host::net::control_socket;
use host::sql::{self, heartbeat};
use protocol::log_event::LogLevel;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::data_rank::data_rank;
use protocol::rules::health::{HealthPolicy, HealthState, MemberHealth, evaluate_health};
use protocol::rules::stall_damping::WriteStallDamper;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::fence::Fence;
use protocol::types::observation::{Observation, SqlProbe};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::timeout;

use super::causal_read::CausalReader;
use super::client_drain::{self, ProxyStatusAndDrainTracker};
use super::cluster_poller::{self, DiagnosedClusterPoll, SharedClusterPoll, latest_poll};
use super::config::AgentConfig;
use super::maintenance::{self, MaintenanceManager};
use super::serving_peer_monitors::{BetterPeerMonitor, ServingPeerMonitor};
use super::{cf_status, dashboard, data_check, eviction, incident_report, relay};
use crate::http::auth::require_auth;
use crate::http::connections::{ConnectionAuth, serve_connections};
use crate::http::credentials::BasicAuthCredentials;
use crate::http::responses::{error_response, json_response};
use crate::http::tls::TlsOrPlaintextAcceptor;
use crate::observer::MemberObserver;
use crate::observer::global_status::GlobalStatus;
use crate::routes::metrics;

/// Maximum interval between observations. A request can trigger one sooner.
const OBSERVATION_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum age of the local member's observation. An older one is treated as missing.
const MAX_OBSERVATION_AGE: Duration = Duration::from_secs(11);
/// Maximum wait for a fresh observation. Must be shorter than the request timeout of the agent's clients.
const FRESH_OBSERVATION_TIMEOUT: Duration = Duration::from_millis(2500);
/// Timeout for a request, including reading its body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BODY_BYTES: usize = 64 * 1024;
pub(super) const OBSERVATION_TIMED_OUT: &str = "observing the local member timed out; something on this VM is hanging";

/// An observation of the local member, with its timing and the health derived from it.
#[derive(Debug)]
pub(super) struct ObservationSnapshot {
    started_at: Instant,
    finished_at: Instant,
    position_changed_at: Instant,
    health: MemberHealth,
    pub(super) observation: Observation,
    pub(super) global_status: Arc<GlobalStatus>,
}

impl ObservationSnapshot {
    /// Returns the time since the observation started.
    pub(super) fn age(&self) -> Duration {
        self.started_at.elapsed()
    }

    /// Returns the time since the member's position last changed.
    pub(super) fn position_age(&self) -> Duration {
        self.position_changed_at.elapsed()
    }
}

/// State shared by the agent's HTTP handlers.
#[derive(Debug)]
pub(super) struct AgentState {
    pub(super) member_config: MemberConfig,
    pub(super) deployment: String,
    pub(super) config_dirs: Vec<PathBuf>,
    pub(super) maintenance: Arc<MaintenanceManager>,
    pub(super) client_drain: Arc<ProxyStatusAndDrainTracker>,
    pub(super) consistency: Arc<ConsistencyStore>,
    pub(super) definitions: Arc<DefinitionMonitor>,
    better_peer: BetterPeerMonitor,
    causal_reader: CausalReader,
    instance_id: String,
    credentials: BasicAuthCredentials,
    wake_observer: SyncSender<()>,
    snapshot: watch::Receiver<Option<Arc<ObservationSnapshot>>>,
    cluster_poll: SharedClusterPoll,
}

/// Runs the agent until the process exits. Incident reports include the files in `config_dirs`, with secrets masked.
pub fn serve(config: &AgentConfig, member: MemberConfig, config_dirs: Vec<PathBuf>) -> Result<()> {
    let acceptor = config.tls.as_ref().map(TlsOrPlaintextAcceptor::from_config).transpose()?;
    let address = SocketAddr::new(config.listen.address, config.listen.port);
    // Bind first, so that the agent fails immediately if the port is in use.
    let listener = std::net::TcpListener::bind(address).with_context(|| format!("could not listen on {address}"))?;
    listener.set_nonblocking(true).context("could not prepare the listener")?;
    let agent = AgentState::start(config, member, config_dirs)?;
    let shared_poll = Arc::clone(&agent.cluster_poll);
    let peers = move || latest_poll(&shared_poll).map(|poll| poll.peers.clone()).unwrap_or_default();
    spawn_scheduler(agent.member_config.clone(), &config.data_check, Arc::clone(&agent.consistency), peers)?;
    log::info("agent.listening", &[("address", &address), ("tls", &acceptor.is_some())]);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(16)
        .build()
        .context("could not create the async runtime")?;
    runtime.block_on(async {
        let listener = TcpListener::from_std(listener).context("could not prepare the listener")?;
        // Let early requests queue until the first observation exists. Otherwise proxies would see a restarted agent as
        // unhealthy and disconnect the member's clients.
        agent.await_fresh_snapshot().await;
        serve_connections(listener, acceptor, routes(agent)).await
    })
}

fn routes(agent: Arc<AgentState>) -> Router {
    let open = Router::new()
        .route(routes::HEALTH, get(handle_health))
        .route("/galera_status", get(handle_health))
        .route("/api/v1/status", get(cf_status::handle_status));
    let protected = Router::new()
        .route(routes::OBSERVATION, get(handle_observation))
        .route(routes::RELAY, get(relay::handle_relay))
        .route(routes::FENCE, post(handle_fence))
        .route(routes::BOOTSTRAP_INTENT, post(handle_bootstrap_intent))
        .route(routes::UNFENCE, post(handle_unfence))
        .route(routes::START, post(handle_start))
        .route(routes::STOP, post(handle_stop))
        .route(routes::DEPARTED, post(handle_departed))
        .route(routes::PREPARE_EVICTION, post(eviction::handle_prepare))
        .route(routes::EVICT, post(eviction::handle_evict))
        .route(routes::WRITE_CHECK, post(handle_write_check))
        .route(errand_election::ANNOUNCEMENT_ROUTE, get(handle_check_data_errand))
        .route(definitions::ROUTE, post(super::definition_digests::handle_definitions))
        .route(routes::PROXIES, get(client_drain::handle_list_proxies))
        .route(routes::DRAIN_CLIENTS, post(client_drain::handle_drain_clients))
        .route(routes::CLOSE_SESSIONS, post(client_drain::handle_close_idle_connections))
        .route(routes::MAINTENANCE, get(maintenance::handle_get_maintenance).post(maintenance::handle_set_maintenance))
        .route(routes::MAINTENANCE_OVERRIDE, post(maintenance::handle_maintenance_override))
        .route("/mysql_status", get(cf_status::handle_mysql_status))
        .route("/sequence_number", get(cf_status::handle_sequence_number))
        .route(routes::STATUS_PAGE, get(dashboard::handle_dashboard))
        .merge(metrics::routes())
        .layer(from_fn(enforce_request_timeout));
    let guarded = protected
        .merge(incident_report::routes())
        .merge(data_check::routes())
        .layer(from_fn_with_state(Arc::clone(&agent), require_credentials));
    open.layer(from_fn(enforce_request_timeout))
        .merge(guarded)
        .fallback(handle_not_found)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .with_state(agent)
}

async fn handle_check_data_errand(State(agent): State<Arc<AgentState>>) -> Json<bool> {
    Json(errand_election::is_announced(&agent.member_config))
}

async fn handle_not_found() -> Response {
    error_response(StatusCode::NOT_FOUND, "unknown route; see docs/src/reference/openapi.yaml")
}

async fn enforce_request_timeout(request: Request, next: Next) -> Response {
    match timeout(REQUEST_TIMEOUT, next.run(request)).await {
        Ok(response) => response,
        Err(_) => error_response(StatusCode::SERVICE_UNAVAILABLE, "the request timed out"),
    }
}

async fn require_credentials(State(agent): State<Arc<AgentState>>, request: Request, next: Next) -> Response {
    require_auth(&agent.credentials, request, next).await
}

impl AgentState {
    fn start(config: &AgentConfig, member_config: MemberConfig, config_dirs: Vec<PathBuf>) -> Result<Arc<AgentState>> {
        let instance_id = member_config.self_and_peers()?.0.id.clone();
        let observer = MemberObserver::from_config(member_config.clone())?;
        let maintenance = MaintenanceManager::spawn(&member_config)?;
        crate::scheduled_events::spawn_event_reconciler(&member_config)?;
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
            move || recent().is_some_and(|s| s.observation.out_of_rotation || s.observation.stall_damping_active);
        let fallback =
            ServingPeerMonitor::spawn(member_config.clone(), policy, is_refusing_clients, wake_observer.clone())?;
        let shared_poll = Arc::clone(&cluster_poll);
        let client_drain = Arc::new(ProxyStatusAndDrainTracker::default());
        let proxy_tracker = Arc::clone(&client_drain);
        std::thread::Builder::new().name("observer".into()).spawn(move || {
            let mut last: Option<MemberHealth> = None;
            let (mut stall_damping, origin) = (WriteStallDamper::default(), Instant::now());
            let mut position: (Option<Position>, Instant) = (None, Instant::now());
            loop {
                let started_at = Instant::now();
                let mut observation = observer.observe();
                // A joiner polls its peers first, so it finds their evict lists already cleared.
                let cleanup = observation.wsrep.as_mut().map(|w| clear_completed_eviction(observer.config(), w));
                observation.proxies = proxy_tracker.proxy_statuses();
                let peer_served_at = match fallback.is_another_member_serving(&observation) {
                    Some(serves) => serves.then_some(started_at),
                    None => latest_poll(&shared_poll).and_then(|watched| watched.peer_served_at),
                };
                let peer_served_at = peer_served_at.map(|at| at.saturating_duration_since(origin));
                let stalled = evaluate_health(&observation, policy).state.is_write_impaired();
                observation.stall_damping_active =
                    stall_damping.should_divert_clients(origin.elapsed(), stalled, peer_served_at);
                // For an out-of-rotation member, stall damping must not decide whether clients come back.
                let peer_serves = if stalled && !observation.out_of_rotation {
                    observation.stall_damping_active
                } else {
                    peer_served_at.is_some()
                };
                let current = evaluate_health(&observation, policy)
                    .with_donor_grace(last.as_ref(), policy)
                    .with_last_member_fallback(peer_serves);
                if position.0 != observation.position_status.position() {
                    position = (observation.position_status.position(), started_at);
                }
                let (finished_at, global_status) = (Instant::now(), observer.last_global_status_sample());
                let snapshot = ObservationSnapshot {
                    started_at,
                    finished_at,
                    position_changed_at: position.1,
                    health: current.clone(),
                    observation,
                    global_status,
                };
                if publish.send(Some(Arc::new(snapshot))).is_err() {
                    return;
                }
                // Log only after publishing, because the log disk may be the one that hangs.
                log_health_change(&mut last, current);
                cleanup.iter().for_each(eviction::log_cleanup);
                let remaining = OBSERVATION_INTERVAL.saturating_sub(started_at.elapsed());
                if let Err(RecvTimeoutError::Disconnected) = wakeups.recv_timeout(remaining) {
                    return;
                }
            }
        })?;
        let credentials =
            BasicAuthCredentials::new(&config.username, &config.password, config.previous_password.as_ref());
        let consistency = Arc::new(ConsistencyStore::open(&member_config.paths.state_dir));
        let definitions = DefinitionMonitor::spawn(member_config.clone(), Arc::clone(&consistency))?;
        Ok(Arc::new(AgentState {
            causal_reader: CausalReader::spawn(&member_config)?,
            member_config,
            deployment: config.deployment.clone(),
            config_dirs,
            maintenance,
            client_drain,
            consistency,
            definitions,
            better_peer,
            instance_id,
            credentials,
            wake_observer,
            snapshot,
            cluster_poll,
        }))
    }

    /// Returns the result of the latest poll of all members, or `None` before the first poll completes.
    pub(super) fn latest_cluster_poll(&self) -> Option<Arc<DiagnosedClusterPoll>> {
        latest_poll(&self.cluster_poll)
    }

    /// Returns the latest observation, or `None` if there is none younger than `MAX_OBSERVATION_AGE`.
    pub(super) fn latest_snapshot(&self) -> Option<Arc<ObservationSnapshot>> {
        self.snapshot.borrow().clone().filter(|s| s.started_at.elapsed() < MAX_OBSERVATION_AGE)
    }

    /// Waits for an observation that starts after this call.
    ///
    /// On timeout, falls back to one that finished after the call: if something on the VM hangs and slows every
    /// observation, that one reports the hang. Returns `None` if there is neither.
    pub(super) async fn await_fresh_snapshot(&self) -> Option<Arc<ObservationSnapshot>> {
        let requested_at = Instant::now();
        let mut snapshots = self.snapshot.clone();
        let wait = async {
            loop {
                // If the channel is full, a wakeup is already pending.
                let _ = self.wake_observer.try_send(());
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
    async fn await_all_applied(&self) -> bool {
        let server = self.member_config.mariadb.clone();
        let waited = tokio::task::spawn_blocking(move || {
            sql::wait_until_applied(&server.socket, &server.admin_user, sql::SQL_IO_TIMEOUT)
        });
        matches!(timeout(FRESH_OBSERVATION_TIMEOUT / 2, waited).await, Ok(Ok(Ok(()))))
    }

    /// Waits briefly until this member has applied every commit acknowledged so far. The error is a health code.
    async fn check_caught_up(&self) -> Result<(), &'static str> {
        match self.causal_reader.wait_until_applied().await {
            Ok(()) => Ok(()),
            Err(SqlProbe::Closed { .. }) => {
                // Make the regular health check fail too.
                let _ = self.wake_observer.try_send(());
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

    pub(super) fn health(&self) -> MemberHealth {
        self.health_for_request(&HeaderMap::new())
    }

    /// Returns the member's health, taking into account the writer that a proxy reports in `headers`.
    fn health_for_request(&self, headers: &HeaderMap) -> MemberHealth {
        let health = self.latest_snapshot().map_or(MemberHealth::UNREACHABLE, |snapshot| snapshot.health.clone());
        let Ok((own, _)) = self.member_config.self_and_peers() else { return health };
        let proxies = self.client_drain.proxy_statuses_with(headers, &self.credentials);
        health.unhealthy_if_diverged(self.better_peer.is_better_peer_serving(), own.index, &proxies)
    }

    /// Returns whether this member's own records put it in maintenance mode.
    pub(super) fn is_in_maintenance(&self) -> bool {
        self.latest_snapshot().is_some_and(|s| {
            ClusterMaintenance::from_observations([&s.observation])
                .active_for_member(&self.member_config.instance)
                .is_some()
        })
    }

    /// Sends a request to the supervisor's control socket, on a blocking thread.
    pub(super) async fn send_to_supervisor(&self, request: ControlRequest) -> Result<ControlReply> {
        let run_dir = self.member_config.paths.run_dir.clone();
        tokio::task::spawn_blocking(move || control_socket::send_request(&run_dir, &request))
            .await
            .context("could not send a request to galera-start")?
    }
}

/// Logs `health.changed` if the health code or the healthy flag differs from `last`, and updates `last`.
fn log_health_change(last: &mut Option<MemberHealth>, current: MemberHealth) {
    let summary = |health: &MemberHealth| (health.state.code(), health.healthy);
    if last.as_ref().map(summary) != Some(summary(&current)) {
        let (level, reason) = summarize_health(&current.state);
        log::event(
            level,
            "health.changed",
            &[("code", &current.state.code()), ("healthy", &current.healthy), ("reason", &reason)],
        );
        *last = Some(current);
    }
}

/// Returns the level and the reason with which `health.changed` logs a state. The states of a normal start or stop are
/// `Info`.
fn summarize_health(state: &HealthState) -> (LogLevel, String) {
    let level = match state {
        // The supervisor's status is long and can advise a forced bootstrap. The supervisor logs its own reason.
        HealthState::ServerStopped(_) => return (LogLevel::Info, "mariadbd is not running".to_owned()),
        HealthState::Inconsistent
        | HealthState::WsrepOff
        | HealthState::NilStateUuid
        | HealthState::NonPrimary(_)
        | HealthState::DiskFault(_)
        | HealthState::WritesStalled(_)
        | HealthState::AccessDenied => LogLevel::Error,
        HealthState::Disconnected
        | HealthState::NotReady
        | HealthState::ReadOnly
        | HealthState::RejectingQueries
        | HealthState::RecentlyStalled
        | HealthState::Unresponsive
        | HealthState::TooManyConnections
        | HealthState::SqlError(_)
        | HealthState::NoWsrepStatus
        | HealthState::Unreachable => LogLevel::Warn,
        _ => LogLevel::Info,
    };
    (level, state.to_string())
}

/// Answers a health check. Unauthenticated clients get only the health code, because the full message can contain
/// addresses, positions and commands.
async fn handle_health(
    State(agent): State<Arc<AgentState>>,
    Extension(connection): Extension<ConnectionAuth>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    // A proxy may keep its connection for the next check. This gives no access: each request is authorized separately.
    if client_drain::has_proxy_key(&headers, &agent.credentials) {
        connection.mark_authenticated();
    }
    let identity = [(routes::INSTANCE_ID_HEADER, agent.instance_id.as_str())];
    if query.as_deref() == Some(routes::QUERY_APPLIED)
        && let Err(code) = agent.check_caught_up().await
    {
        return (StatusCode::SERVICE_UNAVAILABLE, identity, code).into_response();
    }
    let health = match agent.latest_snapshot().filter(|_| query.as_deref() == Some(routes::QUERY_CURRENT)) {
        Some(snapshot) => agent.health().unhealthy_if_lagging(snapshot.observation.wsrep.as_ref()),
        None => agent.health_for_request(&headers),
    };
    // With `http-check disable-on-404`, HAProxy keeps existing connections and sends no new ones.
    if agent.client_drain.on_health_check(&headers, &agent.credentials, health.healthy) {
        return (StatusCode::NOT_FOUND, identity, "draining").into_response();
    }
    let status = if health.healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    if !agent.credentials.matches_headers(&headers) {
        return (status, identity, health.state.code()).into_response();
    }
    // Maintenance mode does not change the health code. It is only mentioned if the member is unhealthy.
    let message = if health.healthy || !agent.is_in_maintenance() {
        health.to_string()
    } else {
        format!("{health}; maintenance is on")
    };
    (status, identity, message).into_response()
}

async fn handle_observation(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
    let applied = query.as_deref() == Some(routes::QUERY_APPLIED) && agent.await_all_applied().await;
    let result = if query.as_deref() == Some(routes::QUERY_LATEST) {
        agent.latest_snapshot()
    } else {
        agent.await_fresh_snapshot().await
    };
    match result {
        Some(snapshot) if applied => {
            json_response(&Observation { applied_all_delivered: true, ..snapshot.observation.clone() })
        }
        Some(snapshot) => json_response(&snapshot.observation),
        None => error_response(StatusCode::SERVICE_UNAVAILABLE, OBSERVATION_TIMED_OUT),
    }
}

/// A parsed JSON request body, or the parse error that the handler returns with status 400.
pub(super) type JsonBody<T> = Result<Json<T>, JsonRejection>;

async fn handle_fence(State(agent): State<Arc<AgentState>>, body: JsonBody<FenceBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| {
        let fence = Fence {
            operation_id: b.operation_id,
            owner: b.owner,
            is_coordinator: b.is_coordinator,
            reason: b.reason,
            ttl_secs: b.lease_secs,
            bootstrap_consumed: false,
            start_allowed: false,
        };
        if b.is_renewal { ControlRequest::RenewFence(fence) } else { ControlRequest::Fence(fence) }
    })
    .await
}

async fn handle_unfence(State(agent): State<Arc<AgentState>>, body: JsonBody<UnfenceBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::Unfence {
        operation_id: b.operation_id,
        outcome: b.to_stored_outcome(),
    })
    .await
}

async fn handle_start(State(agent): State<Arc<AgentState>>, body: JsonBody<StartBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::Start {
        operation_id: b.operation_id,
        mode: b.mode,
        bootstrap: b.bootstrap,
    })
    .await
}

async fn handle_bootstrap_intent(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<BootstrapIntentBody>,
) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::RecordBootstrapIntent {
        operation_id: b.operation_id,
        intent: b.intent,
    })
    .await
}

async fn handle_stop(State(agent): State<Arc<AgentState>>, body: JsonBody<StopBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::Stop {
        operation_id: b.operation_id,
        only_if_non_primary: b.only_if_non_primary,
    })
    .await
}

async fn handle_departed(State(agent): State<Arc<AgentState>>, body: JsonBody<PeerDepartedBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::PeerLeftGracefully { member: b.member, deleted: b.deleted })
        .await
}

pub(super) async fn forward_to_supervisor<T>(
    agent: &AgentState,
    body: JsonBody<T>,
    request: impl FnOnce(T) -> ControlRequest,
) -> Response {
    let body = match body {
        Ok(Json(body)) => body,
        Err(rejection) => return error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    match agent.send_to_supervisor(request(body)).await {
        Ok(ControlReply::Done { message }) => (StatusCode::OK, Json(AcceptedResponse { message })).into_response(),
        Ok(ControlReply::InProgress { message }) => {
            (StatusCode::ACCEPTED, Json(AcceptedResponse { message })).into_response()
        }
        Ok(ControlReply::Refused { reason }) => error_response(StatusCode::CONFLICT, reason),
        Ok(ControlReply::Status(status)) => Json(json!(status)).into_response(),
        Err(e) => error_response(StatusCode::SERVICE_UNAVAILABLE, describe_supervisor_error(&e)),
    }
}

/// Turns a control socket error into a message for the operator.
pub(super) fn describe_supervisor_error(e: &anyhow::Error) -> String {
    use std::io::ErrorKind::ConnectionRefused;
    use std::io::ErrorKind::NotFound;
    match e.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
        // The socket is missing or stale: the supervisor has exited or never started.
        Some(NotFound | ConnectionRefused) => {
            "galera-start is not running; see galera-start.log, and start it: monit start mariadb".into()
        }
        _ => format!("galera-start does not answer: {}; see galera-start.log", e.root_cause()),
    }
}

async fn handle_write_check(State(agent): State<Arc<AgentState>>, body: JsonBody<ReplicationCheckBody>) -> Response {
    let ReplicationCheckBody { token, write } = match body {
        Ok(Json(body)) => body,
        Err(rejection) => return error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    let server = agent.member_config.mariadb.clone();
    let checked = tokio::task::spawn_blocking(move || {
        let mut connection = sql::connect(&server.socket, &server.admin_user)?;
        let token = token.to_string();
        if write {
            heartbeat::write_heartbeat_token(&mut connection, &token)?;
        }
        heartbeat::read_heartbeat_token(&mut connection).map(|found| found == Some(token))
    })
    .await;
    match checked {
        Ok(Ok(found)) => Json(ReplicationCheckResponse { found }).into_response(),
        Ok(Err(e)) => error_response(StatusCode::CONFLICT, format!("SQL: {e}")),
        Err(e) => error_response(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_changes_are_logged_by_severity_and_without_advice() {
        let states = [HealthState::Joining, HealthState::Unresponsive, HealthState::Inconsistent];
        assert_eq!(states.map(|state| summarize_health(&state).0), [LogLevel::Info, LogLevel::Warn, LogLevel::Error]);
        let waiting = HealthState::ServerStopped("to force a bootstrap, add --accept-missing mysql/2".into());
        assert_eq!(summarize_health(&waiting).1, "mariadbd is not running");
    }
}
