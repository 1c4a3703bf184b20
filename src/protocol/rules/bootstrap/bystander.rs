//! Bystanders: reachable members that cannot take part in a bootstrap, and that the proof does not need.
//!
//! A member with a full disk may be unable to persist a fence, to stop, or to recover its position. It must not block a
//! recovery that would go ahead if it were unreachable. So the rules are first tried as if such members were. The same
//! goes for a member whose extra commits the cluster has already continued without.
//!
//! # Why it is safe
//!
//! `LastToLeave` and `LastViewComplete` hold whatever an unreachable member does, and need a fenced majority without
//! it. A bystander keeps its data, and the new group name keeps it out until it passes the join rule. What it does
//! report can only refute the proof: a later position, a later epoch, or a bootstrap intent.

use galera::position::Position;

use super::details::ProofNote;
use super::evidence::{BootstrapEvidence, FenceCheck, commits_outside_epoch_history, is_fenced_by, is_left_behind};
use super::{BootstrapProof, prove_with_all_reachable};
use crate::types::epoch::{ExtraCommits, merge_epoch_histories};
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};

/// Seconds for which a recovery waits for a member that it does not need, to stop or to recover its position.
pub const BYSTANDER_GRACE_SECS: u64 = 5;

/// Returns a proof that needs none of the members that cannot take part. `None` if there is no such member or proof.
pub(super) fn prove_without_bystanders(evidence: &BootstrapEvidence) -> Option<BootstrapProof> {
    let undiverged = evidence.reachable.iter().filter(|o| o.member_state.data.divergence.is_none());
    let history = merge_epoch_histories(undiverged.map(|o| &o.member_state.epoch_history)).ok()?;
    let is_bystander =
        |o: &&Observation| (cannot_take_part(evidence, o) || is_left_behind(o, &history)) && !may_become_primary(o);
    let bystanders: Vec<&Observation> = evidence.reachable.iter().copied().filter(is_bystander).collect();
    if bystanders.is_empty() || evidence.check_no_unresolved_intents().is_err() {
        return None;
    }
    let is_named = |name: &str| bystanders.iter().any(|o| o.member.name == name);
    let others: Vec<PeerStatus> = evidence.peers.iter().filter(|peer| !is_named(&peer.member.name)).cloned().collect();
    let mut proof =
        prove_with_all_reachable(&BootstrapEvidence::new(evidence.cluster, &others, evidence.fence_check)).ok()?;
    let is_refuted = |o: &&Observation| !is_left_behind(o, &history) && may_be_ahead(o, &proof);
    if !proof.epoch_history.extends(&history) || bystanders.iter().any(is_refuted) {
        return None;
    }
    for note in &mut proof.notes {
        if let ProofNote::UnreachableAndLeftEarlier(name) | ProofNote::UnreachableAndNotInLastView(name) = note
            && is_named(name)
        {
            *note = ProofNote::Bystander(name.clone());
        }
    }
    Some(proof)
}

/// Returns whether the member may be unable to persist a fence or an intent, to stop, or to report its final position.
fn cannot_take_part(evidence: &BootstrapEvidence, observation: &Observation) -> bool {
    let Some(supervisor) = observation.supervisor.status() else { return true };
    let position = &observation.position_status;
    let is_position_unknown =
        position.upper_bound().is_none() && !position.is_datadir_empty() && !position.is_partial_sst();
    let is_unready = match (evidence.fence_check, supervisor.phase) {
        (FenceCheck::RequireFencedBy(operation_id), _) => {
            !is_fenced_by(observation, operation_id) || observation.process.is_some() || is_position_unknown
        }
        (_, SupervisorPhase::Preparing | SupervisorPhase::RecoveringPosition | SupervisorPhase::Stopping) => {
            supervisor.phase_elapsed_secs >= BYSTANDER_GRACE_SECS || observation.is_position_recovery_stuck()
        }
        (_, SupervisorPhase::Serving) => observation.wsrep.as_ref().is_none_or(|wsrep| wsrep.is_self_isolated),
        (_, SupervisorPhase::Waiting | SupervisorPhase::Fenced | SupervisorPhase::Starting) => is_position_unknown,
    };
    is_unready
        || evidence.unfenceable.contains(&observation.member.name)
        || observation.monitoring.host.is_disk_full()
        || observation.member_state.read_error().is_some()
}

