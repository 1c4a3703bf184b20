//! Table tests of the forecast, and golden tests against `spec/golden/forecast`. Regenerate the golden files with
//! `GOLDEN=write cargo test forecast`.

use galera::garbd_log::GarbdComponent;
use galera::table_test::check_all_rows;
use galera::timestamp::Timestamp;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
use protocol::fixtures::*;
use protocol::rules::bootstrap::{BootstrapRefused, MemberBlockerOrLoss};
use protocol::state::UnsyncedSst;
use protocol::types::arbitrator::{ArbitratorPollResult, ArbitratorStatus};
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::cluster_topology::Arbitrator;
use protocol::types::gcache_and_write_rate::WriteRate;
use protocol::types::journal_stats::SstMeasurement;
use protocol::types::observation::{Observation, SupervisorPhase};

use super::impact::{AutoRecoveryMethod, CommitLossRisk, FailureImpact, RecoveryObstacle, RejoinMethod};
use super::render::{render_forecast_json, render_forecast_page};
use super::*;

#[derive(Clone)]
struct TestTopology(ClusterTopology, Vec<PeerStatus>);

/// Builds a cluster with one member per entry of `zones`. The first `serving` members are Synced, with increasing
/// seqnos as if polled one after another; the rest are unreachable.
fn topology_in_zones(zones: &[u32], serving: u32) -> TestTopology {
    let (all, voters) = (u32::try_from(zones.len()).unwrap(), Vec::from_iter(0..serving));
    let mut cluster = cluster_of_size(all);
    cluster.members.iter_mut().zip(zones).for_each(|(m, zone)| m.az = Some(format!("z{zone}")));
    let serves = |n: u32| {
        let o = primary_member(n, 9 + u64::from(n), &voters)
            .with_configured_cluster_size(all)
            .with_phase(SupervisorPhase::Serving)
            .with_saved_view(saved_view(n, 4, &voters));
        o.caught_up_with_view().with(|o| {
            o.capacity.flushes_log_at_commit = Some(true);
            (o.capacity.gcache_bytes, o.capacity.datadir_bytes) = (Some(512 << 20), Some(20 << 30));
            o.capacity.write_rate = Some(WriteRate { bytes: 300 << 20, window_secs: 1800 });
        })
    };
    TestTopology(
        cluster,
        (0..all).map(|n| if n < serving { reachable(serves(n)) } else { unreachable_peer(n) }).collect(),
    )
}

fn three_members() -> TestTopology {
    topology_in_zones(&[1, 2, 3], 3)
}

fn two_members_and_arbitrator(zone: &str) -> TestTopology {
    members_and_arbitrator(2, zone)
}

fn members_and_arbitrator(members: u32, zone: &str) -> TestTopology {
    let (name, id) = ("arbitrator/0".to_owned(), String::new);
    let component = Some(GarbdComponent { is_primary: true, voter_count: members + 1 });
    let report = ArbitratorStatus { name: name.clone(), id: id(), component, group_name: None, detail: id() };
    let status = ArbitratorPollResult { name: name.clone(), status: Some(report), unreachable_reason: None };
    let mut topology = topology_in_zones(&Vec::from_iter(1..=members), members);
    let voters = Vec::from_iter((0..members).chain([7]));
    for n in 0..members {
        topology = topology.map_member(n, |o| {
            let o = o.with_saved_view(saved_view(n, 4, &voters)).with(|o| o.arbitrators = vec![status.clone()]);
            o.with_wsrep(|w| {
                (w.cluster_size, w.incoming_addresses) = (members + 1, format!("{},", w.incoming_addresses))
            })
        });
    }
    topology.0.arbitrators.push(Arbitrator { name, id: id(), az: Some(zone.into()), address: id() });
    topology
}

impl TestTopology {
    fn map_member(mut self, n: u32, change: impl Fn(Observation) -> Observation) -> TestTopology {
        let peer = &mut self.1[n as usize];
        *peer = peer.observation().cloned().map(change).map_or(peer.clone(), reachable);
        self
    }

    fn map_members(self, change: impl Fn(Observation) -> Observation) -> TestTopology {
        (0..self.1.len() as u32).fold(self, |topology, n| topology.map_member(n, &change))
    }

    fn with_third_member(mut self, peer: PeerStatus) -> TestTopology {
        self.1[2] = peer;
        self
    }

