//! Tests for the timers and watchdogs of a running `mariadbd`.

use galera::log_markers::StateTransferKind;
use galera::table_test::check_all_rows;
use galera::uuid::Uuid;

use super::post_sync::PostSyncResult;
use super::startup_watchdog::{JoinTargetStatus, RestartReason, StartupSample, TransferPhase};
use super::*;
use crate::fixtures::{
    down_member, epoch_history, instant_at_secs, non_primary_member, pending_epoch, position_at, primary_member,
    reachable, running, saved_view, state_with_epochs, unreachable_peer,
};
use crate::rules::failed_ddl::AbandonedVote;
use crate::rules::start_decision::CannotMerge;
use crate::state::{BootstrapProgress, MemberState, PendingJoin};
use crate::supervisor::activity_text::PendingPostSyncStep;
use crate::supervisor::event::SupervisorEvent::Tick;
use crate::supervisor::event::{ServerEvent, SupervisorEvent};
use crate::supervisor::stopping::shutdown_watchdog::KillReason;
use crate::supervisor::tests::{PID, TIMEOUTS, TestExecutor, command_name, server_event, sql_probe};
use crate::supervisor::transitions::stop::StopReason;
use crate::types::datadir::FileState;
use crate::types::observation::StartMode::{Adopted, Bootstrap, Join, PcRecovery};
use crate::types::observation::{
    Observation, SstProgress, SupervisedServerStatus, SupervisorPollResult, TransferStall,
};

/// Returns the first second at which `predicate` holds.
fn first_second_when(predicate: impl Fn(Instant) -> bool) -> Option<u32> {
    (0..700).find(|n| predicate(instant_at_secs(*n)))
}

/// Returns a supervisor whose server received `events` at second 0.
fn vm_after(mode: StartMode, events: impl IntoIterator<Item = SupervisorEvent>) -> TestExecutor {
    let mut vm = TestExecutor::new(|_| ());
    vm.supervisor.enter_running_stage(RunningServer::new(PID, mode, instant_at_secs(0)));
    events.into_iter().for_each(|event| drop(vm.send(event)));
    vm
}

fn state_after(mode: StartMode, events: impl IntoIterator<Item = SupervisorEvent>) -> RunningServer {
    let SupervisorStage::Running(server) = vm_after(mode, events).supervisor.stage else { panic!("not running") };
    *server
}

/// Returns the names of the commands for `event`, without executing them.
fn commands_for(vm: &mut TestExecutor, event: SupervisorEvent, now: impl Into<f64>) -> Vec<String> {
    vm.supervisor.handle(event, instant_at_secs(now)).iter().map(command_name).collect()
}

fn sql_probed(is_open: bool, wsrep: Option<Box<WsrepStatus>>) -> SupervisorEvent {
    server_event(ServerEvent::SqlProbed(sql_probe(is_open), wsrep))
}

fn finished(result: PostSyncResult) -> SupervisorEvent {
    server_event(ServerEvent::PostSyncFinished(result))
}

fn probe_event(status: WsrepClusterStatus, state: WsrepLocalState) -> SupervisorEvent {
    sql_probed(true, primary_member(0, 9, &[0, 1]).with_wsrep_state(status, state).wsrep.map(Box::new))
}

fn synced_probe_in_view(view: u64, seqno: u64) -> SupervisorEvent {
    sql_probed(
        true,
        primary_member(0, seqno, &[0, 1]).with_wsrep(|w| w.cluster_conf_id = Some(view)).wsrep.map(Box::new),
    )
}

fn synced_probe() -> SupervisorEvent {
    synced_probe_in_view(3, 9)
}

fn joining_probe() -> SupervisorEvent {
    probe_event(WsrepClusterStatus::Primary, WsrepLocalState::Joining)
}

fn non_primary_probe() -> SupervisorEvent {
    probe_event(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)
}

fn disconnected_probe() -> SupervisorEvent {
    probe_event(WsrepClusterStatus::Disconnected, WsrepLocalState::Initialized)
}

fn inconsistent_probe() -> SupervisorEvent {
    probe_event(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent)
}

fn origin_recorded(view: u64, complete: bool) -> SupervisorEvent {
    finished(PostSyncResult::OriginRecorded { conf_id: Some(view), complete })
}

