//! Table tests of the member diagnosis codes.

use galera::log_markers::log_markers_of_last_run;
use protocol::state::StateIntegrity;
use protocol::types::crash_stats::CrashStats;
use protocol::types::datadir::FileState;
use protocol::types::observation::{StartMode, SupervisedServerStatus, SupervisorPollResult, TransferStall};
use protocol::types::position_status::{PositionSource, PositionStatus};
use protocol::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};

use super::status_screen::after_failed_ddl;
use super::*;
use crate::diagnosis::advice::needs_operator;
use crate::diagnosis::codes::MemberCode::*;
use crate::diagnosis::member_finding::describe_ddl_error;

/// Returns a modifier that gives an observation an error log with a normal startup followed by `line`.
fn with_log_line(line: &'static str) -> impl Fn(Observation) -> Observation {
    move |o| {
        o.with(|o| {
            o.monitoring.log_findings =
                log_markers_of_last_run(&format!("[Note] Starting MariaDB 1 as process 9\n{line}\n"))
        })
    }
}

/// Returns two primary members and an unreachable third, with the given results of the two members' probes of it.
fn unreachable_with_peer_probes(answers: [PortProbe; 2]) -> Vec<PeerStatus> {
    let [a, b] = answers;
    vec![
        reachable(primary_of_two(0).with_peer_probes(&[2], a)),
        reachable(primary_of_two(1).with_peer_probes(&[2], b)),
        unreachable_peer(2),
    ]
}

/// Returns a write stall in which an `ALTER TABLE` waits for a metadata lock.
fn write_stall(behind: Option<&str>) -> WriteStall {
    let (cause, refusal) = match behind {
        Some(statement) => (StallCause::LongStatement(statement.into()), RemovalRefused::Progressing),
        None => (
            StallCause::Lock("session 118 (ALTER TABLE) is \"Waiting for table metadata lock\"".into()),
            RemovalRefused::NotBlocking,
        ),
    };
    WriteStall { stalled_secs: 31, cause, removal: Removal::Refused(refusal) }
}

fn uuid(n: u128) -> Uuid {
    Uuid::from_u128(n << 96 | 1)
}

// Covers: S1, S5, S7, S8, S13, S18
#[test]
fn member_codes_when_unreachable() {
    use protocol::types::observation::PortProbe::NoResponse;
    use protocol::types::observation::PortProbe::Open;
    let listed = |n| primary_member(n, 9, &[0, 2]);
    let port_open = PeerStatus { galera_port: Some(Open), ..unreachable_peer(2) };
    let rows = [
        (
            unreachable_with_peer_probes([NoResponse, NoResponse]),
            "MemberLost",
            "unreachable from this VM and from all peers (S7, S13)",
        ),
        (
            unreachable_with_peer_probes([NoResponse, Open]),
            "ObserverPartitioned",
            "unreachable from this VM, but reachable from a peer (S5)",
        ),
        (
            vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), unreachable_peer(2)],
            "AgentUnreachable",
            "still in the primary component (S8)",
        ),
        (
            vec![
                reachable(primary_of_two(0).with_peer_probes(&[2], NoResponse)),
                reachable(primary_of_three(1).with(|o| (o.wsrep, o.sql) = (None, SqlProbe::TimedOut))),
                unreachable_peer(2),
            ],
            "MemberLost",
            "the cluster size counts the hung member, not the unreachable one (S9)",
        ),
        (
            vec![
                reachable(primary_of_three(0).with_peer_probes(&[2], NoResponse)),
                reachable(primary_of_three(1).with_peer_probes(&[2], NoResponse)),
                unreachable_peer(2),
            ],
            "AgentUnreachable",
            "new connections fail, but established ones still work (S9)",
        ),
        (
            vec![reachable(listed(0)), reachable(down_member(1, 9)), unreachable_peer(2)],
            "AgentUnreachable",
            "its address is in the view (S8)",
        ),
        (two_primaries_and(port_open), "AgentUnreachable", "the agent is down, but mariadbd listens (S1)"),
        (two_primaries_and(refusing_peer(2)), "AgentUnreachable", "the VM is up, but its jobs are stopped (G11)"),
        (two_primaries_and(unauthorized_agent(2)), "AgentUnreachable", "wrong password (S18)"),
        (two_primaries_and(wrong_instance(2)), "IdentityMismatch", "stale DNS (S18)"),
        (
            vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)],
            "AgentUnreachable",
            "no peer is reachable either (S11)",
        ),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member(&diagnosis, &peers, expected, description);
    });
    let evidence =
        &diagnose(&cluster_of_size(3), &unreachable_with_peer_probes([NoResponse, Open])).members[2].evidence;
    let named = |n: u32| vec![format!("mysql/{n}")];
    for expected_evidence in [MemberEvidence::ReachableFrom(named(1)), MemberEvidence::UnreachableFrom(named(0))] {
        assert!(evidence.contains(&expected_evidence), "{evidence:?}");
    }
}

