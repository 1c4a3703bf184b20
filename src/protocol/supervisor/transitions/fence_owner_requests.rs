//! Transitions for requests from the owner of a member's fence (start, stop, bootstrap intent), and the reasons
//! for refusing a request.

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;
use serde_json::json;

use super::stop::StopReason;
use super::{Effect, ServerStartInputs, Transitions};
use crate::log_event::LogEvent;
use crate::maintenance::ActiveMaintenanceReason;
use crate::rules::failed_ddl::position_after_failed_ddl;
use crate::state::BootstrapIntent;
use crate::types::epoch::Epoch;
use crate::types::fence::{BootstrapRequest, Fence, FenceRefused, RequestedStartMode, authorize_start_under_fence};
use crate::types::observation::{StartMode, SupervisorPhase};
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// A request's operation ID, and the supervisor's state when the request arrived.
#[derive(Debug, Clone)]
pub struct RequestContext<'a> {
    /// The operation that sent the request. Must match the operation ID of the member's fence.
    pub operation_id: Uuid,
    pub phase: SupervisorPhase,
    /// Whether `mariadbd` is running and has not been signaled to stop.
    pub server_running: bool,
    pub position_status: &'a PositionStatus,
    /// The active maintenance that forbids the request, if any.
    pub blocking_maintenance: Option<ActiveMaintenanceReason>,
}

