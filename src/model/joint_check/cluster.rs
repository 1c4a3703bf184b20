//! Three members on a simulated clock. Their agents run the production state machines and rules. The servers, the network
//! and Galera's membership are reduced to what those can observe.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use galera::processlist::ProcesslistSession;
use protocol::fixtures::{down_member, member, non_primary_member, primary_member, reachable, unreachable_peer};
use protocol::rules::health::{HealthPolicy, MemberHealth, evaluate_health, is_healthy_and_unimpaired};
use protocol::rules::stall::tracker::StallSample;
use protocol::rules::stall::watchdog::{StallCommand, StallEvent, StallWatchdog};
use protocol::rules::stall::{is_vote_needed, must_suspend_writes};
use protocol::rules::writer::election::{
    AgentFacts, DrainRequest, ServerState, WriterCommand, WriterElection, WriterEvent, WriterSettings,
};
use protocol::rules::writer::grace::{OpenTransaction, SessionSample};
use protocol::rules::writer::proxy_contact;
use protocol::timers::{CLOSE_TIMEOUT, DISK_HANG_TIMEOUT, STALL_SAMPLE_INTERVAL, SUSPECT_TIMEOUT, VIEW_AGREEMENT_TIME};
use protocol::types::observation::{Observation, PeerStatus, PollResult, SqlProbe};
use protocol::types::stall::{Removal, StallCause, WriteStall};
use protocol::types::writer::{ViewNode, WriterPhase, WriterRecord, WriterView};

use super::{Fault, secs};

pub const TICK: Duration = Duration::from_millis(100);
/// The grace period of every planned handover. One transaction outlasts it.
pub const GRACE: Duration = secs(30);
const MEMBERS: std::ops::Range<usize> = 0..3;
const POLICY: HealthPolicy = HealthPolicy { available_when_donor: true, available_when_read_only: true };
// The defaults of the manifest, and the timeouts of the agent's I/O.
const STALLED_MEMBER_TIMEOUT: Duration = secs(15);
const LOST_WRITER_DELAY: Duration = Duration::from_millis(750);
const STATEMENT_TIMEOUT: Duration = secs(60);
const PEER_TIMEOUT: Duration = secs(1);
const PROXY_EXPIRY: Duration = secs(4);
const QUORUM_HOOK_TIMEOUT: Duration = secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Access {
    Closed,
    Suspended,
    Writable,
}

/// A running `mariadbd`.
struct Server {
    node: ViewNode,
    access: Access,
    has_marker: bool,
    is_isolated: bool,
    /// What the server has applied; `None` outside the primary component.
    view: Option<WriterView>,
    seqno: u64,
}

pub struct SimMember {
    /// The fault, and when it began.
    pub fault: Option<(Fault, Duration)>,
    pub drain_request: Option<DrainRequest>,
    /// Whether the member has taken clients again during a handover that the fault had caused, before any refusal to leave.
    pub has_reopened_early: bool,
    pub has_left: bool,
    server: Option<Server>,
    is_in_view: bool,
    /// Since when the other servers have not heard from this one.
    silent_since: Option<Duration>,
    outside_since: Option<Duration>,
    /// Whether the proxies reach the member, and since when that has been so.
    contact: (bool, Duration),
    election: WriterElection,
    commands: VecDeque<WriterCommand>,
    /// The results of the commands that have finished, which the election gets after the last one.
    results: VecDeque<WriterEvent>,
    command_started_at: Duration,
    poll_at: Duration,
    watchdog: StallWatchdog,
    stall: Option<WriteStall>,
    observation: Arc<Observation>,
    health: MemberHealth,
}

impl SimMember {
    fn has(&self, faults: &[Fault]) -> bool {
        self.fault.is_some_and(|(fault, _)| faults.contains(&fault))
    }

    fn is_connected(&self) -> bool {
        self.server.as_ref().is_some_and(|server| !server.is_isolated) && !self.has(&[Fault::Partition])
    }

    fn is_blocked(&self) -> bool {
        self.has(&[Fault::HungServer, Fault::HungDisk, Fault::Lock])
    }

    fn is_agent_reachable(&self) -> bool {
        !self.has(&[Fault::PowerLoss, Fault::NoNewConnections])
    }

    pub fn is_open(&self) -> bool {
        self.election.status().is_open()
    }
}

enum CommandResult {
    Pending,
    Finished(Option<WriterEvent>),
    Failed,
}

