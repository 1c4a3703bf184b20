//! The supervisor's inputs. Most are the result of a [`SupervisorCommand`](super::command::SupervisorCommand), whose
//! documentation names its event. Errors are passed as their message.

use std::path::PathBuf;
use std::time::Duration;

use galera::grastate::Grastate;
use galera::gvwstate::{SavedView, ViewId};
use galera::log_markers::{ddl_error_of_lost_vote, log_markers_of_last_run};
use galera::lost_vote::{find_failed_ddl, last_applier_statement_error};
use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::WsrepStatus;

use super::command::{AfterEffects, AfterInspection, PlannedStart};
use super::running::donor_watchdog::OutgoingTransferSample;
use super::running::post_sync::PostSyncResult;
use super::transitions::{Effect, EpochStamp};
use crate::exit_codes::ProgramExit;
use crate::rules::position::DatadirInspection;
use crate::rules::primary_origin::PrimaryOrigin;
use crate::state::{
    AppliedBeforeViewCheckpoint, DatadirFingerprint, DatadirIdentity, FailedDdl, Inconsistency,
    MemberNameAndInstanceId, MemberState,
};
use crate::types::control::ControlRequest;
use crate::types::datadir::{DatadirState, FileState};
use crate::types::maintenance::LocalMaintenanceRecords;
use crate::types::observation::{HostStatus, Observation, PeerStatus, SqlProbe};
use crate::types::server_process::{ProcessId, ServerProcess};

/// An input to [`Supervisor::handle`](super::Supervisor::handle).
#[derive(Debug)]
pub enum SupervisorEvent {
    /// The supervisor's process has started.
    Started,
    /// A timer tick, on which the supervisor runs the timers that are due. The executor sends it after each queued
    /// event, and at the next wakeup time.
    Tick,
    /// The supervisor received SIGTERM or SIGINT.
    Terminate,
    /// A request arrived on the control socket. The supervisor replies before the next queued event.
    Request(Box<ControlRequest>),
    Applied(EffectsOutcome, AfterEffects),
    Inspected(Box<LocalSnapshot>, AfterInspection),
    StateLoaded(Box<StoredMemberState>),
    MaintenanceLoaded(LocalMaintenanceRecords),
    ServerFound(UnsupervisedServer),
    NoServerFound {
        grastate: FileState<Grastate>,
    },
    DatadirPrepared(Result<(), String>),
    PositionRecovered(Result<Box<PositionRecoveryResult>, String>),
    /// The result of [`Effect::QuarantineDatadir`], with the data's new path.
    QuarantineFinished(Result<PathBuf, QuarantineError>),
    PeersPolled(Vec<PeerStatus>),
    SelfObserved(Box<PollSnapshot>),
    /// The data directory's fingerprint for a planned start; `None` if the directory could not be read.
    Fingerprinted(Option<DatadirFingerprint>, Box<PlannedStart>),
    /// The result of an fsync of the data directory, with the time that it took.
    SstFsyncFinished(Result<Duration, String>),
    AutoBootstrapFinished(AutoBootstrapResult),
    /// An event about the `mariadbd` with this PID. Ignored if that process is no longer supervised, so that a late
    /// result is never applied to a later run.
    Server {
        pid: i32,
        event: ServerEvent,
    },
}

/// The events that concern one run of `mariadbd`.
#[derive(Debug, Clone)]
pub enum ServerEvent {
    SqlProbed(SqlProbe, Option<Box<WsrepStatus>>),
    Sampled(Box<ServerSample>),
    DonationMeasured { bytes: u64 },
    OriginResolved(Box<PrimaryOriginFindings>),
    PostSyncFinished(PostSyncResult),
    ClientsDrained,
    FinalProbeProgressed(FinalProbeStep),
    FinalProbeFinished(SqlProbe, Option<Box<WsrepStatus>>),
    JoinerScriptsKilled { count: usize },
    IoRead { bytes: u64 },
    Exited(ServerExitStatus),
}

/// The result of executing a transition's effects.
#[derive(Debug, Default)]
pub struct EffectsOutcome {
    /// The effects that succeeded, in order.
    pub applied: Vec<Effect>,
    /// The process that [`Effect::StartServer`] started.
    pub started_process: Option<ProcessId>,
    /// The error that canceled the remaining effects.
    pub error: Option<String>,
}

/// The contents of the member state file.
#[derive(Debug, Clone, Default)]
pub struct StoredMemberState {
    pub current: MemberState,
    /// The file's previous version. Loaded only if the current version is unreadable.
    pub previous: Option<MemberState>,
}

/// The local files that the supervisor's decisions depend on, read just before a decision.
#[derive(Debug, Clone)]
pub struct LocalSnapshot {
    /// Current time in UTC, in RFC 3339 format.
    pub taken_at: String,
    pub disk: DatadirState,
    /// State UUID of the restored backup that is staged next to the data directory, if there is one.
    pub staged_state_uuid: Option<Uuid>,
    /// The end of MariaDB's error log, without client text. Omits earlier runs while a `mariadbd` is supervised.
    pub error_log: String,
    /// The contents of the supervised server's `wsrep_status_file`.
    pub wsrep_status_file: Option<String>,
    /// See [`galera::lost_vote::is_vote_within_sst`].
    pub lost_vote_within_sst: bool,
    pub maintenance: LocalMaintenanceRecords,
    pub is_server_alive: bool,
}

