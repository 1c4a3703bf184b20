//! Ordered rules that diagnose the cluster as a whole. The first matching rule wins.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use galera::wsrep::WsrepLocalState;
use protocol::rules::missing_commits::holds_missing_commits;
use protocol::rules::primary_component::PrimaryComponents;
use protocol::rules::switchover::current_writer;
use protocol::types::observation::{Observation, PollResult, PortProbe, StartMode, SupervisorPhase};
use protocol::types::writer::{ProxyContact, WriterPhase, WriterStatus};

use super::advice::{self, AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};
use super::cluster_finding::{ClusterFinding, NoAgentReachableCause};
use super::cluster_snapshot::{ClusterSnapshot, ServerState, server_state, server_uptime_secs};
use super::codes::{DiagnosisConfidence, MemberCode};
use super::evidence::{ClusterEvidence, MemberConfigMismatch};
use super::member_diagnosis::MemberDiagnosis;
use super::member_finding::MemberFinding;
use super::repair_direction::account_repair;
use super::rule_match::ClusterRuleMatch;
use super::{data_difference_rules, no_primary_rules, stall_rules};

type ClusterRule = fn(&ClusterSnapshot) -> Option<ClusterRuleMatch>;

/// Cluster diagnosis rules in evaluation order. Rules that work with partial information come before those that need
/// every member to be reachable.
const RULES: [ClusterRule; 30] = [
    check_no_agent_reachable,
    check_config_mismatch,
    check_split_brain,
    check_commits_missing,
    check_nil_state_uuid,
    super::applier_deadlock::check_applier_deadlock,
    super::restore_wait::check_awaiting_restore,
    check_writer_misconfigured,
    check_writer_unreached,
    check_no_writer,
    data_difference_rules::check_members_differ,
    check_healthy,
    check_bootstrap_in_progress,
    check_recovery_in_progress,
    check_no_usable_member,
    stall_rules::check_writes_stalled,
    check_agents_unreachable,
    check_degraded_to_one,
    check_degraded,
    // From here on, no reachable member is primary.
    no_primary_rules::check_first_deploy,
    no_primary_rules::check_minority_only,
    no_primary_rules::check_no_primary_reachable,
    // From here on, every member is reachable.
    no_primary_rules::check_divergent_histories,
    no_primary_rules::check_all_partitioned,
    no_primary_rules::check_no_recoverable_position,
    no_primary_rules::check_all_down,
    no_primary_rules::check_all_non_primary_connected,
    no_primary_rules::check_members_stuck,
    no_primary_rules::check_survivor_non_primary,
    no_primary_rules::check_members_stopping,
];

pub(super) fn first_matching_rule(snapshot: &ClusterSnapshot) -> ClusterRuleMatch {
    RULES.iter().find_map(|rule| rule(snapshot)).unwrap_or_else(|| {
        let members =
            snapshot.member_diagnoses.iter().map(|m| ClusterEvidence::UnhealthyMember(Box::new(m.clone()))).collect();
        // The supervisors follow the bootstrap rules even if no code matches, and the health class reflects that.
        let OperatorAdvice { automatic_action, blocked_by, .. } =
            no_primary_rules::advice_from_bootstrap_plan(snapshot);
        let advice =
            OperatorAdvice { automatic_action, blocked_by, ..advice::default_advice(&ClusterFinding::Unknown) };
        ClusterRuleMatch {
            confidence: Some(DiagnosisConfidence::Unknown),
            ..ClusterRuleMatch::new(ClusterFinding::Unknown, members).with_advice(advice)
        }
    })
}

