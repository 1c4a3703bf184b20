//! Simulated arbitrator: the production rule starts and stops a node that has a position and a vote, but no data.

use galera::garbd_log::GarbdComponent;
use protocol::rules::arbitrator::{ArbitratorDecision, GarbdState, decide_arbitrator_action, garbd_kill_reason};
use protocol::types::arbitrator::{ArbitratorPollResult, ArbitratorStatus};

use crate::world::{SimServerState, SimVmState, SimWorld, member_indices};
use crate::{OverridableRules, observe};

pub const ARBITRATOR_NAME: &str = "arbitrator/0";

impl SimWorld {
    /// Returns the state of the `garbd` on node `i`; `None` if it is not running.
    fn garbd_state(&self, i: usize) -> Option<GarbdState> {
        let node = &self.nodes[i];
        let component = self.component_of(i)?;
        let mut peers = member_indices(component & !(1 << i)).peekable();
        Some(GarbdState {
            group_name: node.group_name.clone().unwrap_or_else(|| OverridableRules::cluster_for(self).name.clone()),
            component: Some(GarbdComponent { is_primary: node.group.has_quorum, voter_count: component.count_ones() }),
            // The model has no clock, so every grace period has passed.
            component_age_secs: 3600,
            peers_are_all_joiners: peers.peek().is_some()
                && peers.all(|j| matches!(self.nodes[j].server, SimServerState::Joining { .. })),
            fatal_error: None,
            is_listening: true,
        })
    }

    /// Lets the arbitrator on node `i` poll the members, and start or stop `garbd`.
    pub fn run_arbitrator(&mut self, i: usize) {
        let (cluster, garbd) = (OverridableRules::cluster_for(self), self.garbd_state(i));
        match (decide_arbitrator_action(cluster, &observe::poll_all_members(self, i), garbd.as_ref()), garbd) {
            (ArbitratorDecision::Join { group_name, .. }, _) => {
                let node = &mut self.nodes[i];
                (node.commits, node.saved_view) = (None, None);
                node.group_name = Some(group_name).filter(|name| *name != cluster.name);
                self.join_primary_component(i);
            }
            (ArbitratorDecision::Stop(reason), Some(garbd)) => match garbd_kill_reason(&garbd, Some(&reason)) {
                Some(_) => self.crash_server(i, false),
                None => _ = self.stop_server_gracefully(i),
            },
            _ => {}
        }
    }

    /// Returns the answer that the agent of `member` gets from the arbitrator on node `i`.
    pub fn poll_arbitrator(&self, member: usize, i: usize) -> ArbitratorPollResult {
        let is_reachable = self.nodes[i].vm == SimVmState::Up && self.are_connected(member, i);
        let garbd = self.garbd_state(i);
        let status = is_reachable.then(|| ArbitratorStatus {
            name: ARBITRATOR_NAME.to_owned(),
            id: String::new(),
            component: garbd.as_ref().and_then(|garbd| garbd.component),
            group_name: garbd.map(|garbd| garbd.group_name),
            detail: String::new(),
        });
        ArbitratorPollResult { name: ARBITRATOR_NAME.to_owned(), status, unreachable_reason: None }
    }
}
