//! Known differences between the members' definitions and rows.
//!
//! The `consistency` crate finds the differences. The rules see only this result.

use std::collections::BTreeMap;

use galera::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

/// Number of differences that the status lists for each kind and grouping of members.
const LISTED_PER_GROUPING: usize = 5;

/// All known differences, and the last data check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsistencyRecord {
    pub differences: Vec<Difference>,
    pub last_data_check: Option<DataCheckSummary>,
    pub admin_account_missing: bool,
}

impl ConsistencyRecord {
    /// Builds the status that the member reports, with a shortened list of differences. Every grouping of members
    /// remains, so the rules reach the same decisions.
    pub fn to_status(&self) -> ConsistencyStatus {
        let mut counts = BTreeMap::new();
        let listed = self.differences.iter().filter(|difference| {
            let count = counts.entry((difference.kind, &difference.groups)).or_insert(0);
            *count += 1;
            *count <= LISTED_PER_GROUPING
        });
        let differences: Vec<Difference> = listed.cloned().collect();
        ConsistencyStatus {
            omitted_differences: self.differences.len() - differences.len(),
            differences,
            last_data_check: self.last_data_check.clone(),
            admin_account_missing: self.admin_account_missing,
        }
    }
}

/// The differences in definitions and rows between members that one member's agent knows of. Persisted, so that they
/// survive restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsistencyStatus {
    /// The first few differences of each kind and grouping of members. Observations are sent every second, so they
    /// cannot carry thousands.
    pub differences: Vec<Difference>,
    /// Number of differences that `differences` omits.
    pub omitted_differences: usize,
    pub last_data_check: Option<DataCheckSummary>,
    /// Whether this member's grant tables lack the administrator account. The server keeps accounts in memory, so logins
    /// can work until it restarts.
    pub admin_account_missing: bool,
}

/// A confirmed difference in one database object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    pub kind: DifferenceKind,
    /// The object's type and name, such as `table shop.orders` or `account 'app'@'%'`.
    pub object: String,
    /// How the object differs, such as `missing on mysql/1` or `id 1000 to 1003`. Never contains a secret.
    pub detail: String,
    /// Member names, grouped by identical content. There are at least two groups, and the largest comes first.
    pub groups: Vec<Vec<String>>,
    pub detected_at: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DifferenceKind {
    /// The definition of a database, table, view, trigger, routine, event or account differs between members.
    Definition,
    /// A table's rows differ between members.
    Rows,
    /// A table's definitions have differed and are equal again, but its rows have not been compared since. Rows that
    /// were written meanwhile may have landed in the wrong columns. The groups are those of the definitions.
    SuspectRows,
}

/// The time and result of a finished data check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataCheckSummary {
    pub finished_at: Timestamp,
    pub duration_secs: u64,
    /// The databases and tables to which the check was limited; `None` if it covered all.
    pub scope: Option<String>,
    pub checked_tables: u64,
    pub checked_rows: u64,
    pub differing_tables: u64,
    /// Tables that could not be compared completely, for example because a member stopped.
    pub incomplete_tables: u64,
}

impl Difference {
    /// Returns the group that has more than half of the compared members. The majority does not necessarily have the
    /// correct data.
    pub fn majority(&self) -> Option<&[String]> {
        let compared: usize = self.groups.iter().map(Vec::len).sum();
        self.groups.iter().map(Vec::as_slice).find(|group| 2 * group.len() > compared)
    }

    /// Returns whether `member` was compared and is not in a majority. Without a majority, that applies to all.
    /// Suspect rows have not been compared.
    pub fn is_outside_majority(&self, member: &str) -> bool {
        let contains = |group: &[String]| group.iter().any(|name| name == member);
        let is_compared = self.kind != DifferenceKind::SuspectRows && self.groups.iter().any(|group| contains(group));
        is_compared && !self.majority().is_some_and(contains)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::primary_of_three;

    #[test]
    fn shortened_list_keeps_every_grouping_of_members() {
        let of_member = |n| primary_of_three(n).differing().consistency.differences;
        let differences = [vec![of_member(0); 8].concat(), of_member(1)].concat();
        let status = ConsistencyRecord { differences, ..ConsistencyRecord::default() }.to_status();
        assert_eq!(status.differences, [vec![of_member(0); 5].concat(), of_member(1)].concat());
        assert_eq!(status.omitted_differences, 3);
    }
}
