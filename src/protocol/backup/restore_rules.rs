//! May the whole cluster go back to a backup, and what does each member lose by it?

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use galera::position::Position;
use galera::uuid::Uuid;

use super::manifest::BackupManifest;
use crate::format::{format_bytes, format_names};
use crate::maintenance::{ActionInitiator, ActiveMaintenance, ClusterMaintenance, GatedAction, check_action_allowed};
use crate::rules::bootstrap::{
    ForcedBootstrap, extra_commits_at, find_unaccounted_members, find_unresolved_intents,
    is_running_without_wsrep_status,
};
use crate::types::epoch::{Epoch, EpochHistory, ExtraCommits, merge_epoch_histories};
use crate::types::member::{ClusterTopology, Member};
use crate::types::observation::{Observation, PeerStatus};

/// What a person has said.
#[derive(Debug, Clone, Default)]
pub struct RestoreConsent {
    /// Members that serve are to be stopped.
    pub stop_cluster: bool,
    /// These cannot be reached, and are left out.
    pub accept_missing: Vec<String>,
    /// It holds only while the cluster has this history. A restore begins another one, so that a decision that stays
    /// in a manifest is carried out once.
    pub only_state_uuid: Option<Uuid>,
}

/// Why the cluster does not go back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreRefused {
    /// The decision is about another history than this one.
    StateUuidChanged(Uuid),
    /// Maintenance is on.
    Maintenance(Box<ActiveMaintenance>),
    /// This member cannot be stopped, and may run.
    MemberMayBeRunning(String),
    /// These cannot be given orders.
    MembersUnreachable(Vec<String>),
    /// These were taken out of the deployment without leaving in order.
    MembersRemoved(Vec<String>),
    /// These serve clients.
    ClusterServing(Vec<String>),
    /// This member has so many bytes free, and needs so many.
    InsufficientSpace(String, u64, u64),
}

impl Display for RestoreRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StateUuidChanged(current_uuid) => {
                write!(
                    f,
                    "this decision is about another history, and may be carried out already. The cluster's is {current_uuid}"
                )
            }
            Self::Maintenance(reason) => reason.fmt(f),
            Self::MemberMayBeRunning(name) => {
                write!(f, "mariadbd may run on {name}, and that member takes no orders. Start its jobs, or stop its VM")
            }
            Self::MembersUnreachable(members) => write!(
                f,
                "galera-start or galera-agent does not answer on {}. Start the jobs there: `monit start all`. On the \
                 command line, --accept-missing leaves out another member than this one",
                format_names(members)
            ),
            Self::MembersRemoved(members) => write!(
                f,
                "what was taken out of the deployment without leaving in order may have transactions: {}. On the \
                 command line, --accept-missing gives them up",
                format_names(members)
            ),
            Self::ClusterServing(members) => {
                write!(f, "the cluster serves clients ({}). To stop it, add --stop-the-cluster", format_names(members))
            }
            Self::InsufficientSpace(name, free, needed) => {
                write!(
                    f,
                    "{name} has {} free, and needs {} beside the data that it keeps",
                    format_bytes(*free),
                    format_bytes(*needed)
                )
            }
        }
    }
}

/// Those that can be given orders.
pub fn supervised_observation(peer: &PeerStatus) -> Option<&Observation> {
    peer.observation().filter(|observation| observation.supervisor.status().is_some())
}

/// Those that cannot.
pub fn uncontrollable_members(peers: &[PeerStatus]) -> Vec<String> {
    peers.iter().filter(|peer| supervised_observation(peer).is_none()).map(|peer| peer.member.name.clone()).collect()
}

/// Those that are in a primary component.
pub fn primary_members(peers: &[PeerStatus]) -> Vec<String> {
    peers
        .iter()
        .filter_map(PeerStatus::observation)
        .filter(|observation| is_primary(observation))
        .map(|observation| observation.member.name.clone())
        .collect()
}

