//! Model of the writer role. Every step of a claim and of a handover is a separate action, and between any two a server
//! can crash, an agent can die or stay away, and a member can be cut off and rejoin. Members apply commits and views
//! with any delay, and a peer's answer can be lost.
//!
//! An arbitrator changes only which members keep quorum, and the model allows any. A bootstrap, a PC recovery and a
//! restore are starts of closed servers after all have stopped.

use std::time::Duration;

use protocol::rules::writer::{HandoverReason, WriterAction, WriterFacts, WriterStep, decide_writer_action};
use protocol::types::writer::{Candidacy, ProxyContact, ViewNode, WriterPhase, WriterRecord, WriterStatus, WriterView};
use stateright::{Checker, Model, Property};

const NAMES: [&str; 3] = ["mysql/0", "mysql/1", "mysql/2"];
const ONE_WRITER: &str = "at most one server that can commit is open";
const WRITER_IS_CURRENT: &str = "a server opens only after it has applied every commit";
const WRITER_IS_ELECTED: &str = "a cluster without faults elects a writer";

/// A safety measure that a test leaves out, to verify that the checker then finds a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Safeguard {
    ViewChangeHook,
    Step(WriterStep),
    /// A silent agent is not taken for a closed server.
    PeerConfirmation,
}

/// The replicated tables: the writer record, and each member's server run if it is in the primary component.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Tables {
    term: u8,
    holder: (usize, u8),
    view: [Option<u8>; 3],
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
enum Agent {
    #[default]
    Idle,
    /// Has read its own server, and is about to ask its peers. The tables are `None` outside the primary component.
    Polled {
        tables: Option<Tables>,
        has_marker: bool,
        is_open: bool,
    },
    Running {
        action: WriterAction,
        next_step: usize,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct SimMember {
    /// Counts the starts of the server.
    run: u8,
    is_running: bool,
    /// Whether the server knows that it is outside the primary component.
    is_non_primary: bool,
    applied: Tables,
    /// Whether the server lacks a commit that another writer has acknowledged.
    lacks_commits: bool,
    is_open: bool,
    has_marker: bool,
    must_hand_over: bool,
    agent: Agent,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct WriterState {
    committed: Tables,
    members: [SimMember; 3],
    faults: u8,
    opened_behind: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Poll,
    /// Decide with the answers of this set of peers, one bit each.
    Decide(u8),
    Proceed,
    Apply,
    Commit,
    /// Galera installs a primary view without a server that is stopped or cut off.
    Exclude,
    NoticeLostQuorum,
    Join,
    Crash,
    RestartAgent,
    RequestHandover,
}

#[derive(Debug, Clone, Copy)]
struct WriterModel {
    size: usize,
    max_faults: u8,
    omitted: Option<Safeguard>,
}

fn to_view(tables: Tables) -> WriterView {
    let node = |(index, run): (usize, u8)| ViewNode { name: NAMES[index].into(), uuid: format!("{index}-{run}") };
    WriterView {
        record: (tables.term > 0).then(|| WriterRecord {
            term: tables.term.into(),
            holder: node(tables.holder),
            is_read_only: false,
        }),
        nodes: tables.view.iter().enumerate().filter_map(|(index, run)| Some(node((index, (*run)?)))).collect(),
    }
}

impl WriterState {
    fn can_commit(&self, i: usize) -> bool {
        self.members[i].is_running && self.committed.view[i] == Some(self.members[i].run)
    }

    fn open_members(&self) -> usize {
        (0..3).filter(|i| self.can_commit(*i) && self.members[*i].is_open).count()
    }

    fn apply(&mut self, i: usize) {
        (self.members[i].applied, self.members[i].lacks_commits) = (self.committed, false);
    }

    fn stop_server(&mut self, i: usize) {
        self.members[i] = SimMember { run: self.members[i].run, ..SimMember::default() };
    }

    fn status(&self, i: usize) -> WriterStatus {
        let member = &self.members[i];
        let is_candidate = member.is_running && !member.is_non_primary;
        WriterStatus {
            member: NAMES[i].into(),
            // The least informative phase: the rule must be safe without hearing that a peer is open.
            phase: if member.has_marker { WriterPhase::Opening } else { WriterPhase::Closed },
            candidacy: is_candidate.then_some(Candidacy::BEST),
            proxy_contact: ProxyContact::Lasting,
            awaited_rows: 0,
            is_ending_sessions: false,
            ..WriterStatus::default()
        }
    }
}

impl WriterModel {
    fn decide(&self, state: &WriterState, i: usize, answering: u8) -> Option<Agent> {
        let Agent::Polled { tables, has_marker, is_open } = state.members[i].agent else { return None };
        let answer = |peer: usize| match answering & 1 << peer != 0 {
            true => Some(state.status(peer)),
            false => (self.omitted == Some(Safeguard::PeerConfirmation))
                .then(|| WriterStatus { phase: WriterPhase::Closed, ..state.status(peer) }),
        };
        let (view, peers) =
            (tables.map(to_view), (0..self.size).filter(|p| *p != i).filter_map(answer).collect::<Vec<_>>());
        let action = decide_writer_action(&WriterFacts {
            me: NAMES[i],
            has_marker,
            is_server_open: is_open,
            view: view.as_ref(),
            peers: &peers,
            candidacy: Some(Candidacy::BEST),
            handover_reason: state.members[i].must_hand_over.then_some(HandoverReason::Stopping),
            fault: None,
            requested_successor: None,
            in_maintenance: false,
            awaits_read_only: false,
            // Any member may claim first.
            vacant_for: Duration::MAX,
            lost_writer_delay: Duration::ZERO,
            is_lost_holder_closed: false,
        });
        let action = if matches!(action, WriterAction::HandOver { .. }) { WriterAction::Close } else { action };
        Some(if action.steps().is_empty() { Agent::Idle } else { Agent::Running { action, next_step: 0 } })
    }

    /// Runs the next step of the agent's action. Returns whether it succeeded.
    fn run_step(&self, state: &mut WriterState, i: usize, action: &WriterAction, step: WriterStep) -> bool {
        let previous_term = match action {
            WriterAction::Claim { previous_term } => *previous_term,
            _ => 0,
        };
        match step {
            _ if self.omitted == Some(Safeguard::Step(step)) => {}
            // This step only affects the pause.
            WriterStep::CheckLag => {}
            WriterStep::SetMarker => state.members[i].has_marker = true,
            WriterStep::CompareAndSet => {
                if !state.can_commit(i) || u64::from(state.committed.term) != previous_term {
                    return false;
                }
                (state.committed.term, state.committed.holder) = (state.committed.term + 1, (i, state.members[i].run));
            }
            WriterStep::ConfirmClaim => {
                if !state.can_commit(i) {
                    return false;
                }
                state.apply(i);
                let view = to_view(state.committed);
                let is_won = view.term() == previous_term + 1 && view.holder() == Some(NAMES[i]);
                return is_won || self.omitted == Some(Safeguard::Step(WriterStep::CompareAndSet));
            }
            WriterStep::OpenServer => {
                state.members[i].is_open = true;
                state.opened_behind |= state.can_commit(i) && state.members[i].lacks_commits;
            }
            WriterStep::CloseServer => (state.members[i].is_open, state.members[i].must_hand_over) = (false, false),
            WriterStep::RemoveMarker => state.members[i].has_marker = false,
        }
        true
    }

    fn take_step(&self, state: &mut WriterState, i: usize, step: Step) -> Option<()> {
        let (member, can_commit) = (state.members[i].clone(), state.can_commit(i));
        let is_fault = match step {
            Step::Crash | Step::RestartAgent | Step::RequestHandover => true,
            Step::Exclude => can_commit,
            _ => false,
        };
        state.faults += u8::from(is_fault);
        (state.faults <= self.max_faults).then_some(())?;
        match step {
            Step::Poll if member.is_running && member.agent == Agent::Idle => {
                let tables = (!member.is_non_primary).then_some(member.applied);
                state.members[i].agent =
                    Agent::Polled { tables, has_marker: member.has_marker, is_open: member.is_open };
            }
            Step::Decide(answering) => state.members[i].agent = self.decide(state, i, answering)?,
            Step::Proceed => {
                let Agent::Running { action, next_step } = member.agent else { return None };
                let goes_on =
                    self.run_step(state, i, &action, action.steps()[next_step]) && next_step + 1 < action.steps().len();
                state.members[i].agent =
                    if goes_on { Agent::Running { action, next_step: next_step + 1 } } else { Agent::Idle };
            }
            Step::Apply if can_commit => state.apply(i),
            Step::Commit if can_commit && member.is_open => {
                (0..self.size).filter(|peer| *peer != i).for_each(|peer| state.members[peer].lacks_commits = true);
            }
            Step::Exclude => _ = state.committed.view[i].take()?,
            Step::NoticeLostQuorum if member.is_running && !can_commit => state.members[i].is_non_primary = true,
            Step::Join
                if member.is_running
                    && member.is_non_primary
                    && member.has_marker
                    && self.omitted != Some(Safeguard::ViewChangeHook) =>
            {
                state.faults += 1;
                state.stop_server(i);
            }
            Step::Join if !member.is_running || member.is_non_primary => {
                state.members[i].run += u8::from(!member.is_running);
                (state.members[i].is_running, state.members[i].is_non_primary) = (true, false);
                state.committed.view[i] = Some(state.members[i].run);
                state.apply(i);
            }
            Step::Crash if member.is_running => state.stop_server(i),
            Step::RestartAgent if matches!(member.agent, Agent::Running { .. }) => state.members[i].agent = Agent::Idle,
            Step::RequestHandover if member.is_open && !member.must_hand_over => state.members[i].must_hand_over = true,
            _ => return None,
        }
        Some(())
    }

    /// Returns whether a writer opens if no further fault occurs, and all members take turns.
    fn elects_a_writer(&self, state: &WriterState) -> bool {
        let (mut state, model) = (state.clone(), WriterModel { max_faults: u8::MAX, ..*self });
        let turn = [Step::NoticeLostQuorum, Step::Join, Step::Apply, Step::Poll, Step::Decide(0b111), Step::Proceed];
        (0..40).any(|_| {
            (0..self.size).for_each(|i| turn.iter().for_each(|step| _ = model.take_step(&mut state, i, *step)));
            state.open_members() == 1
        })
    }
}

impl Model for WriterModel {
    type State = WriterState;
    type Action = (usize, Step);

    fn init_states(&self) -> Vec<WriterState> {
        let mut state = WriterState::default();
        for step in [Step::Join, Step::Apply] {
            (0..self.size).for_each(|i| _ = self.take_step(&mut state, i, step));
        }
        vec![state]
    }

    fn actions(&self, _: &WriterState, actions: &mut Vec<(usize, Step)>) {
        use Step::{
            Apply, Commit, Crash, Decide, Exclude, Join, NoticeLostQuorum, Poll, Proceed, RequestHandover, RestartAgent,
        };
        let steps = [
            Poll,
            Decide(0),
            Decide(0b111),
            Proceed,
            Apply,
            Commit,
            Exclude,
            NoticeLostQuorum,
            Join,
            Crash,
            RestartAgent,
            RequestHandover,
        ];
        actions.extend((0..self.size).flat_map(|i| steps.map(|step| (i, step))));
    }

    fn next_state(&self, state: &WriterState, (i, step): (usize, Step)) -> Option<WriterState> {
        let mut next = state.clone();
        self.take_step(&mut next, i, step)?;
        (next != *state).then_some(next)
    }

    /// Competing claims can raise the term without end.
    fn within_boundary(&self, state: &WriterState) -> bool {
        state.committed.term <= self.max_faults + 1
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // Covers: H12, H14
            Property::always(ONE_WRITER, |_: &Self, state: &WriterState| state.open_members() <= 1),
            // Covers: H13
            Property::always(WRITER_IS_CURRENT, |_: &Self, state: &WriterState| !state.opened_behind),
            Property::always(WRITER_IS_ELECTED, |model: &Self, state: &WriterState| {
                let is_at_rest = state.members.iter().all(|member| member.agent == Agent::Idle);
                !is_at_rest || model.elects_a_writer(state)
            }),
            Property::sometimes("the role moves", |_: &Self, state: &WriterState| {
                state.committed.term > 1 && state.open_members() == 1
            }),
        ]
    }
}

fn assert_properties(size: usize, max_faults: u8) {
    let checker = WriterModel { size, max_faults, omitted: None }.checker().spawn_bfs().join();
    println!("{size} members, {max_faults} faults: {} states", checker.unique_state_count());
    checker.assert_properties();
}

#[test]
fn at_most_one_member_writes() {
    [(1, 3), (2, 2), (3, 1)].into_iter().for_each(|(size, max_faults)| assert_properties(size, max_faults));
}

#[test]
#[ignore = "run by ci/test --extended"]
fn at_most_one_member_writes_with_more_faults() {
    assert_properties(2, 3);
}

#[test]
#[ignore = "run by ci/test model"]
fn exhaustive_at_most_one_of_three_members_writes_with_two_faults() {
    assert_properties(3, 2);
}

#[test]
fn every_safeguard_of_the_writer_role_is_needed() {
    let rows = [
        (Safeguard::ViewChangeHook, ONE_WRITER),
        (Safeguard::PeerConfirmation, ONE_WRITER),
        (Safeguard::Step(WriterStep::SetMarker), ONE_WRITER),
        (Safeguard::Step(WriterStep::CompareAndSet), ONE_WRITER),
        (Safeguard::Step(WriterStep::CloseServer), ONE_WRITER),
        (Safeguard::Step(WriterStep::ConfirmClaim), WRITER_IS_CURRENT),
    ];
    for (safeguard, property) in rows {
        let checker = WriterModel { size: 2, max_faults: 1, omitted: Some(safeguard) }.checker().spawn_bfs().join();
        assert!(checker.discovery(property).is_some(), "{safeguard:?}");
    }
}
