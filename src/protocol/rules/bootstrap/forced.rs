//! The `Forced` proof: the operator chooses the member to bootstrap and accepts each possible data loss by name.
//!
//! Forcing never overrides a visible primary component, and never deletes data. The new epoch records the excluded
//! members, and the join rule keeps their extra commits on their disks.

use std::cmp::Reverse;
use std::fmt;

use galera::position::Position;

use super::analysis::BootstrapAnalysis;
use super::details::{ForcedBootstrapRefused, MemberBlockerOrLoss, NoPositionHint, ProofNote};
use super::evidence::{
    BootstrapEvidence, FenceCheck, commits_outside_epoch_history, fencing_blocker, is_fenced_by,
    is_running_without_wsrep_status, members_with_unresolved_bootstrap_intent, merge_epoch_histories,
};
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule, find_automatic_proof};
use crate::types::cluster_topology::ClusterTopology;
use crate::types::epoch::{EpochHistory, ExcludedMember, ExtraCommits};
use crate::types::observation::{Observation, PeerStatus, PollResult};
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

/// The operator's arguments for a forced bootstrap.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct ForcedBootstrap {
    /// Name of the member to bootstrap.
    pub node: String,
    /// Members whose commits the operator accepts losing (`--accept-missing`).
    pub accept_missing: Vec<String>,
    /// Members that the operator excludes although they may be running and serving clients (`--accept-alive`).
    pub accept_alive: Vec<String>,
    /// Members whose data a backup restore replaces. Each must be fenced and record the new epoch; otherwise it could
    /// bootstrap the old data when the restored member is unreachable.
    pub replaced_by_restore: Vec<String>,
    /// Whether to start a new state UUID, for data without a Galera position such as a restored backup.
    pub new_state_uuid: bool,
}

impl fmt::Display for ForcedBootstrap {
    /// Formats the choice as command-line arguments for `galera-ctl bootstrap`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.node)?;
        if self.new_state_uuid {
            f.write_str(" --new-state-uuid")?;
        }
        self.accept_missing.iter().try_for_each(|name| write!(f, " --accept-missing {name}"))?;
        self.accept_alive.iter().try_for_each(|name| write!(f, " --accept-alive {name}"))
    }
}

impl ForcedBootstrap {
    /// Returns an error if `node` or an `accept_alive` name is not a configured member, or if `node` is also excluded.
    pub fn find_member_name_error(&self, cluster: &ClusterTopology) -> Option<ForcedBootstrapRefused> {
        let mut named = [&self.node].into_iter().chain(&self.accept_alive);
        if let Some(unknown_name) = named.find(|name| cluster.member(name).is_none()) {
            return Some(unknown_member_error(unknown_name, cluster));
        }
        self.accepts_loss_of(&self.node).then(|| ForcedBootstrapRefused::ChosenMemberExcluded(self.node.clone()))
    }

    /// Returns an error if an `accept_missing` name is unknown. A former member that may still have commits is a valid
    /// name.
    fn find_unknown_accepted_member(&self, evidence: &BootstrapEvidence) -> Option<ForcedBootstrapRefused> {
        let gone: Vec<(String, MemberBlockerOrLoss)> = evidence
            .members_missing_from_config()
            .into_iter()
            .chain(members_with_unresolved_bootstrap_intent(&evidence.reachable))
            .collect();
        let known = |name: &String| evidence.cluster.member(name).is_some() || gone.iter().any(|(n, _)| n == name);
        let unknown_name = self.accept_missing.iter().find(|name| !known(name))?;
        Some(unknown_member_error(unknown_name, evidence.cluster))
    }

    /// Returns an error listing the members that a backup restore replaces but that cannot be fenced, if any.
    pub fn find_unfenceable_restore_members(&self, reachable: &[&Observation]) -> Option<ForcedBootstrapRefused> {
        let can_be_fenced =
            |name: &String| reachable.iter().any(|o| o.member.name == *name && fencing_blocker(o).is_none());
        let unfenceable: Vec<String> =
            self.replaced_by_restore.iter().filter(|name| !can_be_fenced(name)).cloned().collect();
        (!unfenceable.is_empty()).then_some(ForcedBootstrapRefused::RestoreMembersNotFenceable(unfenceable))
    }

