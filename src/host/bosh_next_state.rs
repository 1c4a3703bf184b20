//! What BOSH is about to do beyond a stop. It tells `pre-stop` by variables, and not the drain, so that one
//! leaves them for the other.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use protocol::rules::leave::LeaveIntent;
use serde::{Deserialize, Serialize};

use crate::config::MemberPaths;
use crate::files::{read_if_exists, remove_durably, write_atomically};

/// Left by a `pre-stop` longer ago than this, it is of another stop that never came to its drain.
const MAX_AGE: Duration = Duration::from_secs(3600);

/// Two of them; `keep` or `delete`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoshNextState {
    /// `BOSH_INSTANCE_NEXT_STATE`
    pub instance: String,
    /// `BOSH_DEPLOYMENT_NEXT_STATE`
    pub deployment: String,
}

impl BoshNextState {
    /// As BOSH passes it.
    pub fn from_env() -> BoshNextState {
        let variable = |name: &str| std::env::var(name).unwrap_or_default();
        BoshNextState {
            instance: variable("BOSH_INSTANCE_NEXT_STATE"),
            deployment: variable("BOSH_DEPLOYMENT_NEXT_STATE"),
        }
    }

    /// What that means for the gate. Whatever is not said is kept.
    pub fn leave_intent(&self) -> LeaveIntent {
        LeaveIntent { deployment_deleted: self.deployment == "delete", instance_deleted: self.instance == "delete" }
    }

    /// Leaves it for the drain. On a tmpfs: after a reboot nothing of it is true.
    pub fn save_for_drain(&self, paths: &MemberPaths) -> Result<()> {
        write_atomically(&state_file_path(paths), &serde_json::to_vec(self).context("write the next state")?, 0o640)
    }

    /// What `pre-stop` left. Nothing, or nothing that can be read, means: all is kept.
    pub fn load_saved(paths: &MemberPaths) -> BoshNextState {
        let path = state_file_path(paths);
        let age = std::fs::metadata(&path).and_then(|m| m.modified()).ok().and_then(|at| at.elapsed().ok());
        let saved = read_if_exists(&path).ok().flatten().and_then(|text| serde_json::from_str(&text).ok());
        saved.filter(|_| age.is_some_and(|age| age < MAX_AGE)).unwrap_or_default()
    }

    /// The stop that it was left for is over, or does not come about.
    pub fn remove_saved(paths: &MemberPaths) {
        let _ = remove_durably(&state_file_path(paths));
    }
}

fn state_file_path(paths: &MemberPaths) -> PathBuf {
    paths.run_dir.join("next-state.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: Q5
    #[test]
    fn state_saved_by_pre_stop_is_valid_for_one_stop() {
        let dir = tempfile::tempdir().unwrap();
        let paths = MemberPaths {
            state_dir: dir.path().into(),
            run_dir: dir.path().into(),
            log_dir: dir.path().into(),
            tmp_dir: dir.path().into(),
            seed_file: dir.path().into(),
            private_files: Vec::new(),
            persistent_disk: None,
        };
        let scale_in = BoshNextState { instance: "delete".into(), deployment: "keep".into() };
        scale_in.save_for_drain(&paths).unwrap();
        assert_eq!(
            BoshNextState::load_saved(&paths).leave_intent(),
            LeaveIntent { deployment_deleted: false, instance_deleted: true }
        );
        BoshNextState::remove_saved(&paths);
        assert_eq!(BoshNextState::load_saved(&paths), BoshNextState::default());
        std::fs::write(state_file_path(&paths), "{").unwrap();
        assert_eq!(BoshNextState::load_saved(&paths).leave_intent(), LeaveIntent::default());
    }
}
