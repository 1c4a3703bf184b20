//! Status file through which the backup daemon reports to the agent, so that the agent never waits for a backup
//! repository.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use protocol::backup_status::member_status::{BinlogArchiveState, MemberBackupStatus};

use crate::clock::BootInstant;
use crate::files::write_atomically;

/// Interval at which the backup daemon rewrites its status file.
pub const STATUS_WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// Age of the status file at which the backup daemon is assumed to have exited.
const STALE_AFTER_SECS: u64 = 10;
const STATUS_FILE_NAME: &str = "backups.json";
/// Path of the `backup` job's symlink. The BOSH agent creates it when it installs the job, and deletes it when the job
/// is removed from the VM.
const BACKUP_JOB_LINK: &str = "/var/vcap/jobs/backup";

/// Returns whether the `backup` job is deployed on this VM, even if it is stopped.
pub fn is_backup_job_deployed() -> bool {
    fs::symlink_metadata(BACKUP_JOB_LINK).is_ok()
}

/// Writes the backup status and the current uptime to the member's run directory.
pub fn write_backup_status(run_dir: &Path, status: &MemberBackupStatus) -> Result<()> {
    write_atomically(&run_dir.join(STATUS_FILE_NAME), &serde_json::to_vec(&(BootInstant::now(), status))?, 0o640)
}

/// Reads the backup status. Returns `None` if the file is missing or stale, which means that the backup daemon is not
/// running.
pub fn read_backup_status(run_dir: &Path) -> Option<Box<MemberBackupStatus>> {
    let (written_at, status) = read_last_status(run_dir)?;
    (BootInstant::now().secs_since(&written_at)? < STALE_AFTER_SECS).then_some(status)
}

/// Returns whether the backup daemon has run since the VM started, and did not archive binlogs when it last did.
pub fn was_archiving_off(run_dir: &Path) -> bool {
    read_last_status(run_dir).is_some_and(|(_, status)| status.archive_state == BinlogArchiveState::Off)
}

fn read_last_status(run_dir: &Path) -> Option<(BootInstant, Box<MemberBackupStatus>)> {
    serde_json::from_slice(&fs::read(run_dir.join(STATUS_FILE_NAME)).ok()?).ok()
}
