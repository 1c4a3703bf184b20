//! Progress messages shared by `galera-ctl` switchovers and BOSH drain.

use std::fmt;

/// A line of output printed while clients are drained from a member.
#[derive(Debug, Clone, Copy)]
pub enum SwitchoverMessage<'a> {
    /// Draining of the named member has started.
    DrainingClients(&'a str),
    /// Draining has finished, with this many sessions still active.
    ClientsDrained(usize),
    /// Draining the clients failed, and BOSH drain stops the member anyway.
    DrainFailed(&'a anyhow::Error),
}

impl fmt::Display for SwitchoverMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SwitchoverMessage::DrainingClients(from) => {
                write!(f, "Draining clients from {from}. Open transactions can finish first.")
            }
            SwitchoverMessage::ClientsDrained(0) => f.write_str("All sessions have ended."),
            SwitchoverMessage::ClientsDrained(active_sessions) => {
                write!(f, "Sessions still active: {active_sessions}. The grace period has expired.")
            }
            SwitchoverMessage::DrainFailed(reason) => {
                write!(f, "Could not drain clients; the stop will disconnect them: {reason:#}")
            }
        }
    }
}
