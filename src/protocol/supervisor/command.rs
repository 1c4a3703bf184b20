//! The commands that the supervisor returns to its executor.

use std::time::{Duration, Instant};

use galera::wsrep::WsrepStatus;

use super::event::{PrimaryOriginFindings, ServerExitStatus};
use super::running::post_sync::PostSyncResult;
use super::transitions::Effect;
use super::transitions::stop::RemainingComponent;
use crate::exit_codes::ProgramExit;
use crate::log_event::LogEvent;
use crate::rules::start_decision::StartDecision;
use crate::state::MemberState;
use crate::types::cluster_topology::Member;
use crate::types::control::{ControlReply, ControlRequest};
use crate::types::datadir::DatadirState;
use crate::types::observation::PeerStatus;
use crate::types::position_status::PositionStatus;
use crate::types::server_process::ProcessId;

/// An action that the executor performs for the supervisor.
///
/// Commands run in order. A command that *returns* an event is synchronous: the executor passes that event to the
/// supervisor, and runs the resulting commands, before the next command. No request, timer or background result can
/// therefore come between reading a file, deciding, and writing. A command that *reports* an event runs in the
/// background, and its event is queued.
#[derive(Debug, Clone, PartialEq)]
pub enum SupervisorCommand {
    /// Executes a transition's effects in order, up to the first failure. Returns `Applied`.
    Apply(Vec<Effect>, AfterEffects),
    /// Reads Galera's files, the error log and the maintenance records. Returns `Inspected`.
    Inspect(AfterInspection),
    /// Reads the member state file. Returns `StateLoaded`.
    LoadState,
    /// Reads the maintenance records. Returns `MaintenanceLoaded`.
    LoadMaintenance,
    /// Polls the agents of all peers. Reports `PeersPolled`.
    PollPeers {
        causal_read: bool,
    },
    /// Builds the observation that this member's agent would report with this wsrep status. Returns `SelfObserved`.
    ObserveSelf {
        wsrep: Option<Box<WsrepStatus>>,
        peers: Vec<PeerStatus>,
    },
    /// Flushes the data directory's file system. Reports `SstFsyncFinished`.
    FsyncDatadir,
    /// Runs the coordinator, which fences `members` in this order. Reports `AutoBootstrapFinished`.
    RunCoordinator {
        members: Vec<Member>,
    },
    /// Starts the operator's hooks for a failed bootstrap.
    RunFailureHooks {
        reason: String,
    },
    /// Answers the control request that is being handled.
    Reply(ControlReply),
    /// Answers the control request that is being handled with the supervisor's status.
    ReplyWithStatus,
    Log(LogEvent),
    Exit(ProgramExit),

    // While `mariadbd` is down.
    /// Looks for a `mariadbd` that this supervisor did not start. Returns `ServerFound` or `NoServerFound`.
    FindServer,
    /// Starts watching a `mariadbd` that this supervisor did not start. Reports `Exited`.
    AdoptServer(ProcessId),
    /// Initializes the data directory if it is missing or empty. Reports `DatadirPrepared`.
    PrepareDatadir,
    /// Determines the position of the data, with `--wsrep-recover` if necessary. Reports `PositionRecovered`.
    RecoverPosition(Box<MemberState>),
    /// Cancels a running or future `PrepareDatadir` or `RecoverPosition`.
    CancelOfflineWork,
    /// Hashes the names, sizes and mtimes of the data files. Returns `Fingerprinted`.
    FingerprintDatadir(Box<PlannedStart>),

    // While `mariadbd` runs.
    /// Reads the wsrep status. Reports `SqlProbed`.
    ProbeSql,
    /// Measures the progress of a start or a state transfer. Returns `Sampled`.
    SampleServer {
        is_donor: bool,
        check_client_port: bool,
    },
    FsyncErrorLog,
    /// Estimates the size of the SST that this member is sending. Reports `DonationMeasured`.
    MeasureDonation,
    KillDonorScripts,
    /// Polls all members to determine how the component became primary. Reports `OriginResolved`, or
    /// `PostSyncFinished` with an error.
    ResolveOrigin(Box<WsrepStatus>),
    /// Creates the configured databases and users. Reports `PostSyncFinished`.
    SeedDatabases,
    /// Runs `mariadb-upgrade` if the server's version has changed. Reports `PostSyncFinished`.
    UpgradeSystemTables,

