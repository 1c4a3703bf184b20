//! What an operator reads first in an incident: the verdict, since when, and the first step.

use galera::timestamp::Timestamp;
use protocol::types::disk_usage::DiskUsage;
use protocol::types::last_known_good::LastKnownGood;
use protocol::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};

use super::status_screen::{assert_fits_80x24, deployed, diagnose_all, overview_of, receiving_sst};
use super::*;

fn stalled(index: u32, cause: StallCause, removal: Removal) -> Observation {
    primary_of_three(index).with(|o| o.write_stall = Some(WriteStall { stalled_secs: 40, cause, removal }))
}

/// Returns a member with a full disk of 100 GiB, of which binary logs use `binlog_mib` and other files 20 GiB.
fn full(index: u32, removal: Removal, binlog_mib: u64) -> Observation {
    let usage = DiskUsage { binlog_bytes: binlog_mib << 20, other_bytes: 20 << 30, ..DiskUsage::default() };
    stalled(index, StallCause::DiskFull, removal)
        .with(|o| (o.monitoring.host.needs_reserve, o.monitoring.host.disk_usage) = (true, Some(usage)))
}

fn in_state(index: u32, state: WsrepLocalState) -> Observation {
    primary_of_three(index).with_wsrep_state(WsrepClusterStatus::Primary, state)
}

#[test]
fn verdict_and_exit_code_say_whether_clients_can_write_and_the_first_command_helps() {
    use RemovalRefused::{Maintenance, PeersUnhealthy, Progressing};
    let (ok, refused) = (primary_of_three, Removal::Refused);
    let read_only = |n| ok(n).with_wsrep(|w| w.read_only = true);
    let nearly_full = |n| ok(n).with(|o| o.monitoring.host.free_bytes = Some(1 << 30));
    let altering =
        |n| stalled(n, StallCause::LongStatement("ALTER TABLE is still running".into()), refused(Progressing));
    let down_and_full = |n| {
        let host = full(n, Removal::Pending, 3).monitoring.host;
        down_member(n, 9).with_position_recovery_failures(9).with(|o| o.monitoring.host = host)
    };
    let rows = [
        ([ok(0), ok(1), full(2, Removal::Pending, 3)], ("DEGRADED", 10), vec!["du -ahx", "resize-disks"]),
        (
            [ok(0), ok(1), full(2, refused(Maintenance), 30_000)],
            ("DOWN", 12),
            vec!["monit stop mariadb", "du -ahx", "resize-disks"],
        ),
        (
            [nearly_full(0), ok(1), full(2, refused(Maintenance), 30_000)],
            ("DOWN", 12),
            vec!["du -ahx", "PURGE", "resize-disks"],
        ),
        (
            [0, 1, 2].map(|n| full(n, refused(PeersUnhealthy), 30_000)),
            ("DOWN", 12),
            vec!["du -ahx", "PURGE", "resize-disks"],
        ),
        ([0, 1, 2].map(down_and_full), ("DOWN", 12), vec!["du -ahx", "resize-disks"]),
        ([0, 1, 2].map(read_only), ("DOWN", 12), vec!["read_only = OFF"]),
        ([ok(0), ok(1), read_only(2)], ("DEGRADED", 10), vec!["read_only = OFF"]),
        (
            [read_only(0), stalled(1, StallCause::GlobalReadLock, refused(Maintenance)), ok(2)],
            ("DOWN", 12),
            vec!["SHOW PROCESSLIST", "read_only = OFF"],
        ),
        ([0, 1, 2].map(altering), ("DOWN", 11), vec![]),
        (
            [ok(0), ok(1), ok(2).with(|o| o.missing_tables = vec!["a/b".into()])],
            ("DEGRADED", 10),
            vec!["repair --from mysql/0"],
        ),
    ];
    check_all_rows(rows, |(members, verdict, expected)| {
        let peers = members.map(deployed);
        let diagnosis = diagnose_all(&peers);
        let (overview, page) = (overview_of(&diagnosis, &peers), assert_fits_terminal(&diagnosis, &peers));
        assert_eq!((overview.verdict.to_string().as_str(), diagnosis.class.exit_code()), verdict, "{page}");
        assert!(page.starts_with(&format!("db: {}", verdict.0)), "{page}");
        let has_quorum = diagnosis.code != BootstrapUnsafe;
        assert_eq!(assert_fits_80x24(&diagnosis, &peers).contains("CONNECTIONS"), has_quorum, "{page}");
        let commands: Vec<&String> = overview.next_steps.iter().flat_map(|step| &step.command).collect();
        assert_eq!(commands.len(), expected.len(), "{page}");
        assert!(commands.iter().zip(expected).all(|(command, part)| command.contains(part)), "{page}");
    });
}

