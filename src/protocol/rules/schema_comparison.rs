//! Detects members of the same view whose table definitions differ.

use crate::types::observation::Observation;

/// Returns the names of members whose schema conflicts with that of another member in the same view, grouped by schema
/// fingerprint. Empty if there is no conflict.
pub fn find_schema_mismatches(observations: &[&Observation]) -> Vec<Vec<String>> {
    let known = || observations.iter().filter_map(|o| Some((*o, o.schema.as_ref()?)));
    let mut groups: Vec<(&str, Vec<String>)> = Vec::new();
    for (observation, own_schema) in known().filter(|(observation, own_schema)| {
        known()
            .any(|(other, other_schema)| observation.is_in_same_view(other) && own_schema.conflicts_with(other_schema))
    }) {
        match groups.iter_mut().find(|(fingerprint, _)| *fingerprint == own_schema.fingerprint) {
            Some((_, members)) => members.push(observation.member.name.clone()),
            None => groups.push((&own_schema.fingerprint, vec![observation.member.name.clone()])),
        }
    }
    groups.into_iter().map(|(_, members)| members).collect()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;
    use crate::types::schema_fingerprint::SchemaSummary;

    // Covers: T13
    #[test]
    fn schemas_are_compared_only_at_a_common_seqno() {
        let with_schema = |n, fingerprint: &str, server: &str, first_seqno, last_seqno| {
            let schema = Some(SchemaSummary {
                fingerprint: fingerprint.into(),
                server_version: server.into(),
                first_seqno,
                last_seqno,
                ..SchemaSummary::default()
            });
            Observation { schema, ..primary_member(n, 9, &[0, 1, 2]).with_saved_view(saved_view(n, 4, &[0, 1, 2])) }
        };
        let rows = [
            (with_schema(1, "a", "10", 1, 9), "", "identical schemas"),
            (with_schema(1, "b", "10", 5, 9), "mysql/0 mysql/2; mysql/1", "the schemas differ at seqno 5"),
            (with_schema(1, "b", "10", 6, 9), "", "the others are yet to apply a DDL"),
            (with_schema(1, "b", "10", 4, 3), "", "sampled only once, while clients were writing"),
            (with_schema(1, "b", "11", 1, 9), "", "in the middle of an upgrade"),
            (
                with_schema(1, "b", "10", 1, 9).with_saved_view(saved_view(1, 5, &[1])),
                "",
                "seqnos of different components are not comparable",
            ),
        ];
        check_all_rows(rows, |(second, expected, case)| {
            let groups =
                find_schema_mismatches(&[&with_schema(0, "a", "10", 1, 5), &second, &with_schema(2, "a", "10", 2, 5)]);
            assert_eq!(groups.iter().map(|group| group.join(" ")).collect::<Vec<_>>().join("; "), expected, "{case}");
        });
    }
}
