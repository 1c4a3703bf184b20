//! Facts that all bootstrap rules derive from the evidence: the candidates, the members that may have lost data, the
//! merged epoch history and the last primary view.

use galera::gvwstate::SavedView;
use galera::position::{ComparablePositions, Position};
use galera::uuid::Uuid;

use super::details::{HistoryDivergence, MemberBlockerOrLoss};
use super::evidence::{
    BootstrapEvidence, commits_outside_epoch_history, is_in_latest_epoch, is_left_behind, merge_epoch_histories,
};
use super::refusal::BootstrapRefused;
use crate::rules::failed_ddl::find_ddl_that_failed_everywhere;
use crate::rules::missing_commits::is_before_newest_epoch;
use crate::types::epoch::{EpochHistory, ExtraCommits};
use crate::types::observation::Observation;
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// The reachable and unreachable members, classified once for use by all bootstrap rules.
pub(super) struct BootstrapAnalysis<'a> {
    pub(super) evidence: &'a BootstrapEvidence<'a>,
    /// Reachable members that have data and a known position or upper bound.
    pub(super) candidates: Vec<BootstrapCandidate<'a>>,
    /// Reachable members whose position is unknown, each with the reason.
    pub(super) unknown_positions: Vec<(String, MemberBlockerOrLoss)>,
    /// Reachable members whose data directory is empty or was replaced, and that may have had commits before.
    pub(super) emptied: Vec<&'a Observation>,
    pub(super) unreachable: Vec<(String, MemberBlockerOrLoss)>,
    /// The merged epoch history of all reachable members.
    pub(super) epoch_history: EpochHistory,
    /// The last primary view; `None` unless all of its members are reachable.
    pub(super) last_view: Option<ReachableLastPrimaryView<'a>>,
    /// Seqno of the [DDL statement](crate::rules::failed_ddl) that has made every member inconsistent, if one has.
    pub(super) failed_ddl_seqno: Option<u64>,
}

/// A reachable member that has data, with its position.
#[derive(Debug, Clone, Copy)]
pub(super) struct BootstrapCandidate<'a> {
    pub(super) observation: &'a Observation,
    pub(super) position: Position,
    /// Whether `position` is only an upper bound. Such a member is never bootstrapped automatically.
    pub(super) is_upper_bound: bool,
}

/// A primary view whose members are all reachable and have not been in any later primary view.
pub(super) struct ReachableLastPrimaryView<'a> {
    view: &'a SavedView,
    pub(super) members: Vec<&'a Observation>,
}

impl ReachableLastPrimaryView<'_> {
    /// Returns whether a member of this view has applied all commits from before the view. If so, members outside the
    /// view cannot have additional commits.
    pub(super) fn covers_all_commits(&self) -> bool {
        self.members.iter().any(|o| o.has_all_commits_before_view(self.view))
    }
}

