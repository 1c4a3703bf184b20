//! The verbs: what happens to a member, and what it remembers of that.

use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::uuid::Uuid;

use super::{
    BootstrapIntent, CleanShutdown, DatadirFingerprint, MemberId, MemberState, MemberStateFields, PendingJoin,
    SyncedSnapshot,
};
use crate::types::epoch::{Epoch, EpochHistory};
use crate::types::joint_view::JointBootstrap;
use crate::types::process::ProcessId;

impl MemberState {
    /// It cannot be read.
    pub fn unreadable(error: String) -> MemberState {
        MemberState(MemberStateFields { read_error: Some(error), ..MemberStateFields::default() })
    }

    /// The very first cluster is to begin here.
    pub fn begin_first_bootstrap(&mut self) {
        self.0.first_bootstrap_pending = true;
    }

    /// A process was started, in a component that it is to make by itself, or to join.
    pub fn prepare_server_start(&mut self, forms_component: bool) {
        // Galera marks a restored view like one that somebody made primary by hand; this one is ours.
        self.0.bootstrap_or_pc_recovery_started = forms_component;
        self.0.last_started_process = None;
        self.0.pending_join.iter_mut().for_each(|join| join.is_ist = false);
        // With another process it is promoted by none of these orders any more: a view that is restored has the same
        // members.
        self.0
            .bootstrap_intents
            .iter_mut()
            .for_each(|intent| (intent.promoted_gcomm_uuid, intent.joint_bootstrap) = (None, None));
    }

    /// A process was started that is to be primary together with the member whose beginning was announced. That it is,
    /// the view tells which comes of it.
    pub fn prepare_joint_bootstrap_start(&mut self, intent: &BootstrapIntent) {
        self.prepare_server_start(false);
        // By that order once: should it lead nowhere, this member joins what the others made of it.
        let joint = intent.joint_bootstrap.clone().map(|joint| JointBootstrap { operation_id: Uuid::NIL, ..joint });
        self.record_bootstrap_intent(BootstrapIntent { joint_bootstrap: joint, ..intent.clone() });
        if let Some(join) = &mut self.0.pending_join {
            join.target_epoch_id = Some(intent.epoch_id);
        }
    }

    /// The process that was started.
    pub fn set_started_process(&mut self, process: ProcessId) {
        self.0.last_started_process = Some(process);
    }

    /// A new incarnation is to begin here, as soon as this member is primary, and to go on from this past. What it was
    /// before that is over then.
    /// `as_it_is`: its data may be torn, and a person was told so.
    pub fn set_pending_epoch(&mut self, epoch: Epoch, epoch_history: EpochHistory, torn_data_accepted: bool) {
        (self.0.pending_epoch, self.0.epoch_history) = (Some(epoch), epoch_history);
        (self.0.bootstrap_or_pc_recovery_started, self.0.torn_data_accepted) = (false, torn_data_accepted);
    }

    /// It is asked of Galera to make this member's component primary.
    pub fn mark_promotion_requested(&mut self) {
        self.0.bootstrap_or_pc_recovery_started = true;
    }

    /// The data of a join that broke off was found to be what it was, and looking at it has touched it.
    pub fn update_join_fingerprint(&mut self, fingerprint: DatadirFingerprint) {
        if let Some(join) = &mut self.0.pending_join {
            join.datadir_fingerprint = Some(fingerprint);
        }
    }

    /// Another member is about to begin, alone at first: should it be lost before anybody joins it, this is all that
    /// tells.
    pub fn record_bootstrap_intent(&mut self, intent: BootstrapIntent) {
        // Whoever is ordered anew has not begun by the order before, or remembers it: one for each member is enough,
        // however often a recovery is tried.
        self.0.bootstrap_intents.retain(|existing| existing.bootstrap_member != intent.bootstrap_member);
        self.0.bootstrap_intents.push(intent);
    }

    /// Nothing came of the view that it was offered.
    pub fn abandon_joint_bootstrap(&mut self) {
        self.clear_pending_epoch();
        self.clear_joint_bootstrap_membership();
    }

