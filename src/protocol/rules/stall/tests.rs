use galera::table_test::check_all_rows;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

use super::dropouts::{DropoutCounter, Presence};
use super::tracker::{StallDecision, StallSample, StallTracker};
use super::watchdog::{StallCommand, StallEvent, StallWatchdog};
use super::*;
use crate::fixtures::*;
use crate::rules::leave::check_leave;
use crate::types::stall::WriterFault::{Unhealthy, Unreached};
use crate::types::writer::{ProxyContact, WriterStatus};

fn synced(index: u32) -> Observation {
    primary_member(index, 9, &[0, 1, 2])
}

fn stalled(observation: Observation, cause: StallCause, removal: Removal) -> Observation {
    observation.with(|o| o.write_stall = Some(WriteStall { stalled_secs: 15, cause, removal }))
}

fn throttling(seqno: u64) -> Option<WsrepStatus> {
    primary_member(0, seqno, &[0, 1, 2]).with_wsrep(|w| w.flow_control_requested = true).wsrep
}

// Covers: S14, H1
#[test]
fn member_leaves_only_if_the_others_can_continue() {
    use RemovalRefused::*;
    let with = |third: Observation| vec![reachable(synced(1)), reachable(third)];
    let in_view =
        |view: &[u32]| view.iter().filter(|n| **n != 0).map(|n| reachable(primary_member(*n, 9, view))).collect();
    let beside_arbitrator = synced(1).with_wsrep(|w| w.incoming_addresses = "a:3306,b:3306,".into());
    let weighted = [1, 2].map(|n| reachable(synced(n).with_wsrep(|w| w.cluster_weight = Some(102)))).to_vec();
    let failing_disk = synced(2).with(|o| o.monitoring.host.datadir_write_error = Some("I/O error".into()));
    let joining = synced(2).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining);
    let rows = [
        (with(synced(2)), false, Ok(()), "two healthy members"),
        (vec![reachable(beside_arbitrator)], false, Ok(()), "a member and an arbitrator"),
        (with(synced(2)), true, Err(Maintenance), "maintenance mode"),
        (with(stalled(synced(2), StallCause::Unknown, Removal::Pending)), false, Err(PeersUnhealthy), "two stall"),
        (with(synced(2).with_wsrep(|w| w.is_self_isolated = true)), false, Err(PeersUnhealthy), "one has just left"),
        (with(synced(2).with_phase(SupervisorPhase::Stopping)), false, Err(PeersUnhealthy), "one is stopping"),
        (with(synced(2).with_wsrep(|w| w.cluster_conf_id = Some(9))), false, Err(PeersUnhealthy), "a view change"),
        (with(failing_disk), false, Err(PeersUnhealthy), "one cannot write to its disk"),
        (with(joining), false, Err(PeersUnhealthy), "one is joining"),
        (vec![reachable(synced(1)), unreachable_peer(2)], false, Err(PeersUnhealthy), "one may have crashed"),
        (in_view(&[0, 1]), false, Err(Quorum), "two members"),
        (weighted, false, Err(Quorum), "the stalled member may have the raised weight"),
        (in_view(&[1, 2]), false, Err(NotBlocking), "Galera has already removed the member"),
    ];
    check_all_rows(rows, |(others, in_maintenance, expected, case)| {
        let (stall, wsrep) = (WriteStall::default(), throttling(8));
        let own =
            StalledMember { name: "mysql/0", stall: &stall, wsrep: wsrep.as_ref(), is_writer: false, in_maintenance };
        assert_eq!(check_removal(&own, &others), expected, "{case}");
    });
}

#[test]
fn member_that_cannot_apply_the_current_view_leaves_without_flow_control() {
    for (conf_id, expected) in [(5, Ok(())), (7, Err(RemovalRefused::NotBlocking))] {
        let others = [1, 2].map(|n| reachable(synced(n).with_wsrep(|w| w.cluster_conf_id = Some(7))));
        let wsrep =
            throttling(8).map(|w| WsrepStatus { cluster_conf_id: Some(conf_id), flow_control_requested: false, ..w });
        let stall = WriteStall::default();
        let own = StalledMember {
            name: "mysql/0",
            stall: &stall,
            wsrep: wsrep.as_ref(),
            is_writer: false,
            in_maintenance: false,
        };
        assert_eq!(check_removal(&own, &others), expected);
    }
}

