//! The arbitrator's main loop: polls the members, evaluates [`protocol::rules::arbitrator`], and starts or stops
//! `garbd`.

use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use galera::garbd_log::GarbdComponent;
use host::agent_api::client::AgentClient;
use host::log;
use protocol::rules::arbitrator::{
    ArbitratorDecision, FlappingTracker, GarbdState, GarbdStopReason, decide_arbitrator_action, garbd_kill_reason,
};
use protocol::supervisor::backoff::restart_backoff;
use protocol::types::arbitrator::ArbitratorStatus;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::PeerStatus;

use super::config::ArbitratorConfig;
use super::garbd::GarbdProcess;

/// Interval at which garbd's process and log are checked.
const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between polls of the members' agents while garbd is running.
const POLL_INTERVAL_VOTING: Duration = Duration::from_secs(5);
const POLL_INTERVAL_NOT_VOTING: Duration = Duration::from_secs(2);
/// Uptime after which garbd's crash count, and with it the restart backoff, is reset.
const STABLE_UPTIME: Duration = Duration::from_secs(60);
/// Time between sending SIGTERM and SIGKILL to garbd.
pub const GARBD_STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// The arbitrator's current status, written by its supervisor and served by its HTTP API.
pub type SharedArbitratorStatus = Arc<Mutex<ArbitratorStatus>>;

/// State of the loop that supervises `garbd`.
pub struct ArbitratorSupervisor {
    config: ArbitratorConfig,
    /// The running garbd, and the time when it was started or adopted.
    garbd: Option<(GarbdProcess, Instant)>,
    peers: Vec<PeerStatus>,
    last_polled_at: Option<Instant>,
    /// The component of garbd at the last tick.
    last_component: Option<GarbdComponent>,
    flapping: FlappingTracker,
    started_at: Instant,
    consecutive_crashes: u32,
    backoff_until: Instant,
    last_logged_message: String,
    shared_status: SharedArbitratorStatus,
}

/// Supervises garbd until `stop` receives a message or is disconnected, then stops garbd. Publishes the current state
/// in `shared_status`.
pub fn supervise_garbd(
    config: ArbitratorConfig,
    shared_status: SharedArbitratorStatus,
    stop: &Receiver<()>,
) -> Result<()> {
    let garbd = GarbdProcess::adopt_running(&config).map(|garbd| (garbd, Instant::now()));
    if let Some((garbd, _)) = &garbd {
        log::info("garbd.adopted", &[("pid", &garbd.pid())]);
    }
    let backoff_until = Instant::now();
    let mut supervisor = ArbitratorSupervisor {
        config,
        garbd,
        peers: Vec::new(),
        last_polled_at: None,
        last_component: None,
        flapping: FlappingTracker::default(),
        started_at: Instant::now(),
        consecutive_crashes: 0,
        backoff_until,
        last_logged_message: String::new(),
        shared_status,
    };
    loop {
        // Report a failed iteration and keep going: the cluster may need this vote at any moment.
        if let Err(e) = supervisor.tick() {
            supervisor.publish_failure(&format!("{e:#}"));
        }
        match stop.recv_timeout(TICK_INTERVAL) {
            Err(RecvTimeoutError::Timeout) => {}
            Ok(()) | Err(RecvTimeoutError::Disconnected) => return supervisor.leave_group(None),
        }
    }
}

