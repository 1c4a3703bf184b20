//! Golden tests of the `galera-ctl status` screen, which must fit a terminal of 80 columns and 24 rows.

use std::time::{Duration, SystemTime};

use galera::log_markers::log_markers_of_last_run;
use protocol::compatibility::UnknownFormat;
use protocol::fixtures::writer_status;
use protocol::state::MemberStateFields;
use protocol::types::disk_usage::DiskUsage;
use protocol::types::epoch::{Epoch, EpochHistory};
use protocol::types::observation::{StartMode, SupervisedServerStatus, SupervisorPollResult, TransferStall};
use protocol::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};
use protocol::types::writer::{ProxyContact, WriterStatus};

use super::*;
use crate::status_page::overview::{ClusterOverview, MemberRole};
use crate::status_page::status_screen::render_status_screen;

pub(super) fn overview_of(diagnosis: &Diagnosis, peers: &[PeerStatus]) -> ClusterOverview {
    let observed_at = SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000);
    ClusterOverview::new(&StatusPage {
        cluster: &cluster_of_size(3),
        observer: "mysql/0",
        observed_at,
        diagnosis,
        peers,
    })
}

pub(super) fn diagnose_all(peers: &[PeerStatus]) -> Diagnosis {
    diagnose(&cluster_of_size(u32::try_from(peers.len()).unwrap()), peers)
}

/// Asserts that the screen fits with a row for every member, and that piped output omits nothing. Returns the screen.
pub(super) fn assert_fits_80x24(diagnosis: &Diagnosis, peers: &[PeerStatus]) -> String {
    let overview = overview_of(diagnosis, peers);
    let screen = render_status_screen(&overview, Some(24), ColorMode::Plain);
    // The last row is for the prompt.
    assert!(screen.lines().count() < 24 && !screen.lines().any(|line| is_too_wide(&line)), "{screen}");
    for row in &overview.members {
        let is_row = |line: &str| line.starts_with(&format!("{}  ", row.name)) && line.contains(&row.state);
        assert!(screen.lines().any(is_row), "{screen}");
    }
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let piped = words(&render_status_screen(&overview, None, ColorMode::Plain));
    let steps = overview.next_steps.iter().map(|step| &step.text);
    for text in steps.chain(overview.warnings.iter().map(|warning| &warning.message)) {
        assert!(piped.contains(&words(text)), "{text}: {piped}");
    }
    screen
}

pub(super) fn assert_golden_screen((peers, name, description): (Vec<PeerStatus>, &str, &str)) {
    let peers = golden::with_realistic_details(&peers);
    let screen = assert_fits_80x24(&diagnose_all(&peers), &peers);
    // The safe steps are never dropped from these screens, and the destructive command is never on them.
    assert!(!screen.contains("more: galera-ctl diagnose") && !screen.contains("--accept-missing"), "{screen}");
    golden::assert_matches_golden(&format!("status-{name}"), description, &screen);
}

pub(super) fn after_failed_ddl(join_refusal: Option<&str>) -> Observation {
    down_member(2, 9).with(|o| {
        let (reason, upper_bound) = (UnknownPositionReason::Inconsistent, Some(position_at(9)));
        o.position_status = PositionStatus::Unknown { reason, detail: String::new(), upper_bound };
        o.member_state.mark_ddl_failed(protocol::state::FailedDdl { seqno: 9, error: Some(1969) });
        if let protocol::types::observation::SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
            supervisor.join_refusal = join_refusal.map(str::to_owned);
        }
    })
}

/// Adds what a deployed member reports: its AZ, version, disk, backups, and that the writer is `mysql/1`.
pub(super) fn deployed(observation: Observation) -> PeerStatus {
    let index = reachable(observation.clone()).member.index;
    let is_writer = index == 1;
    let observation = observation.with(|o| {
        o.wsrep.iter_mut().for_each(|w| w.server_version = "10.11.19".into());
        o.monitoring.host.backup_status = Some(Box::new(backups::healthy_backup_status()));
        (o.monitoring.host.total_bytes, o.monitoring.host.free_bytes) =
            (Some(100 << 30), o.monitoring.host.free_bytes.or(Some(92 << 30)));
        o.monitoring.client_connections =
            o.wsrep.as_ref().filter(|w| w.is_primary()).map(|_| if is_writer { 12 } else { 0 });
        o.writer = Some(match o.wsrep.as_ref().is_some_and(|w| w.is_primary()) {
            true => writer_status(index, Some(1)),
            false => WriterStatus { term: None, ..writer_status(index, None) },
        });
    });
    let mut peer = reachable(observation);
    peer.member.az = Some(format!("z{}", peer.member.index + 1));
    peer
}

