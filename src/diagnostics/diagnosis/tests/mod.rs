//! One line a case: what was seen, and what it is called.

mod advice_steps;
mod confidence_and_warnings;
mod findings;
mod golden;
mod maintenance;
mod members;
mod recorded_outage;
mod risks;
mod status_screen;
mod warning_thresholds;

use galera::table_test::check_all_rows;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use protocol::fixtures::*;
use protocol::state::MemberState;
use protocol::types::auto_recovery::AutoRecovery;
use protocol::types::observation::{Observation, PollResult, PortProbe, SqlProbe, SstProgress, SupervisorPhase};
use protocol::types::position_status::UnknownPositionReason;

use super::codes::ClusterCode::*;
use super::*;
use crate::status_page::{ColorMode, StatusPage};

/// The code alone.
pub(super) fn diagnosed_code(cluster: &ClusterTopology, peers: &[PeerStatus]) -> ClusterCode {
    diagnose(cluster, peers).code
}

fn primary_of_three(n: u32) -> Observation {
    primary_member(n, 9, &[0, 1, 2])
}

fn primary_of_two(n: u32) -> Observation {
    primary_member(n, 9, &[0, 1])
}

/// All of these, seen.
fn all_reachable<const N: usize>(observations: [Observation; N]) -> Vec<PeerStatus> {
    observations.map(reachable).into()
}

/// Two primary members and this third one.
fn two_primaries_and(third: PeerStatus) -> Vec<PeerStatus> {
    vec![reachable(primary_of_two(0)), reachable(primary_of_two(1)), third]
}