pub struct SimCluster {
    pub now: Duration,
    pub members: Vec<SimMember>,
    pub in_maintenance: bool,
    pub wants_read_only: bool,
    has_quorum: bool,
    view_number: u64,
    seqno: u64,
    record: Option<WriterRecord>,
    started_servers: u32,
    /// The last observation of each member, as its peers get it.
    polled: Arc<[PeerStatus]>,
}

fn name(index: usize) -> String {
    member(index as u32).name
}

fn new_election(index: usize) -> WriterElection {
    let settings = WriterSettings {
        member: name(index),
        single_writer: true,
        drain_grace: GRACE,
        lost_writer_delay: LOST_WRITER_DELAY,
    };
    WriterElection::new(settings, false)
}

impl SimCluster {
    /// Returns a cluster whose servers are about to start.
    pub fn new() -> SimCluster {
        let new_member = |index| SimMember {
            fault: None,
            drain_request: None,
            has_reopened_early: false,
            has_left: false,
            server: None,
            is_in_view: true,
            silent_since: None,
            outside_since: None,
            contact: (true, Duration::ZERO),
            election: new_election(index),
            commands: VecDeque::new(),
            results: VecDeque::new(),
            command_started_at: Duration::ZERO,
            poll_at: Duration::ZERO,
            watchdog: StallWatchdog::new(name(index), Some(STALLED_MEMBER_TIMEOUT)),
            stall: None,
            observation: Arc::new(down_member(index as u32, 0)),
            health: MemberHealth::UNREACHABLE,
        };
        SimCluster {
            now: Duration::ZERO,
            members: MEMBERS.map(new_member).collect(),
            in_maintenance: false,
            wants_read_only: false,
            has_quorum: true,
            view_number: 1,
            seqno: 1,
            record: None,
            started_servers: 0,
            polled: Arc::new([]),
        }
    }

    pub fn tick(&mut self) {
        MEMBERS.for_each(|index| self.run_server(index));
        self.run_galera();
        if self.now.as_millis().is_multiple_of(STALL_SAMPLE_INTERVAL.as_millis()) {
            self.observe();
            MEMBERS.for_each(|index| self.run_stall_thread(index));
        }
        MEMBERS.for_each(|index| self.run_writer_thread(index));
        self.now += TICK;
    }

    /// Returns the number of servers that accept writes, and could commit them.
    pub fn writer_count(&self) -> usize {
        let is_writable = |member: &&SimMember| member.server.as_ref().is_some_and(|it| it.access == Access::Writable);
        self.members.iter().filter(|member| self.has_quorum && member.is_in_view).filter(is_writable).count()
    }

    /// Returns whether a new client of a proxy can commit or, in read-only mode, read.
    pub fn is_serving(&self) -> bool {
        let serves = |member: &SimMember| {
            let access = member.server.as_ref().map_or(Access::Closed, |server| server.access);
            let has_access = access == Access::Writable || (access == Access::Suspended && self.wants_read_only);
            let fails_clients =
                member.has(&[Fault::FullTmpdir, Fault::StuckSessions, Fault::BlockedSqlPort, Fault::NoNewConnections]);
            member.is_open() && member.is_in_view && has_access && !fails_clients
        };
        self.can_commit() && self.members.iter().any(serves)
    }

    pub fn is_complete(&self) -> bool {
        self.members.iter().all(|member| member.is_in_view && member.stall.is_none())
    }

    fn can_commit(&self) -> bool {
        let mut in_view = self.members.iter().filter(|member| member.is_in_view);
        self.has_quorum && in_view.all(|member| member.is_connected() && !member.is_blocked())
    }

    /// A server that has exited starts again once its fault has been repaired.
    fn run_server(&mut self, index: usize) {
        let member = &mut self.members[index];
        let is_overdue = member.outside_since.is_some_and(|since| self.now >= since + QUORUM_HOOK_TIMEOUT);
        if member.has(&[Fault::Crash, Fault::PowerLoss])
            || (is_overdue && member.server.as_ref().is_some_and(|it| it.has_marker))
        {
            member.server = None;
        } else if member.server.is_none() && member.fault.is_none() {
            self.started_servers += 1;
            let node = ViewNode { name: name(index), uuid: self.started_servers.to_string() };
            member.server = Some(Server {
                node,
                access: Access::Closed,
                has_marker: false,
                is_isolated: false,
                view: None,
                seqno: 0,
            });
        }
        if member.has(&[Fault::PowerLoss]) {
            (member.election, member.stall) = (new_election(index), None);
            member.commands.clear();
            member.results.clear();
        }
        let is_cut_off = member.fault.is_some_and(|(_, since)| self.now >= since + PROXY_EXPIRY)
            && member.has(&[Fault::BlockedSqlPort, Fault::NoNewConnections]);
        let is_reached = member.server.is_some() && !is_cut_off;
        if is_reached != member.contact.0 {
            member.contact = (is_reached, self.now);
        }
    }

