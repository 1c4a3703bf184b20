//! The main loop of `galera-proxy`: starts or adopts HAProxy, and applies the decisions of the [`WriterSelector`].

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures_util::future::join_all;
use host::agent_api::routes::INSTANCE_ID_HEADER;
use host::agent_api::tls::install_crypto_provider;
use host::files::{read_if_exists, write_atomically};
use host::log;
use host::net::cert_reload::CertificateWatcher;
use host::processes::ProcessHandle;
use host::program::signals;
use nix::sys::signal::Signal;
use protocol::exit_codes::ProgramExit;

use super::catch_up::{CatchUpOutcome, check_caught_up};
use super::config::{BackendMember, PeerProxy, ProxyConfig};
use super::haproxy_state::{self, Admission, HaproxySnapshot};
use super::peer_acl::PeerAclUpdater;
use super::writer_selector::{RoutingDecision, WriterSelector};
use super::{haproxy, lifecycle};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Poll interval while clients are delayed or held. Must be well below the retry interval in `haproxy.cfg`.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Time for which sessions may stay on the wrong member. Another proxy may learn one health check earlier that the
/// member is draining.
const MISROUTED_GRACE: Duration = Duration::from_millis(1500);
/// Timeout for asking another proxy for its writer.
const PEER_QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// Response header of a proxy's `/writer` with the server ID in its stick table. Must match `haproxy.cfg`.
const WRITER_ID_HEADER: &str = "x-galera-writer-id";
/// Time that HAProxy gets to exit after each signal. Short, because SIGTERM does not wait for clients.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

enum ProxyEvent {
    Terminate,
    CheckFinished(BackendMember, Result<CatchUpOutcome>),
}

/// Starts or adopts HAProxy, and monitors it until it exits or this process receives a termination signal.
pub fn supervise_haproxy(config: &ProxyConfig) -> Result<ProgramExit> {
    let (events, inbox) = channel();
    let stop_sender = events.clone();
    signals::on_termination_signal(move || stop_sender.send(ProxyEvent::Terminate).is_ok())?;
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
    peer_acl.spawn(config.clone())?;
    let saved_writer = load_writer_id(config);
    let mut monitor = HaproxyMonitor {
        config,
        events,
        started_at: Instant::now(),
        selector: WriterSelector::new(saved_writer),
        admitted_writer: saved_writer,
        save_due_at: None,
        failing_checks: BTreeSet::new(),
        misrouted_since: BTreeMap::new(),
        saturated_frontends: Vec::new(),
        saturation_checked_at: Instant::now(),
        is_unreachable: false,
    };
    let mut interval = POLL_INTERVAL;
    loop {
        match inbox.recv_timeout(interval) {
            Ok(ProxyEvent::Terminate) => return stop_haproxy(master),
            Ok(ProxyEvent::CheckFinished(member, result)) => monitor.on_check_finished(&member, result),
            Err(_) => {}
        }
        if !master.is_alive() {
            log::error("proxy.haproxy_exited", &[("pid", &master.pid), ("log", &"haproxy.err.log")]);
            return Ok(ProgramExit::Failed);
        }
        interval = monitor.poll();
    }
}

fn start_with_initial_writer(config: &ProxyConfig) -> Result<ProcessHandle> {
    let peer_writers = query_peer_writers(&config.other_proxies, config.health_port)?;
    let is_member = |n| config.members.iter().any(|m| m.server_id == n);
    let writer = haproxy_state::choose_initial_writer(&peer_writers, load_writer_id(config), is_member);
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
fn load_writer_id(config: &ProxyConfig) -> Option<u32> {
    read_if_exists(&config.writer_map_path()).ok().flatten().and_then(|text| haproxy_state::parse_writer_map(&text))
}

/// Persists the writer's server ID in the map file that HAProxy reads at start and reload.
pub fn save_writer_id(config: &ProxyConfig, writer: Option<u32>) -> Result<()> {
    fs::create_dir_all(&config.data_dir).with_context(|| format!("could not create {}", config.data_dir.display()))?;
    write_atomically(&config.writer_map_path(), haproxy_state::render_writer_map(writer).as_bytes(), 0o640)
}

/// State that `galera-proxy` keeps between polls of HAProxy.
struct HaproxyMonitor<'a> {
    config: &'a ProxyConfig,
    events: Sender<ProxyEvent>,
    started_at: Instant,
    selector: WriterSelector,
    /// The member that clients were last admitted to.
    admitted_writer: Option<u32>,
    /// Time from which the next attempt to persist `admitted_writer` is due; `None` once it is persisted.
    save_due_at: Option<Instant>,
    /// Server IDs of the members whose last catch-up check failed.
    failing_checks: BTreeSet<u32>,
    misrouted_since: BTreeMap<String, Instant>,
    saturated_frontends: Vec<String>,
    saturation_checked_at: Instant,
    is_unreachable: bool,
}

