//! Quarantines the data directory before a state transfer could overwrite commits that the cluster may not have.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use host::datadir_and_galera_files::DataDir;
use host::log;
use host::observe::free_disk_bytes;
use protocol::shell_commands::ABANDON_DATA_COMMAND;
use protocol::state::MemberState;
use protocol::supervisor::activity_text::SupervisorActivity;
use protocol::supervisor::stopped::StoppedEvent;
use protocol::types::datadir::QUARANTINE_PREFIX;
use serde_json::json;

use super::{SupervisorEvent, SupervisorRuntime, SupervisorStage};

impl SupervisorRuntime {
    /// Quarantines the data directory on a background thread, because measuring its size can be slow. The supervisor
    /// then makes a new start decision with an empty data directory.
    pub(super) fn start_datadir_quarantine(&mut self) {
        self.set_stage(SupervisorStage::PreparingDatadir);
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        std::thread::spawn(move || {
            let datadir = DataDir::new(&config.mariadb.data_dir);
            let result =
                quarantine_if_space_allows(&datadir, free_disk_bytes(&config.paths.state_dir).unwrap_or_default());
            let _ = events.send(SupervisorEvent::QuarantineFinished(result));
        });
    }

    /// Continues with an empty data directory after a successful quarantine. After a failure, keeps the data and
    /// publishes the error as the reason for refusing to join.
    pub(super) fn on_quarantine_finished(&mut self, result: Result<PathBuf>) -> Result<()> {
        match result {
            Ok(path) => {
                log::warn("data.quarantined", &[("position", &self.position_status), ("data", &path.display())]);
                self.journal
                    .record_event("data.quarantined", json!({ "position_status": self.position_status, "path": path }));
                self.update_state(MemberState::reset_local_data_fields)?;
                self.reset_position_and_prepare_datadir();
            }
            Err(e) => {
                let reason = format!("{e:#}");
                self.enter_waiting_stage(&SupervisorActivity::QuarantineFailed(reason.clone()));
                // Back off: this only succeeds once an operator has freed disk space.
                self.handle_stopped_event(StoppedEvent::LocalFailure);
                if let SupervisorStage::Waiting { join_refusal, .. } = &mut self.stage {
                    *join_refusal = Some(reason.clone());
                }
                // Only the status advises discarding the data. A log line is read after the advice has expired.
                log::error("data.quarantine_failed", &[("reason", &reason.trim_end_matches(&discard_advice()))]);
            }
        }
        Ok(())
    }
}

fn discard_advice() -> String {
    format!(". Free disk space, or discard the data: `{ABANDON_DATA_COMMAND} --delete`")
}

fn quarantine_if_space_allows(datadir: &DataDir, free_bytes: u64) -> Result<PathBuf> {
    let data_bytes = datadir.size_bytes()?;
    // The SST that follows needs about as much space as the current data.
    anyhow::ensure!(
        free_bytes > data_bytes + data_bytes / 10,
        "this member's data must be quarantined before an SST, because the cluster may lack some of its commits. The \
         data takes {} MiB, and {} MiB are free{}",
        data_bytes >> 20,
        free_bytes >> 20,
        discard_advice()
    );
    datadir.quarantine(&format!("{QUARANTINE_PREFIX}{}", log::now_rfc3339().replace([':', '.'], "-")))
}