impl LocalSnapshot {
    /// Returns what the vote that has removed the supervised server shows about its data; `None` if it shows nothing.
    pub(super) fn inconsistency(&self) -> Option<Inconsistency> {
        let position = self.wsrep_status_file.as_ref().and_then(|file| find_failed_ddl(file, &self.disk.failed_seqnos));
        let failed_ddl = position.map(|position| {
            let was_applied = self.disk.failed_seqnos.contains(&position.seqno());
            let applier_error = self.wsrep_status_file.as_deref().and_then(last_applier_statement_error);
            let error = ddl_error_of_lost_vote(&log_markers_of_last_run(&self.error_log)).or(if was_applied {
                applier_error
            } else {
                None
            });
            Inconsistency::FailedDdl(FailedDdl { seqno: position.seqno(), error })
        });
        (!self.lost_vote_within_sst).then(|| failed_ddl.unwrap_or(Inconsistency::Other))
    }

    /// Returns the contents of `gvwstate.dat`.
    pub(super) fn saved_view(&self) -> Option<&SavedView> {
        self.disk.saved_view.content()
    }
}

/// A poll of the peers, together with this member's own state just after it.
#[derive(Debug, Clone)]
pub struct PollSnapshot {
    pub peers: Vec<PeerStatus>,
    pub own: Observation,
    /// Size and free space of the persistent disk.
    pub disk_space: HostStatus,
    /// The error log of the supervised `mariadbd`; empty if there is none.
    pub error_log: String,
}

/// A measurement of a `mariadbd` that is starting, takes part in a state transfer, or may be stuck.
#[derive(Debug, Clone)]
pub struct ServerSample {
    pub local: LocalSnapshot,
    /// Bytes of storage I/O since the process started, without its writes to the error log.
    pub disk_io_bytes: u64,
    /// Bytes written by the joiner's state transfer scripts; `None` if no script is running.
    pub received_bytes: Option<u64>,
    /// A measurement of the outgoing state transfer. `None` unless the member is a donor and runs a transfer script.
    pub donation: Option<OutgoingTransferSample>,
    /// Whether the client port was checked, and has no listener.
    pub is_client_port_closed: bool,
    /// Whether the IST port has a listener. Galera closes it as soon as the donor has connected (`ist::Receiver::run`).
    pub is_ist_port_open: bool,
}

/// A running `mariadbd` that was started manually or by an earlier supervisor.
#[derive(Debug, Clone, PartialEq)]
pub struct UnsupervisedServer {
    pub process: ServerProcess,
    /// Whether an earlier supervisor isolated the server from its group in order to stop it, and then died.
    pub is_isolated: bool,
    /// Whether the server has logged that it needs a state transfer.
    pub requests_transfer: bool,
}

/// The result of a position recovery, with the Galera files that it applies to.
#[derive(Debug)]
pub struct PositionRecoveryResult {
    pub inspection: DatadirInspection,
    /// Contents of `grastate.dat` before the recovery.
    pub grastate: FileState<Grastate>,
    /// Contents of `gvwstate.dat` after the recovery.
    pub saved_view: FileState<SavedView>,
    /// ID and creation time for the new epoch, used if the recovery reveals a manual bootstrap.
    pub epoch_stamp: EpochStamp,
}

/// The reason why the data directory was not quarantined.
#[derive(Debug)]
pub enum QuarantineError {
    /// The disk has no room for the SST that would follow.
    NotEnoughSpace {
        data_bytes: u64,
        free_bytes: u64,
    },
    /// This earlier quarantine or abandoned directory remains. Repeated failures must not fill the disk with copies.
    EarlierQuarantine(PathBuf),
    Io(String),
}

/// Facts about the primary component, collected in the background once this member is Synced.
#[derive(Debug, Clone, PartialEq)]
pub struct PrimaryOriginFindings {
    /// The `wsrep_cluster_conf_id` before the members were polled.
    pub conf_id: Option<u64>,
    /// ID of the view in `gvwstate.dat` before the members were polled. If the view has changed since, the findings
    /// describe an older primary component and are discarded.
    pub view: Option<ViewId>,
    pub origin: PrimaryOrigin,
    /// Current members of the primary component.
    pub members: Vec<MemberNameAndInstanceId>,
    /// The current view and the position applied in it. `None` unless a causal read confirmed that all transactions
    /// before that view are applied.
    pub apply_checkpoint: Option<AppliedBeforeViewCheckpoint>,
    /// The position of the last bootstrap in the error log. Read only after a manual bootstrap.
    pub logged_bootstrap_position: Option<Position>,
    pub process: Option<ServerProcess>,
    pub datadir_identity: Option<DatadirIdentity>,
    /// ID and creation time for a new epoch, used if the component needs one.
    pub epoch_stamp: EpochStamp,
}

/// A slow step of the last probe before a stop. Each step extends the probe's timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FinalProbeStep {
    /// The probe waits longer for a slow SQL answer, because the error log indicates that only joiners would remain.
    IsolationExpected,
    PollingPeers,
    /// The server must isolate itself, because only joiners and this many arbitrators would remain in the component.
    IsolationNeeded {
        arbitrators: u32,
    },
}

/// Exit status of a `mariadbd` process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerExitStatus {
    /// The supervisor's own exit code if it did not request this exit: the server's code, or 128 plus the signal
    /// number. Never 0.
    pub failure_code: u8,
    /// Whether the process is known to have exited with status 0.
    pub succeeded: bool,
    /// Whether the process was ended by SIGKILL.
    pub was_killed: bool,
    /// Human-readable exit status, for the log.
    pub description: String,
}

/// The result of a bootstrap that this member's supervisor coordinated.
#[derive(Debug)]
pub struct AutoBootstrapResult {
    pub exit: ProgramExit,
    pub message: String,
    /// Whether a `pre-bootstrap` hook vetoed the bootstrap.
    pub vetoed: bool,
}
