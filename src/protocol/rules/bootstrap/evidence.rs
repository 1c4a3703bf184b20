//! What the rules look at, and the gates that stand before all of them.

use std::collections::BTreeSet;

use galera::position::Position;
use galera::uuid::Uuid;

use super::reasons::{HistoryDivergence, MemberBlocker};
use super::refusal::BootstrapRefused;
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::epoch::{self, EpochHistory, ExtraCommits, ForkedHistory};
use crate::types::member::{ClusterTopology, Member};
use crate::types::observation::{Observation, PeerStatus, SqlProbe, SupervisorPhase};

/// What keeps the members that are looked at from starting meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceCheck {
    /// Nothing yet: the answer says what would be done once all that are seen are held.
    AssumeFenced,
    /// All that are seen are held by this order; nothing runs but what may be promoted.
    RequireFencedBy(Uuid),
}

/// The observations that the rules look at. They are frozen facts: whoever evaluates them finds the same.
#[derive(Debug)]
pub struct BootstrapEvidence<'a> {
    pub(super) cluster: &'a ClusterTopology,
    pub(super) peers: &'a [PeerStatus],
    pub(super) reachable: Vec<&'a Observation>,
    pub(super) fence_check: FenceCheck,
}

impl<'a> BootstrapEvidence<'a> {
    /// All expected members with what is seen of them.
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
        }
    }

    pub(super) fn configured_member(&self, observation: &Observation) -> Option<&'a Member> {
        self.cluster.member(&observation.member.name)
    }

    /// The members of which there is no observation, and why: the expected ones, and those that were part of the
    /// cluster and went without leaving it in order.
    pub(super) fn unreachable_members(&self) -> Vec<(String, MemberBlocker)> {
        let unreachable_reason = |member: &Member| {
            let peer = self.peers.iter().find(|v| v.member.name == member.name);
            match peer {
                None => Some(MemberBlocker::NotPolled),
                Some(peer) => peer.unreachable_reason().map(MemberBlocker::Unreachable),
            }
        };
        let expected = self.cluster.members.iter().filter_map(|m| Some((m.name.clone(), unreachable_reason(m)?)));
        expected.chain(self.unaccounted_members()).collect()
    }

    /// Members that somebody who is seen knows, and that this configuration does not have.
    pub(super) fn unaccounted_members(&self) -> Vec<(String, MemberBlocker)> {
        let members: Vec<(&str, &str)> = self.cluster.members.iter().map(|m| (&*m.name, &*m.id)).collect();
        find_unaccounted_members(&self.reachable, &members)
    }

    /// Nobody may have begun alone, with commits of its own since, of which only those were told that were held then.
    pub(super) fn check_no_unresolved_intents(&self) -> Result<(), BootstrapRefused> {
        let unresolved = find_unresolved_intents(&self.reachable);
        let reachable = |(name, _): &(String, MemberBlocker)| self.reachable.iter().any(|o| o.member.name == *name);
        let (reachable, unreachable): (Vec<_>, Vec<_>) = unresolved.into_iter().partition(reachable);
        match (unreachable.is_empty(), reachable.is_empty()) {
            (true, true) => Ok(()),
            (true, false) => Err(BootstrapRefused::PositionUnknown(reachable)),
            (false, _) => Err(BootstrapRefused::Unreachable(unreachable)),
        }
    }

    /// Whether so many are more than half of the expected members. Exactly half never is (Q12).
    pub(super) fn is_majority(&self, count: usize) -> bool {
        2 * count > self.cluster.members.len()
    }

    /// Whether most members are seen and remember which incarnations there were. One that is empty, or new to all of
    /// this, would not know of a bootstrap that was forced where nobody looks.
    pub(super) fn majority_has_epoch_history(&self) -> bool {
        self.is_majority(self.reachable.iter().filter(|o| o.member_state.has_reliable_epoch_history()).count())
    }

    /// Whether this member was the whole cluster until it stopped, and the deployment has grown since: each other one
    /// is seen with nothing, or nothing runs on its VM. Whoever only does not answer may serve by a person's word.
    pub(super) fn is_scale_out_from(&self, last: &Observation) -> bool {
        let is_new = |peer: &PeerStatus| match peer.observation() {
            Some(o) => o.never_had_data() && o.process.is_none(),
            None => peer.all_ports_refused(),
        };
        let others = || self.cluster.members.iter().filter(|m| m.name != last.member.name);
        last.member_state.always_single_node && others().all(|m| self.peers.iter().any(|v| v.member == *m && is_new(v)))
    }

    /// What no rule goes without, a person's neither: nobody is primary, and all are of one cluster.
    pub(super) fn check_no_primary_component(&self) -> Result<(), BootstrapRefused> {
        check_none_is_primary(self.reachable.iter().copied())?;
        self.check_no_arbitrator_in_primary()?;
        refuse_if_any(
            self.names_matching(|o| o.member.cluster_name != self.cluster.name),
            BootstrapRefused::ClusterNameMismatch,
        )
    }

    /// Whoever is not seen is off, or not there: an agent that answers in whatever way, or a group port that is open,
    /// is a member that lives.
    pub(super) fn check_unreachable_members_are_down(&self) -> Result<(), BootstrapRefused> {
        let alive: Vec<(String, MemberBlocker)> = self
            .peers
            .iter()
            .filter_map(|v| {
                Some((
                    v.member.name.clone(),
                    v.sign_of_life().map(MemberBlocker::MayBeRunning).or_else(|| serving_clients_blocker(v))?,
                ))
            })
            .collect();
        if alive.is_empty() { Ok(()) } else { Err(BootstrapRefused::MayBeAlive(alive)) }
    }

    /// What no proof goes without: whoever is looked at can be held, is, and says where it stands.
    pub(super) fn check_members_ready(&self) -> Result<(), BootstrapRefused> {
        refuse_if_any(self.names_matching(|o| o.supervisor.status().is_none()), BootstrapRefused::NoSupervisor)?;
        let silent = |o: &&Observation| {
            is_running_without_wsrep_status(o).then(|| (o.member.name.clone(), MemberBlocker::NoWsrepStatus))
        };
        let silent: Vec<(String, MemberBlocker)> = self.reachable.iter().filter_map(silent).collect();
        if !silent.is_empty() {
            return Err(BootstrapRefused::Unreachable(silent));
        }
        if let FenceCheck::RequireFencedBy(operation_id) = self.fence_check {
            self.check_all_fenced_by(operation_id)?;
        }
        let damage = |o: &&Observation| {
            Some((o.member.name.clone(), MemberBlocker::StateUnreadable(o.member_state.read_error.clone()?)))
        };
        let damaged: Vec<(String, MemberBlocker)> = self.reachable.iter().filter_map(damage).collect();
        if damaged.is_empty() { Ok(()) } else { Err(BootstrapRefused::PositionUnknown(damaged)) }
    }

    /// All that are seen are held by this order, and nothing runs but what may be promoted.
    pub(super) fn check_all_fenced_by(&self, operation_id: Uuid) -> Result<(), BootstrapRefused> {
        refuse_if_any(self.names_matching(|o| !is_fenced_by(o, operation_id)), BootstrapRefused::NotFenced)?;
        refuse_if_any(self.names_matching(|o| o.may_be_in_group() && !o.is_non_primary()), BootstrapRefused::Running)
    }

    /// An arbitrator in a primary component proves that there is one, with a member that is not seen. Where all
    /// members are seen, and none is primary, it only has not noticed yet: it never stands in their way.
    fn check_no_arbitrator_in_primary(&self) -> Result<(), BootstrapRefused> {
        let voting = self.reachable.iter().flat_map(|o| &o.arbitrators).filter(|arbitrator| arbitrator.is_voting());
        let names: BTreeSet<String> = voting.map(|arbitrator| arbitrator.name.clone()).collect();
        if names.is_empty() || self.unreachable_members().is_empty() {
            return Ok(());
        }
        Err(BootstrapRefused::PrimaryExists(names.into_iter().collect()))
    }

    fn names_matching(&self, predicate: impl Fn(&Observation) -> bool) -> Vec<String> {
        self.reachable.iter().filter(|o| predicate(o)).map(|o| o.member.name.clone()).collect()
    }
}