    fn run_forecast(&self) -> FailureForecast {
        forecast_failures(&self.0, &self.1).unwrap()
    }

    fn find_case(&self, kind: FailureKind, targets: &str) -> ScenarioForecast {
        self.run_forecast()
            .cases
            .into_iter()
            .find(|c| c.failure.kind == kind && c.failure.targets.join(" ") == targets)
            .unwrap()
    }
}

fn with_errand_recovery(o: Observation) -> Observation {
    o.with(|o| o.member.auto_recovery = Some(AutoRecovery::Errand))
}

fn with_unsynced_commits(o: Observation) -> Observation {
    o.with(|o| o.capacity.flushes_log_at_commit = Some(false))
}

fn with_write_volume(mib: u64) -> impl Fn(Observation) -> Observation {
    move |o| o.with(|o| o.capacity.write_rate = Some(WriteRate { bytes: mib << 20, window_secs: 1800 }))
}

#[test]
fn forecasts_impact_after_repair() {
    use super::impact::FailureImpact::*;
    use super::scenario::FailureKind::*;
    let emptied =
        StaysDown(RecoveryObstacle::BootstrapRefused(BootstrapRefused::MayHaveLostData(vec!["mysql/1".into()])));
    let lags =
        topology_in_zones(&[1, 2, 3], 2).map_members(|o| o.with(|o| o.member_state.last_view.apply_checkpoint = None));
    let unknown = BootstrapRefused::NotCaughtUp(vec![(
        "mysql/2".into(),
        MemberBlockerOrLoss::Unreachable(unreachable_peer(2).unreachable_reason().unwrap()),
    )]);
    let rows = [
        (three_members(), VmPowerLoss, "mysql/0", KeepsQuorum, "two of three keep quorum"),
        (three_members(), AzPartition, "z1", KeepsQuorum, "two of three keep quorum in a partition"),
        (
            three_members(),
            TwoVmPowerLoss,
            "mysql/1 mysql/2",
            RecoversAutomatically(AutoRecoveryMethod::PcRecovery),
            "the member polled first does not count as behind",
        ),
        (
            three_members(),
            FullPartition,
            "",
            RecoversAutomatically(AutoRecoveryMethod::ComponentMerge),
            "all members keep running",
        ),
        (
            three_members(),
            TotalPowerLoss,
            "",
            RecoversAutomatically(AutoRecoveryMethod::PcRecovery),
            "all have the saved view",
        ),
        (
            three_members(),
            TotalPowerAndDiskLoss,
            "mysql/1",
            emptied,
            "the member that lost its disk may have been ahead",
        ),
        (
            three_members().map_members(with_errand_recovery),
            TotalPowerLoss,
            "",
            RecoversAutomatically(AutoRecoveryMethod::PcRecovery),
            "PC recovery does not need the errand",
        ),
        (
            three_members().map_members(with_errand_recovery),
            TwoVmPowerLoss,
            "mysql/1 mysql/2",
            StaysDown(RecoveryObstacle::ErrandRequired),
            "the survivor may be behind",
        ),
        (
            three_members().map_members(Observation::in_maintenance),
            TotalPowerLoss,
            "",
            StaysDown(RecoveryObstacle::Maintenance),
            "maintenance mode blocks the restart",
        ),
        (
            three_members().map_members(Observation::in_maintenance),
            FullPartition,
            "",
            RecoversAutomatically(AutoRecoveryMethod::ComponentMerge),
            "Galera merges components even in maintenance mode",
        ),
        (
            three_members().map_member(1, Observation::without_supervisor),
            TotalPowerLoss,
            "",
            StaysDown(RecoveryObstacle::NoSupervisor),
            "an unmonitored supervisor stays stopped",
        ),
        (
            topology_in_zones(&[1, 2, 1], 3),
            AzPowerLoss,
            "z1",
            RecoversAutomatically(AutoRecoveryMethod::PcRecovery),
            "the failed AZ has the majority",
        ),
        (topology_in_zones(&[1, 2, 1], 3), AzPartition, "z1", KeepsQuorum, "the partitioned AZ keeps quorum"),
        (
            topology_in_zones(&[1, 2, 1, 2], 4),
            AzPartition,
            "z1",
            RecoversAutomatically(AutoRecoveryMethod::ComponentMerge),
            "half is no quorum",
        ),
        (topology_in_zones(&[1, 2, 3, 1, 2], 5), TwoVmPowerLoss, "mysql/0 mysql/1", KeepsQuorum, "three of five"),
        (
            topology_in_zones(&[1, 2, 3, 1, 2], 3),
            VmPowerLoss,
            "mysql/0",
            KeepsQuorum,
            "quorum is computed from the current view",
        ),
        (
            topology_in_zones(&[1, 2, 3], 2),
            TotalPowerLoss,
            "",
            RecoversAutomatically(AutoRecoveryMethod::PcRecovery),
            "the missing member was not in the view",
        ),
        (
            lags,
            TotalPowerLoss,
            "",
            StaysDown(RecoveryObstacle::BootstrapRefused(unknown)),
            "the missing member may have commits that the others had not applied",
        ),
        (
            topology_in_zones(&[1], 1),
            VmPowerLoss,
            "mysql/0",
            RecoversAutomatically(AutoRecoveryMethod::PcRecovery),
            "single member",
        ),
        (
            topology_in_zones(&[1], 1),
            DiskLoss,
            "mysql/0",
            BootstrapsEmpty,
            "no member has state from an earlier cluster",
        ),
        (two_members_and_arbitrator("z3"), AzPowerLoss, "z1", KeepsQuorum, "the arbitrator votes"),
        (
            two_members_and_arbitrator("z1"),
            AzPowerLoss,
            "z1",
            RecoversAutomatically(AutoRecoveryMethod::Bootstrap),
            "the arbitrator fails together with the member",
        ),
        (
            two_members_and_arbitrator("z3"),
            TotalPowerLoss,
            "",
            RecoversAutomatically(AutoRecoveryMethod::Bootstrap),
            "the arbitrator saves no view, so PC recovery is impossible",
        ),
        (
            members_and_arbitrator(1, "z2"),
            FullPartition,
            "",
            RecoversAutomatically(AutoRecoveryMethod::Bootstrap),
            "the only member does not wait for the repair",
        ),
        (
            two_members_and_arbitrator("z3").map_members(with_errand_recovery),
            TotalPowerLoss,
            "",
            StaysDown(RecoveryObstacle::ErrandRequired),
            "the bootstrap after losing the arbitrator needs the errand",
        ),
    ];
    check_all_rows(rows, |(topology, kind, targets, impact, description)| {
        assert_eq!(topology.find_case(kind, targets).after_repair, impact, "{description}")
    });
}