/// Returns whether the member is starting, or may have been bootstrapped manually. Galera's quorum rule, from which the
/// proofs argue, does not hold for such a member.
fn may_become_primary(observation: &Observation) -> bool {
    let state = &observation.member_state;
    let server = observation.process.as_ref().filter(|process| !process.is_offline_run);
    let is_unexplained =
        observation.wsrep.is_none() && server.is_some_and(|process| !state.is_pid_accounted_for(process.pid));
    let has_manual_view =
        observation.last_primary_view().is_some_and(|view| state.stems_from_unrecorded_bootstrap(view));
    observation.is_server_starting() || is_unexplained || has_manual_view
}

/// Returns whether anything that the member reports is outside the data that `proof` continues from.
fn may_be_ahead(observation: &Observation, proof: &BootstrapProof) -> bool {
    let is_included = |at: Position| {
        proof.position.is_some_and(|chosen| at.state_uuid() == chosen.state_uuid() && at.seqno() <= chosen.seqno())
            && commits_outside_epoch_history(observation, at, &proof.epoch_history) == ExtraCommits::None
    };
    let reported = [observation.position_status.upper_bound(), observation.member_state.highest_known_position()];
    !reported.into_iter().flatten().all(is_included)
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::uuid::Uuid;

    use super::*;
    use crate::fixtures::*;
    use crate::rules::bootstrap::find_automatic_proof;
    use crate::state::{BootstrapIntent, MemberNameAndInstanceId, MemberState};
    use crate::types::position_status::UnknownPositionReason;

    /// Returns the chosen member and the bystanders, if `mysql/0` and `mysql/1` are stopped and their last view is `view`.
    fn prove(view: &[u32], third: Observation, fence_check: FenceCheck) -> Option<(String, Vec<String>)> {
        let in_view = |n| {
            let member = down_member(n, 9).with_member_state(state_with_epochs(&[(1, 0), (2, 5)]));
            member.with_saved_view(saved_view(n, 7, view)).caught_up_with_view().fenced()
        };
        let peers = [in_view(0), in_view(1), third].map(reachable);
        let proof = find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), &peers, fence_check)).ok()?;
        Some((proof.member().to_owned(), proof.bystanders().map(String::from).collect()))
    }

    fn with_full_disk(member: Observation) -> Observation {
        member.with(|o| o.monitoring.host.needs_reserve = true)
    }

    // Covers: H14
    #[test]
    fn member_that_cannot_take_part_is_not_awaited_if_it_is_outside_the_last_view() {
        let unknown = || down_member(2, 4).with_unknown_position(UnknownPositionReason::RecoveryFailed);
        let running = || non_primary_member(2, 4, 1).with_phase(SupervisorPhase::Serving);
        let fenced = FenceCheck::RequireFencedBy(OPERATION_ID);
        let rows = [
            (with_full_disk(running()), FenceCheck::AssumeFenced, "its disk is full"),
            (running().with_wsrep(|w| w.is_self_isolated = true), FenceCheck::AssumeFenced, "removed for a stall"),
            (unknown(), FenceCheck::AssumeFenced, "its position recovery fails"),
            (unknown().without_supervisor(), FenceCheck::AssumeFenced, "it has no supervisor"),
            (
                unknown().with_phase(SupervisorPhase::Stopping),
                FenceCheck::AssumeFenced,
                "it has been stopping for long",
            ),
            (unknown().with_member_state(MemberState::unreadable("torn".into())), fenced, "its state is unreadable"),
            (down_member(2, 4), fenced, "it is not fenced"),
            (running().fenced_while_serving(), fenced, "it does not stop"),
            (down_member(2, 12).with(|o| o.member_state.mark_diverged(None)).fenced(), fenced, "its join was refused"),
        ];
        check_all_rows(rows, |(third, fence_check, case)| {
            let expected = Some(("mysql/0".to_owned(), vec!["mysql/2".to_owned()]));
            assert_eq!(prove(&[0, 1], third.clone(), fence_check), expected, "{case}");
            assert!(
                prove(&[0, 1, 2], third, fence_check).is_none_or(|(_, bystanders)| bystanders.is_empty()),
                "{case}"
            );
        });
    }

    #[test]
    fn member_that_was_left_behind_needs_no_last_view() {
        let refused = down_member(2, 12).with(|o| o.member_state.mark_diverged(None)).fenced();
        assert_eq!(prove(&[0, 1, 2], refused, FenceCheck::AssumeFenced), Some(("mysql/0".to_owned(), Vec::new())));
    }

    #[test]
    fn report_of_a_bystander_can_refute_the_proof() {
        let intent = BootstrapIntent {
            epoch_id: Uuid::from_u128(9),
            bootstrap_member: MemberNameAndInstanceId { name: "mysql/7".into(), instance_id: "id-7".into() },
        };
        let in_epochs = |seqno, epochs| down_member(2, seqno).with_member_state(state_with_epochs(epochs));
        let rows = [
            (in_epochs(10, &[(1, 0), (2, 5)]), "it is ahead"),
            (down_member(2, 7), "it has diverged, and no operator has excluded it"),
            (down_member(2, 4).with(|o| o.member_state.set_durable_position(position_at(10))), "it was ahead"),
            (down_member(2, 4).with_state_uuid(5), "it has another state UUID"),
            (in_epochs(4, &[(1, 0), (2, 5), (3, 9)]), "it knows a later epoch"),
            (down_member(2, 4).with(|o| o.member_state.record_bootstrap_intent(intent)), "it knows of a bootstrap"),
            (running(2, 4), "it is starting"),
        ];
        check_all_rows(rows, |(third, case)| {
            assert_eq!(
                prove(&[0, 1], with_full_disk(third), FenceCheck::RequireFencedBy(OPERATION_ID)),
                None,
                "{case}"
            );
        });
    }

    #[test]
    fn member_that_may_become_primary_is_never_a_bystander() {
        let supervised = || running(2, 4).with(|o| o.member_state.mark_pid_recorded(Some(9)));
        let unexplained = || running(2, 4).without_supervisor();
        let promoted = down_member(2, 4).with_saved_view(saved_view(2, 7, &[2])).with(|o| {
            o.member_state.origin.unrecorded_bootstrap_view = o.disk.saved_view.content().map(|view| view.id());
        });
        let rows = [
            (supervised(), true, "it is starting"),
            (supervised().with_phase(SupervisorPhase::Stopping), false, "it is stopping"),
            (unexplained(), true, "it was started manually"),
            (unexplained().with(|o| o.process.as_mut().unwrap().is_offline_run = true), false, "a position recovery"),
            (promoted, true, "it was promoted manually"),
        ];
        check_all_rows(rows, |(member, expected, case)| assert_eq!(may_become_primary(&member), expected, "{case}"));
    }

    #[test]
    fn excluded_member_is_left_behind_if_it_has_extra_commits() {
        let first = epoch_history(&[(1, 0)]);
        let mut forced = first.next_epoch(Uuid::from_u128(2), STATE_UUID, 5, "mysql/0");
        forced.excluded = vec!["mysql/2".to_owned().into()];
        let history = first.with_epoch(forced);
        check_all_rows([(2, 9, true), (2, 5, false), (1, 9, false)], |(index, seqno, expected)| {
            assert_eq!(is_left_behind(&down_member(index, seqno), &history), expected, "{index} {seqno}");
        });
    }
}
