//! Position recovery: determines a member's position (state UUID and seqno) and how far it can be trusted.
//!
//! # Invariant
//!
//! A stopped member's position is reported as [`PositionStatus::Known`] only if its data directory is intact and holds
//! exactly the commits up to that position. Doubtful data is reported as [`PositionStatus::Unknown`], with an upper
//! bound if one can be established, and never as empty.
//!
//! The other rules depend on this. Overstating a position could bootstrap a member that lacks commits, and understating
//! it could let a join discard some. An upper bound is enough to join (after quarantine), but bootstrapping from it
//! takes an operator.
//!
//! # Procedure
//!
//! [`determine_offline_position`] handles a stopped member in two steps:
//!
//! 1. [`position_from_files`] answers directly for an empty or unreadable data directory, an interrupted SST, or a
//!    confirmed clean shutdown. Otherwise it asks for `--wsrep-recover` and notes any [`DataSuspicion`].
//! 2. [`position_after_recovery`] checks the recovered state UUID against `grastate.dat`, `galera.cache` and the member
//!    state. A conflict makes the position unknown. A suspicion of damage reduces it to an upper bound.
//!
//! [`determine_position_status`] adds running servers, whose position comes from SQL or, until SQL opens, from
//! `--wsrep_start_position`. For a stopped member whose supervisor has not inspected the data yet, it provisionally
//! trusts a clean `grastate.dat`.
//!
//! # Why it is safe
//!
//! No single source is reliable, so each is checked against another:
//!
//! - Galera writes the final seqno to `grastate.dat` before InnoDB has shut down. The seqno counts only if the error
//!   log confirms that the shutdown completed.
//! - Galera zeroes `grastate.dat` when it requests a state transfer, during DDL and after an inconsistency vote. A
//!   zeroed file therefore never means that there is no data. The recovered position is exact only if the cause is
//!   known to be a join that left the data intact.
//! - `--wsrep-recover` reads the position from InnoDB and does not verify the other files. It is never run on a known
//!   partial SST, and gives only an upper bound if an SST may have overwritten the data or not reached the disk.
//! - The error log can be rotated or lose its tail, so a missing line proves nothing. Lines that increase trust in the
//!   data count only if they come from the process that the supervisor started.

use galera::grastate::Grastate;
use galera::gvwstate::SavedView;
use galera::log_markers::{LogMarker, LogMarkerKind, last_started_pid};
use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepLocalState, WsrepStatus};
use galera::wsrep_recover::RecoveredPosition;

use crate::state::{DatadirFingerprint, MemberState, PendingJoin};
use crate::types::datadir::{DatadirState, FileState};
use crate::types::observation::PositionRegression;
use crate::types::observation::{Observation, SupervisorPhase};
use crate::types::position_status::{PositionSource, PositionStatus, UnknownPositionDetail, UnknownPositionReason};
use crate::types::server_process::ServerProcess;

/// The result of inspecting the data directory while `mariadbd` is stopped.
#[derive(Debug)]
pub struct DatadirInspection {
    pub position_status: PositionStatus,
    pub suspicion: DataSuspicion,
    pub last_run: LastRunEvidence,
    /// A manual bootstrap of this member that no epoch records, if there was one. The inner value is the bootstrap
    /// position, if the error log shows it.
    pub unrecorded_bootstrap: Option<Option<Position>>,
    /// Tables that have no data file of their own.
    pub tables_without_files: Vec<String>,
    /// Fingerprint of the data files after recovery; `None` unless the data is intact after an interrupted join.
    pub fingerprint: Option<DatadirFingerprint>,
}

/// The result of examining a stopped member's files, before running `--wsrep-recover`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PositionOrRecoveryNeeded {
    /// The files are conclusive, so `--wsrep-recover` is not run.
    Determined(PositionStatus),
    /// `--wsrep-recover` must be run, and its result interpreted in light of this suspicion.
    NeedsRecovery(DataSuspicion),
}

/// A reason to distrust the data directory, which affects how the result of `--wsrep-recover` is interpreted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataSuspicion {
    None,
    /// Galera zeroed `grastate.dat` when the member requested a state transfer, and at most an IST has changed the data
    /// since. The recovered position is exact.
    JoinInterrupted,
    /// A join was interrupted with `grastate.dat` zeroed, and an SST may have overwritten part of the data.
    PossibleSstOverwrite,
    /// An SST was not known to be synced to disk when the VM went down, so its files may be torn.
    SstNotSynced,
    /// The data directory was replaced since the member was last Synced, for example by an older copy or another
    /// cluster's data. The member state describes the previous data, so the epoch is unknown.
    DatadirReplaced,
    /// Galera's inconsistency voting evicted the member.
    Inconsistent,
}

