//! The members' own codes.

use galera::log_markers::scan_last_run;
use protocol::types::datadir::FileState;
use protocol::types::observation::{StartMode, SupervisedServer, SupervisorPoll, TransferStall, WriteStall};
use protocol::types::position_status::{PositionSource, PositionStatus};
use protocol::types::process::CrashStats;

use super::*;
use crate::diagnosis::codes::MemberCode::*;

/// A log with this line at its end, of a server that began as usual.
fn with_log_line(line: &'static str) -> impl Fn(Observation) -> Observation {
    move |o| o.with(|o| o.log_findings = scan_last_run(&format!("[Note] Starting MariaDB 1 as process 9\n{line}\n")))
}

/// Whom nobody answers for, and what these members say of it.
fn unreachable_with_peer_probes(answers: [PortProbe; 2]) -> Vec<PeerStatus> {
    let [a, b] = answers;
    vec![
        reachable(primary_of_two(0).with_peer_probes(&[2], a)),
        reachable(primary_of_two(1).with_peer_probes(&[2], b)),
        unreachable_peer(2),
    ]
}

/// Writes that hang behind an ALTER.
fn write_stall(behind: Option<&str>) -> WriteStall {
    WriteStall {
        stalled_secs: 31,
        blocked_statement: "session 118 (ALTER TABLE) is \"Waiting for table metadata lock\"".into(),
        running_statement: behind.map(str::to_owned),
        lock_holders: vec!["115 of app, Query for 40 s".into()],
        ..WriteStall::default()
    }
}

fn uuid(n: u128) -> Uuid {
    Uuid::from_u128(n << 96 | 1)
}

#[test]
// S1, S5, S7, S8, S13, S18
// Covers: S1, S5, S7, S8, S13, S18
fn member_codes_when_unreachable() {
    use protocol::types::observation::PortProbe::NoResponse;
    use protocol::types::observation::PortProbe::Open;
    let listed = |n| primary_member(n, 9, &[0, 2]);
    let port_open = PeerStatus { galera_port: Some(Open), ..unreachable_peer(2) };
    let rows = [
        (
            unreachable_with_peer_probes([NoResponse, NoResponse]),
            MemberLost,
            "s7 s13: everybody who can be asked agrees",
        ),
        (
            unreachable_with_peer_probes([NoResponse, Open]),
            ObserverPartitioned,
            "s5: lost to us, and relayed by a peer",
        ),
        (
            vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), unreachable_peer(2)],
            AgentUnreachable,
            "s8: the peers are happy with it",
        ),
        (
            vec![
                reachable(primary_of_two(0).with_peer_probes(&[2], NoResponse)),
                reachable(primary_of_three(1).with(|o| (o.wsrep, o.sql) = (None, SqlProbe::TimedOut))),
                unreachable_peer(2),
            ],
            MemberLost,
            "s9: it is the hung one that the view counts, not this one",
        ),
        (
            vec![
                reachable(primary_of_three(0).with_peer_probes(&[2], NoResponse)),
                reachable(primary_of_three(1).with_peer_probes(&[2], NoResponse)),
                unreachable_peer(2),
            ],
            AgentUnreachable,
            "s9: nobody gets a new connection to it, and the old ones hold",
        ),
        (
            vec![reachable(listed(0)), reachable(down_member(1, 9)), unreachable_peer(2)],
            AgentUnreachable,
            "s8: its address is in the view",
        ),
        (two_primaries_and(port_open), AgentUnreachable, "s1: no agent, and mariadbd listens"),
        (two_primaries_and(refusing_peer(2)), AgentUnreachable, "g11: its VM answers, and nothing of ours runs"),
        (two_primaries_and(unauthorized_agent(2)), AgentUnreachable, "s18: wrong password"),
        (two_primaries_and(wrong_instance(2)), IdentityMismatch, "s18: stale DNS"),
        (
            vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)],
            AgentUnreachable,
            "s11: nobody can be asked about it",
        ),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member_golden(&diagnosis, &peers, description);
        assert_eq!(diagnosis.members[2].code, expected, "{description}: {diagnosis}");
    });
    let evidence =
        &diagnose(&cluster_of_size(3), &unreachable_with_peer_probes([NoResponse, Open])).members[2].evidence;
    let named = |n: u32| vec![format!("mysql/{n}")];
    for expected_evidence in [MemberEvidence::ReachableFrom(named(1)), MemberEvidence::UnreachableFrom(named(0))] {
        assert!(evidence.contains(&expected_evidence), "{evidence:?}");
    }
}

