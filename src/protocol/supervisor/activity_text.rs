//! The supervisor's current activity, and the text that it publishes for it as `detail` in its status.

use std::fmt;

use super::backoff::LOCAL_FAILURE_RETRY_DELAY;
use super::running::startup_watchdog::TransferPhase;
use super::transitions::stop::StopReason;
use crate::types::observation::StartMode;

/// The supervisor's current activity, for its status message. Waits that result from a start decision are described by
/// that decision instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SupervisorActivity {
    PreparingDatadir,
    RecoveringPosition,
    PollingPeers,
    /// Polling the peers after the fence's owner asked this member to join.
    PollingPeersForRequestedJoin,
    /// A local step failed with this error and will be retried.
    Retrying(String),
    /// The member cannot join because quarantining its data directory failed with this error.
    QuarantineFailed(String),
    Fenced {
        owner: String,
        remaining_secs: u64,
        reason: String,
    },
    /// Giving clients a moment to move to another member before `mariadbd` stops. Holds the reason for the stop.
    DrainingClients(String),
    Stopping(StopReason),
    FlushingBeforeExit,
}

impl fmt::Display for SupervisorActivity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SupervisorActivity::PreparingDatadir => {
                f.write_str("creating directories and initializing the data directory")
            }
            SupervisorActivity::RecoveringPosition => f.write_str("recovering the position with --wsrep-recover"),
            SupervisorActivity::QuarantineFailed(reason) => write!(f, "refuse to join: {reason}"),
            SupervisorActivity::PollingPeers => f.write_str("polling the peers"),
            SupervisorActivity::PollingPeersForRequestedJoin => f.write_str("join requested; polling the peers"),
            SupervisorActivity::Retrying(reason) => {
                write!(f, "{reason}; retrying every {} s", LOCAL_FAILURE_RETRY_DELAY.as_secs())
            }
            SupervisorActivity::Fenced { owner, remaining_secs, reason } => {
                write!(f, "fenced by {owner} for at most {remaining_secs} s more: {reason}")
            }
            SupervisorActivity::DrainingClients(reason) => {
                write!(f, "leaving ({reason}): draining client connections")
            }
            SupervisorActivity::Stopping(reason) => write!(f, "stopping mariadbd: {reason}"),
            SupervisorActivity::FlushingBeforeExit => f.write_str("flushing the SST data to disk before exiting"),
        }
    }
}

/// The current state of a running `mariadbd`, for the supervisor's status message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerActivity {
    /// Synced in a primary component of this size.
    Synced(u32),
    /// In a primary component but not Synced. Holds `wsrep_local_state_comment`.
    PrimaryNotSynced(String),
    /// Evicted by Galera's inconsistency voting.
    Inconsistent,
    /// Disconnected from the Galera group. Holds the timeout in seconds after which the server is restarted.
    Disconnected(u64),
    /// Requesting or receiving a state transfer.
    Joining(Option<TransferPhase>),
    /// Without quorum. Holds `wsrep_local_state_comment`, and the reason why the supervisor takes no action.
    NonPrimary(String, Option<String>),
    /// The server accepted SQL connections earlier but does not answer now.
    Unresponsive,
    /// Started in this mode, and not yet accepting SQL connections.
    Starting(StartMode),
}

impl fmt::Display for ServerActivity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServerActivity::Synced(size) => write!(f, "Synced, in a primary component of {size}"),
            ServerActivity::PrimaryNotSynced(state) => write!(f, "{state}: in a primary component"),
            ServerActivity::Inconsistent => f.write_str(
                "Galera removed this member as inconsistent; its data is kept until an operator \
                 decides",
            ),
            ServerActivity::Disconnected(seconds) => {
                write!(f, "disconnected from the Galera group; mariadbd is restarted after {seconds} s in this state")
            }
            ServerActivity::Joining(Some(phase)) => phase.fmt(f),
            ServerActivity::Joining(None) => f.write_str("receiving a state transfer"),
            ServerActivity::NonPrimary(state, None) => write!(f, "{state}: no quorum"),
            ServerActivity::NonPrimary(state, Some(reason)) => write!(f, "{state}: no quorum: {reason}"),
            ServerActivity::Unresponsive => f.write_str("mariadbd is running but not responding"),
            ServerActivity::Starting(StartMode::Join) => {
                f.write_str("mariadbd was started to join and does not accept SQL yet")
            }
            ServerActivity::Starting(StartMode::Bootstrap) => {
                f.write_str("mariadbd was started to bootstrap a new epoch and does not accept SQL yet")
            }
            ServerActivity::Starting(StartMode::PcRecovery) => {
                f.write_str("mariadbd was started and is waiting for the other members of its primary view")
            }
            ServerActivity::Starting(StartMode::Adopted) => {
                f.write_str("mariadbd was already running and does not accept SQL yet")
            }
        }
    }
}

/// The work that a Synced member still has to do, for the supervisor's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PendingPostSyncStep {
    /// The component's epoch history is not recorded yet, and the later steps have not started.
    AllSteps,
    SeedDatabasesAndUsers,
    UpgradeSystemTables,
    /// A step failed with this error and will be retried.
    Failed(String),
}

/// Starts the reason of a seeding failure that will persist until the manifest or the data is changed.
pub const SEEDING_FAILED_PREFIX: &str = "the manifest's databases and users cannot be applied: ";

impl fmt::Display for PendingPostSyncStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PendingPostSyncStep::AllSteps => "recording the epoch history, then creating databases and users",
            PendingPostSyncStep::Failed(reason) => reason,
            PendingPostSyncStep::SeedDatabasesAndUsers => {
                "creating databases and users, which may wait for a running DDL"
            }
            PendingPostSyncStep::UpgradeSystemTables => "system table upgrade",
        })
    }
}