/// Evidence about the last run of `mariadbd`, gathered from the error log and the data directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LastRunEvidence {
    /// Whether the log shows that inconsistency voting evicted the member.
    pub inconsistent: bool,
    /// Whether that vote says nothing about the data. See [`galera::lost_vote::is_vote_within_sst`].
    pub lost_vote_within_sst: bool,
    /// Whether the log shows that the supervised run completed its state transfer. If so, a zeroed `grastate.dat` has
    /// another cause.
    pub join_completed: bool,
    /// PID of the last run in the error log, if the log shows one.
    pub pid: Option<i32>,
    /// Whether the log shows that the server was started as a new cluster.
    pub bootstrapped: bool,
    /// Whether the log shows a start as a new cluster by a process whose PID the member state has not recorded.
    pub bootstrap_unrecorded: bool,
    /// Whether the last run was a join started by the supervisor, with no bootstrap in the log. This explains a
    /// single-member view: peers that leave gracefully can leave a joiner alone in the primary component, even before
    /// its state transfer.
    pub supervised_join: bool,
    /// Whether the log shows that the supervised run received an IST, which is applied like ordinary commits.
    pub received_ist: bool,
    /// Whether the last run in the log is not the process that the supervisor started, and so may be a manual start.
    pub ran_unsupervised: bool,
    /// Whether the log shows that InnoDB shut down completely in the supervised run.
    pub clean_shutdown: bool,
    /// Hash of the data files' names, sizes and mtimes; `None` if not computed.
    pub fingerprint: Option<DatadirFingerprint>,
    /// Whether the log of the pending join's own run shows an SST.
    pub received_sst: bool,
    /// The VM's current boot ID, if known.
    pub boot_id: Option<Uuid>,
    /// Whether the data directory contains the working directory of a mariabackup SST, which is created before any data
    /// is removed.
    pub has_sst_leftovers: bool,
    /// Whether the data files were replaced since the member was last Synced.
    pub datadir_replaced: bool,
}

impl LastRunEvidence {
    /// Extracts the evidence from the last run in the error log. A missing line proves nothing, because the log may
    /// have been rotated or lost its tail in a power failure.
    pub fn from_error_log(log: &[LogMarker], member_state: &MemberState) -> LastRunEvidence {
        LastRunEvidence::from_log_markers(
            last_started_pid(log),
            |kind| log.iter().any(|line| line.kind == kind),
            member_state,
        )
    }

    /// Builds the evidence for the run with the given `pid`. `has_marker` returns whether that run logged a given kind
    /// of line.
    pub fn from_log_markers(
        pid: Option<i32>,
        has_marker: impl Fn(LogMarkerKind) -> bool,
        member_state: &MemberState,
    ) -> LastRunEvidence {
        // A run that precedes a backup restore used different data, so ignore its log.
        let replaced = member_state.epoch_history.latest().is_some_and(|epoch| epoch.restore.is_some())
            && pid == member_state.origin.recorded_pid;
        let has_marker = |kind| !replaced && has_marker(kind);
        // Only the process started for a join is evidence about that join. If a power failure lost its lines, the last
        // run in the log is an earlier one.
        let is_supervised_run =
            pid.is_some_and(|pid| member_state.origin.started_process.is_some_and(|process_id| process_id.pid == pid));
        LastRunEvidence {
            pid,
            inconsistent: has_marker(LogMarkerKind::Inconsistent),
            join_completed: has_marker(LogMarkerKind::StateTransferComplete) && is_supervised_run,
            bootstrapped: has_marker(LogMarkerKind::StartedAsNewCluster),
            bootstrap_unrecorded: has_marker(LogMarkerKind::StartedAsNewCluster)
                && pid.is_some_and(|pid| !member_state.is_pid_accounted_for(pid)),
            supervised_join: member_state.join.pending.is_some()
                && is_supervised_run
                && !has_marker(LogMarkerKind::StartedAsNewCluster),
            received_ist: has_marker(LogMarkerKind::SstBypassedForIst) && is_supervised_run,
            ran_unsupervised: pid.is_some() && !is_supervised_run,
            clean_shutdown: has_marker(LogMarkerKind::InnodbShutdownComplete) && is_supervised_run,
            ..LastRunEvidence::default()
        }
    }
}

/// Returns true if a stopped member was bootstrapped manually and no epoch records it, so its later commits belong to
/// no known epoch.
///
/// The evidence is a bootstrap in the error log, or a single-member or `pc.bootstrap` view of unknown origin.
pub fn has_unrecorded_bootstrap(disk: &DatadirState, member_state: &MemberState, last_run: &LastRunEvidence) -> bool {
    let is_manual_view = |view: &SavedView| {
        let single = view.members.len() == 1 && (view.bootstrap || !last_run.supervised_join);
        // If several members were promoted together, only the view's representative records the epoch.
        (single || view.bootstrap && view.is_local_member_view_representative())
            && !member_state.knows_origin_of_saved_view(view)
    };
    // Galera deletes gvwstate.dat on a graceful stop, so fall back to the view recorded in the member state.
    let unrecorded_view =
        member_state.last_view.view.as_ref().filter(|_| member_state.origin.unrecorded_bootstrap_view.is_some());
    let view = disk.saved_view.content().or(unrecorded_view);
    let unexplained = match member_state.bootstrap.progress.is_started() {
        // The flag explains only the process that the supervisor started, not a later one.
        true => last_run.bootstrap_unrecorded && member_state.origin.started_process.is_some(),
        false => {
            view.is_some_and(is_manual_view)
                || last_run.bootstrap_unrecorded && !view.is_some_and(|v| member_state.knows_origin_of_saved_view(v))
        }
    };
    member_state.has_reliable_epoch_history()
        && disk.has_data()
        && !member_state.bootstrap.first_deploy_pending
        && unexplained
}

