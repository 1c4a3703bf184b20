//! How the cluster is: the first rule that fits is the diagnosis.

use std::collections::BTreeSet;

use galera::wsrep::WsrepLocalState;
use protocol::rules::primary_component::PrimaryComponents;
use protocol::types::fence::CF_COMPAT_OPERATION_ID;
use protocol::types::observation::{Observation, PollResult, PortProbe, StartMode, SupervisorPhase};

use super::advice::{self, AutomaticAction, OperatorAdvice};
use super::cluster_finding::{ClusterFinding, LikelyCause, WriteStallCause};
use super::codes::{ClusterCode, DiagnosisConfidence, MemberCode};
use super::context::{
    self, ClusterSnapshot, ServerState, accepts_clients, datadir_fault, server_state, server_uptime_secs,
};
use super::evidence::{ClusterEvidence, MemberConfigMismatch};
use super::{MemberDiagnosis, no_primary_rules};

/// What a rule found.
pub(super) struct RuleMatch {
    pub(super) finding: ClusterFinding,
    /// Where the situation tells it more exactly than the code.
    pub(super) advice: Option<OperatorAdvice>,
    pub(super) evidence: Vec<ClusterEvidence>,
    /// Where it is not as sure as who is seen.
    pub(super) confidence: Option<DiagnosisConfidence>,
}

impl RuleMatch {
    pub(super) fn new(finding: ClusterFinding, evidence: Vec<ClusterEvidence>) -> RuleMatch {
        RuleMatch { finding, advice: None, evidence, confidence: None }
    }

    pub(super) fn with_advice(self, advice: OperatorAdvice) -> RuleMatch {
        RuleMatch { advice: Some(advice), ..self }
    }
}

type ClusterRule = fn(&ClusterSnapshot) -> Option<RuleMatch>;

/// In this order. What may be concluded from a part comes before what needs all members to be seen.
const RULES: [ClusterRule; 26] = [
    check_no_agent_reachable,
    check_config_mismatch,
    check_split_brain,
    check_nil_state_uuid,
    check_healthy,
    check_bootstrap_in_progress,
    check_recovery_in_progress,
    check_no_usable_member,
    check_writes_stalled,
    check_agents_unreachable,
    check_degraded_to_one,
    check_degraded,
    // From here on nobody who is seen is primary.
    no_primary_rules::check_first_deploy,
    no_primary_rules::check_minority_only,
    no_primary_rules::check_no_primary_reachable,
    // From here on everybody is seen.
    no_primary_rules::check_divergent_histories,
    no_primary_rules::check_all_partitioned,
    no_primary_rules::check_no_recoverable_position,
    no_primary_rules::check_all_down_clean,
    no_primary_rules::check_all_down_crashed,
    no_primary_rules::check_all_down_mixed,
    no_primary_rules::check_all_non_primary_connected,
    no_primary_rules::check_all_stuck_at_startup,
    no_primary_rules::check_survivor_non_primary,
    no_primary_rules::check_non_primary_mixed,
    no_primary_rules::check_members_stopping,
];

pub(super) fn first_matching_rule(snapshot: &ClusterSnapshot) -> RuleMatch {
    RULES.iter().find_map(|rule| rule(snapshot)).unwrap_or_else(|| {
        let members =
            snapshot.member_diagnoses.iter().map(|m| ClusterEvidence::UnhealthyMember(Box::new(m.clone()))).collect();
        // The members act on their rules also where no code fits, and the class says so.
        let OperatorAdvice { automatic_action, blocked_by, .. } = no_primary_rules::recovery_advice(snapshot);
        let advice = OperatorAdvice { automatic_action, blocked_by, ..advice::default_advice(ClusterCode::Unknown) };
        RuleMatch {
            confidence: Some(DiagnosisConfidence::Unknown),
            ..RuleMatch::new(ClusterFinding::Unknown, members).with_advice(advice)
        }
    })
}