/// Diagnoses `NoAgentReachable` and its likely cause. Checked first, because the fault may be on the observer's side.
fn check_no_agent_reachable(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    snapshot.observations.is_empty().then_some(())?;
    let zones: BTreeSet<&str> = snapshot.cluster.members.iter().filter_map(|m| m.az.as_deref()).collect();
    let likely_cause = if snapshot.peers.iter().any(|v| v.poll_result.is_expired_certificate()) {
        NoAgentReachableCause::CertificateExpired
    } else if snapshot.peers.iter().all(|v| v.poll_result.is_dns_failure()) {
        NoAgentReachableCause::DnsFailure
    } else if snapshot
        .peers
        .iter()
        .all(|v| matches!(v.poll_result, PollResult::InvalidResponse(_) | PollResult::WrongInstance(_)))
    {
        NoAgentReachableCause::WrongCredentials
    } else if snapshot.peers.iter().all(|v| v.poll_result == PollResult::ConnectionRefused) {
        NoAgentReachableCause::AgentsNotRunning
    } else if zones.len() == 1 && snapshot.expected_member_count() > 1 {
        NoAgentReachableCause::AzOutage
    } else {
        NoAgentReachableCause::Unknown
    };
    let listening = snapshot.peers.iter().filter(|v| v.galera_port == Some(PortProbe::Open));
    let listening: Vec<ClusterEvidence> =
        listening.map(|v| ClusterEvidence::GaleraPortOpen(v.member.name.clone())).collect();
    // Every VM refused the connection and no Galera port is open, so the jobs are known to be stopped.
    let stopped = listening.is_empty() && likely_cause == NoAgentReachableCause::AgentsNotRunning;
    let finding = ClusterFinding::NoAgentReachable { member_count: snapshot.expected_member_count(), likely_cause };
    let matched = ClusterRuleMatch::new(finding, [snapshot.unreachable_evidence(), listening].concat());
    Some(if stopped { matched.with_advice(advice::start_jobs_advice()) } else { matched })
}

/// Returns the members whose configured cluster name or member list differs from the observer's.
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

fn check_config_mismatch(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let wrong_instances = snapshot.unreachable.iter().filter(|v| matches!(v.poll_result, PollResult::WrongInstance(_)));
    let wrong_instances = wrong_instances
        .filter_map(|v| Some(ClusterEvidence::UnreachableMember(v.member.name.clone(), v.unreachable_reason()?)));
    let evidence: Vec<ClusterEvidence> = find_config_mismatches(snapshot)
        .into_iter()
        .map(ClusterEvidence::ConfigMismatch)
        .chain(wrong_instances)
        .collect();
    (snapshot.has_no_primary() && !evidence.is_empty())
        .then(|| ClusterRuleMatch::new(ClusterFinding::MembershipConfigMismatch, evidence))
}

/// Matches if there are primary components with disjoint membership. An equal state UUID does not rule out a split
/// brain.
fn check_split_brain(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let PrimaryComponents::Split(sides) = &snapshot.primaries else { return None };
    let names = sides.iter().map(|side| side.members.clone()).collect();
    let evidence = sides.iter().map(|side| ClusterEvidence::PrimaryComponent(Box::new(side.clone()))).collect();
    Some(ClusterRuleMatch::new(ClusterFinding::SplitBrain(names), evidence))
}

/// Matches if Galera has removed members for being ahead, or a primary member is behind an epoch that a peer is in.
fn check_commits_missing(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let is_holder = |o: &&Observation| holds_missing_commits(o, &snapshot.observations);
    let mut holders: Vec<&Observation> = snapshot.observations.iter().copied().filter(is_holder).collect();
    holders.sort_by_key(|o| Reverse(o.position_status.upper_bound().map(|position| position.seqno())));
    let source = holders.first()?.member.name.clone();
    let lacking: Vec<String> = snapshot.primary_members().map(|(o, _)| o.member.name.clone()).collect();
    let stop = (!lacking.is_empty()).then_some(OperatorStep::StopRolledBackMembers(lacking));
    let finding = ClusterFinding::CommitsMissing { holders: holders.iter().map(|o| o.member.name.clone()).collect() };
    let defaults = advice::default_advice(&finding);
    let steps = stop.into_iter().chain(defaults.steps).chain([OperatorStep::ForceBootstrap(source)]).collect();
    Some(ClusterRuleMatch::new(finding, snapshot.position_evidence()).with_advice(OperatorAdvice { steps, ..defaults }))
}

fn check_nil_state_uuid(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    snapshot.primary_component()?;
    let nil = snapshot.primary_members().all(|(_, w)| w.cluster_state_uuid.is_none());
    nil.then(|| ClusterRuleMatch::new(ClusterFinding::NilStateUuid, snapshot.position_evidence()))
}

/// The role stays on such a member in maintenance mode, and if no other member is better.
fn check_writer_misconfigured(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let (writer, _) =
        snapshot.primary_members().find(|(o, _)| o.is_writer() && !o.monitoring.broken_defaults.is_empty())?;
    let finding = ClusterFinding::WriterMisconfigured(writer.member.name.clone());
    let advice = advice_for_unhealthy_members(snapshot, &finding);
    Some(ClusterRuleMatch::new(finding, snapshot.unhealthy_evidence()).with_advice(advice))
}