#[test]
fn forecasts_impact_during_failure() {
    let survivor = three_members().find_case(FailureKind::TwoVmPowerLoss, "mysql/0 mysql/1").during_failure;
    assert!(
        matches!(&survivor, FailureImpact::StaysDown(RecoveryObstacle::BootstrapRefused(BootstrapRefused::Unreachable(names))) if names.len() == 2)
    );
    assert_eq!(
        three_members().find_case(FailureKind::TotalPowerLoss, "").during_failure,
        FailureImpact::StaysDown(RecoveryObstacle::NoMemberRunning)
    );
}

#[test]
fn forecasts_rejoin_method() {
    let donor = |o: Observation| o.with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let copied =
        |o: Observation| o.with(|o| o.member_state.data.unsynced_sst = Some(UnsyncedSst::InBoot(OPERATION_ID)));
    let maintained = || three_members().map_members(Observation::in_maintenance);
    let rows = [
        (
            three_members(),
            FailureKind::VmPowerLoss,
            "mysql/2",
            RejoinMethod::Ist,
            "the member polled last does not count as ahead",
        ),
        (
            three_members().map_members(donor),
            FailureKind::VmPowerLoss,
            "mysql/2",
            RejoinMethod::Ist,
            "a running backup will have finished",
        ),
        (
            three_members().map_member(2, copied),
            FailureKind::VmPowerLoss,
            "mysql/2",
            RejoinMethod::Sst,
            "the last SST is not fsynced yet",
        ),
        (three_members(), FailureKind::DiskLoss, "mysql/2", RejoinMethod::Sst, "the new disk is empty"),
        (
            maintained(),
            FailureKind::DiskLoss,
            "mysql/2",
            RejoinMethod::Blocked(RecoveryObstacle::Maintenance),
            "the member learns of maintenance mode from its peers",
        ),
        (
            maintained(),
            FailureKind::AzPartition,
            "z3",
            RejoinMethod::Ist,
            "a member that keeps running rejoins despite maintenance mode",
        ),
        (topology_in_zones(&[1, 1, 2], 3), FailureKind::AzPartition, "z1", RejoinMethod::Ist, "the minority rejoins"),
    ];
    check_all_rows(rows, |(topology, kind, targets, method, description)| {
        assert_eq!(topology.find_case(kind, targets).rejoins, [(member(2).name, method)], "{description}")
    });
}

