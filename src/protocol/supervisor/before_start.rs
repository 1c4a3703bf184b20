//! The supervisor while `mariadbd` is down: it prepares the data directory, recovers the position, polls the peers and
//! decides how to start.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use galera::grastate::Grastate;
use serde_json::json;

use super::activity_text::SupervisorActivity;
use super::backoff::{LOCAL_FAILURE_RETRY_DELAY, position_recovery_backoff};
use super::command::{AfterEffects, PlannedStart, SupervisorCommand};
use super::decision_log::summarize_decision;
use super::event::{PollSnapshot, PositionRecoveryResult, QuarantineError};
use super::task_timer::RecurringTaskTimer;
use super::transitions::ServerStartInputs;
use super::{FAST_POLL_INTERVAL, POLL_INTERVAL, Supervisor, SupervisorStage};
use crate::exit_codes::ProgramExit;
use crate::log_event::{LogEvent, LogLevel};
use crate::rules::join::{JoinRefused, explain_full_disk};
use crate::rules::position::detect_position_regression;
use crate::rules::start_decision::{StartDecision, decide_start};
use crate::shell_commands::ABANDON_DATA_COMMAND;
use crate::state::{DatadirFingerprint, MemberState};
use crate::types::datadir::{DatadirState, FileState};
use crate::types::observation::PositionRegression;
use crate::types::position_status::{PositionStatus, UnknownPositionDetail, UnknownPositionReason};

/// Period of fast peer polling at the start of a wait. Members that restart together recover their positions within
/// this time of each other.
const FAST_POLL_WINDOW: Duration = Duration::from_secs(1);

/// The results of the last position recovery.
#[derive(Debug)]
pub(super) struct RecoveredData {
    pub(super) position_status: PositionStatus,
    /// The loss of commits that the recovery found, if the data is behind a position that this member had reached.
    pub(super) regression: Option<PositionRegression>,
    pub(super) tables_without_files: Vec<String>,
    /// Number of consecutive position recoveries that failed for a reason that may be temporary.
    pub(super) failures: u32,
    /// Contents of `grastate.dat` before the recovery, used to detect external changes.
    grastate: FileState<Grastate>,
}

impl RecoveredData {
    pub(super) fn not_recovered_yet() -> RecoveredData {
        let detail = UnknownPositionDetail::SupervisorJustStarted;
        RecoveredData {
            position_status: PositionStatus::unknown(UnknownPositionReason::NotRecoveredYet, detail),
            regression: None,
            tables_without_files: Vec::new(),
            failures: 0,
            grastate: FileState::Absent,
        }
    }

    pub(super) fn invalidate_position(&mut self, detail: UnknownPositionDetail) {
        self.position_status = PositionStatus::unknown(UnknownPositionReason::NotRecoveredYet, detail);
    }
}

/// The state of a supervisor that waits until it may start `mariadbd`.
#[derive(Debug)]
pub(super) struct StartWait {
    pub(super) peer_poll_timer: RecurringTaskTimer,
    /// The reason for the wait, as shown in the status.
    pub(super) detail: String,
    pub(super) join_refusal: Option<String>,
    /// Data directory fingerprint from the previous poll, kept if it was slow to compute.
    cached_fingerprint: Option<DatadirFingerprint>,
}

impl StartWait {
    fn new(activity: &SupervisorActivity, first_poll_at: Instant) -> StartWait {
        StartWait {
            peer_poll_timer: RecurringTaskTimer::starting_at(first_poll_at),
            detail: activity.to_string(),
            join_refusal: None,
            cached_fingerprint: None,
        }
    }
}

impl Supervisor {
    /// Continues the supervisor's start, or a peer poll, after checking that no `mariadbd` runs. Repeats the position
    /// recovery if `grastate.dat` was changed externally, so that a stale position is never published.
    pub(super) fn on_no_server_found(&mut self, grastate: &FileState<Grastate>) {
        if !matches!(self.stage, SupervisorStage::Waiting(_)) {
            self.prepare_datadir();
        } else if *grastate == self.recovered.grastate {
            self.commands.push(SupervisorCommand::PollPeers { causal_read: self.poll_with_causal_read });
        } else {
            let reason = "grastate.dat has changed since the position was recovered";
            self.log(LogEvent::warn("data.changed", &[("reason", &reason)]));
            self.recover_position();
        }
    }

