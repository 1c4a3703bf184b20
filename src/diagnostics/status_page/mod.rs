//! Renders a full diagnosis for an on-call operator: what is wrong, the supporting facts, and what to do. The page is
//! longer than a terminal, so it ends with the advice and repeats the verdict.
//!
//! `member_tables`, `connectivity` and `most_advanced` render individual sections. [`overview`] is the view model of
//! `galera-ctl status` and the dashboard, and [`status_screen`] renders it for a terminal.

mod color;
mod connectivity;
pub mod json;
mod member_tables;
mod most_advanced;
pub mod overview;
#[cfg(test)]
mod schema_reference;
pub mod status_screen;
#[cfg(test)]
mod tests;

use std::fmt::Write as _;
use std::time::SystemTime;

use protocol::format::{capitalize_sentence, group_by_key};
use protocol::types::arbitrator::ArbitratorPollResult;
use protocol::types::cluster_topology::{ClusterTopology, join_names};
use protocol::types::observation::PeerStatus;
use terminal::wrap_indented;

pub use self::color::ColorMode;
pub use self::json::DiagnoseJsonDocument;
use self::overview::ClusterOverview;
use crate::backup_summary;
use crate::consistency_summary::{ReportedDifferences, describe_difference, last_data_check, render_data_check_line};
use crate::diagnosis::{
    ClusterCode, ClusterEvidence, ClusterFinding, Diagnosis, DiagnosisConfidence, MemberCode, MemberDiagnosis,
    MemberEvidence,
};

/// Input of the full status page: a diagnosis and the poll results from which it was made.
#[derive(Debug)]
pub struct StatusPage<'a> {
    pub cluster: &'a ClusterTopology,
    /// Name of the instance that polled the members.
    pub observer: &'a str,
    pub observed_at: SystemTime,
    pub diagnosis: &'a Diagnosis,
    pub peers: &'a [PeerStatus],
}

