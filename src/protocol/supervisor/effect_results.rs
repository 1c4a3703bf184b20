//! Hands a transition's effects to the executor, and updates the supervisor with those that succeeded.
//!
//! The supervisor acts on a change only once it is on disk. For example, a bootstrap begins when
//! [`Effect::StartServer`] is reported as applied, which implies that the fence and the pending epoch were saved.

use super::activity_text::SupervisorActivity;
use super::command::{AfterEffects, SupervisorCommand};
use super::event::EffectsOutcome;
use super::running::post_sync::PostSyncResult;
use super::transitions::{Effect, Transitions};
use super::{Supervisor, SupervisorStage};
use crate::log_event::LogEvent;
use crate::state::MemberState;
use crate::types::control::ControlReply;
use crate::types::fence::ActiveFence;
use crate::types::server_process::ProcessId;

impl Supervisor {
    /// Returns the transition functions, bound to this member's current state and fence.
    pub(super) fn transitions(&self) -> Transitions<'_> {
        Transitions {
            member_name: &self.settings.local_member.name,
            cluster_name: &self.settings.cluster.name,
            state: &self.member_state,
            previous_state: self.previous_member_state.as_ref(),
            fence: self.current_fence(),
        }
    }

    /// Executes `effects`, then continues with `next`.
    ///
    /// [`Effect::SaveState`] holds a whole member state, so no earlier command for the same event may change that
    /// state. The tests check this for every command.
    pub(super) fn apply(&mut self, effects: Vec<Effect>, next: AfterEffects) {
        // Revoke the permission to start at once, so that it stays revoked even if the write fails.
        let revokes_start = effects.iter().any(|effect| matches!(effect, Effect::SaveFence(f) if !f.start_allowed));
        if let Some(active) = self.fence.as_mut().filter(|_| revokes_start) {
            active.fence.start_allowed = false;
        }
        self.commands.push(SupervisorCommand::Apply(effects, next));
    }

    /// Saves the member state with `update` applied, then continues with `next`.
    pub(super) fn update_state(&mut self, update: impl FnOnce(&mut MemberState), next: AfterEffects) {
        self.apply(self.transitions().update_state(update), next);
    }

    /// Reloads the member state if it was unreadable. An operator may have restored the file, and the peers see what is
    /// on disk.
    pub(super) fn reload_state_if_unreadable(&mut self) {
        if self.member_state.read_error().is_some() {
            self.commands.push(SupervisorCommand::LoadState);
        }
    }

    pub(super) fn on_effects_applied(&mut self, outcome: EffectsOutcome, next: AfterEffects) {
        let was_data_moved = outcome.applied.iter().any(|effect| matches!(effect, Effect::AbandonDatadir(_)));
        for effect in outcome.applied {
            self.on_effect_applied(effect, outcome.started_process);
        }
        match outcome.error {
            None => self.continue_after_effects(next),
            Some(reason) => self.on_effect_failed(reason, next, was_data_moved),
        }
    }

    fn on_effect_applied(&mut self, effect: Effect, started_process: Option<ProcessId>) {
        match effect {
            Effect::SaveState(state) => self.member_state = *state,
            Effect::SaveFence(fence) => self.fence = Some(ActiveFence { fence, requested_at: self.now }),
            Effect::RemoveFence => self.forget_fence(),
            Effect::QuarantineDatadir(_) => self.set_stage(SupervisorStage::Preparing),
            Effect::AbandonDatadir(_) => {
                // An unreadable state file may have been moved away without a new one being written.
                self.reload_state_if_unreadable();
                self.forget_position_and_prepare_datadir();
            }
            Effect::StartServer(options) => {
                if let Some(process) = started_process {
                    self.on_server_started(process, &options);
                }
            }
            // A shutdown stops the server anyway, and keeps its own client drain and timeout.
            Effect::StopServer(_) if self.is_shutting_down => {}
            Effect::StopServer(reason) => self.begin_stop(reason, self.settings.stop_timeout),
            Effect::Reevaluate => self.enter_waiting_stage(&SupervisorActivity::PollingPeersForRequestedJoin),
            Effect::CoordinateBootstrap(proof, reachable) => self.start_auto_bootstrap(&proof, &reachable),
            Effect::SaveOperationOutcome(_)
            | Effect::WriteGrastateUuid(_)
            | Effect::ClearGrastateSeqno
            | Effect::ResetStateUuid
            | Effect::SetSafeToBootstrap
            | Effect::MoveGvwstate
            | Effect::CopyStateIntoDatadir
            | Effect::InstallBackup
            | Effect::Log(_) => {}
        }
    }

    fn continue_after_effects(&mut self, next: AfterEffects) {
        match next {
            AfterEffects::RetryOnFailure | AfterEffects::LogFailure | AfterEffects::FinishSstFsync => {}
            AfterEffects::PublishPosition(status) => self.publish_position(*status),
            AfterEffects::PrepareEmptyDatadir => self.forget_position_and_prepare_datadir(),
            AfterEffects::ClearPcRecoveryBaseline => self.clear_pc_recovery_baseline(),
            AfterEffects::FinishPostSyncStep(result) => self.on_post_sync_result(result),
            AfterEffects::Reply(reply) => self.reply(reply),
            AfterEffects::ConfirmFence => self.confirm_fence(),
            AfterEffects::ConfirmAbandon(message) => self.confirm_abandon(&message),
            AfterEffects::SendStopSignal { remaining_component, preserve_gvwstate, is_server_alive } => {
                self.send_stop_signal(remaining_component, preserve_gvwstate, is_server_alive);
            }
            AfterEffects::FinishStop { is_clean } => self.finish_stop(is_clean),
        }
    }

    fn on_effect_failed(&mut self, reason: String, next: AfterEffects, was_data_moved: bool) {
        let save_failed = LogEvent::error("state.save_failed", &[("reason", &reason)]);
        match next {
            AfterEffects::RetryOnFailure
            | AfterEffects::PublishPosition(_)
            | AfterEffects::PrepareEmptyDatadir
            | AfterEffects::ClearPcRecoveryBaseline => self.on_step_failed(reason),
            AfterEffects::FinishPostSyncStep(_) => self.on_post_sync_result(PostSyncResult::OriginFailed(reason)),
            AfterEffects::FinishSstFsync => {
                self.log(save_failed);
                self.sst_fsync.delay_retry(self.now);
            }
            AfterEffects::Reply(_) | AfterEffects::ConfirmFence => self.refuse_failed_request(&reason),
            AfterEffects::ConfirmAbandon(_) if !was_data_moved => self.refuse_failed_request(&reason),
            AfterEffects::ConfirmAbandon(_)
            | AfterEffects::LogFailure
            | AfterEffects::SendStopSignal { .. }
            | AfterEffects::FinishStop { .. } => {
                self.log(save_failed);
                self.continue_after_effects(next);
            }
        }
    }

    fn refuse_failed_request(&mut self, reason: &str) {
        self.log(LogEvent::error("request.failed", &[("reason", &reason)]));
        self.reply(ControlReply::refused(reason));
    }
}