    /// Clears the published position after the data directory was moved away, and prepares a new one.
    ///
    /// A repeated position recovery on the same data keeps the previous result published instead. Otherwise the peers
    /// would wait for every retry of a recovery that keeps failing.
    pub(super) fn forget_position_and_prepare_datadir(&mut self) {
        self.recovered.invalidate_position(UnknownPositionDetail::NotRecoveredYet);
        self.last_known_position = None;
        self.prepare_datadir();
    }

    fn prepare_datadir(&mut self) {
        self.set_stage(SupervisorStage::Preparing);
        self.commands.push(SupervisorCommand::PrepareDatadir);
    }

    pub(super) fn on_datadir_prepared(&mut self, result: Result<(), String>) {
        match result {
            Err(reason) => self.on_step_failed(format!("could not initialize the data directory: {reason}")),
            Ok(()) if self.is_shutting_down => self.commands.push(SupervisorCommand::Exit(ProgramExit::Done)),
            Ok(()) => self.recover_position(),
        }
    }

    pub(super) fn recover_position(&mut self) {
        self.set_stage(SupervisorStage::RecoveringPosition);
        self.commands.push(SupervisorCommand::RecoverPosition(Box::new(self.member_state.clone())));
    }

    pub(super) fn on_position_recovered(&mut self, result: Result<Box<PositionRecoveryResult>, String>) {
        let PositionRecoveryResult { inspection, grastate, saved_view, epoch_stamp } = match result {
            // The recovery may have been canceled, so its result proves nothing.
            _ if self.is_shutting_down => return self.commands.push(SupervisorCommand::Exit(ProgramExit::Done)),
            Err(reason) => return self.on_step_failed(reason),
            Ok(result) => *result,
        };
        let effects = self.transitions().on_position_recovered(&inspection, &saved_view, epoch_stamp);
        self.recovered.grastate = grastate;
        self.recovered.tables_without_files = inspection.tables_without_files;
        self.apply(effects, AfterEffects::PublishPosition(Box::new(inspection.position_status)));
    }

    /// Publishes a recovered position, once everything that the recovery revealed is in the member state.
    pub(super) fn publish_position(&mut self, status: PositionStatus) {
        // The position in grastate.dat also counts as previously reached, even if the data on disk is behind it.
        self.recovered.regression = detect_position_regression(&status, &self.recovered.grastate, &self.member_state);
        if let Some(PositionRegression { previous, .. }) = self.recovered.regression {
            let event = LogEvent::warn("position.regressed", &[("previous", &previous), ("current", &status)]);
            self.log(event.with_journal(json!({ "previous": previous, "current": status })));
        }
        let event = LogEvent::info("position.found", &[("position_status", &status)]);
        self.log(event.with_journal(json!({ "position_status": status })));
        self.set_position_status(status);
        self.enter_waiting_stage(&SupervisorActivity::PollingPeers);
    }

    fn set_position_status(&mut self, status: PositionStatus) {
        self.last_known_position = status.position();
        self.recovered.failures =
            if status.is_position_recovery_retryable() { self.recovered.failures.saturating_add(1) } else { 0 };
        self.recovered.position_status = status;
    }

    /// Continues with an empty data directory after a successful quarantine. After a failure, keeps the data and
    /// publishes the error as the reason for refusing to join.
    pub(super) fn on_quarantine_finished(&mut self, result: Result<PathBuf, QuarantineError>) {
        let (reason, advice) = match result {
            _ if self.is_shutting_down => return self.commands.push(SupervisorCommand::Exit(ProgramExit::Done)),
            Ok(path) => {
                let status = &self.recovered.position_status;
                let event = LogEvent::warn("data.quarantined", &[("position", status), ("data", &path.display())]);
                self.log(event.with_journal(json!({ "position_status": status, "path": path })));
                return self.update_state(MemberState::reset_local_data_fields, AfterEffects::PrepareEmptyDatadir);
            }
            Err(QuarantineError::Io(reason)) => (reason, String::new()),
            Err(QuarantineError::EarlierQuarantine(path)) => (
                format!("its data must be quarantined before an SST, but {} is still there", path.display()),
                ". Delete that directory once you no longer need it: `galera-ctl runbook DataQuarantined`".into(),
            ),
            Err(QuarantineError::NotEnoughSpace { data_bytes, free_bytes }) => (
                format!(
                    "this member's data must be quarantined before an SST, because the cluster may lack some of its \
                     data. The SST needs {} MiB, and {} MiB are free",
                    data_bytes >> 20,
                    free_bytes >> 20
                ),
                format!(". Free disk space, or discard the data: `{ABANDON_DATA_COMMAND} --delete`"),
            ),
        };
        // Only the status advises discarding the data. A log line is read after the advice has expired.
        self.log(LogEvent::error("data.quarantine_failed", &[("reason", &reason)]));
        let refusal = format!("{reason}{advice}");
        let activity = SupervisorActivity::QuarantineFailed(refusal.clone());
        let wait = StartWait::new(&activity, self.now + LOCAL_FAILURE_RETRY_DELAY);
        self.set_stage(SupervisorStage::Waiting(StartWait { join_refusal: Some(refusal), ..wait }));
    }