/// Those, and those whose server is open and does not say what it is.
pub fn possibly_serving_members(peers: &[PeerStatus]) -> Vec<String> {
    let observations = peers.iter().filter_map(PeerStatus::observation);
    observations
        .filter(|observation| is_primary(observation) || is_running_without_wsrep_status(observation))
        .map(|observation| observation.member.name.clone())
        .collect()
}

/// Whether these may be stopped as they are now: a cluster that was down may come back at any moment.
pub fn check_stop_consent(peers: &[PeerStatus], consent: &RestoreConsent) -> Result<(), RestoreRefused> {
    let serving = possibly_serving_members(peers);
    if consent.stop_cluster || serving.is_empty() { Ok(()) } else { Err(RestoreRefused::ClusterServing(serving)) }
}

fn is_primary(observation: &Observation) -> bool {
    observation.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_primary())
}

/// The cluster's history: that of who serves, or else of who remembers most. Nil where nobody has one.
pub fn cluster_state_uuid(peers: &[PeerStatus]) -> Uuid {
    let newest = peers
        .iter()
        .filter_map(PeerStatus::observation)
        .filter_map(|observation| Some((is_primary(observation), observation.member_state.epoch_history.latest()?)));
    newest.max_by_key(|(serves, epoch)| (*serves, epoch.number)).map_or(Uuid::NIL, |(_, epoch)| epoch.state_uuid)
}

/// The bytes that data of this size needs on a disk.
pub fn required_disk_bytes(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / 10)
}

/// Whether member `me` may take the cluster back. Each other one keeps its data, and gets `bytes` beside it.
pub fn check_restore(
    peers: &[PeerStatus],
    local_name: &str,
    consent: &RestoreConsent,
    bytes: u64,
) -> Result<(), RestoreRefused> {
    if consent.only_state_uuid.is_some_and(|expected_uuid| expected_uuid != cluster_state_uuid(peers)) {
        return Err(RestoreRefused::StateUuidChanged(cluster_state_uuid(peers)));
    }
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    check_action_allowed(GatedAction::Bootstrap, ActionInitiator::Automatic, "", &maintenance)
        .map_err(|reason| RestoreRefused::Maintenance(Box::new(reason)))?;
    let may_be_running = |peer: &PeerStatus| {
        peer.sign_of_life().is_some() || peer.observation().is_some_and(|observation| observation.process.is_some())
    };
    if let Some(peer) = peers.iter().find(|peer| supervised_observation(peer).is_none() && may_be_running(peer)) {
        return Err(RestoreRefused::MemberMayBeRunning(peer.member.name.clone()));
    }
    let mut unaccepted = uncontrollable_members(peers);
    unaccepted.retain(|name| name == local_name || !consent.accept_missing.contains(name));
    if !unaccepted.is_empty() {
        return Err(RestoreRefused::MembersUnreachable(unaccepted));
    }
    // The bootstrap would refuse too, once the cluster is stopped and the data is taken.
    let mut removed = removed_members(peers);
    removed.retain(|name| !consent.accept_missing.contains(name));
    if !removed.is_empty() {
        return Err(RestoreRefused::MembersRemoved(removed));
    }
    check_stop_consent(peers, consent)?;
    let lacking_space = peers
        .iter()
        .filter_map(supervised_observation)
        .filter(|observation| observation.member.name != local_name)
        .find_map(|observation| {
            let free = observation.host.free_bytes.filter(|free| *free <= required_disk_bytes(bytes))?;
            Some(RestoreRefused::InsufficientSpace(observation.member.name.clone(), free, required_disk_bytes(bytes)))
        });
    lacking_space.map_or(Ok(()), Err)
}

