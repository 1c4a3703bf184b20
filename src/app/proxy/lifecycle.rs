//! Drain, reload, the wait after a start, and whether it serves: what BOSH and people ask of a proxy that runs.

use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::OpenOptionsExt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use host::log;
use nix::fcntl::{Flock, FlockArg};
use nix::sys::signal::Signal;

use super::config::ProxyConfig;
use super::haproxy;
use super::output::ProxyMessage;
use super::supervisor::{load_writer, save_writer, stop_haproxy, wait_for_exit};

/// What HAProxy may take beyond `hard-stop-after`, which is `drain.timeout`.
const HARD_STOP_MARGIN: Duration = Duration::from_secs(5);
/// How long a proxy that was started may take until it answers.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(20);

/// Leaves: first the load balancer's port is closed, then the clients', and who is connected may go on for a while.
/// Nothing is refused: a proxy holds no data.
pub fn drain(config: &ProxyConfig) -> Result<String> {
    let Some(master) = haproxy::find_master_process(config) else {
        return Ok(ProxyMessage::NotRunning.to_string());
    };
    let started_at = Instant::now();
    let _no_reload = block_reloads(config).inspect_err(|e| write_drain_log(config, ProxyMessage::ReloadLockFailed(e)));
    // Where it does not answer, clients are not asked to wait.
    match haproxy::send_command(config, "disable frontend health") {
        Ok(_) => std::thread::sleep(config.timeouts.drain_delay),
        Err(e) => write_drain_log(config, ProxyMessage::HealthPortCloseFailed(&e)),
    }
    write_drain_log(config, ProxyMessage::ListenersClosed);
    master.send_signal(Signal::SIGUSR1)?;
    if !wait_for_exit(master, config.timeouts.drain + HARD_STOP_MARGIN) {
        write_drain_log(config, ProxyMessage::StoppedAfterTimeout);
        stop_haproxy(master)?;
    }
    Ok(ProxyMessage::DrainCompleted(started_at.elapsed().as_secs()).to_string())
}

/// A new worker would open the ports again, and its clients would be cut. A reload that is under way ends first.
fn block_reloads(config: &ProxyConfig) -> Result<Flock<File>> {
    let started_at = Instant::now();
    loop {
        match try_lock_run_dir(config, FlockArg::LockExclusiveNonblock)? {
            Some(guard) => return Ok(guard),
            None => ensure!(
                started_at.elapsed() < STARTUP_TIMEOUT + HARD_STOP_MARGIN,
                "{}",
                ProxyMessage::ReloadLockTimedOut
            ),
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Reloads share it, and a drain has it alone. It is on the folder, which needs no room on the disk.
fn try_lock_run_dir(config: &ProxyConfig, mode: FlockArg) -> Result<Option<Flock<File>>> {
    let dir = File::open(&config.run_dir).with_context(|| format!("open {}", config.run_dir.display()))?;
    Ok(Flock::lock(dir, mode).ok())
}

/// Has HAProxy read its configuration anew. Clients stay connected, for `drain.timeout` at most.
pub fn reload(config: &ProxyConfig) -> Result<String> {
    let _no_drain = try_lock_run_dir(config, FlockArg::LockSharedNonblock)?
        .with_context(|| ProxyMessage::ReloadSkippedWhileDraining.to_string())?;
    let master = haproxy::find_master_process(config).context("HAProxy does not run; start it with monit")?;
    haproxy::validate_config(config)?;
    // The worker to come reads the file, until the one to go has told it.
    let writer = haproxy::fetch_snapshot(config).map_or_else(|_| load_writer(config), |snapshot| snapshot.writer_id);
    save_writer(config, writer)?;
    let before = worker_pid(config);
    master.send_signal(Signal::SIGUSR2)?;
    let started_at = Instant::now();
    while started_at.elapsed() < STARTUP_TIMEOUT {
        if worker_pid(config).is_some_and(|current| Some(current) != before) {
            return Ok(ProxyMessage::Reloaded.to_string());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    bail!("HAProxy has no new worker after {} s; the old one serves on; see haproxy.err.log", STARTUP_TIMEOUT.as_secs())
}

/// The process number of the worker that answers.
fn worker_pid(config: &ProxyConfig) -> Option<u32> {
    let response = haproxy::send_command(config, "show info").ok()?;
    response.lines().find_map(|line| line.strip_prefix("Pid: ")?.trim().parse().ok())
}

/// Waits until the health page answers, whatever it says: without members there is nobody to serve clients, and
/// BOSH must be able to go on and start them. Then gives a load balancer the time to see it.
pub fn wait_for_startup(config: &ProxyConfig) -> Result<String> {
    let started_at = Instant::now();
    let body = loop {
        if let Some(body) = fetch_health_page(config.health_port) {
            break body;
        }
        if started_at.elapsed() > STARTUP_TIMEOUT {
            bail!(
                "the proxy on {} does not answer on port {} after {} s; see galera-proxy.log and haproxy.err.log",
                config.instance,
                config.health_port,
                STARTUP_TIMEOUT.as_secs()
            );
        }
        std::thread::sleep(Duration::from_millis(200));
    };
    std::thread::sleep(config.timeouts.startup_delay);
    Ok(body)
}

/// Whether clients find a member here that is fit for them.
pub fn is_serving(config: &ProxyConfig) -> bool {
    /// As `haproxy.cfg` has it.
    const HEALTHY_BODY: &str = "serves";
    fetch_health_page(config.health_port).is_some_and(|body| body.trim() == HEALTHY_BODY)
}

fn fetch_health_page(port: u16) -> Option<String> {
    let address = std::net::SocketAddr::from((std::net::Ipv4Addr::LOCALHOST, port));
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(2)).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(2))).ok()?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    response.rsplit("\r\n\r\n").next().map(str::to_owned)
}

/// One line in drain.log, and on stderr, which BOSH's agent keeps in its own log only.
pub fn write_drain_log(config: &ProxyConfig, message: impl Display) {
    let line = format!("{} {} {message}\n", log::now_rfc3339(), config.instance);
    eprint!("{line}");
    let path = config.log_dir.join("drain.log");
    let opened = OpenOptions::new().create(true).append(true).mode(0o640).open(&path);
    if let Err(e) = opened.and_then(|mut file| file.write_all(line.as_bytes())) {
        eprintln!("write {}: {e}", path.display());
    }
}
