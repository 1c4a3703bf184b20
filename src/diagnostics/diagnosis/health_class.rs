//! Groups diagnosis codes into health classes, which scripts and alerts consume as exit codes.

use protocol::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use serde::{Deserialize, Serialize};

use super::cluster_snapshot::ClusterSnapshot;
use super::codes::ClusterCode;

/// Severity of a cluster diagnosis, and whether recovery needs an operator's decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthClass {
    Healthy,
    /// A primary component exists, but the cluster is not fully healthy.
    Degraded,
    /// No member is primary, but the supervisors or the bootstrap errand can recover the cluster without data loss.
    DownRecoverable,
    /// The cluster cannot recover until an operator repairs something or makes a decision.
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
    pub fn label(self) -> &'static str {
        match self {
            HealthClass::Healthy => "healthy",
            HealthClass::Degraded => "degraded",
            HealthClass::DownRecoverable => "down, recoverable",
            HealthClass::DownNeedsOperator => "needs an operator",
            HealthClass::Unreachable => "unreachable",
        }
    }
}

/// Returns the health class of a diagnosis. Without a primary component it consults the bootstrap rules, so that it
/// never promises a recovery that the supervisors would refuse.
pub(super) fn classify_health(code: ClusterCode, snapshot: &ClusterSnapshot) -> HealthClass {
    match code {
        ClusterCode::Healthy => HealthClass::Healthy,
        ClusterCode::NoAgentReachable => HealthClass::Unreachable,
        // Two writers or incomparable positions are worse than an outage, and never resolve automatically.
        ClusterCode::SplitBrain | ClusterCode::NilStateUuid | ClusterCode::ApplierDeadlock => {
            HealthClass::DownNeedsOperator
        }
        _ if snapshot.primary_component().is_some() => HealthClass::Degraded,
        ClusterCode::FirstDeploy | ClusterCode::BootstrapInProgress | ClusterCode::RecoveryInProgress => {
            HealthClass::DownRecoverable
        }
        ClusterCode::MinorityOnly => HealthClass::DownNeedsOperator,
        _ => match plan_bootstrap(snapshot.cluster, snapshot.peers) {
            // The network must be repaired, unless the wait ends with a proof for a majority.
            BootstrapPlan::Wait(_) if code == ClusterCode::AllNonPrimaryPartitioned => HealthClass::DownNeedsOperator,
            BootstrapPlan::Wait(_) | BootstrapPlan::Bootstrap(_) => HealthClass::DownRecoverable,
            BootstrapPlan::Refuse(_) | BootstrapPlan::Healthy(_) | BootstrapPlan::PrimaryExists { .. } => {
                HealthClass::DownNeedsOperator
            }
        },
    }
}
