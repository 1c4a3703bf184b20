//! Table tests of the cluster diagnosis codes, and helpers shared by the diagnosis tests.

mod advice_steps;
mod backups;
mod confidence;
mod differences;
mod findings;
mod golden;
mod incidents;
mod maintenance;
mod members;
mod recorded_outage;
mod replay;
mod risks;
mod status_screen;
mod warning_thresholds;
mod warnings;

use galera::table_test::check_all_rows;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use protocol::fixtures::*;
use protocol::state::MemberState;
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::observation::{Observation, PollResult, PortProbe, SqlProbe, SstProgress, SupervisorPhase};
use protocol::types::position_status::{PositionStatus, UnknownPositionDetail, UnknownPositionReason};

use super::advice::OperatorStep;
use super::codes::ClusterCode::*;
use super::*;
use crate::status_page::{ColorMode, StatusPage};

pub(super) fn diagnosed_code(cluster: &ClusterTopology, peers: &[PeerStatus]) -> ClusterCode {
    diagnose(cluster, peers).code
}

fn primary_of_three(n: u32) -> Observation {
    primary_member(n, 9, &[0, 1, 2])
}

fn primary_of_two(n: u32) -> Observation {
    primary_member(n, 9, &[0, 1])
}

fn all_reachable<const N: usize>(observations: [Observation; N]) -> Vec<PeerStatus> {
    observations.map(reachable).into()
}

/// Returns two members in a primary component of two, followed by `third`.
fn two_primaries_and(third: PeerStatus) -> Vec<PeerStatus> {
    vec![reachable(primary_of_two(0)), reachable(primary_of_two(1)), third]
}

fn cut_off_from(o: Observation, unreachable_peers: &[u32]) -> Observation {
    o.with_peer_probes(unreachable_peers, PortProbe::NoResponse)
}

fn in_second_epoch(n: u32) -> Observation {
    down_member(n, 9).with_member_state(state_with_epochs(&[(1, 0), (2, 5)]))
}

/// Returns a member that Galera has removed for being ahead of the primary component.
fn rolled_back(n: u32) -> Observation {
    let log =
        "[ERROR] WSREP: Reversing history: 9 -> 4, this member has applied 5 more events than the primary component.";
    down_member(n, 9).with(|o| {
        let detail = UnknownPositionDetail::Inconsistent(None).to_string();
        let (reason, upper_bound) = (UnknownPositionReason::Inconsistent, Some(position_at(9)));
        o.position_status = PositionStatus::Unknown { reason, detail, upper_bound };
        o.monitoring.log_findings = galera::log_markers::log_markers_of_last_run(log);
    })
}

fn wrong_instance(n: u32) -> PeerStatus {
    PeerStatus {
        poll_result: PollResult::WrongInstance("asked instance a, and instance b answered".into()),
        ..unreachable_peer(n)
    }
}

fn unauthorized_agent(n: u32) -> PeerStatus {
    PeerStatus {
        poll_result: PollResult::InvalidResponse("it refuses our user name or password (401)".into()),
        ..unreachable_peer(n)
    }
}

/// Returns true if a line exceeds 80 columns. Commands are exempt, because they must be copied in one piece.
pub(super) fn is_too_wide(line: &&str) -> bool {
    let text = line.trim().trim_start_matches('`');
    line.chars().count() > 80 && !["galera-ctl ", "/var/vcap/", "du "].iter().any(|command| text.starts_with(command))
}

/// Asserts that the diagnosis and its status page fit 80 columns, and that the status screen fits 80x24. Returns the page.
pub(super) fn assert_fits_terminal(diagnosis: &Diagnosis, peers: &[PeerStatus]) -> String {
    let observed_at = std::time::SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(1_700_000_000);
    let page = StatusPage { cluster: &cluster_of_size(3), observer: "mysql/0", observed_at, diagnosis, peers };
    let page = page.render(ColorMode::Plain);
    for text in [&diagnosis.to_string(), &page] {
        let wide: Vec<&str> = text.lines().filter(is_too_wide).collect();
        assert!(wide.is_empty(), "{wide:#?}");
    }
    status_screen::assert_fits_80x24(diagnosis, peers);
    page
}

