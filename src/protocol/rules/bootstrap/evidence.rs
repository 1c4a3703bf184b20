//! The input of the bootstrap rules, and the preconditions that they share.
//!
//! The automatic rules for an existing cluster are tried only if:
//!
//! - No reachable member is primary, and all have the same cluster name.
//! - No unreachable member shows a sign of life. It could be primary and serve clients.
//! - Every reachable member has a supervisor and a readable member state, and is fenced if [`FenceCheck`] requires it.
//!   A [bystander](super::bystander) is exempt.
//! - No bootstrap intent is unresolved. A coordinator records an intent on the other members before it bootstraps one.
//!   If the outcome is unknown, that member may have committed on its own, and no view or position of the other members
//!   would show it.

use std::collections::BTreeSet;

use galera::position::Position;
use galera::uuid::Uuid;

use super::details::{HistoryDivergence, MemberBlockerOrLoss};
use super::refusal::BootstrapRefused;
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::cluster_topology::{ClusterTopology, Member};
use crate::types::epoch::{self, EpochHistory, ExtraCommits, ForkedHistory};
use crate::types::observation::{Observation, PeerStatus, SqlProbe, SupervisorPhase};

/// Whether a bootstrap proof requires the reachable members to be fenced already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceCheck {
    /// Skip the fence check, to predict the result before any member is fenced.
    AssumeFenced,
    /// Require every reachable member to be fenced by this operation ID, and its `mariadbd` to be stopped.
    RequireFencedBy(Uuid),
}

/// A snapshot of all members' observations, on which the bootstrap rules are evaluated.
#[derive(Debug)]
pub struct BootstrapEvidence<'a> {
    pub(super) cluster: &'a ClusterTopology,
    pub(super) peers: &'a [PeerStatus],
    pub(super) reachable: Vec<&'a Observation>,
    pub(super) fence_check: FenceCheck,
    /// Members that have refused the coordinator's fence.
    pub(super) unfenceable: Vec<String>,
}