impl ArbitratorSupervisor {
    fn tick(&mut self) -> Result<()> {
        self.reap_exited_garbd();
        self.poll_members_if_due();
        let running = self.garbd.as_mut().map(|(garbd, _)| garbd.poll_status(self.config.garbd.galera_port));
        let mut decision = decide_arbitrator_action(&self.config.cluster, &self.peers, running.as_ref());
        let component = running.as_ref().and_then(|garbd| garbd.component);
        if component != self.last_component && component.is_some_and(GarbdComponent::is_voting) {
            // The last poll can be from before a dropout.
            self.last_polled_at = None;
        } else {
            decision = self.flapping.adjust(decision, &self.peers, running.as_ref(), self.started_at.elapsed());
        }
        self.last_component = component;
        match &decision {
            ArbitratorDecision::Join { group_name, .. } if Instant::now() >= self.backoff_until => {
                let garbd = GarbdProcess::start(&self.config, group_name)?;
                log::info("garbd.started", &[("pid", &garbd.pid()), ("group", group_name)]);
                self.garbd = Some((garbd, Instant::now()));
            }
            ArbitratorDecision::Join { .. } => {
                let backoff_delay = restart_backoff(self.consecutive_crashes);
                let crashes = self.consecutive_crashes;
                let reason = format!(
                    "backing off for {backoff_delay:?}: garbd exited {crashes} times in a row; then {decision}"
                );
                self.publish_status(&reason, None);
                return Ok(());
            }
            ArbitratorDecision::Stop(reason) => {
                // Back off, so that a garbd that cannot join does not keep disturbing the group with view changes.
                if !matches!(reason, GarbdStopReason::GroupNameMismatch { .. } | GarbdStopReason::Flapping) {
                    self.increase_backoff();
                }
                self.leave_group(Some(reason))?;
            }
            ArbitratorDecision::StayStopped(_) | ArbitratorDecision::KeepRunning(_) => {}
        }
        let running = self.garbd.as_mut().map(|(garbd, _)| garbd.poll_status(self.config.garbd.galera_port));
        self.publish_status(&decision.to_string(), running);
        Ok(())
    }

    /// Detects that garbd has exited and increases the restart backoff. Resets the crash count once garbd is stable.
    fn reap_exited_garbd(&mut self) {
        let Some((garbd, started_at)) = &mut self.garbd else { return };
        if garbd.is_alive() {
            if started_at.elapsed() > STABLE_UPTIME {
                self.consecutive_crashes = 0;
            }
            return;
        }
        log::error("garbd.exited", &[("status", &garbd.exit_status()), ("last_log_line", &garbd.last_log_line())]);
        self.garbd = None;
        self.increase_backoff();
    }

    /// Counts an exit or forced stop of garbd, and delays the next start accordingly.
    fn increase_backoff(&mut self) {
        self.consecutive_crashes += 1;
        self.backoff_until = Instant::now() + restart_backoff(self.consecutive_crashes);
    }

    fn poll_members_if_due(&mut self) {
        let interval = if self.garbd.is_some() { POLL_INTERVAL_VOTING } else { POLL_INTERVAL_NOT_VOTING };
        if self.last_polled_at.is_none_or(|polled_at| polled_at.elapsed() >= interval) {
            let members: Vec<&Member> = self.config.cluster.members.iter().collect();
            let port = self.config.garbd.galera_port;
            self.peers = AgentClient::new(&self.config.agents, self.config.agent_timeout, port).poll_members(&members);
            self.last_polled_at = Some(Instant::now());
        }
    }

    /// Stops garbd if it is running. `reason` is `None` if the arbitrator itself is shutting down.
    fn leave_group(&mut self, reason: Option<&GarbdStopReason>) -> Result<()> {
        let Some((mut garbd, _)) = self.garbd.take() else { return Ok(()) };
        log::info(
            "garbd.stopping",
            &[("reason", &reason.map_or("shutdown requested".into(), GarbdStopReason::to_string))],
        );
        // The last poll still reflects garbd's vote, so poll again before the next decision.
        self.last_polled_at = None;
        match garbd_kill_reason(&garbd.poll_status(self.config.garbd.galera_port), reason) {
            None => garbd.stop_gracefully(GARBD_STOP_TIMEOUT).context("could not stop garbd gracefully"),
            Some(reason) => {
                log::warn("garbd.killed", &[("reason", &reason)]);
                garbd.kill().context("could not kill garbd")
            }
        }
    }

    /// Publishes an error as the status, and logs it unless it repeats the last message.
    fn publish_failure(&mut self, reason: &str) {
        if self.last_logged_message != reason {
            log::error("arbitrator.step_failed", &[("reason", &reason)]);
            reason.clone_into(&mut self.last_logged_message);
        }
        self.publish_status(reason, None);
    }

    /// Updates the status that the HTTP API serves, and logs `message` if it has changed.
    fn publish_status(&mut self, message: &str, running: Option<GarbdState>) {
        if self.last_logged_message != message {
            log::info("arbitrator.decided", &[("message", &message)]);
            message.clone_into(&mut self.last_logged_message);
        }
        if let Ok(mut shared_status) = self.shared_status.lock() {
            message.clone_into(&mut shared_status.detail);
            shared_status.component = running.as_ref().and_then(|r| r.component);
            shared_status.group_name = running.map(|r| r.group_name);
        }
    }
}