    fn run_galera(&mut self) {
        let now = self.now;
        for member in &mut self.members {
            member.silent_since = if member.is_connected() { None } else { member.silent_since.or(Some(now)) };
        }
        let others_can_evict =
            self.members.iter().filter(|member| member.is_in_view && member.is_connected()).count() == 2;
        let is_excluded = |member: &SimMember| {
            let is_evicted = member.has(&[Fault::Crash]) && others_can_evict;
            member.silent_since.is_some_and(|since| is_evicted || now >= since + SUSPECT_TIMEOUT + VIEW_AGREEMENT_TIME)
        };
        // The quorum hook holds back a server until its marker is gone.
        let may_enter = |member: &SimMember| {
            member.is_connected() && !member.is_blocked() && member.server.as_ref().is_some_and(|it| !it.has_marker)
        };
        let mut changes = 0;
        if !self.has_quorum {
            // Stands for a merge as well as for a recovery.
            self.has_quorum = self.members.iter().filter(|member| member.is_in_view).all(may_enter);
        } else if self.members.iter().any(|member| member.is_in_view && is_excluded(member)) {
            let in_view = || self.members.iter().filter(|member| member.is_in_view);
            self.has_quorum = 2 * in_view().filter(|member| !is_excluded(member)).count() > in_view().count();
            for member in self.members.iter_mut().filter(|member| self.has_quorum && is_excluded(member)) {
                (member.is_in_view, changes) = (false, 1);
            }
        } else if self.can_commit() {
            for member in self.members.iter_mut().filter(|member| !member.is_in_view && may_enter(member)) {
                (member.is_in_view, changes) = (true, 1);
            }
            self.seqno += 1;
            self.record.iter_mut().for_each(|record| record.is_read_only = self.wants_read_only);
        }
        self.view_number += changes;
        self.apply_commits();
    }

    fn current_view(&self) -> WriterView {
        // A server stays in the view until the others have excluded it.
        let node = |(index, member): (usize, &SimMember)| match (&member.server, &self.record) {
            (Some(server), _) => server.node.clone(),
            (None, Some(record)) if record.holder.name == name(index) => record.holder.clone(),
            (None, _) => ViewNode { name: name(index), uuid: String::new() },
        };
        let nodes = self.members.iter().enumerate().filter(|(_, member)| member.is_in_view).map(node).collect();
        WriterView { record: self.record.clone(), nodes }
    }

    fn apply_commits(&mut self) {
        let view = self.current_view();
        for member in &mut self.members {
            let is_applying = member.is_connected() && !member.is_blocked();
            let Some(server) = &mut member.server else { continue };
            if !self.has_quorum || !member.is_in_view || server.is_isolated {
                (server.view, member.outside_since) = (None, member.outside_since.or(Some(self.now)));
            } else if is_applying {
                if server.view.as_ref() != Some(&view) {
                    server.view = Some(view.clone());
                }
                (server.seqno, member.outside_since) = (self.seqno + 1, None);
            }
        }
    }

