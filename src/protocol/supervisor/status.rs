//! What is a supervisor at? It is published as the sentence that it is in `words`.

use std::fmt;
use std::time::Duration;

use super::running::startup_watchdog::TransferPhase;
use super::stopped::LOCAL_FAILURE_RETRY_DELAY;
use super::transitions::stop::StopReason;
use crate::types::observation::StartMode;

/// What a supervisor is at, where it does not wait by a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SupervisorActivity {
    /// It makes directories, and the empty data directory.
    PreparingDatadir,
    /// It finds the position of the data.
    RecoveringPosition,
    /// It asks the others.
    PollingPeers,
    /// The same, since it was ordered to join.
    PollingPeersForRequestedJoin,
    /// This could not be done, and is tried again.
    Retrying(String),
    /// It does not join, since its data cannot be kept aside; why.
    QuarantineFailed(String),
    /// It ends a state transfer of which nothing was sent for so long.
    AbortingStalledDonation(Duration),
    /// This one holds its member, for so many seconds more.
    Fenced {
        /// Who.
        owner: String,
        /// For how long at most.
        remaining_secs: u64,
        /// Why.
        reason: String,
    },
    /// Its `mariadbd` runs.
    Running(ServerActivity),
    /// Its `mariadbd` is about to end, and the clients of that have a moment to go elsewhere; why it ends.
    DrainingClients(String),
    /// Its `mariadbd` ends.
    Stopping(StopReason),
}

impl fmt::Display for SupervisorActivity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SupervisorActivity::PreparingDatadir => f.write_str("making directories and the empty data directory"),
            SupervisorActivity::RecoveringPosition => f.write_str("finding the position with --wsrep-recover"),
            SupervisorActivity::QuarantineFailed(reason) => write!(f, "refuse to join: {reason}"),
            SupervisorActivity::PollingPeers => f.write_str("asking the peers"),
            SupervisorActivity::PollingPeersForRequestedJoin => f.write_str("ordered to join; asking the peers"),
            SupervisorActivity::Retrying(reason) => {
                write!(f, "{reason}; it is tried again every {} s", LOCAL_FAILURE_RETRY_DELAY.as_secs())
            }
            SupervisorActivity::AbortingStalledDonation(elapsed) => write!(
                f,
                "nothing of the state transfer was sent for {} s; its joiner is gone, or hangs",
                elapsed.as_secs()
            ),
            SupervisorActivity::Fenced { owner, remaining_secs, reason } => {
                write!(f, "held by {owner} for at most {remaining_secs} s more: {reason}")
            }
            SupervisorActivity::Running(running) => running.fmt(f),
            SupervisorActivity::DrainingClients(reason) => {
                write!(f, "leaving ({reason}): its clients have a moment to go elsewhere")
            }
            SupervisorActivity::Stopping(reason) => write!(f, "stopping mariadbd: {reason}"),
        }
    }
}

/// What a running `mariadbd` is at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerActivity {
    /// It is Synced, in a primary component of so many.
    Synced(u32),
    /// It is in a primary component, and this is Galera's word for its state.
    PrimaryNotSynced(String),
    /// The others voted it out.
    Inconsistent,
    /// It is in no group of members, and is ended when that has lasted so many seconds.
    Disconnected(u64),
    /// Its state comes in, or is asked for.
    Joining(Option<TransferPhase>),
    /// It has no quorum: Galera's word for its state, and why nothing is done about it.
    NonPrimary(String, Option<String>),
    /// It was open, and does not answer.
    Unresponsive,
    /// It was started like this, and its SQL has not been open yet.
    Starting(StartMode),
}

impl fmt::Display for ServerActivity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServerActivity::Synced(size) => write!(f, "Synced, in a primary component of {size}"),
            ServerActivity::PrimaryNotSynced(state) => write!(f, "{state}: in a primary component"),
            ServerActivity::Inconsistent => f.write_str(
                "the others voted this member out, because its data differs from theirs; it is kept until an operator \
                 decides",
            ),
            ServerActivity::Disconnected(seconds) => {
                write!(f, "in no group of members; it is restarted when that has lasted {seconds} s")
            }
            ServerActivity::Joining(Some(phase)) => phase.fmt(f),
            ServerActivity::Joining(None) => f.write_str("its state is coming in"),
            ServerActivity::NonPrimary(state, None) => write!(f, "{state}: no quorum"),
            ServerActivity::NonPrimary(state, Some(reason)) => write!(f, "{state}: no quorum: {reason}"),
            ServerActivity::Unresponsive => f.write_str("mariadbd runs, and does not answer at the moment"),
            ServerActivity::Starting(StartMode::Join) => {
                f.write_str("mariadbd was started to join, and has not opened SQL yet")
            }
            ServerActivity::Starting(StartMode::Bootstrap) => {
                f.write_str("mariadbd was started to begin a new incarnation, and has not opened SQL yet")
            }
            ServerActivity::Starting(StartMode::PcRecovery) => {
                f.write_str("mariadbd was started, and waits for the members that are primary together with it")
            }
            ServerActivity::Starting(StartMode::Adopted) => {
                f.write_str("mariadbd ran already, and has not opened SQL yet")
            }
        }
    }
}

/// What of that which follows Synced is not done yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PendingPostSync {
    /// How its component came about is not written down, nor is anything after that done.
    AllSteps,
    /// Databases and users are being made.
    SeedDatabasesAndUsers,
    /// The system tables are not of the server's version.
    UpgradeSystemTables,
    /// One of these failed, and is tried again; why.
    Failed(String),
}

impl fmt::Display for PendingPostSync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PendingPostSync::AllSteps => "lineage, databases and users",
            PendingPostSync::Failed(reason) => reason,
            PendingPostSync::SeedDatabasesAndUsers => "databases and users, which may wait for a DDL that is under way",
            PendingPostSync::UpgradeSystemTables => "the system tables of the server's version",
        })
    }
}