pub(super) fn receiving_sst(index: u32) -> Observation {
    running(index, 9).with_unknown_position(UnknownPositionReason::SstInterrupted).with(|o| {
        o.process.as_mut().unwrap().has_sst_script = true;
        let SupervisorPollResult::Present(supervisor) = &mut o.supervisor else { unreachable!() };
        supervisor.child = Some(SupervisedServerStatus {
            joiner_stall: Some(TransferStall { stalled_secs: 0, timeout_secs: 600, is_sst: Some(true) }),
            sst_progress: Some(SstProgress { received_bytes: 3 << 30, total_bytes: Some(12 << 30), elapsed_secs: 60 }),
            ..SupervisedServerStatus::new(9, StartMode::Join, 60)
        });
    })
}

/// Returns a Synced member that quarantined its data at `time`, in a cluster that was restored at 22:00:00.
fn quarantined_after_restore(index: u32, time: &str) -> Observation {
    let first = epoch_history(&[(1, 0)]).latest().cloned().unwrap();
    let restore = Some(restore_record("20231114T215000Z-mysql-2", &[]));
    let epoch = Epoch { created_at: "2023-11-14T22:00:00.000Z".into(), restore, ..first };
    let fields = MemberStateFields::default().with(|s| {
        s.data.epoch_id = Some(epoch.id);
        s.epoch_history = EpochHistory::default().with_epoch(epoch);
    });
    let directory = format!("/var/vcap/store/mariadb/data.quarantined-2023-11-14T{time}-123Z");
    primary_of_three(index).with_member_state(fields.into()).with(|o| o.monitoring.quarantined_dirs = vec![directory])
}

#[test]
fn screens_of_common_incidents() {
    let with_third = |third| [primary_of_two(0), primary_of_two(1), third].map(deployed).to_vec();
    let inconsistent = primary_of_three(2)
        .with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent)
        .with_unknown_position(UnknownPositionReason::Inconsistent)
        .with(|o| {
            o.monitoring.log_findings = log_markers_of_last_run(
                "7 [ERROR] Slave SQL: Could not execute Update_rows_v1 event on table shop.orders; Can't find record",
            );
        });
    let usage = DiskUsage { data_bytes: 60 << 30, other_bytes: 40 << 30, ..DiskUsage::default() };
    let full = down_member(2, 9)
        .with_unknown_position(UnknownPositionReason::RecoveryFailed)
        .with(|o| (o.monitoring.host.free_bytes, o.monitoring.host.disk_usage) = (Some(0), Some(usage)));
    let lock_wait = WriteStall {
        stalled_secs: 10,
        cause: StallCause::Lock("session 118 (ALTER TABLE) is \"Waiting for table metadata lock\"".into()),
        removal: Removal::Refused(RemovalRefused::Disabled),
    };
    let locked = primary_member(1, 5, &[0, 1, 2]).with(|o| o.write_stall = Some(lock_wait));
    let donor = primary_of_three(0).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let survivor = cut_off_from(non_primary_member(0, 9, 1), &[2]).with_saved_view(saved_view(0, 5, &[0, 2]));
    let killed = down_member(1, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet).without_supervisor();
    let on_release = |n, release: &str| deployed(primary_of_three(n).with(|o| o.member.version = release.into()));
    let unknown_format = UnknownFormat { release: "7.0.0".into(), detail: "unknown field `torn`".into() };
    let not_understood = PeerStatus::from_poll_result(&member(0), PollResult::UnknownFormat(unknown_format));
    let rows = [
        (
            vec![on_release(0, "8.1.0"), on_release(1, "8.0.0"), on_release(2, "8.0.0")],
            "update",
            "one member is updated",
        ),
        (
            vec![not_understood, on_release(1, "8.0.0"), on_release(2, "8.0.0")],
            "skipped-release",
            "a release was skipped",
        ),
        ([0, 1, 2].map(primary_of_three).map(deployed).to_vec(), "writer", "three healthy members behind proxies"),
        (
            vec![deployed(survivor), deployed(killed), unreachable_peer(2)],
            "quorum-lost",
            "one member was killed, then a VM was lost",
        ),
        (
            vec![deployed(down_member(0, 9)), deployed(down_member(1, 9)), unreachable_peer(2)],
            "readme",
            "all crashed, and one VM is gone",
        ),
        (with_third(inconsistent), "inconsistent", "one member lost an inconsistency vote"),
        (with_third(after_failed_ddl(None)), "failed-ddl", "an ALTER TABLE timed out on the former writer"),
        (
            with_third(after_failed_ddl(Some(
                "its data must be quarantined before an SST, but data.quarantined-1 is still there",
            ))),
            "failed-ddl-again",
            "the same, with an earlier quarantine",
        ),
        (with_third(full), "disk-full", "one member cannot start on its full disk"),
        (
            [primary_of_three(0), locked, primary_of_three(2)].map(deployed).to_vec(),
            "lock",
            "a DDL waits behind LOCK TABLES on the writer",
        ),
        ([donor, primary_of_three(1), receiving_sst(2)].map(deployed).to_vec(), "sst", "one member receives an SST"),
        (
            [0, 1, 2].map(|n| deployed(quarantined_after_restore(n, "22-00-30"))).to_vec(),
            "restored",
            "a backup was restored",
        ),
    ];
    check_all_rows(rows, assert_golden_screen);
}

