//! The supervisor's state transitions: for each event, the ordered list of disk writes and `mariadbd` actions
//! ([`Effect`]s) that it causes.
//!
//! | Event | Module |
//! |---|---|
//! | The supervisor decides how to start, or what to do without quorum | [`start`] |
//! | The fence's owner sends a start, stop or bootstrap intent request | [`fence_owner_requests`] |
//! | An operator abandons the data or restores a backup | [`replace_data`] |
//! | The member reaches Synced | [`synced`] |
//! | `mariadbd` is about to be stopped, or has exited | [`stop`] |
//! | The position was recovered, or `mariadbd` was probed | this module |
//!
//! # Order of writes
//!
//! Power can fail between any two effects, so every prefix of a list must leave a safe state on disk. A start follows
//! this order, skipping the steps that it does not need:
//!
//! 1. The fence, marked as used. After a crash, the same operation cannot bootstrap the member again.
//! 2. The member state, with the pending join or pending epoch, and with the view and position that the next steps
//!    erase from Galera's files. After a crash, the supervisor knows why those files changed.
//! 3. `grastate.dat`, then `gvwstate.dat`.
//! 4. The start of `mariadbd`.
//!
//! Replacing data uses the opposite order: the data directory moves first, and only then is the member state that
//! describes it reset. In both cases a restriction is written before it is needed and removed only afterwards.
//!
//! The supervisor executes the effects on its VM. The model checker executes the same effects with simulated power
//! failures, and checks that each one is necessary and that their order matters.
//!
//! This module has no clock. The rest of the [`Supervisor`](super::Supervisor) decides when to probe, retry or
//! abort. A transition is safe at any time, and the model checker tries it at every point.

pub mod fence_owner_requests;
pub mod replace_data;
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
use serde_json::json;

use self::replace_data::AbandonOptions;
use self::stop::StopReason;
use self::synced::{UnprovenEpochOrigin, estimate_bootstrap_seqno, manual_bootstrap_event};
use crate::log_event::LogEvent;
use crate::rules::bootstrap::BootstrapProof;
use crate::rules::position::{DataSuspicion, DatadirInspection};
use crate::state::{BootstrapProgress, DatadirFingerprint, FailedDdl, Inconsistency, MemberState, UnsyncedSst};
use crate::types::datadir::FileState;
use crate::types::epoch::Epoch;
use crate::types::fence::{Fence, OperationOutcome};
use crate::types::observation::StartMode;
use crate::types::position_status::{PositionSource, PositionStatus};

/// One step of a supervisor transition, such as a disk write or an action on `mariadbd`. Effects run one at a time, in
/// order, and the first failure cancels the rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    SaveFence(Fence),
    RemoveFence,
    /// Saves the result of the operation that fenced this member, for other errands that wait for it.
    SaveOperationOutcome(OperationOutcome),
    SaveState(Box<MemberState>),
    /// Writes this position's state UUID to `grastate.dat`, and clears any seqno there that differs from the position.
    WriteGrastateUuid(Position),
    /// Sets the seqno in `grastate.dat` to -1 (unknown).
    ClearGrastateSeqno,
    /// Removes the state UUID from Galera's files, so that the next bootstrap generates a new one.
    ResetStateUuid,
    /// Sets `safe_to_bootstrap: 1` in `grastate.dat`.
    SetSafeToBootstrap,
    /// Moves `gvwstate.dat` away, so that Galera does not attempt PC recovery from it.
    MoveGvwstate,
    /// Renames the data directory to keep its contents, leaving the member without data.
    QuarantineDatadir(QuarantineReason),
    /// Renames or deletes the data directory at an operator's request.
    AbandonDatadir(AbandonOptions),
    /// Copies the member state file, unchanged, into the data directory.
    CopyStateIntoDatadir,
    /// Makes the staged, restored backup the data directory.
    InstallBackup,
    StartServer(StartOptions),
    StopServer(StopReason),
    /// Makes the supervisor decide again, immediately, how to start `mariadbd`.
    Reevaluate,
    /// Makes this member the coordinator of a bootstrap with the given proof. The names are the reachable members to
    /// fence.
    CoordinateBootstrap(Box<BootstrapProof>, Vec<String>),
    Log(LogEvent),
}

impl Effect {
    /// Returns whether the effect may be executed only while `mariadbd` is down.
    pub fn requires_stopped_server(&self) -> bool {
        matches!(self, Effect::StartServer(_) | Effect::QuarantineDatadir(_) | Effect::AbandonDatadir(_))
    }
}

