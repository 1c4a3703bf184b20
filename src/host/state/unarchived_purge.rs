//! The marker file that exists from a purge of unarchived binary logs until the archive has all commits again.

use std::path::Path;

use anyhow::Result;

use crate::files::{remove_durably, write_atomically};

const FILE_NAME: &str = "unarchived-purge";

pub fn record_purge(state_dir: &Path) -> Result<()> {
    write_atomically(&state_dir.join(FILE_NAME), b"", 0o640)
}

/// Returns the seconds since the last recorded purge; `None` if there is none.
pub fn secs_since_purge(state_dir: &Path) -> Option<u64> {
    Some(state_dir.join(FILE_NAME).metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default().as_secs())
}

pub fn forget(state_dir: &Path) -> Result<()> {
    remove_durably(&state_dir.join(FILE_NAME))
}