impl<'a> BootstrapEvidence<'a> {
    pub fn new(
        cluster: &'a ClusterTopology,
        peers: &'a [PeerStatus],
        fence_check: FenceCheck,
    ) -> BootstrapEvidence<'a> {
        BootstrapEvidence {
            cluster,
            peers,
            reachable: peers.iter().filter_map(PeerStatus::observation).collect(),
            fence_check,
            unfenceable: Vec::new(),
        }
    }

    pub fn with_unfenceable(self, unfenceable: Vec<String>) -> BootstrapEvidence<'a> {
        BootstrapEvidence { unfenceable, ..self }
    }

    pub(super) fn configured_member(&self, observation: &Observation) -> Option<&'a Member> {
        self.cluster.member(&observation.member.name)
    }

    /// Returns the members without an observation, each with the reason: configured members that are unreachable, and
    /// former members that were removed without leaving gracefully.
    pub(super) fn unreachable_or_removed_members(&self) -> Vec<(String, MemberBlockerOrLoss)> {
        let unreachable_reason = |member: &Member| {
            let peer = self.peers.iter().find(|v| v.member.name == member.name);
            match peer {
                None => Some(MemberBlockerOrLoss::NotPolled),
                Some(peer) => peer.unreachable_reason().map(MemberBlockerOrLoss::Unreachable),
            }
        };
        let expected = self.cluster.members.iter().filter_map(|m| Some((m.name.clone(), unreachable_reason(m)?)));
        expected.chain(self.members_missing_from_config()).collect()
    }

    pub(super) fn members_missing_from_config(&self) -> Vec<(String, MemberBlockerOrLoss)> {
        let members: Vec<(&str, &str)> = self.cluster.members.iter().map(|m| (&*m.name, &*m.id)).collect();
        find_members_missing_from_config(&self.reachable, &members)
    }

    /// Refuses if a member may have carried out an announced bootstrap, because it could then have commits that no
    /// other member knows of.
    pub(super) fn check_no_unresolved_intents(&self) -> Result<(), BootstrapRefused> {
        let unresolved = members_with_unresolved_bootstrap_intent(&self.reachable);
        let reachable =
            |(name, _): &(String, MemberBlockerOrLoss)| self.reachable.iter().any(|o| o.member.name == *name);
        let (reachable, unreachable): (Vec<_>, Vec<_>) = unresolved.into_iter().partition(reachable);
        match (unreachable.is_empty(), reachable.is_empty()) {
            (true, true) => Ok(()),
            (true, false) => Err(BootstrapRefused::PositionUnknown(reachable)),
            (false, _) => Err(BootstrapRefused::Unreachable(unreachable)),
        }
    }

    /// Returns whether `count` is more than half of the configured members. Exactly half is not a majority.
    pub(super) fn is_majority(&self, count: usize) -> bool {
        2 * count > self.cluster.members.len()
    }

    /// Returns whether a majority of the configured members is reachable and has a readable, non-empty epoch history.
    ///
    /// A member with an empty data directory counts if its epoch history survived. A member without a history, such as
    /// a new instance or one that lost its disk, would not know of a bootstrap forced on an unreachable member.
    pub(super) fn majority_has_epoch_history(&self) -> bool {
        self.is_majority(self.reachable.iter().filter(|o| o.member_state.has_reliable_epoch_history()).count())
    }

    /// Returns whether `survivor` is the only member that the cluster has left, and every other configured member is
    /// either new or deleted. No majority is then needed, because there is no other data to bootstrap from.
    ///
    /// A member counts as new if it never had data, or if its VM refuses connections on all ports. A timeout is not
    /// enough: an operator may have bootstrapped that member.
    pub(super) fn is_sole_member(&self, survivor: &Observation) -> bool {
        let state = &survivor.member_state;
        let is_new_or_deleted = |peer: &PeerStatus| match peer.observation() {
            Some(o) => o.never_had_data() && o.process.is_none(),
            None => peer.all_ports_refused() || state.known_member(&peer.member).is_some_and(|known| known.deleted),
        };
        let mut others = self.cluster.members.iter().filter(|m| m.name != survivor.member.name);
        state.has_no_remaining_peers(&survivor.member.id, &self.cluster.members)
            && others.all(|m| self.peers.iter().any(|v| v.member == *m && is_new_or_deleted(v)))
    }

    /// Refuses if a primary component exists or a member has a different cluster name. A forced bootstrap cannot
    /// override this check.
    pub(super) fn check_no_primary_or_cluster_name_mismatch(&self) -> Result<(), BootstrapRefused> {
        check_none_is_primary(self.reachable.iter().copied())?;
        self.check_no_arbitrator_in_primary()?;
        refuse_if_any(
            self.names_matching(|o| o.member.cluster_name != self.cluster.name),
            BootstrapRefused::ClusterNameMismatch,
        )
    }

    /// Refuses if a member of unknown state shows a sign of life: any response from its agent, an open Galera port, or
    /// a `mariadbd` that responds to clients.
    pub(super) fn check_unreachable_members_are_down(&self) -> Result<(), BootstrapRefused> {
        let alive: Vec<(String, MemberBlockerOrLoss)> = self
            .peers
            .iter()
            .filter_map(|v| {
                Some((
                    v.member.name.clone(),
                    v.sign_of_life().map(MemberBlockerOrLoss::MayBeRunning).or_else(|| serving_clients_blocker(v))?,
                ))
            })
            .collect();
        if alive.is_empty() { Ok(()) } else { Err(BootstrapRefused::MayBeAlive(alive)) }
    }

    /// Refuses unless every reachable member has a supervisor, reports its wsrep status if serving, is fenced if
    /// required, and can read its member state.
    pub(super) fn check_members_supervised_fenced_and_readable(&self) -> Result<(), BootstrapRefused> {
        refuse_if_any(self.names_matching(|o| o.supervisor.status().is_none()), BootstrapRefused::NoSupervisor)?;
        let silent = |o: &&Observation| {
            is_running_without_wsrep_status(o).then(|| (o.member.name.clone(), MemberBlockerOrLoss::NoWsrepStatus))
        };
        let silent: Vec<(String, MemberBlockerOrLoss)> = self.reachable.iter().filter_map(silent).collect();
        if !silent.is_empty() {
            return Err(BootstrapRefused::Unreachable(silent));
        }
        if let FenceCheck::RequireFencedBy(operation_id) = self.fence_check {
            self.check_all_fenced_and_stopped(operation_id)?;
        }
        let damage = |o: &&Observation| {
            Some((o.member.name.clone(), MemberBlockerOrLoss::StateUnreadable(o.member_state.read_error()?.to_owned())))
        };
        let damaged: Vec<(String, MemberBlockerOrLoss)> = self.reachable.iter().filter_map(damage).collect();
        if damaged.is_empty() { Ok(()) } else { Err(BootstrapRefused::PositionUnknown(damaged)) }
    }

    /// Refuses unless every reachable member is fenced by `operation_id` and runs no `mariadbd`.
    pub(super) fn check_all_fenced_and_stopped(&self, operation_id: Uuid) -> Result<(), BootstrapRefused> {
        refuse_if_any(self.names_matching(|o| !is_fenced_by(o, operation_id)), BootstrapRefused::NotFenced)?;
        refuse_if_any(self.names_matching(|o| o.process.is_some()), BootstrapRefused::Running)
    }

    /// Refuses if an arbitrator reports a primary component while a member is unreachable, since that member may be in
    /// it. If all members are reachable and none is primary, the arbitrator's report is stale and is ignored.
    fn check_no_arbitrator_in_primary(&self) -> Result<(), BootstrapRefused> {
        let voting = self.reachable.iter().flat_map(|o| &o.arbitrators).filter(|arbitrator| arbitrator.is_voting());
        let names: BTreeSet<String> = voting.map(|arbitrator| arbitrator.name.clone()).collect();
        if names.is_empty() || self.unreachable_or_removed_members().is_empty() {
            return Ok(());
        }
        Err(BootstrapRefused::PrimaryExists(names.into_iter().collect()))
    }

    fn names_matching(&self, predicate: impl Fn(&Observation) -> bool) -> Vec<String> {
        self.reachable.iter().filter(|o| predicate(o)).map(|o| o.member.name.clone()).collect()
    }
}

