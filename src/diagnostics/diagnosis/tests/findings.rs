//! Tests that similar situations produce the right, distinct findings.

use galera::log_markers::log_markers_of_last_run;
use galera::sst_log::{SstFailure, SstRole};
use protocol::state::StateIntegrity;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::{PeerPortProbes, StartMode, SupervisedServerStatus, SupervisorPollResult};

use super::status_screen::after_failed_ddl;
use super::*;
use crate::diagnosis::advice::AutomaticAction;
use crate::diagnosis::cluster_finding::{NoAgentReachableCause, WriteStallCause};
use crate::diagnosis::member_finding::DiskFault;
use crate::diagnosis::second_poll::confirm_diagnosis;

pub(super) fn member_names(indexes: &[u32]) -> Vec<String> {
    indexes.iter().map(|n| member(*n).name).collect()
}

pub(super) fn with_member_config(mut peers: Vec<PeerStatus>, change: impl Fn(&mut Member)) -> Vec<PeerStatus> {
    peers.iter_mut().for_each(|peer| change(&mut peer.member));
    peers
}

pub(super) fn in_one_zone(peers: Vec<PeerStatus>) -> Vec<PeerStatus> {
    with_member_config(peers, |m| m.az = Some("z1".into()))
}

/// Diagnoses a cluster whose configured members are exactly `peers`.
pub(super) fn diagnose_peers(peers: &[PeerStatus]) -> Diagnosis {
    diagnose(
        &ClusterTopology { members: peers.iter().map(|v| v.member.clone()).collect(), ..cluster_of_size(0) },
        peers,
    )
}

fn assert_cluster_findings<const N: usize>(rows: [(Vec<PeerStatus>, ClusterFinding, &str); N]) {
    check_all_rows(rows, |(peers, expected, description)| {
        assert_eq!(diagnose_peers(&peers).finding, expected, "{description}")
    });
}

fn assert_third_member_findings<const N: usize>(rows: [(Vec<PeerStatus>, MemberFinding, &str); N]) {
    check_all_rows(rows, |(peers, expected, description)| {
        assert_eq!(diagnose_peers(&peers).members[2].finding, expected, "{description}")
    });
}

pub(super) fn two_down_and(third: Observation) -> Vec<PeerStatus> {
    all_reachable([down_member(0, 9), down_member(1, 9), third])
}

// Covers: S11
#[test]
fn az_outage_is_suspected_only_with_several_unreachable_members() {
    let no_agent = |member_count, likely_cause| ClusterFinding::NoAgentReachable { member_count, likely_cause };
    assert_cluster_findings([
        (
            in_one_zone(vec![unreachable_peer(0), unreachable_peer(1)]),
            no_agent(2, NoAgentReachableCause::AzOutage),
            "two members in one AZ",
        ),
        (in_one_zone(vec![unreachable_peer(0)]), no_agent(1, NoAgentReachableCause::Unknown), "a single member"),
    ]);
}

