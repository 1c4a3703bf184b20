//! Tests for the stages in which `mariadbd` is down.

use super::*;
use crate::supervisor::running::startup_watchdog::RestartReason;

#[test]
fn position_is_published_between_its_recovery_and_the_start() {
    let mut vm = TestExecutor::recovering_with(|_| ());
    assert_eq!(vm.supervisor.next_wakeup(), instant_at_secs(0) + TICK_INTERVAL);
    assert_eq!(vm.poll(serving_peers()), "", "a late poll starts nothing");
    assert_eq!(vm.at(3).recover(at_seqno(9)), "position.found");
    assert_eq!(vm.at(5).request(ControlRequest::Status), "ReplyWithStatus");
    let status = vm.supervisor.status();
    assert_eq!((status.phase, status.phase_elapsed_secs), (SupervisorPhase::Waiting, 2));
    assert_eq!((status.offline_position, vm.supervisor.last_known_position()), (at_seqno(9), Some(position_at(9))));
    assert_eq!(vm.poll(serving_peers()), JOIN);
    assert_eq!(vm.supervisor.status().offline_position.position(), None);
    assert_eq!(vm.supervisor.phase(), SupervisorPhase::Starting);
}

#[test]
fn data_behind_its_durable_position_is_reported() {
    let mut vm = TestExecutor::recovering_with(|i| i.member_state.current.set_durable_position(position_at(12)));
    assert_eq!(vm.recover(at_seqno(9)), "position.regressed position.found");
    assert_eq!(vm.supervisor.status().position_regression.unwrap().previous, position_at(12));
}

#[test]
fn peers_are_polled_rapidly_at_first_then_every_second() {
    let mut vm = TestExecutor::waiting();
    let poll_times = [(); 6].map(|()| {
        vm.now = vm.supervisor.next_wakeup();
        assert_eq!(vm.tick(), "PollPeers");
        vm.poll(unreachable_peers());
        vm.now
    });
    assert_eq!(poll_times, [0.0, 0.25, 0.5, 0.75, 1.0, 2.0].map(instant_at_secs));
}

// Covers: S3
#[test]
fn every_failure_schedules_a_retry() {
    fn fail_to_prepare(vm: &mut TestExecutor) {
        assert_eq!(vm.send(SupervisorEvent::DatadirPrepared(Err("disk full".into()))), "step.failed");
    }
    fn fail_twice(vm: &mut TestExecutor) {
        fail_to_prepare(vm);
        assert_eq!(vm.at(4).tick(), "PrepareDatadir");
        fail_to_prepare(vm);
    }
    fn fail_to_join(vm: &mut TestExecutor) {
        vm.failing_effect = Some("SaveState");
        assert_eq!(vm.poll(serving_peers()), "start.decided step.failed");
        assert_eq!(vm.supervisor.status().offline_position, at_seqno(9));
    }
    fn recover_after_failure(vm: &mut TestExecutor) {
        vm.recover(failed_recovery());
        assert_eq!(vm.supervisor.status().position_recovery_failures, 1);
        assert_eq!(vm.at(4).tick(), "PrepareDatadir");
        vm.send(SupervisorEvent::DatadirPrepared(Ok(())));
        vm.recover(at_seqno(9));
        vm.tick();
    }
    fn fail_to_bootstrap(vm: &mut TestExecutor) {
        vm.failing_effect = Some("StartServer");
        assert!(vm.request(start_request(RequestedStartMode::Bootstrap)).ends_with("request.failed Refused"));
        vm.tick();
    }
    let preparing = || TestExecutor::new(|_| ());
    let rows = [
        (preparing(), fail_to_prepare as fn(&mut TestExecutor), 4, "PrepareDatadir", "first failure"),
        (preparing(), fail_twice, 12, "PrepareDatadir", "the delay grows"),
        (preparing().fenced(), fail_to_prepare, 30, "RecoverPosition", "no early retry while fenced"),
        (TestExecutor::waiting(), fail_to_join, 30, "PollPeers", "a disk write failed"),
        (TestExecutor::recovering_with(|_| ()), recover_after_failure, 94, "PollPeers", "the poll never finishes"),
        (TestExecutor::waiting().fenced(), fail_to_bootstrap, 4, "RecoverPosition", "an epoch is left pending"),
    ];
    check_all_rows(rows, |(mut vm, fail, second, command, case)| {
        fail(&mut vm);
        assert_eq!(vm.supervisor.next_wakeup(), instant_at_secs(second), "{case}");
        assert_eq!(vm.first_second_with(command), Some(second), "{case}");
    });
}

