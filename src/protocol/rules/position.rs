//! Where a member stands, and how that is known.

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
use crate::types::position_status::{PositionSource, PositionStatus, UnknownPositionDetail, UnknownPositionReason};
use crate::types::process::ServerProcess;

/// What was found of a member whose `mariadbd` is down.
#[derive(Debug)]
pub struct DatadirInspection {
    /// Where it stands.
    pub position_status: PositionStatus,
    /// What is known of its data besides.
    pub suspicion: DataSuspicion,
    /// What told of what happened to the data.
    pub last_run: LastRunEvidence,
    /// Where somebody began a component with it by hand, which nobody has written down; as far as the log tells.
    pub unrecorded_bootstrap: Option<Option<Position>>,
    /// The view that Galera was offered is still there: no component came of that start.
    pub joint_view_unused: bool,
    /// Tables without a file of their own.
    pub tables_without_files: Vec<String>,
    /// The data after the look at it, where that was still what it was when a join began.
    pub fingerprint: Option<DatadirFingerprint>,
}

/// Whether nothing came of a start with a view that was offered, which is still there. Should the power have gone
/// before the folder was synced, the data tells.
pub fn is_joint_view_unused(view_offered: bool, status: &PositionStatus, member_state: &MemberState) -> bool {
    let seqno = status.upper_bound().map(Position::seqno);
    view_offered
        && member_state.pending_epoch.as_ref().is_none_or(|pending_epoch| seqno == Some(pending_epoch.start_seqno))
}

/// What is known of a stopped member before `--wsrep-recover` was run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OfflinePosition {
    /// This is the answer.
    Determined(PositionStatus),
    /// `--wsrep-recover` must be asked; what is known besides.
    NeedsRecovery(DataSuspicion),
}

/// What is known of data whose position must be recovered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataSuspicion {
    /// Nothing speaks against it.
    None,
    /// Galera zeroed `grastate.dat` when this member asked for its state, and nothing but an incremental transfer, if
    /// anything, has touched the data since.
    JoinInterrupted,
    /// The same, and a full copy may have written over the data.
    PossibleSstOverwrite,
    /// A full copy was not known to be on disk when the VM went down: its files may be torn.
    SstNotSynced,
    /// It is not what the member had when it was last Synced: a copy of its own, of another day, or of another cluster.
    /// To which incarnation it belongs nothing tells; what is remembered is of other data.
    DatadirReplaced,
    /// The others voted the member out.
    Inconsistent,
}

/// What tells, besides the files of a position, what happened to the data of a member that is down.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LastRunEvidence {
    /// The error log's last life says that the others voted this member out.
    pub inconsistent: bool,
    /// It says that a join got all of its state: what zeroed `grastate.dat` after that was something else.
    pub join_completed: bool,
    /// Its process, where it tells.
    pub pid: Option<i32>,
    /// It says that the server was told to begin a component.
    pub bootstrapped: bool,
    /// The same, and nobody has written down that of its process.
    pub bootstrap_unrecorded: bool,
    /// It is the life of a join that was started from here, and nothing says that it began a component. Members that
    /// leave in order leave a joiner alone in the primary component, also one that has not received its state yet.
    pub supervised_join: bool,
    /// It says that the state came as an incremental transfer, which the server applies like any other commit.
    pub received_ist: bool,
    /// Its last life is another one than was started from here: somebody else may have started that, and nobody watched
    /// it.
    pub ran_unsupervised: bool,
    /// It says that the storage engine was shut down in order.
    pub clean_shutdown: bool,
    /// The data as it is now, where that was looked at.
    pub fingerprint: Option<DatadirFingerprint>,
    /// The error log of the join's own life says that a full copy came.
    pub received_sst: bool,
    /// The boot of the VM, where it is known.
    pub boot_id: Option<Uuid>,
    /// A full copy by mariabackup left its own directory behind, which it makes before it removes anything.
    pub has_sst_leftovers: bool,
    /// The data is not what the member had when it was last Synced, as its files tell.
    pub datadir_replaced: bool,
}

