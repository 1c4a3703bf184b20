//! Automatic bootstrap. If there is no primary component and the proof names this member, the supervisor runs the same
//! coordinator as the bootstrap errand, on a background thread.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use host::log;
use host::operator_hooks::{self, OperatorHookKind};
use protocol::exit_codes::ProgramExit;
use protocol::rules::bootstrap::BootstrapProof;
use protocol::types::cluster_topology::Member;
use serde_json::json;

use super::{SupervisorEvent, SupervisorRuntime};
use crate::coordinator::{self, BootstrapExitReport};

impl SupervisorRuntime {
    /// Starts a coordinator thread that fences the reachable members, polls them again, and bootstraps this member if
    /// the proof still holds.
    pub(super) fn start_auto_bootstrap(&mut self, proof: &BootstrapProof, reachable: &[String]) {
        if !self.auto_bootstrap_attempts.try_start(Instant::now()) {
            return;
        }
        log::info("auto_bootstrap.started", &[("proof", proof)]);
        self.journal.record_event("auto_bootstrap.started", json!({ "proof": proof.to_string() }));
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        // Keep the configuration order: every coordinator must fence the members in the same order.
        let is_reachable = |m: &&Member| m.name == self.local_member.name || reachable.contains(&m.name);
        let reachable: Vec<Member> = config.cluster.members.iter().filter(is_reachable).cloned().collect();
        let is_retry = self.auto_bootstrap_attempts.last_attempt_failed();
        let recorder = self.incident_recorder;
        std::thread::spawn(move || {
            let _ = events.send(SupervisorEvent::AutoBootstrapFinished(coordinator::run_auto_bootstrap(
                &config, &reachable, is_retry, recorder,
            )));
        });
    }

    pub(super) fn on_auto_bootstrap_finished(&mut self, result: Result<BootstrapExitReport>) {
        let report = result.unwrap_or_else(|e| BootstrapExitReport::failed(format!("{e:#}")));
        let failure = (report.exit != ProgramExit::Done).then_some(report.message.as_str());
        if !self.auto_bootstrap_attempts.record_result(failure, report.vetoed, Instant::now()) {
            return;
        }
        match failure {
            None => log::info("auto_bootstrap.succeeded", &[("result", &report.message)]),
            Some(reason) => log::warn("auto_bootstrap.failed", &[("reason", &reason)]),
        }
        if report.exit == ProgramExit::Failed {
            self.run_failure_hooks(&report.message);
        }
        self.journal.record_event(
            "auto_bootstrap.finished",
            json!({ "exit_code": report.exit.code(), "message": report.message }),
        );
    }

    /// Runs the operator's hooks for a failed bootstrap in the background.
    fn run_failure_hooks(&self, reason: &str) {
        let Some(hooks) = self.config.hooks.clone() else { return };
        let initiator = coordinator::auto_bootstrap_fence_owner(&self.local_member.name);
        let payload = json!({ "cluster": self.config.cluster.name, "initiator": initiator, "result": reason });
        std::thread::spawn(move || operator_hooks::run_hooks(&hooks, OperatorHookKind::OnFailed, &payload, &mut || ()));
    }
}