    // To stop `mariadbd`, in this order.
    /// Waits until the clients have disconnected, or the grace period has ended. Reports `ClientsDrained`.
    DrainClients,
    /// Reads the wsrep status after `delay`, and checks whether only joiners would remain in the component. Reports
    /// `FinalProbeProgressed`, and `FinalProbeFinished` unless an isolation is needed.
    RunFinalProbe {
        delay: Duration,
        previous_wsrep: Option<Box<WsrepStatus>>,
    },
    /// Disconnects from the joiners so that they lose quorum. Reports `FinalProbeFinished`.
    IsolateFromJoiners {
        arbitrators: u32,
    },
    /// Kills the scripts that receive an SST. Returns `JoinerScriptsKilled`.
    KillJoinerScripts,
    /// Sends SIGTERM. With `preserve_gvwstate`, first reads `gvwstate.dat`, which Galera deletes on that signal.
    TerminateServer {
        preserve_gvwstate: bool,
    },
    /// Reads the process's I/O byte count. Returns `IoRead`.
    ReadServerIo,
    /// Sends SIGKILL to `mariadbd` and its SST scripts.
    KillServer,

    // After `mariadbd` has exited.
    /// Asks a peer to evict the crashed server from the view. Runs in the background, but ends before `Exit`.
    RequestEviction,
    /// Kills leftover SST processes, and writes a preserved `gvwstate.dat` back.
    CleanUpAfterServer,
    /// Notifies the peers of a graceful shutdown, so that their leave checks do not count this member as failed.
    AnnounceDeparture,
}

impl From<LogEvent> for SupervisorCommand {
    fn from(event: LogEvent) -> SupervisorCommand {
        SupervisorCommand::Log(event)
    }
}

/// The step that the supervisor takes with the result of [`SupervisorCommand::Inspect`]. The executor passes it back
/// unchanged.
#[derive(Debug, Clone, PartialEq)]
pub enum AfterInspection {
    AnswerRequest(Box<ControlRequest>),
    SaveView,
    RecordOrigin(Box<PrimaryOriginFindings>),
    LetJoinerLeave,
    PrepareStopSignal,
    RecordExit(ServerExitStatus),
}

/// The step that the supervisor takes with the result of [`SupervisorCommand::Apply`], which also determines how it
/// handles a failed effect. The executor passes it back unchanged.
#[derive(Debug, Clone, PartialEq)]
pub enum AfterEffects {
    // After a failure, the step is skipped and the transition is retried later.
    RetryOnFailure,
    PublishPosition(Box<PositionStatus>),
    PrepareEmptyDatadir,
    ClearPcRecoveryBaseline,
    FinishPostSyncStep(PostSyncResult),
    FinishSstFsync,

    // After a failure, the request is refused.
    Reply(ControlReply),
    ConfirmFence,
    /// Replies with this message if the data directory was moved, even if a later effect failed.
    ConfirmAbandon(String),

    // A failure is only logged, because a full disk must not delay these steps. The next start infers the state.
    LogFailure,
    SendStopSignal {
        remaining_component: RemainingComponent,
        preserve_gvwstate: bool,
        is_server_alive: bool,
    },
    FinishStop {
        is_clean: bool,
    },
}

/// A start decision with the observations that it is based on, kept while the data directory is fingerprinted.
#[derive(Debug, Clone, PartialEq)]
pub struct PlannedStart {
    pub(super) decision: StartDecision,
    pub(super) decided_at: Instant,
    pub(super) disk: DatadirState,
    pub(super) peers: Vec<PeerStatus>,
}
