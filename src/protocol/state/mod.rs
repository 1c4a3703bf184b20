//! The member state: the facts about a member's past that Galera does not keep, and that the join and bootstrap rules
//! need in order not to lose commits.
//!
//! The state is one JSON file on the persistent disk, outside the data directory, which an SST wipes. Only the
//! supervisor writes it, atomically and with fsync, and before any action that the change describes. The agent
//! publishes it in every observation.
//!
//! All changes go through the methods of [`MemberState`] in `updates.rs`, which the supervisor and the model checker
//! share. [`crate::supervisor::transitions`] defines the order of the writes.
//!
//! "At Synced" means [`MemberState::record_synced`], which runs for each view in which the member is Synced and has
//! resolved its epoch history.
//!
//! The file is read [exactly](crate::compatibility), because a default would claim that nothing has happened.

mod bootstrap;
mod data;
mod join;
mod membership;
mod origin;
#[cfg(test)]
mod tests;
mod updates;

use std::ops::Deref;

use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

pub use self::bootstrap::{BootstrapIntent, BootstrapProgress, BootstrapState, PendingEpoch};
pub use self::data::{DataState, DatadirIdentity, Divergence, FailedDdl, Inconsistency, UnsyncedSst};
pub use self::join::{DatadirFingerprint, JoinState, PendingJoin};
pub use self::membership::{AppliedBeforeViewCheckpoint, KnownMember, LastViewState, PeerRecords};
pub use self::origin::OriginRecords;
use crate::types::cluster_topology::Member;
use crate::types::epoch::{Epoch, EpochHistory};

/// The persisted fields of a [`MemberState`], grouped by topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MemberStateFields {
    /// All epochs known to this member, oldest first. Each of them reached a primary component, or may have: a
    /// bootstrap that was started counts even if no probe saw it succeed. Extended by a local bootstrap, and replaced
    /// by the cluster's history when a join starts and at Synced.
    pub epoch_history: EpochHistory,
    /// The bootstraps that are announced or in progress.
    pub bootstrap: BootstrapState,
    /// The join that is planned or in progress.
    pub join: JoinState,
    /// The facts that show whether the local data can be trusted.
    pub data: DataState,
    /// The last recorded process and view, used to detect a manual bootstrap.
    pub origin: OriginRecords,
    /// The last primary view and how this member left it, which show whether the cluster could have continued without
    /// it.
    pub last_view: LastViewState,
    /// The records of which other members may have data.
    pub peers: PeerRecords,
    pub integrity: StateIntegrity,
}

/// Whether the member state is complete.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StateIntegrity {
    #[default]
    Intact,
    /// The state was rebuilt from its previous copy, which lacks the last change. Lasts until Synced.
    Rebuilt,
    /// The state was rebuilt without a previous copy, so an empty epoch history does not mean a new cluster. Lasts
    /// until Synced.
    EpochHistoryLost,
    /// The file could not be read, for this reason. All other fields are defaults and must not be used as evidence.
    /// Only observations contain this value; it is never saved.
    Unreadable(String),
}

/// The state that a member persists outside its data directory: epoch history, last view and position, and any join or
/// bootstrap in progress. The fields are read-only; changes go through methods named after events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MemberState(MemberStateFields);

impl Deref for MemberState {
    type Target = MemberStateFields;

    fn deref(&self) -> &MemberStateFields {
        &self.0
    }
}

/// Identifies a member by name and by BOSH instance ID. The ID tells a replacement instance from its predecessor with
/// the same name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MemberNameAndInstanceId {
    pub name: String,
    pub instance_id: String,
}

/// The outcome of a shutdown that left a valid position in `grastate.dat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanShutdown {
    pub position: Position,
    /// Whether this was the only member of the primary component when it stopped.
    pub was_last_member: bool,
}

/// The facts that the supervisor collects from a Synced member for [`MemberState::record_synced`].
#[derive(Debug, Clone)]
pub struct SyncedMemberSnapshot {
    pub position: Position,
    /// The received SST, whose files may not be on disk yet; `None` if the error log shows no SST.
    pub sst: Option<UnsyncedSst>,
    /// Contents of `gvwstate.dat`.
    pub view: Option<SavedView>,
    pub gcomm_uuid: Option<Uuid>,
    pub pid: Option<i32>,
    /// The checkpoint for a view whose earlier write sets are all applied, if a causal read confirmed that.
    pub apply_checkpoint: Option<AppliedBeforeViewCheckpoint>,
    /// The members of the current primary component.
    pub members: Vec<MemberNameAndInstanceId>,
    /// All members in the deployment.
    pub configured_members: Vec<Member>,
    pub datadir_identity: Option<DatadirIdentity>,
}

