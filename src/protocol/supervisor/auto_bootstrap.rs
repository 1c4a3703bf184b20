//! Automatic bootstrap. If there is no primary component and the proof names this member, the supervisor runs the same
//! coordinator as the bootstrap errand: one attempt at a time, with a growing delay while they fail in the same way.

use std::time::Instant;

use serde_json::json;

use super::Supervisor;
use super::backoff::bootstrap_retry_backoff;
use super::command::SupervisorCommand;
use super::event::AutoBootstrapResult;
use crate::exit_codes::ProgramExit;
use crate::log_event::LogEvent;
use crate::rules::bootstrap::BootstrapProof;
use crate::types::cluster_topology::Member;

/// Tracks the automatic bootstrap attempts that this member has coordinated during the current outage.
#[derive(Debug, Clone, Default)]
pub(super) struct AutoBootstrapAttempts {
    in_progress: bool,
    last_failure: Option<FailedBootstrapAttempt>,
}

#[derive(Debug, Clone)]
struct FailedBootstrapAttempt {
    reason: String,
    /// Number of consecutive repeats of this failure; 0 for its first occurrence.
    repeat_count: u32,
    retry_at: Instant,
}

impl AutoBootstrapAttempts {
    /// Marks an attempt as started and returns `true`, unless one is running or the retry delay has not passed.
    pub(super) fn try_start(&mut self, now: Instant) -> bool {
        let can_start = !self.in_progress && self.last_failure.as_ref().is_none_or(|failed| now >= failed.retry_at);
        self.in_progress |= can_start;
        can_start
    }

    /// Records the end of an attempt; `failure` is `None` on success. Returns whether to log the result, which is
    /// `false` for a repeat of the previous failure.
    pub(super) fn record_result(&mut self, failure: Option<&str>, vetoed: bool, now: Instant) -> bool {
        let same = self.last_failure.take().filter(|previous| Some(previous.reason.as_str()) == failure);
        let repeat_count = same.map_or(0, |previous| previous.repeat_count.saturating_add(1));
        let last_failure = failure.map(|reason| FailedBootstrapAttempt {
            reason: reason.into(),
            repeat_count,
            retry_at: now + bootstrap_retry_backoff(repeat_count, vetoed),
        });
        *self = AutoBootstrapAttempts { in_progress: false, last_failure };
        repeat_count == 0
    }

    /// Forgets the last failure. Called when the member is Synced, which ends the outage.
    pub(super) fn clear_failure(&mut self) {
        self.last_failure = None;
    }
}

impl Supervisor {
    /// Starts a coordinator that fences the reachable members, polls them again, and bootstraps this member if the
    /// proof still holds.
    pub(super) fn start_auto_bootstrap(&mut self, proof: &BootstrapProof, reachable: &[String]) {
        if !self.auto_bootstrap_attempts.try_start(self.now) {
            return;
        }
        let event = LogEvent::info("auto_bootstrap.started", &[("proof", proof)]);
        self.log(event.with_journal(json!({ "proof": proof.to_string() })));
        // Keep the configuration order: every coordinator must fence the members in the same order.
        let is_reachable = |m: &&Member| m.name == self.settings.local_member.name || reachable.contains(&m.name);
        let members = self.settings.cluster.members.iter().filter(is_reachable).cloned().collect();
        self.commands.push(SupervisorCommand::RunCoordinator { members });
    }

    pub(super) fn on_auto_bootstrap_finished(&mut self, result: &AutoBootstrapResult) {
        let AutoBootstrapResult { exit, message, vetoed } = result;
        let failure = (*exit != ProgramExit::Done).then_some(message.as_str());
        if !self.auto_bootstrap_attempts.record_result(failure, *vetoed, self.now) {
            return;
        }
        self.log(match failure {
            None => LogEvent::info("auto_bootstrap.succeeded", &[("result", message)]),
            Some(_) => LogEvent::warn("auto_bootstrap.failed", &[("reason", message)]),
        });
        if *exit == ProgramExit::Failed {
            self.commands.push(SupervisorCommand::RunFailureHooks { reason: message.clone() });
        }
        let details = json!({ "exit_code": exit.code(), "message": message });
        self.log(LogEvent::journal_only("auto_bootstrap.finished", details));
    }
}
