//! Reads the local files and processes that the supervisor's decisions depend on.

use std::sync::atomic::Ordering;

use galera::log_markers::is_state_transfer_required;
use galera::wsrep::WsrepStatus;
use host::files::disk_usage::observe_disk_space;
use host::mariadbd::datadir::{DataDir, RESTORE_DIR_SUFFIX};
use host::net::ports;
use host::observe::observe_files_and_processes;
use host::state::server_marker::ServerMarker;
use host::state::state_store::StateStore;
use host::{clock, log, mariadbd, processes};
use protocol::supervisor::event::{LocalSnapshot, PollSnapshot, ServerSample, StoredMemberState, UnsupervisedServer};
use protocol::types::maintenance::LocalMaintenanceRecords;
use protocol::types::observation::{Observation, PeerStatus, SqlProbe, SupervisorPollResult, SupervisorStatus};

use super::SupervisorExecutor;
use super::server_handle::ServerHandle;

pub(super) fn load_member_state(store: &StateStore) -> StoredMemberState {
    let current = store.load_member_state();
    let previous = current.read_error().and_then(|_| store.load_previous_member_state());
    StoredMemberState { current, previous }
}

impl SupervisorExecutor {
    /// Returns the supervisor's status, with the last operation's outcome and the background tasks' progress added.
    pub(super) fn status(&self) -> SupervisorStatus {
        let mut status = self.supervisor.status();
        status.last_outcome = self.store.load_last_operation_outcome();
        status.position_recovery_progress = self.offline_progress.progress_count();
        status.rollback_rows = self.offline_progress.rollback_rows();
        if let (Some(child), Some(server)) = (&mut status.child, &self.server) {
            child.startup_progress += server.upgrade_progress.load(Ordering::Relaxed);
        }
        status
    }

    pub(super) fn load_maintenance(&self) -> LocalMaintenanceRecords {
        self.store.load_maintenance(clock::unix_time_secs(), &self.config.cluster)
    }

    pub(super) fn take_local_snapshot(&self) -> LocalSnapshot {
        let staged = DataDir::new(self.datadir.sibling_path(RESTORE_DIR_SUFFIX)).inspect();
        let log_offset = self.server.as_ref().map_or(0, |server| server.log_offset);
        LocalSnapshot {
            taken_at: log::now_rfc3339(),
            staged_state_uuid: staged.grastate.content().map(|grastate| grastate.uuid),
            maintenance: self.load_maintenance(),
            is_server_alive: self.server.as_ref().is_some_and(|server| server.process.is_alive()),
            error_log: mariadbd::read_error_log_from(&self.config, log_offset),
            wsrep_status_file: mariadbd::read_wsrep_status_file(&self.config),
            lost_vote_within_sst: mariadbd::has_lost_vote_within_sst(&self.config),
            // Galera's files come last, because a view can change at any time.
            disk: self.datadir.inspect(),
        }
    }

    pub(super) fn take_poll_snapshot(&self, wsrep: Option<WsrepStatus>, peers: Vec<PeerStatus>) -> PollSnapshot {
        PollSnapshot {
            peers,
            own: self.observe_self(wsrep),
            disk_space: observe_disk_space(&self.config.paths.state_dir),
            error_log: self.server.as_ref().map(ServerHandle::read_error_log).unwrap_or_default(),
        }
    }

    /// Builds the observation that this member's agent would report with this wsrep status, or with SQL closed.
    pub(super) fn observe_self(&self, wsrep: Option<WsrepStatus>) -> Observation {
        let probe = match wsrep {
            Some(_) => SqlProbe::Open { latency_ms: 0 },
            None => SqlProbe::Closed { reason: "mariadbd is down".into() },
        };
        let status = SupervisorPollResult::Present(Box::new(self.status()));
        let mut observation = observe_files_and_processes(&self.config, &self.local_member, status, (probe, wsrep));
        // Include the crash history as the agent does, so that all members choose from the same facts.
        observation.monitoring.crashes = self.journal.crash_history(clock::now()).0;
        observation
    }

    pub(super) fn sample_server(&self, pid: i32, is_donor: bool, check_client_port: bool) -> ServerSample {
        let client_port = self.config.mariadb.port;
        ServerSample {
            disk_io_bytes: processes::disk_io_bytes(pid).saturating_sub(mariadbd::error_log_size_bytes(&self.config)),
            donation: if is_donor { processes::donor_sst_progress(pid) } else { None },
            local: self.take_local_snapshot(),
            received_bytes: if is_donor { None } else { processes::sst_bytes_written(pid) },
            is_ist_port_open: !is_donor && ports::listening_tcp_ports().contains(&ports::IST_PORT),
            is_client_port_closed: check_client_port && !ports::listening_tcp_ports().contains(&client_port),
        }
    }

    /// Looks for a `mariadbd` that runs as a server, as opposed to a position recovery.
    pub(super) fn find_server(&self) -> Option<UnsupervisedServer> {
        let config = &self.config;
        let (_, process) =
            processes::find_mariadbd(&config.mariadb.defaults_file).filter(|(_, p)| !p.is_offline_run)?;
        let error_log = mariadbd::read_error_log_from(config, mariadbd::error_log_offset_of_run(config, process.pid));
        Some(UnsupervisedServer {
            is_isolated: ServerMarker::isolation_before_stop(&config.paths.run_dir).names(process.id()),
            requests_transfer: is_state_transfer_required(&error_log),
            process,
        })
    }
}
