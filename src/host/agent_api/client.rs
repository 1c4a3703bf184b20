//! HTTP(S) client for the agent API. Members are polled concurrently, and every request has a timeout.

use std::future::Future;
use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use futures_util::future::join_all;
use protocol::compatibility::{Exact, RELEASE, UnknownFormat};
use protocol::timers::AGENT_CONNECT_TIMEOUT;
use protocol::types::arbitrator::{ArbitratorPollResult, ArbitratorStatus};
use protocol::types::cluster_topology::{Arbitrator, Member};
use protocol::types::maintenance::LocalMaintenanceRecords;
use protocol::types::observation::{Observation, PeerStatus, PollResult, PortProbe, verify_identity};
use reqwest::header::{CONNECTION, UPGRADE};
use reqwest::redirect::Policy;
use reqwest::{Certificate, Identity, RequestBuilder, Response, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::runtime::{Builder, Runtime};

use super::connection_pool::{self, PoolKey};
use super::routes::{self, ARBITRATOR, AcceptedResponse, ErrorResponse};
use super::tls;
use crate::config::{AgentClientConfig, AgentClientTls, MemberConfig, Secret};
use crate::net::dns::{self, ResolveError};
use crate::net::ports::probe_port_async;
use crate::program::refusal::Refusal;

impl AgentClient {
    /// Fetches each member's maintenance records concurrently. The results are in the order of `members`.
    pub fn fetch_maintenance_records(&self, members: &[&Member]) -> Vec<Result<LocalMaintenanceRecords>> {
        self.with_connection_reuse().get_from_all(members, routes::MAINTENANCE)
    }
}

/// Response time after which an agent counts as slow, and the member's Galera port is probed in parallel.
const SLOW_RESPONSE_THRESHOLD: Duration = Duration::from_millis(500);
/// Time in which an agent must respond on a reused connection. Counts against `AGENT_CONNECT_TIMEOUT`, so that a powered-off
/// VM is detected as quickly as without reuse.
const REUSE_TIMEOUT: Duration = Duration::from_millis(250);
const MAX_RESPONSE_BYTES: usize = 4 * 1024 * 1024;
/// Holds about a million tables.
const MAX_OBJECT_LIST_BYTES: usize = 256 * 1024 * 1024;

/// Client for the agent API of every member in a cluster.
#[derive(Debug, Clone)]
pub struct AgentClient {
    agents: AgentClientConfig,
    timeout: Duration,
    galera_port: u16,
    reuses_connections: bool,
}

impl AgentClient {
    /// Creates a client that applies `timeout` to each request.
    pub fn new(agents: &AgentClientConfig, timeout: Duration, galera_port: u16) -> AgentClient {
        AgentClient { agents: agents.clone(), timeout, galera_port, reuses_connections: false }
    }

    pub fn from_config(config: &MemberConfig) -> AgentClient {
        AgentClient::new(&config.agents, config.timeouts.agent, config.mariadb.galera_port)
    }

    /// Returns a client that keeps its connections open, and shares them with the rest of the process.
    ///
    /// If a reused connection fails or is slow, the request is sent again on a new one, and only that result counts. A
    /// stale connection therefore never makes an agent unreachable. Use this client only for requests that change
    /// nothing, and that the agent answers at once.
    pub fn with_connection_reuse(&self) -> AgentClient {
        AgentClient { reuses_connections: true, ..self.clone() }
    }

    /// Returns the agent passwords, so that callers can redact them from output.
    pub fn passwords(&self) -> impl Iterator<Item = &str> {
        self.agents.passwords()
    }

    /// Polls the agents of all other members. If `applied` is set, each agent first waits until its server has applied
    /// every write set delivered so far.
    ///
    /// Decisions rely on a member being unreachable, so a silent member gets the full timeout. The other responses are
    /// stale by then, so the members that responded are polled again with a short timeout.
    pub fn poll_peers(config: &MemberConfig, applied: bool) -> Vec<PeerStatus> {
        let others: Vec<&Member> = config.cluster.members.iter().filter(|m| m.name != config.instance).collect();
        let client = AgentClient::from_config(config);
        let route = if applied {
            format!("{}?{}", routes::OBSERVATION, routes::QUERY_APPLIED)
        } else {
            routes::OBSERVATION.into()
        };
        let started_at = Instant::now();
        let mut peers = client.poll_route(&others, &route);
        if started_at.elapsed() > SLOW_RESPONSE_THRESHOLD && peers.iter().any(|peer| peer.observation().is_none()) {
            let quick = AgentClient { timeout: SLOW_RESPONSE_THRESHOLD, ..client };
            let repoll = async |peer: &mut PeerStatus| {
                if let polled @ PollResult::Ok(_) = quick.fetch_observation(&peer.member, &route).await {
                    peer.poll_result = polled;
                }
            };
            // If the second poll fails, the first response is kept.
            let _ = block_on(join_all(peers.iter_mut().filter(|peer| peer.observation().is_some()).map(repoll)));
        }
        peers
    }

    pub fn poll_members(&self, members: &[&Member]) -> Vec<PeerStatus> {
        self.poll_route(members, routes::OBSERVATION)
    }

    /// Polls the members for their agents' cached observations, which are usually about a second old. This is cheap for
    /// the agents because it triggers no new probes.
    pub fn poll_cached_observations(&self, members: &[&Member]) -> Vec<PeerStatus> {
        self.with_connection_reuse().poll_route(members, &format!("{}?{}", routes::OBSERVATION, routes::QUERY_LATEST))
    }

    fn poll_route(&self, members: &[&Member], route: &str) -> Vec<PeerStatus> {
        let results = block_on(join_all(members.iter().map(|member| self.poll_member(member, route))));
        results.unwrap_or_else(|e| {
            let unusable =
                |member: &&Member| PeerStatus::from_poll_result(member, PollResult::InvalidResponse(format!("{e:#}")));
            members.iter().map(unusable).collect()
        })
    }

    /// Polls the members, and retries each unreachable one through the agents that report being able to reach it.
    ///
    /// Finishes within one request timeout, plus half a second if a direct poll uses all of it. Use for diagnosis only:
    /// decisions must be based on a member's direct response.
    pub fn poll_members_with_relay_fallback(&self, members: &[&Member]) -> Vec<PeerStatus> {
        let started_at = Instant::now();
        let mut peers = self.poll_members(members);
        let remaining = self.timeout.saturating_sub(started_at.elapsed()).max(SLOW_RESPONSE_THRESHOLD);
        let results = block_on(join_all(peers.iter().map(|peer| self.poll_via_relay(peer, &peers, remaining))));
        for (peer, relayed) in peers.iter_mut().zip(results.unwrap_or_default()) {
            if let Some((relay, result)) = relayed {
                (peer.poll_result, peer.relayed_by) = (result, Some(relay));
            }
        }
        peers
    }

    /// Fetches an unreachable member's observation through another agent. Returns the relay's name and the result.
    async fn poll_via_relay(
        &self,
        peer: &PeerStatus,
        peers: &[PeerStatus],
        timeout: Duration,
    ) -> Option<(String, PollResult)> {
        /// Maximum number of relays tried in sequence. An agent that can reach the member usually gets a response.
        const MAX_RELAYS: usize = 3;
        if !matches!(peer.poll_result, PollResult::NoResponse(_) | PollResult::ConnectionRefused) {
            return None;
        }
        let reaches = |observation: &Observation| {
            observation.monitoring.peer_ports.iter().any(|p| p.name == peer.member.name && p.agent == PortProbe::Open)
        };
        let route = format!("{}?{}", routes::RELAY, routes::relay_query(&peer.member.id));
        let started_at = Instant::now();
        for relay in peers.iter().filter(|v| v.observation().is_some_and(reaches)).take(MAX_RELAYS) {
            let remaining = timeout.saturating_sub(started_at.elapsed());
            if let Ok(observation) = self.get_json::<Observation>(&relay.member, &route, remaining).await
                && let result @ PollResult::Ok(_) = verify_identity(&peer.member, observation)
            {
                return Some((relay.member.name.clone(), result));
            }
        }
        None
    }

    /// Polls one member. If its agent does not respond, also probes the Galera port, which shows whether `mariadbd` is
    /// running.
    async fn poll_member(&self, member: &Member, route: &str) -> PeerStatus {
        let mut request = std::pin::pin!(self.fetch_observation(member, route));
        // The probe ends no later than the connect to the agent, so it does not lengthen the poll.
        let probe_port = || {
            probe_port_async(
                &member.address,
                self.galera_port,
                self.timeout.min(AGENT_CONNECT_TIMEOUT - SLOW_RESPONSE_THRESHOLD),
            )
        };
        let (result, galera_port) = match tokio::time::timeout(SLOW_RESPONSE_THRESHOLD, request.as_mut()).await {
            Ok(polled @ PollResult::Ok(_)) => (polled, None),
            Ok(other) => (other, Some(probe_port().await)),
            Err(_) => {
                let (result, port) = futures_util::future::join(request, probe_port()).await;
                let unreachable = !matches!(result, PollResult::Ok(_));
                (result, unreachable.then_some(port))
            }
        };
        PeerStatus { member: member.clone(), poll_result: result, galera_port, relayed_by: None }
    }

    pub async fn fetch_cached_observation(&self, member: &Member) -> PollResult {
        self.fetch_observation(member, &format!("{}?{}", routes::OBSERVATION, routes::QUERY_LATEST)).await
    }

    async fn fetch_observation(&self, member: &Member, route: &str) -> PollResult {
        match self.get_json::<Observation>(member, route, self.timeout).await {
            Ok(observation) => verify_identity(member, observation),
            Err(e) => {
                if let Some(unknown) = e.downcast_ref::<UnknownFormat>() {
                    return PollResult::UnknownFormat(unknown.clone());
                }
                // reqwest's own message repeats the URL, so report only the root cause.
                let reason = format!("{}:{}: {}", member.address, self.agents.port, describe_root_cause(&e));
                let refused = e.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind);
                match e.downcast_ref::<reqwest::Error>() {
                    Some(_) if refused == Some(std::io::ErrorKind::ConnectionRefused) => PollResult::ConnectionRefused,
                    // reqwest reports a TLS failure as a connect error, but a handshake proves that the VM is up.
                    Some(_) if reached_tls_handshake(&e) => PollResult::InvalidResponse(reason),
                    // Connects to a powered-off VM alternate between "timed out" and "no route". Use one message for
                    // both, so that the reason does not appear to change.
                    Some(e) if e.is_connect() => {
                        PollResult::NoResponse(format!("port {} is unreachable", self.agents.port))
                    }
                    Some(e) if e.is_timeout() => PollResult::NoResponse(reason),
                    None if e.is::<ResolveError>() => PollResult::NoResponse(reason),
                    _ => PollResult::InvalidResponse(reason),
                }
            }
        }
    }

    /// Calls the member's load balancer health check. Returns whether the member is healthy, and the response body.
    pub fn check_health(&self, member: &Member) -> Result<(bool, String)> {
        block_on(async {
            let response = self.get_response(member, routes::HEALTH, self.timeout).await?;
            anyhow::Ok((response.status() == StatusCode::OK, response.text().await?))
        })?
    }

    pub fn poll_arbitrators(&self, arbitrators: &[Arbitrator]) -> Vec<ArbitratorPollResult> {
        let client = self.with_connection_reuse();
        block_on(join_all(arbitrators.iter().map(|arbitrator| client.poll_arbitrator(arbitrator)))).unwrap_or_default()
    }

    async fn poll_arbitrator(&self, arbitrator: &Arbitrator) -> ArbitratorPollResult {
        let result = self.get_json::<ArbitratorStatus>(&arbitrator.as_member(), ARBITRATOR, self.timeout).await;
        let (status, unreachable_reason) = match result {
            Ok(status) if status.id == arbitrator.id => (Some(status), None),
            Ok(other) => (None, Some(format!("instance {} answered at {}", other.id, arbitrator.address))),
            Err(e) => (None, Some(format!("{}:{}: {}", arbitrator.address, self.agents.port, describe_root_cause(&e)))),
        };
        ArbitratorPollResult { name: arbitrator.name.clone(), status, unreachable_reason }
    }

    /// Posts a JSON body to a member's agent. A refusal is returned as an error with the agent's message.
    pub fn post<B: Serialize, A: Serialize + DeserializeOwned>(
        &self,
        member: &Member,
        route: &str,
        body: &B,
    ) -> Result<A> {
        self.post_with_timeout(member, route, body, self.timeout)
    }

    /// Posts a JSON body to a member's agent like [`Self::post`], but with `timeout` as the request timeout.
    pub fn post_with_timeout<B: Serialize, A: Serialize + DeserializeOwned>(
        &self,
        member: &Member,
        route: &str,
        body: &B,
        timeout: Duration,
    ) -> Result<A> {
        block_on(async {
            parse_response(
                self.send_with_tls_fallback(member, route, timeout, |client, url| client.post(url).json(body)).await?,
            )
            .await
        })?
        .with_context(|| {
            format!("could not send {} request to the agent of {}", route.trim_start_matches("/v1/"), member.name)
        })
    }

    /// Posts a JSON body to the members' agents concurrently. The results are in the order of `members`.
    pub fn post_to_all<B: Serialize, A: Serialize + DeserializeOwned>(
        &self,
        members: &[&Member],
        route: &str,
        body: &B,
    ) -> Result<Vec<Result<A>>> {
        let post = async |member: &&Member| {
            let request = |client: &reqwest::Client, url| client.post(url).json(body);
            parse_response(self.send_with_tls_fallback(member, route, self.timeout, request).await?).await
        };
        block_on(join_all(members.iter().map(post)))
    }

    /// Opens a connection to the socket of a member's server. `operator` is the value of [`routes::OPERATOR_HEADER`].
    pub async fn open_sql_tunnel(&self, member: &Member, route: &str, operator: &str) -> Result<reqwest::Upgraded> {
        let request = |client: &reqwest::Client, url| {
            let upgrade = client.get(url).header(CONNECTION, "upgrade").header(UPGRADE, "mariadb");
            upgrade.header(routes::OPERATOR_HEADER, operator)
        };
        let response = self.send_with_tls_fallback(member, route, self.timeout, request).await?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            parse_response::<()>(response).await?;
            bail!("the agent did not open the session");
        }
        Ok(response.upgrade().await?)
    }

    /// Posts a command to a member's agent and returns the message in its response.
    pub fn send_command<B: Serialize>(&self, member: &Member, route: &str, body: &B) -> Result<String> {
        Ok(self.post::<B, AcceptedResponse>(member, route, body)?.message)
    }

    /// Posts a command like [`Self::send_command`], with a longer timeout because the supervisor persists the command
    /// before replying.
    pub fn send_durable_command<B: Serialize>(&self, member: &Member, route: &str, body: &B) -> Result<String> {
        /// Request timeout for commands that the supervisor persists. A supervisor with a slow disk replies "in
        /// progress" after 4 s, and a client that timed out earlier would mistake the delay for a refusal.
        const DURABLE_COMMAND_TIMEOUT: Duration = Duration::from_secs(7);
        Ok(self.post_with_timeout::<B, AcceptedResponse>(member, route, body, DURABLE_COMMAND_TIMEOUT)?.message)
    }

    /// Sends a GET request to the members' agents concurrently. The results are in the order of `members`.
    pub fn get_from_all<A: Serialize + DeserializeOwned>(&self, members: &[&Member], route: &str) -> Vec<Result<A>> {
        block_on(join_all(members.iter().map(|member| self.get_json(member, route, self.timeout)))).unwrap_or_else(
            |e| {
                let failed = |_| Err(anyhow!("{e:#}"));
                members.iter().map(failed).collect()
            },
        )
    }

    async fn get_json<A: Serialize + DeserializeOwned>(
        &self,
        member: &Member,
        route: &str,
        timeout: Duration,
    ) -> Result<A> {
        parse_response(self.get_response(member, route, timeout).await?).await
    }

    pub async fn get_response(&self, member: &Member, route: &str, timeout: Duration) -> Result<Response> {
        self.send_with_tls_fallback(member, route, timeout, |client, url| client.get(url)).await
    }

    /// Sends a request to a member's agent, over HTTPS if it is configured.
    ///
    /// While a deployment migrates to HTTPS, some agents only speak HTTP. The request is retried over HTTP only if
    /// `allow_plaintext` is set. Otherwise the password is never sent in plaintext.
    async fn send_with_tls_fallback(
        &self,
        member: &Member,
        route: &str,
        timeout: Duration,
        request: impl Fn(&reqwest::Client, String) -> RequestBuilder,
    ) -> Result<Response> {
        let started_at = Instant::now();
        let address = dns::resolve(&member.address, self.agents.port, timeout.min(AGENT_CONNECT_TIMEOUT)).await?;
        let remaining = || timeout.saturating_sub(started_at.elapsed());
        let send = |client: &reqwest::Client, tls| {
            self.send_authenticated(request(client, build_url(tls, member, address, route)).timeout(remaining()))
        };
        let tls = self.agents.tls.as_ref();
        let pool_key = self.reuses_connections.then(|| PoolKey::new(url_host(tls, member), address, tls));
        let mut connect_timeout = AGENT_CONNECT_TIMEOUT;
        if let Some(key) = &pool_key
            && let Some(client) = connection_pool::find_client(key)
        {
            let sent_at = Instant::now();
            if let Ok(Ok(response)) = tokio::time::timeout(REUSE_TIMEOUT, send(&client, tls)).await {
                return Ok(response);
            }
            connection_pool::remove_client(key);
            connect_timeout -= sent_at.elapsed().min(REUSE_TIMEOUT);
        }
        let client = build_client(tls, member, address, connect_timeout.min(remaining()))?;
        match send(&client, tls).await {
            Ok(response) => {
                if let Some(key) = pool_key {
                    connection_pool::insert_client(key, client);
                }
                Ok(response)
            }
            // This connection is not kept, so that HTTPS is used as soon as the agent offers it.
            Err(e) if tls.is_some_and(|tls| tls.allow_plaintext) && is_plaintext_response(&e) => {
                send(&build_client(None, member, address, connect_timeout.min(remaining()))?, None).await
            }
            Err(e) => Err(e),
        }
    }

    /// Sends a request with Basic auth, and retries with the previous password after a 401.
    ///
    /// During a password rotation, some agents only know the previous password. If they appeared unreachable, the next
    /// member could not leave the cluster and the deployment would stall.
    async fn send_authenticated(&self, request: RequestBuilder) -> Result<Response> {
        let send_with = |request: RequestBuilder, password: &Secret| {
            request.basic_auth(&self.agents.username, Some(password.reveal())).send()
        };
        let retry = self.agents.previous_password.as_ref().and_then(|previous| Some((request.try_clone()?, previous)));
        let response = send_with(request, &self.agents.password).await?;
        match retry {
            Some((request, previous)) if response.status() == StatusCode::UNAUTHORIZED => {
                Ok(send_with(request, previous).await?)
            }
            _ => Ok(response),
        }
    }
}

