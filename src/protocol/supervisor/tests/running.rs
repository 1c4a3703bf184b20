//! Tests for the writes and aborts while `mariadbd` runs. The timers and watchdogs are tested in `running/tests.rs`.

use galera::node_name::node_name_of;

use super::*;
use crate::rules::primary_origin::ManualBootstrapSign;
use crate::state::{AppliedBeforeViewCheckpoint, BootstrapProgress, MemberNameAndInstanceId};
use crate::supervisor::running::donor_watchdog::OutgoingTransferSample;

fn adopted(is_isolated: bool, change: impl FnOnce(&mut MemberState)) -> TestExecutor {
    let mut vm = TestExecutor::new(|initial| change(&mut initial.member_state.current));
    vm.unsupervised = Some(UnsupervisedServer { is_isolated, ..unsupervised_server() });
    assert_eq!(vm.send(SupervisorEvent::Started), "mariadbd.adopted AdoptServer");
    vm
}

#[test]
fn result_for_an_earlier_process_is_ignored() {
    let event = ServerEvent::SqlProbed(sql_probe(true), synced_wsrep());
    assert_eq!(TestExecutor::joining().send(SupervisorEvent::Server { pid: PID - 1, event }), "");
}

#[test]
fn server_is_sampled_only_if_a_watchdog_applies() {
    let primary = |state| wsrep_in(WsrepClusterStatus::Primary, state);
    let disconnected = wsrep_in(WsrepClusterStatus::Disconnected, WsrepLocalState::Initialized);
    let rows = [
        (TestExecutor::joining(), None, Some((false, false))),
        (TestExecutor::joining(), primary(WsrepLocalState::Joined), Some((false, false))),
        (TestExecutor::joining(), primary(WsrepLocalState::Donor), Some((true, false))),
        (TestExecutor::joining(), disconnected, Some((false, false))),
        (TestExecutor::joining(), synced_wsrep(), None),
        (adopted(false, |_| ()), None, Some((false, true))),
        (adopted(true, |_| ()), synced_wsrep(), Some((false, false))),
    ];
    check_all_rows(rows, |(mut vm, wsrep, expected)| {
        vm.probe(wsrep);
        vm.at(1).tick();
        let sampled = vm.commands.iter().find_map(|command| match command {
            SupervisorCommand::SampleServer { is_donor, check_client_port } => Some((*is_donor, *check_client_port)),
            _ => None,
        });
        assert_eq!(sampled, expected);
    });
}

#[test]
fn only_substantial_disk_io_counts_as_progress() {
    for wsrep in [None, wsrep_in(WsrepClusterStatus::Primary, WsrepLocalState::Joined)] {
        let mut vm = TestExecutor::joining();
        vm.probe(wsrep);
        let progress = [(1, 1 << 20), (2, (1 << 20) + 4096), (3, 2 << 20)].map(|(second, bytes)| {
            vm.sample.disk_io_bytes = bytes;
            vm.at(second).tick();
            vm.supervisor.status().child.unwrap().startup_progress
        });
        assert_eq!(progress, [1, 1, 2]);
    }
}

#[test]
fn time_in_service_does_not_count_as_a_stall_of_the_next_join() {
    let mut vm = TestExecutor::synced();
    vm.at(3600).tick();
    vm.sample.is_ist_port_open = true;
    vm.probe(wsrep_in(WsrepClusterStatus::Primary, WsrepLocalState::Joining));
    let aborted_at = (3601..5000).find(|second| vm.at(*second).tick().contains("RunFinalProbe"));
    assert_eq!(aborted_at, Some(4201));
}

#[test]
fn incoming_sst_is_recorded_and_shown_once_it_has_a_donor() {
    let mut vm = TestExecutor::joining();
    vm.sample.received_bytes = Some(2 << 20);
    vm.at(1).tick();
    assert!(vm.state.join.pending.as_ref().unwrap().overwritten_by_sst);
    assert_eq!(vm.supervisor.status().child.unwrap().joiner_stall, None);
    vm.sample.local.error_log = "Requesting state transfer: success".into();
    vm.at(2).tick();
    vm.at(9).tick();
    let child = vm.supervisor.status().child.unwrap();
    assert_eq!((child.uptime_secs, child.joiner_stall.unwrap().stalled_secs), (9, 7));
    assert_eq!(child.sst_progress.unwrap().received_bytes, 2 << 20);
}

