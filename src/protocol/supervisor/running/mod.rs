//! The supervisor while `mariadbd` runs: SQL probes, peer polls, and the reaction to a loss of quorum.
//!
//! | Module | Purpose |
//! |---|---|
//! | `progress_check` | Samples a server that is not simply serving, and aborts it or its transfer if it is stuck |
//! | [`startup_watchdog`] | Tracks the progress of startup and of an incoming state transfer |
//! | [`donor_watchdog`] | Detects a stalled outgoing state transfer |
//! | `restart_decision` | Decides that the process will never serve and must be restarted |
//! | [`post_sync`] | Runs the steps that follow Synced |

pub mod donor_watchdog;
pub mod post_sync;
mod progress_check;
mod restart_decision;
pub mod startup_watchdog;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use galera::lost_vote::is_waiting_for_votes;
use galera::node_name::node_name_of;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use serde_json::json;

use self::donor_watchdog::DonorWatchdog;
use self::post_sync::PostSyncTracker;
use self::restart_decision::DISCONNECTED_TIMEOUT;
use self::startup_watchdog::StartupWatchdog;
use super::activity_text::ServerActivity;
use super::command::{AfterEffects, AfterInspection, SupervisorCommand};
use super::decision_log::{summarize_wait, unreachable_and_stopped_peers, wait_level};
use super::event::{LocalSnapshot, PollSnapshot, UnsupervisedServer};
use super::stopping::{PendingClientDrain, PendingStop};
use super::task_timer::RecurringTaskTimer;
use super::transitions::{PcRecoveryBaseline, ServerProbeResult, StartOptions};
use super::{FAST_POLL_INTERVAL, POLL_INTERVAL, Supervisor, SupervisorStage};
use crate::log_event::LogEvent;
use crate::rules::start_decision::{NonPrimaryDecision, decide_without_primary};
use crate::state::MemberState;
use crate::types::observation::{SqlProbe, StartMode};
use crate::types::position_status::UnknownPositionDetail;
use crate::types::server_process::ProcessId;

/// Period after a start or a view change during which SQL is probed at the fast interval.
const FAST_POLL_WINDOW: Duration = Duration::from_secs(10);

/// A `mariadbd` process that the supervisor has started or adopted.
#[derive(Debug, Clone, Copy)]
pub(super) struct SupervisedProcess {
    pub(super) pid: i32,
    pub(super) start_mode: StartMode,
    supervised_since: Instant,
}

impl SupervisedProcess {
    pub(super) fn age(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.supervised_since)
    }
}

/// The supervisor's timers and observations for one `mariadbd`, from its start or adoption until the stop signal.
#[derive(Debug)]
pub(super) struct RunningServer {
    pub(super) process: SupervisedProcess,
    /// Whether a previous supervisor isolated this server from its group in order to stop it, and then died.
    isolated_for_shutdown: bool,
    /// The position and data fingerprint at a start with PC recovery. Kept until the server requests a state transfer
    /// or is Synced.
    pc_recovery_baseline: Option<PcRecoveryBaseline>,

    /// Whether the process has ever accepted an SQL connection. Until then it ignores SIGTERM.
    pub(super) sql_was_open: bool,
    /// Whether the last SQL probe found no listener on the server's Unix socket.
    is_socket_closed: bool,
    /// Whether the process may have served clients: it was seen with full state in a primary component, or was adopted.
    may_have_served: bool,
    last_wsrep: Option<WsrepStatus>,
    /// Time of the last change in the Galera view or the local wsrep state.
    view_changed_at: Instant,
    /// Start of the current period with `wsrep_cluster_status = Disconnected`.
    disconnected_since: Option<Instant>,
    /// Start of the current period as a [donor without a transfer](donor_watchdog::is_donor_without_transfer).
    donor_without_transfer_since: Option<Instant>,
    /// Number of consecutive peer polls that showed that PC recovery cannot complete.
    blocked_pc_recovery_polls: u32,