/// Determines a stopped member's position from its files, or reports that `--wsrep-recover` is needed.
///
/// Never requests recovery for a data directory that is known to hold a partial SST.
pub fn position_from_files(
    disk: &DatadirState,
    member_state: &MemberState,
    last_run: &LastRunEvidence,
) -> PositionOrRecoveryNeeded {
    if let Some(reason) = &disk.read_error {
        return PositionOrRecoveryNeeded::Determined(PositionStatus::unknown(
            UnknownPositionReason::RecoveryFailed,
            UnknownPositionDetail::DatadirUnreadable(reason),
        ));
    }
    let grastate = match &disk.grastate {
        FileState::Present(grastate) => Some(grastate),
        FileState::Absent | FileState::Corrupt(_) => None,
    };
    let zeroed = grastate.is_none_or(|s| s.uuid.is_nil());
    // The position after failed DDL can count as exact, which says nothing about files that have replaced that data.
    if member_state.data.failed_ddl().is_some() && last_run.datadir_replaced && disk.has_data() {
        return PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::DatadirReplaced);
    }
    if member_state.data.is_inconsistent() && disk.has_data() {
        return PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::Inconsistent);
    }
    let torn = disk.has_data() && member_state.sst_data_may_be_torn(last_run.boot_id);
    // The data is the donor's, so the member can catch up by IST. Another SST could end in the same way.
    if last_run.lost_vote_within_sst && zeroed && !torn && member_state.join.pending.is_none() {
        return PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::JoinInterrupted);
    }
    // An inconsistency vote also zeroes grastate.dat, so rule that out before blaming an interrupted join. A client can
    // forge the log line, so it is not persisted: the zeroed file gives an upper bound, and the data is quarantined.
    if last_run.inconsistent && zeroed && disk.has_data() {
        return PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::None);
    }
    let is_other_boot = |boot_id: Uuid| last_run.boot_id != Some(boot_id);
    if let Some(joining) =
        member_state.join.pending.as_ref().filter(|_| zeroed && !last_run.join_completed && disk.has_data())
    {
        return position_after_interrupted_join(joining, last_run, torn);
    }
    // mariadbd never syncs the files that an SST wrote, even on a graceful stop. An SST can also finish unnoticed:
    // Galera writes grastate.dat right after it, long before the member is Joined.
    let may_have_missed_sst =
        |joining: &PendingJoin| joining.boot_id.is_some_and(is_other_boot) && !joining.is_data_intact(last_run);
    if torn || disk.has_data() && member_state.join.pending.as_ref().is_some_and(may_have_missed_sst) {
        return PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::SstNotSynced);
    }
    let clean = grastate.and_then(|s| s.clean_shutdown_position());
    if last_run.datadir_replaced && disk.has_data() {
        return PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::DatadirReplaced);
    }
    // Galera writes grastate.dat before InnoDB shuts down. A server killed in between claims commits that may not be on
    // disk (`innodb_flush_log_at_trx_commit` 0 or 2), so the shutdown must be confirmed. The log counts only for the
    // supervised run, because after a power failure its last run may be an earlier one.
    if let Some(position) = clean.filter(|_| last_run.clean_shutdown) {
        return PositionOrRecoveryNeeded::Determined(
            match disk.gcache_state_uuid.filter(|h| *h != position.state_uuid()) {
                Some(other) => state_uuid_conflict(position, other),
                None => PositionStatus::Known { position, source: PositionSource::CleanShutdown },
            },
        );
    }
    if !disk.has_data() {
        return PositionOrRecoveryNeeded::Determined(match member_state.has_been_in_cluster() {
            false => PositionStatus::Empty,
            true => {
                PositionStatus::unknown(UnknownPositionReason::DatadirEmptied, UnknownPositionDetail::DatadirEmptied)
            }
        });
    }
    PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::None)
}

impl PendingJoin {
    /// Returns true if the data is unchanged since the join started, or was changed only by an IST.
    fn is_data_intact(&self, last_run: &LastRunEvidence) -> bool {
        last_run.fingerprint.is_some() && self.datadir_fingerprint == last_run.fingerprint
            || last_run.received_ist
            || self.is_ist && !last_run.ran_unsupervised
    }
}

/// Classifies the data directory after a join that did not complete.
///
/// Galera zeroes `grastate.dat` when it *requests* a state transfer, before a donor is chosen
/// (`galera/src/replicator_str.cpp`). The member's data is intact until an SST actually writes to it.
fn position_after_interrupted_join(
    joining: &PendingJoin,
    last_run: &LastRunEvidence,
    torn: bool,
) -> PositionOrRecoveryNeeded {
    if joining.overwritten_by_sst
        || last_run.has_sst_leftovers
        || last_run.received_sst
        || joining.start_position.is_none()
    {
        return PositionOrRecoveryNeeded::Determined(PositionStatus::unknown(
            UnknownPositionReason::SstInterrupted,
            UnknownPositionDetail::SstInterrupted,
        ));
    }
    PositionOrRecoveryNeeded::NeedsRecovery(match joining.is_data_intact(last_run) {
        true if torn => DataSuspicion::SstNotSynced,
        true => DataSuspicion::JoinInterrupted,
        false => DataSuspicion::PossibleSstOverwrite,
    })
}