impl LastRunEvidence {
    /// What the error log's last life proves. What it does not say proves nothing: it may have been rotated away, or
    /// be younger on disk than what it tells of.
    pub fn from_error_log(log: &[LogMarker], member_state: &MemberState) -> LastRunEvidence {
        LastRunEvidence::from_log_markers(
            last_started_pid(log),
            |kind| log.iter().any(|line| line.kind == kind),
            member_state,
        )
    }

    /// The same of the life of this process, which says these kinds of lines.
    pub fn from_log_markers(
        pid: Option<i32>,
        has_marker: impl Fn(LogMarkerKind) -> bool,
        member_state: &MemberState,
    ) -> LastRunEvidence {
        // What ran before a restore ran on other data.
        let replaced = member_state.epoch_history.latest().is_some_and(|epoch| epoch.restored_backup.is_some())
            && pid == member_state.last_recorded_pid;
        let has_marker = |kind| !replaced && has_marker(kind);
        // Of the join that was under way only the process tells that was started for it: the lines of that one may be
        // lost with the power, and the last life that is there is then an earlier one.
        let is_supervised_run =
            pid.is_some_and(|pid| member_state.last_started_process.is_some_and(|process_id| process_id.pid == pid));
        LastRunEvidence {
            pid,
            inconsistent: has_marker(LogMarkerKind::Inconsistent),
            join_completed: has_marker(LogMarkerKind::StateTransferComplete) && is_supervised_run,
            bootstrapped: has_marker(LogMarkerKind::StartedAsNewCluster),
            bootstrap_unrecorded: has_marker(LogMarkerKind::StartedAsNewCluster)
                && pid.is_some_and(|pid| !member_state.is_pid_recorded(pid)),
            supervised_join: member_state.pending_join.is_some()
                && is_supervised_run
                && !has_marker(LogMarkerKind::StartedAsNewCluster),
            received_ist: has_marker(LogMarkerKind::SstBypassedForIst) && is_supervised_run,
            ran_unsupervised: pid.is_some() && !is_supervised_run,
            clean_shutdown: has_marker(LogMarkerKind::InnodbShutdownComplete) && is_supervised_run,
            ..LastRunEvidence::default()
        }
    }
}

/// Whether somebody began a component with this member by hand, which nobody has written down: what it has since then
/// is of no incarnation that is known. Galera's log says so, or a saved view of this member alone that came from
/// nowhere.
pub fn has_unrecorded_bootstrap(disk: &DatadirState, member_state: &MemberState, last_run: &LastRunEvidence) -> bool {
    let is_manual_view = |view: &SavedView| {
        let single = view.members.len() == 1 && (view.bootstrap || !last_run.supervised_join);
        // Of several that somebody made primary together one records it.
        (single || view.bootstrap && view.is_own_member_representative())
            && !member_state.knows_origin_of_saved_view(view)
    };
    // Galera removes the view on a stop in order; what was seen of it before stays so.
    let unrecorded_view =
        member_state.last_primary_view.as_ref().filter(|_| member_state.unrecorded_bootstrap_view.is_some());
    let view = disk.saved_view.content().or(unrecorded_view);
    let unexplained = match member_state.bootstrap_or_pc_recovery_started {
        // That is said of the process that was started from here, and of no later one.
        true => last_run.bootstrap_unrecorded && member_state.last_started_process.is_some(),
        false => {
            view.is_some_and(is_manual_view)
                || last_run.bootstrap_unrecorded && !view.is_some_and(|v| member_state.knows_origin_of_saved_view(v))
        }
    };
    member_state.has_reliable_epoch_history() && disk.has_data() && !member_state.first_bootstrap_pending && unexplained
}

