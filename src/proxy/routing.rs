//! Decides where a proxy sends the clients of the writer port. The members choose the writer, so a wrong decision can
//! only send a client to a read-only server.

use std::time::{Duration, Instant};

use protocol::timers::{HOLD_TIMEOUT, TERM_MEMORY};
use protocol::types::writer::{WriterPhase, WriterStatus};

/// The result of the last request to a member's agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AgentReport {
    /// The first request has not ended yet.
    Pending,
    /// The agent does not answer. `was_closed` is true if its last answer was that it is not the writer.
    Silent {
        was_closed: bool,
    },
    /// Another BOSH instance answers at the member's address.
    Foreign,
    Status(WriterStatus),
}

/// The last term that a member has reported.
#[derive(Debug, Clone, Copy)]
pub struct ReportedTerm {
    term: u64,
    at: Instant,
    /// Whether another member has since advanced beyond it. This has no time limit: a former writer that is stuck in a
    /// change of view keeps its term, and answers reads, for as long as Galera needs.
    is_superseded: bool,
}

impl ReportedTerm {
    /// Records that the member at `position` in `terms` has reported `term`.
    pub fn record(terms: &mut [Option<ReportedTerm>], position: usize, term: u64, now: Instant) {
        let Some(own) = terms.get_mut(position) else { return };
        let has_advanced = own.is_some_and(|last| last.term < term);
        let is_superseded = own.is_some_and(|last| last.term == term && last.is_superseded);
        *own = Some(ReportedTerm { term, at: now, is_superseded });
        terms.iter_mut().flatten().for_each(|other| other.is_superseded |= has_advanced && other.term < term);
    }

    /// Returns the term if it was reported within [`TERM_MEMORY`].
    pub fn recent(self, now: Instant) -> Option<u64> {
        (now < self.at + TERM_MEMORY).then_some(self.term)
    }

    pub fn is_superseded(self) -> bool {
        self.is_superseded
    }
}

/// What a proxy knows about one member.
#[derive(Debug, Clone)]
pub struct MemberLink<'a> {
    pub name: &'a str,
    pub report: &'a AgentReport,
    /// The last term that the member has reported within [`TERM_MEMORY`].
    pub recent_term: Option<u64>,
    /// See [`ReportedTerm`].
    pub is_term_superseded: bool,
    pub is_sql_port_open: bool,
}

impl MemberLink<'_> {
    fn status(&self) -> Option<&WriterStatus> {
        match self.report {
            AgentReport::Status(status) => Some(status),
            _ => None,
        }
    }
}

/// Where the clients of the writer port go. Their sessions on any other member are closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriterRoute<'a> {
    Serve(&'a str),
    /// Existing sessions stay on this member, but new clients are not sent there.
    Finish(&'a str),
    Nowhere,
}

/// Returns the route to the member that the members name as the writer. `current` is the member that HAProxy uses now.
pub fn choose_route<'a>(members: &[MemberLink<'a>], current: Option<&str>) -> WriterRoute<'a> {
    // If the writer crashes, the only report left may be that of its predecessor, which still takes itself for the writer.
    let highest_term = members.iter().filter_map(|link| link.recent_term).max();
    let is_current = |status: &&WriterStatus| status.term.is_none() || status.term >= highest_term;
    let statuses =
        || members.iter().filter(|link| !link.is_term_superseded).filter_map(MemberLink::status).filter(is_current);
    let writer = match statuses().filter(|status| status.term.is_some()).max_by_key(|status| status.term) {
        Some(newest) => newest.holder.as_deref(),
        // No agent can read the record, which does not show that the writer has changed.
        None => statuses().find(|status| status.is_open()).map(|status| status.member.as_str()).or(current),
    };
    let Some(link) = members.iter().find(|link| Some(link.name) == writer) else { return WriterRoute::Nowhere };
    if link.status().is_some_and(|status| status.is_ending_sessions) {
        return WriterRoute::Nowhere;
    }
    match (link.report, link.status().map(|status| status.phase), link.is_sql_port_open) {
        // A writer keeps its role while its agent is down.
        (AgentReport::Silent { was_closed: false }, _, true) | (_, Some(WriterPhase::Open), true) => {
            WriterRoute::Serve(link.name)
        }
        (AgentReport::Pending, ..) if current == Some(link.name) => WriterRoute::Serve(link.name),
        (_, Some(WriterPhase::Open | WriterPhase::Closing), _) => WriterRoute::Finish(link.name),
        _ => WriterRoute::Nowhere,
    }
}

