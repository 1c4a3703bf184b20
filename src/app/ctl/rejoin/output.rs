//! What `galera-ctl rejoin` says of a member's data.

use std::fmt;

use protocol::rules::join::{AbandonRefused, DataLoss};
use protocol::shell_commands::ABANDON_DATA_COMMAND;
use protocol::types::position_status::PositionStatus;

/// What `rejoin` found, or did.
pub enum RejoinMessage<'a> {
    /// This member needs no rejoin.
    AlreadyInPrimary(&'a str),
    /// This member cannot be joined now.
    CannotJoinNow(&'a str, &'a AbandonRefused),
    /// The position of this member.
    CurrentPosition(&'a str, &'a PositionStatus),
    /// It has nothing to give up.
    NoData,
    /// What would be lost.
    DataLoss(&'a DataLoss),
    /// It need not give anything up.
    JoinsAutomatically,
    /// It may join, and its server dies whenever it tries.
    CrashLoop,
    /// Bytes of its data, and bytes that are free.
    DiskSpace(u64, u64),
    /// Its server still runs.
    StoppingServer,
    /// It is done, and `galera-start` said this.
    DataAbandoned(&'a str),
}

impl fmt::Display for RejoinMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlreadyInPrimary(name) => {
                write!(f, "{name} is in the primary component; there is nothing to rejoin.")
            }
            Self::CannotJoinNow(name, reason) => write!(f, "{name} is not joined: {reason}."),
            Self::CurrentPosition(name, position) => write!(f, "{name} stands at {position}."),
            Self::NoData => write!(f, "It has no data, and joins automatically."),
            Self::DataLoss(loss) => write!(f, "At stake: {loss}."),
            Self::JoinsAutomatically => write!(f, "It joins automatically; no data has to be given up."),
            Self::CrashLoop => {
                write!(
                    f,
                    "Its mariadbd dies at each start. If its data is the cause, this replaces that: `{ABANDON_DATA_COMMAND}`"
                )
            }
            Self::DiskSpace(size, free) => write!(
                f,
                "Its data takes {} MiB; {} MiB are free for the copy of the cluster's.",
                size >> 20,
                free >> 20
            ),
            Self::StoppingServer => write!(f, "Its mariadbd, which takes part in nothing, is ended first."),
            Self::DataAbandoned(text) => {
                write!(f, "Given up: {text}. The member joins now; galera-start.log tells how.")
            }
        }
    }
}

/// Why a decision is not carried out.
pub enum RejoinRefused<'a> {
    /// This member has that position, and not the one that was given.
    PositionMismatch(&'a str, &'a str, &'a str),
    /// The same of a decision in a manifest.
    StaleDecision(&'a str, &'a str, &'a str),
    /// An errand does not delete data that has only this for a name.
    UnidentifiedData(&'a str),
    /// The data of this position cannot be kept; whether an errand asked.
    NoSpaceToQuarantine(&'a str, bool),
}

impl fmt::Display for RejoinRefused<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PositionMismatch(name, position, given) => {
                write!(f, "{name} has {position}, and not {given}; is this meant for another member?")
            }
            Self::StaleDecision(name, position, given) => write!(
                f,
                "rejoin.abandon_position gives {given} up, and {name} stands at {position}: look again, and decide again"
            ),
            Self::UnidentifiedData(position) => write!(
                f,
                "nothing tells which data this is, and a decision in a manifest may be an old one. Delete it on its \
                 VM: `{ABANDON_DATA_COMMAND}={position} --delete`"
            ),
            Self::NoSpaceToQuarantine(position, errand) => {
                let remedy = if *errand {
                    "rejoin.delete: true".into()
                } else {
                    format!("`{ABANDON_DATA_COMMAND}={position} --delete`")
                };
                write!(f, "there is no room to keep it aside; make room, or delete it: {remedy}")
            }
        }
    }
}