fn joining_state() -> MemberState {
    let mut member_state = MemberState::default();
    member_state.join.pending =
        Some(PendingJoin { target_epoch_id: Some(Uuid::from_u128(1)), ..PendingJoin::default() });
    member_state
}

fn pending_epoch_state() -> MemberState {
    let mut member_state = MemberState::default();
    member_state.bootstrap.progress = BootstrapProgress::EpochPrepared(pending_epoch(&epoch_history(&[(1, 0)])));
    member_state
}

/// Removes the commands that any probe can produce.
fn without_routine_commands(mut commands: Vec<String>) -> Vec<String> {
    commands.retain(|name| !["Apply", "SaveView", "sql.open", "view.changed"].contains(&name.as_str()));
    commands
}

#[test]
fn polling_is_fast_after_a_change_and_never_overlaps() {
    let mut vm = vm_after(Join, []);
    for (now, event, commands, due, case) in [
        (0.0, Tick, "ProbeSql PollPeers", 1.0, "first polls start immediately"),
        (0.1, sql_probed(false, None), "", 0.25, "fast polling after a start"),
        (0.25, Tick, "ProbeSql", 1.0, "second probe"),
        (1.0, Tick, "LoadMaintenance SampleServer", 2.0, "hung polls are not repeated and block nothing"),
        (1.5, SupervisorEvent::PeersPolled(vec![]), "ObserveSelf", 1.0, "the interval counts from the poll's start"),
        (10.0, sql_probed(false, None), "", 0.5, "overdue"),
        (10.0, Tick, "ProbeSql PollPeers LoadMaintenance SampleServer", 11.0, "all timers are due"),
        (10.1, sql_probed(true, None), "sql.open", 11.0, "normal interval long after the start"),
        (10.5, non_primary_probe(), "view.changed SaveView", 11.0, "first view"),
        (11.0, Tick, "ProbeSql", 12.0, "the others have not answered"),
        (11.1, non_primary_probe(), "", 11.25, "fast polling after a view change"),
        (11.5, synced_probe(), "view.changed SaveView ResolveOrigin", 11.25, "the view is saved first"),
        (12.0, Tick, "ProbeSql LoadMaintenance", 13.0, "no peer polls while Synced"),
        (12.1, synced_probe(), "", 13.0, "normal interval while Synced"),
    ] {
        assert_eq!(commands_for(&mut vm, event, now).join(" "), commands, "{case}");
        assert_eq!(vm.supervisor.next_wakeup(), instant_at_secs(due), "{case}");
    }
    vm.at(20).tick();
    assert_eq!(vm.supervisor.status().view_age_secs, Some(8));
}

#[test]
fn transfer_is_checked_rapidly_until_its_kind_is_known() {
    let rows = [(None, "", 3.0), (Some(0), "", 2.25), (Some(0), "Proceeding with SST", 3.0)];
    check_all_rows(rows, |(received_bytes, log, due)| {
        let mut vm = vm_after(Join, []);
        (vm.sample.received_bytes, vm.sample.local.error_log) = (received_bytes, log.into());
        vm.at(1).tick();
        vm.at(2).tick();
        assert_eq!(vm.supervisor.next_wakeup(), instant_at_secs(due), "{received_bytes:?} {log}");
    });
}

#[test]
fn peers_are_polled_only_while_joining_or_non_primary() {
    let rows = [
        (vm_after(Bootstrap, []), false, "bootstrapping alone"),
        (vm_after(Bootstrap, [non_primary_probe()]), true, "lost quorum"),
        (vm_after(Join, [joining_probe()]), true, "receiving a state transfer"),
        (vm_after(Join, [synced_probe()]), false, "Synced"),
    ];
    check_all_rows(rows, |(mut vm, polls, case)| assert_eq!(vm.at(1).tick().contains("PollPeers"), polls, "{case}"));
}

// The save is repeated in case a full disk made it fail.
#[test]
fn view_is_saved_on_every_probe_while_join_or_epoch_is_pending() {
    let saves_view = |member_state| {
        let mut vm = vm_after(Join, [synced_probe()]);
        vm.supervisor.member_state = member_state;
        commands_for(&mut vm, synced_probe(), 1) == ["SaveView"]
    };
    assert_eq!([joining_state(), pending_epoch_state(), MemberState::default()].map(saves_view), [true, true, false]);
}

