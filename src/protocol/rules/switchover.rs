//! Rules for planned moves of the writer role: whether a member can take over, and which one should.

use std::cmp::Reverse;

use super::data_rank::data_rank;
use super::health::{HealthPolicy, HealthState, evaluate_health, is_healthy_and_unimpaired};
use super::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::cluster_topology::Member;
use crate::types::observation::{Observation, PeerStatus};

/// Health policy for planned work, which can wait for a member that is Synced and writable.
pub const STRICT_HEALTH_POLICY: HealthPolicy =
    HealthPolicy { available_when_donor: false, available_when_read_only: false };

/// Reason why a switchover cannot proceed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SwitchoverRefused {
    /// No other member can take over the clients of the named member.
    #[error("no other member can take the clients of {0}")]
    LastWriter(String),
    #[error("there are two primary components")]
    SplitBrain,
    #[error("{0} is not a member of this cluster")]
    UnknownMember(String),
    #[error("{0} is not reachable")]
    Unreachable(String),
    #[error("{0} cannot serve clients: {1}")]
    Unhealthy(String, HealthState),
    #[error("this deployment has no proxies, so all members accept writes")]
    NoProxy,
    #[error("the cluster has no writer. Run `galera-ctl status`")]
    NoWriter,
}

/// Returns the writer. If its agent is unreachable, that is the member that the others name.
pub fn current_writer(peers: &[PeerStatus]) -> Option<&Member> {
    let statuses = peers.iter().filter_map(|peer| peer.observation()?.writer.as_ref());
    let holder = statuses.max_by_key(|status| status.term)?.holder.as_ref()?;
    let peer = peers.iter().find(|peer| peer.member.name == *holder)?;
    peer.observation().is_none_or(Observation::is_writer).then_some(&peer.member)
}

/// Returns true if some peer can take over the clients of a stopping member. A peer that is out of rotation
/// counts, because it serves when no other member does.
pub fn has_failover_target(others: &[PeerStatus]) -> bool {
    let can_take_clients = |observation: &Observation| {
        is_healthy_and_unimpaired(&Observation { out_of_rotation: false, ..observation.clone() }, STRICT_HEALTH_POLICY)
    };
    check_no_split_brain(others).is_ok() && others.iter().filter_map(PeerStatus::observation).any(can_take_clients)
}

/// Returns the best successor to the writer, and its seqno: of the healthy candidates with the best data rank, the one
/// with the highest seqno, which should catch up first.
pub fn most_advanced_successor(candidates: &[PeerStatus]) -> Option<(&Member, u64)> {
    let policy = HealthPolicy { available_when_donor: true, ..STRICT_HEALTH_POLICY };
    let healthy = candidates.iter().filter_map(|peer| {
        let observation = peer.observation().filter(|o| evaluate_health(o, policy).healthy)?;
        Some((data_rank(observation), observation.wsrep.as_ref()?.last_committed?, &peer.member))
    });
    healthy.min_by_key(|(rank, seqno, _)| (*rank, Reverse(*seqno))).map(|(_, seqno, member)| (member, seqno))
}

/// Returns the first healthy, unimpaired member with the best data rank, other than `current_writer`. Fails in a split
/// brain or if there is none.
pub fn choose_switchover_target<'a>(
    current_writer: &str,
    peers: &'a [PeerStatus],
) -> Result<&'a Member, SwitchoverRefused> {
    check_no_split_brain(peers)?;
    let can_take_clients = |peer: &&PeerStatus| {
        peer.member.name != current_writer
            && peer.observation().is_some_and(|o| is_healthy_and_unimpaired(o, STRICT_HEALTH_POLICY))
    };
    peers
        .iter()
        .filter(can_take_clients)
        .min_by_key(|peer| peer.observation().map(data_rank))
        .map(|peer| &peer.member)
        .ok_or_else(|| SwitchoverRefused::LastWriter(current_writer.to_owned()))
}

/// Returns the member called `name` if it can take over clients: it is reachable and healthy, no serving member has a
/// better data rank, and there is no split brain.
pub fn check_switchover_target<'a>(name: &str, peers: &'a [PeerStatus]) -> Result<&'a Member, SwitchoverRefused> {
    check_no_split_brain(peers)?;
    let peer = peers
        .iter()
        .find(|peer| peer.member.name == name)
        .ok_or_else(|| SwitchoverRefused::UnknownMember(name.to_owned()))?;
    let target_health = evaluate_health(
        peer.observation().ok_or_else(|| SwitchoverRefused::Unreachable(name.to_owned()))?,
        STRICT_HEALTH_POLICY,
    );
    let is_better = |o: &Observation| {
        Some(data_rank(o)) < peer.observation().map(data_rank) && is_healthy_and_unimpaired(o, STRICT_HEALTH_POLICY)
    };
    if target_health.healthy && peers.iter().filter_map(PeerStatus::observation).any(is_better) {
        Err(SwitchoverRefused::Unhealthy(name.to_owned(), HealthState::Diverged))
    } else if target_health.healthy {
        Ok(&peer.member)
    } else {
        Err(SwitchoverRefused::Unhealthy(name.to_owned(), target_health.state))
    }
}

