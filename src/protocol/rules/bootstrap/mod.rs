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

mod analysis;
mod candidate;
mod every_member_seen;
mod evidence;
mod first_deploy;
mod force_expiry;
mod forced;
mod last_to_leave;
mod last_view_complete;
pub mod plan;
mod reasons;
mod refusal;
#[cfg(test)]
mod tests;

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;

use self::analysis::BootstrapAnalysis;
pub use self::evidence::{
    BootstrapEvidence, FenceCheck, extra_commits_at, find_unaccounted_members, find_unresolved_intents,
    is_in_latest_epoch, is_running_without_wsrep_status,
};
pub use self::first_deploy::prove_first_deploy;
pub use self::force_expiry::ForceExpiry;
pub use self::forced::{ForcedBootstrap, prove_forced, suggest_forced_bootstrap};
pub use self::reasons::{ForceRefused, HistoryDivergence, MemberBlocker, NoPositionHint, ProofNote};
pub use self::refusal::BootstrapRefused;
use crate::types::epoch::{
    Epoch, EpochHistory, ExcludedMember, ForkedHistory, format_excluded, isolated_group_name, merge_epoch_histories,
};
use crate::types::fence::BootstrapRequest;

impl BootstrapRequest {
    /// As the proof says; none for the very first deploy, which no order carries out.
    pub fn from_proof(proof: &BootstrapProof, epoch_id: Uuid) -> Option<BootstrapRequest> {
        (proof.rule() != ProofRule::FirstDeploy).then(|| BootstrapRequest {
            epoch_id,
            expected_position: proof.position(),
            proof: proof.to_string(),
            forced: proof.rule() == ProofRule::Forced,
            excluded: proof.excluded_members().to_vec(),
            epochs: proof.epoch_history().clone(),
            joint_bootstrap: None,
        })
    }

    /// What this member begins by it, in the cluster of this name, and the past from which that goes on; `own` is what
    /// it remembers of that itself.
    pub fn build_epoch(&self, member: &str, own_epochs: &EpochHistory, cluster: &str) -> (Epoch, EpochHistory) {
        let prior_epochs =
            merge_epoch_histories([own_epochs, &self.epochs]).unwrap_or_else(|ForkedHistory| own_epochs.clone());
        let (state_uuid, start_seqno) =
            self.expected_position.map_or((Uuid::NIL, 0), |position| (position.state_uuid(), position.seqno()));
        let next = prior_epochs.next_epoch(self.epoch_id, state_uuid, start_seqno, member);
        let isolated_group = || Some(isolated_group_name(cluster, self.epoch_id));
        let epoch = Epoch {
            proof: self.proof.clone(),
            excluded: self.excluded.clone(),
            group_name: if self.excluded.is_empty() { next.group_name } else { isolated_group() },
            ..next
        };
        (epoch, prior_epochs)
    }
}

/// That making this member primary loses nothing, or nothing but what a person left out knowingly.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BootstrapProof {
    rule: ProofRule,
    member: String,
    position: Option<Position>,
    method: BootstrapMethod,
    epoch_history: EpochHistory,
    notes: Vec<ProofNote>,
    excluded: Vec<ExcludedMember>,
}

/// The rules by which a bootstrap is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ProofRule {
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
pub enum BootstrapMethod {
    /// `mariadbd` is down on it, and is started with `--wsrep-new-cluster`.
    Bootstrap,
    /// `mariadbd` lives without quorum, and is promoted in place: no restart, a warm buffer pool (H7).
    Promote,
}

impl BootstrapProof {
    /// The rule.
    pub fn rule(&self) -> ProofRule {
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
    pub fn method(&self) -> BootstrapMethod {
        self.method
    }

    /// The incarnations that the new one goes on from: the member itself may not have heard of all.
    pub fn epoch_history(&self) -> &EpochHistory {
        &self.epoch_history
    }

    /// What a person should know besides.
    pub fn notes(&self) -> &[ProofNote] {
        &self.notes
    }

    /// What a person knowingly left out, and what may be lost with it.
    pub fn excluded_members(&self) -> &[ExcludedMember] {
        &self.excluded
    }
}

impl fmt::Display for BootstrapProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let member = self.member();
        let at = self.position().map(|p| format!(" at {p}")).unwrap_or_default();
        match self.rule() {
            ProofRule::FirstDeploy => {
                write!(f, "FirstDeploy: no member has data, and {member} is the designated first")
            }
            ProofRule::EveryMemberSeen => {
                write!(f, "EveryMemberSeen: all members are reachable, and none is ahead of {member}{at}")
            }
            ProofRule::LastToLeave => {
                write!(f, "LastToLeave: {member}{at} was the last to leave, after all others had left")
            }
            ProofRule::LastViewComplete => write!(
                f,
                "LastViewComplete: all members of the last primary view are there, so no member went on without them, \
                 and none is ahead of {member}{at}"
            ),
            ProofRule::Forced => write!(f, "Forced: an operator chose {member}{at}"),
        }?;
        match self.excluded_members() {
            [] => Ok(()),
            left_out => write!(f, "; left out: {}", format_excluded(left_out)),
        }
    }
}

/// Whether this may be done, by proof or by what a person decided.
pub fn check_bootstrap(
    evidence: &BootstrapEvidence,
    force: Option<&ForcedBootstrap>,
) -> Result<BootstrapProof, BootstrapRefused> {
    force.map_or_else(|| find_proof(evidence), |force| prove_forced(evidence, force))
}

/// The proof that there is, by the first rule that gives one: whom may an errand, or a member by itself,
/// make primary? Otherwise why not, in the words of the rule that asks for the least knowledge of files.
pub fn find_proof(evidence: &BootstrapEvidence) -> Result<BootstrapProof, BootstrapRefused> {
    evidence.check_no_primary_component()?;
    evidence.check_unreachable_members_are_down()?;
    evidence.check_members_ready()?;
    evidence.check_no_unresolved_intents()?;
    let analysis = BootstrapAnalysis::from_evidence(evidence)?;
    let refusal = match every_member_seen::prove_every_member_seen(&analysis) {
        Ok(proof) => return Ok(proof),
        Err(refusal) => refusal,
    };
    let partial_proof = last_to_leave::prove_last_to_leave(&analysis)
        .or_else(|_| last_view_complete::prove_last_view_complete(&analysis));
    partial_proof.map_err(|last| if matches!(last, BootstrapRefused::NotCaughtUp(_)) { last } else { refusal })
}
