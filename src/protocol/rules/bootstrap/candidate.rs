//! Chooses the member to bootstrap among those with the highest seqno.
//!
//! The tie-break is a total order, so everyone who evaluates the same observations chooses the same member.

use galera::position::Position;

use super::analysis::{BootstrapAnalysis, BootstrapCandidate};
use super::details::{MemberBlockerOrLoss, ProofNote};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule};
use crate::types::observation::{Observation, PeerPortProbes, PortProbe};
use crate::types::position_status::{PositionSource, PositionStatus};

/// Chooses an eligible member with the highest seqno and builds its proof. Refuses if all members at that seqno are
/// ineligible.
///
/// Ties are broken in this order: no full disk, the fewest peers whose Galera port is blocked, not in a crash loop, no
/// missing table files, in the latest epoch, a valid `safe_to_bootstrap`, the newest saved view, a clean shutdown, the
/// lowest index. The `safe_to_bootstrap` flag never outranks a higher seqno.
///
/// Only agents report the first two, so a supervisor may rank its own member too high and become a coordinator. The
/// coordinator chooses from the agents' observations.
pub(super) fn prove_most_advanced_candidate(
    analysis: &BootstrapAnalysis,
    rule: ProofRule,
    is_eligible: impl Fn(&Observation) -> bool,
    notes: Vec<ProofNote>,
) -> Result<BootstrapProof, BootstrapRefused> {
    let comparable = analysis.comparable_candidates()?;
    analysis.check_no_divergence()?;
    let highest = comparable.max_seqno();
    if let Some(highest) = Position::new(comparable.state_uuid(), highest) {
        analysis.check_no_regression(highest)?;
    }
    let evidence = analysis.evidence;
    let newest_view = evidence.reachable.iter().filter_map(|o| o.last_primary_view()).map(|v| v.seq).max();
    let is_galera_blocked =
        |peer: &&PeerPortProbes| peer.agent == PortProbe::Open && peer.galera == PortProbe::NoResponse;
    let chosen = comparable
        .most_advanced()
        // A diverged member has different transactions from the cluster under the same seqnos.
        .filter(|candidate| {
            !candidate.is_upper_bound
                && candidate.observation.member_state.data.divergence.is_none()
                && is_eligible(candidate.observation)
        })
        .min_by_key(|candidate| {
            let o = candidate.observation;
            let safe = o.disk.grastate.content().is_some_and(|g| g.has_valid_safe_to_bootstrap());
            let in_newest_view = newest_view.is_some() && o.last_primary_view().map(|v| v.seq) == newest_view;
            // A server that still runs will stop cleanly, and save the list of pages that warms its buffer pool.
            let clean = matches!(
                o.position_status,
                PositionStatus::Known { source: PositionSource::CleanShutdown | PositionSource::LiveSql, .. }
            );
            let index = evidence.configured_member(o).map_or(u32::MAX, |m| m.index);
            // Prefer an equally advanced member whose mariadbd does not crash and whose table files are all present.
            let has_missing_tables = o.supervisor.status().is_some_and(|s| !s.tables_without_files.is_empty());
            (
                o.monitoring.host.is_disk_full(),
                // The others could not join a member whose Galera traffic is blocked.
                o.monitoring.peer_ports.iter().filter(is_galera_blocked).count(),
                o.monitoring.crashes.is_crash_loop(),
                has_missing_tables,
                !analysis.is_in_latest_epoch(o),
                !safe,
                !in_newest_view,
                !clean,
                index,
            )
        })
        .ok_or_else(|| ineligible_member_ahead(&analysis.candidates, highest))?;
    Ok(BootstrapProof {
        rule,
        member: chosen.observation.member.name.clone(),
        position: Position::new(comparable.state_uuid(), highest),
        epoch_history: analysis.epoch_history.clone(),
        notes: notes.into_iter().chain(analysis.failed_ddl_seqno.map(ProofNote::DdlFailedEverywhere)).collect(),
        excluded: Vec::new(),
    })
}

/// Builds the refusal for the case that no member at the highest seqno may be bootstrapped automatically.
fn ineligible_member_ahead(candidates: &[BootstrapCandidate], highest: u64) -> BootstrapRefused {
    let ahead = candidates.iter().filter(|candidate| candidate.position.seqno() == highest);
    BootstrapRefused::IneligibleMemberAhead(
        ahead
            .map(|candidate| {
                (
                    candidate.observation.member.name.clone(),
                    MemberBlockerOrLoss::AtPosition(candidate.observation.position_status.clone()),
                )
            })
            .collect(),
    )
}
