//! Requests over the socket: holds, orders, and what is refused.

use std::time::{Duration, Instant};

use anyhow::Result;
use galera::uuid::Uuid;
use host::clock::BootInstant;
use host::control_socket::{ControlReply, ControlRequest};
use host::log_reason::LogReason;
use host::{log, mariadbd, upgrade};
use protocol::state::BootstrapIntent;
use protocol::supervisor::transitions::requests::{RequestContext, RequestError};
use protocol::types::fence::{
    self, ActiveFence, BootstrapRequest, Fence, FenceRefused, OperationOutcome, RequestedStartMode,
};
use protocol::types::position_status::PositionStatus;
use serde_json::json;

use super::reply_message::{SupervisorReplyMessage, UNREADABLE_FENCE_OWNER_AND_REASON};
use super::running::RunningServer;
use super::{SupervisorRuntime, SupervisorStage};

/// What comes of asking for a hold, given the one there is.
type FenceRule = fn(Option<&Fence>, Fence) -> Result<Fence, FenceRefused>;

impl SupervisorRuntime {
    pub(super) fn handle_request(&mut self, request: ControlRequest) -> ControlReply {
        let result = match request {
            ControlRequest::Status => return ControlReply::Status(Box::new(self.status())),
            ControlRequest::Shutdown { .. } => return ControlReply::refused(SupervisorReplyMessage::ShuttingDown),
            ControlRequest::Fence(requested) => self.handle_fence_request(requested, fence::grant_fence),
            ControlRequest::RenewFence(requested) => self.handle_fence_request(requested, fence::renew_fence),
            ControlRequest::Unfence { operation_id, outcome } => self.handle_unfence(operation_id, outcome),
            ControlRequest::Start { operation_id, mode, bootstrap } => {
                self.handle_start(operation_id, mode, bootstrap.as_ref())
            }
            ControlRequest::RecordBootstrapIntent { operation_id, intent } => {
                self.handle_bootstrap_intent(operation_id, &intent)
            }
            ControlRequest::Stop { operation_id, only_if_non_primary } => {
                self.handle_stop(operation_id, only_if_non_primary)
            }
            ControlRequest::OverrideMaintenance { requested_by, reason, duration_secs } => {
                return self.grant_maintenance_override(&requested_by, &reason, duration_secs);
            }
            ControlRequest::AbandonData { expected_position, quarantine } => {
                self.handle_abandon(expected_position, quarantine)
            }
            ControlRequest::InstallBackup { operation_id, epochs: epoch_history } => {
                self.handle_install_backup(operation_id, epoch_history)
            }
            ControlRequest::PeerLeftGracefully { member } => self.handle_peer_departed(&member),
        };
        result.unwrap_or_else(|e| {
            log::error("request.failed", &[("why", &format!("{e:#}"))]);
            ControlReply::refused(format!("{e:#}"))
        })
    }

    /// Another member has left in order: whoever asks whether this one may leave must not count it as lost.
    fn handle_peer_departed(&mut self, member: &str) -> Result<ControlReply> {
        if member == self.local_member.name || self.config.cluster.member(member).is_none() {
            return Ok(ControlReply::refused(SupervisorReplyMessage::UnknownMember(member)));
        }
        self.journal.record_event("member.departed", json!({ "member": member }));
        self.update_state(|member_state| member_state.record_peer_departure(member))?;
        Ok(ControlReply::done("remembered"))
    }