/// Members that somebody who is seen expects, or was together with, and that are not among these (names and ids). One
/// that left in order took nothing along; of any other it is not known what it had.
pub fn find_unaccounted_members(reachable: &[&Observation], members: &[(&str, &str)]) -> Vec<(String, MemberBlocker)> {
    let is_configured = |name: &str| members.iter().any(|(known, _)| *known == name);
    let departed =
        |name: &str| reachable.iter().any(|o| o.member_state.gracefully_departed_members.iter().any(|d| d == name));
    let mut unaccounted: Vec<(String, MemberBlocker)> = Vec::new();
    let mut add = |name: &str, blocker: MemberBlocker| {
        if !unaccounted.iter().any(|(known, _)| known == name) {
            unaccounted.push((name.to_owned(), blocker));
        }
    };
    for observation in reachable {
        for name in observation.member.expected_members.iter().filter(|name| !is_configured(name) && !departed(name)) {
            add(name, MemberBlocker::NotConfigured);
        }
        let gone = |id: &str| members.iter().all(|(_, known)| *known != id);
        // By the word of the one that was together with it: what another one heard may be older than that.
        let left_gracefully =
            |name: &str| observation.member_state.gracefully_departed_members.iter().any(|d| d == name);
        for known in observation
            .member_state
            .last_known_members
            .iter()
            .filter(|known| gone(&known.instance_id) && !left_gracefully(&known.name))
        {
            // Another instance may have its name by now.
            let label = if is_configured(&known.name) { &known.instance_id } else { &known.name };
            add(label, MemberBlocker::RemovedWithoutLeaving);
        }
    }
    unaccounted
}

