//! Rules that diagnose a single member. The first match wins. A member outside the primary component is compared with
//! that component.

use galera::log_markers::{
    LogMarker, LogMarkerKind, ddl_error_of_lost_vote, ddl_error_voted_at, last_component_status,
};
use galera::sst_log::SstRole;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepLocalState, WsrepStatus};
use protocol::rules::join::{JoinRefused, check_join};
use protocol::rules::missing_commits::was_ahead_of_its_component;
use protocol::rules::start_decision::{WaitReason, donor_wait_reason};
use protocol::types::datadir::FileState;
use protocol::types::observation::{
    Observation, PeerStatus, PollResult, PortProbe, SqlProbe, SupervisorPhase, SupervisorPollResult, TransferStall,
};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};
use protocol::types::unsupported_tables::TableCountWithExamples;

use super::cluster_snapshot::{
    ClusterSnapshot, ServerState, datadir_full_or_write_fault, gcomm_uuid, latest_error_log_line,
    non_primary_component_size, server_state, slow_disk_write_ms, tmp_or_log_dir_fault,
};
use super::codes::MemberCode;
use super::member_diagnosis::MemberDiagnosis;
use super::member_evidence::MemberEvidence;
use super::member_finding::{EvictedMemberNextStep, MemberFinding, SupervisorPresence};

/// Count in `wsrep_evs_delayed` at which a member is considered flapping rather than briefly delayed.
const FLAPPING_DELAY_COUNT: u32 = 5;
/// Time without a login from which most clients have timed out.
const HANGING_LOGIN_MS: u64 = 10_000;

pub(super) fn diagnose_member(snapshot: &ClusterSnapshot, peer: &PeerStatus) -> MemberDiagnosis {
    let finding = peer
        .observation()
        .map_or_else(|| classify_unreachable(snapshot, peer), |observation| classify_reachable(snapshot, observation));
    let finding = peer.observation().and_then(|o| attribute_sst_failure(snapshot, o, &finding)).unwrap_or(finding);
    let relayed_by = peer.observation().and(peer.relayed_by.clone());
    let code = match finding.code() {
        // The member is healthy but reachable only through a peer, so the observer's network is at fault.
        MemberCode::MemberOk if relayed_by.is_some() => MemberCode::NetworkFault,
        code => code,
    };
    let evidence = match peer.observation() {
        Some(_) if code == MemberCode::MemberOk => Vec::new(),
        Some(observation) => reachable_member_evidence(snapshot, observation),
        None => unreachable_member_evidence(snapshot, peer),
    };
    MemberDiagnosis { name: peer.member.name.clone(), code, finding, relayed_by, evidence }
}

/// Replaces the symptoms of a failed SST with its cause, at the member that has logged it. `finding` is the member's
/// diagnosis before SST errors are considered.
fn attribute_sst_failure(
    snapshot: &ClusterSnapshot,
    member: &Observation,
    finding: &MemberFinding,
) -> Option<MemberFinding> {
    use MemberFinding::{MemberCrashLoop, MemberDown, MemberOk, NoData, SstStuckFailed, SstStuckNoProgress};
    let failures = |role| {
        let all = snapshot.observations.iter().filter_map(|o| Some((o, o.monitoring.sst_failure.as_ref()?)));
        all.filter(move |(_, failure)| failure.role == role)
    };
    let own = member.monitoring.sst_failure.as_ref()?;
    let own_error = own.error.clone().map(|error| MemberFinding::SstStuckOwnError(own.role, error));
    match (own.role, finding) {
        (SstRole::Donor, MemberOk) => own_error.filter(|_| failures(SstRole::Joiner).any(|(o, _)| o.wsrep.is_none())),
        (
            SstRole::Joiner,
            MemberCrashLoop { .. } | MemberDown(_) | NoData | SstStuckFailed { .. } | SstStuckNoProgress(_),
        ) => own_error.or_else(|| {
            let (donor, _) = failures(SstRole::Donor).find(|(_, failure)| failure.error.is_some())?;
            Some(MemberFinding::JoiningAfterDonorFailure(donor.member.name.clone()))
        }),
        _ => None,
    }
}

