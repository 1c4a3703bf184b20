//! Stopping `mariadbd`, and what its end means.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use galera::log_markers::{LogMarkerKind, scan_last_run};
use galera::wsrep::WsrepStatus;
use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, DepartedBody};
use host::log_reason::LogReason;
use host::{log, mariadbd, processes};
use nix::sys::signal::Signal;
use protocol::exit::ProgramExit;
use protocol::state::CleanShutdown;
use protocol::supervisor::stopped::StoppedEvent;
use protocol::supervisor::transitions::stop::{
    PreShutdownSnapshot, RemainingComponent, ServerExit, ShutdownPlan, StopReason,
};
use protocol::types::observation::SqlProbe;
use serde_json::json;

use super::child::ChildExit;
use super::executor::log_persist_failure;
use super::isolate_before_stop::{FinalProbe, FinalProbeProgress};
use super::{StoppingServer, SupervisorEvent, SupervisorRuntime, SupervisorStage};

/// Pause between two looks at the clients of a leaving member.
const CLIENT_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long the last look before a stop is waited for; a server that hangs is stopped all the same.
const FINAL_PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// A stop that waits for the last look.
#[derive(Debug, Clone)]
pub(super) struct PendingStop {
    pub(super) reason: StopReason,
    /// SIGKILL so long after SIGTERM.
    kill_timeout: Duration,
    requested_at: Instant,
    /// How long another member may take to answer.
    agent_timeout: Duration,
    probe_progress: Arc<FinalProbeProgress>,
}

impl PendingStop {
    /// Whether the last look takes too long.
    fn is_final_probe_overdue(&self) -> bool {
        self.requested_at.elapsed() > FINAL_PROBE_TIMEOUT + self.probe_progress.extra_timeout(self.agent_timeout)
    }
}

/// A stop that waits for clients to go.
#[derive(Debug, Clone)]
pub(super) struct PendingLeave {
    /// SIGKILL so long after SIGTERM.
    kill_timeout: Duration,
    pub(super) reason: String,
}

impl SupervisorRuntime {
    /// Stops `mariadbd` and ends. Returns whether there is nothing to wait for.
    pub(super) fn begin_leave(&mut self, kill_timeout: Duration, reason: &str) -> Result<bool> {
        self.progress.cancel();
        log::info("leave", &[("why", &reason)]);
        self.journal.record_event("leave", json!({ "why": reason, "phase": self.phase() }));
        match &mut self.stage {
            SupervisorStage::Running(running)
                if running.state.last_wsrep().is_some_and(WsrepStatus::is_primary)
                    && running.pending_leave.is_none() =>
            {
                let reason = reason.to_owned();
                running.pending_leave = Some(PendingLeave { kill_timeout, reason });
                self.phase_started_at = Instant::now();
                self.start_client_drain();
                Ok(false)
            }
            // Nobody is served, or whoever asks a second time means now.
            SupervisorStage::Running(_) => {
                self.begin_stop(StopReason::Leave(reason.to_owned()), kill_timeout)?;
                Ok(false)
            }
            SupervisorStage::Stopping(stopping) => {
                stopping.reason = StopReason::Leave(reason.to_owned());
                stopping.watchdog.deadline = stopping.watchdog.deadline.min(Instant::now() + kill_timeout);
                Ok(false)
            }
            SupervisorStage::Waiting { .. } => {
                self.fsync_sst_before_exit(Instant::now() + kill_timeout);
                Ok(true)
            }
            // Their children end first: nothing of ours may be left on the data directory.
            SupervisorStage::PreparingDatadir | SupervisorStage::RecoveringPosition => Ok(false),
        }
    }

    /// From now on health says that this member leaves; proxies move their clients meanwhile.
    fn start_client_drain(&self) {
        self.spawn_server_task(|config, sql_prober| {
            let deadline = Instant::now() + config.timeouts.drain_grace;
            let remaining = loop {
                match sql_prober.count_client_connections(&config.mariadb.socket, &config.mariadb.admin_user) {
                    Ok(0) => break Some(0),
                    Ok(remaining) if Instant::now() >= deadline => break Some(remaining),
                    // It cannot be asked: then nobody waits for it either.
                    Err(_) => break None,
                    Ok(_) => std::thread::sleep(CLIENT_POLL_INTERVAL),
                }
            };
            SupervisorEvent::ClientsDrained { remaining }
        });
    }