// An operator who reads "in progress" waits, so it must be reported only while progress is plausible.
#[test]
fn only_progressing_recovery_is_reported_as_in_progress() {
    use crate::diagnosis::cluster_finding::ClusterFinding::BootstrapInProgress;
    use crate::diagnosis::cluster_finding::ClusterFinding::RecoveryInProgressFenced;
    use crate::diagnosis::cluster_finding::ClusterFinding::RecoveryInProgressStarting;
    use crate::diagnosis::cluster_finding::ClusterFinding::Unknown;
    let bootstrapped = |o: Observation, seconds| {
        two_down_and(o.with(|o| {
            (o.process.as_mut().unwrap().has_new_cluster_flag, o.process_uptime_secs) = (true, Some(seconds))
        }))
    };
    let started = |mode| {
        two_down_and(running(2, 9).with(|o| {
            if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
                supervisor.child = Some(SupervisedServerStatus::new(9, mode, 1));
            }
        }))
    };
    let joined = primary_member(2, 9, &[2]).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joined);
    assert_cluster_findings([
        (bootstrapped(joined, 5), BootstrapInProgress("mysql/2".into()), "primary but not Synced yet"),
        (bootstrapped(running(2, 9), 599), BootstrapInProgress("mysql/2".into()), "InnoDB recovery can take this long"),
        (bootstrapped(running(2, 9), 600), Unknown, "the bootstrap has exceeded its time limit"),
        (two_down_and(down_member(2, 9).fenced()), RecoveryInProgressFenced, "fenced by the coordinator"),
        (started(StartMode::PcRecovery), RecoveryInProgressStarting(member_names(&[2])), "PC recovery in progress"),
        (started(StartMode::Join), Unknown, "no primary component to join, and the Galera port is closed"),
        (
            two_down_and(down_member(2, 9).with_phase(SupervisorPhase::RecoveringPosition)),
            RecoveryInProgressStarting(member_names(&[2])),
            "position recovery in progress",
        ),
        (
            two_down_and(down_member(2, 9).with_position_recovery_failures(1)),
            RecoveryInProgressStarting(member_names(&[2])),
            "position recovery is about to be retried",
        ),
    ]);
}

// Covers: S2
#[test]
fn finding_names_the_faulty_member_of_a_primary_component() {
    use crate::diagnosis::cluster_finding::ClusterFinding::PrimaryWritesStalled;
    let paused = |third| {
        all_reachable([primary_of_three(0).with_wsrep(|w| w.flow_control_active = true), primary_of_three(1), third])
    };
    let throttling = primary_of_three(2).with_wsrep(|w| w.flow_control_requested = true);
    let missing_table =
        primary_member(0, 9, &[0]).with_configured_cluster_size(1).with(|o| o.missing_tables = vec!["shop/t".into()]);
    let degraded = |primary_size, member_count, n| ClusterFinding::Degraded {
        primary_size,
        member_count,
        counts_stopped_member: false,
        unhealthy: member_names(&[n]),
        donors: Vec::new(),
    };
    assert_cluster_findings([
        (
            paused(throttling.clone().with(|o| o.monitoring.host.datadir_write_error = Some("a write hangs".into()))),
            PrimaryWritesStalled(WriteStallCause::DiskFull(member_names(&[2]))),
            "the member that requests flow control cannot write",
        ),
        (
            paused(throttling),
            PrimaryWritesStalled(WriteStallCause::FlowControl(member_names(&[2]))),
            "one member requests flow control",
        ),
        (
            paused(down_member(2, 9)),
            PrimaryWritesStalled(WriteStallCause::Unknown),
            "no running member requests flow control",
        ),
        (
            paused(down_member(2, 9).with(|o| o.monitoring.host.free_bytes = Some(0))),
            PrimaryWritesStalled(WriteStallCause::Unknown),
            "the full disk of a stopped member pauses nothing",
        ),
        (
            vec![
                reachable(primary_of_three(0)),
                reachable(primary_of_three(1).with_wsrep(|w| w.read_only = true)),
                unreachable_peer(2),
            ],
            ClusterFinding::Degraded {
                primary_size: 3,
                member_count: 3,
                counts_stopped_member: false,
                unhealthy: member_names(&[1, 2]),
                donors: Vec::new(),
            },
            "an unreachable agent does not hide another member's fault",
        ),
        (all_reachable([missing_table]), degraded(1, 1, 0), "a single-member cluster is not DegradedToOne"),
        (
            two_primaries_and(relayed_peer(down_member(2, 9), 0)),
            degraded(2, 3, 2),
            "a stopped member is unhealthy even if its status is relayed",
        ),
    ]);
}

