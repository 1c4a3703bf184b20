//! Determines the position of a member whose `mariadbd` is stopped, from its files, the last run's error log and, if
//! necessary, `--wsrep-recover`.

use galera::log_markers::{last_bootstrap_position, stored_view_ahead_of_position};
use galera::position::Position;
use protocol::rules::position::{self, DataSuspicion, DatadirInspection, LastRunEvidence, has_unrecorded_bootstrap};
use protocol::state::MemberState;
use protocol::types::datadir::DatadirState;
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};

use super::datadir::DataDir;
use super::upgrade::ensure_no_downgrade;
use crate::clock::boot_uuid;
use crate::config::MemberConfig;
use crate::log;
use crate::mariadbd::{self, CancellableJobProgress};

/// Inspects the data directory of a stopped server and determines its position. This can take as long as InnoDB
/// recovery, and returns early if `progress` is canceled.
pub fn inspect_datadir_and_recover_position(
    config: &MemberConfig,
    disk: &DatadirState,
    member_state: &MemberState,
    progress: &CancellableJobProgress,
) -> DatadirInspection {
    let datadir = DataDir::new(&config.mariadb.data_dir);
    // Fsync the log, so that a power loss cannot make an earlier run appear to be the last one.
    if let Err(e) = mariadbd::sync_error_log(config) {
        log::warn("error_log.fsync_failed", &[("reason", &format!("{e:#}"))]);
    }
    // Fingerprinting can scan many files, and is only needed to check whether an unfinished join modified the data.
    let is_joining = member_state.join.pending.is_some();
    let last_run = mariadbd::last_run_log_markers(config);
    let evidence = LastRunEvidence {
        fingerprint: if is_joining { datadir.fingerprint().ok() } else { None },
        has_sst_leftovers: is_joining && datadir.has_sst_staging_dir(),
        received_sst: is_joining
            && member_state
                .origin
                .started_process
                .is_some_and(|process_id| mariadbd::received_sst_in_run(config, process_id.pid)),
        lost_vote_within_sst: mariadbd::has_lost_vote_within_sst(config),
        boot_id: boot_uuid(),
        datadir_replaced: member_state.data.identity.is_some_and(|recorded| {
            datadir.identity(&config.paths.state_dir).is_some_and(|current| recorded.is_replaced_by(current))
        }),
        ..LastRunEvidence::from_error_log(&last_run, member_state)
    };
    let recover = || mariadbd::recover_position(config, progress).map_err(|e| format!("{e:#}"));
    let (position_status, suspicion) = match ensure_no_downgrade(config) {
        Ok(()) => position::determine_offline_position(disk, member_state, &evidence, recover),
        // Checked here too, because BOSH does not run pre-start after a reboot.
        Err(e) => {
            (PositionStatus::unknown(UnknownPositionReason::RecoveryFailed, format!("{e:#}")), DataSuspicion::None)
        }
    };
    let next = |recovered: &Position| Position::new(recovered.state_uuid(), recovered.seqno().saturating_add(1));
    if let Some(position) =
        position_status.position().filter(|recovered| stored_view_ahead_of_position(&last_run) == next(recovered))
    {
        match mariadbd::rewind_wsrep_cluster_view_seqno(config, position, progress) {
            Ok(()) => log::warn("view.reset", &[("to", &position)]),
            // The next start will abort like the last one, and the rewind is then retried.
            Err(e) => log::warn("view.reset_failed", &[("reason", &format!("{e:#}"))]),
        }
    }
    // Position recovery writes to the data files, so take a new fingerprint as the baseline.
    let fingerprint = (suspicion == DataSuspicion::JoinInterrupted).then(|| datadir.fingerprint().ok()).flatten();
    let unrecorded_bootstrap = has_unrecorded_bootstrap(disk, member_state, &evidence)
        .then(|| last_bootstrap_position(&mariadbd::read_error_log_from(config, 0)));
    let tables_without_files = datadir.tables_missing_tablespace().unwrap_or_default();
    DatadirInspection {
        position_status,
        suspicion,
        last_run: evidence,
        unrecorded_bootstrap,
        tables_without_files,
        fingerprint,
    }
}