    /// The clients of a leaving member are gone, or had their time.
    pub(super) fn on_clients_drained(&mut self, remaining: Option<u64>) -> Result<()> {
        let SupervisorStage::Running(running) = &self.stage else {
            return Ok(());
        };
        let Some(leaving) = running.pending_leave.clone() else {
            return Ok(());
        };
        if let Some(remaining) = remaining.filter(|remaining| *remaining > 0) {
            log::warn(
                "leave.clients_cut",
                &[("connections", &remaining), ("after_s", &self.config.timeouts.drain_grace.as_secs())],
            );
        }
        self.begin_stop(StopReason::Leave(leaving.reason), leaving.kill_timeout)
    }

    /// Tells the others that this member left in order, so that none of them takes it for lost when it is
    /// asked whether it may leave too. Whoever is not reached takes it for lost: that errs on the safe side, but
    /// then `bosh stop` of all is refused at the last of them; hence a second try.
    fn notify_peers_of_departure(&self) {
        let client = AgentClient::from_config(&self.config);
        let body = DepartedBody { member: self.local_member.name.clone() };
        std::thread::scope(|scope| {
            for peer in self.config.cluster.members.iter().filter(|m| m.name != self.local_member.name) {
                let (client, body) = (&client, &body);
                scope.spawn(move || {
                    let sent = client
                        .send_command(peer, routes::DEPARTED, body)
                        .or_else(|_| client.send_command(peer, routes::DEPARTED, body));
                    if let Err(e) = sent {
                        log::info("goodbye.not_told", &[("to", &peer.name), ("why", &format!("{e:#}"))]);
                    }
                });
            }
        });
    }

    /// The same, unless its clients have a moment to go elsewhere, after which it is stopped anyway.
    pub(super) fn stop_unless_leaving(&mut self, reason: StopReason) -> Result<()> {
        match &self.stage {
            SupervisorStage::Running(running) if running.pending_leave.is_some() => Ok(()),
            _ => self.begin_stop(reason, self.config.timeouts.stop),
        }
    }

    /// Begins to stop `mariadbd`: SIGTERM where it is heard, SIGKILL where it would be ignored.
    ///
    /// Before SQL is open, SIGTERM is blocked in `mariadbd`; if a primary component comes later, the node
    /// is Synced, answers nobody, and cannot be stopped any more. Nobody was served yet, so SIGKILL loses
    /// nothing there; the whole process group, because transfer scripts live on otherwise.
    ///
    /// SQL may have been opened since the last look, or quorum lost, and what is done rests on both: so it is looked at
    /// once more, on a thread that may block.
    pub(super) fn begin_stop(&mut self, reason: StopReason, kill_timeout: Duration) -> Result<()> {
        let SupervisorStage::Running(running) = &mut self.stage else {
            return Ok(());
        };
        let previous = running.pending_stop.as_ref().map(|stop| (stop.requested_at, Arc::clone(&stop.probe_progress)));
        let needs_probe = previous.is_none();
        let (requested_at, probe_progress) = previous.unwrap_or_else(|| (Instant::now(), Arc::default()));
        let agent_timeout = self.config.timeouts.agent;
        running.pending_stop = Some(PendingStop {
            reason,
            kill_timeout,
            requested_at,
            agent_timeout,
            probe_progress: Arc::clone(&probe_progress),
        });
        if needs_probe {
            let process = running.child.process().process_id();
            let (config, sql_prober) = (Arc::clone(&self.config), Arc::clone(&running.sql_prober));
            let previous = running.state.last_wsrep().cloned();
            let final_probe = FinalProbe {
                config,
                sql_prober,
                process,
                log_offset: running.log_offset,
                previous_wsrep: previous,
                progress: probe_progress,
            };
            self.phase_started_at = Instant::now();
            self.spawn_server_task(move |_, _| {
                let (probe, wsrep) = final_probe.run();
                SupervisorEvent::FinalProbeFinished(probe, wsrep.map(Box::new))
            });
        }
        Ok(())
    }