impl MemberStateFields {
    /// Returns the error from reading the state file, if that failed.
    pub fn read_error(&self) -> Option<&str> {
        match &self.integrity {
            StateIntegrity::Unreadable(error) => Some(error),
            StateIntegrity::Intact | StateIntegrity::Rebuilt | StateIntegrity::EpochHistoryLost => None,
        }
    }

    /// Returns the epoch that this member was asked to bootstrap, until it is committed or dropped.
    pub fn pending_epoch(&self) -> Option<&Epoch> {
        self.bootstrap.progress.pending().map(|pending| &pending.epoch)
    }

    /// Returns whether the data files may be torn, because an SST from a boot other than `boot_id` was never synced to
    /// disk or its fsync failed.
    pub fn sst_data_may_be_torn(&self, boot_id: Option<Uuid>) -> bool {
        match self.data.unsynced_sst {
            None => false,
            Some(UnsyncedSst::InBoot(written_in)) => Some(written_in) != boot_id,
            Some(UnsyncedSst::PossiblyTorn) => true,
        }
    }

    /// Returns whether the state shows that this member has been in a cluster. An unreadable state counts as yes.
    pub fn has_been_in_cluster(&self) -> bool {
        self.read_error().is_some()
            || !self.epoch_history.is_empty()
            || self.data.durable_position.is_some()
            || self.join.pending.is_some()
    }

    /// Returns whether the epoch history is readable and not empty. Only then can this member's history be used as
    /// evidence that no later bootstrap happened.
    pub fn has_reliable_epoch_history(&self) -> bool {
        self.read_error().is_none() && !self.epoch_history.is_empty()
    }

    /// Returns the record of a configured member, or `None` if the instance is new to this one.
    pub fn known_member(&self, member: &Member) -> Option<&KnownMember> {
        self.peers.known_members.iter().find(|known| known.instance_id == member.id)
    }

    /// Returns whether the member `own_id` is all that remains of its cluster: it never had a peer, or every peer left
    /// gracefully and was deleted. `configured` may contain new instances that have not joined yet.
    pub fn has_no_remaining_peers(&self, own_id: &str, configured: &[Member]) -> bool {
        let is_gone = |peer: &KnownMember| {
            let is_configured = configured.iter().any(|member| member.id == peer.instance_id);
            peer.deleted || !is_configured && self.peers.gracefully_departed.contains(&peer.name)
        };
        let mut peers = self.peers.known_members.iter().filter(|known| known.instance_id != own_id).peekable();
        self.peers.is_sole_member || peers.peek().is_some() && peers.all(is_gone) && !self.peers.unrecorded_member_left
    }

    /// Returns the epoch history with the pending epoch appended. For a member that has just become primary, this is
    /// the history of its component.
    pub fn epoch_history_with_pending(&self) -> EpochHistory {
        self.pending_epoch()
            .into_iter()
            .fold(self.epoch_history.clone(), |epoch_history, pending| epoch_history.with_epoch(pending.clone()))
    }

    /// Returns the ID of the epoch that local data at `position` belongs to. If the position changed during a pending
    /// join, the data came from the joined component, even if the member never reached Synced.
    pub fn epoch_id_at(&self, position: Position) -> Option<Uuid> {
        match &self.join.pending {
            Some(join) if join.start_position != Some(position) => join.target_epoch_id.or(self.data.epoch_id),
            _ => self.data.epoch_id,
        }
    }

    /// Returns the highest position that this member is known to have reached: its last durable position or the start
    /// position of its pending join.
    pub fn highest_known_position(&self) -> Option<Position> {
        let from = self.join.pending.as_ref().and_then(|join| join.start_position);
        match (self.data.durable_position, from) {
            (Some(last), Some(from)) if last.state_uuid() == from.state_uuid() && from.seqno() > last.seqno() => {
                Some(from)
            }
            (last, from) => last.or(from),
        }
    }

    /// Returns the member's highest known position if it is ahead of `found`, the position recovered from disk. `Some`
    /// means that the disk has lost commits.
    pub fn known_position_ahead_of(&self, found: Position) -> Option<Position> {
        self.highest_known_position()
            .filter(|known| known.state_uuid() == found.state_uuid() && known.seqno() > found.seqno())
    }
}

/// Lets tests build an arbitrary member state.
#[cfg(any(test, feature = "testing"))]
impl From<MemberStateFields> for MemberState {
    fn from(fields: MemberStateFields) -> MemberState {
        MemberState(fields)
    }
}

#[cfg(any(test, feature = "testing"))]
impl MemberStateFields {
    pub fn with(mut self, change: impl FnOnce(&mut MemberStateFields)) -> MemberStateFields {
        change(&mut self);
        self
    }
}

#[cfg(any(test, feature = "testing"))]
impl std::ops::DerefMut for MemberState {
    fn deref_mut(&mut self) -> &mut MemberStateFields {
        &mut self.0
    }
}