// Covers: G1
#[test]
fn missing_bootstrap_instance_is_reported_only_if_all_are_empty_and_stopped() {
    let rows = [
        (reachable(empty_member(2)), true, "all members are empty and stopped"),
        (reachable(down_member(2, 9)), false, "one member has data"),
        (reachable(empty_member(2).with(|o| o.process = running(2, 0).process)), false, "one member is running"),
        (unreachable_peer(2), false, "one member is unreachable"),
    ];
    check_all_rows(rows, |(third, expected, description)| {
        let diagnosis = diagnose_peers(&with_member_config(
            vec![reachable(empty_member(0)), reachable(empty_member(1)), third],
            |m| m.bootstrap = false,
        ));
        assert_eq!(diagnosis.finding == ClusterFinding::FirstDeploy(None), expected, "{description}");
        let advises_designation = diagnosis.advice.steps == [OperatorStep::DesignateBootstrapInstance]
            && diagnosis.advice.automatic_action == AutomaticAction::Nothing;
        assert_eq!(advises_designation, expected, "{description}");
    });
}

// Covers: K1, G12
#[test]
fn causes_of_missing_primary_are_distinguished() {
    use crate::diagnosis::cluster_finding::ClusterFinding::AllNonPrimaryPartitioned;
    use crate::diagnosis::cluster_finding::ClusterFinding::DivergentHistoriesSafeToBootstrap;
    use crate::diagnosis::cluster_finding::ClusterFinding::MembersStuckAllAtStartup;
    use crate::diagnosis::cluster_finding::ClusterFinding::Unknown;
    let last = |n, seqno| down_member(n, seqno).safe_to_bootstrap().without_supervisor();
    let waiting =
        |third| all_reachable([member_waiting_for_primary(0, 9, 3), member_waiting_for_primary(1, 9, 3), third]);
    let no_log = || member_waiting_for_primary(2, 9, 3).with(|o| o.monitoring.log_findings.clear());
    assert_cluster_findings([
        (
            all_reachable([last(0, 8), last(1, 9), last(2, 9)]),
            DivergentHistoriesSafeToBootstrap(member_names(&[1, 2])),
            "reported even before the supervisors are started",
        ),
        (
            waiting(cut_off_from(no_log(), &[0])),
            AllNonPrimaryPartitioned { member_count: 3, has_links_down: true },
            "only a port probe shows the partition",
        ),
        (waiting(no_log()), MembersStuckAllAtStartup { member_count: 3 }, "no evidence of a partition"),
        (
            waiting(cut_off_from(member_waiting_for_primary(2, 9, 3), &[0])),
            MembersStuckAllAtStartup { member_count: 3 },
            "Galera relays around the broken link",
        ),
        (waiting(running(2, 9).with(|o| o.sql = SqlProbe::TimedOut)), Unknown, "a hung member may be primary"),
        (
            all_reachable([
                non_primary_member(0, 9, 1),
                down_member(1, 9),
                running(2, 9).with(|o| o.sql = SqlProbe::TimedOut),
            ]),
            Unknown,
            "a member without quorum is not the only survivor while another hangs",
        ),
    ]);
}

#[test]
fn service_is_not_promised_while_connections_do_not_reach_the_writer() {
    use protocol::types::writer::{ProxyContact, WriterStatus};
    let member = |n, proxy_contact| {
        primary_of_three(n).with(|o| o.writer = Some(WriterStatus { proxy_contact, ..writer_status(n, Some(2)) }))
    };
    let (reached, lost) = (|n| member(n, ProxyContact::Lasting), |n| member(n, ProxyContact::Lost));
    let beside =
        |writer| vec![reachable(cut_off_from(reached(0), &[2])), reachable(cut_off_from(reached(1), &[2])), writer];
    let rows = [
        (all_reachable([reached(0), reached(1), lost(2)]), NoWriter, "its SQL port is blocked"),
        (all_reachable([lost(0), lost(1), lost(2)]), Healthy, "the proxies are not deployed yet"),
        (beside(unreachable_peer(2)), NoWriter, "it accepts no new connections"),
        (beside(PeerStatus { galera_port: Some(PortProbe::Open), ..refusing_peer(2) }), Degraded, "its agent is down"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(diagnosed_code(&cluster_of_size(3), &peers), expected, "{case}")
    });
}

