//! The main loop of `galera-proxy`: starts or adopts HAProxy, persists its writer, and closes misrouted sessions.

use std::fs;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures_util::future::join_all;
use host::agent_api::routes::INSTANCE_ID_HEADER;
use host::agent_api::tls::install_crypto_provider;
use host::cert_reload::CertificateWatcher;
use host::files::{read_if_exists, write_atomically};
use host::processes::ProcessHandle;
use host::{log, signals};
use nix::sys::signal::Signal;
use protocol::exit_codes::ProgramExit;

use super::config::{PeerProxy, ProxyConfig};
use super::haproxy_state_and_writer_choice::{self, HaproxySnapshot};
use super::peer_acl::PeerAclUpdater;
use super::{haproxy, lifecycle};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for asking another proxy for its writer.
const PEER_QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// Response header of a proxy's `/writer` with the server ID in its stick table. Must match `haproxy.cfg`.
const WRITER_ID_HEADER: &str = "x-galera-writer-id";
/// Time that HAProxy gets to exit after each signal. Short, because SIGTERM does not wait for clients.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Starts or adopts HAProxy, and monitors it until it exits or this process receives a termination signal.
pub fn supervise_haproxy(config: &ProxyConfig) -> Result<ProgramExit> {
    let (stop_sender, stop_receiver) = channel();
    signals::on_termination_signal(move || stop_sender.send(()).is_ok())?;
    // Apply renewed certificates with a reload: HAProxy 2.6.12 and 3.0.11 crash on a second `commit ssl ca-file` over
    // the admin socket. A reload disconnects long-lived clients, so assume that an adopted HAProxy has the current
    // files.
    let reload_config = config.clone();
    CertificateWatcher::new(config.tls_files.clone(), false)
        .spawn(move || lifecycle::reload(&reload_config).map(drop))?;
    let (master, peer_acl) = match haproxy::find_master_process(config) {
        Some(master) => {
            log::info("proxy.adopted", &[("pid", &master.pid)]);
            (master, PeerAclUpdater::load_from_file(config))
        }
        None => {
            let admitted = PeerAclUpdater::resolve_and_write(config)?;
            (start_with_initial_writer(config)?, admitted)
        }
    };
    let mut monitor = HaproxyMonitor {
        config,
        peer_acl,
        saved_writer: load_writer_id(config),
        misrouted_history: Default::default(),
        pending_writer: None,
        saturated_frontends: Vec::new(),
        is_unreachable: false,
    };
    loop {
        match stop_receiver.recv_timeout(POLL_INTERVAL) {
            Err(RecvTimeoutError::Timeout) => {}
            _ => return stop_haproxy(master),
        }
        if !master.is_alive() {
            log::error("proxy.haproxy_exited", &[("pid", &master.pid), ("log", &"haproxy.err.log")]);
            return Ok(ProgramExit::Failed);
        }
        monitor.poll();
    }
}

fn start_with_initial_writer(config: &ProxyConfig) -> Result<ProcessHandle> {
    let peer_writers = query_peer_writers(&config.other_proxies, config.health_port)?;
    let is_member = |n| config.members.iter().any(|m| m.server_id == n);
    let writer =
        haproxy_state_and_writer_choice::choose_initial_writer(&peer_writers, load_writer_id(config), is_member);
    save_writer_id(config, writer)?;
    let name = writer.map_or("first healthy member", |w| config.member_name(w));
    log::info("proxy.starting", &[("writer", &name), ("from_peers", &peer_writers.len())]);
    haproxy::start_master(config)
}

/// Stops HAProxy with SIGTERM, escalating to SIGKILL after `STOP_TIMEOUT`.
pub fn stop_haproxy(master: ProcessHandle) -> Result<ProgramExit> {
    log::info("proxy.stopping", &[("pid", &master.pid)]);
    master.send_signal(Signal::SIGTERM)?;
    if !wait_for_exit(master, STOP_TIMEOUT) {
        log::warn("proxy.killed", &[("pid", &master.pid), ("after_seconds", &STOP_TIMEOUT.as_secs())]);
        // The workers exit with the master.
        master.send_signal(Signal::SIGKILL)?;
        if !wait_for_exit(master, STOP_TIMEOUT) {
            bail!("HAProxy (process {}) did not exit, even after SIGKILL", master.pid);
        }
    }
    Ok(ProgramExit::Done)
}

