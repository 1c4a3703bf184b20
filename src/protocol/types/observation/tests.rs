//! Tests for the predicates and formatting of observations.

use galera::table_test::check_all_rows;
use galera::uuid::Uuid;

use super::peer_status::{PollResult, total_position_recovery_progress, verify_identity};
use super::*;
use crate::fixtures::*;
use crate::types::crash_stats::CrashStats;
use crate::types::datadir::FileState;

#[test]
fn datadir_is_uninspected_only_without_a_supervisor() {
    let rows = [
        (
            down_member(0, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet).without_supervisor(),
            true,
            "no supervisor to recover the position",
        ),
        (
            down_member(0, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet),
            false,
            "the supervisor will recover the position",
        ),
        (down_member(0, 9).without_supervisor(), false, "the position is known"),
    ];
    check_all_rows(rows, |(observation, expected, case)| {
        assert_eq!(observation.needs_supervisor_to_inspect_datadir(), expected, "{case}")
    });
}

// Otherwise a caller that waits while the counter grows would wait forever.
#[test]
fn stuck_position_recovery_is_not_progress() {
    let with_progress = |mut observation: Observation, progress| {
        if let SupervisorPollResult::Present(supervisor) = &mut observation.supervisor {
            supervisor.position_recovery_progress = progress;
        }
        reachable(observation)
    };
    let total = |failures| {
        total_position_recovery_progress(&[
            with_progress(down_member(0, 9), 5),
            with_progress(down_member(1, 9).with_position_recovery_failures(failures), 20),
            unreachable_peer(2),
        ])
    };
    assert_eq!([total(MAX_FAST_RECOVERY_RETRIES), total(MAX_FAST_RECOVERY_RETRIES + 1)], [25, 5]);
}

#[test]
fn server_is_starting_until_sql_opens_and_live_afterwards() {
    let rows = [
        (down_member(0, 9).with_phase(SupervisorPhase::Starting), false, false, "mariadbd has exited"),
        (running(0, 9), true, false, "SQL is closed"),
        (primary_member(0, 9, &[0]).with_phase(SupervisorPhase::Serving), false, true, "serving"),
        (
            running(0, 9).with_phase(SupervisorPhase::Serving).with(|o| o.sql = SqlProbe::TimedOut),
            false,
            true,
            "hung, and possibly primary",
        ),
    ];
    check_all_rows(rows, |(observation, is_starting, is_live, case)| {
        assert_eq!(
            (observation.is_server_starting(), observation.may_have_been_primary_since_start()),
            (is_starting, is_live),
            "{case}"
        )
    });
}

#[test]
fn crash_loop_needs_three_consecutive_crashes() {
    assert_eq!(
        [2, 3].map(|consecutive| CrashStats { consecutive, ..CrashStats::default() }.is_crash_loop()),
        [false, true]
    );
}

#[test]
fn server_that_rejects_the_login_accepts_connections() {
    assert!(
        [SqlProbe::Open { latency_ms: 1 }, SqlProbe::AccessDenied, SqlProbe::TooManyConnections]
            .iter()
            .all(SqlProbe::accepts_connections)
    );
    assert!(![SqlProbe::TimedOut, down_member(0, 9).sql].iter().any(SqlProbe::accepts_connections));
}

#[test]
fn nil_grastate_uuid_indicates_ddl_in_progress() {
    let in_ddl = down_member(0, 9).with(|o| {
        if let FileState::Present(grastate) = &mut o.disk.grastate {
            grastate.uuid = Uuid::NIL;
        }
    });
    assert_eq!([in_ddl, down_member(0, 9), empty_member(0)].map(|o| o.disk.is_ddl_in_progress()), [true, false, false]);
}

#[test]
fn earliest_certificate_expiry_is_reported_in_whole_days() {
    let (ca, server) = ("ca".to_owned(), "server".to_owned());
    check_all_rows([(0, 10), (1, 9), (864_000, 0), (864_001, -1)], |(now, days_left)| {
        let first = CertificateExpiry::earliest([(&ca, &9_000_000), (&server, &864_000)], now);
        assert_eq!(first, Some(CertificateExpiry { property: server.clone(), days_left }));
    });
}

// Covers: S18
#[test]
fn observation_from_wrong_instance_is_rejected() {
    assert!(matches!(verify_identity(&member(0), down_member(0, 9)), PollResult::Ok(_)));
    let namesake = down_member(0, 9).with(|o| o.member.id = "another".into());
    assert!(matches!(verify_identity(&member(0), namesake), PollResult::WrongInstance(_)));
}

// Covers: K16
#[test]
fn sst_progress_shows_percent_and_time_remaining() {
    const GIB: u64 = 1 << 30;
    let rows = [
        (14 * GIB, Some(40 * GIB), 600, "35 % of 40 GiB, about 19 min more"),
        (13 * GIB, Some(40 * GIB), 5, "30 % of 40 GiB"),
        (41 * GIB, Some(40 * GIB), 600, "95 % of 40 GiB, about 1 min more"),
        (0, Some(40 * GIB), 600, "0 % of 40 GiB"),
        (300 << 20, None, 600, "300 MiB so far"),
        (300 << 20, Some(0), 600, "300 MiB so far"),
        (u64::MAX, Some(u64::MAX), u64::MAX, "95 % of 17179869183 GiB, about 1 min more"),
    ];
    check_all_rows(rows, |(received_bytes, total_bytes, elapsed_secs, expected)| {
        assert_eq!(SstProgress { received_bytes, total_bytes, elapsed_secs }.to_string(), expected);
    });
}

#[test]
fn member_is_draining_only_if_its_candidacy_says_so() {
    check_all_rows([true, false], |is_draining| {
        let mut status = writer_status(0, None);
        status.candidacy.as_mut().unwrap().is_draining = is_draining;
        assert_eq!(primary_of_three(0).with(|o| o.writer = Some(status)).is_draining(), is_draining);
    });
}

#[test]
fn table_of_a_write_that_failed_only_on_the_peers_comes_from_their_log() {
    let logging = |n, line| {
        primary_of_three(n).with(|o| o.monitoring.log_findings = galera::log_markers::log_markers_of_last_run(line))
    };
    let voted_out = logging(0, "[ERROR] WSREP: Vote 0 (success) on x:9 is inconsistent with group. Leaving cluster.")
        .with_wsrep(|w| w.local_state = WsrepLocalState::Inconsistent);
    let peer = logging(1, "[ERROR] Slave SQL: Could not execute Write_rows_v1 event on table x.t; Duplicate entry");
    assert!(voted_out.is_inconsistent());
    assert_eq!(voted_out.inconsistent_table(&[reachable(peer)]).as_deref(), Some("x.t"));
}

#[test]
fn vm_is_silent_only_if_no_port_answers() {
    let with_closed_port = PeerStatus { galera_port: Some(PortProbe::Refused), ..unreachable_peer(1) };
    let rows = [(unreachable_peer(1), true), (with_closed_port, false), (reachable(down_member(1, 9)), false)];
    check_all_rows(rows, |(peer, expected)| assert_eq!(peer.is_vm_silent(), expected));
}