    sql_probe_timer: RecurringTaskTimer,
    pub(super) peer_poll_timer: RecurringTaskTimer,
    next_progress_check: Instant,
    pub(super) startup_watchdog: StartupWatchdog,
    pub(super) donor_watchdog: DonorWatchdog,
    pub(super) post_sync: PostSyncTracker,
    pub(super) client_drain: Option<PendingClientDrain>,
    pub(super) pending_stop: Option<PendingStop>,

    /// Explains why the supervisor is not yet acting on a loss of quorum. Shown in the status.
    non_primary_wait_reason: Option<String>,
    /// Explains why a server that should be aborted is left running (maintenance mode). Shown in the status.
    abort_blocked_reason: Option<String>,
    /// Whether `quorum.lost` was logged since this member was last in a primary component.
    is_quorum_loss_logged: bool,
}

impl RunningServer {
    fn new(pid: i32, start_mode: StartMode, now: Instant) -> RunningServer {
        RunningServer {
            process: SupervisedProcess { pid, start_mode, supervised_since: now },
            isolated_for_shutdown: false,
            pc_recovery_baseline: None,
            sql_was_open: false,
            is_socket_closed: false,
            may_have_served: start_mode == StartMode::Adopted,
            last_wsrep: None,
            view_changed_at: now,
            disconnected_since: None,
            donor_without_transfer_since: None,
            blocked_pc_recovery_polls: 0,
            sql_probe_timer: RecurringTaskTimer::starting_at(now),
            peer_poll_timer: RecurringTaskTimer::starting_at(now),
            next_progress_check: now + POLL_INTERVAL,
            startup_watchdog: StartupWatchdog::new(now),
            donor_watchdog: DonorWatchdog::default(),
            post_sync: PostSyncTracker::new(now),
            client_drain: None,
            pending_stop: None,
            non_primary_wait_reason: None,
            abort_blocked_reason: None,
            is_quorum_loss_logged: false,
        }
    }

    pub(super) fn next_wakeup(&self) -> Instant {
        let peer_poll = self.needs_peer_poll().then(|| self.peer_poll_timer.due_at());
        let timers = [Some(self.sql_probe_timer.due_at()), peer_poll];
        timers.into_iter().flatten().fold(self.next_progress_check, Instant::min)
    }

    /// Returns whether to poll the peers. A non-primary member needs them to decide how to regain quorum, and a
    /// starting member to check that its target component still exists.
    fn needs_peer_poll(&self) -> bool {
        self.non_primary_wsrep().is_some() || self.is_starting() && self.process.start_mode != StartMode::Bootstrap
    }

    /// Stores the wsrep status from a probe. Returns whether it shows a new view or local state.
    fn record_wsrep(&mut self, wsrep: Option<WsrepStatus>, now: Instant) -> bool {
        let view_key = |w: &WsrepStatus| (w.local_state, w.cluster_status, w.cluster_size, w.cluster_conf_id);
        let changed = self.last_wsrep().map(view_key) != wsrep.as_ref().map(view_key);
        // An inconsistent member keeps running for inspection, unless it may be able to rejoin.
        let is_disconnected = |w: &&WsrepStatus| {
            w.cluster_status == WsrepClusterStatus::Disconnected && w.local_state != WsrepLocalState::Inconsistent
        };
        self.disconnected_since =
            wsrep.as_ref().filter(is_disconnected).map(|_| self.disconnected_since.unwrap_or(now));
        self.last_wsrep = wsrep;
        let Some(wsrep) = &self.last_wsrep else { return false };
        self.may_have_served |= wsrep.is_primary() && wsrep.local_state.has_complete_state();
        self.is_quorum_loss_logged &= !wsrep.is_primary();
        if changed {
            self.view_changed_at = now;
            self.non_primary_wait_reason = None;
        }
        changed
    }