    /// Galera's file may still have its name in a view that it was offered: what somebody begins by hand under that
    /// name is not what was announced.
    pub fn clear_joint_bootstrap_membership(&mut self) {
        self.0
            .bootstrap_intents
            .iter_mut()
            .filter(|intent| intent.was_started_locally())
            .for_each(|intent| intent.joint_bootstrap = None);
    }

    /// The order to begin is over, and this member was never primary by it: there is no such incarnation.
    pub fn clear_pending_epoch(&mut self) {
        (self.0.pending_epoch, self.0.bootstrap_or_pc_recovery_started) = (None, false);
    }

    /// Somebody began a component with this member by hand, and the process that it did so with ended before that was
    /// written down.
    pub fn record_manual_bootstrap(&mut self, epoch: Epoch, pid: Option<i32>, saved_view: Option<&SavedView>) {
        self.0.own_epoch_id = Some(epoch.id);
        // What it has more than before a join that broke off did not come by that. The doubts about its files stay.
        self.0.pending_join.iter_mut().for_each(|join| join.target_epoch_id = Some(epoch.id));
        (self.0.last_recorded_pid, self.0.unrecorded_bootstrap_view) = (pid, None);
        if let Some(view) = saved_view {
            (self.0.last_recorded_view, self.0.last_recorded_gcomm_uuid) = (Some(view.id()), Some(view.my_uuid));
        }
        self.0.epoch_history = self.0.epoch_history.with_epoch(epoch);
    }

    /// How this process began its component is known. Where the power takes the next one's lines from the log, it is
    /// the last one there once more, and must not pass for a later one.
    pub fn mark_pid_recorded(&mut self, pid: Option<i32>) {
        self.0.last_recorded_pid = pid.or(self.0.last_recorded_pid);
    }

    /// This member is primary by its own beginning, in a view in which it is known by this UUID.
    pub fn commit_pending_epoch_in_view(&mut self, view: Option<&SavedView>, gcomm_uuid: Option<Uuid>) {
        if self.0.pending_epoch.is_some() {
            (self.0.last_recorded_view, self.0.last_recorded_gcomm_uuid) = (view.map(SavedView::id), gcomm_uuid);
            self.commit_pending_epoch();
        }
    }

    /// Its server has ended, and it is known where it stands. It was begun, and may have been primary for a moment that
    /// nobody saw: then there is such an incarnation. An order that was not begun is over, and so is a restore.
    pub fn resolve_pending_epoch(&mut self, saved_view: Option<&SavedView>) {
        // It may be a later view than the last one that was seen here.
        if let Some(view) = saved_view {
            self.record_primary_view(view.clone());
        }
        if self.bootstrap_or_pc_recovery_started {
            self.commit_pending_epoch();
        }
        self.clear_pending_epoch();
    }

    /// This member is primary by its own beginning, or was for a moment.
    pub fn commit_pending_epoch(&mut self) {
        let Some(epoch) = self.0.pending_epoch.take() else { return };
        (self.0.own_epoch_id, self.0.unrecorded_bootstrap_view) = (Some(epoch.id), None);
        self.0.epoch_history = self.0.epoch_history.with_epoch(epoch);
        // Whatever data that is, it is the cluster's now.
        (self.0.pending_join, self.0.datadir_identity) = (None, None);
        self.0.bootstrap_or_pc_recovery_started = true;
        // From now on the cluster has what it has.
        if std::mem::take(&mut self.0.torn_data_accepted) {
            self.clear_unsynced_sst();
        }
        self.clear_bootstrap_blockers();
    }