impl StatusPage<'_> {
    /// Renders the page as text, wrapped at 80 columns except for words that are longer.
    pub fn render(&self, color: ColorMode) -> String {
        let diagnosis = self.diagnosis;
        let mut page = color.style_by_verdict(diagnosis.class.verdict(), &wrap_indented("", &self.title()));
        let mut section = |heading: &str, lines: &[String]| {
            if !lines.is_empty() {
                let _ = write!(page, "\n\n{}", color.style_heading(heading));
                for line in lines {
                    let _ = write!(page, "\n{line}");
                }
            }
        };
        section(if diagnosis.code == ClusterCode::Healthy { "State" } else { "What is wrong" }, &self.problem_lines());
        let most_advanced = match &diagnosis.finding {
            ClusterFinding::CommitsMissing { holders } => {
                vec![format!("{}, which the cluster has continued without", holders.join(", "))]
            }
            _ => most_advanced::render_most_advanced(self.peers, &self.diverged_members()),
        };
        section("Who has the newest data", &wrap_sentences(most_advanced));
        section("Backups", &wrap_sentences(backup_summary::render_backup_section(self.peers, diagnosis.code)));
        section("Data check", &self.consistency_lines());
        section("Members", &indent_lines(member_tables::render_process_and_galera_table(self.peers)));
        section("Arbitrators", &wrap_sentences(self.arbitrator_lines()));
        section("Disks", &indent_lines(member_tables::render_state_files_and_disk_table(self.peers)));
        section(
            "Connectivity",
            &[
                indent_lines(connectivity::render_peer_links(self.peers)),
                wrap_sentences(connectivity::render_relayed_members(self.peers)),
            ]
            .concat(),
        );
        section("Member details", &self.unhealthy_member_lines());
        section("Warnings", &self.warning_lines());
        section("What to do", &diagnosis.advice.render_lines());
        format!("{page}\n\n{}", status_screen::render_verdict_and_runbook(&ClusterOverview::new(self), color))
    }

    /// Returns the members whose data has diverged, so that their seqnos are not comparable with the others'.
    fn diverged_members(&self) -> Vec<&str> {
        let split = self.diagnosis.code == ClusterCode::SplitBrain || self.diagnosis.finding.is_divergence();
        let diverged = self.diagnosis.members.iter().filter(|m| split || m.code == MemberCode::AheadOfCluster);
        diverged.map(|m| m.name.as_str()).collect()
    }

    fn title(&self) -> String {
        let observations = self.peers.iter().filter_map(PeerStatus::observation);
        let primary = observations
            .clone()
            .filter(|observation| observation.wsrep.as_ref().is_some_and(|w| w.is_primary()))
            .count();
        format!(
            "{}: {} ({}). {} expected, {} reachable, {primary} primary. From {} at {}",
            self.cluster.deployment,
            self.diagnosis.class.verdict(),
            self.diagnosis.code,
            self.peers.len(),
            observations.count(),
            self.observer,
            humantime::format_rfc3339_seconds(self.observed_at)
        )
    }

    fn problem_lines(&self) -> Vec<String> {
        let diagnosis = self.diagnosis;
        let confidence_line = (diagnosis.confidence != DiagnosisConfidence::Certain)
            .then(|| format!("Confidence: {}", diagnosis.confidence));
        let mut lines = wrap_sentences(std::iter::once(diagnosis.finding.to_string()).chain(confidence_line));
        // Skip evidence that a later section shows.
        let shown_below = |evidence: &&ClusterEvidence| match evidence {
            ClusterEvidence::UnhealthyMember(_)
            | ClusterEvidence::MemberPosition(..)
            | ClusterEvidence::UnreachableMember(..)
            | ClusterEvidence::LinkDown(_) => true,
            ClusterEvidence::ErrorLogLine(member, line) => {
                let is_same_line =
                    |e: &MemberEvidence| matches!(e, MemberEvidence::ErrorLogLine(same, _) if same == line);
                diagnosis.members.iter().any(|m| {
                    m.name == *member && m.code != MemberCode::MemberOk && m.additional_evidence().any(is_same_line)
                })
            }
            _ => false,
        };
        lines.extend(
            diagnosis
                .evidence
                .iter()
                .filter(|evidence| !shown_below(evidence))
                .map(|evidence| wrap_indented("  ", &format!("- {evidence}"))),
        );
        lines
    }

    /// Returns the last data check and the known differences. Empty during an incident if there are neither.
    fn consistency_lines(&self) -> Vec<String> {
        let (check, differences) = (last_data_check(self.peers), ReportedDifferences::from_peers(self.peers));
        if check.is_none() && differences.count == 0 && self.diagnosis.code != ClusterCode::Healthy {
            return Vec::new();
        }
        let omitted = differences.count - differences.listed.len();
        let listed = differences.listed.iter().map(|difference| format!("- {}", describe_difference(difference)));
        let more = (omitted > 0).then(|| format!("- and {omitted} more: `galera-ctl check-data` lists all"));
        let last = format!("Last check: {}", render_data_check_line(check));
        std::iter::once(last).chain(listed).chain(more).map(|line| wrap_indented("  ", &line)).collect()
    }

    fn arbitrator_lines(&self) -> Vec<String> {
        let describe = |report: &ArbitratorPollResult| match (&report.status, &report.unreachable_reason) {
            (Some(status), _) => match status.component.filter(|_| report.is_voting()) {
                Some(component) => format!("{} votes in a primary component of {}", report.name, component.voter_count),
                None => format!("{} does not vote: {}", report.name, status.detail),
            },
            (None, reason) => format!("{} is not reachable: {}", report.name, reason.as_deref().unwrap_or("no answer")),
        };
        overview::arbitrator_reports(self.peers).into_iter().map(describe).collect()
    }

    fn unhealthy_member_lines(&self) -> Vec<String> {
        let unhealthy = self.diagnosis.members.iter().filter(|m| m.code != MemberCode::MemberOk);
        // Positions and connectivity have their own sections.
        let shown_above = |evidence: &MemberEvidence| {
            matches!(
                evidence,
                MemberEvidence::Position(_) | MemberEvidence::ReachableFrom(_) | MemberEvidence::UnreachableFrom(_)
            )
        };
        let describe = |m: &MemberDiagnosis| {
            let details = m
                .additional_evidence()
                .filter(|evidence| !shown_above(evidence))
                .map(|evidence| wrap_indented("    ", &format!("- {evidence}")));
            (m.code, m.message(), details.collect::<Vec<_>>())
        };
        let mut lines = Vec::new();
        for (members, (code, message, details)) in group_by_key(unhealthy, describe) {
            let names = join_names(members.iter().map(|m| m.name.as_str()));
            lines.push(wrap_indented("  ", &format!("{names}: {code}: {message}")));
            lines.extend(details);
        }
        lines
    }

    fn warning_lines(&self) -> Vec<String> {
        self.diagnosis.warnings.iter().map(|w| wrap_indented("  ", &format!("{}: {w}", w.code()))).collect()
    }
}

fn wrap_sentences(lines: impl IntoIterator<Item = String>) -> Vec<String> {
    lines.into_iter().map(|line| wrap_indented("  ", &capitalize_sentence(&line))).collect()
}

fn indent_lines(lines: Vec<String>) -> Vec<String> {
    lines.into_iter().map(|line| format!("  {line}")).collect()
}
