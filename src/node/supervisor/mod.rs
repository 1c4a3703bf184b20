//! The supervisor: what `galera-start` is. One thread owns everything and takes events in turn; slow
//! things run on threads of their own and come back as events.
//!
//! ```text
//!            +--------------------------- hold -------------------------+
//!            v                                                          |
//! Preparing -> Recovering -> Waiting --decide--> Starting -> Serving    |
//!                  ^            |  ^               |   |        |       |
//!                  |            |  +----- given up ----+--------+       |
//!                  |            v                  |            |       |
//!                  +---------- Held <- Stopping <--+------------+-- stop by order
//!                                          |
//!                                          +-> end: SIGTERM, drain
//! mariadbd dies by itself in Starting or Serving -> end with its status: monit decides
//! ```

mod auto_bootstrap;
mod cert_reload;
mod child;
mod donor_probe;
mod executor;
mod isolate_before_stop;
mod maintenance;
mod post_sync;
mod quarantine;
mod replace_data;
pub mod reply_message;
mod request;
mod rpc;
mod running;
mod shutdown;
mod sst_fsync;
mod startup_probe;
mod stopped;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use galera::grastate::Grastate;
use galera::wsrep::WsrepStatus;
use host::clock::{self, BootInstant};
use host::config::MemberConfig;
use host::control_socket::{self, ControlReply, ControlRequest};
use host::datadir::DataDir;
use host::journal::Journal;
use host::log_reason::LogReason;
use host::mariadbd::ProgressCounter;
use host::processes::find_mariadbd;
use host::state_store::StateStore;
use host::{log, observe, signals};
use protocol::exit::ProgramExit;
use protocol::maintenance::gate::MaintenanceGate;
use protocol::rules::position::DatadirInspection;
use protocol::state::{DatadirFingerprint, MemberState};
use protocol::supervisor::running::RunningEvent;
use protocol::supervisor::running::shutdown_watchdog::ShutdownWatchdog;
use protocol::supervisor::status::SupervisorActivity;
use protocol::supervisor::stopped::bootstrap_retry::AutoBootstrapAttempts;
use protocol::supervisor::stopped::{StoppedEvent, StoppedState};
use protocol::supervisor::transitions::stop::{RemainingComponent, StopReason};
use protocol::types::datadir::FileState;
use protocol::types::fence::{ActiveFence, Fence};
use protocol::types::member::Member;
use protocol::types::observation::{
    Observation, PeerStatus, PositionRegression, SqlProbe, StartMode, SupervisedServer, SupervisorPhase,
    SupervisorPoll, SupervisorStatus,
};
use protocol::types::position_status::{PositionStatus, UnknownPositionDetail, UnknownPositionReason};

use self::child::{ChildExit, ChildHandle};
pub use self::maintenance::write_bosh_start_marker;
use self::post_sync::OriginFindings;
use self::reply_message::SupervisorReplyMessage;
use self::request::QueuedRequest;
use self::running::RunningServer;
use self::sst_fsync::SstFsyncTracker;
use crate::coordinator::{BootstrapExitReport, IncidentRecorder};

