//! The `mariadbd` that a supervisor owns: its own child, or one that it adopted.

use std::process::Child;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use host::mariadbd::to_failure_exit_code;
use host::processes::ProcessHandle;
use nix::sys::signal::Signal;

use super::SupervisorEvent;

/// How a `mariadbd` ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ChildExit {
    /// The exit code to pass on; 1 where the status is not ours to read.
    pub(super) code: u8,
    /// The same in words.
    pub(super) description: String,
}

impl ChildExit {
    /// Whether it was by SIGKILL.
    pub(super) fn was_killed(&self) -> bool {
        self.code == 128 + Signal::SIGKILL as u8
    }
}

/// A running `mariadbd`.
#[derive(Debug, Clone)]
pub(super) struct ChildHandle {
    process: ProcessHandle,
    supervised_since: Instant,
}

impl ChildHandle {
    /// Watches a child of ours; its end comes as an event, exactly once.
    pub(super) fn from_child(mut child: Child, events: Sender<SupervisorEvent>) -> Result<ChildHandle> {
        let pid = i32::try_from(child.id()).context("process number")?;
        // A child that ended already is a zombie, and has no handle; waiting for it tells how it ended.
        let process = ProcessHandle::from_pid(pid);
        std::thread::Builder::new().name("child".into()).spawn(move || {
            let exit = match child.wait() {
                Ok(status) => ChildExit { code: to_failure_exit_code(status), description: status.to_string() },
                Err(e) => ChildExit { code: 1, description: format!("unknown status: {e}") },
            };
            let _ = events.send(SupervisorEvent::ServerExited(exit));
        })?;
        let process = process.with_context(|| format!("mariadbd (process {pid}) ended at once"))?;
        Ok(ChildHandle { process, supervised_since: Instant::now() })
    }

    /// Watches a process that is not our child.
    pub(super) fn from_adopted_process(process: ProcessHandle, events: Sender<SupervisorEvent>) -> Result<ChildHandle> {
        std::thread::Builder::new().name("adopted".into()).spawn(move || {
            while process.is_alive() {
                std::thread::sleep(Duration::from_millis(100));
            }
            let _ = events.send(SupervisorEvent::ServerExited(ChildExit {
                code: 1,
                description: "it was adopted, so its status is not known".into(),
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
