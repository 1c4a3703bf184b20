//! May the members restore their saved view together, without any bootstrap?
//!
//! Galera promotes a restored view only when exactly its members are there and all say the same, and
//! waits without a time-out otherwise. So a member starts with its saved view only after it has seen
//! that all members of that view are back and say the same.

use std::fmt;

use galera::gvwstate::SavedView;
use galera::position::{ComparablePositions, Position};

use super::bootstrap::{
    MemberBlocker, extra_commits_at, find_unaccounted_members, find_unresolved_intents, is_in_latest_epoch,
};
use crate::format::format_names;
use crate::maintenance::{ActiveMaintenance, ClusterMaintenance, check_start_allowed};
use crate::types::epoch::{EpochHistory, ExtraCommits, ForkedHistory, merge_epoch_histories};
use crate::types::observation::{Observation, PeerStatus, SupervisorPhase};
use crate::types::position_status::PositionStatus;

/// What becomes of a saved view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PcRecoveryDecision {
    /// All its members are back and agree: start together.
    Ready {
        /// Their names.
        members: Vec<String>,
        /// Whether Galera is given new names for them: nobody who lives, and may be yet to be heard, is in a view with
        /// those.
        use_new_uuids: bool,
    },
    /// Not now.
    Blocked(PcRecoveryBlocked),
    /// There is no saved view here.
    NoSavedView,
}

/// Why a saved view is not restored now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PcRecoveryBlocked {
    /// Only so many of so many members are seen and remember the cluster's past, which is no majority.
    NoMajority(usize, usize),
    /// This member is held, by this one.
    Fenced(String, String),
    /// This member is not seen, and may be alive; why.
    MayBeAlive(String, String),
    /// This member may have begun an incarnation that nobody knows of; why.
    MayHaveBootstrapped(String, MemberBlocker),
    /// The view was made primary by hand, which nobody has recorded.
    UnrecordedManualPromotion,
    /// Of its members only so many are back with it.
    MembersMissing {
        /// How many it has.
        view_size: usize,
        /// How many are back.
        present: usize,
        /// Who is not seen.
        unreachable: Vec<String>,
    },
    /// These claim the same place in it.
    DuplicateGcommUuid(Vec<String>),
    /// This member has another saved view, or a newer one.
    ViewMismatch(String, bool),
    /// The members remember different incarnations.
    ForkedHistory,
    /// A later incarnation is known than the one that this member was last in.
    NewerEpoch(String),
    /// The supervisor of this member does not run.
    NoSupervisor(String),
    /// The `mariadbd` of this member died at each start, so often in a row, and that of another one does not.
    CrashLoop(String, u32),
    /// This member does not start by itself; why.
    InMaintenance(String, ActiveMaintenance),
    /// The position of this member is not known.
    PositionUnknown(String, PositionStatus),
    /// This member is at something else; what.
    NotReady(String, String),
    /// This member lives without quorum, and is behind a member of the view.
    LiveMemberBehind(String),
    /// This member is ahead of all members of the view.
    MemberAhead(String, PositionStatus),
    /// This member had more than any member of the view has.
    MemberWasAhead(String, Position),
    /// Not all members are seen with their data, and no member of the view is known to have applied all that came
    /// before it.
    NotAllReachable,
    /// Its members have different histories.
    StateUuidMismatch,
}

