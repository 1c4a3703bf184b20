//! All changes to the [`MemberState`], one method per event. The methods only change the value in memory;
//! [`crate::supervisor::transitions`] decides when it is written to disk.

use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::uuid::Uuid;

use super::{
    BootstrapIntent, BootstrapProgress, BootstrapState, CleanShutdown, DataState, DatadirFingerprint, Divergence,
    FailedDdl, Inconsistency, JoinState, KnownMember, LastViewState, MemberState, MemberStateFields, PeerRecords,
    PendingEpoch, PendingJoin, StateIntegrity, SyncedMemberSnapshot, UnsyncedSst,
};
use crate::types::cluster_topology::Member;
use crate::types::epoch::{Epoch, EpochHistory};
use crate::types::server_process::ProcessId;

impl MemberState {
    /// Returns the placeholder for a state file that could not be read.
    pub fn unreadable(error: String) -> MemberState {
        MemberState(MemberStateFields { integrity: StateIntegrity::Unreadable(error), ..MemberStateFields::default() })
    }

    /// Records that this member is about to run the first-deploy bootstrap.
    pub fn mark_first_bootstrap_pending(&mut self) {
        self.0.bootstrap.first_deploy_pending = true;
    }

    /// Records that the supervisor is about to start `mariadbd`. `forms_component` is true for a bootstrap or PC
    /// recovery, and false for a join.
    pub fn record_upcoming_server_start(&mut self, forms_component: bool) {
        self.0.bootstrap.progress.set_started(forms_component);
        self.0.origin.started_process = None;
        self.0.join.pending.iter_mut().for_each(|join| join.is_ist = false);
    }

    /// Records the `mariadbd` process that the supervisor has just started.
    pub fn set_started_process(&mut self, process: ProcessId) {
        self.0.origin.started_process = Some(process);
    }

    /// Records the epoch that this member is about to bootstrap, and replaces the epoch history with the one that the
    /// new epoch extends.
    ///
    /// `torn_data_accepted` means that the operator forced the bootstrap knowing that the data may be torn.
    pub fn set_pending_epoch(&mut self, epoch: Epoch, epoch_history: EpochHistory, torn_data_accepted: bool) {
        self.0.bootstrap.progress = BootstrapProgress::EpochPrepared(PendingEpoch { epoch, torn_data_accepted });
        self.0.epoch_history = epoch_history;
    }

    /// Updates the pending join's fingerprint after position recovery, which modifies files, found that the interrupted
    /// join had left the data unchanged.
    pub fn refresh_join_fingerprint_after_recovery(&mut self, fingerprint: DatadirFingerprint) {
        if let Some(join) = &mut self.0.join.pending {
            join.datadir_fingerprint = Some(fingerprint);
        }
    }

    /// Records that another member is about to bootstrap. If that member is lost before any other joins it, this is the
    /// only evidence of the new epoch.
    pub fn record_bootstrap_intent(&mut self, intent: BootstrapIntent) {
        // One intent per member is enough, however often the bootstrap is retried: that member either never started the
        // earlier epoch, or has it in its own history.
        self.0.bootstrap.intents.retain(|existing| existing.bootstrap_member != intent.bootstrap_member);
        self.0.bootstrap.intents.push(intent);
    }

    /// Appends an epoch for a manual bootstrap that was discovered only after its `mariadbd` (`pid`) had exited.
    pub fn record_manual_bootstrap(&mut self, epoch: Epoch, pid: Option<i32>, saved_view: Option<&SavedView>) {
        self.0.data.epoch_id = Some(epoch.id);
        // Commits beyond an interrupted join's start position belong to this epoch. Keep the pending join, because the
        // files may still be damaged.
        self.0.join.pending.iter_mut().for_each(|join| join.target_epoch_id = Some(epoch.id));
        (self.0.origin.recorded_pid, self.0.origin.unrecorded_bootstrap_view) = (pid, None);
        if let Some(view) = saved_view {
            (self.0.origin.recorded_view, self.0.origin.recorded_gcomm_uuid) = (Some(view.id()), Some(view.my_uuid));
        }
        self.0.epoch_history = self.0.epoch_history.with_epoch(epoch);
    }

    /// Records that the bootstrap of process `pid` is accounted for. A power failure can drop the next process's lines
    /// from the error log, and this bootstrap must then not look like a new one.
    pub fn mark_pid_recorded(&mut self, pid: Option<i32>) {
        self.0.origin.recorded_pid = pid.or(self.0.origin.recorded_pid);
    }

