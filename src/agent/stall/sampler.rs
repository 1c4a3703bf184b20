//! Measures whether the local server applies writes. A test write would not do: once it is replicated, neither a timeout
//! nor `KILL` ends it (docs/development/testing.md).

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result};
use galera::processlist::ProcesslistSession;
use galera::wsrep::WsrepStatus;
use host::agent_api::client::AgentClient;
use host::processes::{ProcessHandle, ThreadActivity, disk_write_bytes};
use host::sql::{self, to_readable_error};
use mysql::prelude::Queryable;
use protocol::backup_status::member_status::BackupTask;
use protocol::rules::disk_reserve::would_restart_make_room;
use protocol::rules::stall::obstacle::{ReplicationActivity, find_obstacle};
use protocol::rules::stall::progress::{EvidentObstacle, ProgressMeter, ServerReading, highest_peer_seqno, is_behind};
use protocol::rules::stall::tracker::StallSample;
use protocol::rules::stall::{is_unreachable_for_peers, is_vote_needed};
use protocol::types::observation::{Observation, PeerStatus, SqlProbe};
use protocol::types::stall::StallCause;

use super::local_server::{LocalServer, STATEMENT_TIMEOUT};
use crate::observer::disk_probe::DiskWriteProbe;
use crate::state::AgentState;

pub(super) struct StallSampler {
    agent: Arc<AgentState>,
    disk_probe: Arc<DiskWriteProbe>,
    meter: ProgressMeter,
    /// By session ID and query ID.
    threads: BTreeMap<(u64, u64), ThreadActivity>,
}

impl StallSampler {
    pub(super) fn new(agent: Arc<AgentState>, disk_probe: Arc<DiskWriteProbe>) -> StallSampler {
        let threads = BTreeMap::new();
        StallSampler { agent, disk_probe, meter: ProgressMeter::default(), threads }
    }

    /// Returns `None` if the server is down, starting or shutting down.
    pub(super) fn sample(&mut self, server: &mut LocalServer) -> Result<Option<StallSample>> {
        let agent = Arc::clone(&self.agent);
        let (config, snapshot) = (&agent.member_config, agent.snapshot_of_any_age());
        let observation = snapshot.as_ref().map(|snapshot| &snapshot.observation);
        let Some(process) = server.find_process() else { return Ok(None) };
        if observation.is_some_and(Observation::is_server_starting) {
            return Ok(None);
        }
        let wsrep = match server.query(sql::query_wsrep_status) {
            Ok((None, _)) => return Ok(None),
            Ok((wsrep, _)) => wsrep,
            Err(error) => match sql::classify_error(&error) {
                SqlProbe::Closed { .. } => return Ok(None),
                // The observer may have kept its connection. The probes of a hung server use up all others.
                SqlProbe::TimedOut => self.observed_status(),
                SqlProbe::TooManyConnections if agent.stall.borrow().current.is_some() => self.observed_status(),
                _ => return Err(to_readable_error(error)),
            },
        };
        let poll = agent.latest_cluster_poll();
        let peers = poll.as_ref().map_or(&[][..], |poll| &poll.peers);
        let reading = ServerReading {
            wsrep: wsrep.map(|wsrep| wsrep.with_self_isolation(server.is_isolated())),
            disk_fault: match observation.is_some_and(|o| o.monitoring.host.is_disk_full()) {
                true => Some(StallCause::DiskFull),
                false => self.disk_probe.poll(&config.paths.state_dir).error.map(StallCause::DiskFault),
            },
            peer_seqno: highest_peer_seqno(peers),
            written_bytes: disk_write_bytes(process.pid),
            is_removed: agent.stall.borrow().is_removed(),
        };
        let (progress, known) = (self.meter.on_reading(&reading), self.sample_without_server());
        let obstacle = match (progress.obstacle, &reading.wsrep) {
            (EvidentObstacle::Found(cause), _) => Some(cause),
            (EvidentObstacle::InProcessList, Some(wsrep)) => {
                let activity = self.read_activity(server, process, is_behind(wsrep, peers));
                find_obstacle(&ReplicationActivity {
                    is_ddl_in_progress: known.is_ddl_in_progress,
                    is_being_copied: observation.is_some_and(is_being_copied),
                    is_draining_queue: wsrep.is_self_isolated && wsrep.ready,
                    is_writer: known.is_writer,
                    has_disk_writes: progress.has_disk_writes,
                    ..activity.map_err(to_readable_error).context("could not read the process list")?
                })
            }
            (EvidentObstacle::Nothing | EvidentObstacle::InProcessList, _) => None,
        };
        // The periodic poll is too old for a member without which the cluster may be down.
        let others = if reading.is_removed { self.poll_peers()? } else { Vec::new() };
        Ok(Some(StallSample {
            wsrep: reading.wsrep,
            has_committed: progress.has_committed,
            obstacle,
            is_needed: is_vote_needed(&config.instance, &others),
            is_unreachable: is_unreachable_for_peers(&config.instance, &others),
            ..known
        }))
    }