// Covers: H6, T6
#[test]
fn member_leaves_only_if_clients_wait_for_it_alone() {
    use StallCause::*;
    let at = |seqno| primary_member(0, seqno, &[0, 1, 2]).wsrep;
    let [idle, paused]: [fn(&mut Observation); 2] = [|_| (), |o| o.wsrep.as_mut().unwrap().flow_control_active = true];
    let rows = [
        (RowLock, 15, throttling(8), false, paused, true, "flow control"),
        (Unknown, 15, throttling(9), false, paused, false, "no member has finished the write set"),
        (RowLock, 15, at(8), false, idle, false, "a standby with a short queue"),
        (RowLock, 15, at(8), true, idle, true, "a writer sends no flow control"),
        (GlobalReadLock, 15, at(9), true, idle, true, "a dump on the writer"),
        (DiskFault(String::new()), 15, at(9), false, idle, false, "a hung standby of an idle cluster"),
        (DiskFault(String::new()), 15, None, false, idle, true, "the server hangs with its disk"),
        (DiskFull, 5, at(9), false, idle, true, "one full disk"),
        (DiskFull, 5, at(9), false, |o| o.monitoring.host.free_bytes = Some(0), false, "all disks fill"),
        (Unresponsive, 15, None, false, paused, true, "a hung standby"),
        (Unresponsive, 59, None, true, idle, false, "a busy writer"),
        (Unresponsive, 60, None, true, idle, true, "a hung writer"),
    ];
    check_all_rows(rows, |(cause, stalled_secs, wsrep, is_writer, change, leaves, case)| {
        let stall = WriteStall { stalled_secs, cause, removal: Removal::Pending };
        let own =
            StalledMember { name: "mysql/0", stall: &stall, wsrep: wsrep.as_ref(), is_writer, in_maintenance: false };
        assert_eq!(check_removal(&own, &[1, 2].map(|n| reachable(synced(n).with(change)))).is_ok(), leaves, "{case}");
    });
}

#[test]
fn writer_whose_handover_is_overdue_leaves_only_for_a_successor() {
    type Change = fn(&mut WriterStatus);
    let rows: [(_, Change, _, _); 5] = [
        (Unreached, |_| (), Ok(()), "the proxies reach the others"),
        (Unreached, |peer| peer.proxy_contact = ProxyContact::Lost, Err(RemovalRefused::NotBlocking), "no proxy runs"),
        (Unhealthy, |peer| peer.proxy_contact = ProxyContact::Lost, Ok(()), "a disk fault"),
        (Unhealthy, |peer| peer.candidacy = None, Err(RemovalRefused::NotBlocking), "no candidate"),
        (
            Unhealthy,
            |peer| peer.holder = Some("mysql/1".into()),
            Err(RemovalRefused::NotBlocking),
            "the role has moved",
        ),
    ];
    check_all_rows(rows, |(reason, change, expected, case)| {
        let standby = |n| {
            let mut status = writer_status(n, Some(0));
            change(&mut status);
            reachable(synced(n).with(|o| o.writer = Some(status)))
        };
        let stall = WriteStall { cause: StallCause::Handover(reason), ..WriteStall::default() };
        let own =
            StalledMember { name: "mysql/0", stall: &stall, wsrep: None, is_writer: false, in_maintenance: false };
        assert_eq!(check_removal(&own, &[1, 2].map(standby)), expected, "{case}");
    });
}

