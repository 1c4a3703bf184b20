//! What a member remembers outside the data directory, which a full copy wipes; on disk before it acts on it.
//!
//! Anybody may read it. It changes by the verbs of [`Memory`] alone, each of which is something that happened; the
//! supervisor and the model of the protocol call the same ones.

#[cfg(test)]
mod tests;
mod updates;

use std::ops::Deref;

use galera::gvwstate::{SavedView, ViewId};
use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

use crate::types::epoch::{Epoch, EpochHistory};
use crate::types::joint_view::JointBootstrap;
use crate::types::process::{ProcessId, ServerProcess};

/// The contents of a [`MemberState`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MemberStateFields {
    /// The incarnations that it knows of. Each of them has had a primary component.
    pub epoch_history: EpochHistory,
    /// The incarnation in which it was last synced.
    pub own_epoch_id: Option<Uuid>,
    /// The last position that its storage engine is known to have had on disk.
    pub last_durable_position: Option<Position>,
    /// A join that began and has not ended in Synced.
    pub pending_join: Option<PendingJoin>,
    /// The boot of its VM in which a full copy began to write its data, until that is known to be on disk: in any other
    /// boot its files may be torn. Nil, which no boot is, where the disk failed to take it.
    #[serde(default)]
    pub unsynced_sst_boot_id: Option<Uuid>,
    /// A person goes on from data that a copy may have left torn, as that person was told.
    #[serde(default)]
    pub torn_data_accepted: bool,
    /// The very first bootstrap began here and has not ended in Synced: nobody was served yet, so it may
    /// be tried again.
    pub first_bootstrap_pending: bool,
    /// The incarnation that begins here once this member is primary; until then there is none.
    #[serde(default)]
    pub pending_epoch: Option<Epoch>,
    /// The process that this member's `galera-start` started last. Of any other process it does not know how that came
    /// to its component.
    #[serde(default)]
    pub last_started_process: Option<ProcessId>,
    /// The process number of the last `mariadbd` whose beginnings are all written down, whoever started it: what the
    /// error log says of that life is no news.
    #[serde(default)]
    pub last_recorded_pid: Option<i32>,
    /// A view that somebody made primary by hand and that is not recorded: whatever grew out of it is not explained
    /// either.
    #[serde(default)]
    pub unrecorded_bootstrap_view: Option<ViewId>,
    /// A new incarnation was begun here by order, or a saved view restored, and the view that came of it was
    /// not settled yet.
    #[serde(default)]
    pub bootstrap_or_pc_recovery_started: bool,
    /// The last primary view of which the lineage tells how it came about.
    #[serde(default)]
    pub last_recorded_view: Option<ViewId>,
    /// This member's UUID in the group in that view. It is a new one with each connection to a group.
    #[serde(default)]
    pub last_recorded_gcomm_uuid: Option<Uuid>,
    /// The last primary view that this member was in: Galera removes `gvwstate.dat` on a stop, and a
    /// member must still be told by its UUID in the group.
    #[serde(default)]
    pub last_primary_view: Option<SavedView>,
    /// The last primary view of which all that came before it was applied here.
    #[serde(default)]
    pub apply_checkpoint: Option<ApplyCheckpoint>,
    /// Whether it left the group gracefully since: the others may have gone on without it.
    #[serde(default)]
    pub left_gracefully: bool,
    /// Where it stood when it left a primary component of which it was the only member.
    #[serde(default)]
    pub last_to_leave_position: Option<Position>,
    /// Where it stood when its server was seen to end in order, with all on disk.
    #[serde(default)]
    pub clean_shutdown_position: Option<Position>,
    /// The members that said that they leave in order, and were not seen in the component since.
    #[serde(default)]
    pub gracefully_departed_members: Vec<String>,
    /// The beginnings that were announced to it since it was last settled.
    #[serde(default)]
    pub bootstrap_intents: Vec<BootstrapIntent>,
    /// The members, by name and instance id, that were in the component when it was last settled, or are expected
    /// since.
    #[serde(default)]
    pub last_known_members: Vec<MemberId>,
    /// How many of these were not in the component then.
    #[serde(default)]
    pub absent_member_count: usize,
    /// Whether a member left its view before it settled with that one, whose commits may not all be applied here.
    #[serde(default)]
    pub unrecorded_member_left: bool,
    /// Where the data lay with which it was last settled; none while a join may replace it.
    #[serde(default)]
    pub datadir_identity: Option<DatadirIdentity>,
    /// Whether it was settled as the only member that there was to be, and has been alone since: nobody else has ever
    /// had what it has.
    #[serde(default)]
    pub always_single_node: bool,
    /// Whether the others voted it out: its data differs from theirs, and at which position does not tell
    /// by how much.
    #[serde(default)]
    pub inconsistent: bool,
    /// Whether it saw a primary component that lacks what this member has: the cluster went on without it,
    /// and whatever its own files say, it is not the one to go on from.
    #[serde(default)]
    pub diverged: bool,
    /// Where the primary component stood of which that was seen, where no incarnation tells where both parted.
    #[serde(default)]
    pub diverged_at: Option<Position>,
    /// What it remembered was lost, and no earlier copy told of the past: what it is together with now is not the first
    /// incarnation.
    #[serde(default)]
    pub epoch_history_lost: bool,
    /// What could not be read, if anything: then nothing is concluded from the rest.
    #[serde(default)]
    pub read_error: Option<String>,
}

