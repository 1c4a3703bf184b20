//! The status of a Galera arbitrator (`garbd`), as reported by its agent.

use galera::garbd_log::GarbdComponent;
use serde::{Deserialize, Serialize};

/// The status that an arbitrator's agent reports about its `garbd`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArbitratorStatus {
    pub name: String,
    /// BOSH instance ID.
    pub id: String,
    /// The component that `garbd` is in; `None` if it is not running or has not found one yet.
    pub component: Option<GarbdComponent>,
    /// The Galera group name that `garbd` uses; `None` if it is not running.
    pub group_name: Option<String>,
    /// Human-readable description of what the arbitrator is doing and why.
    pub detail: String,
}

/// The result of polling an arbitrator's agent: its status, or the reason why it is unreachable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArbitratorPollResult {
    pub name: String,
    pub status: Option<ArbitratorStatus>,
    pub unreachable_reason: Option<String>,
}

impl ArbitratorPollResult {
    /// Returns whether the arbitrator reports that it is voting in a primary component with data members.
    pub fn is_voting(&self) -> bool {
        self.status.as_ref().and_then(|s| s.component).is_some_and(GarbdComponent::is_voting)
    }
}
