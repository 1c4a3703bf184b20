//! What an agent answers, and what is said of one that does not.

use std::fmt;

use protocol::types::maintenance::MaintenanceRecord;

/// Why an agent does not give what it was asked for.
pub enum AgentErrorMessage<'a> {
    /// The credentials are missing or wrong.
    Unauthorized,
    /// A web page sent the request.
    FromBrowser,
    /// The path is unknown.
    UnknownRoute,
    /// The request ran out of time.
    RequestTimedOut,
    /// Its own look ran out of time.
    ObservationTimedOut,
    /// Nobody listens on the socket.
    SupervisorNotRunning,
    /// The socket failed in another way; how.
    SupervisorUnresponsive(&'a dyn fmt::Display),
    /// The member is unfit in this way, during maintenance.
    UnhealthyInMaintenance(&'a dyn fmt::Display),
    /// This member is not seen from that one; why.
    RelayFailed(&'a str, &'a str, &'a str),
    /// All places for reports are taken.
    TooManyReports,
    /// A report cannot be begun; why.
    ThreadSpawnFailed(&'a dyn fmt::Display),
    /// The kept notices are damaged; how.
    MaintenanceUnreadable(&'a dyn fmt::Display),
    /// This notice outranks the one that was sent.
    NewerMaintenanceRecord(&'a MaintenanceRecord),
}

impl fmt::Display for AgentErrorMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unauthorized => write!(f, "user name and password are needed"),
            Self::FromBrowser => write!(f, "requests of web pages are refused (header Origin)"),
            Self::UnknownRoute => write!(f, "there is no such route; docs/openapi.yaml lists them"),
            Self::RequestTimedOut => write!(f, "the request took too long"),
            Self::ObservationTimedOut => write!(f, "the observation takes too long; something on this VM hangs"),
            Self::SupervisorNotRunning => {
                write!(f, "galera-start does not run; see galera-start.log, and start it: monit start mariadb")
            }
            Self::SupervisorUnresponsive(reason) => {
                write!(f, "galera-start does not answer: {reason}; see galera-start.log")
            }
            Self::UnhealthyInMaintenance(health) => write!(f, "{health}; maintenance is on"),
            Self::RelayFailed(name, from, reason) => write!(f, "{name} is not reached from {from} either: {reason}"),
            Self::TooManyReports => write!(f, "two reports are being collected here already; ask again"),
            Self::ThreadSpawnFailed(e) => write!(f, "no thread for a report: {e}"),
            Self::MaintenanceUnreadable(reason) => {
                write!(f, "what this member knows of maintenance cannot be read: {reason}")
            }
            Self::NewerMaintenanceRecord(record) => {
                write!(f, "there is a newer notice (epoch {}): {record}", record.revision)
            }
        }
    }
}

/// Where a change of maintenance came from.
pub enum MaintenanceChangeSource<'a> {
    /// A command or an errand.
    Operator,
    /// This member knew it.
    Agent(&'a str),
    /// The notice ran out.
    Expiry,
}

impl fmt::Display for MaintenanceChangeSource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Operator => write!(f, "a person"),
            Self::Agent(name) => write!(f, "the agent of {name}"),
            Self::Expiry => write!(f, "its time being over"),
        }
    }
}

/// Why nothing of use came from an agent.
pub enum AgentPollFailure<'a> {
    /// No connection to this address and port.
    ConnectFailed(&'a dyn fmt::Display, u16),
    /// Another instance has that address.
    WrongInstance(&'a str, &'a dyn fmt::Display),
    /// The request failed; why.
    RequestFailed(&'a dyn fmt::Display),
    /// No answer came in time.
    TimedOut,
    /// Only the asker uses TLS.
    AgentLacksTls,
    /// Perhaps only the agent uses TLS.
    NotHttp,
    /// Its part of a report took too long.
    ReportTimedOut,
    /// The asker's own observation is too old.
    StaleObservation,
}

impl fmt::Display for AgentPollFailure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ConnectFailed(address, port) => write!(f, "{address}:{port} is not reached"),
            Self::WrongInstance(id, address) => write!(f, "instance {id} answered at {address}"),
            Self::RequestFailed(reason) => write!(f, "its agent does not answer: {reason}"),
            Self::TimedOut => write!(f, "timed out"),
            Self::AgentLacksTls => write!(f, "it speaks HTTP, and is asked by HTTPS: see tls.mode of job galera-agent"),
            Self::NotHttp => write!(f, "what it speaks is no HTTP; it may be HTTPS: see tls.mode of job galera-agent"),
            Self::ReportTimedOut => write!(f, "its agent did not answer to the end in time"),
            Self::StaleObservation => write!(f, "this very agent has no recent observation of it"),
        }
    }
}