#[test]
fn error_log_is_flushed_before_an_ist_is_recorded() {
    let mut vm = TestExecutor::joining();
    assert_eq!(vm.at(1).tick(), "ProbeSql PollPeers");
    vm.sample.local.error_log = "IST completed on joiner".into();
    assert_eq!([vm.at(2).tick(), vm.at(3).tick()], ["FsyncErrorLog SaveState", ""]);
}

#[test]
fn transfer_after_pc_recovery_is_recorded_as_a_join_despite_a_failed_write() {
    let mut vm = adopted(false, |state| state.bootstrap.progress = BootstrapProgress::AwaitingSynced);
    assert_eq!(vm.at(1).tick(), "ProbeSql PollPeers");
    vm.sample.local.error_log = "State transfer required:\nIST completed on joiner".into();
    vm.failing_effect = Some("SaveState");
    assert_eq!(vm.at(2).tick(), "FsyncErrorLog step.failed");
    vm.failing_effect = None;
    assert_eq!([vm.at(3).tick(), vm.at(4).tick()], ["FsyncErrorLog SaveState", ""]);
    assert!(vm.state.join.pending.is_some());
}

#[test]
fn stuck_server_is_left_running_until_maintenance_and_its_cooldown_end() {
    let mut vm = TestExecutor::joining();
    vm.set_maintenance(true);
    assert_eq!(vm.first_second_with("mariadbd.left_running"), Some(601));
    assert_eq!(vm.at(602).tick(), "");
    assert!(vm.supervisor.status().detail.ends_with("so mariadbd is left running"));
    vm.set_maintenance(false);
    assert_eq!(vm.first_second_with("RunFinalProbe"), Some(606));
    vm.finish_final_probe(None);
    assert_eq!(vm.exit_server(false), "CleanUpAfterServer mariadbd.stopped RecoverPosition");
}

#[test]
fn peers_abort_a_start_unless_it_is_protected_or_already_stopping() {
    let mut in_maintenance = TestExecutor::joining();
    in_maintenance.set_maintenance(true);
    let mut stopping = TestExecutor::joining().fenced();
    stopping.request(stop_request());
    let rows =
        [(TestExecutor::joining(), "establish quorum"), (in_maintenance, "started to join"), (stopping, "alice")];
    check_all_rows(rows, |(mut vm, expected)| {
        vm.sample.local.error_log = format!("{PRIMARY_LOG}\n[ERROR] Failed to establish quorum");
        vm.poll(unreachable_peers());
        assert!(vm.supervisor.status().detail.contains(expected), "{}", vm.supervisor.status().detail);
    });
}

#[test]
fn stalled_donation_is_aborted_outside_maintenance() {
    for (in_maintenance, second) in [(false, Some(752)), (true, None)] {
        let mut vm = TestExecutor::synced();
        vm.set_maintenance(in_maintenance);
        vm.probe(wsrep_in(WsrepClusterStatus::Primary, WsrepLocalState::Donor));
        let sst_scripts = vec![ProcessId { pid: 99, start_ticks: 1 }];
        vm.sample.donation = Some(OutgoingTransferSample { sst_scripts, ..Default::default() });
        assert_eq!(vm.at(1).tick(), "ProbeSql MeasureDonation");
        vm.at(5).report(ServerEvent::DonationMeasured { bytes: 77 });
        let child = vm.supervisor.status().child.unwrap();
        assert_eq!((child.donor_sst_bytes, child.donor_stall.unwrap().stalled_secs), (Some(77), 4));
        assert_eq!(vm.first_second_with("KillDonorScripts sst.aborted"), second);
    }
}

