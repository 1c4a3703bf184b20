//! Decides whether a member may be bootstrapped, and produces the proof. No other module makes this decision.
//!
//! A bootstrap (`--wsrep-new-cluster`) overrides Galera's quorum, and every other member then adopts the
//! bootstrapped member's state. Choosing the wrong member loses commits, and bootstrapping while a primary
//! component exists causes a split brain.
//!
//! # Invariants
//!
//! - **No bootstrap without a proof.** The fields of [`BootstrapProof`] are private, so only the rules in this folder
//!   can create one. A supervisor bootstraps only with its own proof, or on a [`BootstrapRequest`] that the coordinator
//!   built from one.
//! - **No second primary component.** Every rule refuses if a reachable member is primary. Once a cluster exists, the
//!   rules also refuse if an unreachable member shows any sign of life, unless the operator accepts that risk.
//! - **No lost commits.** The chosen member has the highest seqno of all reachable members, and none of them has
//!   diverged from the epoch history. Each rule adds its own argument for why no unreachable or emptied member can be
//!   ahead. Only `Forced` may leave commits behind, and only on members that the operator names.
//! - **The evidence stays true until the bootstrap.** The deciding evaluation uses [`FenceCheck::RequireFencedBy`]. A
//!   fenced member starts `mariadbd` only on the coordinator's command, so its position cannot change afterwards.
//! - **The release chooses the data.** The servers are stopped first, and the chosen member starts alone. Running nodes
//!   would leave the choice to Galera's state exchange, which does not prefer the highest seqno.
//! - **A node that missed the bootstrap cannot merge back.** The new epoch has its own Galera group name, so the node
//!   must restart, and pass the join rule.
//! - **The choice is deterministic.** The rules are pure functions and break all ties, so everyone who evaluates the
//!   same observations chooses the same member.
//!
//! # Rules
//!
//! | Rule | Condition | Why no other member is ahead |
//! |---|---|---|
//! | `first_deploy` | All members are empty, and this is BOSH's bootstrap instance | There are no commits yet |
//! | `every_member_seen` | All are reachable; each with data has a position or upper bound | All were compared |
//! | `last_to_leave` | The member was alone in the primary component when it shut down | All others left earlier |
//! | `last_view_complete` | Every member of the last primary view is reachable | A later view needs one of them |
//! | `forced` | The operator names the member and every possible loss | Not proven: the operator accepts the loss |
//!
//! `last_to_leave` and `last_view_complete` argue from Galera's quorum rules, which a bootstrap elsewhere would have
//! bypassed. Both therefore also need a majority of the members to be reachable and to have an epoch history. The
//! coordinator records a bootstrap on all fenced members before it happens, and any two majorities overlap, so one of
//! the reachable members would know of it. A forced bootstrap that fences only a minority breaks this argument, and its
//! proof carries the warning [`ProofNote::NoMajorityNotified`]. Both rules waive the majority for a member whose peers
//! are all new or deleted.
//!
//! A member that may have lost its disk blocks `every_member_seen`, unless the last view shows that it was not ahead.
//!
//! An upper bound on a member's position is enough for the comparison, but such a member is never chosen automatically.
//! The exception is a [DDL statement that has failed on every member](super::failed_ddl).
//!
//! # Other modules
//!
//! - `evidence`: the input of the rules, and their common preconditions.
//! - `analysis`, `candidate`: facts derived from the evidence, and the choice among the most advanced
//!   members.
//! - `bystander`: lets a proof do without a reachable member that cannot take part.
//! - `refusal`, `details`: the explanations shown when there is no proof.
//! - `force_expiry`: limits a forced bootstrap to a single use.
//! - [`plan`]: chooses between waiting, PC recovery and a bootstrap.

mod analysis;
mod bystander;
mod candidate;
mod details;
mod every_member_seen;
mod evidence;
mod first_deploy;
mod force_expiry;
mod forced;
mod last_to_leave;
mod last_view_complete;
pub mod plan;
mod refusal;
#[cfg(test)]
mod tests;

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;

use self::analysis::BootstrapAnalysis;
pub use self::bystander::BYSTANDER_GRACE_SECS;
pub use self::details::{ForcedBootstrapRefused, HistoryDivergence, MemberBlockerOrLoss, NoPositionHint, ProofNote};
pub use self::evidence::{
    BootstrapEvidence, FenceCheck, commits_outside_epoch_history, find_members_missing_from_config, is_in_latest_epoch,
    is_running_without_wsrep_status, members_with_unresolved_bootstrap_intent,
};
pub use self::first_deploy::prove_first_deploy;
pub use self::force_expiry::ForcedBootstrapExpiry;
pub use self::forced::{ForcedBootstrap, prove_forced, suggest_forced_bootstrap};
pub use self::refusal::BootstrapRefused;
use crate::types::epoch::{
    Epoch, EpochHistory, ExcludedMember, ForkedHistory, format_excluded, merge_epoch_histories, unique_group_name,
};
use crate::types::fence::BootstrapRequest;

impl BootstrapRequest {
    /// Builds the bootstrap request for `proof`. Returns `None` for `FirstDeploy`, which the supervisor carries out
    /// without a coordinator.
    pub fn from_proof(proof: &BootstrapProof, epoch_id: Uuid) -> Option<BootstrapRequest> {
        (proof.rule() != ProofRule::FirstDeploy).then(|| BootstrapRequest {
            epoch_id,
            expected_position: proof.position(),
            proof: proof.to_string(),
            forced: proof.rule() == ProofRule::Forced,
            failed_ddl_seqno: proof.notes().iter().find_map(|note| match note {
                ProofNote::DdlFailedEverywhere(seqno) => Some(*seqno),
                _ => None,
            }),
            excluded: proof.excluded_members().to_vec(),
            epochs: proof.epoch_history().clone(),
        })
    }

