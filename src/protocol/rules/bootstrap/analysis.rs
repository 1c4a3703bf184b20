//! The evidence, weighed once for all rules.

use galera::gvwstate::SavedView;
use galera::position::{ComparablePositions, Position};
use galera::uuid::Uuid;

use super::evidence::{BootstrapEvidence, extra_commits_at, is_in_latest_epoch, merge_epoch_histories};
use super::reasons::{HistoryDivergence, MemberBlocker};
use super::refusal::BootstrapRefused;
use crate::types::epoch::{EpochHistory, ExtraCommits};
use crate::types::observation::Observation;
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// What the rules conclude from.
pub(super) struct BootstrapAnalysis<'a> {
    pub(super) evidence: &'a BootstrapEvidence<'a>,
    /// The members that have data, with how far it goes.
    pub(super) candidates: Vec<BootstrapCandidate<'a>>,
    /// The members of which it is not known where they stand, and why.
    pub(super) unknown_positions: Vec<(String, MemberBlocker)>,
    /// The members that have no data now, and may have had some before.
    pub(super) emptied: Vec<&'a Observation>,
    /// The members of which there is no observation, and why.
    pub(super) unreachable: Vec<(String, MemberBlocker)>,
    /// The one past that all remember.
    pub(super) epoch_history: EpochHistory,
    /// The last primary view, where all its members are there.
    pub(super) last_view: Option<CompleteView<'a>>,
}

/// A member with data, and how far that goes.
#[derive(Debug, Clone, Copy)]
pub(super) struct BootstrapCandidate<'a> {
    pub(super) observation: &'a Observation,
    pub(super) position: Position,
    /// Only a bound: nothing begins from here by itself.
    pub(super) is_upper_bound: bool,
}

/// A primary view all members of which are seen, and were in no other one since.
pub(super) struct CompleteView<'a> {
    view: &'a SavedView,
    pub(super) members: Vec<&'a Observation>,
}

impl CompleteView<'_> {
    /// Whether whoever was not in it has nothing that its members lack: one of them has all that came before it.
    pub(super) fn covers_all_commits(&self) -> bool {
        self.members.iter().any(|o| o.is_caught_up_with(self.view))
    }
}

impl<'a> BootstrapAnalysis<'a> {
    pub(super) fn from_evidence(
        evidence: &'a BootstrapEvidence<'a>,
    ) -> Result<BootstrapAnalysis<'a>, BootstrapRefused> {
        let epoch_history = merge_epoch_histories(&evidence.reachable)?;
        let (mut candidates, mut unknown_positions) = (Vec::new(), Vec::new());
        for observation in evidence.reachable.iter().copied() {
            match &observation.position_status {
                // What came of a promotion by hand that nobody has recorded is of no past that is known.
                PositionStatus::Known { position, .. } => {
                    candidates.push(BootstrapCandidate {
                        observation,
                        position: *position,
                        is_upper_bound: observation.member_state.unrecorded_bootstrap_view.is_some(),
                    });
                }
                PositionStatus::Unknown { upper_bound: Some(position), .. } => {
                    candidates.push(BootstrapCandidate { observation, position: *position, is_upper_bound: true });
                }
                // Into a mixture a full copy was written: nothing is left of what it had.
                PositionStatus::Empty
                | PositionStatus::Unknown {
                    reason: UnknownPositionReason::DatadirEmptied | UnknownPositionReason::SstInterrupted,
                    ..
                } => {}
                PositionStatus::Unknown { detail, .. } => unknown_positions
                    .push((observation.member.name.clone(), MemberBlocker::PositionUnknown(detail.clone()))),
            }
        }
        Ok(BootstrapAnalysis {
            candidates,
            unknown_positions,
            emptied: evidence.reachable.iter().filter(|o| may_have_lost_data(evidence, o)).copied().collect(),
            unreachable: evidence.unreachable_members(),
            last_view: find_complete_view(evidence, &epoch_history),
            epoch_history,
            evidence,
        })
    }

    /// Whether the last primary view tells that whoever was not in it has nothing that its members lack. That it was
    /// the last, most must remember: of a later one, which a person forced, an emptied member knows nothing.
    pub(super) fn last_view_covers_all_commits(&self) -> bool {
        self.evidence.majority_has_epoch_history()
            && self.last_view.as_ref().is_some_and(CompleteView::covers_all_commits)
    }

    /// Of every member that is seen it is known where it stands, or that it has nothing.
    pub(super) fn check_all_positions_known(&self) -> Result<(), BootstrapRefused> {
        if self.unknown_positions.is_empty() {
            Ok(())
        } else {
            Err(BootstrapRefused::PositionUnknown(self.unknown_positions.clone()))
        }
    }

    /// All of one history, so that they may be compared.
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

    /// The maximum is the maximum only if nobody went on separately: against this lineage no member may have a
    /// tail.
    pub(super) fn check_no_divergence(&self) -> Result<(), BootstrapRefused> {
        self.candidates.iter().try_for_each(|candidate| {
            match extra_commits_at(candidate.observation, candidate.position, &self.epoch_history) {
                ExtraCommits::None => Ok(()),
                ExtraCommits::Present { count, diverged_at } => {
                    Err(BootstrapRefused::Diverged(Box::new(HistoryDivergence::ExtraCommits {
                        member: (candidate.observation.member.name.clone(), candidate.position),
                        transactions: count,
                        diverged_at,
                        latest_epoch: self.epoch_history.latest().cloned(),
                    })))
                }
            }
        })
    }

    /// Nor may the cluster have had more than is found on any disk: a server that does not sync each commit, or a disk
    /// that lies about it, loses some on all members at once.
    pub(super) fn check_no_regression(&self, highest: Position) -> Result<(), BootstrapRefused> {
        let recorded = |o: &&'a Observation| {
            let recorded = o.member_state.known_position_ahead_of(highest)?;
            // What it had, and parted with long ago, says nothing about this past.
            (extra_commits_at(o, recorded, &self.epoch_history) == ExtraCommits::None)
                .then(|| (o.member.name.clone(), recorded))
        };
        let regressed: Vec<(String, Position)> = self.evidence.reachable.iter().filter_map(recorded).collect();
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

