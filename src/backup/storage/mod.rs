//! Object storage for backups, in a directory or in a cloud. Objects appear atomically, and every operation has a
//! timeout.

mod cloud;
pub mod config;
mod directory;

use std::fmt::Display;
use std::io::{Read, Write};
use std::time::{Duration, Instant};

pub use self::cloud::{Bucket, CloudStorage};
pub use self::directory::DirectoryStorage;
use anyhow::Result;

/// Time after which a series of deletions is abandoned if none succeeds. Without this limit, unreachable storage would
/// take one timeout for each of thousands of objects.
const DELETION_STALL_TIMEOUT: Duration = Duration::from_secs(300);

/// The space for backups in a storage of limited size.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StorageSpace {
    pub free_bytes: u64,
    /// Whether this is the member's data disk, which also needs room for a verification.
    pub is_data_disk: bool,
}

pub(crate) trait ObjectStorage: Display + Send + Sync {
    /// Lists the keys of all objects under `dir`, recursively.
    fn list(&self, dir: &str) -> Result<Vec<String>>;
    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>>;
    /// Starts writing an object. `expected_bytes` is an approximate upper bound for its size.
    fn create(&self, key: &str, expected_bytes: u64) -> Result<Box<dyn ObjectUpload>>;
    /// Returns `None` if the storage has no known limit.
    fn space(&self) -> Result<Option<StorageSpace>> {
        Ok(None)
    }
    /// Deletes an object. Succeeds if the object does not exist.
    fn remove(&self, key: &str) -> Result<()>;
    /// Deletes objects like [`Self::remove`], in any order and with as few requests as the storage allows. An
    /// object that cannot be deleted, for example because of an object lock, does not stop the others.
    fn remove_all(&self, keys: &[&str]) -> Result<()> {
        finish_deletions(keys.iter().map(|key| self.remove(key)), DELETION_STALL_TIMEOUT)
    }
}

/// An object that is being written to storage. Dropping it without calling `finish` discards the data.
pub(crate) trait ObjectUpload: Write + Send {
    /// Makes the object durable and visible under its key.
    fn finish(self: Box<Self>) -> Result<()>;
}

/// Runs all `deletions`, unless none succeeds for `stall_timeout`. Returns the first error with the number of failures.
fn finish_deletions(deletions: impl Iterator<Item = Result<()>>, stall_timeout: Duration) -> Result<()> {
    let mut last_success_at = Instant::now();
    let mut first_error = None;
    let mut failures = 0_u64;
    for deletion in deletions {
        let Err(error) = deletion else {
            last_success_at = Instant::now();
            continue;
        };
        first_error.get_or_insert(error);
        failures += 1;
        if last_success_at.elapsed() >= stall_timeout {
            break;
        }
    }
    match first_error {
        None => Ok(()),
        Some(error) if failures == 1 => Err(error),
        Some(error) => Err(error.context(format!("{failures} deletions failed, the first with"))),
    }
}

#[cfg(test)]
mod deletion_tests {
    use anyhow::ensure;

    use super::*;

    #[test]
    fn failed_deletion_stops_the_others_only_after_the_stall_timeout() {
        let delete_four = |stall_timeout| {
            let mut attempts = 0;
            let deletions = (0..4).map(|index| {
                attempts += 1;
                ensure!(index % 2 == 0, "object {index} is locked");
                Ok(())
            });
            let error = finish_deletions(deletions, stall_timeout).unwrap_err();
            (attempts, format!("{error:#}"))
        };
        let all = (4, "2 deletions failed, the first with: object 1 is locked".into());
        assert_eq!(delete_four(DELETION_STALL_TIMEOUT), all);
        assert_eq!(delete_four(Duration::ZERO), (2, "object 1 is locked".into()));
    }
}
