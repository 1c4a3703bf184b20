//! What is said while clients are moved.

use std::fmt;
use std::time::Duration;

/// A line of a move.
#[derive(Debug, Clone, Copy)]
pub enum SwitchoverMessage<'a> {
    /// The clients of this member are being moved.
    DrainingClients(&'a str),
    /// They are moved, but for so many sessions.
    ClientsDrained(usize),
    /// A drain goes on without the move.
    DrainFailed(&'a anyhow::Error),
    /// This member is the writer.
    CurrentWriter(&'a str),
    /// The proxies did not follow within this time.
    ProxiesTimedOut(Duration),
    /// The member that was to be the writer takes no clients.
    TargetDraining(&'a str),
    /// This member is out.
    OutOfService(&'a str),
    /// This member is in.
    InService(&'a str),
}

impl fmt::Display for SwitchoverMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SwitchoverMessage::DrainingClients(from) => {
                write!(f, "Clients are moved away from {from}. Running transactions may end first.")
            }
            SwitchoverMessage::ClientsDrained(0) => f.write_str("All sessions have ended."),
            SwitchoverMessage::ClientsDrained(active_sessions) => {
                write!(f, "Sessions still at work: {active_sessions}. The time for them is over.")
            }
            SwitchoverMessage::DrainFailed(reason) => {
                write!(f, "Clients were not moved, and are cut by the stop: {reason:#}")
            }
            SwitchoverMessage::CurrentWriter(name) => write!(f, "The writer is {name}."),
            SwitchoverMessage::ProxiesTimedOut(timeout) => {
                write!(f, "the proxies did not follow within {} s. Read haproxy.log on each proxy", timeout.as_secs())
            }
            SwitchoverMessage::TargetDraining(name) => {
                write!(f, "{name} takes no new clients. Another move, restart or drain may run")
            }
            SwitchoverMessage::OutOfService(name) => write!(
                f,
                "{name} is out, also after a restart. It still replicates and votes.\n\
                 It gets clients only while no other member serves. To end this:\n  \
                 /var/vcap/packages/mariadb-galera/bin/galera-ctl member in"
            ),
            SwitchoverMessage::InService(name) => write!(f, "{name} is in. It may get clients while it is fit."),
        }
    }
}
