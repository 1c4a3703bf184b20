//! Persists the known differences on the member's persistent disk. Only the agent writes them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use host::files::write_atomically;
use host::state::consistency_file::{read_consistency_status, write_consistency_status};
use protocol::types::consistency::{ConsistencyStatus, DataCheckSummary, Difference};
use serde::{Deserialize, Serialize};

const FILE_NAME: &str = "differences.json";
/// Number of differences that the status lists for each kind and grouping of members.
const LISTED_PER_GROUPING: usize = 5;

/// All known differences, and the last data check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsistencyRecord {
    pub differences: Vec<Difference>,
    pub last_data_check: Option<DataCheckSummary>,
    pub admin_account_missing: bool,
}

/// The member's [`ConsistencyRecord`], shared by the agent's threads.
#[derive(Debug)]
pub struct ConsistencyStore {
    state_dir: PathBuf,
    record: Mutex<ConsistencyRecord>,
}

impl ConsistencyStore {
    /// Loads the record. If the file is missing or unreadable, the differences in the status are all that is known.
    pub fn open(state_dir: &Path) -> ConsistencyStore {
        let content = std::fs::read(state_dir.join(FILE_NAME)).unwrap_or_default();
        let record = serde_json::from_slice(&content).unwrap_or_else(|_| {
            let ConsistencyStatus { differences, last_data_check, admin_account_missing, .. } =
                read_consistency_status(state_dir);
            ConsistencyRecord { differences, last_data_check, admin_account_missing }
        });
        ConsistencyStore { state_dir: state_dir.to_owned(), record: Mutex::new(record) }
    }

    pub fn record(&self) -> ConsistencyRecord {
        self.record.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Applies `change`, and persists the record and its status if either has changed.
    pub fn update(&self, change: impl FnOnce(&mut ConsistencyRecord)) -> Result<()> {
        let mut current = self.record.lock().unwrap_or_else(PoisonError::into_inner);
        let mut updated = current.clone();
        change(&mut updated);
        if updated != *current {
            write_atomically(&self.state_dir.join(FILE_NAME), &serde_json::to_vec(&updated)?, 0o640)?;
            *current = updated;
        }
        let status = current.to_status();
        if status != read_consistency_status(&self.state_dir) {
            write_consistency_status(&self.state_dir, &status)?;
        }
        Ok(())
    }
}

impl ConsistencyRecord {
    /// Builds the status that the member reports, with a shortened list of differences. Every grouping of members
    /// remains, so the rules reach the same decisions.
    fn to_status(&self) -> ConsistencyStatus {
        let mut counts = BTreeMap::new();
        let listed = self.differences.iter().filter(|difference| {
            let count = counts.entry((difference.kind, &difference.groups)).or_insert(0);
            *count += 1;
            *count <= LISTED_PER_GROUPING
        });
        let differences: Vec<Difference> = listed.cloned().collect();
        ConsistencyStatus {
            omitted_differences: self.differences.len() - differences.len(),
            differences,
            last_data_check: self.last_data_check.clone(),
            admin_account_missing: self.admin_account_missing,
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::primary_of_three;

    use super::*;

    #[test]
    fn record_survives_a_restart_and_status_lists_every_grouping() {
        let dir = tempfile::tempdir().unwrap();
        let difference = |n| primary_of_three(n).differing().consistency.differences.remove(0);
        let differences = [vec![difference(0); 8], vec![difference(1)]].concat();
        ConsistencyStore::open(dir.path()).update(|record| record.differences = differences.clone()).unwrap();
        assert_eq!(ConsistencyStore::open(dir.path()).record().differences, differences);

        let status = read_consistency_status(dir.path());
        assert_eq!((status.omitted_differences, status.differences.last()), (3, differences.last()));
        std::fs::write(dir.path().join(FILE_NAME), "torn").unwrap();
        assert_eq!(ConsistencyStore::open(dir.path()).record().differences, status.differences);
    }
}
