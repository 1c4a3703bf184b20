//! The parts of the member state that describe the last primary view and the other members.

use galera::gvwstate::{SavedView, ViewId};
use galera::position::Position;
use serde::{Deserialize, Serialize};

use crate::types::cluster_topology::Member;

/// The member's last primary view, and how the member left it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LastViewState {
    /// Copy of `gvwstate.dat`. Galera deletes the file on a clean stop, but the bootstrap rules still need the view's
    /// members and this member's gcomm UUID.
    pub view: Option<SavedView>,
    /// The checkpoint which shows that the member has every commit of the members that left before the checkpoint's
    /// view. Set at Synced.
    pub apply_checkpoint: Option<AppliedBeforeViewCheckpoint>,
    /// Whether the member left the view gracefully, in which case the others may have kept quorum and committed more.
    /// Set before a stop unless the member is known to be non-primary. Cleared by the next primary view.
    pub left_gracefully: bool,
    /// The position of the last clean shutdown, if this was the only member of the primary component at the time. The
    /// `LastToLeave` proof requires it to equal the current position.
    pub last_to_leave_position: Option<Position>,
}

/// A record that a member had applied every write set ordered before a primary view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AppliedBeforeViewCheckpoint {
    pub view: ViewId,
    /// The member's position once those write sets were applied.
    pub position: Position,
}

/// The instances that may hold cluster data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PeerRecords {
    /// The members of the component when this member was last Synced, plus earlier ones that are still in the
    /// deployment. Distinguishes a new, empty instance from one that lost its disk or was removed.
    pub known_members: Vec<KnownMember>,
    /// Number of `known_members` that were outside the component when this member was last Synced.
    pub absent_count: usize,
    /// Names of the peers that announced a graceful leave, so that their absence is not treated as a failure. A name is
    /// removed as soon as that peer is in a primary view again.
    pub gracefully_departed: Vec<String>,
    /// Whether a peer may have joined and left the primary component before this member could add it to
    /// `known_members`, which is updated only at Synced. Set when the primary view shrinks from a size larger than that
    /// of the component in which this member was last Synced.
    ///
    /// That peer may have had commits that this member has not applied, and may since have lost its disk. While this
    /// flag is set, the bootstrap rules therefore do not assume that an empty instance is new. Cleared when Synced
    /// records an apply checkpoint, which shows that this member has all commits from before the current view.
    pub unrecorded_member_left: bool,
    /// Whether this member was Synced as the cluster's only member and has been alone ever since, so that no other
    /// member can have its data. That is the case in a one-node deployment, and after BOSH has deleted all other
    /// members. Cleared by a join or by any larger view.
    pub is_sole_member: bool,
}

/// An instance that has been in a primary component with this member.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KnownMember {
    pub name: String,
    pub instance_id: String,
    /// The instance's configured address at that time. During a deploy that changes IP addresses, an instance that BOSH
    /// has not updated yet still runs there.
    pub address: String,
    /// Whether the instance announced, when it left, that BOSH is deleting it along with its disk.
    pub deleted: bool,
}

impl From<&Member> for KnownMember {
    fn from(member: &Member) -> KnownMember {
        let (name, instance_id, address) = (member.name.clone(), member.id.clone(), member.address.clone());
        KnownMember { name, instance_id, address, deleted: false }
    }
}
