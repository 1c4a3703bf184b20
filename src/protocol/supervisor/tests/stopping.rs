//! Tests for stopping `mariadbd`, and for its exit.

use super::*;

fn write_clean_grastate(vm: &mut TestExecutor) {
    vm.sample.local.disk.grastate = down_member(0, 9).stopped_cleanly().disk.grastate;
}

/// Returns a joiner that is in a primary view with `members`, and runs an SST script.
fn joiner_in_view(members: &[u32]) -> TestExecutor {
    let mut vm = TestExecutor::joining();
    vm.sample.local.disk.saved_view = saved_view(0, 7, members);
    vm.sample.local.error_log = PRIMARY_LOG.into();
    vm.joiner_scripts = 1;
    vm
}

fn require_isolation(vm: &mut TestExecutor) {
    let step = FinalProbeStep::IsolationNeeded { arbitrators: 0 };
    assert_eq!(vm.report(ServerEvent::FinalProbeProgressed(step)), "leave.isolated IsolateFromJoiners");
}

#[test]
fn drain_moves_the_clients_and_saves_the_leave_before_the_signal() {
    let mut vm = TestExecutor::synced().fenced();
    assert_eq!(vm.supervisor.phase(), SupervisorPhase::Serving);
    assert_eq!(vm.request(shutdown_request(u64::MAX)), "CancelOfflineWork leave DrainClients InProgress");
    assert_eq!(vm.supervisor.phase(), SupervisorPhase::Stopping);
    assert_eq!(vm.request(stop_request()), "SaveFence StopServer InProgress", "the drain is not cut short");
    assert_eq!(vm.report(ServerEvent::ClientsDrained), "RunFinalProbe");
    assert_eq!(vm.finish_final_probe(synced_wsrep()), "SaveState TerminateServer mariadbd.stopping");
    vm.assert_output("TerminateServer { preserve_gvwstate: false }");
    assert_eq!(vm.supervisor.status().child.unwrap().pid, PID);
    write_clean_grastate(&mut vm);
    assert_eq!(vm.exit_server(true), "CleanUpAfterServer mariadbd.stopped SaveState AnnounceDeparture");
    assert_eq!(vm.tick(), "Exit(0)");
}

#[test]
fn final_probe_decides_how_the_stop_is_recorded() {
    let alone = primary_member(0, 9, &[0]).wsrep.map(Box::new);
    let rows = [
        (synced_wsrep(), true, (false, true, false), "others remain"),
        (synced_wsrep(), false, (false, false, false), "killed during the shutdown"),
        (alone, true, (false, false, true), "the others have just left"),
        (non_primary_wsrep(), true, (true, false, false), "quorum was just lost"),
    ];
    check_all_rows(rows, |(wsrep, is_clean, (preserve_gvwstate, announces, is_last), case)| {
        let mut vm = TestExecutor::synced();
        vm.send(SupervisorEvent::Terminate);
        assert_eq!(vm.send(SupervisorEvent::Terminate), "CancelOfflineWork leave RunFinalProbe");
        vm.finish_final_probe(wsrep);
        assert!(vm.commands.contains(&SupervisorCommand::TerminateServer { preserve_gvwstate }), "{case}");
        if is_clean {
            write_clean_grastate(&mut vm);
        }
        assert_eq!(vm.exit_server(is_clean).contains("AnnounceDeparture"), announces, "{case}");
        assert_eq!(vm.state.last_view.last_to_leave_position.is_some(), is_last, "{case}");
    });
}

#[test]
fn full_disk_does_not_prevent_a_stop() {
    let mut vm = TestExecutor::synced().fenced();
    assert_eq!(vm.request(stop_request()), "SaveFence StopServer RunFinalProbe InProgress");
    assert_eq!(vm.supervisor.status().detail, "stopping mariadbd: requested by alice");
    vm.failing_effect = Some("SaveState");
    assert_eq!(vm.finish_final_probe(synced_wsrep()), "state.save_failed TerminateServer mariadbd.stopping");
    write_clean_grastate(&mut vm);
    assert_eq!(vm.exit_server(true), "CleanUpAfterServer mariadbd.stopped state.save_failed RecoverPosition");
}

#[test]
fn hung_final_probe_times_out() {
    use FinalProbeStep::*;
    let rows = [
        (vec![], 4),
        (vec![PollingPeers, PollingPeers], 14),
        (vec![IsolationExpected], 24),
        (vec![IsolationExpected, IsolationNeeded { arbitrators: 0 }], 44),
    ];
    check_all_rows(rows, |(steps, second)| {
        let mut vm = TestExecutor::non_primary();
        assert_eq!(vm.send(SupervisorEvent::Terminate), "CancelOfflineWork leave RunFinalProbe");
        assert_eq!(vm.supervisor.next_wakeup(), vm.now + TICK_INTERVAL);
        steps.iter().for_each(|step| drop(vm.report(ServerEvent::FinalProbeProgressed(*step))));
        assert_eq!(vm.first_second_with("TerminateServer"), Some(second), "{steps:?}");
        assert_eq!(vm.report(ServerEvent::FinalProbeProgressed(IsolationNeeded { arbitrators: 1 })), "", "too late");
        assert_eq!(vm.first_second_with("mariadbd.killed KillServer"), Some(100));
    });
}

