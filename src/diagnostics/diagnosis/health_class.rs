//! Diagnoses by class: what a script or an alert needs to know, as an exit code.

use protocol::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use serde::{Deserialize, Serialize};

use super::codes::ClusterCode;
use super::context::ClusterSnapshot;

/// How bad it is, and who can end it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthClass {
    /// All is well.
    Healthy,
    /// There is a primary component, and something is not as it should be.
    Degraded,
    /// Nobody is primary, and what brings the cluster back is proven to lose nothing: the members do it by
    /// themselves, or the errand does.
    DownRecoverable,
    /// A person must mend or decide something: nothing is done by itself.
    DownNeedsOperator,
    /// Nobody is seen: nothing is known.
    Unreachable,
}

impl HealthClass {
    /// The exit code. They begin above those of all executables (0 to 3), so that a script can tell a sick
    /// cluster from wrong arguments; BOSH takes any of them for a failed errand.
    pub fn exit_code(self) -> u8 {
        match self {
            HealthClass::Healthy => 0,
            HealthClass::Degraded => 10,
            HealthClass::DownRecoverable => 11,
            HealthClass::DownNeedsOperator => 12,
            HealthClass::Unreachable => 13,
        }
    }
}

impl HealthClass {
    /// In words.
    pub fn label(self) -> &'static str {
        match self {
            HealthClass::Healthy => "healthy",
            HealthClass::Degraded => "degraded",
            HealthClass::DownRecoverable => "down, recoverable",
            HealthClass::DownNeedsOperator => "a person is needed",
            HealthClass::Unreachable => "blind",
        }
    }
}

/// The class of a diagnosis. Whether a cluster without a primary component comes back is asked of the rule
/// that brings it back, so that this never promises what the members would refuse.
pub(super) fn classify_health(code: ClusterCode, snapshot: &ClusterSnapshot) -> HealthClass {
    match code {
        ClusterCode::Healthy => HealthClass::Healthy,
        ClusterCode::NoAgentReachable => HealthClass::Unreachable,
        // Two writers, or positions that mean nothing: worse than down, and nothing ends it by itself.
        ClusterCode::SplitBrain | ClusterCode::NilStateUuid => HealthClass::DownNeedsOperator,
        _ if snapshot.primary_component().is_some() => HealthClass::Degraded,
        ClusterCode::FirstDeploy | ClusterCode::BootstrapInProgress | ClusterCode::RecoveryInProgress => {
            HealthClass::DownRecoverable
        }
        // The network must be mended first, whatever could be promoted in one of the halves.
        ClusterCode::AllNonPrimaryPartitioned | ClusterCode::MinorityOnly => HealthClass::DownNeedsOperator,
        _ => match plan_bootstrap(snapshot.cluster, snapshot.peers) {
            BootstrapPlan::Wait(_) | BootstrapPlan::Bootstrap(_) => HealthClass::DownRecoverable,
            BootstrapPlan::Refuse(_) | BootstrapPlan::Healthy(_) | BootstrapPlan::PrimaryExists { .. } => {
                HealthClass::DownNeedsOperator
            }
        },
    }
}