#[test]
fn post_sync_steps_run_in_sequence_and_are_retried() {
    let (mut vm, no) = (vm_after(Join, []), || "no".to_owned());
    let failed = || Some(PendingPostSyncStep::Failed(no()));
    for (now, event, commands, pending_step, case) in [
        (0, joining_probe(), vec![], Some(PendingPostSyncStep::AllSteps), "nothing before Synced"),
        (
            1,
            synced_probe(),
            vec!["ResolveOrigin"],
            Some(PendingPostSyncStep::AllSteps),
            "the epoch history comes first",
        ),
        (2, synced_probe(), vec![], Some(PendingPostSyncStep::AllSteps), "one at a time"),
        (2, finished(PostSyncResult::OriginFailed(no())), vec!["post_sync.failed"], failed(), "the error is logged"),
        (4, synced_probe(), vec![], failed(), "retry delay"),
        (5, synced_probe(), vec!["ResolveOrigin"], failed(), "retry"),
        (5, origin_recorded(3, true), vec!["SeedDatabases"], failed(), "then databases and users"),
        (6, finished(PostSyncResult::Seeded(Err(no()))), vec![], failed(), "a repeated error is not logged"),
        (9, synced_probe(), vec!["ResolveOrigin"], failed(), "retry in the same view"),
        (9, origin_recorded(3, true), vec!["SeedDatabases"], failed(), "seeding is retried"),
        (10, synced_probe_in_view(4, 9), vec!["ResolveOrigin"], failed(), "a new view does not wait for seeding"),
        (10, origin_recorded(4, false), vec![], failed(), "a new view does not seed twice"),
        (
            11,
            finished(PostSyncResult::Seeded(Ok(vec![]))),
            vec!["synced", "UpgradeSystemTables"],
            Some(PendingPostSyncStep::UpgradeSystemTables),
            "then system tables",
        ),
        (12, finished(PostSyncResult::Upgraded(Err(no()))), vec!["upgrade.failed"], failed(), "the error is logged"),
        (19, synced_probe_in_view(4, 9), vec![], failed(), "no recheck yet"),
        (
            20,
            synced_probe_in_view(4, 9),
            vec!["ResolveOrigin"],
            failed(),
            "early recheck: some members were not polled",
        ),
        (20, origin_recorded(4, true), vec![], failed(), "too early for another upgrade"),
        (79, synced_probe_in_view(4, 9), vec![], failed(), "no recheck for a minute"),
        (80, synced_probe_in_view(4, 9), vec!["ResolveOrigin"], failed(), "recheck after a minute"),
        (
            80,
            origin_recorded(4, true),
            vec!["UpgradeSystemTables"],
            Some(PendingPostSyncStep::UpgradeSystemTables),
            "the upgrade is retried",
        ),
        (81, finished(PostSyncResult::Upgraded(Ok(()))), vec![], None, "done"),
        (82, synced_probe_in_view(5, 9), vec!["ResolveOrigin"], None, "every view is resolved"),
        (82, finished(PostSyncResult::ViewOutdated), vec![], None, "the view changed meanwhile"),
        (82, synced_probe_in_view(6, 9), vec!["ResolveOrigin"], None, "the next view is resolved immediately"),
        (83, origin_recorded(6, true), vec!["synced"], None, "seeding and upgrade run once per process"),
    ] {
        assert_eq!(without_routine_commands(commands_for(&mut vm, event, now)), commands, "{now}: {case}");
        assert_eq!(vm.supervisor.running_server().unwrap().post_sync.pending_step(), pending_step, "{now}: {case}");
    }
}

#[test]
fn post_sync_resumes_after_quorum_loss_during_seeding() {
    let mut vm = vm_after(Join, [synced_probe(), origin_recorded(3, true), non_primary_probe()]);
    for (event, commands, non_primary_position) in [
        (finished(PostSyncResult::Seeded(Ok(vec![]))), vec!["seeded"], Some(position_at(9))),
        (synced_probe_in_view(3, 12), vec!["ResolveOrigin"], Some(position_at(9))),
        (origin_recorded(3, true), vec!["synced", "UpgradeSystemTables"], None),
    ] {
        assert_eq!(without_routine_commands(commands_for(&mut vm, event, 1)), commands);
        assert_eq!(vm.supervisor.running_server().unwrap().post_sync.last_non_primary_position, non_primary_position);
    }
}

