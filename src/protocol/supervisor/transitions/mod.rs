//! What a member does with its disk and with `mariadbd`, in which order, and what it remembers of that: for each thing
//! that happens, the effects that follow from it.
//!
//! | what happens | |
//! |---|---|
//! | it has decided how to start, or what to do without quorum | [`deciding`] |
//! | whoever holds it gives it an order | [`ordered`] |
//! | a person gives its data up, or has it go back to a backup | [`replaced`] |
//! | it is Synced | [`settling`] |
//! | its `mariadbd` is to end, or has ended | [`ending`] |
//! | a look at its data, or at its `mariadbd` | here |
//!
//! The supervisor carries the effects out on its VM. The model of the protocol carries out the same ones in its small
//! world, where the power goes between any two of them: that none of them can be left out is checked there, and that
//! their order holds.
//!
//! No time passes in here. When a member looks, tries again or gives up is told by [`super::life`] and
//! [`super::waiting`]. What follows is the same whenever it comes, and in the model it comes at any moment.

pub mod replace_data;
pub mod requests;
pub mod start;
pub mod stop;
pub mod synced;
#[cfg(test)]
mod tests;

use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::release_series::ReleaseSeries;
use galera::uuid::Uuid;
use galera::wsrep::WsrepLocalState;

use self::replace_data::AbandonOptions;
use self::stop::StopReason;
use self::synced::{UnprovenEpochOrigin, estimate_bootstrap_seqno};
use crate::rules::bootstrap::BootstrapProof;
use crate::rules::donors::DonorSelection;
use crate::rules::join::JoinAllowed;
use crate::rules::position::{DataSuspicion, DatadirInspection};
use crate::state::{BootstrapIntent, DatadirFingerprint, MemberState};
use crate::types::datadir::FileState;
use crate::types::epoch::{Epoch, EpochHistory};
use crate::types::fence::Fence;
use crate::types::observation::StartMode;
use crate::types::position_status::{PositionSource, PositionStatus};

/// One thing that is done: a write to a disk, or an order to `mariadbd`. Each is done before the next one is begun, and
/// nothing follows one that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The hold of this member is this one.
    SaveFence(Fence),
    /// This is what the member remembers.
    SaveState(Box<MemberState>),
    /// `grastate.dat` names the history of this position, and claims no other position.
    WriteGrastateUuid(Position),
    /// `grastate.dat` claims no position.
    ClearGrastateSeqno,
    /// No file of Galera names a history, so that it makes up a new one.
    ResetStateUuid,
    /// `grastate.dat` says `safe_to_bootstrap: 1`.
    SetSafeToBootstrap,
    /// Galera does not find its saved view.
    MoveGvwstate,
    /// It finds this one, in which nobody was yet.
    WriteJointView(SavedView),
    /// It finds the one that this member was in.
    WritePcRecoveryView {
        /// That one.
        view: SavedView,
        /// With its members under new names.
        use_new_uuids: bool,
    },
    /// The data directory is kept beside, and there is none any more.
    QuarantineDatadir,
    /// The same on a person's word.
    AbandonDatadir(AbandonOptions),
    /// What the member remembers is copied into its data directory, as it is.
    CopyStateIntoDatadir,
    /// The restored data that lies ready is the data directory.
    InstallBackup,
    /// `mariadbd` is started.
    StartServer(StartOptions),
    /// What runs is ended.
    StopServer(StopReason),
    /// Galera is asked to make the component of this member primary, until it is, or this order is over.
    Promote(Uuid),
    /// The member decides anew, at once, how to start.
    Reevaluate,
    /// It brings the cluster back by this proof, and holds these for it, which it sees.
    CoordinateBootstrap(Box<BootstrapProof>, Vec<String>),
    /// The operator's log and the journal say this.
    Log(TransitionLogEvent),
}

impl Effect {
    /// Whether it must not be done under a `mariadbd` that runs.
    pub fn requires_stopped_server(&self) -> bool {
        matches!(self, Effect::StartServer(_) | Effect::QuarantineDatadir | Effect::AbandonDatadir(_))
    }
}

/// How `mariadbd` is started for service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartOptions {
    /// With `--wsrep-new-cluster`, or to join, or with its saved view.
    pub mode: StartMode,
    /// Where its data stands.
    pub position: Option<Position>,
    /// The name of its group, where that is not the configured one.
    pub group_name: Option<String>,
    /// The members from which it takes its state; any, where none is named.
    pub donors: Vec<String>,
    /// How its data is: with a restored view it may turn out to be behind the others, and ask for their state.
    pub datadir_fingerprint: Option<DatadirFingerprint>,
}

