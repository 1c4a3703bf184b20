//! An operator's requests to replace this member's data: abandon it in order to rejoin, repair it from another member,
//! or install a restored backup.

use galera::log_markers::{LogMarkerKind, last_started_pid, log_markers_of_last_run};
use galera::position::Position;
use galera::uuid::Uuid;
use serde_json::json;

use super::Supervisor;
use super::command::AfterEffects;
use super::event::LocalSnapshot;
use super::requests::{RequestPlan, reply_after};
use super::transitions::Effect;
use super::transitions::fence_owner_requests::RequestError;
use super::transitions::replace_data::{AbandonOptions, InstallBackupParams};
use crate::log_event::LogEvent;
use crate::maintenance::gate::MAX_OVERRIDE_DURATION;
use crate::state::MemberState;
use crate::types::control::ControlReply;
use crate::types::datadir::{ABANDONED_PREFIX, timestamped_dir_suffix};
use crate::types::epoch::EpochHistory;

impl Supervisor {
    pub(super) fn plan_abandon(
        &self,
        expected_position: Option<Position>,
        quarantine: bool,
        local: &LocalSnapshot,
    ) -> RequestPlan {
        // The error log reports an inconsistency earlier than the next SQL probe would. A client can forge the line,
        // but not the zeroed `grastate.dat`.
        let is_inconsistent = self.running_server().is_some()
            && local.disk.grastate.content().is_none_or(|grastate| grastate.uuid.is_nil())
            && log_markers_of_last_run(&local.error_log).iter().any(|line| line.kind == LogMarkerKind::Inconsistent);
        let mut effects =
            if is_inconsistent { self.transitions().update_state(MemberState::mark_inconsistent) } else { Vec::new() };
        let ((name, path), status) = (self.abandoned_datadir_location(local), &self.recovered.position_status);
        let options = AbandonOptions { dir_suffix: name.clone(), delete: !quarantine };
        let transitions = self.transitions().after(&effects);
        effects.extend(transitions.on_abandon_request(self.phase(), status, expected_position, options)?);

        let message = if quarantine { format!("kept in {path}") } else { format!("{path} is being deleted") };
        let event = LogEvent::warn("data.abandoned", &[("position", status), ("data", &message)])
            .with_journal(json!({ "position_status": status, "quarantined": quarantine, "name": name }));
        if !log_after_move(&mut effects, event) {
            return reply_after(effects, ControlReply::in_progress("stopping mariadbd and recovering its position"));
        }
        Ok((effects, AfterEffects::ConfirmAbandon(message)))
    }

    /// Replies to an abandon request once the data is gone, and lets the member rejoin even in maintenance mode.
    pub(super) fn confirm_abandon(&mut self, message: &str) {
        self.maintenance_gate.grant_override("galera-ctl rejoin", self.now + MAX_OVERRIDE_DURATION);
        self.reply(ControlReply::done(message));
    }

    pub(super) fn plan_repair(&self, operation_id: Uuid, source: &str, local: &LocalSnapshot) -> RequestPlan {
        let ((name, path), status) = (self.abandoned_datadir_location(local), &self.recovered.position_status);
        let planned = self.transitions().on_repair_request(operation_id, self.phase(), status, source, name.clone());
        if planned == Err(RequestError::ServerNotStopped) {
            return reply_after(Vec::new(), ControlReply::in_progress(self.activity_text()));
        }
        let mut effects = planned?;
        let event = LogEvent::warn("data.abandoned", &[("position", status), ("data", &format!("kept in {path}"))])
            .with_journal(json!({ "position_status": status, "quarantined": true, "name": name, "source": source }));
        if !log_after_move(&mut effects, event) {
            return reply_after(effects, ControlReply::done("This member has no data to quarantine."));
        }
        reply_after(effects, ControlReply::done(format!("The old data is kept in {path}.")))
    }

    pub(super) fn plan_repair_cancellation(&self) -> RequestPlan {
        let message = match self.member_state.join.repair_source {
            Some(_) => "The repair is canceled. The next SST can come from any member that does not differ.",
            None => "No repair is in progress on this member.",
        };
        reply_after(self.transitions().update_state(|state| state.set_repair_source(None)), ControlReply::done(message))
    }

    pub(super) fn plan_restore(
        &self,
        operation_id: Uuid,
        epoch_history: EpochHistory,
        local: &LocalSnapshot,
    ) -> RequestPlan {
        let (name, path) = self.abandoned_datadir_location(local);
        let epoch = epoch_history.latest().ok_or(RequestError::NoStagedBackup)?;
        let event = LogEvent::warn("data.restored", &[("proof", &epoch.proof), ("quarantined", &path)])
            .with_journal(json!({ "position_status": self.recovered.position_status, "epoch": epoch }));
        let params = InstallBackupParams {
            operation_id,
            epoch_history,
            staged_state_uuid: local.staged_state_uuid,
            last_logged_pid: last_started_pid(&log_markers_of_last_run(&local.error_log)),
        };
        let mut effects = self.transitions().on_install_backup_request(self.phase(), params, name)?;
        log_after_move(&mut effects, event);
        reply_after(effects, ControlReply::done(format!("kept in {path}")))
    }

    /// Returns the name suffix and the full path of the directory to which abandoned data is moved.
    fn abandoned_datadir_location(&self, local: &LocalSnapshot) -> (String, String) {
        let suffix = timestamped_dir_suffix(ABANDONED_PREFIX, &local.taken_at);
        let path = self.settings.data_dir.with_extension(&suffix);
        (suffix, path.display().to_string())
    }
}

/// Inserts `event` right after the effect that moves the data directory, so that it is logged even if a later effect
/// fails. Returns false if there is no such effect.
fn log_after_move(effects: &mut Vec<Effect>, event: LogEvent) -> bool {
    let Some(index) = effects.iter().position(|effect| matches!(effect, Effect::AbandonDatadir(_))) else {
        return false;
    };
    effects.insert(index + 1, Effect::Log(event));
    true
}
