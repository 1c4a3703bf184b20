//! Maintenance mode, which suspends automatic actions while an operator works on the cluster. This module decides
//! about starts and recoveries. `docs/development/protocol.md` lists what the mode does to every other automatic action.
//!
//! Each member stores the maintenance records on its persistent disk and learns those of its peers. The effective state
//! is the newest record per scope among all reachable members, so a member that was down when maintenance mode was
//! turned on still obeys it. A member that cannot read its records uses its peers' copies, so a
//! failed disk never changes what another member may do. Only if no copy can be read, nothing starts automatically.
//!
//! | During maintenance | Actions |
//! |---|---|
//! | Unaffected | Polling, diagnosis, journal, health checks; a running `mariadbd` and its adoption; BOSH stop, drain |
//! | Only on the operator's request | Starting a named member, sending it commands, bootstrapping a named member |
//! | Never automatic | Starting or restarting `mariadbd`, recovery, bootstrap, aborting a start |
//!
//! [`gate`] holds a supervisor's override and cooldown.

pub mod gate;
#[cfg(test)]
pub mod tests;

use std::fmt;
use std::sync::Arc;

use crate::types::maintenance::{
    LocalMaintenanceRecords, MaintenanceRecord, MaintenanceRecords, MaintenanceScope, OverrideAndCooldownStatus,
};
use crate::types::observation::{Observation, PeerStatus, PollResult, SupervisorPollResult};

/// Number of peer polls after maintenance mode ends before automatic actions resume.
pub const COOLDOWN_POLLS: u8 = 3;

/// An action that maintenance mode can block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MaintenanceGatedAction {
    /// Start `mariadbd`, for a join, a PC recovery or the first deploy.
    Start,
    /// Stop a `mariadbd` whose startup cannot succeed, in order to choose a start mode again.
    AbortStart,
    /// Accept a coordinator's command to fence, stop or start the member.
    AcceptCommand,
    /// Coordinate a bootstrap, which fences all reachable members and starts a new epoch.
    Bootstrap,
}

/// The origin of an action, which determines whether maintenance mode blocks it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActionInitiator {
    /// Automatic recovery, or a caller that has not acknowledged maintenance mode.
    Automatic,
    /// An operator who named the member and acknowledged maintenance mode, or BOSH acting on the operator's behalf.
    Operator,
}

/// The reason why maintenance mode is in effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ActiveMaintenanceReason {
    On(MaintenanceRecord),
    /// No reachable member can read its maintenance records. Holds one of them and its error.
    Unreadable {
        member: String,
        reason: String,
    },
}

impl fmt::Display for ActiveMaintenanceReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ActiveMaintenanceReason::On(record) => record.fmt(f),
            ActiveMaintenanceReason::Unreadable { member, reason } => write!(
                f,
                "the maintenance state of {member} cannot be read ({reason}), and no other copy is reachable, so \
                 maintenance counts as on; `{}` resets it",
                MaintenanceScope::Cluster.maintenance_off_command()
            ),
        }
    }
}

/// The reason why maintenance mode blocks an automatic action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlockedByMaintenance {
    Active(ActiveMaintenanceReason),
    /// Maintenance mode has just ended, and this many polls remain before automatic actions resume.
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

/// The effective maintenance state, merged from the records of all reachable members.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterMaintenance {
    records: MaintenanceRecords,
    /// The name and error of each member that cannot read its maintenance records.
    read_errors: Vec<(String, String)>,
    reachable: Vec<String>,
}

impl ClusterMaintenance {
    pub fn from_observations<'a>(observations: impl IntoIterator<Item = &'a Observation>) -> ClusterMaintenance {
        observations.into_iter().fold(ClusterMaintenance::default(), |mut maintenance, o| {
            maintenance.merge_member(&o.member.name, &o.maintenance);
            maintenance
        })
    }

    /// Builds the maintenance state from a single member's records, without consulting its peers.
    pub fn from_member(name: &str, local: &LocalMaintenanceRecords) -> ClusterMaintenance {
        let mut maintenance = ClusterMaintenance::default();
        maintenance.merge_member(name, local);
        maintenance
    }

    pub fn merge_member(&mut self, name: &str, local: &LocalMaintenanceRecords) {
        self.records = std::mem::take(&mut self.records).merged_with(&local.records);
        self.read_errors.extend(local.read_error.iter().map(|reason| (name.to_owned(), reason.clone())));
        self.reachable.push(name.to_owned());
    }

    /// Returns the newest maintenance record for each scope.
    pub fn records(&self) -> &MaintenanceRecords {
        &self.records
    }

    /// Returns the name and error of each member that cannot read its maintenance records.
    pub fn read_errors(&self) -> &[(String, String)] {
        &self.read_errors
    }

    /// Returns the scopes that are in maintenance mode. The whole cluster is if no copy of the records can be read.
    pub fn active_scopes(&self) -> Vec<MaintenanceScope> {
        let mut scopes: Vec<MaintenanceScope> =
            self.records.iter().filter(|record| record.is_on()).map(|record| record.scope.clone()).collect();
        if self.without_readable_copy().is_some() && !scopes.contains(&MaintenanceScope::Cluster) {
            scopes.push(MaintenanceScope::Cluster);
        }
        scopes
    }

    /// Returns the reason why `member` is in maintenance mode, or `None` if it is not.
    pub fn active_for_member(&self, member: &str) -> Option<ActiveMaintenanceReason> {
        self.active_records(member).next().cloned().map(ActiveMaintenanceReason::On)
    }

    /// Returns whether `member` is in maintenance mode, and before its planned end. `now` is Unix time in seconds.
    pub fn is_within_planned_time(&self, member: &str, now: u64) -> bool {
        self.active_records(member).any(|record| !record.is_expired(now))
    }

    fn active_records(&self, member: &str) -> impl Iterator<Item = &MaintenanceRecord> {
        let scopes = [MaintenanceScope::Cluster, MaintenanceScope::Member(member.to_owned())];
        scopes.into_iter().filter_map(|scope| self.records.for_scope(&scope)).filter(|record| record.is_on())
    }

    fn without_readable_copy(&self) -> Option<ActiveMaintenanceReason> {
        let (member, reason) = self.read_errors.first()?.clone();
        (self.read_errors.len() == self.reachable.len())
            .then_some(ActiveMaintenanceReason::Unreadable { member, reason })
    }

    /// Returns the reason why maintenance mode or its cooldown blocks `action` on `member`, if it does. `gate` holds
    /// that member's override and cooldown.
    pub fn block_reason(
        &self,
        action: MaintenanceGatedAction,
        member: &str,
        gate: Option<&OverrideAndCooldownStatus>,
    ) -> Option<BlockedByMaintenance> {
        let initiator =
            if action == MaintenanceGatedAction::Bootstrap { ActionInitiator::Automatic } else { initiator_for(gate) };
        match (check_maintenance_allows_action(action, initiator, member, self), gate) {
            (Err(reason), _) => Some(BlockedByMaintenance::Active(reason)),
            (Ok(()), Some(gate)) if initiator == ActionInitiator::Automatic && gate.cooldown_polls_left > 0 => {
                Some(BlockedByMaintenance::Cooldown(gate.cooldown_polls_left))
            }
            _ => None,
        }
    }

    fn active_for_any_member(&self) -> Option<ActiveMaintenanceReason> {
        self.reachable.iter().find_map(|name| self.active_for_member(name))
    }
}

