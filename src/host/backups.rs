//! What job `backup` says of itself, in a file for the agent: that never waits for a store.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use super::clock::Uptime;
use super::files::write_atomically;
use crate::cluster::backup::protection::Backups;

/// So often it is written.
pub const TOLD_EVERY: Duration = Duration::from_secs(1);
/// After so many seconds, whoever wrote it has ended.
const STALE: u64 = 10;
const FILE: &str = "backups.json";

/// Writes it into the member's run directory.
pub fn tell(run_dir: &Path, backups: &Backups) -> Result<()> {
    write_atomically(&run_dir.join(FILE), &serde_json::to_vec(&(Uptime::now(), backups))?, 0o640)
}

/// None where that job does not run.
pub fn told(run_dir: &Path) -> Option<Box<Backups>> {
    let (when, backups) = serde_json::from_slice(&fs::read(run_dir.join(FILE)).ok()?).ok()?;
    (Uptime::now().since(&when)? < STALE).then_some(backups)
}
