//! Tests for the members that a refusal names, and for members that the operator excludes from a forced bootstrap.

use super::*;
use crate::rules::bootstrap::analysis::BootstrapAnalysis;
use crate::rules::bootstrap::details::MemberBlockerOrLoss;
use crate::rules::bootstrap::evidence::{find_members_missing_from_config, members_with_unresolved_bootstrap_intent};
use crate::state::{BootstrapIntent, BootstrapProgress, MemberNameAndInstanceId};

/// Returns a forced bootstrap of `mysql/0` that accepts the loss of `mysql/2`.
fn force_without_third() -> ForcedBootstrap {
    ForcedBootstrap { node: "mysql/0".into(), accept_missing: vec!["mysql/2".into()], ..ForcedBootstrap::default() }
}

/// Returns member `n` with a recorded intent that member `by` will bootstrap epoch 2.
fn with_intent_from(n: u32, by: &str) -> Observation {
    let bootstrap_member = MemberNameAndInstanceId { name: by.to_owned(), instance_id: by.replace("mysql/", "id-") };
    let intent = BootstrapIntent { epoch_id: Uuid::from_u128(2), bootstrap_member };
    down_member(n, 9).with(|o| o.member_state.record_bootstrap_intent(intent))
}

/// Returns the losses that the operator must accept to force a bootstrap of `mysql/0`.
fn losses_to_accept(peers: &[PeerStatus]) -> Vec<(String, MemberBlockerOrLoss)> {
    let force = ForcedBootstrap { node: "mysql/0".into(), ..ForcedBootstrap::default() };
    match prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), peers, FenceCheck::AssumeFenced), &force) {
        Ok(_) => Vec::new(),
        Err(BootstrapRefused::LossNotAccepted(missing)) => missing,
        Err(refusal) => panic!("{refusal:?}"),
    }
}

fn blockers_of_third(reason: Option<MemberBlockerOrLoss>) -> Vec<(String, MemberBlockerOrLoss)> {
    reason.into_iter().map(|reason| ("mysql/2".into(), reason)).collect()
}

#[test]
fn bootstrap_of_an_inconsistent_member_must_name_every_member_with_data() {
    let chosen = down_with_upper_bound(0, 12).with(|o| o.member_state.mark_inconsistent());
    let losses = losses_to_accept(&[chosen, down_member(1, 12), down_member(2, 9)].map(reachable));
    let loss = || MemberBlockerOrLoss::DiffersFromInconsistentMember("mysql/0".into());
    assert_eq!(losses, [("mysql/1".into(), loss()), ("mysql/2".into(), loss())]);
}

#[test]
fn ddl_that_failed_everywhere_bootstraps_the_highest_position_only_if_every_member_is_seen() {
    let removed = |index, seqno| reachable(removed_over_ddl(index, 40, seqno));
    let proof = prove_unfenced(&[removed(0, 40), removed(1, 46), removed(2, 40)]).unwrap();
    assert_eq!((proof.member(), proof.position()), ("mysql/1", Some(position_at(46))));
    let request = BootstrapRequest::from_proof(&proof, Uuid::from_u128(9)).unwrap();
    assert_eq!(request.build_epoch("mysql/1", proof.epoch_history(), "galera").0.failed_ddl_seqno, Some(40));
    assert!(prove_unfenced(&[removed(0, 40), removed(1, 46), unreachable_peer(2)]).is_err());
    assert!(prove_unfenced(&[removed(0, 40), removed(1, 46), reachable(down_member(2, 40))]).is_err());
    assert!(prove_fenced(&[removed(0, 40), removed(1, 46), removed(2, 40)]).is_err());
}

#[test]
fn refusal_names_the_blocking_members() {
    let ahead = BootstrapRefused::IneligibleMemberAhead(blockers_of_third(Some(MemberBlockerOrLoss::AtPosition(
        down_with_upper_bound(2, 10).position_status,
    ))));
    assert_eq!(
        prove_unfenced(&[down_member(0, 9), down_member(1, 9), down_with_upper_bound(2, 10)].map(reachable)),
        Err(ahead)
    );
}

#[test]
fn removed_member_is_unaccounted_unless_it_left_gracefully() {
    let rows = [
        ("mysql/2", None, "a member saw it leave"),
        ("mysql/7", Some(MemberBlockerOrLoss::NotConfigured), "expected by both members, reported once"),
    ];
    check_all_rows(rows, |(departed, expected, case)| {
        let witness = down_member(1, 9).with(|o| o.member_state.record_peer_departure(departed, false));
        let found = find_members_missing_from_config(
            &[&down_member(0, 9), &witness],
            &[("mysql/0", "id-0"), ("mysql/1", "id-1")],
        );
        assert_eq!(found, blockers_of_third(expected), "{case}");
    });
}

