//! The thread that opens and closes the local server. It executes the commands of [`WriterElection`], and
//! [`protocol::rules::writer`] explains why at most one member is open.

mod lost_holder;
mod quorum_watch;
pub(crate) mod server_gate;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use host::agent_api::client::{AgentClient, block_on, describe_error};
use host::agent_api::routes::{self, AcceptedResponse, WriterStatusResponse};
use host::config::MemberConfig;
use host::program::watchdog;
use host::sql;
use host::state::server_marker::ServerMarker;
use protocol::rules::writer::election::{
    AgentFacts, ServerState, WriterCommand, WriterElection, WriterEvent, WriterSettings,
};
use protocol::types::cluster_topology::Member;
use protocol::types::epoch::EpochHistory;
use protocol::types::writer::{WriterStatus, WriterView};
use tokio::sync::watch;

use self::lost_holder::LostHolder;
use self::server_gate::{ClaimOutcome, ServerGate};
use crate::commit_proof::stop_unreplicated_server;
use crate::failure_log::FailureLog;
use crate::state::AgentState;
use crate::state::writer_handle::WriterChannels;

const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts the thread, unless all members accept writes and no member needs to be chosen for scheduled events.
pub(crate) fn spawn(agent: &Arc<AgentState>, channels: WriterChannels) -> std::io::Result<()> {
    let config = &agent.member_config;
    if !config.single_writer && !config.event_scheduler {
        return Ok(());
    }
    let settings = WriterSettings {
        member: config.instance.clone(),
        single_writer: config.single_writer,
        drain_grace: config.timeouts.drain_grace,
        lost_writer_delay: config.timeouts.lost_writer.unwrap_or_default(),
    };
    let marker = ServerMarker::writer(&config.paths.run_dir);
    let executor = WriterExecutor {
        agent: Arc::clone(agent),
        election: WriterElection::new(settings, marker.is_set()),
        client: AgentClient::new(&config.agents, PEER_TIMEOUT, config.mariadb.galera_port),
        publish: channels.publish,
        gate: None,
        marker,
        has_lost_quorum: quorum_watch::spawn(agent)?,
        lost_holder: None,
        peer_poll_failures: FailureLog::of_writer(),
    };
    std::thread::Builder::new().name("writer".into()).spawn(move || executor.run(&channels.wakeups)).map(drop)
}

struct WriterExecutor {
    agent: Arc<AgentState>,
    election: WriterElection,
    client: AgentClient,
    publish: watch::Sender<Option<WriterStatus>>,
    /// The SQL connection, which is kept between polls.
    gate: Option<ServerGate>,
    marker: ServerMarker,
    has_lost_quorum: Arc<AtomicBool>,
    lost_holder: Option<LostHolder>,
    peer_poll_failures: FailureLog,
}

