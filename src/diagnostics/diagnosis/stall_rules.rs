//! Diagnoses a primary component whose writes are slow or blocked, and finds the step that resumes them.

use galera::wsrep::WsrepLocalState;
use protocol::rules::health::has_write_impairment;
use protocol::rules::stall::must_suspend_writes;
use protocol::types::observation::Observation;
use protocol::types::stall::{Removal, RemovalRefused, StallCause};

use super::advice::{self, AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};
use super::cluster_finding::{ClusterFinding, WriteStallCause};
use super::cluster_snapshot::{ClusterSnapshot, ServerState, datadir_full_or_write_fault, server_state};
use super::codes::{DiagnosisConfidence, MemberCode};
use super::member_finding::MemberFinding;
use super::rule_match::ClusterRuleMatch;

/// Matches if writes are blocked or paused. The diagnosis is certain only if an agent has measured the stall, because
/// one poll cannot tell a brief flow control pause from a lasting one.
pub(super) fn check_writes_stalled(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    snapshot.primary_component()?;
    let (cause, confidence) = match find_blockage(snapshot) {
        Some(cause) => (cause, DiagnosisConfidence::Certain),
        None => (find_throttling(snapshot)?, DiagnosisConfidence::Unconfirmed),
    };
    let advice = Some(advise(snapshot, &cause));
    let finding = ClusterFinding::PrimaryWritesStalled(cause);
    Some(ClusterRuleMatch { finding, advice, evidence: snapshot.unhealthy_evidence(), confidence: Some(confidence) })
}

fn is_in_primary(member: &Observation) -> bool {
    let has_left = member.write_stall.as_ref().is_some_and(|stall| stall.is_removed());
    !has_left && matches!(server_state(member), ServerState::Primary | ServerState::NoWsrepStatus)
}

fn is_paused(snapshot: &ClusterSnapshot) -> bool {
    snapshot.primary_members().any(|(_, wsrep)| wsrep.flow_control_active)
}

/// Returns true if the member commits nothing. A full member still commits, until its reserve is used up too.
fn is_blocked(member: &Observation) -> bool {
    let is_stalled = member.write_stall.as_ref().is_some_and(|stall| stall.cause != StallCause::DiskFull);
    let cannot_write =
        member.monitoring.host.datadir_write_error.is_some() || member.monitoring.host.free_bytes == Some(0);
    is_in_primary(member) && (is_stalled || cannot_write)
}

fn find_blockage(snapshot: &ClusterSnapshot) -> Option<WriteStallCause> {
    let members = || snapshot.observations.iter();
    let blocked = snapshot.member_names_where(is_blocked);
    let mut synced = snapshot.primary_members().filter(|(_, wsrep)| wsrep.local_state == WsrepLocalState::Synced);
    let are_all_blocked = snapshot.primary_members().any(|(o, _)| is_blocked(o)) && synced.all(|(o, _)| is_blocked(o));
    let may_pause = |o: &Observation| o.wsrep.as_ref().is_none_or(|wsrep| wsrep.flow_control_requested);
    let pausing = snapshot.member_names_where(|o| is_blocked(o) && may_pause(o));
    let cause = if are_all_blocked {
        Some(WriteStallCause::BlockedOnAllMembers(blocked))
    } else if is_paused(snapshot) && !pausing.is_empty() {
        Some(WriteStallCause::FlowControl(pausing))
    } else {
        snapshot.member_names_where(|o| is_blocked(o) && o.is_writer()).pop().map(WriteStallCause::WriterBlocked)
    };
    // Without proxies there is no writer that could suspend writes.
    let is_suspended = must_suspend_writes(members().filter(|o| o.writer.is_some()).flat_map(|o| &o.write_stall));
    let full = snapshot.member_names_where(|o| is_in_primary(o) && datadir_full_or_write_fault(o).is_some());
    let has_stopped = is_suspended || cause.is_some();
    if has_stopped && !full.is_empty() { Some(WriteStallCause::DiskFull(full)) } else { cause }
}