    /// Returns whether the coordinator should ignore `peer`: the operator excluded it, and it cannot be fenced or
    /// cannot report its position.
    pub fn is_excluded_and_unfenceable(&self, peer: &PeerStatus) -> bool {
        self.accepts_loss_of(&peer.member.name) && peer.observation().is_some_and(|o| fencing_blocker(o).is_some())
    }

    /// Returns whether the operator listed `name` in `--accept-missing` or `--accept-alive`.
    pub fn accepts_loss_of(&self, name: &str) -> bool {
        self.accept_missing.iter().chain(&self.accept_alive).any(|accepted| accepted == name)
    }
}

/// Validates a forced bootstrap and returns its proof. The operator must name every member that may have commits which
/// the chosen member lacks.
///
/// If an automatic rule chooses the same member, returns that rule's proof, which excludes no member. Otherwise the
/// proof excludes each member that may have extra commits or cannot be fenced. The bootstrap does not wait for such a
/// member to become ready, because the operator has already accepted the loss of its data.
pub fn prove_forced(evidence: &BootstrapEvidence, force: &ForcedBootstrap) -> Result<BootstrapProof, BootstrapRefused> {
    if let Some(reason) =
        force.find_member_name_error(evidence.cluster).or_else(|| force.find_unknown_accepted_member(evidence))
    {
        return Err(BootstrapRefused::CannotForce(Box::new(reason)));
    }
    evidence.check_no_primary_or_cluster_name_mismatch()?;
    // Prefer an automatic proof if it chooses the same member.
    if let Ok(proof) = find_automatic_proof(evidence)
        && proof.member() == force.node
    {
        return Ok(proof);
    }
    if let Some(reason) = force.find_unfenceable_restore_members(&evidence.reachable) {
        return Err(BootstrapRefused::CannotForce(Box::new(reason)));
    }
    check_live_members_accepted(evidence, force)?;
    check_no_unfenced_member_starting(evidence, force)?;
    let node = validate_chosen_member(evidence, force)?;
    let chosen = node.position_status.upper_bound();
    let losses = potential_losses(evidence, chosen, force);
    let is_accepted = |name: &String| {
        force.accepts_loss_of(name)
            || force.replaced_by_restore.contains(name) && !has_restored_data(evidence, node, name)
    };
    let missing: Vec<(String, MemberBlockerOrLoss)> =
        losses.iter().filter(|(name, _)| !is_accepted(name)).cloned().collect();
    if !missing.is_empty() {
        return Err(BootstrapRefused::LossNotAccepted(missing));
    }
    if let FenceCheck::RequireFencedBy(operation_id) = evidence.fence_check {
        let peers = peers_not_skipped(evidence, force);
        BootstrapEvidence::new(evidence.cluster, &peers, evidence.fence_check)
            .check_all_fenced_and_stopped(operation_id)?;
    }
    // The members that can be fenced record the bootstrap intent before the bootstrap.
    let notified: Vec<&str> = evidence
        .reachable
        .iter()
        .filter(|o| !(force.accepts_loss_of(&o.member.name) && fencing_blocker(o).is_some()))
        .map(|o| o.member.name.as_str())
        .collect();
    let minority_note = (!evidence.is_majority(notified.len())).then(|| {
        let names = evidence.cluster.members.iter().map(|member| member.name.clone());
        let not_notified = names.filter(|name| !notified.contains(&name.as_str())).collect();
        ProofNote::NoMajorityNotified { bootstrapped: force.node.clone(), not_notified }
    });
    Ok(BootstrapProof {
        rule: ProofRule::Forced,
        member: force.node.clone(),
        position: chosen.filter(|_| !force.new_state_uuid),
        epoch_history: epoch_history_for(evidence, node),
        notes: forced_proof_notes(node, minority_note),
        excluded: losses
            .into_iter()
            .map(|(member, loss)| ExcludedMember { member, possible_loss: loss.to_string() })
            .collect(),
    })
}

/// Returns whether member `name` has already received the backup restored on `node`. If so, its data is newer than the
/// restore, and the restore does not authorize discarding it.
fn has_restored_data(evidence: &BootstrapEvidence, node: &Observation, name: &str) -> bool {
    let member = evidence.reachable.iter().find(|o| o.member.name == name);
    member.zip(node.member_state.epoch_history.last_backup_restore()).is_some_and(|(o, restored)| {
        let last_epoch =
            o.member_state.epoch_history.epochs().iter().find(|epoch| Some(epoch.id) == o.member_state.data.epoch_id);
        [o.position_status.upper_bound().map(Position::state_uuid), last_epoch.map(|epoch| epoch.state_uuid)]
            .contains(&Some(restored.state_uuid))
    })
}

