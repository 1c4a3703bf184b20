//! The `EveryMemberSeen` proof: every configured member is reachable, so the highest position found is the highest that
//! exists.

use super::analysis::{BootstrapAnalysis, BootstrapCandidate};
use super::candidate::prove_most_advanced_candidate;
use super::details::{HistoryDivergence, ProofNote};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule};
use crate::types::position_status::{PositionSource, PositionStatus};

/// Chooses the member to bootstrap, provided that all members are reachable and each one with data has a known position
/// or an upper bound.
///
/// An empty member may have been ahead of all others before it lost its disk. It blocks the proof unless the last
/// primary view shows that the remaining members have all of its commits.
pub(super) fn prove_every_member_seen(analysis: &BootstrapAnalysis) -> Result<BootstrapProof, BootstrapRefused> {
    if !analysis.unreachable.is_empty() {
        return Err(BootstrapRefused::Unreachable(analysis.unreachable.clone()));
    }
    analysis.check_all_positions_known()?;
    if analysis.candidates.is_empty() {
        return Err(BootstrapRefused::NoData);
    }
    check_last_to_leave_is_consistent(analysis)?;
    if !analysis.emptied.is_empty() && !analysis.last_view_covers_all_commits() {
        return Err(BootstrapRefused::MayHaveLostData(
            analysis.emptied.iter().map(|o| o.member.name.clone()).collect(),
        ));
    }
    let notes = analysis.emptied.iter().map(|o| ProofNote::EmptyAndNotInLastView(o.member.name.clone()));
    prove_most_advanced_candidate(analysis, ProofRule::EveryMemberSeen, |_| true, notes.collect())
}

/// Refuses if several members claim to have left the primary component last, or if a member of the same epoch is ahead
/// of the one that did. Either case means that the members have diverged.
fn check_last_to_leave_is_consistent(analysis: &BootstrapAnalysis) -> Result<(), BootstrapRefused> {
    let last: Vec<&BootstrapCandidate> =
        analysis.candidates.iter().filter(|p| was_last_to_leave(analysis, p)).collect();
    match last.as_slice() {
        [] => Ok(()),
        [last] => {
            let alone = last.observation.member_state.last_view.last_to_leave_position == Some(last.position);
            let ahead = |p: &&BootstrapCandidate| {
                alone && analysis.is_in_latest_epoch(p.observation) && p.position.seqno() > last.position.seqno()
            };
            analysis.candidates.iter().find(ahead).map_or(Ok(()), |ahead| {
                let name_and_position =
                    |candidate: &BootstrapCandidate| (candidate.observation.member.name.clone(), candidate.position);
                let divergence = HistoryDivergence::AheadOfLastToLeave {
                    last_to_leave: name_and_position(last),
                    ahead: name_and_position(ahead),
                };
                Err(BootstrapRefused::Diverged(Box::new(divergence)))
            })
        }
        _ => Err(BootstrapRefused::Diverged(Box::new(HistoryDivergence::MultipleLastToLeave))),
    }
}

fn was_last_to_leave(analysis: &BootstrapAnalysis, candidate: &BootstrapCandidate) -> bool {
    let clean = matches!(
        candidate.observation.position_status,
        PositionStatus::Known { source: PositionSource::CleanShutdown, .. }
    );
    clean
        && candidate.observation.disk.grastate.content().is_some_and(|g| g.has_valid_safe_to_bootstrap())
        && analysis.is_in_latest_epoch(candidate.observation)
}
