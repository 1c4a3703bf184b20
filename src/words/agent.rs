//! What an agent answers, and what is said of one that does not.

use std::fmt;

use crate::cluster::maintenance::Notice;

/// Why an agent does not give what it was asked for.
pub enum Answer<'a> {
    /// The credentials are missing or wrong.
    Unauthorized,
    /// A web page sent the request.
    FromBrowser,
    /// The path is unknown.
    NoRoute,
    /// The request ran out of time.
    TooSlow,
    /// Its own look ran out of time.
    NoObservation,
    /// Nobody listens on the socket.
    NoSupervisor,
    /// The socket failed in another way; how.
    SupervisorSilent(&'a dyn fmt::Display),
    /// The member is unfit in this way, during maintenance.
    Maintained(&'a dyn fmt::Display),
    /// This member is not seen from that one; why.
    NotRelayed(&'a str, &'a str, &'a str),
    /// All places for reports are taken.
    Busy,
    /// A report cannot be begun; why.
    NoThread(&'a dyn fmt::Display),
    /// The kept notices are damaged; how.
    Unreadable(&'a dyn fmt::Display),
    /// This notice outranks the one that was sent.
    NewerNotice(&'a Notice),
}

impl fmt::Display for Answer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unauthorized => write!(f, "user name and password are needed"),
            Self::FromBrowser => write!(f, "requests of web pages are refused (header Origin)"),
            Self::NoRoute => write!(f, "there is no such route; docs/openapi.yaml lists them"),
            Self::TooSlow => write!(f, "the request took too long"),
            Self::NoObservation => write!(f, "the observation takes too long; something on this VM hangs"),
            Self::NoSupervisor => {
                write!(f, "galera-start does not run; see galera-start.log, and start it: monit start mariadb")
            }
            Self::SupervisorSilent(why) => write!(f, "galera-start does not answer: {why}; see galera-start.log"),
            Self::Maintained(health) => write!(f, "{health}; maintenance is on"),
            Self::NotRelayed(name, from, why) => write!(f, "{name} is not reached from {from} either: {why}"),
            Self::Busy => write!(f, "two reports are being collected here already; ask again"),
            Self::NoThread(e) => write!(f, "no thread for a report: {e}"),
            Self::Unreadable(why) => write!(f, "what this member knows of maintenance cannot be read: {why}"),
            Self::NewerNotice(known) => write!(f, "there is a newer notice (epoch {}): {known}", known.epoch),
        }
    }
}

/// Where a change of maintenance came from.
pub enum Origin<'a> {
    /// A command or an errand.
    Person,
    /// This member knew it.
    Agent(&'a str),
    /// The notice ran out.
    Expiry,
}

impl fmt::Display for Origin<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Person => write!(f, "a person"),
            Self::Agent(name) => write!(f, "the agent of {name}"),
            Self::Expiry => write!(f, "its time being over"),
        }
    }
}

/// Why nothing of use came from an agent.
pub enum Unheard<'a> {
    /// No connection to this address and port.
    NotReached(&'a dyn fmt::Display, u16),
    /// Another instance has that address.
    Stranger(&'a str, &'a dyn fmt::Display),
    /// The request failed; why.
    Silent(&'a dyn fmt::Display),
    /// No answer came in time.
    TimedOut,
    /// Only the asker uses TLS.
    NoTls,
    /// Perhaps only the agent uses TLS.
    NoHttp,
    /// Its part of a report took too long.
    Unfinished,
    /// The asker's own observation is too old.
    Stale,
}

impl fmt::Display for Unheard<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotReached(address, port) => write!(f, "{address}:{port} is not reached"),
            Self::Stranger(id, address) => write!(f, "instance {id} answered at {address}"),
            Self::Silent(why) => write!(f, "its agent does not answer: {why}"),
            Self::TimedOut => write!(f, "timed out"),
            Self::NoTls => write!(f, "it speaks HTTP, and is asked by HTTPS: see tls.mode of job galera-agent"),
            Self::NoHttp => write!(f, "what it speaks is no HTTP; it may be HTTPS: see tls.mode of job galera-agent"),
            Self::Unfinished => write!(f, "its agent did not answer to the end in time"),
            Self::Stale => write!(f, "this very agent has no recent observation of it"),
        }
    }
}
