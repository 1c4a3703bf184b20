//! The thread that opens and closes the local server. [`protocol::rules::writer`] decides, and explains why at most one
//! member is open.

mod lost_holder;
mod quorum_watch;
pub(crate) mod server_gate;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use host::agent_api::client::{AgentClient, block_on, describe_error};
use host::agent_api::routes::{self, AcceptedResponse, WriterStatusResponse};
use host::config::MemberConfig;
use host::program::watchdog;
use host::state::server_marker::ServerMarker;
use host::{log, sql};
use protocol::rules::health::MemberHealth;
use protocol::rules::writer::candidacy::{CandidacyFacts, evaluate_candidacy};
use protocol::rules::writer::grace::{GraceState, SessionGrace};
use protocol::rules::writer::handover::HandoverFacts;
use protocol::rules::writer::{HandoverReason, WriterAction, WriterFacts, WriterStep, decide_writer_action, is_vacant};
use protocol::types::cluster_topology::Member;
use protocol::types::epoch::EpochHistory;
use protocol::types::writer::{Candidacy, ProxyContact, ReadOnlyMode, WriterPhase, WriterStatus, WriterView};
use serde_json::json;
use tokio::sync::watch;

use self::lost_holder::LostHolder;
use self::server_gate::ServerGate;
use crate::failure_log::FailureLog;
use crate::state::AgentState;
use crate::state::writer_handle::WriterChannels;
use crate::state::writer_requests::DrainRequest;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Poll interval while the role is about to move. It adds to the clients' pause.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(20);
const FAST_POLL_PERIOD: Duration = Duration::from_secs(3);
/// Interval at which a standby asks its peers whether the writer has closed, in case the announcement was lost.
const PEER_POLL_INTERVAL: Duration = Duration::from_secs(2);
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts the thread, unless all members accept writes and no member needs to be chosen for scheduled events.
pub(crate) fn spawn(agent: &Arc<AgentState>, channels: WriterChannels) -> std::io::Result<()> {
    let config = &agent.member_config;
    if !config.single_writer && !config.event_scheduler {
        return Ok(());
    }
    let marker = ServerMarker::writer(&config.paths.run_dir);
    let phase = if marker.is_set() { WriterPhase::Open } else { WriterPhase::Closed };
    let election = WriterElection {
        agent: Arc::clone(agent),
        client: AgentClient::new(&config.agents, PEER_TIMEOUT, config.mariadb.galera_port),
        publish: channels.publish,
        status: WriterStatus { member: config.instance.clone(), phase, ..WriterStatus::default() },
        marker,
        has_lost_quorum: quorum_watch::spawn(agent)?,
        lost_holder: None,
        peer_histories: None,
        grace: None,
        vacant_since: None,
        peer_poll_failures: FailureLog::of_writer(),
        peers_due_at: Instant::now(),
        polls_fast_until: Instant::now(),
    };
    std::thread::Builder::new().name("writer".into()).spawn(move || election.run(&channels.wakeups)).map(drop)
}

struct WriterElection {
    agent: Arc<AgentState>,
    client: AgentClient,
    publish: watch::Sender<Option<WriterStatus>>,
    status: WriterStatus,
    marker: ServerMarker,
    has_lost_quorum: Arc<AtomicBool>,
    lost_holder: Option<LostHolder>,
    /// The epoch histories that the peers reported when this member entered the primary component.
    peer_histories: Option<Vec<EpochHistory>>,
    /// The grace period of the handover in progress.
    grace: Option<SessionGrace>,
    vacant_since: Option<Instant>,
    peer_poll_failures: FailureLog,
    peers_due_at: Instant,
    polls_fast_until: Instant,
}

