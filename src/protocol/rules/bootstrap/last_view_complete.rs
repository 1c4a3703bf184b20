//! The `LastViewComplete` proof: every member of the last primary view is reachable.
//!
//! A new primary component needs more than half of the previous one, so it includes a member of the previous view, and
//! each member writes its current view to disk. If all members of a view are reachable, and none has been in a later
//! view or left gracefully, that view was the last. Members outside it cannot have committed since.

use super::analysis::BootstrapAnalysis;
use super::candidate::prove_most_advanced_candidate;
use super::details::{MemberBlockerOrLoss, ProofNote};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule};
use crate::types::observation::Observation;

/// Returns a proof for the most advanced member of the last primary view, if all members of that view are reachable.
pub(super) fn prove_last_view_complete(analysis: &BootstrapAnalysis) -> Result<BootstrapProof, BootstrapRefused> {
    let view = analysis.last_view.as_ref().ok_or(BootstrapRefused::ViewIncomplete)?;
    // A forced bootstrap starts an unrelated series of views. Only a majority with epoch history can rule one out.
    let is_sole_member = matches!(view.members.as_slice(), [only] if analysis.evidence.is_sole_member(only));
    if !analysis.evidence.majority_has_epoch_history() && !is_sole_member {
        return Err(BootstrapRefused::Unreachable(analysis.unreachable.clone()));
    }
    // A member that left before this view may have acknowledged commits that the view's members had only in memory.
    let emptied = analysis.emptied.iter().map(|o| (o.member.name.clone(), MemberBlockerOrLoss::NoData));
    let unknown: Vec<(String, MemberBlockerOrLoss)> = analysis.unreachable.iter().cloned().chain(emptied).collect();
    if !unknown.is_empty() && !view.covers_all_commits() {
        return Err(BootstrapRefused::NotCaughtUp(unknown));
    }
    analysis.check_all_positions_known()?;
    let is_in_view = |o: &Observation| view.members.iter().any(|m| m.member.name == o.member.name);
    let notes = analysis.unreachable.iter().map(|(name, _)| ProofNote::UnreachableAndNotInLastView(name.clone()));
    prove_most_advanced_candidate(analysis, ProofRule::LastViewComplete, is_in_view, notes.collect())
}