/// How often the loop looks at what it has begun and only waits for: a stop, a look at the data.
const TICK_INTERVAL: Duration = Duration::from_millis(100);
/// How long a request may wait for its answer; whoever asked waits a little longer.
const REPLY_TIMEOUT: Duration = Duration::from_secs(4);
/// A leave that is asked for may take a day at most: whatever is added to a moment is still one.
const MAX_LEAVE_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// What the loop is told.
enum SupervisorEvent {
    /// SIGTERM or SIGINT.
    Terminate,
    /// A request over the socket.
    Request(QueuedRequest),
    /// The data directory is there.
    DatadirPrepared(Result<()>),
    /// Where the member stands.
    PositionRecovered(DatadirInspection),
    /// Data that may be nowhere else was set aside, or could not be.
    QuarantineFinished(Result<PathBuf>),
    /// What the peers' agents say.
    PeersPolled(Vec<PeerStatus>),
    /// What a fresh connection met.
    SqlProbed(SqlProbe, Option<Box<WsrepStatus>>),
    /// The work that follows the first Synced of this life ended.
    OriginResolved(Box<OriginFindings>),
    /// What came of work for this process of `mariadbd`.
    ForServerPid(i32, Box<SupervisorEvent>),
    /// What its life is told as it is.
    Running(RunningEvent),
    /// The last look before a stop: quorum may have been lost since the one before.
    FinalProbeFinished(SqlProbe, Option<Box<WsrepStatus>>),
    /// The clients of a leaving member are gone, or so many are left at the end of their time.
    ClientsDrained { remaining: Option<u64> },
    /// What this copy brought is on disk, after so long.
    SstFsyncFinished { generation: u64, result: Result<Duration> },
    /// `mariadbd` is gone.
    ServerExited(ChildExit),
    /// A recovery of the cluster that this member led is over.
    AutoBootstrapFinished(Result<BootstrapExitReport>),
}

/// What the supervisor is doing, with what belongs to it.
enum SupervisorStage {
    PreparingDatadir,
    RecoveringPosition,
    /// Asks the peers and decides.
    Waiting {
        /// The data as it was after the last round, where that took long to find.
        cached_fingerprint: Option<DatadirFingerprint>,
        detail: String,
        join_refusal: Option<String>,
    },
    Running(Box<RunningServer>),
    Stopping(Box<StoppingServer>),
}

struct StoppingServer {
    child: ChildHandle,
    start_mode: StartMode,
    /// Where the error log's lines of this life begin.
    log_offset: u64,
    reason: StopReason,
    watchdog: ShutdownWatchdog,
    /// A saved view that Galera removes on its way out, and that is put back.
    preserved_gvwstate: Option<String>,
    remaining_component: RemainingComponent,
}

/// The supervisor of one member.
pub struct SupervisorRuntime {
    config: Arc<MemberConfig>,
    incident_recorder: &'static dyn IncidentRecorder,
    local_member: Member,
    store: StateStore,
    /// What is on disk of it; this is its only writer.
    member_state: MemberState,
    /// What was there before the last change, where that one cannot be read.
    previous_member_state: Option<MemberState>,
    journal: Journal,
    datadir: DataDir,
    stage: SupervisorStage,
    phase_started_at: Instant,
    /// What is due while `mariadbd` is down.
    stopped_state: StoppedState,
    position_status: PositionStatus,
    /// What its disk lost of what this member had, when the position was found.
    position_regression: Option<PositionRegression>,
    /// Tables without a file of their own, when the position was found.
    missing_tables: Vec<String>,
    /// `grastate.dat` as it was when the position was found.
    grastate_at_recovery: FileState<Grastate>,
    fence: Option<ActiveFence>,
    /// Whether the others are asked for what they have applied, since this member may only wait for that.
    poll_with_causal_read: bool,
    /// What full copies brought, and whether it is on disk.
    sst_fsync: SstFsyncTracker,
    /// The recoveries of the cluster that this member leads.
    auto_bootstrap_attempts: AutoBootstrapAttempts,
    maintenance_gate: MaintenanceGate,
    progress: Arc<ProgressCounter>,
    events: Sender<SupervisorEvent>,
}

/// Runs until `mariadbd` ends or somebody asks it to stop.
pub fn run(config: MemberConfig, incident_recorder: &'static dyn IncidentRecorder) -> Result<ProgramExit> {
    let (events, inbox) = channel();
    let signal_events = events.clone();
    signals::on_termination_signal(move || signal_events.send(SupervisorEvent::Terminate).is_ok())?;
    let mut runtime = SupervisorRuntime::new(config, events, incident_recorder)?;
    runtime.serve_control_socket()?;
    let exit = runtime.run_event_loop(&inbox);
    let _ = std::fs::remove_file(control_socket::socket_path(&runtime.config.paths.run_dir));
    exit
}