#[test]
fn no_member_stops_while_another_may_be_removed() {
    let rows = [
        (synced(2), StallCause::Unknown, Removal::Pending, false),
        (synced(2), StallCause::DiskFull, Removal::Done, false),
        (non_primary_member(2, 9, 1), StallCause::Unknown, Removal::Done, false),
        (non_primary_member(2, 9, 1), StallCause::DiskFull, Removal::Done, true),
        (synced(2), StallCause::DiskFull, Removal::Refused(RemovalRefused::PeersUnhealthy), true),
    ];
    check_all_rows(rows, |(third, cause, removal, may_stop)| {
        let others = [reachable(synced(1)), reachable(stalled(third, cause, removal))];
        assert_eq!(check_leave(&synced(0), &others, Default::default()).is_ok(), may_stop);
    });
}

#[test]
fn writes_are_suspended_only_for_a_full_member_that_stays() {
    let rows = [
        (StallCause::DiskFull, Removal::Refused(RemovalRefused::Quorum), true),
        (StallCause::DiskFull, Removal::Refused(RemovalRefused::NotBlocking), false),
        (StallCause::DiskFull, Removal::Pending, false),
        (StallCause::DiskFull, Removal::Done, false),
        (StallCause::RowLock, Removal::Refused(RemovalRefused::Quorum), false),
    ];
    check_all_rows(rows, |(cause, removal, expected)| {
        assert_eq!(must_suspend_writes([&WriteStall { stalled_secs: 9, cause, removal }]), expected);
    });
}

const TIMEOUT: Option<Duration> = Some(Duration::from_secs(15));

fn blocked_by(cause: StallCause) -> StallSample {
    StallSample { wsrep: throttling(8), obstacle: Some(cause), ..StallSample::default() }
}

fn isolated(obstacle: Option<StallCause>) -> StallSample {
    let is_blocked = obstacle.is_some();
    let wsrep = non_primary_member(0, 8, 1).with_wsrep(|w| (w.is_self_isolated, w.ready) = (true, is_blocked)).wsrep;
    StallSample { wsrep, obstacle, ..StallSample::default() }
}

/// Takes a sample each second, and returns the first command with the seconds that have passed since `from`.
fn first_command(
    tracker: &mut StallTracker,
    from: u64,
    sample: impl Fn(u64) -> StallSample,
) -> Option<(u64, StallDecision)> {
    (0..900).find_map(|at| Some((at, tracker.on_sample(&sample(at), Duration::from_secs(from + at))?)))
}

#[test]
fn timeout_runs_from_the_last_progress() {
    use StallCause::*;
    type SampleAt = fn(u64) -> StallSample;
    let desynced: SampleAt = |_| {
        let donor = synced(0).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
        StallSample { wsrep: donor.wsrep, ..blocked_by(Unknown) }
    };
    fn overdue() -> StallSample {
        StallSample { has_committed: true, overdue_handover: Some(Unreached), ..StallSample::default() }
    }
    let rows: [(SampleAt, _, _, _); 14] = [
        (|_| overdue(), TIMEOUT, Some(0), "an overdue handover"),
        (|_| overdue(), None, None, "an overdue handover, turned off"),
        (|at| StallSample { is_ddl_in_progress: at < 99, ..overdue() }, TIMEOUT, Some(99), "a handover behind DDL"),
        (|_| blocked_by(RowLock), TIMEOUT, Some(15), "blocked"),
        (|_| blocked_by(RowLock), None, None, "turned off"),
        (|at| StallSample { has_committed: at % 14 == 0, ..blocked_by(RowLock) }, TIMEOUT, None, "slow"),
        (|at| blocked_by(if at % 14 == 0 { LongStatement(String::new()) } else { Unknown }), TIMEOUT, None, "ALTER"),
        (|at| blocked_by(if at <= 100 { LongStatement(String::new()) } else { Unknown }), TIMEOUT, Some(115), "hangs"),
        (|_| blocked_by(DiskFault(String::new())), TIMEOUT, Some(0), "the disk has hung since the last commit"),
        (|_| StallSample { has_committed: true, ..blocked_by(DiskFull) }, TIMEOUT, Some(5), "uses its reserve"),
        (|_| StallSample { is_ddl_in_progress: true, ..blocked_by(DiskFull) }, TIMEOUT, Some(60), "DDL fills the disk"),
        (
            |at| StallSample { is_ddl_in_progress: at < 9, ..blocked_by(DiskFull) },
            TIMEOUT,
            Some(9),
            "the DDL has ended",
        ),
        (|at| blocked_by(if at < 4 { DiskFull } else { RowLock }), TIMEOUT, Some(19), "it committed until then"),
        (desynced, TIMEOUT, None, "a backup or an SST on a standby"),
    ];
    check_all_rows(rows, |(sample, timeout, expected, case)| {
        let found = first_command(&mut StallTracker::new(timeout), 100, sample);
        assert_eq!(found, expected.map(|at| (at, StallDecision::CheckRemoval)), "{case}");
    });
}

