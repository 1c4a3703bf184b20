//! Runs the [`Supervisor`] state machine of `galera-start`, and executes its commands.
//!
//! A single thread owns the state machine and handles one event at a time. Slow work runs on background threads, which
//! report back with an event. The decisions are in [`protocol::supervisor`].
//!
//! - `executor` executes each command, with `effects` for the disk writes, `local_state` for the reads, and
//!   `server_handle`, `post_sync`, `departure` and `isolate_before_stop` for the work on `mariadbd`.
//! - `request_handoff` passes control socket requests to the event loop.
//! - `binlog_limit`, `cert_reload` and `gra_log_cleanup` are housekeeping threads, independent of the state machine.

mod binlog_limit;
mod bosh_start_marker;
mod cert_reload;
mod departure;
mod disk_reserve;
mod effects;
mod executor;
mod gra_log_cleanup;
mod isolate_before_stop;
mod local_state;
mod post_sync;
mod request_handoff;
mod server_handle;

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use galera::uuid::Uuid;
use host::clock::{self, BootInstant};
use host::config::MemberConfig;
use host::log;
use host::mariadbd::CancellableJobProgress;
use host::mariadbd::datadir::DataDir;
use host::net::control_socket;
use host::program::signals;
use host::state::journal::Journal;
use host::state::state_store::StateStore;
use protocol::exit_codes::ProgramExit;
use protocol::supervisor::event::SupervisorEvent;
use protocol::supervisor::running::startup_watchdog::WatchdogTimeouts;
use protocol::supervisor::{InitialSupervisorState, Supervisor, SupervisorSettings};
use protocol::types::cluster_topology::Member;
use protocol::types::control::ControlReply;
use protocol::types::fence::Fence;

pub use self::bosh_start_marker::write_bosh_start_marker;
pub(crate) use self::departure::announce_departure;
use self::request_handoff::QueuedRequest;
use self::server_handle::ServerHandle;
use crate::coordinator::IncidentRecorder;

/// Time that a control socket request may wait for its reply. The client's own timeout is slightly longer.
const REPLY_TIMEOUT: Duration = Duration::from_secs(4);

/// A message from another thread to the event loop.
enum QueuedInput {
    Event(Box<SupervisorEvent>),
    Request(Box<QueuedRequest>),
}

/// The sending end of the event loop's queue.
#[derive(Clone)]
struct EventSender(Sender<QueuedInput>);

impl EventSender {
    /// Queues an event. Returns false if the event loop has ended.
    fn send(&self, event: SupervisorEvent) -> bool {
        self.0.send(QueuedInput::Event(Box::new(event))).is_ok()
    }
}

/// The supervisor's state machine, and the operating system resources that its commands act on.
struct SupervisorExecutor {
    supervisor: Supervisor,
    config: Arc<MemberConfig>,
    local_member: Member,
    store: StateStore,
    journal: Journal,
    datadir: DataDir,
    incident_recorder: &'static dyn IncidentRecorder,
    events: EventSender,
    /// The supervised `mariadbd`. Kept after its exit, until the next position recovery.
    server: Option<ServerHandle>,
    /// Contents of `gvwstate.dat` from before SIGTERM, to write back after the exit.
    preserved_gvwstate: Option<String>,
    offline_progress: Arc<CancellableJobProgress>,
    /// The reply channel of the control request that is being handled.
    reply_to: Option<Sender<ControlReply>>,
    eviction: Option<JoinHandle<()>>,
    exit: Option<ProgramExit>,
}

/// Runs the supervisor until `mariadbd` exits unexpectedly or a shutdown is requested.
///
/// Fails if the control socket or a thread cannot be created. monit then starts a new supervisor, which adopts
/// `mariadbd`.
pub fn run(config: MemberConfig, incident_recorder: &'static dyn IncidentRecorder) -> Result<ProgramExit> {
    let (config, (sender, queue)) = (Arc::new(config), channel());
    let signal_events = EventSender(sender.clone());
    signals::on_termination_signal(move || signal_events.send(SupervisorEvent::Terminate))?;
    let mut executor = SupervisorExecutor::new(Arc::clone(&config), EventSender(sender.clone()), incident_recorder)?;
    cert_reload::spawn_certificate_reloader(Arc::clone(&config), executor.find_server().is_some())?;
    disk_reserve::spawn_reserve_keeper(config.paths.state_dir.clone())?;
    gra_log_cleanup::spawn_gra_log_cleanup(config.mariadb.data_dir.clone())?;
    binlog_limit::spawn_binlog_purger(Arc::clone(&config))?;
    control_socket::spawn_server(&config.paths.run_dir, move |request| {
        let (queued, waiter) = request_handoff::request_channel(request);
        // If the event loop has exited, the request is dropped and the waiter reports the shutdown.
        let _ = sender.send(QueuedInput::Request(Box::new(queued)));
        waiter.wait_for_reply(REPLY_TIMEOUT)
    })?;
    let exit = executor.run_event_loop(&queue);
    // The thread logs its own result.
    let _ = executor.eviction.map(JoinHandle::join);
    let _ = std::fs::remove_file(control_socket::socket_path(&config.paths.run_dir));
    exit
}