// Covers: K5, K14, S2, S9, S19, Q1
#[test]
fn member_codes_when_running() {
    let closed = |sql: SqlProbe| primary_of_three(2).with(|o| (o.wsrep, o.sql) = (None, sql));
    let with = |change: fn(&mut WsrepStatus)| primary_of_three(2).with_wsrep(change);
    let state = |cluster, local| primary_of_three(2).with_wsrep_state(cluster, local);
    let receiving = || running(2, 9).with(|o| o.process.as_mut().unwrap().has_sst_script = true);
    let stalled_for = |stalled_secs| {
        let joiner_stall = Some(TransferStall { stalled_secs, timeout_secs: 120, is_sst: Some(true) });
        let child = SupervisedServer { joiner_stall, ..SupervisedServer::new(9, StartMode::Join, 90) };
        receiving().with(|o| {
            if let SupervisorPoll::Present(s) = &mut o.supervisor {
                s.child = Some(child.clone());
            }
        })
    };
    let with_progress = || {
        let sst_progress =
            Some(SstProgress { received_bytes: 14 << 30, total_bytes: Some(40 << 30), elapsed_secs: 600 });
        stalled_for(1).with(|o| {
            if let SupervisorPoll::Present(s) = &mut o.supervisor {
                s.child = s.child.take().map(|child| SupervisedServer { sst_progress, ..child });
            }
        })
    };
    let alone = || primary_of_three(2).with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Initialized);
    let donor = state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let donor_stalled_for = |stalled_secs| {
        let donor_stall = Some(TransferStall { stalled_secs, timeout_secs: 120, is_sst: None });
        let child = SupervisedServer { donor_stall, ..SupervisedServer::new(9, StartMode::Join, 90) };
        donor.clone().with(|o| {
            if let SupervisorPoll::Present(s) = &mut o.supervisor {
                s.child = Some(child.clone());
            }
        })
    };
    let stalled = |behind: Option<&str>| primary_of_three(2).with(|o| o.write_stall = Some(write_stall(behind)));
    let full =
        primary_of_three(2).with(|o| o.host.datadir_write_error = Some("a small write fails: no space left".into()));
    let rows = [
        (primary_of_three(2), MemberOk, "well"),
        (closed(SqlProbe::TooManyConnections), TooManyConnections, "s9: 1040 is not death"),
        (
            primary_of_three(2).with(|o| o.sql = SqlProbe::TooManyConnections),
            TooManyConnections,
            "i3: asked by who was there before",
        ),
        (closed(SqlProbe::TimedOut), SqlHung, "s9: hung is not death"),
        (closed(SqlProbe::AccessDenied), AccessDenied, "1045"),
        (closed(SqlProbe::Failed { reason: "x".into() }), SqlFailing, "another error"),
        (closed(SqlProbe::Open { latency_ms: 1 }), WsrepDisabled, "no Galera at all"),
        (with(|w| w.wsrep_on = false), WsrepDisabled, "wsrep_on = OFF"),
        (with(|w| w.ready = false), SqlFailing, "wsrep_ready is OFF"),
        (with(|w| w.read_only = true), ReadOnly, "s2: it answers, and takes no writes"),
        (with(|w| w.reject_queries = true), RejectingQueries, "s2: it turns clients away"),
        (with(|w| w.flow_control_requested = true), CausingFlowControl, "s14: it asks all to wait"),
        (
            with(|w| (w.flow_control_active, w.local_recv_queue) = (true, 7)),
            CausingFlowControl,
            "nobody admits, and its queue is the longest",
        ),
        (with(|w| w.local_recv_queue = 7), MemberOk, "a queue alone holds up nobody"),
        (donor.clone(), Donor, "it gives its state"),
        (donor_stalled_for(59), Donor, "t8: it sends nothing at the moment"),
        (donor_stalled_for(60), DonorStuck, "t8: it has sent nothing for half of the time that it is given"),
        (
            state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Joining),
            Joining,
            "t7: IST; Galera calls it non-Primary",
        ),
        (donor.with_wsrep(|w| w.desync = true), ManuallyDesynced, "desynced by hand, and forgotten"),
        (state(WsrepClusterStatus::Primary, WsrepLocalState::Joining), Joining, "it joins"),
        (state(WsrepClusterStatus::Primary, WsrepLocalState::Joined), Joining, "it catches up"),
        (state(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent), Inconsistent, "voted out"),
        (alone(), Disconnected, "in no group"),
        (
            with_log_line("[Warning] WSREP: this node has been evicted out of the cluster, gcomm")(alone()),
            Evicted,
            "its log says so",
        ),
        (
            with_log_line("[ERROR] WSREP: handshake failed, my group: 'a', peer group: 'b'")(alone()),
            ClusterNameMismatch,
            "another group",
        ),
        (
            with_log_line("[ERROR] WSREP: SSL handshake error: certificate has expired")(alone()),
            TlsFailure,
            "an old certificate",
        ),
        (non_primary_member(2, 9, 1), MinorityPartitioned, "q1: cut off, and the others go on"),
        (full, DiskFull, "s19: its disk takes nothing"),
        (
            primary_of_three(2).with(|o| o.host.tmpdir_write_error = Some("/tmp: a small write fails".into())),
            DiskFull,
            "t13: nothing to sort in",
        ),
        (
            primary_of_three(2).with(|o| o.host.logdir_write_error = Some("/log: a small write fails".into())),
            DiskFull,
            "t5: no room for logs",
        ),
        (stalled(None), WritesStalled, "t6: a DDL waits for a lock, and all writes for it"),
        (stalled(Some("session 9 (ALTER TABLE)")), WritesStalled, "t6: a long DDL"),
        (
            primary_of_three(2).with(|o| o.missing_tables = vec!["ledger/entries".into()]),
            TableMissing,
            "t14: its file is gone",
        ),
        (primary_of_three(2).with(|o| o.host.free_bytes = Some(4096)), DiskFull, "s19: its disk is full"),
        (receiving(), SstReceiving, "a transfer of which the kind is not told yet"),
        (with_progress(), SstReceiving, "c5: how far it has come, and how long it takes"),
        (stalled_for(59), SstReceiving, "s10: nothing comes at the moment"),
        (stalled_for(60), SstStuck, "s10: nothing has come for half of the time that it is given"),
        (
            with_log_line(
                "[ERROR] WSREP: State transfer to 0.0 (x) failed: -255. Will never receive state. Need to abort.",
            )(receiving()),
            SstStuck,
            "its donor failed",
        ),
        (
            with_log_line("[ERROR] WSREP: Receiving IST failed, node restart required")(running(2, 9)),
            SstStuck,
            "its IST failed",
        ),
        (running(2, 9), Joining, "on its way up"),
        (running(2, 9).with(|o| o.process.as_mut().unwrap().is_offline_run = true), Starting, "finding its position"),
        (member_waiting_for_primary(2, 9, 1), StuckAtStartup, "k5: 4567 and no 3306"),
        (
            member_waiting_for_primary(2, 9, 1).with(|o| o.process_uptime_secs = Some(20)),
            Joining,
            "k5: the same, and young",
        ),
        (
            member_waiting_for_primary(2, 9, 1)
                .with(|o| o.process_uptime_secs = None)
                .with_phase(SupervisorPhase::Serving),
            StuckAtStartup,
            "its age is not known: its log decides",
        ),
        (
            member_waiting_for_primary(2, 9, 3)
                .with(|o| o.log_findings = scan_last_run("New COMPONENT: primary = yes")),
            Joining,
            "InnoDB recovers in a primary component",
        ),
        (member_waiting_for_primary(2, 9, 1).with(|o| o.listening_ports.sql = true), Joining, "k5: 3306 is open"),
        (primary_of_three(2).with_phase(SupervisorPhase::Stopping), Leaving, "it is being stopped"),
    ];
    check_all_rows(rows, |(third, expected, description)| {
        let peers = two_primaries_and(reachable(third));
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member_golden(&diagnosis, &peers, description);
        assert_eq!(diagnosis.members[2].code, expected, "{description}: {diagnosis}");
        assert_eq!(diagnosis.members[2].evidence.is_empty(), expected == MemberOk, "s5: {description}");
    });
}

