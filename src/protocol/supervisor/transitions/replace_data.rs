//! What a member does whose data a person gives up: for a copy of the cluster's, or for what a backup restored.
//!
//! The data goes first, and then what is remembered of it. The other way round, data that was voted out could lie
//! there with nothing that tells so.

use galera::position::Position;
use galera::uuid::Uuid;

use super::requests::RequestError;
use super::stop::StopReason;
use super::{Effect, EffectBuilder, Transitions};
use crate::state::MemberState;
use crate::types::epoch::EpochHistory;
use crate::types::observation::SupervisorPhase;
use crate::types::position_status::PositionStatus;

/// What becomes of data that is given up.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AbandonOptions {
    /// What the name of its folder ends with from now on.
    pub dir_suffix: String,
    /// Whether that folder is deleted.
    pub delete: bool,
}

/// A person's order to go back to a backup.
#[derive(Debug, Clone)]
pub struct InstallBackupParams {
    /// By which the member must be held.
    pub operation_id: Uuid,
    /// The newest of these incarnations is that of the restored data.
    pub epoch_history: EpochHistory,
    /// The history of the data that lies ready, if any does.
    pub staged_state_uuid: Option<Uuid>,
    /// The last process in the error log: what it did was done to other data.
    pub last_logged_pid: Option<i32>,
}

impl Transitions<'_> {
    /// A person gives up its data, and `expects` that to stand there at most. Whether there is a cluster to get it from
    /// was looked at by who asks; here it is made sure that nothing runs on the data, and that it is what was meant.
    pub fn on_abandon_request(
        &self,
        phase: SupervisorPhase,
        position_status: &PositionStatus,
        expected_position: Option<Position>,
        options: AbandonOptions,
    ) -> Result<Vec<Effect>, RequestError> {
        // What was voted out runs on and takes part in nothing: it ends for this, and who asks asks again.
        if self.state.inconsistent && !is_stopped_phase(phase) {
            return Ok(vec![Effect::StopServer(StopReason::DataAbandoned)]);
        }
        if !is_stopped_phase(phase) {
            return Err(RequestError::ServerNotStopped);
        }
        if let Some(fence) = &self.fence {
            return Err(RequestError::FencedBy(fence.owner.clone()));
        }
        if position_status.upper_bound() != expected_position {
            return Err(RequestError::AbandonPositionMismatch(Box::new(position_status.clone())));
        }
        let mut builder = self.effect_builder();
        builder.push(Effect::AbandonDatadir(options));
        builder.overwrite_state(MemberState::forget_local_data);
        Ok(builder.effects)
    }

    /// Restored data takes the place of its own, which is kept under this `name`.
    pub fn on_install_backup_request(
        &self,
        phase: SupervisorPhase,
        params: InstallBackupParams,
        dir_suffix: String,
    ) -> Result<Vec<Effect>, RequestError> {
        self.require_fence(params.operation_id)?;
        if !is_stopped_phase(phase) {
            return Err(RequestError::ServerNotStopped);
        }
        if params.epoch_history.latest().is_none_or(|epoch| Some(epoch.state_uuid) != params.staged_state_uuid) {
            return Err(RequestError::NoStagedBackup);
        }
        let mut builder = self.effect_builder();
        // Both go aside in one step: so a person can take all of this back, wherever it is interrupted.
        builder.push(Effect::CopyStateIntoDatadir);
        builder.push(Effect::AbandonDatadir(AbandonOptions { dir_suffix, delete: false }));
        // Without data, this member begins nothing: each step from here on can be done again by another run.
        builder.overwrite_state(|state| state.reset_for_backup_restore(params.epoch_history, params.last_logged_pid));
        builder.push(Effect::InstallBackup);
        Ok(builder.effects)
    }
}

/// Whether its `mariadbd` is down, and its position was looked for.
fn is_stopped_phase(phase: SupervisorPhase) -> bool {
    matches!(phase, SupervisorPhase::Waiting | SupervisorPhase::Fenced)
}

impl EffectBuilder {
    /// A memory that cannot be read is written over too: what it told of is over, as a person decided.
    fn overwrite_state(&mut self, change: impl FnOnce(&mut MemberState)) {
        if self.state.read_error.is_none() {
            return self.update_state(change);
        }
        self.state = MemberState::default();
        change(&mut self.state);
        self.push(Effect::SaveState(Box::new(self.state.clone())));
    }
}