/// Returns true if `expected` is the code or, where a code has several causes, the start of the finding's variant name.
fn is_named(code: impl ToString, finding: impl std::fmt::Debug, expected: &str) -> bool {
    code.to_string() == expected || format!("{finding:?}").trim_start_matches("JoinRefused(").starts_with(expected)
}

/// Asserts the finding about `mysql/2`, and that its section matches the golden file and fits 80 columns.
fn assert_third_member(diagnosis: &Diagnosis, peers: &[PeerStatus], expected: &str, description: &str) {
    let third = &diagnosis.members[2];
    assert!(is_named(third.code, &third.finding, expected), "{description}: {diagnosis}");
    assert_fits_terminal(diagnosis, peers);
    let (page, code) = (golden::render_page(peers), diagnosis.members[2].code);
    let unhealthy = page.split("\n\n").find(|part| part.starts_with("Member details")).unwrap_or_default();
    let own = unhealthy.split("\n  mysql/").find(|member| member.contains(&format!("2: {code}")));
    golden::assert_matches_golden(
        &format!("member-{expected}"),
        description,
        &own.map(|own| format!("mysql/{own}")).unwrap_or_default(),
    );
}

fn assert_cluster_codes(cases: Vec<(Vec<PeerStatus>, &str, &str)>) {
    check_all_rows(cases, |(peers, expected, description)| {
        let diagnosis = diagnose(&cluster_of_size(u32::try_from(peers.len()).unwrap()), &peers);
        assert!(is_named(diagnosis.code, &diagnosis.finding, expected), "{description}:\n{diagnosis}");
        assert_fits_terminal(&diagnosis, &peers);
        golden::assert_matches_golden(
            &golden::cluster_page_name(expected, &diagnosis.finding),
            description,
            &golden::render_page(&peers),
        );
        assert!(!diagnosis.advice.steps.is_empty() && diagnosis.members.len() == peers.len(), "{description}");
    });
}

