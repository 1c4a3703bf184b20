//! How many files a process may have open.

use anyhow::{Context, Result};
use nix::sys::resource::{Resource, getrlimit, setrlimit};

use crate::log;

/// Allows so many open files; what is started afterwards inherits it. Where the limit cannot be raised as far as
/// wanted (containers), what there is must do: `mariadbd` and HAProxy adjust themselves, and that is told.
pub fn raise_limit_or_warn(wanted: u64) -> Result<()> {
    let limit = raise_limit(wanted)?;
    if limit < wanted {
        log::warn("start.open_files", &[("wanted", &wanted), ("limit", &limit)]);
    }
    Ok(())
}

/// The same without a word, for a command that a person runs. Returns how many are allowed.
pub fn raise_limit(wanted: u64) -> Result<u64> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).context("read the limit of open files")?;
    if hard < wanted && setrlimit(Resource::RLIMIT_NOFILE, wanted, wanted).is_ok() {
        return Ok(wanted);
    }
    let limit = soft.max(wanted.min(hard));
    setrlimit(Resource::RLIMIT_NOFILE, limit, hard).context("set the limit of open files")?;
    Ok(limit)
}
