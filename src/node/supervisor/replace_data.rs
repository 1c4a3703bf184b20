//! A person gives this member's data up, or has restored data take its place.

use std::path::PathBuf;

use anyhow::Result;
use galera::log_markers::{LogMarkerKind, last_started_pid};
use galera::position::Position;
use galera::uuid::Uuid;
use host::control_socket::ControlReply;
use host::datadir::{DataDir, RESTORE_DIR_SUFFIX};
use host::files::rename_durably;
use host::{log, mariadbd};
use protocol::state::MemberState;
use protocol::supervisor::transitions::Effect;
use protocol::supervisor::transitions::replace_data::{AbandonOptions, InstallBackupParams};
use protocol::types::datadir::ABANDONED_PREFIX;
use protocol::types::epoch::EpochHistory;
use serde_json::json;

use super::SupervisorRuntime;
use super::executor::log_persist_failure;
use super::reply_message::SupervisorReplyMessage;

impl SupervisorRuntime {
    pub(super) fn handle_abandon(&mut self, expected_position: Option<Position>, keep: bool) -> Result<ControlReply> {
        // Galera's log has it before SQL is asked the next time.
        let inconsistent =
            || mariadbd::last_run_markers(&self.config).iter().any(|line| line.kind == LogMarkerKind::Inconsistent);
        if self.running_server().is_some() && inconsistent() {
            self.update_state(MemberState::mark_inconsistent)?;
        }
        self.reload_state_if_unreadable();
        let (name, path) = self.abandoned_datadir_location();
        let options = AbandonOptions { dir_suffix: name.clone(), delete: !keep };
        let mut effects = match self.transitions().on_abandon_request(
            self.phase(),
            &self.position_status,
            expected_position,
            options,
        ) {
            Ok(effects) => effects,
            Err(reason) => return Ok(self.refusal_reply(&reason)),
        };
        let Some(abandon_index) = effects.iter().position(|effect| matches!(effect, Effect::AbandonDatadir(_))) else {
            return self.execute_effects(effects).map(|()| ControlReply::in_progress(self.activity_text()));
        };
        self.journal
            .record_event("data.abandoned", json!({ "standing": self.position_status, "kept": keep, "as": name }));
        let afterwards = effects.split_off(abandon_index + 1);
        self.execute_effects_guarding_datadir(effects)?;
        // Where a full disk does not take that, the data is gone all the same, and is found to be.
        self.execute_effects(afterwards).unwrap_or_else(log_persist_failure);
        let message = if keep {
            SupervisorReplyMessage::DataQuarantined(&path)
        } else {
            SupervisorReplyMessage::DeletingData(&path)
        }
        .to_string();
        log::warn("data.abandoned", &[("position", &self.position_status), ("data", &message)]);
        self.grant_local_maintenance_override("galera-ctl rejoin");
        self.reload_after_data_replaced();
        Ok(ControlReply::done(message))
    }

    pub(super) fn handle_install_backup(
        &mut self,
        operation_id: Uuid,
        epoch_history: EpochHistory,
    ) -> Result<ControlReply> {
        self.reload_state_if_unreadable();
        let staged_state_uuid = DataDir::new(self.datadir.sibling_path(RESTORE_DIR_SUFFIX))
            .inspect()
            .grastate
            .content()
            .map(|state| state.uuid);
        let (epoch, last_logged_pid) =
            (epoch_history.latest().cloned(), last_started_pid(&mariadbd::last_run_markers(&self.config)));
        let (name, path) = self.abandoned_datadir_location();
        let effects = match self.transitions().on_install_backup_request(
            self.phase(),
            InstallBackupParams { operation_id, epoch_history, staged_state_uuid, last_logged_pid },
            name,
        ) {
            Ok(effects) => effects,
            Err(reason) => return Ok(self.refusal_reply(&reason)),
        };
        self.journal.record_event("data.restored", json!({ "standing": self.position_status, "as": epoch }));
        let installed = self.execute_effects_guarding_datadir(effects);
        // Its data is aside, also where what follows has failed.
        if let Some(epoch) = epoch.filter(|_| path.exists()) {
            log::warn("data.restored", &[("proof", &epoch.proof), ("kept", &path.display())]);
            self.reload_after_data_replaced();
        }
        installed.map(|()| ControlReply::done(SupervisorReplyMessage::DataQuarantined(&path)))
    }

    /// For data that is given up now: what the name of its folder ends with, and that folder.
    fn abandoned_datadir_location(&self) -> (String, PathBuf) {
        let name = format!("{ABANDONED_PREFIX}{}", log::now_rfc3339().replace([':', '.'], "-"));
        let path = self.datadir.sibling_path(&name);
        (name, path)
    }

    /// A memory that could not be read may have been set aside without a new one being written.
    fn reload_after_data_replaced(&mut self) {
        self.reload_state_if_unreadable();
        self.reset_position_and_prepare();
    }

    pub(super) fn abandon_datadir(&self, options: &AbandonOptions) -> Result<()> {
        let path = self.datadir.quarantine(&options.dir_suffix)?;
        if options.delete {
            // Large data takes its time; what is left of it after a crash is named as given up.
            std::thread::spawn(move || {
                if let Err(e) = std::fs::remove_dir_all(&path) {
                    log::error("data.not_deleted", &[("data", &path.display()), ("why", &e)]);
                }
            });
        }
        Ok(())
    }

    pub(super) fn install_staged_backup(&self) -> Result<()> {
        rename_durably(&self.datadir.sibling_path(RESTORE_DIR_SUFFIX), &self.config.mariadb.data_dir)
    }
}