// Covers: S1, S2, S3, S5, S8, S9, S14
#[test]
fn cluster_codes_with_a_primary_component() {
    let slow = |w: &mut WsrepStatus| w.flow_control_active = true;
    let closed = |n, sql| primary_of_three(n).with(|o| (o.wsrep, o.sql) = (None, sql));
    let donor = |n| primary_of_three(n).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let fresh = running(0, 9).with(|o| o.process.as_mut().unwrap().has_new_cluster_flag = true);
    let long_running = primary_of_three(0).with(|o| o.process.as_mut().unwrap().has_new_cluster_flag = true);
    let wsrep_off = |n| {
        primary_of_three(n).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Initialized).with_wsrep(
            |w| {
                (w.wsrep_on, w.incoming_addresses, w.gcomm_uuid) = (false, String::new(), None);
            },
        )
    };
    let as_donor = |o: Observation| o.with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let bootstrapped = |then: fn(Observation) -> Observation| {
        then(primary_member(0, 9, &[0, 1])).with(|o| o.process.as_mut().unwrap().has_new_cluster_flag = true)
    };
    let nil = |n| primary_of_three(n).with_wsrep(|w| w.cluster_state_uuid = None);
    assert_cluster_codes(vec![
        (
            all_reachable([primary_of_three(0), primary_of_three(1), primary_of_three(2)]),
            "Healthy",
            "three healthy members",
        ),
        (all_reachable([primary_member(0, 9, &[0])]), "Healthy", "a cluster of one"),
        (
            all_reachable([long_running, primary_of_three(1), primary_of_three(2)]),
            "Healthy",
            "bootstrapped earlier, --wsrep-new-cluster still on the command line",
        ),
        (two_primaries_and(reachable(down_member(2, 9))), "Degraded", "one down, quorum intact: no recovery (S3)"),
        (two_primaries_and(unreachable_peer(2)), "Degraded", "one member is unreachable"),
        (
            two_primaries_and(reachable(non_primary_member(2, 9, 1))),
            "Degraded",
            "one member partitioned, observed from the majority (Q1)",
        ),
        (
            vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), unreachable_peer(2)],
            "AgentsUnreachable",
            "agent down, database up (S1, S8)",
        ),
        (
            vec![reachable(primary_of_three(0)), unreachable_peer(1), unauthorized_agent(2)],
            "AgentsUnreachable",
            "one reachable member reports a complete primary component (S8)",
        ),
        (
            all_reachable([primary_of_three(0), primary_of_three(1), closed(2, SqlProbe::TooManyConnections)]),
            "Degraded",
            "too many connections (S9)",
        ),
        (
            all_reachable([primary_of_three(0), primary_of_three(1), closed(2, SqlProbe::TimedOut)]),
            "Degraded",
            "hung (S9)",
        ),
        (
            all_reachable([primary_of_three(0).with_wsrep(slow), primary_of_three(1), closed(2, SqlProbe::TimedOut)]),
            "PrimaryWritesStalled",
            "a hung member stalls all writes (S2)",
        ),
        (all_reachable([primary_of_three(0), primary_of_three(1), donor(2)]), "Degraded", "a donor"),
        (
            all_reachable([primary_of_three(0), primary_of_three(1), wsrep_off(2)]),
            "Degraded",
            "wsrep_on is OFF on one member, which then lists no addresses",
        ),
        (
            all_reachable([wsrep_off(0), wsrep_off(1), wsrep_off(2)]),
            "SplitBrain",
            "wsrep_on is OFF on all members, so none replicates its writes",
        ),
        (
            all_reachable([donor(0), donor(1), donor(2)]),
            "PrimaryNoUsableMember",
            "all members are reachable, but none accepts clients (S14)",
        ),
        (
            all_reachable([0, 1, 2].map(|n| primary_of_three(n).with_wsrep(|w| w.read_only = true))),
            "PrimaryNoUsableMember",
            "all are read-only (S2)",
        ),
        (
            vec![reachable(donor(0)), unreachable_peer(1), unreachable_peer(2)],
            "Degraded",
            "an unreachable member may be serving",
        ),
        (
            all_reachable([
                primary_of_three(0).with_wsrep(slow),
                primary_of_three(1),
                primary_of_three(2).with_wsrep(|w| w.flow_control_requested = true),
            ]),
            "PrimaryWritesStalled",
            "flow control stalls all writes (S2, S14)",
        ),
        (
            all_reachable([
                primary_of_three(0).with_wsrep(slow),
                primary_of_three(1),
                primary_of_three(2)
                    .with_wsrep(|w| w.flow_control_requested = true)
                    .with(|o| o.monitoring.host.datadir_write_error = Some("a small write hangs".into())),
            ]),
            "PrimaryWritesStalled",
            "one full disk can stall the cluster (S19)",
        ),
        (
            all_reachable([
                closed(0, SqlProbe::TimedOut).with_phase(SupervisorPhase::Stopping),
                down_member(1, 9),
                down_member(2, 9),
            ]),
            "RecoveryInProgress",
            "the last, disconnected member is being stopped (chaos test 1002)",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), down_member(1, 9), down_member(2, 9)]),
            "DegradedToOne",
            "one member is left (Q4)",
        ),
        (
            vec![reachable(primary_member(0, 9, &[0])), unreachable_peer(1), unreachable_peer(2)],
            "DegradedToOne",
            "one member is left, and the others are unreachable",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), primary_member(1, 9, &[1]), down_member(2, 9)]),
            "SplitBrain",
            "two primary components with the same state UUID (H12)",
        ),
        (
            all_reachable([
                primary_member(0, 9, &[0]),
                primary_member(1, 9, &[1]).with_wsrep(|w| w.cluster_state_uuid = Some(Uuid::from_u128(5))),
                down_member(2, 9),
            ]),
            "SplitBrain",
            "two primary components with different state UUIDs (H12)",
        ),
        (
            vec![reachable(primary_member(0, 9, &[0])), reachable(primary_member(1, 9, &[1])), unreachable_peer(2)],
            "SplitBrain",
            "two primary components, and one member is unreachable",
        ),
        (
            all_reachable([rolled_back(0), rolled_back(1), primary_member(2, 4, &[2])]),
            "CommitsMissing",
            "Galera continued from a stale member",
        ),
        (
            all_reachable([in_second_epoch(0), in_second_epoch(1), primary_member(2, 4, &[2])]),
            "CommitsMissing",
            "the primary member is behind the newest epoch",
        ),
        (with_conflict(true), "ApplierDeadlock", "an applier waits for a lock after a logged conflict"),
        (with_conflict(false), "Healthy", "a logged conflict alone proves nothing"),
        (all_reachable([nil(0), nil(1), nil(2)]), "NilStateUuid", "all members crashed during a DDL"),
        (
            all_reachable([fresh, down_member(1, 9), down_member(2, 9)]),
            "BootstrapInProgress",
            "one member is bootstrapping",
        ),
        (
            all_reachable([bootstrapped(as_donor), running(1, 9), down_member(2, 9)]),
            "Degraded",
            "the bootstrapped member is donor for the first joiner",
        ),
        (
            all_reachable([
                bootstrapped(|o| o.with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)),
                down_member(1, 9),
                down_member(2, 9),
            ]),
            "SurvivorNonPrimary",
            "the bootstrapped member has since lost quorum",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), down_member(1, 9).fenced(), down_member(2, 9).fenced()]),
            "RecoveryInProgress",
            "members are fenced by an operation (H12)",
        ),
        (
            all_reachable([primary_of_three(0).fenced(), primary_of_three(1), primary_of_three(2)]),
            "Healthy",
            "a leftover fence on a healthy cluster",
        ),
        (
            all_reachable([
                primary_of_three(0).with(|o| {
                    o.member.expected_members.pop();
                }),
                primary_of_three(1),
                primary_of_three(2),
            ]),
            "Healthy",
            "deploy in progress on a healthy cluster (S6)",
        ),
    ]);
}

