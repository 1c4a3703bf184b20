//! Applies the results of a data check to a member's record of differences.

use galera::timestamp::Timestamp;
use protocol::types::consistency::{ConsistencyRecord, Difference, DifferenceKind};

use super::TableName;
use super::api::{ResultBody, TableComparison};

/// Returns the tables whose rows differ or are suspect.
pub fn tables_with_differences(record: &ConsistencyRecord) -> Vec<TableName> {
    record.differences.iter().filter_map(table_with_differing_rows).collect()
}

pub(super) fn table_with_differing_rows(difference: &Difference) -> Option<TableName> {
    TableName::from_object(&difference.object).filter(|_| difference.kind != DifferenceKind::Definition)
}

/// Applies a data check's table comparison and summary to the member's record. `members` are the names of the
/// deployment's current members.
pub fn apply_result(record: &mut ConsistencyRecord, result: ResultBody, members: &[String], now: Timestamp) {
    if let Some(comparison) = result.comparison {
        apply_comparison(&mut record.differences, comparison, members, now);
    }
    record.last_data_check = result.summary.or(record.last_data_check.take());
}

fn apply_comparison(differences: &mut Vec<Difference>, new: TableComparison, members: &[String], now: Timestamp) {
    let object = new.table.to_object();
    let is_same_table = |old: &Difference| old.kind != DifferenceKind::Definition && old.object == object;
    let old = differences.iter().find(|old| is_same_table(old));
    let compared = new.groups.concat();
    // A comparison without one of the old difference's members says nothing about that member.
    if old.is_some_and(|old| old.groups.iter().flatten().any(|name| members.contains(name) && !compared.contains(name)))
    {
        return;
    }
    let detected_at = old.map_or(now, |old| old.detected_at);
    differences.retain(|old| !is_same_table(old));
    if new.groups.len() > 1 {
        let TableComparison { groups, detail, .. } = new;
        let (kind, column_groups, reference) = (DifferenceKind::Rows, Vec::new(), None);
        differences.push(Difference { kind, object, detail, groups, column_groups, reference, detected_at });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses groups such as `ab|c`, in which each letter is a member.
    fn groups(text: &str) -> Vec<Vec<String>> {
        text.split('|').map(|group| group.chars().map(String::from).collect()).collect()
    }

    #[test]
    fn difference_is_replaced_only_by_a_comparison_of_all_its_members() {
        let cases = [
            ("abc", "abc", None),
            ("abc", "ab", Some("ab|c")),
            ("abc", "a|b", Some("ab|c")),
            ("abc", "bc|a", Some("bc|a")),
            ("ab", "ab", None),
        ];
        for (members, compared, expected) in cases {
            let mut differences = Vec::new();
            for (time, text) in [(1, "ab|c"), (2, compared)] {
                let new =
                    TableComparison { table: "d.t".parse().unwrap(), groups: groups(text), detail: String::new() };
                apply_comparison(&mut differences, new, &groups(members).concat(), Timestamp(time));
            }
            let found: Vec<_> = differences.into_iter().map(|d| (d.groups, d.detected_at)).collect();
            assert_eq!(found, Vec::from_iter(expected.map(|text| (groups(text), Timestamp(1)))), "{compared}");
        }
    }
}
