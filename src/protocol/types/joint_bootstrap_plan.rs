//! The plan of a joint bootstrap.
//!
//! Every participant gets the same synthetic view as its `gvwstate.dat`, so that Galera's PC recovery brings all of
//! them into the first primary view together.

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// The participants of a joint bootstrap, in which several members enter a new epoch's first primary view together.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct JointBootstrap {
    /// ID of the operation whose fence allows a participant to start.
    pub operation_id: Uuid,
    /// Time of the coordinator's decision, in UTC. Used as the epoch's creation time, so that all members store the
    /// same value.
    pub decided_at: String,
    /// All members of the synthetic view. Empty if the epoch is created by promoting a running member.
    pub view_members: Vec<JointViewMember>,
}

/// One participant in the synthetic view of a joint bootstrap.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct JointViewMember {
    pub member: String,
    /// A newly generated gcomm UUID that the member uses in this view.
    pub gcomm_uuid: Uuid,
}

impl JointBootstrap {
    /// Returns the `gvwstate.dat` contents for `member`, or `None` if it is not in the synthetic view.
    pub fn saved_view_for(&self, member: &str) -> Option<SavedView> {
        let my_uuid = self.gcomm_uuid_for(member)?;
        let members: Vec<Uuid> = self.view_members.iter().map(|view_member| view_member.gcomm_uuid).collect();
        Some(SavedView::new_synthetic(my_uuid, members))
    }

    pub fn member_names(&self) -> Vec<String> {
        self.view_members.iter().map(|view_member| view_member.member.clone()).collect()
    }

    pub fn gcomm_uuid_for(&self, member: &str) -> Option<Uuid> {
        Some(self.view_members.iter().find(|view_member| view_member.member == member)?.gcomm_uuid)
    }
}
