//! A minimal simulation of Galera: views and quorum, PC recovery, the state exchange, and state transfers.
//!
//! Galera decides in two steps. Group communication (gcomm) decides whether a view is primary, from the members of
//! earlier views alone. The state exchange then picks the data by the rule in [`crate::quorum`].

use std::collections::BTreeSet;

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use protocol::supervisor::transitions::StartOptions;
use protocol::types::observation::StartMode;

use crate::quorum::{StateMessage, select_representative};
use crate::world::{
    LastPrimaryComponent, MemberBitset, SimGrastate, SimGroupMemory, SimLastRunLogFacts, SimNode, SimServerState,
    SimWorld, StalePrimaryView, SupervisorMutation, member_indices, node_gcomm_uuid, to_bitset,
};

impl SimNode {
    fn state_message(&self, is_bootstrap_view: bool) -> StateMessage {
        StateMessage {
            is_joined: self.is_primary(),
            was_joined: self.group.last_primary.is_some_and(|last| last.was_joined),
            has_bootstrap_flag: is_bootstrap_view,
            conf_id: self.group.last_primary.map(|last| last.conf_id),
            seqno: self.commits.as_ref().filter(|_| !self.partial_sst).map_or(0, |commits| commits.len() as u64),
        }
    }

    /// Leaves the node in `component` without a primary component to serve or to join.
    fn become_non_primary(&mut self, component: MemberBitset) {
        self.server = match self.server {
            SimServerState::Live { origin_recorded, .. } => {
                SimServerState::Live { component, primary: false, origin_recorded }
            }
            SimServerState::Joining { has_served: true, .. } => {
                SimServerState::Live { component, primary: false, origin_recorded: true }
            }
            _ => SimServerState::Joining { component, has_served: false },
        };
    }
}

impl SimWorld {
    /// Starts `mariadbd` on member `i`, and flags a wrong start position or wrong state files.
    pub fn start_server(&mut self, i: usize, options: &StartOptions) {
        let may_stop_slowly = self.slow_stops;
        let keeps_group_name = self.mutation == Some(SupervisorMutation::KeepGroupName);
        let node = &mut self.nodes[i];
        let allowed = node.grastate.safe_to_bootstrap || !node.grastate.has_state_uuid;
        let known = [
            Some(node.last_run.pid),
            node.member_state.origin.started_process.map(|m| m.pid),
            node.member_state.origin.recorded_pid,
        ];
        let pid = (1..).find(|pid| !known.contains(&Some(*pid))).unwrap();
        // Galera prefers the seqno in grastate.dat. It uses the given start position only if that file has a state
        // UUID.
        let start_seqno =
            node.grastate.seqno.or(options.position.filter(|_| node.grastate.has_state_uuid).map(|p| p.seqno()));
        let data_seqno = node.commits.as_ref().filter(|_| !node.partial_sst).map(|data| data.len() as u64);
        self.wrong_start_position |= match start_seqno {
            Some(start_seqno) => data_seqno != Some(start_seqno),
            None => data_seqno.is_some() && options.position.is_some(),
        };
        let finds_a_view = node.saved_view.is_some();
        // All members that start with a corrupt gvwstate.dat end up with the same gcomm UUID.
        self.wrong_start_files |= node.gvwstate_corrupt;
        self.wrong_start_files |= match options.mode {
            StartMode::Bootstrap => !allowed,
            StartMode::Join => finds_a_view,
            StartMode::PcRecovery => !finds_a_view,
            StartMode::Adopted => false,
        };
        node.last_run = SimLastRunLogFacts { pid, ..SimLastRunLogFacts::default() };
        node.grastate = SimGrastate { seqno: None, safe_to_bootstrap: false, ..node.grastate };
        node.group_name = options.group_name.clone().filter(|_| !keeps_group_name);
        node.start_position = options.position;
        match options.mode {
            // With a saved view, Galera waits for its members in any start mode, unless a primary component admits it.
            StartMode::Join if !finds_a_view => self.join_primary_component(i),
            StartMode::Join | StartMode::PcRecovery => {
                self.choose_gcomm_uuid(i);
                let node = &mut self.nodes[i];
                // Galera takes the UUID from the saved view, but with a new incarnation number. The model has none, so
                // the recorded UUID changes instead.
                node.member_state.origin.recorded_gcomm_uuid.iter_mut().for_each(|uuid| *uuid = Uuid::NIL);
                node.group.view_seq = node.saved_view.as_ref().map_or(0, |view| view.seq);
                node.server = SimServerState::PcRecovering;
                self.merge_components();
            }
            StartMode::Bootstrap if allowed => {
                let length = node.commits.get_or_insert_default().len() as u64;
                (node.grastate.has_state_uuid, node.last_run.bootstrap_seqno) = (true, Some(length));
                node.server = SimServerState::Live { component: 1 << i, primary: true, origin_recorded: false };
                self.choose_gcomm_uuid(i);
                self.install_primary_view(1 << i, false);
                self.merge_components();
            }
            StartMode::Bootstrap | StartMode::Adopted => {}
        }
        // Only a slow stop shows the start position again, so forgetting it merges equivalent states.
        if self.nodes[i].accepts_sql() && !may_stop_slowly {
            self.nodes[i].start_position = None;
        }
    }

