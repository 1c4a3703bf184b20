//! The routes through which the coordinator of a data check reads this member's checksums and stores the result.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use axum::Router;
use axum::extract::{DefaultBodyLimit, State};
use axum::response::Response;
use axum::routing::post;
use consistency::data_check::api::{READ_ROUTE, RESULT_ROUTE, ReadBody, ResultBody};
use consistency::data_check::{apply_result, run_read};
use host::agent_api::routes::AcceptedResponse;
use protocol::compatibility::RELEASE;
use tokio::sync::Semaphore;

use crate::http::blocking::BlockingPool;
use crate::http::responses::JsonBody;
use crate::state::AgentState;

/// Maximum body size of a data check request, which can contain 250 keys of 3 KiB, in hexadecimal.
const MAX_BODY_BYTES: usize = 2 * 1024 * 1024;
/// Listing many thousands of tables takes longer than the agent's usual timeout.
static WORKERS: BlockingPool = BlockingPool { slots: Semaphore::const_new(6), timeout: Duration::from_secs(105) };

pub(crate) fn routes() -> Router<Arc<AgentState>> {
    Router::new()
        .route(READ_ROUTE, post(handle_read))
        .route(RESULT_ROUTE, post(handle_result))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
}

async fn handle_read(State(agent): State<Arc<AgentState>>, body: JsonBody<ReadBody>) -> Response {
    WORKERS
        .respond(body, move |body| {
            ensure_is_addressed(&agent, &body.instance_id)?;
            let caller = &body.release;
            anyhow::ensure!(
                caller == RELEASE,
                "it runs release {RELEASE} instead of {caller}: finish the deploy first"
            );
            run_read(&agent.member_config.mariadb, &agent.consistency, &body.read)
        })
        .await
}

async fn handle_result(State(agent): State<Arc<AgentState>>, body: JsonBody<ResultBody>) -> Response {
    WORKERS
        .respond(body, move |body| {
            ensure_is_addressed(&agent, &body.instance_id)?;
            let members: Vec<String> = agent.member_config.cluster.members.iter().map(|m| m.name.clone()).collect();
            agent.consistency.update(|record| apply_result(record, body, &members, host::clock::now()))?;
            Ok(AcceptedResponse { message: "stored".into() })
        })
        .await
}

fn ensure_is_addressed(agent: &AgentState, instance_id: &str) -> Result<()> {
    ensure!(agent.member_config.self_and_peers()?.0.id == instance_id, "another instance answered at this address");
    Ok(())
}