fn build_client(
    tls: Option<&AgentClientTls>,
    member: &Member,
    address: SocketAddr,
    connect_timeout: Duration,
) -> Result<reqwest::Client> {
    let builder = http_client_builder().connect_timeout(connect_timeout).resolve(url_host(tls, member), address);
    let builder = match tls {
        None => builder,
        Some(tls) => with_tls(builder, tls)?,
    };
    Ok(builder.build()?)
}

/// Begins a client that ignores proxy environment variables, trusts no system CA, and follows no redirects, which could
/// leak a password.
pub fn http_client_builder() -> reqwest::ClientBuilder {
    tls::install_crypto_provider();
    reqwest::Client::builder().no_proxy().redirect(Policy::none()).tls_certs_only([])
}

/// Returns the host name in the URLs of a member's agent. All agent certificates share one server name.
fn url_host<'a>(tls: Option<&'a AgentClientTls>, member: &'a Member) -> &'a str {
    tls.map_or(&member.address, |tls| &tls.server_name)
}

fn build_url(tls: Option<&AgentClientTls>, member: &Member, address: SocketAddr, route: &str) -> String {
    let scheme = if tls.is_some() { "https" } else { "http" };
    format!("{scheme}://{}:{}{route}", bracket_ipv6(url_host(tls, member)), address.port())
}

