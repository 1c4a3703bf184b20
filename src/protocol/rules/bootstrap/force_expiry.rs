//! A person's choice is about the members as they were. Once a primary component has been, they have commits that
//! nobody gave up, and may serve where whoever was named as missing cannot be seen: the choice is used up.

use galera::uuid::Uuid;

use super::forced::ForcedBootstrap;
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::observation::{Observation, PeerStatus};

/// What a run has seen that carries a choice out, and tries again where that breaks off.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct ForceExpiry {
    /// The incarnations that members knew when the chosen one was first seen.
    known_epoch_ids: Option<Vec<Uuid>>,
    expired: bool,
}

impl ForceExpiry {
    /// What is left of the choice after this look; all of it while it is not used up, or a primary component stands.
    pub fn remaining_force(&mut self, force: ForcedBootstrap, peers: &[PeerStatus]) -> Option<ForcedBootstrap> {
        let reachable = || peers.iter().filter_map(PeerStatus::observation);
        let (primary_exists, is_serving) = match find_primary_components(reachable()) {
            PrimaryComponents::None => (false, false),
            // Galera says Primary for some seconds after most members have died; a person may be quicker.
            PrimaryComponents::One(primary) => (true, primary.quorum_at_risk(peers, |_| true).is_none()),
            PrimaryComponents::Split(_) => (true, true),
        };
        // It may have been primary between two looks: whoever was started to begin takes that for so.
        let has_bootstrapped = reachable().find(|o| o.member.name == force.node).is_some_and(|node| {
            let ids = |o: &Observation| {
                o.member_state
                    .epoch_history
                    .epochs()
                    .iter()
                    .map(|epoch| epoch.id)
                    .chain(o.member_state.own_epoch_id)
                    .collect::<Vec<_>>()
            };
            let known = self.known_epoch_ids.get_or_insert_with(|| reachable().flat_map(ids).collect());
            node.member_state.own_epoch_id.is_some_and(|id| !known.contains(&id))
        });
        self.expired |= is_serving || has_bootstrapped;
        if !self.expired || primary_exists {
            return Some(force);
        }
        // What a restore gave up stays given up.
        (!force.replaced_by_restore.is_empty()).then(|| ForcedBootstrap {
            node: force.node,
            replaced_by_restore: force.replaced_by_restore,
            ..ForcedBootstrap::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;

    fn forced_bootstrap() -> ForcedBootstrap {
        ForcedBootstrap { node: "mysql/0".into(), accept_missing: vec!["mysql/1".into()], ..ForcedBootstrap::default() }
    }

    // Covers: A1
    #[test]
    fn forced_bootstrap_expires_once_a_primary_component_existed() {
        let (all_down, one_primary) = (
            || vec![reachable(down_member(0, 9)), unreachable_peer(1)],
            || vec![reachable(down_member(0, 9)), reachable(primary_member(1, 9, &[1]))],
        );
        let losing_quorum = vec![
            reachable(primary_member(0, 9, &[0, 1, 2])),
            reachable(down_member(1, 9)),
            reachable(down_member(2, 9)),
        ];
        let later = |n| down_member(n, 9).with_member_state(state_with_epochs(&[(1, 0), (2, 9)]));
        let entered = down_member(0, 9).with(|o| o.member_state.own_epoch_id = Some(OPERATION_ID));
        let rows = [
            (vec![vec![reachable(entered)]], true, "it was in one that no lineage has yet"),
            (vec![all_down(), all_down()], true, "it was not started, and nobody has served"),
            (vec![losing_quorum, all_down()], true, "that one had fallen already"),
            (vec![all_down(), one_primary()], true, "nothing is begun beside that anyway"),
            (vec![one_primary(), all_down()], false, "the one that was named may serve on"),
            (
                vec![all_down(), vec![reachable(later(0)), unreachable_peer(1)]],
                false,
                "it may have served, and fallen unseen",
            ),
            (
                vec![vec![unreachable_peer(0), unreachable_peer(1)], vec![reachable(later(0)), unreachable_peer(1)]],
                true,
                "that was before",
            ),
            (
                vec![all_down(), vec![reachable(down_member(0, 9)), reachable(later(1))]],
                true,
                "what that one has was given up",
            ),
        ];
        check_all_rows(rows, |(polls, still_valid, case)| {
            let mut expiry = ForceExpiry::default();
            let remaining =
                polls.iter().try_fold(forced_bootstrap(), |force, peers| expiry.remaining_force(force, peers));
            assert_eq!(remaining, still_valid.then(forced_bootstrap), "{case}");
        });
    }

    #[test]
    fn expired_force_keeps_members_replaced_by_restore() {
        let (replaced_by_restore, mut expiry) = (vec!["mysql/2".to_owned()], ForceExpiry::default());
        let force = expiry.remaining_force(
            ForcedBootstrap { replaced_by_restore: replaced_by_restore.clone(), ..forced_bootstrap() },
            &[reachable(primary_member(0, 9, &[0]))],
        );
        let remaining = expiry.remaining_force(force.unwrap(), &[reachable(down_member(0, 9))]);
        assert_eq!(
            remaining,
            Some(ForcedBootstrap { node: forced_bootstrap().node, replaced_by_restore, ..ForcedBootstrap::default() })
        );
    }
}