// Covers: K5, K14, S2, S5, S9, S19, Q1
#[test]
fn member_codes_when_running() {
    let closed = |sql: SqlProbe| primary_of_three(2).with(|o| (o.wsrep, o.sql) = (None, sql));
    let with = |change: fn(&mut WsrepStatus)| primary_of_three(2).with_wsrep(change);
    let state = |cluster, local| primary_of_three(2).with_wsrep_state(cluster, local);
    let receiving = || running(2, 9).with(|o| o.process.as_mut().unwrap().has_sst_script = true);
    let stalled_for = |stalled_secs| {
        let joiner_stall = Some(TransferStall { stalled_secs, timeout_secs: 120, is_sst: Some(true) });
        let child = SupervisedServerStatus { joiner_stall, ..SupervisedServerStatus::new(9, StartMode::Join, 90) };
        receiving().with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.child = Some(child.clone());
            }
        })
    };
    let with_progress = || {
        let sst_progress =
            Some(SstProgress { received_bytes: 14 << 30, total_bytes: Some(40 << 30), elapsed_secs: 600 });
        stalled_for(1).with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.child = s.child.take().map(|child| SupervisedServerStatus { sst_progress, ..child });
            }
        })
    };
    let alone = || primary_of_three(2).with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Initialized);
    let donor = state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let donor_stalled_for = |stalled_secs| {
        let donor_stall = Some(TransferStall { stalled_secs, timeout_secs: 120, is_sst: None });
        let child = SupervisedServerStatus { donor_stall, ..SupervisedServerStatus::new(9, StartMode::Join, 90) };
        donor.clone().with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.child = Some(child.clone());
            }
        })
    };
    let stalled = |behind: Option<&str>| primary_of_three(2).with(|o| o.write_stall = Some(write_stall(behind)));
    let full = primary_of_three(2)
        .with(|o| o.monitoring.host.datadir_write_error = Some("a small write fails: no space left".into()));
    let rows = [
        (primary_of_three(2), "MemberOk", "healthy member"),
        (closed(SqlProbe::TooManyConnections), "TooManyConnections", "too many connections, but still running (S9)"),
        (
            primary_of_three(2).with(|o| o.sql = SqlProbe::TooManyConnections),
            "TooManyConnections",
            "too many connections, status read over an existing connection (I3)",
        ),
        (closed(SqlProbe::TimedOut), "SqlHung", "hung, but still running (S9)"),
        (closed(SqlProbe::AccessDenied), "AccessDenied", "access denied (error 1045)"),
        (closed(SqlProbe::Failed { reason: "x".into() }), "SqlFailing", "other SQL error"),
        (closed(SqlProbe::Open { latency_ms: 1 }), "WsrepDisabled", "Galera is not loaded"),
        (with(|w| w.wsrep_on = false), "WsrepDisabled", "wsrep_on = OFF"),
        (with(|w| w.ready = false), "SqlFailing", "wsrep_ready is OFF"),
        (with(|w| w.read_only = true), "ReadOnly", "read_only is ON (S2)"),
        (with(|w| w.reject_queries = true), "RejectingQueries", "wsrep_reject_queries is set (S2)"),
        (with(|w| w.flow_control_requested = true), "CausingFlowControl", "requests flow control (S14)"),
        (
            with(|w| (w.flow_control_active, w.local_recv_queue) = (true, 7)),
            "CausingFlowControl",
            "no member requests flow control, and its queue is the longest",
        ),
        (with(|w| w.local_recv_queue = 7), "MemberOk", "a receive queue without flow control is harmless"),
        (donor.clone(), "Donor", "donor"),
        (donor_stalled_for(59), "Donor", "donor stalled for less than half of the timeout (T8)"),
        (donor_stalled_for(60), "DonorStuck", "donor stalled for half of the timeout (T8)"),
        (
            donor.clone().with_wsrep(|w| (w.ready, w.desync_count) = (false, 1)),
            "DonorStuck",
            "donor without a transfer",
        ),
        (
            state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Joining),
            "Joining",
            "receiving an IST, which Galera reports as non-Primary (T7)",
        ),
        (donor.with_wsrep(|w| w.desync = true), "ManuallyDesynced", "desynced manually"),
        (state(WsrepClusterStatus::Primary, WsrepLocalState::Joining), "Joining", "Joining state"),
        (state(WsrepClusterStatus::Primary, WsrepLocalState::Joined), "Joining", "Joined state, catching up"),
        (
            state(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent),
            "Inconsistent",
            "lost an inconsistency vote",
        ),
        (alone(), "Disconnected", "disconnected from the cluster"),
        (
            with_log_line("[Warning] WSREP: this node has been evicted out of the cluster, gcomm")(alone()),
            "Evicted",
            "the error log reports an eviction",
        ),
        (
            with_log_line("[Note] WSREP: handshake failed, my group: 'a~1', peer group: 'a'")(alone()),
            "Disconnected",
            "a node has missed a bootstrap",
        ),
        (
            with_log_line("[ERROR] WSREP: handshake failed, my group: 'a', peer group: 'b'")(alone()),
            "ClusterNameMismatch",
            "different cluster name",
        ),
        (
            with_log_line("[ERROR] WSREP: SSL handshake error: certificate has expired")(alone()),
            "TlsFailure",
            "expired certificate",
        ),
        (non_primary_member(2, 9, 1), "MinorityPartitioned", "partitioned from the primary component (Q1)"),
        (full, "DiskFull", "the data directory is not writable (S19)"),
        (
            primary_of_three(2)
                .with(|o| o.monitoring.host.tmpdir_write_error = Some("/tmp: a small write fails".into())),
            "DiskFull",
            "the temporary directory is not writable (T13)",
        ),
        (
            primary_of_three(2)
                .with(|o| o.monitoring.host.logdir_write_error = Some("/log: a small write fails".into())),
            "DiskFull",
            "the log directory is not writable (T5)",
        ),
        (stalled(None), "WritesStalled", "a DDL waits for a lock and blocks all writes (T6)"),
        (stalled(Some("session 9 (ALTER TABLE)")), "WritesStalled", "a long-running DDL blocks all writes (T6)"),
        (
            primary_of_three(2).with(|o| o.missing_tables = vec!["ledger/entries".into()]),
            "TableMissing",
            "a table's data file is missing (T14)",
        ),
        (
            primary_of_three(2).with(|o| o.monitoring.host.free_bytes = Some(4096)),
            "DiskFull",
            "the persistent disk is full (S19)",
        ),
        (receiving(), "SstReceiving", "state transfer of a kind that is not known yet"),
        (with_progress(), "SstReceiving", "SST with progress and estimated time (C5)"),
        (stalled_for(59), "SstReceiving", "SST stalled for less than half of the timeout (S10)"),
        (stalled_for(60), "SstStuck", "SST stalled for half of the timeout (S10)"),
        (
            with_log_line(
                "[ERROR] WSREP: State transfer to 0.0 (x) failed: -255. Will never receive state. Need to abort.",
            )(receiving()),
            "SstStuck",
            "the donor failed",
        ),
        (
            with_log_line("[ERROR] WSREP: Receiving IST failed, node restart required")(running(2, 9)),
            "SstStuck",
            "the IST failed",
        ),
        (running(2, 9), "Joining", "starting to join"),
        (
            running(2, 9).with(|o| o.process.as_mut().unwrap().is_offline_run = true),
            "Starting",
            "recovering its position",
        ),
        (member_waiting_for_primary(2, 9, 1), "StuckAtStartup", "port 4567 is open, 3306 is not (K5)"),
        (
            member_waiting_for_primary(2, 9, 1).with(|o| o.process_uptime_secs = Some(20)),
            "Joining",
            "port 4567 is open, 3306 is not, but started recently (K5)",
        ),
        (
            member_waiting_for_primary(2, 9, 1)
                .with(|o| o.process_uptime_secs = None)
                .with_phase(SupervisorPhase::Serving),
            "StuckAtStartup",
            "uptime unknown, so the error log decides",
        ),
        (
            member_waiting_for_primary(2, 9, 3)
                .with(|o| o.monitoring.log_findings = log_markers_of_last_run("New COMPONENT: primary = yes")),
            "Joining",
            "InnoDB recovery in a primary component",
        ),
        (
            member_waiting_for_primary(2, 9, 1).with(|o| o.monitoring.listening_ports.sql = true),
            "Joining",
            "port 3306 is open (K5)",
        ),
        (primary_of_three(2).with_phase(SupervisorPhase::Stopping), "Leaving", "being stopped"),
    ];
    check_all_rows(rows, |(third, expected, description)| {
        let peers = two_primaries_and(reachable(third));
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member(&diagnosis, &peers, expected, description);
        assert_eq!(diagnosis.members[2].evidence.is_empty(), expected == "MemberOk", "{description} (S5)");
    });
}

