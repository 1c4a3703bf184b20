use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// Who begins together.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct JointBootstrap {
    /// By this order, and no other.
    pub operation_id: Uuid,
    /// When that was decided, in UTC: all remember the same.
    pub decided_at: String,
    /// All of them; nobody where the member that begins lives already.
    pub view_members: Vec<JointViewMember>,
}

/// A member of a view that is to be.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct JointViewMember {
    /// Its name.
    pub member: String,
    /// The UUID that it has in the group; nobody has had it.
    pub gcomm_uuid: Uuid,
}

impl JointBootstrap {
    /// The view as this member is to find it; none where it has no seat.
    pub fn saved_view_for(&self, member: &str) -> Option<SavedView> {
        let my_uuid = self.gcomm_uuid_for(member)?;
        let members: Vec<Uuid> = self.view_members.iter().map(|view_member| view_member.gcomm_uuid).collect();
        Some(SavedView::new_synthetic(my_uuid, members))
    }

    /// The UUID that this member has in the group.
    pub fn gcomm_uuid_for(&self, member: &str) -> Option<Uuid> {
        Some(self.view_members.iter().find(|view_member| view_member.member == member)?.gcomm_uuid)
    }
}