/// What an operator wants to read later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransitionLogEvent {
    /// The very first cluster begins here.
    FirstBootstrap(BootstrapProof),
    /// Its data is set aside first, because this is all that allows the join.
    QuarantineRequired(JoinAllowed),
    /// Not every member of the component is a donor for it.
    DonorsRestricted(DonorSelection),
    /// What it remembered could not be read, and why; it is written anew, from an earlier copy if there is one.
    StateRebuilt {
        /// Why it could not be read.
        read_error: String,
        /// Whether there is one.
        from_previous_copy: bool,
    },
    /// By this order another member is about to begin this.
    BootstrapIntentReceived(Uuid, BootstrapIntent),
    /// An incarnation is to begin here.
    EpochPending(Epoch),
    /// Somebody began one by hand, and it is written down now.
    ManualBootstrapRecorded(Epoch),
    /// This member was put among others that remember another past, and takes theirs.
    EpochHistoryReplaced {
        /// Its own.
        own: EpochHistory,
        /// That of the others.
        adopted: EpochHistory,
    },
}

/// What no past tells.
#[derive(Debug, Clone)]
pub struct EpochStamp {
    /// An id that nothing has had.
    pub epoch_id: Uuid,
    /// The time, in UTC.
    pub created_at: String,
}

/// What a member has whose `mariadbd` is about to be started.
#[derive(Debug, Clone, Copy, Default)]
pub struct StartInputs<'a> {
    /// Where its data stands.
    pub position: Option<Position>,
    /// A position that it had, and that its disk does not reach any more.
    pub regressed_from: Option<Position>,
    /// Galera's saved view.
    pub saved_view: Option<&'a SavedView>,
    /// The data as it is, where that matters.
    pub datadir_fingerprint: Option<DatadirFingerprint>,
    /// The boot of the VM.
    pub boot_id: Option<Uuid>,
    /// The series of its MariaDB.
    pub mariadb_series: Option<ReleaseSeries>,
}

/// What a look at a running `mariadbd` shows.
#[derive(Debug, Clone, Copy)]
pub struct ServerSnapshot<'a> {
    /// Galera's own word for its state.
    pub local_state: WsrepLocalState,
    /// Whether it is in a primary component.
    pub is_primary: bool,
    /// Its UUID in the group.
    pub gcomm_uuid: Option<Uuid>,
    /// Galera's saved view.
    pub saved_view: Option<&'a SavedView>,
    /// The boot in which a full copy has written its data, where the log tells of one.
    pub sst_boot_id: Option<Uuid>,
}

/// How the data of a member was that was started with its saved view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct PcRecoveryBaseline {
    /// Where it stood.
    pub start_position: Option<Position>,
    /// Its files, where that is known.
    pub datadir_fingerprint: Option<DatadirFingerprint>,
}

/// What a look at a `mariadbd` shows that is on its way up.
#[derive(Debug, Clone, Copy, Default)]
pub struct JoinSample<'a> {
    /// It restored its view with others that are ahead, and asks them for its state: from here on that is a join like
    /// any other.
    pub transfer_after_pc_recovery: Option<PcRecoveryBaseline>,
    /// The boot of the VM.
    pub boot_id: Option<Uuid>,
    /// The boot in which a full copy writes its data, where one does.
    pub sst_boot_id: Option<Uuid>,
    /// The script of the transfer has said that it is an incremental one.
    pub is_ist: bool,
    /// Galera's saved view.
    pub saved_view: Option<&'a SavedView>,
}

/// A member, and what it remembers.
#[derive(Debug, Clone)]
pub struct Transitions<'a> {
    /// Its name.
    pub member_name: &'a str,
    /// The cluster's name.
    pub cluster_name: &'a str,
    /// What is on its disk.
    pub state: &'a MemberState,
    /// What was there before the last change, where that one cannot be read.
    pub previous_state: Option<&'a MemberState>,
    /// The hold that it has, with the seconds that are left; none where its time is over.
    pub fence: Option<Fence>,
}

