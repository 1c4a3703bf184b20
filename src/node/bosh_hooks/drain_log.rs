//! The lines of a member's `drain.log`.

use std::fmt;

use galera::position::Position;

/// How a member is stopped.
pub enum DrainLogMessage<'a> {
    /// BOSH's arguments, and its variables.
    Started(&'a [String], &'a [String]),
    /// After so many seconds it has left; how.
    Done(f64, &'a str),
    /// After so many seconds it stays; why.
    Refused(f64, &'a str),
    /// After so many seconds there was this error.
    Failed(f64, &'a dyn fmt::Display),
    /// The socket was of no use; why.
    FallingBackToSigterm(&'a str),
    /// This process took too long.
    Killed(&'a dyn fmt::Display),
    /// Both have ended in order.
    Stopped(GrastateAfterStop),
    /// There was nothing to stop.
    NothingRunning(GrastateAfterStop),
    /// This process ran alone, and was stopped.
    OrphanStopped(&'a dyn fmt::Display, GrastateAfterStop),
}

impl fmt::Display for DrainLogMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Started(arguments, environment) => {
                write!(f, "begun: {} {}", arguments.join(" "), environment.join(" "))
            }
            Self::Done(seconds, outcome) => write!(f, "done after {seconds:.1} s: {outcome}"),
            Self::Refused(seconds, reason) => write!(f, "refused after {seconds:.1} s: {reason}"),
            Self::Failed(seconds, e) => write!(f, "failed after {seconds:.1} s: {e:#}"),
            Self::FallingBackToSigterm(reason) => write!(f, "asking galera-start by SIGTERM, because: {reason}"),
            Self::Killed(pid) => write!(f, "mariadbd (process {pid}) did not end after SIGTERM; SIGKILL"),
            Self::Stopped(state) => write!(f, "galera-start and mariadbd have ended; {state}"),
            Self::NothingRunning(state) => write!(f, "nothing runs; {state}"),
            Self::OrphanStopped(pid, state) => {
                write!(f, "mariadbd (process {pid}) had no supervisor, and has ended; {state}")
            }
        }
    }
}

/// What the stop left on the disk.
pub enum GrastateAfterStop {
    /// This position.
    Clean(Position),
    /// No position.
    Unclean,
}

impl fmt::Display for GrastateAfterStop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Clean(position) => write!(f, "grastate.dat is clean at {position}"),
            Self::Unclean => write!(f, "grastate.dat has no position; it is recovered at the next start"),
        }
    }
}