#[test]
fn forecasts_commit_loss() {
    let unknown_sync = |o: Observation| o.with(|o| o.capacity.flushes_log_at_commit = None);
    let rows = [
        (three_members(), FailureKind::TotalPowerLoss, "", None, "all members flush at commit"),
        (
            three_members().map_member(1, with_unsynced_commits),
            FailureKind::TotalPowerLoss,
            "",
            Some(CommitLossRisk::NotSynced),
            "the member that does not flush may be the writer",
        ),
        (
            three_members().map_member(1, unknown_sync),
            FailureKind::TotalPowerLoss,
            "",
            Some(CommitLossRisk::NotSynced),
            "an unknown flush setting counts as unsafe",
        ),
        (
            three_members().map_members(with_unsynced_commits),
            FailureKind::TwoVmPowerLoss,
            "mysql/0 mysql/1",
            Some(CommitLossRisk::NotSynced),
            "the survivor may be behind",
        ),
        (
            three_members().map_member(2, with_unsynced_commits),
            FailureKind::TwoVmPowerLoss,
            "mysql/0 mysql/1",
            None,
            "the member that does not flush keeps running",
        ),
        (
            three_members().map_members(with_unsynced_commits),
            FailureKind::DiskLoss,
            "mysql/0",
            None,
            "a partition with quorum has every commit",
        ),
        (
            topology_in_zones(&[1, 2], 2),
            FailureKind::DiskLoss,
            "mysql/0",
            Some(CommitLossRisk::NotApplied),
            "one of two members has no quorum",
        ),
        (
            two_members_and_arbitrator("z3").map_members(with_unsynced_commits),
            FailureKind::TwoVmPowerLoss,
            "mysql/0 mysql/1",
            Some(CommitLossRisk::NotSynced),
            "the surviving arbitrator has no data",
        ),
        (
            three_members(),
            FailureKind::TotalPowerAndDiskLoss,
            "mysql/0",
            Some(CommitLossRisk::NotApplied),
            "the other members apply commits later",
        ),
        (
            topology_in_zones(&[1, 2, 3], 1),
            FailureKind::DiskLoss,
            "mysql/0",
            Some(CommitLossRisk::OnlyCopy),
            "the only serving member loses its disk",
        ),
    ];
    check_all_rows(rows, |(topology, kind, targets, loss, description)| {
        assert_eq!(topology.find_case(kind, targets).commit_loss, loss, "{description}")
    });
}

#[test]
fn recommends_changes_in_priority_order() {
    let waited = |o: Observation| o.with(|o| o.journal_stats.longest_peer_absence_secs = Some(3600));
    let rows = [
        (three_members(), vec![], "nothing to improve"),
        (
            topology_in_zones(&[1], 1).map_members(with_errand_recovery),
            vec![Recommendation::DeployThreeVoters],
            "no failure needs the errand",
        ),
        (
            two_members_and_arbitrator("z3").map_members(with_errand_recovery),
            vec![Recommendation::EnableAutoRecovery],
            "some failures need the errand",
        ),
        (topology_in_zones(&[1, 2, 3], 2), vec![Recommendation::RejoinMissingVoters], "the AZ placement is correct"),
        (topology_in_zones(&[1, 2], 2), vec![Recommendation::DeployThreeVoters], "two members"),
        (
            topology_in_zones(&[1, 2, 1], 3).map_members(with_unsynced_commits),
            vec![Recommendation::SyncCommits, Recommendation::SpreadAcrossAzs],
            "protecting commits comes first",
        ),
        (three_members().map_members(Observation::in_maintenance), vec![Recommendation::EndMaintenance], "maintenance"),
        (
            three_members().map_member(0, Observation::without_supervisor),
            vec![Recommendation::StartSupervisor],
            "unmonitored",
        ),
        (three_members().map_members(with_write_volume(0)), vec![], "without writes the IST window is unlimited"),
        (three_members().map_members(with_write_volume(512)), vec![], "the IST window is 30 minutes"),
        (
            three_members().map_members(with_write_volume(513)),
            vec![Recommendation::IncreaseGcache(1026 << 20, 3600)],
            "the IST window is under 30 minutes",
        ),
        (
            topology_in_zones(&[1], 1).map_members(with_write_volume(513)),
            vec![Recommendation::DeployThreeVoters],
            "a single member needs no IST window",
        ),
        (
            three_members().map_member(1, waited),
            vec![Recommendation::IncreaseGcache(1200 << 20, 7200)],
            "the IST window is shorter than a recent outage",
        ),
    ];
    check_all_rows(rows, |(topology, expected, description)| {
        assert_eq!(topology.run_forecast().recommendations, expected, "{description}")
    });
}

