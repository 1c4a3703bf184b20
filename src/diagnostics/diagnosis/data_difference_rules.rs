//! Diagnoses members whose definitions, rows or accounts differ, and advises on the repair.
//!
//! The majority does not necessarily have the correct data, so the advice offers a repair from each side. The exception
//! is a side without the administrator account, which is never correct.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::data_rank::data_rank;
use protocol::shell_commands::ShellCommand;
use protocol::types::observation::{Observation, SqlProbe};

use super::advice::{self, AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};
use super::cluster_finding::ClusterFinding;
use super::cluster_rules::ClusterRuleMatch;
use super::cluster_snapshot::ClusterSnapshot;
use super::codes::{ClusterCode, MemberCode};
use super::warning::ClusterWarning;
use crate::consistency_summary::{ReportedDifferences, describe_difference};
use crate::status_page::overview::current_writer;

/// Summary of the data differences between members: their number, the majority side and missing admin accounts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberDifferences {
    pub count: usize,
    /// Members of the side that has more than half of the compared members; `None` if no side has a majority.
    pub majority: Option<Vec<String>>,
    /// Members whose grant tables lack the administrator account.
    pub without_admin_account: Vec<String>,
}

impl MemberDifferences {
    fn find(snapshot: &ClusterSnapshot) -> Option<MemberDifferences> {
        let reported = ReportedDifferences::from_peers(snapshot.peers);
        let without_admin_account = snapshot.member_names_where(|o| o.consistency.admin_account_missing);
        (reported.count > 0 || !without_admin_account.is_empty()).then(|| MemberDifferences {
            count: reported.count,
            majority: majority_side(&reported.sides()).cloned(),
            without_admin_account,
        })
    }
}

impl fmt::Display for MemberDifferences {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = format!("the members have {} difference{}", self.count, if self.count == 1 { "" } else { "s" });
        let lost = format_names(&self.without_admin_account);
        match &self.majority {
            _ if self.count == 0 => write!(f, "the administrator account is missing on {lost}"),
            _ if !lost.is_empty() => write!(f, "{count}, and the administrator account is missing on {lost}"),
            Some(side) => write!(f, "{count}. The majority ({}) is not necessarily right", format_names(side)),
            None => write!(f, "{count}, and no side has a majority"),
        }
    }
}

fn majority_side(sides: &[Vec<String>]) -> Option<&Vec<String>> {
    let compared: usize = sides.iter().map(Vec::len).sum();
    sides.iter().find(|side| 2 * side.len() > compared)
}

/// A repair of differing data: the member to copy from, and the members whose data is replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairDirection {
    pub source: String,
    /// Members whose data the repair replaces.
    pub replaced: Vec<String>,
    pub reason: RepairReason,
}

/// The reason for repairing differing data from a particular source member, as given in a [`RepairDirection`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepairReason {
    /// The operator has decided that the listed members have the correct data.
    KeepSide(Vec<String>),
    /// The source has the accounts that the replaced members have lost.
    RestoreAccounts,
}

impl RepairDirection {
    pub(super) fn shell_commands(&self) -> Vec<ShellCommand> {
        let command_line = format!("galera-ctl repair --from {}", self.source);
        let on_member = |name: &String| ShellCommand { member: Some(name.clone()), command_line: command_line.clone() };
        self.replaced.iter().map(on_member).collect()
    }
}

impl fmt::Display for RepairDirection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (source, targets) = (&self.source, self.replaced.join(", then on "));
        match &self.reason {
            RepairReason::KeepSide(side) => write!(f, "to keep the data of {}, run on {targets}", format_names(side)),
            RepairReason::RestoreAccounts => write!(
                f,
                "{source} still has the administrator account: do not restart or replace {source}. To copy its data \
                 and accounts, run on {targets}"
            ),
        }
    }
}

/// Matches if differences or missing accounts are the only problem of a complete cluster.
pub(super) fn check_members_differ(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let (primary, member_count) = (snapshot.primary_component()?, snapshot.expected_member_count());
    let is_complete = usize::try_from(primary.data_member_count).is_ok_and(|size| size == member_count)
        && primary.synced_members.len() == member_count;
    let has_other_problem = snapshot.unhealthy_members().any(|m| m.code != MemberCode::AdminAccountMissing);
    let differences = MemberDifferences::find(snapshot).filter(|_| is_complete && !has_other_problem)?;
    let writer = current_writer(snapshot.peers).map(|member| member.name.clone());
    let defaults = advice::default_advice(ClusterCode::MembersDiffer);
    let (steps, prohibition) = if differences.without_admin_account.is_empty() {
        ([defaults.steps.clone(), repair_steps(snapshot, writer.as_ref())].concat(), defaults.prohibition)
    } else {
        (advice::steps_for_members(snapshot, snapshot.unhealthy_members()), ProhibitedAction::ReplaceAccountSource)
    };
    let advice =
        OperatorAdvice { automatic_action: AutomaticAction::KeepWriter(writer), steps, prohibition, ..defaults };
    Some(ClusterRuleMatch::new(ClusterFinding::MembersDiffer(differences), Vec::new()).with_advice(advice))
}

/// Builds one repair step for each side (group of members with equal data) that the operator could keep. The source is
/// not the writer if the side has another member, because an SST slows its donor. The writer is replaced last, so that
/// its clients move once, and to a repaired member.
fn repair_steps(snapshot: &ClusterSnapshot, writer: Option<&String>) -> Vec<OperatorStep> {
    let sides = ReportedDifferences::from_peers(snapshot.peers).sides();
    let keep = |side: &Vec<String>| {
        let source = side.iter().min_by_key(|member| Some(*member) == writer)?.clone();
        let mut replaced: Vec<_> = sides.iter().flatten().filter(|member| !side.contains(member)).cloned().collect();
        replaced.sort_by_key(|member| Some(member) == writer);
        Some(OperatorStep::Repair(RepairDirection { source, replaced, reason: RepairReason::KeepSide(side.clone()) }))
    };
    sides.iter().filter_map(keep).collect()
}

/// Returns the repair for the members that lack the administrator account or deny its login. `None` if there is no such
/// member, or if no Synced member has the account.
pub(super) fn account_repair(snapshot: &ClusterSnapshot) -> Option<RepairDirection> {
    let has_lost_account = |o: &Observation| o.consistency.admin_account_missing || o.sql == SqlProbe::AccessDenied;
    let mut replaced = snapshot.member_names_where(has_lost_account);
    let writer = current_writer(snapshot.peers).map(|member| &member.name);
    replaced.sort_by_key(|member| Some(member) == writer);
    let sources = snapshot.primary_members().filter(|(o, wsrep)| wsrep.is_synced() && !has_lost_account(o));
    let (source, _) = sources.min_by_key(|(o, _)| data_rank(o)).filter(|_| !replaced.is_empty())?;
    Some(RepairDirection { source: source.member.name.clone(), replaced, reason: RepairReason::RestoreAccounts })
}

/// Returns a `MembersDiffer` warning if the members' data differs while the cluster has a more urgent diagnosis.
pub(super) fn difference_warnings(snapshot: &ClusterSnapshot, code: ClusterCode) -> Vec<ClusterWarning> {
    let differences = MemberDifferences::find(snapshot).filter(|_| code != ClusterCode::MembersDiffer);
    let first = || ReportedDifferences::from_peers(snapshot.peers).listed.first().copied().map(describe_difference);
    differences.map(|differences| ClusterWarning::MembersDiffer(differences, first())).into_iter().collect()
}
