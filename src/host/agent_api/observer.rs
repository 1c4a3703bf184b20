//! Takes whole observations, one after the other: of this VM's member, and of what is reached from here. Fetches only;
//! every part is bounded.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use galera::global_status::GlobalStatus;
use galera::log_markers::{LogMarker, scan_last_run, tables_with_missing_tablespace};
use galera::timestamp::Timestamp;
use galera::wsrep::WsrepStatus;
use protocol::types::arbitrator::ArbitratorPoll;
use protocol::types::member::Member;
use protocol::types::observation::{CertificateExpiry, HostStatus, ListeningPorts, Observation, SqlProbe, WriteStall};
use protocol::types::process::CrashStats;

use super::client::AgentClient;
use super::port_probe::PeerPortProber;
use crate::capacity_monitor::CapacityMonitor;
use crate::config::{ConfigError, MemberConfig};
use crate::datadir::DataDir;
use crate::disk_probe::DiskWriteProbe;
use crate::journal::Journal;
use crate::journal_monitor::JournalMonitor;
use crate::mariadbd::{error_log_size_bytes, read_error_log_from};
use crate::observe::{free_disk_bytes, observe_files_and_processes, try_poll_supervisor};
use crate::schema_monitor::SchemaMonitor;
use crate::sql::SqlProber;
use crate::supervisor_poller::SupervisorPoller;
use crate::write_stalls::{WriteStallContext, WriteStallDetector};
use crate::{backup_status, clock, memory_pressure, ports};

/// Galera's ports for state transfers.
const IST_PORT: u16 = 4568;
const SST_PORT: u16 = 4444;
/// How long an arbitrator's agent may take.
const ARBITRATOR_TIMEOUT: Duration = Duration::from_secs(1);

/// What the end of the error log says.
#[derive(Debug, Clone, Default)]
struct ErrorLogScan {
    findings: Vec<LogMarker>,
    missing_tables: Vec<String>,
}

/// What was last found of writes that do not get through.
#[derive(Debug, Default)]
struct WriteStallCache {
    checked_at: Option<Instant>,
    detector: WriteStallDetector,
    last: Option<WriteStall>,
}

/// Takes whole observations, one after the other. Keeps what must outlive one of them: a probe of the
/// disk that still hangs, and what the error log said when it was last longer than before.
#[derive(Debug)]
pub struct MemberObserver {
    config: MemberConfig,
    me: Member,
    sql: SqlProber,
    port_prober: Arc<PeerPortProber>,
    supervisor_poller: Arc<SupervisorPoller>,
    store_probe: Arc<DiskWriteProbe>,
    tmp_probe: Arc<DiskWriteProbe>,
    log_probe: Arc<DiskWriteProbe>,
    log_scan: Mutex<(u64, ErrorLogScan)>,
    ports: Mutex<Option<(Instant, ListeningPorts)>>,
    write_stalls: Mutex<WriteStallCache>,
    capacity_monitor: Mutex<CapacityMonitor>,
    journal_monitor: Mutex<JournalMonitor>,
    schema_monitor: Arc<SchemaMonitor>,
    /// The last death that was counted, and how many were.
    crash_counter: Mutex<(Timestamp, u64)>,
}

impl MemberObserver {
    /// The observer of the member of this configuration.
    pub fn from_config(config: MemberConfig) -> Result<MemberObserver, ConfigError> {
        let (me, others) = config.self_and_peers()?;
        let (me, others) = (me.clone(), others.into_iter().cloned().collect());
        let port_prober = PeerPortProber::new(others, config.agents.port, config.mariadb.galera_port);
        Ok(MemberObserver {
            config,
            me,
            sql: SqlProber::default(),
            port_prober,
            supervisor_poller: Arc::default(),
            store_probe: Arc::new(DiskWriteProbe::with_fsync()),
            tmp_probe: Arc::default(),
            log_probe: Arc::default(),
            log_scan: Mutex::default(),
            ports: Mutex::default(),
            write_stalls: Mutex::default(),
            capacity_monitor: Mutex::default(),
            journal_monitor: Mutex::default(),
            schema_monitor: Arc::default(),
            crash_counter: Mutex::new((clock::now(), 0)),
        })
    }

