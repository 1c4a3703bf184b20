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

use serde::{Deserialize, Serialize};

use super::member::Cluster;
use super::observation::MemberView;
use crate::galera::gvwstate::SavedView;
use crate::galera::uuid::Uuid;

/// Who begins together.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Together {
    /// By this order, and no other.
    pub order: Uuid,
    /// When that was decided, in UTC: all remember the same.
    pub at: String,
    /// All of them; nobody where the member that begins lives already.
    pub seats: Vec<Seat>,
}

/// A member of a view that is to be.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Seat {
    /// Its name.
    pub member: String,
    /// The UUID that it has in the group; nobody has had it.
    pub uuid: Uuid,
}

impl Together {
    /// The view as this member is to find it; none where it has no seat.
    pub fn seen_by(&self, member: &str) -> Option<SavedView> {
        let my_uuid = self.uuid_of(member)?;
        let members: Vec<Uuid> = self.seats.iter().map(|seat| seat.uuid).collect();
        Some(SavedView::offered(my_uuid, members))
    }

    /// The UUID that this member has in the group.
    pub fn uuid_of(&self, member: &str) -> Option<Uuid> {
        Some(self.seats.iter().find(|seat| seat.member == member)?.uuid)
    }
}

/// Whether each arbitrator says that its garbd does not run: one that waits would be one too many in the view. It ends
/// its garbd some seconds after the last member is gone, and starts none before there is a primary component.
pub fn no_garbd_runs(cluster: &Cluster, views: &[MemberView]) -> bool {
    let words = || views.iter().filter_map(MemberView::seen).flat_map(|o| &o.arbitrators);
    let answers = || words().filter_map(|word| word.seen.as_ref());
    cluster.arbitrators.iter().all(|it| answers().any(|seen| seen.name == it.name))
        && answers().all(|seen| seen.group.is_none())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::arbitration::{ArbitratorSeen, ArbitratorWord};
    use crate::cluster::member::Arbitrator;
    use crate::cluster::situation::*;
    use crate::rows::every;

    #[test]
    fn each_finds_the_same_view_with_its_own_seat() {
        let seats = [0, 1].map(|n| Seat { member: member(n).name, uuid: group_uuid(n) }).to_vec();
        let together = Together { order: ORDER, at: String::new(), seats };
        let offered = |n| Some(SavedView::offered(group_uuid(n), vec![group_uuid(0), group_uuid(1)]));
        assert_eq!([0, 1, 2].map(|n| together.seen_by(&member(n).name)), [offered(0), offered(1), None]);
    }

    #[test]
    fn a_garbd_that_may_run_would_be_one_too_many() {
        let expected = Arbitrator { name: "arbitrator/0".into(), id: String::new(), az: None, address: String::new() };
        let cluster = Cluster { arbitrators: vec![expected], ..cluster(2) };
        let says = |name: &str, group: Option<&str>| {
            let (name, group) = (name.to_owned(), group.map(str::to_owned));
            Some(ArbitratorSeen { name, id: String::new(), component: None, group, detail: String::new() })
        };
        let rows = [
            (says("arbitrator/0", None), true, "it has ended its garbd"),
            (says("arbitrator/0", Some("galera")), false, "it waits in the group"),
            (None, false, "it does not answer"),
            (says("arbitrator/1", None), false, "another one answers"),
        ];
        every(rows, |(answer, expected, why)| {
            let word = ArbitratorWord { name: "arbitrator/0".into(), seen: answer, why_unseen: None };
            let views = [seen(down(0, 9).with(|o| o.arbitrators.push(word))), silent(1)];
            assert_eq!(no_garbd_runs(&cluster, &views), expected, "{why}");
        });
    }
}