#[test]
fn readers_of_a_blocked_standby_are_disconnected_once_before_it_leaves() {
    use StallDecision::{CheckRemoval, EndReaderSessions};
    let locked = StallSample { is_standby: true, ..blocked_by(StallCause::Lock(String::new())) };
    let rows = [
        (locked.clone(), TIMEOUT, vec![(5, EndReaderSessions), (15, CheckRemoval)], "a dump"),
        (locked.clone(), None, vec![], "turned off"),
        (StallSample { is_standby: false, ..locked.clone() }, TIMEOUT, vec![(15, CheckRemoval)], "the writer"),
        (
            StallSample { wsrep: synced(0).wsrep, ..locked },
            TIMEOUT,
            vec![(5, EndReaderSessions), (15, CheckRemoval)],
            "too few writes for flow control",
        ),
    ];
    check_all_rows(rows, |(sample, timeout, expected, case)| {
        let mut tracker = StallTracker::new(timeout);
        let commands = (0..=15).filter_map(|at| Some((at, tracker.on_sample(&sample, Duration::from_secs(at))?)));
        assert_eq!(commands.collect::<Vec<_>>(), expected, "{case}");
    });
}

/// Lets a stall end in a removal at second `at`.
fn remove(tracker: &mut StallTracker, at: u64) {
    first_command(tracker, at - 15, |_| blocked_by(StallCause::RowLock));
    assert!(tracker.on_removal_checked(Ok(()), Duration::from_secs(at)));
}

#[test]
fn removed_member_returns_once_it_can_apply_and_is_closed() {
    let with_queue =
        StallSample { wsrep: isolated(None).wsrep.map(|w| WsrepStatus { local_recv_queue: 5, ..w }), ..isolated(None) };
    let full_of_temporary_tables =
        StallSample { would_restart_make_room: true, ..isolated(Some(StallCause::DiskFull)) };
    let rows = [
        (isolated(None), Some((10, StallDecision::Rejoin))),
        (StallSample { is_writer: true, ..isolated(None) }, Some((60, StallDecision::RestartServer))),
        (with_queue, Some((60, StallDecision::RestartServer))),
        (isolated(Some(StallCause::Unknown)), Some((60, StallDecision::RestartServer))),
        (StallSample { in_maintenance: true, ..isolated(Some(StallCause::Unknown)) }, None),
        (isolated(Some(StallCause::LongStatement(String::new()))), None),
        (isolated(Some(StallCause::DiskFull)), None),
        (StallSample { is_unreachable: true, ..isolated(None) }, None),
        (StallSample { is_unreachable: true, is_needed: true, ..isolated(None) }, Some((0, StallDecision::Rejoin))),
        (full_of_temporary_tables.clone(), Some((10, StallDecision::RestartToFreeDisk))),
        (StallSample { in_maintenance: true, ..full_of_temporary_tables }, None),
        (StallSample { is_needed: true, ..isolated(None) }, Some((0, StallDecision::Rejoin))),
        (
            StallSample { wsrep: throttling(8).map(|w| w.with_self_isolation(true)), ..isolated(None) },
            Some((60, StallDecision::Rejoin)),
        ),
    ];
    check_all_rows(rows, |(sample, expected)| {
        let mut tracker = StallTracker::new(TIMEOUT);
        remove(&mut tracker, 100);
        assert_eq!(first_command(&mut tracker, 100, |_| sample.clone()), expected);
    });
}