    fn observation(&self, index: usize) -> Observation {
        let (member, number) = (&self.members[index], index as u32);
        let in_view: Vec<u32> = MEMBERS.filter(|i| self.members[*i].is_in_view).map(|i| i as u32).collect();
        // An open writer receives no write sets, so it sends no flow control.
        let sends_flow_control = |member: &SimMember| member.is_blocked() && !member.is_open();
        let is_paused = self.members.iter().any(|member| member.is_in_view && sends_flow_control(member));
        let mut observation = match &member.server {
            None => down_member(number, 0),
            Some(server) if server.view.is_none() => non_primary_member(number, server.seqno, 1)
                .with_wsrep(|wsrep| (wsrep.ready, wsrep.is_self_isolated) = (false, server.is_isolated)),
            Some(server) => {
                primary_member(number, server.seqno - u64::from(member.is_blocked()), &in_view).with_wsrep(|wsrep| {
                    wsrep.cluster_conf_id = Some(self.view_number);
                    (wsrep.flow_control_active, wsrep.flow_control_requested) = (is_paused, sends_flow_control(member));
                })
            }
        };
        let host = &mut observation.monitoring.host;
        match member.fault.map(|(fault, since)| (fault, self.now - since)) {
            Some((Fault::HungServer, _)) if member.server.is_some() => {
                (observation.wsrep, observation.sql) = (None, SqlProbe::TimedOut);
            }
            Some((Fault::HungDisk, age)) if age >= DISK_HANG_TIMEOUT => {
                (host.datadir_write_error, host.datadir_write_error_secs) = (Some("hangs".into()), age.as_secs());
            }
            Some((Fault::FullTmpdir | Fault::StuckSessions, age)) => {
                (host.tmpdir_write_error, host.tmpdir_write_error_secs) = (Some("full".into()), age.as_secs());
            }
            _ => {}
        }
        (observation.write_stall, observation.writer) = (member.stall.clone(), Some(member.election.status().clone()));
        if self.in_maintenance { observation.in_maintenance() } else { observation }
    }

    fn observe(&mut self) {
        let poll = |index: usize| match self.members[index].is_agent_reachable() {
            true => reachable(self.observation(index)),
            false => unreachable_peer(index as u32),
        };
        self.polled = MEMBERS.map(poll).collect();
        for index in MEMBERS {
            let serves = |o: &Observation| is_healthy_and_unimpaired(o, POLICY) && !o.is_draining();
            let is_peer_serving = self.peers_of(index).iter().filter_map(PeerStatus::observation).any(serves);
            let observation = match &self.polled[index].poll_result {
                PollResult::Ok(observation) => Arc::clone(observation),
                _ => Arc::new(self.observation(index)),
            };
            self.members[index].health =
                evaluate_health(&observation, POLICY).with_last_member_fallback(is_peer_serving);
            self.members[index].observation = observation;
        }
    }

    fn peers_of(&self, index: usize) -> Vec<PeerStatus> {
        MEMBERS.filter(|other| *other != index).map(|other| self.polled[other].clone()).collect()
    }

    fn stall_sample(&self, index: usize) -> StallSample {
        let member = &self.members[index];
        let is_writer = member.election.status().phase != WriterPhase::Closed;
        let obstacle = member.fault.and_then(|(fault, since)| match fault {
            Fault::HungServer => Some(StallCause::Unresponsive),
            Fault::HungDisk if self.now >= since + DISK_HANG_TIMEOUT => Some(StallCause::DiskFault("hangs".into())),
            Fault::HungDisk => Some(StallCause::Unknown),
            Fault::FullDisk => Some(StallCause::DiskFull),
            Fault::Lock if is_writer => Some(StallCause::GlobalReadLock),
            Fault::Lock => Some(StallCause::Lock(String::new())),
            _ => None,
        });
        StallSample {
            wsrep: member.observation.wsrep.clone(),
            is_writer,
            is_standby: !is_writer,
            has_committed: member.is_in_view && self.can_commit(),
            obstacle,
            overdue_handover: member.election.handover_deadline().and_then(|deadline| deadline.overdue(self.now)),
            is_needed: is_vote_needed(&name(index), &self.polled),
            is_unreachable: member.has(&[Fault::NoNewConnections]),
            in_maintenance: self.in_maintenance,
            ..StallSample::default()
        }
    }

    fn run_stall_thread(&mut self, index: usize) {
        let is_running = self.members[index].server.is_some();
        let mut next =
            Some(if is_running { StallEvent::Sampled(self.stall_sample(index)) } else { StallEvent::ServerDown });
        while let Some(event) = next.take() {
            let member = &mut self.members[index];
            let commands = member.watchdog.handle(event, self.now);
            member.stall = member.watchdog.stall(self.now);
            for command in commands {
                next = self.execute_stall_command(index, command);
            }
        }
    }