fn find_throttling(snapshot: &ClusterSnapshot) -> Option<WriteStallCause> {
    let with = |is_cause: fn(&MemberFinding) -> bool| {
        Some(snapshot.member_names_with_finding(is_cause)).filter(|names| !names.is_empty())
    };
    let cause = with(|finding| matches!(finding, MemberFinding::CausingFlowControl { .. }))
        .map(WriteStallCause::FlowControl)
        .or_else(|| with(|finding| *finding == MemberFinding::SqlHung).map(WriteStallCause::MembersHung))
        .or_else(|| with(|finding| finding.code() == MemberCode::Joining).map(WriteStallCause::CatchUp));
    is_paused(snapshot).then(|| cause.unwrap_or(WriteStallCause::Unknown))
}

fn advise(snapshot: &ClusterSnapshot, cause: &WriteStallCause) -> OperatorAdvice {
    let defaults = advice::default_advice(&ClusterFinding::PrimaryWritesStalled(cause.clone()));
    let mut members: Vec<_> = snapshot.unhealthy_members().collect();
    members.sort_by_key(|member| !matches!(member.code, MemberCode::WritesStalled | MemberCode::DiskFull));
    let mut steps = advice::steps_for_members(snapshot, members.into_iter());
    if steps.is_empty() {
        return defaults;
    }
    if let Some(member) = find_member_to_stop(snapshot) {
        steps.retain(|step| !matches!(step, OperatorStep::FreeDiskSpace(remedy) if remedy.needs_running_server()));
        steps.insert(0, OperatorStep::StopMember(member));
    }
    let (automatic_action, prohibition) = match (cause, automatic_action(snapshot)) {
        (WriteStallCause::DiskFull(_), None | Some(AutomaticAction::Nothing)) => {
            (AutomaticAction::ResumeWithDiskSpace, ProhibitedAction::DeleteDataFiles)
        }
        (WriteStallCause::DiskFull(_), Some(action)) => (action, ProhibitedAction::DeleteDataFiles),
        (WriteStallCause::CatchUp(_), _) => (AutomaticAction::FinishJoin, defaults.prohibition),
        (_, Some(action)) => (action, defaults.prohibition),
        (_, None) => (defaults.automatic_action.clone(), defaults.prohibition),
    };
    OperatorAdvice { automatic_action, steps, prohibition, ..defaults }
}

/// Returns the only stalled member, if it would have left automatically had the operator not turned that off. A lock
/// does not count, because ending its session is less disruptive.
fn find_member_to_stop(snapshot: &ClusterSnapshot) -> Option<String> {
    let mut stalls = snapshot.observations.iter().filter_map(|o| Some((o, o.write_stall.as_ref()?)));
    let (member, stall) = stalls.next().filter(|_| stalls.next().is_none())?;
    let is_kept = matches!(stall.removal, Removal::Refused(RemovalRefused::Disabled | RemovalRefused::Maintenance));
    let is_faulty = stall.cause.is_disk() || matches!(stall.cause, StallCause::Unresponsive | StallCause::Unknown);
    let is_sound = |o: &&Observation| {
        o.write_stall.is_none() && !has_write_impairment(o) && !o.monitoring.host.is_disk_about_to_fill()
    };
    let are_others_sound = snapshot.usable_members().filter(is_sound).count() >= 2;
    (is_kept && is_faulty && are_others_sound).then(|| member.member.name.clone())
}

/// Returns what the agents do about the published stalls. `None` if there is no stall.
pub(super) fn automatic_action(snapshot: &ClusterSnapshot) -> Option<AutomaticAction> {
    let removals = || snapshot.observations.iter().filter_map(|o| Some(&o.write_stall.as_ref()?.removal));
    removals().next()?;
    Some(if removals().any(|removal| *removal == Removal::Refused(RemovalRefused::Progressing)) {
        AutomaticAction::FinishStatement
    } else if removals().any(|removal| matches!(removal, Removal::Refused(_))) {
        AutomaticAction::Nothing
    } else {
        AutomaticAction::RemoveStalledMember
    })
}
