//! What a member does that whoever holds it gives an order, or why it does not.

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;

use super::stop::StopReason;
use super::{Effect, EffectBuilder, StartInputs, TransitionLogEvent, Transitions};
use crate::maintenance::ActiveMaintenance;
use crate::state::{BootstrapIntent, MemberState};
use crate::types::epoch::Epoch;
use crate::types::fence::{BootstrapRequest, Fence, FenceRefused, RequestedStartMode, consume_start};
use crate::types::observation::{StartMode, SupervisorPhase};
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// An order, and what the member is at that gets it.
#[derive(Debug, Clone)]
pub struct RequestContext<'a> {
    /// By which it must be held.
    pub operation_id: Uuid,
    /// What its supervisor is at.
    pub phase: SupervisorPhase,
    /// Whether its `mariadbd` runs, and was not told to end yet.
    pub server_running: bool,
    /// Whether that lives without quorum.
    pub is_non_primary: bool,
    /// Where it stands at this moment.
    pub position_status: &'a PositionStatus,
    /// Whether it waits with a view in which nobody was yet.
    pub awaiting_joint_view: bool,
    /// The maintenance that keeps it from obeying.
    pub blocking_maintenance: Option<ActiveMaintenance>,
}

/// Why an order is not obeyed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestError {
    /// The order may not do that.
    FenceRefused(FenceRefused),
    /// Maintenance is on.
    BlockedByMaintenance(Box<ActiveMaintenance>),
    /// The member is at something else.
    WrongPhase,
    /// It is not said from where a new incarnation begins, and why.
    MissingBootstrapRequest,
    /// It is to stand there, or to have data without a position, and stands here.
    UnexpectedPosition(Option<Position>, Box<PositionStatus>),
    /// It is to be promoted, and does not live without quorum.
    PromotionRequiresNonPrimary,
    /// It was to stop unless it has found those with which it was to begin, and it has.
    JointViewAlreadyFormed,
    /// What it remembers cannot be read; why.
    StateUnreadable(String),
    /// Its data is to be given up, and its `mariadbd` is not down with its position found.
    ServerNotStopped,
    /// The same, and this one holds it.
    FencedBy(String),
    /// The same, and it is not the data that was meant: it stands here.
    AbandonPositionMismatch(Box<PositionStatus>),
    /// It is to go back to a backup, and no data of that history lies ready.
    NoStagedBackup,
}

impl From<FenceRefused> for RequestError {
    fn from(refusal: FenceRefused) -> RequestError {
        RequestError::FenceRefused(refusal)
    }
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RequestError::FenceRefused(refusal) => refusal.fmt(f),
            RequestError::BlockedByMaintenance(reason) => {
                write!(f, "{reason}; a person may go on all the same, by name (docs/runbook.md, Maintenance)")
            }
            RequestError::WrongPhase => f.write_str("not now"),
            RequestError::MissingBootstrapRequest => {
                f.write_str("a new incarnation needs `begin`: where this member must stand, and the proof")
            }
            RequestError::UnexpectedPosition(Some(expected), actual) => {
                write!(f, "the order expects {expected}, and this member stands at {actual}")
            }
            RequestError::UnexpectedPosition(None, actual) => {
                write!(f, "the order expects data without a position, and this member stands at {actual}")
            }
            RequestError::PromotionRequiresNonPrimary => {
                f.write_str("this member does not live without quorum (any more)")
            }
            RequestError::JointViewAlreadyFormed => f.write_str("it has found those with which it was to begin"),
            RequestError::StateUnreadable(damage) => write!(f, "what it remembers cannot be read: {damage}"),
            RequestError::ServerNotStopped => f.write_str("not now, mariadbd must be down and its position found"),
            RequestError::FencedBy(owner) => write!(f, "this member is held by {owner}"),
            RequestError::AbandonPositionMismatch(actual) => write!(f, "this member stands at {actual} now"),
            RequestError::NoStagedBackup => f.write_str("no restored data lies ready"),
        }
    }
}

impl RequestContext<'_> {
    fn check_maintenance(&self) -> Result<(), RequestError> {
        self.blocking_maintenance
            .clone()
            .map_or(Ok(()), |maintenance| Err(RequestError::BlockedByMaintenance(Box::new(maintenance))))
    }
}

