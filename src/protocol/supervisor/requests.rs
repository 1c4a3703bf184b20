//! Control socket requests: status, shutdown, fencing, and the start and stop requests of a fence's owner.

use std::time::Duration;

use galera::uuid::Uuid;
use serde_json::json;

use super::command::{AfterEffects, AfterInspection, SupervisorCommand};
use super::event::LocalSnapshot;
use super::transitions::Effect;
use super::transitions::fence_owner_requests::{RequestContext, RequestError};
use super::{Supervisor, SupervisorStage};
use crate::log_event::LogEvent;
use crate::types::control::{ControlReply, ControlRequest};
use crate::types::fence::{self, BootstrapRequest, Fence, FenceRefused, OperationOutcome, RequestedStartMode};

/// Upper limit for the timeout in a shutdown request, so that adding it to an `Instant` cannot overflow.
const MAX_SHUTDOWN_TIMEOUT: Duration = Duration::from_hours(24);

/// The effects that carry out a control request and the step that replies to it, or the reason for refusing it.
pub(super) type RequestPlan = Result<(Vec<Effect>, AfterEffects), RequestError>;

/// A rule that grants or renews a fence, given the current fence and the requested one.
type FenceRule = fn(Option<&Fence>, Fence) -> Result<Fence, FenceRefused>;

/// Returns the plan to execute `effects`, and to send `reply` if they succeed.
pub(super) fn reply_after(effects: Vec<Effect>, reply: ControlReply) -> RequestPlan {
    Ok((effects, AfterEffects::Reply(reply)))
}

impl Supervisor {
    /// Answers a status or shutdown request at once. Every other request continues in [`Self::answer_request`].
    pub(super) fn on_request(&mut self, request: ControlRequest) {
        match request {
            ControlRequest::Status => return self.commands.push(SupervisorCommand::ReplyWithStatus),
            ControlRequest::Shutdown { timeout_secs, reason } => {
                self.begin_shutdown(Duration::from_secs(timeout_secs).min(MAX_SHUTDOWN_TIMEOUT), &reason);
                return self.reply(self.stop_reply());
            }
            ControlRequest::Start { .. }
            | ControlRequest::RecordBootstrapIntent { .. }
            | ControlRequest::AbandonData { .. }
            | ControlRequest::Repair { .. }
            | ControlRequest::InstallBackup { .. } => self.reload_state_if_unreadable(),
            _ => {}
        }
        self.inspect(AfterInspection::AnswerRequest(Box::new(request)));
    }

    pub(super) fn answer_request(&mut self, request: ControlRequest, local: &LocalSnapshot) {
        let plan = match request {
            ControlRequest::Status | ControlRequest::Shutdown { .. } => return self.on_request(request),
            ControlRequest::Fence(requested) => self.plan_fence(requested, fence::grant_fence, local),
            ControlRequest::RenewFence(requested) => self.plan_fence(requested, fence::renew_fence, local),
            ControlRequest::Unfence { operation_id, outcome } => self.plan_unfence(operation_id, outcome),
            ControlRequest::Start { operation_id, mode, bootstrap } => {
                self.plan_start(operation_id, mode, bootstrap.as_ref(), local)
            }
            ControlRequest::RecordBootstrapIntent { operation_id, intent } => {
                let effects = self.transitions().on_bootstrap_intent(operation_id, &intent);
                effects.and_then(|effects| reply_after(effects, ControlReply::done("recorded")))
            }
            ControlRequest::Stop { operation_id } => self.plan_stop(operation_id, local),
            ControlRequest::OverrideMaintenance { requested_by, reason, duration_secs } => {
                reply_after(Vec::new(), self.grant_maintenance_override(&requested_by, &reason, duration_secs))
            }
            ControlRequest::AbandonData { expected_position, quarantine } => {
                self.plan_abandon(expected_position, quarantine, local)
            }
            ControlRequest::Repair { operation_id, source } => self.plan_repair(operation_id, &source, local),
            ControlRequest::CancelRepair => self.plan_repair_cancellation(),
            ControlRequest::InstallBackup { operation_id, epochs } => self.plan_restore(operation_id, epochs, local),
            ControlRequest::PeerLeftGracefully { member, deleted } => self.plan_peer_departure(&member, deleted),
        };
        match plan {
            Ok((effects, next)) => self.apply(effects, next),
            Err(reason @ (RequestError::WrongPhase | RequestError::ServerNotStopped)) => {
                self.reply(ControlReply::refused(format!("{reason}: {}", self.activity_text())));
            }
            Err(reason) => self.reply(ControlReply::refused(reason)),
        }
    }

    pub(super) fn reply(&mut self, reply: ControlReply) {
        self.commands.push(SupervisorCommand::Reply(reply));
    }

    fn plan_fence(&self, requested: Fence, rule: FenceRule, local: &LocalSnapshot) -> RequestPlan {
        let current = self.current_fence();
        // Maintenance mode blocks only new fences. Dropping the fence of a half-finished operation would not help.
        let is_new = current.as_ref().is_none_or(|fence| fence.operation_id != requested.operation_id);
        if let Some(reason) = self.maintenance_blocking_requests(local).filter(|_| is_new) {
            return Err(RequestError::BlockedByMaintenance(Box::new(reason)));
        }
        let granted = rule(current.as_ref(), requested)?;
        let mut effects = vec![Effect::SaveFence(granted.clone())];
        if is_new {
            let Fence { operation_id, owner, ttl_secs, reason, .. } = &granted;
            let event = LogEvent::info(
                "fence.granted",
                &[("operation_id", operation_id), ("owner", owner), ("seconds", ttl_secs), ("reason", reason)],
            );
            effects.push(Effect::Log(event.with_journal(json!({ "fence": granted }))));
        }
        Ok((effects, AfterEffects::ConfirmFence))
    }

