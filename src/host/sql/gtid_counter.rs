//! The counter from which each member numbers the cluster's transactions.
//!
//! Every member counts for itself. The counters differ after a cluster has run without `wsrep_gtid_mode`, or if a
//! bootstrap has set one back to the end of its binlog. After a forced bootstrap or a restore, they would repeat the
//! numbers of discarded transactions. A replica skips transactions in each case. So the counters jump to a number that
//! is derived from the time of the last bootstrap. The jump is a replicated commit, which every member follows.

use std::path::Path;

use galera::transaction_id::Gtid;
use mysql::Conn;
use mysql::prelude::Queryable;

use super::heartbeat::commit_marker_transaction;
use crate::config::MemberConfig;
use crate::files::write_atomically;
use crate::state::state_store::StateStore;

/// More than a cluster can commit in a second, so that no counter reaches the number of a later time.
const SEQUENCES_PER_SECOND: u64 = 1_000_000;

/// In the state directory: the release under which this member's counter was last known to equal the others'.
const RELEASE_FILE: &str = "gtid-release";
const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// Returns a GTID sequence number above those of all transactions before `unix_secs`.
pub fn first_sequence_at(unix_secs: u64) -> u64 {
    unix_secs.saturating_mul(SEQUENCES_PER_SECOND)
}

/// Raises the counters of all members to the first number of the current epoch, unless that has happened.
pub fn start_gtids_of_epoch(connection: &mut Conn, config: &MemberConfig) -> mysql::Result<()> {
    let state = StateStore::in_dir(&config.paths.state_dir).load_member_state();
    let started = state.epoch_history.latest().and_then(|epoch| humantime::parse_rfc3339(&epoch.created_at).ok());
    match started.and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok()) {
        Some(time) => raise_gtid_counter(connection, first_sequence_at(time.as_secs())),
        None => Ok(()),
    }
}

/// Raises the counters of all members once after this member's update. The servers of two releases can count
/// differently, so the counters are equal again after the last member's update.
pub fn align_gtids_after_update(connection: &mut Conn, state_dir: &Path) -> mysql::Result<()> {
    if !std::fs::read_to_string(state_dir.join(RELEASE_FILE)).is_ok_and(|release| release == RELEASE) {
        raise_gtid_counter(connection, first_sequence_at(crate::clock::now().0 / 1000))?;
        record_gtid_release(state_dir);
    }
    Ok(())
}

/// Records that this member needs no jump for this release. Without the record, the counters only jump once more.
pub fn record_gtid_release(state_dir: &Path) {
    let _ = write_atomically(&state_dir.join(RELEASE_FILE), RELEASE.as_bytes(), 0o640);
}

/// Raises the counters of all members to `sequence`. Commits nothing if this server's counter is at least that high, if
/// it runs without `wsrep_gtid_mode`, or before seeding has created the release's tables.
pub fn raise_gtid_counter(connection: &mut Conn, sequence: u64) -> mysql::Result<()> {
    /// Another member has raised the counter meanwhile.
    const ER_WRONG_VALUE_FOR_VAR: u16 = 1231;
    const ER_NO_SUCH_TABLE: u16 = 1146;
    let last: Option<String> =
        connection.query_first("SELECT WSREP_LAST_SEEN_GTID() FROM DUAL WHERE @@wsrep_gtid_mode")?;
    if last.and_then(|gtid| gtid.parse::<Gtid>().ok()).is_none_or(|gtid| gtid.sequence >= sequence) {
        return Ok(());
    }
    // For the archive, a jump in the first transaction after a restart would be a gap.
    let result = commit_marker_transaction(connection)
        .and_then(|()| connection.query_drop(format!("SET SESSION wsrep_gtid_seq_no = {sequence}")))
        .and_then(|()| commit_marker_transaction(connection));
    match result {
        Err(mysql::Error::MySqlError(error)) if matches!(error.code, ER_WRONG_VALUE_FOR_VAR | ER_NO_SUCH_TABLE) => {
            Ok(())
        }
        other => other,
    }
}
