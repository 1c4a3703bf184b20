//! Lists the operations that members are in the middle of. They are shown before maintenance mode is turned on, and are
//! left to the operator if it is forced on regardless.

use std::fmt;

use galera::wsrep::WsrepLocalState;
use protocol::maintenance::ClusterMaintenance;
use protocol::types::fence::Fence;
use protocol::types::maintenance::{MaintenanceScope, UnfinishedOperation};
use protocol::types::observation::{Observation, PeerStatus, StartMode, SupervisedServerStatus, SupervisorPhase};

/// An operation that a member has started but not finished. Only its `Display` text is stored or sent to peers.
#[derive(Debug, Clone, Copy)]
pub enum OperationInProgress<'a> {
    Fenced(&'a Fence),
    Stopping,
    /// The member is in the primary component but not yet Synced.
    Joining,
    Donating,
    /// The member's `mariadbd` is down, and its last join never reached Synced.
    JoinIncomplete,
    /// The member's `mariadbd` is down, and its first-deploy bootstrap never reached Synced.
    FirstBootstrapIncomplete,
    ReceivingSst,
    Bootstrapping,
    PcRecovery,
    /// The member's `mariadbd` was started to join and does not accept SQL connections yet.
    JoinStarted,
    Starting,
    /// The member has been unhealthy since maintenance mode interrupted the described operation.
    UnhealthySince(&'a str),
}

impl fmt::Display for OperationInProgress<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            OperationInProgress::Fenced(fence) => return write!(f, "fenced by {}: {}", fence.owner, fence.reason),
            OperationInProgress::UnhealthySince(earlier) => {
                return write!(f, "unhealthy since maintenance began; state at that time: {earlier}");
            }
            OperationInProgress::Stopping => "mariadbd is being stopped",
            OperationInProgress::Joining => "joining, not yet Synced",
            OperationInProgress::Donating => "acting as donor for another member or a backup",
            OperationInProgress::JoinIncomplete => "join started but never reached Synced",
            OperationInProgress::FirstBootstrapIncomplete => "first bootstrap started but never reached Synced",
            OperationInProgress::ReceivingSst => "receiving an SST",
            OperationInProgress::Bootstrapping => "bootstrapping, not yet accepting SQL",
            OperationInProgress::PcRecovery => "in PC recovery, not yet accepting SQL",
            OperationInProgress::JoinStarted => "joining, not yet accepting SQL",
            OperationInProgress::Starting => "mariadbd is starting, not yet accepting SQL",
        })
    }
}

/// Returns the operations in progress on the reachable members within `scope`.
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

/// Returns the operations that maintenance mode leaves unfinished: those in progress on members in maintenance, and
/// those recorded when it was forced on, for members that are still unhealthy.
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
        (None, None) if observation.member_state.join.pending.is_some() => Some(OperationInProgress::JoinIncomplete),
        (None, None) if observation.member_state.bootstrap.first_deploy_pending => {
            Some(OperationInProgress::FirstBootstrapIncomplete)
        }
        _ => None,
    }
}

fn startup_operation(
    observation: &Observation,
    child: Option<&SupervisedServerStatus>,
) -> OperationInProgress<'static> {
    let transfer = observation.process.as_ref().is_some_and(|p| p.has_sst_script);
    match child.map(|c| c.start_mode) {
        _ if transfer => OperationInProgress::ReceivingSst,
        Some(StartMode::Bootstrap) => OperationInProgress::Bootstrapping,
        Some(StartMode::PcRecovery) => OperationInProgress::PcRecovery,
        Some(StartMode::Join) => OperationInProgress::JoinStarted,
        Some(StartMode::Adopted) | None => OperationInProgress::Starting,
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::WsrepClusterStatus;
    use protocol::fixtures::*;
    use protocol::state::PendingJoin;
    use protocol::types::observation::{SupervisedServerStatus, SupervisorPollResult};

    use super::*;

    // Covers: H4
    #[test]
    fn operations_in_progress_are_listed() {
        let started = |start_mode| {
            running(1, 9).with(|o| {
                if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                    s.child = Some(SupervisedServerStatus::new(9, start_mode, 1));
                }
            })
        };
        let broken = down_member(1, 9).with(|o| {
            o.member_state.join.pending =
                Some(PendingJoin { start_position: None, target_epoch_id: None, ..PendingJoin::default() })
        });
        let donor = primary_member(1, 9, &[0, 1]).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
        let transfer = running(1, 9).with(|o| o.process.as_mut().unwrap().has_sst_script = true);
        for (o, expected) in [
            (primary_member(1, 9, &[1]), None),
            (down_member(1, 9), None),
            (down_member(1, 9).fenced(), Some("fenced by bootstrap errand on mysql/0")),
            (primary_member(1, 9, &[1]).with_phase(SupervisorPhase::Stopping), Some("being stopped")),
            (started(StartMode::Join), Some("joining")),
            (started(StartMode::Bootstrap), Some("bootstrapping")),
            (started(StartMode::PcRecovery), Some("in PC recovery")),
            (transfer, Some("receiving an SST")),
            (donor, Some("acting as donor")),
            (broken, Some("join started")),
            (
                down_member(1, 9).with(|o| o.member_state.bootstrap.first_deploy_pending = true),
                Some("first bootstrap started"),
            ),
        ] {
            let peers = [reachable(primary_member(0, 9, &[0])), reachable(o), unreachable_peer(2)];
            for scope in [MaintenanceScope::Cluster, member_maintenance_scope(1)] {
                let found = operations_in_progress(&peers, &scope);
                assert_eq!(found.len(), usize::from(expected.is_some()), "{found:?}");
                assert!(expected.is_none_or(|e| found[0].to_string().contains(e)), "{expected:?}: {found:?}");
            }
            assert!(operations_in_progress(&peers, &member_maintenance_scope(0)).is_empty());
        }
    }

    // Covers: H4
    #[test]
    fn transfer_is_in_progress_only_in_a_primary_component() {
        let in_state = |status, state| primary_of_three(1).with_wsrep_state(status, state);
        let rows = [
            (in_state(WsrepClusterStatus::Primary, WsrepLocalState::Joined), 1, "catching up"),
            (
                in_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor).with_wsrep(|w| w.desync = true),
                0,
                "desynced manually",
            ),
            (in_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Donor), 0, "non-primary"),
        ];
        check_all_rows(rows, |(observation, listed, case)| {
            assert_eq!(
                operations_in_progress(&[reachable(observation)], &MaintenanceScope::Cluster).len(),
                listed,
                "{case}"
            )
        });
    }
}