/// Collects a reachable member's position, supervisor status, notable log lines and reachability from its peers.
fn reachable_member_evidence(snapshot: &ClusterSnapshot, observation: &Observation) -> Vec<MemberEvidence> {
    let mut evidence = vec![MemberEvidence::Position(observation.position_status.clone())];
    evidence.extend(observation.supervisor.status().map(|s| MemberEvidence::SupervisorDetail(s.detail.clone())));
    evidence.extend(observation.monitoring.crashes.last_exit.clone().map(MemberEvidence::LastExit));
    let ordinary = |e: &&LogMarker| matches!(e.kind, LogMarkerKind::ServerStarted | LogMarkerKind::PrimaryComponent);
    let notable = observation.monitoring.log_findings.iter().filter(|e| !ordinary(e));
    evidence.extend(notable.map(|e| MemberEvidence::ErrorLogLine(e.last_line.clone(), e.count)));
    evidence.extend(reachability_evidence(snapshot, &observation.member.name));
    evidence
}

fn unreachable_member_evidence(snapshot: &ClusterSnapshot, peer: &PeerStatus) -> Vec<MemberEvidence> {
    let mut evidence: Vec<MemberEvidence> =
        peer.unreachable_reason().map(MemberEvidence::Unreachable).into_iter().collect();
    evidence.extend(peer.galera_port.map(MemberEvidence::GaleraPortProbe));
    evidence.extend(reachability_evidence(snapshot, &peer.member.name));
    evidence.extend(snapshot.is_in_primary_component(peer).then_some(MemberEvidence::InPrimaryComponent));
    evidence
}

fn reachability_evidence(snapshot: &ClusterSnapshot, name: &str) -> Vec<MemberEvidence> {
    let (reachable_from, unreachable_from) = snapshot.split_peers_by_ability_to_reach(name);
    let reachable_from = (!reachable_from.is_empty()).then_some(MemberEvidence::ReachableFrom(reachable_from));
    reachable_from
        .into_iter()
        .chain((!unreachable_from.is_empty()).then_some(MemberEvidence::UnreachableFrom(unreachable_from)))
        .collect()
}

/// Determines whether an unreachable member is down, only its agent is down, or the observer is partitioned.
fn classify_unreachable(snapshot: &ClusterSnapshot, peer: &PeerStatus) -> MemberFinding {
    let (reachable_from, unreachable_from) = snapshot.split_peers_by_ability_to_reach(&peer.member.name);
    let port_open = peer.galera_port == Some(PortProbe::Open);
    match &peer.poll_result {
        PollResult::WrongInstance(_) => MemberFinding::IdentityMismatch(peer.unreachable_reason().unwrap_or_default()),
        PollResult::UnknownFormat(error) => MemberFinding::ReleaseNotUnderstood(error.clone()),
        result if result.is_expired_certificate() => MemberFinding::AgentUnreachableCertificateExpired,
        // BOSH also removes the name of a VM that it has deleted.
        result
            if result.is_dns_failure()
                && (snapshot.observations.is_empty() || snapshot.is_in_primary_component(peer)) =>
        {
            MemberFinding::AgentUnreachableNameUnresolved
        }
        PollResult::InvalidResponse(_) => MemberFinding::AgentUnreachableBadResponse,
        _ if snapshot.is_in_primary_component(peer) => {
            MemberFinding::AgentUnreachableServerUp { in_primary_component: true }
        }
        _ if port_open => MemberFinding::AgentUnreachableServerUp { in_primary_component: false },
        PollResult::ConnectionRefused => MemberFinding::AgentUnreachableJobsStopped,
        _ if !reachable_from.is_empty() => MemberFinding::ObserverPartitioned(reachable_from),
        _ if unreachable_from.is_empty() => MemberFinding::AgentUnreachableNoPeerToAsk,
        _ => MemberFinding::MemberLost(unreachable_from),
    }
}