/// Where a stopped member stands by its files alone, or that recovery is needed (G5, G6).
///
/// Recovery is never run on a data directory into which a full copy was being written.
pub fn position_from_files(
    disk: &DatadirState,
    member_state: &MemberState,
    last_run: &LastRunEvidence,
) -> OfflinePosition {
    if let Some(reason) = &disk.read_error {
        return OfflinePosition::Determined(PositionStatus::unknown(
            UnknownPositionReason::RecoveryFailed,
            UnknownPositionDetail::DatadirUnreadable(reason),
        ));
    }
    let grastate = match &disk.grastate {
        FileState::Present(grastate) => Some(grastate),
        FileState::Absent | FileState::Corrupt(_) => None,
    };
    let zeroed = grastate.is_none_or(|s| s.uuid.is_nil());
    // Galera zeroes the file at a vote too; what it says of that is asked before a zeroed file is believed.
    if (last_run.inconsistent && zeroed || member_state.inconsistent) && disk.has_data() {
        return OfflinePosition::NeedsRecovery(DataSuspicion::Inconsistent);
    }
    let is_other_boot = |boot_id: Uuid| last_run.boot_id != Some(boot_id);
    let torn = disk.has_data() && member_state.sst_data_may_be_torn(last_run.boot_id);
    if let Some(joining) =
        member_state.pending_join.as_ref().filter(|_| zeroed && !last_run.join_completed && disk.has_data())
    {
        return position_after_interrupted_join(joining, last_run, torn);
    }
    // The server syncs its own files only, also at a stop in order. A copy may have come and gone without being seen:
    // Galera writes its file when that is done, long before the member is Joined.
    let may_have_missed_sst =
        |joining: &PendingJoin| joining.boot_id.is_some_and(is_other_boot) && !joining.is_data_intact(last_run);
    if torn || disk.has_data() && member_state.pending_join.as_ref().is_some_and(may_have_missed_sst) {
        return OfflinePosition::NeedsRecovery(DataSuspicion::SstNotSynced);
    }
    let clean = grastate.and_then(|s| s.clean_shutdown_position());
    // What was moved away and back as it was left is what it was.
    if last_run.datadir_replaced
        && disk.has_data()
        && (clean.is_none() || clean != member_state.clean_shutdown_position)
    {
        return OfflinePosition::NeedsRecovery(DataSuspicion::DatadirReplaced);
    }
    // Galera writes its file before the storage engine is shut down. A server that is killed in between claims what its
    // disk may not have (`innodb_flush_log_at_trx_commit` of 0 or 2); nobody is believed who is not known to have
    // ended. The log's last life may be an earlier one, where the lines of this one were lost with the power.
    let is_clean_shutdown =
        |position: &Position| last_run.clean_shutdown || member_state.clean_shutdown_position == Some(*position);
    if let Some(position) = clean.filter(is_clean_shutdown) {
        return OfflinePosition::Determined(match disk.gcache_state_uuid.filter(|h| *h != position.state_uuid()) {
            Some(other) => state_uuid_conflict(position, other),
            None => PositionStatus::Known { position, source: PositionSource::CleanShutdown },
        });
    }
    if !disk.has_data() {
        return OfflinePosition::Determined(match member_state.has_been_in_cluster() {
            false => PositionStatus::Empty,
            true => {
                PositionStatus::unknown(UnknownPositionReason::DatadirEmptied, UnknownPositionDetail::DatadirEmptied)
            }
        });
    }
    OfflinePosition::NeedsRecovery(DataSuspicion::None)
}

impl PendingJoin {
    /// Whether nothing but an incremental transfer, if anything, has touched the data since it began.
    fn is_data_intact(&self, last_run: &LastRunEvidence) -> bool {
        last_run.fingerprint.is_some() && self.datadir_fingerprint == last_run.fingerprint
            || last_run.received_ist
            || self.is_ist && !last_run.ran_unsupervised
    }
}

/// A join has not ended. Galera zeroes `grastate.dat` when it *asks* for state, before a donor is found and before one
/// byte moves (galera/src/replicator_str.cpp): until something was written, all of the member's data is there.
fn position_after_interrupted_join(joining: &PendingJoin, last_run: &LastRunEvidence, torn: bool) -> OfflinePosition {
    if joining.overwritten_by_sst
        || last_run.has_sst_leftovers
        || last_run.received_sst
        || joining.start_position.is_none()
    {
        return OfflinePosition::Determined(PositionStatus::unknown(
            UnknownPositionReason::SstInterrupted,
            UnknownPositionDetail::SstInterrupted,
        ));
    }
    OfflinePosition::NeedsRecovery(match joining.is_data_intact(last_run) {
        true if torn => DataSuspicion::SstNotSynced,
        true => DataSuspicion::JoinInterrupted,
        false => DataSuspicion::PossibleSstOverwrite,
    })
}

