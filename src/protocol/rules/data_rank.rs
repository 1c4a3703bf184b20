//! Ranks members by how far their data can be trusted. A member that differs becomes the writer, the donor of an SST or
//! the source of a backup only if an operator confirms that.
//!
//! Rows are judged by the majority. Definitions are judged by their reference, the member that was the writer when they
//! came to differ: the application has written for that member's tables, which the majority may never have had.
//! Where there is no majority or no reference, the writer's copy counts, because the application reads that one.

use serde::{Deserialize, Serialize};

use super::health::{HealthPolicy, is_healthy_and_unimpaired};
use crate::types::consistency::{Difference, DifferenceKind};
use crate::types::observation::Observation;
use crate::types::writer::ProxyContact;

/// How a member's data compares with that of the other members. A lower value is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DataRank {
    /// No difference is known that speaks against the member.
    Agrees,
    /// The member has another definition than the reference, or rows that the majority lacks. Its copy may still be the
    /// correct one.
    Differs,
    /// A table of the reference has other columns on the member, or is missing there.
    OtherColumns,
    /// The administrator account is missing, which is never correct, even if a majority agrees.
    AccountsLost,
}

/// Returns how a member's data compares with that of the other members, according to its own agent.
pub fn data_rank(observation: &Observation) -> DataRank {
    rank_beside_writer(observation, observation.writer.as_ref().and_then(|status| status.holder.as_deref()))
}

fn rank_beside_writer(observation: &Observation, writer: Option<&str>) -> DataRank {
    let (status, member) = (&observation.consistency, observation.member.name.as_str());
    let rank_for = |difference: &Difference| match (difference.kind, difference.reference.as_deref().or(writer)) {
        (DifferenceKind::Definition, Some(it)) if difference.has_other_columns(member, it) => DataRank::OtherColumns,
        (DifferenceKind::Definition, Some(it)) if difference.separates(member, it) => DataRank::Differs,
        (DifferenceKind::Rows, _) if difference.majority().is_none() && writer == Some(member) => DataRank::Agrees,
        _ if difference.has_rows_outside_majority(member) => DataRank::Differs,
        _ => DataRank::Agrees,
    };
    match status.admin_account_missing {
        true => DataRank::AccountsLost,
        false => status.differences.iter().map(rank_for).max().unwrap_or(DataRank::Agrees),
    }
}

/// Returns whether `successor` needs an operator's confirmation to follow `last_writer` in the role. The last writer
/// itself needs none, because it has what the application has seen.
pub fn differs_as_successor(successor: &Observation, last_writer: Option<&str>) -> bool {
    last_writer != Some(&successor.member.name) && rank_beside_writer(successor, last_writer) != DataRank::Agrees
}