impl WriterExecutor {
    fn run(mut self, wakeups: &Receiver<()>) {
        let mut failures = FailureLog::of_writer();
        loop {
            watchdog::heartbeat("writer", server_gate::HANG_TIMEOUT);
            let has_failed = failures.check(self.poll()).is_none();
            match wakeups.recv_timeout(self.election.poll_interval(has_failed, self.agent.writer.now())) {
                Ok(()) => self.election.expect_change(self.agent.writer.now()),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    fn config(&self) -> &MemberConfig {
        &self.agent.member_config
    }

    fn poll(&mut self) -> Result<()> {
        let agent = Arc::clone(&self.agent);
        let (snapshot, health, cluster_poll) = (agent.latest_snapshot(), agent.health(), agent.latest_cluster_poll());
        let (stall, drain_request) = (agent.stall.borrow().current.clone(), agent.writer.requests.drain_request());
        let facts = AgentFacts {
            own: snapshot.as_ref().map(|snapshot| &snapshot.observation),
            health: &health,
            members: cluster_poll.as_ref().map_or(&[], |poll| &poll.peers),
            stall: stall.as_ref(),
            drain_request: drain_request.as_ref(),
            is_confirmed: agent.writer.requests.is_confirmed(),
            proxy_contact: agent.writer.requests.proxy_contact(),
            time_since_login: sql::time_since_last_login(),
            in_maintenance: agent.is_in_maintenance(),
            has_lost_quorum: self.has_lost_quorum.load(Ordering::Relaxed),
            must_suspend_writes: agent.must_suspend_writes(),
        };
        let result = self.dispatch(WriterEvent::PollDue, &facts);
        if result.is_err() {
            self.dispatch(WriterEvent::Failed, &facts)?;
        }
        let is_connection_lost = self.gate.take_if(|gate| gate.is_broken()).is_some();
        if self.gate.is_some() {
            return result;
        }
        let has_marker = self.marker.is_set();
        self.dispatch(WriterEvent::Disconnected { has_marker }, &facts)?;
        // Unless the server has exited, the next attempt to connect reports the fault.
        if is_connection_lost && !has_marker { Ok(()) } else { result }
    }

    /// Passes `event` to the election, and then the result of each command, until there is none or a command fails.
    fn dispatch(&mut self, event: WriterEvent, facts: &AgentFacts) -> Result<()> {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let commands = self.election.handle(event, facts, self.agent.writer.now());
            self.publish_status();
            for command in commands {
                events.extend(self.execute(command)?);
            }
        }
        Ok(())
    }

    fn execute(&mut self, command: WriterCommand) -> Result<Option<WriterEvent>> {
        Ok(match command {
            WriterCommand::ReadServer { reads_view } => self.read_server(reads_view)?.map(WriterEvent::ServerRead),
            WriterCommand::PollEpochHistories => Some(WriterEvent::EpochHistoriesPolled(self.poll_epoch_histories())),
            WriterCommand::PollPeers(names) => Some(WriterEvent::PeersPolled(self.poll_peers(&names))),
            WriterCommand::SampleSessions => Some(WriterEvent::SessionsSampled(self.gate()?.sample_sessions()?)),
            WriterCommand::ReadCurrentView => Some(WriterEvent::CurrentViewRead(self.gate()?.read_current_view()?)),
            WriterCommand::CheckLag => {
                let result = block_on(self.agent.check_caught_up())?;
                ensure!(result.is_ok(), "this member has not applied all commits yet");
                Some(WriterEvent::LagChecked)
            }
            WriterCommand::SetMarker => {
                let process = self.gate()?.process();
                self.marker.set(process)?;
                Some(WriterEvent::MarkerSet)
            }
            WriterCommand::CompareAndSet(view) => {
                let config = self.config().clone();
                if self.gate()?.claim(&view, &config)? == ClaimOutcome::NotReplicated {
                    stop_unreplicated_server(&self.agent)?;
                    bail!("the claim was not replicated");
                }
                Some(WriterEvent::RecordReplaced)
            }
            WriterCommand::Open => self.gate()?.open().map(|()| Some(WriterEvent::Opened))?,
            WriterCommand::OpenForReads => {
                self.gate()?.open_for_reads();
                Some(WriterEvent::Opened)
            }
            WriterCommand::Suspend => self.gate()?.suspend().map(|()| Some(WriterEvent::Suspended))?,
            WriterCommand::Resume => self.gate()?.open().map(|()| Some(WriterEvent::Resumed))?,
            WriterCommand::Close => self.gate()?.close().map(|()| Some(WriterEvent::Closed))?,
            WriterCommand::RemoveMarker => self.marker.remove().map(|()| Some(WriterEvent::MarkerRemoved))?,
            WriterCommand::KillSessions(ids) => self.gate()?.kill_sessions(ids).map(|()| None)?,
            WriterCommand::KillQuietSessions(ids) => self.gate()?.kill_quiet_sessions(&ids).map(|()| None)?,
            WriterCommand::SetEventScheduler(on) => self.gate()?.set_event_scheduler(on).map(|()| None)?,
            WriterCommand::AnnounceHandover => {
                self.announce_handover();
                None
            }
            WriterCommand::CountCutOff => {
                self.agent.writer.cut_offs.fetch_add(1, Ordering::Relaxed);
                None
            }
            WriterCommand::Log(event) => {
                self.agent.report(event);
                None
            }
            WriterCommand::Fail(reason) => bail!(reason),
        })
    }

    fn gate(&mut self) -> Result<&mut ServerGate> {
        self.gate.as_mut().context("there is no connection to mariadbd")
    }

    fn read_server(&mut self, reads_view: bool) -> Result<Option<ServerState>> {
        if self.gate.is_none() {
            let Some(mut gate) = ServerGate::connect(self.config())? else { return Ok(None) };
            if self.marker.is_set() && self.config().single_writer {
                gate.accept_queries()?;
            }
            self.gate = Some(gate);
        }
        let gate = self.gate()?;
        let (is_open, is_suspended) = (gate.is_open()?, gate.is_suspended());
        let view = if reads_view { gate.read_view()? } else { None };
        let is_lost_holder_closed = self.watch_lost_holder(view.as_ref())?;
        Ok(Some(ServerState { has_marker: self.marker.is_set(), is_open, is_suspended, view, is_lost_holder_closed }))
    }

    /// Returns whether the view has lost its holder, and that server is known to have closed.
    fn watch_lost_holder(&mut self, view: Option<&WriterView>) -> Result<bool> {
        let node = view.and_then(WriterView::lost_holder);
        if self.lost_holder.as_ref().map(|holder| &holder.node) != node {
            self.lost_holder = node.map(|node| LostHolder::watch(self.config(), &self.client, node)).transpose()?;
        }
        Ok(self.lost_holder.as_ref().is_some_and(LostHolder::is_closed))
    }

    fn publish_status(&self) {
        let status = self.election.status();
        self.agent.writer.set_handover_deadline(self.election.handover_deadline());
        let is_changed = self.publish.send_if_modified(|old| old.replace(status.clone()).as_ref() != Some(status));
        if is_changed {
            self.agent.observe_soon();
        }
    }

    fn poll_epoch_histories(&self) -> Vec<EpochHistory> {
        let peers = self.client.poll_members(&self.peers().collect::<Vec<_>>());
        peers.iter().filter_map(|peer| Some(peer.observation()?.member_state.epoch_history.clone())).collect()
    }

    fn poll_peers(&mut self, names: &[String]) -> Vec<WriterStatus> {
        let peers: Vec<&Member> = self.peers().filter(|member| names.contains(&member.name)).collect();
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
        statuses
    }

    fn peers(&self) -> impl Iterator<Item = &Member> {
        self.config().cluster.members.iter().filter(|member| member.name != self.config().instance)
    }

    /// A peer that misses the announcement notices the vacancy at its next regular poll.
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