fn forced_proof_notes(node: &Observation, minority_note: Option<ProofNote>) -> Vec<ProofNote> {
    let torn = matches!(
        node.position_status,
        PositionStatus::Unknown {
            reason: UnknownPositionReason::SstNotSynced | UnknownPositionReason::JoinInterrupted,
            ..
        }
    );
    minority_note.into_iter().chain(torn.then_some(ProofNote::DataMayBeTorn)).collect()
}

fn unknown_member_error(unknown_name: &str, cluster: &ClusterTopology) -> ForcedBootstrapRefused {
    ForcedBootstrapRefused::UnknownMember(
        unknown_name.to_owned(),
        cluster.members.iter().map(|m| m.name.clone()).collect(),
    )
}

fn peers_not_skipped(evidence: &BootstrapEvidence, force: &ForcedBootstrap) -> Vec<PeerStatus> {
    let is_skipped = |v: &PeerStatus| {
        let is_unfenced = || match (evidence.fence_check, v.observation()) {
            // An excluded member that could not be fenced stays skipped, even if it has become ready since.
            (FenceCheck::RequireFencedBy(operation_id), Some(o)) => !is_fenced_by(o, operation_id),
            _ => false,
        };
        force.is_excluded_and_unfenceable(v) || force.accepts_loss_of(&v.member.name) && is_unfenced()
    };
    evidence.peers.iter().filter(|v| !is_skipped(v)).cloned().collect()
}

/// Refuses if a member of unknown state may be running and is not listed in `--accept-alive`. That member could be
/// primary and serve clients.
fn check_live_members_accepted(evidence: &BootstrapEvidence, force: &ForcedBootstrap) -> Result<(), BootstrapRefused> {
    match evidence.check_unreachable_members_are_down() {
        Err(BootstrapRefused::MayBeAlive(alive)) => {
            let unnamed: Vec<_> = alive.into_iter().filter(|(name, _)| !force.accept_alive.contains(name)).collect();
            if unnamed.is_empty() { Ok(()) } else { Err(BootstrapRefused::MayBeAlive(unnamed)) }
        }
        other => other,
    }
}

/// Refuses if an unfenced member is starting `mariadbd`, because PC recovery could make it primary at any moment.
fn check_no_unfenced_member_starting(
    evidence: &BootstrapEvidence,
    force: &ForcedBootstrap,
) -> Result<(), BootstrapRefused> {
    let FenceCheck::RequireFencedBy(operation_id) = evidence.fence_check else { return Ok(()) };
    let is_starting_unfenced = |o: &&&Observation| {
        o.is_server_starting() && !is_fenced_by(o, operation_id) && !force.accept_alive.contains(&o.member.name)
    };
    let found: Vec<(String, MemberBlockerOrLoss)> = evidence
        .reachable
        .iter()
        .filter(is_starting_unfenced)
        .map(|o| (o.member.name.clone(), MemberBlockerOrLoss::StartingUnfenced))
        .collect();
    if found.is_empty() { Ok(()) } else { Err(BootstrapRefused::MayBeAlive(found)) }
}

fn validate_chosen_member<'a>(
    evidence: &BootstrapEvidence<'a>,
    force: &ForcedBootstrap,
) -> Result<&'a Observation, BootstrapRefused> {
    let refuse = |reason| Err(BootstrapRefused::CannotForce(Box::new(reason)));
    let node = &force.node;
    let Some(observation) = evidence.reachable.iter().find(|o| o.member.name == *node).copied() else {
        return refuse(ForcedBootstrapRefused::Unreachable(node.clone()));
    };
    // An unreadable member state does not block the chosen member: the operator vouches for its data.
    if let Some(reason) = fencing_blocker(observation).filter(|_| observation.member_state.read_error().is_none()) {
        return refuse(ForcedBootstrapRefused::ChosenMemberNotReady(node.clone(), reason));
    }
    match (observation.position_status.upper_bound(), force.new_state_uuid) {
        (Some(_), false) => Ok(observation),
        (Some(position), true) => refuse(ForcedBootstrapRefused::HasPosition(node.clone(), position)),
        (None, true)
            if has_usable_datadir(observation)
                || !evidence.reachable.iter().any(|o| has_usable_datadir(o)) && !observation.disk.has_data() =>
        {
            Ok(observation)
        }
        (None, _) => {
            let hint = match (has_usable_datadir(observation), observation.disk.has_data()) {
                (true, _) => NoPositionHint::UseNewStateUuid,
                (false, true) => NoPositionHint::IncompleteSst,
                (false, false) => NoPositionHint::OthersHaveData,
            };
            refuse(ForcedBootstrapRefused::NoPosition {
                node: node.clone(),
                position: observation.position_status.clone(),
                hint,
            })
        }
    }
}