/// S1, S11: nobody is seen. Our own fault is the first thing to think of.
fn check_no_agent_reachable(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    snapshot.observations.is_empty().then_some(())?;
    let zones: BTreeSet<&str> = snapshot.cluster.members.iter().filter_map(|m| m.az.as_deref()).collect();
    let likely_cause = if snapshot
        .peers
        .iter()
        .all(|v| matches!(v.poll_result, PollResult::InvalidResponse(_) | PollResult::WrongInstance(_)))
    {
        LikelyCause::WrongCredentials
    } else if snapshot.peers.iter().all(|v| v.poll_result == PollResult::ConnectionRefused) {
        LikelyCause::AgentsNotRunning
    } else if zones.len() == 1 && snapshot.expected_member_count() > 1 {
        LikelyCause::AzOutage
    } else {
        LikelyCause::Unknown
    };
    let listening = snapshot.peers.iter().filter(|v| v.galera_port == Some(PortProbe::Open));
    let listening: Vec<ClusterEvidence> =
        listening.map(|v| ClusterEvidence::GaleraPortOpen(v.member.name.clone())).collect();
    // Their VMs were asked, and said so.
    let stopped = listening.is_empty() && likely_cause == LikelyCause::AgentsNotRunning;
    let finding = ClusterFinding::NoAgentReachable { member_count: snapshot.expected_member_count(), likely_cause };
    let matched = RuleMatch::new(finding, [snapshot.unreachable_evidence(), listening].concat());
    Some(if stopped { matched.with_advice(advice::start_jobs_advice()) } else { matched })
}

/// Members that expect other members than this configuration does, or another cluster.
pub(super) fn find_config_mismatches(snapshot: &ClusterSnapshot) -> Vec<MemberConfigMismatch> {
    let expected: BTreeSet<&str> = snapshot.cluster.members.iter().map(|m| m.name.as_str()).collect();
    let mismatched = snapshot.observations.iter().filter(|o| {
        let theirs: BTreeSet<&str> = o.member.expected_members.iter().map(String::as_str).collect();
        theirs != expected || o.member.cluster_name != snapshot.cluster.name
    });
    mismatched
        .map(|o| MemberConfigMismatch {
            member: o.member.name.clone(),
            cluster_name: o.member.cluster_name.clone(),
            expected_members: o.member.expected_members.clone(),
        })
        .collect()
}

fn check_config_mismatch(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let wrong_instances = snapshot.unreachable.iter().filter(|v| matches!(v.poll_result, PollResult::WrongInstance(_)));
    let wrong_instances = wrong_instances
        .filter_map(|v| Some(ClusterEvidence::UnreachableMember(v.member.name.clone(), v.unreachable_reason()?)));
    let evidence: Vec<ClusterEvidence> = find_config_mismatches(snapshot)
        .into_iter()
        .map(ClusterEvidence::ConfigMismatch)
        .chain(wrong_instances)
        .collect();
    (snapshot.has_no_primary() && !evidence.is_empty())
        .then(|| RuleMatch::new(ClusterFinding::MembershipConfigMismatch, evidence))
}

/// Two writers. The same history on both proves nothing; memberships without a common member do.
fn check_split_brain(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let PrimaryComponents::Split(sides) = &snapshot.primaries else { return None };
    let names = sides.iter().map(|side| side.members.clone()).collect();
    let evidence = sides.iter().map(|side| ClusterEvidence::PrimaryComponent(Box::new(side.clone()))).collect();
    Some(RuleMatch::new(ClusterFinding::SplitBrain(names), evidence))
}

fn check_nil_state_uuid(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    snapshot.primary_component()?;
    let nil = snapshot.primary_members().all(|(_, w)| w.cluster_state_uuid.is_none());
    nil.then(|| RuleMatch::new(ClusterFinding::NilStateUuid, snapshot.position_evidence()))
}

fn check_healthy(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let primary = snapshot.primary_component()?;
    let member_count = snapshot.expected_member_count();
    let counted = usize::try_from(primary.data_member_count).is_ok_and(|size| size == member_count);
    let healthy = snapshot.unhealthy_members().next().is_none();
    (counted && healthy && primary.synced_members.len() == member_count).then(|| {
        let to_match = |evidence| RuleMatch::new(ClusterFinding::Healthy { member_count }, evidence);
        match snapshot.view_mismatch_evidence() {
            mismatches if mismatches.is_empty() => to_match(snapshot.position_evidence()),
            // Seen at different moments, of which none may have been like this.
            mismatches => RuleMatch { confidence: Some(DiagnosisConfidence::Unconfirmed), ..to_match(mismatches) },
        }
    })
}

fn check_bootstrap_in_progress(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    /// Longer than an ordinary recovery of InnoDB; then it is judged like any other start.
    const MAX_BOOTSTRAP_SECS: u64 = 600;
    let is_bootstrapping = |o: &&&Observation| {
        let new = o.process.as_ref().is_some_and(|p| p.has_new_cluster_flag);
        // The argument stays. One that gives its state, hangs or has lost its quorum has served before.
        let is_starting = match server_state(o) {
            ServerState::Starting | ServerState::StuckAtStartup => true,
            ServerState::Primary => !o
                .wsrep
                .as_ref()
                .is_some_and(|w| matches!(w.local_state, WsrepLocalState::Synced | WsrepLocalState::Donor)),
            _ => false,
        };
        new && is_starting && server_uptime_secs(o).is_none_or(|seconds| seconds < MAX_BOOTSTRAP_SECS)
    };
    let bootstrapper = snapshot.observations.iter().find(is_bootstrapping)?;
    let finding = ClusterFinding::BootstrapInProgress(bootstrapper.member.name.clone());
    Some(RuleMatch::new(finding, vec![ClusterEvidence::StartedWithNewCluster(bootstrapper.position_status.clone())]))
}

