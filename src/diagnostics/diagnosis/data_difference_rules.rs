//! Diagnoses members whose definitions, rows or accounts differ, and advises on the repair.
//!
//! The member that was the writer when the difference arose usually has the correct data, and may be the minority. The
//! advice offers a repair from each side: first from that member's if it is known, or else from the current writer's. The
//! exception is a side without the administrator account, which is never correct.

use protocol::rules::switchover::current_writer;
use protocol::types::consistency::{Difference, DifferenceKind};
use protocol::types::unsupported_tables::TableCountWithExamples;

use super::advice::{self, AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};
use super::cluster_finding::ClusterFinding;
use super::cluster_snapshot::ClusterSnapshot;
use super::codes::ClusterCode;
use super::member_differences::MemberDifferences;
use super::member_finding::MemberFinding;
use super::repair_direction::{RepairDirection, RepairReason};
use super::rule_match::ClusterRuleMatch;
use super::warning::ClusterWarning;
use crate::consistency_summary::{ReportedDifferences, describe_difference};

impl MemberDifferences {
    fn find(snapshot: &ClusterSnapshot) -> Option<MemberDifferences> {
        let reported = ReportedDifferences::from_peers(snapshot.peers);
        let without_admin_account = snapshot.member_names_where(|o| o.consistency.admin_account_missing);
        (reported.count > 0 || !without_admin_account.is_empty()).then(|| MemberDifferences {
            count: reported.count,
            majority: majority_side(&reported.sides()).cloned(),
            reference: reported.reference().cloned(),
            without_admin_account,
        })
    }
}

fn majority_side(sides: &[Vec<String>]) -> Option<&Vec<String>> {
    let compared: usize = sides.iter().map(Vec::len).sum();
    sides.iter().find(|side| 2 * side.len() > compared)
}

/// Matches if differences or missing accounts are the only problem of a complete cluster.
pub(super) fn check_members_differ(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let (primary, member_count) = (snapshot.primary_component()?, snapshot.expected_member_count());
    let is_complete = usize::try_from(primary.data_member_count).is_ok_and(|size| size == member_count)
        && primary.synced_members.len() == member_count;
    let has_other_problem = snapshot.unhealthy_members().any(|m| m.finding != MemberFinding::AdminAccountMissing);
    let differences = MemberDifferences::find(snapshot).filter(|_| is_complete && !has_other_problem)?;
    let writer = current_writer(snapshot.peers).map(|member| member.name.clone());
    let defaults = advice::default_advice(&ClusterFinding::MembersDiffer(differences.clone()));
    let (steps, prohibition) = if !differences.without_admin_account.is_empty() {
        (advice::steps_for_members(snapshot, snapshot.unhealthy_members()), ProhibitedAction::ReplaceAccountSource)
    } else if may_have_unreplicated_rows(snapshot) {
        let text =
            "the difference may be in a table that is not InnoDB, whose rows are not replicated. Convert it first";
        let caution = "Do not repair yet: that could discard the only copy of those rows";
        (
            vec![OperatorStep::Standard(text, Some("galera-ctl runbook UnsafeTables"))],
            ProhibitedAction::Standard(caution),
        )
    } else if has_only(snapshot, DifferenceKind::SuspectRows) {
        let text = "the members compare those rows within minutes. To do it now, run";
        (vec![OperatorStep::Standard(text, Some("galera-ctl check-data"))], defaults.prohibition)
    } else {
        let repairs = recreate_step(snapshot).into_iter().chain(repair_steps(snapshot, writer.as_ref()));
        (defaults.steps.iter().cloned().chain(repairs).collect(), defaults.prohibition)
    };
    let advice =
        OperatorAdvice { automatic_action: AutomaticAction::KeepWriter(writer), steps, prohibition, ..defaults };
    Some(ClusterRuleMatch::new(ClusterFinding::MembersDiffer(differences), Vec::new()).with_advice(advice))
}

fn may_have_unreplicated_rows(snapshot: &ClusterSnapshot) -> bool {
    let listed = ReportedDifferences::from_peers(snapshot.peers).listed;
    let may_include = |tables: &TableCountWithExamples, difference: &Difference| {
        let is_named =
            tables.first_names.iter().any(|name| difference.object == format!("table {}", name.replace('/', ".")));
        // A member names only its first few such tables.
        is_named || tables.count > tables.first_names.len() && difference.kind == DifferenceKind::Rows
    };
    let mut reports = snapshot.observations.iter().flat_map(|o| &o.monitoring.unsupported_tables);
    reports.any(|report| listed.iter().any(|difference| may_include(&report.not_innodb, difference)))
}

fn has_only(snapshot: &ClusterSnapshot, kind: DifferenceKind) -> bool {
    ReportedDifferences::from_peers(snapshot.peers).listed.iter().all(|difference| difference.kind == kind)
}

fn recreate_step(snapshot: &ClusterSnapshot) -> Option<OperatorStep> {
    let reported = ReportedDifferences::from_peers(snapshot.peers);
    let holds_rows = |object: &str| object.starts_with("table ") || object.starts_with("database ");
    let is_complete = reported.count == reported.listed.len();
    (is_complete && !reported.listed.iter().any(|it| holds_rows(&it.object))).then_some(OperatorStep::RecreateObjects)
}

/// Builds one repair step for each side (group of members with equal data) that the operator could keep. The source is
/// not the writer if the side has another member, because an SST slows its donor. The writer is replaced last, so that
/// its clients move once, and to a repaired member.
fn repair_steps(snapshot: &ClusterSnapshot, writer: Option<&String>) -> Vec<OperatorStep> {
    let reported = ReportedDifferences::from_peers(snapshot.peers);
    let (mut sides, trusted) = (reported.sides(), reported.reference().or(writer));
    sides.sort_by_key(|side| !trusted.is_some_and(|member| side.contains(member)));
    let keep = |side: &Vec<String>| {
        let source = side.iter().min_by_key(|member| Some(*member) == writer)?.clone();
        let mut replaced: Vec<_> = sides.iter().flatten().filter(|member| !side.contains(member)).cloned().collect();
        replaced.sort_by_key(|member| Some(member) == writer);
        Some(OperatorStep::Repair(RepairDirection { source, replaced, reason: RepairReason::KeepSide(side.clone()) }))
    };
    sides.iter().filter_map(keep).collect()
}

/// Returns a `MembersDiffer` warning if the members' data differs while the cluster has a more urgent diagnosis.
pub(super) fn difference_warnings(snapshot: &ClusterSnapshot, code: ClusterCode) -> Vec<ClusterWarning> {
    let differences = MemberDifferences::find(snapshot).filter(|_| code != ClusterCode::MembersDiffer);
    let first = || ReportedDifferences::from_peers(snapshot.peers).listed.first().copied().map(describe_difference);
    differences.map(|differences| ClusterWarning::MembersDiffer(differences, first())).into_iter().collect()
}
