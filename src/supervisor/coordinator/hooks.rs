//! Runs the operator's hooks before and after a bootstrap. A pre-bootstrap hook can veto it.

use std::time::Instant;

use host::processes::operator_hooks::{self, OperatorHookKind};
use protocol::coordinator::{BootstrapAttempt, CommandResult};
use protocol::rules::bootstrap::BootstrapProof;
use protocol::timers::FENCE_RENEWAL_INTERVAL;
use serde_json::json;

use super::CoordinatorRuntime;
use super::output::hook_veto_message;

impl CoordinatorRuntime {
    /// Runs the operator's `pre-bootstrap` hooks, and keeps renewing the fences while they run.
    pub(super) fn run_pre_bootstrap_hooks(
        &mut self,
        attempt: &BootstrapAttempt,
        proof: &BootstrapProof,
    ) -> CommandResult {
        let (fencer, fenced) = (self.fence_client(attempt), self.members_at_indexes(attempt.fenced_members()));
        let (mut renewed_at, mut lost) = (Instant::now(), None);
        let veto = self.run_hooks_and_find_veto(proof, &mut || {
            if renewed_at.elapsed() > FENCE_RENEWAL_INTERVAL {
                renewed_at = Instant::now();
                lost = fencer.renew_fences(&fenced).err().or(lost.take());
            }
        });
        match (veto, lost) {
            (Some(reason), _) => CommandResult::Refused(reason),
            (None, Some(e)) => CommandResult::FenceLost(format!("{e:#}")),
            (None, None) => CommandResult::Done,
        }
    }

    /// Runs the `pre-bootstrap` hooks, and returns the refusal message for the first one that failed. `while_waiting`
    /// is called periodically while they run.
    pub(super) fn run_hooks_and_find_veto(
        &self,
        proof: &BootstrapProof,
        while_waiting: &mut dyn FnMut(),
    ) -> Option<String> {
        let payload = self.hook_payload(Some(proof), None);
        let hook_run =
            operator_hooks::run_hooks(self.hooks.as_ref()?, OperatorHookKind::PreBootstrap, &payload, while_waiting);
        hook_run.iter().find(|hook_run| !hook_run.succeeded()).map(|hook_run| hook_veto_message(&hook_run.describe()))
    }

    /// Runs the operator's hooks that report a bootstrap's result. Their failure has no effect. A supervisor runs them
    /// in the background, because it may have to bootstrap again at any time.
    pub(super) fn run_result_hooks(
        &mut self,
        kind: OperatorHookKind,
        proof: Option<&BootstrapProof>,
        result: Option<&str>,
    ) {
        let Some(hooks) = self.hooks.clone() else { return };
        let payload = self.hook_payload(proof, result);
        if self.journal.is_some() {
            std::thread::spawn(move || operator_hooks::run_hooks(&hooks, kind, &payload, &mut || ()));
            return;
        }
        for hook_run in operator_hooks::run_hooks(&hooks, kind, &payload, &mut || ()) {
            if !hook_run.succeeded() {
                self.progress.print_block(&hook_run.describe());
            }
        }
    }

    fn hook_payload(&self, proof: Option<&BootstrapProof>, result: Option<&str>) -> serde_json::Value {
        json!({
            "cluster": self.cluster.name,
            "initiator": self.owner,
            "member": proof.map(BootstrapProof::member),
            "proof": proof.map(ToString::to_string),
            "position": proof.and_then(BootstrapProof::position).map(|p| p.to_string()),
            "excluded": proof.map(BootstrapProof::excluded_members),
            "result": result,
        })
    }
}