    /// Returns the wsrep status from the last SQL probe; `None` if the server did not answer.
    pub(super) fn last_wsrep(&self) -> Option<&WsrepStatus> {
        self.last_wsrep.as_ref()
    }

    /// Returns the last wsrep status if it shows a non-primary component.
    pub(super) fn non_primary_wsrep(&self) -> Option<&WsrepStatus> {
        self.last_wsrep().filter(|w| w.cluster_status == WsrepClusterStatus::NonPrimary)
    }

    fn has_local_state(&self, state: WsrepLocalState) -> bool {
        self.last_wsrep().is_some_and(|w| w.local_state == state)
    }

    /// Returns whether `mariadbd` is still starting: it has never accepted SQL, or its wsrep state is Joining.
    pub(super) fn is_starting(&self) -> bool {
        !self.sql_was_open || self.has_local_state(WsrepLocalState::Joining)
    }

    /// Returns whether the process never served (after a failed transfer, for example) or is disconnected. Such a
    /// process often ignores SIGTERM. So can an inconsistent one, whose clients' commits may wait forever.
    pub(super) fn may_ignore_sigterm(&self) -> bool {
        !self.may_have_served
            || self.disconnected_since.is_some()
            || self.has_local_state(WsrepLocalState::Inconsistent)
    }

    /// Returns the seconds since the view or local wsrep state last changed; `None` if the last probe got no answer.
    pub(super) fn view_age_secs(&self, now: Instant) -> Option<u64> {
        self.last_wsrep().map(|_| now.saturating_duration_since(self.view_changed_at).as_secs())
    }

    pub(super) fn activity_text(&self, now: Instant) -> String {
        match &self.abort_blocked_reason {
            Some(reason) => format!("{}; {reason}", self.activity(now)),
            None => self.activity(now).to_string(),
        }
    }

    fn activity(&self, now: Instant) -> ServerActivity {
        let phase = self.startup_watchdog.transfer_phase(now);
        let Some(wsrep) = &self.last_wsrep else {
            return match self.process.start_mode {
                _ if self.sql_was_open => ServerActivity::Unresponsive,
                mode if phase.is_none() || mode == StartMode::Bootstrap => ServerActivity::Starting(mode),
                _ => ServerActivity::Joining(phase),
            };
        };
        let state = || wsrep.local_state_comment.clone();
        match (wsrep.local_state, wsrep.cluster_status) {
            _ if wsrep.is_synced() => ServerActivity::Synced(wsrep.cluster_size),
            (_, WsrepClusterStatus::Primary) => ServerActivity::PrimaryNotSynced(state()),
            (WsrepLocalState::Inconsistent, _) => ServerActivity::Inconsistent,
            (_, WsrepClusterStatus::Disconnected) => ServerActivity::Disconnected(DISCONNECTED_TIMEOUT.as_secs()),
            (WsrepLocalState::Joining, _) => ServerActivity::Joining(phase),
            _ => ServerActivity::NonPrimary(state(), self.non_primary_wait_reason.clone()),
        }
    }
}

impl Supervisor {
    pub(super) fn on_server_started(&mut self, process: ProcessId, options: &StartOptions) {
        self.log(
            LogEvent::info("mariadbd.started", &[("pid", &process.pid), ("mode", &format!("{:?}", options.mode))])
                .with_journal(json!({ "mode": options.mode, "position": options.position })),
        );
        if self.member_state.join.pending.is_some() {
            self.sst_fsync.on_join_started();
        }
        let mut server = RunningServer::new(process.pid, options.mode, self.now);
        server.pc_recovery_baseline = self.member_state.is_pc_recovery_in_progress().then_some(PcRecoveryBaseline {
            start_position: options.position,
            datadir_fingerprint: options.datadir_fingerprint,
        });
        self.enter_running_stage(server);
        self.update_state(|state| state.set_started_process(process), AfterEffects::LogFailure);
    }