/// Returns whether `peer` can serve the clients in place of a member with the worse `rank`, which then refuses them.
pub fn outranks(peer: &Observation, rank: DataRank, policy: HealthPolicy) -> bool {
    // Better data is of no use if the clients cannot reach it.
    let is_unreached = peer.writer.as_ref().is_some_and(|writer| writer.proxy_contact == ProxyContact::LastinglyLost);
    data_rank(peer) < rank && is_healthy_and_unimpaired(peer, policy) && !peer.is_draining() && !is_unreached
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{column_difference, members_with_difference, primary_of_three};
    use crate::rules::switchover::STRICT_HEALTH_POLICY;

    #[test]
    fn definitions_are_ranked_by_their_reference() {
        use DataRank::{Agrees, Differs, OtherColumns};
        let columns = |reference| column_difference(&[&[1, 2], &[0]], reference);
        let only_on = |members: &[&str]| vec![members.iter().map(|name| name.to_string()).collect()];
        let with_table = |members| Difference { column_groups: only_on(members), ..columns(Some(0)) };
        let rows = [
            (columns(Some(0)), [Agrees, OtherColumns, OtherColumns], "the reference is the minority"),
            (columns(Some(1)), [OtherColumns, Agrees, Agrees], "the reference is in the majority"),
            (columns(None), [OtherColumns, Agrees, Agrees], "the writer stands in for an unknown reference"),
            (column_difference(&[&[1], &[2]], Some(0)), [Agrees; 3], "the reference was not compared"),
            (column_difference(&[&[0], &[1]], Some(0)), [Agrees, OtherColumns, Agrees], "a member was not compared"),
            (with_table(&["mysql/0", "mysql/1", "mysql/2"]), [Agrees, Differs, Differs], "another index"),
            (with_table(&["mysql/0"]), [Agrees, OtherColumns, OtherColumns], "only the reference has the table"),
            (with_table(&["mysql/1", "mysql/2"]), [Agrees, Differs, Differs], "only the reference lacks the table"),
        ];
        check_all_rows(rows, |(difference, expected, case)| {
            assert_eq!(members_with_difference(2, &difference).each_ref().map(data_rank), expected, "{case}");
        });
    }

    #[test]
    fn only_the_last_writer_may_follow_itself_while_it_differs() {
        let columns = |reference| column_difference(&[&[1, 2], &[0]], reference);
        let rows_of = |groups| Difference { kind: DifferenceKind::Rows, ..column_difference(groups, None) };
        let rows = [
            (columns(Some(0)), Some("mysql/0"), [false, true, true], "the writer is the reference"),
            (columns(Some(0)), Some("mysql/1"), [false, false, true], "an operator has chosen another writer"),
            (columns(None), Some("mysql/0"), [false, true, true], "the reference is unknown"),
            (columns(None), Some("mysql/1"), [true, false, false], "it is unknown, and the majority has the writer"),
            (columns(None), None, [false; 3], "there has been no writer"),
            (rows_of(&[&[1, 2], &[0]]), Some("mysql/0"), [false; 3], "the writer has other rows"),
            (rows_of(&[&[0], &[1], &[2]]), Some("mysql/0"), [false, true, true], "there is no majority"),
        ];
        check_all_rows(rows, |(difference, last_writer, expected, case)| {
            let members = members_with_difference(0, &difference);
            assert_eq!(members.each_ref().map(|o| differs_as_successor(o, last_writer)), expected, "{case}");
        });
    }

    #[test]
    fn reference_outranks_the_others_only_while_the_proxies_reach_it() {
        let [reference, ..] = members_with_difference(0, &column_difference(&[&[1, 2], &[0]], Some(0)));
        let rows = [(ProxyContact::Lasting, true), (ProxyContact::Lost, true), (ProxyContact::LastinglyLost, false)];
        check_all_rows(rows, |(contact, expected)| {
            let peer =
                reference.clone().with(|o| o.writer.iter_mut().for_each(|writer| writer.proxy_contact = contact));
            assert_eq!(outranks(&peer, DataRank::Differs, STRICT_HEALTH_POLICY), expected);
            assert!(!outranks(&peer, DataRank::Agrees, STRICT_HEALTH_POLICY));
        });
    }

    #[test]
    fn member_outside_a_majority_differs() {
        let rows: [(&[&[u32]], _, _); 6] = [
            (&[&[0, 1], &[2]], Some(2), DataRank::Agrees),
            (&[&[1, 2], &[0]], Some(2), DataRank::Differs),
            (&[&[0], &[1], &[2]], None, DataRank::Differs),
            (&[&[0, 1], &[2, 3]], None, DataRank::Differs),
            (&[&[0, 1], &[2], &[3], &[4]], None, DataRank::Differs),
            (&[&[1], &[2]], None, DataRank::Agrees),
        ];
        check_all_rows(rows, |(groups, majority_size, expected)| {
            let mut observation = primary_of_three(0).differing();
            let difference = &mut observation.consistency.differences[0];
            difference.groups = groups.iter().map(|g| g.iter().map(|n| format!("mysql/{n}")).collect()).collect();
            assert_eq!(difference.majority().map(<[String]>::len), majority_size, "{groups:?}");
            assert_eq!(data_rank(&observation), expected, "{groups:?}");
            observation.consistency.admin_account_missing = true;
            assert_eq!(data_rank(&observation), DataRank::AccountsLost);
        });
    }
}
