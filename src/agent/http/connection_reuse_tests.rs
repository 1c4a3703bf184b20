//! Tests for the connections that agents keep open to each other.

use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::routing::get;
use axum::{Extension, Json, Router};
use futures_util::future::{Either, select};
use host::agent_api::client::AgentClient;
use host::agent_api::routes;
use host::config::AgentClientConfig;
use protocol::fixtures::{down_member, member};
use protocol::types::cluster_topology::Member;
use protocol::types::observation::PollResult;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::connections::{ConnectionAuth, serve_connections};
use super::tls_migration_tests::TestCertificates;

/// An agent for mysql/1 with mutual TLS, behind a TCP relay that counts and breaks its connections.
struct RelayedAgent {
    files: TestCertificates,
    client: AgentClient,
    /// One sender for each connection. Sending makes the connection silent, and dropping the sender closes it.
    connections: Arc<Mutex<Vec<watch::Sender<()>>>>,
    accepted: Arc<AtomicUsize>,
    relay: JoinHandle<()>,
    runtime: Runtime,
}

impl RelayedAgent {
    fn start() -> RelayedAgent {
        let files = TestCertificates::new();
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let bind = || runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let (agent_listener, relay_listener) = (bind(), bind());
        let (agent_address, port) = (agent_listener.local_addr().unwrap(), relay_listener.local_addr().unwrap().port());
        let observe = |Extension(auth): Extension<ConnectionAuth>| async move {
            auth.mark_authenticated();
            Json(down_member(1, 9))
        };
        let routes = Router::new().route(routes::OBSERVATION, get(observe));
        runtime.spawn(serve_connections(agent_listener, files.acceptor(false, true), routes));
        let (connections, accepted) = (Arc::<Mutex<Vec<_>>>::default(), Arc::<AtomicUsize>::default());
        let (open, count) = (Arc::clone(&connections), Arc::clone(&accepted));
        let relay = runtime.spawn(async move {
            while let Ok((mut client, _)) = relay_listener.accept().await {
                count.fetch_add(1, Ordering::SeqCst);
                let (sender, mut fault) = watch::channel(());
                open.lock().unwrap().push(sender);
                tokio::spawn(async move {
                    let mut agent = TcpStream::connect(agent_address).await.unwrap();
                    let copy = Box::pin(copy_bidirectional(&mut client, &mut agent));
                    if matches!(select(Box::pin(fault.changed()), copy).await, Either::Left(_)) {
                        while fault.changed().await.is_ok() {}
                    }
                });
            }
        });
        let (password, tls) = (serde_json::from_value("secret".into()).unwrap(), files.mutual_client_tls());
        let agents = AgentClientConfig { port, username: "me".into(), password, previous_password: None, tls };
        let client = AgentClient::new(&agents, Duration::from_secs(20), 9);
        RelayedAgent { files, client, connections, accepted, relay, runtime }
    }

    /// Starts an agent, and polls it until the client has a connection to reuse.
    fn start_and_connect() -> RelayedAgent {
        let agent = RelayedAgent::start();
        // On a busy machine, a slow response makes the client open another connection.
        wait_until("a poll reuses a connection", || {
            let before = agent.accepted_count();
            matches!(agent.poll(), PollResult::Ok(_)) && agent.accepted_count() == before
        });
        agent
    }

    fn poll(&self) -> PollResult {
        self.client.poll_cached_observations(&[&member_at("127.0.0.1")]).remove(0).poll_result
    }

    fn accepted_count(&self) -> usize {
        self.accepted.load(Ordering::SeqCst)
    }

    fn silence_connections(&self) {
        self.connections.lock().unwrap().iter().for_each(|connection| connection.send_replace(()));
    }

    fn close_connections(&self) {
        self.connections.lock().unwrap().clear();
    }

    fn stop_listening(&mut self) {
        self.relay.abort();
        assert!(self.runtime.block_on(&mut self.relay).is_err());
    }
}

fn member_at(address: &str) -> Member {
    Member { address: address.into(), ..member(1) }
}

fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let started_at = Instant::now();
    while !condition() {
        assert!(started_at.elapsed() < Duration::from_secs(30), "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn only_background_polls_reuse_a_connection() {
    let agent = RelayedAgent::start_and_connect();
    let before = agent.accepted_count();
    for _ in 0..2 {
        assert!(agent.client.poll_members(&[&member_at("127.0.0.1")]).remove(0).observation().is_some());
    }
    assert_eq!(agent.accepted_count(), before + 2);
}

#[test]
fn stale_connection_does_not_make_a_live_agent_unreachable() {
    for break_connections in [RelayedAgent::silence_connections, RelayedAgent::close_connections] {
        let agent = RelayedAgent::start_and_connect();
        break_connections(&agent);
        let result = agent.poll();
        assert!(matches!(result, PollResult::Ok(_)), "{result:?}");
    }
}

#[test]
fn stale_connection_does_not_hide_a_refusal() {
    let mut agent = RelayedAgent::start_and_connect();
    agent.silence_connections();
    agent.stop_listening();
    let result = agent.poll();
    assert!(matches!(result, PollResult::ConnectionRefused), "{result:?}");
}

#[test]
fn connection_is_not_reused_for_another_address() {
    let agent = RelayedAgent::start_and_connect();
    let result = agent.client.poll_cached_observations(&[&member_at("127.0.0.2")]).remove(0).poll_result;
    assert!(matches!(result, PollResult::ConnectionRefused), "{result:?}");
}

#[test]
fn client_uses_changed_tls_files_in_the_next_poll() {
    let untrusted = TestCertificates::new();
    for changed in [&["ca.pem"][..], &["client.pem", "client.key"]] {
        let agent = RelayedAgent::start_and_connect();
        for file in changed {
            fs::copy(untrusted.path(file), agent.files.path(file)).unwrap();
        }
        let result = agent.poll();
        assert!(matches!(result, PollResult::InvalidResponse(_)), "{changed:?}: {result:?}");
    }
}

#[test]
fn agent_closes_connections_after_reloading_its_certificate() {
    let agent = RelayedAgent::start_and_connect();
    // The agent accepts this certificate, but the client does not, because it has the wrong name.
    agent.files.openssl(
        "-subj /CN=other -CA ca.pem -CAkey ca.key -keyout server.key -out server.pem \
         -addext subjectAltName=DNS:other -addext basicConstraints=critical,CA:FALSE",
    );
    wait_until("the client sees the new certificate", || matches!(agent.poll(), PollResult::InvalidResponse(_)));
}