impl fmt::Display for PcRecoveryBlocked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PcRecoveryBlocked::NoMajority(reachable, total) => {
                write!(
                    f,
                    "{reachable} of {total} members are reachable and remember the cluster's past, which is no majority"
                )
            }
            PcRecoveryBlocked::Fenced(name, owner) => write!(f, "{name} is held by {owner}"),
            PcRecoveryBlocked::MayBeAlive(name, reason) => write!(f, "{name} may be alive: {reason}"),
            PcRecoveryBlocked::MayHaveBootstrapped(name, reason) => write!(f, "{name}: {reason}"),
            PcRecoveryBlocked::UnrecordedManualPromotion => {
                f.write_str("the saved view was made primary by hand, and nobody has recorded that")
            }
            PcRecoveryBlocked::MembersMissing { view_size, present, unreachable } => {
                write!(f, "the saved view has {view_size} members, and {present} of them are back with it")?;
                match unreachable.as_slice() {
                    [] => Ok(()),
                    unseen => write!(f, "; not reachable: {}", format_names(unseen)),
                }
            }
            PcRecoveryBlocked::DuplicateGcommUuid(members) => {
                write!(f, "{} claim the same place in the saved view", format_names(members))
            }
            PcRecoveryBlocked::ViewMismatch(name, newer) => {
                let which = if *newer { "a newer" } else { "another" };
                write!(f, "{name} has {which} saved view than this member's")
            }
            PcRecoveryBlocked::ForkedHistory => f.write_str("the members remember different incarnations"),
            PcRecoveryBlocked::NewerEpoch(name) => {
                write!(f, "a later incarnation of the cluster is known than the one that {name} was last in")
            }
            PcRecoveryBlocked::NoSupervisor(name) => write!(f, "galera-start does not run on {name}"),
            PcRecoveryBlocked::CrashLoop(name, times) => {
                write!(f, "mariadbd of {name} died at each of its last {times} starts")
            }
            PcRecoveryBlocked::InMaintenance(name, reason) => {
                write!(f, "{name} does not start automatically: {reason}")
            }
            PcRecoveryBlocked::PositionUnknown(name, position) => write!(f, "the position of {name} is {position}"),
            PcRecoveryBlocked::LiveMemberBehind(name) => {
                write!(f, "{name} lives without quorum, and is behind: Galera would go on from what it has")
            }
            PcRecoveryBlocked::NotReady(name, detail) => write!(f, "{name} is not ready: {detail}"),
            PcRecoveryBlocked::MemberAhead(name, position) => {
                write!(f, "{name} at {position} is ahead of all members of the saved view")
            }
            PcRecoveryBlocked::MemberWasAhead(name, position) => {
                write!(f, "{name} had {position}, and no member of the saved view has that much")
            }
            PcRecoveryBlocked::NotAllReachable => f.write_str(
                "not all members are reachable with their data, and no member of the saved view is known to have \
                 applied all that came before it",
            ),
            PcRecoveryBlocked::StateUuidMismatch => {
                f.write_str("the members of the saved view have different histories")
            }
        }
    }
}

