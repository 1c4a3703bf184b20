//! The marker file with which `pre-start` signals that BOSH is starting this member. A monit restart or a reboot does
//! not run `pre-start`.

use std::path::{Path, PathBuf};

use anyhow::Result;
use host::files::{remove_durably, write_atomically};

fn bosh_start_marker_path(run_dir: &Path) -> PathBuf {
    run_dir.join("started-by-bosh")
}

/// Records that BOSH is about to start this member. That counts as an operator's request, so the next supervisor may
/// start `mariadbd` in maintenance mode.
pub fn write_bosh_start_marker(run_dir: &Path) -> Result<()> {
    write_atomically(&bosh_start_marker_path(run_dir), b"", 0o640)
}

/// Removes the `started-by-bosh` marker file, and returns whether it existed.
pub(super) fn take_bosh_start_marker(run_dir: &Path) -> bool {
    let marker = bosh_start_marker_path(run_dir);
    // Ignore a marker that cannot be removed: it would be valid for more than one start.
    marker.exists() && remove_durably(&marker).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: Q21
    #[test]
    fn bosh_start_marker_is_valid_for_one_start() {
        let dir = tempfile::tempdir().unwrap();
        let take_marker = || take_bosh_start_marker(dir.path());
        assert!(!take_marker(), "started by monit");
        write_bosh_start_marker(dir.path()).unwrap();
        assert_eq!([take_marker(), take_marker()], [true, false], "started by BOSH, then by monit");
    }
}
