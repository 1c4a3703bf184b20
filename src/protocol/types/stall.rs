//! What an agent reports about a member that cannot apply writes. The rules are in [`crate::rules::stall`].

use serde::{Deserialize, Serialize};

/// A member that is running, but keeps the cluster from accepting writes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteStall {
    pub stalled_secs: u64,
    pub cause: StallCause,
    pub removal: Removal,
}

impl WriteStall {
    pub fn is_removed(&self) -> bool {
        self.removal == Removal::Done
    }

    /// Returns whether the member can apply nothing. A member whose disk is full still has its reserve.
    pub fn is_blocked(&self) -> bool {
        use StallCause::{DiskFull, Handover, LongStatement};
        self.is_removed() || !matches!(self.cause, LongStatement(_) | DiskFull | Handover(_))
    }
}

/// What the writes of a stalled member wait for. A statement is described without its literals.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, displaydoc::Display)]
#[serde(tag = "type", content = "detail", rename_all = "snake_case")]
pub enum StallCause {
    /// {0}
    Lock(String),
    /// an applier waits for a row lock, usually of a large transaction that is rolling back
    RowLock,
    /// a session holds a global read lock or a backup lock
    GlobalReadLock,
    /// the persistent disk is full
    DiskFull,
    /// {0}
    DiskFault(String),
    /// mariadbd does not answer
    Unresponsive,
    /// {0}
    LongStatement(String),
    /// {0}, and its handover of the writer role does not finish
    Handover(WriterFault),
    /// its network link keeps failing
    Flapping,
    /// the cause is not known
    #[default]
    Unknown,
}

impl StallCause {
    /// Returns the name of the cause in JSON and in metrics.
    pub fn code(&self) -> &'static str {
        match self {
            StallCause::Lock(_) => "lock",
            StallCause::RowLock => "row_lock",
            StallCause::GlobalReadLock => "global_read_lock",
            StallCause::DiskFull => "disk_full",
            StallCause::DiskFault(_) => "disk_fault",
            StallCause::Unresponsive => "unresponsive",
            StallCause::LongStatement(_) => "long_statement",
            StallCause::Handover(_) => "handover",
            StallCause::Flapping => "flapping",
            StallCause::Unknown => "unknown",
        }
    }

    pub fn is_disk(&self) -> bool {
        matches!(self, StallCause::DiskFull | StallCause::DiskFault(_))
    }
}

/// Why the clients suffer until the writer role moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, displaydoc::Display)]
#[serde(rename_all = "snake_case")]
pub enum WriterFault {
    /// it fails its health check
    Unhealthy,
    /// no proxy reaches it
    Unreached,
}

/// How far the automatic removal of a stalled member has come.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", content = "reason", rename_all = "snake_case")]
pub enum Removal {
    /// The member may leave at any moment, so no other member may.
    #[default]
    Pending,
    Refused(RemovalRefused),
    /// The member has cut itself off from the others.
    Done,
}

/// Why a stalled member stays in the primary component.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, displaydoc::Display)]
#[serde(rename_all = "snake_case")]
pub enum RemovalRefused {
    /// it is making progress
    Progressing,
    /// stalled_member_timeout is `never`
    Disabled,
    /// maintenance mode is on
    Maintenance,
    /// another member is stalled, nearly full, joining, stopping or unreachable
    PeersUnhealthy,
    /// the other members would lose quorum
    Quorum,
    /// the other members are not waiting for it
    NotBlocking,
}
