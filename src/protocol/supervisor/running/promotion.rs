//! Retries `pc.bootstrap` until the member's component is primary, or the requesting operation's fence ends.

use std::time::{Duration, Instant};

use galera::uuid::Uuid;

use crate::log_event::LogEvent;
use crate::state::MemberState;
use crate::supervisor::command::{AfterEffects, AfterInspection, SupervisorCommand};
use crate::supervisor::event::LocalSnapshot;
use crate::supervisor::task_timer::RecurringTaskTimer;
use crate::supervisor::{Supervisor, SupervisorStage};
use crate::types::fence::Fence;

/// Interval between `pc.bootstrap` attempts. Galera promotes within milliseconds or not at all: during a view change it
/// silently drops the request, or rejects it with error 1210.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Schedules the `pc.bootstrap` attempts of a requested promotion. Public for the model checker.
#[derive(Debug, Default)]
pub struct PromotionTracker {
    pending: Option<PendingPromotion>,
}

#[derive(Debug)]
struct PendingPromotion {
    operation_id: Uuid,
    retry_timer: RecurringTaskTimer,
    last_error: Option<String>,
}

impl PromotionTracker {
    /// Returns a tracker whose first attempt is due at `first_attempt_at`.
    pub fn for_operation(operation_id: Uuid, first_attempt_at: Instant) -> PromotionTracker {
        let retry_timer = RecurringTaskTimer::starting_at(first_attempt_at);
        PromotionTracker { pending: Some(PendingPromotion { operation_id, retry_timer, last_error: None }) }
    }

    pub(super) fn next_attempt_at(&self) -> Option<Instant> {
        self.pending.as_ref().map(|promotion| promotion.retry_timer.due_at())
    }

    /// Returns the commands that make the next attempt or end the promotion, if either is due.
    pub fn on_tick(
        &mut self,
        fence: Option<&Fence>,
        member_state: &MemberState,
        is_non_primary: bool,
        now: Instant,
    ) -> Vec<SupervisorCommand> {
        let abort_reason = match &mut self.pending {
            Some(promotion) if fence.is_some_and(|fence| fence.operation_id == promotion.operation_id) => {
                let is_due = promotion.retry_timer.start_if_due(now, RETRY_INTERVAL);
                return Vec::from_iter(is_due.then_some(SupervisorCommand::SetPcBootstrap));
            }
            // Log an abort only if Galera returned an error. Usually the coordinator saw the member become primary, and
            // released the fence, before the next local probe. A request still in flight may also succeed.
            Some(promotion) => promotion.last_error.take(),
            // A previous supervisor left a promotion pending. End it, because a pending epoch blocks other bootstraps.
            None if is_non_primary && member_state.pending_epoch().is_some() => {
                Some("the promotion is no longer requested".to_owned())
            }
            None => return Vec::new(),
        };
        self.pending = None;
        let log = abort_reason.map(|reason| LogEvent::warn("promotion.aborted", &[("reason", &reason)]).into());
        log.into_iter().chain([SupervisorCommand::Inspect(AfterInspection::EndPromotion)]).collect()
    }

    /// Records the result of a `pc.bootstrap` attempt. Returns its error, unless that repeats the previous one.
    pub fn record_attempt(&mut self, result: Result<(), String>) -> Option<String> {
        let promotion = self.pending.as_mut()?;
        promotion.retry_timer.finish();
        let previous = std::mem::replace(&mut promotion.last_error, result.err());
        promotion.last_error.clone().filter(|error| previous.as_ref() != Some(error))
    }
}

impl Supervisor {
    pub(crate) fn begin_promotion(&mut self, operation_id: Uuid) {
        if let SupervisorStage::Running(server) = &mut self.stage {
            server.promotion = PromotionTracker::for_operation(operation_id, self.now);
        }
    }

    pub(crate) fn on_pc_bootstrap_returned(&mut self, result: Result<(), String>) {
        if let SupervisorStage::Running(server) = &mut self.stage
            && let Some(reason) = server.promotion.record_attempt(result)
        {
            let next = "retrying the promotion until the member is primary";
            self.log(LogEvent::warn("promotion.refused", &[("reason", &reason), ("next", &next)]));
        }
    }

    /// Stops retrying `pc.bootstrap` once the new epoch is no longer pending on disk.
    pub(crate) fn finish_promotion_if_committed(&mut self) {
        if let SupervisorStage::Running(server) = &mut self.stage
            && self.member_state.pending_epoch().is_none()
            && server.promotion.pending.take().is_some()
        {
            self.log(LogEvent::info("promoted", &[]));
        }
    }

    /// Resolves the pending epoch of a promotion that is no longer retried.
    pub(crate) fn end_promotion(&mut self, local: &LocalSnapshot) {
        self.apply(self.transitions().on_promotion_ended(local.saved_view()), AfterEffects::RetryOnFailure);
    }
}
