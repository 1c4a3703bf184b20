//! Stops `mariadbd`, in these steps:
//!
//! 1. For a shutdown of a primary member, wait until the clients have moved to another member.
//! 2. Probe the server once more. SQL may have opened, or quorum been lost, since the last probe. If only joiners would
//!    remain in the component, isolate the server from them.
//! 3. If the server is a joiner, give it time to leave its group ([`joiner_leave`]).
//! 4. Persist the last view.
//! 5. Send SIGTERM if the server has ever accepted SQL connections, and SIGKILL otherwise.
//! 6. Wait for the exit (`server_exit`), and send SIGKILL if the shutdown hangs (`shutdown_watchdog`).
//!
//! `mariadbd` blocks SIGTERM until it opens SQL. If it gets the signal earlier and then reaches a primary component, it
//! becomes Synced, answers no client, and can no longer be stopped. SIGKILL loses nothing at that point, because no
//! client has been served.
//!
//! The stage stays `Running` until step 5, because the abort of a start is canceled if that start succeeds meanwhile.

pub mod joiner_leave;
mod server_exit;
pub(super) mod shutdown_watchdog;

use std::time::{Duration, Instant};

use galera::log_markers::is_in_primary_component;
use galera::wsrep::WsrepStatus;
use serde_json::json;

use self::joiner_leave::joiner_leave_timeout;
use self::shutdown_watchdog::ShutdownWatchdog;
use super::command::{AfterEffects, AfterInspection, SupervisorCommand};
use super::event::{FinalProbeStep, LocalSnapshot};
use super::running::SupervisedProcess;
use super::transitions::stop::{PreShutdownSnapshot, RemainingComponent, ShutdownPlan, StopReason};
use super::{Supervisor, SupervisorStage};
use crate::log_event::LogEvent;
use crate::types::observation::SqlProbe;

/// Time allowed for an isolation to take effect. By default, Galera evicts a silent member after at most 15 s.
pub const ISOLATION_TIMEOUT: Duration = Duration::from_secs(20);
/// Base timeout for the final probe, so that a hung server is still stopped.
const FINAL_PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Longest normal gap between two ticks. A longer one means that the event loop was blocked, for example by a slow
/// disk.
const MAX_TICK_GAP: Duration = Duration::from_secs(1);
/// Interval between the final probes of a joiner that is given time to leave its group.
const JOINER_PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// A shutdown that has asked the clients to disconnect.
#[derive(Debug, Clone)]
pub(super) struct PendingClientDrain {
    pub(super) reason: String,
    /// Time between SIGTERM and SIGKILL.
    kill_timeout: Duration,
}

/// A stop of `mariadbd` that has not sent its signal yet.
#[derive(Debug)]
pub(super) struct PendingStop {
    pub(super) reason: StopReason,
    /// Time between SIGTERM and SIGKILL.
    kill_timeout: Duration,
    requested_at: Instant,
    final_probe: FinalProbeState,
    /// Whether the server has begun to isolate itself from its peers. The stop can then no longer be canceled.
    is_isolating: bool,
    /// Size of the primary view that a joiner has to leave; 0 if it is in none.
    joiner_view_size: usize,
    /// Whether the joiner's SST script was killed for this stop, which makes `mariadbd` exit without a signal.
    sst_script_killed: bool,
}

#[derive(Debug)]
enum FinalProbeState {
    Running {
        deadline: Instant,
        last_tick_at: Instant,
        /// The steps that have already extended the deadline.
        steps: Vec<FinalProbeStep>,
    },
    /// The final probe has finished. Holds the wsrep status, if the server reported one.
    Finished(Option<Box<WsrepStatus>>),
}

/// A `mariadbd` that has been signaled to stop.
#[derive(Debug)]
pub(super) struct StoppingServer {
    pub(super) process: SupervisedProcess,
    pub(super) reason: StopReason,
    watchdog: ShutdownWatchdog,
    remaining_component: RemainingComponent,
}