impl HaproxyMonitor<'_> {
    /// Polls HAProxy and updates its routing. Returns the time until the next poll.
    fn poll(&mut self) -> Duration {
        let snapshot = match haproxy::fetch_snapshot(self.config) {
            Ok(snapshot) => snapshot,
            // The admin socket is briefly unavailable during a start or reload. Clients are not affected.
            Err(e) => {
                if !std::mem::replace(&mut self.is_unreachable, true) {
                    log::warn("proxy.poll_failed", &[("reason", &format!("{e:#}"))]);
                }
                return POLL_INTERVAL;
            }
        };
        self.is_unreachable = false;
        let decision = self.selector.on_poll(&snapshot, self.started_at.elapsed());
        log_routing_failure(self.apply_decision(&decision, &snapshot));
        for member in self.config.members.iter().filter(|member| decision.checks.contains(&member.server_id)) {
            self.start_check(member);
        }
        if let Admission::Open(writer) | Admission::Delayed(writer) = decision.admission {
            self.record_writer(writer, &snapshot);
        }
        self.close_misrouted_sessions(snapshot.servers_with_misrouted_sessions());
        self.log_saturation_changes();
        let is_switching = decision.elected.is_some() || matches!(decision.admission, Admission::Delayed(_));
        if is_switching || snapshot.waiting_clients > 0 { FAST_POLL_INTERVAL } else { POLL_INTERVAL }
    }

    fn apply_decision(&self, decision: &RoutingDecision, snapshot: &HaproxySnapshot) -> Result<()> {
        let commands = snapshot.commands_for(decision.admission, &self.config.writer_map_path());
        haproxy::apply_commands(self.config, &commands)?;
        // Another proxy may have finished its election in the meantime.
        if let Some(writer) = decision.elected
            && haproxy::fetch_snapshot(self.config)?.writer_id == snapshot.writer_id
        {
            haproxy::apply_commands(self.config, &[format!("set table mariadb key 1 data.server_id {writer}")])?;
        }
        Ok(())
    }

    fn start_check(&mut self, member: &BackendMember) {
        let (config, events, checked) = (self.config.clone(), self.events.clone(), member.clone());
        let spawned = std::thread::Builder::new().name("catch-up".into()).spawn(move || {
            let result = check_caught_up(&config, &checked);
            let _ = events.send(ProxyEvent::CheckFinished(checked, result));
        });
        if let Err(e) = spawned {
            self.on_check_finished(member, Err(e.into()));
        }
    }

    fn on_check_finished(&mut self, member: &BackendMember, result: Result<CatchUpOutcome>) {
        let passed = matches!(result, Ok(CatchUpOutcome::CaughtUp));
        self.selector.on_check_finished(member.server_id, passed, self.started_at.elapsed());
        match result {
            Ok(CatchUpOutcome::CaughtUp) => _ = self.failing_checks.remove(&member.server_id),
            Ok(CatchUpOutcome::ServerStopped) => {
                let command = format!("set server members/{} health down", member.server_name);
                log_routing_failure(haproxy::apply_commands(self.config, &[command]));
            }
            Err(e) if self.failing_checks.insert(member.server_id) => {
                log::warn("proxy.catch_up_pending", &[("server", &member.name), ("reason", &e.root_cause())]);
            }
            Err(_) => {}
        }
    }

    /// Logs and persists a change of the writer.
    fn record_writer(&mut self, writer: u32, snapshot: &HaproxySnapshot) {
        const SAVE_RETRY_INTERVAL: Duration = Duration::from_secs(10);
        if self.admitted_writer != Some(writer) {
            let from = self.admitted_writer.map_or("none", |w| self.config.member_name(w));
            let (level, reason) = snapshot.explain_writer_change(self.admitted_writer);
            log::event(
                level,
                "proxy.writer",
                &[("from", &from), ("to", &self.config.member_name(writer)), ("reason", &reason)],
            );
            (self.admitted_writer, self.save_due_at) = (Some(writer), Some(Instant::now()));
            self.failing_checks.clear();
        }
        // While clients are delayed, a slow fsync would make the next poll too late.
        if snapshot.mapped_writer_id == writer
            && self.save_due_at.take_if(|at| *at <= Instant::now()).is_some()
            && let Err(e) = save_writer_id(self.config, Some(writer))
        {
            log::error("proxy.writer_save_failed", &[("reason", &format!("{e:#}"))]);
            self.save_due_at = Some(Instant::now() + SAVE_RETRY_INTERVAL);
        }
    }

    /// Logs when a frontend reaches or leaves its connection limit. HAProxy does not log this, and clients just hang.
    fn log_saturation_changes(&mut self) {
        const SATURATION_CHECK_INTERVAL: Duration = Duration::from_secs(1);
        if self.saturation_checked_at.elapsed() < SATURATION_CHECK_INTERVAL {
            return;
        }
        self.saturation_checked_at = Instant::now();
        // The next poll logs a failure of the admin socket.
        let Ok(saturated) = haproxy::fetch_saturated_frontends(self.config) else { return };
        for frontend in saturated.iter().filter(|frontend| !self.saturated_frontends.contains(frontend)) {
            log::warn("proxy.full", &[("frontend", frontend), ("reason", &"max_connections reached")]);
        }
        for frontend in self.saturated_frontends.iter().filter(|frontend| !saturated.contains(frontend)) {
            log::info("proxy.full_cleared", &[("frontend", frontend)]);
        }
        self.saturated_frontends = saturated;
    }

    /// Closes the sessions on servers that have been misrouted for `MISROUTED_GRACE`.
    fn close_misrouted_sessions(&mut self, misrouted: Vec<String>) {
        self.misrouted_since.retain(|server, _| misrouted.contains(server));
        for server in &misrouted {
            if self.misrouted_since.entry(server.clone()).or_insert_with(Instant::now).elapsed() < MISROUTED_GRACE {
                continue;
            }
            self.misrouted_since.remove(server);
            log::warn("proxy.sessions_closed", &[("server", server), ("reason", &"another member is the writer")]);
            if let Err(e) = haproxy::send_command(self.config, &format!("shutdown sessions server {server}")) {
                log::error("proxy.sessions_close_failed", &[("server", server), ("reason", &format!("{e:#}"))]);
            }
        }
    }
}

/// Logs a failed change of HAProxy's routing. The next poll repeats the change.
fn log_routing_failure(result: Result<()>) {
    if let Err(e) = result {
        log::error("proxy.writer_change_failed", &[("reason", &format!("{e:#}"))]);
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
