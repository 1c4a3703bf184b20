//! The lines of a member's `drain.log`.

use std::fmt;

use crate::galera::position::Position;

/// How a member is stopped.
pub enum Drain<'a> {
    /// BOSH's arguments, and its variables.
    Begun(&'a [String], &'a [String]),
    /// After so many seconds it has left; how.
    Done(f64, &'a str),
    /// After so many seconds it stays; why.
    Refused(f64, &'a str),
    /// After so many seconds there was this error.
    Failed(f64, &'a dyn fmt::Display),
    /// The socket was of no use; why.
    BySignal(&'a str),
    /// This process took too long.
    Killed(&'a dyn fmt::Display),
    /// Both have ended in order.
    Ended(Grastate),
    /// There was nothing to stop.
    NothingRuns(Grastate),
    /// This process ran alone, and was stopped.
    OrphanEnded(&'a dyn fmt::Display, Grastate),
}

impl fmt::Display for Drain<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Begun(arguments, environment) => {
                write!(f, "begun: {} {}", arguments.join(" "), environment.join(" "))
            }
            Self::Done(seconds, how) => write!(f, "done after {seconds:.1} s: {how}"),
            Self::Refused(seconds, why) => write!(f, "refused after {seconds:.1} s: {why}"),
            Self::Failed(seconds, e) => write!(f, "failed after {seconds:.1} s: {e:#}"),
            Self::BySignal(why) => write!(f, "asking galera-start by SIGTERM, because: {why}"),
            Self::Killed(pid) => write!(f, "mariadbd (process {pid}) did not end after SIGTERM; SIGKILL"),
            Self::Ended(state) => write!(f, "galera-start and mariadbd have ended; {state}"),
            Self::NothingRuns(state) => write!(f, "nothing runs; {state}"),
            Self::OrphanEnded(pid, state) => {
                write!(f, "mariadbd (process {pid}) had no supervisor, and has ended; {state}")
            }
        }
    }
}

/// What the stop left on the disk.
pub enum Grastate {
    /// This position.
    Clean(Position),
    /// No position.
    Unclean,
}

impl fmt::Display for Grastate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Clean(position) => write!(f, "grastate.dat is clean at {position}"),
            Self::Unclean => write!(f, "grastate.dat has no position; it is recovered at the next start"),
        }
    }
}