// Covers: T6
#[test]
fn stall_names_blocking_session_and_one_stalled_member_is_only_degraded() {
    let stalled = |n| primary_of_three(n).with(|o| o.write_stall = Some(write_stall(None)));
    let one_stalled =
        diagnose(&cluster_of_size(3), &all_reachable([primary_of_three(0), primary_of_three(1), stalled(2)]));
    assert_eq!(one_stalled.code, Degraded, "{one_stalled}");
    for fragment in ["for 31 s: session 118 (ALTER TABLE)", "not waiting for it", "KILL"] {
        assert!(one_stalled.to_string().replace("\n   ", "").contains(fragment), "{fragment}: {one_stalled}");
    }
    let all_stalled = diagnose(&cluster_of_size(3), &all_reachable([stalled(0), stalled(1), stalled(2)]));
    assert_eq!(
        (all_stalled.code, all_stalled.confidence),
        (ClusterCode::WritesStalled, DiagnosisConfidence::Certain),
        "{all_stalled}"
    );
}

// Covers: Q11
#[test]
fn member_without_recovered_position_is_advised_to_start_not_rejoin() {
    let peers = two_primaries_and(reachable(
        down_member(2, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet).without_supervisor(),
    ));
    let diagnosis = diagnose(&cluster_of_size(3), &peers);
    assert_eq!((diagnosis.code, diagnosis.members[2].code), (Degraded, MemberDown));
    assert!(
        diagnosis.advice.first_steps_text().contains("The supervisor is not running on mysql/2")
            && diagnosis.advice.first_steps_text().contains("monit start mariadb"),
        "{diagnosis}"
    );
    assert!(!diagnosis.to_string().contains("rejoin"), "{diagnosis}");
}