impl SupervisorRuntime {
    fn new(
        config: MemberConfig,
        events: Sender<SupervisorEvent>,
        incident_recorder: &'static dyn IncidentRecorder,
    ) -> Result<SupervisorRuntime> {
        let local_member = config.self_and_peers()?.0.clone();
        let store = StateStore::in_dir(&config.paths.state_dir);
        let fence = store.load_active_fence(&BootInstant::now()).unwrap_or_else(|e| {
            // A fence that cannot be read is taken for closed, for some time.
            log::error("hold.unreadable", &[("why", &format!("{e:#}"))]);
            Some(rpc::fence_for_unreadable_file())
        });
        let member_state = store.load_member_state();
        let previous_member_state =
            member_state.read_error.is_some().then(|| store.load_previous_member_state()).flatten();
        let journal = Journal::in_dir(store.dir());
        let consecutive_crashes = journal.crash_history(clock::now()).0.consecutive;
        Ok(SupervisorRuntime {
            incident_recorder,
            local_member,
            journal,
            stopped_state: StoppedState::new(consecutive_crashes, Instant::now()),
            datadir: DataDir::new(&config.mariadb.data_dir),
            stage: SupervisorStage::PreparingDatadir,
            phase_started_at: Instant::now(),
            position_status: PositionStatus::unknown(
                UnknownPositionReason::NotRecoveredYet,
                UnknownPositionDetail::SupervisorJustStarted,
            ),
            position_regression: None,
            missing_tables: Vec::new(),
            grastate_at_recovery: FileState::Absent,
            fence: fence.map(|fence| ActiveFence { fence, requested_at: Instant::now() }),
            poll_with_causal_read: false,
            sst_fsync: SstFsyncTracker::default(),
            member_state,
            previous_member_state,
            auto_bootstrap_attempts: AutoBootstrapAttempts::default(),
            maintenance_gate: maintenance::initial_maintenance_gate(&config.paths.run_dir),
            progress: Arc::default(),
            config: Arc::new(config),
            store,
            events,
        })
    }

    fn serve_control_socket(&self) -> Result<()> {
        let events = self.events.clone();
        control_socket::spawn_server(&self.config.paths.run_dir, move |request| {
            let (queued, waiter) = request::request_channel(request);
            // One that is not taken is dropped, and whoever waits for it is told so.
            let _ = events.send(SupervisorEvent::Request(queued));
            waiter.wait_for_reply(REPLY_TIMEOUT)
        })
    }

    fn run_event_loop(&mut self, inbox: &Receiver<SupervisorEvent>) -> Result<ProgramExit> {
        let existing_server = find_mariadbd(&self.config.mariadb.defaults_file).filter(|(_, p)| !p.is_offline_run);
        cert_reload::spawn_certificate_reloader(Arc::clone(&self.config), existing_server.is_some())?;
        match existing_server {
            Some((handle, process)) => self.adopt_running_server(handle, &process)?,
            None => self.start_datadir_preparation(),
        }
        loop {
            let exit = match inbox.recv_timeout(self.next_wakeup().saturating_duration_since(Instant::now())) {
                Ok(event) => self.handle_event(event).unwrap_or_else(|e| self.handle_error(&e)),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => Some(ProgramExit::Failed),
            };
            if let Some(exit) = exit {
                return Ok(exit);
            }
            if let Some(exit) = self.on_tick().map_or_else(|e| self.handle_error(&e), |()| None) {
                return Ok(exit);
            }
        }
    }

    /// When the loop has something to do, if nothing happens before.
    fn next_wakeup(&self) -> Instant {
        let stage_wakeup = match &self.stage {
            SupervisorStage::Waiting { .. } => self.stopped_state.next_wakeup(self.stopped_context()),
            SupervisorStage::Running(running) if running.pending_stop.is_none() => running.state.next_wakeup(),
            _ => Instant::now() + TICK_INTERVAL,
        };
        self.fence.iter().map(ActiveFence::expires_at).fold(stage_wakeup, Instant::min)
    }

