//! The marker file that takes the local member out of rotation.

use std::path::Path;

use anyhow::Result;

use crate::files::{remove_durably, write_atomically};

/// Marker file in the state directory. Exists while an operator has taken the member out of the proxies' rotation.
const OUT_OF_ROTATION_FILE: &str = "out-of-rotation";

/// Returns whether an operator has taken this member out of the proxies' rotation.
pub fn is_out_of_rotation(state_dir: &Path) -> bool {
    state_dir.join(OUT_OF_ROTATION_FILE).exists()
}

/// Takes this member out of the proxies' rotation, or puts it back. The setting survives restarts.
pub fn set_out_of_rotation(state_dir: &Path, out: bool) -> Result<()> {
    let path = state_dir.join(OUT_OF_ROTATION_FILE);
    if out { write_atomically(&path, b"", 0o640) } else { remove_durably(&path) }
}
