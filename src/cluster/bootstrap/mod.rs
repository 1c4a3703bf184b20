//! May a member be bootstrapped, and what is the proof? This is the only place that answers.
//!
//! A [`Proof`] can be made by the rules in this folder only; whatever makes a member primary without Galera's
//! own arithmetic takes one, or an order whose sender had to have one.
//!
//! | rule | holds when |
//! |---|---|
//! | [`first_deploy`] | no member has data, and this is the designated first one |
//! | [`every_member_seen`] | every expected member is seen and fenced: the maximum is the maximum |
//! | [`last_to_leave`] | this member was alone in the last primary component, and left it |
//! | [`last_view_complete`] | all members of the last primary view are there, so nobody else went on |
//! | [`forced`] | a person named the member, and what is knowingly left out; until [`Once`] says that it is used up |

mod choice;
mod every_member_seen;
mod evidence;
mod first_deploy;
mod forced;
mod last_to_leave;
mod last_view_complete;
mod once;
mod reasons;
mod refusal;
mod weighed;

pub use self::evidence::{
    Evidence, Fence, in_newest_incarnation, open_beginnings, serves_in_silence, tail_at, vanished,
};
pub use self::first_deploy::first_deploy;
pub use self::forced::{Force, forced, suggested_force};
pub use self::once::Once;
pub use self::reasons::{CannotForce, Divergence, Instead, Note, Reason};
pub use self::refusal::NoProof;
use self::weighed::Weighed;
use super::lineage::{LeftOut, Lineage};
use crate::galera::position::Position;

/// That making this member primary loses nothing, or nothing but what a person left out knowingly.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Proof {
    rule: Rule,
    member: String,
    position: Option<Position>,
    way: Way,
    past: Lineage,
    notes: Vec<Note>,
    left_out: Vec<LeftOut>,
}

/// The rules by which a bootstrap is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Rule {
    /// No member has data; the designated one begins.
    FirstDeploy,
    /// Every expected member was seen: the maximum is the maximum.
    EveryMemberSeen,
    /// The others left before this member did, in order.
    LastToLeave,
    /// All members of the last primary view are there: whoever is missing was not part of it.
    LastViewComplete,
    /// A person named the member.
    Forced,
}

/// How the member becomes primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Way {
    /// `mariadbd` is down on it, and is started with `--wsrep-new-cluster`.
    Bootstrap,
    /// `mariadbd` lives without quorum, and is promoted in place: no restart, a warm buffer pool (H7).
    Promote,
}

impl Proof {
    /// The rule.
    pub fn rule(&self) -> Rule {
        self.rule
    }

    /// The member that may become primary.
    pub fn member(&self) -> &str {
        &self.member
    }

    /// Where it stands; none at the very first deploy.
    pub fn position(&self) -> Option<Position> {
        self.position
    }

    /// How.
    pub fn way(&self) -> Way {
        self.way
    }

    /// The incarnations that the new one goes on from: the member itself may not have heard of all.
    pub fn past(&self) -> &Lineage {
        &self.past
    }

    /// What a person should know besides.
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// What a person knowingly left out, and what may be lost with it.
    pub fn left_out(&self) -> &[LeftOut] {
        &self.left_out
    }
}

/// Whether this may be done, by proof or by what a person decided.
pub fn proven(evidence: &Evidence, force: Option<&Force>) -> Result<Proof, NoProof> {
    force.map_or_else(|| proof(evidence), |force| forced(evidence, force))
}

/// The proof that there is, by the first rule that gives one: whom may an errand, or a member by itself,
/// make primary? Otherwise why not, in the words of the rule that asks for the least knowledge of files.
pub fn proof(evidence: &Evidence) -> Result<Proof, NoProof> {
    evidence.nobody_serves()?;
    evidence.nobody_else_lives()?;
    evidence.all_in_hand()?;
    evidence.no_beginning_is_open()?;
    let weighed = Weighed::of(evidence)?;
    let no = match every_member_seen::every_member_seen(&weighed) {
        Ok(proof) => return Ok(proof),
        Err(no) => no,
    };
    let fewer = last_to_leave::last_to_leave(&weighed).or_else(|_| last_view_complete::last_view_complete(&weighed));
    fewer.map_err(|last| if matches!(last, NoProof::NotCaughtUp(_)) { last } else { no })
}

#[cfg(test)]
mod tests;