fn with_tls(builder: reqwest::ClientBuilder, files: &AgentClientTls) -> Result<reqwest::ClientBuilder> {
    let read =
        |path: &std::path::Path| std::fs::read(path).with_context(|| format!("could not read {}", path.display()));
    let authorities = Certificate::from_pem_bundle(&read(&files.ca)?)
        .with_context(|| format!("{} contains no certificates", files.ca.display()))?;
    let mut builder = builder.tls_certs_only(authorities);
    if let (Some(certificate), Some(key)) = (&files.certificate, &files.private_key) {
        let mut identity_pem = read(certificate)?;
        identity_pem.push(b'\n');
        identity_pem.extend(read(key)?);
        builder = builder.identity(
            Identity::from_pem(&identity_pem)
                .with_context(|| format!("could not load certificate {} and its key", certificate.display()))?,
        );
    }
    Ok(builder)
}

/// Returns whether a request failed to reach the agent, so that a retry may succeed. A refusal returns `false`.
pub fn is_unreachable(error: &anyhow::Error) -> bool {
    error.is::<reqwest::Error>() || error.is::<ResolveError>()
}

/// Finds the TLS error in an error chain. `io::Error::source` skips the wrapped error, so I/O errors are unwrapped
/// explicitly.
fn find_tls_error(error: &anyhow::Error) -> Option<&rustls::Error> {
    fn downcast_nested<'a>(e: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
        let inner = || downcast_nested(e.downcast_ref::<std::io::Error>()?.get_ref()?);
        e.downcast_ref().or_else(inner)
    }
    error.chain().find_map(downcast_nested)
}