/// Determines a stopped member's position from the result of `--wsrep-recover`, checked against its files.
///
/// A second source must confirm the recovered state UUID, because Galera ignores a recovered position if `grastate.dat`
/// has a different one. If `grastate.dat` has none (crash during DDL, lost or empty file), confirmation by
/// `galera.cache` yields only an upper bound.
pub fn position_after_recovery(
    disk: &DatadirState,
    recovered: &RecoveredPosition,
    member_state: &MemberState,
    suspicion: DataSuspicion,
) -> PositionStatus {
    let grastate_uuid = disk.grastate.content().map(|s| s.uuid).filter(|u| !u.is_nil());
    let RecoveredPosition::Known(position) = recovered else {
        return PositionStatus::unknown(UnknownPositionReason::NoPosition, UnknownPositionDetail::NoPosition);
    };
    // Ignore the member state if the data was replaced, or if grastate.dat and InnoDB agree: it may describe other
    // data.
    let state_matches_data = suspicion != DataSuspicion::DatadirReplaced && !disk.is_clean_shutdown_at(*position);
    let persisted_uuid = member_state.highest_known_position().filter(|_| state_matches_data).map(Position::state_uuid);
    let state_uuids = [grastate_uuid, disk.gcache_state_uuid, persisted_uuid];
    if let Some(other) = state_uuids.into_iter().flatten().find(|h| *h != position.state_uuid()) {
        return state_uuid_conflict(*position, other);
    }
    let upper_bound = Some(*position);
    match (suspicion, grastate_uuid, disk.gcache_state_uuid) {
        (DataSuspicion::Inconsistent, ..) => PositionStatus::unknown(
            UnknownPositionReason::Inconsistent,
            UnknownPositionDetail::Inconsistent(upper_bound),
        )
        .with_upper_bound(upper_bound),
        (DataSuspicion::PossibleSstOverwrite, ..) => PositionStatus::unknown(
            UnknownPositionReason::JoinInterrupted,
            UnknownPositionDetail::JoinInterrupted(*position),
        )
        .with_upper_bound(upper_bound),
        (DataSuspicion::DatadirReplaced, ..) => PositionStatus::unknown(
            UnknownPositionReason::DatadirReplaced,
            UnknownPositionDetail::DatadirReplaced(*position),
        )
        .with_upper_bound(upper_bound),
        (DataSuspicion::SstNotSynced, ..) => PositionStatus::unknown(
            UnknownPositionReason::SstNotSynced,
            UnknownPositionDetail::SstNotSynced(Ok(*position)),
        )
        .with_upper_bound(upper_bound),
        (DataSuspicion::None, Some(_), _) if disk.is_clean_shutdown_at(*position) => {
            PositionStatus::Known { position: *position, source: PositionSource::CleanShutdown }
        }
        // Either grastate.dat confirms the state UUID, or it was zeroed by a join that left the data intact.
        (DataSuspicion::JoinInterrupted, ..) | (_, Some(_), _) => {
            PositionStatus::Known { position: *position, source: PositionSource::WsrepRecover }
        }
        (_, None, Some(_)) => {
            PositionStatus::unknown(UnknownPositionReason::NoPosition, UnknownPositionDetail::NilStateUuid(*position))
                .with_upper_bound(upper_bound)
        }
        (_, None, None) => PositionStatus::unknown(
            UnknownPositionReason::NoPosition,
            UnknownPositionDetail::StateUuidUnconfirmed(*position),
        ),
    }
}

/// Determines a stopped member's position, and any reason to distrust its data. Calls `recover` to run
/// `--wsrep-recover` only if the files are inconclusive.
pub fn determine_offline_position(
    disk: &DatadirState,
    member_state: &MemberState,
    last_run: &LastRunEvidence,
    recover: impl FnOnce() -> Result<RecoveredPosition, String>,
) -> (PositionStatus, DataSuspicion) {
    // The inspection commits the epoch of a bootstrap that was started. That ends the doubts which the bootstrap overrode.
    let mut member_state = member_state.clone();
    if member_state.bootstrap.progress.is_started() {
        member_state.commit_pending_epoch();
    }
    let member_state = &member_state;
    match position_from_files(disk, member_state, last_run) {
        PositionOrRecoveryNeeded::Determined(status) => (status, DataSuspicion::None),
        PositionOrRecoveryNeeded::NeedsRecovery(suspicion) => {
            let recovered =
                recover().map(|recovered| position_after_recovery(disk, &recovered, member_state, suspicion));
            (recovered.unwrap_or_else(|reason| position_after_failed_recovery(suspicion, &reason)), suspicion)
        }
    }
}

/// Detects that a stopped member's disk lost commits: its position is behind the one in its member state or in
/// `grastate.dat`.
pub fn detect_position_regression(
    status: &PositionStatus,
    grastate: &FileState<Grastate>,
    member_state: &MemberState,
) -> Option<PositionRegression> {
    let current = status.position()?;
    let claimed = || {
        let claimed = grastate.content().and_then(Grastate::clean_shutdown_position)?;
        (claimed.state_uuid() == current.state_uuid() && claimed.seqno() > current.seqno()).then_some(claimed)
    };
    Some(PositionRegression { previous: member_state.known_position_ahead_of(current).or_else(claimed)?, current })
}

/// Returns the status to report when `--wsrep-recover` fails. The supervisor retries the recovery.
fn position_after_failed_recovery(suspicion: DataSuspicion, reason: &str) -> PositionStatus {
    match suspicion {
        DataSuspicion::SstNotSynced => PositionStatus::unknown(
            UnknownPositionReason::SstNotSynced,
            UnknownPositionDetail::SstNotSynced(Err(reason)),
        ),
        DataSuspicion::None
        | DataSuspicion::JoinInterrupted
        | DataSuspicion::PossibleSstOverwrite
        | DataSuspicion::DatadirReplaced
        | DataSuspicion::Inconsistent => PositionStatus::unknown(UnknownPositionReason::RecoveryFailed, reason),
    }
}

