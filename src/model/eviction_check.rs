//! Model of the eviction of crashed servers, with every message delayed or lost, and with any crashes and partitions.
//!
//! It shows that an eviction only ever installs a view that has quorum. The main model can therefore treat a crash that
//! is followed by an eviction as an instantly detected crash.

use protocol::fixtures::view_membership;
use protocol::rules::eviction::{ViewMembership, check_eviction};
use stateright::{Checker, Model, Property};

/// A set of members of the initial view, one bit each.
type MemberSet = u8;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct EvictionState {
    crashed: MemberSet,
    /// For each crashed member, the peers that have answered its supervisor.
    answers: [MemberSet; 5],
    /// The evicted members. The set never shrinks, as if every agent had died before it cleared its list.
    evicted: MemberSet,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EvictionStep {
    Crash(u32),
    Answer { to: u32, from: u32 },
    Evict(u32),
}

struct EvictionModel {
    size: u32,
    /// Whether a supervisor waits for its peers' answers before an eviction. A test turns this off to verify that the
    /// checker finds the violation.
    uses_rule: bool,
}

impl EvictionModel {
    fn members_of(&self, set: MemberSet) -> impl Iterator<Item = u32> {
        (0..self.size).filter(move |index| set & 1 << index != 0)
    }

    /// Returns the view that member `index` reports. It is the most misleading answer: that of a member which has
    /// noticed no crash, partition or eviction yet.
    fn status(&self, index: u32) -> ViewMembership {
        view_membership(index, 1, &(0..self.size).collect::<Vec<_>>())
    }

    fn may_evict(&self, state: &EvictionState, index: u32) -> bool {
        let answers: Vec<_> = self.members_of(state.answers[index as usize]).map(|peer| self.status(peer)).collect();
        !self.uses_rule || check_eviction(&self.status(index).view, false, &answers).is_ok()
    }

    /// Returns whether every component that could become primary has a majority. Galera makes a component primary if it
    /// has a majority, or if all absent members are evicted.
    fn only_majorities_become_primary(&self, state: &EvictionState) -> bool {
        let everyone: MemberSet = (1 << self.size) - 1;
        let mut components = (1..=everyone).filter(|component| component & state.crashed == 0);
        components.all(|component| component | state.evicted != everyone || 2 * component.count_ones() > self.size)
    }
}

impl Model for EvictionModel {
    type State = EvictionState;
    type Action = EvictionStep;

    fn init_states(&self) -> Vec<EvictionState> {
        vec![EvictionState::default()]
    }

    fn actions(&self, state: &EvictionState, steps: &mut Vec<EvictionStep>) {
        steps.extend(self.members_of(!state.crashed).map(EvictionStep::Crash));
        for to in self.members_of(state.crashed & !state.evicted) {
            steps.extend(self.members_of(!state.crashed).map(|from| EvictionStep::Answer { to, from }));
            steps.extend(self.may_evict(state, to).then_some(EvictionStep::Evict(to)));
        }
    }

    fn next_state(&self, state: &EvictionState, step: EvictionStep) -> Option<EvictionState> {
        let mut next = state.clone();
        match step {
            EvictionStep::Crash(index) => next.crashed |= 1 << index,
            EvictionStep::Answer { to, from } => next.answers[to as usize] |= 1 << from,
            EvictionStep::Evict(index) => next.evicted |= 1 << index,
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("quorum", EvictionModel::only_majorities_become_primary),
            Property::sometimes("eviction", |model: &Self, state: &EvictionState| state.evicted != 0 || model.size < 3),
        ]
    }
}

#[test]
fn eviction_never_bypasses_quorum() {
    for size in 2..=5 {
        EvictionModel { size, uses_rule: true }.checker().spawn_bfs().join().assert_properties();
    }
}

#[test]
fn unconfirmed_evictions_would_bypass_quorum() {
    assert!(EvictionModel { size: 3, uses_rule: false }.checker().spawn_bfs().join().discovery("quorum").is_some());
}
