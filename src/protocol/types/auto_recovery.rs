use serde::{Deserialize, Serialize};

/// Whether members bring the cluster back by themselves where that is proven; property of the job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AutoRecovery {
    /// On any proof.
    Provable,
    /// Never: the errand does.
    Errand,
}
