//! Bringing the cluster back from here, where nobody is primary and this member is the one: the errand's
//! steps, on a thread of their own.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use host::log;
use host::operator_hooks::{self, OperatorHookKind};
use protocol::exit::ProgramExit;
use protocol::rules::bootstrap::BootstrapProof;
use protocol::types::member::Member;
use serde_json::json;

use super::{SupervisorEvent, SupervisorRuntime};
use crate::coordinator::output::FenceLabel;
use crate::coordinator::{self, BootstrapExitReport};

impl SupervisorRuntime {
    /// Holds the others, looks again, and begins if the proof still holds then.
    pub(super) fn start_auto_bootstrap(&mut self, proof: &BootstrapProof, reachable: &[String]) {
        if !self.auto_bootstrap_attempts.try_start(Instant::now()) {
            return;
        }
        log::info("recovery.begun", &[("proof", proof)]);
        self.journal.record_event("recovery.begun", json!({ "proof": proof.to_string() }));
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        // In the order of the configuration, which is the order of holding for all.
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
            None => log::info("recovery.done", &[("result", &report.message)]),
            Some(reason) => log::warn("recovery.not_done", &[("why", &reason)]),
        }
        if report.exit == ProgramExit::Failed {
            self.run_failure_hooks(&report.message);
        }
        self.journal.record_event("recovery.ended", json!({ "exit": report.exit.code(), "text": report.message }));
    }

    /// The operator's hooks learn that it failed; nothing waits for them.
    fn run_failure_hooks(&self, reason: &str) {
        let Some(hooks) = self.config.hooks.clone() else { return };
        let payload = json!({ "cluster": self.config.cluster.name, "by": FenceLabel::MemberOwner(&self.local_member.name).to_string(), "result": reason });
        std::thread::spawn(move || operator_hooks::run_hooks(&hooks, OperatorHookKind::OnFailed, &payload, &mut || ()));
    }
}