    /// A join of a component with this lineage begins, from here; none where the position is not known. From
    /// now on the data may be replaced, and this says that it was judged.
    pub fn record_join_start(
        &mut self,
        from: Option<Position>,
        epoch_history: &EpochHistory,
        fingerprint: Option<DatadirFingerprint>,
        boot_id: Option<Uuid>,
    ) {
        let fields = &mut self.0;
        fields.unrecorded_bootstrap_view = None;
        // What an earlier join brought stays part of what was joined then.
        fields.own_epoch_id = from.and_then(|position| fields.epoch_id_at(position)).or(fields.own_epoch_id);
        let previous_join = fields.pending_join.take();
        // Where it is known where the data stands, an earlier copy was complete, and what broke off came after it.
        let overwritten_by_sst = from.is_none() && previous_join.as_ref().is_some_and(|join| join.overwritten_by_sst);
        let start_position = from.or(previous_join.and_then(|join| join.start_position));
        let target_epoch_id = epoch_history.latest().map(|epoch| epoch.id);
        fields.pending_join = Some(PendingJoin {
            start_position,
            target_epoch_id,
            datadir_fingerprint: fingerprint,
            overwritten_by_sst,
            is_ist: false,
            boot_id,
        });
        if !epoch_history.is_empty() {
            // The join was judged: what this member has is of the past that both lineages have in common.
            let own = fields.own_epoch_id.filter(|id| epoch_history.contains(*id));
            fields.own_epoch_id =
                own.or_else(|| epoch_history.common_prefix(&fields.epoch_history).last().map(|epoch| epoch.id));
            // Whoever has transactions of an incarnation must know how it began, and what is received from
            // now on is of this one.
            fields.epoch_history = epoch_history.clone();
        }
        (fields.pending_epoch, fields.datadir_identity, fields.always_single_node) = (None, None, false);
    }

    /// A full copy was seen to write into the data directory, in this boot of the VM. Nobody syncs what the scripts of
    /// a copy write, but the storage engine its own files.
    pub fn record_sst_overwrite(&mut self, boot_id: Option<Uuid>) {
        if let Some(join) = &mut self.0.pending_join {
            join.overwritten_by_sst = true;
            self.0.unsynced_sst_boot_id = boot_id.or(Some(Uuid::NIL));
        }
    }

    /// The same where the log tells of a copy, and of the boot in which it wrote.
    pub fn record_sst_if_logged(&mut self, boot_id: Option<Uuid>) {
        if boot_id.is_some() {
            self.record_sst_overwrite(boot_id);
        }
    }

    /// Its state comes as an incremental transfer, which the server applies like any other commit.
    pub fn record_ist_start(&mut self) {
        self.0.pending_join.iter_mut().for_each(|join| join.is_ist = true);
    }

    /// Galera found this member to be ahead of the component that it joined, and zeroed what told its position: that is
    /// no transfer that broke off.
    pub fn clear_pending_join(&mut self) {
        self.0.pending_join = None;
    }

    /// A component that is joined has this member among its own: whatever becomes of the others before it is settled,
    /// it came there by its join.
    pub fn record_joined_view(&mut self, view: &SavedView) {
        if self.find_intent_for_view(view).is_some() {
            self.record_primary_view(view.clone());
        } else if self.0.pending_join.is_some() && view.members.len() > 1 && !view.bootstrap {
            self.0.last_recorded_gcomm_uuid = Some(view.my_uuid);
        }
    }

    /// All that was copied is on disk; or a person goes on from it, whatever it is.
    pub fn clear_unsynced_sst(&mut self) {
        self.0.unsynced_sst_boot_id = None;
    }

    /// The disk failed to take what was copied. The kernel tells that once, and counts it as written from then on.
    pub fn record_sst_fsync_failure(&mut self) {
        self.0.unsynced_sst_boot_id = Some(Uuid::NIL);
    }

    /// The join that was under way brought this member into its component: from now on it takes part.
    pub fn complete_join(&mut self) {
        if let Some(epoch) = self.0.pending_join.take().and_then(|join| join.target_epoch_id) {
            self.0.own_epoch_id = Some(epoch);
        }
    }