// Covers: S1, S6, S11, S13, S18, G10, G11
#[test]
fn cluster_codes_without_primary_and_with_unreachable_members() {
    let pop = |o: Observation| {
        o.with(|o| {
            o.member.expected_members.pop();
        })
    };
    let isolated = |n| cut_off_from(non_primary_member(n, 9, 1), &[0, 1, 2, 3]);
    let half = |n| non_primary_member(n, 9, 2).with_configured_cluster_size(4);
    assert_cluster_codes(vec![
        (
            vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)],
            "NoAgentReachable",
            "all members are down, or the observer is isolated (S1, S11)",
        ),
        (
            vec![unauthorized_agent(0), unauthorized_agent(1), unauthorized_agent(2)],
            "NoAgentReachable",
            "the password is wrong",
        ),
        (vec![refusing_peer(0), refusing_peer(1), refusing_peer(2)], "NoAgentReachable", "no agent runs"),
        (
            all_reachable([pop(down_member(0, 9)), down_member(1, 9), down_member(2, 9)]),
            "MembershipConfigMismatch",
            "deploy in progress (S6)",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), wrong_instance(2)],
            "MembershipConfigMismatch",
            "stale DNS (S18)",
        ),
        (
            vec![reachable(isolated(0)), unreachable_peer(1), unreachable_peer(2)],
            "MinorityOnly",
            "one of three, observed from the minority (Q1, H11)",
        ),
        (
            vec![reachable(half(0)), reachable(half(1)), unreachable_peer(2), unreachable_peer(3)],
            "MinorityOnly",
            "2/2 split, observed from one half (Q13)",
        ),
        (
            vec![reachable(non_primary_member(0, 9, 1).with_configured_cluster_size(2)), unreachable_peer(1)],
            "MinorityOnly",
            "1/1 split, observed from one half (Q13)",
        ),
        (
            vec![reachable(member_waiting_for_primary(0, 9, 1)), unreachable_peer(1), unreachable_peer(2)],
            "MinorityOnly",
            "one member is stuck at startup, alone",
        ),
        (
            vec![
                reachable(non_primary_member(0, 9, 2).with_saved_view(saved_view(0, 5, &[0, 1]))),
                reachable(down_member(1, 9).with_saved_view(saved_view(1, 5, &[0, 1]))),
                unreachable_peer(2),
            ],
            "NoPrimaryReachable",
            "all members of the last view are reachable, and the third was not in it",
        ),
        (
            vec![reachable(non_primary_member(0, 9, 3)), unreachable_peer(1), unreachable_peer(2)],
            "NoPrimaryReachable",
            "one non-primary member is connected to all others",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(down_member(2, 5))],
            "NoPrimaryReachable",
            "the most outdated member boots first, the others are unreachable (G10)",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            "NoPrimaryReachable",
            "one member is unreachable (G11)",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), refusing_peer(2)],
            "NoPrimaryReachable",
            "one member's agent is not running (G11)",
        ),
        (
            vec![reachable(empty_member(0)), unreachable_peer(1), unreachable_peer(2)],
            "NoPrimaryReachable",
            "an empty member reaches no peer",
        ),
    ]);
}

