//! A minimal simulation of Galera: quorum, saved views, PC recovery, joins and state transfers.

use std::collections::BTreeSet;

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use protocol::supervisor::transitions::StartOptions;
use protocol::types::observation::StartMode;

use crate::world::{
    MemberBitset, SimGrastate, SimLastRunLogFacts, SimNode, SimServerState, SimVmState, SimWorld, StalePrimaryView,
    member_indices, node_gcomm_uuid,
};

impl SimWorld {
    /// Starts `mariadbd` on member `i`, and flags a wrong start position or wrong state files.
    pub fn start_server(&mut self, i: usize, options: &StartOptions) {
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
        let finds_a_view = node.synthetic_view.is_some() || node.saved_view.is_some();
        // All members that start with a corrupt gvwstate.dat end up with the same gcomm UUID.
        self.wrong_start_files |= node.gvwstate_corrupt && node.synthetic_view.is_none();
        self.wrong_start_files |= match options.mode {
            StartMode::Bootstrap => !allowed,
            StartMode::Join => finds_a_view,
            // A member that waits for a peer's promotion must start without a view.
            StartMode::PcRecovery | StartMode::JointBootstrap => {
                finds_a_view
                    == node
                        .member_state
                        .bootstrap
                        .intents
                        .iter()
                        .filter_map(|intent| intent.participation.view_members())
                        .any(<[_]>::is_empty)
            }
            StartMode::Adopted => false,
        };
        node.last_run = SimLastRunLogFacts { pid, ..SimLastRunLogFacts::default() };
        node.grastate = SimGrastate { seqno: None, safe_to_bootstrap: false, ..node.grastate };
        node.group_name.clone_from(&options.group_name);
        if let Some(view) = &node.synthetic_view {
            node.gcomm_uuid = view.my_uuid;
        }
        match options.mode {
            // With a saved view, Galera waits for its members in any start mode, unless a primary component admits it.
            StartMode::Join if node.saved_view.is_some() => {
                node.server = SimServerState::PcRecovering;
                self.merge_components();
            }
            StartMode::Join => {
                let serves = |j: &usize| matches!(self.nodes[*j].server, SimServerState::Live { primary: true, .. });
                let candidates = member_indices(self.members_in_group(options.group_name.as_ref()))
                    .filter(serves)
                    .filter(|j| self.has_galera_link(i, *j));
                // Include the members that are already joining that component.
                let reachable = candidates
                    .filter_map(|j| self.component_of(j))
                    .fold(0, |reachable, candidates| reachable | candidates);
                // Without a reachable primary component, the start fails.
                if reachable != 0 {
                    self.form_primary_component(reachable | 1 << i);
                }
            }
            StartMode::PcRecovery | StartMode::JointBootstrap => {
                self.nodes[i].server = SimServerState::PcRecovering;
                self.merge_components();
            }
            StartMode::Bootstrap if allowed => {
                let node = &mut self.nodes[i];
                let length = node.commits.get_or_insert_default().len() as u64;
                (node.grastate.has_state_uuid, node.last_run.bootstrap_seqno) = (true, Some(length));
                self.form_primary_component(1 << i);
                self.merge_components();
            }
            StartMode::Bootstrap | StartMode::Adopted => {}
        }
    }

    /// Makes `members` one primary component and saves its view. Members that are behind request a state transfer.
    pub fn form_primary_component(&mut self, members: MemberBitset) {
        // An existing primary component provides the data. Otherwise the most advanced member does.
        let primary = |i: &usize| matches!(self.nodes[*i].server, SimServerState::Live { primary: true, .. });
        let with_state =
            |i: &usize| !matches!(self.nodes[*i].server, SimServerState::Joining { .. }) && !self.nodes[*i].partial_sst;
        let data = |i: usize| self.nodes[i].commits.clone();
        let primary_data = member_indices(members).find(primary).and_then(data);
        let most_advanced = |candidates: &dyn Fn(&usize) -> bool| {
            member_indices(members).filter(candidates).filter_map(data).max_by_key(Vec::len)
        };
        // In a "re-merge", Galera takes the data of a live member and ignores the members in PC recovery.
        let accepts_sql = |i: &usize| self.nodes[*i].accepts_sql();
        let most_advanced = primary_data.or_else(|| most_advanced(&accepts_sql)).or_else(|| most_advanced(&with_state));
        self.last_view_seq += 1;
        let all: Vec<Uuid> = member_indices(members).map(|i| self.nodes[i].gcomm_uuid).collect();
        for i in member_indices(members) {
            let seq = self.last_view_seq;
            let node = &mut self.nodes[i];
            let origin_recorded = matches!(node.server, SimServerState::Live { origin_recorded: true, .. });
            let up_to_date = node.commits == most_advanced
                && !node.partial_sst
                && !matches!(node.server, SimServerState::Joining { .. });
            (node.synthetic_view, node.gvwstate_corrupt, node.promotion) = (None, false, None);
            node.saved_view = Some(SavedView {
                my_uuid: node.gcomm_uuid,
                seq,
                representative: node_gcomm_uuid(0),
                members: all.clone(),
                bootstrap: false,
            });
            if up_to_date {
                node.grastate = SimGrastate { has_state_uuid: true, ..SimGrastate::default() };
                node.server = SimServerState::Live { component: members, primary: true, origin_recorded };
                continue;
            }
            // Galera zeroes grastate.dat when it requests a state transfer, before any data arrives.
            node.grastate = SimGrastate::default();
            node.server = SimServerState::Joining { component: members };
            let needs_sst = node.commits.is_none() || node.partial_sst;
            (node.last_run.is_ist, node.last_run.is_sst) = (!needs_sst, needs_sst);
        }
        if !self.slow_transfers {
            member_indices(members).for_each(|i| self.complete_transfer(i));
        }
    }

