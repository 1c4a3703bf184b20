//! `LastToLeave`: the member was alone in the last primary component when it left it.

use super::analysis::BootstrapAnalysis;
use super::candidate::choose_candidate;
use super::reasons::{HistoryDivergence, ProofNote};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule};
use crate::types::observation::Observation;
use crate::types::position_status::{PositionSource, PositionStatus};

/// Galera writes `safe_to_bootstrap: 1` where a member leaves a primary component of which it was the only
/// member. The flag alone proves nothing (a lost file reads as 1, a forced bootstrap elsewhere leaves it, people
/// write it): our own supervisor must have seen it leave so, nobody who is seen may be ahead or know of a later
/// incarnation, and most of the expected members must be seen and remember which incarnations there were. A VM on
/// which nothing runs remembers nothing: it may have been part of a cluster that a person began since. Not so where
/// this member was all that there was, and the others are to join it for the first time: BOSH makes their VMs before it
/// restarts this one.
pub(super) fn prove_last_to_leave(analysis: &BootstrapAnalysis) -> Result<BootstrapProof, BootstrapRefused> {
    let left_last = |o: &Observation| {
        matches!(o.position_status, PositionStatus::Known { source: PositionSource::CleanShutdown, .. })
            && o.process.is_none()
            && o.disk.grastate.content().is_some_and(|g| g.has_valid_safe_to_bootstrap())
            && o.member_state.last_to_leave_position == o.position_status.position()
            && analysis.is_in_latest_epoch(o)
    };
    let left: Vec<&&Observation> = analysis.evidence.reachable.iter().filter(|o| left_last(o)).collect();
    let last = match left.as_slice() {
        [last] => last,
        [] => return Err(BootstrapRefused::NoLastToLeave),
        // Only one can have been alone in the last primary component.
        _ => return Err(BootstrapRefused::Diverged(Box::new(HistoryDivergence::MultipleLastToLeave))),
    };
    if !analysis.evidence.majority_has_epoch_history() && !analysis.evidence.is_scale_out_from(last) {
        return Err(BootstrapRefused::Unreachable(analysis.unreachable.clone()));
    }
    analysis.check_all_positions_known()?;
    let notes = analysis.unreachable.iter().map(|(name, _)| ProofNote::UnreachableAndLeftEarlier(name.clone()));
    choose_candidate(analysis, ProofRule::LastToLeave, left_last, notes.collect())
}