    /// Something could not be done: a disk that is full or takes no write, a program that cannot be started. A
    /// supervisor that ended for that would be begun again by monit without end, and nobody could hold it or ask it
    /// why. What runs goes on; where nothing runs, it is told and tried again.
    fn handle_error(&mut self, error: &anyhow::Error) -> Option<ProgramExit> {
        let reason = format!("{error:#}");
        log::error("failed", &[("phase", &format!("{:?}", self.phase())), ("why", &reason)]);
        match &self.stage {
            SupervisorStage::Running(_) | SupervisorStage::Stopping(_) => None,
            SupervisorStage::PreparingDatadir
            | SupervisorStage::RecoveringPosition
            | SupervisorStage::Waiting { .. }
                if self.is_stop_requested() =>
            {
                Some(ProgramExit::Failed)
            }
            SupervisorStage::PreparingDatadir
            | SupervisorStage::RecoveringPosition
            | SupervisorStage::Waiting { .. } => {
                // Where it stands is as true as before, if it was known already.
                if !matches!(self.stage, SupervisorStage::Waiting { .. }) {
                    self.set_position_status(PositionStatus::unknown(UnknownPositionReason::RecoveryFailed, &reason));
                }
                self.enter_waiting_stage(&SupervisorActivity::Retrying(reason));
                self.handle_stopped_event(StoppedEvent::LocalFailure);
                None
            }
        }
    }

    fn handle_event(&mut self, event: SupervisorEvent) -> Result<Option<ProgramExit>> {
        match event {
            SupervisorEvent::Terminate => {
                Ok(self.begin_leave(self.config.timeouts.stop, "SIGTERM")?.then_some(ProgramExit::Done))
            }
            SupervisorEvent::Request(queued) => self.on_request(queued),
            SupervisorEvent::DatadirPrepared(result) => {
                result.context("initialise the data directory")?;
                if self.is_stop_requested() {
                    return Ok(Some(ProgramExit::Done));
                }
                self.start_position_recovery();
                Ok(None)
            }
            SupervisorEvent::PositionRecovered(_) if self.is_stop_requested() => Ok(Some(ProgramExit::Done)),
            SupervisorEvent::PositionRecovered(inspection) => self.on_position_recovered(inspection).map(|()| None),
            SupervisorEvent::QuarantineFinished(_) if self.is_stop_requested() => Ok(Some(ProgramExit::Done)),
            SupervisorEvent::QuarantineFinished(result) => self.on_quarantine_finished(result).map(|()| None),
            SupervisorEvent::PeersPolled(statuses) => self.on_peers_polled(&statuses).map(|()| None),
            SupervisorEvent::ForServerPid(pid, event)
                if self.running_server().is_some_and(|running| running.child.pid() == pid) =>
            {
                self.handle_event(*event)
            }
            SupervisorEvent::ForServerPid(..) => Ok(None),
            SupervisorEvent::Running(event) => self.handle_running_event(event).map(|()| None),
            SupervisorEvent::SqlProbed(probe, wsrep) => self.on_sql_probe(&probe, wsrep).map(|()| None),
            SupervisorEvent::OriginResolved(findings) => self.on_origin_resolved(*findings).map(|()| None),
            SupervisorEvent::FinalProbeFinished(probe, wsrep) => {
                self.on_final_probe(&probe, wsrep.map(|w| *w)).map(|()| None)
            }
            SupervisorEvent::ClientsDrained { remaining } => self.on_clients_drained(remaining).map(|()| None),
            SupervisorEvent::SstFsyncFinished { generation, result } => {
                self.on_sst_fsync_finished(generation, &result);
                Ok(None)
            }
            SupervisorEvent::ServerExited(child_exit) => self.on_server_exit(&child_exit),
            SupervisorEvent::AutoBootstrapFinished(result) => {
                self.on_auto_bootstrap_finished(result);
                Ok(None)
            }
        }
    }

