//! Model of the removal of stalled members, in which two members can stall and recover at any step of each other's
//! polls.
//!
//! It shows that a removal never costs quorum. The main model and the writer's can therefore treat it as a partition.

use protocol::fixtures::{primary_member, reachable};
use protocol::rules::stall::{StalledMember, check_removal};
use protocol::types::stall::{StallCause, WriteStall};
use stateright::{Checker, Model, Property};

/// A set of members, one bit each.
type MemberSet = u8;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct StallState {
    view: MemberSet,
    stalled: MemberSet,
    isolated: MemberSet,
    /// For each member that can stall, the answers to its current poll: the peer's view, and whether it is stalled.
    answers: [Vec<(MemberSet, bool)>; 2],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StallStep {
    Stall(usize),
    PollNextPeer(usize),
    Decide(usize),
    Recover(usize),
    InstallView,
}

struct StallModel {
    size: usize,
    /// Whether a member publishes its stall before it leaves. A test turns this off to verify that the checker finds
    /// the violation.
    publishes_first: bool,
}

impl StallModel {
    fn everyone(&self) -> MemberSet {
        (1 << self.size) - 1
    }

    fn members_of(&self, set: MemberSet) -> Vec<u32> {
        (0..self.size as u32).filter(|index| set & 1 << index != 0).collect()
    }

    fn may_leave(&self, state: &StallState, member: usize) -> bool {
        let stall = WriteStall { cause: StallCause::GlobalReadLock, ..WriteStall::default() };
        let answers = self.members_of(!(1 << member)).into_iter().zip(&state.answers[member]);
        let in_view = answers.filter(|(peer, (view, _))| view & 1 << peer != 0);
        let others = in_view.map(|(peer, (view, is_stalled))| {
            reachable(
                primary_member(peer, 9, &self.members_of(*view))
                    .with(|o| o.write_stall = is_stalled.then(|| stall.clone())),
            )
        });
        let own = StalledMember { name: "", stall: &stall, wsrep: None, is_writer: true, in_maintenance: false };
        check_removal(&own, &others.collect::<Vec<_>>()).is_ok()
    }
}

impl Model for StallModel {
    type State = StallState;
    type Action = StallStep;

    fn init_states(&self) -> Vec<StallState> {
        vec![StallState { view: self.everyone(), ..StallState::default() }]
    }

    fn actions(&self, state: &StallState, steps: &mut Vec<StallStep>) {
        steps.push(StallStep::InstallView);
        for member in 0..state.answers.len() {
            steps.push(StallStep::Recover(member));
            if state.view & !state.isolated & 1 << member != 0 {
                steps.push(match state.answers[member].len() + 1 {
                    _ if state.stalled & 1 << member == 0 => StallStep::Stall(member),
                    polled if polled < self.size => StallStep::PollNextPeer(member),
                    _ => StallStep::Decide(member),
                });
            }
        }
    }

    fn next_state(&self, state: &StallState, step: StallStep) -> Option<StallState> {
        let mut next = state.clone();
        match step {
            StallStep::Stall(member) => next.stalled |= 1 << member,
            StallStep::PollNextPeer(member) => {
                let peer = self.members_of(!(1 << member))[state.answers[member].len()];
                let published = if self.publishes_first { state.stalled } else { state.isolated };
                next.answers[member].push((state.view, published & 1 << peer != 0));
            }
            StallStep::Decide(member) => {
                next.isolated |= u8::from(self.may_leave(state, member)) << member;
                next.answers[member].clear();
            }
            StallStep::Recover(member) => {
                (next.stalled, next.isolated) = (state.stalled & !(1 << member), state.isolated & !(1 << member));
                next.answers[member].clear();
            }
            StallStep::InstallView => next.view = self.everyone() & !state.isolated,
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("quorum", |_, s: &StallState| {
                2 * (s.view & !s.isolated).count_ones() > s.view.count_ones()
            }),
            Property::always("one at a time", |_, s: &StallState| (s.view & s.isolated).count_ones() <= 1),
            Property::sometimes("removal", |model: &Self, s: &StallState| s.isolated != 0 || model.size < 3),
        ]
    }
}

#[test]
fn removal_never_costs_quorum() {
    for size in 2..=5 {
        StallModel { size, publishes_first: true }.checker().spawn_bfs().join().assert_properties();
    }
}

#[test]
fn unpublished_stalls_would_cost_quorum() {
    assert!(StallModel { size: 3, publishes_first: false }.checker().spawn_bfs().join().discovery("quorum").is_some());
}