/// Returns the epoch history that a forced bootstrap of `node` extends: the merged history of the reachable members, or
/// the member's own if its data has diverged from that.
fn epoch_history_for(evidence: &BootstrapEvidence, node: &Observation) -> EpochHistory {
    let contains_node_data = |history: &EpochHistory| {
        node.position_status
            .upper_bound()
            .is_none_or(|at| commits_outside_epoch_history(node, at, history) == ExtraCommits::None)
    };
    merge_epoch_histories(&evidence.reachable)
        .ok()
        .filter(contains_node_data)
        .unwrap_or_else(|| node.member_state.epoch_history.clone())
}

/// Returns whether the data directory holds a complete database, with or without a known position.
fn has_usable_datadir(observation: &Observation) -> bool {
    observation.disk.has_data()
        && !observation.position_status.is_datadir_empty()
        && !observation.position_status.is_partial_sst()
}

/// Returns the members that may have commits which a cluster bootstrapped at `chosen` would lack, each with the
/// possible loss.
fn potential_losses(
    evidence: &BootstrapEvidence,
    chosen: Option<Position>,
    force: &ForcedBootstrap,
) -> Vec<(String, MemberBlockerOrLoss)> {
    let node = evidence.reachable.iter().find(|o| o.member.name == force.node);
    let history = node.map(|o| &o.member_state.epoch_history);
    // In these two cases the point of divergence is unknown, so any other member with data may have extra commits.
    let unknown_divergence = |other: &Observation| {
        let state = &node.filter(|_| other.position_status.upper_bound().is_some())?.member_state;
        let (name, position) = (force.node.clone(), other.position_status.clone());
        if state.origin.unrecorded_bootstrap_view.is_some() {
            Some(MemberBlockerOrLoss::DivergedAtManualBootstrap(name, position))
        } else {
            state.data.is_inconsistent().then_some(MemberBlockerOrLoss::DiffersFromInconsistentMember(name))
        }
    };
    let others = evidence.cluster.members.iter().filter(|m| m.name != force.node);
    let losses = others.filter_map(|m| {
        let loss = match evidence.reachable.iter().find(|o| o.member.name == m.name) {
            Some(other) => fencing_blocker(other).or_else(|| {
                let extra_commits = |position| {
                    history
                        .map_or(ExtraCommits::None, |history| commits_outside_epoch_history(other, position, history))
                };
                potential_loss_on(evidence, chosen, other, extra_commits).or_else(|| unknown_divergence(other))
            })?,
            None => MemberBlockerOrLoss::CommitsUnknownUnreachable,
        };
        Some((m.name.clone(), loss))
    });
    let mut losses: Vec<(String, MemberBlockerOrLoss)> = losses.chain(evidence.members_missing_from_config()).collect();
    // Add members that may have bootstrapped and have since been removed or lost their state.
    for (name, reason) in members_with_unresolved_bootstrap_intent(&evidence.reachable) {
        if name != force.node && losses.iter().all(|(known, _)| *known != name) {
            losses.push((name, reason));
        }
    }
    losses
}

