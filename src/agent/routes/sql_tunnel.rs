//! `GET /v1/sql`: turns the connection into an administrator's SQL session on this member.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONNECTION, UPGRADE};
use axum::response::{IntoResponse, Response};
use host::agent_api::routes::{OPERATOR_HEADER, QUERY_WRITER};
use hyper_util::rt::TokioIo;
use protocol::types::writer::{WriterPhase, WriterStatus};

use crate::http::responses::error_response;
use crate::http::write_timeout::WriteTimeoutSwitch;
use crate::sql_relay::relay_session;
use crate::state::AgentState;

pub(crate) async fn handle_sql(State(agent): State<Arc<AgentState>>, mut request: Request) -> Response {
    let operator = request.headers().get(OPERATOR_HEADER).and_then(|name| name.to_str().ok()).map(str::to_owned);
    let Some(operator) = operator.filter(|_| request.headers().contains_key(UPGRADE)) else {
        return error_response(StatusCode::BAD_REQUEST, format!("expected the headers Upgrade and {OPERATOR_HEADER}"));
    };
    let (needs_writer, mut status) = (request.uri().query() == Some(QUERY_WRITER), agent.writer.status.clone());
    // An administrator can write on a standby, so the session must end with those of the applications.
    let is_over = move |status: &Option<WriterStatus>| {
        needs_writer && status.as_ref().is_none_or(|it| it.is_ending_sessions || it.phase == WriterPhase::Closed)
    };
    if is_over(&status.borrow()) {
        return error_response(StatusCode::CONFLICT, "it is no longer the writer");
    }
    if let Err(error) = std::fs::metadata(&agent.member_config.mariadb.socket) {
        return error_response(StatusCode::CONFLICT, format!("its server is not running: {error}"));
    }
    // The client of a dump reads only as fast as its output does.
    request.extensions().get().inspect(|switch: &&WriteTimeoutSwitch| switch.turn_off());
    let upgrade = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let ended = async move { drop(status.wait_for(is_over).await) };
        if let Ok(client) = upgrade.await {
            // The client reports a session that ends.
            let _ = relay_session(TokioIo::new(client), &agent.member_config.mariadb, &operator, ended).await;
        }
    });
    (StatusCode::SWITCHING_PROTOCOLS, [(CONNECTION, "upgrade"), (UPGRADE, "mariadb")]).into_response()
}
