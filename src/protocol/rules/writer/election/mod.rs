//! The state machine of the agent's writer thread. It applies the [rule](super::decide_writer_action), the
//! [handover timers](super::handover) and the [grace period](super::grace) to each poll of the local server.
//!
//! A poll begins with [`WriterEvent::PollDue`]. After each event, the runtime publishes [`WriterElection::status`], and
//! only then executes the returned commands in order, and sends the event that each one names. If a command fails,
//! the runtime skips the rest and sends [`WriterEvent::Failed`]. A step ends only with the event of its own command.

#[cfg(test)]
mod tests;

use std::time::Duration;

use serde_json::json;

use super::candidacy::{CandidacyFacts, evaluate_candidacy};
use super::grace::{GraceState, SessionGrace, SessionSample};
use super::handover::{FaultHandover, HandoverDeadline, HandoverFacts, HandoverTracker};
use super::{HandoverReason, WriterAction, WriterFacts, WriterStep, decide_writer_action, is_vacant};
use crate::log_event::LogEvent;
use crate::rules::data_rank::differs_as_successor;
use crate::rules::health::MemberHealth;
use crate::types::epoch::EpochHistory;
use crate::types::observation::{Observation, PeerStatus};
use crate::types::stall::WriteStall;
use crate::types::writer::{Candidacy, ProxyContact, ReadOnlyMode, WriterPhase, WriterStatus, WriterView};

pub const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Poll interval while the role is about to move. It adds to the clients' pause.
pub const FAST_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A session of a busy pool is idle only briefly, and two samples must find it so.
const IDLE_SESSIONS_POLL_INTERVAL: Duration = Duration::from_millis(5);
const FAST_POLL_PERIOD: Duration = Duration::from_secs(3);
/// Interval at which a standby asks its peers whether the writer has closed, in case the announcement was lost.
const PEER_POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Clone)]
pub struct WriterSettings {
    pub member: String,
    /// Without it, all members accept writes, and the role only decides where scheduled events run.
    pub single_writer: bool,
    /// The grace period for open transactions when read-only mode begins.
    pub drain_grace: Duration,
    /// See [`WriterFacts::lost_writer_delay`].
    pub lost_writer_delay: Duration,
}

/// A request to keep the writer role away from this member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrainRequest {
    pub successor: Option<String>,
    pub grace: Duration,
}

/// What the agent's other threads know when a poll begins.
#[derive(Debug, Clone, Copy)]
pub struct AgentFacts<'a> {
    /// `None` if there is no recent observation.
    pub own: Option<&'a Observation>,
    pub health: &'a MemberHealth,
    /// The agent's last periodic poll of the members.
    pub members: &'a [PeerStatus],
    /// What the stall thread has published.
    pub stall: Option<&'a WriteStall>,
    pub drain_request: Option<&'a DrainRequest>,
    /// See [`CandidacyFacts::is_confirmed`].
    pub is_confirmed: bool,
    pub proxy_contact: ProxyContact,
    /// See [`HandoverFacts::time_since_login`].
    pub time_since_login: Option<Duration>,
    pub in_maintenance: bool,
    /// Whether Galera's group layer reports a loss of quorum, which the server may not have applied yet.
    pub has_lost_quorum: bool,
    /// See [`must_suspend_writes`](crate::rules::stall::must_suspend_writes).
    pub must_suspend_writes: bool,
}

/// The result of [`WriterCommand::ReadServer`]. [`WriterFacts`] explains the fields.
#[derive(Debug, Clone, Default)]
pub struct ServerState {
    pub has_marker: bool,
    pub is_open: bool,
    /// Whether the server counts as open, but has stayed read-only since it was suspended or opened for reads.
    pub is_suspended: bool,
    pub view: Option<WriterView>,
    pub is_lost_holder_closed: bool,
}

#[derive(Debug, Clone)]
pub enum WriterEvent {
    PollDue,
    ServerRead(ServerState),
    EpochHistoriesPolled(Vec<EpochHistory>),
    /// The statuses of the peers that answered.
    PeersPolled(Vec<WriterStatus>),
    SessionsSampled(SessionSample),
    CurrentViewRead(WriterView),
    LagChecked,
    MarkerSet,
    RecordReplaced,
    Opened,
    Suspended,
    Resumed,
    Closed,
    MarkerRemoved,
    Failed,
    /// A poll has ended without a connection to the server.
    Disconnected {
        has_marker: bool,
    },
}