#[test]
fn external_changes_are_noticed_before_each_poll() {
    let mut vm = TestExecutor::waiting();
    vm.sample.local.disk.grastate = FileState::Absent;
    assert_eq!(vm.tick(), "data.changed RecoverPosition");
    vm.recover(at_seqno(9));
    vm.unsupervised = Some(unsupervised_server());
    assert_eq!(vm.tick(), "mariadbd.adopted AdoptServer");
    assert_eq!(vm.supervisor.status().offline_position.position(), None);
}

#[test]
fn unchanged_decision_is_logged_once() {
    let mut vm = TestExecutor::waiting_with(|initial| initial.consecutive_crashes = 3);
    assert_eq!([vm.poll(unreachable_peers()), vm.poll(unreachable_peers())], ["start.decided", ""]);
    let detail = vm.supervisor.status().detail;
    assert!(
        detail.contains("--accept-missing") && !detail.starts_with("wait") && !detail.contains("crashed"),
        "{detail}"
    );
}

#[test]
fn member_that_seems_ahead_confirms_with_a_causal_read_before_it_refuses() {
    let mut vm = TestExecutor::waiting();
    let behind = [1, 2].map(|n| primary_member(n, 5, &[1, 2]));
    assert_eq!(vm.poll(behind.clone().map(reachable).to_vec()), "start.decided");
    assert!(!vm.supervisor.status().detail.starts_with("wait"));
    vm.tick();
    vm.assert_output("causal_read: true");
    assert_eq!(vm.poll(behind.map(|o| reachable(o.with_all_applied())).to_vec()), "start.decided SaveState");
    vm.assert_output("Some(Error)");
    assert!(vm.supervisor.status().join_refusal.unwrap().contains("4 transactions"));
}

#[test]
fn full_disk_is_named_as_the_cause_of_a_refused_join() {
    let mut vm = TestExecutor::recovering_with(|_| ());
    vm.disk_space.free_bytes = Some(0);
    vm.recover(failed_recovery());
    vm.poll(serving_peers());
    assert!(vm.supervisor.status().join_refusal.unwrap().starts_with("DiskFull"));
}

#[test]
fn wait_for_a_repair_source_is_a_warning() {
    let mut vm = TestExecutor::recovering_with(|i| i.member_state.current.set_repair_source(Some("mysql/2")));
    vm.sample.local.disk = empty_member(0).disk;
    vm.recover(PositionStatus::Empty);
    assert_eq!(vm.poll(vec![reachable(primary_member(1, 20, &[1])), unreachable_peer(2)]), "start.decided");
    vm.assert_output("Some(Warn)");
}

#[test]
fn slow_fingerprint_requires_another_poll() {
    for (secs, first_poll_starts) in [(1, true), (2, false)] {
        let mut vm = TestExecutor::waiting();
        vm.fingerprint_duration = Duration::from_secs(secs);
        assert_eq!(vm.poll(serving_peers()).contains("Start(Join)"), first_poll_starts);
        assert_eq!(vm.poll(serving_peers()).contains("Start(Join)"), !first_poll_starts);
    }
}

#[test]
fn failed_starts_are_followed_by_backoff() {
    let crashed = |crashes| TestExecutor::waiting_with(|initial| initial.consecutive_crashes = crashes);
    let aborted = |mut vm: TestExecutor, times| {
        (0..times).for_each(|_| vm.supervisor.restart_backoff.on_start_aborted(RestartReason::NoDonor, vm.now));
        vm
    };
    let mut requested = crashed(3).fenced();
    requested.request(start_request(RequestedStartMode::Join));
    let mut synced_between = aborted(crashed(0), 2);
    synced_between.supervisor.restart_backoff.on_synced();
    let rows = [
        (crashed(2), 0, "no backoff after two crashes"),
        (crashed(3), 10, "three crashes"),
        (requested, 0, "a requested start is not delayed"),
        (aborted(crashed(2), 4), 20, "four aborted starts"),
        (aborted(synced_between, 1), 0, "the aborts are not consecutive"),
    ];
    check_all_rows(rows, |(mut vm, second, case)| {
        assert_eq!((0..99).find(|n| vm.at(*n).poll(serving_peers()).contains("Start(Join)")), Some(second), "{case}");
    });
    let mut vm = crashed(3);
    vm.poll(serving_peers());
    vm.assert_output("wait 10s: mariadbd crashed 3 times in a row");
}

/// Returns a member that has data but no epoch history, and has begun to quarantine that data.
fn quarantining() -> TestExecutor {
    let mut vm = TestExecutor::waiting_with(|initial| initial.member_state.current = MemberState::default());
    assert_eq!(vm.poll(serving_peers()), "start.decided data.quarantine_planned QuarantineDatadir");
    assert_eq!(vm.supervisor.phase(), SupervisorPhase::Preparing);
    vm
}