    /// Returns the epoch that `member` starts with this request, and the epoch history that precedes it.
    ///
    /// The history merges the request's epochs with `own_epochs`, or is `own_epochs` alone if the two have forked. The
    /// epoch gets a new Galera group name derived from `cluster`.
    pub fn build_epoch(&self, member: &str, own_epochs: &EpochHistory, cluster: &str) -> (Epoch, EpochHistory) {
        let prior_epochs =
            merge_epoch_histories([own_epochs, &self.epochs]).unwrap_or_else(|ForkedHistory| own_epochs.clone());
        let (state_uuid, start_seqno) =
            self.expected_position.map_or((Uuid::NIL, 0), |position| (position.state_uuid(), position.seqno()));
        let next = prior_epochs.next_epoch(self.epoch_id, state_uuid, start_seqno, member);
        let epoch = Epoch {
            proof: self.proof.clone(),
            excluded: self.excluded.clone(),
            failed_ddl_seqno: self.failed_ddl_seqno,
            group_name: Some(unique_group_name(cluster, self.epoch_id)),
            ..next
        };
        (epoch, prior_epochs)
    }
}

/// Proof that bootstrapping a given member loses no commits, except any whose loss the operator explicitly accepted.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BootstrapProof {
    rule: ProofRule,
    member: String,
    position: Option<Position>,
    epoch_history: EpochHistory,
    notes: Vec<ProofNote>,
    excluded: Vec<ExcludedMember>,
}

/// The rule that justifies a bootstrap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ProofRule {
    /// No member has data, so BOSH's bootstrap instance creates the cluster.
    FirstDeploy,
    /// Every configured member is reachable, and none is ahead of the chosen member.
    EveryMemberSeen,
    /// The chosen member was the last to leave the primary component, and shut down cleanly.
    LastToLeave,
    /// Every member of the last primary view is reachable, so no unreachable member can be ahead.
    LastViewComplete,
    /// The operator chose the member and accepted any possible data loss.
    Forced,
}

impl BootstrapProof {
    pub fn rule(&self) -> ProofRule {
        self.rule
    }

    /// Returns the name of the member to bootstrap.
    pub fn member(&self) -> &str {
        &self.member
    }

    /// Returns the chosen member's position; `None` on a first deploy or when a new state UUID is forced.
    pub fn position(&self) -> Option<Position> {
        self.position
    }

    /// Returns the epoch history that the new epoch extends. The chosen member's own copy may be less complete.
    pub fn epoch_history(&self) -> &EpochHistory {
        &self.epoch_history
    }

    pub fn notes(&self) -> &[ProofNote] {
        &self.notes
    }

    /// Returns the reachable members that the bootstrap leaves alone, because they cannot take part.
    pub fn bystanders(&self) -> impl Iterator<Item = &str> {
        self.notes.iter().filter_map(|note| match note {
            ProofNote::Bystander(member) => Some(member.as_str()),
            _ => None,
        })
    }

    /// Returns the members that a forced bootstrap excludes, each with the data that may be lost.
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
                write!(f, "FirstDeploy: no member has data, and {member} is the bootstrap instance")
            }
            ProofRule::EveryMemberSeen => {
                write!(f, "EveryMemberSeen: all members are reachable, and none is ahead of {member}{at}")
            }
            ProofRule::LastToLeave => {
                write!(f, "LastToLeave: {member}{at} was the last to leave, after all others had left")
            }
            ProofRule::LastViewComplete => write!(
                f,
                "LastViewComplete: all members of the last primary view are reachable, so no later view exists, \
                 and none is ahead of {member}{at}"
            ),
            ProofRule::Forced => write!(f, "Forced: an operator chose {member}{at}"),
        }?;
        match self.excluded_members() {
            [] => Ok(()),
            excluded => write!(f, "; excluded: {}", format_excluded(excluded)),
        }
    }
}

/// Returns a bootstrap proof: for the operator's choice if `force` is given, and from the automatic rules otherwise.
pub fn check_bootstrap(
    evidence: &BootstrapEvidence,
    force: Option<&ForcedBootstrap>,
) -> Result<BootstrapProof, BootstrapRefused> {
    force.map_or_else(|| find_automatic_proof(evidence), |force| prove_forced(evidence, force))
}

/// Returns the first automatic bootstrap proof that holds: `EveryMemberSeen`, `LastToLeave` or `LastViewComplete`.
///
/// If none holds, returns the refusal of `EveryMemberSeen`, which is the easiest to understand, unless
/// `LastViewComplete` failed with the more specific [`BootstrapRefused::NotCaughtUp`].
pub fn find_automatic_proof(evidence: &BootstrapEvidence) -> Result<BootstrapProof, BootstrapRefused> {
    evidence.check_no_primary_or_cluster_name_mismatch()?;
    evidence.check_unreachable_members_are_down()?;
    bystander::prove_without_bystanders(evidence).map_or_else(|| prove_with_all_reachable(evidence), Ok)
}

fn prove_with_all_reachable(evidence: &BootstrapEvidence) -> Result<BootstrapProof, BootstrapRefused> {
    evidence.check_members_supervised_fenced_and_readable()?;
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