/// All commands of one poll use one SQL connection, so none can reach a restarted server. A command that names no event
/// sends none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriterCommand {
    /// Connect if necessary, and send `ServerRead`. Has no result if the server accepts no connections yet.
    ReadServer {
        reads_view: bool,
    },
    /// Poll all peers, and send `EpochHistoriesPolled`.
    PollEpochHistories,
    /// Request the statuses of these members, and send `PeersPolled`.
    PollPeers(Vec<String>),
    /// Send `SessionsSampled`.
    SampleSessions,
    KillSessions(Vec<u64>),
    /// Kill those of these idle sessions that have not run since an earlier such command.
    KillQuietSessions(Vec<u64>),
    /// Send `LagChecked`, or fail if the server lags.
    CheckLag,
    /// Send `MarkerSet`.
    SetMarker,
    /// Replace the record of this view with the next term, and send `RecordReplaced`.
    CompareAndSet(WriterView),
    /// Apply every earlier commit, and send `CurrentViewRead`.
    ReadCurrentView,
    /// Make the server accept writes, and send `Opened`.
    Open,
    /// Make the server count as open, but leave it read-only, and send `Opened`.
    OpenForReads,
    /// Make the open server refuse writes, and send `Suspended`.
    Suspend,
    /// Make the suspended server accept writes, and send `Resumed`.
    Resume,
    /// Send `Closed`.
    Close,
    /// Send `MarkerRemoved`.
    RemoveMarker,
    SetEventScheduler(bool),
    /// Make the peers poll frequently.
    AnnounceHandover,
    /// Count a closing outside the primary component.
    CountCutOff,
    Log(LogEvent),
    /// Fail the poll for this reason.
    Fail(&'static str),
}

/// The action that the current poll is carrying out.
#[derive(Debug, Clone)]
enum Work {
    Nothing,
    Grace {
        action: WriterAction,
        reason: String,
    },
    /// `reason` explains a closing in the log.
    Steps {
        action: WriterAction,
        current: usize,
        reason: String,
    },
}

/// The local member's part in the election. All times are offsets from the same starting instant.
#[derive(Debug)]
pub struct WriterElection {
    settings: WriterSettings,
    status: WriterStatus,
    handover: HandoverTracker,
    /// The grace period of the handover in progress.
    grace: Option<SessionGrace>,
    /// The epoch histories that the peers reported when this member entered the primary component.
    peer_histories: Option<Vec<EpochHistory>>,
    vacant_since: Option<Duration>,
    peers_due_at: Duration,
    polls_fast_until: Duration,
    /// This and the next two fields belong to the current poll.
    handover_reason: Option<HandoverReason>,
    server: ServerState,
    work: Work,
    now: Duration,
    commands: Vec<WriterCommand>,
}

impl WriterElection {
    pub fn new(settings: WriterSettings, has_marker: bool) -> WriterElection {
        let phase = if has_marker { WriterPhase::Open } else { WriterPhase::Closed };
        WriterElection {
            status: WriterStatus { member: settings.member.clone(), phase, ..WriterStatus::default() },
            settings,
            handover: HandoverTracker::default(),
            grace: None,
            peer_histories: None,
            vacant_since: None,
            peers_due_at: Duration::ZERO,
            polls_fast_until: Duration::ZERO,
            handover_reason: None,
            server: ServerState::default(),
            work: Work::Nothing,
            now: Duration::ZERO,
            commands: Vec::new(),
        }
    }

    pub fn status(&self) -> &WriterStatus {
        &self.status
    }

    /// The runtime publishes this too, so that a handover becomes overdue even while a command hangs.
    pub fn handover_deadline(&self) -> Option<HandoverDeadline> {
        self.handover.deadline()
    }

    /// Returns the pause before the next poll.
    pub fn poll_interval(&self, has_failed: bool, now: Duration) -> Duration {
        if has_failed || now >= self.polls_fast_until {
            POLL_INTERVAL
        } else if self.grace.as_ref().is_some_and(SessionGrace::ends_idle_sessions) {
            IDLE_SESSIONS_POLL_INTERVAL
        } else {
            FAST_POLL_INTERVAL
        }
    }

