//! Asks agents: all at once, every question bounded.

use std::future::Future;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use futures_util::future::join_all;
use protocol::types::arbitrator::{ArbitratorPoll, ArbitratorStatus};
use protocol::types::maintenance::LocalMaintenance;
use protocol::types::member::{Arbitrator, Member};
use protocol::types::observation::{Observation, PeerStatus, PollResult, PortProbe, verify_identity};
use reqwest::redirect::Policy;
use reqwest::{Certificate, Identity, RequestBuilder, Response, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error_messages::AgentPollFailure;
use super::routes::{self, ARBITRATOR, AcceptedResponse, ErrorResponse};
use super::tls;
use crate::config::{AgentClientConfig, AgentClientTls, MemberConfig, Secret};
use crate::dns::{self, ResolveError};
use crate::ports::probe_port_async;

impl AgentClient {
    /// What the agents of these members keep of maintenance, all asked at once.
    pub fn fetch_maintenance(&self, members: &[&Member]) -> Vec<Result<LocalMaintenance>> {
        self.get_from_all(members, routes::MAINTENANCE)
    }
}

/// How long a connect may take, whatever the answer may. A VM that is off would otherwise hold up each round by
/// the whole limit; one that is only slow is asked again in the next.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long an agent has for its answer before its VM is asked something else at the same time.
const SLOW_RESPONSE_THRESHOLD: Duration = Duration::from_millis(500);
/// The largest answer that is read, in bytes.
const MAX_RESPONSE_BYTES: usize = 4 * 1024 * 1024;

/// A client of all agents of a cluster.
#[derive(Debug, Clone)]
pub struct AgentClient {
    agents: AgentClientConfig,
    timeout: Duration,
    galera_port: u16,
}

impl AgentClient {
    /// A client that gives each question `limit`.
    pub fn new(agents: &AgentClientConfig, timeout: Duration, galera_port: u16) -> AgentClient {
        AgentClient { agents: agents.clone(), timeout, galera_port }
    }

    /// A client as this member is to ask.
    pub fn from_config(config: &MemberConfig) -> AgentClient {
        AgentClient::new(&config.agents, config.timeouts.agent, config.mariadb.galera_port)
    }

    /// What must not appear anywhere.
    pub fn passwords(&self) -> impl Iterator<Item = &str> {
        self.agents.passwords()
    }

    /// What the agents of all other members say, as this member asks them; with `applied`, once all that their group
    /// had delivered by then is applied there.
    ///
    /// Silence is evidence, so whoever is silent gets all its time. What the others said is old by then: they are asked
    /// again, briefly.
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
            // What is not said anew stands.
            let _ = block_on(join_all(peers.iter_mut().filter(|peer| peer.observation().is_some()).map(repoll)));
        }
        peers
    }

    /// What the agents of these members say, all asked at once.
    pub fn poll_members(&self, members: &[&Member]) -> Vec<PeerStatus> {
        self.poll_route(members, routes::OBSERVATION)
    }

    /// The same as they last saw it themselves, a second ago mostly: that makes no work for them but the answer.
    pub fn poll_members_cached(&self, members: &[&Member]) -> Vec<PeerStatus> {
        self.poll_route(members, &format!("{}?{}", routes::OBSERVATION, routes::QUERY_LATEST))
    }

    fn poll_route(&self, members: &[&Member], route: &str) -> Vec<PeerStatus> {
        let results = block_on(join_all(members.iter().map(|member| self.poll_member(member, route))));
        results.unwrap_or_else(|e| {
            let unusable =
                |member: &&Member| PeerStatus::from_poll_result(member, PollResult::InvalidResponse(format!("{e:#}")));
            members.iter().map(unusable).collect()
        })
    }

    /// The same, and whoever is not reached from here is asked for through those who say that they reach it. All
    /// of it ends within the one limit, or half a second later where an agent takes all of that. For a diagnosis only:
    /// a decision rests on what a member says itself.
    pub fn poll_members_with_relay(&self, members: &[&Member]) -> Vec<PeerStatus> {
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

    /// What a member that gave no answer told one that reaches it.
    async fn poll_via_relay(
        &self,
        peer: &PeerStatus,
        peers: &[PeerStatus],
        timeout: Duration,
    ) -> Option<(String, PollResult)> {
        /// So many are asked, one after the other: whoever reaches it mostly gets an answer.
        const MAX_RELAYS: usize = 3;
        if !matches!(peer.poll_result, PollResult::NoResponse(_) | PollResult::ConnectionRefused) {
            return None;
        }
        let reaches = |observation: &Observation| {
            observation.peer_ports.iter().any(|p| p.name == peer.member.name && p.agent == PortProbe::Open)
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

    /// Where no agent answers, the group port may still tell that mariadbd is there.
    async fn poll_member(&self, member: &Member, route: &str) -> PeerStatus {
        let mut request = std::pin::pin!(self.fetch_observation(member, route));
        // Over when a connect to the agent is: a round of questions takes no longer for it.
        let probe_port = || {
            probe_port_async(
                &member.address,
                self.galera_port,
                self.timeout.min(CONNECT_TIMEOUT - SLOW_RESPONSE_THRESHOLD),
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

    /// What the agent of this member saw last.
    pub async fn fetch_cached_observation(&self, member: &Member) -> PollResult {
        self.fetch_observation(member, &format!("{}?{}", routes::OBSERVATION, routes::QUERY_LATEST)).await
    }

    async fn fetch_observation(&self, member: &Member, route: &str) -> PollResult {
        match self.get_json::<Observation>(member, route, self.timeout).await {
            Ok(observation) => verify_identity(member, observation),
            Err(e) => {
                // The library's own words repeat the URL; the root cause says what was met.
                let reason = format!("{}:{}: {}", member.address, self.agents.port, describe_root_cause(&e));
                let refused = e.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind);
                match e.downcast_ref::<reqwest::Error>() {
                    Some(_) if refused == Some(std::io::ErrorKind::ConnectionRefused) => PollResult::ConnectionRefused,
                    // The handshake is part of connecting, and whoever takes part in it answers.
                    Some(_) if reached_tls_handshake(&e) => PollResult::InvalidResponse(reason),
                    // To a VM that is off, connecting times out now, and a second later there is no route: that is no
                    // news.
                    Some(e) if e.is_connect() => PollResult::NoResponse(
                        AgentPollFailure::ConnectFailed(&member.address, self.agents.port).to_string(),
                    ),
                    Some(e) if e.is_timeout() => PollResult::NoResponse(reason),
                    None if e.is::<ResolveError>() => PollResult::NoResponse(reason),
                    _ => PollResult::InvalidResponse(reason),
                }
            }
        }
    }

    /// Whether clients may be sent to this member, and why, as its agent tells load balancers.
    pub fn check_health(&self, member: &Member) -> Result<(bool, String)> {
        block_on(async {
            let response = self.get_response(member, routes::HEALTH, self.timeout).await?;
            anyhow::Ok((response.status() == StatusCode::OK, response.text().await?))
        })?
    }

    /// What these arbitrators say of themselves, all asked at once.
    pub fn poll_arbitrators(&self, arbitrators: &[Arbitrator]) -> Vec<ArbitratorPoll> {
        block_on(join_all(arbitrators.iter().map(|arbitrator| self.poll_arbitrator(arbitrator)))).unwrap_or_default()
    }

    async fn poll_arbitrator(&self, arbitrator: &Arbitrator) -> ArbitratorPoll {
        let result = self.get_json::<ArbitratorStatus>(&arbitrator.as_member(), ARBITRATOR, self.timeout).await;
        let (status, unreachable_reason) = match result {
            Ok(status) if status.id == arbitrator.id => (Some(status), None),
            Ok(other) => (None, Some(AgentPollFailure::WrongInstance(&other.id, &arbitrator.address).to_string())),
            Err(e) => (None, Some(format!("{}:{}: {}", arbitrator.address, self.agents.port, describe_root_cause(&e)))),
        };
        ArbitratorPoll { name: arbitrator.name.clone(), status, unreachable_reason }
    }

    /// Tells an agent something. A refusal is an error with the agent's sentence.
    pub fn post<B: Serialize, A: DeserializeOwned>(&self, member: &Member, route: &str, body: &B) -> Result<A> {
        self.post_with_timeout(member, route, body, self.timeout)
    }

    /// The same, with a limit of its own.
    pub fn post_with_timeout<B: Serialize, A: DeserializeOwned>(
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
        .with_context(|| format!("tell the agent of {} to {}", member.name, route.trim_start_matches("/v1/")))
    }

    /// Tells an agent something whose answer is only words.
    pub fn send_command<B: Serialize>(&self, member: &Member, route: &str, body: &B) -> Result<String> {
        Ok(self.post::<B, AcceptedResponse>(member, route, body)?.message)
    }

    /// The same for what a supervisor writes to its disk before it answers.
    pub fn send_durable_command<B: Serialize>(&self, member: &Member, route: &str, body: &B) -> Result<String> {
        /// One whose disk is slow says after 4 s that it is at it: whoever gave up before would take that for a
        /// refusal.
        const DURABLE_COMMAND_TIMEOUT: Duration = Duration::from_secs(7);
        Ok(self.post_with_timeout::<B, AcceptedResponse>(member, route, body, DURABLE_COMMAND_TIMEOUT)?.message)
    }

    /// What the agents of these members answer, all asked at once.
    pub(crate) fn get_from_all<A: DeserializeOwned>(&self, members: &[&Member], route: &str) -> Vec<Result<A>> {
        block_on(join_all(members.iter().map(|member| self.get_json(member, route, self.timeout)))).unwrap_or_else(
            |e| {
                let failed = |_| Err(anyhow!("{e:#}"));
                members.iter().map(failed).collect()
            },
        )
    }

    async fn get_json<A: DeserializeOwned>(&self, member: &Member, route: &str, timeout: Duration) -> Result<A> {
        parse_response(self.get_response(member, route, timeout).await?).await
    }

    /// A question without a body.
    pub async fn get_response(&self, member: &Member, route: &str, timeout: Duration) -> Result<Response> {
        self.send_with_tls_fallback(member, route, timeout, |client, url| client.get(url)).await
    }

    /// By HTTPS where it is configured. While a deployment switches to it, some agents know HTTP only: whoever answers
    /// that is asked by it, where the configuration allows it. Otherwise the password never goes there in clear.
    async fn send_with_tls_fallback(
        &self,
        member: &Member,
        route: &str,
        timeout: Duration,
        request: impl Fn(&reqwest::Client, String) -> RequestBuilder,
    ) -> Result<Response> {
        let started_at = Instant::now();
        let address = dns::resolve(&member.address, self.agents.port, timeout.min(CONNECT_TIMEOUT)).await?;
        let remaining = || timeout.saturating_sub(started_at.elapsed());
        let (client, url) = build_client_and_url(self.agents.tls.as_ref(), member, address, route, remaining())?;
        let result = self.send_authenticated(request(&client, url)).await;
        match (&self.agents.tls, result) {
            (Some(tls), Err(e)) if tls.allow_plaintext && is_plaintext_response(&e) => {
                let (client, url) = build_client_and_url(None, member, address, route, remaining())?;
                self.send_authenticated(request(&client, url)).await
            }
            (_, result) => result,
        }
    }

    /// As the user that agents know. While a deployment changes the password, one of them may know only the one
    /// before: unseen, it would keep the next member from leaving, and the deployment from going on.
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

/// A client for one question, and its URL.
fn build_client_and_url(
    tls: Option<&AgentClientTls>,
    member: &Member,
    address: SocketAddr,
    route: &str,
    timeout: Duration,
) -> Result<(reqwest::Client, String)> {
    tls::install_crypto_provider();
    // No proxy of the environment: agents are asked directly or not at all. No authority but the one configured, so the
    // system's are not even read. Nor is the password taken to wherever an answer points.
    let builder = reqwest::Client::builder()
        .timeout(timeout)
        .connect_timeout(timeout.min(CONNECT_TIMEOUT))
        .no_proxy()
        .redirect(Policy::none())
        .tls_certs_only([]);
    // The certificate has one name for all agents; the address comes from the member.
    let (scheme, host, builder) = match tls {
        None => ("http", member.address.as_str(), builder),
        Some(tls) => ("https", tls.server_name.as_str(), with_tls(builder, tls)?),
    };
    let url = format!("{scheme}://{}:{}{route}", bracket_ipv6(host), address.port());
    Ok((builder.resolve(host, address).build()?, url))
}

fn with_tls(builder: reqwest::ClientBuilder, files: &AgentClientTls) -> Result<reqwest::ClientBuilder> {
    let read = |path: &std::path::Path| std::fs::read(path).with_context(|| format!("read {}", path.display()));
    let authorities = Certificate::from_pem_bundle(&read(&files.ca)?)
        .with_context(|| format!("{} holds no certificates", files.ca.display()))?;
    let mut builder = builder.tls_certs_only(authorities);
    if let (Some(certificate), Some(key)) = (&files.certificate, &files.private_key) {
        let mut identity_pem = read(certificate)?;
        identity_pem.push(b'\n');
        identity_pem.extend(read(key)?);
        builder = builder.identity(
            Identity::from_pem(&identity_pem).with_context(|| format!("{} and its key", certificate.display()))?,
        );
    }
    Ok(builder)
}

/// Whether an agent was not reached at all: it may be so in a moment. A refusal is an answer.
pub fn is_unreachable(error: &anyhow::Error) -> bool {
    error.is::<reqwest::Error>() || error.is::<ResolveError>()
}

/// What TLS complains about. An I/O error hides what it holds from those who walk along its sources.
fn find_tls_error(error: &anyhow::Error) -> Option<&rustls::Error> {
    fn downcast_nested<'a>(e: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
        let inner = || downcast_nested(e.downcast_ref::<std::io::Error>()?.get_ref()?);
        e.downcast_ref().or_else(inner)
    }
    error.chain().find_map(downcast_nested)
}

/// Whether an agent that was asked by HTTPS answers something else than TLS.
fn is_plaintext_response(error: &anyhow::Error) -> bool {
    matches!(find_tls_error(error), Some(rustls::Error::InvalidMessage(_)))
}

/// Whether an agent that was asked by HTTPS took part in the handshake, if only to end it.
fn reached_tls_handshake(error: &anyhow::Error) -> bool {
    use std::io::ErrorKind::BrokenPipe;
    use std::io::ErrorKind::ConnectionReset;
    use std::io::ErrorKind::UnexpectedEof;
    let error_kind = error.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind);
    find_tls_error(error).is_some() || matches!(error_kind, Some(BrokenPipe | ConnectionReset | UnexpectedEof))
}

/// Why an agent did not do what it was told, for a person.
pub fn describe_error(error: &anyhow::Error) -> String {
    if is_unreachable(error) {
        AgentPollFailure::RequestFailed(&describe_root_cause(error)).to_string()
    } else {
        format!("{error:#}")
    }
}

/// What was met, without the library's words for how it got there.
fn describe_root_cause(error: &anyhow::Error) -> String {
    let timed_out = error.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind)
        == Some(std::io::ErrorKind::TimedOut);
    if timed_out || error.downcast_ref::<reqwest::Error>().is_some_and(reqwest::Error::is_timeout) {
        return AgentPollFailure::TimedOut.to_string();
    }
    if is_plaintext_response(error) {
        return AgentPollFailure::AgentLacksTls.to_string();
    }
    if error.chain().any(|e| e.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_parse)) {
        return AgentPollFailure::NotHttp.to_string();
    }
    error.root_cause().to_string()
}

/// An IPv6 address in a URL stands in brackets.
fn bracket_ipv6(address: &str) -> String {
    if address.contains(':') { format!("[{address}]") } else { address.to_owned() }
}

async fn parse_response<A: DeserializeOwned>(mut response: Response) -> Result<A> {
    let status = response.status();
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_RESPONSE_BYTES {
            bail!("the answer is larger than {MAX_RESPONSE_BYTES} bytes");
        }
    }
    if status.is_success() {
        return serde_json::from_slice(&body).context("the answer is not what this version understands");
    }
    let message = serde_json::from_slice::<ErrorResponse>(&body).map(|p| p.error);
    let message = message.unwrap_or_else(|_| String::from_utf8_lossy(&body).chars().take(200).collect());
    Err(match status {
        StatusCode::UNAUTHORIZED => anyhow!("it refuses our user name or password (401)"),
        _ => anyhow!("{message} ({})", status.as_u16()),
    })
}

/// Runs to the end on this thread.
pub fn block_on<T>(future: impl Future<Output = T>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("make a runtime")?;
    let output = runtime.block_on(future);
    // A thread of the runtime that still does something for nobody is not waited for.
    runtime.shutdown_background();
    Ok(output)
}
