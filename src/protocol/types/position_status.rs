use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// Where a member stands.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum PositionStatus {
    /// At this position.
    Known {
        /// The position.
        position: Position,
        /// How it is known.
        source: PositionSource,
    },
    /// It never had data of a cluster.
    Empty,
    /// Not known.
    Unknown {
        /// Why.
        reason: UnknownPositionReason,
        /// The details, for a person.
        detail: String,
        /// What it committed goes no further than this, by two witnesses: it can be told what is lost with
        /// its data, although nothing may begin from it without a person's word.
        #[serde(default)]
        upper_bound: Option<Position>,
    },
}

/// How a position is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PositionSource {
    /// `wsrep_last_committed` of a live server.
    LiveSql,
    /// `grastate.dat` after a clean stop, `mariadbd` being down.
    CleanShutdown,
    /// `--wsrep-recover`, `mariadbd` being down.
    WsrepRecover,
    /// `--wsrep_start_position` of a `mariadbd` that has not opened SQL: nothing was applied since (K6).
    StartArgument,
}

impl fmt::Display for PositionSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PositionSource::LiveSql => "live SQL",
            PositionSource::CleanShutdown => "clean stop",
            PositionSource::WsrepRecover => "recovered",
            PositionSource::StartArgument => "start argument",
        })
    }
}

/// Why a position is not known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnknownPositionReason {
    /// Nobody has looked yet: the supervisor does not run, or is still at it.
    NotRecoveredYet,
    /// A full copy was writing into the data directory: what was there before is gone, and this is a mixture.
    SstInterrupted,
    /// A join broke off, and nothing tells whether it has touched the data: what the member had may still be there.
    JoinInterrupted,
    /// There is data, and nothing tells its position: crash in a DDL, an abort by Galera, a lost file.
    NoPosition,
    /// The witnesses of the history disagree.
    StateUuidConflict,
    /// The member remembers a cluster, and its data directory is empty: what it had is gone.
    DatadirEmptied,
    /// The others voted it out: its data differs from theirs.
    Inconsistent,
    /// A full copy was not known to be on disk when the VM went down: its files may be torn. It has served with them.
    SstNotSynced,
    /// The data is not what the member had when it was last Synced: somebody has put it there since.
    DatadirReplaced,
    /// Looking failed.
    RecoveryFailed,
}