    /// Supervises a `mariadbd` that is already running, without restarting it. The origin of its primary component is
    /// determined once it is Synced.
    pub(super) fn adopt_server(&mut self, found: &UnsupervisedServer) {
        let process = &found.process;
        let event = LogEvent::info("mariadbd.adopted", &[("pid", &process.pid)]);
        self.log(event.with_journal(json!({ "process": process })));
        self.commands.push(SupervisorCommand::AdoptServer(process.id()));
        let mut server = RunningServer::new(process.pid, StartMode::Adopted, self.now);
        server.isolated_for_shutdown = found.is_isolated;
        server.pc_recovery_baseline =
            self.transitions().pc_recovery_baseline_on_adopt(process.start_position, found.requests_transfer);
        self.enter_running_stage(server);
    }

    fn enter_running_stage(&mut self, server: RunningServer) {
        self.recovered.invalidate_position(UnknownPositionDetail::ServerRanSinceRecovery);
        self.set_stage(SupervisorStage::Running(Box::new(server)));
    }

    pub(super) fn clear_pc_recovery_baseline(&mut self) {
        if let SupervisorStage::Running(server) = &mut self.stage {
            server.pc_recovery_baseline = None;
        }
    }

    pub(super) fn on_tick_while_running(&mut self) {
        let (SupervisorStage::Running(server), now) = (&mut self.stage, self.now) else { return };
        let interval = |fast| if fast { FAST_POLL_INTERVAL } else { POLL_INTERVAL };
        let recently_changed =
            now < server.view_changed_at + FAST_POLL_WINDOW && !server.last_wsrep().is_some_and(WsrepStatus::is_synced);
        if server.sql_probe_timer.start_if_due(now, interval(recently_changed)) {
            self.commands.push(SupervisorCommand::ProbeSql);
        }
        if server.needs_peer_poll() && server.peer_poll_timer.start_if_due(now, POLL_INTERVAL) {
            self.commands.push(SupervisorCommand::PollPeers { causal_read: self.poll_with_causal_read });
        }
        if now >= server.next_progress_check {
            server.next_progress_check =
                now + interval(server.is_starting() && server.startup_watchdog.is_transfer_kind_pending());
            self.start_progress_check();
        }
    }

    pub(super) fn on_sql_probe(&mut self, probe: &SqlProbe, wsrep: Option<WsrepStatus>) {
        let (SupervisorStage::Running(server), now) = (&mut self.stage, self.now) else { return };
        server.sql_probe_timer.finish();
        server.is_socket_closed = matches!(probe, SqlProbe::Closed { .. });
        if probe.accepts_connections() && !server.sql_was_open {
            server.sql_was_open = true;
            self.phase_started_at = now;
            let after_ms = server.process.age(now).as_millis();
            self.commands.push(LogEvent::info("sql.open", &[("after_ms", &after_ms)]).into());
        }
        let has_view_changed = server.record_wsrep(wsrep.clone(), now);
        let Some(wsrep) = wsrep else { return };
        self.last_known_position = wsrep.position().or(self.last_known_position);
        let resolve_origin = server.post_sync.on_sql_probe(&wsrep, now);
        let durable_position = server.post_sync.take_durable_position(&wsrep, &self.member_state, now);
        // Only a new view shows a return. A probe can still show the view that a peer has just left.
        let is_new_primary_view = has_view_changed && wsrep.is_primary() && wsrep.is_address_list_current();
        let in_view =
            self.settings.cluster.members.iter().filter(|m| is_new_primary_view && wsrep.lists_host(&m.address));
        let departed = &self.member_state.peers.gracefully_departed;
        let returned: Vec<String> = in_view.map(|m| m.name.clone()).filter(|name| departed.contains(name)).collect();
        if durable_position.is_some() || !returned.is_empty() {
            let record = |state: &mut MemberState| {
                durable_position.into_iter().for_each(|position| state.set_durable_position(position));
                returned.iter().for_each(|name| state.record_peer_return(name));
            };
            self.update_state(record, AfterEffects::LogFailure);
        }
        if has_view_changed {
            self.log(view_changed_event(&wsrep));
        }
        // Repeat the save on every probe while a join or epoch is pending, in case a full disk made it fail.
        if has_view_changed || self.member_state.pending_epoch().is_some() || self.member_state.join.pending.is_some() {
            self.inspect(AfterInspection::SaveView);
        }
        if wsrep.is_synced() {
            self.maintenance_gate.clear_override();
            self.restart_backoff.on_synced();
            self.auto_bootstrap_attempts.clear_failure();
        }
        self.commands.extend(resolve_origin);
    }