impl Supervisor {
    /// Starts shutting down `mariadbd` and then the supervisor.
    pub(super) fn begin_shutdown(&mut self, kill_timeout: Duration, reason: &str) {
        self.is_shutting_down = true;
        self.commands.push(SupervisorCommand::CancelOfflineWork);
        let event = LogEvent::info("leave", &[("reason", &reason)]);
        self.log(event.with_journal(json!({ "reason": reason, "phase": self.phase() })));
        let reason = reason.to_owned();
        match &mut self.stage {
            SupervisorStage::Running(server)
                if server.last_wsrep().is_some_and(WsrepStatus::is_primary) && server.client_drain.is_none() =>
            {
                // The health check now reports the shutdown, so the agent hands over the writer role.
                server.client_drain = Some(PendingClientDrain { reason, kill_timeout });
                self.phase_started_at = self.now;
                self.commands.push(SupervisorCommand::DrainClients);
            }
            // Skip the client drain: a non-primary member serves no clients, and a second request means "stop now".
            SupervisorStage::Running(_) => self.begin_stop(StopReason::Leave(reason), kill_timeout),
            SupervisorStage::Stopping(server) => {
                server.reason = StopReason::Leave(reason);
                server.watchdog.deadline = server.watchdog.deadline.min(self.now + kill_timeout);
            }
            SupervisorStage::Waiting(_) => self.enter_exiting_stage(self.now + kill_timeout),
            // Wait for the canceled task's child processes, so that none is left using the data directory.
            SupervisorStage::Preparing | SupervisorStage::RecoveringPosition => {}
            SupervisorStage::Exiting { .. } => {}
        }
    }

    pub(super) fn on_clients_drained(&mut self) {
        if let Some(drain) = self.running_server().and_then(|server| server.client_drain.clone()) {
            self.begin_stop(StopReason::Leave(drain.reason), drain.kill_timeout);
        }
    }

