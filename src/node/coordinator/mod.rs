//! Runs a cluster bootstrap, for the bootstrap errand or for a supervisor that bootstraps automatically. The decisions
//! come from [`protocol::coordinator`] and [`protocol::rules::bootstrap`].
//!
//! BOSH runs the errand on all instances at once, and a supervisor may start an automatic bootstrap at the same time.
//! All runs fence the members in configuration order, so the run that fences the first member becomes the coordinator.
//! The other runs follow it and exit with its result. If the coordinator dies, its fences expire and the first follower
//! to notice takes over.
//!
//! - `executor` runs one attempt, and `finish_attempt` cleans up after it.
//! - `fence` manages the fences, and `follower` waits for another coordinator.
//! - `incident_report_and_hooks` saves the incident report and runs the operator's hooks.
//! - [`from_backup`] bootstraps from a restored backup.
//! - `progress` and [`output`] produce what the operator sees.

mod executor;
mod fence;
mod finish_attempt;
mod follower;
pub mod from_backup;
mod incident_report_and_hooks;
pub mod output;
mod progress;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, MaintenanceOverrideBody};
use host::config::{BootstrapConfig, BootstrapTimeouts, MemberConfig, OperatorHooksConfig};
use host::journal::Journal;
use host::operator_hooks::OperatorHookKind;
use protocol::coordinator::{CoordinatorIdentity, FENCE_LEASE, JoinTracker, is_synced, is_synced_or_donor};
use protocol::exit_codes::ProgramExit;
use protocol::maintenance::{
    ActionInitiator, ClusterMaintenance, MaintenanceGatedAction, check_maintenance_allows_action,
};
use protocol::member_table;
use protocol::rules::bootstrap::plan::{BootstrapPlan, expected_joiners, plan_bootstrap};
use protocol::rules::bootstrap::{
    BootstrapEvidence, BootstrapProof, BootstrapRefused, FenceCheck, ForcedBootstrap, ForcedBootstrapExpiry,
    check_bootstrap,
};
use protocol::rules::force_advice::advise_forced_bootstrap;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::observation::peer_status::total_position_recovery_progress;
use protocol::types::observation::{PeerStatus, PollResult};

pub use self::executor::check_write_replicates;
use self::follower::FollowOutcome;
use self::incident_report_and_hooks::{IncidentDirAndRecorder, PendingIncidentReport};
pub use self::incident_report_and_hooks::{IncidentRecorder, IncidentReportRequest};
use self::output::describe_member_activity;
use self::progress::ProgressReporter;

/// State of one bootstrap run (errand, automatic bootstrap or restore), across all of its attempts.
pub struct CoordinatorRuntime {
    cluster: ClusterTopology,
    client: AgentClient,
    timeouts: BootstrapTimeouts,
    progress: ProgressReporter,
    owner: String,
    force: Option<ForcedBootstrap>,
    force_expiry: ForcedBootstrapExpiry,
    /// Whether the operator passed `--during-maintenance` to bootstrap despite maintenance mode.
    during_maintenance: bool,
    /// Destination of the incident report that is saved before a bootstrap. `None` disables the report.
    incident_sink: Option<IncidentDirAndRecorder>,
    pending_report: Option<PendingIncidentReport>,
    hooks: Option<OperatorHooksConfig>,
    /// Most recent status of each member that was polled while this run was the coordinator.
    latest_peers: Vec<PeerStatus>,
    /// The local member's journal. `Some` for a run on behalf of a member, `None` for an operator's errand or restore.
    journal: Option<Journal>,
}

/// Result of a bootstrap run: the exit code and the final message for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BootstrapExitReport {
    pub exit: ProgramExit,
    pub message: String,
    /// Whether a `pre-bootstrap` hook vetoed the bootstrap.
    pub vetoed: bool,
}

impl BootstrapExitReport {
    fn done(text: impl ToString) -> BootstrapExitReport {
        BootstrapExitReport { exit: ProgramExit::Done, message: text.to_string(), vetoed: false }
    }

    fn refused(text: impl ToString) -> BootstrapExitReport {
        BootstrapExitReport { exit: ProgramExit::Refused, message: text.to_string(), vetoed: false }
    }

    pub fn failed(text: impl ToString) -> BootstrapExitReport {
        BootstrapExitReport { exit: ProgramExit::Failed, message: text.to_string(), vetoed: false }
    }
}