    /// This member was in this primary view, and has not left it: Galera removes its file when it does.
    pub fn record_primary_view(&mut self, view: SavedView) {
        if self.is_unrecorded_pc_bootstrap(&view) || !view.bootstrap && self.find_intent_for_view(&view).is_some() {
            let matching_intent = self.find_intent_for_view(&view).cloned();
            let origin_known = self.is_own_bootstrap_or_pc_recovery(&view) || matching_intent.is_some();
            if let Some(intent) = matching_intent {
                (self.0.epoch_history, self.0.own_epoch_id) = (intent.epoch_history, Some(intent.epoch_id));
                self.0.last_recorded_gcomm_uuid = Some(view.my_uuid);
            }
            match origin_known {
                true => self.0.last_recorded_view = Some(view.id()),
                false => self.0.unrecorded_bootstrap_view = Some(view.id()),
            }
        }
        let previous_size = self.last_primary_view.as_ref().map_or(0, |previous_size| previous_size.members.len());
        self.0.unrecorded_member_left |= previous_size
            > view.members.len().max(self.last_known_members.len().saturating_sub(self.absent_member_count));
        self.0.always_single_node &= view.members.len() == 1;
        self.0.last_primary_view = Some(view);
        self.0.left_gracefully = false;
    }

    /// All that follows Synced is known: this past of its component is this member's own.
    pub fn record_synced(&mut self, epoch_history: EpochHistory, snapshot: SyncedSnapshot) {
        self.record_sst_if_logged(snapshot.sst_boot_id);
        let SyncedSnapshot {
            sst_boot_id: _,
            position,
            view,
            gcomm_uuid,
            pid,
            apply_checkpoint,
            members,
            expected_instance_ids,
            datadir_identity,
        } = snapshot;
        let fields = &mut self.0;
        (fields.bootstrap_or_pc_recovery_started, fields.pending_epoch) = (false, None);
        fields.last_recorded_view = view.as_ref().map(SavedView::id);
        fields.last_recorded_gcomm_uuid = gcomm_uuid;
        (fields.last_recorded_pid, fields.unrecorded_bootstrap_view) = (pid, None);
        fields.own_epoch_id = epoch_history.latest().map(|epoch| epoch.id);
        fields.epoch_history = epoch_history;
        // Never forward here: what is committed at this moment is not known to be on disk yet.
        if fields.last_durable_position.is_some_and(|last| last.state_uuid() != position.state_uuid())
            || fields.known_position_ahead_of(position).is_some()
        {
            fields.last_durable_position = None;
        }
        fields.bootstrap_intents.clear();
        fields.datadir_identity = datadir_identity;
        let alone = members.len() == 1 && view.as_ref().is_none_or(|view| view.members.len() == 1);
        fields.always_single_node = alone
            && (fields.always_single_node || members.iter().all(|m| expected_instance_ids == [m.instance_id.as_str()]));
        (fields.pending_join, fields.first_bootstrap_pending, fields.epoch_history_lost, fields.read_error) =
            (None, false, false, None);
        fields.gracefully_departed_members.retain(|name| !members.iter().any(|m| m.name == *name));
        // Whoever is expected no more was left behind by a primary component: it has all that it needs.
        let absent = std::mem::take(&mut fields.last_known_members)
            .into_iter()
            .filter(|known| expected_instance_ids.contains(&known.instance_id));
        let absent: Vec<MemberId> =
            absent.filter(|known| members.iter().all(|m| m.instance_id != known.instance_id)).collect();
        fields.absent_member_count = absent.len();
        fields.last_known_members = members.into_iter().chain(absent).collect();
        if let Some(view) = view {
            // Of another view it says nothing: what came between both may still wait to be applied.
            let applied = apply_checkpoint.filter(|applied| applied.view == view.id());
            self.record_primary_view(view);
            if applied.is_some() {
                (self.0.apply_checkpoint, self.0.unrecorded_member_left) = (applied, false);
            }
        }
        self.clear_bootstrap_blockers();
    }

    /// Its storage engine had this on disk a moment ago, in a component whose past is known.
    pub fn set_durable_position(&mut self, position: Position) {
        self.0.last_durable_position = Some(position);
    }

    /// It leaves a component with quorum, or one of which nothing is known: the others may go on without it.
    pub fn record_graceful_leave(&mut self) {
        self.0.left_gracefully = true;
    }

    /// Somebody stopped it in order behind its supervisor's back: the others may have gone on.
    pub fn record_external_shutdown(&mut self) {
        self.0.left_gracefully = self.0.last_primary_view.is_some();
    }

