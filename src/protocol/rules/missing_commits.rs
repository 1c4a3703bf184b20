//! Detects that a primary component lacks commits that the cluster has acknowledged.
//!
//! The bootstrap rules and the group name should make that impossible. This is the last defence against a manual start
//! or a defect. A member that has missed the newest epoch refuses the writer role, so that no new commit forks the
//! history. A rollback within an epoch is only reported.

use galera::log_markers::LogMarkerKind;
use galera::position::Position;

use super::bootstrap::commits_outside_epoch_history;
use crate::types::epoch::{Epoch, EpochHistory, ExtraCommits};
use crate::types::observation::Observation;
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// Returns whether a server at `position`, with the epoch history `own`, has missed the newest epoch in `known`. That may
/// be `own` itself, or the history of a peer.
///
/// The server has missed the epoch if it is below its start, or does not know of it although the bootstrap had a proof.
/// Seqnos alone would not do, because Galera counts views too.
///
/// A history that does not extend `own` is ignored. So a restore or a forced bootstrap, which starts an epoch at the
/// member's own position, ends this. A manual bootstrap does not, because it names no member whose commits may be lost.
pub fn is_before_newest_epoch(position: Position, own: &EpochHistory, known: &EpochHistory) -> bool {
    let mut own_branch = own.epochs().iter().skip(own.common_prefix(known).len());
    let newest = known.latest().filter(|epoch| epoch.state_uuid == position.state_uuid());
    newest.filter(|_| own_branch.all(Epoch::is_manual)).is_some_and(|epoch| {
        let had_proof = epoch.excluded.is_empty() && !epoch.is_manual();
        let is_unknown = !own.is_empty() && !own.contains(epoch.id);
        position.seqno() < epoch.start_seqno || had_proof && is_unknown
    })
}

/// Returns whether `member` is primary, and lacks commits from before the newest epoch in `known`.
pub fn lacks_commits_of(member: &Observation, known: &EpochHistory) -> bool {
    let wsrep = member.wsrep.as_ref().filter(|wsrep| wsrep.is_primary() && wsrep.local_state.has_complete_state());
    let position = wsrep.and_then(|wsrep| wsrep.position());
    position.is_some_and(|position| is_before_newest_epoch(position, &member.member_state.epoch_history, known))
}

/// Returns whether Galera removed `member` because a primary component formed below its position. Galera reports that
/// as `Inconsistent`, although no vote took place. The log alone would not do, because clients can forge its lines.
pub fn was_ahead_of_its_component(member: &Observation) -> bool {
    matches!(member.position_status, PositionStatus::Unknown { reason: UnknownPositionReason::Inconsistent, .. })
        && member.monitoring.log_findings.iter().any(|marker| marker.kind == LogMarkerKind::ReversingHistory)
}