fn check_no_split_brain(peers: &[PeerStatus]) -> Result<(), SwitchoverRefused> {
    match find_primary_components(peers.iter().filter_map(PeerStatus::observation)) {
        PrimaryComponents::Split(_) => Err(SwitchoverRefused::SplitBrain),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{down_member, primary_member, reachable, unreachable_peer, writer_status};
    use crate::types::writer::WriterStatus;

    fn healthy_peer(n: u32) -> PeerStatus {
        reachable(primary_member(n, 9, &[0, 1, 2]))
    }

    fn out_of_rotation(n: u32) -> Observation {
        Observation { out_of_rotation: true, ..primary_member(n, 9, &[0, 1, 2]) }
    }

    #[test]
    fn switchover_avoids_a_differing_member() {
        let differing = |n| reachable(primary_member(n, 9, &[0, 1, 2]).differing());
        let rows = [
            ([healthy_peer(0), differing(1), healthy_peer(2)], 2, false),
            ([healthy_peer(0), differing(1), unreachable_peer(2)], 1, false),
            ([differing(0), differing(1), differing(2)], 1, true),
        ];
        check_all_rows(rows, |(peers, chosen, can_be_named)| {
            assert_eq!(choose_switchover_target("mysql/0", &peers).map(|m| m.index), Ok(chosen));
            assert_eq!(check_switchover_target("mysql/1", &peers).is_ok(), can_be_named);
        });
    }

    #[test]
    fn switchover_is_refused_for_the_last_writer() {
        let last = || Err(SwitchoverRefused::LastWriter("mysql/0".into()));
        let rows = [
            (vec![healthy_peer(0), healthy_peer(1), healthy_peer(2)], Ok(1)),
            (vec![healthy_peer(0), reachable(out_of_rotation(1)), healthy_peer(2)], Ok(2)),
            (vec![healthy_peer(0), reachable(out_of_rotation(1)), unreachable_peer(2)], last()),
            (vec![healthy_peer(0), reachable(down_member(1, 9))], last()),
            (
                vec![reachable(primary_member(0, 9, &[0])), reachable(primary_member(1, 9, &[1]))],
                Err(SwitchoverRefused::SplitBrain),
            ),
        ];
        check_all_rows(rows, |(peers, expected)| {
            assert_eq!(choose_switchover_target("mysql/0", &peers).map(|m| m.index), expected)
        });
    }

    #[test]
    fn out_of_rotation_member_is_a_failover_target() {
        let rows = [
            ([healthy_peer(1), unreachable_peer(2)], true),
            ([reachable(out_of_rotation(1)), unreachable_peer(2)], true),
            ([reachable(Observation { out_of_rotation: true, ..down_member(1, 9) }), unreachable_peer(2)], false),
            ([reachable(primary_member(1, 9, &[1])), reachable(primary_member(2, 9, &[2]))], false),
        ];
        check_all_rows(rows, |(others, expected)| assert_eq!(has_failover_target(&others), expected));
    }

    #[test]
    fn switchover_target_must_be_healthy() {
        let peers = [healthy_peer(0), reachable(out_of_rotation(1)), unreachable_peer(2)];
        let rows = [
            ("mysql/0", Ok(0)),
            ("mysql/1", Err(SwitchoverRefused::Unhealthy("mysql/1".into(), HealthState::OutOfRotation))),
            ("mysql/2", Err(SwitchoverRefused::Unreachable("mysql/2".into()))),
            ("mysql/3", Err(SwitchoverRefused::UnknownMember("mysql/3".into()))),
        ];
        check_all_rows(rows, |(name, expected)| {
            assert_eq!(check_switchover_target(name, &peers).map(|m| m.index), expected)
        });
    }

    #[test]
    fn out_of_rotation_member_serves_when_no_peer_does() {
        assert_eq!(
            [true, false].map(|another| evaluate_health(&out_of_rotation(0), STRICT_HEALTH_POLICY)
                .with_last_member_fallback(another)
                .healthy),
            [false, true]
        );
        assert!(
            !evaluate_health(&Observation { out_of_rotation: true, ..down_member(0, 9) }, STRICT_HEALTH_POLICY)
                .with_last_member_fallback(false)
                .healthy
        );
    }

    #[test]
    fn writer_is_the_open_holder_of_the_newest_term() {
        let naming = |index, writer, term| {
            let status = WriterStatus { term: Some(term), ..writer_status(index, writer) };
            reachable(primary_member(index, 9, &[0, 1]).with(|o| o.writer = Some(status)))
        };
        let rows = [
            ([naming(0, Some(0), 1), naming(1, Some(0), 1)], Some(0), "both agree"),
            ([unreachable_peer(0), naming(1, Some(0), 1)], Some(0), "the writer's agent is down"),
            ([naming(0, Some(0), 1), naming(1, Some(1), 2)], Some(1), "the old writer hangs"),
            ([naming(0, None, 1), naming(1, Some(0), 1)], None, "the holder has closed"),
            ([healthy_peer(0), healthy_peer(1)], None, "no proxies"),
        ];
        check_all_rows(rows, |(peers, expected, case)| {
            assert_eq!(current_writer(&peers).map(|member| member.index), expected, "{case}");
        });
    }

    #[test]
    fn writer_waits_for_the_most_advanced_healthy_candidate() {
        let at = |index, seqno| primary_member(index, seqno, &[0, 1, 2]);
        let donor = at(2, 8).with_wsrep(|w| w.local_state = galera::wsrep::WsrepLocalState::Donor);
        for (candidates, expected) in [
            ([reachable(at(1, 7)), reachable(at(2, 8))], Some((2, 8))),
            ([reachable(at(1, 7)), reachable(at(2, 10).with(|o| o.out_of_rotation = true))], Some((1, 7))),
            ([reachable(at(1, 7)), reachable(donor)], Some((2, 8))),
            ([unreachable_peer(1), unreachable_peer(2)], None),
        ] {
            assert_eq!(most_advanced_successor(&candidates).map(|(member, seqno)| (member.index, seqno)), expected);
        }
    }
}