#[test]
fn sst_duration_is_estimated_from_last_sst() {
    let took = |at, mib: u64, seconds| {
        move |o: Observation| {
            o.with(|o| o.journal_stats.last_sst = Some(SstMeasurement { at: Timestamp(at), bytes: mib << 20, seconds }))
        }
    };
    let rows = [
        (three_members(), 424, "estimated from the data size"),
        (three_members().map_member(0, took(1, 10 << 10, 1015)), 2015, "the data has doubled"),
        (
            three_members().map_member(0, took(2, 20 << 10, 60)).map_member(1, took(1, 20 << 10, 900)),
            60,
            "the most recent SST is used",
        ),
        (three_members().map_member(0, took(1, 480, 30)), 430, "a small SST does not determine the rate"),
        (three_members().map_member(0, took(1, 1 << 10, 35)), 415, "an SST of 1 GiB determines the rate"),
        (
            three_members().map_member(0, took(1, 10 << 10, 20)),
            30,
            "at least half of a quick SST counts as transfer time",
        ),
    ];
    check_all_rows(rows, |(topology, seconds, description)| {
        assert_eq!(topology.run_forecast().transfers.sst_duration_secs(), Some(seconds), "{description}")
    });
    let text = render_forecast_page("galera", &three_members().map_member(0, took(1, 480, 30)).run_forecast());
    assert!(text.contains("SST  About 7 min for 20 GiB. The last SST took 30 s for 480 MiB."), "{text}");
}

#[test]
fn forecasts_bosh_restart_order_and_drain_refusal() {
    let mut out_first = topology_in_zones(&[1, 2, 3], 2);
    out_first.0.members.iter_mut().for_each(|m| m.bootstrap = m.index == 2);
    let rows = [
        (
            topology_in_zones(&[2, 3, 1, 2, 1], 5),
            vec![0, 3, 2, 4, 1],
            None,
            "the bootstrap instance's AZ first, then AZs by name",
        ),
        (topology_in_zones(&[1, 2, 3], 2), vec![0, 1, 2], Some(0), "the drain would leave a single member"),
        (
            topology_in_zones(&[1, 2, 3], 2).map_members(Observation::in_maintenance),
            vec![0, 1, 2],
            None,
            "in maintenance mode the operator is responsible",
        ),
        (out_first, vec![2, 0, 1], None, "the restart may repair the missing member"),
    ];
    let name = |n| member(n).name;
    check_all_rows(rows, |(topology, order, refuses, description)| {
        let expected = RollingRestartForecast {
            order: order.into_iter().map(name).collect(),
            first_refused_drain: refuses.map(name),
        };
        assert_eq!(topology.run_forecast().rolling_restart, Some(expected), "{description}");
    });
}