    /// Adds node `i` to the primary component of its group. Without a reachable one, the start fails.
    pub fn join_primary_component(&mut self, i: usize) {
        let group = self.nodes_in_group(self.nodes[i].group_name.as_ref());
        let reachable = member_indices(group).filter(|j| self.nodes[*j].is_primary() && self.has_galera_link(i, *j));
        let component = reachable.filter_map(|j| self.component_of(j)).fold(0, |all, component| all | component);
        if component != 0 {
            self.choose_gcomm_uuid(i);
            self.install_primary_view(component | 1 << i, false);
        }
    }

    /// Gives a starting node the UUID in its `gvwstate.dat`, or else one that it has never had.
    fn choose_gcomm_uuid(&mut self, i: usize) {
        let node = &mut self.nodes[i];
        if let Some(view) = node.saved_view.as_ref() {
            node.gcomm_uuid = view.my_uuid;
        } else {
            node.generated_uuids += 1;
            node.gcomm_uuid = node_gcomm_uuid(i + 8 * (16 + usize::from(node.generated_uuids)));
        }
    }

    /// Makes `members` one primary view, and runs the state exchange. `is_bootstrap` means that PC recovery made
    /// the view primary.
    pub fn install_primary_view(&mut self, members: MemberBitset, is_bootstrap: bool) {
        let nodes: Vec<usize> = member_indices(members).collect();
        let uuids: Vec<Uuid> = nodes.iter().map(|i| self.nodes[*i].gcomm_uuid).collect();
        let view = SavedView {
            my_uuid: Uuid::NIL,
            seq: nodes.iter().map(|i| self.nodes[*i].group.view_seq).max().unwrap() + 1,
            representative: *uuids.iter().min().unwrap(),
            members: uuids,
            bootstrap: is_bootstrap,
        };
        let states: Vec<StateMessage> = nodes.iter().map(|i| self.nodes[*i].state_message(is_bootstrap)).collect();
        let source = select_representative(&states)
            .map(|index| (states[index].conf_id.map_or(0, |id| id + 1), self.nodes[nodes[index]].commits.clone()));
        self.newest_view = Some(view.id());
        for i in nodes {
            let node = &mut self.nodes[i];
            node.gvwstate_corrupt = false;
            node.saved_view = Some(SavedView { my_uuid: node.gcomm_uuid, ..view.clone() });
            node.group = SimGroupMemory {
                view_seq: view.seq,
                has_quorum: true,
                greatest_view: Some(view.clone()),
                ..node.group
            };
            match &source {
                Some((conf_id, commits)) => self.enter_primary_component(i, members, *conf_id, commits.as_ref()),
                None => node.become_non_primary(members),
            }
        }
        // A joiner that the state exchange has picked cannot donate.
        if !member_indices(members).any(|i| self.nodes[i].is_primary()) {
            member_indices(members).for_each(|i| self.nodes[i].become_non_primary(members));
        }
        for i in member_indices(members) {
            if !self.slow_transfers || self.is_arbitrator(i) {
                self.complete_transfer(i);
            }
        }
    }

    /// Lets node `i` continue in a primary component whose data is `commits`, or request a state transfer.
    fn enter_primary_component(&mut self, i: usize, component: MemberBitset, conf_id: u32, commits: Option<&Vec<u8>>) {
        let node = &mut self.nodes[i];
        let origin_recorded = matches!(node.server, SimServerState::Live { origin_recorded: true, .. });
        let was_joiner = node.group.last_primary.is_some_and(|last| !last.was_joined);
        let is_up_to_date = node.commits.as_ref() == commits && !node.partial_sst && !was_joiner;
        node.group.last_primary = Some(LastPrimaryComponent { conf_id, was_joined: is_up_to_date });
        if is_up_to_date {
            node.grastate = SimGrastate { has_state_uuid: true, ..SimGrastate::default() };
            node.server = SimServerState::Live { component, primary: true, origin_recorded };
            return;
        }
        let has_served = node.accepts_sql();
        node.server = SimServerState::Joining { component, has_served };
        // A server that has opened its storage engines can only receive an IST.
        if !has_served {
            // Galera zeroes grastate.dat when it requests a state transfer, before any data arrives.
            node.grastate = SimGrastate::default();
            let needs_sst = node.commits.is_none() || node.partial_sst;
            (node.last_run.is_ist, node.last_run.is_sst) = (!needs_sst, needs_sst);
        }
    }