/// Where a stopped member stands by its files and by `--wsrep-recover`.
///
/// A recovered position needs a second witness for its history: Galera itself ignores a recovered
/// position where `grastate.dat` has another UUID. Where `grastate.dat` knows no history (crash in a DDL, a
/// lost or empty file), `galera.cache` and what we remember confirm how far the data can go, and no more.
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
    // Where the file and the storage engine say the same, what is remembered may be of other data.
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
        // What zeroed the file is known, and so is what the member had.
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

/// Where a stopped member stands, and what is known of its data besides. `recover` asks the storage engine, where that
/// must be.
pub fn determine_offline_position(
    disk: &DatadirState,
    member_state: &MemberState,
    last_run: &LastRunEvidence,
    recover: impl FnOnce() -> Result<RecoveredPosition, String>,
) -> (PositionStatus, DataSuspicion) {
    match position_from_files(disk, member_state, last_run) {
        OfflinePosition::Determined(status) => (status, DataSuspicion::None),
        OfflinePosition::NeedsRecovery(suspicion) => {
            let recovered =
                recover().map(|recovered| position_after_recovery(disk, &recovered, member_state, suspicion));
            (recovered.unwrap_or_else(|reason| position_after_failed_recovery(suspicion, &reason)), suspicion)
        }
    }
}

/// What a stopped member had that its disk does not reach any more, as it remembers or as Galera's file claims.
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

/// Where a member stands whose recovery failed: asked again soon.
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

