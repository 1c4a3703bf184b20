//! The arbitrator's HTTP(S) API, which reports whether garbd is voting and, if not, why.

use std::net::SocketAddr;
use std::sync::Arc;

use agent::http::auth;
use agent::http::connections::serve_connections;
use agent::http::credentials::BasicAuthCredentials;
use agent::http::responses::{error_response, json_response};
use agent::http::tls::TlsOrPlaintextAcceptor;
use agent::metrics::catalog;
use agent::metrics::text_format::{IdentityLabels, MetricsWriter};
use anyhow::{Context, Result};
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use galera::garbd_log::GarbdComponent;
use host::agent_api::routes::{ARBITRATOR, METRICS};
use protocol::types::arbitrator::ArbitratorStatus;
use tokio::net::TcpListener;

use super::config::ArbitratorConfig;
use super::supervisor::SharedArbitratorStatus;

struct ArbitratorApiState {
    config: ArbitratorConfig,
    credentials: BasicAuthCredentials,
    shared_status: SharedArbitratorStatus,
}

impl ArbitratorApiState {
    fn current_status(&self) -> Option<ArbitratorStatus> {
        self.shared_status.lock().ok().map(|shared_status| shared_status.clone())
    }
}

/// Runs the arbitrator's status API until the process exits.
pub fn serve(config: &ArbitratorConfig, shared_status: SharedArbitratorStatus) -> Result<()> {
    let acceptor = config.tls.as_ref().map(TlsOrPlaintextAcceptor::from_config).transpose()?;
    let address = SocketAddr::new(config.listen.address, config.listen.port);
    let listener = std::net::TcpListener::bind(address).with_context(|| format!("could not listen on {address}"))?;
    listener.set_nonblocking(true).context("could not prepare the listener")?;
    let agents = &config.agents;
    let credentials = BasicAuthCredentials::new(&agents.username, &agents.password, agents.previous_password.as_ref())
        .with_monitoring(config.monitoring_password.as_ref());
    let state = Arc::new(ArbitratorApiState { config: config.clone(), credentials, shared_status });
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("could not create the async runtime")?;
    runtime.block_on(async {
        let listener = TcpListener::from_std(listener).context("could not prepare the listener")?;
        serve_connections(listener, acceptor, routes(state)).await
    })
}

fn routes(state: Arc<ArbitratorApiState>) -> Router {
    let protected = Router::new().route(ARBITRATOR, get(get_status)).route(METRICS, get(get_metrics));
    let protected = protected.layer(from_fn_with_state(Arc::clone(&state), require_auth));
    Router::new().route("/", get(get_health)).merge(protected).with_state(state)
}

async fn require_auth(State(state): State<Arc<ArbitratorApiState>>, request: Request, next: Next) -> Response {
    auth::require_auth(&state.credentials, request, next).await
}

/// Answers a health check with `voting` or `not-voting`. Authenticated clients also get the reason for not voting.
async fn get_health(State(state): State<Arc<ArbitratorApiState>>, headers: HeaderMap) -> Response {
    let is_authenticated = state.credentials.matches_headers(&headers);
    match state.current_status() {
        Some(status) if status.component.is_some_and(GarbdComponent::is_voting) => {
            (StatusCode::OK, "voting").into_response()
        }
        Some(status) if is_authenticated => {
            (StatusCode::SERVICE_UNAVAILABLE, format!("not-voting: {}", status.detail)).into_response()
        }
        Some(_) => (StatusCode::SERVICE_UNAVAILABLE, "not-voting").into_response(),
        None => (StatusCode::SERVICE_UNAVAILABLE, "unreachable").into_response(),
    }
}

async fn get_status(State(state): State<Arc<ArbitratorApiState>>) -> Response {
    match state.current_status() {
        Some(status) => json_response(&status),
        None => error_response(StatusCode::SERVICE_UNAVAILABLE, "garbd's status is unavailable"),
    }
}

async fn get_metrics(State(state): State<Arc<ArbitratorApiState>>) -> MetricsWriter {
    let ArbitratorConfig { cluster, instance, .. } = &state.config;
    let mut writer = MetricsWriter::new(IdentityLabels {
        deployment: &cluster.deployment,
        cluster: &cluster.name,
        member: instance,
    });
    if let Some(status) = state.current_status() {
        writer.write(catalog::GARBD_RUNNING, status.group_name.is_some());
        writer.write(catalog::ARBITRATOR_VOTING, status.component.is_some_and(GarbdComponent::is_voting));
    }
    writer
}
