//! A member's Galera position (state UUID and seqno) with its source, or the reason why it is unknown.

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// A member's Galera position, or the reason why it has none.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, displaydoc::Display)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum PositionStatus {
    #[displaydoc("{position} ({source})")]
    Known { position: Position, source: PositionSource },
    /// The member has never held cluster data.
    #[displaydoc("no data")]
    Empty,
    #[displaydoc("unknown: {detail}")]
    Unknown {
        reason: UnknownPositionReason,
        /// Explanation for the operator of why the position is unknown.
        detail: String,
        /// A position that the member's commits do not exceed, confirmed by two sources. It is enough to report the
        /// possible loss, but a bootstrap from it must be forced by an operator.
        upper_bound: Option<Position>,
    },
}

/// The source from which a member's position was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, displaydoc::Display)]
#[serde(rename_all = "snake_case")]
pub enum PositionSource {
    /// `wsrep_last_committed` of the running server.
    #[displaydoc("live SQL")]
    LiveSql,
    /// `grastate.dat` after a clean shutdown, while `mariadbd` is down.
    #[displaydoc("clean stop")]
    CleanShutdown,
    /// The output of `mariadbd --wsrep-recover`, while the server is down.
    #[displaydoc("recovered")]
    WsrepRecover,
    /// The position was read from the `--wsrep_start_position` argument of a `mariadbd` that does not accept SQL yet
    /// and has applied nothing since it started.
    #[displaydoc("start argument")]
    StartArgument,
}

/// The reason why a member's position is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnknownPositionReason {
    /// Position recovery has not run yet or is still running.
    NotRecoveredYet,
    /// An SST was interrupted. The previous data is gone, and the data directory holds a mix of old and new files.
    SstInterrupted,
    /// A join was interrupted, and it is unknown whether it modified the data. The previous data may be intact.
    JoinInterrupted,
    /// The member has data but no recorded position, for example after a crash during DDL, a Galera abort or a lost
    /// file.
    NoPosition,
    /// The sources for the member's state UUID, such as InnoDB and `grastate.dat`, disagree.
    StateUuidConflict,
    /// The data directory is empty, although the member state shows that the member was in a cluster.
    DatadirEmptied,
    /// Galera's inconsistency voting evicted the member, so its data differs from the cluster's.
    Inconsistent,
    /// The VM went down before the files from an SST were synced to disk, so they may be torn. The member may have
    /// served clients from them.
    SstNotSynced,
    /// The data directory was replaced manually since the member was last Synced.
    DatadirReplaced,
    /// Inspecting the data directory or running `--wsrep-recover` failed.
    RecoveryFailed,
}

