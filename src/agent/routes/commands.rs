//! The coordinator's commands. All but the write check are forwarded to the supervisor.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use host::agent_api::routes::{
    AcceptedResponse, BootstrapIntentBody, FenceBody, PeerDepartedBody, ReplicationCheckBody, ReplicationCheckResponse,
    StartBody, StopBody, UnfenceBody,
};
use host::sql::{self, heartbeat};
use protocol::compatibility::Exact;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::fence::Fence;
use serde_json::json;

use crate::http::responses::{JsonBody, error_response};
use crate::state::AgentState;

pub(crate) async fn handle_fence(State(agent): State<Arc<AgentState>>, body: JsonBody<FenceBody>) -> Response {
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

pub(crate) async fn handle_unfence(State(agent): State<Arc<AgentState>>, body: JsonBody<UnfenceBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::Unfence {
        operation_id: b.operation_id,
        outcome: b.to_stored_outcome(),
    })
    .await
}

pub(crate) async fn handle_start(State(agent): State<Arc<AgentState>>, body: JsonBody<StartBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::Start {
        operation_id: b.operation_id,
        mode: b.mode,
        bootstrap: b.bootstrap,
    })
    .await
}

pub(crate) async fn handle_bootstrap_intent(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<BootstrapIntentBody>,
) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::RecordBootstrapIntent {
        operation_id: b.operation_id,
        intent: b.intent,
    })
    .await
}

pub(crate) async fn handle_stop(State(agent): State<Arc<AgentState>>, body: JsonBody<StopBody>) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::Stop { operation_id: b.operation_id }).await
}

pub(crate) async fn handle_departed(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<PeerDepartedBody>,
) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::PeerLeftGracefully { member: b.member, deleted: b.deleted })
        .await
}

pub(crate) async fn forward_to_supervisor<T>(
    agent: &AgentState,
    body: JsonBody<T>,
    request: impl FnOnce(T) -> ControlRequest,
) -> Response {
    let body = match body {
        Ok(Json(Exact(body))) => body,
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
fn describe_supervisor_error(e: &anyhow::Error) -> String {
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

pub(crate) async fn handle_write_check(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<ReplicationCheckBody>,
) -> Response {
    let ReplicationCheckBody { token, write } = match body {
        Ok(Json(Exact(body))) => body,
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
