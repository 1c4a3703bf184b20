//! Diagnosis rules for a cluster in which no reachable member is primary.
//!
//! The advice comes from [`plan_bootstrap`], which the supervisors and the errand also use, so it never recommends a
//! bootstrap that they would refuse.

use galera::gvwstate::SavedView;
use galera::position::ComparablePositions;
use protocol::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use protocol::rules::bootstrap::{self, BootstrapEvidence, BootstrapRefused, FenceCheck, find_automatic_proof};
use protocol::rules::force_advice::advise_forced_bootstrap;
use protocol::rules::restore::find_interrupted_restore;
use protocol::rules::start_decision::operator_required_reason;
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::observation::{Observation, PeerStatus, SupervisorPhase};
use protocol::types::position_status::{PositionSource, PositionStatus};

use super::advice::{
    self, AutomaticAction, AutomationBlocker, AwaitedRecoveryEvent, OperatorAdvice, OperatorStep, ProhibitedAction,
};
use super::cluster_finding::{ClusterFinding, ClusterShutdownKind};
use super::cluster_snapshot::{
    ClusterSnapshot, ServerState, all_reachable_with_server_state, non_primary_component_size, server_state,
};
use super::evidence::ClusterEvidence;
use super::member_finding::MemberFinding;
use super::member_remedy::MemberRemedy;
use super::member_rules::{has_stale_saved_view, is_position_recovery_pending};
use super::rule_match::ClusterRuleMatch;

fn other_peers<'a>(snapshot: &'a ClusterSnapshot, own_name: &'a str) -> Vec<PeerStatus> {
    snapshot.peers.iter().filter(|v| v.member.name != own_name).cloned().collect()
}

/// Builds the advice from the bootstrap plan: the automatic recovery, or the operator's steps if there is none.
pub(super) fn advice_from_bootstrap_plan(snapshot: &ClusterSnapshot) -> OperatorAdvice {
    let defaults = advice::default_advice(&ClusterFinding::Unknown);
    match plan_bootstrap(snapshot.cluster, snapshot.peers) {
        BootstrapPlan::Wait(progress) => OperatorAdvice {
            automatic_action: AutomaticAction::RecoveryInProgress(progress),
            steps: vec![OperatorStep::DiagnoseAgain],
            ..defaults
        },
        BootstrapPlan::Bootstrap(proof) => {
            // The member to be bootstrapped is the one that acts, so its own `auto_recovery` setting applies.
            let candidate = snapshot.observations.iter().find(|o| o.member.name == proof.member());
            let auto = candidate.and_then(|o| o.member.auto_recovery).unwrap_or(AutoRecovery::Provable);
            match operator_required_reason(auto, snapshot.peers, &proof) {
                None => OperatorAdvice {
                    steps: vec![
                        OperatorStep::WaitFor(AwaitedRecoveryEvent::Bootstrap),
                        OperatorStep::RunBootstrapErrand(proof.member().to_owned()),
                    ],
                    automatic_action: AutomaticAction::Bootstrap(proof),
                    ..defaults
                },
                Some(reason) => OperatorAdvice {
                    steps: vec![OperatorStep::RunBootstrapErrand(proof.member().to_owned())],
                    blocked_by: Some(AutomationBlocker::OperatorDecides(reason)),
                    ..defaults
                },
            }
        }
        BootstrapPlan::Refuse(refusal) => {
            refusal_advice(snapshot, OperatorAdvice { steps: steps_for_refusal(&refusal), ..defaults }, refusal)
        }
        BootstrapPlan::Healthy(_) | BootstrapPlan::PrimaryExists { .. } => {
            OperatorAdvice { steps: vec![OperatorStep::DiagnoseAgain], ..defaults }
        }
    }
}

