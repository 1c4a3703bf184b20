//! Tests for how far position recovery trusts the error log, the data files and a running server.

use galera::fixtures::synced_wsrep_status;
use galera::gvwstate::SavedView;
use galera::log_markers::{LogMarkerKind, log_markers_of_last_run};
use galera::table_test::check_all_rows;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepLocalState, WsrepStatus};

use super::{
    OTHER_STATE_UUID, STATE_UUID, disk, grastate, position_at, state_from, with_last_position, with_pending_join,
};
use crate::fixtures::{running, saved_view, state_with_epochs};
use crate::rules::position::{
    DataSuspicion, LastRunEvidence, PositionOrRecoveryNeeded, detect_position_regression, determine_position_status,
    discard_outdated_start_position, has_unrecorded_bootstrap, position_from_files,
};
use crate::state::{BootstrapProgress, MemberState, MemberStateFields, UnsyncedSst};
use crate::types::datadir::{DatadirState, FileState};
use crate::types::observation::{PositionRegression, SupervisorPhase};
use crate::types::position_status::{PositionSource, PositionStatus, UnknownPositionDetail, UnknownPositionReason};
use crate::types::server_process::ProcessId;

#[test]
fn only_supervised_run_proves_join_and_clean_shutdown() {
    let member_state = state_from(
        MemberStateFields::default().with(|s| s.origin.started_process = Some(ProcessId { pid: 77, start_ticks: 1 })),
    );
    let nothing = LastRunEvidence::default();
    let rows = [
        (
            77,
            LogMarkerKind::StateTransferComplete,
            LastRunEvidence { join_completed: true, ..nothing },
            "the state transfer completed",
        ),
        (76, LogMarkerKind::StateTransferComplete, nothing, "logged by an earlier run"),
        (
            77,
            LogMarkerKind::InnodbShutdownComplete,
            LastRunEvidence { clean_shutdown: true, ..nothing },
            "clean shutdown",
        ),
        (76, LogMarkerKind::InnodbShutdownComplete, nothing, "logged by an earlier run"),
        (
            76,
            LogMarkerKind::Inconsistent,
            LastRunEvidence { inconsistent: true, ..nothing },
            "an inconsistency vote counts in any run",
        ),
    ];
    check_all_rows(rows, |(pid, marker, expected, case)| {
        let process = Some(pid);
        assert_eq!(
            LastRunEvidence::from_log_markers(process, |kind| kind == marker, &member_state),
            LastRunEvidence { pid: process, ran_unsupervised: pid != 77, ..expected },
            "{case}"
        );
    });
}

// If two members each recorded an epoch, the epoch history would fork.
#[test]
fn only_view_representative_records_manual_promotion() {
    let rows = [
        (0, true, true, "the representative"),
        (1, true, false, "another member of the view"),
        (0, false, false, "an ordinary view"),
    ];
    check_all_rows(rows, |(me, bootstrap, expected, case)| {
        let saved = SavedView { bootstrap, ..saved_view(me, 7, &[0, 1]).content().cloned().unwrap() };
        let disk =
            DatadirState { saved_view: FileState::Present(saved), ..disk(grastate(STATE_UUID, -1), Some(STATE_UUID)) };
        assert_eq!(
            has_unrecorded_bootstrap(&disk, &state_with_epochs(&[(1, 0)]), &LastRunEvidence::default()),
            expected,
            "{case}"
        );
    });
}

// Covers: T2
#[test]
fn own_bootstrap_does_not_explain_later_process() {
    let own_process = Some(ProcessId { pid: 7, start_ticks: 1 });
    let rows = [
        (own_process, true, true, "another process was bootstrapped"),
        (own_process, false, false, "no other process was bootstrapped"),
        (None, true, false, "may be the supervisor's own process, whose PID was not recorded"),
    ];
    check_all_rows(rows, |(started, bootstrap_unrecorded, expected, case)| {
        let mut member_state = state_with_epochs(&[(1, 0)]);
        (member_state.bootstrap.progress, member_state.origin.started_process) =
            (BootstrapProgress::AwaitingSynced, started);
        let last_run = LastRunEvidence { bootstrap_unrecorded, ..LastRunEvidence::default() };
        assert_eq!(
            has_unrecorded_bootstrap(&disk(grastate(STATE_UUID, -1), Some(STATE_UUID)), &member_state, &last_run),
            expected,
            "{case}"
        );
    });
}

