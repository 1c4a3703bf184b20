//! What is half done: shown before maintenance is switched on (H4), and left to a person where it is forced on
//! in the middle (H5).

use std::fmt;

use galera::wsrep::WsrepLocalState;

use super::ClusterMaintenance;
use crate::types::fence::Fence;
use crate::types::maintenance::{MaintenanceScope, UnfinishedOperation};
use crate::types::observation::{Observation, PeerStatus, StartMode, SupervisedServer, SupervisorPhase};

/// What a member is in the middle of. It travels as the sentence that it is in `words`.
#[derive(Debug, Clone, Copy)]
pub enum OperationInProgress<'a> {
    /// It is held.
    Fenced(&'a Fence),
    /// `mariadbd` is being stopped.
    Stopping,
    /// It joins, and has not caught up.
    Joining,
    /// It gives its state.
    Donating,
    /// Its join began, and has not ended in Synced.
    JoinIncomplete,
    /// The very first bootstrap began here, and has not ended in Synced.
    FirstBootstrapIncomplete,
    /// It receives its state by a script.
    ReceivingSst,
    /// It is being bootstrapped.
    Bootstrapping,
    /// It restores its saved view.
    PcRecovery,
    /// It was started to join.
    JoinStarted,
    /// `mariadbd` runs, and has not opened SQL.
    Starting,
    /// It has not been well since it was at this, when maintenance began.
    UnhealthySince(&'a str),
}

impl fmt::Display for OperationInProgress<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            OperationInProgress::Fenced(fence) => return write!(f, "held by {}: {}", fence.owner, fence.reason),
            OperationInProgress::UnhealthySince(earlier) => {
                return write!(f, "not well since maintenance began, when it was so: {earlier}");
            }
            OperationInProgress::Stopping => "mariadbd is being stopped",
            OperationInProgress::Joining => "it joins, and has not caught up",
            OperationInProgress::Donating => "it gives its state to another member, or to a backup",
            OperationInProgress::JoinIncomplete => "its join began, and has not ended in Synced",
            OperationInProgress::FirstBootstrapIncomplete => {
                "the very first bootstrap began here, and has not ended in Synced"
            }
            OperationInProgress::ReceivingSst => "it receives its state",
            OperationInProgress::Bootstrapping => "it is being bootstrapped, and has not opened SQL",
            OperationInProgress::PcRecovery => "it restores its saved view, and has not opened SQL",
            OperationInProgress::JoinStarted => "it joins, and has not opened SQL",
            OperationInProgress::Starting => "mariadbd runs, and has not opened SQL",
        })
    }
}

/// What members that the scope covers are in the middle of.
pub fn operations_in_progress(peers: &[PeerStatus], scope: &MaintenanceScope) -> Vec<UnfinishedOperation> {
    let covered = |o: &&Observation| match scope {
        MaintenanceScope::Cluster => true,
        MaintenanceScope::Member(name) => o.member.name == *name,
    };
    let observations = peers.iter().filter_map(PeerStatus::observation).filter(covered);
    observations
        .filter_map(|o| {
            Some(UnfinishedOperation { member: o.member.name.clone(), description: current_operation(o)?.to_string() })
        })
        .collect()
}

/// What is left undone: what members in maintenance are in the middle of, and what was noted when it was forced
/// on of members that are not well again.
pub fn unfinished_operations(peers: &[PeerStatus], is_healthy: impl Fn(&str) -> bool) -> Vec<UnfinishedOperation> {
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let mut unfinished: Vec<UnfinishedOperation> = operations_in_progress(peers, &MaintenanceScope::Cluster)
        .into_iter()
        .filter(|u| maintenance.active_for_member(&u.member).is_some())
        .collect();
    for recorded in maintenance.records().iter().flat_map(|record| &record.unfinished) {
        if !is_healthy(&recorded.member) && !unfinished.iter().any(|u| u.member == recorded.member) {
            unfinished.push(UnfinishedOperation {
                description: OperationInProgress::UnhealthySince(&recorded.description).to_string(),
                ..recorded.clone()
            });
        }
    }
    unfinished
}

/// What this member is in the middle of, if anything.
fn current_operation(observation: &Observation) -> Option<OperationInProgress<'_>> {
    let supervisor = observation.supervisor.status();
    if let Some(fence) = supervisor.and_then(|s| s.fence.as_ref()) {
        return Some(OperationInProgress::Fenced(fence));
    }
    match supervisor.map(|s| (s.phase, s.child.as_ref())) {
        Some((SupervisorPhase::Stopping, _)) => return Some(OperationInProgress::Stopping),
        Some((SupervisorPhase::Starting, child)) if observation.wsrep.is_none() => {
            return Some(startup_operation(observation, child));
        }
        _ => {}
    }
    match (&observation.wsrep, &observation.process) {
        (Some(wsrep), _) if wsrep.is_primary() => match wsrep.local_state {
            WsrepLocalState::Joining | WsrepLocalState::Joined => Some(OperationInProgress::Joining),
            WsrepLocalState::Donor if !wsrep.desync => Some(OperationInProgress::Donating),
            _ => None,
        },
        (None, None) if observation.member_state.pending_join.is_some() => Some(OperationInProgress::JoinIncomplete),
        (None, None) if observation.member_state.first_bootstrap_pending => {
            Some(OperationInProgress::FirstBootstrapIncomplete)
        }
        _ => None,
    }
}

fn startup_operation(observation: &Observation, child: Option<&SupervisedServer>) -> OperationInProgress<'static> {
    let transfer = observation.process.as_ref().is_some_and(|p| p.has_sst_script);
    match child.map(|c| c.start_mode) {
        _ if transfer => OperationInProgress::ReceivingSst,
        Some(StartMode::Bootstrap) => OperationInProgress::Bootstrapping,
        Some(StartMode::PcRecovery) => OperationInProgress::PcRecovery,
        Some(StartMode::Join) => OperationInProgress::JoinStarted,
        Some(StartMode::Adopted) | None => OperationInProgress::Starting,
    }
}