/// Where a member stands: live, starting or stopped.
///
/// `resting` is what its supervisor found when `mariadbd` was last down.
pub fn determine_position_status(
    process: Option<&ServerProcess>,
    wsrep: Option<&WsrepStatus>,
    disk: &DatadirState,
    member_state: &MemberState,
    offline_status: Option<&PositionStatus>,
    boot_id: Option<Uuid>,
) -> PositionStatus {
    let Some(process) = process.filter(|p| !p.is_offline_run) else {
        // Where nobody has looked yet, the file's word is all there is.
        let assume_clean_shutdown = LastRunEvidence { clean_shutdown: true, boot_id, ..LastRunEvidence::default() };
        return match (offline_status, position_from_files(disk, member_state, &assume_clean_shutdown)) {
            (Some(known), _) => known.clone(),
            (None, OfflinePosition::Determined(status)) => status,
            (None, OfflinePosition::NeedsRecovery(_)) => {
                PositionStatus::unknown(UnknownPositionReason::NotRecoveredYet, UnknownPositionDetail::NotRecoveredYet)
            }
        };
    };
    if let Some(wsrep) = wsrep {
        return match wsrep.position() {
            position if wsrep.local_state == WsrepLocalState::Inconsistent => {
                let upper_bound = position.or(member_state.last_durable_position);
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

#[cfg(test)]
mod tests {
    use galera::log_markers::scan_last_run;
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::state::MemberStateFields;
    use crate::types::process::ProcessId;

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
        }
    }

    fn position_at(seqno: u64) -> Position {
        Position::new(STATE_UUID, seqno).unwrap()
    }

    fn label(offline: OfflinePosition) -> String {
        match offline {
            OfflinePosition::NeedsRecovery(DataSuspicion::None) => "recover".into(),
            OfflinePosition::NeedsRecovery(suspicion) => format!("recover, {suspicion:?}"),
            OfflinePosition::Determined(PositionStatus::Known { source, .. }) => source.to_string(),
            OfflinePosition::Determined(PositionStatus::Empty) => "empty".into(),
            OfflinePosition::Determined(PositionStatus::Unknown { reason, .. }) => format!("{reason:?}"),
        }
    }

    fn state_from(fields: MemberStateFields) -> MemberState {
        fields.into()
    }

    const FINGERPRINT: Option<DatadirFingerprint> = Some(DatadirFingerprint(7));

    fn with_last_position(seqno: u64) -> MemberStateFields {
        MemberStateFields { last_durable_position: Some(position_at(seqno)), ..MemberStateFields::default() }
    }

    fn with_pending_join(from: Option<u64>) -> MemberStateFields {
        let joining = PendingJoin {
            start_position: from.map(position_at),
            target_epoch_id: None,
            datadir_fingerprint: FINGERPRINT,
            ..PendingJoin::default()
        };
        MemberStateFields { pending_join: Some(joining), ..MemberStateFields::default() }
    }

    // Covers: G5, G6, K7
    #[test]
    fn position_of_stopped_member_is_derived_from_its_files() {
        let fresh = MemberState::default();
        let joining = state_from(with_pending_join(Some(9)));
        let known = state_from(with_last_position(9));
        let inconsistent = state_from(MemberStateFields { inconsistent: true, ..MemberStateFields::clone(&known) });
        let (this_boot, other_boot) = (Some(Uuid::from_u128(1)), Some(Uuid::from_u128(2)));
        let after_sst = |boot_id, fields| state_from(MemberStateFields { unsynced_sst_boot_id: boot_id, ..fields });
        let (safe, torn) = (after_sst(this_boot, with_last_position(9)), after_sst(other_boot, with_last_position(9)));
        let failed = {
            let mut member_state = safe.clone();
            member_state.record_sst_fsync_failure();
            member_state
        };
        let joining_in_boot = |boot_id| {
            let mut member_state = state_from(with_pending_join(Some(9)));
            member_state.pending_join.as_mut().unwrap().boot_id = boot_id;
            member_state
        };
        let user_data = DatadirState { has_user_databases: true, ..disk(FileState::Absent, None) };
        let rows = [
            (disk(grastate(STATE_UUID, 13), Some(STATE_UUID)), &fresh, "clean stop", "a clean stop"),
            (disk(grastate(STATE_UUID, 13), None), &fresh, "clean stop", "a clean stop, the cache removed"),
            (
                disk(grastate(STATE_UUID, 13), Some(OTHER_STATE_UUID)),
                &fresh,
                "WitnessesDisagree",
                "the cache knows another history",
            ),
            (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &fresh, "recover", "a crash"),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &joining,
                "recover",
                "a join that failed before it asked for state",
            ),
            (disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)), &known, "recover", "a crash in a DDL"),
            (disk(FileState::Absent, None), &fresh, "empty", "a new disk"),
            (disk(grastate(Uuid::NIL, -1), None), &fresh, "empty", "a start that never reached a cluster"),
            (disk(FileState::Absent, None), &known, "DataGone", "the data directory was emptied"),
            (disk(FileState::Absent, None), &inconsistent, "DataGone", "voted out, and emptied since"),
            (user_data, &fresh, "recover", "data of a server that never had Galera"),
            (disk(FileState::Corrupt("x".into()), None), &fresh, "recover", "a garbled file never means empty"),
            (
                disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)),
                &inconsistent,
                "recover, VotedOut",
                "voted out: its data differs",
            ),
            (
                disk(grastate(STATE_UUID, 9), Some(STATE_UUID)),
                &inconsistent,
                "recover, VotedOut",
                "voted out, whatever its files say since",
            ),
            (
                disk(grastate(STATE_UUID, 13), Some(STATE_UUID)),
                &safe,
                "clean stop",
                "copied, and stopped in the same boot",
            ),
            (
                disk(grastate(STATE_UUID, 13), Some(STATE_UUID)),
                &torn,
                "recover, NotOnDisk",
                "copied, stopped, and another boot before a sync",
            ),
            (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &safe, "recover", "copied, and killed in the same boot"),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &torn,
                "recover, NotOnDisk",
                "copied, and its power lost before a sync",
            ),
            (disk(FileState::Absent, None), &torn, "DataGone", "what was copied is gone"),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &joining_in_boot(this_boot),
                "recover",
                "a copy may have come unseen, in this boot",
            ),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &joining_in_boot(other_boot),
                "recover, NotOnDisk",
                "the same, and its power was lost",
            ),
            (
                disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
                &failed,
                "recover, NotOnDisk",
                "the disk failed to take it, in this boot",
            ),
        ];
        check_all_rows(rows, |(disk, member_state, expected, case)| {
            let ended = LastRunEvidence { clean_shutdown: true, boot_id: this_boot, ..LastRunEvidence::default() };
            assert_eq!(label(position_from_files(&disk, member_state, &ended)), expected, "{case}");
        });
        let clean_disk = disk(grastate(STATE_UUID, 13), Some(STATE_UUID));
        let ended = |seqno| {
            state_from(MemberStateFields {
                clean_shutdown_position: Some(position_at(seqno)),
                ..MemberStateFields::default()
            })
        };
        let rows = [
            (&fresh, "recover", "nothing says that it ended in order"),
            (&ended(13), "clean stop", "it was seen to end there; its log is lost"),
            (&ended(9), "recover", "it was seen to end, and has run since"),
        ];
        check_all_rows(rows, |(member_state, expected, case)| {
            assert_eq!(
                label(position_from_files(&clean_disk, member_state, &LastRunEvidence::default())),
                expected,
                "{case}"
            );
        });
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
                "it claims 13, and has {seqno}"
            );
        }
    }

    #[test]
    // A1: a join that broke off is no reason to take the data for lost. T4: what zeroed grastate.dat is asked of the
    // log.
    // Covers: A1, T4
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
            member_state.record_sst_overwrite(None);
            member_state
        };
        let rows = [
            (
                state_from(with_pending_join(Some(9))),
                same,
                "recover, JoinBroke",
                "it waited for a donor: nothing was touched",
            ),
            (
                state_from(with_pending_join(Some(9))),
                touched,
                "recover, JoinUncertain",
                "touched, and nothing tells by what",
            ),
            (
                state_from(MemberStateFields {
                    unsynced_sst_boot_id: Some(Uuid::from_u128(2)),
                    ..with_pending_join(Some(9))
                }),
                same,
                "recover, NotOnDisk",
                "untouched since a full copy that another boot may have torn",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { fingerprint: None, ..same },
                "recover, JoinUncertain",
                "nobody could look",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { received_ist: true, ..touched },
                "recover, JoinBroke",
                "touched by an IST, which is applied like any commit",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { has_sst_leftovers: true, ..touched },
                "TransferInterrupted",
                "mariabackup had begun to remove the files",
            ),
            (
                overwritten(with_pending_join(Some(9))),
                same,
                "TransferInterrupted",
                "it was seen to be written over, once",
            ),
            (state_from(with_pending_join(None)), same, "TransferInterrupted", "it had nothing of its own"),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { inconsistent: true, ..touched },
                "recover, VotedOut",
                "the log says what it was",
            ),
            (
                state_from(with_pending_join(Some(9))),
                LastRunEvidence { join_completed: true, ..touched },
                "recover",
                "the join was over: a DDL, or a vote that no log tells of",
            ),
            (
                state_from(MemberStateFields::default()),
                LastRunEvidence { inconsistent: true, ..touched },
                "recover, VotedOut",
                "T4",
            ),
        ];
        check_all_rows(rows, |(member_state, evidence_with, expected, case)| {
            assert_eq!(
                label(position_from_files(
                    &disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)),
                    &member_state,
                    &evidence_with
                )),
                expected,
                "{case}"
            );
        });
    }

    #[test]
    fn recovered_position_needs_state_uuid_confirmation() {
        let recovered = RecoveredPosition::Known(position_at(20));
        let fresh = MemberState::default();
        let with_position = |position| {
            state_from(MemberStateFields { last_durable_position: position, ..MemberStateFields::default() })
        };
        let (same, another) =
            (with_position(Some(position_at(18))), with_position(Position::new(OTHER_STATE_UUID, 18)));
        let rows = [
            (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &same, true, true, "all agree"),
            (disk(grastate(STATE_UUID, -1), None), &fresh, true, true, "grastate agrees"),
            (disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &another, false, false, "we remember another history"),
            (
                disk(grastate(STATE_UUID, 20), Some(STATE_UUID)),
                &another,
                true,
                true,
                "file and engine agree: we remember other data",
            ),
            (disk(grastate(OTHER_STATE_UUID, -1), Some(STATE_UUID)), &fresh, false, false, "grastate says otherwise"),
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
                "zeroed, and the cache says otherwise",
            ),
            (disk(FileState::Absent, Some(STATE_UUID)), &fresh, false, true, "grastate.dat is lost"),
            (disk(FileState::Corrupt("empty".into()), Some(STATE_UUID)), &fresh, false, true, "grastate.dat is empty"),
            (disk(FileState::Absent, None), &fresh, false, false, "no witness"),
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

    #[test]
    // A1: an incremental transfer of an earlier life says nothing of the join that broke off.
    // Covers: A1
    fn ist_in_log_of_earlier_run_is_ignored() {
        let log = scan_last_run(
            "2026-01-01 0:00:00 0 [Note] Starting MariaDB 10.11.6-MariaDB source revision x as process 77\nWSREP_SST: [INFO] 'xtrabackup_ist' received from donor: Running IST\n",
        );
        for (pid, trusted) in [(77, true), (78, false)] {
            let last_started_process = Some(ProcessId { pid, start_ticks: 1 });
            let member_state = MemberStateFields { last_started_process, ..MemberStateFields::default() }.into();
            assert_eq!(LastRunEvidence::from_error_log(&log, &member_state).received_ist, trusted);
        }
    }

    #[test]
    // T2: what the log says of a life is news once: not where it was started from here, nor where it is written down.
    // Covers: T2
    fn bootstrap_in_log_is_recorded_only_once() {
        let log = scan_last_run(
            "2026-01-01 0:00:00 0 [Note] Starting MariaDB 10.11.6-MariaDB source revision x as process 77\n2026-01-01 0:00:01 0 [Note] WSREP: (f, tcp://0.0.0.0:4567) start_prim is enabled, turn off pc_recovery\n",
        );
        let process_id = |pid| ProcessId { pid, start_ticks: 1 };
        let state_with = |last_started_process, last_recorded_pid| MemberStateFields {
            last_started_process,
            last_recorded_pid,
            ..MemberStateFields::default()
        };
        let rows = [
            (state_with(None, None), true, "nobody knows of it"),
            (state_with(Some(process_id(77)), None), false, "it was started from here"),
            (state_with(Some(process_id(76)), Some(77)), false, "it is written down"),
            (state_with(Some(process_id(76)), Some(75)), true, "another one was"),
        ];
        check_all_rows(rows, |(member_state, unrecorded, case)| {
            assert_eq!(
                LastRunEvidence::from_error_log(&log, &member_state.into()).bootstrap_unrecorded,
                unrecorded,
                "{case}"
            );
        });
    }

    #[test]
    // A1, T4
    // Covers: A1, T4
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
                "what it had when the join began",
            ),
            (
                &zeroed,
                RecoveredPosition::Known(position_at(12)),
                DataSuspicion::JoinInterrupted,
                true,
                true,
                "and what an IST brought",
            ),
            (
                &zeroed,
                RecoveredPosition::Known(position_at(12)),
                DataSuspicion::PossibleSstOverwrite,
                false,
                true,
                "it may be a mixture",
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
                "the storage engine knows nothing",
            ),
            (
                &other,
                RecoveredPosition::Known(position_at(9)),
                DataSuspicion::JoinInterrupted,
                false,
                false,
                "the cache knows another history",
            ),
            (
                &zeroed,
                RecoveredPosition::Known(position_at(9)),
                DataSuspicion::Inconsistent,
                false,
                true,
                "a person may go on from it all the same",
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

    #[test]
    // K6, S22: evidence where no client gets an answer.
    // Covers: K6, S22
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
