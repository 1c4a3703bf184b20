//! What a proxy says when it is drained or reloaded.

use std::fmt;

/// A line of its `drain.log`, or the result of a command.
pub enum Told<'a> {
    /// BOSH gave these arguments.
    DrainBegins(&'a str),
    /// The drain broke off; why.
    DrainFailed(&'a dyn fmt::Display),
    /// There is nothing to drain.
    NothingRuns,
    /// The load balancer was not warned; why.
    HealthPortOpen(&'a dyn fmt::Display),
    /// A reload may disturb the drain; why.
    ReloadsNotBarred(&'a dyn fmt::Display),
    /// A drain has waited for a reload in vain.
    StillReloads,
    /// Why there is no reload.
    Drains,
    /// HAProxy stops listening.
    Closes,
    /// The clients' time is over.
    Stopped,
    /// The drain took so many seconds.
    Ended(u64),
    /// A new worker serves.
    Reloaded,
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DrainBegins(arguments) => write!(f, "drain begins ({arguments})"),
            Self::DrainFailed(e) => write!(f, "drain failed: {e:#}"),
            Self::NothingRuns => write!(f, "HAProxy does not run"),
            Self::HealthPortOpen(e) => write!(f, "the health port could not be closed: {e:#}"),
            Self::ReloadsNotBarred(e) => write!(f, "a reload may open the ports again: {e:#}"),
            Self::StillReloads => write!(f, "a reload or another drain does not end"),
            Self::Drains => write!(f, "this proxy drains, and is not reloaded. Its next start reads all files"),
            Self::Closes => write!(f, "no new clients; those that are connected may go on"),
            Self::Stopped => write!(f, "HAProxy did not end on its own, and is stopped"),
            Self::Ended(seconds) => write!(f, "HAProxy has ended after {seconds} s"),
            Self::Reloaded => write!(f, "reloaded"),
        }
    }
}