    /// Makes the polls of the next seconds frequent.
    pub fn expect_change(&mut self, now: Duration) {
        self.polls_fast_until = now + FAST_POLL_PERIOD;
    }

    pub fn handle(&mut self, event: WriterEvent, agent: &AgentFacts, now: Duration) -> Vec<WriterCommand> {
        self.now = now;
        match event {
            WriterEvent::PollDue => self.begin_poll(agent),
            WriterEvent::ServerRead(server) => self.on_server_read(server, agent),
            WriterEvent::EpochHistoriesPolled(histories) => {
                self.peer_histories = Some(histories);
                self.poll_peers_or_decide(agent);
            }
            WriterEvent::PeersPolled(peers) => {
                self.peers_due_at = now + PEER_POLL_INTERVAL;
                self.decide(&peers, agent);
            }
            WriterEvent::SessionsSampled(sample) => self.on_sessions_sampled(&sample),
            WriterEvent::CurrentViewRead(view) => self.confirm_claim(&view),
            WriterEvent::LagChecked => self.on_step_done(WriterStep::CheckLag),
            WriterEvent::MarkerSet => self.on_step_done(WriterStep::SetMarker),
            WriterEvent::RecordReplaced => self.on_step_done(WriterStep::CompareAndSet),
            WriterEvent::Opened => self.on_step_done(WriterStep::OpenServer),
            WriterEvent::Closed => self.on_step_done(WriterStep::CloseServer),
            WriterEvent::MarkerRemoved => self.on_step_done(WriterStep::RemoveMarker),
            WriterEvent::Suspended => self.commands.push(WriterCommand::Log(LogEvent::error("writer.suspended", &[]))),
            WriterEvent::Resumed => self.commands.push(WriterCommand::Log(LogEvent::info("writer.resumed", &[]))),
            WriterEvent::Failed => self.on_failed(),
            WriterEvent::Disconnected { has_marker } => self.on_disconnected(has_marker),
        }
        std::mem::take(&mut self.commands)
    }

    fn is_holder(&self) -> bool {
        self.status.holder.as_ref() == Some(&self.status.member)
    }

    fn begin_poll(&mut self, agent: &AgentFacts) {
        (self.status.proxy_contact, self.work) = (agent.proxy_contact, Work::Nothing);
        let facts = HandoverFacts {
            holds_role: self.is_holder() || self.status.phase != WriterPhase::Closed,
            health: agent.health,
            time_since_login: agent.time_since_login,
            is_draining: agent.drain_request.is_some(),
            is_unreached: self.settings.single_writer && agent.proxy_contact == ProxyContact::LastinglyLost,
            awaits_read_only: self.status.read_only == ReadOnlyMode::Requested,
        };
        self.handover_reason = self.handover.on_poll(&facts, self.now);
        // The server may be too blocked to apply its loss of quorum.
        let is_outside = agent.stall.is_some_and(WriteStall::is_removed) || agent.has_lost_quorum;
        self.commands.push(WriterCommand::ReadServer { reads_view: !is_outside });
    }

    fn on_server_read(&mut self, server: ServerState, agent: &AgentFacts) {
        self.set_view(server.view.as_ref(), server.is_suspended);
        self.server = server;
        if self.server.view.is_none() {
            self.peer_histories = None;
        } else if self.peer_histories.is_none() && !self.server.has_marker {
            // Once per stay in the primary component is enough, because Galera can roll back only while it forms one. A
            // poll before each claim would delay a failover by the timeout for the lost writer.
            return self.commands.push(WriterCommand::PollEpochHistories);
        }
        self.poll_peers_or_decide(agent);
    }

    fn set_view(&mut self, view: Option<&WriterView>, is_suspended: bool) {
        // Without proxies, all members accept writes whatever an earlier deployment has left in the record.
        self.status.read_only = match self.settings.single_writer {
            true => self.status.read_only.next(view, is_suspended),
            false => ReadOnlyMode::Off,
        };
        (self.status.term, self.status.holder) =
            (view.map(WriterView::term), view.and_then(WriterView::holder).map(str::to_owned));
        if !self.is_holder() {
            self.status.successor = None;
        }
    }

