//! Raises the open file limit (`RLIMIT_NOFILE`) for this process and its children.

use anyhow::{Context, Result};
use nix::sys::resource::{Resource, getrlimit, setrlimit};

use crate::log;

/// Raises the open file limit to `wanted`, and logs a warning if only a lower limit is possible, as in some containers.
/// `mariadbd` and HAProxy adapt to the limit that they inherit.
pub fn raise_limit_or_warn(wanted: u64) -> Result<()> {
    let limit = raise_limit(wanted)?;
    if limit < wanted {
        log::warn("start.open_files_limited", &[("requested", &wanted), ("limit", &limit)]);
    }
    Ok(())
}

/// Raises the open file limit as close to `wanted` as possible without logging, and returns the new limit.
pub fn raise_limit(wanted: u64) -> Result<u64> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).context("could not read the open file limit")?;
    if hard < wanted && setrlimit(Resource::RLIMIT_NOFILE, wanted, wanted).is_ok() {
        return Ok(wanted);
    }
    let limit = soft.max(wanted.min(hard));
    setrlimit(Resource::RLIMIT_NOFILE, limit, hard).context("could not set the open file limit")?;
    Ok(limit)
}