/// Returns what the operator can do to obtain a proof, or before forcing a bootstrap without one.
fn steps_for_refusal(refusal: &BootstrapRefused) -> Vec<OperatorStep> {
    match refusal {
        BootstrapRefused::NoSupervisor(names) => vec![OperatorStep::StartJobs(names.clone())],
        BootstrapRefused::MayHaveLostData(names) => vec![OperatorStep::AttachOldDisks(names.clone())],
        BootstrapRefused::NoData => vec![OperatorStep::Standard(
            "attach the old disks if they still exist. Otherwise restore a backup",
            Some("galera-ctl runbook disaster-recovery"),
        )],
        BootstrapRefused::PositionUnknown(members) | BootstrapRefused::IneligibleMemberAhead(members) => {
            let names = members.iter().map(|(name, _)| name.clone()).collect();
            vec![OperatorStep::FixMembers { names, remedy: MemberRemedy::READ_SUPERVISOR_LOG }]
        }
        _ => advice::default_advice(&ClusterFinding::Unknown).steps,
    }
}

/// Adds the reason for a refused bootstrap to `defaults`, and a forced bootstrap as the last resort if one is possible.
fn refusal_advice(snapshot: &ClusterSnapshot, defaults: OperatorAdvice, refusal: BootstrapRefused) -> OperatorAdvice {
    let last_resort = advise_forced_bootstrap(snapshot.cluster, snapshot.peers, &refusal);
    OperatorAdvice { last_resort, blocked_by: Some(AutomationBlocker::BootstrapRefused(refusal)), ..defaults }
}

/// Returns the steps that make every member take part in a recovery: start the supervisors that are not running, then
/// restore the unreachable members.
fn steps_to_bring_members_back(snapshot: &ClusterSnapshot) -> Vec<OperatorStep> {
    let unsupervised = snapshot.member_names_where(|o| o.supervisor.status().is_none());
    let start = (!unsupervised.is_empty()).then_some(OperatorStep::StartJobs(unsupervised));
    let names = snapshot.unreachable_names();
    let unreachable = snapshot.member_diagnoses.iter().filter(|m| names.contains(&m.name));
    start.into_iter().chain(advice::steps_for_members(snapshot, unreachable)).collect()
}

/// Combines the standard advice for the matched code with the outcome of the bootstrap plan.
fn with_recovery_advice(snapshot: &ClusterSnapshot, matched: ClusterRuleMatch) -> ClusterRuleMatch {
    let mut defaults = advice::default_advice(&matched.finding);
    if !snapshot.unreachable.is_empty() {
        defaults.steps = steps_to_bring_members_back(snapshot);
    }
    // Position recovery fails on a full disk, and is retried once there is space.
    let full = snapshot.unhealthy_members().filter(|member| matches!(member.finding, MemberFinding::DiskFull(..)));
    let disk_steps = advice::steps_for_members(snapshot, full);
    if !disk_steps.is_empty() && matches!(matched.finding, ClusterFinding::NoRecoverablePosition { .. }) {
        defaults.steps.clear();
    }
    defaults.steps.splice(..0, disk_steps);
    let advice = match plan_bootstrap(snapshot.cluster, snapshot.peers) {
        BootstrapPlan::Wait(progress) => {
            OperatorAdvice { automatic_action: AutomaticAction::RecoveryInProgress(progress), ..defaults }
        }
        BootstrapPlan::Bootstrap(_) => {
            let mut advice =
                OperatorAdvice { prohibition: defaults.prohibition, ..advice_from_bootstrap_plan(snapshot) };
            // The others cannot join the bootstrapped member until the network works.
            if matches!(matched.finding, ClusterFinding::AllNonPrimaryPartitioned { .. }) {
                advice.steps.splice(..0, defaults.steps);
            }
            advice
        }
        BootstrapPlan::Refuse(refusal) => refusal_advice(snapshot, defaults, refusal),
        BootstrapPlan::Healthy(_) | BootstrapPlan::PrimaryExists { .. } => defaults,
    };
    matched.with_advice(advice)
}

