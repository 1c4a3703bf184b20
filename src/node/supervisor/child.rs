//! Handle to the supervised `mariadbd` process, which is either the supervisor's child or an adopted process.

use std::process::Child;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use host::mariadbd::to_failure_exit_code;
use host::processes::ProcessHandle;
use nix::sys::signal::Signal;

use super::SupervisorEvent;

/// Exit status of a `mariadbd` process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ChildExit {
    /// Exit code for the supervisor to pass on to monit; 1 if the real status is unavailable.
    pub(super) code: u8,
    /// Whether the process is known to have exited with status 0.
    pub(super) succeeded: bool,
    /// Human-readable exit status, for the log.
    pub(super) description: String,
}

impl ChildExit {
    pub(super) fn was_killed(&self) -> bool {
        self.code == 128 + Signal::SIGKILL as u8
    }
}

#[derive(Debug, Clone)]
pub(super) struct ChildHandle {
    process: ProcessHandle,
    supervised_since: Instant,
}

impl ChildHandle {
    /// Watches a child process, and sends exactly one `ServerExited` event when it exits.
    pub(super) fn from_child(mut child: Child, events: Sender<SupervisorEvent>) -> Result<ChildHandle> {
        let pid = i32::try_from(child.id()).context("could not convert process ID")?;
        // A child that has already exited is a zombie and has no handle, but `wait` still returns its status.
        let process = ProcessHandle::from_pid(pid);
        std::thread::Builder::new().name("child".into()).spawn(move || {
            let exit = match child.wait() {
                Ok(status) => ChildExit {
                    code: to_failure_exit_code(status),
                    succeeded: status.success(),
                    description: status.to_string(),
                },
                Err(e) => ChildExit { code: 1, succeeded: false, description: format!("unknown status: {e}") },
            };
            let _ = events.send(SupervisorEvent::ServerExited(exit));
        })?;
        let process = process.with_context(|| format!("mariadbd (process {pid}) exited immediately"))?;
        Ok(ChildHandle { process, supervised_since: Instant::now() })
    }

    /// Watches a `mariadbd` that is not the supervisor's child by polling it, and sends `ServerExited` when it is gone.
    pub(super) fn from_adopted_process(process: ProcessHandle, events: Sender<SupervisorEvent>) -> Result<ChildHandle> {
        std::thread::Builder::new().name("adopted".into()).spawn(move || {
            while process.is_alive() {
                std::thread::sleep(Duration::from_millis(100));
            }
            let _ = events.send(SupervisorEvent::ServerExited(ChildExit {
                code: 1,
                succeeded: false,
                description: "exit status unknown (adopted process)".into(),
            }));
        })?;
        Ok(ChildHandle { process, supervised_since: Instant::now() })
    }

    pub(super) fn pid(&self) -> i32 {
        self.process.pid
    }

    pub(super) fn process(&self) -> ProcessHandle {
        self.process
    }

    pub(super) fn age(&self) -> Duration {
        self.supervised_since.elapsed()
    }
}
