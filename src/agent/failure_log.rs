//! Logs the failures of a step that a thread repeats.

use anyhow::Result;
use host::log;

/// Logs each failure once, until the step succeeds or fails in another way.
#[derive(Debug)]
pub(crate) struct FailureLog {
    write: fn(&str),
    last_reason: Option<String>,
}

impl FailureLog {
    pub(crate) fn of_writer() -> FailureLog {
        FailureLog { write: |reason| log::warn("writer.step_failed", &[("reason", &reason)]), last_reason: None }
    }

    pub(crate) fn of_stall() -> FailureLog {
        FailureLog { write: |reason| log::warn("stall.step_failed", &[("reason", &reason)]), last_reason: None }
    }

    pub(crate) fn of_retired_sessions() -> FailureLog {
        FailureLog { write: |reason| log::warn("sessions.kill_failed", &[("reason", &reason)]), last_reason: None }
    }

    pub(crate) fn of_access_expiry() -> FailureLog {
        FailureLog { write: |reason| log::warn("access.drop_failed", &[("reason", &reason)]), last_reason: None }
    }

    pub(crate) fn of_lost_data() -> FailureLog {
        FailureLog { write: |reason| log::warn("lost_data.check_failed", &[("reason", &reason)]), last_reason: None }
    }

    /// Returns the step's value, or logs its failure on another thread, because the log disk may hang.
    pub(crate) fn check<T>(&mut self, result: Result<T>) -> Option<T> {
        let (write, reason) = (self.write, result.as_ref().err().map(|error| format!("{error:#}")));
        if let Some(new) = reason.clone().filter(|_| reason != self.last_reason) {
            let is_logged = std::thread::Builder::new().name("report".into()).spawn(move || write(&new)).is_ok();
            self.last_reason = reason.filter(|_| is_logged);
        } else {
            self.last_reason = reason;
        }
        result.ok()
    }
}