impl WriterElection {
    fn run(mut self, wakeups: &Receiver<()>) {
        let (mut gate, mut failures) = (None, FailureLog::of_writer());
        loop {
            watchdog::heartbeat("writer", server_gate::HANG_TIMEOUT);
            let result = self.poll(&mut gate);
            self.publish_status();
            let is_fast = failures.check(result).is_some() && Instant::now() < self.polls_fast_until;
            match wakeups.recv_timeout(if is_fast { FAST_POLL_INTERVAL } else { POLL_INTERVAL }) {
                Ok(()) => self.polls_fast_until = Instant::now() + FAST_POLL_PERIOD,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    fn config(&self) -> &MemberConfig {
        &self.agent.member_config
    }

    fn now(&self) -> Duration {
        self.agent.writer.origin.elapsed()
    }

    /// Reads the facts, and runs the action that the rule decides. `kept_gate` holds the SQL connection between polls.
    fn poll(&mut self, kept_gate: &mut Option<ServerGate>) -> Result<()> {
        self.status.proxy_contact = self.agent.writer.requests.proxy_contact();
        let (health, request) = (self.agent.health(), self.agent.writer.requests.drain_request());
        let handover_reason = self.handover_reason(&health, request.is_some());
        let result = self
            .connect(kept_gate)
            .and_then(|gate| gate.map_or(Ok(()), |gate| self.poll_server(gate, &health, request, handover_reason)));
        if result.is_err() {
            self.agent.writer.handover().on_attempt(self.now());
        }
        let is_connection_lost = kept_gate.take_if(|gate| gate.is_broken()).is_some();
        if kept_gate.is_none() {
            (self.status.candidacy, self.peer_histories) = (None, None);
            // A server that has exited is closed, and its next start is too.
            if !self.marker.is_set() {
                (self.status.term, self.status.holder) = (None, None);
                self.on_closed("mariadbd has exited");
                // Unless the server has exited, the next attempt to connect reports the fault.
                return if is_connection_lost { Ok(()) } else { result };
            }
            // The lost connection may still execute the statement that opens the server. Closing ends that session.
            if self.status.phase == WriterPhase::Opening {
                self.status.phase = WriterPhase::Closing;
            }
        }
        result
    }

    fn connect<'a>(&self, kept_gate: &'a mut Option<ServerGate>) -> Result<Option<&'a mut ServerGate>> {
        if kept_gate.is_none() {
            let mut gate = ServerGate::connect(self.config())?;
            if let Some(gate) = gate.as_mut().filter(|_| self.marker.is_set() && self.config().single_writer) {
                gate.accept_queries()?;
            }
            *kept_gate = gate;
        }
        Ok(kept_gate.as_mut())
    }

    fn poll_server(
        &mut self,
        gate: &mut ServerGate,
        health: &MemberHealth,
        request: Option<DrainRequest>,
        handover_reason: Option<HandoverReason>,
    ) -> Result<()> {
        // The server may be too blocked to apply its loss of quorum.
        let is_outside = self.agent.stall.borrow().is_removed() || self.has_lost_quorum.load(Ordering::Relaxed);
        let (is_server_open, view) = (gate.is_open()?, if is_outside { None } else { gate.read_view()? });
        let is_lost_holder_closed = self.watch_lost_holder(view.as_ref())?;
        let (agent, has_marker) = (Arc::clone(&self.agent), self.marker.is_set());
        self.set_view(view.as_ref(), gate);
        self.update_peer_histories(view.is_some(), has_marker);
        self.status.candidacy = self.candidacy(health, request.is_some()).filter(|_| view.is_some());
        let peers = view.as_ref().map(|view| self.poll_peers_if_needed(view, handover_reason)).unwrap_or_default();
        let named_successor = request.as_ref().and_then(|request| request.successor.clone());
        let own_successor = if has_marker { named_successor } else { self.status.successor.clone() };
        let mut facts = WriterFacts {
            me: &agent.member_config.instance,
            has_marker,
            is_server_open,
            view: view.as_ref(),
            peers: &peers,
            candidacy: self.status.candidacy,
            handover_reason,
            requested_successor: own_successor.as_deref(),
            in_maintenance: handover_reason.is_some() && agent.is_in_maintenance(),
            awaits_read_only: self.status.read_only == ReadOnlyMode::Requested,
            vacant_for: Duration::ZERO,
            lost_writer_delay: agent.member_config.timeouts.lost_writer.unwrap_or_default(),
            is_lost_holder_closed,
        };
        if is_vacant(&facts) && self.vacant_since.is_none() {
            self.polls_fast_until = Instant::now() + FAST_POLL_PERIOD;
        }
        self.vacant_since = is_vacant(&facts).then(|| self.vacant_since.unwrap_or_else(Instant::now));
        facts.vacant_for = self.vacant_since.map_or(Duration::ZERO, |since| since.elapsed());
        let action = decide_writer_action(&facts);
        let grace = self.grace.take();
        self.status.awaited_rows = 0;
        let closing_reason = match &action {
            WriterAction::StayOpen => {
                if handover_reason.is_some() {
                    agent.writer.handover().on_handover_refused();
                }
                (self.status.phase, self.status.successor) = (WriterPhase::Open, None);
                return self.stay_open(gate);
            }
            WriterAction::StayClosed => {
                self.on_closed("mariadbd was restarted");
                return gate.set_event_scheduler(false);
            }
            WriterAction::HandOver { reason, successor } => {
                let period = match reason {
                    HandoverReason::Requested => request.map(|request| request.grace),
                    HandoverReason::ReadOnly => Some(agent.member_config.timeouts.drain_grace),
                    _ => None,
                };
                // A fault during a planned handover must not wait for the rest of its grace period.
                let is_fault = matches!(reason, HandoverReason::Unhealthy | HandoverReason::Unreached);
                let grace = grace.filter(|grace| !(is_fault && grace.is_planned()));
                let grace = grace.unwrap_or_else(|| SessionGrace::new(period));
                self.status.successor.clone_from(successor);
                agent.writer.handover().on_attempt(self.now());
                if !self.advance_grace(gate, grace)? {
                    return Ok(());
                }
                reason.to_string()
            }
            WriterAction::Close => {
                if view.is_none() {
                    agent.writer.cut_offs.fetch_add(1, Ordering::Relaxed);
                }
                self.explain_closing(&facts).to_owned()
            }
            WriterAction::Claim { .. } => String::new(),
        };
        let result =
            action.steps().iter().try_for_each(|step| self.run_step(*step, gate, view.as_ref(), &closing_reason));
        if result.is_err() && matches!(action, WriterAction::HandOver { .. }) {
            // The next attempt starts with a new grace period.
            self.grace = None;
            agent.writer.handover().on_attempt_failed(self.now());
        }
        result
    }

    fn explain_closing(&self, facts: &WriterFacts) -> &'static str {
        let Some(view) = facts.view else { return "the member is outside the primary component" };
        if !facts.has_marker || view.holder() != Some(facts.me) {
            "the member does not hold the role"
        } else if self.status.phase == WriterPhase::Open && self.config().single_writer && !view.is_read_only() {
            "read_only was turned on in the server, which the agent undoes. To stop writes, run `galera-ctl read-only on`"
        } else {
            "the server was already closed"
        }
    }