impl Transitions<'_> {
    /// It is to start, or to be made primary in place. Nothing follows where it is on its way already.
    pub fn on_start_request(
        &self,
        context: &RequestContext,
        start: RequestedStartMode,
        request: Option<&BootstrapRequest>,
        inputs: &StartInputs,
        created_at: String,
    ) -> Result<Vec<Effect>, RequestError> {
        let consumed = consume_start(self.fence.as_ref(), context.operation_id, start)?;
        match (start, context.phase) {
            (RequestedStartMode::Join, SupervisorPhase::Serving | SupervisorPhase::Starting) => return Ok(Vec::new()),
            (
                RequestedStartMode::Join | RequestedStartMode::Bootstrap,
                SupervisorPhase::Fenced | SupervisorPhase::Waiting,
            )
            | (RequestedStartMode::Promote, SupervisorPhase::Serving) => {}
            _ => return Err(RequestError::WrongPhase),
        }
        context.check_maintenance()?;
        if start == RequestedStartMode::Join {
            return Ok(vec![Effect::SaveFence(consumed), Effect::Reevaluate]);
        }
        let request = request.ok_or(RequestError::MissingBootstrapRequest)?;
        let position =
            if request.forced { context.position_status.upper_bound() } else { context.position_status.position() };
        if position != request.expected_position || request.expected_position.is_none() && !request.forced {
            return Err(RequestError::UnexpectedPosition(
                request.expected_position,
                Box::new(context.position_status.clone()),
            ));
        }
        match start {
            RequestedStartMode::Promote if context.is_non_primary => {
                Ok(self.start_promotion(consumed, request, created_at))
            }
            RequestedStartMode::Promote => Err(RequestError::PromotionRequiresNonPrimary),
            _ => {
                // As whoever ordered it was told.
                let torn = matches!(
                    context.position_status,
                    PositionStatus::Unknown { reason: UnknownPositionReason::SstNotSynced, .. }
                );
                Ok(self.start_bootstrap(consumed, request, inputs, torn, created_at))
            }
        }
    }

    /// It is to stop, and stays held; `unless_found`: not where it has found those with which it was to begin.
    pub fn on_stop_request(
        &self,
        context: &RequestContext,
        only_if_non_primary: bool,
    ) -> Result<Vec<Effect>, RequestError> {
        let fence = self.require_fence(context.operation_id)?;
        context.check_maintenance()?;
        if only_if_non_primary && context.server_running {
            return match context.phase {
                _ if !context.awaiting_joint_view => Err(RequestError::JointViewAlreadyFormed),
                // One that was asked for before is carried out, whatever it finds.
                SupervisorPhase::Stopping => Ok(Vec::new()),
                _ => Ok(vec![Effect::StopServer(StopReason::AbortJointBootstrap)]),
            };
        }
        // Whatever the order started, it stops too.
        let save_fence = Effect::SaveFence(Fence { start_allowed: false, ..fence.clone() });
        let stop =
            context.server_running.then(|| Effect::StopServer(StopReason::FenceOwnerRequest(fence.owner.clone())));
        Ok([save_fence].into_iter().chain(stop).collect())
    }

    /// Another member is about to begin, by the order that holds both.
    pub fn on_bootstrap_intent(
        &self,
        operation_id: Uuid,
        intent: &BootstrapIntent,
    ) -> Result<Vec<Effect>, RequestError> {
        self.require_fence(operation_id)?;
        if let Some(read_error) = &self.state.read_error {
            return Err(RequestError::StateUnreadable(read_error.clone()));
        }
        let mut builder = self.effect_builder();
        builder.push(Effect::Log(TransitionLogEvent::BootstrapIntentReceived(operation_id, intent.clone())));
        builder.update_state(|state| state.record_bootstrap_intent(intent.clone()));
        Ok(builder.effects)
    }

    pub(super) fn require_fence(&self, operation_id: Uuid) -> Result<&Fence, FenceRefused> {
        self.fence.as_ref().filter(|fence| fence.operation_id == operation_id).ok_or(FenceRefused::NotFenced)
    }

    /// It begins an incarnation; `torn` where its files may be.
    fn start_bootstrap(
        &self,
        fence: Fence,
        request: &BootstrapRequest,
        inputs: &StartInputs,
        torn: bool,
        created_at: String,
    ) -> Vec<Effect> {
        let created_at = request.joint_bootstrap.as_ref().map_or(created_at, |joint| joint.decided_at.clone());
        // No retry and no restart may do it again. What is remembered comes next, the flag last: should the power go in
        // between, a bound must not look like a position, nor this member like the last one to leave.
        let mut builder = self.prepare_pending_epoch(fence, request, inputs, torn, created_at, |_| ());
        match request.expected_position {
            Some(expected_position) => {
                builder.push(Effect::WriteGrastateUuid(expected_position));
                builder.push(Effect::SetSafeToBootstrap);
            }
            // What a backup restored knows no history.
            None => builder.push(Effect::ResetStateUuid),
        }
        builder.push(Effect::MoveGvwstate);
        let joint_view = request.joint_bootstrap.as_ref().and_then(|joint| joint.saved_view_for(self.member_name));
        let mode = if joint_view.is_some() { StartMode::PcRecovery } else { StartMode::Bootstrap };
        joint_view.into_iter().for_each(|view| builder.push(Effect::WriteJointView(view)));
        // From here on it may have been primary for a moment that nobody saw.
        builder.update_state(|state| state.prepare_server_start(true));
        builder.finish_with_start(mode, request.expected_position, Vec::new())
    }

    /// It is made primary in place, with all members of its component.
    fn start_promotion(&self, fence: Fence, request: &BootstrapRequest, created_at: String) -> Vec<Effect> {
        let operation_id = fence.operation_id;
        let mut builder = self.prepare_pending_epoch(
            fence,
            request,
            &StartInputs::default(),
            false,
            created_at,
            MemberState::mark_promotion_requested,
        );
        builder.push(Effect::Promote(operation_id));
        builder.effects
    }

    fn prepare_pending_epoch(
        &self,
        fence: Fence,
        request: &BootstrapRequest,
        inputs: &StartInputs,
        torn: bool,
        created_at: String,
        extra_update: impl FnOnce(&mut MemberState),
    ) -> EffectBuilder {
        let mut builder = self.effect_builder_with_readable_state();
        builder.push(Effect::SaveFence(fence));
        let (next, epoch_history) =
            request.build_epoch(self.member_name, &builder.state.epoch_history, self.cluster_name);
        let epoch = Epoch { created_at, ..next };
        builder.push(Effect::Log(TransitionLogEvent::EpochPending(epoch.clone())));
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.set_pending_epoch(epoch, epoch_history, request.forced && torn);
            extra_update(state);
        });
        builder
    }
}
