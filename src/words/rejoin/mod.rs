//! What `galera-ctl rejoin` says of a member's data.

mod choices;

use std::fmt;

pub use self::choices::{Choices, Salvage};
use crate::cluster::join::{AtStake, NotGivenUp};
use crate::cluster::standing::Standing;
use crate::words::commands::GIVE_UP;

/// What `rejoin` found, or did.
pub enum Told<'a> {
    /// This member needs no rejoin.
    InPrimary(&'a str),
    /// This member cannot be joined now.
    NotJoined(&'a str, &'a NotGivenUp),
    /// The position of this member.
    StandsAt(&'a str, &'a Standing),
    /// It has nothing to give up.
    NoData,
    /// What would be lost.
    AtStake(&'a AtStake),
    /// It need not give anything up.
    Joins,
    /// It may join, and its server dies whenever it tries.
    Dies,
    /// Bytes of its data, and bytes that are free.
    Room(u64, u64),
    /// Its server still runs.
    EndsFirst,
    /// It is done, and `galera-start` said this.
    GivenUp(&'a str),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InPrimary(name) => write!(f, "{name} is in the primary component; there is nothing to rejoin."),
            Self::NotJoined(name, why) => write!(f, "{name} is not joined: {why}."),
            Self::StandsAt(name, at) => write!(f, "{name} stands at {at}."),
            Self::NoData => write!(f, "It has no data, and joins automatically."),
            Self::AtStake(stake) => write!(f, "At stake: {stake}."),
            Self::Joins => write!(f, "It joins automatically; no data has to be given up."),
            Self::Dies => {
                write!(f, "Its mariadbd dies at each start. If its data is the cause, this replaces that: `{GIVE_UP}`")
            }
            Self::Room(size, free) => write!(
                f,
                "Its data takes {} MiB; {} MiB are free for the copy of the cluster's.",
                size >> 20,
                free >> 20
            ),
            Self::EndsFirst => write!(f, "Its mariadbd, which takes part in nothing, is ended first."),
            Self::GivenUp(text) => write!(f, "Given up: {text}. The member joins now; galera-start.log tells how."),
        }
    }
}

/// Why a decision is not carried out.
pub enum Refusal<'a> {
    /// This member has that position, and not the one that was given.
    OtherData(&'a str, &'a str, &'a str),
    /// The same of a decision in a manifest.
    OldDecision(&'a str, &'a str, &'a str),
    /// An errand does not delete data that has only this for a name.
    Unnamed(&'a str),
    /// The data of this position cannot be kept; whether an errand asked.
    NoRoom(&'a str, bool),
}

impl fmt::Display for Refusal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherData(name, at, given) => {
                write!(f, "{name} has {at}, and not {given}; is this meant for another member?")
            }
            Self::OldDecision(name, at, given) => write!(
                f,
                "rejoin.abandon_position gives {given} up, and {name} stands at {at}: look again, and decide again"
            ),
            Self::Unnamed(at) => write!(
                f,
                "nothing tells which data this is, and a decision in a manifest may be an old one. Delete it on its \
                 VM: `{GIVE_UP}={at} --delete`"
            ),
            Self::NoRoom(at, errand) => {
                let way = if *errand { "rejoin.delete: true".into() } else { format!("`{GIVE_UP}={at} --delete`") };
                write!(f, "there is no room to keep it aside; make room, or delete it: {way}")
            }
        }
    }
}