#[test]
fn position_is_saved_only_when_durable_and_in_a_recorded_view() {
    let mut vm = vm_after(Join, [synced_probe(), origin_recorded(3, true)]);
    // The seqno grows by one per second.
    for (now, view, saved, case) in [
        (1u32, 3, None, "just committed"),
        (4, 3, None, "may not be on disk yet"),
        (5, 3, Some(1), "the earlier sample is saved, not the current position"),
        (14, 3, None, "less often from then on"),
        (15, 3, Some(5), "second save"),
        (25, 4, None, "an unrecorded view may be a manual bootstrap"),
    ] {
        let before = vm.supervisor.member_state.data.durable_position;
        vm.at(now).send(synced_probe_in_view(view, now.into()));
        assert_eq!(vm.supervisor.member_state.data.durable_position, saved.map(position_at).or(before), "{case}");
    }
}

// Covers: T8
#[test]
fn donor_without_transfer_is_restarted_after_ten_seconds() {
    let stuck = crate::fixtures::donor_without_transfer(0, 9, &[0]);
    for (script_at, from) in [(None, Some(11)), (Some(1), Some(13)), (Some(2), None)] {
        let mut server = state_after(Join, [sql_probed(true, stuck.wsrep.clone().map(Box::new))]);
        for second in 0..3_u32 {
            server.record_donor_sample(script_at == Some(second), &stuck.disk, instant_at_secs(second));
        }
        let reason = |now| server.abort_reason("", TIMEOUTS, now);
        assert_eq!(first_second_when(|now| reason(now) == Some(RestartReason::DonorWithoutTransfer)), from);
    }
}

#[test]
fn activity_reflects_server_state() {
    let rows = [
        (Join, Tick, false, ServerActivity::Starting(Join)),
        (Join, Tick, true, ServerActivity::Joining(Some(TransferPhase::WaitingForDonor))),
        (Bootstrap, Tick, true, ServerActivity::Starting(Bootstrap)),
        (Join, sql_probed(true, None), false, ServerActivity::Unresponsive),
        (Join, synced_probe(), false, ServerActivity::Synced(2)),
        (Join, joining_probe(), false, ServerActivity::PrimaryNotSynced("Joining".into())),
        (Join, inconsistent_probe(), false, ServerActivity::Inconsistent),
        (Join, disconnected_probe(), false, ServerActivity::Disconnected(15)),
        (
            Join,
            probe_event(WsrepClusterStatus::NonPrimary, WsrepLocalState::Joining),
            false,
            ServerActivity::Joining(None),
        ),
        (Join, non_primary_probe(), false, ServerActivity::NonPrimary("Initialized".into(), None)),
    ];
    check_all_rows(rows, |(mode, event, waiting_for_donor, expected)| {
        let mut server = state_after(mode, [event]);
        server
            .startup_watchdog
            .record_sample(StartupSample { waiting_for_donor, ..StartupSample::default() }, instant_at_secs(0));
        assert_eq!(server.activity(instant_at_secs(1)), expected);
    });
}

