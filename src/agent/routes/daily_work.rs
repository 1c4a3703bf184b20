//! The routes behind an operator's daily commands: the workload, sessions, settings, temporary access and the journal.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use axum::Router;
use axum::extract::State;
use axum::response::Response;
use axum::routing::{get, post};
use host::agent_api::routes::{self, AcceptedResponse, CommandBody, RevokeAccessBody};
use host::sql::seed::temporary::{AccessRequest, grant_access, list_access, revoke_access};
use host::sql::{self, to_readable_error};
use host::state::journal::Journal;
use mysql::Conn;
use mysql::prelude::Queryable;
use serde::Serialize;
use settings::change::{ChangeRequest, commit_change};
use settings::store::read_overrides;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use workload::kill::{SessionsRequest, select_sessions};
use workload::report::{Workload, WorkloadRequest, collect_workload};

use crate::http::blocking::BlockingPool;
use crate::http::responses::JsonBody;
use crate::state::AgentState;

/// These never wait for replication, so they have slots of their own.
pub(super) static LOCAL_WORK: BlockingPool =
    BlockingPool { slots: Semaphore::const_new(3), timeout: Duration::from_secs(10) };
/// A commit or an account statement waits for flow control and schema changes.
static REPLICATED_WORK: BlockingPool = BlockingPool { slots: Semaphore::const_new(2), timeout: STATEMENT_TIMEOUT };
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);

type Agent = State<Arc<AgentState>>;

pub(crate) fn routes() -> Router<Arc<AgentState>> {
    Router::new()
        .route(routes::WORKLOAD, post(handle_workload))
        .route(routes::SESSIONS, post(handle_sessions))
        .route(routes::SETTINGS, get(handle_list_settings).post(handle_change_setting))
        .route(routes::SETTINGS_SYNC, post(handle_sync_settings))
        .route(routes::ACCESS, get(handle_list_access).post(handle_grant_access))
        .route(routes::ACCESS_REVOKE, post(handle_revoke_access))
        .route(routes::COMMANDS, post(handle_command))
}

/// Must run on a blocking thread.
pub(super) fn local_workload(agent: &AgentState, request: WorkloadRequest) -> Result<Workload> {
    let is_writer = agent.member_config.single_writer && agent.writer.may_be_open();
    let find_clients = || Handle::current().block_on(agent.proxy_clients.collect());
    collect_workload(&agent.member_config, request, is_writer, find_clients)
}

async fn handle_workload(State(agent): Agent, body: JsonBody<WorkloadRequest>) -> Response {
    LOCAL_WORK.respond(body, move |request| local_workload(&agent, request)).await
}

async fn handle_sessions(State(agent): Agent, body: JsonBody<SessionsRequest>) -> Response {
    LOCAL_WORK.respond(body, move |request| select_sessions(&agent.member_config.mariadb, &request)).await
}

async fn handle_command(State(agent): Agent, body: JsonBody<CommandBody>) -> Response {
    let record = move |command| {
        record_command(&Journal::for_agent(&agent.member_config.paths.state_dir), &command);
        Ok(AcceptedResponse { message: "recorded".into() })
    };
    LOCAL_WORK.respond(body, record).await
}

pub fn record_command(journal: &Journal, command: &CommandBody) {
    journal.record_event("command.run", serde_json::json!(command));
}

async fn handle_list_settings(State(agent): Agent) -> Response {
    REPLICATED_WORK.run_to_json(move || with_current_data(&agent, |it| Ok(read_overrides(it)?))).await
}

async fn handle_change_setting(State(agent): Agent, body: JsonBody<ChangeRequest>) -> Response {
    let server = agent.member_config.mariadb.clone();
    let change = move |request| {
        with_current_data(&agent, |it| agent.settings.exclusively(|| commit_change(it, &server, &request)))
    };
    REPLICATED_WORK.respond(body, change).await
}

async fn handle_sync_settings(State(agent): Agent) -> Response {
    let sync = move || with_current_data(&agent, |it| agent.settings.sync(it)).inspect(|_| agent.observe_soon());
    REPLICATED_WORK.run_to_json(sync).await
}

async fn handle_list_access(State(agent): Agent) -> Response {
    REPLICATED_WORK.run_to_json(move || with_current_data(&agent, list_access)).await
}

async fn handle_grant_access(State(agent): Agent, body: JsonBody<AccessRequest>) -> Response {
    let seed_file = agent.member_config.paths.seed_file.clone();
    REPLICATED_WORK
        .respond(body, move |request| with_current_data(&agent, |it| grant_access(it, &seed_file, &request)))
        .await
}

async fn handle_revoke_access(State(agent): Agent, body: JsonBody<RevokeAccessBody>) -> Response {
    let revoke = move |RevokeAccessBody { name }| {
        with_current_data(&agent, |it| {
            revoke_access(it, &name).map(|()| AcceptedResponse { message: "dropped".into() })
        })
    };
    REPLICATED_WORK.respond(body, revoke).await
}

/// Runs `work` in a session that has seen every commit so far.
fn with_current_data<T: Serialize>(agent: &AgentState, work: impl FnOnce(&mut Conn) -> Result<T>) -> Result<T> {
    let server = &agent.member_config.mariadb;
    let connection = sql::connect_with_timeout(&server.socket, &server.admin_user, STATEMENT_TIMEOUT);
    let catch_up = |mut it: Conn| it.query_drop("SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1").map(|()| it);
    work(&mut connection.and_then(catch_up).map_err(to_readable_error).context("its server has no current data")?)
}
