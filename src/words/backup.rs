//! Taking and proving a backup.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use super::names;
use crate::cluster::backup::NobodyTakes;
use crate::galera::position::Position;

/// What `galera-backup` does, and what came of it.
pub enum Told<'a> {
    /// It is for this other member to take it.
    AnotherTakes(&'a str),
    /// No member can take it.
    NobodyTakes(&'a NobodyTakes),
    /// This member begins a backup of that cluster.
    Takes(&'a str, &'a str),
    /// The backup, its position, bytes read and stored, and how long it took.
    Taken(&'a str, Position, u64, u64, Duration),
    /// So many are kept, and these are gone.
    Removed(usize, &'a [String]),
    /// This member begins to prove that backup.
    Proves(&'a str, &'a str),
    /// This backup has those faults.
    NotWhole(&'a str, &'a [String]),
    /// The backup, its position, its tables, and the seconds that its restore took.
    Proven(&'a str, Position, usize, u64),
    /// This cluster has no backup in that folder.
    NoneKept(&'a str, &'a Path),
    /// Another run has the lock.
    Busy,
    /// The backup, from which member and when it was taken, and its position.
    Origin(&'a str, &'a str, &'a str, Position),
    /// Where the data of before a restore is.
    KeptAside(&'a Path),
    /// The restore begins.
    Restores,
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AnotherTakes(name) => {
                write!(f, "{name} is to take the backup, and does so where this runs there too.")
            }
            Self::NobodyTakes(why) => write!(f, "Refused: {}. No backup was taken.", nobody(why)),
            Self::Takes(name, cluster) => write!(f, "{name} takes a backup of cluster {cluster}."),
            Self::Taken(backup, position, read, stored, time) => write!(
                f,
                "Taken: {backup}, with all up to {position}. {} MiB of data take {} MiB; it took {} s.",
                read >> 20,
                stored >> 20,
                time.as_secs()
            ),
            Self::Removed(keep, gone) => write!(f, "Removed, since {keep} are kept: {}.", names(gone)),
            Self::Proves(name, backup) => write!(f, "{name} restores {backup} beside its data, and checks it."),
            Self::NotWhole(backup, wrong) => {
                write!(f, "Failed: {backup} has tables that are not whole:\n{}", wrong.join("\n"))
            }
            Self::Proven(backup, position, tables, seconds) => write!(
                f,
                "Proven: {backup} was restored in {seconds} s, and all its {tables} tables are whole. It stands at {position}."
            ),
            Self::NoneKept(cluster, folder) => {
                write!(f, "This VM sees no backup of cluster {cluster} in {}.", folder.display())
            }
            Self::Busy => write!(f, "Refused: another run is at work on this VM. Nothing was changed."),
            Self::Origin(backup, from, at, position) => {
                write!(f, "{backup} was taken from {from} at {at}, and has all up to {position}.")
            }
            Self::KeptAside(folder) => write!(f, "What it had is kept in {}.", folder.display()),
            Self::Restores => write!(f, "Restoring ..."),
        }
    }
}

fn nobody(why: &NobodyTakes) -> String {
    match why {
        NobodyTakes::NoPrimary => "there is no primary component".into(),
        NobodyTakes::SplitBrain => "there are two primary components".into(),
        NobodyTakes::NobodyWhole(members) => {
            let members = names(members);
            format!("no member of the primary component ({members}) serves without a fault")
        }
    }
}

/// A backup in the list. If it is `proven`: when, and in how many seconds.
pub fn row(name: &str, position: Position, from: &str, bytes: u64, proven: Option<(&str, u64)>) -> String {
    let proven = proven.map_or("not proven yet".to_owned(), |(at, seconds)| format!("proven {at}, in {seconds} s"));
    format!("{name}\n  up to {position}, from {from}; {} MiB; {proven}", bytes >> 20)
}