    /// Commits the pending epoch, if any, now that the member is primary. `view` and `gcomm_uuid` become the last
    /// recorded ones.
    pub fn commit_pending_epoch_in_view(&mut self, view: Option<&SavedView>, gcomm_uuid: Option<Uuid>) {
        if self.pending_epoch().is_some() {
            (self.0.origin.recorded_view, self.0.origin.recorded_gcomm_uuid) = (view.map(SavedView::id), gcomm_uuid);
            self.commit_pending_epoch();
        }
    }

    /// Records that `view` follows from the bootstrap or PC recovery that the supervisor has started. Only the progress of
    /// that start explains the view so far, and [`Self::resolve_pending_epoch`] resets it.
    pub fn record_view_of_own_start(&mut self, view: &SavedView) {
        if self.bootstrap.progress.is_started() && !self.stems_from_unrecorded_bootstrap(view) {
            self.0.origin.recorded_view = Some(view.id());
        }
    }

    /// Commits or drops the pending epoch after `mariadbd` has exited. Also ends a PC recovery attempt.
    ///
    /// If the bootstrap was started, the epoch is committed, because the member may have been primary between two
    /// probes. Otherwise it is dropped.
    pub fn resolve_pending_epoch(&mut self, saved_view: Option<&SavedView>) {
        // `gvwstate.dat` may hold a later view than the last probe saw.
        if let Some(view) = saved_view {
            self.record_primary_view(view.clone());
        }
        if self.bootstrap.progress.is_started() {
            self.commit_pending_epoch();
        }
        self.0.bootstrap.progress = BootstrapProgress::Idle;
    }

    /// Moves the pending epoch into the epoch history, because the member is or may have been primary in it.
    pub fn commit_pending_epoch(&mut self) {
        let Some(PendingEpoch { epoch, torn_data_accepted }) = self.bootstrap.progress.pending().cloned() else {
            return;
        };
        // Until Synced, this shows that the supervisor formed the component. The `knows_origin_*` predicates could
        // otherwise report a manual bootstrap and cause a second epoch.
        self.0.bootstrap.progress = BootstrapProgress::AwaitingSynced;
        (self.0.data.epoch_id, self.0.origin.unrecorded_bootstrap_view) = (Some(epoch.id), None);
        self.0.epoch_history = self.0.epoch_history.with_epoch(epoch);
        // The local data now defines the cluster's state, whatever its origin.
        (self.0.join.pending, self.0.data.identity) = (None, None);
        // Possibly torn data becomes the cluster's state too, if the operator accepted it.
        if torn_data_accepted {
            self.clear_unsynced_sst();
        }
        self.clear_bootstrap_blockers();
    }

    /// Records a join that has passed the join rule, and adopts the epoch history of the component being joined. Must
    /// be on disk before a state transfer can modify the data.
    ///
    /// `from` is the member's current position, or `None` if it is unknown or there is no data.
    pub fn record_join_start(
        &mut self,
        from: Option<Position>,
        epoch_history: &EpochHistory,
        fingerprint: Option<DatadirFingerprint>,
        boot_id: Option<Uuid>,
    ) {
        let fields = &mut self.0;
        fields.origin.unrecorded_bootstrap_view = None;
        // If the join is interrupted, this record would hide what the transfer has done to the data.
        fields.data.inconsistency = None;
        // Data received during an earlier, unfinished join belongs to that join's epoch.
        fields.data.epoch_id = from.and_then(|position| fields.epoch_id_at(position)).or(fields.data.epoch_id);
        let previous_join = fields.join.pending.take();
        // A known position means that an earlier SST completed, and the join failed only afterwards.
        let overwritten_by_sst = from.is_none() && previous_join.as_ref().is_some_and(|join| join.overwritten_by_sst);
        let start_position = from.or(previous_join.and_then(|join| join.start_position));
        let target_epoch_id = epoch_history.latest().map(|epoch| epoch.id);
        fields.join.pending = Some(PendingJoin {
            start_position,
            target_epoch_id,
            datadir_fingerprint: fingerprint,
            overwritten_by_sst,
            is_ist: false,
            boot_id,
        });
        if !epoch_history.is_empty() {
            // The join rule passed, so the local data belongs to the part that both histories share.
            let own = fields.data.epoch_id.filter(|id| epoch_history.contains(*id));
            fields.data.epoch_id =
                own.or_else(|| epoch_history.common_prefix(&fields.epoch_history).last().map(|epoch| epoch.id));
            // Adopt the history now: a member must know an epoch before it receives any of that epoch's transactions.
            fields.epoch_history = epoch_history.clone();
        }
        fields.bootstrap.progress = BootstrapProgress::new(None, fields.bootstrap.progress.is_started());
        (fields.data.identity, fields.peers.is_sole_member) = (None, false);
    }

