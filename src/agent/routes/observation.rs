//! The health check and the observation of the local member.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use host::agent_api::routes;
use protocol::types::observation::Observation;

use crate::http::connections::ConnectionAuth;
use crate::http::responses::{error_response, json_response};
use crate::snapshot::OBSERVATION_TIMED_OUT;
use crate::state::AgentState;

/// Answers a health check. Unauthenticated clients get only the health code, because the full message can contain
/// addresses, positions and commands.
pub(crate) async fn handle_health(
    State(agent): State<Arc<AgentState>>,
    Extension(connection): Extension<ConnectionAuth>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    // A proxy may keep its connection for the next check. This gives no access: each request is authorized separately.
    if agent.credentials.matches_proxy_headers(&headers) {
        connection.mark_authenticated();
    }
    let identity = [(routes::INSTANCE_ID_HEADER, agent.instance_id.as_str())];
    let must_be_caught_up = match query.as_deref() {
        Some(routes::QUERY_APPLIED) => true,
        Some(routes::QUERY_CURRENT) => serves_without_flow_control(&agent),
        _ => false,
    };
    if must_be_caught_up && let Err(code) = agent.check_caught_up().await {
        return (StatusCode::SERVICE_UNAVAILABLE, identity, code).into_response();
    }
    let health = agent.health();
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

/// Flow control bounds the lag of Synced members only. A donor, or a member under a global read lock, can fall
/// arbitrarily far behind, and its receive queue omits the write set that each applier holds.
fn serves_without_flow_control(agent: &AgentState) -> bool {
    let wsrep_is_synced = agent.latest_snapshot().and_then(|it| Some(it.observation.wsrep.as_ref()?.is_synced()));
    agent.health().healthy && wsrep_is_synced == Some(false)
}

pub(crate) async fn handle_observation(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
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