    /// Replies to a fence request once the fence is on disk.
    pub(super) fn confirm_fence(&mut self) {
        let Some(active) = &self.fence else { return };
        self.maintenance_gate.extend_override_with_fence(&active.fence.owner, active.expires_at(), self.now);
        self.reply(ControlReply::done(format!("fenced for {} s", active.fence.ttl_secs)));
    }

    fn plan_unfence(&self, operation_id: Uuid, outcome: Option<OperationOutcome>) -> RequestPlan {
        fence::check_fence_release(self.current_fence().as_ref(), operation_id)?;
        // Save the outcome first: another errand reads it as soon as the fence is gone.
        let mut effects = Vec::from_iter(outcome.clone().map(Effect::SaveOperationOutcome));
        if self.fence.is_some() {
            let event = LogEvent::info("fence.released", &[("operation_id", &operation_id)])
                .with_journal(json!({ "operation_id": operation_id, "outcome": outcome }));
            effects.extend([Effect::RemoveFence, Effect::Log(event)]);
        }
        reply_after(effects, ControlReply::done("released"))
    }

    pub(super) fn remove_fence_if_expired(&mut self) {
        let Some(expired) = self.fence.as_ref().filter(|_| self.current_fence().is_none()) else { return };
        let Fence { operation_id, owner, .. } = &expired.fence;
        let reason = "the fence expired before its coordinator released it";
        self.log(
            LogEvent::warn("fence.expired", &[("operation_id", operation_id), ("owner", owner), ("reason", &reason)])
                .with_journal(json!({ "fence": expired.fence })),
        );
        // The fence has ended even if its file cannot be removed.
        self.forget_fence();
        self.apply(vec![Effect::RemoveFence], AfterEffects::LogFailure);
    }

    /// Drops the fence, and revokes any maintenance override that was granted to its owner.
    pub(super) fn forget_fence(&mut self) {
        if let Some(active) = self.fence.take() {
            self.maintenance_gate.revoke_override(&active.fence.owner);
        }
    }

    fn plan_start(
        &self,
        operation_id: Uuid,
        mode: RequestedStartMode,
        request: Option<&BootstrapRequest>,
        local: &LocalSnapshot,
    ) -> RequestPlan {
        let (context, inputs) = (self.request_context(operation_id, local), self.start_inputs(&local.disk, None));
        let mut effects =
            self.transitions().on_start_request(&context, mode, request, &inputs, local.taken_at.clone())?;
        if effects.is_empty() {
            return reply_after(effects, ControlReply::in_progress("mariadbd is already running"));
        }
        let owner = self.current_fence().map(|fence| fence.owner).unwrap_or_default();
        let event = LogEvent::info(
            "operation.start",
            &[("operation_id", &operation_id), ("mode", &format!("{mode:?}")), ("owner", &owner)],
        );
        effects.insert(0, Effect::Log(event));
        let message = match mode {
            RequestedStartMode::Join => "joining",
            RequestedStartMode::Bootstrap => "bootstrapping",
        };
        reply_after(effects, ControlReply::in_progress(message))
    }

    fn plan_stop(&self, operation_id: Uuid, local: &LocalSnapshot) -> RequestPlan {
        let context = self.request_context(operation_id, local);
        reply_after(self.transitions().on_stop_request(&context)?, self.stop_reply())
    }

    fn stop_reply(&self) -> ControlReply {
        match self.stage {
            SupervisorStage::Running(_) | SupervisorStage::Stopping(_) => {
                ControlReply::in_progress("stopping mariadbd")
            }
            SupervisorStage::Preparing | SupervisorStage::RecoveringPosition => {
                ControlReply::in_progress("mariadbd is stopped; recovering its position")
            }
            SupervisorStage::Waiting(_) | SupervisorStage::Exiting { .. } => {
                ControlReply::done("mariadbd is not running")
            }
        }
    }

    /// Records that a peer shut down gracefully, so that this member's own leave check does not count it as failed.
    fn plan_peer_departure(&self, member: &str, deleted: bool) -> RequestPlan {
        if member == self.settings.local_member.name || self.settings.cluster.member(member).is_none() {
            return Err(RequestError::UnknownPeer(member.to_owned()));
        }
        let event = LogEvent::journal_only("member.departed", json!({ "member": member, "deleted": deleted }));
        let mut effects = vec![Effect::Log(event)];
        effects.extend(self.transitions().update_state(|state| state.record_peer_departure(member, deleted)));
        reply_after(effects, ControlReply::done("recorded"))
    }

    fn request_context(&self, operation_id: Uuid, local: &LocalSnapshot) -> RequestContext<'_> {
        RequestContext {
            operation_id,
            phase: self.phase(),
            server_running: self.running_server().is_some(),
            position_status: &self.recovered.position_status,
            blocking_maintenance: self.maintenance_blocking_requests(local),
        }
    }
}