    fn fault_handover(&self, agent: &AgentFacts) -> FaultHandover {
        self.handover.progress(agent.stall.map(|stall| &stall.removal), self.now)
    }

    fn candidacy(&self, agent: &AgentFacts) -> Option<Candidacy> {
        let last_writer = self.server.view.as_ref()?.record.as_ref().map(|record| record.holder.name.as_str());
        // The periodic poll covers a peer that did not answer when this member became primary.
        let reported = agent.members.iter().filter_map(PeerStatus::observation).map(|o| &o.member_state.epoch_history);
        evaluate_candidacy(&CandidacyFacts {
            own: agent.own?,
            health: agent.health,
            peer_histories: &self.peer_histories.iter().flatten().chain(reported).collect::<Vec<_>>(),
            differs: self.settings.single_writer && differs_as_successor(agent.own?, last_writer),
            is_confirmed: agent.is_confirmed,
            is_draining: agent.drain_request.is_some(),
            proxy_contact: agent.proxy_contact,
            fault_handover: self.fault_handover(agent),
        })
    }

    /// While the role is not about to move, the rule mostly gets no statuses, with which it changes nothing.
    fn poll_peers_or_decide(&mut self, agent: &AgentFacts) {
        self.status.candidacy = self.candidacy(agent);
        let needs_peers = match self.status.phase {
            WriterPhase::Closed => {
                let may_be_vacant = self.is_holder() || self.status.holder.is_none() || self.vacant_since.is_some();
                let is_due = self.now >= self.peers_due_at || self.now < self.polls_fast_until;
                self.status.candidacy.is_some() && (may_be_vacant || is_due)
            }
            _ => self.handover_reason.is_some(),
        };
        match &self.server.view {
            Some(view) if needs_peers => {
                let names = view.nodes.iter().map(|node| node.name.clone());
                let is_peer = |name: &String| *name != self.status.member && view.node(name).is_some();
                self.commands.push(WriterCommand::PollPeers(names.filter(is_peer).collect()));
            }
            _ => self.decide(&[], agent),
        }
    }

    fn decide(&mut self, peers: &[WriterStatus], agent: &AgentFacts) {
        let named_successor = agent.drain_request.and_then(|request| request.successor.as_deref());
        let mut facts = WriterFacts {
            me: &self.settings.member,
            has_marker: self.server.has_marker,
            is_server_open: self.server.is_open,
            view: self.server.view.as_ref(),
            peers,
            candidacy: self.status.candidacy,
            handover_reason: self.handover_reason,
            fault: self.handover.fault_reason(),
            requested_successor: if self.server.has_marker {
                named_successor
            } else {
                self.status.successor.as_deref()
            },
            in_maintenance: agent.in_maintenance,
            awaits_read_only: self.status.read_only == ReadOnlyMode::Requested,
            vacant_for: Duration::ZERO,
            lost_writer_delay: self.settings.lost_writer_delay,
            is_lost_holder_closed: self.server.is_lost_holder_closed,
        };
        if !is_vacant(&facts) {
            self.vacant_since = None;
        } else if self.vacant_since.is_none() {
            (self.vacant_since, self.polls_fast_until) = (Some(self.now), self.now + FAST_POLL_PERIOD);
        }
        facts.vacant_for = self.vacant_since.map_or(Duration::ZERO, |since| self.now.saturating_sub(since));
        let (action, grace) = (decide_writer_action(&facts), self.grace.take());
        (self.status.awaited_rows, self.status.is_ending_sessions) = (0, false);
        match &action {
            WriterAction::StayOpen => self.stay_open(agent),
            WriterAction::StayClosed => {
                self.on_closed("mariadbd was restarted");
                self.commands.push(WriterCommand::SetEventScheduler(false));
            }
            WriterAction::HandOver { reason, successor } => {
                self.status.successor.clone_from(successor);
                self.hand_over(*reason, grace, agent);
                self.work = Work::Grace { reason: reason.to_string(), action };
            }
            WriterAction::Close => {
                if self.server.view.is_none() {
                    self.commands.push(WriterCommand::CountCutOff);
                }
                self.begin_step(action, 0, self.explain_closing().to_owned());
            }
            WriterAction::Claim { .. } => self.begin_step(action, 0, String::new()),
        }
    }

