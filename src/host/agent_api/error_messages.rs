//! Messages about failed requests to an agent.

use std::fmt;

/// The reason why a request to an agent produced no usable response.
pub enum AgentPollFailure<'a> {
    /// The request to the agent failed with this cause.
    RequestFailed(&'a dyn fmt::Display),
    ReportTimedOut,
}

impl fmt::Display for AgentPollFailure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RequestFailed(reason) => write!(f, "its agent does not answer: {reason}"),
            Self::ReportTimedOut => write!(f, "its agent timed out while sending the report"),
        }
    }
}