impl SupervisorExecutor {
    fn new(
        config: Arc<MemberConfig>,
        events: EventSender,
        incident_recorder: &'static dyn IncidentRecorder,
    ) -> Result<SupervisorExecutor> {
        let (local_member, timeouts) = (config.self_and_peers()?.0.clone(), &config.timeouts);
        let (store, journal) = (StateStore::in_dir(&config.paths.state_dir), Journal::in_dir(&config.paths.state_dir));
        // A new member gets the others' counter with their data.
        if store.load_member_state().epoch_history.latest().is_none() {
            host::sql::gtid_counter::record_gtid_release(&config.paths.state_dir);
        }
        let settings = SupervisorSettings {
            cluster: config.cluster.clone(),
            local_member: local_member.clone(),
            auto_recovery: config.auto_recovery,
            mariadb_series: config.mariadb.series,
            boot_id: clock::boot_uuid(),
            data_dir: config.mariadb.data_dir.clone(),
            error_log: config.mariadb.error_log.clone(),
            startup_timeouts: WatchdogTimeouts { pc_recovery: timeouts.pc_recovery, stall: timeouts.join_stall },
            stop_timeout: timeouts.stop,
            agent_timeout: timeouts.agent,
        };
        let initial = InitialSupervisorState {
            member_state: local_state::load_member_state(&store),
            fence: load_fence(&store),
            consecutive_crashes: journal.crash_history(clock::now()).0.consecutive,
            started_by_bosh: bosh_start_marker::take_bosh_start_marker(&config.paths.run_dir),
        };
        Ok(SupervisorExecutor {
            supervisor: Supervisor::new(settings, initial, Instant::now()),
            datadir: DataDir::new(&config.mariadb.data_dir),
            config,
            local_member,
            store,
            journal,
            incident_recorder,
            events,
            server: None,
            preserved_gvwstate: None,
            offline_progress: Arc::default(),
            reply_to: None,
            eviction: None,
            exit: None,
        })
    }

    fn run_event_loop(&mut self, queue: &Receiver<QueuedInput>) -> Result<ProgramExit> {
        self.dispatch(SupervisorEvent::Started)?;
        loop {
            if self.exit.is_none() {
                self.dispatch(SupervisorEvent::Tick)?;
            }
            if let Some(exit) = self.exit {
                return Ok(exit);
            }
            match queue.recv_timeout(self.supervisor.next_wakeup().saturating_duration_since(Instant::now())) {
                Ok(QueuedInput::Event(event)) => self.dispatch(*event)?,
                Ok(QueuedInput::Request(request)) => self.dispatch_request(*request)?,
                // Always a timeout, because the executor itself holds a sender.
                Err(_) => {}
            }
        }
    }

    /// Passes an event to the state machine and executes its commands. The result of a synchronous command is
    /// dispatched before the next command runs.
    fn dispatch(&mut self, event: SupervisorEvent) -> Result<()> {
        for command in self.supervisor.handle(event, Instant::now()) {
            log::set_position(self.supervisor.last_known_position().as_ref().map(|p| p as &dyn std::fmt::Display));
            if let Some(result) = self.execute(command)? {
                self.dispatch(result)?;
            }
        }
        Ok(())
    }

    fn dispatch_request(&mut self, queued: QueuedRequest) -> Result<()> {
        let Some((request, reply_to)) = queued.claim() else {
            let reason = "the request timed out in the queue; its client was notified";
            log::warn("request.canceled", &[("reason", &reason)]);
            return Ok(());
        };
        self.reply_to = Some(reply_to);
        self.dispatch(SupervisorEvent::Request(Box::new(request)))
    }

    /// Runs a blocking task on a background thread, and queues the event that it returns.
    fn spawn_task(&self, task: impl FnOnce(&MemberConfig) -> SupervisorEvent + Send + 'static) -> Result<()> {
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        spawn_thread(move || events.send(task(&config)))
    }
}

/// Starts a detached thread.
fn spawn_thread<T: Send + 'static>(task: impl FnOnce() -> T + Send + 'static) -> Result<()> {
    std::thread::Builder::new().spawn(task).map(drop).context("could not start a thread")
}

/// Formats an error with all its causes, for an event.
fn error_text(error: anyhow::Error) -> String {
    format!("{error:#}")
}

/// Loads the unexpired fence. An unreadable file counts as a fence that outlasts any coordinator's lease.
fn load_fence(store: &StateStore) -> Option<Fence> {
    store.load_active_fence(&BootInstant::now()).unwrap_or_else(|e| {
        log::error("fence.unreadable", &[("reason", &error_text(e))]);
        Some(Fence {
            operation_id: Uuid::NIL,
            owner: "an unknown owner".into(),
            is_coordinator: false,
            reason: "fence.json is unreadable; the member waits for 15 minutes".into(),
            ttl_secs: 15 * 60,
            bootstrap_consumed: false,
            start_allowed: false,
        })
    })
}