/// Matches if the designated member has a first-deploy proof, or if all members are empty and none is designated.
pub(super) fn check_first_deploy(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    snapshot.has_no_primary().then_some(())?;
    let designated = snapshot.peers.iter().find(|v| v.member.bootstrap);
    let with_designated = designated.and_then(|peer| {
        let proof =
            bootstrap::prove_first_deploy(&peer.member, peer.observation()?, &other_peers(snapshot, &peer.member.name))
                .ok()?;
        Some(ClusterRuleMatch::new(
            ClusterFinding::FirstDeploy(Some(proof.member().to_owned())),
            snapshot.position_evidence(),
        ))
    });
    let without_designated = || {
        let empty = snapshot.is_every_member_reachable()
            && snapshot.observations.iter().all(|o| o.position_status == PositionStatus::Empty && o.process.is_none());
        (empty && designated.is_none()).then(|| {
            let defaults = advice::default_advice(&ClusterFinding::FirstDeploy(None));
            let advice = OperatorAdvice {
                steps: vec![OperatorStep::DesignateBootstrapInstance],
                automatic_action: AutomaticAction::Nothing,
                ..defaults
            };
            ClusterRuleMatch::new(ClusterFinding::FirstDeploy(None), snapshot.position_evidence()).with_advice(advice)
        })
    };
    with_designated.or_else(without_designated)
}

/// Matches if running members lack quorum while at least half of the newest saved primary view is unreachable. Stopped
/// members do not trigger this rule, because their information may be outdated.
pub(super) fn check_minority_only(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    snapshot.has_no_primary().then_some(())?;
    let expected = snapshot.expected_member_count();
    // A component that contains every member is no minority, even if some agents are unreachable.
    let is_partitioned = |o: &Observation| {
        let complete =
            non_primary_component_size(o).is_some_and(|size| usize::try_from(size).is_ok_and(|size| size >= expected));
        matches!(server_state(o), ServerState::NonPrimary | ServerState::StuckAtStartup) && !complete
    };
    let non_primary = snapshot.member_names_where(is_partitioned);
    let (missing_count, last_view_size) = count_missing_from_last_view(snapshot);
    (!non_primary.is_empty() && !snapshot.is_every_member_reachable() && 2 * missing_count >= last_view_size).then(
        || {
            let links = snapshot.broken_links().into_iter().map(ClusterEvidence::LinkDown).collect();
            let evidence = [snapshot.unreachable_evidence(), snapshot.position_evidence(), links].concat();
            with_recovery_advice(
                snapshot,
                ClusterRuleMatch::new(
                    ClusterFinding::MinorityOnly { non_primary, missing_count, last_view_size },
                    evidence,
                ),
            )
        },
    )
}

/// Returns the number of unreachable members in the newest saved primary view, and the size of that view. Falls back to
/// the configured members if no view is saved.
fn count_missing_from_last_view(snapshot: &ClusterSnapshot) -> (usize, usize) {
    let saved_views = || snapshot.observations.iter().filter_map(|o| o.disk.saved_view.content());
    match saved_views().max_by_key(|v| v.seq) {
        Some(newest) => {
            let is_reachable = |uuid| saved_views().any(|v: &SavedView| v.my_uuid.is_same_member(uuid));
            (newest.members.iter().filter(|uuid| !is_reachable(**uuid)).count(), newest.members.len())
        }
        None => (
            snapshot.expected_member_count() - snapshot.observations.len().min(snapshot.expected_member_count()),
            snapshot.expected_member_count(),
        ),
    }
}

/// Matches if no reachable member is primary and some member is unreachable, and so could be primary or ahead.
pub(super) fn check_no_primary_reachable(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    (snapshot.has_no_primary() && !snapshot.is_every_member_reachable()).then(|| {
        let sees_all = |o: &&&Observation| {
            non_primary_component_size(o)
                .is_some_and(|size| usize::try_from(size).is_ok_and(|s| s == snapshot.expected_member_count()))
        };
        let finding = ClusterFinding::NoPrimaryReachable {
            reachable_count: snapshot.observations.len(),
            member_count: snapshot.expected_member_count(),
            unreachable: snapshot.unreachable_names(),
            connected_to_all: snapshot.observations.iter().find(sees_all).map(|o| o.member.name.clone()),
        };
        with_recovery_advice(
            snapshot,
            ClusterRuleMatch::new(finding, [snapshot.unreachable_evidence(), snapshot.position_evidence()].concat()),
        )
    })
}