#[test]
fn recorded_bootstrap_is_not_reported_as_manual() {
    let mut member_state = MemberState::default();
    member_state.mark_pid_recorded(Some(7));
    let last_runs = [7, 8].map(|process| {
        LastRunEvidence::from_log_markers(
            Some(process),
            |kind| kind == LogMarkerKind::StartedAsNewCluster,
            &member_state,
        )
    });
    assert_eq!(
        last_runs.map(|last_run| (last_run.bootstrapped, last_run.bootstrap_unrecorded)),
        [(true, false), (true, true)]
    );
}

#[test]
fn replaced_datadir_is_suspect_even_after_a_clean_shutdown() {
    check_all_rows([13, -1], |seqno| {
        let actual = position_from_files(
            &disk(grastate(STATE_UUID, seqno), Some(STATE_UUID)),
            &MemberState::default(),
            &LastRunEvidence { datadir_replaced: true, clean_shutdown: true, ..LastRunEvidence::default() },
        );
        assert_eq!(actual, PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::DatadirReplaced), "{seqno}");
    });
}

#[test]
fn position_regression_is_detected() {
    let rows = [
        (grastate(STATE_UUID, -1), 12, Some(12), "the member state is ahead"),
        (grastate(STATE_UUID, 13), 9, Some(13), "grastate.dat is ahead"),
        (grastate(STATE_UUID, 9), 9, None, "all sources agree"),
        (grastate(STATE_UUID, 5), 5, None, "the data is ahead of both records"),
        (grastate(OTHER_STATE_UUID, 13), 9, None, "seqnos of a different state UUID are not comparable"),
    ];
    check_all_rows(rows, |(claimed, persisted_seqno, had, case)| {
        let status = PositionStatus::Known { position: position_at(9), source: PositionSource::WsrepRecover };
        let expected = had.map(|had| PositionRegression { previous: position_at(had), current: position_at(9) });
        assert_eq!(
            detect_position_regression(&status, &claimed, &state_from(with_last_position(persisted_seqno))),
            expected,
            "{case}"
        );
    });
}

#[test]
fn grastate_is_trusted_before_recovery_unless_sst_may_be_torn() {
    let after_sst = state_from(
        MemberStateFields::default().with(|s| s.data.unsynced_sst = Some(UnsyncedSst::InBoot(Uuid::from_u128(1)))),
    );
    check_all_rows(
        [(1, Some(position_at(13)), "same boot as the SST"), (2, None, "another boot")],
        |(boot, expected, case)| {
            let actual = determine_position_status(
                None,
                None,
                &disk(grastate(STATE_UUID, 13), Some(STATE_UUID)),
                &after_sst,
                None,
                Some(Uuid::from_u128(boot)),
            );
            assert_eq!(actual.position(), expected, "{case}");
        },
    );
}

#[test]
fn running_server_position_comes_from_wsrep_status() {
    let live = || synced_wsrep_status(&STATE_UUID.to_string(), 12);
    let lost = || WsrepStatus { last_committed: None, local_state_comment: "Initialized".into(), ..live() };
    let inconsistent = |wsrep| WsrepStatus { local_state: WsrepLocalState::Inconsistent, ..wsrep };
    let bound = |seqno| {
        PositionStatus::unknown(UnknownPositionReason::Inconsistent, UnknownPositionDetail::Inconsistent(None))
            .with_upper_bound(Some(position_at(seqno)))
    };
    let no_position = |detail| PositionStatus::unknown(UnknownPositionReason::NoPosition, detail);
    let rows = [
        (
            live(),
            PositionStatus::Known { position: position_at(12), source: PositionSource::LiveSql },
            "the reported position",
        ),
        (inconsistent(live()), bound(12), "inconsistent: only an upper bound"),
        (inconsistent(lost()), bound(9), "inconsistent: the bound comes from the member state"),
        (lost(), no_position(UnknownPositionDetail::ServerLocalState("Initialized")), "the server reports no position"),
        (WsrepStatus { wsrep_on: false, ..lost() }, no_position(UnknownPositionDetail::WsrepOff), "wsrep_on is OFF"),
    ];
    let (process, member_state) = (running(0, 5).process, state_from(with_last_position(9)));
    check_all_rows(rows, |(wsrep, expected, case)| {
        let actual = determine_position_status(
            process.as_ref(),
            Some(&wsrep),
            &disk(grastate(STATE_UUID, -1), Some(STATE_UUID)),
            &member_state,
            None,
            None,
        );
        assert_eq!(actual, expected, "{case}");
    });
}

