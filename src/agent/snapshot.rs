//! The latest observation of the local member, which the agent's threads and handlers share.

use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::rules::health::MemberHealth;
use protocol::types::observation::Observation;

use crate::observer::global_status::GlobalStatus;

/// Maximum interval between observations. A request can trigger one sooner.
pub(crate) const OBSERVATION_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum age of the local member's observation. An older one is treated as missing.
pub(crate) const MAX_OBSERVATION_AGE: Duration = Duration::from_secs(11);

pub(crate) const OBSERVATION_TIMED_OUT: &str = "observing the local member timed out; something on this VM is hanging";

/// An observation of the local member, with its timing and the health derived from it.
#[derive(Debug)]
pub(crate) struct ObservationSnapshot {
    pub(crate) started_at: Instant,
    pub(crate) finished_at: Instant,
    pub(crate) position_changed_at: Instant,
    pub(crate) health: MemberHealth,
    pub(crate) observation: Observation,
    pub(crate) global_status: Arc<GlobalStatus>,
}

impl ObservationSnapshot {
    /// Returns the time since the observation started.
    pub(crate) fn age(&self) -> Duration {
        self.started_at.elapsed()
    }

    /// Returns the time since the member's position last changed.
    pub(crate) fn position_age(&self) -> Duration {
        self.position_changed_at.elapsed()
    }
}
