//! Diagnoses deadlocked Galera appliers, and lists the steps that end the deadlock.
//!
//! A deadlocked `mariadbd` has to be killed, and a killed member does not give up its vote. One member that still applies
//! write-sets therefore first gets enough weight to keep quorum alone. That member has received every commit, because
//! it never leaves the primary component.

use std::fmt;

use galera::log_markers::LogMarkerKind;
use protocol::shell_commands::{SQL_CLIENT_COMMAND, ShellCommand};
use protocol::types::observation::Observation;

use super::advice::{self, OperatorAdvice, OperatorStep};
use super::cluster_finding::ClusterFinding;
use super::cluster_rules::ClusterRuleMatch;
use super::cluster_snapshot::ClusterSnapshot;
use super::codes::ClusterCode;
use super::evidence::ClusterEvidence;

/// One step that ends an applier deadlock. Each variant holds the member on which the step runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeadlockStep {
    RaiseWeight(String),
    KillServer(String),
    ResetWeight(String),
}

impl DeadlockStep {
    pub(super) fn shell_command(&self) -> ShellCommand {
        let set_weight =
            |weight: u8| format!("{SQL_CLIENT_COMMAND} -e \"SET GLOBAL wsrep_provider_options='pc.weight={weight}'\"");
        let (member, command_line) = match self {
            DeadlockStep::RaiseWeight(member) => (member, set_weight(100)),
            DeadlockStep::KillServer(member) => (member, "pkill -KILL -x mariadbd".into()),
            DeadlockStep::ResetWeight(member) => (member, set_weight(1)),
        };
        ShellCommand { member: Some(member.clone()), command_line }
    }
}

impl fmt::Display for DeadlockStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DeadlockStep::RaiseWeight(member) => write!(f, "on {member}, which is not deadlocked, secure quorum"),
            DeadlockStep::KillServer(member) => write!(f, "on {member}, kill mariadbd. It then rejoins by SST"),
            DeadlockStep::ResetWeight(member) => write!(f, "on {member}, reset the weight once all members are Synced"),
        }
    }
}

fn conflict_line(observation: &Observation) -> Option<&str> {
    let marker = observation.log_findings.iter().find(|marker| marker.kind == LogMarkerKind::ApplierLockConflict)?;
    Some(&marker.last_line)
}

/// Diagnoses `ApplierDeadlock` if a member of the primary component has deadlocked appliers.
pub(super) fn check_applier_deadlock(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    snapshot.primary_component()?;
    let deadlocked: Vec<_> = snapshot.primary_members().filter_map(|(o, _)| Some((o, o.applier_deadlock()?))).collect();
    let statement = deadlocked.first()?.1.blocked_statement.clone();
    let members: Vec<String> = deadlocked.iter().map(|(o, _)| o.member.name.clone()).collect();
    let evidence = deadlocked
        .iter()
        .filter_map(|(o, _)| Some(ClusterEvidence::ErrorLogLine(o.member.name.clone(), conflict_line(o)?.into())));
    // A member that has logged the conflict may be deadlocked before its agent has confirmed the wait.
    let survivor = snapshot.primary_members().find(|(o, wsrep)| wsrep.is_synced() && conflict_line(o).is_none());
    let mut advice: OperatorAdvice = advice::default_advice(ClusterCode::ApplierDeadlock);
    if let Some((survivor, _)) = survivor {
        let kills = members.iter().cloned().map(DeadlockStep::KillServer);
        let steps = std::iter::once(DeadlockStep::RaiseWeight(survivor.member.name.clone()))
            .chain(kills)
            .chain([DeadlockStep::ResetWeight(survivor.member.name.clone())]);
        advice.steps = steps.map(OperatorStep::EndDeadlock).collect();
    }
    let finding = ClusterFinding::ApplierDeadlock { members, statement };
    Some(ClusterRuleMatch::new(finding, evidence.collect()).with_advice(advice))
}