#[test]
fn only_the_announced_member_can_resolve_its_bootstrap_intent() {
    let bootstrapped = |id| {
        down_member(2, 9).with(|o| {
            let pending = pending_epoch(&epoch_history(&[(1, 0), (id, 9)]));
            o.member_state.bootstrap.progress = BootstrapProgress::EpochStarted(pending);
        })
    };
    let unresolved = |member_reachable| Some(MemberBlockerOrLoss::UnresolvedIntent { member_reachable });
    let rows = [
        (down_member(2, 9), None, "it did not bootstrap"),
        (bootstrapped(2), unresolved(true), "it was started for this epoch"),
        (bootstrapped(3), None, "it was started for another epoch"),
        (empty_member(2), unresolved(true), "its disk is lost"),
        (down_member(2, 9).with(|o| o.member.id = "new".into()), unresolved(false), "another instance has its name"),
    ];
    check_all_rows(rows, |(third, expected, case)| {
        assert_eq!(
            members_with_unresolved_bootstrap_intent(&[
                &with_intent_from(0, "mysql/2"),
                &with_intent_from(1, "mysql/2"),
                &third
            ]),
            blockers_of_third(expected),
            "{case}"
        );
    });
}

#[test]
fn member_with_unresolved_intent_must_be_accepted_once() {
    let rows = [
        ("mysql/2", vec!["mysql/2"], "already listed as unreachable"),
        ("mysql/7", vec!["mysql/2", "mysql/7"], "no longer a configured member"),
    ];
    check_all_rows(rows, |(by, expected, case)| {
        let found =
            losses_to_accept(&[reachable(down_member(0, 9)), reachable(with_intent_from(1, by)), unreachable_peer(2)]);
        assert_eq!(found.iter().map(|(name, _)| name).collect::<Vec<_>>(), expected, "{case}");
    });
}

#[test]
fn refusal_reports_the_potential_loss_on_each_member() {
    let (all, two): (&[u32], &[u32]) = (&[0, 1, 2], &[0, 1]);
    let other = down_member(2, 9).with_state_uuid(5);
    let rows = [
        (
            all,
            other.clone(),
            other.position_status.position().map(MemberBlockerOrLoss::StateUuidMismatch),
            "all of its data",
        ),
        (all, empty_member(2), Some(MemberBlockerOrLoss::DiskLost), "it was in the last view, and lost its disk"),
        (two, empty_member(2), None, "it left earlier, and the others have all its commits"),
        (all, down_member(2, 9).with_unknown_position(UnknownPositionReason::SstInterrupted), None, "incomplete SST"),
        (all, down_member(2, 9).without_supervisor(), Some(MemberBlockerOrLoss::NoSupervisor), "it cannot be fenced"),
        (
            all,
            running(2, 9).without_supervisor(),
            Some(MemberBlockerOrLoss::RunningUnresponsive),
            "it cannot be stopped and may be serving",
        ),
    ];
    check_all_rows(rows, |(last, third, expected, case)| {
        let caught_up = |n| down_member(n, 9).with_saved_view(saved_view(n, 7, last)).caught_up_with_view();
        // With only an upper bound, mysql/0 gets no automatic proof, so the forced rule is evaluated.
        assert_eq!(
            losses_to_accept(&[caught_up(0).with_upper_bound_only(), caught_up(1), third].map(reachable)),
            blockers_of_third(expected),
            "{case}"
        );
    });
}

#[test]
fn only_accepted_unfenceable_members_are_skipped() {
    let hung = running(2, 11).fenced_while_serving();
    let non_primary = live_non_primary(2, 11, &[2]).fenced_while_serving();
    let rows = [
        (down_member(1, 9).fenced(), down_member(2, 11), Ok(Some(position_at(9))), "it could not be fenced"),
        (down_member(1, 9).fenced(), hung, Ok(Some(position_at(9))), "it hangs"),
        (
            down_member(1, 9).fenced(),
            non_primary,
            Err(BootstrapRefused::Running(vec!["mysql/2".into()])),
            "it can be stopped, and must be",
        ),
        (
            down_member(1, 9),
            down_member(2, 11),
            Err(BootstrapRefused::NotFenced(vec!["mysql/1".into()])),
            "a member that is not excluded must be fenced",
        ),
    ];
    check_all_rows(rows, |(second, third, expected_position, case)| {
        let peers = [down_member(0, 9).fenced(), second, third].map(reachable);
        let found = prove_forced(
            &BootstrapEvidence::new(&cluster_of_size(3), &peers, FenceCheck::RequireFencedBy(OPERATION_ID)),
            &force_without_third(),
        );
        assert_eq!(found.map(|proof| proof.position()), expected_position, "{case}");
    });
}

