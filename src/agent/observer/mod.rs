//! Collects the agent's full observation of the local member, including which peers it can reach. Makes no decisions,
//! and every probe has a timeout.

mod corrupt_tables;
pub mod detected_events;
pub(crate) mod disk_probe;
mod disk_usage_monitor;
pub mod flow_control;
pub mod global_status;
mod journal_monitor;
pub mod journal_stats;
mod memory_counters;
mod port_probe;
mod status_monitor;
mod supervisor_poller;
pub mod table_monitor;
mod write_rate;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use galera::log_markers::{
    LogMarker, log_markers_of_last_run, tables_with_corrupt_pages, tables_with_missing_tablespace,
};
use galera::sst_log::{SstFailure, last_sst_failure};
use galera::timestamp::Timestamp;
use host::agent_api::client::AgentClient;
use host::clock;
use host::config::{ConfigError, MemberConfig};
use host::files::disk_usage::observe_disk_space;
use host::files::read_tail;
use host::mariadbd::datadir::DataDir;
use host::mariadbd::{error_log_size_bytes, read_error_log_from};
use host::net::ports;
use host::observe::{free_disk_bytes, observe_files_and_processes, try_poll_supervisor};
use host::sql::SqlProberWithFallbackConnection;
use host::sql::unsupported_tables::summarize_table_files;
use host::state::journal::Journal;
use host::state::{backup_status_file, unarchived_purge};
use protocol::types::arbitrator::ArbitratorPollResult;
use protocol::types::cluster_topology::Member;
use protocol::types::crash_stats::CrashStats;
use protocol::types::observation::{CertificateExpiry, HostStatus, ListeningPorts, Observation, SqlProbe};
use protocol::types::unsupported_tables::TableCountWithExamples;

use self::corrupt_tables::CorruptTables;
use self::disk_probe::DiskWriteProbe;
use self::disk_usage_monitor::DiskUsageMonitor;
use self::global_status::GlobalStatus;
use self::journal_monitor::JournalMonitor;
use self::port_probe::PeerPortProber;
use self::status_monitor::StatusMonitor;
use self::supervisor_poller::SupervisorPoller;
use self::table_monitor::TableMonitor;

const SST_PORT: u16 = 4444;
/// Time for which a failed SST is reported. A donor that is avoided gets no chance to succeed.
const SST_FAILURE_PERIOD: Duration = Duration::from_mins(30);
const ARBITRATOR_TIMEOUT: Duration = Duration::from_secs(1);

/// Findings from the tail of the MariaDB error log.
#[derive(Debug, Clone, Default)]
struct ErrorLogScan {
    findings: Vec<LogMarker>,
    missing_tables: Vec<String>,
    corrupt_tables: Vec<String>,
    /// With the time at which it was first seen.
    sst_failure: Option<(SstFailure, Instant)>,
}

/// Collects observations of the local member for the agent. Holds the state that spans observations, such as a disk
/// probe that is still hanging and the cached error log scan.
#[derive(Debug)]
pub struct MemberObserver {
    config: MemberConfig,
    me: Member,
    sql: SqlProberWithFallbackConnection,
    port_prober: Arc<PeerPortProber>,
    supervisor_poller: Arc<SupervisorPoller>,
    pub(crate) store_probe: Arc<DiskWriteProbe>,
    tmp_probe: Arc<DiskWriteProbe>,
    log_probe: Arc<DiskWriteProbe>,
    /// Size of the error log in bytes at the last scan, and that scan's result.
    log_scan: Mutex<(u64, ErrorLogScan)>,
    corrupt_tables: Mutex<CorruptTables>,
    ports: Mutex<Option<(Instant, ListeningPorts)>>,
    client_count: Mutex<Option<(Instant, Option<u64>)>>,
    status_monitor: Mutex<StatusMonitor>,
    disk_usage_monitor: Mutex<DiskUsageMonitor>,
    journal_monitor: Mutex<JournalMonitor>,
    table_monitor: Arc<TableMonitor>,
    /// Time of the last counted `mariadbd` crash, and the number of crashes since the observer was created.
    crash_counter: Mutex<(Timestamp, u64)>,
}

impl MemberObserver {
    pub fn from_config(config: MemberConfig) -> Result<MemberObserver, ConfigError> {
        let (me, others) = config.self_and_peers()?;
        let (me, others) = (me.clone(), others.into_iter().cloned().collect());
        let port_prober = PeerPortProber::new(others, config.agents.port, config.mariadb.galera_port);
        Ok(MemberObserver {
            config,
            me,
            sql: SqlProberWithFallbackConnection::default(),
            port_prober,
            supervisor_poller: Arc::default(),
            store_probe: Arc::new(DiskWriteProbe::with_fsync()),
            tmp_probe: Arc::default(),
            log_probe: Arc::default(),
            log_scan: Mutex::default(),
            corrupt_tables: Mutex::default(),
            ports: Mutex::default(),
            client_count: Mutex::default(),
            status_monitor: Mutex::default(),
            disk_usage_monitor: Mutex::default(),
            journal_monitor: Mutex::default(),
            table_monitor: Arc::default(),
            crash_counter: Mutex::new((clock::now(), 0)),
        })
    }

