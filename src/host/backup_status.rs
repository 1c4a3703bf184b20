//! What job `backup` says of itself, in a file for the agent: that never waits for a store.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use protocol::backup::status::MemberBackupStatus;

use crate::clock::BootInstant;
use crate::files::write_atomically;

/// So often it is written.
pub const STATUS_WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// After so many seconds, whoever wrote it has ended.
const STALE_AFTER_SECS: u64 = 10;
const STATUS_FILE_NAME: &str = "backups.json";

/// Writes it into the member's run directory.
pub fn write_backup_status(run_dir: &Path, status: &MemberBackupStatus) -> Result<()> {
    write_atomically(&run_dir.join(STATUS_FILE_NAME), &serde_json::to_vec(&(BootInstant::now(), status))?, 0o640)
}

/// None where that job does not run.
pub fn read_backup_status(run_dir: &Path) -> Option<Box<MemberBackupStatus>> {
    let (written_at, status) = serde_json::from_slice(&fs::read(run_dir.join(STATUS_FILE_NAME)).ok()?).ok()?;
    (BootInstant::now().secs_since(&written_at)? < STALE_AFTER_SECS).then_some(status)
}
