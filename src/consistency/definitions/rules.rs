//! Pure rules that turn the members' digests into differences.

use std::collections::{BTreeMap, BTreeSet};

use galera::timestamp::Timestamp;
use protocol::types::consistency::{Difference, DifferenceKind};
use serde::{Deserialize, Serialize};

use super::reference::RecentWriters;
use crate::data_check::TableName;

/// One member's version of an object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectVersion {
    /// Digest of the definition; `None` if it could not be read, for example because the table is locked.
    pub digest: Option<String>,
    /// For a table, the digest of the names, types and order of its columns.
    pub columns: Option<String>,
    /// A change marker that gets a new value when DDL rewrites the object, even to an earlier definition. Not
    /// comparable between members.
    pub stamp: u64,
}

/// A member's objects, by type and name.
pub type Objects = BTreeMap<String, ObjectVersion>;
/// The objects of each compared member, by member name.
pub type ObjectsByMember = BTreeMap<String, Objects>;

/// Groups the members by their definition of `object`, largest group first. `None` if a member could not read it.
fn group_members(object: &str, members: &ObjectsByMember) -> Option<Vec<Vec<String>>> {
    let mut by_digest: BTreeMap<Option<&String>, Vec<String>> = BTreeMap::new();
    for (member, objects) in members {
        let digest = match objects.get(object) {
            Some(version) => Some(version.digest.as_ref()?),
            None => None,
        };
        by_digest.entry(digest).or_default().push(member.clone());
    }
    Some(largest_first(by_digest.into_values()))
}

/// Returns [`Difference::column_groups`].
fn group_by_columns(object: &str, members: &ObjectsByMember) -> Vec<Vec<String>> {
    let mut by_columns: BTreeMap<&String, Vec<String>> = BTreeMap::new();
    for (member, objects) in members {
        if let Some(columns) = objects.get(object).and_then(|version| version.columns.as_ref()) {
            by_columns.entry(columns).or_default().push(member.clone());
        }
    }
    largest_first(by_columns.into_values())
}

fn largest_first(groups: impl Iterator<Item = Vec<String>>) -> Vec<Vec<String>> {
    let mut groups: Vec<_> = groups.collect();
    groups.sort_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
    groups
}

fn is_definition_of(difference: &Difference, object: &str) -> bool {
    difference.kind == DifferenceKind::Definition && difference.object == object
}

/// Returns whether a known difference may be revised, which requires that all its members take part. A member that is
/// down therefore clears nothing.
fn can_revise(difference: &Difference, members: &ObjectsByMember) -> bool {
    difference.groups.iter().flatten().all(|member| members.contains_key(member))
}

/// Returns the objects for which the cached digests disagree with the `known` differences.
pub fn find_suspects(known: &[Difference], members: &ObjectsByMember) -> Vec<String> {
    let definitions = known.iter().filter(|difference| difference.kind == DifferenceKind::Definition);
    let known: BTreeMap<&String, &Difference> = definitions.map(|known| (&known.object, known)).collect();
    let objects: BTreeSet<&String> = members.values().flat_map(Objects::keys).chain(known.keys().copied()).collect();
    let is_suspect = |object: &&String| {
        group_members(object, members).is_some_and(|groups| match known.get(object) {
            Some(difference) => {
                let has_changed =
                    difference.groups != groups || difference.column_groups != group_by_columns(object, members);
                has_changed && can_revise(difference, members)
            }
            None => groups.len() > 1,
        })
    };
    objects.into_iter().filter(is_suspect).cloned().collect()
}