#[test]
fn suggested_force_picks_a_safe_member_or_none() {
    let history = epoch_history(&[(1, 0)]);
    let backup = Epoch {
        restore: Some(restore_record("monday", &[])),
        ..history.next_epoch(Uuid::from_u128(2), STATE_UUID, 5, "mysql/0")
    };
    let with_restore = |o: Observation| {
        o.with_member_state(state_with_epochs(&[(1, 0)]))
            .with(|o| o.member_state.reset_for_backup_restore(history.with_epoch(backup.clone()), None))
    };
    let rows = [
        (with_restore(down_member(0, 5)), down_member(1, 9), Some("mysql/0"), "a backup was restored on mysql/0"),
        (
            with_restore(empty_member(0).with_unknown_position(UnknownPositionReason::DatadirEmptied)),
            down_member(1, 9),
            Some("mysql/1"),
            "the restored data has been lost",
        ),
        (
            empty_member(0),
            down_member(1, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet),
            None,
            "no new state UUID while position recovery is pending",
        ),
        (down_member(0, 9), running(1, 9).without_supervisor(), None, "a running server reports no wsrep status"),
    ];
    check_all_rows(rows, |(first, second, expected, case)| {
        let peers = [reachable(first), reachable(second), unreachable_peer(2)];
        let found =
            suggest_forced_bootstrap(&BootstrapEvidence::new(&cluster_of_size(3), &peers, FenceCheck::AssumeFenced));
        assert_eq!(found.map(|force| force.node).as_deref(), expected, "{case}");
    });
}

#[test]
fn intent_of_a_former_member_is_refused_as_unreachable() {
    let peers = [with_intent_from(0, "mysql/7"), down_member(1, 9), down_member(2, 9)].map(reachable);
    assert_eq!(summarize(&prove_unfenced(&peers)), "Unreachable");
}

/// Forces a bootstrap of `first` that accepts the loss of `second` and of an unreachable `mysql/2`.
fn force_alone(first: Observation, second: Observation) -> BootstrapProof {
    let force = ForcedBootstrap { accept_missing: vec!["mysql/1".into(), "mysql/2".into()], ..force_without_third() };
    let peers = [reachable(first), reachable(second), unreachable_peer(2)];
    prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &peers, FenceCheck::AssumeFenced), &force).unwrap()
}

#[test]
fn excluded_member_counts_as_notified_if_it_can_be_fenced() {
    check_all_rows(
        [(down_member(1, 12), false), (down_member(1, 12).without_supervisor(), true)],
        |(second, warns)| {
            let proof = force_alone(down_member(0, 9), second);
            assert_eq!(proof.notes().iter().any(|note| matches!(note, ProofNote::NoMajorityNotified { .. })), warns);
        },
    );
}

#[test]
fn forced_bootstrap_extends_a_peers_history_unless_its_data_has_diverged_from_it() {
    let (own, later) = (&[(1, 0)][..], &[(1, 0), (2, 5)][..]);
    check_all_rows([(5, later), (9, own)], |(seqno, expected)| {
        let proof = force_alone(down_member(0, seqno), down_member(1, 7).with_member_state(state_with_epochs(later)));
        assert_eq!(*proof.epoch_history(), epoch_history(expected), "{seqno}");
    });
}

#[test]
fn ddl_may_have_succeeded_on_a_member_that_is_no_longer_configured() {
    let cluster = cluster_of_size(3);
    check_all_rows([(3, Some(40)), (4, None)], |(former_size, expected)| {
        let removed = |index| reachable(removed_over_ddl(index, 40, 40).with_configured_cluster_size(former_size));
        let peers = [0, 1, 2].map(removed);
        let evidence = BootstrapEvidence::new(&cluster, &peers, FenceCheck::AssumeFenced);
        assert_eq!(BootstrapAnalysis::from_evidence(&evidence).unwrap().failed_ddl_seqno, expected);
    });
}