    /// What this member is at, for an order.
    fn request_context<'a>(&self, operation_id: Uuid, position_status: &'a PositionStatus) -> RequestContext<'a> {
        let running = self.running_server();
        RequestContext {
            operation_id,
            phase: self.phase(),
            server_running: running.is_some(),
            is_non_primary: running.is_some_and(|running| running.state.non_primary_wsrep().is_some()),
            position_status,
            awaiting_joint_view: self.is_awaiting_joint_view(),
            blocking_maintenance: self.maintenance_blocking_requests(),
        }
    }

    /// Whether nothing has come of a view that it was offered.
    pub(super) fn is_awaiting_joint_view(&self) -> bool {
        let never_primary = |running: &RunningServer| {
            let has_saved_view = self.datadir.inspect().saved_view.content().is_some();
            running
                .state
                .was_never_primary(has_saved_view, || mariadbd::read_error_log_from(&self.config, running.log_offset))
        };
        self.datadir.has_unused_synthetic_view() || self.running_server().is_some_and(never_primary)
    }

    pub(super) fn refusal_reply(&self, reason: &RequestError) -> ControlReply {
        match reason {
            RequestError::WrongPhase | RequestError::ServerNotStopped => {
                ControlReply::refused(format!("{reason}: {}", self.activity_text()))
            }
            reason => ControlReply::refused(reason),
        }
    }

    fn handle_fence_request(&mut self, requested: Fence, rule: FenceRule) -> Result<ControlReply> {
        // Whoever holds already may renew: what is half done is not made better by a fence that falls.
        let is_new = self.current_fence().is_none_or(|fence| fence.operation_id != requested.operation_id);
        if let Some(reason) = self.maintenance_blocking_requests().filter(|_| is_new) {
            return Ok(ControlReply::refused(RequestError::BlockedByMaintenance(Box::new(reason))));
        }
        match rule(self.current_fence().as_ref(), requested) {
            Err(refusal) => Ok(ControlReply::refused(refusal)),
            Ok(granted) => {
                let renewed = self.fence.is_some();
                self.save_fence(granted.clone())?;
                let now = Instant::now();
                self.maintenance_gate.extend_override_with_fence(
                    &granted.owner,
                    now + Duration::from_secs(granted.ttl_secs),
                    now,
                );
                if !renewed {
                    log::info(
                        "hold.granted",
                        &[
                            ("order", &granted.operation_id),
                            ("owner", &granted.owner),
                            ("seconds", &granted.ttl_secs),
                            ("reason", &granted.reason),
                        ],
                    );
                    self.journal.record_event("hold.granted", json!({ "hold": granted }));
                }
                Ok(ControlReply::done(SupervisorReplyMessage::FencedFor(granted.ttl_secs)))
            }
        }
    }

    pub(super) fn save_fence(&mut self, fence: Fence) -> Result<()> {
        // What an order has taken back stays so, also where the disk does not take that.
        if let Some(active) = &mut self.fence {
            active.fence.start_allowed &= fence.start_allowed;
        }
        self.store.save_fence(&fence, BootInstant::now())?;
        self.fence = Some(ActiveFence { fence, requested_at: Instant::now() });
        Ok(())
    }

    /// Whoever held this member is gone, and with it what it was let do in maintenance.
    pub(super) fn on_fence_expired(&mut self, fence: &Fence) -> Result<()> {
        log::warn(
            "hold.ended",
            &[("order", &fence.operation_id), ("owner", &fence.owner), ("why", &LogReason::FenceExpired)],
        );
        self.journal.record_event("hold.ended", json!({ "hold": fence }));
        self.maintenance_gate.revoke_override(&fence.owner);
        self.store.remove_fence()
    }

    fn handle_unfence(&mut self, operation_id: Uuid, outcome: Option<OperationOutcome>) -> Result<ControlReply> {
        if let Err(refusal) = fence::release_fence(self.current_fence().as_ref(), operation_id) {
            return Ok(ControlReply::refused(refusal));
        }
        if let Some(outcome) = &outcome {
            self.store.save_last_outcome(outcome)?;
        }
        if let Some(ActiveFence { fence, .. }) = self.fence.take() {
            self.store.remove_fence()?;
            self.maintenance_gate.revoke_override(&fence.owner);
            log::info("hold.released", &[("order", &operation_id)]);
            self.journal.record_event("hold.released", json!({ "order": operation_id, "outcome": outcome }));
        }
        Ok(ControlReply::done("released"))
    }

    fn handle_stop(&mut self, operation_id: Uuid, only_if_non_primary: bool) -> Result<ControlReply> {
        let position_status = self.current_position_status();
        match self
            .transitions()
            .on_stop_request(&self.request_context(operation_id, &position_status), only_if_non_primary)
        {
            Ok(effects) => self.execute_effects(effects)?,
            Err(reason) => return Ok(self.refusal_reply(&reason)),
        }
        Ok(match &self.stage {
            SupervisorStage::Running(_) | SupervisorStage::Stopping(_) => {
                ControlReply::in_progress(SupervisorReplyMessage::StoppingServer)
            }
            SupervisorStage::PreparingDatadir | SupervisorStage::RecoveringPosition => {
                ControlReply::in_progress(SupervisorReplyMessage::RecoveringPosition)
            }
            SupervisorStage::Waiting { .. } => ControlReply::done(SupervisorReplyMessage::ServerDown),
        })
    }

    /// Another member is about to begin by the order that holds this one.
    fn handle_bootstrap_intent(&mut self, operation_id: Uuid, intent: &BootstrapIntent) -> Result<ControlReply> {
        self.reload_state_if_unreadable();
        match self.transitions().on_bootstrap_intent(operation_id, intent) {
            Ok(effects) => self.execute_effects(effects).map(|()| ControlReply::done("remembered")),
            Err(reason) => Ok(self.refusal_reply(&reason)),
        }
    }

    fn handle_start(
        &mut self,
        operation_id: Uuid,
        mode: RequestedStartMode,
        request: Option<&BootstrapRequest>,
    ) -> Result<ControlReply> {
        self.reload_state_if_unreadable();
        let (position_status, disk) = (self.current_position_status(), self.datadir.inspect());
        let (context, inputs) = (self.request_context(operation_id, &position_status), self.start_inputs(&disk));
        let effects = match self.transitions().on_start_request(&context, mode, request, &inputs, log::now_rfc3339()) {
            Ok(effects) if effects.is_empty() => {
                return Ok(ControlReply::in_progress(SupervisorReplyMessage::AlreadyRunning));
            }
            Ok(effects) => effects,
            Err(reason) => return Ok(self.refusal_reply(&reason)),
        };
        // A person may go on from data of which nothing is known, but not with a server that would damage it.
        if request.is_some_and(|request| request.expected_position.is_none()) {
            upgrade::ensure_no_downgrade(&self.config)?;
        }
        let owner = self.current_fence().map(|fence| fence.owner).unwrap_or_default();
        log::info("order.start", &[("order", &operation_id), ("mode", &format!("{mode:?}")), ("owner", &owner)]);
        self.execute_effects_guarding_datadir(effects)?;
        Ok(ControlReply::in_progress(match mode {
            RequestedStartMode::Join => "joining",
            RequestedStartMode::Promote => "promoting",
            RequestedStartMode::Bootstrap => "bootstrapping",
        }))
    }
}

/// The hold that stands in for one that cannot be read: longer than a recovery holds anybody without renewing it.
pub(super) fn fence_for_unreadable_file() -> Fence {
    let (owner, reason) = UNREADABLE_FENCE_OWNER_AND_REASON;
    Fence {
        operation_id: Uuid::NIL,
        owner: owner.into(),
        is_coordinator: false,
        reason: reason.into(),
        ttl_secs: 15 * 60,
        bootstrap_consumed: false,
        start_allowed: false,
    }
}
