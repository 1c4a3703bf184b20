//! The little of Galera that matters here: quorum, saved views, who is promoted, who joins, what is transferred.

use std::collections::BTreeSet;

use super::world::{Late, Life, Members, Node, Server, State, Vm, World, in_set, uuid};
use crate::cluster::machine::Launch;
use crate::cluster::observation::StartMode;
use crate::galera::gvwstate::SavedView;
use crate::galera::uuid::Uuid;

impl World {
    /// `mariadbd` is started.
    pub fn start(&mut self, i: usize, launch: &Launch) {
        let node = &mut self.nodes[i];
        let allowed = node.state.safe || !node.state.known;
        let known = [Some(node.life.process), node.memory.started.map(|m| m.pid), node.memory.accounted];
        let process = (1..).find(|pid| !known.contains(&Some(*pid))).unwrap();
        // Galera takes a seqno in its file for true, and the one that it is told only where the file names the history.
        let told = node.state.seqno.or(launch.position.filter(|_| node.state.known).map(|p| p.seqno()));
        let has = node.data.as_ref().filter(|_| !node.mixture).map(|data| data.len() as u64);
        self.misled |= match told {
            Some(told) => has != Some(told),
            None => has.is_some() && launch.position.is_some(),
        };
        let finds_a_view = node.offered.is_some() || node.saved.is_some();
        // Of a torn one it takes the same UUID as every other member does that has one.
        self.started_in_vain |= node.torn_view && node.offered.is_none();
        self.started_in_vain |= match launch.mode {
            StartMode::Bootstrap => !allowed,
            StartMode::Join => finds_a_view,
            // Beside one that is promoted it waits without any.
            StartMode::RestoreView => {
                finds_a_view == node.memory.announced.iter().flat_map(|it| &it.together).any(|all| all.seats.is_empty())
            }
            StartMode::Adopted => false,
        };
        node.life = Life { process, ..Life::default() };
        node.state = State { seqno: None, safe: false, ..node.state };
        node.group.clone_from(&launch.group);
        if let Some(view) = &node.offered {
            node.known_as = view.my_uuid;
        }
        match launch.mode {
            // It waits for the members of that, whatever it was told, unless a primary component takes it along.
            StartMode::Join if node.saved.is_some() => {
                node.server = Server::Restoring;
                self.merge();
            }
            StartMode::Join => {
                let serves = |j: &usize| matches!(self.nodes[*j].server, Server::Live { primary: true, .. });
                let of = in_set(self.of_group(launch.group.as_ref())).filter(serves).filter(|j| self.linked(i, *j));
                // With whoever joins it already.
                let near = of.filter_map(|j| self.component_of(j)).fold(0, |near, of| near | of);
                // Where there is none by now it gives up.
                if near != 0 {
                    self.form(near | 1 << i);
                }
            }
            StartMode::RestoreView => {
                self.nodes[i].server = Server::Restoring;
                self.merge();
            }
            StartMode::Bootstrap if allowed => {
                let node = &mut self.nodes[i];
                let length = node.data.get_or_insert_default().len() as u64;
                (node.state.known, node.life.alone) = (true, Some(length));
                self.form(1 << i);
                self.merge();
            }
            StartMode::Bootstrap | StartMode::Adopted => {}
        }
    }

    /// These become one primary component, and the view is written to disk. Whoever has less than the furthest asks it
    /// for the rest.
    pub fn form(&mut self, members: Members) {
        // A component that is primary gives its state to whoever comes; without one, the furthest does.
        let primary = |i: &usize| matches!(self.nodes[*i].server, Server::Live { primary: true, .. });
        let with_state =
            |i: &usize| !matches!(self.nodes[*i].server, Server::Joining { .. }) && !self.nodes[*i].mixture;
        let data = |i: usize| self.nodes[i].data.clone();
        let of_primary = in_set(members).find(primary).and_then(data);
        let furthest = |of: &dyn Fn(&usize) -> bool| in_set(members).filter(of).filter_map(data).max_by_key(Vec::len);
        // Whoever restores a view has not joined yet, and is not asked beside one that has ("re-merge").
        let lives = |i: &usize| self.nodes[*i].is_live();
        let furthest = of_primary.or_else(|| furthest(&lives)).or_else(|| furthest(&with_state));
        self.views += 1;
        let all: Vec<Uuid> = in_set(members).map(|i| self.nodes[i].known_as).collect();
        for i in in_set(members) {
            let seq = self.views;
            let node = &mut self.nodes[i];
            let settled = matches!(node.server, Server::Live { settled: true, .. });
            let whole = node.data == furthest && !node.mixture && !matches!(node.server, Server::Joining { .. });
            (node.offered, node.torn_view, node.promotion) = (None, false, None);
            node.saved = Some(SavedView {
                my_uuid: node.known_as,
                seq,
                representative: uuid(0),
                members: all.clone(),
                bootstrap: false,
            });
            if whole {
                node.state = State { known: true, ..State::default() };
                node.server = Server::Live { group: members, primary: true, settled };
                continue;
            }
            // Galera zeroes its file when it asks for the state, before anything comes.
            node.state = State::default();
            node.server = Server::Joining { group: members };
            let full = node.data.is_none() || node.mixture;
            (node.life.incremental, node.life.copied) = (!full, full);
        }
        if !self.transfers {
            in_set(members).for_each(|i| self.receive(i));
        }
    }

