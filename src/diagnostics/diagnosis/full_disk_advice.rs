//! Advice for writes that are stalled by full persistent disks.

use protocol::types::observation::Observation;

use super::advice::{AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};
use super::disk_space_remedy::{DiskSpaceRemedy, remedies_for};

/// Builds the advice for the `full` members of a primary component, in which `members_with_space` others remain.
pub(super) fn full_disk_advice(full: &[&Observation], members_with_space: usize) -> OperatorAdvice {
    let stop = match full {
        [only] if members_with_space >= 2 => Some(DiskSpaceRemedy::StopMember(only.member.name.clone())),
        _ => None,
    };
    OperatorAdvice {
        automatic_action: AutomaticAction::ResumeWithDiskSpace,
        blocked_by: None,
        steps: remedies_for(full).into_iter().chain(stop).map(OperatorStep::FreeDiskSpace).collect(),
        last_resort: None,
        prohibition: ProhibitedAction::DeleteDataFiles,
    }
}
