//! Before a state transfer may overwrite data of which it is not known that the cluster has all of it, that data is set
//! aside.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use host::datadir::DataDir;
use host::datadir_refusal::DatadirRefusal;
use host::log;
use host::observe::free_disk_bytes;
use protocol::state::MemberState;
use protocol::supervisor::status::SupervisorActivity;
use protocol::supervisor::stopped::StoppedEvent;
use protocol::types::datadir::QUARANTINE_PREFIX;
use serde_json::json;

use super::{SupervisorEvent, SupervisorRuntime, SupervisorStage};

impl SupervisorRuntime {
    /// Sets the data aside; measuring it may take long. This member decides anew without it.
    pub(super) fn start_quarantine(&mut self) {
        self.set_stage(SupervisorStage::PreparingDatadir);
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        std::thread::spawn(move || {
            let datadir = DataDir::new(&config.mariadb.data_dir);
            let result =
                quarantine_if_space_allows(&datadir, free_disk_bytes(&config.paths.state_dir).unwrap_or_default());
            let _ = events.send(SupervisorEvent::QuarantineFinished(result));
        });
    }

    /// The data is aside, and the member begins without any; or it stays, and why.
    pub(super) fn on_quarantine_finished(&mut self, result: Result<PathBuf>) -> Result<()> {
        match result {
            Ok(path) => {
                log::warn("data.kept_aside", &[("position", &self.position_status), ("data", &path.display())]);
                self.journal
                    .record_event("data.kept_aside", json!({ "standing": self.position_status, "kept_as": path }));
                self.update_state(MemberState::forget_local_data)?;
                self.reset_position_and_prepare();
            }
            Err(e) => {
                let reason = format!("{e:#}");
                self.enter_waiting_stage(&SupervisorActivity::QuarantineFailed(reason.clone()));
                // A person makes room; nothing else changes it.
                self.handle_stopped_event(StoppedEvent::LocalFailure);
                if let SupervisorStage::Waiting { join_refusal, .. } = &mut self.stage {
                    *join_refusal = Some(reason.clone());
                }
                log::warn("data.not_kept", &[("why", &reason)]);
            }
        }
        Ok(())
    }
}

fn quarantine_if_space_allows(datadir: &DataDir, free_bytes: u64) -> Result<PathBuf> {
    let data_bytes = datadir.size_bytes()?;
    // A copy of the cluster's data is about as large as this one.
    anyhow::ensure!(
        free_bytes > data_bytes + data_bytes / 10,
        DatadirRefusal::NoSpaceToQuarantine { data_bytes, free_bytes }
    );
    datadir.quarantine(&format!("{QUARANTINE_PREFIX}{}", log::now_rfc3339().replace([':', '.'], "-")))
}