    /// Persists the primary view that this member is in, along with the facts that Galera does not keep on disk.
    pub(super) fn save_view(&mut self, local: &LocalSnapshot) {
        let Some(wsrep) = self.running_server().and_then(RunningServer::last_wsrep) else { return };
        self.apply(self.transitions().on_probe(&self.probe_result(wsrep, local)), AfterEffects::LogFailure);
    }

    pub(super) fn probe_result<'a>(&self, wsrep: &WsrepStatus, local: &'a LocalSnapshot) -> ServerProbeResult<'a> {
        ServerProbeResult {
            local_state: wsrep.local_state,
            is_primary: wsrep.is_primary(),
            gcomm_uuid: wsrep.gcomm_uuid,
            saved_view: local.saved_view(),
            sst: self.logged_sst(local),
            inconsistency: local.inconsistency(),
        }
    }

    /// Decides whether a non-primary member waits, restarts, or coordinates a bootstrap.
    pub(super) fn on_poll_without_quorum(&mut self, poll: &PollSnapshot) {
        if self.is_start_fenced() || self.is_shutting_down {
            return;
        }
        let (settings, PollSnapshot { own, peers, .. }) = (&self.settings, poll);
        let decision =
            decide_without_primary(&settings.cluster, settings.auto_recovery, &settings.local_member, own, peers);
        let wait = match &decision {
            NonPrimaryDecision::Wait(wait) => Some((wait, self.describe_wait(wait, poll))),
            _ => None,
        };
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        if !std::mem::replace(&mut server.is_quorum_loss_logged, true) {
            let (unreachable, stopped) = unreachable_and_stopped_peers(peers);
            let event = LogEvent::error("quorum.lost", &[("unreachable", &unreachable), ("stopped", &stopped)]);
            self.commands.push(event.into());
        }
        if let Some((wait, reason)) = wait
            && server.non_primary_wait_reason.as_ref() != Some(&reason)
        {
            server.non_primary_wait_reason = Some(reason);
            self.log(LogEvent::new(wait_level(wait), "recovery.waiting", &[("reason", &summarize_wait(wait))]));
        }
        let node_name = node_name_of(&self.settings.local_member.name);
        let is_vote_abandoned = matches!(&decision, NonPrimaryDecision::Restart(why) if why.ends_wait_for_votes());
        if is_vote_abandoned && !is_waiting_for_votes(&poll.error_log, &node_name) {
            return;
        }
        self.apply(self.transitions().on_non_primary_decision(&decision, peers), AfterEffects::RetryOnFailure);
    }
}

/// Builds the `view.changed` log event. Every view is journaled, so that the membership history can be reconstructed.
fn view_changed_event(wsrep: &WsrepStatus) -> LogEvent {
    let (state, primary, size) = (&wsrep.local_state_comment, wsrep.is_primary(), wsrep.cluster_size);
    let (conf_id, members) = (wsrep.cluster_conf_id, &wsrep.incoming_addresses);
    let view = json!({ "state": state, "primary": primary, "size": size, "conf_id": conf_id, "members": members });
    LogEvent::info("view.changed", &[("state", state), ("primary", &primary), ("size", &size)]).with_journal(view)
}