/// Decides for the member `own`, given what it sees of the others.
pub fn check_pc_recovery(own: &Observation, others: &[PeerStatus]) -> PcRecoveryDecision {
    let Some(view) = own.disk.saved_view.content() else {
        return PcRecoveryDecision::NoSavedView;
    };
    let observations: Vec<&Observation> = others.iter().filter_map(PeerStatus::observation).chain([own]).collect();
    let saved = |o: &&Observation| o.disk.saved_view.content().cloned();

    // A view of a minority may have been left behind by a bootstrap that was forced where nobody of us looks. A member
    // that remembers nothing would not know of that one.
    let expected = others.len() + 1;
    let with_epochs = observations.iter().filter(|o| o.member_state.has_reliable_epoch_history()).count();
    if 2 * with_epochs <= expected {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::NoMajority(with_epochs, expected));
    }
    // An order that holds members may be about to begin from one of them: a member that was left out of it for missing,
    // and comes back at this moment, must not go on by itself beside.
    if let Some((name, fence)) =
        observations.iter().find_map(|o| Some((&o.member.name, o.supervisor.status()?.fence.as_ref()?)))
    {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::Fenced(name.clone(), fence.owner.clone()));
    }
    if let Some((name, reason)) = others.iter().find_map(|v| Some((&v.member.name, v.sign_of_life()?))) {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::MayBeAlive(name.clone(), reason));
    }
    if let Some((name, reason)) = find_unresolved_intents(&observations).pop() {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::MayHaveBootstrapped(name, reason));
    }
    if own.member_state.stems_from_unrecorded_bootstrap(view) {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::UnrecordedManualPromotion);
    }
    let mut view_members = Vec::new();
    for uuid in &view.members {
        let owners: Vec<&&Observation> =
            observations.iter().filter(|o| saved(o).is_some_and(|v| v.my_uuid.is_same_member(*uuid))).collect();
        match owners.as_slice() {
            [member] => view_members.push(**member),
            [] => return PcRecoveryDecision::Blocked(missing_members_blocker(view, &observations, others)),
            _ => {
                let names = owners.iter().map(|o| o.member.name.clone());
                return PcRecoveryDecision::Blocked(PcRecoveryBlocked::DuplicateGcommUuid(names.collect()));
            }
        }
    }
    if let Some((name, other_view)) = view_members.iter().find_map(|o| {
        let other_view = saved(o).filter(|v| !v.is_same_view(view))?;
        Some((&o.member.name, other_view))
    }) {
        // Numbers of one group only grow; whether it is one group, the numbers alone do not tell.
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::ViewMismatch(name.clone(), other_view.seq > view.seq));
    }
    // A view from before a bootstrap that its members did not take part in must not become primary again.
    let epochs = match merge_epoch_histories(observations.iter().map(|o| &o.member_state.epoch_history)) {
        Ok(epochs) => epochs,
        Err(ForkedHistory) => return PcRecoveryDecision::Blocked(PcRecoveryBlocked::ForkedHistory),
    };
    if let Some(behind) = view_members.iter().find(|o| !is_in_latest_epoch(o, &epochs)) {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::NewerEpoch(behind.member.name.clone()));
    }
    let maintenance = ClusterMaintenance::from_observations(observations.iter().copied());
    if let Some(reason) = view_members.iter().find_map(|o| member_blocker(o, &maintenance)) {
        return PcRecoveryDecision::Blocked(reason);
    }
    // Where all of them do, nothing is better than to try it again.
    let crashing = view_members.iter().find(|o| o.process.is_none() && o.crashes.is_crash_loop());
    if let Some(member) = crashing.filter(|_| view_members.iter().any(|o| !o.crashes.is_crash_loop())) {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::CrashLoop(
            member.member.name.clone(),
            member.crashes.consecutive,
        ));
    }
    let members: Vec<(&str, &str)> =
        others.iter().map(|v| (&*v.member.name, &*v.member.id)).chain([(&*own.member.name, &*own.member.id)]).collect();
    let vanished = find_unaccounted_members(&observations, &members);
    if let Some(reason) = newer_data_blocker(&view_members, view, &observations, expected, &vanished, &epochs) {
        return PcRecoveryDecision::Blocked(reason);
    }
    if let Some(behind) = find_live_member_behind(&view_members, &observations) {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::LiveMemberBehind(behind.member.name.clone()));
    }
    let positions = view_members.iter().filter_map(|o| Some((o.member.name.clone(), o.position_status.position()?)));
    if ComparablePositions::try_from_entries(positions).is_err() {
        return PcRecoveryDecision::Blocked(PcRecoveryBlocked::StateUuidMismatch);
    }
    // A member may live that is heard only later. Under the old names Galera lets it in, and goes on from what that one
    // has. Galera also takes the word of an arbitrator for where the group stood. So they get new names. They keep the
    // old ones where one is seen that lives and is not behind. It is in the group under its old name, and Galera
    // believes whoever has the newest view (seen with four, of which one had been cut off).
    let arbitrators = observations.iter().any(|o| !o.arbitrators.is_empty());
    let others_may_come = view_members.len() < expected || !vanished.is_empty() || arbitrators;
    PcRecoveryDecision::Ready {
        members: view_members.iter().map(|o| o.member.name.clone()).collect(),
        use_new_uuids: others_may_come && !observations.iter().any(|o| o.is_server_live()),
    }
}

/// Why the member `own`, which waits in Galera for the members of its saved view, waits in vain: Galera itself would
/// wait for ever.
pub fn pc_recovery_abort_reason(own: &Observation, others: &[PeerStatus]) -> Option<PcRecoveryBlocked> {
    let view = own.disk.saved_view.content()?;
    let observations = || others.iter().filter_map(PeerStatus::observation);
    // Whoever gives a saved view up sets it aside, and still knows that it was in it.
    let abandoned_view = |o: &Observation| {
        let was_in_view =
            o.member_state.last_primary_view.as_ref().is_some_and(|last| view.contains_member(last.my_uuid));
        was_in_view && o.disk.saved_view.content().is_none() && o.process.is_none()
    };
    // Where its SQL is slow to answer, it is not known how far it is by now.
    let reports_wsrep = |name: &str| observations().any(|o| o.member.name == name && o.wsrep.is_some());
    match check_pc_recovery(own, others) {
        PcRecoveryDecision::Blocked(PcRecoveryBlocked::LiveMemberBehind(name)) if reports_wsrep(&name) => {
            Some(PcRecoveryBlocked::LiveMemberBehind(name))
        }
        PcRecoveryDecision::Blocked(reason @ PcRecoveryBlocked::MembersMissing { .. })
            if observations().any(abandoned_view) =>
        {
            Some(reason)
        }
        PcRecoveryDecision::Blocked(reason @ PcRecoveryBlocked::CrashLoop(..)) => Some(reason),
        _ => None,
    }
}