#[test]
fn recorded_ist_does_not_apply_to_later_run() {
    let mut member_state = state_from(with_pending_join(Some(9)));
    member_state.set_started_process(ProcessId { pid: 7, start_ticks: 1 });
    member_state.record_ist_start();
    let rows = [
        (Some(7), DataSuspicion::JoinInterrupted, "only the IST has changed the data"),
        (None, DataSuspicion::JoinInterrupted, "the log was lost with the VM"),
        (Some(8), DataSuspicion::PossibleSstOverwrite, "a manual start since then may have run an SST"),
    ];
    check_all_rows(rows, |(last, suspicion, case)| {
        let actual = position_from_files(
            &disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)),
            &member_state,
            &LastRunEvidence::from_log_markers(last, |_| false, &member_state),
        );
        assert_eq!(actual, PositionOrRecoveryNeeded::NeedsRecovery(suspicion), "{case}");
    });
}

#[test]
fn evidence_is_read_from_the_markers_in_the_log() {
    let log = log_markers_of_last_run("[ERROR] WSREP: Inconsistent by consensus");
    assert_eq!(
        LastRunEvidence::from_error_log(&log, &MemberState::default()),
        LastRunEvidence { inconsistent: true, ..LastRunEvidence::default() }
    );
}

#[test]
fn only_a_supervised_join_explains_a_view_of_one_member() {
    let mut joining = state_with_epochs(&[(1, 0)]);
    joining.join.pending = with_pending_join(Some(9)).join.pending;
    joining.set_started_process(ProcessId { pid: 7, start_ticks: 1 });
    let rows = [
        (7, false, false, "the others left the joiner alone"),
        (7, true, true, "the log shows a bootstrap"),
        (8, false, true, "another process ran last"),
    ];
    check_all_rows(rows, |(pid, has_bootstrapped, expected, case)| {
        let has_marker = |kind| has_bootstrapped && kind == LogMarkerKind::StartedAsNewCluster;
        let last_run = LastRunEvidence::from_log_markers(Some(pid), has_marker, &joining);
        let disk = DatadirState { saved_view: saved_view(0, 7, &[0]), ..disk(grastate(STATE_UUID, -1), None) };
        assert_eq!(has_unrecorded_bootstrap(&disk, &joining, &last_run), expected, "{case}");
    });
}

// Galera deletes gvwstate.dat on a graceful stop.
#[test]
fn logged_manual_bootstrap_needs_no_saved_view() {
    let last_run = LastRunEvidence { bootstrap_unrecorded: true, ..LastRunEvidence::default() };
    assert!(has_unrecorded_bootstrap(&disk(grastate(STATE_UUID, 9), None), &state_with_epochs(&[(1, 0)]), &last_run));
}

#[test]
fn vote_that_was_lost_within_an_sst_leaves_the_donors_data() {
    let last_run = LastRunEvidence { inconsistent: true, lost_vote_within_sst: true, ..LastRunEvidence::default() };
    assert_eq!(
        position_from_files(&disk(grastate(Uuid::NIL, -1), Some(STATE_UUID)), &MemberState::default(), &last_run),
        PositionOrRecoveryNeeded::NeedsRecovery(DataSuspicion::JoinInterrupted)
    );
}

#[test]
fn start_position_is_discarded_once_the_server_may_have_committed() {
    let stopped_at = |seqno| running(0, 9).with(|o| o.disk.grastate = grastate(crate::fixtures::STATE_UUID, seqno));
    let rows = [
        (running(0, 9), true, "it is starting"),
        (stopped_at(9), true, "grastate.dat is from before the start"),
        (stopped_at(12), false, "it has left the group, and InnoDB is shutting down"),
        (running(0, 9).with_phase(SupervisorPhase::Stopping), false, "it is being stopped"),
    ];
    check_all_rows(rows, |(member, is_kept, case)| {
        assert_eq!(discard_outdated_start_position(member).position_status.position().is_some(), is_kept, "{case}");
    });
}

#[test]
fn record_of_failed_ddl_does_not_describe_replaced_data() {
    let member = crate::fixtures::removed_over_ddl(0, 40, 40);
    let rows = [(false, DataSuspicion::Inconsistent), (true, DataSuspicion::DatadirReplaced)];
    check_all_rows(rows, |(datadir_replaced, expected)| {
        let last_run = LastRunEvidence { datadir_replaced, ..LastRunEvidence::default() };
        let result = position_from_files(&member.disk, &member.member_state, &last_run);
        assert_eq!(result, PositionOrRecoveryNeeded::NeedsRecovery(expected));
    });
}