fn state_uuid_conflict(position: Position, other: Uuid) -> PositionStatus {
    PositionStatus::unknown(
        UnknownPositionReason::StateUuidConflict,
        UnknownPositionDetail::StateUuidConflict(position, other),
    )
}

/// Determines the position of a running, starting or stopped member without running `--wsrep-recover`.
///
/// `offline_status` is the position that the supervisor recovered while `mariadbd` was stopped, if any.
pub fn determine_position_status(
    process: Option<&ServerProcess>,
    wsrep: Option<&WsrepStatus>,
    disk: &DatadirState,
    member_state: &MemberState,
    offline_status: Option<&PositionStatus>,
    boot_id: Option<Uuid>,
) -> PositionStatus {
    let Some(process) = process.filter(|p| !p.is_offline_run) else {
        // Until the supervisor has inspected the data, grastate.dat is the only source.
        let assume_clean_shutdown = LastRunEvidence { clean_shutdown: true, boot_id, ..LastRunEvidence::default() };
        return match (offline_status, position_from_files(disk, member_state, &assume_clean_shutdown)) {
            (Some(known), _) => known.clone(),
            (None, PositionOrRecoveryNeeded::Determined(status)) => status,
            (None, PositionOrRecoveryNeeded::NeedsRecovery(_)) => {
                PositionStatus::unknown(UnknownPositionReason::NotRecoveredYet, UnknownPositionDetail::NotRecoveredYet)
            }
        };
    };
    if let Some(wsrep) = wsrep {
        return match wsrep.position() {
            position if wsrep.local_state == WsrepLocalState::Inconsistent => {
                let upper_bound = position.or(member_state.data.durable_position);
                PositionStatus::unknown(UnknownPositionReason::Inconsistent, UnknownPositionDetail::Inconsistent(None))
                    .with_upper_bound(upper_bound)
            }
            Some(position) => PositionStatus::Known { position, source: PositionSource::LiveSql },
            _ if !wsrep.wsrep_on => {
                PositionStatus::unknown(UnknownPositionReason::NoPosition, UnknownPositionDetail::WsrepOff)
            }
            _ => PositionStatus::unknown(
                UnknownPositionReason::NoPosition,
                UnknownPositionDetail::ServerLocalState(&wsrep.local_state_comment),
            ),
        };
    }
    if process.has_sst_script {
        return PositionStatus::unknown(
            UnknownPositionReason::NotRecoveredYet,
            UnknownPositionDetail::ReceivingStateTransfer,
        );
    }
    match process.start_position {
        Some(position) => PositionStatus::Known { position, source: PositionSource::StartArgument },
        None => PositionStatus::unknown(
            UnknownPositionReason::NotRecoveredYet,
            UnknownPositionDetail::StartedWithoutPosition,
        ),
    }
}

/// Makes the position of a server unknown if it is only the start argument, and the server may have committed since.
/// A server that hangs or is shutting down reports no status either, and would otherwise seem to be far behind.
pub fn discard_outdated_start_position(mut observation: Observation) -> Observation {
    let PositionStatus::Known { position, source: PositionSource::StartArgument } = observation.position_status else {
        return observation;
    };
    let phase = observation.supervisor.status().map(|supervisor| supervisor.phase);
    let stopped_at = observation.disk.grastate.content().and_then(Grastate::clean_shutdown_position);
    let may_have_committed = observation.may_have_been_primary_since_start()
        || matches!(phase, Some(SupervisorPhase::Serving | SupervisorPhase::Stopping))
        || stopped_at.is_some_and(|stopped_at| stopped_at != position);
    if may_have_committed {
        observation.position_status = PositionStatus::unknown(
            UnknownPositionReason::NotRecoveredYet,
            UnknownPositionDetail::ServerRanSinceRecovery,
        );
    }
    observation
}

#[cfg(test)]
mod tests {
    use galera::log_markers::log_markers_of_last_run;
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::state::{MemberStateFields, UnsyncedSst};
    use crate::types::server_process::ProcessId;

    mod evidence;

    const STATE_UUID: Uuid = Uuid::from_u128(0xabc);
    const OTHER_STATE_UUID: Uuid = Uuid::from_u128(0xdef);

    fn grastate(uuid: Uuid, seqno: i64) -> FileState<Grastate> {
        FileState::Present(Grastate { version: "2.1".into(), uuid, seqno, safe_to_bootstrap: false })
    }

    fn disk(grastate: FileState<Grastate>, cache: Option<Uuid>) -> DatadirState {
        DatadirState {
            read_error: None,
            initialized: true,
            has_user_databases: false,
            grastate,
            saved_view: FileState::Absent,
            gcache_state_uuid: cache,
            failed_seqnos: Vec::new(),
        }
    }

    fn position_at(seqno: u64) -> Position {
        Position::new(STATE_UUID, seqno).unwrap()
    }

