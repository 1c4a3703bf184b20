//! The figures of a server's workload that the diagnosis and the metrics use.

use serde::{Deserialize, Serialize};

/// One member's lock waits and transactions. Has no text of any statement, because monitoring can see all of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WorkloadSummary {
    /// Number of sessions that wait for a lock on a row or a table.
    pub lock_waits: u32,
    pub oldest_transaction_secs: u64,
    /// The session that has blocked others for the longest time.
    pub blocker: Option<BlockingSession>,
}

/// A session that others wait for, and that waits for none itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BlockingSession {
    pub id: u64,
    pub user: String,
    /// Includes the sessions that wait for one of its waiters.
    pub waiter_count: u32,
    pub blocking_secs: u64,
}
