//! The supervisor: a pure state machine that starts, watches and stops one member's `mariadbd`.
//!
//! [`Supervisor::handle`] takes a [`SupervisorEvent`] and the current time, and returns [`SupervisorCommand`]s. The
//! `supervisor` crate executes them and passes their results back as events.
//!
//! ```text
//! Preparing <-----------------------+
//!     |                             | data directory quarantined, abandoned or replaced
//!     v                             |
//! RecoveringPosition ----------> Waiting ------------------+
//!     ^                             |                      | SIGTERM or drain
//!     |                             | start or adoption    |
//!     | start aborted,              v                      v
//!     | or stop request          Running                Exiting
//!     |                             | stop signal          ^
//!     |                             v                      | SIGTERM or drain
//!     +------------------------- Stopping -----------------+
//! ```
//!
//! The diagram omits the retries from `Waiting`, which `docs/development/protocol.md` lists.
//! If `mariadbd` exits unexpectedly, the supervisor exits with the same status, and leaves the restart to monit.
//!
//! | Module | Handles |
//! |---|---|
//! | `before_start` | `Preparing`, `RecoveringPosition` and `Waiting`, up to the start decision |
//! | [`running`] | `Running`: probes, watchdogs and the steps after Synced |
//! | [`stopping`] | The steps before the stop signal, `Stopping` and `Exiting` |
//! | `requests`, `data_requests` | Requests on the control socket |
//! | `auto_bootstrap`, `sst_fsync`, `maintenance` | Work that is not tied to one stage |
//! | [`transitions`] | The disk writes that each step needs, and their order |
//! | `effect_results` | The result of those writes |
//!
//! Timers only decide *when* a transition happens. [`transitions`] has no clock, and the model checker tries each
//! transition at every point.

pub mod activity_text;
mod auto_bootstrap;
pub mod backoff;
mod before_start;
pub mod command;
mod data_requests;
mod decision_log;
mod effect_results;
pub mod event;
mod maintenance;
mod requests;
pub mod running;
mod sst_fsync;
mod status;
pub mod stopping;
mod task_timer;
#[cfg(test)]
mod tests;
pub mod transitions;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use galera::position::Position;
use galera::release_series::ReleaseSeries;
use galera::uuid::Uuid;

use self::auto_bootstrap::AutoBootstrapAttempts;
use self::backoff::RestartBackoff;
use self::before_start::{RecoveredData, StartWait};
use self::command::{AfterInspection, SupervisorCommand};
use self::event::{LocalSnapshot, PollSnapshot, ServerEvent, StoredMemberState, SupervisorEvent};
use self::running::RunningServer;
use self::running::startup_watchdog::WatchdogTimeouts;
use self::sst_fsync::SstFsyncTracker;
use self::stopping::StoppingServer;
use crate::log_event::LogEvent;
use crate::maintenance::gate::{MAX_OVERRIDE_DURATION, MaintenanceGate};
use crate::state::MemberState;
use crate::types::auto_recovery_property::AutoRecovery;
use crate::types::cluster_topology::{ClusterTopology, Member};
use crate::types::fence::{ActiveFence, Fence};
use crate::types::observation::PeerStatus;

/// Normal interval between SQL probes, progress checks and peer polls.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Poll interval while a state change is imminent, because other members wait for this one to report and persist it.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Interval between ticks in stages that have no timer of their own, such as a stop or a position recovery.
const TICK_INTERVAL: Duration = Duration::from_millis(100);

/// The supervisor's configuration, and the facts about its VM that do not change while it runs.
#[derive(Debug, Clone)]
pub struct SupervisorSettings {
    pub cluster: ClusterTopology,
    pub local_member: Member,
    pub auto_recovery: AutoRecovery,
    pub mariadb_series: Option<ReleaseSeries>,
    /// The kernel's ID for this boot of the VM; `None` if it cannot be read.
    pub boot_id: Option<Uuid>,
    pub data_dir: PathBuf,
    pub error_log: PathBuf,
    pub startup_timeouts: WatchdogTimeouts,
    /// Default time between SIGTERM and SIGKILL.
    pub stop_timeout: Duration,
    /// Timeout for one request to a peer's agent.
    pub agent_timeout: Duration,
}

/// The state that a new supervisor reads from the disk.
#[derive(Debug, Clone, Default)]
pub struct InitialSupervisorState {
    pub member_state: StoredMemberState,
    /// The unexpired fence, with its remaining time.
    pub fence: Option<Fence>,
    /// Number of `mariadbd` crashes since the member was last Synced or deliberately stopped.
    pub consecutive_crashes: u32,
    /// Whether `pre-start` ran. That counts as an operator's request, and allows one start in maintenance mode.
    pub started_by_bosh: bool,
}

/// The supervisor's stage, with the data that exists only in that stage.
#[derive(Debug)]
enum SupervisorStage {
    /// The data directory is being initialized or quarantined.
    Preparing,
    RecoveringPosition,
    /// `mariadbd` is down, and the supervisor polls the peers to decide how to start it.
    Waiting(StartWait),
    Running(Box<RunningServer>),
    /// `mariadbd` has been signaled, and has not exited yet.
    Stopping(Box<StoppingServer>),
    /// `mariadbd` is down. The supervisor exits once any SST data is flushed, or at the deadline.
    Exiting {
        deadline: Instant,
    },
}

