//! What went wrong while a start, a leave or a recovery was carried out.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use galera::position::Position;

/// Why a step ends with an error.
pub enum OperationError<'a> {
    /// This process runs where none was started.
    ServerAlreadyRunning(i32),
    /// The server does not end; what `galera-start` says of it.
    ServerStopTimedOut(&'a str),
    /// This `galera-start` has not ended within that time.
    SupervisorStopTimedOut(i32, Duration),
    /// `galera-start` gave this answer, which does not fit the request.
    UnexpectedReply(&'a dyn fmt::Debug),
    /// This member is held by that one.
    FencedByOther(&'a str, &'a str),
    /// A hold is not there any more.
    FenceExpired,
    /// Nothing went on for so long; what is waited for.
    NoProgress(Duration, &'a dyn fmt::Display),
    /// This member does not have the restored data.
    NotAtRestoredPosition(&'a str, Position),
    /// Nobody serves the restored data; what the recovery said.
    RestoredDataNotServed(&'a str),
    /// These went on with the data of before a restore.
    OldDataStillServed(&'a [String]),
    /// What was written on the first is not on the second.
    WriteNotReplicated(&'a str, &'a str),
    /// No log in this folder has an event.
    NoTimelineEvents(&'a Path),
    /// This is no file that may be written over.
    NotARegularFile(&'a Path),
}

impl fmt::Display for OperationError<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ServerAlreadyRunning(pid) => {
                write!(f, "mariadbd runs already (process {pid}); somebody else started it")
            }
            Self::ServerStopTimedOut(message) => write!(f, "its mariadbd does not end: {message}"),
            Self::SupervisorStopTimedOut(pid, timeout) => {
                write!(
                    f,
                    "galera-start (process {pid}) did not end within {} s; see galera-start.log",
                    timeout.as_secs()
                )
            }
            Self::UnexpectedReply(reply) => write!(f, "galera-start answered {reply:?}"),
            Self::FencedByOther(name, owner) => write!(f, "{name} is held by {owner}"),
            Self::FenceExpired => write!(f, "it has ended"),
            Self::NoProgress(elapsed, awaited) => write!(f, "no progress for {} s: {awaited}", elapsed.as_secs()),
            Self::NotAtRestoredPosition(name, position) => write!(f, "{name} does not stand at {position}"),
            Self::RestoredDataNotServed(message) => {
                write!(f, "the cluster does not serve the restored data. The recovery said: {message}")
            }
            Self::OldDataStillServed(members) => {
                write!(f, "the cluster went on with the old data ({}), and serves that", members.join(", "))
            }
            Self::WriteNotReplicated(writer, reader) => write!(f, "a write on {writer} is not seen on {reader}"),
            Self::NoTimelineEvents(dir) => {
                write!(f, "{}: no error log or journal there tells of anything in this time", dir.display())
            }
            Self::NotARegularFile(path) => {
                write!(f, "{} is there already, and is no file: choose another name", path.display())
            }
        }
    }
}