/// Whether this member has no data, and may have had some. An instance that nobody was ever together with has had none.
fn may_have_lost_data(evidence: &BootstrapEvidence, observation: &Observation) -> bool {
    let known =
        |o: &&Observation| o.member_state.last_known_members.iter().any(|c| c.instance_id == observation.member.id);
    let has_last_members = |o: &&Observation| !o.member_state.last_known_members.is_empty();
    // Who came less than a minute before the end is in no company yet, but in the views.
    let owned = |uuid: &Uuid| {
        evidence.reachable.iter().any(|o| o.last_primary_view().is_some_and(|v| v.my_uuid.is_same_member(*uuid)))
    };
    let all_known =
        evidence.reachable.iter().filter_map(|o| o.last_primary_view()).all(|view| view.members.iter().all(owned));
    // Of whom a companion was together with that is gone, or emptied too, only that one would know.
    let has_state =
        |id: &str| evidence.reachable.iter().any(|o| o.member.id == id && o.member_state.has_reliable_epoch_history());
    let all_have_state =
        evidence.reachable.iter().flat_map(|o| &o.member_state.last_known_members).all(|c| has_state(&c.instance_id));
    let never_joined = observation.position_status == PositionStatus::Empty
        && all_known
        && all_have_state
        && !evidence.reachable.iter().any(|o| o.member_state.unrecorded_member_left)
        && evidence.reachable.iter().any(has_last_members)
        && !evidence.reachable.iter().any(known);
    observation.position_status.may_have_lost_all_data() && !never_joined || is_datadir_replaced(observation)
}

/// Its data is not what it had: of that nothing is known.
fn is_datadir_replaced(observation: &Observation) -> bool {
    matches!(
        observation.position_status,
        PositionStatus::Unknown { reason: UnknownPositionReason::DatadirReplaced, .. }
    )
}

/// The last primary view, where all its members are among these and none of them was in another one
/// since: then nobody can have gone on without them. The view numbers of different bootstraps are not
/// comparable, so no number is compared; a view of before the newest incarnation was not the last.
fn find_complete_view<'a>(evidence: &BootstrapEvidence<'a>, epoch_history: &EpochHistory) -> Option<CompleteView<'a>> {
    evidence.reachable.iter().filter_map(|o| o.last_primary_view()).find_map(|view| {
        let members: Option<Vec<&Observation>> =
            view.members.iter().map(|uuid| find_view_member(evidence, *uuid, view)).collect();
        let members = members.filter(|all| all.iter().all(|o| is_in_latest_epoch(o, epoch_history)))?;
        Some(CompleteView { view, members })
    })
}

/// The one seen member that had this UUID in the group, whose last primary view is this one, and which
/// still has what it had then.
fn find_view_member<'a>(evidence: &BootstrapEvidence<'a>, uuid: Uuid, view: &SavedView) -> Option<&'a Observation> {
    let with_data =
        evidence.reachable.iter().filter(|o| !o.position_status.may_have_lost_all_data() && !is_datadir_replaced(o));
    let mut found = with_data.filter(|o| o.last_primary_view().is_some_and(|v| v.my_uuid.is_same_member(uuid)));
    let member = found.next().filter(|o| o.last_primary_view().is_some_and(|v| v.is_same_view(view)));
    member.filter(|_| found.next().is_none()).copied()
}