impl<'a> BootstrapAnalysis<'a> {
    pub(super) fn from_evidence(
        evidence: &'a BootstrapEvidence<'a>,
    ) -> Result<BootstrapAnalysis<'a>, BootstrapRefused> {
        let epoch_history = merge_epoch_histories(&evidence.reachable)?;
        let unreachable = evidence.unreachable_or_removed_members();
        let is_complete = unreachable.is_empty() && evidence.reachable.len() == evidence.cluster.members.len();
        let failed_ddl_seqno = if is_complete { find_ddl_that_failed_everywhere(&evidence.reachable) } else { None };
        let (mut candidates, mut unknown_positions) = (Vec::new(), Vec::new());
        for observation in evidence.reachable.iter().copied() {
            match &observation.position_status {
                // After an unrecorded manual bootstrap the data belongs to no known epoch, so the position is only a
                // bound.
                PositionStatus::Known { position, .. } => {
                    candidates.push(BootstrapCandidate {
                        observation,
                        position: *position,
                        is_upper_bound: observation.member_state.origin.unrecorded_bootstrap_view.is_some(),
                    });
                }
                PositionStatus::Unknown { upper_bound: Some(position), .. } => {
                    let is_upper_bound = failed_ddl_seqno.is_none();
                    candidates.push(BootstrapCandidate { observation, position: *position, is_upper_bound });
                }
                // These members have no data to compare. An interrupted SST has already overwritten the previous data.
                PositionStatus::Empty
                | PositionStatus::Unknown {
                    reason: UnknownPositionReason::DatadirEmptied | UnknownPositionReason::SstInterrupted,
                    ..
                } => {}
                PositionStatus::Unknown { detail, .. } => unknown_positions
                    .push((observation.member.name.clone(), MemberBlockerOrLoss::PositionUnknown(detail.clone()))),
            }
        }
        // A member that was left behind has none of the latest epoch's commits, and keeps its own.
        if candidates.iter().any(|candidate| is_in_latest_epoch(candidate.observation, &epoch_history)) {
            candidates.retain(|candidate| !is_left_behind(candidate.observation, &epoch_history));
        }
        Ok(BootstrapAnalysis {
            candidates,
            unknown_positions,
            emptied: evidence.reachable.iter().filter(|o| may_have_lost_data(evidence, o)).copied().collect(),
            unreachable,
            failed_ddl_seqno,
            last_view: find_complete_view(evidence, &epoch_history),
            epoch_history,
            evidence,
        })
    }

    /// Returns whether the last primary view proves that members outside it have no additional commits.
    ///
    /// A majority must have an epoch history to confirm that the view was the last, because a member without one would
    /// not know of a later forced bootstrap. An emptied member counts if its epoch history survived.
    pub(super) fn last_view_covers_all_commits(&self) -> bool {
        self.evidence.majority_has_epoch_history()
            && self.last_view.as_ref().is_some_and(ReachableLastPrimaryView::covers_all_commits)
    }

    /// Refuses if a reachable member has data but neither a position nor an upper bound.
    pub(super) fn check_all_positions_known(&self) -> Result<(), BootstrapRefused> {
        if self.unknown_positions.is_empty() {
            Ok(())
        } else {
            Err(BootstrapRefused::PositionUnknown(self.unknown_positions.clone()))
        }
    }

    /// Returns the bootstrap candidates in a form that can be compared by seqno. Refuses if there are none, or if their
    /// state UUIDs differ.
    pub(super) fn comparable_candidates(
        &self,
    ) -> Result<ComparablePositions<BootstrapCandidate<'a>>, BootstrapRefused> {
        ComparablePositions::try_from_entries(self.candidates.iter().map(|candidate| (*candidate, candidate.position)))
            .map_err(|error| match error {
                None => BootstrapRefused::NoData,
                Some(_) => BootstrapRefused::StateUuidMismatch(
                    self.candidates
                        .iter()
                        .map(|candidate| (candidate.observation.member.name.clone(), candidate.position))
                        .collect(),
                ),
            })
    }

    /// Refuses if a candidate has commits that the merged epoch history does not include. Seqnos of diverged members
    /// are not comparable, so the highest would not imply the most complete data.
    pub(super) fn check_no_divergence(&self) -> Result<(), BootstrapRefused> {
        self.candidates.iter().try_for_each(|candidate| {
            match commits_outside_epoch_history(candidate.observation, candidate.position, &self.epoch_history) {
                ExtraCommits::None => Ok(()),
                ExtraCommits::Present { count, diverged_at } => {
                    Err(BootstrapRefused::Diverged(Box::new(HistoryDivergence::ExtraCommits {
                        member: (candidate.observation.member.name.clone(), candidate.position),
                        transactions: count,
                        diverged_at,
                        latest_epoch: self.epoch_history.latest().cloned().map(Box::new),
                    })))
                }
            }
        })
    }

    /// Refuses if a member once recorded a position beyond `highest`, the best position now on any disk. A power
    /// failure can cause this on all members at once if commits are not synced, or if the disks ignore fsync.
    pub(super) fn check_no_regression(&self, highest: Position) -> Result<(), BootstrapRefused> {
        let recorded = |o: &&'a Observation| {
            let recorded = o.member_state.known_position_ahead_of(highest)?;
            // A position on a branch that the cluster abandoned earlier says nothing about the current history.
            (commits_outside_epoch_history(o, recorded, &self.epoch_history) == ExtraCommits::None)
                .then(|| (o.member.name.clone(), recorded))
        };
        let mut regressed: Vec<(String, Position)> = self.evidence.reachable.iter().filter_map(recorded).collect();
        // The members may have been rolled back since the latest bootstrap, which clears their own records.
        let latest = self.epoch_history.latest().filter(|_| regressed.is_empty());
        if let Some(epoch) =
            latest.filter(|_| is_before_newest_epoch(highest, &self.epoch_history, &self.epoch_history))
        {
            regressed.extend(
                Position::new(epoch.state_uuid, epoch.start_seqno).map(|at| (epoch.bootstrapped_member.clone(), at)),
            );
        }
        if regressed.is_empty() {
            Ok(())
        } else {
            Err(BootstrapRefused::PositionRegressed { recorded: regressed, highest_found: highest })
        }
    }

    pub(super) fn is_in_latest_epoch(&self, observation: &Observation) -> bool {
        is_in_latest_epoch(observation, &self.epoch_history)
    }
}

