//! Simulated in-place promotion with `pc.bootstrap`. Galera either executes the request or silently drops it, and the
//! production [`PromotionTracker`] decides whether to retry.

use std::time::{Duration, Instant};

use protocol::supervisor::command::{AfterInspection, SupervisorCommand};
use protocol::supervisor::running::promotion::PromotionTracker;

use crate::observe::cached_observation;
use crate::world::{SimPromotion, SimServerState, SimWorld, SupervisorMutation};

impl SimWorld {
    /// Makes the component of member `i` primary, even if the operation that requested it has just ended.
    pub fn complete_promotion(&mut self, i: usize) {
        let SimServerState::Live { component, primary: false, .. } = self.nodes[i].server else { return };
        self.install_primary_view(component, true);
        self.merge_components();
    }

    /// Returns the supervisor's next step, a retry or the end of the promotion, ten seconds after `pc.bootstrap`
    /// returned OK.
    pub fn retry_or_finish_promotion(&self, i: usize) -> Option<SupervisorCommand> {
        let node = &self.nodes[i];
        let (start, is_non_primary) = (Instant::now(), cached_observation(self, i).is_non_primary());
        let tick = |tracker: &mut PromotionTracker, now| {
            tracker.on_tick(node.fence.as_ref(), &node.member_state, is_non_primary, now)
        };
        let mut tracker = PromotionTracker::default();
        if let Some(SimPromotion { operation_id, .. }) = node.promotion {
            tracker = PromotionTracker::for_operation(operation_id, start);
        }
        let mut commands = tick(&mut tracker, start);
        if commands.contains(&SupervisorCommand::SetPcBootstrap) {
            tracker.record_attempt(Ok(()));
            commands = tick(&mut tracker, start + Duration::from_secs(10));
        }
        commands.into_iter().find(|command| match command {
            SupervisorCommand::SetPcBootstrap => self.mutation != Some(SupervisorMutation::SkipPromotionRetry),
            command => *command == SupervisorCommand::Inspect(AfterInspection::EndPromotion),
        })
    }

    /// Executes the command that [`Self::retry_or_finish_promotion`] returns.
    pub fn run_next_promotion_command(&mut self, i: usize) {
        match self.retry_or_finish_promotion(i) {
            Some(SupervisorCommand::SetPcBootstrap) => self.set_promotion_in_flight(i, true),
            Some(_) => {
                self.nodes[i].promotion = None;
                self.execute_effects(i, self.transitions(i).on_promotion_ended(self.nodes[i].saved_view.as_ref()));
            }
            None => {}
        }
    }

    pub fn set_promotion_in_flight(&mut self, i: usize, in_flight: bool) {
        self.nodes[i].promotion = self.nodes[i].promotion.map(|promotion| SimPromotion { in_flight, ..promotion });
    }
}
