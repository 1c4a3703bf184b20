//! Handles the exit of `mariadbd`, requested or not.

use galera::grastate::Grastate;
use galera::log_markers::{LogMarkerKind, log_markers_of_last_run};
use galera::position::Position;
use galera::server_errors::{error_messages, final_error_messages};
use serde_json::json;

use crate::exit_codes::ProgramExit;
use crate::log_event::LogEvent;
use crate::state::CleanShutdown;
use crate::supervisor::command::{AfterEffects, AfterInspection, SupervisorCommand};
use crate::supervisor::event::{LocalSnapshot, ServerExitStatus};
use crate::supervisor::running::RunningServer;
use crate::supervisor::transitions::stop::{RemainingComponent, ServerExit, StopReason};
use crate::supervisor::{Supervisor, SupervisorStage};

/// Number of errors to report after the crash of a server that had started.
const RECENT_ERROR_COUNT: usize = 3;

impl Supervisor {
    pub(crate) fn on_server_exited(&mut self, status: ServerExitStatus) {
        if let Some(server) = self.running_server() {
            if server.pending_stop.as_ref().is_some_and(|stop| stop.sst_script_killed) {
                // A joiner aborts once its SST script is killed. That completes the requested stop, and is no crash.
                self.inspect(AfterInspection::PrepareStopSignal);
            } else if server.sql_was_open && !status.succeeded {
                // This comes first, because the whole cluster must not wait for this VM's disk.
                self.commands.push(SupervisorCommand::RequestEviction);
            }
        }
        self.commands.push(SupervisorCommand::CleanUpAfterServer);
        self.inspect(AfterInspection::RecordExit(status));
    }

    pub(crate) fn record_exit(&mut self, status: &ServerExitStatus, local: &LocalSnapshot) {
        let clean_position = local.disk.grastate.content().and_then(Grastate::clean_shutdown_position);
        match &self.stage {
            SupervisorStage::Stopping(server) => {
                let was_last_member = server.remaining_component == RemainingComponent::Empty;
                let effects = self.transitions().on_exit(&ServerExit {
                    stop_reason: Some(&server.reason),
                    start_mode: server.process.start_mode,
                    sst: self.logged_sst(local),
                    rejected_as_ahead: false,
                    clean_shutdown: clean_position.map(|position| CleanShutdown { position, was_last_member }),
                    saved_view: local.saved_view(),
                });
                self.log(stopped_event(status, clean_position));
                self.apply(effects, AfterEffects::FinishStop { is_clean: clean_position.is_some() });
            }
            SupervisorStage::Running(server) => {
                let markers = log_markers_of_last_run(&local.error_log);
                let effects = self.transitions().on_exit(&ServerExit {
                    stop_reason: None,
                    start_mode: server.process.start_mode,
                    sst: self.logged_sst(local),
                    rejected_as_ahead: markers.iter().any(|line| line.kind == LogMarkerKind::ReversingHistory),
                    clean_shutdown: None,
                    saved_view: None,
                });
                // An SQL SHUTDOWN, or a SIGTERM from an operator or a VM shutdown, is not a crash.
                if clean_position.is_some() && status.succeeded && server.sql_was_open {
                    self.log(stopped_event(status, clean_position));
                } else {
                    self.log(crashed_event(status, server, &local.error_log));
                }
                self.apply(effects, AfterEffects::LogFailure);
                // Leave the restart to monit, so that `monit unmonitor` keeps the server down.
                self.commands.push(SupervisorCommand::Exit(ProgramExit::ChildStatus(status.failure_code)));
            }
            _ => {}
        }
    }

    /// Continues after a requested stop: exits if the member is leaving, and otherwise recovers the position.
    /// `is_clean` means that the server wrote its position to `grastate.dat`.
    pub(crate) fn finish_stop(&mut self, is_clean: bool) {
        let SupervisorStage::Stopping(server) = &self.stage else { return };
        match &server.reason {
            StopReason::Leave(_) => {
                // A member that stops without quorum may have commits that no other member has, so its peers must keep
                // counting it as missing.
                if is_clean && server.remaining_component == RemainingComponent::Primary {
                    self.commands.push(SupervisorCommand::AnnounceDeparture);
                }
                return self.enter_exiting_stage(server.watchdog.deadline);
            }
            StopReason::Aborted(reason) => self.restart_backoff.on_start_aborted(reason.clone(), self.now),
            StopReason::FenceOwnerRequest(_) | StopReason::DataAbandoned => {}
        }
        self.recover_position();
    }
}

fn stopped_event(status: &ServerExitStatus, clean_position: Option<Position>) -> LogEvent {
    let position = clean_position.map_or_else(|| "not clean".to_owned(), |position| position.to_string());
    LogEvent::info("mariadbd.stopped", &[("status", &status.description), ("grastate", &position)])
        .with_journal(json!({ "status": status.description, "grastate": position }))
}

/// Builds the `mariadbd.crashed` log event. It quotes the first error of a failed start, or the first of the errors that
/// led to the crash of a server that had started. The later ones are consequences.
fn crashed_event(status: &ServerExitStatus, server: &RunningServer, error_log: &str) -> LogEvent {
    let messages: Vec<String> = match (server.sql_was_open, status.was_killed) {
        (false, _) => error_messages(error_log).take(1).collect(),
        (true, false) => final_error_messages(error_log).into_iter().take(RECENT_ERROR_COUNT).collect(),
        // The server logs nothing about a SIGKILL.
        (true, true) => Vec::new(),
    };
    let (first_error, errors) = (messages.first(), messages.join(" | "));
    let mode = format!("{:?}", server.process.start_mode);
    LogEvent::error("mariadbd.crashed", &[("status", &status.description), ("mode", &mode), ("errors", &errors)])
        .with_journal(json!({
            "status": status.description,
            "killed": status.was_killed,
            "mode": server.process.start_mode,
            "errors": errors,
            "first_error": first_error,
        }))
}
