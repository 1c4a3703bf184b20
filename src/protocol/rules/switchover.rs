//! Rules for planned moves of the writer role: whether a member can take over, and which one should.

use std::cmp::Reverse;

use galera::wsrep::WsrepStatus;

use super::data_rank::{DataRank, data_rank, differs_as_successor};
use super::health::{HealthPolicy, HealthState, evaluate_health, is_healthy_and_unimpaired};
use super::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::cluster_topology::Member;
use crate::types::consistency::Difference;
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
    #[error("no other member has the same data: {0}. {remedy}", remedy = SuccessorDiffers::REMEDY)]
    SuccessorDiffers(SuccessorDiffers),
    #[error(
        "{1}. Applications would read its version, and their writes could damage the other. If that version is the \
         correct one, run `galera-ctl switchover {0} --accept-differences`"
    )]
    Unconfirmed(String, SuccessorDiffers),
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

/// Why a member could give the application wrong rows, or none, if it became the writer.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum SuccessorDiffers {
    /// {table} is missing or has other columns on {member} than on {baseline}
    OtherColumns {
        table: String,
        member: String,
        /// The reference of the difference or, if that is unknown, the writer.
        baseline: String,
    },
    /// {table} differs between members, and has not been compared on {member} yet
    NotCompared { table: String, member: String },
    /// the data of {0} differs from that of other members
    OtherData(String),
}

impl SuccessorDiffers {
    pub const REMEDY: &str = "Decide which side is correct, and use `galera-ctl repair` on the other: see `galera-ctl \
                              runbook MembersDiffer`. Then try again";

    /// Returns such a reason for `successor`, if it or the `writer` knows of one.
    pub fn find(successor: &Observation, writer: &Observation) -> Option<SuccessorDiffers> {
        let member = &successor.member.name;
        let differences = || writer.consistency.differences.iter().chain(&successor.consistency.differences);
        let in_columns = differences().find_map(|difference| {
            let baseline = difference.reference.as_ref().unwrap_or(&writer.member.name);
            let is_same_definition = |it: &&Difference| (it.kind, &it.object) == (difference.kind, &difference.object);
            // Clients choose the names of tables, so one could contain terminal escape sequences.
            let table = difference.object.replace(char::is_control, "?");
            if differences().filter(is_same_definition).any(|it| it.members().any(|name| name == member)) {
                let obstacle = Self::OtherColumns { table, member: member.clone(), baseline: baseline.clone() };
                difference.has_other_columns(member, baseline).then_some(obstacle)
            } else {
                let columns_differ = difference.members().any(|other| difference.has_other_columns(other, baseline));
                columns_differ.then(|| Self::NotCompared { table, member: member.clone() })
            }
        });
        let differs = differs_as_successor(successor, Some(&writer.member.name));
        in_columns.or_else(|| differs.then(|| Self::OtherData(member.clone())))
    }
}

/// Keeps a planned handover of `writer` from the members that differ. Returns the successor that must be named
/// for that; `None` if any will do. Fails if only such members could take over.
pub fn find_required_successor<'a>(
    writer: &Observation,
    peers: &'a [PeerStatus],
) -> Result<Option<&'a Member>, SuccessorDiffers> {
    let policy = HealthPolicy { available_when_donor: true, ..STRICT_HEALTH_POLICY };
    let others = peers.iter().filter(|peer| writer.is_writer() && peer.member.name != writer.member.name);
    let observed = others.filter_map(|peer| Some((&peer.member, peer.observation()?)));
    // A member that is out of rotation, or impaired, takes over only if no other can.
    let serving = observed.filter(|(_, o)| o.wsrep.as_ref().is_some_and(WsrepStatus::can_serve_clients));
    let Some(obstacle) = serving.clone().find_map(|(_, o)| SuccessorDiffers::find(o, writer)) else { return Ok(None) };
    let suitable =
        serving.filter(|(_, o)| is_healthy_and_unimpaired(o, policy) && SuccessorDiffers::find(o, writer).is_none());
    suitable.map(|(member, _)| Some(member)).next().ok_or(obstacle)
}