    fn on_request(&mut self, queued: QueuedRequest) -> Result<Option<ProgramExit>> {
        let Some((request, reply)) = queued.claim() else {
            log::warn("request.withdrawn", &[("why", &LogReason::RequestExpired)]);
            return Ok(None);
        };
        let (answer, exit) = match request {
            ControlRequest::Shutdown { timeout_secs, reason } => {
                let already_stopped =
                    self.begin_leave(Duration::from_secs(timeout_secs).min(MAX_LEAVE_TIMEOUT), &reason)?;
                let answer = if already_stopped {
                    ControlReply::done(SupervisorReplyMessage::ServerDown)
                } else {
                    ControlReply::in_progress(SupervisorReplyMessage::StoppingServer)
                };
                (answer, already_stopped.then_some(ProgramExit::Done))
            }
            request => (self.handle_request(request), None),
        };
        // Whoever asked may have gone away meanwhile.
        let _ = reply.send(answer);
        Ok(exit)
    }

    fn on_tick(&mut self) -> Result<()> {
        if let Some(expired) = self.fence.take_if(|active| active.remaining_at(Instant::now()).is_none()) {
            self.on_fence_expired(&expired.fence)?;
        }
        self.start_sst_fsync_if_needed();
        match &self.stage {
            SupervisorStage::Waiting { .. } => self.on_tick_while_stopped()?,
            SupervisorStage::Running(running) if running.pending_stop.is_some() => {
                self.enforce_final_probe_timeout()?
            }
            SupervisorStage::Running(_) => self.handle_running_event(RunningEvent::Tick)?,
            SupervisorStage::Stopping(_) => self.kill_if_shutdown_overdue()?,
            _ => {}
        }
        Ok(())
    }

    /// Whether this member is held, and not let go by its order.
    fn is_start_fenced(&self) -> bool {
        self.fence.as_ref().is_some_and(|active| !active.fence.start_allowed)
    }

    fn set_stage(&mut self, stage: SupervisorStage) {
        if matches!(stage, SupervisorStage::Running(_)) {
            // What was found before is not true of what this life leaves behind.
            self.position_status = PositionStatus::unknown(
                UnknownPositionReason::NotRecoveredYet,
                UnknownPositionDetail::ServerRanSinceRecovery,
            );
        }
        self.stage = stage;
        self.phase_started_at = Instant::now();
    }

    fn phase(&self) -> SupervisorPhase {
        match &self.stage {
            SupervisorStage::PreparingDatadir => SupervisorPhase::Preparing,
            SupervisorStage::RecoveringPosition => SupervisorPhase::RecoveringPosition,
            SupervisorStage::Waiting { .. } if self.is_start_fenced() => SupervisorPhase::Fenced,
            SupervisorStage::Waiting { .. } => SupervisorPhase::Waiting,
            SupervisorStage::Running(running) if running.pending_leave.is_some() || running.pending_stop.is_some() => {
                SupervisorPhase::Stopping
            }
            SupervisorStage::Running(running) if running.state.sql_was_open => SupervisorPhase::Serving,
            SupervisorStage::Running(_) => SupervisorPhase::Starting,
            SupervisorStage::Stopping(_) => SupervisorPhase::Stopping,
        }
    }

    fn activity_text(&self) -> String {
        let activity = match &self.stage {
            SupervisorStage::PreparingDatadir => SupervisorActivity::PreparingDatadir,
            SupervisorStage::RecoveringPosition => SupervisorActivity::RecoveringPosition,
            SupervisorStage::Waiting { detail, .. } => match self.current_fence().filter(|_| self.is_start_fenced()) {
                Some(Fence { owner, ttl_secs: remaining_secs, reason, .. }) => {
                    SupervisorActivity::Fenced { owner: owner, remaining_secs, reason }
                }
                None => return detail.clone(),
            },
            SupervisorStage::Running(running) => return running.activity_text(),
            SupervisorStage::Stopping(stopping) => SupervisorActivity::Stopping(stopping.reason.clone()),
        };
        activity.to_string()
    }

