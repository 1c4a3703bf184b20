//! Keeps a member's data next to the data directory before an SST replaces it.

use std::path::PathBuf;

use anyhow::{Result, bail};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::files::write_atomically;
use host::log;
use host::mariadbd::datadir::DataDir;
use host::observe::{free_disk_bytes, observe_local_member};
use protocol::rules::repair::may_differ;
use protocol::rules::restore::disk_bytes_for_restore;
use protocol::supervisor::event::QuarantineError;
use protocol::supervisor::transitions::QuarantineReason;
use protocol::types::datadir::{DDL_ERROR_INFIX, QUARANTINE_PREFIX, timestamped_dir_suffix};

/// Returns the bytes that an SST needs in addition to the current data, and the free bytes.
pub fn measure_space_for_sst(config: &MemberConfig) -> Result<(u64, u64)> {
    let tables = DataDir::new(&config.mariadb.data_dir).estimate_sst_size_bytes()?;
    let needed = disk_bytes_for_restore(tables).saturating_add(config.mariadb.sizing.log_bytes()?);
    Ok((needed, free_disk_bytes(&config.paths.state_dir).unwrap_or_default()))
}

fn new_suffix() -> String {
    timestamped_dir_suffix(QUARANTINE_PREFIX, &log::now_rfc3339())
}

/// Moves the data directory of a stopped server away, and returns its new path.
pub(crate) fn move_datadir(config: &MemberConfig, reason: QuarantineReason) -> Result<PathBuf, QuarantineError> {
    let (datadir, mut suffix) = (DataDir::new(&config.mariadb.data_dir), new_suffix());
    if let QuarantineReason::FailedDdl(ddl) = reason {
        if let Some(earlier) = datadir.list_quarantined_and_abandoned_dirs().pop() {
            return Err(QuarantineError::EarlierQuarantine(earlier));
        }
        // The name keeps the cause visible in the status after the member has rejoined.
        suffix.extend(ddl.error.map(|error| format!("{DDL_ERROR_INFIX}{error}")));
    }
    let io_error = |e| QuarantineError::Io(format!("{e:#}"));
    let (data_bytes, free_bytes) = measure_space_for_sst(config).map_err(io_error)?;
    if free_bytes <= data_bytes && reason != QuarantineReason::Restore {
        return Err(QuarantineError::NotEnoughSpace { data_bytes, free_bytes });
    }
    datadir.quarantine(&suffix).map_err(io_error)
}

/// Links the files of a member that may differ into a quarantine directory, and returns its path. The SST script
/// calls this once the donor has announced an SST, and deletes nothing if it fails.
///
/// If the SST then does not begin, the changed [fingerprint](DataDir::fingerprint) makes the next start use
/// [`move_datadir`]. No IST can therefore write to the linked files, and a lack of space is reported there.
pub fn link_datadir_before_sst(config: &MemberConfig) -> Result<Option<PathBuf>> {
    let (datadir, own) = (DataDir::new(&config.mariadb.data_dir), observe_local_member(config)?);
    let is_overwritten = own.member_state.join.pending.as_ref().is_some_and(|join| join.overwritten_by_sst);
    let has_own_data = own.disk.has_user_databases && !is_overwritten && !datadir.has_sst_staging_dir();
    if !has_own_data || !may_differ(&own, &AgentClient::poll_peers(config, false)) {
        return Ok(None);
    }
    let (needed, free) = measure_space_for_sst(config)?;
    if free <= needed {
        write_atomically(&config.mariadb.data_dir.join("quarantine.required"), b"", 0o640)?;
        bail!(
            "this member's data may differ and must be kept; the SST needs {} MiB, and {} MiB are free",
            needed >> 20,
            free >> 20
        );
    }
    datadir.link_into_sibling(&new_suffix()).map(Some)
}