/// Matches if the members' seqnos are not comparable, because their state UUIDs differ or their histories forked.
pub(super) fn check_divergent_histories(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    (snapshot.has_no_primary() && snapshot.is_every_member_reachable()).then_some(())?;
    let positions =
        snapshot.observations.iter().filter_map(|o| Some((o.member.name.as_str(), o.position_status.position()?)));
    let uuids_differ = matches!(ComparablePositions::try_from_entries(positions), Err(Some(_)));
    let forked =
        match find_automatic_proof(&BootstrapEvidence::new(snapshot.cluster, snapshot.peers, FenceCheck::AssumeFenced))
        {
            Err(BootstrapRefused::Diverged(divergence)) => Some(divergence),
            _ => None,
        };
    let last = snapshot.member_names_where(|o| is_safe_at_highest_seqno(snapshot, o));
    let finding = match forked {
        _ if uuids_differ => ClusterFinding::DivergentHistoriesStateUuids,
        Some(divergence) => ClusterFinding::DivergentHistoriesForked(divergence),
        None if last.len() > 1 => ClusterFinding::DivergentHistoriesSafeToBootstrap(last),
        None => return None,
    };
    let matched = ClusterRuleMatch::new(finding, snapshot.position_evidence());
    Some(match find_interrupted_restore(&snapshot.observations) {
        Some(restore) => {
            let steps = vec![OperatorStep::FinishRestore(restore.clone()), OperatorStep::UndoRestore(restore)];
            let advice = OperatorAdvice { steps, ..advice::default_advice(&matched.finding) };
            matched.with_advice(advice)
        }
        None => with_recovery_advice(snapshot, matched),
    })
}

/// Returns true if the member is stopped, has `safe_to_bootstrap: 1`, and is at the highest known seqno.
fn is_safe_at_highest_seqno(snapshot: &ClusterSnapshot, observation: &Observation) -> bool {
    let positions = snapshot.observations.iter().filter_map(|o| o.position_status.position());
    let highest_seqno = positions.map(|p| p.seqno()).max();
    let safe = observation.disk.grastate.content().is_some_and(|g| g.has_valid_safe_to_bootstrap());
    safe && observation.process.is_none() && observation.position_status.position().map(|p| p.seqno()) == highest_seqno
}

/// Matches if all members are running without quorum and are split into several components.
pub(super) fn check_all_partitioned(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let alive = snapshot.has_no_primary()
        && all_reachable_with_server_state(snapshot, |l| {
            matches!(l, ServerState::NonPrimary | ServerState::StuckAtStartup)
        });
    let sizes: Vec<Option<u32>> = snapshot.observations.iter().map(|o| non_primary_component_size(o)).collect();
    let fewer =
        sizes.iter().flatten().any(|size| usize::try_from(*size).is_ok_and(|s| s < snapshot.expected_member_count()));
    let links = snapshot.broken_links();
    let size_unknown = sizes.iter().any(Option::is_none) && !links.is_empty();
    (alive && (fewer || size_unknown)).then(|| {
        let to_evidence = |(o, size): (&&Observation, &Option<u32>)| {
            Some(ClusterEvidence::NonPrimaryComponentSize(o.member.name.clone(), (*size)?))
        };
        let counted = snapshot.observations.iter().zip(&sizes).filter_map(to_evidence);
        let finding = ClusterFinding::AllNonPrimaryPartitioned {
            member_count: snapshot.expected_member_count(),
            has_links_down: !links.is_empty(),
        };
        let evidence = counted.chain(links.into_iter().map(ClusterEvidence::LinkDown)).collect();
        with_recovery_advice(snapshot, ClusterRuleMatch::new(finding, evidence))
    })
}