    /// What the supervisor publishes.
    fn status(&self) -> SupervisorStatus {
        let child = match &self.stage {
            SupervisorStage::Running(running) => Some((&running.child, running.state.start_mode)),
            SupervisorStage::Stopping(stopping) => Some((&stopping.child, stopping.start_mode)),
            _ => None,
        };
        SupervisorStatus {
            phase: self.phase(),
            phase_elapsed_secs: self.phase_started_at.elapsed().as_secs(),
            detail: self.activity_text(),
            offline_position: self.position_status.clone(),
            fence: self.current_fence(),
            last_outcome: self.store.load_last_outcome(),
            join_refusal: match &self.stage {
                SupervisorStage::Waiting { join_refusal, .. } => join_refusal.clone(),
                _ => None,
            },
            child: child.map(|(child, mode)| {
                let base = SupervisedServer::new(child.pid(), mode, child.age().as_secs());
                let SupervisorStage::Running(running) = &self.stage else {
                    return SupervisedServer { startup_progress: self.startup_progress_count(), ..base };
                };
                let now = Instant::now();
                SupervisedServer {
                    startup_progress: self.startup_progress_count(),
                    donor_stall: running
                        .state
                        .donor_watchdog
                        .transfer_stall(self.server_timeouts().donor_stall_timeout(), now),
                    donor_sst_bytes: running.donated_sst_bytes.get().copied(),
                    joiner_stall: running.state.startup_watchdog.transfer_stall(self.server_timeouts(), now),
                    sst_progress: running.state.startup_watchdog.sst_progress(now),
                    ..base
                }
            }),
            view_age_secs: self.running_server().and_then(|running| running.state.view_age_secs(Instant::now())),
            pending_post_sync: self
                .running_server()
                .and_then(|running| running.state.post_sync.pending_work())
                .map(|work| work.to_string()),
            maintenance_gate: self.maintenance_gate.status(Instant::now()),
            position_regression: self.position_regression,
            tables_without_files: self.missing_tables.clone(),
            position_recovery_failures: Some(self.stopped_state.position_recovery_failures()),
            position_recovery_progress: self.progress.progress_count(),
        }
    }

    /// How often the running start came further.
    fn startup_progress_count(&self) -> u64 {
        match &self.stage {
            SupervisorStage::Running(running) => {
                running.state.startup_watchdog.progress_count + running.upgrade_progress_count.load(Ordering::Relaxed)
            }
            _ => 0,
        }
    }

    /// What this member's agent would report of a stopped member.
    fn observe_stopped_self(&self) -> Observation {
        self.observe_self_with((SqlProbe::Closed { reason: "mariadbd is down".into() }, None))
    }

    fn observe_self_with(&self, sql: (SqlProbe, Option<WsrepStatus>)) -> Observation {
        let observation = observe::observe_files_and_processes(
            &self.config,
            &self.local_member,
            SupervisorPoll::Present(Box::new(self.status())),
            sql,
        );
        // As its agent tells it to the others, so that all choose alike.
        Observation { crashes: self.journal.crash_history(clock::now()).0, ..observation }
    }

    fn set_position_status(&mut self, position_status: PositionStatus) {
        log::set_position(position_status.position().as_ref().map(|p| p as &dyn std::fmt::Display));
        self.handle_stopped_event(StoppedEvent::PositionRecoveryFinished {
            should_retry: position_status.is_recovery_retryable(),
        });
        self.position_status = position_status;
    }

    fn is_stop_requested(&self) -> bool {
        self.progress.is_cancelled()
    }
}