/// Parameters for starting `mariadbd` as a cluster member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartOptions {
    pub mode: StartMode,
    /// Value for `--wsrep_start_position`; `None` if the data has no known position.
    pub position: Option<Position>,
    /// Override for `wsrep_cluster_name`; `None` uses the configured cluster name.
    pub group_name: Option<String>,
    /// The members for `wsrep_sst_donor`. If empty, Galera picks any donor.
    pub donors: Vec<String>,
    /// Fingerprint of the data files before the start. Set only for PC recovery, where the member may turn out to be
    /// behind and request a state transfer.
    pub datadir_fingerprint: Option<DatadirFingerprint>,
}

/// ID and creation time for a new epoch. The caller supplies them so that transitions stay deterministic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EpochStamp {
    pub epoch_id: Uuid,
    /// Current time, in UTC.
    pub created_at: String,
}

/// Facts about the local data and VM, collected just before `mariadbd` is started.
#[derive(Debug, Clone, Copy, Default)]
pub struct ServerStartInputs<'a> {
    /// Recovered position of the data; `None` if there is no data or its position is unknown.
    pub position: Option<Position>,
    /// A later position that the member once had, if its disk has since lost commits.
    pub regressed_from: Option<Position>,
    /// Contents of `gvwstate.dat`.
    pub saved_view: Option<&'a SavedView>,
    /// Hash of the data files' names, sizes and mtimes; `None` if not computed.
    pub datadir_fingerprint: Option<DatadirFingerprint>,
    pub boot_id: Option<Uuid>,
    pub mariadb_series: Option<ReleaseSeries>,
}

/// The results of one probe of a running `mariadbd` that affect the member state.
#[derive(Debug, Clone, Copy)]
pub struct ServerProbeResult<'a> {
    pub local_state: WsrepLocalState,
    pub is_primary: bool,
    pub gcomm_uuid: Option<Uuid>,
    /// Contents of `gvwstate.dat`.
    pub saved_view: Option<&'a SavedView>,
    /// The record of unflushed SST data; `None` if the error log shows no SST.
    pub sst: Option<UnsyncedSst>,
    /// What an inconsistent server's last vote shows about its data; `None` if it shows nothing.
    pub inconsistency: Option<Inconsistency>,
}

/// Why a data directory is quarantined before a join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuarantineReason {
    /// The cluster is not known to have all of the data.
    Unproven,
    /// A restore discarded the data. It has already checked that its own data fits, which may be much less.
    Restore,
    FailedDdl(FailedDdl),
}

/// The state of the data when `mariadbd` was started for PC recovery. Used to record a pending join if the member turns
/// out to need a state transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct PcRecoveryBaseline {
    pub start_position: Option<Position>,
    pub datadir_fingerprint: Option<DatadirFingerprint>,
}

/// The results of one check on a `mariadbd` that is still starting or joining.
#[derive(Debug, Clone, Copy, Default)]
pub struct JoinProgressSample<'a> {
    /// The state of the data at the start, if PC recovery found the other members ahead and this member requested a
    /// state transfer. From then on the start is treated as a normal join.
    pub transfer_after_pc_recovery: Option<PcRecoveryBaseline>,
    pub boot_id: Option<Uuid>,
    /// The record of unflushed SST data; `None` if no SST is running.
    pub sst: Option<UnsyncedSst>,
    /// Whether the state transfer script has reported that the transfer is an IST.
    pub is_ist: bool,
    /// Contents of `gvwstate.dat`.
    pub saved_view: Option<&'a SavedView>,
}

/// Computes the supervisor's transitions from a member's persisted state and fence. Each method takes an event and
/// returns the [`Effect`]s to execute, in order.
#[derive(Debug, Clone)]
pub struct Transitions<'a> {
    pub member_name: &'a str,
    pub cluster_name: &'a str,
    /// The member state as it is on disk now.
    pub state: &'a MemberState,
    /// The previous copy of the member state, used if the current one is unreadable.
    pub previous_state: Option<&'a MemberState>,
    /// The active fence with its remaining time; `None` if there is none or it has expired.
    pub fence: Option<Fence>,
}