/// Matches if the proxies reach another member but not the one that holds the role, or if no member can connect to it.
fn check_writer_unreached(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let statuses = || snapshot.primary_members().filter_map(|(o, _)| o.writer.as_ref());
    let name = statuses().max_by_key(|status| status.term)?.holder.as_ref()?;
    let holder = snapshot.peers.iter().find(|peer| peer.member.name == *name)?;
    let is_reached = |status: &WriterStatus| matches!(status.proxy_contact, ProxyContact::Lasting | ProxyContact::New);
    let is_unreached = match holder.observation() {
        Some(observation) => {
            observation.writer.as_ref().is_some_and(|own| !is_reached(own)) && statuses().any(is_reached)
        }
        None => {
            let (reachable_from, unreachable_from) = snapshot.split_peers_by_ability_to_reach(name);
            let drops_connections = holder.is_vm_silent() && !holder.poll_result.is_dns_failure();
            drops_connections && reachable_from.is_empty() && !unreachable_from.is_empty()
        }
    };
    is_unreached.then(|| {
        let matched =
            ClusterRuleMatch::new(ClusterFinding::WriterUnreached(name.clone()), snapshot.unhealthy_evidence());
        ClusterRuleMatch { confidence: Some(DiagnosisConfidence::Unconfirmed), ..matched }
    })
}

/// Matches if some member could accept clients, but none is the writer. One poll cannot tell that from a handover.
fn check_no_writer(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    snapshot.primary_component()?;
    let has_candidate = snapshot.usable_members().any(|o| o.writer.is_some());
    (has_candidate && current_writer(snapshot.peers).is_none()).then(|| {
        let statuses = || snapshot.primary_members().filter_map(|(o, _)| o.writer.as_ref());
        let busy = statuses().find(|status| status.phase != WriterPhase::Closed);
        let (differing, eligible): (Vec<_>, Vec<_>) =
            statuses().filter_map(|status| Some((status, status.candidacy?))).partition(|(_, it)| it.is_outranked);
        let finding = if busy.is_none() && eligible.is_empty() && !differing.is_empty() {
            ClusterFinding::OnlyDifferingCandidates(differing.iter().map(|(status, _)| status.member.clone()).collect())
        } else {
            ClusterFinding::PrimaryWithoutWriter(busy.map(|status| status.member.clone()))
        };
        let matched = ClusterRuleMatch::new(finding, snapshot.unhealthy_evidence());
        ClusterRuleMatch { confidence: Some(DiagnosisConfidence::Unconfirmed), ..matched }
    })
}

fn check_healthy(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let primary = snapshot.primary_component()?;
    let member_count = snapshot.expected_member_count();
    let counted = usize::try_from(primary.data_member_count).is_ok_and(|size| size == member_count);
    let healthy = snapshot.unhealthy_members().next().is_none();
    (counted && healthy && primary.synced_members.len() == member_count).then(|| {
        let to_match = |evidence| ClusterRuleMatch::new(ClusterFinding::Healthy { member_count }, evidence);
        match snapshot.view_mismatch_evidence() {
            mismatches if mismatches.is_empty() => to_match(snapshot.position_evidence()),
            // The members were polled across a view change, so they may never have been healthy at the same time.
            mismatches => {
                ClusterRuleMatch { confidence: Some(DiagnosisConfidence::Unconfirmed), ..to_match(mismatches) }
            }
        }
    })
}

