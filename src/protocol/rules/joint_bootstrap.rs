//! Joint bootstrap: several stopped members enter the first primary view together.
//!
//! Galera's PC recovery forms a primary component as soon as exactly the members of a saved view have connected. The
//! most advanced member then donates to those that are behind, and the rest need no state transfer. A joint bootstrap
//! exploits this by giving every member with data the same synthetic `gvwstate.dat`. Bootstrapping one member and
//! joining the others costs a state transfer each and takes more than twice as long
//! (`src/guide/explanation/performance.md`).
//!
//! **Invariant:** a joint bootstrap makes no decision about data. The starting position is proven beforehand, and each
//! participant must pass the join rule against it ([`super::start_decision::can_join_joint_bootstrap`]). If a participant does
//! not connect, no component forms and all are stopped again. If the most advanced member is lost before it has
//! donated, Galera finds no node with complete state, so the others do not become primary and recovery starts over
//! (tested in `spec/cluster/auto_recovery_spec.rb`).
//!
//! Promoting a running member with `pc.bootstrap` needs no synthetic view, because the others wait inside its
//! component.

use crate::types::cluster_topology::ClusterTopology;
use crate::types::observation::PeerStatus;

/// Returns true if every arbitrator reports that its `garbd` is stopped.
///
/// A running `garbd` would be an extra node and keep the synthetic view from becoming primary. An arbitrator stops
/// `garbd` a few seconds after the last member goes down, and does not restart it until a primary component exists.
pub fn all_arbitrators_stopped(cluster: &ClusterTopology, peers: &[PeerStatus]) -> bool {
    let polls = || peers.iter().filter_map(PeerStatus::observation).flat_map(|o| &o.arbitrators);
    let statuses = || polls().filter_map(|poll| poll.status.as_ref());
    cluster.arbitrators.iter().all(|arbitrator| statuses().any(|status| status.name == arbitrator.name))
        && statuses().all(|status| status.group_name.is_none())
}

#[cfg(test)]
mod tests {
    use galera::gvwstate::SavedView;
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;
    use crate::types::arbitrator::{ArbitratorPollResult, ArbitratorStatus};
    use crate::types::cluster_topology::Arbitrator;
    use crate::types::joint_bootstrap_plan::{JointBootstrap, JointViewMember};

    #[test]
    fn each_member_gets_the_same_view_with_its_own_uuid() {
        let view_members =
            [0, 1].map(|n| JointViewMember { member: member(n).name, gcomm_uuid: gcomm_uuid(n) }).to_vec();
        let joint = JointBootstrap { operation_id: OPERATION_ID, decided_at: String::new(), view_members };
        let offered = |n| Some(SavedView::new_synthetic(gcomm_uuid(n), vec![gcomm_uuid(0), gcomm_uuid(1)]));
        assert_eq!([0, 1, 2].map(|n| joint.saved_view_for(&member(n).name)), [offered(0), offered(1), None]);
    }

    #[test]
    fn arbitrator_counts_as_stopped_only_when_it_reports_so() {
        let expected = Arbitrator { name: "arbitrator/0".into(), id: String::new(), az: None, address: String::new() };
        let cluster = ClusterTopology { arbitrators: vec![expected], ..cluster_of_size(2) };
        let status = |name: &str, group: Option<&str>| {
            let (name, group_name) = (name.to_owned(), group.map(str::to_owned));
            Some(ArbitratorStatus { name, id: String::new(), component: None, group_name, detail: String::new() })
        };
        let rows = [
            (status("arbitrator/0", None), true, "garbd is stopped"),
            (status("arbitrator/0", Some("galera")), false, "garbd is waiting in the group"),
            (None, false, "the arbitrator is unreachable"),
            (status("arbitrator/1", None), false, "a different arbitrator answers"),
        ];
        check_all_rows(rows, |(answer, expected, case)| {
            let poll = ArbitratorPollResult { name: "arbitrator/0".into(), status: answer, unreachable_reason: None };
            let peers = [reachable(down_member(0, 9).with(|o| o.arbitrators.push(poll))), unreachable_peer(1)];
            assert_eq!(all_arbitrators_stopped(&cluster, &peers), expected, "{case}");
        });
    }
}