#[test]
fn quarantine_is_followed_by_an_empty_datadir() {
    let mut vm = quarantining();
    assert_eq!(vm.send(SupervisorEvent::QuarantineFinished(Ok("old".into()))), "data.quarantined PrepareDatadir");
    assert_eq!(vm.supervisor.status().offline_position.position(), None);
}

#[test]
fn failed_quarantine_keeps_the_data_and_refuses_to_join() {
    let mut vm = quarantining();
    let error = QuarantineError::NotEnoughSpace { data_bytes: 9 << 20, free_bytes: 2 << 20 };
    assert_eq!(vm.send(SupervisorEvent::QuarantineFinished(Err(error))), "data.quarantine_failed");
    vm.assert_output("needs 9 MiB, and 2 MiB are free\"");
    assert!(vm.supervisor.status().join_refusal.unwrap().contains("--delete"));
    assert_eq!(vm.first_second_with("PollPeers"), Some(30));
}

#[test]
fn shutdown_waits_for_offline_work_to_end() {
    let rows = [
        (TestExecutor::new(|_| ()), SupervisorEvent::DatadirPrepared(Ok(())), "Exit(0)"),
        (TestExecutor::new(|_| ()), SupervisorEvent::DatadirPrepared(Err(String::new())), "step.failed Exit(1)"),
        (TestExecutor::recovering_with(|_| ()), SupervisorEvent::PositionRecovered(Err(String::new())), "Exit(0)"),
        (quarantining(), SupervisorEvent::QuarantineFinished(Ok("old".into())), "Exit(0)"),
    ];
    check_all_rows(rows, |(mut vm, result, expected)| {
        assert_eq!([vm.send(SupervisorEvent::Terminate), vm.tick()], ["CancelOfflineWork leave", ""]);
        assert_eq!(vm.send(result), expected);
    });
}

// Covers: Q21
#[test]
fn maintenance_and_its_cooldown_delay_a_start_unless_bosh_requested_it() {
    for (started_by_bosh, polls) in [(true, 0), (false, 5)] {
        let mut vm = TestExecutor::waiting_with(|initial| initial.started_by_bosh = started_by_bosh);
        let starts = |poll: &u32| {
            vm.set_maintenance(*poll < 2);
            vm.poll(serving_peers()).contains("Start(Join)")
        };
        assert_eq!((0..9).find(starts), Some(polls));
        vm.probe(synced_wsrep());
        assert_eq!(vm.supervisor.status().maintenance_gate.override_owner, None, "an override allows one start");
    }
}

#[test]
fn most_advanced_member_coordinates_and_reports_each_result() {
    let mut vm = TestExecutor::waiting();
    for (second, exit, expected) in [
        (0, ProgramExit::Failed, "auto_bootstrap.failed RunFailureHooks auto_bootstrap.finished"),
        (100, ProgramExit::Failed, ""),
        (200, ProgramExit::Refused, "auto_bootstrap.failed auto_bootstrap.finished"),
        (300, ProgramExit::Done, "auto_bootstrap.succeeded auto_bootstrap.finished"),
    ] {
        vm.at(second).poll(stopped_peers());
        let run = SupervisorCommand::RunCoordinator { members: cluster_of_size(3).members };
        assert_eq!(vm.commands.last(), Some(&run));
        assert_eq!(vm.poll(stopped_peers()), "CoordinateBootstrap", "only one coordinator runs");
        let result = AutoBootstrapResult { exit, message: format!("{exit:?}"), vetoed: false };
        assert_eq!(vm.send(SupervisorEvent::AutoBootstrapFinished(result)), expected);
    }
}

// Covers: B10
#[test]
fn auto_bootstraps_do_not_overlap_and_each_failure_is_logged_once() {
    let mut attempts = AutoBootstrapAttempts::default();
    assert_eq!([0, 99].map(|n| attempts.try_start(instant_at_secs(n))), [true, false]);
    let results = [(Some("a"), false), (Some("a"), false), (None, false), (Some("a"), false), (Some("b"), true)];
    let outcomes = results.map(|(failure, vetoed)| {
        let is_new = attempts.record_result(failure, vetoed, instant_at_secs(0));
        (is_new, (0..99).find(|n| attempts.try_start(instant_at_secs(*n))).unwrap())
    });
    assert_eq!(outcomes, [(true, 5), (false, 10), (true, 0), (true, 5), (true, 60)]);
    attempts.clear_failure();
    assert!(attempts.record_result(Some("b"), true, instant_at_secs(0)), "the next outage logs the failure again");
}
