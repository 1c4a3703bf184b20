//! Tests of the warnings, and of the advice and JSON that accompany them.

use galera::grastate::Grastate;
use galera::log_markers::log_markers_of_last_run;
use protocol::state::MemberStateFields;
use protocol::types::datadir::FileState;
use protocol::types::epoch::{Epoch, EpochHistory};
use protocol::types::observation::{CertificateExpiry, PositionRegression, SupervisorPollResult};
use protocol::types::position_status::{PositionSource, PositionStatus};

use super::*;

// An upper bound can prove which member is the most advanced. The advice must not promise an automatic recovery that
// the supervisors leave to the errand.
// Covers: R5
#[test]
fn errand_is_advised_when_auto_recovery_is_errand() {
    let errand = |o: Observation| reachable(o.with(|o| o.member.auto_recovery = Some(AutoRecovery::Errand)));
    let diagnosis = diagnose(
        &cluster_of_size(3),
        &[errand(down_member(0, 9).with_upper_bound_only()), errand(down_member(1, 9)), errand(down_member(2, 9))],
    );
    assert_eq!(diagnosis.code, ClusterCode::NoQuorum, "{diagnosis}");
    assert!(
        diagnosis.advice.steps == [OperatorStep::RunBootstrapErrand("mysql/1".into())]
            && diagnosis.advice.automatic_action_text() == "nothing",
        "{diagnosis}"
    );
}