// Covers: K2
#[test]
fn server_is_aborted_after_the_applicable_timeout() {
    let (restart, gone) = ("[ERROR] node restart required", "[ERROR] backend must be restarted");
    let waiting = |mode| {
        let mut server = state_after(mode, []);
        server.startup_watchdog.record_sample(
            StartupSample { logged_primary: Some(false), ..StartupSample::default() },
            instant_at_secs(0),
        );
        server
    };
    let rows = [
        (state_after(Join, [synced_probe()]), restart, None, "Synced, so the log is ignored"),
        (state_after(Join, [non_primary_probe()]), "", None, "quorum may return"),
        (state_after(Join, [inconsistent_probe()]), "", None, "an inconsistent member is kept for inspection"),
        (state_after(Join, [disconnected_probe()]), "", Some(16), "stays disconnected"),
        (state_after(Join, [disconnected_probe()]), gone, Some(0), "Galera logged a fatal disconnect"),
        (state_after(Join, [disconnected_probe(), synced_probe()]), "", None, "reconnected"),
        (state_after(Join, []), restart, Some(0), "failed state transfer"),
        (state_after(Join, []), "", Some(601), "stalled startup"),
        (state_after(Adopted, []), restart, None, "the log line may be from an earlier process"),
        (
            RunningServer { isolated_for_shutdown: true, ..state_after(Adopted, []) },
            "",
            Some(0),
            "isolated for a shutdown",
        ),
        (waiting(PcRecovery), "", Some(61), "the other view members do not return"),
        (waiting(Join), "", Some(61), "no primary component accepts the joiner"),
    ];
    check_all_rows(rows, |(server, log, from, case)| {
        assert_eq!(first_second_when(|now| server.abort_reason(log, TIMEOUTS, now).is_some()), from, "{case}");
    });
}

// Covers: R3
#[test]
fn joiner_aborts_quickly_when_target_component_is_gone() {
    let alone = |n| primary_member(n, 9, &[n]);
    let rows = [
        ([reachable(alone(1)), unreachable_peer(2)], 601, "the component is still primary"),
        ([reachable(alone(1)), reachable(alone(2))], 601, "either of two components may be the target"),
        (
            [reachable(alone(1).with_member_state(state_with_epochs(&[(1, 0), (2, 5)]))), unreachable_peer(2)],
            6,
            "the component is in a different epoch",
        ),
        ([reachable(down_member(1, 9)), unreachable_peer(2)], 6, "an agent may be down"),
        ([reachable(non_primary_member(1, 9, 1)), unreachable_peer(2)], 2, "the component lost quorum"),
        ([reachable(down_member(1, 9)), reachable(down_member(2, 9))], 2, "all are down"),
    ];
    check_all_rows(rows, |(peers, from, case)| {
        let mut server = state_after(Join, []);
        server.update_watchdog_from_peers(&peers, &joining_state(), instant_at_secs(0));
        assert_eq!(
            first_second_when(|now| server.startup_watchdog.abort_reason(Join, TIMEOUTS, now).is_some()),
            Some(from),
            "{case}"
        );
    });
}

#[test]
fn joiner_learns_why_its_donor_is_busy() {
    let donor = || primary_member(1, 9, &[1]);
    let run_ddl = |observation: &mut Observation| {
        let FileState::Present(grastate) = &mut observation.disk.grastate else { return };
        grastate.uuid = Uuid::NIL;
    };
    let donating = |uptime_secs| {
        donor().with(|observation| {
            let SupervisorPollResult::Present(status) = &mut observation.supervisor else { return };
            let (donor_stall, donor_sst_bytes) =
                (Some(TransferStall { stalled_secs: uptime_secs, timeout_secs: 600, is_sst: None }), Some(99));
            status.child = Some(SupervisedServerStatus {
                pid: 9,
                start_mode: Join,
                uptime_secs,
                startup_progress: 0,
                joiner_stall: None,
                donor_stall,
                donor_sst_bytes,
                sst_progress: None,
            });
        })
    };
    let rows = [
        (donor(), (false, false, None), "idle donor"),
        (donor().with(run_ddl), (true, false, None), "running a DDL"),
        (
            donor().with(run_ddl).with(|o| {
                o.write_stall = Some(crate::types::stall::WriteStall { stalled_secs: 30, ..Default::default() })
            }),
            (false, false, None),
            "the DDL waits for a lock",
        ),
        (
            donor().with(run_ddl).with(|o| {
                (o.monitoring.host.tmpdir_write_error, o.monitoring.host.tmpdir_write_error_secs) =
                    (Some("disk full".into()), 30)
            }),
            (false, false, None),
            "the DDL waits for disk space",
        ),
        (down_member(1, 9).with(run_ddl), (false, false, None), "crashed during a DDL"),
        (donating(599), (false, true, Some(99)), "sending an SST"),
        (donating(600), (false, false, Some(99)), "a stalled SST does not count as donating"),
    ];
    check_all_rows(rows, |(other, expected, case)| {
        let mut server = state_after(Join, []);
        server.update_watchdog_from_peers(&[reachable(other)], &joining_state(), instant_at_secs(0));
        assert_eq!(
            (
                server.startup_watchdog.peer_is_running_ddl,
                server.startup_watchdog.peer_is_donating,
                server.startup_watchdog.sst_total_bytes
            ),
            expected,
            "{case}"
        );
    });
}