/// Returns whether an HTTPS request failed because the agent responded with something other than TLS.
fn is_plaintext_response(error: &anyhow::Error) -> bool {
    matches!(find_tls_error(error), Some(rustls::Error::InvalidMessage(_)))
}

/// Returns whether the agent took part in the TLS handshake, even if only by closing the connection.
fn reached_tls_handshake(error: &anyhow::Error) -> bool {
    use std::io::ErrorKind::BrokenPipe;
    use std::io::ErrorKind::ConnectionReset;
    use std::io::ErrorKind::UnexpectedEof;
    let error_kind = error.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind);
    find_tls_error(error).is_some() || matches!(error_kind, Some(BrokenPipe | ConnectionReset | UnexpectedEof))
}

/// Formats the status of a member whose agent could not be reached. Callers put the member's name before it.
pub fn agent_not_answering_message(cause: impl std::fmt::Display) -> String {
    format!("its agent does not answer: {cause}")
}

/// Formats a failed agent request as a message for the operator.
pub fn describe_error(error: &anyhow::Error) -> String {
    if is_unreachable(error) { agent_not_answering_message(describe_root_cause(error)) } else { format!("{error:#}") }
}

/// Formats the root cause of a failed request, without the HTTP library's context.
fn describe_root_cause(error: &anyhow::Error) -> String {
    let timed_out = error.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind)
        == Some(std::io::ErrorKind::TimedOut);
    if timed_out || error.downcast_ref::<reqwest::Error>().is_some_and(reqwest::Error::is_timeout) {
        return "timed out".into();
    }
    if is_plaintext_response(error) {
        return "the agent uses HTTP, but the request used HTTPS: check tls.mode of job galera-agent".into();
    }
    if error.chain().any(|e| e.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_parse)) {
        return "the response is not HTTP, and may be HTTPS: check tls.mode of job galera-agent".into();
    }
    error.root_cause().to_string()
}