/// Checks whether maintenance mode allows `action` on `member`. Operator actions are always allowed. An automatic
/// bootstrap is blocked if any reachable member is in maintenance mode, because it would fence that member.
pub fn check_maintenance_allows_action(
    action: MaintenanceGatedAction,
    initiator: ActionInitiator,
    member: &str,
    maintenance: &ClusterMaintenance,
) -> Result<(), ActiveMaintenanceReason> {
    let active = match action {
        _ if initiator == ActionInitiator::Operator => None,
        MaintenanceGatedAction::AbortStart | MaintenanceGatedAction::AcceptCommand => {
            maintenance.active_for_member(member)
        }
        MaintenanceGatedAction::Start => maintenance.active_for_member(member).or(maintenance.without_readable_copy()),
        MaintenanceGatedAction::Bootstrap => {
            maintenance.active_for_any_member().or(maintenance.without_readable_copy())
        }
    };
    active.map_or(Ok(()), Err)
}

/// Checks whether maintenance mode allows the observed member to start, taking its override into account.
pub fn check_maintenance_allows_start(
    observation: &Observation,
    maintenance: &ClusterMaintenance,
) -> Result<(), ActiveMaintenanceReason> {
    check_maintenance_allows_action(
        MaintenanceGatedAction::Start,
        initiator_for(gate_status(observation)),
        &observation.member.name,
        maintenance,
    )
}

/// Returns who counts as the initiator of a member's action: `Operator` if the member has a maintenance override. An
/// override covers only that member, so it must not be used to allow a cluster-wide bootstrap.
fn initiator_for(gate: Option<&OverrideAndCooldownStatus>) -> ActionInitiator {
    let has_override = gate.is_some_and(|s| s.override_owner.is_some());
    if has_override { ActionInitiator::Operator } else { ActionInitiator::Automatic }
}

fn gate_status(observation: &Observation) -> Option<&OverrideAndCooldownStatus> {
    observation.supervisor.status().map(|s| &s.maintenance_gate)
}

/// Returns the reason why maintenance mode or its cooldown blocks `action` on the local member `own`, if it does.
pub fn maintenance_block_reason(
    action: MaintenanceGatedAction,
    own: &Observation,
    others: &[PeerStatus],
) -> Option<BlockedByMaintenance> {
    let maintenance = ClusterMaintenance::from_observations(
        std::iter::once(own).chain(others.iter().filter_map(PeerStatus::observation)),
    );
    maintenance.block_reason(action, &own.member.name, gate_status(own))
}

/// Returns a copy of `observation` with maintenance mode off, to predict what the member would do without it.
pub fn copy_with_maintenance_off(observation: &Observation) -> Observation {
    with_records(observation, MaintenanceRecords::default())
}

/// Returns a copy of `peers` with maintenance mode off on every member.
pub fn copy_peers_with_maintenance_off(peers: &[PeerStatus]) -> Vec<PeerStatus> {
    copy_peers_with_maintenance_records(peers, &MaintenanceRecords::default())
}

fn with_records(observation: &Observation, records: MaintenanceRecords) -> Observation {
    let mut observation = observation.clone();
    observation.maintenance = LocalMaintenanceRecords {
        records,
        read_error: None,
        read_at_unix_secs: observation.maintenance.read_at_unix_secs,
    };
    if let SupervisorPollResult::Present(supervisor) = &mut observation.supervisor {
        supervisor.maintenance_gate = OverrideAndCooldownStatus::default();
    }
    observation
}

/// Returns a copy of `peers` in which every reachable member has the given maintenance records, and no override or
/// cooldown.
pub fn copy_peers_with_maintenance_records(peers: &[PeerStatus], records: &MaintenanceRecords) -> Vec<PeerStatus> {
    let replace_records = |peer: &PeerStatus| match &peer.poll_result {
        PollResult::Ok(o) => {
            PeerStatus { poll_result: PollResult::Ok(Arc::new(with_records(o, records.clone()))), ..peer.clone() }
        }
        _ => peer.clone(),
    };
    peers.iter().map(replace_records).collect()
}
