//! What one observer has of another member: its observation, or what came of asking for that.

use std::fmt;
use std::sync::Arc;

use super::{MemberIdentity, Observation, PortProbe};
use crate::types::member::Member;

/// What an observer has of one expected member.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerStatus {
    /// The member.
    pub member: Member,
    /// What came of asking its agent.
    pub poll_result: PollResult,
    /// What came of a connect to its port 4567; asked only where the agent gave no answer.
    pub galera_port: Option<PortProbe>,
    /// Who passed its word on, where it is not reached from here. Only a diagnosis asks in this way.
    pub relayed_by: Option<String>,
}

/// What came of asking an agent.
#[derive(Debug, Clone, PartialEq)]
pub enum PollResult {
    /// It answered.
    Ok(Arc<Observation>),
    /// Its port is closed: the VM is there, the agent is not.
    ConnectionRefused,
    /// No answer in time, or no route: says nothing about the member.
    NoResponse(String),
    /// Another instance answered: stale DNS, or an address that was given away again.
    WrongInstance(String),
    /// It answered something else than an observation: wrong password, an error.
    InvalidResponse(String),
}

impl fmt::Display for PollResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PollResult::Ok(_) => f.write_str("its agent answers"),
            PollResult::ConnectionRefused => f.write_str("its VM answers but its agent does not run"),
            PollResult::NoResponse(reason) => write!(f, "its agent does not answer: {reason}"),
            PollResult::WrongInstance(reason) | PollResult::InvalidResponse(reason) => {
                write!(f, "its agent's answer cannot be used: {reason}")
            }
        }
    }
}

impl PeerStatus {
    /// What a member has of itself.
    pub fn from_observation(member: &Member, observation: Observation) -> PeerStatus {
        PeerStatus::from_poll_result(member, PollResult::Ok(Arc::new(observation)))
    }

    /// This, and nothing else is known of it.
    pub fn from_poll_result(member: &Member, poll_result: PollResult) -> PeerStatus {
        PeerStatus { member: member.clone(), poll_result, galera_port: None, relayed_by: None }
    }

    /// Whether the VM answers, and nothing of ours listens on it: neither agent nor `mariadbd`. That tells nothing of
    /// what ran there before.
    pub fn all_ports_refused(&self) -> bool {
        matches!((&self.poll_result, self.galera_port), (PollResult::ConnectionRefused, Some(PortProbe::Refused)))
    }

    /// The observation, where there is one.
    pub fn observation(&self) -> Option<&Observation> {
        match &self.poll_result {
            PollResult::Ok(observation) => Some(observation),
            _ => None,
        }
    }

    /// What of a member that is not seen answers all the same, as a clause: then it lives, whatever it is. An address
    /// that another instance has by now says nothing about it.
    pub fn sign_of_life(&self) -> Option<String> {
        match (&self.poll_result, self.galera_port) {
            (PollResult::Ok(_), _) => None,
            (PollResult::InvalidResponse(reason), _) => Some(SignOfLife::AgentResponded(reason).to_string()),
            (
                PollResult::ConnectionRefused | PollResult::NoResponse(_) | PollResult::WrongInstance(_),
                Some(PortProbe::Open),
            ) => Some(SignOfLife::GaleraPortOpen.to_string()),
            (PollResult::ConnectionRefused | PollResult::NoResponse(_) | PollResult::WrongInstance(_), _) => None,
        }
    }

    /// Why there is no observation, as a clause: `its agent does not answer: ...`.
    pub fn unreachable_reason(&self) -> Option<String> {
        self.observation().is_none().then(|| self.poll_result.to_string())
    }
}

/// What of a member answers that is not seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignOfLife<'a> {
    /// Its agent, with an answer that cannot be used: why.
    AgentResponded(&'a str),
    /// Its group port.
    GaleraPortOpen,
}

impl fmt::Display for SignOfLife<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SignOfLife::AgentResponded(reason) => {
                write!(f, "its agent answers, and the answer cannot be used: {reason}")
            }
            SignOfLife::GaleraPortOpen => f.write_str("its agent does not answer, and its group port is open"),
        }
    }
}

/// Another instance that answered in the place of the one that was asked.
#[derive(Debug, Clone, Copy)]
pub struct InstanceMismatch<'a> {
    /// Who was asked.
    pub expected: &'a Member,
    /// Who answered.
    pub actual: &'a MemberIdentity,
}

impl fmt::Display for InstanceMismatch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "asked instance {} at {}, and instance {} ({}) answered: stale DNS or a reused address",
            self.expected.id, self.expected.address, self.actual.id, self.actual.name
        )
    }
}

/// Whether an answer may be taken for the member that was asked: an address may lead to another VM
/// by stale DNS, or by an IP that was given away again.
pub fn verify_identity(expected: &Member, observation: Observation) -> PollResult {
    if observation.member.id == expected.id {
        PollResult::Ok(Arc::new(observation))
    } else {
        PollResult::WrongInstance(InstanceMismatch { expected, actual: &observation.member }.to_string())
    }
}

/// How much these have done to find where their data stands: as long as it grows beyond what it was, a storage engine
/// recovers.
pub fn total_position_recovery_progress<'a>(peers: impl IntoIterator<Item = &'a PeerStatus>) -> u64 {
    peers
        .into_iter()
        .filter_map(PeerStatus::observation)
        .fold(0, |total, o| total.saturating_add(o.position_recovery_progress()))
}
