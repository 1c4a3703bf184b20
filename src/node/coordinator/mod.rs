//! Carries out a recovery of the cluster: looks at all members, and does what [`crate::cluster::recovery`]
//! says. The bootstrap errand runs it, and so does a member that finds itself to be the one to begin.
//!
//! BOSH runs the errand on all instances at once, and members may recover by themselves meanwhile. The
//! members are held in the order of the configuration, so whoever holds the first one leads; the others
//! follow it and end with its result. A leader that dies leaves holds that end by themselves, and the first
//! follower to notice takes over.

mod executor;
mod fence;
mod follower;
pub mod from_backup;
mod incident;
mod outcome;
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
use protocol::exit::ProgramExit;
use protocol::maintenance::{ActionInitiator, ClusterMaintenance, GatedAction, check_action_allowed};
use protocol::member_table;
use protocol::rules::bootstrap::plan::{BootstrapPlan, expected_joiners, plan_bootstrap};
use protocol::rules::bootstrap::{
    BootstrapEvidence, BootstrapProof, BootstrapRefused, FenceCheck, ForceExpiry, ForcedBootstrap, check_bootstrap,
};
use protocol::rules::force_advice::advise_forced_bootstrap;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::types::member::{ClusterTopology, Member};
use protocol::types::observation::peer_status::total_position_recovery_progress;
use protocol::types::observation::{PeerStatus, PollResult};

pub use self::executor::check_write_replicates;
use self::follower::FollowOutcome;
pub use self::incident::{IncidentRecorder, IncidentRequest};
use self::incident::{IncidentSink, PendingIncidentReport};
use self::output::{BootstrapProgressMessage, BootstrapResultMessage, FenceLabel, describe_member_activity};
use self::progress::ProgressReporter;

/// A recovery under way.
pub struct CoordinatorRuntime {
    cluster: ClusterTopology,
    client: AgentClient,
    timeouts: BootstrapTimeouts,
    progress: ProgressReporter,
    owner: String,
    force: Option<ForcedBootstrap>,
    force_expiry: ForceExpiry,
    /// A person knows of the maintenance that is on, and goes on all the same.
    during_maintenance: bool,
    /// Where evidence is kept before anything is done.
    incident_sink: Option<IncidentSink>,
    pending_report: Option<PendingIncidentReport>,
    hooks: Option<OperatorHooksConfig>,
    /// The latest that was seen of each member while it led.
    latest_peers: Vec<PeerStatus>,
    /// The member's own, where a member recovers the cluster by itself.
    journal: Option<Journal>,
}

/// How it ended: the code, and the last sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BootstrapExitReport {
    /// The code.
    pub exit: ProgramExit,
    /// The sentence.
    pub message: String,
    /// Whether a hook of the operator prevented it.
    pub vetoed: bool,
}

impl BootstrapExitReport {
    fn done(text: impl ToString) -> BootstrapExitReport {
        BootstrapExitReport { exit: ProgramExit::Done, message: text.to_string(), vetoed: false }
    }

    fn refused(text: impl ToString) -> BootstrapExitReport {
        BootstrapExitReport { exit: ProgramExit::Refused, message: text.to_string(), vetoed: false }
    }

    /// It did not come about.
    pub fn failed(text: impl ToString) -> BootstrapExitReport {
        BootstrapExitReport { exit: ProgramExit::Failed, message: text.to_string(), vetoed: false }
    }
}