// Covers: Q9, Q10, H13
#[test]
fn member_codes_when_down_with_a_primary_component() {
    let known =
        |n, seqno| down_member(n, seqno).with(|o| o.member_state.data.durable_position = Some(position_at(seqno)));
    let crash_looping = known(2, 9).with(|o| {
        o.monitoring.crashes =
            CrashStats { consecutive: 3, last_exit: Some("signal 6".into()), ..CrashStats::default() }
    });
    let cached = |n| primary_of_two(n).with_wsrep(|w| w.local_cached_downto = Some(7));
    let not_recovered = down_member(2, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet);
    let inconsistent = with_log_line("[ERROR] WSREP: Member 2(x) is inconsistent with group. Leaving cluster.");
    let reversed =
        with_log_line("[ERROR] WSREP: Reversing history: 12 -> 9, this member has applied 3 more events than the");
    let rows = [
        (down_member(2, 9), "MemberDown", "rejoins automatically (Q9)"),
        (down_member(2, 12), "Joining", "three transactions ahead of what the cluster has applied so far (A2)"),
        (
            down_member(2, 12).with(|o| o.member_state.mark_diverged(Some(position_at(9)))),
            "AheadOfCluster",
            "confirmed to have three transactions that the cluster lacks (Q10)",
        ),
        (
            reversed(down_member(2, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
            "AheadOfCluster",
            "Galera zeroed grastate.dat when it aborted (Q10)",
        ),
        (down_member(2, 9).with_state_uuid(5), "StateUuidMismatch", "different state UUID"),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::NoPosition),
            "UnknownPosition",
            "crashed during a DDL",
        ),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::SstInterrupted),
            "MemberDown",
            "an interrupted SST is retried",
        ),
        (not_recovered.clone(), "MemberDown", "position not recovered yet"),
        (
            down_member(2, 9)
                .without_supervisor()
                .with(|o| o.member_state.integrity = StateIntegrity::Unreadable("torn".into())),
            "MemberDown",
            "stopped gracefully, with a corrupt member state file",
        ),
        (empty_member(2), "NoData", "new disk"),
        (down_member(2, 9).fenced(), "Fenced", "fenced"),
        (crash_looping, "MemberCrashLoop", "three consecutive crashes"),
        (down_member(2, 3), "StaleMember", "too far behind for IST (H13)"),
        (down_member(2, 6), "MemberDown", "just within reach of IST"),
        (
            inconsistent(down_member(2, 9).with_unknown_position(UnknownPositionReason::Inconsistent)),
            "Inconsistent",
            "lost an inconsistency vote before it exited",
        ),
        (
            inconsistent(not_recovered.clone()),
            "MemberDown",
            "the log reports an inconsistency, but the data was not inspected yet",
        ),
        (
            not_recovered
                .clone()
                .without_supervisor()
                .with(|o| o.member_state.integrity = StateIntegrity::Unreadable("torn".into())),
            "MemberDown",
            "rejoin is refused until galera-start has inspected the data",
        ),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::Inconsistent),
            "Inconsistent",
            "inconsistent, and the error log is gone",
        ),
        (
            with_log_line("[Warning] WSREP: this node has been evicted out of the cluster")(down_member(2, 9)),
            "Evicted",
            "evicted before it exited",
        ),
        (
            down_member(2, 9).with_saved_view(FileState::Corrupt("gvwstate.dat is empty".into())),
            "GvwstateUnreadable",
            "empty gvwstate.dat",
        ),
    ];
    check_all_rows(rows, |(third, expected, description)| {
        let peers = vec![reachable(cached(0)), reachable(cached(1)), reachable(third)];
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member(&diagnosis, &peers, expected, description);
    });
}

