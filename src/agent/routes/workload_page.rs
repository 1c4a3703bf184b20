//! `GET /workload`: the writer's workload as a page. Unlike the dashboard, it needs the agent's own password.

use std::sync::Arc;

use anyhow::Result;
use askama::Template;
use axum::extract::{RawQuery, State};
use axum::response::Response;
use host::agent_api::client::AgentClient;
use host::agent_api::routes;
use workload::report::{Workload, WorkloadRequest};
use workload::sections::Section;

use super::daily_work::{LOCAL_WORK, local_workload};
use super::dashboard::{SCRIPT, STYLE, html_response};
use crate::http::responses::error_response;
use crate::state::AgentState;

#[derive(Template)]
#[template(path = "workload.html")]
struct WorkloadPage<'a> {
    deployment: &'a str,
    workload: &'a Workload,
    sections: Vec<Section>,
    with_values: bool,
}

pub(crate) async fn handle_workload_page(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
    let with_values = query.as_deref() == Some("values");
    match LOCAL_WORK.run(move || render(&agent, with_values)).await {
        Ok(html) => html_response(html),
        Err((status, message)) => error_response(status, message),
    }
}

/// Shows this member if no other is the writer.
fn render(agent: &AgentState, with_values: bool) -> Result<String> {
    let (config, request) = (&agent.member_config, WorkloadRequest { with_values, limit: 10 });
    let holder = agent.writer.status.borrow().as_ref().and_then(|status| status.holder.clone());
    let is_remote = |name: &String| config.single_writer && *name != config.instance;
    let workload: Workload = match holder.filter(is_remote).and_then(|name| config.cluster.member(&name)) {
        Some(writer) => AgentClient::from_config(config).post(writer, routes::WORKLOAD, &request)?,
        None => local_workload(agent, request)?,
    };
    let deployment = &config.cluster.deployment;
    Ok(WorkloadPage { deployment, sections: workload.sections(), workload: &workload, with_values }.render()?)
}