impl Transitions<'_> {
    /// Its `mariadbd` is on its way up. What becomes of its data is remembered, since the log that tells of it goes
    /// with the VM.
    pub fn on_join_sample(&self, sample: &JoinSample) -> Vec<Effect> {
        self.update_state(|state| {
            if let Some(PcRecoveryBaseline { start_position, datadir_fingerprint: fingerprint }) =
                sample.transfer_after_pc_recovery
            {
                state.record_join_start(start_position, &self.state.epoch_history, fingerprint, sample.boot_id);
            }
            // Also where one was seen before: it may have been in another boot.
            state.record_sst_if_logged(sample.sst_boot_id);
            if sample.is_ist {
                state.record_ist_start();
            }
            let is_newly_joined =
                |view: &&SavedView| view.members.len() > 1 && state.last_recorded_gcomm_uuid != Some(view.my_uuid);
            if let Some(view) = sample.saved_view.filter(is_newly_joined).filter(|_| state.pending_join.is_some()) {
                state.record_joined_view(view);
            }
        })
    }

    /// It takes over a `mariadbd` that was started `from` there, and `asks` for its state or not. That may restore its
    /// view, and be behind: how its data was nobody remembers. That a copy writes over it stays known.
    pub fn pc_recovery_baseline_on_adopt(
        &self,
        start_position: Option<Position>,
        requests_transfer: bool,
    ) -> Option<PcRecoveryBaseline> {
        let sst_in_progress =
            requests_transfer && self.state.pending_join.as_ref().is_some_and(|joining| joining.overwritten_by_sst);
        (self.state.is_pc_recovery_in_progress() && !sst_in_progress)
            .then_some(PcRecoveryBaseline { start_position, datadir_fingerprint: None })
    }

    /// What it takes over was started with `--wsrep-new-cluster`.
    pub fn on_bootstrap_server_adopted(&self) -> Vec<Effect> {
        self.update_state(MemberState::clear_joint_bootstrap_membership)
    }

    /// Nobody asks Galera any more to make it primary. It may have been so for a moment.
    pub fn on_promotion_ended(&self, saved_view: Option<&SavedView>) -> Vec<Effect> {
        self.update_state(|state| state.resolve_pending_epoch(saved_view))
    }

    /// Something has happened of which nothing follows but that it is remembered.
    pub fn update_state(&self, update: impl FnOnce(&mut MemberState)) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        builder.update_state(update);
        builder.effects
    }

    /// It is Synced: what it remembers is written anew if it cannot be read, whether or not it can settle yet.
    pub fn rebuild_state_if_unreadable(&self) -> Vec<Effect> {
        self.effect_builder_with_readable_state().effects
    }

    /// Its `mariadbd` is down, and this was found of its data. Where nothing came of a beginning together, whoever
    /// ordered that may have it begin once more.
    pub fn on_position_recovered(
        &self,
        inspection: &DatadirInspection,
        saved_view: &FileState<SavedView>,
        stamp: EpochStamp,
    ) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        let clean =
            matches!(inspection.position_status, PositionStatus::Known { source: PositionSource::CleanShutdown, .. });
        builder.update_state(|state| {
            // What was begun from here was stopped from here: it left its view in order, or was only set aside.
            if clean && *saved_view == FileState::Absent && !state.bootstrap_or_pc_recovery_started {
                state.record_external_shutdown();
            }
            if inspection.suspicion == DataSuspicion::Inconsistent {
                state.mark_inconsistent();
            }
            if inspection.last_run.has_sst_leftovers || inspection.last_run.received_sst {
                state.record_sst_overwrite(state.pending_join.as_ref().and_then(|joining| joining.boot_id));
            }
            if let Some(fingerprint) = inspection.fingerprint {
                state.update_join_fingerprint(fingerprint);
            }
            if inspection.last_run.bootstrap_unrecorded {
                state.clear_joint_bootstrap_membership();
            }
            if inspection.last_run.bootstrapped && inspection.unrecorded_bootstrap.is_none() {
                state.mark_pid_recorded(inspection.last_run.pid);
            }
            match inspection.joint_view_unused {
                true => state.abandon_joint_bootstrap(),
                false => state.resolve_pending_epoch(saved_view.content()),
            }
        });
        // Where it was announced, that is how it came about.
        let already_recorded =
            saved_view.content().is_some_and(|view| builder.state.last_recorded_view == Some(view.id()));
        if let (Some(logged_position), Some(position), false) =
            (inspection.unrecorded_bootstrap, inspection.position_status.upper_bound(), already_recorded)
        {
            // Where nothing tells from where, what was remembered before is the bound.
            let start_seqno =
                estimate_bootstrap_seqno(logged_position, [builder.state.last_durable_position], position);
            let next = builder.state.epoch_history.next_epoch(
                stamp.epoch_id,
                position.state_uuid(),
                start_seqno,
                self.member_name,
            );
            let proof = UnprovenEpochOrigin::ManualBootstrapThenExit.to_string();
            let epoch = Epoch { created_at: stamp.created_at, proof, ..next };
            builder.push(Effect::Log(TransitionLogEvent::ManualBootstrapRecorded(epoch.clone())));
            builder.update_state(|state| {
                state.record_manual_bootstrap(epoch, inspection.last_run.pid, saved_view.content())
            });
        }
        if let Some(fence) = self.fence.as_ref().filter(|_| inspection.joint_view_unused) {
            builder.push(Effect::SaveFence(fence.reset_after_start(true)));
        }
        builder.effects
    }

    /// Its `mariadbd` runs, and was looked at.
    pub fn on_probe(&self, snapshot: &ServerSnapshot) -> Vec<Effect> {
        self.update_state(|state| snapshot.record_in_state(state))
    }

    fn effect_builder(&self) -> EffectBuilder {
        EffectBuilder { state: self.state.clone(), effects: Vec::new() }
    }

    /// The same for what needs a memory: one that cannot be read is written anew first, and what was there is kept.
    fn effect_builder_with_readable_state(&self) -> EffectBuilder {
        let mut builder = self.effect_builder();
        if let Some(read_error) = self.state.read_error.clone() {
            builder.state = MemberState::rebuild(self.previous_state.map(|state| &**state));
            builder.push(Effect::SaveState(Box::new(builder.state.clone())));
            builder.push(Effect::Log(TransitionLogEvent::StateRebuilt {
                read_error,
                from_previous_copy: self.previous_state.is_some(),
            }));
        }
        builder
    }
}

