//! Advice for full persistent disks in the primary component.

use protocol::types::observation::Observation;

use super::advice::{AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};
use super::disk_space_remedy::remedies_for;

/// Builds the advice for the `full` members of a primary component.
pub(super) fn full_disk_advice(full: &[&Observation]) -> OperatorAdvice {
    OperatorAdvice {
        automatic_action: AutomaticAction::ResumeWithDiskSpace,
        blocked_by: None,
        steps: remedies_for(full).into_iter().map(OperatorStep::FreeDiskSpace).collect(),
        last_resort: None,
        prohibition: ProhibitedAction::DeleteDataFiles,
    }
}