    /// Returns whether the view has lost its holder, and that server is known to have closed.
    fn watch_lost_holder(&mut self, view: Option<&WriterView>) -> Result<bool> {
        let node = view.and_then(WriterView::lost_holder);
        if self.lost_holder.as_ref().map(|holder| &holder.node) != node {
            self.lost_holder = node.map(|node| LostHolder::watch(self.config(), &self.client, node)).transpose()?;
        }
        Ok(self.lost_holder.as_ref().is_some_and(LostHolder::is_closed))
    }

    fn stay_open(&self, gate: &mut ServerGate) -> Result<()> {
        if self.status.read_only != ReadOnlyMode::Off && gate.is_suspended() {
            return Ok(());
        }
        let must_suspend = self.config().single_writer && self.agent.must_suspend_writes();
        match (gate.is_suspended(), must_suspend) {
            (false, false) => gate.set_event_scheduler(true),
            // A schema change blocks writes anyway, and cannot be killed.
            (false, true) if self.agent.latest_snapshot().is_some_and(|s| s.observation.disk.is_ddl_in_progress()) => {
                Ok(())
            }
            (false, true) => gate.suspend().inspect(|()| self.agent.report(|_| log::error("writer.suspended", &[]))),
            (true, true) => Ok(()),
            (true, false) => gate.open().inspect(|()| self.agent.report(|_| log::info("writer.resumed", &[]))),
        }
    }