/// The state machine of `galera-start`.
#[derive(Debug)]
pub struct Supervisor {
    settings: SupervisorSettings,
    stage: SupervisorStage,
    phase_started_at: Instant,
    /// Whether SIGTERM or a drain has asked the supervisor to exit.
    is_shutting_down: bool,
    /// The member state as it is on disk. A change takes effect here only after it was saved.
    member_state: MemberState,
    /// The previous version of the member state file. Loaded only if the current version is unreadable.
    previous_member_state: Option<MemberState>,
    fence: Option<ActiveFence>,
    recovered: RecoveredData,
    last_known_position: Option<Position>,
    /// Whether the next poll asks the peers for a causal read. Set when this member appears to be ahead of the cluster,
    /// which may just be lagging in applying transactions.
    poll_with_causal_read: bool,
    restart_backoff: RestartBackoff,
    auto_bootstrap_attempts: AutoBootstrapAttempts,
    sst_fsync: SstFsyncTracker,
    maintenance_gate: MaintenanceGate,
    /// Time of the event that is being handled.
    now: Instant,
    /// The commands that the current event has caused so far.
    commands: Vec<SupervisorCommand>,
}

impl Supervisor {
    /// Creates a supervisor. Its first event must be [`SupervisorEvent::Started`].
    pub fn new(settings: SupervisorSettings, initial: InitialSupervisorState, now: Instant) -> Supervisor {
        let mut maintenance_gate = MaintenanceGate::default();
        if initial.started_by_bosh {
            maintenance_gate.grant_override("BOSH start", now + MAX_OVERRIDE_DURATION);
        }
        Supervisor {
            settings,
            stage: SupervisorStage::Preparing,
            phase_started_at: now,
            is_shutting_down: false,
            member_state: initial.member_state.current,
            previous_member_state: initial.member_state.previous,
            fence: initial.fence.map(|fence| ActiveFence { fence, requested_at: now }),
            recovered: RecoveredData::not_recovered_yet(),
            last_known_position: None,
            poll_with_causal_read: false,
            restart_backoff: RestartBackoff::after_crashes(initial.consecutive_crashes, now),
            auto_bootstrap_attempts: AutoBootstrapAttempts::default(),
            sst_fsync: SstFsyncTracker::default(),
            maintenance_gate,
            now,
            commands: Vec::new(),
        }
    }

    /// Handles an event, and returns the commands to execute. [`SupervisorCommand`] states the rules for the executor.
    #[must_use]
    pub fn handle(&mut self, event: SupervisorEvent, now: Instant) -> Vec<SupervisorCommand> {
        self.now = now;
        match event {
            SupervisorEvent::Started => self.commands.push(SupervisorCommand::FindServer),
            SupervisorEvent::Tick => self.on_tick(),
            SupervisorEvent::Terminate => self.begin_shutdown(self.settings.stop_timeout, "SIGTERM"),
            SupervisorEvent::Request(request) => self.on_request(*request),
            SupervisorEvent::Applied(outcome, next) => self.on_effects_applied(outcome, next),
            SupervisorEvent::Inspected(local, next) => self.on_inspected(&local, next),
            SupervisorEvent::StateLoaded(stored) => {
                (self.member_state, self.previous_member_state) = (stored.current, stored.previous);
            }
            SupervisorEvent::MaintenanceLoaded(records) => self.update_maintenance_gate(&records, &[]),
            SupervisorEvent::ServerFound(server) => self.adopt_server(&server),
            SupervisorEvent::NoServerFound { grastate } => self.on_no_server_found(&grastate),
            SupervisorEvent::DatadirPrepared(result) => self.on_datadir_prepared(result),
            SupervisorEvent::PositionRecovered(result) => self.on_position_recovered(result),
            SupervisorEvent::QuarantineFinished(result) => self.on_quarantine_finished(result),
            SupervisorEvent::PeersPolled(peers) => self.on_peers_polled(peers),
            SupervisorEvent::SelfObserved(poll) => self.on_self_observed(*poll),
            SupervisorEvent::Fingerprinted(fingerprint, start) => self.on_fingerprinted(fingerprint, &start),
            SupervisorEvent::SstFsyncFinished(result) => self.on_sst_fsync_finished(result),
            SupervisorEvent::AutoBootstrapFinished(result) => self.on_auto_bootstrap_finished(&result),
            SupervisorEvent::Server { pid, event } => {
                if self.server_pid() == Some(pid) {
                    self.on_server_event(event);
                }
            }
        }
        std::mem::take(&mut self.commands)
    }