#[test]
fn pc_recovery_is_aborted_after_three_consecutive_blocked_polls() {
    let own = running(0, 9).with_saved_view(saved_view(0, 7, &[0, 1])).with(|o| {
        o.member_state.last_view.view = o.disk.saved_view.content().cloned();
        o.member_state.record_upcoming_server_start(true);
    });
    let peer_aborted = [
        reachable(down_member(1, 9).with(|observation| {
            observation.member_state.last_view.view = saved_view(1, 7, &[0, 1]).content().cloned()
        })),
        reachable(down_member(2, 9)),
    ];
    let (unreachable, serving) =
        ([unreachable_peer(1), unreachable_peer(2)], [reachable(primary_member(1, 9, &[1])), unreachable_peer(2)]);
    let primary_log = "New COMPONENT: primary = yes";
    let stateless = "New COMPONENT: primary = yes\n[ERROR] Failed to establish quorum";
    let rows = [
        (PcRecovery, [&peer_aborted; 4], "", false, Some(3), "the peer has aborted its PC recovery"),
        (
            PcRecovery,
            [&peer_aborted, &peer_aborted, &unreachable, &peer_aborted],
            "",
            false,
            None,
            "blocked polls are not consecutive",
        ),
        (PcRecovery, [&peer_aborted; 4], "", true, None, "fenced: the coordinator decides"),
        (PcRecovery, [&peer_aborted; 4], primary_log, false, None, "already primary"),
        (Join, [&peer_aborted; 4], "", false, None, "not in PC recovery"),
        (Join, [&unreachable; 4], stateless, false, Some(1), "primary, but no member has the state"),
        (Join, [&serving; 4], stateless, false, None, "a client may have injected the log line"),
    ];
    check_all_rows(rows, |(mode, polls, log, fenced, expected, case)| {
        let mut server = state_after(mode, []);
        let found = polls.into_iter().position(|peers| {
            server.abort_reason_from_peers(&crate::fixtures::cluster_of_size(3), &own, peers, log, fenced).is_some()
        });
        assert_eq!(found.map(|before| before + 1), expected, "{case}");
    });
}

#[test]
fn only_a_server_that_may_have_served_gets_full_shutdown_timeout() {
    let (leave, aborted) = (StopReason::Leave(String::new()), StopReason::Aborted(RestartReason::NoPrimaryToJoin));
    let vote = AbandonedVote { peer: "mysql/1".into(), failed_ddl_seqno: None };
    let in_vote = StopReason::Aborted(RestartReason::CannotMerge(CannotMerge::PeerLeftVote(vote)));
    let left_behind = StopReason::Aborted(RestartReason::CannotMerge(CannotMerge::PrimaryInNewGroup(Vec::new())));
    let rows = [
        (state_after(Join, [synced_probe(), non_primary_probe()]), &left_behind, 10, (100, false), "is in no vote"),
        (state_after(Join, [synced_probe(), non_primary_probe()]), &in_vote, 10, (15, false), "waits for a vote"),
        (state_after(Join, [joining_probe()]), &leave, 10, (100, false), "counted from the stop request"),
        (state_after(Join, [synced_probe()]), &leave, 99, (104, false), "at least the short timeout"),
        (state_after(Join, [synced_probe(), non_primary_probe()]), &aborted, 10, (100, false), "has served clients"),
        (
            state_after(Adopted, [non_primary_probe()]),
            &aborted,
            10,
            (100, false),
            "adopted, so may have served clients",
        ),
        (state_after(Join, [joining_probe()]), &aborted, 10, (15, false), "never had the full state"),
        (
            state_after(Join, [synced_probe(), disconnected_probe()]),
            &aborted,
            10,
            (15, false),
            "a disconnected server often ignores SIGTERM",
        ),
        (state_after(Join, []), &aborted, 10, (15, true), "SIGTERM is ignored before SQL is open"),
    ];
    check_all_rows(rows, |(server, reason, now, (deadline, killed), case)| {
        let watchdog =
            server.shutdown_watchdog(reason, Duration::from_secs(100), instant_at_secs(0), instant_at_secs(now));
        assert_eq!((watchdog.deadline, watchdog.killed), (instant_at_secs(deadline), killed), "{case}");
    });
}