// Covers: S14
#[test]
fn flow_control_is_an_outage_only_if_nothing_commits() {
    let poll = |seqno| {
        all_reachable([0, 1, 2].map(|n| {
            primary_member(n, seqno, &[0, 1, 2]).with_wsrep(|w| {
                (w.flow_control_active, w.flow_control_requested, w.flow_control_paused_ns) = (true, n == 2, Some(0));
            })
        }))
    };
    let first = diagnose_all(&poll(9));
    let after = |seqno| diagnose_again(&cluster_of_size(3), (&first, &poll(9)), &poll(seqno), 5).class.verdict();
    assert_eq!([first.class.verdict(), after(10), after(9)], [Verdict::Degraded, Verdict::Degraded, Verdict::Down]);
}

#[test]
fn incident_starts_at_the_last_good_poll_of_any_agent() {
    let at = |time| Timestamp::parse(&format!("2023-11-14T{time}"));
    let saw = |member: Observation, healthy, writable| {
        member.with(|o| {
            o.monitoring.last_known_good = LastKnownGood { healthy_at: at(healthy), writable_at: at(writable) }
        })
    };
    let outdated = || saw(down_member(2, 9), "08:00", "08:00");
    let altering = stalled(1, StallCause::LongStatement("ALTER TABLE is still running".into()), Removal::Pending)
        .with(|o| o.monitoring.observed_at = "2023-11-14T12:00:10Z".into());
    // A writer with a full disk still commits at first.
    let on_reserve = full(1, Removal::Refused(RemovalRefused::PeersUnhealthy), 3)
        .with(|o| o.monitoring.observed_at = "2023-11-14T12:00:10Z".into());
    let rows = [
        ([saw(primary_of_two(0), "10:00", "12:00"), primary_of_two(1), outdated()], Some("10:00:00 UTC")),
        ([saw(down_member(0, 9), "10:00", "12:00"), down_member(1, 9), outdated()], Some("12:00:00 UTC")),
        ([saw(primary_of_three(0), "12:00", "12:00"), altering, primary_of_three(2)], Some("11:59:30 UTC")),
        ([saw(primary_of_three(0), "12:00", "12:00"), on_reserve, primary_of_three(2)], Some("12:00:00 UTC")),
        ([0, 1, 2].map(|n| down_member(n, 9)), None),
    ];
    check_all_rows(rows, |(members, since)| {
        let peers = members.map(deployed);
        assert_eq!(overview_of(&diagnose_all(&peers), &peers).since.as_deref(), since);
    });
}

#[test]
fn join_looks_like_a_normal_event() {
    use WsrepLocalState::{Donor, Joined, Joining};
    let undecided = running(2, 9).with(|o| o.process.as_mut().unwrap().has_sst_script = true);
    let paused = primary_of_three(1).with_wsrep(|w| w.flow_control_active = true);
    let rows = [
        ([in_state(0, Joining), in_state(1, Donor), in_state(2, Joining)], "1 of 3 members serving, 2 joining."),
        ([primary_of_three(0), primary_of_three(1), undecided], "2 of 3 members serving, 1 joining."),
        ([primary_of_three(0), paused, in_state(2, Joined)], "Writes are throttled until mysql/2 has caught up."),
    ];
    check_all_rows(rows, |(members, summary)| {
        let peers = members.map(deployed);
        let diagnosis = diagnose_all(&peers);
        let (overview, screen) = (overview_of(&diagnosis, &peers), assert_fits_80x24(&diagnosis, &peers));
        assert_eq!((overview.verdict, overview.summary.as_str()), (Verdict::Degraded, summary));
        assert_eq!(overview.members[2].severity(), Verdict::Degraded);
        assert!(screen.contains("needs no operator") && !screen.to_lowercase().contains("sst"), "{screen}");
    });
}

#[test]
fn joiner_is_not_mistaken_for_a_stopped_member_in_the_cluster_size() {
    let receiving_ist = primary_of_two(1).with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Joining);
    check_all_rows([receiving_sst(1), receiving_ist], |joiner| {
        let peers = [reachable(primary_of_two(0)), reachable(joiner), refusing_peer(2)];
        assert_eq!(diagnose_all(&peers).members[2].finding, MemberFinding::AgentUnreachableJobsStopped);
    });
}

#[test]
fn minority_needs_an_operator_even_while_its_supervisor_is_busy() {
    let peers = [reachable(member_waiting_for_primary(0, 9, 1)), unreachable_peer(1), unreachable_peer(2)];
    assert_eq!(diagnose_all(&peers).class, HealthClass::DownNeedsOperator);
}

#[test]
fn automatic_recovery_waits_only_for_members_that_can_come_back() {
    let before_scale_in =
        |n| down_member(n, 9).with(|o| o.member_state.peers.known_members = known_members(&[0, 1, 2, 3]));
    let rows = [
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            "is waiting for mysql/2",
        ),
        (all_reachable([0, 1, 2].map(before_scale_in)), "is blocked: mysql/3"),
    ];
    check_all_rows(rows, |(peers, expected)| {
        let summary = overview_of(&diagnose_all(&peers), &peers).automatic_recovery.unwrap();
        assert!(summary.contains(expected), "{summary}");
    });
}
