//! The routes through which the proxies and the other members follow the writer role, and a switchover moves it.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::extract::{FromRequest, RawQuery, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use futures_util::future::{Either, select};
use host::agent_api::routes::{self, AcceptedResponse, DrainClientsBody, WriterQuery, WriterStatusResponse};
use host::log;
use protocol::compatibility::{Exact, RELEASE};
use protocol::types::writer::WriterStatus;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::http::auth::unauthorized_response;
use crate::http::blocking::BlockingPool;
use crate::http::connections::ConnectionAuth;
use crate::http::responses::{JsonBody, error_response};
use crate::state::AgentState;
use crate::writer::server_gate::ServerGate;

/// Returns the member's [`WriterStatus`]. If the caller already has it, waits for a change first.
pub(crate) async fn handle_status(
    State(agent): State<Arc<AgentState>>,
    Extension(connection): Extension<ConnectionAuth>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let is_proxy = agent.credentials.matches_proxy_headers(&headers);
    let identity = [(routes::INSTANCE_ID_HEADER, agent.instance_id.as_str())];
    if !is_proxy && !agent.credentials.matches_headers(&headers) {
        return (identity, unauthorized_response()).into_response();
    }
    connection.mark_authenticated();
    let query = WriterQuery::parse(query.as_deref().unwrap_or_default());
    if is_proxy && query.reaches_sql {
        agent.writer.requests.on_proxy_request();
    }
    let mut statuses = agent.writer.status.clone();
    let is_news = |status: &Option<WriterStatus>| status.as_ref().is_some_and(|s| Some(revision(s)) != query.revision);
    // After a timeout, the caller gets the unchanged status.
    let news = async { drop(timeout(routes::WRITER_WAIT, statuses.wait_for(is_news)).await) };
    let are_clients_wanted = match headers.get(routes::PROXY_NAME_HEADER).and_then(|name| name.to_str().ok()) {
        Some(proxy) => {
            matches!(select(pin!(agent.proxy_clients.wait_until_wanted(proxy)), pin!(news)).await, Either::Left(_))
        }
        None => {
            news.await;
            false
        }
    };
    let request_for_clients = are_clients_wanted.then_some([(routes::CLIENTS_WANTED_HEADER, "1")]);
    let status = statuses.borrow().clone();
    let response = match status {
        Some(status) => Json(WriterStatusResponse { revision: revision(&status), status }).into_response(),
        None => error_response(StatusCode::SERVICE_UNAVAILABLE, "this member takes part in no writer election"),
    };
    (identity, [(routes::RELEASE_HEADER, RELEASE)], request_for_clients, response).into_response()
}

/// Checks the key before it reads the body.
pub(crate) async fn handle_clients(State(agent): State<Arc<AgentState>>, request: Request) -> Response {
    if !agent.credentials.matches_proxy_headers(request.headers()) {
        return unauthorized_response();
    }
    request.extensions().get().inspect(|connection: &&ConnectionAuth| connection.mark_authenticated());
    match Json::from_request(request, &()).await {
        Ok(Json(body)) => {
            agent.proxy_clients.on_report(body);
            Json(AcceptedResponse { message: "received".into() }).into_response()
        }
        Err(rejection) => error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
    }
}

pub(crate) async fn handle_idle(
    State(agent): State<Arc<AgentState>>,
    Extension(connection): Extension<ConnectionAuth>,
    headers: HeaderMap,
) -> Response {
    static SAMPLING: BlockingPool = BlockingPool { slots: Semaphore::const_new(1), timeout: Duration::from_secs(2) };
    if !agent.credentials.matches_proxy_headers(&headers) {
        return unauthorized_response();
    }
    connection.mark_authenticated();
    let list = move || {
        let sample =
            ServerGate::connect(&agent.member_config)?.context("mariadbd is not running")?.sample_sessions()?;
        Ok(Vec::from_iter(sample.idle_applications().iter().map(|session| session.host.clone())))
    };
    SAMPLING.run_to_json(list).await
}

fn revision(status: &WriterStatus) -> u64 {
    let mut hasher = DefaultHasher::new();
    status.hash(&mut hasher);
    hasher.finish()
}

pub(crate) async fn handle_closing(State(agent): State<Arc<AgentState>>) -> Json<AcceptedResponse> {
    agent.writer.expect_change();
    Json(AcceptedResponse { message: "polling the writer".into() })
}

pub(crate) async fn handle_confirmation(State(agent): State<Arc<AgentState>>) -> Json<AcceptedResponse> {
    agent.writer.requests.confirm();
    agent.writer.expect_change();
    Json(AcceptedResponse { message: "confirmed".into() })
}

pub(crate) async fn handle_drain_clients(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<DrainClientsBody>,
) -> Response {
    let body = match body {
        Ok(Json(Exact(body))) => body,
        Err(rejection) => return error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    let draining = body.draining;
    if agent.writer.requests.update_drain(body) {
        agent.writer.expect_change();
        // Log on a blocking thread, because the log disk may hang.
        tokio::task::spawn_blocking(move || log::info("draining.changed", &[("on", &draining)]));
    }
    Json(AcceptedResponse { message: if draining { "draining" } else { "not draining" }.into() }).into_response()
}