// Covers: K1, K7, K12, Q3, Q17, G1, G2, G12
#[test]
fn cluster_codes_without_primary_and_all_members_reachable() {
    let clean = |n, seqno| down_member(n, seqno).stopped_cleanly();
    let cut = |n, others: &[u32]| cut_off_from(non_primary_member(n, 9, 1), others);
    let half = |n, others: &[u32]| cut_off_from(non_primary_member(n, 9, 2).with_configured_cluster_size(4), others);
    let in_pc_recovery = |n| {
        running(n, 9).with(|o| {
            (o.monitoring.listening_ports.galera, o.process_uptime_secs) = (true, Some(20));
        })
    };
    let forked = |id| state_with_epochs(&[(1, 0), (id, 5)]);
    assert_cluster_codes(vec![
        (all_reachable([empty_member(0), empty_member(1), empty_member(2)]), "FirstDeploy", "first deploy (G1)"),
        (
            vec![reachable(empty_member(0)), refusing_peer(1), refusing_peer(2)],
            "NoPrimaryReachable",
            "BOSH has not started the others yet (Q17)",
        ),
        (
            all_reachable([empty_member(0), clean(1, 9), clean(2, 9).safe_to_bootstrap()]),
            "AllDown",
            "a recreated disk, and cleanly stopped peers (Q17)",
        ),
        (
            all_reachable([clean(0, 8), clean(1, 9), down_member(2, 10).safe_to_bootstrap()]),
            "AllDown",
            "graceful stop, one member at a time",
        ),
        (
            all_reachable([clean(0, 9), clean(1, 9), clean(2, 9)]),
            "AllDown",
            "stopped simultaneously, so no safe_to_bootstrap flag is set",
        ),
        (
            all_reachable([clean(0, 8), down_member(1, 9).safe_to_bootstrap(), down_member(2, 9).safe_to_bootstrap()]),
            "DivergentHistories",
            "two members have safe_to_bootstrap set",
        ),
        (
            all_reachable([down_member(0, 9), down_member(1, 9), down_member(2, 9)]),
            "AllDown",
            "all crashed, with seqno -1 and safe_to_bootstrap 0 (K7)",
        ),
        (all_reachable([down_member(0, 9), down_member(1, 10), down_member(2, 9)]), "AllDown", "one is ahead"),
        (all_reachable([down_member(0, 9), clean(1, 10), down_member(2, 9)]), "AllDown", "some crashed"),
        (
            all_reachable([
                down_member(0, 9),
                down_member(1, 9).with_unknown_position(UnknownPositionReason::NoPosition),
                down_member(2, 9),
            ]),
            "NoRecoverablePosition",
            "one member crashed during a DDL",
        ),
        (
            all_reachable(
                [0, 1, 2].map(|n| down_member(n, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
            ),
            "NoRecoverablePosition",
            "no member has a known position",
        ),
        (
            all_reachable([
                down_member(0, 9),
                down_member(1, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet),
                down_member(2, 9),
            ]),
            "AllDown",
            "one position is not recovered yet",
        ),
        (
            all_reachable([down_member(0, 9), down_member(1, 900).with_state_uuid(5), down_member(2, 9)]),
            "DivergentHistories",
            "different state UUIDs (G12)",
        ),
        (
            all_reachable([
                down_member(0, 9).with_member_state(forked(2)),
                down_member(1, 8).with_member_state(forked(3)),
                down_member(2, 5),
            ]),
            "DivergentHistories",
            "two members were bootstrapped separately from a common epoch (H13)",
        ),
        (
            all_reachable([0, 1, 2].map(|n| {
                primary_member(n, 9, &[0, 1, 2])
                    .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)
            })),
            "AllNonPrimaryConnected",
            "all members are running without quorum (K1, Q3)",
        ),
        (
            all_reachable([
                member_waiting_for_primary(0, 9, 3),
                member_waiting_for_primary(1, 9, 3),
                member_waiting_for_primary(2, 9, 3),
            ]),
            "MembersStuck",
            "all members wait indefinitely at startup (K1)",
        ),
        (
            all_reachable([
                member_waiting_for_primary(0, 9, 3),
                member_waiting_for_primary(1, 9, 3),
                non_primary_member(2, 9, 3),
            ]),
            "MembersStuck",
            "two are stuck at startup, one is non-primary",
        ),
        (
            all_reachable([
                member_waiting_for_primary(0, 9, 2),
                member_waiting_for_primary(1, 9, 2),
                down_member(2, 9),
            ]),
            "MembersStuck",
            "two are stuck at startup, one is down",
        ),
        (
            all_reachable([in_pc_recovery(0), in_pc_recovery(1), in_pc_recovery(2)]),
            "RecoveryInProgress",
            "PC recovery on all members (K12)",
        ),
        (
            all_reachable([non_primary_member(0, 10, 1), down_member(1, 9), down_member(2, 9)]),
            "SurvivorNonPrimary",
            "a survivor that is ahead (Q3)",
        ),
        (
            all_reachable([non_primary_member(0, 8, 1), down_member(1, 9), down_member(2, 9)]),
            "SurvivorNonPrimary",
            "a survivor that is behind (Q3)",
        ),
        (
            all_reachable([
                non_primary_member(0, 9, 1).with_configured_cluster_size(2),
                down_member(1, 9).with_configured_cluster_size(2),
            ]),
            "SurvivorNonPrimary",
            "one of two was killed (Q13)",
        ),
        (all_reachable([cut(0, &[1, 2]), cut(1, &[0, 2]), cut(2, &[0, 1])]), "AllNonPrimaryPartitioned", "1/1/1 split"),
        (
            all_reachable([half(0, &[2, 3]), half(1, &[2, 3]), half(2, &[0, 1]), half(3, &[0, 1])]),
            "AllNonPrimaryPartitioned",
            "2/2 split, observed from outside (Q13)",
        ),
        (
            all_reachable([
                cut_off_from(non_primary_member(0, 9, 1).with_configured_cluster_size(2), &[1]),
                cut_off_from(non_primary_member(1, 9, 1).with_configured_cluster_size(2), &[0]),
            ]),
            "AllNonPrimaryPartitioned",
            "1/1 split, observed from outside (Q13)",
        ),
        (
            all_reachable([
                running(0, 9).with(|o| (o.wsrep, o.sql) = (None, SqlProbe::AccessDenied)),
                down_member(1, 9),
                down_member(2, 9),
            ]),
            "Unknown",
            "the only running member denies access to the agent",
        ),
    ]);
}

#[test]
fn all_down_reports_how_the_members_with_data_stopped() {
    let clean = |n, seqno| down_member(n, seqno).stopped_cleanly();
    let rows = [
        ([clean(0, 9), clean(1, 9), clean(2, 9)], ClusterShutdownKind::Clean),
        ([empty_member(0), clean(1, 9), down_member(2, 10).safe_to_bootstrap()], ClusterShutdownKind::Clean),
        ([down_member(0, 9), down_member(1, 10), down_member(2, 9)], ClusterShutdownKind::Crashed),
        ([down_member(0, 9), clean(1, 10), down_member(2, 9)], ClusterShutdownKind::Mixed),
    ];
    check_all_rows(rows, |(members, shutdown_kind)| {
        let finding = diagnose(&cluster_of_size(3), &all_reachable(members)).finding;
        assert_eq!(finding, ClusterFinding::AllDown { member_count: 3, shutdown_kind });
    });
}

#[test]
fn short_form_lists_unhealthy_members_and_omits_the_supervisor_status_in_an_outage() {
    let rows = [
        (two_primaries_and(reachable(down_member(2, 9))), "mariadbd is down; galera-start: waits"),
        (all_reachable([0, 1, 2].map(|n| down_member(n, 9))), "mariadbd is down, galera-start is running"),
    ];
    check_all_rows(rows, |(peers, message)| {
        let text = diagnose(&cluster_of_size(3), &peers).to_string().split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains(&format!("mysql/2: MemberDown: {message}")) && !text.contains("MemberOk"), "{text}");
    });
}

