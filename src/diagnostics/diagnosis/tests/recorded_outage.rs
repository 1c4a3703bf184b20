//! Diagnoses a real two-day outage from its error log and `netstat` output, using the agent's parsers. Only one
//! member's output was kept, so its two peers are assumed to be identical.

use galera::log_markers::{LogMarkerKind, log_markers_of_last_run};
use protocol::fixtures::*;
use protocol::rules::position::determine_position_status;
use protocol::types::observation::{ListeningPorts, Observation, SupervisorPollResult};
use protocol::types::server_process::ServerProcess;

use super::diagnosed_code;
use crate::diagnosis::advice::OperatorStep;
use crate::diagnosis::codes::{ClusterCode, DiagnosisConfidence, MemberCode};
use crate::diagnosis::diagnose;

const LOG: &str = include_str!("../fixtures/recorded_outage_error_log.txt");
const NETSTAT: &str = include_str!("../fixtures/recorded_outage_netstat.txt");
const COMMAND_LINE: &str = "/var/vcap/packages/mariadb/bin/mysqld --pid-file=/var/vcap/sys/run/mysql/mysql.pid \
    --socket=/var/vcap/sys/run/mysql/mysqld.sock --port=3306 \
    --wsrep_start_position=746e46f3-8f76-11e7-9c1c-a220eabab4ba:20626756";

/// Parses the listening ports from the recorded `netstat -tulpn` output.
fn listening_ports() -> ListeningPorts {
    let listeners = NETSTAT.lines().filter(|l| l.contains(" LISTEN "));
    let ports: Vec<u16> =
        listeners.filter_map(|line| line.split_whitespace().nth(3)?.rsplit_once(':')?.1.parse().ok()).collect();
    let open = |port| ports.contains(&port);
    ListeningPorts { sql: open(3306), galera: open(4567), ist: open(4568), sst: open(4444) }
}

/// Returns a member as it was two days into the outage, with no PID file and no supervisor.
fn stuck_member(n: u32) -> Observation {
    let position = COMMAND_LINE.split_once("--wsrep_start_position=").unwrap().1.parse().unwrap();
    let process = ServerProcess { start_position: Some(position), ..running(n, 0).process.unwrap() };
    down_member(n, 0).with(|o| {
        o.supervisor = SupervisorPollResult::Absent { reason: "there is none".into() };
        o.position_status = determine_position_status(Some(&process), None, &o.disk, &o.member_state, None, None);
        o.process = Some(process);
        o.process_uptime_secs = Some(2 * 24 * 3600);
        o.monitoring.listening_ports = listening_ports();
        o.monitoring.log_findings = log_markers_of_last_run(LOG);
    })
}

// Covers: K1, K3, K5, K6, K7, K8, K16
#[test]
fn recorded_outage_is_diagnosed_as_all_stuck_at_startup() {
    assert_eq!(
        listening_ports(),
        ListeningPorts { galera: true, ..ListeningPorts::default() },
        "4567 listens, 3306 does not"
    );
    let diagnosis = diagnose(&cluster_of_size(3), &[0, 1, 2].map(|n| reachable(stuck_member(n))));
    assert_eq!((diagnosis.code, diagnosis.confidence), (ClusterCode::NoQuorum, DiagnosisConfidence::Certain));
    assert!(diagnosis.members.iter().all(|m| m.code == MemberCode::StuckAtStartup), "{diagnosis}");
    for fragment in
        ["Automatic: nothing", "galera-start is not running on mysql/0, mysql/1, mysql/2", "monit start mariadb"]
    {
        assert!(diagnosis.advice.to_string().contains(fragment), "{fragment}: {}", diagnosis.advice);
    }
    let evidence: Vec<String> = diagnosis.evidence.iter().map(ToString::to_string).collect();
    let evidence = evidence.join("\n");
    for fragment in [
        "no nodes coming from prim view",
        "inconsistent to restored view",
        "Received NON-PRIMARY",
        "view# -1: non-Primary, number of nodes: 3",
        "is at position 746e46f3-8f76-11e7-9c1c-a220eabab4ba:20626756 (start argument)",
    ] {
        assert!(evidence.contains(fragment), "{fragment}: {evidence}");
    }
}

// Covers: K13
#[test]
fn recorded_log_shows_server_restart() {
    let started = log_markers_of_last_run(LOG).into_iter().find(|e| e.kind == LogMarkerKind::ServerStarted).unwrap();
    assert!(
        started.last_line.starts_with("2017-10-21 21:57:32") && started.last_line.contains("process 1890"),
        "{started:?}"
    );
}

// Covers: K1, S15
#[test]
fn single_reachable_member_gives_uncertain_diagnosis() {
    let alone = [reachable(stuck_member(0)), unreachable_peer(1), unreachable_peer(2)];
    let diagnosis = diagnose(&cluster_of_size(3), &alone);
    assert_eq!((diagnosis.code, diagnosis.confidence), (ClusterCode::MembersUnreachable, DiagnosisConfidence::Unknown));
    assert!(
        diagnosis
            .to_string()
            .replace("\n  ", " ")
            .contains("mysql/0 is connected to all unreachable members, and none has quorum"),
        "{diagnosis}"
    );
    assert_eq!(diagnosis.members[0].code, MemberCode::StuckAtStartup);
    let at_first = stuck_member(0).with(|o| {
        o.monitoring.log_findings = log_markers_of_last_run(LOG.split_inclusive("memb_num = 1\n").next().unwrap())
    });
    assert_eq!(
        diagnosed_code(&cluster_of_size(3), &[reachable(at_first), unreachable_peer(1), unreachable_peer(2)]),
        ClusterCode::MembersUnreachable
    );
}

// Covers: K1, K12
#[test]
fn stale_saved_view_is_reported_as_blocking_pc_recovery() {
    let saved_views = [saved_view(0, 7, &[0, 1]), saved_view(1, 7, &[0, 1]), saved_view(2, 6, &[0, 1, 2])];
    let members: Vec<_> =
        (0..).zip(saved_views).map(|(n, saved_view)| reachable(stuck_member(n).with_saved_view(saved_view))).collect();
    let diagnosis = diagnose(&cluster_of_size(3), &members);
    let kill = OperatorStep::StopStaleMembers(vec!["mysql/2".into()]);
    assert!(diagnosis.advice.steps.contains(&kill), "{}", diagnosis.advice);
    let apart =
        members[..2].iter().cloned().chain([reachable(stuck_member(2).with_saved_view(saved_view(2, 6, &[0, 2])))]);
    let of_three = [saved_view(0, 7, &[0, 1, 2]), saved_view(1, 7, &[0, 1, 2]), saved_view(2, 6, &[0, 1, 2])];
    let three: Vec<_> =
        (0..).zip(of_three).map(|(n, saved_view)| reachable(stuck_member(n).with_saved_view(saved_view))).collect();
    assert!(diagnose(&cluster_of_size(3), &apart.collect::<Vec<_>>()).advice.steps.contains(&kill));
    assert!(
        !diagnose(&cluster_of_size(3), &three).advice.steps.contains(&kill),
        "the others would keep waiting for the stale member"
    );
    assert!(diagnosis.members[2].message().contains("older than another member's"), "{diagnosis}");
}
