//! Waits for the result of another coordinator, when several runs of the bootstrap errand compete.

use std::time::Duration;

use anyhow::Result;
use protocol::coordinator::CoordinatorIdentity;
use protocol::exit_codes::ProgramExit;
use protocol::types::observation::PeerStatus;

use super::fence::{fencing_coordinator, supervisor_status};
use super::output::following_coordinator_message;
use super::{BootstrapExitReport, CoordinatorRuntime};

/// Delay between a follower's polls. Short, because BOSH finishes the errand only when its last run has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Result of waiting for another coordinator.
pub(super) enum FollowOutcome {
    /// The coordinator finished and left this result on the members.
    Finished(BootstrapExitReport),
    /// The coordinator's fences are gone and it left no result: it died, or changed nothing. Holds a message for the
    /// operator.
    CoordinatorGone(String),
}

/// Returns the active coordinator: the one that has fenced the earliest member in `peers`.
pub(super) fn find_coordinator(peers: &[PeerStatus]) -> Option<CoordinatorIdentity> {
    peers.iter().find_map(fencing_coordinator)
}

impl CoordinatorRuntime {
    /// Waits until `coordinator` has no fences left. Needs no timeout, because fences expire unless they are renewed.
    pub(super) fn follow_coordinator(&mut self, coordinator: &CoordinatorIdentity) -> Result<FollowOutcome> {
        self.progress.report(following_coordinator_message(coordinator));
        loop {
            let peers = self.poll_members();
            let outcome = peers
                .iter()
                .filter_map(supervisor_status)
                .find_map(|s| s.last_outcome.clone().filter(|o| o.operation_id == coordinator.operation_id));
            let still_fenced = peers.iter().filter_map(fencing_coordinator).any(|other| other == *coordinator);
            match (outcome, still_fenced) {
                (Some(outcome), false) => {
                    let exit = match outcome.exit_code {
                        0 => ProgramExit::Done,
                        3 => ProgramExit::Refused,
                        _ => ProgramExit::Failed,
                    };
                    return Ok(FollowOutcome::Finished(BootstrapExitReport {
                        exit,
                        vetoed: false,
                        message: format!("{} finished: {}", coordinator.owner, outcome.message),
                    }));
                }
                (None, false) => {
                    return Ok(FollowOutcome::CoordinatorGone(format!(
                        "coordinator {} is gone and left no result",
                        coordinator.owner
                    )));
                }
                (_, true) => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }
}
