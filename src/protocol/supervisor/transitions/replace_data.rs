//! Transitions for an operator's request to replace a member's data, with an SST from the cluster or with a restored
//! backup.
//!
//! The data directory is moved first, and the member state is reset second. In the opposite order, a power failure
//! could leave inconsistent data in place without the flag that marks it.

use galera::position::Position;
use galera::uuid::Uuid;

use super::fence_owner_requests::RequestError;
use super::stop::StopReason;
use super::{Effect, EffectBuilder, Transitions};
use crate::state::MemberState;
use crate::types::epoch::EpochHistory;
use crate::types::observation::SupervisorPhase;
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// Options for disposing of a data directory that an operator has abandoned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AbandonOptions {
    /// Suffix for the name of the renamed directory.
    pub dir_suffix: String,
    /// Whether to delete the directory instead of keeping it.
    pub delete: bool,
}

/// Parameters of an operator's request to replace a member's data with a restored backup.
#[derive(Debug, Clone)]
pub struct InstallBackupParams {
    /// The restore operation that sent the request. Must match the operation ID of the member's fence.
    pub operation_id: Uuid,
    /// The new epoch history. Its latest epoch belongs to the restored data.
    pub epoch_history: EpochHistory,
    /// State UUID of the restored data that is staged on this member; `None` if nothing is staged.
    pub staged_state_uuid: Option<Uuid>,
    /// PID of the last `mariadbd` in the error log. Its log lines describe the old data and must be ignored afterwards.
    pub last_logged_pid: Option<i32>,
}

impl Transitions<'_> {
    /// Handles an operator's request to abandon this member's data.
    ///
    /// Checks that `mariadbd` is down, the member is not fenced, and the data's position (or upper bound) equals
    /// `expected_position`. The caller must have checked that a cluster exists to supply an SST.
    pub fn on_abandon_request(
        &self,
        phase: SupervisorPhase,
        position_status: &PositionStatus,
        expected_position: Option<Position>,
        options: AbandonOptions,
    ) -> Result<Vec<Effect>, RequestError> {
        // An inconsistent member's `mariadbd` is still running. Stop it now; the caller then repeats the request.
        if self.state.data.is_inconsistent() && !is_stopped_phase(phase) {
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
        builder.overwrite_state(MemberState::reset_local_data_fields);
        Ok(builder.effects)
    }

    /// Quarantines the data directory under a name ending in `dir_suffix`, and makes `source` the only donor. A member
    /// without data of its own only changes its donor.
    pub fn on_repair_request(
        &self,
        operation_id: Uuid,
        phase: SupervisorPhase,
        position_status: &PositionStatus,
        source: &str,
        dir_suffix: String,
    ) -> Result<Vec<Effect>, RequestError> {
        self.require_fence(operation_id)?;
        if !is_stopped_phase(phase) {
            return Err(RequestError::ServerNotStopped);
        }
        let mut builder = self.effect_builder();
        // Save the source before the data moves. Otherwise a power failure could lead to an SST from any member.
        builder.update_state(|state| state.set_repair_source(Some(source)));
        let has_no_data = matches!(
            position_status,
            PositionStatus::Empty | PositionStatus::Unknown { reason: UnknownPositionReason::SstInterrupted, .. }
        );
        if !has_no_data || self.state.read_error().is_some() {
            builder.push(Effect::AbandonDatadir(AbandonOptions { dir_suffix, delete: false }));
            builder.overwrite_state(|state| {
                state.reset_local_data_fields();
                state.set_repair_source(Some(source));
            });
        }
        Ok(builder.effects)
    }

    /// Replaces the data directory with the staged backup. The old directory is kept under a name ending in
    /// `dir_suffix`.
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
        // Copy the state into the directory so that one rename saves both. An operator can then undo the restore
        // wherever it was interrupted.
        builder.push(Effect::CopyStateIntoDatadir);
        builder.push(Effect::AbandonDatadir(AbandonOptions { dir_suffix, delete: false }));
        // Reset the state before installing the backup. Without data the member cannot bootstrap, so another run can
        // repeat each remaining step.
        builder.overwrite_state(|state| state.reset_for_backup_restore(params.epoch_history, params.last_logged_pid));
        builder.push(Effect::InstallBackup);
        Ok(builder.effects)
    }
}

/// Returns whether `mariadbd` is down and position recovery has finished.
fn is_stopped_phase(phase: SupervisorPhase) -> bool {
    matches!(phase, SupervisorPhase::Waiting | SupervisorPhase::Fenced)
}

impl EffectBuilder {
    /// Applies `change` to the member state and adds a save. Unlike `update_state`, also replaces an unreadable state,
    /// because the operator has discarded the data that it described.
    fn overwrite_state(&mut self, change: impl FnOnce(&mut MemberState)) {
        if self.state.read_error().is_none() {
            return self.update_state(change);
        }
        self.state = MemberState::default();
        change(&mut self.state);
        self.push(Effect::SaveState(Box::new(self.state.clone())));
    }
}