    /// Who could give this joiner its state.
    pub fn donor(&self, i: usize) -> Option<usize> {
        let Server::Joining { group } = self.nodes[i].server else { return None };
        in_set(group).find(|j| matches!(self.nodes[*j].server, Server::Live { primary: true, .. }))
    }

    /// All of a joiner's state has come.
    pub fn receive(&mut self, i: usize) {
        let (Some(donor), Server::Joining { group }) = (self.donor(i), self.nodes[i].server) else { return };
        self.take_state_of(donor, i);
        let node = &mut self.nodes[i];
        (node.state.known, node.life.joined) = (true, true);
        node.server = Server::Live { group, primary: true, settled: false };
    }

    fn take_state_of(&mut self, donor: usize, i: usize) {
        let theirs = self.nodes[donor].data.clone().unwrap_or_default();
        let node = &mut self.nodes[i];
        // Whoever has something else than the component loses it, and Galera does not mind.
        self.wiped |= !node.mixture && node.data.as_ref().is_some_and(|own| !theirs.starts_with(own));
        (node.data, node.mixture, node.flushed) = (Some(theirs), false, true);
    }

    /// What is left of a component of `before` when only `left` of it see each other.
    fn shrink(&mut self, before: Members, left: Members, gone_gracefully: bool) {
        if left == 0 {
            return;
        }
        // Whoever joins has a vote like any other, and stays alone in it where all others leave in order.
        let was_primary = in_set(left).any(|i| match self.nodes[i].server {
            Server::Live { primary, .. } => primary,
            Server::Joining { .. } => gone_gracefully,
            Server::Down | Server::Restoring => false,
        });
        let quorum = was_primary && (gone_gracefully || 2 * left.count_ones() > before.count_ones());
        if self.notices_late && !gone_gracefully {
            for i in in_set(left) {
                let node = &mut self.nodes[i];
                if matches!(node.server, Server::Live { primary: true, .. }) && node.late.is_none() {
                    node.late = Some(Late { group: before, saved: node.saved.clone() });
                }
            }
        }
        if quorum {
            self.form(left);
            return;
        }
        for i in in_set(left) {
            match &mut self.nodes[i].server {
                Server::Live { group, primary, .. } => (*group, *primary) = (left, false),
                Server::Joining { group } => *group = left,
                Server::Down | Server::Restoring => {}
            }
        }
    }

    fn component_of(&self, i: usize) -> Option<Members> {
        match self.nodes[i].server {
            Server::Live { group, .. } | Server::Joining { group } => Some(group),
            Server::Down | Server::Restoring => None,
        }
    }

    /// `mariadbd` dies; what it had not on disk may be lost with it. Of one that joins, what came may be torn, or
    /// whole, and Galera's file tells of neither.
    pub fn crash(&mut self, i: usize, loses: bool) {
        if let (Some(donor), false) = (self.donor(i), loses) {
            self.take_state_of(donor, i);
        }
        let group = self.component_of(i);
        let node = &mut self.nodes[i];
        match node.server {
            Server::Joining { .. } if loses && node.life.copied => (node.data, node.mixture) = (Some(Vec::new()), true),
            Server::Live { .. } if loses && !node.flushed => _ = node.data.as_mut().map(Vec::pop),
            _ => {}
        }
        if node.server != Server::Down {
            (node.state.seqno, node.state.safe) = (None, false);
        }
        (node.server, node.flushed, node.late, node.restored) = (Server::Down, true, None, None);
        node.promotion = None;
        if let Some(group) = group {
            self.shrink(group, group & !(1 << i), false);
        }
    }

