//! The catch-up check: asks a member's agent whether its server has applied every commit acknowledged so far.

use anyhow::{Result, bail, ensure};
use host::agent_api::client::block_on;
use host::agent_api::routes::{CATCH_UP_TIMEOUT, HEALTH, INSTANCE_ID_HEADER, QUERY_APPLIED};
use host::agent_api::tls::install_crypto_provider;
use reqwest::StatusCode;

use super::config::{BackendMember, ProxyConfig};

/// Response header in which HAProxy's relay reports why the agent did not answer. Must match `haproxy.cfg`.
const RELAY_ERROR_HEADER: &str = "x-galera-relay-error";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CatchUpOutcome {
    CaughtUp,
    /// The agent reports that `mariadbd` is not running.
    ServerStopped,
}

/// Asks a member's agent whether its server has applied every commit acknowledged so far. The request goes through
/// HAProxy's relay for the member, which resolves its address and adds TLS. Fails if the member is behind, unhealthy or
/// unreachable.
pub fn check_caught_up(config: &ProxyConfig, member: &BackendMember) -> Result<CatchUpOutcome> {
    install_crypto_provider();
    let relay = config.run_dir.join(format!("agent-{}.sock", member.server_id));
    let client = reqwest::Client::builder()
        .unix_socket(relay)
        .timeout(CATCH_UP_TIMEOUT)
        .no_proxy()
        .tls_certs_only([])
        .build()?;
    block_on(async {
        let response = client.get(format!("http://galera-agent{HEALTH}?{QUERY_APPLIED}")).send().await?;
        if let Some(reason) = response.headers().get(RELAY_ERROR_HEADER) {
            bail!("{}", String::from_utf8_lossy(reason.as_bytes()));
        }
        ensure!(
            response.headers().get(INSTANCE_ID_HEADER).is_some_and(|id| id.as_bytes() == member.id.as_bytes()),
            "another instance answers at this address"
        );
        match (response.status(), response.text().await?.as_str()) {
            (StatusCode::OK, _) => Ok(CatchUpOutcome::CaughtUp),
            (_, "stopped") => Ok(CatchUpOutcome::ServerStopped),
            (_, code) => bail!("the agent reports {code:.40}"),
        }
    })?
}