#[test]
fn quarantine_is_attributed_to_a_restore_only_if_it_closely_follows() {
    check_all_rows([("21-59-59", false), ("22-00-30", true), ("23-00-01", false)], |(time, expected)| {
        let peers = all_reachable([0, 1, 2].map(|n| quarantined_after_restore(n, time)));
        let warnings = diagnose_all(&peers).warnings;
        let by_restore = warnings.iter().any(|w| matches!(w, ClusterWarning::DataQuarantinedByRestore { .. }));
        assert_eq!(by_restore, expected, "{warnings:?}");
    });
}

#[test]
fn cluster_without_a_writer_is_down() {
    use MemberRole::{Primary, Standby, Writer};
    let naming = |writer| [0, 1].map(|index| Some(writer_status(index, writer)));
    let unreached = WriterStatus { proxy_contact: ProxyContact::LastinglyLost, ..writer_status(1, Some(1)) };
    let with_writer = [Some(Standby), Some(Writer), None];
    let rows = [
        ([None, None], None, [Some(Primary), Some(Primary), None], false, Verdict::Degraded, "no proxies"),
        (naming(Some(1)), Some("mysql/1"), with_writer, false, Verdict::Degraded, "a writer"),
        (
            [None, Some(unreached)],
            Some("mysql/1"),
            [Some(Primary), Some(Writer), None],
            true,
            Verdict::Degraded,
            "unreached",
        ),
        (
            naming(None),
            None,
            [Some(Standby), Some(Standby), None],
            false,
            Verdict::Down,
            "no member has claimed the role",
        ),
        (naming(Some(2)), None, [Some(Standby), Some(Standby), None], false, Verdict::Down, "the writer has crashed"),
    ];
    check_all_rows(rows, |([first, second], writer, roles, has_note, verdict, case)| {
        let members = [
            primary_of_two(0).with(|o| o.writer = first),
            primary_of_two(1).with(|o| o.writer = second),
            down_member(2, 9),
        ];
        let peers = all_reachable(members);
        let overview = overview_of(&diagnose_all(&peers), &peers);
        assert_eq!(overview.verdict, verdict, "{case}");
        assert_eq!((overview.writer.as_deref(), overview.writer_note.is_some()), (writer, has_note), "{case}");
        assert_eq!(overview.members.iter().map(|row| row.role).collect::<Vec<_>>(), roles, "{case}");
    });
}

