//! The thread that takes the local member out of the cluster while it blocks the others. [`protocol::rules::stall`]
//! decides. The thread waits neither for the persistent disk nor for the observer, because both may hang.

mod local_server;
mod sampler;

use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::log;
use host::program::watchdog;
use protocol::rules::stall::tracker::{StallCommand, StallSample, StallTracker};
use protocol::rules::stall::{StalledMember, check_removal};
use protocol::timers::STALL_SAMPLE_INTERVAL;
use protocol::types::stall::{StallCause, WriteStall};
use serde_json::json;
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
    let watchdog = StallWatchdog {
        agent: Arc::clone(agent),
        server: LocalServer::new(agent.member_config.clone()),
        sampler: StallSampler::new(Arc::clone(agent), disk_probe),
        tracker: StallTracker::new(agent.member_config.timeouts.stalled_member),
        publish,
        origin: Instant::now(),
    };
    std::thread::Builder::new().name("stall".into()).spawn(move || watchdog.run()).map(drop)
}

struct StallWatchdog {
    agent: Arc<AgentState>,
    server: LocalServer,
    sampler: StallSampler,
    tracker: StallTracker,
    publish: watch::Sender<StallStatus>,
    origin: Instant,
}

impl StallWatchdog {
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
            Ok(Some(sample)) => self.on_sample(&sample),
            Ok(None) => {
                self.tracker.on_server_down(self.origin.elapsed());
                self.publish_stall();
                Ok(())
            }
            // The tracker keeps its state. But the fault that fails the queries may be what keeps a writer from closing.
            Err(error) => match self.sampler.sample_without_server() {
                sample if sample.overdue_handover.is_some() => self.on_sample(&sample).and(Err(error)),
                _ => Err(error),
            },
        }
    }

    fn on_sample(&mut self, sample: &StallSample) -> Result<()> {
        let command = self.tracker.on_sample(sample, self.origin.elapsed());
        match command.zip(self.publish_stall()) {
            None => Ok(()),
            Some((StallCommand::CheckRemoval, stall)) => self.leave_if_allowed(sample, &stall),
            Some((StallCommand::StayOut, stall)) => self.leave(sample, &stall),
            Some((StallCommand::EndReaderSessions, stall)) => self.end_reader_sessions(stall.cause.to_string()),
            Some((StallCommand::RestartServer, _)) => self.kill_server("ending its sessions did not unblock it".into()),
            Some((StallCommand::RestartToFreeDisk, _)) => {
                self.kill_server("temporary tables have filled the disk".into())
            }
            Some((StallCommand::Rejoin, _)) => {
                self.server.rejoin()?;
                self.agent.report(|journal| {
                    log::info("stall.ended", &[]);
                    journal.record_event("stall.ended", json!({}));
                });
                Ok(())
            }
        }
    }

    fn publish_stall(&self) -> Option<WriteStall> {
        let stall = self.tracker.stall(self.origin.elapsed());
        self.publish.send_modify(|status| {
            status.current.clone_from(&stall);
            if let Some(removed) = stall.as_ref().filter(|stall| stall.is_removed()) {
                status.last_removal = Some((Instant::now(), removed.cause.clone()));
            }
        });
        stall
    }

    fn leave_if_allowed(&mut self, sample: &StallSample, stall: &WriteStall) -> Result<()> {
        let config = &self.agent.member_config;
        let own = StalledMember {
            name: &config.instance,
            stall,
            wsrep: sample.wsrep.as_ref(),
            is_writer: sample.is_writer,
            in_maintenance: self.agent.is_in_maintenance(),
        };
        let others = AgentClient::from_config(config).poll_members(&config.self_and_peers()?.1);
        let leaves = self.tracker.on_removal_checked(check_removal(&own, &others), self.origin.elapsed());
        self.publish_stall();
        if leaves { self.leave(sample, stall) } else { Ok(()) }
    }

    fn leave(&mut self, sample: &StallSample, stall: &WriteStall) -> Result<()> {
        let (cause, reason) = (stall.cause.code(), stall.cause.to_string());
        self.agent.report(move |journal| {
            log::error("stall.removed", &[("cause", &cause), ("reason", &reason)]);
            journal.record_event("stall.removed", json!({"cause": cause, "reason": reason}));
        });
        if let Err(error) = self.server.isolate() {
            return self.kill_server(format!("{error:#}"));
        }
        if stall.cause.is_disk() || stall.cause == StallCause::Flapping || sample.wsrep.is_none() {
            return Ok(());
        }
        ServerGate::connect(&self.agent.member_config)?.map_or(Ok(()), ServerGate::release_locks)
    }

    fn end_reader_sessions(&self, reason: String) -> Result<()> {
        self.agent.report(move |journal| {
            log::warn("stall.sessions_ended", &[("reason", &reason)]);
            journal.record_event("stall.sessions_ended", json!({"reason": reason}));
        });
        ServerGate::connect(&self.agent.member_config)?.map_or(Ok(()), ServerGate::end_application_sessions)
    }

    /// A blocked server does not shut down. monit restarts it, as after any crash.
    fn kill_server(&mut self, reason: String) -> Result<()> {
        self.server.kill()?;
        self.agent.report(move |journal| {
            log::error("stall.server_killed", &[("reason", &reason)]);
            journal.record_event("stall.server_killed", json!({"reason": reason}));
        });
        Ok(())
    }
}
