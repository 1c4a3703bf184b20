//! Tests for the requests on the control socket.

use super::*;
use crate::types::fence::OperationOutcome;

fn override_request(owner: &str, reason: &str, duration_secs: u64) -> ControlRequest {
    ControlRequest::OverrideMaintenance { requested_by: owner.into(), reason: reason.into(), duration_secs }
}

fn override_owner(vm: &TestExecutor) -> Option<String> {
    vm.supervisor.status().maintenance_gate.override_owner
}

#[test]
fn fenced_member_joins_only_at_the_owners_request() {
    let mut vm = TestExecutor::waiting().fenced();
    assert_eq!(vm.at(10).poll(serving_peers()), "");
    assert_eq!(vm.supervisor.status().detail, "fenced by alice for at most 50 s more: outage");
    assert_eq!(vm.supervisor.phase(), SupervisorPhase::Fenced);
    let join = || start_request(RequestedStartMode::Join);
    assert_eq!(vm.request(join()), "operation.start SaveFence Reevaluate InProgress");
    assert_eq!(vm.poll(serving_peers()), JOIN);
    assert_eq!(vm.request(join()), "InProgress");
    assert_eq!(vm.request(start_request(RequestedStartMode::Bootstrap)), "Refused");
    vm.assert_output("current phase: mariadbd was started to join");
}

#[test]
fn fence_that_cannot_be_saved_is_not_granted() {
    let mut vm = TestExecutor::waiting();
    vm.failing_effect = Some("SaveFence");
    assert_eq!(vm.request(ControlRequest::Fence(fence())), "request.failed Refused");
    assert_eq!(vm.supervisor.status().fence, None);
}

#[test]
fn start_permission_is_revoked_even_if_the_write_fails() {
    let mut vm = TestExecutor::waiting().fenced();
    vm.request(start_request(RequestedStartMode::Join));
    vm.failing_effect = Some("SaveFence");
    assert_eq!(vm.request(stop_request()), "request.failed Refused");
    assert_eq!(vm.poll(serving_peers()), "");
}

#[test]
fn fence_expires_unless_it_is_renewed() {
    let mut vm = TestExecutor::waiting().fenced();
    vm.tick();
    assert_eq!(vm.at(20).request(ControlRequest::RenewFence(fence())), "SaveFence Done");
    assert_eq!(vm.supervisor.next_wakeup(), instant_at_secs(80));
    assert_eq!(vm.at(79).tick(), "");
    assert_eq!(vm.at(80).request(start_request(RequestedStartMode::Bootstrap)), "Refused", "even before the tick");
    vm.failing_effect = Some("RemoveFence");
    assert_eq!([vm.tick(), vm.tick()], ["fence.expired state.save_failed", ""]);
    assert_eq!(vm.request(ControlRequest::RenewFence(fence())), "Refused");
}

#[test]
fn outcome_is_saved_before_the_fence_is_released() {
    let mut vm = TestExecutor::waiting().fenced();
    let outcome = OperationOutcome { operation_id: OPERATION_ID, exit_code: 0, message: String::new() };
    let unfence = |operation_id| ControlRequest::Unfence { operation_id, outcome: Some(outcome.clone()) };
    assert_eq!(vm.request(unfence(Uuid::NIL)), "Refused");
    assert_eq!(vm.request(unfence(OPERATION_ID)), "SaveOperationOutcome RemoveFence fence.released Done");
    assert_eq!(vm.request(unfence_request()), "Done");
}

#[test]
fn maintenance_blocks_new_fences_but_not_renewals() {
    let mut vm = TestExecutor::waiting().fenced();
    vm.set_maintenance(true);
    assert_eq!(vm.request(ControlRequest::RenewFence(fence())), "SaveFence Done");
    assert_eq!(vm.request(start_request(RequestedStartMode::Join)), "Refused");
    vm.request(unfence_request());
    assert_eq!(vm.request(ControlRequest::Fence(fence())), "Refused");
}

#[test]
fn maintenance_override_lasts_as_long_as_its_owners_fence() {
    let mut vm = TestExecutor::waiting();
    vm.set_maintenance(true);
    for (owner, reason, secs) in [(" ", "why", 5), ("alice", "", 5), ("alice", "why", 0), ("alice", "why", 3601)] {
        assert_eq!(vm.request(override_request(owner, reason, secs)), "Refused");
    }
    assert_eq!(vm.request(override_request("alice", "why", 5)), "maintenance.override Done");
    let mut vm = vm.fenced();
    vm.at(59).tick();
    assert_eq!(override_owner(&vm).as_deref(), Some("alice"));
    vm.request(unfence_request());
    assert_eq!(override_owner(&vm), None);
}