impl<'a> Transitions<'a> {
    /// Returns these transitions, bound to the member state that `effects` will leave on disk.
    pub(super) fn after(self, effects: &'a [Effect]) -> Transitions<'a> {
        let saved = effects.iter().rev().find_map(|effect| match effect {
            Effect::SaveState(state) => Some(&**state),
            _ => None,
        });
        Transitions { state: saved.unwrap_or(self.state), ..self }
    }

    /// Records the progress of a join (SST or IST started, view entered) in the member state. The error log has the
    /// same facts, but is lost when BOSH recreates the VM.
    pub fn on_join_sample(&self, sample: &JoinProgressSample) -> Vec<Effect> {
        self.update_state(|state| {
            if let Some(PcRecoveryBaseline { start_position, datadir_fingerprint: fingerprint }) =
                sample.transfer_after_pc_recovery
            {
                state.record_join_start(start_position, &self.state.epoch_history, fingerprint, sample.boot_id);
            }
            // Record the SST again even if it is known: the earlier record may be from another boot.
            state.record_sst_overwrite(sample.sst);
            if sample.is_ist {
                state.record_ist_start();
            }
            if let Some(view) = sample.saved_view {
                state.record_joined_view(view);
            }
        })
    }

    /// Returns the PC recovery baseline for an adopted `mariadbd`, or `None` if it was not started for PC recovery.
    ///
    /// The original fingerprint was not persisted, so the baseline has none. Also returns `None` if a recorded SST is
    /// in progress, because recording a new join would erase the fact that the data was overwritten.
    pub fn pc_recovery_baseline_on_adopt(
        &self,
        start_position: Option<Position>,
        requests_transfer: bool,
    ) -> Option<PcRecoveryBaseline> {
        let sst_in_progress =
            requests_transfer && self.state.join.pending.as_ref().is_some_and(|joining| joining.overwritten_by_sst);
        (self.state.is_pc_recovery_in_progress() && !sst_in_progress)
            .then_some(PcRecoveryBaseline { start_position, datadir_fingerprint: None })
    }

    /// Applies `update` to the member state and returns the effect that saves it. Returns no effect if nothing changed
    /// or the state is unreadable.
    pub fn update_state(&self, update: impl FnOnce(&mut MemberState)) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        builder.update_state(update);
        builder.effects
    }

    /// Rebuilds an unreadable member state. Called once the member is Synced, even if its epoch history cannot be
    /// resolved yet.
    pub fn rebuild_state_if_unreadable(&self) -> Vec<Effect> {
        self.effect_builder_with_readable_state().effects
    }

    /// Updates the member state from an inspection of the data directory and error log while `mariadbd` is down.
    ///
    /// Resolves any pending epoch, and records an epoch for a manual bootstrap that the supervisor missed.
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
            // After its own start, the supervisor has either recorded the graceful leave or only moved `gvwstate.dat`
            // away. But a run that bootstrapped was primary, and may be a manual one that followed that start.
            let is_aborted_start = state.bootstrap.progress.is_started() && !inspection.last_run.bootstrapped;
            if clean && *saved_view == FileState::Absent && !is_aborted_start {
                state.record_external_shutdown();
            }
            if inspection.suspicion == DataSuspicion::Inconsistent {
                state.mark_inconsistent();
            }
            if inspection.last_run.has_sst_leftovers || inspection.last_run.received_sst {
                let boot_id = state.join.pending.as_ref().and_then(|joining| joining.boot_id);
                state.record_sst_overwrite(Some(UnsyncedSst::written_in(boot_id)));
            }
            if let Some(fingerprint) = inspection.fingerprint {
                state.refresh_join_fingerprint_after_recovery(fingerprint);
            }
            if inspection.last_run.bootstrapped && inspection.unrecorded_bootstrap.is_none() {
                state.mark_pid_recorded(inspection.last_run.pid);
            }
            if let (Some(view), None) = (saved_view.content(), inspection.unrecorded_bootstrap) {
                state.record_view_of_own_start(view);
            }
            state.resolve_pending_epoch(saved_view.content());
        });
        // The view of the supervisor's own PC recovery has just been recorded, and is not a manual bootstrap.
        let already_recorded =
            saved_view.content().is_some_and(|view| builder.state.origin.recorded_view == Some(view.id()));
        if let (Some(logged_position), Some(position), false) =
            (inspection.unrecorded_bootstrap, inspection.position_status.upper_bound(), already_recorded)
        {
            // If the log has no usable start position, fall back to the last durable position.
            let start_seqno =
                estimate_bootstrap_seqno(logged_position, [builder.state.data.durable_position], position);
            let next = builder.state.epoch_history.next_epoch(
                stamp.epoch_id,
                position.state_uuid(),
                start_seqno,
                self.member_name,
            );
            let proof = UnprovenEpochOrigin::ManualBootstrapThenExit.to_string();
            let epoch = Epoch { created_at: stamp.created_at, proof, ..next };
            builder.push(Effect::Log(manual_bootstrap_event(&epoch)));
            builder.update_state(|state| {
                state.record_manual_bootstrap(epoch, inspection.last_run.pid, saved_view.content())
            });
        }
        builder.effects
    }

    /// Updates the member state from a probe of the running `mariadbd`.
    pub fn on_probe(&self, snapshot: &ServerProbeResult) -> Vec<Effect> {
        self.update_state(|state| snapshot.record_in_state(state))
    }

    fn effect_builder(&self) -> EffectBuilder {
        EffectBuilder { state: self.state.clone(), effects: Vec::new() }
    }

    /// Returns a builder whose first effects rebuild the member state if it is unreadable. The state store keeps the
    /// damaged file.
    fn effect_builder_with_readable_state(&self) -> EffectBuilder {
        let mut builder = self.effect_builder();
        if let Some(read_error) = self.state.read_error().map(str::to_owned) {
            builder.state = MemberState::rebuild(self.previous_state.map(|state| &**state));
            builder.push(Effect::SaveState(Box::new(builder.state.clone())));
            let from_previous_copy = self.previous_state.is_some();
            let event = LogEvent::warn(
                "state.rebuilt",
                &[("read_error", &read_error), ("from_previous_copy", &from_previous_copy)],
            );
            let details = json!({ "read_error": read_error, "from_previous_copy": from_previous_copy });
            builder.push(Effect::Log(event.with_journal(details)));
        }
        builder
    }
}

