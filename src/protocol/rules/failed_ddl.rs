//! Lets a cluster continue after one failed DDL statement has made every member inconsistent.
//!
//! Each member votes on a statement that has failed, and Galera removes a member whose vote a network fault interrupts.
//! If that happened to all of them over the same statement, no member has continued with another result. Their data then
//! differs only as after a crash: the writer has also committed the transactions that had queued behind the statement.
//! The recovered positions are therefore as good as known ones, and the highest wins.
//!
//! A member that has voted before the fault is not removed: it waits for the other votes, even during a shutdown. Once
//! a peer has left, the supervisor kills it. Its statement was never acknowledged, so it counts as failed there too.
//!
//! The bootstrap clears the chosen member's record of the statement. The new epoch keeps its seqno instead, so that the
//! others can still join by IST.

use galera::position::Position;

use super::primary_component::PrimaryComponent;
use crate::state::{MemberState, StateIntegrity};
use crate::types::epoch::EpochHistory;
use crate::types::observation::{Observation, PeerStatus};
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// Returns the seqno of the DDL statement over which Galera removed a stopped member, and the member's position. Returns
/// `None` if there is any other doubt about its data.
pub fn position_after_failed_ddl(status: &PositionStatus, state: &MemberState) -> Option<(u64, Position)> {
    let PositionStatus::Unknown { reason: UnknownPositionReason::Inconsistent, upper_bound, .. } = status else {
        return None;
    };
    let (ddl, position) = state.data.failed_ddl().zip(*upper_bound)?;
    let is_data_complete = state.join.pending.is_none() && state.data.unsynced_sst.is_none();
    let is_epoch_known = state.integrity == StateIntegrity::Intact && state.origin.unrecorded_bootstrap_view.is_none();
    // From an earlier position, an IST would run the statement again.
    let is_exact = is_data_complete && is_epoch_known && position.seqno() >= ddl.seqno;
    is_exact.then_some((ddl.seqno, position))
}

/// Returns the seqno of the statement over which all of `members` were removed, if each has an exact position. `members`
/// must include every member that has data.
pub fn find_ddl_that_failed_everywhere(members: &[&Observation]) -> Option<u64> {
    let failure_of = |member: &&Observation| {
        let (seqno, position) = position_after_failed_ddl(&member.position_status, &member.member_state)?;
        // The position of a server that still runs is not final.
        member.process.is_none().then_some((position.state_uuid(), member.member_state.data.epoch_id, seqno))
    };
    let first @ (_, _, seqno) = failure_of(members.first()?)?;
    members.iter().all(|member| failure_of(member) == Some(first)).then_some(seqno)
}

/// A vote that a server without quorum may wait for forever. That server has no final position until it stops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbandonedVote {
    /// A member that Galera has removed as inconsistent.
    pub peer: String,
    /// Seqno of the server's unfinished write set, if that is a DDL statement which has failed on a peer.
    pub failed_ddl_seqno: Option<u64>,
}

/// Returns the vote that may keep the running server of `own` from applying its loss of quorum.
///
/// Returns `None` while a peer is unreachable: no bootstrap could follow, and that peer may still restore quorum.
pub fn find_abandoned_vote(own: &Observation, others: &[PeerStatus]) -> Option<AbandonedVote> {
    let wsrep = own.wsrep.as_ref().filter(|wsrep| wsrep.is_behind_loss_of_quorum())?;
    let seqno = wsrep.position()?.seqno().checked_add(1)?;
    let mut removed: Vec<&Observation> = others.iter().map(PeerStatus::observation).collect::<Option<_>>()?;
    removed.retain(|peer| {
        peer.member_state.data.is_inconsistent() && peer.member_state.data.epoch_id == own.member_state.data.epoch_id
    });
    let has_failed = |peer: &&Observation| peer.member_state.data.failed_ddl().is_some_and(|ddl| ddl.seqno == seqno);
    let failed_ddl_seqno = removed.iter().any(has_failed).then_some(seqno);
    Some(AbandonedVote { peer: removed.first()?.member.name.clone(), failed_ddl_seqno })
}

/// Returns whether `primary` has finished the write set on which the running server of `own` may be voting, and that
/// server can never learn the result. Until then, the vote may still be [abandoned](find_abandoned_vote).
pub fn has_missed_vote_result(own: &Observation, primary: &PrimaryComponent) -> bool {
    let wsrep = own.wsrep.as_ref().filter(|wsrep| wsrep.is_behind_closed_group());
    wsrep.and_then(|wsrep| wsrep.last_committed).is_some_and(|seqno| seqno < primary.max_seqno)
}