fn bracket_ipv6(address: &str) -> String {
    if address.contains(':') { format!("[{address}]") } else { address.to_owned() }
}

async fn parse_response<A: Serialize + DeserializeOwned>(mut response: Response) -> Result<A> {
    let status = response.status();
    let release = response.headers().get(routes::RELEASE_HEADER).and_then(|header| header.to_str().ok());
    let other_release = release.filter(|release| *release != RELEASE).map(str::to_owned);
    let lists_objects = routes::LISTS_OF_OBJECTS.contains(&response.url().path());
    let (mut body, limit) = (Vec::new(), if lists_objects { MAX_OBJECT_LIST_BYTES } else { MAX_RESPONSE_BYTES });
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > limit {
            bail!("the response is larger than {limit} bytes");
        }
    }
    if status.is_success() {
        return match (serde_json::from_slice(&body), other_release) {
            (Ok(Exact(parsed)), _) => Ok(parsed),
            (Err(error), Some(release)) => bail!(UnknownFormat { release, detail: error.to_string() }),
            (Err(error), None) => Err(error).context("could not parse the agent's response"),
        };
    }
    let message = serde_json::from_slice::<ErrorResponse>(&body).map(|p| p.error);
    let message = message.unwrap_or_else(|_| String::from_utf8_lossy(&body).chars().take(200).collect());
    Err(match (status, other_release) {
        (StatusCode::UNAUTHORIZED, _) => anyhow!("the agent rejected the user name or password (401)"),
        (StatusCode::UNPROCESSABLE_ENTITY, _) => Refusal(message).into(),
        (StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND, Some(release)) => {
            anyhow!("release {release} does not accept this request from release {RELEASE}: {message}")
        }
        _ => anyhow!("{message} ({})", status.as_u16()),
    })
}

/// Runs a future to completion on the current thread. One background thread per process drives the connections, so
/// that they outlive the call.
pub fn block_on<T>(future: impl Future<Output = T>) -> Result<T> {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    if let Some(runtime) = RUNTIME.get() {
        return Ok(runtime.block_on(future));
    }
    // A failure is not stored, because a lack of file descriptors may pass.
    let built = Builder::new_multi_thread().worker_threads(1).thread_name("agent-client").enable_all().build();
    let runtime = built.context("could not create the async runtime")?;
    Ok(RUNTIME.get_or_init(|| runtime).block_on(future))
}