/// Returns whether the member may have lost commits: its data directory was replaced, or is empty and the instance may
/// have been in the cluster before.
///
/// An empty instance provably never joined, and so has lost nothing, only if all of these hold:
///
/// - Its position status is `Empty`, so its own state shows no earlier data.
/// - At least one reachable member has `known_members`, and none lists this instance.
/// - Every instance in those lists is reachable and has a reliable epoch history, so no witness is missing.
/// - Every gcomm UUID in the reachable members' last primary views belongs to a reachable member.
/// - No reachable member has `unrecorded_member_left` set, which could refer to this instance.
fn may_have_lost_data(evidence: &BootstrapEvidence, observation: &Observation) -> bool {
    let known =
        |o: &&Observation| o.member_state.peers.known_members.iter().any(|c| c.instance_id == observation.member.id);
    let has_last_members = |o: &&Observation| !o.member_state.peers.known_members.is_empty();
    // A member that joined less than a minute before the outage appears in the views, but not yet in
    // `known_members`.
    let owned = |uuid: &Uuid| {
        evidence.reachable.iter().any(|o| o.last_primary_view().is_some_and(|v| v.my_uuid.is_same_member(*uuid)))
    };
    let all_known =
        evidence.reachable.iter().filter_map(|o| o.last_primary_view()).all(|view| view.members.iter().all(owned));
    // An unreachable or emptied member could be the only one that ever saw this instance in the cluster.
    let has_state =
        |id: &str| evidence.reachable.iter().any(|o| o.member.id == id && o.member_state.has_reliable_epoch_history());
    let all_have_state =
        evidence.reachable.iter().flat_map(|o| &o.member_state.peers.known_members).all(|c| has_state(&c.instance_id));
    let never_joined = observation.position_status == PositionStatus::Empty
        && all_known
        && all_have_state
        && !evidence.reachable.iter().any(|o| o.member_state.peers.unrecorded_member_left)
        && evidence.reachable.iter().any(has_last_members)
        && !evidence.reachable.iter().any(known);
    observation.position_status.is_datadir_empty() && !never_joined || is_datadir_replaced(observation)
}

fn is_datadir_replaced(observation: &Observation) -> bool {
    matches!(
        observation.position_status,
        PositionStatus::Unknown { reason: UnknownPositionReason::DatadirReplaced, .. }
    )
}

/// Returns the last primary view, if all of its members are reachable and none has been in another one since.
///
/// View numbers are not compared, because they are unrelated across bootstraps. A view from before the latest epoch is
/// rejected, because it cannot be the last.
fn find_complete_view<'a>(
    evidence: &BootstrapEvidence<'a>,
    epoch_history: &EpochHistory,
) -> Option<ReachableLastPrimaryView<'a>> {
    evidence.reachable.iter().filter_map(|o| o.last_primary_view()).find_map(|view| {
        let members: Option<Vec<&Observation>> =
            view.members.iter().map(|uuid| find_view_member(evidence, *uuid, view)).collect();
        let members = members.filter(|all| all.iter().all(|o| is_in_latest_epoch(o, epoch_history)))?;
        Some(ReachableLastPrimaryView { view, members })
    })
}

/// Returns the reachable member with the gcomm UUID `uuid`, provided that it is the only one, still has its data, and
/// has `view` as its last primary view.
fn find_view_member<'a>(evidence: &BootstrapEvidence<'a>, uuid: Uuid, view: &SavedView) -> Option<&'a Observation> {
    let with_data =
        evidence.reachable.iter().filter(|o| !o.position_status.is_datadir_empty() && !is_datadir_replaced(o));
    let mut found = with_data.filter(|o| o.last_primary_view().is_some_and(|v| v.my_uuid.is_same_member(uuid)));
    let member = found.next().filter(|o| o.last_primary_view().is_some_and(|v| v.is_same_view(view)));
    member.filter(|_| found.next().is_none()).copied()
}
