//! Ranks members by how far their data can be trusted. The choice of donor, backup source and writer uses
//! this rank.

use serde::{Deserialize, Serialize};

use crate::types::observation::Observation;

/// How a member's data compares with that of the other members. A lower value is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DataRank {
    /// No difference is known, or the member is in the majority for each one.
    Agrees,
    /// The member is outside the majority for some difference. Its copy may still be the correct one.
    Differs,
    /// The administrator account is missing, which is never correct, even if a majority agrees.
    AccountsLost,
}

/// Returns how a member's data compares with that of the other members, according to its own agent.
pub fn data_rank(observation: &Observation) -> DataRank {
    let status = &observation.consistency;
    if status.admin_account_missing {
        DataRank::AccountsLost
    } else if status.differences.iter().any(|difference| difference.is_outside_majority(&observation.member.name)) {
        DataRank::Differs
    } else {
        DataRank::Agrees
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::primary_of_three;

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
