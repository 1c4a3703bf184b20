//! Merges the differences and data checks that the members report, and describes them for status output.

use protocol::format::format_names;
use protocol::types::consistency::{DataCheckSummary, Difference, DifferenceKind};
use protocol::types::observation::PeerStatus;
use serde::Serialize;

/// The differences that the reachable members report, without duplicates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportedDifferences<'a> {
    pub listed: Vec<&'a Difference>,
    /// Number of differences, including those that the observations omit.
    pub count: usize,
}

impl<'a> ReportedDifferences<'a> {
    pub fn from_peers(peers: &'a [PeerStatus]) -> ReportedDifferences<'a> {
        let (mut listed, mut count): (Vec<&Difference>, usize) = (Vec::new(), 0);
        for status in peers.iter().filter_map(PeerStatus::observation).map(|o| &o.consistency) {
            count = count.max(status.differences.len().saturating_add(status.omitted_differences));
            for difference in &status.differences {
                if !listed.iter().any(|known| is_same_difference(known, difference)) {
                    listed.push(difference);
                }
            }
        }
        ReportedDifferences { count: count.max(listed.len()), listed }
    }

    /// Splits the compared members into sides, so that no difference separates the members of one side. The largest
    /// side comes first.
    pub fn sides(&self) -> Vec<Vec<String>> {
        let mut members: Vec<&String> = self.listed.iter().flat_map(|d| d.groups.iter().flatten()).collect();
        members.sort();
        members.dedup();
        let mut sides: Vec<Vec<String>> = Vec::new();
        for member in members {
            match sides.iter_mut().find(|side| !side.iter().any(|other| self.separates(member, other))) {
                Some(side) => side.push(member.clone()),
                None => sides.push(vec![member.clone()]),
            }
        }
        sides.sort_by_key(|side| std::cmp::Reverse(side.len()));
        sides
    }

    /// Returns the reference of the differences in definitions, if they have only one.
    pub fn reference(&self) -> Option<&'a String> {
        let mut references = self.listed.iter().filter_map(|difference| difference.reference.as_ref());
        let first = references.next()?;
        references.all(|other| other == first).then_some(first)
    }

    fn separates(&self, one: &str, other: &str) -> bool {
        self.listed.iter().any(|difference| difference.separates(one, other))
    }
}

/// Returns true if two reports describe the same difference. Ignores `detected_at`, because each agent records its own
/// time.
fn is_same_difference(one: &Difference, other: &Difference) -> bool {
    (one.kind, &one.object, &one.detail, &one.groups) == (other.kind, &other.object, &other.detail, &other.groups)
}

/// Describes a difference in one line: the object, how it differs, and the groups of members.
pub fn describe_difference(difference: &Difference) -> String {
    let kind = match difference.kind {
        DifferenceKind::Definition => "definition",
        DifferenceKind::Rows | DifferenceKind::SuspectRows => "rows",
    };
    let groups: Vec<String> = difference.groups.iter().map(|group| format_names(group)).collect();
    let text = format!("{kind} of {} ({}): {}", difference.object, difference.detail, groups.join(" | "));
    // Clients choose the object names, so a name could contain terminal escape sequences.
    text.replace(char::is_control, "?")
}

/// Returns the newest data check that a reachable member knows of.
pub fn last_data_check(peers: &[PeerStatus]) -> Option<&DataCheckSummary> {
    let checks = peers.iter().filter_map(|peer| peer.observation()?.consistency.last_data_check.as_ref());
    checks.max_by_key(|check| check.finished_at)
}

/// Returns the `result` of a data check in metrics and JSON. An incomplete check does not show that the rows are equal.
pub fn data_check_result(check: &DataCheckSummary) -> &'static str {
    match (check.differing_tables, check.incomplete_tables) {
        (0, 0) => "identical",
        (0, _) => "incomplete",
        _ => "different",
    }
}

/// Describes the time, result and scope of the last data check.
pub fn render_data_check_line(check: Option<&DataCheckSummary>) -> String {
    let Some(check) = check else { return "never (run `galera-ctl check-data` to compare the members' rows)".into() };
    let DataCheckSummary { finished_at, checked_tables, differing_tables, incomplete_tables, .. } = check;
    let tables = if *checked_tables == 1 { "1 table".into() } else { format!("{checked_tables} tables") };
    let result = match differing_tables {
        0 => format!("no difference in {tables}"),
        _ => format!("rows differed in {differing_tables} of {tables}"),
    };
    let incomplete =
        if *incomplete_tables == 0 { String::new() } else { format!("; {incomplete_tables} not fully compared") };
    let scope = check.scope.as_ref().map_or(String::new(), |scope| format!("; limited to {scope}"));
    format!("{finished_at} UTC, {result}{incomplete}{scope}").replace(char::is_control, "?")
}

/// The last data check as the status JSON shows it: a [`DataCheckSummary`] with its result and an RFC 3339 time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DataCheckOverview {
    pub finished_at: String,
    pub result: &'static str,
    pub scope: Option<String>,
    pub checked_tables: u64,
    pub differing_tables: u64,
    pub incomplete_tables: u64,
}

impl From<&DataCheckSummary> for DataCheckOverview {
    fn from(check: &DataCheckSummary) -> DataCheckOverview {
        DataCheckOverview {
            finished_at: check.finished_at.to_rfc3339(),
            result: data_check_result(check),
            scope: check.scope.clone(),
            checked_tables: check.checked_tables,
            differing_tables: check.differing_tables,
            incomplete_tables: check.incomplete_tables,
        }
    }
}
