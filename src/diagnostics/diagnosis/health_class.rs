//! The one rule for how serious a diagnosis is. Screens, exit codes, log levels and alerts all derive from it.

use protocol::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use serde::{Deserialize, Serialize};

use super::advice::{AutomaticAction, OperatorAdvice};
use super::cluster_finding::ClusterFinding;
use super::cluster_snapshot::ClusterSnapshot;
use super::codes::{ClusterCode, DiagnosisConfidence};

/// The overall health of the cluster in one word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, displaydoc::Display)]
#[serde(rename_all = "UPPERCASE")]
pub enum Verdict {
    /// HEALTHY
    Healthy,
    /// DEGRADED
    Degraded,
    /// DOWN
    Down,
    /// UNKNOWN
    Unknown,
}

/// Severity of a cluster diagnosis, and whether recovery needs an operator's decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthClass {
    Healthy,
    /// Clients can write, but the cluster is not fully healthy.
    Degraded,
    /// Clients cannot write. That ends without data loss, either automatically or with the bootstrap errand.
    DownRecoverable,
    /// Clients cannot or must not write until an operator repairs something or makes a decision.
    DownNeedsOperator,
    /// No agent is reachable, so the state of the cluster is unknown.
    Unreachable,
}

impl HealthClass {
    /// Returns the process exit code for this class. Failures start at 10, above the general exit codes 0 to 3, so that
    /// scripts can distinguish an unhealthy cluster from a usage error. BOSH treats any nonzero code as a failed
    /// errand.
    pub fn exit_code(self) -> u8 {
        match self {
            HealthClass::Healthy => 0,
            HealthClass::Degraded => 10,
            HealthClass::DownRecoverable => 11,
            HealthClass::DownNeedsOperator => 12,
            HealthClass::Unreachable => 13,
        }
    }

    pub fn verdict(self) -> Verdict {
        match self {
            HealthClass::Healthy => Verdict::Healthy,
            HealthClass::Degraded => Verdict::Degraded,
            HealthClass::DownRecoverable | HealthClass::DownNeedsOperator => Verdict::Down,
            HealthClass::Unreachable => Verdict::Unknown,
        }
    }

    /// Returns the class of a primary component that commits nothing.
    pub(super) fn of_blocked_writes(advice: &OperatorAdvice) -> HealthClass {
        use AutomaticAction::{
            AwaitBackupListing, ElectWriter, FinishJoin, FinishStatement, RemoveStalledMember, ReplaceUnreachedWriter,
            RestartDonors,
        };
        match advice.automatic_action {
            AwaitBackupListing
            | ElectWriter
            | FinishJoin
            | FinishStatement
            | RemoveStalledMember
            | ReplaceUnreachedWriter
            | RestartDonors(_) => HealthClass::DownRecoverable,
            _ => HealthClass::DownNeedsOperator,
        }
    }
}

/// Returns the health class of a diagnosis. Without a primary component it consults the bootstrap rules, so that it
/// never promises a recovery that the supervisors would refuse.
pub(super) fn classify_health(
    snapshot: &ClusterSnapshot,
    finding: &ClusterFinding,
    confidence: DiagnosisConfidence,
    advice: &OperatorAdvice,
) -> HealthClass {
    match finding.code() {
        ClusterCode::Healthy => HealthClass::Healthy,
        ClusterCode::NoAgentReachable => HealthClass::Unreachable,
        // Two writers or incomparable positions are worse than an outage, and never resolve automatically.
        ClusterCode::SplitBrain
        | ClusterCode::CommitsMissing
        | ClusterCode::NilStateUuid
        | ClusterCode::ApplierDeadlock => HealthClass::DownNeedsOperator,
        ClusterCode::WritesStalled if confidence != DiagnosisConfidence::Certain => HealthClass::Degraded,
        ClusterCode::WritesStalled | ClusterCode::NoWriter => HealthClass::of_blocked_writes(advice),
        _ if snapshot.primary_component().is_some() => HealthClass::Degraded,
        ClusterCode::ClusterStarting => HealthClass::DownRecoverable,
        _ if matches!(finding, ClusterFinding::MinorityOnly { .. }) => HealthClass::DownNeedsOperator,
        _ => match plan_bootstrap(snapshot.cluster, snapshot.peers) {
            BootstrapPlan::Wait(_) | BootstrapPlan::Bootstrap(_) => HealthClass::DownRecoverable,
            BootstrapPlan::Refuse(_) | BootstrapPlan::Healthy(_) | BootstrapPlan::PrimaryExists { .. } => {
                HealthClass::DownNeedsOperator
            }
        },
    }
}