fn classify_reachable(snapshot: &ClusterSnapshot, observation: &Observation) -> MemberFinding {
    let supervisor = observation.supervisor.status();
    if let Some(fault) = datadir_full_or_write_fault(observation).or_else(|| tmp_or_log_dir_fault(observation)) {
        return MemberFinding::DiskFull(fault, observation.write_stall.as_ref().map(|stall| stall.removal.clone()));
    }
    if supervisor.is_some_and(|s| s.phase == SupervisorPhase::Stopping) {
        return MemberFinding::Leaving;
    }
    // A server that does not answer has its own finding, for as long as it is a member.
    let stall = observation.write_stall.as_ref().filter(|stall| stall.is_removed() || observation.wsrep.is_some());
    if let Some(stall) = stall.filter(|_| !observation.is_inconsistent()) {
        return MemberFinding::WritesStalled(stall.clone());
    }
    if let Some(line) = latest_error_log_line(observation, LogMarkerKind::ReversingHistory)
        && was_ahead_of_its_component(observation)
    {
        let message = line.find("Reversing history").and_then(|start| line.get(start..)?.split(',').next());
        return MemberFinding::AheadOfCluster(message.unwrap_or(line).to_owned());
    }
    match server_state(observation) {
        ServerState::Inconsistent => classify_inconsistent(snapshot, observation),
        ServerState::WsrepDisabled => MemberFinding::WsrepDisabled,
        ServerState::Primary => observation.wsrep.as_ref().map_or_else(
            || classify_down(snapshot, observation),
            |wsrep| classify_primary(snapshot, observation, wsrep),
        ),
        ServerState::NonPrimary if snapshot.has_no_primary() => MemberFinding::NonPrimary,
        // Galera reports non-Primary until the IST has been applied, although the member is in the primary component.
        ServerState::NonPrimary
            if observation.wsrep.as_ref().is_some_and(|w| w.local_state == WsrepLocalState::Joining) =>
        {
            classify_state_transfer(snapshot, observation)
        }
        ServerState::NonPrimary => MemberFinding::MinorityPartitioned,
        ServerState::Disconnected => {
            check_isolation_cause(snapshot, observation).unwrap_or(MemberFinding::Disconnected)
        }
        ServerState::NoWsrepStatus => classify_sql_failure(observation),
        ServerState::ReceivingState
            if latest_error_log_line(observation, LogMarkerKind::StateTransferFailed).is_some() =>
        {
            MemberFinding::SstStuckFailed { needs_restart: false }
        }
        ServerState::ReceivingState => classify_state_transfer(snapshot, observation),
        ServerState::StuckAtStartup => {
            check_isolation_cause(snapshot, observation).unwrap_or_else(|| MemberFinding::StuckAtStartup {
                component_size: non_primary_component_size(observation),
                has_stale_view: has_stale_saved_view(snapshot, observation),
            })
        }
        ServerState::RecoveringPosition if observation.is_position_recovery_stuck() => {
            MemberFinding::UnknownPositionRecoveryFailing(observation.position_status.clone())
        }
        ServerState::RecoveringPosition => supervisor
            .and_then(|s| s.rollback_rows)
            .map_or(MemberFinding::StartingPositionRecovery, MemberFinding::StartingRollback),
        ServerState::Starting if latest_error_log_line(observation, LogMarkerKind::StateTransferFailed).is_some() => {
            MemberFinding::SstStuckFailed { needs_restart: true }
        }
        ServerState::Starting => check_join_failure(observation)
            .unwrap_or(MemberFinding::StartingSqlNotOpen { is_joining: snapshot.primary_component().is_some() }),
        ServerState::Down => classify_down(snapshot, observation),
    }
}

/// Classifies an incoming state transfer by whether data is still arriving. Its total duration is not limited.
fn classify_state_transfer(snapshot: &ClusterSnapshot, observation: &Observation) -> MemberFinding {
    /// Shortest state transfer stall that is reported. Received data is written to disk only periodically.
    const MIN_REPORTED_STALL_SECS: u64 = 10;
    let child = observation.supervisor.status().and_then(|s| s.child.as_ref());
    let transfer_stall = child.and_then(|child| child.joiner_stall);
    let stall = transfer_stall.filter(|s| s.stalled_secs >= MIN_REPORTED_STALL_SECS);
    let is_sst = transfer_stall.and_then(|s| s.is_sst);
    if observation.wsrep.is_some() || is_sst == Some(false) {
        let own = observation.wsrep.as_ref().and_then(|w| w.last_committed);
        return MemberFinding::JoiningIst {
            member_and_cluster_seqno: own.zip(snapshot.primary_component().map(|p| p.max_seqno)),
            stall,
        };
    }
    match stall {
        // Report the stall at half of the timeout, so that it is visible before the transfer is aborted.
        Some(stall) if 2 * stall.stalled_secs >= stall.timeout_secs => MemberFinding::SstStuckNoProgress(stall),
        stall => MemberFinding::SstReceiving {
            is_sst,
            stalled_secs: stall.map(|s| s.stalled_secs),
            progress: child.and_then(|child| child.sst_progress),
        },
    }
}

