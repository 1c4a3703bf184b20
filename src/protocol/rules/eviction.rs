//! Immediate eviction of a crashed server, which spares the cluster Galera's `evs.suspect_timeout`.
//!
//! `evs.evict` can bypass quorum: members become primary once everyone from their last primary view is either present
//! or evicted (`is_prim` in `gcomm/src/pc_proto.cpp`). At most one member of a view may therefore be evicted, and the
//! others must be a majority of it. A supervisor evicts its server only if all other servers answer *after* the crash.
//! If two servers crash in the same view, the first cannot answer the second one's supervisor, so at most one is
//! evicted.

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use galera::wsrep::WsrepStatus;
use serde::{Deserialize, Serialize};

/// A server's wsrep status together with its `gvwstate.dat`, which lists the gcomm UUIDs of the view.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ViewMembership {
    pub wsrep: WsrepStatus,
    pub view: SavedView,
}

impl ViewMembership {
    /// Returns whether the saved view was written by this server, and not left by an earlier one.
    fn is_own_view(&self) -> bool {
        self.wsrep.gcomm_uuid.is_some_and(|uuid| uuid.is_same_member(self.view.my_uuid))
    }

    /// Returns whether this server can take part in evicting the server that saved `crashed_view`.
    pub fn can_evict_from(&self, crashed_view: &SavedView) -> bool {
        self.is_own_view()
            && !self.view.my_uuid.is_same_member(crashed_view.my_uuid)
            && self.view.id() == crashed_view.id()
            && self.wsrep.can_serve_clients()
            && self.wsrep.evs_evict_list.is_empty()
            && !self.wsrep.has_custom_weights()
    }

    /// Returns whether the evict list holds only `crashed` servers that have left the view. Such a list would stall the
    /// next join. Entries from an operator or from `evs.auto_evict` must stay.
    pub fn should_clear_evict_list(&self, crashed: &[Uuid]) -> bool {
        // Galera cannot update gvwstate.dat on a full disk.
        let is_current = self.wsrep.is_primary() && self.wsrep.cluster_size as usize == self.view.members.len();
        self.wsrep.evs_evict_list.split(',').all(|entry| {
            entry
                .trim()
                .parse()
                .is_ok_and(|uuid| crashed.contains(&uuid) && !(is_current && self.view.contains_member(uuid)))
        })
    }
}

/// Reason why a crashed server is not evicted from the view, so that the survivors wait for Galera's timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EvictionRefused {
    #[error("the cluster has an arbitrator, whose evict list cannot be cleared")]
    Arbitrator,
    #[error("the component had fewer than three members")]
    NoMajorityLeft,
    #[error("another member is unreachable, joining or in another view, or has an evict list or a custom pc.weight")]
    Unconfirmed,
}

/// Decides whether a crashed server may be evicted, and returns the survivor that should evict it.
///
/// `view` is the `gvwstate.dat` that it wrote. The `survivors` must have been polled after the process exited.
pub fn check_eviction(
    view: &SavedView,
    has_arbitrator: bool,
    survivors: &[ViewMembership],
) -> Result<Uuid, EvictionRefused> {
    if has_arbitrator {
        return Err(EvictionRefused::Arbitrator);
    }
    let others: Vec<Uuid> = view.members.iter().copied().filter(|uuid| !uuid.is_same_member(view.my_uuid)).collect();
    let [first, _, ..] = others[..] else { return Err(EvictionRefused::NoMajorityLeft) };
    let has_confirmed = |uuid: &Uuid| survivors.iter().any(|s| s.view.my_uuid == *uuid && s.can_evict_from(view));
    if others.iter().all(has_confirmed) { Ok(first) } else { Err(EvictionRefused::Unconfirmed) }
}

#[cfg(test)]
mod tests {
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

    use super::*;
    use crate::fixtures::{gcomm_uuid, view_membership};

    fn one_of_three(index: u32) -> ViewMembership {
        view_membership(index, 7, &[0, 1, 2])
    }

    #[test]
    fn eviction_needs_a_majority_and_every_survivor() {
        let (crashed, survivors) = (one_of_three(0).view, [one_of_three(1), one_of_three(2)]);
        assert_eq!(check_eviction(&crashed, false, &survivors), Ok(gcomm_uuid(1)));
        assert_eq!(check_eviction(&crashed, true, &survivors), Err(EvictionRefused::Arbitrator));
        assert_eq!(check_eviction(&crashed, false, &survivors[..1]), Err(EvictionRefused::Unconfirmed));
        let [of_four, answered @ ..] = [0, 1, 2].map(|index| view_membership(index, 7, &[0, 1, 2, 3]));
        assert_eq!(check_eviction(&of_four.view, false, &answered), Err(EvictionRefused::Unconfirmed));
        let [first, second] = [0, 1].map(|index| view_membership(index, 7, &[0, 1]));
        assert_eq!(check_eviction(&first.view, false, &[second]), Err(EvictionRefused::NoMajorityLeft));
    }

    #[test]
    fn survivor_in_an_unusual_state_prevents_the_eviction() {
        let changes: [fn(&mut ViewMembership); 6] = [
            |s| s.view.seq += 1,
            |s| s.wsrep.gcomm_uuid = Some(gcomm_uuid(9)),
            |s| s.wsrep.cluster_status = WsrepClusterStatus::NonPrimary,
            |s| s.wsrep.local_state = WsrepLocalState::Joining,
            |s| s.wsrep.evs_evict_list = gcomm_uuid(9).to_string(),
            |s| s.wsrep.cluster_weight = Some(102),
        ];
        for change in changes {
            let mut survivors = [one_of_three(1), one_of_three(2)];
            change(&mut survivors[1]);
            assert_eq!(check_eviction(&one_of_three(0).view, false, &survivors), Err(EvictionRefused::Unconfirmed));
        }
    }

    #[test]
    fn outdated_saved_view_does_not_prevent_clearing() {
        let mut survivor = one_of_three(1);
        (survivor.wsrep.cluster_size, survivor.wsrep.evs_evict_list) = (2, gcomm_uuid(0).to_string());
        assert!(survivor.should_clear_evict_list(&[gcomm_uuid(0)]));
    }

    #[test]
    fn only_completed_evictions_of_crashed_servers_are_cleared() {
        use WsrepClusterStatus::{NonPrimary, Primary};
        for (evicted, view, status, expected) in [
            (&[0][..], &[1, 2][..], Primary, true),
            (&[0], &[0, 1, 2], Primary, false),
            (&[0], &[0, 1, 2], NonPrimary, true),
            (&[0, 3], &[1, 2], Primary, false),
            (&[], &[1, 2], Primary, false),
        ] {
            let mut survivor = view_membership(1, 7, view);
            survivor.wsrep.cluster_status = status;
            survivor.wsrep.evs_evict_list =
                evicted.iter().map(|index| gcomm_uuid(*index).to_string()).collect::<Vec<_>>().join(",");
            assert_eq!(survivor.should_clear_evict_list(&[gcomm_uuid(0)]), expected, "{evicted:?} {view:?}");
        }
    }
}