/// The reason why the supervisor refused a control request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestError {
    FenceRefused(FenceRefused),
    BlockedByMaintenance(Box<ActiveMaintenanceReason>),
    /// The request is not valid in the supervisor's current phase.
    WrongPhase,
    /// A bootstrap request came without the expected position and the proof.
    MissingBootstrapRequest,
    /// The member is not at the position that the request expects. Holds the expected position (`None` for data without
    /// a position) and the actual one.
    UnexpectedPosition(Option<Position>, Box<PositionStatus>),
    /// The member state cannot be read. Holds the error.
    StateUnreadable(String),
    /// Replacing the data requires that `mariadbd` is down and position recovery has finished.
    ServerNotStopped,
    /// The data cannot be abandoned while the named owner has the member fenced.
    FencedBy(String),
    /// The data to abandon is not at the position that the operator confirmed. Holds the actual position.
    AbandonPositionMismatch(Box<PositionStatus>),
    /// No restored backup with the requested state UUID is staged on this member.
    NoStagedBackup,
    /// The named member is this one, or is not in the deployment.
    UnknownPeer(String),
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
                write!(f, "{reason}; an operator can override it for a named member")
            }
            RequestError::WrongPhase => f.write_str("the request is not allowed in the supervisor's current phase"),
            RequestError::MissingBootstrapRequest => {
                f.write_str("a bootstrap needs `bootstrap`, with the expected position and the proof")
            }
            RequestError::UnexpectedPosition(Some(expected), actual) => {
                write!(f, "the request expects {expected}, but this member is at {actual}")
            }
            RequestError::UnexpectedPosition(None, actual) => {
                write!(f, "the request expects data without a position, but this member is at {actual}")
            }
            RequestError::StateUnreadable(damage) => write!(f, "the member state cannot be read: {damage}"),
            RequestError::ServerNotStopped => f.write_str("mariadbd must be stopped and its position recovered first"),
            RequestError::FencedBy(owner) => write!(f, "this member is fenced by {owner}"),
            RequestError::AbandonPositionMismatch(actual) => {
                write!(f, "the data was not abandoned because its position changed: this member is now at {actual}")
            }
            RequestError::NoStagedBackup => f.write_str("no restored backup is staged on this member"),
            RequestError::UnknownPeer(name) => write!(f, "{name} is not another member of this cluster"),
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
    /// Handles a request from the fence's owner to join or bootstrap this member. A join request has no effect if
    /// `mariadbd` is already running.
    ///
    /// A bootstrap is refused unless the member is at exactly the position that the coordinator expects.
    pub fn on_start_request(
        &self,
        context: &RequestContext,
        start: RequestedStartMode,
        request: Option<&BootstrapRequest>,
        inputs: &ServerStartInputs,
        created_at: String,
    ) -> Result<Vec<Effect>, RequestError> {
        let consumed = authorize_start_under_fence(self.fence.as_ref(), context.operation_id, start)?;
        match (start, context.phase) {
            (RequestedStartMode::Join, SupervisorPhase::Serving | SupervisorPhase::Starting) => return Ok(Vec::new()),
            (_, SupervisorPhase::Fenced | SupervisorPhase::Waiting) => {}
            _ => return Err(RequestError::WrongPhase),
        }
        context.check_maintenance()?;
        if start == RequestedStartMode::Join {
            return Ok(vec![Effect::SaveFence(consumed), Effect::Reevaluate]);
        }
        let request = request.ok_or(RequestError::MissingBootstrapRequest)?;
        let position = match position_after_failed_ddl(context.position_status, self.state) {
            Some((seqno, position)) if request.failed_ddl_seqno == Some(seqno) => Some(position),
            _ if request.forced => context.position_status.upper_bound(),
            _ => context.position_status.position(),
        };
        if position != request.expected_position || request.expected_position.is_none() && !request.forced {
            return Err(RequestError::UnexpectedPosition(
                request.expected_position,
                Box::new(context.position_status.clone()),
            ));
        }
        // The operator who forced this bootstrap was shown the same status, and so accepted the risk.
        let torn = matches!(
            context.position_status,
            PositionStatus::Unknown { reason: UnknownPositionReason::SstNotSynced, .. }
        );
        Ok(self.start_bootstrap(consumed, request, inputs, torn, created_at))
    }

    /// Handles a request from the fence's owner to stop `mariadbd`. The member stays fenced.
    pub fn on_stop_request(&self, context: &RequestContext) -> Result<Vec<Effect>, RequestError> {
        let fence = self.require_fence(context.operation_id)?;
        context.check_maintenance()?;
        // Revoke the start permission before stopping, or the supervisor would start `mariadbd` again.
        let save_fence = Effect::SaveFence(Fence { start_allowed: false, ..fence.clone() });
        let stop =
            context.server_running.then(|| Effect::StopServer(StopReason::FenceOwnerRequest(fence.owner.clone())));
        Ok([save_fence].into_iter().chain(stop).collect())
    }

    /// Persists the coordinator's announcement that another member is about to bootstrap. This member must be fenced by
    /// the same operation.
    pub fn on_bootstrap_intent(
        &self,
        operation_id: Uuid,
        intent: &BootstrapIntent,
    ) -> Result<Vec<Effect>, RequestError> {
        self.require_fence(operation_id)?;
        if let Some(read_error) = self.state.read_error() {
            return Err(RequestError::StateUnreadable(read_error.to_owned()));
        }
        let mut builder = self.effect_builder();
        let details = json!({ "operation_id": operation_id, "intent": intent });
        builder.push(Effect::Log(LogEvent::journal_only("bootstrap.intent_recorded", details)));
        builder.update_state(|state| state.record_bootstrap_intent(intent.clone()));
        Ok(builder.effects)
    }

    pub(super) fn require_fence(&self, operation_id: Uuid) -> Result<&Fence, FenceRefused> {
        self.fence.as_ref().filter(|fence| fence.operation_id == operation_id).ok_or(FenceRefused::NotFenced)
    }

    /// Bootstraps a new epoch on this member. `torn` means that an unsynced SST may have left the data files
    /// incomplete.
    fn start_bootstrap(
        &self,
        fence: Fence,
        request: &BootstrapRequest,
        inputs: &ServerStartInputs,
        torn: bool,
        created_at: String,
    ) -> Vec<Effect> {
        // Order of writes:
        // 1. The consumed fence, so that neither a retry nor a restart can bootstrap twice.
        // 2. The pending epoch in the member state.
        // 3. Galera's files. Had they changed first, a power failure could make a mere upper bound look like an
        //    exact position, and `safe_to_bootstrap` make this member look like the last to leave.
        // 4. The "started" flag in the member state, just before `mariadbd` starts.
        let mut builder = self.effect_builder_with_readable_state();
        builder.push(Effect::SaveFence(fence));
        let (next, epoch_history) =
            request.build_epoch(self.member_name, &builder.state.epoch_history, self.cluster_name);
        // Members that continued without an inconsistent member have other commits under the same seqnos, from an unknown
        // point on. With 0, each of them counts as diverged instead of receiving an IST.
        let may_have_diverged = builder.state.data.is_inconsistent() && request.failed_ddl_seqno.is_none();
        let start_seqno = if may_have_diverged { 0 } else { next.start_seqno };
        let epoch = Epoch { created_at, start_seqno, ..next };
        builder.push(Effect::Log(LogEvent::journal_only("bootstrap.started", json!({ "epoch": epoch }))));
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.set_pending_epoch(epoch, epoch_history, request.forced && torn);
        });
        match request.expected_position {
            Some(expected_position) => {
                builder.push(Effect::WriteGrastateUuid(expected_position));
                builder.push(Effect::SetSafeToBootstrap);
            }
            // Data restored from a backup has no state UUID.
            None => builder.push(Effect::ResetStateUuid),
        }
        builder.push(Effect::MoveGvwstate);
        // After this write, a crash commits the pending epoch, because the member may have been primary unobserved.
        builder.update_state(|state| state.record_upcoming_server_start(true));
        let options = builder.start_options(StartMode::Bootstrap, request.expected_position);
        builder.finish_with_start(options)
    }
}