    pub fn find_donor(&self, i: usize) -> Option<usize> {
        let SimServerState::Joining { component } = self.nodes[i].server else { return None };
        member_indices(component).find(|j| matches!(self.nodes[*j].server, SimServerState::Live { primary: true, .. }))
    }

    pub fn complete_transfer(&mut self, i: usize) {
        let (Some(donor), SimServerState::Joining { component }) = (self.find_donor(i), self.nodes[i].server) else {
            return;
        };
        self.copy_data_from_donor(donor, i);
        let node = &mut self.nodes[i];
        (node.grastate.has_state_uuid, node.last_run.transfer_complete) = (true, true);
        node.server = SimServerState::Live { component, primary: true, origin_recorded: false };
    }

    fn copy_data_from_donor(&mut self, donor: usize, i: usize) {
        let donor_data = self.nodes[donor].commits.clone().unwrap_or_default();
        let node = &mut self.nodes[i];
        // Galera silently overwrites any commits that the donor lacks.
        self.commits_overwritten |=
            !node.partial_sst && node.commits.as_ref().is_some_and(|own| !donor_data.starts_with(own));
        (node.commits, node.partial_sst, node.last_commit_flushed) = (Some(donor_data), false, true);
    }

    /// Reduces the component `before` to its `remaining` members, which either keep or lose quorum.
    fn shrink_component(&mut self, before: MemberBitset, remaining: MemberBitset, graceful: bool) {
        if remaining == 0 {
            return;
        }
        // A joiner has a vote too, and remains primary alone if all other members leave gracefully.
        let was_primary = member_indices(remaining).any(|i| match self.nodes[i].server {
            SimServerState::Live { primary, .. } => primary,
            SimServerState::Joining { .. } => graceful,
            SimServerState::Down | SimServerState::PcRecovering => false,
        });
        let quorum = was_primary && (graceful || 2 * remaining.count_ones() > before.count_ones());
        if self.slow_failure_detection && !graceful {
            for i in member_indices(remaining) {
                let node = &mut self.nodes[i];
                if matches!(node.server, SimServerState::Live { primary: true, .. }) && node.stale_view.is_none() {
                    node.stale_view = Some(StalePrimaryView { component: before, saved_view: node.saved_view.clone() });
                }
            }
        }
        if quorum {
            self.form_primary_component(remaining);
            return;
        }
        for i in member_indices(remaining) {
            match &mut self.nodes[i].server {
                SimServerState::Live { component, primary, .. } => (*component, *primary) = (remaining, false),
                SimServerState::Joining { component } => *component = remaining,
                SimServerState::Down | SimServerState::PcRecovering => {}
            }
        }
    }

    fn component_of(&self, i: usize) -> Option<MemberBitset> {
        match self.nodes[i].server {
            SimServerState::Live { component, .. } | SimServerState::Joining { component } => Some(component),
            SimServerState::Down | SimServerState::PcRecovering => None,
        }
    }

