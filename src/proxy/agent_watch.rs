//! Follows the writer status of one member, with requests that its agent answers as soon as the status changes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;

use anyhow::Result;
use host::agent_api::client::{block_on, http_client_builder};
use host::agent_api::routes::{
    CLIENTS_WANTED_HEADER, INSTANCE_ID_HEADER, PROXY_NAME_HEADER, WRITER, WRITER_WAIT, WriterQuery,
    WriterStatusResponse,
};
use host::log;
use host::program::watchdog;
use reqwest::header::{HeaderMap, HeaderName};

use super::clients::report_clients;
use super::config::{BackendMember, ProxyConfig};
use super::routing::AgentReport;

const REQUEST_TIMEOUT: Duration = WRITER_WAIT.saturating_mul(2);
const HANG_TIMEOUT: Duration = REQUEST_TIMEOUT.saturating_mul(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// Starts a thread that passes each report to `on_report`, until that returns `false`. `reaches_sql` is passed on to the
/// agent. The requests go through HAProxy's relay for the member, which resolves its address, and adds TLS and the
/// proxy key.
pub fn watch_agent(
    config: &ProxyConfig,
    member: &BackendMember,
    reaches_sql: Arc<AtomicBool>,
    on_report: impl Fn(AgentReport) -> bool + Send + 'static,
) -> Result<()> {
    let client = http_client_builder()
        .unix_socket(config.relay_socket(member))
        .timeout(REQUEST_TIMEOUT)
        .default_headers(HeaderMap::from_iter([(HeaderName::from_static(PROXY_NAME_HEADER), config.instance.parse()?)]))
        .build()?;
    let on_clients_wanted = spawn_client_reporter(config, member, client.clone())?;
    let (instance_id, name) = (member.id.clone(), format!("agent-watch-{}", member.server_id));
    std::thread::Builder::new().name("agent-watch".into()).spawn(move || {
        let (mut revision, mut was_closed) = (None, false);
        loop {
            watchdog::heartbeat(&name, HANG_TIMEOUT);
            let query = WriterQuery { revision, reaches_sql: reaches_sql.load(Ordering::Relaxed) };
            let (report, next) = block_on(request_report(
                &client,
                query,
                &instance_id,
                AgentReport::Silent { was_closed },
                &on_clients_wanted,
            ))
            .unwrap_or_default();
            revision = next;
            if let Some(AgentReport::Status(status)) = &report {
                was_closed = !status.is_open();
            }
            if report.is_some_and(|report| !on_report(report)) {
                return;
            }
            if revision.is_none() {
                std::thread::sleep(RETRY_INTERVAL);
            }
        }
    })?;
    Ok(())
}

/// Starts a thread that reports the clients on each message, so that a long list never delays news of the writer.
fn spawn_client_reporter(
    config: &ProxyConfig,
    member: &BackendMember,
    client: reqwest::Client,
) -> Result<SyncSender<()>> {
    let ((config, member), (wanted, requests)) = ((config.clone(), member.clone()), sync_channel(1));
    let run = move || {
        for error in requests.iter().filter_map(|()| report_clients(&config, &member, &client).err()) {
            log::warn("proxy.clients_unreported", &[("member", &member.name), ("reason", &format!("{error:#}"))]);
        }
    };
    std::thread::Builder::new().name("clients".into()).spawn(run)?;
    Ok(wanted)
}

/// Returns the agent's report, or `silence`, and the report's revision. There is no report while HAProxy starts or reloads.
async fn request_report(
    client: &reqwest::Client,
    query: WriterQuery,
    instance_id: &str,
    silence: AgentReport,
    on_clients_wanted: &SyncSender<()>,
) -> (Option<AgentReport>, Option<u64>) {
    let response = match client.get(format!("http://galera-agent{WRITER}?{query}")).send().await {
        Ok(response) => response,
        Err(error) => return (error.is_timeout().then_some(silence), None),
    };
    if response.headers().get(INSTANCE_ID_HEADER).is_some_and(|id| id.as_bytes() != instance_id.as_bytes()) {
        return (Some(AgentReport::Foreign), None);
    }
    if response.headers().contains_key(CLIENTS_WANTED_HEADER) {
        // If the channel is full, a report is already pending.
        let _ = on_clients_wanted.try_send(());
    }
    match response.json().await {
        Ok(WriterStatusResponse { revision, status }) => (Some(AgentReport::Status(status)), Some(revision)),
        Err(_) => (Some(silence), None),
    }
}
