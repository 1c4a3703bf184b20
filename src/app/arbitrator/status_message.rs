//! What an arbitrator does, and why.

use std::fmt;
use std::time::Duration;

use protocol::rules::arbitrator::ArbitratorDecision;

/// What it is at, where no judgement says so.
pub enum ArbitratorStatusMessage<'a> {
    /// It has not looked yet.
    Starting,
    /// It waits so long, after so many deaths of garbd, before it does that.
    BackingOff(Duration, u32, &'a ArbitratorDecision),
    /// It ends.
    Stopped,
    /// Its state cannot be read.
    Unknown,
}

impl fmt::Display for ArbitratorStatusMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Starting => write!(f, "it has just begun"),
            Self::BackingOff(backoff, crashes, decision) => {
                write!(f, "wait {backoff:?}: garbd ended {crashes} times without staying; then {decision}")
            }
            Self::Stopped => write!(f, "it was told to stop"),
            Self::Unknown => write!(f, "nothing is known of garbd"),
        }
    }
}