    /// Crashes the server of member `i`, which loses unflushed data if `loses_unflushed` is set. A joiner is left with
    /// partial or complete data, and `grastate.dat` does not show which.
    pub fn crash_server(&mut self, i: usize, loses_unflushed: bool) {
        if let (Some(donor), false) = (self.find_donor(i), loses_unflushed) {
            self.copy_data_from_donor(donor, i);
        }
        let group = self.component_of(i);
        let node = &mut self.nodes[i];
        match node.server {
            SimServerState::Joining { .. } if loses_unflushed && node.last_run.is_sst => {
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
        node.promotion = None;
        if let Some(group) = group {
            self.shrink_component(group, group & !(1 << i), false);
        }
    }

    /// Isolates member `i` with a weight that exceeds the rest of its component: it stays primary alone, and the others
    /// lose quorum.
    pub fn isolate_before_stop(&mut self, i: usize) {
        let Some(group) = self.component_of(i).filter(|group| *group != 1 << i) else { return };
        self.form_primary_component(1 << i);
        self.shrink_component(group, group & !(1 << i), false);
    }

    /// Shuts down the server of member `i`, and returns whether it was the last member of a primary component.
    /// Galera removes `gvwstate.dat` on a graceful shutdown, even without quorum.
    pub fn stop_server_gracefully(&mut self, i: usize) -> bool {
        let SimServerState::Live { component, primary, .. } = self.nodes[i].server else { return false };
        let remaining = component & !(1 << i);
        let alone = primary && remaining == 0;
        let node = &mut self.nodes[i];
        let seqno = node.commits.as_ref().map(|data| data.len() as u64);
        node.grastate = SimGrastate { has_state_uuid: true, seqno, safe_to_bootstrap: alone };
        (node.server, node.last_commit_flushed, node.saved_view, node.last_run.clean_shutdown) =
            (SimServerState::Down, true, None, true);
        (node.stale_view, node.promotion) = (None, None);
        self.shrink_component(component, remaining, primary);
        alone
    }

    /// Leaves each member of the component of `i` alone and without quorum, as a failed view change does.
    pub fn split_into_single_members(&mut self, i: usize) {
        let Some(group) = self.component_of(i).filter(|group| *group != 1 << i) else { return };
        member_indices(group).for_each(|j| self.shrink_component(group, 1 << j, false));
    }

    /// Splits the components that a partition divides, and merges those that are connected again.
    pub fn on_network_change(&mut self) {
        for i in 0..self.nodes.len() {
            if let Some(group) = self.component_of(i) {
                let reachable =
                    member_indices(group).filter(|j| self.has_galera_link(i, *j)).fold(0, |set, j| set | 1 << j);
                if reachable != group {
                    self.shrink_component(group, reachable, false);
                }
            }
        }
        self.merge_components();
    }

    /// Returns the members whose servers run, or last ran, with this Galera group name.
    fn members_in_group(&self, name: Option<&String>) -> MemberBitset {
        self.member_range().filter(|i| self.nodes[*i].group_name.as_ref() == name).fold(0, |set, i| set | 1 << i)
    }

    /// Merges connected components that have the same Galera group name.
    ///
    /// - An existing primary component admits all non-primary members and all members in PC recovery.
    /// - Non-primary members regain quorum once every member of their last primary view is present, even if some of
    ///   those are in PC recovery.
    /// - Members in PC recovery become primary once exactly the members of their saved view are present.
    pub fn merge_components(&mut self) {
        let groups: BTreeSet<Option<String>> = self.nodes.iter().map(|node| node.group_name.clone()).collect();
        for name in groups {
            self.merge_components_among(self.members_in_group(name.as_ref()));
        }
    }

    fn merge_components_among(&mut self, candidates: MemberBitset) {
        let reachable = |world: &SimWorld, wanted: fn(&SimServerState) -> bool| -> MemberBitset {
            let reached = |i: &usize| {
                (world.galera_link_healed || world.isolated_member != Some(*i)) && world.nodes[*i].vm == SimVmState::Up
            };
            member_indices(candidates)
                .filter(reached)
                .filter(|i| wanted(&world.nodes[*i].server))
                .fold(0, |set, i| set | 1 << i)
        };
        let present = reachable(self, |s| *s != SimServerState::Down);
        let primary = reachable(self, |s| matches!(s, SimServerState::Live { primary: true, .. }));
        if primary != 0 {
            if present != primary && member_indices(present).any(|i| self.component_of(i) != Some(present)) {
                self.form_primary_component(present);
            }
            return;
        }
        let live = reachable(self, |s| matches!(s, SimServerState::Live { .. } | SimServerState::Joining { .. }));
        // Members merge into one component even without quorum.
        for i in member_indices(live) {
            match &mut self.nodes[i].server {
                SimServerState::Live { component, primary: false, .. } | SimServerState::Joining { component } => {
                    *component = live
                }
                _ => {}
            }
        }
        let gvwstate = |i: usize| self.nodes[i].synthetic_view.as_ref().or(self.nodes[i].saved_view.as_ref());
        // A member that started without a saved view has a new UUID, which no view lists.
        let is_present = |name: &Uuid| {
            member_indices(present).any(|i| gvwstate(i).is_some() && self.nodes[i].gcomm_uuid.is_same_member(*name))
        };
        let last = member_indices(live).filter_map(|i| self.nodes[i].saved_view.as_ref()).max_by_key(|view| view.seq);
        let merged = last.is_some_and(|view| view.members.iter().all(is_present));
        let pc_recovered = member_indices(present).next().and_then(gvwstate).is_some_and(|view| {
            let agree =
                member_indices(present).all(|i| gvwstate(i).is_some_and(|peer_view| peer_view.is_same_view(view)));
            agree && view.members.len() == present.count_ones() as usize && view.members.iter().all(is_present)
        });
        let with_state = |node: &SimNode| node.server == SimServerState::PcRecovering || node.accepts_sql();
        if member_indices(present).any(|i| with_state(&self.nodes[i])) && (pc_recovered || merged) {
            self.form_primary_component(present);
            if live == 0 {
                self.set_view_bootstrap_flag(present);
            }
        }
    }

    /// Sets the `bootstrap` flag in the members' saved views, as Galera does after PC recovery or `pc.bootstrap`.
    pub fn set_view_bootstrap_flag(&mut self, members: MemberBitset) {
        for i in member_indices(members) {
            let node = &mut self.nodes[i];
            node.saved_view = node.saved_view.clone().map(|view| SavedView { bootstrap: true, ..view });
        }
    }
}