// Covers: S1, S11
#[test]
fn stopped_jobs_are_distinguished_from_network_failure() {
    let stopped = diagnose(&cluster_of_size(3), &[refusing_peer(0), refusing_peer(1), refusing_peer(2)]);
    assert!(stopped.advice.first_steps_text().contains("`bosh start`"), "{stopped}");
    assert!(!stopped.evidence.iter().any(|g| matches!(g, ClusterEvidence::GaleraPortOpen(_))), "{stopped}");
    let silent = diagnose(&cluster_of_size(3), &[unreachable_peer(0), unreachable_peer(1), refusing_peer(2)]);
    assert!(silent.advice.first_steps_text().contains("network"), "{silent}");
    let port_open = PeerStatus { galera_port: Some(PortProbe::Open), ..refusing_peer(0) };
    let agents = diagnose(&cluster_of_size(3), &[port_open, refusing_peer(1), refusing_peer(2)]);
    assert!(agents.evidence.contains(&ClusterEvidence::GaleraPortOpen("mysql/0".into())), "{agents}");
    assert!(!agents.advice.first_steps_text().contains("`bosh start`"), "{agents}");
}

// Covers: Q15
#[test]
fn stopped_member_is_briefly_still_counted_by_galera() {
    let diagnosis =
        diagnose(&cluster_of_size(3), &all_reachable([primary_of_three(0), primary_of_three(1), down_member(2, 9)]));
    assert!(
        matches!(diagnosis.finding, ClusterFinding::Degraded { primary_size: 3, counts_stopped_member: true, .. }),
        "{diagnosis}"
    );
    let later = diagnose(&cluster_of_size(3), &two_primaries_and(reachable(down_member(2, 9))));
    assert!(
        matches!(later.finding, ClusterFinding::Degraded { primary_size: 2, counts_stopped_member: false, .. }),
        "{later}"
    );
}