#[test]
fn cause_that_hides_all_agents_is_named() {
    let expired = |error: &str| {
        let finding = MemberFinding::AgentUnreachableCertificateExpired;
        (PollResult::InvalidResponse(error.into()), "certificates have expired", "rotate-certificates", finding)
    };
    let rows = [
        expired("invalid peer certificate: certificate expired"),
        expired("received fatal alert: CertificateExpired"),
        (
            PollResult::NoResponse("DNS lookup of a.bosh timed out".into()),
            "DNS does not resolve",
            "bosh-dns",
            MemberFinding::AgentUnreachableNameUnresolved,
        ),
    ];
    check_all_rows(rows, |(poll_result, cause, step, member_finding)| {
        let peers = [0, 1, 2].map(|n| PeerStatus { poll_result: poll_result.clone(), ..unreachable_peer(n) });
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert!(diagnosis.finding.to_string().contains(cause), "{diagnosis}");
        assert!(diagnosis.advice.first_steps_text().contains(step), "{diagnosis}");
        assert_eq!(diagnosis.members[0].finding, member_finding);
    });
}

// Covers: S5, S8
#[test]
fn member_that_answers_in_any_way_is_not_lost() {
    use crate::diagnosis::member_finding::MemberFinding::AgentUnreachableBadResponse;
    use crate::diagnosis::member_finding::MemberFinding::AgentUnreachableServerUp;
    use crate::diagnosis::member_finding::MemberFinding::ObserverPartitioned;
    let listens = PeerStatus { galera_port: Some(PortProbe::Open), ..unreachable_peer(2) };
    let agent_only = PeerPortProbes { name: "mysql/2".into(), agent: PortProbe::Open, galera: PortProbe::Refused };
    let witness = reachable(primary_of_two(0).with(|o| o.monitoring.peer_ports.push(agent_only)));
    let by_name =
        |n| reachable(primary_of_three(n).with_wsrep(|w| w.incoming_addresses = "a:3306,b:3306,c:3306".into()));
    assert_third_member_findings([
        (two_primaries_and(unauthorized_agent(2)), AgentUnreachableBadResponse, "the agent rejects the credentials"),
        (
            two_primaries_and(listens),
            AgentUnreachableServerUp { in_primary_component: false },
            "the Galera port is open",
        ),
        (
            vec![witness, reachable(primary_of_two(1)), unreachable_peer(2)],
            ObserverPartitioned(member_names(&[0])),
            "a peer reaches one of its ports",
        ),
        (
            vec![reachable(primary_member(0, 9, &[0, 2])), unreachable_peer(1), unreachable_peer(2)],
            AgentUnreachableServerUp { in_primary_component: true },
            "listed in wsrep_incoming_addresses",
        ),
        (
            vec![by_name(0), by_name(1), unreachable_peer(2)],
            AgentUnreachableServerUp { in_primary_component: true },
            "the cluster size implies that it is a member",
        ),
    ]);
}

// Covers: S9
#[test]
fn donor_is_read_locked_only_if_no_joiner_can_exist() {
    use crate::diagnosis::member_finding::MemberFinding::Donor;
    use crate::diagnosis::member_finding::MemberFinding::DonorReadLocked;
    let donor = || primary_of_three(2).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let sends = donor().with(|o| o.process.as_mut().unwrap().has_sst_script = true);
    let joiner = primary_of_three(1).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining);
    assert_third_member_findings([
        (
            all_reachable([primary_of_three(0), primary_of_three(1), donor()]),
            DonorReadLocked { recv_queue: 0 },
            "all others are Synced",
        ),
        (all_reachable([primary_of_three(0), primary_of_three(1), sends]), Donor, "the SST script is running"),
        (all_reachable([primary_of_three(0), joiner, donor()]), Donor, "another member is joining"),
        (
            vec![reachable(primary_of_three(0)), unreachable_peer(1), reachable(donor())],
            Donor,
            "an unreachable member may be the joiner",
        ),
    ]);
}

