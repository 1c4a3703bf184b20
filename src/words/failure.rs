//! What went wrong while a start, a leave or a recovery was carried out.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use crate::galera::position::Position;

/// Why a step ends with an error.
pub enum Failure<'a> {
    /// This process runs where none was started.
    RunsAlready(i32),
    /// The server does not end; what `galera-start` says of it.
    ServerStays(&'a str),
    /// This `galera-start` has not ended within that time.
    SupervisorStays(i32, Duration),
    /// `galera-start` gave this answer, which does not fit the request.
    OddReply(&'a dyn fmt::Debug),
    /// This member is held by that one.
    HeldBy(&'a str, &'a str),
    /// A hold is not there any more.
    HoldEnded,
    /// Nothing went on for so long; what is waited for.
    NoProgress(Duration, &'a dyn fmt::Display),
    /// This member does not have the restored data.
    NotAt(&'a str, Position),
    /// Nobody serves the restored data; what the recovery said.
    NotServed(&'a str),
    /// These went on with the data of before a restore.
    OldDataServes(&'a [String]),
    /// What was written on the first is not on the second.
    WriteUnseen(&'a str, &'a str),
    /// No log in this folder has an event.
    NoEvents(&'a Path),
    /// This is no file that may be written over.
    NoFile(&'a Path),
}

impl fmt::Display for Failure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RunsAlready(pid) => write!(f, "mariadbd runs already (process {pid}); somebody else started it"),
            Self::ServerStays(said) => write!(f, "its mariadbd does not end: {said}"),
            Self::SupervisorStays(pid, limit) => {
                write!(f, "galera-start (process {pid}) did not end within {} s; see galera-start.log", limit.as_secs())
            }
            Self::OddReply(reply) => write!(f, "galera-start answered {reply:?}"),
            Self::HeldBy(name, owner) => write!(f, "{name} is held by {owner}"),
            Self::HoldEnded => write!(f, "it has ended"),
            Self::NoProgress(since, what) => write!(f, "no progress for {} s: {what}", since.as_secs()),
            Self::NotAt(name, position) => write!(f, "{name} does not stand at {position}"),
            Self::NotServed(said) => {
                write!(f, "the cluster does not serve the restored data. The recovery said: {said}")
            }
            Self::OldDataServes(members) => {
                write!(f, "the cluster went on with the old data ({}), and serves that", members.join(", "))
            }
            Self::WriteUnseen(writer, reader) => write!(f, "a write on {writer} is not seen on {reader}"),
            Self::NoEvents(folder) => {
                write!(f, "{}: no error log or journal there tells of anything in this time", folder.display())
            }
            Self::NoFile(path) => write!(f, "{} is there already, and is no file: choose another name", path.display()),
        }
    }
}