    /// Starts stopping `mariadbd` with the final probe, or replaces the reason and timeout of a pending stop.
    pub(super) fn begin_stop(&mut self, reason: StopReason, kill_timeout: Duration) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        if let Some(stop) = &mut server.pending_stop {
            (stop.reason, stop.kill_timeout) = (reason, kill_timeout);
            return;
        }
        self.phase_started_at = self.now;
        server.pending_stop = Some(PendingStop {
            reason,
            kill_timeout,
            requested_at: self.now,
            final_probe: FinalProbeState::Finished(None),
            is_isolating: false,
            joiner_view_size: 0,
            sst_script_killed: false,
        });
        self.start_final_probe(Duration::ZERO);
    }

    fn start_final_probe(&mut self, delay: Duration) {
        let previous_wsrep = self.running_server().and_then(|server| server.last_wsrep().cloned()).map(Box::new);
        let Some(stop) = self.stage.pending_stop_mut() else { return };
        let deadline = self.now + delay + FINAL_PROBE_TIMEOUT;
        stop.final_probe = FinalProbeState::Running { deadline, last_tick_at: self.now, steps: Vec::new() };
        self.commands.push(SupervisorCommand::RunFinalProbe { delay, previous_wsrep });
    }

    pub(super) fn on_final_probe_progress(&mut self, step: FinalProbeStep) {
        let Some(stop) = self.stage.pending_stop_mut() else { return };
        let FinalProbeState::Running { deadline, steps, .. } = &mut stop.final_probe else { return };
        if steps.contains(&step) {
            return;
        }
        steps.push(step);
        *deadline += match step {
            FinalProbeStep::PollingPeers => 2 * self.settings.agent_timeout,
            FinalProbeStep::IsolationExpected | FinalProbeStep::IsolationNeeded { .. } => ISOLATION_TIMEOUT,
        };
        if let FinalProbeStep::IsolationNeeded { arbitrators } = step {
            stop.is_isolating = true;
            let reason = "the other members are still joining, and would stay primary without complete data";
            self.log(LogEvent::info("leave.isolated", &[("reason", &reason)]));
            self.commands.push(SupervisorCommand::IsolateFromJoiners { arbitrators });
        }
    }

    pub(super) fn on_final_probe(&mut self, probe: &SqlProbe, wsrep: Option<Box<WsrepStatus>>) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        let Some(stop) = &mut server.pending_stop else { return };
        if probe.accepts_connections() && !server.sql_was_open {
            if matches!(stop.reason, StopReason::Aborted(_)) && !stop.is_isolating {
                // The start succeeded after all. The next regular probe records that.
                server.pending_stop = None;
                return;
            }
            server.sql_was_open = true;
        }
        stop.final_probe = FinalProbeState::Finished(wsrep);
        self.inspect(AfterInspection::LetJoinerLeave);
    }

    /// Continues the stop without the final probe's result if that is overdue.
    pub(super) fn enforce_final_probe_timeout(&mut self) {
        let Some(stop) = self.stage.pending_stop_mut() else { return };
        let FinalProbeState::Running { deadline, last_tick_at, .. } = &mut stop.final_probe else { return };
        // Time in which the event loop was blocked does not count. The probe may have started late, or its request for
        // an isolation may still be queued.
        let gap = self.now.saturating_duration_since(std::mem::replace(last_tick_at, self.now));
        if gap > MAX_TICK_GAP {
            *deadline += gap;
        }
        if self.now > *deadline {
            self.inspect(AfterInspection::LetJoinerLeave);
        }
    }

    /// Makes a joiner that has a vote leave its group, by killing its SST script. Any other server is signaled at once.
    pub(super) fn let_joiner_leave(&mut self, local: &LocalSnapshot) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        let Some(stop) = &mut server.pending_stop else { return };
        // The log may have been rotated during a long SST.
        let is_primary = is_in_primary_component(&local.error_log).or(server.startup_watchdog.logged_primary());
        let view = local.saved_view().filter(|_| is_primary == Some(true));
        stop.joiner_view_size = view.map_or(0, |view| view.members.len());
        if !server.sql_was_open && stop.joiner_view_size > 1 {
            self.commands.push(SupervisorCommand::KillJoinerScripts);
        } else {
            self.prepare_stop_signal(local);
        }
    }

    pub(super) fn on_joiner_scripts_killed(&mut self, count: usize) {
        let Some(stop) = self.stage.pending_stop_mut() else { return };
        if count > 0 {
            stop.sst_script_killed = true;
            self.commands.push(LogEvent::info("leave.transfer_aborted", &[("reason", &stop.reason)]).into());
        }
        let timeout = joiner_leave_timeout(stop.joiner_view_size, stop.sst_script_killed, stop.kill_timeout);
        if self.now >= stop.requested_at + timeout {
            self.inspect(AfterInspection::PrepareStopSignal);
        } else if matches!(stop.final_probe, FinalProbeState::Finished(_)) {
            self.start_final_probe(JOINER_PROBE_INTERVAL);
        }
    }

    /// Persists the state that must be on disk before the signal.
    pub(super) fn prepare_stop_signal(&mut self, local: &LocalSnapshot) {
        let Some(server) = self.running_server() else { return };
        let Some(stop) = &server.pending_stop else { return };
        let final_wsrep = match &stop.final_probe {
            FinalProbeState::Finished(wsrep) => wsrep.as_deref(),
            FinalProbeState::Running { .. } => None,
        };
        let ShutdownPlan { effects_before_signal, remaining_component, preserve_gvwstate } =
            self.transitions().plan_shutdown(&PreShutdownSnapshot {
                reason: &stop.reason,
                sql_was_open: server.sql_was_open,
                status_and_size: final_wsrep.or(server.last_wsrep()).map(|w| (w.cluster_status, w.cluster_size)),
                last_probe: final_wsrep.map(|wsrep| self.probe_result(wsrep, local)),
                saved_view: local.saved_view(),
            });
        let is_server_alive = local.is_server_alive;
        let next = AfterEffects::SendStopSignal { remaining_component, preserve_gvwstate, is_server_alive };
        self.apply(effects_before_signal, next);
    }

    pub(super) fn send_stop_signal(
        &mut self,
        remaining_component: RemainingComponent,
        preserve_gvwstate: bool,
        is_server_alive: bool,
    ) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        let Some(PendingStop { reason, kill_timeout, requested_at, .. }) = server.pending_stop.take() else { return };
        let (signal, command) = if server.sql_was_open {
            ("SIGTERM", SupervisorCommand::TerminateServer { preserve_gvwstate })
        } else {
            ("SIGKILL", SupervisorCommand::KillServer)
        };
        let signal = if is_server_alive { signal } else { "none" };
        let event = LogEvent::info("mariadbd.stopping", &[("signal", &signal), ("reason", &reason)])
            .with_journal(json!({ "signal": signal, "reason": reason.to_string() }));
        // Signal first, so that a slow journal write does not shorten the time before SIGKILL.
        self.commands.extend([command, event.into()]);
        let watchdog = server.shutdown_watchdog(&reason, kill_timeout, requested_at, self.now);
        let stopping = StoppingServer { process: server.process, reason, watchdog, remaining_component };
        self.set_stage(SupervisorStage::Stopping(Box::new(stopping)));
    }

    /// Sends SIGKILL to a stopping `mariadbd` if the shutdown has timed out or its I/O has stalled.
    pub(super) fn kill_if_shutdown_overdue(&mut self, io_bytes: u64) {
        if let SupervisorStage::Stopping(server) = &mut self.stage
            && let Some(reason) = server.watchdog.check_for_kill(io_bytes, self.now)
        {
            self.log(LogEvent::warn("mariadbd.killed", &[("reason", &reason)]));
            self.commands.push(SupervisorCommand::KillServer);
        }
    }
}

impl SupervisorStage {
    fn pending_stop_mut(&mut self) -> Option<&mut PendingStop> {
        match self {
            SupervisorStage::Running(server) => server.pending_stop.as_mut(),
            _ => None,
        }
    }
}
