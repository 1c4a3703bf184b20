//! Tests for the mix of HTTP and HTTPS agents that exists while a deployment migrates between the two.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use axum::routing::get;
use axum::{Json, Router};
use host::agent_api::client::AgentClient;
use host::agent_api::routes;
use host::config::{AgentClientConfig, AgentClientTls, ListenTls};
use protocol::fixtures::{down_member, member};
use protocol::types::cluster_topology::Member;
use protocol::types::observation::{PeerStatus, PollResult};

use super::connections::serve_connections;
use super::tls::TlsOrPlaintextAcceptor;

/// Temporary CAs and certificates for one test.
pub(super) struct TestCertificates(tempfile::TempDir);

impl TestCertificates {
    pub(super) fn new() -> TestCertificates {
        let files = TestCertificates(tempfile::tempdir().unwrap());
        for authority in ["ca", "other"] {
            files.openssl(&format!("-subj /CN={authority} -keyout {authority}.key -out {authority}.pem"));
        }
        for (name, usage) in [("server", "serverAuth"), ("client", "clientAuth")] {
            let extensions = format!(
                "-addext subjectAltName=DNS:galera-agent -addext extendedKeyUsage={usage} \
                 -addext basicConstraints=critical,CA:FALSE"
            );
            files.openssl(&format!(
                "-subj /CN=galera-agent -CA ca.pem -CAkey ca.key -keyout {name}.key -out {name}.pem {extensions}"
            ));
        }
        files
    }

    pub(super) fn openssl(&self, options: &str) {
        let kind = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2";
        let options = kind.split_whitespace().chain(options.split_whitespace());
        let output = Command::new("openssl").args(options).current_dir(self.0.path()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        Path::new(self.0.path()).join(name)
    }

    pub(super) fn acceptor(&self, allow_plaintext: bool, client_ca: bool) -> Option<TlsOrPlaintextAcceptor> {
        let (certificate, private_key) = (self.path("server.pem"), self.path("server.key"));
        let client_ca = client_ca.then(|| self.path("ca.pem"));
        Some(
            TlsOrPlaintextAcceptor::from_config(&ListenTls { certificate, private_key, client_ca, allow_plaintext })
                .unwrap(),
        )
    }

    fn client_tls(&self, allow_plaintext: bool) -> Option<AgentClientTls> {
        let server_name = "galera-agent".into();
        Some(AgentClientTls {
            ca: self.path("ca.pem"),
            certificate: None,
            private_key: None,
            server_name,
            allow_plaintext,
        })
    }

    pub(super) fn mutual_client_tls(&self) -> Option<AgentClientTls> {
        let (certificate, private_key) = (Some(self.path("client.pem")), Some(self.path("client.key")));
        self.client_tls(false).map(|tls| AgentClientTls { certificate, private_key, ..tls })
    }
}

/// Starts an agent for mysql/1 and returns its port.
fn spawn_agent(acceptor: Option<TlsOrPlaintextAcceptor>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    listener.set_nonblocking(true).unwrap();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let routes = Router::new().route(routes::OBSERVATION, get(|| async { Json(down_member(1, 9)) }));
            serve_connections(tokio::net::TcpListener::from_std(listener).unwrap(), acceptor, routes).await
        })
    });
    port
}

fn poll_agent(port: u16, tls: Option<AgentClientTls>) -> PeerStatus {
    let password = serde_json::from_value("secret".into()).unwrap();
    let agents = AgentClientConfig { port, username: "me".into(), password, previous_password: None, tls };
    let target = Member { address: "127.0.0.1".into(), ..member(1) };
    AgentClient::new(&agents, Duration::from_secs(20), 9).poll_members(&[&target]).remove(0)
}