    /// Returns the node that can serve the joiner `i`. An arbitrator needs only the position, which any node has.
    pub fn find_donor(&self, i: usize) -> Option<usize> {
        let SimServerState::Joining { component, .. } = self.nodes[i].server else { return None };
        member_indices(component).find(|j| self.nodes[*j].is_primary() && !self.is_arbitrator(*j))
    }

    pub fn complete_transfer(&mut self, i: usize) {
        let (Some(donor), SimServerState::Joining { component, has_served }) =
            (self.find_donor(i), self.nodes[i].server)
        else {
            return;
        };
        self.copy_data_from_donor(donor, i);
        let forgets_start_position = !self.slow_stops;
        let node = &mut self.nodes[i];
        (node.grastate.has_state_uuid, node.last_run.transfer_complete) = (true, true);
        node.group.last_primary = node.group.last_primary.map(|last| LastPrimaryComponent { was_joined: true, ..last });
        node.server = SimServerState::Live { component, primary: true, origin_recorded: has_served };
        node.start_position.take_if(|_| forgets_start_position);
    }

    pub fn copy_data_from_donor(&mut self, donor: usize, i: usize) {
        let (donor_data, has_data) = (self.nodes[donor].commits.clone().unwrap_or_default(), !self.is_arbitrator(i));
        let node = &mut self.nodes[i];
        // Galera silently overwrites any commits that the donor lacks.
        self.commits_overwritten |=
            has_data && !node.partial_sst && node.commits.as_ref().is_some_and(|own| !donor_data.starts_with(own));
        (node.commits, node.partial_sst, node.last_commit_flushed) = (Some(donor_data), false, true);
    }

    /// Reduces the component `before` to its `remaining` members, which either keep or lose quorum.
    fn shrink_component(&mut self, before: MemberBitset, remaining: MemberBitset, graceful: bool) {
        // A joiner has a vote too, and keeps quorum alone if all other members leave gracefully.
        let had_quorum = member_indices(remaining).any(|i| self.nodes[i].group.has_quorum);
        if self.slow_failure_detection && !graceful {
            for i in member_indices(remaining) {
                let node = &mut self.nodes[i];
                if node.is_primary() && node.stale_view.is_none() {
                    node.stale_view = Some(StalePrimaryView { component: before, saved_view: node.saved_view.clone() });
                }
            }
        }
        if had_quorum && (graceful || 2 * remaining.count_ones() > before.count_ones()) {
            return self.install_primary_view(remaining, false);
        }
        for i in member_indices(remaining) {
            let group = &mut self.nodes[i].group;
            // A view without quorum has a number too.
            (group.view_seq, group.has_quorum) = (group.view_seq + u32::from(had_quorum), false);
            self.nodes[i].become_non_primary(remaining);
        }
    }

    pub fn component_of(&self, i: usize) -> Option<MemberBitset> {
        match self.nodes[i].server {
            SimServerState::Live { component, .. } | SimServerState::Joining { component, .. } => Some(component),
            SimServerState::Down | SimServerState::PcRecovering | SimServerState::Stopping(_) => None,
        }
    }

    /// Crashes the server of node `i`, which loses unflushed data if `loses_unflushed` is set. A joiner is left with
    /// partial or complete data, and `grastate.dat` does not show which.
    pub fn crash_server(&mut self, i: usize, loses_unflushed: bool) {
        if let (Some(donor), false) = (self.find_donor(i), loses_unflushed) {
            self.copy_data_from_donor(donor, i);
        }
        let group = self.component_of(i);
        let node = &mut self.nodes[i];
        match node.server {
            SimServerState::Joining { has_served: false, .. } if loses_unflushed && node.last_run.is_sst => {
                (node.commits, node.partial_sst) = (Some(Vec::new()), true)
            }
            SimServerState::Live { .. } if loses_unflushed && !node.last_commit_flushed => {
                _ = node.commits.as_mut().map(Vec::pop)
            }
            _ => {}
        }
        if node.server != SimServerState::Down {
            (node.grastate.seqno, node.grastate.safe_to_bootstrap) = (None, false);
        }
        (node.server, node.last_commit_flushed, node.stale_view, node.pc_recovery_baseline) =
            (SimServerState::Down, true, None, None);
        (node.group, node.start_position) = (SimGroupMemory::default(), None);
        if let Some(group) = group {
            self.shrink_component(group, group & !(1 << i), false);
        }
    }

    /// Isolates member `i` with a weight that exceeds the rest of its component: it stays primary alone, and the others
    /// lose quorum.
    pub fn isolate_before_stop(&mut self, i: usize) {
        let Some(group) = self.component_of(i).filter(|group| *group != 1 << i) else { return };
        self.install_primary_view(1 << i, false);
        self.shrink_component(group, group & !(1 << i), false);
    }

