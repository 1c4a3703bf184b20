//! The main loop of `galera-proxy`: starts or adopts HAProxy, and keeps its routing in line with the members' reports.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use host::log;
use host::mariadbd::wait_for_exit;
use host::net::cert_reload::CertificateWatcher;
use host::processes::ProcessHandle;
use host::program::{signals, watchdog};
use nix::sys::signal::Signal;
use protocol::exit_codes::ProgramExit;
use protocol::types::writer::WriterStatus;

use super::agent_watch::watch_agent;
use super::config::ProxyConfig;
use super::haproxy::ADMIN_SOCKET_TIMEOUT;
use super::haproxy_state::CONFIRM_ROUTING;
use super::routing::{AgentReport, MemberLink, ReportedTerm, WriterRoute, choose_route, should_hold_clients};
use super::{haproxy, lifecycle};

/// Maximum interval between polls of HAProxy. A reloaded HAProxy holds its clients until the next poll.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Interval of [`CONFIRM_ROUTING`]. `haproxy.cfg` trusts that for 200 ms, which is less than any handover takes.
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(85);
/// Time that HAProxy gets to exit after each signal. Short, because SIGTERM does not wait for clients.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after which the main loop counts as hung.
const HANG_TIMEOUT: Duration = Duration::from_secs(12);
// A round makes four requests to HAProxy, or sends it two signals.
protocol::assert_shorter!(
    ADMIN_SOCKET_TIMEOUT + ADMIN_SOCKET_TIMEOUT + ADMIN_SOCKET_TIMEOUT + ADMIN_SOCKET_TIMEOUT < HANG_TIMEOUT
);
protocol::assert_shorter!(POLL_INTERVAL + STOP_TIMEOUT + STOP_TIMEOUT < HANG_TIMEOUT);
/// Number of successive polls that must time out before HAProxy counts as hung, which takes about 25 seconds. Polls are
/// counted instead of time, so a pause of the VM does not count.
const MAX_UNANSWERED_POLLS: u32 = 6;

enum ProxyEvent {
    Terminate,
    /// A report from the member at this position in the configuration.
    Report(usize, AgentReport),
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
    let master = match haproxy::find_master_process(config) {
        Some(master) => {
            log::info("proxy.adopted", &[("pid", &master.pid)]);
            master
        }
        None => haproxy::start_master(config)?,
    };
    let mut monitor = HaproxyMonitor::start(config, &events)?;
    loop {
        watchdog::heartbeat("routing", HANG_TIMEOUT);
        let first = inbox.recv_timeout(CONFIRMATION_INTERVAL).ok();
        if first.is_none() && monitor.polled_at.elapsed() < POLL_INTERVAL {
            monitor.confirm_routing();
            continue;
        }
        for event in first.into_iter().chain(inbox.try_iter()) {
            match event {
                ProxyEvent::Terminate => return stop_haproxy(master),
                ProxyEvent::Report(position, report) => {
                    if let Some(member) = monitor.members.get_mut(position) {
                        if let AgentReport::Status(WriterStatus { term: Some(term), .. }) = report {
                            ReportedTerm::record(&mut monitor.terms, position, term, Instant::now());
                        }
                        member.report = report;
                    }
                }
            }
        }
        if !master.is_alive() {
            log::error("proxy.haproxy_exited", &[("pid", &master.pid), ("log", &"haproxy.err.log")]);
            return Ok(ProgramExit::Failed);
        }
        // The kernel keeps the connections of a hung HAProxy alive, so its clients' locks would block the clients of
        // every proxy. A drain has its own timeout.
        if monitor.unanswered_polls >= MAX_UNANSWERED_POLLS && !lifecycle::is_draining(config) {
            kill_haproxy(master)?;
            log::error("proxy.haproxy_hung", &[("pid", &master.pid)]);
            return Ok(ProgramExit::Failed);
        }
        monitor.poll();
    }
}

/// Stops HAProxy with SIGTERM, escalating to SIGKILL after `STOP_TIMEOUT`.
pub fn stop_haproxy(master: ProcessHandle) -> Result<ProgramExit> {
    log::info("proxy.stopping", &[("pid", &master.pid)]);
    master.send_signal(Signal::SIGTERM)?;
    if wait_for_exit(master, STOP_TIMEOUT).is_err() {
        log::warn("proxy.killed", &[("pid", &master.pid), ("after_seconds", &STOP_TIMEOUT.as_secs())]);
        kill_haproxy(master)?;
    }
    Ok(ProgramExit::Done)
}

/// Kills the master and its workers. A hung worker would not notice that the master has exited.
fn kill_haproxy(master: ProcessHandle) -> Result<()> {
    let mut processes = master.children();
    processes.push(master);
    processes.iter().try_for_each(|process| process.send_signal(Signal::SIGKILL))?;
    processes.into_iter().try_for_each(|process| wait_for_exit(process, STOP_TIMEOUT)).context("could not kill HAProxy")
}