    /// Returns a sample with only the facts for which the server is not queried.
    pub(super) fn sample_without_server(&self) -> StallSample {
        let (agent, single_writer) = (&self.agent, self.agent.member_config.single_writer);
        let (is_writer, snapshot) = (single_writer && agent.writer.may_be_open(), agent.snapshot_of_any_age());
        let observation = snapshot.as_ref().map(|snapshot| &snapshot.observation);
        StallSample {
            is_writer,
            is_standby: single_writer && !is_writer,
            overdue_handover: if single_writer { agent.writer.overdue_handover() } else { None },
            is_ddl_in_progress: observation.is_some_and(|o| o.disk.is_ddl_in_progress()),
            would_restart_make_room: observation.is_some_and(|o| would_restart_make_room(&o.monitoring.host)),
            in_maintenance: agent.is_in_maintenance(),
            ..StallSample::default()
        }
    }

    fn poll_peers(&self) -> Result<Vec<PeerStatus>> {
        let config = &self.agent.member_config;
        Ok(AgentClient::from_config(config).poll_cached_observations(&config.self_and_peers()?.1))
    }

    fn observed_status(&self) -> Option<WsrepStatus> {
        let snapshot = self.agent.latest_snapshot().filter(|s| s.finished_at.elapsed() < STATEMENT_TIMEOUT)?;
        snapshot.observation.wsrep.clone()
    }

    fn read_activity(
        &mut self,
        server: &mut LocalServer,
        process: ProcessHandle,
        is_behind: bool,
    ) -> mysql::Result<ReplicationActivity> {
        let mut sessions = server.query(sql::query_sessions)?;
        sessions.retain(|session| session.is_applier() || session.command != "Sleep");
        let row_lock_query =
            "SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX WHERE trx_state = 'LOCK WAIT'";
        let row_lock_waiters = if is_behind { server.query(|c| c.query(row_lock_query))? } else { Vec::new() };
        let previous = std::mem::take(&mut self.threads);
        let mut has_worked = |session: &ProcesslistSession| {
            // An applier has a new query ID for each event of a write set.
            let key = (session.id, if session.is_applier() { 0 } else { session.query_id });
            // Without the thread's ID or the kernel's statistics, only a lock shows that an applier is blocked.
            let Some(current) = ThreadActivity::read(process.pid, session.os_thread_id) else {
                return session.is_applier() && !session.is_waiting_for_lock();
            };
            self.threads.insert(key, current);
            previous.get(&key).is_some_and(|earlier| {
                if session.is_between_write_sets() {
                    current.has_been_busy_since(*earlier)
                } else {
                    current.has_worked_since(*earlier)
                }
            })
        };
        let working = sessions.iter().filter(|session| has_worked(session)).map(|session| session.id).collect();
        Ok(ReplicationActivity { sessions, working, row_lock_waiters, is_behind, ..ReplicationActivity::default() })
    }
}

fn is_being_copied(member: &Observation) -> bool {
    let backup_task = member.monitoring.host.backup_status.as_ref().and_then(|status| status.running_task);
    backup_task == Some(BackupTask::Take) || member.process.as_ref().is_some_and(|process| process.has_sst_script)
}
