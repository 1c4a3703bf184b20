//! Tests for the state machine while `mariadbd` is down: the commands that follow each event, and their timing.

use galera::table_test::check_all_rows;

use super::StoppedCommand::*;
use super::StoppedEvent::*;
use super::bootstrap_retry::AutoBootstrapAttempts;
use super::*;
use crate::fixtures::instant_at_secs;
use crate::rules::startup::WaitReason;

const UNFENCED: StoppedContext = StoppedContext { fenced: false, has_pending_epoch: false };
const FENCED: StoppedContext = StoppedContext { fenced: true, ..UNFENCED };
const EPOCH_PENDING: StoppedContext = StoppedContext { fenced: true, has_pending_epoch: true };
const POSITION_RECOVERY_FAILED: StoppedEvent = PositionRecoveryFinished { should_retry: true };
const START_ABORTED: StoppedEvent = StartAborted(StartupAbortReason::NoPrimaryToJoin);

/// Returns the state of a supervisor that received `events` at second 1.
fn state_after(crashes: u32, events: Vec<StoppedEvent>) -> StoppedState {
    let mut stopped = StoppedState::new(crashes, instant_at_secs(0));
    for event in events {
        stopped.on_event(event, UNFENCED, instant_at_secs(1));
    }
    stopped
}

// Covers: S3
#[test]
fn a_command_is_scheduled_after_every_event() {
    let rows = [
        (vec![WaitStarted], UNFENCED, (1, PollPeers), "the first poll is immediate"),
        (vec![WaitStarted, Tick], UNFENCED, (91, PollPeers), "the poll never finishes"),
        (vec![LocalFailure], UNFENCED, (31, PollPeers), "a disk write failed"),
        (vec![POSITION_RECOVERY_FAILED, WaitStarted, Tick], UNFENCED, (5, PrepareDatadir), "position recovery failed"),
        (
            vec![POSITION_RECOVERY_FAILED, POSITION_RECOVERY_FAILED, LocalFailure],
            UNFENCED,
            (9, PrepareDatadir),
            "position recovery failed twice",
        ),
        (vec![POSITION_RECOVERY_FAILED, LocalFailure], FENCED, (31, PollPeers), "no retry while fenced"),
        (
            vec![POSITION_RECOVERY_FAILED, PositionRecoveryFinished { should_retry: false }, LocalFailure],
            UNFENCED,
            (31, PollPeers),
            "position recovery succeeded in the end",
        ),
        (vec![LocalFailure], EPOCH_PENDING, (5, RecoverPosition), "the bootstrap could not be started"),
    ];
    check_all_rows(rows, |(events, context, (at, command), case)| {
        let mut stopped = state_after(0, events);
        assert_eq!(stopped.next_wakeup(context), instant_at_secs(at), "{case}");
        let first = (1..99).find_map(|n| Some((n, stopped.on_event(Tick, context, instant_at_secs(n))?)));
        assert_eq!(first, Some((at, command)), "{case}");
    });
    assert_eq!(state_after(0, vec![POSITION_RECOVERY_FAILED; 2]).position_recovery_failures(), 2);
}

#[test]
fn peers_are_polled_rapidly_at_first_then_every_second() {
    let mut stopped = state_after(0, vec![WaitStarted]);
    let poll_times = [(); 6].map(|()| {
        let now = stopped.next_wakeup(UNFENCED);
        assert_eq!([Tick, PeersPolled].map(|event| stopped.on_event(event, UNFENCED, now)), [Some(PollPeers), None]);
        now
    });
    assert_eq!(poll_times, [1.0, 1.25, 1.5, 1.75, 2.0, 3.0].map(instant_at_secs));
}

#[test]
fn failed_starts_are_followed_by_backoff() {
    let start = StartDecision::PcRecovery { members: Vec::new(), use_new_uuids: false };
    let wait = StartDecision::Wait(WaitReason::FirstEpochNotRecorded(Vec::new()));
    let rows = [
        (2, vec![], &start, false, 1, "no backoff after two crashes"),
        (3, vec![], &start, false, 10, "three crashes"),
        (3, vec![], &start, true, 1, "a requested start is not delayed"),
        (3, vec![], &wait, false, 1, "the decision starts nothing"),
        (0, vec![START_ABORTED; 4], &start, false, 21, "four aborted starts"),
        (
            0,
            vec![START_ABORTED, START_ABORTED, Synced, START_ABORTED],
            &start,
            false,
            1,
            "the aborts are not consecutive",
        ),
    ];
    check_all_rows(rows, |(crashes, events, decision, requested, at, case)| {
        let stopped = state_after(crashes, events);
        assert_eq!(
            (1..99).find(|n| stopped.active_backoff(decision, requested, instant_at_secs(*n)).is_none()),
            Some(at),
            "{case}"
        );
    });
}

// Covers: B10
#[test]
fn auto_bootstraps_do_not_overlap_and_each_failure_is_logged_once() {
    let mut attempts = AutoBootstrapAttempts::default();
    assert_eq!([0, 99].map(|n| attempts.try_start(instant_at_secs(n))), [true, false]);
    let results = [(Some("a"), false), (Some("a"), false), (None, false), (Some("a"), false), (Some("b"), true)];
    let outcomes = results.map(|(failure, vetoed)| {
        let is_new = attempts.record_result(failure, vetoed, instant_at_secs(0));
        (is_new, attempts.last_attempt_failed(), (0..99).find(|n| attempts.try_start(instant_at_secs(*n))).unwrap())
    });
    assert_eq!(outcomes, [(true, true, 5), (false, true, 10), (true, false, 0), (true, true, 5), (true, true, 60)]);
    attempts.clear_failure();
    assert!(!attempts.last_attempt_failed());
}
