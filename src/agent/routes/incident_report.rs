//! `GET /v1/report`: streams this member's part of an incident report. A collector thread feeds the response through a
//! short queue, so the agent's memory use does not depend on the size of the logs.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use galera::timestamp::Timestamp;
use host::agent_api::routes;
use report::member::{
    CollectionStopped, DEFAULT_REPORT_WINDOW, MAX_MEMBER_REPORT_BYTES, MemberReportCollector, ReportChunk,
    ReportWindowAndLimit,
};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, timeout_at};

use crate::http::responses::error_response;
use crate::state::AgentState;

/// Time after which the report stream is cut off, even if it is incomplete.
const COLLECTION_TIMEOUT: Duration = Duration::from_secs(60);
const CHUNK_QUEUE_CAPACITY: usize = 4;
/// Limits concurrent report collections to two: one for a coordinator and one for an operator.
static COLLECTION_SLOTS: Semaphore = Semaphore::const_new(2);

/// Query parameters of `GET /v1/report`. Times are Unix milliseconds.
#[derive(Debug, Default, PartialEq, Eq)]
struct ReportQuery {
    from_ms: Option<u64>,
    to_ms: Option<u64>,
    max_bytes: Option<u64>,
    with_statement_logs: bool,
}

impl ReportQuery {
    fn parse(query: &str) -> Result<ReportQuery, String> {
        let mut params = ReportQuery::default();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let number = value.parse().map_err(|_| format!("{name}: expected a number, found {value:?}"))?;
            match name {
                "from" => params.from_ms = Some(number),
                "to" => params.to_ms = Some(number),
                "max_bytes" => params.max_bytes = Some(number),
                "statement_logs" => params.with_statement_logs = number != 0,
                _ => {
                    return Err(format!(
                        "unknown query parameter {name}: expected from, to, max_bytes or statement_logs"
                    ));
                }
            }
        }
        Ok(params)
    }
}

pub(crate) fn routes() -> Router<Arc<AgentState>> {
    Router::new().route(routes::REPORT, get(handle_report))
}

async fn handle_report(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
    let params = match ReportQuery::parse(&query.unwrap_or_default()) {
        Ok(params) => params,
        Err(reason) => return error_response(StatusCode::BAD_REQUEST, reason),
    };
    let Ok(slot) = COLLECTION_SLOTS.try_acquire() else {
        return error_response(StatusCode::SERVICE_UNAVAILABLE, "two reports are already being collected; retry later");
    };
    let now = Timestamp::from(std::time::SystemTime::now());
    let to = params.to_ms.map_or(now, Timestamp);
    let scope = ReportWindowAndLimit {
        from: params.from_ms.map_or(to.saturating_sub(DEFAULT_REPORT_WINDOW), Timestamp),
        to,
        max_bytes: params.max_bytes.unwrap_or(MAX_MEMBER_REPORT_BYTES).min(MAX_MEMBER_REPORT_BYTES),
        with_statement_logs: params.with_statement_logs,
    };
    let (sender, queue) = mpsc::channel::<Vec<u8>>(CHUNK_QUEUE_CAPACITY);
    let (runtime, deadline) = (Handle::current(), Instant::now() + COLLECTION_TIMEOUT);
    let spawned = std::thread::Builder::new().name("report".into()).spawn(move || {
        let _slot = slot;
        let observation = agent.latest_snapshot().and_then(|s| serde_json::to_value(&s.observation).ok());
        let collector = MemberReportCollector {
            config: &agent.member_config,
            observation,
            config_dirs: agent.config_dirs.clone(),
            scope,
        };
        let _ = collector.stream_to(&mut |chunk: ReportChunk| {
            let mut line = serde_json::to_vec(&chunk).map_err(|_| CollectionStopped)?;
            line.push(b'\n');
            // Stop if the client disconnects or reads too slowly, so that the slot is freed. `timeout_at` needs the
            // runtime's timer, so it must be created inside `block_on`.
            match runtime.block_on(async { timeout_at(deadline, sender.send(line)).await }) {
                Ok(Ok(())) => Ok(()),
                _ => Err(CollectionStopped),
            }
        });
    });
    if let Err(e) = spawned {
        return error_response(StatusCode::SERVICE_UNAVAILABLE, format!("cannot start the report thread: {e}"));
    }
    let stream = futures_util::stream::unfold(queue, move |mut queue| async move {
        let chunk = timeout_at(deadline, queue.recv()).await.ok().flatten()?;
        Some((Ok::<_, Infallible>(chunk), queue))
    });
    ([(CONTENT_TYPE, "application/x-ndjson")], Body::from_stream(stream)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_report_query() {
        assert_eq!(ReportQuery::parse(""), Ok(ReportQuery::default()));
        assert_eq!(
            ReportQuery::parse("from=1&max_bytes=9"),
            Ok(ReportQuery { from_ms: Some(1), to_ms: None, max_bytes: Some(9), with_statement_logs: false })
        );
        for bad in ["from=x", "from", "when=1", "from=-1"] {
            assert!(ReportQuery::parse(bad).is_err(), "{bad}");
        }
    }
}