/// The past of these stopped members, and the incarnation that `me` begins with restored data. It gives up exactly
/// what they have now: a member that comes later with anything else keeps it, and waits for a person.
pub fn plan_restore_epoch(
    stopped_peers: &[PeerStatus],
    local_name: &str,
    id: Uuid,
    position: Position,
) -> (EpochHistory, Epoch) {
    let observations = || stopped_peers.iter().filter_map(PeerStatus::observation);
    let own = || {
        observations()
            .find(|observation| observation.member.name == local_name)
            .map(|observation| observation.member_state.epoch_history.clone())
            .unwrap_or_default()
    };
    let epochs = merge_epoch_histories(observations().map(|observation| &observation.member_state.epoch_history))
        .unwrap_or_else(|_| own());
    let discarded_positions =
        observations().filter_map(|observation| observation.position_status.upper_bound()).collect();
    let next = Epoch {
        discarded_positions,
        member_with_discarded_data: peer_with_all_commits(stopped_peers, local_name),
        ..epochs.next_epoch(id, position.state_uuid(), position.seqno(), local_name)
    };
    (epochs, next)
}

/// The choice by which the cluster begins with the restored data of `me`. It goes without those that were not at rest
/// with it, whom the person named, and those that can write nothing down. Whoever was held must be held again, named or
/// not: nobody has said that it stays down.
pub fn forced_bootstrap_for_restore(
    cluster: &ClusterTopology,
    stopped_peers: &[PeerStatus],
    local_name: &str,
    consent: &RestoreConsent,
) -> ForcedBootstrap {
    let observations: Vec<&Observation> = stopped_peers.iter().filter_map(PeerStatus::observation).collect();
    let can_record_epoch = |name: &String| {
        observations
            .iter()
            .any(|observation| observation.member.name == *name && observation.member_state.read_error.is_none())
    };
    let others = cluster.members.iter().map(|m| m.name.clone()).filter(|name| name != local_name);
    let (replaced_by_restore, mut accept_missing): (Vec<String>, Vec<String>) = others.partition(can_record_epoch);
    let removed = find_removed_members(cluster.members.iter(), &observations);
    accept_missing.extend(removed.into_iter().filter(|name| consent.accept_missing.contains(name)));
    ForcedBootstrap { node: local_name.to_owned(), accept_missing, replaced_by_restore, ..ForcedBootstrap::default() }
}

/// Those that are no members any more, and may have transactions that no member has.
pub fn removed_members(peers: &[PeerStatus]) -> Vec<String> {
    let observations: Vec<&Observation> = peers.iter().filter_map(PeerStatus::observation).collect();
    find_removed_members(peers.iter().map(|peer| &peer.member), &observations)
}

fn find_removed_members<'a>(members: impl Iterator<Item = &'a Member>, observations: &[&Observation]) -> Vec<String> {
    let members: Vec<(&str, &str)> = members.map(|m| (&*m.name, &*m.id)).collect();
    let candidates = find_unaccounted_members(observations, &members)
        .into_iter()
        .chain(find_unresolved_intents(observations))
        .map(|(name, _)| name);
    let removed: BTreeSet<String> =
        candidates.filter(|name| members.iter().all(|(member, _)| member != name)).collect();
    removed.into_iter().collect()
}

/// Another member than `me` that has all that any member has. Seqnos tell that only where nobody went on separately.
fn peer_with_all_commits(stopped_peers: &[PeerStatus], local_name: &str) -> Option<String> {
    let observations = || stopped_peers.iter().filter_map(PeerStatus::observation);
    let epochs =
        merge_epoch_histories(observations().map(|observation| &observation.member_state.epoch_history)).ok()?;
    let within = |observation: &Observation| {
        observation
            .position_status
            .position()
            .filter(|position| extra_commits_at(observation, *position, &epochs) == ExtraCommits::None)
    };
    let positions: Vec<Position> = observations().map(within).collect::<Option<_>>()?;
    let covers = |position: &Position| {
        positions.iter().all(|other| other.state_uuid() == position.state_uuid() && other.seqno() <= position.seqno())
    };
    observations()
        .zip(&positions)
        .find(|(observation, position)| observation.member.name != local_name && covers(position))
        .map(|(observation, _)| observation.member.name.clone())
}