    /// Collects a full observation of the local member. Probes that can be slow run in parallel.
    pub fn observe(&self) -> Observation {
        let started_at = Instant::now();
        std::thread::scope(|scope| {
            let peers = scope.spawn(|| self.port_prober.latest_results_and_refresh());
            let arbitrators = scope.spawn(|| self.poll_arbitrators());
            let server = &self.config.mariadb;
            let sql_probe = scope.spawn(|| self.sql.probe_server(&server.socket, &server.admin_user));
            let run_dir = self.config.paths.run_dir.clone();
            let supervisor = self.supervisor_poller.poll(move || try_poll_supervisor(&run_dir));
            let sql =
                sql_probe.join().unwrap_or((SqlProbe::Failed { reason: "the probe ended unexpectedly".into() }, None));
            let mut observation = observe_files_and_processes(&self.config, &self.me, supervisor, sql);
            observation.monitoring.listening_ports = self.listening_ports(observation.wsrep.is_some());
            observation.monitoring.host = self.observe_host(&observation);
            let scan = self.scan_error_log();
            observation.monitoring.log_findings = scan.findings;
            let datadir = DataDir::new(&self.config.mariadb.data_dir);
            observation.missing_tables =
                scan.missing_tables.into_iter().filter(|table| datadir.is_tablespace_missing(table)).collect();
            observation.missing_tables.extend(datadir.tables_missing_from_sst());
            if let Ok(mut corrupt) = self.corrupt_tables.lock() {
                observation.missing_tables.extend(corrupt.update(&self.config.mariadb.data_dir, &scan.corrupt_tables));
            }
            observation.monitoring.missing_table_names = self.name_missing_tables(&observation);
            observation.monitoring.sst_failure =
                scan.sst_failure.filter(|(_, at)| at.elapsed() < SST_FAILURE_PERIOD).map(|(failure, _)| failure);
            observation.monitoring.client_connections = self.count_clients(&observation);
            if let (Some(_), Ok(mut monitor)) = (&observation.wsrep, self.status_monitor.lock()) {
                observation.monitoring.capacity = monitor.poll(&self.sql, server, started_at.elapsed());
                observation.monitoring.broken_defaults = monitor.poll_defaults(&self.sql, server, started_at.elapsed());
            }
            if observation.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_synced()) {
                observation.monitoring.unsupported_tables = self.table_monitor.poll(server);
            }
            observation.monitoring.crashes = self.crash_stats();
            observation.monitoring.journal_stats = self
                .journal_monitor
                .lock()
                .map(|mut monitor| monitor.poll(&self.config, &observation))
                .unwrap_or_default();
            observation.monitoring.peer_ports = peers.join().unwrap_or_default();
            observation.arbitrators = arbitrators.join().unwrap_or_default();
            observation
        })
    }

    /// Returns which of the server's ports have a listener.
    ///
    /// The kernel walks its whole connection table for this, which would dominate the cost of an observation. No
    /// decision depends on the ports while SQL responds, so the result is cached during that time.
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
            ist: open.contains(&ports::IST_PORT),
            sst: open.contains(&SST_PORT),
        };
        *cached = sql_responds.then(|| (Instant::now(), found));
        found
    }

    /// Scans the tail of the error log for known markers. The result is cached until the log's size changes.
    fn scan_error_log(&self) -> ErrorLogScan {
        const MAX_SCAN_BYTES: u64 = 128 * 1024;
        let length = error_log_size_bytes(&self.config);
        let Ok(mut cached) = self.log_scan.lock() else { return ErrorLogScan::default() };
        if cached.0 != length {
            let text = read_error_log_from(&self.config, length.saturating_sub(MAX_SCAN_BYTES));
            let read_tool_log =
                |name: &str| read_tail(&self.config.mariadb.data_dir.join(name), 0, MAX_SCAN_BYTES).unwrap_or_default();
            let sst_failure = last_sst_failure(&text, read_tool_log).map(|failure| {
                let known = cached.1.sst_failure.take().filter(|(known, _)| known.logged_at == failure.logged_at);
                known.unwrap_or((failure, Instant::now()))
            });
            *cached = (
                length,
                ErrorLogScan {
                    findings: log_markers_of_last_run(&text),
                    missing_tables: tables_with_missing_tablespace(&text),
                    corrupt_tables: tables_with_corrupt_pages(&text),
                    sst_failure,
                },
            );
        }
        cached.1.clone()
    }

    /// Has the server decode the file names of the missing tables.
    fn name_missing_tables(&self, observation: &Observation) -> Option<TableCountWithExamples> {
        if observation.missing_tables.is_empty() || observation.wsrep.is_none() {
            return None;
        }
        // A `#` starts a partition suffix.
        let tables = observation.missing_tables.iter().filter_map(|file| file.split('#').next());
        let files: Vec<String> = tables.map(str::to_owned).collect::<BTreeSet<_>>().into_iter().collect();
        let server = &self.config.mariadb;
        self.sql.run_query(&server.socket, &server.admin_user, |sql| summarize_table_files(sql, files)).ok()
    }

    /// Counts the client sessions, at most every 5 s and only in a primary component.
    fn count_clients(&self, observation: &Observation) -> Option<u64> {
        const COUNT_INTERVAL: Duration = Duration::from_secs(5);
        observation.wsrep.as_ref().filter(|wsrep| wsrep.is_primary())?;
        let (mut cached, server) = (self.client_count.lock().ok()?, &self.config.mariadb);
        let count = || {
            let sessions = self.sql.list_sessions(&server.socket, &server.admin_user).ok()?;
            sessions.iter().filter(|session| session.is_client(&server.admin_user)).count().try_into().ok()
        };
        cached.take_if(|(at, _)| at.elapsed() >= COUNT_INTERVAL);
        cached.get_or_insert_with(|| (Instant::now(), count())).1
    }

    /// Returns `mariadbd` crash statistics. Only the journal's tail is read, so the total is accumulated here to keep
    /// it monotonic.
    fn crash_stats(&self) -> CrashStats {
        let (stats, crash_times) = Journal::in_dir(&self.config.paths.state_dir).crash_history(clock::now());
        let Ok(mut counted) = self.crash_counter.lock() else { return stats };
        let new = crash_times.iter().filter(|at| **at > counted.0).count();
        counted.1 += u64::try_from(new).unwrap_or_default();
        counted.0 = crash_times.last().copied().map_or(counted.0, |last| last.max(counted.0));
        CrashStats { total: counted.1, ..stats }
    }

    fn poll_arbitrators(&self) -> Vec<ArbitratorPollResult> {
        let expected = &self.config.cluster.arbitrators;
        if expected.is_empty() {
            return Vec::new();
        }
        AgentClient::new(&self.config.agents, ARBITRATOR_TIMEOUT, self.config.mariadb.galera_port)
            .poll_arbitrators(expected)
    }

    fn observe_host(&self, observation: &Observation) -> HostStatus {
        let dir = &self.config.paths.state_dir;
        let space = observe_disk_space(dir);
        let usage_monitor = self.disk_usage_monitor.lock().ok().filter(|_| space.is_disk_nearly_full());
        let disk_usage = usage_monitor.and_then(|mut monitor| monitor.poll(&self.config, space.free_bytes?));
        let store = self.store_probe.poll(dir);
        let tmp = self.tmp_probe.poll(&self.config.paths.tmp_dir);
        let log = self.config.mariadb.error_log.parent().map(|dir| self.log_probe.poll(dir)).unwrap_or_default();
        let ephemeral = [Some(self.config.paths.tmp_dir.as_path()), self.config.mariadb.error_log.parent()];
        HostStatus {
            free_bytes: space.free_bytes,
            total_bytes: space.total_bytes,
            needs_reserve: space.needs_reserve,
            disk_usage,
            free_inodes: space.free_inodes,
            write_latency_ms: store.write_latency_ms,
            datadir_write_error: store.error,
            datadir_write_error_secs: store.failing_secs,
            tmpdir_write_error: tmp.error,
            tmpdir_write_error_secs: tmp.failing_secs,
            logdir_write_error: log.error,
            has_backup_job: backup_status_file::is_backup_job_deployed(),
            backup_status: backup_status_file::read_backup_status(&self.config.paths.run_dir),
            unarchived_purge_age_secs: unarchived_purge::secs_since_purge(dir),
            ephemeral_free_bytes: ephemeral.into_iter().flatten().filter_map(free_disk_bytes).min(),
            swapped_bytes: observation.process.as_ref().and_then(|process| memory_counters::swapped_bytes(process.pid)),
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

    /// Returns the last `SHOW GLOBAL STATUS` sample. Observations omit it because other members do not need it.
    pub fn last_global_status_sample(&self) -> Arc<GlobalStatus> {
        self.status_monitor.lock().map(|monitor| monitor.last_global_status()).unwrap_or_default()
    }

    pub fn config(&self) -> &MemberConfig {
        &self.config
    }
}