// Covers: H8
#[test]
fn backoff_doubles_until_an_hour_passes_without_a_removal() {
    let mut tracker = StallTracker::new(TIMEOUT);
    for (at, backoff) in [(100, 10), (200, 20), (300, 40), (3900, 10)] {
        remove(&mut tracker, at);
        assert_eq!(first_command(&mut tracker, at, |_| isolated(None)), Some((backoff, StallDecision::Rejoin)));
    }
}

/// Returns the sample at second `at` of a member that is outside the primary component for the last 7 s of each `period`.
fn flapping(at: u64, period: u64, views_per_period: u64) -> StallSample {
    let member = match at % period < period - 7 {
        // A member that needs an IST reports an old view first.
        true if views_per_period == 0 => {
            synced(0).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining)
        }
        true => synced(0).with_wsrep(|w| w.cluster_conf_id = Some(3 + at / period * views_per_period)),
        false => non_primary_member(0, 8, 1),
    };
    StallSample { wsrep: member.wsrep, ..StallSample::default() }
}

#[test]
fn member_stays_out_when_it_drops_out_for_the_third_time() {
    let rows = [
        (14, 2, false, TIMEOUT, Some(35), "a flapping link"),
        (14, 0, false, TIMEOUT, Some(35), "a flapping link under load"),
        (200, 2, false, TIMEOUT, None, "rare partitions"),
        (14, 1, false, TIMEOUT, None, "all members lose quorum together"),
        (14, 2, true, TIMEOUT, None, "maintenance mode"),
        (14, 2, false, None, None, "turned off"),
    ];
    check_all_rows(rows, |(period, views, in_maintenance, timeout, expected, case)| {
        let mut tracker = StallTracker::new(timeout);
        let found = first_command(&mut tracker, 0, |at| StallSample { in_maintenance, ..flapping(at, period, views) });
        assert_eq!(found, expected.map(|at| (at, StallDecision::StayOut)), "{case}");
        if let Some(at) = expected {
            assert!(tracker.stall(Duration::from_secs(at)).unwrap().is_removed());
            assert_eq!(first_command(&mut tracker, at, |_| isolated(None)), Some((60, StallDecision::Rejoin)));
            assert_eq!(first_command(&mut tracker, at + 60, |_| flapping(7, 14, 2)), None, "the link is still down");
        }
    });
}

#[test]
fn removed_member_is_needed_if_the_others_cannot_commit() {
    let removed = |n| reachable(stalled(non_primary_member(n, 9, 1), StallCause::Flapping, Removal::Done));
    let kept = stalled(synced(2), StallCause::Unknown, Removal::Refused(RemovalRefused::Quorum));
    let rows = [
        ([reachable(synced(1)), reachable(synced(2))], false),
        ([unreachable_peer(1), unreachable_peer(2)], false),
        ([reachable(synced(1)), removed(2)], false),
        ([reachable(synced(1)), reachable(kept)], true),
        ([reachable(non_primary_member(1, 9, 1)), unreachable_peer(2)], true),
        ([removed(1), removed(2)], true),
    ];
    check_all_rows(rows, |(peers, expected)| assert_eq!(is_vote_needed("mysql/0", &peers), expected));
}

#[test]
fn restarted_agent_brings_a_removed_member_back() {
    assert_eq!(first_command(&mut StallTracker::new(TIMEOUT), 0, |_| isolated(None)), Some((0, StallDecision::Rejoin)));
}

#[test]
fn refusal_is_withdrawn_before_the_member_leaves() {
    let mut tracker = StallTracker::new(TIMEOUT);
    first_command(&mut tracker, 0, |_| blocked_by(StallCause::RowLock));
    let results = [Err(RemovalRefused::PeersUnhealthy), Ok(()), Ok(())];
    assert_eq!(results.map(|result| tracker.on_removal_checked(result, Duration::from_secs(15))), [false, false, true]);
}

