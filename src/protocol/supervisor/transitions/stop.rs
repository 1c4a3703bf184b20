//! Transitions for stopping `mariadbd` and for handling its exit.

use galera::gvwstate::SavedView;
use galera::wsrep::WsrepClusterStatus;

use super::{Effect, ServerProbeResult, ServerStartInputs, Transitions};
use crate::state::{CleanShutdown, FailedDdl, UnsyncedSst};
use crate::supervisor::running::startup_watchdog::RestartReason;
use crate::types::observation::StartMode;

/// The reason why the supervisor stops a running `mariadbd`.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum StopReason {
    /// The member leaves the cluster. Holds the reason that the caller gave.
    #[displaydoc("{0}")]
    Leave(String),
    /// The named fence owner requested the stop. The member stays fenced.
    #[displaydoc("requested by {0}")]
    FenceOwnerRequest(String),
    /// An operator abandons the member's data.
    #[displaydoc("an operator is abandoning this member's data")]
    DataAbandoned,
    /// The process cannot reach Synced. The supervisor stops it and decides again how to start, without the saved view.
    #[displaydoc("{0}")]
    Aborted(RestartReason),
}

/// The Galera component that remains after this member's `mariadbd` stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemainingComponent {
    /// No component remains: this was the only member of the primary component.
    Empty,
    /// A primary component remains, and it has all of this member's commits.
    Primary,
    /// The member was not known to be in a primary component, so it may have commits that no other member has.
    NoQuorum,
}

/// The last known state of a `mariadbd` that is about to be stopped.
#[derive(Debug, Clone, Copy)]
pub struct PreShutdownSnapshot<'a> {
    pub reason: &'a StopReason,
    /// Whether the process ever accepted SQL connections. Until then it blocks SIGTERM and has served no client.
    pub sql_was_open: bool,
    /// The last seen `wsrep_cluster_status` and `wsrep_cluster_size`.
    pub status_and_size: Option<(WsrepClusterStatus, u32)>,
    /// Result of a final probe just before the stop; `None` if the server did not answer.
    pub last_probe: Option<ServerProbeResult<'a>>,
    /// Contents of `gvwstate.dat`.
    pub saved_view: Option<&'a SavedView>,
}

/// The writes to make before signaling `mariadbd` to stop, and the facts needed once it has exited.
#[derive(Debug)]
pub struct ShutdownPlan {
    pub effects_before_signal: Vec<Effect>,
    pub remaining_component: RemainingComponent,
    /// Whether to write `gvwstate.dat` back after the stop. Galera deletes it on every SIGTERM, even without quorum,
    /// and the other members' PC recovery would then wait forever for this one. A member that leaves a primary
    /// component does not need the file.
    pub preserve_gvwstate: bool,
}

/// The facts known about a `mariadbd` process after it has exited.
#[derive(Debug, Clone, Copy)]
pub struct ServerExit<'a> {
    /// The reason why the supervisor stopped the process; `None` if it did not.
    pub stop_reason: Option<&'a StopReason>,
    pub start_mode: StartMode,
    /// The record of unflushed SST data; `None` if the error log shows no SST.
    pub sst: Option<UnsyncedSst>,
    /// Whether Galera aborted because this member was ahead of the component that it joined. That zeroes `grastate.dat`
    /// just as an interrupted transfer does, although no transfer took place.
    pub rejected_as_ahead: bool,
    /// The position at shutdown, and whether this was the last member. `None` unless `grastate.dat` shows a clean
    /// shutdown.
    pub clean_shutdown: Option<CleanShutdown>,
    /// Contents of `gvwstate.dat`.
    pub saved_view: Option<&'a SavedView>,
    /// The statement over which Galera removed the server. If the stop itself ended the vote, no probe has seen that.
    pub failed_ddl: Option<FailedDdl>,
}

impl Transitions<'_> {
    /// Plans a stop of `mariadbd`.
    ///
    /// The last view is persisted before the signal. On SIGTERM Galera deletes `gvwstate.dat`, which may be the only
    /// evidence of a manual `pc.bootstrap`. The graceful leave is also persisted first, because the other members may
    /// commit as soon as this one has left.
    pub fn plan_shutdown(&self, before_stop: &PreShutdownSnapshot) -> ShutdownPlan {
        let status = before_stop.status_and_size.map(|(status, _)| status);
        let remaining_component = match before_stop.status_and_size {
            Some((WsrepClusterStatus::Primary, 1)) => RemainingComponent::Empty,
            Some((WsrepClusterStatus::Primary, _)) => RemainingComponent::Primary,
            _ => RemainingComponent::NoQuorum,
        };
        let mut builder = self.effect_builder();
        if before_stop.sql_was_open {
            builder.update_state(|state| {
                if let Some(snapshot) = before_stop.last_probe {
                    snapshot.record_in_state(state);
                }
                if let Some(view) = before_stop.saved_view.filter(|_| !state.data.is_inconsistent()) {
                    state.record_primary_view(view.clone());
                }
                // Unless the member is known to be non-primary, assume that the others continue without it.
                if matches!(status, Some(WsrepClusterStatus::Primary) | None) {
                    state.record_graceful_leave();
                }
            });
        }
        let needed_for_pc_recovery =
            status == Some(WsrepClusterStatus::NonPrimary) && !matches!(before_stop.reason, StopReason::Aborted(_));
        ShutdownPlan {
            effects_before_signal: builder.effects,
            remaining_component,
            preserve_gvwstate: before_stop.sql_was_open && needed_for_pc_recovery,
        }
    }

    /// Returns the effects that follow any exit of `mariadbd`, requested or not.
    pub fn on_exit(&self, exit: &ServerExit) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        builder.update_state(|state| {
            state.record_sst_overwrite(exit.sst);
            if exit.rejected_as_ahead {
                state.clear_pending_join();
            }
            if let Some(ddl) = exit.failed_ddl {
                state.mark_ddl_failed(ddl);
            }
            if let Some(stop) = exit.clean_shutdown {
                state.record_clean_shutdown(stop);
            }
        });
        // An aborted start from a saved view is not repeated: copy the view to the member state, then move the file
        // away. An adopted process gets one more attempt with the view, because its peers may have been started in
        // another mode.
        if matches!(exit.stop_reason, Some(StopReason::Aborted(_)))
            && exit.start_mode == StartMode::PcRecovery
            && exit.saved_view.is_some()
        {
            builder.update_state(|state| {
                ServerStartInputs { saved_view: exit.saved_view, ..ServerStartInputs::default() }
                    .preserve_in_state(state)
            });
            builder.push(Effect::MoveGvwstate);
        }
        builder.effects
    }
}
