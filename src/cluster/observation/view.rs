//! What one observer has of another member: its observation, or what came of asking for that.

use std::sync::Arc;

use super::{Identity, Observation, PortAnswer};
use crate::cluster::member::Member;

/// What an observer has of one expected member.
#[derive(Debug, Clone, PartialEq)]
pub struct MemberView {
    /// The member.
    pub member: Member,
    /// What came of asking its agent.
    pub sight: Sight,
    /// What came of a connect to its port 4567; asked only where the agent gave no answer.
    pub galera_port: Option<PortAnswer>,
    /// Who passed its word on, where it is not reached from here. Only a diagnosis asks in this way.
    pub relayed_by: Option<String>,
}

/// What came of asking an agent.
#[derive(Debug, Clone, PartialEq)]
pub enum Sight {
    /// It answered.
    Seen(Arc<Observation>),
    /// Its port is closed: the VM is there, the agent is not.
    Refused,
    /// No answer in time, or no route: says nothing about the member.
    Silent(String),
    /// Another instance answered: stale DNS, or an address that was given away again.
    Another(String),
    /// It answered something else than an observation: wrong password, an error.
    Unusable(String),
}

impl MemberView {
    /// What a member has of itself.
    pub fn own(member: &Member, observation: Observation) -> MemberView {
        MemberView::of(member, Sight::Seen(Arc::new(observation)))
    }

    /// This, and nothing else is known of it.
    pub fn of(member: &Member, sight: Sight) -> MemberView {
        MemberView { member: member.clone(), sight, galera_port: None, relayed_by: None }
    }

    /// Whether the VM answers, and nothing of ours listens on it: neither agent nor `mariadbd`. That tells nothing of
    /// what ran there before.
    pub fn nothing_runs(&self) -> bool {
        matches!((&self.sight, self.galera_port), (Sight::Refused, Some(PortAnswer::Refused)))
    }

    /// The observation, where there is one.
    pub fn seen(&self) -> Option<&Observation> {
        match &self.sight {
            Sight::Seen(observation) => Some(observation),
            _ => None,
        }
    }

    /// What of a member that is not seen answers all the same, as a clause: then it lives, whatever it is. An address
    /// that another instance has by now says nothing about it.
    pub fn why_alive(&self) -> Option<String> {
        match (&self.sight, self.galera_port) {
            (Sight::Seen(_), _) => None,
            (Sight::Unusable(why), _) => Some(SignOfLife::Agent(why).to_string()),
            (Sight::Refused | Sight::Silent(_) | Sight::Another(_), Some(PortAnswer::Open)) => {
                Some(SignOfLife::GroupPort.to_string())
            }
            (Sight::Refused | Sight::Silent(_) | Sight::Another(_), _) => None,
        }
    }

    /// Why there is no observation, as a clause: `its agent does not answer: ...`.
    pub fn why_unseen(&self) -> Option<String> {
        self.seen().is_none().then(|| self.sight.to_string())
    }
}

/// What of a member answers that is not seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignOfLife<'a> {
    /// Its agent, with an answer that cannot be used: why.
    Agent(&'a str),
    /// Its group port.
    GroupPort,
}

/// Another instance that answered in the place of the one that was asked.
#[derive(Debug, Clone, Copy)]
pub struct Impostor<'a> {
    /// Who was asked.
    pub asked: &'a Member,
    /// Who answered.
    pub answered: &'a Identity,
}

/// Whether an answer may be taken for the member that was asked: an address may lead to another VM
/// by stale DNS, or by an IP that was given away again.
pub fn identified(asked: &Member, observation: Observation) -> Sight {
    if observation.member.id == asked.id {
        Sight::Seen(Arc::new(observation))
    } else {
        Sight::Another(Impostor { asked, answered: &observation.member }.to_string())
    }
}