/// Returns the members that a reachable member expects or has shared a cluster with, but that are missing from
/// `members` (pairs of name and instance ID).
///
/// Members that left gracefully are omitted, because the cluster has all their commits. Any other may have been ahead.
pub fn find_members_missing_from_config(
    reachable: &[&Observation],
    members: &[(&str, &str)],
) -> Vec<(String, MemberBlockerOrLoss)> {
    let is_configured = |name: &str| members.iter().any(|(known, _)| *known == name);
    let departed =
        |name: &str| reachable.iter().any(|o| o.member_state.peers.gracefully_departed.iter().any(|d| d == name));
    let mut unaccounted: Vec<(String, MemberBlockerOrLoss)> = Vec::new();
    let mut add = |name: &str, blocker: MemberBlockerOrLoss| {
        if !unaccounted.iter().any(|(known, _)| known == name) {
            unaccounted.push((name.to_owned(), blocker));
        }
    };
    for observation in reachable {
        for name in observation.member.expected_members.iter().filter(|name| !is_configured(name) && !departed(name)) {
            add(name, MemberBlockerOrLoss::NotConfigured);
        }
        let gone = |id: &str| members.iter().all(|(_, known)| *known != id);
        // Trust only this member's own record of the departure. Another member's record may predate a rejoin.
        let left_gracefully = |name: &str| observation.member_state.peers.gracefully_departed.iter().any(|d| d == name);
        for known in observation
            .member_state
            .peers
            .known_members
            .iter()
            .filter(|known| gone(&known.instance_id) && !left_gracefully(&known.name))
        {
            // A new instance may have taken over the name; use the instance ID in that case.
            let label = if is_configured(&known.name) { &known.instance_id } else { &known.name };
            add(label, MemberBlockerOrLoss::RemovedWithoutLeaving);
        }
    }
    unaccounted
}

/// Returns the members that may have bootstrapped an epoch unknown to all reachable members: a coordinator announced
/// their bootstrap, and they are unreachable or their own state cannot rule it out.
pub fn members_with_unresolved_bootstrap_intent(reachable: &[&Observation]) -> Vec<(String, MemberBlockerOrLoss)> {
    let mut unresolved: Vec<(String, MemberBlockerOrLoss)> = Vec::new();
    // If no member has an epoch history yet, an empty history does not indicate lost state.
    let no_epoch_known = !reachable.iter().any(|o| o.member_state.has_reliable_epoch_history());
    for intent in reachable.iter().flat_map(|o| &o.member_state.bootstrap.intents) {
        let epoch_exists = reachable.iter().any(|o| o.member_state.epoch_history.contains(intent.epoch_id));
        let announced_member = reachable.iter().find(|o| {
            o.member.name == intent.bootstrap_member.name && o.member.id == intent.bootstrap_member.instance_id
        });
        // A member persists this flag before it starts mariadbd. Without the flag, the bootstrap never
        // happened.
        let has_started = |o: &&Observation| {
            o.member_state.bootstrap.progress.is_started()
                && o.member_state.pending_epoch().is_some_and(|b| b.id == intent.epoch_id)
        };
        let bootstrap_ruled_out = announced_member
            .is_some_and(|o| (o.member_state.has_reliable_epoch_history() || no_epoch_known) && !has_started(o));
        let name = &intent.bootstrap_member.name;
        if !epoch_exists && !bootstrap_ruled_out && unresolved.iter().all(|(known, _)| known != name) {
            unresolved.push((
                name.clone(),
                MemberBlockerOrLoss::UnresolvedIntent { member_reachable: announced_member.is_some() },
            ));
        }
    }
    unresolved
}

pub(super) fn is_fenced_by(observation: &Observation, operation_id: Uuid) -> bool {
    observation
        .supervisor
        .status()
        .and_then(|s| s.fence.as_ref())
        .is_some_and(|fence| fence.operation_id == operation_id)
}

