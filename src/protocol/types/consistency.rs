//! Known differences between the members' definitions and rows.
//!
//! The `consistency` crate finds the differences. The rules see only this result.

use std::collections::BTreeMap;

use galera::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

use crate::state::DatadirIdentity;

/// Number of differences that the status lists for each kind and grouping of members.
const LISTED_PER_GROUPING: usize = 5;

/// All known differences, and the last data check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsistencyRecord {
    pub differences: Vec<Difference>,
    pub last_data_check: Option<DataCheckSummary>,
    pub admin_account_missing: bool,
    /// For each member, the ID of the data to which `differences` refer. It changes when that data is replaced.
    pub data_ids: Vec<(String, u64)>,
    /// This member's data files at its last scan.
    pub own_data: Option<DatadirIdentity>,
}

impl ConsistencyRecord {
    /// Records the data files of this member, `me`. A disk that BOSH has migrated keeps its ID.
    pub fn record_own_data(&mut self, me: &str, identity: DatadirIdentity) {
        if self.own_data.replace(identity).is_none_or(|known| known.is_replaced_by(identity)) {
            self.record_data_id(me, identity.data_file_id);
        }
    }

    /// Records the ID of a member's data, and forgets what was known about the data that it has replaced.
    pub fn record_data_id(&mut self, member: &str, id: u64) {
        let Some((_, known)) = self.data_ids.iter_mut().find(|(name, _)| name == member) else {
            return self.data_ids.push((member.to_owned(), id));
        };
        if std::mem::replace(known, id) != id {
            self.differences.retain_mut(|difference| {
                // The new data is the majority's again. Without this member, the rest would have no majority.
                let has_majority_rows =
                    difference.kind == DifferenceKind::Rows && !difference.has_rows_outside_majority(member);
                has_majority_rows || difference.retain_members(|name| name != member)
            });
        }
    }

    /// Builds the status that the member reports, with a shortened list of differences. Every grouping of members
    /// remains, so the rules reach the same decisions.
    pub fn to_status(&self) -> ConsistencyStatus {
        let mut counts = BTreeMap::new();
        let listed = self.differences.iter().filter(|difference| {
            let Difference { kind, groups, column_groups, reference, .. } = difference;
            let count = counts.entry((kind, groups, column_groups, reference)).or_insert(0);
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
    /// For the definition of a table, the members that have it, grouped by the names, types and order of its columns.
    /// Otherwise empty. Galera applies a row by the position of its values, so other columns damage every new row.
    pub column_groups: Vec<Vec<String>>,
    /// For a definition, the member that was the writer when the difference arose; `None` if that is unknown.
    pub reference: Option<String>,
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
    /// Returns the members that were compared.
    pub fn members(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().flatten().map(String::as_str)
    }

    /// Returns the group that has more than half of the compared members. The majority does not necessarily have the
    /// correct data.
    pub fn majority(&self) -> Option<&[String]> {
        let compared: usize = self.groups.iter().map(Vec::len).sum();
        self.groups.iter().map(Vec::as_slice).find(|group| 2 * group.len() > compared)
    }

    /// Returns whether this is a difference in rows, for which `member` was compared and is not in a majority. Without a
    /// majority, that applies to all.
    pub fn has_rows_outside_majority(&self, member: &str) -> bool {
        let group = group_of(&self.groups, member);
        self.kind == DifferenceKind::Rows && group.is_some() && group != self.majority()
    }

    /// Returns whether both members were compared, and differ.
    pub fn separates(&self, member: &str, other: &str) -> bool {
        group_of(&self.groups, member).zip(group_of(&self.groups, other)).is_some_and(|(one, other)| one != other)
    }

    /// Returns whether `baseline` has this table, and `member` lacks it or has other columns.
    pub fn has_other_columns(&self, member: &str, baseline: &str) -> bool {
        let expected = group_of(&self.column_groups, baseline);
        self.separates(member, baseline) && expected.is_some() && expected != group_of(&self.column_groups, member)
    }

    /// Forgets all other members, and returns whether a difference remains. The reference passes to a member that
    /// agreed with it.
    pub fn retain_members(&mut self, is_kept: impl Fn(&str) -> bool) -> bool {
        if let Some(reference) = self.reference.take_if(|reference| !is_kept(reference)) {
            let agreeing = group_of(&self.groups, &reference).unwrap_or_default();
            self.reference = agreeing.iter().find(|name| is_kept(name)).cloned();
        }
        for groups in [&mut self.groups, &mut self.column_groups] {
            groups.iter_mut().for_each(|group| group.retain(|name| is_kept(name)));
            groups.retain(|group| !group.is_empty());
            groups.sort_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
        }
        self.groups.len() > 1
    }
}

fn group_of<'a>(groups: &'a [Vec<String>], member: &str) -> Option<&'a [String]> {
    groups.iter().map(Vec::as_slice).find(|group| group.iter().any(|name| name == member))
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::column_difference;

    fn record_with(difference: Difference) -> ConsistencyRecord {
        let mut record = ConsistencyRecord { differences: vec![difference], ..ConsistencyRecord::default() };
        record.record_own_data("mysql/0", DatadirIdentity { data_file_id: 10, state_dir_id: 20 });
        ["mysql/1", "mysql/2"].into_iter().for_each(|member| record.record_data_id(member, 1));
        record
    }

    #[test]
    fn member_leaves_a_difference_when_its_data_is_replaced() {
        let mut record = record_with(column_difference(&[&[1, 2], &[0]], Some(0)));
        record.record_data_id("mysql/1", 1);
        assert_eq!(record.differences, [column_difference(&[&[1, 2], &[0]], Some(0))]);
        record.record_data_id("mysql/1", 2);
        assert_eq!(record.differences, [column_difference(&[&[0], &[2]], Some(0))]);
        record.record_data_id("mysql/2", 2);
        assert_eq!(record.differences, []);
    }

    #[test]
    fn difference_in_rows_ends_only_when_the_minority_is_replaced() {
        let rows = Difference { kind: DifferenceKind::Rows, ..column_difference(&[&[0, 1], &[2]], None) };
        let mut record = record_with(rows.clone());
        record.record_data_id("mysql/1", 2);
        assert_eq!(record.differences, [rows]);
        record.record_data_id("mysql/2", 2);
        assert_eq!(record.differences, []);
    }

    #[test]
    fn own_data_is_replaced_by_an_sst_but_not_by_a_disk_migration() {
        let rows: [(&[_], _, _); 4] = [
            (&[(10, 20)], 0, "unchanged"),
            (&[(11, 21)], 0, "migrated"),
            (&[(11, 20)], 1, "replaced"),
            (&[(11, 21), (12, 21)], 1, "migrated and then replaced"),
        ];
        check_all_rows(rows, |(identities, reference, case)| {
            let mut record = record_with(column_difference(&[&[0, 1], &[2]], Some(0)));
            for (data_file_id, state_dir_id) in identities.iter().copied() {
                record.record_own_data("mysql/0", DatadirIdentity { data_file_id, state_dir_id });
            }
            assert_eq!(record.differences[0].reference, Some(format!("mysql/{reference}")), "{case}");
        });
    }

    #[test]
    fn status_lists_other_columns_after_many_other_differences() {
        let columns = column_difference(&[&[1, 2], &[0]], Some(0));
        let mut differences = vec![Difference { column_groups: Vec::new(), ..columns.clone() }; 9];
        differences.push(columns.clone());
        let status = ConsistencyRecord { differences, ..ConsistencyRecord::default() }.to_status();
        assert_eq!((status.differences.last(), status.omitted_differences), (Some(&columns), 4));
    }
}
