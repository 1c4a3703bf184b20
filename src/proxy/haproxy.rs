//! Starts HAProxy and talks to its admin socket.
//!
//! HAProxy runs in master-worker mode: the master keeps its PID across reloads, and the workers exit with it unless
//! they hang.

use std::io::{ErrorKind, Read, Write};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use host::files::open_log_file;
use host::net::unix_connect::connect_with_timeout;
use host::processes::child_command::external_command;
use host::processes::{ProcessHandle, find_top_level_process};

use super::config::ProxyConfig;
use super::haproxy_state::{HaproxySnapshot, parse_haproxy_state, parse_saturated_frontends};

pub const ADMIN_SOCKET_TIMEOUT: Duration = Duration::from_secs(2);

/// Finds the HAProxy master process that uses this configuration file, even if another process started it.
pub fn find_master_process(config: &ProxyConfig) -> Option<ProcessHandle> {
    find_top_level_process("haproxy", &config.haproxy_config)
}

/// Validates the configuration with `haproxy -c`. The error contains HAProxy's first alert.
pub fn validate_config(config: &ProxyConfig) -> Result<()> {
    let output = external_command(&config.program)
        .args(["-c", "-f"])
        .arg(&config.haproxy_config)
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("could not run {}", config.program.display()))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let reason = stderr.lines().find(|l| l.contains("[ALERT]")).unwrap_or("no alert in its output");
    bail!("HAProxy rejected {}: {reason}", config.haproxy_config.display())
}

/// Starts the HAProxy master. Server and client events go to `haproxy.log`; `haproxy.err.log` gets those too, along
/// with HAProxy's own warnings and errors.
pub fn start_master(config: &ProxyConfig) -> Result<ProcessHandle> {
    let child = external_command(&config.program)
        .args(["-W", "-db", "-f"])
        .arg(&config.haproxy_config)
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(open_log_file(&config.log_dir.join("haproxy.log"))?)
        .stderr(open_log_file(&config.log_dir.join("haproxy.err.log"))?)
        .spawn()
        .with_context(|| format!("could not start {}", config.program.display()))?;
    i32::try_from(child.id())
        .ok()
        .and_then(ProcessHandle::from_pid)
        .context("HAProxy exited immediately; see haproxy.err.log")
}

/// Sends a command to the current worker's admin socket and returns the response.
pub fn send_command(config: &ProxyConfig, command: &str) -> Result<String> {
    let exchange = || -> std::io::Result<String> {
        let mut stream = connect_with_timeout(&config.run_dir.join("haproxy.sock"), ADMIN_SOCKET_TIMEOUT)?;
        stream.write_all(format!("{command}\n").as_bytes())?;
        let mut response = String::new();
        // HAProxy answers one command line and then closes the connection.
        stream.read_to_string(&mut response)?;
        Ok(response)
    };
    exchange().with_context(|| format!("could not send `{command}` to HAProxy"))
}

/// Returns whether a command failed because the admin socket is open, but HAProxy did not answer in time.
pub fn is_timeout(error: &anyhow::Error) -> bool {
    error.downcast_ref::<std::io::Error>().is_some_and(|error| error.kind() == ErrorKind::WouldBlock)
}

/// Queries HAProxy for the state and session count of each server.
pub fn fetch_snapshot(config: &ProxyConfig) -> Result<HaproxySnapshot> {
    let snapshot = parse_haproxy_state(&send_command(config, "show stat -1 4 -1")?);
    ensure!(!snapshot.servers.is_empty(), "HAProxy sent no statistics");
    Ok(snapshot)
}

/// Queries HAProxy for the client frontends that have reached their connection limit.
pub fn fetch_saturated_frontends(config: &ProxyConfig) -> Result<Vec<String>> {
    Ok(parse_saturated_frontends(&send_command(config, "show stat -1 1 -1")?))
}

/// Sends commands to HAProxy's admin socket, and fails if one prints anything. They must be silent on success.
pub fn apply_commands(config: &ProxyConfig, commands: &[String]) -> Result<()> {
    commands.iter().try_for_each(|command| {
        let response = send_command(config, command)?;
        ensure!(response.trim().is_empty(), "unexpected response from HAProxy to {command}: {:?}", response.trim());
        Ok(())
    })
}