    /// What the last look before a stop met.
    pub(super) fn on_final_probe(&mut self, probe: &SqlProbe, fresh_wsrep: Option<WsrepStatus>) -> Result<()> {
        let SupervisorStage::Running(running) = &mut self.stage else {
            return Ok(());
        };
        let opened = probe.accepts_connections() && !running.state.sql_was_open;
        // One that has left the others for it must end, wherever it got.
        let is_cancellable =
            |stop: &PendingStop| matches!(stop.reason, StopReason::Aborted(_)) && !stop.probe_progress.is_isolating();
        if opened && running.pending_stop.as_ref().is_some_and(is_cancellable) {
            // It got there after all, as the next look tells.
            running.pending_stop = None;
            return Ok(());
        }
        running.state.sql_was_open |= opened;
        self.send_stop_signal(fresh_wsrep)
    }

    /// Goes on without the last look where it takes too long.
    pub(super) fn enforce_final_probe_timeout(&mut self) -> Result<()> {
        match &self.stage {
            SupervisorStage::Running(running)
                if running.pending_stop.as_ref().is_some_and(PendingStop::is_final_probe_overdue) =>
            {
                self.send_stop_signal(None)
            }
            _ => Ok(()),
        }
    }

    /// Sends the signal, knowing as much as can be known.
    pub(super) fn send_stop_signal(&mut self, fresh_wsrep: Option<WsrepStatus>) -> Result<()> {
        let never_primary = self.is_awaiting_joint_view();
        let SupervisorStage::Running(running) = &mut self.stage else {
            return Ok(());
        };
        let Some(PendingStop { reason, kill_timeout, requested_at, probe_progress, .. }) = running.pending_stop.take()
        else {
            return Ok(());
        };
        probe_progress.cancel();
        if reason == StopReason::AbortJointBootstrap && !never_primary && !probe_progress.is_isolating() {
            log::info("stop.taken_back", &[("why", &LogReason::JointPeersFound)]);
            return Ok(());
        }
        let (child, start_mode, log_offset) = (running.child.clone(), running.state.start_mode, running.log_offset);
        let sql_was_open = running.state.sql_was_open;
        let status_and_size =
            fresh_wsrep.as_ref().or(running.state.last_wsrep()).map(|w| (w.cluster_status, w.cluster_size));
        let server = running.state.clone();
        let disk = self.datadir.inspect();
        let snapshot = fresh_wsrep.as_ref().map(|wsrep| self.server_snapshot(wsrep, &disk, log_offset));
        let before_stop = PreShutdownSnapshot {
            reason: &reason,
            sql_was_open,
            status_and_size,
            last_probe: snapshot,
            saved_view: disk.saved_view.content(),
        };
        let ShutdownPlan { effects_before_signal, remaining_component, preserve_gvwstate } =
            self.transitions().plan_shutdown(&before_stop);
        // Whatever cannot be written down, on a full disk say, is concluded from a clean stop later; the stop itself
        // must not wait for it.
        self.execute_effects(effects_before_signal).unwrap_or_else(log_persist_failure);
        let preserved_gvwstate = if preserve_gvwstate { self.datadir.read_gvwstate_text() } else { Ok(None) }
            .unwrap_or_else(|e| {
                log_persist_failure(e);
                None
            });
        let signal = if sql_was_open { Signal::SIGTERM } else { Signal::SIGKILL };
        log::info("mariadbd.stopping", &[("signal", &signal), ("why", &reason)]);
        self.journal.record_event("mariadbd.stopping", json!({ "signal": signal.as_str(), "why": reason.to_string() }));
        let sent = if sql_was_open {
            child.process().send_signal(signal)
        } else {
            child.process().send_signal_to_group(signal)
        };
        if let Err(e) = sent {
            // It is gone, and that is told next; or SIGKILL follows.
            log::warn("signal.not_sent", &[("why", &format!("{e:#}"))]);
        }
        let watchdog = server.shutdown_watchdog(&reason, kill_timeout, requested_at, Instant::now());
        self.set_stage(SupervisorStage::Stopping(Box::new(StoppingServer {
            child,
            start_mode,
            log_offset,
            reason,
            watchdog,
            preserved_gvwstate,
            remaining_component,
        })));
        Ok(())
    }

    /// Looks after a stop under way.
    pub(super) fn kill_if_shutdown_overdue(&mut self) -> Result<()> {
        let SupervisorStage::Stopping(stopping) = &mut self.stage else {
            return Ok(());
        };
        if let Some(reason) =
            stopping.watchdog.check_for_kill(processes::total_io_bytes(stopping.child.pid()), Instant::now())
        {
            log::warn("mariadbd.killed", &[("why", &reason)]);
            stopping.child.process().send_signal_to_group(Signal::SIGKILL)?;
        }
        Ok(())
    }