/// What is told of a position that is not known. It travels as the sentence that it is in `words`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnknownPositionDetail<'a> {
    /// The data directory cannot be read: why.
    DatadirUnreadable(&'a str),
    /// The data directory is empty, and the member remembers a cluster.
    DatadirEmptied,
    /// What the member remembers cannot be read: why.
    MemberStateUnreadable(&'a str),
    /// A full copy was interrupted.
    SstInterrupted,
    /// The storage engine knows no position.
    NoPosition,
    /// Voted out; the data is kept, and goes to this.
    Inconsistent(Option<Position>),
    /// A join broke off, and a full copy may have written over the data, which goes to this.
    JoinInterrupted(Position),
    /// A full copy was not on disk yet when the VM went down; the data goes to this, or why nothing tells.
    SstNotSynced(Result<Position, &'a str>),
    /// Somebody has put this data there since the member was last Synced; it goes to this.
    DatadirReplaced(Position),
    /// `grastate.dat` knows no history, and the data goes to this.
    NilStateUuid(Position),
    /// The storage engine says this, and nothing confirms the history.
    StateUuidUnconfirmed(Position),
    /// One witness says this position, another knows that history.
    StateUuidConflict(Position, Uuid),
    /// Nobody has looked yet.
    NotRecoveredYet,
    /// Its supervisor has just begun.
    SupervisorJustStarted,
    /// `mariadbd` has run since somebody looked.
    ServerRanSinceRecovery,
    /// `mariadbd` runs, and tells none.
    ServerReportsNoPosition,
    /// `wsrep_on` is OFF.
    WsrepOff,
    /// What the server says of itself.
    ServerLocalState(&'a str),
    /// It is receiving a state transfer.
    ReceivingStateTransfer,
    /// `mariadbd` was started without a position, and has not opened SQL.
    StartedWithoutPosition,
}

impl fmt::Display for UnknownPositionDetail<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const TORN_SST_TEXT: &str =
            "a full copy (SST) into this member was not on disk yet when its VM went down, and its files may be torn";
        match self {
            UnknownPositionDetail::DatadirUnreadable(reason) => write!(f, "data directory: {reason}"),
            UnknownPositionDetail::DatadirEmptied => f.write_str(
                "the data directory is empty, although this member remembers a cluster: what it had is gone",
            ),
            UnknownPositionDetail::MemberStateUnreadable(damage) => {
                write!(f, "what this member remembers cannot be read ({damage})")
            }
            UnknownPositionDetail::SstInterrupted => {
                f.write_str("a full copy (SST) into this member was interrupted; its data directory may be incomplete")
            }
            UnknownPositionDetail::NoPosition => {
                f.write_str("there is data, and the storage engine knows no position for it")
            }
            UnknownPositionDetail::Inconsistent(kept) => {
                f.write_str("the others voted this member out, because its data differs from theirs")?;
                kept.map_or(Ok(()), |position| write!(f, "; its data is kept, and goes to {position}"))
            }
            UnknownPositionDetail::JoinInterrupted(position) => write!(
                f,
                "a join of this member broke off, and a full copy (SST) may have written over its data; what the \
                 storage engine has goes to {position}"
            ),
            UnknownPositionDetail::DatadirReplaced(position) => write!(
                f,
                "this is not the data that this member had when it was last Synced: somebody has put it there since; \
                 it goes to {position}"
            ),
            UnknownPositionDetail::SstNotSynced(Ok(position)) => {
                write!(f, "{TORN_SST_TEXT}; what the storage engine has goes to {position}")
            }
            UnknownPositionDetail::SstNotSynced(Err(reason)) => {
                write!(f, "{TORN_SST_TEXT}, and the storage engine tells no position: {reason}")
            }
            UnknownPositionDetail::NilStateUuid(position) => write!(
                f,
                "grastate.dat knows no history (a crash in a DDL, an abort by Galera, or the file is lost); what the \
                 storage engine has goes to {position}"
            ),
            UnknownPositionDetail::StateUuidUnconfirmed(position) => write!(
                f,
                "the storage engine says {position}, and neither grastate.dat nor galera.cache confirms that history"
            ),
            UnknownPositionDetail::StateUuidConflict(position, other) => {
                write!(f, "one witness says {position}, another knows the history {other}")
            }
            UnknownPositionDetail::SupervisorJustStarted => f.write_str("galera-start has just begun"),
            UnknownPositionDetail::ServerRanSinceRecovery => {
                f.write_str("mariadbd has run since its position was found")
            }
            UnknownPositionDetail::ServerReportsNoPosition => f.write_str("the server tells no position"),
            UnknownPositionDetail::NotRecoveredYet => f.write_str("not recovered yet"),
            UnknownPositionDetail::WsrepOff => f.write_str("with wsrep_on = OFF the server tells none"),
            UnknownPositionDetail::ServerLocalState(comment) => write!(f, "the server says {comment}"),
            UnknownPositionDetail::ReceivingStateTransfer => f.write_str("it is receiving a state transfer"),
            UnknownPositionDetail::StartedWithoutPosition => {
                f.write_str("mariadbd runs, has not opened SQL, and was started without a position")
            }
        }
    }
}

impl PositionStatus {
    /// Unknown, with the reason.
    pub fn unknown(reason: UnknownPositionReason, detail: impl ToString) -> PositionStatus {
        PositionStatus::Unknown { reason, detail: detail.to_string(), upper_bound: None }
    }

    /// The position, if known.
    pub fn position(&self) -> Option<Position> {
        match self {
            PositionStatus::Known { position, .. } => Some(*position),
            _ => None,
        }
    }

    /// What the member committed goes no further than this.
    pub fn upper_bound(&self) -> Option<Position> {
        match self {
            PositionStatus::Known { position, .. } => Some(*position),
            PositionStatus::Unknown { upper_bound, .. } => *upper_bound,
            PositionStatus::Empty => None,
        }
    }

    /// Whether the member may have had data that is not there any more.
    pub fn may_have_lost_all_data(&self) -> bool {
        matches!(
            self,
            PositionStatus::Empty | PositionStatus::Unknown { reason: UnknownPositionReason::DatadirEmptied, .. }
        )
    }

    /// Whether its position could not be found for a reason that may be over in a moment: it is looked for again.
    pub fn is_recovery_retryable(&self) -> bool {
        matches!(
            self,
            PositionStatus::Unknown { reason: UnknownPositionReason::RecoveryFailed, .. }
                | PositionStatus::Unknown { reason: UnknownPositionReason::SstNotSynced, upper_bound: None, .. }
        )
    }

    /// Whether a full copy that broke off has written over what the member had: nothing of that is left to be lost.
    pub fn is_partial_sst(&self) -> bool {
        matches!(self, PositionStatus::Unknown { reason: UnknownPositionReason::SstInterrupted, .. })
    }

    /// The same, and what the member committed goes no further than this.
    pub(crate) fn with_upper_bound(self, upper_bound: Option<Position>) -> PositionStatus {
        match self {
            PositionStatus::Unknown { reason, detail, .. } => {
                PositionStatus::Unknown { reason, detail, upper_bound: upper_bound }
            }
            known => known,
        }
    }
}

impl fmt::Display for PositionStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PositionStatus::Known { position, source } => write!(f, "{position} ({source})"),
            PositionStatus::Empty => f.write_str("no data"),
            PositionStatus::Unknown { detail, .. } => write!(f, "unknown: {detail}"),
        }
    }
}
