//! Finds the reference of a new difference in definitions: the member that was the writer when it arose.
//!
//! A difference arises between two comparisons, when a statement has another effect on one member, or when a member
//! returns that has missed a vote. If the role has moved in that time, either writer may have taken rows for its own
//! definition. The exception is a writer that was cut off: it took no writes while it was away, and differs only from
//! its return on.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The writer during a comparison.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriterSighting {
    pub member: String,
    /// The `wsrep_gcomm_uuid` of its server, which changes at a restart.
    pub server: String,
    /// A value that changes with each Galera view.
    pub view: String,
}

/// For each member, the writer during its last comparison that found nothing new.
pub type LastWriters = BTreeMap<String, WriterSighting>;

/// What is known about the writers since each member was last compared.
#[derive(Debug)]
pub struct RecentWriters {
    current: Option<String>,
    /// For each member that has been compared before, the writer that may have served since then. That is the current one,
    /// unless the role has moved.
    earlier: BTreeMap<String, String>,
}

impl RecentWriters {
    /// `servers` has the `wsrep_gcomm_uuid` of each member in the current `view`.
    pub fn new(
        current: Option<String>,
        last: &LastWriters,
        servers: &BTreeMap<String, String>,
        view: &str,
    ) -> RecentWriters {
        let serving = |sighting: &WriterSighting| {
            let was_cut_off = servers.get(&sighting.member) == Some(&sighting.server) && sighting.view != view;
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
        let servers = ["a", "b", "c"].map(|name| (name.to_owned(), "running".to_owned())).into();
        let rows = [
            (Some(("a", "running", "now")), Some("a"), true, "the role has not moved"),
            (Some(("a", "restarted", "earlier")), Some("a"), true, "the writer has restarted and claimed again"),
            (Some(("a", "running", "earlier")), Some("b"), true, "the old writer was cut off"),
            (Some(("c", "running", "now")), Some("b"), true, "a switchover between members that agree"),
            (Some(("a", "running", "now")), Some("b"), false, "a switchover between members that differ"),
            (Some(("a", "restarted", "earlier")), Some("b"), false, "the old writer has crashed"),
            (Some(("d", "running", "earlier")), Some("b"), false, "the old writer is not compared"),
            (Some(("a", "running", "now")), None, false, "there is no writer"),
            (None, Some("a"), false, "the first comparison"),
        ];
        check_all_rows(rows, |(sighting, current, is_known, case)| {
            let sighting = sighting.map(|(member, server, view)| WriterSighting {
                member: member.into(),
                server: server.into(),
                view: view.into(),
            });
            let last = sighting.into_iter().map(|sighting| ("a".to_owned(), sighting)).collect();
            let writers = RecentWriters::new(current.map(str::to_owned), &last, &servers, "now");
            assert_eq!(writers.find_reference(&groups).as_deref(), if is_known { current } else { None }, "{case}");
        });
    }
}