#[test]
fn startup_failure_causes_are_distinguished() {
    use protocol::types::disk_usage::DiskSpace;

    use crate::diagnosis::member_finding::MemberFinding::DiskFull;
    use crate::diagnosis::member_finding::MemberFinding::MemberDown;
    use crate::diagnosis::member_finding::MemberFinding::StartingPositionRecovery;
    use crate::diagnosis::member_finding::MemberFinding::StuckAtStartup;
    use crate::diagnosis::member_finding::MemberFinding::TlsFailure;
    use crate::diagnosis::member_finding::MemberFinding::UnknownPositionRecoveryFailing;
    const FAILED: &str = "WSREP: Handshake failed: certificate verify failed";
    let handshake_failed = |group| {
        two_down_and(
            member_waiting_for_primary(2, 9, group)
                .with(|o| o.monitoring.log_findings.extend(log_markers_of_last_run(FAILED))),
        )
    };
    let recovering = |times| {
        running(2, 9).with_position_recovery_failures(times).with(|o| o.process.as_mut().unwrap().is_offline_run = true)
    };
    let torn = down_member(2, 9)
        .with_unknown_position(UnknownPositionReason::NoPosition)
        .without_supervisor()
        .with(|o| o.member_state.integrity = StateIntegrity::Unreadable("torn".into()));
    let free = |bytes| two_down_and(down_member(2, 9).with(|o| o.monitoring.host.free_bytes = Some(bytes)));
    assert_third_member_findings([
        (handshake_failed(1), TlsFailure(FAILED.into()), "still alone after the failed handshake"),
        (
            handshake_failed(2),
            StuckAtStartup { component_size: Some(2), has_stale_view: false },
            "connected to a peer despite the failed handshake",
        ),
        (two_down_and(recovering(1)), StartingPositionRecovery, "first retry of position recovery"),
        (
            two_down_and(recovering(9)),
            UnknownPositionRecoveryFailing(recovering(9).position_status),
            "position recovery keeps failing",
        ),
        (
            two_down_and(torn),
            MemberDown(SupervisorPresence::Unsupervised("not there".into())),
            "the supervisor has not inspected the data yet",
        ),
        (
            free((160 << 20) - 1),
            DiskFull(DiskFault::DatadirFull(DiskSpace { free_bytes: (160 << 20) - 1, usage: None }), None),
            "free space just below the minimum",
        ),
        (free(160 << 20), MemberDown(SupervisorPresence::Supervised("waits".into())), "free space at the minimum"),
    ]);
}

#[test]
fn joiner_that_finds_no_component_is_reported_as_failing() {
    use crate::diagnosis::member_finding::MemberFinding::MemberCrashLoop;
    use crate::diagnosis::member_finding::MemberFinding::MemberDown;
    use crate::diagnosis::member_finding::MemberFinding::StartingSqlNotOpen;
    use crate::diagnosis::member_finding::MemberFinding::TlsFailure;
    const STARTED: &str = "[Note] Starting MariaDB 10.11.19 as process 7";
    const REFUSED: &str = "[Warning] WSREP: read_handler(): tlsv1 alert unknown ca";
    const JOINED: &str = "[Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3";
    let with_log = |member: Observation, crashes, log: &[&str]| {
        two_primaries_and(reachable(member.with(|o| {
            (o.monitoring.crashes.consecutive, o.monitoring.log_findings) =
                (crashes, log_markers_of_last_run(&log.join("\n")))
        })))
        .to_vec()
    };
    let starts = || running(2, 9).with(|o| o.process_uptime_secs = Some(5));
    assert_third_member_findings([
        (with_log(starts(), 0, &[STARTED, REFUSED]), TlsFailure(REFUSED.into()), "its certificate is rejected"),
        (
            with_log(starts(), 3, &[STARTED, REFUSED]),
            TlsFailure(REFUSED.into()),
            "its certificate is rejected at every start",
        ),
        (
            with_log(down_member(2, 9), 1, &[STARTED, REFUSED]),
            TlsFailure(REFUSED.into()),
            "down between two rejected starts",
        ),
        (
            with_log(down_member(2, 9), 0, &[STARTED, REFUSED]),
            MemberDown(SupervisorPresence::Supervised("waits".into())),
            "stopped deliberately after the failure",
        ),
        (
            with_log(down_member(2, 9), 1, &[REFUSED]),
            MemberDown(SupervisorPresence::Supervised("waits".into())),
            "crashed after a long run",
        ),
        (
            with_log(starts(), 3, &[STARTED, REFUSED, JOINED]),
            StartingSqlNotOpen { is_joining: true },
            "another peer accepted it",
        ),
        (
            with_log(starts(), 2, &[STARTED]),
            StartingSqlNotOpen { is_joining: true },
            "two crashes are not yet a crash loop",
        ),
        (
            with_log(starts(), 3, &[STARTED]),
            MemberCrashLoop { consecutive_crashes: 3, last_exit: None },
            "crash loop without a TLS error, as if only its peers use TLS",
        ),
    ]);
}

