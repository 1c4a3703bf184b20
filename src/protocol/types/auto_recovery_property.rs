//! The job property that controls automatic bootstraps.

use serde::{Deserialize, Serialize};

/// The setting that decides whether supervisors bootstrap the cluster automatically after an outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AutoRecovery {
    /// Bootstrap automatically whenever a proof shows that no commit can be lost.
    Provable,
    /// Never bootstrap automatically; an operator runs the bootstrap errand.
    Errand,
}