/// The members of these that can restore a saved view together, if any can.
pub fn pc_recovery_members(peers: &[PeerStatus]) -> Option<Vec<String>> {
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let with_view = peers.iter().filter_map(PeerStatus::observation).filter(|o| o.disk.saved_view.content().is_some());
    with_view.into_iter().find_map(|own| {
        let others: Vec<PeerStatus> = peers.iter().filter(|v| v.member.name != own.member.name).cloned().collect();
        match (member_blocker(own, &maintenance), check_pc_recovery(own, &others)) {
            (None, PcRecoveryDecision::Ready { members, .. }) => Some(members),
            _ => None,
        }
    })
}

/// Why a member of the view cannot take part in a restore now.
fn member_blocker(view_member: &Observation, maintenance: &ClusterMaintenance) -> Option<PcRecoveryBlocked> {
    let name = || view_member.member.name.clone();
    let Some(supervisor) = view_member.supervisor.status() else {
        return Some(PcRecoveryBlocked::NoSupervisor(name()));
    };
    if view_member.process.is_none()
        && let Err(reason) = check_start_allowed(view_member, maintenance)
    {
        return Some(PcRecoveryBlocked::InMaintenance(name(), reason));
    }
    if !matches!(view_member.position_status, PositionStatus::Known { .. }) {
        return Some(PcRecoveryBlocked::PositionUnknown(name(), view_member.position_status.clone()));
    }
    match supervisor.phase {
        SupervisorPhase::Waiting | SupervisorPhase::Starting | SupervisorPhase::Serving => None,
        SupervisorPhase::Preparing
        | SupervisorPhase::RecoveringPosition
        | SupervisorPhase::Fenced
        | SupervisorPhase::Stopping => Some(PcRecoveryBlocked::NotReady(name(), supervisor.detail.clone())),
    }
}

/// One that lives, and was primary before: Galera lets it in with those that restore their view, and goes on from what
/// *it* has ("re-merge"). Whoever has more aborts then ("Reversing history"), and what was acknowledged there is lost
/// to the cluster.
fn find_live_member_behind<'a>(
    view_members: &[&Observation],
    observations: &[&'a Observation],
) -> Option<&'a Observation> {
    let highest = view_members.iter().filter_map(|o| o.position_status.position()).map(|p| p.seqno()).max();
    observations
        .iter()
        .find(|o| o.is_server_live() && o.position_status.position().map(|p| p.seqno()) < highest)
        .copied()
}

/// Whoever was not in the view may have more than all its members: Galera would not ask.
fn newer_data_blocker(
    view_members: &[&Observation],
    view: &SavedView,
    observations: &[&Observation],
    expected: usize,
    vanished: &[(String, MemberBlocker)],
    epochs: &EpochHistory,
) -> Option<PcRecoveryBlocked> {
    let positions = || view_members.iter().filter_map(|o| o.position_status.position());
    let highest = positions().max_by_key(|p| p.seqno())?;
    // Not those that went on separately from an earlier incarnation: a person left them out, or they were refused, and
    // keep what they have. Of a beginning that nobody chose over them, they are ahead.
    let is_excluded = |o: &Observation| {
        let newer_epochs = epochs.epochs().iter().rev().take_while(|i| Some(i.id) != o.member_state.own_epoch_id);
        o.member_state.diverged || newer_epochs.into_iter().any(|i| i.excludes(&o.member.name))
    };
    let counts_as_ahead = |o: &&&Observation, position: Position| {
        extra_commits_at(o, position, epochs) == ExtraCommits::None || !is_excluded(o)
    };
    let ahead = observations.iter().find(|o| {
        let position = o.position_status.upper_bound().filter(|position| position.state_uuid() == highest.state_uuid());
        position.is_some_and(|position| position.seqno() > highest.seqno() && counts_as_ahead(o, position))
    });
    if let Some(ahead) = ahead {
        return Some(PcRecoveryBlocked::MemberAhead(ahead.member.name.clone(), ahead.position_status.clone()));
    }
    let was_ahead = observations.iter().find_map(|o| {
        let previous = o.member_state.known_position_ahead_of(highest)?;
        counts_as_ahead(&o, previous).then(|| PcRecoveryBlocked::MemberWasAhead(o.member.name.clone(), previous))
    });
    if was_ahead.is_some() {
        return was_ahead;
    }
    // Known is where it stands, or that nothing is left of what it had.
    let known_count = observations
        .iter()
        .filter(|o| o.position_status.upper_bound().is_some() || o.position_status.is_partial_sst())
        .count();
    let all_known =
        (known_count == expected && vanished.is_empty()) || view_members.iter().any(|o| o.is_caught_up_with(view));
    (!all_known).then_some(PcRecoveryBlocked::NotAllReachable)
}

