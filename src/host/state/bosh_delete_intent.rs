//! Whether BOSH is about to delete the instance or the deployment. BOSH passes this to `pre-stop` in environment
//! variables but not to drain, so `pre-stop` saves it in a file for drain.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use protocol::rules::leave::BoshStopIntent;
use serde::{Deserialize, Serialize};

use crate::config::MemberPaths;
use crate::files::{read_if_exists, remove_durably, write_atomically};

/// Maximum age of the delete intent that `pre-stop` saved. An older one is ignored: it belongs to an earlier stop that
/// never reached drain.
const MAX_AGE: Duration = Duration::from_hours(1);

/// BOSH's plan for the instance and the deployment after the current stop. Each value is `keep` or `delete`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoshDeleteIntent {
    /// Whether BOSH will `keep` or `delete` the VM, from `BOSH_VM_NEXT_STATE`.
    pub vm: String,
    /// Whether BOSH will `keep` or `delete` this instance, from `BOSH_INSTANCE_NEXT_STATE`.
    pub instance: String,
    /// Whether BOSH will `keep` or `delete` the deployment, from `BOSH_DEPLOYMENT_NEXT_STATE`.
    pub deployment: String,
}

impl BoshDeleteIntent {
    /// Reads the variables that BOSH passes to `pre-stop`.
    pub fn from_env() -> BoshDeleteIntent {
        let variable = |name: &str| std::env::var(name).unwrap_or_default();
        BoshDeleteIntent {
            vm: variable("BOSH_VM_NEXT_STATE"),
            instance: variable("BOSH_INSTANCE_NEXT_STATE"),
            deployment: variable("BOSH_DEPLOYMENT_NEXT_STATE"),
        }
    }

    /// Converts BOSH's next state into the input of the leave rule. An unset value means `keep`.
    pub fn leave_intent(&self) -> BoshStopIntent {
        BoshStopIntent {
            deployment_deleted: self.deployment == "delete",
            instance_deleted: self.instance == "delete",
            restarts: self.vm == "delete" && self.instance != "delete",
        }
    }

    /// Saves the next state for the drain script. The file is on a tmpfs, because it is obsolete after a reboot.
    pub fn save_for_drain(&self, paths: &MemberPaths) -> Result<()> {
        write_atomically(
            &state_file_path(paths),
            &serde_json::to_vec(self).context("could not save BOSH's next state for the drain script")?,
            0o640,
        )
    }

    /// Loads the state that `pre-stop` saved. A missing, unreadable or expired file means that nothing is being
    /// deleted.
    pub fn load_saved(paths: &MemberPaths) -> BoshDeleteIntent {
        let path = state_file_path(paths);
        let age = std::fs::metadata(&path).and_then(|m| m.modified()).ok().and_then(|at| at.elapsed().ok());
        let saved = read_if_exists(&path).ok().flatten().and_then(|text| serde_json::from_str(&text).ok());
        saved.filter(|_| age.is_some_and(|age| age < MAX_AGE)).unwrap_or_default()
    }

    /// Removes the delete intent that `pre-stop` saved, once the stop has finished or was refused.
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
        let scale_in = BoshDeleteIntent { vm: "delete".into(), instance: "delete".into(), deployment: "keep".into() };
        scale_in.save_for_drain(&paths).unwrap();
        assert_eq!(
            BoshDeleteIntent::load_saved(&paths).leave_intent(),
            BoshStopIntent { instance_deleted: true, ..BoshStopIntent::default() }
        );
        BoshDeleteIntent::remove_saved(&paths);
        assert_eq!(BoshDeleteIntent::load_saved(&paths), BoshDeleteIntent::default());
        std::fs::write(state_file_path(&paths), "{").unwrap();
        assert_eq!(BoshDeleteIntent::load_saved(&paths).leave_intent(), BoshStopIntent::default());
    }
}
