//! Simulates the observations that the agents would report once Galera and the supervisors have noticed a failure.
//! Member state, saved views, maintenance mode and configuration keep their current values.

use galera::position::Position;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
use protocol::rules::bootstrap::plan::STABLE_VIEW_SECS;
use protocol::state::MemberState;
use protocol::types::datadir::{DatadirState, FileState};
use protocol::types::maintenance::{LocalMaintenanceRecords, OverrideAndCooldownStatus};
use protocol::types::observation::{
    Observation, PeerStatus, PollResult, SqlProbe, SupervisorPhase, SupervisorPollResult,
};
use protocol::types::position_status::{PositionSource, PositionStatus, UnknownPositionDetail, UnknownPositionReason};

use super::baseline::ForecastBaseline;
use super::scenario::FailureScenario;

/// Returns the status of all members after `failure`, as seen by an observer that can reach only `reachable`. A member
/// that lost power and is in `reachable` is simulated as just rebooted.
pub(super) fn simulate_peers_after_failure(
    baseline: &ForecastBaseline,
    failure: &FailureScenario,
    reachable: &[String],
) -> Vec<PeerStatus> {
    let primary = failure.partitions.iter().find(|partition| baseline.keeps_quorum(partition));
    let peer = |peer: &PeerStatus| {
        let name = &peer.member.name;
        if !reachable.contains(name) {
            return PeerStatus::from_poll_result(&peer.member, PollResult::NoResponse(String::new()));
        }
        let Some(mut o) = peer.observation().cloned() else { return peer.clone() };
        let has_quorum = primary.is_some_and(|partition| partition.contains(name));
        if let Some(wsrep) = o.wsrep.as_mut().filter(|_| baseline.voters.contains(name)) {
            // The view change that removes the failed members consumes a seqno.
            let seqno = baseline.position.seqno().saturating_add(u64::from(has_quorum));
            // Assume that a current donor has finished by then.
            (wsrep.last_committed, wsrep.local_state) = (Some(seqno), WsrepLocalState::Synced);
            o.position_status = PositionStatus::Known { position: baseline.position, source: PositionSource::LiveSql };
        }
        if !has_quorum {
            simulate_quorum_loss(&mut o);
        }
        if failure.powered_off.contains(name) {
            simulate_restart(&mut o);
        }
        if failure.lost_disks.contains(name) {
            simulate_disk_loss(&mut o);
        }
        PeerStatus::from_observation(&peer.member, o)
    };
    baseline.peers.iter().map(peer).collect()
}

/// Returns `peers` with the powered-off voters one commit ahead, as if it was in flight when the survivors lost quorum.
pub(super) fn with_failed_voters_one_commit_ahead(
    failure: &FailureScenario,
    baseline: &ForecastBaseline,
    peers: &[PeerStatus],
) -> Vec<PeerStatus> {
    let ahead = |peer: &PeerStatus| {
        let name = &peer.member.name;
        let mut o = peer
            .observation()
            .filter(|_| failure.powered_off.contains(name) && baseline.voters.contains(name))?
            .clone();
        let PositionStatus::Known { position, .. } = &mut o.position_status else { return None };
        *position = Position::new(position.state_uuid(), position.seqno().saturating_add(1))?;
        Some(PeerStatus::from_observation(&peer.member, o))
    };
    peers.iter().map(|peer| ahead(peer).unwrap_or_else(|| peer.clone())).collect()
}

/// Makes a member non-primary. Its `gvwstate.dat` is unchanged, because Galera saves only primary views.
fn simulate_quorum_loss(o: &mut Observation) {
    o.arbitrators.iter_mut().for_each(|arbitrator| arbitrator.status = None);
    let Some(wsrep) = o.wsrep.as_mut().filter(|w| w.is_primary()) else { return };
    (wsrep.cluster_status, wsrep.local_state, wsrep.ready) =
        (WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized, false);
    if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
        (supervisor.phase, supervisor.view_age_secs, supervisor.fence) =
            (SupervisorPhase::Serving, Some(STABLE_VIEW_SECS), None);
    }
}

/// Simulates a reboot. A supervisor that is stopped now stays stopped, because monit persists the unmonitored state.
fn simulate_restart(o: &mut Observation) {
    if let (Some(_), PositionStatus::Known { source, .. }) = (o.process.take(), &mut o.position_status) {
        *source = PositionSource::WsrepRecover;
    }
    if let Some(at) = o.position_status.position().filter(|_| o.member_state.sst_data_may_be_torn(None)) {
        let detail = UnknownPositionDetail::SstNotSynced(Ok(at)).to_string();
        o.position_status =
            PositionStatus::Unknown { reason: UnknownPositionReason::SstNotSynced, detail, upper_bound: Some(at) };
    }
    (o.wsrep, o.sql) = (None, SqlProbe::Closed { reason: String::new() });
    if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
        (supervisor.phase, supervisor.maintenance_gate) =
            (SupervisorPhase::Waiting, OverrideAndCooldownStatus::default());
        (supervisor.child, supervisor.fence, supervisor.view_age_secs) = (None, None, None);
    }
}

fn simulate_disk_loss(o: &mut Observation) {
    (o.position_status, o.member_state, o.maintenance) =
        (PositionStatus::Empty, MemberState::default(), LocalMaintenanceRecords::default());
    o.disk = DatadirState {
        read_error: None,
        initialized: true,
        has_user_databases: false,
        grastate: FileState::Absent,
        saved_view: FileState::Absent,
        gcache_state_uuid: None,
    };
}