/// Adds, revises or clears the difference of each suspect that did not change during three rounds of causal reads.
///
/// An object with the same stamp in the first and third round was not touched by replicated DDL in between, so every
/// member must have had the same definition in the second round. The rows of a table whose definitions have become equal
/// stay suspect until a data check compares them.
pub fn apply_rounds(
    known: &mut Vec<Difference>,
    suspects: &[String],
    rounds: &[ObjectsByMember; 3],
    writers: &RecentWriters,
    now: Timestamp,
) {
    let [members, later @ ..] = rounds;
    for object in suspects {
        let is_unchanged = |round: &ObjectsByMember| {
            members.iter().all(|(name, first)| round.get(name).is_some_and(|it| it.get(object) == first.get(object)))
        };
        let previous = known.iter().find(|difference| is_definition_of(difference, object));
        if !later.iter().all(is_unchanged) || previous.is_some_and(|difference| !can_revise(difference, members)) {
            continue;
        }
        let Some(groups) = group_members(object, members) else { continue };
        let detected_at = previous.map_or(now, |difference| difference.detected_at);
        let reference = previous.map_or_else(|| writers.find_reference(&groups), |known| known.reference.clone());
        let previous_groups = previous.map(|difference| difference.groups.clone());
        known.retain(|difference| !is_definition_of(difference, object));
        let is_table = TableName::from_object(object).is_some() && members.values().all(|it| it.contains_key(object));
        let has_row_difference = known.iter().any(|difference| difference.object == *object);
        if let Some(groups) = previous_groups.filter(|_| groups.len() == 1 && is_table && !has_row_difference) {
            let (kind, object) = (DifferenceKind::SuspectRows, object.clone());
            let detail = "not compared since its definitions differed".to_owned();
            let (column_groups, reference) = (Vec::new(), None);
            known.push(Difference { kind, object, detail, groups, column_groups, reference, detected_at: now });
        }
        if groups.len() > 1 {
            let lacking = members.iter().filter(|(_, objects)| !objects.contains_key(object));
            let lacking: Vec<&str> = lacking.map(|(name, _)| name.as_str()).collect();
            let column_groups = group_by_columns(object, members);
            let detail = if !lacking.is_empty() {
                format!("missing on {}", lacking.join(", "))
            } else if column_groups.len() > 1 {
                "other columns".to_owned()
            } else {
                "defined differently".to_owned()
            };
            let (kind, object) = (DifferenceKind::Definition, object.clone());
            known.push(Difference { kind, object, detail, groups, column_groups, reference, detected_at });
        }
    }
}

fn is_about_table_rows(difference: &Difference) -> bool {
    difference.kind != DifferenceKind::Definition && TableName::from_object(&difference.object).is_some()
}

/// Returns whether `objects` lacks a table whose rows are known to differ.
pub fn lacks_differing_table(known: &[Difference], objects: &Objects) -> bool {
    known.iter().any(|difference| is_about_table_rows(difference) && !objects.contains_key(&difference.object))
}

/// One member's objects, and when their scan began.
pub type DatedObjects<'a> = (Timestamp, &'a Objects);

/// Follows the differences in rows through the DDL between two scans of the same data files.
///
/// Once DDL has touched a table, its rows can be in any table that DDL has touched too. Each of those inherits the
/// difference, until a data check has compared it. If there is none, a table that has gone was dropped.
pub fn follow_differing_rows(known: &mut Vec<Difference>, before: DatedObjects, after: DatedObjects) {
    let ((before_at, before), (after_at, after)) = (before, after);
    let stamp = |objects: &Objects, name: &str| objects.get(name).map(|version| version.stamp);
    let has_changed = |name: &str| stamp(before, name) != stamp(after, name);
    let is_touched = |difference: &Difference| match before.contains_key(&difference.object) {
        true => has_changed(&difference.object),
        false => (before_at..after_at).contains(&difference.detected_at) && !after.contains_key(&difference.object),
    };
    let touched: Vec<Difference> =
        known.iter().filter(|it| is_about_table_rows(it) && is_touched(it)).cloned().collect();
    for difference in touched {
        known.retain(|it| *it != difference || after.contains_key(&it.object));
        for table in after.keys().filter(|name| TableName::from_object(name).is_some() && has_changed(name)) {
            if !known.iter().any(|it| is_about_table_rows(it) && it.object == *table) {
                let detail = format!("may have the rows of {}", difference.object);
                known.push(Difference { object: table.clone(), detail, ..difference.clone() });
            }
        }
    }
}

