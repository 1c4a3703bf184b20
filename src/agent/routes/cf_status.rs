//! The read-only routes of Cloud Foundry's galera-agent, which its proxy and mysql-diag poll.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use protocol::rules::health::monit_status;
use serde_json::json;

use crate::state::AgentState;

/// Builds an error response as Cloud Foundry's agent does: status 500 with a plain-text body.
fn error_response(reason: impl Into<String>) -> Response {
    (StatusCode::INTERNAL_SERVER_ERROR, reason.into()).into_response()
}

pub(crate) async fn handle_status(State(agent): State<Arc<AgentState>>) -> Response {
    let healthy = agent.health().healthy;
    let Some(wsrep) = agent.latest_snapshot().and_then(|s| s.observation.wsrep.clone()) else {
        return error_response(agent.health().state.code());
    };
    Json(json!({
        "wsrep_local_state": wsrep.local_state_number(),
        "wsrep_local_state_comment": wsrep.local_state_comment,
        // Galera reports u64::MAX if the node has no index.
        "wsrep_local_index": wsrep.local_index.unwrap_or(u64::MAX),
        "healthy": healthy,
        "maintenance": agent.is_in_maintenance(),
    }))
    .into_response()
}

pub(crate) async fn handle_mysql_status(State(agent): State<Arc<AgentState>>) -> Response {
    match agent.await_fresh_snapshot().await {
        Some(snapshot) => monit_status(&snapshot.observation).into_response(),
        None => error_response("timed out reading this member's status"),
    }
}

pub(crate) async fn handle_sequence_number(State(agent): State<Arc<AgentState>>) -> Response {
    match agent.await_fresh_snapshot().await {
        None => error_response("timed out reading this member's status"),
        Some(s) if s.observation.process.is_some() => {
            error_response("can't determine sequence number when database is running")
        }
        Some(s) => match s.observation.position_status.position() {
            Some(position) => position.seqno().to_string().into_response(),
            None => error_response(format!("Invalid sequence number: {}", s.observation.position_status)),
        },
    }
}