    fn execute_stall_command(&mut self, index: usize, command: StallCommand) -> Option<StallEvent> {
        let member = &mut self.members[index];
        match command {
            StallCommand::PollPeers => {
                // This poll must see a stall that was published a moment ago.
                self.observe();
                return Some(StallEvent::PeersPolled(self.peers_of(index)));
            }
            StallCommand::Isolate if member.has(&[Fault::HungServer]) => {
                member.has_left = true;
                return Some(StallEvent::IsolationFailed(String::new()));
            }
            StallCommand::Isolate => {
                (member.server.as_mut()?.is_isolated, member.has_left) = (true, true);
                return Some(StallEvent::Isolated);
            }
            StallCommand::Rejoin => member.server.as_mut()?.is_isolated = false,
            StallCommand::EndApplicationSessions | StallCommand::ReleaseLocks => {
                member.fault.take_if(|(fault, _)| *fault == Fault::Lock);
            }
            StallCommand::KillServer => member.server = None,
            StallCommand::Log(_) => {}
        }
        None
    }

    fn send_to_election(&mut self, index: usize, event: WriterEvent) {
        let must_suspend_writes = must_suspend_writes(self.members.iter().filter_map(|member| member.stall.as_ref()));
        let member = &mut self.members[index];
        let was_open = member.is_open();
        let facts = AgentFacts {
            own: Some(&member.observation),
            health: &member.health,
            members: &self.polled,
            stall: member.stall.as_ref(),
            drain_request: member.drain_request.as_ref(),
            is_confirmed: false,
            proxy_contact: proxy_contact(member.contact.0, self.now - member.contact.1),
            time_since_login: member
                .fault
                .filter(|(fault, _)| *fault == Fault::HungServer)
                .map(|(_, at)| self.now - at),
            in_maintenance: self.in_maintenance,
            has_lost_quorum: false,
            must_suspend_writes,
        };
        member.commands = member.election.handle(event, &facts, self.now).into();
        let may_not_leave = member.stall.as_ref().is_some_and(|stall| matches!(stall.removal, Removal::Refused(_)));
        let is_handing_over = member.election.handover_deadline().is_some();
        member.has_reopened_early |= member.is_open() && !was_open && is_handing_over && !may_not_leave;
    }

    fn run_writer_thread(&mut self, index: usize) {
        let member = &mut self.members[index];
        if member.commands.is_empty() {
            if self.now < member.poll_at || member.has(&[Fault::PowerLoss]) {
                return;
            }
            member.command_started_at = self.now;
            self.send_to_election(index, WriterEvent::PollDue);
        }
        let mut has_failed = false;
        while let Some(command) = self.members[index].commands.front().cloned() {
            let event = match self.execute_writer_command(index, command) {
                CommandResult::Pending => return,
                CommandResult::Finished(event) => event,
                CommandResult::Failed => {
                    has_failed = true;
                    self.members[index].commands.drain(1..);
                    self.members[index].results.clear();
                    Some(WriterEvent::Failed)
                }
            };
            let member = &mut self.members[index];
            member.commands.pop_front();
            member.command_started_at = self.now;
            member.results.extend(event);
            while self.members[index].commands.is_empty()
                && let Some(event) = self.members[index].results.pop_front()
            {
                self.send_to_election(index, event);
            }
        }
        if self.members[index].server.is_none() {
            self.send_to_election(index, WriterEvent::Disconnected { has_marker: false });
            self.members[index].commands.clear();
        }
        let member = &mut self.members[index];
        member.poll_at = self.now + member.election.poll_interval(has_failed, self.now);
    }

    fn execute_writer_command(&mut self, index: usize, command: WriterCommand) -> CommandResult {
        use CommandResult::{Failed, Finished, Pending};
        let waited = self.now - self.members[index].command_started_at;
        let fail_after = |timeout| if waited < timeout { Pending } else { Failed };
        match command {
            WriterCommand::PollPeers(names) => {
                let asked = || MEMBERS.filter(|other| names.contains(&name(*other))).map(|other| &self.members[other]);
                let statuses =
                    asked().filter(|peer| peer.is_agent_reachable()).map(|peer| peer.election.status().clone());
                let is_waiting = waited < PEER_TIMEOUT && !asked().all(SimMember::is_agent_reachable);
                if is_waiting { Pending } else { Finished(Some(WriterEvent::PeersPolled(statuses.collect()))) }
            }
            WriterCommand::PollEpochHistories => Finished(Some(WriterEvent::EpochHistoriesPolled(Vec::new()))),
            WriterCommand::AnnounceHandover => {
                for peer in self.members.iter_mut().filter(|peer| peer.is_agent_reachable()) {
                    peer.election.expect_change(self.now);
                    peer.poll_at = self.now;
                }
                Finished(None)
            }
            WriterCommand::Log(_) | WriterCommand::CountCutOff => Finished(None),
            WriterCommand::ReadServer { .. } if self.members[index].server.is_none() => Finished(None),
            WriterCommand::Fail(_) => Failed,
            _ if self.members[index].has(&[Fault::HungServer]) && self.members[index].server.is_some() => {
                fail_after(STATEMENT_TIMEOUT)
            }
            command => self.execute_sql(index, command, fail_after).unwrap_or(Failed),
        }
    }