/// Removes the differences in rows that belong to no table any more, once all tables have been compared since. That
/// check began at `checked_from`.
pub fn forget_unplaced_rows(known: &mut Vec<Difference>, members: &ObjectsByMember, checked_from: Timestamp) {
    known.retain(|difference| {
        let is_about_rows = difference.kind != DifferenceKind::Definition;
        let is_unplaced = members.values().all(|objects| !objects.contains_key(&difference.object));
        !(is_about_rows && is_unplaced && difference.detected_at < checked_from && can_revise(difference, members))
    });
}

/// Removes the differences that only members caused which are no longer deployed. Such a member stays in any other
/// difference in rows, because it counts for the majority.
pub fn forget_removed_members(known: &mut Vec<Difference>, deployed: &[&str]) {
    let is_deployed = |name: &str| deployed.contains(&name);
    known.retain_mut(|difference| match difference.kind {
        DifferenceKind::Definition => difference.retain_members(is_deployed),
        DifferenceKind::Rows | DifferenceKind::SuspectRows => difference.clone().retain_members(is_deployed),
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One character per member: a digest, `-` for missing, `?` for unreadable, or a space for a member that is down.
    /// A letter has the same columns in both cases.
    fn members(digests: &str, stamp: u64) -> ObjectsByMember {
        let objects = |digest: char| {
            let columns = Some(digest.to_ascii_lowercase().to_string());
            let version = ObjectVersion { digest: (digest != '?').then(|| digest.to_string()), columns, stamp };
            (digest != '-').then(|| ("t".to_owned(), version)).into_iter().collect()
        };
        digests.chars().enumerate().filter(|(_, it)| *it != ' ').map(|(n, it)| (n.to_string(), objects(it))).collect()
    }

    fn compare(known: &mut Vec<Difference>, digests: &str, stamps: [u64; 3]) -> String {
        compare_under("0", known, digests, stamps)
    }

    fn compare_under(writer: &str, known: &mut Vec<Difference>, digests: &str, stamps: [u64; 3]) -> String {
        let (suspects, writers) = (find_suspects(known, &members(digests, 0)), RecentWriters::only(writer));
        apply_rounds(known, &suspects, &stamps.map(|stamp| members(digests, stamp)), &writers, Timestamp(0));
        known.iter().flat_map(|it| &it.groups).map(|group| group.concat()).collect::<Vec<_>>().join("|")
    }

    #[test]
    fn differences_change_only_on_stable_and_complete_evidence() {
        for (before, digests, stamps, expected, case) in [
            ("aaa", "aaa", [1, 1, 1], "", "identical"),
            ("aaa", "baa", [1, 1, 1], "12|0", "changed on one member"),
            ("aaa", "a-a", [1, 1, 1], "02|1", "missing on one member"),
            ("aaa", "a-a", [1, 1, 2], "", "dropped and created again between the reads"),
            ("aaa", "a?a", [1, 1, 1], "", "locked table"),
            ("aab", "aa ", [1, 1, 1], "01|2", "the differing member is down"),
            ("aab", "abb", [1, 1, 1], "12|0", "rolling change"),
            ("aab", "aaa", [1, 1, 1], "", "repaired"),
        ] {
            let mut known = Vec::new();
            compare(&mut known, before, [0; 3]);
            assert_eq!(compare(&mut known, digests, stamps), expected, "{case}");
        }
    }

    #[test]
    fn reference_outlasts_a_failover_and_later_ddl() {
        let mut known = Vec::new();
        compare_under("0", &mut known, "Aaa", [0; 3]);
        assert!(!known[0].has_other_columns("1", "0"));
        compare_under("1", &mut known, "baa", [0; 3]);
        assert!(known[0].has_other_columns("1", "0"));
        assert_eq!((known[0].reference.as_deref(), known[0].detail.as_str()), (Some("0"), "other columns"));
    }

    #[test]
    fn rows_stay_suspect_after_the_definitions_of_a_table_have_differed() {
        let rows = [
            ("table shop.t", "aaa", Some(DifferenceKind::SuspectRows)),
            ("table shop.t", "---", None),
            ("view shop.t", "aaa", None),
        ];
        for (object, digests, expected) in rows {
            let mut known = Vec::new();
            for digests in ["abb", digests, digests] {
                let rename = |objects: Objects| objects.into_values().map(|it| (object.to_owned(), it)).collect();
                let round: ObjectsByMember = members(digests, 0).into_iter().map(|(m, it)| (m, rename(it))).collect();
                let suspects = find_suspects(&known, &round);
                apply_rounds(
                    &mut known,
                    &suspects,
                    &[round.clone(), round.clone(), round],
                    &RecentWriters::only("0"),
                    Timestamp(0),
                );
            }
            assert_eq!(Vec::from_iter(known.iter().map(|it| it.kind)), Vec::from_iter(expected), "{object} {digests}");
        }
    }

    #[test]
    fn difference_in_rows_without_a_table_ends_with_a_complete_check() {
        for (digests, checked_from, is_kept, case) in [
            ("---", 6, false, "dropped"),
            ("aaa", 6, true, "not dropped"),
            ("--a", 6, true, "one member still has it"),
            ("-- ", 6, true, "a member is down"),
            ("---", 5, true, "found after the check began"),
        ] {
            let groups = vec![vec!["0".into(), "1".into()], vec!["2".into()]];
            let (kind, object, detail) = (DifferenceKind::Rows, "t".into(), String::new());
            let (column_groups, reference, detected_at) = (Vec::new(), None, Timestamp(5));
            let mut known = vec![Difference { kind, object, detail, groups, column_groups, reference, detected_at }];
            forget_unplaced_rows(&mut known, &members(digests, 0), Timestamp(checked_from));
            assert_eq!(!known.is_empty(), is_kept, "{case}");
        }
    }

    #[test]
    fn difference_in_rows_follows_ddl() {
        // Each word is a table with its stamp.
        let scan = |tables: &str| -> Objects {
            let version = |stamp: &str| ObjectVersion { digest: None, columns: None, stamp: stamp.parse().unwrap() };
            let words = tables.split(' ').filter_map(|word| word.split_once(':'));
            words.map(|(name, stamp)| (format!("table d.{name}"), version(stamp))).collect()
        };
        for (before, detected_at, after, expected, case) in [
            ("t:1 u:1", 0, "t:1 u:2 new:1", "t", "other tables have changed"),
            ("t:1 u:1", 0, "new:2 u:1", "new", "renamed"),
            ("t:1 u:1", 0, "a:2 b:2 u:1", "a b", "renamed, and another table created"),
            ("t:1 u:1", 0, "t:2 u:2", "t u", "swapped"),
            ("t:1 u:1", 0, "u:1", "", "dropped"),
            ("u:1", 15, "new:2 u:1", "new", "created, compared and renamed between the scans"),
            ("u:1", 25, "new:2 u:1", "t", "created after the scans"),
            ("u:1", 0, "new:2 u:1", "t", "gone while the agent was down"),
        ] {
            let difference = protocol::fixtures::column_difference(&[&[0, 1], &[2]], None);
            let (kind, object, detected_at) = (DifferenceKind::Rows, "table d.t".into(), Timestamp(detected_at));
            let mut known = vec![Difference { kind, object, detected_at, ..difference }];
            follow_differing_rows(&mut known, (Timestamp(10), &scan(before)), (Timestamp(20), &scan(after)));
            let tables: Vec<_> = known.iter().map(|it| it.object.trim_start_matches("table d.")).collect();
            assert_eq!(tables.join(" "), expected, "{case}");
        }
    }

    #[test]
    fn difference_ends_when_its_member_is_removed() {
        let mut known = Vec::new();
        compare(&mut known, "aab", [0; 3]);
        known.push(Difference { kind: DifferenceKind::Rows, ..known[0].clone() });
        forget_removed_members(&mut known, &["0", "2"]);
        assert_eq!(known.iter().map(|it| it.members().count()).collect::<Vec<_>>(), [2, 3]);
        forget_removed_members(&mut known, &["0", "1"]);
        assert_eq!(known, []);
    }
}
