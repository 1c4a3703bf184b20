//! Following another run of the errand, which leads.

use std::time::Duration;

use anyhow::Result;
use protocol::coordinator::CoordinatorIdentity;
use protocol::exit::ProgramExit;
use protocol::types::observation::PeerStatus;

use super::fence::{fencing_coordinator, supervisor_status};
use super::output::{AttemptAbortReason, BootstrapProgressMessage, BootstrapResultMessage};
use super::{BootstrapExitReport, CoordinatorRuntime};

/// Pause between two looks. BOSH reports the errand as done once the last of its runs has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What came of following.
pub(super) enum FollowOutcome {
    /// It ended, and told how.
    Finished(BootstrapExitReport),
    /// Its holds ended and nobody knows how it ended: it died, or changed nothing. In words.
    CoordinatorGone(String),
}

/// The run of the errand that leads, by the first member that one holds.
pub(super) fn find_coordinator(peers: &[PeerStatus]) -> Option<CoordinatorIdentity> {
    peers.iter().find_map(fencing_coordinator)
}

impl CoordinatorRuntime {
    /// Waits for the end of the leader's run. Bounded by the leader's holds, which end by themselves.
    pub(super) fn follow_coordinator(&mut self, coordinator: &CoordinatorIdentity) -> Result<FollowOutcome> {
        self.progress.report(BootstrapProgressMessage::FollowingCoordinator(coordinator));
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
                        message: BootstrapResultMessage::OtherCoordinatorFinished(coordinator, &outcome.message)
                            .to_string(),
                    }));
                }
                (None, false) => {
                    return Ok(FollowOutcome::CoordinatorGone(
                        AttemptAbortReason::CoordinatorGone(&coordinator.owner).to_string(),
                    ));
                }
                (_, true) => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }
}