/// Suggests the forced bootstrap that excludes the fewest members, preferring the highest seqno among equals. Suggests
/// a new state UUID only as a last resort, and returns `None` if no choice is advisable.
pub fn suggest_forced_bootstrap(evidence: &BootstrapEvidence) -> Option<ForcedBootstrap> {
    // A running server without wsrep status may be primary, so suggest nothing.
    if evidence.reachable.iter().any(|o| is_running_without_wsrep_status(o)) {
        return None;
    }
    // After a backup restore, members that do not know its epoch hold data that the operator chose to discard. Suggest
    // them only if the restored data has been lost since.
    let history = merge_epoch_histories(&evidence.reachable).unwrap_or_default();
    let knows_restore = |o: &Observation| {
        history
            .last_backup_restore()
            .is_none_or(|restore_epoch| o.member_state.epoch_history.contains(restore_epoch.id))
    };
    let restored_data_exists = evidence.reachable.iter().any(|o| has_usable_datadir(o) && knows_restore(o));
    let choice = |o: &&Observation, new_state_uuid: bool| {
        if restored_data_exists && !knows_restore(o) {
            return None;
        }
        let force = ForcedBootstrap { node: o.member.name.clone(), new_state_uuid, ..ForcedBootstrap::default() };
        match prove_forced(evidence, &force) {
            Err(BootstrapRefused::LossNotAccepted(missing)) => {
                Some(ForcedBootstrap { accept_missing: missing.into_iter().map(|(name, _)| name).collect(), ..force })
            }
            Ok(_) => Some(force),
            Err(_) => None,
        }
    };
    let index = |force: &ForcedBootstrap| evidence.cluster.member(&force.node).map_or(u32::MAX, |m| m.index);
    let observation_of = |force: &ForcedBootstrap| evidence.reachable.iter().find(|o| o.member.name == force.node);
    let seqno = |force: &ForcedBootstrap| {
        observation_of(force).and_then(|o| o.position_status.upper_bound()).map_or(0, Position::seqno)
    };
    let least_loss = |new_state_uuid: bool| {
        let choices = evidence.reachable.iter().filter_map(|o| choice(o, new_state_uuid));
        choices.min_by_key(|force| (force.accept_missing.len(), Reverse(seqno(force)), index(force)))
    };
    // A new state UUID abandons all existing data. Do not suggest it while an agent or a position may appear shortly.
    let may_answer_soon = |peer: &PeerStatus| match &peer.poll_result {
        PollResult::Ok(o) => {
            o.retries_position_recovery_soon()
                || matches!(
                    o.position_status,
                    PositionStatus::Unknown {
                        reason: UnknownPositionReason::RecoveryFailed | UnknownPositionReason::NotRecoveredYet,
                        ..
                    }
                )
        }
        PollResult::ConnectionRefused
        | PollResult::WrongInstance(_)
        | PollResult::InvalidResponse(_)
        | PollResult::UnknownFormat(_) => true,
        PollResult::NoResponse(_) => false,
    };
    let new_state_uuid = || least_loss(true).filter(|_| !evidence.peers.iter().any(may_answer_soon));
    least_loss(false).or_else(new_state_uuid)
}

/// Returns the data on `other` that a cluster bootstrapped at `chosen` may lack, or `None` if nothing can be lost.
fn potential_loss_on(
    evidence: &BootstrapEvidence,
    chosen: Option<Position>,
    other: &Observation,
    extra_commits: impl Fn(Position) -> ExtraCommits,
) -> Option<MemberBlockerOrLoss> {
    match (&other.position_status, other.position_status.upper_bound(), chosen) {
        (_, Some(position), Some(chosen)) if position.state_uuid() == chosen.state_uuid() => {
            // Report the larger count: commits excluded by an earlier bootstrap, or commits beyond the chosen position.
            let diverged_count = match extra_commits(position) {
                ExtraCommits::Present { count, .. } => count,
                ExtraCommits::None => 0,
            };
            let transactions = diverged_count.max(position.seqno().saturating_sub(chosen.seqno()));
            (transactions > 0).then_some(MemberBlockerOrLoss::ExtraCommits(transactions, position))
        }
        (_, Some(position), _) => Some(MemberBlockerOrLoss::StateUuidMismatch(position)),
        _ if other.position_status.is_datadir_empty() => {
            (!last_view_covers_all_commits(evidence)).then_some(MemberBlockerOrLoss::DiskLost)
        }
        _ if other.position_status.is_partial_sst() => None,
        (position @ (PositionStatus::Unknown { .. } | PositionStatus::Known { .. } | PositionStatus::Empty), ..) => {
            Some(MemberBlockerOrLoss::PositionInconclusive(position.clone()))
        }
    }
}

fn last_view_covers_all_commits(evidence: &BootstrapEvidence) -> bool {
    // An unresolved bootstrap intent means that a later view may exist.
    evidence.check_no_unresolved_intents().is_ok()
        && BootstrapAnalysis::from_evidence(evidence).is_ok_and(|analysis| analysis.last_view_covers_all_commits())
}
