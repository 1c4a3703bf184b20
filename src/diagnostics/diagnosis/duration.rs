//! For how long it has been so. Nobody keeps a diary for this: the clocks of the members' own states tell.

use protocol::types::observation::Observation;

use super::MemberDiagnosis;
use super::codes::{ClusterCode, MemberCode};
use super::context::{ClusterSnapshot, ServerState, server_state};

/// For how many seconds the member has been as it is, as far as its supervisor knows. A supervisor that was
/// restarted since knows less, so this is never too long.
pub(super) fn member_state_age_secs(observation: &Observation) -> Option<u64> {
    let supervisor = observation.supervisor.status();
    match server_state(observation) {
        ServerState::Primary | ServerState::NonPrimary | ServerState::Disconnected => supervisor?.view_age_secs,
        ServerState::Down => Some(supervisor?.phase_elapsed_secs),
        ServerState::RecoveringPosition
        | ServerState::Starting
        | ServerState::StuckAtStartup
        | ServerState::ReceivingState => observation.process_uptime_secs,
        // When it fell silent, nobody noted.
        ServerState::NoWsrepStatus | ServerState::Inconsistent | ServerState::WsrepDisabled => None,
    }
}

/// Whether the beginning of this is a change that a supervisor notes. What a moment shows of a member that stays in
/// its view (a queue, a variable, a connection that is refused) began at some time since that view.
pub(super) fn has_known_start_time(code: MemberCode) -> bool {
    !matches!(
        code,
        MemberCode::DiskFull
            | MemberCode::CausingFlowControl
            | MemberCode::Flapping
            | MemberCode::TooManyConnections
            | MemberCode::SqlHung
            | MemberCode::WritesStalled
            | MemberCode::TableMissing
            | MemberCode::DonorStuck
            | MemberCode::AccessDenied
            | MemberCode::SqlFailing
            | MemberCode::RejectingQueries
            | MemberCode::ReadOnly
    )
}

/// For how many seconds the cluster has been so: since the primary component last changed, or since the
/// last member fell out of it.
pub(super) fn cluster_state_age_secs(snapshot: &ClusterSnapshot, code: ClusterCode) -> Option<u64> {
    // What a moment shows (a queue, a hung server, a disk) has no beginning that anybody noted.
    if matches!(code, ClusterCode::NoAgentReachable | ClusterCode::PrimaryWritesStalled) {
        return None;
    }
    if code != ClusterCode::Healthy
        && (snapshot.primary_counts_stopped_member()
            || snapshot.unhealthy_members().any(|m| !has_known_start_time(m.code)))
    {
        return None;
    }
    match snapshot.primary_component() {
        Some(_) => snapshot.primary_members().filter_map(|(o, _)| member_state_age_secs(o)).min(),
        None => snapshot.observations.iter().map(|o| member_state_age_secs(o)).min().flatten(),
    }
}

/// Whether the primary component has counted a member out for so long that Galera itself was sure.
pub(super) fn is_primary_view_stable(snapshot: &ClusterSnapshot) -> bool {
    /// Longer than `evs.suspect_timeout` (Q15).
    const STABLE_VIEW_SECS: u64 = 5;
    snapshot
        .primary_members()
        .filter_map(|(o, _)| member_state_age_secs(o))
        .min()
        .is_some_and(|seconds| seconds >= STABLE_VIEW_SECS)
}

/// Whether one look is not enough for this: what is lost may only be late, and
/// what stands still may only pause.
pub(super) fn needs_second_poll(snapshot: &ClusterSnapshot, code: ClusterCode, members: &[MemberDiagnosis]) -> bool {
    let is_transient = |m: &MemberDiagnosis| {
        matches!(m.code, MemberCode::CausingFlowControl | MemberCode::SqlHung | MemberCode::SqlFailing)
    };
    let lost = |m: &MemberDiagnosis| matches!(m.code, MemberCode::MemberLost | MemberCode::AgentUnreachable);
    let code_is_transient = matches!(
        code,
        ClusterCode::NoAgentReachable
            | ClusterCode::SplitBrain
            | ClusterCode::PrimaryNoUsableMember
            | ClusterCode::PrimaryWritesStalled
            | ClusterCode::AgentsUnreachable
            | ClusterCode::MinorityOnly
            | ClusterCode::NoPrimaryReachable
            | ClusterCode::AllNonPrimaryPartitioned
            | ClusterCode::Unknown
    );
    // Between two pauses of flow control the queue is still near `gcs.fc_limit`, which is 16 unless it was raised.
    let queued = snapshot.primary_members().any(|(_, w)| w.local_recv_queue >= 10);
    let mixed = code == ClusterCode::Healthy && (queued || !snapshot.view_mismatch_evidence().is_empty());
    code_is_transient
        || mixed
        || members.iter().any(is_transient)
        || (members.iter().any(lost) && !is_primary_view_stable(snapshot))
}