// Covers: H13
#[test]
fn stopped_member_needs_an_sst_only_if_the_gcache_lacks_its_next_transaction() {
    let cached = |n| primary_of_two(n).with_wsrep(|w| w.local_cached_downto = Some(7));
    let stopped_at = |seqno| all_reachable([cached(0), cached(1), down_member(2, seqno)]);
    assert_third_member_findings([
        (stopped_at(5), MemberFinding::StaleMemberNeedsSst(7), "seqno 6 is gone"),
        (stopped_at(6), MemberFinding::MemberDown(SupervisorPresence::Supervised("waits".into())), "seqno 7 is cached"),
    ]);
}

#[test]
fn joiner_whose_donors_all_differ_needs_a_confirmation() {
    let cached = |n| primary_of_two(n).with_wsrep(|w| w.local_cached_downto = Some(7));
    let beside_differing = |third| all_reachable([cached(0).differing(), cached(1).differing(), third]);
    let waits = || MemberFinding::DonorsDiffer(member_names(&[0, 1]));
    let joins = MemberFinding::MemberDown(SupervisorPresence::Supervised("waits".into()));
    assert_third_member_findings([
        (beside_differing(empty_member(2)), waits(), "new disk"),
        (beside_differing(down_member(2, 5)), waits(), "too far behind for IST"),
        (beside_differing(down_member(2, 6)), joins, "an IST is enough"),
        (all_reachable([cached(0).differing(), cached(1), empty_member(2)]), MemberFinding::NoData, "one donor agrees"),
    ]);
    let advice = diagnose_peers(&beside_differing(empty_member(2))).advice;
    assert!(advice.first_steps_text().contains("galera-ctl repair --from MEMBER"), "{advice:?}");
}

#[test]
fn hanging_logins_are_reported_in_seconds() {
    let hanging = primary_of_three(2).with(|o| o.sql = SqlProbe::Open { latency_ms: 12_500 });
    let diagnosis = diagnose_peers(&all_reachable([primary_of_three(0), primary_of_three(1), hanging]));
    assert_eq!(diagnosis.members[2].finding, MemberFinding::LoginsHang(12));
}