    /// Handles a local error, such as a full or read-only disk or a program that cannot be started.
    ///
    /// The supervisor does not exit unless it was asked to: monit would restart it endlessly, and it could be neither
    /// fenced nor queried. A running `mariadbd` keeps running. Otherwise the error is published in the status and the
    /// step is retried.
    pub(super) fn on_step_failed(&mut self, reason: String) {
        self.log(LogEvent::error("step.failed", &[("phase", &format!("{:?}", self.phase())), ("reason", &reason)]));
        match self.stage {
            SupervisorStage::Running(_) | SupervisorStage::Stopping(_) | SupervisorStage::Exiting { .. } => return,
            _ if self.is_shutting_down => return self.commands.push(SupervisorCommand::Exit(ProgramExit::Failed)),
            SupervisorStage::Preparing | SupervisorStage::RecoveringPosition => {
                self.set_position_status(PositionStatus::unknown(UnknownPositionReason::RecoveryFailed, &reason));
            }
            // The position has already been recovered, and stays valid.
            SupervisorStage::Waiting(_) => {}
        }
        let wait = StartWait::new(&SupervisorActivity::Retrying(reason), self.now + LOCAL_FAILURE_RETRY_DELAY);
        self.set_stage(SupervisorStage::Waiting(wait));
    }

    pub(super) fn enter_waiting_stage(&mut self, activity: &SupervisorActivity) {
        self.set_stage(SupervisorStage::Waiting(StartWait::new(activity, self.now)));
    }

    /// Returns the time at which to start over after a failed position recovery. A fenced member does not retry,
    /// because the coordinator relies on the position status that it reported.
    fn failed_recovery_retry_at(&self) -> Option<Instant> {
        (self.recovered.failures > 0 && !self.is_start_fenced())
            .then(|| self.phase_started_at + position_recovery_backoff(self.recovered.failures))
    }

    /// Returns the time at which to recover the position again, which resolves the pending epoch of a failed start.
    /// Until then that epoch blocks other bootstraps.
    fn pending_epoch_retry_at(&self) -> Option<Instant> {
        self.member_state.pending_epoch().map(|_| self.phase_started_at + position_recovery_backoff(1))
    }

    pub(super) fn next_wakeup_while_waiting(&self, wait: &StartWait) -> Instant {
        let retries = [self.failed_recovery_retry_at(), self.pending_epoch_retry_at()];
        retries.into_iter().flatten().fold(wait.peer_poll_timer.due_at(), Instant::min)
    }

    pub(super) fn on_tick_while_waiting(&mut self) {
        let now = self.now;
        let interval = if now < self.phase_started_at + FAST_POLL_WINDOW { FAST_POLL_INTERVAL } else { POLL_INTERVAL };
        if self.failed_recovery_retry_at().is_some_and(|at| now >= at) {
            self.prepare_datadir();
        } else if self.pending_epoch_retry_at().is_some_and(|at| now >= at) {
            self.recover_position();
        } else if let SupervisorStage::Waiting(wait) = &mut self.stage
            && wait.peer_poll_timer.start_if_due(now, interval)
        {
            // The poll follows in `on_no_server_found`.
            self.commands.push(SupervisorCommand::FindServer);
        }
    }

