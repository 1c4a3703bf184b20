//! Simulated in-place promotion with `pc.bootstrap`. Galera either executes the request or silently drops it, and the
//! production [`RunningState`] decides whether to retry.

use std::time::{Duration, Instant};

use protocol::supervisor::running::startup_watchdog::StartupTimeouts;
use protocol::supervisor::running::{RunningCommand, RunningContext, RunningEvent, RunningState};
use protocol::types::observation::StartMode;

use crate::observe::cached_observation;
use crate::world::{SimPromotion, SimServerState, SimWorld, SupervisorMutation};

impl SimWorld {
    /// Makes the component of member `i` primary, even if the operation that requested it has just ended.
    pub fn complete_promotion(&mut self, i: usize) {
        let SimServerState::Live { component, primary: false, .. } = self.nodes[i].server else { return };
        self.form_primary_component(component);
        self.set_view_bootstrap_flag(component);
        self.merge_components();
    }

    /// Returns the supervisor's next step, a retry or the end of the promotion, ten seconds after `pc.bootstrap`
    /// returned OK.
    pub fn retry_or_finish_promotion(&self, i: usize) -> Option<RunningCommand> {
        let node = &self.nodes[i];
        let timeouts = StartupTimeouts { pc_recovery: Duration::MAX, stall: Duration::MAX };
        let operation_id = node.promotion.map(|promotion| promotion.operation_id);
        let earlier_context = RunningContext { member_state: &node.member_state, operation_id, timeouts };
        let current_context =
            RunningContext { operation_id: node.fence.as_ref().map(|fence| fence.operation_id), ..earlier_context };
        let start = Instant::now();
        let mut server = RunningState::new(StartMode::Join, start);
        server.on_event(
            RunningEvent::SqlProbed(true, cached_observation(self, i).wsrep.clone().map(Box::new)),
            &earlier_context,
            start,
        );
        for event in operation_id.into_iter().flat_map(|id| {
            [RunningEvent::PromotionRequested(id), RunningEvent::Tick, RunningEvent::PcBootstrapReturned(Ok(()))]
        }) {
            server.on_event(event, &earlier_context, start);
        }
        let retries = self.mutation != Some(SupervisorMutation::SkipPromotionRetry);
        let commands = server.on_event(RunningEvent::Tick, &current_context, start + Duration::from_secs(10));
        commands
            .into_iter()
            .find(|command| *command == RunningCommand::EndPromotion || *command == RunningCommand::Promote && retries)
    }

    /// Executes the command that [`Self::retry_or_finish_promotion`] returns.
    pub fn run_retry_or_finish_promotion(&mut self, i: usize) {
        match self.retry_or_finish_promotion(i) {
            Some(RunningCommand::Promote) => self.set_promotion_in_flight(i, true),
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