/// What a member remembers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MemberState(MemberStateFields);

impl Deref for MemberState {
    type Target = MemberStateFields;

    fn deref(&self) -> &MemberStateFields {
        &self.0
    }
}

/// A member that this one was together with.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MemberId {
    /// Its name.
    pub name: String,
    /// BOSH's instance id.
    pub instance_id: String,
}

/// What another member is about to begin, told to those that are held by the same order before it does. Whether it came
/// about is not known until that member is seen, or a member that has heard more.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BootstrapIntent {
    /// The incarnation.
    pub epoch_id: Uuid,
    /// The member.
    pub bootstrap_member: MemberId,
    /// The UUID by which its group knows it, where it is to be promoted in place, with all that are in its component.
    #[serde(default)]
    pub promoted_gcomm_uuid: Option<Uuid>,
    /// The past of what it begins, with that.
    #[serde(default)]
    pub epoch_history: EpochHistory,
    /// With whom it begins, where others take part from the first moment.
    #[serde(default)]
    pub joint_bootstrap: Option<JointBootstrap>,
}

impl BootstrapIntent {
    /// Whether this member's process was started to take part in it.
    fn was_started_locally(&self) -> bool {
        self.joint_bootstrap.as_ref().is_some_and(|joint| joint.operation_id.is_nil())
    }

    /// Whether this view is what is left of those that began together, where the one that began may be gone: a
    /// component that somebody else made has others in it.
    fn includes_all_view_members(&self, view: &SavedView) -> bool {
        let is_participant = |uuid: &Uuid| {
            self.joint_bootstrap
                .iter()
                .flat_map(|joint| &joint.view_members)
                .any(|participant| participant.gcomm_uuid.is_same_member(*uuid))
        };
        view.members.iter().all(is_participant)
    }
}

/// A member had applied all that came before a view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ApplyCheckpoint {
    /// The view.
    pub view: ViewId,
    /// Where the member stood then.
    pub position: Position,
}

/// A join under way: what was allowed when it began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PendingJoin {
    /// The position that the member had; none if it had no data.
    pub start_position: Option<Position>,
    /// The newest incarnation of the component that it joins.
    pub target_epoch_id: Option<Uuid>,
    /// The data as it was when it began; none where nothing told it. While it is the same, nothing was written to it.
    #[serde(default)]
    pub datadir_fingerprint: Option<DatadirFingerprint>,
    /// Whether a full copy was seen to write into the data directory: what was there before is gone.
    #[serde(default)]
    pub overwritten_by_sst: bool,
    /// Whether the process that was started last was seen to get an incremental transfer: no script has touched the
    /// data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_ist: bool,
    /// The boot of the VM in which it began.
    #[serde(default)]
    pub boot_id: Option<Uuid>,
}

/// The names, sizes and times of all files that hold data, as one number: equal where none of them was touched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DatadirFingerprint(pub u64);

/// The file in which the data lies, and the folder of this memory on the same disk, each as a number that no other one
/// has: equal as long as the disk is the same and nobody put other files there. Where both differ, the disk was copied
/// with all that is on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DatadirIdentity {
    /// The data.
    pub data_file_id: u64,
    /// The memory.
    pub state_dir_id: u64,
}

impl DatadirIdentity {
    /// Whether other data lies there now, beside the same memory.
    pub fn is_replaced_by(self, current: DatadirIdentity) -> bool {
        self.state_dir_id == current.state_dir_id && self.data_file_id != current.data_file_id
    }
}

/// What a clean stop left behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanShutdown {
    /// Where it stands.
    pub position: Position,
    /// Whether it was the only member of a primary component.
    pub was_last_member: bool,
    /// Whether the server was seen to end by itself, without an error: all of that is on disk.
    pub exited_cleanly: bool,
}