/// Returns a blocker if the member's `mariadbd` responds to clients but rejects the agent's probe, so that its wsrep
/// state is unknown.
fn serving_clients_blocker(peer: &PeerStatus) -> Option<MemberBlockerOrLoss> {
    let observation = peer.observation()?;
    let answers = matches!(observation.sql, SqlProbe::TooManyConnections | SqlProbe::AccessDenied);
    (answers && observation.wsrep.is_none()).then_some(MemberBlockerOrLoss::ServingClients)
}

/// Returns whether the member's `mariadbd` is serving but reports no wsrep status. Such a server may be primary.
pub fn is_running_without_wsrep_status(observation: &Observation) -> bool {
    let runs = observation.process.as_ref().is_some_and(|p| !p.is_offline_run);
    observation.wsrep.is_none() && observation.supervisor.status().map_or(runs, |s| s.phase == SupervisorPhase::Serving)
}

/// Returns the reason why a member cannot be fenced or cannot report its position, if any. A forced bootstrap can still
/// exclude that member.
pub(super) fn fencing_blocker(observation: &Observation) -> Option<MemberBlockerOrLoss> {
    if is_running_without_wsrep_status(observation) {
        return Some(MemberBlockerOrLoss::RunningUnresponsive);
    }
    let Some(supervisor) = observation.supervisor.status() else {
        return Some(MemberBlockerOrLoss::NoSupervisor);
    };
    if let Some(damage) = observation.member_state.read_error() {
        return Some(MemberBlockerOrLoss::CommitsUnknownStateUnreadable(damage.to_owned()));
    }
    match supervisor.phase {
        SupervisorPhase::Preparing
        | SupervisorPhase::RecoveringPosition
        | SupervisorPhase::Starting
        | SupervisorPhase::Stopping => Some(MemberBlockerOrLoss::SupervisorBusy(supervisor.detail.clone())),
        SupervisorPhase::Waiting | SupervisorPhase::Fenced | SupervisorPhase::Serving => None,
    }
}

/// Merges the epoch histories of the reachable members, and refuses if they have forked.
pub(super) fn merge_epoch_histories(reachable: &[&Observation]) -> Result<EpochHistory, BootstrapRefused> {
    epoch::merge_epoch_histories(reachable.iter().map(|o| &o.member_state.epoch_history)).map_err(|ForkedHistory| {
        let newest = |o: &&Observation| Some((o.member.name.clone(), o.member_state.epoch_history.latest()?.clone()));
        BootstrapRefused::Diverged(Box::new(HistoryDivergence::ForkedEpochs(
            reachable.iter().filter_map(newest).collect(),
        )))
    })
}

/// Returns whether the member's data belongs to the latest epoch of `history`.
pub fn is_in_latest_epoch(observation: &Observation, history: &EpochHistory) -> bool {
    match history.latest() {
        _ if observation.member_state.data.divergence.is_some() => false,
        None => true,
        Some(newest) => {
            let state = &observation.member_state;
            let last = observation
                .position_status
                .upper_bound()
                .map_or(state.data.epoch_id, |position| state.epoch_id_at(position));
            last == Some(newest.id)
        }
    }
}

/// Returns the commits that a member at `position` has and that the epoch history `history` does not include.
pub fn commits_outside_epoch_history(
    observation: &Observation,
    position: Position,
    history: &EpochHistory,
) -> ExtraCommits {
    let state = &observation.member_state;
    history.commits_missing_from_cluster(position, state.epoch_id_at(position), &state.epoch_history)
}

/// Returns whether the member has commits that the cluster has already continued without: its join was refused, or an
/// operator excluded it.
pub(super) fn is_left_behind(observation: &Observation, history: &EpochHistory) -> bool {
    let data = &observation.member_state.data;
    let mut later_epochs = history.epochs().iter().rev().take_while(|epoch| Some(epoch.id) != data.epoch_id);
    let has_extra_commits = |at| commits_outside_epoch_history(observation, at, history) != ExtraCommits::None;
    let is_excluded = later_epochs.any(|epoch| epoch.excludes(&observation.member.name));
    (data.divergence.is_some() || is_excluded)
        && observation.position_status.upper_bound().is_some_and(has_extra_commits)
}

pub(super) fn check_none_is_primary<'a>(
    reachable: impl Iterator<Item = &'a Observation>,
) -> Result<(), BootstrapRefused> {
    match find_primary_components(reachable) {
        PrimaryComponents::None => Ok(()),
        PrimaryComponents::One(primary) => Err(BootstrapRefused::PrimaryExists(primary.members)),
        PrimaryComponents::Split(sides) => {
            Err(BootstrapRefused::SplitBrain(sides.into_iter().map(|p| p.members).collect()))
        }
    }
}

fn refuse_if_any(names: Vec<String>, refusal: fn(Vec<String>) -> BootstrapRefused) -> Result<(), BootstrapRefused> {
    if names.is_empty() { Ok(()) } else { Err(refusal(names)) }
}
