//! The result of polling another member's agent: its observation, or the way in which the poll failed.

use std::fmt;
use std::sync::Arc;

use super::{MemberIdentity, Observation, PortProbe};
use crate::compatibility::UnknownFormat;
use crate::types::cluster_topology::Member;

/// A configured member and the result of polling it.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerStatus {
    pub member: Member,
    pub poll_result: PollResult,
    /// Result of a TCP connect to the member's Galera port (4567). Only probed if its agent did not answer.
    pub galera_port: Option<PortProbe>,
    /// The member that relayed this observation, if the agent was not reachable directly. Only diagnostics use
    /// relaying.
    pub relayed_by: Option<String>,
}

/// The result of requesting an observation from a member's agent.
#[derive(Debug, Clone, PartialEq)]
pub enum PollResult {
    Ok(Arc<Observation>),
    /// The agent's port is closed: the VM is up, but the agent is not running.
    ConnectionRefused,
    /// The request timed out or there is no route. This proves nothing about the member's state.
    NoResponse(String),
    /// A different BOSH instance answered, because of stale DNS or a reused IP address.
    WrongInstance(String),
    /// The agent returned something other than an observation, such as an authentication error.
    InvalidResponse(String),
    /// The agent runs a release whose observation this release does not understand.
    UnknownFormat(UnknownFormat),
}

impl fmt::Display for PollResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PollResult::Ok(_) => f.write_str("its agent answers"),
            PollResult::ConnectionRefused => f.write_str("its VM answers but its agent is not running"),
            PollResult::NoResponse(reason) => write!(f, "its agent does not answer: {reason}"),
            PollResult::UnknownFormat(error) => write!(f, "its agent's answer cannot be used: {error}"),
            PollResult::WrongInstance(reason) | PollResult::InvalidResponse(reason) => {
                write!(f, "its agent's answer cannot be used: {reason}")
            }
        }
    }
}

impl PollResult {
    /// Returns whether either side rejected the other's certificate as expired. rustls reports `certificate expired` for
    /// the agent's, and the alert `CertificateExpired` for the caller's.
    pub fn is_expired_certificate(&self) -> bool {
        matches!(self, PollResult::InvalidResponse(reason) if reason.to_ascii_lowercase().contains("expired"))
    }

    pub fn is_dns_failure(&self) -> bool {
        matches!(self, PollResult::NoResponse(reason) if reason.contains("DNS lookup"))
    }
}

impl PeerStatus {
    pub fn from_observation(member: &Member, observation: Observation) -> PeerStatus {
        PeerStatus::from_poll_result(member, PollResult::Ok(Arc::new(observation)))
    }

    pub fn from_poll_result(member: &Member, poll_result: PollResult) -> PeerStatus {
        PeerStatus { member: member.clone(), poll_result, galera_port: None, relayed_by: None }
    }

    /// Returns whether the VM is up but refuses connections on both the agent port and the Galera port. This does not
    /// show what ran there earlier.
    pub fn all_ports_refused(&self) -> bool {
        matches!((&self.poll_result, self.galera_port), (PollResult::ConnectionRefused, Some(PortProbe::Refused)))
    }

    /// Returns whether the VM is up, and its agent may be about to answer. An agent that starts refuses connections at
    /// first, and then lets them queue until it has an observation.
    pub fn may_have_starting_agent(&self) -> bool {
        match self.poll_result {
            PollResult::ConnectionRefused => true,
            PollResult::NoResponse(_) => !self.is_vm_silent(),
            _ => false,
        }
    }

    /// Returns whether nothing answers at the member's address, as when its VM is off or has been deleted.
    pub fn is_vm_silent(&self) -> bool {
        let has_port_answered = matches!(self.galera_port, Some(PortProbe::Open | PortProbe::Refused));
        matches!(self.poll_result, PollResult::NoResponse(_)) && !has_port_answered
    }

    pub fn supervisor_status(&self) -> Option<&super::SupervisorStatus> {
        self.observation()?.supervisor.status()
    }

    pub fn observation(&self) -> Option<&Observation> {
        match &self.poll_result {
            PollResult::Ok(observation) => Some(observation),
            _ => None,
        }
    }

    /// Returns the version of this release that the member runs; `None` if its agent did not answer.
    pub fn release(&self) -> Option<&str> {
        match &self.poll_result {
            PollResult::UnknownFormat(error) => Some(&error.release),
            _ => Some(&self.observation()?.member.version),
        }
    }

    /// Describes the evidence that a member without an observation is nevertheless running: an invalid agent response
    /// or an open Galera port. An answer from another instance at its address is not evidence.
    pub fn sign_of_life(&self) -> Option<String> {
        match (&self.poll_result, self.galera_port) {
            (PollResult::Ok(_), _) => None,
            (PollResult::InvalidResponse(reason), _) => Some(SignOfLife::AgentResponded(reason).to_string()),
            (PollResult::UnknownFormat(error), _) => Some(SignOfLife::AgentResponded(&error.to_string()).to_string()),
            (
                PollResult::ConnectionRefused | PollResult::NoResponse(_) | PollResult::WrongInstance(_),
                Some(PortProbe::Open),
            ) => Some(SignOfLife::GaleraPortOpen.to_string()),
            (PollResult::ConnectionRefused | PollResult::NoResponse(_) | PollResult::WrongInstance(_), _) => None,
        }
    }

    /// Returns the reason why there is no observation, as a clause such as `its agent does not answer: ...`.
    pub fn unreachable_reason(&self) -> Option<String> {
        self.observation().is_none().then(|| self.poll_result.to_string())
    }
}

/// Evidence that a member is running although its agent returned no observation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignOfLife<'a> {
    /// The agent sent an unusable response. Holds the error.
    AgentResponded(&'a str),
    GaleraPortOpen,
}

impl fmt::Display for SignOfLife<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SignOfLife::AgentResponded(reason) => {
                write!(f, "its agent answers, but the answer cannot be used: {reason}")
            }
            SignOfLife::GaleraPortOpen => f.write_str("its agent does not answer, but its Galera port is open"),
        }
    }
}

/// The error for a poll that was answered by a different BOSH instance than the intended one.
#[derive(Debug, Clone, Copy)]
pub struct InstanceMismatch<'a> {
    pub expected: &'a Member,
    pub actual: &'a MemberIdentity,
}

impl fmt::Display for InstanceMismatch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "asked instance {} at {}, but instance {} ({}) answered: stale DNS or a reused address",
            self.expected.id, self.expected.address, self.actual.id, self.actual.name
        )
    }
}

/// Accepts an observation only if it comes from the expected BOSH instance. Stale DNS or a reused IP address can lead
/// to another VM.
pub fn verify_identity(expected: &Member, observation: Observation) -> PollResult {
    if observation.member.id == expected.id {
        PollResult::Ok(Arc::new(observation))
    } else {
        PollResult::WrongInstance(InstanceMismatch { expected, actual: &observation.member }.to_string())
    }
}

/// Sums the peers' position recovery progress counters. While the sum grows, InnoDB recovery is still running on some
/// member.
pub fn total_position_recovery_progress<'a>(peers: impl IntoIterator<Item = &'a PeerStatus>) -> u64 {
    peers
        .into_iter()
        .filter_map(PeerStatus::observation)
        .fold(0, |total, o| total.saturating_add(o.position_recovery_progress()))
}