    /// Records that `sst` wrote to the data directory during the pending join. Does nothing without either.
    pub fn record_sst_overwrite(&mut self, sst: Option<UnsyncedSst>) {
        if let (Some(join), Some(sst)) = (&mut self.0.join.pending, sst) {
            join.overwritten_by_sst = true;
            self.0.data.unsynced_sst = Some(sst);
        }
    }

    /// Records that the pending join uses IST, which the server applies like normal commits.
    pub fn record_ist_start(&mut self) {
        self.0.join.pending.iter_mut().for_each(|join| join.is_ist = true);
    }

    /// Drops the pending join after Galera rejected this member as being ahead of the cluster. Galera zeroes
    /// `grastate.dat` in that case, which must not be mistaken for an interrupted transfer.
    pub fn clear_pending_join(&mut self) {
        self.0.join.pending = None;
    }

    /// Records that a joining member has entered `view`. The view then counts as reached by a checked join, even if the
    /// other members disappear before this one is Synced.
    pub fn record_joined_view(&mut self, view: &SavedView) {
        if self.0.join.pending.is_some() && view.members.len() > 1 && !view.bootstrap {
            self.0.origin.recorded_gcomm_uuid = Some(view.my_uuid);
        }
    }

    /// Records that the files written by an SST are synced to disk, or that an operator accepted them as they are.
    pub fn clear_unsynced_sst(&mut self) {
        self.0.data.unsynced_sst = None;
    }

    /// Permanently marks the SST data as possibly torn after a failed fsync. The kernel reports the error once and then
    /// treats the pages as written, so a later successful fsync proves nothing.
    pub fn record_sst_fsync_failure(&mut self) {
        self.0.data.unsynced_sst = Some(UnsyncedSst::PossiblyTorn);
    }

    /// Ends the pending join once the member has the cluster's full state. Its data now belongs to the joined epoch.
    pub fn complete_join(&mut self) {
        self.0.join.repair_source = None;
        if let Some(epoch) = self.0.join.pending.take().and_then(|join| join.target_epoch_id) {
            self.0.data.epoch_id = Some(epoch);
        }
    }

    /// Records that the member is or was in the primary view `view`, and has not left it gracefully.
    ///
    /// A view that results from a manual `pc.bootstrap` is saved as `unrecorded_bootstrap_view`.
    pub fn record_primary_view(&mut self, view: SavedView) {
        if self.is_unrecorded_pc_bootstrap(&view) {
            match self.is_own_pc_recovery(&view) {
                true => self.0.origin.recorded_view = Some(view.id()),
                false => self.0.origin.unrecorded_bootstrap_view = Some(view.id()),
            }
        }
        // `known_members` minus the absent ones is the size of the component when this member was last Synced. If
        // the previous view was larger than that, it had a member that was not recorded. If it was also larger than the
        // new view, a member has left, and it may be that one. Views list gcomm UUIDs, not instance IDs, so only the
        // sizes can be compared.
        let previous_size = self.last_view.view.as_ref().map_or(0, |previous_view| previous_view.members.len());
        self.0.peers.unrecorded_member_left |= previous_size
            > view.members.len().max(self.peers.known_members.len().saturating_sub(self.peers.absent_count));
        self.0.peers.is_sole_member &= view.members.len() == 1;
        self.0.last_view.view = Some(view);
        self.0.last_view.left_gracefully = false;
    }

