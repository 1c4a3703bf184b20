//! How a running `mariadbd` is ended, and what follows from its end.

use std::fmt;

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use galera::wsrep::WsrepClusterStatus;

use super::{Effect, ServerSnapshot, StartInputs, Transitions};
use crate::state::CleanShutdown;
use crate::supervisor::running::startup_watchdog::AbortReason;
use crate::types::fence::Fence;
use crate::types::observation::StartMode;

/// Why a running `mariadbd` is ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StopReason {
    /// The member leaves: what was said by whoever asked for it.
    Leave(String),
    /// This one, who holds it, said so. It stays held.
    FenceOwnerRequest(String),
    /// The same, unless it has found those with which it was to begin.
    AbortJointBootstrap,
    /// A person gives its data up.
    DataAbandoned,
    /// It leads nowhere: the member decides anew, without its saved view.
    Aborted(AbortReason),
}

impl fmt::Display for StopReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StopReason::Leave(reason) => f.write_str(reason),
            StopReason::FenceOwnerRequest(owner) => write!(f, "ordered by {owner}"),
            StopReason::AbortJointBootstrap => f.write_str("it does not find those with which it was to begin"),
            StopReason::DataAbandoned => f.write_str("its data is given up"),
            StopReason::Aborted(reason) => reason.fmt(f),
        }
    }
}

/// What a member leaves behind whose `mariadbd` is ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemainingComponent {
    /// Nothing: it was the only member of a primary component.
    Empty,
    /// A primary component, which has all that this member has.
    Primary,
    /// It was in none that is known. It may take along what nobody else has.
    NoQuorum,
}

/// A `mariadbd` that is to end, as it was last seen.
#[derive(Debug, Clone, Copy)]
pub struct PreShutdownSnapshot<'a> {
    /// Why it ends.
    pub reason: &'a StopReason,
    /// Whether its SQL was ever open. Before, SIGTERM is blocked in it, and it has served nobody.
    pub sql_was_open: bool,
    /// What Galera said last of its component, and of how many members.
    pub status_and_size: Option<(WsrepClusterStatus, u32)>,
    /// What it showed in a look before the end, where it answered that.
    pub last_probe: Option<ServerSnapshot<'a>>,
    /// Galera's saved view.
    pub saved_view: Option<&'a SavedView>,
}

/// How it ends.
#[derive(Debug)]
pub struct ShutdownPlan {
    /// What is done before.
    pub effects_before_signal: Vec<Effect>,
    /// What it leaves behind.
    pub remaining_component: RemainingComponent,
    /// Whether its saved view is put back afterwards. Galera removes that on every SIGTERM, also without quorum, and
    /// the others would wait for this member for ever; a member of the primary component leaves it for good.
    pub preserve_gvwstate: bool,
}

/// A `mariadbd` that has ended.
#[derive(Debug, Clone, Copy)]
pub struct ServerExit<'a> {
    /// Why it was ended; none where it ended by itself.
    pub stop_reason: Option<&'a StopReason>,
    /// How it had been started.
    pub start_mode: StartMode,
    /// The boot in which a full copy has written its data, where the log tells of one.
    pub sst_boot_id: Option<Uuid>,
    /// Whether it was ahead of the component that it joined, and Galera aborted. That zeroes `grastate.dat` as an
    /// interrupted transfer does, and is none.
    pub rejected_as_ahead: bool,
    /// Where it stopped, where it did so in order.
    pub clean_shutdown: Option<CleanShutdown>,
    /// Galera's saved view.
    pub saved_view: Option<&'a SavedView>,
}

impl Transitions<'_> {
    /// Its `mariadbd` is about to be ended. Where it hears SIGTERM, Galera removes the saved view, and with it the sign
    /// that somebody made this component primary by hand.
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
                if let Some(view) = before_stop.saved_view.filter(|_| !state.inconsistent) {
                    state.record_primary_view(view.clone());
                }
                // Where it is not known to be without quorum, the others may go on.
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

    /// Its `mariadbd` has ended, asked for or not.
    pub fn on_exit(&self, exit: &ServerExit) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        // First: whatever the disk takes of the rest, the order lets it start no second time.
        if let (Some(StopReason::AbortJointBootstrap), Some(fence)) = (exit.stop_reason, &self.fence) {
            builder.push(Effect::SaveFence(fence.reset_after_start(false)));
        }
        builder.update_state(|state| {
            state.record_sst_if_logged(exit.sst_boot_id);
            if exit.rejected_as_ahead {
                state.clear_pending_join();
            }
            if let Some(stop) = exit.clean_shutdown {
                state.record_clean_shutdown(stop);
            }
        });
        // It was tried with the view, and led nowhere. A process that was adopted may have had company that did not
        // fit; with the view it is tried once more. One that was only offered stays: it tells that nothing came of it.
        if matches!(exit.stop_reason, Some(StopReason::Aborted(_)))
            && exit.start_mode == StartMode::PcRecovery
            && exit.saved_view.is_some()
        {
            builder.update_state(|state| {
                StartInputs { saved_view: exit.saved_view, ..StartInputs::default() }.preserve_in_state(state)
            });
            builder.push(Effect::MoveGvwstate);
        }
        builder.effects
    }
}

impl Fence {
    /// The same once what its order let the member do is over. Where it began `in_vain`, it may begin by this order
    /// once more.
    pub fn reset_after_start(&self, allow_bootstrap_retry: bool) -> Fence {
        Fence {
            start_allowed: false,
            bootstrap_consumed: self.bootstrap_consumed && !allow_bootstrap_retry,
            ..self.clone()
        }
    }
}