    /// It has stopped, and Galera's file says where.
    pub fn record_clean_shutdown(&mut self, shutdown: CleanShutdown) {
        let fields = &mut self.0;
        fields.last_to_leave_position = shutdown.was_last_member.then_some(shutdown.position);
        fields.clean_shutdown_position = shutdown.exited_cleanly.then_some(shutdown.position);
        // Only forward: a member that never caught up does not forget what it had.
        let last = fields.last_durable_position;
        let is_newer = last
            .is_none_or(|p| p.state_uuid() != shutdown.position.state_uuid() || p.seqno() < shutdown.position.seqno());
        if is_newer && fields.pending_join.is_none() {
            fields.last_durable_position = Some(shutdown.position);
        }
    }

    /// It had all up to here, of the history that it is on, whatever its disk kept of that.
    pub fn raise_durable_position(&mut self, position: Position) {
        if self.known_position_ahead_of(position).is_none() {
            self.0.last_durable_position = Some(position);
        }
    }

    /// The others voted it out.
    pub fn mark_inconsistent(&mut self) {
        self.0.inconsistent = true;
    }

    /// A primary component was seen that lacks what this member has; where no incarnation tells at which position
    /// both parted, where that component stood.
    pub fn mark_diverged(&mut self, diverged_at: Option<Position>) {
        if self.0.read_error.is_none() {
            self.0.diverged = true;
            self.0.diverged_at = self.0.diverged_at.or(diverged_at);
        }
    }

    /// Another member has left in order.
    pub fn record_peer_departure(&mut self, member: &str) {
        if !self.0.gracefully_departed_members.iter().any(|d| d == member) {
            self.0.gracefully_departed_members.push(member.to_owned());
        }
    }

    /// Its data was given up, or set aside. Of the cluster it still knows.
    pub fn forget_local_data(&mut self) {
        let before = std::mem::take(&mut self.0);
        self.0 = MemberStateFields {
            epoch_history: before.epoch_history,
            bootstrap_intents: before.bootstrap_intents,
            last_known_members: before.last_known_members,
            ..MemberStateFields::default()
        };
    }

    /// Its data was replaced by that of a backup, on a person's word; the newest of these incarnations begins there.
    /// `process` is the last one in the error log.
    pub fn reset_for_backup_restore(&mut self, epoch_history: EpochHistory, pid: Option<i32>) {
        self.forget_local_data();
        self.0.last_recorded_pid = pid;
        self.0.own_epoch_id = epoch_history.latest().map(|restored| restored.id);
        self.0.epoch_history = epoch_history;
    }

    /// Anew, for one that cannot be read: what an earlier copy of it told of the past is still so. Of how it left, or
    /// was left, nothing is known any more, and whether it ever heard of a later bootstrap neither; so whoever comes
    /// with data is told from it by an incarnation that begins before everything.
    pub fn rebuild(previous: Option<&MemberStateFields>) -> MemberState {
        let epoch_history_lost = previous.is_none_or(|before| before.epoch_history_lost);
        let previous = previous.cloned().unwrap_or_default();
        MemberState(MemberStateFields {
            epoch_history: previous.epoch_history,
            own_epoch_id: previous.own_epoch_id,
            last_durable_position: previous.last_durable_position,
            // Of the process and the connection to a group that these name, they stay true.
            last_started_process: previous.last_started_process,
            last_recorded_pid: previous.last_recorded_pid,
            last_recorded_view: previous.last_recorded_view,
            last_recorded_gcomm_uuid: previous.last_recorded_gcomm_uuid,
            unsynced_sst_boot_id: previous.unsynced_sst_boot_id,
            unrecorded_bootstrap_view: previous.unrecorded_bootstrap_view,
            bootstrap_intents: previous.bootstrap_intents,
            last_known_members: previous.last_known_members,
            unrecorded_member_left: previous.unrecorded_member_left,
            left_gracefully: true,
            epoch_history_lost,
            ..MemberStateFields::default()
        })
    }

    /// Whatever kept it from being the one to go on from is over: the cluster goes on from it, or it has the cluster's
    /// own data.
    fn clear_bootstrap_blockers(&mut self) {
        (self.0.inconsistent, self.0.diverged, self.0.diverged_at) = (false, false, None);
    }
}