/// Runs the errand; with `dry_run`, only tells what it would do; with `force`, as a person decided, and with
/// `during_maintenance` also where maintenance is on.
pub fn run_bootstrap_errand(
    config: BootstrapConfig,
    dry_run: bool,
    force: Option<ForcedBootstrap>,
    during_maintenance: bool,
    recorder: &'static dyn IncidentRecorder,
) -> Result<ProgramExit> {
    let mut runtime = CoordinatorRuntime {
        client: AgentClient::new(&config.agents, config.timeouts.agent, config.galera_port),
        progress: ProgressReporter::for_errand(&config.log_dir, &config.runs_on),
        owner: FenceLabel::ErrandOwner(&config.runs_on).to_string(),
        cluster: config.cluster,
        timeouts: config.timeouts,
        force,
        force_expiry: ForceExpiry::default(),
        during_maintenance,
        incident_sink: config
            .incidents
            .map(|dir| IncidentSink { dir: choose_incidents_dir(dir, &config.log_dir), recorder }),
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

/// A member brings the cluster back by itself, because it is the one that the proof names. One attempt: if
/// another one leads, or the proof does not hold once all that were `seen` are held, nothing has changed. `again`: the
/// last one did not come about.
pub fn run_auto_bootstrap(
    config: &MemberConfig,
    reachable: &[Member],
    is_retry: bool,
    recorder: &'static dyn IncidentRecorder,
) -> Result<BootstrapExitReport> {
    let mut runtime = CoordinatorRuntime::recording_incidents(config, recorder);
    Ok(match runtime.coordinate(reachable, is_retry)? {
        AttemptOutcome::Finished(report) => report,
        // Whoever is to begin now finds out with its next look.
        AttemptOutcome::Retry(reason) => BootstrapExitReport::failed(BootstrapResultMessage::Failed(&reason, false)),
        AttemptOutcome::AlreadyPrimary(reason) => {
            BootstrapExitReport::done(BootstrapResultMessage::PrimaryFormedMeanwhile(&reason))
        }
        AttemptOutcome::OtherCoordinator(coordinator) => {
            BootstrapExitReport::refused(BootstrapResultMessage::DeferredToCoordinator(&coordinator))
        }
    })
}

/// What the operator's hooks have against this bootstrap, which somebody else leads and holds the members for.
pub fn pre_bootstrap_hook_veto(config: &MemberConfig, owner: &str, proof: &BootstrapProof) -> Option<String> {
    CoordinatorRuntime { owner: owner.to_owned(), ..CoordinatorRuntime::for_member(config) }
        .find_hook_veto(proof, &mut || ())
}

/// Tells them how that ended, and waits for none.
pub fn notify_hooks_of_result(
    config: &MemberConfig,
    owner: &str,
    proof: &BootstrapProof,
    outcome: &Result<String, String>,
) {
    let mut runtime = CoordinatorRuntime { owner: owner.to_owned(), ..CoordinatorRuntime::for_member(config) };
    match outcome {
        Ok(result) => runtime.notify_hooks(OperatorHookKind::PostBootstrap, Some(proof), Some(result)),
        Err(reason) => runtime.notify_hooks(OperatorHookKind::OnFailed, None, Some(reason)),
    }
}

/// On the persistent disk of a member; beside the log where this VM has none.
fn choose_incidents_dir(preferred: PathBuf, log_dir: &std::path::Path) -> PathBuf {
    let parent_exists = preferred.parent().is_some_and(std::path::Path::exists);
    if parent_exists { preferred } else { log_dir.join("incidents") }
}

/// How long a supervisor may take from its start to its first answer.
const SUPERVISOR_STARTUP_GRACE: Duration = Duration::from_secs(10);
/// So often a recovery is begun anew because what it made fell, or whoever led it is gone.
const MAX_ATTEMPTS: u32 = 3;
/// Pause between two looks at what is under way.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A recovery that is tried again.
#[derive(Default)]
struct ErrandRetries {
    /// How many broke off.
    failed_count: u32,
    /// What it ends with, unless the last look shows that something came of the last one all the same.
    final_failure: Option<BootstrapExitReport>,
}

/// What became of members that were on their way into a primary component.
enum JoinerWaitOutcome {
    /// There are none, or they do not come.
    NoJoiners,
    /// All came: it is time to look again.
    AllJoined,
    /// They are in it, and give their state to others, or are kept back by somebody who takes a backup.
    Donating,
    /// The component does not stand any more.
    PrimaryLost(String),
}

impl CoordinatorRuntime {
    fn recording_incidents(config: &MemberConfig, recorder: &'static dyn IncidentRecorder) -> CoordinatorRuntime {
        let dir = config.paths.state_dir.join("incidents");
        CoordinatorRuntime {
            incident_sink: Some(IncidentSink { dir, recorder }),
            ..CoordinatorRuntime::for_member(config)
        }
    }

    fn for_member(config: &MemberConfig) -> CoordinatorRuntime {
        CoordinatorRuntime {
            client: AgentClient::from_config(config),
            progress: ProgressReporter::log_only(),
            owner: FenceLabel::MemberOwner(&config.instance).to_string(),
            cluster: config.cluster.clone(),
            timeouts: config.timeouts.for_bootstrap(),
            force: None,
            force_expiry: ForceExpiry::default(),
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
        // What the last look shows is why nothing more is done; what broke off is why nothing came of it.
        Ok(attempts.final_failure.filter(|_| report.exit != ProgramExit::Done).unwrap_or(report))
    }

    fn run_attempts(&mut self, dry_run: bool, attempts: &mut ErrandRetries) -> Result<BootstrapExitReport> {
        let (mut started_at, mut recovery_progress) = (Instant::now(), 0);
        loop {
            self.progress.set_step(1, BootstrapProgressMessage::Polling);
            let peers = self.poll_members();
            self.update_force_expiry(&peers);
            // A storage engine may have an hour of log to recover.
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
                    self.progress.report(BootstrapProgressMessage::Waiting(&activity));
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
                // One that was just started has its socket in a moment.
                BootstrapPlan::Refuse(refusal @ BootstrapRefused::NoSupervisor(_))
                    if !dry_run && started_at.elapsed() < SUPERVISOR_STARTUP_GRACE =>
                {
                    self.progress.report(BootstrapProgressMessage::Waiting(&refusal));
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
                _ if !dry_run
                    && started_at.elapsed() < SUPERVISOR_STARTUP_GRACE
                    && self.is_chosen_member_unreachable(&peers) =>
                {
                    self.progress.report(BootstrapProgressMessage::ChosenMemberUnreachable);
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
            self.progress.set_step(2, BootstrapProgressMessage::Fencing);
            let finished = match self.coordinate(&to_fence, attempts.failed_count > 0)? {
                AttemptOutcome::Finished(report) => Some(report),
                AttemptOutcome::Retry(reason) | AttemptOutcome::AlreadyPrimary(reason) => {
                    // The next look may not reach whoever this attempt saw primary.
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
        let remaining = self.force.clone().and_then(|force| self.force_expiry.remaining_force(force, peers));
        if std::mem::replace(&mut self.force, remaining) != self.force {
            self.progress.print_block(&BootstrapProgressMessage::ForceExpired.to_string());
        }
    }

    /// Whether the member that a person chose may have been started a moment ago.
    fn is_chosen_member_unreachable(&self, peers: &[PeerStatus]) -> bool {
        let chosen = |force: &ForcedBootstrap| peers.iter().find(|v| v.member.name == force.node);
        self.force.as_ref().and_then(chosen).is_some_and(|peer| peer.observation().is_none())
    }

    /// Another one leads: how that ended, or nothing where this run is to look anew.
    fn defer_to_coordinator(
        &mut self,
        coordinator: &CoordinatorIdentity,
        attempts: &mut ErrandRetries,
    ) -> Result<Option<BootstrapExitReport>> {
        // A person who wants something else than the leader is told who that is, and when to come back.
        if self.force.is_some() {
            let reason = BootstrapResultMessage::OtherCoordinatorActive(coordinator);
            return Ok(Some(BootstrapExitReport::refused(reason)));
        }
        Ok(match self.follow_coordinator(coordinator)? {
            FollowOutcome::Finished(report) => Some(report),
            FollowOutcome::CoordinatorGone(reason) => self.record_failed_attempt(&reason, attempts),
        })
    }

    /// Refuses where maintenance is on, unless a person named the member and knows of it.
    fn maintenance_refusal(&self, peers: &[PeerStatus]) -> Option<BootstrapExitReport> {
        let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
        let reason = check_action_allowed(GatedAction::Bootstrap, self.initiator(), "", &maintenance).err()?;
        if matches!(plan_bootstrap(&self.cluster, peers), BootstrapPlan::Healthy(_)) {
            return None;
        }
        Some(BootstrapExitReport::refused(BootstrapResultMessage::BlockedByMaintenance(
            &reason,
            &maintenance,
            self.force.as_ref(),
        )))
    }

    /// On whose word it begins.
    fn initiator(&self) -> ActionInitiator {
        if self.during_maintenance && self.force.is_some() {
            ActionInitiator::Operator
        } else {
            ActionInitiator::Automatic
        }
    }

    /// Where a person begins in spite of maintenance, the members that are to be held are let obey: once it is known
    /// that it begins. That lasts as long as the hold, and no longer where none comes.
    fn grant_maintenance_overrides(&self, peers: &[PeerStatus], to_fence: &[Member]) -> Result<()> {
        let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
        let Err(reason) = check_action_allowed(GatedAction::Bootstrap, ActionInitiator::Automatic, "", &maintenance)
        else {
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

    /// The members that this run holds and waits for: not those whom a person left out and who cannot be held, or do
    /// not say where they stand.
    fn participating_peers(&self, peers: &[PeerStatus]) -> Vec<PeerStatus> {
        peers.iter().filter(|v| !self.is_skipped(v)).cloned().collect()
    }

    /// Those, and whoever is left out and is about to come up: it may become primary with others, so it is stopped.
    fn members_to_fence(&self, peers: &[PeerStatus]) -> Vec<Member> {
        let needs_fence =
            |v: &&PeerStatus| v.observation().is_some_and(|o| !self.is_skipped(v) || o.is_server_starting());
        peers.iter().filter(needs_fence).map(|v| v.member.clone()).collect()
    }

    fn is_skipped(&self, peer: &PeerStatus) -> bool {
        self.force.as_ref().is_some_and(|force| force.skips_member(peer))
    }

    /// Another attempt, or what it ends with, where there were enough of them. After the last one it looks once more:
    /// what was ordered may have come about, and only the answer was lost.
    fn record_failed_attempt(&mut self, reason: &str, attempts: &mut ErrandRetries) -> Option<BootstrapExitReport> {
        if attempts.final_failure.is_some() {
            return attempts.final_failure.take();
        }
        attempts.failed_count += 1;
        if attempts.failed_count >= MAX_ATTEMPTS {
            attempts.final_failure =
                Some(BootstrapExitReport::failed(BootstrapResultMessage::AttemptsExhausted(reason, MAX_ATTEMPTS)));
            self.progress.report(BootstrapProgressMessage::FinalPoll(reason));
        } else {
            self.progress.report(BootstrapProgressMessage::Retrying(reason));
        }
        None
    }

    /// Where a primary component exists, members that are on their way into it are waited for.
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
            self.progress.report(BootstrapProgressMessage::WaitingForDonors(&joining));
            return JoinerWaitOutcome::Donating;
        }
        self.progress.report(BootstrapProgressMessage::WaitingForJoiners(&joining));
        let index_of = |name: &String| self.cluster.members.iter().position(|m| m.name == *name);
        let joining: Vec<usize> = joining.iter().filter_map(index_of).collect();
        let joined: Vec<usize> = primary.members.iter().filter_map(index_of).filter(|i| !joining.contains(i)).collect();
        let to_poll: Vec<usize> = joined.into_iter().chain(joining.clone()).collect();
        let (mut tracker, started_at) = (JoinTracker::new(&joining, Duration::ZERO), Instant::now());
        loop {
            let peers = self.client.poll_members(&self.members_at(&to_poll));
            match tracker.on_poll(&self.cluster, &peers, started_at.elapsed(), self.timeouts.join_stall) {
                Err(reason) => {
                    return JoinerWaitOutcome::PrimaryLost(self.member_formatter().retry_reason_message(&reason));
                }
                Ok(Some(failures)) if failures.is_empty() => return JoinerWaitOutcome::AllJoined,
                Ok(Some(_)) => return JoinerWaitOutcome::NoJoiners,
                Ok(None) => {}
            }
            let awaited = self.members_at(&tracker.pending_members().collect::<Vec<usize>>());
            let activities = peers.iter().filter(|peer| awaited.contains(&&peer.member)).map(describe_member_activity);
            self.progress.report(BootstrapProgressMessage::WaitingForMembers(&activities.collect::<Vec<_>>()));
            std::thread::sleep(executor::POLL_INTERVAL);
        }
    }

    /// Whether this may be done, by proof or by what a person decided.
    fn evaluate_proof(
        &self,
        peers: &[PeerStatus],
        fence_check: FenceCheck,
    ) -> Result<BootstrapProof, BootstrapRefused> {
        check_bootstrap(&BootstrapEvidence::new(&self.cluster, peers, fence_check), self.force.as_ref())
    }

    /// The cases in which nothing is touched.
    fn report_if_no_action(
        &self,
        plan: BootstrapPlan,
        peers: &[PeerStatus],
        dry_run: bool,
    ) -> Option<BootstrapExitReport> {
        match plan {
            BootstrapPlan::Healthy(primary) => {
                return Some(BootstrapExitReport::done(BootstrapResultMessage::AlreadyHealthy(
                    primary.data_member_count,
                )));
            }
            BootstrapPlan::PrimaryExists { primary, unsynced_members } => {
                self.progress.print_block(&member_table::render_member_table(peers));
                let is_out = |peer: &&PeerStatus| unsynced_members.contains(&peer.member.name);
                let out: Vec<&PeerStatus> = peers.iter().filter(is_out).collect();
                return Some(BootstrapExitReport::refused(BootstrapResultMessage::PrimaryExists(
                    &primary.members,
                    &out,
                )));
            }
            BootstrapPlan::Wait(activity) if dry_run => {
                self.progress.print_block(&member_table::render_member_table(peers));
                return Some(BootstrapExitReport::done(BootstrapResultMessage::WouldWait(&activity)));
            }
            BootstrapPlan::Wait(activity) => {
                let timeout_secs = self.timeouts.stop.as_secs();
                let text = BootstrapResultMessage::WaitTimedOut(timeout_secs, &activity);
                return Some(BootstrapExitReport::failed(text));
            }
            BootstrapPlan::Bootstrap(_) | BootstrapPlan::Refuse(_) => {}
        }
        self.progress.print_block(&member_table::render_member_table(peers));
        match self.evaluate_proof(peers, FenceCheck::AssumeFenced) {
            Err(refusal) => {
                let last = advise_forced_bootstrap(&self.cluster, peers, &refusal).filter(|_| self.force.is_none());
                let stopped =
                    self.force.is_none() && peers.iter().any(|peer| peer.poll_result == PollResult::ConnectionRefused);
                Some(BootstrapExitReport::refused(BootstrapResultMessage::NoProof(&refusal, last.as_ref(), stopped)))
            }
            Ok(proof) => dry_run.then(|| BootstrapExitReport::done(BootstrapResultMessage::WouldBootstrap(&proof))),
        }
    }
}

/// What came of leading.
enum AttemptOutcome {
    /// It ended.
    Finished(BootstrapExitReport),
    /// The primary component that it made fell before all was done; why.
    Retry(String),
    /// Members became primary before anything was begun; who.
    AlreadyPrimary(String),
    /// Another one was first.
    OtherCoordinator(CoordinatorIdentity),
}