/// What is known once a member is Synced in a primary component.
#[derive(Debug, Clone)]
pub struct SyncedSnapshot {
    /// Where this member stands.
    pub position: Position,
    /// The boot in which a full copy wrote its data, where the log tells of one.
    pub sst_boot_id: Option<Uuid>,
    /// The view, where Galera saved one.
    pub view: Option<SavedView>,
    /// This member's UUID in the group.
    pub gcomm_uuid: Option<Uuid>,
    /// The process number of its `mariadbd`.
    pub pid: Option<i32>,
    /// The view before which all is known to be applied, if that was asked of one, and where it stood after that.
    pub apply_checkpoint: Option<ApplyCheckpoint>,
    /// Who is in the component.
    pub members: Vec<MemberId>,
    /// The instance ids that are expected.
    pub expected_instance_ids: Vec<String>,
    /// Where its data lies.
    pub datadir_identity: Option<DatadirIdentity>,
}

/// What is read.
impl MemberStateFields {
    /// Whether its data may be torn by a full copy that was not on disk when the VM went down, in this boot of it.
    pub fn sst_data_may_be_torn(&self, boot_id: Option<Uuid>) -> bool {
        self.unsynced_sst_boot_id.is_some() && self.unsynced_sst_boot_id != boot_id
    }

    /// Whether the member remembers ever having been in a cluster.
    pub fn has_been_in_cluster(&self) -> bool {
        self.read_error.is_some()
            || !self.epoch_history.is_empty()
            || self.last_durable_position.is_some()
            || self.pending_join.is_some()
    }

    /// Whether what it remembers tells which incarnations there were: only then it is a witness of what did not happen.
    pub fn has_reliable_epoch_history(&self) -> bool {
        self.read_error.is_none() && !self.epoch_history.is_empty()
    }

    /// Whether this member's `galera-start` started this process.
    pub fn supervisor_started(&self, process: &ServerProcess) -> bool {
        self.last_started_process == Some(process.id())
    }

    /// Whether it is written down, or known from here, how this process came to its component.
    pub fn is_pid_recorded(&self, pid: i32) -> bool {
        self.last_started_process.is_some_and(|started| started.pid == pid) || self.last_recorded_pid == Some(pid)
    }

    /// Whether the lineage tells how a primary view came about in which this member is known by this UUID. A view that
    /// grew out of one that was explained is, by Galera's own arithmetic; one that somebody made primary with
    /// `pc.bootstrap` is not, nor is any in which this member is by another connection to a group: it came there by a
    /// join that was judged, or by somebody's hand.
    pub fn knows_origin_of_current_view(
        &self,
        process: Option<&ServerProcess>,
        view: Option<&SavedView>,
        gcomm_uuid: Option<Uuid>,
    ) -> bool {
        let started_by_supervisor = process.is_some_and(|p| self.supervisor_started(p));
        let same_connection = gcomm_uuid.is_some() && self.last_recorded_gcomm_uuid == gcomm_uuid;
        // A memory that was written before this was kept tells it by the view.
        let matches_last_view = self.last_recorded_gcomm_uuid.is_none()
            && gcomm_uuid.is_some_and(|uuid| self.last_primary_view.as_ref().is_some_and(|v| v.my_uuid == uuid));
        // Who joined is in the second view of a group at least, and is alone in a later one where all others left in
        // order. What somebody begins alone is the first.
        let is_joined_view = view.is_none_or(|v| v.members.len() > 1 || v.seq > 1);
        match view.map_or(self.unrecorded_bootstrap_view.is_some(), |v| self.stems_from_unrecorded_bootstrap(v)) {
            true => started_by_supervisor && view.is_none_or(|v| self.is_own_bootstrap_or_pc_recovery(v)),
            false => {
                same_connection
                    || matches_last_view
                    || (started_by_supervisor
                        && (self.bootstrap_or_pc_recovery_started || self.pending_join.is_some() && is_joined_view))
            }
        }
    }

    /// Whether this view, or one that it grew out of, was made primary by hand, and nobody has recorded that.
    pub fn stems_from_unrecorded_bootstrap(&self, view: &SavedView) -> bool {
        self.is_unrecorded_pc_bootstrap(view) || self.unrecorded_bootstrap_view.is_some()
    }

