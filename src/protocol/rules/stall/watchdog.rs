//! The state machine of the agent's stall thread. It turns the decisions of the [tracker](super::tracker) and of
//! [`check_removal`] into commands.
//!
//! After each event, the runtime publishes [`StallWatchdog::stall`], and only then executes the returned commands in
//! order. It stops at the first failure. The result of the last command is the next event.

use std::time::Duration;

use serde_json::json;

use super::tracker::{StallDecision, StallSample, StallTracker};
use super::{StalledMember, check_removal};
use crate::log_event::LogEvent;
use crate::types::observation::PeerStatus;
use crate::types::stall::{StallCause, WriteStall};

#[derive(Debug, Clone)]
pub enum StallEvent {
    Sampled(StallSample),
    /// The server's queries fail. The sample has only the facts that need none.
    SamplingFailed(StallSample),
    /// The server is down, starting or shutting down.
    ServerDown,
    PeersPolled(Vec<PeerStatus>),
    Isolated,
    /// Holds the error.
    IsolationFailed(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StallCommand {
    /// Poll all other members, and send `PeersPolled`.
    PollPeers,
    /// Cut the server's Galera connections, and send `Isolated` or `IsolationFailed`.
    Isolate,
    Rejoin,
    EndApplicationSessions,
    /// End every session that may hold a lock, including the administrator's.
    ReleaseLocks,
    /// A blocked server does not shut down. monit restarts it, as after any crash.
    KillServer,
    Log(LogEvent),
}

/// All times are offsets from the same starting instant.
#[derive(Debug)]
pub struct StallWatchdog {
    member: String,
    tracker: StallTracker,
    last_sample: StallSample,
}

impl StallWatchdog {
    /// `timeout` is `None` if the member never leaves.
    pub fn new(member: String, timeout: Option<Duration>) -> StallWatchdog {
        StallWatchdog { member, tracker: StallTracker::new(timeout), last_sample: StallSample::default() }
    }

    pub fn stall(&self, now: Duration) -> Option<WriteStall> {
        self.tracker.stall(now)
    }

    pub fn handle(&mut self, event: StallEvent, now: Duration) -> Vec<StallCommand> {
        match event {
            // The tracker keeps its state, unless the fault that fails the queries may keep a writer from closing.
            StallEvent::SamplingFailed(sample) if sample.overdue_handover.is_none() => Vec::new(),
            StallEvent::Sampled(sample) | StallEvent::SamplingFailed(sample) => self.on_sample(sample, now),
            StallEvent::ServerDown => {
                self.tracker.on_server_down(now);
                Vec::new()
            }
            StallEvent::PeersPolled(others) => self.on_peers_polled(&others, now),
            StallEvent::Isolated => self.on_isolated(now),
            StallEvent::IsolationFailed(error) => kill_server(&error),
        }
    }

    fn on_sample(&mut self, sample: StallSample, now: Duration) -> Vec<StallCommand> {
        let decision = self.tracker.on_sample(&sample, now);
        self.last_sample = sample;
        let Some((decision, stall)) = decision.zip(self.stall(now)) else { return Vec::new() };
        match decision {
            StallDecision::CheckRemoval => vec![StallCommand::PollPeers],
            StallDecision::StayOut => leave(&stall.cause),
            StallDecision::EndReaderSessions => {
                let reason = stall.cause.to_string();
                let event = LogEvent::warn("stall.sessions_ended", &[("reason", &reason)]);
                vec![
                    StallCommand::Log(event.with_journal(json!({"reason": reason}))),
                    StallCommand::EndApplicationSessions,
                ]
            }
            StallDecision::RestartServer => kill_server("ending its sessions did not unblock it"),
            StallDecision::RestartToFreeDisk => kill_server("temporary tables have filled the disk"),
            StallDecision::Rejoin => {
                vec![
                    StallCommand::Rejoin,
                    StallCommand::Log(LogEvent::info("stall.ended", &[]).with_journal(json!({}))),
                ]
            }
        }
    }

    fn on_peers_polled(&mut self, others: &[PeerStatus], now: Duration) -> Vec<StallCommand> {
        let Some(stall) = self.stall(now) else { return Vec::new() };
        let StallSample { wsrep, is_writer, in_maintenance, .. } = &self.last_sample;
        let own = StalledMember {
            name: &self.member,
            stall: &stall,
            wsrep: wsrep.as_ref(),
            is_writer: *is_writer,
            in_maintenance: *in_maintenance,
        };
        let leaves = self.tracker.on_removal_checked(check_removal(&own, others), now);
        if leaves { leave(&stall.cause) } else { Vec::new() }
    }

    fn on_isolated(&self, now: Duration) -> Vec<StallCommand> {
        let has_other_cause = self.stall(now).is_some_and(|it| it.cause.is_disk() || it.cause == StallCause::Flapping);
        let can_end_sessions = self.last_sample.wsrep.is_some();
        if can_end_sessions && !has_other_cause { vec![StallCommand::ReleaseLocks] } else { Vec::new() }
    }
}

fn leave(cause: &StallCause) -> Vec<StallCommand> {
    let (cause, reason) = (cause.code(), cause.to_string());
    let event = LogEvent::error("stall.removed", &[("cause", &cause), ("reason", &reason)]);
    vec![StallCommand::Log(event.with_journal(json!({"cause": cause, "reason": reason}))), StallCommand::Isolate]
}

fn kill_server(reason: &str) -> Vec<StallCommand> {
    let event = LogEvent::error("stall.server_killed", &[("reason", &reason)]);
    vec![StallCommand::KillServer, StallCommand::Log(event.with_journal(json!({"reason": reason})))]
}
