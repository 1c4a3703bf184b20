//! Converts the state of the model into the production observation types that agents and supervisors report.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;

use galera::grastate::Grastate;
use galera::gvwstate::SavedView;
use galera::log_markers::LogMarkerKind;
use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
use galera::wsrep_recover::RecoveredPosition;
use protocol::fixtures::{STATE_UUID, down_member, member, primary_member, refusing_peer, running, unreachable_peer};
use protocol::rules::position::{
    DatadirInspection, LastRunEvidence, determine_offline_position, has_unrecorded_bootstrap, joint_view_never_formed,
};
use protocol::state::DatadirFingerprint;
use protocol::types::datadir::{DatadirState, FileState};
use protocol::types::observation::{Observation, PeerStatus, PollResult, PortProbe, SqlProbe, SupervisorPhase};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};

use crate::world::{CopyOnWrite, MemberBitset, SimNode, SimServerState, SimVmState, SimWorld, member_indices};

pub fn grastate_file(node: &SimNode) -> FileState<Grastate> {
    if node.commits.is_none() {
        return FileState::Absent;
    }
    FileState::Present(Grastate {
        version: String::new(),
        uuid: if node.grastate.has_state_uuid { node.state_uuid() } else { Uuid::NIL },
        seqno: node.grastate.seqno.map_or(-1, |seqno| i64::try_from(seqno).unwrap()),
        safe_to_bootstrap: node.grastate.safe_to_bootstrap,
    })
}

fn disk_snapshot(node: &SimNode) -> DatadirState {
    DatadirState {
        read_error: None,
        initialized: true,
        has_user_databases: node.commits.is_some(),
        grastate: grastate_file(node),
        saved_view: gvwstate_file(node),
        gcache_state_uuid: node.commits.is_some().then_some(node.state_uuid()),
    }
}

pub fn gvwstate_file(node: &SimNode) -> FileState<SavedView> {
    let none = if node.gvwstate_corrupt { FileState::Corrupt(String::new()) } else { FileState::Absent };
    reported_view(node).cloned().map_or(none, FileState::Present)
}

/// Returns the saved view that an observer would read now, which is outdated until Galera detects lost members.
pub fn reported_view(node: &SimNode) -> Option<&SavedView> {
    node.stale_view.as_ref().map_or(node.saved_view.as_ref(), |stale| stale.saved_view.as_ref())
}

/// Returns the component that the server reports and whether it claims to be primary; `None` if SQL is unavailable.
pub fn reported_component(node: &SimNode) -> Option<(MemberBitset, bool)> {
    match (&node.stale_view, node.server) {
        (Some(stale), _) => Some((stale.component, true)),
        (None, SimServerState::Live { component, primary, .. }) => Some((component, primary)),
        _ => None,
    }
}

pub fn datadir_fingerprint(node: &SimNode) -> DatadirFingerprint {
    let commits = node.commits.iter().flatten();
    DatadirFingerprint(
        commits.fold(u64::from(node.partial_sst), |fingerprint, commit| fingerprint * 16 + u64::from(*commit)),
    )
}

/// Returns the result of the supervisor's inspection of a stopped member's data directory.
pub fn inspect_datadir(node: &SimNode) -> DatadirInspection {
    let (disk, member_state, run) = (disk_snapshot(node), &node.member_state, node.last_run);
    let logged = |kind| match kind {
        LogMarkerKind::StartedAsNewCluster => run.bootstrap_seqno.is_some(),
        LogMarkerKind::StateTransferComplete => run.transfer_complete,
        LogMarkerKind::SstBypassedForIst => run.is_ist,
        LogMarkerKind::InnodbShutdownComplete => run.clean_shutdown,
        _ => false,
    };
    let is_joining = member_state.join.pending.is_some();
    let evidence = LastRunEvidence {
        fingerprint: is_joining.then(|| datadir_fingerprint(node)),
        has_sst_leftovers: is_joining && node.partial_sst,
        received_sst: is_joining
            && run.is_sst
            && member_state.origin.started_process.is_some_and(|started| started.pid == run.pid),
        ..LastRunEvidence::from_log_markers(Some(run.pid), logged, member_state)
    };
    let recover = || Ok(node.data_position().map_or(RecoveredPosition::Undefined, RecoveredPosition::Known));
    let (position_status, suspicion) = determine_offline_position(&disk, member_state, &evidence, recover);
    let at = |seqno| Position::new(node.state_uuid(), seqno);
    let unrecorded_bootstrap =
        has_unrecorded_bootstrap(&disk, member_state, &evidence).then(|| run.bootstrap_seqno.and_then(at));
    let joint_view_unused = joint_view_never_formed(node.has_unformed_synthetic_view(), &position_status, member_state);
    DatadirInspection {
        position_status,
        suspicion,
        last_run: evidence,
        unrecorded_bootstrap,
        joint_view_unused,
        tables_without_files: Vec::new(),
        fingerprint: None,
    }
}

type ObservationCache = HashMap<CopyOnWrite<SimNode>, Arc<Observation>>;

thread_local! {
    /// Observations, keyed by member index, cluster size and maintenance mode. Most actions change only one member, so
    /// the other observations can be reused.
    static OBSERVATION_CACHE: RefCell<HashMap<(usize, usize, bool), ObservationCache>> = RefCell::default();
}

