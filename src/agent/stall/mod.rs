//! The thread that takes the local member out of the cluster while it blocks the others. It executes the
//! commands of [`StallWatchdog`]. The thread waits neither for the persistent disk nor for the observer, because both may hang.

mod local_server;
mod sampler;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::program::watchdog;
use protocol::rules::stall::watchdog::{StallCommand, StallEvent, StallWatchdog};
use protocol::timers::STALL_SAMPLE_INTERVAL;
use tokio::sync::watch;

use self::local_server::LocalServer;
use self::sampler::StallSampler;
use crate::failure_log::FailureLog;
use crate::observer::disk_probe::DiskWriteProbe;
use crate::state::AgentState;
use crate::state::stall_status::StallStatus;
use crate::writer::server_gate::{HANG_TIMEOUT, ServerGate};

pub(crate) fn spawn(
    agent: &Arc<AgentState>,
    disk_probe: Arc<DiskWriteProbe>,
    publish: watch::Sender<StallStatus>,
) -> std::io::Result<()> {
    let config = &agent.member_config;
    let executor = StallExecutor {
        agent: Arc::clone(agent),
        server: LocalServer::new(config.clone()),
        sampler: StallSampler::new(Arc::clone(agent), disk_probe),
        watchdog: StallWatchdog::new(config.instance.clone(), config.timeouts.stalled_member),
        publish,
        origin: Instant::now(),
    };
    std::thread::Builder::new().name("stall".into()).spawn(move || executor.run()).map(drop)
}

struct StallExecutor {
    agent: Arc<AgentState>,
    server: LocalServer,
    sampler: StallSampler,
    watchdog: StallWatchdog,
    publish: watch::Sender<StallStatus>,
    origin: Instant,
}

impl StallExecutor {
    fn run(mut self) {
        let mut failures = FailureLog::of_stall();
        loop {
            watchdog::heartbeat("stall", HANG_TIMEOUT);
            failures.check(self.poll());
            std::thread::sleep(STALL_SAMPLE_INTERVAL);
        }
    }

    fn poll(&mut self) -> Result<()> {
        match self.sampler.sample(&mut self.server) {
            Ok(sample) => self.dispatch(sample.map_or(StallEvent::ServerDown, StallEvent::Sampled)),
            Err(error) => {
                self.dispatch(StallEvent::SamplingFailed(self.sampler.sample_without_server())).and(Err(error))
            }
        }
    }

    fn dispatch(&mut self, event: StallEvent) -> Result<()> {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let commands = self.watchdog.handle(event, self.origin.elapsed());
            self.publish_stall();
            for command in commands {
                events.extend(self.execute(command)?);
            }
        }
        Ok(())
    }

    fn execute(&mut self, command: StallCommand) -> Result<Option<StallEvent>> {
        let config = &self.agent.member_config;
        match command {
            StallCommand::PollPeers => {
                let others = AgentClient::from_config(config).poll_members(&config.self_and_peers()?.1);
                return Ok(Some(StallEvent::PeersPolled(others)));
            }
            StallCommand::Isolate => {
                let to_event = |error| StallEvent::IsolationFailed(format!("{error:#}"));
                return Ok(Some(self.server.isolate().map_or_else(to_event, |()| StallEvent::Isolated)));
            }
            StallCommand::Rejoin => self.server.rejoin()?,
            StallCommand::EndApplicationSessions => {
                ServerGate::connect(config)?.map_or(Ok(()), |mut gate| gate.end_application_sessions())?
            }
            StallCommand::ReleaseLocks => ServerGate::connect(config)?.map_or(Ok(()), ServerGate::release_locks)?,
            StallCommand::KillServer => self.server.kill()?,
            StallCommand::Log(event) => self.agent.report(event),
        }
        Ok(None)
    }

    fn publish_stall(&self) {
        let stall = self.watchdog.stall(self.origin.elapsed());
        self.publish.send_modify(|status| {
            if let Some(removed) = stall.as_ref().filter(|stall| stall.is_removed()) {
                status.last_removal = Some((Instant::now(), removed.cause.clone()));
            }
            status.current = stall;
        });
    }
}