    /// Returns the time at which the next [`SupervisorEvent::Tick`] is due.
    pub fn next_wakeup(&self) -> Instant {
        let stage_wakeup = match &self.stage {
            SupervisorStage::Waiting(wait) => self.next_wakeup_while_waiting(wait),
            SupervisorStage::Running(server) if server.pending_stop.is_none() => server.next_wakeup(),
            _ => self.now + TICK_INTERVAL,
        };
        self.fence.iter().map(ActiveFence::expires_at).fold(stage_wakeup, Instant::min)
    }

    fn on_tick(&mut self) {
        self.remove_fence_if_expired();
        self.start_sst_fsync_if_needed();
        match &self.stage {
            SupervisorStage::Preparing | SupervisorStage::RecoveringPosition => {}
            SupervisorStage::Waiting(_) => self.on_tick_while_waiting(),
            SupervisorStage::Running(server) if server.pending_stop.is_some() => self.enforce_final_probe_timeout(),
            SupervisorStage::Running(_) => self.on_tick_while_running(),
            SupervisorStage::Stopping(_) => self.commands.push(SupervisorCommand::ReadServerIo),
            SupervisorStage::Exiting { deadline } => self.exit_once_flushed(*deadline),
        }
    }

    fn on_server_event(&mut self, event: ServerEvent) {
        match event {
            ServerEvent::SqlProbed(probe, wsrep) => self.on_sql_probe(&probe, wsrep.map(|w| *w)),
            ServerEvent::Sampled(sample) => self.on_server_sampled(*sample),
            ServerEvent::DonationMeasured { bytes } => self.on_donation_measured(bytes),
            ServerEvent::OriginResolved(findings) => self.on_origin_resolved(findings),
            ServerEvent::PostSyncFinished(result) => self.on_post_sync_result(result),
            ServerEvent::ClientsDrained => self.on_clients_drained(),
            ServerEvent::FinalProbeProgressed(step) => self.on_final_probe_progress(step),
            ServerEvent::FinalProbeFinished(probe, wsrep) => self.on_final_probe(&probe, wsrep),
            ServerEvent::JoinerScriptsKilled { count } => self.on_joiner_scripts_killed(count),
            ServerEvent::IoRead { bytes } => self.kill_if_shutdown_overdue(bytes),
            ServerEvent::Exited(status) => self.on_server_exited(status),
        }
    }

    fn on_inspected(&mut self, local: &LocalSnapshot, next: AfterInspection) {
        match next {
            AfterInspection::AnswerRequest(request) => self.answer_request(*request, local),
            AfterInspection::SaveView => self.save_view(local),
            AfterInspection::RecordOrigin(findings) => self.record_origin(*findings, local),
            AfterInspection::LetJoinerLeave => self.let_joiner_leave(local),
            AfterInspection::PrepareStopSignal => self.prepare_stop_signal(local),
            AfterInspection::RecordExit(status) => self.record_exit(&status, local),
        }
    }

    /// Completes a peer poll with this member's own observation, unless the poll is no longer needed.
    fn on_peers_polled(&mut self, peers: Vec<PeerStatus>) {
        let wsrep = match &mut self.stage {
            SupervisorStage::Waiting(wait) => {
                wait.peer_poll_timer.finish();
                None
            }
            SupervisorStage::Running(server) => {
                server.peer_poll_timer.finish();
                match server.non_primary_wsrep() {
                    _ if server.is_starting() => None,
                    Some(wsrep) => Some(Box::new(wsrep.clone())),
                    None => return,
                }
            }
            _ => return,
        };
        self.commands.push(SupervisorCommand::ObserveSelf { wsrep, peers });
    }

    fn on_self_observed(&mut self, mut poll: PollSnapshot) {
        if self.running_server().is_some_and(RunningServer::is_starting) {
            return self.on_poll_while_starting(&poll);
        }
        self.update_maintenance_gate_from_poll(&mut poll);
        match self.stage {
            SupervisorStage::Running(_) => self.on_poll_without_quorum(&poll),
            _ => self.on_poll_while_waiting(poll),
        }
    }

    fn set_stage(&mut self, stage: SupervisorStage) {
        self.stage = stage;
        self.phase_started_at = self.now;
    }

    fn running_server(&self) -> Option<&RunningServer> {
        match &self.stage {
            SupervisorStage::Running(server) => Some(server),
            _ => None,
        }
    }

    fn server_pid(&self) -> Option<i32> {
        match &self.stage {
            SupervisorStage::Running(server) => Some(server.process.pid),
            SupervisorStage::Stopping(server) => Some(server.process.pid),
            _ => None,
        }
    }

    /// Returns the fence with its remaining time. An expired fence counts as `None` even before a tick removes it.
    fn current_fence(&self) -> Option<Fence> {
        self.fence.as_ref()?.remaining_at(self.now)
    }

    /// Returns whether this member is fenced and the fence's owner has not allowed it to start.
    fn is_start_fenced(&self) -> bool {
        self.fence.as_ref().is_some_and(|active| !active.fence.start_allowed)
    }

    fn log(&mut self, event: LogEvent) {
        self.commands.push(event.into());
    }

    fn inspect(&mut self, next: AfterInspection) {
        self.commands.push(SupervisorCommand::Inspect(next));
    }
}