/// Classifies a running `mariadbd` that accepts connections but does not return its wsrep status.
fn classify_sql_failure(observation: &Observation) -> MemberFinding {
    match &observation.sql {
        SqlProbe::TooManyConnections => MemberFinding::TooManyConnections { is_serving: false },
        SqlProbe::TimedOut => MemberFinding::SqlHung,
        SqlProbe::AccessDenied => MemberFinding::AccessDenied,
        SqlProbe::Failed { reason } => MemberFinding::SqlFailingError(reason.clone()),
        SqlProbe::Open { .. } | SqlProbe::Closed { .. } => MemberFinding::SqlFailingNoWsrepStatus,
    }
}

/// Returns the reason why a running member is isolated, if known: eviction or a failed handshake.
fn check_isolation_cause(snapshot: &ClusterSnapshot, observation: &Observation) -> Option<MemberFinding> {
    let uuid = gcomm_uuid(observation);
    let listed = |list: &str| {
        list.split(',').filter_map(|u| u.trim().parse::<Uuid>().ok()).any(|u| uuid.is_some_and(|m| m.is_same_member(u)))
    };
    let evicted = snapshot.primary_members().any(|(_, wsrep)| listed(&wsrep.evs_evict_list));
    if evicted || latest_error_log_line(observation, LogMarkerKind::Evicted).is_some() {
        let supervised = observation.supervisor.status().is_some();
        return Some(MemberFinding::Evicted(if supervised {
            EvictedMemberNextStep::RestartedBySupervisor
        } else {
            EvictedMemberNextStep::NeedsManualRestart
        }));
    }
    // An earlier handshake failure is irrelevant if the member has since connected to a peer.
    if non_primary_component_size(observation).is_some_and(|size| size > 1) {
        return None;
    }
    check_handshake_failure(observation)
}

/// Detects a handshake failure or crash loop in a member that reached no component in its latest run. Galera aborts a
/// join after 30 s (`pc.wait_prim_timeout`), so such a member never runs long enough to count as stuck at startup.
fn check_join_failure(observation: &Observation) -> Option<MemberFinding> {
    // Only the tail of the log is scanned, and after a long run it has no component line either. Requiring the start
    // line excludes that case.
    (latest_error_log_line(observation, LogMarkerKind::ServerStarted).is_some()
        && last_component_status(&observation.monitoring.log_findings).is_none())
    .then(|| check_handshake_failure(observation).or_else(|| check_crash_loop(observation)))?
}

fn check_crash_loop(observation: &Observation) -> Option<MemberFinding> {
    observation.monitoring.crashes.is_crash_loop().then(|| MemberFinding::MemberCrashLoop {
        consecutive_crashes: observation.monitoring.crashes.consecutive,
        last_exit: observation.monitoring.crashes.last_exit.clone(),
    })
}

fn check_handshake_failure(observation: &Observation) -> Option<MemberFinding> {
    if let Some(line) = latest_error_log_line(observation, LogMarkerKind::ClusterNameMismatch) {
        // Galera quotes both names. They differ only in their suffixes if a node missed a bootstrap, which ends by itself.
        let mut names = line.split('\'').skip(1).step_by(2).map(|name| name.split('~').next());
        let is_same_cluster = names.next().is_some_and(|own| names.next() == Some(own));
        return (!is_same_cluster).then_some(MemberFinding::ClusterNameMismatch);
    }
    let tls = latest_error_log_line(observation, LogMarkerKind::TlsFailed)
        .or_else(|| latest_error_log_line(observation, LogMarkerKind::HandshakeFailed))?;
    Some(MemberFinding::TlsFailure(tls.to_owned()))
}

/// Returns true if another member's `gvwstate.dat` has a newer view than this member's.
pub(super) fn has_stale_saved_view(snapshot: &ClusterSnapshot, observation: &Observation) -> bool {
    let seq = |o: &Observation| o.disk.saved_view.content().map(|v| v.seq);
    let newest = snapshot.observations.iter().filter_map(|o| seq(o)).max();
    newest.is_some() && seq(observation).is_some() && seq(observation) < newest
}

