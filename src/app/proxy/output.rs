//! What a proxy says when it is drained or reloaded.

use std::fmt;

/// A line of its `drain.log`, or the result of a command.
pub enum ProxyMessage<'a> {
    /// BOSH gave these arguments.
    DrainStarted(&'a str),
    /// The drain broke off; why.
    DrainFailed(&'a dyn fmt::Display),
    /// There is nothing to drain.
    NotRunning,
    /// The load balancer was not warned; why.
    HealthPortCloseFailed(&'a dyn fmt::Display),
    /// A reload may disturb the drain; why.
    ReloadLockFailed(&'a dyn fmt::Display),
    /// A drain has waited for a reload in vain.
    ReloadLockTimedOut,
    /// Why there is no reload.
    ReloadSkippedWhileDraining,
    /// HAProxy stops listening.
    ListenersClosed,
    /// The clients' time is over.
    StoppedAfterTimeout,
    /// The drain took so many seconds.
    DrainCompleted(u64),
    /// A new worker serves.
    Reloaded,
}

impl fmt::Display for ProxyMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DrainStarted(arguments) => write!(f, "drain begins ({arguments})"),
            Self::DrainFailed(e) => write!(f, "drain failed: {e:#}"),
            Self::NotRunning => write!(f, "HAProxy does not run"),
            Self::HealthPortCloseFailed(e) => write!(f, "the health port could not be closed: {e:#}"),
            Self::ReloadLockFailed(e) => write!(f, "a reload may open the ports again: {e:#}"),
            Self::ReloadLockTimedOut => write!(f, "a reload or another drain does not end"),
            Self::ReloadSkippedWhileDraining => {
                write!(f, "this proxy drains, and is not reloaded. Its next start reads all files")
            }
            Self::ListenersClosed => write!(f, "no new clients; those that are connected may go on"),
            Self::StoppedAfterTimeout => write!(f, "HAProxy did not end on its own, and is stopped"),
            Self::DrainCompleted(seconds) => write!(f, "HAProxy has ended after {seconds} s"),
            Self::Reloaded => write!(f, "reloaded"),
        }
    }
}
