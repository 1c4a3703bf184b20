//! Commands that BOSH and operators run against a running proxy: drain, reload, wait for startup, and health check.

use std::fmt::Display;
use std::fs::{File, TryLockError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use host::agent_api::client::{block_on, http_client_builder};
use host::log;
use host::mariadbd::wait_for_exit;
use nix::sys::signal::Signal;

use super::config::ProxyConfig;
use super::supervisor::stop_haproxy;
use super::{clients, haproxy};

/// Body of the proxy's health page while it accepts clients of the writer port.
const HEALTHY_BODY: &str = "ok";
/// Timeout for a started or reloaded HAProxy to answer.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(20);

/// Drains the proxy: closes the load balancer's health port, then the client ports, then each connection when it is idle,
/// and the rest after `drain.timeout`. Never refuses, because a proxy holds no data. Returns a message for `drain.log`.
pub fn drain(config: &ProxyConfig) -> Result<String> {
    let Some(master) = haproxy::find_master_process(config) else {
        return Ok("HAProxy is not running".into());
    };
    let started_at = Instant::now();
    let _no_reload = block_reloads(config).inspect_err(|e| {
        write_drain_log(config, format!("could not block reloads, which may reopen the ports: {e:#}"))
    });
    // If HAProxy does not answer, skip the delay for the load balancer.
    match haproxy::send_command(config, "disable frontend health") {
        Ok(_) => std::thread::sleep(config.timeouts.drain_delay),
        Err(e) => write_drain_log(config, format!("the health port could not be closed: {e:#}")),
    }
    write_drain_log(config, "refusing new clients; existing connections stay open until they are idle");
    let deadline = Instant::now() + config.timeouts.drain;
    // A soft stop would also close the admin socket and the relays. HAProxy skips a frontend that it does not have.
    let closed =
        haproxy::send_command(config, "disable frontend mariadb; disable frontend inactive; disable frontend readers")
            .and_then(|_| clients::close_when_idle(config, deadline));
    if let Err(e) = closed {
        write_drain_log(config, format!("idle connections could not be closed: {e:#}"));
    }
    // The worker from before a reload may have connections too.
    master.send_signal(Signal::SIGUSR1)?;
    if wait_for_exit(master, deadline.saturating_duration_since(Instant::now())).is_err() {
        write_drain_log(config, "closing the remaining connections");
        stop_haproxy(master)?;
    }
    Ok(format!("HAProxy exited after {} s", started_at.elapsed().as_secs()))
}

pub fn is_draining(config: &ProxyConfig) -> bool {
    matches!(try_lock_run_dir(config, File::try_lock_shared), Ok(None))
}

/// Waits for any running reload, and blocks further ones until the guard is dropped. A reload during a drain would
/// start a worker that reopens the ports, and its clients would then be disconnected.
fn block_reloads(config: &ProxyConfig) -> Result<File> {
    let started_at = Instant::now();
    loop {
        match try_lock_run_dir(config, File::try_lock)? {
            Some(guard) => return Ok(guard),
            None => ensure!(
                started_at.elapsed() < STARTUP_TIMEOUT + Duration::from_secs(5),
                "timed out waiting for a reload or another drain to finish"
            ),
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Tries to take the lock that reloads hold shared and a drain holds exclusively; `None` if it is taken. Locking the
/// directory itself works even on a full disk.
fn try_lock_run_dir(config: &ProxyConfig, try_lock: fn(&File) -> Result<(), TryLockError>) -> Result<Option<File>> {
    let dir = File::open(&config.run_dir).with_context(|| format!("could not open {}", config.run_dir.display()))?;
    Ok(try_lock(&dir).ok().map(|()| dir))
}

/// Reloads HAProxy's configuration. Existing connections stay open for at most `drain.timeout`.
pub fn reload(config: &ProxyConfig) -> Result<String> {
    let _no_drain = try_lock_run_dir(config, File::try_lock_shared)?
        .context("not reloading, because this proxy is draining. Its next start loads the new configuration")?;
    let master = haproxy::find_master_process(config).context("HAProxy is not running; start it with monit")?;
    haproxy::validate_config(config)?;
    let before = worker_pid(config);
    master.send_signal(Signal::SIGUSR2)?;
    let started_at = Instant::now();
    while started_at.elapsed() < STARTUP_TIMEOUT {
        if worker_pid(config).is_some_and(|current| Some(current) != before) {
            return Ok("reloaded".into());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    bail!(
        "HAProxy has no new worker after {} s; the old one keeps serving; see haproxy.err.log",
        STARTUP_TIMEOUT.as_secs()
    )
}

/// Returns the PID of the HAProxy worker that answers on the admin socket.
fn worker_pid(config: &ProxyConfig) -> Option<u32> {
    let response = haproxy::send_command(config, "show info").ok()?;
    response.lines().find_map(|line| line.strip_prefix("Pid: ")?.trim().parse().ok())
}

/// Waits until the health page answers, then sleeps for `startup_delay` so that a load balancer can notice the proxy.
/// Returns the page's body.
///
/// An unhealthy answer counts too: the members may not be running yet, and BOSH must be able to continue and start
/// them.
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

/// Returns whether this proxy accepts clients of the writer port.
pub fn is_healthy(config: &ProxyConfig) -> bool {
    fetch_health_page(config.health_port).is_some_and(|body| body.trim() == HEALTHY_BODY)
}

fn fetch_health_page(port: u16) -> Option<String> {
    let client = http_client_builder().timeout(Duration::from_secs(2)).build().ok()?;
    block_on(async { client.get(format!("http://127.0.0.1:{port}/")).send().await?.text().await }).ok()?.ok()
}

pub fn write_drain_log(config: &ProxyConfig, message: impl Display) {
    log::write_drain_log(&config.log_dir, &config.instance, message);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rendered_job_has_the_health_page_that_is_fetched() {
        let config: ProxyConfig = host::config::parse(include_str!("../../spec/golden/galera-proxy.json")).unwrap();
        let default = include_str!("../../spec/golden/haproxy.cfg");
        assert!(
            default.lines().any(|line| line.contains("bind ") && line.contains(&format!(":{}", config.health_port)))
        );
        for haproxy_config in [default, include_str!("../../spec/golden/haproxy-everything.cfg")] {
            assert!(haproxy_config.contains(&format!("status 200 content-type text/plain string \"{HEALTHY_BODY}\"")));
        }
    }
}
