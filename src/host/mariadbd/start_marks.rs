//! The two files next to the error log that show which of its server starts are real. See
//! [`galera::untrusted_log_text::mask_forged_startup_evidence`].

use std::io::Write;
use std::path::PathBuf;

use anyhow::Result;
use galera::uuid::Uuid;

use crate::config::MemberConfig;
use crate::files::{remove_durably, write_atomically};
use crate::random::random_uuid;

/// `my.cnf` makes every server write a status file there, unless it has this argument. A path after the argument names
/// another file.
pub const SUPERVISED_ARGUMENT: &str = "--loose-loose-wsrep-status-file=";

fn status_file(config: &MemberConfig) -> PathBuf {
    config.paths.log_dir.join(".manual-start")
}

fn token_file(config: &MemberConfig) -> PathBuf {
    config.paths.log_dir.join(".start-token")
}

/// Returns whether an operator has started a server since the supervisor last did.
pub(super) fn has_manual_start(config: &MemberConfig) -> bool {
    status_file(config).exists()
}

pub(super) fn read_token(config: &MemberConfig) -> Option<Uuid> {
    std::fs::read_to_string(token_file(config)).ok()?.parse().ok()
}

/// Records that the next lines of the error log come from a server that the supervisor starts.
pub(super) fn mark_supervised_start(config: &MemberConfig) -> Result<()> {
    remove_durably(&status_file(config))?;
    let create_token = || {
        let token = random_uuid()?;
        write_atomically(&token_file(config), token.to_string().as_bytes(), 0o640).map(|()| token)
    };
    let token = read_token(config).map_or_else(create_token, Ok)?;
    Ok(super::open_error_log(config)?.write_all(format!("galera-start: starting mariadbd ({token})\n").as_bytes())?)
}
