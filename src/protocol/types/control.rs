//! The messages on the supervisor's control socket.

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

use super::epoch::EpochHistory;
use super::fence::{BootstrapRequest, Fence, OperationOutcome, RequestedStartMode};
use super::observation::SupervisorStatus;
use crate::state::BootstrapIntent;

/// A request to the supervisor over its control socket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
pub enum ControlRequest {
    /// Returns the supervisor's current status.
    Status,
    /// Fences the member: `mariadbd` then starts only on a command from the fence's operation.
    Fence(Fence),
    /// Extends the fence that the operation already holds.
    RenewFence(Fence),
    /// Releases the operation's fence.
    Unfence {
        operation_id: Uuid,
        /// Result of the operation; `None` if the fence is released without one.
        outcome: Option<OperationOutcome>,
    },
    /// Starts `mariadbd` on behalf of the operation that holds the fence.
    Start {
        operation_id: Uuid,
        mode: RequestedStartMode,
        /// Starting position and proof for the new epoch. `None` for a join.
        bootstrap: Option<BootstrapRequest>,
    },
    /// Persists that another member is about to bootstrap in this operation.
    RecordBootstrapIntent { operation_id: Uuid, intent: BootstrapIntent },
    /// Stops `mariadbd` and keeps the member fenced.
    Stop { operation_id: Uuid },
    /// Lets the member start, or accept coordinator commands, despite maintenance mode. Sent on an operator's request.
    OverrideMaintenance {
        requested_by: String,
        reason: String,
        /// Seconds until the maintenance override expires. An override is valid for one start.
        duration_secs: u64,
    },
    /// Quarantines or deletes this member's data on an operator's request.
    AbandonData {
        /// The member's position as shown to the operator; `None` if it was unknown.
        expected_position: Option<Position>,
        /// `true` quarantines the data directory; `false` deletes it.
        quarantine: bool,
    },
    /// Quarantines this member's data and makes `source` its only donor. The operation must have fenced and stopped it.
    Repair { operation_id: Uuid, source: String },
    /// Lets a member with an unfinished repair accept any donor.
    CancelRepair,
    /// Quarantines the data directory and replaces it with the backup restored next to it, on an operator's request.
    InstallBackup {
        operation_id: Uuid,
        /// Epoch history, including the new epoch that starts from the restored backup.
        epochs: EpochHistory,
    },
    /// Reports that a peer left the cluster gracefully, so that it is not treated as lost.
    PeerLeftGracefully { member: String, deleted: bool },
    /// Stops `mariadbd` and exits the supervisor.
    Shutdown {
        /// Seconds to wait before sending SIGKILL to `mariadbd`.
        timeout_secs: u64,
        /// Reason for the shutdown, used only in the log.
        reason: String,
    },
}

/// The supervisor's reply to a [`ControlRequest`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum ControlReply {
    Status(Box<SupervisorStatus>),
    /// The request was completed.
    Done {
        message: String,
    },
    /// The request was accepted and is still running. Poll the status for its result.
    InProgress {
        message: String,
    },
    /// The supervisor refused the request.
    Refused {
        reason: String,
    },
}

impl ControlReply {
    pub fn done(message: impl ToString) -> ControlReply {
        ControlReply::Done { message: message.to_string() }
    }

    pub fn in_progress(message: impl ToString) -> ControlReply {
        ControlReply::InProgress { message: message.to_string() }
    }

    pub fn refused(reason: impl ToString) -> ControlReply {
        ControlReply::Refused { reason: reason.to_string() }
    }
}