/// Somebody is at it: an order, or members that restore their view together and still have time.
fn check_recovery_in_progress(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let fenced = snapshot.observations.iter().filter_map(|o| Some((o, o.supervisor.status()?.fence.as_ref()?)));
    let longest = fenced.clone().map(|(_, fence)| fence.ttl_secs).max();
    if let Some(longest) = longest {
        let by_cf_client = fenced.clone().all(|(_, fence)| fence.operation_id == CF_COMPAT_OPERATION_ID);
        let fences =
            fenced.map(|(o, fence)| ClusterEvidence::FencedMember(o.member.name.clone(), fence.clone())).collect();
        let defaults = advice::default_advice(ClusterCode::RecoveryInProgress);
        let advice = OperatorAdvice { automatic_action: AutomaticAction::FencesExpire(longest), ..defaults };
        return Some(
            RuleMatch::new(ClusterFinding::RecoveryInProgressFenced { by_cf_client }, fences).with_advice(advice),
        );
    }
    snapshot.has_no_primary().then_some(())?;
    let is_starting = |o: &Observation| {
        let supervisor = o.supervisor.status();
        let in_pc_recovery =
            supervisor.and_then(|s| s.child.as_ref()).is_some_and(|c| c.start_mode == StartMode::PcRecovery);
        let recovers_position = supervisor.is_some_and(|s| s.phase == SupervisorPhase::RecoveringPosition)
            || o.retries_position_recovery_soon();
        let starts = server_state(o) == ServerState::Starting
            && (in_pc_recovery || (o.listening_ports.galera && server_uptime_secs(o).is_some()));
        (recovers_position || starts || server_state(o) == ServerState::RecoveringPosition)
            && !o.is_position_recovery_stuck()
    };
    let starting = snapshot.member_names_where(is_starting);
    (!starting.is_empty()).then(|| {
        let details = snapshot.observations.iter().filter(|o| is_starting(o)).filter_map(|o| {
            Some(ClusterEvidence::SupervisorDetail(o.member.name.clone(), o.supervisor.status()?.detail.clone()))
        });
        RuleMatch::new(ClusterFinding::RecoveryInProgressStarting(starting), details.collect())
    })
}

/// The members that are not well, each with why.
fn unhealthy_evidence(snapshot: &ClusterSnapshot) -> Vec<ClusterEvidence> {
    snapshot.unhealthy_members().map(|m| ClusterEvidence::UnhealthyMember(Box::new(m.clone()))).collect()
}

fn check_no_usable_member(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let primary = snapshot.primary_component()?;
    // A member that is not seen may be the one that serves.
    let all_reachable = usize::try_from(primary.data_member_count).is_ok_and(|size| size <= primary.members.len());
    let none_usable = !snapshot.primary_members().any(|(_, wsrep)| accepts_clients(wsrep));
    (all_reachable && none_usable).then(|| {
        RuleMatch::new(ClusterFinding::PrimaryNoUsableMember(primary.members.clone()), unhealthy_evidence(snapshot))
    })
}

/// S2, S14: alive is not available. One look shows a pause at this moment; whether it is one most of the
/// time takes two, so this is one witness's word. A disk that takes no write is no moment.
fn check_writes_stalled(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    snapshot.primary_component()?;
    let is_in_primary = |o: &Observation| matches!(server_state(o), ServerState::Primary | ServerState::NoWsrepStatus);
    let full = snapshot.member_names_where(|o| is_in_primary(o) && datadir_fault(o).is_some());
    let paused = snapshot.primary_members().any(|(_, w)| w.flow_control_active);
    let mut throttling = snapshot.member_names_with_code(|code| code == MemberCode::CausingFlowControl);
    let hung = snapshot.member_names_with_code(|code| code == MemberCode::SqlHung);
    let blocked = |o: &Observation| o.write_stall.is_some();
    throttling.extend(
        snapshot.member_names_where(|o| blocked(o) && o.wsrep.as_ref().is_some_and(|w| w.flow_control_requested)),
    );
    let all_blocked = snapshot.primary_members().any(|(o, _)| blocked(o))
        && snapshot
            .primary_members()
            .filter(|(_, w)| w.local_state == WsrepLocalState::Synced)
            .all(|(o, _)| blocked(o));
    let (cause, is_certain) = match (full.is_empty(), paused, throttling.is_empty(), hung.is_empty()) {
        (true, ..) if all_blocked => (WriteStallCause::BlockedOnAllMembers(snapshot.member_names_where(blocked)), true),
        (false, ..) => (WriteStallCause::DiskFull(full), true),
        (_, true, false, _) => (WriteStallCause::FlowControl(throttling), false),
        (_, true, _, false) => (WriteStallCause::MembersHung(hung), false),
        (_, true, ..) => (WriteStallCause::Unknown, false),
        _ => return None,
    };
    let matched = RuleMatch::new(ClusterFinding::PrimaryWritesStalled(cause), unhealthy_evidence(snapshot));
    Some(RuleMatch { confidence: (!is_certain).then_some(DiagnosisConfidence::Unconfirmed), ..matched })
}