    /// Returns `None` if the server has exited.
    fn execute_sql(
        &mut self,
        index: usize,
        command: WriterCommand,
        fail_after: impl Fn(Duration) -> CommandResult,
    ) -> Option<CommandResult> {
        let finished = |event| Some(CommandResult::Finished(Some(event)));
        let (can_commit, current_view) = (self.can_commit(), self.current_view());
        let is_closed = |node: &ViewNode| {
            let holder = self.members.iter().find(|member| member.election.status().member == node.name);
            holder.is_some_and(|it| it.is_agent_reachable() && it.election.status().phase == WriterPhase::Closed)
        };
        let is_lost_holder_closed = current_view.lost_holder().is_some_and(is_closed);
        let member = &mut self.members[index];
        let (is_blocked, has_stuck_sessions) =
            (member.is_blocked(), member.has(&[Fault::StuckSessions, Fault::HungDisk]));
        let server = member.server.as_mut()?;
        match &command {
            &WriterCommand::ReadServer { reads_view } => {
                return finished(WriterEvent::ServerRead(ServerState {
                    has_marker: server.has_marker,
                    is_open: server.access != Access::Closed,
                    is_suspended: server.access == Access::Suspended,
                    view: if reads_view { server.view.clone() } else { None },
                    is_lost_holder_closed,
                }));
            }
            WriterCommand::SampleSessions => return finished(WriterEvent::SessionsSampled(endless_transaction())),
            WriterCommand::CheckLag if is_blocked => return Some(fail_after(secs(2))),
            WriterCommand::CompareAndSet(_) | WriterCommand::ReadCurrentView if server.view.is_none() => return None,
            WriterCommand::CompareAndSet(_) | WriterCommand::ReadCurrentView if !can_commit => {
                return Some(fail_after(STATEMENT_TIMEOUT));
            }
            WriterCommand::CompareAndSet(view) if view.term() != current_view.term() => return None,
            WriterCommand::CompareAndSet(view) => {
                let is_read_only = current_view.is_read_only();
                self.record = Some(WriterRecord { term: view.term() + 1, holder: server.node.clone(), is_read_only });
                self.apply_commits();
            }
            WriterCommand::ReadCurrentView => return finished(WriterEvent::CurrentViewRead(current_view)),
            // A session cannot end while its commit waits.
            WriterCommand::Close
                if server.access == Access::Writable
                    && server.view.is_some()
                    && (has_stuck_sessions || !can_commit) =>
            {
                return Some(fail_after(CLOSE_TIMEOUT));
            }
            WriterCommand::Close => server.access = Access::Closed,
            WriterCommand::Open | WriterCommand::Resume => server.access = Access::Writable,
            WriterCommand::OpenForReads | WriterCommand::Suspend => server.access = Access::Suspended,
            WriterCommand::SetMarker => server.has_marker = true,
            WriterCommand::RemoveMarker => server.has_marker = false,
            _ => {}
        }
        Some(CommandResult::Finished(match command {
            WriterCommand::CheckLag => Some(WriterEvent::LagChecked),
            WriterCommand::SetMarker => Some(WriterEvent::MarkerSet),
            WriterCommand::CompareAndSet(_) => Some(WriterEvent::RecordReplaced),
            WriterCommand::Open | WriterCommand::OpenForReads => Some(WriterEvent::Opened),
            WriterCommand::Suspend => Some(WriterEvent::Suspended),
            WriterCommand::Resume => Some(WriterEvent::Resumed),
            WriterCommand::Close => Some(WriterEvent::Closed),
            WriterCommand::RemoveMarker => Some(WriterEvent::MarkerRemoved),
            _ => None,
        }))
    }
}

fn endless_transaction() -> SessionSample {
    let session = ProcesslistSession { id: 7, user: "app".into(), seconds: 9, ..Default::default() };
    let transaction = OpenTransaction { session_id: 7, id: 1, ..OpenTransaction::default() };
    SessionSample { sessions: vec![session], transactions: vec![transaction], ..SessionSample::default() }
}
