//! Finds the reference of a new difference in definitions: the member that was the writer when it arose.
//!
//! A difference arises between two comparisons, when a statement has another effect on one member, or when a member
//! returns that has missed a vote. If the role has moved in that time, either writer may have taken rows for its own
//! definition. The exception is a writer that was cut off: it took no writes while it was away, and differs only from
//! its return on.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A member's server during a comparison.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerRun {
    /// Its `wsrep_gcomm_uuid`, which changes at a restart.
    pub uuid: String,
    /// How often its agent has closed it as the writer because it was outside the primary component.
    pub cut_offs: u64,
}

/// The writer during a comparison.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriterSighting {
    pub member: String,
    pub server: ServerRun,
}

/// For each member, the writer during its last comparison that found nothing new.
pub type LastWriters = BTreeMap<String, WriterSighting>;

/// Records the `writer` of a comparison that has found nothing new among the members in `servers`.
pub fn record_writer(last: &mut LastWriters, writer: String, servers: &BTreeMap<String, ServerRun>) {
    // A writer that is being cut off still holds the role, but does not answer. Only its earlier count shows that later.
    let earlier = last.get(&writer).filter(|sighting| sighting.member == writer).map(|sighting| &sighting.server);
    let server = servers.get(&writer).or(earlier).cloned().unwrap_or_default();
    let sighting = WriterSighting { member: writer, server };
    last.extend(servers.keys().map(|compared| (compared.clone(), sighting.clone())));
}

/// What is known about the writers since each member was last compared.
#[derive(Debug)]
pub struct RecentWriters {
    current: Option<String>,
    /// For each member that has been compared before, the writer that may have served since then. That is the current one,
    /// unless the role has moved.
    earlier: BTreeMap<String, String>,
}

impl RecentWriters {
    /// `servers` has each member that is being compared.
    pub fn new(current: Option<String>, last: &LastWriters, servers: &BTreeMap<String, ServerRun>) -> RecentWriters {
        let serving = |sighting: &WriterSighting| {
            let (then, now) = (&sighting.server, servers.get(&sighting.member));
            let was_cut_off = now.is_some_and(|now| now.uuid == then.uuid && now.cut_offs > then.cut_offs);
            if was_cut_off { current.clone() } else { Some(sighting.member.clone()) }
        };
        let earlier = last.iter().filter_map(|(member, sighting)| Some((member.clone(), serving(sighting)?))).collect();
        RecentWriters { current, earlier }
    }

    /// Returns the reference for members that form these `groups`; `None` if it is unknown.
    pub fn find_reference(&self, groups: &[Vec<String>]) -> Option<String> {
        let current = self.current.as_ref()?;
        let agrees = |writer: &String| {
            writer == current || groups.iter().any(|group| group.contains(writer) && group.contains(current))
        };
        let mut earlier = groups.iter().flatten().filter_map(|member| self.earlier.get(member)).peekable();
        (earlier.peek().is_some() && earlier.all(agrees)).then(|| current.clone())
    }

    #[cfg(test)]
    pub fn only(writer: &str) -> RecentWriters {
        RecentWriters { current: Some(writer.into()), earlier: [(writer.into(), writer.into())].into() }
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn reference_is_the_writer_unless_one_that_differs_may_have_served() {
        let groups = [vec!["b".to_owned(), "c".to_owned()], vec!["a".to_owned()]];
        let servers =
            ["a", "b", "c"].map(|name| (name.to_owned(), ServerRun { uuid: "running".into(), cut_offs: 1 })).into();
        let rows = [
            (Some(("a", "running", 1)), Some("a"), true, "the role has not moved"),
            (Some(("a", "restarted", 0)), Some("a"), true, "the writer has restarted and claimed again"),
            (Some(("a", "running", 0)), Some("b"), true, "the old writer was cut off"),
            (Some(("c", "running", 1)), Some("b"), true, "a switchover between members that agree"),
            (Some(("a", "running", 1)), Some("b"), false, "a switchover between members that differ"),
            (Some(("a", "restarted", 0)), Some("b"), false, "the old writer has crashed"),
            (Some(("d", "running", 0)), Some("b"), false, "the old writer is not compared"),
            (Some(("a", "running", 1)), None, false, "there is no writer"),
            (None, Some("a"), false, "the first comparison"),
        ];
        check_all_rows(rows, |(sighting, current, is_known, case)| {
            let sighting = sighting.map(|(member, uuid, cut_offs)| WriterSighting {
                member: member.into(),
                server: ServerRun { uuid: uuid.into(), cut_offs },
            });
            let last = sighting.into_iter().map(|sighting| ("a".to_owned(), sighting)).collect();
            let writers = RecentWriters::new(current.map(str::to_owned), &last, &servers);
            assert_eq!(writers.find_reference(&groups).as_deref(), if is_known { current } else { None }, "{case}");
        });
    }

    #[test]
    fn successor_is_the_reference_after_a_comparison_that_the_cut_off_writer_missed() {
        let servers = |names: &[&str], uuid: &str, cut_offs| -> BTreeMap<_, _> {
            names.iter().map(|name| (name.to_string(), ServerRun { uuid: uuid.into(), cut_offs })).collect()
        };
        let groups = [vec!["b".to_owned(), "c".to_owned()], vec!["a".to_owned()]];
        check_all_rows([("running", 1, Some("b")), ("restarted", 0, None)], |(uuid, cut_offs, expected)| {
            let mut last = LastWriters::new();
            record_writer(&mut last, "a".into(), &servers(&["a", "b", "c"], "running", 0));
            record_writer(&mut last, "a".into(), &servers(&["b", "c"], "running", 0));
            let writers = RecentWriters::new(Some("b".into()), &last, &servers(&["a", "b", "c"], uuid, cut_offs));
            assert_eq!(writers.find_reference(&groups).as_deref(), expected, "{uuid}");
        });
    }
}