#[test]
fn rejoin_after_failed_ddl_is_promised_only_with_a_cluster_to_join() {
    use protocol::fixtures::removed_over_ddl;
    let failed_with_1062 = |o: &mut Observation| {
        o.member_state.data.inconsistency =
            Some(protocol::state::Inconsistency::FailedDdl(protocol::state::FailedDdl { seqno: 9, error: Some(1062) }))
    };
    let voted = |o: &mut Observation| {
        let line = "[Note] WSREP: Member 0(a) initiates vote on 28-9e:9,b05e72fa:  Error_code: 1062;";
        o.monitoring.log_findings = galera::log_markers::log_markers_of_last_run(line);
    };
    assert_third_member_findings([
        (
            two_primaries_and(reachable(after_failed_ddl(None))),
            MemberFinding::InconsistentAfterFailedDdl { error: Some(1969), obstacle: None },
            "the others are serving",
        ),
        (
            two_down_and(after_failed_ddl(None)),
            MemberFinding::Inconsistent {
                succeeded_alone: false,
                unsupervised: false,
                table: None,
                ddl_error: Some(1969),
            },
            "the others are down",
        ),
        (
            all_reachable([
                removed_over_ddl(0, 9, 9).with(failed_with_1062),
                removed_over_ddl(1, 9, 9),
                removed_over_ddl(2, 9, 12),
            ]),
            MemberFinding::InconsistentLikeAllReachable { error: Some(1062) },
            "the statement has removed all, and only an applier knows its error",
        ),
        (
            all_reachable([primary_of_two(0).with(voted), primary_of_two(1), removed_over_ddl(2, 9, 9)]),
            MemberFinding::InconsistentAfterFailedDdl { error: Some(1062), obstacle: None },
            "a writer that could not send its vote",
        ),
    ]);
}

#[test]
fn failed_sst_is_attributed_to_the_member_that_logged_the_error() {
    use MemberFinding::{JoiningAfterDonorFailure, MemberOk, SstStuckOwnError};
    use SstRole::{Donor, Joiner};
    let own_error = |role| SstStuckOwnError(role, "no space left".into());
    let rows = [
        (Donor, empty_member(2), [own_error(Donor), JoiningAfterDonorFailure("mysql/0".into())], "the donor failed"),
        (Joiner, empty_member(2), [MemberOk, own_error(Joiner)], "the joiner failed"),
        (Donor, primary_of_three(2), [MemberOk, MemberOk], "the joiner has joined since"),
    ];
    check_all_rows(rows, |(failed_role, joiner, expected, description)| {
        let logged = |member: Observation, role| {
            let error = (role == failed_role).then(|| "no space left".into());
            member.with(|o| o.monitoring.sst_failure = Some(SstFailure { role, logged_at: String::new(), error }))
        };
        let peers = all_reachable([logged(primary_of_three(0), Donor), primary_of_three(1), logged(joiner, Joiner)]);
        let members = diagnose_peers(&peers).members;
        assert_eq!([0, 2].map(|n| members[n].finding.clone()), expected, "{description}");
    });
}

#[test]
fn evidence_names_unhealthy_and_unreachable_members() {
    let unhealthy = diagnose_peers(&two_primaries_and(reachable(down_member(2, 9))));
    assert_eq!(unhealthy.evidence, [ClusterEvidence::UnhealthyMember(Box::new(unhealthy.members[2].clone()))]);
    let unreachable =
        diagnose_peers(&[reachable(primary_of_three(0)), reachable(primary_of_three(1)), unreachable_peer(2)]);
    assert_eq!(
        unreachable.evidence,
        [ClusterEvidence::UnreachableMember("mysql/2".into(), unreachable_peer(2).unreachable_reason().unwrap())]
    );
}

// Covers: S10
#[test]
fn second_poll_reports_previous_finding_only_if_it_changed() {
    let (before, now) = (
        two_primaries_and(unauthorized_agent(2)),
        all_reachable([primary_of_three(0), primary_of_three(1), primary_of_three(2)]),
    );
    let diagnosis = confirm_diagnosis((&diagnose_peers(&before), &before), diagnose_peers(&now), &now, 5);
    let member_evidence: Vec<_> = diagnosis.members.into_iter().map(|m| m.evidence).collect();
    assert_eq!(
        member_evidence,
        [
            vec![],
            vec![],
            vec![MemberEvidence::PreviousFinding(5, Box::new(MemberFinding::AgentUnreachableBadResponse))]
        ]
    );
}