/// Returns whether a proxy that has had no usable writer for `unserved_for` still holds new clients. It does not if it
/// reaches no member that has quorum.
pub fn should_hold_clients(members: &[MemberLink], unserved_for: Duration) -> bool {
    let may_have_quorum =
        |link: &MemberLink| *link.report == AgentReport::Pending || link.status().is_some_and(|s| s.term.is_some());
    unserved_for < HOLD_TIMEOUT && members.iter().any(may_have_quorum)
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use protocol::fixtures::writer_status;

    use super::AgentReport::{Foreign, Pending};
    use super::WriterRoute::{Finish, Nowhere, Serve};
    use super::*;

    const SILENT: AgentReport = AgentReport::Silent { was_closed: false };
    const NAMES: [&str; 2] = ["mysql/0", "mysql/1"];

    fn links(reports: &[AgentReport; 2], is_first_port_open: bool) -> Vec<MemberLink<'_>> {
        let link = |i: usize| MemberLink {
            name: NAMES[i],
            report: &reports[i],
            recent_term: None,
            is_term_superseded: false,
            is_sql_port_open: i > 0 || is_first_port_open,
        };
        vec![link(0), link(1)]
    }

    fn naming(index: u32, writer: u32, term: u64) -> AgentReport {
        AgentReport::Status(WriterStatus { term: Some(term), ..writer_status(index, Some(writer)) })
    }

    fn without_quorum(index: u32) -> AgentReport {
        AgentReport::Status(WriterStatus { term: None, ..writer_status(index, None) })
    }

    // Covers: H17
    #[test]
    fn proxy_follows_the_members_and_never_picks_another_writer() {
        let first_in = |phase| AgentReport::Status(WriterStatus { phase, term: Some(1), ..writer_status(0, Some(0)) });
        let ending =
            WriterStatus { phase: WriterPhase::Closing, is_ending_sessions: true, ..writer_status(0, Some(0)) };
        let rows = [
            (
                [AgentReport::Status(ending), naming(1, 0, 1)],
                true,
                None,
                Nowhere,
                "the writer is about to reject queries",
            ),
            ([naming(0, 0, 1), naming(1, 0, 1)], true, None, Serve("mysql/0"), "both agree"),
            ([naming(0, 0, 1), naming(1, 1, 2)], true, Some("mysql/0"), Serve("mysql/1"), "the old writer hangs"),
            ([first_in(WriterPhase::Closing), naming(1, 0, 1)], true, None, Finish("mysql/0"), "a handover"),
            ([first_in(WriterPhase::Closed), naming(1, 0, 1)], true, Some("mysql/0"), Nowhere, "the role is vacant"),
            ([first_in(WriterPhase::Opening), naming(1, 0, 1)], true, None, Nowhere, "the writer is catching up"),
            ([SILENT, naming(1, 0, 1)], true, None, Serve("mysql/0"), "the writer's agent is down"),
            ([SILENT, naming(1, 0, 1)], false, Some("mysql/0"), Nowhere, "the writer is cut off from this proxy"),
            ([naming(0, 0, 1), naming(1, 0, 1)], false, None, Finish("mysql/0"), "the writer accepts no connections"),
            ([AgentReport::Silent { was_closed: true }, naming(1, 0, 1)], true, None, Nowhere, "it died in a handover"),
            ([Foreign, naming(1, 0, 1)], true, Some("mysql/0"), Nowhere, "the address was reassigned"),
            ([SILENT, SILENT], true, Some("mysql/0"), Serve("mysql/0"), "all agents are down"),
            ([SILENT, SILENT], true, None, Nowhere, "all agents are down, and the proxy is new"),
            ([Pending, naming(1, 0, 1)], true, Some("mysql/0"), Serve("mysql/0"), "galera-proxy was restarted"),
            ([without_quorum(0), SILENT], true, Some("mysql/0"), Nowhere, "the writer has lost quorum"),
        ];
        check_all_rows(rows, |(reports, is_port_open, current, expected, case)| {
            assert_eq!(choose_route(&links(&reports, is_port_open), current), expected, "{case}");
        });
    }

    #[test]
    fn clients_do_not_return_to_a_former_writer_when_its_successor_crashes() {
        let reports = [naming(0, 0, 1), without_quorum(1)];
        let mut members = links(&reports, true);
        assert_eq!(choose_route(&members, Some("mysql/1")), Serve("mysql/0"), "after a restore");
        members[1].recent_term = Some(2);
        assert_eq!(choose_route(&members, Some("mysql/1")), Nowhere);
        (members[0].is_term_superseded, members[1].recent_term) = (true, None);
        assert_eq!(choose_route(&members, None), Nowhere, "the former writer is stuck for longer");
    }

    #[test]
    fn term_stays_superseded_until_its_member_reports_another() {
        let rows: [(&[_], _, _); 6] = [
            (&[(0, 7), (1, 7), (1, 8)], true, "a failover"),
            (&[(0, 7), (1, 7), (1, 8), (0, 7)], true, "the former writer has not noticed"),
            (&[(0, 7), (1, 7), (1, 8), (0, 8)], false, "it has caught up"),
            (&[(0, 7), (1, 7), (1, 8), (0, 3)], false, "a restore"),
            (&[(0, 7), (1, 7), (0, 1), (1, 7)], false, "the record was dropped, and a standby lags"),
            (&[(0, 1), (1, 7)], false, "the same, seen by a new proxy"),
        ];
        check_all_rows(rows, |(reports, expected, case)| {
            let mut terms = [None; 2];
            reports
                .iter()
                .for_each(|(position, term)| ReportedTerm::record(&mut terms, *position, *term, Instant::now()));
            assert_eq!(terms[0].is_some_and(ReportedTerm::is_superseded), expected, "{case}");
        });
    }

    #[test]
    fn clients_are_held_only_while_a_writer_is_likely() {
        let rows = [
            ([SILENT, naming(1, 0, 1)], 9, true),
            ([SILENT, naming(1, 0, 1)], 10, false),
            ([SILENT, Pending], 0, true),
            ([SILENT, without_quorum(1)], 0, false),
        ];
        check_all_rows(rows, |(reports, seconds, expected)| {
            assert_eq!(
                should_hold_clients(&links(&reports, true), Duration::from_secs(seconds)),
                expected,
                "{reports:?}"
            );
        });
    }
}