/// Returns the position of a member that was removed over a statement, if the next epoch in `cluster` records that the
/// statement failed everywhere.
pub fn position_if_ddl_failed_everywhere(
    status: &PositionStatus,
    state: &MemberState,
    cluster: &EpochHistory,
) -> Option<Position> {
    let (seqno, position) = position_after_failed_ddl(status, state)?;
    let next_epoch = cluster.epochs().iter().skip_while(|epoch| Some(epoch.id) != state.data.epoch_id).nth(1)?;
    (next_epoch.failed_ddl_seqno == Some(seqno)).then_some(position)
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::uuid::Uuid;

    use super::*;
    use crate::fixtures::*;
    use crate::state::{Inconsistency, UnsyncedSst};
    use crate::types::epoch::Epoch;

    #[test]
    fn statement_must_have_removed_every_member_at_an_exact_position() {
        let changed = |change: fn(&mut Observation)| removed_over_ddl(2, 40, 40).with(change);
        let rows = [
            (removed_over_ddl(2, 40, 46), true, "the writer is ahead"),
            (removed_over_ddl(2, 41, 46), false, "another statement"),
            (removed_over_ddl(2, 40, 39), false, "the disk has lost the statement's seqno"),
            (down_member(2, 46), false, "it was not removed"),
            (changed(|o| o.member_state.data.inconsistency = Some(Inconsistency::Other)), false, "a vote on rows"),
            (changed(|o| o.member_state.data.epoch_id = None), false, "another epoch"),
            (changed(|o| o.process = primary_of_three(2).process), false, "its server still runs"),
            (changed(|o| o.member_state.data.unsynced_sst = Some(UnsyncedSst::PossiblyTorn)), false, "torn files"),
            (
                changed(|o| o.member_state.record_join_start(None, &EpochHistory::default(), None, None)),
                false,
                "a joiner",
            ),
            (
                changed(|o| {
                    o.member_state.origin.unrecorded_bootstrap_view =
                        saved_view(2, 1, &[2]).content().map(|view| view.id())
                }),
                false,
                "a manual bootstrap",
            ),
            (
                changed(|o| {
                    let other = Position::new(Uuid::from_u128(7), 40);
                    o.position_status = o.position_status.clone().with_upper_bound(other);
                }),
                false,
                "another state UUID",
            ),
        ];
        check_all_rows(rows, |(third, is_found, case)| {
            let members = [&removed_over_ddl(0, 40, 40), &removed_over_ddl(1, 40, 40), &third];
            assert_eq!(find_ddl_that_failed_everywhere(&members), is_found.then_some(40), "{case}");
        });
    }

    #[test]
    fn only_the_next_epoch_vouches_for_a_position() {
        let member = removed_over_ddl(1, 40, 40);
        let rows: [(&[_], _); 5] = [
            (&[Some(40)], true),
            (&[Some(40), None], true),
            (&[], false),
            (&[Some(41)], false),
            (&[None, Some(40)], false),
        ];
        check_all_rows(rows, |(later_epochs, is_exact)| {
            let mut cluster = member.member_state.epoch_history.clone();
            for (id, failed_ddl_seqno) in (100..).zip(later_epochs.iter().copied()) {
                let next = cluster.next_epoch(Uuid::from_u128(id), STATE_UUID, 46, "mysql/0");
                cluster = cluster.with_epoch(Epoch { failed_ddl_seqno, ..next });
            }
            let position = position_if_ddl_failed_everywhere(&member.position_status, &member.member_state, &cluster);
            assert_eq!(position, is_exact.then(|| position_at(40)), "{later_epochs:?}");
        });
    }

    #[test]
    fn vote_is_abandoned_by_a_peer_that_was_removed_in_the_same_epoch() {
        let own = non_primary_member(0, 9, 1).with_wsrep(|w| (w.ready, w.local_index) = (true, Some(0)));
        let vote = |failed_ddl_seqno| Some(AbandonedVote { peer: "mysql/1".into(), failed_ddl_seqno });
        let rows = [
            (removed_over_ddl(1, 10, 12), vote(Some(10)), "over this member's next write set"),
            (removed_over_ddl(1, 11, 12), vote(None), "over another statement"),
            (removed_over_ddl(1, 10, 12).with(|o| o.member_state.data.epoch_id = None), None, "in another epoch"),
            (down_member(1, 9), None, "the peer has only stopped"),
        ];
        check_all_rows(rows, |(peer, expected, case)| {
            assert_eq!(find_abandoned_vote(&own, &[reachable(peer)]), expected, "{case}");
        });
    }
}