#[test]
fn member_is_stalled_only_if_clients_can_come_to_wait_for_it() {
    use WsrepClusterStatus::{NonPrimary, Primary};
    use WsrepLocalState::{Donor, Synced};
    let in_state = |status, state, cause| StallSample {
        wsrep: synced(0).with_wsrep_state(status, state).wsrep,
        ..blocked_by(cause)
    };
    let donor = || in_state(Primary, Donor, StallCause::Unknown);
    let throttling_donor = donor().wsrep.map(|w| WsrepStatus { flow_control_requested: true, ..w });
    let rows = [
        (StallSample { is_writer: true, ..donor() }, true, "the writer is a donor"),
        (in_state(Primary, Donor, StallCause::DiskFull), true, "a donor's disk is full"),
        (StallSample { wsrep: throttling_donor, ..donor() }, true, "a donor has requested flow control"),
        (in_state(NonPrimary, Synced, StallCause::Unknown), false, "it has lost quorum"),
    ];
    check_all_rows(rows, |(sample, expected, case)| {
        assert_eq!(first_command(&mut StallTracker::new(TIMEOUT), 0, |_| sample.clone()).is_some(), expected, "{case}");
    });
}

#[test]
fn stall_is_published_once_it_is_more_than_a_pause() {
    use StallCause::*;
    type SampleAt = fn(u64) -> StallSample;
    let long_until_10: SampleAt = |at| blocked_by(if at <= 10 { LongStatement(String::new()) } else { Unknown });
    let rows: [(SampleAt, _, _); 8] = [
        (|_| blocked_by(RowLock), 4, None),
        (|_| blocked_by(RowLock), 5, Some(("row_lock", 5))),
        (|_| blocked_by(DiskFull), 0, Some(("disk_full", 0))),
        (|_| isolated(Some(Unknown)), 0, Some(("unknown", 0))),
        (long_until_10, 4, None),
        (long_until_10, 5, Some(("long_statement", 5))),
        (long_until_10, 14, Some(("long_statement", 14))),
        (long_until_10, 15, Some(("unknown", 5))),
    ];
    check_all_rows(rows, |(sample, last, expected)| {
        let (mut tracker, time) = (StallTracker::new(TIMEOUT), |at| Duration::from_secs(100 + at));
        for at in 0..=last {
            tracker.on_sample(&sample(at), time(at));
        }
        assert_eq!(tracker.stall(time(last)).map(|stall| (stall.cause.code(), stall.stalled_secs)), expected);
        tracker.on_server_down(time(last));
        assert_eq!(tracker.stall(time(last)), None);
    });
}

#[test]
fn removal_neither_counts_as_a_dropout_nor_makes_earlier_ones_expire() {
    let inside = |view| synced(0).with_wsrep(|w| w.cluster_conf_id = Some(view)).wsrep;
    let (out, removed) = (|| non_primary_member(0, 8, 1).wsrep, || isolated(None).wsrep);
    let dropouts = [(0, inside(3)), (1, out()), (2, inside(5)), (3, out()), (4, inside(7))];
    let rows = [
        (vec![(0, inside(3)), (1, removed()), (2, inside(5)), (3, removed()), (4, inside(7))], false),
        ([&dropouts[..], &[(5, removed()), (600, inside(9))]].concat(), true),
        ([&dropouts[..], &[(600, inside(7))]].concat(), false),
    ];
    check_all_rows(rows, |(samples, stays_out)| {
        let mut counter = DropoutCounter::default();
        for (at, wsrep) in samples {
            counter.on_sample(Presence::of_member(&wsrep.unwrap()), Duration::from_secs(at));
        }
        assert_eq!(counter.on_sample(Presence::of_member(&out().unwrap()), Duration::from_secs(601)), stays_out);
    });
}