impl StartInputs<'_> {
    /// What the files tell that are about to be changed stays remembered: should this start lead nowhere, the next one
    /// does not find it any more.
    fn preserve_in_state(&self, state: &mut MemberState) {
        if let Some(regressed_from) = self.regressed_from.filter(|_| self.position.is_some()) {
            state.raise_durable_position(regressed_from);
        }
        // A view that came about less than a look before the end is known from Galera's file only.
        if let Some(view) = self.saved_view {
            state.record_primary_view(view.clone());
        }
    }
}

impl ServerSnapshot<'_> {
    /// Which primary view this member is in, and what Galera itself forgets.
    fn record_in_state(&self, state: &mut MemberState) {
        if self.local_state == WsrepLocalState::Inconsistent {
            return state.mark_inconsistent();
        }
        if !self.is_primary {
            return;
        }
        state.record_sst_if_logged(self.sst_boot_id);
        if state.bootstrap_or_pc_recovery_started && state.pending_epoch.is_some() {
            state.commit_pending_epoch_in_view(self.saved_view, self.gcomm_uuid);
        }
        // Clients are served from now on: what they are told of must not pass for a broken transfer.
        if self.local_state.has_complete_state() {
            state.complete_join();
        }
        if let Some(view) = self.saved_view {
            state.record_primary_view(view.clone());
        }
    }
}

/// Effects in the order in which they are carried out, and what will be remembered after them.
struct EffectBuilder {
    state: MemberState,
    effects: Vec<Effect>,
}

impl EffectBuilder {
    fn push(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    /// What is the same is not written again. What cannot be read is not written over: it says that something was lost.
    fn update_state(&mut self, change: impl FnOnce(&mut MemberState)) {
        let mut after = self.state.clone();
        change(&mut after);
        if after != self.state && after.read_error.is_none() {
            self.push(Effect::SaveState(Box::new(after.clone())));
            self.state = after;
        }
    }

    /// Galera's file says what the disk has, and no more: Galera takes a seqno in it for true, whatever it is told at
    /// its start.
    fn write_grastate_position(&mut self, position: Option<Position>) {
        self.push(position.map_or(Effect::ClearGrastateSeqno, Effect::WriteGrastateUuid));
    }

    /// In the group of what is remembered by then.
    fn finish_with_start(mut self, mode: StartMode, position: Option<Position>, donors: Vec<String>) -> Vec<Effect> {
        let group_name = self.state.epoch_history_with_pending().group_name().map(str::to_owned);
        self.push(Effect::StartServer(StartOptions { mode, position, group_name, donors, datadir_fingerprint: None }));
        self.effects
    }
}