/// Waits for `process` to exit. Returns `false` on timeout.
pub fn wait_for_exit(process: ProcessHandle, timeout: Duration) -> bool {
    let started_at = Instant::now();
    while process.is_alive() {
        if started_at.elapsed() > timeout {
            return false;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    true
}

/// Returns the server ID of the persisted writer, or `None` if there is none or the file is unreadable.
pub fn load_writer_id(config: &ProxyConfig) -> Option<u32> {
    read_if_exists(&config.writer_map_path())
        .ok()
        .flatten()
        .and_then(|text| haproxy_state_and_writer_choice::parse_writer_map(&text))
}

/// Persists the writer's server ID in the map file that HAProxy reads at start and reload.
pub fn save_writer_id(config: &ProxyConfig, writer: Option<u32>) -> Result<()> {
    fs::create_dir_all(&config.data_dir).with_context(|| format!("could not create {}", config.data_dir.display()))?;
    write_atomically(
        &config.writer_map_path(),
        haproxy_state_and_writer_choice::render_writer_map(writer).as_bytes(),
        0o640,
    )
}

/// State that `galera-proxy` keeps between polls of HAProxy.
struct HaproxyMonitor<'a> {
    config: &'a ProxyConfig,
    peer_acl: PeerAclUpdater,
    saved_writer: Option<u32>,
    /// The misrouted servers found by the last two polls, oldest first.
    misrouted_history: [Vec<String>; 2],
    pending_writer: Option<u32>,
    saturated_frontends: Vec<String>,
    is_unreachable: bool,
}

impl HaproxyMonitor<'_> {
    fn poll(&mut self) {
        self.peer_acl.refresh_if_due(self.config);
        match haproxy::fetch_snapshot(self.config) {
            Ok(snapshot) => {
                self.is_unreachable = false;
                self.record_writer_change(&snapshot);
                self.switch_writer_if_confirmed(snapshot.switchover_target(self.saved_writer));
                self.close_misrouted_sessions(snapshot.servers_with_misrouted_sessions());
                self.log_saturation_changes(snapshot.saturated_frontends);
            }
            // The admin socket is briefly unavailable during a start or reload. Clients are not affected.
            Err(e) if !self.is_unreachable => {
                log::warn("proxy.poll_failed", &[("reason", &format!("{e:#}"))]);
                self.is_unreachable = true;
            }
            Err(_) => {}
        }
    }

    fn record_writer_change(&mut self, snapshot: &HaproxySnapshot) {
        let Some(writer) = snapshot.writer_id.filter(|w| Some(*w) != self.saved_writer) else {
            return;
        };
        let from = self.saved_writer.map_or("none", |w| self.config.member_name(w));
        let (level, reason) = snapshot.explain_writer_change(self.saved_writer);
        log::event(
            level,
            "proxy.writer",
            &[("from", &from), ("to", &self.config.member_name(writer)), ("reason", &reason)],
        );
        match save_writer_id(self.config, Some(writer)) {
            Ok(()) => self.saved_writer = Some(writer),
            Err(e) => log::error("proxy.writer_save_failed", &[("reason", &format!("{e:#}"))]),
        }
    }

    /// Logs when a frontend reaches or leaves its connection limit. HAProxy does not log this, and clients just hang.
    fn log_saturation_changes(&mut self, saturated: Vec<String>) {
        for frontend in saturated.iter().filter(|frontend| !self.saturated_frontends.contains(frontend)) {
            log::warn("proxy.full", &[("frontend", frontend), ("reason", &"max_connections reached")]);
        }
        for frontend in self.saturated_frontends.iter().filter(|frontend| !saturated.contains(frontend)) {
            log::info("proxy.full_cleared", &[("frontend", frontend)]);
        }
        self.saturated_frontends = saturated;
    }

    /// Points the stick table at `candidate` once two consecutive polls agree on it. New clients are held until the
    /// table changes, so the delay lets running transactions finish first.
    fn switch_writer_if_confirmed(&mut self, candidate: Option<u32>) {
        if let Some(next) = candidate.filter(|_| candidate == self.pending_writer)
            && let Err(e) =
                haproxy::send_command(self.config, &format!("set table mariadb key 1 data.server_id {next}"))
        {
            log::error("proxy.writer_change_failed", &[("reason", &format!("{e:#}"))]);
        }
        self.pending_writer = candidate;
    }

    /// Closes the sessions on servers that were misrouted in three consecutive polls.
    ///
    /// A single poll can mislead: HAProxy updates the stick table just after a client connects, and another proxy may
    /// learn one health check earlier that a member is draining.
    fn close_misrouted_sessions(&mut self, misrouted: Vec<String>) {
        for server in misrouted.iter().filter(|s| self.misrouted_history.iter().all(|before| before.contains(s))) {
            log::warn("proxy.sessions_closed", &[("server", server), ("reason", &"another member is the writer")]);
            if let Err(e) = haproxy::send_command(self.config, &format!("shutdown sessions server {server}")) {
                log::error("proxy.sessions_close_failed", &[("server", server), ("reason", &format!("{e:#}"))]);
            }
        }
        let [_, last] = std::mem::take(&mut self.misrouted_history);
        self.misrouted_history = [last, misrouted];
    }
}

/// Returns the writers' server IDs as reported by the other proxies. Skips a proxy that times out or has no writer,
/// and any other instance that answers at its address.
fn query_peer_writers(peers: &[PeerProxy], port: u16) -> Result<Vec<u32>> {
    install_crypto_provider();
    let client = reqwest::Client::builder().timeout(PEER_QUERY_TIMEOUT).no_proxy().tls_certs_only([]).build()?;
    let query = |peer: &PeerProxy| {
        let host = if peer.address.contains(':') { format!("[{}]", peer.address) } else { peer.address.clone() };
        let request = client.get(format!("http://{host}:{port}/writer"));
        let id = peer.id.clone();
        async move {
            let response = request.send().await.ok()?;
            response.headers().get(INSTANCE_ID_HEADER).filter(|found| found.as_bytes() == id.as_bytes())?;
            response.headers().get(WRITER_ID_HEADER)?.to_str().ok()?.parse().ok().filter(|n| *n != 0)
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("could not create the async runtime")?;
    Ok(runtime.block_on(join_all(peers.iter().map(query))).into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn peer_proxies_are_queried_for_their_writer() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let _ = stream.read(&mut [0; 1024]);
                let _ = stream
                    .write_all(b"HTTP/1.0 200 OK\r\nx-galera-instance-id: a\r\nx-galera-writer-id: 3\r\n\r\nmysql/2");
            }
        });
        let peer =
            |id: &str, address: &str| PeerProxy { name: "proxy/1".into(), id: id.into(), address: address.into() };
        // Nothing listens on the second address.
        assert_eq!(query_peer_writers(&[peer("a", "127.0.0.1"), peer("a", "127.0.0.2")], port).unwrap(), [3]);
        assert!(query_peer_writers(&[peer("b", "127.0.0.1")], port).unwrap().is_empty(), "another instance answers");
    }
}