    fn explain_closing(&self) -> &'static str {
        let Some(view) = &self.server.view else { return "the member is outside the primary component" };
        if !self.server.has_marker || !self.is_holder() {
            "the member does not hold the role"
        } else if self.status.phase == WriterPhase::Open && self.settings.single_writer && !view.is_read_only() {
            "read_only was turned on in the server, which the agent undoes. To stop writes, run `galera-ctl read-only on`"
        } else {
            "the server was already closed"
        }
    }

    fn stay_open(&mut self, agent: &AgentFacts) {
        if self.handover_reason.is_some() {
            self.handover.on_handover_refused();
        }
        // The attempt to close has failed. The proxies keep holding new clients while the member may still leave.
        if self.status.phase == WriterPhase::Closing && self.fault_handover(agent) == FaultHandover::Undecided {
            return;
        }
        (self.status.phase, self.status.successor) = (WriterPhase::Open, None);
        let must_suspend = self.settings.single_writer && agent.must_suspend_writes;
        match (self.server.is_suspended, must_suspend) {
            (false, false) => self.commands.push(WriterCommand::SetEventScheduler(true)),
            // A schema change blocks writes anyway, and cannot be killed.
            (false, true) if agent.own.is_some_and(|own| own.disk.is_ddl_in_progress()) => {}
            (false, true) => self.commands.push(WriterCommand::Suspend),
            (true, false) if self.status.read_only == ReadOnlyMode::Off => self.commands.push(WriterCommand::Resume),
            (true, _) => {}
        }
    }

    /// Begins the grace period of a handover, or continues `previous`.
    fn hand_over(&mut self, reason: HandoverReason, previous: Option<SessionGrace>, agent: &AgentFacts) {
        let grace = match (reason, previous) {
            // A fault during a planned handover must not wait for the rest of its grace period.
            (_, Some(grace)) if reason.is_fault() && grace.is_planned() => SessionGrace::new(None),
            (_, Some(grace)) => grace,
            (HandoverReason::Requested, None) => SessionGrace::new(agent.drain_request.map(|request| request.grace)),
            (HandoverReason::ReadOnly, None) => SessionGrace::new(Some(self.settings.drain_grace)),
            (_, None) => SessionGrace::new(None),
        };
        if reason.is_fault() {
            self.handover.on_attempt(self.now);
        } else {
            self.handover.on_handover_refused();
        }
        if grace.is_sample_due(self.now) {
            self.commands.push(WriterCommand::SampleSessions);
        }
        (self.status.awaited_rows, self.status.is_ending_sessions) = (grace.awaited_rows(), grace.cuts_connections());
        self.grace = Some(grace);
        self.expect_change(self.now);
    }

    fn on_sessions_sampled(&mut self, sample: &SessionSample) {
        let (Some(grace), Work::Grace { action, reason }) = (&mut self.grace, self.work.clone()) else { return };
        let state = grace.on_sample(sample, self.now);
        (self.status.awaited_rows, self.status.is_ending_sessions) = (grace.awaited_rows(), grace.cuts_connections());
        if grace.holds_new_clients() && self.status.phase == WriterPhase::Open {
            self.status.phase = WriterPhase::Closing;
            self.commands.push(WriterCommand::AnnounceHandover);
        }
        match state {
            GraceState::Running { to_kill } => self.commands.push(WriterCommand::KillSessions(to_kill)),
            GraceState::AwaitingQuiet { idle } => self.commands.push(WriterCommand::KillQuietSessions(idle)),
            GraceState::Ended => self.begin_step(action, 0, reason),
        }
    }

    fn begin_step(&mut self, action: WriterAction, index: usize, reason: String) {
        let Some(step) = action.steps().get(index) else { return };
        let command = match step {
            WriterStep::CheckLag => WriterCommand::CheckLag,
            WriterStep::SetMarker => {
                // Peers must not hear that this member is closed once its claim may have committed.
                self.status.phase = WriterPhase::Opening;
                WriterCommand::SetMarker
            }
            WriterStep::CompareAndSet => match &self.server.view {
                Some(view) => WriterCommand::CompareAndSet(view.clone()),
                None => WriterCommand::Fail("the member is outside the primary component"),
            },
            WriterStep::ConfirmClaim => WriterCommand::ReadCurrentView,
            WriterStep::OpenServer if self.status.read_only == ReadOnlyMode::Off => WriterCommand::Open,
            WriterStep::OpenServer => WriterCommand::OpenForReads,
            // A claim that failed has admitted no client.
            WriterStep::CloseServer if self.status.phase == WriterPhase::Opening && !self.server.is_open => {
                return self.begin_step(action, index + 1, reason);
            }
            WriterStep::CloseServer => {
                self.status.phase = WriterPhase::Closing;
                WriterCommand::Close
            }
            WriterStep::RemoveMarker => WriterCommand::RemoveMarker,
        };
        self.commands.push(command);
        self.work = Work::Steps { action, current: index, reason };
    }

    fn confirm_claim(&mut self, current: &WriterView) {
        let Work::Steps { action: WriterAction::Claim { previous_term }, .. } = self.work else { return };
        if current.term() != previous_term + 1 || current.holder() != Some(&self.status.member) {
            return self.commands.push(WriterCommand::Fail("another member claimed the role first"));
        }
        self.set_view(Some(current), self.server.is_suspended);
        self.on_step_done(WriterStep::ConfirmClaim);
    }

    fn on_step_done(&mut self, step: WriterStep) {
        let (action, current, reason) = match &self.work {
            Work::Steps { action, current, reason } if action.steps().get(*current) == Some(&step) => {
                (action.clone(), *current, reason.clone())
            }
            _ => return self.commands.push(WriterCommand::Fail("a step has ended that was not in progress")),
        };
        self.work = Work::Nothing;
        match step {
            WriterStep::OpenServer => self.on_opened(),
            WriterStep::RemoveMarker => self.on_closed(&reason),
            _ => {}
        }
        self.begin_step(action, current + 1, reason);
    }

    fn on_opened(&mut self) {
        let read_only = self.status.read_only != ReadOnlyMode::Off;
        if read_only {
            self.status.read_only = ReadOnlyMode::InForce;
        }
        if self.status.successor.take().is_some() {
            self.handover.on_attempt_failed(self.now);
        }
        self.status.phase = WriterPhase::Open;
        let record = self.server.view.as_ref().and_then(|view| view.record.as_ref());
        let (term, previous) = (self.status.term.unwrap_or_default(), record.map_or("none", |it| &it.holder.name));
        let event =
            LogEvent::info("writer.opened", &[("term", &term), ("previous", &previous), ("read_only", &read_only)]);
        self.commands.push(WriterCommand::Log(event.with_journal(json!({"term": term, "previous": previous}))));
    }

    fn on_closed(&mut self, reason: &str) {
        self.status.is_ending_sessions = false;
        let previous = std::mem::replace(&mut self.status.phase, WriterPhase::Closed);
        if matches!(previous, WriterPhase::Open | WriterPhase::Closing) {
            let successor = self.status.successor.as_deref().unwrap_or("none");
            let event = LogEvent::info("writer.closed", &[("reason", &reason), ("successor", &successor)])
                .with_journal(json!({"reason": reason, "successor": successor}));
            // The peers have slowed down again if the closing took long.
            self.commands.extend([WriterCommand::AnnounceHandover, WriterCommand::Log(event)]);
        }
    }

    fn on_failed(&mut self) {
        match std::mem::replace(&mut self.work, Work::Nothing) {
            // The next attempt starts with a new grace period.
            Work::Grace { .. } => self.grace = None,
            Work::Steps { action: WriterAction::HandOver { .. }, .. } => {
                self.grace = None;
                self.handover.on_attempt_failed(self.now);
            }
            Work::Steps { action, current, .. } if action.steps().get(current) == Some(&WriterStep::SetMarker) => {
                self.status.phase = WriterPhase::Closed;
            }
            // The fault may be what fails the poll before the handover can begin.
            _ => self.handover.on_attempt(self.now),
        }
    }

    fn on_disconnected(&mut self, has_marker: bool) {
        (self.status.candidacy, self.peer_histories) = (None, None);
        if !has_marker {
            // A server that has exited is closed, and its next start is too.
            (self.status.term, self.status.holder) = (None, None);
            self.on_closed("mariadbd has exited");
        } else if self.status.phase == WriterPhase::Opening {
            // The lost connection may still execute the statement that opens the server. Closing ends that session.
            self.status.phase = WriterPhase::Closing;
        }
    }
}
