use galera::garbd_log::GarbdComponent;
use serde::{Deserialize, Serialize};

/// What an arbitrator's agent says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArbitratorStatus {
    /// Its instance name.
    pub name: String,
    /// Its instance id.
    pub id: String,
    /// The component that garbd is in; none where it does not run, or has not found one yet.
    pub component: Option<GarbdComponent>,
    /// The name of its group, where garbd runs.
    pub group_name: Option<String>,
    /// What it does, and why.
    pub detail: String,
}

/// What came of asking an expected arbitrator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArbitratorPoll {
    /// The arbitrator.
    pub name: String,
    /// What it said.
    pub status: Option<ArbitratorStatus>,
    /// Why there is no answer.
    pub unreachable_reason: Option<String>,
}

impl ArbitratorPoll {
    /// Whether it says that it votes with members in a primary component.
    pub fn is_voting(&self) -> bool {
        self.status.as_ref().and_then(|s| s.component).is_some_and(GarbdComponent::is_voting)
    }
}
