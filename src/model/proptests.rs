//! Property tests of the rules on random cluster states, most of which cannot occur in practice.
//!
//! There are no expected results, only consistency checks: decisions do not depend on the poll order, all members
//! choose the same bootstrap member, nothing bootstraps beside a primary component, and every result is printable.

use diagnostics::diagnosis::{MemberCode, diagnose};
use proptest::prelude::*;
use protocol::arbitrary::{MAX_MEMBERS, any_peer_statuses};
use protocol::fixtures::*;
use protocol::rules::bootstrap::plan::{BootstrapPlan, expected_joiners, plan_bootstrap};
use protocol::rules::bootstrap::{
    BootstrapEvidence, BootstrapProof, FenceCheck, find_automatic_proof, prove_forced, suggest_forced_bootstrap,
};
use protocol::rules::donor_selection::select_donors;
use protocol::rules::force_advice::advise_forced_bootstrap;
use protocol::rules::health::{HealthPolicy, evaluate_health, monit_status};
use protocol::rules::join::{check_abandon_data, check_join};
use protocol::rules::leave::{BoshStopIntent, check_leave};
use protocol::rules::pc_recovery::{PcRecoveryDecision, check_pc_recovery};
use protocol::rules::primary_component::{PrimaryComponent, PrimaryComponents, find_primary_components};
use protocol::rules::start_decision::{NonPrimaryDecision, StartDecision, decide_start, decide_without_primary};
use protocol::state::MemberState;
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::{Observation, PeerStatus};
use protocol::types::position_status::PositionStatus;

fn cluster_for(peers: &[PeerStatus]) -> ClusterTopology {
    cluster_of_size(u32::try_from(peers.len()).unwrap())
}

fn observations(peers: &[PeerStatus]) -> impl Iterator<Item = (usize, &Observation)> {
    peers.iter().enumerate().filter_map(|(n, peer)| Some((n, peer.observation()?)))
}

fn peers_except(peers: &[PeerStatus], n: usize) -> Vec<PeerStatus> {
    peers.iter().enumerate().filter(|(m, _)| *m != n).map(|(_, peer)| peer.clone()).collect()
}

/// Returns the start decision of each reachable member.
fn start_decisions(cluster: &ClusterTopology, peers: &[PeerStatus]) -> Vec<StartDecision> {
    observations(peers)
        .map(|(n, own)| {
            decide_start(cluster, AutoRecovery::Provable, &cluster.members[n], own, &peers_except(peers, n))
        })
        .collect()
}

fn bootstrap_proof(decision: &StartDecision) -> Option<&BootstrapProof> {
    match decision {
        StartDecision::Coordinate(proof) | StartDecision::FirstDeploy(proof) => Some(proof),
        _ => None,
    }
}

