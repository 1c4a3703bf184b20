//! Allocates and releases the reserve as [`protocol::rules::disk_reserve`] decides.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use host::files::disk_usage::{RESERVE_FILE, is_reserve_allocated, observe_disk_space};
use host::log;
use protocol::rules::disk_reserve::reserve_bytes;

/// Short enough that writes at the disk's full speed rarely use up the margin between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Spawns a thread that maintains the reserve in `state_dir` for the supervisor's lifetime.
pub(super) fn spawn_reserve_keeper(state_dir: PathBuf) -> Result<()> {
    let run = move || {
        let mut was_failing = false;
        loop {
            let result = maintain_reserve(&state_dir);
            if let (Err(e), false) = (&result, was_failing) {
                log::warn("disk_reserve.failed", &[("reason", &format!("{e:#}"))]);
            }
            was_failing = result.is_err();
            std::thread::sleep(CHECK_INTERVAL);
        }
    };
    std::thread::Builder::new().name("disk-reserve".into()).spawn(run)?;
    Ok(())
}

fn maintain_reserve(state_dir: &Path) -> Result<()> {
    let (path, space) = (state_dir.join(RESERVE_FILE), observe_disk_space(state_dir));
    let total_bytes = space.total_bytes.context("could not measure the persistent disk")?;
    let bytes = reserve_bytes(total_bytes);
    if space.needs_reserve && path.exists() {
        std::fs::remove_file(&path).with_context(|| format!("could not remove {}", path.display()))?;
        log::error("disk_reserve.released", &[("bytes", &bytes)]);
    } else if !space.needs_reserve && !is_reserve_allocated(state_dir, total_bytes) {
        let file = File::create(&path).with_context(|| format!("could not create {}", path.display()))?;
        nix::fcntl::posix_fallocate(&file, 0, bytes.try_into()?).context("could not allocate the reserve")?;
        log::info("disk_reserve.allocated", &[("bytes", &bytes)]);
    }
    Ok(())
}
