//! The runtime for [`protocol::coordinator`]: executes the coordinator's commands on real members, for the bootstrap
//! errand, a restore and automatic recovery. It makes no decisions.
//!
//! - `executor` runs the commands, and `fence` sends the fence requests.
//! - `incident_report` saves the incident report, and `hooks` runs the operator's hooks.
//! - [`from_backup`] installs a restored backup before the bootstrap.
//! - `progress`, `exit_report` and [`output`] produce what the operator sees.

mod executor;
mod exit_report;
mod fence;
pub mod from_backup;
mod hooks;
mod incident_report;
pub mod output;
mod progress;

use std::path::PathBuf;

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::{BootstrapConfig, BootstrapTimeouts, MemberConfig, OperatorHooksConfig};
use host::random::random_uuid;
use host::state::journal::Journal;
use protocol::coordinator::{BootstrapAttempt, Coordinator, CoordinatorMode};
use protocol::exit_codes::ProgramExit;
use protocol::rules::bootstrap::ForcedBootstrap;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::observation::PeerStatus;

pub use self::executor::check_write_replicates;
use self::incident_report::{IncidentDirAndRecorder, PendingIncidentReport};
pub use self::incident_report::{IncidentRecorder, IncidentReportRequest};
use self::progress::ProgressReporter;

/// Executes one bootstrap run against the real members. Holds the agent client, progress output and operator hooks.
pub struct CoordinatorRuntime {
    cluster: ClusterTopology,
    client: AgentClient,
    timeouts: BootstrapTimeouts,
    progress: ProgressReporter,
    owner: String,
    /// Destination of the incident report that is saved before a bootstrap. `None` disables the report.
    incident_sink: Option<IncidentDirAndRecorder>,
    pending_report: Option<PendingIncidentReport>,
    hooks: Option<OperatorHooksConfig>,
    /// Most recent status of each member that this run has polled.
    latest_peers: Vec<PeerStatus>,
    /// Names of the members whose fences could not be released at the end of the run.
    still_fenced: Vec<String>,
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
        incident_sink: config
            .incidents
            .map(|dir| IncidentDirAndRecorder { dir: choose_incidents_dir(dir, &config.log_dir), recorder }),
        pending_report: None,
        hooks: config.hooks,
        latest_peers: Vec::new(),
        still_fenced: Vec::new(),
        journal: None,
    };
    let mode = if dry_run { CoordinatorMode::DryRun } else { CoordinatorMode::Operator { during_maintenance } };
    let report = runtime.run_and_report(&mut Coordinator::new(mode, force));
    runtime.wait_for_incident_report();
    let report = report?;
    runtime.progress.finish(&report.message);
    Ok(report.exit)
}

/// Makes one attempt to bootstrap the cluster from the local member, which the proof has selected.
///
/// Nothing is changed if another coordinator is active, or if the proof no longer holds once all `reachable` members
/// are fenced.
pub fn run_auto_bootstrap(
    config: &MemberConfig,
    reachable: &[Member],
    recorder: &'static dyn IncidentRecorder,
) -> Result<BootstrapExitReport> {
    let indexed = config.cluster.members.iter().enumerate();
    let to_fence: Vec<usize> = indexed.filter(|(_, member)| reachable.contains(member)).map(|(i, _)| i).collect();
    let attempt = BootstrapAttempt::new(random_uuid()?, None, &to_fence);
    CoordinatorRuntime::for_member(config, recorder).run_and_report(&mut Coordinator::for_single_attempt(attempt))
}

/// Returns the owner name for the fences of an automatic bootstrap by `member`.
pub(crate) fn auto_bootstrap_fence_owner(member: &str) -> String {
    format!("automatic recovery by {member}")
}

/// Returns `preferred`, which is on the member's persistent disk, or a directory under `log_dir` if the VM has no such
/// disk.
fn choose_incidents_dir(preferred: PathBuf, log_dir: &std::path::Path) -> PathBuf {
    let parent_exists = preferred.parent().is_some_and(std::path::Path::exists);
    if parent_exists { preferred } else { log_dir.join("incidents") }
}

impl CoordinatorRuntime {
    fn for_member(config: &MemberConfig, recorder: &'static dyn IncidentRecorder) -> CoordinatorRuntime {
        CoordinatorRuntime {
            client: AgentClient::from_config(config),
            progress: ProgressReporter::log_only(),
            owner: auto_bootstrap_fence_owner(&config.instance),
            cluster: config.cluster.clone(),
            timeouts: config.timeouts.for_bootstrap(),
            incident_sink: Some(IncidentDirAndRecorder { dir: config.paths.state_dir.join("incidents"), recorder }),
            pending_report: None,
            hooks: config.hooks.clone(),
            latest_peers: Vec::new(),
            still_fenced: Vec::new(),
            journal: Some(Journal::in_dir(&config.paths.state_dir)),
        }
    }

    fn members(&self) -> Vec<&Member> {
        self.cluster.members.iter().collect()
    }

    fn poll_members(&self) -> Vec<PeerStatus> {
        self.client.poll_members(&self.members())
    }
}
