//! The agent's HTTP server and its table of routes.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use consistency::schedule::spawn_scheduler;
use consistency::{definitions, errand_election};
use host::agent_api::routes;
use host::config::MemberConfig;
use host::log;
use host::program::watchdog;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::cluster_poller::latest_poll;
use super::config::AgentConfig;
use crate::http::auth::require_auth;
use crate::http::connections::serve_connections;
use crate::http::responses::error_response;
use crate::http::tls::TlsOrPlaintextAcceptor;
use crate::routes::{
    cf_status, commands, daily_work, dashboard, data_check, definition_digests, eviction, guide, incident_report,
    maintenance, metrics, observation, relay, sql_tunnel, workload_page, writer,
};
use crate::startup::start_threads;
use crate::state::AgentState;

/// Timeout for a request, including reading its body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which the runtime may not run before the agent is restarted. No handler blocks it.
const HANG_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BODY_BYTES: usize = 64 * 1024;
/// Enough for 100,000 clients of one proxy.
const MAX_CLIENT_LIST_BYTES: usize = 5 << 20;
/// Keeps an agent reachable on a path that drops large packets, so that the other members can prove a recovery.
const MAX_SEGMENT_BYTES: u32 = 1200;

/// Runs the agent until the process exits. Incident reports include the files in `config_dirs`, with secrets masked.
pub fn serve(config: &AgentConfig, member: MemberConfig, config_dirs: Vec<PathBuf>) -> Result<()> {
    let acceptor = config.tls.as_ref().map(TlsOrPlaintextAcceptor::from_config).transpose()?;
    let address = SocketAddr::new(config.listen.address, config.listen.port);
    // Bind first, so that the agent fails immediately if the port is in use.
    let listener = std::net::TcpListener::bind(address).with_context(|| format!("could not listen on {address}"))?;
    SockRef::from(&listener).set_tcp_mss(MAX_SEGMENT_BYTES).context("could not limit the segment size")?;
    // Ends the SQL session of an operator whose VM is lost, as the server does for its own clients.
    let keepalive = TcpKeepalive::new().with_time(Duration::from_secs(10)).with_interval(Duration::from_secs(5));
    SockRef::from(&listener).set_tcp_keepalive(&keepalive.with_retries(3)).context("could not prepare the listener")?;
    listener.set_nonblocking(true).context("could not prepare the listener")?;
    let agent = start_threads(config, member, config_dirs)?;
    let shared_poll = Arc::clone(&agent.cluster_poll);
    let peers = move || latest_poll(&shared_poll).map(|poll| poll.peers.clone()).unwrap_or_default();
    spawn_scheduler(
        agent.member_config.clone(),
        &config.data_check,
        Arc::clone(&agent.consistency),
        Arc::clone(&agent.definitions),
        peers,
    )?;
    log::info("agent.listening", &[("address", &address), ("tls", &acceptor.is_some())]);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(24)
        .build()
        .context("could not create the async runtime")?;
    runtime.block_on(async {
        tokio::spawn(async {
            loop {
                watchdog::heartbeat("http", HANG_TIMEOUT);
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        });
        let listener = TcpListener::from_std(listener).context("could not prepare the listener")?;
        // Let early requests queue until the first observation exists. Otherwise proxies would see a restarted agent as
        // unhealthy and disconnect the member's clients.
        agent.await_fresh_snapshot().await;
        serve_connections(listener, acceptor, routes(agent)).await
    })
}

fn routes(agent: Arc<AgentState>) -> Router {
    let open = Router::new()
        .route(routes::HEALTH, get(observation::handle_health))
        .route("/galera_status", get(observation::handle_health))
        .route("/api/v1/status", get(cf_status::handle_status))
        // Checks the credentials itself, because it also accepts a proxy's key.
        .route(routes::WRITER, get(writer::handle_status))
        .route(routes::WRITER_IDLE, get(writer::handle_idle))
        .route(
            routes::WRITER_CLIENTS,
            post(writer::handle_clients).layer(DefaultBodyLimit::max(MAX_CLIENT_LIST_BYTES)),
        );
    let protected = Router::new()
        .route(routes::OBSERVATION, get(observation::handle_observation))
        .route(routes::RELAY, get(relay::handle_relay))
        .route(routes::FENCE, post(commands::handle_fence))
        .route(routes::BOOTSTRAP_INTENT, post(commands::handle_bootstrap_intent))
        .route(routes::UNFENCE, post(commands::handle_unfence))
        .route(routes::START, post(commands::handle_start))
        .route(routes::STOP, post(commands::handle_stop))
        .route(routes::DEPARTED, post(commands::handle_departed))
        .route(routes::PREPARE_EVICTION, post(eviction::handle_prepare))
        .route(routes::EVICT, post(eviction::handle_evict))
        .route(routes::WRITE_CHECK, post(commands::handle_write_check))
        .route(errand_election::ANNOUNCEMENT_ROUTE, get(handle_check_data_errand))
        .route(definitions::ROUTE, post(definition_digests::handle_definitions))
        .route(routes::WRITER_CLOSING, post(writer::handle_closing))
        .route(routes::WRITER_CONFIRMATION, post(writer::handle_confirmation))
        .route(routes::DRAIN_CLIENTS, post(writer::handle_drain_clients))
        .route(routes::MAINTENANCE, get(maintenance::handle_get_maintenance).post(maintenance::handle_set_maintenance))
        .route(routes::MAINTENANCE_OVERRIDE, post(maintenance::handle_maintenance_override))
        .route("/mysql_status", get(cf_status::handle_mysql_status))
        .route("/sequence_number", get(cf_status::handle_sequence_number))
        .route(routes::STATUS_PAGE, get(dashboard::handle_dashboard))
        .route(&format!("{}{{*topic}}", routes::GUIDE), get(guide::handle_guide))
        .route(routes::WORKLOAD_PAGE, get(workload_page::handle_workload_page))
        .route(routes::SQL, get(sql_tunnel::handle_sql))
        .merge(metrics::routes())
        .layer(from_fn(enforce_request_timeout));
    let guarded = protected
        .merge(incident_report::routes())
        .merge(data_check::routes())
        .merge(daily_work::routes())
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
    error_response(StatusCode::NOT_FOUND, "unknown route; see src/guide/reference/openapi.yaml")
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