/// S8: the members are happy; it is only we who do not see some of them.
fn check_agents_unreachable(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let primary = snapshot.primary_component()?;
    let member_count = snapshot.expected_member_count();
    let complete = usize::try_from(primary.data_member_count).is_ok_and(|size| size == member_count);
    let unreachable = snapshot.unreachable_names();
    let healthy = snapshot.unhealthy_members().all(|m| unreachable.contains(&m.name));
    let counted = snapshot.unreachable.iter().all(|v| snapshot.is_in_primary_component(v));
    (complete && healthy && counted && !unreachable.is_empty()).then(|| {
        RuleMatch::new(ClusterFinding::AgentsUnreachable { member_count, unreachable }, snapshot.unreachable_evidence())
    })
}

fn check_degraded_to_one(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let primary =
        snapshot.primary_component().filter(|p| p.data_member_count == 1 && snapshot.expected_member_count() > 1)?;
    let matched = RuleMatch::new(ClusterFinding::DegradedToOne(primary.members.clone()), unhealthy_evidence(snapshot));
    Some(matched.with_advice(advice_for_unhealthy_members(snapshot, ClusterCode::DegradedToOne)))
}

/// What each member that is not well asks for, and what it does by itself.
fn advice_for_unhealthy_members(snapshot: &ClusterSnapshot, code: ClusterCode) -> OperatorAdvice {
    let defaults = advice::default_advice(code);
    let (stay, join): (Vec<_>, Vec<_>) = snapshot.unhealthy_members().partition(|m| advice::needs_operator(m.code));
    let names = |diagnoses: Vec<&MemberDiagnosis>| diagnoses.into_iter().map(|m| m.name.clone()).collect();
    // Of whoever is not seen it is not known whether it joins by itself, where a person left something out.
    let epoch =
        snapshot.primary_component().and_then(|primary| primary.epochs.latest()).filter(|i| !i.excluded.is_empty());
    let excluded =
        epoch.filter(|_| !snapshot.unreachable.is_empty()).map(|i| (i.bootstrapped_member.clone(), i.excluded.clone()));
    let automatic_action = AutomaticAction::Rejoin { needing_operator: names(stay), joining: names(join), excluded };
    match advice::steps_for_members(snapshot.unhealthy_members()) {
        steps if steps.is_empty() => defaults,
        // A backup holds them: nobody has to join.
        steps if snapshot.unhealthy_members().all(|m| m.code == MemberCode::Donor) => OperatorAdvice {
            automatic_action: AutomaticAction::DefaultForCode(ClusterCode::PrimaryNoUsableMember),
            steps,
            ..defaults
        },
        steps => OperatorAdvice { automatic_action, steps, ..defaults },
    }
}

fn check_degraded(snapshot: &ClusterSnapshot) -> Option<RuleMatch> {
    let finding = ClusterFinding::Degraded {
        primary_size: snapshot.primary_component()?.data_member_count,
        member_count: snapshot.expected_member_count(),
        counts_stopped_member: snapshot.primary_counts_stopped_member(),
        unhealthy: snapshot.unhealthy_members().map(|m| m.name.clone()).collect(),
    };
    let evidence = unhealthy_evidence(snapshot)
        .into_iter()
        .chain(snapshot.broken_links().into_iter().map(ClusterEvidence::LinkDown));
    Some(
        RuleMatch::new(finding, evidence.collect())
            .with_advice(advice_for_unhealthy_members(snapshot, ClusterCode::Degraded)),
    )
}

/// Whether all that are seen are at this.
pub(super) fn all_servers_match(snapshot: &ClusterSnapshot, predicate: impl Fn(ServerState) -> bool) -> bool {
    snapshot.is_every_member_reachable() && snapshot.observations.iter().all(|o| predicate(context::server_state(o)))
}