proptest! {
    // Covers: G7
    #[test]
    fn decisions_agree_across_members_and_poll_order(peers in any_peer_statuses(), order in Just((0..MAX_MEMBERS as usize).collect::<Vec<_>>()).prop_shuffle()) {
        let cluster = cluster_for(&peers);
        let evidence = BootstrapEvidence::new(&cluster, &peers, FenceCheck::AssumeFenced);
        let actual = find_automatic_proof(&evidence);
        let some_primary = !matches!(find_primary_components(observations(&peers).map(|(_, o)| o)), PrimaryComponents::None);
        if let Ok(actual) = &actual {
            prop_assert!(!some_primary, "bootstrap beside a primary component: {actual}");
            prop_assert!(observations(&peers).any(|(_, o)| o.member.name == actual.member()), "{actual} names an unreachable member");
        }
        let decided = start_decisions(&cluster, &peers);
        let names: Vec<&str> = decided.iter().filter_map(bootstrap_proof).map(BootstrapProof::member).collect();
        prop_assert!(names.windows(2).all(|pair| pair[0] == pair[1]), "members disagree on the bootstrap member: {decided:#?}");

        let shuffled: Vec<PeerStatus> = order.iter().filter_map(|n| peers.get(*n).cloned()).collect();
        let reordered = find_automatic_proof(&BootstrapEvidence::new(&cluster, &shuffled, FenceCheck::AssumeFenced));
        let components = |p: &BootstrapProof| (p.rule(), p.member().to_owned(), p.position());
        prop_assert_eq!(actual.as_ref().ok().map(components), reordered.as_ref().ok().map(components));
        for (n, own) in observations(&peers) {
            let (others, mut reversed) = (peers_except(&peers, n), peers_except(&peers, n));
            reversed.reverse();
            let recovers_pc = |others| matches!(check_pc_recovery(&cluster, own, others), PcRecoveryDecision::Ready { .. });
            prop_assert_eq!(recovers_pc(&others), recovers_pc(&reversed));
            for intent in [(false, false), (true, false), (false, true)] {
                let intent = BoshStopIntent { deployment_deleted: intent.0, instance_deleted: intent.1, restarts: !intent.1 };
                prop_assert_eq!(check_leave(own, &others, intent).is_ok(), check_leave(own, &reversed, intent).is_ok());
            }
        }
    }

    // A supervisor observes its own member without these fields (`host::observe::observe_files_and_processes`), whereas
    // its peers receive them from the agent.
    #[test]
    fn start_decision_ignores_agent_only_fields(peers in any_peer_statuses()) {
        let cluster = cluster_for(&peers);
        for (n, own) in observations(&peers) {
            let start = |own| match decide_start(&cluster, AutoRecovery::Provable, &cluster.members[n], own, &peers_except(&peers, n)) {
                noop if noop.is_noop() => None,
                decision => Some(decision),
            };
            let supervisor_view = own.clone().with(|o| {
                (o.monitoring.log_findings, o.monitoring.listening_ports, o.write_stall, o.missing_tables, o.monitoring.unsupported_tables, o.monitoring.host, o.monitoring.peer_ports, o.arbitrators) = Default::default();
                (o.monitoring.sst_failure, o.monitoring.capacity, o.monitoring.journal_stats, o.monitoring.last_known_good) = Default::default();
            });
            let non_primary_decision = |own| decide_without_primary(&cluster, AutoRecovery::Provable, &cluster.members[n], own, &peers_except(&peers, n));
            let action = |own| Some(non_primary_decision(own)).filter(|decision| !matches!(decision, NonPrimaryDecision::Wait(_)));
            prop_assert_eq!(action(own), action(&supervisor_view));
            prop_assert_eq!(start(own), start(&supervisor_view));
        }
    }

    #[test]
    fn every_rule_gives_a_printable_result(peers in any_peer_statuses()) {
        let cluster = cluster_for(&peers);
        match plan_bootstrap(&cluster, &peers) {
            BootstrapPlan::Refuse(refusal) => drop(advise_forced_bootstrap(&cluster, &peers, &refusal)),
            BootstrapPlan::Wait(reason) => prop_assert!(!reason.to_string().is_empty()),
            BootstrapPlan::Bootstrap(proof) => prop_assert!(!proof.to_string().is_empty()),
            BootstrapPlan::Healthy(_) | BootstrapPlan::PrimaryExists { .. } => {}
        }
        expected_joiners(&cluster, &peers);
        select_donors(None, &peers);
        for (_, own) in observations(&peers) {
            let status = evaluate_health(own, HealthPolicy { available_when_donor: true, available_when_read_only: false });
            prop_assert!(!status.to_string().is_empty());
            monit_status(own);
            prop_assert_eq!(&serde_json::from_str::<Observation>(&serde_json::to_string(own).unwrap()).unwrap(), own);
        }
    }

    #[test]
    fn suggested_remedies_are_accepted_by_the_rules(peers in any_peer_statuses()) {
        let cluster = cluster_for(&peers);
        let evidence = BootstrapEvidence::new(&cluster, &peers, FenceCheck::AssumeFenced);
        if let Some(force) = suggest_forced_bootstrap(&evidence) {
            let actual = prove_forced(&evidence, &force);
            prop_assert!(actual.is_ok(), "{force:?}: {actual:?}");
            prop_assert!(force.find_member_name_error(&cluster).is_none());
        }
        let diagnosis = diagnose(&cluster, &peers);
        for (n, own) in observations(&peers) {
            let diagnosed = diagnosis.members.iter().find(|m| m.name == own.member.name);
            let needs_operator = diagnosed.is_some_and(|m| {
                use MemberCode::{AheadOfCluster, Inconsistent, JoinRefused};
                matches!(m.code, AheadOfCluster | Inconsistent | JoinRefused)
            });
            let others = peers_except(&peers, n);
            let components = find_primary_components(others.iter().filter_map(PeerStatus::observation));
            // Data can be abandoned only if there is a primary component to join afterwards.
            let is_joinable = |primary: &PrimaryComponent| {
                !primary.synced_members.is_empty() && check_join(&PositionStatus::Empty, &MemberState::default(), primary).is_ok()
            };
            // For a server that runs without a supervisor, the diagnosis advises starting the supervisor first.
            let needs_operator = needs_operator && !diagnosed.is_some_and(|m| m.finding.is_unsupervised());
            if needs_operator && matches!(&components, PrimaryComponents::One(primary) if is_joinable(primary)) {
                prop_assert!(check_abandon_data(own, &components).is_ok(), "{diagnosed:#?}: {:?}", check_abandon_data(own, &components));
            }
        }
    }
}
