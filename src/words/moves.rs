//! What is said while clients are moved.

use std::fmt;
use std::time::Duration;

use crate::cluster::moves::Stays;

/// A line of a move.
#[derive(Debug, Clone, Copy)]
pub enum Told<'a> {
    /// The clients of this member are being moved.
    Moving(&'a str),
    /// They are moved, but for so many sessions.
    Moved(usize),
    /// A drain goes on without the move.
    NotMoved(&'a anyhow::Error),
    /// This member is the writer.
    Writer(&'a str),
    /// The proxies did not follow within this time.
    ProxiesLate(Duration),
    /// The member that was to be the writer takes no clients.
    Avoided(&'a str),
    /// This member is out.
    Out(&'a str),
    /// This member is in.
    In(&'a str),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Told::Moving(from) => write!(f, "Clients are moved away from {from}. Running transactions may end first."),
            Told::Moved(0) => f.write_str("All sessions have ended."),
            Told::Moved(busy) => write!(f, "Sessions still at work: {busy}. The time for them is over."),
            Told::NotMoved(why) => write!(f, "Clients were not moved, and are cut by the stop: {why:#}"),
            Told::Writer(name) => write!(f, "The writer is {name}."),
            Told::ProxiesLate(limit) => {
                write!(f, "the proxies did not follow within {} s. Read haproxy.log on each proxy", limit.as_secs())
            }
            Told::Avoided(name) => write!(f, "{name} takes no new clients. Another move, restart or drain may run"),
            Told::Out(name) => write!(
                f,
                "{name} is out, also after a restart. It still replicates and votes.\n\
                 It gets clients only while no other member serves. To end this:\n  \
                 /var/vcap/packages/mariadb-galera/bin/galera-ctl member in"
            ),
            Told::In(name) => write!(f, "{name} is in. It may get clients while it is fit."),
        }
    }
}

impl fmt::Display for Stays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stays::LastWriter(name) => write!(f, "no other member can take the clients of {name}"),
            Stays::SplitBrain => f.write_str("there are two primary components"),
            Stays::Stranger(name) => write!(f, "{name} is no member of this cluster"),
            Stays::Unseen(name) => write!(f, "{name} is not reachable"),
            Stays::Unfit(name, why) => write!(f, "{name} is not fit for clients: {why}"),
            Stays::NoProxy => f.write_str("no proxy of this release checks this member"),
            Stays::NoWriter => f.write_str("the proxies have no writer yet. Name one with --to"),
            Stays::ProxiesDiffer => f.write_str("the proxies name different writers. Try again in some seconds"),
        }
    }
}