pub(super) fn check_no_recoverable_position(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    (snapshot.has_no_primary() && snapshot.is_every_member_reachable()).then_some(())?;
    let unknown = snapshot.member_names_where(|o| {
        matches!(o.position_status, PositionStatus::Unknown { .. }) && !is_position_recovery_pending(o)
    });
    // An upper bound on an unknown position can be enough to prove which member is the most advanced.
    let proven = matches!(plan_bootstrap(snapshot.cluster, snapshot.peers), BootstrapPlan::Bootstrap(_));
    (!unknown.is_empty() && !proven).then(|| {
        with_recovery_advice(
            snapshot,
            ClusterRuleMatch::new(ClusterFinding::NoRecoverablePosition(unknown), snapshot.position_evidence()),
        )
    })
}

pub(super) fn check_all_down(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    (snapshot.has_no_primary() && all_reachable_with_server_state(snapshot, |l| l == ServerState::Down))
        .then_some(())?;
    let clean = |o: &&Observation| {
        matches!(o.position_status, PositionStatus::Known { source: PositionSource::CleanShutdown, .. })
    };
    let with_data = || snapshot.observations.iter().copied().filter(|o| o.position_status != PositionStatus::Empty);
    let (any_clean, any_crashed) = (with_data().any(|o| clean(&o)), with_data().any(|o| !clean(&o)));
    let shutdown_kind = match (any_clean, any_crashed) {
        (true, false) => ClusterShutdownKind::Clean,
        (false, true) => ClusterShutdownKind::Crashed,
        (true, true) => ClusterShutdownKind::Mixed,
        (false, false) => ClusterShutdownKind::NoData,
    };
    let finding = ClusterFinding::AllDown { member_count: snapshot.expected_member_count(), shutdown_kind };
    Some(ClusterRuleMatch::new(finding, snapshot.position_evidence()).with_advice(advice_from_bootstrap_plan(snapshot)))
}

pub(super) fn check_all_non_primary_connected(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    (snapshot.has_no_primary() && all_reachable_with_server_state(snapshot, |l| l == ServerState::NonPrimary)).then(
        || {
            let matched = ClusterRuleMatch::new(
                ClusterFinding::AllNonPrimaryConnected { member_count: snapshot.expected_member_count() },
                snapshot.position_evidence(),
            );
            matched.with_advice(prepend_wait_step(
                AwaitedRecoveryEvent::ComponentMerge,
                advice_from_bootstrap_plan(snapshot),
            ))
        },
    )
}

/// Makes waiting for `awaited` the first step of `base`, replacing any other wait step.
fn prepend_wait_step(awaited: AwaitedRecoveryEvent, base: OperatorAdvice) -> OperatorAdvice {
    let rest =
        base.steps.into_iter().filter(|step| !matches!(step, OperatorStep::WaitFor(_) | OperatorStep::DiagnoseAgain));
    OperatorAdvice { steps: std::iter::once(OperatorStep::WaitFor(awaited)).chain(rest).collect(), ..base }
}

fn stuck_startup_evidence(snapshot: &ClusterSnapshot) -> Vec<ClusterEvidence> {
    let log_evidence = |o: &&Observation| {
        let name = o.member.name.clone();
        o.monitoring
            .log_findings
            .iter()
            .map(move |e| ClusterEvidence::ErrorLogLine(name.clone(), e.last_line.clone()))
            .collect::<Vec<_>>()
    };
    snapshot.position_evidence().into_iter().chain(snapshot.observations.iter().flat_map(log_evidence)).collect()
}