impl ServerStartInputs<'_> {
    /// Copies the last primary view and any lost position into the member state. The start overwrites the files that
    /// show them, so after a failed start they would otherwise be gone.
    fn preserve_in_state(&self, state: &mut MemberState) {
        if let Some(regressed_from) = self.regressed_from.filter(|_| self.position.is_some()) {
            state.raise_durable_position(regressed_from);
        }
        // A view installed after the last probe is known only from `gvwstate.dat`.
        if let Some(view) = self.saved_view {
            state.record_primary_view(view.clone());
        }
    }
}

impl ServerProbeResult<'_> {
    /// Records what Galera does not keep across a restart: an inconsistency vote, the outcome of a bootstrap or join,
    /// and the current primary view.
    fn record_in_state(&self, state: &mut MemberState) {
        if self.local_state == WsrepLocalState::Inconsistent {
            return match self.inconsistency {
                Some(Inconsistency::FailedDdl(ddl)) => state.mark_ddl_failed(ddl),
                Some(Inconsistency::Other) => state.mark_inconsistent(),
                None => {
                    state.record_sst_overwrite(self.sst);
                    state.complete_join();
                }
            };
        }
        if !self.is_primary {
            return;
        }
        state.record_sst_overwrite(self.sst);
        if matches!(state.bootstrap.progress, BootstrapProgress::EpochStarted(_)) {
            state.commit_pending_epoch_in_view(self.saved_view, self.gcomm_uuid);
        }
        // A short join can fall between two samples of the starting server.
        if let Some(view) = self.saved_view {
            state.record_joined_view(view);
        }
        // The member serves clients from here on. End the pending join, so that after a crash their commits are not
        // mistaken for an interrupted transfer.
        if self.local_state.has_complete_state() {
            state.complete_join();
        }
        if let Some(view) = self.saved_view {
            state.record_primary_view(view.clone());
        }
    }
}

/// Collects effects in execution order, and tracks the member state that they will leave on disk.
struct EffectBuilder {
    state: MemberState,
    effects: Vec<Effect>,
}

impl EffectBuilder {
    fn push(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    /// Applies `change` and adds a save if the state changed. An unreadable state is not overwritten, because it is the
    /// evidence that information was lost.
    fn update_state(&mut self, change: impl FnOnce(&mut MemberState)) {
        let mut after = self.state.clone();
        change(&mut after);
        if after != self.state && after.read_error().is_none() {
            self.push(Effect::SaveState(Box::new(after.clone())));
            self.state = after;
        }
    }

    /// Makes `grastate.dat` claim no more than the data contains. Galera trusts a seqno in that file over
    /// `--wsrep_start_position`.
    fn write_grastate_position(&mut self, position: Option<Position>) {
        self.push(position.map_or(Effect::ClearGrastateSeqno, Effect::WriteGrastateUuid));
    }

    /// Returns the default options for a start, with the group name of the latest or pending epoch.
    fn start_options(&self, mode: StartMode, position: Option<Position>) -> StartOptions {
        StartOptions {
            mode,
            position,
            group_name: self.state.epoch_history_with_pending().group_name().map(str::to_owned),
            donors: Vec::new(),
            datadir_fingerprint: None,
        }
    }

    /// Appends the start of `mariadbd`, and returns all effects.
    fn finish_with_start(mut self, options: StartOptions) -> Vec<Effect> {
        self.push(Effect::StartServer(options));
        self.effects
    }
}
