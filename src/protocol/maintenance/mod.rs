//! Maintenance: what nobody does by itself while a person works on the cluster (H1). This is the only place
//! that answers whether something is allowed then.
//!
//! Each member keeps the notices on its persistent disk, and hears of the others'. What counts is what all that
//! are seen say together: the newest word on each scope, and a member that cannot read its notices counts as one
//! that says ON. So it fails closed, also where a member was away when it was switched on.
//!
//! | in maintenance | |
//! |---|---|
//! | goes on | observing, diagnosing, journal, health; a running `mariadbd`, and its adoption; BOSH's stop and drain |
//! | only by name | starting a member, orders to it, going on from a member that a person chose |
//! | never by itself | starting or restarting `mariadbd`, recovery, bootstrap, promotion, giving a start up |

pub mod gate;
mod in_progress;
#[cfg(test)]
pub mod tests;

use std::fmt;
use std::sync::Arc;

pub use self::in_progress::{OperationInProgress, operations_in_progress, unfinished_operations};
use crate::types::maintenance::{
    LocalMaintenance, MaintenanceGateStatus, MaintenanceRecord, MaintenanceRecords, MaintenanceScope,
};
use crate::types::observation::{Observation, PeerStatus, PollResult, SupervisorPoll};

/// So many looks at the others come after maintenance before anything is done by itself.
pub const COOLDOWN_POLLS: u8 = 3;

/// What somebody is about to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GatedAction {
    /// Start `mariadbd`: to join, to restore the saved view, or for the very first cluster.
    Start,
    /// End a `mariadbd` that leads nowhere, and decide anew.
    AbortStart,
    /// Obey an order: be held, stopped, started or promoted by it.
    AcceptCommand,
    /// Bring the cluster back, by a new incarnation; it holds all members that are seen.
    Bootstrap,
}

/// By whom.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActionInitiator {
    /// By the programs themselves, or by somebody who does not know of the maintenance.
    Automatic,
    /// By a person who named the member and knows of it, or by BOSH for one.
    Operator,
}

/// A maintenance that is in force.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ActiveMaintenance {
    /// This notice says so.
    On(MaintenanceRecord),
    /// What this member knows of maintenance cannot be read, which counts as on.
    Unreadable {
        /// The member.
        member: String,
        /// Why it cannot be read.
        reason: String,
    },
}

impl fmt::Display for ActiveMaintenance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ActiveMaintenance::On(record) => record.fmt(f),
            ActiveMaintenance::Unreadable { member, reason } => write!(
                f,
                "what {member} knows of maintenance cannot be read ({reason}), which counts as on; `{}` sets that aside",
                MaintenanceScope::Cluster.end_command()
            ),
        }
    }
}

/// What keeps a member from doing something by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlockedByMaintenance {
    /// Maintenance is on.
    Active(ActiveMaintenance),
    /// It has just ended: so many looks come first.
    Cooldown(u8),
}

impl fmt::Display for BlockedByMaintenance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BlockedByMaintenance::Active(reason) => {
                write!(f, "{reason}, so nothing is started or recovered automatically")
            }
            BlockedByMaintenance::Cooldown(polls) => write!(
                f,
                "maintenance has just ended: automatic recovery resumes after {polls} more check{}",
                if *polls == 1 { "" } else { "s" }
            ),
        }
    }
}

/// Maintenance as all that are seen tell of it together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterMaintenance {
    records: MaintenanceRecords,
    /// Who cannot read its notices, and why.
    read_errors: Vec<(String, String)>,
    /// Who is seen.
    reachable: Vec<String>,
}

impl ClusterMaintenance {
    /// Of everybody who is seen.
    pub fn from_observations<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> ClusterMaintenance {
        observations.into_iter().fold(ClusterMaintenance::default(), |mut maintenance, o| {
            maintenance.merge_member(&o.member.name, &o.maintenance);
            maintenance
        })
    }

    /// Of what one member keeps, where no other is asked.
    pub fn from_member(name: &str, local: &LocalMaintenance) -> ClusterMaintenance {
        let mut maintenance = ClusterMaintenance::default();
        maintenance.merge_member(name, local);
        maintenance
    }

    /// Takes in what one more member keeps.
    pub fn merge_member(&mut self, name: &str, local: &LocalMaintenance) {
        self.records = std::mem::take(&mut self.records).merged_with(&local.records);
        self.read_errors.extend(local.read_error.iter().map(|reason| (name.to_owned(), reason.clone())));
        self.reachable.push(name.to_owned());
    }

    /// The last word on each scope.
    pub fn records(&self) -> &MaintenanceRecords {
        &self.records
    }

    /// Who cannot read its notices, and why.
    pub fn read_errors(&self) -> &[(String, String)] {
        &self.read_errors
    }

