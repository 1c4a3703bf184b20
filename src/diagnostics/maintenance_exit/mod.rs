//! Predicts the automatic actions that ending maintenance mode would trigger, and decides whether it can end without an
//! operator's confirmation.

#[cfg(test)]
pub mod tests;

use std::fmt;

use protocol::maintenance::{ClusterMaintenance, copy_peers_with_maintenance_records};
use protocol::rules::bootstrap::BootstrapProof;
use protocol::rules::start_decision::{
    CannotMerge, NonPrimaryDecision, StartDecision, decide_start, decide_without_primary,
};
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::maintenance::{MaintenanceModeState, MaintenanceRecord, MaintenanceRecords, MaintenanceScope};
use protocol::types::observation::{Observation, PeerStatus};

use crate::diagnosis::{
    ClusterCode, ClusterFinding, Diagnosis, MemberCode, MemberDiagnosis, diagnose, is_member_healthy,
};

/// An automatic action that maintenance mode currently blocks, and the member that would perform it.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
#[displaydoc("{member} would {action}")]
pub struct DeferredMemberAction {
    pub member: String,
    pub action: DeferredAction,
}

/// An action that a supervisor would take as soon as maintenance mode ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeferredAction {
    /// Start `mariadbd` according to this decision.
    Start(StartDecision),
    /// Bootstrap the cluster with this proof.
    Bootstrap(BootstrapProof),
    /// Stop the non-primary `mariadbd` and re-evaluate.
    Restart(CannotMerge),
}

impl fmt::Display for DeferredAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DeferredAction::Start(start @ StartDecision::PcRecovery { .. }) => write!(f, "run {start}"),
            DeferredAction::Start(start) => start.fmt(f),
            DeferredAction::Bootstrap(proof) => write!(f, "recover the cluster: {proof}"),
            DeferredAction::Restart(others) => write!(f, "stop mariadbd and re-evaluate: {others}"),
        }
    }
}

/// Reason why maintenance mode cannot end without an operator's confirmation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MaintenanceExitRefused {
    ClusterUnhealthy(Box<ClusterFinding>),
    MemberUnhealthy(Box<MemberDiagnosis>),
    UnknownMember(String),
    /// Ending maintenance mode would trigger this automatic action.
    ActionPending(Box<DeferredMemberAction>),
}

impl fmt::Display for MaintenanceExitRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MaintenanceExitRefused::ClusterUnhealthy(finding) => write!(f, "{}: {finding}", finding.code()),
            MaintenanceExitRefused::MemberUnhealthy(member) => {
                write!(f, "{}: {}: {}", member.name, member.code, member.message())
            }
            MaintenanceExitRefused::UnknownMember(name) => write!(f, "{name} is not a member of this cluster"),
            MaintenanceExitRefused::ActionPending(planned) => planned.fmt(f),
        }
    }
}

/// Returns the actions that members would take if maintenance mode ended for `scope`, using the supervisors' own rules.
pub fn predict_deferred_actions(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    peers: &[PeerStatus],
    scope: &MaintenanceScope,
) -> Vec<DeferredMemberAction> {
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let off_record = MaintenanceRecord {
        revision: maintenance.records().next_revision(scope),
        setting: MaintenanceModeState::Off { ended_by: String::new(), ended_at: 0 },
        scope: scope.clone(),
        unfinished: Vec::new(),
    };
    let peers = copy_peers_with_maintenance_records(peers, &maintenance.records().clone().with_record(off_record));
    let observations = peers.iter().filter_map(PeerStatus::observation);
    observations
        .filter_map(|own| {
            let me = cluster.member(&own.member.name)?;
            let others: Vec<PeerStatus> = peers.iter().filter(|v| v.member.name != me.name).cloned().collect();
            Some(DeferredMemberAction {
                member: me.name.clone(),
                action: deferred_action(cluster, auto_recovery, me, own, &others)?,
            })
        })
        .collect()
}

fn deferred_action(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> Option<DeferredAction> {
    let supervisor = own.supervisor.status()?;
    if supervisor.fence.is_some() {
        return None;
    }
    if own.process.is_none() {
        return match decide_start(cluster, auto_recovery, me, own, others) {
            StartDecision::Wait(_) | StartDecision::RefuseJoin(_) => None,
            decision => Some(DeferredAction::Start(decision)),
        };
    }
    if !own.is_non_primary() {
        return None;
    }
    match decide_without_primary(cluster, auto_recovery, me, own, others) {
        NonPrimaryDecision::Bootstrap(proof) => Some(DeferredAction::Bootstrap(proof)),
        NonPrimaryDecision::Restart(others) => Some(DeferredAction::Restart(others)),
        NonPrimaryDecision::Wait(_) => None,
    }
}

/// Checks that maintenance mode can end for `scope` without confirmation: the cluster or member must be healthy, and no
/// automatic action may be pending.
pub fn check_maintenance_exit(
    scope: &MaintenanceScope,
    diagnosis: &Diagnosis,
    deferred: &[DeferredMemberAction],
) -> Result<(), MaintenanceExitRefused> {
    match scope {
        // No automatic action follows from a difference, so ending maintenance mode cannot make it worse.
        MaintenanceScope::Cluster if !matches!(diagnosis.code, ClusterCode::Healthy | ClusterCode::MembersDiffer) => {
            return Err(MaintenanceExitRefused::ClusterUnhealthy(Box::new(diagnosis.finding.clone())));
        }
        MaintenanceScope::Cluster => {}
        MaintenanceScope::Member(name) => match diagnosis.members.iter().find(|m| m.name == *name) {
            None => return Err(MaintenanceExitRefused::UnknownMember(name.clone())),
            Some(member) if member.code != MemberCode::MemberOk => {
                return Err(MaintenanceExitRefused::MemberUnhealthy(Box::new(member.clone())));
            }
            Some(_) => {}
        },
    }
    deferred.first().map_or(Ok(()), |first| Err(MaintenanceExitRefused::ActionPending(Box::new(first.clone()))))
}

/// Drops the unfinished operations of members that are healthy again. Returns the updated records, or `None` if nothing
/// changed.
pub fn prune_unfinished_operations(cluster: &ClusterTopology, peers: &[PeerStatus]) -> Option<MaintenanceRecords> {
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let diagnosis = diagnose(cluster, peers);
    let updated = maintenance.records().iter().fold(maintenance.records().clone(), |records, record| {
        let mut updated = record.clone();
        updated.unfinished.retain(|skipped| !is_member_healthy(&diagnosis.members, &skipped.member));
        if updated == *record {
            return records;
        }
        updated.revision += 1;
        records.with_record(updated)
    });
    (updated != *maintenance.records()).then_some(updated)
}