/// Returns the observation that the agent of member `i` reports.
pub fn cached_observation(world: &SimWorld, i: usize) -> Arc<Observation> {
    /// Number of cached observations above which a cache is cleared. It limits the memory to a few hundred megabytes.
    const MAX_CACHE_ENTRIES: usize = 20_000;
    let node = &world.nodes[i];
    OBSERVATION_CACHE.with_borrow_mut(|cache| {
        let cache = cache.entry((i, world.nodes.len(), world.maintenance_on)).or_default();
        if let Some(observation) = cache.get(node) {
            return Arc::clone(observation);
        }
        if cache.len() > MAX_CACHE_ENTRIES {
            cache.clear();
        }
        let observation = Arc::new(build_observation(world, i));
        cache.insert(node.clone(), Arc::clone(&observation));
        observation
    })
}

fn build_observation(world: &SimWorld, i: usize) -> Observation {
    let node = &world.nodes[i];
    let n = u32::try_from(i).unwrap();
    let seqno = node.commits.as_ref().map_or(0, |d| d.len() as u64);
    let members = |group| -> Vec<u32> { member_indices(group).map(|m| u32::try_from(m).unwrap()).collect() };
    let mut observation = match node.server {
        SimServerState::Down => {
            let mut observation = down_member(n, seqno);
            observation.position_status = node.position_status.clone();
            observation.sql = SqlProbe::Closed { reason: "down".into() };
            observation
        }
        SimServerState::PcRecovering => running(n, seqno),
        SimServerState::Joining { .. } => {
            let mut observation = running(n, seqno);
            if node.commits.is_none() || node.last_run.is_sst {
                observation.position_status = PositionStatus::unknown(UnknownPositionReason::NotRecoveredYet, "");
            }
            observation
        }
        SimServerState::Live { .. } if reported_component(node).is_some_and(|(_, primary)| primary) => {
            let group = reported_component(node).map_or(0, |(group, _)| group);
            // A commit in the receive queue is delivered, but not yet counted in `wsrep_last_committed`.
            let applied = if node.last_commit_flushed { seqno } else { seqno.saturating_sub(1) };
            primary_member(n, applied, &members(group)).with_phase(SupervisorPhase::Serving)
        }
        SimServerState::Live { component, .. } => {
            let observation = primary_member(n, seqno, &members(component))
                .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized);
            // Report an old view, so that the rules assume Galera has finished any merge that was possible.
            observation.with_phase(SupervisorPhase::Serving).with_view_age(3600)
        }
    };
    if node.state_uuid() != STATE_UUID && node.server != SimServerState::Down {
        set_state_uuid(&mut observation, node.state_uuid());
    }
    if let Some(wsrep) = &mut observation.wsrep {
        wsrep.gcomm_uuid = Some(node.gcomm_uuid);
    }
    if let Some(process) = &mut observation.process {
        (process.pid, process.start_ticks) = (node.last_run.pid, 1);
    }
    // The agent waits for this with a causal read, which needs every member of the view to respond
    // (`spec/cluster/durability_spec.rb`, A2).
    observation.applied_all_delivered =
        node.last_commit_flushed && observation.wsrep.is_some() && node.stale_view.is_none();
    observation.disk = disk_snapshot(node);
    observation.member_state = node.member_state.clone();
    observation = observation.with_configured_cluster_size(u32::try_from(world.nodes.len()).unwrap());
    if world.maintenance_on {
        observation = observation.in_maintenance();
    }
    if let Some(fence) = &node.fence {
        observation = observation.with_fence(fence.clone(), supervisor_phase(node));
    }
    observation
}

fn set_state_uuid(observation: &mut Observation, state_uuid: Uuid) {
    let moved = |position: Position| Position::new(state_uuid, position.seqno());
    if let PositionStatus::Known { position, .. } = &mut observation.position_status {
        *position = moved(*position).unwrap();
    }
    if let Some(process) = &mut observation.process {
        process.start_position = process.start_position.and_then(moved);
    }
    if let Some(wsrep) = &mut observation.wsrep {
        (wsrep.cluster_state_uuid, wsrep.local_state_uuid) = (Some(state_uuid), Some(state_uuid));
    }
}

pub fn supervisor_phase(node: &SimNode) -> SupervisorPhase {
    match node.server {
        SimServerState::Down if node.fence.is_some() => SupervisorPhase::Fenced,
        SimServerState::Down => SupervisorPhase::Waiting,
        SimServerState::PcRecovering | SimServerState::Joining { .. } => SupervisorPhase::Starting,
        SimServerState::Live { .. } => SupervisorPhase::Serving,
    }
}

/// Polls all members from member `i`, including `i` itself.
pub fn poll_all_members(world: &SimWorld, i: usize) -> Vec<PeerStatus> {
    world.member_range().map(|j| poll_member(world, i, j)).collect()
}

fn poll_member(world: &SimWorld, from: usize, target: usize) -> PeerStatus {
    let n = u32::try_from(target).unwrap();
    let node = &world.nodes[target];
    match node.vm {
        _ if !world.are_connected(from, target) => unreachable_peer(n),
        SimVmState::Off => unreachable_peer(n),
        SimVmState::Stopped => PeerStatus { galera_port: Some(PortProbe::Refused), ..refusing_peer(n) },
        SimVmState::Up if !world.is_agent_reachable(from, target) => {
            let port = if node.server == SimServerState::Down { PortProbe::Refused } else { PortProbe::Open };
            PeerStatus { galera_port: Some(port), ..unreachable_peer(n) }
        }
        SimVmState::Up => PeerStatus {
            member: member(n),
            poll_result: PollResult::Ok(cached_observation(world, target)),
            galera_port: None,
            relayed_by: None,
        },
    }
}
