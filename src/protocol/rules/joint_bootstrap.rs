//! Members that begin together, in one view.
//!
//! Galera restores a saved view as soon as exactly its members have found each other, without anybody who begins alone.
//! Whoever is furthest gives its state to those that are behind, and nobody else has a transfer. So all members with
//! data are given such a view, in which none of them has ever been. Where one begins and the others join it, each has a
//! transfer of its own, which takes more than twice as long (docs/measured.md).
//!
//! Nothing is decided by that. From where the cluster goes on is proven before, and who takes part had to be allowed to
//! join that. Should one of them not come, no component forms at all, and they are stopped again. Should the furthest
//! be lost before it gave its state, the others go on from nothing: Galera finds no node with complete state, and they
//! begin anew (`spec/cluster/by_itself_spec.rb`).
//!
//! Where a member that lives is promoted, the others wait inside its component, and need no such view.

use crate::types::member::ClusterTopology;
use crate::types::observation::PeerStatus;

/// Whether each arbitrator says that its garbd does not run: one that waits would be one too many in the view. It ends
/// its garbd some seconds after the last member is gone, and starts none before there is a primary component.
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
    use crate::types::arbitrator::{ArbitratorPoll, ArbitratorStatus};
    use crate::types::joint_view::{JointBootstrap, JointViewMember};
    use crate::types::member::Arbitrator;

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
            (status("arbitrator/0", None), true, "it has ended its garbd"),
            (status("arbitrator/0", Some("galera")), false, "it waits in the group"),
            (None, false, "it does not answer"),
            (status("arbitrator/1", None), false, "another one answers"),
        ];
        check_all_rows(rows, |(answer, expected, case)| {
            let poll = ArbitratorPoll { name: "arbitrator/0".into(), status: answer, unreachable_reason: None };
            let peers = [reachable(down_member(0, 9).with(|o| o.arbitrators.push(poll))), unreachable_peer(1)];
            assert_eq!(all_arbitrators_stopped(&cluster, &peers), expected, "{case}");
        });
    }
}