// Covers: K17, Q10, H13
#[test]
fn member_codes_when_down_without_a_primary_component() {
    let gone = PositionStatus::unknown(UnknownPositionReason::DatadirEmptied, "emptied");
    let behind = down_member(2, 9).with(|o| {
        o.position_status = PositionStatus::Known { position: position_at(3), source: PositionSource::WsrepRecover }
    });
    let rows = [
        (down_member(2, 9), "MemberDown", "same position as the others"),
        (behind, "StaleMember", "behind the others (H13)"),
        (
            down_member(2, 9).with_saved_view(saved_view(2, 4, &[0, 1, 2])),
            "StaleMember",
            "same position, but an older saved view (K17)",
        ),
        (down_member(2, 9).with(|o| o.position_status = gone), "UnknownPosition", "the data directory was emptied"),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::StateUuidConflict),
            "UnknownPosition",
            "its position sources disagree on the state UUID",
        ),
        (non_primary_member(2, 9, 1), "NonPrimary", "running without quorum"),
        (running(2, 9), "Starting", "starting without a primary component"),
    ];
    check_all_rows(rows, |(third, expected, description)| {
        let saved = |n| reachable(down_member(n, 9).with_saved_view(saved_view(n, 5, &[0, 1])));
        let peers = [saved(0), saved(1), reachable(third)];
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member(&diagnosis, &peers, expected, description);
    });
}

// Covers: Q14
#[test]
fn evs_delayed_and_evict_lists_give_flapping_and_evicted() {
    let with_wsrep = |n, change: fn(&mut WsrepStatus)| primary_of_three(n).with_wsrep(change);
    let late = |w: &mut WsrepStatus| w.evs_delayed = format!("{}:tcp://10.0.0.2:4567:6,", uuid(3));
    let once = |w: &mut WsrepStatus| w.evs_delayed = format!("{}:tcp://10.0.0.2:4567:1", uuid(3));
    let evicted = |w: &mut WsrepStatus| w.evs_evict_list = format!("{},{}", uuid(9), uuid(3));
    let third = || primary_of_three(2).with_wsrep(|w| w.gcomm_uuid = Some(uuid(3)));
    let rows = [
        (with_wsrep(0, late), third(), "Flapping", "delayed six times"),
        (with_wsrep(0, once), third(), "MemberOk", "delayed once"),
        (
            with_wsrep(0, evicted),
            third().with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Initialized),
            "Evicted",
            "its UUID is in the evict list",
        ),
        (
            with_wsrep(0, evicted),
            non_primary_member(2, 9, 1),
            "MinorityPartitioned",
            "partitioned, not evicted: an evicted member is in no component",
        ),
    ];
    check_all_rows(rows, |(first, third, expected, description)| {
        let peers = [reachable(first), reachable(primary_of_three(1)), reachable(third)];
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member(&diagnosis, &peers, expected, description);
    });
}

