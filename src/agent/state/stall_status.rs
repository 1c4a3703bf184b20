//! What the stall thread publishes.

use std::time::{Duration, Instant};

use protocol::types::stall::{StallCause, WriteStall};

/// Time for which the metrics report a removal after the member has returned, so that a short one raises an alert.
const REMOVAL_REPORT_PERIOD: Duration = Duration::from_secs(600);

#[derive(Debug, Clone, Default)]
pub(crate) struct StallStatus {
    pub(crate) current: Option<WriteStall>,
    /// When the member was last out of the cluster, and why.
    pub(crate) last_removal: Option<(Instant, StallCause)>,
}

impl StallStatus {
    pub(crate) fn is_removed(&self) -> bool {
        self.current.as_ref().is_some_and(WriteStall::is_removed)
    }

    pub(crate) fn recent_removal(&self) -> Option<&StallCause> {
        self.last_removal.as_ref().filter(|(at, _)| at.elapsed() < REMOVAL_REPORT_PERIOD).map(|(_, cause)| cause)
    }
}