fn check_bootstrap_in_progress(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    /// Time allowed for a bootstrap, longer than a normal InnoDB recovery. After that it is diagnosed like any other
    /// start.
    const MAX_BOOTSTRAP_SECS: u64 = 600;
    let is_bootstrapping = |o: &&&Observation| {
        let new = o.process.as_ref().is_some_and(|p| p.has_new_cluster_flag);
        // `--wsrep-new-cluster` stays on the command line. A member that is a donor, hung or non-primary has already
        // finished its bootstrap.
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
    Some(ClusterRuleMatch::new(
        finding,
        vec![ClusterEvidence::StartedWithNewCluster(bootstrapper.position_status.clone())],
    ))
}

/// Matches if a member is fenced, or if no member is primary and some are still within their time for position
/// recovery, PC recovery or startup.
fn check_recovery_in_progress(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let fenced = snapshot.observations.iter().filter_map(|o| Some((o, o.supervisor.status()?.fence.as_ref()?)));
    let longest = fenced.clone().map(|(_, fence)| fence.ttl_secs).max();
    if let Some(longest) = longest {
        let fences =
            fenced.map(|(o, fence)| ClusterEvidence::FencedMember(o.member.name.clone(), fence.clone())).collect();
        let defaults = advice::default_advice(&ClusterFinding::RecoveryInProgressFenced);
        let advice = OperatorAdvice { automatic_action: AutomaticAction::FencesExpire(longest), ..defaults };
        return Some(ClusterRuleMatch::new(ClusterFinding::RecoveryInProgressFenced, fences).with_advice(advice));
    }
    snapshot.has_no_primary().then_some(())?;
    let is_starting = |o: &Observation| {
        let supervisor = o.supervisor.status();
        let in_pc_recovery =
            supervisor.and_then(|s| s.child.as_ref()).is_some_and(|c| c.start_mode == StartMode::PcRecovery);
        let recovers_position = supervisor.is_some_and(|s| s.phase == SupervisorPhase::RecoveringPosition)
            || o.retries_position_recovery_soon();
        let starts = server_state(o) == ServerState::Starting
            && (in_pc_recovery || (o.monitoring.listening_ports.galera && server_uptime_secs(o).is_some()));
        (recovers_position || starts || server_state(o) == ServerState::RecoveringPosition)
            && !o.is_position_recovery_stuck()
    };
    let starting = snapshot.member_names_where(is_starting);
    (!starting.is_empty()).then(|| {
        let details = snapshot.observations.iter().filter(|o| is_starting(o)).filter_map(|o| {
            Some(ClusterEvidence::SupervisorDetail(o.member.name.clone(), o.supervisor.status()?.detail.clone()))
        });
        ClusterRuleMatch::new(ClusterFinding::RecoveryInProgressStarting(starting), details.collect())
    })
}

fn check_no_usable_member(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let primary = snapshot.primary_component()?;
    let all_reachable = usize::try_from(primary.data_member_count).is_ok_and(|size| size <= primary.members.len());
    (all_reachable && snapshot.usable_members().next().is_none()).then(|| {
        let finding = ClusterFinding::PrimaryNoUsableMember(primary.members.clone());
        let stuck = snapshot.member_names_where(Observation::is_donor_without_transfer);
        let mut advice = advice_for_unhealthy_members(snapshot, &finding);
        if !stuck.is_empty() {
            advice.automatic_action = AutomaticAction::RestartDonors(stuck);
        }
        ClusterRuleMatch::new(finding, snapshot.unhealthy_evidence()).with_advice(advice)
    })
}

/// Matches if the primary component is complete and healthy, and only some agents are unreachable.
fn check_agents_unreachable(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let primary = snapshot.primary_component()?;
    let member_count = snapshot.expected_member_count();
    let complete = usize::try_from(primary.data_member_count).is_ok_and(|size| size == member_count);
    let unreachable = snapshot.unreachable_names();
    let healthy = snapshot.unhealthy_members().all(|m| unreachable.contains(&m.name));
    let counted = snapshot.unreachable.iter().all(|v| snapshot.is_in_primary_component(v));
    (complete && healthy && counted && !unreachable.is_empty()).then(|| {
        let is_writer_silent = current_writer(snapshot.peers).is_some_and(|writer| unreachable.contains(&writer.name));
        let finding = ClusterFinding::AgentsUnreachable { member_count, unreachable };
        let steps = advice::steps_for_members(snapshot, snapshot.unhealthy_members());
        let mut advice = OperatorAdvice { steps, ..advice::default_advice(&finding) };
        if is_writer_silent {
            advice.automatic_action = AutomaticAction::Standard(
                "the writer cannot hand over until its agent is back. Clients are served unless a handover had begun",
            );
        }
        ClusterRuleMatch::new(finding, snapshot.unreachable_evidence()).with_advice(advice)
    })
}

fn check_degraded_to_one(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let primary =
        snapshot.primary_component().filter(|p| p.data_member_count == 1 && snapshot.expected_member_count() > 1)?;
    let matched =
        ClusterRuleMatch::new(ClusterFinding::DegradedToOne(primary.members.clone()), snapshot.unhealthy_evidence());
    let advice = advice_for_unhealthy_members(snapshot, &matched.finding);
    Some(matched.with_advice(advice))
}

/// Builds the advice for a degraded cluster: what happens automatically, and the remedy for each member.
fn advice_for_unhealthy_members(snapshot: &ClusterSnapshot, finding: &ClusterFinding) -> OperatorAdvice {
    let has = |applies: fn(&MemberFinding) -> bool| !snapshot.member_names_with_finding(applies).is_empty();
    let defaults = advice::default_advice(finding);
    let prohibition = match finding {
        _ if account_repair(snapshot).is_some() => ProhibitedAction::ReplaceAccountSource,
        ClusterFinding::DegradedToOne(_) => defaults.prohibition,
        _ if has(|member| member.code() == MemberCode::DiskFull) => ProhibitedAction::DeleteDataFiles,
        _ if has(|member| matches!(member, MemberFinding::SstReceiving { is_sst: Some(true), .. })) => {
            ProhibitedAction::InterruptSst
        }
        _ => defaults.prohibition,
    };
    let defaults = OperatorAdvice { prohibition, ..defaults };
    match advice::steps_for_members(snapshot, snapshot.unhealthy_members()) {
        steps if steps.is_empty() => defaults,
        steps => OperatorAdvice { automatic_action: automatic_action_while_degraded(snapshot), steps, ..defaults },
    }
}

fn automatic_action_while_degraded(snapshot: &ClusterSnapshot) -> AutomaticAction {
    let is_primary = |name: &str| snapshot.primary_members().any(|(o, _)| o.member.name == name);
    let has_only = |codes: &[MemberCode]| snapshot.unhealthy_members().all(|m| codes.contains(&m.code));
    if has_only(&[MemberCode::Donor]) {
        return AutomaticAction::Standard("a donor returns to Synced once its transfer, backup or lock ends");
    }
    if has_only(&[MemberCode::Donor, MemberCode::Starting, MemberCode::Joining]) {
        return AutomaticAction::FinishJoin;
    }
    if has_only(&[MemberCode::WritesStalled]) {
        return stall_rules::automatic_action(snapshot).unwrap_or(AutomaticAction::Nothing);
    }
    let outside: Vec<&MemberDiagnosis> = snapshot.unhealthy_members().filter(|m| !is_primary(&m.name)).collect();
    if outside.is_empty() {
        return stall_rules::automatic_action(snapshot).unwrap_or(AutomaticAction::Nothing);
    }
    if outside.iter().all(|m| m.code == MemberCode::DiskFull) {
        return AutomaticAction::RejoinWithDiskSpace;
    }
    let (stay, join): (Vec<_>, Vec<_>) = outside.into_iter().partition(|m| advice::needs_operator(&m.finding));
    let names = |diagnoses: Vec<&MemberDiagnosis>| diagnoses.into_iter().map(|m| m.name.clone()).collect();
    // After a forced bootstrap, an unreachable member may have excluded commits and so may be unable to rejoin.
    let epoch =
        snapshot.primary_component().and_then(|primary| primary.epochs.latest()).filter(|i| !i.excluded.is_empty());
    let excluded =
        epoch.filter(|_| !snapshot.unreachable.is_empty()).map(|i| (i.bootstrapped_member.clone(), i.excluded.clone()));
    AutomaticAction::Rejoin { needing_operator: names(stay), joining: names(join), excluded }
}

fn check_degraded(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let (donors, unhealthy): (Vec<_>, Vec<_>) =
        snapshot.unhealthy_members().partition(|m| m.finding == MemberFinding::Donor);
    let finding = ClusterFinding::Degraded {
        primary_size: snapshot.primary_component()?.data_member_count,
        member_count: snapshot.expected_member_count(),
        counts_stopped_member: snapshot.primary_counts_stopped_member(),
        unhealthy: unhealthy.into_iter().map(|m| m.name.clone()).collect(),
        donors: donors.into_iter().map(|m| m.name.clone()).collect(),
    };
    let evidence = snapshot
        .unhealthy_evidence()
        .into_iter()
        .chain(snapshot.broken_links().into_iter().map(ClusterEvidence::LinkDown));
    let advice = advice_for_unhealthy_members(snapshot, &finding);
    Some(ClusterRuleMatch::new(finding, evidence.collect()).with_advice(advice))
}