    /// Records that the member is Synced in a primary component with the given epoch history. Clears the pending join,
    /// pending epoch, bootstrap intents and divergence flags, and refreshes the view and member list.
    pub fn record_synced(&mut self, epoch_history: EpochHistory, snapshot: SyncedMemberSnapshot) {
        let SyncedMemberSnapshot {
            sst,
            position,
            view,
            gcomm_uuid,
            pid,
            apply_checkpoint,
            members,
            configured_members,
            datadir_identity,
        } = snapshot;
        self.record_sst_overwrite(sst);
        let fields = &mut self.0;
        fields.origin.recorded_view = view.as_ref().map(SavedView::id);
        fields.origin.recorded_gcomm_uuid = gcomm_uuid;
        (fields.origin.recorded_pid, fields.origin.unrecorded_bootstrap_view) = (pid, None);
        fields.data.epoch_id = epoch_history.latest().map(|epoch| epoch.id);
        fields.epoch_history = epoch_history;
        // Only clear the durable position here, never advance it: the current position may not be on disk yet.
        if fields.data.durable_position.is_some_and(|last| last.state_uuid() != position.state_uuid())
            || fields.known_position_ahead_of(position).is_some()
        {
            fields.data.durable_position = None;
        }
        fields.data.identity = datadir_identity;
        fields.peers.is_sole_member = match members.as_slice() {
            [own] if view.as_ref().is_none_or(|view| view.members.len() == 1) => {
                matches!(configured_members.as_slice(), [only] if only.id == own.instance_id)
                    || fields.has_no_remaining_peers(&own.instance_id, &configured_members)
            }
            _ => false,
        };
        (fields.bootstrap, fields.join) = (BootstrapState::default(), JoinState::default());
        fields.integrity = StateIntegrity::Intact;
        fields.peers.gracefully_departed.retain(|name| !members.iter().any(|m| m.name == *name));
        // Forget absent members that were removed from the deployment: the primary component does not need their data.
        let (present, absent): (Vec<&Member>, Vec<&Member>) =
            configured_members.iter().partition(|member| members.iter().any(|m| m.instance_id == member.id));
        let absent: Vec<KnownMember> = absent.into_iter().filter_map(|m| fields.known_member(m)).cloned().collect();
        fields.peers.absent_count = absent.len();
        fields.peers.known_members = present.into_iter().map(KnownMember::from).chain(absent).collect();
        if let Some(view) = view {
            // A checkpoint for another view is useless: write sets between the two views may not be applied yet.
            let applied = apply_checkpoint.filter(|applied| applied.view == view.id());
            self.record_primary_view(view);
            if applied.is_some() {
                (self.0.last_view.apply_checkpoint, self.0.peers.unrecorded_member_left) = (applied, false);
            }
        }
        self.clear_bootstrap_blockers();
    }

    /// Records a position that InnoDB has flushed to disk. Call this only in a component whose epoch history is
    /// recorded.
    pub fn set_durable_position(&mut self, position: Position) {
        self.0.data.durable_position = Some(position);
    }

    /// Records that the member is about to leave a component that has, or may have, quorum. The others may then commit
    /// without it.
    pub fn record_graceful_leave(&mut self) {
        self.0.last_view.left_gracefully = true;
    }

    /// Records a clean shutdown that the supervisor did not initiate. It counts as a graceful leave of the last primary
    /// view.
    pub fn record_external_shutdown(&mut self) {
        self.0.last_view.left_gracefully = self.0.last_view.view.is_some();
    }

    /// Records the position in `grastate.dat` after a clean shutdown.
    pub fn record_clean_shutdown(&mut self, shutdown: CleanShutdown) {
        let fields = &mut self.0;
        fields.last_view.last_to_leave_position = shutdown.was_last_member.then_some(shutdown.position);
        // Never move the durable position back: a member that did not catch up must remember what it once had.
        let last = fields.data.durable_position;
        let is_newer = last
            .is_none_or(|p| p.state_uuid() != shutdown.position.state_uuid() || p.seqno() < shutdown.position.seqno());
        if is_newer && fields.join.pending.is_none() {
            fields.data.durable_position = Some(shutdown.position);
        }
    }

    /// Raises the last durable position to one that the member is known to have had, even if its disk has since lost
    /// those commits.
    pub fn raise_durable_position(&mut self, position: Position) {
        if self.known_position_ahead_of(position).is_none() {
            self.0.data.durable_position = Some(position);
        }
    }

    /// Records that Galera's inconsistency voting evicted this member. Keeps a known cause.
    pub fn mark_inconsistent(&mut self) {
        self.0.data.inconsistency.get_or_insert(Inconsistency::Other);
    }