    /// This member outweighs its component, and cuts itself off: it stays primary, alone, and the others do not.
    pub fn withdraw(&mut self, i: usize) {
        let Some(group) = self.component_of(i).filter(|group| *group != 1 << i) else { return };
        self.form(1 << i);
        self.shrink(group, group & !(1 << i), false);
    }

    /// `mariadbd` is asked to end, and does so in order: whether it was alone in a primary component. Galera removes
    /// the saved view, also without quorum.
    pub fn end(&mut self, i: usize) -> bool {
        let Server::Live { group, primary, .. } = self.nodes[i].server else { return false };
        let left = group & !(1 << i);
        let alone = primary && left == 0;
        let node = &mut self.nodes[i];
        let seqno = node.data.as_ref().map(|data| data.len() as u64);
        node.state = State { known: true, seqno, safe: alone };
        (node.server, node.flushed, node.saved, node.life.ended) = (Server::Down, true, None, true);
        (node.late, node.promotion) = (None, None);
        self.shrink(group, left, primary);
        alone
    }

    /// The network changes: components that are cut fall apart, those that see each other again may merge.
    pub fn network_changed(&mut self) {
        for i in 0..self.nodes.len() {
            if let Some(group) = self.component_of(i) {
                let near = in_set(group).filter(|j| self.linked(i, *j)).fold(0, |set, j| set | 1 << j);
                if near != group {
                    self.shrink(group, near, false);
                }
            }
        }
        self.merge();
    }

    /// The members whose servers run, or ran last, in the group of this name.
    fn of_group(&self, name: Option<&String>) -> Members {
        self.members().filter(|i| self.nodes[*i].group.as_ref() == name).fold(0, |set, i| set | 1 << i)
    }

    /// Live components that see each other: those without quorum join the one that has it; without any, they
    /// are primary again when all members of the last primary view are there, also as such that restore a view. Members
    /// that restore one are promoted when exactly those of the view are there, and taken along by a primary component.
    /// Nobody talks to a member of another group.
    pub fn merge(&mut self) {
        let groups: BTreeSet<Option<String>> = self.nodes.iter().map(|node| node.group.clone()).collect();
        for name in groups {
            self.merge_among(self.of_group(name.as_ref()));
        }
    }

    fn merge_among(&mut self, of: Members) {
        let near = |world: &World, wanted: fn(&Server) -> bool| -> Members {
            let reached = |i: &usize| (world.overheard || world.isolated != Some(*i)) && world.nodes[*i].vm == Vm::Up;
            in_set(of).filter(reached).filter(|i| wanted(&world.nodes[*i].server)).fold(0, |set, i| set | 1 << i)
        };
        let there = near(self, |s| *s != Server::Down);
        let primary = near(self, |s| matches!(s, Server::Live { primary: true, .. }));
        if primary != 0 {
            if there != primary && in_set(there).any(|i| self.component_of(i) != Some(there)) {
                self.form(there);
            }
            return;
        }
        let live = near(self, |s| matches!(s, Server::Live { .. } | Server::Joining { .. }));
        // Without quorum they find each other all the same.
        for i in in_set(live) {
            match &mut self.nodes[i].server {
                Server::Live { group, primary: false, .. } | Server::Joining { group } => *group = live,
                _ => {}
            }
        }
        let found = |i: usize| self.nodes[i].offered.as_ref().or(self.nodes[i].saved.as_ref());
        // Who was started without a view has a UUID that no view names.
        let is_there =
            |name: &Uuid| in_set(there).any(|i| found(i).is_some() && self.nodes[i].known_as.same_member(*name));
        let last = in_set(live).filter_map(|i| self.nodes[i].saved.as_ref()).max_by_key(|view| view.seq);
        let merged = last.is_some_and(|view| view.members.iter().all(is_there));
        let restored = in_set(there).next().and_then(found).is_some_and(|view| {
            let agree = in_set(there).all(|i| found(i).is_some_and(|theirs| theirs.same_view(view)));
            agree && view.members.len() == there.count_ones() as usize && view.members.iter().all(is_there)
        });
        let with_state = |node: &Node| node.server == Server::Restoring || node.is_live();
        if in_set(there).any(|i| with_state(&self.nodes[i])) && (restored || merged) {
            self.form(there);
            if live == 0 {
                self.mark_as_made_primary(there);
            }
        }
    }

    /// Galera says of a view that was restored, or promoted with `pc.bootstrap`, that it is no outcome of its
    /// arithmetic.
    pub fn mark_as_made_primary(&mut self, members: Members) {
        for i in in_set(members) {
            let node = &mut self.nodes[i];
            node.saved = node.saved.clone().map(|view| SavedView { bootstrap: true, ..view });
        }
    }
}