fn classify_primary(snapshot: &ClusterSnapshot, observation: &Observation, wsrep: &WsrepStatus) -> MemberFinding {
    match wsrep.local_state {
        WsrepLocalState::Joining => MemberFinding::JoiningStateRequested,
        WsrepLocalState::Joined => MemberFinding::JoiningCatchingUp,
        // Donor and Desynced are the same local state; `wsrep_desync` shows whether it was set manually.
        WsrepLocalState::Donor if wsrep.desync => MemberFinding::ManuallyDesynced,
        WsrepLocalState::Donor if observation.is_donor_without_transfer() => MemberFinding::DonorStuckWithoutTransfer,
        WsrepLocalState::Donor => donor_stall(observation)
            .map_or_else(|| classify_donor(snapshot, observation, wsrep), MemberFinding::DonorStuck),
        WsrepLocalState::Initialized | WsrepLocalState::Inconsistent => {
            MemberFinding::SqlFailingUnexpectedState(wsrep.local_state_comment.clone())
        }
        WsrepLocalState::Synced if wsrep.reject_queries => MemberFinding::RejectingQueries,
        WsrepLocalState::Synced if !wsrep.ready => MemberFinding::SqlFailingNotReady,
        WsrepLocalState::Synced => classify_synced(snapshot, observation, wsrep),
    }
}

/// Checks a Synced member for problems that its Galera state does not show.
fn classify_synced(snapshot: &ClusterSnapshot, observation: &Observation, wsrep: &WsrepStatus) -> MemberFinding {
    if observation.sql == SqlProbe::TooManyConnections {
        MemberFinding::TooManyConnections { is_serving: true }
    } else if observation.sql == SqlProbe::AccessDenied {
        MemberFinding::AccessDenied
    } else if let SqlProbe::Open { latency_ms: latency_ms @ HANGING_LOGIN_MS.. } = observation.sql {
        MemberFinding::LoginsHang(latency_ms / 1000)
    } else if !observation.missing_tables.is_empty() {
        let file_names = || TableCountWithExamples::from_names(observation.missing_tables.clone());
        MemberFinding::TableMissing(observation.monitoring.missing_table_names.clone().unwrap_or_else(file_names))
    } else if !observation.monitoring.broken_defaults.is_empty() {
        MemberFinding::SessionsCannotWrite(observation.monitoring.broken_defaults.clone())
    } else if wsrep.read_only {
        MemberFinding::ReadOnly
    } else if is_causing_flow_control(snapshot, wsrep) {
        MemberFinding::CausingFlowControl {
            recv_queue: wsrep.local_recv_queue,
            disk_write_ms: slow_disk_write_ms(observation),
        }
    } else if observation.consistency.admin_account_missing {
        MemberFinding::AdminAccountMissing
    } else {
        flapping_delay_count(snapshot, observation).map_or(MemberFinding::MemberOk, MemberFinding::Flapping)
    }
}

/// Returns the stall of the member's outgoing state transfer once it has lasted half of its timeout.
fn donor_stall(observation: &Observation) -> Option<TransferStall> {
    let stall = observation.supervisor.status()?.child.as_ref()?.donor_stall?;
    (2 * stall.stalled_secs >= stall.timeout_secs).then_some(stall)
}

/// Distinguishes a real donor from a read-locked member. MariaDB also desyncs a member while a session holds `FLUSH
/// TABLES WITH READ LOCK`; that member applies nothing and sends no flow control.
fn classify_donor(snapshot: &ClusterSnapshot, observation: &Observation, wsrep: &WsrepStatus) -> MemberFinding {
    let script = observation.process.as_ref().is_some_and(|p| p.has_sst_script);
    let is_joiner = |o: &&Observation| {
        let state = o.wsrep.as_ref().map(|w| w.local_state);
        matches!(server_state(o), ServerState::ReceivingState | ServerState::Starting)
            || state == Some(WsrepLocalState::Joining)
    };
    if script || snapshot.observations.iter().any(is_joiner) || !snapshot.is_every_member_reachable() {
        MemberFinding::Donor
    } else {
        MemberFinding::DonorReadLocked { recv_queue: wsrep.local_recv_queue }
    }
}

/// Returns true if the member requests flow control, or has the longest receive queue while replication is paused and
/// no member requests it. Reflects a single poll, so the condition may be transient.
fn is_causing_flow_control(snapshot: &ClusterSnapshot, wsrep: &WsrepStatus) -> bool {
    let all: Vec<&WsrepStatus> = snapshot.primary_members().map(|(_, w)| w).collect();
    let none_requested = !all.iter().any(|w| w.flow_control_requested);
    let paused = all.iter().any(|w| w.flow_control_active);
    let longest = wsrep.local_recv_queue > 0 && !all.iter().any(|w| w.local_recv_queue > wsrep.local_recv_queue);
    wsrep.flow_control_requested || (paused && none_requested && longest)
}

