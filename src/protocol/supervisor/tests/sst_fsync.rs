//! Tests for the fsync that follows an SST.

use super::*;
use crate::state::UnsyncedSst;

const UNSYNCED: Option<UnsyncedSst> = Some(UnsyncedSst::InBoot(BOOT_ID));

/// Returns a stopped member that has begun to flush the data of an earlier SST.
fn flushing() -> TestExecutor {
    let mut vm = TestExecutor::waiting_with(|initial| initial.member_state.current.data.unsynced_sst = UNSYNCED);
    assert_eq!([vm.tick(), vm.tick()], ["FsyncDatadir PollPeers", ""]);
    vm
}

fn finish_fsync(vm: &mut TestExecutor, succeeded: bool) -> String {
    vm.send(SupervisorEvent::SstFsyncFinished(if succeeded { Ok(Duration::ZERO) } else { Err("EIO".into()) }))
}

#[test]
fn data_is_flushed_once_the_sst_is_complete() {
    for is_seen_in_progress in [true, false] {
        let mut vm = TestExecutor::joining();
        vm.sample.local.error_log = "Proceeding with SST".into();
        if is_seen_in_progress {
            assert_eq!([vm.at(1).tick(), vm.tick()], ["ProbeSql PollPeers SaveState", ""]);
        }
        vm.probe(synced_wsrep());
        assert_eq!(vm.state.data.unsynced_sst, UNSYNCED);
        assert!(vm.tick().contains("FsyncDatadir"));
        assert_eq!(finish_fsync(&mut vm, true), "data.fsynced SaveState");
        assert_eq!(vm.state.data.unsynced_sst, None);
    }
}

#[test]
fn failed_fsync_is_recorded_and_never_repeated() {
    let mut vm = flushing();
    vm.failing_effect = Some("SaveState");
    assert_eq!([finish_fsync(&mut vm, false), vm.tick()], ["data.fsync_failed", "state.save_failed"]);
    vm.failing_effect = None;
    assert_eq!(vm.first_second_with("SaveState"), Some(10));
    assert_eq!(vm.state.data.unsynced_sst, Some(UnsyncedSst::PossiblyTorn));
    assert_eq!(vm.first_second_with("FsyncDatadir"), None);
}

#[test]
fn fsync_from_before_a_join_counts_only_if_it_fails() {
    for (succeeded, expected) in [(true, UNSYNCED), (false, Some(UnsyncedSst::PossiblyTorn))] {
        let mut vm = flushing();
        assert_eq!(vm.poll(serving_peers()), JOIN);
        vm.sample.local.error_log = "Proceeding with SST".into();
        vm.probe(synced_wsrep());
        assert!(!vm.tick().contains("FsyncDatadir"), "only one fsync runs at a time");
        finish_fsync(&mut vm, succeeded);
        assert_eq!(vm.tick().contains("FsyncDatadir"), succeeded);
        assert_eq!(vm.state.data.unsynced_sst, expected);
    }
}

#[test]
fn exit_waits_for_the_fsync_until_a_deadline() {
    for (timeout_secs, second) in [(100, 30), (7, 7)] {
        let mut vm = flushing();
        assert_eq!(vm.request(shutdown_request(timeout_secs)), "CancelOfflineWork leave Done");
        assert_eq!(vm.poll(serving_peers()), "");
        assert_eq!(vm.first_second_with("data.fsync_failed Exit(0)"), Some(second));
    }
    let mut vm = flushing();
    vm.send(SupervisorEvent::Terminate);
    assert_eq!([vm.tick(), finish_fsync(&mut vm, true), vm.tick()], ["", "data.fsynced SaveState", "Exit(0)"]);
}
