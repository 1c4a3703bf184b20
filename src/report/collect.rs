//! Collecting every member's part of a report from its agent, all at once, piece by piece.

use std::cell::RefCell;
use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::future::join_all;
use host::agent_api::client::{AgentClient, block_on};
use host::agent_api::error_messages::AgentPollFailure;
use host::agent_api::routes;
use protocol::types::member::Member;
use reqwest::StatusCode;

use super::member::{ReportChunk, ReportScope};

/// A line of an answer is one piece; a longer one is not ours.
const MAX_LINE_BYTES: usize = 4 * 1024 * 1024;

/// Hands over the pieces of these members as they come. Whoever does not answer in `limit`, or not to the
/// end, is told with the reason; what came until then is kept.
pub fn collect_member_reports(
    client: &AgentClient,
    members: &[&Member],
    scope: &ReportScope,
    timeout: Duration,
    on_chunk: &mut dyn FnMut(&Member, ReportChunk) -> Result<()>,
) -> Vec<(String, String)> {
    let on_chunk = RefCell::new(on_chunk);
    let route = format!("{}?from={}&to={}&largest={}", routes::REPORT, scope.from.0, scope.to.0, scope.max_bytes);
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
        StatusCode::UNAUTHORIZED => bail!("its agent refuses our user name or password (401)"),
        StatusCode::NOT_FOUND => bail!("its agent is older and knows no reports (404)"),
        status => bail!("its agent answers {status}"),
    }
    let (mut line, mut bytes_read): (Vec<u8>, u64) = (Vec::new(), 0);
    while let Some(chunk) = response.chunk().await? {
        bytes_read = bytes_read.saturating_add(u64::try_from(chunk.len()).unwrap_or(u64::MAX));
        // Quotes make JSON longer than what it says, never by more than this.
        if bytes_read > max_bytes.saturating_mul(3).saturating_add(1 << 20) || line.len() > MAX_LINE_BYTES {
            bail!("its agent sends more than was asked for");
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
    bail!("its part broke off: the agent ended, or ran out of time")
}

/// The library's own words repeat the URL; the root cause says what was met.
fn describe_fetch_error(e: &anyhow::Error) -> String {
    match e.downcast_ref::<reqwest::Error>() {
        Some(request) if request.is_timeout() => AgentPollFailure::ReportTimedOut.to_string(),
        Some(_) => AgentPollFailure::RequestFailed(&e.root_cause()).to_string(),
        None => format!("{e:#}"),
    }
}