// A journal write on a saturated disk can block the event loop while the probe's result is already queued.
#[test]
fn blocked_event_loop_does_not_skip_the_isolation() {
    let mut vm = TestExecutor::non_primary();
    vm.send(SupervisorEvent::Terminate);
    assert_eq!(vm.at(30).tick(), "");
    require_isolation(&mut vm);
    assert_eq!(vm.first_second_with("TerminateServer"), Some(54));
}

#[test]
fn drain_takes_over_a_stop_in_progress() {
    for is_signaled in [false, true] {
        let mut vm = TestExecutor::non_primary().fenced();
        vm.request(stop_request());
        if is_signaled {
            vm.finish_final_probe(None);
        }
        assert_eq!(vm.request(shutdown_request(20)), "CancelOfflineWork leave InProgress");
        assert_eq!(vm.first_second_with("KillServer"), Some(20));
        assert_eq!([vm.exit_server(false), vm.tick()], ["CleanUpAfterServer mariadbd.stopped", "Exit(0)"]);
    }
}

#[test]
fn server_gets_sigterm_only_if_it_has_opened_sql() {
    let mut without_quorum = joiner_in_view(&[0, 1]);
    without_quorum.sample.local.error_log.clear();
    let rows = [
        (without_quorum, None, "KillServer mariadbd.stopping"),
        (joiner_in_view(&[0]), None, "KillServer mariadbd.stopping"),
        (joiner_in_view(&[0, 1]), synced_wsrep(), "SaveState TerminateServer mariadbd.stopping"),
    ];
    check_all_rows(rows, |(mut vm, wsrep, expected)| {
        vm.send(SupervisorEvent::Terminate);
        assert_eq!(vm.finish_final_probe(wsrep), expected);
    });
}

#[test]
fn joiner_leaves_its_group_instead_of_being_killed() {
    let mut vm = joiner_in_view(&[0, 1]);
    vm.send(SupervisorEvent::Terminate);
    assert_eq!(vm.finish_final_probe(None), "KillJoinerScripts leave.transfer_aborted RunFinalProbe");
    assert_eq!(vm.at(1).finish_final_probe(None), "KillJoinerScripts RunFinalProbe");
    assert_eq!(vm.first_second_with("KillJoinerScripts"), Some(5));
    assert_eq!(vm.tick(), "KillJoinerScripts", "a hung probe is not repeated");
    vm.sample.local.is_server_alive = false;
    assert_eq!(vm.exit_server(false), "KillServer mariadbd.stopping CleanUpAfterServer mariadbd.stopped");
    vm.assert_output(r#"("signal", "none")"#);
    assert_eq!(vm.tick(), "Exit(0)");
}

#[test]
fn joiner_leaves_its_group_after_a_log_rotation() {
    let mut vm = joiner_in_view(&[0, 1]);
    vm.at(1).tick();
    vm.sample.local.error_log.clear();
    vm.send(SupervisorEvent::Terminate);
    assert_eq!(vm.finish_final_probe(None), "KillJoinerScripts leave.transfer_aborted RunFinalProbe");
}

#[test]
fn joiner_that_does_not_leave_is_killed() {
    for (members, second) in [(&[0, 1][..], 100), (&[0, 1, 2], 10)] {
        let mut vm = joiner_in_view(members);
        vm.send(SupervisorEvent::Terminate);
        assert_eq!(vm.first_second_with("KillServer"), Some(second));
    }
}

#[test]
fn abort_is_canceled_if_the_start_succeeds_before_an_isolation() {
    for is_isolating in [false, true] {
        let mut vm = TestExecutor::joining();
        assert_eq!(vm.first_second_with("RunFinalProbe"), Some(601));
        if is_isolating {
            require_isolation(&mut vm);
        }
        assert_eq!(vm.finish_final_probe(synced_wsrep()).contains("TerminateServer"), is_isolating);
        assert_eq!(vm.supervisor.phase() == SupervisorPhase::Stopping, is_isolating);
    }
}

#[test]
fn unrequested_exit_ends_the_supervisor() {
    let (evicted, crashed) =
        ("RequestEviction CleanUpAfterServer mariadbd.crashed", "CleanUpAfterServer mariadbd.crashed");
    let rows = [
        (TestExecutor::synced(), true, false, evicted, r#"("errors", "a | b | c")"#),
        (TestExecutor::synced(), false, true, crashed, r#"("errors", "a | b | c")"#),
        (TestExecutor::synced(), true, true, "CleanUpAfterServer mariadbd.stopped", ":9"),
        (TestExecutor::joining(), false, false, crashed, r#"("errors", "a")"#),
        (TestExecutor::joining(), true, true, crashed, r#"("errors", "a")"#),
    ];
    check_all_rows(rows, |(mut vm, is_clean, succeeded, expected, output)| {
        vm.sample.local.error_log = "[ERROR] a\n[ERROR] b\n[ERROR] c\n[ERROR] d".into();
        if is_clean {
            write_clean_grastate(&mut vm);
        }
        assert_eq!(vm.exit_server(succeeded), format!("{expected} Exit(7)"));
        vm.assert_output(output);
        vm.assert_output("journal_details: Some");
    });
}

#[test]
fn join_that_galera_rejects_is_not_an_interrupted_transfer() {
    let mut vm = TestExecutor::joining();
    vm.sample.local.error_log = "[ERROR] WSREP: Reversing history: 9 -> 5".into();
    vm.exit_server(false);
    assert_eq!(vm.state.join.pending, None);
}
