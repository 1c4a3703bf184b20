//! The `LastToLeave` proof: the member was alone in the last primary component and shut down cleanly.
//!
//! Every other member left that component earlier, so none can have later commits, and none could have formed a primary
//! component afterwards without a bootstrap.

use super::analysis::BootstrapAnalysis;
use super::candidate::prove_most_advanced_candidate;
use super::details::{HistoryDivergence, ProofNote};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule};
use crate::types::observation::Observation;
use crate::types::position_status::{PositionSource, PositionStatus};

/// Returns a proof for the member that was the last to leave the primary component.
///
/// Galera writes `safe_to_bootstrap: 1` when the only member of a primary component leaves it. The flag alone proves
/// nothing: a missing `grastate.dat` reads as 1, a forced bootstrap elsewhere does not clear it, and operators edit it.
/// The proof therefore also requires that:
///
/// - The member's own supervisor saw it leave last, at its current position.
/// - No reachable member is ahead or knows a later epoch.
/// - A majority of the members is reachable and has an epoch history. A VM without a running agent does not count,
///   because an operator may have bootstrapped a cluster on it since.
///
/// The majority is waived for the cluster's sole member. When BOSH scales out a single node or replaces all other
/// members, it restarts the existing member before it starts the new ones.
pub(super) fn prove_last_to_leave(analysis: &BootstrapAnalysis) -> Result<BootstrapProof, BootstrapRefused> {
    let left_last = |o: &Observation| {
        matches!(o.position_status, PositionStatus::Known { source: PositionSource::CleanShutdown, .. })
            && o.process.is_none()
            && o.disk.grastate.content().is_some_and(|g| g.has_valid_safe_to_bootstrap())
            && o.member_state.last_view.last_to_leave_position == o.position_status.position()
            && analysis.is_in_latest_epoch(o)
    };
    let left: Vec<&&Observation> = analysis.evidence.reachable.iter().filter(|o| left_last(o)).collect();
    let last = match left.as_slice() {
        [last] => last,
        [] => return Err(BootstrapRefused::NoLastToLeave),
        // Only one can have been alone in the last primary component.
        _ => return Err(BootstrapRefused::Diverged(Box::new(HistoryDivergence::MultipleLastToLeave))),
    };
    if !analysis.evidence.majority_has_epoch_history() && !analysis.evidence.is_sole_member(last) {
        return Err(BootstrapRefused::Unreachable(analysis.unreachable.clone()));
    }
    analysis.check_all_positions_known()?;
    let notes = analysis.unreachable.iter().map(|(name, _)| ProofNote::UnreachableAndLeftEarlier(name.clone()));
    prove_most_advanced_candidate(analysis, ProofRule::LastToLeave, left_last, notes.collect())
}