#[test]
fn tolerated_failures_leave_a_majority_and_a_copy_of_the_data() {
    let with_arbitrator = |n| {
        primary_of_two(n)
            .with_wsrep(|w| (w.cluster_size, w.incoming_addresses) = (3, format!("{},", w.incoming_addresses)))
    };
    let rows = [
        (all_reachable([0, 1, 2].map(primary_of_three)), Some(1), "three members"),
        (all_reachable([0, 1].map(with_arbitrator)), Some(1), "two members and an arbitrator"),
        (two_primaries_and(unreachable_peer(2)), Some(0), "two of three members"),
        (all_reachable([primary_of_three(0), primary_of_three(1), down_member(2, 9)]), Some(0), "a crash just now"),
        (all_reachable([primary_of_three(0), receiving_sst(1), receiving_sst(2)]), Some(0), "one copy of the data"),
        (vec![reachable(primary_of_three(0)), unreachable_peer(1), unreachable_peer(2)], Some(1), "agents are down"),
        (all_reachable([0, 1, 2].map(|n| down_member(n, 9))), None, "an outage"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(overview_of(&diagnose_all(&peers), &peers).failures_tolerated, expected, "{case}");
    });
}

#[test]
fn color_changes_nothing_but_the_escape_sequences() {
    let peers = vec![deployed(down_member(0, 9)), deployed(down_member(1, 9)), unreachable_peer(2)];
    let overview = overview_of(&diagnose_all(&peers), &peers);
    let colored = render_status_screen(&overview, Some(24), ColorMode::Ansi);
    assert!(colored.contains("\x1b[1;31mDOWN\x1b[0m"), "{colored}");
    let stripped = ["\x1b[0m", "\x1b[1m", "\x1b[1;31m"].iter().fold(colored, |text, code| text.replace(code, ""));
    assert_eq!(stripped, render_status_screen(&overview, Some(24), ColorMode::Plain));
}

#[test]
fn long_address_is_dropped_from_the_table() {
    let mut peers = [0, 1, 2].map(primary_of_three).map(deployed);
    peers[0].member.address = "0a1b2c3d-0000-4000-8000-000000000000.mysql.default.galera.bosh".into();
    let screen = assert_fits_80x24(&diagnose_all(&peers), &peers);
    assert!(!screen.contains("ADDRESS") && screen.contains("CONNECTIONS"), "{screen}");
}

#[test]
fn screens_of_five_members() {
    let five = |o: Observation| reachable(o.with_configured_cluster_size(5));
    let serves = |n| cut_off_from(primary_member(n, 9, &[0, 1]), &[4]);
    let cut = |n| cut_off_from(non_primary_member(n, 9, 1), &[0, 1, 2, 3, 4]);
    let each = |build: &dyn Fn(u32) -> Observation| (0..5).map(build).map(five).collect::<Vec<_>>();
    let with_faults = |first| {
        vec![
            five(first),
            five(serves(1)),
            five(down_member(2, 9).with_state_uuid(5)),
            five(member_waiting_for_primary(3, 9, 1)),
            unreachable_peer(4),
        ]
    };
    let rows = [
        (each(&|n| primary_member(n, 9, &[0, 1, 2, 3, 4])), "healthy", "five healthy members"),
        (with_faults(serves(0)), "degraded", "three of five have a fault each"),
        (with_faults(serves(0).in_maintenance()), "maintenance", "three of five have a fault, in maintenance mode"),
        (each(&|n| down_member(n, 9 + u64::from(n))), "crashed", "five crashed at five positions"),
        (each(&|n| member_waiting_for_primary(n, 9, 5)), "wedged", "five are stuck at startup"),
        (each(&cut), "partitioned", "five are partitioned from each other"),
        (
            each(&|n| primary_member(n, 9, if n < 2 { &[0, 1] } else { &[2, 3, 4] })),
            "split",
            "split brain of two and three members",
        ),
        (
            each(&|n| if n < 3 { down_member(n, 9) } else { down_member(n, 7).with_state_uuid(5) }),
            "divergent",
            "five members with two state UUIDs",
        ),
        (
            vec![
                five(down_member(0, 9)),
                five(down_member(1, 8)),
                unreachable_peer(2),
                unreachable_peer(3),
                refusing_peer(4),
            ],
            "partial",
            "three of five are gone",
        ),
    ];
    check_all_rows(rows, assert_golden_screen);
}
