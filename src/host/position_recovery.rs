//! Finds where a member stands whose `mariadbd` is down: by its files, by what the error log of its last life says, and
//! by `--wsrep-recover` where that must be asked.

use galera::log_markers::{last_bootstrap_position, stored_view_ahead_of_position};
use galera::position::Position;
use protocol::rules::position::{
    self, DataSuspicion, DatadirInspection, LastRunEvidence, has_unrecorded_bootstrap, is_joint_view_unused,
};
use protocol::state::MemberState;
use protocol::types::datadir::DatadirState;
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};

use crate::clock::boot_uuid;
use crate::config::MemberConfig;
use crate::datadir::DataDir;
use crate::log;
use crate::mariadbd::{self, ProgressCounter};
use crate::upgrade::ensure_no_downgrade;

/// Looks; this may take as long as the storage engine's recovery. Ends early once `work` is given up.
pub fn determine_offline_position(
    config: &MemberConfig,
    disk: &DatadirState,
    member_state: &MemberState,
    progress: &ProgressCounter,
) -> DatadirInspection {
    let datadir = DataDir::new(&config.mariadb.data_dir);
    // After a power loss no earlier life may be the last one in the log than that which is judged here.
    if let Err(e) = mariadbd::sync_error_log(config) {
        log::warn("error_log.not_on_disk", &[("why", &format!("{e:#}"))]);
    }
    // Only a join that has not ended needs to know whether its data was touched; it may be many files.
    let is_joining = member_state.pending_join.is_some();
    let last_run = mariadbd::last_run_markers(config);
    let evidence = LastRunEvidence {
        fingerprint: if is_joining { datadir.fingerprint().ok() } else { None },
        has_sst_leftovers: is_joining && datadir.has_partial_sst(),
        received_sst: is_joining
            && member_state
                .last_started_process
                .is_some_and(|process_id| mariadbd::received_sst_in_run(config, process_id.pid)),
        boot_id: boot_uuid(),
        datadir_replaced: member_state.datadir_identity.is_some_and(|recorded| {
            datadir.identity(&config.paths.state_dir).is_some_and(|current| recorded.is_replaced_by(current))
        }),
        ..LastRunEvidence::from_error_log(&last_run, member_state)
    };
    let recover = || mariadbd::recover_position(config, progress).map_err(|e| format!("{e:#}"));
    let (position_status, suspicion) = match ensure_no_downgrade(config) {
        Ok(()) => position::determine_offline_position(disk, member_state, &evidence, recover),
        // After a reboot no pre-start has said so.
        Err(e) => {
            (PositionStatus::unknown(UnknownPositionReason::RecoveryFailed, format!("{e:#}")), DataSuspicion::None)
        }
    };
    let next = |recovered: &Position| Position::new(recovered.state_uuid(), recovered.seqno().saturating_add(1));
    if let Some(position) =
        position_status.position().filter(|recovered| stored_view_ahead_of_position(&last_run) == next(recovered))
    {
        match mariadbd::rewind_stored_view(config, position, progress) {
            Ok(()) => log::warn("view.set_back", &[("to", &position)]),
            // The next start aborts as the last one did, and this is tried again.
            Err(e) => log::warn("view.not_set_back", &[("why", &format!("{e:#}"))]),
        }
    }
    // Recovery has written to the data that it looked at; from here on it is to stay the same again.
    let fingerprint = (suspicion == DataSuspicion::JoinInterrupted).then(|| datadir.fingerprint().ok()).flatten();
    let unrecorded_bootstrap = has_unrecorded_bootstrap(disk, member_state, &evidence)
        .then(|| last_bootstrap_position(&mariadbd::read_error_log_from(config, 0)));
    let joint_view_unused = is_joint_view_unused(datadir.has_unused_synthetic_view(), &position_status, member_state);
    let tables_without_files = datadir.tables_missing_tablespace().unwrap_or_default();
    DatadirInspection {
        position_status,
        suspicion,
        last_run: evidence,
        unrecorded_bootstrap,
        joint_view_unused,
        tables_without_files,
        fingerprint,
    }
}