/// Runs a bootstrap for an operator. `program` is the errand or command, which other operators see as the coordinator.
///
/// `dry_run` only prints what would be done. `force` is the operator's choice of member, used instead of a proof.
/// `during_maintenance` allows that forced bootstrap in maintenance mode.
pub fn run_operator_bootstrap(
    config: BootstrapConfig,
    program: &str,
    dry_run: bool,
    force: Option<ForcedBootstrap>,
    during_maintenance: bool,
    recorder: &'static dyn IncidentRecorder,
) -> Result<ProgramExit> {
    let mut runtime = CoordinatorRuntime {
        client: AgentClient::new(&config.agents, config.timeouts.agent, config.galera_port),
        progress: ProgressReporter::for_errand(&config.log_dir, &config.runs_on),
        owner: format!("{program} on {}", config.runs_on),
        cluster: config.cluster,
        timeouts: config.timeouts,
        force,
        force_expiry: ForcedBootstrapExpiry::default(),
        during_maintenance,
        incident_sink: config
            .incidents
            .map(|dir| IncidentDirAndRecorder { dir: choose_incidents_dir(dir, &config.log_dir), recorder }),
        pending_report: None,
        hooks: config.hooks,
        latest_peers: Vec::new(),
        journal: None,
    };
    let report = runtime.bootstrap_cluster(dry_run);
    runtime.wait_for_incident_report();
    let report = report?;
    runtime.progress.finish(&report.message);
    Ok(report.exit)
}

/// Makes one attempt to bootstrap the cluster from the local member, which the proof has selected.
///
/// Nothing is changed if another coordinator is active, or if the proof no longer holds once all `reachable` members
/// are fenced. `is_retry` is true if the previous attempt failed.
pub fn run_auto_bootstrap(
    config: &MemberConfig,
    reachable: &[Member],
    is_retry: bool,
    recorder: &'static dyn IncidentRecorder,
) -> Result<BootstrapExitReport> {
    let mut runtime = CoordinatorRuntime::recording_incidents(config, recorder);
    Ok(match runtime.coordinate(reachable, is_retry)? {
        AttemptOutcome::Finished(report) => report,
        // Do not retry here: the next poll determines which member should bootstrap now.
        AttemptOutcome::Retry(reason) => BootstrapExitReport::failed(output::failure_message(&reason, false)),
        AttemptOutcome::AlreadyPrimary(reason) => {
            BootstrapExitReport::done(format!("No action: {reason}; the other members join it."))
        }
        AttemptOutcome::OtherCoordinator(coordinator) => {
            BootstrapExitReport::refused(format!("{} is coordinating the bootstrap", coordinator.owner))
        }
    })
}

/// Returns the owner name for the fences of an automatic bootstrap by `member`.
pub(crate) fn auto_bootstrap_fence_owner(member: &str) -> String {
    format!("automatic recovery by {member}")
}

/// Runs the `pre-bootstrap` hooks for a bootstrap that an external client coordinates. Returns the refusal message if a
/// hook vetoes it.
pub fn run_hooks_for_external_bootstrap(config: &MemberConfig, owner: &str, proof: &BootstrapProof) -> Option<String> {
    CoordinatorRuntime { owner: owner.to_owned(), ..CoordinatorRuntime::for_member(config) }
        .run_hooks_and_find_veto(proof, &mut || ())
}

/// Runs the `post-bootstrap` or `on-failed` hooks in the background, for a bootstrap that an external client
/// coordinated.
pub fn spawn_result_hooks(
    config: &MemberConfig,
    owner: &str,
    proof: &BootstrapProof,
    outcome: &Result<String, String>,
) {
    let mut runtime = CoordinatorRuntime { owner: owner.to_owned(), ..CoordinatorRuntime::for_member(config) };
    match outcome {
        Ok(result) => runtime.run_result_hooks(OperatorHookKind::PostBootstrap, Some(proof), Some(result)),
        Err(reason) => runtime.run_result_hooks(OperatorHookKind::OnFailed, None, Some(reason)),
    }
}

/// Returns `preferred`, which is on the member's persistent disk, or a directory under `log_dir` if the VM has no such
/// disk.
fn choose_incidents_dir(preferred: PathBuf, log_dir: &std::path::Path) -> PathBuf {
    let parent_exists = preferred.parent().is_some_and(std::path::Path::exists);
    if parent_exists { preferred } else { log_dir.join("incidents") }
}