/// Returns the member's highest count in any peer's `wsrep_evs_delayed`, if it reaches the flapping threshold.
fn flapping_delay_count(snapshot: &ClusterSnapshot, observation: &Observation) -> Option<u32> {
    let uuid = gcomm_uuid(observation)?;
    let entries = snapshot.primary_members().flat_map(|(_, w)| w.evs_delayed.split(','));
    let counts = entries.filter_map(|entry| {
        let (member_uuid, rest) = entry.trim().split_once(':')?;
        let times: u32 = rest.rsplit(':').next()?.parse().ok()?;
        member_uuid.parse::<Uuid>().is_ok_and(|u| u.is_same_member(uuid)).then_some(times)
    });
    counts.max().filter(|times| *times >= FLAPPING_DELAY_COUNT)
}

fn classify_inconsistent(snapshot: &ClusterSnapshot, observation: &Observation) -> MemberFinding {
    let supervisor = observation.supervisor.status();
    // The join rule judges the final position, which is known only after the server has stopped.
    let may_join = |primary| match check_join(&observation.position_status, &observation.member_state, primary) {
        Ok(_) | Err(JoinRefused::NotAppliedYet { .. }) => true,
        Err(_) => observation.process.is_some(),
    };
    let failed_ddl = observation.member_state.data.failed_ddl();
    let error = failed_ddl.and_then(|ddl| ddl.error.or_else(|| ddl_error_on_peers(snapshot, ddl.seqno)));
    let has_removed_all_reachable = |seqno| {
        let mut reachable = snapshot.peers.iter().filter_map(PeerStatus::observation);
        reachable.all(|o| o.member_state.data.failed_ddl().is_some_and(|ddl| ddl.seqno == seqno))
    };
    match failed_ddl.zip(supervisor) {
        Some((_, supervisor)) if snapshot.primary_component().is_some_and(may_join) => {
            MemberFinding::InconsistentAfterFailedDdl { error, obstacle: supervisor.join_refusal.clone() }
        }
        Some((ddl, _)) if has_removed_all_reachable(ddl.seqno) => MemberFinding::InconsistentLikeAllReachable { error },
        _ => MemberFinding::Inconsistent {
            succeeded_alone: observation.has_write_that_failed_on_peers(),
            unsupervised: supervisor.is_none(),
            table: observation.inconsistent_table(snapshot.peers),
            ddl_error: error.or_else(|| ddl_error_of_lost_vote(&observation.monitoring.log_findings)),
        },
    }
}

/// Returns the error that the DDL statement at `seqno` had on any member. A writer that could not send its vote has no
/// record of its own error.
fn ddl_error_on_peers(snapshot: &ClusterSnapshot, seqno: u64) -> Option<u16> {
    snapshot.peers.iter().filter_map(PeerStatus::observation).find_map(|peer| {
        let own_failure = peer.member_state.data.failed_ddl().filter(|ddl| ddl.seqno == seqno);
        own_failure.and_then(|ddl| ddl.error).or_else(|| ddl_error_voted_at(&peer.monitoring.log_findings, seqno))
    })
}