#[test]
fn removed_member_is_unreachable_if_no_peer_can_connect() {
    use PortProbe::{NoResponse, Open};
    let probing = |n, probe| reachable(synced(n).with_peer_probes(&[0], probe).with_peer_probes(&[3 - n], Open));
    let rows = [
        ([probing(1, NoResponse), probing(2, NoResponse)], true),
        ([probing(1, NoResponse), probing(2, Open)], false),
        ([unreachable_peer(1), unreachable_peer(2)], false),
    ];
    check_all_rows(rows, |(peers, expected)| assert_eq!(is_unreachable_for_peers("mysql/0", &peers), expected));
}

/// Returns the commands in short form, in which a log event is its name.
fn send(watchdog: &mut StallWatchdog, event: StallEvent, at: u64) -> Vec<String> {
    let describe = |command| match command {
        StallCommand::Log(event) => event.name.to_owned(),
        other => format!("{other:?}"),
    };
    watchdog.handle(event, Duration::from_secs(at)).into_iter().map(describe).collect()
}

#[test]
fn watchdog_publishes_the_stall_and_polls_its_peers_before_it_isolates_the_member() {
    let watchdog = &mut StallWatchdog::new("mysql/0".into(), TIMEOUT);
    let removal = |watchdog: &StallWatchdog| watchdog.stall(Duration::from_secs(15)).map(|stall| stall.removal);
    let peers = || StallEvent::PeersPolled([1, 2].map(|n| reachable(synced(n))).into());
    assert!(send(watchdog, peers(), 0).is_empty());
    assert!(send(watchdog, StallEvent::Sampled(blocked_by(StallCause::RowLock)), 0).is_empty());
    assert_eq!(send(watchdog, StallEvent::Sampled(blocked_by(StallCause::RowLock)), 15), ["PollPeers"]);
    assert_eq!(removal(watchdog), Some(Removal::Pending));
    assert_eq!(send(watchdog, peers(), 15), ["stall.removed", "Isolate"]);
    assert_eq!(removal(watchdog), Some(Removal::Done));
    let failure = StallEvent::IsolationFailed("timed out".into());
    assert_eq!(send(watchdog, failure, 16), ["KillServer", "stall.server_killed"]);
    send(watchdog, StallEvent::ServerDown, 17);
    assert_eq!(removal(watchdog), None);
}

#[test]
fn failed_sample_counts_only_for_an_overdue_handover() {
    let watchdog = &mut StallWatchdog::new("mysql/0".into(), TIMEOUT);
    send(watchdog, StallEvent::Sampled(blocked_by(StallCause::RowLock)), 0);
    assert!(send(watchdog, StallEvent::SamplingFailed(StallSample::default()), 10).is_empty());
    assert!(watchdog.stall(Duration::from_secs(10)).is_some());
    let overdue = StallSample { overdue_handover: Some(Unhealthy), ..StallSample::default() };
    assert_eq!(send(watchdog, StallEvent::SamplingFailed(overdue), 11), ["PollPeers"]);
}

#[test]
fn sessions_of_a_removed_member_end_only_if_they_may_block_it() {
    let unanswered = StallSample { wsrep: None, ..blocked_by(StallCause::Unresponsive) };
    let rows: [(Vec<_>, _, _); 4] = [
        (vec![isolated(Some(StallCause::RowLock))], true, "a lock"),
        (vec![isolated(Some(StallCause::DiskFull))], false, "a full disk"),
        ((0..=35).map(|at| flapping(at, 14, 2)).collect(), false, "a flapping link"),
        (vec![unanswered], false, "the server does not answer"),
    ];
    check_all_rows(rows, |(samples, expected, case)| {
        let watchdog = &mut StallWatchdog::new("mysql/0".into(), TIMEOUT);
        for (at, sample) in (0..).zip(samples) {
            send(watchdog, StallEvent::Sampled(sample), at);
        }
        assert_eq!(send(watchdog, StallEvent::Isolated, 35) == ["ReleaseLocks"], expected, "{case}");
    });
}