    /// Whether this view is what was begun from here: by an order, or as the restore of the view before it, to which
    /// Galera gives the same sign as to `pc.bootstrap`. A member that restores explains no promotion that somebody does
    /// beside it.
    fn is_own_bootstrap_or_pc_recovery(&self, view: &SavedView) -> bool {
        let contains_all = |view: &SavedView, other: &SavedView| other.members.iter().all(|m| view.contains_member(*m));
        let same_members = |last: &SavedView| contains_all(view, last) && contains_all(last, view);
        // What followed a promotion by hand is no restore, though the view is the last one by then.
        let pc_recovered = self.unrecorded_bootstrap_view.is_none()
            && self
                .last_primary_view
                .as_ref()
                .is_some_and(|last| same_members(last) || same_members(&last.with_new_member_uuids()));
        self.bootstrap_or_pc_recovery_started && (self.pending_epoch.is_some() || pc_recovered)
    }

    /// The beginning that was announced, where this view is what came of it: who was to be promoted is in it, and this
    /// member was promoted with it, or was started for that and came a moment later. Whoever was promoted may leave
    /// again before this member has asked it.
    fn find_intent_for_view(&self, view: &SavedView) -> Option<&BootstrapIntent> {
        // Until that process runs, the view from before may still be there, and has that member too.
        let started_for =
            |intent: &BootstrapIntent| intent.was_started_locally() && self.last_started_process.is_some();
        let promoted = |intent: &BootstrapIntent| {
            (view.bootstrap || started_for(intent))
                && intent.promoted_gcomm_uuid.is_some_and(|uuid| view.contains_member(uuid))
        };
        let matches_view = |intent: &&BootstrapIntent| {
            (promoted(intent) || intent.includes_all_view_members(view))
                && intent.epoch_history.extends(&self.epoch_history)
        };
        self.bootstrap_intents.iter().find(matches_view)
    }

    /// Whether this view was made primary with `pc.bootstrap`, and nobody has recorded that.
    fn is_unrecorded_pc_bootstrap(&self, view: &SavedView) -> bool {
        view.bootstrap && self.last_recorded_view != Some(view.id())
    }

    /// Whether a stopped member came by its last primary view in a way that is known: it was begun or joined from here,
    /// or was settled in.
    pub fn knows_origin_of_saved_view(&self, view: &SavedView) -> bool {
        if self.stems_from_unrecorded_bootstrap(view) {
            return self.is_own_bootstrap_or_pc_recovery(view);
        }
        let joined = self.pending_join.is_some() && view.members.len() > 1;
        // A memory that was written before this was kept tells it by the view.
        let matches_last_view = self.last_recorded_gcomm_uuid.is_none()
            && self.last_primary_view.as_ref().is_some_and(|v| v.my_uuid == view.my_uuid);
        self.bootstrap_or_pc_recovery_started
            || joined
            || matches_last_view
            || self.last_recorded_view == Some(view.id())
            || self.last_recorded_gcomm_uuid == Some(view.my_uuid)
    }

    /// The lineage of the component that this member is in, being primary: what began here is part of it from the
    /// moment at which it is.
    pub fn epoch_history_with_pending(&self) -> EpochHistory {
        self.pending_epoch
            .iter()
            .fold(self.epoch_history.clone(), |epoch_history, pending| epoch_history.with_epoch(pending.clone()))
    }

    /// The incarnation to which data at this position belongs. What was applied during a join came
    /// from the component that was joined, even if the member never became Synced there.
    pub fn epoch_id_at(&self, position: Position) -> Option<Uuid> {
        match &self.pending_join {
            Some(join) if join.start_position != Some(position) => join.target_epoch_id.or(self.own_epoch_id),
            _ => self.own_epoch_id,
        }
    }

    /// The furthest position that this member is known to have had: it, or the cluster that it was part of, had
    /// committed so much.
    pub fn highest_known_position(&self) -> Option<Position> {
        let from = self.pending_join.as_ref().and_then(|join| join.start_position);
        match (self.last_durable_position, from) {
            (Some(last), Some(from)) if last.state_uuid() == from.state_uuid() && from.seqno() > last.seqno() => {
                Some(from)
            }
            (last, from) => last.or(from),
        }
    }

    /// A position that this member had, and that what was found on its disk does not reach.
    pub fn known_position_ahead_of(&self, found: Position) -> Option<Position> {
        self.highest_known_position()
            .filter(|known| known.state_uuid() == found.state_uuid() && known.seqno() > found.seqno())
    }
}

/// Situations write what they want to be remembered.
#[cfg(any(test, feature = "testing"))]
impl From<MemberStateFields> for MemberState {
    fn from(fields: MemberStateFields) -> MemberState {
        MemberState(fields)
    }
}

#[cfg(any(test, feature = "testing"))]
impl std::ops::DerefMut for MemberState {
    fn deref_mut(&mut self) -> &mut MemberStateFields {
        &mut self.0
    }
}