    /// Decides how to start `mariadbd`, and carries out the decision unless the restart backoff delays it.
    pub(super) fn on_poll_while_waiting(&mut self, poll: PollSnapshot) {
        let SupervisorStage::Waiting(wait) = &mut self.stage else { return };
        let cached_fingerprint = wait.cached_fingerprint.take();
        if self.is_start_fenced() {
            return;
        }
        let settings = &self.settings;
        let decision =
            decide_start(&settings.cluster, settings.auto_recovery, &settings.local_member, &poll.own, &poll.peers);
        // The next poll uses a causal read to tell whether the cluster lacks this member's commits or is only lagging.
        self.poll_with_causal_read = matches!(&decision, StartDecision::RetryJoin(JoinRefused::NotAppliedYet { .. }));
        // A start that the fence's owner requested is never delayed.
        if !decision.is_noop() && self.fence.is_none() && self.restart_backoff.is_active(self.now) {
            let message = self.restart_backoff.describe_wait(&decision, &settings.error_log);
            return self.set_wait_detail(&message, &message, (LogLevel::Warn, message.clone()));
        }
        self.publish_decision(&decision, &poll);
        let start = PlannedStart { decision, decided_at: self.now, disk: poll.own.disk, peers: poll.peers };
        if start.decision.starts_server() && cached_fingerprint.is_none() {
            self.commands.push(SupervisorCommand::FingerprintDatadir(Box::new(start)));
        } else {
            self.carry_out_start(cached_fingerprint, &start);
        }
    }

    /// Carries out a planned start once the data directory is fingerprinted. If that was slow, keeps the fingerprint
    /// for the next poll instead, because a start must never rest on a stale poll.
    pub(super) fn on_fingerprinted(&mut self, fingerprint: Option<DatadirFingerprint>, start: &PlannedStart) {
        match &mut self.stage {
            SupervisorStage::Waiting(wait) if fingerprint.is_some() && self.now > start.decided_at + POLL_INTERVAL => {
                wait.cached_fingerprint = fingerprint;
            }
            _ => self.carry_out_start(fingerprint, start),
        }
    }

    fn carry_out_start(&mut self, datadir_fingerprint: Option<DatadirFingerprint>, start: &PlannedStart) {
        let inputs = self.start_inputs(&start.disk, datadir_fingerprint);
        let effects = self.transitions().on_start_decision(&start.decision, &inputs, &start.peers);
        self.apply(effects, AfterEffects::RetryOnFailure);
    }

    pub(super) fn start_inputs<'a>(
        &self,
        disk: &'a DatadirState,
        datadir_fingerprint: Option<DatadirFingerprint>,
    ) -> ServerStartInputs<'a> {
        ServerStartInputs {
            position: self.recovered.position_status.position(),
            regressed_from: self.recovered.regression.map(|regression| regression.previous),
            saved_view: disk.saved_view.content(),
            datadir_fingerprint,
            boot_id: self.settings.boot_id,
            mariadb_series: self.settings.mariadb_series,
        }
    }

    /// Shows a start decision in the status, the log and the journal.
    fn publish_decision(&mut self, decision: &StartDecision, poll: &PollSnapshot) {
        let full_disk = matches!(decision, StartDecision::RefuseJoin(JoinRefused::UnknownPosition(_)))
            .then(|| explain_full_disk(&poll.own.position_status, &poll.disk_space))
            .flatten();
        let wait_reason = match decision {
            StartDecision::Wait(wait) => Some(self.describe_wait(wait, poll)),
            StartDecision::RetryJoin(reason) => Some(reason.to_string()),
            _ => full_disk.clone(),
        };
        let summary = full_disk.clone().map_or_else(|| summarize_decision(decision), |text| (LogLevel::Error, text));
        match wait_reason {
            // Omit the "wait:" prefix from the status, because the phase already says so.
            Some(reason) => self.set_wait_detail(&reason, &format!("wait: {reason}"), summary),
            None => self.set_wait_detail(&decision.to_string(), &decision.to_string(), summary),
        }
        if let SupervisorStage::Waiting(wait) = &mut self.stage {
            wait.join_refusal = match decision {
                StartDecision::RefuseJoin(reason) => Some(full_disk.unwrap_or_else(|| reason.to_string())),
                _ => None,
            };
        }
    }

    /// Sets the status text. If it has changed, also journals `decision` and logs its summary.
    fn set_wait_detail(&mut self, detail: &str, decision: &str, (level, summary): (LogLevel, String)) {
        if let SupervisorStage::Waiting(wait) = &mut self.stage
            && wait.detail != detail
        {
            wait.detail = detail.to_owned();
            let event = LogEvent::new(level, "start.decided", &[("decision", &summary)]);
            self.log(event.with_journal(json!({ "decision": decision })));
        }
    }
}
