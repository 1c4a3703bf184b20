//! Tests that compare the exact list of warnings, because false warnings teach operators to ignore all of them.

use galera::garbd_log::GarbdComponent;
use protocol::types::arbitrator::{ArbitratorPollResult, ArbitratorStatus};
use protocol::types::cluster_topology::Arbitrator;
use protocol::types::disk_usage::DiskSpace;
use protocol::types::observation::CertificateExpiry;

use super::findings::{diagnose_peers, in_one_zone, member_names};
use super::*;
use crate::diagnosis::evidence::BrokenPeerLink;
use crate::diagnosis::warning::AbsentArbitrator;

// Covers: S4, S12, S19
#[test]
fn warnings_start_at_thresholds_and_name_affected_members() {
    let third = |o| all_reachable([primary_of_three(0), primary_of_three(1), o]);
    let free = |bytes| third(primary_of_three(2).with(|o| o.monitoring.host.free_bytes = Some(bytes)));
    let free_of = |free, total| {
        third(
            primary_of_three(2)
                .with(|o| (o.monitoring.host.free_bytes, o.monitoring.host.total_bytes) = (Some(free), Some(total))),
        )
    };
    let nearly_full = |free_bytes| {
        vec![ClusterWarning::DiskNearlyFull(vec![("mysql/2".into(), DiskSpace { free_bytes, usage: None })])]
    };
    let soon = CertificateExpiry { property: "tls.server.certificate".into(), days_left: 3 };
    let expiring =
        third(primary_of_three(2).with(|o| o.monitoring.host.next_expiring_certificate = Some(soon.clone())));
    let refuses = |age| {
        all_reachable([
            primary_of_three(0).with_peer_probes(&[2], PortProbe::Refused),
            primary_of_three(1),
            primary_of_three(2).with(|o| o.process_uptime_secs = Some(age)),
        ])
    };
    let cut = BrokenPeerLink { from: "mysql/0".into(), to: "mysql/2".into() };
    let one_unreachable =
        in_one_zone(vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), unreachable_peer(2)]);
    let rows = [
        (free(0), vec![], "a single full disk is a member finding, not a warning"),
        (free((512 << 20) - 1), nearly_full((512 << 20) - 1), "free space just below the threshold"),
        (free_of(4 << 30, 50 << 30), nearly_full(4 << 30), "less than a tenth of the disk"),
        (free_of(5 << 30, 50 << 30), vec![], "a tenth of the disk"),
        (free_of(10 << 30, 500 << 30), vec![], "the threshold is at most 10 GiB"),
        (free(512 << 20), vec![], "free space at the threshold"),
        (
            expiring,
            vec![ClusterWarning::CertificateExpiring(soon, member_names(&[2]))],
            "names only the member that has the certificate",
        ),
        (refuses(14), vec![], "the probe may predate the opening of the port"),
        (refuses(15), vec![ClusterWarning::PeerLinksDown(vec![cut])], "refused after the startup grace period"),
        (
            in_one_zone(all_reachable([primary_member(0, 9, &[0]).with_configured_cluster_size(1)])),
            vec![ClusterWarning::SingleNode],
            "a single member gets no AZ warning",
        ),
        (
            one_unreachable,
            vec![ClusterWarning::QuorumInOneAz { zone: "z1".into(), votes: 3, total_votes: 3 }],
            "one unreachable member does not indicate an AZ outage",
        ),
    ];
    check_all_rows(rows, |(peers, warnings, description)| {
        assert_eq!(diagnose_peers(&peers).warnings, warnings, "{description}")
    });
}

// Covers: Q13
#[test]
fn arbitrator_counts_as_a_vote_and_its_absence_is_reported() {
    let name = || "arbitrator/0".to_owned();
    let arbitrators = vec![Arbitrator { name: name(), id: "a".into(), az: None, address: "10.0.0.9".into() }];
    let cluster = ClusterTopology { arbitrators, ..cluster_of_size(2) };
    let reporting = |component| ArbitratorPollResult {
        name: name(),
        status: Some(ArbitratorStatus {
            name: name(),
            id: "a".into(),
            component,
            group_name: None,
            detail: "reason".into(),
        }),
        unreachable_reason: None,
    };
    let unreachable = || ArbitratorPollResult { name: name(), status: None, unreachable_reason: Some("reason".into()) };
    let with_arbitrator = |o: Observation, status| o.with(|o| o.arbitrators = vec![status]);
    let counts = |o: Observation| {
        o.with_wsrep(|w| {
            w.cluster_size += 1;
            w.incoming_addresses.push(',');
        })
    };
    let votes = reporting(Some(GarbdComponent { is_primary: true, voter_count: 3 }));
    let missed = |is_reachable| {
        vec![
            ClusterWarning::QuorumAtRisk,
            ClusterWarning::ArbitratorAbsent(vec![AbsentArbitrator {
                name: name(),
                is_reachable,
                reason: "reason".into(),
            }]),
        ]
    };
    let rows = [
        (
            [with_arbitrator(primary_of_two(0), unreachable()), with_arbitrator(primary_of_two(1), votes)].map(counts),
            vec![],
            "one member reports that the arbitrator votes",
        ),
        (
            [counts(primary_member(0, 9, &[0])), down_member(1, 9)],
            vec![ClusterWarning::QuorumAtRisk],
            "only the arbitrator and one member are left",
        ),
        (
            [with_arbitrator(primary_of_two(0), unreachable()), with_arbitrator(primary_of_two(1), reporting(None))],
            missed(true),
            "the arbitrator reports why it is not voting",
        ),
        (
            [with_arbitrator(primary_of_two(0), unreachable()), primary_of_two(1)],
            missed(false),
            "no member reaches the arbitrator",
        ),
    ];
    check_all_rows(rows, |(observations, warnings, description)| {
        assert_eq!(
            diagnose(&cluster, &all_reachable(observations.map(|o| o.with_configured_cluster_size(2)))).warnings,
            warnings,
            "{description}"
        );
    });
}

#[test]
fn only_data_quarantined_for_failed_ddl_can_simply_be_deleted() {
    let (after_ddl, unproven) = ("data.quarantined-1-ddl-error-1846", "data.quarantined-2");
    let rows: [(&[&str], &[&str], _); 4] = [
        (&[], &[after_ddl], true),
        (&[], &[unproven], false),
        (&[], &[after_ddl, unproven], false),
        (&["data.abandoned-3"], &[after_ddl], false),
    ];
    check_all_rows(rows, |(abandoned, quarantined, is_expendable)| {
        let [abandoned, quarantined] = [abandoned, quarantined].map(|it| it.iter().map(|&path| path.into()).collect());
        let text = ClusterWarning::DataQuarantined { member: "mysql/0".into(), abandoned, quarantined }.to_string();
        let advice = ["The cluster has all its commits", "no other member has"].map(|part| text.contains(part));
        assert_eq!(advice, [is_expendable, !is_expendable], "{text}");
    });
}