// Covers: T8
#[test]
fn unanswered_probe_does_not_restart_the_donor_stall_timer() {
    let mut vm = TestExecutor::synced();
    let donor = || wsrep_in(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let sst_scripts = vec![ProcessId { pid: 99, start_ticks: 1 }];
    vm.sample.donation = Some(OutgoingTransferSample { sst_scripts, ..Default::default() });
    // An unanswered probe alone does not start the timer.
    vm.probe(None);
    assert!(!vm.at(1).tick().contains("MeasureDonation"));
    vm.probe(donor());
    assert!(vm.at(2).tick().contains("MeasureDonation"));
    vm.at(100).probe(None);
    vm.at(101).tick();
    vm.at(102).probe(donor());
    assert_eq!(vm.first_second_with("KillDonorScripts sst.aborted"), Some(753));
}

// Covers: T8
#[test]
fn donation_is_watched_while_its_script_runs_in_a_primary_component() {
    let rows =
        [(wsrep_in(WsrepClusterStatus::Primary, WsrepLocalState::Synced), Some(752)), (non_primary_wsrep(), None)];
    check_all_rows(rows, |(wsrep, second)| {
        let mut vm = TestExecutor::synced();
        vm.probe(wsrep_in(WsrepClusterStatus::Primary, WsrepLocalState::Donor));
        let sst_scripts = vec![ProcessId { pid: 99, start_ticks: 1 }];
        vm.sample.donation = Some(OutgoingTransferSample { sst_scripts, ..Default::default() });
        vm.at(1).tick();
        vm.at(2).probe(wsrep);
        assert_eq!(vm.first_second_with("KillDonorScripts sst.aborted"), second);
    });
}

#[test]
fn inconsistent_server_is_stopped_only_after_failed_ddl_and_outside_maintenance() {
    let lost_vote = format!("WSREP: Inconsistency detected: Inconsistent by consensus on {}", position_at(9));
    let rows =
        [(lost_vote.as_str(), false, true), (&lost_vote, true, false), ("WSREP: Vote 0 (success)", false, false)];
    check_all_rows(rows, |(error, in_maintenance, is_stopped)| {
        let mut vm = TestExecutor::synced();
        vm.set_maintenance(in_maintenance);
        vm.sample.local.wsrep_status_file = Some(serde_json::json!({ "errors": [{ "msg": error }] }).to_string());
        vm.probe(wsrep_in(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent));
        assert_eq!(vm.first_second_with("FinalProbe").is_some(), is_stopped, "{error}");
    });
}

#[test]
fn vote_within_an_sst_restarts_the_server_without_marking_its_data() {
    let mut vm = TestExecutor::joining();
    vm.sample.local.lost_vote_within_sst = true;
    vm.probe(wsrep_in(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent));
    assert!(vm.first_second_with("FinalProbe").is_some());
    assert_eq!((vm.state.data.inconsistency, &vm.state.join.pending), (None, &None));
}

#[test]
fn each_loss_of_quorum_is_logged_once() {
    let mut vm = TestExecutor::synced();
    for _ in 0..2 {
        assert_eq!(vm.poll(unreachable_peers()), "", "a late poll");
        vm.probe(non_primary_wsrep());
        assert_eq!(vm.poll(unreachable_peers()), "quorum.lost recovery.waiting");
        assert_eq!([vm.probe(non_primary_wsrep()), vm.poll(unreachable_peers())], ["", ""]);
        assert!(vm.supervisor.status().detail.contains("no quorum: "));
        vm.probe(synced_wsrep());
    }
}

#[test]
fn server_is_stopped_over_an_abandoned_vote_only_if_it_has_voted() {
    let vote = format!("[Note] WSREP: Member 0({}) initiates vote on 746e46f3:10,0\n", node_name_of("mysql/0"));
    check_all_rows([(vote, true), (String::new(), false)], |(error_log, is_stopped)| {
        let mut vm = TestExecutor::non_primary();
        let own = non_primary_member(0, 9, 1).with_phase(SupervisorPhase::Serving).with_view_age(60);
        let own = own.with_wsrep(|wsrep| (wsrep.ready, wsrep.local_index) = (true, Some(0)));
        let peers = [1, 2].map(|index| reachable(removed_over_ddl(index, 10, 12))).into();
        let poll = PollSnapshot { peers, own, disk_space: HostStatus::default(), error_log };
        let trace = vm.at(60).send(SupervisorEvent::SelfObserved(Box::new(poll)));
        assert_eq!(vm.supervisor.status().phase == SupervisorPhase::Stopping, is_stopped, "{trace}");
    });
}

#[test]
fn non_primary_member_coordinates_unless_it_is_fenced_or_stopping() {
    let mut stopping = TestExecutor::non_primary();
    stopping.send(SupervisorEvent::Terminate);
    let rows = [
        (TestExecutor::non_primary(), "quorum.lost CoordinateBootstrap auto_bootstrap.started RunCoordinator"),
        (TestExecutor::non_primary().fenced(), ""),
        (stopping, ""),
    ];
    check_all_rows(rows, |(mut vm, expected)| assert_eq!(vm.at(30).poll(stopped_peers()), expected));
}

#[test]
fn graceful_departure_is_forgotten_once_a_new_view_has_the_peer() {
    let mut vm =
        adopted(false, |state| ["mysql/1", "mysql/2"].iter().for_each(|name| state.record_peer_departure(name, false)));
    let without_quorum =
        primary_member(0, 9, &[0, 2]).with_wsrep(|w| w.cluster_status = galera::wsrep::WsrepClusterStatus::NonPrimary);
    vm.probe(without_quorum.wsrep.map(Box::new));
    vm.probe(primary_member(0, 9, &[0, 1]).wsrep.map(Box::new));
    assert_eq!(vm.state.peers.gracefully_departed, ["mysql/2"]);
}

#[test]
fn graceful_departure_outlasts_a_poll_in_which_the_peer_still_had_the_old_view() {
    let mut vm = adopted(false, |state| state.record_peer_departure("mysql/1", true));
    vm.probe(primary_member(0, 9, &[0]).wsrep.map(Box::new));
    let identity = |n| MemberNameAndInstanceId { name: member(n).name, instance_id: member(n).id };
    assert_eq!(vm.report(origin_resolved(|f| f.members = vec![identity(0), identity(1)])), "SaveState SeedDatabases");
    assert_eq!(vm.state.peers.gracefully_departed, ["mysql/1"]);
}

#[test]
fn origin_is_recorded_only_for_the_current_view() {
    let (mut in_new_view, mut disk_full) = (TestExecutor::synced(), TestExecutor::synced());
    in_new_view.sample.local.disk.saved_view = saved_view(0, 8, &[0, 1]);
    disk_full.failing_effect = Some("SaveState");
    let mut unreadable = adopted(false, |state| *state = MemberState::unreadable("truncated".to_owned()));
    unreadable.probe(synced_wsrep());
    let rows = [
        (TestExecutor::synced(), "SaveState SeedDatabases"),
        (TestExecutor::non_primary(), ""),
        (in_new_view, ""),
        (disk_full, "post_sync.failed"),
        (unreadable, "SaveState state.rebuilt SaveState SeedDatabases"),
    ];
    check_all_rows(rows, |(mut vm, expected)| assert_eq!(vm.report(origin_resolved(|_| ())), expected));
}

#[test]
fn manual_promotion_starts_its_epoch_at_the_last_non_primary_position() {
    let mut vm = TestExecutor::non_primary();
    vm.probe(primary_member(0, 15, &[0]).wsrep.map(Box::new));
    vm.report(origin_resolved(|f| f.origin = PrimaryOrigin::ManualBootstrap(ManualBootstrapSign::PcBootstrap)));
    assert_eq!(vm.state.epoch_history.latest().unwrap().start_seqno, 9);
}

#[test]
fn incomplete_origin_is_resolved_again_sooner() {
    let view = saved_view(0, 7, &[0]).content().unwrap().id();
    let checkpoint = Some(AppliedBeforeViewCheckpoint { view, position: position_at(9) });
    let identity = |n| MemberNameAndInstanceId { name: member(n).name, instance_id: member(n).id };
    for (apply_checkpoint, polled, second) in [(checkpoint, 3, 60), (checkpoint, 2, 10), (None, 3, 10)] {
        let mut vm = TestExecutor::synced();
        let members = (0..polled).map(identity).collect();
        vm.report(origin_resolved(|f| (f.apply_checkpoint, f.members) = (apply_checkpoint, members)));
        assert_eq!((0..99).find(|n| vm.at(*n).probe(synced_wsrep()).contains("ResolveOrigin")), Some(second));
    }
}