    /// Records that the member was evicted because a DDL statement failed on it.
    pub fn mark_ddl_failed(&mut self, ddl: FailedDdl) {
        self.0.data.inconsistency = Some(Inconsistency::FailedDdl(ddl));
    }

    /// Records that a primary component lacks some of this member's data. Only the first known `diverged_at` is kept.
    /// Does nothing if the state is unreadable.
    pub fn mark_diverged(&mut self, diverged_at: Option<Position>) {
        if self.read_error().is_none() {
            let at = self.data.divergence.and_then(|known| known.at).or(diverged_at);
            self.0.data.divergence = Some(Divergence { at });
        }
    }

    /// Records that the named peer announced a graceful leave. `deleted` means that BOSH is deleting its instance.
    pub fn record_peer_departure(&mut self, member: &str, deleted: bool) {
        self.0.peers.known_members.iter_mut().filter(|known| known.name == member).for_each(|m| m.deleted = deleted);
        if !self.0.peers.gracefully_departed.iter().any(|d| d == member) {
            self.0.peers.gracefully_departed.push(member.to_owned());
        }
    }

    /// Records that a peer is in the primary view again, so that its next absence counts as a failure.
    pub fn record_peer_return(&mut self, member: &str) {
        self.0.peers.gracefully_departed.retain(|name| name != member);
    }

    /// Resets the member state after the local data was abandoned or quarantined. Keeps only the epoch history, the
    /// bootstrap intents, the known members and the repair source.
    pub fn reset_local_data_fields(&mut self) {
        let before = std::mem::take(&mut self.0);
        self.0 = MemberStateFields {
            epoch_history: before.epoch_history,
            bootstrap: BootstrapState { intents: before.bootstrap.intents, ..BootstrapState::default() },
            join: JoinState { pending: None, ..before.join },
            peers: PeerRecords { known_members: before.peers.known_members, ..PeerRecords::default() },
            ..MemberStateFields::default()
        };
    }

    /// Restricts the next state transfer to one donor, or with `None` lifts that restriction.
    pub fn set_repair_source(&mut self, source: Option<&str>) {
        self.0.join.repair_source = source.map(str::to_owned);
    }

    /// Resets the state for data restored from a backup. The latest epoch of `epoch_history` belongs to the restored
    /// data. `pid` is the last process in the error log, whose lines describe the old data.
    pub fn reset_for_backup_restore(&mut self, epoch_history: EpochHistory, pid: Option<i32>) {
        self.reset_local_data_fields();
        self.0.join.repair_source = None;
        self.0.origin.recorded_pid = pid;
        self.0.data.epoch_id = epoch_history.latest().map(|restored| restored.id);
        self.0.epoch_history = epoch_history;
    }

    /// Builds a replacement for an unreadable state from its previous copy, if there is one.
    ///
    /// Keeps only the facts that stay true when they are out of date. The member is assumed to have left gracefully, so
    /// the cluster may have continued without it. Without a previous copy, the epoch history is marked as lost:
    /// unless a peer supplies it, the next epoch starts at seqno 0, and any returning member with data counts as
    /// diverged.
    pub fn rebuild(previous: Option<&MemberStateFields>) -> MemberState {
        let has_history = previous.is_some_and(|before| before.integrity != StateIntegrity::EpochHistoryLost);
        let integrity = if has_history { StateIntegrity::Rebuilt } else { StateIntegrity::EpochHistoryLost };
        let MemberStateFields { epoch_history, bootstrap, data, origin, peers, .. } =
            previous.cloned().unwrap_or_default();
        let PeerRecords { known_members, unrecorded_member_left, .. } = peers;
        MemberState(MemberStateFields {
            epoch_history,
            bootstrap: BootstrapState { intents: bootstrap.intents, ..BootstrapState::default() },
            join: JoinState::default(),
            data: DataState { identity: None, ..data },
            // These records refer to one specific process or group connection, and stay true for it.
            origin,
            last_view: LastViewState { left_gracefully: true, ..LastViewState::default() },
            peers: PeerRecords { known_members, unrecorded_member_left, ..PeerRecords::default() },
            integrity,
        })
    }

    /// Clears the flags that disqualify this member from bootstrapping. Called once its data is the cluster's data,
    /// after its own bootstrap or at Synced.
    fn clear_bootstrap_blockers(&mut self) {
        (self.0.data.inconsistency, self.0.data.divergence) = (None, None);
    }
}
