//! Handle to the supervised `mariadbd` process, which is either the supervisor's child or an adopted process.

use std::os::unix::process::ExitStatusExt;
use std::process::Child;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use anyhow::{Context, Result};
use galera::wsrep::WsrepStatus;
use host::config::MemberConfig;
use host::processes::ProcessHandle;
use host::sql::SqlProberWithFallbackConnection;
use host::{log, mariadbd};
use nix::sys::signal::Signal;
use protocol::supervisor::event::{ServerEvent, ServerExitStatus, SupervisorEvent};
use protocol::supervisor::transitions::StartOptions;
use protocol::types::observation::SqlProbe;
use protocol::types::server_process::ProcessId;

use super::{EventSender, error_text, spawn_thread};

const ADOPTED_EXIT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The process, SQL connection and error log of one run of `mariadbd`. Each background task gets a clone.
#[derive(Clone)]
pub(super) struct ServerHandle {
    pub(super) process: ProcessHandle,
    /// Byte offset in the error log at which this run starts.
    pub(super) log_offset: u64,
    pub(super) config: Arc<MemberConfig>,
    pub(super) sql: Arc<SqlProberWithFallbackConnection>,
    /// Counter that increases whenever the system table upgrade makes progress.
    pub(super) upgrade_progress: Arc<AtomicU64>,
    events: EventSender,
}

impl ServerHandle {
    /// Starts `mariadbd`, and reports its exit.
    pub(super) fn start(options: &StartOptions, config: &Arc<MemberConfig>, events: &EventSender) -> Result<Self> {
        let log_offset = mariadbd::error_log_size_bytes(config);
        let child = mariadbd::spawn_server(config, options)?;
        let pid = child.id();
        let process = watch_child(child, events.clone()).inspect_err(|_| mariadbd::kill_process_group(pid))?;
        Ok(Self::new(process, log_offset, config, events))
    }

    /// Watches a `mariadbd` that is not the supervisor's child by polling it, and reports its exit.
    pub(super) fn adopt(id: ProcessId, config: &Arc<MemberConfig>, events: &EventSender) -> Result<Self> {
        // Skip earlier runs in the error log: their state transfer messages do not apply to this process.
        let server = Self::new(id.into(), mariadbd::error_log_offset_of_run(config, id.pid), config, events);
        server.spawn_task(|server| {
            while server.process.is_alive() {
                std::thread::sleep(ADOPTED_EXIT_POLL_INTERVAL);
            }
            ServerEvent::Exited(unknown_exit_status("exit status unknown (adopted process)".into()))
        })?;
        Ok(server)
    }

    fn new(process: ProcessHandle, log_offset: u64, config: &Arc<MemberConfig>, events: &EventSender) -> Self {
        let (config, events) = (Arc::clone(config), events.clone());
        ServerHandle { process, log_offset, config, sql: Arc::default(), upgrade_progress: Arc::default(), events }
    }

    pub(super) fn pid(&self) -> i32 {
        self.process.pid
    }

    /// Tags an event with this server's PID.
    pub(super) fn to_event(&self, event: ServerEvent) -> SupervisorEvent {
        SupervisorEvent::Server { pid: self.pid(), event }
    }

    /// Queues an event about this server.
    pub(super) fn send_event(&self, event: ServerEvent) {
        self.events.send(self.to_event(event));
    }

    /// Runs a blocking task on a background thread, and reports the event that it returns.
    pub(super) fn spawn_task(&self, task: impl FnOnce(&ServerHandle) -> ServerEvent + Send + 'static) -> Result<()> {
        let server = self.clone();
        spawn_thread(move || server.send_event(task(&server)))
    }

    pub(super) fn read_error_log(&self) -> String {
        mariadbd::read_error_log_from(&self.config, self.log_offset)
    }

    pub(super) fn probe_sql(&self) -> (SqlProbe, Option<Box<WsrepStatus>>) {
        let (probe, wsrep) = self.sql.probe_server(&self.config.mariadb.socket, &self.config.mariadb.admin_user);
        (probe, wsrep.map(Box::new))
    }

    pub(super) fn set_provider_option(&self, option: &str) -> mysql::Result<()> {
        self.sql.set_provider_option(&self.config.mariadb.socket, &self.config.mariadb.admin_user, option)
    }

    /// Sends SIGTERM to the server.
    pub(super) fn terminate(&self) {
        self.process.send_signal(Signal::SIGTERM).unwrap_or_else(log_signal_failure);
    }

    /// Sends SIGKILL to the server and its SST scripts.
    pub(super) fn kill(&self) {
        self.process.send_signal_to_group(Signal::SIGKILL).unwrap_or_else(log_signal_failure);
    }
}

/// Waits for `child` on a background thread, and reports its exit.
fn watch_child(mut child: Child, events: EventSender) -> Result<ProcessHandle> {
    let pid = i32::try_from(child.id()).context("could not convert process ID")?;
    // A child that has already exited is a zombie and has no handle, but must still be reaped.
    let process = ProcessHandle::from_pid(pid);
    spawn_thread(move || {
        let status = match child.wait() {
            Ok(status) => ServerExitStatus {
                failure_code: mariadbd::to_failure_exit_code(status),
                succeeded: status.success(),
                was_killed: status.signal() == Some(Signal::SIGKILL as i32),
                description: status.to_string(),
            },
            Err(e) => unknown_exit_status(format!("unknown status: {e}")),
        };
        events.send(SupervisorEvent::Server { pid, event: ServerEvent::Exited(status) })
    })?;
    process.with_context(|| format!("mariadbd (process {pid}) exited immediately"))
}

fn unknown_exit_status(description: String) -> ServerExitStatus {
    ServerExitStatus { failure_code: 1, succeeded: false, was_killed: false, description }
}

fn log_signal_failure(error: anyhow::Error) {
    log::warn("signal.send_failed", &[("reason", &error_text(error))]);
}