    fn label(offline: PositionOrRecoveryNeeded) -> String {
        match offline {
            PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::None) => "recover".into(),
            PositionOrRecoveryNeeded::NeedsRecovery(suspicion) => format!("recover, {suspicion:?}"),
            PositionOrRecoveryNeeded::Determined(PositionStatus::Known { source, .. }) => source.to_string(),
            PositionOrRecoveryNeeded::Determined(PositionStatus::Empty) => "empty".into(),
            PositionOrRecoveryNeeded::Determined(PositionStatus::Unknown { reason, .. }) => format!("{reason:?}"),
        }
    }

    fn state_from(fields: MemberStateFields) -> MemberState {
        fields.into()
    }

    const FINGERPRINT: Option<DatadirFingerprint> = Some(DatadirFingerprint(7));

    fn with_last_position(seqno: u64) -> MemberStateFields {
        MemberStateFields::default().with(|s| s.data.durable_position = Some(position_at(seqno)))
    }

    fn with_pending_join(from: Option<u64>) -> MemberStateFields {
        let joining = PendingJoin {
            start_position: from.map(position_at),
            target_epoch_id: None,
            datadir_fingerprint: FINGERPRINT,
            ..PendingJoin::default()
        };
        MemberStateFields::default().with(|s| s.join.pending = Some(joining))
    }

    // Covers: G5, G6, K7
    #[test]
    fn position_of_stopped_member_is_derived_from_its_files() {
        let fresh = MemberState::default();
        let joining = state_from(with_pending_join(Some(9)));
        let known = state_from(with_last_position(9));
        let inconsistent = state_from(
            MemberStateFields::clone(&known).with(|s| s.data.inconsistency = Some(crate::state::Inconsistency::Other)),
        );
        let (this_boot, other_boot) = (Some(Uuid::from_u128(1)), Some(Uuid::from_u128(2)));
        let after_sst = |boot_id: Option<Uuid>, fields: MemberStateFields| {
            state_from(fields.with(|s| s.data.unsynced_sst = boot_id.map(UnsyncedSst::InBoot)))
        };
        let (safe, torn) = (after_sst(this_boot, with_last_position(9)), after_sst(other_boot, with_last_position(9)));
        let failed = {
            let mut member_state = safe.clone();
            member_state.record_sst_fsync_failure();
            member_state
        };
        let joining_in_boot = |boot_id| {
            let mut member_state = state_from(with_pending_join(Some(9)));
            member_state.join.pending.as_mut().unwrap().boot_id = boot_id;
            member_state
        };
        let user_data = DatadirState { has_user_databases: true, ..disk(FileState::Absent, None) };
        let rows = [
            (disk(grastate(STATE_UUID, 13), Some(STATE_UUID)), &fresh, "clean stop", "a clean stop"),
            (disk(grastate(STATE_UUID, 13), None), &fresh, "clean stop", "a clean stop, the cache removed"),
            (
                disk(grastate(STATE_UUID, 13), Some(OTHER_STATE_UUID)),
                &fresh,
                "StateUuidConflict",
                "galera.cache has a different state UUID",
            ),
            (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &fresh, "recover", "a crash"),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &joining,
                "recover",
                "a join that failed before requesting a state transfer",
            ),
            (disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)), &known, "recover", "a crash during DDL"),
            (disk(FileState::Absent, None), &fresh, "empty", "a new disk"),
            (disk(grastate(Uuid::NIL, -1), None), &fresh, "empty", "a start that never reached a cluster"),
            (disk(FileState::Absent, None), &known, "DatadirEmptied", "the data directory was emptied"),
            (disk(FileState::Absent, None), &inconsistent, "DatadirEmptied", "inconsistent, then emptied"),
            (user_data, &fresh, "recover", "data of a server that never had Galera"),
            (disk(FileState::Corrupt("x".into()), None), &fresh, "recover", "a garbled file never means empty"),
            (
                disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)),
                &inconsistent,
                "recover, Inconsistent",
                "inconsistent, with grastate.dat zeroed",
            ),
            (
                disk(grastate(STATE_UUID, 9), Some(STATE_UUID)),
                &inconsistent,
                "recover, Inconsistent",
                "inconsistent, regardless of grastate.dat",
            ),
            (
                disk(grastate(STATE_UUID, 13), Some(STATE_UUID)),
                &safe,
                "clean stop",
                "SST, then stopped in the same boot",
            ),
            (
                disk(grastate(STATE_UUID, 13), Some(STATE_UUID)),
                &torn,
                "recover, SstNotSynced",
                "SST, stopped, then rebooted before a sync",
            ),
            (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &safe, "recover", "SST, then killed in the same boot"),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &torn,
                "recover, SstNotSynced",
                "SST, then a power failure before a sync",
            ),
            (disk(FileState::Absent, None), &torn, "DatadirEmptied", "SST, then emptied"),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &joining_in_boot(this_boot),
                "recover",
                "a possible unnoticed SST in this boot",
            ),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &joining_in_boot(other_boot),
                "recover, SstNotSynced",
                "a possible unnoticed SST, then a power failure",
            ),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &failed,
                "recover, SstNotSynced",
                "fsync of the SST failed in this boot",
            ),
        ];
        check_all_rows(rows, |(disk, member_state, expected, case)| {
            let ended = LastRunEvidence { clean_shutdown: true, boot_id: this_boot, ..LastRunEvidence::default() };
            assert_eq!(label(position_from_files(&disk, member_state, &ended)), expected, "{case}");
        });
        let clean_disk = disk(grastate(STATE_UUID, 13), Some(STATE_UUID));
        let unconfirmed = position_from_files(&clean_disk, &fresh, &LastRunEvidence::default());
        assert_eq!(label(unconfirmed), "recover", "the log does not confirm the shutdown");
        for (seqno, expected) in
            [(13, PositionSource::CleanShutdown), (9, PositionSource::WsrepRecover), (17, PositionSource::WsrepRecover)]
        {
            let actual = position_after_recovery(
                &clean_disk,
                &RecoveredPosition::Known(position_at(seqno)),
                &fresh,
                DataSuspicion::None,
            );
            assert_eq!(
                actual,
                PositionStatus::Known { position: position_at(seqno), source: expected },
                "grastate.dat has 13, InnoDB has {seqno}"
            );
        }
    }

    // An interrupted join does not imply lost data. The error log shows why grastate.dat was zeroed.
    // Covers: A1, T4
    #[test]
    fn zeroed_grastate_is_classified_by_its_cause() {
        let evidence_with =
            |inconsistent, join_completed, received_ist, fingerprint, has_sst_leftovers| LastRunEvidence {
                inconsistent,
                join_completed,
                received_ist,
                fingerprint,
                has_sst_leftovers,
                ..LastRunEvidence::default()
            };
        let same = evidence_with(false, false, false, FINGERPRINT, false);
        let touched = evidence_with(false, false, false, Some(DatadirFingerprint(8)), false);
        let overwritten = |fields: MemberStateFields| {
            let mut member_state = MemberState::from(fields);
            member_state.record_sst_overwrite(Some(UnsyncedSst::PossiblyTorn));
            member_state
        };
        let rows = [
            (
                state_from(with_pending_join(Some(9))),
                same,
                "recover, JoinInterrupted",
                "waited for a donor, data unchanged",
            ),
            (
                state_from(with_pending_join(Some(9))),
                touched,
                "recover, PossibleSstOverwrite",
                "data changed for an unknown reason",
            ),
            (
                state_from(
                    with_pending_join(Some(9))
                        .with(|s| s.data.unsynced_sst = Some(UnsyncedSst::InBoot(Uuid::from_u128(2)))),
                ),
                same,
                "recover, SstNotSynced",
                "unchanged since an SST that a reboot may have torn",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { fingerprint: None, ..same },
                "recover, PossibleSstOverwrite",
                "no fingerprint available",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { received_ist: true, ..touched },
                "recover, JoinInterrupted",
                "changed by an IST, which is applied like any commit",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { has_sst_leftovers: true, ..touched },
                "SstInterrupted",
                "mariabackup had begun to remove the files",
            ),
            (overwritten(with_pending_join(Some(9))), same, "SstInterrupted", "an SST overwrite was recorded"),
            (state_from(with_pending_join(None)), same, "SstInterrupted", "no data before the join"),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { inconsistent: true, ..touched },
                "recover",
                "a logged vote rules out an SST, but may be forged",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { join_completed: true, ..touched },
                "recover",
                "the join completed, so DDL or an unlogged vote zeroed the file",
            ),
            (
                state_from(MemberStateFields::default()),
                LastRunEvidence { inconsistent: true, ..touched },
                "recover",
                "a logged vote without a pending join",
            ),
        ];
        check_all_rows(rows, |(member_state, last_run, expected, case)| {
            assert_eq!(
                label(position_from_files(&disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)), &member_state, &last_run)),
                expected,
                "{case}"
            );
        });
    }

    #[test]
    fn recovered_position_needs_state_uuid_confirmation() {
        let recovered = RecoveredPosition::Known(position_at(20));
        let fresh = MemberState::default();
        let with_position =
            |position| state_from(MemberStateFields::default().with(|s| s.data.durable_position = position));
        let (same, another) =
            (with_position(Some(position_at(18))), with_position(Position::new(OTHER_STATE_UUID, 18)));
        let rows = [
            (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &same, true, true, "all agree"),
            (disk(grastate(STATE_UUID, -1), None), &fresh, true, true, "grastate agrees"),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &another,
                false,
                false,
                "the member state has a different state UUID",
            ),
            (
                disk(grastate(STATE_UUID, 20), Some(STATE_UUID)),
                &another,
                true,
                true,
                "grastate.dat and InnoDB agree, so the member state is ignored",
            ),
            (disk(grastate(OTHER_STATE_UUID, -1), Some(STATE_UUID)), &fresh, false, false, "grastate disagrees"),
            (
                disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)),
                &same,
                false,
                true,
                "zeroed by a DDL: Galera ignores the position",
            ),
            (
                disk(grastate(Uuid::NIL, -1), Some(OTHER_STATE_UUID)),
                &fresh,
                false,
                false,
                "zeroed, and galera.cache disagrees",
            ),
            (disk(FileState::Absent, Some(STATE_UUID)), &fresh, false, true, "grastate.dat is lost"),
            (disk(FileState::Corrupt("empty".into()), Some(STATE_UUID)), &fresh, false, true, "grastate.dat is empty"),
            (disk(FileState::Absent, None), &fresh, false, false, "no second source"),
        ];
        check_all_rows(rows, |(disk, member_state, known, upper_bound, case)| {
            let actual = position_after_recovery(&disk, &recovered, member_state, DataSuspicion::None);
            assert_eq!(
                (actual.position().is_some(), actual.upper_bound().is_some()),
                (known, upper_bound),
                "{case}: {actual}"
            );
        });
    }

    // Covers: A1
    #[test]
    fn ist_in_log_of_earlier_run_is_ignored() {
        let log = log_markers_of_last_run(
            "2026-01-01 0:00:00 0 [Note] Starting MariaDB 10.11.6-MariaDB source revision x as process 77\n\
             WSREP_SST: [INFO] 'xtrabackup_ist' received from donor: Running IST\n",
        );
        for (pid, trusted) in [(77, true), (78, false)] {
            let last_started_process = Some(ProcessId { pid, start_ticks: 1 });
            let member_state =
                MemberStateFields::default().with(|s| s.origin.started_process = last_started_process).into();
            assert_eq!(LastRunEvidence::from_error_log(&log, &member_state).received_ist, trusted);
        }
    }

    // A logged bootstrap counts as unrecorded only if the supervisor neither started nor recorded that process.
    // Covers: T2
    #[test]
    fn bootstrap_in_log_is_recorded_only_once() {
        let log = log_markers_of_last_run(
            "2026-01-01 0:00:00 0 [Note] Starting MariaDB 10.11.6-MariaDB source revision x as process 77\n\
             2026-01-01 0:00:01 0 [Note] WSREP: (f, tcp://0.0.0.0:4567) start_prim is enabled, turn off pc_recovery\n",
        );
        let process_id = |pid| ProcessId { pid, start_ticks: 1 };
        let state_with = |last_started_process, last_recorded_pid| {
            MemberStateFields::default().with(|s| {
                s.origin.started_process = last_started_process;
                s.origin.recorded_pid = last_recorded_pid;
            })
        };
        let rows = [
            (state_with(None, None), true, "unknown process"),
            (state_with(Some(process_id(77)), None), false, "started by the supervisor"),
            (state_with(Some(process_id(76)), Some(77)), false, "already recorded"),
            (state_with(Some(process_id(76)), Some(75)), true, "a different process was recorded"),
        ];
        check_all_rows(rows, |(member_state, unrecorded, case)| {
            assert_eq!(
                LastRunEvidence::from_error_log(&log, &member_state.into()).bootstrap_unrecorded,
                unrecorded,
                "{case}"
            );
        });
    }

    // Covers: A1, T4
    #[test]
    fn zeroed_grastate_keeps_position_when_cause_is_known() {
        let zeroed = disk(grastate(Uuid::NIL, -1), Some(STATE_UUID));
        let other = disk(grastate(Uuid::NIL, -1), Some(OTHER_STATE_UUID));
        let joining = state_from(with_pending_join(Some(9)));
        let rows = [
            (
                &zeroed,
                RecoveredPosition::Known(position_at(9)),
                DataSuspicion::JoinInterrupted,
                true,
                true,
                "still at the position where the join started",
            ),
            (
                &zeroed,
                RecoveredPosition::Known(position_at(12)),
                DataSuspicion::JoinInterrupted,
                true,
                true,
                "advanced by an IST",
            ),
            (
                &zeroed,
                RecoveredPosition::Known(position_at(12)),
                DataSuspicion::PossibleSstOverwrite,
                false,
                true,
                "may be a mix of old and SST data",
            ),
            (
                &zeroed,
                RecoveredPosition::Known(position_at(12)),
                DataSuspicion::SstNotSynced,
                false,
                true,
                "its files may be torn",
            ),
            (
                &zeroed,
                RecoveredPosition::Undefined,
                DataSuspicion::JoinInterrupted,
                false,
                false,
                "InnoDB has no position",
            ),
            (
                &other,
                RecoveredPosition::Known(position_at(9)),
                DataSuspicion::JoinInterrupted,
                false,
                false,
                "galera.cache has a different state UUID",
            ),
            (
                &zeroed,
                RecoveredPosition::Known(position_at(9)),
                DataSuspicion::Inconsistent,
                false,
                true,
                "inconsistent, but an operator can still force a bootstrap from it",
            ),
        ];
        check_all_rows(rows, |(disk, recovered, suspicion, known, upper_bound, case)| {
            let actual = position_after_recovery(disk, &recovered, &joining, suspicion);
            assert_eq!(
                (actual.position().is_some(), actual.upper_bound().is_some()),
                (known, upper_bound),
                "{case}: {actual}"
            );
        });
    }

    // Otherwise the member would refuse to bootstrap again until its supervisor restarts.
    #[test]
    fn crash_after_the_start_of_a_bootstrap_ends_the_inconsistency() {
        check_all_rows([(true, Some(position_at(9))), (false, None)], |(is_started, expected)| {
            let mut state = state_from(with_last_position(9));
            state.mark_inconsistent();
            let epoch = state.epoch_history.next_epoch(Uuid::from_u128(2), STATE_UUID, 9, "mysql/0");
            state.set_pending_epoch(epoch, state.epoch_history.clone(), false);
            state.record_upcoming_server_start(is_started);
            let (disk, last_run) = (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), LastRunEvidence::default());
            let recover = || Ok(RecoveredPosition::Known(position_at(9)));
            let (status, _) = determine_offline_position(&disk, &state, &last_run, recover);
            assert_eq!(status.position(), expected, "{is_started}");
        });
    }

    // The position must be available even while the server accepts no SQL connections.
    // Covers: K6, S22
    #[test]
    fn starting_server_position_comes_from_start_argument() {
        let waiting = ServerProcess {
            pid: 7,
            start_ticks: 0,
            has_new_cluster_flag: false,
            is_offline_run: false,
            start_position: Some(position_at(20_626_756)),
            group_name: None,
            has_sst_script: false,
        };
        let disk = disk(grastate(STATE_UUID, -1), Some(STATE_UUID));
        let member_state = MemberState::default();
        let status = determine_position_status(Some(&waiting), None, &disk, &member_state, None, None);
        assert_eq!(
            status,
            PositionStatus::Known { position: position_at(20_626_756), source: PositionSource::StartArgument }
        );
        let receiving = ServerProcess { has_sst_script: true, ..waiting };
        assert_eq!(
            determine_position_status(Some(&receiving), None, &disk, &member_state, None, None).position(),
            None
        );
    }
}