    /// Looks at everything, in parallel where it may take long.
    pub fn observe(&self) -> Observation {
        let started_at = Instant::now();
        std::thread::scope(|scope| {
            let peers = scope.spawn(|| self.port_prober.latest_results());
            let arbitrators = scope.spawn(|| self.poll_arbitrators());
            let server = &self.config.mariadb;
            let sql_probe = scope.spawn(|| self.sql.probe_server(&server.socket, &server.admin_user));
            let run_dir = self.config.paths.run_dir.clone();
            let supervisor = self.supervisor_poller.poll(move || try_poll_supervisor(&run_dir));
            let sql =
                sql_probe.join().unwrap_or((SqlProbe::Failed { reason: "the probe ended unexpectedly".into() }, None));
            let mut observation = observe_files_and_processes(&self.config, &self.me, supervisor, sql);
            observation.listening_ports = self.listening_ports(observation.wsrep.is_some());
            observation.host = self.observe_host(&observation);
            let scan = self.scan_error_log();
            observation.log_findings = scan.findings;
            let datadir = DataDir::new(&self.config.mariadb.data_dir);
            observation.missing_tables =
                scan.missing_tables.into_iter().filter(|table| datadir.is_tablespace_missing(table)).collect();
            observation.missing_tables.extend(datadir.tables_missing_from_sst());
            observation.write_stall = self.detect_write_stall(&observation);
            if let (Some(_), Ok(mut monitor)) = (&observation.wsrep, self.capacity_monitor.lock()) {
                observation.capacity = monitor.poll(&self.sql, server, started_at.elapsed());
            }
            let synced_at = observation.wsrep.as_ref().filter(|w| w.is_synced()).and_then(|w| w.last_committed);
            observation.schema = synced_at.and_then(|seqno| self.schema_monitor.poll(server, seqno));
            observation.crashes = self.crash_stats();
            observation.journal_stats = self
                .journal_monitor
                .lock()
                .map(|mut monitor| monitor.poll(&self.config, &observation))
                .unwrap_or_default();
            observation.peer_ports = peers.join().unwrap_or_default();
            observation.arbitrators = arbitrators.join().unwrap_or_default();
            observation
        })
    }

    /// The kernel walks its whole table of connections for this, which was most of what an observation cost. While
    /// SQL answers, no conclusion rests on ports, so they are looked at from time to time only.
    fn listening_ports(&self, sql_responds: bool) -> ListeningPorts {
        const PORT_SCAN_INTERVAL: Duration = Duration::from_secs(5);
        let Ok(mut cached) = self.ports.lock() else { return ListeningPorts::default() };
        if let Some((at, ports)) = *cached
            && sql_responds
            && at.elapsed() < PORT_SCAN_INTERVAL
        {
            return ports;
        }
        let open = ports::listening_tcp_ports();
        let found = ListeningPorts {
            sql: open.contains(&self.config.mariadb.port),
            galera: open.contains(&self.config.mariadb.galera_port),
            ist: open.contains(&IST_PORT),
            sst: open.contains(&SST_PORT),
        };
        *cached = sql_responds.then(|| (Instant::now(), found));
        found
    }

    /// What the end of the error log proves; read again only where it has changed.
    fn scan_error_log(&self) -> ErrorLogScan {
        const MAX_SCAN_BYTES: u64 = 128 * 1024;
        let length = error_log_size_bytes(&self.config);
        let Ok(mut cached) = self.log_scan.lock() else { return ErrorLogScan::default() };
        if cached.0 != length {
            let text = read_error_log_from(&self.config, length.saturating_sub(MAX_SCAN_BYTES));
            *cached = (
                length,
                ErrorLogScan { findings: scan_last_run(&text), missing_tables: tables_with_missing_tablespace(&text) },
            );
        }
        cached.1.clone()
    }