/// Returns whether `member` has commits that Galera has continued without, and that no later bootstrap has brought back
/// or excluded. `all` has the observations of every reachable member.
pub fn holds_missing_commits(member: &Observation, all: &[&Observation]) -> bool {
    let (own, position) = (&member.member_state.epoch_history, member.position_status.upper_bound());
    let is_settled_by = |other: &&Observation| {
        let history = &other.member_state.epoch_history;
        let later = history.epochs().get(own.epochs().len()..).filter(|_| history.extends(own)).unwrap_or_default();
        let is_included = |at| commits_outside_epoch_history(member, at, history) == ExtraCommits::None;
        later.iter().any(|epoch| epoch.excludes(&member.member.name))
            || !later.is_empty() && position.is_some_and(is_included)
    };
    let has_reached_own_epoch = position.is_some_and(|at| !is_before_newest_epoch(at, own, own));
    let is_ahead_of_primary = has_reached_own_epoch && all.iter().any(|other| lacks_commits_of(other, own));
    is_ahead_of_primary || was_ahead_of_its_component(member) && !all.iter().any(is_settled_by)
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::uuid::Uuid;

    use super::*;
    use crate::fixtures::*;

    // The operator has chosen this side of a split brain.
    #[test]
    fn forced_bootstrap_of_a_peer_counts_only_by_its_seqno() {
        let first = epoch_history(&[(1, 0)]);
        let next = first.next_epoch(Uuid::from_u128(2), STATE_UUID, 50, "mysql/2");
        let forced = first.with_epoch(Epoch { excluded: vec!["mysql/0".to_owned().into()], ..next });
        assert_eq!([49, 50].map(|seqno| is_before_newest_epoch(position_at(seqno), &first, &forced)), [true, false]);
    }

    #[test]
    fn manual_bootstrap_does_not_make_up_for_missing_commits() {
        let (first, recovered) = (epoch_history(&[(1, 0)]), epoch_history(&[(1, 0), (2, 50)]));
        let next = first.next_epoch(Uuid::from_u128(3), STATE_UUID, 40, "mysql/2");
        let proof = crate::supervisor::transitions::synced::UnprovenEpochOrigin::ManualBootstrapThenExit.to_string();
        assert!(is_before_newest_epoch(position_at(41), &first.with_epoch(Epoch { proof, ..next }), &recovered));
    }

    #[test]
    fn removed_member_holds_missing_commits_until_a_bootstrap_has_them() {
        let removed = down_member(1, 50).with(|o| {
            let (reason, upper_bound) = (UnknownPositionReason::Inconsistent, Some(position_at(50)));
            o.position_status = PositionStatus::Unknown { reason, detail: String::new(), upper_bound };
            o.monitoring.log_findings = galera::log_markers::log_markers_of_last_run("Reversing history: 50 -> 40");
        });
        let rows = [
            (&[(1, 0)][..], true, "the stale member has continued"),
            (&[(1, 0), (2, 45)], true, "the stale member was bootstrapped since"),
            (&[(1, 0), (2, 50)], false, "another member with these commits was bootstrapped"),
        ];
        check_all_rows(rows, |(epochs, expected, case)| {
            let primary = primary_member(0, 900, &[0]).with_member_state(state_with_epochs(epochs));
            assert_eq!(holds_missing_commits(&removed, &[&primary, &removed]), expected, "{case}");
        });
    }

    #[test]
    fn server_must_have_reached_the_newest_epoch_of_its_history() {
        let (first, recovered) = (&[(1, 0)][..], &[(1, 0), (2, 50)][..]);
        let restored = Position::new(Uuid::from_u128(5), 3).unwrap();
        let rows = [
            (position_at(49), first, recovered, true, "it missed a recovery"),
            (position_at(49), recovered, recovered, true, "it was rolled back"),
            (position_at(52), first, recovered, true, "views have raised its seqno since"),
            (position_at(50), recovered, recovered, false, "it has every commit"),
            (position_at(49), &[(1, 0), (3, 49)], recovered, false, "an operator forced a bootstrap on it"),
            (position_at(49), &[(1, 0), (2, 50), (3, 49)], recovered, false, "the same, knowing of the recovery"),
            (restored, first, recovered, false, "a backup was restored"),
            (position_at(0), &[], &[], false, "the first deploy"),
        ];
        check_all_rows(rows, |(position, own, known, expected, case)| {
            assert_eq!(
                is_before_newest_epoch(position, &epoch_history(own), &epoch_history(known)),
                expected,
                "{case}"
            );
        });
    }

    #[test]
    fn joiner_below_the_newest_epoch_does_not_lack_commits() {
        use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
        check_all_rows([(WsrepLocalState::Synced, true), (WsrepLocalState::Joining, false)], |(state, expected)| {
            let member = primary_member(0, 49, &[0, 1]).with_wsrep_state(WsrepClusterStatus::Primary, state);
            assert_eq!(lacks_commits_of(&member, &epoch_history(&[(1, 0), (2, 50)])), expected);
        });
    }
}