struct WatchedMember {
    report: AgentReport,
    reaches_sql: Arc<AtomicBool>,
}

/// State that `galera-proxy` keeps between polls of HAProxy.
struct HaproxyMonitor<'a> {
    config: &'a ProxyConfig,
    /// In the order of the configuration.
    members: Vec<WatchedMember>,
    /// In the same order.
    terms: Vec<Option<ReportedTerm>>,
    /// The member that clients were last sent to, and when.
    last_served: (Option<&'a str>, Instant),
    /// The member that the last poll sent new clients to. A reload of HAProxy resets its weight.
    writer: Option<&'a str>,
    accepts_clients: bool,
    saturated_frontends: Vec<String>,
    saturation_checked_at: Instant,
    polled_at: Instant,
    has_failed: bool,
    unanswered_polls: u32,
}

impl<'a> HaproxyMonitor<'a> {
    fn start(config: &'a ProxyConfig, events: &Sender<ProxyEvent>) -> Result<HaproxyMonitor<'a>> {
        let mut members = Vec::new();
        for (position, member) in config.members.iter().enumerate() {
            let (reaches_sql, events) = (Arc::new(AtomicBool::new(true)), events.clone());
            let on_report = move |report| events.send(ProxyEvent::Report(position, report)).is_ok();
            watch_agent(config, member, Arc::clone(&reaches_sql), on_report)?;
            members.push(WatchedMember { report: AgentReport::Pending, reaches_sql });
        }
        Ok(HaproxyMonitor {
            config,
            terms: vec![None; members.len()],
            members,
            last_served: (None, Instant::now()),
            writer: None,
            accepts_clients: true,
            saturated_frontends: Vec::new(),
            saturation_checked_at: Instant::now(),
            polled_at: Instant::now(),
            has_failed: false,
            unanswered_polls: 0,
        })
    }

    fn poll(&mut self) {
        let result = self.update_routing();
        self.record_result(&result);
        let is_unanswered = result.as_ref().is_err_and(haproxy::is_timeout);
        self.unanswered_polls = if is_unanswered { self.unanswered_polls.saturating_add(1) } else { 0 };
        self.polled_at = Instant::now();
        self.confirm_routing();
        self.log_saturation_changes();
    }

    fn record_result(&mut self, result: &Result<()>) {
        // The admin socket is briefly unavailable during a start or reload. The next poll repeats any change.
        if let (Err(e), false) = (result, self.has_failed) {
            log::warn("proxy.poll_failed", &[("reason", &format!("{e:#}"))]);
        }
        self.has_failed = result.is_err();
    }

    /// Lets HAProxy accept new clients, if its weights are current. Those of an adopted HAProxy can be old.
    fn confirm_routing(&mut self) {
        if !self.has_failed && self.members.iter().any(|member| member.report != AgentReport::Pending) {
            let result = haproxy::apply_commands(self.config, &[CONFIRM_ROUTING.into()]);
            self.record_result(&result);
        }
    }

    fn update_routing(&mut self) -> Result<()> {
        let (config, snapshot) = (self.config, haproxy::fetch_snapshot(self.config)?);
        let mut links = Vec::new();
        for ((member, watched), term) in config.members.iter().zip(&self.members).zip(&self.terms) {
            let is_sql_port_open = snapshot.is_sql_port_open(member);
            watched.reaches_sql.store(is_sql_port_open, Ordering::Relaxed);
            links.push(MemberLink {
                name: &member.name,
                report: &watched.report,
                recent_term: term.and_then(|term| term.recent(Instant::now())),
                is_term_superseded: term.is_some_and(ReportedTerm::is_superseded),
                is_sql_port_open,
            });
        }
        let current = config.members.iter().find(|member| snapshot.is_served_by(member));
        let route = choose_route(&links, current.map(|member| member.name.as_str()).or(self.writer));
        let writer =
            config.members.iter().map(|member| member.name.as_str()).find(|name| route == WriterRoute::Serve(name));
        // Once the writer has been unreachable, it may have restarted as a standby, and only an agent can tell.
        self.writer = writer;
        let accepts_clients = writer.is_some() || should_hold_clients(&links, self.last_served.1.elapsed());
        haproxy::apply_commands(config, &snapshot.commands_for(&config.members, route, accepts_clients))?;
        if let Some(name) = writer {
            let (previous, _) = std::mem::replace(&mut self.last_served, (writer, Instant::now()));
            if previous != writer || !self.accepts_clients {
                log::info("proxy.writer", &[("from", &previous.unwrap_or("none")), ("to", &name)]);
            }
        } else if self.accepts_clients && !accepts_clients {
            log::error("proxy.no_writer", &[]);
        }
        self.accepts_clients = accepts_clients;
        Ok(())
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
}