/// Time allowed for a newly started supervisor or agent to begin answering.
const SUPERVISOR_STARTUP_GRACE: Duration = Duration::from_secs(10);
/// Maximum number of bootstrap attempts. An attempt is repeated if, for example, the new primary component is lost or
/// the coordinator dies.
const MAX_ATTEMPTS: u32 = 3;
/// Delay between polls while waiting for an operation in progress on a member.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const FENCING_MESSAGE: &str = "fencing all reachable members";

/// Retry state of the bootstrap errand.
#[derive(Default)]
struct ErrandRetries {
    failed_count: u32,
    /// Set once all attempts have failed. Returned unless a final poll shows that the last attempt succeeded after all.
    final_failure: Option<BootstrapExitReport>,
}

/// Result of waiting for members that are joining an existing primary component.
enum JoinerWaitOutcome {
    /// No member is joining, or a joiner failed.
    NoJoiners,
    /// All joiners are Synced, so the caller should poll again.
    AllJoined,
    /// The awaited members are in the primary component, but are donating or are desynced for a backup.
    Donating,
    /// The primary component was lost during the wait. Holds a message for the operator.
    PrimaryLost(String),
}

impl CoordinatorRuntime {
    fn recording_incidents(config: &MemberConfig, recorder: &'static dyn IncidentRecorder) -> CoordinatorRuntime {
        let dir = config.paths.state_dir.join("incidents");
        CoordinatorRuntime {
            incident_sink: Some(IncidentDirAndRecorder { dir, recorder }),
            ..CoordinatorRuntime::for_member(config)
        }
    }

    fn for_member(config: &MemberConfig) -> CoordinatorRuntime {
        CoordinatorRuntime {
            client: AgentClient::from_config(config),
            progress: ProgressReporter::log_only(),
            owner: auto_bootstrap_fence_owner(&config.instance),
            cluster: config.cluster.clone(),
            timeouts: config.timeouts.for_bootstrap(),
            force: None,
            force_expiry: ForcedBootstrapExpiry::default(),
            during_maintenance: false,
            incident_sink: None,
            pending_report: None,
            hooks: config.hooks.clone(),
            latest_peers: Vec::new(),
            journal: Some(Journal::in_dir(&config.paths.state_dir)),
        }
    }

    fn members(&self) -> Vec<&Member> {
        self.cluster.members.iter().collect()
    }

    fn poll_members(&self) -> Vec<PeerStatus> {
        self.client.poll_members(&self.members())
    }

    fn bootstrap_cluster(&mut self, dry_run: bool) -> Result<BootstrapExitReport> {
        let mut attempts = ErrandRetries::default();
        let report = self.run_attempts(dry_run, &mut attempts)?;
        // Prefer the failure of the last attempt: the final poll only explains why nothing more was tried.
        Ok(attempts.final_failure.filter(|_| report.exit != ProgramExit::Done).unwrap_or(report))
    }

