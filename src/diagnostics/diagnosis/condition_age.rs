//! Estimates how long a diagnosed state has lasted, from the members' own timers, and whether it needs a second poll.

use protocol::types::observation::Observation;

use super::cluster_snapshot::{ClusterSnapshot, ServerState, server_state};
use super::codes::{ClusterCode, MemberCode};
use super::member_diagnosis::MemberDiagnosis;

/// Returns a lower bound on how long the member has been in its current state. A supervisor restart resets the timers.
pub(super) fn member_condition_age_secs(observation: &Observation) -> Option<u64> {
    let supervisor = observation.supervisor.status();
    match server_state(observation) {
        ServerState::Primary | ServerState::NonPrimary | ServerState::Disconnected => supervisor?.view_age_secs,
        ServerState::Down => Some(supervisor?.phase_elapsed_secs),
        ServerState::RecoveringPosition
        | ServerState::Starting
        | ServerState::StuckAtStartup
        | ServerState::ReceivingState => observation.process_uptime_secs,
        // No timer records when these states began.
        ServerState::NoWsrepStatus | ServerState::Inconsistent | ServerState::WsrepDisabled => None,
    }
}

/// Returns true if the supervisor records when this condition began. Conditions that arise without a view change, such
/// as a long queue, a changed variable or refused connections, have no recorded start.
pub(super) fn is_onset_time_recorded(code: MemberCode) -> bool {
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
            | MemberCode::AdminAccountMissing
            | MemberCode::SqlFailing
            | MemberCode::RejectingQueries
            | MemberCode::ReadOnly
    )
}

/// Returns the seconds since the primary component last changed or, without one, since any member last changed state.
pub(super) fn cluster_condition_age_secs(snapshot: &ClusterSnapshot, code: ClusterCode) -> Option<u64> {
    // These conditions have no recorded start time.
    if matches!(code, ClusterCode::NoAgentReachable | ClusterCode::MembersDiffer | ClusterCode::PrimaryWritesStalled) {
        return None;
    }
    if code != ClusterCode::Healthy
        && (snapshot.primary_counts_stopped_member()
            || snapshot.unhealthy_members().any(|m| !is_onset_time_recorded(m.code)))
    {
        return None;
    }
    match snapshot.primary_component() {
        Some(_) => snapshot.primary_members().filter_map(|(o, _)| member_condition_age_secs(o)).min(),
        None => snapshot.observations.iter().map(|o| member_condition_age_secs(o)).min().flatten(),
    }
}

/// Returns true if the primary view has been unchanged for long enough that a missing member is not merely delayed.
pub(super) fn is_primary_view_stable(snapshot: &ClusterSnapshot) -> bool {
    /// Time without a view change after which the primary view counts as stable. Exceeds Galera's
    /// `evs.suspect_timeout`.
    const STABLE_VIEW_SECS: u64 = 5;
    snapshot
        .primary_members()
        .filter_map(|(o, _)| member_condition_age_secs(o))
        .min()
        .is_some_and(|seconds| seconds >= STABLE_VIEW_SECS)
}

/// Returns true if the diagnosis could be transient, such as a delayed member or a brief pause, and a second poll
/// should confirm it.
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
            | ClusterCode::ApplierDeadlock
            | ClusterCode::AgentsUnreachable
            | ClusterCode::MinorityOnly
            | ClusterCode::NoPrimaryReachable
            | ClusterCode::AllNonPrimaryPartitioned
            | ClusterCode::Unknown
    );
    // Between flow control pauses the receive queue stays near `gcs.fc_limit`, which defaults to 16.
    let queued = snapshot.primary_members().any(|(_, w)| w.local_recv_queue >= 10);
    let mixed = matches!(code, ClusterCode::Healthy | ClusterCode::MembersDiffer)
        && (queued || !snapshot.view_mismatch_evidence().is_empty());
    code_is_transient
        || mixed
        || members.iter().any(is_transient)
        || (members.iter().any(lost) && !is_primary_view_stable(snapshot))
}
