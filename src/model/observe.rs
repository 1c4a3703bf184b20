//! Converts the state of the model into the production observation types that agents and supervisors report.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;

use galera::grastate::Grastate;
use galera::gvwstate::SavedView;
use galera::log_markers::LogMarkerKind;
use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use galera::wsrep_recover::RecoveredPosition;
use protocol::fixtures::{down_member, member, primary_member, refusing_peer, unreachable_peer};
use protocol::rules::position::{
    DatadirInspection, LastRunEvidence, determine_offline_position, determine_position_status,
    discard_outdated_start_position, has_unrecorded_bootstrap,
};
use protocol::state::DatadirFingerprint;
use protocol::types::datadir::{DatadirState, FileState};
use protocol::types::observation::{Observation, PeerStatus, PollResult, PortProbe, SqlProbe, SupervisorPhase};
use protocol::types::server_process::ServerProcess;

use crate::world::{
    CopyOnWrite, MemberBitset, SimNode, SimServerState, SimStop, SimVmState, SimWorld, SupervisorMutation,
    member_indices,
};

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
        failed_seqnos: Vec::new(),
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
        (None, SimServerState::Joining { component, has_served: true }) => Some((component, true)),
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
    DatadirInspection {
        position_status,
        suspicion,
        last_run: evidence,
        unrecorded_bootstrap,
        tables_without_files: Vec::new(),
        fingerprint: None,
    }
}

/// Everything besides a member's own state that its observation depends on.
#[derive(PartialEq, Eq, Hash)]
struct ObservationContext {
    member: usize,
    node_count: usize,
    has_arbitrator: bool,
    maintenance_on: bool,
    trusts_start_position: bool,
}

type ObservationCache = HashMap<CopyOnWrite<SimNode>, Arc<Observation>>;

thread_local! {
    /// Most actions change only one member, so the other observations can be reused.
    static OBSERVATION_CACHE: RefCell<HashMap<ObservationContext, ObservationCache>> = RefCell::default();
}

/// Returns the observation that the agent of member `i` reports.
pub fn cached_observation(world: &SimWorld, i: usize) -> Arc<Observation> {
    /// Number of cached observations above which a cache is cleared. It limits the memory to a few hundred megabytes.
    const MAX_CACHE_ENTRIES: usize = 20_000;
    let node = &world.nodes[i];
    let context = ObservationContext {
        member: i,
        node_count: world.nodes.len(),
        has_arbitrator: world.has_arbitrator,
        maintenance_on: world.maintenance_on,
        trusts_start_position: world.mutation == Some(SupervisorMutation::TrustStartPosition),
    };
    let mut observation = OBSERVATION_CACHE.with_borrow_mut(|cache| {
        let cache = cache.entry(context).or_default();
        if let Some(observation) = cache.get(node) {
            return Arc::clone(observation);
        }
        if cache.len() > MAX_CACHE_ENTRIES {
            cache.clear();
        }
        let observation = Arc::new(build_observation(world, i));
        cache.insert(node.clone(), Arc::clone(&observation));
        observation
    });
    if let Some(arbitrator) = world.arbitrator() {
        Arc::make_mut(&mut observation).arbitrators = vec![world.poll_arbitrator(i, arbitrator)];
    }
    observation
}

/// Returns the status variables of member `i`; `None` if its server does not answer SQL.
fn wsrep_status(world: &SimWorld, i: usize) -> Option<WsrepStatus> {
    let node = &world.nodes[i];
    let (component, is_primary) = reported_component(node)?;
    // A commit in the receive queue is delivered, but not yet counted in `wsrep_last_committed`.
    let queued = u64::from(is_primary && !node.last_commit_flushed);
    let applied = node.commits.as_ref().map_or(0, |commits| commits.len() as u64).saturating_sub(queued);
    let (cluster_status, local_state) = match node.server {
        SimServerState::Joining { .. } => (WsrepClusterStatus::Primary, WsrepLocalState::Joining),
        _ if is_primary => (WsrepClusterStatus::Primary, WsrepLocalState::Synced),
        _ => (WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized),
    };
    let address = |j: usize| if world.is_arbitrator(j) { String::new() } else { format!("10.0.0.{j}:3306") };
    Some(WsrepStatus {
        cluster_size: component.count_ones(),
        incoming_addresses: member_indices(component).map(address).collect::<Vec<_>>().join(","),
        cluster_state_uuid: Some(node.state_uuid()),
        local_state_uuid: Some(node.state_uuid()),
        gcomm_uuid: Some(node.gcomm_uuid),
        ..primary_member(0, applied, &[]).with_wsrep_state(cluster_status, local_state).wsrep?
    })
}

/// Builds the observation from the same facts as the agent, and derives the position with the production rules.
fn build_observation(world: &SimWorld, i: usize) -> Observation {
    let node = &world.nodes[i];
    let (wsrep, disk) = (wsrep_status(world, i), disk_snapshot(node));
    let process = (node.server != SimServerState::Down).then(|| ServerProcess {
        pid: node.last_run.pid,
        start_ticks: 1,
        has_new_cluster_flag: false,
        is_offline_run: false,
        start_position: node.start_position,
        group_name: node.group_name.clone(),
        has_sst_script: matches!(node.server, SimServerState::Joining { .. }) && node.last_run.is_sst,
    });
    let (member_state, offline_position) = (node.member_state.clone(), Some(&node.position_status));
    let mut observation = Observation {
        position_status: determine_position_status(
            process.as_ref(),
            wsrep.as_ref(),
            &disk,
            &member_state,
            offline_position,
            None,
        ),
        sql: if wsrep.is_some() {
            SqlProbe::Open { latency_ms: 1 }
        } else {
            SqlProbe::Closed { reason: String::new() }
        },
        // The agent waits for this with a causal read, which needs every member of the view to respond
        // (`spec/cluster/durability_spec.rb`, A2).
        applied_all_delivered: node.last_commit_flushed && node.is_primary() && node.stale_view.is_none(),
        process,
        wsrep,
        disk,
        member_state,
        ..down_member(u32::try_from(i).unwrap(), 0)
    };
    observation = observation.with_configured_cluster_size(u32::try_from(world.member_range().len()).unwrap());
    observation = match &node.fence {
        Some(fence) => observation.with_fence(fence.clone(), supervisor_phase(node)),
        None => observation.with_phase(supervisor_phase(node)),
    };
    if observation.is_non_primary() {
        // Report an old view, so that the rules assume Galera has finished any merge that was possible.
        observation = observation.with_view_age(3600);
    }
    if world.maintenance_on {
        observation = observation.in_maintenance();
    }
    match world.mutation {
        Some(SupervisorMutation::TrustStartPosition) => observation,
        _ => discard_outdated_start_position(observation),
    }
}

pub fn supervisor_phase(node: &SimNode) -> SupervisorPhase {
    match node.server {
        SimServerState::Down if node.fence.is_some() => SupervisorPhase::Fenced,
        SimServerState::Down => SupervisorPhase::Waiting,
        SimServerState::PcRecovering | SimServerState::Joining { has_served: false, .. } => SupervisorPhase::Starting,
        SimServerState::Stopping(SimStop::Requested { .. }) => SupervisorPhase::Stopping,
        SimServerState::Joining { .. } | SimServerState::Live { .. } | SimServerState::Stopping(SimStop::External) => {
            SupervisorPhase::Serving
        }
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
            let is_closed = matches!(node.server, SimServerState::Down | SimServerState::Stopping(_));
            let port = if is_closed { PortProbe::Refused } else { PortProbe::Open };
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