    /// What maintenance covers; what cannot be read covers the whole cluster.
    pub fn active_scopes(&self) -> Vec<MaintenanceScope> {
        let mut scopes: Vec<MaintenanceScope> =
            self.records.iter().filter(|record| record.is_on()).map(|record| record.scope.clone()).collect();
        if !self.read_errors.is_empty() && !scopes.contains(&MaintenanceScope::Cluster) {
            scopes.push(MaintenanceScope::Cluster);
        }
        scopes
    }

    /// Why this member is in maintenance, if it is.
    pub fn active_for_member(&self, member: &str) -> Option<ActiveMaintenance> {
        let active = |scope: &MaintenanceScope| {
            self.records.for_scope(scope).filter(|record| record.is_on()).cloned().map(ActiveMaintenance::On)
        };
        active(&MaintenanceScope::Cluster).or_else(|| active(&MaintenanceScope::Member(member.to_owned()))).or_else(
            || {
                let (member, reason) = self.read_errors.first()?.clone();
                Some(ActiveMaintenance::Unreadable { member, reason })
            },
        )
    }

    /// Why any member that is seen is in maintenance, if one is.
    fn active_for_any_member(&self) -> Option<ActiveMaintenance> {
        self.reachable.iter().find_map(|name| self.active_for_member(name))
    }
}

/// May this member do this, or have it done to it?
pub fn check_action_allowed(
    action: GatedAction,
    initiator: ActionInitiator,
    member: &str,
    maintenance: &ClusterMaintenance,
) -> Result<(), ActiveMaintenance> {
    let active = match (action, initiator) {
        (_, ActionInitiator::Operator) => None,
        (GatedAction::Start | GatedAction::AbortStart | GatedAction::AcceptCommand, ActionInitiator::Automatic) => {
            maintenance.active_for_member(member)
        }
        (GatedAction::Bootstrap, ActionInitiator::Automatic) => maintenance.active_for_any_member(),
    };
    active.map_or(Ok(()), Err)
}

/// Whether this member, down as it is, starts when its turn comes.
pub fn check_start_allowed(
    observation: &Observation,
    maintenance: &ClusterMaintenance,
) -> Result<(), ActiveMaintenance> {
    check_action_allowed(GatedAction::Start, initiator_for(observation), &observation.member.name, maintenance)
}

/// A permit is for the member that it names: what concerns all members is nobody's to permit this way.
fn initiator_for(observation: &Observation) -> ActionInitiator {
    let has_override = gate_status(observation).is_some_and(|s| s.override_owner.is_some());
    if has_override { ActionInitiator::Operator } else { ActionInitiator::Automatic }
}

fn gate_status(observation: &Observation) -> Option<&MaintenanceGateStatus> {
    observation.supervisor.status().map(|s| &s.maintenance_gate)
}

/// What keeps the member `own` from doing this by itself now, if anything.
pub fn maintenance_blocks(
    action: GatedAction,
    own: &Observation,
    others: &[PeerStatus],
) -> Option<BlockedByMaintenance> {
    let maintenance = ClusterMaintenance::from_observations(
        std::iter::once(own).chain(others.iter().filter_map(PeerStatus::observation)),
    );
    let initiator = if action == GatedAction::Bootstrap { ActionInitiator::Automatic } else { initiator_for(own) };
    match (check_action_allowed(action, initiator, &own.member.name, &maintenance), gate_status(own)) {
        (Err(reason), _) => Some(BlockedByMaintenance::Active(reason)),
        (Ok(()), Some(gate)) if initiator == ActionInitiator::Automatic && gate.cooldown_polls_left > 0 => {
            Some(BlockedByMaintenance::Cooldown(gate.cooldown_polls_left))
        }
        _ => None,
    }
}

/// The same without any maintenance: what would be then.
pub fn without_maintenance(observation: &Observation) -> Observation {
    with_records(observation, MaintenanceRecords::default())
}

/// The same of what is seen.
pub fn peers_without_maintenance(peers: &[PeerStatus]) -> Vec<PeerStatus> {
    peers_with_records(peers, &MaintenanceRecords::default())
}

fn with_records(observation: &Observation, records: MaintenanceRecords) -> Observation {
    let mut observation = observation.clone();
    observation.maintenance =
        LocalMaintenance { records, read_error: None, read_at_unix_secs: observation.maintenance.read_at_unix_secs };
    if let SupervisorPoll::Present(supervisor) = &mut observation.supervisor {
        supervisor.maintenance_gate = MaintenanceGateStatus::default();
    }
    observation
}

pub fn peers_with_records(peers: &[PeerStatus], records: &MaintenanceRecords) -> Vec<PeerStatus> {
    let replace_records = |peer: &PeerStatus| match &peer.poll_result {
        PollResult::Ok(o) => {
            PeerStatus { poll_result: PollResult::Ok(Arc::new(with_records(o, records.clone()))), ..peer.clone() }
        }
        _ => peer.clone(),
    };
    peers.iter().map(replace_records).collect()
}