/// Builds the advice for stuck startups: wait for the supervisors to abort them or, without supervisors, use the least
/// disruptive manual fix.
fn stuck_startup_advice(snapshot: &ClusterSnapshot) -> OperatorAdvice {
    let supervised = snapshot.observations.iter().all(|o| o.supervisor.status().is_some());
    let base = OperatorAdvice {
        prohibition: ProhibitedAction::ManualBootstrapOrSigterm,
        ..advice_from_bootstrap_plan(snapshot)
    };
    match (supervised, members_blocking_pc_recovery(snapshot)) {
        (true, _) => {
            let automatic_action = AutomaticAction::AbortStartupThen(Box::new(base.automatic_action.clone()));
            prepend_wait_step(AwaitedRecoveryEvent::StartupAbort, OperatorAdvice { automatic_action, ..base })
        }
        (false, Some(stale)) => {
            OperatorAdvice { steps: [vec![OperatorStep::StopStaleMembers(stale)], base.steps].concat(), ..base }
        }
        (false, None) => base,
    }
}

/// Returns the members with a stale saved view, if the remaining members are exactly those of the newest saved view.
/// Removing the stale members then lets PC recovery complete at once.
fn members_blocking_pc_recovery(snapshot: &ClusterSnapshot) -> Option<Vec<String>> {
    let stale = |o: &Observation| has_stale_saved_view(snapshot, o);
    let rest: Vec<&SavedView> = snapshot
        .observations
        .iter()
        .filter(|o| !stale(o))
        .map(|o| o.disk.saved_view.content())
        .collect::<Option<_>>()?;
    let (newest, waiting) =
        (rest.first()?, snapshot.observations.iter().all(|o| server_state(o) == ServerState::StuckAtStartup));
    let exactly = newest.members.len() == rest.len() && rest.iter().all(|saved| saved.is_same_view(newest));
    let names = snapshot.member_names_where(stale);
    (waiting && exactly && !names.is_empty()).then_some(names)
}

pub(super) fn check_survivor_non_primary(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let expected = snapshot.has_no_primary()
        && all_reachable_with_server_state(snapshot, |l| matches!(l, ServerState::NonPrimary | ServerState::Down));
    let survivors = snapshot.member_names_where(|o| server_state(o) == ServerState::NonPrimary);
    (expected && !survivors.is_empty()).then(|| {
        let down = snapshot.member_names_where(|o| server_state(o) == ServerState::Down);
        ClusterRuleMatch::new(ClusterFinding::SurvivorNonPrimary { survivors, down }, snapshot.position_evidence())
            .with_advice(advice_from_bootstrap_plan(snapshot))
    })
}

/// Matches if some `mariadbd` is stuck at startup or disconnected. Galera never leaves these states; one recorded
/// outage lasted two days.
pub(super) fn check_members_stuck(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let known = |l| {
        matches!(
            l,
            ServerState::StuckAtStartup
                | ServerState::NonPrimary
                | ServerState::Down
                | ServerState::Starting
                | ServerState::Disconnected
        )
    };
    let stuck = snapshot
        .member_names_where(|o| matches!(server_state(o), ServerState::StuckAtStartup | ServerState::Disconnected));
    (snapshot.has_no_primary() && all_reachable_with_server_state(snapshot, known) && !stuck.is_empty()).then(|| {
        let finding = if all_reachable_with_server_state(snapshot, |l| l == ServerState::StuckAtStartup) {
            ClusterFinding::MembersStuckAllAtStartup { member_count: snapshot.expected_member_count() }
        } else {
            ClusterFinding::MembersStuck(stuck)
        };
        ClusterRuleMatch::new(finding, stuck_startup_evidence(snapshot)).with_advice(stuck_startup_advice(snapshot))
    })
}

/// Matches while `mariadbd` is being stopped on some member. Its position, and so the member to bootstrap, is known
/// only after it has exited.
pub(super) fn check_members_stopping(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let is_stopping = |o: &Observation| o.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Stopping);
    let stopping = snapshot.member_names_where(is_stopping);
    (snapshot.has_no_primary() && snapshot.is_every_member_reachable() && !stopping.is_empty()).then(|| {
        with_recovery_advice(
            snapshot,
            ClusterRuleMatch::new(ClusterFinding::RecoveryInProgressStopping(stopping), snapshot.position_evidence()),
        )
    })
}