    /// Asked from time to time only, and only of a member that clients may be at.
    fn detect_write_stall(&self, observation: &Observation) -> Option<WriteStall> {
        const STALL_CHECK_INTERVAL: Duration = Duration::from_secs(5);
        let mut cached = self.write_stalls.lock().ok()?;
        // Where a member that is slow has all of them wait (flow control), clients are no better off at another one,
        // and worse at that.
        let waits_for_others = |w: &WsrepStatus| w.flow_control_active && !w.flow_control_requested;
        if !observation.wsrep.as_ref().is_some_and(|w| w.is_primary() && !waits_for_others(w)) {
            *cached = WriteStallCache::default();
            return None;
        }
        if cached.checked_at.is_none_or(|at| at.elapsed() >= STALL_CHECK_INTERVAL) {
            cached.checked_at = Some(Instant::now());
            let server = &self.config.mariadb;
            // Without an answer nothing is known; what was known stays until there is one.
            if let Ok(sessions) = self.sql.list_sessions(&server.socket, &server.admin_user) {
                let flow_control_requested =
                    observation.wsrep.as_ref().is_some_and(|w| w.is_synced() && w.flow_control_requested);
                let server_state = WriteStallContext {
                    ddl_in_progress: observation.disk.is_ddl_in_progress(),
                    flow_control_requested,
                    admin_user: &server.admin_user,
                };
                let locks = || self.sql.list_metadata_locks(&server.socket, &server.admin_user).unwrap_or_default();
                cached.last = cached.detector.detect_stall(&sessions, server_state, locks, Instant::now());
            }
        }
        cached.last.clone()
    }

    /// The end of the journal is all that is read each time; what is counted goes on growing.
    fn crash_stats(&self) -> CrashStats {
        let (stats, crash_times) = Journal::in_dir(&self.config.paths.state_dir).crash_history(clock::now());
        let Ok(mut counted) = self.crash_counter.lock() else { return stats };
        let new = crash_times.iter().filter(|at| **at > counted.0).count();
        counted.1 += u64::try_from(new).unwrap_or_default();
        counted.0 = crash_times.last().copied().map_or(counted.0, |last| last.max(counted.0));
        CrashStats { total: counted.1, ..stats }
    }

    fn poll_arbitrators(&self) -> Vec<ArbitratorPoll> {
        let expected = &self.config.cluster.arbitrators;
        if expected.is_empty() {
            return Vec::new();
        }
        AgentClient::new(&self.config.agents, ARBITRATOR_TIMEOUT, self.config.mariadb.galera_port)
            .poll_arbitrators(expected)
    }

    fn observe_host(&self, observation: &Observation) -> HostStatus {
        let dir = &self.config.paths.state_dir;
        let space = nix::sys::statvfs::statvfs(dir.as_path()).ok();
        let store = self.store_probe.poll(dir);
        let tmp = self.tmp_probe.poll(&self.config.paths.tmp_dir);
        let log = self.config.mariadb.error_log.parent().map(|dir| self.log_probe.poll(dir)).unwrap_or_default();
        let ephemeral = [Some(self.config.paths.tmp_dir.as_path()), self.config.mariadb.error_log.parent()];
        HostStatus {
            free_bytes: free_disk_bytes(dir),
            free_inodes: space.map(|s| s.files_available()),
            write_latency_ms: store.write_latency_ms,
            datadir_write_error: store.error,
            datadir_write_error_secs: store.failing_secs,
            tmpdir_write_error: tmp.error,
            tmpdir_write_error_secs: tmp.failing_secs,
            logdir_write_error: log.error,
            backup_status: backup_status::read_backup_status(&self.config.paths.run_dir),
            ephemeral_free_bytes: ephemeral.into_iter().flatten().filter_map(free_disk_bytes).min(),
            swapped_bytes: observation.process.as_ref().and_then(|process| memory_pressure::swapped_bytes(process.pid)),
            clock_unix_secs: Some(clock::unix_time_secs()),
            next_expiring_certificate: CertificateExpiry::earliest(
                &self.config.certificate_expiries,
                clock::unix_time_secs(),
            ),
            load_average: std::fs::read_to_string("/proc/loadavg")
                .ok()
                .and_then(|l| l.split_whitespace().next()?.parse().ok()),
        }
    }

    /// What the server last told of its work. No other member needs that, so it is no part of an observation.
    pub fn global_status(&self) -> Arc<GlobalStatus> {
        self.capacity_monitor.lock().map(|monitor| monitor.last_global_status()).unwrap_or_default()
    }

    /// The password-free part of the configuration that others need.
    pub fn config(&self) -> &MemberConfig {
        &self.config
    }
}