/// Members that may have begun an incarnation that nobody who is seen has: they were ordered to, as others were told,
/// and are not seen, or do not remember.
pub fn find_unresolved_intents(reachable: &[&Observation]) -> Vec<(String, MemberBlocker)> {
    let mut unresolved: Vec<(String, MemberBlocker)> = Vec::new();
    // In a cluster that nobody has written down yet, to know no incarnation is no sign of a memory that is lost.
    let no_epoch_known = !reachable.iter().any(|o| o.member_state.has_reliable_epoch_history());
    for intent in reachable.iter().flat_map(|o| &o.member_state.bootstrap_intents) {
        let epoch_exists = reachable.iter().any(|o| o.member_state.epoch_history.contains(intent.epoch_id));
        let announcer = reachable.iter().find(|o| {
            o.member.name == intent.bootstrap_member.name && o.member.id == intent.bootstrap_member.instance_id
        });
        // What was only intended has come to nothing: before anything is started, or asked of Galera, it is begun.
        let has_started = |o: &&Observation| {
            o.member_state.bootstrap_or_pc_recovery_started
                && o.member_state.pending_epoch.as_ref().is_some_and(|b| b.id == intent.epoch_id)
        };
        let announcer_rules_it_out = announcer
            .is_some_and(|o| (o.member_state.has_reliable_epoch_history() || no_epoch_known) && !has_started(o));
        let name = &intent.bootstrap_member.name;
        if !epoch_exists && !announcer_rules_it_out && unresolved.iter().all(|(known, _)| known != name) {
            unresolved.push((name.clone(), MemberBlocker::UnresolvedIntent { outcome_unknown: announcer.is_some() }));
        }
    }
    unresolved
}

/// Whether this order holds the member.
pub(super) fn is_fenced_by(observation: &Observation, operation_id: Uuid) -> bool {
    observation
        .supervisor
        .status()
        .and_then(|s| s.fence.as_ref())
        .is_some_and(|fence| fence.operation_id == operation_id)
}

/// Its server answers clients, and none of them learns what it is.
fn serving_clients_blocker(peer: &PeerStatus) -> Option<MemberBlocker> {
    let observation = peer.observation()?;
    let answers = matches!(observation.sql, SqlProbe::TooManyConnections | SqlProbe::AccessDenied);
    (answers && observation.wsrep.is_none()).then_some(MemberBlocker::ServingClients)
}

/// Whether its server serves or served, and does not say what it is: it may be primary.
pub fn is_running_without_wsrep_status(observation: &Observation) -> bool {
    let runs = observation.process.as_ref().is_some_and(|p| !p.is_offline_run);
    observation.wsrep.is_none() && observation.supervisor.status().map_or(runs, |s| s.phase == SupervisorPhase::Serving)
}

/// What of this member keeps it from being held, or from saying where it stands. A person may leave it out all the
/// same.
pub(super) fn fencing_blocker(observation: &Observation) -> Option<MemberBlocker> {
    if is_running_without_wsrep_status(observation) {
        return Some(MemberBlocker::RunningUnresponsive);
    }
    let Some(supervisor) = observation.supervisor.status() else {
        return Some(MemberBlocker::NoSupervisor);
    };
    if let Some(damage) = &observation.member_state.read_error {
        return Some(MemberBlocker::CommitsUnknownStateUnreadable(damage.clone()));
    }
    match supervisor.phase {
        SupervisorPhase::Preparing
        | SupervisorPhase::RecoveringPosition
        | SupervisorPhase::Starting
        | SupervisorPhase::Stopping => Some(MemberBlocker::SupervisorBusy(supervisor.detail.clone())),
        SupervisorPhase::Waiting | SupervisorPhase::Fenced | SupervisorPhase::Serving => None,
    }
}

/// The one past that all that are seen remember.
pub(super) fn merge_epoch_histories(reachable: &[&Observation]) -> Result<EpochHistory, BootstrapRefused> {
    epoch::merge_epoch_histories(reachable.iter().map(|o| &o.member_state.epoch_history)).map_err(|ForkedHistory| {
        let newest = |o: &&Observation| Some((o.member.name.clone(), o.member_state.epoch_history.latest()?.clone()));
        BootstrapRefused::Diverged(Box::new(HistoryDivergence::ForkedEpochs(
            reachable.iter().filter_map(newest).collect(),
        )))
    })
}

/// Whether the member's data is of the newest incarnation of this past.
pub fn is_in_latest_epoch(observation: &Observation, history: &EpochHistory) -> bool {
    match history.latest() {
        _ if observation.member_state.diverged => false,
        None => true,
        Some(newest) => {
            let state = &observation.member_state;
            let last = observation
                .position_status
                .upper_bound()
                .map_or(state.own_epoch_id, |position| state.epoch_id_at(position));
            last == Some(newest.id)
        }
    }
}

/// What of this position of a member a past lacks.
pub fn extra_commits_at(observation: &Observation, position: Position, history: &EpochHistory) -> ExtraCommits {
    let state = &observation.member_state;
    history.extra_commits(position, state.epoch_id_at(position), &state.epoch_history)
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