    /// `mariadbd` is gone: asked for, or by itself.
    pub(super) fn on_server_exit(&mut self, child_exit: &ChildExit) -> Result<Option<ProgramExit>> {
        match std::mem::replace(&mut self.stage, SupervisorStage::PreparingDatadir) {
            SupervisorStage::Stopping(stopping) => self.on_requested_stop_finished(&stopping, child_exit),
            SupervisorStage::Running(running) => {
                let errors = mariadbd::last_error_lines(&self.config, running.log_offset).join(" | ");
                let mode = format!("{:?}", running.state.start_mode);
                log::error(
                    "mariadbd.died",
                    &[("status", &child_exit.description), ("mode", &mode), ("errors", &errors)],
                );
                self.journal.record_event(
                    "mariadbd.died",
                    json!({ "status": child_exit.description, "killed": child_exit.was_killed(), "mode": running.state.start_mode, "errors": errors }),
                );
                self.kill_orphaned_transfers();
                // Galera zeroes grastate.dat where it was ahead, as an interrupted transfer does; the next start must
                // not take it for one.
                let log = scan_last_run(&mariadbd::read_error_log_from(&self.config, running.log_offset));
                let rejected_as_ahead = log.iter().any(|line| line.kind == LogMarkerKind::ReversingHistory);
                let sst_boot_id = self.logged_sst_boot_id(running.log_offset);
                let exit = ServerExit {
                    stop_reason: None,
                    start_mode: running.state.start_mode,
                    sst_boot_id,
                    rejected_as_ahead,
                    clean_shutdown: None,
                    saved_view: None,
                };
                self.execute_effects(self.transitions().on_exit(&exit)).unwrap_or_else(log_persist_failure);
                // Not started again from here: monit decides, and `monit unmonitor` keeps it down (Q19).
                Ok(Some(ProgramExit::ChildStatus(child_exit.code)))
            }
            stage => {
                self.stage = stage;
                Ok(None)
            }
        }
    }

    fn on_requested_stop_finished(
        &mut self,
        stopping: &StoppingServer,
        child_exit: &ChildExit,
    ) -> Result<Option<ProgramExit>> {
        self.kill_orphaned_transfers();
        if let Some(view) = &stopping.preserved_gvwstate {
            self.datadir.write_gvwstate_text(view).unwrap_or_else(log_persist_failure);
        }
        let clean = self.datadir.inspect().grastate.content().and_then(|g| g.clean_shutdown_position());
        let position = clean.map_or_else(|| "not clean".to_owned(), |p| p.to_string());
        log::info("mariadbd.stopped", &[("status", &child_exit.description), ("grastate", &position)]);
        self.journal
            .record_event("mariadbd.stopped", json!({ "status": child_exit.description, "grastate": position }));
        let exited_cleanly = child_exit.code == 0 && !stopping.watchdog.killed;
        let clean_shutdown = clean.map(|position| CleanShutdown {
            position,
            was_last_member: stopping.remaining_component == RemainingComponent::Empty,
            exited_cleanly,
        });
        let disk = self.datadir.inspect();
        let exit = ServerExit {
            stop_reason: Some(&stopping.reason),
            start_mode: stopping.start_mode,
            sst_boot_id: self.logged_sst_boot_id(stopping.log_offset),
            rejected_as_ahead: false,
            clean_shutdown,
            saved_view: disk.saved_view.content(),
        };
        self.execute_effects(self.transitions().on_exit(&exit)).unwrap_or_else(log_persist_failure);
        match &stopping.reason {
            StopReason::Leave(_) => {
                // Whoever leaves without quorum may have what nobody else has, and must be missed.
                if clean.is_some() && stopping.remaining_component == RemainingComponent::Primary {
                    self.notify_peers_of_departure();
                }
                self.fsync_sst_before_exit(stopping.watchdog.deadline);
                return Ok(Some(ProgramExit::Done));
            }
            StopReason::Aborted(reason) => {
                self.handle_stopped_event(StoppedEvent::StartAborted(reason.clone()));
            }
            StopReason::FenceOwnerRequest(_) | StopReason::AbortJointBootstrap | StopReason::DataAbandoned => {}
        }
        self.start_position_recovery();
        Ok(None)
    }
}