fn classify_down(snapshot: &ClusterSnapshot, observation: &Observation) -> MemberFinding {
    let supervisor = observation.supervisor.status();
    if let Some(fence) = supervisor.and_then(|s| s.fence.as_ref()) {
        return MemberFinding::Fenced(fence.clone());
    }
    // The error log alone is not trusted here. The supervisor takes it into account when it inspects the data
    // directory.
    if matches!(
        observation.position_status,
        PositionStatus::Unknown { reason: UnknownPositionReason::Inconsistent, .. }
    ) && !observation.needs_supervisor_to_inspect_datadir()
    {
        return classify_inconsistent(snapshot, observation);
    }
    let refusal = snapshot
        .primary_component()
        .and_then(|primary| check_join(&observation.position_status, &observation.member_state, primary).err());
    // An unknown position says nothing about the data until position recovery has run.
    let is_pending = |refused: &JoinRefused| {
        matches!(refused, JoinRefused::UnknownPosition(_)) && is_position_recovery_pending(observation)
    };
    if let Some(refused) = refusal.filter(|refused| !is_pending(refused)) {
        return match (&refused, latest_error_log_line(observation, LogMarkerKind::ReversingHistory)) {
            (JoinRefused::UnknownPosition(_), Some(line)) => MemberFinding::AheadOfCluster(line.to_owned()),
            _ => MemberFinding::JoinRefused(refused),
        };
    }
    if let Some(finding) = check_donors_differ(snapshot, observation) {
        return finding;
    }
    // Without a recent crash the member was stopped deliberately, and its log may predate the fix.
    if let Some(finding) = check_join_failure(observation)
        .filter(|_| observation.monitoring.crashes.consecutive > 0)
        .or_else(|| check_crash_loop(observation))
    {
        return finding;
    }
    match &observation.position_status {
        PositionStatus::Unknown { reason: UnknownPositionReason::NotRecoveredYet, .. } => {}
        PositionStatus::Unknown { .. } if observation.needs_supervisor_to_inspect_datadir() => {}
        PositionStatus::Unknown {
            reason: UnknownPositionReason::SstInterrupted | UnknownPositionReason::DatadirEmptied,
            ..
        } if snapshot.primary_component().is_some() => {}
        PositionStatus::Unknown { detail, .. } => return MemberFinding::UnknownPosition(detail.clone()),
        PositionStatus::Empty => return MemberFinding::NoData,
        PositionStatus::Known { .. } => {}
    }
    if latest_error_log_line(observation, LogMarkerKind::Evicted).is_some() {
        return MemberFinding::Evicted(EvictedMemberNextStep::Exited);
    }
    if let FileState::Corrupt(reason) = &observation.disk.saved_view {
        return MemberFinding::GvwstateUnreadable(reason.clone());
    }
    check_stale(snapshot, observation).unwrap_or_else(|| {
        MemberFinding::MemberDown(match &observation.supervisor {
            SupervisorPollResult::Present(supervisor) => SupervisorPresence::Supervised(supervisor.detail.clone()),
            SupervisorPollResult::Absent { reason } => SupervisorPresence::Unsupervised(reason.clone()),
        })
    })
}

/// Reports a member whose supervisor waits for a donor that does not differ, or for the confirmation of one that does.
fn check_donors_differ(snapshot: &ClusterSnapshot, observation: &Observation) -> Option<MemberFinding> {
    observation.supervisor.status()?;
    let allowed = check_join(&observation.position_status, &observation.member_state, snapshot.primary_component()?);
    match donor_wait_reason(observation, &allowed.ok()?, snapshot.peers)? {
        WaitReason::DonorsDiffer(donors) => Some(MemberFinding::DonorsDiffer(donors)),
        _ => None,
    }
}

/// Returns true if the member's position is unknown only because the supervisor has not inspected or recovered it yet.
/// If the member state file is unreadable, recovery after the inspection would not yield a position either.
pub(super) fn is_position_recovery_pending(observation: &Observation) -> bool {
    let not_recovered = matches!(
        observation.position_status,
        PositionStatus::Unknown { reason: UnknownPositionReason::NotRecoveredYet, .. }
    );
    observation.needs_supervisor_to_inspect_datadir()
        || (not_recovered && observation.member_state.read_error().is_none())
}

/// Reports a stopped member that is too far behind for IST or, without a primary component, behind another member.
fn check_stale(snapshot: &ClusterSnapshot, observation: &Observation) -> Option<MemberFinding> {
    let position = observation.position_status.position().filter(|_| !snapshot.has_diverged)?;
    if snapshot.primary_component().is_some() {
        let oldest = snapshot.primary_members().filter_map(|(_, w)| w.local_cached_downto).min()?;
        return (position.seqno() + 1 < oldest).then_some(MemberFinding::StaleMemberNeedsSst(oldest));
    }
    let others = snapshot.observations.iter().filter_map(|o| o.position_status.position());
    let highest_seqno = others.filter(|p| p.state_uuid() == position.state_uuid()).map(|p| p.seqno()).max()?;
    match highest_seqno.saturating_sub(position.seqno()) {
        0 => has_stale_saved_view(snapshot, observation).then_some(MemberFinding::StaleMemberOlderView),
        behind => Some(MemberFinding::StaleMemberBehind(behind)),
    }
}
