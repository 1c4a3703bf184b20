//! The supervisors of the model: production's machine, whose effects are carried out here, and break off where that is
//! wanted.

use std::sync::Arc;

use super::orders::swapped;
use super::sight::{self, file, found, observation, print};
use super::world::{Node, Promotion, RESTORED, Server, State, Vm, Weak, World, companion, in_set, mark};
use crate::cluster::leave::withdraws_first;
use crate::cluster::machine::ending::{Ended, Farewell, LastSeen, Left, StopReason};
use crate::cluster::machine::settling::ByHand;
use crate::cluster::machine::{Arrival, Effect, Fresh, Glance, Ground, Machine, Restored};
use crate::cluster::memory::{CaughtUp, CleanStop, Memory, Settled};
use crate::cluster::observation::{Observation, StartMode};
use crate::cluster::origin::{company, origin};
use crate::cluster::standing::fell_back;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::{ClusterStatus, LocalState};

/// Names of members.
pub const NAMES: [&str; 8] = ["mysql/0", "mysql/1", "mysql/2", "mysql/3", "mysql/4", "mysql/5", "mysql/6", "mysql/7"];

impl Node {
    /// Its data directory is another one, in which Galera finds no view.
    fn has(&mut self, data: Option<Vec<u8>>, state: State) {
        (self.data, self.state, self.mixture) = (data, state, false);
        (self.saved, self.offered, self.torn_view) = (None, None, false);
    }
}

