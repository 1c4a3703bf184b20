//! Handles the exit of `mariadbd`, requested or not.

use galera::grastate::Grastate;
use galera::log_markers::{LogMarkerKind, log_markers_of_last_run};
use galera::lost_vote::has_lost_no_vote;
use galera::position::Position;
use galera::server_errors::{error_messages, final_error_messages};
use serde_json::json;

use crate::exit_codes::ProgramExit;
use crate::log_event::LogEvent;
use crate::rules::start_decision::CannotMerge;
use crate::state::{CleanShutdown, FailedDdl, Inconsistency};
use crate::supervisor::command::{AfterEffects, AfterInspection, SupervisorCommand};
use crate::supervisor::event::{LocalSnapshot, ServerExitStatus};
use crate::supervisor::running::RunningServer;
use crate::supervisor::running::startup_watchdog::RestartReason;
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
                let is_recorded = self.member_state.data.is_inconsistent();
                let failed_ddl = if is_recorded { None } else { ddl_ended_by_stop(&server.reason, local) };
                let effects = self.transitions().on_exit(&ServerExit {
                    stop_reason: Some(&server.reason),
                    start_mode: server.process.start_mode,
                    sst: self.logged_sst(local),
                    rejected_as_ahead: false,
                    clean_shutdown: clean_position.map(|position| CleanShutdown { position, was_last_member }),
                    saved_view: local.saved_view(),
                    failed_ddl,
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
                    failed_ddl: None,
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

/// Returns the [DDL statement](crate::rules::failed_ddl) whose vote was still open when the server was stopped.
fn ddl_ended_by_stop(reason: &StopReason, local: &LocalSnapshot) -> Option<FailedDdl> {
    if let Some(Inconsistency::FailedDdl(ddl)) = local.inconsistency() {
        return Some(ddl);
    }
    let StopReason::Aborted(RestartReason::CannotMerge(CannotMerge::PeerLeftVote(vote))) = reason else {
        return None;
    };
    // Galera zeroes the file while DDL runs, and after a lost vote.
    let is_zeroed = local.disk.grastate.content().is_some_and(|grastate| grastate.uuid.is_nil());
    let is_unfinished = is_zeroed && local.wsrep_status_file.as_deref().is_some_and(has_lost_no_vote);
    is_unfinished.then_some(FailedDdl { seqno: vote.failed_ddl_seqno?, error: None })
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

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::uuid::Uuid;

    use super::*;
    use crate::fixtures::{STATE_UUID, down_member, position_at};
    use crate::rules::failed_ddl::AbandonedVote;
    use crate::types::datadir::FileState;

    #[test]
    fn statement_counts_as_failed_only_if_the_stop_ended_it() {
        let left = CannotMerge::PeerLeftVote(AbandonedVote { peer: "mysql/1".to_owned(), failed_ddl_seqno: Some(9) });
        let (in_vote, other) = (RestartReason::CannotMerge(left), RestartReason::Disconnected);
        let no_consensus = format!("WSREP: Inconsistency detected: Could not reach consensus on {}", position_at(9));
        let rows = [
            (&in_vote, Uuid::NIL, Some("Slave SQL: Error '"), true, "killed in the vote"),
            (&other, Uuid::NIL, Some(no_consensus.as_str()), true, "the stop made the vote fail"),
            (&in_vote, STATE_UUID, Some(""), false, "the statement has finished"),
            (&in_vote, Uuid::NIL, Some("WSREP: Failed to vote"), false, "it has succeeded, and then the vote failed"),
            (&in_vote, Uuid::NIL, None, false, "no status file"),
            (&other, Uuid::NIL, Some(""), false, "killed in some statement"),
        ];
        check_all_rows(rows, |(reason, uuid, error, is_failed, case)| {
            let wsrep_status_file = error.map(|msg| json!({ "errors": [{ "msg": msg }] }).to_string());
            let mut local = LocalSnapshot {
                taken_at: String::new(),
                disk: down_member(0, 9).disk,
                staged_state_uuid: None,
                error_log: String::new(),
                wsrep_status_file,
                lost_vote_within_sst: false,
                maintenance: down_member(0, 9).maintenance,
                is_server_alive: false,
            };
            let grastate = Grastate::parse(&format!("version: 2.1\nuuid: {uuid}\nseqno: -1\nsafe_to_bootstrap: 0\n"));
            local.disk.grastate = FileState::Present(grastate.unwrap());
            let found = ddl_ended_by_stop(&StopReason::Aborted(reason.clone()), &local);
            assert_eq!(found.map(|ddl| ddl.seqno), is_failed.then_some(9), "{case}");
        });
    }
}