/// Returns the observation of the member called `name`, if it is reachable.
pub fn find_observation<'a>(name: &str, peers: &'a [PeerStatus]) -> Option<&'a Observation> {
    peers.iter().find(|peer| peer.member.name == name)?.observation()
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
/// brain, if there is none, or if the role would move to a member that differs.
pub fn choose_switchover_target<'a>(
    current_writer: &str,
    peers: &'a [PeerStatus],
) -> Result<&'a Member, SwitchoverRefused> {
    check_no_split_brain(peers)?;
    if let Some(writer) = find_observation(current_writer, peers)
        && let Some(successor) = find_required_successor(writer, peers).map_err(SwitchoverRefused::SuccessorDiffers)?
    {
        return Ok(successor);
    }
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

/// Returns the member called `name` if it can take over clients: it is reachable and healthy, and there is no split
/// brain. If it differs, the operator must have confirmed that, and it must have its accounts.
pub fn check_switchover_target<'a>(
    name: &str,
    is_confirmed: bool,
    peers: &'a [PeerStatus],
) -> Result<&'a Member, SwitchoverRefused> {
    check_no_split_brain(peers)?;
    let peer = peers
        .iter()
        .find(|peer| peer.member.name == name)
        .ok_or_else(|| SwitchoverRefused::UnknownMember(name.to_owned()))?;
    let target = peer.observation().ok_or_else(|| SwitchoverRefused::Unreachable(name.to_owned()))?;
    let health = evaluate_health(target, STRICT_HEALTH_POLICY);
    if !health.healthy {
        return Err(SwitchoverRefused::Unhealthy(name.to_owned(), health.state));
    }
    let obstacle = match current_writer(peers).and_then(|writer| find_observation(&writer.name, peers)) {
        Some(writer) if writer.member.name == name => None,
        Some(writer) => SuccessorDiffers::find(target, writer),
        None => (data_rank(target) != DataRank::Agrees).then(|| SuccessorDiffers::OtherData(name.to_owned())),
    };
    match obstacle {
        Some(_) if data_rank(target) == DataRank::AccountsLost => {
            Err(SwitchoverRefused::Unhealthy(name.to_owned(), HealthState::Diverged))
        }
        Some(obstacle) if !is_confirmed => Err(SwitchoverRefused::Unconfirmed(name.to_owned(), obstacle)),
        _ => Ok(&peer.member),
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
    use crate::fixtures::{
        column_difference, down_member, members_with_difference, primary_member, reachable, unreachable_peer,
        writer_status,
    };
    use crate::types::consistency::DifferenceKind;
    use crate::types::writer::WriterStatus;

    fn healthy_peer(n: u32) -> PeerStatus {
        reachable(primary_member(n, 9, &[0, 1, 2]))
    }

    fn out_of_rotation(n: u32) -> Observation {
        Observation { out_of_rotation: true, ..primary_member(n, 9, &[0, 1, 2]) }
    }

    #[test]
    fn switchover_to_a_differing_member_needs_a_confirmation() {
        let member = |n| primary_member(n, 9, &[0, 1, 2]).with(|o| o.writer = Some(writer_status(n, Some(0))));
        let (agreeing, differing) = (|n| reachable(member(n)), |n| reachable(member(n).differing()));
        let without_accounts = member(1).with(|o| o.consistency.admin_account_missing = true);
        let rows = [
            ([agreeing(0), agreeing(1), differing(2)], Some(1), [true, true]),
            ([agreeing(0), differing(1), agreeing(2)], Some(2), [false, true]),
            ([agreeing(0), differing(1), unreachable_peer(2)], None, [false, true]),
            ([differing(0), differing(1), differing(2)], None, [false, true]),
            ([agreeing(0), reachable(without_accounts), agreeing(2)], Some(2), [false, false]),
        ];
        check_all_rows(rows, |(peers, chosen, can_be_named)| {
            assert_eq!(choose_switchover_target("mysql/0", &peers).map(|m| m.index).ok(), chosen);
            let is_allowed = |is_confirmed| check_switchover_target("mysql/1", is_confirmed, &peers).is_ok();
            assert_eq!([false, true].map(is_allowed), can_be_named);
        });
    }

    #[test]
    fn role_moves_to_other_definitions_only_if_the_member_is_confirmed() {
        let other_index = Difference { column_groups: Vec::new(), ..column_difference(&[&[1, 2], &[0]], Some(0)) };
        let rows = [
            (0, column_difference(&[&[1, 2], &[0]], Some(0)), None, "only the writer has the right columns"),
            (0, column_difference(&[&[0, 2], &[1]], Some(0)), Some(2), "one standby has them too"),
            (0, column_difference(&[&[0, 1], &[2]], Some(2)), Some(2), "the reference has lost the role in a failover"),
            (0, column_difference(&[&[0, 2], &[1]], None), Some(2), "without a reference, the writer's columns count"),
            (0, column_difference(&[&[1, 2], &[0]], None), None, "without a reference, and only the writer has them"),
            (0, other_index, None, "only an index differs"),
            (1, column_difference(&[&[1, 2], &[0]], Some(0)), Some(1), "mysql/0 has no role to hand over"),
        ];
        check_all_rows(rows, |(writer, difference, expected, case)| {
            let peers = members_with_difference(writer, &difference).map(reachable);
            let chosen = choose_switchover_target("mysql/0", &peers).map(|member| member.index);
            assert_eq!(chosen.clone().ok(), expected, "{case}");
            assert!(matches!(chosen, Ok(_) | Err(SwitchoverRefused::SuccessorDiffers(_))), "{case}");
            assert!(check_switchover_target("mysql/1", true, &peers).is_ok(), "{case}");
        });
    }

    // Found by chaos seed 110 of `--transactions`.
    #[test]
    fn role_does_not_move_to_a_member_whose_columns_are_not_known_yet() {
        let without_third = column_difference(&[&[0], &[1]], None);
        let other_index = Difference { column_groups: vec![without_third.groups.concat()], ..without_third.clone() };
        let with_third = column_difference(&[&[0, 2], &[1]], None);
        let other_table = Difference { object: "table shop.items".into(), ..with_third.clone() };
        let other_kind = Difference { kind: DifferenceKind::Rows, column_groups: Vec::new(), ..with_third.clone() };
        let rows = [
            (&without_third, vec![other_kind], false, "only its rows were compared"),
            (&without_third, vec![], false, "it was joining during the comparison"),
            (&without_third, vec![other_table], false, "it knows only of another table"),
            (&without_third, vec![with_third], true, "it has compared itself since"),
            (&other_index, vec![], true, "the columns are equal"),
        ];
        check_all_rows(rows, |(difference, own_differences, is_allowed, case)| {
            let [writer, _, third] = members_with_difference(0, difference);
            let peers = [reachable(third.with(|o| o.consistency.differences = own_differences))];
            let obstacle = find_required_successor(&writer, &peers).err().map(|it| it.to_string());
            let expected = "table shop.orders differs between members, and has not been compared on mysql/2 yet";
            assert_eq!(obstacle.as_deref(), (!is_allowed).then_some(expected), "{case}");
        });
    }

    #[test]
    fn member_out_of_rotation_is_no_alternative_to_other_columns() {
        let [writer, damaged, good] = members_with_difference(0, &column_difference(&[&[0, 2], &[1]], Some(0)));
        let peers = [damaged, Observation { out_of_rotation: true, ..good }].map(reachable);
        let obstacle = find_required_successor(&writer, &peers).unwrap_err().to_string();
        assert_eq!(obstacle, "table shop.orders is missing or has other columns on mysql/1 than on mysql/0");
    }

    #[test]
    fn donor_is_an_alternative_to_other_columns() {
        let [writer, damaged, good] = members_with_difference(0, &column_difference(&[&[0, 2], &[1]], Some(0)));
        let donor = good.with_wsrep(|wsrep| wsrep.local_state = galera::wsrep::WsrepLocalState::Donor);
        let peers = [damaged, donor].map(reachable);
        assert_eq!(find_required_successor(&writer, &peers).unwrap().map(|member| member.index), Some(2));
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
            assert_eq!(check_switchover_target(name, false, &peers).map(|m| m.index), expected)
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