fn missing_members_blocker(
    view: &SavedView,
    observations: &[&Observation],
    others: &[PeerStatus],
) -> PcRecoveryBlocked {
    let present = observations
        .iter()
        .filter(|o| o.disk.saved_view.content().is_some_and(|v| view.contains_member(v.my_uuid)))
        .count();
    let unreachable = others.iter().filter(|v| v.observation().is_none()).map(|v| v.member.name.clone()).collect();
    PcRecoveryBlocked::MembersMissing { view_size: view.members.len(), present, unreachable }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

    use super::*;
    use crate::fixtures::*;
    use crate::types::arbitrator::ArbitratorPoll;
    use crate::types::datadir::FileState;
    use crate::types::position_status::UnknownPositionReason;

    fn label(decision: PcRecoveryDecision) -> String {
        match decision {
            PcRecoveryDecision::Ready { members, use_new_uuids } => {
                members.join("+") + if use_new_uuids { " renamed" } else { " by name" }
            }
            PcRecoveryDecision::Blocked(reason) => reason.to_string(),
            PcRecoveryDecision::NoSavedView => "no view".into(),
        }
    }

    // Covers: K1, K12, K17
    #[test]
    fn pc_recovery_requires_all_view_members_and_no_newer_data() {
        let all = |n| down_member(n, 9).with_saved_view(saved_view(n, 6, &[0, 1, 2]));
        let pair = |n| down_member(n, 9).with_saved_view(saved_view(n, 7, &[0, 1]));
        let later = || state_with_epochs(&[(1, 0), (2, 5)]);
        let forced = || {
            let mut member_state = later();
            let mut all = member_state.epoch_history.epochs().to_vec();
            all.iter_mut()
                .skip(1)
                .for_each(|i| i.excluded = vec!["mysql/2: its last 5 transactions".to_owned().into()]);
            member_state.epoch_history =
                all.into_iter().fold(EpochHistory::default(), |epochs, i| epochs.with_epoch(i));
            member_state
        };
        let without_quorum = |at| {
            primary_member(2, at, &[2])
                .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)
                .with_saved_view(saved_view(2, 6, &[0, 1, 2]))
        };
        let arbitrator = || ArbitratorPoll { name: "arbitrator/0".into(), status: None, unreachable_reason: None };
        let inconsistent = || {
            primary_member(2, 8, &[2]).with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent)
        };
        let diverged = || down_member(2, 10).with_member_state(state_with_epochs(&[(1, 0)]));
        let crashing = |o: Observation| o.with(|o| o.crashes.consecutive = 3);
        let rows = [
            (
                all(0),
                vec![reachable(all(1)), reachable(all(2))],
                "mysql/0+mysql/1+mysql/2 by name",
                "all are back and agree",
            ),
            (
                all(0),
                vec![reachable(all(1).with(|o| o.arbitrators.push(arbitrator()))), reachable(all(2))],
                "mysql/0+mysql/1+mysql/2 renamed",
                "an arbitrator may have been cut off, and come back",
            ),
            (
                all(0),
                vec![reachable(running(1, 9).with_saved_view(saved_view(1, 6, &[0, 1, 2]))), reachable(all(2))],
                "mysql/0+mysql/1+mysql/2",
                "one was quicker",
            ),
            (
                pair(0),
                vec![reachable(pair(1)), reachable(all(2))],
                "mysql/0+mysql/1 renamed",
                "seed 000: the two of the newest view",
            ),
            (
                pair(0),
                vec![reachable(pair(1)), reachable(without_quorum(8))],
                "mysql/2 lives without quorum, and is behind",
                "T2: Galera would go on from what the third has",
            ),
            (
                pair(0),
                vec![reachable(pair(1)), reachable(without_quorum(9))],
                "mysql/0+mysql/1 by name",
                "it has the same",
            ),
            (
                pair(0),
                vec![reachable(pair(1).caught_up_with_view()), reachable(inconsistent())],
                "mysql/0+mysql/1",
                "whoever was voted out is in no group",
            ),
            (
                pair(0),
                vec![reachable(pair(1).caught_up_with_view()), unreachable_peer(2)],
                "mysql/0+mysql/1 renamed",
                "whoever was not in the view is not needed, and may be heard late",
            ),
            (
                pair(0),
                vec![reachable(pair(1)), unreachable_peer(2)],
                "not all members are reachable with",
                "the third may have committed what they had only in memory when all lost power",
            ),
            (
                pair(0),
                vec![reachable(pair(1).caught_up_with_view()), reachable(down_member(2, 10))],
                "mysql/2 at",
                "the third has committed more than they wrote down",
            ),
            (
                pair(0).with_member_state(later()),
                vec![
                    reachable(pair(1).with_member_state(later()).caught_up_with_view()),
                    reachable(diverged().with(|o| o.member_state.diverged = true)),
                ],
                "mysql/0+mysql/1",
                "what went on separately, and is refused, counts for nothing",
            ),
            (
                pair(0).with_member_state(forced()),
                vec![reachable(pair(1).with_member_state(forced()).caught_up_with_view()), reachable(diverged())],
                "mysql/0+mysql/1",
                "a person left the third out",
            ),
            (
                pair(0).with_member_state(later()),
                vec![reachable(pair(1).with_member_state(later()).caught_up_with_view()), reachable(diverged())],
                "mysql/2 at",
                "nobody chose that beginning over what the third has",
            ),
            (
                all(2),
                vec![reachable(pair(0)), reachable(pair(1))],
                "mysql/0 has a newer saved view",
                "seed 000: the stale one",
            ),
            (
                all(0),
                vec![reachable(all(1)), unreachable_peer(2)],
                "not reachable: mysql/2",
                "one of the view is missing",
            ),
            (
                all(0),
                vec![reachable(all(1)), reachable(down_member(2, 9))],
                "2 of them are back",
                "one has lost its view",
            ),
            (
                all(0).caught_up_with_view(),
                vec![reachable(all(1)), reachable(without_quorum(9))],
                "mysql/0+mysql/1+mysql/2 by name",
                "the third has lived on, and nobody else is there",
            ),
            (
                all(0).caught_up_with_view(),
                vec![reachable(all(1)), reachable(without_quorum(9)), unreachable_peer(3)],
                "mysql/0+mysql/1+mysql/2 by name",
                "the fourth was cut off before, and Galera believes the third",
            ),
            (
                all(0),
                vec![
                    reachable(all(1)),
                    reachable(all(2).caught_up_with_view()),
                    unreachable_peer(3),
                    unreachable_peer(4),
                ],
                "mysql/0+mysql/1+mysql/2",
                "three of five are a majority",
            ),
            (
                pair(0),
                vec![reachable(pair(1).caught_up_with_view()), unreachable_peer(2), unreachable_peer(3)],
                "2 of 4 members are reachable",
                "half of them are none",
            ),
            (all(0), vec![reachable(all(1).fenced()), reachable(all(2))], "mysql/1 is held", "one is held"),
            (
                all(0),
                vec![reachable(crashing(all(1))), reachable(all(2))],
                "mysql/1 died at each",
                "the others would wait for it",
            ),
            (
                crashing(all(0)),
                vec![reachable(crashing(all(1))), reachable(crashing(all(2)))],
                "mysql/0+mysql/1+mysql/2",
                "nobody is better off",
            ),
            (
                all(0),
                vec![reachable(all(1).with_unknown_position(UnknownPositionReason::NoPosition)), reachable(all(2))],
                "the position of mysql/1",
                "a crash in a DDL: nil history",
            ),
            (
                all(0),
                vec![reachable(all(1).with_state_uuid(5)), reachable(all(2))],
                "different histories",
                "another history",
            ),
            (
                all(0).with_saved_view(FileState::Corrupt("empty".into())),
                vec![reachable(all(1)), reachable(all(2))],
                "no view",
                "an empty file is no view",
            ),
            (
                down_member(0, 9).with_saved_view(saved_view(0, 4, &[0, 1])),
                vec![
                    reachable(down_member(1, 9).with_saved_view(saved_view(1, 4, &[0, 1]))),
                    reachable(down_member(2, 9).with_member_state(later())),
                ],
                "a later incarnation",
                "somebody was bootstrapped without them meanwhile",
            ),
            (
                down_member(0, 9).with_saved_view(saved_view(0, 4, &[0, 1])),
                vec![
                    reachable(down_member(1, 9).with_saved_view(saved_view(1, 4, &[0, 1]))),
                    reachable(down_member(2, 9).with_saved_view(saved_view(2, 9, &[0, 1, 2]))),
                ],
                "mysql/0+mysql/1",
                "a higher number of a group before this one",
            ),
            (
                down_member(0, 9).with_saved_view(saved_view(0, 8, &[0])),
                vec![unreachable_peer(1), unreachable_peer(2)],
                "no majority",
                "alone, and nobody is seen",
            ),
        ];
        check_all_rows(rows, |(own, others, expected, case)| {
            let actual = label(check_pc_recovery(&own, &others));
            assert!(actual.contains(expected), "{case}: {actual}");
        });
    }

    // Covers: T2
    #[test]
    fn pc_recovery_is_aborted_when_it_cannot_complete() {
        let pair = |n| running(n, 9).with_saved_view(saved_view(n, 7, &[0, 1]));
        let live_member = |at| {
            primary_member(2, at, &[2])
                .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized)
                .with_saved_view(saved_view(2, 6, &[0, 1, 2]))
        };
        let with_new_uuids = |n| {
            running(n, 9).with(|o| {
                o.disk.saved_view = FileState::Present(
                    saved_view(n, 7, &[0, 1]).content().map(SavedView::with_new_member_uuids).unwrap(),
                );
            })
        };
        let abandoned_view = || {
            reachable(
                down_member(1, 9)
                    .with(|o| o.member_state.last_primary_view = saved_view(1, 7, &[0, 1]).content().cloned()),
            )
        };
        let rows = [
            (vec![reachable(pair(1)), unreachable_peer(2)], false, "the other one waits, too"),
            (
                vec![
                    reachable(down_member(1, 9).with_saved_view(saved_view(1, 7, &[0, 1]))),
                    reachable(down_member(2, 8)),
                ],
                false,
                "it is about to start",
            ),
            (
                vec![
                    reachable(
                        down_member(1, 9)
                            .with_saved_view(saved_view(1, 7, &[0, 1]))
                            .with(|o| o.crashes.consecutive = 3),
                    ),
                    reachable(down_member(2, 8)),
                ],
                true,
                "it dies at each start",
            ),
            (vec![reachable(pair(1)), reachable(live_member(8))], true, "one lives that is behind"),
            (
                vec![reachable(pair(1)), reachable(live_member(8).with(|o| o.wsrep = None))],
                false,
                "its SQL is slow, and it is not known how far it is",
            ),
            (vec![abandoned_view(), reachable(live_member(8))], true, "the other one has given it up for that"),
            (vec![abandoned_view(), unreachable_peer(2)], true, "whoever is not in the view may be anywhere"),
            (
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 8))],
                false,
                "it may have been in another view",
            ),
            (vec![reachable(running(1, 9)), reachable(live_member(9))], false, "Galera writes the file anew"),
            (
                vec![reachable(with_new_uuids(1)), reachable(live_member(9))],
                false,
                "it was quicker, and is in the new view",
            ),
            (vec![unreachable_peer(1), reachable(down_member(2, 8))], false, "nobody knows what the other one does"),
        ];
        check_all_rows(rows, |(others, expected, case)| {
            let actual = pc_recovery_abort_reason(&pair(0), &others);
            assert_eq!(actual.is_some(), expected, "{case}: {actual:?}");
        });
    }

    #[test]
    fn other_view_is_newer_only_with_higher_sequence_number() {
        check_all_rows([(6, false), (7, false), (8, true)], |(seq, newer)| {
            let others =
                [reachable(down_member(1, 9).with_saved_view(saved_view(1, seq, &[1, 2]))), unreachable_peer(2)];
            let actual = check_pc_recovery(&down_member(0, 9).with_saved_view(saved_view(0, 7, &[0, 1])), &others);
            assert_eq!(
                actual,
                PcRecoveryDecision::Blocked(PcRecoveryBlocked::ViewMismatch("mysql/1".into(), newer)),
                "{seq}"
            );
        });
    }
}