// Covers: T6
#[test]
fn stall_names_blocking_session_and_one_stalled_member_is_only_degraded() {
    let stalled = |n| primary_of_three(n).with(|o| o.write_stall = Some(write_stall(None)));
    let one_stalled =
        diagnose(&cluster_of_size(3), &all_reachable([primary_of_three(0), primary_of_three(1), stalled(2)]));
    assert_eq!(one_stalled.code, Degraded, "{one_stalled}");
    for fragment in ["for 31 s: session 118 (ALTER TABLE)", "may hold the lock: 115 of app", "KILL"] {
        assert!(one_stalled.to_string().replace("\n   ", "").contains(fragment), "{fragment}: {one_stalled}");
    }
    let all_stalled = diagnose(&cluster_of_size(3), &all_reachable([stalled(0), stalled(1), stalled(2)]));
    assert_eq!(
        (all_stalled.code, all_stalled.confidence),
        (PrimaryWritesStalled, DiagnosisConfidence::Certain),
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
        diagnosis.advice.first_steps_text().contains("mysql/2: ")
            && diagnosis.advice.first_steps_text().contains("monit start mariadb"),
        "{diagnosis}"
    );
    assert!(!diagnosis.to_string().contains("rejoin"), "{diagnosis}");
}

// Covers: Q9, Q10, H13
#[test]
fn member_codes_when_down_with_a_primary_component() {
    let known =
        |n, seqno| down_member(n, seqno).with(|o| o.member_state.last_durable_position = Some(position_at(seqno)));
    let crash_looping = known(2, 9).with(|o| {
        o.crashes = CrashStats { consecutive: 3, last_exit: Some("signal 6".into()), ..CrashStats::default() }
    });
    let cached = |n| primary_of_two(n).with_wsrep(|w| w.local_cached_downto = Some(7));
    let not_recovered = down_member(2, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet);
    let inconsistent = with_log_line("[ERROR] WSREP: Member 2(x) is inconsistent with group. Leaving cluster.");
    let reversed =
        with_log_line("[ERROR] WSREP: Reversing history: 12 -> 9, this member has applied 3 more events than the");
    let rows = [
        (down_member(2, 9), MemberDown, "q9: it rejoins by itself"),
        (down_member(2, 12), Joining, "a2: three transactions more than the cluster has applied so far"),
        (
            down_member(2, 12).with(|o| o.member_state.mark_diverged(Some(position_at(9)))),
            AheadOfCluster,
            "q10: three transactions more than the cluster has, and it was asked",
        ),
        (
            reversed(down_member(2, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
            AheadOfCluster,
            "q10: Galera zeroed grastate.dat on its way out",
        ),
        (down_member(2, 9).with_state_uuid(5), StateUuidMismatch, "another history"),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::NoPosition),
            UnknownPosition,
            "a crash in a DDL",
        ),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::SstInterrupted),
            MemberDown,
            "its transfer is taken up again",
        ),
        (not_recovered.clone(), MemberDown, "nobody has looked yet"),
        (
            down_member(2, 9).without_supervisor().with(|o| o.member_state.read_error = Some("torn".into())),
            MemberDown,
            "stopped in order; its memory is torn",
        ),
        (empty_member(2), NoData, "a new disk"),
        (down_member(2, 9).fenced(), Fenced, "an order holds it"),
        (crash_looping, MemberCrashLoop, "three starts in an hour"),
        (down_member(2, 3), StaleMember, "h13: older than any IST"),
        (down_member(2, 6), MemberDown, "just within reach of IST"),
        (
            inconsistent(down_member(2, 9).with_unknown_position(UnknownPositionReason::Inconsistent)),
            Inconsistent,
            "voted out before it ended",
        ),
        (inconsistent(not_recovered.clone()), MemberDown, "its log says so, and nobody has looked yet"),
        (
            not_recovered.clone().without_supervisor().with(|o| o.member_state.read_error = Some("torn".into())),
            MemberDown,
            "galera-start looks first, and rejoin is refused until then",
        ),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::Inconsistent),
            Inconsistent,
            "the same, and its log is gone",
        ),
        (
            with_log_line("[Warning] WSREP: this node has been evicted out of the cluster")(down_member(2, 9)),
            Evicted,
            "evicted before it ended",
        ),
        (
            down_member(2, 9).with_saved_view(FileState::Corrupt("gvwstate.dat is empty".into())),
            GvwstateUnreadable,
            "an empty view",
        ),
    ];
    check_all_rows(rows, |(third, expected, description)| {
        let peers = vec![reachable(cached(0)), reachable(cached(1)), reachable(third)];
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member_golden(&diagnosis, &peers, description);
        assert_eq!(diagnosis.members[2].code, expected, "{description}: {diagnosis}");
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
        (down_member(2, 9), MemberDown, "as far as the others"),
        (behind, StaleMember, "h13: behind the others"),
        (
            down_member(2, 9).with_saved_view(saved_view(2, 4, &[0, 1, 2])),
            StaleMember,
            "k17: as far, and with an older view",
        ),
        (down_member(2, 9).with(|o| o.position_status = gone), UnknownPosition, "its data is gone"),
        (
            down_member(2, 9).with_unknown_position(UnknownPositionReason::StateUuidConflict),
            UnknownPosition,
            "its witnesses disagree",
        ),
        (non_primary_member(2, 9, 1), NonPrimary, "it lives without quorum"),
        (running(2, 9), Starting, "on its way up"),
    ];
    check_all_rows(rows, |(third, expected, description)| {
        let saved = |n| reachable(down_member(n, 9).with_saved_view(saved_view(n, 5, &[0, 1])));
        let peers = [saved(0), saved(1), reachable(third)];
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member_golden(&diagnosis, &peers, description);
        assert_eq!(diagnosis.members[2].code, expected, "{description}: {diagnosis}");
    });
}