fn cut_off_from(o: Observation, unreachable_peers: &[u32]) -> Observation {
    o.with_peer_probes(unreachable_peers, PortProbe::NoResponse)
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

/// What must be copied in one piece may be longer than a line.
pub(super) fn is_too_wide(line: &&str) -> bool {
    line.chars().count() > 80 && !line.trim().trim_start_matches('`').starts_with("/var/vcap/")
}

/// Whatever is found, its texts fit a terminal. Returns the page.
pub(super) fn assert_fits_terminal(diagnosis: &Diagnosis, peers: &[PeerStatus]) -> String {
    let observed_at = std::time::SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(1_700_000_000);
    let page = StatusPage { cluster: "galera", observer: "mysql/0", observed_at, diagnosis: diagnosis, peers };
    let page = page.render(ColorMode::Plain);
    for text in [&diagnosis.to_string(), &page] {
        let wide: Vec<&str> = text.lines().filter(is_too_wide).collect();
        assert!(wide.is_empty(), "{wide:#?}");
    }
    page
}

/// The same, and what it says of the third member is as it is kept.
fn assert_third_member_golden(diagnosis: &Diagnosis, peers: &[PeerStatus], description: &str) {
    assert_fits_terminal(diagnosis, peers);
    let (page, code) = (golden::render_page(peers), diagnosis.members[2].code);
    let unhealthy = page.split("\n\n").find(|part| part.starts_with("Unhealthy members")).unwrap_or_default();
    let own = unhealthy.split("\n  mysql/").find(|member| member.contains(&format!("2: {code}")));
    golden::assert_matches_golden(
        &format!("member-{code}"),
        description,
        &own.map(|own| format!("mysql/{own}")).unwrap_or_default(),
    );
}

fn assert_cluster_codes(cases: Vec<(Vec<PeerStatus>, ClusterCode, &str)>) {
    check_all_rows(cases, |(peers, expected, description)| {
        let diagnosis = diagnose(&cluster_of_size(u32::try_from(peers.len()).unwrap()), &peers);
        assert_eq!(diagnosis.code, expected, "{description}:\n{diagnosis}");
        assert_fits_terminal(&diagnosis, &peers);
        golden::assert_matches_golden(
            &format!("cluster-{}", diagnosis.code),
            description,
            &golden::render_page(&peers),
        );
        assert!(!diagnosis.advice.steps.is_empty() && diagnosis.members.len() == peers.len(), "{description}");
    });
}

#[test]
// S1, S2, S3, S5, S8, S9, S14
// Covers: S1, S2, S3, S5, S8, S9, S14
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
        (all_reachable([primary_of_three(0), primary_of_three(1), primary_of_three(2)]), Healthy, "healthy-3"),
        (all_reachable([primary_member(0, 9, &[0])]), Healthy, "a cluster of one"),
        (
            all_reachable([long_running, primary_of_three(1), primary_of_three(2)]),
            Healthy,
            "bootstrapped an hour ago: the argument stays",
        ),
        (two_primaries_and(reachable(down_member(2, 9))), Degraded, "s3: one down, quorum intact: no recovery"),
        (two_primaries_and(unreachable_peer(2)), Degraded, "one lost"),
        (
            two_primaries_and(reachable(non_primary_member(2, 9, 1))),
            Degraded,
            "q1: a minority of one, seen from outside",
        ),
        (
            vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), unreachable_peer(2)],
            AgentsUnreachable,
            "s1 s8: agent down, database up",
        ),
        (
            vec![reachable(primary_of_three(0)), unreachable_peer(1), unauthorized_agent(2)],
            AgentsUnreachable,
            "s8: one witness, and all are counted",
        ),
        (
            all_reachable([primary_of_three(0), primary_of_three(1), closed(2, SqlProbe::TooManyConnections)]),
            Degraded,
            "s9: too many connections",
        ),
        (
            all_reachable([primary_of_three(0), primary_of_three(1), closed(2, SqlProbe::TimedOut)]),
            Degraded,
            "s9: hung",
        ),
        (
            all_reachable([primary_of_three(0).with_wsrep(slow), primary_of_three(1), closed(2, SqlProbe::TimedOut)]),
            PrimaryWritesStalled,
            "s2: hung, and it stalls all",
        ),
        (all_reachable([primary_of_three(0), primary_of_three(1), donor(2)]), Degraded, "a donor"),
        (
            all_reachable([primary_of_three(0), primary_of_three(1), wsrep_off(2)]),
            Degraded,
            "wsrep_on is OFF at one, which then lists no members",
        ),
        (
            all_reachable([wsrep_off(0), wsrep_off(1), wsrep_off(2)]),
            SplitBrain,
            "wsrep_on is OFF at all: each keeps its writes",
        ),
        (
            all_reachable([donor(0), donor(1), donor(2)]),
            PrimaryNoUsableMember,
            "s14: reachable, and nobody takes clients",
        ),
        (
            all_reachable([0, 1, 2].map(|n| primary_of_three(n).with_wsrep(|w| w.read_only = true))),
            PrimaryNoUsableMember,
            "s2: all are read-only",
        ),
        (
            vec![reachable(donor(0)), unreachable_peer(1), unreachable_peer(2)],
            Degraded,
            "whoever is not seen may serve",
        ),
        (
            all_reachable([
                primary_of_three(0).with_wsrep(slow),
                primary_of_three(1),
                primary_of_three(2).with_wsrep(|w| w.flow_control_requested = true),
            ]),
            PrimaryWritesStalled,
            "s2 s14: alive, and not available",
        ),
        (
            all_reachable([
                primary_of_three(0),
                primary_of_three(1),
                primary_of_three(2).with(|o| o.host.datadir_write_error = Some("a small write hangs".into())),
            ]),
            PrimaryWritesStalled,
            "s19: one full disk can halt all",
        ),
        (
            all_reachable([
                closed(0, SqlProbe::TimedOut).with_phase(SupervisorPhase::Stopping),
                down_member(1, 9),
                down_member(2, 9),
            ]),
            RecoveryInProgress,
            "storm 1002: the one that is left in no group is being stopped",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), down_member(1, 9), down_member(2, 9)]),
            DegradedToOne,
            "q4: one is left",
        ),
        (
            vec![reachable(primary_member(0, 9, &[0])), unreachable_peer(1), unreachable_peer(2)],
            DegradedToOne,
            "one is left, and the others are not seen",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), primary_member(1, 9, &[1]), down_member(2, 9)]),
            SplitBrain,
            "h12: two writers, one history",
        ),
        (
            all_reachable([
                primary_member(0, 9, &[0]),
                primary_member(1, 9, &[1]).with_wsrep(|w| w.cluster_state_uuid = Some(Uuid::from_u128(5))),
                down_member(2, 9),
            ]),
            SplitBrain,
            "h12: two writers, two histories",
        ),
        (
            vec![reachable(primary_member(0, 9, &[0])), reachable(primary_member(1, 9, &[1])), unreachable_peer(2)],
            SplitBrain,
            "two writers, and one is not seen",
        ),
        (all_reachable([nil(0), nil(1), nil(2)]), NilStateUuid, "all crashed in a DDL"),
        (all_reachable([fresh, down_member(1, 9), down_member(2, 9)]), BootstrapInProgress, "one begins"),
        (
            all_reachable([bootstrapped(as_donor), running(1, 9), down_member(2, 9)]),
            Degraded,
            "it began, and gives its state to the first that joins",
        ),
        (
            all_reachable([
                bootstrapped(|o| o.with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)),
                down_member(1, 9),
                down_member(2, 9),
            ]),
            SurvivorNonPrimary,
            "it began, and has lost its quorum since",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), down_member(1, 9).fenced(), down_member(2, 9).fenced()]),
            RecoveryInProgress,
            "h12: an order is at work",
        ),
        (
            all_reachable([primary_of_three(0).fenced(), primary_of_three(1), primary_of_three(2)]),
            Healthy,
            "a hold that is not needed any more",
        ),
        (
            all_reachable([
                primary_of_three(0).with(|o| {
                    o.member.expected_members.pop();
                }),
                primary_of_three(1),
                primary_of_three(2),
            ]),
            Healthy,
            "s6: a deploy is under way, and all is well",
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
    let half = |n| non_primary_member(n, 9, 2).with_expected_members(4);
    assert_cluster_codes(vec![
        (
            vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)],
            NoAgentReachable,
            "s1 s11: everybody, or only us",
        ),
        (
            vec![unauthorized_agent(0), unauthorized_agent(1), unauthorized_agent(2)],
            NoAgentReachable,
            "the password is wrong",
        ),
        (vec![refusing_peer(0), refusing_peer(1), refusing_peer(2)], NoAgentReachable, "no agent runs"),
        (
            all_reachable([pop(down_member(0, 9)), down_member(1, 9), down_member(2, 9)]),
            MembershipConfigMismatch,
            "s6: a deploy is under way",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), wrong_instance(2)],
            MembershipConfigMismatch,
            "s18: stale DNS",
        ),
        (
            vec![reachable(isolated(0)), unreachable_peer(1), unreachable_peer(2)],
            MinorityOnly,
            "q1 h11: one of three, seen from itself",
        ),
        (
            vec![reachable(half(0)), reachable(half(1)), unreachable_peer(2), unreachable_peer(3)],
            MinorityOnly,
            "q13: 2/2, seen from one half",
        ),
        (
            vec![reachable(non_primary_member(0, 9, 1).with_expected_members(2)), unreachable_peer(1)],
            MinorityOnly,
            "q13: 1/1, seen from one half",
        ),
        (
            vec![reachable(member_waiting_for_primary(0, 9, 1)), unreachable_peer(1), unreachable_peer(2)],
            MinorityOnly,
            "it waits at start-up, alone",
        ),
        (
            vec![
                reachable(non_primary_member(0, 9, 2).with_saved_view(saved_view(0, 5, &[0, 1]))),
                reachable(down_member(1, 9).with_saved_view(saved_view(1, 5, &[0, 1]))),
                unreachable_peer(2),
            ],
            NoPrimaryReachable,
            "all of the last view are seen, and the third was not in it",
        ),
        (
            vec![reachable(non_primary_member(0, 9, 3)), unreachable_peer(1), unreachable_peer(2)],
            NoPrimaryReachable,
            "it is connected to all of them",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(down_member(2, 5))],
            NoPrimaryReachable,
            "g10: the oldest boots first, the newest are not seen",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            NoPrimaryReachable,
            "g11: one is not seen",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), refusing_peer(2)],
            NoPrimaryReachable,
            "g11: one has no agent",
        ),
        (
            vec![reachable(empty_member(0)), unreachable_peer(1), unreachable_peer(2)],
            NoPrimaryReachable,
            "an empty one that sees nobody",
        ),
    ]);
}