// Covers: S12, S19, Q10, Q13
#[test]
fn each_condition_raises_its_warning() {
    let codes = |cluster: &ClusterTopology, peers: &[PeerStatus]| -> Vec<WarningCode> {
        diagnose(cluster, peers).warnings.iter().map(ClusterWarning::code).collect()
    };
    let full = |n| primary_of_three(n).with(|o| o.monitoring.host.free_bytes = Some(0));
    let zeroed = down_member(0, 9).with(|o| {
        o.disk.grastate =
            FileState::Present(Grastate { version: "2.1".into(), uuid: Uuid::NIL, seqno: -1, safe_to_bootstrap: true });
    });
    let old = down_member(2, 3).with(|o| {
        o.position_status = PositionStatus::Known { position: position_at(3), source: PositionSource::CleanShutdown }
    });
    let caches = |n| primary_of_two(n).with_wsrep(|w| w.local_cached_downto = Some(7));
    let crashed = |times| primary_of_three(1).with(|o| o.monitoring.crashes.last_hour_count = times);
    let regressed = primary_of_three(1).with(|o| {
        if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
            supervisor.position_regression =
                Some(PositionRegression { previous: position_at(64), current: position_at(9) });
        }
    });
    let healthy = || all_reachable([primary_of_three(0), primary_of_three(1), primary_of_three(2)]);
    let with = |n: usize, peer: PeerStatus| {
        let mut v = healthy();
        v[n] = peer;
        v
    };
    let expiring = |days_left| Some(CertificateExpiry { property: "tls.server.certificate".into(), days_left });
    let rows = [
        (healthy(), None, "healthy cluster"),
        (
            all_reachable([0, 1, 2].map(|n| {
                primary_of_three(n).with_wsrep(|w| (w.cluster_size, w.incoming_addresses) = (4, "a,b,c,".into()))
            })),
            Some(WarningCode::UnexpectedMember),
            "a foreign garbd has a vote",
        ),
        (two_primaries_and(unreachable_peer(2)), Some(WarningCode::QuorumAtRisk), "two members are left (Q13)"),
        (all_reachable([primary_member(0, 9, &[0])]), Some(WarningCode::QuorumAtRisk), "one member"),
        (
            all_reachable([0, 1].map(|n| primary_of_two(n).with_configured_cluster_size(2))),
            Some(WarningCode::WeakTopology),
            "two members (Q13)",
        ),
        (
            all_reachable([full(0), full(1), primary_of_three(2)]),
            Some(WarningCode::DiskNearlyFull),
            "shared storage (S19)",
        ),
        (
            with(0, reachable(primary_of_three(0).with(|o| o.monitoring.host.free_bytes = Some(300 << 20)))),
            Some(WarningCode::DiskNearlyFull),
            "little free disk space",
        ),
        (
            with(
                0,
                reachable(primary_of_three(0).with(|o| o.monitoring.host.next_expiring_certificate = expiring(30))),
            ),
            None,
            "a certificate with a month left",
        ),
        (
            with(
                0,
                reachable(primary_of_three(0).with(|o| o.monitoring.host.next_expiring_certificate = expiring(29))),
            ),
            Some(WarningCode::CertificateExpiring),
            "a certificate with 29 days left",
        ),
        (
            with(0, reachable(primary_of_three(0).with(|o| o.monitoring.host.write_latency_ms = Some(999)))),
            None,
            "disk latency below the threshold",
        ),
        (
            with(0, reachable(primary_of_three(0).with(|o| o.monitoring.host.write_latency_ms = Some(1000)))),
            Some(WarningCode::MemberTooSlow),
            "disk latency at the threshold (S2)",
        ),
        (
            with(0, reachable(primary_of_three(0).with_peer_probes(&[1], PortProbe::NoResponse))),
            Some(WarningCode::NetworkFault),
            "a healthy member does not respond to a peer's probe (S4)",
        ),
        (
            all_reachable([
                primary_of_three(0).with_peer_probes(&[1], PortProbe::Refused),
                primary_of_three(1),
                primary_of_three(2),
            ]),
            Some(WarningCode::NetworkFault),
            "a member listens, but connections to it are rejected (S4)",
        ),
        (
            all_reachable([
                primary_of_three(0).with_peer_probes(&[2], PortProbe::Refused),
                primary_of_three(1),
                primary_of_three(2).with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent),
            ]),
            None,
            "an inconsistent member closes its port, which is no broken link",
        ),
        (
            with(
                0,
                reachable(primary_of_three(0).with_wsrep(|w| w.quorum_override_options = vec!["pc.ignore_sb".into()])),
            ),
            Some(WarningCode::UnsafeSetting),
            "pc.ignore_sb is set",
        ),
        (
            with(
                0,
                reachable(
                    primary_of_three(0).with_wsrep(|w| w.quorum_override_options = vec!["pc.ignore_quorum".into()]),
                ),
            ),
            Some(WarningCode::UnsafeSetting),
            "pc.ignore_quorum is set",
        ),
        (
            with(0, reachable(primary_of_three(0).with(|o| o.member.version = "1".into()))),
            Some(WarningCode::DeployIncomplete),
            "rolling update",
        ),
        (
            with(
                0,
                reachable(primary_of_three(0).with(|o| {
                    o.member.expected_members.pop();
                })),
            ),
            Some(WarningCode::DeployIncomplete),
            "deploy in progress (S6)",
        ),
        (
            with(0, reachable(primary_of_three(0).with_wsrep(|w| w.evs_evict_list = STATE_UUID.to_string()))),
            Some(WarningCode::NetworkFault),
            "evicted",
        ),
        (
            with(
                0,
                reachable(
                    primary_of_three(0).with(|o| o.supervisor = SupervisorPollResult::Absent { reason: String::new() }),
                ),
            ),
            Some(WarningCode::SupervisorNotRunning),
            "mariadbd runs without its supervisor",
        ),
        (
            all_reachable([zeroed, down_member(1, 9), down_member(2, 9)]),
            Some(WarningCode::UnsafeSetting),
            "zero UUID, safe = 1",
        ),
        (
            all_reachable([down_member(0, 8).safe_to_bootstrap(), down_member(1, 9), down_member(2, 9)]),
            Some(WarningCode::UnsafeSetting),
            "safe_to_bootstrap on a member that is behind",
        ),
        (with(1, reachable(crashed(2))), None, "two crashes are below the threshold (T12)"),
        (
            with(1, reachable(crashed(3))),
            Some(WarningCode::MemberCrashLoop),
            "three crashes, each followed by a recovery (T12)",
        ),
        (with(1, reachable(regressed)), Some(WarningCode::DiskUnreliable), "the disk lost the last 55 commits (T9)"),
        (
            with(
                1,
                reachable(
                    primary_of_three(1)
                        .with(|o| o.monitoring.quarantined_dirs = vec!["/store/data.quarantined-1".into()]),
                ),
            ),
            Some(WarningCode::DataQuarantined),
            "a quarantined data directory exists (T9)",
        ),
        (
            with(1, reachable(primary_of_three(1).with(|o| o.member_state.record_sst_fsync_failure()))),
            Some(WarningCode::DiskUnreliable),
            "the fsync after an SST failed",
        ),
        (
            with(1, reachable(primary_of_three(1).with_member_state(state_with_epochs(&[(7, 0)])))),
            Some(WarningCode::PossibleDataLoss),
            "conflicting epoch history",
        ),
        (
            with(1, reachable(primary_of_three(1).with_member_state(state_with_epochs(&[(1, 0), (2, 5)])))),
            None,
            "a newer epoch that the peers will learn soon",
        ),
        (
            all_reachable([caches(0), caches(1), old]),
            Some(WarningCode::IstWindowShort),
            "down for longer than the gcache covers",
        ),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        let actual = codes(&cluster_of_size(u32::try_from(peers.len()).unwrap()), &peers);
        assert_eq!(actual.first().copied().filter(|_| expected.is_none()), None, "{description}: {actual:?}");
        assert!(expected.is_none_or(|e| actual.contains(&e)), "{description}: {actual:?}");
    });
    let zones = |zones: [&str; 3]| {
        let mut cluster = cluster_of_size(3);
        for (member, zone) in cluster.members.iter_mut().zip(zones) {
            member.az = Some(zone.into());
        }
        let peers = [reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)];
        let peers: Vec<PeerStatus> =
            peers.into_iter().zip(&cluster.members).map(|(v, m)| PeerStatus { member: m.clone(), ..v }).collect();
        codes(&cluster, &peers)
    };
    assert_eq!(
        zones(["z1", "z2", "z2"]),
        [WarningCode::AzUnreachable, WarningCode::WeakTopology],
        "an AZ is down (S12)"
    );
    assert_eq!(zones(["z1", "z2", "z3"]), [], "no common cause");
    assert!(zones(["z1", "z1", "z1"]).contains(&WarningCode::WeakTopology));
}