// Covers: T8
#[test]
fn hung_shutdown_is_killed_once() {
    let rows = [
        (200, (100, KillReason::DeadlineExceeded), "still writing at the deadline"),
        (10, (70, KillReason::IoStalled(Duration::from_secs(60))), "waiting for a joiner that is gone"),
        (0, (100, KillReason::DeadlineExceeded), "an unreadable I/O counter is not a stall"),
    ];
    check_all_rows(rows, |(writes_until, expected, case)| {
        let mut watchdog = state_after(Join, [synced_probe()]).shutdown_watchdog(
            &StopReason::FenceOwnerRequest("alice".into()),
            Duration::from_secs(100),
            instant_at_secs(0),
            instant_at_secs(0),
        );
        let kills = (0..200u32).filter_map(|now| {
            Some((now, watchdog.check_for_kill(now.min(writes_until).into(), instant_at_secs(now))?))
        });
        assert_eq!(kills.collect::<Vec<_>>(), [expected], "{case}");
    });
}

// Covers: T5
#[test]
fn startup_evidence_survives_log_rotation() {
    let mut waiting = StartupWatchdog::new(instant_at_secs(0));
    waiting
        .record_sample(StartupSample { logged_primary: Some(false), ..StartupSample::default() }, instant_at_secs(10));
    waiting.record_sample(StartupSample::default(), instant_at_secs(30));
    assert_eq!(first_second_when(|now| waiting.abort_reason(PcRecovery, TIMEOUTS, now).is_some()), Some(71));

    let mut in_sst = StartupWatchdog::new(instant_at_secs(0));
    let receiving = |bytes, has_donor, transfer_kind| StartupSample {
        received_bytes: Some(bytes),
        has_donor,
        transfer_kind,
        ..StartupSample::default()
    };
    in_sst.record_sample(receiving(0, false, None), instant_at_secs(1));
    assert_eq!(in_sst.transfer_phase(instant_at_secs(1)), Some(TransferPhase::Requesting));
    in_sst.record_sample(receiving(5, true, Some(StateTransferKind::Sst)), instant_at_secs(10));
    in_sst.record_sample(receiving(8, true, None), instant_at_secs(30));
    assert_eq!(
        in_sst.sst_progress(instant_at_secs(40)),
        Some(SstProgress { received_bytes: 8, total_bytes: None, elapsed_secs: 30 })
    );
    assert_eq!(
        in_sst.transfer_stall(TIMEOUTS, instant_at_secs(40)),
        Some(TransferStall { stalled_secs: 10, timeout_secs: 600, is_sst: Some(true) })
    );
    assert_eq!(first_second_when(|now| in_sst.abort_reason(Join, TIMEOUTS, now).is_some()), Some(631));
    in_sst.record_join_target(JoinTargetStatus::Lost, instant_at_secs(40));
    assert_eq!(
        first_second_when(|now| in_sst.abort_reason(Join, TIMEOUTS, now).is_some()),
        Some(46),
        "an SST gets the longer timeout"
    );
}

#[test]
fn reset_keeps_the_progress_count_and_the_logged_component() {
    let mut watchdog = StartupWatchdog::new(instant_at_secs(0));
    let sample = StartupSample { logged_primary: Some(true), work_done: 1, ..StartupSample::default() };
    watchdog.record_sample(sample, instant_at_secs(1));
    watchdog.reset(instant_at_secs(2));
    assert_eq!((watchdog.progress_count, watchdog.logged_primary()), (1, Some(true)));
}

#[test]
fn catch_up_counts_as_progress_only_while_seqno_advances() {
    let mut watchdog = StartupWatchdog::new(instant_at_secs(0));
    for (applied, progress_count) in [(5, 1), (5, 1), (9, 2)] {
        watchdog.record_applied_seqno(applied, instant_at_secs(0));
        assert_eq!(watchdog.progress_count, progress_count);
    }
}