#[test]
// Q14
// Covers: Q14
fn evs_delayed_and_evict_lists_give_flapping_and_evicted() {
    let with_wsrep = |n, change: fn(&mut WsrepStatus)| primary_of_three(n).with_wsrep(change);
    let late = |w: &mut WsrepStatus| w.evs_delayed = format!("{}:tcp://10.0.0.2:4567:6,", uuid(3));
    let once = |w: &mut WsrepStatus| w.evs_delayed = format!("{}:tcp://10.0.0.2:4567:1", uuid(3));
    let evicted = |w: &mut WsrepStatus| w.evs_evict_list = format!("{},{}", uuid(9), uuid(3));
    let third = || primary_of_three(2).with_wsrep(|w| w.gcomm_uuid = Some(uuid(3)));
    let rows = [
        (with_wsrep(0, late), third(), Flapping, "late six times"),
        (with_wsrep(0, once), third(), MemberOk, "late once"),
        (
            with_wsrep(0, evicted),
            third().with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Initialized),
            Evicted,
            "its UUID is listed",
        ),
        (
            with_wsrep(0, evicted),
            non_primary_member(2, 9, 1),
            MinorityPartitioned,
            "it is cut off: an evicted one is in no component",
        ),
    ];
    check_all_rows(rows, |(first, third, expected, description)| {
        let peers = [reachable(first), reachable(primary_of_three(1)), reachable(third)];
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_third_member_golden(&diagnosis, &peers, description);
        assert_eq!(diagnosis.members[2].code, expected, "{description}: {diagnosis}");
    });
}