impl World {
    pub fn machine(&self, i: usize) -> Machine<'_> {
        let Node { memory, earlier, hold, .. } = &*self.nodes[i];
        Machine { member: NAMES[i], cluster: "galera", memory, earlier: earlier.as_ref(), hold: hold.clone() }
    }

    pub fn fresh(&self) -> Fresh {
        Fresh { id: self.next_id(), at: String::new() }
    }

    /// An incarnation's id that nobody has, nor remembers.
    pub fn next_id(&self) -> Uuid {
        let remembers = |memory: &Memory, id: &Uuid| {
            memory.lineage.has(*id)
                || memory.incarnation == Some(*id)
                || memory.beginning.as_ref().is_some_and(|b| b.id == *id)
                || memory.announced.iter().any(|a| a.id == *id)
                || memory.joining.as_ref().is_some_and(|j| j.incarnation == Some(*id))
        };
        let known = |id: &Uuid| {
            self.leaders.iter().any(|l| l.leading.beginning().is_some_and(|it| it.begin().id == *id))
                || self.nodes.iter().any(|n| remembers(&n.memory, id))
        };
        (2..).map(Uuid::from_u128).find(|id| !known(id)).unwrap()
    }

    /// What a member has whose server is down.
    pub fn ground(&self, i: usize) -> Ground<'_> {
        let node = &self.nodes[i];
        let had = fell_back(&node.stands, &file(node), &node.memory).map(|fell| fell.had);
        Ground {
            position: node.stands.position(),
            had,
            saved: node.saved.as_ref(),
            print: Some(print(node)),
            boot: None,
            series: None,
        }
    }

    /// Whether what this member does breaks off here.
    fn breaks_off(&mut self, i: usize) -> bool {
        match &mut self.cut {
            Some(cut) if cut.member == i && cut.left == 0 => {
                cut.hit = true;
                true
            }
            Some(cut) if cut.member == i => {
                cut.left -= 1;
                false
            }
            _ => false,
        }
    }

    /// Carries it out; whether all of it was done.
    pub fn carry_out(&mut self, i: usize, effects: Vec<Effect>) -> bool {
        let effects = match self.weak {
            Some(Weak::Swaps(first, second)) => swapped(effects, first, second),
            _ => effects,
        };
        for effect in effects {
            match (&effect, self.weak) {
                (Effect::Tell(_) | Effect::CopyMemoryToData, _)
                | (Effect::Remember(_), Some(Weak::RemembersNothing))
                | (Effect::ConfirmHistory(_), Some(Weak::ConfirmsNothing)) => continue,
                _ => {}
            }
            if self.breaks_off(i) {
                return false;
            }
            let node = &mut self.nodes[i];
            match effect {
                Effect::KeepHold(hold) => node.hold = Some(hold),
                Effect::Remember(memory) => node.memory = *memory,
                Effect::ConfirmHistory(position) => {
                    if !node.state.known || node.state.seqno.is_some_and(|claims| claims != position.seqno()) {
                        (node.state.known, node.state.seqno, node.state.safe) = (true, None, false);
                    }
                }
                Effect::WithdrawClaim => {
                    if node.state.seqno.is_some() {
                        (node.state.seqno, node.state.safe) = (None, false);
                    }
                }
                Effect::ForgetHistory => (node.state.known, node.state.seqno) = (false, None),
                Effect::AllowBootstrap => node.state.safe = true,
                Effect::SetViewAside => {
                    (node.saved, node.offered) = (None, None);
                    node.torn_view &= self.weak == Some(Weak::LeavesTornViews);
                }
                Effect::OfferView(view) => node.offered = Some(view),
                Effect::RestoreView { view, renamed } => {
                    let renamed = renamed && self.weak != Some(Weak::KeepsNames);
                    node.offered = Some(if renamed { view.renamed() } else { view });
                }
                Effect::SetDataAside => {
                    node.has(None, State::default());
                    if !self.keep(i, Memory::abandon) {
                        return false;
                    }
                }
                Effect::GiveUpData(_) => node.has(None, State::default()),
                Effect::TakeRestored => {
                    node.has(Some(RESTORED.to_vec()), State { known: true, seqno: Some(1), safe: false });
                    // From here on they wait for that person.
                    self.decided = true;
                }
                Effect::Start(launch) => {
                    node.restored =
                        node.memory.restores().then_some(Restored { from: launch.position, print: launch.print });
                    self.start(i, &launch);
                    let process = self.nodes[i].life.process;
                    if !self.keep(i, |memory| memory.runs(mark(process))) {
                        return false;
                    }
                }
                Effect::Stop(why) => self.stop(i, &why),
                Effect::Lead(..) if self.leaders.iter().all(|leader| leader.home != i) => self.lead(i, None),
                Effect::Promote(order) => node.promotion = Some(Promotion { order, under_way: true }),
                // It decides when it does: that is what may happen next.
                Effect::DecideAnew | Effect::Lead(..) | Effect::Tell(_) | Effect::CopyMemoryToData => {}
            }
        }
        true
    }

    /// The same of a member that is down, and may be so afterwards: what it started got nowhere, say. Then it looks
    /// anew.
    pub fn begin(&mut self, i: usize, effects: Vec<Effect>) {
        let touched = effects.iter().any(Effect::touches_data);
        if self.carry_out(i, effects) && touched {
            self.rest(i);
        }
    }

    /// Changes what this member remembers.
    pub fn keep(&mut self, i: usize, change: impl FnOnce(&mut Memory)) -> bool {
        self.carry_out(i, self.machine(i).notes(change))
    }

    /// What its supervisor finds of a member that is down.
    pub fn rest(&mut self, i: usize) {
        if self.nodes[i].server != Server::Down || self.nodes[i].vm != Vm::Up {
            return;
        }
        let found = found(&self.nodes[i]);
        let effects = self.machine(i).rests(&found, &sight::view_file(&self.nodes[i]), self.fresh());
        if self.carry_out(i, effects) {
            self.nodes[i].stands = found.standing;
        }
    }

    /// What its supervisor sees of a server that runs.
    pub fn look(&mut self, i: usize) {
        let node = &self.nodes[i];
        match node.server {
            Server::Down | Server::Restoring => {}
            Server::Joining { .. } => {
                let (copied, incremental) = (node.life.copied.then_some(Uuid::NIL), node.life.incremental);
                let seen = Arrival { asks: node.restored, boot: None, copied, incremental, saved: node.saved.as_ref() };
                self.carry_out(i, self.machine(i).ascends(&seen));
                // What is written is on disk here.
                self.keep(i, Memory::on_disk);
            }
            Server::Live { .. } => {
                let effects = self.machine(i).sees(&self.glance(i));
                self.carry_out(i, effects);
            }
        }
        if self.nodes[i].server != Server::Restoring && self.nodes[i].restored.is_some() {
            self.nodes[i].restored = None;
        }
    }

    fn glance(&self, i: usize) -> Glance<'_> {
        let primary = sight::shown_component(&self.nodes[i]).is_some_and(|(_, primary)| primary);
        let state = if primary { LocalState::Synced } else { LocalState::Initialized };
        Glance {
            state,
            primary,
            known_as: Some(self.nodes[i].known_as),
            saved: sight::shown_view(&self.nodes[i]),
            copied: None,
        }
    }

    /// Its supervisor ends its server.
    pub fn stop(&mut self, i: usize, why: &StopReason) {
        if self.nodes[i].server == Server::Down {
            return;
        }
        // SIGTERM is not heard before SQL is open.
        let heard = self.nodes[i].is_live();
        if heard {
            self.leave_joiners(i);
        }
        let (node, glance) = (&self.nodes[i], self.glance(i));
        let component = sight::shown_component(node).map(|(group, primary)| {
            let status = if primary { ClusterStatus::Primary } else { ClusterStatus::NonPrimary };
            (status, group.count_ones())
        });
        let last = LastSeen { why, heard, component, glance: heard.then_some(glance), saved: glance.saved };
        let Farewell { first, left, keeps_view } = self.machine(i).ends(&last);
        let mode = if node.server == Server::Restoring { StartMode::RestoreView } else { StartMode::Join };
        let view = node.saved.clone().filter(|_| keeps_view);
        if !self.carry_out(i, first) {
            return;
        }
        let stop = if heard {
            self.end(i);
            self.nodes[i].saved = view;
            let alone = left == Left::Nobody;
            self.nodes[i].length().map(|position| CleanStop { position, alone, in_order: true })
        } else {
            self.crash(i, true);
            None
        };
        let node = &self.nodes[i];
        let end = Ended { why: Some(why), mode, copied: None, refused: false, stop, saved: node.saved.as_ref() };
        let effects = self.machine(i).ended(&end);
        // A supervisor that leaves looks at nothing any more.
        if self.carry_out(i, effects) && !matches!(why, StopReason::Leave(_)) {
            self.rest(i);
        }
    }

    /// Whoever alone has the state of its component leaves the others first.
    fn leave_joiners(&mut self, i: usize) {
        let Server::Live { group, primary: true, .. } = self.nodes[i].server else { return };
        let has_the_only_state = in_set(group & !(1 << i)).all(|j| !self.nodes[j].is_live());
        if self.weak == Some(Weak::LeavesJoiners) {
            return;
        }
        let others = || sight::all(self, i).into_iter().filter(|view| view.member.name != NAMES[i]).collect();
        if withdraws_first(Some(has_the_only_state), others) {
            self.withdraw(i);
        }
    }

    /// What follows Synced: how the component came about, and its lineage.
    pub fn settle(&mut self, i: usize) {
        if self.nodes[i].late.is_some() {
            return;
        }
        let Server::Live { group, primary: true, .. } = self.nodes[i].server else { return };
        let heard = in_set(group).filter(|j| self.heard(i, *j));
        let inside: Vec<Arc<Observation>> = heard.map(|j| observation(self, j)).collect();
        let seen: Vec<&Observation> = inside.iter().map(|seen| &**seen).collect();
        if !self.carry_out(i, self.machine(i).mends()) {
            return;
        }
        let node = &self.nodes[i];
        let Some(position) = node.length() else { return };
        let at = |seqno| Position::new(node.history(), seqno);
        let by_hand = ByHand { told: node.life.alone.and_then(at), ..ByHand::default() };
        let settled = Settled {
            position,
            copied: None,
            view: node.saved.clone(),
            known_as: Some(self.nodes[i].known_as),
            process: Some(node.life.process),
            applied_before: node
                .saved
                .as_ref()
                .filter(|_| node.flushed)
                .map(|view| CaughtUp { view: view.id(), position }),
            members: company(NAMES[i], &seen),
            expected: (0..8).map(|j| companion(j).id).collect(),
            lies: None,
        };
        let origin = origin(NAMES[i], &seen);
        let Ok(effects) = self.machine(i).settles(&origin, &by_hand, group.count_ones(), settled, self.fresh()) else {
            return;
        };
        // What was committed some seconds ago is on disk.
        if self.carry_out(i, effects)
            && (!self.nodes[i].flushed || self.keep(i, |memory| memory.stood(position)))
            && let Server::Live { settled, .. } = &mut self.nodes[i].server
        {
            *settled = true;
        }
    }
}