    fn run_step(
        &mut self,
        step: WriterStep,
        gate: &mut ServerGate,
        view: Option<&WriterView>,
        reason: &str,
    ) -> Result<()> {
        let claimed_view = || view.context("the member is outside the primary component");
        match step {
            WriterStep::CheckLag => {
                let result = block_on(self.agent.check_caught_up())?;
                ensure!(result.is_ok(), "this member has not applied all commits yet");
            }
            WriterStep::SetMarker => {
                // Peers must not hear that this member is closed once its claim may have committed.
                self.set_phase(WriterPhase::Opening);
                self.marker.set(gate.process()).inspect_err(|_| self.set_phase(WriterPhase::Closed))?;
            }
            WriterStep::CompareAndSet => gate.claim(claimed_view()?, &self.status.member)?,
            WriterStep::ConfirmClaim => {
                let current = gate.read_current_view()?;
                let is_won =
                    current.term() == claimed_view()?.term() + 1 && current.holder() == Some(&self.status.member);
                ensure!(is_won, "another member claimed the role first");
                self.set_view(Some(&current), gate);
            }
            WriterStep::OpenServer => {
                if self.status.read_only == ReadOnlyMode::Off {
                    gate.open()?;
                } else {
                    gate.open_for_reads();
                    self.status.read_only = ReadOnlyMode::InForce;
                }
                if self.status.successor.take().is_some() {
                    self.agent.writer.handover().on_attempt_failed(self.now());
                }
                self.set_phase(WriterPhase::Open);
                let (term, record) = (claimed_view()?.term() + 1, claimed_view()?.record.clone());
                let previous = record.map_or("none".into(), |record| record.holder.name);
                let read_only = self.status.read_only == ReadOnlyMode::InForce;
                self.agent.report(move |journal| {
                    log::info("writer.opened", &[("term", &term), ("previous", &previous), ("read_only", &read_only)]);
                    journal.record_event("writer.opened", json!({"term": term, "previous": previous}));
                });
            }
            WriterStep::CloseServer => {
                // A claim that failed has admitted no client.
                if self.status.phase == WriterPhase::Opening && !gate.is_open()? {
                    return Ok(());
                }
                self.set_phase(WriterPhase::Closing);
                gate.close()?;
            }
            WriterStep::RemoveMarker => {
                self.marker.remove()?;
                self.on_closed(reason);
            }
        }
        Ok(())
    }

    /// Returns whether the grace period has ended. New clients are held for its last part.
    fn advance_grace(&mut self, gate: &mut ServerGate, mut grace: SessionGrace) -> Result<bool> {
        let now = self.now();
        let sample = grace.is_sample_due(now).then(|| gate.sample_sessions()).transpose()?;
        let state = sample.map(|sample| grace.on_sample(&sample, now));
        if let Some(GraceState::Running { to_kill }) = &state {
            gate.kill_sessions(to_kill.iter().copied())?;
        }
        self.status.awaited_rows = grace.awaited_rows();
        if grace.holds_new_clients() && self.status.phase == WriterPhase::Open {
            self.set_phase(WriterPhase::Closing);
            self.announce_handover();
        }
        (self.grace, self.polls_fast_until) = (Some(grace), Instant::now() + FAST_POLL_PERIOD);
        Ok(state == Some(GraceState::Ended))
    }

    fn on_closed(&mut self, reason: &str) {
        let was_open = matches!(self.status.phase, WriterPhase::Open | WriterPhase::Closing);
        self.set_phase(WriterPhase::Closed);
        if was_open {
            // The peers have slowed down again if the closing took long.
            self.announce_handover();
            let (reason, successor) = (reason.to_owned(), self.status.successor.clone().unwrap_or("none".into()));
            self.agent.report(move |journal| {
                log::info("writer.closed", &[("reason", &reason), ("successor", &successor)]);
                journal.record_event("writer.closed", json!({"reason": reason, "successor": successor}));
            });
        }
    }

    fn set_view(&mut self, view: Option<&WriterView>, gate: &ServerGate) {
        // Without proxies, all members accept writes whatever an earlier deployment has left in the record.
        self.status.read_only =
            self.status.read_only.next(view.filter(|_| self.config().single_writer), gate.is_suspended());
        (self.status.term, self.status.holder) =
            (view.map(WriterView::term), view.and_then(WriterView::holder).map(str::to_owned));
        if self.status.holder.as_ref() != Some(&self.status.member) {
            self.status.successor = None;
        }
    }

    fn set_phase(&mut self, phase: WriterPhase) {
        self.status.phase = phase;
        self.publish_status();
    }

    fn publish_status(&self) {
        let is_changed =
            self.publish.send_if_modified(|old| old.replace(self.status.clone()).as_ref() != Some(&self.status));
        if is_changed {
            self.agent.observe_soon();
        }
    }

    /// Polls all peers once per stay in the primary component. Galera can roll back only while it forms a component, and
    /// a poll before each claim would delay a failover by the timeout for the lost writer.
    fn update_peer_histories(&mut self, is_primary: bool, has_marker: bool) {
        if !is_primary {
            self.peer_histories = None;
        } else if self.peer_histories.is_none() && !has_marker {
            let peers = self.client.poll_members(&self.peers().collect::<Vec<_>>());
            let histories =
                peers.iter().filter_map(|peer| Some(peer.observation()?.member_state.epoch_history.clone()));
            self.peer_histories = Some(histories.collect());
        }
    }