#[test]
fn evidence_is_not_listed_again_if_the_message_contains_it() {
    let beside = |third| two_primaries_and(reachable(third));
    let port_open = PeerStatus { galera_port: Some(PortProbe::Open), ..refusing_peer(2) };
    let rows = [
        (unreachable_with_peer_probes([PortProbe::NoResponse; 2]), vec!["Unreachable", "GaleraPortProbe"], "lost"),
        (two_primaries_and(refusing_peer(2)), vec![], "its jobs are stopped"),
        (two_primaries_and(port_open), vec!["Unreachable"], "only its agent is stopped"),
        (beside(after_failed_ddl(None)), vec!["Position", "SupervisorDetail"], "a DDL failed"),
        (beside(after_failed_ddl(Some("no room"))), vec!["Position"], "the message says what the supervisor waits for"),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        let listed: Vec<String> = diagnosis.members[2].additional_evidence().map(|it| format!("{it:?}")).collect();
        let variants: Vec<&str> = listed.iter().filter_map(|it| it.split('(').next()).collect();
        assert_eq!(variants, expected, "{description}");
    });
}

#[test]
fn removed_member_reports_why_it_left() {
    let rows = [
        (StallCause::DiskFull, "left the cluster because of its disk, which is writable again"),
        (StallCause::Flapping, "stays out of the cluster for a while, because its network link keeps failing"),
        (StallCause::Unresponsive, "left the cluster because it blocked writes: mariadbd does not answer"),
    ];
    check_all_rows(rows, |(cause, expected)| {
        let finding = MemberFinding::WritesStalled(WriteStall { stalled_secs: 31, cause, removal: Removal::Done });
        assert!(finding.to_string().starts_with(expected), "{finding}");
    });
}

#[test]
fn ddl_error_is_explained_if_it_can_occur_on_some_members_only() {
    let rows = [
        (1317, "error 1317: the statement was interrupted"),
        (1114, "error 1114: a disk is full"),
        (1064, "error 1064"),
    ];
    check_all_rows(rows, |(error, expected)| assert_eq!(describe_ddl_error(error), expected));
}

#[test]
fn member_that_was_removed_like_all_reachable_ones_needs_no_operator() {
    assert!(!needs_operator(&MemberFinding::InconsistentLikeAllReachable { error: None }));
}

#[test]
fn member_whose_sessions_cannot_write_is_misconfigured_and_as_the_writer_an_outage() {
    use protocol::rules::session_defaults::BrokenDefault;
    use protocol::types::writer::{WriterPhase, WriterStatus};
    let member = |index: u32, writer: u32| {
        let status = WriterStatus {
            member: format!("mysql/{index}"),
            phase: if index == writer { WriterPhase::Open } else { WriterPhase::Closed },
            holder: Some(format!("mysql/{writer}")),
            ..WriterStatus::default()
        };
        let broken = (index == 2).then(|| BrokenDefault { variable: "tx_read_only".into(), value: "1".into() });
        primary_of_three(index)
            .with(|o| (o.writer, o.monitoring.broken_defaults) = (Some(status), Vec::from_iter(broken)))
    };
    check_all_rows([(0, ClusterCode::Degraded, 10), (2, ClusterCode::NoWriter, 12)], |(writer, code, exit_code)| {
        let peers = all_reachable([0, 1, 2].map(|index| member(index, writer)));
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_eq!((diagnosis.code, diagnosis.class.exit_code()), (code, exit_code));
        assert_eq!(diagnosis.members[2].code, MemberCode::Misconfigured);
        assert!(diagnosis.advice.first_steps_text().contains("'SET GLOBAL tx_read_only = DEFAULT'"), "{diagnosis}");
        assert_fits_terminal(&diagnosis, &peers);
    });
}