#[test]
fn forecast_is_unavailable_without_known_baseline() {
    let ignores = |o: Observation| o.with_wsrep(|w| w.quorum_override_options = vec!["pc.ignore_sb".into()]);
    let joins = |o: Observation| o.with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining);
    let rows = [
        (topology_in_zones(&[1, 2, 3], 0), ForecastUnavailable::NoSinglePrimary, "no member is reachable"),
        (
            topology_in_zones(&[1, 2, 3], 2).with_third_member(reachable(primary_member(2, 9, &[2]))),
            ForecastUnavailable::NoSinglePrimary,
            "two are primary",
        ),
        (
            three_members().with_third_member(refusing_peer(2)),
            ForecastUnavailable::VotesUnknown,
            "a voting member's agent is down",
        ),
        (
            three_members().map_member(2, joins),
            ForecastUnavailable::VotesUnknown,
            "a voting member has incomplete data",
        ),
        (
            three_members().map_member(2, |o| o.with_saved_view(saved_view(2, 5, &[0, 1, 2]))),
            ForecastUnavailable::VotesUnknown,
            "the view is changing",
        ),
        (
            three_members().map_member(1, ignores),
            ForecastUnavailable::QuorumIgnored,
            "a partition would cause a split brain",
        ),
        (topology_in_zones(&[1; 16], 16), ForecastUnavailable::TooManyMembers(15), "too many members"),
    ];
    check_all_rows(rows, |(topology, expected, description)| {
        assert_eq!(forecast_failures(&topology.0, &topology.1), Err(expected), "{description}")
    });
}

#[test]
fn counts_voters_and_az_partitions() {
    let unreachable = ArbitratorPollResult { name: "arbitrator/0".into(), status: None, unreachable_reason: None };
    let two = topology_in_zones(&[1, 2], 2).map_members(|o| o.with(|o| o.arbitrators = vec![unreachable.clone()]));
    let rows = [
        (two_members_and_arbitrator("z3"), 3, 3, "one voter per AZ"),
        (TestTopology(two_members_and_arbitrator("z3").0, two.1), 2, 3, "the arbitrator is down"),
        (topology_in_zones(&[1; 15], 15), 15, 0, "maximum cluster size, all in one AZ"),
    ];
    check_all_rows(rows, |(TestTopology(cluster, peers), votes, cuts, description)| {
        let baseline = ForecastBaseline::from_peers(&cluster, &peers).unwrap();
        let count = scenario::all_failure_scenarios(&baseline)
            .iter()
            .filter(|scenario| scenario.kind == FailureKind::AzPartition)
            .count();
        assert_eq!((baseline.voters.len(), count), (votes, cuts), "{description}");
    });
}

#[test]
fn pages_match_golden_files() {
    let text = |topology: TestTopology| render_forecast_page("galera", &topology.run_forecast());
    let rows = [
        ("three.txt", text(three_members())),
        ("one.txt", text(topology_in_zones(&[1], 1))),
        ("one.json", format!("{:#}", render_forecast_json("galera", &Ok(topology_in_zones(&[1], 1).run_forecast())))),
        ("one-member-missing.txt", text(topology_in_zones(&[1, 2, 3], 2).map_members(with_write_volume(0)))),
        (
            "unsafe-settings.txt",
            text(
                topology_in_zones(&[1, 2, 1], 3)
                    .map_members(with_unsynced_commits)
                    .map_members(with_write_volume(3000)),
            ),
        ),
        ("arbitrator.txt", text(two_members_and_arbitrator("z3").map_members(with_errand_recovery))),
        ("maintenance.txt", text(three_members().map_members(Observation::in_maintenance))),
    ];
    check_all_rows(rows, |(name, text)| {
        let path = format!("{}/../../spec/golden/forecast/{name}", env!("CARGO_MANIFEST_DIR"));
        if std::env::var_os("GOLDEN").is_some() {
            std::fs::write(&path, format!("{text}\n")).unwrap();
        }
        assert_eq!(text, std::fs::read_to_string(path).unwrap().trim_end(), "{name}");
    });
}

#[test]
fn each_page_fits_80_columns_and_40_rows() {
    let nine = [1, 1, 1, 1, 1, 2, 2, 3, 4];
    check_all_rows(
        [
            three_members(),
            two_members_and_arbitrator("z1"),
            topology_in_zones(&[1, 2, 3], 2),
            topology_in_zones(&nine, 9),
            topology_in_zones(&nine, 6),
        ],
        |topology| {
            let bad = topology
                .map_members(with_unsynced_commits)
                .map_members(with_errand_recovery)
                .map_members(with_write_volume(3000));
            let worse = bad.clone().map_member(1, Observation::without_supervisor);
            for topology in [bad, worse.clone(), worse.map_members(Observation::in_maintenance)] {
                let text = render_forecast_page("galera", &topology.run_forecast());
                assert!(text.lines().count() < 40 && text.lines().all(|line| line.chars().count() <= 80), "{text}");
            }
        },
    );
}