    fn candidacy(&self, health: &MemberHealth, is_draining: bool) -> Option<Candidacy> {
        let snapshot = self.agent.latest_snapshot()?;
        // The periodic poll covers a peer that did not answer when this member became primary.
        let poll = self.agent.latest_cluster_poll();
        let polled = poll.iter().flat_map(|poll| &poll.peers).filter_map(|peer| peer.observation());
        let reported = polled.map(|observation| &observation.member_state.epoch_history);
        evaluate_candidacy(&CandidacyFacts {
            own: &snapshot.observation,
            health,
            peer_histories: &self.peer_histories.iter().flatten().chain(reported).collect::<Vec<_>>(),
            is_draining,
            proxy_contact: self.status.proxy_contact,
            is_handover_overdue: self.agent.writer.overdue_handover().is_some(),
        })
    }

    fn handover_reason(&self, health: &MemberHealth, is_draining: bool) -> Option<HandoverReason> {
        let is_holder = self.status.holder.as_ref() == Some(&self.status.member);
        let facts = HandoverFacts {
            holds_role: is_holder || self.status.phase != WriterPhase::Closed,
            health,
            time_since_login: sql::time_since_last_login(),
            is_draining,
            is_unreached: self.config().single_writer && self.status.proxy_contact == ProxyContact::LastinglyLost,
            awaits_read_only: self.status.read_only == ReadOnlyMode::Requested,
        };
        self.agent.writer.handover().on_poll(&facts, self.now())
    }

    /// Returns the statuses of the peers in the view. While the role is not about to move, it mostly returns none, with
    /// which the rule changes nothing.
    fn poll_peers_if_needed(
        &mut self,
        view: &WriterView,
        handover_reason: Option<HandoverReason>,
    ) -> Vec<WriterStatus> {
        let (now, is_holder) = (Instant::now(), view.holder() == Some(&self.status.member));
        let is_needed = match self.status.phase {
            WriterPhase::Closed => {
                let may_be_vacant = is_holder || view.holder().is_none() || self.vacant_since.is_some();
                let is_due = now >= self.peers_due_at || now < self.polls_fast_until;
                self.status.candidacy.is_some() && (may_be_vacant || is_due)
            }
            _ => handover_reason.is_some(),
        };
        if !is_needed {
            return Vec::new();
        }
        let agent = Arc::clone(&self.agent);
        let is_peer = |member: &&Member| member.name != self.status.member && view.node(&member.name).is_some();
        let peers: Vec<&Member> = agent.member_config.cluster.members.iter().filter(is_peer).collect();
        let responses =
            self.client.with_connection_reuse().get_from_all::<WriterStatusResponse>(&peers, routes::WRITER);
        let (mut statuses, mut silent) = (Vec::new(), Vec::new());
        for (peer, response) in peers.iter().zip(responses) {
            match response {
                Ok(response) if response.status.member == peer.name => statuses.push(response.status),
                Ok(response) => silent.push(format!("{} answered for {}", response.status.member, peer.name)),
                Err(error) => silent.push(format!("{}: {}", peer.name, describe_error(&error))),
            }
        }
        // The rule counts a silent peer as possibly open, and not as a successor.
        let failure = anyhow!("could not poll the writer status of {}", silent.join("; "));
        self.peer_poll_failures.check(if silent.is_empty() { Ok(()) } else { Err(failure) });
        self.peers_due_at = Instant::now() + PEER_POLL_INTERVAL;
        statuses
    }

    fn peers(&self) -> impl Iterator<Item = &Member> {
        self.config().cluster.members.iter().filter(|member| member.name != self.status.member)
    }

    /// Makes the peers poll frequently. A peer that misses this notices the vacancy after `PEER_POLL_INTERVAL`.
    fn announce_handover(&self) {
        for peer in self.peers() {
            let (client, peer) = (self.client.clone(), peer.clone());
            let announce = move || {
                FailureLog::of_writer().check(client.post::<_, AcceptedResponse>(&peer, routes::WRITER_CLOSING, &()))
            };
            let spawned = std::thread::Builder::new().name("announce".into()).spawn(announce);
            FailureLog::of_writer().check(spawned.context("could not announce the handover"));
        }
    }
}