// Covers: K1, K7, K12, Q3, Q17, G1, G2, G12
#[test]
fn cluster_codes_without_primary_and_all_members_reachable() {
    let clean = |n, seqno| down_member(n, seqno).stopped_cleanly();
    let cut = |n, others: &[u32]| cut_off_from(non_primary_member(n, 9, 1), others);
    let half = |n, others: &[u32]| cut_off_from(non_primary_member(n, 9, 2).with_expected_members(4), others);
    let in_pc_recovery = |n| {
        running(n, 9).with(|o| {
            (o.listening_ports.galera, o.process_uptime_secs) = (true, Some(20));
        })
    };
    let forked = |id| state_with_epochs(&[(1, 0), (id, 5)]);
    assert_cluster_codes(vec![
        (all_reachable([empty_member(0), empty_member(1), empty_member(2)]), FirstDeploy, "g1: the very first"),
        (
            vec![reachable(empty_member(0)), refusing_peer(1), refusing_peer(2)],
            NoPrimaryReachable,
            "q17: BOSH has not started the others yet",
        ),
        (
            all_reachable([empty_member(0), clean(1, 9), clean(2, 9).safe_to_bootstrap()]),
            AllDownClean,
            "q17: a recreated disk beside stopped peers",
        ),
        (
            all_reachable([clean(0, 8), clean(1, 9), down_member(2, 10).safe_to_bootstrap()]),
            AllDownClean,
            "an orderly stop, one after the other",
        ),
        (
            all_reachable([clean(0, 9), clean(1, 9), clean(2, 9)]),
            AllDownClean,
            "stopped in the same instant: no flag at all",
        ),
        (
            all_reachable([clean(0, 8), down_member(1, 9).safe_to_bootstrap(), down_member(2, 9).safe_to_bootstrap()]),
            DivergentHistories,
            "two say that they left last",
        ),
        (
            all_reachable([down_member(0, 9), down_member(1, 9), down_member(2, 9)]),
            AllDownCrashed,
            "k7: all crashed, -1 and 0 everywhere",
        ),
        (all_reachable([down_member(0, 9), down_member(1, 10), down_member(2, 9)]), AllDownCrashed, "one is ahead"),
        (all_reachable([down_member(0, 9), clean(1, 10), down_member(2, 9)]), AllDownMixed, "some crashed"),
        (
            all_reachable([
                down_member(0, 9),
                down_member(1, 9).with_unknown_position(UnknownPositionReason::NoPosition),
                down_member(2, 9),
            ]),
            NoRecoverablePosition,
            "one crashed in a DDL",
        ),
        (
            all_reachable(
                [0, 1, 2].map(|n| down_member(n, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
            ),
            NoRecoverablePosition,
            "nothing is known of anybody",
        ),
        (
            all_reachable([
                down_member(0, 9),
                down_member(1, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet),
                down_member(2, 9),
            ]),
            AllDownCrashed,
            "one is not looked at yet",
        ),
        (
            all_reachable([down_member(0, 9), down_member(1, 900).with_state_uuid(5), down_member(2, 9)]),
            DivergentHistories,
            "g12: mixed histories",
        ),
        (
            all_reachable([
                down_member(0, 9).with_member_state(forked(2)),
                down_member(1, 8).with_member_state(forked(3)),
                down_member(2, 5),
            ]),
            DivergentHistories,
            "h13: both were bootstrapped after a common past",
        ),
        (
            all_reachable([0, 1, 2].map(|n| {
                primary_member(n, 9, &[0, 1, 2])
                    .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)
            })),
            AllNonPrimaryConnected,
            "k1 q3: all live",
        ),
        (
            all_reachable([
                member_waiting_for_primary(0, 9, 3),
                member_waiting_for_primary(1, 9, 3),
                member_waiting_for_primary(2, 9, 3),
            ]),
            AllStuckAtStartup,
            "k1: all wait for ever",
        ),
        (
            all_reachable([
                member_waiting_for_primary(0, 9, 3),
                member_waiting_for_primary(1, 9, 3),
                non_primary_member(2, 9, 3),
            ]),
            NonPrimaryMixed,
            "two wait, one lives",
        ),
        (
            all_reachable([
                member_waiting_for_primary(0, 9, 2),
                member_waiting_for_primary(1, 9, 2),
                down_member(2, 9),
            ]),
            NonPrimaryMixed,
            "two wait, one is down",
        ),
        (
            all_reachable([in_pc_recovery(0), in_pc_recovery(1), in_pc_recovery(2)]),
            RecoveryInProgress,
            "k12: they restore their view together",
        ),
        (
            all_reachable([non_primary_member(0, 10, 1), down_member(1, 9), down_member(2, 9)]),
            SurvivorNonPrimary,
            "q3: a survivor that is ahead",
        ),
        (
            all_reachable([non_primary_member(0, 8, 1), down_member(1, 9), down_member(2, 9)]),
            SurvivorNonPrimary,
            "q3: a survivor that is behind",
        ),
        (
            all_reachable([
                non_primary_member(0, 9, 1).with_expected_members(2),
                down_member(1, 9).with_expected_members(2),
            ]),
            SurvivorNonPrimary,
            "q13: one of two was killed",
        ),
        (all_reachable([cut(0, &[1, 2]), cut(1, &[0, 2]), cut(2, &[0, 1])]), AllNonPrimaryPartitioned, "1/1/1"),
        (
            all_reachable([half(0, &[2, 3]), half(1, &[2, 3]), half(2, &[0, 1]), half(3, &[0, 1])]),
            AllNonPrimaryPartitioned,
            "q13: 2/2, seen from outside",
        ),
        (
            all_reachable([
                cut_off_from(non_primary_member(0, 9, 1).with_expected_members(2), &[1]),
                cut_off_from(non_primary_member(1, 9, 1).with_expected_members(2), &[0]),
            ]),
            AllNonPrimaryPartitioned,
            "q13: 1/1, seen from outside",
        ),
        (
            all_reachable([
                running(0, 9).with(|o| (o.wsrep, o.sql) = (None, SqlProbe::AccessDenied)),
                down_member(1, 9),
                down_member(2, 9),
            ]),
            Unknown,
            "nothing can be asked of the one that runs",
        ),
    ]);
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
    assert_eq!(diagnosis.age_secs, None, "the view is older than what happened");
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
    let rows = [
        (
            all_reachable([errand(down_member(0, 9)), down_member(1, 9), down_member(2, 9)]),
            "Automatic: nothing, because auto_recovery is `errand`",
            "h16",
        ),
        (
            all_reachable([errand(down_member(0, 9)), down_member(1, 9), down_member(2, 9)]),
            "mysql/0 is bootstrapped, and the others join it: `bosh run-errand bootstrap`",
            "h16",
        ),
        (
            all_reachable([0, 1, 2].map(|n| new(down_member(n, 9)))),
            "remembers no incarnation",
            "as its supervisor, which waits then",
        ),
        (
            crashed_at([9, 10, 8]),
            "Automatic: mysql/1 is bootstrapped, and the others join it",
            "9 against 10, as numbers",
        ),
        (crashed_at([9, 9, 9]), "Automatic: mysql/0 is bootstrapped", "g13: a tie"),
        (
            all_reachable([alone(8), down_member(1, 9), down_member(2, 9)]),
            "Automatic: mysql/1 is bootstrapped",
            "a survivor that is behind",
        ),
        (
            all_reachable([alone(10), down_member(1, 9), down_member(2, 9)]),
            "Automatic: mysql/0 is promoted without a restart",
            "a survivor that is ahead",
        ),
        (
            all_reachable([
                down_member(0, 9),
                down_member(1, 9).with_unknown_position(UnknownPositionReason::NoPosition),
                down_member(2, 9),
            ]),
            "--node mysql/0 --accept-missing mysql/1",
            "not known, and a person must decide",
        ),
        (
            all_reachable([0, 1, 2].map(|n| member_waiting_for_primary(n, 9, 3))),
            "galera-start gives up such a start",
            "k2 k12: it is looked after",
        ),
        (
            all_reachable([saved(0), saved(1), saved(2)]),
            "Automatic: mysql/0, mysql/1, mysql/2 restore their saved view",
            "k12: nobody is needed",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), reachable(down_member(2, 9))],
            "Never bootstrap by hand",
            "g10",
        ),
    ];
    check_all_rows(rows, |(crashed_at, expected, description)| {
        let diagnosis = diagnose(&cluster_of_size(3), &crashed_at);
        assert!(diagnosis.advice.to_string().contains(expected), "{description}: {}", diagnosis.advice);
    });
}