// Covers: K12, G2, G12, G13
#[test]
fn advice_states_how_the_cluster_recovers() {
    let new = |o: Observation| o.with(|o| o.member_state = MemberState::default());
    let crashed_at = |seqnos: [u64; 3]| all_reachable([0, 1, 2].map(|n| down_member(n, seqnos[n as usize])));
    let saved = |n| down_member(n, 9).with_saved_view(saved_view(n, 5, &[0, 1, 2]));
    let alone = |seqno| non_primary_member(0, seqno, 1).with_phase(SupervisorPhase::Serving).with_view_age(60);
    let errand = |o: Observation| o.with(|o| o.member.auto_recovery = Some(AutoRecovery::Errand));
    let in_epoch = |n, id| down_member(n, 9).with_member_state(state_with_epochs(&[(1, 0), (id, 5)]));
    let rows = [
        (
            all_reachable([errand(down_member(0, 9)), down_member(1, 9), down_member(2, 9)]),
            "Automatic: nothing, because auto_recovery is `errand`",
            "auto_recovery is errand: nothing is automatic (H16)",
        ),
        (
            all_reachable([errand(down_member(0, 9)), down_member(1, 9), down_member(2, 9)]),
            "mysql/0 is bootstrapped, and the others join it: `bosh run-errand bootstrap --instance mysql/0`",
            "auto_recovery is errand: the errand is advised (H16)",
        ),
        (
            all_reachable([0, 1, 2].map(|n| new(down_member(n, 9)))),
            "has data but no epoch history",
            "without an epoch history the supervisor waits",
        ),
        (
            crashed_at([9, 10, 8]),
            "Automatic: mysql/1 is bootstrapped, and the others join it",
            "seqnos 9 and 10 are compared as numbers",
        ),
        (crashed_at([9, 9, 9]), "Automatic: mysql/0 is bootstrapped", "a tie (G13)"),
        (
            all_reachable([alone(8), down_member(1, 9), down_member(2, 9)]),
            "Automatic: mysql/1 is bootstrapped",
            "a survivor that is behind",
        ),
        (
            all_reachable([alone(10), down_member(1, 9), down_member(2, 9)]),
            "Automatic: mysql/0 is bootstrapped",
            "a survivor that is ahead",
        ),
        (
            all_reachable([
                down_member(0, 9),
                down_member(1, 9).with_unknown_position(UnknownPositionReason::NoPosition),
                down_member(2, 9),
            ]),
            "galera-ctl bootstrap mysql/0 --accept-missing mysql/1",
            "an unknown position needs an operator's decision",
        ),
        (
            all_reachable([0, 1, 2].map(|n| member_waiting_for_primary(n, 9, 3))),
            "galera-start aborts the stuck startup",
            "the supervisors handle a stuck startup (K2, K12)",
        ),
        (
            all_reachable([saved(0), saved(1), saved(2)]),
            "Automatic: mysql/0, mysql/1, mysql/2 are in PC recovery",
            "PC recovery needs no operator (K12)",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), reachable(down_member(2, 9))],
            "Caution: Bootstrap only with the errand or galera-ctl",
            "one member is unreachable (G10)",
        ),
        (
            vec![reachable(in_epoch(0, 2)), reachable(in_epoch(1, 3)), unreachable_peer(2)],
            "Automatic: nothing, because ",
            "the diagnosis names only the unreachable member, so the advice reports the divergence",
        ),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert!(diagnosis.advice.to_string().contains(expected), "{description}: {}", diagnosis.advice);
    });
}

/// Returns a cluster whose third member has logged a lock conflict between appliers.
fn with_conflict(is_waiting: bool) -> Vec<protocol::types::observation::PeerStatus> {
    let conflicting = primary_of_three(2).with(|o| {
        o.monitoring.log_findings = galera::log_markers::log_markers_of_last_run("[ERROR] WSREP: MDL BF-BF conflict");
        use protocol::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};
        o.write_stall = is_waiting.then(|| WriteStall {
            stalled_secs: 20,
            cause: StallCause::Lock("session 8 (OPTIMIZE TABLE) is \"Waiting for table metadata lock\"".into()),
            removal: Removal::Refused(RemovalRefused::Disabled),
        });
    });
    all_reachable([primary_of_three(0), primary_of_three(1), conflicting])
}