/// The histories that may be the cluster's: the one that is served, or else those that were served last.
pub fn current_state_uuids<'a>(observations: impl Iterator<Item = &'a Observation> + Clone) -> Vec<Uuid> {
    if let Some(position) = observations
        .clone()
        .filter(|observation| is_primary(observation))
        .find_map(|observation| observation.position_status.position())
    {
        return vec![position.state_uuid()];
    }
    let served = |epochs: &EpochHistory| {
        epochs.epochs().iter().rfind(|epoch| epoch.restored_backup.is_none()).map(|epoch| epoch.state_uuid)
    };
    let histories = observations.map(|observation| &observation.member_state.epoch_history);
    match merge_epoch_histories(histories.clone()) {
        Ok(epochs) => served(&epochs).into_iter().collect(),
        Err(_) => histories.filter_map(served).collect(),
    }
}

/// A restore that has replaced the data of one member, and has not begun the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterruptedRestore {
    /// That member.
    pub member: String,
    /// The backup's name.
    pub backup: String,
    /// Another member that has all that any member had before.
    pub peer_with_all_commits: Option<String>,
}

/// The restore that stands half-way. Its bootstrap would have added an incarnation.
pub fn find_interrupted_restore(observations: &[&Observation]) -> Option<InterruptedRestore> {
    let newest = observations.iter().filter_map(|observation| observation.member_state.epoch_history.latest());
    let last = newest.max_by_key(|epoch| (epoch.number, epoch.restored_backup.is_none()))?;
    let is_unchanged = |observation: &&Observation| {
        observation.member.name == last.bootstrapped_member
            || observation
                .position_status
                .position()
                .is_some_and(|position| last.discarded_positions.contains(&position))
    };
    let peer_with_all_commits =
        last.member_with_discarded_data.clone().filter(|_| observations.iter().all(is_unchanged));
    Some(InterruptedRestore {
        member: last.bootstrapped_member.clone(),
        backup: last.restored_backup.clone()?,
        peer_with_all_commits,
    })
}

/// What of a member's data is not in the restored cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiscardedData {
    /// It has no more than what is restored.
    Nothing,
    /// The seqnos from the first to the second.
    SeqnoRange(u64, u64),
    /// All: it stands here, in another history.
    All(Position),
    /// It does not tell where it stands.
    Unknown,
}

impl Display for DiscardedData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => f.write_str("nothing"),
            Self::SeqnoRange(first, last) => {
                write!(f, "seqno {first} to {last}: {} transactions at most", last - first + 1)
            }
            Self::All(position) => write!(f, "ALL its data, which is of another history: {position}"),
            Self::Unknown => f.write_str("not known: it tells no position. It stays out until an operator decides"),
        }
    }
}

/// What this member loses where the backup is restored, with logs up to seqno `replayed`.
pub fn data_discarded_by_restore(peer: &PeerStatus, backup: &BackupManifest, replayed: Option<u64>) -> DiscardedData {
    let Some(observation) = peer.observation() else { return DiscardedData::Unknown };
    let Some(position) = observation.position_status.upper_bound() else {
        return if observation.disk.has_data() { DiscardedData::Unknown } else { DiscardedData::Nothing };
    };
    if position.state_uuid() != backup.position.state_uuid() {
        return DiscardedData::All(position);
    }
    // The backup may be of a branch that a forced bootstrap left out.
    let common = match observation.member_state.epoch_history.extra_commits(
        backup.position,
        backup.epoch_id,
        &observation.member_state.epoch_history,
    ) {
        ExtraCommits::Present { diverged_at, .. } => diverged_at,
        ExtraCommits::None => replayed.unwrap_or(backup.position.seqno()),
    };
    if position.seqno() > common {
        DiscardedData::SeqnoRange(common + 1, position.seqno())
    } else {
        DiscardedData::Nothing
    }
}
