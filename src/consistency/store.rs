//! Persists the known differences on the member's persistent disk. Only the agent writes them.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use host::state::consistency_file::{CONSISTENCY_RECORD, CONSISTENCY_STATUS, read_consistency_status};
use protocol::types::consistency::{ConsistencyRecord, ConsistencyStatus};

/// The member's [`ConsistencyRecord`], shared by the agent's threads.
#[derive(Debug)]
pub struct ConsistencyStore {
    state_dir: PathBuf,
    record: Mutex<ConsistencyRecord>,
}

impl ConsistencyStore {
    /// Loads the record. If the file is missing or unreadable, the differences in the status are all that is known.
    pub fn open(state_dir: &Path) -> ConsistencyStore {
        let record = CONSISTENCY_RECORD.load(state_dir).ok().flatten().unwrap_or_else(|| {
            let ConsistencyStatus { differences, last_data_check, admin_account_missing, .. } =
                read_consistency_status(state_dir);
            ConsistencyRecord { differences, last_data_check, admin_account_missing, ..ConsistencyRecord::default() }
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
            CONSISTENCY_RECORD.save(&self.state_dir, &updated)?;
            *current = updated;
        }
        let status = current.to_status();
        if status != read_consistency_status(&self.state_dir) {
            CONSISTENCY_STATUS.save(&self.state_dir, &status)?;
        }
        Ok(())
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
        std::fs::write(dir.path().join(CONSISTENCY_RECORD.name), "torn").unwrap();
        assert_eq!(ConsistencyStore::open(dir.path()).record().differences, status.differences);
    }
}