    fn run_attempts(&mut self, dry_run: bool, attempts: &mut ErrandRetries) -> Result<BootstrapExitReport> {
        let (mut started_at, mut recovery_progress) = (Instant::now(), 0);
        loop {
            self.progress.set_step(1, "polling all members");
            let peers = self.poll_members();
            self.update_force_expiry(&peers);
            // Restart the timeout on progress: InnoDB crash recovery can take an hour.
            if total_position_recovery_progress(&peers) > recovery_progress {
                (recovery_progress, started_at) = (total_position_recovery_progress(&peers), Instant::now());
            }
            if !dry_run && let Some(coordinator) = follower::find_coordinator(&peers) {
                match self.defer_to_coordinator(&coordinator, attempts)? {
                    Some(report) => return Ok(report),
                    None => started_at = Instant::now(),
                }
                continue;
            }
            if !dry_run && let Some(report) = self.maintenance_refusal(&peers) {
                return Ok(report);
            }
            match if dry_run { JoinerWaitOutcome::NoJoiners } else { self.wait_for_joiners(&peers) } {
                JoinerWaitOutcome::NoJoiners => {}
                JoinerWaitOutcome::AllJoined => {
                    started_at = Instant::now();
                    continue;
                }
                JoinerWaitOutcome::Donating if started_at.elapsed() < self.timeouts.stop => {
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
                JoinerWaitOutcome::Donating => {}
                JoinerWaitOutcome::PrimaryLost(reason) => {
                    if let Some(final_failure) = self.record_failed_attempt(&reason, attempts) {
                        return Ok(final_failure);
                    }
                    started_at = Instant::now();
                    continue;
                }
            }
            let participants = self.participating_peers(&peers);
            match plan_bootstrap(&self.cluster, &participants) {
                BootstrapPlan::Wait(activity) if !dry_run && started_at.elapsed() < self.timeouts.stop => {
                    self.progress.report(format!("waiting: {activity}"));
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
                // A supervisor that has just started needs a moment to open its socket.
                BootstrapPlan::Refuse(refusal @ BootstrapRefused::NoSupervisor(_))
                    if !dry_run && started_at.elapsed() < SUPERVISOR_STARTUP_GRACE =>
                {
                    self.progress.report(format!("waiting: {refusal}"));
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
                _ if !dry_run
                    && started_at.elapsed() < SUPERVISOR_STARTUP_GRACE
                    && self.is_chosen_member_unreachable(&peers) =>
                {
                    self.progress.report("waiting: the chosen member's agent is not answering yet");
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
                other => {
                    if let Some(report) = self.report_if_no_action(other, &peers, dry_run) {
                        return Ok(report);
                    }
                }
            }
            if let Some(final_failure) = attempts.final_failure.take() {
                return Ok(final_failure);
            }
            let to_fence = self.members_to_fence(&peers);
            self.grant_maintenance_overrides(&peers, &to_fence)?;
            self.progress.set_step(2, FENCING_MESSAGE);
            let finished = match self.coordinate(&to_fence, attempts.failed_count > 0)? {
                AttemptOutcome::Finished(report) => Some(report),
                AttemptOutcome::Retry(reason) | AttemptOutcome::AlreadyPrimary(reason) => {
                    // Use this attempt's polls: the next poll may not reach a member that was seen as primary.
                    self.update_force_expiry(&self.latest_peers.clone());
                    self.record_failed_attempt(&reason, attempts)
                }
                AttemptOutcome::OtherCoordinator(coordinator) => self.defer_to_coordinator(&coordinator, attempts)?,
            };
            if let Some(report) = finished {
                return Ok(report);
            }
            started_at = Instant::now();
        }
    }

    fn update_force_expiry(&mut self, peers: &[PeerStatus]) {
        let remaining = self.force.clone().and_then(|force| self.force_expiry.update_and_get_valid_force(force, peers));
        if std::mem::replace(&mut self.force, remaining) != self.force {
            self.progress.print_block(
                "The cluster may have served clients since your choice, so members may have\n\
                             new commits. This run no longer excludes any member.",
            );
        }
    }

    /// Returns true if the member that the operator chose for a forced bootstrap is unreachable. It may still be
    /// starting.
    fn is_chosen_member_unreachable(&self, peers: &[PeerStatus]) -> bool {
        let chosen = |force: &ForcedBootstrap| peers.iter().find(|v| v.member.name == force.node);
        self.force.as_ref().and_then(chosen).is_some_and(|peer| peer.observation().is_none())
    }

    /// Follows another coordinator and returns its result, or `None` if this run should poll and try again.
    fn defer_to_coordinator(
        &mut self,
        coordinator: &CoordinatorIdentity,
        attempts: &mut ErrandRetries,
    ) -> Result<Option<BootstrapExitReport>> {
        // A forced bootstrap may differ from what the other coordinator does, so refuse instead of following it.
        if self.force.is_some() {
            return Ok(Some(BootstrapExitReport::refused(format!(
                "Refused: {} is coordinating a bootstrap (operation {}). Nothing was changed.",
                coordinator.owner, coordinator.operation_id
            ))));
        }
        Ok(match self.follow_coordinator(coordinator)? {
            FollowOutcome::Finished(report) => Some(report),
            FollowOutcome::CoordinatorGone(reason) => self.record_failed_attempt(&reason, attempts),
        })
    }

    /// Returns a refusal if maintenance mode is on and the cluster is not healthy, unless the operator chose a member
    /// and passed `--during-maintenance`.
    fn maintenance_refusal(&self, peers: &[PeerStatus]) -> Option<BootstrapExitReport> {
        let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
        let reason =
            check_maintenance_allows_action(MaintenanceGatedAction::Bootstrap, self.initiator(), "", &maintenance)
                .err()?;
        if matches!(plan_bootstrap(&self.cluster, peers), BootstrapPlan::Healthy(_)) {
            return None;
        }
        Some(BootstrapExitReport::refused(output::blocked_by_maintenance_message(
            &reason,
            &maintenance,
            self.force.as_ref(),
        )))
    }

    /// Returns who initiates the bootstrap for the maintenance check. Only a forced bootstrap with
    /// `--during-maintenance` counts as the operator's.
    fn initiator(&self) -> ActionInitiator {
        if self.during_maintenance && self.force.is_some() {
            ActionInitiator::Operator
        } else {
            ActionInitiator::Automatic
        }
    }

    /// Grants a maintenance override to the members about to be fenced, so that they accept commands in maintenance
    /// mode. Called only once the bootstrap is decided. An override lasts as long as the fence, or one lease if no
    /// fence follows.
    fn grant_maintenance_overrides(&self, peers: &[PeerStatus], to_fence: &[Member]) -> Result<()> {
        let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
        let Err(reason) = check_maintenance_allows_action(
            MaintenanceGatedAction::Bootstrap,
            ActionInitiator::Automatic,
            "",
            &maintenance,
        ) else {
            return Ok(());
        };
        let body = MaintenanceOverrideBody {
            owner: self.owner.clone(),
            reason: reason.to_string(),
            lease_secs: FENCE_LEASE.as_secs(),
        };
        let needs_override = |v: &&PeerStatus| {
            to_fence.contains(&v.member)
                && fence::supervisor_status(v).is_some_and(|s| s.maintenance_gate.override_owner.is_none())
                && !is_synced(v)
        };
        for peer in peers.iter().filter(needs_override) {
            self.client.send_command(&peer.member, routes::MAINTENANCE_OVERRIDE, &body)?;
        }
        Ok(())
    }

    /// Returns the members that this run fences and waits for. Skips those that the operator excluded and that either
    /// cannot be fenced or report no position.
    fn participating_peers(&self, peers: &[PeerStatus]) -> Vec<PeerStatus> {
        peers.iter().filter(|v| !self.is_skipped(v)).cloned().collect()
    }

    /// Returns the reachable participants, plus any excluded member whose server is starting. Such a member could form
    /// a primary component with others, so it must be stopped.
    fn members_to_fence(&self, peers: &[PeerStatus]) -> Vec<Member> {
        let needs_fence =
            |v: &&PeerStatus| v.observation().is_some_and(|o| !self.is_skipped(v) || o.is_server_starting());
        peers.iter().filter(needs_fence).map(|v| v.member.clone()).collect()
    }

    fn is_skipped(&self, peer: &PeerStatus) -> bool {
        self.force.as_ref().is_some_and(|force| force.is_excluded_and_unfenceable(peer))
    }

    /// Counts a failed attempt. Returns the final failure, or `None` if the caller should poll again.
    ///
    /// The last attempt is followed by one more poll, because its command may have succeeded with only the reply lost.
    fn record_failed_attempt(&mut self, reason: &str, attempts: &mut ErrandRetries) -> Option<BootstrapExitReport> {
        if attempts.final_failure.is_some() {
            return attempts.final_failure.take();
        }
        attempts.failed_count += 1;
        if attempts.failed_count >= MAX_ATTEMPTS {
            attempts.final_failure = Some(BootstrapExitReport::failed(format!(
                "Failed: {reason}. That was attempt {MAX_ATTEMPTS} of {MAX_ATTEMPTS}. See mariadb.err.log and \
                             galera-start.log on the members for the cause. It is safe to run the bootstrap again."
            )));
            self.progress.report(format!("{reason}; polling once more"));
        } else {
            self.progress.report(format!("{reason}; starting over"));
        }
        None
    }

    /// If a primary component exists, waits for the members that are joining it.
    fn wait_for_joiners(&mut self, peers: &[PeerStatus]) -> JoinerWaitOutcome {
        let joining = expected_joiners(&self.cluster, peers);
        if joining.is_empty() {
            return JoinerWaitOutcome::NoJoiners;
        }
        let PrimaryComponents::One(primary) = find_primary_components(peers.iter().filter_map(PeerStatus::observation))
        else {
            return JoinerWaitOutcome::NoJoiners;
        };
        if peers.iter().filter(|peer| joining.contains(&peer.member.name)).all(is_synced_or_donor) {
            self.progress.report(format!("waiting for donors in the primary component: {}", joining.join(", ")));
            return JoinerWaitOutcome::Donating;
        }
        self.progress.report(format!("a primary component exists; {} will join it automatically", joining.join(", ")));
        let index_of = |name: &String| self.cluster.members.iter().position(|m| m.name == *name);
        let joining: Vec<usize> = joining.iter().filter_map(index_of).collect();
        let joined: Vec<usize> = primary.members.iter().filter_map(index_of).filter(|i| !joining.contains(i)).collect();
        let to_poll: Vec<usize> = joined.into_iter().chain(joining.clone()).collect();
        let (mut tracker, started_at) = (JoinTracker::new(&joining, Duration::ZERO), Instant::now());
        loop {
            let peers = self.client.poll_members(&self.members_at_indexes(&to_poll));
            match tracker.on_poll(&self.cluster, &peers, started_at.elapsed(), self.timeouts.join_stall) {
                Err(reason) => {
                    return JoinerWaitOutcome::PrimaryLost(self.member_formatter().retry_reason_message(&reason));
                }
                Ok(Some(failures)) if failures.is_empty() => return JoinerWaitOutcome::AllJoined,
                Ok(Some(_)) => return JoinerWaitOutcome::NoJoiners,
                Ok(None) => {}
            }
            let awaited = self.members_at_indexes(&tracker.pending_members().collect::<Vec<usize>>());
            let activities = peers.iter().filter(|peer| awaited.contains(&&peer.member)).map(describe_member_activity);
            self.progress.report_waiting(output::waiting_for_members_message(activities));
            std::thread::sleep(executor::POLL_INTERVAL);
        }
    }

    /// Checks whether a bootstrap is allowed, either by a proof or because the operator forced it.
    fn evaluate_proof(
        &self,
        peers: &[PeerStatus],
        fence_check: FenceCheck,
    ) -> Result<BootstrapProof, BootstrapRefused> {
        check_bootstrap(&BootstrapEvidence::new(&self.cluster, peers, fence_check), self.force.as_ref())
    }

    /// Returns the final report if no bootstrap should run: the cluster is healthy, has a primary component or is busy,
    /// there is no proof, or this is a dry run.
    fn report_if_no_action(
        &self,
        plan: BootstrapPlan,
        peers: &[PeerStatus],
        dry_run: bool,
    ) -> Option<BootstrapExitReport> {
        match plan {
            BootstrapPlan::Healthy(primary) => {
                return Some(BootstrapExitReport::done(format!(
                    "No action: all {} members are Synced in one primary component.",
                    primary.data_member_count
                )));
            }
            BootstrapPlan::PrimaryExists { primary, unsynced_members } => {
                self.progress.print_block(&member_table::render_member_table(peers));
                let is_unsynced = |peer: &&PeerStatus| unsynced_members.contains(&peer.member.name);
                let unsynced: Vec<&PeerStatus> = peers.iter().filter(is_unsynced).collect();
                return Some(BootstrapExitReport::refused(output::primary_exists_message(&primary.members, &unsynced)));
            }
            BootstrapPlan::Wait(activity) if dry_run => {
                self.progress.print_block(&member_table::render_member_table(peers));
                return Some(BootstrapExitReport::done(format!(
                    "Would wait for an operation in progress: {activity}."
                )));
            }
            BootstrapPlan::Wait(activity) => {
                let timeout_secs = self.timeouts.stop.as_secs();
                let text =
                    format!("Failed: no progress for {timeout_secs} s while waiting: {activity}. Nothing was changed.");
                return Some(BootstrapExitReport::failed(text));
            }
            BootstrapPlan::Bootstrap(_) | BootstrapPlan::Refuse(_) => {}
        }
        self.progress.print_block(&member_table::render_member_table(peers));
        match self.evaluate_proof(peers, FenceCheck::AssumeFenced) {
            Err(refusal) => {
                // An automatic bootstrap reports to the log, which must not advise a forced bootstrap.
                let advice = advise_forced_bootstrap(&self.cluster, peers, &refusal)
                    .filter(|_| self.force.is_none() && self.journal.is_none());
                let stopped =
                    self.force.is_none() && peers.iter().any(|peer| peer.poll_result == PollResult::ConnectionRefused);
                Some(BootstrapExitReport::refused(output::no_proof_message(&refusal, advice.as_ref(), stopped)))
            }
            Ok(proof) => dry_run.then(|| BootstrapExitReport::done(output::dry_run_message(&proof))),
        }
    }
}

/// Result of one bootstrap attempt.
enum AttemptOutcome {
    /// The attempt succeeded, was refused or failed, and should not be repeated.
    Finished(BootstrapExitReport),
    /// The attempt failed for this reason, and may succeed if repeated.
    Retry(String),
    /// Members became primary before the bootstrap started. Holds a message that names them.
    AlreadyPrimary(String),
    /// Another coordinator fenced the members first.
    OtherCoordinator(CoordinatorIdentity),
}
