//! `LastViewComplete`: all members of the last primary view are there.

use super::analysis::BootstrapAnalysis;
use super::candidate::choose_candidate;
use super::reasons::{MemberBlocker, ProofNote};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule};
use crate::types::observation::Observation;

/// The next primary component needs more than half of the last one, so it cannot have come about without a
/// member of it; and each member writes the view that it is in to its disk. Where all members of a view are
/// seen, and none of them was in a later one or left gracefully, it was the last: whoever is missing was not
/// part of it, and cannot have gone on.
pub(super) fn prove_last_view_complete(analysis: &BootstrapAnalysis) -> Result<BootstrapProof, BootstrapRefused> {
    let view = analysis.last_view.as_ref().ok_or(BootstrapRefused::ViewIncomplete)?;
    // A bootstrap that somebody forced begins views of its own; whoever remembers it is asked, so most of all must be.
    if !analysis.evidence.majority_has_epoch_history() {
        return Err(BootstrapRefused::Unreachable(analysis.unreachable.clone()));
    }
    // Whoever left before the view may have been told of commits that its members had only in memory.
    let emptied = analysis.emptied.iter().map(|o| (o.member.name.clone(), MemberBlocker::NoData));
    let unknown: Vec<(String, MemberBlocker)> = analysis.unreachable.iter().cloned().chain(emptied).collect();
    if !unknown.is_empty() && !view.covers_all_commits() {
        return Err(BootstrapRefused::NotCaughtUp(unknown));
    }
    analysis.check_all_positions_known()?;
    let is_in_view = |o: &Observation| view.members.iter().any(|m| m.member.name == o.member.name);
    let notes = analysis.unreachable.iter().map(|(name, _)| ProofNote::UnreachableAndNotInLastView(name.clone()));
    choose_candidate(analysis, ProofRule::LastViewComplete, is_in_view, notes.collect())
}