    /// Shuts down the server of node `i`, and returns whether it was the last member of a primary component.
    /// Galera removes `gvwstate.dat` on a graceful shutdown, even without quorum.
    pub fn stop_server_gracefully(&mut self, i: usize) -> bool {
        let Some(component) = self.component_of(i) else { return false };
        let remaining = component & !(1 << i);
        let alone = self.nodes[i].is_primary() && remaining == 0;
        let node = &mut self.nodes[i];
        let seqno = node.commits.as_ref().map(|data| data.len() as u64);
        node.grastate = SimGrastate { has_state_uuid: true, seqno, safe_to_bootstrap: alone };
        (node.server, node.last_commit_flushed, node.saved_view, node.last_run.clean_shutdown) =
            (SimServerState::Down, true, None, true);
        (node.group, node.stale_view) = (SimGroupMemory::default(), None);
        self.shrink_component(component, remaining, true);
        alone
    }

    /// Leaves each member of the component of `i` alone and without quorum, as a failed view change does.
    pub fn split_into_single_members(&mut self, i: usize) {
        let Some(group) = self.component_of(i).filter(|group| *group != 1 << i) else { return };
        member_indices(group).for_each(|j| self.shrink_component(group, 1 << j, false));
    }

    /// Splits the components that a partition divides, and merges those that are connected again.
    pub fn on_network_change(&mut self) {
        for i in self.node_range() {
            if let Some(group) = self.component_of(i) {
                let reachable = to_bitset(member_indices(group).filter(|j| self.has_galera_link(i, *j)));
                if reachable != group {
                    self.shrink_component(group, reachable, false);
                }
            }
        }
        self.merge_components();
    }

    /// Returns the nodes whose servers are connected, or trying to connect, under this Galera group name.
    fn nodes_in_group(&self, name: Option<&String>) -> MemberBitset {
        let is_in_group = |node: &SimNode| {
            !matches!(node.server, SimServerState::Down | SimServerState::Stopping(_))
                && node.group_name.as_ref() == name
        };
        to_bitset(self.node_range().filter(|i| is_in_group(&self.nodes[*i])))
    }

    /// Merges the nodes that can reach each other and have the same Galera group name.
    pub fn merge_components(&mut self) {
        let neighbors = |i: usize| {
            let group = self.nodes_in_group(self.nodes[i].group_name.as_ref());
            to_bitset(member_indices(group).filter(|j| self.has_galera_link(i, *j)))
        };
        let components: BTreeSet<MemberBitset> = self.node_range().map(neighbors).filter(|set| *set != 0).collect();
        components.into_iter().for_each(|present| self.merge_nodes(present));
    }

    /// Forms one view of the nodes in `present` (`pc::Proto::is_prim` in `gcomm/src/pc_proto.cpp`). It is primary:
    ///
    /// - If one of the nodes has quorum.
    /// - If it has every member of the highest-numbered primary view that any of the nodes has heard of.
    /// - If all nodes are in PC recovery, and are exactly the members of their saved view.
    fn merge_nodes(&mut self, present: MemberBitset) {
        let nodes = || member_indices(present).map(|i| &self.nodes[i]);
        if nodes().any(|node| node.group.has_quorum) {
            if member_indices(present).any(|i| self.component_of(i) != Some(present)) {
                self.install_primary_view(present, false);
            }
            return;
        }
        let is_present = |uuid: &Uuid| nodes().any(|node| node.gcomm_uuid.is_same_member(*uuid));
        let known_views = nodes().filter_map(|node| node.group.greatest_view.as_ref());
        let greatest_view = known_views.max_by_key(|view| (view.seq, view.representative)).cloned();
        if greatest_view.as_ref().is_some_and(|view| view.members.iter().all(is_present)) {
            return self.install_primary_view(present, false);
        }
        let waits_for_present = |node: &SimNode| {
            let first_view = nodes().next().and_then(|first| first.saved_view.as_ref());
            let view = node.saved_view.as_ref().filter(|view| first_view.is_some_and(|first| first.is_same_view(view)));
            node.server == SimServerState::PcRecovering
                && view.is_some_and(|view| view.members.len() == nodes().count() && view.members.iter().all(is_present))
        };
        if nodes().all(|node| waits_for_present(node)) {
            return self.install_primary_view(present, true);
        }
        let view_seq = nodes().map(|node| node.group.view_seq).max().unwrap_or_default();
        let component = to_bitset(member_indices(present).filter(|i| self.component_of(*i).is_some()));
        for i in member_indices(present) {
            let node = &mut self.nodes[i];
            (node.group.view_seq, node.group.greatest_view) = (view_seq, greatest_view.clone());
            if node.server != SimServerState::PcRecovering {
                node.become_non_primary(component);
            }
        }
    }
}
