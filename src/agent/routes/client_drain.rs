//! The routes with which a switchover drains this member's clients.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use host::agent_api::routes::{CloseIdleSessionsBody, DrainClientsBody};
use host::log;

use crate::http::responses::{JsonBody, error_response};
use crate::idle_sessions::close_idle_sessions;
use crate::state::AgentState;

pub(crate) async fn handle_list_proxies(State(agent): State<Arc<AgentState>>) -> Response {
    Json(agent.client_drain.proxy_statuses()).into_response()
}

pub(crate) async fn handle_drain_clients(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<DrainClientsBody>,
) -> Response {
    let DrainClientsBody { draining, operation_id } = match body {
        Ok(Json(body)) => body,
        Err(rejection) => return error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    if agent.client_drain.set_draining(operation_id, draining) {
        // Log on a blocking thread, because the log disk may hang.
        tokio::task::spawn_blocking(move || log::info("draining.changed", &[("on", &draining)]));
    }
    handle_list_proxies(State(agent)).await
}

pub(crate) async fn handle_close_idle_connections(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<CloseIdleSessionsBody>,
) -> Response {
    let max_session_id = match body {
        Ok(Json(body)) => body.max_session_id,
        Err(rejection) => return error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    match tokio::task::spawn_blocking(move || close_idle_sessions(&agent.member_config.mariadb, max_session_id)).await {
        Ok(Ok(open)) => Json(open).into_response(),
        Ok(Err(e)) => error_response(StatusCode::CONFLICT, format!("SQL: {e}")),
        Err(e) => error_response(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}