#[test]
fn diagnosis_serializes_codes_by_name() {
    let diagnosis = diagnose(&cluster_of_size(3), &two_primaries_and(unreachable_peer(2)));
    let json = serde_json::to_value(&diagnosis).unwrap();
    assert_eq!((&json["code"], &json["members"][2]["code"]), (&"Degraded".into(), &"AgentUnreachable".into()));
    let commands = serde_json::json!([{ "member": null, "command": "bosh cck", "last_resort": false }]);
    assert_eq!(json["advice"]["commands"], commands, "commands are listed separately from the text");
    assert!(diagnosis.to_string().lines().all(|l| l.chars().count() <= 80), "{diagnosis}");
}

fn state_excluding_mysql_2() -> MemberState {
    let first = epoch_history(&[(1, 0)]).latest().cloned().unwrap();
    let epoch = Epoch { excluded: vec!["mysql/2: all".to_owned().into()], ..first };
    MemberStateFields::default()
        .with(|s| {
            s.data.epoch_id = Some(epoch.id);
            s.epoch_history = EpochHistory::default().with_epoch(epoch);
        })
        .into()
}

// Covers: R5
#[test]
fn advice_names_members_that_do_not_rejoin_automatically() {
    let ahead = down_member(2, 12).with(|o| o.member_state.mark_diverged(Some(position_at(9))));
    let rows = [
        (
            all_reachable([primary_member(0, 9, &[0]), down_member(1, 9), down_member(2, 9)]),
            "Automatic: missing members join when",
            "all members join automatically",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), down_member(1, 9), ahead.clone()]),
            "Automatic: mysql/2 stays out until an operator acts; mysql/1 joins when",
            "one member needs an operator",
        ),
        (
            vec![
                reachable(primary_member(0, 9, &[0]).with_member_state(state_excluding_mysql_2())),
                reachable(down_member(1, 9)),
                unreachable_peer(2),
            ],
            "Automatic: missing members join when they are running and reachable; members excluded when mysql/0 \
             was bootstrapped join only if the cluster has all their commits (mysql/2: all)",
            "an unreachable member was excluded by a forced bootstrap",
        ),
        (
            two_primaries_and(reachable(ahead)),
            "Automatic: mysql/2 stays out until an operator acts. First",
            "no member joins automatically",
        ),
        (
            all_reachable([primary_member(0, 9, &[0]), down_member(1, 9).fenced(), down_member(2, 9)]),
            "If it has crashed, the fences expire within 60 s",
            "fences expire",
        ),
    ];
    check_all_rows(rows, |(peers, expected, description)| {
        let advice = diagnose(&cluster_of_size(3), &peers).advice.to_string();
        assert!(advice.contains(expected), "{description}: {advice}");
    });
}

#[test]
fn inconsistent_member_that_alone_succeeded_is_distinguished() {
    let vote = |vote_result: &str| {
        let line = format!(
            "2026-12-01  0:20:40 7 [ERROR] WSREP: Vote {vote_result} on {STATE_UUID}:2692 is inconsistent with group. \
             Leaving cluster."
        );
        primary_of_three(2)
            .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Inconsistent)
            .with(|o| o.monitoring.log_findings = log_markers_of_last_run(&line))
    };
    for (vote_result, succeeded_alone) in [("0 (success)", true), ("fe9060369ebaa011", false)] {
        let diagnosis = diagnose(&cluster_of_size(3), &two_primaries_and(reachable(vote(vote_result))));
        let member = diagnosis.members.iter().find(|m| m.name == "mysql/2").unwrap();
        assert_eq!(member.code, MemberCode::Inconsistent);
        assert_eq!(
            member.message().contains("A statement succeeded here but failed on the others"),
            succeeded_alone,
            "{}",
            member.message()
        );
    }
}

#[test]
fn quarantine_warning_includes_the_reason() {
    let quarantined = primary_of_three(1).with(|o| {
        o.monitoring.quarantined_dirs = vec!["/store/data.abandoned-1".into(), "/store/data.quarantined-2".into()]
    });
    let diagnosis =
        diagnose(&cluster_of_size(3), &all_reachable([primary_of_three(0), quarantined, primary_of_three(2)]));
    let expected = "abandoned by an operator: /store/data.abandoned-1; the cluster may lack some of its commits: \
                    /store/data.quarantined-2";
    assert!(diagnosis.warnings.iter().any(|w| w.to_string().contains(expected)), "{:?}", diagnosis.warnings);
}
