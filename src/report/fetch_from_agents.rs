//! Fetches each member's part of an incident report from its agent, concurrently and as a stream of chunks.

use std::cell::RefCell;
use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::future::join_all;
use host::agent_api::client::{AgentClient, agent_not_answering_message, block_on};
use host::agent_api::routes;
use protocol::types::cluster_topology::Member;
use reqwest::StatusCode;

use super::member::{ReportChunk, ReportWindowAndLimit};

/// Maximum length of a response line, which holds one chunk. A real agent never sends a longer one.
const MAX_LINE_BYTES: usize = 4 * 1024 * 1024;

/// Passes the report chunks of all `members` to `on_chunk` as they arrive.
///
/// Returns `(member name, reason)` for each member whose part failed or was incomplete after `timeout`. The chunks
/// received until then are kept.
pub fn collect_member_reports(
    client: &AgentClient,
    members: &[&Member],
    scope: &ReportWindowAndLimit,
    timeout: Duration,
    on_chunk: &mut dyn FnMut(&Member, ReportChunk) -> Result<()>,
) -> Vec<(String, String)> {
    let on_chunk = RefCell::new(on_chunk);
    let route = format!("{}?from={}&to={}&max_bytes={}", routes::REPORT, scope.from.0, scope.to.0, scope.max_bytes);
    let route = if scope.with_statement_logs { route + "&statement_logs=1" } else { route };
    let results = block_on(join_all(members.iter().map(|member| async {
        let mut forward = |report_chunk| (on_chunk.borrow_mut())(member, report_chunk);
        fetch_member_report(client, member, &route, scope.max_bytes, timeout, &mut forward).await
    })));
    let failed =
        |(member, outcome): (&&Member, Result<()>)| Some((member.name.clone(), describe_fetch_error(&outcome.err()?)));
    match results {
        Ok(outcome) => members.iter().zip(outcome).filter_map(failed).collect(),
        Err(e) => members.iter().map(|m| (m.name.clone(), format!("{e:#}"))).collect(),
    }
}

async fn fetch_member_report(
    client: &AgentClient,
    member: &Member,
    route: &str,
    max_bytes: u64,
    timeout: Duration,
    forward: &mut dyn FnMut(ReportChunk) -> Result<()>,
) -> Result<()> {
    let mut response = client.get_response(member, route, timeout).await?;
    match response.status() {
        StatusCode::OK => {}
        StatusCode::UNAUTHORIZED => bail!("the agent rejected the username or password (401)"),
        StatusCode::NOT_FOUND => bail!("the agent is too old to support reports (404)"),
        status => bail!("the agent returned {status}"),
    }
    let (mut line, mut bytes_read): (Vec<u8>, u64) = (Vec::new(), 0);
    while let Some(chunk) = response.chunk().await? {
        bytes_read = bytes_read.saturating_add(u64::try_from(chunk.len()).unwrap_or(u64::MAX));
        // Allow for JSON escaping, which makes the response larger than the text it carries.
        if bytes_read > max_bytes.saturating_mul(3).saturating_add(1 << 20) || line.len() > MAX_LINE_BYTES {
            bail!("the agent sent more data than requested");
        }
        for part in chunk.split_inclusive(|b| *b == b'\n') {
            line.extend_from_slice(part);
            if line.last() == Some(&b'\n') {
                match serde_json::from_slice(&line)? {
                    ReportChunk::End => return Ok(()),
                    report_chunk => forward(report_chunk)?,
                }
                line.clear();
            }
        }
    }
    bail!("the response is incomplete: the agent exited or timed out")
}

/// Formats a fetch error. For HTTP errors it uses the root cause, because reqwest's own message only repeats the URL.
fn describe_fetch_error(e: &anyhow::Error) -> String {
    match e.downcast_ref::<reqwest::Error>() {
        Some(request) if request.is_timeout() => "its agent timed out while sending the report".into(),
        Some(_) => agent_not_answering_message(e.root_cause()),
        None => format!("{e:#}"),
    }
}