// Covers: C3, D1
#[test]
fn agents_stay_reachable_while_switching_to_https_and_back() {
    let files = TestCertificates::new();
    let plain = || spawn_agent(None);
    let both = || spawn_agent(files.acceptor(true, true));
    let only = || spawn_agent(files.acceptor(false, true));
    for (step, port, tls) in [
        ("HTTP agent, updated client with fallback", plain(), files.client_tls(true)),
        ("agent offers HTTPS, client not yet updated", both(), None),
        ("agent offers HTTPS, client with fallback", both(), files.client_tls(true)),
        ("agent offers HTTPS, HTTPS-only client", both(), files.client_tls(false)),
        ("agent offers HTTPS, client with certificate", both(), files.mutual_client_tls()),
        ("agent requires HTTPS, client with certificate", only(), files.mutual_client_tls()),
        ("agent offers HTTPS, proxy not yet updated", both(), None),
    ] {
        let peer = poll_agent(port, tls);
        assert!(peer.observation().is_some(), "{step}: {:?}", peer.poll_result);
    }
}

// Covers: C3, D1
#[test]
fn protocol_mismatch_is_not_treated_as_no_response() {
    let files = TestCertificates::new();
    let other = || files.client_tls(false).map(|tls| AgentClientTls { ca: files.path("other.pem"), ..tls });
    for (case, port, tls, expected) in [
        ("HTTP agent, HTTPS client", spawn_agent(None), files.client_tls(false), "the agent uses HTTP"),
        ("HTTPS agent, HTTP client", spawn_agent(files.acceptor(false, false)), None, "may be HTTPS"),
        ("untrusted CA", spawn_agent(files.acceptor(false, false)), other(), ""),
        ("no client certificate", spawn_agent(files.acceptor(false, true)), files.client_tls(false), "is required"),
    ] {
        let peer = poll_agent(port, tls);
        let PollResult::InvalidResponse(reason) = &peer.poll_result else { panic!("{case}: {:?}", peer.poll_result) };
        assert!(reason.contains(expected), "{case}: {reason}");
        assert!(peer.sign_of_life().is_some(), "{case}");
    }
}

/// Starts a server that answers `times` connections with HTTP 400. Returns its port and a thread that yields the
/// received bytes.
fn spawn_recording_server(times: usize) -> (u16, std::thread::JoinHandle<Vec<u8>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let received = std::thread::spawn(move || {
        let mut received = Vec::new();
        for _ in 0..times {
            let (mut stream, _) = listener.accept().unwrap();
            let mut buffer = [0; 4096];
            let read = stream.read(&mut buffer).unwrap();
            received.extend_from_slice(&buffer[..read]);
            let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        }
        received
    });
    (port, received)
}

// Covers: C3
#[test]
fn password_is_never_sent_in_plaintext_when_https_is_required() {
    let files = TestCertificates::new();
    let has_password =
        |received: &[u8]| String::from_utf8_lossy(received).to_ascii_lowercase().contains("authorization: basic");
    let (port, received) = spawn_recording_server(1);
    assert!(matches!(poll_agent(port, files.client_tls(false)).poll_result, PollResult::InvalidResponse(_)));
    assert!(!has_password(&received.join().unwrap()));
    // Control case: the same check finds the password if plaintext is allowed.
    let (port, received) = spawn_recording_server(2);
    let _ = poll_agent(port, files.client_tls(true));
    assert!(has_password(&received.join().unwrap()));
}

// Covers: B9
#[test]
fn unresolvable_name_counts_as_no_response() {
    let files = TestCertificates::new();
    for tls in [None, files.client_tls(false)] {
        let password = serde_json::from_value("secret".into()).unwrap();
        let agents = AgentClientConfig { port: 9, username: "me".into(), password, previous_password: None, tls };
        let target = Member { address: "no-such.invalid".into(), ..member(1) };
        let peer = AgentClient::new(&agents, Duration::from_secs(20), 9).poll_members(&[&target]).remove(0);
        assert!(matches!(peer.poll_result, PollResult::NoResponse(_)), "{:?}", peer.poll_result);
    }
}