/// The operator-facing explanation of an unknown position. Its text is sent as `detail` in [`PositionStatus::Unknown`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnknownPositionDetail<'a> {
    DatadirUnreadable(&'a str),
    DatadirEmptied,
    MemberStateUnreadable(&'a str),
    SstInterrupted,
    NoPosition,
    /// The member was evicted as inconsistent. Holds the position of its data, if known.
    Inconsistent(Option<Position>),
    /// A join was interrupted, and an SST may have overwritten the data. Holds InnoDB's position.
    JoinInterrupted(Position),
    /// The VM went down before an SST was synced to disk. Holds InnoDB's position, or the error from recovering it.
    SstNotSynced(Result<Position, &'a str>),
    /// The data directory was replaced since the member was last Synced. Holds the position of the new data.
    DatadirReplaced(Position),
    /// `grastate.dat` is missing or has a nil state UUID. Holds InnoDB's position.
    NilStateUuid(Position),
    /// InnoDB reports this position, but no Galera file confirms its state UUID.
    StateUuidUnconfirmed(Position),
    /// One source reports this position, and another reports this different state UUID.
    StateUuidConflict(Position, Uuid),
    NotRecoveredYet,
    SupervisorJustStarted,
    ServerRanSinceRecovery,
    ServerReportsNoPosition,
    WsrepOff,
    /// The server is in a wsrep state without a usable position. Holds `wsrep_local_state_comment`.
    ServerLocalState(&'a str),
    ReceivingStateTransfer,
    StartedWithoutPosition,
}

impl fmt::Display for UnknownPositionDetail<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const TORN_SST_TEXT: &str =
            "the VM went down before an SST to this member was synced to disk, so its files may be torn";
        match self {
            UnknownPositionDetail::DatadirUnreadable(reason) => write!(f, "data directory: {reason}"),
            UnknownPositionDetail::DatadirEmptied => {
                f.write_str("the data directory is empty, although this member was in a cluster")
            }
            UnknownPositionDetail::MemberStateUnreadable(damage) => {
                write!(f, "the member state cannot be read ({damage})")
            }
            UnknownPositionDetail::SstInterrupted => {
                f.write_str("an SST to this member was interrupted; its data directory may be incomplete")
            }
            UnknownPositionDetail::NoPosition => {
                f.write_str("the member has data, but the storage engine has no position for it")
            }
            UnknownPositionDetail::Inconsistent(kept) => {
                f.write_str("Galera removed this member as inconsistent")?;
                kept.map_or(Ok(()), |position| write!(f, "; its data is kept and is at {position}"))
            }
            UnknownPositionDetail::JoinInterrupted(position) => write!(
                f,
                "a join was interrupted, and an SST may have overwritten this member's data; the \
                 storage engine is at {position}"
            ),
            UnknownPositionDetail::DatadirReplaced(position) => write!(
                f,
                "the data directory was replaced since this member was last Synced; \
                 the new data is at {position}"
            ),
            UnknownPositionDetail::SstNotSynced(Ok(position)) => {
                write!(f, "{TORN_SST_TEXT}; the storage engine is at {position}")
            }
            UnknownPositionDetail::SstNotSynced(Err(reason)) => {
                write!(f, "{TORN_SST_TEXT}, and the storage engine reports no position: {reason}")
            }
            UnknownPositionDetail::NilStateUuid(position) => write!(
                f,
                "grastate.dat has no state UUID (a crash during DDL, a Galera abort or a lost file); the \
                 storage engine is at {position}"
            ),
            UnknownPositionDetail::StateUuidUnconfirmed(position) => write!(
                f,
                "the storage engine reports {position}, but neither grastate.dat nor galera.cache confirms its UUID"
            ),
            UnknownPositionDetail::StateUuidConflict(position, other) => {
                write!(f, "conflicting state UUIDs: one source reports {position}, another {other}")
            }
            UnknownPositionDetail::SupervisorJustStarted => f.write_str("galera-start has just started"),
            UnknownPositionDetail::ServerRanSinceRecovery => {
                f.write_str("mariadbd has run since its position was recovered")
            }
            UnknownPositionDetail::ServerReportsNoPosition => f.write_str("the server reports no position"),
            UnknownPositionDetail::NotRecoveredYet => f.write_str("not recovered yet"),
            UnknownPositionDetail::WsrepOff => f.write_str("the server reports no position while wsrep_on = OFF"),
            UnknownPositionDetail::ServerLocalState(comment) => write!(f, "the server reports {comment}"),
            UnknownPositionDetail::ReceivingStateTransfer => f.write_str("the member is receiving a state transfer"),
            UnknownPositionDetail::StartedWithoutPosition => {
                f.write_str("mariadbd was started without a position and does not accept SQL yet")
            }
        }
    }
}

impl PositionStatus {
    pub fn unknown(reason: UnknownPositionReason, detail: impl ToString) -> PositionStatus {
        PositionStatus::Unknown { reason, detail: detail.to_string(), upper_bound: None }
    }

    /// Returns the position if it is known exactly.
    pub fn position(&self) -> Option<Position> {
        match self {
            PositionStatus::Known { position, .. } => Some(*position),
            _ => None,
        }
    }

    /// Returns a position that the member's commits do not exceed: the exact position, or the upper bound of an unknown
    /// one.
    pub fn upper_bound(&self) -> Option<Position> {
        match self {
            PositionStatus::Known { position, .. } => Some(*position),
            PositionStatus::Unknown { upper_bound, .. } => *upper_bound,
            PositionStatus::Empty => None,
        }
    }

    /// Returns whether the data directory is empty, so that any data that the member once had is gone.
    pub fn is_datadir_empty(&self) -> bool {
        matches!(
            self,
            PositionStatus::Empty | PositionStatus::Unknown { reason: UnknownPositionReason::DatadirEmptied, .. }
        )
    }

    /// Returns whether position recovery failed for a reason that may be temporary, and should be retried.
    pub fn is_position_recovery_retryable(&self) -> bool {
        matches!(
            self,
            PositionStatus::Unknown { reason: UnknownPositionReason::RecoveryFailed, .. }
                | PositionStatus::Unknown { reason: UnknownPositionReason::SstNotSynced, upper_bound: None, .. }
        )
    }

    /// Returns whether an interrupted SST has overwritten the member's data, so that nothing is left to lose.
    pub fn is_partial_sst(&self) -> bool {
        matches!(self, PositionStatus::Unknown { reason: UnknownPositionReason::SstInterrupted, .. })
    }

    /// Sets the upper bound of an unknown position. Other variants are returned unchanged.
    pub(crate) fn with_upper_bound(self, upper_bound: Option<Position>) -> PositionStatus {
        match self {
            PositionStatus::Unknown { reason, detail, .. } => PositionStatus::Unknown { reason, detail, upper_bound },
            known => known,
        }
    }
}