#[test]
fn bootstrap_does_not_start_after_any_failed_write() {
    for effect in ["SaveFence", "SaveState", "WriteGrastateUuid", "SetSafeToBootstrap", "MoveGvwstate", "StartServer"] {
        let mut vm = TestExecutor::waiting().fenced();
        vm.failing_effect = Some(effect);
        assert!(vm.request(start_request(RequestedStartMode::Bootstrap)).ends_with("Refused"), "{effect}");
        assert_eq!((vm.supervisor.server_pid(), &vm.supervisor.member_state), (None, &vm.state), "{effect}");
        vm.failing_effect = None;
        let starts = vm.request(start_request(RequestedStartMode::Bootstrap)).contains("Start(Bootstrap)");
        assert_eq!(starts, effect == "SaveFence", "only an unconsumed fence allows another attempt: {effect}");
    }
}

#[test]
fn restored_state_file_is_reloaded_before_a_start() {
    let unreadable = MemberState::unreadable("truncated".to_owned());
    let mut vm = TestExecutor::waiting_with(|initial| initial.member_state.current = unreadable).fenced();
    vm.state = state_with_epochs(&[(1, 0)]);
    let trace = vm.request(start_request(RequestedStartMode::Bootstrap));
    assert!(trace.contains("Start(Bootstrap)") && !trace.contains("state.rebuilt"), "{trace}");
}

#[test]
fn departure_is_recorded_only_for_a_peer() {
    for (member, expected) in
        [("mysql/0", "Refused"), ("mysql/7", "Refused"), ("mysql/1", "member.departed SaveState Done")]
    {
        let request = ControlRequest::PeerLeftGracefully { member: member.into(), deleted: false };
        assert_eq!(TestExecutor::synced().request(request), expected);
    }
}

#[test]
fn abandon_succeeds_once_the_data_was_moved() {
    let rows = [
        (None, "AbandonDatadir data.abandoned SaveState PrepareDatadir Done", true),
        (Some("SaveState"), "AbandonDatadir data.abandoned PrepareDatadir state.save_failed Done", true),
        (Some("AbandonDatadir"), "request.failed Refused", false),
    ];
    check_all_rows(rows, |(failing_effect, expected, was_moved)| {
        let mut vm = TestExecutor::waiting();
        vm.failing_effect = failing_effect;
        assert_eq!(vm.request(abandon_request(true)), expected);
        assert_eq!(vm.supervisor.status().offline_position.position().is_none(), was_moved);
        assert_eq!(override_owner(&vm).is_some(), was_moved);
    });
}

#[test]
fn abandoned_data_is_deleted_only_on_request() {
    for (quarantine, reply) in
        [(true, "kept in /store/data.abandoned-12-00"), (false, "/store/data.abandoned-12-00 is being deleted")]
    {
        let mut vm = TestExecutor::waiting();
        vm.request(abandon_request(quarantine));
        vm.assert_output(&format!("dir_suffix: \"abandoned-12-00\", delete: {}", !quarantine));
        assert_eq!(vm.commands.last(), Some(&SupervisorCommand::Reply(ControlReply::done(reply))));
    }
}

#[test]
fn abandon_stops_a_running_server_only_if_it_is_inconsistent() {
    let mut vm = TestExecutor::synced();
    assert_eq!(vm.request(abandon_request(true)), "Refused");
    vm.sample.local.error_log = "[ERROR] WSREP: Inconsistency detected: Inconsistent by consensus on 1".into();
    assert_eq!(vm.request(abandon_request(true)), "Refused", "a client can write that line");
    vm.sample.local.disk.grastate = FileState::Absent;
    assert_eq!(vm.request(abandon_request(true)), "SaveState StopServer RunFinalProbe InProgress");
}

#[test]
fn repair_waits_for_the_stop_and_quarantines_any_data() {
    let repair = || ControlRequest::Repair { operation_id: OPERATION_ID, source: "mysql/1".into() };
    assert_eq!(TestExecutor::waiting().request(repair()), "Refused");
    let mut vm = TestExecutor::recovering_with(|_| ()).fenced();
    assert_eq!(vm.request(repair()), "InProgress");
    vm.recover(PositionStatus::Empty);
    assert_eq!(vm.request(repair()), "SaveState Done");
    vm.assert_output("no data to quarantine");
    let mut vm = TestExecutor::waiting().fenced();
    assert_eq!(vm.request(repair()), "SaveState AbandonDatadir data.abandoned SaveState PrepareDatadir Done");
    assert_eq!([(); 2].map(|()| vm.request(ControlRequest::CancelRepair)), ["SaveState Done", "Done"]);
}

#[test]
fn restore_forgets_the_old_position_even_if_the_installation_fails() {
    let restore = || ControlRequest::InstallBackup { operation_id: OPERATION_ID, epochs: epoch_history(&[(4, 0)]) };
    for (failing_effect, ending) in
        [(None, "InstallBackup PrepareDatadir Done"), (Some("InstallBackup"), "PrepareDatadir request.failed Refused")]
    {
        let mut vm = TestExecutor::waiting().fenced();
        assert_eq!(vm.request(restore()), "Refused", "nothing is staged");
        (vm.sample.local.staged_state_uuid, vm.failing_effect) = (Some(STATE_UUID), failing_effect);
        assert_eq!(
            vm.request(restore()),
            format!("CopyStateIntoDatadir AbandonDatadir data.restored SaveState {ending}")
        );
        assert_eq!(vm.supervisor.status().offline_position.position(), None);
    }
}
