//! Builds a cluster from fuzzed agent responses, and runs the diagnosis and the decision rules on it.

use std::time::{Duration, UNIX_EPOCH};

use diagnostics::diagnosis::diagnose;
use diagnostics::status_page::overview::ClusterOverview;
use diagnostics::status_page::status_screen::render_status_screen;
use diagnostics::status_page::{ColorMode, DiagnoseJsonDocument, StatusPage};
use supervisor::deploy_checks::readiness::{check_post_start, startup_progress_marker};
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::arbitrator::decide_arbitrator_action;
use protocol::rules::bootstrap::plan::{expected_joiners, plan_bootstrap};
use protocol::rules::bootstrap::{BootstrapEvidence, FenceCheck, find_automatic_proof, suggest_forced_bootstrap};
use protocol::rules::donor_selection::select_donors;
use protocol::rules::health::{HealthPolicy, evaluate_health, monit_status};
use protocol::rules::join::check_join;
use protocol::rules::leave::{BoshStopIntent, PeersByAvailability, check_leave};
use protocol::rules::pc_recovery::{check_pc_recovery, members_ready_for_pc_recovery};
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::rules::primary_origin::{bosh_identities_in_own_component, determine_primary_origin};
use protocol::rules::start_decision::decide_start;
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::maintenance::{MaintenanceRecords, MaintenanceScope};
use protocol::types::observation::{Observation, PeerStatus, PollResult, PortProbe, verify_identity};
use serde_json::Value;

/// The operation ID of the fences in the seeds.
const FENCE_OPERATION_ID: galera::uuid::Uuid = galera::uuid::Uuid::from_u128(0x6d61_7269_6164_4220_8000_0000_0000_0001);

/// Returns a topology with `count` members and no arbitrators.
pub fn topology(count: usize) -> ClusterTopology {
    let member = |(n, index): (usize, u32)| Member {
        name: format!("mysql/{n}"),
        id: format!("id-{n}"),
        index,
        az: None,
        address: format!("10.0.0.{n}"),
        bootstrap: n == 0,
    };
    ClusterTopology {
        name: "galera".into(),
        deployment: "db".into(),
        members: (0..count).zip(0..).map(member).collect(),
        arbitrators: Vec::new(),
    }
}

/// Converts one JSON value per member to a poll result. A value is an observation, `"refused"` (connection refused),
/// `"open"` (the agent times out but the Galera port is open) or `null` (both time out).
pub fn peer_statuses(cluster: &ClusterTopology, responses: &[Value]) -> Vec<PeerStatus> {
    let peer = |(member, response): (&Member, &Value)| {
        let (poll_result, galera_port) = match response {
            Value::String(keyword) if keyword == "refused" => (PollResult::ConnectionRefused, Some(PortProbe::Refused)),
            Value::String(keyword) if keyword == "open" => {
                (PollResult::NoResponse("timed out".into()), Some(PortProbe::Open))
            }
            Value::Null => (PollResult::NoResponse("timed out".into()), Some(PortProbe::NoResponse)),
            response => match serde_json::from_value::<Observation>(response.clone()) {
                Ok(observation) => (verify_identity(member, observation), None),
                Err(e) => (PollResult::InvalidResponse(e.to_string()), Some(PortProbe::Open)),
            },
        };
        PeerStatus { member: member.clone(), poll_result, galera_port, relayed_by: None }
    };
    cluster.members.iter().zip(responses).map(peer).collect()
}

/// Runs the cluster-wide rules and the rules of each reachable member. Nothing may panic, and the diagnosis must be
/// deterministic.
pub fn run_all_rules(cluster: &ClusterTopology, peers: &[PeerStatus]) {
    let diagnosis = diagnose(cluster, peers);
    assert_eq!(diagnosis, diagnose(cluster, peers));
    let _ = diagnosis.to_string();
    let observed_at = UNIX_EPOCH + Duration::from_secs(1_800_000_000);
    let page = StatusPage { cluster: &cluster, observer: "here", observed_at, diagnosis: &diagnosis, peers };
    let _ = (
        page.render(ColorMode::Plain),
        page.render(ColorMode::Ansi),
        render_status_screen(&ClusterOverview::new(&page), Some(24), ColorMode::Ansi),
        serde_json::to_string(&DiagnoseJsonDocument::from_page(&page)),
    );
    let (_, _) = (plan_bootstrap(cluster, peers), expected_joiners(cluster, peers));
    let (_, _, _) = (
        select_donors(None, peers),
        members_ready_for_pc_recovery(cluster, peers),
        decide_arbitrator_action(cluster, peers, None).to_string(),
    );
    for fence in [FenceCheck::RequireFencedBy(FENCE_OPERATION_ID)] {
        let evidence = BootstrapEvidence::new(cluster, peers, fence);
        match find_automatic_proof(&evidence) {
            Ok(proof) => drop(proof.to_string()),
            Err(refusal) => drop(refusal.to_string()),
        }
        let _ = suggest_forced_bootstrap(&evidence);
    }
    let observations: Vec<&Observation> = peers.iter().filter_map(PeerStatus::observation).collect();
    let maintenance = ClusterMaintenance::from_observations(observations.iter().copied());
    let _ = (
        maintenance.active_for_member("mysql/0"),
        MaintenanceRecords::default().merged_with(maintenance.records()),
        MaintenanceScope::Cluster,
    );
    for peer in peers {
        if let Some(own) = peer.observation() {
            run_member_rules(cluster, &peer.member, own, peers, &observations);
        }
    }
}

/// Runs the rules that member `me` applies to itself.
fn run_member_rules(
    cluster: &ClusterTopology,
    me: &Member,
    own: &Observation,
    peers: &[PeerStatus],
    observations: &[&Observation],
) {
    let others: Vec<PeerStatus> = peers.iter().filter(|v| v.member.name != me.name).cloned().collect();
    let policy = HealthPolicy { available_when_donor: false, available_when_read_only: true };
    let _ = (evaluate_health(own, policy).to_string(), monit_status(own), check_pc_recovery(cluster, own, &others));
    for auto in [AutoRecovery::Provable, AutoRecovery::Errand] {
        let _ = decide_start(cluster, auto, me, own, &others).to_string();
    }
    for deleted in [false, true] {
        let intent = BoshStopIntent { deployment_deleted: false, instance_deleted: deleted, restarts: !deleted };
        if let Err(refusal) = check_leave(own, &others, intent) {
            let _ = (refusal.to_string(), refusal.is_transient());
        }
    }
    let _ = (
        check_post_start(own, &others, &[], Duration::ZERO, Duration::MAX),
        PeersByAvailability::from_peers(own, &others).all_serving_or_left(),
    );
    let _ = (
        startup_progress_marker(own, Duration::ZERO),
        determine_primary_origin(&me.name, observations),
        bosh_identities_in_own_component(&me.name, observations),
    );
    if let PrimaryComponents::One(primary) = find_primary_components(others.iter().filter_map(PeerStatus::observation))
    {
        let _ =
            (check_join(&own.position_status, &own.member_state, &primary), primary.quorum_at_risk(&others, |_| true));
    }
}
